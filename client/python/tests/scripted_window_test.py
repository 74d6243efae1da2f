"""Tests batches in flight, with a node that checks sequence numbers as a partition does."""

import collections
import queue
import threading
import time
import types
import unittest
from concurrent.futures import Future
from typing import Any
from unittest import mock

import case_report
import quorum_client as quorum
from quorum_client import RefusedError, UnknownOutcomeError
from quorum_client._v1 import log_pb2
from quorum_client._window import Flight, Window
from scripted_node import ScriptedNode, Step, fail, refuse
from support import WAIT, until

LOST = fail("UNAVAILABLE")
REFUSED = refuse("RESTORING")
# No retry follows this, and it proves nothing.
UNKNOWN = fail("DATA_LOSS")


class Arrival:
    """A batch that has reached the node. The test chooses when the log sees it, and the answer."""

    def __init__(self, node: Partition, entry: Any) -> None:
        self._node = node
        self._entry = entry
        self.verdicts: queue.Queue[int | Step] = queue.Queue()

    def store(self) -> int | Step:
        return self._node.store(self._entry)

    def answer(self, verdict: int | Step | None = None) -> None:
        self.verdicts.put(self.store() if verdict is None else verdict)


class Partition(ScriptedNode):
    """Stores each batch at once, except the first attempts of those in `held`."""

    def __init__(self) -> None:
        super().__init__()
        self.log: list[bytes] = []
        self.held: set[bytes] = set()
        self.arrivals: dict[bytes, Arrival] = {}
        self._lock = threading.Lock()
        # By id: the epoch, the next sequence, and the sequences and offsets of the last batches.
        self._producers: dict[int, tuple[int, int, collections.deque]] = {}

    def store(self, entry: Any) -> int | Step:
        stamp = entry.producer
        with self._lock:
            epoch, expected, recent = self._producers.get(stamp.producer_id, (-1, 0, None))
            if stamp.producer_epoch < epoch:
                return refuse("PRODUCER_FENCED")
            if stamp.producer_epoch > epoch:
                expected, recent = 0, collections.deque(maxlen=5)
            if stamp.base_sequence in dict(recent):
                return dict(recent)[stamp.base_sequence]
            if stamp.base_sequence != expected:
                return refuse("OUT_OF_ORDER_SEQUENCE", expected_sequence=str(expected))
            recent.append((expected, offset := len(self.log)))
            self.log += [record.value for record in entry.records]
            expected += len(entry.records)
            self._producers[stamp.producer_id] = stamp.producer_epoch, expected, recent
            return offset

    def _append(self, data: bytes, context: Any, method: str = "AppendBatch") -> bytes:
        (topic,) = log_pb2.AppendBatchRequest.FromString(data).topics
        self.requests.append((method, list(topic.partitions)))
        (entry,) = topic.partitions
        arrival, name = Arrival(self, entry), entry.records[0].value[:1]
        if name in self.held and name not in self.arrivals:
            context.add_callback(lambda: arrival.answer(LOST))
            self.arrivals[name] = arrival
        else:
            arrival.answer()
        if callable(verdict := arrival.verdicts.get()):
            verdict(context)
        committed = {"committed": {"base_offset": verdict, "topic_id": 7}, "partition": 0}
        answer = log_pb2.AppendBatchResponse(topics=[{"topic": "t", "partitions": [committed]}])
        return answer.SerializeToString()


