"""The tail of many partitions behind both interfaces."""

import asyncio
import collections
import contextlib
import copy
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import TypeAlias

from ._cursor import Cursor
from ._errors import QuorumError, closed
from ._feeds import Feed, Feeds
from ._nodes import Nodes
from ._tail import Inbox, TailBase
from ._values import Event, Position, Record, Start, Topic, naming

Starts: TypeAlias = Iterable[int] | Mapping[int, Start]
_Describe: TypeAlias = Callable[[str], Awaitable[Topic]]

_DESCRIBE_SECONDS = 4.0


class _Part(TailBase):
    """One partition, which follows the rules of a single tail."""

    def __init__(self, topic: str, partition: int, start: Start, follow: bool) -> None:
        self.partition = partition
        self.cursor = Cursor(topic, partition, start, follow)
        self.inbox = Inbox()
        self.feed: Feed | None = None
        self.started = False
        name = f"{topic}:{partition}"
        super().__init__(self.inbox, name, self.cursor.position, start == "earliest")


class ManyCore:
    """One thread at a time may call `take`, `is_over` and `position`. All else runs in the loop."""

    def __init__(
        self, nodes: Nodes, topic: str, follow: bool, stale_ok: bool, timeout: float
    ) -> None:
        self.topic = topic
        self._follow = follow
        self._stale_ok = stale_ok
        self._feeds = Feeds(nodes, timeout)
        self._parts: dict[int, _Part] = {}
        self._running: set[_Part] = set()
        # A part enters after it has got its news, and may be here twice.
        self._readable: collections.deque[_Part] = collections.deque()
        # Parts that have failed in `take`. Only the loop may remove their feeds.
        self._failed: collections.deque[_Part] = collections.deque()
        self._changed = asyncio.Event()
        self._error: QuorumError | None = None
        self._stopped = False

    async def add(self, starts: Starts) -> None:
        """Waits until the starts are fixed. A partition that fails reports that in `take`."""
        if self._stopped:
            raise self._error or closed("tail")
        named: Mapping[int, Start]
        with naming("partitions"):
            named = starts if isinstance(starts, Mapping) else dict.fromkeys(starts, "earliest")
            parts = [_Part(self.topic, one, start, self._follow) for one, start in named.items()]
        await self.remove(named)
        for part in parts:
            self._start(part)
        for part in parts:
            while not part.started and part in self._running:
                await self._wait()

    async def add_all(self, describe: _Describe) -> None:
        """Like `add`, for the whole topic. A tail that follows also gets each later partition."""
        topic = await describe(self.topic)
        await self.add(range(topic.partitions))
        if self._follow and not self._stopped:
            self._feeds.spawn(self._follow_growth(describe, topic))

    async def remove(self, partitions: Iterable[int]) -> None:
        for partition in partitions:
            if partition in self._parts:
                self._drop(self._parts[partition])
        self._changed.set()

    def stop(self, error: QuorumError | None = None) -> list[asyncio.Task[None]]:
        if not self._stopped:
            self._error, self._stopped = error, True
        self._running.clear()
        self._changed.set()
        return self._feeds.close()

    async def fill(self, seconds: float | None = None) -> None:
        """Waits for news."""
        while self._failed:
            self._drop(self._failed.popleft())
        if not self._readable and not self.is_over():
            try:
                async with asyncio.timeout(seconds):
                    await self._wait()
            except TimeoutError:
                return

    def take_record(self) -> tuple[int, Record] | None:
        return self._take(_Part._take_record)

    def take_event(self) -> tuple[int, Event] | None:
        return self._take(_Part._take_event)

    def is_over(self) -> bool:
        """Whether no event will come. Raises if the client was closed."""
        if self._error is not None:
            raise copy.copy(self._error)
        return self._stopped or not (self._follow or self._running or self._readable)

    def position(self, partition: int) -> Position | None:
        part = self._parts[partition]
        part._settle()
        return part.position

    def _take[Taken](self, take: Callable[[_Part], Taken | None]) -> tuple[int, Taken] | None:
        while self._readable and not self._stopped:
            part = self._readable[0]
            try:
                if (taken := take(part)) is not None:
                    return part.partition, taken
                part._is_over()
            except QuorumError as error:
                part._closed = True
                self._failed.append(part)
                error.metadata["partition"] = str(part.partition)
                raise
            self._readable.popleft()
        return None

    async def _follow_growth(self, describe: _Describe, first: Topic) -> None:
        while True:
            await asyncio.sleep(_DESCRIBE_SECONDS)
            # The partitions report an error that lasts, and a topic that was replaced.
            with contextlib.suppress(QuorumError):
                topic = await describe(self.topic)
                if topic.topic_id != first.topic_id:
                    return
                for partition in range(first.partitions, topic.partitions):
                    if partition not in self._parts:
                        self._start(_Part(self.topic, partition, "earliest", follow=True))

    def _start(self, part: _Part) -> None:
        def on_events(events: list[Event | Position]) -> None:
            part.inbox.pending += events
            self._notify(part)

        def on_end(error: QuorumError | None) -> None:
            part.inbox.error = error
            part.inbox.ended = True
            self._notify(part)
            self._running.discard(part)

        part.cursor.stale_ok = self._stale_ok
        part.feed = Feed(part.cursor, on_events, on_end)
        self._parts[part.partition] = part
        self._running.add(part)
        self._feeds.add(part.feed)

    def _drop(self, part: _Part) -> None:
        part._closed = True
        self._running.discard(part)
        if part.feed is not None:
            self._feeds.remove(part.feed)

    def _notify(self, part: _Part) -> None:
        part.started = True
        self._readable.append(part)
        self._feeds.wanted.clear()
        self._changed.set()

    async def _wait(self) -> None:
        self._changed.clear()
        self._feeds.wanted.set()
        await self._changed.wait()


class TailManyBase:
    """The part of a tail of many partitions that needs no wait."""

    def __init__(self, core: ManyCore) -> None:
        self._core = core

    def position(self, partition: int) -> Position | None:
        """As `Tail.position`. It stays after the partition has ended, failed or was removed."""
        return self._core.position(partition)
