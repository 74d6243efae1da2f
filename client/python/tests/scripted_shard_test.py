"""Tests when a shard ends, and what a member does with a function that fails or hangs."""

import asyncio
import contextlib
import queue
import threading
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from typing import Any
from unittest import mock

import case_report
import quorum_client as quorum
import scripted_lead_test as scripts
from quorum_client import FencedError, NewRecord, RefusedError, Shard, aio
from scripted_lead_test import CAUGHT_UP, added, ending, grant, held, joined, pairs, row, send
from scripted_node import Hold, Talk, fail, refuse
from support import WAIT, until


class Scripted(scripts.Scripted):
    def lead_async(self, function: Callable[[aio.Shard], Awaitable[object]], **options: Any):
        """In the loop of the plain client, because two loops disturb each other."""
        lead = aio.Client(self.client._core).lead("t", function, **{"table": False, **options})
        return asyncio.run_coroutine_threadsafe(lead, self.client._thread.loop)

    def open_table(self) -> tuple[Talk, int]:
        many = self.node.manys.get(timeout=WAIT)
        (feed,) = added(many)
        send(many, feed.id, CAUGHT_UP)
        return many, feed.id

    def hold(self) -> Hold:
        self.node.appends.append(hold := Hold())
        return hold

    def assert_released(self, talk: Talk, partition: int, token: int) -> None:
        self.assertEqual(pairs(talk.hear().release.partitions), [(partition, token)])


