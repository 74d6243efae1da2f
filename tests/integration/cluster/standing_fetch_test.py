"""Standing Fetch over real gRPC: as a bare stub sees it, and between far nodes under load.

usage: standing_fetch_test.py QUORUMD LIBSTUCK_SYNC
"""

import itertools
import os
import queue
import random
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import case_report
from gate_support import call, must, new_folder, open_stream, record
from local_cluster import CLUSTER_ID, LocalCluster, preloading, wait_until
from proxied_cluster import ProxiedCluster
from tcp_proxy import FarLink

QUORUMD, STUCK_SYNC = (os.path.abspath(path) for path in sys.argv[1:3])
TOPIC = "hot"
OBSERVER = {"node_id": 9, "directory_id": b"\x09" * 16, "incarnation": 1}
MAX_WAIT_MS = 150_000
# A worker encodes a response with more batches, so a smaller one could overtake it.
INLINE_BATCHES_MAX = 32


def quorum_of(channel):
    def described():
        answer = must(channel, "DescribeQuorum", topics=[{"topic": TOPIC, "partitions": [0]}])
        return [one for one in answer.topics[0].partitions if one.HasField("high_watermark")]

    return wait_until("the leader describes its quorum", described)[0]


def records_of(batches):
    return [(batch.base_offset + one.offset_delta, one.value)
            for batch in batches for one in batch.records]


class HotLoad:
    """Overlapping appends to one partition. `acknowledged` has their (offset, value)."""

    def __init__(self, channel, writers, pause):
        self.acknowledged = []
        self._numbers = itertools.count()
        self._stopping = threading.Event()
        self._pool = ThreadPoolExecutor(writers)
        self._writers = [self._pool.submit(self._write, channel, pause) for _ in range(writers)]

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        self._stopping.set()
        self._pool.shutdown()
        for writer in self._writers:
            writer.result()

    def _write(self, channel, pause):
        # With equal pauses, all writers would end up in the same Fetch response.
        while not self._stopping.wait(random.uniform(0, pause)):
            value = b"%0200d" % next(self._numbers)
            outcome = call(channel, "Append", **record(TOPIC, value))
            if outcome.reason == "OK":
                self.acknowledged.append((outcome.response.base_offset, value))

    def await_more(self, count):
        goal = len(self.acknowledged) + count
        wait_until(f"{count} more appends commit", lambda: len(self.acknowledged) >= goal)


class Observer:
    """One fetch session from the start of the log. It checks the order of all responses."""

    _session_ids = itertools.count(1)

    def __init__(self, channel):
        metadata = must(channel, "Metadata", topics=[{"name": TOPIC}])
        self._envelope = {"cluster_id": CLUSTER_ID, "from": OBSERVER, "lane": 0,
                          "to": metadata.brokers[0].identity}
        self._topic_id = metadata.topics[0].topic_id
        self._leader_epoch = quorum_of(channel).leader_epoch
        self._session_id = next(self._session_ids)
        self._requests = self._responses = 0
        self.end = self._last_epoch = 0
        self.records = []

    def request(self):
        """The next request, which acknowledges all that was taken."""
        self._requests += 1
        session = {"session_id": self._session_id, "request_number": self._requests,
                   "newest_answer_seen": self._responses, "lane_count": 1, "standing": True}
        entry = {"partition": 0, "current_leader_epoch": self._leader_epoch,
                 "fetch_offset": self.end, "last_fetched_epoch": self._last_epoch,
                 "continues": self._requests > 1}
        return {"envelope": self._envelope, "session": session, "max_wait_ms": MAX_WAIT_MS,
                "max_bytes": 8 << 20,
                "topics": [{"topic_id": self._topic_id, "partitions": [entry]}]}

    def take(self, stream, request_number=1, more=True):
        """Reads one response, and returns its batches."""
        response = next(stream)
        self._responses += 1
        session = response.session
        assert (session.answer_number, session.request_number, response.more) == (
            self._responses, request_number, more), (session, response.more)
        if not response.topics:
            return []
        (entry,) = response.topics[0].partitions
        assert entry.HasField("from_position"), entry
        start = entry.from_position
        assert (start.end_offset, start.epoch) == (self.end, self._last_epoch), (start, self.end)
        for batch in entry.records:
            assert batch.base_offset == self.end, (batch, self.end)
            self.end, self._last_epoch = self.end + batch.record_count, batch.leader_epoch
        assert entry.to_offset == self.end, (entry.to_offset, self.end)
        self.records += records_of(entry.records)
        return entry.records


