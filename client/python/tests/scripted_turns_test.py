"""Tests how the waiters of a lock use the leader's queue, and what they do without it."""

import asyncio
import time
import types
from unittest import mock

import case_report
from quorum_client import ConflictError, RefusedError, aio, key_pb2
from scripted_kv_test import FALSE, LOST, TTL, UNSERVED, WithKV, entries, state
from scripted_node import Hold, refuse
from support import WAIT, until

KINDS = {key_pb2.TURN_UNSPECIFIED: "none", key_pb2.TURN_YIELD: "yield", key_pb2.TURN_TAKE: "take"}


class TurnsTest(WithKV):
    """The waiters' clock jumps, so that no case depends on the speed of the machine."""

    def setUp(self):
        super().setUp()
        self.skipped = 0
        clock = types.SimpleNamespace(monotonic=lambda: time.monotonic() + self.skipped)
        self.enterContext(mock.patch("quorum_client._turns.time", clock))
        self.enterContext(mock.patch("quorum_client._turns._ANSWER_SECONDS", WAIT))
        self.enterContext(mock.patch("quorum_client._turns._FALLBACK_SECONDS", 10 * WAIT))

    def skip(self, seconds):
        self.skipped += seconds
        return False

    def lock(self, **options):
        return self.kv.lock("k", lambda lock: lock.token, ttl=TTL, **options)

    def acquires(self):
        """Takes the `turn` of each attempt to acquire so far. No other write may have one."""
        requests, self.node.write_requests = self.node.write_requests, []
        txns = [getattr(one, "txn", one) for one in requests]
        self.assertFalse([txn for txn in txns if txn.turn and not txn.conditions[0].if_absent])
        return " ".join(KINDS[txn.turn] for txn in txns if txn.conditions[0].if_absent)

    def test_a_free_lock_costs_one_write_and_leaves_no_line(self):
        self.lock()
        self.assertEqual((self.acquires(), self.node.turn_requests), ("yield", []))
        self.assertEqual(self.kv._core.lines.by_lock, {})

    def test_a_waiter_keeps_its_place_through_timeouts_elections_and_lost_races(self):
        self.node.writes += [FALSE, FALSE, LOST, FALSE]
        self.node.turns += [lambda _: self.skip(100), refuse("NOT_LEADER", "UNAVAILABLE"), LOST]
        self.lock()
        self.assertEqual((self.acquires(), self.node.watch_requests), ("yield take take take", []))
        first, *others = requests = self.node.turn_requests
        waited = [request.waited.ToNanoseconds() / 1e9 for request in requests]
        self.assertEqual((len(others), waited), (4, sorted(waited)))
        self.assertGreater(waited[1], 100)
        self.assertEqual((first.topic, first.binary_key, first.timeout.seconds), ("t", b"k", 2))

    @mock.patch("quorum_client._turns._AWAIT_SECONDS", 10 * WAIT)
    def test_only_the_first_waiter_of_a_client_asks_and_its_node_is_not_probed(self):
        self.node.writes.append(FALSE)
        self.node.turns.append(taken := Hold())
        kv, order = aio.KV(self.kv._core), []

        def start(number):
            return asyncio.create_task(
                kv.lock("k", lambda _: asyncio.sleep(0, order.append(number)), ttl=TTL))

        async def main():
            calls = [start(0)]
            await asyncio.to_thread(taken.reached.wait, WAIT)
            calls += map(start, range(1, 5))
            with mock.patch.object(self.client._core.nodes._current, "_on_late") as probe:
                await asyncio.sleep(0.4)
            calls[2].cancel()
            seen = self.acquires(), len(self.node.turn_requests), probe.call_count
            taken.go.set()
            await asyncio.wait(calls)
            return seen

        self.assertEqual((self.client._thread.run(main()), order), (("yield", 1, 0), [0, 1, 3, 4]))

    def test_a_call_that_cannot_wait_passes_the_line_and_the_queue(self):
        self.node.writes.append(FALSE)
        self.node.turns += [Hold() for _ in range(99)]
        self.pool.submit(self.lock)
        until("it waits", lambda: self.node.turn_requests)
        self.lock(wait=False)
        self.lock(timeout=0.4)
        self.node.writes += [FALSE, FALSE]
        self.assertRaises(ConflictError, self.lock, wait=False)
        self.assertRaises(ConflictError, self.lock, timeout=0.1)
        self.assertEqual(self.acquires(), "yield take take take take")

    @mock.patch("quorum_client._turns._HURRY_SECONDS", 2 * WAIT)
    def test_before_its_limit_a_waiter_leaves_the_queue_and_still_gets_a_released_lock(self):
        self.node.writes += [FALSE, FALSE]
        self.node.turns += [lambda _: self.skip(WAIT)]
        self.node.key_watches.append([state(k="x"), {"entries": entries(k=None)}])
        self.lock(timeout=3 * WAIT)
        self.assertEqual((self.acquires(), len(self.node.turn_requests)), ("yield take take", 1))

    def test_a_yield_that_is_refused_at_the_limit_is_not_the_last_word(self):
        self.node.writes.append(lambda context: (self.skip(WAIT), FALSE(context)))
        self.lock(timeout=WAIT)
        self.assertEqual((self.acquires(), self.node.turn_requests), ("yield take", []))

    def test_without_the_queue_a_client_watches_and_sends_no_turn_for_a_while(self):
        for error in (UNSERVED, refuse("THROTTLED", "RESOURCE_EXHAUSTED"), refuse("ACCESS_DENIED")):
            self.node.writes += [FALSE, FALSE]
            self.node.turns.append(error)
            self.node.key_watches.append([state(k="x"), {"entries": entries(k=None)}])
            self.lock()
            self.lock(wait=False)
            self.skip(10 * WAIT)
            self.assertEqual(self.acquires(), "yield none none none")
        self.assertEqual([len(self.node.turn_requests), len(self.node.watch_requests)], [3, 3])

    def test_an_outage_that_outlasts_the_limit_is_still_a_conflict(self):
        self.node.writes += [FALSE, *[refuse("LEADER_NOT_AVAILABLE", "UNAVAILABLE")] * 999]
        self.assertRaises(ConflictError, self.lock, timeout=1)

    def test_a_lasting_error_comes_from_the_acquire(self):
        gone = refuse("UNKNOWN_TOPIC_OR_PARTITION", "NOT_FOUND")
        self.node.writes += [FALSE, gone]
        self.node.turns.append(gone)
        self.assertRaisesRegex(RefusedError, "UNKNOWN_TOPIC", self.lock)

    def test_a_client_that_meets_no_holder_neither_queues_nor_watches(self):
        for _ in range(3):
            self.lock()
            self.skip(100 * WAIT)
        self.assertEqual(self.acquires(), "yield yield yield")
        self.assertEqual((self.node.turn_requests, self.node.watch_requests), ([], []))


if __name__ == "__main__":
    case_report.main()
