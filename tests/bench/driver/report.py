"""Makes the sections of the report from the runs, and puts them into a page.

A measured section of the page stands between two markers. Saving replaces only the sections that
the runs have figures for. All other text stays.
"""

import re
import textwrap
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass

import aims
import report_clients
import report_lead
import report_scenarios
from processes import Run
from tables import (
    CLIENTS,
    NAMES,
    best,
    by_load,
    by_player,
    median,
    number,
    of_kind,
    percentiles,
    spread,
    table,
)

END = "<!-- end of what was measured -->"
# New sections go before the next section of the report, or else before this heading.
METHOD = "## How it was measured"
# The name, the header and the digits of each figure of a load, after its rate.
FIGURES = [("p50_ms", "p50 ms", 2), ("p99_ms", "p99 ms", 2), ("cpu_us", "CPU µs a call", 1),
           ("switches", "switches a call", 2), ("client_cpu_us", "client's CPU µs", 1),
           ("written_bytes", "bytes written a record", 0), ("rss_mib", "MiB a node", 0)]
BEHIND = [("behind_p50_ms", "ms behind, p50", 0), ("behind_p99_ms", "p99", 0),
          ("behind_max_ms", "most", 0)]
# If other processes use more than this share of a core, the figures cannot be trusted. It leaves
# room for the idle nodes of Kafka, and for the kernel's own threads.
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
                cells = [number(median(group, name), digits) for name, _, digits in shown]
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


def _secure(runs: Sequence[Run]) -> list[str]:
    rows = []
    for label, loads in by_load(runs).items():
        for client in sorted({run["load"]["client"] for run in loads}):
            sides = [of_kind(loads, "secure", system=side, client=client)
                     for side in ("quorum", "secure")]
            if all(sides):
                plain, secured = (median(side, "records_per_second") for side in sides)
                rows.append([label, CLIENTS[client],
                             *(spread(side, "records_per_second") for side in sides),
                             number(secured / plain, 2),
                             " / ".join(number(median(side, "cpu_us"), 1) for side in sides)])
    return table(["load", "client", "records/s, plaintext", "with TLS, a JWT and 10,000 grants",
                  "ratio", "CPU µs a call"], rows)


def _instructions(runs: Sequence[Run]) -> list[str]:
    others = of_kind(runs, "instructions", system="against")
    base = median(others or runs, "instructions")
    return table(["system", "instructions of three nodes for one Append", "ratio"], (
        [who, spread(group, "instructions"), number(median(group, "instructions") / base, 3)]
        for who, group in by_player(runs).items()))


def _losses(runs: Sequence[Run]) -> list[str]:
    """A row for each load and client of Quorum at which any peer has a better figure."""
    rows, compared = [], False
    for label, loads in by_load(run for run in runs if "load" in run).items():
        peers = [run for run in loads if run["system"] != "quorum"]
        # In an open loop, the rate is given.
        figures = [("records_per_second", "records/s", 0)] * (not loads[0]["load"]["rate"])
        for who, group in by_player(run for run in loads if run["system"] == "quorum").items():
            lost = []
            for name, header, digits in figures + FIGURES[:3]:
                ours, theirs = median(group, name), best(peers, name)
                compared |= bool(theirs)
                if theirs and (ours < theirs[0] if name.endswith("second") else ours > theirs[0]):
                    lost.append(f"{header} {number(ours, digits)} "
                                f"({theirs[1]} {number(theirs[0], digits)})")
            rows += [[label, who.removeprefix("Quorum, "), "; ".join(lost)]] if lost else []
    nowhere = ["No peer has a better rate, p50, p99 or CPU time at any load."] if compared else []
    return table(["load", "client", "Quorum's figure, and the best peer's"], rows) or nowhere


def _catchup(runs: Sequence[Run]) -> list[str]:
    return table(["system", "MiB of keys and values", "MiB/s, start included"], (
        [who, spread(group[:1], "mib"), spread(group, "mib_per_second")]
        for who, group in by_player(runs).items()))


def _kills(runs: Sequence[Run]) -> list[str]:
    return table(["system", "from `kill -9` of the leader to the next commit"], (
        [who, percentiles([run["next_commit_ms"] for run in group])]
        for who, group in by_player(runs).items()))


def _many(runs: Sequence[Run]) -> list[str]:
    rows = []
    for who, group in by_player(runs).items():
        idle, ready = of_kind(group, "many"), of_kind(group, "ready")
        rows.append([who, spread(idle, "partitions"),
                     number(median(idle, "created_and_led_ms") / 1000, 1),
                     number(idle[0].get("leaderships_lost"), 0), number(aims.idle_percent(idle), 2),
                     number(aims.replica_kib(idle), 1),
                     spread(ready, "seconds", 2) if ready else "-"])
    return table(["system", "partitions", "s until all are led", "leaderships lost",
                  "idle: % of a core a node", "KiB a replica", "s until ready after `kill -9`"],
                 rows)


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


