"""A member of a consumer group: Lead on the group's topic, with a function that reads the input.

Each grant loads its partition's position, and then repeats two steps: it calls the handler, and it
appends the position behind that batch. The grant's producer fences that append. A failure ends the
grant, and Lead starts the next one after a pause, so a retry loads the position again.
"""

import asyncio
import contextlib
import inspect
import logging
import time
from collections.abc import Awaitable, Callable, Iterator
from dataclasses import dataclass, field
from datetime import datetime
from typing import Literal, TypeAlias

import grpc

from ._attempts import ENDLESS_SECONDS, Attempts, Kind
from ._backlog import Backlog, Intake, records_gone
from ._barrier import Barrier
from ._client import ClientCore
from ._cursor import Cursor
from ._errors import HandlerError, QuorumError, RefusedError, closed
from ._feeds import Feeds
from ._groups import (
    check_group,
    check_input,
    command_to_create,
    format_position,
    invalid,
    parse_position,
)
from ._link import READ
from ._member import LeadOptions
from ._rows import TABLE_BYTES
from ._shard import ShardCore
from ._v1 import log_pb2
from ._values import (
    NewRecord,
    OnError,
    Owners,
    Position,
    Record,
    Topic,
    check_flag,
    check_int,
    check_text,
    check_wait,
)

_LOG = logging.getLogger("quorum_client")
_DESCRIBE_SECONDS = 4.0
_OWNERS_SECONDS_FIRST = 0.1
_OWNERS_SECONDS_MAX = 1.0
_VALUE_BYTES_SHOWN = 100
_OF_WHOLE_TOPIC = {"ACCESS_DENIED", "UNAUTHENTICATED", "UNKNOWN_TOPIC_OR_PARTITION"}
_GONE = {"OFFSET_OUT_OF_RANGE", "RECORDS_LOST", "TOPIC_REPLACED"}

GroupStart: TypeAlias = Literal["earliest", "latest"] | datetime


@dataclass(frozen=True, slots=True)
class Batch:
    """The next records of one partition, for the handler of `consume`.

    Attributes:
        records: At least one, by rising offset.
        leader_epoch, token: The pair rises with each owner of the partition. Give it to other
            systems as a fencing token.
    """

    topic: str
    partition: int
    records: list[Record]
    token: int = 0
    leader_epoch: int = 0
    _shard: ShardCore | None = field(default=None, compare=False, repr=False)

    @property
    def active(self) -> bool:
        """False once the partition is lost, so that another member may have the same records. It
        stays True while the member stops, or hands the partition over."""
        return self._shard is None or self._shard.is_held()

    def wait(self, timeout: float) -> bool:
        """Blocks for so many seconds. Returns True as soon as the partition is lost. An asyncio
        handler has no use for this, because a loss cancels it."""
        if self._shard is None:
            time.sleep(timeout)
            return False
        return self._shard.lost.wait(check_wait(timeout))


# Calls the user's handler, and returns what it has raised.
Call: TypeAlias = Callable[[Batch], Awaitable[BaseException | None]]
# Gives the Call for one grant.
Caller: TypeAlias = Callable[[ShardCore], contextlib.AbstractContextManager[Call]]


@dataclass(frozen=True)
class ConsumeOptions:
    topic: str
    group: str
    member: str | None
    batch_records: int
    start: GroupStart
    until_end: bool
    on_error: OnError | None

    def __post_init__(self) -> None:
        check_text("topic", self.topic)
        check_text("group", self.group)
        check_int("batch_records", self.batch_records, 1, 2**31 - 1)
        check_flag("until_end", self.until_end)
        if not isinstance(self.start, str | datetime):
            raise TypeError(
                f'start must be "earliest", "latest" or a datetime, not {type(self.start).__name__}'
                "; to start a partition at an offset, put that position into the group"
            )
        Cursor(self.topic, 0, self.start, follow=True)

    def for_lead(self) -> LeadOptions:
        # The name keeps the members of two inputs from splitting the partitions between them.
        return LeadOptions(
            self.group, name=self.topic, member=self.member, address="", table=False,
            table_bytes_max=TABLE_BYTES, append_timeout=None, restart_on_error=True,
            leave_on_hang=False, on_error=self.on_error,
        )


