"""Makes the report of ./dev bench from its runs: report.py RESULTS [--save=FILE] [--fact=K=V]...

Each line of RESULTS is a JSON object that quorum_bench has printed. Each figure is the median of
the rounds. --save replaces the text between the two markers in FILE. The rest of FILE is written by
people, and stays.
"""

import argparse
import json
import math
import statistics
import sys

BEGIN = "<!-- measured: ./dev bench --save replaces what follows -->"
END = "<!-- end of what was measured -->"
# The name of each figure, its header, its digits, and whether more is better. None means that the
# figure is not compared.
FIGURES = [
    ("records_per_second", "records/s", 0, True),
    ("p50_ms", "p50 ms", 2, False),
    ("p99_ms", "p99 ms", 2, False),
    ("syncs_per_second", "fsyncs/s", 0, None),
    ("servers_cpu_per_1000_calls", "CPU s per 1,000 operations, servers", 4, False),
    ("servers_cpu_per_1000", "per 1,000 records", 4, None),
    ("client_cpu_per_1000", "client, per 1,000 records", 4, None),
    ("written_bytes_per_record", "bytes written a record", 0, None),
    ("rss_mib", "MiB a node", 0, None),
]
# The aims of the project.
AIM_BATCH_RECORDS = 100_000
AIM_IDLE_CORE_SHARE = 0.05
AIM_IDLE_MIB = 100
# These aims are for ten thousand partitions.
AIM_MANY_CORE_SHARE = 0.01
AIM_MANY_LED_S = 15
MANY = 10_000
AIM_ALL_LED_MS = 1_000
AIM_GAP_P50_MS = 100
AIM_GAP_P99_MS = 300
AIM_COMPACT_MIB = 1024
AIM_VOTERS_GAP_MS = 300
AIM_START_PERCENT = 110
# If other processes use more than this share of a core during a run, the figures cannot be trusted.
FOREIGN_CPU_MAX = 0.1


def with_calls(run):
    """Adds the CPU time per operation to a load run. An operation is one call."""
    if run["run"] != "load":
        return run
    of_records = run["servers_cpu_per_1000"]
    return dict(run, servers_cpu_per_1000_calls=of_records * run["records"] / run["calls"])


def median_of(runs, name):
    values = [run[name] for run in runs if run.get(name) is not None]
    return statistics.median(values) if values else None


def shape_of(run):
    """The key by which runs are grouped and sorted. Shapes that only Quorum has come last."""
    own = run["partitions"] > 1
    key = (own, run["records_per_batch"], run["outstanding"], run["append_batch"])
    return key + (run.get("idempotent", False),)


def shape_name(shape):
    own, records, outstanding, append_batch, idempotent = shape
    batch = "single records" if records == 1 else f"batches of {records}"
    spread = ", AppendBatch to 12 partitions" if append_batch else ", 12 partitions" if own else ""
    producer = ", idempotent" if idempotent else ""
    return f"{batch}, {outstanding} outstanding{spread}{producer}"


def group_loads(runs):
    """Returns {shape: {system: runs}} for the load runs."""
    groups = {}
    for run in runs:
        if run["run"] == "load":
            groups.setdefault(shape_of(run), {}).setdefault(run["system"], []).append(run)
    return dict(sorted(groups.items()))


def number(value, digits):
    return "-" if value is None else f"{value:,.{digits}f}"


def cell(runs, name, digits):
    """The median. For records/s, also the smallest and the largest value of the rounds."""
    text = number(median_of(runs, name), digits)
    values = [run[name] for run in runs if run.get(name) is not None]
    if name == "records_per_second" and len(values) > 1:
        text += f" ({number(min(values), 0)}-{number(max(values), 0)})"
    return text


def ratio(ours, theirs):
    return "-" if ours is None or not theirs else f"{ours / theirs:.2f}x"


