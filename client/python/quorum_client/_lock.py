"""Holds a lock through KeyService.Lock. The node has the queue, and the client the lease clock."""

import asyncio
import contextlib
import copy
import inspect
import logging
import math
import os
import secrets
import socket
import threading
import time
from collections.abc import Iterable, Iterator
from datetime import timedelta
from typing import Any

import grpc

from ._attempts import ENDLESS_SECONDS, Attempts, Kind, is_retryable
from ._errors import (
    ConflictError,
    LockLostError,
    QuorumError,
    RefusedError,
    UnknownOutcomeError,
    conflict,
    unserved,
)
from ._kv import KVCore
from ._kv_values import Condition, Entry, Put, check_ttl
from ._link import LOCK
from ._tasks import spawn
from ._v1.key_pb2 import LockRequest, LockResponse, TxnRequest
from ._values import Data, check_flag, check_text, check_wait, to_bytes

TTL_SECONDS = 15.0

_LOG = logging.getLogger("quorum_client")
# A lease lasts 0.9 TTL, so this share of the TTL is left after a third.
_RENEWAL_SHARE = 0.9 - 1 / 3
# A node holds the call of a waiter for so long at most.
_WAIT_SECONDS = 2.0
# A call with less time left passes the client's other waiters, so that it gets a free lock.
_HURRY_SECONDS = 0.5
# A call that gives up waits so long for its cleanup, because the program may end next.
_CLEANUP_WAIT_SECONDS = 0.5
_PAUSE_SECONDS_MAX = 1.0
_TOPIC_IS_GONE = {"TOPIC_REPLACED", "UNKNOWN_TOPIC_OR_PARTITION"}
_LOCK_IS_GONE = {"CONDITION_FAILED", *_TOPIC_IS_GONE}


def _false_condition(text: str) -> ConflictError:
    return ConflictError(text, grpc.StatusCode.ABORTED, "CONDITION_FAILED")


