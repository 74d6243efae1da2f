"""The plain interface. Each call waits for the same code that the asyncio interface awaits."""

import atexit
import os
import sys
import threading
import time
import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping
from types import TracebackType
from typing import Self

from ._client import ClientCore
from ._consume_values import BATCH_RECORDS, Batch, ConsumeOptions, GroupStart
from ._credentials import Credentials, Path, Tls, Token
from ._key_stub import KeyStub
from ._member import LeadOptions
from ._plain_consumer import consume
from ._plain_kv import KV
from ._plain_lead import Shard, lead
from ._plain_producer import Producer
from ._producer import BATCH_BYTES, BUFFER_BYTES
from ._rows import TABLE_BYTES, TableView
from ._scope import keeping_exception
from ._table import TableCore
from ._tail import TailBase, TailCore
from ._tail_many import ManyCore, Starts, TailManyBase
from ._thread import LoopThread
from ._values import (
    Committed,
    Data,
    Event,
    KeyState,
    OnChange,
    OnError,
    Owners,
    Record,
    Start,
    TableState,
    Topic,
    check_timeout,
    check_wait,
)


def connect(
    bootstrap: str | Iterable[str],
    *,
    tls: Tls = False,
    tls_dir: Path | None = None,
    tls_server_name: str | None = None,
    token: Token | None = None,
    token_file: Path | None = None,
    direct: bool = False,
    timeout: float | None = None,
) -> Client:
    """Connects to a cluster, and waits for its first answer.

    The client keeps the last valid content if a file is missing or corrupt when it is read again.

    Args:
        bootstrap: HOST:PORT of some nodes, as a list or with commas.
        tls: True uses TLS even without `tls_dir`, with the CAs of the system. A `Pem` gives the
            certificates from memory. A function that returns one is called for each new connection.
        tls_dir: A folder with `ca.crt`, with `tls.crt` and `tls.key`, or with all three. It turns
            TLS on, and is read again for each new connection.
        tls_server_name: The DNS name in the nodes' certificates. None: the host of each address.
        token: A static token or a JWT, or a function that returns one. It needs TLS. The function
            is called each minute, and when a node has refused the token. Both functions run in the
            client's thread, and must not block.
        token_file: A file with the token. It is read as often as that function is called.
        direct: Use only the addresses of `bootstrap`, and learn no others.
        timeout: The seconds for a call with all its attempts, this one included. None: 30.

    Raises:
        ValueError, OSError: An option or a file is wrong.
        RefusedError: No node has answered in time, or a node has refused the credentials.
    """
    credentials = Credentials(tls, tls_dir, tls_server_name, token_file, token)
    core = ClientCore(bootstrap, credentials, direct, timeout)
    thread = LoopThread.shared()
    thread.run(core.open())
    return Client(core, thread)


