"""The tables whose rows each compare two measurements of one start of the benchmark."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from call_load import CALLS
from followers import CALLERS, PLACES
from processes import Run
from producer_cases import RTT_MS
from tables import NAMES, RATE, figure, median, number, of_kind, spread, table
from tenants import PREFIX_ENTRIES


@dataclass(frozen=True)
class Ratio:
    label: str
    part: str
    kind: str
    figure: str = RATE
    digits: int = 0
    # How the second measurement differs from the first. An empty name means that it does not.
    base_system: str = "against"
    base_kind: str = ""
    base_figure: str = ""
    system: str = "quorum"
    library: str | None = None


def _backlog(part: str, where: str) -> Iterator[Ratio]:
    yield Ratio(f"backlog {where}: a tail, records/s", part, "tail")
    for language in ("go", "java"):
        yield Ratio(f"… {language.title()}'s group", part, language)
        for base, system in (("", "against"), (" / without", "quorum")):
            yield Ratio(f"… … with an interval of 1 s{base}", part, f"{language}_interval",
                        base_system=system, base_kind=language)
    for label, kind, base in (("a tail", "tail", "group_interval"), ("Go's group", "go", "group"),
                              ("Go's group with an interval", "go_interval", "group_interval")):
        yield Ratio(f"… {label} / Kafka's group", part, kind, base_system="kafka", base_kind=base)


_WRITES = {"events": "events, 128 appends of 100", "far-events": "… at 60 ms and 100 Mbit/s",
           "random": "random values, 128 appends of 100", "lone-appends": "lone appends",
           "puts": "Puts"}
_MEMORY = [*((part, "write") for part in _WRITES), ("event-backlog", "tail"),
           ("one-backlog", "go"), ("wide-backlog", "go"), ("cat", "cat")]
STREAMS = [
    *(Ratio(f"bytes of an event {label}", "event-bytes", "bytes", name) for name, label in (
        ("disk", "on one disk"), ("written", "written by all nodes"), ("sent", "between nodes"))),
    *(Ratio(f"{label}, records/s", part, "write") for part, label in _WRITES.items()),
    Ratio("Mbit/s that the link of 100 really carried", "far-events", "write", "link_mbit"),
    Ratio("backlog of events: a tail, records/s", "event-backlog", "tail"),
    *_backlog("one-backlog", "on 1 partition"), *_backlog("wide-backlog", "on 12 partitions"),
    Ratio("`consume --batch=1000 -- cat` on 12 partitions, records/s", "cat", "cat"),
    *(Ratio(f"a node's peak MiB in {part}", part, kind, "peak_mib") for part, kind in _MEMORY)]
GROUPS = [
    Ratio("s for a backlog, if each 20th call fails / none", "flaky-handler", "failing", "seconds",
          2, "quorum", "sound"),
    Ratio("s for a backlog, with a quick handler", "quick-handler", "go", "seconds", 2),
    Ratio("s for a backlog, with 0.5 s for any batch", "slow-handler", "go", "seconds", 2),
    Ratio("CPU s of `consume` / on a tenth of the partitions", "many-partitions", "many",
          "cpu_seconds", 2, "quorum", "few"),
    *(Ratio(f"CPU ms of `{verb}`{whose} / beside a tenth of the {size}", "search", f"{verb}_{size}",
            name, 1, "quorum", f"{verb}_base")
      for verb in ("lag", "doctor") for size in ("topics", "keys")
      for name, whose in (("own_cpu_ms", ""), ("cpu_ms", " and the nodes")))]
TENANTS = [
    Ratio(f"{label}, p50 ms", "control-plane", kind, name, 2, base_system, "", base, system)
    for label, kind, name, base, system, base_system in (
        ("a shard's compare-and-set / its Put", "writes", "compare_ms", "put_ms", "quorum", ""),
        ("a List of one tenant / in one partition", "list", "list_ms", "single_ms", "quorum", ""),
        ("a write to its status / two Puts", "status", "status_ms", "two_puts_ms", "quorum", ""),
        ("… in etcd", "status", "status_ms", "two_puts_ms", "etcd", ""),
        ("a write to its status / in etcd", "status", "status_ms", "", "quorum", "etcd"))]
PREFIXES = [
    Ratio(f"{label} {call.title()} with {PREFIX_ENTRIES:,} prefix entries / with one entry, p50 ms",
          "prefixes", "access", f"{caller}_{call}_ms", 3, "", "", f"base_{call}_ms")
    for caller, label in (("topic", "a"), ("tenant", "a tenant's")) for call in ("get", "put")]
RENEWALS = [Ratio(f"{label}, {place}", "renewals", kind, name)
            for kind, place in (("leader", "at the leader"), ("follower", "through a follower"))
            for name, label in (("timely_percent", "% of renewals in time"),
                                ("mean_ms", "… their mean ms"), ("gets_per_second", "… Gets/s"))]
FOLLOWERS = [
    Ratio(f"{call.title()} {where}, {label}", part, f"{kind}_{call}_{place}", name, digits, system)
    for label, part, kind, name, digits in (
        (f"{CALLERS} callers, calls/s", "near-calls", "busy", RATE, 0),
        (f"{CALLERS} callers, CPU µs", "near-calls", "busy", "cpu_us", 1),
        ("alone, p50 ms", "near-calls", "lone", "p50_ms", 3),
        (f"alone at {RTT_MS} ms, p50 ms", "far-calls", "far", "p50_ms", 1))
    for call in CALLS for place, where in PLACES.items() for system in ("against", "etcd")]


def _cells(ratio: Ratio, runs: Sequence[Run]) -> Iterator[list[str]]:
    def select(system: str, kind: str) -> list[Run]:
        return [run for run in runs if run.get("library") == ratio.library
                and (run["part"], run["system"], run["run"]) == (ratio.part, system, kind)]

    if not (own := select(ratio.system, ratio.kind)):
        return
    system, name = ratio.base_system or ratio.system, ratio.base_figure or ratio.figure
    base = [run for run in select(system, ratio.base_kind or ratio.kind)
            if run["facts"] is own[0]["facts"]]
    cells = [ratio.label, number(median(own, ratio.figure), ratio.digits)]
    if not base:
        yield from [[*cells, "-", "-", "-"]] * (system == "against")
        return
    # The two turns of one round are close in time, so a drift of the machine cancels out.
    ratios = [figure(run, ratio.figure) / figure(other, name) for run in own for other in base
              if run["round"] == other["round"] and figure(other, name)]
    text = spread([{"ratio": one} for one in ratios], "ratio", 2) if ratios else "-"
    yield [*cells, number(median(base, name), ratio.digits),
           NAMES.get(system) or base[0]["facts"]["against"], text]


def kafka(runs: Sequence[Run]) -> list[str]:
    rows = [[f"{'random values' if codec == 'none' else f'events with {codec}'}, records/s",
             spread(of_kind(runs, "write", codec=codec), RATE)]
            for codec in sorted({run["codec"] for run in runs if "codec" in run})]
    if sizes := of_kind(runs, "bytes", system="kafka"):
        rows += [[f"bytes of an event with zstd, {name}", spread(sizes, name)]
                 for name in ("disk", "written")]
    return table(["", "Kafka"], rows)


def lines(ratios: Sequence[Ratio], runs: Sequence[Run]) -> list[str]:
    return table(["", "measured", "base", "its system", "ratio in a round"],
                 (cells for ratio in ratios for cells in _cells(ratio, runs)))
