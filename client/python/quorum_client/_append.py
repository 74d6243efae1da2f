"""One call's records on their way through a producer."""

import asyncio
import concurrent.futures
import copy
from dataclasses import dataclass
from typing import Any

from ._errors import QuorumError
from ._v1 import record_pb2
from ._values import Committed, Position


@dataclass(slots=True)
class Append:
    """An append without an outcome. Without records, it only asks for the producer's id."""

    topic: str
    partition: int | None
    records: list[record_pb2.Record]
    size: int
    expected_offset: int | None
    deadline: float
    future: asyncio.Future[Any] | concurrent.futures.Future[Any]
    # True if the caller waits for the outcome, so that `flush` need not report it.
    awaited: bool
    # For a compare-and-set: the position of its read. The condition then covers only the keys.
    read_at: Position | None = None
    # None until the lane has asked for the append. After that, the caller cannot withdraw it.
    claimed: bool | None = None
    # True for a send on which later appends may depend, so it needs an outcome even if cancelled.
    irrevocable: bool = False

    @property
    def is_withdrawn(self) -> bool:
        return not self.irrevocable and self.future.done()

    @property
    def goes_alone(self) -> bool:
        return self.expected_offset is not None or not self.records

    def claim(self) -> bool:
        """Returns False if the caller has cancelled the append in time."""
        if self.claimed is None:
            if isinstance(self.future, asyncio.Future):
                self.claimed = not self.future.cancelled()
            else:
                self.claimed = self.future.set_running_or_notify_cancel()
        return self.claimed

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
