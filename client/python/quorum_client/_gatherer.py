"""Sends the batches of several partitions in one request, over AppendStream.

Each node has its own queue, so that a batch goes to its leader. There is no linger. While two
young requests to a node wait for an answer, batches gather for the next request.
"""

import asyncio
import collections
import contextlib
import functools
import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import TypeAlias

import grpc
from google.protobuf.message import Message

from ._attempts import Attempts, is_node_failure
from ._errors import Failure
from ._link import APPEND_BATCH, APPEND_STREAM, Link, failures
from ._nodes import Nodes, Place
from ._patience import REQUEST_BYTES_SMALL
from ._tasks import spawn
from ._v1.log_pb2 import AppendBatchRequest, AppendBatchResponse

Commit: TypeAlias = AppendBatchResponse.Committed

# A node answers one request of a stream at a time.
_STREAMS_MAX = 16
# A request counts only while it is young, so that neither a long round trip nor a partition that
# has lost its majority limits the others.
_COUNTED_MAX = 2
_YOUNG_SECONDS = 0.01
# A larger request always counts, because many of them would all time out on a slow link. Batches
# that are sent ahead are exempt, because their lanes have measured the link.
_SMALL_REQUEST_BYTES_MAX = 128 << 10
_REQUEST_BYTES_MAX = 2 << 20
_REQUEST_BATCHES_MAX = 1000
# A node ends a stream that is idle for a second. The client ends it first.
_IDLE_SECONDS = 0.5


@dataclass(slots=True)
class Batch:
    topic: str
    topic_id: int | None
    entry: AppendBatchRequest.Partition
    size: int
    attempts: Attempts
    # The link of an attempt that may share its request.
    link: Link | None = None
    is_ahead: bool = False

    @property
    def place(self) -> Place:
        return self.topic, self.entry.partition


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
        entry = self._entries.get(batch.place)
        if entry is not None and entry.committed.HasField("base_offset"):
            return entry.committed
        if entry is not None and entry.HasField("refused"):
            failure = Failure.of_status(entry.refused)
            failure.metadata["outcome"] = "refused"
        elif entry is not None and entry.HasField("unknown"):
            failure = Failure.of_status(entry.unknown)
            failure.metadata.pop("outcome", None)
        else:
            failure = Failure("malformed response: no outcome", grpc.StatusCode.INTERNAL)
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
        while True:
            used = self._call is not None and not self._call.done()
            try:
                return await self._exchange(request, seconds)
            except Failure as failure:
                self.close()
                if not (used and failure.reason == "THROTTLED" and failure.proves_refusal):
                    raise

    async def _exchange(self, request: AppendBatchRequest, seconds: float) -> AppendBatchResponse:
        with failures():
            if self._call is None or self._call.done():
                self._call = self._link.exchange_stream(APPEND_STREAM)
            async with self._link.waiting(seconds):
                await self._call.write(request)
                answer = await self._call.read()
        if not isinstance(answer, AppendBatchResponse):
            raise Failure.lost("the stream ended without a response")
        return answer


class Gatherer:
    def __init__(self, nodes: Nodes) -> None:
        self._nodes = nodes
        self._queues: dict[Link, _Queue] = {}
        self._bytes_in_flight = 0

    async def send(self, batch: Batch, alone: bool) -> Commit:
        """Makes one attempt. If it is `alone` in its request, no other batch waits for it."""
        self._count(batch)
        try:
            commit = await (self._send_alone(batch) if alone else self._send_shared(batch))
        finally:
            self._bytes_in_flight -= batch.size
        self._nodes.note_leader(batch.place, commit.leader_id)
        return commit

    def link_behind(self, batch: Batch) -> Link | None:
        """Returns the link on which the next batch of the partition may follow this one now."""
        link = batch.link
        if link is None or batch.attempts.shortened or not link.is_usable():
            return None
        queue = self._queues.get(link)
        # Batches on two ways would overtake each other, so a better way waits for an empty window.
        is_best = self._nodes.to_leader(batch.place) in (None, link)
        return link if is_best and queue is not None and queue.has_spare_streams() else None

    def send_ahead(self, batch: Batch, link: Link) -> asyncio.Future[Commit]:
        """Begins one attempt. To cancel the result withdraws a batch that has not left yet."""
        batch.is_ahead = True
        self._count(batch)
        future, timer = self._enqueue(batch, link)
        future.add_done_callback(functools.partial(self._on_ahead_ended, batch, timer))
        return future

    def close(self) -> list[asyncio.Task[None]]:
        """Cancels the workers, and returns them."""
        return [worker for queue in self._queues.values() for worker in queue.close()]

    async def _send_alone(self, batch: Batch) -> Commit:
        return await self._nodes.attempt(
            APPEND_BATCH,
            _request_of([batch]),
            batch.attempts,
            lambda answer: _Outcomes(answer).commit_of(batch),
            batch.place,
        )

    async def _send_shared(self, batch: Batch) -> Commit:
        future, timer = self._enqueue(batch, await self._nodes.route(batch.place, batch.attempts))
        try:
            return await future
        except Failure:
            self._nodes.leaders.pop(batch.place, None)
            raise
        finally:
            timer.cancel()

    def _count(self, batch: Batch) -> None:
        self._bytes_in_flight += batch.size
        # Many small requests fill a slow link as one large request does.
        batch.attempts.patience.transfer |= self._bytes_in_flight > REQUEST_BYTES_SMALL

    def _enqueue(
        self, batch: Batch, link: Link
    ) -> tuple[asyncio.Future[Commit], asyncio.TimerHandle]:
        if link not in self._queues:
            self._queues = {other: queue for other, queue in self._queues.items() if queue.workers}
            self._queues[link] = _Queue(self._nodes, link)
        batch.link = link
        future = self._queues[link].add(batch)
        # This runs for each batch, and a plain timer is cheaper than `asyncio.timeout`.
        return future, future.get_loop().call_later(batch.attempts.left(), _expire, batch, future)

    def _on_ahead_ended(
        self, batch: Batch, timer: asyncio.TimerHandle, future: asyncio.Future[Commit]
    ) -> None:
        timer.cancel()
        self._bytes_in_flight -= batch.size
        if future.cancelled():
            return
        if (failure := future.exception()) is None:
            self._nodes.note_leader(batch.place, future.result().leader_id)
        elif isinstance(failure, Failure) and is_node_failure(failure):
            self._nodes.leaders.pop(batch.place, None)


