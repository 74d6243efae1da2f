"""The records of a consumer's partitions that have arrived, and wait for their handler.

All partitions share one stream, so a stuck handler must not stop it. While no partition has room,
the stream is not read, which costs nothing. Otherwise a partition that gets records without having
room leaves the stream, and returns at its position. The node has then sent some records in vain.
"""

import asyncio
import bisect
import itertools
from collections.abc import Callable

import grpc

from ._cursor import Cursor, in_groups
from ._errors import QuorumError, RecordsGoneError
from ._feeds import Feed, Feeds
from ._tail import Place, explain_reset
from ._values import Event, Position, Record, Reset, SnapshotPiece

BATCH_RECORDS = 1000
_BATCH_BYTES = 1 << 20


def _sizes_of(records: list[Record]) -> list[int]:
    return [
        len(one.key or b"") + len(one.value or b"") + (_size_of_headers(one) if one.headers else 0)
        for one in records
    ]


def _size_of_headers(record: Record) -> int:
    return sum([len(name) + len(value or b"") for name, value in record.headers])


def records_gone(text: str) -> RecordsGoneError:
    return RecordsGoneError(text, grpc.StatusCode.OUT_OF_RANGE, "OFFSET_OUT_OF_RANGE")


class Intake:
    """The stream of one member."""

    def __init__(self, feeds: Feeds, batch_records: int) -> None:
        self.feeds = feeds
        self.records_full = max(batch_records, BATCH_RECORDS)
        self._hungry: set[Backlog] = set()

    def note_room(self, backlog: Backlog, has_room: bool) -> None:
        (self._hungry.add if has_room else self._hungry.discard)(backlog)
        (self.feeds.wanted.set if self._hungry else self.feeds.wanted.clear)()


class Backlog:
    """One partition, for one grant.

    Attributes:
        start: The position before the first record. Without a stored one, it is None until the tail
            has a record or has caught up, because an earlier one may lie before a reset.
    """

    def __init__(
        self, intake: Intake, cursor: Cursor, end: int | None, on_skip: Callable[[int], None] | None
    ) -> None:
        """`end`: records from this offset on are left out. `on_skip`: a snapshot before the start
        is skipped, and this function gets its end. Without it, a record of a snapshot is an error,
        because it has no position from which a group could continue."""
        self._on_skip = on_skip
        self._intake = intake
        self._cursor = cursor
        self._end = end
        self.start = cursor.position
        self._place = Place(cursor.position)
        self._snapshot_end = 0
        self._records: list[Record] = []
        self._sizes: list[int] = []
        self._bytes = 0
        self._feed: Feed | None = None
        # No record follows those that wait. This is the end, or else the error.
        self._over = False
        self._error: QuorumError | None = None
        self._changed = asyncio.Event()
        self._review()

    @property
    def topic_id(self) -> int | None:
        return self._cursor.topic_id

    async def await_start(self) -> Position:
        while self.start is None:
            await self._await_news()
        return self.start

    async def take(self, limit: int) -> list[Record]:
        """Waits for a batch. It is empty at the end."""
        while not self._records:
            if self._over and self._error is None:
                return []
            await self._await_news()
        totals = list(itertools.accumulate(self._sizes[:limit]))
        count = min(bisect.bisect_left(totals, _BATCH_BYTES) + 1, len(totals))
        batch = self._records[:count]
        del self._records[:count], self._sizes[:count]
        self._bytes -= totals[count - 1]
        self._review()
        return batch

    def close(self) -> None:
        self._over = True
        self._review()

    async def _await_news(self) -> None:
        if self._error is not None:
            raise self._error
        self._changed.clear()
        await self._changed.wait()

    def _has_room(self) -> bool:
        is_full = len(self._records) >= self._intake.records_full or self._bytes >= _BATCH_BYTES
        return not is_full and not self._over

    def _review(self) -> None:
        if self._over:
            self._leave_stream()
        elif self._feed is None and self._has_room():
            self._feed = Feed(self._cursor, self._on_events, self._on_end)
            self._intake.feeds.add(self._feed)
        self._intake.note_room(self, self._has_room())
        self._changed.set()

    def _leave_stream(self) -> None:
        if self._feed is not None:
            self._intake.feeds.remove(self._feed)
            self._feed = None

    def _on_end(self, error: QuorumError | None) -> None:
        self._error = error
        self.close()

    def _on_events(self, events: list[Event | Position]) -> None:
        had_room, count = self._has_room(), len(self._records)
        try:
            for event in in_groups(events):
                if isinstance(event, Reset) and event.snapshot and not self.start and self._on_skip:
                    self._on_skip(event.offset)
                    return self._reopen_at(event.offset)
                self._accept(event)
        except QuorumError as error:
            self._error, self._over = error, True
        position = self._place.position
        if self.start is None and self._feed is not None and self._feed.caught_up:
            self.start = position
        if self._end is not None and self.start and position and position.offset >= self._end:
            self._error, self._over = None, True
        if not had_room and len(self._records) > count:
            self._leave_stream()
        self._review()

    def _reopen_at(self, offset: int) -> None:
        self._leave_stream()
        old, start = self._cursor, Position(offset, None, self.topic_id)
        self._cursor, self._place = Cursor(old.topic, old.partition, start, True), Place(start)
        self._review()

    def _accept_records(self, records: list[Record]) -> None:
        if self._place.in_snapshot:
            raise records_gone(
                "the group has no position, and a snapshot has replaced the records below "
                f"offset {self._snapshot_end}"
            )
        if self.start is None:
            # Each epoch begins with a control record, so the record before has the same epoch.
            self.start = Position(records[0].offset, records[0].leader_epoch, self._cursor.topic_id)
        self._place.passed(records[-1])
        if self._end is not None and records[-1].offset >= self._end:
            records = [record for record in records if record.offset < self._end]
        self._records += records
        self._sizes += (sizes := _sizes_of(records))
        self._bytes += sum(sizes)

    def _accept(self, event: list[Record] | Event | Position) -> None:
        if isinstance(event, list):
            return self._accept_records(event)
        if isinstance(event, SnapshotPiece):
            raise records_gone("the log begins with an uploaded snapshot")
        if isinstance(event, Reset):
            if self.start is not None:
                raise records_gone(f"the log {explain_reset(event)}")
            self._snapshot_end = event.offset
        self._place.passed(event)
