"""The run `writers`: Quorum's clients beside the peers, on one partition and on many."""

import os
from dataclasses import asdict, replace

import clients
import libraries
import runs
from clusters import Cluster, Kafka, KafkaTuning, Load, Quorum
from producer_cases import DEEP
from session import Session
from tables import figure, load_name

ONE = Load()
CROWD = Load(outstanding=1000)
BATCHES = Load(outstanding=16, records=100)
SPREAD = {count: Load(outstanding=count, partitions=count) for count in (100, 1000)}
# Those that are compared run back to back, because the speed of a shared host drifts. Kafka gets
# every load.
PLAYERS = {
    ONE: ("append", "nats", "etcd"),
    CROWD: ("producer", "append", "etcd", "nats"),
    BATCHES: ("producer",),
    DEEP: ("producer",),
    SPREAD[100]: ("nats", "go-producer", "etcd", "go-shard"),
    SPREAD[1000]: ("producer",),
}
WARMUP_SECONDS = 0.7
# A cell whose client is silent for so much longer than its load has failed.
GRACE_SECONDS = 60
# Kafka tries these changes one after the other, and keeps each that raises its rate.
KAFKA_TRIALS = ({"fetchers": 4}, {"fetchers": 8}, {"producers": 4}, {"linger_ms": 2},
                {"in_flight": 5})


def _clusters(session: Session, load: Load) -> list[Cluster]:
    if load.client in ("etcd", "nats"):
        return [session.peer(load.client)] if load.client in session.peers else []
    if "quorum" not in session.options.systems:
        return []
    return [Quorum(side, session.place) for side in session.sides]


def _measure(session: Session, cluster: Cluster, load: Load, **method: object) -> None:
    cluster.silence_max = session.options.seconds + GRACE_SECONDS + load.partitions / 10
    if load.client.startswith("go-"):
        run = clients.go_load(session, cluster, load)
    else:
        # A Producer first looks up the leader of each partition.
        warmup = WARMUP_SECONDS + load.partitions / 500
        # On 1,000 partitions, Kafka's calls end in waves, which can be seconds apart.
        run = cluster.load(load, warmup, max(session.options.seconds, load.partitions / 200))
    session.note(f"writers {load_name(asdict(load))}, {load.client}",
                 load.client if load.client == Kafka.NO_FSYNC else cluster.name,
                 run | {"run": "writers", "load": asdict(load)} | method,
                 f": {run['records'] / run['seconds']:,.0f} records/s")


def tune(session: Session, kafka: Kafka, load: Load) -> KafkaTuning:
    """Returns the settings with which Kafka has its highest rate under this load."""
    def rate(tuning: KafkaTuning) -> float:
        kafka.tuning = tuning
        run = kafka.load(load, session.options.warmup, max(1, session.options.seconds / 2))
        found = figure(run, "records_per_second")
        session.tell(f"{load.client} on {load.partitions}, {tuning}: {found:,.0f} records/s")
        return found

    best = rate(KafkaTuning()), KafkaTuning()
    # One partition has one fetcher.
    for change in KAFKA_TRIALS[2 if load.partitions == 1 else 0:]:
        tuning = replace(best[1], **change)
        best = max(best, (rate(tuning), tuning), key=lambda trial: trial[0])
    return best[1]


def _kafka(session: Session, kafka: Kafka) -> None:
    """One cluster serves all loads, because a new one would have to warm up again."""
    runs.warm_kafka(session, kafka)
    tunings = {}
    for count in session.options.writers_on:
        for client in ("kafka", Kafka.NO_FSYNC):
            # Loads without fsync leave their writes to the next one.
            os.sync()
            loads = {}
            for load in (load for load in PLAYERS if load.partitions == count):
                if client == Kafka.NO_FSYNC and load.records > 1:
                    # These would leave tens of gigabytes on the disk.
                    continue
                # On 1,000 partitions, too few calls of a writer would end within a trial.
                trial = replace(SPREAD.get(min(count, 100), load), client=client)
                if trial not in tunings:
                    tunings[trial] = KafkaTuning() if load == ONE else tune(session, kafka, trial)
                loads[load] = tunings[trial]
            for load in session.turns(list(loads)):
                kafka.tuning = loads[load]
                _measure(session, kafka, replace(load, client=client), tuning=asdict(kafka.tuning),
                         warmup_seconds=session.options.kafka_warmup)


def writers(session: Session) -> None:
    if "quorum" in session.options.systems:
        with session.attempt("the Go program"):
            libraries.build_module("client_load", session.place.folder / "client_load")
    if "kafka" in session.peers:
        kafka = Kafka("kafka", session.peers["kafka"], session.place)
        with session.attempt("writers, kafka"), kafka:
            _kafka(session, kafka)
        os.sync()
    cells = [replace(load, client=name) for load, names in PLAYERS.items() for name in names
             if load.partitions in session.options.writers_on]
    for load in session.turns(cells):
        for cluster in _clusters(session, load):
            what = f"writers, {load_name(asdict(load))}, {cluster.name} {load.client}"
            with session.attempt(what), cluster:
                _measure(session, cluster, load)
