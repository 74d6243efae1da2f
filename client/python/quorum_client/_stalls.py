"""Warns while a member is blocked. It retries without an end, so no error would ever tell."""

import asyncio
import contextlib
import logging
from collections.abc import Awaitable, Callable, Hashable, Iterator
from typing import TypeAlias

from ._values import Owners

# All that waits now, with its partition and its cause. A key stays the same while the wait lasts.
Stalls: TypeAlias = dict[Hashable, str]

LOOK_SECONDS = 2.5
# A failover is over before a wait has been seen so often.
_LOOKS_TO_WARN = 3
_LOOKS_PER_WARNING = 4
_LOOKS_PER_QUESTION = 2
# Each member of a large group asks less often, so that the coordinator gets so many at each look.
_QUESTIONS_PER_LOOK = 10

_LOG = logging.getLogger("quorum_client")


class StallNotices:
    def __init__(self, name: str) -> None:
        self._name = name
        self._looks: dict[Hashable, int] = {}
        self._quiet_looks = 0

    def look(self, stalls: Stalls) -> None:
        self._looks = {key: self._looks.get(key, 0) + 1 for key in stalls}
        self._quiet_looks -= 1
        lasting = [text for key, text in stalls.items() if self._looks[key] >= _LOOKS_TO_WARN]
        if lasting and self._quiet_looks <= 0:
            self._quiet_looks = _LOOKS_PER_WARNING
            _LOG.warning("%s is blocked, and keeps waiting: %s", self._name, lasting[0])


class UnownedWatch:
    """Follows one partition without an owner, and paces the questions to the coordinator."""

    def __init__(self) -> None:
        self.partition: int | None = None
        self._sightings = 0
        self._looks_left = 0

    def look(self) -> bool:
        """Returns True if a question is due."""
        self._looks_left -= 1
        return self._looks_left <= 0

    def note(self, owners: Owners | None) -> None:
        """None: there is no answer."""
        unowned, members = (owners.unowned, len(owners.members)) if owners else ((), 0)
        if self.partition not in unowned:
            self.partition, self._sightings = next(iter(unowned), None), 0
        self._sightings += 1
        # Each look before a warning needs a fresh answer.
        if self.partition is None or self._sightings >= _LOOKS_TO_WARN:
            self._looks_left = max(_LOOKS_PER_QUESTION, members // _QUESTIONS_PER_LOOK)


@contextlib.contextmanager
def warning_of_stalls(name: str, find: Callable[[], Awaitable[Stalls]]) -> Iterator[None]:
    async def watch() -> None:
        notices = StallNotices(name)
        while True:
            await asyncio.sleep(LOOK_SECONDS)
            notices.look(await find())

    task = asyncio.create_task(watch())
    try:
        yield
    finally:
        task.cancel()
