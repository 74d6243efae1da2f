"""The rows of docs/benchmarks.md and README.md, and the runs and cases that measure them."""

from collections.abc import Sequence
from dataclasses import asdict, dataclass, field, replace

import followers
import width
from call_load import CALLS
from clusters import Kafka, Load
from keys import BACKUPS, CALLED_KEYS, FEW_CALLERS, MANY_CALLERS, WATCHERS, Cell
from leases import RENEWERS
from processes import Run
from producer_cases import DEEP, LIBRARIES, RTT_MS
from report_width import CPU
from tables import CLIENTS, RATE
from tenants import PREFIX_ENTRIES
from writers import BATCHES, CROWD, ONE, SPREAD

# Kafka's producer batches concurrent records. The other peers get a request for each.
UNBATCHED, BATCHED = ("etcd", "nats"), ("kafka", Kafka.NO_FSYNC)
ETCD, KAFKA, ALL = ("etcd",), ("kafka",), UNBATCHED + BATCHED
_WAYS = {"kv": "Go library", "batch": "bare Batch", "unary": "bare unary calls"}


@dataclass(frozen=True)
class Row:
    # It may name fields of Quorum's runs in braces.
    label: str
    figure: str
    # The fields that select Quorum's runs.
    ours: Run
    peers: tuple[str, ...] = ()
    digits: int = 0
    # Those that select the runs of the peers, if they differ.
    theirs: Run = field(default_factory=dict)

    def select(self, runs: Sequence[Run], system: str) -> list[Run]:
        wanted = self.theirs if self.theirs and system in ALL else self.ours
        return [run for run in runs if run["system"] == system and wanted.items() <= (
            run | run["load"] if "load" in run else run).items()]


def _under(load: Load) -> Run:
    return {"run": "writers"} | {name: n for name, n in asdict(load).items() if name != "client"}


def _writers(label: str, client: str, load: Load, peers: tuple[str, ...], *more: str) -> list[Row]:
    """The row of the rate, and those of more figures."""
    labels = {RATE: f"{label}, {CLIENTS[client]}, records/s", "p50_ms": "… p50 ms",
              "p99_ms": "… p99 ms", "record_cpu_us": "… CPU µs per record", "rss_mib": "… RSS, MiB"}
    return [Row(labels[name], name, _under(load) | {"client": client}, peers,
                1 if name.endswith("_ms") else 0, _under(load)) for name in (RATE, *more)]


def _at_any_node(label: str, figure: str, kind: str, call: str, digits: int = 0) -> list[Row]:
    """The row of the leader, and that of a follower. CALL stands for the call's name."""
    places = [{"part": f"flooded-{place}", "call": call} if kind == "goodput" else
              {"run": f"{kind}_{call}_{place}"} for place in followers.PLACES]
    return [Row(label.replace("CALL", call.title()), figure, place,
                () if call == "append" else ETCD, digits) for place in places]


def _ways(part: str, *ways: str) -> list[Row]:
    """etcd's client stands beside each way of Quorum."""
    return [Row(f"{verb.title()}s/s, {_WAYS[way]}", RATE,
                {"part": part, "run": Cell(way, place).kind(verb)}, ETCD, 0,
                {"part": part, "run": Cell("kv", place).kind(verb)})
            for verb in ("put", "get") for way in ways for place in followers.PLACES]


def _few_callers(label: str, figure: str, place: str, digits: int) -> list[Row]:
    return [Row(label.format(verb.title(), f"{count} caller{'s' * (count > 1)}"), figure,
                {"run": Cell("kv", place, count).kind(verb)}, ETCD, digits)
            for verb in ("put", "get") for count in FEW_CALLERS]


def _libraries(figure: str, unit: str, digits: int) -> list[Row]:
    return [Row(f"{name}, {label}, {width.SIZES[size]}, {unit}", figure,
                {"run": f"{verb}_{size}", "library": library},
                tuple(peer for peer, verbs in width.PEER_VERBS.items()
                      if verb in verbs and (peer, library) in width.PEER_CLIENTS), digits)
            for library, name in width.LIBRARIES.items() for verb, label in width.VERBS.items()
            for size in width.sizes_of(verb)]


