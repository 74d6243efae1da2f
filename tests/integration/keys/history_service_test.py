"""Tests HistoryService with bare stubs.

usage: history_service_test.py QUORUMD QUORUMCTL
"""

import re
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import case_report
from gate_support import must
from history_case import (
    HOUR,
    KEPT,
    KEPT_LEASES,
    SHORT,
    HistoryCase,
    entries,
    history,
    mark,
    offsets,
    page,
    pages,
    pairs,
    writes,
)
from key_case import KIB, LEASES, MIB, puts
from keyed_calls import COMPACT
from local_cluster import wait_until
from quorumctl_case import QUORUMD

CALLS = 'quorum_call_duration_seconds_count{method="quorum.v1.HistoryService/History",code="OK"}'


class EveryNodeTest(HistoryCase):
    """The nodes are a leader, a follower and one without a replica."""

    def test_each_node_has_every_acknowledged_write_of_a_key_or_prefix(self):
        nodes = self.create("plain")
        home, written = nodes[0], []
        for keys in nodes:
            stored = [home.put(key, str(keys.node)) for key in ("a", "ab", "b")]
            home.must("Delete", key="a")
            written += [*((key, str(keys.node)) for key in ("a", "ab", "b")), ("a", None)]
            self.assertEqual(writes(keys), written)
            self.assertEqual(writes(keys, key="a"), [one for one in written if one[0] == "a"])
            self.assertEqual(writes(keys, prefix="a"), [one for one in written if one[0] != "b"])
            self.assertEqual(writes(keys, key="none"), [])
            answer = page(keys)
            self.assertEqual([entry.version for entry in answer.entries[-4:-1]],
                             [entry.version for entry in stored])
            self.assertTrue(answer.entries[-1].deleted)
            self.assertFalse(answer.HasField("complete_since"))
            wait_until("the calls are counted",
                       lambda keys=keys: self.cluster.metrics(keys.node).get(CALLS, 0) >= 5)

    def test_since_includes_its_millisecond_and_until_does_not(self):
        nodes = self.create("bounds", config=KEPT)
        marks = [mark()]
        for value in "012":
            nodes[0].put("k", value)
            marks.append(mark())
        times = [entry.time.ToMilliseconds() for entry in entries(nodes[0])]
        for before, own, after in zip(marks[:-1], times, marks[1:], strict=True):
            self.assertTrue(before < own < after)
        middle = times[1]
        for keys in nodes:
            for bounds, values in (
                    ({"since": middle}, "12"), ({"since": middle + 1}, "2"),
                    ({"until": middle}, "0"), ({"until": middle + 1}, "01"),
                    ({"since": middle, "until": middle}, ""),
                    ({"since": middle, "until": middle + 1}, "1"),
                    ({"since": 0}, "012"), ({"until": 0}, ""),
                    ({"since": middle + 10**9}, ""), ({"until": middle + 10**9}, "012")):
                self.assertEqual(writes(keys, page_size=1, **bounds),
                                 [("k", value) for value in values], bounds)

    def test_any_node_continues_the_pages_by_partition_and_then_by_age(self):
        nodes = self.create("paged", partitions=3, config=KEPT)
        stored = [nodes[0].put(f"k{number % 8}", str(number)) for number in range(24)]
        self.assertEqual({entry.partition for entry in stored}, {0, 1, 2})
        found = [page(nodes[0], page_size=5)]
        while token := found[-1].next_page_token:
            found.append(page(nodes[len(found) % 3], page_size=5, page_token=token))
        self.assertEqual(max(len(one.entries) for one in found), 5)
        self.assertEqual([(entry.partition, int(entry.value)) for one in found
                          for entry in one.entries],
                         sorted((entry.partition, number) for number, entry in enumerate(stored)))
        self.assertEqual({entry.partition for entry in entries(nodes[1], partition=1)}, {1})
        for number in range(8):
            self.assertEqual([int(entry.value) for entry in entries(nodes[2], key=f"k{number}")],
                             [number, number + 8, number + 16])

    def test_a_token_keeps_its_place_in_a_batch_and_its_end_through_an_election(self):
        home, other, _ = self.create("fixed", replicas=3, config=KEPT)
        home.must("Txn", puts=puts(*"abcde"))
        token = page(home, page_size=2).next_page_token
        home.put("later", "v")
        wait_until("an election",
                   lambda: self.ctl(f"elect fixed:0 --to={other.node}", None).returncode == 0)
        self.assertEqual(writes(home, page_size=2, page_token=token), [(key, "v") for key in "cde"])

    def test_the_history_begins_with_the_first_write_above_the_snapshot(self):
        nodes = self.create("border")
        home, early = nodes[0], mark()
        home.fill({"k1": "gone", "k2": "old", "k3": "old"})
        home.put("k1", "old")
        self.compact_once(home)
        since = mark()
        home.must("Delete", key="k1")
        complete = offsets(home).complete_since.ToMilliseconds()
        self.assertTrue(early < complete <= since)
        kept = [("k2", "old"), ("k3", "old"), ("k1", "old")]
        for keys in nodes:
            wait_until("the node has compacted too",
                       lambda keys=keys: ("k1", "gone") not in pairs(
                           getattr(history(keys).response, "entries", [])))
            self.assertEqual(writes(keys, prefix="k", page_size=1), [*kept, ("k1", None)])
            self.assertEqual(page(keys).complete_since.ToMilliseconds(), complete)
            for bound in (complete, since):
                self.assertEqual(writes(keys, since=bound), [("k1", None)])
                self.assertEqual(writes(keys, prefix="k", until=bound, page_size=2), kept)
            for name in ("since", "until"):
                for bound in (0, early, complete - 1):
                    self.assertEqual(self.assert_compacted(history(keys, **{name: bound})),
                                     complete)


