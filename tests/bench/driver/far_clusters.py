"""Clusters with a round-trip time between their nodes, and with slow fsyncs.

A node advertises a port of the slow link. Clients use its real port, so they sit beside it.
"""

import json
from collections.abc import Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path

import clients
from clusters import NODES, Cluster, Etcd, Load, Nats, Place, Programs, Quorum
from processes import Process, Run, Usage, sent_bytes
from session import Session

# The ports of one cluster. All systems run side by side.
PORTS_EACH = 15
PARTITIONS = 100
VALUE_BYTES = 256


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
    delays: Delays

    def set_up(self) -> None:
        self._link = self.delays.start_link(
            self, [f"{self.link(node)}={self.address(self.peer_ports + node)}"
                   for node in NODES])
        self._far_client: Process | None = None
        super().set_up()

    def command(self, node: int) -> Sequence[object]:
        return self.delays.with_slow_syncs(super().command(node))

    def usage(self, clients: Sequence[Process]) -> Usage:
        """The link counts as a client, so that its CPU time is not taken for a stranger's."""
        return super().usage([self._link, *clients])

    def link_bytes(self) -> int:
        """The TCP payload between all nodes so far, in both directions."""
        return sent_bytes(self._link.pid)

    def far_client(self) -> Sequence[object]:
        raise NotImplementedError

    def create(self) -> None:
        """Creates the topic of the loads. A peer's client creates what it needs."""

    def load(self, load: Load, warmup: float, seconds: float) -> Run:
        """The client is that of tests/bench/peers/go/loop/serve.go."""
        self._far_client = self._far_client or self.spawn(
            "client", [*self.far_client(), VALUE_BYTES], True)
        self._far_client.say(json.dumps(
            asdict(load) | {"topic": "small", "warmup": warmup, "length": seconds}))
        return self.follow(self._far_client)


class FarQuorum(Far, Quorum):
    """Node 1 leads all partitions, as Sizing advises."""

    def __init__(self, session: Session, programs: Programs, place: Place) -> None:
        super().__init__(programs, place)
        self._session = session

    def command(self, node: int) -> Sequence[object]:
        return [*super().command(node), f"--advertised-address={self.link(node)}"]

    def far_client(self) -> Sequence[object]:
        return [self.delays.tools / "client_load", self.address(1)]

    def create(self) -> None:
        for line in (f"topic create small --partitions={PARTITIONS} --replicas=3 "
                     "--config=cleanup.policy=none",
                     "quorum alter small --nodes=1,2,3 --wait", "elect small"):
            clients.control(self._session, self, line)


class FarEtcd(Far, Etcd):
    peer_ports, link_shift = 6, 3

    def far_client(self) -> Sequence[object]:
        return [self.tools / "client", "far", self.name, self.addresses(self.client_ports)]


class FarNats(Far, Nats):
    peer_ports, link_shift = 6, 3

    def far_client(self) -> Sequence[object]:
        return [self.tools / "client", "far", self.name, self.addresses(self.client_ports)]


def far_clusters(session: Session, delays: Delays, flags: Sequence[str] = ()) -> list[Far]:
    """Returns a cluster of each system, not yet started. Both sides of Quorum get the flags."""
    places = (replace(session.place, base_port=session.place.base_port + PORTS_EACH * number)
              for number in range(4))
    clusters: list[Far] = []
    for side in session.sides if "quorum" in session.options.systems else ():
        programs = replace(side, flags=[*flags, *side.flags])
        clusters.append(FarQuorum(session, programs, next(places)))
    for name, kind in (("etcd", FarEtcd), ("nats", FarNats)):
        if name in session.peers:
            clusters.append(kind(name, session.peers[name], next(places)))
    for cluster in clusters:
        cluster.delays = delays
    return clusters
