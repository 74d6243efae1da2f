"""A member of a group: it runs one function for each partition that it is granted.

A grant that has ended stays among the claims until its `release` is sent. Without the claim, a new
coordinator would wait a whole timeout for the partition's owner.
"""

import asyncio
import collections
import contextlib
import functools
import inspect
import logging
import os
import secrets
import socket
import time
from collections.abc import Callable, Coroutine, Iterable
from dataclasses import dataclass
from typing import Any, TypeAlias

import grpc

from ._attempts import ENDLESS_SECONDS
from ._barrier import Barrier
from ._commit import Committer
from ._errors import QuorumError, RefusedError
from ._feeds import Feeds
from ._gatherer import Gatherer
from ._key_leaders import KeyLeaders
from ._lane import Granted
from ._nodes import Nodes
from ._pauses import RestartBackoff
from ._producer import BATCH_BYTES, ProducerCore
from ._replica import Replica
from ._rows import Rows, check_bytes_max
from ._session import Session
from ._shard import Lease, ShardCore
from ._shard_txn import Txns
from ._stalls import Stalls, Unowned
from ._tasks import spawn
from ._v1.lead_pb2 import Holding, LeadRequest, LeadResponse
from ._values import OnError, Position, TableState, check_flag, check_text, check_timeout

# Runs the user's function, and returns what it has raised.
Work: TypeAlias = Callable[[ShardCore], Coroutine[Any, Any, BaseException | None]]

_LOG = logging.getLogger("quorum_client")
_SHARD_BUFFER_BYTES = 4 << 20
# Rows outlive their use by this time, because a grant or a standby of the partition often follows.
_LINGER_SECONDS = 5.0
_ADDRESS_BYTES_MAX = 1024
# A table that fails for one of these reasons cannot be read again, and neither can the others.
_OF_WHOLE_TOPIC = {
    "ACCESS_DENIED",
    "INCONSISTENT_CLUSTER_ID",
    "RESTORING",
    "TOPIC_REPLACED",
    "UNAUTHENTICATED",
    "UNKNOWN_TOPIC_OR_PARTITION",
}


def _concerns_whole_topic(error: QuorumError) -> bool:
    return error.reason in _OF_WHOLE_TOPIC or error.code is grpc.StatusCode.UNIMPLEMENTED


def check_on_error(on_error: OnError | None) -> None:
    if on_error is not None and (not callable(on_error) or inspect.iscoroutinefunction(on_error)):
        raise TypeError("on_error must be a plain function")


def member_id(given: str | None) -> str:
    # The module `random` would give the same numbers to all copies that seed it.
    unique = f"{socket.gethostname()[:200]}-{os.getpid()}-{secrets.token_hex(3)}"
    return check_text("member", unique if given is None else given)


@dataclass(frozen=True)
class LeadOptions:
    topic: str
    name: str
    member: str | None
    address: str
    table: bool
    table_bytes_max: int
    append_timeout: float | None
    restart_on_error: bool
    leave_on_hang: bool
    on_error: OnError | None

    def __post_init__(self) -> None:
        check_bytes_max("table_bytes_max", self.table_bytes_max)
        if self.append_timeout is not None:
            check_timeout(self.append_timeout, "append_timeout")
        for flag in ("table", "restart_on_error", "leave_on_hang"):
            check_flag(flag, getattr(self, flag))
        check_on_error(self.on_error)

    def join(self) -> LeadRequest.Join:
        return LeadRequest.Join(
            topic=check_text("topic", self.topic),
            name=check_text("name", self.name),
            member=member_id(self.member),
            instance=1 + secrets.randbelow(2**64 - 1),
            address=check_text("address", self.address, 0, _ADDRESS_BYTES_MAX),
        )


def _is_of_quorum(error: BaseException) -> bool:
    if isinstance(error, BaseExceptionGroup):
        return all(map(_is_of_quorum, error.exceptions))
    return isinstance(error, QuorumError)


