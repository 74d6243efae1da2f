"""Chooses the node for a call, and repeats calls.

Appends, read barriers and calls with a hint go to the leader if the client has a link to it. All
else goes to one node until that fails, and then to the next one. A call waits for a connection
before it is sent, because only then is "no node could be reached" a certain refusal.
"""

import asyncio
import collections
import contextlib
import logging
import math
import time
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from typing import Any, TypeAlias

from google.protobuf.message import Message

from ._attempts import Attempts, Kind, is_node_failure, is_retryable
from ._batcher import Batcher
from ._credentials import Credentials
from ._errors import Failure, closed
from ._fork import check_process
from ._link import DESCRIBE_CLUSTER, Link, Method
from ._links import Links
from ._v1.admin_pb2 import DescribeClusterRequest
from ._v1.commit_pb2 import CommitRequest

# A topic and a partition.
Place: TypeAlias = tuple[str, int]

_LOG = logging.getLogger("quorum_client")
# For this long after a node was found silent, the others may still forward calls to it.
_ELECTION_SECONDS = 10.0
_FORWARDED_ATTEMPT_SECONDS = 0.5
_FORWARDED_PAUSE_SECONDS = 0.1
# A failover takes fewer attempts, and needs no warning.
_FAILURES_TO_WARN = 8
_WARNING_INTERVAL_SECONDS = 10.0
_LEADERS_MAX = 65_536
_HINT_PAUSE_SECONDS = 10.0
# A call must leave a failed leader before the others replace it. The node gets only half of this
# time, so that its answer arrives even if it is slow or far.
_HINTED_ATTEMPT_SECONDS = 0.7
# The search for a node that reaches the controller asks so many nodes, for so long each.
_REACH_TRIES = 3
_REACH_SECONDS = 2.0


