"""The tables of the run `history`."""

from collections.abc import Callable, Iterator, Sequence
from statistics import fmean, median

from history import MISSED_WRITES, TOPICS, UNDONE_BYTES
from keys import MANY_CALLERS
from processes import Run
from tables import RATE, cell, figure, number, of_kind, table

# A label, a kind of run, its figure, the digits, and how its rounds combine. Compactions and timers
# hit only some rounds, so a median would miss them.
_ROWS: list[tuple[str, str, str, int, Callable[[list[float]], float]]] = [
    (f"Puts/s, {MANY_CALLERS} callers", "put", RATE, 0, median),
    (f"Gets/s, {MANY_CALLERS} callers", "get", RATE, 0, median),
    ("bytes that compaction writes for each Put", "compaction", "bytes", 0, fmean),
    ("kill of the leader to the first Get, ms", "failover", "ms", 0, median),
    ("first Get of a cold table, ms", "cold", "first_ms", 0, median),
    ("{partitions:,} idle partitions, % of a core per node", "idle", "percent", 2, fmean),
    (f"resets of a watcher that misses {MISSED_WRITES:,} writes", "watcher", "resets", 0, max),
]


def costs(runs: Sequence[Run]) -> list[str]:
    def rows() -> Iterator[list[str]]:
        for label, kind, name, digits, combine in _ROWS:
            sides = [of_kind(runs, f"{kind}_{side}") for side in TOPICS]
            if all(sides):
                ours, plain = (combine([figure(run, name) for run in side]) for side in sides)
                yield [label.format_map(sides[0][0]), number(ours, digits), number(plain, digits),
                       number(ours / plain if plain else None, 2)]

    return table(["", "`history.ms=1d`", "no history", "ratio"], rows())


def undo(runs: Sequence[Run]) -> list[str]:
    def row(count: int) -> list[str]:
        own = of_kind(runs, "undo", keys=count)
        ratio = median(run["seconds"] / run["import_seconds"] for run in own)
        return [f"{count:,}", cell(own, "seconds", 2), cell(own, "import_seconds", 2),
                number(ratio, 2), cell(own, "peak_mib", 0), str(len(own))]

    return table([f"deleted values of {UNDONE_BYTES} bytes", "`undo`, s", "`import`, s", "ratio",
                  "peak MiB of `undo`", "rounds"], map(row, sorted({run["keys"] for run in runs})))
