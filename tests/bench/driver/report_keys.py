"""The table that has one figure in each row, beside etcd's: keys, locks, faults and so on."""

import statistics
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass

from keys import APPENDERS, CALLERS, MANY_CALLERS, WATCHERS
from leases import ABANDONED_TTL, FAULTS, HOLDER_TTL, HOLDERS
from lock_turns import FAR_MS
from outages import CALLERS_OF, OPEN_RATE, SHORT_SILENCE_MS, SILENCES
from processes import Run
from tables import RATE, cell, figure, number, of_kind, player, table
from troubles import TROUBLES


@dataclass(frozen=True)
class Row:
    # It may name fields of the runs in braces, and `count` for their number.
    label: str
    kind: str
    figure: str
    digits: int = 0
    # A median would hide the failures of one round.
    combine: Callable[[list[float]], float] = statistics.median

    def value(self, runs: Sequence[Run], system: str) -> float | None:
        group = of_kind(runs, self.kind, system=system)
        if not group or cell(group, self.figure, 0) == "-":
            return None
        return self.combine([figure(run, self.figure) for run in group])

    def title(self, runs: Sequence[Run]) -> str:
        first = of_kind(runs, self.kind)[0]
        count = len(of_kind(runs, self.kind, system=first["system"]))
        return self.label.format_map(first | {"count": count})


def _longest_life(lives: list[float]) -> float:
    """A key that has outlived the run has the life 0."""
    return float("inf") if 0 in lives else max(lives)


_CALLS = [(verb, f"{count} caller{'s' * (count > 1)}", f"{verb.lower()}_{count}")
          for verb in ("Put", "Get") for count in (1, MANY_CALLERS)]
RATES = [Row(f"{verb}s/s, {callers}", kind, RATE) for verb, callers, kind in _CALLS]


def _silence_rows(silence: str, label: str) -> list[Row]:
    return [
        Row(f"{label}: next commit, ms", f"commit_{silence}", "ms"),
        Row(f"{label}: longest pause of stubs at a survivor, ms", f"stub_{silence}", "ms"),
        Row(f"{label}: longest pause of the Go library, ms", f"go_{silence}", "ms"),
        Row(f"{label}: next commit with `--silence-timeout-ms={SHORT_SILENCE_MS}`, ms",
            f"short_{silence}", "ms"),
        Row(f"{label}: failed or doubled Puts at {OPEN_RATE:,} a second, in {{count}} failovers",
            f"open_{silence}", "wrong", combine=sum)]


def _silence_details(silence: str, label: str) -> Iterator[Row]:
    for client, calls in CALLERS_OF.items():
        yield Row(f"{label}, {client}: longest pause / next commit", f"{client}_{silence}",
                  "ratio", 2)
        for call in calls:
            yield Row(f"{label}, {client}: pause of {call}, ms",
                      f"{client}_{call.lower()}_{silence}", "ms")
    for name in ("puts", "failed", "doubled"):
        yield Row(f"{label}, open loop: {name}", f"open_{silence}", name, combine=sum)