class Client:
    """The connection to a cluster, from `connect`. Any thread may use it."""

    def __init__(self, core: ClientCore, thread: LoopThread) -> None:
        self._core = core
        self._thread = thread
        atexit.register(self._at_exit)
        # Python does not call an exit handler that another one has registered.
        main = threading.main_thread()
        thread.exiting |= threading.current_thread() is main and not main.is_alive()
        if not thread.exiting:
            thread.unflushed.add(core)

    def create_topic(
        self,
        name: str,
        partitions: int = 1,
        *,
        replicas: int | None = None,
        config: Mapping[str, str | int] | None = None,
        exist_ok: bool = False,
    ) -> Topic:
        """Creates a topic. `config` has its settings, such as {"cleanup.policy": "compact"}.

        With `exist_ok`, a topic of that name is returned as it is, even with other settings.
        """
        work = self._core.create_topic(name, partitions, replicas, config, exist_ok)
        return self._thread.run(work)

    def describe_topic(self, name: str) -> Topic:
        return self._thread.run(self._core.describe_topic(name))

    def list_topics(self) -> list[Topic]:
        """Returns all topics except those of the system, by name."""
        return self._thread.run(self._core.list_topics())

    def alter_topic(
        self, name: str, config: Mapping[str, str | int | None], *, topic_id: int | None = None
    ) -> Topic:
        """Changes settings. The value None restores a default. `topic_id`: as in `delete_topic`."""
        return self._thread.run(self._core.alter_topic(name, config, topic_id))

    def increase_partitions(
        self, name: str, count: int, *, topic_id: int | None = None, force: bool = False
    ) -> Topic:
        """Adds empty partitions until the topic has `count`.

        No record moves, so hashed keys change their partition and lose their order. `lead` and
        `tail_many` get the new partitions, but a producer that has used the topic keeps the old
        count until you reopen it.

        Args:
            force: Also grow a topic with cleanup.policy=compact or snapshot. `get` then misses
                hashed keys, so this suits only a topic whose programs name the partitions, such
                as a consumer group.
        """
        return self._thread.run(self._core.increase_partitions(name, count, topic_id, force))

    def increase_replicas(self, name: str, count: int, *, topic_id: int | None = None) -> Topic:
        """Raises the replication factor to `count`. The new replicas catch up after the call."""
        return self._thread.run(self._core.increase_replicas(name, count, topic_id))

    def delete_topic(self, name: str, *, topic_id: int | None = None) -> None:
        """Deletes a topic with all its records. With `topic_id`, only a topic of that id."""
        self._thread.run(self._core.delete_topic(name, topic_id))

    def get(
        self, topic: str, key: Data, *, partition: int | None = None, stale_ok: bool = False
    ) -> KeyState:
        """Reads one key of a topic with cleanup.policy=compact.

        The result covers every append that was acknowledged before the call. A `table` saves
        the round trip if you read often.

        Args:
            partition: None: where a new producer would put the key, which takes one more call.
                Name the partition to save that call, if writers place keys themselves, or if the
                key was written before the topic grew.
            stale_ok: A replica may answer without asking the leader.
        """
        return self._thread.run(self._core.get(topic, key, partition, stale_ok))

    def kv(self, topic: str, *, partition: int | None = None) -> KV:
        """Returns the keys, watches and locks of a compacted topic. This sends nothing.

        Args:
            partition: Needed only if the topic has several and no key.partitioner, or to list or
                watch a topic of more than 256. With key.partitioner=prefix, a prefix that includes
                the / behind its first component needs none.
        """
        return KV(self._core.kv(topic, partition), self._thread)

    def keys(self) -> KeyStub:
        """Returns the stub of KeyService and HistoryService, with this client's nodes, credentials
        and retries."""
        return KeyStub(self._core.keys(), self._thread)

    def producer(
        self,
        name: str | None = None,
        *,
        timeout: float | None = None,
        buffer_bytes_max: int = BUFFER_BYTES,
        batch_bytes_max: int = BATCH_BYTES,
        topic_ids: Mapping[str, int] | None = None,
    ) -> Producer:
        """Makes a producer for any topics. This sends nothing.

        Args:
            name: Fences the earlier producers of this name on a partition, with `init` or with the
                first append there.
            timeout: The seconds from `send` to the outcome. None: those of the client.
            buffer_bytes_max: The memory for appends without an outcome. A single one may be larger.
            batch_bytes_max: The largest batch of several appends.
            topic_ids: The ids that topics must have. Name the id from a reader's position if the
                appends depend on what it has read.
        """
        core = self._core.producer(
            self._thread.loop, name, timeout, buffer_bytes_max, batch_bytes_max, topic_ids
        )
        return Producer(self._core, core, self._thread)

    def tail(
        self,
        topic: str,
        partition: int,
        start: Start = "earliest",
        *,
        follow: bool = True,
        stale_ok: bool = False,
    ) -> Tail:
        """Reads a partition. The start is fixed when this returns.

        Args:
            start: "earliest", "latest", an offset, a time, or the `position` of an earlier tail.
                Among restored records, only a Position with the restored topic's id is a start.
            follow: False ends the tail after the appends that were acknowledged before this call.
            stale_ok: A replica may answer without a leader. The tail may then lack acknowledged
                records, and "latest" may lie before them.
        """
        tail = Tail(self._core, self._thread, topic, partition, start, follow, stale_ok)
        tail._open()
        return tail

    def tail_many(
        self,
        topic: str,
        partitions: Starts | None = None,
        *,
        follow: bool = True,
        stale_ok: bool = False,
    ) -> TailMany:
        """Reads many partitions over one stream. Their starts are fixed when this returns.

        Args:
            partitions: Their indexes, or a mapping of each to its `start`. None: all of the topic.
                With `follow`, that includes each partition that is added later, from its start.
            follow, stale_ok: As for `tail`.
        """
        core = self._core.many(topic, follow, stale_ok)
        self._thread.run(self._core.open_many(core, partitions))
        return TailMany(self._core, core, self._thread)

    def table(
        self,
        topic: str,
        partition: int,
        *,
        on_change: OnChange | None = None,
        saved: TableState | None = None,
        bytes_max: int = TABLE_BYTES,
        timeout: float | None = None,
    ) -> Table:
        """Loads the last value of each key of a partition, and keeps it current.

        Args:
            on_change: Gets each key with its new value, or with None after it was deleted, from the
                first record on. It runs in the client's thread, and must not block.
            saved: The `state()` of an earlier table of this partition.
            bytes_max: The table fails if its rows need more memory, 4 GiB by default. A snapshot
                that is being loaded may take as much again.
            timeout: The seconds for the loading, which ends as `Table.sync` does. A large table on
                a slow link needs more than the client's.
        """
        seconds = self._core.timeout if timeout is None else check_timeout(timeout)
        core = self._core.table(topic, partition, saved, on_change, bytes_max)
        self._thread.run(self._core.open_reader(core, seconds))
        return Table(self._core, core, self._thread)

    def lead(
        self,
        topic: str,
        function: Callable[[Shard], object],
        *,
        name: str = "lead",
        member: str | None = None,
        address: str = "",
        table: bool = True,
        table_bytes_max: int = TABLE_BYTES,
        append_timeout: float | None = None,
        restart_on_error: bool = False,
        leave_on_hang: bool = False,
        on_error: OnError | None = None,
        stop: threading.Event | None = None,
    ) -> None:
        """Joins the copies of this program, and calls `function` for each partition that it gets.

        Each call has a thread, and must return soon after `shard.wait()` gives True. A partition
        that is asked back moves only then, so the function may still append. If it returns earlier,
        the member keeps the partition. If it raises, the member leaves, and `lead` raises that
        error. Only a QuorumError after the end of the shard is ignored.

        The member outlasts any outage. `stop` or Ctrl-C makes it leave: it works until its
        successors are ready, but at most for `lead.timeout.ms` and then the client's timeout.
        `lead` ends after all its functions. A blocked member logs a warning about every 10 s.

        Args:
            name: The group. Each group of a topic has its own owners.
            member: The id of this copy, such as the name of its pod. A newer copy with the same id
                replaces this one, and gets its partitions. None: a unique id.
            address: Any text that `owners` shows to others, of at most 1 KiB.
            table: False reads nothing, for a topic that has no keys or is too large.
            table_bytes_max: The `bytes_max` of each table.
            append_timeout: The seconds for a write of a shard, and again for its table to show it.
                None: the `timeout` of `connect` if one was given, and otherwise as long as the
                shard lives.
            restart_on_error: An error of the function or of its table ends only that shard, which
                starts again after a pause of 0.1 s to 10 s. The backoff resets after a minute
                without failures.
            leave_on_hang: If a function still runs `lead.timeout.ms` after the end of its shard,
                the member leaves the group until it has returned.
            on_error: Gets the partition and the error for each restart and each hang, also after
                a failed `Shard.send`. It runs in the client's thread, and must not block.

        Raises:
            MemberReplacedError: A newer copy has the id.
            RefusedError: The first join has failed, or the reason lasts, such as a deleted topic.
        """
        options = LeadOptions(topic, name, member, address, table, table_bytes_max, append_timeout,
                              restart_on_error, leave_on_hang, on_error)
        lead(self._core, self._thread, options, function, stop)

    def consume(
        self,
        topic: str,
        group: str,
        handle: Callable[[Batch], object],
        *,
        member: str | None = None,
        batch_records: int = BATCH_RECORDS,
        start: GroupStart = "earliest",
        until_end: bool = False,
        store_interval: float = 0,
        on_error: OnError | None = None,
        stop: threading.Event | None = None,
    ) -> None:
        """Shares the partitions of a topic with the other members of a consumer group, and calls
        `handle` with their records, from the positions that the group has stored.

        Each partition has a thread, which gets its batches in order. When `handle` returns, the
        position behind its batch is stored, and nothing else stores one. So each record comes at
        least once. A crash repeats one batch of each partition, or two of a large backlog if its
        position cannot be stored then. A planned move repeats none.

        If `handle` raises, or a position is gone or unreadable, only that partition pauses, for
        0.1 s to 10 s. The error is logged, and a stored batch resets the pause. The next batch has
        one record, and each success doubles the limit. So a bad record soon fails alone, and its
        error has the command that skips it. Batches shrink again if they take over a third of the
        group's `lead.timeout.ms`, and over twice as long as a single record.

        `stop` or Ctrl-C ends the call, once the running handlers have returned. They may take
        `lead.timeout.ms` of the group; after that, their batches are repeated. A handler that runs
        longer causes one warning, and a blocked member logs one about every 10 s.

        With `store_interval`, up to 2 MiB of each partition wait behind its running batch.

        Args:
            topic: With cleanup.policy=compact, it needs history.ms. Each write is then a record,
                and a deletion has the value None.
            group: A topic with cleanup.policy=compact, and at least the partitions of `topic`.
            member: As for `lead`.
            batch_records: A batch is what has arrived, up to so many records and about 1 MiB.
            start: "earliest", "latest" or a time. It counts only where no position is stored.
                If compaction has replaced the earliest records by a snapshot, "earliest" is a
                position that is gone, because the group would miss those keys.
            until_end: Return when this member's partitions have reached the ends that they had at
                the call. A partition that fails is then not retried. The others go on, and the
                first failure is raised at the end.
            store_interval: Store positions only once in so many seconds, which is faster. A crash
                then repeats the batches of one interval, and one more. A stop, a planned move and a
                failed handler still store the position first. 0: store after each batch.
            on_error: Gets the partition and the error of each pause, such as a HandlerError. It
                runs in the client's thread, and must not block.

        Raises:
            RefusedError: A topic is missing or unfit, access is denied, or the topic has outgrown
                the group. With `until_end`, also a position that is gone or unreadable.
            HandlerError: `handle` has raised, with `until_end`.
            MemberReplacedError: A newer copy has the id.
        """
        options = ConsumeOptions(
            topic, group, member, batch_records, start, until_end, on_error, store_interval
        )
        consume(self._core, self._thread, options, handle, stop)

    def owners(self, topic: str, *, name: str = "lead") -> Owners:
        """Returns the members of a group, with their partitions."""
        return self._thread.run(self._core.owners(topic, name))

    def watch_owners(self, topic: str, *, name: str = "lead") -> Iterator[Owners]:
        """Yields the result of `owners` now, and again after changes."""
        yield from self._thread.iterate(self._core.watch_owners(topic, name))

    def close(self, *, check: bool = True) -> None:
        """Flushes the producers and shards as `Producer.close` does, and then closes all."""
        self._skip_exit()
        self._thread.run(self._core.close(check))

    def abort(self) -> None:
        """Closes the client without a wait, as `Producer.abort` does."""
        self._skip_exit()
        self._thread.run(self._core.abort())

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: object, traceback: TracebackType | None
    ) -> None:
        self._skip_exit()
        self._thread.run(self._core.end_block(kind))

    def _skip_exit(self) -> None:
        atexit.unregister(self._at_exit)
        self._thread.unflushed.discard(self._core)

    def _at_exit(self) -> None:
        """A program that forgets to close its client must not lose its last sends. The client
        stays open, because the exit handlers that were registered before it run later."""
        if os.getpid() == self._thread.pid:
            with keeping_exception(getattr(sys, "last_type", None)):
                self._thread.flush_at_exit(self._core)


