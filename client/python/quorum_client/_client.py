"""The client behind both interfaces. It runs in one event loop."""

import asyncio
import contextlib
import dataclasses
import functools
import weakref
from collections.abc import AsyncGenerator, Hashable, Iterable, Iterator, Mapping
from typing import Protocol

from ._attempts import Attempts, Kind
from ._commit import Committer
from ._credentials import Credentials
from ._cursor import Cursor
from ._errors import QuorumError, RefusedError, closed, invalid
from ._key_leaders import KeyLeaders
from ._key_stub import AioKeyStub
from ._keys import get
from ._kv import KVCore, Stoppable
from ._link import ALTER_TOPIC, CREATE_TOPIC, DELETE_TOPIC, DESCRIBE_TOPIC, LIST_TOPICS
from ._links import parse_bootstrap
from ._member import LeadOptions, Member, Work
from ._nodes import Nodes
from ._owners import describe_owners, watch_owners
from ._producer import ProducerCore
from ._rows import Rows
from ._scope import graver, keeping_exception
from ._shard import ShardCore
from ._stalls import warning_of_stalls
from ._table import TableCore
from ._tail import TailCore
from ._tail_many import ManyCore, Starts
from ._tasks import Guard, spawn
from ._v1 import admin_pb2
from ._values import (
    Data,
    KeyState,
    OnChange,
    Owners,
    Position,
    Start,
    TableState,
    Topic,
    check_flag,
    check_int,
    check_partition,
    check_text,
    check_timeout,
    items_of,
    naming,
)

_TIMEOUT_SECONDS = 30.0
_TOPICS_PER_PAGE = 1000
_COMMITTERS_MAX = 4096


async def _ended(tasks: list[asyncio.Task[None]]) -> None:
    if tasks:
        await asyncio.wait(tasks)


def _make_committer(nodes: Nodes, timeout: float, topic: str) -> Committer:
    return Committer(nodes, timeout, KeyLeaders(nodes, topic))


class _HasTopic(Protocol):
    @property
    def topic(self) -> admin_pb2.TopicDescription: ...


def _topic_of(answer: _HasTopic) -> Topic:
    return _described(answer.topic)


def _check_topic_id(topic_id: int | None) -> int | None:
    return None if topic_id is None else check_int("topic_id", topic_id, 1, 2**64 - 1)


def _described(topic: admin_pb2.TopicDescription) -> Topic:
    config = dict(topic.config)
    return Topic(topic.name, topic.topic_id, topic.partition_count, topic.replica_count, config)


def _check_growth(topic: Topic, count: int) -> None:
    policy = topic.config.get("cleanup.policy")
    # The cluster refuses a topic with a partitioner itself, and `force` would not help.
    may_grow = topic.config.get("key.partitioner", "none") == "none"
    if may_grow and count > topic.partitions and policy in ("compact", "snapshot"):
        raise invalid(
            f"the topic {topic.name} has cleanup.policy={policy}, so added partitions would hide "
            "its keys; repartition a backup with quorumctl rewrite, or pass force=True if your "
            "programs choose partitions themselves, as consumer groups do"
        )


