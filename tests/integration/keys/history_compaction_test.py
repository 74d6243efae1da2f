"""`history.ms` and `history.bytes` end a compaction below the end of the log.

usage: history_compaction_test.py QUORUMD QUORUMCTL
"""

import json
from pathlib import Path

import case_report
from gate_support import call, must
from history_case import (
    FILLER_KEY,
    KEPT,
    SHORT,
    SHORT_BYTES,
    HistoryCase,
    add_filler,
    compact_below,
    history,
    mark,
    offsets,
    text_of,
    writes,
)
from key_case import KEYS, KIB, MIB
from keyed_calls import COMPACT, get, put_if
from local_cluster import wait_until
from stub_member import StubMember

SETTINGS = ("history.ms", "history.bytes")


class SettingsTest(HistoryCase):
    node_count = 1

    def settings(self, topic):
        config = self.json(f"topic describe {topic}")["config"]
        return [config.get(name) for name in SETTINGS]

    def test_create_alter_apply_and_restore_take_both_settings(self):
        self.ctl("topic create cfg --keys --config=history.ms=1d")
        self.assertEqual(self.settings("cfg"), ["86400000", str(256 * MIB)])
        self.ctl("topic alter cfg --config=history.bytes=1MiB")
        self.assertEqual(self.settings("cfg"), ["86400000", str(MIB)])
        config = KEYS | {"history.ms": "1h", "history.bytes": "2MiB"}
        self.ctl("topic apply -", stdin=json.dumps(
            {"topics": [{"name": name, "config": config} for name in ("cfg", "applied")]}))
        self.ctl("backup cfg --to=cfg")
        self.ctl("restore cfg --from=cfg --as=restored")
        self.restart()
        for topic in ("cfg", "applied", "restored"):
            self.assertEqual(self.settings(topic), ["3600000", str(2 * MIB)], topic)

    def test_unset_settings_appear_nowhere(self):
        """Released programs refuse a setting that they do not know."""
        self.assertNotIn("history", self.ctl("topic create never --keys").stderr)
        self.ctl("topic create reset --keys --config=history.ms=1d,history.bytes=1MiB")
        self.ctl("topic alter reset --config=history.ms=0,history.bytes=")
        for topic in ("never", "reset"):
            self.assertEqual(self.settings(topic), [None, None])
            self.assertNotIn("history", self.ctl(f"topic describe {topic}").stdout)
            self.ctl(f"backup {topic} --to={topic}")
            self.assertNotIn(b"history", (self.folder / topic / "manifest").read_bytes())

    def test_a_bad_setting_is_refused_by_its_name(self):
        channel = self.create("compact", config=COMPACT)[0].channel
        self.create("delete", config={"cleanup.policy": "delete"})
        wrong = [("delete", "1000"), *(("compact", text) for text in ("-1", "-2", "x", "9" * 20))]
        for name in SETTINGS:
            for policy, value in wrong:
                config = {"cleanup.policy": policy, name: value}
                for method, topic in (("CreateTopic", "new"), ("AlterTopic", policy)):
                    outcome = call(channel, method, name=topic, config=config)
                    self.assertEqual(outcome.reason, "INVALID_REQUEST", (method, config))
                    self.assertIn(name, outcome.message)

    def test_the_setting_of_kafka_points_to_ours(self):
        self.refuses("topic create kafka --keys --config=min.compaction.lag.ms=1000", 5,
                     "history.ms")


