"""Tests the waiters and the holder of a lock with a node whose answers follow a script."""

import asyncio
import time
import types
from unittest import mock

import case_report
from quorum_client import Condition, ConflictError, LockLostError, Put, RefusedError, aio
from scripted_kv_test import FALSE, LOST, TTL, UNSERVED, WithKV, duplicate, ok
from scripted_node import Hold, fail, refuse
from support import WAIT, until


def waits(context):
    return {}


def gone(context):
    return {"lost": True}


def kind_of(request):
    if hasattr(request, "txn"):
        keys = [one.binary_key for one in request.txn.deletes]
        return "delete" if keys == [b"k"] else "commit"
    return "release" if request.release else "again" if request.ticket else "lock"


class WithLock(WithKV):
    """The lock's clock jumps, so that no case depends on the speed of the machine."""

    def setUp(self):
        super().setUp()
        self.skipped = 0
        clock = types.SimpleNamespace(monotonic=lambda: time.monotonic() + self.skipped)
        self.enterContext(mock.patch("quorum_client._lock.time", clock))

    def skip(self, share):
        self.skipped += share * TTL

    def lock(self, function=lambda lock: lock.token, **options):
        return self.kv.lock("k", function, ttl=TTL, **options)

    def lock_with_asyncio(self, function):
        """The function begins before the renewals, so a `skip` in `function` makes one due."""
        return self.client._thread.run(aio.KV(self.kv._core).lock("k", function, ttl=TTL))

    def sent(self):
        return " ".join(map(kind_of, self.node.write_requests))

    def cancel_at(self, hold):
        async def main():
            call = asyncio.create_task(
                aio.KV(self.kv._core).lock("k", lambda _: asyncio.sleep(0), ttl=TTL))
            await asyncio.to_thread(hold.reached.wait, WAIT)
            call.cancel()
            await asyncio.wait([call])
            return call.cancelled()

        self.assertTrue(self.client._thread.run(main()))


class WaiterTest(WithLock):
    def test_a_free_lock_costs_one_call_and_leaves_no_line(self):
        value = self.lock(lambda lock: lock.value)
        self.assertEqual((self.sent(), len(self.kv._core.lines)), ("lock delete", 0))
        release = self.node.write_requests[-1].txn
        self.assertEqual((release.conditions[0].if_binary_value, release.topic_id), (value, 7))

    def test_a_waiter_keeps_its_nonce_and_its_place_through_failures(self):
        self.node.locks += [LOST, lambda _: self.skip(1) or {}, refuse("NOT_LEADER"), waits]
        self.lock()
        calls = self.node.write_requests[:-1]
        self.assertEqual([one.ticket for one in calls], ["", "", "2", "2", "4"])
        self.assertEqual([one.waited.seconds >= TTL for one in calls], [False] * 2 + [True] * 3)
        self.assertEqual({(one.nonce, one.HasField("wait")) for one in calls},
                         {(calls[0].nonce, False)})

    @mock.patch("quorum_client._lock._WAIT_SECONDS", WAIT)
    def test_only_the_first_waiter_of_a_client_asks_and_its_node_is_not_probed(self):
        self.node.locks.append(taken := Hold())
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
            seen = self.sent(), probe.call_count
            taken.go.set()
            await asyncio.wait(calls)
            return seen

        self.assertEqual((self.client._thread.run(main()), order), (("lock", 0), [0, 1, 3, 4]))

    def test_a_call_that_cannot_wait_passes_the_line_and_releases_nothing(self):
        self.node.locks += [first := Hold(), FALSE, FALSE]
        self.addCleanup(first.go.set)
        self.pool.submit(self.lock)
        self.assertTrue(first.reached.wait(WAIT))
        self.assertRaises(ConflictError, self.lock, wait=False)
        self.assertRaises(ConflictError, self.lock, timeout=0.4)
        limits = [(one.HasField("wait"), one.wait.ToMilliseconds())
                  for one in self.node.write_requests]
        self.assertEqual(limits, [(False, 0), (True, 0), (True, 400)])

    def test_an_outage_that_outlasts_the_limit_is_still_a_conflict(self):
        self.node.locks += [waits, *[refuse("LEADER_NOT_AVAILABLE", "UNAVAILABLE")] * 999]
        self.assertRaises(ConflictError, self.lock, timeout=0.1)

    def test_a_lasting_error_ends_the_wait(self):
        self.node.locks += [waits, refuse("UNKNOWN_TOPIC_OR_PARTITION", "NOT_FOUND"), UNSERVED]
        self.assertRaisesRegex(RefusedError, "UNKNOWN_TOPIC", self.lock)
        self.assertRaisesRegex(RefusedError, "upgrade the nodes", self.lock)
        self.assertEqual(self.sent(), "lock again lock")

    def test_a_late_grant_is_renewed_before_the_function_and_its_loss_takes_a_new_nonce(self):
        self.enterContext(mock.patch("quorum_client._lock.Attempts.left", return_value=WAIT))
        self.node.locks += [lambda _: self.skip(0.4), gone, lambda _: self.skip(0.4)]
        self.assertEqual(self.lock(lambda _: self.sent()), "lock again lock again")
        nonces = [one.nonce for one in self.node.write_requests[:4]]
        self.assertEqual([nonces.index(nonce) for nonce in nonces], [0, 0, 2, 2])

    def test_a_cancelled_call_releases_by_its_nonce(self):
        self.node.locks.append(attempt := Hold())
        self.cancel_at(attempt)
        until("it cleans up", lambda: self.sent() == "lock release")
        self.assertEqual(len({one.nonce for one in self.node.write_requests}), 1)


