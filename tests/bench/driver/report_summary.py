"""The table of README.md. A row shows the best of the peers that also fsync, and whose clients
work like Quorum's in that row."""

from collections.abc import Iterator, Sequence

from clusters import PEERS, Etcd, Kafka, Nats
from keys import MANY_CALLERS
from processes import Run
from runs import SILENCE_TIMEOUT_MS
from tables import NAMES, RATE, marked, median, number, of_kind, table

# Kafka's producer batches concurrent records. The other peers get a request for each.
UNBATCHED, BATCHED = ("quorum", "etcd", "nats"), ("quorum", "kafka")
FULL_LOAD = {"outstanding": 1000, "partitions": 1}
DEFAULT_TIMEOUTS_MS = {"quorum": SILENCE_TIMEOUT_MS, "etcd": Etcd.timeout_ms,
                       "nats": Nats.timeout_ms, "kafka": Kafka.timeout_ms}


def _row(label: str, runs: Sequence[Run], name: str) -> Iterator[list[str]]:
    figures = {system: median(group, name) for system in ("quorum", *PEERS)
               if (group := [run for run in runs if run["system"] == system])}
    if (ours := figures.pop("quorum", None)) is not None and figures:
        rival = (max if name == RATE else min)(figures, key=figures.__getitem__)
        yield [label, marked(ours, [figures[rival]], name, 0), number(figures[rival], 0),
               NAMES[rival]]


def _writers(runs: Sequence[Run], client: str, systems: Sequence[str], **load: int) -> list[Run]:
    return [run for run in of_kind(runs, "writers", **load) if run["system"] in systems
            and (run["system"] != "quorum" or run["load"]["client"] == client)]


def _rows(runs: Sequence[Run]) -> Iterator[list[str]]:
    yield from _row(f"Puts/s, {MANY_CALLERS} callers", of_kind(runs, f"put_{MANY_CALLERS}"), RATE)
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
    return table(["", "Quorum", "best rival that also fsyncs", "its name"], _rows(runs))
