"""The channel to one address, and the calls that the client makes on it."""

import asyncio
import contextlib
import time
import traceback
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Generic, TypeVar

import grpc
from google.protobuf.message import Message

from ._credentials import Credentials
from ._errors import Failure
from ._v1 import admin_pb2, lead_pb2, log_pb2
from ._version import __version__

Answer = TypeVar("Answer", bound=Message)

_CONNECT_SECONDS = 1.0
# A channel that has failed is replaced at this age, which bounds the rate of handshakes.
_FAILED_LIFE_SECONDS = 0.5
_OPTIONS: list[tuple[str, int | str]] = [
    ("grpc.max_receive_message_length", 16 << 20),
    # A node accepts one ping per 4 s.
    ("grpc.keepalive_time_ms", 15_000),
    ("grpc.keepalive_timeout_ms", 5_000),
    ("grpc.http2.ping_timeout_ms", 5_000),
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
class Method(Generic[Answer]):
    path: str
    answer: type[Answer]


_ADMIN, _LOG = "/quorum.v1.AdminService/", "/quorum.v1.LogService/"
CREATE_TOPIC = Method(_ADMIN + "CreateTopic", admin_pb2.CreateTopicResponse)
DELETE_TOPIC = Method(_ADMIN + "DeleteTopic", admin_pb2.DeleteTopicResponse)
DESCRIBE_CLUSTER = Method(_ADMIN + "DescribeCluster", admin_pb2.DescribeClusterResponse)
DESCRIBE_TOPIC = Method(_ADMIN + "DescribeTopic", admin_pb2.DescribeTopicResponse)
APPEND_BATCH = Method(_LOG + "AppendBatch", log_pb2.AppendBatchResponse)
APPEND_STREAM = Method(_LOG + "AppendStream", log_pb2.AppendBatchResponse)
INIT_PRODUCER = Method(_LOG + "InitProducer", log_pb2.InitProducerResponse)
LIST_OFFSETS = Method(_LOG + "ListOffsets", log_pb2.ListOffsetsResponse)
TAIL = Method(_LOG + "Tail", log_pb2.TailResponse)
TAIL_MANY = Method(_LOG + "TailMany", log_pb2.TailManyResponse)
_LEAD = "/quorum.v1.LeadService/"
LEAD = Method(_LEAD + "Lead", lead_pb2.LeadResponse)
DESCRIBE_OWNERS = Method(_LEAD + "DescribeOwners", lead_pb2.DescribeOwnersResponse)
WATCH_OWNERS = Method(_LEAD + "WatchOwners", lead_pb2.WatchOwnersResponse)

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
        raise Failure("no answer came in time", grpc.StatusCode.DEADLINE_EXCEEDED) from None
    except (asyncio.InvalidStateError, grpc.aio.UsageError):
        raise Failure.lost("the connection has ended") from None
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


class Link:
    """Calls hold the link while they run, so that a link that is replaced stays open for them."""

    def __init__(
        self, address: str, credentials: Credentials, on_unused: Callable[["Link"], None]
    ) -> None:
        self.address = address
        self.blamed = False
        # False after the node has answered that it is too old for AppendStream.
        self.has_append_stream = True
        self._credentials = credentials
        self._channel = credentials.dial(address, _OPTIONS)
        self._made_at = time.monotonic()
        self._on_unused = on_unused
        self._holders = 1

    def hold(self) -> None:
        self._holders += 1

    def release(self) -> None:
        self._holders -= 1
        if self._holders == 0:
            self._on_unused(self)

    async def close(self) -> None:
        await self._channel.close(None)

    def is_ready(self) -> bool:
        return self._channel.get_state() is grpc.ChannelConnectivity.READY

    def is_spent(self) -> bool:
        """Whether a new channel should take its place. That one looks up the name and reads the TLS
        files again, and does not wait for the back-off of gRPC."""
        if time.monotonic() - self._made_at < _FAILED_LIFE_SECONDS:
            return False
        connecting = self._channel.get_state() is grpc.ChannelConnectivity.CONNECTING
        return not connecting and (self.blamed or not self.is_ready())

    async def connect(self) -> None:
        try:
            with failures():
                async with asyncio.timeout(_CONNECT_SECONDS):
                    while (state := self._channel.get_state(True)).name in ("IDLE", "CONNECTING"):
                        await self._channel.wait_for_state_change(state)
                    if state is not grpc.ChannelConnectivity.READY:
                        # Only the error of a call tells the cause, such as a wrong certificate.
                        await self.unary(DESCRIBE_CLUSTER, admin_pb2.DescribeClusterRequest(), 1)
        except Failure as failure:
            cause = failure.message.rpartition("last error: ")[2]
            raise Failure.not_sent(f"{self.address} ({cause})") from None

    async def unary(self, method: Method[Answer], request: Message, seconds: float) -> Answer:
        with failures():
            call = self._channel.unary_unary(method.path, _serialize, method.answer.FromString)
            answer = await call(request, timeout=seconds, metadata=self._credentials.headers())
        if not isinstance(answer, method.answer):
            raise Failure("the answer is malformed", grpc.StatusCode.INTERNAL)
        return answer

    def read_stream(
        self, method: Method[Answer], request: Message
    ) -> "grpc.aio.UnaryStreamCall[Message, Answer]":
        call = self._channel.unary_stream(method.path, _serialize, method.answer.FromString)
        return call(request, metadata=self._credentials.headers())

    def exchange_stream(
        self, method: Method[Answer]
    ) -> "grpc.aio.StreamStreamCall[Message, Answer]":
        call = self._channel.stream_stream(method.path, _serialize, method.answer.FromString)
        return call(metadata=self._credentials.headers())
