"""The producer of the plain interface."""

from collections.abc import Iterable
from concurrent.futures import Future
from types import TracebackType
from typing import Any, Self

from ._append import Append
from ._client import ClientCore
from ._futures import SendFuture
from ._producer import ProducerCore
from ._scope import ScopeCore, keeping_exception
from ._thread import LoopThread
from ._values import Committed, Data, Headers, KeyState, NewRecord


class _Sender:
    """The ways to append that a producer and its scopes share."""

    def __init__(self, core: ProducerCore, scope: ScopeCore, thread: LoopThread) -> None:
        self._core = core
        self._scope = scope
        self._thread = thread

    def send(
        self,
        topic: str,
        value: Data | None,
        *,
        key: Data | None = None,
        partition: int | None = None,
        headers: Headers = (),
        timestamp_ms: int | None = None,
        expected_offset: int | None = None,
    ) -> Future[Committed]:
        """Begins an append, and returns the future of its outcome. Waits while the buffer is full.

        If the producer has no name, the future can be cancelled until the record is sent. Its
        callbacks run in the client's thread, and must not block. In an exit handler that runs after
        the client's own, the call waits for the outcome, and raises a failure.

        Args:
            value: None is a tombstone, which deletes the key.
            partition: None: that of the key, or with key.partitioner=prefix that of its first
                component. Records without a key stay with one partition for 16 KiB, and then go to
                the next one.
            expected_offset: Append only if the log reaches this offset, and has no record at or
                above it. Otherwise the reason is OFFSET_MISMATCH.

        Raises:
            RefusedError: The producer has not taken the append, for example for lack of room.
        """
        self._thread.check_may_send()
        future = SendFuture()
        if waiting := self._core.send(
            topic, partition, key, value, headers, timestamp_ms, expected_offset, future,
            self._scope,
        ):
            self._thread.run(self._core.admit(waiting))
        if self._thread.exiting:
            self._thread.await_at_exit(future)
        return future

    def append(
        self,
        topic: str,
        value: Data | None,
        *,
        key: Data | None = None,
        partition: int | None = None,
        headers: Headers = (),
        timestamp_ms: int | None = None,
        expected_offset: int | None = None,
    ) -> Committed:
        """Like `send`, but waits for the outcome. After Ctrl-C, that outcome is unknown.

        Raises:
            RefusedError: The record is not in the log, and never will be.
            UnknownOutcomeError: The record may be in the log, now or later.
        """
        records = [NewRecord(value, key, headers, timestamp_ms)]
        committed: Committed = self._wait(topic, partition, records, expected_offset)
        return committed

    def append_all(
        self,
        topic: str,
        records: Iterable[NewRecord],
        *,
        partition: int,
        expected_offset: int | None = None,
    ) -> Committed:
        """Like `append`, for several records. The log gets all of them in a row, or none."""
        committed: Committed = self._wait(topic, partition, list(records), expected_offset)
        return committed

    def compare_and_set(
        self, state: KeyState, value: Data | None, *, also: Iterable[NewRecord] = ()
    ) -> Committed:
        """Sets the key of a state, unless the key was written after the state was read.

        Args:
            value: None deletes the key.
            also: Further records for the same batch in the state's partition. Their keys must be
                unchanged since that read too. If `get` has hashed its key, a key that hashes to
                another partition is refused.

        Raises:
            ConflictError: Nothing was written. Get the key, and decide again.
            UnknownOutcomeError: The update may still commit. Deciding again could apply it twice.
        """
        committed: Committed = self._await(self._core.prepare_update(state, value, also, Future()))
        return committed

    def _wait(
        self, topic: str, partition: int | None, records: list[NewRecord] | None, offset: int | None
    ) -> Any:
        return self._await(self._core.prepare(topic, partition, records, offset, Future()))

    def _await(self, append: Append) -> Any:
        self._thread.check_may_wait()
        try:
            if not self._core.offer(append):
                self._thread.run(self._core.admit(append))
            return append.future.result()
        finally:
            append.future.cancel()


class Producer(_Sender):
    """Appends each record once, through failovers. Any thread may use it.

    The appends to a partition get into the log in the order of their calls. A producer without a
    name goes on after a failed append. One with a name ends on a partition after a failed `send`,
    so that nothing behind it commits, and also when it is fenced or an outcome is unknown. A
    refusal that a call raises itself ends nothing, so use `append` for what may fail. No producer
    appends to a topic that was replaced under it.

    A producer without a name has up to five batches of a partition in flight, and one with a name
    has one. An outage that outlasts the timeout can leave so many batches with unknown outcomes.
    """

    def __init__(self, client: ClientCore, core: ProducerCore, thread: LoopThread) -> None:
        super().__init__(core, core.own_scope, thread)
        self._client = client

    def init(self, topic: str, partition: int) -> None:
        """Fences the earlier producers of the name now. Their appends that are not in the log yet
        never get there, so read the log after this call."""
        self._wait(topic, partition, None, None)

    def scope(self) -> Scope:
        """Returns a view of this producer whose flush covers only the view's own sends."""
        return Scope(self._core, ScopeCore(), self._thread)

    def flush(self, *, check: bool = True) -> None:
        """Waits for the outcomes of all earlier appends.

        Once a `send` has failed, every flush and close raises its error, so that no caller takes
        another's failure away. To go on after a failure, send through a `scope`. A failed send of a
        scope counts here only until a flush of that scope has reported it.

        Pass `check=False` if you look at each future yourself. A failure is also logged if, within
        a second, no flush reports it and the program does not read its future.
        """
        self._thread.run(self._core.flush(check))

    def close(self, *, check: bool = True) -> None:
        """Flushes, and ends the producer.

        So does a `with` block. If it ends with another exception, a failed send is logged instead.
        After Ctrl-C it waits only for sends, and a second Ctrl-C abandons them.
        """
        self._thread.run(self._client.close_producer(self._core, check))

    def abort(self) -> None:
        """Ends the producer at once. Appends on their way are unknown, and the others refused."""
        self._thread.run(self._client.abort_producer(self._core))

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: object, traceback: TracebackType | None
    ) -> None:
        self._thread.run(self._client.end_block(kind, self._core))


class Scope(_Sender):
    """A view of a producer, from `Producer.scope`. Any thread may use it.

    Its sends share the producer's batches, order and buffer, so a scope costs almost nothing.
    Handlers that share a producer take a new scope for each batch. A `with` block flushes it. If
    the block ends with another exception, a failed send is logged instead.
    """

    def flush(self, *, check: bool = True) -> None:
        """Waits for the scope's earlier sends. Once one has failed, every flush raises its error.

        Pass `check=False` if you look at each future yourself. The producer's flush and close then
        do not report these failures either.
        """
        self._thread.run(self._core.flush_scope(self._scope, check))

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: object, traceback: TracebackType | None
    ) -> None:
        with keeping_exception(kind):
            self.flush()
