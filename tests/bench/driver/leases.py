"""The run `leases`: the renewal of keys that expire, beside the leases of etcd."""

from collections.abc import Callable
from functools import partial

from key_cluster import Case, run_cases
from keys import MANY_CALLERS, WATCHERS
from session import Session

RENEWERS = 64


def _renewals(case: Case) -> None:
    with case.side_by_side(live="--leases") as clusters:
        for one in case.session.turns(clusters):
            one.measure("renew", "live", "renew", 1, one.seconds)
            one.measure("renewals", "live", "renew", RENEWERS, one.seconds)


def _beside(neighbours: dict[str, list[int]], case: Case) -> None:
    """The neighbours are verbs of keys_load, with their numbers. One node leads both topics."""
    with case.side_by_side(live="--leases", busy="--keys") as clusters:
        for one in clusters:
            one.control(f"elect busy:0 --to={one.leader('live')}")
        for verb, numbers in neighbours.items():
            for one in case.session.turns(clusters):
                with one.client("busy", verb, *numbers) as neighbour:
                    neighbour.hear(one.cluster.silence_max)
                    run = one.call("live", "paced-renew")
                    if neighbour.popen.poll() is not None:
                        raise neighbour.failure("has ended")
                one.note(f"beside_{verb}", run)


CASES: dict[str, Callable[[Case], None]] = {
    "renewals": _renewals,
    "neighbours": partial(_beside, {"import": [], "broadcast": [WATCHERS]}),
    "crowd": partial(_beside, {"crowd": [MANY_CALLERS]})}


def leases(session: Session) -> None:
    run_cases(session, "leases", CASES)