def load_rows(groups):
    names = {"quorum": "Quorum", "etcd": "etcd", "echo": "bare gRPC echo"}
    for shape, systems in groups.items():
        label = shape_name(shape)
        for system in ("quorum", "etcd", "echo"):
            if system in systems:
                figures = [cell(systems[system], name, digits) for name, _, digits, _ in FIGURES]
                yield [label, names[system]] + figures
                label = ""
        if "quorum" in systems and "etcd" in systems:
            yield ["", "Quorum / etcd"] + [
                ratio(median_of(systems["quorum"], name), median_of(systems["etcd"], name))
                for name, _, _, _ in FIGURES
            ]
        plain = groups.get(shape[:-1] + (False,), {})
        if shape[-1] and "quorum" in plain:
            yield ["", "idempotent / plain"] + [
                ratio(median_of(systems["quorum"], name), median_of(plain["quorum"], name))
                for name, _, _, _ in FIGURES
            ]


def table(header, rows):
    """A Markdown table whose columns are aligned, so that it can be read as text, too."""
    rows = [header] + list(rows)
    widths = [max(len(row[i]) for row in rows) for i in range(len(header))]
    lines = [
        "| " + " | ".join(text.ljust(width) for text, width in zip(row, widths)) + " |"
        for row in rows
    ]
    lines.insert(1, "| " + " | ".join("-" * width for width in widths) + " |")
    return lines


def of_kind(runs, kind, **wanted):
    return [
        run
        for run in runs
        if run["run"] == kind and all(run.get(key) == value for key, value in wanted.items())
    ]


def spread(runs, name, digits=0):
    """The median and the range as text."""
    values = [run[name] for run in runs]
    text = number(statistics.median(values), digits)
    if len(values) > 1:
        text += f" ({number(min(values), digits)}-{number(max(values), digits)})"
    return text


def percentile(values, share):
    """The smallest value that is not exceeded by at least this share of the values."""
    return sorted(values)[math.ceil(share * len(values)) - 1]


def kills(runs, system, name="next_commit_ms"):
    """Returns {partitions: values} for the runs that kill a leader."""
    groups = {}
    for run in of_kind(runs, "gap", system=system):
        if name in run:
            groups.setdefault(run.get("partitions", 1), []).append(run[name])
    return dict(sorted(groups.items()))


def busy_kills(runs: list[dict]) -> list[float]:
    """Returns the times to the next commit for the runs that kill a leader under load."""
    return [run["next_commit_ms"] for run in of_kind(runs, "busy_gap")]


def percentiles(values):
    return (
        f"p50 {number(percentile(values, 0.5), 0)} ms, "
        f"p99 {number(percentile(values, 0.99), 0)} ms "
        f"({number(min(values), 0)}-{number(max(values), 0)}, {len(values)} kills)"
    )


def kill_lines(runs):
    for system, name in (("quorum", "Quorum"), ("etcd", "etcd")):
        for partitions, values in kills(runs, system).items():
            among = f", one of {partitions:,} partitions" if partitions > 1 else ""
            yield (
                f"* `kill -9` of the leader to the next commit, default time-outs, {name}{among}: "
                f"{percentiles(values)}."
            )
    if busy := busy_kills(runs):
        yield (
            "* `kill -9` of a busy leader to the next commit, 16 outstanding, each sync 10 ms "
            f"longer: {percentiles(busy)}."
        )
    for partitions, values in kills(runs, "quorum", "all_led_ms").items():
        yield (
            f"* `kill -9` of a node until all of {partitions:,} partitions are led again (asked "
            f"every 20 ms): {percentiles(values)}."
        )


def floor_lines(runs):
    syncs = of_kind(runs, "fsync")
    if syncs:
        yield (
            f"* fdatasync after an append of 4 KiB, one process alone: "
            f"{spread(syncs, 'syncs_per_second')} a second, p50 {spread(syncs, 'p50_ms', 2)} ms, "
            f"p99 {spread(syncs, 'p99_ms', 2)} ms."
        )
    yield from kill_lines(runs)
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


