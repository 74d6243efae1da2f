"""Keeps a slow transfer from starting over (docs/client-contract.md, "Slow links").

gRPC shows a message only when it is complete, and the reply to a probe queues behind the data. So
a node behind a saturated link looks like a frozen one. A transfer therefore leaves a silent node
only once. After that it stays, and gRPC's keepalive ends it if that node is frozen too.
"""

from ._errors import Failure
from ._v1.log_pb2 import TailResponse

# The longest wait for one message of a transfer.
_TRANSFER_SECONDS = 120.0
# A larger request is a transfer.
REQUEST_BYTES_SMALL = 64 << 10


class Patience:
    """Lasts for all attempts of a call, or until a stream has caught up."""

    def __init__(self) -> None:
        # True while much data is known to be on its way.
        self.transfer = False
        self._moves = 0

    @property
    def stays(self) -> bool:
        """Whether to keep waiting for a silent node. A wait that is no known transfer may still
        have a large response, or share the link with many others, so its moves end too."""
        return self._moves >= (1 if self.transfer else 2)

    def seconds(self, usual: float) -> float:
        return max(usual, _TRANSFER_SECONDS) if self.transfer or self.stays else usual

    def note_failure(self, failure: Failure) -> None:
        self._moves += failure.node_silent

    def note_move(self) -> None:
        self._moves += 1

    def note_message(self, behind: bool) -> None:
        self.transfer = behind
        if not behind:
            self._moves = 0


def is_behind(message: TailResponse) -> bool:
    """Whether the node has more to send at once."""
    if message.progress.HasField("stalled"):
        return False
    # The end of a snapshot does not tell the length of the log.
    if message.resume_token or message.HasField("reset") or message.HasField("snapshot_end"):
        return True
    part = message.records if message.HasField("records") else message.progress
    return part.next_offset < part.high_watermark
