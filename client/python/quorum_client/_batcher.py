"""Carries the concurrent calls of KV to one node in Batches (key.proto).

gRPC's work for a call is most of the cost of a Get. A call leaves at once while few are open, so a
lone caller loses nothing. The others wait for a moment, and share one call. Each still gets one
attempt with its own deadline and result, so the retries, stamps and hints above do not change.
"""

import asyncio
import copy
import math
import time
from dataclasses import dataclass
from typing import Any

import grpc
from google.protobuf.message import Message

from ._attempts import Attempts
from ._errors import Failure
from ._link import BATCH, COMMIT, GET_KEY, TXN, Link, Method, Overdue, failures
from ._tasks import spawn
from ._v1.key_pb2 import BatchRequest, BatchResponse

_OPEN_MAX = 2
# A far node or a stuck partition keeps its calls open, and must not delay the next ones longer.
_WAIT_SECONDS = 0.001
_OPERATIONS_MAX = 128
_BATCH_BYTES_MAX = 1 << 20
_OPERATION_BYTES_MAX = 16 << 10
# The field of an operation and of its result. That of a Commit has the fields of CommitResponse.
_FIELDS = {GET_KEY.path: "get", TXN.path: "txn", COMMIT.path: "commit"}
_UNSERVED = (
    "KeyService.Batch, which carries concurrent calls of KV, is not served at {}; upgrade the "
    "nodes before the clients, and let proxies pass that method"
)


@dataclass(eq=False, slots=True)
class _Operation:
    field: str
    request: bytes
    deadline: float
    attempts: Attempts
    # The result None tells the caller to go alone.
    future: asyncio.Future[Any]
    batch: _Batch | None = None

    def fail(self, failure: Failure) -> None:
        if not self.future.done():
            # A copy, because an exception collects the tracebacks of all who raise it.
            self.future.set_exception(copy.copy(failure))


class Batcher:
    def __init__(self, link: Link) -> None:
        self._link = link
        self._open = 0
        # Calls that keep waiting for a silent node cannot share a Batch with those that leave it.
        self._waiting: dict[bool, list[_Operation]] = {}
        self._timer: asyncio.TimerHandle | None = None

    async def call[Answer: Message](
        self, method: Method[Answer], request: Message, attempts: Attempts, stays: bool
    ) -> Answer:
        """Makes one attempt, like `Link.unary`."""
        if self._open >= _OPEN_MAX:
            data = request.SerializeToString()
            if len(data) <= _OPERATION_BYTES_MAX:
                loop = asyncio.get_running_loop()
                deadline, future = time.monotonic() + attempts.wait_seconds(), loop.create_future()
                operation = _Operation(_FIELDS[method.path], data, deadline, attempts, future)
                self._waiting.setdefault(stays, []).append(operation)
                self._timer = self._timer or loop.call_later(_WAIT_SECONDS, self._depart)
                try:
                    answer: Answer | None = await future
                except asyncio.CancelledError:
                    if operation.batch is not None:
                        operation.batch.cancel_if_unwanted()
                    raise
                if answer is not None:
                    return answer
        self._open += 1
        try:
            attempts.sending = True
            return await self._link.unary(method, request, attempts.wait_seconds(), stays)
        finally:
            self._on_ended()

    def _on_ended(self, unused: object = None) -> None:
        self._open -= 1
        if self._timer is not None:
            self._depart()

    def _depart(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        waiting, self._waiting, self._timer = self._waiting, {}, None
        for stays, operations in waiting.items():
            taken: list[_Operation] = []
            size = 0
            for operation in operations:
                size += len(operation.request)
                if len(taken) == _OPERATIONS_MAX or size > _BATCH_BYTES_MAX:
                    self._send(taken, stays)
                    taken, size = [], len(operation.request)
                taken.append(operation)
            self._send(taken, stays)

    def _send(self, operations: list[_Operation], stays: bool) -> None:
        if len(operations) > 1:
            self._open += 1
            _Batch(self._link, operations, stays).task.add_done_callback(self._on_ended)
        elif not operations[0].future.done():
            # A stream for one operation would cost more than its own call.
            operations[0].future.set_result(None)


class _Batch:
    def __init__(self, link: Link, operations: list[_Operation], stays: bool) -> None:
        self._link = link
        self._operations = operations
        self._timer: asyncio.TimerHandle | None = None
        for operation in operations:
            operation.batch = self
        self.task = spawn(self._run(stays))
        self.task.add_done_callback(self._on_ended)

    def cancel_if_unwanted(self) -> None:
        if all(operation.future.done() for operation in self._operations):
            self.task.cancel()

    async def _run(self, stays: bool) -> None:
        try:
            if stays:
                with Overdue(self._link.suspect):
                    await self._exchange()
            else:
                async with self._link.waiting(None):
                    await self._exchange()
        except Failure as failure:
            if failure.code is grpc.StatusCode.UNIMPLEMENTED:
                # From a Commit, that code would mean that the caller is a tenant.
                text = _UNSERVED.format(self._link.address)
                failure = Failure(text, grpc.StatusCode.FAILED_PRECONDITION)
            for operation in self._operations:
                operation.fail(failure)

    async def _exchange(self) -> None:
        sent = self._operations = [one for one in self._operations if not one.future.done()]
        if not sent:
            return
        request, now = BatchRequest(), time.monotonic()
        for operation in sent:
            millis = max(1, math.ceil(1000 * (operation.deadline - now)))
            entry = request.operations.add(deadline_ms=millis)
            getattr(entry, operation.field).MergeFromString(operation.request)
        deadlines = [operation.deadline for operation in sent]
        with failures():
            call = self._link.read_stream(BATCH, request, max(deadlines) - now)
            for operation in sent:
                operation.attempts.sending = True
            self._expire_at(min(deadlines))
            try:
                while isinstance(message := await call.read(), BatchResponse):
                    for result in message.results:
                        self._deliver(result)
            finally:
                call.cancel()

    def _deliver(self, result: BatchResponse.Result) -> None:
        if not result.HasField("index") or result.index >= len(self._operations):
            raise Failure("malformed response: no such operation", grpc.StatusCode.INTERNAL)
        operation, kind = self._operations[result.index], result.WhichOneof("outcome")
        if kind == "error":
            operation.fail(Failure.of_status(result.error))
        elif kind != operation.field:
            operation.fail(Failure("malformed response: wrong result", grpc.StatusCode.INTERNAL))
        elif not operation.future.done():
            operation.future.set_result(getattr(result, operation.field))

    def _expire_at(self, deadline: float) -> None:
        """One timer serves all operations, because a timer for each would cost too much."""
        loop = asyncio.get_running_loop()
        self._timer = loop.call_later(deadline - time.monotonic(), self._expire, deadline)

    def _expire(self, deadline: float) -> None:
        limit = max(deadline, time.monotonic())
        for operation in self._operations:
            if operation.deadline <= limit:
                operation.fail(Failure.late())
        if later := [one.deadline for one in self._operations if not one.future.done()]:
            self._expire_at(min(later))
        else:
            self.task.cancel()

    def _on_ended(self, unused: object) -> None:
        if self._timer is not None:
            self._timer.cancel()
        for operation in self._operations:
            # Without this cycle, the operation's memory is freed at once.
            operation.batch = None
            if not operation.future.done():
                operation.fail(Failure.lost("the batch ended without a result"))
