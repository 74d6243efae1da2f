"""Tests positions in a restored log, their text in a group, and a consumer's flow control."""

import itertools
import logging
import queue
import threading
import unittest
from typing import Any
from unittest import mock

import case_report
import quorum_client as quorum
import scripted_lead_test as scripts
from quorum_client import Position, RecordsGoneError, Reset, SnapshotEnd
from quorum_client._cursor import Cursor
from quorum_client._groups import format_position, parse_position
from quorum_client._partition_consumer import PartitionConsumer
from quorum_client._v1.log_pb2 import TailResponse
from scripted_lead_test import added, ending, grant, send
from scripted_node import Talk, refuse
from support import WAIT, until

START = {"progress": {"next_offset": 0, "high_watermark": 113, "topic_id": 7}}
RESET = {"reset": {"snapshot": {"end_offset": 113}, "kind": "SNAPSHOT_KIND_RESTORED"},
         "resume_token": b"a", "last_epoch": 4}
COMPACTED = {**RESET, "reset": {**RESET["reset"], "kind": "SNAPSHOT_KIND_COMPACTED"}}
END = {"snapshot_end": {"next_offset": 113}}
REPAIR = "; run: quorumctl seek --group=g --repair -- t:1$"


def records(*offsets: int) -> dict[str, Any]:
    batch = {"leader_epoch": 2, "records": [{"offset_delta": offset} for offset in offsets]}
    return {"records": {"batches": [batch], "next_offset": offsets[-1] + 1}, "last_epoch": 2}


def restored(*offsets: int, positionless: bool = False) -> dict[str, Any]:
    message = {**records(*offsets), "resume_token": b"b"}
    if positionless:
        del message["records"]["next_offset"], message["last_epoch"]
    return message


class PositionTest(unittest.TestCase):
    def test_a_position_is_the_start_of_a_tail_request_in_json(self) -> None:
        self.assertEqual(format_position(Position(0, 0, 2**64 - 1)),
                         '{"topicId":"18446744073709551615","offset":"0"}')
        for text, position in [
            ('{"topicId":"7","offset":"797","lastEpoch":"3"}', Position(797, 3, 7)),
            (' {"topic_id": 7, "offset": 0, "last_epoch": null}\n', Position(0, None, 7)),
            ('{"offset":"5","earliest":true,"partition":[],"note":1}', Position(5)),
        ]:
            self.assertEqual(parse_position(text.encode()), position)

    def test_all_else_is_no_position(self) -> None:
        for value in [b"", b"5", b"[]", b"\xff", b"{}", b"[" * 10**5, b'{"offset":null}',
                      b'{"offset":-1}', b'{"offset":"4611686018427387904"}', b'{"offset":1.5}',
                      b'{"offset":true}', b'{"offset":[1]}', b'{"offset":1e999}',
                      b'{"offset":1,"topicId":"x"}', b'{"offset":1,"lastEpoch":-1}']:
            self.assertRaises(ValueError, parse_position, value)

    def test_only_a_tail_that_can_use_restored_offsets_asks_for_them(self) -> None:
        for start, by_batch, asks in [
            ("earliest", False, True), (Position(5, None, 7), False, True), (5, False, False),
            (Position(5, 3), False, False), ("latest", False, False),
            (Position(5, None, 7), True, False),
        ]:
            cursor = Cursor("t", 0, start, True, by_batch)
            self.assertEqual(cursor.request().restored_offsets, asks, start)


