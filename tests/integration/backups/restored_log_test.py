"""Positions in a restored log, and a retention or a table that meets records from before it.

usage: restored_log_test.py QUORUMD QUORUMCTL
"""

import json
import re
import shlex

import case_report
import generated_stubs
import grpc
from local_cluster import WAIT_SECONDS, LocalCluster, wait_until
from quorumctl_case import QUORUMD, QuorumctlCase


class RestoredLogTest(QuorumctlCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        generated_stubs.make(str(cls.folder / "stubs"))
        cls.cluster = cls.enterClassContext(
            LocalCluster(QUORUMD, str(cls.folder), 2, ["--table-memory=4MiB"]))
        cls.cluster.start()
        cls.environment["QUORUM_BOOTSTRAP"] = ",".join(cls.cluster.addresses.values())

    def call(self, node, method, **fields):
        from quorum.v1 import log_pb2, log_pb2_grpc

        with grpc.insecure_channel(self.cluster.addresses[node]) as channel:
            request = getattr(log_pb2, f"{method}Request")(partition=0, as_text=True, **fields)
            answer = getattr(log_pb2_grpc.LogServiceStub(channel), method)(
                request, timeout=WAIT_SECONDS)
            return list(answer) if method == "Tail" else answer

    def append(self, topic, values, options=""):
        self.ctl(f"append {topic}:0 {options}", stdin="".join(f"{value}\n" for value in values))

    def count(self, topic):
        return self.ctl(f"tail {topic}:0 --until-end --linearizable -o raw").stdout.count("\n")

    def test_a_position_is_carried_over_at_nodes_with_and_without_a_replica(self):
        self.ctl("topic create events --replicas=1")
        self.append("events", range(20), "--batch=3")
        self.ctl("backup events --to=events")
        self.append("events", range(20, 30))
        old = self.call(1, "Read", topic="events", earliest=True, linearizable=True).text_records
        self.ctl("restore events --from=events --replace --replicas=1")
        self.append("events", range(100, 120))
        topic_id = self.call(1, "Read", topic="events", earliest=True).topic_id
        wanted = [str(value) for value in (*range(8, 20), *range(100, 120))]

        def after(record):
            return {"topic": "events", "offset": record.offset + 1, "restored_offsets": True,
                    "last_epoch": record.leader_epoch, "linearizable": True}

        for node in self.cluster.addresses:
            messages = self.call(node, "Tail", **after(old[7]), topic_id=topic_id,
                                 until_high_watermark=True)
            self.assertEqual([record.value for message in messages
                              for record in message.text_records.records], wanted)
            self.assertFalse(any(message.HasField("reset") for message in messages))

            fields, values = after(old[7]) | {"topic_id": topic_id, "max_records": 5}, []
            while (page := self.call(node, "Read", **fields)).text_records:
                values += [record.value for record in page.text_records]
                fields |= {"offset": page.next_offset, "last_epoch": page.last_epoch}
            self.assertEqual(values, wanted)

            # A relay adds the topic's id, which must not count as the reader's.
            self.assertTrue(self.call(node, "Read", **after(old[7])).HasField("snapshot_begin"))
            messages = self.call(node, "Tail", **after(old[7]), until_high_watermark=True)
            self.assertTrue(any(message.HasField("reset") for message in messages))

            with self.assertRaisesRegex(grpc.RpcError, "restored from a backup that lacks"):
                self.call(node, "Read", **after(old[24]), topic_id=topic_id)

    def test_a_group_on_keys_that_was_ahead_of_the_backup_skips_no_change(self):
        def put(name, count):
            for number in range(count):
                self.ctl(f"put cfg {name}{number} {name}{number}")

        consume = "consume cfg --group=audit --create --batch=1000 --until-end -o raw -- cat"
        self.ctl("topic create cfg --keys --partitions=1 --config=history.ms=1d")
        put("saved", 2)
        self.ctl("backup cfg --to=cfg")
        put("lost", 8)
        self.ctl(consume)
        restored = json.loads(self.ctl("restore cfg --from=cfg --replace -o json").stdout)
        put("new", 20)
        position = json.loads(self.ctl("get audit:0 cfg -o raw").stdout)
        position["topicId"] = restored["topicId"]
        self.ctl("put audit:0 cfg", stdin=json.dumps(position, separators=(",", ":")))

        refused = self.ctl(consume, None)
        self.assertEqual(refused.stdout, "")
        self.assertIn("restored from a backup that lacks", refused.stderr)
        advice = shlex.split(re.search(r"quorumctl (seek .*)", refused.stderr)[1])
        self.ctl(" ".join(advice))
        self.assertEqual(self.ctl(consume).stdout.split(), [f"new{n}" for n in range(20)])

    def test_a_late_retention_frees_the_records_from_before_it(self):
        self.ctl("topic create kept --replicas=2 --config=segment.bytes=100KiB")

        def end():
            return self.call(1, "Read", topic="kept", earliest=True, linearizable=True,
                             max_records=1).high_watermark

        # A point is written at the cleaner's next look, so faster appends make larger segments.
        for _ in range(6):
            before = end()
            self.append("kept", ["x" * 10_000] * 11, "--batch=11")
            wait_until("a point follows the segment", lambda: end() > before + 11, pause=0.2)
        altered = self.ctl("topic alter kept --config=cleanup.policy=delete,retention.bytes=100KiB")
        self.assertNotIn("one segment", altered.stderr)
        wait_until("the old records are deleted", lambda: self.count("kept") <= 40, pause=0.5)
        self.assertGreaterEqual(self.count("kept"), 10)

    def test_a_retention_warns_of_records_that_form_one_segment(self):
        self.ctl("topic create whole --replicas=2")
        self.append("whole", ["x" * 10_000] * 100)
        settings = "cleanup.policy=delete,retention.ms=1d,segment.bytes=100KiB"
        self.assertIn("of whole:0 are one segment",
                      self.ctl(f"topic alter whole --config={settings}").stderr)
        applied = self.ctl("topic apply -", stdin='{"topics": [{"name": "whole", "config": '
                           '{"cleanup.policy": "delete", "retention.ms": "2d"}}]}')
        self.assertIn("of whole:0 are one segment", applied.stderr)

    def test_a_restored_table_is_served_if_its_last_values_fit(self):
        for topic, setting in (("jobs", ""), ("past", "--config=history.ms=1d")):
            self.ctl(f"topic create {topic} --replicas=1 --config=cleanup.policy=compact {setting}")
            for value in ("0" * 20_000, "done"):
                self.append(topic, (f"job/{n}={value}" for n in range(400)), "-K= --batch=10")
            self.ctl(f"backup {topic} --to={topic}")
            self.ctl(f"restore --from={topic} --replace --replicas=1")
            listed = wait_until("List works", lambda topic=topic: self.ctl(
                f"list {topic}", None).stdout, pause=1)
            self.assertEqual(listed.count("done"), 400)


if __name__ == "__main__":
    case_report.main()