def calls_in_task(handle: Callable[[Batch], Awaitable[object]]) -> Caller:
    if not callable(handle):
        raise TypeError(f"handle must be callable, not {type(handle).__name__}")

    async def call(batch: Batch) -> BaseException | None:
        try:
            if not inspect.isawaitable(result := handle(batch)):
                return TypeError("handle must be an `async def`")
            await result
        except asyncio.CancelledError as cancelled:
            failure = RuntimeError("the handler was cancelled, or has awaited a task that was")
            failure.__cause__ = cancelled
            return failure
        except Exception as error:
            return error
        return None

    return lambda _: contextlib.nullcontext(call)


class Consumer:
    def __init__(self, client: ClientCore, options: ConsumeOptions, caller: Caller) -> None:
        self._client = client
        self._options = options
        self._caller = caller
        self.member = client.member(options.for_lead(), self._own)
        feeds = Feeds(client.nodes, ENDLESS_SECONDS, worked=True)
        self._intake = Intake(feeds, options.batch_records)
        # The input's partitions at the start of the call, and now.
        self._first_count = self._count = 0
        self._grown = asyncio.Event()
        self._keeps_standbys = False
        # For `until_end`: the end of each partition, and the grant that has reached it.
        self._ends: list[Position] = []
        self._finished: dict[int, ShardCore] = {}
        self._busy: set[ShardCore] = set()
        self._error: BaseException | None = None

    async def run(self) -> BaseException | None:
        """Returns the error that has ended the member, as `Member.run` does."""
        await self._prepare()
        if self.member.is_leaving:
            return None
        tasks = [asyncio.create_task(self._follow_topics())]
        if self._options.until_end:
            tasks.append(asyncio.create_task(self._leave_at_end()))
        try:
            error = await self._client.run_member(self.member)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.wait([*tasks, *self._intake.feeds.close()])
        return self._error or error

    def _end(self, error: BaseException) -> None:
        if self._error is None and not self.member.is_cancelled:
            self._error = error
        else:
            _LOG.error("%s", error)
        self.member.leave()

    # --- the topics ---

    async def _prepare(self) -> None:
        options = self._options
        if options.group == options.topic:
            raise invalid(f"{options.topic} cannot be its own group; name another topic as group")
        check_input(topic := await self._client.describe_topic(options.topic))
        await self._check_group(topic)
        self._first_count = self._count = topic.partitions
        if options.until_end:
            try:
                async with asyncio.TaskGroup() as tasks:
                    ends = [tasks.create_task(self._end_of(one)) for one in range(self._count)]
            except ExceptionGroup as errors:
                raise errors.exceptions[0] from None
            self._ends = [end.result() for end in ends]

    async def _check_group(self, topic: Topic) -> None:
        name = self._options.group
        try:
            group = await self._client.describe_topic(name)
        except RefusedError as error:
            if error.reason != "UNKNOWN_TOPIC_OR_PARTITION":
                raise
            text = f"the group {name} does not exist; run: {command_to_create(name, topic)}"
            raise RefusedError(text, error.code, error.reason, error.metadata) from None
        check_group(group, topic)
        self._keeps_standbys = group.config.get("lead.standbys") == "1"

    async def _end_of(self, partition: int) -> Position:
        barrier = Barrier(self._client.nodes, self._options.topic, partition)
        try:
            return await barrier.end(time.monotonic() + self._client.timeout)
        finally:
            barrier.stop(closed("consumer"))

    async def _follow_topics(self) -> None:
        was_uncovered = False
        while True:
            await asyncio.sleep(_DESCRIBE_SECONDS)
            try:
                topic = await self._client.describe_topic(self._options.topic)
                if topic.partitions != self._count:
                    await self._check_group(topic)
                    self._count = topic.partitions
                    self._grown.set()
                    self._grown.clear()
                was_uncovered = False
            except QuorumError as error:
                # One look may come just before the group grows too.
                is_uncovered = error.reason == "INVALID_REQUEST"
                if error.reason in _OF_WHOLE_TOPIC or (is_uncovered and was_uncovered):
                    return self._end(error)
                was_uncovered = is_uncovered

    # --- the end ---

    async def _leave_at_end(self) -> None:
        pause = _OWNERS_SECONDS_FIRST
        while True:
            await asyncio.sleep(pause)
            if self._busy:
                pause = _OWNERS_SECONDS_FIRST
                continue
            pause = min(2 * pause, _OWNERS_SECONDS_MAX)
            try:
                owners = await self._client.owners(self._options.group, self._options.topic)
            except QuorumError as error:
                if error.reason in _OF_WHOLE_TOPIC:
                    return self._end(error)
                continue
            if not self._busy and self._has_all_its_partitions(owners):
                return self.member.leave()

    def _has_all_its_partitions(self, owners: Owners) -> bool:
        """Grants come one by one, and those of a killed predecessor only after a grace period."""
        me = next((one for one in owners.members if one.member == self.member.id), None)
        if me is None or owners.unowned or (me.standby and not self._keeps_standbys):
            return False
        if any(one.tokens and (one.disconnected or one.leaving) for one in owners.members):
            return False
        finished = {(index, shard.grant.token) for index, shard in self._finished.items()}
        return finished.issuperset(me.tokens.items())

    # --- one grant ---

    async def _own(self, shard: ShardCore) -> BaseException | None:
        """Returns the error that pauses the partition."""
        self._busy.add(shard)
        try:
            await self._consume(shard)
        except (QuorumError, HandlerError) as error:
            reason = error.reason if isinstance(error, QuorumError) else ""
            if shard.lost.is_set() or reason == "PRODUCER_FENCED":
                return None
            if not self._options.until_end and reason not in _OF_WHOLE_TOPIC:
                return error
            self._end(error)
        except Exception as error:
            self._end(error)
        finally:
            self._busy.remove(shard)
        return None

    async def _consume(self, shard: ShardCore) -> None:
        options, partition = self._options, shard.grant.partition
        if options.until_end and partition >= len(self._ends):
            self._finished[partition] = shard
            return
        while partition >= self._count:
            await self._grown.wait()
        stored = await self._load(partition)
        # The first records of a later partition are newer than the start of the call.
        is_new = options.start == "latest" and partition >= self._first_count
        cursor = Cursor(
            options.topic, partition, stored or ("earliest" if is_new else options.start), True
        )
        if stored is None:
            cursor.ask_for_restored_offsets()
        end = self._ends[partition].offset if options.until_end else None
        with contextlib.closing(Backlog(self._intake, cursor, end)) as backlog:
            with self._explaining(partition, stored):
                position = await backlog.await_start()
            if stored is None:
                await self._despite_revoke(shard, self._store(shard, position))
            await self._handle_all(shard, backlog, cursor, position)

    async def _handle_all(
        self, shard: ShardCore, backlog: Backlog, cursor: Cursor, position: Position
    ) -> None:
        partition = shard.grant.partition
        # Retries advance to a bad record, and then fail on it alone.
        limit = 1
        with self._caller(shard) as call:
            while shard.is_active():
                with self._explaining(partition, position):
                    records = await backlog.take(limit)
                if not records:
                    self._finished[partition] = shard
                if not records or not shard.is_active() or self.member.is_leaving:
                    return
                last = records[-1]
                position = Position(last.offset + 1, last.leader_epoch, cursor.topic_id)
                await self._despite_revoke(shard, self._handle(shard, call, records, position))
                limit = min(2 * limit, self._options.batch_records)

    async def _despite_revoke(self, shard: ShardCore, work: Awaitable[None]) -> None:
        """A revoke cancels the caller, but only a loss cancels the work. So a planned move repeats
        no record."""
        task = asyncio.ensure_future(work)

        def cancel(unused: object) -> None:
            task.cancel()

        shard.when_lost.add_done_callback(cancel)
        while not task.done():
            with contextlib.suppress(asyncio.CancelledError):
                await asyncio.wait([task])
        shard.when_lost.remove_done_callback(cancel)
        if task.cancelled():
            shard.lose()
        else:
            task.result()

    async def _handle(
        self, shard: ShardCore, call: Call, records: list[Record], behind: Position
    ) -> None:
        options, grant = self._options, shard.grant
        first, last = records[0].offset, records[-1].offset
        error = await call(
            Batch(options.topic, grant.partition, records, grant.token, grant.leader_epoch, shard)
        )
        if error is None:
            return await self._store(shard, behind)
        if not isinstance(error, Exception):
            # Such as SystemExit, in a thread.
            return self._end(error)
        text = f"offsets {first} to {last}: {error!r}"
        if first == last:
            text = (
                f"offset {first}: {error!r}; to skip the record, run: quorumctl put "
                f"{options.group}:{grant.partition} {options.topic} '{format_position(behind)}'"
            )
        text = f"{self._name(grant.partition)}: the handler failed on {text}"
        raise HandlerError(text, grant.partition, first, last) from error

    # --- positions ---

    async def _load(self, partition: int) -> Position | None:
        """The read is linearizable and follows the grant, so it has all writes of earlier owners.
        Unlike a table, it does not replay the positions that compaction has not yet removed."""
        options = self._options
        value = (await self._client.get(options.group, options.topic, partition, False)).value
        if value is None:
            return None
        try:
            position = parse_position(value)
        except ValueError as error:
            shown = value[:_VALUE_BYTES_SHOWN].decode(errors="replace")
            text = f"the stored value {shown!r} is no position: {error}"
            raise invalid(self._with_advice(partition, text)) from None
        end = await self._end_of(partition)
        with self._explaining(partition, position):
            if None not in (position.topic_id, end.topic_id) and position.topic_id != end.topic_id:
                text = f"the topic was restored or recreated, and has the id {end.topic_id} now"
                raise RefusedError(text, grpc.StatusCode.FAILED_PRECONDITION, "TOPIC_REPLACED")
            # The tail would wait for that offset, and skip the records before it.
            if position.offset > end.offset:
                await self._check_for_loss(partition, position)
                raise records_gone(f"the log ends at offset {end.offset}")
            # The position is from another history. A follower would wait for its epoch permanently.
            if end.last_epoch and (position.last_epoch or 0) > end.last_epoch:
                await self._check_for_loss(partition, position)
                raise records_gone(f"the log has only reached epoch {end.last_epoch}")
        return position

    async def _check_for_loss(self, partition: int, position: Position) -> None:
        """Raises a node's RECORDS_LOST for a position ahead of the log, and no other error."""
        if not position.topic_id or not position.last_epoch:
            return
        request = log_pb2.ReadRequest(
            topic=self._options.topic, partition=partition, offset=position.offset,
            topic_id=position.topic_id, last_epoch=position.last_epoch, restored_offsets=True,
            max_records=1, linearizable=True,
        )
        attempts = Attempts(Kind.READ, self._client.timeout)
        try:
            await self._client.nodes.call(READ, request, attempts, lambda _: None)
        except QuorumError as error:
            if error.reason == "RECORDS_LOST":
                raise

    async def _store(self, shard: ShardCore, position: Position) -> None:
        record = NewRecord(format_position(position), self._options.topic)
        await shard.append([record], ends_by_cancel=False)

    @contextlib.contextmanager
    def _explaining(self, partition: int, position: Position | None) -> Iterator[None]:
        try:
            yield
        except QuorumError as error:
            if position is not None and error.reason in _GONE:
                text = f"the position {format_position(position)} is gone: {error.message}"
                end = error.metadata.get("restored_end", "")
                restored = Position(int(end), None, position.topic_id) if end.isdecimal() else None
                text = self._with_advice(partition, text, restored)
            else:
                text = f"{self._name(partition)}: {error.message}"
            raise type(error)(text, error.code, error.reason, error.metadata) from None

    def _with_advice(self, partition: int, text: str, restored_end: Position | None = None) -> str:
        key = f"{self._options.group}:{partition} {self._options.topic}"
        advice = f"to start again as a new group would, run: quorumctl delete {key}"
        if restored_end is not None:
            value = format_position(restored_end)
            advice = f"to continue at the restored end, run: quorumctl put {key} '{value}'"
        return f"{self._name(partition)}: {text}; {advice}"

    def _name(self, partition: int) -> str:
        return f"consume {self._options.topic}:{partition} in group {self._options.group}"