def aim(what, value, limit, more_is_better, unit):
    reached = value >= limit if more_is_better else value <= limit
    least = "at least" if more_is_better else "at most"
    verdict = "met" if reached else "MISSED"
    digits = 0 if limit >= 1000 else 1
    return (
        f"* {verdict}: {what}: {number(value, digits)}{unit}; "
        f"aim: {least} {number(limit, 0)}{unit}."
    )


def aim_of_many(runs):
    if not runs:
        return
    what = f"{runs[0]['partitions']:,} partitions"
    share = max(max(run["cpu_share_by_node"]) for run in runs) * 100
    yield aim(
        f"{what}, idle, busiest node", share, AIM_MANY_CORE_SHARE * 100, False, " % of a core"
    )
    slowest = max(run["created_and_led_ms"] for run in runs) / 1000
    yield aim(f"{what} made and led, slowest", slowest, AIM_MANY_LED_S, False, " s")
    lost = [run["leaderships_lost"] for run in runs if run.get("leaderships_lost") is not None]
    if lost:
        yield aim(f"{what} made, leaderships lost", max(lost), 0, False, "")


def aim_lines(runs, groups):
    yield from aim_against_etcd(groups)
    batches = [
        median_of(systems["quorum"], "records_per_second")
        for shape, systems in groups.items()
        if "quorum" in systems and shape[1] > 1
    ]
    if batches:
        yield aim("records/s in batches, best shape", max(batches), AIM_BATCH_RECORDS, True, "")
    idle = of_kind(runs, "idle")
    yield from aim_of_many([run for run in idle if run["partitions"] >= MANY])
    for run in [run for run in idle if run["partitions"] < MANY]:
        what = f"{run['partitions']:,} idle partitions, busiest node"
        share = max(run["cpu_share_by_node"]) * 100
        yield aim(what, share, AIM_IDLE_CORE_SHARE * 100, False, " % of a core")
        largest = max(run["rss_mib_by_node"])
        yield aim(what, largest, AIM_IDLE_MIB, False, " MiB RSS")
    for partitions, values in kills(runs, "quorum").items():
        what = f"kill -9 to the next commit, {partitions:,} partitions" if partitions > 1 else (
            "kill -9 to the next commit"
        )
        yield aim(f"{what}, p50", percentile(values, 0.5), AIM_GAP_P50_MS, False, " ms")
        yield aim(f"{what}, p99", percentile(values, 0.99), AIM_GAP_P99_MS, False, " ms")
    if busy := busy_kills(runs):
        what = "kill -9 of a busy leader to the next commit, p99"
        yield aim(what, percentile(busy, 0.99), AIM_GAP_P99_MS, False, " ms")
    all_led = [run["all_led_ms"] for run in runs if "all_led_ms" in run]
    if all_led:
        what = "all partitions led again after kill -9, slowest"
        yield aim(what, max(all_led) / 1000, AIM_ALL_LED_MS / 1000, False, " s")


def points(groups):
    """Yields (name, Quorum's figure, etcd's figure, digits, whether more is better) for each
    comparison."""
    for shape, systems in groups.items():
        if "quorum" not in systems or "etcd" not in systems:
            continue
        for name, header, digits, more_is_better in FIGURES:
            ours, theirs = median_of(systems["quorum"], name), median_of(systems["etcd"], name)
            if more_is_better is not None and ours is not None and theirs is not None:
                yield f"{shape_name(shape)}: {header}", ours, theirs, digits, more_is_better


def aim_against_etcd(groups):
    compared = list(points(groups))
    if compared:
        ahead = sum(
            ours > theirs if more_is_better else ours < theirs
            for _, ours, theirs, _, more_is_better in compared
        )
        verdict = "met" if ahead == len(compared) else "MISSED"
        where = f"ahead of etcd at {ahead} of {len(compared)} points"
        yield f"* {verdict}: {where}; aim: at every point."


