"""Logs the failed sends whose outcome the program has not read, because their records are lost."""

import asyncio
import collections
import logging
from collections.abc import Iterable

from ._append import Append
from ._errors import QuorumError
from ._futures import is_heard
from ._scope import ScopeCore

_LOG = logging.getLogger("quorum_client")
# The time in which a program may pick up a failure. It also limits the rate of lines.
_UNHEARD_SECONDS = 1.0


class Unheard:
    """The failed sends of one producer. It runs in the event loop."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        # The time at which each is due, the send and its error; the oldest first.
        self._failed: collections.deque[tuple[float, Append, QuorumError]] = collections.deque()
        self._timer: asyncio.TimerHandle | None = None

    def add(self, sends: Iterable[Append], error: QuorumError) -> None:
        due = self._loop.time() + _UNHEARD_SECONDS
        self._failed += [(due, send, error) for send in sends]
        self._plan()

    def clear(self) -> None:
        self._failed.clear()

    def forget(self, scope: ScopeCore) -> None:
        self._failed = collections.deque(one for one in self._failed if one[1].scope is not scope)

    def _plan(self) -> None:
        if self._failed and self._timer is None:
            self._timer = self._loop.call_later(_UNHEARD_SECONDS, self._log)

    def _log(self) -> None:
        self._timer, now, lost = None, self._loop.time(), []
        while self._failed and self._failed[0][0] <= now:
            _, send, error = self._failed.popleft()
            if not is_heard(send.future):
                lost.append((send.topic, error))
        if lost:
            _LOG.error("no flush has reported %d failed sends; the first, to %s: %s",
                       len(lost), *lost[0])
        self._plan()
