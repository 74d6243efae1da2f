"""The keys of one topic, behind both interfaces."""

import asyncio
from collections.abc import Hashable, Iterable, MutableMapping
from dataclasses import dataclass
from typing import Protocol

from ._attempts import Attempts, Kind
from ._commit import Committer
from ._errors import QuorumError, closed
from ._kv_values import Condition, Entry, Put, encode_txn, entry_of
from ._link import GET_KEY, LIST
from ._nodes import Nodes
from ._rows import check_bytes_max
from ._v1.key_pb2 import GetKeyRequest, ListRequest, TxnRequest, WatchRequest
from ._values import Data, check_flag, to_bytes
from ._watch import WatchCore

# The open Gets of one `get_many` fill two Batches.
_GETS_MAX = 256


class Stoppable(Protocol):
    def stop(self, error: QuorumError, /) -> list[asyncio.Task[None]]: ...


@dataclass(frozen=True)
class KVCore:
    nodes: Nodes
    committer: Committer
    topic: str
    partition: int | None
    timeout: float
    # The client stops these when it closes.
    running: set[Stoppable]
    # The client's waiters for each lock, in their order.
    lines: MutableMapping[Hashable, asyncio.Lock]

    async def get(self, key: Data, stale_ok: bool) -> Entry | None:
        request = GetKeyRequest(
            topic=self.topic,
            partition=self.partition,
            binary_key=to_bytes("key", key),
            stale_ok=check_flag("stale_ok", stale_ok),
            binary=True,
        )
        attempts = Attempts(Kind.READ, self.timeout, large_response=True)
        attempts.may_share = True
        if not request.stale_ok:
            attempts.hint = self.committer.leaders.hint(self.partition, request.binary_key)
        answer = await self.nodes.call(GET_KEY, request, attempts, lambda answer: answer)
        return entry_of(answer.entry) if answer.HasField("entry") else None

    async def get_many(self, keys: list[bytes], stale_ok: bool) -> list[Entry | None]:
        check_flag("stale_ok", stale_ok)
        entries: list[Entry | None] = [None] * len(keys)
        left = enumerate(keys)

        async def work() -> None:
            for index, key in left:
                entries[index] = await self.get(key, stale_ok)

        # The end of the event loop must cancel the workers, because their caller waits for them.
        workers = [asyncio.create_task(work()) for _ in keys[:_GETS_MAX]]
        try:
            await asyncio.gather(*workers)
        finally:
            for worker in workers:
                worker.cancel()
        return entries

    async def write(self, request: TxnRequest) -> list[Entry]:
        attempts = Attempts(Kind.IDEMPOTENT, self.timeout)
        # A renewal must not wait for other calls.
        attempts.may_share = not any(put.HasField("ttl") for put in request.puts)
        return await self.committer.write(request, attempts)

    async def entries(self, prefix: Data, keys_only: bool, stale_ok: bool) -> list[Entry]:
        request = ListRequest(
            topic=self.topic,
            partition=self.partition,
            binary_prefix=to_bytes("prefix", prefix),
            keys_only=check_flag("keys_only", keys_only),
            stale_ok=check_flag("stale_ok", stale_ok),
            binary=True,
        )
        entries: list[Entry] = []
        while True:
            attempts = Attempts(Kind.READ, self.timeout, large_response=True)
            page = await self.nodes.call(LIST, request, attempts, lambda answer: answer)
            entries += map(entry_of, page.entries)
            if not page.next_page_token:
                return entries
            request.page_token, request.topic_id = page.next_page_token, page.topic_id

    def request(
        self,
        conditions: Iterable[Condition],
        puts: Iterable[Put],
        deletes: Iterable[Data],
        topic_id: int | None = None,
    ) -> TxnRequest:
        request = encode_txn(conditions, puts, deletes)
        request.topic = self.topic
        if self.partition is not None:
            request.partition = self.partition
        if topic_id is not None:
            request.topic_id = topic_id
        return request

    def watch(self, prefix: Data, key: Data | None, bytes_max: int) -> WatchCore:
        request = WatchRequest(
            topic=self.topic, partition=self.partition, binary_prefix=to_bytes("prefix", prefix)
        )
        if key is not None:
            if request.binary_prefix:
                raise ValueError("a watch takes a prefix or a key, not both")
            request.binary_key = to_bytes("key", key)
        check_bytes_max("bytes_max", bytes_max)
        self.adopt(watch := WatchCore(self.nodes, request, self.timeout, bytes_max))
        return watch

    def stop_watch(self, watch: WatchCore) -> list[asyncio.Task[None]]:
        self.running.discard(watch)
        return watch.stop()

    async def close_watch(self, watch: WatchCore) -> None:
        if tasks := self.stop_watch(watch):
            await asyncio.wait(tasks)

    def adopt(self, work: Stoppable) -> None:
        if self.nodes.closed:
            raise closed("client")
        self.running.add(work)