class RestoredTailTest(scripts.Scripted):
    def read(self, count: int, *messages: dict[str, Any]) -> list[tuple[Any, Position | None]]:
        """Each event, or a record's offset, with the position behind it."""
        self.node.tails.append([START, *messages])
        tail = self.client.tail("t", 0)
        return [(event.offset if isinstance(event, quorum.Record) else event, tail.position)
                for event in itertools.islice(tail.events(), count)]

    def test_restored_records_with_positions_follow_an_empty_snapshot(self) -> None:
        beat = {"progress": {"high_watermark": 113}, "resume_token": b"a"}
        events = self.read(6, RESET, beat, restored(50, 51), restored(60), END, records(114))
        self.assertEqual(events[:4], [
            (Reset(50, True), None), (SnapshotEnd(50), Position(50, None, 7)),
            (50, Position(51, 2, 7)), (51, Position(52, 2, 7))])
        self.assertEqual([event for event, _ in events[4:]], [60, 114])
        self.assertTrue(events[0][0].restored)

    def test_restored_records_without_positions_stay_in_the_snapshot(self) -> None:
        self.assertEqual(self.read(3, RESET, restored(50, positionless=True), END), [
            (Reset(113, True), None), (50, None), (SnapshotEnd(113), Position(113, 4, 7))])

    def test_a_restored_snapshot_without_records_keeps_its_reset(self) -> None:
        end = SnapshotEnd(113), Position(113, 4, 7)
        self.assertEqual(self.read(2, RESET, END), [(Reset(113, True), None), end])
        self.assertEqual(self.read(3, RESET, {"snapshot_piece": {"data": b"x"}}, END),
                         [(Reset(113, True), None), (quorum.SnapshotPiece(b"x"), None), end])

    def test_no_position_lies_inside_a_snapshot_wherever_the_node_starts_again(self) -> None:
        streams = [[RESET, *(restored(one, positionless=bare) for one in (50, 60)), END]
                   for bare in (False, True)]
        for first, second, cut in itertools.product(streams, streams, range(4)):
            cursor, inside, offsets = Cursor("t", 0, "earliest", True), False, []
            for message in [START, *first[:cut], *second]:
                for event in cursor.accept(TailResponse(**message)):
                    if isinstance(event, Reset):
                        inside, offsets = True, []
                    elif isinstance(event, quorum.Record):
                        offsets.append(event.offset)
                    else:
                        self.assertEqual(inside, isinstance(event, SnapshotEnd), event)
                        inside = False
            self.assertEqual((inside, offsets, cursor.position.offset), (False, [50, 60], 113))

    def test_a_bare_offset_is_told_that_the_records_were_restored(self) -> None:
        self.node.tails.append([START, RESET])
        self.assertRaisesRegex(RecordsGoneError, "was restored.*topic's id",
                               next, self.client.tail("t", 0, 108))


class Consuming(scripts.Scripted):
    options: dict[str, Any] = {}
    input_config: dict[str, str] = {}

    def setUp(self) -> None:
        super().setUp()
        self.enterContext(mock.patch("quorum_client._backlog.BATCH_RECORDS", 2))
        self.enterContext(mock.patch.object(logging.getLogger("quorum_client"), "disabled", True))
        self.node.configs = {"g": {"cleanup.policy": "compact"}, "t": self.input_config}
        self.batches: queue.Queue[quorum.Batch] = queue.Queue()
        self.errors: queue.Queue[BaseException] = queue.Queue()
        self.go = threading.Event()
        self.addCleanup(self.go.set)
        self.stop = threading.Event()
        self.running = self.pool.submit(
            self.client.consume, "t", "g", self.handle, batch_records=2, stop=self.stop,
            on_error=lambda _, error: self.errors.put(error), **self.options)
        self.talk = self.admit()
        self.many: Talk | None = None

    def handle(self, batch: quorum.Batch) -> None:
        self.batches.put(batch)
        if batch.partition == 0:
            self.go.wait()

    def open(self, partition: int) -> int:
        grant(self.talk, partition, 9)
        self.many = self.many or self.node.manys.get(timeout=WAIT)
        return added(self.many)[0].id

    def offsets(self) -> list[int]:
        return [record.offset for record in self.batches.get(timeout=WAIT).records]

    def stored(self) -> list[Position]:
        return [parse_position(batch[3][0]) for batch in self.node.batches()]


