"""The sections of the report for the runs `replays`, `backups` and `disks`."""

from collections.abc import Sequence

from processes import Run
from tables import by_player, median, number, of_kind, spread, table


def _row(label: str, groups: Sequence[Sequence[Run]], name: str, digits: int) -> list[str]:
    """The figure of each group. Two groups also get the ratio of the second to the first."""
    cells = [spread(group, name, digits) for group in groups]
    if len(groups) == 2:
        first, second = (median(group, name) for group in groups)
        cells.append(number(second / first if first else None, 2))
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
            _row("their p99, ms", groups, "p99_ms", 1),
            _row("such appends in a round", groups, "calls", 0)]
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


def disks(runs: Sequence[Run]) -> list[str]:
    """A median would hide a stall or an election of one round, so the worst round counts."""
    worst = [("stall_seconds", "stalls, s", 1), ("elections", "elections", 0),
             ("errors", "failed appends", 0), ("peak_mib", "peak RSS, MiB", 0),
             ("wal_mib", "peak WAL, MiB", 0)]
    return table(["disk", "system", "MB/s", "p99 ms", *(header for _, header, _ in worst)], (
        [disk, who, spread(group, "mb_per_second", 1), number(median(group, "p99_ms"), 0),
         *(number(max(run[name] for run in group), digits) for name, _, digits in worst)]
        for disk in dict.fromkeys(run["disk"] for run in runs)
        for who, group in by_player(of_kind(runs, "disks", disk=disk)).items()))


def backups(runs: Sequence[Run]) -> list[str]:
    marks = _by(runs, "mark")
    groups = list(marks.values())
    return table(_header([f"run {mark:,}" for mark in marks]), [
        _row("files", groups, "files", 0), _row("time, ms", groups, "ms", 0),
        _row("size, MB", groups, "mb", 1)])
