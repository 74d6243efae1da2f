"""Drivers in all roles and languages, which must work through the faults of a case."""

import itertools

from drivers import Driver
from group import PATIENT, Group
from network import Cluster
from scene import Scene


class _Streams:
    """The producer and the readers of one language, on a topic of their own."""

    def __init__(self, group: Group) -> None:
        self.group = group
        self.producer = group.start("produce", "p")
        self.producer.tell("count")
        self.tail, self.tail_many, self.table = (
            group.start(role, role) for role in ("tail", "tail-many", "table"))
        self._marks = itertools.count(1)

    def progress(self) -> None:
        group, mark = self.group, str(next(self._marks))
        acked = len(self.producer.said("acked"))
        group.wait("the producer appends to each partition", lambda: group.partitions == len(
            {words[1] for words in self.producer.said("acked")[acked:]}))
        offset = group.put(0, {b"a": mark.encode(), b"b": mark.encode()})
        synced = len(self.table.said("synced"))
        self.table.tell("sync")
        view = group.wait("the table syncs", lambda: self.table.said("synced")[synced:])
        assert view == [[mark, mark]], f"wrong table: {self.table.title} has {view} for {mark}"
        for reader in (self.tail, self.tail_many):
            group.wait(f"{reader.title} reads on",
                       lambda: f"record 0 {offset} {mark}" in reader.lines)

    def check(self) -> None:
        self.producer.leave()
        self.group.check_producer(self.producer)
        for partition in range(self.group.partitions):
            last = f"record {partition} {self.group.log(partition)[-1].offset} "
            self.group.wait(f"{self.tail_many.title} reads all", lambda: any(
                line.startswith(last) for line in reversed(self.tail_many.lines)))
        for reader in (self.tail, self.tail_many):
            reader.leave()
            self.group.check_reader(reader)
        self.table.leave()


class Workload:
    """Each language has a member of one group, a watcher of its owners, and its `_Streams`."""

    def __init__(self, scene: Scene, cluster: Cluster, config: dict[str, str] = PATIENT) -> None:
        self.shards = scene.group(max(2, len(scene.programs)), config, cluster)
        self._topics = [scene.group(2, {}, cluster, language=one) for one in scene.programs]
        self.groups = [self.shards, *self._topics]
        self.members: list[Driver] = []
        self._watchers: list[Driver] = []
        self._streams: list[_Streams] = []
        self._grants: list[list[str]] = []

    def start(self, nodes: str | None = None, *options: str) -> Workload:
        for group in self.groups:
            group.nodes, group.options = nodes or group.nodes, list(options)
        self._streams = [_Streams(group) for group in self._topics]
        self._watchers = [self.shards.start("owners", "w") for _ in self._topics]
        self.members = self.shards.counting("abcd"[: len(self._topics)])
        self.progress()
        self._grants = [member.said("own") for member in self.members]
        return self

    def place(self, *nodes: int) -> None:
        for group in self.groups:
            for partition in range(group.partitions):
                group.place(partition, *nodes)

    def lead_from(self, node: int) -> None:
        """The node takes over each partition of which it has a replica."""
        for group in self.groups:
            for partition in range(group.partitions):
                if node in group.replicas(partition):
                    group.cluster.ctl(f"elect {group.topic}:{partition} --to={node}")

    def progress(self) -> None:
        """Waits until each driver has done new work."""
        self.shards.progress()
        for streams in self._streams:
            streams.progress()
        whole = [str(len(self.members)), "0"]
        for watcher in self._watchers:
            self.shards.wait(f"{watcher.title} sees all owners",
                             lambda: watcher.said("owners")[-1:] == [whole])

    def check(self, kept: bool = True) -> None:
        """Stops the drivers, and checks the logs. `kept`: no shard has moved since the start."""
        self.progress()
        for member, grants in zip(self.members, self._grants, strict=True) if kept else ():
            assert member.said("own") == grants, f"{member.title} has lost a shard"
        self.members.pop().leave()
        for watcher in self._watchers:
            self.shards.wait(f"{watcher.title} sees a member leave", lambda: watcher.said(
                "owners")[-1][0] == str(len(self.members)))
        for driver in self.members + self._watchers:
            driver.leave()
        self.shards.check_counts()
        for streams in self._streams:
            streams.check()
