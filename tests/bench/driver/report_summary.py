"""The table of README.md. A row shows the peers whose clients work like Quorum's in that row."""

from collections.abc import Iterator, Sequence

from clusters import Etcd, Kafka, Nats
from processes import Run
from report_keys import PUTS
from runs import SILENCE_TIMEOUT_MS
from tables import NAMES, RATE, marked, median, number, of_kind, table

# The last one does not fsync, so it is no rival.
SYSTEMS = ("quorum", "etcd", "nats", "kafka", "kafka-no-fsync")
# Kafka's producer batches concurrent records. The other peers get a request for each.
UNBATCHED, BATCHED = ("quorum", "etcd", "nats"), ("quorum", "kafka", "kafka-no-fsync")
FULL_LOAD = {"outstanding": 1000, "partitions": 1}
DEFAULT_TIMEOUTS_MS = {"quorum": SILENCE_TIMEOUT_MS, "etcd": Etcd.timeout_ms,
                       "nats": Nats.timeout_ms, "kafka": Kafka.timeout_ms}


def _row(label: str, runs: Sequence[Run], name: str) -> Iterator[list[str]]:
    groups = [[run for run in runs if run["system"] == system] for system in SYSTEMS]
    ours, *theirs = (median(group, name) if group else None for group in groups)
    if ours is not None:
        yield [label, marked(ours, theirs[:-1], name, 0), *(number(one, 0) for one in theirs)]


def _writers(runs: Sequence[Run], client: str, systems: Sequence[str], **load: int) -> list[Run]:
    return [run for run in of_kind(runs, "writers", **load) if run["system"] in systems
            and (run["system"] != "quorum" or run["load"]["client"] == client)]


def _rows(runs: Sequence[Run]) -> Iterator[list[str]]:
    if of_kind(runs, PUTS.kind):
        yield [PUTS.title(runs), *PUTS.cells(runs), "", "", ""]
    yield from _row("records/s, 1,000 callers, a call each",
                    _writers(runs, "append", UNBATCHED, **FULL_LOAD), RATE)
    for label, load in (("1,000 outstanding", FULL_LOAD),
                        ("1,000 partitions", {"partitions": 1000})):
        yield from _row(f"Producer records/s, {label}",
                        _writers(runs, "producer", BATCHED, **load), RATE)
    for frozen, what in ((False, "process"), (True, "machine")):
        gaps = [run for run in of_kind(runs, "gap", frozen=frozen)
                if run["timeout_ms"] == DEFAULT_TIMEOUTS_MS.get(run["system"])]
        yield from _row(f"failover if the {what} dies, ms", gaps, "next_commit_ms")


def lines(runs: Sequence[Run]) -> list[str]:
    return table(["", *(NAMES[system] for system in SYSTEMS)], _rows(runs))
