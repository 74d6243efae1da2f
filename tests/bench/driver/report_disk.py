"""The sections of the report for the runs `replays` and `backups`."""

from collections.abc import Sequence

from processes import Run
from tables import by_player, cell, median, number, of_kind, spread, table


def _row(label: str, groups: Sequence[Sequence[Run]], name: str, digits: int) -> list[str]:
    """The figure of each group. Two groups also get the ratio of the second to the first."""
    cells = ["-" if cell(group, name, digits) == "-" else spread(group, name, digits)
             for group in groups]
    if len(groups) == 2:
        first, second = (median(group, name) for group in groups)
        cells.append(number(None if "-" in cells or not first else second / first, 2))
    return [label, *cells]


def _header(names: Sequence[str]) -> list[str]:
    return ["", *names, *["ratio"] * (len(names) == 2)]


def _by(runs: Sequence[Run], name: str) -> dict[int, list[Run]]:
    return {value: [run for run in runs if run[name] == value]
            for value in sorted({run[name] for run in runs})}


def _readers(runs: Sequence[Run]) -> list[str]:
    if not runs:
        return []
    counts = _by(runs, "readers")
    groups = list(counts.values())
    header = _header([f"{count:,} readers" for count in counts])
    rows = [_row("total rate, MB/s", groups, "mb_per_second", 1),
            _row("p50 of appends that need a lagging follower, ms", groups, "p50_ms", 1),
            _row("their p99, ms", groups, "p99_ms", 1)]
    for label, name in (("failed replays", "reader_errors"), ("failed appends", "errors")):
        sums = [f"{sum(run[name] for run in group):,}" for group in groups]
        rows.append([label, *sums, ""][:len(header)])
    first = [run[name] for run in runs for name in ("first_reader_error", "first_error")
             if run[name]]
    return [*table(header, rows), *(["", f"The first failure: {first[0]}"] if first else [])]


def _cold(runs: Sequence[Run]) -> list[str]:
    """The other programs come first, so that the ratio is that of this tree to them."""
    sides = dict(reversed(by_player(of_kind(runs, "cold_start")).items()))
    if not sides:
        return []
    starts = list(sides.values())
    reads = [by_player(of_kind(runs, "replay"))[name] for name in sides]
    return table(_header(list(sides)), [
        _row("one reader, cold page cache, MB/s", reads, "cold_mb_per_second", 1),
        _row("one reader, warm page cache, MB/s", reads, "warm_mb_per_second", 1),
        _row(f"cold start with {starts[0][0]['partitions']:,} partitions, s", starts, "seconds", 2),
        _row("read from the disk by that start, MB", starts, "read_mb", 1)])


def replays(runs: Sequence[Run]) -> list[str]:
    return [*_readers(of_kind(runs, "readers")), "", *_cold(runs)]


def backups(runs: Sequence[Run]) -> list[str]:
    marks = _by(runs, "mark")
    groups = list(marks.values())
    return table(_header([f"run {mark:,}" for mark in marks]), [
        _row("files", groups, "files", 0), _row("time, ms", groups, "ms", 0),
        _row("size, MB", groups, "mb", 1)])
