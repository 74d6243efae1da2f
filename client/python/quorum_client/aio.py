"""The asyncio interface. Each class behaves like that of the same name in `quorum_client`.

    async with quorum_client.aio.connect("127.0.0.1:7101") as client:
        async with client.producer() as producer:
            await producer.append("orders", "paid", key="order-1")
        async for record in client.tail("orders", 0, follow=False):
            print(record.key, record.value)

A client and all that it makes belong to one event loop, and callbacks run in that loop. Any wait
may be cancelled. A tail loses no record by that. A cancelled append is withdrawn if it was not sent
yet, so its outcome is unknown, and the producer goes on. The `send` of a shard or a named producer
is never withdrawn, because later appends may depend on it.

gRPC may log `PollerCompletionQueue` errors if two event loops use `grpc.aio`. The blocking
interface counts as one.
"""

import asyncio
import inspect
import weakref
from collections.abc import (
    AsyncGenerator,
    AsyncIterator,
    Awaitable,
    Callable,
    Generator,
    Iterable,
    Mapping,
)
from typing import Any, Self

from ._aio_kv import KV, Lock, Watch
from ._aio_lead import Shard, ShardTable
from ._aio_producer import Producer, Scope
from ._client import ClientCore
from ._consume_values import BATCH_RECORDS, Batch, ConsumeOptions, GroupStart, calls_in_task
from ._consumer import Consumer
from ._credentials import Credentials, Path, Tls, Token
from ._key_stub import AioKeyStub as KeyStub
from ._member import LeadOptions
from ._producer import BATCH_BYTES, BUFFER_BYTES
from ._rows import TABLE_BYTES, TableView
from ._shard import ShardCore
from ._table import TableCore
from ._tail import TailBase, TailCore
from ._tail_many import ManyCore, Starts, TailManyBase
from ._values import (
    Committed,
    Data,
    Event,
    KeyState,
    OnChange,
    OnError,
    Owners,
    Record,
    Start,
    TableState,
    Topic,
    check_timeout,
)

__all__ = [
    "KV",
    "Batch",
    "Client",
    "KeyStub",
    "Lock",
    "Producer",
    "Scope",
    "Shard",
    "ShardTable",
    "Table",
    "Tail",
    "TailMany",
    "Watch",
    "connect",
]


def connect(
    bootstrap: str | Iterable[str],
    *,
    tls: Tls = False,
    tls_dir: Path | None = None,
    tls_server_name: str | None = None,
    token: Token | None = None,
    token_file: Path | None = None,
    direct: bool = False,
    timeout: float | None = None,
) -> Client:
    """Like `quorum_client.connect`. Use the result with `await` or `async with`."""
    credentials = Credentials(tls, tls_dir, tls_server_name, token_file, token)
    return Client(ClientCore(bootstrap, credentials, direct, timeout))


class _Opens:
    """Lets both `await` and `async with` open an object, once."""

    _opened = False

    async def _open(self) -> None:
        raise NotImplementedError

    async def __aenter__(self) -> Self:
        if not self._opened:
            await self._open()
            self._opened = True
        return self

    def __await__(self) -> Generator[Any, None, Self]:
        return self.__aenter__().__await__()


