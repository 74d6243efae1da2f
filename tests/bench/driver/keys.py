"""The run `keys`: KeyService beside etcd, and beside the programs of --against."""

import re
import time

import key_faults
from clusters import NODES, Cluster
from key_cluster import Case, KeyCluster, run_cases
from processes import Failure, rss_bytes
from secure import full_table
from session import Session
from tables import RATE, figure

CALLERS, MANY_CALLERS = 16, 64
WATCHERS = APPENDERS = 1000
# Puts and Gets choose among so many keys.
CALLED_KEYS = 10_000
VALUE_BYTES = 256
# Lists have one key for so many of --keys.
FEWER_KEYS = 10
# Three nodes that use less of a core are idle.
IDLE_CPU_SHARE = 0.2


def _calls(case: Case) -> None:
    with case.side_by_side(t="--keys") as clusters:
        for one in clusters:
            one.call("t", "fill", CALLED_KEYS)
        for verb in ("get", "put"):
            for callers in (1, MANY_CALLERS):
                for one in case.session.turns(clusters):
                    one.measure(f"{verb}_{callers}", "t", verb, CALLED_KEYS, callers, one.seconds)


def _tls(case: Case) -> None:
    if not case.sides:
        return
    topic = "bench-keys"
    with case.side_by_side("quorum", "secure", **{topic: "--keys"}) as clusters:
        for one in clusters:
            one.grant("bench-*", full_table())
            one.call(topic, "fill", CALLED_KEYS)
        for verb in case.session.turns(["get", "put"]):
            plain, secured = (
                figure(one.call(topic, verb, CALLED_KEYS, MANY_CALLERS, one.seconds), RATE)
                for one in clusters)
            case.note("quorum", f"tls_{verb}", {"ratio": secured / plain})


def _updates(case: Case) -> None:
    listed = case.session.options.keys // FEWER_KEYS
    with case.side_by_side(listed="--keys", updated="--keys") as clusters:
        for one in case.session.turns(clusters):
            one.measure("update", "updated", "update", 1, one.seconds)
            one.measure("updates", "updated", "update", CALLERS, one.seconds)
            one.measure("contend", "updated", "contend", CALLERS, one.seconds)
        for one in clusters:
            one.call("listed", "fill", listed)
        for one in case.session.turns(clusters):
            one.measure("list", "listed", "list", listed, one.seconds, keys=listed)


def _watch(one: KeyCluster, kind: str, count: int) -> None:
    with one.session.attempt(f"{one.row}, {kind}"):
        single, run = (one.call("t", "watch", watchers) for watchers in (1, count))
        one.note(kind, run | {"watchers": count,
                              "cpu_ratio": figure(run, "cpu_us") / figure(single, "cpu_us")})


def _watchers(case: Case) -> None:
    with case.side_by_side(t="--keys") as clusters:
        for one in case.session.turns(clusters):
            _watch(one, f"watch_{WATCHERS}", WATCHERS)
            one.measure("rare_fan_out", "t", "rare-fan-out", WATCHERS)
            one.measure("fan_out", "t", "fan-out", WATCHERS, one.seconds)


def _many_watchers(one: KeyCluster) -> None:
    one.create("t", "--keys")
    _watch(one, "watch_many", one.session.options.many)


def _table_bytes(cluster: Cluster, node: int) -> float:
    page = cluster.page(node, "/metrics")
    if not (found := re.search(r"(?m)^quorum_key_table_bytes\S* (\S+)", page)):
        raise Failure(f"node {node} has no metric quorum_key_table_bytes")
    return float(found[1])


def await_idle(cluster: Cluster) -> None:
    """A node is ready before it has loaded its keys, and a failover must not include that start."""
    for _ in range(30):
        before = cluster.usage([])
        time.sleep(2)
        if sum(cluster.usage([]).since(before)["cpu_share_by_node"]) < IDLE_CPU_SHARE:
            return
    raise Failure(f"{cluster.name} is still busy after a minute without calls")


def _large(one: KeyCluster) -> None:
    count, nodes = one.session.options.keys, one.cluster.nodes
    one.create("many", "--keys")
    empty = {node: rss_bytes(nodes[node].pid) for node in NODES}
    one.call("many", "fill", count)
    leader = one.leader("many")
    for _ in one.session.turns([one]):
        run = one.call("many", "get", count, 1, one.seconds) | {"keys": count}
        run["rss_per_key"] = (rss_bytes(nodes[leader].pid) - empty[leader]) / count
        if one.is_quorum:
            one.note("table", {"table_per_key": _table_bytes(one.cluster, leader) / count})
        one.note("get", run)
    # The nodes that have served no read since their start.
    cold = set(NODES) - {leader}
    for _ in one.session.turns([one]):
        await_idle(one.cluster)
        leader = one.leader("many")
        reader = min(cold - {leader})
        one.note("failover", one.call("many", "failover", nodes[leader].pid, reader)
                 | {"keys": count})
        cold = cold - {reader} | {leader}
        if one.session.round < one.session.options.rounds:
            one.restart(leader)


def _batching(one: KeyCluster) -> None:
    one.create("t", "")
    for _ in one.session.turns([one]):
        one.measure("own_appends", "t", "append", APPENDERS, VALUE_BYTES, one.seconds)
        one.measure("shared_appends", "t", "batch", APPENDERS, one.seconds)


def keys(session: Session) -> None:
    run_cases(session, "keys", {
        "calls": _calls, "tls": _tls, "updates": _updates, "watchers": _watchers,
        "many-watchers": lambda case: case.alone(session.turns(case.systems), _many_watchers),
        "failovers": key_faults.failovers, "counter": key_faults.counter,
        "frozen-watch": key_faults.frozen_watch, "cut": key_faults.cut, "moved": key_faults.moved,
        "large": lambda case: case.alone(case.systems, _large, "--table-memory=1GiB"),
        "batching": lambda case: case.alone((side.name for side in case.sides), _batching),
    })
