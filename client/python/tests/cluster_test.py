"""Tests the client with three real nodes. LocalCluster uses stubs that it generates as `quorum.v1`,
so these tests also show that both can be in one program."""

import asyncio
import itertools
import os
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import case_report
import generated_stubs
import quorum_client as quorum
from local_cluster import LocalCluster
from quorum_client import NewRecord, RefusedError
from quorum_client.testing import DevNode
from support import WAIT, quorumd, until

SCRATCH = tempfile.TemporaryDirectory()
generated_stubs.make(os.path.join(SCRATCH.name, "stubs"))
CLUSTER = LocalCluster(quorumd(), SCRATCH.name)


def setUpModule() -> None:
    unittest.addModuleCleanup(CLUSTER.__exit__)


class WithCluster(unittest.TestCase):
    def setUp(self) -> None:
        CLUSTER.start()
        self.client = self.connect(*CLUSTER.addresses)
        self.topic = self.id().rpartition(".")[2]

    def connect(self, *nodes: int, **options: object) -> quorum.Client:
        addresses = [CLUSTER.addresses[node] for node in nodes]
        client = quorum.connect(addresses, **{"timeout": WAIT, **options})
        self.addCleanup(client.abort)
        return client

    def values(self, partition: int = 0) -> list[bytes | None]:
        return [record.value for record in self.client.tail(self.topic, partition, follow=False)]


