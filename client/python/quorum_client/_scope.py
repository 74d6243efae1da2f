"""The sends for which one flush answers."""

import contextlib
import logging
from collections.abc import Iterator
from typing import TYPE_CHECKING

from ._errors import QuorumError, UnknownOutcomeError

if TYPE_CHECKING:
    from ._lane import Lane

_LOG = logging.getLogger("quorum_client")


def graver[Error: BaseException](first: Error | None, second: Error) -> Error:
    """A refusal must not hide that another append may be in the log."""
    hides = isinstance(second, UnknownOutcomeError) and not isinstance(first, UnknownOutcomeError)
    return second if first is None or hides else first


@contextlib.contextmanager
def keeping_exception(kind: type[BaseException] | None) -> Iterator[None]:
    """For the flush after a `with` block, which must not replace the block's own exception."""
    try:
        yield
    except QuorumError as error:
        if kind in (None, SystemExit):
            raise
        _LOG.error("a send has failed: %s", error)


class ScopeCore:
    """The sends of a scope, or those that a producer makes itself. It runs in the event loop."""

    def __init__(self) -> None:
        # Nothing clears this, because a second caller's flush would then miss its own failure.
        self.failure: QuorumError | None = None
        # For each lane, the value of `added` after the last send.
        self.ends: dict[Lane, int] = {}
