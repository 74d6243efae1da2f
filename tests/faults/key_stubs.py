"""Bare stubs of KeyService and CommitService for each node, and the details of their errors."""

import contextlib
from collections.abc import Sequence
from typing import Any

import grpc
from network import Cluster, TlsCluster
from secure_cluster import tls_channel

# Compactions follow each other closely.
SMALL_SEGMENTS = {"cleanup.policy": "compact", "segment.bytes": "4096"}
# The codes with which a fault may end a call. A stopping node cancels it.
OUTAGES = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED,
           grpc.StatusCode.CANCELLED)


class KeyStubs(contextlib.ExitStack):
    def __init__(self, cluster: Cluster, topic: str, tls_dir: str | None = None) -> None:
        """With TLS, the default caller is the administrator."""
        from quorum.v1 import commit_pb2_grpc, key_pb2_grpc

        super().__init__()
        self.cluster, self._topic = cluster, topic
        # By default, gRPC would avoid a restarted node for up to two minutes.
        options = [("grpc.use_local_subchannel_pool", 1), ("grpc.max_reconnect_backoff_ms", 500)]

        def dial(address: str) -> grpc.Channel:
            if not isinstance(cluster, TlsCluster):
                return grpc.insecure_channel(address, options)
            own = cluster.admin_dir if tls_dir is None else tls_dir
            return tls_channel(address, cluster.trusted, own, options=options)

        self.channels = channels = {node: self.enter_context(dial(address))
                                    for node, address in cluster.addresses.items()}
        self._stubs = {node: key_pb2_grpc.KeyServiceStub(one) for node, one in channels.items()}
        self.commits = {node: commit_pb2_grpc.CommitServiceStub(one).Commit
                        for node, one in channels.items()}

    def call(self, node: int, method: str, seconds: float | None,
             metadata: Sequence[tuple[str, str]] = (), **fields: Any) -> Any:
        """Makes one attempt."""
        from quorum.v1 import key_pb2

        kind = getattr(key_pb2, "GetKeyRequest" if method == "Get" else f"{method}Request")
        request = kind(topic=self._topic, **fields)
        return getattr(self._stubs[node], method)(request, seconds, metadata)


def _detail(error: grpc.RpcError, message: Any) -> Any:
    """Fills the message from the error's details. It stays empty if they lack one."""
    from google.rpc import status_pb2

    status = dict(error.trailing_metadata() or ()).get("grpc-status-details-bin", b"")
    for detail in status_pb2.Status.FromString(status).details:
        detail.Unpack(message)
    return message


def info_of(error: grpc.RpcError) -> Any:
    from google.rpc import error_details_pb2

    return _detail(error, error_details_pb2.ErrorInfo())


def entry_of(error: grpc.RpcError) -> Any:
    from quorum.v1 import key_pb2

    return _detail(error, key_pb2.KeyEntry())
