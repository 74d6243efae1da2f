"""The options of `consume`, and the batches for its handler."""

import asyncio
import contextlib
import inspect
import threading
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Literal, Protocol, TypeAlias

from ._cursor import set_start
from ._member import check_on_error, member_id
from ._v1.log_pb2 import ConsumeRequest
from ._values import OnError, Record, check_flag, check_int, check_text, check_wait

BATCH_RECORDS = 1000

GroupStart: TypeAlias = Literal["earliest", "latest"] | datetime


class _Grant(Protocol):
    lost: threading.Event

    def is_held(self) -> bool: ...


@dataclass(frozen=True, slots=True)
class Batch:
    """The next records of one partition, for the handler of `consume`.

    Attributes:
        records: At least one, by rising offset.
        leader_epoch, token: The pair rises with each owner of the partition. Give it to other
            systems as a fencing token.
    """

    topic: str
    partition: int
    records: list[Record]
    token: int = 0
    leader_epoch: int = 0
    _grant: _Grant | None = field(default=None, compare=False, repr=False)

    @property
    def active(self) -> bool:
        """False once the partition is lost, so that another member may have the same records. It
        stays True while the member stops, or hands the partition over."""
        return self._grant is None or self._grant.is_held()

    def wait(self, timeout: float) -> bool:
        """Blocks for so many seconds. Returns True as soon as the partition is lost. An asyncio
        handler has no use for this, because a loss cancels it."""
        if self._grant is None:
            time.sleep(timeout)
            return False
        return self._grant.lost.wait(check_wait(timeout))


# Calls the user's handler, and returns what it has raised.
Call: TypeAlias = Callable[[Batch], Awaitable[BaseException | None]]
# Gives the Call for one grant of the partition with this name.
Caller: TypeAlias = Callable[[str], contextlib.AbstractContextManager[Call]]


@dataclass(frozen=True)
class ConsumeOptions:
    topic: str
    group: str
    member: str | None
    batch_records: int
    start: GroupStart
    until_end: bool
    on_error: OnError | None
    store_interval: float

    def __post_init__(self) -> None:
        check_text("topic", self.topic)
        check_text("group", self.group)
        check_int("batch_records", self.batch_records, 1, 2**31 - 1)
        check_flag("until_end", self.until_end)
        if (interval := check_wait(self.store_interval, "store_interval")) < 0:
            raise ValueError(f"store_interval must not be negative, not {self.store_interval}")
        object.__setattr__(self, "store_interval", interval)
        if not isinstance(self.start, str | datetime):
            raise TypeError(
                f'start must be "earliest", "latest" or a datetime, not {type(self.start).__name__}'
                "; to start a partition at an offset, put that position into the group"
            )
        check_on_error(self.on_error)

    @property
    def name(self) -> str:
        return f"consume {self.topic} in group {self.group}"

    def name_of(self, partition: int) -> str:
        return f"consume {self.topic}:{partition} in group {self.group}"

    def request(self) -> ConsumeRequest:
        request = ConsumeRequest(
            topic=self.topic,
            group=self.group,
            member=member_id(self.member),
            max_records=self.batch_records,
            window=2**31 - 1,
            store_interval=timedelta(seconds=self.store_interval) or None,
            until_end=bool(self.until_end),
        )
        set_start(request, self.start)
        return request


def calls_in_task(handle: Callable[[Batch], Awaitable[object]]) -> Caller:
    if not callable(handle):
        raise TypeError(f"handle must be callable, not {type(handle).__name__}")

    async def call(batch: Batch) -> BaseException | None:
        try:
            if not inspect.isawaitable(result := handle(batch)):
                return TypeError("handle must be an `async def`")
            await result
        except asyncio.CancelledError as cancelled:
            failure = RuntimeError("the handler was cancelled, or has awaited a task that was")
            failure.__cause__ = cancelled
            return failure
        except Exception as error:
            return error
        return None

    return lambda _: contextlib.nullcontext(call)