# The name of each section, its title, the first words of its rows, and the function for its lines.
SECTIONS: list[tuple[str, str, str, Callable[[Sequence[Run]], Iterable[str]]]] = [
    ("pair", "The load", "pair", _pair),
    ("aims", "Aims", "load spread tails catchup kills many", aims.lines),
    ("load", "Throughput and latency", "load", _throughput),
    ("open", "Latency at a fixed rate", "open", lambda runs: _load_table(runs, FIGURES[:3])),
    ("losses", "Where Quorum is behind", "load open", _losses),
    ("spread", "Many active partitions", "spread", lambda runs: _load_table(runs, FIGURES[:3])),
    ("tails", "Many readers", "tails", lambda runs: _load_table(runs, FIGURES[:2] + BEHIND)),
    ("catchup", "Catch-up", "catchup", _catchup),
    ("kills", "Failover", "kills", _kills),
    ("many", "Many idle partitions", "many", _many),
    ("lead", "Lead", "lead", report_lead.lines),
    ("clients", "The Go and Python libraries", "clients", report_clients.lines),
    ("secure", "The price of security", "secure", _secure),
    ("instructions", "Instructions of an append", "instructions", _instructions),
    ("syncs", "Syncs before the answer", "syncs", _syncs),
    *((name, title, name, lines) for name, title, lines in report_scenarios.SECTIONS),
]


def _origin(runs: Sequence[Run]) -> Iterator[str]:
    """Says how the runs were made, and names everything that speaks against their figures."""
    starts = list({id(run["facts"]): run["facts"] for run in runs}.values())
    systems = {run["system"] for run in runs}
    for facts in starts:
        versions = ", ".join(f"{name} {facts['versions'][system]}" for system, name in NAMES.items()
                             if system in systems and system in facts["versions"])
        yield f"`{facts['command']}` on {facts['date']}: {versions}; {facts['machine']}."
        rows = {run["row"].split()[0] for run in runs}
        if facts["missing"] and rows & {"load", "open", "syncs", "lead", "clients"}:
            missing = ", ".join(NAMES[system] for system in facts["missing"])
            yield f"Not installed, and left out: {missing}."
    loads = [run for run in runs if "load" in run]
    if noisy := [run for run in loads if run["foreign_cpu_share"] > FOREIGN_CPU_MAX]:
        yield (f"NOT QUIET: in {len(noisy)} of {len(loads)} loads, other processes used more than "
               f"{FOREIGN_CPU_MAX:.0%} of a core, and at most "
               f"{max(run['foreign_cpu_share'] for run in noisy):.0%}.")
    stolen = [run for run in loads if "stolen_cpu_share" in run]
    if stolen and (share := median(stolen, "stolen_cpu_share")) > STOLEN_CPU_MAX:
        yield (f"NOT QUIET: the host of this virtual machine withheld {share:.0%} of a core, in "
               "the median.")
    if kafka := [run for run in loads if run["system"] == "kafka"]:
        yield (f"The compilers of Kafka's JVMs still used "
               f"{median(kafka, 'compiler_cpu_share'):.0%} of a core.")
    if failed := [run for run in loads if run["errors"]]:
        yield (f"{sum(run['errors'] for run in failed)} calls failed, for example at "
               f"{failed[0]['system']}: {failed[0]['first_error']}")


def sections(runs: Sequence[Run]) -> list[Section]:
    found = []
    for name, title, rows, make_lines in SECTIONS:
        own = [run for run in runs if run["row"].split()[0] in rows.split()]
        if own and (lines := list(make_lines(own))):
            origin = textwrap.wrap(" ".join(_origin(own)), 140, break_on_hyphens=False)
            found.append(Section(name, title, "\n".join([*lines, "", *origin]).strip()))
    return found


def render(measured: Sequence[Section]) -> str:
    return "".join(f"\n## {section.title}\n\n{section.text}\n" for section in measured)


def _place_for(page: str, name: str) -> int:
    names = [section[0] for section in SECTIONS]
    for later in names[names.index(name) + 1:]:
        if (marker := page.find(f"<!-- measured: {later} -->")) >= 0:
            return max(0, page.rfind("\n## ", 0, marker))
    return page.index(f"\n{METHOD}") if f"\n{METHOD}" in page else len(page)


def save(page: str, measured: Sequence[Section]) -> str:
    for section in measured:
        begin = f"<!-- measured: {section.name} -->"
        block = f"{begin}\n\n{section.text}\n\n{END}"
        # A section whose end marker is lost must not take the next section with it.
        if old := re.search(f"{begin}(?:(?!<!-- measured: ).)*?{END}", page, re.DOTALL):
            page = page[:old.start()] + block + page[old.end():]
        else:
            at = _place_for(page, section.name)
            page = f"{page[:at]}\n## {section.title}\n\n{block}\n{page[at:]}"
    return page
