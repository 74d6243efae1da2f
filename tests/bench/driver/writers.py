"""The run `writers`: Quorum's clients beside the peers, on one partition and on many."""

from dataclasses import asdict, replace

import clients
import runs
from clusters import Cluster, Load, Quorum
from session import Session
from tables import load_name

ONE = Load()
CROWD = Load(outstanding=1000)
BATCHES = Load(outstanding=16, records=100)
SPREAD = {count: Load(outstanding=count, partitions=count) for count in (16, 100, 1000)}
# Those that are compared run back to back, because the speed of a shared host drifts.
PLAYERS = {
    BATCHES: ("producer", "etcd", "nats"),
    CROWD: ("producer", "append", "etcd", "nats"),
    ONE: ("producer", "append", "go-producer", "nats", "etcd"),
    SPREAD[16]: ("nats", "go-producer", "etcd", "go-shard"),
    SPREAD[100]: ("nats", "go-producer", "etcd", "go-shard"),
    SPREAD[1000]: ("producer", "etcd"),
}
# The programs of --against get these loads of the C++ Producer, and all loads of the Go client.
AGAINST = (BATCHES, SPREAD[1000])
WARMUP_SECONDS = 0.7
# A cell whose client is silent for so much longer than its load has failed.
GRACE_SECONDS = 60


def _clusters(session: Session, load: Load) -> list[Cluster]:
    if load.client in ("etcd", "nats"):
        return [session.peer(load.client)] if load.client in session.peers else []
    if "quorum" not in session.options.systems:
        return []
    both = load.client.startswith("go-") or replace(load, client=ONE.client) in AGAINST
    return [Quorum(side, session.place) for side in session.sides[:2 if both else 1]]


def _measure(session: Session, cluster: Cluster, load: Load) -> None:
    cluster.silence_max = session.options.seconds + GRACE_SECONDS
    if load.client.startswith("go-"):
        run = clients.Bench(session).load(cluster, load)
    else:
        # A Producer first looks up the leader of each partition.
        warmup = WARMUP_SECONDS + load.partitions / 500
        run = cluster.load(load, warmup, session.options.seconds)
    session.note(f"writers {load_name(asdict(load))}, {load.client}", cluster.name,
                 run | {"run": "writers", "load": asdict(load)},
                 f": {run['records'] / run['seconds']:,.0f} records/s")


def writers(session: Session) -> None:
    if "quorum" in session.options.systems:
        with session.attempt("the Go programs"):
            clients.Bench(session).build_go()
    if "kafka" in session.peers:
        with session.attempt("writers, kafka"), session.peer("kafka") as kafka:
            runs.warm_kafka(session, kafka)
            for load in session.turns([ONE, CROWD, BATCHES]):
                _measure(session, kafka, replace(load, client="kafka"))
    cells = [replace(load, client=name) for load, names in PLAYERS.items() for name in names]
    for load in session.turns(cells):
        for cluster in _clusters(session, load):
            what = f"writers, {load_name(asdict(load))}, {cluster.name} {load.client}"
            with session.attempt(what), cluster:
                _measure(session, cluster, load)
