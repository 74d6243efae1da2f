"""The shard of the asyncio interface."""

import asyncio
from collections.abc import AsyncGenerator, Iterable

from ._futures import AioSendFuture
from ._kv_values import Condition, Entry, Put
from ._rows import TableView
from ._shard import ShardBase, ShardCore
from ._values import Committed, Data, Headers, NewRecord


class ShardTable(TableView):
    """The table of a shard."""

    def __init__(self, core: ShardCore) -> None:
        super().__init__(core.table_rows())
        self._core = core

    async def sync(self, timeout: float | None = None) -> None:
        """Waits until the table has every append that was acknowledged before this call."""
        await self._core.sync(timeout)


class Shard(ShardBase):
    """A partition that this member owns, for one call of its function."""

    @property
    def table(self) -> ShardTable:
        """The last value of each key. It has all records of earlier owners, and follows the log.
        If the table fails, the shard ends, and each use of the table raises that error."""
        return ShardTable(self._core)

    async def wait(self) -> None:
        """Waits until the shard has ended. The function's own task is cancelled instead."""
        await self._core.wait()

    async def put(self, key: Data, value: Data | None, *, headers: Headers = ()) -> Committed:
        """Appends a record. The value None deletes the key. When this returns, the table has the
        record, or all later appends are refused. Appends of several tasks share batches.

        A call that is cancelled after it was sent, for example by `asyncio.timeout`, ends the
        shard, because it may still commit. Only the cancellation by a revoke lets it finish.

        This overwrites what other writers, such as `KV`, have stored since you read the key. Use
        `compare_and_set` or `txn` for a key that others write too."""
        return await self.append_all([NewRecord(value, key, headers)])

    async def compare_and_set(
        self, key: Data, old: Data | None, value: Data | None, *, also: Iterable[NewRecord] = ()
    ) -> Committed:
        """A `txn` that raises ConflictError unless the key has the value `old`, where None means
        absent. The value None deletes the key. The keys of `also` are not compared."""
        request = self._core.txns.compare_and_set(key, old, value, also)
        return self._core.txns.committed(await self._core.txn(request, ends_by_cancel=True))

    async def txn(
        self,
        *,
        conditions: Iterable[Condition] = (),
        puts: Iterable[Put] = (),
        deletes: Iterable[Data] = (),
    ) -> list[Entry]:
        """Like `KV.txn` on this partition, but fenced. It waits for the shard's earlier appends,
        and returns once the table shows its writes, or the cause of its ConflictError. Only
        fencing, a replaced topic, an unknown outcome and a cancellation as in `put` end the shard.
        """
        request = self._core.txns.request(conditions, puts, deletes)
        return await self._core.txn(request, ends_by_cancel=True)

    async def append_all(self, records: Iterable[NewRecord]) -> Committed:
        """Like `put`, for several records. The log gets all of them in a row, or none."""
        return await self._core.append(list(records), ends_by_cancel=True)

    async def send(self, *records: NewRecord) -> asyncio.Future[Committed]:
        """Begins an append of all these records or none, and returns the future of its outcome.
        The first send that fails ends the shard, and all later appends are refused."""
        future = AioSendFuture()
        if waiting := self._core.send(records, future):
            await self._core.producer.admit(waiting)
        return future

    async def flush(self) -> None:
        """Waits for all earlier sends, as `put` does. Raises the error of one that has failed."""
        await self._core.flush()

    def changes(self) -> AsyncGenerator[list[bytes]]:
        """Yields all keys of the table, and then the keys that have changed since the last time."""
        return self._core.changes()
