"""Sends the batches of several partitions in one request, over AppendStream.

There is no timer. While all streams wait for an answer, batches gather for the next request.
"""

import asyncio
import collections
import contextlib
import time
from collections.abc import Iterable
from dataclasses import dataclass
from typing import TypeAlias

import grpc
from google.protobuf.message import Message

from ._attempts import Attempts
from ._errors import Failure
from ._link import APPEND_BATCH, APPEND_STREAM, Link, failures
from ._nodes import Nodes
from ._v1.log_pb2 import AppendBatchRequest, AppendBatchResponse

Commit: TypeAlias = AppendBatchResponse.Committed

# A node answers one request of a stream at a time. With two streams, a partition that has lost its
# majority does not stop all others.
_STREAMS_MAX = 2
_REQUEST_BYTES_MAX = 2 << 20
_REQUEST_BATCHES_MAX = 1000
# A node ends a stream that is idle for a second. The client ends it first.
_IDLE_SECONDS = 0.5


@dataclass(frozen=True, slots=True)
class Batch:
    topic: str
    topic_id: int | None
    entry: AppendBatchRequest.Partition
    size: int
    attempts: Attempts


_Waiting: TypeAlias = tuple[Batch, asyncio.Future[Commit]]


def _request_of(batches: Iterable[Batch]) -> AppendBatchRequest:
    request = AppendBatchRequest()
    topics: dict[tuple[str, int | None], AppendBatchRequest.Topic] = {}
    for batch in batches:
        name = (batch.topic, batch.topic_id)
        if name not in topics:
            topics[name] = request.topics.add(topic=batch.topic, topic_id=batch.topic_id)
        topics[name].partitions.append(batch.entry)
    return request


class _Outcomes:
    def __init__(self, answer: AppendBatchResponse) -> None:
        self._entries = {
            (topic.topic, entry.partition): entry
            for topic in answer.topics
            for entry in topic.partitions
        }

    def commit_of(self, batch: Batch) -> Commit:
        entry = self._entries.get((batch.topic, batch.entry.partition))
        if entry is not None and entry.committed.HasField("base_offset"):
            return entry.committed
        if entry is not None and entry.HasField("refused"):
            failure = Failure.of_status(entry.refused)
            failure.metadata["outcome"] = "refused"
        elif entry is not None and entry.HasField("unknown"):
            failure = Failure.of_status(entry.unknown)
            failure.metadata.pop("outcome", None)
        else:
            failure = Failure("the answer names no outcome", grpc.StatusCode.INTERNAL)
        raise failure


class _Stream:
    """The requests of one worker to one node."""

    def __init__(self, link: Link) -> None:
        self._link = link
        self._call: grpc.aio.StreamStreamCall[Message, AppendBatchResponse] | None = None

    def close(self) -> None:
        if self._call is not None:
            self._call.cancel()
            self._call = None

    async def exchange(self, request: AppendBatchRequest, seconds: float) -> AppendBatchResponse:
        while self._link.has_append_stream:
            used = self._call is not None and not self._call.done()
            try:
                return await self._exchange(request, seconds)
            except Failure as failure:
                self.close()
                if failure.code is grpc.StatusCode.UNIMPLEMENTED:
                    self._link.has_append_stream = False
                elif failure.code is grpc.StatusCode.INTERNAL and not failure.reason:
                    # gRPC replaces the status with this code if a stream ends during a write.
                    raise Failure.lost(failure.message) from None
                elif not (used and failure.reason == "THROTTLED" and failure.proves_refusal):
                    raise
        return await self._link.unary(APPEND_BATCH, request, seconds)

    async def _exchange(self, request: AppendBatchRequest, seconds: float) -> AppendBatchResponse:
        with failures():
            if self._call is None or self._call.done():
                self._call = self._link.exchange_stream(APPEND_STREAM)
            async with asyncio.timeout(seconds):
                await self._call.write(request)
                answer = await self._call.read()
        if not isinstance(answer, AppendBatchResponse):
            raise Failure.lost("the stream ended without an answer")
        return answer


