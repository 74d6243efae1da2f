"""The producer behind both interfaces: its memory, its choice of partitions, and its end."""

import asyncio
import collections
import copy
import functools
import logging
import random
import threading
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import TypeAlias

import grpc

from ._append import Append, Queued, Run
from ._attempts import Attempts, Kind
from ._errors import QuorumError, RefusedError, closed, invalid
from ._futures import AnyFuture, AnySendFuture
from ._gatherer import Gatherer
from ._lane import Granted, Lane, Shared
from ._link import DESCRIBE_TOPIC
from ._nodes import Nodes
from ._partitioner import Partitioner, described, hashed_by
from ._records import encode
from ._scope import ScopeCore, graver
from ._stalls import Stalls
from ._unheard import Unheard
from ._v1 import admin_pb2
from ._values import (
    Data,
    Headers,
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
    to_bytes,
)

_LOG = logging.getLogger("quorum_client")

BUFFER_BYTES = 32 << 20
BATCH_BYTES = 512 << 10
# gRPC refuses a request above 16 MiB without a proof, which would make the outcome unknown.
_APPEND_BYTES_MAX = (16 << 20) - (64 << 10)
# The memory of the objects around a call, such as its future, and around each record.
_CALL_OVERHEAD_BYTES = 2200
_RECORD_OVERHEAD_BYTES = 200
# A run takes sends up to this size. They share its deadline, so it takes them only for this share
# of the timeout.
_RUN_BYTES_MAX = 64 << 10
_RUN_TIMEOUT_SHARE = 0.01
# Records without a key go to one partition until they have this size, so that they share batches.
_TURN_BYTES = 16 << 10

# The event is set when the append is the first that waits, or is taken.
_Waiter: TypeAlias = tuple[asyncio.Event, Append]


def _key_of(record: NewRecord) -> bytes | None:
    if not isinstance(record, NewRecord):
        raise TypeError(f"a record must be a NewRecord, not {type(record).__name__}")
    return None if record.key is None else to_bytes("key", record.key)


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


def _check_also(state: KeyState, also: Sequence[NewRecord]) -> None:
    partitioner = hashed_by(state)
    for number, key in enumerate(map(_key_of, also)):
        if key is None:
            raise ValueError("each record of also needs a key")
        # A program whose get hashes keys would not find one in another partition.
        if partitioner and (home := partitioner.partition_of(key)) != state.partition:
            raise invalid(
                f"the key of also[{number}] hashes to partition {home}, but the batch goes to "
                f"{state.topic}:{state.partition}; name that partition in every get of both keys"
            )


def _memory_of(append: Queued) -> int:
    overhead = _CALL_OVERHEAD_BYTES * append.calls + _RECORD_OVERHEAD_BYTES * len(append.records)
    return append.size + overhead


class _Partitions:
    """Chooses the partitions of one topic."""

    def __init__(self, partitioner: Partitioner) -> None:
        self._partitioner = partitioner
        self.count = partitioner.count
        self.has_hashed = False
        self.warned = False
        self._turn = random.randrange(self.count)
        self._turn_bytes = 0

    def choose(self, key: bytes | None, size: int) -> int:
        if key is not None:
            self.has_hashed = True
            return self._partitioner.partition_of(key)
        if self._turn_bytes >= _TURN_BYTES:
            self._turn, self._turn_bytes = (self._turn + 1) % self.count, 0
        self._turn_bytes += size
        return self._turn


