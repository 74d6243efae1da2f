"""The run `locks`: how the Go library shares a lock, beside etcd's mutex.

Quorum has a fourth node without a replica. The clients are spread over all nodes.
"""

import contextlib
import itertools
import signal
import time
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

import lead
import libraries
from clusters import NODES
from key_cluster import Case, KeyCluster, run_cases
from processes import Process, Run
from session import Session

FAR_MS = 60
OUTSIDER = 4
# Four nodes do not fit between the usual shifts.
PORT_SHIFTS = {"quorum": 0, "against": 5, "etcd": 30}
LINK_PORT_SHIFT = 29
WAITERS = 12
# Half a thousand writes a second at each node, which is less than the waiters' calls.
WRITE_QUOTA = "512KiB"


class Contest(NamedTuple):
    clients: int
    turns: int
    hold_ms: int
    has_far_client: bool = False


# By their cases.
CONTESTS = {"turns": {"lock_crowd": Contest(50, 300, 0), "lock_free": Contest(1, 500, 0)},
            "far-turns": {"lock_far": Contest(2, 50, 200, True)}}
_keys = itertools.count()


@contextlib.contextmanager
def _started(case: Case, systems: Sequence[str]) -> Iterator[list[KeyCluster]]:
    with contextlib.ExitStack() as stack:
        clusters = [stack.enter_context(case.started(system, port_shift=PORT_SHIFTS[system]))
                    for system in systems]
        for one in clusters:
            one.create("live", "--leases")
            if one.is_quorum:
                one.cluster.start(OUTSIDER)
                one.cluster.await_ready(OUTSIDER)
        yield clusters


def _addresses(one: KeyCluster, count: int, without_leader: bool = False) -> list[str]:
    """The first is the leader's."""
    leader = one.leader("live")
    nodes = [leader] * (not without_leader) + sorted(set(one.cluster.nodes) - {leader})
    return [one.cluster.address(nodes[number % len(nodes)]) for number in range(count)]


def _client(one: KeyCluster, key: int, *words: object) -> Process:
    """A side has its own library, and etcd has the program of this tree."""
    library = "against" if one.cluster.name == "against" else "quorum"
    return one.cluster.spawn("lock_load", [_program(one.session, library),
                                           "quorum" if one.is_quorum else "etcd", "live", key,
                                           *words], True)


def _program(session: Session, library: str) -> Path:
    return session.place.folder / f"lock_load-{library}"


def _go_on(client: Process) -> None:
    client.hear(lead.WAIT_SECONDS)
    client.say("")


def _result(client: Process) -> Run:
    return client.result(lambda _: None, lead.WAIT_SECONDS)


def _compete(one: KeyCluster, contest: Contest) -> Run:
    cluster, place = one.cluster, one.session.place
    addresses = _addresses(one, contest.clients)
    far = f"127.0.0.1:{place.base_port + LINK_PORT_SHIFT}"
    with cluster.spawn("link", [place.folder / "slow_link", FAR_MS, f"{far}={addresses[-1]}"],
                       True) as link:
        link.hear(cluster.silence_max)
        if contest.has_far_client:
            addresses[-1] = far
        with _client(one, next(_keys), "turns", ",".join(addresses), f"{contest.hold_ms}ms",
                     contest.turns) as client:
            return _result(client) | contest._asdict()


def _turns(contests: dict[str, Contest], case: Case) -> None:
    lead.build_go("tests/integration/harness/slow_link.go", case.session.place.folder / "slow_link")
    with _started(case, case.systems) as clusters:
        for kind, contest in contests.items():
            if case.session.options.quick:
                contest = contest._replace(turns=contest.turns // 4)
            for one in case.session.turns(clusters):
                with case.session.attempt(f"{one.row}, {kind}"):
                    one.note(kind, _compete(one, contest))


def _order(one: KeyCluster, kills: bool) -> Run:
    """A client has one address, so none may be at a leader that is killed."""
    addresses = ",".join(_addresses(one, 1 + WAITERS, without_leader=kills))
    leader = one.leader("live")
    with _client(one, next(_keys), "order", addresses) as client:
        _go_on(client)
        client.hear(lead.WAIT_SECONDS)
        if kills:
            one.cluster.nodes[leader].kill()
        # The holder releases at once, so the waiters and the release race to the next leader.
        client.say("")
        run = _result(client)
    if kills:
        one.restart(leader)
    return run


def _orders(case: Case) -> None:
    # etcd's client gives up a release whose leader dies.
    with _started(case, [side.name for side in case.sides]) as clusters:
        for kind, kills in (("lock_order", False), ("lock_failover", True)):
            for one in case.session.turns(clusters):
                with case.session.attempt(f"{one.row}, {kind}"):
                    one.note(kind, _order(one, kills))


def _frozen_waiter(case: Case) -> None:
    with _started(case, [side.name for side in case.sides]) as clusters:
        for one in case.session.turns(clusters):
            key, (first, *others) = next(_keys), _addresses(one, 3)
            with (_client(one, key, "share", first, "0s", "1m") as frozen,
                  _client(one, key, "order", ",".join(others)) as client):
                client.hear(lead.WAIT_SECONDS)
                _go_on(frozen)
                time.sleep(0.2)
                frozen.popen.send_signal(signal.SIGSTOP)
                client.say("")
                _go_on(client)
                one.note("lock_frozen", _result(client))


def _waiters(case: Case) -> None:
    with case.started("secure") as one:
        # The client's grant covers this name.
        one.create("bench-locks", "--leases")
        for kind in ("lock_waiters", "lock_quota"):
            if kind == "lock_quota":
                one.control(f"quota set jwt:bench --write-bytes-per-second={WRITE_QUOTA}")
            for _ in case.session.turns([one]):
                words = [_program(case.session, "quorum"), "crowd", one.cluster.folder,
                         "bench-locks", one.cluster.addresses(0, NODES)]
                with one.cluster.spawn("lock_load", words, True) as client:
                    case.note("quorum", kind, _result(client))


def locks(session: Session) -> None:
    for side in session.sides:
        libraries.build_module("lock_load", _program(session, side.name),
                               libraries.tree_of(session, side))
    own = {"order": _orders, "frozen-waiter": _frozen_waiter, "waiters": _waiters}
    both = {name: partial(_turns, contests) for name, contests in CONTESTS.items()}
    run_cases(session, "locks", {**both, **own} if "quorum" in session.options.systems else both)