class BacklogTest(Consuming):
    def test_a_stuck_partition_leaves_the_stream_and_returns_at_its_position(self) -> None:
        stuck, other = self.open(0), self.open(1)
        send(self.many, stuck, START, records(0))
        self.assertEqual(self.offsets(), [0])
        send(self.many, stuck, records(1, 2), records(3), records(4))
        self.assertEqual(self.many.hear().remove, [stuck])
        send(self.many, other, START, records(100))
        self.assertEqual(self.offsets(), [100])
        self.go.set()
        (again,) = added(self.many)
        self.assertEqual((again.tail.offset, again.tail.last_epoch, again.tail.topic_id), (4, 2, 7))
        self.assertEqual([self.offsets(), self.offsets()], [[1, 2], [3]])
        self.assertTrue(self.node.manys.empty())

    def test_a_stream_without_room_is_not_read_and_keeps_its_partition(self) -> None:
        feed = self.open(0)
        send(self.many, feed, START, records(0, 1, 2))
        self.assertEqual(self.offsets(), [0])
        for offset in (3, 4):
            send(self.many, feed, records(offset))
        self.assertRaises(queue.Empty, self.many.heard.get, timeout=0.2)
        self.go.set()
        until("all is stored", lambda: self.stored()[-1].offset == 5)
        self.assertTrue(self.many.heard.empty())

    def test_the_first_position_of_a_restored_log_is_that_of_its_first_record(self) -> None:
        feed = self.open(1)
        send(self.many, feed, START, RESET, restored(50, 51))
        until("three positions", lambda: len(self.stored()) == 3)
        self.assertEqual(self.stored(),
                         [Position(50, 2, 7), Position(51, 2, 7), Position(52, 2, 7)])

    def test_a_restored_record_without_a_position_never_reaches_the_handler(self) -> None:
        feed = self.open(1)
        send(self.many, feed, START, RESET, restored(50, positionless=True))
        self.assertRegex(str(self.errors.get(timeout=WAIT)), REPAIR)
        self.assertEqual((self.stored(), self.batches.qsize()), ([], 0))

    def test_records_before_a_reset_are_handled_and_nothing_is_skipped(self) -> None:
        feed, reset = self.open(1), {"reset": {"start_offset": 8}}
        send(self.many, feed, START, records(0), reset, records(8))
        error = self.errors.get(timeout=WAIT)
        self.assertIsInstance(error, RecordsGoneError)
        self.assertIn(f"{format_position(Position(1, 2, 7))} is gone", str(error))
        self.assertRegex(str(error), REPAIR)
        self.assertEqual((self.offsets(), self.batches.qsize()), ([0], 0))
        self.assertEqual(self.stored()[-1].offset, 1)

    def test_a_position_above_the_end_is_gone(self) -> None:
        self.node.rows[b"t"] = {"value": format_position(Position(21, 2, 7))}
        grant(self.talk, 1, 9)
        self.assertRegex(str(self.errors.get(timeout=WAIT)), f"the log ends at offset 0{REPAIR}")
        self.assertEqual(self.stored(), [])

    def test_lost_records_pause_the_partition(self) -> None:
        feed = self.open(1)
        send(self.many, feed, START, records(0))
        self.many.say(entries=[{"id": feed, "end": ending("RECORDS_LOST")}])
        self.assertRegex(str(self.errors.get(timeout=WAIT)), f"^RECORDS_LOST.*{REPAIR}")
        self.assertTrue(self.talk.hear().HasField("release"))


class CompactedInputTest(Consuming):
    input_config = {"cleanup.policy": "compact", "history.ms": "1000"}

    def test_a_new_group_does_not_skip_the_records_of_a_snapshot(self) -> None:
        feed = self.open(1)
        send(self.many, feed, START, COMPACTED, restored(50, positionless=True), END, records(113))
        self.assertIsInstance(error := self.errors.get(timeout=WAIT), RecordsGoneError)
        self.assertRegex(str(error), f"has no position.*below offset 113{REPAIR}")
        self.assertEqual((self.stored(), self.batches.qsize()), ([], 0))

    def test_a_new_group_passes_an_empty_snapshot(self) -> None:
        feed = self.open(1)
        send(self.many, feed, START, COMPACTED, END, records(113))
        self.assertEqual((self.offsets(), self.stored()[0].offset), ([113], 113))
        self.assertTrue(self.errors.empty())


