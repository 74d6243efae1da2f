"""`quorumctl lead` and `quorumctl owners` against a real node.

usage: quorumctl_lead_test.py QUORUMD QUORUMCTL
"""

import json
import os
import signal
import subprocess
from pathlib import Path
from typing import Any, NamedTuple

import case_report
import generated_stubs
from local_cluster import WAIT_SECONDS, LocalCluster, wait_until
from quorumctl_case import QUORUMCTL, QUORUMD, QuorumctlCase
from secure_cluster import SecureCluster

# No member is silent for so long by accident.
PATIENT = "--config=lead.timeout.ms=300000,lead.grace.ms=300"
# A handover that needs that timeout must fail its case.
HANDOVER_SECONDS = 150
HASTY = "--config=lead.timeout.ms=3000"
# A command that notes its start, with a child that leaves its process group and its parent.
JOB = """
child=$(setsid sleep 600 >/dev/null 2>&1 & echo $!)
echo $QUORUM_LEAD_MEMBER $QUORUM_LEAD_PARTITION $QUORUM_LEAD_TOKEN $$ $child >>$QUORUM_LEAD_TOPIC
sleep 600 & wait
"""
POLITE = "trap 'echo finished $QUORUM_LEAD_PARTITION; exit 3' TERM" + JOB
STUBBORN = "trap '' TERM" + JOB
# This one has no child, and ends at once.
BRIEF = "echo $QUORUM_LEAD_MEMBER $QUORUM_LEAD_PARTITION $QUORUM_LEAD_TOKEN $$ >>$QUORUM_LEAD_TOPIC"


class Job(NamedTuple):
    member: str
    partition: int
    token: int
    pids: tuple[int, ...]

    def processes(self) -> int:
        return sum(Path(f"/proc/{pid}").exists() for pid in self.pids)


class LeadCase(QuorumctlCase):
    topic: str

    def create(self, options: str = PATIENT) -> None:
        self.topic = self.id().rsplit(".test_", 1)[1]
        self.ctl(f"topic create {self.topic} {options}")

    def lead(self, options: str, *command: str, **variables: str) -> subprocess.Popen[str]:
        process = self.enterContext(subprocess.Popen(
            [QUORUMCTL, "lead", self.topic, *options.split(), "--", *command], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, cwd=self.folder,
            env=self.environment | variables))
        self.addCleanup(process.kill)
        return process

    def ends(self, process: subprocess.Popen[str], code: int) -> tuple[str, str]:
        out, err = process.communicate(timeout=HANDOVER_SECONDS)
        self.assertEqual(process.returncode, code, err)
        return out, err

    def jobs(self, count: int) -> list[Job]:
        """Waits until at least so many commands have begun, and returns all."""
        notes = self.folder / self.topic
        wait_until(f"{count} commands have begun",
                   lambda: notes.exists() and notes.read_text().count("\n") >= count,
                   HANDOVER_SECONDS)
        rows = map(str.split, notes.read_text().splitlines())
        return [Job(row[0], int(row[1]), int(row[2]), tuple(map(int, row[3:]))) for row in rows]

    def members(self) -> dict[str, Any]:
        return {one["member"]: one for one in self.json(f"owners {self.topic}")["members"]}

    def waiting(self, member: str, script: str = POLITE) -> subprocess.Popen[str]:
        process = self.lead(f"--member={member}", "sh", "-c", script)
        wait_until(f"{member} has joined", lambda: member in self.members())
        return process


