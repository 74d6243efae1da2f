"""Reads many partitions over TailMany, through failovers.

New feeds go to the stream of the client's present node. So there is one stream, and a second one
only after a node that still serves the others has turned a feed away.
"""

import asyncio
import itertools
import logging
from collections.abc import Callable, Coroutine, Iterable
from dataclasses import dataclass, field
from typing import Any

from grpc import StatusCode

from ._attempts import Attempts, Kind
from ._cursor import Cursor
from ._duplex import Duplex
from ._errors import Failure, QuorumError, RefusedError
from ._link import TAIL_MANY, Link
from ._nodes import Nodes
from ._patience import Patience, is_behind
from ._stalls import Stalls
from ._tasks import spawn
from ._v1.log_pb2 import TailManyRequest, TailManyResponse, TailResponse
from ._values import Event, Position

_LOG = logging.getLogger("quorum_client")

HEARTBEAT_SECONDS = 2
# A stream counts as dead after this many missing heartbeats.
_HEARTBEATS_MISSED = 3
_ADDS_MAX = 1000


@dataclass(eq=False, slots=True)
class Feed:
    """One partition. `on_end` comes last, without an error if the cursor is done."""

    cursor: Cursor
    on_events: Callable[[list[Event | Position]], None]
    on_end: Callable[[QuorumError | None], None]
    # A caller that waits for the first message passes these, so that its timeout runs from now on.
    attempts: Attempts | None = None
    # True once a node that is current has had nothing more to send.
    caught_up: bool = False
    # True while an open stream has accepted the cursor's position.
    live: bool = False
    place: tuple[_Stream, int] | None = None
    # The reason why no records can come now.
    stall: str | None = None

    def suspect(self) -> None:
        """Probes the node, because a caller waits for records that are committed."""
        if self.place is not None:
            self.place[0].duplex.link.suspect()


@dataclass(eq=False, slots=True)
class _Stream:
    duplex: Duplex[TailManyResponse]
    feeds: dict[int, Feed]
    # The feeds for which the node may have more to send. A new feed's first message may be large.
    behind: set[Feed] = field(default_factory=set)


def _is_at_end(message: TailResponse) -> bool:
    if message.HasField("progress"):
        return message.progress.caught_up and not message.progress.HasField("stalled")
    records = message.records
    known = records.HasField("next_offset") and records.HasField("high_watermark")
    return known and records.next_offset >= records.high_watermark


