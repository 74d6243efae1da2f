"""The last value of each key of a partition, kept current in the background."""

import asyncio
import copy
import inspect
import threading
import time
from collections.abc import ItemsView, Iterator, Mapping, ValuesView
from typing import Protocol, TypeVar, overload

import grpc

from ._attempts import Attempts, Kind
from ._cursor import Cursor
from ._errors import Failure, QuorumError, RefusedError, closed
from ._link import LIST_OFFSETS
from ._nodes import Nodes
from ._reader import Reader
from ._v1 import log_pb2
from ._values import (
    Committed,
    Data,
    Event,
    OnChange,
    Position,
    Record,
    Reset,
    SnapshotPiece,
    TableState,
    check_timeout,
    to_bytes,
)

Default = TypeVar("Default")

# If the log ends with a record of the system, `sync` learns that only from a heartbeat.
_HEARTBEAT_SECONDS = 1
ENDLESS_SECONDS = 1e9


class Rows:
    """Applies the events of a partition, from any source. The rows are always the result of all
    records below the position, because a snapshot is loaded aside and replaces them in one step."""

    def __init__(self, saved: TableState | None, on_change: OnChange | None) -> None:
        if inspect.iscoroutinefunction(on_change):
            raise TypeError("on_change must be a plain function; let it put its work into a queue")
        self._on_change = on_change
        self._aside: dict[bytes, bytes] | None = None
        # Lets another thread read the rows together with their position.
        self._lock = threading.Lock()
        self.rows = {} if saved is None else dict(saved.rows)
        self.position = Position(0) if saved is None else saved.position

    def state(self) -> TableState:
        with self._lock:
            return TableState(self.rows.copy(), self.position)

    def apply(self, event: Event | Position) -> None:
        if isinstance(event, Record):
            self._apply_record(event)
        elif isinstance(event, Position):
            self._reach(event)
        elif isinstance(event, Reset):
            # Also without a snapshot, because the table may have missed tombstones.
            self._aside = {}
        elif isinstance(event, SnapshotPiece):
            raise RefusedError(
                "the partition begins with the snapshot of an application, which has no keys; a "
                "table needs a topic with cleanup.policy=compact",
                grpc.StatusCode.FAILED_PRECONDITION,
            )

    def _apply_record(self, record: Record) -> None:
        rows = self.rows if self._aside is None else self._aside
        if record.key is None or (record.value is None and record.key not in rows):
            return
        with self._lock:
            if record.value is None:
                del rows[record.key]
            else:
                rows[record.key] = record.value
            if self._aside is not None:
                return
            self.position = Position(record.offset + 1, record.leader_epoch, self.position.topic_id)
        if self._on_change is not None:
            self._on_change(record.key, record.value)

    def _reach(self, position: Position) -> None:
        if self._aside is None:
            self.position = position
            return
        # The snapshot of a replica that lags can be older than the rows, and its log then closes
        # the gap. A later epoch at a lower offset means that a recovery has shortened the log.
        epoch = self.position.last_epoch
        recovered = epoch is not None and (position.last_epoch or 0) > epoch
        if position.offset < self.position.offset and not recovered:
            return
        with self._lock:
            before, self.rows, self.position, self._aside = self.rows, self._aside, position, None
        if self._on_change is not None:
            for key in before:
                if key not in self.rows:
                    self._on_change(key, None)
            for key, value in self.rows.items():
                if before.get(key) != value:
                    self._on_change(key, value)


