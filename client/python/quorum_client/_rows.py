"""The last value of each key of a partition, and the mapping that shows it to users."""

import inspect
import threading
from collections.abc import ItemsView, Iterator, Mapping, ValuesView
from typing import Protocol, overload

import grpc

from ._errors import RefusedError
from ._values import (
    Data,
    Event,
    OnChange,
    Position,
    Record,
    Reset,
    SnapshotPiece,
    TableState,
    check_int,
    check_position,
    check_type,
    naming,
    to_bytes,
)

TABLE_BYTES = 4 << 30
# The memory of two bytes objects and of an entry in a dict.
_ROW_OVERHEAD_BYTES = 120


def check_bytes_max(name: str, bytes_max: int) -> int:
    return check_int(name, bytes_max, 1, 2**62)


def _load(saved: TableState) -> tuple[dict[bytes, bytes], Position]:
    check_type("saved", saved, TableState)
    with naming("saved.rows"):
        rows = dict(saved.rows)
    # JSON would return text, and no record would ever match such a key.
    if any(isinstance(key, str) for key in rows):
        raise TypeError("the keys of saved.rows must be bytes, not str")
    return rows, check_position("saved.position", saved.position)


def row_bytes(key: bytes, value: bytes | None) -> int:
    return 0 if value is None else len(key) + len(value) + _ROW_OVERHEAD_BYTES


def _put(rows: dict[bytes, bytes], key: bytes, value: bytes | None) -> bytes | None:
    """Returns the value before."""
    if value is None:
        return rows.pop(key, None)
    before, rows[key] = rows.get(key), value
    return before


class Rows:
    """Applies the events of a partition, from any source. The rows are always the result of all
    records below the position. Records show together with the next Position, and a snapshot is
    loaded aside. Any thread may read."""

    def __init__(
        self, saved: TableState | None, on_change: OnChange | None, bytes_max: int = TABLE_BYTES
    ) -> None:
        if inspect.iscoroutinefunction(on_change):
            raise TypeError("on_change must be a plain function; hand its work to a queue")
        if on_change is not None and not callable(on_change):
            raise TypeError(f"on_change must be a function, not {type(on_change).__name__}")
        self.on_change = on_change
        self._bytes_max = check_bytes_max("bytes_max", bytes_max)
        # The keys and values that wait for the next Position.
        self._batch: list[tuple[bytes, bytes | None]] = []
        self._loading: dict[bytes, bytes] | None = None
        self._loading_bytes = 0
        # Guards the members below, so that no other thread sees a part of a batch.
        self._lock = threading.Lock()
        self._rows, self.position = ({}, Position(0)) if saved is None else _load(saved)
        with naming("saved.rows"):
            self._bytes = sum(map(row_bytes, self._rows, self._rows.values(), strict=True))

    def get(self, key: bytes) -> bytes | None:
        with self._lock:
            return self._rows.get(key)

    def count(self) -> int:
        with self._lock:
            return len(self._rows)

    def state(self) -> TableState:
        with self._lock:
            return TableState(self._rows.copy(), self.position)

    def apply(self, event: Event | Position) -> None:
        """After an error, the rows must not be used."""
        if isinstance(event, Record):
            self._take(event)
        elif isinstance(event, Position):
            (self._show_batch if self._loading is None else self._show_snapshot)(event)
        elif isinstance(event, Reset):
            # Also without a snapshot, because the table may have missed tombstones.
            self._batch, self._loading, self._loading_bytes = [], {}, 0
        elif isinstance(event, SnapshotPiece):
            raise RefusedError(
                "the partition begins with an uploaded snapshot, which has no keys; a "
                "table needs a topic with cleanup.policy=compact",
                grpc.StatusCode.FAILED_PRECONDITION,
            )

    def _take(self, record: Record) -> None:
        key, value = record.key, record.value
        if key is None:
            return
        if self._loading is None:
            self._batch.append((key, value))
            return
        before = _put(self._loading, key, value)
        self._loading_bytes += row_bytes(key, value) - row_bytes(key, before)
        self._check_size(self._loading_bytes)

    def _show_batch(self, position: Position) -> None:
        batch, self._batch = self._batch, []
        changes = []
        with self._lock:
            for key, value in batch:
                before = _put(self._rows, key, value)
                self._bytes += row_bytes(key, value) - row_bytes(key, before)
                if value is not None or before is not None:
                    changes.append((key, value))
            self.position = position
        self._check_size(self._bytes)
        if self.on_change is not None:
            for key, value in changes:
                self.on_change(key, value)

    def _show_snapshot(self, position: Position) -> None:
        # The snapshot of a replica that lags can be older than the rows, and its log then closes
        # the gap. A later epoch at a lower offset means that a recovery has shortened the log.
        epoch = self.position.last_epoch
        recovered = epoch is not None and (position.last_epoch or 0) > epoch
        if self._loading is None or (position.offset < self.position.offset and not recovered):
            return
        with self._lock:
            before, self._rows, self._loading = self._rows, self._loading, None
            self._bytes, self.position = self._loading_bytes, position
        if self.on_change is not None:
            for key in before:
                if key not in self._rows:
                    self.on_change(key, None)
            for key, value in self._rows.items():
                if before.get(key) != value:
                    self.on_change(key, value)

    def _check_size(self, size: int) -> None:
        if size > self._bytes_max:
            raise RefusedError(
                f"the rows of the table need more than {self._bytes_max} bytes; raise bytes_max, "
                "or table_bytes_max of lead, or delete keys",
                grpc.StatusCode.RESOURCE_EXHAUSTED,
            )


class _Source(Protocol):
    def rows(self) -> Rows: ...


class TableView(Mapping[bytes, bytes]):
    """A read-only mapping of the keys of a partition to their last values. A key may be given as
    text. The records of one append appear together. Loops see a copy, because the rows keep
    changing."""

    def __init__(self, source: _Source) -> None:
        self._source = source

    def __getitem__(self, key: Data) -> bytes:
        if (value := self.get(key)) is None:
            raise KeyError(to_bytes("key", key))
        return value

    @overload
    def get(self, key: Data, /) -> bytes | None: ...
    @overload
    def get[Default](self, key: Data, /, default: Default) -> bytes | Default: ...
    def get(self, key: Data, /, default: object = None) -> object:
        value = self._source.rows().get(to_bytes("key", key))
        return default if value is None else value

    def __len__(self) -> int:
        return self._source.rows().count()

    def __iter__(self) -> Iterator[bytes]:
        return iter(self.state().rows)

    def items(self) -> ItemsView[bytes, bytes]:
        return self.state().rows.items()

    def values(self) -> ValuesView[bytes]:
        return self.state().rows.values()

    @property
    def position(self) -> Position:
        """The table has all records below this position."""
        return self._source.rows().position

    def state(self) -> TableState:
        """Returns a copy of the rows with their position, as `saved` of a later table."""
        return self._source.rows().state()
