"""The run `followers`: the same calls at the leader and through a follower, beside etcd's."""

import contextlib
from collections.abc import Sequence

import backlogs
import call_load
import libraries
from far_clusters import Delays, far_clusters
from key_cluster import FLAGS, Case, KeyCluster, run_cases
from processes import Failure
from producer_cases import RTT_MS
from session import Session

CALLERS = 256
PLACES = {"leader": "at the leader", "follower": "through a follower"}
TOPICS = {"put": "t", "get": "t", "append": "log"}
# The median of a lone call is steady much sooner than a rate.
LONE_WARMUP, LONE_SECONDS = 0.1, 0.4


def _turns(clusters: Sequence[KeyCluster], kind: str, warmup: float, seconds: float,
           **flags: object) -> None:
    session = clusters[0].session
    for call in session.options.calls:
        for one in session.turns([one for one in clusters if one.is_quorum or call != "append"]):
            leader = one.leader(TOPICS[call])
            for place, node in zip(PLACES, (leader, call_load.follower_of(leader)), strict=True):
                with session.attempt(f"{one.row}, {kind}, {call}, {place}"):
                    run = call_load.measure(one, node, call, warmup, seconds, topic=TOPICS[call],
                                            **flags)
                    if not run["calls"]:
                        raise Failure(f"no call has succeeded: {run['failures']}")
                    one.note(f"{kind}_{call}_{place}", run)


def _lone_calls(clusters: Sequence[KeyCluster], kind: str) -> None:
    for one in clusters:
        backlogs.create(one, "t", "--keys")
        backlogs.create(one, "log")
    _turns(clusters, kind, LONE_WARMUP, LONE_SECONDS, callers=1, connections=1, keys=16)


def _near(case: Case) -> None:
    case.cores = call_load.NODE_CORES
    with case.side_by_side() as clusters:
        _lone_calls(clusters, "lone")
        _turns(clusters, "busy", case.session.options.warmup, clusters[0].seconds, callers=CALLERS)


def _far(case: Case) -> None:
    libraries.build_slow_link(case.session)
    delays = Delays(RTT_MS, 0, case.session.place.folder)
    with contextlib.ExitStack() as stack:
        _lone_calls([KeyCluster(case, stack.enter_context(cluster))
                     for cluster in far_clusters(case.session, delays, FLAGS)
                     if cluster.name in case.systems], "far")


CASES = {"near-calls": _near, "far-calls": _far}


def followers(session: Session) -> None:
    call_load.build(session)
    run_cases(session, "followers", CASES)
