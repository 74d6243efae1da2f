"""The section of the report for the run `lead`."""

from collections.abc import Iterator, Sequence

from processes import Run
from tables import of_kind, spread, table


def _rows(runs: Sequence[Run]) -> Iterator[list[str]]:
    cases: dict[tuple[int, int], list[Run]] = {}
    for run in of_kind(runs, "lead_kill"):
        cases.setdefault((run.get("ttl", 0), run["shards"]), []).append(run)
    for (ttl, shards), kills in sorted(cases.items()):
        case = f"`kill -9` of the owner of {shards:,} shard{'s' * (shards != 1)}"
        case += f", etcd's election with a TTL of {ttl} s" if ttl else ""
        yield [case, f"{spread(kills, 'all_ms')} ms, n = {len(kills)}"]
    if moves := of_kind(runs, "lead_move"):
        yield [f"pause in writing at a planned move, with {moves[0]['megabytes']} MB of state",
               f"{spread(moves, 'pause_ms', 1)} ms, n = {len(moves)}"]
    for run in of_kind(runs, "lead_restart"):
        yield [f"rolling restart of Quorum, {run['shards']:,} shards, {run['members']} members",
               f"{run['moved']:,} shards moved"]
    for run in of_kind(runs, "lead_join"):
        yield [f"a member joins 9 others, {run['shards']:,} shards",
               f"{run['moved']:,} shards moved"]


def lines(runs: Sequence[Run]) -> list[str]:
    return table(["case", "result"], _rows(runs))
