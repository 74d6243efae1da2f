"""One grant of a consumer: it loads the position, and then calls the handler with each batch.

The grant's producer fences the append of a position. A failure ends the grant, and Lead starts the
next one after a pause, so a retry loads the position again.
"""

import asyncio
import contextlib
import logging
import threading
import time
from collections.abc import Callable, Coroutine, Iterator
from dataclasses import dataclass, field
from typing import Any

import grpc

from ._backlog import Backlog, Intake, records_gone
from ._barrier import Barrier
from ._client import ClientCore
from ._commands import suggest
from ._consume_values import Batch, Call, ConsumeOptions, GroupStart
from ._cursor import Cursor
from ._errors import HandlerError, QuorumError, RefusedError, closed, invalid
from ._groups import format_position, parse_position
from ._member import Member
from ._pace import BatchLimit
from ._shard import ShardCore
from ._tasks import spawn
from ._values import NewRecord, Position, Record

_LOG = logging.getLogger("quorum_client")
_VALUE_BYTES_SHOWN = 100
_GONE = {"OFFSET_OUT_OF_RANGE", "RECORDS_LOST", "TOPIC_REPLACED"}


class Exit(Exception):
    """The handler's thread has raised `__cause__`, such as SystemExit, which ends the member."""


@dataclass
class Shared:
    """The parts of a consumer that all its grants use."""

    client: ClientCore
    options: ConsumeOptions
    member: Member
    intake: Intake
    # The handler may see this event before the member does.
    stop: threading.Event | None
    is_compacted: bool = False
    # The reads that have no answer yet. Each gives its partition and its cause.
    waits: set[Callable[[], str]] = field(default_factory=set)

    @contextlib.contextmanager
    def waiting(self, explain: Callable[[], str]) -> Iterator[None]:
        self.waits.add(explain)
        try:
            yield
        finally:
            self.waits.remove(explain)

    async def end_of(self, partition: int) -> Position:
        topic = self.options.topic
        barrier = Barrier(self.client.nodes, topic, partition)
        try:
            with self.waiting(lambda: f"{topic}:{partition}: {barrier.failure or 'no answer'}"):
                return await barrier.end(time.monotonic() + self.client.timeout)
        finally:
            barrier.stop(closed("consumer"))


