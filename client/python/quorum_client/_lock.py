"""Holds a key with a TTL, by the four rules of docs/keys.md, "A lock".

Only the release has a stamp. The lock's value is unique, so `if_value` settles an unknown outcome.
"""

import asyncio
import contextlib
import functools
import inspect
import logging
import math
import os
import re
import secrets
import socket
import threading
import time
from collections.abc import Iterable, Iterator
from typing import Any

import grpc

from ._attempts import ENDLESS_SECONDS, Attempts, Kind, is_retryable
from ._commit import written
from ._errors import (
    ConflictError,
    Failure,
    LockLostError,
    QuorumError,
    RefusedError,
    UnknownOutcomeError,
    conflict,
)
from ._kv import KVCore
from ._kv_values import Condition, Entry, Put, check_ttl
from ._link import TXN
from ._tasks import spawn
from ._turns import Turn
from ._v1.key_pb2 import TxnRequest
from ._values import Data, check_flag, check_text, check_wait, to_bytes

TTL_SECONDS = 15.0

_LOG = logging.getLogger("quorum_client")
# The rest of the TTL allows for clocks that run at different rates.
_LEASE_SHARE = 0.9
# A call that gives up waits so long for its cleanup, because the program may end next.
_CLEANUP_WAIT_SECONDS = 0.5
_PAUSE_SECONDS_MAX = 1.0
_TOPIC_IS_GONE = {"TOPIC_REPLACED", "UNKNOWN_TOPIC_OR_PARTITION"}
_LOCK_IS_GONE = {"CONDITION_FAILED", *_TOPIC_IS_GONE}


def checked_result[Result](result: Result) -> Result:
    """Refuses work that the function has only prepared."""
    if inspect.isgenerator(result) or inspect.iscoroutine(result) or inspect.isasyncgen(result):
        raise TypeError(
            f"the function of a lock has returned the {type(result).__name__} "
            f"{result.__qualname__}, which would run without the lock; finish the work inside the "
            "function"
        )
    return result


class _Cleanup:
    """Keeps a task that outlives its caller, until the client closes."""

    def __init__(self, kv: KVCore, task: asyncio.Task[None]) -> None:
        self._task = task
        kv.running.add(self)
        task.add_done_callback(lambda _: kv.running.discard(self))

    def stop(self, error: QuorumError) -> list[asyncio.Task[None]]:
        return [self._task] if self._task.cancel() else []


