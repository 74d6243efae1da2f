"""A node whose answers a test writes, for failures that a real one does not show on demand."""

import collections
import contextlib
import itertools
import queue
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc
from google.rpc import error_details_pb2, status_pb2
from quorum_client._v1 import admin_pb2, commit_pb2, key_pb2, lead_pb2, log_pb2
from support import WAIT

Step = Callable[[grpc.ServicerContext], None]


def fail(code: str, reason: str = "", *details, **metadata: str) -> Step:
    """Ends a call. Without a reason, the error looks like that of a proxy."""

    def step(context: grpc.ServicerContext) -> None:
        status = status_pb2.Status()
        if reason:
            info = error_details_pb2.ErrorInfo(reason=reason, domain="quorum.v1", metadata=metadata)
            for detail in (info, *details):
                status.details.add().Pack(detail)
        context.set_trailing_metadata([("grpc-status-details-bin", status.SerializeToString())])
        context.abort(grpc.StatusCode[code], "by the script")

    return step


def refuse(reason: str, code: str = "FAILED_PRECONDITION", **metadata: str) -> Step:
    return fail(code, reason, outcome="refused", **metadata)


def _set_at_end(context: grpc.ServicerContext, event: threading.Event) -> None:
    # gRPC refuses the callback of a call that has already ended.
    if not context.add_callback(event.set):
        event.set()


class Hold:
    """Keeps a request unanswered until the test lets it go."""

    def __init__(self) -> None:
        self.reached = threading.Event()
        self.go = threading.Event()

    def __call__(self, context: grpc.ServicerContext) -> None:
        _set_at_end(context, self.go)
        self.reached.set()
        self.go.wait()


class Talk:
    """A stream in both directions, in which the test plays the node."""

    def __init__(self) -> None:
        self.heard: queue.Queue[Any] = queue.Queue()
        self.heartbeats: queue.Queue[int] = queue.Queue()
        self.steps: queue.Queue[Step | dict[str, Any] | None] = queue.Queue()
        self.ended = threading.Event()

    def say(self, **message: Any) -> None:
        self.steps.put(message)

    def end(self, step: Step | None = None) -> None:
        self.steps.put(step)

    def hear(self) -> Any:
        """Returns the next request that is no heartbeat."""
        return self.heard.get(timeout=WAIT)


def _play(talk: Talk, answer: Any, context: Any) -> Iterator[bytes]:
    while (step := talk.steps.get()) is not None:
        if callable(step):
            step(context)
        else:
            yield answer(**step).SerializeToString()


def _talks(talks: queue.Queue[Talk], answer: Any) -> Callable[..., Iterator[bytes]]:
    def listen(talk: Talk, requests: Iterator[Any]) -> None:
        with contextlib.suppress(grpc.RpcError):
            for message in requests:
                if getattr(message, "heartbeat", None) and message.heartbeat.number:
                    talk.heartbeats.put(message.heartbeat.number)
                    continue
                if getattr(message, "number", 0):
                    talk.heartbeats.put(message.number)
                talk.heard.put(message)
        talk.ended.set()
        talk.end()

    def serve(requests: Iterator[Any], context: Any) -> Iterator[bytes]:
        talks.put(talk := Talk())
        threading.Thread(target=listen, args=(talk, requests), daemon=True).start()
        yield from _play(talk, answer, context)

    return serve


