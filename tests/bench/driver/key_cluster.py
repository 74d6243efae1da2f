"""The clusters of the runs that use tests/bench/keys_load."""

import contextlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

import clients
import libraries
from clusters import PEERS, Cluster, Quorum
from processes import Process, Run
from secure import SecureEtcd, SecureQuorum
from session import Session

# A longer loop would show nothing new.
LOOP_SECONDS_MAX = 3
# The balancer would move leaders.
FLAGS = ("--balance-after-ms=0",)
# The ports of these clusters fit between each other.
PORT_SHIFTS = (0, 3, 6, 30)


class KeyCluster:
    """A cluster of either system, in one case."""

    def __init__(self, case: Case, cluster: Cluster) -> None:
        self.case, self.session, self.cluster = case, case.session, cluster
        self.is_quorum = isinstance(cluster, Quorum)
        # Further variables for the client, as NAME=VALUE.
        self.environment: Sequence[str] = ()
        self.row = case.row(cluster.name)
        self.seconds = min(LOOP_SECONDS_MAX, self.session.options.seconds)

    def control(self, line: str) -> None:
        """Does nothing in etcd, where a topic is only a prefix."""
        if isinstance(self.cluster, Quorum):
            line += f" --tls-dir={self.cluster.folder}/pki/admin" * self.case.is_secure
            clients.control(self.session, self.cluster, line)

    def create(self, topic: str, flags: str) -> None:
        self.control(f"topic create {topic} --replicas=3 {flags}")

    def grant(self, topic: str, others: Sequence[dict[str, str]]) -> None:
        if isinstance(self.cluster, SecureQuorum):
            self.cluster.grant(topic, others)

    def program(self, name: str) -> Path:
        """A side has its own library, and etcd has the program of this tree."""
        side = "against" if self.cluster.name == "against" else "quorum"
        return self.session.place.folder / f"{name}-{side}"

    def client(self, topic: str, verb: str, *numbers: float) -> Process:
        return self.cluster.spawn(verb, [
            "env", *self.environment,
            f"KEYS_LOAD_SECURE={self.cluster.folder if self.case.is_secure else ''}",
            self.program("keys_load"), "quorum" if self.is_quorum else "etcd",
            self.cluster.addresses(0), topic, verb, *numbers], True)

    def call(self, topic: str, verb: str, *numbers: float) -> Run:
        with self.client(topic, verb, *numbers) as client:
            return self.cluster.follow(client)

    def leader(self, topic: str) -> int:
        return int(self.call(topic, "leader")["node"])

    def note(self, kind: str, run: Run) -> None:
        self.case.note(self.cluster.name, kind, run)

    def measure(self, kind: str, topic: str, verb: str, *numbers: float) -> None:
        """Notes the result of a verb. A failure loses no other figure."""
        with self.session.attempt(f"{self.row}, {kind}"):
            self.note(kind, self.call(topic, verb, *numbers))


class Case:
    """One of --cases. Each of its systems has a row of the results."""

    def __init__(self, session: Session, run: str, name: str) -> None:
        self.session, self._run, self.name = session, run, name
        self.sides = session.sides if "quorum" in session.options.systems else []
        # Further flags of quorumd for all clusters of the case, and the cores of their nodes.
        self.flags: Sequence[str] = ()
        self.cores: Sequence[int] = ()
        self.is_secure = False
        self.side_names = [side.name for side in self.sides]
        self.systems = self.side_names + ["etcd"] * ("etcd" in session.peers)

    def row(self, system: str) -> str:
        return f"{self._run} {self.name} of {system}"

    def note(self, system: str, kind: str, run: Run) -> None:
        self.session.note(self.row(system), system, run | {"run": kind, "part": self.name},
                          f": {kind}")

    @contextlib.contextmanager
    def started(self, system: str, port_shift: int = 0) -> Iterator[KeyCluster]:
        """The system is a peer, or the name of a side."""
        session = self.session
        place = replace(session.place, base_port=session.place.base_port + port_shift)
        side = session.sides[system == "against"]
        side = replace(side, flags=[*FLAGS, *self.flags, *side.flags])
        cluster: Cluster
        if system in PEERS:
            cluster = (SecureEtcd if self.is_secure else PEERS[system])(
                system, session.peers[system], place)
        elif self.is_secure:
            cluster = SecureQuorum(side, place, session.options.quorumctl)
        else:
            cluster = Quorum(side, place)
        cluster.cores = self.cores
        with cluster:
            yield KeyCluster(self, cluster)

    @contextlib.contextmanager
    def side_by_side(self, *systems: str, **topics: str) -> Iterator[list[KeyCluster]]:
        """Starts clusters that can take turns, by default of all systems. Each gets the topics,
        whose values are the flags of `topic create`."""
        with contextlib.ExitStack() as stack:
            clusters = [stack.enter_context(self.started(system, port_shift=PORT_SHIFTS[index]))
                        for index, system in enumerate(systems or self.systems)]
            for one in clusters:
                for topic, flags in topics.items():
                    one.create(topic, flags)
            yield clusters


def run_cases(session: Session, run: str, cases: Mapping[str, Callable[[Case], None]]) -> None:
    libraries.build_for_sides(session, "keys_load")
    for name, work in cases.items():
        if name in session.options.cases:
            with session.attempt(f"{run}, {name}"):
                work(Case(session, run, name))
