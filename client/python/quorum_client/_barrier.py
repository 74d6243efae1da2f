"""Asks the leader for the end of a partition, with one request for all callers that wait.

A caller shares only a request that is sent after its call, because the answer to an earlier one may
lack an append that was acknowledged in between.
"""

import asyncio
import copy
import time

import grpc

from ._attempts import Attempts, Kind
from ._errors import Failure, QuorumError, refused
from ._link import LIST_OFFSETS
from ._nodes import Nodes
from ._tasks import spawn
from ._v1 import log_pb2
from ._values import Position


class Barrier:
    def __init__(self, nodes: Nodes, topic: str, partition: int) -> None:
        self._nodes = nodes
        self._topic = topic
        self._partition = partition
        # The deadline of each caller without an answer.
        self._callers: dict[asyncio.Future[Position], float] = {}
        self._task: asyncio.Task[None] | None = None
        self._failure: Failure | None = None

    async def end(self, deadline: float) -> Position:
        future: asyncio.Future[Position] = asyncio.get_running_loop().create_future()
        self._callers[future] = deadline
        if self._task is None or self._task.done():
            self._task = spawn(self._run())
        try:
            async with asyncio.timeout(deadline - time.monotonic()):
                return await future
        except TimeoutError:
            raise refused(self._failure or Failure.late()) from None
        finally:
            del self._callers[future]

    def stop(self, error: QuorumError) -> list[asyncio.Task[None]]:
        """Fails all callers, and returns the task that is about to end."""
        _decide(list(self._callers), error)
        return [self._task] if self._task is not None and self._task.cancel() else []

    async def _run(self) -> None:
        attempts: Attempts | None = None
        while callers := [future for future in self._callers if not future.done()]:
            seconds = max(self._callers[future] for future in callers) - time.monotonic()
            attempts = attempts or Attempts(Kind.READ, seconds)
            attempts.restart(seconds)
            try:
                try:
                    _decide(callers, await self._ask(attempts))
                except Failure as failure:
                    self._failure = failure
                    await self._nodes.pause(attempts, failure)
                    continue
            except QuorumError as error:
                _decide(callers, error)
            attempts = self._failure = None

    async def _ask(self, attempts: Attempts) -> Position:
        topic = log_pb2.ListOffsetsRequest.Topic(topic=self._topic, partitions=[self._partition])
        request = log_pb2.ListOffsetsRequest(topics=[topic], linearizable=True)
        place = self._topic, self._partition
        return await self._nodes.attempt(LIST_OFFSETS, request, attempts, self._end_of, place)

    def _end_of(self, answer: log_pb2.ListOffsetsResponse) -> Position:
        for topic in answer.topics:
            if topic.HasField("error"):
                raise Failure.of_status(topic.error)
            for end in topic.partitions:
                if end.HasField("error"):
                    raise Failure.of_status(end.error)
                self._nodes.note_leader((self._topic, self._partition), end.leader_id)
                return Position(end.latest_offset, end.leader_epoch, topic.topic_id or None)
        raise Failure("malformed response: no partition", grpc.StatusCode.INTERNAL)


def _decide(callers: list[asyncio.Future[Position]], outcome: Position | QuorumError) -> None:
    for future in callers:
        if future.done():
            continue
        if isinstance(outcome, Position):
            future.set_result(outcome)
        else:
            future.set_exception(copy.copy(outcome))