class OneNodeTest(HistoryCase):
    node_count = 1

    def test_the_timestamps_of_writers_select_nothing(self):
        (keys,) = self.create("forged", config=KEPT)
        marks = [mark()]
        for value, chosen in (("future", marks[0] + 10**9), ("past", 1000)):
            must(keys.channel, "Append", topic="forged", partition=0,
                 text_records=[{"key": "k", "value": value, "timestamp_ms": chosen}])
            marks.append(mark())
        self.assertEqual(writes(keys, until=marks[1]), [("k", "future")])
        self.assertEqual(writes(keys, since=marks[1]), [("k", "past")])
        first, second = (entry.time.ToMilliseconds() for entry in entries(keys))
        self.assertTrue(marks[0] < first < marks[1] < second < marks[2])

    def test_a_value_of_the_snapshot_has_its_own_time_which_selects_nothing_either(self):
        (keys,), future = self.create("dated"), mark() + 10**9
        must(keys.channel, "Append", topic="dated", partition=0, text_records=[
            {"key": key, "value": "v" * 100 * KIB, "timestamp_ms": future} for key in ("k1", "k2")])
        self.compact_once(keys)
        now = mark()
        found = entries(keys, prefix="k", until=now)
        self.assertEqual([one.time.ToMilliseconds() for one in found], [future, future])
        self.assertEqual(writes(keys, since=now), [])

    def test_bytes_empty_values_and_keys_only(self):
        (keys,) = self.create("bytes")
        keys.must("Put", binary_key=b"\xff\0", binary_value=b"\xfe")
        keys.put("é", "")
        self.assertEqual(writes(keys), [(b"\xff\0", b"\xfe"), ("é", "")])
        self.assertEqual(writes(keys, key="é", binary=True), [("é".encode(), b"")])
        for asked in ({"binary_key": b"\xff\0"}, {"binary_prefix": b"\xff"}):
            self.assertEqual(writes(keys, **asked), [(b"\xff\0", b"\xfe")])
        bare = entries(keys, keys_only=True)
        self.assertEqual(pairs(bare), [(b"\xff\0", None), ("é", None)])
        self.assertFalse(any(entry.deleted for entry in bare))

    def test_renewals_are_left_out_unless_the_snapshot_has_nothing_else(self):
        (keys,) = self.create("renewed", config=LEASES)
        for _ in range(2):
            keys.put("lock/old", "me", ttl=HOUR)
        self.compact_once(keys)
        for key in ("lock/old", "lock/new") * 3:
            keys.put(key, "me", ttl=HOUR)
        keys.put("lock/brief", "me", ttl={"seconds": 1})
        wait_until("the key expires", lambda: keys.get("lock/brief") is None, pause=0.2)
        found = entries(keys, prefix="lock/")
        self.assertEqual([(one.key, one.ttl.seconds, one.expired) for one in found],
                         [("lock/old", 3600, False), ("lock/new", 3600, False),
                          ("lock/brief", 1, False), ("lock/brief", 0, True)])

    def test_a_page_has_at_most_1000_entries(self):
        (keys,) = self.create("many")
        keys.fill({str(number): "v" for number in range(1001)})
        for size in (0, 1000):
            self.assertEqual([len(one.entries) for one in pages(keys, page_size=size)], [1000, 1])

    def test_a_page_that_a_compaction_has_overtaken_fails(self):
        (keys,) = self.create("overtaken", config=SHORT)
        since = mark()
        for key in "abcabc":
            keys.put(key, "v")
        end = offsets(keys).latest_offset
        requests = [bounds | {"page_token": page(keys, page_size=1, **bounds).next_page_token}
                    for bounds in ({}, {"since": since})]
        self.compact(keys)
        self.await_trim(keys, end)
        for request in requests:
            self.assertGreater(self.assert_compacted(history(keys, **request)), since)

    def test_a_page_inside_a_replaced_snapshot_never_continues_in_the_new_one(self):
        (keys,) = self.create("replaced")
        keys.fill(dict.fromkeys(("k1", "k2", "k3"), "old"))
        self.compact_once(keys)
        keys.must("Delete", key="k2")
        end = offsets(keys).latest_offset
        token = page(keys, prefix="k", page_size=1).next_page_token
        self.ctl("topic alter replaced --config=history.bytes=4096")
        self.compact(keys)
        self.await_trim(keys, end)
        # A restart forgets the old snapshot, which would otherwise stay for a minute.
        self.restart()
        self.assert_compacted(history(self.at(1, "replaced"), prefix="k", page_token=token))

    def test_one_compacted_partition_fails_the_first_page(self):
        (keys,) = self.create("uneven", 2, config=SHORT | {"key.partitioner": "none"})
        since = mark()
        for partition in (0, 0, 1):
            keys.put("k", "v", partition=partition)
        self.compact(keys, 1)
        self.assert_compacted(history(keys, since=since, page_size=1))
        self.assertGreater(page(keys, page_size=1).complete_since.ToMilliseconds(), since)
        self.assertEqual(len(writes(keys, since=since, partition=0)), 2)

    def test_a_restore_ends_the_pages_and_starts_the_history_again(self):
        (keys,) = self.create("saved", config=KEPT)
        keys.fill({"a": "1", "b": "1"})
        early = mark()
        keys.put("a", "2")
        keys.must("Delete", key="b")
        first = page(keys, page_size=1)
        self.ctl("backup saved --to=saved")
        self.ctl("restore saved --from=saved --replace")
        self.await_replacement("saved", first.topic_id)
        for stale in ({"page_token": first.next_page_token}, {"topic_id": first.topic_id}):
            self.assertEqual(history(keys, **stale).reason, "TOPIC_REPLACED")
        since = mark()
        keys.put("a", "3")
        for name in ("since", "until"):
            complete = self.assert_compacted(history(keys, **{name: early}))
            self.assertTrue(early < complete <= since)
        for bound in (complete, since):
            self.assertEqual(writes(keys, since=bound), [("a", "3")])
            state = dict(writes(keys, until=bound))
            self.assertEqual((state["a"], state.get("b")), ("2", None))

    def test_bad_input_is_refused_with_its_field(self):
        (keys,) = self.create("strict")
        keys.fill(dict.fromkeys(("a1", "a2", "b"), "v"))
        own = page(keys, prefix="a", page_size=1).next_page_token
        foreign = ["x", own[:-3], keys.must("List", prefix="a", page_size=1).next_page_token,
                   keys.must("Watch", prefix="a").resume_token]
        for fields, field in [
            ({"since": 2000, "until": 1000}, "until"),
            *(({name: wrong}, name) for name in ("since", "until")
              for wrong in ({"seconds": 2**62}, {"seconds": -2**62}, {"nanos": -1},
                            {"nanos": 10**9})),
            ({"page_size": -1}, "page_size"),
            ({"page_size": 1001}, "page_size"),
            ({"topic": ""}, "topic"),
            *(({"prefix": "a", "page_token": token}, "page_token") for token in foreign),
            *((other | {"page_token": own}, "page_token") for other in (
                {"prefix": "b"}, {"key": "a"}, {"prefix": "a", "since": 1},
                {"prefix": "a", "until": 1})),
        ]:
            with self.subTest(fields):
                self.assert_invalid(history(keys, **fields), field)
        self.assert_invalid(keys.call("List", prefix="a", page_token=own), "page_token")
        self.assert_invalid(history(self.create("unhashed", 2, config=COMPACT)[0], key="k"),
                            "partition")
        for fields, reason in (({"topic": "none"}, "UNKNOWN_TOPIC_OR_PARTITION"),
                               ({"partition": 1}, "UNKNOWN_TOPIC_OR_PARTITION"),
                               ({"cluster_id": "other"}, "INCONSISTENT_CLUSTER_ID")):
            self.assertEqual(history(keys, **fields).reason, reason)
        for policy in ("none", "delete", "snapshot"):
            (other,) = self.create(f"policy-{policy}", config={"cleanup.policy": policy})
            self.assertEqual(history(other).reason, "WRONG_CLEANUP_POLICY")


