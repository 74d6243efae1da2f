"""Tests Get on real nodes. `quorumctl table` is the reference for its results.

usage: get_test.py QUORUMD QUORUMCTL
"""

import json
import os
import re
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import case_report
from gate_support import call, end_of, must, new_folder, open_stream
from keyed_calls import COMPACT, get, put, put_if, value_of
from local_cluster import LocalCluster, wait_until
from quorumctl_case import QUORUMD, QuorumctlCase

MIB = 1 << 20
SMALL_SEGMENTS = COMPACT | {"segment.bytes": "4096"}
NO_TABLES = "--table-memory=0"
KEYS = [f"key-{number}" for number in range(30)]


class GetTest(QuorumctlCase):
    flags = ()

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.cluster = cls.enterClassContext(LocalCluster(QUORUMD, str(cls.folder)))
        cls.cluster.flags = cls.flags
        cls.cluster.start()
        cls.environment["QUORUM_BOOTSTRAP"] = cls.cluster.addresses[1]
        cls.nodes = {node: cls.enterClassContext(cls.cluster.channel(node)) for node in (1, 2, 3)}

    def create(self, topic, replicas=1, config=COMPACT):
        """Returns channels to the leader and to another node."""
        self.cluster.create_topic(topic, 1, replicas, config)
        for channel in self.nodes.values():
            wait_until("the topic is known",
                       lambda: call(channel, "DescribeTopic", name=topic).reason == "OK")
        leader = self.cluster.leader(topic, 0)[0]
        return self.nodes[leader], self.nodes[leader % 3 + 1]

    def write_round(self, topic, number):
        """Overwrites most keys, deletes some, and leaves others as they are."""
        lines = [f"{key}={'' if (index + number) % 5 == 0 else f'{number}.{index:0400}'}\n"
                 for index, key in enumerate(KEYS) if index % 7 != number]
        self.ctl(f"append {topic} --key-separator== --empty-as-tombstone", stdin="".join(lines))

    def table(self, target):
        lines = self.ctl(f"table {target} -o json-text").stdout.splitlines()
        return {row["keyText"]: row["valueText"] for row in map(json.loads, lines)}

    def assert_agrees(self, topic, table, **place):
        self.assertTrue(0 < len(table) < len(KEYS), table)
        for node, channel in self.nodes.items():
            values = {key: value_of(must(channel, "Get", topic=topic, key=key, **place))
                      for key in KEYS}
            self.assertEqual(values, dict.fromkeys(KEYS) | table, f"node {node}")

    def test_get_agrees_with_the_table_across_compaction_and_restore(self):
        # With two replicas, the three nodes are a leader, a follower and a relay.
        self.cluster.create_topic("users", 2, 2, SMALL_SEGMENTS)
        for number in range(3):
            self.write_round("users", number)
            self.assert_agrees("users", self.table("users"), partition_count=2)
        for partition in (0, 1):
            wait_until("a compaction", lambda: "image fold" in self.ctl(
                f"quorum describe users:{partition}").stdout, pause=0.1)
        saved = self.table("users")
        self.assert_agrees("users", saved, partition_count=2)
        key = next(iter(saved))
        self.assertEqual(self.table(f"users --key={key}"), {key: saved[key]})
        self.ctl("backup users --to=saved")
        self.write_round("users", 3)
        before = must(self.nodes[1], "Get", topic="users", partition_count=2, key=key)

        self.ctl("restore --from=saved --replace")
        for channel in self.nodes.values():
            wait_until("the restore is known", lambda: call(
                channel, "Get", topic="users", partition=0, key=key,
                topic_id=before.topic_id).reason == "TOPIC_REPLACED")
        self.assert_agrees("users", saved, partition_count=2)
        self.assertEqual(put_if(self.nodes[1], "users", before, **{key: "x"}).reason,
                         "TOPIC_REPLACED")
        after = must(self.nodes[1], "Get", topic="users", partition_count=2, key=key)
        self.assertEqual(put_if(self.nodes[1], "users", after, **{key: "x"}).reason, "OK")
        self.write_round("users", 4)
        self.assert_agrees("users", self.table("users"), partition_count=2)

    def test_after_growth_the_old_count_is_refused_and_the_partition_still_works(self):
        self.create("grown")
        self.write_round("grown", 0)
        self.ctl("topic alter grown --partitions=3 --force")
        for channel in self.nodes.values():
            wait_until("the growth is known", lambda: must(
                channel, "DescribeTopic", name="grown").topic.partition_count == 3)
            outcome = call(channel, "Get", topic="grown", partition_count=1, key="key-1")
            self.assertEqual((outcome.reason, outcome.bad_fields),
                             ("INVALID_REQUEST", ["partition_count"]))
        self.assert_agrees("grown", self.table("grown:0"), partition=0)
        self.write_round("grown", 1)
        for key in KEYS[2:8]:
            done = self.ctl(f"table grown --key={key} -o raw", None)
            got = must(self.nodes[2], "Get", topic="grown", partition_count=3, key=key)
            self.assertEqual(value_of(got), done.stdout.strip() if done.returncode == 0 else None)

    def test_an_empty_log_gives_a_condition_that_creates_the_key_once(self):
        home, away = self.create("empty")
        got = get(away, "empty", "k")
        self.assertIsNone(value_of(got))
        self.assertEqual([put_if(channel, "empty", got, k="v").reason for channel in (away, home)],
                         ["OK", "OFFSET_MISMATCH"])

    def test_the_last_record_of_the_key_comes_back_whole(self):
        for channel in self.create("whole"):
            stored = must(channel, "Append", topic="whole", partition=0, text_records=[
                {"key": "k", "value": "first"},
                {"key": "k", "value": "last", "timestamp_ms": 7,
                 "headers": [{"name": "by", "value": "me"}]},
                {"key": "kk", "value": "other"}])
            got = get(channel, "whole", "k")
            self.assertEqual(
                (got.record.value, got.record.offset, got.record.timestamp_ms,
                 [(header.name, header.value) for header in got.record.headers]),
                ("last", stored.base_offset + 1, 7, [("by", "me")]))
            self.assertEqual((got.leader_epoch, got.topic_id),
                             (stored.leader_epoch, stored.topic_id))
            self.assertGreaterEqual(got.next_offset, stored.base_offset + 3)

    def test_tombstones_empty_values_and_odd_keys_stay_distinct(self):
        home, away = self.create("odd")
        put(home, "odd", deleted="v", blank="v")
        put(home, "odd", deleted=None, blank="", **{"": "of the empty key", "Grüße": "text"})
        must(home, "Append", topic="odd", partition=0, records=[
            {"key": b"\xff\0a", "value": b"\xfe"}, {"key": b"\xff\0b", "value": b"other"}])
        for channel in (home, away):
            self.assertEqual(
                [value_of(get(channel, "odd", key)) for key in ("deleted", "blank", "", "never")],
                [None, "", "of the empty key", None])
            binary, text = (must(channel, "Get", topic="odd", partition=0, binary_key=key).record
                            for key in (b"\xff\0a", "Grüße".encode()))
            self.assertEqual((binary.binary_key, binary.binary_value), (b"\xff\0a", b"\xfe"))
            self.assertEqual((text.key, text.value), ("Grüße", "text"))

    def test_quorumctl_gets_a_key_and_appends_with_its_condition(self):
        home, _ = self.create("shell")
        self.refuses("get shell k", 3, "k")
        for value in ("first", "second"):
            got = json.loads(self.ctl("get shell:0 k -o json", None).stdout)
            line = (f"append shell:0 --key=k {value} --expected-offset={got['nextOffset']} "
                    f"--same-keys --leader-epoch={got['leaderEpoch']} --topic-id={got['topicId']}")
            if value == "second":
                put(home, "shell", other="v")
            self.ctl(line)
            self.refuses(line, 5, "OFFSET_MISMATCH")
            self.assertEqual(self.ctl("get shell k").stdout.strip(), value)
        self.refuses("append shell:0 --key=k v --same-keys", 2, "--expected-offset")

    def test_bad_input_gets_its_reason(self):
        home, away = self.create("strict")
        policies = ("none", "delete", "snapshot")
        for policy in policies:
            self.create(policy, config={"cleanup.policy": policy})
        good = {"topic": "strict", "partition": 0, "key": "k"}
        for change, reason, field in [
            ({"key": None}, "INVALID_REQUEST", "key"),
            ({"partition": None}, "INVALID_REQUEST", "partition"),
            ({"partition": None, "partition_count": 0}, "INVALID_REQUEST", "partition_count"),
            ({"partition": None, "partition_count": 2}, "INVALID_REQUEST", "partition_count"),
            ({"topic": ""}, "INVALID_REQUEST", "topic"),
            ({"min_offset": -1}, "INVALID_REQUEST", "min_offset"),
            ({"timeout": {"seconds": -1}}, "INVALID_REQUEST", "timeout"),
            ({"partition": 1}, "UNKNOWN_TOPIC_OR_PARTITION", None),
            ({"topic": "nowhere"}, "UNKNOWN_TOPIC_OR_PARTITION", None),
            ({"topic": "nowhere", "partition": None, "partition_count": 1},
             "UNKNOWN_TOPIC_OR_PARTITION", None),
            *(({"topic": policy}, "WRONG_CLEANUP_POLICY", None) for policy in policies),
            ({"topic_id": 77}, "TOPIC_REPLACED", None),
            ({"cluster_id": "another"}, "INCONSISTENT_CLUSTER_ID", None),
        ]:
            for channel in (home, away):
                with self.subTest(change):
                    outcome = call(channel, "Get", **good | change)
                    self.assertEqual((outcome.reason, outcome.bad_fields),
                                     (reason, [field] if field else []), outcome)
        must(away, "Get", **good)

    def test_no_forward_is_served_only_with_a_replica(self):
        home, _ = self.create("local", replicas=2)
        put(home, "local", k="v")
        asked = {"topic": "local", "partition": 0, "no_forward": True}
        served = []
        for channel in self.nodes.values():
            outcome = call(channel, "Get", **asked, key="k")
            if outcome.reason == "OK":
                served.append(value_of(outcome.response))
            else:
                # The second reason means that the node has no hint.
                self.assertIn(outcome.reason, ("NOT_LEADER", "LEADER_NOT_AVAILABLE"))
        self.assertEqual(served, ["v", "v"])

    def test_a_waiting_or_cancelled_get_holds_up_no_other(self):
        for topic, pick in (("waits-here", 0), ("waits-there", 1)):
            channel = self.create(topic)[pick]
            end = put(channel, topic, k="old").base_offset + 1
            asked = {"topic": topic, "partition": 0, "key": "k", "min_offset": end + 1}
            *cancelled, kept = (open_stream(channel, "Get", [asked]) for _ in range(10))
            late = call(channel, "Get", **asked, timeout={"nanos": 200_000_000})
            self.assertIn(late.reason, ("REQUEST_TIMED_OUT", "REPLICA_BEHIND"))
            self.assertEqual(value_of(get(channel, topic, "k")), "old")
            for stream in cancelled:
                self.assertTrue(stream.cancel())
            put(channel, topic, k="new")
            self.assertEqual(value_of(end_of(kept).response), "new")

    def test_gets_that_share_scans_see_every_acknowledged_write(self):
        home, _ = self.create("shared", replicas=2, config=COMPACT | {"segment.bytes": str(MIB)})
        # Long scans overlap with writes, and compactions with scans.
        for number in range(4):
            put(home, "shared", **{f"ballast-{number}": "x" * 500_000})

        def write_and_read(worker):
            key = f"worker-{worker}"
            for number in range(20):
                value = f"{number:050000}"
                end = put(home, "shared", **{key: value}).base_offset + 1
                got = get(self.nodes[(worker + number) % 3 + 1], "shared", key)
                if value_of(got) != value or got.next_offset < end:
                    return f"{key} wrote {number}, and got {got.record.value.lstrip('0')}"
            return None

        with ThreadPoolExecutor(9) as pool:
            self.assertEqual(list(pool.map(write_and_read, range(9))), [None] * 9)