class HolderTest(WithLock):
    def test_a_cancelled_release_goes_on(self):
        release = Hold()
        self.node.writes.append(lambda context: (release(context), LOST(context)))
        self.cancel_at(release)
        release.go.set()
        until("it tries again", lambda: self.sent() == "lock delete delete")

    def test_work_that_would_run_after_the_release_is_refused(self):
        self.addCleanup((work := asyncio.sleep(0)).close)
        for function in (lambda _: (yield), lambda _: work):
            self.assertRaisesRegex(TypeError, "without the lock", self.lock, function)
        self.assertEqual(self.sent(), "lock delete lock delete")

    def test_a_late_response_to_a_renewal_does_not_revive_the_lock(self):
        self.node.locks += [ok, lambda _: self.skip(0.55)]
        with self.assertRaisesRegex(LockLostError, "not renewed in time"):
            self.lock_with_asyncio(lambda lock: self.skip(0.4) or asyncio.sleep(WAIT))
        self.assertEqual(self.sent(), "lock again release")

    def test_a_renewal_that_hangs_does_not_delay_the_loss(self):
        self.node.locks += [ok, Hold()]
        slept = []

        async def work():
            slept.append(await asyncio.sleep(WAIT / 2))

        with self.assertRaises(LockLostError):
            self.lock_with_asyncio(lambda lock: self.skip(0.9 - 0.5 / TTL) or work())
        self.assertEqual(slept, [])

    def test_only_a_final_verdict_of_a_renewal_cancels_the_function(self):
        self.node.locks += [ok, LOST, refuse("ACCESS_DENIED"), gone]
        with self.assertRaisesRegex(LockLostError, "has expired or was changed"):
            self.lock_with_asyncio(lambda lock: self.skip(0.4) or asyncio.sleep(WAIT))
        self.assertEqual(self.sent(), "lock again again again release")

    def test_a_cancelled_caller_renews_until_its_function_has_ended(self):
        self.node.locks += [ok, lambda context: cancelled(context) or self.skip(0.4)]
        cancelled = Hold()

        async def work(lock, caller):
            try:
                caller.cancel()
                await lock.wait()
            finally:
                cancelled.go.set()
                await asyncio.to_thread(until, "a renewal", lambda: "again again" in self.sent())

        async def main():
            caller = asyncio.create_task(aio.KV(self.kv._core).lock(
                "k", lambda lock: self.skip(0.4) or work(lock, caller), ttl=TTL))
            await asyncio.wait([caller])
            return caller.cancelled()

        self.assertTrue(self.client._thread.run(main()))
        self.assertEqual(self.sent(), "lock again again delete")

    def test_a_paused_holder_knows_at_once(self):
        seen = []

        def work(lock):
            seen.extend([lock.held, lock.wait(0), self.skip(0.9), lock.held, lock.wait()])
            lock.txn(deletes=["a"])

        self.assertRaises(LockLostError, self.lock, work)
        self.assertEqual((seen, self.sent()), ([True, False, None, False, True], "lock release"))

    def test_a_txn_tells_its_own_condition_from_the_fence(self):
        def work(lock):
            with self.assertRaises(ConflictError):
                lock.txn(conditions=[Condition("a", if_absent=True)], puts=[Put("a", "1")])
            self.assertTrue(lock.held)
            self.assertRaises(LockLostError, lock.txn, deletes=["a"])

        self.node.writes += [FALSE, FALSE]
        self.assertRaises(LockLostError, self.lock, work)
        self.assertEqual(self.sent(), "lock commit commit release")

    def test_the_release_finds_a_loss_unless_it_was_repeated(self):
        for commit, locks in (FALSE, []), (UNSERVED, [gone]):
            self.node.writes.append(commit)
            self.node.locks += [ok, *locks]
            self.assertRaises(LockLostError, self.lock)
        final = fail("UNAVAILABLE", "COMMIT_UNKNOWN", final="true")
        for commits, locks in ([duplicate], []), ([LOST, final], []), ([UNSERVED], [LOST]):
            self.node.writes += commits
            self.node.locks += [ok, *locks, gone]
            self.lock()
            self.assertFalse(self.node.writes or self.node.locks)

    def test_an_error_of_the_function_releases_the_lock(self):
        for error in (KeyError, KeyboardInterrupt):
            self.assertRaises(error, self.lock, mock.Mock(side_effect=error))
        self.assertEqual(self.sent(), "lock delete lock delete")

    def test_closing_the_client_ends_holders_and_waiters(self):
        self.node.locks.append(waiting := Hold())
        waiter = self.pool.submit(self.lock)
        self.assertTrue(waiting.reached.wait(WAIT))
        with self.assertRaisesRegex(LockLostError, "closed"):
            self.kv.lock("other", lambda lock: self.client.close() or lock.wait(WAIT))
        self.assertRaisesRegex(RefusedError, "closed", waiter.result, WAIT)
        self.assertEqual(self.sent(), "lock lock")


if __name__ == "__main__":
    case_report.main()