def loss_lines(runs, groups):
    """Yields a line for each figure at which Quorum is behind etcd."""
    for name, ours, theirs, digits, more_is_better in points(groups):
        if ours < theirs if more_is_better else ours > theirs:
            yield f"* {name} {number(ours, digits)}, etcd {number(theirs, digits)}."
    gaps = [kills(runs, system).get(1) for system in ("quorum", "etcd")]
    if all(gaps):
        ours, theirs = (percentile(values, 0.5) for values in gaps)
        if ours > theirs:
            yield f"* kill -9 to the next commit: {ours:,.0f} ms, etcd {theirs:,.0f} ms."


def noise_lines(runs):
    loads = of_kind(runs, "load")
    noisy = [run for run in loads if run["foreign_cpu_share"] > FOREIGN_CPU_MAX]
    if noisy:
        most = max(run["foreign_cpu_share"] for run in noisy)
        yield (
            f"* NOT QUIET: in {len(noisy)} of {len(loads)} runs other processes used more than "
            f"{FOREIGN_CPU_MAX:.0%} of a core, at most {most:.0%}. Do not quote these figures."
        )
    failed = [run for run in loads if run["errors"] > 0]
    if failed:
        yield (
            f"* {sum(run['errors'] for run in failed)} calls failed in {len(failed)} runs, e.g. "
            f"{failed[0]['system']}: {failed[0]['first_error']}"
        )


def compact_lines(runs):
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
        yield aim("largest directory", max(run["peak_mib_by_node"]), AIM_COMPACT_MIB, False, " MiB")
        for reader, same in run["same_table"].items():
            yield f"* {'met' if same else 'MISSED'}: {reader} ends with the table that was written."


def space_lines(runs):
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
    return table(["the topic", *columns.values()], rows) if rows else []


def install_lines(runs):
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


def catalog_lines(runs):
    for run in of_kind(runs, "topics"):
        yield (
            f"* {run['topics']:,} topics created, ten left: `__metadata` has an image of "
            f"{run['catalog_image_bytes']:,} bytes and {run['catalog_records']:,} records."
        )
    for nodes, what in ((3, "all nodes"), (1, "one killed node")):
        starts = of_kind(runs, "start", nodes=nodes)
        if not starts:
            continue
        ten = [run for run in starts if run["topics"] == 10]
        many = [run for run in starts if run["topics"] != 10]
        yield (
            f"* Start of {what} until `/readyz`, {len(ten)} pairs: {spread(many, 'ready_ms')} ms "
            f"after {many[0]['topics']:,} topics, {spread(ten, 'ready_ms')} ms after ten."
        )
        share = statistics.median(a["ready_ms"] / b["ready_ms"] for a, b in zip(many, ten))
        what = f"start of {what}, median of the pairs"
        yield aim(what, 100 * share, AIM_START_PERCENT, False, " %")


def voters_lines(runs):
    runs = of_kind(runs, "voters")
    if not runs:
        return
    yield (
        f"{runs[0]['writers']} callers append to one partition through node 1 while its voters "
        f"change. Both steps down remove the leader. The gap is the longest time between two "
        f"acknowledged appends."
    )
    yield ""
    steps = list(zip(*(run["steps"] for run in runs)))
    columns = {"seconds": 1, "appends": 0, "errors": 0, "gap_ms": 0}
    rows = [
        [f"{step[0]['from']} to {step[0]['to']}"]
        + [spread(step, *column) for column in columns.items()]
        for step in steps
    ]
    yield from table(["voters"] + [name.replace("_", " ") for name in columns], rows)
    yield ""
    longest = max(one["gap_ms"] for step in steps for one in step)
    yield aim("longest gap of all steps and rounds", longest, AIM_VOTERS_GAP_MS, False, " ms")


