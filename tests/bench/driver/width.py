"""The run `libraries`: what each verb of each library costs its own process, beside the clients of
Kafka and etcd, the rates of KV with many callers, and how long its calls pause when the leader
freezes."""

import contextlib
import itertools
import os
import random
import signal
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace

import backlogs
import libraries
from clusters import NODES, Kafka
from jobs import Job
from key_cluster import PORT_SHIFTS, Case, KeyCluster, run_cases
from keys import MANY_CALLERS
from processes import Process, Run
from session import Session

CALLERS = 16
VERBS = {"send": "send", "wait": f"{CALLERS} waiting", "tail": "tail", "group": "group",
         "table": "table", "list": "List", "get": "Get", "put": "Put"}
SIZES = {100: "100 bytes", 10_000: "10 KB"}
LIBRARIES = {"cpp": "C++", "go": "Go", "java": "Java", "python": "Python", "asyncio": "asyncio"}
PEER_CLIENTS = {("kafka", "go"): "franz-go", ("etcd", "go"): "etcd's Go client",
                ("kafka", "java"): "Kafka's Java client", ("kafka", "python"): "confluent-kafka"}
PEER_VERBS = {"etcd": ("list", "get", "put"), "kafka": ("send", "tail", "group")}
# By the size of a value: the records of a backlog, and the keys of a table. Joining a group must
# cost little beside the backlog.
BACKLOG, KEYS = {100: 500_000, 10_000: 10_000}, {100: 10_000, 10_000: 500}
# Python reads a shorter backlog of small records, because it would take most of the run's time.
PYTHON_BACKLOG = {100: 100_000, 10_000: 10_000}
CALLED_KEYS = 200
# The libraries of the case kv-crowd. Go's has the run `keys`, and Python's threads are for few.
CROWDED = ("cpp", "java", "asyncio")
# --quick divides the backlogs and the tables by this.
QUICK_SCALE = 50
# The share of --seconds for one turn, and the most bytes that a turn writes.
TURN_SHARE, TURN_BYTES_MAX = 0.25, 20_000_000
# These turns size the job, and let a JVM compile its code.
WARM_TURNS, JAVA_WARM_TURNS = 2, 6


def verbs_of(system: str) -> Sequence[str]:
    return PEER_VERBS.get(system, tuple(VERBS))


def sizes_of(verb: str) -> list[int]:
    return list(SIZES)[:1 if verb == "wait" else None]


