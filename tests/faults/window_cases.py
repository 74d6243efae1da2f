"""Numbered appends of producers that have a full window of batches in flight."""

import contextlib
import operator
import time

import tcp_proxy
from network import DEFAULT_NODES, Cluster
from node_cases import OUTAGE_SECONDS
from scene import Scene, case

# The window of C++ is of another design, and has its own tests.
WINDOWED = ("go", "java", "python")
ROUND_TRIP_MS = 200
# About 20 batches are undecided in each partition.
FULL_WINDOW = ("direct", "window=400", "batch-bytes=1500", "pad=100")


class _Producers(contextlib.ExitStack):
    """One of each language, with a topic of its own. They reach only `entries`, over far links.
    The replicas are on the nodes 1 to 3."""

    def __init__(self, scene: Scene, cluster: Cluster, *entries: int) -> None:
        super().__init__()
        self.links = [self.enter_context(contextlib.closing(tcp_proxy.FarLink(
            lambda _, node=node: cluster.addresses[node], ROUND_TRIP_MS))) for node in entries]
        self.groups = [scene.group(2, {}, cluster, language=one) for one in scene.programs]
        for group in self.groups:
            group.nodes = ",".join(link.address for link in self.links)
            for partition in range(2) if len(cluster.addresses) > 3 else ():
                group.place(partition, 1, 2, 3)

    def start(self) -> None:
        for group in self.groups:
            group.start("produce", "p", *FULL_WINDOW).tell("count")
        self.fill()

    def fill(self) -> None:
        """Waits until each producer has three batches of a partition in flight again: the leader
        has appended them within one round trip."""
        for group, began in [(one, one.log(0)[-1:]) for one in self.groups]:

            def is_ahead() -> bool:
                answers = group.read(0, offset=began[0].offset + 1 if began else 0)
                times = [one.base_timestamp_ms for part in answers for one in part.records.batches]
                return any(third - first < ROUND_TRIP_MS
                           for first, third in zip(times, times[2:], strict=False))

            group.wait("the producer sends batches ahead", is_ahead)

    def outcomes(self, kind: str) -> list[int]:
        return [len(group.drivers[0].said(kind)) for group in self.groups]

    def check(self) -> None:
        for group in self.groups:
            group.drivers[0].leave()
        for group in self.groups:
            (producer,) = group.drivers
            group.check_producer(producer)
            numbers = sorted(int(line.split()[1]) for line in producer.lines[:-1])
            assert numbers == list(range(1, len(numbers) + 1)), (
                f"{producer.title} has not reported one outcome for each append")


def _through_faults(scene: Scene, cluster: Cluster, *entries: int) -> None:
    """A majority remains, so each append must commit."""
    with _Producers(scene, cluster, *entries) as producers:
        producers.start()
        for group in producers.groups:
            cluster.kill(group.leader(0))
            cluster.start()
            producers.fill()
            cluster.freeze(leader := group.leader(0))
            producers.fill()
            cluster.thaw(leader)
        for stop, node in (cluster.terminate, leader), (cluster.kill, entries[0]):
            stop(node)
            cluster.start()
            producers.fill()
        for link in producers.links:
            link.cut(lambda port: True)
        producers.fill()
        producers.check()
        scene.assertFalse(any(producers.outcomes("refused") + producers.outcomes("unknown")))


@case(WINDOWED, together=True)
def window_at_replicas(scene: Scene) -> None:
    _through_faults(scene, scene.cluster(timeouts=DEFAULT_NODES), 1, 2, 3)


@case(WINDOWED, together=True)
def window_through_forwarding_node(scene: Scene) -> None:
    _through_faults(scene, scene.cluster(4, timeouts=DEFAULT_NODES), 4)


@case(WINDOWED, together=True)
def window_without_majority(scene: Scene) -> None:
    """The leader keeps the batches in flight beyond their timeout, and may still commit them."""
    cluster = scene.cluster(timeouts=DEFAULT_NODES)
    with _Producers(scene, cluster, 1, 2, 3) as producers:
        for group in producers.groups:
            cluster.ctl(f"elect {group.topic}:0 --to=1")
        producers.start()
        for node in (2, 3):
            cluster.freeze(node)
        time.sleep(OUTAGE_SECONDS)
        for node in (2, 3):
            cluster.thaw(node)
        producers.fill()
        producers.check()


@case(WINDOWED, together=True)
def window_with_refusals(scene: Scene) -> None:
    """The right to write comes and goes, so batches are refused between batches that commit."""
    cluster = scene.cluster(tls=True)
    cluster.driver_dir = cluster.authority.issue("writer")
    read, write = ({"principal": "cn:writer", "role": f"ACCESS_ROLE_{role}", "topic": "*"}
                   for role in ("READ", "WRITE"))
    with _Producers(scene, cluster, 1, 2, 3) as producers:
        admin = producers.groups[0]
        admin.ask("Admin", "AlterAccess", put_grants=[read, write])
        admin.await_grants(2)
        producers.start()
        for _ in range(3):
            before = producers.outcomes("refused")
            admin.ask("Admin", "AlterAccess", delete_grants=[write])
            admin.wait("all are refused", lambda: all(
                map(operator.gt, producers.outcomes("refused"), before, strict=True)))
            admin.ask("Admin", "AlterAccess", put_grants=[write])
            producers.fill()
        producers.check()
