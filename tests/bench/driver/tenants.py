"""The run `tenants`: the calls of a sharded control plane, beside etcd.

The client alternates between the two kinds of calls that a row compares (keys_load/tenants.go).
"""

import backlogs
from key_cluster import Case, run_cases
from session import Session

PARTITIONS, TENANTS = 64, 1000
PREFIX_ENTRIES = 1000
# Each verb is a new owner, which waits for the grace of the last one.
SHARDED = (f"--partitions={PARTITIONS} --config=cleanup.policy=compact "
           "--config=key.partitioner=prefix --config=lead.grace.ms=300")


def _control_plane(case: Case) -> None:
    session = case.session
    with case.side_by_side() as clusters:
        for one in clusters:
            backlogs.create(one, "t", SHARDED)
            one.call("t", "tenant-fill", TENANTS)
        for kind in ("writes", "status"):
            players = [one for one in clusters if one.is_quorum or kind == "status"]
            for one in session.turns(players):
                one.measure(kind, "t", f"tenant-{kind}", TENANTS, one.seconds)


def _prefixes(case: Case) -> None:
    """Each prefix has two entries. The calling tenant holds those of every other prefix, so that
    the look-ups of the principal and of the prefix both have a choice."""
    if not case.sides:
        return
    prefixes = PREFIX_ENTRIES // 2
    entries = [{"principal": f"jwt:tenant{number}" if number % 2 else "jwt:tenant", "role": role,
                "topic": f"t/tenant{number:04d}/*"}
               for number in range(prefixes) for role in ("read", "write")]
    case.is_secure = True
    with case.side_by_side("quorum", "quorum") as (base, one):
        for cluster, others in ((base, []), (one, entries)):
            backlogs.create(cluster, "t", SHARDED)
            cluster.grant("t", others)
            cluster.call("t", "tenant-fill", prefixes)
        one.environment = [f"KEYS_LOAD_BASE={base.cluster.folder}={base.cluster.addresses(0)}"]
        for _ in case.session.turns([one]):
            case.note("quorum", "access", one.call("t", "tenant-access", prefixes, one.seconds))


CASES = {"control-plane": _control_plane, "prefixes": _prefixes}


def tenants(session: Session) -> None:
    run_cases(session, "tenants", CASES)
