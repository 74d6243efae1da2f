"""The batches of one partition that have a stamp and no outcome, and when another may follow them.

A partition remembers the last five batches of a producer, and takes a batch only if no sequence
number is missing before it. So four batches may follow the oldest one: one that arrives early is
merely refused, and a retry of any of them is recognised. The rules here only decide whether that
is worth it. Order and exactly-once are the lane's job.
"""

import asyncio
import collections
import math
import time
from dataclasses import dataclass, field

from ._append import Queued
from ._gatherer import Batch, Commit

_BATCHES_MAX = 5
# The bytes in flight stay within twice those that were sent and committed in this time. So a narrow
# link carries one large batch at a time, and nothing follows a batch that hangs.
_CREDIT_SECONDS = 1.0
# With a leader that commits so fast, small batches would cost more than the wait for the oldest.
_NEAR_SECONDS = 0.01


@dataclass(eq=False, slots=True)
class Flight:
    appends: list[Queued]
    batch: Batch
    # The one attempt of a batch that was sent behind another, until the lane has seen its result.
    ahead: asyncio.Future[Commit] | None = None
    left_at: float = field(default_factory=time.monotonic)
    answered_at: float | None = None


class Window:
    def __init__(self, batch_bytes_max: int) -> None:
        self._batch_bytes_max = batch_bytes_max
        # The oldest comes first.
        self.flights: collections.deque[Flight] = collections.deque()
        self._has_failed = False
        # The departure and the size of each recent batch that has committed.
        self._recent: collections.deque[tuple[float, int]] = collections.deque()
        self._recent_bytes = 0
        self._leader_id = 0
        self._last_seconds = 0.0
        self._fastest_seconds = math.inf

    def add(self, flight: Flight) -> None:
        if not self.flights:
            self._has_failed = False
        self.flights.append(flight)

    def note_failure(self) -> None:
        """Nothing follows until all present batches are decided."""
        self._has_failed = True
        self._recent.clear()
        self._recent_bytes = 0

    def note_commit(self, flight: Flight, commit: Commit) -> None:
        if commit.leader_id != self._leader_id:
            self._leader_id, self._fastest_seconds = commit.leader_id, math.inf
        if flight.batch.attempts.failures == 0:
            now = time.monotonic()
            self._last_seconds = (flight.answered_at or now) - flight.left_at
            self._fastest_seconds = min(self._fastest_seconds, self._last_seconds)
            self._recent.append((flight.left_at, flight.batch.size))
            self._recent_bytes += flight.batch.size
            self._forget(now)

    def seconds_to_next(self, undecided_bytes: int, first_bytes: int) -> float | None:
        """Returns the wait until another batch may follow, or None if time alone does not help.

        `undecided_bytes` includes those in flight, and `first_bytes` is the next append's size."""
        if self._has_failed or not 0 < len(self.flights) < _BATCHES_MAX:
            return None
        in_flight = sum(flight.batch.size for flight in self.flights)
        queued = undecided_bytes - in_flight
        if queued < self._batch_bytes_max and self._fastest_seconds <= _NEAR_SECONDS:
            return None
        self._forget(now := time.monotonic())
        size = max(first_bytes, min(queued, self._batch_bytes_max))
        if in_flight + size > 2 * self._recent_bytes:
            return None
        # Batches that leave together would often overtake each other.
        return max(0.0, self.flights[-1].left_at + self._last_seconds / _BATCHES_MAX - now)

    def _forget(self, now: float) -> None:
        while self._recent and self._recent[0][0] < now - _CREDIT_SECONDS:
            self._recent_bytes -= self._recent.popleft()[1]
