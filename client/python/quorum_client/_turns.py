"""Decides when a waiter tries to acquire a lock (turn.proto). No rule here affects exclusion.

The partition's leader has the queue, and calls its first waiter. If a node is too old for that, or
the queue is full, waiters watch the key and race for it.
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
# Without the queue, all waiters see a release at once, and the last holder would win each race.
_JITTER_SECONDS = 0.01
_YIELD_SECONDS = 0.2
# A client that locks in a tight loop never meets a conflict, and so would never learn that its
# nodes have no queue. It asks after so many seconds, and yields if they have none. It also
# remembers a conflict for so long.
_STREAK_SECONDS = 3.0
# `random` may have one seed in all waiters.
_RANDOM = secrets.SystemRandom()


@dataclass
class _Line:
    """A client's calls for one lock."""

    # Only its holder asks the cluster, because proxies limit streams. The others wait in order.
    front: asyncio.Lock = field(default_factory=asyncio.Lock)
    users: int = 0
    streak_began: float = field(default_factory=lambda: time.monotonic())
    yields_until: float = -math.inf
    contended_until: float = -math.inf
    # For how long the client has held the lock since it last yielded.
    held_seconds: float = 0.0

    def note_turn(self, acquired_at: float, had_conflict: bool) -> None:
        """Follows a turn without the queue. Short turns add up until they outlast a rival's pause,
        so that the rival meets a conflict too."""
        now = time.monotonic()
        if had_conflict:
            self.contended_until = now + _STREAK_SECONDS
        if now < self.contended_until:
            self.streak_began = now
            self.held_seconds += now - acquired_at
            if self.held_seconds >= _YIELD_SECONDS:
                self.held_seconds, self.yields_until = 0.0, now + _YIELD_SECONDS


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
        self._is_front = self._had_conflict = False
        self._acquired_at: float | None = None
        self.kind = key_pb2.TURN_UNSPECIFIED

    async def stand_back(self) -> bool:
        """Precedes the first attempt. Returns whether the call has waited for others."""
        queues = self._line.front.locked()
        called = False
        if (seconds := self._seconds_to_queue()) > 0:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(seconds):
                    await self._reach_front()
                    if time.monotonic() - self._line.streak_began > _STREAK_SECONDS:
                        called = await self._end_streak()
                    if (pause := self._line.yields_until - time.monotonic()) > 0:
                        await asyncio.sleep(pause)
        self._choose_kind(called or not self._is_front)
        return queues and seconds > 0

    async def await_chance(self) -> bool:
        """Follows a conflict. Returns False when the time to wait is over."""
        self._had_conflict = True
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
        self._acquired_at = time.monotonic() if acquired else None
        if self._is_front:
            self._line.front.release()

    def end(self) -> None:
        """Follows the release."""
        if self._acquired_at is None:
            self._leave_line()
            return
        if self._falls_back():
            self._line.note_turn(self._acquired_at, self._had_conflict)
        asyncio.get_running_loop().call_later(_YIELD_SECONDS, self._leave_line)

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

    async def _end_streak(self) -> bool:
        """Returns whether the leader has called. The wait is short, because an outage must still
        fail a call that has not seen the lock taken."""
        self._line.streak_began = time.monotonic()
        called = not self._falls_back() and await self._await_call(_AWAIT_SECONDS)
        if self._falls_back():
            self._line.yields_until = time.monotonic() + _YIELD_SECONDS
        return called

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
