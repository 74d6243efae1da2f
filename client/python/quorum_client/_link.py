"""The channel to one address, and the calls that the client makes on it.

gRPC would connect a channel again without notice, perhaps to another cluster. So a link takes calls
only between the check of a connection and its end.
"""

import asyncio
import contextlib
import time
import traceback
from collections.abc import Callable, Coroutine, Iterator
from dataclasses import dataclass
from types import TracebackType
from typing import Any

import grpc
from google.protobuf.message import Message

from ._credentials import Credentials
from ._errors import Failure
from ._names import Seed
from ._patience import Patience
from ._tasks import sparing_tasks
from ._v1 import admin_pb2, commit_pb2, history_pb2, key_pb2, lead_pb2, log_pb2
from ._version import __version__

# A caller that has waited this much longer than it expects causes a probe of its node.
LATE_SECONDS = 0.25
# A node that leaves a probe unanswered for this long may be silent.
SILENCE_SECONDS = 0.75
# A channel that has failed is replaced at this age, which bounds the rate of handshakes.
_FAILED_LIFE_SECONDS = 0.5
_OPTIONS: list[tuple[str, int | str]] = [
    ("grpc.max_receive_message_length", 16 << 20),
    # A node accepts one ping per 4 s.
    ("grpc.keepalive_time_ms", 15_000),
    ("grpc.keepalive_timeout_ms", 5_000),
    # An acknowledgement waits behind the records of a tail. 5 s would end a tail at 1 Mbit/s.
    ("grpc.http2.ping_timeout_ms", 20_000),
    ("grpc.http2.max_pings_without_data", 0),
    ("grpc.enable_http_proxy", 0),
    ("grpc.enable_retries", 0),
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.service_config_disable_resolution", 1),
    # A name may stand for several nodes, and the next channel must not always get the same one.
    ("grpc.service_config", '{"loadBalancingConfig":[{"pick_first":{"shuffleAddressList":true}}]}'),
    ("grpc.primary_user_agent", f"quorum-client-python/{__version__}"),
]


@dataclass(frozen=True)
class Method[Answer: Message]:
    path: str
    answer: type[Answer]


_ADMIN, _LOG = "/quorum.v1.AdminService/", "/quorum.v1.LogService/"
ALTER_TOPIC = Method(_ADMIN + "AlterTopic", admin_pb2.AlterTopicResponse)
CREATE_TOPIC = Method(_ADMIN + "CreateTopic", admin_pb2.CreateTopicResponse)
DELETE_TOPIC = Method(_ADMIN + "DeleteTopic", admin_pb2.DeleteTopicResponse)
DESCRIBE_CLUSTER = Method(_ADMIN + "DescribeCluster", admin_pb2.DescribeClusterResponse)
DESCRIBE_TOPIC = Method(_ADMIN + "DescribeTopic", admin_pb2.DescribeTopicResponse)
LIST_TOPICS = Method(_ADMIN + "ListTopics", admin_pb2.ListTopicsResponse)
APPEND_BATCH = Method(_LOG + "AppendBatch", log_pb2.AppendBatchResponse)
APPEND_STREAM = Method(_LOG + "AppendStream", log_pb2.AppendBatchResponse)
CONSUME = Method(_LOG + "Consume", log_pb2.ConsumeResponse)
GET = Method(_LOG + "Get", log_pb2.GetResponse)
INIT_PRODUCER = Method(_LOG + "InitProducer", log_pb2.InitProducerResponse)
LIST_OFFSETS = Method(_LOG + "ListOffsets", log_pb2.ListOffsetsResponse)
TAIL_MANY = Method(_LOG + "TailMany", log_pb2.TailManyResponse)
_LEAD = "/quorum.v1.LeadService/"
LEAD = Method(_LEAD + "Lead", lead_pb2.LeadResponse)
DESCRIBE_OWNERS = Method(_LEAD + "DescribeOwners", lead_pb2.DescribeOwnersResponse)
WATCH_OWNERS = Method(_LEAD + "WatchOwners", lead_pb2.WatchOwnersResponse)
_KEYS = "/quorum.v1.KeyService/"
GET_KEY = Method(_KEYS + "Get", key_pb2.GetKeyResponse)
LIST = Method(_KEYS + "List", key_pb2.ListResponse)
PUT = Method(_KEYS + "Put", key_pb2.PutResponse)
DELETE = Method(_KEYS + "Delete", key_pb2.DeleteResponse)
TXN = Method(_KEYS + "Txn", key_pb2.TxnResponse)
BATCH = Method(_KEYS + "Batch", key_pb2.BatchResponse)
LOCK = Method(_KEYS + "Lock", key_pb2.LockResponse)
WATCH = Method(_KEYS + "Watch", key_pb2.WatchResponse)
COMMIT = Method("/quorum.v1.CommitService/Commit", commit_pb2.CommitResponse)
HISTORY = Method("/quorum.v1.HistoryService/History", history_pb2.HistoryResponse)

