"""Tests keys with a TTL. Times are only bounded from below, so a busy machine fails no case.

usage: key_leases_test.py QUORUMD QUORUMCTL
"""

import time
from concurrent.futures import ThreadPoolExecutor

import case_report
from gate_support import call, must
from key_case import KIB, LEASES, MIB, KeyCase
from local_cluster import wait_until

SECOND, HOUR = {"seconds": 1}, {"seconds": 3600}
MARKS = [{"name": "quorum.ttl.ms", "value": "1000"}, {"name": "quorum.renewal", "value": ""}]


class LeaseCase(KeyCase):
    def create(self, topic, replicas=2, config=LEASES):
        return super().create(topic, 1, replicas, config)

    def await_absence(self, keys, key):
        def is_absent():
            outcome = keys.call("Get", key=key)
            return outcome.reason == "OK" and not outcome.response.HasField("entry")

        wait_until(f"{key} expires", is_absent, 60, pause=0.1)

    def expiries(self):
        return self.total("quorum_key_expiries_total")


class LeaseTest(LeaseCase):
    def test_a_key_expires_after_its_ttl_for_every_kind_of_reader(self):
        nodes = self.create("expiring")
        watchers = [self.watch(keys) for keys in nodes]
        self.assertEqual([watcher.sync() for watcher in watchers], [{}] * 3)
        sent = time.monotonic()
        stored = nodes[1].put("k", "v", ttl={"seconds": 1, "nanos": 500_000_001})
        self.assertEqual(stored.ttl.ToNanoseconds(), 1_501_000_000)
        stored.value = "v"
        for watcher in watchers:
            put, *rest = watcher.changes()
            (gone,) = rest or watcher.changes()
            self.assertGreater(time.monotonic() - sent, 1.5)
            self.assertEqual((put, gone.key, gone.deleted, gone.expired), (stored, "k", True, True))
        for keys in nodes:
            self.assertEqual((keys.get("k"), keys.map()), (None, {}))
        self.assertEqual(self.ctl("table expiring -o json").stdout, "")
        self.assert_refused(nodes[2].call("Put", key="k", value="v", ttl=SECOND, if_value="v"),
                            "CONDITION_FAILED")

    def test_only_the_last_write_of_a_key_decides_its_expiry(self):
        home, away, _ = self.create("rewritten")
        for key in ("permanent", "longer", "recreated"):
            away.put(key, "v", ttl=SECOND)
        away.put("shorter", "v", ttl=HOUR)
        away.must("Delete", key="recreated")
        away.fill({"permanent": "v", "recreated": "v"})
        away.put("longer", "v", ttl=HOUR)
        # Its deadline is later than all that were replaced.
        away.put("shorter", "v", ttl={"seconds": 2})
        self.await_absence(away, "shorter")
        self.assertEqual({entry.key: entry.HasField("ttl") for entry in home.entries()},
                         {"permanent": False, "longer": True, "recreated": False})

    def test_a_renewal_postpones_the_expiry(self):
        keys = self.create("renewed")[1]
        watcher = self.watch(keys)
        watcher.sync()
        for _ in range(6):
            sent = time.monotonic()
            last = keys.put("k", "v", ttl={"seconds": 2})
            time.sleep(0.5)
        while not any(entry.expired and entry.offset > last.offset for entry in watcher.changes()):
            pass
        self.assertGreater(time.monotonic() - sent, 2)

    def test_watchers_see_every_put_except_a_renewal(self):
        nodes = self.create("hidden")
        watchers = [self.watch(keys) for keys in nodes]
        for watcher in watchers:
            watcher.sync()
        keys, shown = nodes[1], []
        for is_shown, value, fields in [
            (True, "a", {"ttl": HOUR}),
            (False, "a", {"ttl": HOUR}),
            (False, "a", {"ttl": HOUR, "if_value": "a"}),
            (True, "b", {"ttl": HOUR}),
            (True, "b", {"ttl": {"seconds": 3601}}),
            (True, "b", {}),
            (True, "b", {}),
            (True, "b", {"ttl": HOUR}),
            (True, None, {}),
            (True, "b", {"ttl": HOUR}),
            (False, "b", {"ttl": HOUR}),
        ]:
            entry = keys.put("k", value, **fields) if value else keys.must("Delete", key="k").entry
            shown += [entry.version] * is_shown
        shown.append(keys.put("end", "v").version)
        for watcher in watchers:
            seen = []
            while "end" not in watcher.map:
                seen += [entry.version for entry in watcher.changes()]
            self.assertEqual(seen, shown)
        self.assertEqual(keys.must("Get", key="k").entry.version, entry.version)
        self.assertEqual(self.watch(keys).sync(), {"k": "b", "end": "v"})
        records = self.ctl("read hidden:0 --linearizable -o json").stdout.splitlines()
        self.assertEqual(len(records), 12)

    def test_a_watcher_misses_no_return_of_a_key_that_is_renewed_and_deleted_at_once(self):
        nodes = self.create("raced")
        watcher = self.watch(nodes[0])
        watcher.sync()
        with ThreadPoolExecutor(3) as pool:
            for number in range(30):
                nodes[0].put("k", "v", ttl=HOUR)
                calls = [pool.submit(nodes[0].must, "Delete", key="k")]
                calls += [pool.submit(nodes[0].put, "k", "v", ttl=HOUR) for _ in range(2)]
                for each in calls:
                    each.result()
                nodes[0].put("round", str(number))
                while watcher.map.get("round") != str(number):
                    watcher.next()
                self.assertEqual(watcher.map, nodes[0].map())

    def test_more_keys_than_one_batch_expire_once_each(self):
        home = self.create("many")[0]
        home.put("stays", "v", ttl=HOUR)
        watcher = self.watch(home)
        watcher.sync()
        before = self.expiries()
        names = sorted(f"k{number}" for number in range(2500))
        home.fill(dict.fromkeys(names, "v"), ttl=SECOND)
        expired = []
        while len(expired) < len(names):
            expired += [entry.key for entry in watcher.changes() if entry.expired]
        self.assertEqual((sorted(expired), home.map()), (names, {"stays": "v"}))
        wait_until("the expiries are counted", lambda: self.expiries() == before + len(names))

    def test_only_key_service_writes_to_a_topic_with_leases(self):
        for keys in self.create("closed"):
            forged = {"key": "k", "value": "v", "headers": MARKS}
            self.assert_refused(call(keys.channel, "Append", topic="closed", partition=0,
                                     text_records=[forged]), "INVALID_REQUEST", "key.leases")
            topics = [{"topic": "closed",
                       "partitions": [{"partition": 0, "text_records": [forged]}]}]
            for method in ("AppendBatch", "AppendStream"):
                entry = must(keys.channel, method, topics=topics).topics[0].partitions[0]
                self.assertIn("key.leases", entry.refused.message)
            self.assertEqual(keys.map(), {})

    def test_the_headers_of_leases_mean_nothing_in_another_topic(self):
        keys = self.create("ordinary", config={"cleanup.policy": "compact"})[1]
        watcher = self.watch(keys)
        watcher.sync()
        must(keys.channel, "Append", topic="ordinary", partition=0,
             text_records=[{"key": "k", "value": "v", "headers": MARKS}])
        self.assertFalse(watcher.changes()[0].HasField("ttl"))
        self.assert_invalid(keys.call("Put", key="k", value="v", ttl=HOUR), "ttl", "key.leases")

    def test_a_ttl_and_a_leased_record_pass_up_to_their_limits(self):
        keys = self.create("bounds")[1]
        for ttl in ({}, {"nanos": 990_000_000}, {"seconds": -5}, {"seconds": 86400, "nanos": 1},
                    {"seconds": 2**63 - 1}, {"seconds": 5, "nanos": -1}):
            with self.subTest(ttl):
                self.assert_invalid(keys.call("Put", key="k", value="v", ttl=ttl), "ttl", "86400")
        keys.put("k", "v" * (4 * KIB - 1), ttl={"seconds": 86400})
        self.assert_refused(keys.call("Put", key="k", value="v" * 4 * KIB, ttl=HOUR),
                            "RECORD_TOO_LARGE", "4096")
        keys.put("k", "v" * 4 * KIB)

    def test_a_restored_key_expires_one_ttl_later(self):
        home, away, _ = self.create("restored")
        home.put("permanent", "v")
        # On a slow machine the key may expire before the backup, so its TTL grows.
        for seconds in (2, 8, 32):
            home.put("leased", "v", ttl={"seconds": seconds})
            self.ctl(f"backup restored --to=backup-{seconds}")
            if home.get("leased"):
                break
        self.await_absence(home, "leased")
        began = time.monotonic()
        self.ctl(f"restore restored --from=backup-{seconds} --as=copy")
        copy = self.at(away.node, "copy")
        self.await_absence(copy, "leased")
        self.assertGreater(time.monotonic() - began, seconds)
        self.assertEqual(copy.map(), {"permanent": "v"})
        self.refuses("append copy --key=k v", 5, "key.leases")

    def test_a_key_expires_while_its_partition_is_compacted_again_and_again(self):
        home = self.create("busy", config=LEASES | {"segment.bytes": "4096"})[0]
        home.put("k", "v", ttl={"seconds": 4})
        wait_until("k expires", lambda: home.put("noise", "x" * 3000) and home.get("k") is None)
        self.assertIn("image fold", self.ctl("quorum describe busy:0").stdout)


