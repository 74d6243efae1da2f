"""An input, its consumer group and the drivers that consume it, with the check of their batches."""

import contextlib
import dataclasses
import itertools
import json
import os
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from drivers import Driver
from group import PATIENT
from network import Cluster
from scene import Scene

COMPACT = {"cleanup.policy": "compact"}
PLAIN = {"cleanup.policy": "delete"}
# The handler of `quorumctl consume`, which prints the lines of a driver.
_HANDLER = """grant="$QUORUM_LEAD_PARTITION $QUORUM_LEAD_TOKEN"
echo batch $grant $(sed 's/.*"offset":"\\([0-9]*\\)".*/\\1/') && sleep 0.1 && echo handled $grant"""


@dataclasses.dataclass
class Batch:
    member: Driver = dataclasses.field(repr=False)
    token: int
    offsets: list[int]
    handled: bool = False


class Consumers:
    def __init__(self, scene: Scene, partitions: int, cluster: Cluster | None = None,
                 config: dict[str, str] = PATIENT, replicas: int = 3,
                 input_config: dict[str, str] = PLAIN, language: str | None = None,
                 prefix: str = "") -> None:
        """`config` is that of the group. The names of both topics begin with `prefix`."""
        self.input = scene.group(partitions, input_config, cluster, replicas, language,
                                 prefix=prefix)
        self.positions = scene.group(partitions, COMPACT | config, cluster, replicas,
                                     topic=f"{self.input.topic}-group")
        self.wait = self.input.wait

    def join(self, name: str, *options: str) -> Driver:
        return self.input.start("consume", name, *options)

    def join_with_quorumctl(self, name: str, *flags: str) -> Driver:
        words = [self.input.cluster.quorumctl, "consume", self.input.topic, "-o", "json",
                 f"--group={self.positions.topic}", f"--member={name}", "--batch=4",
                 f"--bootstrap={self.input.nodes}", *flags, "--", "sh", "-c", _HANDLER]
        return self.input.adopt(Driver(words, name, f"quorumctl consume {name}"))

    def append(self, partition: int, *values: str | bytes) -> list[int]:
        """Appends one batch, at least once, and returns its offsets."""
        records = [{"value": one.encode() if isinstance(one, str) else one} for one in values]
        first = self.input.ask("Log", "Append", topic=self.input.topic, partition=partition,
                               records=records).base_offset
        return list(range(first, first + len(values)))

    def append_megabyte(self, partition: int) -> list[int]:
        return self.append(partition, *(os.urandom(100_000) for _ in range(10)))

    def trim(self, partition: int, before: int) -> None:
        self.input.cluster.ctl(f"topic trim {self.input.topic}:{partition} --before={before}")
        self.await_gone(partition, before - 1)

    def await_gone(self, partition: int, offset: int) -> None:
        for node in self.input.replicas(partition):
            self.wait("the node has trimmed", lambda: any(
                one.HasField("reset") for one in self.input.ask(
                    "Log", "Tail", node, topic=self.input.topic, partition=partition,
                    offset=offset, until_high_watermark=True)))

    @contextlib.contextmanager
    def fed(self) -> Iterator[None]:
        """Records keep arriving, so that faults meet handlers that run."""
        stop = threading.Event()

        def feed() -> None:
            for partition in itertools.cycle(range(self.input.partitions)):
                if stop.wait(0.1):
                    return
                self.append(partition, *"abcdefgh")

        with ThreadPoolExecutor(1) as pool:
            feeding = pool.submit(feed)
            try:
                yield
            finally:
                stop.set()
            feeding.result()

    def topic_id(self) -> str:
        return str(self.input.ask("Admin", "DescribeTopic", name=self.input.topic).topic.topic_id)

    def stored(self, partition: int) -> list[bytes]:
        """Each value that the position has had."""
        key = self.input.topic.encode()
        return [entry.value for entry in self.positions.log(partition) if entry.key == key]

    def position(self, partition: int) -> dict[str, Any]:
        return json.loads(self.wait("a position is stored", lambda: self.stored(partition))[-1])

    def store(self, partition: int, value: dict[str, Any] | bytes | None) -> None:
        data = json.dumps(value).encode() if isinstance(value, dict) else value
        self.positions.put(partition, {self.input.topic.encode(): data})

    def members(self) -> dict[str, Any]:
        return self.positions.described(self.input.topic)

    def owned_by(self, *members: Driver) -> dict[str, list[int]]:
        """Waits until exactly these members share the partitions evenly, and returns the shares."""

        def even() -> dict[str, list[int]] | None:
            shares = {one.member: [held.partition for held in one.partitions]
                      for one in self.members().values() if not one.disconnected}
            counts = list(map(len, shares.values()))
            whole = sum(counts) == self.positions.partitions and shares.keys() == names
            return shares if whole and max(counts) - min(counts) <= 1 else None

        names = {member.name for member in members}
        return self.wait(f"{sorted(names)} share the partitions", even)

    def caught_up(self, *partitions: int) -> None:
        """Waits until the positions are beyond all records that were appended before."""
        logs = {one: self.input.log(one) for one in partitions or range(self.input.partitions)}
        for partition, last in [(one, log[-1].offset) for one, log in logs.items() if log]:
            self.wait(f"partition {partition} is consumed",
                      lambda: int(self.position(partition)["offset"]) > last)
            # A line may still be in its pipe.
            self.wait(f"a handler has got {partition}@{last}", lambda: any(
                one.handled and last in one.offsets for one in self.batches(partition)))

    def batches(self, partition: int) -> list[Batch]:
        """In the order of their grants."""
        found: list[Batch] = []
        for member in self.input.drivers:
            last = None
            for kind, *words in map(str.split, member.lines[:]):
                if kind == "batch" and int(words[0]) == partition:
                    found.append(last := Batch(member, int(words[1]), list(map(int, words[2:]))))
                elif kind == "handled" and int(words[0]) == partition:
                    assert last and not last.handled and last.token == int(words[1]), (
                        f"{member.title} runs two handlers of partition {partition}")
                    last.handled = True
        return sorted(found, key=lambda batch: batch.token)

    def handled(self, partition: int) -> list[int]:
        return [offset for one in self.batches(partition) if one.handled for offset in one.offsets]

    def failures(self, partition: int) -> list[str]:
        start = f"failed {partition} "
        return [line.removeprefix(start) for member in self.input.drivers
                for line in member.lines[:] if line.startswith(start)]

    def check(self, limit: int = 1000, unstored: int = 1) -> int:
        """The batches follow the log, from its first record to its last. Only a new grant may
        repeat batches that have succeeded, and only among the last `unstored` ones of the grant
        before it. Returns the number of grants that do so."""
        self.caught_up()
        repeats = 0
        for partition in range(self.input.partitions):
            log = [entry.offset for entry in self.input.log(partition)]
            start, before = 0, []
            for _, batches in itertools.groupby(self.batches(partition), lambda one: one.token):
                grant, most = list(batches), 1
                if grant[0].offsets[0] in [
                        one.offsets[0] for one in before[-unstored:] if one.handled]:
                    repeats += 1
                    start = log.index(grant[0].offsets[0])
                for batch in grant:
                    where = f"{batch.member.title}, in {partition}: {batch} after {before[-6:]}"
                    size = len(batch.offsets)
                    assert batch.offsets == log[start:start + size], f"wrong log: {where}"
                    assert 1 <= size <= most, f"wrong size: {where}"
                    start += size * batch.handled
                    most = min(2 * most, limit) if batch.handled else 1
                before = grant
        return repeats
