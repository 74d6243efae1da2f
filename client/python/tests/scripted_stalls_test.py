"""Tests the warnings of a blocked member, and the time for its stop."""

import contextlib
import logging
import threading
import unittest
from collections.abc import Iterator
from typing import Any
from unittest import mock

import case_report
import scripted_lead_test as scripts
from quorum_client._member import Member
from quorum_client._stalls import LOOK_SECONDS, StallNotices, Unowned
from scripted_node import Hold, fail, refuse
from support import WAIT, until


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
