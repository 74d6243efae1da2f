"""Tests the memory of key tables, and KeyService at the limits of a node.

usage: key_tables_test.py QUORUMD QUORUMCTL
"""

from concurrent.futures import ThreadPoolExecutor

import case_report
import grpc
from gate_support import end_of, must
from key_case import KIB, MIB, KeyCase, Keys
from local_cluster import wait_until


class TableCase(KeyCase):
    node_count = 1

    def fill(self, topic, kib):
        (keys,) = self.create(topic)
        keys.fill({f"k{number}": "v" * 10 * KIB for number in range(kib // 10)})
        return keys

    def limit(self, size):
        """The cases count tables, so those of earlier cases must stay cold."""
        self.restart(f"--table-memory={size}", "--warm-tables=false")


class TableMemoryTest(TableCase):
    def metric(self, name):
        return self.cluster.metric(1, name)

    def doctor(self):
        return self.ctl("doctor", None).stdout

    def assert_works_without_a_table(self, keys):
        self.assertEqual((keys.get("k1"), keys.get("none")), ("v" * 10 * KIB, None))
        for outcome in (keys.call("List", page_size=1),
                        keys.call("Put", key="new", value="v", if_absent=True)):
            self.assertEqual(outcome.reason, "QUOTA_EXCEEDED", outcome)
            self.assertIn("--table-memory", outcome.message)
        self.assert_refused(outcome, "QUOTA_EXCEEDED")
        watcher = self.watch(keys, key="k2")
        self.assertEqual(list(watcher.sync()), ["k2"])
        keys.must("Delete", key="k2")
        self.assertTrue(watcher.changes()[0].deleted)
        keys.put("k2", "back")
        self.assertEqual(keys.get("k2"), "back")

    def test_only_reads_load_a_table_and_later_ones_scan_only_new_records(self):
        self.limit("1MiB")
        keys = self.fill("warm", 500)
        self.assertEqual([self.metric(f"quorum_key_{name}") for name in (
            "tables", "table_bytes", "table_limit_bytes", "tables_too_large")], [0, 0, MIB, 0])
        asked = {"topic": "warm", "partition": 0, "key": "none"}
        self.assertGreater(must(keys.channel, "Get", **asked).scanned_bytes, 500 * KIB)
        keys.put("k0", "w" * 10 * KIB)
        self.assertTrue(10 * KIB < must(keys.channel, "Get", **asked).scanned_bytes < 12 * KIB)
        self.assertLess(keys.must("List", prefix="none").scanned_bytes, KIB)
        self.await_metric(1, "quorum_key_tables", 1)
        size = must(keys.channel, "DescribeNode").key_tables.size_bytes
        self.assertTrue(500 * KIB < size < 600 * KIB, size)
        self.await_metric(1, "quorum_key_table_bytes", size)
        self.assertNotIn("--table-memory", self.doctor())

        keys.fill({f"more{number}": "v" * 10 * KIB for number in range(35)})
        keys.get("k0")
        self.assertIn("and --table-memory is 1", self.doctor())
        self.ctl("delete warm --all")
        keys.get("k0")
        self.assertLess(must(keys.channel, "DescribeNode").key_tables.size_bytes, 10 * KIB)
        self.ctl("topic delete warm")
        self.await_metric(1, "quorum_key_tables", 0)

    def test_a_table_that_does_not_fit_leaves_get_put_and_watch_and_other_topics(self):
        self.limit("1MiB")
        small, large = self.fill("small", 100), self.fill("large", 2000)
        small.get("k0")
        self.assertEqual(large.call("List").reason, "QUOTA_EXCEEDED")
        self.await_metric(1, "quorum_key_tables_too_large", 1)
        self.assertLessEqual(self.metric("quorum_key_table_bytes"), MIB)
        self.assertIn("do not fit its --table-memory", self.doctor())
        # Its deletion causes a compaction, which ends those reports until the next load fails.
        self.assert_works_without_a_table(large)
        self.assertEqual(len(small.map()), 10)

    def test_a_table_that_shrinks_without_a_tombstone_is_served_again(self):
        self.limit("1MiB")
        for topic, refused_before in (("shrunk-unseen", False), ("shrunk-later", True)):
            (keys,) = self.create(topic, config={"cleanup.policy": "compact"})
            done = {f"job/{number}": "done" for number in range(300)}
            keys.fill(dict.fromkeys(done, "v" * 10 * KIB))
            if refused_before:
                self.assertEqual(keys.call("List").reason, "QUOTA_EXCEEDED")
            keys.fill(done)
            wait_until("List works", lambda keys=keys: keys.call("List").code == "OK", pause=0.5)
            self.assertEqual(keys.map(), done)

    def test_a_limit_of_zero_disables_tables(self):
        self.limit("0")
        self.assert_works_without_a_table(self.fill("disabled", 30))
        self.assertEqual(self.metric("quorum_key_tables"), 0)
        self.assertNotIn("--table-memory", self.doctor())

    def test_a_small_table_displaces_a_much_larger_one(self):
        self.limit("1MiB")
        first, second = self.fill("first", 900), self.fill("second", 200)
        self.assertEqual([len(keys.map(keys_only=True)) for keys in (first, second)], [90, 20])
        self.await_metric(1, "quorum_key_tables", 1)
        self.assertEqual(first.get("k1"), "v" * 10 * KIB)


class StalledWatcherTest(KeyCase):
    node_count = 1
    flags = ("--memory-max=64MiB",)
    HELD = 'quorum_call_memory_bytes{use="records"}'
    # A quarter of the readers' quarter.
    TOPIC_SHARE = 4 * MIB

    def test_a_stalled_watch_is_ended_frees_its_memory_and_can_be_resumed(self):
        (keys,), (other,) = self.create("stalled"), self.create("other")
        # Otherwise the client's window would grow, and take all entries.
        channel = self.enterContext(grpc.insecure_channel(self.cluster.addresses[1],
                                                          [("grpc.http2.bdp_probe", 0)]))
        # Watchers of the same keys would share their entries.
        watchers = [self.watch(Keys(channel, "stalled", 1), prefix=name) for name in "abcdef"]
        for watcher in watchers:
            watcher.sync()
        value = "v" * 900 * KIB
        for key in (name + digit for digit in "012" for name in "abcdef"):
            keys.put(key, value)
        other.put("k", value)
        self.assertTrue(other.map() == {"k": value})
        wait_until("a watch is ended", lambda: self.total("quorum_stalled_watches_total"), pause=1)
        wait_until("memory returns", lambda: self.total(self.HELD) < self.TOPIC_SHARE, pause=1)

        def catch_up(watcher):
            try:
                while len(watcher.map) < 3:
                    watcher.next()
            except grpc.RpcError as error:
                watcher.resume(keys)
                return error.code().name
            return None

        with ThreadPoolExecutor(len(watchers)) as pool:
            codes = [code for code in pool.map(catch_up, watchers) if code]
        self.assertEqual(len(codes), self.total("quorum_stalled_watches_total"))
        self.assertLessEqual(set(codes), {"CANCELLED", "UNAVAILABLE"})
        for watcher in watchers:
            self.assertTrue(list(watcher.map.values()) == [value] * 3)
            watcher.stream.cancel()
        self.await_metric(1, self.HELD, 0)


class ManyPartitionsTest(KeyCase):
    node_count = 1

    def test_list_and_watch_span_at_most_256_partitions(self):
        for count in (256, 257):
            self.ctl(f"topic create p{count} --keys --partitions={count} --replicas=1 --timeout=1m")
        spanned, beyond = self.at(1, "p256"), self.at(1, "p257")
        values = {f"k{number}": "v" for number in range(20)}
        for key, value in values.items():
            spanned.put(key, value)
        watcher = self.watch(spanned)
        self.assertEqual((spanned.map(), watcher.sync()), (values, values))
        self.assertEqual((watcher.resume(spanned), watcher.resets), (values, 1))
        partition = beyond.put("k", "v").partition
        for method in ("List", "Watch"):
            self.assert_invalid(beyond.call(method), "partition", "256")
        self.assertEqual(beyond.map(partition=partition), {"k": "v"})
        for asked in ({"key": "k"}, {"partition": partition}):
            self.assertEqual(self.watch(beyond, **asked).sync(), {"k": "v"})


class NoMajorityTest(KeyCase):
    node_count = 2

    def test_a_lone_node_answers_only_stale_reads_and_ends_its_watches(self):
        home, away = self.create("alone")
        home.put("k", "v")
        watcher = self.watch(home)
        watcher.sync()
        self.cluster.kill(away.node)
        brief = {"timeout": {"seconds": 1}}
        # The condition is false here, but another leader might have deleted the key.
        write = home.call("Put", key="k", value="w", if_absent=True, **brief)
        self.assertEqual(write.metadata.get("outcome"), "refused", write)
        for outcome in (write, home.call("Get", key="k", **brief), home.call("List", **brief)):
            self.assertIn(outcome.reason, ("LEADER_NOT_AVAILABLE", "REQUEST_TIMED_OUT"))
        self.assertEqual((home.get("k", stale_ok=True), home.map(stale_ok=True)), ("v", {"k": "v"}))
        self.assertEqual(end_of(watcher.stream).code, "UNAVAILABLE")


if __name__ == "__main__":
    case_report.main()
