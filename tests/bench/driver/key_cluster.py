"""The clusters of the runs `keys` and `leases`, whose client is tests/bench/keys_load."""

import contextlib
import subprocess
from collections.abc import Iterator
from dataclasses import replace

import clients
from clusters import Cluster, Etcd, Quorum
from processes import Failure, Process, Run
from session import Session

# A longer loop would show nothing new.
LOOP_SECONDS_MAX = 3
# The balancer would move leaders. Programs of 0.4.0 know this flag too.
FLAGS = ("--balance-after-ms=0",)


def build_client(session: Session) -> None:
    words = ["go", "build", "-C", "tests/bench/keys_load", "-buildvcs=false", "-o",
             f"{session.place.folder}/"]
    if subprocess.run(words, check=False).returncode:
        raise Failure("tests/bench/keys_load could not be built (above)")


def systems(session: Session) -> list[str]:
    return [name for name in ("quorum", "etcd")
            if name in session.options.systems and name in ("quorum", *session.peers)]


class KeyCluster:
    """A cluster of either system. Its figures belong to one row of the results."""

    def __init__(self, session: Session, cluster: Cluster, run: str) -> None:
        self.session, self.cluster = session, cluster
        self.is_quorum = isinstance(cluster, Quorum)
        self.row = f"{run} of {cluster.name}"
        self.seconds = min(LOOP_SECONDS_MAX, session.options.seconds)

    def create(self, topic: str, flags: str) -> None:
        """In etcd, a topic is only a prefix."""
        if isinstance(self.cluster, Quorum):
            clients.Bench(self.session).control(self.cluster,
                                                f"topic create {topic} --replicas=3 {flags}")

    def client(self, topic: str, verb: str, *numbers: float) -> Process:
        return self.cluster.spawn(verb, [
            self.session.place.folder / "keys_load", "quorum" if self.is_quorum else "etcd",
            self.cluster.addresses(0), topic, verb, *numbers], True)

    def call(self, topic: str, verb: str, *numbers: float) -> Run:
        with self.client(topic, verb, *numbers) as client:
            return self.cluster.follow(client)

    def leader(self, topic: str) -> int:
        return int(self.call(topic, "leader")["node"])

    def restart(self, node: int) -> None:
        self.cluster.start(node)
        self.cluster.await_ready(node)

    def note(self, case: str, run: Run) -> None:
        self.session.note(self.row, self.cluster.name, run | {"run": case}, f": {case}")

    def measure(self, case: str, topic: str, verb: str, *numbers: float, **fields: int) -> None:
        """Notes the result of a verb, with these fields. A failure loses no other case."""
        with self.session.attempt(f"{self.row}, {case}"):
            self.note(case, self.call(topic, verb, *numbers) | fields)


@contextlib.contextmanager
def started(session: Session, run: str, system: str, *flags: str,
            port_shift: int = 0) -> Iterator[KeyCluster]:
    """The system is etcd or the name of a side. The flags are those of Quorum's nodes."""
    place = replace(session.place, base_port=session.place.base_port + port_shift)
    cluster: Cluster
    if system == "etcd":
        cluster = Etcd(system, session.peers[system], place)
    else:
        side = next(one for one in session.sides if one.name == system)
        cluster = Quorum(replace(side, flags=[*FLAGS, *flags, *side.flags]), place)
    with cluster:
        yield KeyCluster(session, cluster, run)
