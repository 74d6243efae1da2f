"""The partitions of a consumer: it calls the handler with their batches, and keeps the answers.

A partition has one call of the handler at a time, also across grants, and a call starts only under
a lease. A grant keeps its last answers until the node reports it as lost, because a node may die
before it has stored them.
"""

import asyncio
import collections
import contextlib
import functools
import logging
import threading
import time
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Protocol

from ._consume_values import Batch, Call, Caller, ConsumeOptions
from ._records import decode
from ._shard import Lease
from ._tasks import spawn
from ._v1.log_pb2 import ConsumeRequest, ConsumeResponse

_LOG = logging.getLogger("quorum_client")
# The node keeps no more of a handler's error.
_MESSAGE_LENGTH_MAX = 1024


def _is_blameless(error: Exception) -> bool:
    """A program that is ending fails on sound records too."""
    return isinstance(error, BrokenPipeError) or isinstance(error.__cause__, asyncio.CancelledError)


class Listener(Protocol):
    @property
    def timeout(self) -> float: ...
    def on_answer(self) -> None: ...
    def on_lease_over(self) -> None: ...
    def notify(self, partition: int, error: BaseException) -> None: ...
    def end(self, error: BaseException) -> None: ...


@dataclass(frozen=True)
class Failed:
    """The last failure of a partition's handler."""

    error: Exception
    first_offset: int
    last_offset: int


@dataclass(eq=False)
class Grant:
    partition: int
    token: int
    lease: Lease
    # While the handler runs, it has the first of these.
    unanswered: collections.deque[ConsumeResponse.Batch] = field(default_factory=collections.deque)
    ack: str = ""
    # Has the grant's `failed` or `returned`. Later batches get no answer.
    refusal: ConsumeRequest | None = None
    revoked: bool = False
    lost: threading.Event = field(default_factory=threading.Event)
    call: Call | None = None
    resources: contextlib.ExitStack = field(default_factory=contextlib.ExitStack)

    def is_held(self) -> bool:
        # In this order, because a grant is lost before a lapsed lease is renewed.
        return self.lease.holds() and not self.lost.is_set()


@dataclass
class _Running:
    grant: Grant
    task: asyncio.Task[None]
    hang: asyncio.TimerHandle | None = None