class ProducerCore:
    """Any thread may call `send`, `offer` and the two `prepare`. All else runs in the loop."""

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
            self._on_failed,
            granted,
        )
        self._run_bytes_max = min(_RUN_BYTES_MAX, batch_bytes_max)
        self._lanes: dict[tuple[str, int], Lane] = {}
        # The sends that belong to no scope of the program.
        self.own_scope = ScopeCore()
        # The scopes with a failure that no flush of theirs has reported.
        self._unreported: dict[ScopeCore, QuorumError] = {}
        # True once the program has called `close` or `abort` of this producer.
        self.dismissed = False
        self._unheard = Unheard(loop)
        self._stopped = False
        self._changed = asyncio.Event()
        # The turns of the appends that are in the inbox, but whose callers have not run yet.
        self._taken: set[asyncio.Event] = set()
        self._distributions = 0
        # Guards the members below.
        self._lock = threading.Lock()
        self._partitions: dict[str, _Partitions] = {}
        self._inbox: list[tuple[int, Queued]] = []
        # By topic and partition, the runs in the inbox that no other append follows.
        self._runs: dict[tuple[str, int], Run] = {}
        self._held_bytes = 0
        # Appends that wait for room take turns, so that they stay in order.
        self._waiting: collections.deque[_Waiter] = collections.deque()
        self._closed: RefusedError | None = None

    def send(
        self,
        topic: str,
        partition: int | None,
        key: Data | None,
        value: Data | None,
        headers: Headers,
        timestamp_ms: int | None,
        expected_offset: int | None,
        future: AnySendFuture,
        scope: ScopeCore,
    ) -> Append | None:
        """Takes a send of one record if that needs no wait. Otherwise `admit` the result."""
        if key is not None and type(key) is not bytes:
            key = to_bytes("key", key)
        record = encode(key, value, headers, timestamp_ms)
        # Only a new run checks its topic and partition, and True or 1.0 would find the run of 1.
        is_plain = type(topic) is str and (partition is None or type(partition) is int)
        if is_plain and expected_offset is None and len(record) <= self._run_bytes_max:
            if self._join_run(topic, partition, key, record, future, scope):
                return None
        append = self._append_of(topic, partition, key, [record], expected_offset, future, scope)
        return None if self.offer(append) else append

    def prepare(
        self,
        topic: str,
        partition: int | None,
        records: Iterable[NewRecord] | None,
        expected_offset: int | None,
        future: AnyFuture,
        scope: ScopeCore | None = None,
    ) -> Append:
        """Checks and encodes an append, which is a send if it has a `scope`. Without `records`, it
        only asks for the producer's id."""
        given = list(records or ())
        if records is not None and not given:
            raise ValueError("an append needs at least one record")
        encoded = [encode(_key_of(one), one.value, one.headers, one.timestamp_ms) for one in given]
        key = _key_of(given[0]) if given else None
        return self._append_of(topic, partition, key, encoded, expected_offset, future, scope)

    def prepare_update(
        self, state: KeyState, value: Data | None, also: Iterable[NewRecord], future: AnyFuture
    ) -> Append:
        """Like `prepare`, for a compare-and-set."""
        check_type("state", state, KeyState)
        read_at = check_position("the position of state", state.position)
        records = [NewRecord(value, to_bytes("the key of state", state.key)), *also]
        append = self.prepare(state.topic, state.partition, records, read_at.offset, future)
        _check_also(state, records[1:])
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
            if not self._has_room(memory, in_turn):
                return False
            if (partition := append.partition) is None:
                if append.topic not in self._partitions:
                    return False
                partition = self._partitions[append.topic].choose(append.key, append.size)
            self._runs.pop((append.topic, partition), None)
            self._post(partition, append)
            self._held_bytes += memory
        return True

    async def admit(self, append: Append) -> None:
        """Takes the append as soon as there is room, and its topic is known, or else raises."""
        turn = asyncio.Event()
        with self._lock:
            self._waiting.append(waiter := (turn, append))
        try:
            if self._waiting[0] is not waiter:
                await self._within_deadline(append, turn.wait)
            if turn not in self._taken:
                if append.partition is None and append.topic not in self._partitions:
                    await self._describe(append)
                while not self.offer(append, in_turn=True):
                    await self._within_deadline(append, self._changed.wait)
        except BaseException:
            if turn in self._taken and not self._stopped:
                self._withdraw(append)
            raise
        finally:
            if turn in self._taken:
                self._taken.remove(turn)
                self._distribute()
            else:
                self._leave(waiter)

    async def await_outcomes(
        self, only_sends: bool = False, scope: ScopeCore | None = None
    ) -> None:
        """Waits for the earlier appends, or for the earlier sends of one scope."""
        distributions = self._distributions
        while self._taken and self._distributions == distributions:
            await asyncio.sleep(0)
        self._distribute()
        if scope is None:
            ends = {one: one.last_send if only_sends else one.added for one in self._lanes.values()}
        else:
            ends = dict(scope.ends)
        for lane, end in ends.items():
            while lane.decided < end:
                await self._changed.wait()

    async def flush(self, check: bool, only_sends: bool = False) -> None:
        await self.await_outcomes(only_sends)
        # The callbacks of asyncio's futures are scheduled behind the end of that wait.
        await asyncio.sleep(0)
        self._unheard.clear()
        if check and self._unreported:
            raise copy.copy(functools.reduce(graver, self._unreported.values()))

    async def flush_scope(self, scope: ScopeCore, check: bool) -> None:
        await self.await_outcomes(scope=scope)
        await asyncio.sleep(0)
        if self._unreported.pop(scope, None) is not None:
            self._unheard.forget(scope)
        if check and scope.failure is not None:
            raise copy.copy(scope.failure)

    def has_open_appends(self) -> bool:
        return self._held_bytes > 0

    def next_offset(self, topic: str, partition: int) -> int:
        """The offset behind the last committed record, or 0."""
        lane = self._lanes.get((topic, partition))
        return 0 if lane is None else lane.next_offset

    def stalls(self) -> Stalls:
        return {key: text for lane in self._lanes.values() for key, text in lane.stalls().items()}

    def refuse_further(self) -> None:
        with self._lock:
            self._closed = self._closed or closed("producer")
        self._unheard.clear()

    def stop(self, cause: RefusedError | None = None) -> list[asyncio.Task[None]]:
        """Decides all appends at once. Returns the tasks that are about to end."""
        cause = cause or closed("producer")
        with self._lock:
            self._closed = self._closed or cause
        self._distribute(at_once=True)
        tasks = [task for lane in list(self._lanes.values()) for task in lane.close(cause)]
        self._stopped = True
        self._unheard.clear()
        self._notify_all()
        return tasks if self._shared.granted else tasks + self._shared.gatherer.close()

    def _append_of(
        self,
        topic: str,
        partition: int | None,
        key: bytes | None,
        records: list[bytes],
        expected_offset: int | None,
        future: AnyFuture,
        scope: ScopeCore | None,
    ) -> Append:
        check_text("topic", topic)
        if partition is not None:
            check_partition(partition)
        elif len(records) != 1:
            raise ValueError("this call needs a partition")
        if expected_offset is not None:
            check_offset("expected_offset", expected_offset)
            if partition is None and key is None:
                raise ValueError("expected_offset needs a partition or a key")
        check_request_size("append", size := sum(map(len, records)))
        deadline = time.monotonic() + self._shared.timeout
        append = Append(
            topic, partition, key, records, size, expected_offset, deadline, future, scope
        )
        if self._shared.name is not None and scope is not None:
            append.irrevocable = append.claim()
        return append

    def _join_run(
        self,
        topic: str,
        partition: int | None,
        key: bytes | None,
        record: bytes,
        future: AnySendFuture,
        scope: ScopeCore,
    ) -> bool:
        """Like `offer`, but the send joins the partition's last run, or begins the next."""
        size = len(record)
        memory = size + _CALL_OVERHEAD_BYTES + _RECORD_OVERHEAD_BYTES
        with self._lock:
            if not self._has_room(memory, False):
                return False
            if partition is None:
                if topic not in self._partitions:
                    return False
                partition = self._partitions[topic].choose(key, size)
            run = self._runs.get((topic, partition))
            if (run is not None and run.scope is scope and run.size + size <= self._run_bytes_max
                    and time.monotonic() < run.open_until):
                run.add(record, future)
            else:
                self._begin_run(topic, partition, record, future, scope)
            self._held_bytes += memory
        return True

    def _begin_run(
        self, topic: str, partition: int, record: bytes, future: AnySendFuture, scope: ScopeCore
    ) -> None:
        place = check_text("topic", topic), check_partition(partition)
        now, timeout = time.monotonic(), self._shared.timeout
        irrevocable = self._shared.name is not None
        run = Run(topic, scope, now + timeout, now + _RUN_TIMEOUT_SHARE * timeout, irrevocable)
        run.add(record, future)
        # In this order, no later send can join the wrong run after Ctrl-C.
        self._runs.pop(place, None)
        self._post(partition, run)
        self._runs[place] = run

    def _has_room(self, memory: int, in_turn: bool) -> bool:
        if self._closed is not None:
            raise copy.copy(self._closed)
        fits = self._held_bytes + memory <= self._buffer_bytes_max or self._held_bytes <= 0
        return fits and (in_turn or not self._waiting)

    def _post(self, partition: int, append: Queued) -> None:
        if not self._inbox:
            self._loop.call_soon_threadsafe(self._distribute)
        self._inbox.append((partition, append))

    def _leave(self, waiter: _Waiter) -> None:
        """The first waiter takes all behind it that fit. If each took only its own append, its next
        one would find others waiting, and so all later sends would wait too."""
        was_first = self._waiting[0] is waiter
        with self._lock:
            self._waiting.remove(waiter)
        while was_first and self._waiting:
            turn, append = self._waiting[0]
            turn.set()
            if self._closed is not None or not self.offer(append, in_turn=True):
                break
            self._taken.add(turn)
            with self._lock:
                self._waiting.popleft()

    def _withdraw(self, append: Append) -> None:
        with self._lock:
            self._inbox = [entry for entry in self._inbox if entry[1] is not append]
        self._on_decided([append])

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
        topic = await self._shared.nodes.call(DESCRIBE_TOPIC, request, attempts, described)
        # The number of partitions is valid only for this id.
        self._shared.topic_ids.setdefault(append.topic, topic.topic_id)
        partitioner = Partitioner.of(topic.partition_count, topic.config)
        with self._lock:
            self._partitions[append.topic] = _Partitions(partitioner)

    def _distribute(self, at_once: bool = False) -> None:
        # A caller that has not run yet may be cancelled, and must then find its append here.
        if self._taken and not at_once:
            return
        self._distributions += 1
        with self._lock:
            inbox, self._inbox, self._runs = self._inbox, [], {}
        for partition, append in inbox:
            lane = self._lanes.get((append.topic, partition))
            if lane is None:
                lane = Lane(self._shared, append.topic, partition)
                self._lanes[append.topic, partition] = lane
            lane.add(append)

    def _on_decided(self, appends: Sequence[Queued]) -> None:
        memory = sum(map(_memory_of, appends))
        with self._lock:
            self._held_bytes -= memory
        self._notify_all()

    def _on_failed(self, appends: Sequence[Append], error: QuorumError) -> None:
        for scope in {append.scope for append in appends if append.scope is not None}:
            self._unreported[scope] = scope.failure = graver(scope.failure, error)
        # A member logs for its shards, and a program that ends its producer knows the result.
        if self._shared.granted is None and not self._closed:
            self._unheard.add((append for append in appends if not append.awaited), error)

    def _notify_all(self) -> None:
        self._changed.set()
        self._changed.clear()
