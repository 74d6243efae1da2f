"""One grant of a partition to a member, and the rules for its writes."""

import asyncio
import contextlib
import copy
import functools
import logging
import threading
import time
from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from dataclasses import dataclass
from typing import Any

import grpc

from ._append import Append
from ._attempts import Attempts
from ._barrier import Barrier
from ._errors import ConflictError, FencedError, QuorumError, RefusedError
from ._futures import AnySendFuture
from ._kv_values import Entry
from ._lane import number_of
from ._link import Overdue
from ._producer import ProducerCore
from ._replica import Replica
from ._shard_txn import Txns, Write
from ._stalls import Stalls
from ._v1 import key_pb2, lead_pb2
from ._values import Committed, NewRecord, check_timeout

_LOG = logging.getLogger("quorum_client")


@dataclass
class Lease:
    """The time until which the member may act outside the log."""

    until: float = 0.0

    def holds(self) -> bool:
        return time.monotonic() < self.until


class ShardCore:
    """One grant. It ends once, and never begins again."""

    def __init__(
        self,
        txns: Txns,
        replica: Replica | None,
        lease: Lease,
        barrier: Barrier,
        timeout: float,
        make_producer: Callable[[ShardCore], ProducerCore],
    ) -> None:
        self.topic = txns.topic
        self.grant = txns.grant
        self.txns = txns
        self.replica = replica
        self._lease = lease
        self._barrier = barrier
        self._timeout = timeout
        # The user's function, from its start.
        self.work: asyncio.Task[BaseException | None] | None = None
        self.ended = threading.Event()
        self._over: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        # `lost` is for threads, and `when_lost` for the event loop.
        self.lost = threading.Event()
        self.when_lost: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._has_sent = False
        self._open_txns: set[Attempts] = set()
        # The error of the append that has ended the shard.
        self.failure: QuorumError | None = None
        self._changed = asyncio.Event()
        self.producer = make_producer(self)

    def holding(self) -> lead_pb2.Holding:
        grant = self.grant
        return lead_pb2.Holding(
            partition=grant.partition, token=grant.token, leader_epoch=grant.leader_epoch
        )

    def end(self, cause: str, warn: bool = False) -> None:
        """Stops the function. Its appends go on, so that it can write a last record.

        `warn`: the end was not planned, and nothing else reports its cause."""
        if self.ended.is_set():
            return
        _LOG.log(logging.WARNING if warn else logging.INFO, "the shard %s:%d has ended: %s",
                 self.topic, self.grant.partition, cause)
        self.ended.set()
        self._over.set_result(None)
        self.wake()
        if self.work is asyncio.current_task() and self.work is not None:
            # The task is handling another cancellation, which `asyncio.timeout` must recognise.
            asyncio.get_running_loop().call_soon(self.work.cancel)
        elif self.work is not None:
            self.work.cancel()

    def lose(self, cause: str, warn: bool = False) -> None:
        """Also ends the appends that wait, and refuses all later ones."""
        if self.lost.is_set():
            return
        self.lost.set()
        self.when_lost.set_result(None)
        self.end(cause, warn)
        self.wake()
        self.producer.stop(self._fenced())
        self._barrier.stop(self._fenced())

    def _fenced(self) -> FencedError:
        text = f"this member no longer owns {self.topic}:{self.grant.partition}"
        return FencedError(text, grpc.StatusCode.FAILED_PRECONDITION, "PRODUCER_FENCED")

    def is_active(self) -> bool:
        return not self.ended.is_set() and self._lease.holds()

    def _refuses_writes(self) -> bool:
        return self.lost.is_set() or self.failure is not None

    def wake(self) -> None:
        self._changed.set()
        self._changed.clear()
        if self.replica is not None:
            self.replica.wake()

    async def may_begin(self) -> bool:
        """Waits for the records of earlier owners, and for a lease."""
        await self._reach(self.grant.data_end, self.ended.is_set)
        while not self.ended.is_set() and not self._lease.holds():
            await self._changed.wait()
        return not self.ended.is_set()

    async def wait(
        self, task: asyncio.Task[Any] | None = None, seconds: float | None = None
    ) -> None:
        """Waits until the shard or the task has ended, or until the time is over."""
        events = [self._over] if task is None else [self._over, task]
        await asyncio.wait(events, timeout=seconds, return_when=asyncio.FIRST_COMPLETED)

    def table_rows(self) -> Replica:
        if self.replica is None:
            raise RuntimeError("the shard has no table, because lead was called with table=False")
        return self.replica

    async def sync(self, timeout: float | None) -> None:
        deadline = time.monotonic() + check_timeout(self._timeout if timeout is None else timeout)
        topic_id = self.table_rows().rows().position.topic_id
        if not self.lost.is_set():
            end = await self._barrier.end(deadline)
            if None not in (topic_id, end.topic_id) and topic_id != end.topic_id:
                text = f"the topic {self.topic} was restored or recreated"
                raise RefusedError(text, grpc.StatusCode.FAILED_PRECONDITION, "TOPIC_REPLACED")
            try:
                async with asyncio.timeout(deadline - time.monotonic()):
                    await self._reach(end.offset, self.lost.is_set)
            except TimeoutError:
                text = f"the table of {self.topic}:{self.grant.partition} has not caught up in time"
                raise TimeoutError(text) from None
        if self.lost.is_set():
            raise self._fenced()

    async def changes(self) -> AsyncGenerator[list[bytes]]:
        replica = self.table_rows()
        with replica.collecting() as keys:
            while not self.ended.is_set():
                changed = list(keys)
                keys.clear()
                yield changed
                while not keys and not self.ended.is_set():
                    await replica.changed()

    async def append(self, records: list[NewRecord], ends_by_cancel: bool) -> Committed:
        """A function that reads its table after this call finds the records there, unless they are
        certainly not in the log. Otherwise the shard is lost, so that nothing is decided twice.

        `ends_by_cancel`: a revoke cancels the caller."""
        future: asyncio.Future[Committed] = asyncio.get_running_loop().create_future()
        partition = self.grant.partition
        append = self.producer.prepare(self.topic, partition, records, None, future)
        if self.lost.is_set():
            # Delivers the cancellation to a function that would repeat this call in a tight loop.
            await asyncio.sleep(0)
        if not self.producer.offer(append):
            await self.producer.admit(append)
        finish = functools.partial(self._finish_append, future)
        try:
            return await self._see_through(finish, lambda: bool(append.claimed), ends_by_cancel)
        finally:
            if not append.claimed:
                future.cancel()

    async def txn(self, request: key_pb2.TxnRequest, ends_by_cancel: bool) -> list[Entry]:
        """Like `append`. After a conflict, the table shows the write that has caused it."""
        await self.producer.await_outcomes()
        # The log would take a Txn behind a failed send, because it uses no sequence number.
        if self._refuses_writes():
            await asyncio.sleep(0)
            raise self._fenced()
        write = self.txns.begin(request)
        self._open_txns.add(write.attempts)
        finish = functools.partial(self._finish_txn, write)
        try:
            return await self._see_through(finish, write.may_be_stored, ends_by_cancel)
        finally:
            self._open_txns.remove(write.attempts)
            write.task.cancel()

    def stalls(self) -> Stalls:
        stalls = self.producer.stalls()
        for attempts in self._open_txns:
            if attempts.last_failure is not None:
                stalls[attempts] = f"{self.topic}:{self.grant.partition}: {attempts.last_failure}"
        return stalls

    def send(self, records: Sequence[NewRecord], future: AnySendFuture) -> Append | None:
        """As `ProducerCore.send`. Any thread may call this."""
        self._has_sent = True
        topic, partition, scope = self.topic, self.grant.partition, self.producer.own_scope
        if len(records) == 1 and isinstance(one := records[0], NewRecord):
            return self.producer.send(
                topic, partition, one.key, one.value, one.headers, one.timestamp_ms, None, future,
                scope,
            )
        append = self.producer.prepare(topic, partition, records, None, future, scope)
        return None if self.producer.offer(append) else append

    async def flush(self) -> None:
        await self.producer.flush(check=True)
        if self.failure is not None:
            raise copy.copy(self.failure)
        await self._await_table(self.producer.next_offset(self.topic, self.grant.partition))

    async def finish_sends(self) -> None:
        """A planned move must not drop what the function has sent. A loss ends this wait."""
        if self._has_sent:
            await self.producer.await_outcomes()

    async def flush_sends(self, check: bool, seconds: float) -> None:
        """Flushes for a client that ends. It needs a limit, because a send may have none."""
        try:
            async with asyncio.timeout(seconds):
                await self.producer.flush(check, only_sends=True)
        except TimeoutError:
            self.lose("its client has closed")
            await self.producer.flush(check)

    async def _see_through[Result](
        self,
        finish: Callable[[], Awaitable[Result]],
        may_be_stored: Callable[[], bool],
        ends_by_cancel: bool,
    ) -> Result:
        """Awaits a write. Only the cancellation by a revoke lets one finish that was sent."""
        was_ended = self.ended.is_set()
        try:
            return await finish()
        except asyncio.CancelledError:
            if not may_be_stored():
                raise
            if ends_by_cancel and self.ended.is_set() and not was_ended:
                await self._finish_after_revoke(finish)
            else:
                self.lose("a write was cancelled after it was sent", warn=True)
            raise

    async def _finish_append(self, future: asyncio.Future[Committed]) -> Committed:
        committed = await asyncio.shield(future)
        await self._await_table(committed.next_offset)
        return committed

    async def _finish_txn(self, write: Write) -> list[Entry]:
        ends: list[asyncio.Future[Any]] = [write.task, self.when_lost]
        await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
        if not write.task.done():
            raise write.attempts.outcome(self._fenced())
        try:
            entries = write.task.result()
        except ConflictError as error:
            if write.is_fenced_by(error):
                self.lose("a txn was fenced", warn=True)
                raise self._fenced() from None
            await self._await_table(number_of(error, "log_end"))
            if self._refuses_writes():
                # A conflict would send the function back to the same old rows.
                raise self._fenced() from None
            raise
        except QuorumError as error:
            if not isinstance(error, RefusedError) or error.reason == "TOPIC_REPLACED":
                self.lose(f"a txn has failed: {error}", warn=True)
            raise
        await self._await_table(entries[-1].offset + 1)
        return entries

    async def _await_table(self, offset: int) -> None:
        """The table needs a leader as the write did, so it gets the append timeout too."""
        seconds = self.txns.timeout
        try:
            async with asyncio.timeout(seconds):
                await self._reach(offset, self._refuses_writes)
        except TimeoutError:
            self.lose(f"its table has lacked an append for {seconds:g} s", warn=True)

    async def _finish_after_revoke(self, finish: Callable[[], Awaitable[object]]) -> None:
        try:
            # An unknown outcome itself ends all later writes.
            with contextlib.suppress(QuorumError):
                await finish()
        except asyncio.CancelledError:
            self.lose("a write was cancelled after a revoke")
            raise

    async def _reach(self, offset: int, gives_up: Callable[[], bool]) -> None:
        """Waits until the rows have all records below the offset."""
        while self.replica is not None and not self.replica.has(offset) and not gives_up():
            with Overdue(self.replica.feed.suspect):
                await self.replica.changed()


class ShardBase:
    """The part of a shard that needs no wait.

    Attributes:
        topic, partition: The partition that the member owns.
        token: Rises with each grant of the partition. Give it to other systems as a fencing token.
        leader_epoch: Tokens can repeat after a recovery from a lost majority, so other systems
            should compare the pair (leader_epoch, token).
    """

    def __init__(self, core: ShardCore) -> None:
        self._core = core
        self.topic = core.topic
        self.partition = core.grant.partition
        self.token = core.grant.token
        self.leader_epoch = core.grant.leader_epoch

    @property
    def active(self) -> bool:
        """Whether the member may still act for the partition. This reads the clock, so it is right
        even just after a pause of the process. Check it before each effect outside the log."""
        return self._core.is_active()
