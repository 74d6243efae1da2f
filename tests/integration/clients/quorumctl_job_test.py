"""A job under `quorumctl lock` or `quorumctl lead` finishes, or its caller is told.

usage: quorumctl_job_test.py QUORUMD QUORUMCTL
"""

import gzip
import os
import re
import shlex
import signal
import subprocess
from pathlib import Path

import case_report
from key_case import KeyCase
from local_cluster import WAIT_SECONDS, wait_until
from quorumctl_case import QUORUMCTL

# The command exits with 7 at once. Its child goes on until the file `go` exists.
ORPHAN = """
(while kill -0 $$ 2>/dev/null; do sleep 0.05; done; touch started
 until [ -e go ]; do sleep 0.05; done; touch finished) &
exit 7
"""
WORKER = """
trap 'echo >>signals; until [ -e go ]; do sleep 0.05; done; touch finished; exit' TERM
touch started
while :; do sleep 0.05; done
"""


class JobCases:
    node_count = 1

    def setUp(self):
        self.topic = self.id().rsplit(".test_", 1)[1]
        self.ctl(f"topic create {self.topic} {self.settings}")
        self.verb = self.words.format(self.topic)
        self.here = self.folder / self.topic
        self.here.mkdir()

    def start(self, options, script, stdin=subprocess.DEVNULL, stderr=subprocess.PIPE):
        process = self.enterContext(subprocess.Popen(
            [QUORUMCTL, *f"{self.verb} {options} -- bash -c".split(), script], stdin=stdin,
            stdout=subprocess.PIPE, stderr=stderr, text=True, cwd=self.here,
            env=self.environment))
        self.addCleanup(process.kill)
        return process

    def ends(self, process, code):
        out, err = process.communicate(timeout=WAIT_SECONDS)
        self.assertEqual(process.returncode, code, err)
        return out, err

    def await_file(self, name):
        wait_until(f"{name} exists", (self.here / name).exists)

    def finishes_alone(self, holder, code):
        self.assertEqual(self.ends(self.start("--give-up-after=0", "echo ran"), 5), ("", ""))
        (self.here / "go").touch()
        self.assertNotIn("warning", self.ends(holder, code)[1])
        self.assertTrue((self.here / "finished").exists())

    def test_a_process_substitution_writes_its_whole_file(self):
        job = self.start("--kill-after=1h", "seq 300000 | tee >(gzip -9 >dump.gz) | cksum")
        self.assertEqual(self.ends(job, 0)[1], "")
        self.assertEqual(gzip.decompress((self.here / "dump.gz").read_bytes()).count(b"\n"), 300000)

    def test_others_wait_for_the_last_descendant(self):
        holder = self.start("--kill-after=1h", ORPHAN)
        self.await_file("started")
        self.finishes_alone(holder, 7)

    def test_a_waiter_at_a_terminal_sees_the_holder(self):
        holder = self.start("--kill-after=1h", "echo $QUORUM_LEAD_MEMBER >member" + ORPHAN)
        self.await_file("started")
        name = (self.here / "member").read_text().strip() or holder.pid
        near, far = os.openpty()
        with open(near) as screen, open(far, "w") as terminal:
            self.ends(self.start("--give-up-after=1s", "true", stderr=terminal), 5)
            print("end", file=terminal, flush=True)
            self.assertRegex("".join(iter(screen.readline, "end\n")), f"held by .*{name}\n")
        self.finishes_alone(holder, 7)

    def test_a_descendant_that_stays_is_killed_and_fails_the_job(self):
        out, err = self.ends(self.start("--kill-after=100ms", "setsid sleep 600 & echo $!"), 1)
        self.assertRegex(err, "warning: .* killed.*--kill-after")
        self.assertFalse(Path(f"/proc/{int(out)}").exists())

    def test_a_loss_gives_descendants_no_grace(self):
        holder = self.start("--kill-after=1h", ORPHAN)
        self.await_file("started")
        self.ctl(f"topic delete {self.topic}")
        self.ends(holder, self.code_after_deletion)

    def test_the_worker_of_a_wrapper_gets_one_sigterm_and_its_time(self):
        for launcher in ("bash", "setsid bash"):
            for file in list(self.here.iterdir()):
                file.unlink()
            (self.here / "worker").write_text(WORKER)
            holder = self.start("--kill-after=1h", f"{launcher} worker; echo over")
            self.await_file("started")
            holder.terminate()
            self.await_file("signals")
            self.finishes_alone(holder, -signal.SIGTERM)
            self.assertEqual((self.here / "signals").read_text(), "\n")

    def test_the_command_gets_input_on_request(self):
        done = self.ctl(f"{self.verb} --stdin -- cat", stdin="1\n2\n")
        self.assertEqual((done.stdout, done.stderr), ("1\n2\n", ""))

    def test_the_command_gets_a_terminal_only_on_request(self):
        near, far = os.openpty()
        with open(near, "w") as keyboard, open(far) as terminal:
            print("typed", file=keyboard, flush=True)
            for option, out in (("", ""), ("--stdin", "typed\n")):
                self.assertEqual(self.ends(self.start(option, "head -n 1", terminal), 0), (out, ""))

    def test_one_attempt_succeeds_without_a_rival(self):
        for zero in ("0", "0s"):
            self.ends(self.start(f"--give-up-after={zero}", "exit 42"), 42)
        for wrong in ("", "-1", "soon"):
            self.refuses(f"{self.verb} --give-up-after={wrong} -- true", 2, "--give-up-after")

    def test_help_and_version_after_the_command_are_usage_errors(self):
        for words in ("-h db1", "-hdb1", "--help", "upgrade --version 1.2", "--version=1.2", "-x"):
            self.refuses(f"{self.verb} echo got {words}", 2, '"--"')
            self.assertEqual(self.ctl(f"{self.verb} -- echo got {words}").stdout, f"got {words}\n")
        self.assertIn("Usage", self.ctl(f"{self.verb} --help").stdout)
        self.refuses(f"append {self.topic}:0 -hv", 2, '"--"')

    def test_other_options_after_the_command_get_a_warning(self):
        done = self.ctl(f"{self.verb} echo got --timeout=5m")
        self.assertEqual(done.stdout, "got\n")
        self.assertRegex(done.stderr, 'warning: "--timeout=5m".*"--"')
        self.assertEqual(self.ctl(f"{self.verb} --timeout=5m echo got").stderr, "")

    def test_each_nightly_example_keeps_later_machines_out(self):
        shown = self.ctl("lead --help").stdout + self.ctl(f"{self.verb} --help").stdout
        examples = re.findall(r"quorumctl .*nightly\.sh", shown)
        self.assertTrue(examples)
        for example in examples:
            self.assertRegex(example, "lead .*--give-up-after.*--hold")


