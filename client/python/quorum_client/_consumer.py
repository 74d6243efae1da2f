"""A member of a consumer group: Lead on the group's topic, with a function that reads the input."""

import asyncio
import logging
import threading
import time

from ._attempts import ENDLESS_SECONDS
from ._backlog import Intake
from ._client import ClientCore
from ._consume_values import Caller, ConsumeOptions
from ._errors import HandlerError, QuorumError, RefusedError, invalid
from ._feeds import Feeds
from ._groups import check_group, check_input, is_compacted, suggest_creation
from ._partition_consumer import Exit, PartitionConsumer, Shared
from ._shard import ShardCore
from ._stalls import Stalls, warning_of_stalls
from ._tasks import spawn
from ._values import Owners, Position, Topic

_LOG = logging.getLogger("quorum_client")
_DESCRIBE_SECONDS = 4.0
# The other partitions wait so long for the end of one, because it may have no leader.
_END_SECONDS = 1.0
_OWNERS_SECONDS_FIRST = 0.1
_OWNERS_SECONDS_MAX = 1.0
_OF_WHOLE_TOPIC = {"ACCESS_DENIED", "UNAUTHENTICATED", "UNKNOWN_TOPIC_OR_PARTITION"}


class Consumer:
    def __init__(
        self,
        client: ClientCore,
        options: ConsumeOptions,
        caller: Caller,
        stop: threading.Event | None = None,
    ) -> None:
        self._client = client
        self._options = options
        self._caller = caller
        self.member = client.member(options.for_lead(), self._own)
        self._feeds = Feeds(client.nodes, ENDLESS_SECONDS, worked=True)
        intake = Intake(self._feeds, options.batch_records)
        self._shared = Shared(client, options, self.member, intake, stop)
        # The input's partitions at the start of the call, and now.
        self._first_count = self._count = 0
        self._grown = asyncio.Event()
        self._keeps_standbys = False
        # For `until_end`: the end of each partition, and the grant that has reached it.
        self._ends: list[asyncio.Task[Position | QuorumError]] = []
        self._finished: dict[int, ShardCore] = {}
        # A partition that has failed counts as finished, so that it does not starve the others.
        self._failed: set[int] = set()
        self._busy: set[ShardCore] = set()
        self._error: BaseException | None = None

    async def run(self) -> BaseException | None:
        """Returns the error that has ended the member, as `Member.run` does."""
        name = f"consume {self._options.topic} in group {self._options.group}"
        with warning_of_stalls(name, self._stalls):
            return await self._run()

    async def _run(self) -> BaseException | None:
        await self._prepare()
        tasks: list[asyncio.Task[object]] = [spawn(self._follow_topics())]
        try:
            if self._options.until_end:
                self._ends = [spawn(self._end_of(one)) for one in range(self._count)]
                tasks += self._ends
                deadline = time.monotonic() + self._client.timeout
                await asyncio.wait(self._ends, timeout=_END_SECONDS)
                tasks.append(spawn(self._leave_at_end(deadline)))
            error = None if self.member.is_leaving else await self._client.run_member(self.member)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.wait([*tasks, *self._feeds.close()])
        return self._error or error

    def _stalls(self) -> Stalls:
        stalls = self._feeds.stalls()
        stalls.update({explain: explain() for explain in self._shared.waits})
        return stalls | self.member.stalls()

    def _end(self, error: BaseException) -> None:
        self._keep(error)
        self.member.leave()

    def _keep(self, error: BaseException) -> None:
        """The call returns the first error."""
        if self._error is None and not self.member.is_cancelled:
            self._error = error
        else:
            _LOG.error("%s", error)

    # --- the topics ---

    async def _prepare(self) -> None:
        options = self._options
        if options.group == options.topic:
            raise invalid(f"{options.topic} cannot be its own group; name another topic as group")
        check_input(topic := await self._client.describe_topic(options.topic))
        await self._check_group(topic)
        self._first_count = self._count = topic.partitions
        self._shared.is_compacted = is_compacted(topic)

    async def _check_group(self, topic: Topic) -> None:
        name = self._options.group
        try:
            group = await self._client.describe_topic(name)
        except RefusedError as error:
            if error.reason != "UNKNOWN_TOPIC_OR_PARTITION":
                raise
            text = f"the group {name} does not exist{suggest_creation(name, topic)}"
            raise RefusedError(text, error.code, error.reason, error.metadata) from None
        check_group(group, topic)
        self._keeps_standbys = group.config.get("lead.standbys") == "1"

    async def _end_of(self, partition: int) -> Position | QuorumError:
        try:
            return await self._shared.end_of(partition)
        except QuorumError as error:
            if error.reason in _OF_WHOLE_TOPIC and not self.member.is_leaving:
                self._end(error)
            text = f"{self._options.name_of(partition)}: {error.message}"
            return type(error)(text, error.code, error.reason, error.metadata)

    async def _follow_topics(self) -> None:
        was_uncovered = False
        while True:
            await asyncio.sleep(_DESCRIBE_SECONDS)
            try:
                check_input(topic := await self._client.describe_topic(self._options.topic))
                self._shared.is_compacted = is_compacted(topic)
                if topic.partitions != self._count:
                    await self._check_group(topic)
                    self._count = topic.partitions
                    self._grown.set()
                    self._grown.clear()
                was_uncovered = False
            except QuorumError as error:
                # One look may come just before the group grows too.
                is_uncovered = error.reason == "INVALID_REQUEST"
                if error.reason in _OF_WHOLE_TOPIC or (is_uncovered and was_uncovered):
                    return self._end(error)
                was_uncovered = is_uncovered

    # --- the end ---

    async def _leave_at_end(self, ends_deadline: float) -> None:
        pause = _OWNERS_SECONDS_FIRST
        while True:
            await asyncio.sleep(pause)
            if self._busy:
                pause = _OWNERS_SECONDS_FIRST
                continue
            pause = min(2 * pause, _OWNERS_SECONDS_MAX)
            try:
                owners = await self._client.owners(self._options.group, self._options.topic)
            except QuorumError as error:
                if error.reason in _OF_WHOLE_TOPIC:
                    return self._end(error)
                continue
            if self._busy or not self._has_all_its_partitions(owners):
                continue
            if not owners.unowned:
                return self.member.leave()
            # The outage that hides an end often leaves partitions of the group unowned too.
            for end in self._ends if time.monotonic() >= ends_deadline else []:
                if end.done() and isinstance(missing := end.result(), QuorumError):
                    return self.member.leave() if self._error else self._end(missing)

    def _has_all_its_partitions(self, owners: Owners) -> bool:
        """Grants come one by one, and those of a killed predecessor only after a grace period."""
        me = next((one for one in owners.members if one.member == self.member.id), None)
        if me is None or (me.standby and not self._keeps_standbys):
            return False
        if any(one.tokens and (one.disconnected or one.leaving) for one in owners.members):
            return False
        finished = {(index, shard.grant.token) for index, shard in self._finished.items()}
        return finished.issuperset(me.tokens.items())

    # --- one grant ---

    async def _own(self, shard: ShardCore) -> BaseException | None:
        """Returns the error that pauses the partition."""
        self._busy.add(shard)
        try:
            if await self._consume(shard):
                self._finished[shard.grant.partition] = shard
        except (QuorumError, HandlerError) as error:
            reason = error.reason if isinstance(error, QuorumError) else ""
            if shard.lost.is_set() or reason == "PRODUCER_FENCED":
                return None
            if reason in _OF_WHOLE_TOPIC:
                self._end(error)
            elif not self._options.until_end:
                return error
            else:
                self._keep(error)
                self._failed.add(shard.grant.partition)
                self._finished[shard.grant.partition] = shard
        except Exit as error:
            self._end(error.__cause__ or error)
        except Exception as error:
            self._end(error)
        finally:
            self._busy.remove(shard)
        return None

    async def _consume(self, shard: ShardCore) -> bool:
        """Returns True if the partition is finished."""
        options, partition, end = self._options, shard.grant.partition, None
        if options.until_end:
            if partition >= len(self._ends) or partition in self._failed:
                return True
            if isinstance(found := await asyncio.shield(self._ends[partition]), QuorumError):
                raise found
            end = found.offset
        while partition >= self._count:
            await self._grown.wait()
        # The first records of a later partition are newer than the start of the call.
        is_new = options.start == "latest" and partition >= self._first_count
        with self._caller(shard) as call:
            consumer = PartitionConsumer(self._shared, shard)
            return await consumer.run(call, "earliest" if is_new else options.start, end)
