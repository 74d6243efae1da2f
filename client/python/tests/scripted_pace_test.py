"""Tests the size of a consumer's batches, the time for a stop, and a blocked member's warnings."""

import asyncio
import contextlib
import logging
import threading
import unittest
from collections.abc import Iterator
from typing import Any
from unittest import mock

import case_report
import scripted_consume_test as consuming
import scripted_lead_test as scripts
from quorum_client._member import Member
from quorum_client._pace import BatchLimit
from quorum_client._stalls import LOOK_SECONDS, StallNotices, Unowned
from scripted_consume_test import START, records
from scripted_lead_test import grant, held, send
from scripted_node import Hold, fail, refuse
from support import WAIT, until

STALLED = {"progress": {"stalled": {"reason": "LEADER_NOT_AVAILABLE",
                                    "metadata": {"stalled": "no_leader"}}}}


class BatchLimitTest(unittest.TestCase):
    def sizes(self, fixed: float, per_record: float) -> list[int]:
        limit, sizes = BatchLimit(1000, group_timeout=9), []
        for _ in range(12):
            sizes.append(limit.records)
            limit.note_batch(limit.records, fixed + per_record * limit.records)
        return sizes

    def test_batches_stay_around_a_third_of_the_timeout(self) -> None:
        self.assertEqual(self.sizes(0, 0.01)[7:], [128, 256, 512, 256, 512])
        self.assertEqual(self.sizes(0, 4)[:5], [1, 2, 4, 2, 4])

    def test_a_fixed_cost_gets_large_batches(self) -> None:
        for fixed in (0, 0.5, 20):
            self.assertEqual(self.sizes(fixed, 0)[-2:], [1000, 1000])

    def test_the_records_of_the_batch_count_and_not_its_limit(self) -> None:
        limit = BatchLimit(1000, group_timeout=9)
        for count, seconds, wanted in [(1, 0, 2), (1, 0, 2), (2, 0, 4), (4, 0, 8), (2, 0, 8),
                                       (3, 4, 1)]:
            limit.note_batch(count, seconds)
            self.assertEqual(limit.records, wanted)


class NoticesTest(unittest.TestCase):
    def warnings(self, looks: list[dict[Any, str]]) -> list[float]:
        notices, times = StallNotices("m"), []
        for number, stalls in enumerate(looks, 1):
            with mock.patch("quorum_client._stalls._LOG") as log:
                notices.look(stalls)
            times += [number * LOOK_SECONDS] * log.warning.call_count
        return times

    def test_a_member_warns_once_in_ten_seconds_for_all_its_partitions(self) -> None:
        self.assertEqual(self.warnings([{0: "a", 1: "b"}] * 12), [7.5, 17.5, 27.5])

    def test_short_waits_cause_no_warning(self) -> None:
        self.assertEqual(self.warnings([{0: "a"}, {0: "a"}, {}] * 5), [])
        self.assertEqual(self.warnings([{number: "a"} for number in range(9)]), [])

    def test_the_time_that_the_coordinator_names_counts_as_waited(self) -> None:
        self.assertEqual(self.warnings([{Unowned(1, 5): "a"}] * 5), [2.5, 12.5])


class Warns(unittest.TestCase):
    def setUp(self) -> None:
        self.enterContext(mock.patch("quorum_client._stalls.LOOK_SECONDS", 0.01))
        super().setUp()

    @contextlib.contextmanager
    def warns(self, *parts: str) -> Iterator[None]:
        def has_line() -> bool:
            return any(all(part in line for part in parts) for line in logs.output)

        with mock.patch.object(logging.getLogger("quorum_client"), "disabled", False):
            with self.assertLogs("quorum_client", "WARNING") as logs:
                yield
                until(f"a warning with {parts}", has_line)


