"""A member's Lead stream: it joins, sends heartbeats, and joins again after each failure."""

import asyncio
import collections
import itertools
import time
from typing import Protocol

import grpc

from ._attempts import ATTEMPT_SECONDS, ENDLESS_SECONDS, Attempts, Kind
from ._duplex import Duplex
from ._errors import Failure
from ._link import LEAD, Link
from ._nodes import Nodes
from ._tasks import spawn
from ._v1.lead_pb2 import LeadRequest, LeadResponse

# The lease ends this early, for clocks that run at different rates.
_LEASE_SHARE = 0.9
_SILENT_STREAMS_MAX = 3


class Listener(Protocol):
    def join_request(self) -> LeadRequest.Join: ...
    def on_message(self, message: LeadResponse) -> None: ...
    def on_lease(self, until: float) -> None: ...
    def on_disconnected(self) -> None: ...
    def has_left(self) -> bool: ...


class Session:
    def __init__(self, nodes: Nodes, listener: Listener, timeout: float) -> None:
        self._nodes = nodes
        self._listener = listener
        # Only the first join has a time limit.
        self._attempts = Attempts(Kind.READ, timeout)
        self._join_seconds = ATTEMPT_SECONDS
        # A third of the group's timeout; 0 before the first `joined`.
        self._silence_seconds = 0.0
        self._no_forward_until = 0.0
        self._joined: Duplex[LeadResponse] | None = None
        # The newest is last. To close a stream tells the coordinator that the member has ended, so
        # silent ones stay open until a newer one has joined.
        self._streams: collections.deque[Duplex[LeadResponse]] = collections.deque()
        self._numbers = itertools.count(1)
        # The reason why the member gets no lease now.
        self.stall: str | None = "no answer"
        # From the last `alive` of the present stream.
        self.unowned: LeadResponse.Unowned | None = None

    def is_joined(self) -> bool:
        return self._joined is not None

    def send(self, request: LeadRequest) -> bool:
        """Returns False between two streams."""
        if self._joined is not None:
            self._joined.send(request)
        return self._joined is not None

    def close(self) -> None:
        self._close_streams(keep=0)

    async def run(self) -> None:
        """Returns after the member has left, or raises an error that lasts."""
        while True:
            try:
                with self._nodes.using(await self._nodes.acquire(self._attempts.left())) as link:
                    await self._attempt(link)
                if self._listener.has_left():
                    return
                raise Failure.lost("the coordinator closed the stream")
            except Failure as failure:
                if failure.reason == "MEMBER_EXPIRED":
                    # The late join of a silent stream may have won, and that stream is closed now.
                    # The member must be back within the grace, so the back-off begins again.
                    self._attempts = Attempts(Kind.READ, self._attempts.left(), worked=True)
                if failure.code is grpc.StatusCode.RESOURCE_EXHAUSTED and not failure.reason:
                    failure = Failure.lost(str(failure))
                self.stall = str(failure)
                self._listener.on_disconnected()
                await self._nodes.pause(self._attempts, failure)

    async def _attempt(self, link: Link) -> None:
        """After a silent stream, some node may be cut off from its peers. That node answers probes,
        but would hold the join while the lease runs out. With `no_forward` it refuses at once, and
        only a node that names a leader gets to relay the join."""
        no_forward = time.monotonic() < self._no_forward_until
        try:
            try:
                stream, first = await self._join(link, no_forward)
            except Failure as failure:
                if not no_forward or failure.reason != "NOT_LEADER":
                    raise
                stream, first = await self._join(link, no_forward=False)
            await self._serve(stream, first)
        except Failure as failure:
            if link.silent or failure.code is grpc.StatusCode.DEADLINE_EXCEEDED:
                self._no_forward_until = time.monotonic() + self._silence_seconds
            raise

    def _close_streams(self, keep: int) -> None:
        for stream in list(self._streams):
            if len(self._streams) > keep or not stream.is_open():
                self._streams.remove(stream)
                stream.close()

    async def _join(
        self, link: Link, no_forward: bool
    ) -> tuple[Duplex[LeadResponse], LeadResponse]:
        self._close_streams(keep=_SILENT_STREAMS_MAX)
        self._streams.append(stream := Duplex(link, LEAD))
        join = self._listener.join_request()
        join.cluster_id, join.no_forward = self._nodes.cluster_id, no_forward
        stream.send(LeadRequest(join=join))
        try:
            answer = await stream.receive(min(self._join_seconds, self._attempts.left()))
        except Failure as failure:
            if failure.code is grpc.StatusCode.DEADLINE_EXCEEDED:
                # A coordinator that is merely slow must get the time to check the claims.
                self._join_seconds = min(2 * self._join_seconds, 4 * ATTEMPT_SECONDS)
            raise
        if answer is None or not answer.HasField("joined"):
            raise Failure.lost("the stream did not begin with `joined`")
        self._close_streams(keep=1)
        self._attempts.restart(ENDLESS_SECONDS)
        self._attempts.worked = True
        return stream, answer

    async def _serve(self, stream: Duplex[LeadResponse], first: LeadResponse) -> None:
        timeout = first.joined.timeout.ToNanoseconds() / 1e9
        interval = first.joined.heartbeat_interval.ToNanoseconds() / 1e9
        self._silence_seconds, self._no_forward_until = timeout / 3, 0.0
        self._join_seconds = min(self._silence_seconds, ATTEMPT_SECONDS)
        sent_at: dict[int, float] = {}

        async def beat() -> None:
            while True:
                sent_at[number := next(self._numbers)] = time.monotonic()
                stream.send(LeadRequest(heartbeat=LeadRequest.Heartbeat(number=number)))
                await asyncio.sleep(interval)

        self._joined = stream
        heart = spawn(beat())
        try:
            self._listener.on_message(first)
            heard_at = time.monotonic()
            # The time at which the next `alive` is expected.
            due = heard_at
            while message := await stream.receive(
                heard_at + self._silence_seconds - time.monotonic(), due - time.monotonic()
            ):
                if not message.HasField("alive"):
                    self._listener.on_message(message)
                elif (answered := message.alive.number) in sent_at:
                    heard_at, due = time.monotonic(), sent_at[answered] + interval
                    self._attempts = Attempts(Kind.READ, ENDLESS_SECONDS, worked=True)
                    self.stall = None
                    alive = message.alive
                    self.unowned = alive.unowned if alive.HasField("unowned") else None
                    self._listener.on_lease(sent_at[answered] + _LEASE_SHARE * timeout)
                    for number in [number for number in sent_at if number <= answered]:
                        del sent_at[number]
        finally:
            self._joined = self.unowned = None
            heart.cancel()
