"""Keys, watches and locks for asyncio. The classes of the plain interface have the details."""

import asyncio
import builtins
import inspect
import weakref
from collections.abc import Awaitable, Callable, Iterable
from typing import Self

from ._kv import KVCore
from ._kv_values import UNSET, Changes, Condition, Entry, Put, Unset, conditions_of, keys_of
from ._lock import TTL_SECONDS, LockBase, LockCore, checked_result
from ._rows import TABLE_BYTES
from ._values import Data
from ._watch import WatchCore


class Lock(LockBase):
    """A lock that is held for one call of its function."""

    async def wait(self) -> None:
        """Waits until the lock has ended. The function's own task is cancelled instead."""
        await self._core.ended()

    async def txn(
        self,
        *,
        conditions: Iterable[Condition] = (),
        puts: Iterable[Put] = (),
        deletes: Iterable[Data] = (),
    ) -> list[Entry]:
        """Like `KV.txn`, but raises LockLostError unless the key has this holder's value."""
        return await self._core.write(self._core.request(conditions, puts, deletes))


def _forget(loop: asyncio.AbstractEventLoop, kv: KVCore, core: WatchCore) -> None:
    if not loop.is_closed():
        loop.call_soon_threadsafe(kv.stop_watch, core)


class Watch:
    """An asynchronous iterator over `Changes`. A cancelled wait loses no step."""

    def __init__(self, kv: KVCore, core: WatchCore) -> None:
        self._kv = kv
        self._core = core
        weakref.finalize(self, _forget, asyncio.get_running_loop(), kv, core)

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Changes:
        if (changes := await self._core.next()) is None:
            raise StopAsyncIteration
        return changes

    async def close(self) -> None:
        await self._kv.close_watch(self._core)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *unused: object) -> None:
        await self.close()


class KV:
    """The keys of a topic, from `Client.kv`. The outcome of a cancelled write is unknown."""

    def __init__(self, core: KVCore) -> None:
        self._core = core

    async def get(self, key: Data, *, stale_ok: bool = False) -> Entry | None:
        """Returns None for an absent key. The read is linearizable unless `stale_ok` is set."""
        return await self._core.get(key, stale_ok)

    async def get_many(
        self, keys: Iterable[Data], *, stale_ok: bool = False
    ) -> builtins.list[Entry | None]:
        """Returns the result of `get` for each key, in their order. They form no snapshot."""
        return await self._core.get_many(keys_of(keys), stale_ok)

    async def list(
        self, prefix: Data = "", *, keys_only: bool = False, stale_ok: bool = False
    ) -> builtins.list[Entry]:
        """Returns the entries with a prefix, by partition and key."""
        return await self._core.entries(prefix, keys_only, stale_ok)

    async def put(
        self,
        key: Data,
        value: Data,
        *,
        ttl: float | None = None,
        if_version: str | Unset | None = UNSET,
        if_value: Data | Unset | None = UNSET,
        if_absent: bool = False,
    ) -> Entry:
        """Sets a key, under at most one condition. As a version or value, None means absent."""
        conditions = conditions_of(key, if_version, if_value, if_absent)
        return (await self.txn(conditions=conditions, puts=[Put(key, value, ttl)]))[0]

    async def delete(
        self,
        key: Data,
        *,
        if_version: str | Unset | None = UNSET,
        if_value: Data | Unset | None = UNSET,
    ) -> Entry:
        """Deletes a key, under a condition as in `put`. Without one, the key may be absent."""
        conditions = conditions_of(key, if_version, if_value, False)
        return (await self.txn(conditions=conditions, deletes=[key]))[0]

    async def txn(
        self,
        *,
        conditions: Iterable[Condition] = (),
        puts: Iterable[Put] = (),
        deletes: Iterable[Data] = (),
    ) -> builtins.list[Entry]:
        """Writes keys of one partition, all or none."""
        return await self._core.write(self._core.request(conditions, puts, deletes))

    def watch(
        self, prefix: Data = "", *, key: Data | None = None, bytes_max: int = TABLE_BYTES
    ) -> Watch:
        """Mirrors the keys with a prefix, or one `key`, from the first read on."""
        return Watch(self._core, self._core.watch(prefix, key, bytes_max))

    async def lock[Result](
        self,
        key: Data,
        function: Callable[[Lock], Awaitable[Result]],
        *,
        ttl: float = TTL_SECONDS,
        holder: str | None = None,
        wait: bool = True,
        timeout: float | None = None,
    ) -> Result:
        """Waits for a lock, runs `function` once as a task, and returns its result.

        If the lock is lost, the task is cancelled, and this raises LockLostError. Cancelling this
        call cancels the task too, but the key is renewed until the task has ended. A function that
        blocks the event loop also stops the renewals. A thread of `asyncio.to_thread` outlives a
        cancelled task, so it must check `lock.held`.
        """
        if not callable(function):
            raise TypeError(f"function must be callable, not {type(function).__name__}")
        core = LockCore(self._core, key, ttl, holder, wait, timeout)
        with core.reporting_loss():
            try:
                if not inspect.isawaitable(call := function(Lock(core, await core.acquire()))):
                    raise TypeError("function must be an `async def`")
                core.work = work = asyncio.ensure_future(call)
                return checked_result(await work)
            except asyncio.CancelledError:
                caller = asyncio.current_task()
                if core.loss is None or (caller is not None and caller.cancelling()):
                    raise
                raise core.loss from None
            finally:
                await core.release()
