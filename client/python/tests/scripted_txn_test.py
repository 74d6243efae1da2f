"""Tests a shard's txn and compare-and-set with a node that the test plays."""

import asyncio
import queue
import threading
from concurrent.futures import Future
from typing import Any
from unittest import mock

import case_report
import scripted_shard_test as scripts
from quorum_client import (
    Committed,
    Condition,
    ConflictError,
    FencedError,
    NewRecord,
    Put,
    RefusedError,
    UnknownOutcomeError,
    aio,
)
from quorum_client._v1.key_pb2 import TxnRequest
from scripted_lead_test import grant, held, row, send
from scripted_node import Hold, fail, refuse
from support import WAIT, until

FENCE = {"if_owner": {"producer_id": 50, "producer_epoch": 9}}
LOST = fail("UNAVAILABLE")
NO_LEADER = refuse("LEADER_NOT_AVAILABLE", "UNAVAILABLE")


def false(**metadata: str) -> Any:
    return refuse("CONDITION_FAILED", "ABORTED", **metadata)


class WithShard(scripts.Scripted):
    def begin(self, table: bool = False, **options: Any) -> None:
        """The node stores the first write of keys at offset 1."""
        self.lead(table=table, **options)
        grant(talk := self.admit(), 0, 9)
        if table:
            self.many, self.feed = self.open_table()
        self.talk, self.shard = talk, self.shards.get(timeout=WAIT)

    def update(self, *steps: Any) -> Future:
        self.node.writes += steps
        updating = self.pool.submit(self.shard.compare_and_set, "k", "v", "new")
        until("each step has begun", lambda: not self.node.writes)
        return updating

    def assert_sent(self, conditions: list[Any], **writes: Any) -> None:
        sent = self.node.write_requests.pop().txn
        sent.ClearField("timeout")
        wanted = TxnRequest(topic="t", partition=0, topic_id=7, binary=True,
                            conditions=[*conditions, FENCE], **writes)
        self.assertEqual(sent, wanted)


class RequestTest(WithShard):
    def test_a_txn_is_pinned_to_the_partition_and_its_fence_comes_last(self) -> None:
        self.begin()
        entries = self.shard.txn(conditions=[Condition("a", if_version="1")],
                                 puts=[Put("b", "v", ttl=5)], deletes=["c"])
        self.assertEqual([(one.key, one.value) for one in entries], [(b"b", b"v"), (b"c", b"")])
        put = {"binary_key": b"b", "binary_value": b"v", "ttl": {"seconds": 5}}
        self.assert_sent([{"binary_key": b"a", "if_version": "1"}], puts=[put],
                         deletes=[{"binary_key": b"c"}])

    def test_a_compare_and_set_has_a_condition_only_on_its_own_key(self) -> None:
        self.begin()
        also = iter([NewRecord("more", "a"), NewRecord(None, "b")])
        committed = self.shard.compare_and_set("k", None, "", also=also)
        self.assertEqual(committed, Committed("t", 0, 1, 3, 3, 7))
        puts = [{"binary_key": b"k", "binary_value": b""},
                {"binary_key": b"a", "binary_value": b"more"}]
        self.assert_sent([{"binary_key": b"k", "if_absent": True}], puts=puts,
                         deletes=[{"binary_key": b"b"}])
        self.shard.compare_and_set("k", "", None)
        self.assert_sent([{"binary_key": b"k", "if_binary_value": b""}],
                         deletes=[{"binary_key": b"k"}])

    def test_a_commit_names_a_committed_offset_so_that_its_retry_can_be_judged(self) -> None:
        self.begin()
        for _ in range(2):
            self.update().result(WAIT)
        known = [(one.committed_offset, one.committed_epoch) for one in self.node.write_requests]
        self.assertEqual(known, [(9, 3), (1, 3)])

    def test_a_caller_that_may_not_stamp_sends_a_fenced_txn(self) -> None:
        self.begin()
        self.update(fail("UNIMPLEMENTED")).result(WAIT)
        commit, txn = self.node.write_requests
        self.assertEqual((type(txn), txn.conditions), (TxnRequest, commit.txn.conditions))

    def test_bad_arguments_send_nothing(self) -> None:
        self.begin()
        update = self.shard.compare_and_set
        self.assertRaisesRegex(TypeError, "old must be", update, "k", 1, "new")
        self.assertRaisesRegex(TypeError, "value must be", update, "k", "other", 1)
        self.assertRaisesRegex(TypeError, "NewRecord", update, "k", "v", "", also=[Put("a", "")])
        for text, record in [("a key", NewRecord("")), ("headers", NewRecord("", "a", {"h": ""})),
                             ("timestamp", NewRecord("", "a", timestamp_ms=0))]:
            self.assertRaisesRegex(ValueError, text, update, "k", "v", "", also=[record])
        self.assertRaisesRegex(ValueError, "at least one", self.shard.txn)
        self.assertEqual((self.node.write_requests, self.shard.active), ([], True))