class IntervalTest(Consuming):
    # No position is due during a test.
    options = {"store_interval": 1e9}

    def handle(self, batch: quorum.Batch) -> None:
        self.batches.put(batch)
        if batch.records[0].offset == 13:
            raise ValueError("bad")

    def handle_two_batches(self) -> int:
        feed = self.open(1)
        send(self.many, feed, START, records(0, 1, 2))
        self.assertEqual([self.offsets(), self.offsets()], [[0], [1, 2]])
        self.assertEqual(self.stored_offsets(), [0])
        return feed

    def stored_offsets(self) -> list[int]:
        return [position.offset for position in self.stored()]

    def test_a_revoke_stores_the_position_before_the_release(self) -> None:
        self.handle_two_batches()
        self.talk.say(revoke=scripts.held((1, 9)))
        self.assertTrue(self.talk.hear().HasField("release"))
        self.assertEqual(self.stored_offsets(), [0, 3])

    def test_a_loss_stores_nothing(self) -> None:
        feed = self.handle_two_batches()
        self.talk.say(lost=scripts.held((1, 9)))
        self.assertEqual(self.many.hear().remove, [feed])
        self.assertEqual(self.stored_offsets(), [0])

    def test_the_position_is_stored_before_a_skip_is_suggested(self) -> None:
        feed = self.handle_two_batches()
        send(self.many, feed, records(13))
        self.assertRegex(str(self.errors.get(timeout=WAIT)),
                         "run: quorumctl seek --group=g --skip=13 --topic-id=7 -- t:1$")
        self.assertEqual(self.stored_offsets(), [0, 3])

    def test_a_gone_position_is_stored_before_its_advice(self) -> None:
        feed, reset = self.handle_two_batches(), {"reset": {"start_offset": 8}}
        send(self.many, feed, reset)
        self.assertRegex(str(self.errors.get(timeout=WAIT)), f'"offset":"3".*{REPAIR}')
        self.assertEqual(self.stored_offsets(), [0, 3])

    def test_a_failed_store_suggests_no_skip(self) -> None:
        feed = self.handle_two_batches()
        self.node.appends.append(refuse("RESTORING"))
        send(self.many, feed, records(13))
        self.assertRegex(str(self.errors.get(timeout=WAIT)), "^RESTORING: by the script$")
        self.assertTrue(self.talk.hear().HasField("release"))
        self.assertEqual(self.stored_offsets(), [0, 3])

    def test_positions_are_due_at_multiples_of_the_interval(self) -> None:
        for first in (20.0, 27.5):
            one = PartitionConsumer(mock.Mock(**{"options.store_interval": 10}), mock.Mock())
            self.assertEqual([one._note(Position(1), now) for now in (first, 29.9, 30.0)],
                             [False, False, True])

    def test_a_bad_interval_is_refused(self) -> None:
        for interval, kind in [(-1, ValueError), (float("nan"), ValueError), ("1s", TypeError)]:
            self.assertRaisesRegex(kind, "store_interval", self.client.consume, "t", "g", print,
                                   store_interval=interval)


class ShortIntervalTest(Consuming):
    options = {"store_interval": 0.05}

    def test_an_idle_partition_stores_its_position_and_goes_on(self) -> None:
        feed = self.open(1)
        send(self.many, feed, START)
        for offset in (0, 1):
            send(self.many, feed, records(offset))
            until("it is stored", lambda: Position(offset + 1, 2, 7) in self.stored())
        self.assertEqual([position.offset for position in self.stored()], [0, 1, 2])


if __name__ == "__main__":
    case_report.main()
