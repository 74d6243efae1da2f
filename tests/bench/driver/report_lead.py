"""The section of the report for the run `lead`."""

import math
from collections.abc import Iterator, Sequence

from processes import Run
from tables import of_kind, percentile, spread, table

AIM_ONE_SHARD_MS = 500
AIM_MANY_SHARDS_MS = 1500
AIM_PAUSE_MS = 100
AIM_IDLE_PERCENT = 3
AIM_TABLES_PERCENT = 1


def _row(case: str, result: str, aim: str, met: bool) -> list[str]:
    return [case, result, aim, "met" if met else "MISSED"]


def _kills(runs: Sequence[Run]) -> Iterator[list[str]]:
    cases: dict[tuple[int, int], list[Run]] = {}
    for run in runs:
        cases.setdefault((run.get("ttl", 0), run["shards"]), []).append(run)
    for (ttl, shards), kills in sorted(cases.items()):
        case = f"`kill -9` of the owner of {shards:,} shard{'s' * (shards != 1)}"
        result = f"{spread(kills, 'all_ms')} ms, n = {len(kills)}"
        if ttl:
            yield [f"{case}, etcd's election with a TTL of {ttl} s", result, "", ""]
        else:
            limit = AIM_ONE_SHARD_MS if shards == 1 else AIM_MANY_SHARDS_MS
            yield _row(case, result, f"≤ {limit:,} ms", all(k["all_ms"] <= limit for k in kills))


def _rows(runs: Sequence[Run]) -> Iterator[list[str]]:
    yield from _kills(of_kind(runs, "lead_kill"))
    if moves := of_kind(runs, "lead_move"):
        p50, p99 = (percentile([run["pause_ms"] for run in moves], share) for share in (0.5, 0.99))
        yield _row(f"pause in writing at a planned move, with {moves[0]['megabytes']} MB of state",
                   f"p50 {p50:.1f} ms, p99 {p99:.1f} ms, n = {len(moves)}",
                   f"p99 ≤ {AIM_PAUSE_MS} ms", p99 <= AIM_PAUSE_MS)
    for run in of_kind(runs, "lead_restart"):
        yield _row(f"rolling restart of Quorum, {run['shards']:,} shards, {run['members']} members",
                   f"{run['moved']:,} shards moved", "0", run["moved"] == 0)
    for run in of_kind(runs, "lead_join"):
        limit = math.ceil(run["shards"] / 10)
        yield _row(f"a member joins 9 others, {run['shards']:,} shards",
                   f"{run['moved']:,} shards moved", f"≤ {limit:,}", run["moved"] <= limit)
    for run in of_kind(runs, "lead_idle"):
        case = f"{run['shards']:,} shards and {run['members']} members, {run['seconds']:g} s idle"
        case += ", with tables" if run.get("tables", True) else ", without tables"
        percent = 100 * run["cpu_share"]
        yield _row(f"{case}: disks", f"{run['written_bytes']:,} bytes written", "0",
                   run["written_bytes"] == 0 == run["moved"])
        yield _row(f"{case}: busiest node", f"{percent:.2f} % of a core", f"≤ {AIM_IDLE_PERCENT} %",
                   percent <= AIM_IDLE_PERCENT)
    shares = {run.get("tables", True): run["cpu_share"] for run in of_kind(runs, "lead_idle")}
    if len(shares) == 2:
        added = 100 * (shares[True] - shares[False])
        yield _row("the idle tables add", f"{added:.2f} % of a core", f"≤ {AIM_TABLES_PERCENT} %",
                   added <= AIM_TABLES_PERCENT)


def lines(runs: Sequence[Run]) -> list[str]:
    return table(["case", "result", "aim", "verdict"], _rows(runs))