class OutcomeTest(WithShard):
    def test_a_commit_returns_once_the_table_shows_it(self) -> None:
        self.begin(table=True)
        updating = self.update()
        send(self.many, self.feed, row(0, b"earlier"))
        self.assertRaises(TimeoutError, updating.result, 0.3)
        send(self.many, self.feed, row(1, b"k"))
        self.assertEqual(updating.result(WAIT).offset, 1)

    def test_a_conflict_returns_once_the_table_shows_its_cause(self) -> None:
        self.begin(table=True)
        updating = self.update(LOST, false(condition="0", false_conditions="0", log_end="3"))
        send(self.many, self.feed, row(1, b"earlier"))
        self.assertRaises(TimeoutError, updating.result, 0.3)
        send(self.many, self.feed, row(2, b"k"))
        self.assertIsInstance(updating.exception(WAIT), ConflictError)
        self.assertEqual((len(self.node.write_requests), self.shard.active), (2, True))

    def test_a_loss_before_the_table_shows_a_conflict_is_no_conflict(self) -> None:
        self.begin(table=True)
        updating = self.update(false(condition="0", log_end="3"))
        self.assertRaises(TimeoutError, updating.result, 0.3)
        self.talk.say(lost=held((0, 9)))
        self.assertNotIsInstance(updating.exception(WAIT), (ConflictError, type(None)))

    def test_a_table_that_does_not_show_a_conflict_in_time_ends_the_shard(self) -> None:
        self.begin(table=True, append_timeout=WAIT / 2)
        updating = self.update(false(condition="0", log_end="3"))
        with self.assertLogs("quorum_client", "WARNING"):
            self.let_the_table_lag(self.shard, WAIT / 2)
            error = updating.exception(WAIT / 4)
        self.assertEqual((type(error), self.shard.active), (FencedError, False))

    def test_a_failed_send_ends_the_wait_of_a_conflict_for_the_table(self) -> None:
        # The function outlasts the txn, as one that calls it would.
        self.addCleanup((go := threading.Event()).set)
        self.begin(table=True, function=lambda shard: [self.idle(shard), go.wait()])
        updating = self.update(false(condition="0", log_end="3"))
        self.let_the_table_lag(self.shard, 0)
        self.node.appends.append(refuse("RECORD_TOO_LARGE", "INVALID_ARGUMENT"))
        with self.assertLogs("quorum_client", "ERROR"):
            self.shard.send(NewRecord("refused"))
            self.assertIsInstance(updating.exception(WAIT / 4), FencedError)

    def check_end(self, kind: type, *steps: Any) -> None:
        self.begin()
        with self.assertLogs("quorum_client", "WARNING") as logs:
            self.assertIs(type(self.update(*steps).exception(WAIT)), kind)
        self.assertRegex(logs.output[-1], "t:0 has ended: a txn")
        self.assertRaises(FencedError, self.shard.compare_and_set, "k", "v", "again")
        self.assertRaises(FencedError, self.shard.put, "k", "again")
        self.assert_released(self.talk, 0, 9)
        self.assertEqual((len(self.node.write_requests), self.node.requests), (len(steps), []))

    def test_a_false_fence_ends_the_shard_and_is_certain_after_an_attempt_in_doubt(self) -> None:
        self.check_end(FencedError, LOST, false(condition="1"))

    def test_a_false_fence_outweighs_a_conflict(self) -> None:
        self.check_end(FencedError, false(condition="0", false_conditions="0,1"))

    def test_an_unknown_outcome_ends_the_shard(self) -> None:
        self.check_end(UnknownOutcomeError, fail("UNAVAILABLE", "COMMIT_UNKNOWN", final="true"))

    def test_a_replaced_topic_ends_the_shard(self) -> None:
        self.check_end(RefusedError, refuse("TOPIC_REPLACED"))

    def test_another_refusal_keeps_the_shard(self) -> None:
        self.begin()
        error = self.update(refuse("QUOTA_EXCEEDED")).exception(WAIT)
        self.assertEqual((type(error), error.reason), (RefusedError, "QUOTA_EXCEEDED"))
        self.update().result(WAIT)

    def test_a_loss_leaves_a_txn_on_its_way_unknown(self) -> None:
        self.begin()
        updating = self.update(Hold())
        self.talk.say(lost=held((0, 9)))
        self.assertIsInstance(updating.exception(WAIT), UnknownOutcomeError)

    @mock.patch("quorum_client._attempts._BACKOFF_FIRST", 10 * WAIT)
    def test_a_loss_refuses_a_txn_that_waits_for_a_leader(self) -> None:
        self.begin()
        with self.assertLogs("quorum_client", "DEBUG") as logs:
            updating = self.update(NO_LEADER)
            until("the txn waits", lambda: logs.output)
        self.talk.say(lost=held((0, 9)))
        self.assertIsInstance(updating.exception(WAIT), FencedError)

    @mock.patch("quorum_client._commit._SLOTS_MAX", 1)
    def test_a_partition_that_hangs_delays_no_other(self) -> None:
        self.begin()
        self.update(Hold())
        self.own(self.talk, 1, 4).compare_and_set("k", None, "v")
        self.client.kv("t").put("k", "v")