def _poll[Result](
    thread: LoopThread,
    take: Callable[[], Result | None],
    is_over: Callable[[], bool],
    source: TailCore | ManyCore,
    timeout: float | None,
) -> Result | None:
    deadline = None if timeout is None else time.monotonic() + check_wait(timeout)
    waited = False
    while (taken := take()) is None and not is_over():
        left = None if deadline is None else deadline - time.monotonic()
        if waited and left is not None and left <= 0:
            break
        thread.run(source.fill(left))
        waited = True
    return taken


class Tail(TailBase):
    """An iterator over the committed records of a partition, without a gap or a repeat.

    It continues at another node if its node fails, and outlasts any time without a leader. One
    thread at a time may read it, and any thread may close it, which ends the loop.

    Raises:
        RecordsGoneError: Retention or compaction has removed the next record.
        RefusedError: No node has answered for the client's timeout, or the reason is final, such as
            TOPIC_REPLACED or RECORDS_LOST.
    """

    def __init__(
        self,
        client: ClientCore,
        thread: LoopThread,
        topic: str,
        partition: int,
        start: Start,
        follow: bool,
        stale_ok: bool,
    ) -> None:
        reader, position = client.reader(topic, partition, start, follow, stale_ok)
        super().__init__(reader, f"{topic}:{partition}", position, start == "earliest")
        self._reader = reader
        self._client = client
        self._thread = thread
        # A loop with `break` leaves its tail behind, and the stream must not stay open.
        weakref.finalize(self, thread.loop.call_soon_threadsafe, client.stop_reader, reader)

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Record:
        record = self._take_record() or self.poll(None)
        if record is None:
            raise StopIteration
        return record

    def poll(self, timeout: float | None) -> Record | None:
        """Returns the next record, or None after so many seconds or at the end of the tail."""
        return _poll(self._thread, self._take_record, self._is_over, self._reader, timeout)

    def events(self) -> Iterator[Event]:
        """Yields the records, and also each Reset with its snapshot instead of an error."""
        while event := _poll(self._thread, self._take_event, self._is_over, self._reader, None):
            yield event

    def close(self) -> None:
        self._closed = True
        self._thread.run(self._client.close_reader(self._reader))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *unused: object) -> None:
        self.close()

    def _open(self) -> None:
        self._thread.run(self._client.open_reader(self._reader, self._client.timeout))
        self._settle()


