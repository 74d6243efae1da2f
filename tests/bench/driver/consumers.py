"""The run `consumers`: how soon a group goes on after a fault, and how it reads a backlog."""

import contextlib
import subprocess
import time
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial

import clients
import libraries
from clusters import NODES, Programs, Quorum
from members import Group
from processes import Failure, Run
from session import Session

ALL_NODES = (*NODES, 4, 5)
PARTITIONS = 12
VALUE_BYTES = 100
CASES = ("takeover", "backlog")


class Bench:
    def __init__(self, session: Session) -> None:
        self.session = session
        self.records: int = session.options.records
        self.control = partial(clients.control, session)
        self.groups = 0

    def note(self, case: str, system: str, kind: str, run: Run) -> None:
        self.session.note(f"{case} of {system}", system, run | {"run": kind}, f": {kind}, {run}")

    @contextlib.contextmanager
    def cluster(self, side: Programs) -> Iterator[Quorum]:
        """Each partition has replicas on three of its five nodes."""
        place, shift = self.session.place, len(ALL_NODES) * (side.name == "against")
        with Quorum(side, replace(place, base_port=place.base_port + shift)) as cluster:
            for node in ALL_NODES[len(NODES):]:
                cluster.start(node)
                cluster.await_ready(node)
            self.create(cluster, "t")
            yield cluster

    def create(self, cluster: Quorum, topic: str, flags: str = "") -> None:
        flags += f" --partitions={PARTITIONS} --replicas=3"
        self.control(cluster, f"topic create {topic} {flags}")
        self.control(cluster, f"elect {topic}")

    def new_group(self, cluster: Quorum) -> str:
        self.groups += 1
        self.create(cluster, f"group{self.groups}",
                    "--config=cleanup.policy=compact --config=lead.grace.ms=300")
        return f"group{self.groups}"

    def go(self, cluster: Quorum, *words: object) -> list[object]:
        return [cluster.place.folder / f"consume_load-{cluster.name}",
                cluster.addresses(0, ALL_NODES), "t", *words]

    def quorumctl(self, cluster: Quorum, verb: str, *words: object) -> list[object]:
        return [self.session.options.quorumctl, verb, "t", "-o", "raw",
                f"--bootstrap={cluster.addresses(0, ALL_NODES)}", *words]

    def takeover(self) -> None:
        """The time ends when each partition of the killed one of two members has had a batch."""
        with contextlib.ExitStack() as stack:
            groups = []
            for side in self.session.sides:
                cluster = stack.enter_context(self.cluster(side))
                cluster.spawn("feed", self.go(cluster, "feed"))
                command = self.go(cluster, "member", self.new_group(cluster))
                members = Group(cluster, "members", PARTITIONS)
                members.start(command, "m0")
                members.wait(members.is_even)
                groups.append((members, command))
            for members, command in self.session.turns(groups, self.session.options.kills):
                members.start(command, f"m{self.session.round}")
                members.wait(members.is_even)
                self.note("takeover", members.cluster.name, "takeover",
                          {"ms": round(members.kill_owner())})

    def read_all(self, system: str, kind: str, command: Sequence[object]) -> None:
        """quorumctl prints the records, whose values may contain newlines. The others print their
        number."""
        began = time.monotonic()
        with subprocess.Popen([str(word) for word in command], stdout=subprocess.PIPE) as reader:
            assert reader.stdout
            if kind.startswith("quorumctl"):
                pieces = iter(partial(reader.stdout.read, 1 << 20), b"")
                records = sum(map(len, pieces)) // (VALUE_BYTES + 1)
            else:
                records = int(reader.stdout.read() or 0)
        if reader.returncode or records != self.records:
            raise Failure(f"{kind} of {system} has read {records} of {self.records} records, and "
                          f"ended with {reader.returncode}")
        self.note("backlog", system, kind,
                  {"records": records, "seconds": round(time.monotonic() - began, 3)})

    def backlog(self) -> None:
        with self.cluster(self.session.sides[0]) as cluster:
            cluster.spawn("fill", self.go(cluster, "fill", self.records, VALUE_BYTES)).succeed()
            readers = {
                "go_consume": lambda: self.go(cluster, "drain", self.new_group(cluster)),
                "quorumctl_tail": lambda: self.quorumctl(cluster, "tail", "--until-end"),
                "quorumctl_consume": lambda: self.quorumctl(
                    cluster, "consume", f"--group={self.new_group(cluster)}", "--batch=1000",
                    "--until-end", "--", "cat")}
            for kind in self.session.turns(list(readers)):
                with self.session.attempt(f"backlog, {kind}"):
                    self.read_all("quorum", kind, readers[kind]())

    def nats_backlog(self) -> None:
        with self.session.peer("nats") as nats:
            command = [nats.tools / "client", "nats-backlog", nats.addresses(0)]
            nats.spawn("fill", [*command, "fill", PARTITIONS, self.records, VALUE_BYTES]).succeed()
            for _ in self.session.turns([nats]):
                group = [PARTITIONS, f"group{self.session.round}"]
                nats.spawn("create", [*command, "create", *group]).succeed()
                self.read_all("nats", "go_consume", [*command, "drain", *group])


def consumers(session: Session) -> None:
    bench, parts = Bench(session), []
    if "quorum" in session.options.systems:
        for side in session.sides:
            libraries.build_file("tests/bench/consume_load.go",
                                 session.place.folder / f"consume_load-{side.name}",
                                 libraries.tree_of(session, side))
        parts += [("takeover", bench.takeover), ("backlog", bench.backlog)]
    if "nats" in session.peers:
        parts.append(("backlog", bench.nats_backlog))
    for case, work in parts:
        if case in session.options.cases:
            with session.attempt(f"consumers, {case}"):
                work()
