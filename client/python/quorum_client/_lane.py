"""A producer's appends to one partition: their batches, sequence numbers and outcomes.

The log knows a batch by its producer id, epoch and sequence number, and takes it only if no number
is missing before it. A producer can therefore make two mistakes after a failure:

* It sends a batch that may be in the log again, with other numbers. The records are then in the log
  twice. So only a batch that is certainly not in the log gets other numbers.
* It gives the numbers of a batch that may still arrive to other records. The log then takes one
  batch for the other. So after an unknown outcome the lane takes the next epoch. A producer with a
  name cannot do that without fencing its successor, so its lane ends.

One batch is on its way at a time, so batches cannot overtake each other.
"""

import asyncio
import collections
import concurrent.futures
import copy
import time
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from typing import Any

import grpc

from ._attempts import Attempts, Kind, is_retryable, send_seconds_min
from ._errors import ConflictError, Failure, QuorumError, RefusedError, refused, unknown
from ._gatherer import Batch, Commit, Gatherer
from ._link import INIT_PRODUCER
from ._nodes import Nodes
from ._v1 import log_pb2, record_pb2
from ._values import Committed, Position

_EPOCH_MAX = 2**31 - 1
# The pause before the lane asks for an id again, or sends records under another one.
_PAUSE_SECONDS = 0.05
_STALE_ID = ("PRODUCER_FENCED", "UNKNOWN_PRODUCER")


@dataclass(slots=True)
class Append:
    """An append without an outcome. Without records, it only asks for the producer's id."""

    topic: str
    partition: int | None
    records: list[record_pb2.Record]
    size: int
    expected_offset: int | None
    deadline: float
    future: asyncio.Future[Any] | concurrent.futures.Future[Any]
    # True if the caller waits for the outcome, so that `flush` need not report it.
    awaited: bool
    # For a compare-and-set: the position of its read. The condition then covers only the keys.
    read_at: Position | None = None
    claimed: bool = False

    def claim(self) -> bool:
        """Returns False if the caller has cancelled the append in time."""
        if not self.claimed:
            if isinstance(self.future, asyncio.Future):
                self.claimed = not self.future.cancelled()
            else:
                self.claimed = self.future.set_running_or_notify_cancel()
        return self.claimed

    def decide(self, outcome: Committed | QuorumError | None) -> None:
        if self.future.done():
            return
        if isinstance(outcome, QuorumError):
            # A copy, because an exception collects the tracebacks of all who raise it.
            self.future.set_exception(copy.copy(outcome))
            # `flush` reports the failure, so asyncio need not log it.
            self.future.exception()
        else:
            self.future.set_result(outcome)


@dataclass(frozen=True)
class Granted:
    """The producer that a grant of Lead has bound to one partition."""

    producer_id: int
    producer_epoch: int
    # All grants of a member share it, and so their requests.
    gatherer: Gatherer
    # Runs when the lane ends, before any caller sees the error. The flag is True if a caller waits.
    on_end: Callable[[QuorumError, bool], None]


@dataclass(frozen=True)
class Shared:
    """The parts of a producer that all its lanes use."""

    nodes: Nodes
    gatherer: Gatherer
    name: str | None
    timeout: float
    batch_bytes_max: int
    # The first answer that names the id of a topic binds the producer to it.
    topic_ids: dict[str, int]
    on_decided: Callable[[Sequence[Append], QuorumError | None], None]
    granted: Granted | None


def correct_outcome(
    error: QuorumError, sequence: int, expected_offset: int | None, same_keys: bool = False
) -> QuorumError:
    """Corrects the outcome of a batch, if the last answer also tells about earlier attempts."""
    if error.metadata.get("outcome") != "refused":
        return error
    if error.reason == "OUT_OF_ORDER_SEQUENCE" and _number(error, "expected_sequence") > sequence:
        # The log holds records with these numbers, in a batch that it no longer remembers.
        return unknown(error)
    if same_keys and error.reason in ("OFFSET_MISMATCH", "FENCED_LEADER_EPOCH"):
        # Such a refusal may be spurious, so it proves nothing about an attempt in doubt. But a
        # leader adds `log_end` to the second reason only if no batch of the old epoch can commit.
        proven = error.reason == "FENCED_LEADER_EPOCH" and "log_end" in error.metadata
        if proven or isinstance(error, RefusedError):
            return ConflictError(error.message, error.code, error.reason, error.metadata)
    elif error.reason == "OFFSET_MISMATCH" and expected_offset is not None:
        # A committed record refuses every attempt that may still arrive. It is not of this batch,
        # because the log looks for duplicates first. A log that is too short proves nothing.
        if _number(error, "log_end") > expected_offset:
            return refused(error)
    return error


def _number(error: QuorumError, key: str) -> int:
    text = error.metadata.get(key, "")
    return int(text) if text.isdecimal() else 0


