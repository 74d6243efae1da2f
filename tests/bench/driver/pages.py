"""Puts measured sections into a page, between their two markers. All other text stays.

A page compares Quorum only with its peers. So it never gets the runs of --against, and no figure
without those of the peers beside it. A section is replaced only as a whole, so that no old row
stands among new ones.
"""

import re
import textwrap
from collections.abc import Iterator, Sequence

import report
import report_keys
from clusters import PEERS, Load
from processes import Failure, Run
from producer_cases import LOADS
from tables import NAMES, part
from writers import PLAYERS

END = "<!-- end -->"


def _shown(pages: str) -> dict[str, set[str]]:
    """The parts of each section that the pages have."""
    return {name: set(parts.split()) for name, _, parts, _ in report.SECTIONS
            if f"<!-- measured: {name} -->" in pages}


def published(pages: str, runs: Sequence[Run]) -> list[Run]:
    shown = set().union(*_shown(pages).values())
    return [run for run in runs if run["system"] != "against" and part(run) in shown]


def partial(pages: str, runs: Sequence[Run]) -> dict[str, list[str]]:
    """The sections of which only some parts were measured, with the parts that they lack."""
    measured = set(map(part, runs))
    return {name: sorted(parts - measured) for name, parts in _shown(pages).items()
            if parts & measured and parts - measured}


def _systems_beside(run: Run) -> Sequence[str]:
    """The systems that the page shows beside a run."""
    if part(run) == "writers":
        players = PLAYERS[Load(**run["load"] | {"client": "append"})]
        return ["quorum", "kafka", *(name for name in PEERS if name in players)]
    if part(run) == "kills":
        return ["quorum", *PEERS]
    if part(run) == "backlog":
        return ["quorum", "nats"] if run["run"] == "go_consume" else []
    if run["run"] == "producers":
        return ["quorum", "kafka"] if LOADS[part(run)].has_kafka else []
    if part(run) == "far":
        client = run.get("load", {}).get("client")
        has_etcd = run["case"] == "catchup" or client in ("append", "read")
    else:
        has_etcd = any(row.has_etcd and row.kind == run["run"] for row in report_keys.ROWS)
    return ["quorum", "etcd"] if has_etcd else []


def _gaps(runs: Sequence[Run], rounds_min: int) -> Iterator[str]:
    rows: dict[str, list[Run]] = {}
    for run in runs:
        # These fields tell apart the rows of a part.
        fields = [run.get(name) for name in ("run", "case", "rtt_ms", "frozen", "tables", "readers",
                                             "mark", "disk")]
        shape = run.get("load", {}) | {"client": ""}
        rows.setdefault(str([part(run), fields, shape]), []).append(run)
    for row in rows.values():
        for system in set(_systems_beside(row[0])) - {run["system"] for run in row}:
            yield f"{part(row[0])} lacks {NAMES[system]}"
        rounds: dict[tuple[str, str, int], set[int]] = {}
        for run in row:
            rounds.setdefault((run["row"], run["system"], run.get("timeout_ms", 0)),
                              set()).add(run["round"])
        yield from (f"{name} has fewer than {rounds_min} rounds"
                    for (name, _, _), seen in rounds.items() if len(seen) < rounds_min)


def require_complete(runs: Sequence[Run], rounds_min: int) -> None:
    if gaps := sorted(set(_gaps(runs, rounds_min))):
        raise Failure(f"nothing is saved, because {'; '.join(gaps)}. Measure these rows with the "
                      "same --results")


def _setup(name: str, runs: Sequence[Run]) -> str:
    """The commands, the versions and the machine of a section."""
    facts = [run["facts"] for run in runs]
    if len({(one["versions"]["quorum"], one["machine"]) for one in facts}) > 1:
        raise Failure(f"nothing is saved, because the rows of {name} are from different builds or "
                      "machines. Measure them with a new --results")
    commands = (re.sub(r" --(against|systems)[= ]\S+", "", one["command"]) for one in facts)
    versions = (f"{title} {run['facts']['versions'][system].split()[0]}"
                for system, title in NAMES.items() for run in runs
                if run["system"] == system and system in run["facts"]["versions"])
    lines = [f"* `{command}`" for command in dict.fromkeys(commands)]
    return "\n".join([textwrap.fill(f"{', '.join(dict.fromkeys(versions))}; {facts[0]['machine']}:",
                                    140), "", *lines])


def save(page: str, runs: Sequence[Run]) -> str:
    """Replaces the sections that these published runs fill."""
    texts = {section.name: section.text for section in report.sections(runs)}
    shown, lacking = _shown(page), partial(page, runs)

    def replaced(found: re.Match[str]) -> str:
        marker, name = found.groups()
        if name not in texts or name in lacking:
            return found[0]
        setup = _setup(name, [run for run in runs if part(run) in shown[name]])
        # The README leaves the setup to docs/benchmarks.md.
        return "\n\n".join([marker, texts[name], *[setup] * (name != "summary"), END])

    # A section whose end marker is lost must not take the next section with it.
    return re.sub(rf"(?s)(<!-- measured: (\w+) -->)(?:(?!<!-- measured: ).)*?{END}", replaced, page)
