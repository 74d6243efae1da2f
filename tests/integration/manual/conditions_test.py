"""Counts by the rule of docs/api.md, "Conditions": an update keeps one stamp for all its attempts.

usage: conditions_test.py QUORUMD
"""

import itertools
import os
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import case_report
from gate_support import call, new_folder
from keyed_calls import COMPACT, condition_of, text_records, value_of
from local_cluster import LocalCluster, wait_until

QUORUMD = os.path.abspath(sys.argv[1])


class CounterTest(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = self.enterContext(LocalCluster(QUORUMD, new_folder()))
        self.cluster.start()
        self.cluster.create_topic("settings", 1, 3, COMPACT | {"segment.bytes": str(2**30)})
        self.nodes = [self.enterContext(self.cluster.channel(node)) for node in (1, 2, 3)]

    def answer(self, method: str, **fields: Any) -> Any:
        nodes = itertools.cycle(self.nodes)
        return wait_until(method, lambda: call(next(nodes), method, **fields).response)

    def new_stamp(self) -> dict[str, int]:
        return {"producer_id": self.answer("InitProducer").producer_id, "producer_epoch": 0,
                "base_sequence": 0}

    def attempt(self, stamp: dict[str, int]) -> dict[str, Any]:
        """Reads the counter, and returns the append that raises it."""
        got = self.answer("Get", topic="settings", partition=0, key="visits")
        records = text_records({"visits": str(int(value_of(got) or 0) + 1)})
        return {"topic": "settings", "producer": stamp, "text_records": records} | condition_of(got)

    def increment(self, stamp: dict[str, int]) -> Any:
        nodes = itertools.cycle(self.nodes)
        return wait_until("an increment",
                          lambda: call(next(nodes), "Append", **self.attempt(stamp)).response)

    def history(self) -> list[int]:
        read = self.answer("Read", topic="settings", partition=0, earliest=True, as_text=True,
                           linearizable=True)
        return [int(record.value) for record in read.text_records]

    def test_a_lost_response_counts_once_and_twice_with_a_new_stamp(self) -> None:
        stamp = self.new_stamp()
        self.increment(stamp)
        self.assertTrue(self.increment(stamp).duplicate)
        self.assertEqual(self.history(), [1])
        self.increment(self.new_stamp())
        self.assertEqual(self.history(), [1, 2])

    def test_an_attempt_that_arrives_after_its_retry_is_a_duplicate(self) -> None:
        stamp = self.new_stamp()
        delayed = self.attempt(stamp)
        self.increment(stamp)
        self.assertTrue(self.answer("Append", **delayed).duplicate)
        self.assertEqual(self.history(), [1])

    def test_eight_writers_count_exactly_through_lost_responses_and_kills(self) -> None:
        stop = threading.Event()

        def count() -> int:
            increments = 0
            while not stop.is_set():
                stamp = self.new_stamp()
                call(self.nodes[increments % 3], "Append", **self.attempt(stamp))
                self.increment(stamp)
                increments += 1
            return increments

        pool = self.enterContext(ThreadPoolExecutor(8))
        self.addCleanup(stop.set)
        writers = [pool.submit(count) for _ in range(8)]
        for _ in range(3):
            self.cluster.kill(self.cluster.leader("settings", 0)[0])
            goal = len(self.history()) + 10
            wait_until("ten increments", lambda goal=goal: len(self.history()) >= goal, pause=0.1)
            self.cluster.start()
        stop.set()
        total = sum(writer.result() for writer in writers)
        self.assertEqual(self.history(), list(range(1, total + 1)))


if __name__ == "__main__":
    case_report.main()
