"""The run `keys`: KeyService beside etcd, and beside the programs of --against."""

import contextlib
import time
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import NamedTuple

import libraries
from call_load import follower_of
from far_clusters import Delays
from key_cluster import Case, KeyCluster, run_cases
from producer_cases import RTT_MS
from session import Session

FEW_CALLERS, MANY_CALLERS = (1, 16), 256
WATCHERS = 1000
# Puts and Gets choose among so many keys.
CALLED_KEYS = 10_000
# Compaction rests until a history is full, so this one is small enough to fill in a few seconds.
HISTORY_BYTES = 4 << 20
BACKUPS = 100
# The clusters of a case use none of the last ports.
LINK_PORT_SHIFT = 59


class Cell(NamedTuple):
    # "kv" for the system's library, or "batch" or "unary" for Quorum's bare stubs.
    way: str
    # "leader", "follower", or "far" for the leader behind a slow link.
    place: str
    callers: int = MANY_CALLERS

    def kind(self, verb: str) -> str:
        return f"{verb}_{self.way}_{self.place}_{self.callers}"

    def suits(self, system: str) -> bool:
        return system == "quorum" or self.way == "kv" and (system, self.place) != (
            "against", "follower")


@contextlib.contextmanager
def _address(one: KeyCluster, place: str) -> Iterator[str]:
    """The client finds the leader by itself, so that place needs no address."""
    cluster = one.cluster
    if place == "far":
        near = f"127.0.0.1:{one.session.place.base_port + LINK_PORT_SHIFT}"
        delays = Delays(RTT_MS, 0, one.session.place.folder)
        with delays.start_link(cluster, [f"{near}={cluster.address(one.leader('t'))}"]):
            yield near
    else:
        yield "" if place == "leader" else cluster.address(follower_of(one.leader("t")))


def _calls(cells: Sequence[Cell], case: Case) -> None:
    with case.side_by_side(t="--keys") as clusters:
        for one in clusters:
            one.grant("t", [])
            one.call("t", "fill", CALLED_KEYS)
        players = [(cell, one) for cell in cells for one in clusters
                   if cell.suits(one.cluster.name)]
        for verb in ("get", "put"):
            for cell, one in case.session.turns(players):
                with _address(one, cell.place) as address:
                    one.environment = [f"KEYS_LOAD_AT={address}"]
                    one.measure(cell.kind(verb), "t", f"{cell.way}-{verb}", CALLED_KEYS,
                                cell.callers, one.seconds)


def _tls(case: Case) -> None:
    case.is_secure = True
    _calls(_at_any_node("kv", "batch"), case)


def _at_any_node(*ways: str) -> list[Cell]:
    return [Cell(way, place) for place in ("leader", "follower") for way in ways]


def _few_callers(place: str) -> list[Cell]:
    return [Cell("kv", place, callers) for callers in FEW_CALLERS]


def _watchers(case: Case) -> None:
    with case.side_by_side(t="--keys") as clusters:
        for one in case.session.turns(clusters):
            one.measure("watch", "t", "watch", WATCHERS)


def _history(case: Case) -> None:
    flags = f"--keys --config=history.ms=1d,history.bytes={HISTORY_BYTES}"
    with case.side_by_side(*case.side_names, t=flags) as clusters:
        for one in clusters:
            one.call("t", "fill", CALLED_KEYS)
            one.call("t", "kv-put", CALLED_KEYS, MANY_CALLERS, 2)
        for one in case.session.turns(clusters):
            one.measure("history", "t", "kv-put", CALLED_KEYS, MANY_CALLERS, one.seconds)


def _backups(case: Case) -> None:
    """The last backups of a series are the rounds. Each follows one Put."""
    with case.started("quorum") as one:
        def back_up() -> float:
            one.control("put t changed value")
            began = time.monotonic()
            one.control(f"backup --all --into={one.cluster.folder}/series --keep=1")
            return 1000 * (time.monotonic() - began)

        one.create("t", "--keys")
        one.call("t", "fill", CALLED_KEYS)
        for _ in range(BACKUPS // (10 if case.session.options.quick else 1)):
            back_up()
        for _ in case.session.turns([one]):
            one.note("backup", {"ms": back_up()})


CASES: dict[str, Callable[[Case], None]] = {
    "calls": partial(_calls, _at_any_node("kv", "batch", "unary")), "tls": _tls,
    "few-callers": partial(_calls, _few_callers("leader")),
    "far-callers": partial(_calls, _few_callers("far")),
    "watchers": _watchers, "history": _history, "backups": _backups}


def keys(session: Session) -> None:
    libraries.build_slow_link(session)
    run_cases(session, "keys", CASES)
