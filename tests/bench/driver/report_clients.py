"""The section of the report for the run `clients`."""

from collections.abc import Iterator, Sequence

from processes import Run
from tables import RATE, by_load, by_player, cell, median, of_kind, spread, table

PAUSES = {"clients_pause": "`Shard.Put`", "clients_machine_pause": "`Machine.Propose` or `Sync`"}


def _freezes(runs: Sequence[Run]) -> Iterator[list[str]]:
    for kind, call in PAUSES.items():
        for run in of_kind(runs, kind):
            yield [f"longest pause of {call} when the {run['frozen']} freezes",
                   f"{run['pause_ms']:,.0f} ms"]
    for run in of_kind(runs, "clients_coordinator"):
        yield ["owners that lose their shard when the coordinator freezes",
               f"{run['lost']} of {run['owners']}"]


def _rates(runs: Sequence[Run]) -> Iterator[list[str]]:
    for label, loads in by_load(of_kind(runs, "clients_rate")).items():
        for who, group in by_player(loads).items():
            yield [label, who, spread(group, RATE), f"{median(group, 'p50_ms'):.2f}",
                   cell(group, "p99_ms", 2), f"{median(group, 'client_cpu_us'):.0f}"]


def lines(runs: Sequence[Run]) -> list[str]:
    header = ["load", "system", "records/s", "p50 ms", "p99 ms", "client's CPU µs"]
    return [*table(["case", "result"], _freezes(runs)), "",
            *table(header, _rates(runs))]
