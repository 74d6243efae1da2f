"""What a member keeps of one partition: its rows, and its grant."""

import asyncio
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass

import grpc

from ._cursor import Cursor
from ._errors import FencedError, QuorumError
from ._feeds import Feed, Feeds
from ._producer import ProducerCore
from ._table import Rows, TableView
from ._v1 import lead_pb2
from ._values import Committed, Event, NewRecord, Position, TableState

# A shard is given up if its table does not show a committed append within this time.
_TABLE_LAG_SECONDS = 30.0


class Replica:
    """The rows of a partition that the member owns, or will own next."""

    def __init__(
        self,
        feeds: Feeds,
        topic: str,
        partition: int,
        topic_id: int | None,
        on_news: Callable[[int, QuorumError | None], None],
    ) -> None:
        self._feeds = feeds
        self._partition = partition
        self._on_news = on_news
        self._changed = asyncio.Event()
        self._rows = Rows(TableState({}, Position(0, None, topic_id)), None)
        cursor = Cursor(topic, partition, self._rows.position, follow=True)
        self.feed = Feed(cursor, self._apply, lambda error: on_news(partition, error))
        # Runs while the member has no use for the rows.
        self.expiry: asyncio.TimerHandle | None = None
        feeds.add(self.feed)

    def rows(self) -> Rows:
        return self._rows

    def has(self, offset: int) -> bool:
        """Only a live feed proves that no recovery has taken back what the rows hold."""
        return self.feed.live and self._rows.position.offset >= offset

    async def changed(self) -> None:
        await self._changed.wait()

    def wake(self) -> None:
        self._changed.set()
        self._changed.clear()

    def close(self) -> None:
        self._feeds.remove(self.feed)
        if self.expiry is not None:
            self.expiry.cancel()

    def _apply(self, events: list[Event | Position]) -> None:
        try:
            for event in events:
                self._rows.apply(event)
        except QuorumError as error:
            self._on_news(self._partition, error)
            return
        self.wake()
        self._on_news(self._partition, None)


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
        topic: str,
        grant: lead_pb2.LeadResponse.Grant.Partition,
        replica: Replica | None,
        lease: Lease,
        make_producer: Callable[["ShardCore"], ProducerCore],
    ) -> None:
        self.topic = topic
        self.grant = grant
        self.replica = replica
        self._lease = lease
        # The user's function, from its start.
        self.work: asyncio.Task[BaseException | None] | None = None
        self.ended = threading.Event()
        self._lost = False
        self._changed = asyncio.Event()
        self.producer = make_producer(self)

    def holding(self) -> lead_pb2.Holding:
        grant = self.grant
        return lead_pb2.Holding(
            partition=grant.partition, token=grant.token, leader_epoch=grant.leader_epoch
        )

    def end(self) -> None:
        """Stops the function. Its appends go on, because only the log can judge them."""
        if not self.ended.is_set():
            self.ended.set()
            self.wake()
            if self.replica is not None:
                self.replica.wake()
            if self.work is not None:
                self.work.cancel()

    def lose(self) -> None:
        """Also refuses the appends that were not sent yet."""
        self._lost = True
        self.end()
        if self.replica is not None:
            self.replica.wake()
        text = f"this member no longer owns {self.topic}:{self.grant.partition}"
        code = grpc.StatusCode.FAILED_PRECONDITION
        self.producer.refuse(FencedError(text, code, "PRODUCER_FENCED"))

    def is_active(self) -> bool:
        return not self.ended.is_set() and self._lease.holds()

    def wake(self) -> None:
        self._changed.set()
        self._changed.clear()

    async def may_begin(self) -> bool:
        """Waits for the records of earlier owners, and for a lease."""
        await self._reach(self.grant.data_end, self.ended.is_set)
        while not self.ended.is_set() and not self._lease.holds():
            await self._changed.wait()
        return not self.ended.is_set()

    async def wait(self) -> None:
        while not self.ended.is_set():
            await self._changed.wait()

    async def append(self, records: list[NewRecord]) -> Committed:
        future: asyncio.Future[Committed] = asyncio.get_running_loop().create_future()
        partition = self.grant.partition
        append = self.producer.prepare(self.topic, partition, records, None, future, awaited=True)
        if not self.producer.offer(append):
            await self.producer.admit(append)
        committed = await future
        # A revoked shard may still append, so it must not decide again from rows without this one.
        try:
            async with asyncio.timeout(_TABLE_LAG_SECONDS):
                await self._reach(committed.next_offset, lambda: self._lost)
        except TimeoutError:
            self.lose()
        return committed

    async def _reach(self, offset: int, gives_up: Callable[[], bool]) -> None:
        """Waits until the rows have all records below the offset."""
        while self.replica is not None and not self.replica.has(offset) and not gives_up():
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
    def table(self) -> TableView:
        """The last value of each key. It has all records of earlier owners, and follows the log."""
        if self._core.replica is None:
            raise RuntimeError("the shard has no table, because lead was called with table=False")
        return TableView(self._core.replica)

    @property
    def active(self) -> bool:
        """Whether the member may still act for the partition. This reads the clock, so it is right
        even just after a pause of the process. Check it before each effect outside the log."""
        return self._core.is_active()