class TailMany(TailManyBase):
    """An iterator over (partition, record), with the rules of `Tail` for each partition.

    The error of a partition is raised once, with its index as metadata["partition"]. That partition
    is then removed, and the iterator can go on with the others.
    """

    def __init__(self, client: ClientCore, core: ManyCore, thread: LoopThread) -> None:
        super().__init__(core)
        self._client = client
        self._thread = thread
        weakref.finalize(self, thread.loop.call_soon_threadsafe, client.stop_reader, core)

    def add(self, partitions: Starts) -> None:
        """Adds partitions as `tail_many` takes them. One that is being read starts again."""
        self._thread.run(self._core.add(partitions))

    def remove(self, partitions: Iterable[int]) -> None:
        self._thread.run(self._core.remove(partitions))

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> tuple[int, Record]:
        taken = self._core.take_record() or self.poll(None)
        if taken is None:
            raise StopIteration
        return taken

    def poll(self, timeout: float | None) -> tuple[int, Record] | None:
        """Returns the next record, or None after so many seconds or at the end of the tail."""
        return _poll(self._thread, self._core.take_record, self._core.is_over, self._core, timeout)

    def events(self) -> Iterator[tuple[int, Event]]:
        """Yields the records, and also each Reset with its snapshot instead of an error."""
        core = self._core
        while taken := _poll(self._thread, core.take_event, core.is_over, core, None):
            yield taken

    def close(self) -> None:
        self._thread.run(self._client.close_reader(self._core))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *unused: object) -> None:
        self.close()


