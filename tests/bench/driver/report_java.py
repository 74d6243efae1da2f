"""The section of the report for the run `java`."""

from collections.abc import Iterator, Sequence

from processes import Run
from tables import by_load, median, of_kind, table


def _row(label: str, runs: Sequence[Run], figure: str) -> Iterator[list[str]]:
    sides = [[run for run in runs if run["language"] == one] for one in ("java", "go")]
    if all(sides):
        java, go = (median(side, figure) for side in sides)
        yield [label, f"{java:,.0f}", f"{go:,.0f}", f"{java / go:.2f}"]


def _rows(runs: Sequence[Run]) -> Iterator[list[str]]:
    for label, loads in by_load(of_kind(runs, "java_rate")).items():
        yield from _row(f"records/s, {label}", loads, "records_per_second")
    pauses = of_kind(runs, "java_pause")
    for fault in dict.fromkeys(run["fault"] for run in pauses):
        yield from _row(f"longest pause in ms, {fault}", of_kind(runs, "java_pause", fault=fault),
                        "pause_ms")


def lines(runs: Sequence[Run]) -> list[str]:
    return table(["case", "Java", "Go", "Java / Go"], _rows(runs))
