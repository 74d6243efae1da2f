"""A consumer's stream: it asks for leases, and resumes at another node after each failure."""

import asyncio
import copy
import itertools
import time
from typing import Protocol

import grpc

from ._attempts import ENDLESS_SECONDS, Attempts, Kind
from ._duplex import Duplex
from ._errors import Failure, unserved
from ._link import CONSUME, Link
from ._nodes import Nodes
from ._patience import Patience
from ._v1.log_pb2 import ConsumeRequest, ConsumeResponse

_TIMEOUT_SECONDS = 10.0
_SILENCE_SECONDS_MAX = 3.0
_BEAT_SECONDS_MAX = 1.0
_SILENT_STREAMS_MAX = 3


class Listener(Protocol):
    def fill(self, request: ConsumeRequest, is_first: bool) -> None: ...
    def on_response(self, response: ConsumeResponse, lease_end: float | None) -> None: ...
    def on_disconnected(self) -> None: ...


class ConsumeSession:
    def __init__(
        self, nodes: Nodes, listener: Listener, first: ConsumeRequest, timeout: float
    ) -> None:
        self._nodes = nodes
        self._listener = listener
        # The first request of the next stream, with the last resume token.
        self._first = first
        # Only the first lease has a time limit.
        self._attempts = Attempts(Kind.READ, timeout)
        self._was_leased = False
        # The group's `lead.timeout.ms`, in seconds.
        self.timeout = _TIMEOUT_SECONDS
        # The reason why the member gets no lease now.
        self.stall: str | None = "no answer"
        self._stream: Duplex[ConsumeResponse] | None = None
        # To close a stream starts the member's grace, so silent ones stay open until a newer one
        # has a lease.
        self._silent: list[Duplex[ConsumeResponse]] = []
        # Outlasts the streams, because each may fall silent behind the same large batch.
        self._patience = Patience()
        self._numbers = itertools.count(1)
        # The times at which the present stream has sent its unanswered numbers.
        self._sent_at: dict[int, float] = {}
        self._heart: asyncio.TimerHandle | None = None
        self._is_leased = self._is_due = self._has_sent_leave = False

    def is_connected(self) -> bool:
        return self._stream is not None

    def send_soon(self) -> None:
        """Sends one request for all that this turn of the event loop has gathered."""
        if not self._is_due:
            self._is_due = True
            asyncio.get_running_loop().call_soon(lambda: self._send(ConsumeRequest()))

    async def run(self) -> None:
        """Returns after the member has left, or raises an error that lasts."""
        try:
            while True:
                try:
                    with self._nodes.using(await self._nodes.acquire(self._attempts.left())) as to:
                        return await self._serve(to)
                except Failure as failure:
                    await self._pause(failure)
        finally:
            self._close_silent(keep=0)

    async def _pause(self, failure: Failure) -> None:
        if failure.code is grpc.StatusCode.UNIMPLEMENTED:
            raise unserved("LogService.Consume", failure) from None
        if failure.code is grpc.StatusCode.RESOURCE_EXHAUSTED and not failure.reason:
            failure = Failure.lost(str(failure))
        self.stall = str(failure)
        self._listener.on_disconnected()
        seconds = min(self._nodes.delay(self._attempts, failure), self.timeout / 20)
        await asyncio.sleep(max(seconds, failure.retry_delay))

    async def _serve(self, link: Link) -> None:
        self._close_silent(keep=_SILENT_STREAMS_MAX)
        stream = self._stream = Duplex(link, CONSUME)
        stream.patience, self._sent_at, self._is_leased = self._patience, {}, False
        try:
            self._first.cluster_id = self._nodes.cluster_id
            self._beat(copy.copy(self._first))
            while response := await stream.receive(self._silence(), self._interval()):
                self._accept(response)
            if not self._has_sent_leave and not self._first.until_end:
                raise Failure.lost("the stream ended too early")
        except Failure as failure:
            # Until the first lease, the caller's timeout must end each wait.
            if (self._was_leased and failure.node_silent) or (self._is_leased and failure.is_late):
                self._patience.note_move()
            raise
        finally:
            self._stream = None
            self._silent.append(stream)
            if not self._first.resume_token:
                # Its late join would be that of another instance, and would replace this member.
                self._close_silent(keep=0)
            if self._heart is not None:
                self._heart.cancel()

    def _accept(self, response: ConsumeResponse) -> None:
        self._first.resume_token = response.resume_token or self._first.resume_token
        if (timeout := response.timeout.ToNanoseconds() / 1e9) > 0 and timeout != self.timeout:
            self.timeout = timeout
            self._beat(ConsumeRequest())
        lease_end, answered = None, response.lease.number
        if answered in self._sent_at:
            lease_end = self._sent_at[answered] + response.lease.valid_for.ToNanoseconds() / 1e9
            self._sent_at = {one: at for one, at in self._sent_at.items() if one > answered}
            self._attempts, self.stall = Attempts(Kind.READ, ENDLESS_SECONDS, worked=True), None
            if not self._is_leased:
                self._is_leased = self._was_leased = True
                self._close_silent(keep=0)
                self.send_soon()
            elif not response.batches:
                self._patience.note_message(behind=False)
        self._listener.on_response(response, lease_end)

    def _beat(self, request: ConsumeRequest) -> None:
        request.number = next(self._numbers)
        self._sent_at[request.number] = time.monotonic()
        self._send(request)
        if self._heart is not None:
            self._heart.cancel()
        loop = asyncio.get_running_loop()
        self._heart = loop.call_later(self._interval(), lambda: self._beat(ConsumeRequest()))

    def _send(self, request: ConsumeRequest) -> None:
        """Between two streams, the answers wait for the next first request."""
        self._is_due = False
        if self._stream is not None:
            self._listener.fill(request, is_first=bool(request.topic))
            request.leased, self._has_sent_leave = self._is_leased, request.leave
            self._stream.send(request)

    def _interval(self) -> float:
        return min(_BEAT_SECONDS_MAX, self.timeout / 10)

    def _silence(self) -> float:
        return min(_SILENCE_SECONDS_MAX, self.timeout / 3, self._attempts.left())

    def _close_silent(self, keep: int) -> None:
        for stream in list(self._silent):
            if len(self._silent) > keep or not stream.is_open():
                self._silent.remove(stream)
                stream.close()