class Grants:
    def __init__(self, options: ConsumeOptions, caller: Caller, listener: Listener) -> None:
        self._options = options
        self._caller = caller
        self._listener = listener
        self._grants: dict[int, Grant] = {}
        self._running: dict[int, _Running] = {}
        # The grants with an answer that no request has yet.
        self._answered: set[Grant] = set()
        self._lease_timer: asyncio.TimerHandle | None = None
        self.lease = Lease()
        self.failures: dict[int, Failed] = {}
        self.is_leaving = False

    def accept(self, response: ConsumeResponse, lease_end: float | None) -> None:
        for grant in self._named(response.lost):
            self._drop(grant)
        changed = [] if lease_end is None else self._renew(lease_end)
        for batch in response.batches:
            changed.append(grant := self._grant_of(batch))
            if grant.refusal is None:
                grant.unanswered.append(batch)
        for grant in self._named(response.revoked):
            grant.revoked = True
            self._expect_return(grant)
            changed.append(grant)
        for grant in changed:
            self._advance(grant.partition)

    def fill(self, request: ConsumeRequest, is_first: bool) -> None:
        request.leave = self.is_leaving
        for grant in self._grants.values() if is_first else self._answered:
            if grant.ack:
                request.acks.append(grant.ack)
            if grant.refusal is not None:
                request.MergeFrom(grant.refusal)
            if is_first:
                request.running.extend(batch.ack for batch in grant.unanswered)
        self._answered.clear()

    def is_empty(self) -> bool:
        return not self._grants

    def leave(self) -> None:
        self.is_leaving = True
        for partition in self._grants:
            self._advance(partition)

    def cancel_all(self) -> None:
        """Gives each unanswered batch back, once its handler has ended."""
        for grant in self._grants.values():
            if grant.unanswered:
                self._cancel(grant)
                self._advance(grant.partition)

    async def close(self) -> None:
        """Waits for the handlers."""
        try:
            if self._running:
                await asyncio.wait([one.task for one in self._running.values()])
        finally:
            if self._lease_timer is not None:
                self._lease_timer.cancel()
            for grant in list(self._grants.values()):
                self._drop(grant)

    def _named(self, names: Iterable[ConsumeResponse.Grant]) -> list[Grant]:
        found = ((self._grants.get(name.partition), name.token) for name in names)
        return [grant for grant, token in found if grant and grant.token == token]

    def _grant_of(self, batch: ConsumeResponse.Batch) -> Grant:
        if (grant := self._grants.get(batch.partition)) and grant.token == batch.token:
            return grant
        if grant:
            self._drop(grant)
        grant = self._grants[batch.partition] = Grant(batch.partition, batch.token, self.lease)
        return grant

    def _drop(self, grant: Grant) -> None:
        del self._grants[grant.partition]
        self._answered.discard(grant)
        self._cancel(grant)
        grant.resources.close()

    def _cancel(self, grant: Grant) -> None:
        running = self._running.get(grant.partition)
        if running and running.grant is grant and not grant.lost.is_set():
            running.task.cancel()
            self._expect_return(grant)
        grant.lost.set()

    # --- the lease ---

    def _renew(self, lease_end: float) -> list[Grant]:
        """Returns the grants that may have waited for the lease."""
        had_lease = self._check_lease()
        if not had_lease and lease_end <= time.monotonic():
            # On a slow link, a lease arrives behind the batch that waits for it.
            return []
        self.lease.until = lease_end
        if self._lease_timer is not None:
            self._lease_timer.cancel()
        seconds = lease_end - time.monotonic()
        self._lease_timer = asyncio.get_running_loop().call_later(seconds, self._expire)
        return [] if had_lease else list(self._grants.values())

    def _check_lease(self) -> bool:
        """The timer is late after a pause of the process."""
        if not (holds := self.lease.holds()) and self._lease_timer is not None:
            self._expire()
        return holds

    def _expire(self) -> None:
        if self._lease_timer is not None:
            self._lease_timer.cancel()
        self.lease.until, self._lease_timer = 0, None
        if any(not one.grant.lost.is_set() for one in self._running.values()):
            _LOG.warning("%s: the lease has expired, so the running batches will come again",
                         self._options.name)
        self.cancel_all()
        self._listener.on_lease_over()

    # --- the handler ---

    def _advance(self, partition: int) -> None:
        grant, running = self._grants.get(partition), self._running.get(partition)
        if grant is None or not grant.unanswered or (running and running.grant is grant):
            return
        if grant.revoked or grant.lost.is_set() or self.is_leaving:
            self._refuse(grant, ConsumeRequest(returned=[grant.unanswered[0].ack]))
        elif running is None and self.lease.holds():
            self._running[partition] = _Running(grant, task := spawn(self._handle(grant)))
            task.add_done_callback(functools.partial(self._on_returned, partition))

    def _refuse(self, grant: Grant, refusal: ConsumeRequest) -> None:
        grant.refusal = refusal
        grant.unanswered.clear()
        self._note_answer(grant)

    def _note_answer(self, grant: Grant) -> None:
        self._answered.add(grant)
        self._listener.on_answer()

    async def _handle(self, grant: Grant) -> None:
        topic, partition, message = self._options.topic, grant.partition, grant.unanswered[0]
        records = decode(message)
        first, last = records[0].offset, records[-1].offset
        if grant.call is None:
            grant.call = grant.resources.enter_context(self._caller(f"{topic}:{partition}"))
        batch = Batch(topic, partition, records, grant.token, message.leader_epoch, grant)
        loop, timeout = asyncio.get_running_loop(), self._listener.timeout
        warning = loop.call_later(timeout, self._warn_of_slow, partition, first, last)
        try:
            error = await grant.call(batch)
        finally:
            warning.cancel()
        self._check_lease()
        if error is not None and not isinstance(error, Exception):
            self._listener.end(error)
        elif error is None and not grant.lost.is_set():
            grant.ack = grant.unanswered.popleft().ack
            self.failures.pop(partition, None)
            self._note_answer(grant)
        elif error is not None and not grant.lost.is_set():
            self.failures[partition] = Failed(error, first, last)
            text = repr(error)[:_MESSAGE_LENGTH_MAX].encode(errors="replace").decode()
            failure = {"ack": message.ack, "message": text, "blameless": _is_blameless(error)}
            self._refuse(grant, ConsumeRequest(failed=[failure]))

    def _on_returned(self, partition: int, task: asyncio.Task[None]) -> None:
        if (hang := self._running.pop(partition).hang) is not None:
            hang.cancel()
        if not task.cancelled() and (error := task.exception()) is not None:
            self._listener.end(error)
        self._advance(partition)

    def _warn_of_slow(self, partition: int, first: int, last: int) -> None:
        _LOG.warning(
            "%s: the handler of offsets %d to %d is still running after lead.timeout.ms (%g s), so "
            "a stop or a move would repeat them",
            self._options.name_of(partition), first, last, self._listener.timeout,
        )

    def _expect_return(self, grant: Grant) -> None:
        running, timeout = self._running.get(grant.partition), self._listener.timeout
        if running and running.grant is grant and running.hang is None:
            loop = asyncio.get_running_loop()
            running.hang = loop.call_later(timeout, self._on_hang, grant.partition, timeout)

    def _on_hang(self, partition: int, seconds: float) -> None:
        error = TimeoutError(
            f"{self._options.name_of(partition)}: the handler still runs {seconds:g} s after its "
            "partition was asked back; it must return when its batch is no longer active"
        )
        _LOG.error("%s", error)
        self._listener.notify(partition, error)
