"""Chooses the node for a call, and repeats calls.

Any node serves any call. So all calls go to one node until it fails, and then to the next one. A
call waits for a connection before it is sent, because only then is "no node could be reached" a
certain refusal.
"""

import asyncio
import contextlib
import logging
import random
import re
import time
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Iterator
from typing import Any, TypeVar

from google.protobuf.message import Message

from ._attempts import ATTEMPT_SECONDS, Attempts, Kind, blames_node
from ._credentials import Credentials
from ._errors import Failure, closed
from ._link import DESCRIBE_CLUSTER, Answer, Link, Method
from ._v1 import admin_pb2

Result = TypeVar("Result")

_LOG = logging.getLogger("quorum_client")
_LEARN_SECONDS = 10
_ADDRESS = re.compile(r"(?:\[[\w:.%]+\]|[\w.-]+):([0-9]{1,5})", re.ASCII)


def _is_address(text: str) -> bool:
    match = _ADDRESS.fullmatch(text)
    return match is not None and 0 < int(match[1]) < 65536


def parse_bootstrap(bootstrap: str | Iterable[str]) -> list[str]:
    text = bootstrap if isinstance(bootstrap, str) else ",".join(bootstrap)
    entries = [entry.strip().removeprefix("dns:///") for entry in text.split(",") if entry.strip()]
    if not entries:
        raise ValueError("the bootstrap list names no node")
    for entry in entries:
        if not _is_address(entry):
            raise ValueError(
                f"bootstrap entry {entry!r} is not HOST:PORT, such as node1:7101 or [::1]:7101"
            )
    return list(dict.fromkeys(entries))


