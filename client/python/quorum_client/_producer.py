"""The producer behind both interfaces: its memory, its choice of partitions, and its end."""

import asyncio
import concurrent.futures
import copy
import logging
import random
import threading
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Any

import grpc

from ._append import Append
from ._attempts import Attempts, Kind
from ._errors import QuorumError, RefusedError, UnknownOutcomeError, closed, invalid
from ._gatherer import Gatherer
from ._lane import Granted, Lane, Shared
from ._link import DESCRIBE_TOPIC
from ._nodes import Nodes
from ._partitioner import Partitioner, hashed_by
from ._stalls import Stalls
from ._unheard import Unheard
from ._v1 import admin_pb2, record_pb2
from ._values import (
    Data,
    KeyState,
    NewRecord,
    check_int,
    check_offset,
    check_partition,
    check_position,
    check_text,
    check_timeout,
    check_type,
    items_of,
    naming,
    to_bytes,
)

_LOG = logging.getLogger("quorum_client")

BUFFER_BYTES = 32 << 20
BATCH_BYTES = 512 << 10
# gRPC refuses a request above 16 MiB without a proof, which would make the outcome unknown.
_APPEND_BYTES_MAX = (16 << 20) - (64 << 10)
# The tag and the length of a record in a request.
_FRAME_BYTES = 5
# The memory of the objects around an append, such as its future, each record and each header.
_APPEND_OVERHEAD_BYTES = 2200
_RECORD_OVERHEAD_BYTES = 700
_HEADER_OVERHEAD_BYTES = 130
# Records without a key go to one partition until they have this size, so that they share batches.
_TURN_BYTES = 16 << 10


def _encode(new: NewRecord) -> record_pb2.Record:
    if not isinstance(new, NewRecord):
        raise TypeError(f"a record must be a NewRecord, not {type(new).__name__}")
    record = record_pb2.Record()
    if new.key is not None:
        record.key = to_bytes("key", new.key)
    if new.value is not None:
        record.value = to_bytes("value", new.value)
    if new.timestamp_ms is not None:
        record.timestamp_ms = check_int("timestamp_ms", new.timestamp_ms, -(2**63), 2**63 - 1)
    if new.headers:
        pairs = new.headers.items() if isinstance(new.headers, Mapping) else new.headers
        with naming("headers"):
            for name, value in pairs:
                data = None if value is None else to_bytes("a value", value)
                record.headers.add(name=name, value=data)
    return record


def _check_topic_ids(topic_ids: Mapping[str, int]) -> dict[str, int]:
    checked = dict(items_of("topic_ids", topic_ids))
    for topic, topic_id in checked.items():
        # Another type would match no topic, and so protect none.
        check_type("a topic in topic_ids", topic, str)
        check_int("an id in topic_ids", topic_id, 1, 2**64 - 1)
    return checked


def check_request_size(what: str, size: int) -> None:
    if size > _APPEND_BYTES_MAX:
        raise RefusedError(
            f"the {what} has {size} bytes, above the request limit of {_APPEND_BYTES_MAX}",
            grpc.StatusCode.INVALID_ARGUMENT,
            "RECORD_TOO_LARGE",
            {"limit": str(_APPEND_BYTES_MAX), "size": str(size)},
        )


def _check_partition_of_also(state: KeyState, also: Sequence[record_pb2.Record]) -> None:
    """A program whose get hashes keys would not find one in another partition."""
    if (partitioner := hashed_by(state)) is None:
        return
    for number, record in enumerate(also):
        if (home := partitioner.partition_of(record.key)) != state.partition:
            raise invalid(
                f"the key of also[{number}] hashes to partition {home}, but the batch goes to "
                f"{state.topic}:{state.partition}; name that partition in every get of both keys"
            )


def _memory_of(append: Append) -> int:
    memory = append.size + _APPEND_OVERHEAD_BYTES
    for record in append.records:
        memory += _RECORD_OVERHEAD_BYTES + _HEADER_OVERHEAD_BYTES * len(record.headers)
    return memory


class _Partitions:
    """Chooses the partitions of one topic."""

    def __init__(self, partitioner: Partitioner) -> None:
        self._partitioner = partitioner
        self.count = partitioner.count
        self.has_hashed = False
        self.warned = False
        self._turn = random.randrange(self.count)
        self._turn_bytes = 0

    def choose(self, append: Append) -> int:
        if append.records[0].HasField("key"):
            self.has_hashed = True
            return self._partitioner.partition_of(append.records[0].key)
        if self._turn_bytes >= _TURN_BYTES:
            self._turn, self._turn_bytes = (self._turn + 1) % self.count, 0
        self._turn_bytes += append.size
        return self._turn


