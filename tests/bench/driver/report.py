"""Makes the sections of the report from the runs."""

import textwrap
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial

import report_consumers
import report_disk
import report_far
import report_goodput
import report_history
import report_keys
import report_log
import report_producers
import report_ratios
import report_width
from cases import CASES
from processes import Run
from tables import (
    NAMES,
    by_load,
    by_player,
    cell,
    median,
    number,
    of_kind,
    part,
    spread,
    table,
)

# The name, the header and the digits of each figure of a load, after its rate.
FIGURES = [("p50_ms", "p50 ms", 2), ("p99_ms", "p99 ms", 2), ("cpu_us", "CPU µs a call", 1),
           ("switches", "switches a call", 2), ("client_cpu_us", "client's CPU µs", 1),
           ("written_bytes", "bytes written a record", 0), ("rss_mib", "MiB a node", 0)]
BEHIND = [("behind_p50_ms", "ms behind, p50", 0), ("behind_p99_ms", "p99", 0),
          ("behind_max_ms", "most", 0)]
# If other processes use more than this share of a core, the figures cannot be trusted. It leaves
# room for the kernel's own threads.
FOREIGN_CPU_MAX = 0.25
STOLEN_CPU_MAX = 0.05
Figures = Sequence[tuple[str, str, int]]


@dataclass(frozen=True)
class Section:
    name: str
    title: str
    text: str


def _load_table(runs: Sequence[Run], figures: Figures, with_ratio: bool = False) -> list[str]:
    def rows() -> Iterator[list[str]]:
        for label, loads in by_load(runs).items():
            shown = [one for one in figures if one not in BEHIND or loads[0]["load"]["tails"]]
            blank = [""] * (len(figures) - len(shown))
            for who, group in by_player(loads).items():
                cells = [cell(group, name, digits) for name, _, digits in shown]
                yield [label, who, spread(group, "records_per_second"), *cells, *blank]
                label = ""
            for client in sorted({run["load"]["client"] for run in loads}) if with_ratio else ():
                ours, theirs = (of_kind(loads, "pair", system=side, client=client)
                                for side in ("quorum", "against"))
                if ours and theirs:
                    medians = [(median(ours, name), median(theirs, name))
                               for name in ["records_per_second", *(one[0] for one in shown)]]
                    ratios = [number(a / b if b else None, 2) for a, b in medians]
                    yield ["", f"ratio, {client}", *ratios, *blank]

    return table(["load", "system", "records/s", *(header for _, header, _ in figures)], rows())


def _throughput(runs: Sequence[Run]) -> Iterator[str]:
    yield from _load_table(of_kind(runs, "load"), FIGURES[:4] + FIGURES[-1:])
    if floors := of_kind(runs, "floor"):
        yield ""
        yield (f"A bare gRPC call took {spread(floors, 'call_ms', 3)} ms, and an fdatasync of "
               f"4 KiB {spread(floors, 'sync_ms', 3)} ms (p50).")


def _pair(runs: Sequence[Run]) -> list[str]:
    has_tails = any(run["load"]["tails"] for run in runs)
    return _load_table(runs, FIGURES + (BEHIND if has_tails else []), with_ratio=True)


def _instructions(runs: Sequence[Run]) -> list[str]:
    others = of_kind(runs, "instructions", system="against")
    base = median(others or runs, "instructions")
    return table(["system", "instructions of three nodes for one Append", "ratio"], (
        [who, spread(group, "instructions"), number(median(group, "instructions") / base, 3)]
        for who, group in by_player(runs).items()))


def _syncs(runs: Sequence[Run]) -> list[str]:
    def verdict(run: Run) -> str:
        if min(run["delayed_ms"]) < run["delay_ms"]:
            return "NO"
        return "yes" if run["plain_ms"] < run["delay_ms"] / 2 else "unclear: slow without a delay"

    header = ["system", "p50 ms", f"with syncs {runs[0]['delay_ms']} ms longer at nodes 1 and 2",
              "1 and 3", "2 and 3", "waits for a majority's syncs"]
    return table(header, (
        [who, *(number(ms, 0) for ms in [run["plain_ms"], *run["delayed_ms"]]),
         verdict(run)]
        for who, (run, *_) in by_player(runs).items()))


_COMPARED = [*CASES["keys"], *CASES["leases"], *CASES["outages"], *CASES["locks"], "owner",
             "traffic"]
