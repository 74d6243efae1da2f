"""Decides when a waiter tries to acquire a lock (turn.proto). No rule here affects exclusion.

The partition's leader has the queue, and calls its first waiter. If the queue is full, waiters
watch the key and race for it (docs/internals/clients.md, "Taking turns").
"""

import asyncio
import contextlib
import math
import secrets
import time
from collections.abc import Hashable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from ._attempts import ENDLESS_SECONDS, Attempts, Kind
from ._errors import Failure, QuorumError, refused
from ._link import AWAIT_TURN
from ._rows import TABLE_BYTES
from ._v1 import key_pb2
from ._v1.turn_pb2 import AwaitTurnRequest

if TYPE_CHECKING:
    from ._kv import KVCore

# A call with less time left ignores the queue, so that it gets a free lock.
_HURRY_SECONDS = 0.5
# The leader holds an AwaitTurn for so long at most, and its answer may take the rest.
_AWAIT_SECONDS = 2.0
_ANSWER_SECONDS = 1.0
_FALLBACK_SECONDS = 60.0
# Without the queue, all waiters see a release at once.
_JITTER_SECONDS = 0.01
# `random` may have one seed in all waiters.
_RANDOM = secrets.SystemRandom()


@dataclass
class _Line:
    """A client's calls for one lock."""

    # Only its holder asks the cluster, because proxies limit streams. The others wait in order.
    front: asyncio.Lock = field(default_factory=asyncio.Lock)
    users: int = 0


@dataclass
class Lines:
    """The waiters of a client."""

    by_lock: dict[Hashable, _Line] = field(default_factory=dict)
    fallback_until: float = -math.inf


class Turn:
    """The wait of one call. Only the event loop may use it.

    Attributes:
        kind: The `turn` of the next attempt to acquire.
    """

    def __init__(self, kv: KVCore, key: bytes, seconds: float) -> None:
        self._kv, self._key, self._name = kv, key, (kv.topic, kv.partition, key)
        self._line = kv.lines.by_lock.setdefault(self._name, _Line())
        self._line.users += 1
        self._began = time.monotonic()
        self._give_up_at = self._began + seconds
        self._is_front = False
        self.kind = key_pb2.TURN_UNSPECIFIED

    async def stand_back(self) -> bool:
        """Precedes the first attempt. Returns whether the call has waited for others."""
        queues = self._line.front.locked()
        if (seconds := self._seconds_to_queue()) > 0:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(seconds):
                    await self._reach_front()
        self._choose_kind(called=not self._is_front)
        return queues and seconds > 0

    async def await_chance(self) -> bool:
        """Follows a conflict. Returns False when the time to wait is over."""
        if self._is_front and self._seconds_to_queue() > 0 and not self._falls_back():
            await self._await_call()
            self._choose_kind(called=True)
        elif self.kind == key_pb2.TURN_YIELD:
            # The key may be absent.
            self._choose_kind(called=True)
        elif await self._await_absence():
            self._choose_kind(called=False)
        else:
            return False
        return True

    def end(self) -> None:
        """Lets the client's next waiter ask the cluster."""
        if self._is_front:
            self._line.front.release()
        self._line.users -= 1
        if not self._line.users:
            del self._kv.lines.by_lock[self._name]

    def _seconds_to_queue(self) -> float:
        return self._give_up_at - _HURRY_SECONDS - time.monotonic()

    def _falls_back(self) -> bool:
        return time.monotonic() < self._kv.lines.fallback_until

    def _choose_kind(self, called: bool) -> None:
        if self._falls_back():
            # The leader gives all callers without `turn` a shared place in its queue.
            self.kind = key_pb2.TURN_UNSPECIFIED
        elif called or self._seconds_to_queue() <= 0:
            self.kind = key_pb2.TURN_TAKE
        else:
            self.kind = key_pb2.TURN_YIELD

    async def _reach_front(self) -> None:
        self._is_front = self._is_front or await self._line.front.acquire()

    async def _await_call(self) -> None:
        """Also returns if the call must hurry, or if the queue is of no use."""
        try:
            async with asyncio.timeout(self._seconds_to_queue() + _HURRY_SECONDS / 2):
                while self._seconds_to_queue() > 0:
                    attempts = Attempts(Kind.READ, ENDLESS_SECONDS, worked=True)
                    if await self._kv.nodes.repeat(attempts, self._ask):
                        return
        except TimeoutError:
            pass
        except QuorumError:
            # A proxy may deny the method too. The next attempt to acquire reports a real error.
            self._kv.lines.fallback_until = time.monotonic() + _FALLBACK_SECONDS

    async def _ask(self) -> bool:
        nodes = self._kv.nodes
        with nodes.using(await nodes.acquire(_AWAIT_SECONDS)) as link:
            seconds = max(0.001, min(_AWAIT_SECONDS, self._seconds_to_queue()))
            request = AwaitTurnRequest(
                topic=self._kv.topic,
                partition=self._kv.partition,
                binary_key=self._key,
                cluster_id=nodes.cluster_id,
            )
            request.timeout.FromMicroseconds(int(1e6 * seconds))
            request.waited.FromMicroseconds(int(1e6 * (time.monotonic() - self._began)))
            try:
                answer = await link.unary(
                    AWAIT_TURN, request, seconds + _ANSWER_SECONDS, due_seconds=seconds
                )
            except Failure as failure:
                if failure.reason == "THROTTLED":
                    raise refused(failure) from None
                raise
        return answer.called

    async def _await_absence(self) -> bool:
        if (seconds := self._give_up_at - time.monotonic()) <= 0:
            return False
        try:
            async with asyncio.timeout(seconds):
                await self._reach_front()
                await self._watch()
        except TimeoutError:
            return False
        return True

    async def _watch(self) -> None:
        watch = self._kv.watch("", self._key, TABLE_BYTES)
        try:
            while (changes := await watch.next()) and self._key in changes.rows:
                pass
            pause = _JITTER_SECONDS if self._falls_back() else 0
        except QuorumError:
            # The next write tells whether the error lasts.
            pause = 1
        finally:
            self._kv.stop_watch(watch)
        await asyncio.sleep(_RANDOM.uniform(0, pause))