_CALL_ERRORS = (
    grpc.aio.AioRpcError,
    grpc.aio.UsageError,
    TimeoutError,
    asyncio.InvalidStateError,
    asyncio.CancelledError,
)


@contextlib.contextmanager
def failures() -> Iterator[None]:
    """Turns each way in which a call of gRPC can fail into a Failure."""
    try:
        try:
            yield
        except _CALL_ERRORS as error:
            _forget_call(error)
            raise
    except grpc.aio.AioRpcError as error:
        raise Failure.of_call(error) from None
    except TimeoutError:
        raise Failure.late() from None
    except (asyncio.InvalidStateError, grpc.aio.UsageError):
        raise Failure.lost("the connection was lost") from None
    except asyncio.CancelledError:
        # gRPC raises this also if the channel was closed, although nobody has cancelled the task.
        task = asyncio.current_task()
        if task is None or task.cancelling():
            raise
        raise Failure.lost("the connection was closed") from None


def _forget_call(error: BaseException | None) -> None:
    """The frames of an error hold its call, and a call keeps even a closed channel connected."""
    while isinstance(error, _CALL_ERRORS):
        traceback.clear_frames(error.__traceback__)
        error = error.__cause__


def _serialize(message: Message) -> bytes:
    return message.SerializeToString()


class Overdue:
    """Calls a function again and again, while a `with` block takes longer than it should."""

    def __init__(self, function: Callable[[], None], due_seconds: float = 0) -> None:
        self._function = function
        self._due_seconds = due_seconds

    def __enter__(self) -> None:
        self._arm(self._due_seconds + LATE_SECONDS)

    def __exit__(self, *unused: object) -> None:
        self._timer.cancel()

    def _arm(self, seconds: float) -> None:
        self._timer = asyncio.get_running_loop().call_later(seconds, self._fire)

    def _fire(self) -> None:
        self._arm(LATE_SECONDS)
        self._function()


class _Wait:
    """See `Link.waiting`."""

    def __init__(
        self, link: Link, seconds: float | None, due_seconds: float, patience: Patience | None
    ) -> None:
        self._link = link
        self._patience = patience
        self._timeout = asyncio.timeout(seconds)
        self._overdue = Overdue(link.suspect, due_seconds)
        self._aborted = False

    def abort(self) -> None:
        if not self._timeout.expired() and not (self._patience and self._patience.stays):
            self._aborted = True
            self._timeout.reschedule(0)

    async def __aenter__(self) -> None:
        await self._timeout.__aenter__()
        self._overdue.__enter__()
        self._link.waits.add(self)
        if self._link.silent:
            self.abort()

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self._link.waits.remove(self)
        self._overdue.__exit__()
        try:
            await self._timeout.__aexit__(kind, error, trace)
        except TimeoutError as late:
            _forget_call(late)
            raise Failure.silent(self._link.address) if self._aborted else Failure.late() from None


