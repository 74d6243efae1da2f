"""Selects runs, and writes their figures as text."""

import statistics
from collections.abc import Iterable, Sequence

from processes import Run

NAMES = {"quorum": "Quorum", "etcd": "etcd", "nats": "JetStream", "kafka": "Kafka",
         "kafka-no-fsync": "Kafka, no fsync"}
CLIENTS = {"append": "Append", "producer": "C++ Producer", "batch": "AppendBatch",
           "idempotent": "idempotent Append", "go-producer": "Go Producer",
           "go-shard": "`Shard.Put`"}
# A 99th percentile needs ten samples above it.
P99_SAMPLES_MIN = 1000
RATE = "records_per_second"


def of_kind(runs: Iterable[Run], kind: str, **wanted: object) -> list[Run]:
    """A name in `wanted` is that of a field of the run, or of its load."""
    return [run for run in runs if run["run"] == kind
            and wanted.items() <= (run | run.get("load", {})).items()]


def figure(run: Run, name: str) -> float:
    """A field of a run, or a figure that follows from the fields of a load."""
    if name in run:
        return float(run[name])
    calls, records = run["calls"] / run["seconds"], run["records"] / run["seconds"]
    return float({
        "records_per_second": records,
        "cpu_us": sum(run["cpu_share_by_node"]) / calls * 1e6,
        "record_cpu_us": sum(run["cpu_share_by_node"]) / records * 1e6,
        "client_cpu_us": run["client_cpu_share"] / calls * 1e6,
        "switches": run["switches_per_second"] / calls,
        "written_bytes": run["written_bytes_per_second"] / records,
    }[name])


def median(runs: Sequence[Run], name: str) -> float:
    return statistics.median(figure(run, name) for run in runs)


def number(value: float | None, digits: int) -> str:
    return "-" if value is None else f"{value:,.{digits}f}"


def marked(ours: float | None, peers: Iterable[float | None], name: str, digits: int) -> str:
    """Quorum's figure, in bold if a peer has a better one. Rates and shares should be high."""
    sign = -1 if name.endswith(("per_second", "sustained", "timely_share")) else 1
    lost = ours is not None and any(
        peer is not None and sign * round(peer, digits) < sign * round(ours, digits)
        for peer in peers)
    return f"**{number(ours, digits)}**" if lost else number(ours, digits)


def spread(runs: Sequence[Run], name: str, digits: int = 0) -> str:
    """The median and the range as text."""
    values = [figure(run, name) for run in runs]
    text = number(statistics.median(values), digits)
    if len(values) > 1:
        text += f" ({number(min(values), digits)}-{number(max(values), digits)})"
    return text


def cell(runs: Sequence[Run], name: str, digits: int) -> str:
    """The median of the runs as text, or a dash for a percentile of too few calls."""
    too_few = name == "p99_ms" and min(run["calls"] for run in runs) < P99_SAMPLES_MIN
    return number(None if too_few else median(runs, name), digits)


def table(header: Sequence[str], body: Iterable[Sequence[str]]) -> list[str]:
    """A Markdown table whose columns are aligned, so that it can be read as text, too. A table
    without rows has no lines."""
    rows = [header, *body]
    widths = [max(3, *(len(row[i]) for row in rows)) for i in range(len(header))]
    rows.insert(1, ["-" * width for width in widths])
    lines = ["| " + " | ".join(map(str.ljust, row, widths, strict=False)) + " |" for row in rows]
    return lines if len(lines) > 2 else []


def player(run: Run) -> str:
    """The name of the system of a run, and of its client if the system has several."""
    name = NAMES.get(run["system"]) or str(run["facts"]["against"])
    client = CLIENTS.get(run.get("load", {}).get("client"))
    return f"{name}, {client}" if client else name


def by_player(runs: Iterable[Run]) -> dict[str, list[Run]]:
    """Quorum comes first, then its other programs, and then the peers."""
    order = ["quorum", "against", *NAMES]
    groups: dict[str, list[Run]] = {}
    for run in sorted(runs, key=lambda run: (order.index(run["system"]), player(run))):
        groups.setdefault(player(run), []).append(run)
    return groups


def load_name(load: Run) -> str:
    parts = [f"{load['rate']:,} a second" if load["rate"] else
             f"{load['outstanding']:,} outstanding"]
    if load["records"] > 1:
        parts.append(f"batches of {load['records']:,}")
    if load["partitions"] > 1:
        parts.append(f"{load['partitions']:,} partitions")
    if load["tails"]:
        parts.append(f"{load['tails']:,} tails")
    return ", ".join(parts)


def by_load(runs: Iterable[Run]) -> dict[str, list[Run]]:
    groups: dict[str, list[Run]] = {}
    order = ("partitions", "tails", "records", "rate", "outstanding")
    for run in sorted(runs, key=lambda run: [run["load"][name] for name in order]):
        groups.setdefault(load_name(run["load"]), []).append(run)
    return groups