class LongScanTest(HistoryCase):
    node_count = 1
    flags = ("--shards=1", "--memory-max=64MiB")
    RECORDS, SCANNERS, TTL_SECONDS = 80, 16, 5

    def fill(self, topic):
        (keys,) = self.create(topic)
        for _ in range(self.RECORDS):
            keys.put("large", "v" * 256 * KIB)
        keys.put("last", "v")
        return keys

    def test_a_page_ends_after_1_mib_of_entries_or_16_mib_of_scanning(self):
        keys = self.fill("long")
        first, second = pages(keys, key="last")
        self.assertEqual((pairs(first.entries), pairs(second.entries)), ([], [("last", "v")]))
        self.assertTrue(15 * MIB < first.scanned_bytes < 18 * MIB, first.scanned_bytes)
        found = pages(keys, key="large")
        self.assertLess(max(one.ByteSize() for one in found), 1.5 * MIB)
        self.assertEqual(sum(len(one.entries) for one in found), self.RECORDS)

    def test_a_lock_of_another_topic_outlasts_many_scans(self):
        keys, (live,) = self.fill("scanned"), self.create("live", config=KEPT_LEASES)
        over, ttl = threading.Event(), {"seconds": self.TTL_SECONDS}

        def scan():
            reasons = set()
            while not over.wait(0.05):
                reasons.add(history(keys, key="last").reason)
            return reasons

        pool = self.enterContext(ThreadPoolExecutor(self.SCANNERS))
        self.addCleanup(over.set)
        live.put("lock", "me", ttl=ttl, if_absent=True)
        scanners = [pool.submit(scan) for _ in range(self.SCANNERS)]
        for _ in range(self.TTL_SECONDS + 1):
            time.sleep(1)
            live.put("lock", "me", ttl=ttl, if_value="me")
        over.set()
        self.assertEqual(set().union(*(one.result() for one in scanners)) - {"THROTTLED"}, {"OK"})
        self.await_metric(1, 'quorum_call_memory_bytes{use="records"}', 0)


