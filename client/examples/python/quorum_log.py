"""Functions that a program needs in addition to the generated stubs.

connect makes a stub for all nodes, retry repeats a call until it is answered, follow reads a log
without end, and watch streams keys. Copy this file into your program, and change it as you like.
"""

import contextvars
import functools
import os
import pathlib
import re
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

import grpc
from google.protobuf.message import Message
from google.rpc import error_details_pb2, status_pb2
from quorum.v1 import log_pb2, log_pb2_grpc, record_pb2

# After these codes, another node may answer. Proxies send the last two when they lose a node.
PASSING = {
    grpc.StatusCode.UNAVAILABLE,
    grpc.StatusCode.DEADLINE_EXCEEDED,
    grpc.StatusCode.INTERNAL,
    grpc.StatusCode.UNKNOWN,
}
# Requests that may arrive twice, in addition to stamped appends.
REPEATABLE = re.compile("Describe|Get|InitProducer|List|Metadata|Read|Tail|Watch|HealthCheck")
# A new connection gets at least this long for its handshake. The time doubles while none answers.
CONNECTION_SECONDS, CONNECTION_SECONDS_MAX = 0.5, 8
# A stream asks for a message every second, and leaves a node that sends none for so long.
SILENCE_SECONDS = 3
# The link may be slow instead. So once the next stream has answered, each message gets this long,
# until the stream has caught up.
TRANSFER_SECONDS = 120
# The timeout that retry has chosen for the present attempt.
_attempt_seconds = contextvars.ContextVar[float | None]("attempt_seconds", default=None)


def reason(error: grpc.RpcError) -> str:
    """Returns why a node refused a call, such as "THROTTLED", or "" for any other error."""
    details = dict(error.trailing_metadata() or ()).get("grpc-status-details-bin", b"")
    for detail in status_pb2.Status.FromString(details).details:
        info = error_details_pb2.ErrorInfo()
        if detail.Unpack(info) and info.domain == "quorum.v1":
            return str(info.reason)
    return ""


def passing(error: grpc.RpcError) -> bool:
    """Whether the same call may succeed a moment later. Every other error is final."""
    if error.code() == grpc.StatusCode.RESOURCE_EXHAUSTED:
        # A message that is too large has this code too, and stays too large.
        return reason(error) in ("THROTTLED", "STORAGE_FULL")
    if error.code() == grpc.StatusCode.CANCELLED:
        # gRPC cancels a call that reaches a node in the last moment of its stop.
        return error.details() not in ("Channel closed!", "Locally cancelled by application!")
    return error.code() in PASSING and error.details() != "Exception serializing request!"


class SilentNodeError(grpc.RpcError):
    """A stream has received nothing for too long."""

    def code(self) -> grpc.StatusCode:
        return grpc.StatusCode.DEADLINE_EXCEEDED

    def details(self) -> str:
        return "the node is silent"

    def trailing_metadata(self) -> None:
        return None


class Nodes:
    """A stub of one service. It calls one node until that fails, and then the next. Round robin
    would keep returning to a node that is frozen, or cut off from its peers."""

    def __init__(
        self,
        channels: list[grpc.Channel],
        stub: type = log_pb2_grpc.LogServiceStub,
        dial: Callable[[int], grpc.Channel] | None = None,
    ) -> None:
        self._stubs = [stub(channel) for channel in channels]
        self._new_stub = lambda node: stub(dial(node)) if dial else self._stubs[node]
        self._dialed_at = [time.monotonic()] * len(channels)
        self._connection_seconds = CONNECTION_SECONDS
        self._current = 0
        self._patience: dict[tuple[str, int], int] = {}

    def _note_failure(self, node: int, stub: Any, error: grpc.RpcError) -> None:
        """Also replaces the connection, because a load balancer may then choose another node. gRPC
        closes the old one after its last call."""
        if error.code() not in PASSING or stub is not self._stubs[node]:
            return
        self._leave(node)
        if time.monotonic() - self._dialed_at[node] >= self._connection_seconds:
            self._stubs[node], self._dialed_at[node] = self._new_stub(node), time.monotonic()
            self._connection_seconds = min(2 * self._connection_seconds, CONNECTION_SECONDS_MAX)

    def _leave(self, node: int) -> None:
        # Many calls may fail at one node. Only the first moves on.
        if self._current == node:
            self._current = (node + 1) % len(self._stubs)

    def __getattr__(self, method: str) -> Callable[..., Any]:
        return functools.partial(self._call, method)

    def _call(self, method: str, request: Any, **options: Any) -> Any:
        node = self._current
        stub = self._stubs[node]
        options.setdefault("timeout", _attempt_seconds.get())
        try:
            answer = getattr(stub, method)(request, **options)
        except grpc.RpcError as error:
            self._note_failure(node, stub, error)
            raise
        self._connection_seconds = CONNECTION_SECONDS
        # A stream reports its error only to its reader, so its end counts as a failure.
        if isinstance(answer, grpc.Call) and not answer.add_callback(lambda: self._leave(node)):
            self._leave(node)
        return answer

    def Tail(self, request: log_pb2.TailRequest, **options: Any) -> Iterator[log_pb2.TailResponse]:
        return self.stream("Tail", request, lambda message: message.progress.caught_up, **options)

    def stream(
        self, method: str, request: Any, caught_up: Callable[[Any], bool], **options: Any
    ) -> Iterator[Any]:
        """Yields the messages of one stream. Fails if its node is silent."""
        node, place = self._current, (request.topic, request.partition)
        stub = self._stubs[node]
        patience = self._patience.pop(place, SILENCE_SECONDS)
        sent = type(request)()
        sent.CopyFrom(request)
        sent.progress_interval.FromSeconds(1)
        stream = getattr(stub, method)(sent, **options)
        seconds = patience
        try:
            while message := _receive(stream, seconds):
                self._connection_seconds = CONNECTION_SECONDS
                if caught_up(message):
                    patience = SILENCE_SECONDS
                seconds = patience if patience == SILENCE_SECONDS else TRANSFER_SECONDS
                yield message
        except grpc.RpcError as error:
            if isinstance(error, SilentNodeError):
                self._patience[place] = 2 * patience
            self._note_failure(node, stub, error)
            raise
        finally:
            stream.cancel()