class Link:
    """Calls hold the link while they run, so that a link that is replaced stays open for them."""

    def __init__(
        self,
        address: str | Seed,
        credentials: Credentials,
        on_unused: Callable[[Link], None],
        on_late: Callable[[Link], None],
    ) -> None:
        self.address = str(address)
        self.node_id = 0
        self.failed = False
        self.silent = False
        self.silence_seconds = SILENCE_SECONDS
        self.waits: set[_Wait] = set()
        self._credentials = credentials
        self._open_channel: grpc.aio.Channel | None = credentials.dial(address, _OPTIONS)
        self._made_at = time.monotonic()
        self._on_unused = on_unused
        self._on_late = on_late
        self._holders = 1
        # Stands for the present connection, from its check on.
        self._verified: object | None = None

    def hold(self) -> None:
        self._holders += 1

    def release(self) -> None:
        self._holders -= 1
        if self._holders == 0:
            self._verified = None
            self._on_unused(self)

    async def close(self) -> None:
        """Also frees the channel, because no forked child can connect while one exists."""
        channel, self._open_channel, self._verified = self._open_channel, None, None
        if channel is not None:
            await channel.close(None)

    def is_usable(self) -> bool:
        return self._verified is not None and not self.silent and self._is_connected()

    def age(self) -> float:
        return time.monotonic() - self._made_at

    def needs_replacement(self, if_failed: bool) -> bool:
        """Whether a new channel should take its place. That one looks up the name and reads the TLS
        files again, and does not wait for the back-off of gRPC."""
        is_old = self.age() >= _FAILED_LIFE_SECONDS
        return self.silent or (is_old and (not self.is_usable() or (if_failed and self.failed)))

    async def open(self, seconds: float) -> admin_pb2.DescribeClusterResponse:
        """Connects, and returns what the node says of its cluster."""
        self._verified = None
        try:
            return await self.describe(seconds)
        except Failure as failure:
            if failure.reason:
                raise
            # The error of the call tells the cause, such as a wrong certificate.
            raise Failure.not_sent(failure.message.rpartition("last error: ")[2]) from None

    def mark_verified(self, node_id: int) -> Coroutine[Any, Any, None]:
        """Lets calls use the present connection. The result must run, and watches for its end."""
        self.node_id = node_id
        self._verified = connection = object()

        async def watch() -> None:
            with contextlib.suppress(Failure), failures():
                await self._channel.wait_for_state_change(grpc.ChannelConnectivity.READY)
            if self._verified is connection:
                self._verified = None

        return watch()

    def suspect(self) -> None:
        self._on_late(self)

    def mark_silent(self) -> None:
        self.silent = True
        for wait in self.waits:
            wait.abort()

    def waiting(
        self, seconds: float | None, due_seconds: float = 0, patience: Patience | None = None
    ) -> _Wait:
        """For `async with` around a wait for the node. It ends with a Failure after `seconds`, or
        when the node is found silent and `patience` does not stay. The node is probed if it takes
        more than `due_seconds`."""
        return _Wait(self, seconds, due_seconds, patience)

    async def describe(self, seconds: float) -> admin_pb2.DescribeClusterResponse:
        request = admin_pb2.DescribeClusterRequest(no_forward=True)
        return await self._call(DESCRIBE_CLUSTER, request, seconds)

    async def reaches_controller(self, seconds: float) -> bool:
        """A node that is cut off may still name a controller, so the controller must answer."""
        try:
            answer = await self.unary(DESCRIBE_CLUSTER, admin_pb2.DescribeClusterRequest(), seconds)
        except Failure:
            return False
        return answer.HasField("controller_id") and answer.node_id == answer.controller_id

    async def replies(self, seconds: float) -> bool:
        """A refusal too shows that the node is alive."""
        try:
            await self.describe(seconds)
        except Failure as failure:
            return bool(failure.reason)
        return True

    async def unary[Answer: Message](
        self,
        method: Method[Answer],
        request: Message,
        seconds: float,
        stays: bool = False,
        due_seconds: float = 0,
    ) -> Answer:
        """A call that `stays` keeps waiting for a silent node. `due_seconds`: as in `waiting`."""
        self._check_usable()
        if stays:
            with Overdue(self.suspect, due_seconds):
                return await self._call(method, request, seconds)
        async with self.waiting(None, due_seconds):
            return await self._call(method, request, seconds)

    def read_stream[Answer: Message](
        self, method: Method[Answer], request: Message, seconds: float | None = None
    ) -> grpc.aio.UnaryStreamCall[Message, Answer]:
        self._check_usable()
        call = self._channel.unary_stream(method.path, _serialize, method.answer.FromString)
        with sparing_tasks():
            return call(request, timeout=seconds, metadata=self._credentials.headers())

    def exchange_stream[Answer: Message](
        self, method: Method[Answer]
    ) -> grpc.aio.StreamStreamCall[Message, Answer]:
        self._check_usable()
        call = self._channel.stream_stream(method.path, _serialize, method.answer.FromString)
        with sparing_tasks():
            return call(metadata=self._credentials.headers())

    @property
    def _channel(self) -> grpc.aio.Channel:
        if self._open_channel is None:
            raise Failure.lost("the connection was closed")
        return self._open_channel

    def _is_connected(self) -> bool:
        return self._channel.get_state() is grpc.ChannelConnectivity.READY

    def _check_usable(self) -> None:
        if not self.is_usable():
            raise Failure.not_sent(f"the connection to {self.address} was lost")

    async def _call[Answer: Message](
        self, method: Method[Answer], request: Message, seconds: float
    ) -> Answer:
        with failures():
            call = self._channel.unary_unary(method.path, _serialize, method.answer.FromString)
            answer = await call(request, timeout=seconds, metadata=self._credentials.headers())
        if not isinstance(answer, method.answer):
            raise Failure("malformed response", grpc.StatusCode.INTERNAL)
        return answer
