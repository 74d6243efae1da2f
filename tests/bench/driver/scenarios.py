"""The runs that measure Quorum alone. They take long, so they run only on request."""

import random
import tempfile
import time
from pathlib import Path

from clusters import NODES, OPEN_CALLS_MAX, Quorum
from processes import Failure
from runs import kill_leader
from session import Session


def _quorum(session: Session, *environment: str) -> Quorum:
    return Quorum(session.sides[0], session.place, environment)


def idle(session: Session) -> None:
    options = session.options
    topic = {"topic": "idle", "partitions": options.partitions}
    with _quorum(session) as cluster:
        session.note("idle", "quorum", cluster.run(
            "idle", settle_seconds=options.settle, seconds=2 * options.settle,
            sync_counters="quorum_fsyncs_total", **topic))
        for node in NODES[:options.rounds]:
            session.note("idle", "quorum", cluster.run("failover", victim=node, **topic))
            cluster.start(node)
            cluster.await_ready(node)
            time.sleep(2)
        for _ in range(options.kills or 8):
            kill_leader(session, cluster, "idle", **topic)


def relayed(session: Session) -> None:
    """The appends go to three partitions, so that each node leads one. Four seconds have the 1,000
    calls that a p99 needs."""
    options = session.options
    for _ in session.turns(["quorum"]):
        with _quorum(session) as cluster:
            session.note("relayed", "quorum", cluster.run(
                "relayed", tails=options.many * 4 // 5, partitions=3, outstanding=OPEN_CALLS_MAX,
                rate=300, seconds=min(4, options.settle)))


def busy(session: Session) -> None:
    """The followers sync most of the time, and have no Fetch at the leader then. The load runs for
    a random time, so that the kills hit every phase of a sync."""
    library = session.options.bin / "tests/integration/harness/libstuck_sync.so"
    if not library.exists():
        raise Failure(f"there is no {library}")
    with tempfile.NamedTemporaryFile(dir=session.place.folder) as delay:
        Path(delay.name).write_text("10\n")
        environment = (f"LD_PRELOAD={library.resolve()}", f"QUORUM_TEST_STUCK={delay.name}")
        with _quorum(session, *environment) as cluster:
            for _ in range(session.options.kills or 100):
                kill_leader(session, cluster, "busy", busy_ms=random.randrange(300, 400))


def compact(session: Session) -> None:
    updates, segment_bytes = (100_000, 1 << 20) if session.options.quick else (5_000_000, 0)
    with _quorum(session) as cluster:
        run = cluster.scenario("compact", updates=updates, segment_bytes=segment_bytes)
    session.note("compact", "quorum", run)
    if not all(run["same_table"].values()):
        raise Failure(f"the readers have different tables: {run['same_table']}")


def space(session: Session) -> None:
    records, seconds = (50_000, 20) if session.options.quick else (4_000_000, 60)
    for shared in ("false", "true"):
        with _quorum(session) as cluster:
            session.note("space", "quorum", cluster.scenario(
                "space", updates=records, settle_seconds=session.options.settle, seconds=seconds,
                shared=shared))


def install(session: Session) -> None:
    options = session.options
    for _ in session.turns(["quorum"]):
        with _quorum(session) as cluster:
            session.note("install", "quorum", cluster.scenario(
                "install", partitions=50 if options.quick else options.partitions,
                settle_seconds=options.settle, seconds=2 * options.settle, rate=options.rate))


def _stop(cluster: Quorum) -> None:
    """Signals all nodes before it waits, so that none waits for a successor that has ended."""
    for node in cluster.nodes.values():
        node.popen.terminate()
    for node in cluster.nodes.values():
        node.popen.wait()


def catalog(session: Session) -> None:
    """Starts two clusters in turns. One has had ten topics, and the other one many."""
    options = session.options
    topics = 100 if options.quick else options.many
    if topics <= 10:
        raise Failure("--many must be above 10 for the run catalog")

    def fill(cluster: Quorum, count: int) -> tuple[Quorum, int]:
        run = cluster.scenario("topics", topics=count, settle_seconds=3 * options.settle)
        session.note("catalog", "quorum", run)
        _stop(cluster)
        return cluster, count

    with _quorum(session) as small:
        players = [fill(small, 10)]
        with _quorum(session) as large:
            players.append(fill(large, topics))
            for cluster, count in session.turns(players, options.starts):
                session.note("catalog", "quorum", cluster.scenario("start", topics=count))
                cluster.nodes[1].kill()
                # The others elect their leaders meanwhile.
                time.sleep(1)
                session.note("catalog", "quorum", cluster.scenario("start", topics=count, nodes=1))
                _stop(cluster)


def voters(session: Session) -> None:
    for _ in session.turns(["quorum"]):
        with _quorum(session) as cluster:
            for node in (4, 5):
                cluster.start(node)
                cluster.await_ready(node)
            session.note("voters", "quorum", cluster.run(
                "voters", addresses=cluster.addresses(0, (*NODES, 4, 5)),
                settle_seconds=session.options.settle / 5))