class LeadTest(WithCluster):
    def test_a_member_gets_added_partitions_and_keeps_its_shard(self) -> None:
        self.client.create_topic(self.topic, replicas=1)
        # The partition is still being created, so the call must retry.
        self.assertEqual(self.client.increase_replicas(self.topic, 2).replicas, 2)
        pool, stop, signed = self.enterContext(ThreadPoolExecutor()), threading.Event(), []
        self.addCleanup(stop.set)

        def sign(shard: quorum.Shard) -> None:
            shard.put("k", "v")
            signed.append(shard.partition)

        pool.submit(self.client.lead, self.topic, sign, stop=stop)
        until("the first shard", lambda: signed)
        self.assertEqual(self.client.increase_partitions(self.topic, 3).partitions, 3)
        until("each shard starts once", lambda: sorted(signed) == [0, 1, 2])
        self.assertRaises(RefusedError, self.client.increase_partitions, self.topic, 2)

    def test_the_owners_follow_a_hand_over_and_a_new_coordinator(self) -> None:
        self.client.create_topic(self.topic, 2, config={"lead.timeout.ms": 60_000})
        pool, stops = self.enterContext(ThreadPoolExecutor()), [threading.Event() for _ in "ab"]
        for stop in stops:
            self.addCleanup(stop.set)
        seen = {}

        def sign(shard: quorum.Shard) -> None:
            shard.put(str(shard.token), "mine")
            seen[shard.partition, shard.token] = len(shard.table)

        def wait_for(*counts: int) -> quorum.Owners:
            owners = next(o for o in watch if tuple(len(m.tokens) for m in o.members) == counts)
            for member in owners.members:
                until("each owner signs", lambda: member.tokens.items() <= seen.keys())
            return owners

        watch = self.client.watch_owners(self.topic)
        self.assertEqual(next(watch), quorum.Owners((), (0, 1), 2))
        first = pool.submit(self.client.lead, self.topic, sign, member="a", stop=stops[0])
        wait_for(2)
        second = pool.submit(
            self.client.lead, self.topic, sign, member="b", address="there", stop=stops[1]
        )
        wait_for(1, 1)
        CLUSTER.kill(CLUSTER.leader(self.topic, 0)[0])
        stops[0].set()
        first.result(WAIT)
        owners = wait_for(2)
        self.assertEqual([seen[held] for held in owners.of(0).tokens.items()], [2, 2])
        self.assertEqual(self.client.owners(self.topic).of(1).address, "there")
        stops[1].set()
        second.result(WAIT)

    def test_an_owner_sees_no_conflict_in_a_busy_partition_and_through_an_election(self) -> None:
        def count(shard: quorum.Shard, key: str) -> None:
            while shard.active:
                old = shard.table.get(key)
                try:
                    shard.compare_and_set(key, old, str(int(old or 0) + 1))
                except quorum.ConflictError as error:
                    conflicts.append(error)
                counted.append(key)

        def own(shard: quorum.Shard) -> None:
            other = pool.submit(count, shard, "b")
            count(shard, "a")
            other.result(WAIT)

        def write() -> None:
            producer = self.client.producer()
            while not stop.is_set():
                producer.append(self.topic, "x", key="busy")

        def go_on() -> None:
            enough = len(counted) + 40
            until("the owner counts", lambda: len(counted) > enough or leading.done())

        config = {"cleanup.policy": "compact", "history.ms": 86_400_000, "lead.timeout.ms": 60_000}
        self.client.create_topic(self.topic, config=config)
        pool, stop = self.enterContext(ThreadPoolExecutor(4)), threading.Event()
        conflicts, counted = [], []
        self.addCleanup(stop.set)
        writing = pool.submit(write)
        leading = pool.submit(self.client.lead, self.topic, own, stop=stop)
        go_on()
        CLUSTER.kill(CLUSTER.leader(self.topic, 0)[0])
        go_on()
        stop.set()
        self.assertEqual((leading.result(WAIT), writing.result(WAIT), conflicts), (None, None, []))
        log = list(self.client.tail(self.topic, 0, follow=False))
        for key in (b"a", b"b"):
            values = [int(record.value) for record in log if record.key == key]
            self.assertEqual(values, list(range(1, len(values) + 1)))

    def test_an_owner_erases_no_write_and_cannot_write_once_it_is_replaced(self) -> None:
        async def own(shard: quorum.aio.Shard) -> None:
            await kv.put("k", "api")
            with self.assertRaises(quorum.ConflictError):
                await shard.compare_and_set("k", None, "owner")
            await shard.compare_and_set("k", shard.table["k"], "api+owner")
            # A producer with the name of the group fences the owner, as a successor's grant does.
            await client.producer("lead").init(self.topic, 0)
            try:
                await shard.compare_and_set("k", "api+owner", "stale")
            except (quorum.FencedError, asyncio.CancelledError):
                raise LookupError("fenced") from None

        self.client.create_topic(self.topic, config={"cleanup.policy": "compact"})
        kv = (client := quorum.aio.Client(self.client._core)).kv(self.topic)
        self.assertRaises(LookupError, self.client._thread.run, client.lead(self.topic, own))
        self.assertEqual(self.values(), [b"api", b"api+owner"])

    def test_a_txn_writes_several_keys_and_leases_and_shows_its_conflict(self) -> None:
        def own(shard: quorum.Shard) -> None:
            parent = kv.put("parent", "")
            kv.put("child", "of its own controller")
            unchanged = quorum.Condition("parent", if_version=parent.version)
            with self.assertRaises(quorum.ConflictError) as conflict:
                shard.txn(conditions=[unchanged, quorum.Condition("child", if_absent=True)],
                          puts=[quorum.Put("child", "of the parent")])
            self.assertEqual(conflict.exception.metadata["condition"], "1")
            self.assertEqual(shard.table["child"], b"of its own controller")
            shard.txn(conditions=[unchanged], puts=[quorum.Put("lease", "v", ttl=WAIT)])
            # Only the first key is compared, however new the others are.
            kv.put("child", "newer")
            shard.compare_and_set("parent", "", "done", also=[NewRecord(None, "child")])
            self.assertEqual(dict(shard.table), {b"parent": b"done", b"lease": b"v"})
            stop.set()

        config = {"cleanup.policy": "compact", "key.partitioner": "murmur2", "key.leases": "true",
                  "lead.timeout.ms": 60_000}
        self.client.create_topic(self.topic, config=config)
        kv, stop = self.client.kv(self.topic), threading.Event()
        self.client.lead(self.topic, own, stop=stop)
        self.assertEqual(kv.get("lease").ttl, WAIT)

    @mock.patch("quorum_client._feeds.HEARTBEAT_SECONDS", 10 * WAIT)
    def test_a_shard_needs_no_heartbeat_if_the_log_ends_with_a_control_record(self) -> None:
        def own(shard: quorum.Shard) -> None:
            shard.put("k", "v")
            self.client.producer("first").init(self.topic, 0)
            shard.table.sync()
            self.client.producer("second").init(self.topic, 0)
            self.assertRaises(quorum.ConflictError, shard.compare_and_set, "k", None, "v")
            self.assertTrue(shard.active)
            stop.set()

        config = {"cleanup.policy": "compact", "lead.timeout.ms": 60_000}
        self.client.create_topic(self.topic, config=config)
        self.client.lead(self.topic, own, stop=(stop := threading.Event()))

    def test_only_force_adds_partitions_that_would_hide_keys(self) -> None:
        grow = self.client.increase_partitions
        for policy in "compact", "snapshot":
            self.client.create_topic(topic := f"grown-{policy}", config={"cleanup.policy": policy})
            self.assertRaisesRegex(RefusedError, f"={policy}, .*force=True", grow, topic, 2)
            self.assertEqual(self.client.describe_topic(topic).partitions, 1)
            self.assertEqual(grow(topic, 2, force=True).partitions, 2)
            self.assertEqual(grow(topic, 2).partitions, 2)

    def test_only_a_stale_tail_reads_a_lone_survivor(self) -> None:
        self.client.create_topic(self.topic)
        self.client.producer().append(self.topic, "kept")
        survivor = CLUSTER.leader(self.topic, 0)[0]
        client = self.connect(survivor, direct=True)
        for node in set(CLUSTER.addresses) - {survivor}:
            CLUSTER.kill(node)
        tail = client.tail(self.topic, 0, follow=False, stale_ok=True)
        self.assertEqual([record.value for record in tail], [b"kept"])
        tails = client.tail_many(self.topic, follow=False, stale_ok=True)
        self.assertEqual([record.value for _, record in tails], [b"kept"])
        hasty = self.connect(survivor, direct=True, timeout=3)
        self.assertRaises(RefusedError, hasty.tail, self.topic, 0, follow=False)

    def test_tail_many_reads_each_partition_and_names_one_that_fails(self) -> None:
        self.client.create_topic(self.topic, 3)
        producer = self.client.producer()
        for partition in (0, 2, 2):
            producer.append(self.topic, "old", partition=partition)
        whole = self.client.tail_many(self.topic, follow=False)
        self.assertEqual(sorted(partition for partition, _ in whole), [0, 2, 2])

        async def main() -> list[tuple[int, bytes | None]]:
            async with quorum.aio.connect(CLUSTER.addresses.values(), timeout=WAIT) as client:
                starts = {0: "latest", 2: whole.position(2), 7: "earliest"}
                async with client.tail_many(self.topic, starts) as tails:
                    with self.assertRaisesRegex(RefusedError, "UNKNOWN_TOPIC_OR_PARTITION"):
                        await anext(tails)
                    await tails.add([1])
                    CLUSTER.kill(CLUSTER.leader(self.topic, 0)[0])
                    for partition in range(3):
                        await client.producer().append(self.topic, "new", partition=partition)
                    found = [await anext(tails) for _ in range(3)]
                    return sorted((partition, record.value) for partition, record in found)

        self.assertEqual(asyncio.run(main()), [(0, b"new"), (1, b"new"), (2, b"new")])


