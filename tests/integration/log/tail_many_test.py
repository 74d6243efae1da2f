"""TailMany on real nodes with TLS, through the plain stub and the C++ library.

usage: tail_many_test.py QUORUMD MANY_READER
"""

import collections
import itertools
import queue
import re
import subprocess
import sys
import time
import unittest
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import case_report
from gate_support import Outcome, alter_access, call, end_of, grant, must, new_folder, open_stream
from local_cluster import WAIT_SECONDS, LocalCluster, wait_until
from secure_cluster import SecureCluster

QUORUMD, MANY_READER = sys.argv[1:3]
MIB = 1 << 20
# After these ends a reader adds its tail again. A busy machine can cause them at any time.
PASSING = ("THROTTLED", "LEADER_NOT_AVAILABLE", "NOT_LEADER", "REPLICA_BEHIND", "code 14")
Fields = dict[str, Any]


def place(topic: str, partition: int = 0, **fields: Any) -> Fields:
    return {"topic": topic, "partition": partition, **(fields or {"earliest": True})}


def content(responses: Iterable[Any]) -> list[Any]:
    """What a reader learns, without the cuts between messages, which may differ."""
    items: list[Any] = []
    for response in responses:
        kind = response.WhichOneof("message")
        if kind == "records":
            items += [(batch.base_offset + one.offset_delta, one.key, one.value)
                      for batch in response.records.batches for one in batch.records]
        elif kind == "text_records":
            items += response.text_records.records
        elif kind != "progress":
            items.append(getattr(response, kind))
    return items


class Reader:
    """One stream. It reads only inside `until`."""

    def __init__(self, channel: Any) -> None:
        self.requests: queue.SimpleQueue[Fields | None] = queue.SimpleQueue()
        self.stream = open_stream(channel, "TailMany", iter(self.requests.get, None))
        self.tails: dict[int, Fields] = {}
        self.responses: dict[int, list[Any]] = collections.defaultdict(list)
        self.caught_up: set[int] = set()
        # In the order of their arrival.
        self.ends: dict[int, str] = {}
        self.open_tails: list[int] = []
        self.entries = 0

    def close(self) -> None:
        self.requests.put(None)
        self.stream.cancel()

    def add(self, tails: dict[int, Fields], **fields: Any) -> None:
        self.tails |= tails
        self.requests.put({"add": [{"id": n, "tail": tail} for n, tail in tails.items()], **fields})

    def values(self, tail: int) -> list[bytes]:
        return [value for _, _, value in content(self.responses[tail])]

    def until(self, condition: Callable[..., Any], resumes: bool = True) -> None:
        while not condition():
            message = next(self.stream)
            if message.HasField("progress"):
                self.open_tails.append(message.progress.open_tails)
            for entry in message.entries:
                self._take(entry, resumes)

    def _take(self, entry: Any, resumes: bool) -> None:
        self.entries += 1
        tail = self.tails[entry.id]
        assert (entry.topic, entry.partition) == (tail["topic"], tail["partition"]), entry
        assert entry.id not in self.ends, entry
        if entry.HasField("response"):
            self.responses[entry.id].append(entry.response)
            if entry.response.progress.caught_up:
                self.caught_up.add(entry.id)
        elif resumes and Outcome(entry.end).reason in PASSING:
            self.responses[entry.id].clear()
            self.add({entry.id: tail})
        else:
            self.ends[entry.id] = Outcome(entry.end).reason


