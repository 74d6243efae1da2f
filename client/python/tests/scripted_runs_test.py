"""Tests that sends which pass a producer as one run still behave as single calls."""

import asyncio
import concurrent.futures
import contextlib
import gc
import queue
import threading
import weakref
from collections.abc import Iterator
from concurrent.futures import Future
from typing import Any
from unittest import mock

import case_report
from quorum_client import Committed, NewRecord, RefusedError, UnknownOutcomeError, aio
from scripted_node import fail, refuse
from scripted_test import Scripted
from support import WAIT, until

TOO_LARGE = refuse("RECORD_TOO_LARGE", "INVALID_ARGUMENT")


class WithProducer(Scripted):
    def begin(self, name: str | None = None, **options: Any) -> None:
        self.client = self.connect()
        self.producer = self.client.producer(name, **options)

    @contextlib.contextmanager
    def one_moment(self) -> Iterator[None]:
        """Stops the event loop, so that it takes the sends of the block together."""
        stopped, go = threading.Event(), threading.Event()
        self.client._thread.loop.call_soon_threadsafe(lambda: (stopped.set(), go.wait(WAIT)))
        self.assertTrue(stopped.wait(WAIT))
        try:
            yield
        finally:
            go.set()

    def send(self, values: str, partition: int = 0) -> list[Future]:
        return [self.producer.send("t", value, partition=partition) for value in values]

    def sent(self) -> list[str]:
        return [b"".join(batch[3]).decode() for batch in self.node.batches()]

    def queued(self) -> list[int]:
        """The number of calls in each append that waits for the event loop."""
        return [append.calls for _, append in self.producer._core._inbox]


class CommitTest(WithProducer):
    def test_each_send_has_its_own_outcome_in_a_usual_future(self) -> None:
        self.begin()
        with self.one_moment():
            self.send("ab")
            futures = self.send("cd")
            self.assertEqual(self.queued(), [4])
        done, _ = concurrent.futures.wait(futures, WAIT)
        self.assertEqual(done, set(futures))
        self.assertEqual([future.result() for future in futures],
                         [Committed("t", 0, offset, 1, 0, 7) for offset in (2, 3)])
        self.producer.flush()
        self.assertEqual((self.sent(), self.producer._core._held_bytes), (["abcd"], 0))

    def test_another_append_ends_the_run_of_its_partition(self) -> None:
        self.begin()
        with self.one_moment():
            self.send("ab")
            self.send("x", partition=1)
            self.send("c")
            self.producer.send("t", "d", partition=0, expected_offset=3)
            self.send("ef")
            self.assertEqual(self.queued(), [3, 1, 1, 2])
        self.producer.flush()
        self.assertEqual([values for values in self.sent() if values != "x"], ["abc", "d", "ef"])

    def test_a_run_fits_into_a_batch(self) -> None:
        self.begin(batch_bytes_max=10)
        with self.one_moment():
            self.send("abcde")
        self.producer.flush()
        self.assertEqual(sorted(self.sent()), ["ab", "cd", "e"])

    def test_a_send_does_not_inherit_an_old_deadline(self) -> None:
        self.begin()
        with self.one_moment():
            with mock.patch("quorum_client._producer.time") as clock:
                clock.monotonic.return_value = -2 * WAIT
                late = self.send("ab")
            (fresh,) = self.send("c")
        self.assertEqual(fresh.result(WAIT).offset, 0)
        self.assertEqual([type(one.exception()) for one in late], [RefusedError] * 2)

    def test_a_bad_send_raises_and_leaves_the_run_whole(self) -> None:
        self.begin()
        send = self.producer.send
        with self.one_moment():
            self.send("a", partition=1)
            for bad in {"partition": True}, {"partition": 1.0}, {"key": 1}, {"headers": [1]}:
                self.assertRaises(TypeError, send, "t", "bad", **{"partition": 1, **bad})
            self.assertRaises(TypeError, send, ["t"], "bad", partition=1)
            self.assertRaises(ValueError, send, "", "bad", partition=1)
            self.assertRaises(ValueError, send, "t", "bad", partition=-1)
            self.send("b", partition=1)
        self.producer.flush()
        self.assertEqual((self.sent(), self.producer._core._held_bytes), (["ab"], 0))

    def test_a_dropped_future_is_freed_unless_it_has_a_callback(self) -> None:
        self.begin()
        offsets: queue.Queue[int] = queue.Queue()
        with self.one_moment():
            dropped = weakref.ref(self.send("a")[0])
            self.send("b")[0].add_done_callback(lambda one: offsets.put(one.result().offset))
            gc.collect()
            self.assertIsNone(dropped())
        self.assertEqual(offsets.get(timeout=WAIT), 1)


