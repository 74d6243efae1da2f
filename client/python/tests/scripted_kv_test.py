"""Tests the writes, watches and locks of KV with a node whose answers follow a script."""

import asyncio
import time
import types
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import case_report
from quorum_client import (
    Condition,
    ConflictError,
    LockLostError,
    Put,
    RefusedError,
    UnknownOutcomeError,
    aio,
)
from quorum_client._v1.key_pb2 import KeyEntry
from scripted_node import Hold, fail, refuse
from scripted_test import Scripted
from support import WAIT, until

LOST = fail("UNAVAILABLE")
FALSE = refuse("CONDITION_FAILED", "ABORTED", condition="0")
UNSERVED = fail("UNIMPLEMENTED")
TTL = 6000


def ok(context):
    return None


def duplicate(context):
    return True


def entries(**values):
    return [{"binary_key": key.encode(), "binary_value": (value or "").encode(),
             "deleted": value is None} for key, value in values.items()]


def state(**values):
    return {"reset": True, "entries": entries(**values), "synced": True, "resume_token": "s",
            "topic_id": 7}


class WithKV(Scripted):
    def setUp(self):
        super().setUp()
        self.enterContext(mock.patch("quorum_client._watch._SILENCE_SECONDS", WAIT))
        self.pool = self.enterContext(ThreadPoolExecutor(8))
        self.client = self.connect()
        self.kv = self.client.kv("t")


class WriteTest(WithKV):
    def stamps(self):
        """Takes the id, counter and `retry` of each Commit so far. None is a plain Txn."""
        requests, self.node.write_requests = self.node.write_requests, []
        return [(one.producer.producer_id, one.producer.producer_epoch, one.retry)
                if hasattr(one, "txn") else None for one in requests]

    def test_a_retry_keeps_its_stamp_and_each_write_takes_a_new_one(self):
        self.node.writes += [refuse("NOT_LEADER"), LOST, duplicate, FALSE]
        self.assertEqual(self.kv.put("k", "v").value, b"v")
        self.assertRaises(ConflictError, self.kv.put, "k", "v", if_absent=True)
        self.client.kv("t").delete("k")
        for one in self.node.write_requests:
            self.assertTrue(one.txn.topic_id == 7 and one.txn.HasField("timeout"))
        self.assertEqual(self.stamps(), [(1, 1, False), (1, 1, False), (1, 1, True),
                                         (1, 2, False), (1, 3, False)])

    def test_after_an_unknown_attempt_only_a_false_condition_is_a_refusal(self):
        for counter, last in enumerate([
            FALSE, UNSERVED, refuse("TOPIC_REPLACED"), refuse("PRODUCER_FENCED"),
            refuse("QUOTA_EXCEEDED"), fail("UNAVAILABLE", "COMMIT_UNKNOWN", final="true"),
        ], 1):
            self.node.writes += [LOST, refuse("THROTTLED"), last]
            wanted = ConflictError if last is FALSE else UnknownOutcomeError
            self.assertRaises(wanted, self.kv.put, "k", "v", if_version="1")
            self.assertEqual(self.stamps(), [(1, counter, retry) for retry in (False, True, True)])

    def test_an_id_that_a_proxy_or_another_writer_has_used_is_dropped(self):
        self.node.writes += [duplicate, refuse("PRODUCER_FENCED"), refuse("UNKNOWN_PRODUCER")]
        self.assertRaisesRegex(UnknownOutcomeError, "proxy", self.kv.put, "k", "v")
        self.assertEqual(self.kv.put("k", "v").offset, 4)
        self.assertEqual(self.stamps(), [(number, 1, False) for number in (1, 2, 3, 4)])

    @mock.patch("quorum_client._commit._COUNTER_MAX", 2)
    def test_the_last_counter_ends_the_id(self):
        for _ in range(3):
            self.kv.put("k", "v")
        self.assertEqual(self.stamps(), [(1, 1, False), (1, 2, False), (2, 1, False)])

    def test_a_write_without_a_stamp_is_not_repeated(self):
        self.node.writes += [UNSERVED, ok, UNSERVED, LOST]
        self.kv.put("k", "v")
        self.assertRaises(UnknownOutcomeError, self.kv.put, "k", "v")
        self.assertEqual(self.stamps(), [(1, 1, False), None, (1, 2, False), None])

    @mock.patch("quorum_client._commit._SLOTS_MAX", 1)
    def test_a_lease_waits_for_a_stamp_only_briefly(self):
        kv = self.client.kv("other")
        self.node.writes.append(hold := Hold())
        first = self.pool.submit(kv.put, "k", "v", ttl=TTL)
        self.assertTrue(hold.reached.wait(WAIT))
        kv.put("k", "v", ttl=1)
        kv.put("k", "v", ttl=TTL)
        hold.go.set()
        first.result(WAIT)
        kv.put("k", "v", ttl=TTL)
        self.assertEqual(self.stamps(), [(1, 1, False), None, None, (1, 2, False)])

    def test_after_a_vain_wait_leases_ask_for_no_id_for_a_while(self):
        self.node.withholds_ids = True
        self.kv.put("k", "v", ttl=3)
        self.node.withholds_ids = False
        for seconds in (20, 40):
            clock = types.SimpleNamespace(monotonic=lambda ahead=seconds: time.monotonic() + ahead)
            with mock.patch("quorum_client._commit.time", clock):
                self.kv.put("k", "v", ttl=TTL)
        self.assertEqual(self.stamps(), [None, None, (1, 1, False)])

    @mock.patch("quorum_client._commit._SLOTS_MAX", 2)
    def test_a_slot_has_one_write_outstanding(self):
        kv = self.client.kv("other")
        self.node.writes += (holds := [Hold(), Hold()])
        puts = [self.pool.submit(kv.put, "k", "v") for _ in range(6)]
        self.assertTrue(all(hold.reached.wait(WAIT) for hold in holds))
        holds[0].go.set()
        until("the other slot takes the rest", lambda: sum(put.done() for put in puts) == 5)
        holds[1].go.set()
        self.assertTrue(all(put.result(WAIT) for put in puts))
        self.assertEqual(sorted(stamp[1] for stamp in set(self.stamps())), [1, 1, 2, 3, 4, 5])

    def test_bad_input_is_refused_unsent(self):
        for text, call in {
            "value must be": lambda: self.kv.put("k", None),
            "ttl must be from": lambda: self.kv.put("k", "v", ttl=0),
            "if_version must be": lambda: self.kv.put("k", "v", if_version=5),
            "None means": lambda: self.kv.put("k", "v", if_version="1", if_value=None),
            "exactly one": lambda: self.kv.put("k", "v", if_value="a", if_absent=True),
            "takes exactly": lambda: self.kv.txn(conditions=[Condition("k")], deletes=["k"]),
            "list of keys": lambda: self.kv.txn(deletes="key"),
            "must be a Put": lambda: self.kv.txn(puts={"k": "v"}),
            "at least one": self.kv.txn,
            "not both": lambda: self.kv.watch("a", key="b"),
            "plain function": lambda: self.kv.lock("k", asyncio.sleep),
            "ttl must be a": lambda: self.kv.lock("k", print, ttl="15s"),
        }.items():
            self.assertRaisesRegex((TypeError, ValueError), text, call)
        self.assertRaisesRegex(RefusedError, "TOO_LARGE", self.kv.put, "k", bytes(17 << 20))
        self.assertEqual(self.stamps(), [])


