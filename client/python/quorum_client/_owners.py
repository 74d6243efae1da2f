"""Asks who owns the partitions of a topic."""

import contextlib
import time
from collections.abc import AsyncGenerator
from typing import TypeAlias

from ._attempts import ENDLESS_SECONDS, Attempts, Kind
from ._duplex import Duplex
from ._errors import Failure
from ._link import DESCRIBE_OWNERS, WATCH_OWNERS
from ._nodes import Nodes
from ._v1 import lead_pb2
from ._values import Owner, Owners, check_text

_Message: TypeAlias = lead_pb2.WatchOwnersResponse

_HOLD_SECONDS = 5.0


def _owners_of(answer: lead_pb2.DescribeOwnersResponse | _Message) -> Owners:
    members = tuple(
        Owner(
            one.member,
            one.address,
            {held.partition: held.token for held in one.partitions},
            tuple(one.standby),
            one.disconnected,
            one.leaving,
        )
        for one in answer.owners.members
    )
    return Owners(members, tuple(answer.owners.unowned), answer.owners.partition_count)


async def describe_owners(nodes: Nodes, topic: str, name: str, timeout: float) -> Owners:
    request = lead_pb2.DescribeOwnersRequest(
        topic=check_text("topic", topic), name=check_text("name", name)
    )
    return await nodes.call(DESCRIBE_OWNERS, request, Attempts(Kind.READ, timeout), _owners_of)


class _Watch:
    """A new coordinator knows only the members that have joined it. So after a reconnection, the
    watch holds back states in which a partition has lost its owner."""

    def __init__(self) -> None:
        self.last: Owners | None = None
        self.reconnected = False
        self._hold_until: float | None = None

    async def next(self, stream: Duplex[_Message], first: bool) -> _Message:
        """Returns the next message to deliver."""
        # Only the first message of a stream is due at a certain time.
        message = await _receive(stream, 0 if first else ENDLESS_SECONDS)
        while self.reconnected and self.last and set(message.owners.unowned) - {*self.last.unowned}:
            self._hold_until = self._hold_until or time.monotonic() + _HOLD_SECONDS
            left = self._hold_until - time.monotonic()
            if left <= 0 or not await stream.has_message(left, ENDLESS_SECONDS):
                break
            message = await _receive(stream, 0)
        self.reconnected, self._hold_until = False, None
        return message


async def _receive(stream: Duplex[_Message], due_seconds: float) -> _Message:
    if (message := await stream.receive(ENDLESS_SECONDS, due_seconds)) is None:
        raise Failure.lost("the stream ended too early")
    return message


async def watch_owners(
    nodes: Nodes, topic: str, name: str, timeout: float
) -> AsyncGenerator[Owners]:
    request = lead_pb2.WatchOwnersRequest(
        topic=check_text("topic", topic), name=check_text("name", name)
    )
    watch = _Watch()
    attempts: Attempts | None = Attempts(Kind.READ, timeout)
    while True:
        try:
            with nodes.using(await nodes.acquire(attempts.left() if attempts else timeout)) as link:
                request.cluster_id = nodes.cluster_id
                with contextlib.closing(Duplex(link, WATCH_OWNERS, request)) as stream:
                    while True:
                        message = await watch.next(stream, first=attempts is not None)
                        if message.owners.HasField("topic_id"):
                            request.topic_id = message.owners.topic_id
                        attempts, watch.last = None, _owners_of(message)
                        yield watch.last
        except Failure as failure:
            watch.reconnected = True
            # The timeout limits only the wait for the first state. A watch that has worked
            # outlasts any outage, as the members do.
            attempts = attempts or Attempts(Kind.READ, ENDLESS_SECONDS, worked=True)
            await nodes.pause(attempts, failure)