class Gatherer:
    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes
        # At most one batch of each partition waits here.
        self._queue: collections.deque[_Waiting] = collections.deque()
        self._added = asyncio.Event()
        self._idle = 0
        self._workers: set[asyncio.Task[None]] = set()

    async def send_alone(self, batch: Batch) -> Commit:
        """Makes one attempt, for which no other batch waits."""
        return await self._nodes.attempt(
            APPEND_BATCH,
            _request_of([batch]),
            batch.attempts,
            lambda answer: _Outcomes(answer).commit_of(batch),
        )

    async def send(self, batch: Batch) -> Commit:
        """Makes one attempt, in a request with other batches."""
        future: asyncio.Future[Commit] = asyncio.get_running_loop().create_future()
        self._queue.append((batch, future))
        self._added.set()
        if not self._idle and len(self._workers) < _STREAMS_MAX:
            self._workers.add(asyncio.create_task(self._work()))
        try:
            with failures():
                async with asyncio.timeout(batch.attempts.left()):
                    return await future
        except Failure:
            if future.cancelled() and not batch.attempts.sending:
                raise Failure.not_sent("the append could not be sent in time") from None
            raise

    def close(self) -> list[asyncio.Task[None]]:
        """Cancels the workers, and returns them."""
        for worker in self._workers:
            worker.cancel()
        return list(self._workers)

    async def _work(self) -> None:
        try:
            while self._queue:
                try:
                    link = await self._nodes.acquire(self._queue[0][0].attempts.left_to_send())
                except Failure as failure:
                    while self._queue:
                        _fail(self._queue.popleft()[1], failure)
                    return
                with self._nodes.using(link), contextlib.closing(_Stream(link)) as stream:
                    while await self._await_batches() and link is self._nodes.current:
                        if not link.is_ready():
                            break
                        await self._serve(link, stream, self._take())
        finally:
            self._workers.discard(asyncio.current_task())

    async def _await_batches(self) -> bool:
        deadline = time.monotonic() + _IDLE_SECONDS
        self._idle += 1
        try:
            with contextlib.suppress(TimeoutError):
                while not self._queue:
                    self._added.clear()
                    async with asyncio.timeout(deadline - time.monotonic()):
                        await self._added.wait()
        finally:
            self._idle -= 1
        return bool(self._queue)

    def _take(self) -> list[_Waiting]:
        taken: list[_Waiting] = []
        size = 0
        while self._queue and len(taken) < _REQUEST_BATCHES_MAX:
            batch, future = self._queue[0]
            if taken and size + batch.size > _REQUEST_BYTES_MAX:
                break
            self._queue.popleft()
            if batch.attempts.left_to_send() <= 0:
                _fail(future, Failure.not_sent("the append could not be sent in time"))
            elif not future.done():
                batch.attempts.sending = True
                taken.append((batch, future))
                size += batch.size
        return taken

    async def _serve(self, link: Link, stream: _Stream, taken: list[_Waiting]) -> None:
        if not taken:
            return
        request = _request_of(batch for batch, _ in taken)
        seconds = min(batch.attempts.attempt_seconds() for batch, _ in taken)
        self._nodes.complete(request, seconds)
        try:
            outcomes = _Outcomes(await stream.exchange(request, seconds))
        except Failure as failure:
            self._nodes.blame(link, failure)
            for _, future in taken:
                _fail(future, failure)
            return
        for batch, future in taken:
            try:
                if not future.done():
                    future.set_result(outcomes.commit_of(batch))
            except Failure as failure:
                self._nodes.blame(link, failure)
                _fail(future, failure)


def _fail(future: asyncio.Future[Commit], failure: Failure) -> None:
    if not future.done():
        future.set_exception(failure)