class Feeds:
    def __init__(
        self, nodes: Nodes, timeout: float, worked: bool = False, heartbeat: int | None = None
    ) -> None:
        self._nodes = nodes
        self._heartbeat = heartbeat or HEARTBEAT_SECONDS
        self._worked = worked
        self._timeout = timeout
        self._feeds: set[Feed] = set()
        self._due: list[Feed] = []
        self._streams: dict[Link, _Stream] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self._ids = itertools.count(1)
        # A stream that fails leaves its patience here for the next one.
        self._patience = Patience()
        # The streams are read only while this is set, so that a slow user slows down the nodes.
        self.wanted = asyncio.Event()
        self.wanted.set()

    def add(self, feed: Feed) -> None:
        self._feeds.add(feed)
        self._make_due([feed])

    def remove(self, feed: Feed) -> None:
        self._feeds.discard(feed)
        if feed.place is not None:
            feed.place[0].duplex.send(TailManyRequest(remove=[feed.place[1]]))
        self._unplace(feed)

    def close(self) -> list[asyncio.Task[None]]:
        """Removes all feeds, and returns the tasks that are about to end."""
        self._feeds.clear()
        while self._streams:
            self._streams.popitem()[1].duplex.close()
        return [task for task in self._tasks if task.cancel()]

    def stalls(self) -> Stalls:
        stalled = [feed for feed in self._feeds if feed.stall]
        return {one: f"{one.cursor.topic}:{one.cursor.partition}: {one.stall}" for one in stalled}

    def spawn(self, work: Coroutine[Any, Any, None]) -> None:
        """Runs the work until `close`."""
        task = spawn(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def _make_due(self, feeds: list[Feed]) -> None:
        if not self._due:
            self.spawn(self._place_due())
        self._due += feeds

    def _take_due(self) -> list[Feed]:
        due, self._due = self._due, []
        return [feed for feed in due if feed in self._feeds]

    async def _place_due(self) -> None:
        try:
            link = await self._nodes.acquire(self._timeout)
            stream = self._streams.get(link) or self._open(link)
        except Failure as failure:
            self._retry(self._take_due(), failure)
            return
        except Exception as error:
            self._fail(self._take_due(), error)
            return
        due = self._take_due()
        for first in range(0, len(due), _ADDS_MAX):
            request = TailManyRequest()
            request.progress_interval.seconds = self._heartbeat
            for feed in due[first : first + _ADDS_MAX]:
                add = request.add.add(id=next(self._ids), tail=feed.cursor.request())
                add.tail.cluster_id = self._nodes.cluster_id
                feed.place, stream.feeds[add.id] = (stream, add.id), feed
                stream.behind.add(feed)
            stream.duplex.patience.transfer = True
            stream.duplex.send(request)

    def _open(self, link: Link) -> _Stream:
        stream = self._streams[link] = _Stream(Duplex(link, TAIL_MANY), {})
        stream.duplex.patience, self._patience = self._patience, Patience()
        self.spawn(self._read(stream))
        return stream

    async def _read(self, stream: _Stream) -> None:
        due = 0
        try:
            await self._await_opening(stream)
            while stream.feeds:
                await self.wanted.wait()
                message = await stream.duplex.receive(_HEARTBEATS_MISSED * self._heartbeat, due)
                due = self._heartbeat
                if message is None:
                    raise Failure.lost("the stream ended too early")
                for entry in message.entries:
                    if entry.id in stream.feeds:
                        self._accept(stream, stream.feeds[entry.id], entry)
                stream.duplex.patience.note_message(bool(stream.behind))
        except Failure as failure:
            self._patience = stream.duplex.patience
            self._patience.note_failure(failure)
            self._nodes.note_failure(stream.duplex.link, failure)
            self._retry(list(stream.feeds.values()), failure)
        finally:
            self._streams.pop(stream.duplex.link, None)
            stream.duplex.close()

    async def _await_opening(self, stream: _Stream) -> None:
        """The node's first message is small, so it gets the time of an attempt, not a transfer."""
        fresh = Attempts(Kind.READ, self._timeout)
        limits = [(feed.attempts or fresh).attempt_seconds() for feed in stream.feeds.values()]
        if limits and not await stream.duplex.has_message(max(limits)):
            raise Failure.late()

    def _accept(self, stream: _Stream, feed: Feed, entry: TailManyResponse.Entry) -> None:
        try:
            if entry.HasField("response"):
                (stream.behind.add if is_behind(entry.response) else stream.behind.discard)(feed)
                self._deliver(feed, entry.response)
            elif entry.end.code:
                raise Failure.of_status(entry.end)
            elif entry.HasField("end"):
                raise Failure.lost("the tail ended too early")
        except Failure as failure:
            self._nodes.note_failure(stream.duplex.link, failure)
            if entry.HasField("response"):
                stream.duplex.send(TailManyRequest(remove=[entry.id]))
            if failure.reason == "RECORDS_LOST" and feed.cursor.step_back():
                self._unplace(feed)
                self._make_due([feed])
            else:
                self._retry([feed], failure)
        except Exception as error:
            self._fail([feed], error)

    def _deliver(self, feed: Feed, message: TailResponse) -> None:
        events = feed.cursor.accept(message)
        self._worked = True
        if not message.progress.HasField("stalled"):
            feed.live, feed.attempts, feed.stall = True, None, None
            feed.caught_up |= _is_at_end(message)
        else:
            info = message.progress.stalled
            feed.stall = f"{info.reason}: {info.metadata.get('stalled', 'the replica is stalled')}"
            if feed.attempts is not None:
                # A feed outlasts any time without a leader, but keeps its back-off meanwhile.
                feed.attempts.restart(self._timeout)
        feed.on_events(events)
        if feed.cursor.done:
            self._end(feed, None)

    def _retry(self, feeds: Iterable[Feed], failure: Failure) -> None:
        """Feeds that have failed together return together."""
        delays: dict[Feed, float] = {}
        for feed in feeds:
            self._unplace(feed)
            feed.attempts = feed.attempts or Attempts(Kind.READ, self._timeout)
            feed.attempts.worked, feed.stall = self._worked, str(failure)
            if failure.extends_deadline:
                feed.attempts.restart(self._timeout)
            try:
                delays[feed] = self._nodes.delay(feed.attempts, failure)
            except QuorumError as error:
                self._end(feed, error)

        async def come_back() -> None:
            await asyncio.sleep(min(delays.values()))
            self._make_due(list(delays))

        if delays:
            self.spawn(come_back())

    def _fail(self, feeds: list[Feed], cause: Exception) -> None:
        """For an error that is not the cluster's. It must not leave the feeds waiting."""
        _LOG.error("a tail has failed", exc_info=cause)
        for feed in feeds:
            self._end(feed, RefusedError(f"the tail has failed: {cause!r}", StatusCode.INTERNAL))

    def _end(self, feed: Feed, error: QuorumError | None) -> None:
        if feed in self._feeds:
            self.remove(feed)
            feed.on_end(error)

    def _unplace(self, feed: Feed) -> None:
        if feed.place is not None:
            del feed.place[0].feeds[feed.place[1]]
            feed.place[0].behind.discard(feed)
        feed.place, feed.live = None, False
