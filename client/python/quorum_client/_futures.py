"""The futures of sends. They tell a producer whether the program cares for their outcome."""

import asyncio
import concurrent.futures
import logging
from collections.abc import Callable, Generator
from typing import Any, TypeAlias

from ._values import Committed

AnyFuture: TypeAlias = asyncio.Future[Any] | concurrent.futures.Future[Any]

_LOG = logging.getLogger("quorum_client")


class _Noted:
    # True once the outcome was read. A callback counts as reading.
    _heard = False
    # The futures that a run holds strongly.
    _keeper: list[Any] | None = None

    def _keep(self) -> None:
        """A callback or a cancellation must take effect even if the program drops the future."""
        if (keeper := self._keeper) is not None:
            keeper.append(self)
            self._keeper = None


def _decide[Outcome](setter: Callable[[Outcome], None], outcome: Outcome) -> None:
    """A callback that calls `sys.exit` must not keep the rest of its batch from its outcome."""
    try:
        setter(outcome)
    except (SystemExit, KeyboardInterrupt):
        _LOG.exception("a callback cannot end the program from the client's thread")


class SendFuture(_Noted, concurrent.futures.Future[Committed]):
    def result(self, timeout: float | None = None) -> Committed:
        self.exception(timeout)
        return super().result()

    def exception(self, timeout: float | None = None) -> BaseException | None:
        error = super().exception(timeout)
        self._heard = True
        return error

    def add_done_callback(self, fn: Any) -> None:
        self._heard = True
        self._keep()
        super().add_done_callback(fn)

    def set_result(self, result: Committed) -> None:
        _decide(super().set_result, result)

    def set_exception(self, exception: BaseException | None) -> None:
        _decide(super().set_exception, exception)

    def cancel(self) -> bool:
        self._keep()
        return super().cancel()


class AioSendFuture(_Noted, asyncio.Future[Committed]):
    """`await` counts as reading too."""

    def result(self) -> Committed:
        self.exception()
        return super().result()

    def exception(self) -> BaseException | None:
        error = super().exception()
        self._heard = True
        return error

    def add_done_callback(self, fn: Any, /, **options: Any) -> None:
        self._heard = True
        self._keep()
        super().add_done_callback(fn, **options)

    def cancel(self, msg: Any = None) -> bool:
        self._keep()
        return super().cancel(msg)

    def __await__(self) -> Generator[Any, None, Committed]:
        self._heard = True
        return super().__await__()


AnySendFuture: TypeAlias = SendFuture | AioSendFuture


def claim(future: AnyFuture) -> bool:
    """Returns False if the future is cancelled. Call this only once for each."""
    if isinstance(future, asyncio.Future):
        return not future.cancelled()
    return future.set_running_or_notify_cancel()


def is_heard(future: AnyFuture) -> bool:
    # A future that was cancelled after its append was sent never gets the outcome.
    return isinstance(future, _Noted) and future._heard and not future.cancelled()
