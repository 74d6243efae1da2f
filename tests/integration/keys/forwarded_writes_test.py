"""Tests that no write doubles or vanishes while a stream of Forward breaks under it.

usage: forwarded_writes_test.py QUORUMD QUORUMCTL
"""

import itertools
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import case_report
from gate_support import call, must
from key_case import KeyCase
from local_cluster import free_port, wait_until

WRITERS = 12
STREAMS = 'quorum_call_duration_seconds_count{method="quorum.v1.NodeService/Forward",code="OK"}'


class ForwardedWritesTest(KeyCase):
    """The topics have one replica, so each write waits for the same node."""

    def write_until(self, stop, channel, topic, numbers):
        while not stop.is_set():
            name = str(next(numbers))
            fields = {"topic": topic, "timeout": {"seconds": 2}}
            # An Append without a producer is never repeated, and a Put is.
            if int(name) % 2:
                outcome = call(channel, "Append", partition=0, **fields,
                               text_records=[{"key": name, "value": "v"}])
            else:
                outcome = call(channel, "Key.Put", key=name, value="v", **fields)
            refused = outcome.metadata.get("outcome") == "refused"
            verdict = "stored" if outcome.reason == "OK" else "refused" if refused else "unknown"
            self.verdicts[name] = verdict
            if verdict != "stored":
                stop.wait(0.05)

    def count(self, *verdicts):
        return sum(verdict in verdicts for verdict in list(self.verdicts.values()))

    def await_more(self, count, *verdicts):
        goal = self.count(*verdicts) + count
        wait_until(f"{count} more writes are {verdicts}", lambda: self.count(*verdicts) >= goal)

    @contextmanager
    def writing(self, topic):
        """Yields the topic's node, and the node that the writers call. Then it checks the log."""
        home, away, _ = self.create(topic, replicas=1)
        self.verdicts, stop, numbers = {}, threading.Event(), itertools.count()
        before = self.cluster.metrics(home.node).get(STREAMS, 0)
        with ThreadPoolExecutor(WRITERS) as pool:
            writers = [pool.submit(self.write_until, stop, away.channel, topic, numbers)
                       for _ in range(WRITERS)]
            try:
                self.await_more(50, "stored")
                wait_until("Forward has carried calls",
                           lambda: self.cluster.metrics(home.node).get(STREAMS, 0) > before)
                yield home.node, away.node
                self.await_more(50, "stored")
            finally:
                stop.set()
        for writer in writers:
            writer.result()
        copies = self.copies_in(away)
        allowed = {"stored": {1}, "refused": {0}, "unknown": {0, 1}}
        self.assertEqual({name: (verdict, copies[name]) for name, verdict in self.verdicts.items()
                          if copies[name] not in allowed[verdict]}, {})

    def copies_in(self, keys):
        copies, start = Counter(), {"earliest": True}
        while True:
            page = must(keys.channel, "Read", topic=keys.topic, partition=0, linearizable=True,
                        as_text=True, **start)
            copies.update(record.key for record in page.text_records)
            if page.next_offset >= page.high_watermark:
                return copies
            start = {"offset": page.next_offset}

    def start(self, node):
        self.cluster.start_node(node)
        self.cluster.await_ready(node)

    def test_either_end_is_killed(self):
        with self.writing("killed") as ends:
            for node in ends:
                self.cluster.kill(node)
                self.start(node)
                self.await_more(50, "stored")

    def test_the_receiver_is_frozen_beyond_the_deadlines(self):
        with self.writing("frozen") as (home, _), self.cluster.frozen(home):
            self.await_more(WRITERS, "refused", "unknown")

    def test_the_sender_is_frozen_while_its_receiver_restarts(self):
        with self.writing("deserted") as (home, away):
            with self.cluster.frozen(away):
                self.assertEqual(self.cluster.terminate(home), 0)
            self.start(home)

    def test_the_sender_stops(self):
        with self.writing("stopped") as (_, away):
            self.assertEqual(self.cluster.terminate(away), 0)
            self.start(away)

    def test_the_receiver_stops_and_returns_at_another_address(self):
        with self.writing("moved") as (home, _):
            self.assertEqual(self.cluster.terminate(home), 0)
            self.cluster.addresses[home] = f"127.0.0.1:{free_port()}"
            self.start(home)


if __name__ == "__main__":
    case_report.main()
