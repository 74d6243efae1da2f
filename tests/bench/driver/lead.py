"""The run `lead`: how quickly shards move, and that they move only when they must."""

import collections
import random
import subprocess
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from clusters import NODES, Cluster, Quorum
from processes import Failure, Process
from session import Session

MEMBER = "tests/bench/lead_member.go"
# The least that etcd grants with its default settings, and the default timeout of Lead.
ETCD_TTLS = (2, 10)
TIMEOUT_SECONDS = 10
WAIT_SECONDS = 180


def build_go(source: str, program: Path) -> None:
    """Builds a program of one file with the library of this tree."""
    words = ["go", "build", "-C", "client/go", "-o", program, Path.cwd() / source]
    if subprocess.run([str(word) for word in words], check=False).returncode:
        raise Failure(f"{source} could not be built (above)")


class Group:
    """The members of one topic, and what they have printed (tests/bench/lead_member.go)."""

    def __init__(self, cluster: Cluster, topic: str, shards: int) -> None:
        self.cluster, self.topic, self.shards = cluster, topic, shards
        self.processes: dict[str, Process] = {}
        self.owned: dict[str, set[int]] = {}
        self.joined: set[str] = set()
        # The times of the lines "own" and "end", in seconds.
        self.begins: list[float] = []
        self.ends: list[float] = []
        self._log = cluster.folder / f"{topic}.log"
        self._read = 0

    def start(self, command: Sequence[object], *names: str) -> None:
        process = self.cluster.spawn(self.topic, [*command, *names])
        for name in names:
            self.processes[name], self.owned[name] = process, set()

    def remove(self, name: str) -> Process:
        del self.owned[name]
        return self.processes.pop(name)

    def close(self) -> None:
        for process in self.processes.values():
            process.kill()

    def read(self) -> None:
        with self._log.open("rb") as log:
            log.seek(self._read)
            text = log.read()
        text = text[:text.rfind(b"\n") + 1]
        self._read += len(text)
        for words in map(str.split, text.decode(errors="replace").splitlines()):
            if len(words) == 2 and words[0] == "joined":
                self.joined.add(words[1])
            elif len(words) == 4 and words[0] in ("own", "end"):
                owned = self.owned.get(words[1], set())
                (owned.add if words[0] == "own" else owned.discard)(int(words[2]))
                (self.begins if words[0] == "own" else self.ends).append(int(words[3]) / 1e9)

    def forget(self) -> None:
        self.read()
        self.begins, self.ends = [], []

    def is_owned(self) -> bool:
        owners = collections.Counter(shard for own in self.owned.values() for shard in own)
        return len(owners) == owners.total() == self.shards

    def is_even(self) -> bool:
        counts = list(map(len, self.owned.values()))
        return max(counts) - min(counts) <= 1 and self.is_owned()

    def wait(self, condition: Callable[[], bool]) -> None:
        deadline = time.monotonic() + WAIT_SECONDS
        while True:
            self.read()
            if condition():
                return
            for process in self.processes.values():
                if process.popen.poll() is not None:
                    raise process.failure("has lost a member")
            if time.monotonic() > deadline:
                raise Failure(f"the shards of {self.topic} have not settled in {WAIT_SECONDS} s")
            time.sleep(0.05)

    def owner(self) -> str:
        """The oldest of the members with the most shards."""
        return max(self.owned, key=lambda name: len(self.owned[name]))

    def kill_owner(self) -> dict[str, float]:
        # The kills must hit every phase of the heartbeats.
        time.sleep(random.uniform(0.5, 1.2))
        self.forget()
        victim = self.remove(self.owner())
        killed = time.time()
        victim.kill()
        self.wait(self.is_owned)
        return {"shards": len(self.begins), "all_ms": 1000 * (max(self.begins) - killed)}


