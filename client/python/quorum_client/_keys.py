"""Reads one key (docs/internals/clients.md, "Get and compare-and-set")."""

import time

from ._attempts import Attempts, Kind
from ._link import DESCRIBE_TOPIC, GET
from ._nodes import Nodes
from ._partitioner import Partitioner, described, note_hashed
from ._v1 import admin_pb2, log_pb2
from ._values import Data, KeyState, Position, check_flag, check_partition, check_text, to_bytes


async def get(
    nodes: Nodes, topic: str, key: Data, partition: int | None, stale_ok: bool, timeout: float
) -> KeyState:
    request = log_pb2.GetRequest(
        topic=check_text("topic", topic),
        binary_key=to_bytes("key", key),
        stale_ok=check_flag("stale_ok", stale_ok),
    )
    deadline = time.monotonic() + timeout
    partitioner = None
    if partition is None:
        found = await nodes.call(
            DESCRIBE_TOPIC,
            admin_pb2.DescribeTopicRequest(name=topic),
            Attempts(Kind.READ, timeout, deadline),
            described,
        )
        partitioner = Partitioner.of(found.partition_count, found.config)
        partition = partitioner.partition_of(request.binary_key)
        # The number of partitions is valid only for this id.
        request.topic_id = found.topic_id
    request.partition = check_partition(partition)
    attempts = Attempts(Kind.READ, timeout, deadline, large_response=True)
    state = await nodes.call(GET, request, attempts, lambda answer: _state_of(request, answer))
    if partitioner is not None:
        note_hashed(state, partitioner)
    return state


def _state_of(request: log_pb2.GetRequest, answer: log_pb2.GetResponse) -> KeyState:
    value = None
    if answer.HasField("record"):
        value = answer.record.binary_value or answer.record.value.encode()
    position = Position(answer.next_offset, answer.leader_epoch or None, answer.topic_id or None)
    return KeyState(request.topic, request.partition, request.binary_key, value, position)
