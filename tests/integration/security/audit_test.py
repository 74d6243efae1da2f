"""Audit lines show the request and its true outcome, and `access apply` tells the truth on tokens.

usage: audit_test.py QUORUMD QUORUMCTL
"""

import json
from pathlib import Path
from typing import Any

import case_report
from gate_support import audit_lines, call, commit, must, new_commit
from local_cluster import wait_until
from secured_case import SecuredCase


class AuditTest(SecuredCase):
    def line(self, method: str) -> Any:
        """The first line of the method."""
        return wait_until(f"{method} has a line", lambda: [
            line for line in audit_lines(self.cluster) if line["method"].endswith("/" + method)])[0]

    def test_a_line_has_the_request_and_its_outcome_at_each_level_of_the_log(self) -> None:
        self.make(flags=["--minloglevel=2"]).start()
        self.cluster.create_topic("t", replicas=1)
        self.ctl("topic alter t --config=cleanup.policy=delete --config=retention.ms=60000")
        self.assertIn("t config retention.ms 60000", self.line("AlterTopic")["request"])
        self.assertEqual(self.line("AlterTopic")["outcome"], "OK")

        self.assertNotEqual(self.ctl("topic trim t:0 --before=999", None).returncode, 0)
        trim = self.line("TrimTopic")
        self.assertEqual(trim["outcome"], "OFFSET_OUT_OF_RANGE")
        self.assertIn("topic t partition 0 before_offset=999", trim["request"][0])
        self.assertEqual(trim["failed"], ["topic t partition 0 error=OFFSET_OUT_OF_RANGE"])

        with self.cluster.channel(1) as channel:
            must(channel, "ElectLeader",
                 topics=[{"topic": "none", "partitions": [{"partition": 0}]}])
            call(channel, "Lead", join={"topic": "none", "member": "m", "instance": 1})
            call(channel, "DrainNode", node_id=99)
        for method in ("ElectLeader", "Lead"):
            self.assertEqual(self.line(method)["outcome"], "UNKNOWN_TOPIC_OR_PARTITION")
        self.assertEqual(self.line("Lead")["request"], ["join none member=m instance=1"])
        self.assertEqual(self.line("DrainNode")["request"], ["node_id=99"])

    def test_a_line_of_the_peer_port_has_no_record(self) -> None:
        self.make().start()
        self.cluster.create_topic("t", replicas=1)
        entry = {"partition": 0, "text_records": [{"key": "hidden", "value": "hidden"}]}
        with self.cluster.peer_channel(1) as channel:
            must(channel, "Append", topic="t", **entry)
            must(channel, "AppendBatch",
                 topics=[{"topic": topic, "partitions": [entry]} for topic in ("t", "none")])
            self.cluster.create_topic("keys", replicas=1, config={"cleanup.policy": "compact"})
            hidden = {"key": "hidden", "value": "hidden"}
            must(channel, "Key.Put", topic="keys", **hidden)
            must(channel, "Key.Txn", topic="keys", puts=[hidden],
                 conditions=[{"key": "hidden", "if_value": "hidden"}])
            call(channel, "Key.Delete", topic="keys", key="hidden", if_value="not hidden")
            must(channel, "Commit", **new_commit(channel, "keys", puts=[hidden], conditions=[
                {"key": "hidden", "if_value": "hidden"}]))
            must(channel, "Key.List", topic="keys")
        self.assertEqual([self.line(method)["outcome"] for method in ("Put", "Txn", "Delete")],
                         ["OK", "OK", "CONDITION_FAILED"])
        self.assertEqual([self.line("Commit")[name] for name in ("topic", "outcome")],
                         ["keys", "OK"])
        self.assertEqual(self.line("Append")["outcome"], "OK")
        self.assertEqual(self.line("AppendBatch")["failed"],
                         ["topic none partition 0 refused=UNKNOWN_TOPIC_OR_PARTITION"])
        self.assertNotIn("hidden", Path(self.cluster.log(1)).read_text(encoding="utf-8"))

    def test_a_denied_call_of_keys_has_a_line_without_its_value(self) -> None:
        self.make().start()
        self.ctl("topic create cfg --keys")
        self.ctl("access grant token:app write cfg")
        token = self.ctl("token create app").stdout.strip()
        app = self.bearing(token)
        with self.cluster.channel(1, token=token) as channel:
            call(channel, "Commit",
                 **commit(1, topic="cfg", conditions=[{"key": "k", "if_value": "hidden"}]))
            call(channel, "Key.Txn", topic="cfg", conditions=[{"key": "k", "if_value": "hidden"}],
                 puts=[{"key": "k", "value": "hidden"}])
        self.ctl(f"put cfg k hidden {app}")
        for line in ("put cfg k hidden --if-value=hidden", "list cfg", "watch cfg",
                     "lock cfg k -- true", "history cfg"):
            self.refuses(line.replace("cfg", f"cfg {app}"), 7, "role read")
        for method in ("Commit", "Txn", "Lock", "List", "Watch", "History"):
            line = self.line(method)
            self.assertEqual((line["principal"], line["outcome"]), ("token:app", "ACCESS_DENIED"))
        self.assertNotIn("hidden", Path(self.cluster.log(1)).read_text(encoding="utf-8"))


class PruneTest(SecuredCase):
    def names(self) -> list[str]:
        return [token["name"] for token in self.json("access list")["tokens"]]

    def test_tokens_are_named_by_prune_and_deleted_only_on_request(self) -> None:
        self.make().start()
        self.ctl("access grant token:ci-* admin")
        empty = self.ctl("access list -o json").stdout
        self.ctl("token create ci-kept")
        saved = self.json("access list")
        leaked = self.bearing(self.ctl("token create ci-leaked").stdout)

        warned = self.ctl("access apply - --prune", stdin=json.dumps(saved)).stderr
        self.assertIn("ci-leaked", warned)
        self.assertNotIn("ci-kept", warned)
        for lacking in ({"grants": saved["grants"]}, saved | {"tokens": None}):
            self.refuses("access apply - --prune-tokens", 1, '"tokens"', json.dumps(lacking))
        only_tokens = {"grants": [{"principal": "token:ci-l*", "role": "admin"}],
                       "tokens": saved["tokens"]}
        self.refuses("access apply - --prune --prune-tokens", 5, "all administrators",
                     json.dumps(only_tokens))
        trial = self.ctl("access apply - --prune-tokens --dry-run", stdin=json.dumps(saved))
        self.assertEqual(trial.stdout, "would do: token delete ci-leaked\n")
        self.ctl(f"access list {leaked}")

        self.ctl("access apply - --prune-tokens", stdin=json.dumps(saved))
        self.ctl(f"access list {leaked}", 7)
        self.assertEqual(self.names(), ["ci-kept"])
        self.ctl("access apply - --prune --prune-tokens", stdin=empty)
        self.assertEqual(self.names(), [])


if __name__ == "__main__":
    case_report.main()
