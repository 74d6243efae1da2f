"""The run `groups`: consumer groups with failing and slow handlers, and the CPU time of quorumctl
on many partitions, topics and keys."""

import subprocess
from collections.abc import Callable
from functools import partial

import backlogs
import lead
import values
from backlogs import VALUE_BYTES, Backlog
from key_cluster import Case, KeyCluster, run_cases
from processes import Failure, cpu_seconds
from session import Session

FLAKY_RECORDS, SLOW_RECORDS = 200, 4000
# The cases that mostly wait, or that create many partitions, need no more.
ROUNDS_MAX = 3
OPEN_FILES = 1024
RECORDS_EACH = 3
# The topics and the keys of each cluster in `search`.
SEARCHED = {"base": (20, 10_000), "topics": (200, 10_000), "keys": (20, 100_000)}


def _flaky(case: Case) -> None:
    """--against is left out, because a pause that only grows would make it last for minutes."""
    with case.started("quorum") as one:
        backlog = Backlog(one, 1)
        backlog.records = backlogs.fill(one.cluster, VALUE_BYTES, FLAKY_RECORDS)
        rounds = min(ROUNDS_MAX, case.session.options.rounds)
        for kind, every in case.session.turns([("failing", 20), ("sound", 0)], rounds):
            one.note(kind, backlog.go(batch=1, handling=0.01, fail_every=every))


def _handler(call_ms: int, case: Case) -> None:
    options = case.session.options
    records, rounds = options.records, options.rounds
    if call_ms:
        records, rounds = 100 if options.quick else SLOW_RECORDS, min(ROUNDS_MAX, rounds)
    with backlogs.filled(case, VALUE_BYTES, records) as sides:
        for backlog in case.session.turns(sides, rounds):
            backlog.one.note("go", backlog.go(handling=call_ms / 1000))


def _many_partitions(case: Case) -> None:
    session = case.session
    program = session.place.folder / "disk_load"
    lead.build_go("tests/bench/disk_load.go", program)
    counts = {"many": session.options.partitions, "few": max(1, session.options.partitions // 10)}
    with case.side_by_side("quorum", "quorum") as clusters:
        sides = {kind: Backlog(one, counts[kind])
                 for kind, one in zip(counts, clusters, strict=True)}
        for backlog in sides.values():
            backlog.records = RECORDS_EACH * backlog.partitions
            backlog.cluster.spawn("fill", [program, "fill", backlog.cluster.address(1),
                                           backlog.partitions, RECORDS_EACH, 1, "t"]).succeed()
        for kind in session.turns(list(sides), min(ROUNDS_MAX, session.options.rounds)):
            sides[kind].one.note(kind, sides[kind].cat(1, "prlimit", f"--nofile={OPEN_FILES}"))


def _quorumctl(one: KeyCluster, line: str) -> list[str]:
    return [str(one.session.options.quorumctl), *line.split(),
            f"--bootstrap={one.cluster.addresses(0)}"]


def _prepare_search(one: KeyCluster, topics: int, keys: int) -> None:
    """The keys are in a compacted topic without a partitioner, as a group's are. So are half of
    the other topics, which the search must therefore read."""
    compact = "--config=cleanup.policy=compact"
    for topic, flags in (("t", ""), ("group", compact), ("table", compact)):
        one.create(topic, flags)
    for number in range(topics - 3):
        one.create(f"other{number}", compact * (number % 2))
    for topic, count in (("t", 1), ("table", keys)):
        done = subprocess.run(_quorumctl(one, f"append {topic} --input=json"), check=False,
                              input="".join(values.json_lines(count, 100)), text=True,
                              capture_output=True)
        if done.returncode:
            raise Failure(f"quorumctl append has failed: {done.stderr[-600:]}")
    one.cluster.spawn("consume", [*_quorumctl(one, "consume t --group=group --until-end"),
                                  "--", "cat"]).succeed()


def _search(case: Case) -> None:
    """The CPU time is that of quorumctl and of the nodes together."""
    def nodes_cpu(one: KeyCluster) -> float:
        return sum(cpu_seconds(node.pid) for node in one.cluster.nodes.values())

    scale = 4 if case.session.options.quick else 1
    with case.side_by_side(*["quorum"] * len(SEARCHED)) as started:
        clusters = dict(zip(SEARCHED, started, strict=True))
        for size, (topics, keys) in SEARCHED.items():
            _prepare_search(clusters[size], topics // scale, keys // scale)
        for verb in ("doctor", "lag"):
            for size, one in case.session.turns(list(clusters.items())):
                before = nodes_cpu(one)
                own = backlogs.cpu_of(one.cluster.spawn(verb, _quorumctl(one, verb)))
                one.note(f"{verb}_{size}", {"own_cpu_ms": 1000 * own,
                                            "cpu_ms": 1000 * (own + nodes_cpu(one) - before)})


CASES: dict[str, Callable[[Case], None]] = {
    "flaky-handler": _flaky, "quick-handler": partial(_handler, 0),
    "slow-handler": partial(_handler, 500), "many-partitions": _many_partitions, "search": _search}


def groups(session: Session) -> None:
    backlogs.build(session)
    run_cases(session, "groups", CASES)
