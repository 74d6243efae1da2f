"""The stubs of KeyService, for both interfaces. They use the client's nodes and credentials."""

import contextlib
import copy
from collections.abc import AsyncGenerator, Iterator

from google.protobuf.message import Message

from ._attempts import ENDLESS_SECONDS, Attempts, Kind
from ._duplex import Duplex
from ._errors import Failure, refused
from ._link import DELETE, GET_KEY, HISTORY, LIST, PUT, TXN, WATCH, Method
from ._nodes import Nodes
from ._thread import LoopThread
from ._v1 import history_pb2, key_pb2

# The default of `progress_interval`.
_PROGRESS_SECONDS = 5
# A message that is this late ends a watch, even if the client has no other node to compare.
_OVERDUE_SECONDS = 5


class AioKeyStub:
    """The calls of key.proto and history.proto for asyncio. See `quorum_client.KeyStub`."""

    def __init__(self, nodes: Nodes, timeout: float) -> None:
        self._nodes = nodes
        self._timeout = timeout

    async def Get(self, request: key_pb2.GetKeyRequest) -> key_pb2.GetKeyResponse:
        return await self._call(GET_KEY, request, writes=False)

    async def List(self, request: key_pb2.ListRequest) -> key_pb2.ListResponse:
        return await self._call(LIST, request, writes=False)

    async def History(self, request: history_pb2.HistoryRequest) -> history_pb2.HistoryResponse:
        return await self._call(HISTORY, request, writes=False)

    async def Put(self, request: key_pb2.PutRequest) -> key_pb2.PutResponse:
        return await self._call(PUT, request, writes=True)

    async def Delete(self, request: key_pb2.DeleteRequest) -> key_pb2.DeleteResponse:
        return await self._call(DELETE, request, writes=True)

    async def Txn(self, request: key_pb2.TxnRequest) -> key_pb2.TxnResponse:
        return await self._call(TXN, request, writes=True)

    async def Watch(
        self, request: key_pb2.WatchRequest
    ) -> AsyncGenerator[key_pb2.WatchResponse]:
        request = copy.copy(request)
        interval = request.progress_interval.ToNanoseconds() / 1e9 or _PROGRESS_SECONDS
        try:
            with self._nodes.using(await self._nodes.open(self._timeout)) as link:
                self._nodes.complete(request, self._timeout)
                with contextlib.closing(Duplex(link, WATCH, request)) as stream:
                    # The state may be large, and the link slow.
                    limit, due = ENDLESS_SECONDS, 0.0
                    while message := await stream.receive(limit, due):
                        due = interval
                        if message.synced:
                            limit = interval + _OVERDUE_SECONDS
                        elif message.reset:
                            limit = ENDLESS_SECONDS
                        yield message
        except Failure as failure:
            raise refused(Failure.silent(link.address) if failure.is_late else failure) from None

    async def _call[Answer: Message](
        self, method: Method[Answer], request: Message, writes: bool
    ) -> Answer:
        # As for an append, only `outcome` = refused proves that a write has changed nothing.
        kind = Kind.IDEMPOTENT if writes else Kind.READ
        attempts = Attempts(kind, self._timeout, large_response=not writes)
        attempts.may_repeat = not writes
        return await self._nodes.call(method, copy.copy(request), attempts, lambda one: one)


class KeyStub:
    """The calls of key.proto and history.proto, with the messages of `key_pb2` and `history_pb2`.

    The client chooses the node, and sets each request's `timeout` and `cluster_id`. It retries
    reads, and writes that were certainly refused. Errors are `QuorumError`s, such as a
    `RefusedError` with the reason "CONDITION_FAILED". Watch is one stream: after an error, call it
    again with the last `resume_token`.
    """

    def __init__(self, stub: AioKeyStub, thread: LoopThread) -> None:
        self._stub = stub
        self._thread = thread

    def Get(self, request: key_pb2.GetKeyRequest) -> key_pb2.GetKeyResponse:
        return self._thread.run(self._stub.Get(request))

    def List(self, request: key_pb2.ListRequest) -> key_pb2.ListResponse:
        return self._thread.run(self._stub.List(request))

    def History(self, request: history_pb2.HistoryRequest) -> history_pb2.HistoryResponse:
        return self._thread.run(self._stub.History(request))

    def Put(self, request: key_pb2.PutRequest) -> key_pb2.PutResponse:
        return self._thread.run(self._stub.Put(request))

    def Delete(self, request: key_pb2.DeleteRequest) -> key_pb2.DeleteResponse:
        return self._thread.run(self._stub.Delete(request))

    def Txn(self, request: key_pb2.TxnRequest) -> key_pb2.TxnResponse:
        return self._thread.run(self._stub.Txn(request))

    def Watch(self, request: key_pb2.WatchRequest) -> Iterator[key_pb2.WatchResponse]:
        return self._thread.iterate(self._stub.Watch(request))