class PutTest(Scripted):
    def check_deadline(self, has_passed: Callable[[], object]) -> None:
        async def own(shard: aio.Shard) -> None:
            try:
                async with asyncio.timeout(None) as deadline:
                    waiting = asyncio.create_task(asyncio.to_thread(has_passed))
                    waiting.add_done_callback(lambda _: deadline.reschedule(0))
                    await shard.put("k", "once")
            except TimeoutError:
                self.shards.put(shard.active)
                await shard.put("k", "twice")

        leading = self.lead_async(own, table=True)
        grant(talk := self.admit(), 0, 9)
        self.open_table()
        self.assertIs(self.shards.get(timeout=WAIT), False)
        self.assert_released(talk, 0, 9)
        self.assertEqual([batch[3] for batch in self.node.batches()], [[b"once"]])
        self.assertFalse(leading.done())

    def test_a_deadline_before_the_answer_ends_the_shard(self) -> None:
        self.check_deadline(self.hold().reached.wait)

    def test_a_deadline_before_the_table_has_the_record_ends_the_shard(self) -> None:
        self.check_deadline(lambda: until("the answer has come",
                                          lambda: self.client._core.nodes.leaders))

    def test_a_put_that_was_never_sent_is_only_withdrawn(self) -> None:
        async def own(shard: aio.Shard) -> None:
            first = asyncio.create_task(shard.put("k", "first"))
            await asyncio.to_thread(hold.reached.wait, WAIT)
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(shard.put("k", "withdrawn"), 0.01)
            hold.go.set()
            await first
            self.shards.put(await shard.put("k", "next"))

        hold = self.hold()
        self.lead_async(own)
        self.own(self.admit(), 0, 9)
        self.assertEqual([batch[3] for batch in self.node.batches()], [[b"first"], [b"next"]])

    def test_a_revoke_lets_a_put_finish_before_the_last_step(self) -> None:
        async def own(shard: aio.Shard) -> None:
            try:
                await shard.put("k", "v")
            finally:
                self.shards.put(list(shard.table))
                await shard.put("last", "v")

        hold = self.hold()
        self.lead_async(own, table=True)
        grant(talk := self.admit(), 0, 9)
        many, feed = self.open_table()
        self.assertTrue(hold.reached.wait(WAIT))
        talk.say(revoke=held((0, 9)))
        self.assertRaises(queue.Empty, self.shards.get, timeout=0.2)
        hold.go.set()
        send(many, feed, row(0, b"k"))
        self.assertEqual(self.shards.get(timeout=WAIT), [b"k"])
        send(many, feed, row(1, b"last"))
        self.assert_released(talk, 0, 9)
        self.assertEqual(len(self.node.batches()), 2)

    def put_without_a_leader(self, **options: Any) -> tuple[Talk, Future]:
        self.enterContext(mock.patch("quorum_client._attempts._BACKOFF_MAX", 0.01))
        self.enterContext(mock.patch("quorum_client._nodes._FAILURES_TO_WARN", 10**9))
        self.node.appends += [refuse("LEADER_NOT_AVAILABLE", "UNAVAILABLE")] * 100_000
        self.lead(**options)
        shard = self.own(talk := self.admit(), 0, 9)
        return talk, self.pool.submit(shard.put, "k", "v")

    def test_a_put_waits_for_a_leader_until_its_shard_is_lost(self) -> None:
        self.client = quorum.connect(self.node.address)
        self.addCleanup(self.client.abort)
        clock = self.enterContext(mock.patch("quorum_client._producer.time"))
        # The put seems to be an hour old.
        clock.monotonic.return_value = self.client._thread.loop.time() - 3600
        talk, putting = self.put_without_a_leader()
        until("the put is repeated", lambda: len(self.node.requests) > 3 or putting.done())
        self.assertFalse(putting.done())
        talk.say(lost=held((0, 9)))
        self.assertEqual(putting.exception(WAIT).reason, "PRODUCER_FENCED")

    def test_the_program_may_limit_that_wait(self) -> None:
        _, putting = self.put_without_a_leader(append_timeout=0.5)
        self.assertIsInstance(putting.exception(WAIT), quorum.QuorumError)

    def put_behind_a_stalled_table(self) -> tuple[Shard, Callable[[], None], Future]:
        """Also returns a function that gives the record to the table, and the outcome of `put`."""
        self.client = quorum.connect(self.node.address)
        self.addCleanup(self.client.abort)
        # The function outlasts the put, as one that calls it would.
        self.addCleanup((go := threading.Event()).set)
        self.lead(lambda shard: [self.idle(shard), go.wait()], table=True)
        self.talk = self.admit()
        grant(self.talk, 0, 9)
        many, feed = self.open_table()
        shard = self.shards.get(timeout=WAIT)
        putting = self.pool.submit(shard.put, "k", "v")
        send(many, feed, {"progress": {"stalled": {"reason": "LEADER_NOT_AVAILABLE"}}})
        self.let_the_table_lag(shard, 120)
        self.assertRaises(TimeoutError, putting.result, 0.5)
        return shard, lambda: send(many, feed, row(0, b"k")), putting

    def test_a_put_waits_for_a_table_without_a_leader_while_its_shard_lives(self) -> None:
        shard, deliver, putting = self.put_behind_a_stalled_table()
        deliver()
        putting.result(WAIT)
        self.assertEqual((shard.table.get("k"), shard.active), (b"v", True))

    def test_a_failed_send_ends_that_wait(self) -> None:
        shard, _, putting = self.put_behind_a_stalled_table()
        self.node.appends.append(refuse("RECORD_TOO_LARGE", "INVALID_ARGUMENT"))
        with self.assertLogs("quorum_client", "ERROR"):
            shard.send(NewRecord("refused"))
            self.assertEqual(putting.result(WAIT).offset, 0)
        self.assertRaises(RefusedError, shard.put, "k", "twice")

    def test_a_failed_send_also_ends_that_wait_after_a_revoke(self) -> None:
        shard, _, putting = self.put_behind_a_stalled_table()
        self.talk.say(revoke=held((0, 9)))
        until("the revoke has arrived", lambda: not shard.active)
        self.assertRaises(TimeoutError, putting.result, 0.1)
        self.node.appends.append(refuse("RECORD_TOO_LARGE", "INVALID_ARGUMENT"))
        with self.assertLogs("quorum_client", "ERROR"):
            shard.send(NewRecord("refused"))
            self.assertEqual(putting.result(WAIT).offset, 0)
        self.assertRaises(RefusedError, shard.put, "k", "twice")

    def test_a_member_and_its_puts_outlast_an_unknown_signing_key(self) -> None:
        unknown_key = refuse("UNAUTHENTICATED", "UNAUTHENTICATED", cause="unknown_signing_key")
        self.lead()
        shard = self.own(talk := self.admit(), 0, 9)
        for _ in range(3):
            talk.end(unknown_key)
            talk, _ = self.join()
        joined(talk, (0, 9))
        self.node.appends += [unknown_key] * 3
        self.assertEqual(shard.put("k", "v").offset, 0)


