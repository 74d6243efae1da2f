"""The records of one call, or of several sends, on their way through a producer."""

import asyncio
import concurrent.futures
import copy
import weakref
from collections.abc import Iterable
from dataclasses import dataclass
from typing import TypeAlias

from ._errors import QuorumError
from ._futures import AnyFuture, AnySendFuture, claim
from ._scope import ScopeCore
from ._values import Committed, Position


@dataclass(slots=True)
class Append:
    """An append without an outcome. Without records, it only asks for the producer's id."""

    topic: str
    partition: int | None
    # The key of the first record, which chooses the partition.
    key: bytes | None
    # Each is a result of `encode`.
    records: list[bytes]
    size: int
    expected_offset: int | None
    deadline: float
    future: AnyFuture
    # The scope whose flush reports a failure. None if the caller waits for the outcome.
    scope: ScopeCore | None
    # For a compare-and-set: the position of its read. The condition then covers only the keys.
    read_at: Position | None = None
    # None until the lane has asked for the append. After that, the caller cannot withdraw it.
    claimed: bool | None = None
    # True for a send on which later appends may depend, so it needs an outcome even if cancelled.
    irrevocable: bool = False

    calls = 1

    @property
    def awaited(self) -> bool:
        return self.scope is None

    @property
    def is_withdrawn(self) -> bool:
        return not self.irrevocable and self.future.done()

    @property
    def goes_alone(self) -> bool:
        return self.expected_offset is not None or not self.records

    def claim(self) -> bool:
        """Returns False if the caller has cancelled the append in time."""
        if self.claimed is None:
            self.claimed = claim(self.future)
        return self.claimed

    def split(self) -> list[Append]:
        return [self]

    def decide(self, outcome: Committed | QuorumError | None) -> None:
        if self.future.done():
            return
        if isinstance(outcome, QuorumError):
            # A copy, because an exception collects the tracebacks of all who raise it.
            self.future.set_exception(copy.copy(outcome))
            if isinstance(self.future, asyncio.Future):
                # The producer reports the failure, so asyncio need not. A subclass would take this
                # call for the program's.
                asyncio.Future.exception(self.future)
        else:
            self.future.set_result(outcome)


class Run:
    """A scope's consecutive sends of one record to a partition, which pass the lane as one append.

    A run can only commit. Before one of its sends fails or is withdrawn, the lane splits it. The
    run holds its futures weakly, because most programs drop them, and they then need no outcome.
    Sends join under the producer's lock, until the event loop takes the run.
    """

    awaited = goes_alone = is_withdrawn = False
    expected_offset = read_at = None

    def __init__(
        self, topic: str, scope: ScopeCore, deadline: float, open_until: float, irrevocable: bool
    ) -> None:
        self.topic = topic
        self.scope = scope
        self.deadline = deadline
        self.open_until = open_until
        self.irrevocable = irrevocable
        self.size = 0
        self.records: list[bytes] = []
        # The index of each future that still exists. An entry removes itself, in any thread.
        self._indexes: dict[weakref.ref[AnySendFuture], int] = {}
        self._kept: list[AnySendFuture] = []
        # The indexes of the sends that were cancelled in time. None until the run is claimed.
        self._cancelled: set[int] | None = set() if irrevocable else None

    def add(self, record: bytes, future: AnySendFuture) -> None:
        if self.irrevocable:
            claim(future)
        future._keeper = self._kept
        self._indexes[weakref.ref(future, self._indexes.pop)] = len(self.records)
        self.size += len(record)
        # This comes last, so that Ctrl-C leaves no record without its future.
        self.records.append(record)

    @property
    def calls(self) -> int:
        return len(self.records)

    def claim(self) -> bool:
        """Returns False if the caller has cancelled any send in time."""
        if self._cancelled is None:
            self._cancelled = {index for index, future in self._futures() if not claim(future)}
        return not self._cancelled

    def split(self) -> list[Append]:
        parts, futures = [], dict(self._futures())
        for index, record in enumerate(self.records):
            future: AnyFuture = futures.get(index) or concurrent.futures.Future()
            claimed = None if self._cancelled is None else index not in self._cancelled
            parts.append(Append(self.topic, None, None, [record], len(record), None, self.deadline,
                                future, self.scope, None, claimed, self.irrevocable))
        self._kept.clear()
        return parts

    def decide(self, all_sends: Committed) -> None:
        partition, offset = all_sends.partition, all_sends.offset
        epoch, topic_id = all_sends.leader_epoch, all_sends.topic_id
        for index, future in self._futures():
            if not future.done():
                own = Committed(self.topic, partition, offset + index, 1, epoch, topic_id)
                future.set_result(own)
        self._kept.clear()

    def _futures(self) -> list[tuple[int, AnySendFuture]]:
        indexes = self._indexes.copy().items()
        return [(index, future) for weak, index in indexes if (future := weak()) is not None]


Queued: TypeAlias = Append | Run


def split_all(appends: Iterable[Queued]) -> list[Append]:
    return [part for append in appends for part in append.split()]
