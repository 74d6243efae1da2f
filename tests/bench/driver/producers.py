"""The run `producers`: the producers of Go, Java and Python with their default settings, on
loopback and with a round-trip time between the nodes. Kafka's is in `writers`, which warms it up.
"""

import contextlib
import json
from dataclasses import asdict, dataclass, replace

import libraries
from clients import checked, control
from clusters import Load, Quorum
from far_clusters import PORTS_EACH, Delays, FarQuorum
from processes import Process, Run
from producer_cases import DEEP, PACED, RTT_MS
from session import Session

VALUE_BYTES = 256
PACED_WARMUP_SECONDS = 0.3 + 2 * RTT_MS / 1000
# A producer's window needs a second of commits to open, and Python as long to fill its queue.
DEEP_WARMUP_SECONDS, PYTHON_DEEP_WARMUP_SECONDS = 1.2, 3
# Python's calls of that load end in waves, which are seconds apart.
PYTHON_DEEP_SECONDS = 10
# The JIT compilers share the cores with three nodes.
JAVA_WARMUP_SECONDS = 12
# The load and the round-trip time of each case.
CASES = {"near-deep": (DEEP, 0), "far-paced": (PACED, RTT_MS)}

Commands = dict[tuple[str, str], list[object]]


@dataclass(frozen=True)
class Player:
    cluster: Quorum
    library: str
    process: Process

    def load(self, load: Load, warmup: float, seconds: float) -> Run:
        self.process.say(json.dumps(asdict(load) | {
            "client": "go-producer", "topic": "t", "warmup": warmup, "length": seconds}))
        return self.cluster.follow(self.process)

    def measure(self, load: Load, seconds: float) -> Run:
        if load != DEEP:
            return self.load(load, PACED_WARMUP_SECONDS, seconds)
        if self.library == "python":
            return self.load(load, PYTHON_DEEP_WARMUP_SECONDS, max(seconds, PYTHON_DEEP_SECONDS))
        return self.load(load, DEEP_WARMUP_SECONDS, seconds)


def _players(session: Session, stack: contextlib.ExitStack, commands: Commands,
             rtt_ms: int) -> list[Player]:
    """Starts a cluster for each side. With a round-trip time, node 1 leads."""
    players = []
    for number, side in enumerate(session.sides):
        place = replace(session.place, base_port=session.place.base_port + PORTS_EACH * number)
        cluster = FarQuorum(session, side, place) if rtt_ms else Quorum(side, place)
        if isinstance(cluster, FarQuorum):
            cluster.delays = Delays(rtt_ms, 0, session.place.folder)
        stack.enter_context(cluster)
        control(session, cluster, "topic create t --replicas=3")
        if rtt_ms:
            control(session, cluster, "quorum alter t --nodes=1,2,3 --wait")
        control(session, cluster, "elect t")
        # A client that found the other nodes would call them through their slow links.
        nodes = cluster.address(1) if rtt_ms else cluster.addresses(0)
        players += [Player(cluster, library, cluster.spawn(
            library, [*commands[side.name, library], nodes, VALUE_BYTES], True))
            for library in session.options.libraries]
    return sorted(players, key=lambda player: player.library)


def _measure(session: Session, commands: Commands, name: str) -> None:
    load, rtt_ms = CASES[name]
    with contextlib.ExitStack() as stack:
        players = _players(session, stack, commands, rtt_ms)
        for player in players:
            player.load(Load(), 0, 0.05)
            if player.library == "java":
                player.load(load, 0, 0.5 if session.options.quick else JAVA_WARMUP_SECONDS)
        for player in session.turns(players):
            row = f"producers {name} of {player.cluster.name} in {player.library}"
            with session.attempt(row):
                run = checked(player.measure(load, session.options.seconds))
                session.note(row, player.cluster.name, run | {
                    "run": "producers", "part": name, "library": player.library,
                    "load": asdict(replace(load, client=""))})


def producers(session: Session) -> None:
    libraries.build_slow_link(session)
    commands: Commands = {}
    for side in session.sides:
        tree = libraries.tree_of(session, side)
        for library in session.options.libraries:
            commands[side.name, library] = libraries.command(
                session, "asyncio" if library == "python" else library, tree, side.name)
    for name in CASES:
        if name in session.options.cases:
            with session.attempt(f"producers, {name}"):
                _measure(session, commands, name)
