"""The runs that compare Quorum with its peers, or with other programs of Quorum."""

import contextlib
import itertools
import math
import shutil
import signal
import statistics
import time
from collections.abc import Iterator

from clusters import NODES, Cluster, Echo, Kafka, Load, Nats, Quorum
from processes import Failure, Run
from session import Session

SYNC_DELAY_MS = 100
# The default of quorumd.
SILENCE_TIMEOUT_MS = 750


def _loads(session: Session, cluster: Cluster, client: str) -> None:
    """Light loads come first, because a heavy one leaves work behind."""
    for calls, records in sorted(session.options.shapes, key=math.prod):
        session.measure("load", cluster, Load(client, calls, records), f"load {calls}x{records}")


def _floor(session: Session) -> None:
    generator, seconds = session.sides[0].generator, min(1, session.options.seconds)
    with Echo(generator, session.place) as echo:
        call = echo.load(Load(), session.options.warmup, seconds)
        sync = echo.generate(generator, "fsync", seconds=seconds)
    floor = {"run": "floor", "call_ms": call["p50_ms"], "sync_ms": sync["p50_ms"]}
    session.note("load 1x1", "floors", floor)


def warm_kafka(session: Session, kafka: Cluster) -> None:
    """Kafka's code is slow until the JVM has compiled it, which takes many requests. It serves
    most of them in a given time without fsyncs."""
    session.tell("Kafka warms up")
    for share, load in ((0.3, Load(Kafka.NO_FSYNC, 16, partitions=16)),
                        (0.15, Load("", 16, partitions=16)), (0.3, Load(Kafka.NO_FSYNC)),
                        (0.1, Load("", 16, 100)), (0.15, Load("", 16))):
        kafka.load(load, 0, max(2, share * session.options.kafka_warmup))


def loads(session: Session) -> None:
    options = session.options
    players = list(session.peers)
    if "quorum" in options.systems:
        players[1:1] = ["append", "producer"]
    if "floors" in options.systems and (1, 1) in options.shapes:
        players.insert(min(2, len(players)), "floors")
    with contextlib.ExitStack() as stack:
        kafka = None
        if "kafka" in players:
            with session.attempt("kafka"), contextlib.ExitStack() as starting:
                started = starting.enter_context(session.peer("kafka"))
                warm_kafka(session, started)
                # Its compilers would take CPU time from the other systems.
                started.signal(signal.SIGSTOP)
                kafka = started
                stack.push(starting.pop_all())
        for player in session.turns(players):
            with session.attempt(f"loads of {player}"):
                if player == "floors":
                    _floor(session)
                elif player in ("append", "producer"):
                    with Quorum(session.sides[0], session.place) as quorum:
                        _loads(session, quorum, player)
                elif player != "kafka":
                    with session.peer(player) as peer:
                        _loads(session, peer, "own")
                elif kafka:
                    kafka.signal(signal.SIGCONT)
                    try:
                        # The brokers' sessions have expired during the pause.
                        kafka.load(Load(), 0, 10)
                        _loads(session, kafka, "own")
                    finally:
                        kafka.signal(signal.SIGSTOP)


def _sides(session: Session, rounds: int = 0) -> Iterator[Quorum]:
    """Yields a cluster, not yet started, for each side and round."""
    return (Quorum(side, session.place) for side in session.turns(session.sides, rounds))


def pair(session: Session) -> None:
    for cluster in _sides(session):
        with session.attempt("pair"), cluster:
            for load in session.options.load:
                session.measure("pair", cluster, load, warmup=1 if load.partitions > 1 else 0)


def _kill_leader(session: Session, cluster: Cluster, row: str, timeout_ms: int, frozen: bool,
                 **flags: object) -> None:
    """Kills or freezes the leader, and starts it again."""
    if isinstance(cluster, Nats | Kafka):
        run = cluster.failover(frozen)
    else:
        run = cluster.generate(session.sides[0].generator, "gap", (), freeze=frozen, **flags)
    session.note(row, cluster.name, run | {"timeout_ms": timeout_ms, "frozen": frozen},
                 f"{', frozen' * frozen}: {run['next_commit_ms']:.0f} ms")
    cluster.start(run["victim"])
    cluster.await_ready(run["victim"])
    time.sleep(0.5)