class _Queue:
    """The batches for one node, and the workers that send them."""

    def __init__(self, nodes: Nodes, link: Link) -> None:
        self._nodes = nodes
        self._link = link
        self._queue: collections.deque[_Waiting] = collections.deque()
        self._woken = asyncio.Event()
        # The streams whose request has no answer, and those whose request counts.
        self._busy: set[_Stream] = set()
        self._counted: set[_Stream] = set()
        self.workers: set[asyncio.Task[None]] = set()

    def add(self, batch: Batch) -> asyncio.Future[Commit]:
        future: asyncio.Future[Commit] = asyncio.get_running_loop().create_future()
        self._queue.append((batch, future))
        self._wake()
        return future

    def close(self) -> list[asyncio.Task[None]]:
        self._queue.clear()
        for worker in self.workers:
            worker.cancel()
        return list(self.workers)

    def has_spare_streams(self) -> bool:
        """The windows of partitions that hang must not take the streams of all others."""
        return len(self._busy) < _STREAMS_MAX // 2

    def _can_send(self) -> bool:
        return bool(self._queue) and len(self._counted) < _COUNTED_MAX

    def _wake(self) -> None:
        if not self._can_send():
            return
        self._woken.set()
        if len(self._busy) == len(self.workers) < _STREAMS_MAX:
            self._link.hold()
            self.workers.add(worker := spawn(self._work()))
            worker.add_done_callback(lambda _: self._link.release())

    def _uncount(self, stream: _Stream) -> None:
        self._counted.remove(stream)
        self._wake()

    @contextlib.contextmanager
    def _in_flight(self, stream: _Stream, ages: bool) -> Iterator[None]:
        self._busy.add(stream)
        self._counted.add(stream)
        aging = None
        if ages:
            aging = asyncio.get_running_loop().call_later(_YOUNG_SECONDS, self._uncount, stream)
        # The request may not have had room for all batches.
        self._wake()
        try:
            yield
        finally:
            if aging is not None:
                aging.cancel()
            self._busy.remove(stream)
            self._counted.discard(stream)

    async def _work(self) -> None:
        try:
            with contextlib.closing(_Stream(self._link)) as stream:
                while await self._await_batches():
                    await self._serve(stream, self._take())
        finally:
            self.workers.discard(asyncio.current_task())

    async def _await_batches(self) -> bool:
        deadline = time.monotonic() + _IDLE_SECONDS
        with contextlib.suppress(TimeoutError):
            while not self._can_send():
                self._woken.clear()
                async with asyncio.timeout(deadline - time.monotonic()):
                    await self._woken.wait()
        return self._can_send()

    def _take(self) -> list[_Waiting]:
        taken: list[_Waiting] = []
        # A request may name a partition only once, so its later batches keep waiting.
        places: set[Place] = set()
        skipped: list[_Waiting] = []
        size = 0
        usable = self._link.is_usable()
        while self._queue and len(taken) < _REQUEST_BATCHES_MAX:
            batch, future = self._queue[0]
            if taken and size + batch.size > _REQUEST_BYTES_MAX:
                break
            self._queue.popleft()
            if not usable:
                _fail(future, Failure.not_sent(f"the node at {self._link.address} is lost"))
            elif batch.attempts.left_to_send() <= 0:
                _expire(batch, future)
            elif batch.place in places:
                skipped.append((batch, future))
            elif not future.done():
                batch.attempts.sending = True
                places.add(batch.place)
                taken.append((batch, future))
                size += batch.size
        self._queue.extendleft(reversed(skipped))
        return taken

    async def _serve(self, stream: _Stream, taken: list[_Waiting]) -> None:
        if not taken:
            return
        request = _request_of(batch for batch, _ in taken)
        self._nodes.complete(request, min(batch.attempts.attempt_seconds() for batch, _ in taken))
        seconds = max(batch.attempts.wait_seconds() for batch, _ in taken)
        size = sum(batch.size for batch, _ in taken)
        ages = size <= _SMALL_REQUEST_BYTES_MAX or all(batch.is_ahead for batch, _ in taken)
        try:
            with self._in_flight(stream, ages):
                if size > REQUEST_BYTES_SMALL:
                    # A node ends a stream whose next request takes more than a second to arrive.
                    work = self._link.unary(APPEND_BATCH, request, seconds)
                else:
                    work = stream.exchange(request, seconds)
                outcomes = _Outcomes(await work)
        except Failure as failure:
            self._nodes.note_failure(self._link, failure)
            for _, future in taken:
                _fail(future, failure)
            return
        for batch, future in taken:
            try:
                if not future.done():
                    future.set_result(outcomes.commit_of(batch))
            except Failure as failure:
                self._nodes.note_failure(self._link, failure)
                _fail(future, failure)


def _expire(batch: Batch, future: asyncio.Future[Commit]) -> None:
    unsent = Failure.not_sent("the append could not be sent in time")
    _fail(future, Failure.late() if batch.attempts.sending else unsent)


def _fail(future: asyncio.Future[Commit], failure: Failure) -> None:
    if not future.done():
        future.set_exception(failure)
