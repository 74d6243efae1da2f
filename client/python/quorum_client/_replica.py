"""The rows of a partition that a member owns, or will own next."""

import asyncio
import contextlib
import copy
from collections.abc import Callable, Iterator

from ._cursor import Cursor
from ._errors import QuorumError
from ._feeds import Feed, Feeds
from ._rows import Rows
from ._values import Event, Position


class Replica:
    def __init__(
        self,
        feeds: Feeds,
        topic: str,
        partition: int,
        rows: Rows,
        on_progress: Callable[[int, QuorumError | None], None],
        delay: float,
    ) -> None:
        """Begins to read after `delay` seconds."""
        self._feeds = feeds
        self._partition = partition
        self._on_progress = on_progress
        self._changed = asyncio.Event()
        self._rows = rows
        self._error: QuorumError | None = None
        self._collectors: dict[int, dict[bytes, None]] = {}
        cursor = Cursor(topic, partition, rows.position, follow=True, by_batch=True)
        self.feed = Feed(cursor, self._apply, self._end)
        # Runs while the member has no use for the rows.
        self.expiry: asyncio.TimerHandle | None = None
        self._start: asyncio.TimerHandle | None = None
        if delay > 0:
            self._start = asyncio.get_running_loop().call_later(delay, feeds.add, self.feed)
        else:
            feeds.add(self.feed)

    def rows(self) -> Rows:
        """Raises if the rows cannot be trusted. Any thread may call this."""
        if self._error is not None:
            raise copy.copy(self._error)
        return self._rows

    def has(self, offset: int) -> bool:
        """Only a live feed proves that no recovery has taken back what the rows hold."""
        return self.feed.live and self._rows.position.offset >= offset

    async def changed(self) -> None:
        await self._changed.wait()

    def wake(self) -> None:
        self._changed.set()
        self._changed.clear()

    @contextlib.contextmanager
    def collecting(self) -> Iterator[dict[bytes, None]]:
        """The result has all keys at first, and gets each key that changes."""
        keys = dict.fromkeys(self._rows.state().rows)
        self._collectors[id(keys)] = keys
        self._rows.on_change = self._collect
        try:
            yield keys
        finally:
            del self._collectors[id(keys)]

    def close(self) -> None:
        self._feeds.remove(self.feed)
        for timer in (self._start, self.expiry):
            if timer is not None:
                timer.cancel()

    def _collect(self, key: bytes, value: bytes | None) -> None:
        for keys in self._collectors.values():
            keys[key] = None

    def _end(self, error: QuorumError | None) -> None:
        self._error = error
        self._on_progress(self._partition, error)

    def _apply(self, events: list[Event | Position]) -> None:
        try:
            for event in events:
                self._rows.apply(event)
        except QuorumError as error:
            self._end(error)
            return
        self.wake()
        self._on_progress(self._partition, None)
