"""The values of `KV`, and their messages."""

import enum
import math
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final

from ._v1.key_pb2 import KeyEntry, TxnRequest
from ._values import Data, check_flag, check_text, check_type, check_wait, to_bytes

_TTL_SECONDS_MAX = 24 * 3600


class Unset(enum.Enum):
    """The default of a condition's options. None cannot be that, because it means an absent key."""

    UNSET = enum.auto()

    def __repr__(self) -> str:
        return "<unset>"


UNSET: Final = Unset.UNSET


@dataclass(frozen=True, slots=True)
class Entry:
    """The last write of a key.

    Attributes:
        value: Empty for a deletion, and with `keys_only`.
        version: Names this write, for `if_version`.
        leader_epoch, offset: The pair rises with each write of the partition.
        ttl: The seconds that the write has named, not those that are left. None: permanent.
    """

    key: bytes
    value: bytes
    version: str
    partition: int
    leader_epoch: int
    offset: int
    ttl: float | None


@dataclass(frozen=True, slots=True)
class Condition:
    """A condition of a `txn`. It needs one of the three options, as in `KV.put`."""

    key: Data
    if_version: str | Unset | None = field(default=UNSET, kw_only=True)
    if_value: Data | Unset | None = field(default=UNSET, kw_only=True)
    if_absent: bool = field(default=False, kw_only=True)


@dataclass(frozen=True, slots=True)
class Put:
    """A write of a `txn`, with the arguments of `KV.put`."""

    key: Data
    value: Data
    ttl: float | None = None


@dataclass(frozen=True, slots=True)
class Changes:
    """One step of a watch.

    Attributes:
        rows: All watched keys with their values. A key may be given as text. The next step changes
            this mapping, so copy it to keep it.
        keys: The keys whose value differs from the step before. One that `rows` lacks was deleted.
    """

    rows: Mapping[bytes, bytes]
    keys: list[bytes]


def entry_of(entry: KeyEntry) -> Entry:
    ttl = entry.ttl.ToNanoseconds() / 1e9 or None
    return Entry(entry.binary_key, entry.binary_value, entry.version, entry.partition,
                 entry.leader_epoch, entry.offset, ttl)


def check_ttl(ttl: float) -> float:
    if not 1 <= (seconds := check_wait(ttl, "ttl")) <= _TTL_SECONDS_MAX:
        raise ValueError(f"ttl must be from 1 to {_TTL_SECONDS_MAX} seconds, not {ttl}")
    return seconds


def keys_of(keys: Iterable[Data], name: str = "keys") -> list[bytes]:
    # A text is iterable too, and would name a key for each of its letters.
    if isinstance(keys, str | bytes):
        raise TypeError(f"{name} must be a list of keys, not one key")
    return [to_bytes("key", key) for key in keys]


def conditions_of(
    key: Data, if_version: str | Unset | None, if_value: Data | Unset | None, if_absent: bool
) -> list[Condition]:
    if if_version is UNSET and if_value is UNSET and not if_absent:
        return []
    return [Condition(key, if_version=if_version, if_value=if_value, if_absent=if_absent)]


def _encode_condition(condition: Condition) -> TxnRequest.Condition:
    check_type("a condition", condition, Condition)
    version, value = condition.if_version, condition.if_value
    encoded = TxnRequest.Condition(binary_key=to_bytes("key", condition.key))
    kinds = 0
    if check_flag("if_absent", condition.if_absent) or version in (None, "") or value is None:
        encoded.if_absent, kinds = True, kinds + 1
    if version is not UNSET and version not in (None, ""):
        encoded.if_version, kinds = check_text("if_version", version), kinds + 1
    if value is not UNSET and value is not None:
        encoded.if_binary_value, kinds = to_bytes("if_value", value), kinds + 1
    if kinds != 1:
        raise ValueError(
            "a condition takes exactly one of if_version, if_value and if_absent; None means that "
            "the key is absent, so leave out the others"
        )
    return encoded


def _encode_put(put: Put) -> TxnRequest.Put:
    check_type("an item of puts", put, Put)
    encoded = TxnRequest.Put(
        binary_key=to_bytes("key", put.key), binary_value=to_bytes("value", put.value)
    )
    if put.ttl is not None:
        encoded.ttl.FromMilliseconds(math.ceil(1000 * check_ttl(put.ttl)))
    return encoded


def encode_txn(
    conditions: Iterable[Condition], puts: Iterable[Put], deletes: Iterable[Data]
) -> TxnRequest:
    request = TxnRequest(
        conditions=[_encode_condition(condition) for condition in conditions],
        puts=[_encode_put(put) for put in puts],
        deletes=[TxnRequest.Delete(binary_key=key) for key in keys_of(deletes, "deletes")],
        binary=True,
    )
    if not request.puts and not request.deletes:
        raise ValueError("a txn needs at least one put or delete")
    return request