class SendTest(Scripted):
    def send_behind_a_held_batch(self, shard: Shard, values: str) -> tuple[Hold, list[Future]]:
        hold = self.hold()
        shard.send(NewRecord("first"))
        self.assertTrue(hold.reached.wait(WAIT))
        return hold, [shard.send(NewRecord(value)) for value in values]

    def test_sends_share_a_commit_and_flush_waits_for_the_table(self) -> None:
        self.lead(table=True)
        grant(self.admit(), 0, 9)
        many, feed = self.open_table()
        hold, futures = self.send_behind_a_held_batch(shard := self.shards.get(timeout=WAIT), "ab")
        flushing = self.pool.submit(shard.flush)
        hold.go.set()
        self.assertEqual([future.result(WAIT).offset for future in futures], [1, 2])
        self.assertEqual([batch[3] for batch in self.node.batches()], [[b"first"], [b"a", b"b"]])
        self.assertRaises(TimeoutError, flushing.result, 0.1)
        send(many, feed, row(2, b"k"))
        flushing.result(WAIT)

    @mock.patch("quorum_client._pauses._FIRST_SECONDS", 10 * WAIT)
    def test_a_refused_send_stops_all_later_ones_and_pauses_the_shard(self) -> None:
        errors: queue.Queue[BaseException] = queue.Queue()
        leading = self.lead(on_error=lambda _, error: errors.put(error))
        shard = self.own(talk := self.admit(), 0, 9)
        hold, futures = self.send_behind_a_held_batch(shard, "abc")
        too_large = refuse("RECORD_TOO_LARGE", "INVALID_ARGUMENT")
        self.node.appends += [too_large, lambda _: None, too_large, too_large]
        with self.assertLogs("quorum_client", "ERROR") as logs:
            hold.go.set()
            self.assert_released(talk, 0, 9)
        self.assertRegex(logs.output[0], "t:0.*RECORD_TOO_LARGE")
        self.assertEqual(errors.get(timeout=WAIT).reason, "RECORD_TOO_LARGE")
        self.assertEqual([future.exception(0) is None for future in futures], [True, False, False])
        self.assertEqual(self.node.batches()[-1][3], [b"b"])
        for _ in range(2):
            self.assertRaisesRegex(RefusedError, "RECORD_TOO_LARGE", shard.flush)
        grant(talk, 0, 12)
        self.settle(talk)
        self.assertTrue(self.shards.empty() and errors.empty() and not leading.done())

    def test_a_refused_put_leaves_the_shard_alone(self) -> None:
        self.lead()
        shard = self.own(self.admit(), 0, 9)
        self.node.appends.append(refuse("RECORD_TOO_LARGE", "INVALID_ARGUMENT"))
        self.assertRaises(RefusedError, shard.put, "k", "v")
        self.assertEqual((shard.send(NewRecord("v")).result(WAIT).offset, shard.active), (0, True))

    def test_a_revoked_partition_moves_after_its_sends(self) -> None:
        async def own(shard: aio.Shard) -> None:
            await shard.send(NewRecord("a"), NewRecord("b"))
            await asyncio.to_thread(hold.reached.wait, WAIT)
            self.shards.put(await shard.send(NewRecord("c")))
            await shard.flush()

        hold = self.hold()
        self.lead_async(own)
        last = self.own(talk := self.admit(), 0, 9)
        talk.say(revoke=held((0, 9)))
        self.assertRaises(queue.Empty, talk.heard.get, timeout=0.2)
        hold.go.set()
        self.assert_released(talk, 0, 9)
        self.assertEqual(last.result().offset, 2)

    def test_closing_the_client_flushes_a_shard_and_refuses_new_sends(self) -> None:
        hold = self.hold()
        self.lead()
        shard = self.own(self.admit(), 0, 9)
        shard.send(NewRecord("a"))
        self.assertTrue(hold.reached.wait(WAIT))
        last = shard.send(NewRecord("b"))
        closing = self.pool.submit(self.client.close)
        self.assertRaises(TimeoutError, closing.result, 0.5)
        self.assertRaisesRegex(RefusedError, "closed", shard.send, NewRecord("late"))
        hold.go.set()
        closing.result(WAIT)
        self.assertEqual(last.result().offset, 1)

    def test_closing_the_client_reports_a_send_of_a_shard_after_one_timeout(self) -> None:
        hold = self.hold()
        self.lead()
        self.own(self.admit(), 0, 9).send(NewRecord("a"))
        self.assertTrue(hold.reached.wait(WAIT))
        self.client._core.timeout = 0.1
        self.assertRaises(quorum.UnknownOutcomeError, self.client.close)

    def test_a_revoke_withdraws_no_send_whose_future_the_function_awaits(self) -> None:
        async def own(shard: aio.Shard) -> None:
            await shard.send(NewRecord("first"))
            await asyncio.to_thread(hold.reached.wait, WAIT)
            result = await shard.send(NewRecord("result"))
            await shard.send(NewRecord("position"))
            self.shards.put(result)
            await result

        hold = self.hold()
        self.lead_async(own)
        result = self.own(talk := self.admit(), 0, 9)
        talk.say(revoke=held((0, 9)))
        until("the function is cancelled", result.cancelled)
        hold.go.set()
        self.assert_released(talk, 0, 9)
        self.assertEqual(self.node.batches()[-1][3], [b"result", b"position"])


