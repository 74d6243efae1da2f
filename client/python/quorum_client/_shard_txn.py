"""The Txns of one grant: writes of KV whose last condition is that the grant is current."""

import asyncio
from collections.abc import Iterable
from dataclasses import dataclass

from ._attempts import Attempts, Kind
from ._commit import Committer
from ._errors import QuorumError, RefusedError
from ._kv_values import Condition, Entry, Put, encode_txn
from ._tasks import spawn
from ._v1.key_pb2 import TxnRequest
from ._v1.lead_pb2 import LeadResponse
from ._values import Committed, Data, NewRecord, check_type, to_bytes


@dataclass(frozen=True)
class Write:
    """A Txn on its way. It has a task of its own, because it must outlive a revoke."""

    request: TxnRequest
    attempts: Attempts
    task: asyncio.Task[list[Entry]]

    def may_be_stored(self) -> bool:
        if self.task.done() and not self.task.cancelled():
            return not isinstance(self.task.exception(), RefusedError)
        return self.attempts.sending or self.attempts.in_doubt

    def is_fenced_by(self, error: QuorumError) -> bool:
        false = error.metadata.get("false_conditions") or error.metadata.get("condition", "")
        fence = str(len(self.request.conditions) - 1)
        return error.reason == "CONDITION_FAILED" and fence in false.split(",")


@dataclass(frozen=True)
class Txns:
    """Any thread may build a request."""

    committer: Committer
    topic: str
    topic_id: int | None
    grant: LeadResponse.Grant.Partition
    timeout: float

    def __post_init__(self) -> None:
        if self.topic_id is not None:
            grant = self.grant
            self.committer.note_committed(
                self.topic_id, grant.partition, grant.token, grant.leader_epoch
            )

    def request(
        self, conditions: Iterable[Condition], puts: Iterable[Put], deletes: Iterable[Data]
    ) -> TxnRequest:
        request, grant = encode_txn(conditions, puts, deletes), self.grant
        # The fence comes last, so that an error names the index of the caller's own condition.
        owner = TxnRequest.Owner(producer_id=grant.producer_id, producer_epoch=grant.producer_epoch)
        request.conditions.add(if_owner=owner)
        request.MergeFrom(
            TxnRequest(topic=self.topic, partition=grant.partition, topic_id=self.topic_id)
        )
        return request

    def compare_and_set(
        self, key: Data, old: Data | None, value: Data | None, also: Iterable[NewRecord]
    ) -> TxnRequest:
        puts, deletes = ([], [key]) if value is None else ([Put(key, value)], [])
        for record in also:
            check_type("an item of also", record, NewRecord)
            if record.key is None:
                raise ValueError("each record of also needs a key")
            if record.headers or record.timestamp_ms is not None:
                raise ValueError("a record of also cannot have headers or a timestamp")
            if record.value is None:
                deletes.append(record.key)
            else:
                puts.append(Put(record.key, record.value))
        old = None if old is None else to_bytes("old", old)
        return self.request([Condition(key, if_value=old)], puts, deletes)

    def begin(self, request: TxnRequest) -> Write:
        # A member outlasts an unknown signing key, so the writes of its shards do too.
        attempts = Attempts(Kind.IDEMPOTENT, self.timeout, worked=True)
        task = spawn(self.committer.write(request, attempts))
        return Write(request, attempts, task)

    def committed(self, entries: list[Entry]) -> Committed:
        first = entries[0]
        return Committed(self.topic, self.grant.partition, first.offset, len(entries),
                         first.leader_epoch, self.topic_id)
