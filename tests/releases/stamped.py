"""Appends with a producer's stamp, which quorumctl cannot repeat.

`generated_stubs.make` must have run before.
"""

import dataclasses
import pathlib
from typing import Any

import grpc
from local_cluster import wait_until
from mixed_cluster import BOOTSTRAP

# After these errors, the same call may succeed a moment later. gRPC answers CANCELLED to a call
# that reaches a server in the last moment of its stop.
PASSING = (
    grpc.StatusCode.CANCELLED,
    grpc.StatusCode.UNAVAILABLE,
    grpc.StatusCode.DEADLINE_EXCEEDED,
    grpc.StatusCode.RESOURCE_EXHAUSTED,
)
OPTIONS = [
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.lb_policy_name", "round_robin"),
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 200),
]
_CHANNELS: list[grpc.Channel] = []


def connect(addresses: str = BOOTSTRAP, credentials: grpc.ChannelCredentials | None = None) -> Any:
    from quorum.v1 import log_pb2_grpc

    return log_pb2_grpc.LogServiceStub(open_channel(addresses, credentials))


def open_channel(addresses: str = BOOTSTRAP,
                 credentials: grpc.ChannelCredentials | None = None) -> grpc.Channel:
    target = f"ipv4:{addresses}"
    if credentials is None:
        channel = grpc.insecure_channel(target, OPTIONS)
    else:
        options = [*OPTIONS, ("grpc.ssl_target_name_override", "quorum")]
        channel = grpc.secure_channel(target, credentials, options)
    _CHANNELS.append(channel)
    return channel


def certificate_of(folder: pathlib.Path) -> grpc.ChannelCredentials:
    return grpc.ssl_channel_credentials(
        *((folder / name).read_bytes() for name in ("ca.crt", "tls.key", "tls.crt")))


def disconnect() -> None:
    """Closes all channels, which would otherwise call the next test's nodes."""
    while _CHANNELS:
        _CHANNELS.pop().close()


def answer_of(method: Any, request: Any) -> Any:
    """Sends a request until it is answered or fails permanently."""
    def answered() -> list[Any]:
        try:
            return [method(request, timeout=5)]
        except grpc.RpcError as error:
            if error.code() not in PASSING:
                raise
            return []

    return wait_until(f"an answer to {request}", answered)[0]


def reason_of(error: grpc.RpcError) -> str:
    return str(info_of(error).reason or error.code().name)


def info_of(error: grpc.RpcError) -> Any:
    """The ErrorInfo, which is empty if gRPC has made the error."""
    from google.rpc import error_details_pb2, status_pb2

    status = status_pb2.Status.FromString(
        dict(error.trailing_metadata() or ()).get("grpc-status-details-bin", b"")
    )
    info = error_details_pb2.ErrorInfo()
    for detail in status.details:
        if detail.Unpack(info):
            break
    return info


@dataclasses.dataclass(frozen=True)
class Stamp:
    """The place and the stamp of a producer's next record."""

    topic: str
    partition: int
    producer_id: int
    producer_epoch: int
    base_sequence: int = 0

    @staticmethod
    def first(log: Any, topic: str, partition: int, name: str = "") -> Stamp:
        from quorum.v1 import log_pb2

        place = {"topic": topic, "partition": partition} if name else {}
        given = answer_of(log.InitProducer, log_pb2.InitProducerRequest(name=name, **place))
        return Stamp(topic, partition, given.producer_id, given.producer_epoch)

    def next(self) -> Stamp:
        return dataclasses.replace(self, base_sequence=self.base_sequence + 1)

    def append(self, log: Any, value: bytes, key: bytes | None = None) -> Any:
        from quorum.v1 import log_pb2

        stamp = dataclasses.asdict(self)
        request = log_pb2.AppendRequest(
            topic=stamp.pop("topic"), partition=stamp.pop("partition"), producer=stamp,
            records=[{"key": key, "value": value}],
        )
        return answer_of(log.Append, request)