# The name of each section, its title, its parts, and the function for its lines.
SECTIONS: list[tuple[str, str, str, Callable[[Sequence[Run]], Iterable[str]]]] = [
    ("pair", "The load", "pair", _pair),
    ("writers", "Writers", "writers", report_log.writers),
    ("method", "Method of the writers", "writers", report_log.method),
    ("ratios", "Ratios", "writers", report_log.ratios),
    ("load", "Throughput and latency", "load", _throughput),
    ("kills", "Failover", "kills", report_log.kills),
    ("far", "Zones and regions", "far", report_far.lines),
    ("costs", "Costs", "many tables relayed overload", report_log.costs),
    ("comparison", "Comparison", " ".join(_COMPARED), report_keys.comparison),
    ("disks", "Slow and full disks", "disks", report_disk.disks),
    ("replays", "Replays from disk", "replays", report_disk.replays),
    ("backups", "Frequent backups", "backups", report_disk.backups),
    ("history", "History", "history-calls history-idle history-watcher", report_history.costs),
    ("undo", "Undo", "undo", report_history.undo),
    ("followers", "Leaders and followers", " ".join(CASES["followers"]),
     partial(report_ratios.lines, report_ratios.FOLLOWERS)),
    ("goodput", "Overload", " ".join(CASES["goodput"]), report_goodput.lines),
    ("renewals", "Renewals beside a flood", "renewals",
     partial(report_ratios.lines, report_ratios.RENEWALS)),
    ("producers", "Producers", " ".join(CASES["producers"]), report_producers.lines),
    ("gains", "Ratios of the producers", " ".join(CASES["producers"]), report_producers.ratios),
    ("libraries", "Libraries", "width", report_width.lines),
    ("library-ratios", "Ratios of the libraries", " ".join(CASES["libraries"]),
     partial(report_ratios.lines, report_width.RATIOS)),
    ("consumers", "Consumers", " ".join(CASES["consumers"]), report_consumers.lines),
    ("streams", "Events and backlogs", " ".join(CASES["streams"]),
     partial(report_ratios.lines, report_ratios.STREAMS)),
    ("kafka", "Kafka's producer", "events random event-bytes", report_ratios.kafka),
    ("groups", "Consumer groups", " ".join(CASES["groups"]),
     partial(report_ratios.lines, report_ratios.GROUPS)),
    ("tenants", "A control plane", " ".join(CASES["tenants"]),
     partial(report_ratios.lines, report_ratios.TENANTS + report_ratios.PREFIXES)),
    ("instructions", "Instructions of an append", "instructions", _instructions),
    ("syncs", "Syncs before the answer", "syncs", _syncs),
]


def _origin(runs: Sequence[Run]) -> Iterator[str]:
    """Says how the runs were made, and names everything that speaks against their figures."""
    # The commands of the starts that share their date, their programs and their machine.
    commands: dict[tuple[str, str, str], list[Run]] = {}
    for facts in {id(run["facts"]): run["facts"] for run in runs}.values():
        key = facts["date"], facts["versions"].get("quorum", ""), facts["machine"]
        commands.setdefault(key, []).append(facts)
    systems = {run["system"] for run in runs}
    for (date, _, machine), starts in commands.items():
        known = {system: text for facts in starts for system, text in facts["versions"].items()}
        versions = ", ".join(f"{name} {known[system]}" for system, name in NAMES.items()
                             if system in systems and system in known)
        words = ", ".join(f"`{facts['command']}`" for facts in starts)
        yield f"{words} on {date}: {versions}; {machine}."
        if missing := {system for facts in starts for system in facts["missing"]}:
            names = ", ".join(NAMES[system] for system in sorted(missing))
            yield f"Not installed, and left out: {names}."
    loads = [run for run in runs if "load" in run]
    if noisy := [run for run in loads if run["foreign_cpu_share"] > FOREIGN_CPU_MAX]:
        yield (f"In {len(noisy)} of {len(loads)} loads, other processes used more than "
               f"{FOREIGN_CPU_MAX:.0%} of a core, and at most "
               f"{max(run['foreign_cpu_share'] for run in noisy):.0%}.")
    stolen = [run for run in loads if "stolen_cpu_share" in run]
    if stolen and (share := median(stolen, "stolen_cpu_share")) > STOLEN_CPU_MAX:
        yield (f"The host of this virtual machine withheld {share:.0%} of a core, in "
               "the median.")
    if kafka := [run for run in loads if run["system"].startswith("kafka")]:
        yield (f"The compilers of Kafka's JVMs still used "
               f"{median(kafka, 'compiler_cpu_share'):.0%} of a core in the median, and at most "
               f"{max(run['compiler_cpu_share'] for run in kafka):.0%}.")
    if failed := [run for run in loads if run["errors"]]:
        yield (f"{sum(run['errors'] for run in failed)} calls failed, for example at "
               f"{failed[0]['system']}: {failed[0]['first_error']}")


def _paragraph(sentences: Iterable[str]) -> str:
    return textwrap.fill(" ".join(sentences), 140, break_on_hyphens=False)


def sections(runs: Sequence[Run]) -> list[Section]:
    found = []
    for name, title, parts, make_lines in SECTIONS:
        own = [run for run in runs if part(run) in parts.split()]
        if own and (lines := list(make_lines(own))):
            found.append(Section(name, title, "\n".join(lines).strip()))
    if runs:
        found.append(Section("origin", "Command and hardware", _paragraph(_origin(runs))))
    return found


def render(measured: Sequence[Section]) -> str:
    return "".join(f"\n## {one.title}\n\n{one.text}\n" for one in measured)
