"""Puts the measured tables into the pages, each between its two markers. All other text stays.

Either all tables are replaced or none, so that no old row stands among new ones. The exception is
a table that is saved alone, which therefore names its own build and machine.
"""

import re
import textwrap
from collections.abc import Iterable, Iterator, Sequence

import report_width
from clusters import PEERS
from options import SAVED_ROUNDS_MIN
from page_rows import ALL, BY_CLIENT, BY_PLACE, SUMMARY, TABLES, Row
from processes import Failure, Run
from tables import NAMES, RATE, cell, marked, median, table

END = "<!-- end -->"
# These flags select what is measured, and do not change how.
_SELECTION = r" --(against|runs|cases|systems|writers-on|libraries|verbs|calls)[= ]\S+"
# A section whose end marker is lost must not take the next section with it.
_SECTION = re.compile(rf"(?s)(<!-- measured: (\w+) -->)(?:(?!<!-- measured: ).)*?{END}")


def _gaps(runs: Sequence[Run], names: Iterable[str]) -> Iterator[str]:
    for name in names:
        for row in TABLES[name]:
            for system in ("quorum", *row.peers):
                if (count := len(row.select(runs, system))) < SAVED_ROUNDS_MIN:
                    yield (f"{name}: {NAMES[system]} has {count} of {SAVED_ROUNDS_MIN} rounds for "
                           f"{row.ours}")


def _rivals(runs: Sequence[Run], row: Row) -> dict[str, float]:
    """The figures of the peers that also fsync."""
    return {peer: median(row.select(runs, peer), row.figure) for peer in row.peers
            if peer in PEERS and _cell(runs, row, peer) != "-"}


def _cell(runs: Sequence[Run], row: Row, system: str) -> str:
    if system not in ("quorum", *row.peers):
        return "-"
    group = row.select(runs, system)
    text = cell(group, row.figure, row.digits)
    if system != "quorum" or text == "-":
        return text
    return marked(median(group, row.figure), _rivals(runs, row).values(), row.figure, row.digits)


def _table(runs: Sequence[Run], name: str) -> list[str]:
    def label(row: Row) -> str:
        return row.label.format_map(row.select(runs, "quorum")[0])

    rows = TABLES[name]
    if name in BY_CLIENT:
        return report_width.matrix(runs, rows[0].figure)
    systems = ["quorum", *(peer for peer in ALL if any(peer in row.peers for row in rows))]
    places = ("'s leader", "'s follower") if name in BY_PLACE else ("",)
    lines = (rows[first:first + len(places)] for first in range(0, len(rows), len(places)))
    return table(["", *(NAMES[system] + place for system in systems for place in places)],
                 ([label(line[0]), *(_cell(runs, row, one) for one in systems for row in line)]
                  for line in lines))


def _summary(runs: Sequence[Run]) -> list[str]:
    def cells(row: Row) -> list[str]:
        rivals = _rivals(runs, row)
        best = (max if row.figure == RATE else min)(rivals, key=rivals.__getitem__)
        return [row.label, _cell(runs, row, "quorum"), _cell(runs, row, best), NAMES[best]]

    return table(["", "Quorum", "best rival that also fsyncs", "its name"], map(cells, SUMMARY))


def _setup(runs: Sequence[Run]) -> list[str]:
    facts = [run["facts"] for run in runs]
    setups = {(one["versions"]["quorum"], one["machine"], re.sub(_SELECTION, "", one["command"]))
              for one in facts}
    if len(setups) > 1:
        raise Failure("nothing is saved, because the rows are from different builds, machines or "
                      f"flags: {sorted(setups)}. Measure them with a new --results")
    (_, machine, command), = setups
    versions = {name: text.split()[0] for one in facts for name, text in one["versions"].items()}
    systems = ", ".join(f"{NAMES[name]} {versions[name]}" for name in ("quorum", *PEERS))
    return textwrap.wrap(f"`{command}` measured the figures, with {systems}, on {machine}.", 140,
                         break_on_hyphens=False)


def _warmup(runs: Sequence[Run]) -> list[str]:
    kafka = [run for run in runs if "tuning" in run]
    worst = max(run["compiler_cpu_share"] for run in kafka)
    return [f"Kafka warmed up for {kafka[0]['warmup_seconds']:g} s. In the median load, its JIT "
            f"compilers still used {100 * median(kafka, 'compiler_cpu_share'):.0f} % of a core.",
            f"In the worst they used {100 * worst:.0f} %, which understates Kafka's speed there."]


def fill(pages: Sequence[str], runs: Sequence[Run]) -> list[str]:
    """Returns the new text of each page."""
    if gaps := list(dict.fromkeys(_gaps(runs, TABLES))):
        raise Failure("\n  ".join(["nothing is saved, because figures are missing. Measure them "
                                   "with --save, --runs and the same --results:", *gaps]))
    sections = {name: _table(runs, name) for name in TABLES}
    sections |= {"summary": _summary(runs), "setup": _setup(runs), "warmup": _warmup(runs)}
    if wrong := {name for page in pages for _, name in _SECTION.findall(page)} ^ set(sections):
        raise Failure(f"nothing is saved, because the markers of {', '.join(sorted(wrong))} are "
                      "missing or unknown. Correct them, and use --results, --report and --save")
    return [_replace(page, sections) for page in pages]


def _replace(page: str, sections: dict[str, list[str]]) -> str:
    return _SECTION.sub(lambda found: "\n".join([found[1], "", *sections[found[2]], "", END])
                        if found[2] in sections else found[0], page)


def _note(runs: Sequence[Run], rows: Sequence[Row]) -> list[str]:
    used = [run for row in rows for system in ("quorum", *row.peers)
            for run in row.select(runs, system)]
    machines = {run["facts"]["machine"] for run in used}
    builds = dict.fromkeys((NAMES[run["system"]], run["facts"]["versions"][
        run["system"].removesuffix("-no-fsync")]) for run in used)
    if len(machines) > 1 or len(builds) > len(dict(builds.keys())):
        raise Failure("nothing is saved, because the rows are from different builds or machines: "
                      f"{[*builds, *machines]}. Measure them with a new --results")
    systems = " and ".join(f"{name} {version.split()[0]}" for name, version in builds)
    return textwrap.wrap(f"This table is from a later run, with {systems}, on {machines.pop()}.",
                         140, break_on_hyphens=False)


def fill_only(pages: Sequence[str], runs: Sequence[Run], names: Sequence[str]) -> list[str]:
    """Returns the pages with only these tables replaced."""
    if gaps := list(dict.fromkeys(_gaps(runs, names))):
        raise Failure("\n  ".join(["nothing is saved, because figures are missing:", *gaps]))
    if lost := set(names) - {name for page in pages for _, name in _SECTION.findall(page)}:
        raise Failure(f"nothing is saved, because the markers of {', '.join(sorted(lost))} are "
                      "missing")
    sections = {name: [*_table(runs, name), "", *_note(runs, TABLES[name])] for name in names}
    return [_replace(page, sections) for page in pages]
