"""Runs the recipes of docs/stubs.md, and the stub of README.md, as they are written.

usage: stubs_test.py QUORUMD QUORUMCTL PYTHON

PYTHON has the packages that README.md installs.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import case_report
import first_hour_test
import operations_document
from generated_stubs import ROOT
from operations_document import Block, Shell

PYTHON = os.path.abspath(sys.argv[3])
PAGE = Path(ROOT, "docs/stubs.md").read_text()
FENCED = re.compile(r"(?s)```\w+\n.*?```")


class StubsTest(unittest.TestCase):
    shell: Shell

    @classmethod
    def setUpClass(cls) -> None:
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        first_hour_test.make_clone(folder / "clone")
        shutil.copytree(Path(ROOT, "proto"), folder / "clone/proto")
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

    def test_the_stub_of_the_readme_appends(self) -> None:
        readme = Path(ROOT, "README.md").read_text()
        # The first line installs the packages, but the test has no network.
        commands, = re.findall(r"(?s)```sh\npython3 -m venv [^\n]*\n(.*?)```", readme)
        self.bash("./dev ctl topic create signups")
        self.bash(commands.replace(".quorum/venv/bin/python", PYTHON), "base_offset")
        self.bash("./dev ctl tail signups --until-end", "bob")

    def test_the_reader_resumes_and_shares_its_position(self) -> None:
        self.assertEqual(self.bash("poll 1"), "")
        self.bash("./dev ctl append payments:0 ann")
        self.assertEqual(self.bash("poll 0; poll 0"), "audited ann\n")
        self.bash("./dev ctl lag payments --group=audit --max-age=0")

    def test_the_reader_handles_a_binary_value(self) -> None:
        self.bash(r"poll 0; printf '\377' | ./dev ctl append payments:0")
        self.assertEqual(self.bash("poll 0"), "audited /w==\n")

    def test_the_reader_stops_at_a_position_beyond_the_end(self) -> None:
        self.bash("""
            stored=$(./dev ctl get audit:1 payments)
            ./dev ctl put audit:1 payments "$(jq -c '.offset = "1000"' <<<"$stored")"
            poll 1 || echo failed
            ./dev ctl put audit:1 payments "$stored"
        """, "the position is gone", "failed")

    def test_seek_notices_a_member_that_joins_as_the_page_says(self) -> None:
        join, = re.findall(r"LeadService/Lead <<<('.*')", PAGE)
        self.bash(f"""
            beat() {{ while [ ! -e enough ]; do echo '{{"heartbeat":{{}}}}'; sleep 0.5; done; }}
            {{ echo {join}; beat; echo '{{"leave":{{}}}}'; }} | call LeadService/Lead >member &
            member=$!
            until grep -s '"grant"' member; do sleep 0.1; done
            ./dev ctl seek payments --group=audit --to=earliest || echo refused
            ./dev ctl lag payments --group=audit | grep pod-1
            touch enough
            wait $member
        """, "refused")

    def test_the_fenced_txn_names_its_partition_and_topic(self) -> None:
        self.bash("""jq -e '.partition == 0 and .topicId' <<<"$txn" """)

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