class TableCore:
    def __init__(self, nodes: Nodes, topic: str, partition: int, rows: Rows) -> None:
        self._nodes = nodes
        self._topic = topic
        self._partition = partition
        cursor = Cursor(topic, partition, rows.position, follow=True)
        self._reader = Reader(nodes, cursor, ENDLESS_SECONDS, _HEARTBEAT_SECONDS)
        self._task: asyncio.Task[None] | None = None
        self._changed = asyncio.Event()
        self._rows = rows
        self._error: Exception | None = None
        self._closed: QuorumError | None = None

    def rows(self) -> Rows:
        """Raises if the rows cannot be trusted. Any thread may call this."""
        if self._task is None:
            raise RuntimeError("the table is not open; use `await` or `async with`")
        if isinstance(self._error, QuorumError):
            raise copy.copy(self._error)
        if self._error is not None:
            raise RuntimeError("the table has stopped, because on_change raised") from self._error
        return self._rows

    async def open(self, timeout: float) -> None:
        if self._task is None:
            self._task = asyncio.create_task(self._follow())
        await self.sync(timeout)

    def stop(self, error: QuorumError | None = None) -> list[asyncio.Task[None]]:
        """Ends the table, and returns the tasks that are about to end."""
        self._closed = self._closed or error or closed("table")
        self._pulse()
        tasks = [self._task] if self._task is not None and self._task.cancel() else []
        return tasks + self._reader.stop()

    async def sync(self, timeout: float) -> None:
        deadline = time.monotonic() + check_timeout(timeout)
        topic = log_pb2.ListOffsetsRequest.Topic(topic=self._topic, partitions=[self._partition])
        request = log_pb2.ListOffsetsRequest(topics=[topic], linearizable=True)
        end = await self._nodes.call(LIST_OFFSETS, request, Attempts(Kind.READ, timeout), _end_of)
        await self._reach(end, deadline)

    async def wait_for(self, append: Committed, timeout: float) -> None:
        if (append.topic, append.partition) != (self._topic, self._partition):
            raise ValueError(
                f"the append is in {append.topic}:{append.partition}, but the table reads "
                f"{self._topic}:{self._partition}"
            )
        end = Position(append.next_offset, append.leader_epoch, append.topic_id)
        await self._reach(end, time.monotonic() + check_timeout(timeout))

    async def _reach(self, end: Position, deadline: float) -> None:
        """A recovered log may be shorter than the table. So the table also needs the epoch of the
        end, which it gets only after it was told of a loss."""
        while True:
            at = self.rows().position
            if self._closed is not None:
                raise copy.copy(self._closed)
            if None not in (at.topic_id, end.topic_id) and at.topic_id != end.topic_id:
                raise RefusedError(
                    f"the topic {self._topic} was restored or created again; make a new table",
                    grpc.StatusCode.FAILED_PRECONDITION,
                    "TOPIC_REPLACED",
                )
            has_epoch = at.last_epoch is None or at.last_epoch >= (end.last_epoch or 0)
            if at.offset >= end.offset and has_epoch:
                return
            try:
                async with asyncio.timeout(deadline - time.monotonic()):
                    await self._changed.wait()
            except TimeoutError:
                raise TimeoutError(
                    f"the table of {self._topic}:{self._partition} has not reached offset "
                    f"{end.offset} in time; it is at {at.offset}"
                ) from None

    async def _follow(self) -> None:
        try:
            while not self._reader.ended:
                await self._reader.fill()
                while self._reader.pending:
                    self._rows.apply(self._reader.pending.popleft())
                self._pulse()
            self._error = self._reader.error
        except Exception as error:
            self._error = error
        finally:
            self._reader.stop()
            self._pulse()

    def _pulse(self) -> None:
        self._changed.set()
        self._changed.clear()


def _end_of(answer: log_pb2.ListOffsetsResponse) -> Position:
    for topic in answer.topics:
        if topic.HasField("error"):
            raise Failure.of_status(topic.error)
        for end in topic.partitions:
            if end.HasField("error"):
                raise Failure.of_status(end.error)
            return Position(end.latest_offset, end.leader_epoch, topic.topic_id or None)
    raise Failure("the answer names no partition", grpc.StatusCode.INTERNAL)


class _Source(Protocol):
    def rows(self) -> Rows: ...


class TableView(Mapping[bytes, bytes]):
    """A read-only mapping of the keys of a partition to their last values. A key may be given as
    text. Loops see a copy, because the rows keep changing."""

    def __init__(self, source: _Source) -> None:
        self._source = source

    def __getitem__(self, key: Data) -> bytes:
        return self._source.rows().rows[to_bytes("key", key)]

    @overload
    def get(self, key: Data, /) -> bytes | None: ...
    @overload
    def get(self, key: Data, /, default: Default) -> bytes | Default: ...
    def get(self, key: Data, /, default: object = None) -> object:
        return self._source.rows().rows.get(to_bytes("key", key), default)

    def __len__(self) -> int:
        return len(self._source.rows().rows)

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
