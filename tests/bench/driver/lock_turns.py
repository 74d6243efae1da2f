"""The case `turns`: how the Go library shares a lock, beside etcd's mutex. The library of 0.6.0,
which takes no turns, runs on the same cluster and shows what fairness costs."""

import shutil
import subprocess
import tarfile
import tempfile
from pathlib import Path
from typing import NamedTuple

import lead
from key_cluster import Case, KeyCluster
from processes import Failure, Run

RELEASED_SOURCES = "tests/releases/247e625/source.tar.gz"
FAR_MS = 60
# No cluster of this case has the port at this distance from the first.
LINK_PORT_SHIFT = 31


class Contest(NamedTuple):
    clients: int
    turns: int
    hold_ms: int
    has_far_client: bool = False


CONTESTS = {"lock_pair": Contest(2, 50, 200), "lock_far": Contest(2, 50, 200, True),
            "lock_crowd": Contest(50, 500, 0), "lock_free": Contest(1, 1000, 0)}


def _build(tree: Path, program: Path) -> None:
    words = ["env", "CGO_ENABLED=0", "go", "build", "-C", f"{tree}/tests/bench/lock_load",
             "-buildvcs=false", "-o", str(program)]
    if subprocess.run(words, check=False).returncode:
        raise Failure(f"{program.name} could not be built (above)")


def _build_clients(folder: Path) -> None:
    lead.build_go("tests/integration/harness/slow_link.go", folder / "slow_link")
    _build(Path(), folder / "lock_load")
    with tempfile.TemporaryDirectory() as tree, tarfile.open(RELEASED_SOURCES) as sources:
        sources.extractall(tree)
        for module in ("tests/bench/lock_load", "tests/bench/peers/go"):
            shutil.copytree(module, Path(tree, module))
        _build(Path(tree), folder / "released_lock_load")


def _run(one: KeyCluster, program: str, contest: Contest) -> Run:
    """The clients are spread over the nodes, and the first is at the leader."""
    cluster, place = one.cluster, one.session.place
    nodes, leader = cluster.addresses(0).split(","), one.leader("live") - 1
    addresses = [nodes[(leader + number) % len(nodes)] for number in range(contest.clients)]
    far = f"127.0.0.1:{place.base_port + LINK_PORT_SHIFT}"
    with cluster.spawn("link", [place.folder / "slow_link", FAR_MS, f"{far}={addresses[-1]}"],
                       True) as link:
        link.hear(cluster.silence_max)
        if contest.has_far_client:
            addresses[-1] = far
        words = [place.folder / program, "quorum" if one.is_quorum else "etcd", "live",
                 contest.turns, f"{contest.hold_ms}ms", *addresses]
        with cluster.spawn(program, words, True) as client:
            return cluster.follow(client) | contest._asdict()


def turns(case: Case) -> None:
    _build_clients(case.session.place.folder)
    with case.side_by_side(live="--leases") as clusters:
        players = [(one, prefix) for one in clusters for prefix in ("", "released_")
                   if not prefix or one.cluster.name == "quorum"]
        for kind, contest in CONTESTS.items():
            for one, prefix in case.session.turns(players):
                with case.session.attempt(f"{one.row}, {prefix}{kind}"):
                    one.note(prefix + kind, _run(one, f"{prefix}lock_load", contest))
