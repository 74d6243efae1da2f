"""The run `lead`: how quickly a shard moves when its owner is killed."""

import collections
import random
import subprocess
import time
from collections.abc import Callable, Sequence
from pathlib import Path

from clusters import Cluster, Quorum
from processes import Failure, Process
from session import Session

MEMBER = "tests/bench/lead_member.go"
# The least that etcd grants with its default settings.
ETCD_TTL = 2
WAIT_SECONDS = 180


def build_go(source: str, program: Path, tree: Path = Path()) -> None:
    """Builds a program of one file with the library of a tree."""
    words = ["go", "build", "-C", tree / "client/go", "-o", program, Path.cwd() / source]
    if subprocess.run([str(word) for word in words], check=False).returncode:
        raise Failure(f"{source} could not be built (above)")


class Group:
    """The members of one topic, and what they have printed (tests/bench/lead_member.go)."""

    def __init__(self, cluster: Cluster, topic: str, shards: int) -> None:
        self.cluster, self.topic, self.shards = cluster, topic, shards
        self.processes: dict[str, Process] = {}
        self.owned: dict[str, set[int]] = {}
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
            if len(words) == 4 and words[0] in ("own", "end"):
                # A consumer does not learn that it has lost a partition.
                for others in self.owned.values() if words[0] == "own" else ():
                    others.discard(int(words[2]))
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
        self.program = session.place.folder / "lead_member"

    def build(self) -> None:
        build_go(MEMBER, self.program)

    def command(self, group: Group, manner: str) -> list[object]:
        return [self.program, group.cluster.addresses(0), group.topic, manner]

    def create(self, cluster: Cluster, topic: str, shards: int) -> Group:
        group = Group(cluster, topic, shards)
        cluster.spawn(topic, [*self.command(group, "create"), shards]).succeed()
        return group

    def kill_owners(self, group: Group, command: list[object]) -> None:
        system = group.cluster.name
        for number in range(1 + (self.session.options.kills or 5)):
            group.start(command, f"m{number}")
            group.wait(group.is_owned)
            if number:
                self.session.round = number
                run = group.kill_owner()
                self.session.note(f"owner of {system}", system, {"run": "lead_owner"} | run,
                                  f": {run['all_ms']:,.0f} ms")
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
        with session.attempt("lead"), Quorum(session.sides[0], session.place) as cluster:
            group = bench.create(cluster, "one", 1)
            bench.kill_owners(group, bench.command(group, "once"))
    if "etcd" in session.peers:
        with session.peer("etcd") as etcd:
            bench.kill_owners(Group(etcd, "one", 1), [
                etcd.tools / "client", "etcd-election", etcd.addresses(0), "one", 1, ETCD_TTL])