class LockCore:
    """Any thread may call `held`, `wait` and `request`. A failed `acquire` needs `release` too."""

    def __init__(
        self,
        kv: KVCore,
        key: Data,
        ttl: float,
        holder: str | None,
        wait: bool,
        timeout: float | None,
    ) -> None:
        self._kv = kv
        self._nodes = kv.nodes
        self.key = to_bytes("key", key)
        self._ttl = check_ttl(ttl)
        holder = f"{socket.gethostname()[:200]}-{os.getpid()}" if holder is None else holder
        # Scripts use the value without quotes.
        self._holder = re.sub(r"[^A-Za-z0-9._-]", "_", check_text("holder", holder))
        seconds = ENDLESS_SECONDS if timeout is None else check_wait(timeout)
        self._give_up_at = time.monotonic() + (seconds if check_flag("wait", wait) else 0)
        self.value = b""
        self._topic_id: int | None = None
        # True if the key may have our value.
        self._may_own = False
        # The time at which the last successful write was sent.
        self._sent_at = -math.inf
        self._ended = threading.Event()
        self._turn: Turn | None = None
        # The last attempt to acquire, which outlives a cancelled call.
        self._attempt: asyncio.Task[Entry] | None = None
        self._renewer: asyncio.Task[None] | None = None
        # The task of an asyncio function, which a loss cancels.
        self.work: asyncio.Future[Any] | None = None
        self.loss: LockLostError | None = None

    def held(self) -> bool:
        if self._lease_left() <= 0:
            self._ended.set()
        return not self._ended.is_set()

    def wait(self, seconds: float) -> bool:
        """Reads the clock itself, so that a busy event loop cannot delay it."""
        deadline = time.monotonic() + seconds
        while self.held() and (left := deadline - time.monotonic()) > 0:
            self._ended.wait(min(left, self._lease_left()))
        return not self.held()

    async def ended(self) -> None:
        if self._renewer is not None:
            await asyncio.wait([self._renewer])

    @contextlib.contextmanager
    def reporting_loss(self) -> Iterator[None]:
        """A loss replaces the result of the block or its error, but not an interrupt."""
        try:
            yield
        except Exception as error:
            if self.loss is None or error is self.loss:
                raise
            raise self.loss from error
        if self.loss is not None:
            raise self.loss

    async def acquire(self) -> Entry:
        """Returns the first write that is known to have committed."""
        turn = self._turn = Turn(self._kv, self.key, self._give_up_at - time.monotonic())
        try:
            grant = await self._compete(turn)
        finally:
            turn.end()
        self._kv.adopt(self)
        self._renewer = spawn(self._keep())
        return grant

    def request(
        self, conditions: Iterable[Condition], puts: Iterable[Put], deletes: Iterable[Data]
    ) -> TxnRequest:
        # The fence comes last, so that an error names the index of the caller's own condition.
        return self._kv.request([*conditions, self._fence()], puts, deletes, self._topic_id)

    async def write(self, request: TxnRequest) -> list[Entry]:
        if not self.held():
            raise self._lost_by(QuorumError("its lease has ended"))
        try:
            return await self._kv.committer.write(request)
        except RefusedError as error:
            by_fence = error.metadata.get("condition") == str(len(request.conditions) - 1)
            if (isinstance(error, ConflictError) and by_fence) or error.reason in _TOPIC_IS_GONE:
                self.stop(error)
                raise self._lost_by(error) from None
            raise

    def stop(self, error: QuorumError | None = None) -> list[asyncio.Task[None]]:
        """Gives the lock up as lost. Returns the task that is about to end."""
        if self.loss is None:
            self.loss = self._lost_by(error or QuorumError("it was not renewed in time"))
            if self.work is not None:
                self.work.cancel()
        return self._end()

    async def release(self) -> None:
        """Afterwards, `loss` tells whether the lock was held throughout."""
        if self._renewer is not None and not self.held():
            self.stop()
        self._end()
        # A cancellation of this wait does not reach the task.
        _Cleanup(self._kv, deletion := spawn(self._delete()))
        await asyncio.wait([deletion], timeout=None if self._renewer else _CLEANUP_WAIT_SECONDS)

    async def _delete(self) -> None:
        left = self._lease_left() if self._renewer else self._ttl
        seconds = min(self._kv.timeout, max(left, _PAUSE_SECONDS_MAX))
        if self._attempt is not None and not self._renewer:
            # Otherwise it could commit after the Delete has found no key.
            with contextlib.suppress(QuorumError, TimeoutError):
                await asyncio.wait_for(self._attempt, seconds)
        if not self._may_own or self._nodes.closed:
            return
        request = self._kv.request([self._fence()], [], [self.key], self._topic_id)
        attempts = self._attempts(Kind.IDEMPOTENT, seconds)
        expects_key = self._renewer is not None and self.loss is None
        try:
            if expects_key:
                # Only a stamp tells a key that was taken away from a Delete that a proxy repeats.
                try:
                    if await self._kv.committer.write_stamped(request, attempts, self._ttl):
                        return
                except UnknownOutcomeError:
                    expects_key = False
            await self._nodes.call(TXN, request, attempts, lambda answer: None)
        except QuorumError as error:
            if error.reason not in _LOCK_IS_GONE:
                _LOG.warning("the lock %r was not released, and will expire: %s", self.key, error)
            # A lease that has ended since the function did is no loss.
            elif isinstance(error, RefusedError) and expects_key and self._lease_left() > 0:
                self.stop(error)

    async def _compete(self, turn: Turn) -> Entry:
        seconds = self._kv.timeout
        taken: RefusedError | None = None
        if await turn.stand_back():
            seconds = max(self._give_up_at - time.monotonic(), seconds)
        while True:
            attempts = self._attempts(Kind.READ, seconds)
            try:
                return await self._nodes.repeat(attempts, functools.partial(self._shield, attempts))
            except RefusedError as error:
                if taken is not None and is_retryable(error) and not self._nodes.closed:
                    raise conflict(taken) from error
                if error.reason != "CONDITION_FAILED":
                    raise
                taken = error
            if not await turn.await_chance():
                raise conflict(taken)
            # A waiter that has seen the lock taken outlasts any outage.
            seconds = max(self._give_up_at - time.monotonic(), _PAUSE_SECONDS_MAX)

    async def _shield(self, attempts: Attempts) -> Entry:
        self._attempt = spawn(self._try_to_acquire(attempts))
        await asyncio.wait([self._attempt])
        return self._attempt.result()

    async def _try_to_acquire(self, attempts: Attempts) -> Entry:
        grant = await self._confirm(attempts) if self._may_own else None
        if grant is None:
            # With an old value, a delayed attempt could revive a lock that another has held since.
            self.value = f"{secrets.token_hex(16)}-{self._holder}".encode()
            self._may_own, self._topic_id = True, None
            try:
                grant = await self._put(Condition(self.key, if_absent=True), attempts)
            except Failure as failure:
                if failure.found == self.value:
                    raise Failure.lost("a proxy has sent the attempt twice") from None
                self._may_own = not failure.proves_refusal
                raise
        if time.monotonic() - self._sent_at >= self._ttl / 3:
            await self._confirm(attempts)
        if not self._may_own or self._lease_left() <= 0:
            raise Failure.lost("the lease ended before the response arrived; raise the ttl")
        return grant

    async def _confirm(self, attempts: Attempts) -> Entry | None:
        """Renews the key before the function runs. Returns None if it does not have our value."""
        try:
            return await self._put(self._fence(), attempts)
        except Failure as failure:
            if failure.reason != "CONDITION_FAILED":
                raise
        self._may_own = False
        return None

    async def _keep(self) -> None:
        error: QuorumError | None = None
        while self.held() and not (error and error.reason in _LOCK_IS_GONE):
            due = self._sent_at + self._ttl / 3 - time.monotonic()
            # This timer also ends an attempt that hangs.
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(self._lease_left()):
                    await asyncio.sleep(min(self._ttl / 20, _PAUSE_SECONDS_MAX) if error else due)
                    error = await self._renew()
        self.stop(error)

    async def _renew(self) -> QuorumError | None:
        attempts = self._attempts(Kind.READ, self._lease_left())

        async def attempt() -> None:
            if self.held():
                await self._put(self._fence(), attempts)

        try:
            await self._nodes.repeat(attempts, attempt)
        except QuorumError as error:
            return error
        return None

    async def _put(self, condition: Condition, attempts: Attempts) -> Entry:
        """Makes one attempt."""
        put = Put(self.key, self.value, self._ttl)
        request = self._kv.request([condition], [put], [], self._topic_id)
        if condition.if_absent and self._turn is not None:
            request.turn = self._turn.kind
        sent_at = time.monotonic()
        answer = await self._nodes.attempt(TXN, request, attempts, lambda answer: answer)
        (entry,) = written(request, answer)
        # A response after the end of the lease must not revive it.
        if self._renewer is None or self.held():
            self._sent_at, self._topic_id = sent_at, answer.topic_id or None
        return entry

    def _end(self) -> list[asyncio.Task[None]]:
        self._ended.set()
        self._kv.running.discard(self)
        return [self._renewer] if self._renewer is not None and self._renewer.cancel() else []

    def _attempts(self, kind: Kind, seconds: float) -> Attempts:
        """A put counts as a READ, because it may be repeated, and an error grants nothing."""
        return Attempts(kind, seconds, first_seconds_max=self._ttl / 6)

    def _fence(self) -> Condition:
        return Condition(self.key, if_value=self.value)

    def _lease_left(self) -> float:
        return self._sent_at + _LEASE_SHARE * self._ttl - time.monotonic()

    def _lost_by(self, cause: QuorumError) -> LockLostError:
        text = f"the lock {self.key!r} in {self._kv.topic} is lost: {cause.message}"
        return LockLostError(text, grpc.StatusCode.ABORTED, cause.reason, cause.metadata)


class LockBase:
    """The part of a lock that needs no wait.

    Attributes:
        key, value: The lock's entry. The value is unique, and ends with the holder's name.
        leader_epoch, token: The pair rises with each holder. Give it to other systems as a fencing
            token.
    """

    def __init__(self, core: LockCore, grant: Entry) -> None:
        self._core = core
        self.key = core.key
        self.value = core.value
        self.leader_epoch = grant.leader_epoch
        self.token = grant.offset

    @property
    def held(self) -> bool:
        """This reads the clock, so it is right even just after a pause of the process. Check it
        before each effect outside the topic. Once it is False, it stays so."""
        return self._core.held()
