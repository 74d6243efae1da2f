"""Tests the verbs of quorumctl with `key.partitioner=prefix`, `tenant.bytes` and
`deletion.protection`.

usage: quorumctl_topic_settings_test.py QUORUMD QUORUMCTL
"""

import json
from typing import Any

import case_report
from history_case import mark, text_of
from key_case import KeyCase

TENANTS = [f"{slash}t{number}" for number in range(6) for slash in ("", "/")]
KEYS = [tenant + rest for tenant in TENANTS for rest in ("", "/db", "/db/status")]
LINES = "".join(f"{key}=v\n" for key in KEYS)
PROTECTED = "--config=deletion.protection=true"


class PrefixTest(KeyCase):
    node_count = 1

    def rows(self, line: str) -> list[Any]:
        return [json.loads(row) for row in self.ctl(f"{line} -o json-text").stdout.splitlines()]

    def assert_by_prefix(self, topic: str) -> None:
        config = self.json(f"topic describe {topic}")["config"]
        self.assertEqual(config["key.partitioner"], "prefix")
        places = {row["keyText"]: row["partition"] for row in self.rows(f"list {topic}")}
        self.assertCountEqual(places, KEYS)
        self.assertGreater(len(set(places.values())), 1)
        for tenant in TENANTS:
            self.assertEqual({places[f"{tenant}/db"], places[f"{tenant}/db/status"]},
                             {places[tenant]})

    def test_each_verb_finds_the_partition_of_the_first_component(self) -> None:
        for topic in ("appended", "imported"):
            self.ctl(f"topic create {topic} --keys --by-prefix --partitions=4 "
                     "--config=history.ms=1d")
        self.ctl("append appended -K=", stdin=LINES)
        self.ctl("import imported", stdin=self.ctl("list appended -o json").stdout)
        at = text_of(mark())
        for key in KEYS[1::3]:
            for line in (f"get imported {key}", f"get imported {key} --at={at}",
                         f"table imported --key={key}"):
                self.assertEqual(self.ctl(f"{line} -o raw").stdout, "v\n", line)
            self.assertEqual(len(self.rows(f"history imported {key}")), 1, key)
        since = text_of(mark())
        self.ctl("delete imported --all")
        mark()
        self.ctl(f"undo imported --all --since={since} --until=now")
        for topic in ("appended", "imported"):
            self.assert_by_prefix(topic)

    def test_a_lock_works_below_a_prefix(self) -> None:
        self.ctl("topic create live --leases --by-prefix --partitions=4")
        for tenant in TENANTS[:4]:
            self.ctl(f"lock live {tenant}/deploy -- true")

    def test_the_limit_of_tenants_survives_a_rewrite_and_a_restore(self) -> None:
        self.refuses("topic create limited --keys --config=tenant.bytes=1KiB", 5,
                     "needs key.partitioner=prefix")
        self.ctl("topic create limited --keys --by-prefix --config=tenant.bytes=1KiB")
        # Appends are not checked, and a restore must bring back a tenant beyond its limit.
        self.ctl("append limited -K=", stdin=f"acme/big={'v' * 3000}\n")
        self.ctl("backup limited --to=limited")
        self.ctl("rewrite limited --from=limited --to=split --partitions=2 --keys")
        self.ctl("restore limited --from=split --as=split")
        self.assertEqual(len(self.rows("list split")), 1)
        self.refuses("put split acme/db v", 5, "tenant.bytes=1024")
        self.ctl("put split bolt/db v")
        self.ctl("topic alter split --config=tenant.bytes=-1")
        self.ctl("put split acme/db v")

    def test_a_file_limits_the_tenants_of_a_topic_without_naming_its_partitioner(self) -> None:
        self.ctl("topic create applied --keys --by-prefix")
        topics = {"topics": [{"name": "applied", "config": {"tenant.bytes": "1MiB"}}]}
        (self.folder / "topics.json").write_text(json.dumps(topics))
        self.ctl("topic apply topics.json")
        self.assertEqual(self.json("topic describe applied")["config"]["tenant.bytes"], "1048576")

    def test_a_rewrite_shards_a_topic_and_keeps_its_partitioner(self) -> None:
        self.ctl("topic create one --keys")
        self.ctl("append one -K=", stdin=LINES)
        self.ctl("backup one --to=one")
        self.ctl("rewrite one --from=one --to=two --keys --by-prefix --partitions=2")
        self.ctl("rewrite one --from=two --to=four --partitions=4")
        self.ctl("rewrite one --from=two --to=six --partitions=6 --keys")
        for name in ("four", "six"):
            self.ctl(f"restore one --from={name} --as={name}")
            self.assert_by_prefix(name)
        self.ctl("rewrite one --from=one --to=hashed --partitions=4")
        self.refuses("rewrite one --from=hashed --to=no --keys --by-prefix", 5, "hashes to")

    def test_a_backup_that_differs_only_in_its_partitioner_replaces_the_topic(self) -> None:
        self.ctl("topic create same --keys")
        self.ctl("put same a/b v")
        self.ctl("backup same --to=same")
        self.ctl("rewrite same --from=same --to=whole --keys")
        self.ctl("rewrite same --from=same --to=first --keys --by-prefix")
        for backup, partitioner in (("whole", "murmur2"), ("first", "prefix")):
            self.ctl(f"restore --from={backup} --replace")
            self.assertEqual(self.json("topic describe same")["config"]["key.partitioner"],
                             partitioner)

    def test_a_refusal_advises_only_what_works(self) -> None:
        self.refuses("topic create t --by-prefix", 2, "--keys")
        self.refuses("topic create t --keys --by-prefix --config=key.partitioner=murmur2", 2,
                     "key.partitioner")
        self.ctl("topic create fixed --keys")
        said = self.ctl("topic alter fixed --partitions=2", 5).stderr
        self.assertIn("rewrite", said)
        self.assertNotIn("--force", said)

    def test_get_admits_that_other_partitions_may_have_the_key(self) -> None:
        self.ctl("topic create plain --partitions=2 --config=cleanup.policy=compact")
        self.ctl("topic create placed --partitions=2 --keys")
        for target, admits in (("plain", True), ("plain:0", False), ("placed", False)):
            said = self.ctl(f"get {target} k", 3).stderr
            self.assertEqual("another partition may have it" in said, admits, said)


