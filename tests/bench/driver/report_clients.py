"""The section of the report for the run `clients`."""

from collections.abc import Iterator, Sequence

from processes import Run
from tables import RATE, by_load, by_player, cell, median, of_kind, spread, table


def _rates(runs: Sequence[Run]) -> Iterator[list[str]]:
    for label, loads in by_load(of_kind(runs, "clients_rate")).items():
        for who, group in by_player(loads).items():
            yield [label, who, spread(group, RATE), f"{median(group, 'p50_ms'):.2f}",
                   cell(group, "p99_ms", 2), f"{median(group, 'client_cpu_us'):.0f}"]


def lines(runs: Sequence[Run]) -> list[str]:
    header = ["load", "system", "records/s", "p50 ms", "p99 ms", "client's CPU µs"]
    return table(header, _rates(runs))
