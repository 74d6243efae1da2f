"""Mirrors keys through failovers (docs/keys.md, "Watch")."""

import asyncio
import contextlib
import copy
from collections.abc import Iterator, Mapping

import grpc

from ._attempts import ENDLESS_SECONDS, Attempts, Kind
from ._duplex import Duplex
from ._errors import Failure, RefusedError
from ._fork import check_process
from ._kv_values import Changes
from ._link import WATCH
from ._nodes import Nodes
from ._patience import Patience
from ._rows import row_bytes
from ._tasks import spawn
from ._v1.key_pb2 import WatchRequest, WatchResponse
from ._values import Data, to_bytes

_HEARTBEAT_SECONDS = 1
# A stream counts as dead after this time without a message. The time doubles until a stream is
# synced, because the node or the link may be merely slow.
_SILENCE_SECONDS = 3.0


class _Mirror(Mapping[bytes, bytes]):
    """The rows that the user sees. Messages gather aside, so that a reload never shows."""

    def __init__(self, bytes_max: int) -> None:
        self._bytes_max = bytes_max
        self._rows: dict[bytes, bytes] = {}
        # The difference to the rows. None is a deletion.
        self.pending: dict[bytes, bytes | None] = {}
        # The size of the rows after `publish`.
        self._bytes = 0

    def __getitem__(self, key: Data) -> bytes:
        return self._rows[to_bytes("key", key)]

    def __iter__(self) -> Iterator[bytes]:
        return iter(self._rows)

    def __len__(self) -> int:
        return len(self._rows)

    def __repr__(self) -> str:
        return repr(self._rows)

    def gather(self, message: WatchResponse) -> None:
        if message.reset:
            self.pending, self._bytes = dict.fromkeys(self._rows), 0
        for entry in message.entries:
            key, value = entry.binary_key, None if entry.deleted else entry.binary_value
            shown = self._rows.get(key)
            self._bytes += row_bytes(key, value) - row_bytes(key, self.pending.pop(key, shown))
            if value != shown:
                self.pending[key] = value
        if self._bytes > self._bytes_max:
            raise RefusedError(
                f"the watched keys need more than {self._bytes_max} bytes; raise bytes_max, or "
                "watch a longer prefix",
                grpc.StatusCode.RESOURCE_EXHAUSTED,
            )

    def publish(self) -> Changes:
        pending, self.pending = self.pending, {}
        for key, value in pending.items():
            if value is None:
                del self._rows[key]
            else:
                self._rows[key] = value
        return Changes(self, sorted(pending))


class WatchCore:
    """A task reads one step ahead, so that a cancelled wait loses nothing."""

    def __init__(self, nodes: Nodes, request: WatchRequest, timeout: float, bytes_max: int) -> None:
        self._nodes = nodes
        self._request = request
        request.binary = True
        request.progress_interval.seconds = _HEARTBEAT_SECONDS
        self._timeout = timeout
        self._mirror = _Mirror(bytes_max)
        self._patience = Patience()
        self._silence_seconds = _SILENCE_SECONDS
        self._attempts = Attempts(Kind.READ, timeout)
        self._task: asyncio.Task[None] | None = None
        self._ready = asyncio.Event()
        self._taken = asyncio.Event()
        self._stopped = False
        self._error: Exception | None = None

    async def next(self, seconds: float | None = None) -> Changes | None:
        """Returns None after so many seconds, or if the watch is closed."""
        check_process()
        if self._task is None and not self._stopped:
            self._task = spawn(self._run())
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                while not self._ready.is_set():
                    await self._ready.wait()
        if self._error is not None:
            raise copy.copy(self._error)
        if self._stopped or not self._ready.is_set():
            return None
        self._ready.clear()
        self._taken.set()
        return self._mirror.publish()

    def stop(self, error: Exception | None = None) -> list[asyncio.Task[None]]:
        """Returns the task that is about to end."""
        if not self._stopped:
            self._stopped, self._error = True, error
            self._ready.set()
        return [self._task] if self._task is not None and self._task.cancel() else []

    async def _run(self) -> None:
        self._attempts.restart(self._timeout)
        try:
            while True:
                try:
                    await self._follow_one_stream()
                except Failure as failure:
                    self._patience.note_failure(failure)
                    if failure.is_late:
                        self._silence_seconds *= 2
                    await self._nodes.pause(self._attempts, failure)
        except Exception as error:
            self.stop(error)

    async def _follow_one_stream(self) -> None:
        with self._nodes.using(await self._nodes.acquire(self._attempts.left())) as link:
            self._request.cluster_id = self._nodes.cluster_id
            with contextlib.closing(Duplex(link, WATCH, self._request)) as stream:
                stream.patience = self._patience
                synced, due = False, 0
                while message := await stream.receive(self._seconds_to_wait(), due):
                    synced = message.synced or (synced and not message.reset)
                    due = _HEARTBEAT_SECONDS
                    await self._accept(message, synced)
            raise Failure.lost("the stream ended too early")

    def _seconds_to_wait(self) -> float:
        return min(self._silence_seconds, self._attempts.left())

    async def _accept(self, message: WatchResponse, synced: bool) -> None:
        self._mirror.gather(message)
        self._request.resume_token = message.resume_token
        self._patience.note_message(behind=not synced)
        is_first = not self._attempts.worked
        if message.synced:
            # The timeout limits only the wait for the first state.
            self._attempts = Attempts(Kind.READ, ENDLESS_SECONDS, worked=True)
            self._silence_seconds = _SILENCE_SECONDS
        elif is_first and message.entries:
            self._attempts.restart(self._timeout)
        elif self._attempts.left() <= 0:
            raise Failure.late()
        if synced and (is_first or self._mirror.pending):
            self._taken.clear()
            self._ready.set()
            await self._taken.wait()
