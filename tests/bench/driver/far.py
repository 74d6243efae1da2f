"""The run `far`: commits between regions.

The floor of a commit is one round trip plus one fsync. Kafka is left out, because each of its
clusters needs a minute of warm-up.
"""

import contextlib
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, replace

import clients
import libraries
from clusters import Load
from far_clusters import PARTITIONS, Delays, Far, far_clusters
from processes import Failure, Run
from producer_cases import PACED, RTT_MS
from session import Session

FSYNC_MS = 2
# The case `traffic` counts the bytes between the nodes.
CASES = {"hot": PACED, "open": replace(PACED, partitions=PARTITIONS), "traffic": PACED}


def checked(run: Run, delays: Delays) -> Run:
    if clients.checked(run)["min_ms"] < delays.rtt_ms + delays.fsync_ms:
        raise Failure(f"a commit took only {run['min_ms']:.2f} ms, so it has not waited for a "
                      f"round trip of {delays.rtt_ms} ms and an fsync of {delays.fsync_ms} ms")
    return run


@contextlib.contextmanager
def _started(session: Session, clusters: Sequence[Far],
             loads: Sequence[Load]) -> Iterator[list[Far]]:
    """Yields the clusters that could be started, with their topics and their clients ready. They
    start together, because they mostly wait for elections."""
    def start(cluster: Far) -> bool:
        with session.attempt(f"far, start of {cluster.name}"):
            stack.enter_context(cluster).create()
            # A load without a length only opens its partitions.
            for load in loads:
                cluster.load(replace(load, outstanding=load.partitions), 0, 0)
            return True
        return False

    with contextlib.ExitStack() as stack:
        with ThreadPoolExecutor() as pool:
            ready = list(pool.map(start, clusters))
        yield [cluster for cluster, is_ready in zip(clusters, ready, strict=True) if is_ready]


def _measure(session: Session, cluster: Far, name: str) -> Run:
    options, before = session.options, cluster.link_bytes()
    # The bytes of a warm-up would count without its calls.
    warmup = 0 if name == "traffic" else max(options.warmup, 4 * RTT_MS / 1000)
    run = checked(cluster.load(CASES[name], warmup, options.seconds), cluster.delays)
    return run | {"run": "far", "case": name, "load": asdict(CASES[name]),
                  "bytes": (cluster.link_bytes() - before) / run["calls"]}


def far(session: Session) -> None:
    tools = session.place.folder
    libraries.build_slow_link(session)
    libraries.build_file("tests/bench/slow_sync.go", tools / "slow_sync")
    libraries.build_module("client_load", tools / "client_load")
    names = [name for name in CASES if name in session.options.cases]
    with _started(session, far_clusters(session, Delays(RTT_MS, FSYNC_MS, tools)),
                  [CASES[name] for name in names]) as clusters:
        for name in names:
            for cluster in session.turns([one for one in clusters
                                          if (name, one.name) != ("traffic", "nats")]):
                with session.attempt(f"far, {name}, {cluster.name}"):
                    session.note(f"far {name}", cluster.name, _measure(session, cluster, name))