def _key_is_gone() -> ConflictError:
    return _false_condition("its key has expired or was changed, or its topic is gone")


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
        seconds = ENDLESS_SECONDS if timeout is None else max(0, check_wait(timeout))
        seconds = seconds if check_flag("wait", wait) else 0
        self._began = time.monotonic()
        self._give_up_at = self._began + seconds
        # The next call, with the last ticket.
        self._step = LockRequest(
            topic=kv.topic,
            partition=kv.partition,
            binary_key=self.key,
            nonce=secrets.token_hex(16),
            holder=check_text("holder", holder),
            ttl=timedelta(seconds=self._ttl),
            wait=timedelta(seconds=seconds) if seconds < ENDLESS_SECONDS else None,
        )
        self.value = b""
        self._topic_id: int | None = None
        # True if the key may have our nonce.
        self._may_own = False
        self._lease_end = -math.inf
        self._ended = threading.Event()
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

    async def acquire(self) -> LockResponse.Held:
        kv = self._kv
        # Only the first waiter of a client asks the cluster, because proxies limit streams.
        line = kv.lines.setdefault((kv.topic, kv.partition, self.key), asyncio.Lock())
        seconds, is_first = self._give_up_at - _HURRY_SECONDS - time.monotonic(), False
        patience = max(kv.timeout, seconds) if line.locked() else kv.timeout
        try:
            if seconds > 0:
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(seconds):
                        is_first = await line.acquire()
            grant = await self._compete(time.monotonic() + patience)
        finally:
            if is_first:
                line.release()
        self._kv.adopt(self)
        self._renewer = spawn(self._keep())
        return grant

    def request(
        self, conditions: Iterable[Condition], puts: Iterable[Put], deletes: Iterable[Data]
    ) -> TxnRequest:
        # The fence comes last, so that an error names the index of the caller's own condition.
        fence = Condition(self.key, if_value=self.value)
        return self._kv.request([*conditions, fence], puts, deletes, self._topic_id)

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
        if not self._may_own or self._nodes.closed:
            return
        attempts = self._attempts(Kind.IDEMPOTENT, seconds)
        expects_key = self._renewer is not None and self.loss is None
        gone: QuorumError | None = None
        try:
            if expects_key:
                # Only a stamp tells a key that was taken away from a Delete that a proxy repeats.
                request = self.request([], [], [self.key])
                try:
                    if await self._kv.committer.write_stamped(request, attempts, self._ttl):
                        return
                except UnknownOutcomeError:
                    expects_key = False
            self._step.release = True
            if (await self._call(attempts)).lost and not attempts.in_doubt:
                gone = _key_is_gone()
        except QuorumError as error:
            if error.reason not in _LOCK_IS_GONE:
                _LOG.warning("the lock %r was not released, and will expire: %s", self.key, error)
            elif isinstance(error, RefusedError):
                gone = error
        # A lease that has ended since the function did is no loss.
        if gone is not None and expects_key and self._lease_left() > 0:
            self.stop(gone)

    async def _compete(self, deadline: float) -> LockResponse.Held:
        is_taken = renews = False
        while True:
            seconds = deadline - time.monotonic()
            attempts = self._attempts(Kind.READ, seconds) if renews else self._waits(seconds)
            attempts.worked = is_taken
            try:
                answer = await self._call(attempts)
            except RefusedError as error:
                is_unserved = error.code is grpc.StatusCode.UNIMPLEMENTED
                self._may_own = renews or (attempts.in_doubt and not is_unserved)
                if is_unserved:
                    raise unserved("KeyService.Lock", error) from None
                if error.reason == "CONDITION_FAILED":
                    raise conflict(error) from None
                if is_taken and is_retryable(error) and not self._nodes.closed:
                    raise _false_condition(f"another has held the lock {self.key!r}") from error
                raise
            if answer.HasField("held"):
                # An answer that is late needs a renewal before the function starts.
                if self._lease_left() > (0 if renews else _RENEWAL_SHARE * self._ttl):
                    self.value, self._topic_id = answer.held.value.encode(), answer.topic_id or None
                    return answer.held
            elif answer.lost:
                self._step.nonce, self._step.ticket = secrets.token_hex(16), ""
            else:
                # A waiter that has seen the lock taken outlasts any outage.
                is_taken, deadline = True, self._give_up_at + _PAUSE_SECONDS_MAX
            renews = answer.HasField("held")

    async def _keep(self) -> None:
        error: QuorumError | None = None
        while self.held() and not (error and error.reason in _LOCK_IS_GONE):
            due = self._lease_left() - _RENEWAL_SHARE * self._ttl
            # This timer also ends an attempt that hangs.
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(self._lease_left()):
                    await asyncio.sleep(min(self._ttl / 20, _PAUSE_SECONDS_MAX) if error else due)
                    error = await self._renew() if self.held() else error
        self.stop(error)

    async def _renew(self) -> QuorumError | None:
        try:
            answer = await self._call(self._attempts(Kind.READ, self._lease_left()))
        except QuorumError as error:
            return error
        return None if answer.HasField("held") else _key_is_gone()

    async def _call(self, attempts: Attempts) -> LockResponse:
        """Sends the next step, and takes its ticket and its lease."""

        async def attempt() -> LockResponse:
            step, sent_at = copy.copy(self._step), time.monotonic()
            step.waited.FromTimedelta(timedelta(seconds=sent_at - self._began))
            self._may_own = True
            answer = await self._nodes.attempt(LOCK, step, attempts, lambda answer: answer)
            self._step.ticket = answer.ticket
            # A response after the end of the lease must not revive it.
            if answer.HasField("held") and (self._renewer is None or self.held()):
                self._lease_end = sent_at + answer.held.valid_for.ToNanoseconds() / 1e9
            return answer

        return await self._nodes.repeat(attempts, attempt)

    def _end(self) -> list[asyncio.Task[None]]:
        self._ended.set()
        self._kv.running.discard(self)
        return [self._renewer] if self._renewer is not None and self._renewer.cancel() else []

    def _attempts(self, kind: Kind, seconds: float) -> Attempts:
        """A step counts as a READ, because it may be repeated, and an error grants nothing."""
        return Attempts(kind, seconds, first_seconds_max=self._ttl / 6)

    def _waits(self, seconds: float) -> Attempts:
        """The attempts of a step that the node may hold on purpose."""
        attempts = Attempts(Kind.READ, seconds)
        attempts.due_seconds = max(0, min(_WAIT_SECONDS, self._give_up_at - time.monotonic()))
        return attempts

    def _lease_left(self) -> float:
        return self._lease_end - time.monotonic()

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

    def __init__(self, core: LockCore, grant: LockResponse.Held) -> None:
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
