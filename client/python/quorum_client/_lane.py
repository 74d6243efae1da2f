"""A producer's appends to one partition: their batches, sequence numbers and outcomes.

The log knows a batch by its producer id, epoch and sequence number, and takes it only if no number
is missing before it. A producer can therefore make two mistakes after a failure:

* It sends a batch that may be in the log again, with other numbers. The records are then in the log
  twice. So only a batch that is certainly not in the log gets other numbers.
* It gives the numbers of a batch that may still arrive to other records. The log then takes one
  batch for the other. So after an unknown outcome the lane takes the next epoch. A producer with a
  name cannot do that without fencing its successor, so its lane ends.

The lane of a shard or a named producer also ends after a failed send. The program has not waited
for that outcome, and its later appends may depend on it.

Batches are decided in order, and the oldest is judged as if it were alone. A producer without a
name also sends the next ones ahead (_window.py), each with a single attempt. The failure of such an
attempt may be due to its predecessors, so it decides nothing. If the oldest batch fails with others
behind it, the lane takes the next epoch too. Otherwise a new batch could fill the gap in the
numbers, and let a delayed successor commit.
"""

import asyncio
import collections
import contextlib
import functools
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

import grpc

from ._append import Append, Queued, Run, split_all
from ._attempts import Attempts, Kind, is_retryable, send_seconds_min
from ._errors import ConflictError, Failure, QuorumError, RefusedError, refused, unknown
from ._gatherer import Batch, Commit, Gatherer
from ._link import INIT_PRODUCER
from ._nodes import Nodes
from ._stalls import Stalls
from ._tasks import spawn
from ._v1 import log_pb2
from ._values import Committed
from ._window import Flight, Window

_EPOCH_MAX = 2**31 - 1
# The pause before the lane asks for an id again, or sends records under another one.
_PAUSE_SECONDS = 0.05
_STALE_ID = ("PRODUCER_FENCED", "UNKNOWN_PRODUCER")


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
    on_decided: Callable[[Sequence[Queued]], None]
    on_failed: Callable[[Sequence[Append], QuorumError], None]
    granted: Granted | None


def correct_outcome(
    error: QuorumError, sequence: int, expected_offset: int | None, same_keys: bool = False
) -> QuorumError:
    """Corrects the outcome of a batch, if the last answer also tells about earlier attempts."""
    if error.metadata.get("outcome") != "refused":
        return error
    if _is_forgotten(error, sequence):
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
        if number_of(error, "log_end") > expected_offset:
            return refused(error)
    return error


def _is_forgotten(error: QuorumError, sequence: int) -> bool:
    """Whether the log holds records with these numbers, in a batch that it no longer remembers."""
    is_out_of_order = error.reason == "OUT_OF_ORDER_SEQUENCE"
    return is_out_of_order and number_of(error, "expected_sequence") > sequence


def number_of(error: QuorumError, key: str) -> int:
    text = error.metadata.get(key, "")
    return int(text) if text.isdecimal() else 0