class LimitTest(HistoryCase):
    node_count = 1

    def test_an_idle_topic_is_compacted_once_its_records_are_old_enough(self):
        age_ms = 3000
        (keys,) = self.create("aged", config=KEPT | {"history.ms": str(age_ms)})
        since = mark()
        keys.put("k", "v")
        end = offsets(keys).latest_offset
        add_filler(keys, 16)
        wait_until("a compaction", lambda: offsets(keys).earliest_offset >= end, pause=0.1)
        self.assertGreaterEqual(mark() - since, age_ms)
        self.assert_compacted(history(keys, since=since))

    def test_history_bytes_bounds_the_log_from_both_sides(self):
        (keys,) = self.create("bounded", config=SHORT)
        add_filler(keys, 2 * SHORT_BYTES // KIB)
        since = mark()
        count = SHORT_BYTES * 3 // 4 // (2 * KIB)
        add_filler(keys, 2 * count)
        wait_until("the older writes are compacted", lambda: (
            (found := history(keys).response) and found.ByteSize() < 1.5 * SHORT_BYTES), pause=0.1)
        self.assertEqual(len(writes(keys, since=since)), count)

    def test_a_history_that_its_size_has_cut_is_reported(self):
        def metric(name):
            return self.total(f'quorum_history_{name}_seconds{{topic="cut"}}')

        def notes():
            findings = json.loads(self.ctl("doctor -o json", None).stdout)["findings"]
            return [(one["severity"], one["heading"]) for one in findings
                    if one["partitions"] == ["cut:0"] and "history" in one["summary"]]

        (keys,) = self.create("cut", config=SHORT)
        keys.put("k", "v")
        self.assertEqual(notes(), [])
        self.compact(keys)
        wait_until("the shortfall is exported", lambda: metric("shortfall") > 0, pause=0.2)
        self.assertAlmostEqual(metric("reach") + metric("shortfall"), 86_400, delta=600)
        self.assertEqual(notes(), [("warning", "The history is too short")])
        # The history is still short, but now it grows.
        self.ctl("topic alter cut --config=history.bytes=1GiB")
        wait_until("the shortfall ends", lambda: keys.put("k", "v") and metric("shortfall") == 0,
                   pause=0.2)
        self.assertEqual(notes(), [])

    def test_a_watcher_that_has_missed_1000_writes_needs_a_reset_only_without_history(self):
        topics = [self.create(name, config=config)[0] for name, config in (
            ("with", KEPT), ("without", KEYS | {"segment.bytes": "4096"}))]
        watchers = [self.watch(keys, prefix="k") for keys in topics]
        for keys, watcher in zip(topics, watchers, strict=True):
            watcher.sync()
            watcher.stream.cancel()
            for turn in range(10):
                keys.fill({f"k{number}": str(turn) for number in range(100)})
        self.await_trim(topics[1], 100)
        for keys, watcher in zip(topics, watchers, strict=True):
            self.assertEqual(watcher.resume(keys), keys.map())
        self.assertEqual([watcher.resets for watcher in watchers], [1, 2])

    def test_a_tail_since_the_first_write_above_the_snapshot_gets_no_snapshot(self):
        (keys,) = self.create("tailed", config=SHORT)
        self.compact(keys)
        self.ctl("topic alter tailed --config=history.bytes=1GiB")

        def tail_beside_no_compaction():
            before = offsets(keys)
            since = text_of(before.complete_since.ToMilliseconds())
            rows = self.rows(f"tail tailed --since={since} --until-end")
            return offsets(keys).earliest_offset == before.earliest_offset and (before, rows)

        before, rows = wait_until("the last compaction has ended", tail_beside_no_compaction)
        self.assertGreaterEqual(int(rows[0]["offset"]), before.earliest_offset)

    def test_same_keys_sees_writes_on_both_sides_of_the_limit(self):
        (keys,) = self.create("conditions", config=SHORT)
        place = keys.channel, keys.topic
        put_if(*place, get(*place, "below"), below="first")
        got = get(*place, "below")
        keys.must("Delete", key="below")
        self.compact(keys)
        keys.put("above", "v")
        self.assertEqual([put_if(*place, got, **{key: "mine"}).reason
                          for key in ("below", "above", "untouched")],
                         ["OFFSET_MISMATCH", "OFFSET_MISMATCH", "OK"])

    def test_a_backup_is_right_if_the_snapshot_ends_inside_its_base(self):
        (keys,) = self.create("saved", config=KEPT)
        keys.fill({"below": "old", "above": "old", "after": "old", "kept": "old"})
        keys.must("Delete", key="below")
        end = offsets(keys).latest_offset
        add_filler(keys, 2 * SHORT_BYTES // KIB)
        keys.must("Delete", key="above")
        base_end = offsets(keys).latest_offset
        self.ctl("backup saved --to=saved0")
        self.ctl(f"topic alter saved --config=history.bytes={SHORT_BYTES}")
        wait_until("a compaction", lambda: offsets(keys).earliest_offset >= end)
        self.ctl("topic alter saved --config=history.bytes=1GiB")
        self.assertLess(offsets(keys).earliest_offset, base_end)
        for number in (1, 2):
            keys.put("after", str(number))
            said = self.ctl(f"backup saved --to=saved{number} --base=saved{number - 1}").stdout
            self.assertEqual("from the base" in said, number == 2)
            self.ctl(f"restore saved --from=saved{number} --as=copy{number}")
            self.assertEqual(self.at(1, f"copy{number}").map(), keys.map())


class ReplicasTest(HistoryCase):
    def move_away(self, keys):
        """The only replica moves to a node that must download the snapshot."""
        node = keys.node % 3 + 1
        self.cluster.move(keys.topic, [node])
        wait_until("the new replica leads", lambda: self.cluster.leader(keys.topic, 0)[0] == node)
        return self.at(node, keys.topic)

    def own(self, topic, name):
        member = StubMember(lambda: self.cluster.channel(1), topic, name, rejoin_after=0.1)
        self.addCleanup(member.close)
        return member, wait_until(f"{name} owns the partition", lambda: member.owned.get(0))

    def append_as(self, keys, grant, sequence):
        return call(keys.channel, "Append", topic=keys.topic, partition=0,
                    text_records=[{"key": "decision", "value": str(sequence)}],
                    producer={"producer_id": grant.producer_id, "base_sequence": sequence,
                              "producer_epoch": grant.producer_epoch})

    def test_a_new_replica_has_the_history_and_the_grants_on_both_sides_of_the_limit(self):
        keys = self.create("owned", replicas=1, config=SHORT)[0]
        member, below = self.own("owned", "first")
        end = self.append_as(keys, below, 0).response.base_offset + 1
        compact_below(keys, end)
        self.await_trim(keys, end)
        since = mark()
        keys = self.move_away(keys)
        self.assertTrue(self.append_as(keys, below, 0).response.duplicate)
        self.assertEqual(self.append_as(keys, below, 1).reason, "OK")

        member.close()
        _, above = self.own("owned", "second")
        self.assertGreater(above.token, below.token)
        start = offsets(keys).earliest_offset
        add_filler(keys, SHORT_BYTES // KIB // 2)
        wait_until("another compaction", lambda: offsets(keys).earliest_offset > start)
        keys = self.move_away(keys)
        self.assertLess(offsets(keys).earliest_offset, above.token)
        self.assertEqual(self.append_as(keys, below, 2).reason, "PRODUCER_FENCED")
        self.assertEqual(self.append_as(keys, above, 0).reason, "OK")
        self.assertEqual(writes(keys, key="decision", since=since),
                         [("decision", "1"), ("decision", "0")])


class LargeTableTest(HistoryCase):
    node_count = 1
    flags = ("--table-memory=1MiB",)

    def test_the_history_is_given_up_only_if_the_table_then_fits(self):
        (keys,), (plain,) = self.create("kept", config=KEPT), self.create("plain")
        since = mark()
        large = {f"k{number}": "v" * 10 * KIB for number in range(200)}
        for one in (keys, plain):
            one.fill(large)
            self.assertEqual(one.call("List").reason, "QUOTA_EXCEEDED")
        # The topic without history shows when the compactions would have run.
        for _ in range(2):
            for one in (keys, plain):
                one.put(FILLER_KEY, "v")
                one.call("List")
            end = must(plain.channel, "Append", topic="plain", partition=0,
                       records=[{"key": b"none"}]).base_offset
            wait_until("a compaction", lambda end=end: plain.call("List")
                       and offsets(plain).earliest_offset > end, pause=0.5)
        self.assertEqual((len(writes(keys, key="k0", since=since)), self.losses("table")), (1, 0))

        keys.fill(dict.fromkeys(large, "small"))
        wait_until("List works", lambda: keys.call("List").code == "OK", pause=0.5)
        self.assert_compacted(history(keys, since=since))
        wait_until("the loss is counted", lambda: self.losses("table"), pause=0.2)
        self.assertRegex(Path(self.cluster.log(1)).read_text(), r"(?m)^W.*kept.*history")


if __name__ == "__main__":
    case_report.main()
