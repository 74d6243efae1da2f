"""Tests the positions of a tail in a restored log."""

import itertools
import unittest
from typing import Any

import case_report
import quorum_client as quorum
import scripted_lead_test as scripts
from quorum_client import Position, RecordsGoneError, Reset, SnapshotEnd
from quorum_client._cursor import Cursor
from quorum_client._v1.log_pb2 import TailResponse

START = {"progress": {"next_offset": 0, "high_watermark": 113, "topic_id": 7}}
RESET = {"reset": {"snapshot": {"end_offset": 113}, "kind": "SNAPSHOT_KIND_RESTORED"},
         "resume_token": b"a", "last_epoch": 4}
END = {"snapshot_end": {"next_offset": 113}}


def records(*offsets: int) -> dict[str, Any]:
    batch = {"leader_epoch": 2, "records": [{"offset_delta": offset} for offset in offsets]}
    return {"records": {"batches": [batch], "next_offset": offsets[-1] + 1}, "last_epoch": 2}


def restored(*offsets: int, positionless: bool = False) -> dict[str, Any]:
    message = {**records(*offsets), "resume_token": b"b"}
    if positionless:
        del message["records"]["next_offset"], message["last_epoch"]
    return message


class PositionTest(unittest.TestCase):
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


if __name__ == "__main__":
    case_report.main()