class WindowTest(unittest.TestCase):
    def setUp(self) -> None:
        self.enterContext(mock.patch("quorum_client._attempts.ATTEMPT_SECONDS", WAIT))
        self.enterContext(mock.patch("quorum_client._window._CREDIT_SECONDS", 100 * WAIT))
        self.enterContext(mock.patch("quorum_client._unheard._UNHEARD_SECONDS", WAIT))
        self.node = Partition()
        self.addCleanup(self.node.close)
        self.client = quorum.connect(self.node.address, timeout=WAIT)
        self.addCleanup(self.client.abort)
        self.sent: dict[str, Future] = {}

    def open(self, name: str | None = None, credit_bytes: int = 1000) -> None:
        """Each append is a full batch."""
        self.producer = self.client.producer(name, batch_bytes_max=1)
        self.producer.append("t", bytes(credit_bytes), partition=0)

    def send(self, names: str, padding: int = 0, **options: Any) -> None:
        self.node.held |= {name.encode() for name in names}
        for name in names:
            self.sent[name] = self.producer.send("t", name + " " * padding, partition=0, **options)

    def arrived(self, names: str) -> list[Arrival]:
        """Exactly these batches have arrived."""
        wanted = [name.encode() for name in names]
        until(f"{names} arrive", lambda: self.node.arrivals.keys() >= set(wanted))
        time.sleep(0.1)
        self.assertEqual(sorted(self.node.arrivals), wanted)
        return [self.node.arrivals[name] for name in wanted]

    def fill(self) -> list[Arrival]:
        """Five batches are in flight, and `f` waits."""
        self.open()
        self.send("abcdef")
        arrivals = self.arrived("abcde")
        self.node.held.remove(b"f")
        return arrivals

    def check(self, log: str, refused: str = "", unknown: str = "") -> None:
        self.producer.flush(check=False)
        self.assertEqual(b"".join(self.node.log[1:]).decode(), log)
        for name, future in self.sent.items():
            if name in refused + unknown:
                kind = RefusedError if name in refused else UnknownOutcomeError
                self.assertIsInstance(future.exception(0), kind, name)
            else:
                self.assertEqual(future.result(0).offset, 1 + log.index(name), name)

    def test_a_commit_behind_an_undecided_batch_frees_no_place(self) -> None:
        self.open()
        self.send("abcdef")
        oldest, *others = self.arrived("abcde")
        offset = oldest.store()
        for arrival in others:
            arrival.answer()
        self.arrived("abcde")
        self.assertFalse(any(future.done() for future in self.sent.values()))
        oldest.answer(offset)
        self.arrived("abcdef")[-1].answer()
        self.check("abcdef")
        self.assertEqual(len(self.node.requests), 7)

    def test_batches_that_overtake_are_sent_again_unchanged(self) -> None:
        oldest, *others = self.fill()
        for arrival in others[::-1]:
            arrival.answer()
        # If the commit came first, it would free a place for `f`.
        window = self.producer._core._lanes["t", 0]._window
        until("a refusal has arrived", lambda: window._has_failed)
        oldest.answer()
        self.check("abcdef")
        self.assertEqual([(one[:3], one[3][0]) for one in self.node.batches()[6:]],
                         [((1, 0, 2 + at), name.encode()) for at, name in enumerate("bcdef")])

    def test_a_full_window_of_lost_answers_is_stored_once(self) -> None:
        arrivals = self.fill()
        for arrival in arrivals:
            arrival.store()
        for arrival in arrivals:
            arrival.answer(LOST)
        self.check("abcdef")

    def test_after_a_failure_nothing_goes_ahead_until_the_window_is_empty(self) -> None:
        self.open()
        self.send("abc")
        a, b, c = self.arrived("abc")
        b.answer()
        a.answer()
        self.sent["b"].result(WAIT)
        self.send("d")
        self.arrived("abc")
        c.answer()
        self.arrived("abcd")[-1].answer()
        self.check("abcd")

    def test_late_attempts_cannot_commit_behind_a_refused_batch(self) -> None:
        self.open()
        self.send("ab")
        a, b = self.arrived("ab")
        self.node.arrivals.pop(b"b")
        a.answer(REFUSED)
        # In the old epoch, this second attempt would fill the gap before the first one.
        self.arrived("ab")[1].answer()
        self.sent["b"].result(WAIT)
        b.answer()
        self.check("b", refused="a")

    def test_all_batches_behind_a_refused_one_return_in_order(self) -> None:
        oldest, *others = self.fill()
        oldest.answer(REFUSED)
        self.sent["f"].result(WAIT)
        for arrival in others:
            arrival.answer()
        self.check("bcdef", refused="a")

    def test_behind_an_unknown_batch_each_has_its_own_outcome_up_to_a_refusal(self) -> None:
        a, b, c, d, e = self.fill()
        a.store()
        b.answer()
        c.store()
        for arrival, verdict in [(c, LOST), (d, REFUSED), (a, UNKNOWN)]:
            arrival.answer(verdict)
        self.sent["f"].result(WAIT)
        e.answer()
        self.check("abcdef", unknown="ac")

    def test_only_an_unknown_attempt_leaves_a_successor_in_doubt(self) -> None:
        forgotten = refuse("OUT_OF_ORDER_SEQUENCE", expected_sequence="99")
        for first, outcome in [(None, "refused"), (LOST, "unknown"), (forgotten, "unknown")]:
            self.setUp()
            self.open()
            self.send("ab")
            a, b = self.arrived("ab")
            self.node.arrivals.pop(b"b")
            b.answer(first)
            a.answer()
            self.arrived("ab")[1].answer(REFUSED)
            self.check("a", **{outcome: "b"})

    def test_a_replaced_topic_ends_all_batches(self) -> None:
        self.fill()[0].answer(refuse("TOPIC_REPLACED"))
        self.check("", refused="abcdef")

    def test_closing_waits_for_a_full_window(self) -> None:
        arrivals = self.fill()
        (closing := threading.Thread(target=self.producer.close)).start()
        for arrival in arrivals:
            arrival.answer()
        closing.join()
        self.check("abcdef")

    def test_an_abort_leaves_only_the_batches_without_an_answer_unknown(self) -> None:
        a, b, *_ = self.fill()
        a.store()
        b.answer()
        (lane,) = self.producer._core._lanes.values()
        until("the answer has come", lane._window.flights[1].ahead.done)
        self.producer.abort()
        self.check("ab", refused="f", unknown="acde")

    def test_a_conditional_batch_neither_follows_nor_is_followed(self) -> None:
        self.open()
        self.send("a")
        self.send("b", expected_offset=2)
        self.send("c")
        for names in ("a", "ab", "abc"):
            self.arrived(names)[-1].answer()
        self.check("abc")

    def test_a_cancelled_append_is_not_sent_ahead(self) -> None:
        self.open()
        self.send("abcdefg")
        arrivals = self.arrived("abcde")
        self.node.held.remove(b"g")
        self.assertTrue(self.sent.pop("f").cancel())
        for arrival in arrivals:
            arrival.answer()
        self.check("abcdeg")

    def test_a_producer_with_a_name_has_one_batch_in_flight(self) -> None:
        self.open("me")
        self.send("ab")
        self.arrived("a")

    def test_five_large_batches_are_in_flight_on_a_link_that_has_carried_enough(self) -> None:
        self.open(credit_bytes=1 << 20)
        self.send("abcdef", padding=200 << 10)
        self.arrived("abcde")

    def test_a_burst_after_small_appends_has_one_large_batch_in_flight(self) -> None:
        self.open()
        self.send("ab", padding=200 << 10)
        self.arrived("a")