class BareStubTest(unittest.TestCase):
    def setUp(self):
        flags = ["--shards=1", f"--fetch-max-wait-ms={MAX_WAIT_MS}",
                 f"--fetch-timeout-ms={4 * MAX_WAIT_MS}", f"--request-timeout-ms={4 * MAX_WAIT_MS}"]
        self.cluster = self.enterContext(
            LocalCluster(QUORUMD, new_folder(), 1, flags, format_flags=["--lanes=1"]))
        self.cluster.start()
        self.cluster.create_topic(TOPIC, replicas=1)
        self.channel = self.enterContext(self.cluster.channel(1))
        self.observer = Observer(self.channel)
        self.expiry = time.monotonic() + MAX_WAIT_MS / 1000

    def tearDown(self):
        self.assertLess(time.monotonic(), self.expiry, "a request has ended only by its expiry")

    def open(self, request):
        """Returns a FetchStream that stays open, and the queue of its further requests."""
        requests = queue.SimpleQueue()
        requests.put(request)
        self.addCleanup(requests.put, None)
        return open_stream(self.channel, "FetchStream", iter(requests.get, None)), requests

    def append(self, value):
        return must(self.channel, "Append", **record(TOPIC, value)).base_offset, value

    def check_delivery(self, stream, request_number=1):
        appended = self.append(os.urandom(8))
        while self.observer.end <= appended[0]:
            self.observer.take(stream, request_number)
        self.assertEqual(self.observer.records[-1], appended)

    def test_a_request_gets_many_responses_until_the_next_one_ends_it(self):
        first, requests = self.open(self.observer.request())
        for _ in range(5):
            self.check_delivery(first)
        # This acknowledgement crosses a response, whose record must not come again.
        crossing, acknowledged = self.observer.request(), self.observer.end
        self.check_delivery(first)
        second, _ = self.open(crossing)
        self.observer.take(first, more=False)
        self.check_delivery(second, 2)
        (state,) = quorum_of(self.channel).observers
        self.assertEqual(state.log_end_offset, acknowledged, "sent records are not progress")

        requests.put(self.observer.request())
        self.observer.take(second, 2, more=False)
        self.check_delivery(first, 3)

    def test_a_small_response_does_not_overtake_a_large_one(self):
        def large_then_small():
            observer = Observer(self.channel)
            stream, _ = self.open(observer.request())
            large, small = (len(observer.take(stream)) for _ in range(2))
            stream.cancel()
            return large > INLINE_BATCHES_MAX >= small

        with HotLoad(self.channel, writers=4, pause=0.002) as load:
            load.await_more(10 * INLINE_BATCHES_MAX)
            for _ in range(20):
                wait_until("a small response follows a large one", large_then_small)

    def test_the_node_serves_on_after_a_cancelled_stream(self):
        stream, _ = self.open(self.observer.request())
        self.check_delivery(stream)
        stream.cancel()
        appended = self.observer.records + [self.append(b"unheard") for _ in range(10)]
        self.observer = Observer(self.channel)
        stream, _ = self.open(self.observer.request())
        self.check_delivery(stream)
        self.assertEqual(self.observer.records[:-1], appended)
        # No later session ends this request, so the stop has to.
        stream.cancel()
        self.cluster.await_ready(1)
        self.assertEqual(self.cluster.terminate(1), 0)

    def test_sigterm_ends_an_open_request_with_a_final_response(self):
        stream, _ = self.open(self.observer.request())
        self.check_delivery(stream)
        self.assertEqual(self.cluster.terminate(1), 0)
        final = next(response for response in stream if not response.more)
        self.assertEqual(final.session.request_number, 1)

    def test_unary_fetch_ignores_standing(self):
        appended = self.append(b"once")
        (response,) = open_stream(self.channel, "Fetch", [self.observer.request()])
        (entry,) = response.topics[0].partitions
        self.assertEqual(records_of(entry.records), [appended])
        self.assertFalse(response.more)
        self.assertFalse(entry.HasField("from_position") or entry.HasField("to_offset"))


class FarCluster(ProxiedCluster):
    def __init__(self):
        super().__init__(QUORUMD, new_folder())
        # The disk of a node hangs while its file exists.
        self.stuck = {node: Path(self.folder, f"stuck{node}") for node in self.addresses}
        for node, file in self.stuck.items():
            self.variables[node] = preloading(STUCK_SYNC, QUORUM_TEST_STUCK=file)

    def _proxy_of(self, node):
        return FarLink(lambda _: self.addresses[node], round_trip_ms=60)


class FarNodesTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(FarCluster())
        self.cluster.start()
        self.cluster.create_topic(TOPIC, replicas=2)
        self.leader, _ = self.cluster.leader(TOPIC, 0)
        self.channel = self.enterContext(self.cluster.channel(self.leader))

    def voter_ends(self):
        voters = quorum_of(self.channel).current_voters
        return {voter.node_id: voter.log_end_offset for voter in voters}

    def hang_and_return(self, node, load):
        self.cluster.stuck[node].touch()
        unsynced = wait_until("an append commits", lambda: call(
            self.channel, "Append", **record(TOPIC)).response).base_offset
        load.await_more(500)
        ends = self.voter_ends()
        self.assertLessEqual(ends[node], unsynced, "only an fsync acknowledges")
        self.cluster.stuck[node].unlink()
        wait_until(f"node {node} catches up", lambda: self.voter_ends()[node] > max(ends.values()))

    def check_records(self, acknowledged):
        request = {"topic": TOPIC, "partition": 0, "earliest": True, "no_forward": True,
                   "min_offset": max(acknowledged)[0] + 1, "until_high_watermark": True}
        for node in self.cluster.processes:
            with self.cluster.channel(node) as channel:
                stored = {one for message in open_stream(channel, "Tail", [request])
                          for one in records_of(message.records.batches)}
            lost = [offset for offset, value in acknowledged if (offset, value) not in stored]
            self.assertEqual(lost, [], f"node {node}")

    def test_a_new_voter_and_hung_disks_lose_no_acknowledged_record(self):
        followers = [node for node in self.cluster.addresses if node != self.leader]
        with HotLoad(self.channel, writers=16, pause=0.03) as load:
            load.await_more(200)
            self.cluster.move(TOPIC, [self.leader, *followers])
            load.await_more(200)
            # Each follower in turn is the leader's only way to a majority.
            for node in followers:
                self.hang_and_return(node, load)
            self.check_records(list(load.acknowledged))
            self.cluster.kill(self.leader)
        self.cluster.leader(TOPIC, 0)
        self.check_records(load.acknowledged)


if __name__ == "__main__":
    case_report.main()
