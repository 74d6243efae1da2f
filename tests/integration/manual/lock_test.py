"""Runs the lock that users have copied from the manual of 0.5.0, on three real nodes.

usage: lock_test.py QUORUMD QUORUMCTL GRPCURL
"""

import os
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import case_report
import operations_document
from gate_support import new_folder
from generated_stubs import ROOT
from key_case import LEASES, KeyCase
from local_cluster import LocalCluster, wait_until

GRPCURL = Path(sys.argv[3]).resolve()
RECIPE = Path(ROOT, "tests/releases/recipes/lock.txt").read_text()
# The kernel keeps the flock until the command has ended, however it ends. So it shows any overlap.
JOB = """
exec 9>>inside
flock --nonblock 9 || echo "$TOKEN" >>overlaps
echo "$TOKEN $1" >>tokens
until [ -e "release-$TOKEN" ]; do sleep 0.2; done
"""


class ManualCluster(LocalCluster):
    """Has the ports of the manual."""

    def peer_address(self, node):
        self.addresses[node] = f"127.0.0.1:710{node}"
        return self.addresses[node]


class LockTest(KeyCase):
    cluster_type = ManualCluster

    def setUp(self):
        self.work = Path(new_folder())
        (self.work / "job").write_text(JOB)
        (self.work / "tokens").touch()

    def copy(self, number):
        """A shell that takes the lock until its command has once ended by itself."""
        script = f"{RECIPE}\nuntil lock deploy sh job {number}; do echo $? >>lost; done"
        with (self.work / "output").open("a") as output:
            process = subprocess.Popen(
                ["bash", "-c", script], cwd=self.work, stdout=output, stderr=output,
                env=os.environ | {"PATH": f"{GRPCURL.parent}:{os.environ['PATH']}"},
                start_new_session=True)
        self.addCleanup(process.wait)
        self.addCleanup(self.kill, process)
        return process

    def kill(self, process):
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)

    def tokens(self):
        return [line.split()[0] for line in (self.work / "tokens").read_text().splitlines()]

    def hand_over(self):
        """Ends the command that runs, and waits for the next one."""
        before = self.tokens()
        for token in before:
            (self.work / f"release-{token}").touch()
        wait_until("the next holder", lambda: self.tokens() != before, pause=0.2)

    def await_write(self):
        """The lock is renewed, or it changes hands."""
        keys = self.at(self.cluster.leader("live", 0)[0], "live")

        def version():
            response = keys.call("Get", key="deploy").response
            return response and response.entry.version

        before = wait_until("a holder", version, pause=0.5)
        wait_until("a write", lambda: version() not in (None, "", before), pause=0.5)

    def test_eight_copies_never_overlap_under_kills_and_freezes(self):
        self.create("live", replicas=3, config=LEASES)
        copies = [self.copy(number) for number in range(8)]
        self.hand_over()
        for _ in range(2):
            leader, epoch = self.cluster.leader("live", 0)
            self.cluster.kill(leader)
            self.cluster.leader("live", 0, epoch)
            self.hand_over()
            self.cluster.start()

            leader, epoch = self.cluster.leader("live", 0)
            with self.cluster.frozen(leader):
                self.cluster.leader("live", 0, epoch)
                self.await_write()
            self.hand_over()

        # Without a majority, the holder must stop by itself. Its key expires later.
        lost = self.work / "lost"
        lost.write_text("")
        leader = self.cluster.leader("live", 0)[0]
        with self.cluster.frozen(leader), self.cluster.frozen(leader % 3 + 1):
            wait_until("the holder gives up", lambda: lost.read_text() == "6\n")

        def all_have_ended():
            for token in self.tokens():
                (self.work / f"release-{token}").touch()
            return all(process.poll() is not None for process in copies)

        wait_until("each copy has run its command", all_have_ended, pause=0.2)
        self.assertFalse((self.work / "overlaps").exists())
        tokens = [tuple(map(int, token.split(":"))) for token in self.tokens()]
        self.assertEqual(tokens, sorted(set(tokens)))
        self.assertGreater(len(tokens), 8)
        self.assertGreater(len({epoch for epoch, _ in tokens}), 4)


if __name__ == "__main__":
    operations_document.enter_namespaces()
    case_report.main()
