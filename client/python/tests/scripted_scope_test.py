"""Tests that each failed send reaches the flush that answers for it."""

import asyncio
import sys
from unittest import mock

import case_report
from quorum_client import RefusedError, UnknownOutcomeError, aio
from scripted_node import fail, refuse
from scripted_test import Scripted
from support import WAIT, until

TOO_LARGE = refuse("RECORD_TOO_LARGE", "INVALID_ARGUMENT")


class WithProducer(Scripted):
    def setUp(self) -> None:
        super().setUp()
        self.client = self.connect()
        self.producer = self.client.producer()

    def fail_send(self, sender, step=TOO_LARGE) -> None:
        self.node.appends.append(step)
        self.assertIsNotNone(sender.send("t", "bad", partition=0).exception(WAIT))


class LastingFailureTest(WithProducer):
    def test_no_flush_or_close_takes_a_failure_from_a_later_one(self) -> None:
        self.fail_send(self.producer)
        self.producer.flush(check=False)
        later = self.producer.send("t", "good", partition=0)
        for end in [self.producer.flush, self.producer.close] * 2:
            self.assertRaisesRegex(RefusedError, "RECORD_TOO_LARGE", end)
        self.assertEqual(later.result(0).count, 1)

    def test_the_close_of_the_client_reports_it_too(self) -> None:
        self.fail_send(self.producer)
        self.assertRaises(RefusedError, self.producer.flush)
        self.assertRaises(RefusedError, self.client.close)

    def test_a_block_reports_a_send_that_its_client_has_dropped(self) -> None:
        self.hold()
        with self.assertRaises((RefusedError, UnknownOutcomeError)), self.producer:
            self.producer.send("t", "v", partition=0)
            self.client.abort()

    def test_a_block_that_has_closed_its_producer_does_not_close_it_again(self) -> None:
        with self.producer:
            self.fail_send(self.producer)
            self.producer.close(check=False)

    def test_a_callback_that_exits_stops_neither_its_batch_nor_the_client(self) -> None:
        hold = self.hold()
        self.producer.send("t", "first", partition=0)
        self.assertTrue(hold.reached.wait(WAIT))
        futures = [self.producer.send("t", value, partition=0) for value in "ab"]
        futures[0].add_done_callback(sys.exit)
        with self.assertLogs("quorum_client", "ERROR"):
            hold.go.set()
            self.assertEqual(futures[1].result(WAIT).offset, 2)
        self.producer.close()


class ScopeTest(WithProducer):
    def test_a_failure_belongs_to_its_scope(self) -> None:
        bad, good = self.producer.scope(), self.producer.scope()
        self.fail_send(bad)
        good.send("t", "good", partition=0)
        good.flush()
        for flush in self.producer.flush, self.producer.flush, bad.flush, bad.flush:
            self.assertRaisesRegex(RefusedError, "RECORD_TOO_LARGE", flush)
        self.producer.close()
        self.assertRaises(RefusedError, bad.flush)

    def test_a_failure_after_the_last_flush_of_a_scope_reaches_the_close(self) -> None:
        scope = self.producer.scope()
        self.fail_send(scope)
        scope.flush(check=False)
        self.producer.flush()
        self.fail_send(scope, fail("DATA_LOSS"))
        self.assertRaises(UnknownOutcomeError, self.client.close)

    def test_a_failure_of_the_producer_or_of_a_blocking_append_is_not_the_scopes(self) -> None:
        with self.producer.scope() as scope:
            self.fail_send(self.producer)
            self.node.appends.append(TOO_LARGE)
            self.assertRaises(RefusedError, scope.append, "t", "bad", partition=0)

    def test_a_flush_waits_for_its_own_sends_only(self) -> None:
        slow, quick, hold = self.producer.scope(), self.producer.scope(), self.hold()
        hanging = slow.send("t", "slow", partition=0)
        self.assertTrue(hold.reached.wait(WAIT))
        sent = quick.send("t", "quick", partition=1)
        quick.flush()
        self.assertEqual((sent.done(), hanging.done()), (True, False))
        hold.go.set()
        slow.flush()
        self.assertTrue(hanging.done())

    def test_a_block_raises_the_failure_unless_it_has_an_exception(self) -> None:
        with self.assertRaises(RefusedError), self.producer.scope() as scope:
            self.fail_send(scope)
        with self.assertLogs("quorum_client", "ERROR"), self.assertRaises(KeyError):
            with self.producer.scope() as scope:
                self.fail_send(scope)
                raise KeyError
        self.producer.close()

    @mock.patch("quorum_client._unheard._UNHEARD_SECONDS", 0.5)
    def test_a_flush_keeps_the_log_line_of_another_scope(self) -> None:
        flushed, dropped = self.producer.scope(), self.producer.scope()
        self.node.appends += [TOO_LARGE] * 2
        with self.assertLogs("quorum_client", "ERROR") as logs:
            dropped.send("dropped", "v", partition=0)
            flushed.send("flushed", "v", partition=0)
            self.assertRaises(RefusedError, flushed.flush)
            until("a line is logged", lambda: any("to dropped" in one for one in logs.output))

    def test_scopes_share_a_batch_and_only_the_bad_record_fails(self) -> None:
        async def main() -> list[object]:
            producer = aio.Producer(self.client._core, self.producer._core)
            scopes = {value: producer.scope() for value in ("bad", "good")}
            for value, scope in scopes.items():
                await scope.send("t", value, partition=0)
            flushes = [scope.flush() for scope in reversed(scopes.values())]
            return await asyncio.gather(*flushes, return_exceptions=True)

        self.node.appends += [TOO_LARGE] * 2
        good, bad = self.client._thread.run(main())
        self.assertEqual((good, type(bad)), (None, RefusedError))
        values = [batch[3] for batch in self.node.batches()]
        self.assertEqual(values, [[b"bad", b"good"], [b"bad"], [b"good"]])

    def test_the_callbacks_of_asyncio_have_run_when_a_flush_returns(self) -> None:
        async def main() -> list[int]:
            producer, done, counts = aio.Producer(self.client._core, self.producer._core), [], []
            for sender in producer, producer.scope():
                (await sender.send("t", "v", partition=0)).add_done_callback(done.append)
                await sender.flush()
                counts.append(len(done))
            return counts

        self.assertEqual(self.client._thread.run(main()), [1, 2])


if __name__ == "__main__":
    case_report.main()
