"""Tests what first_hour_test.py leaves out of docs/tutorial.md, and the example `lead`.

usage: tutorial_test.py QUORUMD QUORUMCTL
"""

import os
import re
import shlex
import subprocess
import sys
import tempfile
import unittest

import operations_document
from generated_stubs import ROOT
from operations_document import Block, Shell

PROGRAMS = [os.path.abspath(path) for path in sys.argv[1:3]]
SECTIONS = operations_document.sections("../tutorial.md")
PLAIN, SECURED = "Create its topic", "Or use a secured cluster"


class TutorialTest(unittest.TestCase):
    def shell(self) -> Shell:
        folder = self.enterContext(tempfile.TemporaryDirectory())
        shell = self.enterContext(Shell(folder, PROGRAMS))
        shell.run(Block(f"export TMPDIR={folder}; cd {shlex.quote(ROOT)}", []))
        return shell

    def test_with_a_secured_cluster(self) -> None:
        shell, printed = self.shell(), ""
        founding = operations_document.sections("security.md")["Ten commands to a secured cluster"]
        cluster = [Block('cd "$work"', []), founding[0], *SECTIONS[SECURED]]
        for title, blocks in (SECTIONS | {PLAIN: cluster, SECURED: []}).items():
            if title == "Stop":
                # The audit would also pass if nothing had been decided.
                self.assertRegex(printed, r"decided once: [1-9]")
            for block in blocks:
                printed = shell.run(block)

    def test_the_stopped_scheduler_gets_more_partitions_through_a_backup(self) -> None:
        shell = self.shell()
        shell.run(SECTIONS["Build it"][0])
        shell.run(Block("""
            cd "$work"
            quorumd dev >node.log 2>&1 &
            until quorumctl topic create jobs --partitions=6; do sleep 0.1; done
        """, []))

        def schedule(member: str) -> tuple[int, list[int]]:
            """Returns the number of decided jobs, and the epochs of the fencing tokens."""
            printed = shell.run(Block(f"""
                ./scheduler run {member} 2>{member}.log & member=$!
                ./scheduler await {member}
                for job in $(seq 30); do echo {member}$job:; done | quorumctl append jobs -K :
                until ./scheduler audit; do sleep 0.2; done
                kill $member && wait $member
                quorumctl lead jobs -- sh -c 'echo "fenced in $QUORUM_LEAD_EPOCH"'
            """, ["decided twice: 0"]))
            return (int(re.findall(r"decided once: (\d+)", printed)[0]),
                    [int(epoch) for epoch in re.findall(r"fenced in (\d+)", printed)])

        _, before = schedule("a")
        shell.run(Block("""
            quorumctl backup jobs --to=before
            quorumctl rewrite jobs --from=before --to=after --partitions=12 || echo "exit code $?"
            quorumctl rewrite jobs --from=before --to=after --partitions=12 --key-delimiter=/
            quorumctl restore jobs --from=after --replace
        """, ["exit code 5", "partitions 12"]))
        decided, after = schedule("b")
        self.assertEqual(decided, 60)
        self.assertGreater(min(after), max(before))

    def test_the_smallest_controller_makes_only_the_missing_decisions(self) -> None:
        printed = self.shell().run(Block("""
            go build -C client/examples/go -o $TMPDIR/lead ./lead
            quorumd dev --listen-address=127.0.0.1:7111 &
            export QUORUM_BOOTSTRAP=127.0.0.1:7111
            until quorumctl topic create orders --partitions=2; do sleep 0.1; done
            quorumctl append orders:0 --key=k earlier
            $TMPDIR/lead $QUORUM_BOOTSTRAP & controller=$!
            quorumctl tail orders:1 --from=earliest --max=1
            kill $controller && wait $controller
            echo records $(quorumctl tail orders:0 --from=earliest --until-end | wc -l)
        """, []))
        self.assertIn("records 1\n", printed)


if __name__ == "__main__":
    if "QUORUM_OPERATIONS" not in os.environ:
        # Compiling gRPC may take longer than a block is given.
        subprocess.run(["go", "build", "-C", "client/examples/go", "./lead", "./scheduler"],
                       cwd=ROOT, check=True)
    operations_document.enter_namespaces()
    unittest.main(argv=sys.argv[:1] + sys.argv[3:])
