"""Consume for the plain interface: each partition has a thread for its handler."""

import asyncio
import contextlib
import functools
import inspect
import queue
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future

from ._client import ClientCore
from ._consume_values import Batch, Call, ConsumeOptions
from ._consumer import Consumer
from ._plain_lead import await_thread, check_stop, run_until_stop
from ._thread import LoopThread

_Job = tuple[Batch, Future[BaseException | None]]


def _call(handle: Callable[[Batch], object], batch: Batch) -> BaseException | None:
    try:
        result = handle(batch)
    except BaseException as error:
        return error
    if inspect.isawaitable(result) or inspect.isgenerator(result) or inspect.isasyncgen(result):
        # Its work has not run, so the position must not move.
        return TypeError(f"handle has returned a {type(result).__name__} instead of running it")
    return None


@contextlib.contextmanager
def _calls_in_thread(
    handle: Callable[[Batch], object], after_call: Callable[[], None], name: str
) -> Iterator[Call]:
    """One thread takes all batches of a grant, because handlers keep connections by thread."""
    jobs: queue.SimpleQueue[_Job | None] = queue.SimpleQueue()

    def serve() -> None:
        while (job := jobs.get()) is not None:
            job[1].set_result(_call(handle, job[0]))

    async def call(batch: Batch) -> BaseException | None:
        outcome: Future[BaseException | None] = Future()
        jobs.put((batch, outcome))
        error = await await_thread(asyncio.wrap_future(outcome))
        after_call()
        return error

    threading.Thread(target=serve, name=f"quorum-{name}", daemon=True).start()
    try:
        yield call
    finally:
        jobs.put(None)


def consume(
    client: ClientCore,
    thread: LoopThread,
    options: ConsumeOptions,
    handle: Callable[[Batch], object],
    stop: threading.Event | None,
) -> None:
    if not callable(handle) or inspect.iscoroutinefunction(handle):
        raise TypeError("handle must be a plain function; for `async def`, use quorum_client.aio")
    check_stop(stop)
    thread.check_may_wait()

    def look_at_stop() -> None:
        """The handler may see the event before `run_until_stop` does."""
        if stop is not None and stop.is_set():
            consumer.leave()

    consumer = Consumer(client, options, functools.partial(_calls_in_thread, handle, look_at_stop))
    run_until_stop(thread, consumer, consumer.run(), stop)
