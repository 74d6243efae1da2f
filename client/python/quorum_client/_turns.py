"""Decides when a waiter tries to acquire a lock (turn.proto). No rule here affects exclusion.

The partition's leader has the queue, and calls its first waiter. If a node is too old for that, or
the queue is full, waiters watch the key and race for it. The last holder would win each race. So a
client uses a lock for a round, and then rests until the key stays absent, which shows that the
others have had their rounds too (docs/internals/clients.md, "Taking turns").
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
# A round is cut short once the client has met another holder.
_ROUND_SECONDS = 3.0
_RACED_ROUND_SECONDS = 0.4
# The library of 0.7.0 notices a gap of 120 ms, and leaves one of 150 ms.
_GAP_SECONDS = 0.135
# The last holder waits longer, so that a distant client comes first.
_OWN_GAP_SECONDS = 0.25
# Other clients may leave no gap, so a rest also ends when it has reached both limits.
_REST_SECONDS_MAX = 10.0
_REST_HOLDERS_MAX = 16
# `random` may have one seed in all waiters.
_RANDOM = secrets.SystemRandom()


@dataclass
class _Line:
    """A client's calls for one lock."""

    # Only its holder asks the cluster, because proxies limit streams. The others wait in order.
    front: asyncio.Lock = field(default_factory=asyncio.Lock)
    users: int = 0
    round_end: float = field(default_factory=lambda: time.monotonic() + _ROUND_SECONDS)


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

    def __init__(self, kv: "KVCore", key: bytes, seconds: float) -> None:
        self._kv, self._key, self._name = kv, key, (kv.topic, kv.partition, key)
        self._line = kv.lines.by_lock.setdefault(self._name, _Line())
        self._line.users += 1
        self._began = time.monotonic()
        self._give_up_at = self._began + seconds
        self._is_front = self._acquired = False
        # Whether the call has met a holder without the queue.
        self._raced = False
        self.kind = key_pb2.TURN_UNSPECIFIED

    async def stand_back(self) -> bool:
        """Precedes the first attempt. Returns whether the call has waited for others."""
        queues = self._line.front.locked()
        called = False
        if (seconds := self._seconds_to_queue()) > 0:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(seconds):
                    await self._reach_front()
                    if time.monotonic() > self._line.round_end:
                        called = await self._await_round()
        self._choose_kind(called or not self._is_front)
        return self._raced or (queues and seconds > 0)

    async def await_chance(self) -> bool:
        """Follows a conflict. Returns False when the time to wait is over."""
        self._raced |= self._falls_back()
        if self._is_front and self._seconds_to_queue() > 0 and not self._falls_back():
            await self._await_call(self._seconds_to_queue())
            self._choose_kind(called=True)
        elif self.kind == key_pb2.TURN_YIELD:
            # The key may be absent.
            self._choose_kind(called=True)
        elif await self._await_absence():
            self._choose_kind(called=False)
        else:
            return False
        return True

    def end_wait(self, acquired: bool) -> None:
        """Lets the client's next waiter ask the cluster."""
        self._acquired = acquired
        if self._raced:
            line = self._line
            line.round_end = min(line.round_end, time.monotonic() + _RACED_ROUND_SECONDS)
        if self._is_front:
            self._line.front.release()

    def end(self) -> None:
        """Follows the release. The line outlives a turn, so that the round continues."""
        if self._acquired:
            seconds = _ROUND_SECONDS if self._raced else _OWN_GAP_SECONDS
            asyncio.get_running_loop().call_later(seconds, self._leave_line)
        else:
            self._leave_line()

    def _leave_line(self) -> None:
        self._line.users -= 1
        if not self._line.users:
            del self._kv.lines.by_lock[self._name]

    def _seconds_to_queue(self) -> float:
        return self._give_up_at - _HURRY_SECONDS - time.monotonic()

    def _falls_back(self) -> bool:
        return time.monotonic() < self._kv.lines.fallback_until

    def _choose_kind(self, called: bool) -> None:
        if self._falls_back():
            # New nodes give all callers without `turn` a shared place in their queue.
            self.kind = key_pb2.TURN_UNSPECIFIED
        elif called or self._seconds_to_queue() <= 0:
            self.kind = key_pb2.TURN_TAKE
        else:
            self.kind = key_pb2.TURN_YIELD

    async def _reach_front(self) -> None:
        self._is_front = self._is_front or await self._line.front.acquire()

    async def _await_round(self) -> bool:
        """Returns whether the leader has called."""
        try:
            # A client that wins each race meets no conflict, so it must ask if there is a queue.
            # The wait is short, because an outage must fail a call that has not seen a holder.
            called = not self._falls_back() and await self._await_call(_AWAIT_SECONDS)
            if self._falls_back():
                with contextlib.suppress(QuorumError):  # The next write tells whether it lasts.
                    return await self._rest()
            return called
        finally:
            self._line.round_end = time.monotonic() + _ROUND_SECONDS

    async def _rest(self) -> bool:
        """Returns whether the leader has called, because the nodes may get a queue meanwhile.
        The key counts as absent at first, so that a slow watch cannot delay a free lock."""
        began, holders = time.monotonic(), set[bytes]()
        gap_end: float | None = began + _OWN_GAP_SECONDS
        watch = self._kv.watch("", self._key, TABLE_BYTES)
        try:
            while changes := await watch.next(gap_end and gap_end - time.monotonic()):
                now = time.monotonic()
                if len(holders) >= _REST_HOLDERS_MAX and now - began >= _REST_SECONDS_MAX:
                    break
                called = not self._falls_back() and await self._await_call(_AWAIT_SECONDS)
                if not self._falls_back():
                    return called
                if self._key in changes.rows:
                    holders.add(changes.rows[self._key])
                    self._raced, gap_end = True, None
                elif holders:
                    gap_end = now + _GAP_SECONDS
        finally:
            self._kv.stop_watch(watch)
        return False

    async def _await_call(self, seconds: float) -> bool:
        """Returns False after so many seconds, or if the queue is of no use."""
        deadline = time.monotonic() + seconds
        try:
            async with asyncio.timeout(seconds + _HURRY_SECONDS / 2):
                while time.monotonic() < deadline:
                    attempts = Attempts(Kind.READ, ENDLESS_SECONDS, worked=True)
                    if await self._kv.nodes.repeat(attempts, self._ask):
                        return True
        except TimeoutError:
            pass
        except QuorumError:
            # A proxy may deny the method too. The next attempt to acquire reports a real error.
            self._kv.lines.fallback_until = time.monotonic() + _FALLBACK_SECONDS
        return False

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