class Client(_Opens):
    """The connection to a cluster, from `connect`.

    The end of `asyncio.run` flushes and closes a client that is still open, after the program's
    other tasks have ended. A failed send is then only logged, so close the client yourself.
    """

    def __init__(self, core: ClientCore) -> None:
        self._core = core

    async def create_topic(
        self,
        name: str,
        partitions: int = 1,
        *,
        replicas: int | None = None,
        config: Mapping[str, str | int] | None = None,
        exist_ok: bool = False,
    ) -> Topic:
        """Creates a topic. With `exist_ok`, a topic of that name is returned as it is."""
        return await self._core.create_topic(name, partitions, replicas, config, exist_ok)

    async def describe_topic(self, name: str) -> Topic:
        return await self._core.describe_topic(name)

    async def list_topics(self) -> list[Topic]:
        """Returns all topics except those of the system, by name."""
        return await self._core.list_topics()

    async def alter_topic(
        self, name: str, config: Mapping[str, str | int | None], *, topic_id: int | None = None
    ) -> Topic:
        """Changes settings. The value None restores a default."""
        return await self._core.alter_topic(name, config, topic_id)

    async def increase_partitions(
        self, name: str, count: int, *, topic_id: int | None = None, force: bool = False
    ) -> Topic:
        """Adds empty partitions until the topic has `count`. A compacted topic needs `force`."""
        return await self._core.increase_partitions(name, count, topic_id, force)

    async def increase_replicas(
        self, name: str, count: int, *, topic_id: int | None = None
    ) -> Topic:
        """Raises the replication factor to `count`. The new replicas catch up after the call."""
        return await self._core.increase_replicas(name, count, topic_id)

    async def delete_topic(self, name: str, *, topic_id: int | None = None) -> None:
        """Deletes a topic with all its records."""
        await self._core.delete_topic(name, topic_id)

    async def get(
        self, topic: str, key: Data, *, partition: int | None = None, stale_ok: bool = False
    ) -> KeyState:
        """Reads one key of a compacted topic, linearizably unless `stale_ok` is set."""
        return await self._core.get(topic, key, partition, stale_ok)

    def kv(self, topic: str, *, partition: int | None = None) -> KV:
        """Returns the keys, watches and locks of a compacted topic. This sends nothing."""
        return KV(self._core.kv(topic, partition))

    def keys(self) -> KeyStub:
        """Returns the stub of KeyService and HistoryService, with this client's nodes, credentials
        and retries."""
        return self._core.keys()

    def producer(
        self,
        name: str | None = None,
        *,
        timeout: float | None = None,
        buffer_bytes_max: int = BUFFER_BYTES,
        batch_bytes_max: int = BATCH_BYTES,
        topic_ids: Mapping[str, int] | None = None,
    ) -> Producer:
        """Makes a producer for any topics. This sends nothing."""
        core = self._core.producer(
            asyncio.get_running_loop(), name, timeout, buffer_bytes_max, batch_bytes_max, topic_ids
        )
        self._core.close_with_loop()
        return Producer(self._core, core)

    def tail(
        self,
        topic: str,
        partition: int,
        start: Start = "earliest",
        *,
        follow: bool = True,
        stale_ok: bool = False,
    ) -> Tail:
        """Reads a partition. `await`, `async with` or the first read fixes the start."""
        return Tail(self._core, topic, partition, start, follow, stale_ok)

    def tail_many(
        self,
        topic: str,
        partitions: Starts | None = None,
        *,
        follow: bool = True,
        stale_ok: bool = False,
    ) -> TailMany:
        """Reads many partitions over one stream. It opens as a `tail` does."""
        return TailMany(self._core, self._core.many(topic, follow, stale_ok), partitions)

    def table(
        self,
        topic: str,
        partition: int,
        *,
        on_change: OnChange | None = None,
        saved: TableState | None = None,
        bytes_max: int = TABLE_BYTES,
        timeout: float | None = None,
    ) -> Table:
        """Makes the table of a partition. `await` or `async with` loads it."""
        seconds = self._core.timeout if timeout is None else check_timeout(timeout)
        core = self._core.table(topic, partition, saved, on_change, bytes_max)
        return Table(self._core, core, seconds)

    async def lead(
        self,
        topic: str,
        function: Callable[[Shard], Awaitable[object]],
        *,
        name: str = "lead",
        member: str | None = None,
        address: str = "",
        table: bool = True,
        table_bytes_max: int = TABLE_BYTES,
        append_timeout: float | None = None,
        restart_on_error: bool = False,
        leave_on_hang: bool = False,
        on_error: OnError | None = None,
    ) -> None:
        """Joins the copies of this program, and runs `function` for each partition that it gets.

        Each call is a task, which is cancelled when its shard ends. A partition that is asked back
        moves only after the task, so a `finally` block may still append. Cancel `lead` to leave.
        A function that blocks the event loop also stops the heartbeats.
        """
        if not callable(function):
            raise TypeError(f"function must be callable, not {type(function).__name__}")

        async def work(core: ShardCore) -> BaseException | None:
            try:
                if not inspect.isawaitable(call := function(Shard(core))):
                    raise TypeError("function must be an `async def`")
                await call
            except asyncio.CancelledError as cancelled:
                if core.ended.is_set():
                    raise
                failure = RuntimeError(
                    f"the function for {topic}:{core.grant.partition} was cancelled, or has "
                    "awaited a task that was cancelled, although its shard has not ended"
                )
                failure.__cause__ = cancelled
                return failure
            except Exception as error:
                return error
            return None

        options = LeadOptions(topic, name, member, address, table, table_bytes_max, append_timeout,
                              restart_on_error, leave_on_hang, on_error)
        self._core.close_with_loop()
        error = await self._core.lead(self._core.member(options, work))
        if error is not None:
            raise error

    async def consume(
        self,
        topic: str,
        group: str,
        handle: Callable[[Batch], Awaitable[object]],
        *,
        member: str | None = None,
        batch_records: int = BATCH_RECORDS,
        start: GroupStart = "earliest",
        until_end: bool = False,
        store_interval: float = 0,
        on_error: OnError | None = None,
    ) -> None:
        """Calls `handle` with the records of a topic, as a member of a consumer group.

        Each call of `handle` is a task, which is cancelled only if its partition is lost. Cancel
        `consume` to leave: it then waits for the running calls, and stores their positions.
        """
        options = ConsumeOptions(
            topic, group, member, batch_records, start, until_end, on_error, store_interval
        )
        error = await Consumer(self._core, options, calls_in_task(handle)).run()
        if error is not None:
            raise error

    async def owners(self, topic: str, *, name: str = "lead") -> Owners:
        """Returns the members of a group, with their partitions."""
        return await self._core.owners(topic, name)

    def watch_owners(self, topic: str, *, name: str = "lead") -> AsyncGenerator[Owners]:
        """Yields the result of `owners` now, and again after changes."""
        return self._core.watch_owners(topic, name)

    async def close(self, *, check: bool = True) -> None:
        """Flushes the producers and shards as `Producer.close` does, and then closes all."""
        await self._core.close(check)

    async def abort(self) -> None:
        """Closes the client without a wait, as `Producer.abort` does."""
        await self._core.abort()

    async def __aexit__(self, kind: type[BaseException] | None, *unused: object) -> None:
        await self._core.end_block(kind)

    async def _open(self) -> None:
        await self._core.open()
        self._core.close_with_loop()