class Bench:
    def __init__(self, session: Session) -> None:
        self.session = session
        self.quick: bool = session.options.quick
        self.many = 100 if self.quick else 1000
        self.kills: int = session.options.kills or 5
        self.program = session.place.folder / "lead_member"

    def build(self) -> None:
        build_go(MEMBER, self.program)

    def note(self, kind: str, system: str = "quorum", **figures: float) -> None:
        summary = ", ".join(f"{name} {value:,.4g}" for name, value in figures.items())
        part = "owner" if kind == "owner" else "lead"
        self.session.note(f"{part} of {system}", system, {"run": f"lead_{kind}", **figures},
                          f" {kind}: {summary}")

    def command(self, group: Group, manner: str) -> list[object]:
        return [self.program, group.cluster.addresses(0), group.topic, manner]

    def create(self, cluster: Cluster, topic: str, shards: int, megabytes: int = 0) -> Group:
        group = Group(cluster, topic, shards)
        cluster.spawn(topic, [*self.command(group, "create"), shards, megabytes]).succeed()
        return group

    def _kill(self, kind: str, group: Group, command: list[object], kills: int,
              **fields: int) -> None:
        """etcd's elections do not balance their owners."""
        system = group.cluster.name
        for number in range(kills + 1):
            group.start(command, f"m{number}")
            group.wait(group.is_owned if system == "etcd" else group.is_even)
            if number:
                self.session.round = number
                self.note(kind, system, **fields, **group.kill_owner())
        group.close()

    def kill_one(self, cluster: Quorum) -> None:
        group = self.create(cluster, "one", 1)
        self._kill("owner", group, self.command(group, "once"), self.kills)

    def kill_many(self, cluster: Quorum) -> None:
        """The killed one of two members has half of the shards."""
        group = self.create(cluster, "many", 2 * self.many)
        self._kill("kill", group, self.command(group, "once"), self.kills)

    def kill_etcd(self) -> None:
        least, usual = ETCD_TTLS
        loads = [("owner", least, 1, 3), ("handovers", least, self.many, 3),
                 ("handovers", usual, 1, 2)]
        with self.session.peer("etcd") as cluster:
            for case, ttl, shards, kills in loads[:2] if self.quick else loads:
                if case in self.session.options.cases:
                    group = Group(cluster, f"kill{ttl}-{shards}", shards)
                    command: list[object] = [cluster.tools / "client", "etcd-election",
                                             cluster.addresses(0), group.topic, shards, ttl]
                    self._kill("owner" if case == "owner" else "kill", group, command,
                               1 if self.quick else kills, ttl=ttl)

    def move(self, cluster: Quorum) -> None:
        """An owner leaves, and its successor has not read the shard before."""
        megabytes, moves = (5, 3) if self.quick else (100, 20)
        group = self.create(cluster, "move", 1, megabytes)
        group.start(self.command(group, "busy"), "m0")
        group.wait(group.is_owned)
        for number in range(1, moves + 1):
            group.forget()
            group.start(self.command(group, "busy"), f"m{number}")
            # The successor must have joined, or the move would not be a planned one.
            group.wait(lambda: group.joined >= group.owned.keys())
            old = group.remove(f"m{number - 1}")
            old.popen.terminate()
            group.wait(lambda: bool(group.begins and group.ends))
            old.succeed()
            pause = group.begins[0] - group.ends[0]
            self.note("move", megabytes=megabytes, pause_ms=1000 * pause)
        group.close()

    def join_and_restart(self, cluster: Quorum) -> None:
        group = self.create(cluster, "share", self.many)
        for first, last in ((0, 9), (9, 10)):
            group.forget()
            group.start(self.command(group, "once"), *(f"m{n}" for n in range(first, last)))
            group.wait(group.is_even)
            time.sleep(1)
        group.read()
        self.note("join", shards=group.shards, moved=len(group.ends))
        group.forget()
        for node in NODES:
            cluster.nodes[node].popen.terminate()
            cluster.nodes[node].succeed()
            cluster.start(node)
            cluster.await_ready(node)
            time.sleep(1)
        # A new coordinator frees the shards that nobody has claimed only after a timeout.
        time.sleep(TIMEOUT_SECONDS + 1)
        group.wait(group.is_even)
        self.note("restart", shards=group.shards, members=10, moved=len(group.ends))
        group.close()

    def idle(self, cluster: Quorum, tables: bool) -> None:
        options = self.session.options
        group = Group(cluster, "idle", options.many)
        # The log also has the lines of earlier members.
        group.forget()
        command = self.command(group, "idle" if tables else "bare")
        group.start(command, *(f"m{n}" for n in range(max(1, options.many // 100))))
        group.wait(group.is_even)
        time.sleep(options.settle / 2)
        group.forget()
        before = cluster.usage([])
        time.sleep(options.settle)
        share = max(cluster.usage([]).since(before)["cpu_share_by_node"])
        group.read()
        group.close()
        if group.ends:
            raise Failure(f"{len(group.ends)} idle shards have lost their owner")
        run = {"run": "tables", "shards": group.shards, "tables": tables, "cpu_share": share}
        self.session.note("tables", cluster.name, run, f": {share:.2%} of a core")


def idle_tables(session: Session) -> None:
    """The run `tables`: the cost of idle shards, without and with their tables."""
    bench = Bench(session)
    bench.build()
    with Quorum(session.sides[0], session.place) as cluster:
        bench.create(cluster, "idle", session.options.many)
        for tables in session.turns([False, True]):
            with session.attempt("tables"):
                bench.idle(cluster, tables)


def lead(session: Session) -> None:
    bench = Bench(session)
    if "quorum" in session.options.systems:
        bench.build()
        parts = {"owner": [bench.kill_one],
                 "handovers": [bench.kill_many, bench.move, bench.join_and_restart]}
        for part in (one for case in session.options.cases for one in parts.get(case, ())):
            with (session.attempt(f"lead, {part.__name__}"),
                  Quorum(session.sides[0], session.place) as cluster):
                part(cluster)
    if "etcd" in session.peers:
        bench.kill_etcd()
