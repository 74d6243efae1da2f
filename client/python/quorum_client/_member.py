"""A member of a group: it runs one function for each partition that it is granted.

A grant that has ended stays among the claims until its `release` is sent. Without the claim, a new
coordinator would wait a whole timeout for the partition's owner.
"""

import asyncio
import contextlib
import logging
import os
import secrets
import socket
import time
from collections.abc import Callable, Coroutine, Iterable
from dataclasses import dataclass
from typing import Any, TypeAlias

from ._errors import QuorumError
from ._feeds import Feeds
from ._gatherer import Gatherer
from ._lane import Granted
from ._nodes import Nodes
from ._producer import BATCH_BYTES, ProducerCore
from ._session import Session
from ._shard import Lease, Replica, ShardCore
from ._table import ENDLESS_SECONDS
from ._v1.lead_pb2 import Holding, LeadRequest, LeadResponse
from ._values import check_text

# Runs the user's function, and returns what it has raised.
Work: TypeAlias = Callable[[ShardCore], Coroutine[Any, Any, BaseException | None]]

_LOG = logging.getLogger("quorum_client")
_SHARD_BUFFER_BYTES = 4 << 20
# Rows outlive their use by this time, because a grant or a standby of the partition often follows.
_LINGER_SECONDS = 5.0
_ADDRESS_BYTES_MAX = 1024


@dataclass(frozen=True)
class LeadOptions:
    topic: str
    name: str
    member: str | None
    address: str
    table: bool

    def join(self) -> LeadRequest.Join:
        if not isinstance(self.address, str):
            raise TypeError(f"address must be a str, not {type(self.address).__name__}")
        if len(self.address.encode()) > _ADDRESS_BYTES_MAX:
            raise ValueError(f"address must have at most {_ADDRESS_BYTES_MAX} bytes")
        # The module `random` would give the same numbers to all copies that seed it.
        unique = f"{socket.gethostname()[:200]}-{os.getpid()}-{secrets.token_hex(3)}"
        return LeadRequest.Join(
            topic=check_text("topic", self.topic),
            name=check_text("name", self.name),
            member=check_text("member", unique if self.member is None else self.member),
            instance=1 + secrets.randbelow(2**64 - 1),
            address=self.address,
        )


def _is_of_quorum(error: BaseException) -> bool:
    if isinstance(error, BaseExceptionGroup):
        return all(map(_is_of_quorum, error.exceptions))
    return isinstance(error, QuorumError)


