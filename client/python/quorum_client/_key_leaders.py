"""Hints of the leaders of a topic's keys (docs/internals/clients.md, "Calling a key's leader").

Any node forwards a call, so a hint may be wrong or missing.
"""

import math
import time

from ._attempts import ATTEMPT_SECONDS, Attempts, Kind
from ._errors import Failure
from ._link import DESCRIBE_TOPIC
from ._nodes import Nodes
from ._partitioner import Partitioner, described
from ._v1.admin_pb2 import DescribeTopicRequest

# Both lie between two descriptions, so that rare calls cause no others.
_CALLS_PER_DESCRIPTION = 100
_INTERVAL_SECONDS = 1.0
_FAILED_INTERVAL_SECONDS = 10.0


class KeyLeaders:
    def __init__(self, nodes: Nodes, topic: str) -> None:
        self._nodes = nodes
        self.topic = topic
        self._partitioner = Partitioner(1, by_prefix=False)
        self._by_partition: dict[int, int] = {}
        self._calls = 0
        self._not_before = -math.inf

    def hint(self, partition: int | None, key: bytes) -> int:
        """Counts a call, and never waits. Returns a node id, or 0 if no leader is known."""
        self._calls += 1
        is_due = self._calls >= _CALLS_PER_DESCRIPTION and time.monotonic() >= self._not_before
        if is_due and not self._nodes.closed:
            self._calls, self._not_before = 0, math.inf
            self._nodes.spawn(self._describe())
        if partition is None:
            partition = self._partitioner.partition_of(key)
        return self._by_partition.get(partition, 0)

    async def _describe(self) -> None:
        """Reports no failure, because the calls work without it."""
        request = DescribeTopicRequest(name=self.topic)
        attempts = Attempts(Kind.READ, ATTEMPT_SECONDS)
        try:
            topic = await self._nodes.attempt(DESCRIBE_TOPIC, request, attempts, described)
        except Failure:
            self._by_partition, self._not_before = {}, time.monotonic() + _FAILED_INTERVAL_SECONDS
            return
        self._partitioner = Partitioner.of(topic.partition_count, topic.config)
        self._by_partition = {one.partition: one.leader_id for one in topic.partitions}
        self._not_before = time.monotonic() + _INTERVAL_SECONDS