class ProtectionTest(KeyCase):
    node_count = 1

    def test_a_refused_restore_replaces_no_topic(self) -> None:
        for topic in ("a", "z"):
            self.ctl(f"topic create {topic} --keys")
        self.ctl("backup a z --to=empty")
        self.ctl("put a k new")
        self.ctl(f"topic alter z {PROTECTED}")
        topic_id = self.json("topic describe z")["topicId"]
        for line in ("restore --from=empty --replace", "restore z --from=empty --replace",
                     f"restore z --from=empty --replace-id={topic_id}", "topic delete z"):
            self.refuses(line, 5, "DELETION_PROTECTED")
        self.assertEqual(self.ctl("get a k").stdout, "new\n")
        self.assertEqual(self.json("topic describe z")["topicId"], topic_id)

    def test_apply_and_restore_keep_the_protection(self) -> None:
        def apply(config: dict[str, object]) -> None:
            self.ctl("topic apply -",
                     stdin=json.dumps({"topics": [{"name": "kept", "config": config}]}))

        apply({"deletion.protection": True})
        apply({"segment.bytes": 8192})
        self.ctl("backup kept --to=kept")
        self.ctl("restore kept --from=kept --as=copy")
        for topic in ("kept", "copy"):
            self.assertIn("deletion.protection=true", self.ctl(f"topic describe {topic}").stdout)
        apply({"deletion.protection": False})
        self.ctl("topic delete kept")


if __name__ == "__main__":
    case_report.main()