class Member:
    def __init__(self, nodes: Nodes, options: LeadOptions, work: Work, timeout: float) -> None:
        self._nodes = nodes
        self._join = options.join()
        self._has_tables = options.table
        self._work = work
        self._timeout = timeout
        self._session = Session(nodes, self, timeout)
        self._feeds = Feeds(nodes, ENDLESS_SECONDS)
        self._gatherer = Gatherer(nodes)
        self._topic_id: int | None = None
        self._shards: dict[int, ShardCore] = {}
        # The newest task of each partition. It begins after the one before it has ended.
        self._tasks: dict[int, asyncio.Task[None]] = {}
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
        talk = asyncio.create_task(self._talk())
        try:
            try:
                await self._leaving.wait()
            except asyncio.CancelledError:
                self._cancelled = True
                raise
            finally:
                self.leave()
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(self._timeout):
                        await self._over.wait()
        finally:
            self.stop()
            try:
                # The heartbeats go on, so that no successor starts while a function still runs.
                if self._tasks:
                    await asyncio.wait(list(self._tasks.values()))
            finally:
                talk.cancel()
                self._session.close()
                for partition in list(self._replicas):
                    self._drop_replica(partition)
                await asyncio.wait([talk, *self._feeds.close(), *self._gatherer.close()])
        return self._error

    def leave(self) -> None:
        if not self._leaving.is_set():
            self._leaving.set()
            if not self._session.send(LeadRequest(leave=LeadRequest.Leave())) and not self._shards:
                self.stop()

    def stop(self, error: BaseException | None = None) -> list[asyncio.Task[None]]:
        """Ends all grants. Returns no task, because a function itself may close the client."""
        if not self._over.is_set():
            self._error = self._error or error
        self._leaving.set()
        self._over.set()
        if self._lease_timer is not None:
            self._lease_timer.cancel()
        for shard in self._shards.values():
            shard.lose()
        return []

    async def _talk(self) -> None:
        try:
            await self._session.run()
        except Exception as error:
            self.stop(error)
        finally:
            self.stop()

    # --- the session's listener ---

    def join_request(self) -> LeadRequest.Join:
        claims = [shard.holding() for shard in self._shards.values()]
        join = LeadRequest.Join(topic_id=self._topic_id, claims=claims)
        join.MergeFrom(self._join)
        return join

    def has_left(self) -> bool:
        return self._leaving.is_set()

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
            shard.end()
        for shard in self._named(message.lost.partitions):
            self._lose(shard)

    def _on_joined(self, joined: LeadResponse.Joined) -> None:
        self._topic_id = joined.topic_id or None
        for shard in set(self._shards.values()).difference(self._named(joined.claims)):
            self._lose(shard)
        self._on_standby([], list(self._standby))
        if self._leaving.is_set():
            self._session.send(LeadRequest(leave=LeadRequest.Leave()))
        self._report()

    def _on_standby(self, add: Iterable[int], remove: Iterable[int]) -> None:
        for partition in remove:
            self._forget_standby(partition)
            self._review(partition)
        for partition in add:
            self._standby.add(partition)
            self._unready.add(partition)
            self._review(partition)
            self._on_news(partition, None)

    def _on_lease_over(self) -> None:
        if any(shard.work and not shard.ended.is_set() for shard in self._shards.values()):
            _LOG.warning("%s: the coordinator is silent, so all shards end", self._join.topic)
        for shard in self._shards.values():
            if shard.work is None:
                shard.wake()
            else:
                shard.end()

    def _named(self, holdings: Iterable[Holding]) -> list[ShardCore]:
        found = ((self._shards.get(held.partition), held.token) for held in holdings)
        return [shard for shard, token in found if shard and shard.grant.token == token]

    # --- grants ---

    def _on_grant(self, grant: LeadResponse.Grant.Partition) -> None:
        if self._over.is_set():
            return
        partition = grant.partition
        if partition in self._shards:
            self._lose(self._shards[partition])
        self._forget_standby(partition)
        replica = self._use_replica(partition)
        shard = ShardCore(self._join.topic, grant, replica, self._lease, self._make_producer)
        self._shards[partition] = shard
        self._tasks[partition] = asyncio.create_task(self._own(shard, self._tasks.get(partition)))

    def _make_producer(self, shard: ShardCore) -> ProducerCore:
        grant, topic = shard.grant, self._join.topic
        granted = Granted(grant.producer_id, grant.producer_epoch, self._gatherer, shard.end)
        return ProducerCore(
            self._nodes,
            asyncio.get_running_loop(),
            self._join.name,
            self._timeout,
            _SHARD_BUFFER_BYTES,
            BATCH_BYTES,
            {topic: self._topic_id} if self._topic_id else None,
            granted,
        )

    async def _own(self, shard: ShardCore, before: asyncio.Task[None] | None) -> None:
        partition = shard.grant.partition
        try:
            if before is not None:
                await asyncio.wait([before])
            if await shard.may_begin():
                await self._call(shard)
            await shard.wait()
        finally:
            shard.lose()
            shard.producer.stop()
            if self._tasks.get(partition) is asyncio.current_task():
                del self._tasks[partition]
        self._report_soon()
        self._finished.add(shard)

    async def _call(self, shard: ShardCore) -> None:
        work = shard.work = asyncio.create_task(self._work(shard))
        await asyncio.wait([work])
        error = None if work.cancelled() else work.result()
        # An append that fails because the grant is over is no fault of the function.
        if error is not None and (shard.is_active() or not _is_of_quorum(error)):
            if self._error is None and not self._cancelled:
                self._error = error
            else:
                _LOG.error("%s:%d has failed", shard.topic, shard.grant.partition, exc_info=error)
            self.leave()
        if error is not None:
            shard.end()

    def _lose(self, shard: ShardCore) -> None:
        del self._shards[shard.grant.partition]
        shard.lose()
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
                self._lose(shard)

    # --- rows ---

    def _forget_standby(self, partition: int) -> None:
        self._standby.discard(partition)
        self._unready.discard(partition)

    def _use_replica(self, partition: int) -> Replica | None:
        replica = self._replicas.get(partition)
        if replica is None and self._has_tables:
            replica = self._replicas[partition] = Replica(
                self._feeds, self._join.topic, partition, self._topic_id, self._on_news
            )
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

    def _on_news(self, partition: int, error: QuorumError | None) -> None:
        replica = self._replicas.get(partition)
        if error is not None and error.reason == "RECORDS_LOST":
            # The rows hold records that a recovery has given up.
            if partition in self._shards:
                self._shards[partition].lose()
            self._drop_replica(partition)
            self._review(partition)
        elif error is not None:
            self.stop(error)
        elif partition in self._unready and (replica is None or replica.feed.caught_up):
            self._unready.remove(partition)
            self._report_soon()
            self._ready.add(partition)