class CancelTest(WithProducer):
    def test_a_cancelled_send_is_withdrawn_alone_even_if_its_future_is_dropped(self) -> None:
        self.begin()
        with self.one_moment():
            self.assertTrue(self.send("a")[0].cancel())
            self.send("b")
            self.assertTrue(self.send("c")[0].cancel())
            (last,) = self.send("d")
            gc.collect()
        self.producer.flush()
        self.assertEqual(("".join(self.sent()), last.result().offset), ("bd", 1))
        self.assertEqual(self.producer._core._held_bytes, 0)

    def test_a_send_on_its_way_or_of_a_named_producer_cannot_be_cancelled(self) -> None:
        self.begin()
        hold = self.hold()
        with self.one_moment():
            futures = self.send("ab")
            named = self.client.producer("name")
            self.assertFalse(named.send("t", "c", partition=0).cancel())
        until("both batches have come", lambda: len(self.sent()) == 2)
        self.assertEqual([future.cancel() for future in futures], [False, False])
        hold.go.set()
        self.assertEqual(futures[1].result(WAIT).offset, 1)

    def test_with_asyncio_only_a_producer_without_a_name_withdraws(self) -> None:
        async def send(name: str | None) -> int:
            producer = aio.Client(client._core).producer(name)
            await producer.send("t", "a", partition=0)
            (await producer.send("t", "b", partition=0)).cancel()
            called: asyncio.Queue[Any] = asyncio.Queue()
            (await producer.send("t", "c", partition=0)).add_done_callback(called.put_nowait)
            gc.collect()
            await producer.flush()
            return (await called.get()).result().offset

        client = self.connect()
        self.assertEqual([client._thread.run(send(name)) for name in (None, "name")], [1, 2])
        self.assertEqual("".join(self.sent()), "acabc")


class FailureTest(WithProducer):
    def refuse_c(self, context: Any) -> None:
        if "c" in self.sent()[-1]:
            TOO_LARGE(context)

    def test_a_bad_record_fails_alone(self) -> None:
        self.begin()
        self.node.appends += [self.refuse_c] * 20
        with self.one_moment():
            futures = self.send("abcde")
        self.assertRaisesRegex(RefusedError, "RECORD_TOO_LARGE", self.producer.flush)
        self.assertEqual([one.exception() is None for one in futures], [1, 1, 0, 1, 1])
        self.assertEqual("".join(values for values in self.sent() if "c" not in values), "abde")
        self.assertEqual(self.producer._core._held_bytes, 0)

    def test_a_named_producer_commits_nothing_behind_a_bad_record(self) -> None:
        self.begin("name")
        self.node.appends += [self.refuse_c] * 20
        with self.one_moment():
            futures = self.send("acb")
        self.assertRaisesRegex(RefusedError, "RECORD_TOO_LARGE", self.producer.flush)
        self.assertEqual(futures[0].result().offset, 0)
        self.assertEqual([type(one.exception()) for one in futures[1:]], [RefusedError] * 2)
        self.assertEqual([values for values in self.sent() if "c" not in values], ["a"])
        self.assertRaisesRegex(RefusedError, "earlier send", self.producer.append_all, "t",
                               [NewRecord("d")], partition=0)

    def test_the_failure_of_each_dropped_send_is_logged_and_reported(self) -> None:
        self.begin()
        self.node.appends += [fail("UNAVAILABLE"), refuse("RESTORING")]
        with self.assertLogs("quorum_client", "ERROR") as logs:
            with self.one_moment():
                self.send("abc")
                self.send("d")[0].add_done_callback(id)
            until("a line is logged", lambda: logs.output)
        self.assertIn("3 failed sends", logs.output[0])
        self.assertRaises(UnknownOutcomeError, self.producer.flush)

    def test_an_abort_decides_each_send(self) -> None:
        self.begin()
        hold = self.hold()
        with self.one_moment():
            futures = self.send("ab")
        self.assertTrue(hold.reached.wait(WAIT))
        with self.one_moment():
            futures += self.send("cd")
        self.producer.abort()
        self.assertEqual([type(one.exception(0)) for one in futures],
                         [UnknownOutcomeError] * 2 + [RefusedError] * 2)


if __name__ == "__main__":
    case_report.main()
