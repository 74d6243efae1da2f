"""The growing pause before a member starts a failed shard again."""

import time

_FIRST_SECONDS = 0.1
_SECONDS_MAX = 10.0
_RESET_SECONDS = 60.0


class RestartBackoff:
    def __init__(self) -> None:
        # By partition: the time of the last failure, and the pause after it.
        self._last: dict[int, tuple[float, float]] = {}

    def note_failure(self, partition: int) -> float:
        """Returns the pause."""
        now, pause = time.monotonic(), _FIRST_SECONDS
        if partition in self._last and now - self._last[partition][0] < _RESET_SECONDS:
            pause = min(2 * self._last[partition][1], _SECONDS_MAX)
        self._last[partition] = now, pause
        return pause

    def left(self, partition: int) -> float:
        if partition not in self._last:
            return 0.0
        return max(0.0, sum(self._last[partition]) - time.monotonic())
