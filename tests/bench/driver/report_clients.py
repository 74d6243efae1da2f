"""The section of the report for the run `clients`."""

from collections.abc import Iterator, Sequence

from processes import Run
from tables import CLIENTS, NAMES, by_load, by_player, median, of_kind, spread, table

# For the leader, the default fetch timeout and one second.
AIM_PAUSE_MS = {"follower": 1500, "leader": 3000}
PAUSES = [("clients_pause", "`Shard.Put`", AIM_PAUSE_MS),
          ("clients_machine_pause", "`Machine.Propose` or `Sync`",
           {"follower": 3000, "leader": 3500})]
# The client, the peer, the writers, the partitions, and the least ratio of their rates.
AIM_RATIOS = [("go-producer", "nats", 16, 1, 1.4), ("go-producer", "nats", 16, 16, 1.8),
              ("go-shard", "etcd", 100, 100, 0.6)]
RATE = "records_per_second"


def _row(case: str, result: str, aim: str, met: bool) -> list[str]:
    return [case, result, aim, "met" if met else "MISSED"]


def _aims(runs: Sequence[Run]) -> Iterator[list[str]]:
    for kind, call, limits in PAUSES:
        for run in of_kind(runs, kind):
            limit = limits[run["frozen"]]
            yield _row(f"longest pause of {call} when the {run['frozen']} freezes",
                       f"{run['pause_ms']:,.0f} ms", f"≤ {limit:,} ms", run["pause_ms"] <= limit)
    for run in of_kind(runs, "clients_coordinator"):
        yield _row("owners that lose their shard when the coordinator freezes",
                   f"{run['lost']} of {run['owners']}", "0", run["lost"] == 0)
    for client, peer, writers, partitions, least in AIM_RATIOS:
        loads = of_kind(runs, "clients_rate", outstanding=writers, partitions=partitions)
        own, other = (of_kind(loads, "clients_rate", client=name) for name in (client, peer))
        if own and other:
            ratio = median(own, RATE) / median(other, RATE)
            yield _row(f"{CLIENTS[client]} / {NAMES[peer]}, {writers} writers on {partitions} "
                       f"partition{'s' * (partitions != 1)}", f"{ratio:.2f}", f"≥ {least}",
                       ratio >= least)


def _rates(runs: Sequence[Run]) -> Iterator[list[str]]:
    for label, loads in by_load(of_kind(runs, "clients_rate")).items():
        for who, group in by_player(loads).items():
            yield [label, who, spread(group, RATE), f"{median(group, 'p50_ms'):.2f}",
                   f"{median(group, 'p99_ms'):.2f}", f"{median(group, 'client_cpu_us'):.0f}"]


def lines(runs: Sequence[Run]) -> list[str]:
    header = ["load", "system", "records/s", "p50 ms", "p99 ms", "client's CPU µs"]
    return [*table(["case", "result", "aim", "verdict"], _aims(runs)), "",
            *table(header, _rates(runs))]
