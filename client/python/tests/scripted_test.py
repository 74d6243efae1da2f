"""Tests the client with a node whose failures follow a script."""

import asyncio
import gc
import signal
import subprocess
import sys
import textwrap
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

import case_report
import quorum_client as quorum
from quorum_client import FencedError, RefusedError, UnknownOutcomeError
from scripted_node import Hold, ScriptedNode, fail, refuse
from support import WAIT, until
from tcp_proxy import Proxy

START = {"progress": {"next_offset": 0, "topic_id": 7}}


def records(*offsets: int) -> dict[str, Any]:
    batch = {"leader_epoch": 1, "records": [{"offset_delta": offset} for offset in offsets]}
    return {"records": {"batches": [batch], "next_offset": offsets[-1] + 1}, "last_epoch": 1}


class Scripted(unittest.TestCase):
    def setUp(self) -> None:
        # A busy machine must cause no attempt that the script does not expect.
        self.enterContext(mock.patch("quorum_client._attempts.ATTEMPT_SECONDS", WAIT))
        self.enterContext(mock.patch("quorum_client._feeds.HEARTBEAT_SECONDS", WAIT))
        self.node = ScriptedNode()
        self.addCleanup(self.node.close)

    def connect(self) -> quorum.Client:
        client = quorum.connect(self.node.address, timeout=WAIT)
        self.addCleanup(client.abort)
        return client

    def hold(self) -> Hold:
        self.node.appends.append(hold := Hold())
        return hold


