"""Lead for the plain interface: each shard's function has a thread."""

import asyncio
import contextlib
import functools
import inspect
import threading
from collections.abc import Callable, Coroutine, Iterable, Iterator
from concurrent.futures import Future, wait
from typing import Any, Protocol

from ._client import ClientCore
from ._futures import SendFuture
from ._kv_values import Condition, Entry, Put
from ._member import LeadOptions
from ._rows import TableView
from ._shard import ShardBase, ShardCore
from ._thread import LoopThread
from ._values import Committed, Data, Headers, NewRecord, check_wait

_STOP_POLL_SECONDS = 0.1


class _Leaves(Protocol):
    def leave(self) -> None: ...
    def stop(self) -> object: ...


class ShardTable(TableView):
    """The table of a shard."""

    def __init__(self, core: ShardCore, thread: LoopThread) -> None:
        super().__init__(core.table_rows())
        self._core = core
        self._thread = thread

    def sync(self, timeout: float | None = None) -> None:
        """Waits until the table has every append that was acknowledged before this call, such as a
        write of `KV`. The timeout is the client's by default, and does not end the shard.

        Raises:
            FencedError: The shard is lost.
            RefusedError: No leader has named the end of the log in time.
            TimeoutError: The table has not reached that end in time.
        """
        self._thread.run(self._core.sync(timeout))


class Shard(ShardBase):
    """A partition that this member owns, for one call of its function. Any thread may use it.

    Each append is in the log once. After a successor's grant, the log refuses it with FencedError.
    That error and an unknown outcome end the shard, and the partition is granted again. While the
    partition has no leader, an append waits. With an append timeout, the shard also ends if its
    table does not show a committed write within that time.
    """

    def __init__(self, core: ShardCore, thread: LoopThread) -> None:
        super().__init__(core)
        self._thread = thread

    @property
    def table(self) -> ShardTable:
        """The last value of each key. It has all records of earlier owners, and follows the log.
        If the table fails, the shard ends, and each use of the table raises that error."""
        return ShardTable(self._core, self._thread)

    def wait(self, timeout: float | None = None) -> bool:
        """Waits until the function must return, and then gives True. False: the time is over."""
        return self._core.ended.wait(None if timeout is None else check_wait(timeout))

    def put(self, key: Data, value: Data | None, *, headers: Headers = ()) -> Committed:
        """Appends a record. The value None deletes the key. When this returns, the table has the
        record, or all later appends are refused.

        This overwrites what other writers, such as `KV`, have stored since you read the key. Use
        `compare_and_set` or `txn` for a key that others write too."""
        return self.append_all([NewRecord(value, key, headers)])

    def compare_and_set(
        self, key: Data, old: Data | None, value: Data | None, *, also: Iterable[NewRecord] = ()
    ) -> Committed:
        """A `txn` that writes a key only if it has the value `old`. A value that has changed and
        changed back passes.

        Args:
            old: The value from `table.get`. None: the key must be absent.
            value: None deletes the key.
            also: Further writes of the same txn, whose keys are not compared. Each needs a key of
                its own, and can have neither headers nor a timestamp.
        """
        request = self._core.txns.compare_and_set(key, old, value, also)
        entries = self._thread.run(self._core.txn(request, ends_by_cancel=False))
        return self._core.txns.committed(entries)

    def txn(
        self,
        *,
        conditions: Iterable[Condition] = (),
        puts: Iterable[Put] = (),
        deletes: Iterable[Data] = (),
    ) -> list[Entry]:
        """Like `KV.txn` on this partition, but fenced. It waits for the shard's earlier appends,
        and returns once the table shows its writes. The shard outlives any refusal except
        fencing and TOPIC_REPLACED.

        Raises:
            ConflictError: A condition is false, and the table shows why. The shard goes on.
            FencedError: The shard has ended, and nothing was written.
            UnknownOutcomeError: The shard has ended. The next owner's table shows the outcome.
        """
        request = self._core.txns.request(conditions, puts, deletes)
        return self._thread.run(self._core.txn(request, ends_by_cancel=False))

    def append_all(self, records: Iterable[NewRecord]) -> Committed:
        """Like `put`, for several records. The log gets all of them in a row, or none."""
        return self._thread.run(self._core.append(list(records), ends_by_cancel=False))

    def send(self, *records: NewRecord) -> Future[Committed]:
        """Begins an append of all these records or none, and returns the future of its outcome.

        Sends share commits, keep their order, and cannot be cancelled. The call waits only while
        4 MiB are buffered. The first send that fails ends the shard, and all later appends are
        refused, so the log has no gap. The member logs the error, calls `on_error`, and starts the
        shard again after a pause. A partition that is asked back moves only after its sends have
        their outcomes."""
        self._thread.check_may_send()
        future = SendFuture()
        if waiting := self._core.send(records, future):
            self._thread.run(self._core.producer.admit(waiting))
        if self._thread.exiting:
            self._thread.await_at_exit(future)
        return future

    def flush(self) -> None:
        """Waits for all earlier sends, as `put` does. Raises the error of one that has failed."""
        self._thread.run(self._core.flush())

    def changes(self) -> Iterator[list[bytes]]:
        """Yields all keys of the table, and then the keys that have changed since the last time.

        The loop waits between changes, and ends with the shard. It misses no change, and names a
        key once even if it has changed several times. A key that the table lacks was deleted."""
        return self._thread.iterate(self._core.changes())


async def _in_thread(
    function: Callable[[Shard], object], thread: LoopThread, core: ShardCore
) -> BaseException | None:
    outcome: Future[BaseException | None] = Future()

    def call() -> None:
        try:
            function(Shard(core, thread))
        except BaseException as error:
            outcome.set_result(error)
        else:
            outcome.set_result(None)

    name = f"quorum-{core.topic}:{core.grant.partition}"
    try:
        threading.Thread(target=call, name=name, daemon=True).start()
    except RuntimeError as error:
        return error
    return await await_thread(asyncio.wrap_future(outcome))


async def await_thread[Result](done: asyncio.Future[Result]) -> Result:
    while not done.done():
        # A thread cannot be cancelled. It learns of the end from its shard.
        with contextlib.suppress(asyncio.CancelledError):
            await asyncio.wait([done])
    return done.result()


def lead(
    client: ClientCore,
    thread: LoopThread,
    options: LeadOptions,
    function: Callable[[Shard], object],
    stop: threading.Event | None,
) -> None:
    if not callable(function) or inspect.iscoroutinefunction(function):
        raise TypeError("function must be a plain function; for `async def`, use quorum_client.aio")
    check_stop(stop)
    thread.check_may_wait()
    member = client.member(options, functools.partial(_in_thread, function, thread))
    run_until_stop(thread, member, client.lead(member), stop)


def check_stop(stop: threading.Event | None) -> None:
    if stop is not None and not hasattr(stop, "is_set"):
        raise TypeError(f"stop must be a threading.Event, not {type(stop).__name__}")


def run_until_stop(
    thread: LoopThread,
    member: _Leaves,
    run: Coroutine[Any, Any, BaseException | None],
    stop: threading.Event | None,
) -> None:
    running = asyncio.run_coroutine_threadsafe(run, thread.loop)
    try:
        while not running.done() and not (stop and stop.is_set()):
            wait([running], _STOP_POLL_SECONDS)
    finally:
        # Also after Ctrl-C. A second one does not wait.
        thread.loop.call_soon_threadsafe(member.leave)
        try:
            error = running.result()
        finally:
            thread.loop.call_soon_threadsafe(member.stop)
    if error is not None:
        raise error
