"""Writes keys at most once, through the loss of any node (commit.proto).

A write carries the stamp of a slot: a producer id, and a counter that rises with each write. The
leader recognises a repeated stamp, and a later write of the slot fences a delayed earlier one. A
partition remembers few producers, so writes take the slot that was used last.
"""

import asyncio
import time
from dataclasses import dataclass, field

import grpc

from ._attempts import Attempts, Kind, is_retryable
from ._errors import Failure, RefusedError, conflict, refused, unknown
from ._fork import check_process
from ._key_leaders import KeyLeaders
from ._kv_values import Entry, entry_of
from ._link import COMMIT, DESCRIBE_TOPIC, INIT_PRODUCER, TXN
from ._nodes import Nodes
from ._partitioner import partition_of_key
from ._patience import REQUEST_BYTES_SMALL
from ._producer import check_request_size
from ._v1.admin_pb2 import DescribeTopicRequest
from ._v1.commit_pb2 import CommitRequest
from ._v1.key_pb2 import TxnRequest, TxnResponse
from ._v1.log_pb2 import InitProducerRequest, ProducerStamp

_SLOTS_MAX = 64
# After one vain wait for a stamp, leases and lock releases do not wait for so long. Otherwise the
# waits of a loop that renews several keys would add up to their TTL.
_SHORTAGE_SECONDS = 30.0
_COUNTER_MAX = 2**31 - 1
# Without an earlier unknown attempt, these mean that somebody else has used the id.
_ID_IS_TAKEN = {"PRODUCER_FENCED", "OUT_OF_ORDER_SEQUENCE", "UNKNOWN_PRODUCER"}
_REPEATED = (
    "the write's stamp was already stored, so a proxy has repeated the call, or another writer has "
    "this producer id; read the key, and turn off the proxy's retries"
)


@dataclass(slots=True)
class _Slot:
    producer_id: int | None = None
    counter: int = 0


@dataclass(slots=True)
class _Topic:
    id: int
    partitions: int
    # The offset and leader epoch of a recent write, by partition.
    written: dict[int, tuple[int, int]] = field(default_factory=dict)

    def last_write(self, txn: TxnRequest) -> tuple[int, int]:
        partition = txn.partition
        if not txn.HasField("partition") and self.partitions > 1:
            # With key.partitioner=prefix, this is another partition, and the node ignores the hint.
            partition = partition_of_key(_first_key(txn), self.partitions)
        return self.written.get(partition, (0, 0))


def _first_key(txn: TxnRequest) -> bytes:
    return (txn.puts or txn.deletes)[0].binary_key


def _lease_ttl(txn: TxnRequest) -> float | None:
    """Returns the shortest TTL, if the write has nothing but puts with one."""
    if txn.conditions or txn.deletes or not all(put.HasField("ttl") for put in txn.puts):
        return None
    return min(put.ttl.ToMilliseconds() for put in txn.puts) / 1000


def _written(txn: TxnRequest, answer: TxnResponse) -> list[Entry]:
    """Returns the entries of the answer, with the values of the request."""
    if len(answer.entries) != len(txn.puts) + len(txn.deletes):
        raise Failure("malformed response: wrong number of entries", grpc.StatusCode.INTERNAL)
    for put, entry in zip(txn.puts, answer.entries, strict=False):
        entry.binary_value = put.binary_value
    return [entry_of(entry) for entry in answer.entries]