class Table(TableView):
    """A read-only mapping of the keys of a partition to their last values. Any thread may use it.

    The table follows the log in the background, and outlasts any outage. Its rows may then be old;
    `sync` proves that they are not. After a final error, such as TOPIC_REPLACED or RECORDS_LOST,
    each use raises that error: make a new table. Records without a key are ignored.
    """

    def __init__(self, client: ClientCore, core: TableCore, thread: LoopThread) -> None:
        super().__init__(core)
        self._core = core
        self._client = client
        self._thread = thread

    def sync(self, timeout: float | None = None) -> None:
        """Waits until the table has every append that was acknowledged before this call.

        Raises:
            RefusedError: No leader has named the end of the log in time.
            TimeoutError: The table has not reached that end in time.
        """
        self._thread.run(self._core.sync(self._client.timeout if timeout is None else timeout))

    def wait_for(self, append: Committed, timeout: float | None = None) -> None:
        """Waits until the table has this append, or raises TimeoutError. It needs no leader."""
        seconds = self._client.timeout if timeout is None else timeout
        self._thread.run(self._core.wait_for(append, seconds))

    def close(self) -> None:
        """Stops following the log. The rows stay readable."""
        self._thread.run(self._client.close_reader(self._core))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *unused: object) -> None:
        self.close()
