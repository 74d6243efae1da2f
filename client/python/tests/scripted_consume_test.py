"""Tests a consumer's lease, answers and streams with a node that the test plays."""

import datetime
import logging
import queue
import threading
from typing import Any
from unittest import mock

import case_report
import grpc
import quorum_client as quorum
import scripted_lead_test as scripts
from quorum_client import RefusedError
from quorum_client._consume_session import ConsumeSession
from quorum_client._duplex import Duplex
from quorum_client._errors import Failure
from scripted_node import Talk, fail
from scripted_stalls_test import Warns
from support import WAIT, until


def batch(partition: int, token: int, offset: int) -> dict[str, Any]:
    return {"partition": partition, "token": token, "ack": f"{partition}/{token}/{offset}",
            "record_batches": [{"base_offset": offset, "records": [{"value": b"v"}]}]}


def grants(partition: int, token: int) -> list[dict[str, int]]:
    return [{"partition": partition, "token": token}]


class Consuming(Warns, scripts.Scripted):
    """Each call of the handler waits for its outcome."""

    def setUp(self) -> None:
        super().setUp()
        for name, seconds in [("TIMEOUT_SECONDS", scripts.TIMEOUT), ("BEAT_SECONDS_MAX", 0.02),
                              ("SILENCE_SECONDS_MAX", WAIT)]:
            self.enterContext(mock.patch(f"quorum_client._consume_session._{name}", seconds))
        self.enterContext(mock.patch.object(logging.getLogger("quorum_client"), "disabled", True))
        self.calls: queue.Queue[tuple[quorum.Batch, queue.Queue[Any]]] = queue.Queue()
        self.errors: queue.Queue[BaseException] = queue.Queue()
        self.stop, self.over = threading.Event(), threading.Event()
        self.addCleanup(self.over.set)
        self.running = self.pool.submit(
            self.client.consume, "t", "g", self.handle, stop=self.stop,
            on_error=lambda _, error: self.errors.put(error))
        self.first = self.next_stream()

    def handle(self, batch: quorum.Batch) -> None:
        self.calls.put((batch, outcome := queue.Queue()))
        until("the test ends the call", lambda: self.over.is_set() or outcome.qsize())
        if outcome.qsize() and (error := outcome.get()):
            raise error

    def next_stream(self) -> Any:
        self.talk = self.node.consumes.get(timeout=WAIT)
        return self.talk.hear()

    def lease(self, seconds: float = WAIT, **fields: Any) -> None:
        number = self.talk.heartbeats.get(timeout=WAIT)
        valid_for = datetime.timedelta(seconds=seconds)
        self.talk.say(lease={"number": number, "valid_for": valid_for}, **fields)

    def call(self, offset: int) -> tuple[quorum.Batch, queue.Queue[Any]]:
        given, outcome = self.calls.get(timeout=WAIT)
        self.assertEqual(given.records[0].offset, offset)
        return given, outcome

    def hear(self, field: str) -> Any:
        """Returns the next request with this field."""
        while not getattr(request := self.talk.hear(), field):
            pass
        return request

    def settle(self) -> None:
        """Proves that the client has taken all responses, and has started no call."""
        self.talk.say(problems=[{"partition": 9, "status": {"code": 9}}])
        self.errors.get(timeout=WAIT)
        self.assertRaises(queue.Empty, self.calls.get, timeout=0.1)


