"""quorumctl as a process: output that cannot be written, and texts of a real node.

usage: quorumctl_output_test.py QUORUMD QUORUMCTL
"""

import os
import shlex
import signal
import subprocess
import sys
import tempfile
import unittest

import case_report
import generated_stubs
from local_cluster import WAIT_SECONDS, LocalCluster

QUORUMD, QUORUMCTL = (os.path.abspath(path) for path in sys.argv[1:3])
SCRATCH = tempfile.TemporaryDirectory()
generated_stubs.make(SCRATCH.name)

# These commands end only if their output fails.
FOLLOWERS = ["tail t:0", "tail t:0 -o json", "table t:0 --watch", "status --watch"]
COMMANDS = [
    *FOLLOWERS, "", "--help", "--version", "topic create --help", "completion bash",
    "__complete t", "topic list", "topic describe t", "tail t:0 --until-end -o json",
    "read t:0 -o raw", "table t:0", "offsets t", "status", "cluster describe",
    "quorum describe t", "quorum alter t --nodes=1 --dry-run", "append t:0 --key=k v",
]


class OutputTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        cluster = cls.enterClassContext(LocalCluster(QUORUMD, folder, nodes=1))
        cluster.start()
        cluster.create_topic("t", replicas=1)
        os.environ["QUORUM_BOOTSTRAP"] = cluster.addresses[1]
        subprocess.run([QUORUMCTL, "append", "t:0", "--key=long", "v" * 100_000], check=True)

    def shell(
        self, words: str, before: str = "", out: int = subprocess.PIPE
    ) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            ["bash", "-c", f"{before}\nexec {shlex.quote(QUORUMCTL)} {words}"],
            stdin=subprocess.DEVNULL, stdout=out, stderr=subprocess.PIPE,
            text=True, timeout=WAIT_SECONDS, check=False,
        )

    def expect_failure(self, done: subprocess.CompletedProcess[str], reason: str) -> None:
        self.assertEqual(done.returncode, 1, (done.args, done.stderr))
        self.assertEqual(done.stderr.count(reason), 1, (done.args, done.stderr))

    def test_a_full_disk_fails_each_command(self) -> None:
        for command in COMMANDS:
            self.expect_failure(self.shell(f"{command} >/dev/full"), "No space left on device")

    def test_a_closed_output_fails_each_command(self) -> None:
        for command in COMMANDS:
            self.expect_failure(self.shell(f"{command} >&-"), "Bad file descriptor")

    def test_a_file_that_stops_growing_fails_the_command(self) -> None:
        done = self.shell(f"tail t:0 >{SCRATCH.name}/export", before="ulimit -f 10")
        self.expect_failure(done, "File too large")

    def test_a_closed_pipe_ends_each_command_without_a_message(self) -> None:
        reading, writing = os.pipe()
        os.close(reading)
        self.addCleanup(os.close, writing)
        for before, code in (("", -signal.SIGPIPE), ("trap '' PIPE", 0)):
            for command in [*FOLLOWERS, "--help", "read t:0", "topic list"]:
                done = self.shell(command, before, writing)
                self.assertEqual((done.returncode, done.stderr), (code, ""), done.args)

    def test_a_pipeline_ends_when_its_reader_has_left(self) -> None:
        self.shell("topic create quiet --keys").check_returncode()
        self.addCleanup(self.shell, "topic delete quiet")
        self.shell("put quiet state ready").check_returncode()
        for command, last in (("watch quiet", "synced"), ("tail quiet", "ready"),
                              ("tail quiet --max=2", "ready"), ("table quiet --watch", "ready"),
                              ("owners quiet --watch", "unowned")):
            for before, code in (("", 128 + signal.SIGPIPE), ("trap '' PIPE", 0)):
                done = self.shell(f"{command} | grep -q {last}", f"set -o pipefail; {before}")
                self.assertEqual((done.returncode, done.stderr), (code, ""), done.args)
        for end in ("--max=1", "--until-end"):
            self.shell(f"tail quiet {end} | grep -q ready", "set -o pipefail").check_returncode()

    def test_closed_input_and_messages_do_not_disturb_the_output(self) -> None:
        done = self.shell("topic list -o raw <&- 2>&-")
        self.assertEqual((done.returncode, done.stdout), (0, "t\n"))

    def test_a_refused_setting_has_one_reason_and_advice_about_units(self) -> None:
        done = self.shell("topic alter t --config=retention.ms=x")
        self.assertEqual(done.returncode, 5)
        self.assertEqual(done.stderr.count("must be a whole number"), 1, done.stderr)
        self.assertIn("7d", done.stderr)

    def test_the_node_stores_settings_with_units(self) -> None:
        done = self.shell("topic alter t --config=cleanup.policy=Delete,retention.ms=7d")
        self.assertIn("retention.ms=604800000", done.stdout, done.stderr)


if __name__ == "__main__":
    case_report.main()
