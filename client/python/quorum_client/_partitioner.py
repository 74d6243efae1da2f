"""The partition of a key, as Kafka and all clients of Quorum choose it."""

import struct

from ._values import Data, check_int, to_bytes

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
    """Returns the partition to which a producer sends a key, in a topic with so many partitions."""
    check_int("partitions", partitions, 1, _MASK)
    # Kafka drops the sign bit. The absolute value would give other partitions.
    return (murmur2(to_bytes("key", key)) & 0x7FFFFFFF) % partitions
