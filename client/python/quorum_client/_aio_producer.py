"""The producer of the asyncio interface. The classes of the plain interface have the details."""

import asyncio
from collections.abc import Iterable
from typing import Self

from ._client import ClientCore
from ._futures import AioSendFuture
from ._producer import ProducerCore
from ._scope import ScopeCore, keeping_exception
from ._values import Committed, Data, Headers, KeyState, NewRecord


class _Sender:
    """The ways to append that a producer and its scopes share."""

    def __init__(self, client: ClientCore, core: ProducerCore, scope: ScopeCore) -> None:
        self._client = client
        self._core = core
        self._scope = scope

    async def send(
        self,
        topic: str,
        value: Data | None,
        *,
        key: Data | None = None,
        partition: int | None = None,
        headers: Headers = (),
        timestamp_ms: int | None = None,
        expected_offset: int | None = None,
    ) -> asyncio.Future[Committed]:
        """Begins an append, and returns the future of its outcome. Waits while the buffer is full.

        `flush` reports a failure, so the future may be dropped.
        """
        future = AioSendFuture()
        if waiting := self._core.send(
            topic, partition, key, value, headers, timestamp_ms, expected_offset, future,
            self._scope,
        ):
            await self._core.admit(waiting)
        self._client.close_with_loop()
        return future

    async def append(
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
        """Like `send`, but waits for the outcome. Raises RefusedError or UnknownOutcomeError."""
        records = [NewRecord(value, key, headers, timestamp_ms)]
        return await (await self._admit(topic, partition, records, expected_offset))

    async def append_all(
        self,
        topic: str,
        records: Iterable[NewRecord],
        *,
        partition: int,
        expected_offset: int | None = None,
    ) -> Committed:
        """Like `append`, for several records. The log gets all of them in a row, or none."""
        return await (await self._admit(topic, partition, list(records), expected_offset))

    async def compare_and_set(
        self, state: KeyState, value: Data | None, *, also: Iterable[NewRecord] = ()
    ) -> Committed:
        """Sets the key of a state, or raises ConflictError if it may have changed since `get`."""
        future: asyncio.Future[Committed] = asyncio.get_running_loop().create_future()
        append = self._core.prepare_update(state, value, also, future)
        if not self._core.offer(append):
            await self._core.admit(append)
        return await future

    async def _admit(
        self,
        topic: str,
        partition: int | None,
        records: list[NewRecord] | None,
        expected_offset: int | None,
    ) -> asyncio.Future[Committed]:
        future: asyncio.Future[Committed] = asyncio.get_running_loop().create_future()
        append = self._core.prepare(topic, partition, records, expected_offset, future)
        if not self._core.offer(append):
            await self._core.admit(append)
        return future


class Producer(_Sender):
    """Appends each record once, through failovers, and in the order of the calls."""

    def __init__(self, client: ClientCore, core: ProducerCore) -> None:
        super().__init__(client, core, core.own_scope)

    async def init(self, topic: str, partition: int) -> None:
        """Fences the earlier producers of the name now."""
        await (await self._admit(topic, partition, None, None))

    def scope(self) -> Scope:
        """Returns a view of this producer whose flush covers only the view's own sends."""
        return Scope(self._client, self._core, ScopeCore())

    async def flush(self, *, check: bool = True) -> None:
        """Waits for all earlier appends. Once a `send` has failed, every flush with `check` raises
        its error. To go on after a failure, send through a `scope`."""
        await self._core.flush(check)

    async def close(self, *, check: bool = True) -> None:
        """Flushes, and ends the producer. So does `async with`, until a second cancellation."""
        await self._client.close_producer(self._core, check)

    async def abort(self) -> None:
        """Ends the producer at once. Appends on their way are unknown, and the others refused."""
        await self._client.abort_producer(self._core)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *unused: object) -> None:
        await self._client.end_block(kind, self._core)


class Scope(_Sender):
    """A view of a producer. Handlers that share a producer take a new scope for each batch."""

    async def flush(self, *, check: bool = True) -> None:
        """Waits for the scope's earlier sends. Once one has failed, every flush with `check` raises
        its error. `async with` flushes too."""
        await self._core.flush_scope(self._scope, check)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *unused: object) -> None:
        with keeping_exception(kind):
            await self.flush()