class Nodes:
    def __init__(self, bootstrap: list[str], credentials: Credentials, direct: bool) -> None:
        self._credentials = credentials
        self._links = Links(bootstrap, credentials, direct)
        self._current: Link | None = None
        self._search: asyncio.Task[bool] | None = None
        self._warned_at = -math.inf
        # The node id from the last answer of each partition, the oldest entry first.
        self.leaders: collections.OrderedDict[Place, int] = collections.OrderedDict()
        # By node id, the time until which hints of that node are ignored.
        self._unhinted_until: dict[int, float] = {}
        self._batchers: dict[Link, Batcher] = {}

    @property
    def cluster_id(self) -> str:
        """Each request names it, because a proxy may change the node behind a connection."""
        return self._links.identity.cluster_id

    @property
    def closed(self) -> bool:
        return self._links.closed

    async def open(self, timeout: float) -> Link:
        """Waits for a usable link, which also proves the credentials."""
        attempts = Attempts(Kind.READ, timeout)
        return await self.repeat(attempts, lambda: self.acquire(attempts.left()))

    async def close(self) -> None:
        await self._links.close()

    def spawn(self, work: Coroutine[Any, Any, None]) -> None:
        """Runs the work until `close`."""
        self._links.spawn(work)

    def note_leader(self, place: Place, node_id: int) -> None:
        """Topics come and go, so the cache has a limit. Any node forwards a call that it lacks."""
        self.leaders[place] = node_id
        if len(self.leaders) > _LEADERS_MAX:
            self.leaders.popitem(last=False)

    async def call[Answer: Message, Result](
        self,
        method: Method[Answer],
        request: Message,
        attempts: Attempts,
        unpack: Callable[[Answer], Result],
    ) -> Result:
        """Makes a call with all its attempts. `unpack` may raise the Failure of an entry."""
        return await self.repeat(attempts, lambda: self.attempt(method, request, attempts, unpack))

    async def change[Answer: Message, Result](
        self,
        method: Method[Answer],
        request: Message,
        attempts: Attempts,
        unpack: Callable[[Answer], Result],
    ) -> Result:
        """Like `call`, for a change of the metadata. A node that is cut off from the controller
        would hold it for all its time, so a short read first looks for a better node."""

        async def attempt() -> Result:
            for _ in range(_REACH_TRIES):
                link = await self.acquire(attempts.left_to_send())
                seconds = min(_REACH_SECONDS, attempts.left() / (2 * _REACH_TRIES))
                with contextlib.suppress(Failure), self.using(link):
                    answer = await link.unary(DESCRIBE_CLUSTER, DescribeClusterRequest(), seconds)
                    if answer.node_id != answer.controller_id:
                        raise Failure.lost("the node does not reach the controller")
                    break
            return await self.attempt(method, request, attempts, unpack)

        # With less time, the search could use up what a slow link needs for the change itself.
        if attempts.left() < 2 * _REACH_SECONDS:
            return await self.call(method, request, attempts, unpack)
        return await self.repeat(attempts, attempt)

    async def repeat[Result](
        self, attempts: Attempts, attempt: Callable[[], Awaitable[Result]]
    ) -> Result:
        while True:
            try:
                return await attempt()
            except Failure as failure:
                await self.pause(attempts, failure)

    async def pause(self, attempts: Attempts, failure: Failure) -> None:
        """Waits for the time of the next attempt, or raises the outcome of the call."""
        await asyncio.sleep(self.delay(attempts, failure))
        if self.closed:
            raise attempts.outcome(closed("client")) from None

    def delay(self, attempts: Attempts, failure: Failure) -> float:
        """Returns the wait before the next attempt, or raises the outcome of the call."""
        shortened = attempts.shortened
        seconds = attempts.after(failure, self._credentials.renew_token)
        if self.closed:
            raise attempts.outcome(closed("client")) from None
        if shortened:
            seconds = max(min(seconds, _FORWARDED_PAUSE_SECONDS), failure.retry_delay)
        _LOG.debug("next attempt in %.3f s, after %s", seconds, failure)
        now = time.monotonic()
        is_due = now - self._warned_at >= _WARNING_INTERVAL_SECONDS
        if attempts.failures >= _FAILURES_TO_WARN and is_due:
            self._warned_at = now
            _LOG.warning("still retrying after %d attempts: %s", attempts.failures, failure)
        return seconds

    async def attempt[Answer: Message, Result](
        self,
        method: Method[Answer],
        request: Message,
        attempts: Attempts,
        unpack: Callable[[Answer], Result],
        place: Place | None = None,
    ) -> Result:
        """Makes one attempt. With a `place`, it prefers the leader of that partition."""
        hinted = self._to_hinted(attempts.hint)
        link = hinted or await self.route(place, attempts)
        if hinted:
            attempts.shorten(_HINTED_ATTEMPT_SECONDS)
        # This does the work of `using` itself, which saves much of the time of a gathered call.
        link.hold()
        try:
            self.complete(request, attempts.attempt_seconds() / (2 if hinted else 1))
            stays = attempts.patience.stays or not attempts.may_repeat
            if attempts.may_share:
                return unpack(await self._batcher_of(link).call(method, request, attempts, stays))
            attempts.sending = True
            seconds = attempts.wait_seconds()
            return unpack(await link.unary(method, request, seconds, stays, attempts.due_seconds))
        except Failure as failure:
            self.note_failure(link, failure)
            if hinted and is_retryable(failure):
                self._suspend_hints(hinted)
            if place is not None:
                self.leaders.pop(place, None)
            raise
        except asyncio.CancelledError:
            if hinted:
                self._suspend_hints(hinted)
            raise
        finally:
            link.release()

    def complete(self, request: Any, seconds: float) -> None:
        """Sets the fields that all requests have."""
        if isinstance(request, CommitRequest):
            request = request.txn
        request.cluster_id = self.cluster_id
        if (timeout := getattr(request, "timeout", None)) is not None:
            # The node gives up a little before the client does, so that the client learns why.
            timeout.seconds, millis = divmod(max(1, int(900 * seconds)), 1000)
            timeout.nanos = 1_000_000 * millis

    async def route(self, place: Place | None, attempts: Attempts) -> Link:
        """Returns the link to the leader, or else to a node that forwards the attempt."""
        check_process()
        if place is None:
            return await self.acquire(attempts.left_to_send())
        if link := self.to_leader(place):
            return link
        link = await self.acquire(attempts.left_to_send())
        if time.monotonic() - self._links.silence_at < _ELECTION_SECONDS:
            attempts.shorten(_FORWARDED_ATTEMPT_SECONDS)
        return link

    def to_leader(self, place: Place) -> Link | None:
        """Never waits."""
        return self._to_node(self.leaders.get(place, 0))

    async def acquire(self, seconds: float) -> Link:
        """Returns a link that is usable."""
        check_process()
        deadline = time.monotonic() + seconds
        while not self.closed:
            if self._current is not None and self._current.is_usable():
                self._links.refresh(self._current)
                return self._current
            if self._search is None or self._search.done():
                self._search = self._links.spawn(self._find())
            search = self._search
            await asyncio.wait([search], timeout=deadline - time.monotonic())
            if not self.closed and not (search.done() and search.result()):
                raise self._links.failure()
        raise Failure.not_sent("the client is closed")

    @contextlib.contextmanager
    def using(self, link: Link) -> Iterator[Link]:
        link.hold()
        try:
            yield link
        except Failure as failure:
            self.note_failure(link, failure)
            raise
        finally:
            link.release()

    def note_failure(self, link: Link, failure: Failure) -> None:
        """Sends the next calls to another node, if that may help."""
        if link is self._current and is_node_failure(failure):
            link.failed = True
            self._current = None
            self._links.demote(link.address)

    def _to_node(self, node_id: int) -> Link | None:
        if link := self._links.to_node(node_id) if node_id else None:
            self._links.refresh(link)
        return link

    def _to_hinted(self, node_id: int) -> Link | None:
        if not node_id or time.monotonic() < self._unhinted_until.get(node_id, -math.inf):
            return None
        check_process()
        return self._to_node(node_id)

    def _suspend_hints(self, hinted: Link) -> None:
        """The node may be silent or cut off, so it gets no more than its share of the calls."""
        self._unhinted_until[hinted.node_id] = time.monotonic() + _HINT_PAUSE_SECONDS

    def _batcher_of(self, link: Link) -> Batcher:
        if (batcher := self._batchers.get(link)) is None:
            self._batchers = {one: old for one, old in self._batchers.items() if one.is_usable()}
            batcher = self._batchers[link] = Batcher(link)
        return batcher

    async def _find(self) -> bool:
        self._current = None
        self._current = await self._links.find()
        return self._current is not None
