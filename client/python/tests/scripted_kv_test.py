"""Tests the writes and watches of KV with a node whose answers follow a script."""

import asyncio
import time
import types
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import case_report
from quorum_client import Condition, ConflictError, RefusedError, UnknownOutcomeError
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


if __name__ == "__main__":
    case_report.main()
