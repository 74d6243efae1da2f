"""The sections of the report for the writers, the failovers and the costs."""

import statistics
import textwrap
from collections.abc import Iterable, Iterator, Sequence

from clusters import PEERS
from processes import Run
from tables import (
    RATE,
    by_load,
    by_player,
    cell,
    marked,
    median,
    number,
    of_kind,
    spread,
    table,
)

# The name, the header and the digits of each figure that is compared.
FIGURES = [(RATE, "records/s", 0), ("p50_ms", "p50 ms", 1), ("p99_ms", "p99 ms", 1),
           ("record_cpu_us", "CPU µs", 0), ("rss_mib", "MiB", 0)]
SIDES = ("quorum", "against")


def writers(runs: Sequence[Run]) -> list[str]:
    """A figure of Quorum is bold if a peer that also fsyncs has a better one."""
    rows = []
    for label, loads in by_load(runs).items():
        peers = by_player(run for run in loads if run["system"] in PEERS).values()
        for who, group in by_player(loads).items():
            cells = []
            for name, _, digits in FIGURES:
                text = cell(group, name, digits)
                if group[0]["system"] == "quorum" and text != "-":
                    rivals = (median(one, name) for one in peers if cell(one, name, 0) != "-")
                    text = marked(median(group, name), rivals, name, digits)
                cells.append(text)
            rows.append([label, who, *cells])
            label = ""
    return table(["load", "system", *(header for _, header, _ in FIGURES)], rows)


def _range(values: Iterable[float]) -> str:
    low, *others = sorted({f"{value:g}" for value in values}, key=float)
    return f"{low} to {others[-1]}" if others else low


def method(runs: Sequence[Run]) -> list[str]:
    """What the flags and Kafka's trials have decided."""
    rounds = [len(group) for loads in by_load(runs).values() for group in by_player(loads).values()]
    text = (f"Each figure of the writers is the median of {_range(rounds)} rounds, each measured "
            f"for {_range(round(run['seconds']) for run in runs)} s.")
    if kafka := [run for run in runs if "tuning" in run]:
        text += f" Kafka has warmed up for {_range(run['warmup_seconds'] for run in kafka)} s."
    rows = [[label, who, *(str(run["tuning"][name])
                           for name in ("fetchers", "producers", "linger_ms", "in_flight"))]
            for label, loads in by_load(kafka).items()
            if max(loads[0]["load"]["partitions"], loads[0]["load"]["outstanding"]) > 1
            for who, (run, *_) in by_player(loads).items()]
    return [textwrap.fill(text, 140), "",
            *table(["load", "system", "`num.replica.fetchers`", "producers", "`linger.ms`",
                    "requests in flight"], rows)]


def ratios(runs: Sequence[Run]) -> list[str]:
    def ratio(ours: Sequence[Run], theirs: Sequence[Run], name: str = RATE) -> str:
        return number(median(ours, name) / median(theirs, name) if theirs else None, 2)

    rows = []
    for label, loads in by_load(runs).items():
        peers = [of_kind(loads, "writers", system=name) for name in ("etcd", "nats", "kafka")]
        for who, group in by_player(run for run in loads if run["system"] in SIDES).items():
            other = of_kind(loads, "writers", system="against", client=group[0]["load"]["client"])
            other = other if group[0]["system"] == "quorum" else []
            rows.append([label, who, *(ratio(group, one) for one in [*peers, other]),
                         ratio(group, other, "p99_ms"), ratio(group, peers[-1], "p99_ms"),
                         number(median(group, "p99_ms") / median(group, "p50_ms"), 2)])
            label = ""
    return table(["load", "system", "rate / etcd", "/ JetStream", "/ Kafka", "/ --against",
                  "p99 / --against", "/ Kafka", "/ own p50"], rows)


def kills(runs: Sequence[Run]) -> list[str]:
    def gap(group: Sequence[Run], frozen: bool) -> str:
        gaps = of_kind(group, "gap", frozen=frozen)
        return spread(gaps, "next_commit_ms") if gaps else "-"

    return table(["system", "timeout ms", "killed process, ms", "silent machine, ms"],
                 ([who, f"{group[0]['timeout_ms']:,}", gap(group, False), gap(group, True)]
                  for who, group in by_player(runs).items()))


def _costs(runs: Sequence[Run]) -> Iterator[tuple[str, str]]:
    if many := of_kind(runs, "many"):
        percent, kib = median(many, "percent"), median(many, "replica_kib")
        yield (f"{many[0]['partitions']:,} idle partitions",
               f"{percent:.2f}% of a core per node, {kib:.1f} KiB per replica")
        yield "creating them", f"{median(many, 'created_and_led_ms') / 1000:.1f} s"
    if ready := of_kind(runs, "ready"):
        yield "restarting one of their nodes", f"{spread(ready, 'seconds', 1)} s"
    for has_tables in (False, True):
        if idle := of_kind(runs, "tables", tables=has_tables):
            word = "with" if has_tables else "no"
            yield (f"{idle[0]['shards']:,} idle Lead shards, {word} tables",
                   f"{median(idle, 'cpu_share'):.2%} of a core on the busiest node")
    if relayed := of_kind(runs, "relayed"):
        alone, beside = (cell([run[phase] for run in relayed], "p99_ms", 1)
                         for phase in ("without", "with"))
        yield (f"{relayed[0]['tails']:,} idle relayed tails",
               f"{sum(run['ended'] for run in relayed)} ended; another topic's p99 is {beside} ms, "
               f"and {alone} ms without them")
    if overload := of_kind(runs, "overload"):
        rate = statistics.median(run["calls"] / run["seconds"] for run in overload)
        yield (f"{overload[0]['outstanding']:,} concurrent 1 MB appends, `--memory-max` of "
               f"{overload[0]['limit_mib']} MiB",
               f"peak RSS {median(overload, 'peak_mib'):.0f} MiB, {rate:.0f} commits/s")


def costs(runs: Sequence[Run]) -> list[str]:
    sides = {who: dict(_costs(group)) for who, group in by_player(runs).items()}
    return table(["", *sides],
                 ([label, *(side.get(label, "-") for side in sides.values())]
                  for label in dict.fromkeys(row for side in sides.values() for row in side)))
