"""Runs the jobs of docs/stubs.md, and the stub of README.md, as they are written.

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
JOBS = ["One rule for retries", "An append that survives a failover", "A group's worker",
        "A lock with a fenced write", "A mirror of a prefix"]


def blocks(title: str) -> list[Block]:
    return list(operations_document._blocks(PAGE.split(f"\n## {title}\n")[1].split("\n## ")[0]))


class StubsTest(unittest.TestCase):
    shell: Shell

    @classmethod
    def setUpClass(cls) -> None:
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        first_hour_test.make_clone(folder / "clone")
        products = shutil.ignore_patterns("gen", "node_modules", "target")
        for part in ("proto", *(f"client/examples/{name}" for name in ("grpcurl", "node", "rust"))):
            shutil.copytree(Path(ROOT, part), folder / "clone" / part, ignore=products)
        cls.shell = cls.enterClassContext(Shell(str(folder), []))
        cls.bash(f"""
            set -u
            unset QUORUM_CLUSTER_DIR
            cd {folder}/clone
            export no_proxy=127.0.0.1 TMPDIR={folder} npm_config_offline=true CARGO_NET_OFFLINE=true
            export CARGO_TARGET_DIR=$(source tools/dev/common.bash; echo $QUORUM_TOOLS/rust-target)
            ./dev up --detach
        """)
        for block in blocks("Compare and set"):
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

    def test_each_example_runs_the_jobs(self) -> None:
        choices = blocks("Run the examples")
        self.assertEqual(len(choices), 3)
        for choice in choices:
            self.shell.run(choice)
            for title in JOBS:
                if "worker" not in title or "jobs.sh" not in choice.commands:
                    self.shell.run(*blocks(title))
            self.assertEqual(self.bash("./dev ctl tail payments --until-end -o raw"), "20\n")
            self.bash("./dev ctl get services deploy || echo released", "released")
            self.bash("""
                rm -f .quorum/audited .quorum/mirrored
                for topic in payments audit services; do
                  ./dev ctl topic delete $topic || [ $topic = audit ]
                done
            """)

    def test_the_page_has_no_other_commands(self) -> None:
        titles = {title for title in re.findall(r"(?m)^## (.*)", PAGE) if blocks(title)}
        self.assertEqual(titles, {"Run the examples", *JOBS, "Compare and set"})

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
        subprocess.run(["bash", "-ec", """
            ./dev toolchain grpcurl bazel cxx python
            tools/install/node_jobs.sh
            tools/install/rust_jobs.sh
        """], cwd=ROOT, check=True, stdout=subprocess.DEVNULL)
    operations_document.enter_namespaces("--mount-proc")
    case_report.main()