class ClientCore:
    """Any thread may make producers, readers and tables."""

    def __init__(
        self,
        bootstrap: str | Iterable[str],
        credentials: Credentials,
        direct: bool,
        timeout: float | None,
    ) -> None:
        self._given_timeout = None if timeout is None else check_timeout(timeout)
        self.timeout = self._given_timeout or _TIMEOUT_SECONDS
        self.nodes = Nodes(parse_bootstrap(bootstrap), credentials, check_flag("direct", direct))
        self._producers: set[ProducerCore] = set()
        self._closing = False
        self._readers: set[Stoppable] = set()
        # All KVs of a topic share their producer ids, so a program may make one for each call.
        self._committer_of = functools.lru_cache(_COMMITTERS_MAX)(
            functools.partial(_make_committer, self.nodes, self.timeout)
        )
        self._lock_lines = weakref.WeakValueDictionary[Hashable, asyncio.Lock]()
        self._guard: Guard | None = None

    def close_with_loop(self) -> None:
        """Makes the end of the running event loop flush and close the client."""
        # A guard that the program has cancelled flushes only the sends that it finds.
        if self._guard is None or self._guard.done() or self._guard.cancelling():
            self._guard = Guard(self)

    def has_open_appends(self) -> bool:
        return any(producer.has_open_appends() for producer in self._all_producers())

    async def open(self) -> None:
        try:
            await self.nodes.open(self.timeout)
        except BaseException:
            await self.abort()
            raise

    async def close(self, check: bool, only_sends: bool = False) -> None:
        self._closing = True
        for producer in self._all_producers():
            producer.refuse_further()
        try:
            await self.flush(check, only_sends)
        finally:
            await self.abort()

    async def flush(self, check: bool, only_sends: bool) -> None:
        """Waits for all producers and shards, and raises the gravest failure."""
        flushes = [producer.flush(check, only_sends) for producer in list(self._producers)]
        flushes += [shard.flush_sends(check, self.timeout) for shard in self._shards()]
        results = await asyncio.gather(*map(spawn, flushes), return_exceptions=True)
        if failures := [one for one in results if one is not None]:
            raise functools.reduce(graver, failures)

    async def end_block(
        self, kind: type[BaseException] | None, producer: ProducerCore | None = None
    ) -> None:
        """Closes the client, or only the producer, after a `with` block. `kind` is its exception.

        An interrupt ends the waits of blocking appends, but the program counts its sends as done.
        """
        only_sends = issubclass(kind or object, KeyboardInterrupt | asyncio.CancelledError)
        with keeping_exception(kind):
            if producer is None:
                await self.close(True, only_sends)
            elif not producer.dismissed:
                await self.close_producer(producer, True, only_sends)

    async def abort(self) -> None:
        producers, self._producers = list(self._producers), set()
        tasks = [task for producer in producers for task in producer.stop()]
        for reader in list(self._readers):
            tasks += reader.stop(closed("client"))
        await self.nodes.close()
        await _ended(tasks + ([] if self._guard is None else self._guard.dismiss()))

    async def create_topic(
        self,
        name: str,
        partitions: int,
        replicas: int | None,
        config: Mapping[str, str | int] | None,
        exist_ok: bool,
    ) -> Topic:
        request = admin_pb2.CreateTopicRequest(
            name=check_text("name", name),
            partitions=check_int("partitions", partitions, 1, 2**32 - 1),
            replicas=None if replicas is None else check_int("replicas", replicas, 1, 2**32 - 1),
        )
        settings = items_of("config", config or {})
        # The cluster judges the names and ranges, because it may be newer than the client.
        with naming("config"):
            request.config.update({key: str(value) for key, value in settings})
        check_flag("exist_ok", exist_ok)
        attempts = Attempts(Kind.IDEMPOTENT if exist_ok else Kind.CHANGE, self.timeout)
        try:
            return await self.nodes.change(CREATE_TOPIC, request, attempts, _topic_of)
        except QuorumError as error:
            if not exist_ok or error.reason != "TOPIC_ALREADY_EXISTS":
                raise
        # This node may show the topic a moment later than the controller.
        while True:
            try:
                return await self.describe_topic(name)
            except RefusedError as error:
                if error.reason != "UNKNOWN_TOPIC_OR_PARTITION" or attempts.left() <= 0:
                    raise
            await asyncio.sleep(0.05)

    async def describe_topic(self, name: str) -> Topic:
        request = admin_pb2.DescribeTopicRequest(name=check_text("name", name))
        attempts = Attempts(Kind.READ, self.timeout)
        return await self.nodes.call(DESCRIBE_TOPIC, request, attempts, _topic_of)

    async def list_topics(self) -> list[Topic]:
        request = admin_pb2.ListTopicsRequest(page_size=_TOPICS_PER_PAGE)
        topics: list[Topic] = []
        while True:
            attempts = Attempts(Kind.READ, self.timeout)
            page = await self.nodes.call(LIST_TOPICS, request, attempts, lambda answer: answer)
            topics += map(_described, page.topics)
            if not page.next_page_token:
                return topics
            request.page_token = page.next_page_token

    async def alter_topic(
        self, name: str, config: Mapping[str, str | int | None], topic_id: int | None
    ) -> Topic:
        settings = list(items_of("config", config))
        with naming("config"):
            request = admin_pb2.AlterTopicRequest(
                config={key: str(value) for key, value in settings if value is not None},
                remove_config=[key for key, value in settings if value is None],
            )
        return await self._alter(request, name, topic_id)

    async def increase_partitions(
        self, name: str, count: int, topic_id: int | None, force: bool
    ) -> Topic:
        request = admin_pb2.AlterTopicRequest(partitions=check_int("count", count, 1, 2**32 - 1))
        _check_topic_id(topic_id)
        if not check_flag("force", force):
            topic = await self.describe_topic(name)
            _check_growth(topic, count)
            # The check is valid only for this id.
            topic_id = topic_id or topic.topic_id
        return await self._alter(request, name, topic_id)

    async def increase_replicas(self, name: str, count: int, topic_id: int | None) -> Topic:
        request = admin_pb2.AlterTopicRequest(replicas=check_int("count", count, 1, 2**32 - 1))
        return await self._alter(request, name, topic_id)

    async def _alter(
        self, change: admin_pb2.AlterTopicRequest, name: str, topic_id: int | None
    ) -> Topic:
        request = admin_pb2.AlterTopicRequest(
            name=check_text("name", name), topic_id=_check_topic_id(topic_id)
        )
        request.MergeFrom(change)
        attempts = Attempts(Kind.CHANGE, self.timeout)
        return await self.nodes.change(ALTER_TOPIC, request, attempts, _topic_of)

    async def delete_topic(self, name: str, topic_id: int | None) -> None:
        request = admin_pb2.DeleteTopicRequest(
            name=check_text("name", name), topic_id=_check_topic_id(topic_id)
        )
        attempts = Attempts(Kind.CHANGE, self.timeout)
        await self.nodes.change(DELETE_TOPIC, request, attempts, lambda answer: None)

    async def get(self, topic: str, key: Data, partition: int | None, stale_ok: bool) -> KeyState:
        state = await get(self.nodes, topic, key, partition, stale_ok, self.timeout)
        for producer in list(self._producers):
            producer.warn_if_grown(state)
        return state

    def kv(self, topic: str, partition: int | None) -> KVCore:
        if partition is not None:
            check_partition(partition)
        committer = self._committer_of(check_text("topic", topic))
        return KVCore(
            self.nodes, committer, topic, partition, self.timeout, self._readers, self._lock_lines
        )

    def keys(self) -> AioKeyStub:
        return AioKeyStub(self.nodes, self.timeout)

    def producer(
        self,
        loop: asyncio.AbstractEventLoop,
        name: str | None,
        timeout: float | None,
        buffer_bytes_max: int,
        batch_bytes_max: int,
        topic_ids: Mapping[str, int] | None,
    ) -> ProducerCore:
        if self._closing or self.nodes.closed:
            raise closed("client")
        seconds = self.timeout if timeout is None else timeout
        producer = ProducerCore(
            self.nodes, loop, name, seconds, buffer_bytes_max, batch_bytes_max, topic_ids
        )
        self._producers.add(producer)
        return producer

    def reader(
        self, topic: str, partition: int, start: Start, follow: bool, stale_ok: bool
    ) -> tuple[TailCore, Position | None]:
        self._check_open()
        cursor = Cursor(topic, partition, start, check_flag("follow", follow))
        cursor.stale_ok = check_flag("stale_ok", stale_ok)
        reader = TailCore(self.nodes, cursor, self.timeout)
        self._readers.add(reader)
        return reader, cursor.position

    def table(
        self,
        topic: str,
        partition: int,
        saved: TableState | None,
        on_change: OnChange | None,
        bytes_max: int,
    ) -> TableCore:
        self._check_open()
        table = TableCore(self.nodes, topic, partition, Rows(saved, on_change, bytes_max))
        self._readers.add(table)
        return table

    def many(self, topic: str, follow: bool, stale_ok: bool) -> ManyCore:
        self._check_open()
        check_flag("follow", follow)
        stale_ok = check_flag("stale_ok", stale_ok)
        many = ManyCore(self.nodes, check_text("topic", topic), follow, stale_ok, self.timeout)
        self._readers.add(many)
        return many

    async def open_many(self, many: ManyCore, starts: Starts | None) -> None:
        try:
            await (many.add_all(self.describe_topic) if starts is None else many.add(starts))
        except BaseException:
            await self.close_reader(many)
            raise

    def member(self, options: LeadOptions, work: Work) -> Member:
        if options.append_timeout is None:
            options = dataclasses.replace(options, append_timeout=self._given_timeout)
        return Member(self.nodes, options, work, self.timeout)

    async def lead(self, member: Member) -> BaseException | None:
        with self.stopping(member), warning_of_stalls(member.name, member.stalls):
            return await member.run()

    @contextlib.contextmanager
    def stopping(self, member: Stoppable) -> Iterator[None]:
        """Stops the member if the client closes during the block."""
        self._check_open()
        self._readers.add(member)
        try:
            yield
        finally:
            self._readers.discard(member)

    async def owners(self, topic: str, name: str) -> Owners:
        return await describe_owners(self.nodes, topic, name, self.timeout)

    def watch_owners(self, topic: str, name: str) -> AsyncGenerator[Owners]:
        return watch_owners(self.nodes, topic, name, self.timeout)

    async def close_producer(
        self, producer: ProducerCore, check: bool, only_sends: bool = False
    ) -> None:
        producer.refuse_further()
        try:
            await producer.flush(check, only_sends)
        finally:
            await self.abort_producer(producer)

    async def abort_producer(self, producer: ProducerCore) -> None:
        producer.dismissed = True
        self._producers.discard(producer)
        await _ended(producer.stop())

    async def open_reader(self, reader: TailCore | TableCore, timeout: float) -> None:
        try:
            await (reader.open() if isinstance(reader, TailCore) else reader.open(timeout))
        except BaseException:
            await self.close_reader(reader)
            raise

    def stop_reader(self, reader: TailCore | TableCore | ManyCore) -> list[asyncio.Task[None]]:
        self._readers.discard(reader)
        return reader.stop()

    async def close_reader(self, reader: TailCore | TableCore | ManyCore) -> None:
        await _ended(self.stop_reader(reader))

    def _all_producers(self) -> list[ProducerCore]:
        return [*self._producers, *(shard.producer for shard in self._shards())]

    def _shards(self) -> list[ShardCore]:
        members = [one for one in list(self._readers) if isinstance(one, Member)]
        return [shard for member in members for shard in member.shards]

    def _check_open(self) -> None:
        if self.nodes.closed:
            raise closed("client")
