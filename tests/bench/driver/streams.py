"""The run `streams`: the rates and the bytes of JSON events and of random values, and the read of a
backlog, beside Kafka.

Each turn of a write has a new cluster, because a heavy load leaves work behind.
"""

import itertools
import os
from collections.abc import Callable
from dataclasses import asdict
from functools import partial
from pathlib import Path

import backlogs
import libraries
import values
import writers
from backlogs import VALUE_BYTES, Backlog
from clients import checked
from clusters import NODES, Cluster, Kafka, Load
from jobs import Job
from key_cluster import Case, run_cases
from processes import Run, written_bytes
from session import Session

DEEP = Load(outstanding=128, records=100)
PARTITIONS = 12
INTERVAL_SECONDS = 1
CODECS = ("lz4", "zstd")
# Longer, it would only fill the disk.
KAFKA_WARMUP_MAX = 60


def _events(session: Session) -> Path:
    return session.place.folder / "events"


def _compressed(work: Callable[[Case], None], case: Case) -> None:
    """Only events gain by it, and Kafka's producer compresses them too."""
    case.flags = ("--compress-batches=true",)
    work(case)


def _rate(has_events: bool, case: Case) -> None:
    session = case.session
    for side in session.turns(case.sides):
        with session.attempt(case.row(side.name)), case.started(side.name) as one:
            backlogs.create(one, "t")
            one.note("write", backlogs.append(
                one.cluster, _events(session) if has_events else VALUE_BYTES, DEEP,
                writers.WARMUP_SECONDS, session.options.seconds))


def _written(cluster: Cluster) -> int:
    return sum(written_bytes(node.pid) for node in cluster.nodes.values())


def _size(folder: Path, *suffixes: str) -> int:
    return sum(file.stat().st_size for file in folder.rglob("*") if file.suffix in suffixes)


def _event_bytes(case: Case) -> None:
    session = case.session
    for side in session.turns(case.sides, min(3, session.options.rounds)):
        with case.started(side.name) as one:
            cluster = one.cluster
            backlogs.create(one, "t")
            written = _written(cluster)
            records = backlogs.fill(cluster, _events(session), session.options.records // 2)
            written = _written(cluster) - written
            # A start moves the records that were only in the WAL into their final files.
            for node in NODES:
                cluster.start(node)
            for node in NODES:
                cluster.await_ready(node)
            case.note(side.name, "bytes", {
                "disk": _size(cluster.folder / "quorum1", ".sst", ".blob") / records,
                "written": (written + _written(cluster)) / records})


def _backlog(partitions: int, case: Case) -> None:
    session = case.session
    readers: dict[str, Callable[[Backlog], Run]] = {
        "tail": Backlog.tail, "go": lambda backlog: backlog.go(0),
        "go_interval": lambda backlog: backlog.go(INTERVAL_SECONDS)}
    with backlogs.filled(case, session.options.records, partitions) as sides:
        for backlog in sides if "java" in session.options.libraries else ():
            backlog.start_java(libraries.command(
                session, "java", libraries.tree_of(session, backlog.side), backlog.side.name))
            # These reads compile its code.
            for _ in range(1 if session.options.quick else 2):
                backlog.java(0)
            readers["java_interval"] = lambda backlog: backlog.java(INTERVAL_SECONDS)
        for kind, backlog in session.turns(list(itertools.product(readers, sides))):
            with session.attempt(f"{backlog.one.row}, {kind}"):
                backlog.one.note(kind, readers[kind](backlog))


def _kafka_rate(kafka: Kafka, codecs: dict[str, str], case: Case) -> None:
    session, tunings = case.session, {}
    for codec, kafka.more_settings in codecs.items():
        tunings[codec] = writers.tune(session, kafka, DEEP)
    for codec in session.turns(list(codecs)):
        kafka.more_settings, kafka.tuning = codecs[codec], tunings[codec]
        run = checked(kafka.load(DEEP, writers.WARMUP_SECONDS, session.options.seconds))
        case.note("kafka", "write", run | {"codec": codec, "load": asdict(DEEP)})


def _kafka_fill(kafka: Kafka, records: int, partitions: int, settings: str = "") -> str:
    """Returns the new topic."""
    return str(kafka.order(f"fill {records} {partitions} batch.size=524288 {settings}")["topic"])


def _kafka_bytes(kafka: Kafka, settings: str, case: Case) -> None:
    records = case.session.options.records // 2
    for _ in case.session.turns([kafka], min(3, case.session.options.rounds)):
        written = _written(kafka)
        topic = _kafka_fill(kafka, records, 1, settings)
        case.note("kafka", "bytes", {
            "disk": _size(kafka.folder / f"1/{topic}-0", ".log") / records,
            "written": (_written(kafka) - written) / records})


def _kafka_backlog(kafka: Kafka, partitions: int, case: Case) -> None:
    records = case.session.options.records
    topic, groups = _kafka_fill(kafka, records, partitions), itertools.count()
    intervals = {"group": 0, "group_interval": INTERVAL_SECONDS}

    def read(kind: str) -> Run:
        return Job("group", topic, records, group=f"{topic}-{next(groups)}",
                   interval=intervals[kind]).run(kafka.client())

    for kind in [*intervals] * (1 if case.session.options.quick else 2):
        read(kind)
    for kind in case.session.turns(list(intervals)):
        case.note("kafka", kind, read(kind))


def _kafka(session: Session) -> None:
    """One cluster serves all cases, because a new one would have to warm up again."""
    kafka = Kafka("kafka", session.peers["kafka"], session.place)
    codecs = {codec: f"events={_events(session)} compression.type={codec}" for codec in CODECS}
    cases = {"events": partial(_kafka_rate, kafka, codecs),
             "event-bytes": partial(_kafka_bytes, kafka, codecs["zstd"]),
             "one-backlog": partial(_kafka_backlog, kafka, 1),
             "wide-backlog": partial(_kafka_backlog, kafka, PARTITIONS),
             "random": partial(_kafka_rate, kafka, {"none": ""})}
    if cases.keys().isdisjoint(session.options.cases):
        return
    with session.attempt("streams, kafka"), kafka:
        seconds = min(KAFKA_WARMUP_MAX, session.options.kafka_warmup) / len(codecs) / 2
        # Small requests compile the brokers' code soonest.
        for load in (Load(Kafka.NO_FSYNC, 16), DEEP):
            for kafka.more_settings in codecs.values():
                kafka.load(load, 0, max(2, seconds))
        run_cases(session, "streams", cases)
    os.sync()


CASES: dict[str, Callable[[Case], None]] = {
    "events": partial(_compressed, partial(_rate, True)), "random": partial(_rate, False),
    "event-bytes": partial(_compressed, _event_bytes),
    "one-backlog": partial(_backlog, 1), "wide-backlog": partial(_backlog, PARTITIONS)}


def streams(session: Session) -> None:
    values.write_events(session.place.folder)
    if "quorum" in session.options.systems:
        backlogs.build(session)
        run_cases(session, "streams", CASES)
    if "kafka" in session.peers:
        _kafka(session)