def _first_job(session: Session, verb: str, size: int, library: str) -> Job:
    scale = QUICK_SCALE if session.options.quick else 1
    if verb in ("tail", "group"):
        count = (PYTHON_BACKLOG if library in ("python", "asyncio") else BACKLOG)[size] // scale
        return Job(verb, f"backlog-{size}-{count}", count, bytes=size, interval=1)
    if verb in ("table", "list"):
        return Job(verb, f"table-{size}", 1, keys=KEYS[size] // scale, bytes=size)
    if verb in ("get", "put"):
        return Job(verb, f"keys-{size}", CALLED_KEYS, CALLERS, CALLED_KEYS, size)
    if verb == "wait":
        return Job(verb, "sent", CALLED_KEYS, CALLERS, bytes=size)
    return Job(verb, "sent", TURN_BYTES_MAX // 40 // size, bytes=size)


@dataclass
class Player:
    """One library, in a process that lasts for the whole case."""

    one: KeyCluster
    library: str
    process: Process
    _groups: Iterator[int] = field(default_factory=itertools.count)

    def note(self, kind: str, run: Run) -> None:
        system = self.one.cluster.name
        self.one.session.note(f"{self.one.row} in {self.library}", system, run | {
            "run": kind, "part": self.one.case.name, "library": self.library}, f": {kind}")

    def run(self, job: Job) -> Run:
        if job.verb == "group":
            job = replace(job, group=f"group-{self.library}-{next(self._groups)}")
            self.one.create(job.group, backlogs.GROUP_FLAGS)
        return job.run(self.process)

    def warm_up(self, job: Job) -> Job:
        """Returns the job in the size of a turn. A backlog has its own."""
        turns = JAVA_WARM_TURNS if self.library == "java" else WARM_TURNS
        is_backlog = job.verb in ("tail", "group")
        # A first turn that has had to wait for a connection must not shrink the job.
        options, least = self.one.session.options, job.count
        for _ in range(1 if options.quick else turns - is_backlog):
            run = self.run(job)
            count = int(job.count * TURN_SHARE * self.one.seconds / run["seconds"])
            if not is_backlog:
                job = replace(job, count=min(max(count, least), TURN_BYTES_MAX // job.bytes))
        return job


def _players(one: KeyCluster, commands: dict[str, list[object]]) -> dict[str, Player]:
    """A library that stays with the first address must not find the leader by luck."""
    cluster = one.cluster
    nodes = cluster.addresses(cluster.client_ports, NODES[::-1])
    return {library: Player(one, library, cluster.spawn(library, [*command, nodes], True))
            for library, command in commands.items()}


def _chosen(session: Session) -> list[str]:
    named = ["cpp", *session.options.libraries]
    return [one for one in LIBRARIES if ("python" if one == "asyncio" else one) in named]


def _commands(case: Case) -> dict[str, dict[str, list[object]]]:
    """Those of each side, by library. Go's is always there, because it fills the topics."""
    session = case.session
    commands = {}
    for side in case.sides:
        tree = libraries.tree_of(session, side)
        commands[side.name] = {library: libraries.command(session, library, tree, side.name)
                               for library in {"go", *_chosen(session)} - {"cpp"}}
        # The generator contains the C++ library.
        if side.name == "quorum" or session.options.against_generator:
            commands[side.name]["cpp"] = [side.generator, "jobs", "--addresses"]
    return commands


def _fill(players: dict[str, Player]) -> None:
    one = players["go"].one
    first = {job.topic: job for verb in verbs_of(one.cluster.name) for size in sizes_of(verb)
             for job in (_first_job(one.session, verb, size, library) for library in players)}
    for topic, job in first.items():
        has_keys = job.verb in ("table", "list", "get", "put")
        if isinstance(one.cluster, Kafka):
            one.cluster.order(f"create {topic}")
        backlogs.create(one, topic, "--keys" * has_keys)
        if has_keys:
            players["go"].run(replace(job, verb="put", count=job.keys, callers=4 * CALLERS))
        elif job.verb in ("tail", "group"):
            players["go"].run(replace(job, verb="send"))


def _width(case: Case) -> None:
    session, commands = case.session, _commands(case)
    commands |= {name: libraries.peer_commands(session, name, _chosen(session))
                 for name in PEER_VERBS if name in session.peers}
    with contextlib.ExitStack() as stack:
        players = []
        for shift, (system, own) in zip(PORT_SHIFTS, commands.items(), strict=False):
            with session.attempt(case.row(system)):
                # Kafka's ports are apart from those of the others.
                one = case.started(system, port_shift=0 if system == "kafka" else shift)
                started = _players(stack.enter_context(one), own)
                _fill(started)
                players += [started[library] for library in _chosen(session) if library in started]
        # The kernel would otherwise write the backlogs during the first round.
        os.sync()
        players.sort(key=lambda player: list(LIBRARIES).index(player.library))
        # The writes come last, because they leave work behind.
        for verb in sorted(session.options.verbs, key=("wait", "put", "send").__contains__):
            for size in sizes_of(verb):
                _turns(session, f"{verb}_{size}", [
                    (player, _first_job(session, verb, size, player.library))
                    for player in players if verb in verbs_of(player.one.cluster.name)])


def _turns(session: Session, kind: str, jobs: Sequence[tuple[Player, Job]]) -> None:
    def attempt(player: Player) -> contextlib.AbstractContextManager[None]:
        return session.attempt(f"{player.one.row}, {player.library}, {kind}")

    ready = []
    for player, job in jobs:
        with attempt(player):
            ready.append((player, player.warm_up(job)))
    for player, job in session.turns(ready):
        with attempt(player):
            player.note(kind, player.run(job))


def _crowd(case: Case) -> None:
    commands = _commands(case)
    job = Job("put", "t", 8 * MANY_CALLERS, MANY_CALLERS, 8 * MANY_CALLERS)
    with case.side_by_side(*case.side_names, t="--keys") as clusters:
        players = [player for one in clusters for player in _players(one, {
            library: command for library, command in commands[one.cluster.name].items()
            if library in CROWDED}).values()]
        players.sort(key=lambda player: player.library)
        # The Puts store the keys of the Gets.
        for verb in ("put", "get"):
            _turns(case.session, f"crowd_{verb}",
                   [(player, replace(job, verb=verb)) for player in players])


def _pause(one: KeyCluster, commands: dict[str, list[object]]) -> None:
    """All libraries meet the same outage, after enough calls to have learned the leader."""
    players = _players(one, commands).values()
    backlogs.create(one, "t", "--keys")
    job = Job("outage", "t", CALLED_KEYS, 4, CALLED_KEYS, 100)
    for verb in ("put", "get", "outage"):
        step = replace(job, verb=verb)
        for player in players:
            step.order(player.process)
        if verb == "outage":
            # The job lasts a second without the outage.
            time.sleep(random.uniform(0.1, 0.5))
            one.cluster.nodes[NODES[0]].popen.send_signal(signal.SIGSTOP)
        runs = [step.result(player.process) for player in players]
    for player, run in zip(players, runs, strict=True):
        player.note("pause", run)


def _pauses(case: Case) -> None:
    """Each outage has a new cluster, as in the run `kills`."""
    commands = _commands(case)
    for side in case.session.turns(case.side_names):
        with case.session.attempt(case.row(side)), case.started(side) as one:
            _pause(one, commands[side])


CASES = {"width": _width, "kv-crowd": _crowd, "kv-pause": _pauses}


def run(session: Session) -> None:
    run_cases(session, "libraries", CASES)
