"""Makes each read of the manual's recipes fail in turn. No recipe may then write.

usage: recipes_test.py QUORUMD QUORUMCTL

operations_test.py runs the pages without a failure.
"""

import base64
import json
import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import case_report
import operations_document

QUORUMD, QUORUMCTL = (os.path.abspath(path) for path in sys.argv[1:3])
SECTIONS = operations_document.sections()
# A script that stops at a failure, and a terminal, which goes on.
SHELLS = ["set -euo pipefail", ""]
READS = ["get", "list", "offsets", "read", "tail", "verify", "access list"]

# Notes each step, and each write that succeeds. The step that $FAILS names ends with a code that
# also means "not found", after $BYTES bytes of its output.
FAULTS = f"""
step() {{
  echo "$1" >>steps
  [[ "$1" == "$FAILS" ]] || {{ "${{@:2}}"; return; }}
  "${{@:2}}" | head -c "$BYTES" || true
  return 3
}}
jq() {{ step jq command jq "$@"; }}
quorumctl() {{
  local verb
  for verb in {" ".join(map(repr, READS))}; do
    [[ "$* " != "$verb "* ]] || {{ step "$verb" {QUORUMCTL} "$@"; return; }}
  done
  {QUORUMCTL} "$@" && echo "$*" >>writes
}}
"""

UPLOAD = SECTIONS["Replace old records with a snapshot of your own"][1].commands
EXPORT = SECTIONS["Export records"][0].commands
KCAT, = (block.commands for block in SECTIONS["Import from Kafka or Redpanda"])
DELETE, UNDELETE = (block.commands for block in SECTIONS["Bring deleted keys back"])
REWRITE, RESTORE = (block.commands for block in SECTIONS["Repartition or compact a topic"])
SAVE_ACLS, = (block.commands for block in SECTIONS["Roles"] if "access list" in block.commands)


class RecipesTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        home = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.environment = os.environ | {"TMPDIR": home, "XDG_CONFIG_HOME": home}
        node = cls.enterClassContext(subprocess.Popen(
            [QUORUMD, "dev", "--listen-address=127.0.0.1:0"], env=cls.environment,
            stdout=subprocess.PIPE, text=True))
        cls.addClassCleanup(node.kill)
        cls.environment["QUORUM_BOOTSTRAP"] = node.stdout.readline().strip().partition("=")[2]

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def bash(self, commands, options=SHELLS[0], fails="", size=0):
        for name in ("steps", "writes"):
            (self.folder / name).write_text("")
        return subprocess.run(
            ["bash", "-c", f"{options}\n{FAULTS}\n{commands}"], cwd=self.folder, text=True,
            env=self.environment | {"FAILS": fails, "BYTES": str(size)}, capture_output=True,
            check=False)

    def must(self, commands):
        done = self.bash(commands)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def noted(self, name):
        return (self.folder / name).read_text().splitlines()

    def check(self, recipe, steps):
        for options in SHELLS:
            for step in steps:
                for size in (0, 5):
                    with self.subTest(options=options, step=step, size=size):
                        self.bash(recipe, options, step, size)
                        self.assertIn(step, self.noted("steps"))
                        self.assertEqual(self.noted("writes"), [])
        printed = self.must(recipe)
        self.assertCountEqual(set(self.noted("steps")), steps)
        self.assertTrue(self.noted("writes"))
        return printed

    def test_snapshot_upload(self):
        self.must(SECTIONS["Replace old records with a snapshot of your own"][0].commands)
        self.check(UPLOAD, ["offsets", "jq", "read"])

    def test_repartitioning_stops_after_a_write_that_the_backup_lacks(self):
        # Another recipe has a topic of that name.
        rewrite, restore = (recipe.replace("users", "staff") for recipe in (REWRITE, RESTORE))
        self.must(f"quorumctl topic create staff --partitions=2\n{rewrite}")
        self.must("quorumctl append staff --key=late acknowledged")
        for options in SHELLS:
            self.assertEqual(self.bash(restore, options).stdout, "false\n")
            self.assertEqual(self.noted("writes"), [])
        self.must(f"rm -r before after\n{rewrite}")
        self.assertIn("records 1", self.check(restore, ["verify", "offsets", "jq"]))

    def test_export(self):
        self.must("quorumctl topic create users --partitions=3; quorumctl append users --key=k v")
        self.check(EXPORT, ["tail"])

    def imported(self, recipe, topic, records):
        """Runs the recipe on an export of these records, whose texts stand for bytes in Latin-1."""
        lines = (json.dumps(record, ensure_ascii=False) + "\n" for record in records)
        (self.folder / "export").write_bytes("".join(lines).encode("latin-1"))
        recipe = re.sub(r"echo '.*'", "cat export", recipe).split("\nquorumctl tail")[0]
        self.must(f"quorumctl topic create {topic} --partitions=3\n"
                  + recipe.replace("append copy", f"append {topic} --keep-partitions"))
        printed = self.must(f"quorumctl tail {topic}:2 --until-end --linearizable -o json")
        return [json.loads(line) for line in printed.splitlines()]

    def test_records_of_kcat_keep_their_bytes_and_partitions(self):
        every = bytes(range(256))
        text, encoded = every.decode("latin-1"), base64.b64encode(every).decode()
        headers = ["é".encode().decode("latin-1"), text, "none", None]
        found = self.imported(KCAT, "kcat", [{"partition": 2, "ts": 1, **record} for record in (
            {"key": text, "payload": text, "headers": headers}, {"key": None, "payload": ""},
            {"key": "", "payload": None})])
        self.assertEqual([(one.get("key"), one.get("value")) for one in found],
                         [(encoded, encoded), (None, ""), ("", None)])
        self.assertEqual(found[0]["headers"], [{"name": "é", "value": encoded}, {"name": "none"}])

    def test_bring_deleted_keys_back(self):
        restore, copy, _ = UNDELETE.splitlines()
        self.must(f"{DELETE}\n{restore}")
        self.check(copy, ["list"])

    def test_a_failed_listing_keeps_the_saved_acls(self):
        saved = self.folder / "access.json"
        saved.write_text("saved")
        for options in SHELLS:
            self.assertEqual(self.bash(SAVE_ACLS, options, "access list").returncode, 3)
            self.assertEqual(saved.read_text(), "saved")

    def test_no_other_block_of_these_pages_saves_a_read(self):
        saves = rf"\$\(quorumctl (?:{'|'.join(READS)}) |quorumctl (?:{'|'.join(READS)}) [^\n]* >"
        found = [block.commands for blocks in SECTIONS.values() for block in blocks
                 if re.search(saves, block.commands)]
        self.assertCountEqual(found, [UPLOAD, EXPORT, UNDELETE, RESTORE, SAVE_ACLS])


if __name__ == "__main__":
    case_report.main()
