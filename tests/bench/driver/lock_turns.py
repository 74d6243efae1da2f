"""The run `locks`: how the Go library shares a lock, beside etcd's mutex.

Quorum has a fourth node without a replica. The clients are spread over all nodes.
"""

import contextlib
import itertools

import libraries
from key_cluster import Case, KeyCluster, run_cases
from processes import Run
from session import Session

OUTSIDER = 4
# Four nodes do not fit between the usual shifts.
PORT_SHIFTS = {"quorum": 0, "against": 5, "etcd": 30}
# The clients and the turns of each contest.
CONTESTS = {"lock_crowd": (50, 300), "lock_free": (1, 500)}
_keys = itertools.count()


def _compete(one: KeyCluster, clients: int, turns: int) -> Run:
    """The first client calls the leader."""
    leader = one.leader("live")
    nodes = itertools.cycle([leader, *sorted(set(one.cluster.nodes) - {leader})])
    addresses = ",".join(one.cluster.address(next(nodes)) for _ in range(clients))
    words = [one.program("lock_load"), "quorum" if one.is_quorum else "etcd", "live", next(_keys),
             addresses, turns]
    with one.cluster.spawn("lock_load", words, True) as client:
        return one.cluster.follow(client) | {"clients": clients}


def _turns(case: Case) -> None:
    with contextlib.ExitStack() as stack:
        clusters = [stack.enter_context(case.started(system, port_shift=PORT_SHIFTS[system]))
                    for system in case.systems]
        for one in clusters:
            one.create("live", "--leases")
            if one.is_quorum:
                one.cluster.start(OUTSIDER)
                one.cluster.await_ready(OUTSIDER)
        for kind, (clients, turns) in CONTESTS.items():
            for one in case.session.turns(clusters):
                with case.session.attempt(f"{one.row}, {kind}"):
                    one.note(kind, _compete(one, clients,
                                            turns // (4 if case.session.options.quick else 1)))


CASES = {"turns": _turns}


def locks(session: Session) -> None:
    libraries.build_for_sides(session, "lock_load")
    run_cases(session, "locks", CASES)
