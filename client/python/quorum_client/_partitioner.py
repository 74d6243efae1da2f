"""The partition of a key, as Kafka and all clients of Quorum choose it."""

import struct
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Self

import grpc

from ._errors import Failure
from ._v1.admin_pb2 import DescribeTopicResponse, TopicDescription
from ._values import Data, KeyState, check_int, to_bytes

_SEED = 0x9747B28C
_FACTOR = 0x5BD1E995
_MASK = 0xFFFFFFFF


def murmur2(data: bytes) -> int:
    words, rest = divmod(len(data), 4)
    state = _SEED ^ len(data)
    word: int
    for word in struct.unpack_from(f"<{words}I", data):
        word = word * _FACTOR & _MASK
        state = (state * _FACTOR ^ (word ^ word >> 24) * _FACTOR) & _MASK
    if rest:
        state = (state ^ int.from_bytes(data[-rest:], "little")) * _FACTOR & _MASK
    state = (state ^ state >> 13) * _FACTOR & _MASK
    return state ^ state >> 15


def partition_of_key(key: Data, partitions: int) -> int:
    """Returns the partition to which a producer sends a key, in a topic with so many partitions.

    For a topic with key.partitioner=prefix, pass only the key's first component, such as a tenant.
    """
    check_int("partitions", partitions, 1, _MASK)
    return _partition_of(to_bytes("key", key), partitions)


def _partition_of(key: bytes, partitions: int) -> int:
    # Kafka drops the sign bit. The absolute value would give other partitions.
    return (murmur2(key) & 0x7FFFFFFF) % partitions


def first_component(key: bytes) -> bytes:
    """The key up to, but without, the first / after its first byte."""
    end = key.find(b"/", 1)
    return key if end < 0 else key[:end]


def described(answer: DescribeTopicResponse) -> TopicDescription:
    """Unpacks an answer for a caller that divides by the number of partitions."""
    if not answer.topic.partition_count:
        raise Failure("malformed response: no partitions", grpc.StatusCode.INTERNAL)
    return answer.topic


@dataclass(frozen=True, slots=True)
class Partitioner:
    """The rule by which one topic places its keys."""

    count: int
    by_prefix: bool

    @classmethod
    def of(cls, count: int, config: Mapping[str, str]) -> Self:
        return cls(count, config.get("key.partitioner") == "prefix")

    def partition_of(self, key: bytes) -> int:
        if self.count == 1:
            return 0
        return _partition_of(first_component(key) if self.by_prefix else key, self.count)


def note_hashed(state: KeyState, partitioner: Partitioner) -> None:
    object.__setattr__(state, "_partitioner", partitioner)


def hashed_by(state: KeyState) -> Partitioner | None:
    """Returns None if the caller has named the partition, or has made the state."""
    return getattr(state, "_partitioner", None)