ROWS = [
    *RATES,
    *(Row(f"{verb}s/s with TLS and ACLs / without, {MANY_CALLERS} callers",
          f"tls_{verb.lower()}", "ratio", 2) for verb in ("Put", "Get")),
    Row("conditional Put, p50 ms", "update", "p50_ms", 2),
    Row(f"the same, {CALLERS} callers on distinct keys, ms per update", "updates",
        "ms_per_call", 3),
    Row(f"the same, {CALLERS} callers on one key, ms per update", "contend", "ms_per_call", 2),
    Row("List of 100 among {keys:,} keys, p50 ms", "list", "p50_ms", 2),
    Row(f"Watch, p99 ms, {WATCHERS:,} on distinct keys", f"watch_{WATCHERS}", "p99_ms", 1),
    Row(f"Watch, p50 ms, last of {WATCHERS:,} on one key", "fan_out", "p50_ms", 1),
    Row("the same at two writes a second", "rare_fan_out", "p50_ms", 1),
    Row("Watch, p99 ms, {watchers:,} on distinct keys", "watch_many", "p99_ms", 1),
    Row("Get among {keys:,} keys, p50 ms", "get", "p50_ms", 2),
    Row("failover to a Get among {keys:,} keys, ms", "failover", "ms"),
    Row("the leader's RSS, bytes per key", "get", "rss_per_key"),
    Row("`--table-memory`, bytes per key", "table", "table_per_key"),
    Row(f"records/s, {APPENDERS:,} callers with an Append each", "own_appends", RATE),
    Row(f"records/s, {APPENDERS:,} callers, a stub that batches", "shared_appends", RATE),
    Row("acquire and release a lock, p50 ms", "lock", "p50_ms", 2),
    Row("CPU µs of a renewal", "renew", "cpu_us"),
    Row(f"renewals/s, {MANY_CALLERS} callers", "renewals", RATE),
    Row("renewal beside an import into another topic, p99 ms", "import_0", "p99_ms", 1),
    Row(f"renewal beside {WATCHERS:,} watchers of one busy key, p99 ms",
        f"broadcast_{WATCHERS}", "p99_ms", 1),
    Row("deadline to the watcher's event, p99 ms", "expire", "p99_ms", 1),
    Row("expiry of {keys:,} keys at once, ms", "mass", "ms"),
    *(Row(f"of {HOLDERS:,} locks with a TTL of {HOLDER_TTL} s, lost when the leader is {fault}",
          fault, "lost", combine=max) for fault in FAULTS),
    Row(f"longest life of a key with a TTL of {ABANDONED_TTL} s and a new leader every "
        f"{ABANDONED_TTL // 3} s, s", "abandoned", "life", combine=_longest_life),
    Row("{partitions:,} idle partitions with leases, % of a core on the busiest node",
        "idle_leases", "percent", 2),
    Row("one client that locks in a loop, ms per turn", "lock_free", "turn_ms", 2),
    Row("{clients} such clients, ms per turn", "lock_crowd", "turn_ms", 1),
    Row(f"two that hold for {{hold_ms}} ms, one {FAR_MS} ms away: the smaller share of turns",
        "lock_far", "least_share", 2, combine=min),
    Row("of {waiters} waiters, overtaken", "lock_order", "overtaken", combine=max),
    Row("the same through a killed leader", "lock_failover", "overtaken", combine=max),
    Row("delay behind a frozen waiter, ms", "lock_frozen", "first_ms"),
    Row("of {locks} held locks, lost beside {waiters:,} waiters", "lock_waiters", "lost",
        combine=max),
    Row("the same under a write quota", "lock_quota", "lost", combine=max),
    *(Row(f"failed or doubled Puts of {CALLERS} callers at a follower, in {{count}} {fault}s "
          "of the leader", f"survive_{fault}", "wrong", combine=sum)
      for fault in ("kill", "freeze")),
    Row(f"increments stored without their {CALLERS} callers knowing, "
        "in {count} kills of their node",
        "counter", "uncounted", combine=sum),
    Row("longest pause of a Go library's watch when its node freezes, ms", "frozen_watch", "ms",
        combine=max),
    Row("`quorumctl put` whose first node is cut from its peers, ms", "cut", "put_ms"),
    Row("`quorumctl get` in that state, ms", "cut", "get_ms"),
    Row("failures of these commands", "cut", "failed", combine=sum),
    Row("start of a node at a new address until it is ready, ms", "moved", "ms"),
    Row("`kill -9` of a Lead owner to its successor, ms", "lead_owner", "all_ms"),
    *(row for silence in SILENCES.items() for row in _silence_rows(*silence)),
    *(Row(f"elections in {{all_seconds:g}} s with {trouble.label}", f"trouble_{name}",
          "elections", combine=sum) for name, trouble in TROUBLES.items()),
    Row("bytes between the nodes for each append of 256 bytes, at {rtt_ms} ms", "traffic",
        "bytes"),
    Row("of {clients} clients, those without a turn in {turns}", "lock_crowd", "starved",
        combine=max),
    *(Row(f"{kind}: waiters that have failed", kind, "failed", combine=max)
      for kind in ("lock_waiters", "lock_quota")),
    *(Row(f"CPU µs of a {verb}, {callers}", kind, "cpu_us") for verb, callers, kind in _CALLS),
    *(Row("CPU of a Put with {watchers:,} watchers / with one", kind, "cpu_ratio", 2)
      for kind in (f"watch_{WATCHERS}", "watch_many")),
    *(Row(f"{fault}s: Puts {what}", f"survive_{fault}", name, combine=sum)
      for fault in ("kill", "freeze") for name, what in (
          ("failed", "failed or unknown"), ("refused", "falsely refused"), ("doubled", "doubled"))),
    Row("kill of the leader to the next Put, ms", "survive_kill", "ms"),
    *(row for silence in SILENCES.items() for row in _silence_details(*silence)),
    *(Row(f"{trouble.label}: {count}", f"trouble_{name}", count, combine=sum)
      for name, trouble in TROUBLES.items() for count in ("writes", "failed")),
    Row("increments without an outcome", "counter", "failed", combine=sum),
    Row("`put` / `get` at a cut node", "cut", "ratio", 2),
    Row("CPU µs of an append as large as a renewal", "append", "cpu_us")]


def comparison(runs: Sequence[Run]) -> list[str]:
    """All rows, with Quorum's ratio to etcd and to the programs of --against."""
    others = {run["system"]: player(run) for run in runs if run["system"] in ("etcd", "against")}

    def cells(row: Row) -> list[str]:
        ours, *theirs = (row.value(runs, system) for system in ("quorum", *others))
        return [row.title(runs), *(number(value, row.digits) for value in (ours, *theirs)),
                *(number(ours / value if value and ours is not None else None, 2)
                  for value in theirs)]

    return table(["", "Quorum", *others.values(), *(f"/ {name}" for name in others.values())],
                 (cells(row) for row in ROWS if of_kind(runs, row.kind)))
