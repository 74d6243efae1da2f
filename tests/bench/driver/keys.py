"""The run `keys`: KeyService beside etcd, and beside the programs of --against."""

import time

from key_cluster import Case, run_cases
from session import Session

MANY_CALLERS = 64
WATCHERS = 1000
# Puts and Gets choose among so many keys.
CALLED_KEYS = 10_000
# Compaction rests until a history is full, so this one is small enough to fill in a few seconds.
HISTORY_BYTES = 4 << 20
BACKUPS = 100


def _calls(case: Case) -> None:
    with case.side_by_side(t="--keys") as clusters:
        for one in clusters:
            one.call("t", "fill", CALLED_KEYS)
        for verb in ("get", "put"):
            for callers in (1, MANY_CALLERS):
                for one in case.session.turns(clusters):
                    one.measure(f"{verb}_{callers}", "t", verb, CALLED_KEYS, callers, one.seconds)


def _watchers(case: Case) -> None:
    with case.side_by_side(t="--keys") as clusters:
        for one in case.session.turns(clusters):
            one.measure("watch", "t", "watch", WATCHERS)


def _history(case: Case) -> None:
    flags = f"--keys --config=history.ms=1d,history.bytes={HISTORY_BYTES}"
    with case.side_by_side(*case.side_names, t=flags) as clusters:
        for one in clusters:
            one.call("t", "fill", CALLED_KEYS)
            one.call("t", "put", CALLED_KEYS, MANY_CALLERS, 2)
        for one in case.session.turns(clusters):
            one.measure("history", "t", "put", CALLED_KEYS, MANY_CALLERS, one.seconds)


def _backups(case: Case) -> None:
    """The last backups of a series are the rounds. Each follows one Put."""
    with case.started("quorum") as one:
        def back_up() -> float:
            one.control("put t changed value")
            began = time.monotonic()
            one.control(f"backup t --into={one.cluster.folder}/series --keep=1")
            return 1000 * (time.monotonic() - began)

        one.create("t", "--keys")
        one.call("t", "fill", CALLED_KEYS)
        for _ in range(BACKUPS // (10 if case.session.options.quick else 1)):
            back_up()
        for _ in case.session.turns([one]):
            one.note("backup", {"ms": back_up()})


CASES = {"calls": _calls, "watchers": _watchers, "history": _history, "backups": _backups}


def keys(session: Session) -> None:
    run_cases(session, "keys", CASES)