class ProducerCore:
    """Any thread may call `prepare`, `prepare_update` and `offer`. All else runs in the loop."""

    def __init__(
        self,
        nodes: Nodes,
        loop: asyncio.AbstractEventLoop,
        name: str | None,
        timeout: float,
        buffer_bytes_max: int,
        batch_bytes_max: int,
        topic_ids: Mapping[str, int] | None,
        granted: Granted | None = None,
    ) -> None:
        self._loop = loop
        self._buffer_bytes_max = check_int("buffer_bytes_max", buffer_bytes_max, 1, 2**62)
        self._shared = Shared(
            nodes,
            Gatherer(nodes) if granted is None else granted.gatherer,
            None if name is None else check_text("name", name),
            check_timeout(timeout),
            check_int("batch_bytes_max", batch_bytes_max, 1, _APPEND_BYTES_MAX),
            _check_topic_ids(topic_ids or {}),
            self._on_decided,
            granted,
        )
        self._lanes: dict[tuple[str, int], Lane] = {}
        self._failure: QuorumError | None = None
        self._unheard = Unheard(loop)
        self._stopped = False
        self._changed = asyncio.Event()
        # Appends that wait for room take turns, so that they stay in order.
        self._turn = asyncio.Lock()
        # Guards the members below.
        self._lock = threading.Lock()
        self._partitions: dict[str, _Partitions] = {}
        self._inbox: list[tuple[int, Append]] = []
        self._held_bytes = 0
        self._waiting = 0
        self._closed: RefusedError | None = None

    def prepare(
        self,
        topic: str,
        partition: int | None,
        records: Iterable[NewRecord] | None,
        expected_offset: int | None,
        future: asyncio.Future[Any] | concurrent.futures.Future[Any],
        awaited: bool,
    ) -> Append:
        """Checks and encodes an append. Without `records`, it only asks for the producer's id."""
        check_text("topic", topic)
        encoded = [] if records is None else [_encode(record) for record in records]
        if records is not None and not encoded:
            raise ValueError("an append needs at least one record")
        if partition is not None:
            check_partition(partition)
        elif len(encoded) != 1:
            raise ValueError("this call needs a partition")
        if expected_offset is not None:
            check_offset("expected_offset", expected_offset)
            if partition is None and not encoded[0].HasField("key"):
                raise ValueError("expected_offset needs a partition or a key")
        size = _FRAME_BYTES * len(encoded)
        for record in encoded:
            size += record.ByteSize()
        check_request_size("append", size)
        deadline = time.monotonic() + self._shared.timeout
        append = Append(topic, partition, encoded, size, expected_offset, deadline, future, awaited)
        if self._shared.name is not None and not awaited:
            append.irrevocable = append.claim()
        return append

    def prepare_update(
        self,
        state: KeyState,
        value: Data | None,
        also: Iterable[NewRecord],
        future: asyncio.Future[Any] | concurrent.futures.Future[Any],
    ) -> Append:
        """Like `prepare`, for a compare-and-set."""
        check_type("state", state, KeyState)
        read_at = check_position("the position of state", state.position)
        records = [NewRecord(value, state.key), *also]
        append = self.prepare(state.topic, state.partition, records, read_at.offset, future, True)
        if not all(record.HasField("key") for record in append.records):
            raise ValueError("each record of also needs a key")
        _check_partition_of_also(state, append.records[1:])
        append.read_at = read_at
        return append

    def warn_if_grown(self, state: KeyState) -> None:
        """The producer keeps its partition count, because the order of a key depends on it."""
        known, partitioner = self._partitions.get(state.topic), hashed_by(state)
        count = 0 if partitioner is None else partitioner.count
        if known is None or not known.has_hashed or known.warned or count <= known.count:
            return
        if state.position.topic_id == self._shared.topic_ids[state.topic]:
            known.warned = True
            _LOG.warning(
                "topic %s has grown from %d to %d partitions; reopen its producer, because a get "
                "does not find the keys that it places by the old count",
                state.topic, known.count, count,
            )

    def offer(self, append: Append, in_turn: bool = False) -> bool:
        """Takes the append if that needs no wait. Otherwise call `admit`."""
        memory = _memory_of(append)
        with self._lock:
            if self._closed is not None:
                raise copy.copy(self._closed)
            full = self._held_bytes > 0 and self._held_bytes + memory > self._buffer_bytes_max
            if full or (self._waiting and not in_turn):
                return False
            partition = append.partition
            if partition is None:
                if append.topic not in self._partitions:
                    return False
                partition = self._partitions[append.topic].choose(append)
            if not self._inbox:
                self._loop.call_soon_threadsafe(self._distribute)
            self._held_bytes += memory
            self._inbox.append((partition, append))
        return True

    async def admit(self, append: Append) -> None:
        """Takes the append as soon as there is room, and its topic is known."""
        with self._lock:
            self._waiting += 1
        try:
            await self._within_deadline(append, self._turn.acquire)
            try:
                if append.partition is None and append.topic not in self._partitions:
                    await self._describe(append)
                while not self.offer(append, in_turn=True):
                    await self._within_deadline(append, self._changed.wait)
            finally:
                self._turn.release()
        finally:
            with self._lock:
                self._waiting -= 1

    async def await_outcomes(self, only_sends: bool = False) -> None:
        """Waits for the earlier appends, and leaves their failure to the next `flush`."""
        self._distribute()
        ends = {one: one.last_send if only_sends else one.added for one in self._lanes.values()}
        for lane, end in ends.items():
            while lane.decided < end:
                await self._changed.wait()

    async def flush(self, check: bool, only_sends: bool = False) -> None:
        await self.await_outcomes(only_sends)
        failure, self._failure = self._failure, None
        self._unheard.clear()
        if check and failure is not None:
            raise copy.copy(failure)

    def next_offset(self, topic: str, partition: int) -> int:
        """The offset behind the last committed record, or 0."""
        lane = self._lanes.get((topic, partition))
        return 0 if lane is None else lane.next_offset

    def stalls(self) -> Stalls:
        return {key: text for lane in self._lanes.values() for key, text in lane.stalls().items()}

    async def drain(self, check: bool, only_sends: bool) -> None:
        """Refuses further appends, and waits for the others."""
        if not self._stopped:
            with self._lock:
                self._closed = self._closed or closed("producer")
            self._unheard.clear()
            await self.flush(check, only_sends)

    def stop(self, cause: RefusedError | None = None) -> list[asyncio.Task[None]]:
        """Decides all appends at once. Returns the tasks that are about to end."""
        cause = cause or closed("producer")
        with self._lock:
            self._closed = self._closed or cause
        self._distribute()
        tasks = [task for lane in list(self._lanes.values()) for task in lane.close(cause)]
        self._stopped = True
        self._unheard.clear()
        self._notify_all()
        return tasks if self._shared.granted else tasks + self._shared.gatherer.close()

    async def _within_deadline(self, append: Append, wait: Callable[[], Awaitable[bool]]) -> None:
        try:
            async with asyncio.timeout(append.deadline - time.monotonic()):
                await wait()
        except TimeoutError:
            raise RefusedError(
                f"the producer's buffer stayed full for {self._shared.timeout} s",
                grpc.StatusCode.DEADLINE_EXCEEDED,
            ) from None

    async def _describe(self, append: Append) -> None:
        request = admin_pb2.DescribeTopicRequest(name=append.topic)
        attempts = Attempts(Kind.READ, self._shared.timeout, append.deadline)
        topic = await self._shared.nodes.call(
            DESCRIBE_TOPIC, request, attempts, lambda answer: answer.topic
        )
        # The number of partitions is valid only for this id.
        self._shared.topic_ids.setdefault(append.topic, topic.topic_id)
        partitioner = Partitioner.of(topic.partition_count, topic.config)
        with self._lock:
            self._partitions[append.topic] = _Partitions(partitioner)

    def _distribute(self) -> None:
        with self._lock:
            inbox, self._inbox = self._inbox, []
        for partition, append in inbox:
            lane = self._lanes.get((append.topic, partition))
            if lane is None:
                lane = Lane(self._shared, append.topic, partition)
                self._lanes[append.topic, partition] = lane
            lane.add(append)

    def _on_decided(self, appends: Sequence[Append], error: QuorumError | None) -> None:
        memory = sum(map(_memory_of, appends))
        with self._lock:
            self._held_bytes -= memory
        if error is not None and not all(append.awaited for append in appends):
            # A refusal must not hide that another append may be in the log.
            graver = isinstance(error, UnknownOutcomeError)
            if self._failure is None or (graver and isinstance(self._failure, RefusedError)):
                self._failure = error
            # A member logs for its shards, and a program that ends its producer knows the result.
            if self._shared.granted is None and not self._closed:
                self._unheard.add((append for append in appends if not append.awaited), error)
        self._notify_all()

    def _notify_all(self) -> None:
        self._changed.set()
        self._changed.clear()
