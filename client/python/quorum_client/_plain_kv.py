"""Keys, watches and locks for the plain interface."""

import builtins
import inspect
import os
import weakref
from collections.abc import Callable, Iterable
from typing import Self

from ._attempts import ENDLESS_SECONDS
from ._kv import KVCore
from ._kv_values import UNSET, Changes, Condition, Entry, Put, Unset, conditions_of, keys_of
from ._lock import TTL_SECONDS, LockBase, LockCore, checked_result
from ._rows import TABLE_BYTES
from ._thread import LoopThread
from ._v1.key_pb2 import LockResponse
from ._values import Data, check_wait
from ._watch import WatchCore


class Lock(LockBase):
    """A lock that is held for one call of its function. Any thread may use it."""

    def __init__(self, core: LockCore, grant: LockResponse.Held, thread: LoopThread) -> None:
        super().__init__(core, grant)
        self._thread = thread

    def wait(self, timeout: float | None = None) -> bool:
        """Waits until the lock is lost, and then gives True. False: the time is over."""
        return self._core.wait(ENDLESS_SECONDS if timeout is None else check_wait(timeout))

    def txn(
        self,
        *,
        conditions: Iterable[Condition] = (),
        puts: Iterable[Put] = (),
        deletes: Iterable[Data] = (),
    ) -> list[Entry]:
        """Like `KV.txn`, in the lock's partition. It commits only while the key has this holder's
        value, and raises LockLostError otherwise."""
        return self._thread.run(self._core.write(self._core.request(conditions, puts, deletes)))


class Watch:
    """An iterator over `Changes`. The first has all keys, and covers every earlier write.

    After its first step it outlasts any outage, and then yields the difference. One thread at a
    time may read it, and any thread may close it, which ends the loop.

    Raises:
        RefusedError: The first state has made no progress for the client's timeout, or the reason
            is final, such as ACCESS_DENIED.
    """

    def __init__(self, kv: KVCore, core: WatchCore, thread: LoopThread) -> None:
        self._kv = kv
        self._core = core
        self._thread = thread
        # A loop with `break` leaves its watch behind, and the stream must not stay open.
        weakref.finalize(self, thread.loop.call_soon_threadsafe, kv.stop_watch, core)

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Changes:
        if (changes := self.poll(None)) is None:
            raise StopIteration
        return changes

    def poll(self, timeout: float | None) -> Changes | None:
        """Returns the next step, or None after so many seconds or if the watch is closed."""
        return self._thread.run(self._core.next(None if timeout is None else check_wait(timeout)))

    def close(self) -> None:
        self._thread.run(self._kv.close_watch(self._core))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *unused: object) -> None:
        self.close()


