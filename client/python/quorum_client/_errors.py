"""The exceptions of the package, and the failure of a single attempt."""

from collections.abc import Mapping
from typing import Self

import grpc
from google.protobuf.message import DecodeError
from google.rpc import error_details_pb2, status_pb2

from ._v1.key_pb2 import BatchResponse

_DOMAIN = "quorum.v1"
_OTHER_CLUSTER = "INCONSISTENT_CLUSTER_ID"
_CODES = {code.value[0]: code for code in grpc.StatusCode}


class QuorumError(Exception):
    """A call has failed. Each error is a RefusedError or an UnknownOutcomeError.

    Attributes:
        message: The text for people.
        code: The status code of gRPC.
        reason: The reason that a node gave, such as "OFFSET_MISMATCH", or "" if none did.
        metadata: The facts that belong to the reason, such as "log_end" (see error.proto).
    """

    def __init__(
        self,
        message: str,
        code: grpc.StatusCode = grpc.StatusCode.UNKNOWN,
        reason: str = "",
        metadata: Mapping[str, str] | None = None,
    ) -> None:
        super().__init__(message)
        self.message = message
        self.code = code
        self.reason = reason
        self.metadata = dict(metadata or {})

    def __str__(self) -> str:
        return f"{self.reason or self.code.name}: {self.message}"


class RefusedError(QuorumError):
    """The call has changed nothing, and never will. A refused append is not in the log."""


class UnknownOutcomeError(QuorumError):
    """The change may have been made, or may still be made. Read before you try it again."""

    def __str__(self) -> str:
        return f"the outcome is unknown, after {super().__str__()}"


class ConflictError(RefusedError):
    """A condition has refused the write, or another holds the lock. Read, and decide again."""


class FencedError(RefusedError):
    """A newer producer has taken the name, so this one can never append to the partition again."""


class LockLostError(RefusedError):
    """Another may hold the lock now. From `KV.lock`, it means that the function may have run
    without the lock, so check its effects. Unlike other refusals, it does not then mean that
    nothing has changed."""


class MemberReplacedError(RefusedError):
    """A newer copy has joined the group with the same member id, so this one must not return."""


class RecordsGoneError(RefusedError):
    """The log no longer has the records at a reader's position."""


class HandlerError(Exception):
    """The handler of `consume` has raised `__cause__`, so its batch will come again.

    Attributes:
        partition, first_offset, last_offset: The records of the batch.
    """

    def __init__(
        self, message: str, partition: int = 0, first_offset: int = 0, last_offset: int = 0
    ) -> None:
        super().__init__(message)
        self.partition = partition
        self.first_offset = first_offset
        self.last_offset = last_offset


def refused(error: QuorumError) -> RefusedError:
    kinds = {"PRODUCER_FENCED": FencedError, "MEMBER_REPLACED": MemberReplacedError}
    kind = kinds.get(error.reason, RefusedError)
    return kind(error.message, error.code, error.reason, error.metadata)


def conflict(error: QuorumError) -> ConflictError:
    return ConflictError(error.message, error.code, error.reason, error.metadata)


def unknown(error: QuorumError) -> UnknownOutcomeError:
    return UnknownOutcomeError(error.message, error.code, error.reason, error.metadata)


def invalid(text: str) -> RefusedError:
    return RefusedError(text, grpc.StatusCode.INVALID_ARGUMENT, "INVALID_REQUEST")


def unserved(method: str, error: QuorumError) -> RefusedError:
    text = (
        f"{method} is not served ({error.message}); upgrade the nodes before this library, and let "
        "proxies pass the call"
    )
    return RefusedError(text, error.code, error.reason, error.metadata)


def closed(what: str) -> RefusedError:
    return RefusedError(f"the {what} is closed", grpc.StatusCode.CANCELLED)


class Failure(QuorumError):
    """One attempt has failed. Users never see this class, because the outcome of a call depends on
    all its attempts."""

    # False if nothing has left this process.
    sent = True
    # The wait that the node asks for, in seconds.
    retry_delay = 0.0
    # True if the client has left the node, because it ignored a probe.
    node_silent = False

    @classmethod
    def not_sent(cls, message: str) -> Self:
        failure = cls(message, grpc.StatusCode.UNAVAILABLE)
        failure.sent = False
        return failure

    @classmethod
    def lost(cls, message: str) -> Self:
        return cls(message, grpc.StatusCode.UNAVAILABLE)

    @classmethod
    def silent(cls, address: str) -> Self:
        failure = cls.lost(f"the node at {address} is unresponsive")
        failure.node_silent = True
        return failure

    @classmethod
    def late(cls) -> Self:
        return cls("timed out", grpc.StatusCode.DEADLINE_EXCEEDED)

    @classmethod
    def other_cluster(cls, message: str) -> Self:
        """The client itself has found that an address leads to another cluster."""
        failure = cls(message, grpc.StatusCode.FAILED_PRECONDITION, _OTHER_CLUSTER)
        failure.sent = False
        return failure

    @classmethod
    def of_status(cls, status: status_pb2.Status | BatchResponse.Status) -> Self:
        failure = cls(status.message, _CODES.get(status.code, grpc.StatusCode.UNKNOWN))
        for detail in status.details:
            info, retry = error_details_pb2.ErrorInfo(), error_details_pb2.RetryInfo()
            try:
                if detail.Unpack(info) and info.domain == _DOMAIN:
                    failure.reason, failure.metadata = info.reason, dict(info.metadata)
                elif detail.Unpack(retry):
                    failure.retry_delay = retry.retry_delay.seconds + retry.retry_delay.nanos / 1e9
            except DecodeError:
                continue
        return failure

    @classmethod
    def of_call(cls, error: grpc.aio.AioRpcError) -> Self:
        details = dict(iter(error.trailing_metadata() or ())).get("grpc-status-details-bin")
        try:
            status = status_pb2.Status.FromString(details if isinstance(details, bytes) else b"")
        except DecodeError:
            status = status_pb2.Status()
        status.code, status.message = error.code().value[0], error.details() or ""
        return cls.of_status(status)

    def unsent_copy(self) -> Failure:
        """The failure of a connection's check, as that of a call which has waited for it."""
        failure = Failure(self.message, self.code, self.reason, self.metadata)
        failure.sent, failure.retry_delay = False, self.retry_delay
        return failure

    @property
    def is_late(self) -> bool:
        """Whether the time has run out without a word from the node."""
        return self.code is grpc.StatusCode.DEADLINE_EXCEEDED and not self.reason

    @property
    def is_other_cluster(self) -> bool:
        return self.reason == _OTHER_CLUSTER and not self.sent

    @property
    def has_unknown_key(self) -> bool:
        """The issuer may sign tokens with a new key before the nodes have it."""
        cause = self.metadata.get("cause")
        return self.reason == "UNAUTHENTICATED" and cause == "unknown_signing_key"

    @property
    def extends_deadline(self) -> bool:
        """Whether a tail or a watch outlasts this failure for any time."""
        return "stalled" in self.metadata or self.has_unknown_key

    @property
    def proves_refusal(self) -> bool:
        """Whether this attempt of an append is not in the log, and never will be. A status code
        proves nothing, because a proxy may have sent it."""
        return not self.sent or self.metadata.get("outcome") == "refused"
