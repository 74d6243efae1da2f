"""The sections of the report for the runs of scenarios.py."""

import statistics
from collections.abc import Iterable, Sequence

from processes import Run
from tables import number, of_kind, spread, table


def busy_lines(runs: Sequence[Run]) -> Iterable[str]:
    yield (
        "From `kill -9` of a busy leader to the next commit, with 16 calls outstanding and each "
        f"sync 10 ms longer: {spread(runs, 'next_commit_ms')} ms, n = {len(runs)}."
    )


def idle_lines(runs: Sequence[Run]) -> Iterable[str]:
    for run in of_kind(runs, "idle"):
        shares = ", ".join(f"{share * 100:.1f} %" for share in run["cpu_share_by_node"])
        sizes = ", ".join(f"{size:.0f}" for size in run["rss_mib_by_node"])
        empty = ", ".join(f"{size:.0f}" for size in run["rss_mib_by_node_empty"])
        yield (
            f"* {run['partitions']:,} idle partitions, three replicas each: {shares} of a core by "
            f"node over {run['seconds']:.0f} s; {sizes} MiB RSS by node ({empty} before); "
            f"{number(run.get('syncs_per_second'), 1)} fsyncs/s of all nodes. Made and led in "
            f"{run['created_and_led_ms'] / 1000:.1f} s; leaderships lost meanwhile: "
            f"{number(run.get('leaderships_lost'), 0)}."
        )
    for run in of_kind(runs, "failover"):
        yield (
            f"* `kill -9` of node {run['victim']}, which led {run['led_by_victim']} of "
            f"{run['partitions']:,}: all led again after {run['all_led_ms'] / 1000:.2f} s (asked "
            f"every 20 ms); a record in each of them took {run['append_to_all_ms']:.0f} ms more."
        )
    if gaps := of_kind(runs, "gap"):
        for name, what in (("next_commit_ms", "the next commit"), ("all_led_ms", "all leaders")):
            if kills := [run for run in gaps if name in run]:
                yield f"* From `kill -9` of a leader to {what}: {spread(kills, name)} ms."


def compact_lines(runs: Sequence[Run]) -> Iterable[str]:
    for run in of_kind(runs, "compact"):
        peaks = ", ".join(number(size, 0) for size in run["peak_mib_by_node"])
        yield (
            f"* {run['updates']:,} updates of {run['keys']} keys in {run['seconds']:.1f} s, while "
            f"node 3 was away. Largest size of each directory, sampled each second, with its disk "
            f"reserve: {peaks} MiB. The leader wrote {run['write_amplification']:.2f} bytes for "
            f"each byte of keys and values. Node 3 served the whole table "
            f"{run['return_seconds']:.1f} s after its start. Resets of the paused Tail: "
            f"{run['paused_resets']}."
        )
        for reader, same in run["same_table"].items():
            yield f"* {reader} ends with {'the written' if same else 'A WRONG'} table."


def space_lines(runs: Sequence[Run]) -> Iterable[str]:
    columns = {
        "trimmed_mib": "MiB trimmed",
        "before_mib": "directory before",
        "after_mib": "after",
        "freed_seconds": "s until 90 % of the fall",
        "written_mib": "MiB written for it",
    }
    rows = [
        ["shares its files with an equal one" if run["shared"] else "is alone"]
        + [number(run[name], 1) for name in columns]
        for run in of_kind(runs, "space")
    ]
    return table(["the topic", *columns.values()], rows)


def install_lines(runs: Sequence[Run]) -> Iterable[str]:
    runs = of_kind(runs, "install")
    if not runs:
        return
    yield (
        f"{runs[0]['rate']} appends a second go to one partition while a node returns and installs "
        f"{runs[0]['partitions']:,} others, each with an image of 100 records. Its start-up ends "
        f"when it follows that log again; {spread(runs, 'left_after_start_up')} installations "
        f"were left then. All three nodes run before and after. A latency counts from the time at "
        f"which the call was due."
    )
    yield ""
    columns = {"seconds": 1, "calls": 0, "errors": 0, "p50_ms": 2, "p99_ms": 2}
    rows = [
        [phase.replace("_", "-")]
        + [spread([run[phase] for run in runs], *column) for column in columns.items()]
        for phase in ("before", "start_up", "installing", "after")
    ]
    yield from table(["phase"] + [name.replace("_", " ") for name in columns], rows)


def catalog_lines(runs: Sequence[Run]) -> Iterable[str]:
    for run in of_kind(runs, "topics"):
        yield (
            f"* {run['topics']:,} topics created, ten left: `__metadata` has an image of "
            f"{run['catalog_image_bytes']:,} bytes and {run['catalog_records']:,} records."
        )
    for nodes, what in ((3, "all nodes"), (1, "one killed node")):
        starts = of_kind(runs, "start", nodes=nodes)
        ten = [run for run in starts if run["topics"] == 10]
        many = [run for run in starts if run["topics"] != 10]
        if not ten or not many:
            continue
        yield (
            f"* Start of {what} until `/readyz`, {len(ten)} pairs: {spread(many, 'ready_ms')} ms "
            f"after {many[0]['topics']:,} topics, {spread(ten, 'ready_ms')} ms after ten."
        )
        pairs = zip(many, ten, strict=False)
        share = statistics.median(a["ready_ms"] / b["ready_ms"] for a, b in pairs)
        yield f"* Start of {what}, median ratio of the pairs: {share:.2f}."


def voters_lines(runs: Sequence[Run]) -> Iterable[str]:
    runs = of_kind(runs, "voters")
    if not runs:
        return
    yield (
        f"{runs[0]['writers']} callers append to one partition through node 1 while its voters "
        f"change. Both steps down remove the leader. The gap is the longest time between two "
        f"acknowledged appends."
    )
    yield ""
    steps = list(zip(*(run["steps"] for run in runs), strict=True))
    columns = {"seconds": 1, "appends": 0, "errors": 0, "gap_ms": 0}
    rows = [
        [f"{step[0]['from']} to {step[0]['to']}"]
        + [spread(step, *column) for column in columns.items()]
        for step in steps
    ]
    yield from table(["voters"] + [name.replace("_", " ") for name in columns], rows)


# The name of each section, its title, and the function for its lines.
SECTIONS = [
    ("idle", "Failover of many partitions", idle_lines),
    ("busy", "Failover of a busy leader", busy_lines),
    ("compact", "A compacted topic", compact_lines),
    ("space", "Space after a trim of half a log", space_lines),
    ("install", "Appends while snapshots are installed", install_lines),
    ("catalog", "Start after many deleted topics", catalog_lines),
    ("voters", "Appends while voters change", voters_lines),
]
