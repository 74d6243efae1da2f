"""Warns while a member is blocked. It retries without an end, so no error would ever tell."""

import asyncio
import contextlib
import logging
from collections.abc import Callable, Hashable, Iterator
from dataclasses import dataclass, field
from typing import TypeAlias

from ._tasks import spawn

# All that waits now, with its partition and its cause. A key stays the same while the wait lasts.
Stalls: TypeAlias = dict[Hashable, str]

LOOK_SECONDS = 2.5
# A failover is over before a wait has been seen so often.
_LOOKS_TO_WARN = 3
_LOOKS_PER_WARNING = 4

_LOG = logging.getLogger("quorum_client")


@dataclass(frozen=True)
class Unowned:
    """The key of a partition without an owner. The coordinator tells how long that has lasted."""

    partition: int
    seconds: float = field(compare=False)


class StallNotices:
    def __init__(self, name: str) -> None:
        self._name = name
        self._looks: dict[Hashable, int] = {}
        self._quiet_looks = 0

    def look(self, stalls: Stalls) -> None:
        self._looks = {key: self._earlier_looks(key) + 1 for key in stalls}
        self._quiet_looks -= 1
        lasting = [text for key, text in stalls.items() if self._looks[key] >= _LOOKS_TO_WARN]
        if lasting and self._quiet_looks <= 0:
            self._quiet_looks = _LOOKS_PER_WARNING
            _LOG.warning("%s is blocked, and keeps waiting: %s", self._name, lasting[0])

    def _earlier_looks(self, key: Hashable) -> int:
        if isinstance(key, Unowned):
            return int(key.seconds / LOOK_SECONDS)
        return self._looks.get(key, 0)


@contextlib.contextmanager
def warning_of_stalls(name: str, find: Callable[[], Stalls]) -> Iterator[None]:
    async def watch() -> None:
        notices = StallNotices(name)
        while True:
            await asyncio.sleep(LOOK_SECONDS)
            notices.look(find())

    task = spawn(watch())
    try:
        yield
    finally:
        task.cancel()
