"""A table that follows its partition in the background."""

import asyncio
import copy
import time

import grpc

from ._attempts import ENDLESS_SECONDS
from ._barrier import Barrier
from ._cursor import Cursor
from ._errors import QuorumError, RefusedError, closed
from ._feeds import Feed, Feeds
from ._link import Overdue
from ._nodes import Nodes
from ._rows import Rows
from ._values import Committed, Event, Position, check_timeout

# A table leaves a dead stream after three of these.
_HEARTBEAT_SECONDS = 1


class TableCore:
    def __init__(self, nodes: Nodes, topic: str, partition: int, rows: Rows) -> None:
        self._barrier = Barrier(nodes, topic, partition)
        self._topic = topic
        self._partition = partition
        cursor = Cursor(topic, partition, rows.position, follow=True, by_batch=True)
        self._feeds = Feeds(nodes, ENDLESS_SECONDS, heartbeat=_HEARTBEAT_SECONDS)
        self._feed = Feed(cursor, self._apply, self._fail)
        self._opened = False
        self._changed = asyncio.Event()
        self._rows = rows
        self._error: BaseException | None = None
        self._closed: QuorumError | None = None

    def rows(self) -> Rows:
        """Raises if the rows cannot be trusted. Any thread may call this."""
        if not self._opened:
            raise RuntimeError("the table is not open; use `await` or `async with`")
        if isinstance(self._error, QuorumError):
            raise copy.copy(self._error)
        if self._error is not None:
            raise RuntimeError("the table has stopped, because on_change raised") from self._error
        return self._rows

    async def open(self, timeout: float) -> None:
        if not self._opened and self._closed is None:
            self._opened = True
            self._feeds.add(self._feed)
        await self.sync(timeout)

    def stop(self, error: QuorumError | None = None) -> list[asyncio.Task[None]]:
        """Ends the table, and returns the tasks that are about to end."""
        self._closed = self._closed or error or closed("table")
        self._notify_all()
        return self._feeds.close() + self._barrier.stop(self._closed)

    async def sync(self, timeout: float) -> None:
        deadline = time.monotonic() + check_timeout(timeout)
        self._check_open()
        await self._reach(await self._barrier.end(deadline), deadline)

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
            self._check_open()
            if None not in (at.topic_id, end.topic_id) and at.topic_id != end.topic_id:
                raise RefusedError(
                    f"the topic {self._topic} was restored or recreated; open a new table",
                    grpc.StatusCode.FAILED_PRECONDITION,
                    "TOPIC_REPLACED",
                )
            has_epoch = at.last_epoch is None or at.last_epoch >= (end.last_epoch or 0)
            if at.offset >= end.offset and has_epoch:
                return
            try:
                with Overdue(self._feed.suspect):
                    async with asyncio.timeout(deadline - time.monotonic()):
                        await self._changed.wait()
            except TimeoutError:
                raise TimeoutError(
                    f"the table of {self._topic}:{self._partition} has not reached offset "
                    f"{end.offset} in time; it is at {at.offset}"
                ) from None

    def _apply(self, events: list[Event | Position]) -> None:
        try:
            for event in events:
                self._rows.apply(event)
        except BaseException as error:
            self._feeds.remove(self._feed)
            self._fail(error)
            # With asyncio, `on_change` may end the program.
            if isinstance(error, SystemExit | KeyboardInterrupt):
                raise
        self._notify_all()

    def _fail(self, error: BaseException | None) -> None:
        self._error = error
        self._notify_all()

    def _check_open(self) -> None:
        if self._closed is not None:
            raise copy.copy(self._closed)

    def _notify_all(self) -> None:
        self._changed.set()
        self._changed.clear()
