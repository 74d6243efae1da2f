"""Tests that a slow transfer is not started again. A held message stands for a slow link."""

import threading
import time
from collections.abc import Callable
from typing import Any
from unittest import mock

import case_report
from quorum_client._patience import is_behind
from quorum_client._v1.log_pb2 import TailResponse
from scripted_node import Hold, ScriptedNode
from scripted_nodes_test import RECORD, START, TwoNodes
from support import WAIT, until

BEHIND = {"progress": {"next_offset": 0, "high_watermark": 2, "topic_id": 7}}
LARGE = bytes(100 << 10)
LIMIT = 0.05


def slow(unused: object) -> None:
    time.sleep(10 * LIMIT)


class LimitTest(TwoNodes):
    """The node answers probes, but a message takes longer than the usual limit."""

    def setUp(self) -> None:
        super().setUp()
        self.never_silent()
        # A stream that wrongly counts as a transfer must outlast the test's wait.
        self.enterContext(mock.patch("quorum_client._patience._TRANSFER_SECONDS", 10 * WAIT))
        self.client = self.connect(direct=True)

    def shorten(self, name: str, value: float = LIMIT) -> None:
        self.enterContext(mock.patch(f"quorum_client.{name}", value))

    def test_a_stream_is_behind_until_its_node_has_nothing_more(self) -> None:
        for message, behind in (
            (BEHIND, True),
            ({"records": {"next_offset": 1, "high_watermark": 2}}, True),
            ({"reset": {"start_offset": 5}}, True),
            ({"snapshot_piece": {}, "resume_token": b"a"}, True),
            ({"snapshot_end": {"next_offset": 5}}, True),
            ({"records": {"next_offset": 2, "high_watermark": 2}}, False),
            ({"progress": {"next_offset": 0, "high_watermark": 2, "stalled": {}}}, False),
        ):
            self.assertEqual(is_behind(TailResponse(**message)), behind, message)

    def test_a_tail_waits_only_while_it_is_behind(self) -> None:
        self.shorten("_feeds._HEARTBEATS_MISSED", LIMIT / (10 * WAIT))
        last = {"records": {"batches": [{"base_offset": 1, "records": [{}]}], "next_offset": 2}}
        self.first.tails += [[BEHIND, slow, RECORD], [last]]
        tail = self.client.tail("t", 0)
        self.assertEqual([tail.poll(WAIT).offset, tail.poll(WAIT).offset], [0, 1])
        self.assertEqual([request.offset for request in self.first.tail_requests], [0, 1])

    def test_many_tails_wait_only_while_one_is_new_or_behind(self) -> None:
        self.shorten("_feeds._HEARTBEATS_MISSED", LIMIT / (10 * WAIT))
        opening = self.pool.submit(self.client.tail_many, "t", [0, 1])
        talk = self.first.manys.get(timeout=WAIT)
        one, two = (add.id for add in talk.hear().add)
        talk.steps.put(slow)
        talk.say(entries=[{"id": one, "response": START}, {"id": two, "response": BEHIND}])
        talk.steps.put(slow)
        talk.say(entries=[{"id": two, "response": RECORD}])
        many = opening.result(WAIT)
        self.assertEqual(many.poll(WAIT)[0], 1)
        until("the silent stream is replaced",
              lambda: many.poll(0.01) is None and not self.first.manys.empty())

    def test_a_large_append_is_sent_once_and_not_on_a_used_stream(self) -> None:
        producer = self.client.producer()
        producer.init("t", 0)
        self.shorten("_attempts.ATTEMPT_SECONDS")
        self.first.appends += [slow, slow]
        for _ in range(2):
            producer.append("t", LARGE, partition=0)
        self.assertEqual([method for method, _ in self.first.requests], ["AppendBatch"] * 2)

    def test_small_appends_are_a_transfer_together(self) -> None:
        producer = self.client.producer()
        for partition in range(2):
            producer.init("t", partition)
        self.first.appends += [hold := Hold(), slow]
        producer.send("t", LARGE[: 40 << 10], partition=0)
        self.assertTrue(hold.reached.wait(WAIT))
        self.shorten("_attempts.ATTEMPT_SECONDS")
        producer.append("t", LARGE[: 40 << 10], partition=1)
        self.assertEqual(len(self.first.requests), 2)

    def test_a_get_times_out_only_once(self) -> None:
        self.shorten("_attempts.ATTEMPT_SECONDS")
        self.first.gets += [slow] * 9
        self.client.get("t", "k", partition=0)
        self.assertLessEqual(len(self.first.get_requests), 2)
        self.assertLess(self.first.get_requests[-1].timeout.ToMilliseconds(), 2000 * LIMIT)


class SilenceTest(TwoNodes):
    """The reply to a probe waits behind the data, so each busy node looks silent."""

    def setUp(self) -> None:
        super().setUp()
        self.third = self.node(node_id=3, nodes=self.first.cluster["nodes"])
        self.first.cluster["nodes"].append(
            {"node_id": 3, "endpoints": [{"address": self.third.address}]})
        self.nodes = [self.first, self.second, self.third]
        self.client = self.connect()
        self.busy: list[ScriptedNode] = []
        self.arrived = threading.Event()
        self.addCleanup(self.arrived.set)

    def saturate(self, node: ScriptedNode) -> Callable[[Any], None]:
        def step(context: Any) -> None:
            node.describes += [Hold() for _ in range(9)]
            self.busy.append(node)
            self.arrived.wait()

        return step

    def finish_after_one_move(self, work: Callable[[], Any]) -> Any:
        with self.assertLogs("quorum_client", "WARNING") as logs:
            done = self.pool.submit(work)
            until("two nodes are silent", lambda: len(self.busy) > 1 and all(
                f"{node.address} is unresponsive" in "".join(logs.output) for node in self.busy))
        self.arrived.set()
        result = done.result(WAIT)
        self.assertEqual(len(self.busy), 2)
        return result

    def test_a_tail_leaves_a_silent_node_only_once(self) -> None:
        self.enterContext(mock.patch("quorum_client._feeds.HEARTBEAT_SECONDS", 1))
        for node in self.nodes:
            node.tails.append([BEHIND, self.saturate(node), RECORD])
        self.finish_after_one_move(lambda: next(self.client.tail("t", 0)))

    def test_a_large_append_leaves_a_silent_node_only_once(self) -> None:
        for node in self.nodes:
            node.appends.append(self.saturate(node))
        self.finish_after_one_move(lambda: self.client.producer().append("t", LARGE, partition=0))


if __name__ == "__main__":
    case_report.main()
