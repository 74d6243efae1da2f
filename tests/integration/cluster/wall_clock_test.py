"""No timer depends on the wall clock. The programs run with realtime_offset.cc, so a timer that
does would fire an hour late.

usage: wall_clock_test.py QUORUMD QUORUMCTL LIBREALTIME_OFFSET
"""

import os
import subprocess
import sys
import unittest

import case_report
from gate_support import alter_access, call, end_of, grant, must, new_folder, open_stream, record
from local_cluster import WAIT_SECONDS, preloading, wait_until
from secure_cluster import SecureCluster

QUORUMD, QUORUMCTL, OFFSET = (os.path.abspath(path) for path in sys.argv[1:4])


class WallClockTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(SecureCluster(QUORUMD, new_folder()))
        for node in self.cluster.addresses:
            self.cluster.variables[node] = preloading(OFFSET)
        self.cluster.start()
        self.cluster.create_topic("orders")

    def append_through(self, node):
        with self.cluster.channel(node) as channel:
            wait_until("a record is committed",
                       lambda: call(channel, "Append", **record("orders")).reason == "OK")

    def test_the_stream_of_a_revoked_reader_ends(self):
        grants = [grant("cn:reader", "read", "orders")]
        alter_access(self.cluster, put_grants=grants)
        channel = self.enterContext(self.cluster.channel(1, self.cluster.authority.issue("reader")))
        must(channel, "DescribeCaller")
        stream = open_stream(channel, "Tail", [{"topic": "orders", "partition": 0, "latest": True}])
        next(stream)
        alter_access(self.cluster, delete_grants=grants)
        self.assertEqual(end_of(stream).reason, "ACCESS_DENIED")

    def test_a_restarted_node_is_reached_again(self):
        self.cluster.kill(3)
        self.append_through(1)
        self.cluster.start()
        self.cluster.kill(2)
        self.append_through(3)

    def test_a_silent_leader_is_replaced_and_a_call_to_it_times_out(self):
        leader, _ = self.cluster.leader("orders", 0)
        self.cluster.freeze(leader)
        self.append_through(leader % 3 + 1)
        done = subprocess.run(
            [QUORUMCTL, "topic", "list", f"--bootstrap={self.cluster.addresses[leader]}",
             f"--tls-dir={self.cluster.admin_dir}", "--timeout=1s"],
            env=dict(os.environ, LD_PRELOAD=OFFSET), capture_output=True, text=True, check=False,
            timeout=WAIT_SECONDS)
        self.assertIn(self.cluster.addresses[leader], done.stderr)
        self.assertGreater(done.returncode, 0)


if __name__ == "__main__":
    case_report.main()
