"""A real Prometheus watches a secured cluster under load, with the shipped alarms and dashboard.

usage: monitoring_test.py QUORUMD [--whole]

The shipped alarms wait for minutes. So the faults are judged by their hasty copies, and by the
queries of the dashboard. --whole also waits until the shipped alarms fire, which adds 3 minutes.
The cases share one cluster, and run in the order of their numbers.
"""

import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import threading
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

import case_report
import generated_stubs
import grpc
from local_cluster import WAIT_SECONDS, free_port, preloading, wait_until
from prometheus_server import Prometheus, alarms, panels, program
from secure_cluster import DAY, Authority, SecureCluster, replace_file

QUORUMD = os.path.abspath(sys.argv[1])
WHOLE = sys.argv[2:] == ["--whole"]
PARTITIONS = 4
# These alerts are right to fire on a machine that is busy, or whose own disk is nearly full. To
# forbid them would bound real time, so alarms_restart_test.yaml checks them instead.
OF_THE_MACHINE = {"QuorumDiskFilling", "QuorumDiskSlow", "QuorumDiskStalled", "QuorumAppendsSlow"}
SLOW_SYNC_MS = 300


def wait(what: str, condition: Callable[..., Any], *arguments: Any) -> Any:
    return wait_until(what, lambda: condition(*arguments), pause=0.2)


class WatchedCluster(SecureCluster):
    """Logs JSON. While `slow_file` holds a number, each fsync of node 2 takes that long."""

    def __init__(self, folder: Path) -> None:
        flags = ["--log-format=json", "--shards=1", "--replace-after-ms=2000",
                 "--balance-after-ms=1000", "--leader-return-after-ms=1000"]
        super().__init__(QUORUMD, str(folder), flags=flags)
        library = str(folder / "slow.so")
        subprocess.run(["g++", "-shared", "-fPIC", "-o", library,
                        Path(__file__).parents[1] / "harness/stuck_sync.cc"], check=True)
        self.slow_file = f"{folder}/slow"
        self.variables[2] = preloading(library, QUORUM_TEST_STUCK=self.slow_file)

    def join(self, node: int) -> None:
        """Starts the node on a blank disk."""
        if node not in self.addresses:
            for addresses in (self.addresses, self.peer_addresses, self.http_addresses):
                addresses[node] = f"127.0.0.1:{free_port()}"
            self.tls_dirs[node] = self.authority.issue_node(node)
        shutil.rmtree(f"{self.folder}/data{node}", ignore_errors=True)
        subprocess.run([*self._words("format", node), "--join"], check=True, capture_output=True)
        self.start_node(node)


class Load:
    """Appends to all partitions in turn through node 1, and keeps a Tail open there."""

    def __init__(self, cluster: WatchedCluster) -> None:
        self._cluster = cluster
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def stop(self) -> None:
        self._stopping.set()
        self._thread.join()

    def _run(self) -> None:
        from quorum.v1 import log_pb2, log_pb2_grpc

        while not self._stopping.wait(0.1):
            with self._cluster.channel(1) as channel, contextlib.suppress(grpc.RpcError):
                stub = log_pb2_grpc.LogServiceStub(channel)
                tail = stub.Tail(log_pb2.TailRequest(topic="orders", partition=0,
                                                     latest=True))
                while not self._stopping.wait(0.1):
                    for partition in range(PARTITIONS):
                        stub.Append(log_pb2.AppendRequest(topic="orders", partition=partition,
                                                          records=[{"value": b"v"}]), timeout=5)
                tail.cancel()


