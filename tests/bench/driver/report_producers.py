"""The tables of the run `producers`."""

from collections.abc import Iterator, Sequence

from processes import Run
from producer_cases import LIBRARIES, LOADS, RTT_MS
from tables import RATE, median, number, of_kind, player, table

COMMANDS = {"far_undo": "undo", "far_delete": "delete --prefix"}


def _figures() -> Iterator[tuple[str, str, str, int]]:
    """The title, the case, the figure and the digits of each row."""
    for name, case in LOADS.items():
        if case.load.rate > 1:
            yield f"{case.title}, p50 ms", name, "p50_ms", 1
        else:
            yield f"{case.title}, records/s", name, RATE, 0
        if name in ("near-one", "near-spread"):
            yield "the servers' CPU µs per record", name, "record_cpu_us", 0


def _value(runs: Sequence[Run], case: str, figure: str, system: str, library: str) -> float | None:
    group = of_kind(runs, "producers", part=case, system=system, library=library)
    return median(group, figure) if group else None


def _ratio(ours: float | None, theirs: float | None) -> str:
    return number(ours / theirs if ours and theirs else None, 2)


def _seconds(runs: Sequence[Run], kind: str, system: str) -> float | None:
    group = of_kind(runs, kind, system=system)
    return median(group, "seconds") if group else None


def _rows(runs: Sequence[Run]) -> Iterator[list[str]]:
    for title, case, figure, digits in _figures():
        ours = [_value(runs, case, figure, "quorum", library) for library in LIBRARIES]
        if any(ours):
            yield [title, *(number(one, digits) for one in ours)]
        if stub := _value(runs, case, figure, "quorum", "stub"):
            yield [f"the same / a stub's {stub:.1f} ms", *(_ratio(one, stub) for one in ours)]


def lines(runs: Sequence[Run]) -> list[str]:
    commands = ([f"`{words}` of {own[0]['keys']:,} keys", number(median(own, "seconds"), 1)]
                for kind, words in COMMANDS.items()
                if (own := of_kind(runs, kind, system="quorum")))
    return [*table(["", *LIBRARIES.values()], _rows(runs)), "",
            *table([f"`quorumctl` at {RTT_MS} ms", "s"], commands)]


def ratios(runs: Sequence[Run]) -> list[str]:
    """To the nodes and libraries of --against."""
    if not (others := [run for run in runs if run["system"] == "against"]):
        return []
    rows = [[title, *(_ratio(*(_value(runs, case, figure, side, library)
                               for side in ("quorum", "against"))) for library in LIBRARIES)]
            for title, case, figure, _ in _figures() if of_kind(others, "producers", part=case)]
    commands = ([f"`{words}`", _ratio(_seconds(runs, kind, "quorum"), theirs)]
                for kind, words in COMMANDS.items() if (theirs := _seconds(runs, kind, "against")))
    return [*table([f"Quorum / {player(others[0])}", *LIBRARIES.values()], rows), "",
            *table([f"`quorumctl` at {RTT_MS} ms", "time"], commands)]
