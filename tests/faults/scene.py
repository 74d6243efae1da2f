"""The list of cases, and the clusters, proxies and drivers of one run of a case."""

import contextlib
import dataclasses
import itertools
import tempfile
import threading
import unittest
from collections.abc import Callable, Sequence

from group import PATIENT, Group
from local_cluster import CLUSTER_ID
from network import PATIENT_NODES, Cluster, Haproxy, RelayedCluster, SlowLink, TlsCluster

LANGUAGES = ("cpp", "go", "java", "python")


@dataclasses.dataclass(frozen=True)
class Case:
    body: Callable[[Scene], None]
    languages: Sequence[str]
    # True: one run has the drivers of all languages, so that they share a cluster and its faults.
    together: bool
    # True: the case needs namespaces.
    only_by_name: bool


CASES: dict[str, Case] = {}


def case(languages: Sequence[str] = LANGUAGES, together: bool = False, only_by_name: bool = False):
    """A case that leaves out a language needs a reason in docs/client-contract.md. One on bare
    stubs has no languages, and runs `together`."""

    def register(body):
        CASES[body.__name__] = Case(body, languages, together, only_by_name)
        return body

    return register


class Scene(unittest.TestCase):
    """The base class is there for its assertions."""

    _numbers = itertools.count(1)
    _starting_calm = threading.Lock()

    def __init__(self, calm: Cluster, programs: dict[str, Sequence[str]]) -> None:
        super().__init__()
        self.programs = programs
        self._calm = calm
        self._groups: list[Group] = []
        self._owned = contextlib.ExitStack()

    def play(self, body: Callable[[Scene], None]) -> None:
        with self._owned:
            try:
                body(self)
                for group in self._groups:
                    group.check_running()
            except Exception as error:
                drivers = [driver for group in self._groups for driver in group.drivers]
                # The cause is most often with a driver that has ended by itself.
                ended = [one for one in drivers if one.must_run and one.process.poll() is not None]
                error.add_note("\n".join(driver.report() for driver in ended or drivers))
                raise

    def cluster(
        self,
        nodes: int = 3,
        relayed: bool = False,
        id: str = CLUSTER_ID,
        timeouts: Sequence[str] = PATIENT_NODES,
        tls: bool = False,
        flags: Sequence[str] = (),
    ) -> Cluster:
        """Starts a cluster for the faults of this run alone."""
        folder = self._owned.enter_context(tempfile.TemporaryDirectory())
        kind = TlsCluster if tls else RelayedCluster if relayed else Cluster
        cluster = kind(self._calm.quorumd, self._calm.quorumctl, folder, nodes, id)
        cluster.timeouts = timeouts
        # The balancer would move replicas to the nodes that a case has left without one.
        cluster.flags += ["--balance-after-ms=0", *flags]
        self._owned.enter_context(cluster).start()
        return cluster

    def haproxy(self, cluster: Cluster, **settings) -> Haproxy:
        return self._owned.enter_context(contextlib.closing(Haproxy(cluster, **settings)))

    def slow_link(self, cluster: Cluster, kbit: int) -> SlowLink:
        return self._owned.enter_context(contextlib.closing(SlowLink(cluster, kbit)))

    def group(
        self,
        partitions: int,
        config: dict[str, str] = PATIENT,
        cluster: Cluster | None = None,
        replicas: int = 3,
        language: str | None = None,
        topic: str | None = None,
        prefix: str = "",
    ) -> Group:
        """Makes a topic, unless it has no partitions. The default cluster has no faults, and all
        runs share it. Without a `language`, the drivers take those of the run in turn."""
        programs = {language: self.programs[language]} if language else self.programs
        topic = topic or f"{prefix}{'-'.join(programs)}-{next(self._numbers)}"
        if cluster is None:
            with self._starting_calm:
                self._calm.start()
        group = Group(cluster or self._calm, topic, programs)
        self._groups.append(self._owned.enter_context(contextlib.closing(group)))
        if partitions:
            group.create(partitions, config, replicas)
        return group