class Lane:
    def __init__(self, shared: Shared, topic: str, partition: int) -> None:
        self._shared = shared
        self._topic = topic
        self._partition = partition
        self._queue: collections.deque[Queued] = collections.deque()
        self._task: asyncio.Task[None] | None = None
        self._stamp: log_pb2.ProducerStamp | None = None
        self._init_error: QuorumError | None = None
        # The error of all further appends.
        self._end: RefusedError | None = None
        self._window = Window(shared.batch_bytes_max)
        # Runs until the next batch may be sent ahead.
        self._timer: asyncio.TimerHandle | None = None
        self._undecided_bytes = 0
        # A batch shares a request only after a commit, because the other batches wait for it.
        self._commits = False
        # Limits the next batch while the lane searches the append that a node has refused.
        self._appends_max: int | None = None
        # These count calls.
        self.added = 0
        self.decided = 0
        # The value of `added` after the last send.
        self.last_send = 0
        # The offset behind the last committed record.
        self.next_offset = 0
        if (granted := shared.granted) is not None:
            self._commits = True
            self._stamp = log_pb2.ProducerStamp(
                producer_id=granted.producer_id,
                producer_epoch=granted.producer_epoch,
                base_sequence=0,
            )

    def add(self, append: Queued) -> None:
        self.added += append.calls
        if append.scope is not None:
            self.last_send = append.scope.ends[self] = self.added
        self._undecided_bytes += append.size
        self._queue.append(append)
        if self._window.flights:
            self._plan_ahead()
        elif self._end is not None:
            self._refuse_queue(self._end)
        elif self._task is None:
            self._task = spawn(self._run())

    def close(self, cause: RefusedError) -> list[asyncio.Task[None]]:
        """Decides all appends at once. Cancels the lane's task, and returns it."""
        self._abandon(cause)
        return [self._task] if self._task is not None and self._task.cancel() else []

    def stalls(self) -> Stalls:
        attempts = self._window.flights[0].batch.attempts if self._window.flights else None
        if attempts is None or attempts.last_failure is None:
            return {}
        return {attempts: f"{self._topic}:{self._partition}: {attempts.last_failure}"}

    def _abandon(self, cause: RefusedError) -> None:
        self._end = cause
        if self._timer is not None:
            self._timer.cancel()
        while self._window.flights:
            flight = self._window.flights.popleft()
            if flight.ahead is not None:
                flight.ahead.cancel()
            if isinstance(result := self._result_ahead(flight), Commit):
                self._on_committed(flight.appends, result)
            else:
                self._fail(flight.appends, flight.batch.attempts.outcome(cause))
        self._refuse_queue(cause)

    async def _run(self) -> None:
        try:
            while self._window.flights or self._drop_late():
                if self._stamp is None:
                    await self._init()
                elif self._window.flights or self._open_window(self._stamp):
                    await self._deliver(self._window.flights[0], self._stamp)
        except BaseException as error:
            # No future may stay open, for example when the event loop ends.
            self._abandon(self._end or RefusedError(f"the producer was stopped by {error!r}"))
            raise
        finally:
            self._task = None

    def _drop_late(self) -> bool:
        """Refuses the appends whose time is over. Returns True if others are left."""
        limit = time.monotonic() + send_seconds_min(self._shared.timeout)
        while self._queue and (self._queue[0].deadline <= limit or self._queue[0].is_withdrawn):
            late = RefusedError(
                "the append could not be sent in time", grpc.StatusCode.DEADLINE_EXCEEDED
            )
            self._refuse_first(self._init_error or late)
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
                self._refuse_first(error)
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

    def _take(self) -> list[Queued]:
        """Takes the appends of the next batch from the queue."""
        taken: list[Queued] = []
        size = 0
        # The batch fails at the deadline of its first append, which must not cut the others short.
        latest = self._queue[0].deadline + self._shared.timeout / 10
        while self._queue and len(taken) != self._appends_max:
            append = self._queue[0]
            full = size + append.size > self._shared.batch_bytes_max or append.deadline > latest
            if taken and (append.goes_alone or full or append.is_withdrawn or not append.claim()):
                break
            if isinstance(append, Run) and not append.claim():
                self._queue.extendleft(reversed(self._queue.popleft().split()))
                continue
            self._queue.popleft()
            if isinstance(append, Append) and not (append.claim() and append.records):
                append.decide(None)
                self._note([append])
                continue
            taken.append(append)
            size += append.size
            if append.goes_alone:
                break
        return taken

    def _open_window(self, stamp: log_pb2.ProducerStamp) -> bool:
        """Stamps the next batch. Returns False if there is none."""
        if not (appends := self._take()):
            return False
        own_id = self._shared.topic_ids.get(self._topic)
        read_id = None if appends[0].read_at is None else appends[0].read_at.topic_id
        if None not in (own_id, read_id) and own_id != read_id:
            text = f"the state has the topic id {read_id}, and the producer {own_id}"
            code = grpc.StatusCode.FAILED_PRECONDITION
            self._fail(appends, RefusedError(text, code, "TOPIC_REPLACED"))
            return False
        topic_id = read_id if own_id is None else own_id
        self._window.add(Flight(appends, self._batch_of(appends, stamp, topic_id)))
        return True

    def _batch_of(
        self, appends: list[Queued], stamp: log_pb2.ProducerStamp, topic_id: int | None
    ) -> Batch:
        entry = log_pb2.AppendBatchRequest.Partition(
            partition=self._partition,
            expected_offset=appends[0].expected_offset,
            producer=stamp,
        )
        entry.MergeFromString(b"".join([b"".join(append.records) for append in appends]))
        if (read_at := appends[0].read_at) is not None:
            entry.same_keys = True
            if read_at.last_epoch:
                entry.leader_epoch = read_at.last_epoch
        # A member outlasts an unknown signing key, so the appends of its shards do too.
        worked = self._shared.granted is not None
        timeout = self._shared.timeout
        attempts = Attempts(Kind.IDEMPOTENT, timeout, appends[0].deadline, worked=worked)
        return Batch(self._topic, topic_id, entry, sum(one.size for one in appends), attempts)

    async def _deliver(self, flight: Flight, stamp: log_pb2.ProducerStamp) -> None:
        """Decides the oldest batch."""
        entry = flight.batch.entry
        self._plan_ahead()
        try:
            commit = await self._commit(flight)
        except QuorumError as error:
            self._window.flights.popleft()
            self._commits = False
            outcome = correct_outcome(
                error, stamp.base_sequence, flight.appends[0].expected_offset, entry.same_keys
            )
            await self._on_failed(split_all(flight.appends), stamp, outcome)
        else:
            self._window.flights.popleft()
            self._window.note_commit(flight, commit)
            self._commits = True
            stamp.base_sequence += len(entry.records)
            self._on_committed(flight.appends, commit)

    async def _commit(self, flight: Flight) -> Commit:
        shared, attempts = self._shared, flight.batch.attempts
        if (result := await self._await_ahead(flight)) is not None:
            if isinstance(result, Commit):
                return result
            if attempts.left_to_send() <= 0 or shared.nodes.closed:
                raise attempts.outcome(result)

        async def attempt() -> Commit:
            alone = attempts.failures > 0 or not self._commits
            try:
                return await shared.gatherer.send(flight.batch, alone)
            except Failure:
                self._window.note_failure()
                raise

        return await shared.nodes.repeat(attempts, attempt)

    # --- batches that are sent ahead ---

    def _plan_ahead(self) -> None:
        """Always uses the timer, so that the appends of this moment share the batch."""
        if self._timer is None and (seconds := self._seconds_to_next()) is not None:
            self._timer = asyncio.get_running_loop().call_later(seconds, self._send_ahead)

    def _seconds_to_next(self) -> float | None:
        # A producer with a name cannot take the next epoch.
        if self._shared.name is not None or not self._queue or self._appends_max is not None:
            return None
        return self._window.seconds_to_next(self._undecided_bytes, self._queue[0].size)

    def _send_ahead(self) -> None:
        self._timer = None
        if self._seconds_to_next() != 0:
            return self._plan_ahead()
        last, first = self._window.flights[-1], self._queue[0]
        is_late = first.deadline <= time.monotonic() + send_seconds_min(self._shared.timeout)
        # An append that is late or cancelled waits too, because `flush` counts on their order.
        if last.appends[0].goes_alone or first.goes_alone or is_late or first.is_withdrawn:
            return
        link = self._shared.gatherer.link_behind(last.batch)
        if link is None or not first.claim():
            return
        appends = self._take()
        batch = self._batch_of(appends, last.batch.entry.producer, last.batch.topic_id)
        batch.entry.producer.base_sequence += len(last.batch.entry.records)
        flight = Flight(appends, batch, ahead := self._shared.gatherer.send_ahead(batch, link))
        ahead.add_done_callback(functools.partial(self._on_answered, flight))
        self._window.add(flight)
        self._plan_ahead()

    def _on_answered(self, flight: Flight, attempt: asyncio.Future[Commit]) -> None:
        flight.answered_at = time.monotonic()
        if not attempt.cancelled() and attempt.exception() is not None:
            self._window.note_failure()

    async def _await_ahead(self, flight: Flight) -> Commit | Failure | None:
        if flight.ahead is not None and not flight.ahead.done():
            with contextlib.suppress(Failure):
                await flight.ahead
        return self._result_ahead(flight)

    def _result_ahead(self, flight: Flight) -> Commit | Failure | None:
        """Counts the ended attempt as the batch's first. None: there was none, or no answer."""
        attempt, flight.ahead = flight.ahead, None
        if attempt is None or attempt.cancelled():
            return None
        if not isinstance(failure := attempt.exception(), Failure):
            return attempt.result()
        if _is_forgotten(failure, flight.batch.entry.producer.base_sequence):
            failure = Failure(failure.message, failure.code, failure.reason)
        flight.batch.attempts.note(failure)
        self._window.note_failure()
        return failure

    async def _settle_behind_unknown(self) -> None:
        """Each batch has the outcome of its one attempt. Behind a refused one, none can commit."""
        while self._window.flights:
            flight = self._window.flights[0]
            result = await self._await_ahead(flight)
            if isinstance(result, Commit):
                self._on_committed(self._window.flights.popleft().appends, result)
            elif result is not None and flight.batch.attempts.in_doubt:
                self._fail(self._window.flights.popleft().appends, unknown(result))
            else:
                self._requeue_window()

    def _requeue_window(self) -> None:
        while self._window.flights:
            flight = self._window.flights.pop()
            if flight.ahead is not None:
                flight.ahead.cancel()
            self._queue.extendleft(reversed(flight.appends))

    # --- outcomes ---

    def _on_committed(self, appends: list[Queued], commit: Commit) -> None:
        topic_id = commit.topic_id if commit.HasField("topic_id") else None
        if topic_id is not None:
            self._shared.topic_ids.setdefault(self._topic, topic_id)
        self._appends_max = 2 * len(appends) if len(appends) == self._appends_max else None
        # Before the callbacks of the futures run, so that there is room if they send again.
        self._note(appends)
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
        if not named and (self._window.flights or not absent):
            self._take_next_epoch(stamp, error)
        if absent:
            self._requeue_window()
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
        if self._shared.granted is not None and out_of_step:
            self._end = self._end or refused(error)
        if self._shared.granted is not None and self._end is not None:
            self._shared.granted.on_end(error, all(append.awaited for append in appends))
        self._fail(appends, error)
        await self._settle_behind_unknown()
        if self._end is not None:
            self._refuse_queue(self._end)

    def _take_next_epoch(self, stamp: log_pb2.ProducerStamp, error: QuorumError) -> None:
        """The first batch of the next epoch fences the attempts that are still on their way."""
        if error.reason in _STALE_ID or stamp.producer_epoch == _EPOCH_MAX:
            self._stamp = None
        else:
            stamp.producer_epoch += 1
            stamp.base_sequence = 0

    def _refuse_queue(self, cause: QuorumError) -> None:
        while self._queue:
            self._refuse_first(cause)

    def _refuse_first(self, cause: QuorumError) -> None:
        append, *rest = self._queue.popleft().split()
        self._queue.extendleft(reversed(rest))
        if append.claim() and not append.is_withdrawn:
            # A request for an id may have fenced others, but records that wait are not in the log.
            self._fail([append], refused(cause) if append.records else cause)
        else:
            self._note([append])

    def _fail(self, queued: Sequence[Queued], error: QuorumError) -> None:
        appends = split_all(queued)
        stops = self._end is None and any(append.irrevocable for append in appends)
        if stops:
            self._end = RefusedError(
                f"an earlier send to {self._topic}:{self._partition} has failed: {error}",
                grpc.StatusCode.FAILED_PRECONDITION,
            )
            if self._shared.granted is not None:
                self._shared.granted.on_end(error, False)
        self._shared.on_failed(appends, error)
        self._note(appends)
        for append in appends:
            append.decide(error)
        if stops and self._end is not None:
            self._refuse_queue(self._end)

    def _note(self, appends: Sequence[Queued]) -> None:
        self.decided += sum(append.calls for append in appends)
        self._undecided_bytes -= sum(append.size for append in appends)
        self._shared.on_decided(appends)
