"""Clusters with a round-trip time between their nodes, and with slow fsyncs.

A node advertises a port of the slow link. Clients use its real port, so they sit beside it.
"""

import json
import re
import runpy
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import clients
from clusters import NODES, Cluster, Etcd, Load, Nats, Place, Programs, Quorum
from processes import Failure, Process, Usage, sent_bytes
from session import Session

# The ports of one cluster. All systems run side by side.
PORTS_EACH = 15
PARTITIONS = {"small": 100, "shards": 16, "bulk": 1, "wide": 1000}


@dataclass(frozen=True)
class Delays:
    rtt_ms: int
    fsync_ms: int
    # The folder with the programs slow_link, slow_sync and client_load.
    tools: Path

    def with_slow_syncs(self, command: Sequence[object]) -> Sequence[object]:
        return [self.tools / "slow_sync", self.fsync_ms, *command] if self.fsync_ms else command

    def start_link(self, cluster: Cluster, pairs: Sequence[str]) -> Process:
        link = cluster.spawn("link", [self.tools / "slow_link", self.rtt_ms, *pairs], True)
        link.hear(cluster.silence_max)
        return link


class Far(Cluster):
    page_ports, link_shift = 3, 6
    silence_max = 180.0
    # An HTTP page of a node, and two patterns for it. One finds how far the node has come in the
    # topic `bulk`. The other one matches if the node, whose number stands for NODE, is a leader.
    status_page, position_pattern, leader_pattern = "/metrics", "", ""
    delays: Delays

    def set_up(self) -> None:
        self._link = self.delays.start_link(
            self, [f"{self.link(node)}={self.link_target(node)}" for node in NODES])
        self._clients: dict[int, Process] = {}
        super().set_up()

    def link_target(self, node: int) -> str:
        return self.address(self.peer_ports + node)

    def command(self, node: int) -> Sequence[object]:
        return self.delays.with_slow_syncs(super().command(node))

    def usage(self, clients: Sequence[Process]) -> Usage:
        """The link counts as a client, so that its CPU time is not taken for a stranger's."""
        return super().usage(list({self._link, *clients, *self._clients.values()}))

    def link_bytes(self) -> int:
        """The TCP payload between all nodes so far, in both directions."""
        return sent_bytes(self._link.pid)

    def far_client(self) -> Sequence[object]:
        raise NotImplementedError

    def create(self, topic: str) -> None:
        """A peer's client creates what it needs."""

    def order(self, value_bytes: int, topic: str, load: Load, warmup: float, seconds: float,
              pause: float = 0) -> Process:
        """Starts a load (tests/bench/peers/go/loop/serve.go), and returns its client."""
        if value_bytes not in self._clients:
            self._clients[value_bytes] = self.spawn(
                f"client{value_bytes}", [*self.far_client(), value_bytes], True)
        self._clients[value_bytes].say(json.dumps({
            "client": load.client, "topic": topic, "partitions": load.partitions, "pause": pause,
            "outstanding": load.outstanding, "rate": load.rate, "warmup": warmup,
            "length": seconds}))
        return self._clients[value_bytes]

    def _status(self, node: int) -> str:
        return self.page(node, self.status_page)

    def position(self, node: int) -> float:
        """Returns 0 while the node starts."""
        found = re.search(self.position_pattern, self._status(node))
        return float(found[1]) if found else 0

    def follower(self) -> int:
        for node in reversed(NODES):
            if not re.search(self.leader_pattern.replace("NODE", str(node)), self._status(node)):
                return node
        raise Failure(f"each node of {self.name} says that it leads")


class FarQuorum(Far, Quorum):
    """Node 1 leads all partitions, as Sizing advises."""

    position_pattern = r'(?m)^quorum_partition_high_watermark\{.*"bulk".*\} (\S+)'

    def __init__(self, session: Session, programs: Programs, place: Place) -> None:
        super().__init__(programs, place)
        self._control = clients.Bench(session).control

    def command(self, node: int) -> Sequence[object]:
        return [*super().command(node), f"--advertised-address={self.link(node)}"]

    def far_client(self) -> Sequence[object]:
        return [self.delays.tools / "client_load", self.address(1)]

    def follower(self) -> int:
        return NODES[-1]

    def create(self, topic: str) -> None:
        policy = "compact" if topic == "shards" else "none"
        self._control(self, f"topic create {topic} --partitions={PARTITIONS[topic]} --replicas=3 "
                            f"--config=cleanup.policy={policy}")
        self._control(self, f"quorum alter {topic} --nodes=1,2,3 --wait")
        self._control(self, f"elect {topic}")


class NarrowQuorum(FarQuorum):
    """The link to the leader also passes a proxy whose bandwidth can be limited."""

    def set_up(self) -> None:
        proxies = runpy.run_path("tests/integration/harness/tcp_proxy.py")
        self.proxy = proxies["SlowLink"](lambda _: self.address(1))
        super().set_up()

    def link_target(self, node: int) -> str:
        return self.proxy.address if node == 1 else super().link_target(node)


class FarEtcd(Far, Etcd):
    peer_ports, link_shift = 6, 3
    position_pattern = r"(?m)^etcd_debugging_mvcc_current_revision (\S+)"
    leader_pattern = r"(?m)^etcd_server_is_leader 1"

    def far_client(self) -> Sequence[object]:
        return [self.tools / "client", "far", self.name, self.addresses(self.client_ports)]


class FarNats(Far, Nats):
    peer_ports, link_shift = 6, 3
    status_page = "/jsz?streams=true"
    position_pattern, leader_pattern = r'"messages": *(\d+)', r'"leader": *"natsNODE"'

    def far_client(self) -> Sequence[object]:
        return [self.tools / "client", "far", self.name, self.addresses(self.client_ports)]


def far_clusters(session: Session, delays: Delays, flags: Sequence[str] = (),
                 quorum: type[FarQuorum] = FarQuorum) -> list[Far]:
    """Returns a cluster of each system, not yet started. Both sides of Quorum get the flags."""
    places = (replace(session.place, base_port=session.place.base_port + PORTS_EACH * number)
              for number in range(4))
    clusters: list[Far] = []
    for side in session.sides if "quorum" in session.options.systems else ():
        programs = replace(side, flags=[*flags, *side.flags])
        clusters.append(quorum(session, programs, next(places)))
    for name, kind in (("etcd", FarEtcd), ("nats", FarNats)):
        if name in session.peers:
            clusters.append(kind(name, session.peers[name], next(places)))
    for cluster in clusters:
        cluster.delays = delays
    return clusters
