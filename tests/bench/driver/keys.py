"""The run `keys`: Get and conditions on keys, beside the linearizable Range of etcd."""

import lead
from clusters import Quorum
from processes import Run
from session import Session

# The phases of tests/bench/keys_load.go that read, with their numbers of keys.
GETS = {"get_few": 1000, "get_many": 100_000}
# A round has eight phases, and a longer one would show nothing new.
PHASE_SECONDS_MAX = 3


def _quorum(session: Session, seconds: float) -> Run:
    with Quorum(session.sides[0], session.place) as cluster:
        command = [session.place.folder / "keys_load", cluster.addresses(0), seconds]
        return cluster.follow(cluster.spawn("keys", command, True))


def _etcd(session: Session, seconds: float) -> Run:
    with session.peer("etcd") as etcd:
        command = [etcd.tools / "client", "etcd-get", etcd.addresses(0)]
        return {phase: etcd.follow(etcd.spawn("get", [*command, count, seconds], True))
                for phase, count in GETS.items()}


def keys(session: Session) -> None:
    seconds = min(PHASE_SECONDS_MAX, session.options.seconds)
    players = {"etcd": _etcd} if "etcd" in session.peers else {}
    if "quorum" in session.options.systems:
        lead.build_go("tests/bench/keys_load.go", session.place.folder / "keys_load")
        players["quorum"] = _quorum
    for name in session.turns(list(players)):
        with session.attempt(f"keys, {name}"):
            run: Run = players[name](session, seconds) | {"run": "keys", "seconds": seconds}
            session.note(f"keys of {name}", name, run,
                         f": p50 of a read {run['get_few']['p50_ms']:.2f} ms")
