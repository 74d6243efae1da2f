"""Shares a group and a lock between bare stubs and the Python library of the newest release.

usage: stub_calls_test.py QUORUMD QUORUMCTL

That library joins Lead and writes the lock's key by itself, without Consume and Lock.
"""

import queue
import sys
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import case_report
from key_case import LEASES
from local_cluster import WAIT_SECONDS, wait_until
from release import newest_release
from stub_locker import Locker
from stub_worker import WorkerCase

SOURCE = tempfile.TemporaryDirectory()
sys.path.insert(0, f"{newest_release().unpack('source', Path(SOURCE.name))}/client/python")

import quorum_client  # noqa: E402


class ReleasedLibraryTest(WorkerCase):
    def setUp(self) -> None:
        self.pool = self.enterContext(ThreadPoolExecutor())
        self.client = self.enterContext(quorum_client.connect(self.environment["QUORUM_BOOTSTRAP"]))

    def test_they_share_a_group_and_resume_from_each_others_positions(self) -> None:
        away = self.begin("mixed", partitions=2)[-1]
        handled: queue.SimpleQueue[str] = queue.SimpleQueue()
        stop = threading.Event()
        self.addCleanup(stop.set)

        def handle(batch: Any) -> None:
            for record in batch.records:
                handled.put(record.value.decode())

        def feed(name: str) -> list[str]:
            for partition in range(2):
                self.append(f"{name}{partition}", partition=partition)
            return [f"{name}0", f"{name}1"]

        def taken(count: int) -> list[str]:
            return [handled.get(timeout=WAIT_SECONDS) for _ in range(count)]

        library = self.pool.submit(self.client.consume, self.topic, self.group, handle,
                                   member="old", stop=stop)
        self.assertCountEqual(feed("alone"), taken(2))
        worker = self.worker(away, member="new")
        (own,) = wait_until("the stub has a partition", lambda: self.shares().get("new"))
        shared = feed("shared")
        self.assertEqual((worker.handle(1), taken(1)), ([shared[own]], [shared[1 - own]]))
        worker.send(leave=True)
        self.assertEqual(worker.await_end().reason, "OK")
        self.assertCountEqual(feed("back"), taken(2))
        stop.set()
        library.result()
        self.assertCountEqual(feed("last"), self.worker(away).handle(2))
        self.assertTrue(handled.empty())

    def test_they_exclude_each_other_and_wait_in_one_queue(self) -> None:
        home, _, away = self.create("locks", config=LEASES)
        tokens: queue.SimpleQueue[int] = queue.SimpleQueue()
        release = threading.Event()
        self.addCleanup(release.set)

        def hold(lock: Any) -> None:
            tokens.put(lock.token)
            release.wait()

        first, last = Locker(away), Locker(away)
        before = first.acquire().offset
        library = self.pool.submit(self.client.kv("locks").lock, "job", hold, ttl=3600)
        self.await_metric(home.node, "quorum_lock_waiters", 1)
        self.assertFalse(last.ask().HasField("held"))
        waiting = self.pool.submit(last.acquire)
        self.await_metric(home.node, "quorum_lock_waiters", 2)
        self.assertTrue(tokens.empty())
        first.ask(release=True)
        token = tokens.get(timeout=WAIT_SECONDS)
        self.assertEqual(Locker(home, wait={}).call().reason, "CONDITION_FAILED")
        self.assertFalse(waiting.done())
        release.set()
        library.result()
        self.assertTrue(before < token < waiting.result().offset)


if __name__ == "__main__":
    case_report.main()