_RATES = [row for call in CALLS for row in _at_any_node("CALLs/s", RATE, "busy", call)]
_GOODPUT = (("CALLs/s, sustained", "sustained", 0),
            ("… share that is answered within {deadline:g} s", "timely_share", 2),
            ("… a node's peak MiB", "peak_mib", 0))
_UNARY = _writers("1,000 writers", "append", CROWD, UNBATCHED, "p99_ms", "record_cpu_us")
_BUSY = _writers("1,000 writers", "producer", CROWD, ALL, "p99_ms", "record_cpu_us", "rss_mib")
_WIDE = _writers("1,000 partitions", "producer", SPREAD[1000], BATCHED, "record_cpu_us")
_FAILOVERS = [Row(f"failover if the {what} dies, ms", "next_commit_ms",
                  {"run": "gap", "frozen": what == "machine"}, UNBATCHED + KAFKA)
              for what in ("process", "machine")]

SUMMARY = [replace(_UNARY[0], label="records/s, 1,000 callers, a call each"),
           replace(_BUSY[0], label="Producer records/s, 1,000 outstanding"),
           replace(_WIDE[0], label="Producer records/s, 1,000 partitions"), *_FAILOVERS]
# By the names of their markers.
TABLES = {
    "writers": [
        *_writers("one writer", "append", ONE, ALL, "p50_ms", "record_cpu_us"), *_UNARY, *_BUSY,
        *_writers("16 writers of 100 records", "producer", BATCHES, KAFKA),
        *_writers("100 partitions", "go-producer", SPREAD[100], ALL, "record_cpu_us"),
        *_writers("100 partitions", "go-shard", SPREAD[100], ALL), *_WIDE],
    "producers": [
        Row("C++, records/s", RATE, _under(DEEP), KAFKA),
        *(Row(f"{name}, records/s", RATE, {"part": "near-deep", "library": library}, KAFKA,
              theirs=_under(DEEP)) for library, name in LIBRARIES.items())],
    "consumers": [
        *(Row(f"{name} reads {{records:,}} records, s", "seconds", {"run": kind}, ("nats",), 1,
              {"run": "go_consume"})
          for kind, name in (("go_consume", "Go's `Consume`"),
                             ("quorumctl_consume", "`quorumctl consume --batch=1000 -- cat`"))),
        Row("`quorumctl tail` reads them without a group, s", "seconds", {"run": "quorumctl_tail"},
            digits=1),
        Row("`kill -9` of a member to its successor's first batches, ms", "ms",
            {"run": "takeover"})],
    "events": [
        *(Row(label, RATE, {"part": part}, KAFKA, theirs={"part": part, "codec": codec})
          for label, part, codec in (("events, records/s; Kafka with lz4", "events", "lz4"),
                                     ("… Kafka with zstd", "events", "zstd"),
                                     ("random values, records/s", "random", "none"))),
        Row("bytes of an event on one disk; Kafka with zstd", "disk", {"run": "bytes"}, KAFKA),
        Row("… written by all nodes", "written", {"run": "bytes"}, KAFKA)],
    "backlogs": [
        Row(label.replace("WHERE", where), RATE, {"part": part, "run": kind}, KAFKA,
            theirs={"part": part, "run": theirs})
        for part, where in (("one-backlog", "1 partition"), ("wide-backlog", "12 partitions"))
        for label, kind, theirs in (
            ("WHERE, Go, a commit for each batch, records/s", "go", "group"),
            ("… a commit each second", "go_interval", "group_interval"),
            ("… the same in Java", "java_interval", "group_interval"),
            ("… Go's tail, without a group", "tail", "group_interval"))],
    "tenants": [
        Row("a write of the API to the owner's committed status, p50 ms", "status_ms",
            {"run": "status"}, ETCD, 2),
        Row("two Puts in a row, p50 ms", "two_puts_ms", {"run": "status"}, ETCD, 2),
        Row("a shard's compare-and-set over its Put", "compare_ratio", {"run": "writes"}, (), 2),
        *(Row(label, f"{name}_ratio", {"run": "access"}, (), 2) for name, label in (
            ("topic_get", f"a Get with {PREFIX_ENTRIES:,} prefix entries over one with none"),
            ("topic_put", "… a Put"), ("tenant_get", "… a tenant's Get"),
            ("tenant_put", "… a tenant's Put")))],
    "batches": _ways("calls", *_WAYS), "batches_tls": _ways("tls", "kv", "batch"),
    "keys": [
        *_few_callers("{}s/s, {}", RATE, "leader", 0),
        *_few_callers(f"a {{}} at {RTT_MS} ms, {{}}, p50 ms", "p50_ms", "far", 1),
        Row(f"a renewal beside {MANY_CALLERS} callers, p99 ms", "p99_ms", {"run": "beside_crowd"},
            digits=1)],
    "kv_crowd": [
        Row(f"{width.LIBRARIES[library]}, {verb.title()}s/s", RATE,
            {"run": f"crowd_{verb}", "library": library})
        for library in width.CROWDED for verb in ("put", "get")],
    "kv_goodput": [
        Row(label.replace("CALL", call.title()), figure, {"part": "flooded-kv", "call": call}, (),
            digits) for call in ("put", "get") for label, figure, digits in _GOODPUT],
    "features": [
        Row(f"a Put to its event, with {WATCHERS:,} watchers of distinct prefixes, p99 ms",
            "p99_ms", {"run": "watch"}, ETCD, 1),
        Row(f"Puts/s, {MANY_CALLERS} callers, with a full history", RATE, {"run": "history"}),
        Row(f"`backup --into` of {CALLED_KEYS:,} keys, after {BACKUPS} earlier ones, ms", "ms",
            {"run": "backup"})],
    "leases": [
        Row("one client that locks in a loop, ms per turn", "turn_ms", {"run": "lock_free"}, ETCD,
            1),
        Row("{clients} such clients at one lock, ms per turn", "turn_ms", {"run": "lock_crowd"},
            ETCD, 1),
        Row(f"renewals/s, {RENEWERS} callers", RATE, {"run": "renewals"}, ETCD),
        Row("CPU µs of a renewal, 1 caller", "cpu_us", {"run": "renew"}, ETCD),
        Row("renewal beside an import into another topic, p99 ms", "p99_ms",
            {"run": "beside_import"}, ETCD, 1),
        Row(f"renewal beside {WATCHERS:,} watchers of one busy key, p99 ms", "p99_ms",
            {"run": "beside_broadcast"}, ETCD, 1)],
    "kills": _FAILOVERS,
    "far": [
        *(Row(label, name, {"case": case},
              ETCD if case == "traffic" else UNBATCHED, digits)
          for label, case, name, digits in (
              ("Append on one partition, p50 ms", "hot", "p50_ms", 1),
              ("… CPU µs per append", "hot", "cpu_us", 0),
              ("… bytes between the nodes per append", "traffic", "bytes", 0),
              ("Append on 100 partitions, p50 ms", "open", "p50_ms", 1),
              ("… CPU µs per append", "open", "cpu_us", 0))),
        *(Row(f"{name} Producer on one partition, p50 ms", "p50_ms",
              {"part": "far-paced", "library": library}, digits=1)
          for library, name in LIBRARIES.items())],
    "followers": [*_RATES, *(
        row for label, kind, digits in (("a lone CALL, p50 ms", "lone", 2),
                                        (f"a lone CALL at {RTT_MS} ms, p50 ms", "far", 1))
        for call in CALLS for row in _at_any_node(label, "p50_ms", kind, call, digits))],
    "goodput": [row for call in CALLS for label, figure, digits in _GOODPUT
                for row in _at_any_node(label, figure, "goodput", call, digits)],
    "headline": _ways("calls", "kv", "unary"),
    "kv_pause": [Row(f"{name}, longest call when the leader freezes, ms", "longest_ms",
                     {"run": "pause", "library": library})
                 for library, name in width.LIBRARIES.items()],
    "library_cpu": _libraries(CPU, "CPU µs", 2),
    "library_rates": _libraries(RATE, "records/s", 0),
    "idle": [
        Row("{partitions:,} idle partitions, % of a core per node", "percent", {"run": "many"},
            digits=1),
        Row("… RSS per replica, KiB", "replica_kib", {"run": "many"}, digits=1),
        Row("… restart of a node after `kill -9`, s", "seconds", {"run": "ready"}, digits=1)],
}
# These have a column for the leader and one for a follower, or a row for each client.
BY_PLACE = ("batches", "batches_tls", "followers", "goodput", "headline")
BY_CLIENT = ("library_cpu", "library_rates")
