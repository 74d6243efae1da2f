"""The tasks of the package, and their way through the end of an event loop.

`asyncio.run` ends by cancelling all tasks at once, while its loop is stopped. A task that then
began to flush would find the batches abandoned, and the connections half open. So the package's
tasks ignore such a cancellation. A guard waits for the program's tasks, closes its client in the
usual way, and then cancels the tasks that are left.
"""

import asyncio
import atexit
import contextlib
import logging
import os
from collections.abc import Awaitable, Coroutine, Iterator
from typing import Any, Protocol

from ._scope import keeping_exception

_LOG = logging.getLogger("quorum_client")
# A program may drop a client whose sends are still buffered, so this set keeps it.
_guards: set[Guard] = set()


def _is_guarded(loop: asyncio.AbstractEventLoop) -> bool:
    return any(guard.get_loop() is loop for guard in _guards.copy())


class _Spared[Result](asyncio.Task[Result]):
    def cancel(self, msg: Any = None) -> bool:
        loop = self.get_loop()
        return (loop.is_running() or not _is_guarded(loop)) and super().cancel(msg)


def spawn[Result](work: Coroutine[Any, Any, Result]) -> asyncio.Task[Result]:
    """Like `asyncio.create_task`. The task must end when its client closes."""
    return _Spared(work)


@contextlib.contextmanager
def sparing_tasks() -> Iterator[None]:
    """Spares the tasks that the block creates, and those that they create in their first step.

    gRPC awaits the status of a stream in such a task. Without it, the stream would never end."""
    loop, factories = asyncio.get_running_loop(), []

    def begin() -> None:
        factories.append(loop.get_task_factory())
        loop.set_task_factory(lambda _, work, **options: _Spared(work, **options))

    def end() -> None:
        loop.set_task_factory(factories.pop())

    # The loop runs callbacks in order, so the first steps run between the two that are queued here.
    begin()
    loop.call_soon(begin)
    try:
        yield
    finally:
        end()
        loop.call_soon(end)


class Client(Protocol):
    timeout: float

    def has_open_appends(self) -> bool: ...
    async def flush(self, check: bool, only_sends: bool) -> None: ...
    async def close(self, check: bool, only_sends: bool) -> None: ...


async def _logging_failure(flush: Awaitable[None]) -> None:
    with keeping_exception(asyncio.CancelledError):
        await flush


class Guard(asyncio.Task[None]):
    """Closes a client when the running event loop ends."""

    def __init__(self, client: Client) -> None:
        self._client = client
        self._loop_ends = asyncio.Event()
        self._dismissed = False
        self._pid = os.getpid()
        super().__init__(self._run(), name="quorum-guard", loop=asyncio.get_running_loop())
        _guards.add(self)
        self.add_done_callback(_guards.discard)

    def cancel(self, msg: Any = None) -> bool:
        if self.done() or self.get_loop().is_running():
            return super().cancel(msg)
        self._loop_ends.set()
        return True

    def dismiss(self) -> list[asyncio.Task[None]]:
        """For a client that has closed. Returns the task that is about to end."""
        self._dismissed = True
        return [self] if not self._loop_ends.is_set() and self.cancel() else []

    async def _run(self) -> None:
        try:
            await self._loop_ends.wait()
        except asyncio.CancelledError:
            if not self._dismissed:
                # The program has cancelled all tasks itself, and so has failed its open sends.
                await _logging_failure(self._client.flush(check=True, only_sends=True))
            raise
        try:
            # The program's tasks may still send in their `finally` blocks.
            tasks = [task for task in asyncio.all_tasks() if not isinstance(task, _Spared)]
            if ending := [task for task in tasks if task.cancelling()]:
                await asyncio.wait(ending)
            await _logging_failure(self._client.close(check=True, only_sends=True))
        finally:
            _guards.discard(self)
            if not _is_guarded(self.get_loop()):
                for task in asyncio.all_tasks():
                    if isinstance(task, _Spared):
                        task.cancel()

    def flush_at_exit(self) -> None:
        """For a loop that nobody has ended, as after `run_until_complete` or in a daemon thread."""
        loop, client = self.get_loop(), self._client
        # If the loop has begun to end, Ctrl-C has interrupted that, and so abandoned the sends.
        if os.getpid() != self._pid or self._loop_ends.is_set() or not client.has_open_appends():
            return
        if loop.is_closed():
            _LOG.error("an event loop was closed before its client, so buffered sends are lost")
            return
        flush = _logging_failure(client.flush(check=True, only_sends=True))
        if loop.is_running():
            asyncio.run_coroutine_threadsafe(flush, loop).result(2 * client.timeout)
        else:
            loop.run_until_complete(flush)


@atexit.register
def _flush_all() -> None:
    for guard in _guards.copy():
        guard.flush_at_exit()
