"""Tests consumer groups, and the examples that read a topic, with a real node."""

import asyncio
import datetime
import itertools
import json
import logging
import queue
import runpy
import subprocess
import sys
import threading
import unittest
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from unittest import mock

import case_report
import quorum_client as quorum
from quorum_client import Batch, HandlerError, NewRecord, RecordsGoneError, RefusedError, aio
from quorum_client.testing import DevNode
from support import ROOT, WAIT, until

COMPACT = {"cleanup.policy": "compact"}
NUMBERS = itertools.count()


class WithNode(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.node = cls.enterClassContext(DevNode(timeout=WAIT))
        cls.client = cls.enterClassContext(quorum.connect(cls.node.address, timeout=WAIT))
        cls.producer = cls.client.producer()

    def append(self, topic: str, partition: int, *values: Any) -> list[int]:
        records = [NewRecord(value) for value in values]
        done = self.producer.append_all(topic, records, partition=partition)
        return list(range(done.offset, done.next_offset))


class WithGroup(WithNode):
    def setUp(self) -> None:
        self.enterContext(mock.patch.object(logging.getLogger("quorum_client"), "propagate", False))
        self.enterContext(mock.patch("logging.lastResort", logging.NullHandler()))
        self.topic = f"in{next(NUMBERS)}"
        self.group = f"{self.topic}-group"
        self.topic_id = self.client.create_topic(self.topic, 2).topic_id
        self.client.create_topic(self.group, 3, config=COMPACT)
        self.batches: list[Batch] = []
        self.errors: queue.Queue[BaseException] = queue.Queue()
        self.pool = self.enterContext(ThreadPoolExecutor())
        self.stop = threading.Event()
        self.addCleanup(self.stop.set)

    def values(self, partition: int) -> list[bytes]:
        mine = [batch for batch in self.batches if batch.partition == partition]
        return [record.value for batch in mine for record in batch.records]

    def drain(self, handle: Any = None, **options: Any) -> None:
        handle = handle or self.batches.append
        self.client.consume(self.topic, self.group, handle, until_end=True, **options)

    def start(self, handle: Any = None, **options: Any) -> Future:
        return self.pool.submit(
            self.client.consume, self.topic, self.group, handle or self.batches.append,
            stop=self.stop, on_error=lambda _, error: self.errors.put(error), **options)

    def stored(self, partition: int) -> bytes | None:
        return self.client.get(self.group, self.topic, partition=partition).value

    def store(self, partition: int, value: str | None) -> None:
        self.producer.append(self.group, value, key=self.topic, partition=partition)


class ConsumeTest(WithGroup):
    def test_a_second_run_resumes_and_batches_double_up_to_their_limit(self) -> None:
        offsets = self.append(self.topic, 0, *map(str, range(20)))
        self.drain(batch_records=6)
        self.assertEqual([len(batch.records) for batch in self.batches], [1, 2, 4, 6, 6, 1])
        epoch = self.batches[-1].records[-1].leader_epoch
        wanted = {"topicId": self.topic_id, "offset": offsets[-1] + 1, "lastEpoch": epoch}
        self.assertEqual(json.loads(self.stored(0)), {k: str(v) for k, v in wanted.items()})
        self.append(self.topic, 0, "20")
        self.drain()
        self.assertEqual(self.values(0), [b"%d" % number for number in range(21)])

    def test_with_an_interval_the_end_stores_one_position_for_all_batches(self) -> None:
        offsets = self.append(self.topic, 0, *map(str, range(20)))
        self.drain(store_interval=1e9)
        stored = [json.loads(one.value) for one in self.client.tail(self.group, 0, follow=False)]
        self.assertEqual([int(one["offset"]) for one in stored], [offsets[0], offsets[-1] + 1])

    def test_a_batch_ends_at_about_one_mebibyte(self) -> None:
        for _ in range(12):
            self.append(self.topic, 0, bytes(400_000))
        self.drain()
        sizes = [len(batch.records) for batch in self.batches]
        self.assertEqual(sum(sizes), 12)
        self.assertLessEqual(max(sizes), 3)

    def test_the_start_counts_only_once_and_an_idle_partition_stores_nothing_more(self) -> None:
        self.append(self.topic, 0, "old")
        self.drain(start="latest")
        self.append(self.topic, 0, "new")
        self.drain(start="latest")
        self.assertEqual(self.values(0), [b"new"])
        self.assertEqual(len(list(self.client.tail(self.group, 1, follow=False))), 1)
        self.assertIsNone(self.stored(2))

    def test_a_time_is_a_start(self) -> None:
        self.append(self.topic, 0, "a")
        self.drain(start=datetime.datetime(2001, 1, 1, tzinfo=datetime.UTC))
        self.assertEqual(self.values(0), [b"a"])

    def test_until_end_leaves_later_records_alone(self) -> None:
        def handle(batch: Batch) -> None:
            self.batches.append(batch)
            self.append(self.topic, 0, "later")

        self.append(self.topic, 0, "a", "b")
        self.drain(handle)
        self.assertEqual(self.values(0), [b"a", b"b"])

    def test_a_bad_record_fails_alone_until_a_position_behind_it_is_stored(self) -> None:
        def handle(batch: Batch) -> None:
            if any(record.value == b"bad" for record in batch.records):
                # An error of the handler's own topics must not end the member.
                raise RefusedError("no", reason="ACCESS_DENIED")
            self.batches.append(batch)

        offsets = self.append(self.topic, 0, "a", "b", "bad", "c")
        running = self.start(handle)
        errors = [self.errors.get(timeout=WAIT) for _ in range(3)]
        self.assertEqual([(error.first_offset, error.last_offset) for error in errors],
                         [(offsets[1], offsets[2]), (offsets[2], offsets[3]), (offsets[2],) * 2])
        self.append(self.topic, 1, "other")
        until("the other partition goes on", lambda: self.values(1))
        skip = f"--group={self.group} --skip={offsets[2]} --topic-id={self.topic_id}"
        self.assertRegex(str(errors[-1]), f"run: quorumctl seek {skip} -- {self.topic}:0$")
        self.store(0, json.dumps({"offset": offsets[3]}))
        until("the record is skipped", lambda: self.values(0) == [b"a", b"b", b"c"])
        self.stop.set()
        self.assertIsNone(running.result(WAIT))

    def test_with_until_end_a_failure_ends_the_call(self) -> None:
        async def never_runs() -> None:
            pass

        (offset,) = self.append(self.topic, 0, "a")
        self.addCleanup((work := never_runs()).close)
        for handle, cause in [(lambda _: 1 / 0, ZeroDivisionError), (lambda _: work, TypeError)]:
            with self.assertRaises(HandlerError) as caught:
                self.drain(handle)
            self.assertIsInstance(caught.exception.__cause__, cause)
        self.assertRaises(SystemExit, self.drain, lambda _: sys.exit(3))
        self.assertEqual(json.loads(self.stored(0))["offset"], str(offset))

    def test_with_until_end_a_failed_partition_does_not_starve_the_other(self) -> None:
        def handle(batch: Batch) -> None:
            self.batches.append(batch)
            if batch.partition == 0:
                raise ValueError("bad")
            until("the other partition has failed", lambda: self.values(0))

        self.append(self.topic, 0, "bad", "behind")
        self.append(self.topic, 1, *["good"] * 30)
        self.assertRaisesRegex(HandlerError, "to skip the record", self.drain, handle,
                               batch_records=1)
        self.assertEqual((self.values(0), self.values(1)), ([b"bad"], [b"good"] * 30))

    def test_an_input_that_loses_its_history_ends_the_call(self) -> None:
        self.topic = self.client.create_topic(
            f"{self.topic}keys", config={**COMPACT, "history.ms": 86_400_000}).name
        self.client.kv(self.topic).put("k", "a")
        running = self.start()
        until("the member works", lambda: self.values(0))
        self.client.alter_topic(self.topic, {"history.ms": None})
        self.assertRaisesRegex(RefusedError, "no history.ms", running.result, WAIT)

    def test_a_position_that_is_gone_or_unreadable_is_never_overwritten(self) -> None:
        self.append(self.topic, 0, "a")
        for value, kind, text in [
            ("", RefusedError, "is no position"),
            ('{"offset":"1000"}', RecordsGoneError, "is gone: the log ends at"),
            ('{"offset":"0","topicId":"1"}', RefusedError, "TOPIC_REPLACED.* is gone"),
        ]:
            self.store(0, value)
            advice = f"{text}.*run: quorumctl seek --group={self.group} --repair -- {self.topic}:0$"
            self.assertRaisesRegex(kind, advice, self.drain)
            self.assertEqual((self.stored(0), self.batches), (value.encode(), []))
        self.store(0, None)
        self.drain()
        self.assertEqual(self.values(0), [b"a"])

    def test_a_stop_lets_the_running_batch_finish_and_starts_no_other(self) -> None:
        def handle(batch: Batch) -> None:
            self.batches.append(batch)
            self.stop.set()
            until("the partition is revoked", lambda: batch._grant.revoked)
            self.assertTrue(batch.active and not batch.wait(0))

        offsets = self.append(self.topic, 0, "a", "b")
        self.assertIsNone(self.start(handle).result(WAIT))
        self.assertEqual((self.values(0), self.errors.qsize()), ([b"a"], 0))
        self.assertEqual(json.loads(self.stored(0))["offset"], str(offsets[1]))

    def test_a_replaced_member_is_told_and_stores_nothing(self) -> None:
        def hang(batch: Batch) -> None:
            self.batches.append(batch)
            batch.wait(WAIT)

        self.append(self.topic, 0, "a")
        old = self.start(hang, member="m")
        until("the handler runs", lambda: self.batches)
        self.assertRaises(HandlerError, self.drain, lambda _: 1 / 0, member="m")
        self.assertIsInstance(old.exception(WAIT), quorum.MemberReplacedError)
        self.assertFalse(self.batches[0].active)
        self.drain()
        self.assertEqual(self.values(0), [b"a", b"a"])

    def test_two_inputs_of_one_group_each_get_all_their_partitions(self) -> None:
        self.client.create_topic(other := f"{self.topic}b", 2)
        self.start()
        until("the member owns all", lambda: self.stored(0) and self.stored(1))
        for partition in (0, 1):
            self.append(other, partition, "x")
        self.client.consume(other, self.group, self.batches.append, until_end=True)
        self.assertEqual([self.values(0), self.values(1)], [[b"x"]] * 2)

    def test_a_new_partition_is_read_whole_until_the_input_outgrows_the_group(self) -> None:
        running = self.start(start="latest")
        until("the member runs", lambda: self.stored(0))
        self.client.increase_partitions(self.topic, 3)
        self.append(self.topic, 2, "first")
        until("the new partition is read", lambda: self.values(2) == [b"first"])
        self.client.increase_partitions(self.topic, 4)
        self.assertIn(f"--partitions=4 --force -- {self.group}", str(running.exception(WAIT)))

    def test_a_deleted_input_ends_the_call(self) -> None:
        running = self.start()
        until("the member runs", lambda: self.stored(0))
        self.client.delete_topic(self.topic)
        self.assertEqual(running.exception(WAIT).reason, "UNKNOWN_TOPIC_OR_PARTITION")

    def test_unfit_topics_are_refused_before_the_join(self) -> None:
        def made(name: str, partitions: int, config: dict[str, str]) -> str:
            return self.client.create_topic(self.topic + name, partitions, config=config).name

        for topic, group, text in [
            (self.topic, "missing", "topic create --partitions=2 .* -- missing$"),
            ("missing", self.group, "UNKNOWN_TOPIC"),
            (self.topic, self.topic, "the topic itself"),
            (self.topic, made("plain", 2, {}), "needs cleanup.policy=compact"),
            (self.topic, made("keys", 2, {**COMPACT, "key.partitioner": "murmur2"}), "partitioner"),
            (self.topic, made("small", 1, COMPACT), "--partitions=2 --force -- .*small$"),
            (f"{self.topic}small", self.group, "and no history.ms"),
            (made("zero", 1, {**COMPACT, "history.ms": "0"}), self.group, "and no history.ms"),
            (self.topic, made("pre", 2, {**COMPACT, "key.partitioner": "prefix"}), "partitioner"),
            (made("state", 1, {"cleanup.policy": "snapshot"}), self.group, "policy=snapshot"),
        ]:
            self.assertRaisesRegex(RefusedError, text, self.client.consume, topic, group, print)

    def start_async(self, handle: Any, **options: Any) -> Future:
        """In the loop of the plain client, because two loops disturb each other."""
        work = aio.Client(self.client._core).consume(self.topic, self.group, handle, **options)
        return asyncio.run_coroutine_threadsafe(work, self.client._thread.loop)

    def test_with_asyncio_a_cancelled_call_lets_its_handler_finish(self) -> None:
        async def handle(batch: Batch) -> None:
            self.batches.append(batch)
            await asyncio.to_thread(until, "a revoke", lambda: batch._grant.revoked)

        offsets = self.append(self.topic, 0, "a", "b")
        running = self.start_async(handle)
        until("the handler runs", lambda: self.batches)
        running.cancel()
        until("the member has left", lambda: not self.client.owners(self.group,
                                                                     name=self.topic).members)
        self.assertEqual(json.loads(self.stored(0))["offset"], str(offsets[1]))

    def test_with_asyncio_a_loss_cancels_the_handler(self) -> None:
        async def handle(batch: Batch) -> None:
            self.batches.append(batch)
            await asyncio.Event().wait()

        self.append(self.topic, 0, "a")
        old = self.start_async(handle, member="m", on_error=lambda _, one: self.errors.put(one))
        until("the handler runs", lambda: self.batches)
        self.drain(member="m")
        self.assertIsInstance(old.exception(WAIT), quorum.MemberReplacedError)
        self.assertEqual((self.values(0), self.errors.qsize()), ([b"a", b"a"], 0))
        self.append(self.topic, 0, "b")
        failed = self.start_async(id, until_end=True).exception(WAIT)
        self.assertIn("async def", str(failed))


class ExamplesTest(WithNode):
    def start(self, name: str, *arguments: str) -> subprocess.Popen[str]:
        words = [sys.executable, "-B", ROOT / "client/examples/python" / name, self.node.address]
        copy = self.enterContext(subprocess.Popen([*words, *arguments], stdout=subprocess.PIPE,
                                                  text=True))
        self.addCleanup(copy.kill)
        self.addCleanup((watchdog := threading.Timer(WAIT, copy.kill)).cancel)
        watchdog.start()
        return copy

    def setUp(self) -> None:
        self.client.create_topic("orders", 2)
        self.addCleanup(self.client.delete_topic, "orders")
        self.producer = self.client.producer()

    def test_the_consumer_repeats_nothing_after_sigterm(self) -> None:
        self.client.create_topic("billing", 2, config=COMPACT)
        for value in ("one", "two"):
            (offset,) = self.append("orders", 1, value)
            copy = self.start("consume.py")
            self.assertEqual(copy.stdout.readline(), f"1 {offset} b'{value}'\n")
            copy.terminate()
            self.assertEqual((copy.communicate()[0], copy.returncode), ("", 0))

    def test_the_pipeline_writes_each_result_once_through_kills(self) -> None:
        def results(partition: int) -> list[bytes]:
            tail = self.client.tail("invoices", partition, follow=False)
            return [record.value for record in tail if record.key != b"position"]

        self.client.create_topic("invoices", 2, config={"lead.grace.ms": 300})
        self.addCleanup(self.client.delete_topic, "invoices")
        wanted: list[bytes] = []
        for end in (subprocess.Popen.kill, subprocess.Popen.kill, subprocess.Popen.terminate):
            values = [b"%d" % number for number in range(len(wanted), len(wanted) + 300)]
            wanted += [b"invoice for " + value for value in values]
            before = len(results(0))
            for partition in (0, 1):
                self.append("orders", partition, *values)
            copy = self.start("pipeline.py")
            until("the copy works", lambda: len(results(0)) > before)
            if end is subprocess.Popen.terminate:
                until("all is done", lambda: min(len(results(0)), len(results(1))) >= len(wanted))
            end(copy)
        self.assertEqual((copy.wait(), results(0), results(1)), (0, wanted, wanted))

    def test_the_pipeline_fails_while_a_partition_of_its_input_has_no_output(self) -> None:
        self.client.create_topic("invoices", 1)
        self.addCleanup(self.client.delete_topic, "invoices")
        self.assertEqual(self.start("pipeline.py").wait(), 1)
        self.client.increase_partitions("invoices", 2)
        self.append("orders", 1, "paid")
        copy = self.start("pipeline.py")
        self.assertEqual(next(self.client.tail("invoices", 1)).value, b"invoice for paid")
        self.client.increase_partitions("orders", 3)
        self.assertEqual(copy.wait(), 1)

    def test_the_control_plane_retries_each_object_and_deletes_it_after_its_cleanup(self) -> None:
        def hear(*wanted: str) -> None:
            missing = set(wanted)
            while missing:
                self.assertTrue(line := copy.stdout.readline())
                missing = {text for text in missing if not line.startswith(text)}

        self.client.create_topic("tenants", 4, config={**COMPACT, "key.partitioner": "prefix"})
        kv, files = self.client.kv("tenants"), Path(self.enterContext(TemporaryDirectory()))
        (files / "acme.a").mkdir()
        for key, value in [("acme/a", '{"spec":"s"}'), ("acme/b", "[]"), ("../x", '{"spec":"s"}'),
                           ("acme/c", '{"spec":"s","note":1}')]:
            kv.put(key, value)
        copy = self.start("control_plane.py", "one", str(files))
        hear("acme/a: failed", "acme/b: failed", "acme/c: ready with s")
        self.assertEqual(kv.get("acme/c").value, b'{"note":1,"spec":"s","status":"s"}')
        (files / "acme.a").rmdir()
        hear("acme/a: ready with s")
        kv.put("acme/c", '{"spec":"s","deleting":true}')
        hear("acme/c: deleted")
        self.assertIsNone(kv.get("acme/c"))
        self.assertEqual({one.name: one.read_text() for one in files.iterdir()}, {"acme.a": "s"})
        copy.terminate()
        self.assertEqual(copy.wait(), 0)

    def test_a_cancelled_worker_of_the_control_plane_waits_for_its_effect(self) -> None:
        async def cancel() -> None:
            worker = asyncio.create_task(example["in_thread"](lambda: go.wait(WAIT)))
            await asyncio.sleep(0)
            worker.cancel()
            done, _ = await asyncio.wait([worker], timeout=0.2)
            go.set()
            await asyncio.wait([worker])
            self.assertEqual((done, worker.cancelled()), (set(), True))

        example = runpy.run_path(str(ROOT / "client/examples/python/control_plane.py"))
        go = threading.Event()
        asyncio.run(cancel())


if __name__ == "__main__":
    case_report.main()