class FailoverTest(WithCluster):
    def test_each_record_is_in_the_log_once_while_leaders_are_killed(self) -> None:
        self.client.create_topic(self.topic, 3)
        outcomes, stop = [], threading.Event()
        self.addCleanup(stop.set)
        # The only node that this client is given dies first.
        client = self.connect(CLUSTER.leader(self.topic, 0)[0])
        producer = client.producer(buffer_bytes_max=200_000)
        tail, table = client.tail(self.topic, 0), client.table(self.topic, 0)

        def write() -> None:
            for number in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
                outcomes.append(producer.send(self.topic, str(number), key=str(number % 50)))
                if number % 100 == 0:
                    stop.wait(0.02)

        def go_on() -> None:
            enough = len(outcomes) + 500
            until("more appends commit", lambda: len(outcomes) > enough or writing.done())

        pool = ThreadPoolExecutor()
        writing = pool.submit(write)
        reading = pool.submit(lambda: list(itertools.takewhile(lambda r: r.value != b"end", tail)))
        for partition in range(3):
            go_on()
            CLUSTER.kill(CLUSTER.leader(self.topic, partition)[0])
            go_on()
            CLUSTER.start()
        stop.set()
        writing.result(WAIT)
        table.wait_for(producer.append(self.topic, "end", partition=0))
        producer.close()

        wanted: dict[int, list[tuple[int, bytes]]] = {0: [], 1: [], 2: []}
        for number, future in enumerate(outcomes):
            partition = quorum.partition_of_key(str(number % 50), 3)
            wanted[partition].append((future.result().offset, b"%d" % number))
        for partition, expected in wanted.items():
            log = [r for r in client.tail(self.topic, partition, follow=False) if r.key]
            self.assertTrue([(record.offset, record.value) for record in log] == expected)
            if partition == 0:
                self.assertTrue(reading.result(WAIT) == log)
                self.assertEqual(dict(table), {record.key: record.value for record in log})
                self.assertGreater(len({record.leader_epoch for record in log}), 1)

    def test_a_direct_client_learns_no_other_node(self) -> None:
        self.assertEqual(len(self.connect(3)._core.nodes._links.addresses), 3)
        self.assertEqual(len(self.connect(3, direct=True)._core.nodes._links.addresses), 1)