class PaceTest(unittest.TestCase):
    def setUp(self) -> None:
        self.clock = self.enterContext(mock.patch("quorum_client._window.time")).monotonic
        self.clock.return_value = 100
        self.window = Window(batch_bytes_max=1000)

    def flight(self, size: int, age: float = 0) -> Flight:
        batch = types.SimpleNamespace(size=size, attempts=types.SimpleNamespace(failures=0))
        return Flight([], batch, left_at=self.clock() - age)

    def commit(self, size: int, seconds: float, leader_id: int = 1) -> None:
        self.window.note_commit(self.flight(size, seconds), mock.Mock(leader_id=leader_id))

    def test_the_bytes_stay_within_twice_those_of_the_last_second(self) -> None:
        self.commit(300, 0.5)
        self.window.add(self.flight(400))
        self.assertAlmostEqual(self.window.seconds_to_next(600, 1), 0.1)
        self.assertIsNone(self.window.seconds_to_next(601, 1))
        self.clock.return_value += 0.51
        self.assertIsNone(self.window.seconds_to_next(401, 1))

    def test_a_commit_that_took_over_a_second_or_came_before_a_failure_gives_no_room(self) -> None:
        self.commit(5000, 0.1)
        self.window.note_failure()
        self.commit(5000, 8)
        self.window.add(self.flight(1))
        self.assertIsNone(self.window.seconds_to_next(2, 1))

    def test_only_full_batches_go_ahead_to_a_leader_that_has_ever_been_near(self) -> None:
        self.commit(5000, 0.005)
        self.commit(5000, 0.05)
        self.window.add(self.flight(1, age=0.02))
        self.assertEqual([self.window.seconds_to_next(size, 1) for size in (1000, 1001)], [None, 0])
        self.commit(5000, 0.05, leader_id=2)
        self.assertEqual(self.window.seconds_to_next(2, 1), 0)


if __name__ == "__main__":
    case_report.main()