class Member:
    def __init__(self, nodes: Nodes, options: LeadOptions, work: Work, timeout: float) -> None:
        self._nodes = nodes
        self._join = options.join()
        self._options = options
        self._work = work
        self._timeout = timeout
        self._session = Session(nodes, self, timeout)
        self._feeds = Feeds(nodes, ENDLESS_SECONDS, worked=True)
        self._gatherer = Gatherer(nodes)
        # One for each partition, so that the writes to one without a leader delay no others.
        self._committers: dict[int, Committer] = collections.defaultdict(
            functools.partial(Committer, nodes, timeout, KeyLeaders(nodes, options.topic))
        )
        self._append_timeout = options.append_timeout or ENDLESS_SECONDS
        self._topic_id: int | None = None
        self._shards: dict[int, ShardCore] = {}
        # One task for each grant. It outlives the grant while the function runs.
        self._tasks: set[asyncio.Task[None]] = set()
        # The call of the function that runs for each partition.
        self._calls: dict[int, asyncio.Task[BaseException | None]] = {}
        self._pauses = RestartBackoff()
        # The group's `lead.timeout.ms`, in seconds.
        self.group_timeout = ENDLESS_SECONDS
        # The member stays out of the group while this has a call, and until it has left.
        self._hung: set[asyncio.Task[BaseException | None]] = set()
        self._replicas: dict[int, Replica] = {}
        self._standby: set[int] = set()
        self._unready: set[int] = set()
        # These wait for the next `_report`.
        self._ready: set[int] = set()
        self._finished: set[ShardCore] = set()
        self._lease = Lease()
        self._lease_timer: asyncio.TimerHandle | None = None
        self._leaving = asyncio.Event()
        self._over = asyncio.Event()
        # True if `run` cannot return an error.
        self._cancelled = False
        self._error: BaseException | None = None

    async def run(self) -> BaseException | None:
        """Returns the error that has ended the member, after all its functions have returned. A
        cancellation makes it leave, and a second one stops it at once."""
        session = spawn(self._run_session())
        try:
            try:
                await self._leaving.wait()
            except asyncio.CancelledError:
                self._cancelled = True
                raise
            finally:
                self.leave()
                # The client's timeout must not cut short a function that the group still waits for.
                if self._calls:
                    await asyncio.wait(list(self._calls.values()), timeout=self.group_timeout)
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(self._timeout):
                        await self._over.wait()
        finally:
            self.stop()
            try:
                # The heartbeats go on, so that no successor starts while a function still runs.
                if self._tasks:
                    await asyncio.wait(list(self._tasks))
            finally:
                session.cancel()
                self._session.close()
                for partition in list(self._replicas):
                    self._drop_replica(partition)
                await asyncio.wait([session, *self._feeds.close(), *self._gatherer.close()])
        return self._error

    @property
    def name(self) -> str:
        return f"lead {self._join.topic} in group {self._join.name}"

    @property
    def shards(self) -> list[ShardCore]:
        return list(self._shards.values())

    def stalls(self) -> Stalls:
        topic, stalls = self._join.topic, self._feeds.stalls()
        for shard in self._shards.values():
            stalls |= shard.stalls()
        if self.has_left():
            return stalls
        if self._session.stall is not None:
            stalls[self._session] = f"the coordinator at {topic}:0: {self._session.stall}"
        if (unowned := self._session.unowned) is not None:
            key = Unowned(unowned.partition, unowned.duration.ToNanoseconds() / 1e9)
            reason = unowned.reason and f": {unowned.reason}"
            stalls[key] = f"{topic}:{key.partition}: the partition stays unowned{reason}"
        return stalls

    def leave(self) -> None:
        if not self._leaving.is_set():
            self._leaving.set()
            self._session.send(LeadRequest(leave=LeadRequest.Leave()))
            if not self._lease.holds():
                self._on_lease_over()
            self._stop_if_done()

    def stop(self, error: BaseException | None = None) -> list[asyncio.Task[None]]:
        """Ends all grants. Returns no task, because a function itself may close the client."""
        if not self._over.is_set():
            self._error = self._error or error
        self._leaving.set()
        self._over.set()
        if self._lease_timer is not None:
            self._lease_timer.cancel()
        for shard in self._shards.values():
            shard.lose("the member has stopped")
        return []

    async def _run_session(self) -> None:
        try:
            while True:
                await self._session.run()
                if not self._leaving.is_set():
                    await self._await_hung_calls()
                if self._leaving.is_set():
                    return
        except Exception as error:
            self.stop(error)
        finally:
            self.stop()

    async def _await_hung_calls(self) -> None:
        """Waits outside the group until no function hangs."""
        self._session.close()
        self._keep_only([])
        while running := [call for call in self._hung if not call.done()]:
            await asyncio.wait(running)
        self._hung.clear()

    def _stop_if_done(self) -> None:
        """A member that leaves needs no coordinator once its shards have ended."""
        if self._leaving.is_set() and not self._session.is_joined():
            if self._finished.issuperset(self._shards.values()):
                self.stop()

    # --- the session's listener ---

    def join_request(self) -> LeadRequest.Join:
        claims = [shard.holding() for shard in self._shards.values()]
        join = LeadRequest.Join(topic_id=self._topic_id, claims=claims)
        join.MergeFrom(self._join)
        return join

    def has_left(self) -> bool:
        return self._leaving.is_set() or bool(self._hung)

    def on_disconnected(self) -> None:
        self._stop_if_done()

    def on_lease(self, until: float) -> None:
        if self._over.is_set():
            return
        if not self._lease.holds():
            # The timer is late after a pause. This also wakes the shards that wait for a lease.
            self._on_lease_over()
        self._lease.until = until
        if self._lease_timer is not None:
            self._lease_timer.cancel()
        seconds = until - time.monotonic()
        self._lease_timer = asyncio.get_running_loop().call_later(seconds, self._on_lease_over)

    def on_message(self, message: LeadResponse) -> None:
        if message.HasField("joined"):
            self._on_joined(message.joined)
        elif message.HasField("standby") and not self._over.is_set():
            self._on_standby(message.standby.add, message.standby.remove)
        for grant in message.grant.partitions:
            self._on_grant(grant)
        for shard in self._named(message.revoke.partitions):
            shard.end("the coordinator has revoked it")
        for shard in self._named(message.lost.partitions):
            self._lose(shard, "the coordinator has taken it")

    def _on_joined(self, joined: LeadResponse.Joined) -> None:
        self._topic_id = joined.topic_id or None
        self.group_timeout = joined.timeout.ToNanoseconds() / 1e9
        self._keep_only(self._named(joined.claims))
        if self.has_left():
            self._session.send(LeadRequest(leave=LeadRequest.Leave()))
        self._report()

    def _keep_only(self, claims: list[ShardCore]) -> None:
        for shard in set(self._shards.values()).difference(claims):
            self._lose(shard, "the coordinator has not confirmed it after a new join")
        self._on_standby([], list(self._standby))

    def _on_standby(self, add: Iterable[int], remove: Iterable[int]) -> None:
        for partition in remove:
            self._forget_standby(partition)
            self._review(partition)
        for partition in add:
            self._standby.add(partition)
            self._unready.add(partition)
            self._review(partition)
            self._on_progress(partition, None)

    def _on_lease_over(self) -> None:
        if any(shard.work and not shard.ended.is_set() for shard in self._shards.values()):
            _LOG.warning("%s: the lease expired, so all shards are lost", self._join.topic)
        for shard in self._shards.values():
            if shard.work is not None or self._leaving.is_set():
                shard.lose("the lease has expired")
            else:
                shard.wake()

    def _named(self, holdings: Iterable[Holding]) -> list[ShardCore]:
        found = ((self._shards.get(held.partition), held.token) for held in holdings)
        return [shard for shard, token in found if shard and shard.grant.token == token]

    # --- grants ---

    def _on_grant(self, grant: LeadResponse.Grant.Partition) -> None:
        if self._over.is_set():
            return
        partition = grant.partition
        if partition in self._shards:
            self._lose(self._shards[partition], "a newer grant has replaced it")
        self._forget_standby(partition)
        replica = self._use_replica(partition)
        topic = self._join.topic
        barrier = Barrier(self._nodes, topic, partition)
        txns = Txns(self._committers[partition], topic, self._topic_id, grant, self._append_timeout)
        shard = ShardCore(txns, replica, self._lease, barrier, self._timeout, self._make_producer)
        self._shards[partition] = shard
        self._tasks.add(task := spawn(self._own(shard)))
        task.add_done_callback(self._tasks.discard)

    def _make_producer(self, shard: ShardCore) -> ProducerCore:
        grant, topic = shard.grant, self._join.topic
        on_end = functools.partial(self._on_append_failed, shard)
        granted = Granted(grant.producer_id, grant.producer_epoch, self._gatherer, on_end)
        return ProducerCore(
            self._nodes,
            asyncio.get_running_loop(),
            self._join.name,
            self._append_timeout,
            _SHARD_BUFFER_BYTES,
            BATCH_BYTES,
            {topic: self._topic_id} if self._topic_id else None,
            granted,
        )

    def _on_append_failed(self, shard: ShardCore, error: QuorumError, awaited: bool) -> None:
        """The function may never see the error, and the next grant may fail in the same way."""
        shard.failure, partition = error, shard.grant.partition
        is_usual = error.reason == "PRODUCER_FENCED" or (
            awaited and not isinstance(error, RefusedError)
        )
        shard.end(f"an append has failed: {error}", warn=is_usual)
        # A revoke may have ended the shard already, while a write waits for the table.
        shard.wake()
        if not is_usual:
            pause = self._pauses.note_failure(partition)
            _LOG.error("a failed append has ended the shard %s:%d; restarting in %g s: %s",
                       self._join.topic, partition, pause, error)
            self._notify(partition, error)

    async def _own(self, shard: ShardCore) -> None:
        partition = shard.grant.partition
        try:
            if partition in self._calls:
                await shard.wait(self._calls[partition])
            if pause := self._pauses.left(partition):
                await shard.wait(seconds=pause)
            if await shard.may_begin():
                await self._call(shard)
            await shard.wait()
            await shard.finish_sends()
        finally:
            shard.lose("the member has stopped")
        self._release(shard)

    async def _call(self, shard: ShardCore) -> None:
        partition = shard.grant.partition
        work = shard.work = self._calls[partition] = spawn(self._work(shard))
        # The next grant waits for this call, and must find its pause. So this comes first.
        work.add_done_callback(lambda _: self._on_returned(shard, work))
        await shard.wait(work)
        await asyncio.wait([work], timeout=self.group_timeout)
        if not work.done():
            self._on_hang(shard, work)
            await asyncio.wait([work])

    def _on_returned(self, shard: ShardCore, work: asyncio.Task[BaseException | None]) -> None:
        del self._calls[shard.grant.partition]
        if (error := None if work.cancelled() else work.result()) is None:
            return
        # An append that fails because the grant is over is no fault of the function.
        if shard.is_active() or not _is_of_quorum(error):
            self._fail(shard.grant.partition, error, isinstance(error, Exception))
        shard.end("its function has failed")

    def _on_hang(self, shard: ShardCore, work: asyncio.Task[BaseException | None]) -> None:
        partition = shard.grant.partition
        error = TimeoutError(
            f"the function for {shard.topic}:{partition} still runs {self.group_timeout:g} s "
            "after the end of its shard; it must return when its shard ends"
        )
        leaves = self._options.leave_on_hang
        _LOG.error("%s%s", error, "; this member leaves the group until then" if leaves else "")
        if leaves:
            if not self.has_left():
                self._session.send(LeadRequest(leave=LeadRequest.Leave()))
            self._hung.add(work)
            shard.lose("its function hangs")
            self._release(shard)
        self._notify(partition, error)

    def _fail(self, partition: int, error: BaseException, may_restart: bool) -> None:
        """The function or the table of a partition has failed."""
        pause = self._pauses.note_failure(partition)
        if may_restart and self._options.restart_on_error:
            _LOG.error("%s:%d failed; restarting in %g s", self._join.topic, partition,
                       pause, exc_info=error)
            self._notify(partition, error)
            return
        if self._error is None and not self._cancelled:
            self._error = error
        else:
            _LOG.error("%s:%d has failed", self._join.topic, partition, exc_info=error)
        self.leave()

    def _notify(self, partition: int, error: BaseException) -> None:
        try:
            if self._options.on_error is not None:
                self._options.on_error(partition, error)
        except BaseException as bug:
            self._fail(partition, bug, may_restart=False)

    def _release(self, shard: ShardCore) -> None:
        self._report_soon()
        self._finished.add(shard)
        self._stop_if_done()

    def _lose(self, shard: ShardCore, cause: str) -> None:
        del self._shards[shard.grant.partition]
        shard.lose(cause, warn=True)
        self._review(shard.grant.partition)

    def _report_soon(self) -> None:
        if not self._ready and not self._finished:
            asyncio.get_running_loop().call_soon(self._report)

    def _report(self) -> None:
        """Sends one `ready` and one `release` for all that have gathered."""
        ready, self._ready = sorted(self._ready & self._standby), set()
        if ready:
            self._session.send(LeadRequest(ready=LeadRequest.Ready(partitions=ready)))
        done = [one for one in self._finished if self._shards.get(one.grant.partition) is one]
        release = LeadRequest.Release(partitions=[shard.holding() for shard in done])
        if not done or self._session.send(LeadRequest(release=release)):
            self._finished.clear()
            for shard in done:
                self._lose(shard, "it was released")

    # --- rows ---

    def _forget_standby(self, partition: int) -> None:
        self._standby.discard(partition)
        self._unready.discard(partition)

    def _use_replica(self, partition: int) -> Replica | None:
        replica = self._replicas.get(partition)
        if replica is None and self._options.table:
            empty = TableState({}, Position(0, None, self._topic_id))
            rows = Rows(empty, None, self._options.table_bytes_max)
            delay = self._pauses.left(partition)
            replica = Replica(
                self._feeds, self._join.topic, partition, rows, self._on_progress, delay
            )
            self._replicas[partition] = replica
        if replica is not None and replica.expiry is not None:
            replica.expiry.cancel()
            replica.expiry = None
        return replica

    def _review(self, partition: int) -> None:
        """Keeps the rows of a partition while they are of use."""
        replica = self._replicas.get(partition)
        if self._over.is_set():
            return
        if partition in self._standby or partition in self._shards:
            self._use_replica(partition)
        elif replica is not None and replica.expiry is None:
            loop = asyncio.get_running_loop()
            replica.expiry = loop.call_later(_LINGER_SECONDS, self._drop_replica, partition)

    def _drop_replica(self, partition: int) -> None:
        self._replicas.pop(partition).close()

    def _on_progress(self, partition: int, error: QuorumError | None) -> None:
        replica = self._replicas.get(partition)
        if error is not None and (_concerns_whole_topic(error) or self._nodes.closed):
            self.stop(error)
        elif error is not None:
            # After RECORDS_LOST, the rows hold records that a recovery has given up.
            if not (recovered := error.reason == "RECORDS_LOST"):
                self._fail(partition, error, may_restart=True)
            if partition in self._shards:
                self._shards[partition].lose(f"its table has failed: {error}", warn=recovered)
            self._drop_replica(partition)
            self._review(partition)
        elif partition in self._unready and (replica is None or replica.feed.caught_up):
            self._unready.remove(partition)
            self._report_soon()
            self._ready.add(partition)
