"""The plain values that users give and get."""

import contextlib
import math
import numbers
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from typing import Literal, TypeAlias

_FALSE_TEXTS = {"0", "f", "false", "n", "no", "off"}

# Text is encoded as UTF-8.
Data: TypeAlias = str | bytes | bytearray | memoryview
Headers: TypeAlias = Mapping[str, Data | None] | Iterable[tuple[str, Data | None]]


@dataclass(frozen=True, slots=True)
class Topic:
    """A topic. Its id changes if it is restored or created again."""

    name: str
    topic_id: int
    partitions: int
    replicas: int
    config: Mapping[str, str]


@dataclass(frozen=True, slots=True)
class NewRecord:
    """A record to append. The value None is a tombstone, which deletes the key."""

    value: Data | None
    key: Data | None = None
    headers: Headers = ()
    timestamp_ms: int | None = None


@dataclass(frozen=True, slots=True)
class Committed:
    """An append that is in the log permanently, and once. Its `count` records begin at `offset`."""

    topic: str
    partition: int
    offset: int
    count: int
    leader_epoch: int
    topic_id: int | None

    @property
    def next_offset(self) -> int:
        """The offset after the last record, which is the `expected_offset` of the next append."""
        return self.offset + self.count


@dataclass(frozen=True, slots=True)
class Record:
    """A committed record. The value None is a tombstone."""

    offset: int
    key: bytes | None
    value: bytes | None
    headers: tuple[tuple[str, bytes | None], ...]
    timestamp_ms: int
    leader_epoch: int


@dataclass(frozen=True, slots=True)
class Position:
    """The place where a reader continues. Save all three members: the last two let a node notice
    that records were lost in a recovery, or that the topic was replaced."""

    offset: int
    last_epoch: int | None = None
    topic_id: int | None = None


class _Hashed:
    """Remembers the partitioner with which a get has hashed its key. A field would change the
    constructor and the equality of KeyState."""

    __slots__ = ("_partitioner",)


@dataclass(frozen=True, slots=True)
class KeyState(_Hashed):
    """The result of `get`, and the condition of `compare_and_set`. The value is the result of all
    records below `position`. It is None if the key is absent or deleted."""

    topic: str
    partition: int
    key: bytes
    value: bytes | None
    position: Position


@dataclass(frozen=True, slots=True)
class Reset:
    """The log no longer has the reader's position, and continues at `offset`.

    With `snapshot`, discard all state: the events up to SnapshotEnd stand for the records below
    `offset`. Another Reset may come before that end. With `restored`, the log comes from a backup.
    If its records have positions, the snapshot is empty, and they follow as records of the log.
    """

    offset: int
    snapshot: bool
    restored: bool = field(default=False, compare=False, repr=False)


@dataclass(frozen=True, slots=True)
class SnapshotPiece:
    """The next bytes of a snapshot that an application has uploaded."""

    data: bytes


@dataclass(frozen=True, slots=True)
class SnapshotEnd:
    """The snapshot is complete, and the log follows from `offset`."""

    offset: int


@dataclass(frozen=True, slots=True)
class TableState:
    """The rows of a table, which are the result of all records below `position`."""

    rows: Mapping[bytes, bytes]
    position: Position


@dataclass(frozen=True, slots=True)
class Owner:
    """A member of a group. `tokens` has the token of each partition that it owns, and `standby` the
    partitions of which it is the next owner."""

    member: str
    address: str
    tokens: Mapping[int, int]
    standby: tuple[int, ...]
    disconnected: bool
    leaving: bool


@dataclass(frozen=True, slots=True)
class Owners:
    """The members of a group, sorted by id. This helps to find an owner, and proves nothing."""

    members: tuple[Owner, ...]
    unowned: tuple[int, ...]
    partitions: int

    def of(self, partition: int) -> Owner | None:
        return next((owner for owner in self.members if partition in owner.tokens), None)


