"""Writes a backlog, and reads it with the clients of each side, for the run `streams`."""

import contextlib
import json
import os
from collections.abc import Iterator, Sequence
from dataclasses import asdict
from pathlib import Path

import libraries
from clients import checked
from clusters import Cluster, Load
from jobs import Job
from key_cluster import Case, KeyCluster
from processes import Process, Run
from session import Session

VALUE_BYTES = 256
APPEND_RECORDS = 100
# Those of `quorumctl consume --create`.
GROUP_FLAGS = "--config=cleanup.policy=compact --config=lead.grace.ms=300"


def append(cluster: Cluster, values: int | Path, load: Load, warmup: float, seconds: float) -> Run:
    """Sends unary appends to the topic `t` through node 1. `values` is a size, or a file."""
    command = [cluster.place.folder / "client_load", cluster.address(1), values]
    with cluster.spawn("append", command, True) as client:
        client.say(json.dumps(asdict(load) | {"topic": "t", "warmup": warmup, "length": seconds}))
        return checked(cluster.follow(client)) | {"load": asdict(load)}


def fill(cluster: Cluster, values: int | Path, records: int, partitions: int = 1) -> int:
    """Returns the number of records, which is rounded to whole appends."""
    # An open loop makes all calls that are due, however late it is.
    load = Load("append", 16, APPEND_RECORDS, 10**6, partitions)
    return int(append(cluster, values, load, 0, records / load.records / load.rate)["records"])


def create(one: KeyCluster, topic: str, flags: str = "") -> None:
    """Node 1 leads all partitions, so that the calls of all sides take the same path."""
    one.create(topic, flags)
    one.control(f"quorum alter {topic} --nodes=1,2,3 --wait")
    one.control(f"elect {topic}")


class Backlog:
    """The topic `t` of one side."""

    def __init__(self, one: KeyCluster, partitions: int) -> None:
        self.one, self.cluster, self.partitions = one, one.cluster, partitions
        self.side = one.session.sides[one.cluster.name == "against"]
        self.records = self._groups = 0
        self._java: Process | None = None
        create(one, "t", f"--partitions={partitions}")

    @contextlib.contextmanager
    def group(self) -> Iterator[str]:
        self._groups += 1
        name = f"group{self._groups}"
        create(self.one, name, f"--partitions={self.partitions} {GROUP_FLAGS}")
        yield name
        self.one.control(f"topic delete {name}")

    def _go(self, job: Job) -> Run:
        command = [self.cluster.place.folder / f"{self.side.name}-go", self.cluster.addresses(0)]
        with self.cluster.spawn("reader", command, True) as reader:
            return job.run(reader)

    def tail(self) -> Run:
        return self._go(Job("tail", "t", self.records))

    def go(self, interval: float) -> Run:
        with self.group() as group:
            return self._go(Job("group", "t", self.records, group=group, interval=interval))

    def start_java(self, command: Sequence[object]) -> None:
        self._java = self.cluster.spawn("java", [*command, self.cluster.addresses(0)], True)

    def java(self, interval: float) -> Run:
        assert self._java
        with self.group() as group:
            return Job("group", "t", self.records, group=group, interval=interval).run(self._java)


@contextlib.contextmanager
def filled(case: Case, records: int, partitions: int) -> Iterator[list[Backlog]]:
    """Yields a backlog for each side."""
    with case.side_by_side(*case.side_names) as clusters:
        backlogs = [Backlog(one, partitions) for one in clusters]
        for backlog in backlogs:
            backlog.records = fill(backlog.cluster, VALUE_BYTES, records, partitions)
        # The kernel would otherwise write them during the first round.
        os.sync()
        yield backlogs


def build(session: Session) -> None:
    """Each side reads with the library of its own commit."""
    folder = session.place.folder
    libraries.build_module("client_load", folder / "client_load")
    for side in session.sides:
        libraries.command(session, "go", libraries.tree_of(session, side), side.name)
