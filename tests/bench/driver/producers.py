"""The run `producers`: the producers of Go, Java and Python with their default settings, on
loopback and with a round-trip time between the nodes. Kafka's is in `writers`, which warms it up.
"""

import contextlib
import json
import runpy
import subprocess
import time
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from datetime import UTC, datetime

import clients
import lead
import libraries
import values
from clusters import Cluster, Load, Quorum
from far_clusters import PORTS_EACH, Delays, FarQuorum
from processes import Failure, Process, Run
from producer_cases import BURST, DEEP, LOADS, NARROW_BYTES_PER_SECOND, RTT_MS, Case
from session import Session

VALUE_BYTES = 256
WARMUP_SECONDS = 0.3
# A producer's window needs a second of commits to open, and Python as long to fill its queue.
DEEP_WARMUP_SECONDS, PYTHON_DEEP_WARMUP_SECONDS = 1.2, 3
# Python's calls of that load end in waves, which are seconds apart.
PYTHON_DEEP_SECONDS = 10
# The JIT compilers share the cores with three nodes.
JAVA_WARMUP_SECONDS = 12
UNDONE_KEYS = 6400


@dataclass(frozen=True)
class Player:
    cluster: Quorum
    # One of --libraries, or "stub" for unary calls from Go.
    client: str
    process: Process

    def order(self, load: Load, warmup: float, seconds: float) -> None:
        self.process.say(json.dumps(asdict(load) | {
            "client": "append" if self.client == "stub" else "go-producer",
            "topic": f"t{load.partitions}", "warmup": warmup, "length": seconds}))

    def load(self, load: Load, warmup: float, seconds: float) -> Run:
        self.order(load, warmup, seconds)
        return self.cluster.follow(self.process)


def _warmup(case: Case, library: str) -> float:
    if case.load == DEEP:
        return PYTHON_DEEP_WARMUP_SECONDS if library == "python" else DEEP_WARMUP_SECONDS
    return WARMUP_SECONDS + 2 * case.rtt_ms / 1000


