"""The table of README.md, with the same systems in each row."""

from collections.abc import Iterator, Sequence

from clusters import Etcd, Kafka, Nats
from processes import Run
from runs import FETCH_TIMEOUT_MS
from tables import NAMES, by_load, cell, of_kind, table

SYSTEMS = ("quorum", "etcd", "nats", "kafka", "kafka-no-fsync")
# Quorum's cell is that of the first of these clients that has run the load, not of the fastest.
PRODUCERS = {"producer": "C++", "go-producer": "Go"}
# Latency and memory are those under this load.
FULL_LOAD = {"outstanding": 1000, "partitions": 1}
DEFAULT_TIMEOUTS_MS = {"quorum": FETCH_TIMEOUT_MS, "etcd": Etcd.timeout_ms, "nats": Nats.timeout_ms,
                       "kafka": Kafka.timeout_ms}


def _writers(runs: Sequence[Run], system: str, name: str, digits: int = 0) -> str:
    own = of_kind(runs, "writers", system=system)
    if system != "quorum":
        return cell(own, name, digits) if own else "-"
    for client, language in PRODUCERS.items():
        if group := of_kind(own, "writers", client=client):
            return f"{cell(group, name, digits)} ({language})"
    return "-"


def _failover(runs: Sequence[Run], system: str, frozen: bool, timeout_ms: int = 0) -> str:
    gaps = of_kind(runs, "gap", system=system, frozen=frozen,
                   timeout_ms=timeout_ms or DEFAULT_TIMEOUTS_MS.get(system))
    return cell(gaps, "next_commit_ms", 0) if gaps else "-"


def _rows(runs: Sequence[Run]) -> Iterator[list[str]]:
    for label, loads in by_load(of_kind(runs, "writers")).items():
        yield [f"records/s, {label}",
               *(_writers(loads, system, "records_per_second") for system in SYSTEMS)]
    for label, loads in by_load(of_kind(runs, "writers", **FULL_LOAD)).items():
        for what, name, digits in (("p99 ms", "p99_ms", 1), ("MiB per node", "rss_mib", 0)):
            yield [f"{what}, {label}", *(_writers(loads, one, name, digits) for one in SYSTEMS)]
    for frozen, what in ((False, "process"), (True, "machine")):
        if of_kind(runs, "gap", frozen=frozen):
            yield [f"failover in ms, if the {what} dies",
                   *(_failover(runs, system, frozen) for system in SYSTEMS)]
    if of_kind(runs, "gap", system="etcd", frozen=True, timeout_ms=FETCH_TIMEOUT_MS):
        yield [f"the same with equal timeouts of {FETCH_TIMEOUT_MS / 1000:g} s",
               *(_failover(runs, system, True, FETCH_TIMEOUT_MS) for system in SYSTEMS)]


def lines(runs: Sequence[Run]) -> list[str]:
    """Has no lines unless both runs were made, so that --save never drops the rows of one."""
    if not of_kind(runs, "writers") or not of_kind(runs, "gap"):
        return []
    return table(["", *(NAMES[system] for system in SYSTEMS)], _rows(runs))