METHOD = """\
* One machine runs the three servers and the load generator. They share its cores, its disk and
  the loopback network, so a figure describes all of them together.
* One C++ program sends unary gRPC calls through generated stubs, in the same way to each system.
  It uses up to 4 connections to the node that leads, and each caller waits for its answer before
  its next call. A record has a key of 8 bytes and a value of 256 bytes, which do not compress. A
  call to Quorum is an Append to one partition. A call to etcd is a Put, or a Txn of 100 puts for
  a batch of 100. Both answer after a majority has synced the write.
* Each round starts new clusters, never two at the same time, in alternating order. A figure is
  the median of the rounds. The smallest and the largest value are in parentheses.
* An operation is one call, with any number of records. fsyncs/s are those of all three nodes, by
  the counters of the servers. For etcd these are the syncs of its write-ahead log, and two for
  each commit of its backend. Both counts were checked once with strace. CPU is that of the three
  servers; the load generator has a column of its own. Bytes written are those that reached the
  block layer from all three nodes. MiB is the memory (RSS) of the largest node.
* A point of the comparison is one figure at one load: records/s, p50, p99, or the CPU of the
  servers.
* etcd keeps an index and old revisions, which a log does not need, and Quorum keeps no index of
  keys. So this compares the price of a replicated and synced write, not the two products.
* Processes are killed, but the power is never cut. There is no network between the nodes. A
  virtual disk may acknowledge a flush that is only in a cache of its host."""


def section(title, lines):
    lines = list(lines)
    return ["", f"## {title}", ""] + lines if lines else []


def render(runs, facts):
    groups = group_loads(runs)
    rounds = max((run["round"] for run in runs if run["run"] != "start"), default=0)
    header = ["load", "system"] + [header for _, header, _, _ in FIGURES]
    losses = list(loss_lines(runs, groups))
    compared = any("etcd" in systems and "quorum" in systems for systems in groups.values())
    lines = [f"* {key}: {value}" for key, value in facts] + [f"* rounds: {rounds}"]
    lines += noise_lines(runs)
    lines += section("Throughput and latency", table(header, load_rows(groups)) if groups else [])
    lines += section("Floors, failover and idle partitions", floor_lines(runs))
    lines += section("Aims", aim_lines(runs, groups))
    if compared:
        lines += section("Where Quorum is behind etcd", losses or ["* Nowhere in this table."])
    lines += section("A compacted topic", compact_lines(runs))
    lines += section("Space after a trim of half a log", space_lines(runs))
    lines += section("Appends while snapshots are installed", install_lines(runs))
    lines += section("Start after many deleted topics", catalog_lines(runs))
    lines += section("Appends while voters change", voters_lines(runs))
    lines += section("How it was measured", METHOD.split("\n"))
    return "\n".join(lines) + "\n"


def put_between_markers(old, text):
    """Returns `old` with `text` between its markers. If it has no markers, returns a new
    document."""
    measured = f"{BEGIN}\n\n{text}\n{END}\n"
    if BEGIN not in old or END not in old:
        return f"# Benchmarks\n\nMade by `./dev bench --save`.\n\n{measured}"
    before, _, rest = old.partition(BEGIN)
    _, _, after = rest.partition(END)
    after = after.lstrip("\n")
    return before + measured + ("\n" + after if after else "")


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("results")
    parser.add_argument("--save", help="Markdown file to write as well")
    parser.add_argument("--fact", action="append", default=[], help="NAME=VALUE of the machine")
    arguments = parser.parse_args()
    with open(arguments.results, encoding="utf-8") as lines:
        runs = [with_calls(json.loads(line)) for line in lines if line.strip()]
    text = render(runs, [fact.split("=", 1) for fact in arguments.fact])
    print(text, end="")
    if arguments.save:
        try:
            with open(arguments.save, encoding="utf-8") as file:
                old = file.read()
        except FileNotFoundError:
            old = ""
        with open(arguments.save, "w", encoding="utf-8") as file:
            file.write(put_between_markers(old, text))
        print(f"saved in {arguments.save}", file=sys.stderr)


if __name__ == "__main__":
    main()