def _receive(stream: Any, seconds: float) -> Any:
    """Returns the next message, or None at the end of the stream."""
    silent = threading.Event()

    def give_up() -> None:
        silent.set()
        stream.cancel()

    watchdog = threading.Timer(seconds, give_up)
    watchdog.daemon = True
    watchdog.start()
    try:
        return next(stream, None)
    finally:
        watchdog.cancel()
        watchdog.join()
        if silent.is_set():
            raise SilentNodeError("the node is silent")


def credentials(folder: pathlib.Path, token_file: str | None) -> grpc.ChannelCredentials:
    """The folder has ca.crt, and for a client with a certificate also tls.key and tls.crt."""
    own = ["tls.key", "tls.crt"] if (folder / "tls.crt").exists() else []
    tls = grpc.ssl_channel_credentials(*((folder / name).read_bytes() for name in ["ca.crt", *own]))
    if not token_file:
        return tls

    def add_token(_context: grpc.AuthMetadataContext, give: Callable[..., None]) -> None:
        # The file is read for each call, because Kubernetes replaces a token before it expires.
        give([("authorization", "Bearer " + pathlib.Path(token_file).read_text().strip())], None)

    return grpc.composite_channel_credentials(tls, grpc.metadata_call_credentials(add_token))


def connect(nodes: str, stub: type = log_pb2_grpc.LogServiceStub) -> Nodes:
    """Returns a stub for all nodes, which begins with the first of "HOST:PORT,HOST:PORT".
    QUORUM_TLS_DIR, QUORUM_TLS_SERVER_NAME and QUORUM_TOKEN_FILE reach a secured cluster."""
    options: list[tuple[str, int | str]] = [
        # If a node hangs, even a call without a timeout fails after 15 seconds.
        ("grpc.keepalive_time_ms", 10_000),
        ("grpc.keepalive_timeout_ms", 5_000),
        # Without this option, current versions of gRPC wait a minute for the answer to a ping.
        ("grpc.http2.ping_timeout_ms", 5_000),
        # gRPC would also ping to measure the bandwidth. On a slow link, the answer waits behind
        # the records, and that timeout would end the connection.
        ("grpc.http2.bdp_probe", 0),
        # By default, gRPC tries an address that was dead for long only every two minutes.
        ("grpc.max_reconnect_backoff_ms", 1_000),
        ("grpc.dns_min_time_between_resolutions_ms", 1_000),
        # A new channel would otherwise share the connection of the one that it replaces.
        ("grpc.use_local_subchannel_pool", 1),
    ]
    addresses = nodes.split(",")
    for address in addresses:
        # gRPC would look such a name up without end.
        if not address.rpartition(":")[2].isdigit():
            raise ValueError(f"{address!r} is not a node address; use HOST:PORT")
    folder, token_file = os.getenv("QUORUM_TLS_DIR"), os.getenv("QUORUM_TOKEN_FILE")
    if folder:
        # The certificates of all nodes have this name.
        name = os.getenv("QUORUM_TLS_SERVER_NAME") or "quorum"
        options.append(("grpc.ssl_target_name_override", name))
        secured = credentials(pathlib.Path(folder), token_file)
    elif token_file:
        raise ValueError("a token must not travel without TLS; set QUORUM_TLS_DIR")

    def dial(node: int) -> grpc.Channel:
        if folder:
            return grpc.secure_channel(addresses[node], secured, options)
        return grpc.insecure_channel(addresses[node], options)

    return Nodes([dial(node) for node in range(len(addresses))], stub, dial)


def lacks_producer(request: Any) -> bool:
    """Whether this is an append whose records a repeat would store again."""
    if isinstance(request, log_pb2.AppendBatchRequest):
        parts = (part for topic in request.topics for part in topic.partitions)
        return not all(part.HasField("producer") for part in parts)
    return isinstance(request, log_pb2.AppendRequest) and not request.HasField("producer")