class KV:
    """The keys of a topic, from `Client.kv`. Any thread may use it.

    A write is retried through failovers, and commits at most once. A client has at most 64
    concurrent stamped writes in a topic, and further ones wait. Concurrent calls to a node share
    one call of KeyService.Batch, but each keeps its own timeout and outcome.

    Raises:
        ConflictError: A condition was false, so nothing was written.
        RefusedError: Nothing was written, for another reason.
        UnknownOutcomeError: The write may have committed, or may still commit. One lost node causes
            this only with `if_value` or `if_absent`.
    """

    def __init__(self, core: KVCore, thread: LoopThread) -> None:
        self._core = core
        self._thread = thread

    def get(self, key: Data, *, stale_ok: bool = False) -> Entry | None:
        """Returns None for an absent key. The read is linearizable unless `stale_ok` is set."""
        return self._thread.run(self._core.get(key, stale_ok))

    def get_many(
        self, keys: Iterable[Data], *, stale_ok: bool = False
    ) -> builtins.list[Entry | None]:
        """Returns the result of `get` for each key, in their order, and much faster than a loop.

        The entries form no snapshot. Each key gets the client's timeout, and the call fails if the
        read of any key does."""
        return self._thread.run(self._core.get_many(keys_of(keys), stale_ok))

    def list(
        self, prefix: Data = "", *, keys_only: bool = False, stale_ok: bool = False
    ) -> builtins.list[Entry]:
        """Returns the entries with a prefix, by partition and key. They form no snapshot, but a key
        that exists throughout appears once. Each page gets the client's timeout."""
        return self._thread.run(self._core.entries(prefix, keys_only, stale_ok))

    def put(
        self,
        key: Data,
        value: Data,
        *,
        ttl: float | None = None,
        if_version: str | Unset | None = UNSET,
        if_value: Data | Unset | None = UNSET,
        if_absent: bool = False,
    ) -> Entry:
        """Sets a key, under at most one condition. Returns the new entry, for later conditions.

        Args:
            ttl: The server deletes the key after so many seconds, unless it is written again. The
                topic needs key.leases=true. None makes the key permanent.
            if_version: The key must have this version. None or "": it must be absent.
            if_value: The key must have this value, which is not empty. None: it must be absent.
            if_absent: True: the key must be absent.
        """
        conditions = conditions_of(key, if_version, if_value, if_absent)
        return self.txn(conditions=conditions, puts=[Put(key, value, ttl)])[0]

    def delete(
        self,
        key: Data,
        *,
        if_version: str | Unset | None = UNSET,
        if_value: Data | Unset | None = UNSET,
    ) -> Entry:
        """Deletes a key, under a condition as in `put`. Without one, the key may be absent."""
        conditions = conditions_of(key, if_version, if_value, False)
        return self.txn(conditions=conditions, deletes=[key])[0]

    def txn(
        self,
        *,
        conditions: Iterable[Condition] = (),
        puts: Iterable[Put] = (),
        deletes: Iterable[Data] = (),
    ) -> builtins.list[Entry]:
        """Writes keys of one partition, all or none. Returns an entry for each put and then each
        delete. A ConflictError has the index of its condition in metadata["condition"]."""
        request = self._core.request(conditions, puts, deletes)
        return self._thread.run(self._core.write(request))

    def watch(
        self, prefix: Data = "", *, key: Data | None = None, bytes_max: int = TABLE_BYTES
    ) -> Watch:
        """Mirrors the keys with a prefix, or one `key`, from the first read on.

        Args:
            bytes_max: The watch fails if its rows need more memory. A reload may take as much
                again.
        """
        return Watch(self._core, self._core.watch(prefix, key, bytes_max), self._thread)

    def lock[Result](
        self,
        key: Data,
        function: Callable[[Lock], Result],
        *,
        ttl: float = TTL_SECONDS,
        holder: str | None = None,
        wait: bool = True,
        timeout: float | None = None,
    ) -> Result:
        """Waits for a lock, calls `function` once in this thread, and returns its result.

        The client renews the key until the function has returned or raised, and then deletes it.
        Nothing can interrupt a thread, so the function must check `lock.held` or `lock.wait`. The
        topic needs key.leases=true. The lock is not reentrant. Waiters get it in their order, but a
        call that does not wait, or has under 0.5 s left, takes a free lock ahead of them.
        A returned generator or coroutine would run after the release, so it is a TypeError.

        Args:
            ttl: The lock outlives a dead holder by so many seconds. 15 outlast a failover.
            holder: A name for people, at the end of the key's value. Characters outside
                [A-Za-z0-9._-] become "_". None: the host and the process id.
            wait: False gives up at once if another holds the lock.
            timeout: The seconds to wait for other holders. None: no limit.

        Raises:
            ConflictError: Another holds the lock, so the function was not called.
            LockLostError: The lock was lost while the function ran.
        """
        if not callable(function) or inspect.iscoroutinefunction(function):
            raise TypeError(
                "function must be a plain function; for `async def`, use quorum_client.aio"
            )
        self._thread.check_may_wait()
        core = LockCore(self._core, key, ttl, holder, wait, timeout)
        with core.reporting_loss():
            try:
                lock = Lock(core, self._thread.run(core.acquire()), self._thread)
                return checked_result(function(lock))
            finally:
                # A forked child that exits must leave its parent's lock alone.
                if os.getpid() == self._thread.pid:
                    self._thread.run(core.release())
