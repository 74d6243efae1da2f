"""The run `leases`: keys that expire, beside the leases of etcd."""

import contextlib
import signal
import time

from key_cluster import KeyCluster, build_client, started, systems
from session import Session

# In seconds. The first is the least that etcd grants with its default settings.
SHORT_TTL, HOLDER_TTL, ABANDONED_TTL = 2, 15, 60
HOLDERS = 1000
FAULTS = {"killed": signal.SIGKILL, "frozen": signal.SIGSTOP}
# The keys of a mass expiry are written within so many seconds before their deadline.
MASS_SECONDS = 8
# That of a leased key in tests/bench/keys_load.
VALUE_BYTES = 16
# The ports of six clusters fit between each other.
PORT_SHIFTS = (0, 3, 6, 30, 33, 36)


def _calls(one: KeyCluster) -> None:
    count = one.session.options.many
    one.create("live", "--leases")
    one.create("plain", "--config=cleanup.policy=compact")
    for _ in one.session.turns([one]):
        one.measure("lock", "live", "lock", one.seconds)
        one.measure("renew", "live", "renew", one.seconds)
        if one.is_quorum:
            one.measure("append", "plain", "append", 1, VALUE_BYTES, 1, one.seconds)
    for _ in one.session.turns([one]):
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


def _waits(session: Session) -> None:
    """These cases mostly wait, so they run at the same time, each in a cluster of its own."""
    cases = [(case, system) for case in ("abandoned", *FAULTS) for system in systems(session)]
    with contextlib.ExitStack() as stack:
        clusters = [
            (case, stack.enter_context(started(session, "leases", system, port_shift=shift)))
            for (case, system), shift in zip(cases, PORT_SHIFTS, strict=False)]
        for _, one in clusters:
            one.create("live", "--leases")
        # Each round is one key.
        abandoned = [(one, one.client("live", "abandon", session.options.rounds, ABANDONED_TTL))
                     for case, one in clusters if case == "abandoned"]
        for faulty in session.turns([[pair for pair in clusters if pair[0] in FAULTS]]):
            _holders(session, faulty)
        for one, client in abandoned:
            with session.attempt(f"{one.row}, abandoned"):
                for number, life in enumerate(one.cluster.follow(client)["lives"], 1):
                    session.round = number
                    one.note("abandoned", {"life": life})


def leases(session: Session) -> None:
    build_client(session)
    parts = [(_calls, system) for system in systems(session)]
    if "quorum" in systems(session):
        parts.append((_idle, "quorum"))
    for part, system in parts:
        with session.attempt(f"leases, {system}"), started(session, "leases", system) as one:
            part(one)
    _waits(session)
