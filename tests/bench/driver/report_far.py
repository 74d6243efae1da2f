"""The section of the report for the run `far`."""

from collections.abc import Iterator, Sequence

from far_cases import BULK_MB_PER_SECOND, COMMITS, RATES
from processes import Run
from tables import NAMES, P99_SAMPLES_MIN, marked, median, number, of_kind, table

# A system that carries less than this share of the bulk load has an easier case.
BULK_SHARE_MIN = 0.8
# The title, the case and the figure of each row below the latencies.
FIGURES = [("CPU µs, open loop on one", "hot", "cpu_us"),
           ("CPU µs, open loop on 100", "open", "cpu_us"),
           (RATES["crowd"].title, "crowd", "records_per_second"),
           (RATES["wide"].title, "wide", "records_per_second"),
           (RATES["flood"].title, "flood", "mb_per_second"),
           ("catch-up, MB/s", "catchup", "mb_per_second"),
           ("catch-up over 1 Mbit/s, kB/s", "narrow", "kb_per_second")]
RATIOS = [("quorum", "etcd"), ("against", "etcd"), ("quorum", "against")]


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


def _has_p99(group: Sequence[Run]) -> bool:
    return sum(int(run["calls"]) for run in group) >= P99_SAMPLES_MIN


def _cell(group: Sequence[Run], rivals: Sequence[Sequence[Run]], name: str, digits: int = 0,
          unit: float = 1) -> str:
    if not group:
        return "-"
    theirs = (median(one, name) / unit for one in rivals if group[0]["system"] == "quorum")
    return marked(median(group, name) / unit, theirs, name, digits)


def _commit_cell(group: Sequence[Run], floor_ms: float, rivals: Sequence[Sequence[Run]]) -> str:
    if not group:
        return "-"
    text = _cell(group, rivals, "p50_ms", 2, floor_ms)
    if _has_p99(group):
        text += f" / {_cell(group, list(filter(_has_p99, rivals)), 'p99_ms', 1, floor_ms)}"
    if "bulk_mb_per_second" in group[0]:
        bulk = median(group, "bulk_mb_per_second")
        text += f" (beside {bulk:.0f} MB/s)" if bulk < BULK_SHARE_MIN * BULK_MB_PER_SECOND else ""
    return text


def _ratio(ours: Sequence[Run], theirs: Sequence[Run], name: str) -> str:
    if not ours or not theirs:
        return "-"
    text = number(median(ours, name) / median(theirs, name), 2)
    if name == "p50_ms" and _has_p99(ours) and _has_p99(theirs):
        text += f" / {_ratio(ours, theirs, 'p99_ms')}"
    return text


def _rows(runs: Sequence[Run], rtt: int, pairs: Sequence[tuple[str, str]]) -> Iterator[list[str]]:
    floor_ms = sum(floors(runs).get(rtt, ()))
    latencies = [(one.title, case, "p50_ms") for case, one in COMMITS.items() if floor_ms]
    for title, case, name in latencies + FIGURES:
        groups = {system: [run for kind in ("far", "far_catchup")
                           for run in of_kind(runs, kind, rtt_ms=rtt, case=case, system=system)]
                  for system in systems(runs)}
        if any(groups.values()):
            rivals = [groups[peer] for peer in ("etcd", "nats") if groups.get(peer)]
            cells = [_commit_cell(group, floor_ms, rivals) if name == "p50_ms" else
                     _cell(group, rivals, name) for group in groups.values()]
            yield [title, *cells, *(_ratio(groups[a], groups[b], name) for a, b in pairs)]


def lines(runs: Sequence[Run]) -> Iterator[str]:
    names = systems(runs)
    pairs = [(a, b) for a, b in RATIOS if a in names and b in names]
    columns = [*names.values(), *(f"{names[a]} / {names[b]}" for a, b in pairs)]
    for rtt in sorted({run["rtt_ms"] for run in runs}):
        header = f"{rtt} ms"
        if floor := floors(runs).get(rtt):
            header += f"; floor {floor[0]:.1f} + {floor[1]:.1f} ms"
        yield from table([header, *columns], _rows(runs, rtt, pairs))
        yield ""