class Nodes:
    def __init__(self, bootstrap: list[str], credentials: Credentials, direct: bool) -> None:
        self._bootstrap = bootstrap
        self._credentials = credentials
        self._direct = direct
        # An address that fails moves to the end. Chance spreads many clients over the nodes.
        self._addresses = random.sample(bootstrap, len(bootstrap))
        self._links: dict[str, Link] = {}
        # Also those that were replaced, and still carry calls.
        self._open: set[Link] = set()
        self._causes: dict[str, str] = {}
        self._search: asyncio.Task[bool] | None = None
        self._tasks: set[asyncio.Task[Any]] = set()
        self._learn_after = time.monotonic() + _LEARN_SECONDS
        self.current: Link | None = None
        # Each request names it, because a node of another cluster may get a learnt address.
        self.cluster_id = ""
        self.closed = False

    async def open(self, timeout: float) -> None:
        """Waits for a first answer, which also proves the credentials."""
        request = admin_pb2.DescribeClusterRequest(no_forward=True)
        await self.call(DESCRIBE_CLUSTER, request, Attempts(Kind.READ, timeout), self._learn)

    async def close(self) -> None:
        was_open, self.closed = bool(self._open), True
        for task in self._tasks:
            task.cancel()
        while self._open:
            await self._open.pop().close()
        if self._tasks:
            await asyncio.wait(self._tasks)
        if was_open:
            # gRPC reports the end of a cancelled call a moment later, and has no way to await that.
            # If this event loop has ended by then, the next one logs an error.
            await asyncio.sleep(0.05)

    async def call(
        self,
        method: Method[Answer],
        request: Message,
        attempts: Attempts,
        unpack: Callable[[Answer], Result],
    ) -> Result:
        """Makes a call with all its attempts. `unpack` may raise the Failure of an entry."""
        return await self.repeat(attempts, lambda: self.attempt(method, request, attempts, unpack))

    async def repeat(self, attempts: Attempts, attempt: Callable[[], Awaitable[Result]]) -> Result:
        while True:
            try:
                return await attempt()
            except Failure as failure:
                await self.pause(attempts, failure)

    async def pause(self, attempts: Attempts, failure: Failure) -> None:
        """Waits for the time of the next attempt, or raises the outcome of the call."""
        seconds = self.delay(attempts, failure)
        _LOG.debug("next attempt in %.3f s, after %s", seconds, failure)
        await asyncio.sleep(seconds)
        if self.closed:
            raise attempts.outcome(closed("client")) from None

    def delay(self, attempts: Attempts, failure: Failure) -> float:
        """Returns the wait before the next attempt, or raises the outcome of the call."""
        seconds = attempts.after(failure, self._credentials.renew_token)
        if self.closed:
            raise attempts.outcome(closed("client")) from None
        return seconds

    async def attempt(
        self,
        method: Method[Answer],
        request: Message,
        attempts: Attempts,
        unpack: Callable[[Answer], Result],
    ) -> Result:
        with self.using(await self.acquire(attempts.left_to_send())) as link:
            seconds = attempts.attempt_seconds()
            self.complete(request, seconds)
            attempts.sending = True
            return unpack(await link.unary(method, request, seconds))

    def complete(self, request: Any, seconds: float) -> None:
        """Sets the fields that all requests have."""
        request.cluster_id = self.cluster_id
        if "timeout" in request.DESCRIPTOR.fields_by_name:
            # The node gives up a little before the client does, so that the client learns why.
            request.timeout.FromMilliseconds(max(1, int(900 * seconds)))

    async def acquire(self, seconds: float) -> Link:
        """Returns a link that is connected."""
        deadline = time.monotonic() + seconds
        while not self.closed:
            if self.current is not None and self.current.is_ready():
                self._refresh(self.current)
                return self.current
            if self._search is None or self._search.done():
                self._search = self._spawn(self._find())
            search = self._search
            await asyncio.wait([search], timeout=deadline - time.monotonic())
            if not self.closed and not (search.done() and search.result()):
                tried = ", ".join(self._causes.get(address, address) for address in self._addresses)
                raise Failure.not_sent(f"no node could be reached at {tried}")
        raise Failure.not_sent("the client is closed")

    @contextlib.contextmanager
    def using(self, link: Link) -> Iterator[Link]:
        link.hold()
        try:
            yield link
        except Failure as failure:
            self.blame(link, failure)
            raise
        finally:
            link.release()

    def blame(self, link: Link, failure: Failure) -> None:
        """Sends the next calls to another node, if that may help."""
        if link is self.current and blames_node(failure):
            link.blamed = True
            self.current = None
            self._demote(link.address)

    def _demote(self, address: str) -> None:
        self._addresses.sort(key=lambda other: other == address)

    async def _find(self) -> bool:
        self.current = None
        for address in list(self._addresses):
            link = self._link_to(address)
            try:
                with self.using(link):
                    await link.connect()
            except Failure as failure:
                self._causes[address] = failure.message
                self._demote(address)
                continue
            # The address may have been forgotten meanwhile.
            if self._links.get(address) is link:
                self._causes.pop(address, None)
                self.current = link
                return True
        return False

    def _link_to(self, address: str) -> Link:
        if address in self._links and self._links[address].is_spent():
            self._links.pop(address).release()
        if address not in self._links:
            self._links[address] = Link(address, self._credentials, self._on_unused)
            self._open.add(self._links[address])
        return self._links[address]

    def _on_unused(self, link: Link) -> None:
        async def close() -> None:
            await link.close()
            self._open.discard(link)

        if not self.closed:
            self._spawn(close())

    def _refresh(self, link: Link) -> None:
        async def ask() -> None:
            request = admin_pb2.DescribeClusterRequest(no_forward=True, cluster_id=self.cluster_id)
            with contextlib.suppress(Failure):
                self._learn(await link.unary(DESCRIBE_CLUSTER, request, ATTEMPT_SECONDS))

        if not self._direct and time.monotonic() >= self._learn_after:
            self._learn_after = time.monotonic() + _LEARN_SECONDS
            self._spawn(ask())

    def _learn(self, cluster: admin_pb2.DescribeClusterResponse) -> None:
        self.cluster_id = cluster.cluster_id
        if self._direct or not cluster.nodes:
            return
        known = list(self._bootstrap)
        for node in cluster.nodes:
            # The listener without a name serves everybody.
            for listener in ("client", ""):
                if found := [end.address for end in node.endpoints if end.listener == listener]:
                    known += filter(_is_address, found[:1])
                    break
        kept = [address for address in self._addresses if address in known]
        self._addresses = list(dict.fromkeys(kept + known))
        for address, link in list(self._links.items()):
            if address not in known and link is not self.current:
                self._links.pop(address).release()
                self._causes.pop(address, None)

    def _spawn(self, work: Coroutine[Any, Any, Result]) -> asyncio.Task[Result]:
        task = asyncio.create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task
