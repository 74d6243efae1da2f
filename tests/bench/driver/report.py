"""Makes the sections of the report from the runs."""

import textwrap
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass

from page_rows import ALL, BY_PLACE, TABLES, Row
from processes import Run
from tables import (
    NAMES,
    by_load,
    by_player,
    cell,
    median,
    number,
    of_kind,
    player,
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


def _cpu(runs: Sequence[Run]) -> str:
    """The microseconds of a record, in all nodes and in the client."""
    if not runs or not all(run.get("records") and "client_cpu_share" in run for run in runs):
        return "-"
    clients = [{"us": 1e6 * run["client_cpu_share"] * run["seconds"] / run["records"]}
               for run in runs]
    return f"{median(runs, 'record_cpu_us'):.0f}; {median(clients, 'us'):.0f}"


def _comparison(name: str, runs: Sequence[Run]) -> list[str]:
    """A table of the page, with the range of each figure, and Quorum's ratio to each other system.
    It has only the rows that were measured."""
    rows = TABLES[name]
    others = {system: player(found[0] | {"load": {}}) for system in ("against", *ALL)
              if (found := [run for row in rows for run in row.select(runs, system)])}

    def cells(index: int, row: Row) -> Iterator[list[str]]:
        ours, *theirs = (row.select(runs, system) for system in ("quorum", *others))
        if not (first := next(filter(None, (ours, *theirs)), None)):
            return
        place = (", leader", ", follower")[index % 2] if name in BY_PLACE else ""
        bases = (median(group, row.figure) if ours and group else 0 for group in theirs)
        yield [row.label.format_map(first[0]) + place,
               *(spread(group, row.figure, row.digits) if group else "-"
                 for group in (ours, *theirs)),
               *(number(median(ours, row.figure) / base if base else None, 2) for base in bases),
               _cpu(ours)]

    return table(["", "Quorum", *others.values(), *(f"/ {one}" for one in others.values()),
                  "CPU µs: nodes; client"],
                 (line for index, row in enumerate(rows) for line in cells(index, row)))


# The runs that have no table on the page, each with its title and the function for its lines.
SECTIONS: dict[str, tuple[str, Callable[[Sequence[Run]], Iterable[str]]]] = {
    "pair": ("The load", _pair), "load": ("Throughput and latency", _throughput),
    "instructions": ("Instructions of an append", _instructions),
    "syncs": ("Syncs before the answer", _syncs)}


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
    found = [Section(name, title, "\n".join(make_lines(own)).strip())
             for name, (title, make_lines) in SECTIONS.items()
             if (own := [run for run in runs if run["row"].split()[0] == name])]
    # The headline repeats rows of other tables.
    found += [Section(name, name, "\n".join(lines)) for name in TABLES
              if name != "headline" and (lines := _comparison(name, runs))]
    if runs:
        found.append(Section("origin", "Command and hardware", _paragraph(_origin(runs))))
    return found


def render(measured: Sequence[Section]) -> str:
    return "".join(f"\n## {one.title}\n\n{one.text}\n" for one in measured)
