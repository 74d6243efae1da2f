"""The run `tenants`: the calls of a sharded control plane, beside etcd.

The client alternates between the two kinds of calls that a row compares (keys_load/tenants.go).
"""

import backlogs
from key_cluster import Case, run_cases
from session import Session

PARTITIONS, TENANTS = 64, 1000


def _control_plane(case: Case) -> None:
    """--against is left out, because its nodes may lack the prefix partitioner."""
    session = case.session
    with case.side_by_side(*(name for name in case.systems if name != "against")) as clusters:
        for one in clusters:
            backlogs.create(one, "t", f"--partitions={PARTITIONS} --config=cleanup.policy=compact "
                                      "--config=key.partitioner=prefix")
            backlogs.create(one, "t-single", "--keys")
            for topic in ("t", "t-single")[:1 + one.is_quorum]:
                one.call(topic, "tenant-fill", TENANTS)
        for kind in ("list", "writes", "status"):
            players = [one for one in clusters if one.is_quorum or kind == "status"]
            for one in session.turns(players):
                one.measure(kind, "t", f"tenant-{kind}", TENANTS, one.seconds)


def tenants(session: Session) -> None:
    run_cases(session, "tenants", {"control-plane": _control_plane})
