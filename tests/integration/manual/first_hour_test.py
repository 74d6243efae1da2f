"""Runs README.md, docs/start.md, docs/keys.md, docs/history.md, docs/tutorial.md and
docs/machine.md in reading order, in one shell and on one cluster. The installation of
docs/clients/go.md follows.

usage: first_hour_test.py QUORUMD QUORUMCTL

The pages run in a copy of ./dev whose Bazel only notes its arguments, and whose build results are
the given programs.
"""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import case_report
import operations_document
from generated_stubs import ROOT
from operations_document import Block, Shell

QUORUMD, QUORUMCTL = (Path(path).absolute() for path in sys.argv[1:3])
PAGES = ["../../README.md", "../start.md", "../keys.md", "../history.md", "../tutorial.md",
         "../machine.md"]
# tutorial_test.py runs the alternative. The README's drawing is indented like a command.
LEFT_OUT = {"Or use a secured cluster", "How it works"}
# The reader has none of these, unless a page provides it.
ABSENT = ["go", "grpcurl", "jq", "quorumctl", "quorumd", "sudo"]


def download():
    """The pages download these on first use, but the test has no network."""
    tools = ["go", "grpcurl", "bazel", "cxx", "python"]
    go = subprocess.check_output(["./dev", "toolchain", *tools], cwd=ROOT, text=True).split("\n")[0]
    subprocess.run([f"{go}/bin/go", "build", "-C", "client/examples/go", "-buildvcs=false",
                    "./controlplane", "./deploy", "./locks", "./scheduler"], cwd=ROOT, check=True)


def make_clone(clone):
    for folder in ("tools", "third_party/toolchain", "client/go", "client/examples/go"):
        shutil.copytree(Path(ROOT, folder), clone / folder)
    shutil.copy(Path(ROOT, "dev"), clone)
    (clone / "tools/dev/bazel.sh").write_text('#!/bin/sh\necho "$@" >>bazel-calls\n')
    for folder, program in (("service/server", QUORUMD), ("client/quorumctl", QUORUMCTL)):
        (clone / "bazel-bin" / folder).mkdir(parents=True)
        (clone / "bazel-bin" / folder / program.name).symlink_to(program)


def blocks(page):
    for title, section in operations_document.sections(page).items():
        for commands, expected in [] if title in LEFT_OUT else section:
            # The first stage of CI runs this command.
            lines = [line for line in commands.split("\n") if not line.startswith("./dev test")]
            yield Block("\n".join(lines), expected)


class FirstHourTest(unittest.TestCase):
    def check_that_rival_withdrawals_never_overdraw(self, shell):
        printed = shell.run(Block("""
            book bob deposit 4
            rivals=()
            for id in {1..6}; do { book bob $id -1 && echo paid || true; } & rivals+=($!); done
            wait "${rivals[@]}"
        """, []))
        self.assertEqual((printed.count("paid"), printed.count("insufficient funds")), (4, 2))
        self.assertEqual(shell.run(Block("./dev ctl list accounts --prefix=bob/ | wc -l", [])),
                         "5\n")

    def test_the_pages_work_in_reading_order_after_one_build(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        clone = folder / "clone"
        make_clone(clone)
        shell = self.enterContext(Shell(str(folder), []))
        for name in ABSENT:
            (folder / "bin" / name).symlink_to(shutil.which("false"))
        shell.run(Block(f"""
            set -u
            unset QUORUM_CLUSTER_DIR
            cd {clone}
            modules=$("$(./dev toolchain go)/bin/go" env GOMODCACHE)
            export GOPROXY=file://$modules/cache/download GOSUMDB=off no_proxy=127.0.0.1
            export TMPDIR={folder}
        """, []))
        printed = "".join(shell.run(block) for page in PAGES for block in blocks(page))
        # The tutorial's audit would also pass if nothing had been decided.
        self.assertRegex(printed, r"decided once: [1-9]")
        self.assertRegex(printed, r"fencing token [1-9]\d*:[1-9]")
        self.check_that_rival_withdrawals_never_overdraw(shell)
        install, = operations_document.sections("../clients/go.md")["Install"]
        shell.run(Block(f"./dev ctl delete live release\n{install.commands}", []))
        shell.run(Block("./dev ctl get live release", ["v2"]))
        # Each page has returned to the root, and has left no program running.
        shell.run(Block("./dev down --wipe; wait", ["is deleted"]))
        calls = (clone / "bazel-calls").read_text().splitlines()
        self.assertEqual(sum(call.startswith("build ") for call in calls), 1, calls)


if __name__ == "__main__":
    if "QUORUM_OPERATIONS" not in os.environ:
        download()
    # ./dev finds its nodes in /proc.
    operations_document.enter_namespaces("--mount-proc")
    case_report.main()