class LeaseTest(Consuming):
    def test_a_batch_waits_for_a_lease(self) -> None:
        self.talk.say(batches=[batch(0, 5, 1)])
        self.lease(0)
        self.settle()
        self.lease()
        self.call(1)[1].put(None)
        request = self.hear("acks")
        self.assertEqual(request.acks, ["0/5/1"])
        self.assertEqual((self.first.leased, request.leased), (False, True))

    def check_gives_back(self, given: quorum.Batch, outcome: queue.Queue[Any]) -> None:
        self.assertTrue(given.wait(WAIT))
        self.settle()
        self.assertFalse(given.active)
        self.assertFalse(any(request.returned for request in list(self.talk.heard.queue)))
        outcome.put(None)
        request = self.hear("returned")
        self.assertEqual((request.returned, request.acks), (["0/5/1"], []))
        self.talk.say(batches=[batch(0, 5, 3)])
        self.settle()

    def test_a_batch_that_outlasts_the_lease_is_returned_even_after_a_success(self) -> None:
        self.lease(batches=[batch(0, 5, 1), batch(0, 5, 2)])
        given, outcome = self.call(1)
        self.lease(0)
        self.assertTrue(given.wait(WAIT))
        self.lease()
        self.check_gives_back(given, outcome)

    def test_a_late_lease_hides_no_gap(self) -> None:
        self.lease(batches=[batch(0, 5, 1)])
        given, outcome = self.call(1)
        # As after a pause of the process: the lease is over, and its timer has not run yet.
        given._grant.lease.until = 0
        self.lease()
        self.check_gives_back(given, outcome)


class GrantTest(Consuming):
    def test_a_new_grant_waits_for_the_handler_of_the_lost_one(self) -> None:
        self.lease(batches=[batch(0, 5, 1)])
        old, outcome = self.call(1)
        self.talk.say(lost=grants(0, 5), batches=[batch(0, 6, 1)])
        self.assertTrue(old.wait(WAIT))
        self.settle()
        outcome.put(None)
        self.call(1)[1].put(None)
        self.assertEqual(self.hear("acks").acks, ["0/6/1"])

    def test_a_revoke_lets_the_running_batch_finish_and_returns_the_next(self) -> None:
        self.lease(batches=[batch(0, 5, offset) for offset in (1, 2, 3)])
        given, outcome = self.call(1)
        self.talk.say(revoked=grants(0, 5))
        self.settle()
        self.assertTrue(given.active)
        outcome.put(None)
        request = self.hear("returned")
        self.assertEqual((request.acks, request.returned), (["0/5/1"], ["0/5/2"]))

    def test_the_text_of_a_failure_is_short_and_valid(self) -> None:
        class OddError(Exception):
            def __repr__(self) -> str:
                return "\udc80" + "x" * 5_000_000

        self.lease(batches=[batch(0, 5, 1)])
        self.call(1)[1].put(OddError())
        self.assertEqual(self.hear("failed").failed[0].message, "?" + "x" * 1023)

    def test_a_slow_handler_and_its_hang_are_named(self) -> None:
        with self.warns("consume t:0 in group g", "offsets 1 to 1 is still running"):
            with mock.patch("quorum_client._consumer.Consumer.timeout", 0.01):
                self.lease(batches=[batch(0, 5, 1)])
                self.call(1)
                self.talk.say(revoked=grants(0, 5))
                self.assertIsInstance(self.errors.get(timeout=WAIT), TimeoutError)


