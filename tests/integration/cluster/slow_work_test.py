"""Slow work is not restarted forever: a cluster outlasts slow handshakes, and a lack of CPU.

usage: slow_work_test.py QUORUMD QUORUMCTL
"""

import itertools
import signal
import subprocess
import tempfile
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import case_report
from gate_support import call, must
from key_case import KEYS, Keys
from local_cluster import CLUSTER_ID, WAIT_SECONDS, LocalCluster, free_port, wait_until
from quorumctl_case import QUORUMD
from secure_cluster import SecureCluster
from tcp_proxy import Proxy

# Longer than any first attempt to connect.
SETUP_SECONDS = 3.5


def slow_proxy(target):
    return Proxy(lambda _: time.sleep(SETUP_SECONDS) or target())


class SlowCluster(LocalCluster):
    advertise = "--advertised-address"

    def __init__(self, folder, nodes):
        self.proxies = {node: slow_proxy(lambda node=node: self.behind_proxy(node))
                        for node in range(1, nodes + 1)}
        super().__init__(QUORUMD, folder, nodes)

    def behind_proxy(self, node):
        return super().peer_address(node)

    def peer_address(self, node):
        return self.proxies[node].address

    def serve_flags(self, node):
        return [*super().serve_flags(node), f"{self.advertise}={self.peer_address(node)}"]


class SlowSecureCluster(SlowCluster, SecureCluster):
    advertise = "--peer-advertised-address"


class SlowWorkTest(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())

    def start(self, cluster):
        self.enterContext(cluster)
        cluster.start()
        cluster.create_topic("t", 4, len(cluster.addresses), KEYS)
        return cluster

    def assert_serves(self, cluster, stored=()):
        for node in cluster.addresses:
            with cluster.channel(node) as channel:
                wait_until(f"node {node} is ready", lambda channel=channel: not must(
                    channel, "DescribeNode").not_ready_reasons, WAIT_SECONDS, 0.3)
                keys = Keys(channel, "t", node)
                keys.put(f"through-{node}", "v")
                self.assertEqual({*stored, f"through-{node}"} - keys.map().keys(), set())

    def test_slow_handshakes(self):
        self.assert_serves(self.start(SlowCluster(self.folder, 3)))

    def test_slow_handshakes_with_tls(self):
        self.assert_serves(self.start(SlowSecureCluster(self.folder, 3)))

    def test_a_new_node_gets_its_id_and_a_vote_over_slow_handshakes(self):
        cluster = self.start(SlowCluster(self.folder, 1))
        address = cluster.addresses[2] = f"127.0.0.1:{free_port()}"
        own = [f"--data-dir={self.folder}/data2", f"--cluster-id={CLUSTER_ID}"]
        subprocess.run([QUORUMD, "format", *own, "--join"], check=True, capture_output=True)
        with open(cluster.log(2), "ab") as log:
            cluster.processes[2] = subprocess.Popen(
                [QUORUMD, "serve", *own, f"--listen-address={address}",
                 f"--advertised-address={slow_proxy(lambda: address).address}",
                 f"--bootstrap={cluster.peer_address(1)}"], stderr=log)
        cluster.await_ready(2)
        with cluster.channel(2) as channel:
            cluster.move("t", [1, must(channel, "DescribeNode").node_id])

    def starve(self, cluster):
        """Throttles the nodes as a cgroup does, to 1 % of the time, and restarts one meanwhile."""
        over, stored, numbers = threading.Event(), [], itertools.count()

        def write(node):
            while not over.wait(0.05):
                key = f"k{next(numbers)}"
                with cluster.channel(node) as channel:
                    if call(channel, "Key.Put", topic="t", key=key, value="v" * 3000).code == "OK":
                        stored.append(key)

        def signal_all(number):
            for process in cluster.processes.values():
                process.send_signal(number)

        with ThreadPoolExecutor(24) as pool:
            writers = [pool.submit(write, node) for node in [1, 2, 3] * 8]
            try:
                wait_until("the load runs", lambda: len(stored) > 50)
                for turn, node in enumerate([1, 2, 3] * 15):
                    if turn == 9:
                        cluster.kill(node)
                        cluster.start_node(node)
                    signal_all(signal.SIGSTOP)
                    time.sleep(0.65)
                    cluster.processes[node].send_signal(signal.SIGCONT)
                    time.sleep(0.02)
            finally:
                over.set()
                signal_all(signal.SIGCONT)
        for writer in writers:
            writer.result()
        cluster.start()
        self.assert_serves(cluster, stored)

    def test_a_starved_cluster_recovers(self):
        self.starve(self.start(LocalCluster(QUORUMD, self.folder)))

    def test_a_starved_cluster_recovers_with_tls(self):
        self.starve(self.start(SecureCluster(QUORUMD, self.folder)))


if __name__ == "__main__":
    case_report.main()
