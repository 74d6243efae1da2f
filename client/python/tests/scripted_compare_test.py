"""Tests a shard's compare-and-set with a node that the test plays."""

from concurrent.futures import Future
from typing import Any

import case_report
import scripted_shard_test as scripts
from quorum_client import ConflictError, FencedError, NewRecord, RefusedError, UnknownOutcomeError
from scripted_lead_test import grant, held, row, send
from scripted_node import fail, refuse
from support import WAIT, until

MISMATCH = refuse("OFFSET_MISMATCH", "ABORTED", log_end="3")


def new_epoch(offset: int) -> dict[str, Any]:
    return {"progress": {"next_offset": offset, "high_watermark": offset}, "last_epoch": 2}


class CompareTest(scripts.Scripted):
    def begin(self, **options: Any) -> None:
        """The table has k=v, and is at offset 1 of epoch 1."""
        self.lead(table=True, **options)
        self.talk = self.admit()
        grant(self.talk, 0, 9, data_end=1)
        self.many, self.feed = self.open_table()
        send(self.many, self.feed, row(0, b"k"))
        self.shard = self.shards.get(timeout=WAIT)

    def update(self, *steps: Any, key: str = "k", **options: Any) -> Future:
        self.node.appends += steps
        updating = self.pool.submit(self.shard.compare_and_set, key, "v" if key == "k" else None,
                                    "new", **options)
        until("each step has run", lambda: not self.node.appends)
        return updating

    def attempts(self) -> list[tuple[int, int, int]]:
        entries = [entry for _, (entry,) in self.node.requests]
        self.assertTrue(all(one.same_keys and one.producer.producer_epoch == 9 for one in entries))
        return [(one.expected_offset, one.leader_epoch, one.producer.base_sequence)
                for one in entries]

    def test_another_value_is_a_conflict_that_sends_nothing_and_keeps_the_shard(self) -> None:
        self.begin()
        for key, old in [("k", None), ("k", ""), ("k", "w"), ("absent", ""), ("absent", "v")]:
            self.assertRaises(ConflictError, self.shard.compare_and_set, key, old, "new")
        self.shard.compare_and_set("k", b"v", None)
        self.assertEqual(self.attempts(), [(1, 1, 0)])
        self.assertFalse(self.node.requests[0][1][0].records[0].HasField("value"))

    def test_a_spurious_mismatch_is_repeated_once_the_table_has_reached_the_end(self) -> None:
        self.begin()
        updating = self.update(MISMATCH, also=iter([NewRecord("more", "other")]))
        send(self.many, self.feed, row(1, b"a"))
        until("the table has moved", lambda: "a" in self.shard.table)
        send(self.many, self.feed, row(2, b"other"))
        updating.result(WAIT)
        self.assertEqual(self.attempts(), [(1, 1, 0), (3, 1, 0)])
        self.assertEqual(self.node.batches()[-1][3], [b"new", b"more"])

    def test_a_write_that_the_table_lacked_is_a_conflict(self) -> None:
        self.begin()
        updating = self.update(MISMATCH, key="late")
        send(self.many, self.feed, row(2, b"late"))
        self.assertIsInstance(updating.exception(WAIT), ConflictError)
        self.assertTrue(self.shard.active)
        self.shard.compare_and_set("late", "v", "new")
        self.assertEqual(self.attempts(), [(1, 1, 0), (3, 1, 0)])

    def test_a_refusal_without_a_later_end_is_repeated(self) -> None:
        self.begin()
        behind = refuse("OFFSET_MISMATCH", "ABORTED", log_end="1")
        self.update(refuse("FENCED_LEADER_EPOCH"), behind).result(WAIT)
        self.assertEqual(self.attempts(), [(1, 1, 0)] * 3)

    def test_a_new_leader_decides_an_attempt_in_doubt(self) -> None:
        self.begin()
        updating = self.update(fail("UNAVAILABLE"), refuse("FENCED_LEADER_EPOCH", log_end="3"))
        send(self.many, self.feed, new_epoch(3))
        updating.result(WAIT)
        self.assertEqual(self.attempts(), [(1, 1, 0), (1, 1, 0), (3, 2, 0)])
        self.assertTrue(self.shard.active)

    def test_an_attempt_in_doubt_is_repeated_unchanged_and_a_mismatch_ends_the_shard(self) -> None:
        def lose_answer(context: Any) -> None:
            send(self.many, self.feed, row(2, b"other"))
            until("the table has moved", lambda: "other" in self.shard.table)
            fail("UNAVAILABLE")(context)

        self.begin()
        with self.assertLogs("quorum_client", "WARNING") as logs:
            updating = self.update(lose_answer, MISMATCH)
            self.assertIsInstance(updating.exception(WAIT), UnknownOutcomeError)
        self.assertRegex(logs.output[-1], "t:0 has ended: .*unknown.*OFFSET_MISMATCH")
        self.assert_released(self.talk, 0, 9)
        (_, first), (_, second) = self.node.requests
        self.assertEqual(first, second)

    def test_a_fenced_owner_is_told_so_whatever_its_table_has(self) -> None:
        self.begin()
        self.assertIsInstance(self.update(refuse("PRODUCER_FENCED")).exception(WAIT), FencedError)
        self.assert_released(self.talk, 0, 9)
        self.assertRaises(FencedError, self.shard.compare_and_set, "k", "w", "new")

    def test_a_loss_ends_the_wait_for_the_table(self) -> None:
        self.begin()
        updating = self.update(MISMATCH)
        until("the refusal has come", lambda: self.shard._core.producer._held_bytes == 0)
        self.talk.say(lost=held((0, 9)))
        self.assertIsInstance(updating.exception(WAIT), FencedError)

    def test_the_append_timeout_ends_the_wait_for_the_table_but_not_the_shard(self) -> None:
        self.begin()
        with self.assertRaisesRegex(RefusedError, "DEADLINE_EXCEEDED.*not caught up"):
            self.client._thread.run(self.shard._core._catch_up(3, deadline=0))
        self.assertTrue(self.shard.active)

    def test_bad_arguments_send_nothing(self) -> None:
        self.begin()
        update = self.shard.compare_and_set
        self.assertRaisesRegex(TypeError, "old must be", update, "k", 1, "new")
        self.assertRaisesRegex(TypeError, "value must be", update, "k", "other", 1)
        self.assertRaisesRegex(ValueError, "a key", update, "k", "v", "", also=[NewRecord("")])
        self.assertEqual(self.node.requests, [])

    def test_it_needs_a_table(self) -> None:
        self.lead()
        shard = self.own(self.admit(), 0, 9)
        self.assertRaisesRegex(RuntimeError, "table=False", shard.compare_and_set, "k", None, "v")


if __name__ == "__main__":
    case_report.main()
