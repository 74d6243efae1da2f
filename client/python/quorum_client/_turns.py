"""Decides when a waiter tries to acquire a lock (docs/client-contract.md, "Taking turns").

A lock is one key, so its waiters cannot see each other, and the last holder would win each race. So
clients take turns in rounds. Once a client's round is over, its next call rests until the key has
stayed absent for a while. That happens only when all other waiters have had their turn, and rest or
yield. Those that rest see this gap, and begin the next round. No rule here affects exclusion.
"""

import asyncio
import math
import secrets
import time
from typing import TYPE_CHECKING

from ._errors import QuorumError
from ._rows import TABLE_BYTES

if TYPE_CHECKING:
    from ._kv import KVCore

_ROUND_SECONDS = 1.5
# A rest takes a twentieth of the time of a client that has no rival.
_LONE_ROUND_SECONDS = 3.0
_REST_SECONDS = 0.15
# Shorter than a rest, so that the waiters that lose the next race have seen the gap too.
_GAP_SECONDS = 0.12
# So many holders end a round early. They also end a rest, because clients that never rest may leave
# no gap.
_HOLDERS_MAX = 64
_YIELD_SECONDS_MIN = 0.04
_JITTER_SECONDS_FIRST = 0.01
_JITTER_STEPS_MAX = 4
# A call with less time left neither rests nor yields, so that it gets a free lock.
_HURRY_SECONDS = 0.5
# `random` may have one seed in all waiters.
_RANDOM = secrets.SystemRandom()


class Line:
    """Is shared by a client's calls for one lock, and outlives the last by a lone round."""

    def __init__(self) -> None:
        # Held by the waiter that asks the cluster. The others wait for it, in their order.
        self.front = asyncio.Lock()
        self.calls = self.waiters = 0
        self.expiry: asyncio.TimerHandle | None = None
        # When the client has last acquired or released the lock.
        self.used_at = -math.inf
        # The head start of the others, if the last turn had a rival.
        self.yield_seconds = 0.0
        self.begin_round(_ROUND_SECONDS)

    def begin_round(self, seconds: float) -> None:
        self._round_end, self.round_holders = time.monotonic() + seconds, 0

    def is_round_over(self) -> bool:
        return time.monotonic() > self._round_end or self.round_holders >= _HOLDERS_MAX


# By topic, partition and key.
Lines = dict[tuple[str, int | None, bytes], Line]


class Turn:
    """The place of one call in its line. Only the event loop may use it."""

    def __init__(self, kv: "KVCore", key: bytes, seconds: float) -> None:
        self._kv, self._key, self._name = kv, key, (kv.topic, kv.partition, key)
        self._line = line = kv.lines[self._name] = kv.lines.get(self._name) or Line()
        line.calls += 1
        if line.expiry is not None:
            line.expiry.cancel()
        self._began = self._woke_at = time.monotonic()
        self._give_up_at = self._began + seconds
        self._acquired_at: float | None = None
        self._resting = line.is_round_over()
        self._rested = self._is_front = False
        # The holders that the call has seen, and its attempts that have met one.
        self._holders = self._conflicts = 0
        self._last_holder: bytes | None = None

    @property
    def has_rival(self) -> bool:
        return self._holders + self._conflicts > 0

    async def stand_back(self) -> bool:
        """Precedes the first attempt. Returns whether the call has waited for others."""
        queues = self._line.waiters > 0
        if queues or self._is_pause_due():
            await self._wait()
        return queues or self.has_rival

    async def await_chance(self) -> bool:
        """Follows a conflict. Returns False when the time to wait is over."""
        self._conflicts += 1
        return await self._wait()

    def end_wait(self, acquired: bool) -> None:
        """Lets the client's next waiter ask the cluster."""
        line = self._line
        if acquired:
            if self._rested and not self.has_rival:
                line.begin_round(_LONE_ROUND_SECONDS)
            elif not self._is_front and self._began - line.used_at >= _GAP_SECONDS:
                line.begin_round(_ROUND_SECONDS)
            self._acquired_at = line.used_at = time.monotonic()
            line.yield_seconds = 0
        if self._is_front:
            line.round_holders += self._holders
            line.waiters -= 1
            line.front.release()

    def end(self) -> None:
        """Follows the release."""
        line = self._line
        if self._acquired_at is not None:
            line.used_at = time.monotonic()
            if self.has_rival:
                held = line.used_at - self._acquired_at
                line.yield_seconds = min(max(held, _YIELD_SECONDS_MIN), _REST_SECONDS)
        line.calls -= 1
        if not line.calls:
            loop = asyncio.get_running_loop()
            line.expiry = loop.call_later(_LONE_ROUND_SECONDS, self._kv.lines.pop, self._name)

    async def _wait(self) -> bool:
        if (seconds := self._give_up_at - time.monotonic()) <= 0:
            return False
        try:
            async with asyncio.timeout(seconds):
                if not self._is_front:
                    await self._reach_front()
                was_slow = time.monotonic() - self._woke_at > _REST_SECONDS
                if was_slow and self._conflicts > _JITTER_STEPS_MAX:
                    # A crowd of waiters may be overloading the cluster.
                    await asyncio.sleep(_RANDOM.random())
                if self._conflicts:
                    await self._watch(None)
                    self._woke_at = time.monotonic()
                elif self._is_pause_due():
                    await self._watch(self._line.used_at)
        except TimeoutError:
            return False
        return True

    async def _reach_front(self) -> None:
        self._line.waiters += 1
        try:
            await self._line.front.acquire()
        except asyncio.CancelledError:
            self._line.waiters -= 1
            raise
        self._is_front, self._resting = True, self._line.is_round_over()

    async def _watch(self, absent_at: float | None) -> None:
        """Returns once the key has stayed absent for the pause. It counts as absent since
        `absent_at`, so that a slow watch cannot delay a free lock."""
        watch, pause = self._kv.watch("", self._key, TABLE_BYTES), self._pause()
        try:
            while changes := await watch.next(
                None if absent_at is None else absent_at + pause - time.monotonic()
            ):
                if (holder := changes.rows.get(self._key)) is not None:
                    self._note_absence(absent_at)
                    self._holders += holder != self._last_holder
                    self._last_holder, absent_at = holder, None
                elif absent_at is None:
                    absent_at, pause = time.monotonic(), self._pause()
            self._note_absence(absent_at)
        except QuorumError:
            # The next write tells whether the error lasts.
            if self._conflicts:
                await asyncio.sleep(_RANDOM.random())
        finally:
            self._kv.stop_watch(watch)

    def _is_pause_due(self) -> bool:
        return time.monotonic() < self._line.used_at + self._pause()

    def _pause(self) -> float:
        """Returns the time for which the key must be absent before the next attempt."""
        if self._give_up_at - time.monotonic() < _HURRY_SECONDS:
            return 0
        rest = _REST_SECONDS if self._resting and self._holders < _HOLDERS_MAX else 0
        if not self.has_rival:
            return rest + self._line.yield_seconds
        # All waiters see a deletion at the same moment.
        steps = min(max(self._conflicts, 1), _JITTER_STEPS_MAX)
        return rest + _RANDOM.uniform(0, steps * _JITTER_SECONDS_FIRST)

    def _note_absence(self, since: float | None) -> None:
        """Begins a round if the absence was a gap."""
        if self._resting and since is not None and time.monotonic() - since >= _GAP_SECONDS:
            self._resting, self._rested, self._holders = False, True, min(self._holders, 1)
            self._line.begin_round(_ROUND_SECONDS)
