"""Decides whether a failed attempt is repeated, and what a call's attempts prove together."""

import enum
import random
import time
from collections.abc import Callable

import grpc

from ._errors import Failure, QuorumError, refused, unknown
from ._patience import Patience

# The time for which a call waits for one node before it asks another one.
ATTEMPT_SECONDS = 5.0
ENDLESS_SECONDS = 1e9
# A node waits at most 30 s for anything.
_ATTEMPT_SECONDS_MAX = 35.0
_BACKOFF_FIRST = 0.02
_BACKOFF_MAX = 1.0


class Kind(enum.Enum):
    # The call changes nothing.
    READ = enum.auto()
    # The call is repeated only if it has certainly changed nothing.
    CHANGE = enum.auto()
    # The call may arrive twice, such as an append with a producer's stamp.
    IDEMPOTENT = enum.auto()


# docs/client-contract.md, "Retries", has this table. Proxies end streams with any of these codes.
_LOST = {
    grpc.StatusCode.UNAVAILABLE,
    grpc.StatusCode.DEADLINE_EXCEEDED,
    grpc.StatusCode.CANCELLED,
    grpc.StatusCode.INTERNAL,
    grpc.StatusCode.UNKNOWN,
}
_RETRY_LATER = {"THROTTLED", "STORAGE_FULL", "CREDENTIAL_EXPIRED"}
_RETRY_ELSEWHERE = {
    "NOT_LEADER",
    "LEADER_NOT_AVAILABLE",
    "SHUTTING_DOWN",
    "REPLICA_BEHIND",
    "STORAGE_FAILED",
    "WRONG_PORT",
    "MEMBER_EXPIRED",
    "INCONSISTENT_CLUSTER_ID",
}
_INDETERMINATE = {"REQUEST_TIMED_OUT", "COMMIT_UNKNOWN", "INTERNAL"}
_RETRYABLE = _RETRY_LATER | _RETRY_ELSEWHERE | _INDETERMINATE


def is_retryable(error: QuorumError) -> bool:
    """Whether the error may disappear later, or at another node."""
    return error.reason in _RETRYABLE if error.reason else error.code in _LOST


def is_node_failure(failure: Failure) -> bool:
    """Whether another node may do better."""
    return is_retryable(failure) and failure.reason not in _RETRY_LATER


def send_seconds_min(timeout: float) -> float:
    """A change is not sent with less time left. Its answer would probably come too late, and its
    outcome would be unknown instead of a certain refusal."""
    return min(0.2, timeout / 2)


class Attempts:
    """The attempts of one call."""

    def __init__(
        self,
        kind: Kind,
        timeout: float,
        deadline: float | None = None,
        clock: Callable[[], float] = time.monotonic,
        worked: bool = False,
        large_response: bool = False,
        first_seconds_max: float = ENDLESS_SECONDS,
    ) -> None:
        """`large_response`: an attempt that times out may have been a transfer."""
        self._kind = kind
        self._large_response = large_response
        self._clock = clock
        self._deadline = clock() + timeout if deadline is None else deadline
        self._margin = 0 if kind is Kind.READ else send_seconds_min(timeout)
        self._backoff = _BACKOFF_FIRST
        usual = _ATTEMPT_SECONDS_MAX if kind is Kind.CHANGE else ATTEMPT_SECONDS
        self._attempt_seconds = min(usual, first_seconds_max)
        self._tried_new_token = False
        self._indeterminate = False
        self._last_node_error: Failure | None = None
        self._short_seconds: float | None = None
        # True if the stream, or the member, behind the call has worked before.
        self.worked = worked
        self.may_repeat = kind is not Kind.CHANGE
        # The node that probably leads the call's key, or 0 (_key_leaders.py).
        self.hint = 0
        # True if an attempt may share a Batch with other calls (_batcher.py).
        self.may_share = False
        # The time for which a node may hold an attempt on purpose, so that it is not late.
        self.due_seconds = 0.0
        self.patience = Patience()
        self.failures = 0
        self.last_failure: Failure | None = None
        # True while an attempt is on its way.
        self.sending = False

    def restart(self, timeout: float) -> None:
        self._deadline = self._clock() + timeout

    def left(self) -> float:
        return self._deadline - self._clock()

    def left_to_send(self) -> float:
        return self.left() - self._margin

    def shorten(self, seconds: float) -> None:
        """Gives the next attempt less time."""
        self._short_seconds = seconds

    def drop_hint(self) -> None:
        self.hint, self._short_seconds = 0, None

    @property
    def shortened(self) -> bool:
        return self._short_seconds is not None

    @property
    def in_doubt(self) -> bool:
        """Whether an earlier attempt has an unknown outcome."""
        return self._indeterminate

    def attempt_seconds(self) -> float:
        """The time that a node gets for the next attempt."""
        return max(0.0, min(self._short_seconds or self._attempt_seconds, self.left()))

    def wait_seconds(self) -> float:
        """The time that the client waits for it, which includes that of a transfer."""
        return max(0.0, min(self.patience.seconds(self.attempt_seconds()), self.left()))

    def note(self, failure: Failure) -> None:
        """Counts a failed attempt, without judging whether another may follow."""
        self.sending = False
        self.failures += 1
        self.last_failure = failure
        self._indeterminate |= not self._proves_no_change(failure)
        if failure.reason:
            self._last_node_error = failure
        if failure.code is grpc.StatusCode.DEADLINE_EXCEEDED and not self.shortened:
            # A cluster that is merely slow must get the time to answer.
            self._attempt_seconds = min(2 * self._attempt_seconds, _ATTEMPT_SECONDS_MAX)
            self.patience.transfer |= self._large_response and not failure.reason
        self.patience.note_failure(failure)
        self._short_seconds = None

    def after(self, failure: Failure, renew_token: Callable[[], bool]) -> float:
        """Returns the wait before the next attempt, or raises the outcome of the call."""
        self.note(failure)
        again = is_retryable(failure) and (self.may_repeat or not self._indeterminate)
        if failure.is_other_cluster:
            again = False
        elif failure.reason == "PARTITION_CREATING":
            again = self._kind is Kind.CHANGE
        elif failure.reason == "CREDENTIAL_EXPIRED" or (failure.has_unknown_key and self.worked):
            renew_token()
            again = True
        elif failure.reason == "UNAUTHENTICATED" and not self._tried_new_token:
            again = self._tried_new_token = renew_token()
        left = self.left_to_send()
        if not again or left <= max(0.005, failure.retry_delay):
            # "No node could be reached" would hide the reason that a node has given before.
            cause = failure if failure.sent else self._last_node_error or failure
            raise self.outcome(cause) from None
        backoff = random.uniform(self._backoff / 2, self._backoff)
        self._backoff = min(2 * self._backoff, _BACKOFF_MAX)
        return max(min(backoff, left / 2), failure.retry_delay)

    def outcome(self, cause: QuorumError) -> QuorumError:
        """The error of the call if it ends now. One attempt without a proof makes it unknown."""
        indeterminate = self._kind is not Kind.READ and (self._indeterminate or self.sending)
        return unknown(cause) if indeterminate else refused(cause)

    def _proves_no_change(self, failure: Failure) -> bool:
        if self._kind is Kind.CHANGE and failure.reason and failure.sent:
            return failure.reason not in _INDETERMINATE
        return failure.proves_refusal