class TailManyTest(unittest.TestCase):
    cluster: SecureCluster
    channels: dict[int, Any]

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(SecureCluster(QUORUMD, new_folder()))
        cls.connect()
        cls.create("large")
        for number in range(8):
            cls.append("large", bytes([number]) * (MIB // 2))

    @classmethod
    def connect(cls) -> None:
        """Starts the nodes that do not run. An old channel to one might be in its back-off."""
        cls.cluster.start()
        cls.channels = {node: cls.enterClassContext(cls.cluster.channel(node))
                        for node in cls.cluster.addresses}

    @classmethod
    def create(cls, topic: str, partitions: int = 1, replicas: int = 1, **fields: Any) -> None:
        must(cls.channels[1], "CreateTopic", name=topic, partitions=partitions, replicas=replicas,
             **fields)
        for channel in cls.channels.values():
            wait_until("the node knows the topic", lambda channel=channel: call(
                channel, "DescribeTopic", name=topic).reason == "OK")

    @classmethod
    def append(cls, topic: str, value: bytes, partition: int = 0, key: bytes = b"k") -> int:
        return int(must(cls.channels[1], "Append", topic=topic, partition=partition,
                        records=[{"key": key, "value": value}]).base_offset)

    def holder_and_relay(self, topic: str) -> tuple[int, int]:
        holder = self.cluster.leader(topic, 0)[0]
        return holder, holder % 3 + 1

    def reader(self, node: int, token: str | None = None) -> Reader:
        """Each has a connection of its own, so that it shares no window with another."""
        reader = Reader(self.enterContext(self.cluster.channel(node, token=token)))
        self.addCleanup(reader.close)
        return reader

    def await_open_tails(self, node: int, count: int) -> None:
        wait_until(f"node {node} has {count} tails",
                   lambda: self.cluster.metrics(node)["quorum_open_tails"] == count)

    def test_each_start_gives_what_tail_gives(self) -> None:
        self.create("plain")
        self.create("keys", config={"cleanup.policy": "compact", "segment.bytes": "65536"})
        offsets = [self.append("plain", b"v%d" % number) for number in range(5)]
        end = {"until_high_watermark": True}
        for number in range(5):
            self.append("keys", b"old", key=b"k%d" % number)
        last = self.append("keys", bytes(70_000))
        snapshot = place("keys", earliest=True, end_offset=1)

        def alone(tail: Fields) -> list[Any]:
            return list(open_stream(self.channels[1], "Tail", [tail]))

        self.assertEqual(len(content(alone(place("plain", earliest=True, **end)))), 5)
        wait_until("a snapshot stands for all records", lambda: any(
            one.snapshot_end.next_offset > last for one in alone(snapshot)))
        token = next(one.resume_token for one in alone(snapshot) if one.HasField("reset"))
        tails = dict(enumerate([
            place("plain", earliest=True, **end), place("plain", offset=offsets[2], **end),
            place("plain", latest=True, **end), place("plain", timestamp_ms=1, max_records=2),
            place("plain", earliest=True, as_text=True, end_offset=offsets[3]),
            place("plain", earliest=True, linearizable=True, min_offset=offsets[4] + 1, **end),
            snapshot, place("keys", resume_token=token, end_offset=1)]))
        wanted = {n: content(alone(tail)) for n, tail in tails.items()}
        for node in self.cluster.addresses:
            reader = self.reader(node)
            reader.add(tails)
            reader.until(lambda reader=reader: len(reader.ends) == len(tails))
            self.assertEqual(set(reader.ends.values()), {"OK"})
            self.assertEqual({n: content(reader.responses[n]) for n in tails}, wanted)
            reader.requests.put(None)
            self.assertEqual(end_of(reader.stream).reason, "OK")

    def test_an_error_ends_only_its_tail(self) -> None:
        self.create("stays")
        self.create("goes")
        reader = self.reader(1)
        reader.add({1: place("stays"), 2: place("goes"), 3: place("absent"), 4: place("stays", 7),
                    5: place("stays", offset=-1), 6: place("stays", as_text=True),
                    7: place("stays", earliest=True, topic_id=2**60)})
        reader.until(lambda: reader.caught_up >= {1, 2})
        must(self.channels[1], "DeleteTopic", name="goes")
        reader.until(lambda: len(reader.ends) == 6)
        self.assertEqual(reader.ends, dict.fromkeys((2, 3, 4), "UNKNOWN_TOPIC_OR_PARTITION") | {
            5: "INVALID_REQUEST", 6: "INVALID_REQUEST", 7: "TOPIC_REPLACED"})
        self.append("stays", b"new")
        reader.until(lambda: reader.values(1) == [b"new"])

    def test_a_wrong_request_ends_the_stream(self) -> None:
        waiting = {"id": 1, "tail": place("large", latest=True)}
        requests: dict[str, Fields] = {"add.id": {"add": [waiting, waiting]},
                                       "progress_interval": {"progress_interval": {"nanos": 1}},
                                       "remove": {"remove": range(20_001)}}
        for field, request in requests.items():
            outcome = call(self.channels[1], "TailMany", **request)
            self.assertEqual(outcome.reason, "INVALID_REQUEST")
            self.assertIn(field, outcome.message)
        self.await_open_tails(1, 0)

    def test_a_removed_tail_gets_nothing_more(self) -> None:
        self.create("changes")
        for node in self.holder_and_relay("changes"):
            start = place("changes", offset=self.append("changes", b"before") + 1)
            reader = self.reader(node)
            reader.add({1: start, 2: start})
            reader.until(lambda reader=reader: reader.caught_up == {1, 2})
            reader.add({3: start}, remove=[1, 99])
            reader.until(lambda reader=reader: 3 in reader.caught_up)
            self.append("changes", b"after")
            reader.until(lambda reader=reader: reader.values(2) == reader.values(3) == [b"after"])
            self.assertEqual((reader.values(1), reader.ends), ([], {}))
            self.await_open_tails(node, 2)
            reader.close()
            for each in self.cluster.addresses:
                self.await_open_tails(each, 0)

    def test_thousands_of_idle_tails_send_one_progress(self) -> None:
        self.create("wide", 3)
        reader = self.reader(self.holder_and_relay("wide")[0])
        tails = dict.fromkeys(range(2000), place("wide"))
        tails |= {partition: place("wide", partition) for partition in (1, 2)}
        reader.add(tails, progress_interval={"nanos": 100_000_000})
        reader.until(lambda: len(reader.caught_up) == len(tails))

        # Longer than the heartbeat that a Tail has by default. Any entry begins the wait again.
        entries = -1
        while entries != reader.entries:
            entries, end = reader.entries, time.monotonic() + 5.5
            reader.until(lambda seen=entries, end=end: (
                reader.entries != seen or time.monotonic() > end))
        reader.until(lambda: reader.open_tails[-1] == len(tails))

        for partition in range(3):
            self.append("wide", b"%d" % partition, partition)
        for n, tail in tails.items():
            reader.until(lambda n=n, tail=tail: reader.values(n) == [b"%d" % tail["partition"]])

    def test_idle_relayed_tails_share_one_call(self) -> None:
        self.create("far")
        holder, relay = self.holder_and_relay("far")
        reader = self.reader(relay)
        reader.add(dict.fromkeys(range(500), place("far")))
        reader.until(lambda: len(reader.caught_up) == 500)

        def calls(method: str) -> float:
            row = f'quorum_open_calls{{method="quorum.v1.LogService/{method}"}}'
            return self.cluster.metrics(holder).get(row, 0)

        self.await_open_tails(holder, 500)
        wait_until("one call has all tails", lambda: (calls("Tail"), calls("TailMany")) == (0, 1))
        self.append("far", b"new")
        for tail in range(500):
            reader.until(lambda tail=tail: reader.values(tail) == [b"new"])

    def test_a_stream_has_a_limit_of_tails(self) -> None:
        self.create("limit")
        reader = self.reader(self.holder_and_relay("limit")[0])
        reader.add(dict.fromkeys(range(20_000), place("limit")))
        reader.add({20_000: place("limit")})
        reader.until(lambda: reader.ends, resumes=False)
        self.assertEqual(reader.ends, {20_000: "THROTTLED"})

    def test_backlogs_take_turns_with_a_short_tail(self) -> None:
        whole = place("large", earliest=True, max_records=8)
        for node in self.holder_and_relay("large"):
            reader = self.reader(node)
            reader.add(dict.fromkeys(range(12), whole) | {12: whole | {"max_records": 1}})
            reader.until(lambda reader=reader: len(reader.ends) == 13)
            self.assertEqual(set(reader.ends.values()), {"OK"})
            self.assertLess(list(reader.ends).index(12), 12)
            for tail in range(12):
                self.assertEqual([value[0] for value in reader.values(tail)], list(range(8)))

    def test_a_reader_that_does_not_read_holds_little_memory(self) -> None:
        node = self.holder_and_relay("large")[0]
        self.reader(node).add(dict.fromkeys(range(300), place("large")))
        self.await_open_tails(node, 300)

        def held() -> float:
            return self.cluster.metrics(node)['quorum_call_memory_bytes{use="records"}']

        wait_until("records wait for the reader", lambda: held() > 6 * MIB)
        other = self.reader(node)
        other.add({1: place("large", earliest=True, max_records=8)})
        other.until(lambda: other.ends)
        self.assertEqual(other.ends, {1: "OK"})
        self.assertLess(held(), 64 * MIB)

    def test_rights_are_checked_for_each_tail(self) -> None:
        for topic in ("kept", "withdrawn"):
            self.create(topic)
        grants = [grant("jwt:app", "read", topic) for topic in ("kept", "withdrawn")]
        alter_access(self.cluster, put_grants=grants)
        reader = self.reader(1, self.cluster.issuer.token("app"))
        reader.add({1: place("kept"), 2: place("withdrawn"), 3: place("large"), 4: place("absent")})
        reader.until(lambda: reader.caught_up == {1, 2})
        alter_access(self.cluster, delete_grants=grants[1:])
        reader.until(lambda: len(reader.ends) == 3)
        self.assertEqual(reader.ends, dict.fromkeys((2, 3, 4), "ACCESS_DENIED"))
        self.assertEqual(reader.responses[3], [])
        self.append("kept", b"new")
        reader.until(lambda: reader.values(1) == [b"new"])

    def test_a_consumer_outlasts_the_death_of_its_node(self) -> None:
        self.create("consumed", 6, replicas=3)
        for partition in range(6):
            self.append("consumed", b"", partition, key=b"before")
        printed = Path(new_folder(), "printed")
        nodes = ",".join(self.cluster.addresses[node] for node in (3, 2, 1))
        consumer = self.enterContext(subprocess.Popen(
            [MANY_READER, nodes, self.cluster.admin_dir, "consumed", "7", "2"],
            stdout=self.enterContext(printed.open("w"))))
        self.addCleanup(consumer.kill)
        wait_until("all are replayed", lambda: printed.read_text().count("replayed") == 6)
        node = wait_until("one node has all tails", lambda: next(
            (one for one in (3, 2, 1) if self.cluster.metrics(one)["quorum_open_tails"] == 6), 0))
        self.addCleanup(self.connect)
        self.cluster.kill(node)
        with self.cluster.channel(node % 3 + 1) as channel:
            for partition in range(6):
                self.cluster.leader("consumed", partition)
                wait_until("an append succeeds", lambda partition=partition: call(
                    channel, "Append", topic="consumed", partition=partition,
                    records=[{"key": b"after"}]).reason == "OK")
        self.assertEqual(consumer.wait(WAIT_SECONDS), 0)
        events = collections.defaultdict(list)
        for index, event in map(str.split, printed.read_text().splitlines()):
            events[int(index)].append(event)
        self.assertEqual(events, dict.fromkeys(range(6), ["before", "replayed", "after", "end"])
                         | {6: ["UNKNOWN_TOPIC_OR_PARTITION"]})

    def test_the_stop_of_a_node_ends_only_its_own_streams(self) -> None:
        self.create("copied", replicas=3)
        self.append("copied", b"before")
        stopping, staying = (self.reader(node) for node in (3, 2))
        for reader in (stopping, staying):
            reader.add({1: place("copied")})
            reader.until(lambda reader=reader: reader.values(1))
        self.addCleanup(self.connect)
        self.assertEqual(self.cluster.terminate(3), 0)
        self.assertEqual(end_of(stopping.stream).code, "UNAVAILABLE")
        self.cluster.leader("copied", 0)
        self.append("copied", b"after")
        staying.until(lambda: staying.values(1) == [b"before", b"after"])


class MemoryTest(unittest.TestCase):
    def test_refusals_that_nobody_reads_cannot_fill_the_memory(self) -> None:
        """The readers' quarter has 16 MiB, and a stream alone may keep 32 MiB of refusals."""
        cluster = self.enterContext(LocalCluster(QUORUMD, new_folder(), 1, ["--memory-max=64MiB"]))
        cluster.start()
        channel = self.enterContext(cluster.channel(1))

        def metric(pattern: str) -> float:
            page = must(channel, "DescribeNode", with_details=True).details.metrics
            return sum(map(float, re.findall(rf"^quorum_call_{pattern}\S* (\S+)$", page, re.M)))

        request = {"add": [{"id": 1, "tail": {"topic": "x" * 256}}] * 2000}
        unread = self.enterContext(cluster.channel(1))
        stream = open_stream(unread, "TailMany", itertools.repeat(request))
        wait_until("the stream is ended", lambda: metric("errors_total.*THROTTLED"), pause=0.2)
        self.assertIn("memory", end_of(stream).message)
        wait_until("the memory is free", lambda: metric('memory_bytes.use="records"') == 0)


if __name__ == "__main__":
    case_report.main()
