"""Runs the recipes of docs/stubs.md as they are written.

usage: stubs_test.py QUORUMD QUORUMCTL
"""

import os
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

import case_report
import first_hour_test
import operations_document
from generated_stubs import ROOT
from operations_document import Block, Shell

PAGE = Path(ROOT, "docs/stubs.md").read_text()
FENCED = re.compile(r"(?s)```\w+\n.*?```")


class StubsTest(unittest.TestCase):
    shell: Shell

    @classmethod
    def setUpClass(cls) -> None:
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        first_hour_test.make_clone(folder / "clone")
        cls.shell = cls.enterClassContext(Shell(str(folder), []))
        cls.bash(f"""
            set -u
            unset QUORUM_CLUSTER_DIR
            cd {folder}/clone
            export no_proxy=127.0.0.1 TMPDIR={folder}
            ./dev up --detach
        """)
        for block in operations_document._blocks(FENCED.sub("", PAGE)):
            cls.shell.run(block)

    @classmethod
    def bash(cls, commands: str, *expected: str) -> str:
        return cls.shell.run(Block(commands, expected))

    def test_the_reader_resumes_and_shares_its_position(self) -> None:
        self.assertEqual(self.bash("poll 1"), "")
        self.bash("./dev ctl append payments:0 ann")
        self.assertEqual(self.bash("poll 0; poll 0"), "audited ann\n")
        self.bash("./dev ctl lag payments --group=audit --max-age=0")

    def test_the_compare_and_set_is_conditional_and_fenced(self) -> None:
        again = 'call KeyService/Txn <<<"$txn" || true'
        self.bash(again, '"condition": "0"')
        self.bash(f"""
            jq '{{topic, partition: 0, name: "by-hand"}}' <<<"$txn" | call LogService/InitProducer
            {again}
        """, '"condition": "1"')


if __name__ == "__main__":
    if "QUORUM_OPERATIONS" not in os.environ:
        # The page downloads these on first use, but the test has no network.
        subprocess.run(["./dev", "toolchain", "grpcurl", "bazel", "cxx", "python"], cwd=ROOT,
                       check=True, stdout=subprocess.DEVNULL)
    operations_document.enter_namespaces("--mount-proc")
    case_report.main()