class WatchTest(WithKV):
    def step(self, watch):
        changes = watch.poll(WAIT)
        return dict(changes.rows), changes.keys

    def test_a_reload_shows_only_the_difference_with_its_hidden_deletion(self):
        self.node.key_watches += [
            [state(a="1", b="2", c="3"), {"reset": True, "entries": entries(x="9")}, LOST],
            [{"reset": True, "entries": entries(a="1", y=None)}, loading := Hold(),
             {"entries": entries(c="4"), "synced": True}],
        ]
        rows = next(watch := self.kv.watch()).rows
        self.assertTrue(loading.reached.wait(WAIT))
        self.assertEqual((watch.poll(0.05), len(rows), rows["b"]), (None, 3, b"2"))
        loading.go.set()
        self.assertEqual(self.step(watch), ({b"a": b"1", b"c": b"4"}, [b"b", b"c"]))

    def test_it_resumes_and_shows_nothing_before_synced(self):
        self.node.key_watches += [
            [state(), {"resume_token": "later"}, fail("CANCELLED")],
            [{"entries": entries(a="")},
             {"entries": [{"binary_key": b"\xff", "binary_value": b"\xfe"}], "synced": True},
             refuse("ACCESS_DENIED")],
        ]
        self.assertEqual(self.step(watch := self.kv.watch()), ({}, []))
        self.assertEqual(self.step(watch)[0], {b"a": b"", b"\xff": b"\xfe"})
        self.assertRaisesRegex(RefusedError, "ACCESS_DENIED", next, watch)
        again = self.node.watch_requests[1]
        # With a topic id, a restore would end the watch instead of resetting it.
        self.assertEqual((again.resume_token, again.HasField("topic_id")), ("later", False))

    @mock.patch("quorum_client._watch._SILENCE_SECONDS", 0.2)
    def test_it_leaves_a_silent_stream(self):
        self.node.key_watches += [[]] + [[state(a="1")]] * 20
        self.assertEqual(self.step(self.kv.watch())[1], [b"a"])

    def test_only_the_present_rows_count_for_the_limit(self):
        big = "x" * 600
        self.node.key_watches.append([state(a=big), state(b=big),
                                      {"entries": entries(c=big, b=None)},
                                      {"entries": entries(d=big)}])
        watch = self.kv.watch(bytes_max=1000)
        self.assertEqual([list(next(watch).rows) for _ in range(3)], [[b"a"], [b"b"], [b"c"]])
        self.assertRaisesRegex(RefusedError, "raise bytes_max", next, watch)

    def test_the_stream_ends_with_its_watch_or_its_client(self):
        self.node.key_watches.append([state(), stream := Hold()])
        next(watch := self.kv.watch())
        self.assertTrue(stream.reached.wait(WAIT))
        watch = self.kv.watch()
        self.assertTrue(stream.go.wait(WAIT))
        loops = [self.pool.submit(list, one) for one in (watch, self.kv.watch())]
        until("both are open", lambda: len(self.node.watch_requests) == 3)
        watch.close()
        self.client.close()
        self.assertEqual(loops[0].result(WAIT), [])
        self.assertRaisesRegex(RefusedError, "closed", loops[1].result, WAIT)


