"""Tests `quorumctl lock` against real nodes.

usage: quorumctl_lock_test.py QUORUMD QUORUMCTL
"""

import select
import signal
import subprocess
from pathlib import Path
from typing import NamedTuple

import case_report
from key_case import LEASES, KeyCase
from local_cluster import WAIT_SECONDS, wait_until
from quorumctl_case import QUORUMCTL

# No lock with this TTL expires during a test.
PATIENT = "--ttl=1h"
HASTY = "--ttl=3s"
# A command that notes its start, with a child that leaves its process group and its parent.
JOB = """
child=$(setsid sleep 600 >/dev/null 2>&1 & echo $!)
echo $QUORUM_LOCK_VALUE $QUORUM_LOCK_EPOCH $QUORUM_LOCK_TOKEN $$ $child >>$QUORUM_LOCK_TOPIC
sleep 600 & wait
"""
POLITE = "trap 'echo finished; exit 3' TERM" + JOB
STUBBORN = "trap '' TERM" + JOB


class Job(NamedTuple):
    value: str
    token: tuple[int, int]
    pids: list[str]

    def runs(self):
        return any(Path(f"/proc/{pid}").exists() for pid in self.pids)


class LockCase(KeyCase):
    def setUp(self):
        self.topic = self.id().rsplit(".test_", 1)[1]
        self.keys = self.create(self.topic, replicas=3, config=LEASES)[0]

    def lock(self, options, script=POLITE):
        process = self.enterContext(subprocess.Popen(
            [QUORUMCTL, "lock", self.topic, "job", *options.split(), "--", "sh", "-c", script],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
            cwd=self.folder, env=self.environment))
        self.addCleanup(process.kill)
        return process

    def ends(self, process, code):
        out, err = process.communicate(timeout=WAIT_SECONDS)
        self.assertEqual(process.returncode, code, err)
        return out, err

    def jobs(self, count):
        """Waits until at least so many commands have begun, and returns all."""
        notes = self.folder / self.topic
        wait_until(f"{count} commands have begun",
                   lambda: notes.exists() and notes.read_text().count("\n") >= count)
        rows = map(str.split, notes.read_text().splitlines())
        return [Job(row[0], (int(row[1]), int(row[2])), row[3:]) for row in rows]

    def await_renewal(self):
        version = self.keys.must("Get", key="job").entry.version
        wait_until("a renewal", lambda: self.keys.must("Get", key="job").entry.version != version,
                   pause=0.1)