class ScanningGetTest(GetTest):
    """A partition that does not fit the memory for tables must give the same results."""

    flags = (NO_TABLES,)


class NoMajorityTest(unittest.TestCase):
    def test_only_stale_ok_answers_without_a_majority(self):
        cluster = self.enterContext(LocalCluster(QUORUMD, new_folder(), nodes=2))
        cluster.start()
        cluster.create_topic("alone", 1, 2, COMPACT)
        leader = cluster.leader("alone", 0)[0]
        channel = self.enterContext(cluster.channel(leader))
        put(channel, "alone", k="v")
        cluster.kill(3 - leader)
        outcome = call(channel, "Get", topic="alone", partition=0, key="k", timeout={"seconds": 1})
        self.assertIn(outcome.reason, ("LEADER_NOT_AVAILABLE", "REQUEST_TIMED_OUT"))
        self.assertEqual(value_of(get(channel, "alone", "k", stale_ok=True)), "v")


class LargePartitionTest(unittest.TestCase):
    SIZE = 100_000_000
    SMALL_MEMORY = ("--memory-max=64MiB", "--cache-bytes=1MiB")
    ROOM = "--table-memory=128MiB"
    ASKED = {"topic": "large", "partition": 0, "key": "k"}

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(LocalCluster(QUORUMD, new_folder(), nodes=1))
        cls.cluster.flags = cls.SMALL_MEMORY
        cls.cluster.start()
        cls.cluster.create_topic("large", 2, 1, COMPACT | {"segment.bytes": str(1024 * MIB)})
        with cls.cluster.channel(1) as channel:
            for number in range(100):
                must(channel, "Append", topic="large", partition=0,
                     records=[{"key": b"%d" % number, "value": os.urandom(cls.SIZE // 100)}])
            put(channel, "large", k="v")

    def restart(self, *flags):
        """Also moves the records from memory to files, so that /proc counts their reads."""
        self.cluster.terminate(1)
        self.cluster.flags = self.SMALL_MEMORY + flags
        self.cluster.start()
        self.channel = self.enterContext(self.cluster.channel(1))
        self.process = Path(f"/proc/{self.cluster.processes[1].pid}")
        get(self.channel, "large", "k", partition=1)

    def figure(self, file, name):
        return int(re.search(rf"{name}:\s*(\d+)", (self.process / file).read_text())[1])

    def bytes_read(self):
        return self.figure("io", "rchar")

    def bytes_of_a_scan(self):
        before = self.bytes_read()
        self.assertGreater(must(self.channel, "Get", **self.ASKED).scanned_bytes, self.SIZE)
        return self.bytes_read() - before

    def test_concurrent_scans_stay_within_bounded_memory(self):
        self.restart(NO_TABLES)
        # Sets the peak of the process back to its present size.
        (self.process / "clear_refs").write_text("5")
        kib = self.figure("status", "VmRSS")
        streams = [open_stream(self.channel, "Get", [self.ASKED]) for _ in range(16)]
        self.assertEqual({value_of(end_of(stream).response) for stream in streams}, {"v"})
        self.assertLess(self.figure("status", "VmHWM") - kib, 64 * 1024)

    def test_a_scan_stops_at_its_limit(self):
        self.restart(NO_TABLES, "--scan-bytes-max=8MiB")
        outcome = call(self.channel, "Get", **self.ASKED)
        self.assertEqual((outcome.code, outcome.reason, outcome.metadata.get("limit")),
                         ("FAILED_PRECONDITION", "SCAN_LIMIT_EXCEEDED", str(8 * MIB)))
        self.assertIn("raise --table-memory", outcome.message)
        get(self.channel, "large", "k", partition=1)

    def test_concurrent_gets_share_one_load_which_the_limit_of_scans_does_not_stop(self):
        self.restart(NO_TABLES)
        scan = self.bytes_of_a_scan()
        self.restart(self.ROOM, "--scan-bytes-max=8MiB")
        before, kib = self.bytes_read(), self.figure("status", "VmRSS")
        (self.process / "clear_refs").write_text("5")
        streams = [open_stream(self.channel, "Get", [self.ASKED]) for _ in range(16)]
        self.assertEqual({value_of(end_of(stream).response) for stream in streams}, {"v"})
        self.assertLess(must(self.channel, "Get", **self.ASKED).scanned_bytes, 1024)
        self.assertLess(self.bytes_read() - before, 4 * scan)
        self.assertLess(self.figure("status", "VmHWM") - kib, (128 + 64) * 1024)

    def test_a_load_outlives_its_get(self):
        self.restart(self.ROOM)
        before = self.bytes_read()
        stream = open_stream(self.channel, "Get", [self.ASKED])
        wait_until("the load runs", lambda: self.bytes_read() > before + 2 * MIB, pause=0.001)
        stream.cancel()
        wait_until("the table is whole", lambda: must(
            self.channel, "DescribeNode").key_tables.size_bytes > self.SIZE)

    def test_a_load_that_does_not_fit_stays_within_its_memory_and_is_not_repeated_at_once(self):
        # The first load that fails starts a compaction, whose reads must not be counted.
        self.restart("--table-memory=16MiB")
        self.bytes_of_a_scan()
        wait_until("the log is compacted", lambda: must(
            self.channel, "ListOffsets", topics=[{"topic": "large"}],
        ).topics[0].partitions[0].earliest_offset > 0, pause=0.2)
        self.restart(NO_TABLES)
        scan = self.bytes_of_a_scan()
        self.restart("--table-memory=16MiB")
        (self.process / "clear_refs").write_text("5")
        before, kib = self.bytes_read(), self.figure("status", "VmRSS")
        for _ in range(4):
            self.bytes_of_a_scan()
        # A load fails after 0.18 of a scan.
        self.assertLess(self.bytes_read() - before, 4.4 * scan)
        self.assertLess(self.figure("status", "VmHWM") - kib, (16 + 64) * 1024)


class FullFollowerTest(unittest.TestCase):
    def test_reads_are_forwarded_without_a_wait_for_records(self):
        cluster = self.enterContext(LocalCluster(QUORUMD, new_folder()))
        cluster.start()
        cluster.create_topic("settings", 1, 3, COMPACT)
        cluster.terminate(1)
        cluster.flags = [f"--disk-free-min-bytes={1 << 50}"]
        cluster.start_node(1)
        full, other = (self.enterContext(cluster.channel(node)) for node in (1, 2))
        # The deadline is shorter than a follower's wait for records that it lacks.
        asked = {"topic": "settings", "partition": 0, "timeout": {"seconds": 1}}
        wait_until("an append", lambda: call(
            other, "Append", text_records=[{"key": "k", "value": "v"}], **asked).reason == "OK")
        wait_until("node 1 serves its own copy", lambda: call(
            full, "Get", key="k", stale_ok=True, **asked).reason == "OK")
        self.assertIsNone(value_of(get(full, "settings", "k", stale_ok=True)))

        got = wait_until("a Get", lambda: call(full, "Get", key="k", **asked).response)
        self.assertEqual(value_of(got), "v")
        page = wait_until("a Read", lambda: call(
            full, "Read", earliest=True, linearizable=True, as_text=True, **asked).response)
        self.assertEqual(page.text_records[-1].value, "v")


if __name__ == "__main__":
    case_report.main()
