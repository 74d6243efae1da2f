"""The sections of the report for the runs `keys` and `leases`."""

from collections.abc import Sequence

from keys import CALLERS, WATCHERS
from leases import ABANDONED_TTL, FAULTS, HOLDER_TTL, HOLDERS
from processes import Run
from tables import cell, median, number, of_kind, player, spread, table

# The runs of one case and one system, and the name of their figure.
Side = tuple[Sequence[Run], str]


def _side(runs: Sequence[Run], case: str, name: str, system: str = "quorum") -> Side:
    group = of_kind(runs, case, system=system)
    if name == "ms_per_call":
        group = [run | {name: 1000 * run["seconds"] / run["calls"]} for run in group]
    return group, name


def _text(side: Side, digits: int) -> str:
    return spread(*side, digits) if side[0] and cell(*side, digits) != "-" else "-"


def _judged(value: float | None, aim: float | None, digits: int = 2) -> list[str]:
    """A value and its aim. A value that misses the aim is bold."""
    text = number(value, digits)
    missed = value is not None and aim is not None and value > aim
    return [f"**{text}**" if missed else text, "" if aim is None else f"{aim:g}"]


def _compare(label: str, ours: Side, other: Side, digits: int, aim: float | None) -> list[str]:
    cells = [_text(ours, digits), _text(other, digits)]
    ratio = median(*ours) / median(*other) if "-" not in cells and median(*other) > 0 else None
    return [label, *cells, *_judged(ratio, aim)]


def _size(runs: Sequence[Run], case: str, name: str = "keys") -> str:
    return number(next((run[name] for run in of_kind(runs, case)), None), 0)


def _measured(header: Sequence[str], rows: Sequence[Sequence[str]]) -> list[str]:
    """A table without the rows that have no figure."""
    return [*table(header, [row for row in rows if set(row[1:3]) - {"-", ""}]), ""]


def _beside_etcd(runs: Sequence[Run],
                 rows: Sequence[tuple[str, str, str, int, float | None]]) -> list[str]:
    """A row has its label, its case, its figure, the digits of that, and the aim of the ratio."""
    return _measured(["", "Quorum", "etcd", "ratio", "aim, at most"], [
        _compare(label, _side(runs, case, name), _side(runs, case, name, "etcd"), digits, aim)
        for label, case, name, digits, aim in rows])


def _log(runs: Sequence[Run]) -> list[str]:
    other = next((player(run) for run in runs if run["system"] == "against"), "--against")
    appends = _side(runs, "append_plain", "cpu_us", "against")
    gets = _side(runs, "first_get", "p50_ms", "against")
    return _measured(["LogService", "Quorum", other, "ratio", "aim, at most"], [
        _compare(f"Get among {_size(runs, 'first_get')} keys, p50 ms",
                 _side(runs, "first_get", "p50_ms"), gets, 2, None),
        _compare("first Get after a start, beside that p50, ms",
                 _side(runs, "first_get", "first_ms"), gets, 2, 5),
        _compare("server CPU of an append, µs", _side(runs, "append_plain", "cpu_us"), appends,
                 0, 1),
        _compare("the same with a partitioner, µs", _side(runs, "append_hashed", "cpu_us"),
                 appends, 0, 1.03)])


def keys(runs: Sequence[Run]) -> list[str]:
    few, many = WATCHERS
    lines = _beside_etcd(runs, [
        (f"Get among {_size(runs, 'get')} keys, p50 ms", "get", "p50_ms", 2, 1.3),
        (f"List of 100 among {_size(runs, 'list')} keys, p50 ms", "list", "p50_ms", 2, 1.5),
        ("conditional Put, p50 ms", "update", "p50_ms", 2, 1),
        (f"{CALLERS} clients on distinct keys, ms per update", "updates", "ms_per_call", 3, 0.7),
        (f"{CALLERS} clients on one key, ms per update", "contend", "ms_per_call", 2, None),
        (f"write to event, {few:,} watchers, p99 ms", f"watch_{few}", "p99_ms", 1, 1.5),
        (f"write to event, {many:,} watchers, p99 ms", f"watch_{many}", "p99_ms", 1, None),
        (f"leader's kill to the first Get among {_size(runs, 'failover')} keys, ms", "failover",
         "ms", 0, None),
        ("growth of the leader's RSS, bytes per key", "get", "rss_per_key", 0, None)])
    if (tables := _side(runs, "get", "table_per_key"))[0]:
        lines += [f"The table takes {cell(*tables, 0)} bytes per key of `--table-memory`.", ""]
    return lines + _log(runs)


def _lost(runs: Sequence[Run], fault: str) -> list[str]:
    """Shows the worst round, because a median would hide it."""
    ours, theirs = (max((run["lost"] for run in of_kind(runs, fault, system=system)), default=None)
                    for system in ("quorum", "etcd"))
    text, aim = _judged(ours, 0, 0)
    return [f"of {HOLDERS:,} holders with a TTL of {HOLDER_TTL} s, lost when the leader is {fault}",
            text, number(theirs, 0), aim]


def _life(runs: Sequence[Run], system: str, aim: float) -> str:
    """Shows the longest life. A key that has outlived the run has the life 0."""
    lives = [run["life"] for run in of_kind(runs, "abandoned", system=system)]
    if 0 in lives:
        return "**did not expire**" if system == "quorum" else "did not expire"
    longest = max(lives) / ABANDONED_TTL if lives else None
    return _judged(longest, aim if system == "quorum" else None)[0]


def _limits(runs: Sequence[Run]) -> list[str]:
    life_max, idle_max = 1.2, 3
    renewals, appends = _side(runs, "renew", "cpu_us"), _side(runs, "append", "cpu_us")
    _, _, append_us, ratio, aim = _compare("", renewals, appends, 0, 1.5)
    idle = of_kind(runs, "idle_leases")
    return _measured(["", "Quorum", "etcd", "aim, at most"], [
        [f"server CPU of a renewal / of an append, which takes {append_us} µs", ratio, "", aim],
        *(_lost(runs, fault) for fault in FAULTS),
        [f"life of an abandoned key / its TTL of {ABANDONED_TTL} s, with a leader transfer every "
         f"{ABANDONED_TTL // 3} s", _life(runs, "quorum", life_max), _life(runs, "etcd", life_max),
         f"{life_max}"],
        [f"{_size(runs, 'idle_leases', 'partitions')} idle partitions with leases, % of a core on "
         "the busiest node", _judged(median(idle, "percent") if idle else None, idle_max)[0], "",
         f"{idle_max}"]])


def leases(runs: Sequence[Run]) -> list[str]:
    return _beside_etcd(runs, [
        ("acquire and release a lock, p50 ms", "lock", "p50_ms", 2, 1),
        ("deadline to the watcher's event, p99 ms", "expire", "p99_ms", 1, 0.5),
        (f"expiry of {_size(runs, 'mass')} keys at once, ms", "mass", "ms", 0, 0.2),
        ("server CPU of a renewal, µs", "renew", "cpu_us", 0, None)]) + _limits(runs)