class OrderTest(WithShard):
    def test_a_txn_waits_for_earlier_sends(self) -> None:
        self.begin()
        hold = self.hold()
        self.shard.send(NewRecord("v", "k"))
        updating = self.update()
        self.assertTrue(hold.reached.wait(WAIT))
        self.assertRaises(TimeoutError, updating.result, 0.3)
        self.assertEqual(self.node.write_requests, [])
        hold.go.set()
        updating.result(WAIT)

    def test_nothing_commits_behind_a_failed_send(self) -> None:
        self.begin()
        self.node.appends.append(refuse("RECORD_TOO_LARGE"))
        with self.assertLogs("quorum_client", "ERROR"):
            self.shard.send(NewRecord("v", "k"))
            self.assertIsInstance(self.update().exception(WAIT), FencedError)
        self.assertEqual(self.node.write_requests, [])


class CancelTest(WithShard):
    def cancel_when(self, has_come: Any) -> bool:
        """Returns whether the shard has outlived the cancellation of a txn."""

        async def own(shard: aio.Shard) -> None:
            writing = asyncio.create_task(shard.txn(puts=[Put("k", "v")]))
            await asyncio.to_thread(has_come)
            writing.cancel()
            try:
                await asyncio.wait([writing])
            finally:
                self.shards.put(shard.active)

        self.lead_async(own)
        grant(self.admit(), 0, 9)
        return self.shards.get(timeout=WAIT)

    def test_a_txn_that_was_sent_ends_the_shard(self) -> None:
        self.node.writes.append(hold := Hold())
        self.assertFalse(self.cancel_when(hold.reached.wait))

    @mock.patch("quorum_client._attempts._BACKOFF_FIRST", 10 * WAIT)
    def test_a_txn_whose_attempts_were_refused_is_only_withdrawn(self) -> None:
        self.node.writes.append(NO_LEADER)
        with self.assertLogs("quorum_client", "DEBUG") as logs:
            self.assertTrue(self.cancel_when(lambda: until("the txn waits", lambda: logs.output)))

    def test_a_revoke_lets_a_txn_finish_before_the_last_step(self) -> None:
        async def own(shard: aio.Shard) -> None:
            try:
                await shard.compare_and_set("k", None, "v")
            finally:
                self.shards.put(list(shard.table))
                await shard.txn(deletes=["k"])

        self.node.writes.append(hold := Hold())
        self.lead_async(own, table=True)
        grant(talk := self.admit(), 0, 9)
        many, feed = self.open_table()
        self.assertTrue(hold.reached.wait(WAIT))
        talk.say(revoke=held((0, 9)))
        self.assertRaises(queue.Empty, self.shards.get, timeout=0.2)
        hold.go.set()
        send(many, feed, row(1, b"k"))
        self.assertEqual(self.shards.get(timeout=WAIT), [b"k"])
        send(many, feed, row(2, b"last"))
        self.assert_released(talk, 0, 9)
        self.assertEqual(len(self.node.write_requests), 2)


if __name__ == "__main__":
    case_report.main()