class LockTest(WithKV):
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
        return " ".join(
            "release" if [key.binary_key for key in getattr(one, "txn", one).deletes] == [b"k"]
            else "commit" if hasattr(one, "txn")
            else "acquire" if one.conditions[0].if_absent else "renew"
            for one in self.node.write_requests)

    def test_an_unknown_attempt_is_settled_by_its_value_and_the_next_has_a_new_one(self):
        self.node.writes += [LOST, FALSE, LOST, LOST]
        self.assertEqual(self.lock(holder="a b/c"), 5)
        self.assertEqual(self.sent(), "acquire renew acquire renew renew release")
        values = [one.puts[0].binary_value for one in self.node.write_requests[:5]]
        self.assertEqual([values.index(value) for value in values], [0, 0, 2, 2, 2])
        self.assertRegex(values[0], rb"^[0-9a-f]{32}-a_b_c$")
        release = self.node.write_requests[-1].txn
        self.assertEqual((release.conditions[0].if_binary_value, release.topic_id), (values[2], 7))

    def test_a_grant_after_most_of_the_ttl_is_renewed_before_the_function(self):
        self.node.writes += [lambda _: self.skip(0.8), FALSE, lambda _: self.skip(0.8)]
        seen = self.lock(lambda lock: (self.sent(), lock.token))
        self.assertEqual(seen, ("acquire renew acquire renew", 3))

    def cancel_at(self, hold):
        async def main():
            call = asyncio.create_task(
                aio.KV(self.kv._core).lock("k", lambda _: asyncio.sleep(0), ttl=TTL))
            await asyncio.to_thread(hold.reached.wait, WAIT)
            call.cancel()
            await asyncio.wait([call])
            return call.cancelled()

        self.assertTrue(self.client._thread.run(main()))

    def test_a_cancelled_call_deletes_its_key_after_its_attempt(self):
        self.node.writes.append(attempt := Hold())
        self.cancel_at(attempt)
        self.assertEqual(self.sent(), "acquire")
        attempt.go.set()
        until("it cleans up", lambda: self.sent() == "acquire release")

    def test_a_cancelled_release_goes_on(self):
        release = Hold()
        self.node.writes += [ok, lambda context: (release(context), LOST(context))]
        self.cancel_at(release)
        release.go.set()
        until("it tries again", lambda: self.sent() == "acquire release release")

    def test_an_attempt_that_a_proxy_has_repeated_acquires(self):
        def repeated(context):
            own = KeyEntry(binary_value=self.node.write_requests[0].puts[0].binary_value)
            fail("ABORTED", "CONDITION_FAILED", own, outcome="refused")(context)

        self.node.writes.append(repeated)
        self.lock(wait=False)
        self.assertEqual(self.sent(), "acquire renew release")

    def test_work_that_would_run_after_the_release_is_refused(self):
        self.addCleanup((work := asyncio.sleep(0)).close)
        for function in (lambda _: (yield), lambda _: work):
            self.assertRaisesRegex(TypeError, "without the lock", self.lock, function)
        self.assertEqual(self.sent(), "acquire release acquire release")

    def test_a_late_response_to_a_renewal_does_not_revive_the_lock(self):
        self.node.writes += [ok, lambda _: self.skip(0.55)]
        with self.assertRaisesRegex(LockLostError, "not renewed in time"):
            self.lock_with_asyncio(lambda lock: self.skip(0.4) or asyncio.sleep(WAIT))
        self.assertEqual(self.sent(), "acquire renew release")

    def test_a_renewal_that_hangs_does_not_delay_the_loss(self):
        self.node.writes += [ok, Hold()]
        slept = []

        async def work():
            slept.append(await asyncio.sleep(WAIT / 2))

        with self.assertRaises(LockLostError):
            self.lock_with_asyncio(lambda lock: self.skip(0.9 - 0.5 / TTL) or work())
        self.assertEqual(slept, [])

    def test_only_a_final_verdict_of_a_renewal_cancels_the_function(self):
        for reason in ("CONDITION_FAILED", "TOPIC_REPLACED", "UNKNOWN_TOPIC_OR_PARTITION"):
            self.node.writes += [ok, LOST, refuse("ACCESS_DENIED"), refuse(reason)]
            with self.assertRaisesRegex(LockLostError, reason):
                self.lock_with_asyncio(lambda lock: self.skip(0.4) or asyncio.sleep(WAIT))

    def test_a_cancelled_caller_renews_until_its_function_has_ended(self):
        self.node.writes += [ok, lambda context: (cancelled(context), self.skip(0.4))]
        cancelled = Hold()

        async def work(lock, caller):
            try:
                caller.cancel()
                await lock.wait()
            finally:
                cancelled.go.set()
                await asyncio.to_thread(until, "a renewal", lambda: "renew renew" in self.sent())

        async def main():
            caller = asyncio.create_task(aio.KV(self.kv._core).lock(
                "k", lambda lock: self.skip(0.4) or work(lock, caller), ttl=TTL))
            await asyncio.wait([caller])
            return caller.cancelled()

        self.assertTrue(self.client._thread.run(main()))
        self.assertEqual(self.sent(), "acquire renew renew release")

    def test_a_paused_holder_knows_at_once(self):
        seen = []

        def work(lock):
            seen.extend([lock.held, lock.wait(0), self.skip(0.9), lock.held, lock.wait()])
            lock.txn(deletes=["a"])

        self.assertRaises(LockLostError, self.lock, work)
        self.assertEqual((seen, self.sent()), ([True, False, None, False, True], "acquire release"))

    def test_a_txn_tells_its_own_condition_from_the_fence(self):
        def work(lock):
            with self.assertRaises(ConflictError):
                lock.txn(conditions=[Condition("a", if_absent=True)], puts=[Put("a", "1")])
            self.assertTrue(lock.held)
            self.assertRaises(LockLostError, lock.txn, deletes=["a"])

        self.node.writes += [ok, FALSE, FALSE]
        self.assertRaises(LockLostError, self.lock, work)
        self.assertEqual(self.sent(), "acquire commit commit release")

    def test_the_release_finds_a_loss_unless_it_was_repeated(self):
        for answers in ([FALSE], [UNSERVED, FALSE]):
            self.node.writes += [ok, *answers]
            self.assertRaises(LockLostError, self.lock)
        final = fail("UNAVAILABLE", "COMMIT_UNKNOWN", final="true")
        for answers in ([duplicate, FALSE], [LOST, final, FALSE], [UNSERVED, LOST, FALSE]):
            self.node.writes += [ok, *answers]
            self.lock()
            self.assertFalse(self.node.writes)

    def test_an_error_of_the_function_releases_the_lock(self):
        for error in (KeyError, KeyboardInterrupt):
            self.assertRaises(error, self.lock, mock.Mock(side_effect=error))
        self.assertEqual(self.sent(), "acquire release acquire release")

    def test_closing_the_client_ends_holders_and_waiters(self):
        self.node.writes.append(FALSE)
        self.node.turns += [Hold() for _ in range(9)]
        waiter = self.pool.submit(self.lock)
        until("it waits", lambda: self.node.turn_requests)
        with self.assertRaisesRegex(LockLostError, "closed"):
            self.kv.lock("other", lambda lock: self.client.close() or lock.wait(WAIT))
        self.assertRaisesRegex(RefusedError, "closed", waiter.result, WAIT)
        self.assertEqual(self.sent(), "acquire acquire")


if __name__ == "__main__":
    case_report.main()
