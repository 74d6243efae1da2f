"""The run `consumers`: how soon a group goes on after a fault, and how it reads a backlog."""

import contextlib
import re
import signal
import subprocess
import time
from collections.abc import Iterator, Sequence
from functools import partial

import clients
import lead
from clusters import NODES, Cluster, Quorum
from processes import Failure, Run, rss_bytes
from session import Session

ALL_NODES = (*NODES, 4, 5)
PARTITIONS = 12
VALUE_BYTES = 100
# The longer backlog of `stuck` has so many times the records.
LONGER = 10
# Without flow control, a member would have read hundreds of megabytes in this time.
STUCK_SECONDS = 3


class Bench:
    def __init__(self, session: Session) -> None:
        self.session = session
        self.records: int = session.options.records
        self.control = clients.Bench(session).control
        self.program = session.place.folder / "consume_load"
        self.groups = 0

    def note(self, case: str, system: str, kind: str, run: Run) -> None:
        self.session.note(f"{case} of {system}", system, run | {"run": kind}, f": {kind}, {run}")

    @contextlib.contextmanager
    def cluster(self) -> Iterator[Quorum]:
        """Each partition has replicas on three of its five nodes."""
        with Quorum(self.session.sides[0], self.session.place) as cluster:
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
        return [self.program, cluster.addresses(0, ALL_NODES), "t", *words]

    def quorumctl(self, cluster: Quorum, verb: str, *words: object) -> list[object]:
        return [self.session.options.quorumctl, verb, "t", "-o", "raw",
                f"--bootstrap={cluster.addresses(0, ALL_NODES)}", *words]

    def fill(self, cluster: Quorum, records: int) -> None:
        cluster.spawn("fill", self.go(cluster, "fill", records, VALUE_BYTES)).succeed()

    def takeover(self) -> None:
        """The time ends when each partition of the killed one of two members has had a batch."""
        with self.cluster() as cluster:
            cluster.spawn("feed", self.go(cluster, "feed"))
            command = self.go(cluster, "member", self.new_group(cluster))
            members = lead.Group(cluster, "members", PARTITIONS)
            members.start(command, "m0")
            members.wait(members.is_even)
            for _ in self.session.turns([members], self.session.options.kills):
                members.start(command, f"m{self.session.round}")
                members.wait(members.is_even)
                run = members.kill_owner()
                self.note("takeover", "quorum", "takeover", {"ms": round(run["all_ms"])})

    def silent_node(self) -> None:
        """Each freeze has a new cluster, for the reason in outages.py."""
        for _ in self.session.turns(["quorum"]):
            with self.cluster() as cluster:
                cluster.spawn("feed", self.go(cluster, "feed"))
                command = self.go(cluster, "pause", self.new_group(cluster))
                member = cluster.spawn("pause", command, True)
                member.hear(lead.WAIT_SECONDS)
                # The member's node has all its tails, and the others only those that it relays.
                victim = max(ALL_NODES, key=lambda node: _open_tails(cluster, node))
                cluster.nodes[victim].popen.send_signal(signal.SIGSTOP)
                member.say("")
                self.note("silent-node", "quorum", "silent_node",
                          member.result(lambda _: None, lead.WAIT_SECONDS))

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
        with self.cluster() as cluster:
            self.fill(cluster, self.records)
            readers = {
                "go_tail": lambda: self.go(cluster, "tail"),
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

    def stuck(self) -> None:
        with self.cluster() as cluster:
            stored = 0
            for records in (self.records, LONGER * self.records):
                self.fill(cluster, records - stored)
                stored = records
                for _ in self.session.turns([records]):
                    command = self.go(cluster, "stuck", self.new_group(cluster))
                    with cluster.spawn("stuck", command, True) as member:
                        for _ in range(PARTITIONS):
                            member.hear(lead.WAIT_SECONDS)
                        time.sleep(STUCK_SECONDS)
                        run = {"records": records, "mib": round(rss_bytes(member.pid) / 2**20, 1)}
                    self.note("stuck", "quorum", "stuck", run)


def _open_tails(cluster: Cluster, node: int) -> float:
    if not (found := re.search(r"(?m)^quorum_open_tails (\S+)", cluster.page(node, "/metrics"))):
        raise Failure(f"node {node} has no metric quorum_open_tails")
    return float(found[1])


def consumers(session: Session) -> None:
    bench, parts = Bench(session), []
    if "quorum" in session.options.systems:
        lead.build_go("tests/bench/consume_load.go", bench.program)
        parts += [("takeover", bench.takeover), ("silent-node", bench.silent_node),
                  ("backlog", bench.backlog), ("stuck", bench.stuck)]
    if "nats" in session.peers:
        parts.append(("backlog", bench.nats_backlog))
    for case, work in parts:
        if case in session.options.cases:
            with session.attempt(f"consumers, {case}"):
                work()
