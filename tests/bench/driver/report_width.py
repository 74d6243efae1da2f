"""The tables of the run `libraries`."""

from collections.abc import Iterator, Sequence

from processes import Run
from report_ratios import Ratio
from tables import RATE, median, number, of_kind, table
from width import LIBRARIES, PEER_CLIENTS, PEER_VERBS, SIZES, VERBS, sizes_of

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


def lines(runs: Sequence[Run]) -> list[str]:
    return [*matrix(runs, CPU), "", *matrix(runs, RATE)]


def _ratios() -> Iterator[Ratio]:
    for library, name in LIBRARIES.items():
        for verb, label in VERBS.items():
            peers = [peer for peer, verbs in PEER_VERBS.items()
                     if verb in verbs and (peer, library) in PEER_CLIENTS]
            for size in sizes_of(verb):
                for system in ("against", *peers):
                    yield Ratio(f"{name}, {label}, {SIZES[size]}: CPU µs", "width",
                                f"{verb}_{size}", CPU, 2, system, library=library)
                yield Ratio("… records/s", "width", f"{verb}_{size}", library=library)
            if verb in ("get", "put"):
                yield Ratio(f"{name}, {label}: share that a node forwards", "width", f"{verb}_100",
                            "forwarded", 2, library=library)
        yield Ratio(f"{name}: longest call of KV when the leader freezes, ms", "kv-pause", "pause",
                    "longest_ms", library=library)


RATIOS = list(_ratios())
