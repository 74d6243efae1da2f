"""Turns the messages of Tail into events, and knows where the next stream must begin."""

import math
from collections.abc import Iterator
from datetime import datetime

import grpc

from ._errors import Failure
from ._records import decode
from ._v1 import log_pb2
from ._values import (
    Event,
    Position,
    Record,
    Reset,
    SnapshotEnd,
    SnapshotPiece,
    Start,
    check_partition,
    check_position,
    check_text,
    naming,
)


def set_start(request: log_pb2.TailRequest | log_pb2.ConsumeRequest, start: str | datetime) -> None:
    if isinstance(start, datetime):
        with naming("start"):
            request.timestamp_ms = max(0, round(start.timestamp() * 1000))
    elif start in ("earliest", "latest"):
        setattr(request, start, True)
    else:
        raise ValueError(f'start must be "earliest" or "latest" as text, not {start!r}')


class Cursor:
    """Has no stream and no clock. A Position follows the events that lead up to it.

    With `by_batch`, a Position follows each batch, and none lies inside one. No Position lies
    inside a snapshot, because a reader may collect a snapshot aside, and save its state at each
    Position. So restored records that have positions follow an empty snapshot, as records of the
    log. Only the message behind a reset tells whether they do."""

    def __init__(
        self, topic: str, partition: int, start: Start, follow: bool, by_batch: bool = False
    ) -> None:
        self._start = log_pb2.TailRequest(
            topic=check_text("topic", topic), partition=check_partition(partition)
        )
        self.topic = topic
        self.partition = partition
        self._follow = follow
        self.stale_ok = False
        self._topic_id: int | None = None
        # None until a node has named the start. Inside a snapshot, the position before it.
        self.position: Position | None = None
        # The position behind the last record. The log also holds records of the system.
        self._delivered: Position | None = None
        self._snapshot: Position | None = None
        self._resume_token = b""
        # The Reset of a restored log, until the next part of its snapshot arrives.
        self._held_reset: Reset | None = None
        # True if the events have ended the snapshot that the node is still sending.
        self._ended_early = False
        self._end: int | None = None
        self._by_batch = by_batch
        # The base offset of a batch whose last part may still come.
        self._open_batch: int | None = None
        if isinstance(start, str | datetime):
            set_start(self._start, start)
        else:
            position = start if isinstance(start, Position) else Position(start)
            check_position("start", position)
            self._topic_id = position.topic_id
            self.position = self._delivered = position
        # A bare offset may belong to the topic from before the restore. A table needs whole states.
        if not by_batch and (start == "earliest" or self._topic_id):
            self._start.restored_offsets = True

    @property
    def done(self) -> bool:
        if self._end is None or self.position is None or self._snapshot is not None:
            return False
        return self.position.offset >= self._end

    def request(self) -> log_pb2.TailRequest:
        request = log_pb2.TailRequest(topic_id=self._topic_id, stale_ok=self.stale_ok)
        request.MergeFrom(self._start)
        position = self._snapshot or self.position
        if self._snapshot is not None:
            request.resume_token = self._resume_token
        elif position is not None:
            request.offset = position.offset
        if position is not None and position.last_epoch:
            request.last_epoch = position.last_epoch
        if not self._follow:
            request.until_high_watermark = True
        if self._end is not None:
            # This stream needs no leader, because the first one has told how far its node must be.
            request.min_offset = self._end
        elif not self.stale_ok and (not self._follow or request.latest):
            # Otherwise a node that lags would miss the caller's own appends, or repeat them.
            request.linearizable = True
        return request

    def step_back(self) -> bool:
        """After RECORDS_LOST, returns True if the lost records may all be those of the system."""
        if self._snapshot is not None or self._delivered is None or self.position is None:
            return False
        if self._delivered.offset >= self.position.offset:
            return False
        self.position = self._delivered
        # The recovered log may be shorter.
        self._end = None
        return True

    def accept(self, message: log_pb2.TailResponse) -> list[Event | Position]:
        kind = message.WhichOneof("message")
        epoch = message.last_epoch or None
        if message.resume_token:
            self._resume_token = message.resume_token
        events: list[Event | Position] = []
        if kind == "records":
            self._note_end(message.records)
            if self._snapshot is None:
                events += self._records(message.records)
            else:
                events += self._snapshot_records(message.records, epoch)
            if message.records.HasField("next_offset") and not self.done:
                self._advance(message.records.next_offset, epoch)
            self._close_batch(message.records.high_watermark <= message.records.next_offset)
        elif kind == "progress":
            self._topic_id = self._topic_id or message.progress.topic_id or None
            # A node that names no position may still be catching up.
            if message.progress.HasField("next_offset"):
                self._note_end(message.progress)
                self._advance(message.progress.next_offset, epoch)
                self._close_batch(message.progress.high_watermark == message.progress.next_offset)
        elif kind == "reset":
            self._open_batch = None
            self._held_reset = reset = self._reset(message.reset, epoch)
            if not (reset.restored and self._start.restored_offsets):
                events += self._release_reset()
        elif kind == "snapshot_piece":
            events += [*self._release_reset(), SnapshotPiece(message.snapshot_piece.data)]
        elif kind == "snapshot_end" and self._snapshot is not None:
            self.position = self._delivered = self._snapshot
            self._snapshot = None
            if not self._ended_early:
                events += [*self._release_reset(), SnapshotEnd(self.position.offset)]
        if self.position is not None and self._snapshot is None:
            self.position = Position(self.position.offset, self.position.last_epoch, self._topic_id)
            if self._open_batch is None:
                events.append(self.position)
        return events

    def _release_reset(self) -> list[Reset]:
        reset, self._held_reset = self._held_reset, None
        return [] if reset is None else [reset]

    def _snapshot_records(
        self, message: log_pb2.TailResponse.Records, epoch: int | None
    ) -> Iterator[Event | Position]:
        """A snapshot comes whole, because a part of it is the state at no offset."""
        records = decode(message)
        if not records:
            return
        if self._held_reset is not None and message.HasField("next_offset"):
            self._held_reset, self._ended_early, first = None, True, records[0].offset
            yield Reset(first, snapshot=True, restored=True)
            yield SnapshotEnd(first)
            yield Position(first, None, self._topic_id)
        yield from self._release_reset()
        yield from records
        if self._ended_early and message.HasField("next_offset"):
            yield Position(message.next_offset, epoch, self._topic_id)

    def _records(self, message: log_pb2.TailResponse.Records) -> Iterator[Record | Position]:
        first = 0 if self.position is None else self.position.offset
        end = math.inf if self._end is None else self._end
        decoded, high = decode(message), 0
        for batch in message.batches:
            low, high = high, high + len(batch.records)
            records = decoded[low:high]
            if records and not (first <= records[0].offset and records[-1].offset < end):
                records = [record for record in records if first <= record.offset < end]
            if not records:
                continue
            if self._open_batch not in (None, batch.base_offset) and self._delivered is not None:
                yield self._delivered
            yield from records
            first = records[-1].offset + 1
            self.position = self._delivered = Position(first, batch.leader_epoch, self._topic_id)
            if self._by_batch:
                # The parts of a batch have its base offset, and no CRC.
                self._open_batch = None if batch.HasField("crc") else batch.base_offset
                if self._open_batch is None:
                    yield self.position
        if self._end is not None and message.next_offset > self._end:
            # The node's position lies behind records that were dropped here, so it must not count.
            self._end = min(self._end, first)

    def _close_batch(self, at_high_watermark: bool) -> None:
        """No batch reaches beyond the high watermark, or across a record of the system."""
        if self._open_batch is None or self.position is None or self._delivered is None:
            return
        if at_high_watermark or self.position.offset > self._delivered.offset:
            self._open_batch = None

    def _reset(self, reset: log_pb2.TailResponse.Reset, epoch: int | None) -> Reset:
        if reset.HasField("snapshot"):
            self._snapshot = Position(reset.snapshot.end_offset, epoch, self._topic_id)
            self._ended_early = False
            restored = reset.kind == log_pb2.SNAPSHOT_KIND_RESTORED
            return Reset(self._snapshot.offset, snapshot=True, restored=restored)
        if not reset.HasField("start_offset"):
            text = "the node sent an unknown kind of reset; upgrade this client"
            raise Failure(text, grpc.StatusCode.UNIMPLEMENTED)
        self._snapshot = None
        self.position = self._delivered = Position(reset.start_offset, epoch, self._topic_id)
        return Reset(reset.start_offset, snapshot=False)

    def _note_end(self, part: log_pb2.TailResponse.Records | log_pb2.TailResponse.Progress) -> None:
        if not self._follow and self._end is None and part.HasField("high_watermark"):
            self._end = part.high_watermark

    def _advance(self, offset: int, epoch: int | None) -> None:
        if self._snapshot is not None:
            return
        # An epoch is right only with its own offset, so a step without one forgets the old one.
        old = self.position
        if old is None or offset > old.offset or (offset == old.offset and epoch is not None):
            self.position = Position(offset, epoch, self._topic_id)
        if self._delivered is None or self._delivered.offset == offset:
            self._delivered = self.position