class ScriptedNode:
    """Each request of an append runs the next step of `appends`, and commits if that returns. Each
    TailMany takes the next list of `tails`, with messages and steps for its one tail, and then
    stays silent. Without a list, it becomes a Talk in `manys`. Each WatchOwners takes a list of
    `watches`. DescribeCluster, DescribeTopic, ListOffsets, both Gets and History run steps.

    Txn and Commit run the steps of `writes`, and one that returns True marks a duplicate. Each
    Watch of keys takes a list of `key_watches`. Lock runs the steps of `locks`, which may return
    the fields of its answer; otherwise it succeeds. Each Batch becomes a Talk in `key_batches`."""

    def __init__(self, port: int = 0, **cluster: Any) -> None:
        # The fields of the answer to DescribeCluster.
        self.cluster = cluster
        self.leader_id = 0
        self.partition_count = 3
        # The id that DescribeTopic gives.
        self.topic_id = 7
        # The settings of each topic.
        self.configs: dict[str, dict[str, str]] = {}
        # The leader that DescribeTopic names for each partition.
        self.leaders: list[int] = []
        self.topic_describes: collections.deque[Step] = collections.deque()
        self.topic_describe_count = 0
        self.describes: collections.deque[Step] = collections.deque()
        self.barriers: collections.deque[Step] = collections.deque()
        self.barrier_count = 0
        self.log_end = 0
        self.watches: collections.deque[list[Any]] = collections.deque()
        self.appends: collections.deque[Step] = collections.deque()
        self.tails: collections.deque[list[Any]] = collections.deque()
        self.gets: collections.deque[Step] = collections.deque()
        self.get_requests: list[log_pb2.GetRequest] = []
        self.key_get_count = 0
        # The fields of the record that Get returns for a key.
        self.rows: dict[bytes, dict[str, Any]] = {}
        # The topic id of each request in `requests`.
        self.topic_ids: list[int] = []
        self.leads: queue.Queue[Talk] = queue.Queue()
        self.consumes: queue.Queue[Talk] = queue.Queue()
        self.manys: queue.Queue[Talk] = queue.Queue()
        self.key_batches: queue.Queue[Talk] = queue.Queue()
        self.writes: collections.deque[Step] = collections.deque()
        # The requests of Txn, Commit and Lock.
        self.write_requests: list[Any] = []
        self.key_watches: collections.deque[list[Any]] = collections.deque()
        self.watch_requests: list[key_pb2.WatchRequest] = []
        self.locks: collections.deque[Step] = collections.deque()
        self.histories: collections.deque[Step] = collections.deque()
        self.deletions = 0
        # The method and the entries of each request.
        self.requests: list[tuple[str, list[Any]]] = []
        self.tail_requests: list[log_pb2.TailRequest] = []
        self.open_tails: set[threading.Event] = set()
        self.streams = 0
        self.withholds_ids = False
        self._ids = itertools.count(1)
        unary = grpc.unary_unary_rpc_method_handler
        duplex = grpc.stream_stream_rpc_method_handler
        self._server = grpc.server(ThreadPoolExecutor(32))
        self._server.add_generic_rpc_handlers([
            grpc.method_handlers_generic_handler("quorum.v1.AdminService", {
                "DescribeCluster": unary(self._describe_cluster),
                "DescribeTopic": unary(self._describe),
                "DeleteTopic": unary(self._delete_topic),
            }),
            grpc.method_handlers_generic_handler("quorum.v1.KeyService", {
                "Get": unary(self._get_key),
                "Txn": unary(self._write, key_pb2.TxnRequest.FromString),
                "Lock": unary(self._lock, key_pb2.LockRequest.FromString),
                "Batch": grpc.unary_stream_rpc_method_handler(self._batch),
                "Watch": grpc.unary_stream_rpc_method_handler(self._watch_keys),
            }),
            grpc.method_handlers_generic_handler("quorum.v1.CommitService", {
                "Commit": unary(self._write, commit_pb2.CommitRequest.FromString),
            }),
            grpc.method_handlers_generic_handler("quorum.v1.HistoryService", {
                "History": unary(self._history),
            }),
            grpc.method_handlers_generic_handler("quorum.v1.LogService", {
                "InitProducer": unary(self._init),
                "ListOffsets": unary(self._list_offsets),
                "Get": unary(self._get),
                "Consume": duplex(_talks(self.consumes, log_pb2.ConsumeResponse),
                                  log_pb2.ConsumeRequest.FromString),
                "AppendBatch": unary(self._append),
                "AppendStream": duplex(self._stream),
                "TailMany": duplex(self._tail, log_pb2.TailManyRequest.FromString),
            }),
            grpc.method_handlers_generic_handler("quorum.v1.LeadService", {
                "Lead": duplex(_talks(self.leads, lead_pb2.LeadResponse),
                               lead_pb2.LeadRequest.FromString),
                "WatchOwners": grpc.unary_stream_rpc_method_handler(self._watch),
            }),
        ])
        self.address = f"127.0.0.1:{self._server.add_insecure_port(f'127.0.0.1:{port}')}"
        self._server.start()

    def close(self) -> None:
        self._server.stop(0).wait()

    def batches(self) -> list[tuple[int, int, int, list[bytes]]]:
        """The id, epoch, sequence and values of each batch that has arrived."""
        return [
            (entry.producer.producer_id, entry.producer.producer_epoch,
             entry.producer.base_sequence, [record.value for record in entry.records])
            for _, entries in self.requests for entry in entries
        ]

    def _describe_cluster(self, data: bytes, context: Any) -> bytes:
        if self.describes:
            self.describes.popleft()(context)
        return admin_pb2.DescribeClusterResponse(**self.cluster).SerializeToString()

    def _list_offsets(self, data: bytes, context: Any) -> bytes:
        self.barrier_count += 1
        if self.barriers:
            self.barriers.popleft()(context)
        end = {"leader_id": self.leader_id, "latest_offset": self.log_end}
        topic = {"topic_id": 7, "partitions": [end]}
        return log_pb2.ListOffsetsResponse(topics=[topic]).SerializeToString()

    def _get(self, data: bytes, context: Any) -> bytes:
        self.get_requests.append(request := log_pb2.GetRequest.FromString(data))
        if self.gets:
            self.gets.popleft()(context)
        answer = log_pb2.GetResponse(
            record=self.rows.get(request.binary_key), next_offset=5, leader_epoch=3, topic_id=7
        )
        return answer.SerializeToString()

    def _get_key(self, data: bytes, context: Any) -> bytes:
        self.key_get_count += 1
        if self.gets:
            self.gets.popleft()(context)
        return b""

    def _watch(self, data: bytes, context: Any) -> Iterator[bytes]:
        for step in [*(self.watches.popleft() if self.watches else []), Hold()]:
            if callable(step):
                step(context)
            else:
                yield lead_pb2.WatchOwnersResponse(owners=step).SerializeToString()

    def _write(self, request: Any, context: Any) -> bytes:
        self.write_requests.append(request)
        offset, txn = len(self.write_requests), getattr(request, "txn", request)
        duplicate = bool(self.writes) and self.writes.popleft()(context) is True
        entries = [{"binary_key": one.binary_key, "offset": offset, "leader_epoch": 3}
                   for one in [*txn.puts, *txn.deletes]]
        answer = key_pb2.TxnResponse(entries=entries, topic_id=7)
        if txn is not request:
            answer = commit_pb2.CommitResponse(txn=answer, duplicate=duplicate)
        return answer.SerializeToString()

    def _batch(self, data: bytes, context: Any) -> Iterator[bytes]:
        talk = Talk()
        talk.heard.put(key_pb2.BatchRequest.FromString(data))
        _set_at_end(context, talk.ended)
        if context.add_callback(talk.end):
            self.key_batches.put(talk)
            yield from _play(talk, key_pb2.BatchResponse, context)

    def _history(self, data: bytes, context: Any) -> bytes:
        if self.histories:
            self.histories.popleft()(context)
        return b""

    def _lock(self, request: Any, context: Any) -> bytes:
        self.write_requests.append(request)
        number = len(self.write_requests)
        fields = self.locks.popleft()(context) if self.locks else None
        if fields is None and not request.release:
            held = {"valid_for": {"seconds": request.ttl.seconds * 9 // 10}, "leader_epoch": 3,
                    "offset": number, "value": request.nonce}
            fields = {"held": held, "topic_id": 7}
        return key_pb2.LockResponse(ticket=str(number), **fields or {}).SerializeToString()

    def _watch_keys(self, data: bytes, context: Any) -> Iterator[bytes]:
        self.watch_requests.append(key_pb2.WatchRequest.FromString(data))
        for step in [*(self.key_watches.popleft() if self.key_watches else []), Hold()]:
            if callable(step):
                step(context)
            else:
                yield key_pb2.WatchResponse(**step).SerializeToString()

    def _delete_topic(self, *unused: Any) -> bytes:
        self.deletions += 1
        return b""

    def _describe(self, data: bytes, context: Any) -> bytes:
        self.topic_describe_count += 1
        if self.topic_describes:
            self.topic_describes.popleft()(context)
        config = self.configs.get(admin_pb2.DescribeTopicRequest.FromString(data).name)
        topic = dict(topic_id=self.topic_id, partition_count=self.partition_count, config=config)
        topic["partitions"] = [{"partition": index, "leader_id": leader}
                               for index, leader in enumerate(self.leaders)]
        return admin_pb2.DescribeTopicResponse(topic=topic).SerializeToString()

    def _init(self, data: bytes, context: Any) -> bytes:
        if self.withholds_ids:
            refuse("LEADER_NOT_AVAILABLE", "UNAVAILABLE")(context)
        answer = log_pb2.InitProducerResponse(producer_id=next(self._ids), producer_epoch=0)
        return answer.SerializeToString()

    def _append(self, data: bytes, context: Any, method: str = "AppendBatch") -> bytes:
        (topic,) = log_pb2.AppendBatchRequest.FromString(data).topics
        self.requests.append((method, list(topic.partitions)))
        self.topic_ids.append(topic.topic_id)
        if self.appends:
            self.appends.popleft()(context)
        entries = [
            {"partition": entry.partition,
             "committed": {"base_offset": entry.producer.base_sequence, "topic_id": 7,
                           "leader_id": self.leader_id}}
            for entry in topic.partitions
        ]
        answer = log_pb2.AppendBatchResponse(topics=[{"topic": topic.topic, "partitions": entries}])
        return answer.SerializeToString()

    def _stream(self, requests: Iterator[bytes], context: Any) -> Iterator[bytes]:
        self.streams += 1
        for data in requests:
            yield self._append(data, context, "AppendStream")

    def _tail(self, requests: Iterator[Any], context: Any) -> Iterator[bytes]:
        if not self.tails:
            yield from _talks(self.manys, log_pb2.TailManyResponse)(requests, context)
            return
        ended, steps = threading.Event(), self.tails.popleft()
        self.open_tails.add(ended)
        _set_at_end(context, ended)
        try:
            for (add,) in itertools.islice((request.add for request in requests), 1):
                self.tail_requests.append(add.tail)
                for step in steps:
                    if callable(step):
                        step(context)
                    else:
                        entry = {"id": add.id, "response": step}
                        yield log_pb2.TailManyResponse(entries=[entry]).SerializeToString()
            ended.wait()
        finally:
            self.open_tails.discard(ended)
