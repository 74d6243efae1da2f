"""Tests that no call of KV doubles, vanishes or waits for a neighbour when it shares a Batch."""

import asyncio
from collections.abc import Coroutine
from concurrent.futures import Future
from typing import Any
from unittest import mock

import case_report
from google.rpc.error_details_pb2 import ErrorInfo
from quorum_client import ConflictError, RefusedError, UnknownOutcomeError, aio
from quorum_client._attempts import Attempts, Kind
from quorum_client._commit import _Slot
from quorum_client._link import GET_KEY
from quorum_client._v1.key_pb2 import GetKeyRequest
from scripted_node import Hold, Talk, fail, refuse
from scripted_nodes_test import TwoNodes
from support import WAIT, until

WRITTEN = {"entries": [{"offset": 9}]}


def found(index: int) -> dict[str, Any]:
    return {"index": index, "get": {"entry": {"binary_value": b"%d" % index}}}


def committed(index: int, duplicate: bool = False) -> dict[str, Any]:
    return {"index": index, "commit": {"txn": WRITTEN, "duplicate": duplicate}}


def error(index: int, code: int, reason: str = "") -> dict[str, Any]:
    info = ErrorInfo(reason=reason, domain="quorum.v1", metadata={"outcome": "refused"})
    kind = "type.googleapis.com/google.rpc.ErrorInfo"
    details = [{"type_url": kind, "value": info.SerializeToString()}] if reason else []
    return {"index": index, "error": {"code": code, "details": details}}


class Busy(TwoNodes):
    """The first node holds two Gets, so all further calls to it must gather."""

    def setUp(self) -> None:
        super().setUp()
        self.client = self.connect()
        self.kv = aio.Client(self.client._core).kv("t")
        # With these ids, no write waits for a lookup.
        self.start(self.kv.put("k", "v"))[0].result(WAIT)
        self.kv._core.committer._free += [_Slot(number) for number in range(100, 170)]
        self.first.write_requests.clear()
        self.holds = [Hold(), Hold()]
        self.first.gets += self.holds
        self.start(self.kv.get("held"), self.kv.get("held"))
        self.assertTrue(all(hold.reached.wait(WAIT) for hold in self.holds))

    def start(self, *calls: Coroutine[Any, Any, Any]) -> list[Future[Any]]:
        """The calls begin in one turn of the event loop."""
        loop = self.client._thread.loop

        async def start() -> list[Future[Any]]:
            return [asyncio.run_coroutine_threadsafe(call, loop) for call in calls]

        return self.client._thread.run(start())

    def batch(self) -> tuple[Talk, Any]:
        talk = self.first.key_batches.get(timeout=WAIT)
        return talk, talk.hear().operations

    def puts(self) -> list[Future[Any]]:
        return self.start(self.kv.put("a", "1"), self.kv.put("b", "2"))


