"""The thread in which the plain interface runs the asyncio code.

All plain clients of a process share it, because the event loops of grpc.aio disturb each other.
"""

import asyncio
import collections
import logging
import os
import sys
import threading
from collections.abc import AsyncIterator, Coroutine, Iterator
from concurrent.futures import Future
from typing import Any

from ._fork import check_process
from ._tasks import Client

_LOG = logging.getLogger("quorum_client")


def _report(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
    # All event loops wake up for each event of grpc.aio, and fail if it was another one's.
    if "PollerCompletionQueue" not in context["message"]:
        loop.default_exception_handler(context)


class LoopThread:
    _lock = threading.Lock()
    _shared: LoopThread | None = None

    @classmethod
    def shared(cls) -> LoopThread:
        check_process()
        with cls._lock:
            if cls._shared is None or cls._shared.pid != os.getpid():
                cls._shared = cls()
        return cls._shared

    def __init__(self) -> None:
        self.loop = asyncio.new_event_loop()
        self.loop.set_exception_handler(_report)
        self.pid = os.getpid()
        # True once no later flush is certain, because the program runs its exit handlers.
        self.exiting = False
        # The clients whose exit handlers are still to end, and the sends that these must await.
        self.unflushed: set[Client] = set()
        self._callback_sends: collections.deque[Future[Any]] = collections.deque()
        self._thread = threading.Thread(target=self._serve, name="quorum", daemon=True)
        self._thread.start()

    def _serve(self) -> None:
        while True:
            try:
                self.loop.run_forever()
            except (SystemExit, KeyboardInterrupt):
                # The end of this thread would hang every call of every client.
                _LOG.exception("a callback cannot end the program from the client's thread")

    def check_may_send(self) -> None:
        check_process(self.pid)
        if self.exiting and not self.unflushed and threading.current_thread() is self._thread:
            raise RuntimeError(
                "a callback cannot send this late in the program's exit, because no flush would "
                "follow; send from the exit handler itself"
            )

    def await_at_exit(self, send: Future[Any]) -> None:
        """A callback must not wait, so it leaves its send to `flush_at_exit`."""
        if threading.current_thread() is self._thread:
            self._callback_sends.append(send)
        else:
            send.result()

    def flush_at_exit(self, client: Client) -> None:
        self.exiting = True
        try:
            self.run(client.flush(check=True, only_sends=True))
        finally:
            if not isinstance(sys.exception(), KeyboardInterrupt):
                self.run(self._await_callback_sends(client))

    async def _await_callback_sends(self, client: Client) -> None:
        """The wait needs a limit, because each callback may send again."""
        seconds = client.timeout
        try:
            async with asyncio.timeout(seconds):
                while self._callback_sends:
                    await asyncio.wait([send := asyncio.wrap_future(self._callback_sends[0])])
                    self._callback_sends.popleft()
                    if not send.cancelled() and (error := send.exception()):
                        _LOG.error("a send has failed: %s", error)
        except TimeoutError:
            _LOG.error("sends of callbacks may be lost, because the exit has waited %g s", seconds)
        finally:
            self.unflushed.discard(client)

    def check_may_wait(self) -> None:
        check_process(self.pid)
        if threading.current_thread() is self._thread:
            raise RuntimeError(
                "a callback must not wait for the client, because it runs in the client's thread; "
                "hand its work to a queue"
            )

    def run[Result](self, work: Coroutine[Any, Any, Result]) -> Result:
        """Waits for the result. An interrupt, such as Ctrl-C, cancels the work."""
        try:
            self.check_may_wait()
        except RuntimeError:
            work.close()
            raise
        future = asyncio.run_coroutine_threadsafe(work, self.loop)
        try:
            return future.result()
        finally:
            future.cancel()

    def iterate[Result](self, source: AsyncIterator[Result]) -> Iterator[Result]:
        """The event loop closes the source when the result is dropped."""

        async def step() -> Result | None:
            return await anext(source, None)

        while (item := self.run(step())) is not None:
            yield item