class ChangesTest(Scripted):
    def test_each_loop_gets_each_changed_key_and_ends_with_the_shard(self) -> None:
        self.lead(table=True)
        grant(talk := self.admit(), 0, 9, data_end=1)
        many, feed = self.open_table()
        send(many, feed, row(0, b"old"))
        shard = self.shards.get(timeout=WAIT)
        quick, slow = shard.changes(), shard.changes()
        self.assertEqual([next(quick), next(slow)], [[b"old"]] * 2)
        for offset, key in enumerate([b"a", b"b", b"a"], 1):
            send(many, feed, row(offset, key))
            self.assertEqual(next(quick), [key])
        self.assertEqual(next(slow), [b"a", b"b"])
        rest = self.pool.submit(list, quick)
        talk.say(revoke=held((0, 9)))
        self.assertEqual(rest.result(WAIT), [])


class SyncTest(Scripted):
    def begin(self) -> tuple[Talk, Talk, int]:
        """The table lacks the log's only record."""
        self.node.log_end = 1
        grant(talk := self.admit(), 0, 9)
        return talk, *self.open_table()

    def test_it_waits_for_the_end_of_the_log_and_a_timeout_keeps_the_shard(self) -> None:
        self.lead(table=True)
        _, many, feed = self.begin()
        shard = self.shards.get(timeout=WAIT)
        syncing = self.pool.submit(shard.table.sync)
        # A slow machine may also miss the leader's answer.
        self.assertRaises((TimeoutError, RefusedError), shard.table.sync, 0.5)
        self.assertFalse(syncing.done())
        send(many, feed, row(0, b"k"))
        syncing.result(WAIT)
        self.assertEqual((list(shard.table), shard.active), ([b"k"], True))

    def test_with_asyncio(self) -> None:
        async def own(shard: aio.Shard) -> None:
            await shard.table.sync()
            self.shards.put(list(shard.table))

        self.lead_async(own, table=True)
        _, many, feed = self.begin()
        until("the leader is asked", lambda: self.node.barrier_count)
        send(many, feed, row(0, b"k"))
        self.assertEqual(self.shards.get(timeout=WAIT), [b"k"])

    def test_a_loss_ends_the_waits_for_the_table_and_for_the_leader(self) -> None:
        self.lead(table=True)
        talk, _, _ = self.begin()
        table = self.shards.get(timeout=WAIT).table
        self.node.barriers += [lambda _: None, hold := Hold()]
        self.addCleanup(hold.go.set)
        first = self.pool.submit(table.sync)
        until("the leader is asked", lambda: self.node.barrier_count)
        second = self.pool.submit(table.sync)
        self.assertTrue(hold.reached.wait(WAIT))
        talk.say(lost=held((0, 9)))
        for syncing in first, second, self.pool.submit(table.sync):
            self.assertIsInstance(syncing.exception(WAIT), FencedError)