class OneNodeTest(Busy):
    def connect(self, **options: Any) -> Any:
        self.never_silent()
        return super().connect(direct=True)

    def retries(self, count: int) -> list[Any]:
        """Commits the next attempts, whose pauses decide whether they share a Batch."""
        shared: list[Any] = []

        def have_arrived() -> bool:
            if not self.first.key_batches.empty():
                talk, operations = self.batch()
                shared.extend(one.commit for one in operations)
                talk.say(results=[committed(index) for index in range(len(operations))])
            return len(shared) + len(self.first.write_requests) >= count

        until("all are repeated", have_arrived)
        return [*shared, *self.first.write_requests]

    def test_each_result_reaches_its_caller_without_a_wait_for_the_others(self) -> None:
        slow, get, put, conflict = self.start(
            self.kv.get("slow"), self.kv.get("a"), self.kv.put("b", "v"),
            self.kv.put("c", "v", if_absent=True))
        talk, operations = self.batch()
        self.assertEqual([one.WhichOneof("request") for one in operations],
                         ["get", "get", "commit", "commit"])
        self.assertEqual(operations[1].get.cluster_id, "c")
        talk.say(results=[error(3, 10, "CONDITION_FAILED"), committed(2), found(1)])
        self.assertEqual((get.result(WAIT).value, put.result(WAIT).offset), (b"1", 9))
        self.assertRaises(ConflictError, conflict.result, WAIT)
        self.assertFalse(slow.done())
        talk.say(results=[{"index": 0, "get": {}}])
        self.assertIsNone(slow.result(WAIT))

    def check_repeated_in_doubt(self, end: Any) -> None:
        """Only the write without a result comes again, and it keeps its stamp."""
        puts = self.puts()
        talk, (_, lost) = self.batch()
        talk.say(results=[committed(0)])
        puts[0].result(WAIT)
        talk.steps.put(end)
        puts[1].result(WAIT)
        (retry,) = self.first.write_requests
        stamps = [one.producer.SerializeToString() for one in (retry, lost.commit)]
        self.assertEqual((stamps[0], retry.retry), (stamps[1], True))

    def test_a_broken_stream_leaves_its_open_writes_in_doubt(self) -> None:
        self.check_repeated_in_doubt(fail("UNAVAILABLE"))

    def test_so_does_a_stream_that_ends_too_early(self) -> None:
        self.check_repeated_in_doubt(None)

    def test_so_does_a_result_for_no_operation(self) -> None:
        self.check_repeated_in_doubt({"results": [committed(2)]})

    def test_so_does_a_result_of_another_kind(self) -> None:
        self.check_repeated_in_doubt({"results": [found(1)]})

    def test_the_writes_of_a_refused_batch_are_not_in_doubt(self) -> None:
        self.puts()
        self.batch()[0].end(refuse("THROTTLED", "RESOURCE_EXHAUSTED"))
        self.assertEqual([one.retry for one in self.retries(2)], [False, False])

    def test_only_the_word_of_a_node_makes_the_end_of_a_stream_a_refusal(self) -> None:
        for end, wanted in [(refuse("ACCESS_DENIED"), RefusedError),
                            (fail("PERMISSION_DENIED"), UnknownOutcomeError)]:
            puts = self.puts()
            self.batch()[0].end(end)
            self.assertEqual([type(put.exception(WAIT)) for put in puts], [wanted] * 2)

    def test_a_node_without_batch_is_not_taken_for_the_mark_of_a_tenant(self) -> None:
        puts = self.puts()
        self.batch()[0].end(fail("UNIMPLEMENTED"))
        for put in puts:
            self.assertRaisesRegex(UnknownOutcomeError, "upgrade the nodes", put.result, WAIT)
        self.assertEqual(self.first.write_requests, [])

    def test_the_txns_of_a_tenant_share_a_batch_and_are_not_repeated(self) -> None:
        puts = self.puts()
        self.batch()[0].say(results=[error(0, 12), error(1, 12)])
        talk, operations = self.batch()
        self.assertEqual([one.WhichOneof("request") for one in operations], ["txn"] * 2)
        talk.say(results=[{"index": 0, "txn": WRITTEN}])
        self.assertEqual(puts[0].result(WAIT).offset, 9)
        talk.end(fail("UNAVAILABLE"))
        self.assertRaises(UnknownOutcomeError, puts[1].result, WAIT)

    def test_a_caller_that_has_left_is_not_sent_and_the_last_one_cancels_the_batch(self) -> None:
        async def leave() -> None:
            put = asyncio.create_task(self.kv.put("left", "v"))
            await asyncio.sleep(0)
            put.cancel()

        with mock.patch("quorum_client._batcher._WAIT_SECONDS", 10 * WAIT):
            *gets, left = self.start(*(self.kv.get(key) for key in "abc"), leave())
            left.result(WAIT)
        self.holds[0].go.set()
        talk, operations = self.batch()
        self.assertEqual([one.get.binary_key for one in operations], [b"a", b"b", b"c"])
        gets[0].cancel()
        talk.say(results=[found(0), found(1)])
        self.assertEqual(gets[1].result(WAIT).value, b"1")
        gets[2].cancel()
        self.assertTrue(talk.ended.wait(WAIT))

    def test_each_operation_has_its_own_deadline(self) -> None:
        def get(seconds: float) -> Coroutine[Any, Any, Any]:
            attempts = Attempts(Kind.READ, seconds)
            attempts.may_share = True
            request = GetKeyRequest(topic="t")
            return self.client._core.nodes.call(GET_KEY, request, attempts, lambda one: one.entry)

        hasty, later, patient = self.start(get(0.1), get(0.3), get(WAIT))
        talk, operations = self.batch()
        self.assertEqual([0 < one.deadline_ms <= 300 for one in operations], [True, True, False])
        for call in hasty, later:
            self.assertRaisesRegex(RefusedError, "DEADLINE_EXCEEDED", call.result, WAIT)
        talk.say(results=[found(2)])
        self.assertEqual(patient.result(WAIT).binary_value, b"2")

    def test_large_values_leases_and_locks_go_alone(self) -> None:
        def work(lock: aio.Lock) -> Any:
            return asyncio.gather(lock.txn(deletes=["a"]), lock.txn(deletes=["b"]))

        calls = [self.kv.put("large", bytes(16 << 10)), self.kv.put("lease", "v", ttl=WAIT),
                 self.kv.lock("lock", work, ttl=WAIT), self.kv.get("lone")]
        for call in self.start(*calls):
            call.result(WAIT)
        self.assertTrue(self.first.key_batches.empty())

    def test_a_batch_has_at_most_128_operations_and_1_mib(self) -> None:
        for key, count, wanted in ("k", 200, [72, 128]), ("k" * 15_000, 100, [31, 69]):
            self.start(*(self.kv.get(key) for _ in range(count)))
            self.assertEqual(sorted(len(self.batch()[1]) for _ in wanted), wanted)

    def test_get_many_keeps_the_order_and_fails_with_any_get(self) -> None:
        (many,) = self.start(self.kv.get_many("abc"[index] for index in range(3)))
        self.batch()[0].say(results=[found(2), {"index": 1, "get": {}}, found(0)])
        self.assertEqual([one and one.value for one in many.result(WAIT)], [b"0", None, b"2"])
        (many,) = self.start(self.kv.get_many(["a", "b"]))
        talk, _ = self.batch()
        talk.say(results=[error(1, 7, "ACCESS_DENIED")])
        self.assertRaisesRegex(RefusedError, "ACCESS_DENIED", many.result, WAIT)
        self.assertTrue(talk.ended.wait(WAIT))

    def test_closing_the_client_ends_the_calls_of_a_batch(self) -> None:
        get, put = self.start(self.kv.get("a"), self.kv.put("b", "v"))
        self.batch()
        self.client.close()
        self.assertRaisesRegex(RefusedError, "closed", get.result, WAIT)
        self.assertRaises(UnknownOutcomeError, put.result, WAIT)


class SilenceTest(Busy):
    def test_the_writes_of_a_batch_leave_a_frozen_node(self) -> None:
        self.puts()
        talk, operations = self.batch()
        with mock.patch("quorum_client._batcher._OPERATIONS_MAX", 1), self.assertLogs():
            self.first.describes += [Hold() for _ in range(9)]
            until("both have moved", lambda: len(self.second.write_requests) == 2)
        self.assertEqual({(one.producer.producer_id, one.retry)
                          for one in self.second.write_requests},
                         {(one.commit.producer.producer_id, True) for one in operations})
        self.assertTrue(talk.ended.wait(WAIT))


if __name__ == "__main__":
    case_report.main()
