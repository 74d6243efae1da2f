"""The run `leases`: keys that expire, beside the leases of etcd."""

import signal
import time

from key_cluster import Case, KeyCluster, run_cases
from keys import MANY_CALLERS, WATCHERS
from session import Session

# In seconds. The first is the least that etcd grants with its default settings.
SHORT_TTL, HOLDER_TTL, ABANDONED_TTL = 2, 15, 60
HOLDERS = 1000
FAULTS = {"killed": signal.SIGKILL, "frozen": signal.SIGSTOP}
# The keys of a mass expiry are written within so many seconds before their deadline.
MASS_SECONDS = 8
# That of a leased key in tests/bench/keys_load.
VALUE_BYTES = 16


def _locks(case: Case) -> None:
    with case.side_by_side(live="--leases", plain="--config=cleanup.policy=compact") as clusters:
        for one in case.session.turns(clusters):
            one.measure("lock", "live", "lock", one.seconds)
            one.measure("renew", "live", "renew", 1, one.seconds)
            one.measure("renewals", "live", "renew", MANY_CALLERS, one.seconds)
            if one.is_quorum:
                one.measure("append", "plain", "append", 1, VALUE_BYTES, one.seconds)


def _import(one: KeyCluster) -> None:
    """One node leads both topics."""
    one.create("live", "--leases")
    one.create("imported", "--keys")
    one.control(f"elect imported:0 --to={one.leader('live')}")
    loads = [("import", 0), ("broadcast", WATCHERS)]
    for verb, watchers in one.session.turns(loads):
        with one.client("imported", verb, watchers) as neighbour:
            neighbour.hear(one.cluster.silence_max)
            run = one.call("live", "paced-renew")
            if neighbour.popen.poll() is not None:
                raise neighbour.failure("has ended")
        one.note(f"{verb}_{watchers}", run)


def _expiry(one: KeyCluster) -> None:
    """Each round needs a new cluster, because a mass expiry delays etcd's next ones."""
    count = one.session.options.many
    one.create("live", "--leases")
    one.measure("expire", "live", "expire", SHORT_TTL)
    one.measure("mass", "live", "mass", count, MASS_SECONDS, keys=count)


def _idle(one: KeyCluster) -> None:
    options = one.session.options
    one.create("idle", f"--leases --partitions={options.partitions}")
    time.sleep(options.settle)
    for _ in one.session.turns([one]):
        before = one.cluster.usage([])
        # Two whole sweeps over the lease tables.
        time.sleep(4)
        shares = one.cluster.usage([]).since(before)["cpu_share_by_node"]
        one.note("idle_leases", {"partitions": options.partitions, "percent": 100 * max(shares)})


def _holders(session: Session, clusters: list[tuple[str, KeyCluster]]) -> None:
    leaders = [one.leader("live") for _, one in clusters]
    clients = [one.client("live", "hold", HOLDERS, HOLDER_TTL, one.cluster.nodes[leader].pid,
                          int(FAULTS[fault]))
               for (fault, one), leader in zip(clusters, leaders, strict=True)]
    for (fault, one), leader, client in zip(clusters, leaders, clients, strict=True):
        with session.attempt(f"{one.row}, {fault}"):
            one.note(fault, one.cluster.follow(client))
        if session.round < session.options.rounds:
            one.restart(leader)


def _waits(case: Case) -> None:
    """These loads mostly wait, so they run at the same time, each in a cluster of its own."""
    session = case.session
    systems = [system for system in case.systems if system != "against"]
    kinds = [kind for kind in ("abandoned", *FAULTS) for _ in systems]
    with case.side_by_side(*systems * (1 + len(FAULTS)), live="--leases") as started:
        clusters = list(zip(kinds, started, strict=True))
        # Each round is one key.
        abandoned = [(one, one.client("live", "abandon", session.options.rounds, ABANDONED_TTL))
                     for kind, one in clusters if kind == "abandoned"]
        for faulty in session.turns([[pair for pair in clusters if pair[0] in FAULTS]]):
            _holders(session, faulty)
        for one, client in abandoned:
            with session.attempt(f"{one.row}, abandoned"):
                for number, life in enumerate(one.cluster.follow(client)["lives"], 1):
                    session.round = number
                    one.note("abandoned", {"life": life})


def leases(session: Session) -> None:
    run_cases(session, "leases", {
        "locks": _locks,
        "import": lambda case: case.alone(case.systems, _import),
        "expiry": lambda case: case.alone(session.turns(case.systems), _expiry),
        "idle-leases": lambda case: case.alone((side.name for side in case.sides), _idle),
        "holders": _waits})