class FailoverTest(LeaseCase):
    def test_the_next_leader_expires_what_is_abandoned_and_keeps_the_rest(self):
        nodes = self.create("killed", replicas=3)
        sent = time.monotonic()
        nodes[0].put("abandoned", "v", ttl={"seconds": 3})
        nodes[0].put("held", "v", ttl=HOUR)
        self.cluster.kill(nodes[0].node)
        self.addCleanup(self.cluster.start)
        self.await_absence(nodes[1], "abandoned")
        self.assertGreater(time.monotonic() - sent, 3)
        nodes[2].put("held", "v", ttl=HOUR, if_value="v")

    def test_a_thawed_leader_does_not_expire_a_key_that_was_renewed_meanwhile(self):
        home, away, other = self.create("frozen", replicas=3)
        epoch = home.put("k", "v", ttl={"seconds": 2}).leader_epoch
        home.get("k")
        with self.cluster.frozen(home.node):
            self.cluster.leader("frozen", 0, epoch)
            renewed = away.put("k", "v", ttl=HOUR)
            away.put("clock", "v", ttl={"seconds": 2})
            self.await_absence(other, "clock")
        wait_until("the thawed node leads", lambda: self.ctl(
            f"elect frozen:0 --to={home.node}", None).returncode == 0)
        home.put("clock", "v", ttl=SECOND)
        self.await_absence(home, "clock")
        self.assertEqual([entry.version for entry in home.entries()], [renewed.version])

    def test_after_a_restart_of_all_nodes_keys_expire_without_any_call_of_key_service(self):
        home = self.create("restarted", replicas=3)[0]
        home.put("held", "v", ttl=HOUR)
        home.put("abandoned", "v", ttl={"seconds": 3})
        self.restart()
        wait_until("the key expires", lambda: "abandoned" not in self.ctl(
            "table restarted -o json-text").stdout, pause=0.5)
        self.assertEqual(self.at(1, "restarted").map(), {"held": "v"})


