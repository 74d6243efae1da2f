"""The output of `quorumctl list -o json` is an input of `import` and of `append`.

usage: quorumctl_import_keys_test.py QUORUMD QUORUMCTL
"""

import json

import case_report
from key_case import KeyCase

IMPORTERS = ("import", "append --input=json")


def lines(pairs):
    return "".join(json.dumps({"keyText": key, "valueText": value}) + "\n" for key, value in pairs)


class ImportKeysTest(KeyCase):
    node_count = 1

    def export(self, words, form="json"):
        return self.ctl(f"list {words} -o {form}").stdout

    def table(self, topic):
        rows = map(json.loads, self.export(topic, "json-text").splitlines())
        return {row["keyText"]: row["valueText"] for row in rows}

    def test_every_key_that_put_takes_can_be_copied(self):
        source = self.create("source")[0]
        for key, value in ((b"\xff\n", bytes(range(256))), (b"empty", b""),
                           (b"k", b"\1" * (2**20 - 1))):
            source.must("Put", binary_key=key, binary_value=value)
        for verb in IMPORTERS:
            for form in ("json", "json-text"):
                topic = f"{verb.split()[0]}-{form}"
                copy = self.create(topic, partitions=3)[0]
                self.ctl(f"{verb} {topic}", stdin=self.export("source", form))
                self.refuses(f"{verb} {topic}", 5, "no value", self.export("source --keys-only"))
                self.assertTrue(copy.map() == source.map(), topic)

    def test_a_prefix_comes_back_from_a_backup_and_newer_keys_stay(self):
        values = {f"app/{number}": "old" for number in range(300)}
        for kind in ("keys", "leases"):
            self.ctl(f"topic create {kind} --{kind} --partitions=2")
            self.ctl(f"import {kind}", stdin=lines([*values.items(), ("other", "old")]))
            self.ctl(f"backup {kind} --to={kind}")
            self.ctl(f"delete {kind} --all")
            self.ctl(f"put {kind} app/7 new")
            self.ctl(f"restore {kind} --from={kind} --as=old-{kind}")
            lost = self.export(f"old-{kind} app/")
            for counts in ("299, kept 1 ", "0, kept 300 "):
                self.assertIn(f"imported {counts}", self.ctl(f"import {kind}", stdin=lost).stdout)
                self.assertEqual(self.table(kind), values | {"app/7": "new"})
            self.ctl(f"import {kind} --overwrite", stdin=lost)
            self.assertEqual(self.table(kind), values)

    def test_a_lease_never_becomes_permanent(self):
        for topic in ("live --leases", "live-copy --leases", "permanent --keys"):
            self.ctl(f"topic create {topic}")
        self.ctl("put live pod up --ttl=1h")
        self.ctl("import live-copy", stdin=self.export("live"))
        self.assertEqual(self.json("list live-copy")["ttl"], "3600s")
        for verb in IMPORTERS:
            self.refuses(f"{verb} permanent", 5, "ttl", self.export("live"))
        self.assertEqual(self.table("permanent"), {})
        self.refuses("append live --input=json", 5, "quorumctl import", lines([("k", "v")]))

    def test_an_import_stops_at_the_first_wrong_line(self):
        self.ctl("topic create strict --keys")
        for wrong in ("{\n", '{"keyText":"a"}\n', lines([("", "v")]),
                      '{"keyText":"b","valueText":"v","timestampMs":1}\n'):
            self.refuses("import strict --overwrite", 5, "line 3",
                         lines([("a", "first"), ("a", wrong)]) + wrong + lines([("z", "v")]))
            self.assertEqual(self.table("strict"), {"a": wrong})

    def test_a_topic_without_keys_names_the_way_out(self):
        self.ctl("topic create events")
        self.ctl("topic create orders --partitions=3 --config=cleanup.policy=compact")
        for line in ("get events k", "put events k v", "put orders k v", "import orders"):
            self.assertIn("NAME --keys", self.ctl(line, None, lines([("k", "v")])).stderr)


if __name__ == "__main__":
    case_report.main()