class LockTest(LockCase):
    node_count = 1

    def test_the_command_runs_once_and_its_exit_code_passes_through(self):
        for script, code in (("exit 0", 0), ("exit 42", 42), ("kill -9 $$", 137)):
            shown = f"echo $QUORUM_LOCK_TOPIC $QUORUM_LOCK_KEY; {script}"
            self.assertEqual(self.ends(self.lock(PATIENT, shown), code),
                             (f"{self.topic} job\n", ""))
            self.assertIsNone(self.keys.get("job"))
        self.refuses(f"lock {self.topic} job {PATIENT} -- ./missing", 127, "did not start")
        self.assertIsNone(self.keys.get("job"))

    def test_a_mistake_starts_no_command(self):
        self.ctl("topic create permanent --keys")
        self.ctl("topic create plain")
        for line, code, reason in ((f"{self.topic} job --ttl=500ms", 2, "--ttl"),
                                   (f"{self.topic} job --ttl=25h", 2, "--ttl"),
                                   ("plain job", 5, "--leases"),
                                   ("permanent job", 5, "--leases"), ("nowhere job", 3, "nowhere")):
            self.refuses(f"lock {line} -- touch started", code, reason)
        self.refuses(f"lock {self.topic} job", 2, "COMMAND")
        self.assertFalse((self.folder / "started").exists())

    def test_the_variables_fence_and_sigterm_hands_the_lock_over(self):
        holder = self.lock(PATIENT)
        (first,) = self.jobs(1)
        entry = self.keys.must("Get", key="job").entry
        self.assertEqual((entry.value, (entry.leader_epoch, entry.offset), entry.ttl.seconds),
                         (first.value, first.token, 3600))
        self.assertRegex(first.value, rf"^[0-9a-f]{{32}}-[\w.-]+-{holder.pid}$")
        fenced = {"conditions": [{"key": "job", "if_value": first.value}],
                  "puts": [{"key": "result", "value": "v"}]}
        self.keys.must("Txn", **fenced)
        self.lock(PATIENT)
        self.assertEqual(self.ends(self.lock("--give-up-after=500ms"), 5), ("", ""))
        self.assertEqual(len(self.jobs(1)), 1)
        holder.terminate()
        second = self.jobs(2)[1]
        self.assertFalse(first.runs())
        self.assertEqual(self.ends(holder, -signal.SIGTERM), ("finished\n", ""))
        self.assertGreater(second.token, first.token)
        self.assert_refused(self.keys.call("Txn", **fenced), "CONDITION_FAILED")

    def test_a_waiter_that_is_stopped_leaves_the_lock_alone(self):
        self.keys.put("job", "other", ttl={"seconds": 3600})
        waiter = self.lock(PATIENT)
        self.ends(self.lock("--give-up-after=1s"), 5)
        waiter.terminate()
        self.assertNotEqual(waiter.wait(WAIT_SECONDS), 0)
        self.assertEqual(self.keys.get("job"), "other")
        self.assertFalse((self.folder / self.topic).exists())

    def test_a_command_that_ignores_sigterm_is_killed_before_the_release(self):
        holder = self.lock(f"{PATIENT} --kill-after=500ms", STUBBORN)
        (job,) = self.jobs(1)
        watcher = self.watch(self.keys)
        watcher.sync()
        holder.terminate()
        self.assertEqual((watcher.changes()[0].deleted, job.runs()), (True, False))
        self.ends(holder, -signal.SIGTERM)

    def test_the_command_of_a_killed_or_frozen_holder_ends_before_the_next_begins(self):
        holder = self.lock(HASTY, STUBBORN)
        for count, stop in enumerate((signal.SIGKILL, signal.SIGSTOP), 1):
            job = self.jobs(count)[-1]
            previous, holder = holder, self.lock(HASTY, STUBBORN)
            previous.send_signal(stop)
            self.assertGreater(self.jobs(count + 1)[-1].token, job.token)
            self.assertFalse(job.runs())
        previous.send_signal(signal.SIGCONT)
        self.assertIn("the lock is lost", self.ends(previous, 6)[1])
        self.assertEqual(self.keys.get("job"), self.jobs(3)[-1].value)

    def test_a_holder_renews_and_a_lost_lock_kills_the_command(self):
        holder = self.lock(HASTY, STUBBORN)
        (job,) = self.jobs(1)
        for _ in range(4):
            self.await_renewal()
        self.assertEqual((self.keys.get("job"), job.runs()), (job.value, True))
        self.keys.put("job", "thief")
        self.assertIn("the lock is lost", self.ends(holder, 6)[1])
        self.assertEqual((self.keys.get("job"), job.runs()), ("thief", False))

    def test_a_command_that_succeeds_after_its_lock_was_lost_is_no_success(self):
        script = f"{QUORUMCTL} put {self.topic} job thief"
        self.assertIn("lost", self.ends(self.lock(PATIENT, script), 6)[1])
        self.assertEqual(self.keys.get("job"), "thief")

    def test_a_recreated_topic_ends_the_holder(self):
        holder = self.lock(HASTY)
        self.jobs(1)
        self.ctl(f"backup {self.topic} --to=saved")
        self.ctl("restore --from=saved --replace")
        self.ends(holder, 6)

    def test_competing_commands_never_overlap(self):
        (self.folder / "count").write_text("0")
        script = "set -e; mkdir held; n=$(cat count); sleep 0.1; echo $((n + 1)) >count; rmdir held"
        for process in [self.lock(PATIENT, script) for _ in range(8)]:
            self.assertEqual(self.ends(process, 0), ("", ""))
        self.assertEqual((self.folder / "count").read_text(), "8\n")


class FaultTest(LockCase):
    def test_a_holder_outlasts_a_frozen_and_a_killed_leader(self):
        holder = self.lock("--ttl=15s")
        (job,) = self.jobs(1)
        leader, epoch = self.cluster.leader(self.topic, 0)
        self.keys = self.at(leader % 3 + 1, self.topic)
        with self.cluster.frozen(leader):
            leader, epoch = self.cluster.leader(self.topic, 0, epoch)
            self.await_renewal()
        self.cluster.kill(leader)
        self.addCleanup(self.cluster.start)
        self.keys = self.at(self.cluster.leader(self.topic, 0, epoch)[0], self.topic)
        self.await_renewal()
        self.assertEqual((self.keys.get("job"), job.runs()), (job.value, True))
        holder.terminate()
        self.ends(holder, -signal.SIGTERM)

    def test_an_outage_ends_the_holder_and_a_waiter_outlasts_it(self):
        holder = self.lock(HASTY, STUBBORN)
        (job,) = self.jobs(1)
        waiter = self.lock(f"{HASTY} --timeout=2s")
        self.ends(self.lock("--give-up-after=1s"), 5)
        for node in (1, 2, 3):
            self.cluster.kill(node)
        self.addCleanup(self.cluster.start)
        self.ends(holder, 6)
        self.assertFalse(job.runs())
        self.ends(self.lock("--timeout=2s"), 4)
        self.assertTrue(select.select([waiter.stderr], [], [], WAIT_SECONDS)[0], "it is silent")
        self.assertIn(f"lock job in {self.topic} is blocked: ", waiter.stderr.readline())
        self.cluster.start()
        self.assertGreater(self.jobs(2)[1].token, job.token)


if __name__ == "__main__":
    case_report.main()
