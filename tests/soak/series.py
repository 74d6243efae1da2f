"""The series that a soak records, and its verdict on each."""

import dataclasses
from collections.abc import Iterator

from trend import Point, quarter, trend_of

# By name of the series, then by "node N" or another source.
Samples = dict[str, dict[str, list[Point]]]


@dataclasses.dataclass(frozen=True)
class Series:
    name: str
    # The late values may be so many times the early ones, plus the slack.
    factor: float
    slack: float
    # Whether other programs of the machine can raise the values.
    is_real_time: bool = False
    # Whether the values are rates, which follow the speed of the load.
    is_per_second: bool = False


DISK = Series("disk, MiB", 1.2, 32)
RSS = Series("RSS, MiB", 1.2, 16)
FILES = Series("files", 1.2, 30)
DESCRIPTORS = Series("descriptors", 1.2, 30)
CPU = Series("CPU, cores", 1.5, 0.05, is_per_second=True)
P99 = Series("p99 of appends, ms", 1.5, 50, is_real_time=True)
RESTART = Series("restart until ready, s", 1.5, 2, is_real_time=True)
RESTART_CPU = Series("restart, CPU seconds", 1.5, 1)
JUDGED = [DISK, RSS, FILES, DESCRIPTORS, CPU, P99, RESTART, RESTART_CPU]
OTHERS = "CPU of other programs, share of the machine"
# The machine is busy if they take more than this in a quarter of the late samples.
_BUSY_SHARE = 0.5


@dataclasses.dataclass(frozen=True)
class Verdict:
    failed: bool
    text: str


def promised_bytes(live_bytes: int, replicas: int, segment_bytes: int) -> float:
    """The disk space of compacted replicas by docs/operations/sizing.md, "Disk"."""
    return 3 * (4 * live_bytes + replicas * 1.5 * segment_bytes)


def judge(samples: Samples, duration: float, by_clock: bool = True) -> Iterator[Verdict]:
    """Without `by_clock`, the series that depend on the clock are only reported."""
    others = quarter(samples.get(OTHERS, {}).get("machine", []), duration, 4)
    is_busy = 4 * sum(share > _BUSY_SHARE for share in others) > len(others)
    for series in JUDGED:
        for source, points in (samples.get(series.name) or {"all": []}).items():
            subject, trend = f"{series.name} ({source})", trend_of(points, duration)
            change = (f"{subject}: from {trend.early:.4g} to {trend.late:.4g}" if trend else
                      f"{subject}: too few samples")
            if not by_clock and (series.is_real_time or series.is_per_second):
                yield Verdict(False, f"note  {change}")
            elif trend is None:
                yield Verdict(True, f"FAIL  {change}")
            elif trend.levels_off(series.factor, series.slack):
                yield Verdict(False, f"ok    {change}")
            elif series.is_real_time and is_busy:
                yield Verdict(False, f"skip  {change}, but other programs kept the machine busy")
            else:
                yield Verdict(True, f"FAIL  {change}, so it does not level off")