class LeadTest(LeadCase):
    cluster: LocalCluster

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        generated_stubs.make(str(cls.folder / "stubs"))
        cls.cluster = cls.enterClassContext(LocalCluster(QUORUMD, str(cls.folder), nodes=1))
        cls.cluster.start()
        cls.environment["QUORUM_BOOTSTRAP"] = cls.cluster.addresses[1]

    def test_the_words_reach_the_command_unchanged(self) -> None:
        self.create()
        words = ["--help", "-o", "json", "--", "", "[a,b]", "a b", "$HOME", "topic", "help"]
        out, err = self.ends(self.lead("", "printf", r"%s\n", *words), 0)
        self.assertEqual((out.splitlines(), err), (words, ""))

    def test_the_command_gets_its_grant_and_nothing_else(self) -> None:
        self.create()
        self.environment.pop("GRPC_VERBOSITY", None)
        out, _ = self.ends(self.lead("--member=m", "env", "-0", QUORUM_LEAD_TOKEN="outer"), 0)
        pairs = [line.partition("=")[::2] for line in out.split("\0")[:-1]]
        added = dict(set(pairs) - set(self.environment.items()))
        self.assertEqual(len(pairs), len(self.environment) + 7)
        self.assertEqual([added.pop(f"QUORUM_LEAD_{name}") for name in (
            "TOPIC", "PARTITION", "MEMBER")], [self.topic, "0", "m"])
        grant = {name.removeprefix("QUORUM_LEAD_"): int(value) for name, value in added.items()}
        self.assertEqual(set(grant), {"TOKEN", "EPOCH", "PRODUCER_ID", "PRODUCER_EPOCH"})

        import grpc
        from quorum.v1 import log_pb2, log_pb2_grpc

        log = log_pb2_grpc.LogServiceStub(self.enterContext(self.cluster.channel(1)))
        append = log_pb2.AppendRequest(topic=self.topic, partition=0, records=[{}], producer={
            "producer_id": grant["PRODUCER_ID"], "producer_epoch": grant["PRODUCER_EPOCH"],
            "base_sequence": 0})
        done = log.Append(append, timeout=WAIT_SECONDS)
        self.assertEqual((done.base_offset, done.leader_epoch),
                         (grant["TOKEN"] + 1, grant["EPOCH"]))

        second = self.lead("", "sh", "-c", "cat; ls /proc/$$/fd")
        self.assertEqual(second.wait(HANDOVER_SECONDS), 0)
        self.assertEqual(self.ends(second, 0)[0].split(), ["0", "1", "2"])
        # No shell is in between, because a shell changes its signal mask when it forks.
        third = self.lead("", "grep", "SigBlk", "/proc/self/status")
        self.assertEqual(self.ends(third, 0)[0].split(), ["SigBlk:", "0" * 16])
        append.producer.base_sequence = 1
        with self.assertRaises(grpc.RpcError) as refusal:
            log.Append(append, timeout=WAIT_SECONDS)
        self.assertEqual(refusal.exception.code(), grpc.StatusCode.FAILED_PRECONDITION)

    def test_the_exit_code_is_that_of_the_command(self) -> None:
        self.create()
        for script, code in {"exit 42": 42, "kill -USR1 $$": 128 + signal.SIGUSR1}.items():
            self.assertEqual(self.ends(self.lead("", "sh", "-c", script), code), ("", ""))
        self.assertIn("./absent: No such file", self.ends(self.lead("", "./absent"), 127)[1])
        self.assertIn("Permission denied", self.ends(self.lead("", "./stubs"), 126)[1])
        self.assertEqual(self.members(), {})

    def test_a_short_command_runs_once_for_each_partition(self) -> None:
        self.create(f"{PATIENT} --partitions=20")
        out, _ = self.ends(self.lead("", "printenv", "QUORUM_LEAD_PARTITION"), 0)
        self.assertEqual(sorted(map(int, out.split())), list(range(20)))

    def test_a_failure_stops_the_other_commands(self) -> None:
        self.create(f"{PATIENT} --partitions=2")
        fails = "until [ -s $QUORUM_LEAD_TOPIC ]; do sleep 0.05; done; exit 9"
        script = f"if [ $QUORUM_LEAD_PARTITION = 1 ]; then {fails}; fi; {POLITE}"
        self.assertEqual(self.ends(self.lead("--kill-after=1h", "sh", "-c", script), 9)[0],
                         "finished 0\n")
        self.assertEqual(self.jobs(1)[0].processes(), 0)

    def test_no_process_outlives_a_command_that_ends(self) -> None:
        self.create()
        leaves = self.lead("", "sh", "-c", JOB.replace("& wait", "&"))
        self.assertIn("processes that outlived the command were killed", self.ends(leaves, 1)[1])
        self.assertEqual(self.jobs(1)[0].processes(), 0)

    def test_a_signal_stops_the_command_and_hands_over(self) -> None:
        self.create()
        owner = self.lead("--member=first --kill-after=1h", "sh", "-c", POLITE)
        self.jobs(1)
        for count, number in enumerate((signal.SIGTERM, signal.SIGINT, signal.SIGHUP), 2):
            successor = self.waiting(number.name)
            owner.send_signal(number)
            old, new = self.jobs(count)[-2:]
            self.assertEqual((new.member, old.processes()), (number.name, 0))
            self.assertGreater(new.token, old.token)
            self.assertEqual(self.ends(owner, -number), ("finished 0\n", ""))
            owner = successor

    def test_a_partition_moves_only_after_its_command_is_gone(self) -> None:
        self.create(f"{PATIENT} --partitions=2")
        first = self.lead("--member=a --kill-after=500ms", "sh", "-c", STUBBORN)
        self.jobs(2)
        self.waiting("b")
        *old, new = self.jobs(3)
        self.assertEqual({job.partition == new.partition: job.processes() for job in old},
                         {True: 0, False: 2})
        first.terminate()
        self.assertIn(f"{self.topic}:{new.partition} moves", self.ends(first, -signal.SIGTERM)[1])

    def test_the_command_dies_with_quorumctl(self) -> None:
        self.create()
        owner = self.lead("--kill-after=1h", "sh", "-c", STUBBORN)
        (old,) = self.jobs(1)
        self.waiting("next")
        owner.kill()
        wait_until("the command is gone", lambda: old.processes() == 0)
        self.assertEqual(self.jobs(2)[1].member, "next")

    def test_the_command_of_a_paused_quorumctl_is_killed(self) -> None:
        self.create(HASTY)
        owner = self.lead("--kill-after=1h", "sh", "-c", STUBBORN)
        self.jobs(1)
        owner.send_signal(signal.SIGSTOP)
        wait_until("the command is gone", lambda: not any(map(Job.processes, self.jobs(1))))
        # Until then, the member may resume with its old grant.
        wait_until("the member has timed out", lambda: not self.members())
        before = self.jobs(1)
        owner.send_signal(signal.SIGCONT)
        self.assertGreater(self.jobs(len(before) + 1)[-1].token, before[-1].token)

    def test_an_outage_ends_the_command_and_not_the_member(self) -> None:
        self.create(HASTY)
        owner = self.lead("--kill-after=1h", "sh", "-c", STUBBORN)
        self.jobs(1)
        leaver = self.lead("--member=leaver --timeout=1h", "true")
        wait_until("the other has joined", lambda: "leaver" in self.members() or leaver.poll() == 0)
        self.addCleanup(self.cluster.start)
        self.cluster.kill(1)
        wait_until("the command is gone", lambda: not any(map(Job.processes, self.jobs(1))))
        leaver.terminate()
        leaver.wait(WAIT_SECONDS)
        before = self.jobs(1)
        self.cluster.start()
        self.assertGreater(self.jobs(len(before) + 1)[-1].token, before[-1].token)
        owner.kill()
        self.assertIn("is lost", self.ends(owner, -signal.SIGKILL)[1])

    def test_a_member_without_a_node_says_so(self) -> None:
        self.create(HASTY)
        owner = self.lead("", "sh", "-c", JOB)
        self.jobs(1)
        os.set_blocking(owner.stderr.fileno(), False)
        with self.cluster.frozen(1):
            wait_until("the member warns",
                       lambda: b"blocked" in (owner.stderr.buffer.read() or b""))

    def test_a_lasting_error_kills_the_command(self) -> None:
        self.create()
        old = self.lead("--member=twin --kill-after=1h", "sh", "-c", STUBBORN)
        self.jobs(1)
        new = self.lead("--member=twin --kill-after=1h", "sh", "-c", STUBBORN)
        self.assertIn("its own --member", self.ends(old, 1)[1])
        self.assertEqual([job.processes() for job in self.jobs(2)], [0, 2])
        self.ctl(f"topic delete {self.topic}")
        self.ends(new, 3)
        self.assertEqual(self.jobs(2)[1].processes(), 0)

    def test_of_several_cron_jobs_one_runs(self) -> None:
        self.create()
        first = self.lead("--hold=1h", "sh", "-c", BRIEF)
        (job,) = self.jobs(1)
        wait_until("the command has ended", lambda: job.processes() == 0)
        self.assertEqual(self.ends(self.lead("--give-up-after=1s", "echo", "twice"), 5), ("", ""))
        # No copy gives up while the partition has no owner.
        alone = self.lead("--name=other --give-up-after=1ms", "echo", "own")
        self.assertEqual(self.ends(alone, 0)[0], "own\n")
        self.assertIsNone(first.poll())

    def test_wrong_command_lines_and_topics(self) -> None:
        self.refuses("lead orders", 2, "COMMAND is required")
        self.refuses("lead orders --kill-after=soon -- true", 2, "--kill-after")
        self.refuses(f"lead orders --member={'m' * 256} -- true", 2, "at most 255 bytes")
        self.refuses("lead absent -- true", 3, "absent")
        self.refuses("owners absent", 3, "absent")
        self.refuses("owners absent --watch", 3, "absent")

    def test_owners_as_a_table_and_as_json(self) -> None:
        self.create(f"{PATIENT} --partitions=3")

        def table(options: str = "") -> list[list[str]]:
            out = self.ctl(f"owners {self.topic} {options}").stdout
            return [line.split() for line in out.splitlines()[1:]]

        self.assertEqual(table(), [["-", "unowned", "-", "3", "0-2", "-"]])
        self.lead("--member=a --address=\x1b[2Jhost:80", "sh", "-c", POLITE)
        jobs = self.jobs(3)
        self.assertEqual(table(), [["a", "live", r"\x1b[2Jhost:80", "3", "0-2", "-"]])
        self.assertEqual(table("--name=other")[0][1], "unowned")
        owners = self.json(f"owners {self.topic}")
        self.assertEqual([owners[key] for key in ("topic", "name", "unowned", "groups")],
                         [self.topic, "lead", [], ["lead"]])
        (member,) = owners["members"]
        self.assertEqual(member["address"], "\x1b[2Jhost:80")
        self.assertEqual({one["partition"]: int(one["token"]) for one in member["partitions"]},
                         {job.partition: job.token for job in jobs})

    def test_a_watch_outlasts_a_restart(self) -> None:
        self.create()
        lines = self.folder / "watched"
        watch = self.enterContext(subprocess.Popen(
            [QUORUMCTL, "owners", self.topic, "--watch", "-o", "json"], env=self.environment,
            stdout=self.enterContext(lines.open("w")), stderr=subprocess.DEVNULL))
        self.addCleanup(watch.kill)

        def shows(*members: str) -> None:
            wait_until(f"the watch shows {members}", lambda: [list(members)] == [
                [one["member"] for one in json.loads(line)["members"]]
                for line in lines.read_text().split("\n")[-2:-1]])

        shows()
        self.waiting("a")
        shows("a")
        (job,) = self.jobs(1)
        self.assertEqual(self.cluster.terminate(1), 0)
        self.cluster.start()
        self.waiting("b")
        shows("a", "b")
        self.assertEqual((self.jobs(1), job.processes()), ([job], 2))
        self.ctl(f"topic delete {self.topic}")
        self.assertEqual(watch.wait(WAIT_SECONDS), 3)


class SecureLeadTest(LeadCase):
    def test_the_role_fence_is_enough(self) -> None:
        generated_stubs.make(str(self.folder / "stubs"))
        cluster = self.enterContext(SecureCluster(QUORUMD, str(self.folder), nodes=1))
        cluster.start()
        self.environment |= {"QUORUM_BOOTSTRAP": cluster.addresses[1],
                             "QUORUM_TLS_DIR": cluster.admin_dir}
        self.create()
        job = f"--timeout=1h --tls-dir={cluster.authority.issue('job')}"
        self.ctl(f"access grant cn:job write {self.topic}")
        self.assertIn("fence", self.ends(self.lead(job, "echo", "ran"), 7)[1])
        self.ctl(f"access grant cn:job fence {self.topic}")
        self.assertEqual(self.ends(self.lead(job, "echo", "ran"), 0), ("ran\n", ""))


if __name__ == "__main__":
    # quorumctl would inherit that a test in the background ignores these signals.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGHUP, signal.SIG_DFL)
    case_report.main()
