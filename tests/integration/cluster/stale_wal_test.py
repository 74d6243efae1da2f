"""After a power cut, a new WAL may hold stale bytes of the disk.

usage: stale_wal_test.py QUORUMD QUORUMCTL
"""

import tempfile
from pathlib import Path

import case_report
import generated_stubs
from local_cluster import WAIT_SECONDS, LocalCluster
from quorumctl_case import QUORUMD, QuorumctlCase


class StaleWalTest(QuorumctlCase):
    def restart_with(self, content):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(LocalCluster(QUORUMD, folder, 1))
        self.cluster.start()
        self.environment["QUORUM_BOOTSTRAP"] = self.cluster.addresses[1]
        self.ctl("append --create t:0 before")
        self.cluster.kill(1)
        Path(folder, "data1/db/000999.log").write_bytes(content)
        self.cluster.start_node(1)

    def test_a_wal_that_is_shorter_than_any_write_counts_as_empty(self):
        self.restart_with(b"stale data")
        self.cluster.await_ready(1)
        self.ctl("append t:0 after")
        self.cluster.kill(1)
        self.cluster.start()
        values = self.ctl("tail t:0 --until-end --linearizable -o raw").stdout.split()
        self.assertEqual(values, ["before", "after"])

    def test_a_wal_that_could_have_held_a_write_is_corrupt(self):
        self.restart_with(b"stale data" * 10)
        self.assertNotEqual(self.cluster.processes[1].wait(WAIT_SECONDS), 0)
        self.assertIn("CORRUPT", Path(self.cluster.log(1)).read_text())


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as stubs:
        generated_stubs.make(stubs)
        case_report.main()