class LockJobTest(JobCases, KeyCase):
    settings = "--leases"
    words = "lock {} job"
    code_after_deletion = 6

    def test_the_command_inherits_a_pipe(self):
        done = self.ctl(f"{self.verb} -- cat", stdin="1\n2\n")
        self.assertEqual((done.stdout, done.stderr), ("1\n2\n", ""))


class LeadJobTest(JobCases, KeyCase):
    settings = "--config=lead.timeout.ms=300000,lead.grace.ms=300"
    words = "lead {}"
    code_after_deletion = 3

    def test_input_that_the_command_would_not_get_starts_nothing(self):
        self.assertEqual(self.ctl(f"{self.verb} -- cat").stderr, "", "cron gives an empty pipe")
        self.refuses(f"{self.verb} -- touch {self.here}/started", 2, "add --stdin", "1\n2\n")
        with (self.here / "image").open("w+") as image:
            image.truncate(4 << 30)
            self.assertIn("add --stdin", self.ends(self.start("", "touch started", image), 2)[1])
        self.assertFalse((self.here / "started").exists())

    def test_a_pipeline_is_refused_before_its_first_byte(self):
        lead = f"{shlex.quote(QUORUMCTL)} {self.verb} -- touch started"
        # lead starts when the writer has its pipe, and ends before the writer writes.
        line = ("{ touch ready; until [ -e ended ]; do sleep 0.05; done; echo dump; } | "
                f"{{ until [ -e ready ]; do sleep 0.05; done; {lead}; echo $?; touch ended; }}")
        done = subprocess.run(["bash", "-c", line], capture_output=True, text=True, cwd=self.here,
                              env=self.environment, timeout=WAIT_SECONDS, check=False)
        self.assertEqual((done.stdout, (self.here / "started").exists()), ("2\n", False))

    def test_input_that_arrives_during_the_wait_starts_nothing(self):
        holder = self.start("--kill-after=1h", ORPHAN)
        self.await_file("started")
        waiter = self.start("--member=waiter", "touch second", subprocess.PIPE)
        wait_until("both have joined", lambda: "waiter" in str(self.json(f"owners {self.topic}")))
        print("late", file=waiter.stdin, flush=True)
        (self.here / "go").touch()
        self.ends(holder, 7)
        self.ends(waiter, 2)
        self.assertFalse((self.here / "second").exists())

    def test_input_after_the_start_fails_the_job_but_lets_it_finish(self):
        job = self.start("", "cat; touch started; until [ -e go ]; do sleep 0.05; done; echo end",
                         subprocess.PIPE)
        self.await_file("started")
        print("late", file=job.stdin, flush=True)
        (self.here / "go").touch()
        out, err = self.ends(job, 1)
        self.assertEqual((out, err.count("add --stdin")), ("end\n", 1))

    def test_several_commands_cannot_share_the_input(self):
        self.ctl("topic create several --partitions=2")
        self.refuses("lead several --stdin -- cat", 2, "several partitions")


if __name__ == "__main__":
    case_report.main()
