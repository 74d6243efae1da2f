"""A partition does not suffer for the other partitions of its node.

usage: neighbours_test.py QUORUMD QUORUMCTL LIBSTUCK_SYNC
"""

import os
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import case_report
import generated_stubs
from local_cluster import WAIT_SECONDS, LocalCluster, preloading, wait_until
from proxied_cluster import ProxiedCluster
from quorumctl_case import QUORUMD, QuorumctlCase

STUCK_SYNC = os.path.abspath(sys.argv[3])
KIB = 1 << 10


class DirectCluster(ProxiedCluster):
    """Bypasses the proxies, whose delays on a busy machine could cause elections."""

    peer_address = LocalCluster.peer_address


class NeighboursTest(QuorumctlCase):
    """Node 1 leads all partitions."""

    def start(self, kind, *flags, **variables):
        from quorum.v1 import log_pb2_grpc

        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(kind(
            QUORUMD, folder, "--shards=1", "--balance-after-ms=0", "--leader-return-after-ms=0",
            *flags))
        self.cluster.variables[1] = variables
        self.cluster.start()
        self.environment["QUORUM_BOOTSTRAP"] = self.cluster.addresses[1]
        self.log = log_pb2_grpc.LogServiceStub(self.enterContext(self.cluster.channel(1)))

    def create_unreplicated(self, topic, partitions=1):
        self.ctl(f"topic create {topic} --partitions={partitions} --replicas=1")
        self.ctl(f"quorum alter {topic} --nodes=1 --wait")

    def create(self, topic, partitions=1):
        self.cluster.create_topic(topic, partitions)
        for partition in range(partitions):
            wait_until(f"node 1 leads {topic}:{partition}",
                       lambda: self.ctl(f"elect {topic}:{partition} --to=1", None).returncode == 0)

    def append(self, topic, partition, size):
        from quorum.v1 import log_pb2

        request = log_pb2.AppendRequest(topic=topic, partition=partition,
                                        records=[{"value": os.urandom(size)}])
        self.log.Append(request, timeout=WAIT_SECONDS)

    def test_a_small_append_does_not_wait_for_copies(self):
        # It may wait for two Fetch responses, but not for one of each partition that is copied.
        partitions, response, responses = 64, 64 * KIB, 3
        self.start(ProxiedCluster, f"--fetch-bytes-max={response}", f"--moves-max={partitions}")
        self.create("live")
        self.create_unreplicated("bulk", partitions)
        for partition in [*range(partitions)] * responses:
            self.append("bulk", partition, response - KIB)
        link = self.cluster.proxies[1]
        link.bytes_per_second = 20 * response
        self.ctl("topic alter bulk --replicas=3")
        # For each append, the responses that node 1 has sent to both followers meanwhile.
        waits = []
        deadline = time.monotonic() + WAIT_SECONDS
        while sum(waits) < partitions * responses:
            self.assertLess(time.monotonic(), deadline, "the appends starve the copies")
            before = link.returned
            self.append("live", 0, 1)
            waits.append((link.returned - before) / response)
        # A busy machine prolongs some appends, but not most of them.
        long_waits = [round(wait) for wait in waits if wait > 0.6 * partitions]
        self.assertLess(sum(long_waits), sum(waits) / 2, long_waits)

    def test_a_busy_partition_on_a_slow_disk_deposes_no_idle_one(self):
        def epochs():
            return [one["leaderEpoch"] for one in self.json("quorum describe idle")["partitions"]]

        delay = self.folder / "delay"
        self.start(DirectCluster, "--fetch-timeout-ms=3000",
                   **preloading(STUCK_SYNC, QUORUM_TEST_STUCK=delay))
        self.assertIn(STUCK_SYNC.rsplit("/")[-1],
                      Path(f"/proc/{self.cluster.processes[1].pid}/maps").read_text())
        self.create_unreplicated("busy")
        self.create("idle", 3)
        before = epochs()
        # One fsync stays far below the fetch timeout, but three exceed it.
        (self.folder / "next").write_text("1050")
        (self.folder / "next").rename(delay)
        # This fills several memtables, so the WAL is switched and flushes run.
        with ThreadPoolExecutor(8) as writers:
            appends = [writers.submit(self.append, "busy", 0, 900 * KIB) for _ in range(48)]
        delay.unlink()
        self.assertEqual(epochs(), before)
        self.assertEqual([append.exception() for append in appends if append.exception()], [])


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as stubs:
        generated_stubs.make(stubs)
        case_report.main()