class Lane:
    def __init__(self, shared: Shared, topic: str, partition: int) -> None:
        self._shared = shared
        self._topic = topic
        self._partition = partition
        self._queue: collections.deque[Append] = collections.deque()
        self._task: asyncio.Task[None] | None = None
        self._stamp: log_pb2.ProducerStamp | None = None
        self._init_error: QuorumError | None = None
        # The error of all further appends.
        self._end: RefusedError | None = None
        self._in_flight: tuple[list[Append], Attempts] | None = None
        # A batch shares a request only after a commit, because the other batches wait for it.
        self._commits = False
        # Limits the next batch while the lane searches the append that a node has refused.
        self._appends_max: int | None = None
        self.added = 0
        self.decided = 0
        # The offset behind the last committed record.
        self.next_offset = 0
        if (granted := shared.granted) is not None:
            self._commits = True
            self._stamp = log_pb2.ProducerStamp(
                producer_id=granted.producer_id,
                producer_epoch=granted.producer_epoch,
                base_sequence=0,
            )

    def add(self, append: Append) -> None:
        self.added += 1
        self._queue.append(append)
        if self._end is not None:
            self._refuse_queue(self._end)
        elif self._task is None:
            self._task = asyncio.create_task(self._run())

    def close(self, cause: RefusedError) -> list[asyncio.Task[None]]:
        """Decides all appends at once. Cancels the lane's task, and returns it."""
        self._abandon(cause)
        return [self._task] if self._task is not None and self._task.cancel() else []

    def _abandon(self, cause: RefusedError) -> None:
        self._end = cause
        if self._in_flight is not None:
            (appends, attempts), self._in_flight = self._in_flight, None
            self._fail(appends, attempts.outcome(cause))
        self._refuse_queue(cause)

    async def _run(self) -> None:
        try:
            while self._drop_late():
                if self._stamp is None:
                    await self._init()
                elif appends := self._take():
                    await self._deliver(appends, self._stamp)
        except BaseException as error:
            # No future may stay open, for example when the event loop ends.
            self._abandon(self._end or RefusedError(f"the producer was stopped by {error!r}"))
            raise
        finally:
            self._task = None

    def _drop_late(self) -> bool:
        """Refuses the appends whose time is over. Returns True if others are left."""
        limit = time.monotonic() + send_seconds_min(self._shared.timeout)
        while self._queue and (self._queue[0].deadline <= limit or self._queue[0].future.done()):
            late = RefusedError(
                "the append could not be sent in time", grpc.StatusCode.DEADLINE_EXCEEDED
            )
            self._refuse(self._queue.popleft(), self._init_error or late)
        return bool(self._queue)

    async def _init(self) -> None:
        request = log_pb2.InitProducerRequest()
        if self._shared.name is not None:
            request = log_pb2.InitProducerRequest(
                name=self._shared.name,
                topic=self._topic,
                partition=self._partition,
                topic_id=self._shared.topic_ids.get(self._topic),
            )
        attempts = Attempts(Kind.IDEMPOTENT, self._shared.timeout, self._queue[0].deadline)
        try:
            await self._shared.nodes.call(INIT_PRODUCER, request, attempts, self._adopt)
        except QuorumError as error:
            self._init_error = error
            if is_retryable(error) and not self._shared.nodes.closed:
                # The appends behind the first one have more time.
                self._refuse(self._queue.popleft(), error)
                await asyncio.sleep(_PAUSE_SECONDS)
            else:
                self._refuse_queue(error)

    def _adopt(self, answer: log_pb2.InitProducerResponse) -> None:
        if not answer.HasField("producer_id"):
            raise Failure("malformed response: no producer id", grpc.StatusCode.INTERNAL)
        if answer.HasField("topic_id"):
            self._shared.topic_ids.setdefault(self._topic, answer.topic_id)
        self._init_error = None
        self._stamp = log_pb2.ProducerStamp(
            producer_id=answer.producer_id, producer_epoch=answer.producer_epoch, base_sequence=0
        )

    def _take(self) -> list[Append]:
        """Takes the appends of the next batch from the queue."""
        taken: list[Append] = []
        size = 0
        # The batch fails at the deadline of its first append, which must not cut the others short.
        latest = self._queue[0].deadline + self._shared.timeout / 10
        while self._queue and len(taken) != self._appends_max:
            append = self._queue[0]
            alone = append.expected_offset is not None or not append.records
            full = size + append.size > self._shared.batch_bytes_max or append.deadline > latest
            if taken and (alone or full or append.future.done()):
                break
            self._queue.popleft()
            if not append.claim() or not append.records:
                append.decide(None)
                self._note([append], None)
                continue
            taken.append(append)
            size += append.size
            if alone:
                break
        return taken

    async def _deliver(self, appends: list[Append], stamp: log_pb2.ProducerStamp) -> None:
        entry = log_pb2.AppendBatchRequest.Partition(
            partition=self._partition,
            records=[record for append in appends for record in append.records],
            expected_offset=appends[0].expected_offset,
            producer=stamp,
        )
        shared = self._shared
        topic_id = shared.topic_ids.get(self._topic)
        if (read_at := appends[0].read_at) is not None:
            entry.same_keys = True
            if read_at.last_epoch:
                entry.leader_epoch = read_at.last_epoch
            if topic_id is None:
                topic_id = read_at.topic_id
            elif read_at.topic_id not in (None, topic_id):
                text = f"the state has the topic id {read_at.topic_id}, and the producer {topic_id}"
                code = grpc.StatusCode.FAILED_PRECONDITION
                self._fail(appends, RefusedError(text, code, "TOPIC_REPLACED"))
                return
        # A member outlasts an unknown signing key, so the appends of its shards do too.
        worked = shared.granted is not None
        attempts = Attempts(Kind.IDEMPOTENT, shared.timeout, appends[0].deadline, worked=worked)
        size = sum(append.size for append in appends)
        batch = Batch(self._topic, topic_id, entry, size, attempts)

        def attempt() -> Awaitable[Commit]:
            return shared.gatherer.send(batch, alone=attempts.failures > 0 or not self._commits)

        self._in_flight = appends, attempts
        try:
            commit = await shared.nodes.repeat(attempts, attempt)
        except QuorumError as error:
            self._in_flight, self._commits = None, False
            outcome = correct_outcome(
                error, stamp.base_sequence, appends[0].expected_offset, entry.same_keys
            )
            await self._on_failed(appends, stamp, outcome)
        else:
            self._in_flight, self._commits = None, True
            stamp.base_sequence += len(entry.records)
            self._on_committed(appends, commit)

    def _on_committed(self, appends: list[Append], commit: Commit) -> None:
        topic_id = commit.topic_id if commit.HasField("topic_id") else None
        if topic_id is not None:
            self._shared.topic_ids.setdefault(self._topic, topic_id)
        self._appends_max = 2 * len(appends) if len(appends) == self._appends_max else None
        # Before the callbacks of the futures run, so that there is room if they send again.
        self._note(appends, None)
        offset, epoch = commit.base_offset, commit.leader_epoch
        for append in appends:
            count = len(append.records)
            append.decide(Committed(self._topic, self._partition, offset, count, epoch, topic_id))
            offset += count
        self.next_offset = offset

    async def _on_failed(
        self, appends: list[Append], stamp: log_pb2.ProducerStamp, error: QuorumError
    ) -> None:
        named = self._shared.name is not None
        absent = isinstance(error, RefusedError)
        out_of_step = error.reason in _STALE_ID or error.reason == "OUT_OF_ORDER_SEQUENCE"
        invalid = absent and error.reason in ("INVALID_REQUEST", "RECORD_TOO_LARGE")
        if invalid and len(appends) > 1 and self._end is None:
            # One append may have caused this, and the others must not fail with it.
            self._appends_max = len(appends) // 2
            self._queue.extendleft(reversed(appends))
            return
        if absent and out_of_step and not named:
            self._stamp = None
            self._queue.extendleft(reversed(appends))
            await asyncio.sleep(_PAUSE_SECONDS)
            return
        # A producer without a topic id has sent that of a state, which says nothing about its own.
        replaced = error.reason == "TOPIC_REPLACED" and self._topic in self._shared.topic_ids
        if replaced or (named and error.reason in _STALE_ID):
            self._end = refused(error)
        elif named and not absent:
            self._end = RefusedError(
                f"producer {self._shared.name} stopped on {self._topic}:{self._partition}, "
                "because the outcome of one of its appends is unknown; read the log, then open a "
                "new producer",
                grpc.StatusCode.FAILED_PRECONDITION,
            )
        elif not absent and (error.reason in _STALE_ID or stamp.producer_epoch == _EPOCH_MAX):
            self._stamp = None
        elif not absent:
            # The first batch of the next epoch fences the attempts that are still on their way.
            stamp.producer_epoch += 1
            stamp.base_sequence = 0
        if self._shared.granted is not None and out_of_step:
            self._end = self._end or refused(error)
        if self._shared.granted is not None and self._end is not None:
            self._shared.granted.on_end(error, all(append.awaited for append in appends))
        self._fail(appends, error)
        if self._end is not None:
            self._refuse_queue(self._end)

    def _refuse_queue(self, cause: QuorumError) -> None:
        while self._queue:
            self._refuse(self._queue.popleft(), cause)

    def _refuse(self, append: Append, cause: QuorumError) -> None:
        if append.claim() and not append.future.done():
            # A request for an id may have fenced others, but records that wait are not in the log.
            self._fail([append], refused(cause) if append.records else cause)
        else:
            self._note([append], None)

    def _fail(self, appends: list[Append], error: QuorumError) -> None:
        granted = self._shared.granted
        # The shard's function has not seen this failure, and its later appends may depend on it.
        stops = granted and self._end is None and not all(append.awaited for append in appends)
        if granted and stops:
            self._end = RefusedError(
                f"an earlier send to {self._topic}:{self._partition} has failed: {error}",
                grpc.StatusCode.FAILED_PRECONDITION,
            )
            granted.on_end(error, False)
        self._note(appends, error)
        for append in appends:
            append.decide(error)
        if stops and self._end is not None:
            self._refuse_queue(self._end)

    def _note(self, appends: list[Append], error: QuorumError | None) -> None:
        self.decided += len(appends)
        self._shared.on_decided(appends, error)