def may_repeat(request: Any) -> bool:
    """An argument that is no message belongs to a function of the caller, who must judge it."""
    if isinstance(request, (log_pb2.AppendRequest, log_pb2.AppendBatchRequest)):
        return not lacks_producer(request)
    return not isinstance(request, Message) or bool(REPEATABLE.match(request.DESCRIPTOR.name))


def retry(call: Callable[[Any], Any], request: Any, idempotent: bool = False) -> Any:
    """Sends a read, InitProducer or an append with a ProducerStamp until it is answered or fails
    for good. Any other request, such as a Put, gets one attempt with no timeout: a second one could
    write twice, or fail its condition because the first has won. Set `idempotent` if neither
    matters."""
    if not idempotent and not may_repeat(request):
        return call(request)
    began = time.monotonic()
    while True:
        # Short attempts leave a bad node soon. They grow, so that a slow call succeeds too.
        before = _attempt_seconds.set(max(1, (time.monotonic() - began) / 4))
        try:
            return call(request)
        except grpc.RpcError as error:
            if not passing(error):
                raise
        finally:
            _attempt_seconds.reset(before)
        time.sleep(0.1)


def watch(keys: Nodes, request: Any) -> Iterator[Any]:
    """Yields the messages of one Watch of KeyService. Fails if its node is silent."""
    return keys.stream("Watch", request, lambda message: message.synced)


def next_offset(message: log_pb2.TailResponse) -> int | None:
    """Returns the offset that a message of Tail has reached. Inside a snapshot it is None."""
    for part in (message.records, message.progress, message.snapshot_end):
        if part.HasField("next_offset"):
            return int(part.next_offset)
    return None


def behind(message: log_pb2.TailResponse) -> dict[str, Any] | None:
    """Returns the position behind the data in a message of Tail, as fields of a request, or None.
    The next offset can be higher, because the log also holds records of the system."""
    if message.HasField("snapshot_end") or message.reset.HasField("start_offset"):
        end = max(message.snapshot_end.next_offset, message.reset.start_offset)
        return {"offset": end, "last_epoch": message.last_epoch}
    for batch in reversed(message.records.batches):
        if batch.records:
            end = batch.base_offset + batch.records[-1].offset_delta + 1
            return {"offset": end, "last_epoch": batch.leader_epoch}
    return None


def checked(log: Nodes, offset: int, **place: Any) -> int:
    """Returns a saved offset, or raises a LookupError if it is beyond the end of the log. A Tail
    would wait for that offset, and skip the records below it."""
    if offset > 0:
        # The answer has no records, and its high watermark is linearizable.
        end = retry(log.Read, log_pb2.ReadRequest(offset=2**62 - 1, **place)).high_watermark
        if offset > end:
            raise LookupError(f"offset {offset} is beyond the end of the log, which is {end}")
    return offset


def follow(
    log: Nodes,
    topic: str,
    partition: int,
    offset: int = 0,
    topic_id: int | None = None,
    last_epoch: int | None = None,
    on_reset: Callable[[], None] | None = None,
) -> Iterator[tuple[int, record_pb2.Record]]:
    """Yields (offset, record) for each committed record, in order, without a gap or a repeat.
    Continues when a node fails. At the end of the log it waits for new records.

    If a snapshot of records has replaced the next record, as after a compaction, it calls on_reset
    and starts over with the records of the snapshot. on_reset must discard all state.

    Fails with a LookupError if the log no longer has the next record in any other case, or ends
    before `offset`. Fails with TOPIC_REPLACED if the topic is restored or created again, and with
    RECORDS_LOST if a recovery from a lost majority gives up records that it has yielded."""
    offset = checked(log, offset, topic=topic, partition=partition, topic_id=topic_id)
    yielded: dict[str, Any] = {"offset": offset, "last_epoch": last_epoch}
    with_records = (log_pb2.SNAPSHOT_KIND_COMPACTED, log_pb2.SNAPSHOT_KIND_RESTORED)
    while True:
        request = log_pb2.TailRequest(
            topic=topic, partition=partition, topic_id=topic_id,
            offset=offset, last_epoch=last_epoch,
        )
        # A snapshot waits here until it is whole, because the next node may have another one.
        batches: list[record_pb2.RecordBatch] = []
        try:
            for message in log.Tail(request):
                topic_id = message.progress.topic_id or topic_id
                if message.HasField("reset") or message.HasField("snapshot_piece"):
                    if on_reset is None or message.reset.kind not in with_records:
                        raise LookupError(f"the log no longer has offset {offset}")
                    batches.clear()
                batches.extend(message.records.batches)
                if (reached := next_offset(message)) is None:
                    continue
                if on_reset and message.HasField("snapshot_end"):
                    on_reset()
                for batch in batches:
                    for record in batch.records:
                        yield batch.base_offset + record.offset_delta, record
                batches.clear()
                yielded = behind(message) or yielded
                offset, last_epoch = reached, message.last_epoch
        except grpc.RpcError as error:
            if reason(error) == "RECORDS_LOST" and yielded["offset"] < offset:
                # The lost records may all be the system's own, such as those of elections.
                offset, last_epoch = yielded["offset"], yielded["last_epoch"]
            elif not passing(error):
                raise
        time.sleep(0.1)