def _forget(
    loop: asyncio.AbstractEventLoop, client: ClientCore, reader: TailCore | ManyCore
) -> None:
    if not loop.is_closed():
        loop.call_soon_threadsafe(client.stop_reader, reader)


class Tail(TailBase, _Opens):
    """An asynchronous iterator over the committed records of a partition."""

    def __init__(
        self,
        client: ClientCore,
        topic: str,
        partition: int,
        start: Start,
        follow: bool,
        stale_ok: bool,
    ) -> None:
        reader, position = client.reader(topic, partition, start, follow, stale_ok)
        super().__init__(reader, f"{topic}:{partition}", position, start == "earliest")
        self._reader = reader
        self._client = client
        # A loop with `break` leaves its tail behind, and the stream must not stay open.
        weakref.finalize(self, _forget, asyncio.get_running_loop(), client, reader)

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Record:
        while (record := self._take_record()) is None:
            if self._is_over():
                raise StopAsyncIteration
            await self._reader.fill()
        return record

    async def events(self) -> AsyncIterator[Event]:
        """Yields the records, and also each Reset with its snapshot instead of an error."""
        while True:
            if (event := self._take_event()) is not None:
                yield event
            elif self._is_over():
                return
            else:
                await self._reader.fill()

    async def close(self) -> None:
        self._closed = True
        await self._client.close_reader(self._reader)

    async def __aexit__(self, *unused: object) -> None:
        await self.close()

    async def _open(self) -> None:
        await self._client.open_reader(self._reader, self._client.timeout)
        self._settle()


class TailMany(TailManyBase, _Opens):
    """An asynchronous iterator over (partition, record)."""

    def __init__(self, client: ClientCore, core: ManyCore, partitions: Starts | None) -> None:
        super().__init__(core)
        self._client = client
        self._partitions = partitions
        weakref.finalize(self, _forget, asyncio.get_running_loop(), client, core)

    async def add(self, partitions: Starts) -> None:
        """Adds partitions as `tail_many` takes them. One that is being read starts again."""
        await self
        await self._core.add(partitions)

    async def remove(self, partitions: Iterable[int]) -> None:
        await self
        await self._core.remove(partitions)

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> tuple[int, Record]:
        await self
        while (taken := self._core.take_record()) is None:
            if self._core.is_over():
                raise StopAsyncIteration
            await self._core.fill()
        return taken

    async def events(self) -> AsyncIterator[tuple[int, Event]]:
        """Yields the records, and also each Reset with its snapshot instead of an error."""
        await self
        while (taken := self._core.take_event()) is not None or not self._core.is_over():
            if taken is None:
                await self._core.fill()
            else:
                yield taken

    async def close(self) -> None:
        self._opened = True
        await self._client.close_reader(self._core)

    async def __aexit__(self, *unused: object) -> None:
        await self.close()

    async def _open(self) -> None:
        await self._client.open_many(self._core, self._partitions)


class Table(TableView, _Opens):
    """A read-only mapping of the keys of a partition to their last values."""

    def __init__(self, client: ClientCore, core: TableCore, load_seconds: float) -> None:
        super().__init__(core)
        self._core = core
        self._client = client
        self._load_seconds = load_seconds

    async def sync(self, timeout: float | None = None) -> None:
        """Waits until the table has every append that was acknowledged before this call."""
        await self._core.sync(self._client.timeout if timeout is None else timeout)

    async def wait_for(self, append: Committed, timeout: float | None = None) -> None:
        """Waits until the table has this append, or raises TimeoutError."""
        await self._core.wait_for(append, self._client.timeout if timeout is None else timeout)

    async def close(self) -> None:
        """Stops following the log. The rows stay readable."""
        await self._client.close_reader(self._core)

    async def __aexit__(self, *unused: object) -> None:
        await self.close()

    async def _open(self) -> None:
        await self._client.open_reader(self._core, self._load_seconds)
