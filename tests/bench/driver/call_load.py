"""Runs tests/bench/call_load. It has the last core, and the nodes have the others."""

import os

import libraries
from clusters import NODES
from key_cluster import KeyCluster
from processes import Run, on_cores
from session import Session

CALLS = ("put", "get", "append")
RATE = "timely_per_second"
_CORES = sorted(os.sched_getaffinity(0))
NODE_CORES = _CORES[:-1] or _CORES


def build(session: Session) -> None:
    libraries.build_for_sides(session, "call_load")


def follower_of(leader: int) -> int:
    return leader % len(NODES) + 1


def measure(one: KeyCluster, node: int, call: str, warmup: float, seconds: float,
            **flags: object) -> Run:
    """The flags are those of the program. The node 0 stands for KV with all nodes."""
    flags |= {"address": one.cluster.address(node) if node else one.cluster.addresses(0),
              "library": not node, "warmup": f"{warmup}s", "length": f"{seconds}s",
              "call": call if one.is_quorum else f"etcd-{call}"}
    command = [one.program("call_load"), *(f"-{name}={value}" for name, value in flags.items())]
    with one.cluster.spawn("call_load", on_cores(_CORES[-1:], command), True) as client:
        return one.cluster.follow(client)