class PartitionConsumer:
    def __init__(self, shared: Shared, shard: ShardCore) -> None:
        self._shared = shared
        self._options = shared.options
        self._shard = shard
        self._partition = shard.grant.partition
        self._name = shared.options.name_of(self._partition)
        # The position behind the handled batches, unless the group has none yet.
        self._position: Position | None = None
        # The time at which it must be stored. None: it is stored.
        self._due: float | None = None

    async def run(self, call: Call, start: GroupStart, end: int | None) -> bool:
        """Returns True at the offset `end`, and False if the grant or the member ends before."""
        await self._load()
        with contextlib.closing(self._open(self._position or start, end)) as backlog:
            with self._explaining():
                position = await backlog.await_start()
            if self._position is None:
                self._position = position
                await self._despite_revoke(self._store(position))
            return await self._handle_all(call, backlog)

    def _open(self, start: GroupStart | Position, end: int | None) -> Backlog:
        def skip(offset: int) -> None:
            _LOG.warning("%s starts at offset %d, because compaction has replaced the earlier "
                         "changes by a snapshot", self._name, offset)

        cursor = Cursor(self._options.topic, self._partition, start, True)
        if not isinstance(start, Position):
            cursor.ask_for_restored_offsets()
        # Only "earliest" asks for every key.
        may_skip = self._shared.is_compacted and start != "earliest"
        return Backlog(self._shared.intake, cursor, end, skip if may_skip else None)

    # --- batches ---

    async def _handle_all(self, call: Call, backlog: Backlog) -> bool:
        shard, member = self._shard, self._shared.member
        limit = BatchLimit(self._options.batch_records, member.group_timeout)
        try:
            while shard.is_active():
                if (records := await self._take(backlog, limit.records)) is None:
                    await self._despite_revoke(self._store_noted())
                    continue
                if not records or not shard.is_active() or member.is_leaving:
                    return not records
                last = records[-1]
                behind = Position(last.offset + 1, last.leader_epoch, backlog.topic_id)
                await self._despite_revoke(self._handle(call, records, behind, limit))
            return False
        finally:
            await self._despite_revoke(self._store_noted())

    async def _take(self, backlog: Backlog, limit: int) -> list[Record] | None:
        """Returns None if the noted position must be stored first."""
        with contextlib.suppress(TimeoutError), self._explaining():
            async with asyncio.timeout_at(self._due):
                return await backlog.take(limit)
        return None

    async def _despite_revoke(self, work: Coroutine[Any, Any, None]) -> None:
        """A revoke cancels the caller, but only a loss cancels the work. So a planned move repeats
        no record."""
        shard, task = self._shard, spawn(work)

        def cancel(unused: object) -> None:
            task.cancel()

        shard.when_lost.add_done_callback(cancel)
        while not task.done():
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.wait([task])
        shard.when_lost.remove_done_callback(cancel)
        if task.cancelled():
            shard.lose("its consumer was cancelled")
        else:
            task.result()

    async def _handle(
        self, call: Call, records: list[Record], behind: Position, limit: BatchLimit
    ) -> None:
        shard, timeout = self._shard, self._shared.member.group_timeout
        first, last, count = records[0].offset, records[-1].offset, len(records)
        grant, loop = shard.grant, asyncio.get_running_loop()
        batch = Batch(
            self._options.topic, self._partition, records, grant.token, grant.leader_epoch, shard
        )
        began, warning = loop.time(), loop.call_later(timeout, self._warn_of_slow, first, last)
        try:
            error = await call(batch)
        finally:
            warning.cancel()
        if error is None:
            limit.note_batch(count, loop.time() - began)
            if self._note(behind, loop.time()):
                await self._store_noted()
            return
        # Retries must advance to a bad record, and the suggested skip needs its position.
        await self._store_noted()
        if not isinstance(error, Exception):
            raise Exit from error
        text = f"offset {first}" if first == last else f"offsets {first} to {last}"
        text = f"{self._name}: the handler failed on {text}: {error!r}"
        if first == last and self._may_blame_record(error):
            skip = f"--skip={first} --topic-id={behind.topic_id}"
            text += self._seek(skip, lead_in="to skip the record, ")
        raise HandlerError(text, self._partition, first, last) from error

    def _warn_of_slow(self, first: int, last: int) -> None:
        _LOG.warning(
            "%s: the handler of offsets %d to %d is still running after lead.timeout.ms (%g s), so "
            "a stop or a move would repeat them",
            self._name, first, last, self._shared.member.group_timeout,
        )

    def _may_blame_record(self, error: Exception) -> bool:
        stop = self._shared.stop
        if self._shared.member.is_leaving or (stop and stop.is_set()):
            return False
        was_cancelled = isinstance(error.__cause__, asyncio.CancelledError)
        return not was_cancelled and not isinstance(error, BrokenPipeError)

    # --- positions ---

    async def _load(self) -> None:
        """The read is linearizable and follows the grant, so it has all writes of earlier owners.
        Unlike a table, it does not replay the positions that compaction has not yet removed."""
        shared, group, partition = self._shared, self._options.group, self._partition
        with shared.waiting(lambda: f"{group}:{partition}: the position cannot be read"):
            state = await shared.client.get(group, self._options.topic, partition, False)
        if state.value is None:
            return
        try:
            self._position = position = parse_position(state.value)
        except ValueError as error:
            shown = state.value[:_VALUE_BYTES_SHOWN].decode(errors="replace")
            text = f"{self._name}: the stored value {shown!r} is no position: {error}"
            raise invalid(text + self._seek("--repair")) from None
        end = await shared.end_of(partition)
        with self._explaining():
            if position.topic_id is not None and end.topic_id not in (None, position.topic_id):
                text = f"the topic was restored or recreated, and has the id {end.topic_id} now"
                raise RefusedError(text, grpc.StatusCode.FAILED_PRECONDITION, "TOPIC_REPLACED")
            # The tail would wait for that offset, and skip the records before it.
            if position.offset > end.offset:
                raise records_gone(f"the log ends at offset {end.offset}")
            # The position is from another history. A follower would wait for its epoch permanently.
            if end.last_epoch and (position.last_epoch or 0) > end.last_epoch:
                raise records_gone(f"the log has only reached epoch {end.last_epoch}")

    def _note(self, position: Position, now: float) -> bool:
        """Returns True if the position is due. All partitions are due at the same multiples of the
        interval, so that they share requests and fsyncs."""
        self._position, interval = position, self._options.store_interval
        if self._due is None:
            self._due = now - now % interval + interval if interval else now
        return now >= self._due

    async def _store_noted(self) -> None:
        due, self._due = self._due, None
        if due is not None and self._position is not None and not self._shard.lost.is_set():
            await self._store(self._position)
            self._shared.member.note_progress(self._partition)

    async def _store(self, position: Position) -> None:
        value = format_position(position).encode()
        await self._shard.append([NewRecord(value, self._options.topic)], ends_by_cancel=False)

    # --- advice ---

    @contextlib.contextmanager
    def _explaining(self) -> Iterator[None]:
        """Names the partition in an error of the input, and suggests a repair if one is needed."""
        try:
            yield
        except QuorumError as error:
            text = error.message
            if error.reason in _GONE:
                if self._position is not None:
                    text = f"the position {format_position(self._position)} is gone: {text}"
                text += self._seek("--repair")
            text = f"{self._name}: {text}"
            raise type(error)(text, error.code, error.reason, error.metadata) from None

    def _seek(self, options: str, lead_in: str = "") -> str:
        group, topic = self._options.group, self._options.topic
        seek = f"seek --group={group} {options} -- {topic}:{self._partition}"
        return suggest(seek, group, topic, lead_in=lead_in)