class Bench:
    def __init__(self, session: Session) -> None:
        self.session = session
        self.options = session.options
        self.control = clients.Bench(session).control
        self.delays = Delays(RTT_MS, 0, session.place.folder)
        self.commands: dict[tuple[str, str], list[object]] = {}

    def build(self) -> None:
        for side in self.session.sides:
            tree = libraries.tree_of(self.session, side)
            for language in {"go", *self.options.libraries}:
                self.commands[side.name, language] = libraries.command(
                    self.session, "asyncio" if language == "python" else language, tree, side.name)

    def cases(self, rtt_ms: int) -> dict[str, Case]:
        return {name: case for name, case in LOADS.items()
                if name in self.options.cases and case.rtt_ms == rtt_ms and case.load != BURST}

    def note(self, name: str, cluster: Cluster, library: str, run: Run) -> None:
        if run["errors"] or not run["calls"]:
            raise Failure(f"{run['calls']} calls succeeded, and {run['errors']} failed: "
                          f"{run.get('first_error', '')}")
        run |= {"run": "producers", "part": name, "library": library,
                "load": asdict(replace(LOADS[name].load, client=""))}
        self.session.note(f"producers {name} of {cluster.name} in {library}", cluster.name, run,
                          f": {run['records'] / run['seconds']:,.0f} records/s, "
                          f"p50 {run['p50_ms']:.1f} ms")

    @contextlib.contextmanager
    def clusters(self, rtt_ms: int, loads: Sequence[Load]) -> Iterator[list[Quorum]]:
        """One for each side. With a round-trip time, node 1 leads all partitions."""
        with contextlib.ExitStack() as stack:
            started = []
            for number, side in enumerate(self.session.sides):
                place = replace(self.session.place,
                                base_port=self.session.place.base_port + PORTS_EACH * number)
                cluster = Quorum(side, place)
                if rtt_ms:
                    cluster = FarQuorum(self.session, side, place)
                    cluster.delays = self.delays
                started.append(stack.enter_context(cluster))
                for count in {load.partitions for load in loads}:
                    self.create(cluster, f"t{count}", f"--partitions={count}")
            yield started

    def create(self, cluster: Quorum, topic: str, flags: str) -> None:
        self.control(cluster, f"topic create {topic} --replicas=3 {flags}")
        if isinstance(cluster, FarQuorum):
            self.control(cluster, f"quorum alter {topic} --nodes=1,2,3 --wait")
        self.control(cluster, f"elect {topic}")

    def player(self, cluster: Quorum, library: str, nodes: str) -> Player:
        command = self.commands[cluster.name, "go" if library == "stub" else library]
        return Player(cluster, library,
                      cluster.spawn(library, [*command, nodes, VALUE_BYTES], True))

    def warm_java(self, player: Player, loads: Sequence[Load]) -> None:
        seconds = 0.5 if self.options.quick else JAVA_WARMUP_SECONDS
        # The heaviest load compiles most of the code soonest.
        player.load(loads[-1], 0, seconds / 2)
        for load in loads:
            player.load(load, 0, seconds / 2 / len(loads))

    def loads(self, rtt_ms: int) -> None:
        if not (cases := self.cases(rtt_ms)):
            return
        loads = [case.load for case in cases.values()]
        with self.clusters(rtt_ms, loads) as clusters:
            # A client that found the other nodes would call them through their slow links.
            players = [self.player(one, library, one.address(1) if rtt_ms else one.addresses(0))
                       for library in self.options.libraries for one in clusters]
            for player in players:
                for count in {load.partitions for load in loads}:
                    player.load(Load(outstanding=count, partitions=count), 0, 0.05)
                if player.client == "java":
                    self.warm_java(player, loads)
            for name, case in cases.items():
                stubs = [self.player(one, "stub", one.address(1))
                         for one in clusters if case.load.rate]
                for player in self.session.turns(players + stubs):
                    with self.session.attempt(f"{name}, {player.cluster.name}, {player.client}"):
                        warmup, seconds = _warmup(case, player.client), self.options.seconds
                        if case.load == DEEP and player.client == "python":
                            seconds = max(seconds, PYTHON_DEEP_SECONDS)
                        self.note(name, player.cluster, player.client,
                                  player.load(case.load, warmup, seconds))

    def burst(self) -> None:
        """Small appends first make the link look fast. The bursts mostly wait, so they run at the
        same time, each over a link of its own."""
        slow_link = runpy.run_path("tests/integration/harness/tcp_proxy.py")["SlowLink"]
        with self.clusters(0, [BURST]) as clusters, contextlib.ExitStack() as stack:
            players = []
            for cluster in clusters:
                for library in self.options.libraries:
                    link = slow_link(lambda _, one=cluster: one.address(1))
                    stack.callback(link.close)
                    link.bytes_per_second = NARROW_BYTES_PER_SECOND
                    players.append(self.player(cluster, library, link.address))
            for _ in self.session.turns([players]):
                for player in players:
                    player.order(Load(), 0, 1)
                    player.order(BURST, 0, 0.5)
                for player in players:
                    with self.session.attempt(f"burst, {player.cluster.name}, {player.client}"):
                        player.cluster.follow(player.process)
                        self.note("burst", player.cluster, player.client,
                                  player.cluster.follow(player.process))

    def undo(self) -> None:
        keys = UNDONE_KEYS // (10 if self.options.quick else 1)
        with self.clusters(RTT_MS, []) as clusters:
            for cluster in clusters:
                self.create(cluster, "keys", "--keys --config=history.ms=1d")
                (cluster.folder / "lines").write_text("".join(values.json_lines(keys, 1)))
                _quorumctl(cluster, "import keys")
            for cluster in self.session.turns(clusters):
                since = datetime.now(UTC).isoformat(timespec="milliseconds")
                for verb, flags in (("delete", ""), ("undo", f"--since={since} --until=now")):
                    seconds, said = _quorumctl(cluster, f"{verb} keys --prefix=k/ {flags}")
                    if verb == "undo" and f"restored {keys}," not in said:
                        raise Failure(f"undo has not restored {keys} keys: {said[-600:]}")
                    self.session.note(f"far-undo of {cluster.name}", cluster.name, {
                        "run": f"far_{verb}", "keys": keys, "seconds": seconds},
                        f": {verb}, {seconds:.1f} s")


def _quorumctl(cluster: Quorum, line: str) -> tuple[float, str]:
    """Runs the quorumctl of the cluster's side. Returns its time and its output."""
    words = [str(cluster.programs.quorumctl), *line.split(), "--direct", "--timeout=2m",
             f"--bootstrap={cluster.address(1)}"]
    began = time.monotonic()
    with (cluster.folder / "lines").open() as lines:
        done = subprocess.run(words, stdin=lines, capture_output=True, text=True, check=False)
    if done.returncode:
        raise Failure(f"quorumctl {line} has failed: {done.stderr[-600:]}")
    return time.monotonic() - began, done.stdout + done.stderr


def producers(session: Session) -> None:
    bench, cases = Bench(session), session.options.cases
    lead.build_go("tests/integration/harness/slow_link.go", session.place.folder / "slow_link")
    bench.build()
    for rtt_ms in (0, RTT_MS):
        with session.attempt(f"producers, {rtt_ms} ms"):
            bench.loads(rtt_ms)
    for name, work in (("burst", bench.burst), ("far-undo", bench.undo)):
        if name in cases:
            with session.attempt(f"producers, {name}"):
                work()