class RecoveryTest(HistoryCase):
    def recover_node_1(self):
        def recover(node, *words):
            return subprocess.check_output([QUORUMD, "recover", *words, f"--data-dir=data{node}"],
                                           cwd=self.folder, text=True, stderr=subprocess.DEVNULL)

        (self.folder / "inspection").write_text(recover(1, "inspect"))
        lost = " ".join("--lost=" + re.search(r"\w{8}-[-\w]{27}", recover(node, "inspect"))[0]
                        for node in (2, 3))
        plan = self.ctl(f"recover plan inspection {lost} --to=plan").stdout
        recover(1, "apply", "plan", re.search(r"--accept-loss=\d+", plan)[0])
        self.cluster.start_node(1)
        self.cluster.await_ready(1)

    def test_pages_whose_records_a_recovery_has_lost_fail(self):
        self.create("cfg", replicas=3, config=KEPT)[0].fill(dict.fromkeys("abc", "kept"))
        self.assertEqual(self.at(1, "cfg").get("c"), "kept")
        self.cluster.terminate(1)
        self.cluster.leader("cfg", 0)
        keys = self.at(2, "cfg")
        keys.fill(dict.fromkeys("defghijk", "lost"))
        # The first token stands among the records that survive, and only its end is lost.
        tokens = [page(keys, page_size=size).next_page_token for size in (1, 9)]
        for node in (2, 3):
            self.cluster.kill(node)
        self.recover_node_1()
        keys = self.at(1, "cfg")
        # The log first ends below the tokens, and then has other records at their offsets.
        for _ in range(2):
            for token in tokens:
                self.assertEqual(history(keys, page_token=token).reason, "RECORDS_LOST")
            keys.fill({str(number): "new" for number in range(20)})
        self.assertEqual({value for _, value in writes(keys)}, {"kept", "new"})


if __name__ == "__main__":
    case_report.main()
