"""Asks who owns the partitions of a topic."""

from collections.abc import AsyncGenerator

from ._attempts import Attempts, Kind
from ._errors import Failure
from ._link import DESCRIBE_OWNERS, WATCH_OWNERS, failures
from ._nodes import Nodes
from ._v1 import lead_pb2
from ._values import Owner, Owners, check_text


def _owners_of(answer: lead_pb2.DescribeOwnersResponse | lead_pb2.WatchOwnersResponse) -> Owners:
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


async def watch_owners(
    nodes: Nodes, topic: str, name: str, timeout: float
) -> AsyncGenerator[Owners, None]:
    request = lead_pb2.WatchOwnersRequest(
        topic=check_text("topic", topic), name=check_text("name", name)
    )
    attempts: Attempts | None = Attempts(Kind.READ, timeout)
    while True:
        try:
            with nodes.using(await nodes.acquire(attempts.left() if attempts else timeout)) as link:
                request.cluster_id = nodes.cluster_id
                with failures():
                    call = link.read_stream(WATCH_OWNERS, request)
                try:
                    while True:
                        with failures():
                            message = await call.read()
                        if not isinstance(message, lead_pb2.WatchOwnersResponse):
                            raise Failure.lost("the stream ended too early")
                        if message.owners.HasField("topic_id"):
                            request.topic_id = message.owners.topic_id
                        attempts = None
                        yield _owners_of(message)
                finally:
                    call.cancel()
                    del call
        except Failure as failure:
            # The time to find another node begins with the first failure.
            attempts = attempts or Attempts(Kind.READ, timeout)
            await nodes.pause(attempts, failure)