# On a busy machine, a second attempt would turn a refusal into an unknown outcome.
@mock.patch("quorum_client._attempts.ATTEMPT_SECONDS", WAIT)
class CallsTest(WithCluster):
    def test_topics(self) -> None:
        made = self.client.create_topic(self.topic, 2, config={"segment.bytes": 1 << 20})
        self.assertEqual((made.partitions, made.config["segment.bytes"]), (2, "1048576"))
        self.assertRaisesRegex(RefusedError, "ALREADY_EXISTS", self.client.create_topic, self.topic)
        self.assertEqual(self.client.create_topic(self.topic, exist_ok=True), made)
        self.assertRaisesRegex(RefusedError, "INVALID_REQUEST", self.client.create_topic, "a b")
        producer = self.client.producer()
        for call in (
            lambda: self.client.tail("none", 0),
            lambda: self.client.table(self.topic, 2),
            lambda: producer.append("none", "a"),
            lambda: producer.append(self.topic, "a", partition=2),
        ):
            self.assertRaisesRegex(RefusedError, "UNKNOWN_TOPIC_OR_PARTITION", call)

    @mock.patch("quorum_client._client._TOPICS_PER_PAGE", 2)
    def test_topics_are_listed_altered_and_deleted(self) -> None:
        def listed() -> list[quorum.Topic]:
            return [one for one in self.client.list_topics() if one.name.startswith(self.topic)]

        made = [self.client.create_topic(f"{self.topic}{n}", replicas=1) for n in range(5)]
        until("all are listed", lambda: listed() == made)
        name, other_id = made[0].name, made[1].topic_id
        altered = self.client.alter_topic(name, {"segment.bytes": 1 << 20})
        self.assertEqual(altered.config["segment.bytes"], "1048576")
        self.assertEqual(self.client.alter_topic(name, {"segment.bytes": None}), made[0])
        self.assertRaisesRegex(RefusedError, "INVALID", self.client.alter_topic, name, {"no": 1})
        self.assertRaises(RefusedError, self.client.alter_topic, name, {"segment.bytes": None},
                          topic_id=other_id)
        self.assertRaises(RefusedError, self.client.delete_topic, name, topic_id=other_id)
        self.client.delete_topic(name, topic_id=made[0].topic_id)
        until("one is gone", lambda: listed() == made[1:])

    def test_a_table_shows_a_batch_whole_that_needs_several_messages(self) -> None:
        self.client.create_topic(self.topic, replicas=1)
        sizes = set()
        table = self.client.table(self.topic, 0, on_change=lambda *_: sizes.add(len(table)))
        # Only a batch within 1 KiB of the limit of 4 MiB exceeds a message.
        records = [NewRecord(bytes(104_833), str(key)) for key in range(40)]
        table.wait_for(self.client.producer().append_all(self.topic, records, partition=0))
        self.assertEqual(sizes, {40})
        with self.assertRaisesRegex(RefusedError, "RESOURCE_EXHAUSTED"):
            self.client.table(self.topic, 0, bytes_max=1 << 20)

    def test_sync_behind_a_control_record_needs_no_heartbeat(self) -> None:
        self.client.create_topic(self.topic, replicas=1)
        with mock.patch("quorum_client._table._HEARTBEAT_SECONDS", 3600):
            table = self.client.table(self.topic, 0)
        before = table.position.offset
        self.client.producer("fence").init(self.topic, 0)
        table.sync()
        self.assertGreater(table.position.offset, before)

    def test_records_come_back_as_they_were_given(self) -> None:
        self.client.create_topic(self.topic)
        producer = self.client.producer()
        producer.append(self.topic, "before")
        tail = self.client.tail(self.topic, 0, "latest")
        headers = [("a", b"\xff"), ("a", None), ("b", b"")]
        given = [NewRecord("grün", "", headers, 5), NewRecord(None, b"\0"), NewRecord(b"")]
        committed = producer.append_all(self.topic, given, partition=0)
        first = next(tail)
        self.assertEqual(first, quorum.Record(
            committed.offset, b"", "grün".encode(), tuple(headers), 5, committed.leader_epoch))
        rest = self.client.tail(self.topic, 0, tail.position, follow=False)
        self.assertEqual([(r.key, r.value) for r in rest], [(b"\0", None), (None, b"")])
        self.assertEqual(list(self.client.tail(self.topic, 0, 10**6, follow=False)), [])

    def test_a_wrong_record_fails_alone(self) -> None:
        self.client.create_topic(self.topic, config={"cleanup.policy": "compact"})

        async def main() -> list[object]:
            async with quorum.aio.connect(CLUSTER.addresses.values(), timeout=WAIT) as client:
                producer = client.producer(batch_bytes_max=3 << 20)
                appends = [
                    producer.append(self.topic, bytes(2 << 20) if n == 7 else str(n), partition=0,
                                    key=None if n == 3 else "k")
                    for n in range(10)
                ]
                return await asyncio.gather(*appends, return_exceptions=True)

        failed = {n: e.reason for n, e in enumerate(asyncio.run(main())) if type(e) is RefusedError}
        self.assertEqual(failed, {3: "INVALID_REQUEST", 7: "RECORD_TOO_LARGE"})
        self.assertEqual(self.values(), [b"%d" % n for n in range(10) if n not in failed])

    def test_a_name_fences_and_a_condition_refuses(self) -> None:
        self.client.create_topic(self.topic)
        old, new = self.client.producer("owner"), self.client.producer("owner")
        first = old.append(self.topic, "old")
        new.init(self.topic, 0)
        with self.assertRaises(quorum.QuorumError) as caught:
            old.append(self.topic, "stale")
        self.assertEqual(caught.exception.reason, "PRODUCER_FENCED")
        self.assertRaises(quorum.FencedError, old.append, self.topic, "stale")
        new.append(self.topic, "new", partition=0, expected_offset=first.next_offset)
        with self.assertRaisesRegex(RefusedError, "OFFSET_MISMATCH"):
            new.append(self.topic, "late", partition=0, expected_offset=first.next_offset)
        new.append(self.topic, "last")
        self.assertEqual(self.values(), [b"old", b"new", b"last"])

    def test_nothing_continues_in_a_topic_that_was_replaced(self) -> None:
        self.client.create_topic(self.topic)
        producer = self.client.producer()
        producer.append(self.topic, "v", key="k")
        table = self.client.table(self.topic, 0)
        state = table.state()
        self.client.delete_topic(self.topic)
        created = self.client.create_topic(self.topic).topic_id
        # A node whose catalog has only the deletion answers UNKNOWN_TOPIC_OR_PARTITION.
        for node in CLUSTER.addresses:
            direct = self.connect(node, direct=True)
            until(
                "each node knows the new topic",
                lambda at=direct: any(topic.topic_id == created for topic in at.list_topics()),
            )
        for call in (
            lambda: producer.append(self.topic, "v", key="k"),
            lambda: self.client.tail(self.topic, 0, state.position),
            lambda: self.client.table(self.topic, 0, saved=state),
        ):
            self.assertRaisesRegex(quorum.QuorumError, "TOPIC_REPLACED", call)

        def has_failed() -> bool:
            try:
                return table.get("k") != b"v"
            except RefusedError:
                return True

        until("the table fails", has_failed)
        self.assertRaises(RefusedError, len, table)

    def test_compaction_is_an_error_for_a_tail_and_a_difference_for_a_table(self) -> None:
        config = {"cleanup.policy": "compact", "segment.bytes": 1 << 16}
        self.client.create_topic(self.topic, replicas=1, config=config)
        producer = self.client.producer()
        for key in ("gone", "same"):
            producer.append(self.topic, "1", key=key)
        with self.client.table(self.topic, 0) as table:
            saved = table.state()
        producer.append(self.topic, None, key="gone")

        def is_compacted() -> bool:
            producer.append(self.topic, bytes(50_000), key="filler")
            # The old records stay for a while after a compaction, so ask for them.
            tail = self.client.tail(self.topic, 0, saved.position, follow=False)
            event = next(tail.events())
            return isinstance(event, quorum.Reset) and event.offset > saved.position.offset + 1

        until("the log is compacted", is_compacted)
        tail = self.client.tail(self.topic, 0, saved.position, follow=False)
        self.assertRaises(quorum.RecordsGoneError, next, tail)
        self.assertIsInstance(next(tail.events()), quorum.Reset)
        self.assertEqual(self.values()[0], b"1")
        changes = {}
        table = self.client.table(self.topic, 0, saved=saved, on_change=changes.__setitem__)
        self.assertEqual(changes, {b"gone": None, b"filler": bytes(50_000)})
        self.assertEqual((set(table), "same" in table), ({b"same", b"filler"}, True))

    def test_an_error_of_on_change_stops_the_table(self) -> None:
        self.client.create_topic(self.topic)
        table = self.client.table(self.topic, 0, on_change=lambda key, value: 1 / 0)
        with self.assertRaises(RuntimeError) as caught:
            table.wait_for(self.client.producer().append(self.topic, "v", key="k"))
        self.assertIsInstance(caught.exception.__cause__, ZeroDivisionError)


class DevNodeTest(unittest.TestCase):
    def test_a_failed_start_says_why(self) -> None:
        self.assertRaisesRegex(FileNotFoundError, "QUORUMD", DevNode, "/no/such/quorumd")
        self.assertRaisesRegex(RuntimeError, "(?s)ready: .*bogus", DevNode, flags=["--bogus"])


if __name__ == "__main__":
    case_report.main()