class ProducerTest(Scripted):
    def test_a_lost_attempt_is_repeated_with_the_same_numbers(self) -> None:
        producer = self.connect().producer()
        producer.append("t", "a", partition=0)
        self.node.appends += [fail("UNAVAILABLE"), fail("UNAVAILABLE", "COMMIT_UNKNOWN")]
        self.assertEqual(producer.append("t", "b", partition=0).offset, 1)
        self.assertEqual(self.node.batches()[1:], [(1, 0, 1, [b"b"])] * 3)

    def test_a_refusal_frees_the_number_and_an_unknown_outcome_takes_the_next_epoch(self) -> None:
        producer = self.connect().producer()
        producer.append("t", "a", partition=0)
        self.node.appends += [refuse("RESTORING"), fail("UNAVAILABLE"), refuse("RESTORING")]
        self.assertRaises(RefusedError, producer.append, "t", "b", partition=0)
        self.assertRaises(UnknownOutcomeError, producer.append, "t", "c", partition=0)
        producer.append("t", "d", partition=0)
        wanted = [(1, 0, 1, [b"b"]), (1, 0, 1, [b"c"]), (1, 0, 1, [b"c"]), (1, 1, 0, [b"d"])]
        self.assertEqual(self.node.batches()[1:], wanted)

    def test_a_forgotten_producer_sends_again_only_what_is_certainly_absent(self) -> None:
        producer = self.connect().producer()
        self.node.appends += [refuse("UNKNOWN_PRODUCER")]
        producer.append("t", "a", partition=0)
        self.node.appends += [fail("UNAVAILABLE"), refuse("UNKNOWN_PRODUCER")]
        self.assertRaises(UnknownOutcomeError, producer.append, "t", "b", partition=0)
        producer.append("t", "c", partition=0)
        wanted = [(1, [b"a"]), (2, [b"a"]), (2, [b"b"]), (2, [b"b"]), (3, [b"c"])]
        self.assertEqual([(batch[0], batch[3]) for batch in self.node.batches()], wanted)

    def test_a_named_producer_ends_on_its_partition(self) -> None:
        producer = self.connect().producer("me")
        for partition, (step, first, later) in enumerate([
            (fail("DATA_LOSS"), UnknownOutcomeError, RefusedError),
            (refuse("PRODUCER_FENCED"), FencedError, FencedError),
            (refuse("UNKNOWN_PRODUCER"), RefusedError, RefusedError),
        ]):
            self.node.appends.append(step)
            self.assertRaises(first, producer.append, "t", "a", partition=partition)
            self.assertRaises(later, producer.append, "t", "b", partition=partition)
            self.assertRaises(later, producer.init, "t", partition)
        self.assertEqual(len(self.node.requests), 3)

    def test_nothing_commits_behind_a_failed_send_of_a_named_producer(self) -> None:
        producer, hold = self.connect().producer("me", batch_bytes_max=1), self.hold()
        self.node.appends.append(refuse("RECORD_TOO_LARGE", "INVALID_ARGUMENT"))
        first, result, position = (producer.send("t", value, partition=0) for value in "abc")
        self.assertFalse(result.cancel())
        hold.go.set()
        self.assertRaisesRegex(RefusedError, "^RECORD_TOO_LARGE", producer.flush)
        self.assertEqual(first.result().offset, 0)
        self.assertRaisesRegex(RefusedError, "an earlier send", position.result)
        self.assertRaisesRegex(RefusedError, "an earlier", producer.append, "t", "d", partition=0)
        producer.append("t", "e", partition=1)
        self.assertEqual([batch[3] for batch in self.node.batches()], [[b"a"], [b"b"], [b"e"]])

    def test_a_send_that_gets_no_id_ends_a_named_producer_too(self) -> None:
        producer = self.connect().producer("me", timeout=0.5)
        self.node.withholds_ids = True
        self.assertRaises(RefusedError, producer.send("t", "a", partition=0).result)
        self.node.withholds_ids = False
        self.assertRaisesRegex(RefusedError, "an earlier", producer.append, "t", "b", partition=0)

    def test_a_named_producer_goes_on_after_a_refusal_that_its_caller_has_awaited(self) -> None:
        producer = self.connect().producer("me")
        self.node.appends.append(refuse("RECORD_TOO_LARGE", "INVALID_ARGUMENT"))
        self.assertRaises(RefusedError, producer.append, "t", "a", partition=0)
        self.assertRaises(RefusedError, producer.send, "t", bytes(16 << 20), partition=0)
        self.assertEqual(producer.send("t", "b", partition=0).result().offset, 0)

    def test_a_client_that_closes_refuses_new_sends_and_reports_the_gravest_failure(self) -> None:
        def is_closed(producer: quorum.Producer) -> bool:
            return producer._core._closed is not None

        client, holds = self.connect(), [Hold(), Hold()]
        producers = [client.producer() for _ in holds]
        for producer, hold, end in zip(
            producers, holds, [refuse("RESTORING"), fail("DATA_LOSS")], strict=True
        ):
            self.node.appends.append(lambda call, steps=(hold, end): [one(call) for one in steps])
            producer.send("t", "a", partition=0)
            self.assertTrue(hold.reached.wait(WAIT))
        closing = self.enterContext(ThreadPoolExecutor()).submit(client.close)
        self.addCleanup(client.abort)
        until("all producers are closed", lambda: all(map(is_closed, producers)))
        self.assertRaisesRegex(RefusedError, "closed", producers[1].send, "t", "b", partition=0)
        self.assertRaisesRegex(RefusedError, "closed", client.producer)
        for hold in holds:
            hold.go.set()
        self.assertRaises(UnknownOutcomeError, closing.result, WAIT)
        client.close()

    def test_a_block_that_raises_still_flushes_and_logs_a_failed_send(self) -> None:
        for kind in KeyError, KeyboardInterrupt:
            self.node.appends.append(refuse("RESTORING"))
            with self.assertLogs("quorum_client", "ERROR") as logs, self.assertRaises(kind):
                with self.connect() as client:
                    client.producer().send("t", "a", partition=0)
                    raise kind
            self.assertIn("a send has failed: RESTORING", logs.output[-1])

    def test_appends_gather_while_a_batch_is_on_its_way(self) -> None:
        producer = self.connect().producer(batch_bytes_max=12, timeout=100 * WAIT)
        hold = self.hold()
        producer.send("t", "a", partition=0)
        self.assertTrue(hold.reached.wait(WAIT))
        futures = [producer.send("t", value, partition=0) for value in "bcde"]
        producer.send("t", "f", partition=0, expected_offset=4)
        producer.send("t", "g", partition=0)
        self.assertTrue(futures.pop(0).cancel())
        hold.go.set()
        producer.flush()
        self.assertEqual([future.result().offset for future in futures], [1, 2, 3])
        values = [b"".join(batch[3]) for batch in self.node.batches()]
        # A run is not divided to fill a batch.
        self.assertIn(values, ([b"a", b"cd", b"e", b"f", b"g"], [b"a", b"c", b"de", b"f", b"g"]))
        self.assertEqual({method for method, _ in self.node.requests[1:]}, {"AppendStream"})

    @mock.patch("quorum_client._gatherer._IDLE_SECONDS", WAIT)
    def test_a_stream_that_the_node_ends_is_replaced_at_once(self) -> None:
        producer = self.connect().producer()
        producer.append("t", "a", partition=0)
        producer.append("t", "b", partition=0)
        self.node.appends.append(refuse("THROTTLED", "RESOURCE_EXHAUSTED"))
        producer.append("t", "c", partition=0)
        self.assertEqual([method for method, _ in self.node.requests[1:]], ["AppendStream"] * 3)
        self.assertEqual(self.node.streams, 2)

    def test_a_partition_that_hangs_does_not_stop_the_others(self) -> None:
        producer = self.connect().producer()
        for partition in (0, 1):
            producer.append("t", "a", partition=partition)
        hold = self.hold()
        hanging = producer.send("t", "b", partition=0)
        self.assertTrue(hold.reached.wait(WAIT))
        producer.append("t", "b", partition=1)
        self.assertFalse(hanging.done())

    def assert_gathers_behind(self, in_flight: int, value: bytes) -> None:
        self.node.partition_count = in_flight + 2
        producer = self.connect().producer(timeout=10 * WAIT)
        # The first batch of a partition goes alone.
        for partition in range(in_flight + 2):
            producer.append("t", "a", partition=partition)
        self.node.requests.clear()
        holds = [self.hold() for _ in range(in_flight)]
        for partition, hold in enumerate(holds):
            producer.send("t", value, partition=partition)
            self.assertTrue(hold.reached.wait(WAIT / 4), f"request {partition} waits")
        for partition in (in_flight, in_flight + 1):
            producer.send("t", value, partition=partition)
            time.sleep(0.05)
        holds[0].go.set()
        until("the next request", lambda: len(self.node.requests) > in_flight)
        self.assertEqual([len(entries) for _, entries in self.node.requests], [1] * in_flight + [2])

    def test_old_requests_make_room_up_to_sixteen(self) -> None:
        self.assert_gathers_behind(16, b"b")

    def test_large_requests_make_no_room(self) -> None:
        self.assert_gathers_behind(2, bytes(200 << 10))

    def test_records_without_a_key_reach_all_partitions(self) -> None:
        with self.connect().producer() as producer:
            futures = [producer.send("t", bytes(9000)) for _ in range(6)]
        self.assertEqual(sorted(sent.result().partition for sent in futures), [0, 0, 1, 1, 2, 2])

    def test_flush_reports_a_failed_send_and_prefers_an_unknown_outcome(self) -> None:
        producer = self.connect().producer(batch_bytes_max=1)
        self.node.appends += [refuse("RESTORING"), fail("DATA_LOSS"), refuse("RESTORING")]
        for value in "abc":
            producer.send("t", value, partition=0)
        self.assertRaises(UnknownOutcomeError, producer.flush)
        producer = self.connect().producer()
        self.node.appends.append(refuse("RESTORING"))
        with self.assertRaisesRegex(RefusedError, "RESTORING"), producer:
            producer.send("t", "d", partition=0)
        self.assertRaisesRegex(RefusedError, "closed", producer.send, "t", "e", partition=0)

    @mock.patch("quorum_client._unheard._UNHEARD_SECONDS", 0)
    def test_a_failed_send_that_no_flush_reports_is_logged(self) -> None:
        self.node.appends.append(refuse("RESTORING"))
        with self.assertLogs("quorum_client", "ERROR") as logs:
            self.connect().producer().send("t", "a", partition=0)
            until("the log has a line", lambda: logs.output)
        self.assertRegex(logs.output[0], "1 failed sends.* to t: RESTORING")

    def test_abort_tells_the_appends_on_their_way_from_the_others(self) -> None:
        client, hold = self.connect(), self.hold()
        producer = client.producer()
        sent = producer.send("t", "a", partition=0)
        self.assertTrue(hold.reached.wait(WAIT))
        waiting = producer.send("t", "b", partition=0)
        client.abort()
        self.assertIsInstance(sent.exception(0), UnknownOutcomeError)
        self.assertIsInstance(waiting.exception(0), RefusedError)
        self.assertRaisesRegex(RefusedError, "closed", client.describe_topic, "t")

    def test_a_topic_without_partitions_is_a_malformed_answer(self) -> None:
        self.node.partition_count = 0
        producer = self.connect().producer(timeout=0.5)
        self.assertRaises(RefusedError, producer.send, "t", "a", key="k")

    def test_without_a_node_an_append_is_refused(self) -> None:
        producer = self.connect().producer(timeout=0.5)
        self.node.close()
        self.assertRaises(RefusedError, producer.append, "t", "a", partition=0)

    def test_a_callback_that_would_wait_for_itself_gets_an_error(self) -> None:
        producer, hold, errors = self.connect().producer(), self.hold(), []

        def callback(unused: object) -> None:
            with self.assertRaises(RuntimeError) as caught:
                producer.append("t", "b", partition=0)
            errors.append(str(caught.exception))

        producer.send("t", "a", partition=0).add_done_callback(callback)
        hold.go.set()
        producer.flush()
        self.assertRegex(errors[0], "must not wait")

    def test_wrong_arguments_are_raised_at_once(self) -> None:
        producer = self.connect().producer()
        for error, topic, value, options in [
            (TypeError, "t", 5, {}),
            (TypeError, b"t", "", {}),
            (TypeError, "t", "", {"key": 5}),
            (TypeError, "t", "", {"headers": {"a": 5}}),
            (ValueError, "", "", {}),
            (ValueError, "\udc80", "", {}),
            (ValueError, "t", "", {"partition": -1}),
            (ValueError, "t", "", {"expected_offset": 0}),
            (RefusedError, "t", bytes(16 << 20), {}),
        ]:
            self.assertRaises(error, producer.send, topic, value, **options)
        self.assertRaises(ValueError, producer.append_all, "t", [], partition=0)
        producer.flush()
        self.assertEqual(self.node.requests, [])