class LeaseMemoryTest(LeaseCase):
    node_count = 1
    VALUE = "v" * 4000

    def fill_until_refused(self, keys):
        """Returns the refusal, and the bytes of the values before it."""
        for number in range(80):
            outcome = keys.call("Txn", puts=[
                {"key": f"{number}/{index}", "value": self.VALUE, "ttl": HOUR}
                for index in range(64)])
            if outcome.reason != "OK":
                break
        return outcome, number * 64 * len(self.VALUE)

    def test_a_full_partition_or_node_refuses_only_what_grows_in_the_large_topic(self):
        for topic, memory, limit, text in (("partition", "64MiB", 16 * MIB, "more partitions"),
                                           ("node", "4MiB", 2 * MIB, "--table-memory")):
            self.restart(f"--table-memory={memory}")
            (keys,) = self.create(topic)
            outcome, size = self.fill_until_refused(keys)
            self.assert_refused(outcome, "QUOTA_EXCEEDED", text)
            self.assertEqual(outcome.metadata["limit"], str(limit))
            self.assertTrue(0.8 * limit < size < 1.1 * limit, size)
            self.await_metric(1, "quorum_leased_keys", size // len(self.VALUE))
            for fields in ({"key": "new", "value": "v"},
                           {"key": "0/0", "value": self.VALUE + "v", "ttl": HOUR}):
                self.assert_refused(keys.call("Put", **fields), "QUOTA_EXCEEDED")
            keys.put("0/0", self.VALUE, ttl=HOUR)
            keys.put("0/1", "smaller", ttl=SECOND)
            self.await_absence(keys, "0/1")
            self.create(f"beside-{topic}")[0].put("lock", "v", ttl=HOUR, if_absent=True)
            self.ctl(f"delete {topic} --prefix=1/")
            keys.put("new", "v", ttl=HOUR)
            for name in (topic, f"beside-{topic}"):
                self.ctl(f"topic delete {name}")

    def test_leases_go_on_after_a_restart_with_too_little_memory(self):
        self.restart()
        (keys,) = self.create("kept")
        keys.fill({"held": "v", "released": "v"}, ttl=HOUR)
        self.restart("--table-memory=0")
        keys = self.at(1, "kept")
        keys.put("held", "v", ttl=HOUR, if_value="v")
        keys.put("released", "v", ttl=SECOND)
        self.await_absence(keys, "released")
        self.assert_refused(keys.call("Put", key="new", value="v", ttl=HOUR), "QUOTA_EXCEEDED",
                            "--table-memory")
        self.assertIn("--table-memory", self.ctl("doctor", None).stdout)
        self.ctl("topic delete kept")


if __name__ == "__main__":
    case_report.main()