class StreamTest(Consuming):
    def test_a_new_stream_repeats_the_token_and_all_answers(self) -> None:
        self.lease(resume_token="r", batches=[batch(0, 5, offset) for offset in (1, 2, 3)])
        self.call(1)[1].put(None)
        _, running = self.call(2)
        self.talk.say(batches=[batch(1, 6, 7), batch(1, 6, 8)])
        self.call(7)[1].put(ValueError())
        self.hear("failed")
        for end in fail("UNAVAILABLE"), None:
            self.talk.end(end)
            first = self.next_stream()
            self.assertEqual((first.member, first.resume_token, first.leased),
                             (self.first.member, "r", False))
            self.assertEqual((first.acks, first.running, [one.ack for one in first.failed]),
                             (["0/5/1"], ["0/5/2", "0/5/3"], ["1/6/7"]))
        running.put(None)
        self.assertEqual(self.hear("acks").acks, ["0/5/2"])

    def fall_silent(self, **last: Any) -> Talk:
        silent, limits = self.talk, mock.Mock(side_effect=[0.01] + [WAIT] * 9)
        self.hear("number")
        self.enterContext(mock.patch.object(ConsumeSession, "_silence", limits))
        silent.say(**last)
        self.next_stream()
        return silent

    def test_a_silent_stream_stays_open_until_the_next_has_a_lease(self) -> None:
        silent = self.fall_silent(resume_token="r")
        self.assertFalse(silent.ended.wait(0.1))
        self.lease()
        self.assertTrue(silent.ended.wait(WAIT))

    def test_a_silent_stream_without_a_token_is_closed_at_once(self) -> None:
        self.assertTrue(self.fall_silent().ended.wait(WAIT))

    def test_a_batch_that_has_silenced_two_streams_gets_its_time_on_the_third(self) -> None:
        def silence(session: ConsumeSession) -> float:
            return 0.01 if session._is_leased else WAIT

        self.enterContext(mock.patch.object(ConsumeSession, "_silence", silence))
        for _ in range(2):
            self.lease()
            self.next_stream()
        self.lease()
        self.assertRaises(queue.Empty, self.node.consumes.get, timeout=0.5)

    def test_a_node_without_the_call_gets_advice(self) -> None:
        self.talk.end(fail("UNIMPLEMENTED"))
        self.assertRaisesRegex(RefusedError, "upgrade the nodes", self.running.result, WAIT)

    def test_only_the_first_lease_has_a_time_limit(self) -> None:
        self.client._core.timeout = 0.2
        self.assertRaisesRegex(RefusedError, "DEADLINE", self.client.consume, "t", "g", print)

    def test_silent_nodes_do_not_lengthen_that_time_limit(self) -> None:
        waits = []

        async def receive(stream: Duplex, seconds: float, due_seconds: float) -> None:
            waits.append(stream.patience.seconds(seconds))
            if len(waits) < 3:
                raise Failure.silent("a node")
            raise Failure("enough", grpc.StatusCode.PERMISSION_DENIED)

        self.client._core.timeout = 60
        with mock.patch.object(Duplex, "receive", receive):
            self.assertRaises(RefusedError, self.client.consume, "t", "g", print)
        self.assertLessEqual(waits[2], 60)

    def test_an_outage_and_the_warnings_of_the_node_are_logged(self) -> None:
        with self.warns("consume t in group g: no leader"):
            self.lease(warnings=["no leader"])
        with self.warns("consume t in group g is blocked", "UNAVAILABLE"):
            self.node.close()
        self.stop.set()
        self.assertIsNone(self.running.result(WAIT))


class StopTest(Consuming):
    def test_a_stop_returns_later_batches_and_brings_its_last_ack_to_another_stream(self) -> None:
        self.lease(batches=[batch(0, 5, 1)])
        given, outcome = self.call(1)
        self.client._core.timeout = 0
        self.stop.set()
        self.hear("leave")
        self.talk.say(batches=[batch(1, 6, 7)])
        self.assertEqual(self.hear("returned").returned, ["1/6/7"])
        self.assertTrue(given.active)
        outcome.put(None)
        self.hear("acks")
        self.talk.end(fail("UNAVAILABLE"))
        first = self.next_stream()
        self.assertEqual((first.leave, first.acks, first.returned), (True, ["0/5/1"], ["1/6/7"]))
        self.talk.end()
        self.assertIsNone(self.running.result(WAIT))

    def test_a_stop_ends_with_the_lease_but_waits_for_the_handler(self) -> None:
        self.lease(batches=[batch(0, 5, 1)])
        given, outcome = self.call(1)
        self.stop.set()
        self.hear("leave")
        self.lease(0)
        self.assertTrue(given.wait(WAIT))
        self.assertRaises(TimeoutError, self.running.result, 0.1)
        outcome.put(None)
        self.assertIsNone(self.running.result(WAIT))


if __name__ == "__main__":
    case_report.main()
