"""The run `far`: commits and catch-up between zones or regions.

The floor of a commit is one round trip plus one fsync. Kafka is left out, because each of its
clusters needs a minute of warm-up.
"""

import contextlib
import math
import socket
import statistics
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, replace
from pathlib import Path

import lead
import libraries
from clusters import NODES, OPEN_CALLS_MAX, Cluster, Load
from far_cases import BULK_RATE, BULK_VALUE_BYTES, COMMITS, RATES, Case
from far_clusters import PARTITIONS, Delays, Far, NarrowQuorum, far_clusters
from processes import Failure, Run
from session import Session

VALUE_BYTES = 256
# Below this round-trip time, a load gets enough calls in half the time. The cases about
# bandwidth are left out there, because the round trip does not limit them.
NEAR_MS = 10
LAG_RECORDS = 160
# The lag then takes 4 s at this bandwidth.
NARROW_VALUE_BYTES, NARROW_BYTES_PER_SECOND = 3125, 1e6 / 8
# A tenth of the lag, so that a leader reads from its disk.
CATCH_UP_FLAGS = ("--cache-bytes=4MiB",)


class _Floor(Cluster):
    """Measures both delays through the same programs that slow the nodes down."""

    def set_up(self) -> None:
        """It has no nodes."""

    def round_trip_ms(self, delays: Delays) -> float:
        base = self.place.base_port
        with (socket.create_server(("127.0.0.1", base)) as listener,
              delays.start_link(self, [f"{self.address(14)}={self.address(0)}"]),
              socket.create_connection(("127.0.0.1", base + 14), 30) as near):
            listener.settimeout(30)
            with listener.accept()[0] as echo:
                echo.settimeout(30)
                times = []
                for _ in range(max(5, 100 // delays.rtt_ms)):
                    began = time.monotonic()
                    near.sendall(b"x")
                    echo.sendall(echo.recv(1))
                    near.recv(1)
                    times.append(1000 * (time.monotonic() - began))
        return statistics.median(times)

    def sync_ms(self, delays: Delays) -> float:
        command = [sys.executable, "-B", Path(__file__).with_name("time_fsync.py"), self.folder]
        with self.spawn("fsync", delays.with_slow_syncs(command), True) as timer:
            return float(timer.hear(self.silence_max))


def _note(session: Session, delays: Delays, case: str, system: str, run: Run, text: str) -> None:
    run |= {"case": case, "rtt_ms": delays.rtt_ms, "fsync_ms": delays.fsync_ms}
    # A part of its own has one round-trip time, so a later one replaces it.
    session.note(run.get("part", f"far {delays.rtt_ms} ms {case}"), system, run, f": {text}")


def _floor(session: Session, delays: Delays) -> None:
    with _Floor("floor", session.place) as floor:
        trip = floor.round_trip_ms(delays)
        sync = floor.sync_ms(delays)
    if trip < delays.rtt_ms or sync < delays.fsync_ms:
        raise Failure(f"the delays do not apply: a round trip takes {trip:.2f} ms, and an fsync "
                      f"{sync:.2f} ms")
    _note(session, delays, "floor", "floors", {"run": "far_floor", "trip_ms": trip,
                                               "sync_ms": sync}, f"{trip:.2f} + {sync:.2f} ms")


def checked(run: Run, delays: Delays) -> Run:
    if run["errors"] or not run["calls"]:
        raise Failure(f"{run['calls']} calls succeeded, and {run['errors']} failed: "
                      f"{run['first_error']}")
    if run["min_ms"] < delays.rtt_ms + delays.fsync_ms:
        raise Failure(f"a commit took only {run['min_ms']:.2f} ms, so it has not waited for a "
                      f"round trip of {delays.rtt_ms} ms and an fsync of {delays.fsync_ms} ms")
    return run


def _write_bulk(cluster: Far, records: int, value_bytes: int = BULK_VALUE_BYTES) -> None:
    """Writes so many large records as fast as it can."""
    load = Load(outstanding=12, rate=1000)
    client = cluster.order(value_bytes, "bulk", load, 0, records / load.rate)
    checked(cluster.follow(client), cluster.delays)


def _commit(cluster: Far, case: Case, warmup: float, seconds: float) -> Run:
    bulk = None
    if case.beside_bulk:
        load = Load(outstanding=OPEN_CALLS_MAX, rate=BULK_RATE)
        bulk = cluster.order(BULK_VALUE_BYTES, "bulk", load, warmup, seconds)
    value_bytes = BULK_VALUE_BYTES if case.topic == "bulk" else VALUE_BYTES
    client = cluster.order(value_bytes, case.topic, case.load, warmup, seconds, case.pause_seconds)
    run = cluster.follow(client)
    run["mb_per_second"] = run["calls"] * value_bytes / run["seconds"] / 1e6
    if bulk:
        beside = checked(cluster.follow(bulk), cluster.delays)
        run["bulk_mb_per_second"] = beside["calls"] * BULK_VALUE_BYTES / beside["seconds"] / 1e6
    is_read = case.load.client == "read"
    return checked(run, replace(cluster.delays, fsync_ms=0) if is_read else cluster.delays)


def _takes(cluster: Far, case: Case) -> bool:
    clients = {"etcd": ("append", "read"), "nats": ("append",)}.get(cluster.name)
    return not clients or case.load.client in clients


@contextlib.contextmanager
def _started(session: Session, clusters: Sequence[Far], cases: Sequence[Case],
             has_bulk: bool) -> Iterator[list[Far]]:
    """Yields the clusters that could be started, with their topics and their clients ready. They
    start together, because they mostly wait for elections."""
    def prepare(cluster: Far) -> None:
        wanted = {case.topic for case in cases} | ({"bulk"} if has_bulk else set())
        for topic in filter(wanted.__contains__, PARTITIONS):
            cluster.create(topic)
        # A load without a length only opens its partitions.
        for case in filter(lambda one: _takes(cluster, one), cases):
            load = replace(case.load, outstanding=case.load.partitions)
            cluster.follow(cluster.order(VALUE_BYTES, case.topic, load, 0, 0))
        if has_bulk:
            _write_bulk(cluster, 1)

    def start(cluster: Far) -> bool:
        with session.attempt(f"far, {cluster.delays.rtt_ms} ms, start of {cluster.name}"):
            prepare(stack.enter_context(cluster))
            return True
        return False

    with contextlib.ExitStack() as stack:
        with ThreadPoolExecutor() as pool:
            ready = list(pool.map(start, clusters))
        yield [cluster for cluster, is_ready in zip(clusters, ready, strict=True) if is_ready]


def _commits(session: Session, delays: Delays) -> None:
    options = session.options
    known = COMMITS if delays.rtt_ms < NEAR_MS else COMMITS | RATES
    cases = {name: case for name, case in known.items() if name in options.cases}
    seconds = options.seconds / (2 if delays.rtt_ms < NEAR_MS else 1)
    warmup = max(options.warmup, 4 * delays.rtt_ms / 1000)
    if not cases:
        return
    with _started(session, far_clusters(session, delays), list(cases.values()),
                  "bulk" in cases) as clusters:
        for _ in session.turns(["floor"]):
            _floor(session, delays)
        for name, case in cases.items():
            for cluster in session.turns([one for one in clusters if _takes(one, case)]):
                with session.attempt(f"far, {delays.rtt_ms} ms, {name}, {cluster.name}"):
                    # Queues and windows need time to grow under a saturating load.
                    run = _commit(cluster, case, warmup + (name in RATES) * 0.7, seconds)
                    run |= {"run": "far", "load": asdict(case.load)}
                    _note(session, delays, name, cluster.name, run, f"p50 {run['p50_ms']:.1f} ms")


def _leave_behind(cluster: Far, away: int, value_bytes: int) -> float:
    """Kills a follower, and writes the lag. Returns the position before it."""
    others = [node for node in NODES if node != away]
    cluster.nodes[away].kill()
    before = max(map(cluster.position, others))
    running = cluster.nodes.pop(away)
    try:
        _write_bulk(cluster, LAG_RECORDS, value_bytes)
    finally:
        cluster.nodes[away] = running
    # A leader applies a record, or updates its metrics, a moment after the commit.
    deadline = time.monotonic() + lead.WAIT_SECONDS
    while max(map(cluster.position, others)) < before + LAG_RECORDS:
        if time.monotonic() > deadline:
            raise Failure("the leader's status page does not show the new records")
        time.sleep(0.02)
    return before


def _catch_up_seconds(cluster: Far, away: int, before: float) -> float:
    """The time begins when the restarted follower was last seen without new records."""
    deadline = time.monotonic() + lead.WAIT_SECONDS
    cluster.start(away)
    began = asked = time.monotonic()
    copying = False
    while (position := cluster.position(away)) < before + LAG_RECORDS:
        # A failed status request gives 0, also in the middle of the copy.
        copying = copying or position > before
        if not copying:
            began = asked
        if asked > deadline:
            raise cluster.nodes[away].failure("has not caught up")
        time.sleep(0.02)
        asked = time.monotonic()
    return time.monotonic() - began


def _catch_ups(session: Session, delays: Delays) -> None:
    megabytes = LAG_RECORDS * BULK_VALUE_BYTES / 1e6
    with _started(session, far_clusters(session, delays, CATCH_UP_FLAGS), [], True) as clusters:
        for cluster in session.turns(clusters):
            with session.attempt(f"far, {delays.rtt_ms} ms, catchup, {cluster.name}"):
                away = cluster.follower()
                before = _leave_behind(cluster, away, BULK_VALUE_BYTES)
                rate = megabytes / _catch_up_seconds(cluster, away, before)
                cluster.await_ready(away)
                _note(session, delays, "catchup", cluster.name,
                      {"run": "far_catchup", "mb_per_second": rate}, f"{rate:.0f} MB/s")


def _narrow_catch_ups(session: Session, delays: Delays) -> None:
    """The time includes the follower's start, because one response may hold much of the lag."""
    sides = [cluster for cluster in far_clusters(session, delays, quorum=NarrowQuorum)
             if isinstance(cluster, NarrowQuorum)]
    with _started(session, sides, [], True) as started:
        for cluster in session.turns([side for side in sides if side in started]):
            with session.attempt(f"far, {delays.rtt_ms} ms, narrow, {cluster.name}"):
                away = cluster.follower()
                cluster.proxy.bytes_per_second = math.inf
                before = _leave_behind(cluster, away, NARROW_VALUE_BYTES)
                cluster.proxy.bytes_per_second = NARROW_BYTES_PER_SECOND
                began = time.monotonic()
                _catch_up_seconds(cluster, away, before)
                rate = LAG_RECORDS * NARROW_VALUE_BYTES / 1e3 / (time.monotonic() - began)
                cluster.await_ready(away)
                _note(session, delays, "narrow", cluster.name,
                      {"run": "far_catchup", "kb_per_second": rate}, f"{rate:.0f} kB/s")


def _traffic(session: Session, delays: Delays) -> None:
    case = COMMITS["hot"]
    systems = [cluster for cluster in far_clusters(session, delays) if cluster.name != "nats"]
    with _started(session, systems, [case], False) as clusters:
        for cluster in clusters:
            _commit(cluster, case, 0, 1)
        for cluster in session.turns(clusters):
            before = cluster.link_bytes()
            calls = _commit(cluster, case, 0, session.options.seconds)["calls"]
            size = (cluster.link_bytes() - before) / calls
            _note(session, delays, "traffic", cluster.name,
                  {"run": "traffic", "part": "traffic", "bytes": size}, f"{size:.0f} bytes")


def build_tools(tools: Path) -> None:
    lead.build_go("tests/integration/harness/slow_link.go", tools / "slow_link")
    lead.build_go("tests/bench/slow_sync.go", tools / "slow_sync")
    libraries.build_module("client_load", tools / "client_load")


def far(session: Session) -> None:
    options, tools = session.options, session.place.folder
    build_tools(tools)
    for rtt_ms in options.rtt_ms:
        delays = Delays(rtt_ms, options.fsync_ms, tools)
        _commits(session, delays)
        if "catchup" in options.cases:
            _catch_ups(session, delays)
        if "narrow" in options.cases and rtt_ms >= NEAR_MS:
            _narrow_catch_ups(session, delays)
    farthest = Delays(max(options.rtt_ms), options.fsync_ms, tools)
    if "traffic" in options.cases:
        _traffic(session, farthest)