class TailTest(Scripted):
    def test_a_tail_continues_at_its_position_after_each_kind_of_end(self) -> None:
        got = [threading.Event() for _ in range(3)]
        ends = [fail("UNAVAILABLE", "CREDENTIAL_EXPIRED"), fail("UNAVAILABLE"),
                fail("DATA_LOSS", "RECORDS_LOST")]
        for offset, end in enumerate(ends):
            wait = lambda _, event=got[offset]: event.wait(WAIT)  # noqa: E731
            self.node.tails.append([START, records(offset), wait, end])
        tail = self.connect().tail("t", 0)
        for offset in range(3):
            self.assertEqual(next(tail).offset, offset)
            got[offset].set()
        self.assertRaisesRegex(RefusedError, "RECORDS_LOST", next, tail)
        self.assertEqual([request.offset for request in self.node.tail_requests], [0, 1, 2])

    @mock.patch("quorum_client._feeds._HEARTBEATS_MISSED", 0.0001)
    def test_a_silent_stream_is_replaced(self) -> None:
        self.node.tails += [[START]] + [[records(0)]] * 99
        self.assertEqual(next(self.connect().tail("t", 0)).offset, 0)

    def test_a_slow_link_is_not_taken_for_dead(self) -> None:
        # The record takes 7 s, and the acknowledgement of a ping waits behind it.
        link = Proxy(lambda _: self.node.address)
        link.bytes_per_second = 1e6 / 8
        large = records(0)
        large["records"]["batches"][0]["records"][0]["value"] = bytes(900_000)
        self.node.tails += [[START, large], [fail("DATA_LOSS", "RECORDS_LOST")]]
        with quorum.connect(link.address, timeout=WAIT) as client:
            self.assertEqual(len(next(client.tail("t", 0)).value), 900_000)

    def test_the_position_is_behind_the_last_record_that_was_handed_out(self) -> None:
        self.node.tails.append([START, records(0, 1, 2)])
        tail = self.connect().tail("t", 0)
        next(tail)
        self.assertEqual(tail.position, quorum.Position(1, 1, 7))

    def test_the_snapshot_of_an_application_is_only_for_events(self) -> None:
        self.node.tails.append([
            START, {"reset": {"snapshot": {"end_offset": 5}}, "resume_token": b"a"},
            {"snapshot_piece": {"data": b"state"}}, {"snapshot_end": {"next_offset": 5}},
        ])
        tail = self.connect().tail("t", 0)
        self.assertRaises(quorum.RecordsGoneError, next, tail)
        self.assertEqual(next(tail.events()), quorum.SnapshotPiece(b"state"))
        self.assertIsNone(tail.position)
        self.assertEqual((next(tail.events()), tail.position.offset), (quorum.SnapshotEnd(5), 5))

    def test_a_tail_that_is_closed_or_dropped_ends_its_stream(self) -> None:
        self.node.tails += [[START], [START, records(0)], [START]]
        client = self.connect()
        with ThreadPoolExecutor() as pool, client.tail("t", 0) as tail:
            self.assertIsNone(tail.poll(0.01))
            reading = pool.submit(list, tail)
        self.assertEqual(reading.result(), [])
        for _ in client.tail("t", 0):
            break
        until("the streams end", lambda: not self.node.open_tails)
        tail = client.tail("t", 0)
        client.close()
        self.assertRaisesRegex(RefusedError, "client is closed", next, tail)


