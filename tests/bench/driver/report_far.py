"""The section of the report for the run `far`."""

from collections.abc import Iterator, Sequence

from far_cases import BULK_MB_PER_SECOND, COMMITS
from processes import Run
from tables import NAMES, P99_SAMPLES_MIN, median, number, of_kind, table

CHART = "latency.svg"
# A system that carries less than this share of the bulk load has an easier case.
BULK_SHARE_MIN = 0.8


def floors(runs: Sequence[Run]) -> dict[int, tuple[float, float]]:
    """The measured round trip and fsync in ms, by the round-trip time that was asked for."""
    found = of_kind(runs, "far_floor")
    groups = {rtt: of_kind(found, "far_floor", rtt_ms=rtt)
              for rtt in sorted({run["rtt_ms"] for run in found})}
    return {rtt: (median(group, "trip_ms"), median(group, "sync_ms"))
            for rtt, group in groups.items()}


def systems(runs: Sequence[Run]) -> dict[str, str]:
    """The name of each system that was measured, in the order of the columns."""
    names = {run["system"]: NAMES.get(run["system"]) or run["facts"]["against"] for run in runs}
    return {one: names[one] for one in ("quorum", "against", "etcd", "nats") if one in names}


def _commit_cell(group: Sequence[Run], floor_ms: float) -> str:
    if not group:
        return "-"
    has_p99 = sum(run["calls"] for run in group) >= P99_SAMPLES_MIN
    text = number(median(group, "p50_ms") / floor_ms, 2)
    text += f" / {median(group, 'p99_ms') / floor_ms:.1f}" if has_p99 else ""
    if "bulk_mb_per_second" in group[0]:
        bulk = median(group, "bulk_mb_per_second")
        text += f" (beside {bulk:.0f} MB/s)" if bulk < BULK_SHARE_MIN * BULK_MB_PER_SECOND else ""
    return text


def _rows(runs: Sequence[Run], rtt: int) -> Iterator[list[str]]:
    own, floor = [run for run in runs if run["rtt_ms"] == rtt], floors(runs).get(rtt)
    for name, case in COMMITS.items():
        groups = [of_kind(own, "far", case=name, system=system) for system in systems(runs)]
        if floor and any(groups):
            yield [case.title, *(_commit_cell(group, sum(floor)) for group in groups)]
    groups = [of_kind(own, "far_catchup", system=system) for system in systems(runs)]
    if any(groups):
        yield ["catch-up, MB/s",
               *(number(median(group, "mb_per_second") if group else None, 0) for group in groups)]


def lines(runs: Sequence[Run]) -> Iterator[str]:
    if of_kind(runs, "far"):
        yield from (f"![Commit latency of each system, as a multiple of the floor]({CHART})", "")
    for rtt in sorted({run["rtt_ms"] for run in runs}):
        header = f"{rtt} ms"
        if floor := floors(runs).get(rtt):
            header += f"; floor {floor[0]:.1f} + {floor[1]:.1f} ms"
        yield from table([header, *systems(runs).values()], _rows(runs, rtt))
        yield ""
