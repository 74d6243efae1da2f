"""The section of the report for the run `keys`."""

from collections.abc import Iterator, Sequence

from keys import GETS
from processes import Run
from tables import by_player, cell, median, number, of_kind, spread, table


def _phase(runs: Sequence[Run], name: str) -> list[Run]:
    return [run[name] for run in runs]


def _reads(runs: Sequence[Run]) -> list[str]:
    players = by_player(runs)
    return table(["linearizable read, p50 ms", *players], (
        [f"one of {count:,} keys",
         *(spread(_phase(group, name), "p50_ms", 2) for group in players.values())]
        for name, count in GETS.items()))


def _ratio(runs: Sequence[Run], above: str, below: str, figure: str) -> str:
    sides = _phase(runs, above), _phase(runs, below)
    cells = [cell(side, figure, 2) for side in sides]
    if "-" in cells:
        return "-"
    ratio = median(sides[0], figure) / median(sides[1], figure)
    return f"{' / '.join(cells)} ms = {number(ratio, 1)}"


def _cases(runs: Sequence[Run]) -> Iterator[list[str]]:
    updates = [run | {"percent": 100 * run["won"] / run["attempts"]}
               for run in _phase(runs, "updates")]
    yield ["conditional updates of one key that succeed, beside 1,000 writes/s to other keys",
           f"{spread(updates, 'percent', 1)} % of {median(updates, 'attempts'):,.0f}"]
    yield ["p50 of Get among 1,000 keys / of one append",
           _ratio(runs, "get_few", "append", "p50_ms")]
    yield ["p99 of appends to another topic, beside Gets among 100,000 keys / without them",
           _ratio(runs, "with_gets", "without_gets", "p99_ms")]


def lines(runs: Sequence[Run]) -> list[str]:
    ours = of_kind(runs, "keys", system="quorum")
    return [*_reads(runs), "", *table(["case", "Quorum"], _cases(ours) if ours else ())]
