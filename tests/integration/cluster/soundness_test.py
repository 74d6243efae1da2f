"""`quorumctl status`, /stoppable, /readyz and placement agree on which voters are sound.

usage: soundness_test.py QUORUMD QUORUMCTL

A disk is "full" here because its node demands more free bytes than any disk has. A node is
unreachable because the others know it by the address of a relay, which the test can close.
"""

import contextlib
import json
import os
import re
import sys
import tempfile
import time
import unittest

import case_report
from local_cluster import LocalCluster, free_port, wait_until
from tcp_proxy import Proxy

QUORUMD, QUORUMCTL = (os.path.abspath(path) for path in sys.argv[1:3])
FULL = f"--disk-free-min-bytes={1 << 49}"
ROOMY = "--disk-free-min-bytes=268435456"


class Cluster(LocalCluster):
    def __init__(self, folder, nodes, relayed):
        self._relay_ports = {node: free_port() for node in relayed}
        super().__init__(QUORUMD, folder, nodes, [ROOMY, "--shards=1"], quorumctl=QUORUMCTL)

    def peer_address(self, node):
        port = self._relay_ports.get(node)
        return f"127.0.0.1:{port}" if port else self.addresses[node]

    def serve_flags(self, node):
        return [*super().serve_flags(node), f"--advertised-address={self.peer_address(node)}"]

    def relay(self, node):
        return contextlib.closing(Proxy(lambda _: self.addresses[node], self._relay_ports[node]))

    def await_status(self, topic, *texts):
        status = ""

        def shows():
            nonlocal status
            status = self.ctl(f"status {topic}", check=False)
            return all(text in status for text in texts)

        try:
            wait_until(f"the status of {topic} shows {texts}", shows, pause=0.2)
        except AssertionError as error:
            error.add_note(status)
            raise

    def assignments(self, topic):
        rows = json.loads(self.ctl(f"status {topic} -o json"))["partitions"]
        return [{replica["nodeId"] for replica in row["targetReplicas"]} for row in rows]


class SoundnessTest(unittest.TestCase):
    def make(self, nodes=3, relayed=()):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        return self.enterContext(Cluster(folder, nodes, relayed))

    @staticmethod
    def start(cluster):
        for node in cluster.addresses:
            cluster.start_node(node)
        for node in cluster.addresses:
            cluster.await_page(node, "readyz", 200)
        cluster.ctl("topic create orders --replicas=3")
        cluster.await_status("orders", "1 healthy")

    def test_a_full_node_carries_no_majority(self):
        cluster = self.make()
        self.start(cluster)
        cluster.restart(3, FULL)
        cluster.await_status("orders", "last-majority", "3(no-room)")
        cluster.await_page(3, "readyz", 503, "the disk is full")
        cluster.await_page(3, "stoppable", 200)
        cluster.await_page(1, "stoppable", 503, "lose their majority")
        # A node that restarts meanwhile must not wait for the full one.
        cluster.restart(2)
        cluster.await_page(2, "readyz", 200)
        cluster.restart(3)
        cluster.await_page(3, "readyz", 200)
        cluster.await_page(1, "stoppable", 200)
        cluster.await_status("orders", "1 healthy")

    def test_new_partitions_avoid_full_nodes(self):
        cluster = self.make(5)
        self.start(cluster)
        for node in (4, 5):
            cluster.restart(node, FULL)
        # A full controller soon hands over, and its successor has yet to hear all nodes.
        wait_until("a node with room is the controller", pause=0.2, condition=lambda: re.search(
            "controller [123] ", cluster.ctl("status __metadata", check=False)))
        cluster.await_status("__metadata", "5 of 5 live", "4(no-room)", "5(no-room)")
        cluster.ctl("topic create new --partitions=5 --replicas=3")
        cluster.await_status("new", "5 healthy")
        self.assertEqual(cluster.assignments("new"), [{1, 2, 3}] * 5)

    def test_a_node_that_fetches_and_cannot_be_reached_is_not_ready(self):
        cluster = self.make(relayed=[3])
        with cluster.relay(3):
            self.start(cluster)
            cluster.terminate(3)
        cluster.start_node(3)
        until = time.monotonic() + 6
        while time.monotonic() < until:
            self.assertNotEqual(cluster.page(3, "readyz")[0], 200)
            time.sleep(0.05)
        cluster.await_status("orders", "last-majority", "3(unreachable)")
        cluster.await_page(1, "stoppable", 503, "lose their majority")
        with cluster.relay(3):
            cluster.await_page(3, "readyz", 200)
            cluster.await_page(1, "stoppable", 200)

    def test_a_leader_that_reaches_no_follower_may_not_stop(self):
        cluster = self.make(relayed=[2, 3])
        with cluster.relay(2), cluster.relay(3):
            self.start(cluster)

            def node_1_leads_all():
                for topic in ("__metadata", "orders"):
                    cluster.ctl(f"elect {topic}:0 --to=1", check=False)
                status = json.loads(cluster.ctl("status -o json", check=False) or "{}")
                return [row.get("leaderId") for row in status.get("partitions", [])] == [1, 1]

            wait_until("node 1 leads both partitions", node_1_leads_all, pause=0.2)
        cluster.await_page(1, "stoppable", 503, "lose their majority")
        cluster.await_status("orders", "last-majority", "2(unreachable)", "3(unreachable)")

    def test_a_node_that_was_down_gets_the_third_default_replica(self):
        cluster = self.make()
        self.start(cluster)
        cluster.terminate(3)
        cluster.await_status("orders", "(silent: 3)")
        self.assertIn("replicas 3", cluster.ctl("topic create late"))
        cluster.await_status("late", "last-majority")
        cluster.start_node(3)
        cluster.await_status("late", "1 healthy")
        self.assertEqual(cluster.assignments("late"), [{1, 2, 3}])


if __name__ == "__main__":
    case_report.main()
