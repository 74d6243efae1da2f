"""The table of aims. Each row is a ratio of two figures that one start has measured."""

import statistics
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from processes import Run
from tables import best, load_name, median, of_kind, percentile, table

# The aim for the rate of Quorum's best client, as a multiple of the best peer's, by the calls that
# are outstanding and the records in a call.
BEST_CLIENT = {(1, 1): 1.5, (16, 1): 3, (100, 1): 3.4, (1000, 1): 2.5,
               (1, 100): 2.4, (16, 100): 1.7}
PLAIN_APPEND = {1: 1.3, 16: 1.3}
BEHIND_MS_MAX = 250


@dataclass(frozen=True)
class Aim:
    what: str
    ours: float
    theirs: float
    # The name of the figure `theirs`.
    whose: str
    limit: float
    at_least: bool = True
    digits: int = 0
    # The reason why the aim is missed, regardless of the ratio.
    flaw: str = ""

    def row(self) -> list[str]:
        ratio = self.ours / self.theirs if self.theirs > 0 else float("nan")
        met = ratio >= self.limit if self.at_least else ratio <= self.limit
        verdict = f"MISSED: {self.flaw}" if self.flaw else "met" if met else "MISSED"
        # A ratio that misses its aim must not look equal to it.
        digits = 2 if met or round(ratio, 2) != self.limit else 4
        return [self.what, f"{self.ours:,.{self.digits}f}",
                f"{self.theirs:,.{self.digits}f} ({self.whose})", f"{ratio:.{digits}f}",
                f"{'≥' if self.at_least else '≤'} {self.limit}", verdict]


def _of_peers(runs: Sequence[Run]) -> Iterator[Aim]:
    for (outstanding, records), limit in BEST_CLIENT.items():
        loads = of_kind(runs, "load", outstanding=outstanding, records=records)
        ours = best(of_kind(loads, "load", system="quorum"))
        theirs = best(of_kind(loads, "load", client="own"))
        if ours and theirs:
            batches = f", batches of {records}" if records > 1 else ""
            yield Aim(f"records/s, best client, {outstanding:,} outstanding{batches}", ours[0],
                      *theirs, limit)
    for outstanding, limit in PLAIN_APPEND.items():
        loads = of_kind(runs, "load", outstanding=outstanding, records=1)
        ours = best(of_kind(loads, "load", client="append"))
        theirs = best(of_kind(loads, "load", system="nats"))
        if ours and theirs:
            yield Aim(f"records/s, plain Append, {outstanding} outstanding", ours[0],
                      *theirs, limit)
    ours = best(of_kind(runs, "load", system="quorum", outstanding=1, records=1), "p50_ms")
    if ours and (floors := of_kind(runs, "floor")):
        floor = 2 * median(floors, "call_ms") + median(floors, "sync_ms")
        yield Aim("p50 ms, best client, 1 outstanding", ours[0], floor, "floor", 1.7, False, 2)


def _of_tails(runs: Sequence[Run]) -> Iterator[Aim]:
    for outstanding in (1, 16):
        ours = of_kind(runs, "tails", system="quorum", outstanding=outstanding)
        alone = of_kind(ours, "tails", tails=0)
        if alone and (beside := [run for run in ours if run["load"]["tails"]]):
            behind = median(beside, "behind_max_ms")
            yield Aim(f"records/s, {load_name(beside[0]['load'])} at most {behind:,.0f} ms behind",
                      median(beside, "records_per_second"), median(alone, "records_per_second"),
                      "no tails", 0.35,
                      flaw=f"over {BEHIND_MS_MAX} ms" if behind > BEHIND_MS_MAX else "")


def idle_percent(runs: Sequence[Run]) -> float:
    return 100 * statistics.fmean(share for run in runs for share in run["cpu_share_by_node"])


def replica_kib(runs: Sequence[Run]) -> float:
    return statistics.fmean(
        (full - empty) * 1024 / run["partitions"] for run in runs
        for full, empty in zip(run["rss_mib_by_node"], run["rss_mib_by_node_empty"], strict=True))


def _of_other_programs(runs: Sequence[Run]) -> Iterator[Aim]:
    # The kind of run, the figure, its text, and the last three fields of its Aim.
    rows: list[tuple[str, Callable[[Sequence[Run]], float], str, float, bool, int]] = [
        ("spread", lambda side: (best(side) or (0, ""))[0],
         "records/s, best client, {partitions:,} active partitions", 3, True, 0),
        ("catchup", lambda side: median(side, "mib_per_second"), "MiB/s of a catch-up", 2, True, 0),
        ("ready", lambda side: median(side, "seconds"),
         "s until ready after `kill -9`, {partitions:,} partitions", 0.6, False, 2),
        ("gap", lambda side: percentile([run["next_commit_ms"] for run in side], 0.5),
         "ms from `kill -9` to the next commit", 1, False, 0),
        ("many", idle_percent, "% of a core a node, {partitions:,} idle partitions", 1, False, 2),
        ("many", replica_kib, "KiB an idle replica", 1, False, 1),
    ]
    runs = [run for run in runs if run["row"] != "idle"]
    for kind, figure, text, limit, at_least, digits in rows:
        ours, theirs = (of_kind(runs, kind, system=side) for side in ("quorum", "against"))
        if ours and theirs:
            yield Aim(text.format_map(ours[0] | ours[0].get("load", {})), figure(ours),
                      figure(theirs), theirs[0]["facts"]["against"], limit, at_least, digits)


def lines(runs: Sequence[Run]) -> list[str]:
    aims = [*_of_peers(runs), *_of_tails(runs), *_of_other_programs(runs)]
    return table(["figure", "Quorum", "beside", "ratio", "aim", ""], (aim.row() for aim in aims))