class Committer:
    """The writes of a client to one topic."""

    def __init__(self, nodes: Nodes, timeout: float, leaders: KeyLeaders) -> None:
        self._nodes = nodes
        self._timeout = timeout
        self.leaders = leaders
        self._topic = leaders.topic
        self._known: _Topic | None = None
        self._free: list[_Slot] = []
        self._room = asyncio.Semaphore(_SLOTS_MAX)
        self._shortage_end = 0.0

    def note_committed(self, topic_id: int, partition: int, offset: int, epoch: int) -> None:
        """For a writer that names its topic id and partition, and so never describes the topic."""
        self._known = _Topic(topic_id, 1, {partition: (offset, epoch)})

    async def write(self, txn: TxnRequest, attempts: Attempts | None = None) -> list[Entry]:
        """Without a `topic_id`, the write goes to the topic that has the name now."""
        check_process()
        check_request_size("write", size := txn.ByteSize())
        attempts = attempts or Attempts(Kind.IDEMPOTENT, self._timeout)
        attempts.patience.transfer = size > REQUEST_BYTES_SMALL
        partition = txn.partition if txn.HasField("partition") else None
        # A tenant's Commit that a failed leader leaves in doubt would rule out the plain Txn.
        if self._known and self._known.written:
            attempts.hint = self.leaders.hint(partition, _first_key(txn))
        try:
            if entries := await self.write_stamped(txn, attempts, _lease_ttl(txn)):
                return entries
            # A Txn takes no hint, because a follower can repeat it if the leader dies.
            attempts.drop_hint()
            attempts.may_repeat = False
            return await self._nodes.call(TXN, txn, attempts, lambda answer: _written(txn, answer))
        except RefusedError as error:
            raise conflict(error) if error.reason == "CONDITION_FAILED" else error from None

    async def write_stamped(
        self, txn: TxnRequest, attempts: Attempts, lease_ttl: float | None
    ) -> list[Entry] | None:
        """Returns None if nothing was written, and the write must do without a stamp."""
        seconds = attempts.left_to_send()
        if lease_ttl is not None:
            # Neither the lease nor the call may run out during the wait for a stamp.
            seconds = min(lease_ttl / 6, seconds / 2)
            if time.monotonic() < self._shortage_end:
                if self._room.locked() or not self._free:
                    return None
                seconds = 0
        stamp_by = time.monotonic() + seconds
        try:
            async with asyncio.timeout(seconds):
                await self._room.acquire()
        except TimeoutError:
            if lease_ttl is not None:
                self._shortage_end = time.monotonic() + _SHORTAGE_SECONDS
                return None
            raise RefusedError(
                f"{_SLOTS_MAX} other writes to {self._topic} were outstanding until the timeout",
                grpc.StatusCode.DEADLINE_EXCEEDED,
            ) from None
        slot = self._free.pop() if self._free else _Slot()
        try:
            return await self._commit(txn, slot, attempts, stamp_by)
        finally:
            if slot.producer_id is not None:
                self._free.append(slot)
            self._room.release()

    async def _commit(
        self, txn: TxnRequest, slot: _Slot, attempts: Attempts, stamp_by: float
    ) -> list[Entry] | None:
        request = await self._stamp(txn, slot, attempts, stamp_by)
        while request is not None:
            request.retry = attempts.in_doubt
            try:
                answer = await self._nodes.attempt(COMMIT, request, attempts, lambda one: one)
                if request.retry or not answer.duplicate:
                    entries = _written(txn, answer.txn)
                    if self._known and self._known.id == request.txn.topic_id:
                        first = answer.txn.entries[0]
                        self._known.written[first.partition] = first.offset, first.leader_epoch
                    return entries
                # Success would be unsafe: two clones of a machine share an id, and both would win.
                slot.producer_id = None
                raise Failure(
                    _REPEATED, grpc.StatusCode.UNAVAILABLE, "COMMIT_UNKNOWN", {"final": "true"}
                )
            except Failure as failure:
                # The node answers so to a retry only if no attempt can commit.
                if failure.reason == "CONDITION_FAILED":
                    raise refused(failure) from None
                if failure.metadata.get("final") == "true":
                    raise unknown(failure) from None
                if not request.retry and failure.code is grpc.StatusCode.UNIMPLEMENTED:
                    return None
                is_refused = not request.retry and failure.proves_refusal
                if is_refused and failure.reason in _ID_IS_TAKEN:
                    slot.producer_id = None
                elif is_refused and failure.reason == "TOPIC_REPLACED" and not txn.topic_id:
                    self._known = None
                else:
                    await self._nodes.pause(attempts, failure)
                    continue
            await self._nodes.pause(attempts, Failure.not_sent("a producer or topic id was stale"))
            request = await self._stamp(txn, slot, attempts, stamp_by)
        return None

    async def _stamp(
        self, txn: TxnRequest, slot: _Slot, attempts: Attempts, stamp_by: float
    ) -> CommitRequest | None:
        """Returns None if an id is missing after half of the time. A plain Txn may still succeed,
        because a partition outlives the controller, or else it gives the better error."""
        known = self._known
        needs_topic = known is None and not txn.topic_id
        needs_id = slot.producer_id is None or slot.counter >= _COUNTER_MAX
        if needs_topic or needs_id:
            deadline = min(stamp_by, time.monotonic() + min(attempts.left(), self._timeout) / 2)
            if (lookups := Attempts(Kind.READ, self._timeout, deadline)).left() <= 0:
                return None
        try:
            if needs_topic:
                describe = DescribeTopicRequest(name=self._topic)
                topic = await self._nodes.call(
                    DESCRIBE_TOPIC, describe, lookups, lambda answer: answer.topic
                )
                known = self._known = _Topic(topic.topic_id, topic.partition_count)
            if needs_id:
                slot.producer_id = await self._nodes.call(
                    INIT_PRODUCER, InitProducerRequest(), lookups, lambda answer: answer.producer_id
                )
                slot.counter = 0
        except RefusedError as error:
            if is_retryable(error):
                self._shortage_end = time.monotonic() + _SHORTAGE_SECONDS
            return None
        slot.counter += 1
        stamp = ProducerStamp(
            producer_id=slot.producer_id, producer_epoch=slot.counter, base_sequence=0
        )
        request = CommitRequest(txn=txn, producer=stamp)
        if known is not None and txn.topic_id in (0, known.id):
            request.txn.topic_id = known.id
            # No attempt can lie below this write, so a full producer table can still judge a retry.
            request.committed_offset, request.committed_epoch = known.last_write(txn)
        return request