class MonitoringTest(unittest.TestCase):
    maxDiff = None
    cluster: WatchedCluster
    prometheus: Prometheus

    @classmethod
    def setUpClass(cls) -> None:
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        generated_stubs.make(str(folder / "stubs"))
        cls.cluster = cls.enterClassContext(WatchedCluster(folder))
        cls.prometheus = Prometheus(folder)
        cls.addClassCleanup(cls.prometheus.stop)
        cls.cluster.start()
        cls.prometheus.watch(cls.cluster.http_addresses)
        cls.cluster.create_topic("orders", PARTITIONS)
        cls.addClassCleanup(Load(cls.cluster).stop)
        cls.prometheus.await_start()

    def panel(self, title: str, *labels: str) -> dict[str, float]:
        """The values of the panel's first query, by these labels."""
        return {" ".join(found[label] for label in labels): value
                for found, value in self.prometheus.query(panels()[title][0])}

    def await_below(self, title: str, limit: float, labels: tuple[str, ...],
                    series: set[str]) -> None:
        wait(f"{title}: only {series} below {limit}", lambda: series == {
            name for name, value in self.panel(title, *labels).items() if value < limit})

    def await_calm(self) -> None:
        """Waits until Prometheus has seen all nodes sound, and no alarm has a cause any longer."""
        for node in self.cluster.addresses:
            self.cluster.await_page(node, "readyz")
        (_, now), = self.prometheus.query("vector(time())")
        # The alarms have been evaluated with these scrapes when the next ones are 2 s later.
        fresh = f"timestamp(quorum_ready) > {now + 2} and quorum_ready == 1"
        nodes = len(self.cluster.addresses)
        wait("new scrapes", lambda: len(self.prometheus.query(fresh)) == nodes)

        def causes() -> set[str]:
            found = self.prometheus.query('ALERTS{pace="hasty"}')
            return {labels["alertname"] for labels, _ in found} - OF_THE_MACHINE

        try:
            wait("no alarm has a cause", lambda: not causes())
        except AssertionError as error:
            raise AssertionError(f"{error}: {causes()}") from None

    def assert_no_alarm(self) -> None:
        self.await_calm()
        self.assertEqual(self.prometheus.have_fired() - OF_THE_MACHINE, set())

    def await_alarm(self, name: str, node: int, shipped: bool = WHOLE) -> None:
        for pace in ["hasty", ""] if shipped else ["hasty"]:
            wait(f"{name} fires for node {node}",
                 lambda of: (name, f"node{node}") in self.prometheus.firing(of), pace)

    def test_1_each_query_of_the_dashboard_returns_data(self) -> None:
        from quorum.v1 import key_pb2, key_pb2_grpc

        self.cluster.create_topic("locks", config={
            "cleanup.policy": "compact", "key.partitioner": "murmur2", "key.leases": "true"})
        keys = key_pb2_grpc.KeyServiceStub(self.enterContext(self.cluster.channel(1)))
        keys.Put(key_pb2.PutRequest(topic="locks", key="k", value="v", ttl={"seconds": DAY}),
                 timeout=WAIT_SECONDS)
        self.addCleanup(keys.Watch(key_pb2.WatchRequest(topic="locks")).cancel)
        for title in ("Keys by topic", "Leases by topic", "Watchers by topic"):
            wait(title, lambda of: self.panel(of, "topic").get("locks") == 1, title)
        for title, queries in panels().items():
            for query in queries:
                wait(f"{title}: {query}", self.prometheus.query, query)
        wait("the Tail is open", lambda: self.panel("Open tails", "instance").get("node1") == 1)
        wait("all stages", lambda: len(self.panel("Append by stage, p99", "stage")) == 4)
        wait("bytes of the topic", lambda: self.panel("Bytes by topic", "topic").get("orders"))

    def test_2_each_metric_of_an_alarm_exists(self) -> None:
        # Only a topic with a history has the series about it.
        self.cluster.create_topic("settings", config={
            "cleanup.policy": "compact", "key.partitioner": "murmur2", "history.ms": "86400000"})
        subprocess.run([program("promtool"), "check", "metrics"], check=True,
                       input=self.cluster.await_page(1, "metrics").encode())
        for rule in alarms():
            # No node exports the series of kube-state-metrics.
            for selector in re.findall(r"\b(?!kube_)\w+\{[^}]*\}", rule["expr"]):
                wait(selector, self.prometheus.query, selector)

    def test_3_a_rolling_restart_raises_no_alarm(self) -> None:
        for node in self.cluster.addresses:
            self.cluster.await_page(node, "stoppable")
            self.cluster.restart(node)
            self.cluster.await_page(node, "readyz")
        self.assert_no_alarm()

    def test_4_a_replaced_disk_raises_no_alarm(self) -> None:
        self.cluster.kill(3)
        self.cluster.join(3)
        self.assert_no_alarm()

    def test_5_a_scale_up_raises_no_alarm(self) -> None:
        self.cluster.join(4)
        self.prometheus.watch(self.cluster.http_addresses)
        wait("replicas have moved", lambda: self.prometheus.query(
            'quorum_partition_voters{instance="node4", topic="orders"}'))
        self.assert_no_alarm()

    def test_6_a_slow_disk_and_a_certificate_that_ends_tomorrow(self) -> None:
        replace_file(self.cluster.slow_file, str(SLOW_SYNC_MS).encode())
        self.addCleanup(os.remove, self.cluster.slow_file)
        self.addCleanup(self.give_certificate, 3, 30 * DAY)
        self.give_certificate(3, DAY)
        wait("the panel shows the slow disk", lambda: self.panel(
            "fsync by node, p99", "instance").get("node2", 0) >= SLOW_SYNC_MS / 1000)
        self.await_alarm("QuorumDiskSlow", 2, shipped=False)
        self.await_alarm("QuorumCertificateEnds", 3)
        self.await_below("Certificates: time left", DAY, ("instance", "file"),
                         {f"node3 {self.cluster.tls_dirs[3]}/tls.crt"})

    def give_certificate(self, node: int, seconds: int) -> None:
        issued = Path(self.cluster.authority.issue_node(node, (-5 * DAY, seconds)))
        for name in ("tls.key", "tls.crt"):
            replace_file(f"{self.cluster.tls_dirs[node]}/{name}", (issued / name).read_bytes())

    def test_7_a_full_disk_and_a_cut_link(self) -> None:
        # A disk is full because its node demands more free bytes than any disk has. A link is cut
        # because the node listens at another port than it advertises.
        self.cluster.restart(3, f"--disk-free-min-bytes={1 << 49}")
        self.await_alarm("QuorumDiskFull", 3)
        self.await_below("Disk state by node", 2, ("instance",), {"node3"})
        self.cluster.restart(3, f"--peer-listen-address=127.0.0.1:{free_port()}",
                             f"--peer-advertised-address={self.cluster.peer_addresses[3]}")
        wait("node 3 reaches node 1",
             lambda: self.panel("Links", "instance", "peer").get("node3 1"))
        self.await_below("Links", 1, ("instance", "peer"), {"node1 3", "node2 3", "node4 3"})
        wait("the tile counts the links", lambda: self.panel("Links down") == {"": 3})
        self.await_alarm("QuorumLinkCut", 1, shipped=False)

    def test_8_a_lost_majority(self) -> None:
        for node in (2, 3, 4):
            self.cluster.kill(node)
        self.await_alarm("QuorumPartitionsWithoutLeader", 1)
        self.await_alarm("QuorumNodeDown", 2, shipped=False)
        wait("the panel shows no leader",
             lambda: set(self.panel("Leader by partition", "topic", "partition").values()) == {-1})
        wait("a node that is down is no cut link", lambda: self.panel("Links down") == {"": 0})
        # A replica follows its lost leader again between two polls. The gauge must stay up.
        gauge = 'quorum_leaderless_partitions{instance="node1"}[5s]'
        wait("the gauge is steady", self.prometheus.query,
             f"min_over_time({gauge}) == max_over_time({gauge}) > 0")
        # Prometheus forgets a pod that has lost its address.
        self.prometheus.watch({1: self.cluster.http_addresses[1]})
        self.await_alarm("QuorumNodeMissing", 1, shipped=False)
        wait("the tile counts the missing nodes", lambda: self.panel("Nodes down") == {"": 3})
        self.assertEqual(self.prometheus.rule_errors(), [])

    def test_9_each_line_of_the_logs_is_json(self) -> None:
        from quorum.v1 import log_pb2

        # gRPC logs a certificate of another CA, and protobuf a name that is not UTF-8.
        stranger = Authority(f"{self.cluster.folder}/other").issue("stranger")
        with self.cluster.channel(1, stranger) as channel:
            with self.assertRaises(grpc.RpcError):
                channel.unary_unary("/grpc.health.v1.Health/Check")(b"", timeout=WAIT_SECONDS)
        request = log_pb2.ReadRequest(topic="??").SerializeToString().replace(b"??", b"\xff\n")
        with self.cluster.channel(1) as channel, self.assertRaises(grpc.RpcError):
            channel.unary_unary("/quorum.v1.LogService/Read")(request, timeout=WAIT_SECONDS)
        wait("gRPC logs", lambda: b'"grpc: ' in Path(self.cluster.log(1)).read_bytes())
        self.cluster.terminate(1)
        lines = [json.loads(line) for node in self.cluster.addresses
                 for line in Path(self.cluster.log(node)).read_bytes().split(b"\n")[:-1]]
        for line in lines:
            self.assertLessEqual({"time", "level", "source", "message"}, set(line))
        for start in ("serving node=1", "[p=orders:0 ", "grpc: ", "stopped"):
            self.assertTrue(any(line["message"].startswith(start) for line in lines), start)
        self.assertIn("cn:admin", [line["audit"]["principal"] for line in lines if "audit" in line])
        missing = os.fsdecode(os.fsencode(self.cluster.folder) + b"/\xff")
        words = [QUORUMD, "--log-format=json", f"--data-dir={missing}", "--cluster-id=a"]
        refused = subprocess.run(words, capture_output=True, check=False)
        self.assertEqual(json.loads(refused.stderr.splitlines()[-1])["reason"], "NOT_FORMATTED")


if __name__ == "__main__":
    case_report.main()
