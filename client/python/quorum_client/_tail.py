"""Hands the events of one partition to a user."""

import asyncio
import collections
import contextlib
import copy

import grpc

from ._attempts import Attempts, Kind
from ._cursor import Cursor
from ._errors import QuorumError, RecordsGoneError
from ._feeds import Feed, Feeds
from ._fork import check_process
from ._nodes import Nodes
from ._values import Event, Position, Record, Reset, SnapshotPiece


class Inbox:
    """The events of a partition on their way to a user. Any thread may read the members. `ended` is
    set after the last event and `error`."""

    def __init__(self) -> None:
        self.pending: collections.deque[Event | Position] = collections.deque()
        self.error: QuorumError | None = None
        self.ended = False


class TailCore(Inbox):
    """Has a stream of its own, which is read only when `fill` asks for a message. So a slow user
    slows down the node, but no other tail."""

    def __init__(self, nodes: Nodes, cursor: Cursor, timeout: float) -> None:
        super().__init__()
        self._cursor = cursor
        self._timeout = timeout
        self._feeds = Feeds(nodes, timeout)
        self._started = False
        self._changed = asyncio.Event()

    async def open(self) -> None:
        """Waits until the start is fixed."""
        while not self.pending and not self.ended:
            await self.fill()
        if self.error is not None:
            raise copy.copy(self.error)

    async def fill(self, seconds: float | None = None) -> None:
        """Waits for the next message. A cancelled wait loses nothing, because a task reads it."""
        check_process()
        if self.ended or self.pending:
            return
        if not self._started:
            self._started, attempts = True, Attempts(Kind.READ, self._timeout)
            self._feeds.add(Feed(self._cursor, self._on_events, self._on_end, attempts))
        self._changed.clear()
        self._feeds.wanted.set()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self._changed.wait()

    def stop(self, error: QuorumError | None = None) -> list[asyncio.Task[None]]:
        """Ends the tail, and returns the tasks that are about to end."""
        self._on_end(error)
        return self._feeds.close()

    def _on_events(self, events: list[Event | Position]) -> None:
        self.pending += events
        self._feeds.wanted.clear()
        self._changed.set()

    def _on_end(self, error: QuorumError | None) -> None:
        if not self.ended:
            self.error = error
            self.ended = True
        self._changed.set()


def _explain_reset(reset: Reset) -> str:
    if not reset.restored:
        return f"no longer has the records below offset {reset.offset}"
    return (
        f"was restored, and continues at offset {reset.offset}; a reader starts among restored "
        "records only with the restored topic's id in its position, and not before the first of "
        "them"
    )


class Place:
    """The position behind the events that were taken from a reader."""

    def __init__(self, position: Position | None) -> None:
        self._position = position
        # The last record. Its position is made on demand, which is rare.
        self.record: Record | None = None
        self.in_snapshot = False

    @property
    def position(self) -> Position | None:
        if self.in_snapshot or self.record is None:
            return None if self.in_snapshot else self._position
        topic_id = None if self._position is None else self._position.topic_id
        return Position(self.record.offset + 1, self.record.leader_epoch, topic_id)

    def passed(self, event: Event | Position) -> None:
        if isinstance(event, Record):
            self.record = event
        elif isinstance(event, Position):
            self._position, self.record, self.in_snapshot = event, None, False
        else:
            # A position follows a Reset without a snapshot, and the end of a snapshot.
            self.in_snapshot = True


class TailBase:
    """The part of a tail that needs no wait."""

    def __init__(self, inbox: Inbox, name: str, start: Position | None, earliest: bool) -> None:
        self._inbox = inbox
        self._name = name
        self._place = Place(start)
        # A reader from the earliest record has missed nothing until it has got one.
        self._may_reset = earliest
        self._closed = False

    @property
    def position(self) -> Position | None:
        """The place behind all that the tail has handed out, as the `start` of a later tail. It is
        None until a node has named the start, and inside a snapshot."""
        return self._place.position

    def _settle(self) -> None:
        pending = self._inbox.pending
        while pending and isinstance(pending[0], Position):
            self._place.passed(pending.popleft())

    def _take_event(self) -> Event | None:
        self._settle()
        if self._closed or not self._inbox.pending:
            return None
        event = self._inbox.pending.popleft()
        self._place.passed(event)
        self._settle()
        if isinstance(event, Position):
            # It has arrived just now.
            return self._take_event()
        if isinstance(event, Record | SnapshotPiece):
            self._may_reset = False
        return event

    def _take_record(self) -> Record | None:
        pending = self._inbox.pending
        while pending and not self._closed:
            if type(event := pending[0]) is Record:
                pending.popleft()
                self._place.record, self._may_reset = event, False
                if pending and type(pending[0]) is Position:
                    self._settle()
                return event
            # The event stays, so that the error repeats, and `events` can go on from here.
            if isinstance(event, SnapshotPiece):
                raise self._gone("begins with an uploaded snapshot")
            if isinstance(event, Reset) and not self._may_reset:
                raise self._gone(_explain_reset(event))
            self._place.passed(pending.popleft())
        return None

    def _is_over(self) -> bool:
        """Whether no event will come. Raises the error that has ended the reader."""
        if self._closed:
            return True
        if not self._inbox.ended or self._inbox.pending:
            return False
        if self._inbox.error is not None:
            raise copy.copy(self._inbox.error)
        return True

    def _gone(self, what: str) -> RecordsGoneError:
        return RecordsGoneError(
            f"{self._name} {what}; use events() to handle a Reset and its snapshot",
            grpc.StatusCode.OUT_OF_RANGE,
            "OFFSET_OUT_OF_RANGE",
        )
