"""The table of the run `consumers`."""

from collections.abc import Iterator, Sequence

from processes import Run
from tables import marked, median, number, of_kind, spread, table

PAUSES = {"takeover": "`kill -9` of a member to its successor's first batches, ms",
          "silent_node": "longest pause of a member whose node goes silent, ms"}
READERS = {"go": "Go's `Consume`", "quorumctl": "`quorumctl consume --batch=1000 -- cat`"}


def _backlog(runs: Sequence[Run], reader: str) -> Iterator[list[str]]:
    groups = [of_kind(runs, f"{reader}_{way}", system=system) for way, system in (
        ("consume", "quorum"), ("tail", "quorum"), ("consume", "nats"))]
    ours, tail, nats = (median(group, "seconds") if group else None for group in groups)
    if ours or nats:
        records = (groups[0] or groups[2])[0]["records"]
        yield [f"{READERS[reader]} reads {records:,} records, s",
               marked(ours, [nats], "seconds", 2), number(nats, 2)]
    if ours and tail:
        yield [f"the same / a plain tail's {tail:.2f} s", number(ours / tail, 2), "-"]


def _rows(runs: Sequence[Run]) -> Iterator[list[str]]:
    for kind, title in PAUSES.items():
        if own := of_kind(runs, kind):
            yield [title, spread(own, "ms"), "-"]
    for reader in READERS:
        yield from _backlog(runs, reader)
    for records in sorted({run["records"] for run in of_kind(runs, "stuck")}):
        yield [f"MiB of a member with stuck handlers, {records:,} records behind",
               spread(of_kind(runs, "stuck", records=records), "mib"), "-"]


def lines(runs: Sequence[Run]) -> list[str]:
    return table(["", "Quorum", "JetStream"], _rows(runs))