Event: TypeAlias = Record | Reset | SnapshotPiece | SnapshotEnd
Start: TypeAlias = Literal["earliest", "latest"] | int | datetime | Position
OnChange: TypeAlias = Callable[[bytes, bytes | None], object]
OnError: TypeAlias = Callable[[int, BaseException], object]


def to_bytes(name: str, data: Data) -> bytes:
    if type(data) is bytes:
        return data
    if isinstance(data, str):
        return data.encode()
    if isinstance(data, (bytes, bytearray, memoryview)):
        return bytes(data)
    raise TypeError(f"{name} must be str or bytes, not {type(data).__name__}")


def check_int(name: str, number: int, low: int, high: int) -> int:
    if not isinstance(number, int) or isinstance(number, bool):
        raise TypeError(f"{name} must be an int, not {type(number).__name__}")
    if not low <= number <= high:
        raise ValueError(f"{name} must be from {low} to {high}, not {number}")
    return number


def check_offset(name: str, offset: int) -> int:
    return check_int(name, offset, 0, 2**62 - 1)


def check_partition(partition: int) -> int:
    return check_int("partition", partition, 0, 2**32 - 1)


def check_text(name: str, text: str, bytes_min: int = 1, bytes_max: int = 255) -> str:
    """Checks a text before it shares a request with others, which it would fail too."""
    if not isinstance(text, str):
        raise TypeError(f"{name} must be a str, not {type(text).__name__}")
    try:
        size = len(text.encode())
    except UnicodeEncodeError:
        raise ValueError(f"{name} is not UTF-8") from None
    if not bytes_min <= size <= bytes_max:
        raise ValueError(f"{name} must have {bytes_min} to {bytes_max} bytes, not {size}")
    return text


def check_flag(name: str, flag: bool) -> bool:
    """Any value counts as in an `if`, except a text that says the opposite, such as "false"."""
    text = flag.decode(errors="replace") if isinstance(flag, bytes) else flag
    if isinstance(text, str) and text.strip().lower() in _FALSE_TEXTS:
        raise TypeError(f"{name} is the text {flag!r}, which would count as true; pass False")
    return bool(flag)


def items_of[Key, Value](name: str, mapping: Mapping[Key, Value]) -> Iterable[tuple[Key, Value]]:
    check_type(name, mapping, Mapping)
    return mapping.items()


def check_type(name: str, value: object, kind: type) -> None:
    if not isinstance(value, kind):
        raise TypeError(f"{name} must be a {kind.__name__}, not {type(value).__name__}")


def check_position(name: str, position: Position) -> Position:
    check_type(name, position, Position)
    check_offset(name, position.offset)
    check_offset(f"last_epoch of {name}", position.last_epoch or 0)
    check_int(f"topic_id of {name}", position.topic_id or 0, 0, 2**64 - 1)
    return position


def check_wait(seconds: float, name: str = "timeout") -> float:
    """Checks a time that may be over already."""
    if not isinstance(seconds, int | float | numbers.Real):
        raise TypeError(f"{name} must be a number of seconds, not {type(seconds).__name__}")
    # Timers and locks overflow with an endless time. This one is 30 years.
    if math.isnan(limited := max(min(seconds, 1e9), -1e9)):
        raise ValueError(f"{name} must be a number of seconds, not nan")
    return limited if isinstance(limited, int) else float(limited)


def check_timeout(seconds: float, name: str = "timeout") -> float:
    if (limited := check_wait(seconds, name)) <= 0:
        raise ValueError(f"{name} must be positive, not {seconds}")
    return limited


@contextlib.contextmanager
def naming(option: str) -> Iterator[None]:
    """Puts the name of an option in front of the error that its value causes in the block."""
    try:
        yield
    except OSError as error:
        if error.strerror:
            error.strerror = f"{option}: {error.strerror}"
        raise
    except (UnicodeError, OverflowError) as error:
        raise ValueError(f"{option}: {error}") from error
    except (TypeError, ValueError) as error:
        error.args = (f"{option}: {error}",)
        raise
