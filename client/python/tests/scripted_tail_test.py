"""Tests that a tail and a table report what ends their stream, instead of waiting."""

import sys
from unittest import mock

import case_report
from quorum_client import RefusedError
from scripted_node import Hold
from scripted_test import START, Scripted, records
from support import until


class EndTest(Scripted):
    def test_a_stream_that_never_opens_is_replaced(self) -> None:
        client = self.connect()
        self.node.tails += [[]] + [[START]] * 20
        with mock.patch("quorum_client._attempts.ATTEMPT_SECONDS", 0.2):
            self.assertEqual(client.tail("t", 0).position.offset, 0)

    def test_it_fails_within_the_timeout_if_no_stream_opens(self) -> None:
        client = self.connect()
        client._core.timeout = 0.5
        self.assertRaisesRegex(RefusedError, "DEADLINE_EXCEEDED", client.tail, "t", 0)
        self.assertRaisesRegex(RefusedError, "DEADLINE_EXCEEDED", next, client.tail_many("t", [0]))

    def test_a_message_that_cannot_be_applied_ends_the_tail(self) -> None:
        self.node.tails += [[START, records(0)]]
        with mock.patch("quorum_client._cursor.decode", side_effect=ValueError("bad record")):
            with self.assertLogs("quorum_client", "ERROR"):
                tail = self.connect().tail_many("t", [0])
                self.assertRaisesRegex(RefusedError, "bad record", next, tail)

    def test_a_slow_user_slows_down_only_its_own_stream(self) -> None:
        self.node.tails += [[START, records(0), records(1)], [START, records(0)]]
        client = self.connect()
        slow = client.tail("t", 0)
        self.assertEqual(next(client.tail("t", 1)).offset, 0)
        self.assertFalse(slow._reader.pending)

    def test_an_on_change_that_exits_stops_its_table_but_not_the_client(self) -> None:
        row = records(0)
        row["records"]["batches"][0] |= {"crc": 1, "records": [{"key": b"k", "value": b"v"}]}
        self.node.tails.append([START, hold := Hold(), row])
        client = self.connect()
        table = client.table("t", 0, on_change=lambda *_: sys.exit())
        with self.assertLogs("quorum_client", "ERROR") as logs:
            hold.go.set()
            until("the exit is logged", lambda: logs.output)
        self.assertRaisesRegex(RuntimeError, "on_change raised", len, table)
        self.assertEqual(client.describe_topic("t").partitions, 3)


if __name__ == "__main__":
    case_report.main()