class ClosingTest(Scripted):
    def test_no_call_keeps_the_connection_of_a_closed_client(self) -> None:
        def calls() -> int:
            return sum(type(thing).__name__ == "_AioCall" for thing in gc.get_objects())

        gc.collect()
        gc.disable()
        self.addCleanup(gc.enable)
        before, client = calls(), self.connect()
        self.node.tails.append([START])
        self.node.appends.append(refuse("RESTORING"))
        tail, producer = client.tail("t", 0), client.producer()
        tail.poll(0.01)
        self.assertRaises(RefusedError, producer.append, "t", "a", partition=0)
        for value in "bc":
            producer.append("t", value, partition=0)
        client.close()
        until("the calls are gone", lambda: calls() <= before)


class AsyncioTest(Scripted, unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.client = await quorum.aio.connect(self.node.address, timeout=WAIT)
        self.addAsyncCleanup(self.client.abort)

    async def reached(self, hold: Hold) -> None:
        self.assertTrue(await asyncio.to_thread(hold.reached.wait, WAIT))

    async def test_a_full_buffer_makes_appends_wait_in_their_order(self) -> None:
        producer, hold = self.client.producer(buffer_bytes_max=250_000), self.hold()
        values = [bytes(100_000), bytes(100_001), bytes(100_002), b"small"]
        sends = [asyncio.create_task(producer.send("t", value, partition=0)) for value in values]
        await self.reached(hold)
        self.assertEqual([send.done() for send in sends], [True, True, False, False])
        hold.go.set()
        outcomes = await asyncio.gather(*await asyncio.gather(*sends))
        self.assertEqual([outcome.offset for outcome in outcomes], [0, 1, 2, 3])

    async def test_senders_stop_waiting_once_a_full_buffer_has_room(self) -> None:
        producer, numbers = self.client.producer("me", buffer_bytes_max=500_000), iter(range(200))

        async def work() -> list[asyncio.Future[quorum.Committed]]:
            return [await producer.send("t", str(next(numbers)), partition=0) for _ in range(20)]

        await producer.send("t", bytes(500_000), partition=0)
        with mock.patch.object(producer._core, "admit", wraps=producer._core.admit) as admit:
            await asyncio.gather(*(work() for _ in range(10)))
        await producer.flush()
        values = [value for batch in self.node.batches() for value in batch[3]]
        self.assertEqual(values[1:], [b"%d" % number for number in range(200)])
        self.assertEqual(admit.call_count, 10)

    async def test_a_send_that_is_cancelled_as_it_gets_room_is_not_sent(self) -> None:
        producer = self.client.producer("me", buffer_bytes_max=100_000)

        async def first() -> None:
            future = await producer.send("t", "first", partition=0)
            sends[1].cancel()
            await producer.flush()
            self.assertTrue(future.done())

        await producer.send("t", bytes(100_000), partition=0)
        sends = [asyncio.create_task(one) for one in (
            first(), *(producer.send("t", value, partition=0) for value in ("cancelled", "last")))]
        await asyncio.gather(sends[0], await sends[2])
        self.assertTrue(sends[1].cancelled())
        values = [value for batch in self.node.batches() for value in batch[3]]
        self.assertEqual(values[1:], [b"first", b"last"])
        self.assertEqual(producer._core._held_bytes, 0)

    async def test_a_flush_reports_fencing_while_senders_keep_the_buffer_full(self) -> None:
        producer, values = self.client.producer("me", buffer_bytes_max=5000), iter(range(2000))
        self.node.appends.append(refuse("PRODUCER_FENCED"))

        async def work() -> None:
            for value in values:
                await producer.send("t", str(value), partition=0)

        first = await producer.send("t", "first", partition=0)
        senders = asyncio.gather(*(work() for _ in range(20)))
        await asyncio.wait([first])
        for _ in range(10):
            with self.assertRaises(RefusedError):
                await asyncio.sleep(0)
                await producer.flush()
        self.assertIsNotNone(next(values, None))
        await senders
        await producer.abort()

    async def test_an_abort_decides_the_sends_that_have_just_got_room(self) -> None:
        producer = self.client.producer(buffer_bytes_max=100_000)

        async def first() -> None:
            await producer.send("t", "first", partition=0)
            sends[1].cancel()
            await producer.abort()

        await producer.send("t", bytes(100_000), partition=0)
        sends = [asyncio.create_task(one) for one in (
            first(), *(producer.send("t", value, partition=0) for value in ("cancelled", "last")))]
        with self.assertRaises(RefusedError):
            await asyncio.wait_for(await sends[2], WAIT)
        self.assertEqual((len(self.node.batches()), producer._core._held_bytes), (1, 0))

    async def test_batches_of_several_partitions_share_a_request(self) -> None:
        producer = self.client.producer()
        for _ in range(2):
            await asyncio.gather(*(producer.append("t", "a", partition=p) for p in range(3)))
        self.assertEqual([len(entries) for _, entries in self.node.requests], [1, 1, 1, 3])

    async def test_cancelled_appends_keep_the_sequence_whole(self) -> None:
        producer, hold = self.client.producer(), self.hold()
        sent = asyncio.create_task(producer.append("t", "sent", partition=0))
        await self.reached(hold)
        withdrawn = await producer.send("t", "withdrawn", partition=0)
        sent.cancel()
        withdrawn.cancel()
        hold.go.set()
        await producer.append("t", "next", partition=0)
        await producer.close()
        self.assertEqual(self.node.batches(), [(1, 0, 0, [b"sent"]), (1, 0, 1, [b"next"])])

    async def test_a_cancelled_send_of_a_named_producer_leaves_no_gap(self) -> None:
        producer, hold = self.client.producer("me", batch_bytes_max=1), self.hold()
        await producer.send("t", "first", partition=0)
        await self.reached(hold)
        (await producer.send("t", "result", partition=0)).cancel()
        await producer.send("t", "position", partition=0)
        hold.go.set()
        await producer.close()
        values = [batch[3] for batch in self.node.batches()]
        self.assertEqual(values, [[b"first"], [b"result"], [b"position"]])

    async def cancel_block(self, hold: Hold) -> tuple[asyncio.Task[None], list[Any]]:
        """Cancels a block with one send on its way, and one behind it."""
        futures = []

        async def work() -> None:
            async with self.client, self.client.producer(batch_bytes_max=1) as producer:
                futures.extend([await producer.send("t", value, partition=0) for value in "ab"])
                await asyncio.Event().wait()

        task = asyncio.create_task(work())
        await self.reached(hold)
        task.cancel()
        await asyncio.sleep(0)
        return task, futures

    async def test_a_cancelled_block_waits_for_its_sends(self) -> None:
        task, futures = await self.cancel_block(hold := self.hold())
        hold.go.set()
        await asyncio.wait([task])
        self.assertTrue(task.cancelled())
        self.assertEqual([future.result().offset for future in futures], [0, 1])

    async def test_a_second_cancellation_abandons_the_sends_and_leaves_no_task(self) -> None:
        task, futures = await self.cancel_block(self.hold())
        task.cancel()
        await asyncio.wait([task])
        self.assertTrue(task.cancelled())
        outcomes = [type(future.exception()) for future in futures]
        self.assertEqual(outcomes, [UnknownOutcomeError, RefusedError])
        self.assertNotIn("quorum_client", repr(asyncio.all_tasks()))

    async def test_a_cancelled_read_loses_no_record_and_keeps_its_stream(self) -> None:
        self.node.tails.append([START, hold := Hold(), records(0)])
        async with self.client.tail("t", 0) as tail:
            with self.assertRaises(TimeoutError):
                await asyncio.wait_for(anext(tail), 0.01)
            hold.go.set()
            self.assertEqual((await anext(tail)).offset, 0)
        self.assertEqual(len(self.node.tail_requests), 1)


class ProcessTest(Scripted):
    def start(self, code: str) -> subprocess.Popen[str]:
        head = "import signal, quorum_client\n"
        # A shell may have started the tests with SIGINT ignored.
        head += "signal.signal(signal.SIGINT, signal.default_int_handler)\n"
        head += f"client = quorum_client.connect({self.node.address!r}, timeout=1e6)\n"
        words = [sys.executable, "-B", "-c", head + textwrap.dedent(code)]
        process = self.enterContext(subprocess.Popen(words, stderr=subprocess.PIPE, text=True))
        self.addCleanup(process.kill)
        return process

    def test_ctrl_c_ends_a_program_that_waits_for_a_node(self) -> None:
        hold = self.hold()
        self.node.appends += [Hold() for _ in range(9)]
        process = self.start("client.producer().append('t', 'a', partition=0)")
        self.assertTrue(hold.reached.wait(WAIT))
        process.send_signal(signal.SIGINT)
        errors = process.communicate(timeout=WAIT)[1]
        self.assertEqual(process.returncode, -signal.SIGINT, errors)
        self.assertEqual((errors.count("Traceback"), errors.split()[-1]), (1, "KeyboardInterrupt"))

    def test_a_program_that_closes_nothing_still_sends_its_appends(self) -> None:
        self.node.tails.append([START])
        process = self.start("""
            tail = client.tail('t', 0)
            client.producer().send('t', 'last', partition=0)
        """)
        errors = process.communicate(timeout=WAIT)[1]
        self.assertEqual((process.returncode, errors), (0, ""))
        self.assertEqual(self.node.batches()[0][3], [b"last"])

    def test_a_full_buffer_takes_the_memory_of_its_budget(self) -> None:
        # The whole process is measured, because tracemalloc does not see protobuf's messages.
        budget = 16 << 20
        # The small sends form runs, which must keep their futures because of the callbacks.
        for shape in ("'v'", "bytes(10_000)", "'v', headers=[('h', 'v')] * 20"):
            self.node.appends += [Hold() for _ in range(9)]
            process = self.start(f"""
                import mmap, os, sys, threading, time

                def resident():
                    return int(open('/proc/self/statm').read().split()[1]) * mmap.PAGESIZE

                def fill():
                    while True:
                        producer.send('t', {shape}, partition=0).add_done_callback(id)

                producer = client.producer(buffer_bytes_max={budget}, batch_bytes_max=100)
                before = resident()
                threading.Thread(target=fill, daemon=True).start()
                while not producer._core._waiting:
                    time.sleep(0.05)
                print(resident() - before, file=sys.stderr, flush=True)
                os._exit(0)
            """)
            used = int(process.communicate(timeout=WAIT)[1])
            self.assertTrue(budget / 2 < used < budget * 9 / 8, f"{shape} takes {used} bytes")

    def test_a_client_of_another_process_raises_instead_of_hanging(self) -> None:
        producer = self.connect().producer()
        with mock.patch("quorum_client._fork.os") as os:
            os.getpid.return_value = -1
            self.assertRaisesRegex(RuntimeError, "fork", producer.send, "t", "a", partition=0)
            self.assertRaisesRegex(RuntimeError, "fork", quorum.connect, self.node.address)


if __name__ == "__main__":
    case_report.main()
