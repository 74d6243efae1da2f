"""The table of the run `goodput`."""

from collections import Counter
from collections.abc import Iterator, Sequence

from call_load import CALLS, RATE
from goodput import SETTINGS
from processes import Run
from tables import by_player, cell, of_kind, spread, table


def _failures(runs: Sequence[Run]) -> str:
    counts = sum((Counter(run["failures"]) for run in runs), Counter[str]())
    return ", ".join(f"{reason} {count / counts.total():.0%}"
                     for reason, count in counts.most_common(2)) or "none"


def _rows(runs: Sequence[Run]) -> Iterator[list[str]]:
    for name, setting in SETTINGS.items():
        for call in CALLS:
            for who, group in by_player(of_kind(runs, "goodput", part=name, call=call)).items():
                yield [setting.label, call.title(), who,
                       ", ".join(sorted({run["limit"] for run in group})),
                       *(cell(group, figure, 0) for figure in ("sustained", "offered", RATE)),
                       spread(group, "timely_share", 2), _failures(group),
                       cell(group, "peak_mib", 0), cell(group, "client_cpu_share", 2)]


def lines(runs: Sequence[Run]) -> list[str]:
    return table(["", "call", "system", "limit", "sustained/s", "offered/s", "timely/s",
                  "timely / sustained", "failures", "a node's peak MiB", "generator's cores"],
                 _rows(runs))
