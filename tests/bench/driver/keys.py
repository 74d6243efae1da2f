"""The run `keys`: KeyService beside etcd, and LogService beside the programs of --against."""

import contextlib
import http.client
import re
import time

from clusters import NODES, Cluster
from key_cluster import KeyCluster, build_client, started, systems
from processes import Failure, rss_bytes
from session import Session

CALLERS = 16
WATCHERS = (100, 1000)
VALUE_BYTES = 256
# Lists and scans have one key for so many of --keys. A scan refuses a million.
FEWER_KEYS = 10
# With one partition, a node would not need the hash.
HASHED_PARTITIONS = 4


def _small(one: KeyCluster) -> None:
    listed = one.session.options.keys // FEWER_KEYS
    for topic in ("listed", "updated", "watched"):
        one.create(topic, "--keys")
    for _ in one.session.turns([one]):
        one.measure("update", "updated", "update", 1, one.seconds)
        one.measure("updates", "updated", "update", CALLERS, one.seconds)
        one.measure("contend", "updated", "contend", CALLERS, one.seconds)
        for count in WATCHERS:
            one.measure(f"watch_{count}", "watched", "watch", count)
    one.call("listed", "fill", listed)
    for _ in one.session.turns([one]):
        one.measure("list", "listed", "list", listed, one.seconds, keys=listed)


def _table_bytes(cluster: Cluster, node: int) -> float:
    address = cluster.address(cluster.page_ports + node)
    with contextlib.closing(http.client.HTTPConnection(address, timeout=30)) as connection:
        connection.request("GET", "/metrics")
        page = connection.getresponse().read().decode()
    if not (found := re.search(r"(?m)^quorum_key_table_bytes\S* (\S+)", page)):
        raise Failure(f"node {node} has no metric quorum_key_table_bytes")
    return float(found[1])


def _large(one: KeyCluster) -> None:
    count, nodes = one.session.options.keys, one.cluster.nodes
    one.create("many", "--keys")
    empty = {node: rss_bytes(nodes[node].pid) for node in NODES}
    one.call("many", "fill", count)
    leader = one.leader("many")
    for _ in one.session.turns([one]):
        run = one.call("many", "get", count, one.seconds) | {"keys": count}
        run["rss_per_key"] = (rss_bytes(nodes[leader].pid) - empty[leader]) / count
        if one.is_quorum:
            run["table_per_key"] = _table_bytes(one.cluster, leader) / count
        one.note("get", run)
    # The nodes that have served no read since their start, and so have no table.
    cold = set(NODES) - {leader}
    for _ in one.session.turns([one]):
        leader = one.leader("many")
        reader = min(cold - {leader})
        one.note("failover", one.call("many", "failover", nodes[leader].pid, reader)
                 | {"keys": count})
        cold = cold - {reader} | {leader}
        if one.session.round < one.session.options.rounds:
            one.restart(leader)


def _log(one: KeyCluster) -> None:
    """What the tables and the partitioner change for callers of LogService."""
    compact = "--config=cleanup.policy=compact"
    topics = {"plain": compact}
    if one.cluster.name == "quorum":
        topics["hashed"] = f"{compact} --config=key.partitioner=murmur2"
    for topic, flags in topics.items():
        one.create(topic, f"{flags} --partitions={HASHED_PARTITIONS}")
    # A new process is slower, so the topics take turns at coming first.
    for topic in sorted(topics, reverse=one.session.round % 2 == 0):
        one.measure(f"append_{topic}", topic, "append", CALLERS, VALUE_BYTES, HASHED_PARTITIONS,
                    one.seconds)
    count = one.session.options.keys // FEWER_KEYS
    one.create("scanned", compact)
    one.call("scanned", "log-fill", count)
    follower = min(set(NODES) - {one.leader("scanned")})
    one.restart(follower)
    # The first Get must not include the replica's search for its leader.
    time.sleep(1)
    one.measure("first_get", "scanned", "first-get", count, follower, one.seconds, keys=count)


def keys(session: Session) -> None:
    build_client(session)
    for part in (_small, _large):
        for system in systems(session):
            with (session.attempt(f"keys, {system}"),
                  started(session, "keys", system, "--table-memory=1GiB") as one):
                part(one)
    if "quorum" in systems(session):
        for side in session.turns(session.sides):
            with (session.attempt(f"keys, LogService, {side.name}"),
                  started(session, "keys", side.name) as one):
                _log(one)