class EndTest(Scripted):
    def check_log(self, end: Callable[[Talk, Shard], object], level: str, cause: str) -> None:
        self.lead()
        shard = self.own(talk := self.admit(), 0, 9)
        with self.assertLogs("quorum_client", "INFO") as logs:
            end(talk, shard)
            self.assertTrue(shard.wait(WAIT))
        (line,) = [line for line in logs.output if "has ended" in line]
        self.assertRegex(line, f"^{level}:.*the shard t:0 has ended: .*{cause}")

    def test_a_revoke_is_no_warning(self) -> None:
        self.check_log(lambda talk, _: talk.say(revoke=held((0, 9))), "INFO", "revoked")

    def test_a_loss(self) -> None:
        self.check_log(lambda talk, _: talk.say(lost=held((0, 9))), "WARNING", "taken")

    def test_fencing(self) -> None:
        self.node.appends.append(refuse("PRODUCER_FENCED"))
        self.check_log(lambda _, shard: self.assertRaises(FencedError, shard.put, "k", "v"),
                       "WARNING", "PRODUCER_FENCED")


class FailureTest(Scripted):
    def setUp(self) -> None:
        super().setUp()
        self.errors: queue.Queue[tuple[int, BaseException]] = queue.Queue()
        self.options = {"on_error": lambda *told: self.errors.put(told)}

    def test_a_cancelled_child_is_an_error(self) -> None:
        async def own(shard: aio.Shard) -> None:
            child = asyncio.create_task(asyncio.sleep(WAIT))
            child.cancel()
            await child

        leading = self.lead_async(own)
        grant(talk := self.admit(), 0, 9)
        self.assertTrue(talk.hear().HasField("leave"))
        talk.end()
        self.assertIsInstance(leading.exception(WAIT).__cause__, asyncio.CancelledError)

    @mock.patch("quorum_client._pauses._FIRST_SECONDS", 10 * WAIT)
    def test_with_the_option_an_error_ends_one_shard_which_then_pauses(self) -> None:
        def own(shard: Shard) -> None:
            divmod(1, shard.partition)
            self.idle(shard)

        self.lead(own, restart_on_error=True, **self.options)
        healthy = self.own(talk := self.admit(), 1, 4)
        with self.assertLogs("quorum_client", "ERROR"):
            grant(talk, 0, 9)
            self.assert_released(talk, 0, 9)
        partition, error = self.errors.get(timeout=WAIT)
        self.assertEqual((partition, type(error)), (0, ZeroDivisionError))
        grant(talk, 0, 12)
        self.settle(talk)
        talk.say(revoke=held((0, 12)))
        self.assert_released(talk, 0, 12)
        self.assertTrue(healthy.active and self.errors.empty())

    def test_a_full_table_hands_all_shards_over(self) -> None:
        leading = self.lead(table=True, table_bytes_max=100)
        grant(talk := self.admit(), 0, 9, data_end=1)
        send(*self.open_table(), row(0, b"k"))
        self.assertTrue(talk.hear().HasField("leave"))
        self.assert_released(talk, 0, 9)
        talk.end()
        self.assertIn("100 bytes", str(leading.exception(WAIT)))

    def test_with_the_option_a_failed_table_is_read_again_unless_the_topic_fails(self) -> None:
        leading = self.lead(table=True, table_bytes_max=100, restart_on_error=True, **self.options)
        grant(talk := self.admit(), 0, 9, data_end=1)
        with self.assertLogs("quorum_client", "ERROR"):
            send(*self.open_table(), row(0, b"k"))
            self.assert_released(talk, 0, 9)
        grant(talk, 0, 12)
        many, feed = self.open_table()
        self.assertEqual(self.shards.get(timeout=WAIT).token, 12)
        many.say(entries=[{"id": feed, "end": ending("ACCESS_DENIED")}])
        self.assertEqual(leading.exception(WAIT).reason, "ACCESS_DENIED")
        self.assertEqual(self.errors.qsize(), 1)

    def test_a_failed_table_serves_no_old_rows(self) -> None:
        self.lead(table=True)
        grant(self.admit(), 0, 9, data_end=1)
        many, feed = self.open_table()
        send(many, feed, row(0, b"k"))
        table = (shard := self.shards.get(timeout=WAIT)).table
        self.assertEqual(table["k"], b"v")
        many.say(entries=[{"id": feed, "end": ending("TOPIC_REPLACED")}])
        self.assertTrue(shard.wait(WAIT))
        for use in lambda: table.get("k"), lambda: len(table), table.items, table.state:
            self.assertRaisesRegex(RefusedError, "TOPIC_REPLACED", use)

    def hang(self, **options: Any) -> tuple[Talk, threading.Event]:
        """Returns when the member has reported the function of partition 0."""
        go = threading.Event()
        self.addCleanup(go.set)
        self.lead(lambda shard: [self.shards.put(shard), go.wait()], **options, **self.options)
        self.own(talk := self.admit(), 0, 9)
        (member,) = self.client._core._readers
        member.group_timeout = 0.01
        with self.assertLogs("quorum_client", "ERROR"):
            talk.say(revoke=held((0, 9)))
            self.assertIsInstance(self.errors.get(timeout=WAIT)[1], TimeoutError)
        return talk, go

    def test_a_function_that_hangs_is_only_reported_by_default(self) -> None:
        talk, go = self.hang()
        self.settle(talk)
        go.set()
        self.assert_released(talk, 0, 9)

    def test_with_the_option_its_member_leaves_until_it_has_returned(self) -> None:
        talk, go = self.hang(leave_on_hang=True)
        self.assertTrue(talk.hear().HasField("leave"))
        self.assert_released(talk, 0, 9)
        # A grant that crosses the `leave` must neither start a second call, nor wait for the first.
        grant(talk, 0, 12)
        talk.say(revoke=held((0, 12)))
        self.assert_released(talk, 0, 12)
        talk.end()
        self.assertRaises(queue.Empty, self.node.leads.get, timeout=0.2)
        go.set()
        self.assertEqual(self.own(self.admit(), 0, 15).token, 15)

    def test_a_member_without_shards_needs_no_coordinator_to_stop(self) -> None:
        self.client = quorum.connect(self.node.address, timeout=10 * WAIT)
        self.addCleanup(self.client.abort)
        stop = threading.Event()
        leading, talk = self.lead(stop=stop), self.admit()
        shard = self.own(talk, 0, 9)
        talk.end(fail("UNAVAILABLE"))
        self.join()
        (member,) = self.client._core._readers
        with self.assertLogs("quorum_client", "WARNING"):
            self.client._thread.loop.call_soon_threadsafe(member.on_lease, 0)
            self.assertTrue(shard.wait(WAIT))
        stop.set()
        self.assertIsNone(leading.result(WAIT))


if __name__ == "__main__":
    case_report.main()
