"""The page's tables that have a row for each library, and a column for each verb."""

from collections.abc import Iterator, Sequence

from processes import Run
from tables import RATE, median, number, of_kind, table
from width import LIBRARIES, PEER_CLIENTS, VERBS, sizes_of

CPU = "own_cpu_us"


def _clients() -> Iterator[tuple[str, str, str]]:
    """The name, the system and the library of each. A peer's client follows Quorum's."""
    for library, name in LIBRARIES.items():
        yield name, "quorum", library
        yield from ((peer, *key) for key, peer in PEER_CLIENTS.items() if key[1] == library)


def _short(value: float) -> str:
    return number(value, 2 if value < 1 else 1 if value < 10 else 0)


def matrix(runs: Sequence[Run], figure: str) -> list[str]:
    """One row for each client, and a figure for each size in a cell."""
    title, unit = {CPU: ("CPU µs", 1), RATE: ("1,000 a second", 1000)}[figure]

    def cell(verb: str, system: str, library: str) -> str:
        groups = (of_kind(runs, f"{verb}_{size}", system=system, library=library)
                  for size in sizes_of(verb))
        return "; ".join(_short(median(group, figure) / unit) for group in groups if group) or "-"

    return table([title, *VERBS.values()],
                 ([name, *(cell(verb, system, library) for verb in VERBS)]
                  for name, system, library in _clients()
                  if any((run["system"], run.get("library")) == (system, library) for run in runs)))