class ConsumerTest(Warns, consuming.Consuming):
    def test_a_leaderless_input_is_named(self) -> None:
        with self.warns("consume t in group g is blocked", "t:1: LEADER_NOT_AVAILABLE: no_leader"):
            feed = self.open(1)
            send(self.many, feed, STALLED)
        self.assertTrue(self.errors.empty())

    def test_a_leaderless_input_is_named_while_a_position_is_checked(self) -> None:
        self.node.rows[b"t"] = {"value": '{"offset":"0"}'}
        self.node.barriers += [fail("UNAVAILABLE", "LEADER_NOT_AVAILABLE"), Hold()]
        with self.warns("blocked", "t:1: LEADER_NOT_AVAILABLE"):
            grant(self.talk, 1, 9)

    def test_a_position_that_cannot_be_read_or_stored_is_named(self) -> None:
        self.node.gets.append(hold := Hold())
        with self.warns("blocked", "g:1: the position cannot be read"):
            grant(self.talk, 1, 9)
        self.node.appends += [refuse("STORAGE_FULL", "RESOURCE_EXHAUSTED"), Hold()]
        with self.warns("blocked", "g:1: STORAGE_FULL"):
            hold.go.set()
            many = self.node.manys.get(timeout=WAIT)
            send(many, scripts.added(many)[0].id, START, records(0))

    def test_a_batch_that_outlasts_the_timeout_is_named(self) -> None:
        with self.warns("t:0", "offsets 0 to 0 is still running"):
            until("the member has joined", lambda: member_of(self.client).group_timeout < 1e9)
            member_of(self.client).group_timeout = 0.01
            feed = self.open(0)
            send(self.many, feed, START, records(0))
        self.assertTrue(self.errors.empty())

    def test_the_timeout_of_the_client_does_not_cut_a_stop_short(self) -> None:
        feed = self.open(0)
        send(self.many, feed, START, records(0))
        batch = self.batches.get(timeout=WAIT)
        member_of(self.client)._timeout = 0
        self.stop.set()
        self.assertTrue(self.talk.hear().HasField("leave"))
        self.talk.say(revoke=held((0, 9)))
        self.assertTrue(batch._shard.ended.wait(WAIT))
        self.client._thread.run(asyncio.sleep(0.01))
        self.assertTrue(batch.active)
        self.go.set()
        self.running.result(WAIT)
        self.assertEqual(self.stored()[-1].offset, 1)


def member_of(client: Any) -> Member:
    return next(one for one in list(client._core._readers) if isinstance(one, Member))


class LeadTest(Warns, scripts.Scripted):
    def test_an_outage_is_named(self) -> None:
        self.lead()
        self.own(self.admit(), 0, 9)
        with self.warns("lead t in group lead is blocked", "UNAVAILABLE"):
            self.node.close()

    def test_a_txn_that_keeps_failing_is_named(self) -> None:
        self.lead()
        shard = self.own(self.admit(), 0, 9)
        self.node.writes += [refuse("STORAGE_FULL", "RESOURCE_EXHAUSTED"), hold := Hold()]
        with self.warns("blocked", "t:0: STORAGE_FULL"):
            writing = self.pool.submit(shard.txn, deletes=["k"])
        hold.go.set()
        writing.result(WAIT)
        self.assertEqual(member_of(self.client).stalls(), {})

    def test_an_unowned_partition_is_named_while_the_coordinator_names_it(self) -> None:
        self.lead()
        talk, _ = self.join()
        scripts.joined(talk, interval=0.01)
        unowned = {"partition": 2, "duration": {"seconds": 5}, "reason": "the disk is full"}
        member = member_of(self.client)
        for end in lambda: scripts.alive(talk), lambda: talk.end(fail("UNAVAILABLE")):
            with self.warns("blocked", "t:2: the partition stays unowned: the disk is full"):
                talk.say(alive={"number": talk.heartbeats.get(timeout=WAIT), "unowned": unowned})
            end()
            until("the obstacle is gone", lambda: "unowned" not in str(member.stalls().values()))

    def test_a_stop_without_a_revoke_ends_after_both_timeouts(self) -> None:
        leading = self.lead(stop=(stop := threading.Event()))
        shard = self.own(self.admit(), 0, 9)
        member = member_of(self.client)
        member._timeout, member.group_timeout = 0, 0.01
        stop.set()
        self.assertIsNone(leading.result(WAIT))
        self.assertFalse(shard.active)


if __name__ == "__main__":
    case_report.main()