def kills(session: Session) -> None:
    """A frozen process closes no connection, like a machine that has lost its power."""
    count = session.options.kills or 5
    # Each freeze has a new cluster, because a node that has suspected a peer suspects no other
    # for a while.
    for cluster in _sides(session, count) if "quorum" in session.options.systems else ():
        with session.attempt("freezes"), cluster:
            _kill_leader(session, cluster, "kills", SILENCE_TIMEOUT_MS, True, topic="killed")

    def fail(cluster: Cluster, row: str, times: int, frozen: bool,
             timeout_ms: int = SILENCE_TIMEOUT_MS, **flags: object) -> None:
        for _ in session.turns([cluster], times):
            _kill_leader(session, cluster, row, timeout_ms, frozen, **flags)

    for cluster in _sides(session, 1) if "quorum" in session.options.systems else ():
        with session.attempt("kills"), cluster:
            # Some failovers after a kill need a second pre-vote, so a median of few is erratic.
            fail(cluster, "kills", 3 * count, False, topic="killed")
    for peer in map(session.peer, session.peers):
        with session.attempt(row := f"kills of {peer.name}"), peer:
            for frozen in (False, True):
                fail(peer, row, count, frozen, peer.timeout_ms, system=peer.name)


def idle_costs(run: Run) -> Run:
    full, empty = (statistics.fmean(run[f"rss_mib_by_node{end}"]) for end in ("", "_empty"))
    return {"percent": 100 * statistics.fmean(run["cpu_share_by_node"]),
            "replica_kib": 1024 * (full - empty) / run["partitions"]}


def many(session: Session) -> None:
    """Measures many idle partitions, and then the start of a node after kill -9."""
    options = session.options
    for cluster in _sides(session):
        with session.attempt("many"), cluster:
            run = cluster.run("idle", topic="many", partitions=options.many,
                              settle_seconds=0.4 * options.settle, seconds=0.8 * options.settle,
                              sync_counters="quorum_fsyncs_total")
            session.note("many", cluster.name, run | idle_costs(run) | {"run": "many"})
            node = NODES[session.round % len(NODES)]
            cluster.nodes[node].kill()
            began = time.monotonic()
            cluster.start(node)
            cluster.await_ready(node)
            seconds = time.monotonic() - began
            run = {"run": "ready", "partitions": options.many, "seconds": seconds}
            session.note("many", cluster.name, run, f": ready after {seconds:.1f} s")


@contextlib.contextmanager
def _slow_syncs(cluster: Cluster, nodes: tuple[int, int]) -> Iterator[None]:
    command = ["strace", "--follow-forks", "--output=/dev/null", "--trace=fsync,fdatasync",
               f"--inject=fsync,fdatasync:delay_exit={SYNC_DELAY_MS}ms"]
    attach = [f"--attach={cluster.nodes[node].pid}" for node in nodes]
    with cluster.spawn("strace", command + attach) as strace:
        time.sleep(2)
        if strace.popen.poll() is not None:
            raise strace.failure("has ended")
        yield
        strace.popen.terminate()
        strace.popen.wait()


def syncs(session: Session) -> None:
    """Delays the syncs of two nodes, for each pair. Every majority has a node of the pair. So a
    system that waits for the syncs of a majority cannot answer sooner than the delay."""
    if not shutil.which("strace"):
        raise Failure("the run syncs needs strace")
    clusters: list[Cluster] = [session.peer(name) for name in session.peers]
    if "quorum" in session.options.systems:
        clusters.insert(0, Quorum(session.sides[0], session.place))
    for cluster in clusters:
        with session.attempt(f"syncs of {cluster.name}"), cluster:
            cluster.load(Load(), 0, 2)
            # The calls are so far apart that none waits for a sync of the one before it.
            plain = cluster.load(Load(rate=1), 1, 3)["p50_ms"]
            delayed = []
            for nodes in itertools.combinations(NODES, 2):
                with _slow_syncs(cluster, nodes):
                    delayed.append(cluster.load(Load(rate=1), 1, 3)["p50_ms"])
            session.note("syncs", cluster.name, {"run": "syncs", "delay_ms": SYNC_DELAY_MS,
                                                 "plain_ms": plain, "delayed_ms": delayed})
