"""Reads one partition through failovers, and hands its events to a user."""

import asyncio
import collections
import copy

import grpc
from google.protobuf.message import Message

from ._attempts import Attempts, Kind
from ._cursor import Cursor
from ._errors import Failure, QuorumError, RecordsGoneError
from ._link import TAIL, Link, failures
from ._nodes import Nodes
from ._patience import Patience, is_behind
from ._tasks import spawn
from ._v1.log_pb2 import TailResponse
from ._values import Event, Position, Record, Reset, SnapshotPiece

# A stream counts as dead after this many missing heartbeats.
_HEARTBEATS_MISSED = 3


class Inbox:
    """The events of a partition on their way to a user. Any thread may read the members. `ended` is
    set after the last event and `error`."""

    def __init__(self) -> None:
        self.pending: collections.deque[Event | Position] = collections.deque()
        self.error: QuorumError | None = None
        self.ended = False


class Reader(Inbox):
    """Reads a message only when `fill` asks for one, so that a slow user slows down the node."""

    def __init__(self, nodes: Nodes, cursor: Cursor, timeout: float, heartbeat: int) -> None:
        super().__init__()
        self._nodes = nodes
        self._cursor = cursor
        self._timeout = timeout
        self._heartbeat = heartbeat
        self._stream: tuple[Link, grpc.aio.UnaryStreamCall[Message, TailResponse]] | None = None
        self._task: asyncio.Task[None] | None = None
        self._attempts: Attempts | None = None
        self._patience = Patience()
        self._worked = False

    def suspect(self) -> None:
        """Probes the node, because a caller waits for records that are committed."""
        if self._stream is not None:
            self._stream[0].suspect()

    async def open(self) -> None:
        """Waits until the start is fixed."""
        while not self.pending and not self.ended:
            await self.fill()
        if self.error is not None:
            raise copy.copy(self.error)

    async def fill(self, seconds: float | None = None) -> None:
        """Waits for the next message. A cancelled wait loses nothing, because a task reads it."""
        if self.ended:
            return
        if self._task is None or self._task.done():
            self._task = spawn(self._read())
        task = self._task
        await asyncio.wait([task], timeout=seconds)
        if task.done() and not task.cancelled():
            task.result()

    def stop(self, error: QuorumError | None = None) -> list[asyncio.Task[None]]:
        """Ends the reader, and returns the task that is about to end."""
        if not self.ended:
            self.error = error
            self.ended = True
        self._drop_stream()
        return [self._task] if self._task is not None and self._task.cancel() else []

    async def _read(self) -> None:
        try:
            await self._read_message()
        except QuorumError as error:
            self.error = error
        if self.error is not None or self._cursor.done:
            self.ended = True
            self._drop_stream()

    async def _read_message(self) -> None:
        attempts = self._attempts or Attempts(Kind.READ, self._timeout, worked=self._worked)
        self._attempts = None
        while True:
            try:
                message = await self._receive(attempts)
                self._worked = attempts.worked = True
                self._patience.note_message(is_behind(message))
                self.pending.extend(self._cursor.accept(message))
                if message.progress.HasField("stalled"):
                    # A tail outlasts any time without a leader, but keeps its back-off meanwhile.
                    attempts.restart(self._timeout)
                    self._attempts = attempts
                return
            except Failure as failure:
                if self._stream is not None:
                    self._nodes.note_failure(self._stream[0], failure)
                self._drop_stream()
                self._patience.note_failure(failure)
                if failure.reason == "RECORDS_LOST" and self._cursor.step_back():
                    continue
                if failure.extends_deadline:
                    attempts.restart(self._timeout)
                await self._nodes.pause(attempts, failure)

    async def _receive(self, attempts: Attempts) -> TailResponse:
        seconds = self._patience.seconds(_HEARTBEATS_MISSED * self._heartbeat)
        worked = self._stream is not None
        try:
            with failures():
                if self._stream is None:
                    link = await self._nodes.acquire(attempts.left())
                    request = self._cursor.request()
                    request.cluster_id = self._nodes.cluster_id
                    request.progress_interval.seconds = self._heartbeat
                    self._stream = link, link.read_stream(TAIL, request)
                    link.hold()
                    # The first message is small.
                    self._patience.transfer = False
                    seconds = attempts.attempt_seconds()
                due = self._heartbeat if worked else 0
                async with self._stream[0].waiting(seconds, due, self._patience):
                    message = await self._stream[1].read()
            if not isinstance(message, TailResponse):
                raise Failure.lost("the stream ended too early")
        except Failure:
            if worked:
                # The time to find another node begins now.
                attempts.restart(self._timeout)
            raise
        return message

    def _drop_stream(self) -> None:
        if self._stream is not None:
            (link, call), self._stream = self._stream, None
            call.cancel()
            link.release()


def explain_reset(reset: Reset) -> str:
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
                raise self._gone(explain_reset(event))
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
