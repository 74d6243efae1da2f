"""Tests `quorumctl undo`.

usage: quorumctl_undo_test.py QUORUMD QUORUMCTL LIBCLOCK_BACK
"""

import json
import os
import re
import sys
import threading
from contextlib import contextmanager

import case_report
from history_case import (
    DAY,
    HOUR,
    KEPT,
    KEPT_LEASES,
    SHORT,
    HistoryCase,
    mark,
    ms_of,
    text_of,
    writes,
)
from key_case import KIB, MIB
from keyed_calls import COMPACT, put
from local_cluster import WAIT_SECONDS, preloading, wait_until
from tcp_proxy import Proxy

CLOCK_BACK = os.path.abspath(sys.argv[3])
# Of all requests of an undo, only its writes contain this value.
OLD = "the old value"


def counts(row):
    return {name: int(row[name]) for name in ("restored", "deleted", "unchanged", "kept")
            if int(row[name])}


def from_now_on():
    return f"--since={text_of(mark())} --until=now"


class UndoCase(HistoryCase):
    node_count = 1

    def undo(self, words, code=0):
        """Returns the counts that are not 0, and the reason for each kept key."""
        lines = self.ctl(f"undo {words} -o json-text", code).stdout.splitlines()
        *rows, last = map(json.loads, lines)
        return counts(last), {row["keyText"]: row["reason"] for row in rows
                              if row["action"] == "keep"}

    @contextmanager
    def held_undo(self, words, writes_before=0):
        """Yields an undo that has read everything. About so many of its writes have reached the
        node, and the others wait until the block ends."""
        held, released, sent = threading.Event(), threading.Event(), bytearray()

        def watch(_, data):
            sent.extend(data)
            if sent.count(OLD.encode()) > writes_before:
                held.set()
                released.wait()

        proxy = Proxy(lambda _: self.cluster.addresses[1])
        self.addCleanup(proxy.close)
        self.addCleanup(released.set)
        proxy.watch = watch
        process = self.spawn(f"undo {words} -o json-text --direct --bootstrap={proxy.address} "
                             f"--timeout={WAIT_SECONDS}s")
        wait_until("the undo writes", lambda: held.is_set() or process.poll() is not None)
        if not held.is_set():
            self.fail(process.stderr.read())
        yield process
        if process.poll() is not None:
            proxy.mute()
        released.set()


class UndoTest(UndoCase):
    flags = ("--record-bytes-max=3MiB",)

    def test_each_kind_of_change_is_undone_and_so_is_the_undo(self):
        (keys,) = self.create("cfg", config=KEPT)
        old = dict.fromkeys(("web/changed", "web/deleted", "web/same", "web/untouched"), "old")
        keys.fill(old)
        version = keys.must("Get", key="web/changed").entry.version
        words = f"cfg --prefix=web/ {from_now_on()}"
        keys.fill(dict.fromkeys(("web/changed", "web/same", "web/new", "web/brief", "db"), "bad"))
        keys.fill({"web/changed": "worse", "web/same": "old"})
        keys.must("Txn", deletes=[{"key": "web/deleted"}, {"key": "web/brief"}])
        bad, log = keys.map(), writes(keys)

        *changes, last = self.ctl(f"undo {words} --dry-run").stdout.splitlines()
        self.assertCountEqual([" ".join(line.split()) for line in changes],
                              ["put web/changed old", "put web/deleted old", "delete web/new"])
        self.assertIn("restored 2, deleted 1, unchanged 2, kept 0", last)
        self.assertEqual(writes(keys), log)

        second = from_now_on()
        self.assertEqual(self.undo(words), ({"restored": 2, "deleted": 1, "unchanged": 2}, {}))
        self.assertEqual(keys.map(), old | {"db": "bad"})
        self.assertEqual(self.undo(words), ({"unchanged": 5}, {}))
        self.assertEqual(writes(keys)[:-3], log)
        self.assert_refused(keys.call("Put", key="web/changed", value="v", if_version=version),
                            "CONDITION_FAILED")
        self.undo(f"cfg --prefix=web/ {second}")
        self.assertEqual(keys.map(), bad)

    def test_a_full_tenant_keeps_no_other_from_being_restored(self):
        (keys,) = self.create("tenants", config=KEPT | {"key.partitioner": "prefix"})
        keys.fill({"full/k": "v" * 9000, "small/k": "old"})
        self.ctl("topic alter tenants --config=tenant.bytes=4096")
        times = from_now_on()
        keys.must("Txn", deletes=[{"key": "full/k"}, {"key": "small/k"}])
        mark()
        self.assertEqual(self.undo(f"tenants --all {times}", 1)[1], {"full/k": "tenant-full"})
        self.assertEqual(keys.map(), {"small/k": "old"})

    def test_a_state_that_fitted_the_limit_returns_whole(self):
        (keys,) = self.create("renamed", config=KEPT | {"key.partitioner": "prefix",
                                                       "tenant.bytes": str(128 * KIB)})
        # The bad deploy shrinks the large value, and replaces the others with keys that sort later.
        old = {f"acme/db{number}": "v" * 1000 for number in range(100)}
        keys.fill(old | {"acme/a-status": "small"})
        old["acme/a-status"] = "v" * 100 * KIB
        keys.put("acme/a-status", old["acme/a-status"])
        times = from_now_on()
        self.ctl("delete renamed --prefix=acme/db")
        keys.put("acme/a-status", "small")
        keys.fill({f"acme/v2-db{number}": "v" * 1000 for number in range(100)})
        mark()
        self.assertEqual(self.undo(f"renamed --all {times}"),
                         ({"restored": 101, "deleted": 100}, {}))
        self.assertTrue(keys.map() == old)

    def test_keep_new_deletes_no_key_and_neither_does_its_reverse(self):
        (keys,) = self.create("objects", config=KEPT)
        keys.fill({"changed": "old", "deleted": "old"})
        words = f"objects --all {from_now_on()} --keep-new"
        keys.fill(dict.fromkeys(("changed", "new", "brief"), "bad"))
        keys.must("Txn", deletes=[{"key": "deleted"}, {"key": "brief"}])
        mark()
        self.assertEqual(self.undo(f"{words} --dry-run"),
                         ({"restored": 2, "unchanged": 1, "kept": 1}, {"new": "new"}))
        reverse = re.search(r"to reverse this undo: quorumctl (.*)",
                            self.ctl(f"undo {words}").stderr)
        self.assertEqual(keys.map(), {"changed": "old", "deleted": "old", "new": "bad"})
        self.ctl(reverse[1])
        self.assertEqual(keys.map(), {"changed": "bad", "deleted": "old", "new": "bad"})

    def test_the_advice_names_an_erasure_deadline_that_has_ended_the_history(self):
        (keys,) = self.create("erased", config=KEPT | {"max.compaction.lag.ms": "1000"})
        times = from_now_on()
        keys.put("k", "v")
        keys.must("Delete", key="k")
        wait_until("the deadline ends the history",
                   lambda: self.ctl(f"history erased {times}", None).returncode == 1, pause=0.3)
        for line in (f"history erased {times}", f"undo erased --all {times}"):
            said = self.ctl(line, 1).stderr
            self.assertIn("max.compaction.lag.ms=1000 caps the history", said)
            self.assertIn("raise max.compaction.lag.ms with", said)

    def test_a_key_is_no_prefix_and_the_printed_times_select_one_write(self):
        (keys,) = self.create("single", config=KEPT)
        for value in ("old", "bad"):
            keys.fill({"k": value, "k2": value})
            mark()
        since = self.rows("history single k")[-1]["time"]
        self.assertEqual(self.undo(f"single k --since={since} --until=now"), ({"restored": 1}, {}))
        self.assertEqual(keys.map(), {"k": "old", "k2": "bad"})

    def test_writes_from_until_on_stay(self):
        (keys,) = self.create("later", config=KEPT)
        names = ("k/undone", "k/fixed", "k/confirmed", "k/deleted")
        keys.fill(dict.fromkeys((*names, "k/other"), "old"))
        since = text_of(mark())
        keys.fill(dict.fromkeys(names, "bad"))
        mark()
        later = {"k/fixed": "good", "k/confirmed": "bad", "k/other": "good", "k/new": "good"}
        keys.fill(later)
        keys.must("Delete", key="k/deleted")
        until = self.rows("history later k/fixed")[-1]["time"]
        _, kept = self.undo(f"later --prefix=k/ --since={since} --until={until}")
        self.assertEqual(kept, dict.fromkeys((*later, "k/deleted"), "later-write"))
        self.assertEqual(keys.map(), later | {"k/undone": "old"})

    def test_writes_between_its_reads_and_its_own_writes_stay(self):
        (keys,) = self.create("raced", config=KEPT)
        old = {f"k{number:03}": OLD for number in range(300) if number % 3}
        keys.fill(old)
        times = from_now_on()
        # Of each three keys, one is created, one is overwritten, and one is deleted.
        # With a longer value, OLD travels with the deletions, so even the first write is held.
        bad = "bad" * len(OLD)
        keys.fill({f"k{number:03}": bad for number in range(300)})
        keys.must("Txn", deletes=[{"key": f"k{number:03}"} for number in range(2, 300, 3)])
        later = {f"k{number:03}": ("good", bad)[number % 2] for number in range(0, 300, 7)}
        with self.held_undo(f"raced --prefix=k {times}") as process:
            keys.fill(later)
            keys.must("Delete", key="k001")
        out, said = process.communicate(timeout=WAIT_SECONDS)
        self.assertEqual(process.returncode, 0, said)
        *kept, last = map(json.loads, out.splitlines())
        del old["k001"]
        self.assertEqual(keys.map(), old | later)
        self.assertCountEqual([row["keyText"] for row in kept], [*later, "k001"])
        self.assertEqual((counts(last)["kept"], sum(counts(last).values())), (len(kept), 300))

    def test_a_killed_undo_of_all_keys_is_repeated_with_its_printed_times(self):
        """The overwrite is many times history.bytes, so only the snapshot's size protects it."""
        (keys,) = self.create("large")
        old = {f"k{number}": f"{OLD} {number:200}" for number in range(3000)}
        keys.fill(old)
        self.compact_once(keys)
        self.ctl("topic alter large --config=history.bytes=4096")
        times = from_now_on()
        keys.fill(dict.fromkeys(old, "b" * 214))
        with self.held_undo(f"large --prefix=k {times}", len(old) // 2) as process:
            wait_until("some keys are back", lambda: keys.map().items() & old.items(), pause=0.2)
            process.kill()
            said = process.communicate()[1]
        pending = max(key for key, value in keys.map(prefix="k").items() if value != old[key])
        keys.put(pending, "later")
        printed = re.search(r"--since=\S+Z --until=\S+Z", said)[0]
        counted, kept = self.undo(f"large --prefix=k {printed}")
        self.assertEqual((set(counted), sum(counted.values()), kept),
                         ({"restored", "unchanged", "kept"}, len(old), {pending: "later-write"}))
        self.assertTrue(keys.map(prefix="k") == old | {pending: "later"})

    def test_nothing_is_written_into_a_topic_that_was_replaced_meanwhile(self):
        (keys,) = self.create("replaced", config=KEPT)
        self.ctl("backup replaced --to=empty")
        keys.put("k", OLD)
        times = from_now_on()
        topic_id = keys.must("Delete", key="k").topic_id
        with self.held_undo(f"replaced k {times}") as process:
            self.ctl("restore replaced --from=empty --replace")
            self.await_replacement("replaced", topic_id)
        process.communicate(timeout=WAIT_SECONDS)
        self.assertNotEqual(process.returncode, 0)
        self.assertEqual(keys.map(), {})

    def test_no_lock_returns_and_none_is_taken_away(self):
        (keys,) = self.create("live", config=KEPT_LEASES)
        keys.fill(dict.fromkeys(("k/released", "k/passed", "k/permanent", "k/held"), "a"), ttl=HOUR)
        keys.fill({"k/plain": "a", "k/leased": "a"})
        times = from_now_on()
        keys.must("Txn", deletes=[{"key": "k/released"}, {"key": "k/plain"}])
        keys.fill({"k/passed": "b", "k/taken": "b", "k/leased": "b", "k/held": "a"}, ttl=HOUR)
        keys.put("k/permanent", "b")
        before = keys.map()
        kept = ("k/released", "k/passed", "k/permanent", "k/taken", "k/leased")
        self.assertEqual(self.undo(f"live --prefix=k/ {times}"),
                         ({"restored": 1, "kept": 5}, dict.fromkeys(kept, "ttl")))
        self.assertEqual(keys.map(), before | {"k/plain": "a"})

    def test_each_key_returns_to_its_partition(self):
        for topic, config in (("hashed", KEPT), ("unhashed", COMPACT | DAY)):
            (keys,) = self.create(topic, 3, config=config)
            self.ctl(f"append {topic} -K=", stdin="".join(f"k{n}={n}\n" for n in range(300)))
            for partition in range(3) if topic == "unhashed" else ():
                keys.put("k-shared", str(partition), partition=partition)
            before = [keys.map(partition=partition) for partition in range(3)]
            times = from_now_on()
            self.ctl(f"delete {topic} --all")
            for target, wanted in ((f"{topic}:1", [{}, before[1], {}]), (topic, before)):
                self.undo(f"{target} --all {times}")
                self.assertEqual([keys.map(partition=partition) for partition in range(3)], wanted)

    def test_every_key_and_value_that_put_takes_returns(self):
        (keys,) = self.create("odd", config=KEPT)
        values = {b"k\xff\0\n": bytes(range(256)), b"k empty": b"", b"k": b"\1" * (MIB - 1)}
        values |= {b"k%04095d" % number: b"v" * 20 * KIB for number in range(70)}
        for key, value in values.items():
            keys.must("Put", binary_key=key, binary_value=value)
        times = from_now_on()
        self.ctl("delete odd --all")
        keys.put("k new and empty", "")
        self.assertEqual(len(self.rows(f"undo odd --prefix=k {times} --dry-run", "json")),
                         len(values) + 2)
        self.undo(f"odd --prefix=k {times}")
        self.assertTrue(keys.map(binary=True) == values)

    def test_a_record_that_only_append_takes_does_not_stop_the_others(self):
        (keys,) = self.create("appended", config=KEPT)
        long, place = "k" * 5000, (keys.channel, keys.topic)
        put(*place, **{"": "old", long: "old", "large": "v" * 2 * MIB, "z": "old"})
        times = from_now_on()
        put(*place, **{"": None, long: None, "large": None, "z": None, f"{long}new": "bad"})
        _, kept = self.undo(f"appended --all {times}", 1)
        self.assertEqual(kept, {"": "key-size", long: "key-size", "large": "value-size"})
        self.assertEqual(keys.map(), {"z": "old"})

    def test_kept_keys_of_the_period_come_first(self):
        (keys,) = self.create("listed", config=KEPT)
        keys.fill({"undone": "old", "z-damaged": "old"})
        since = text_of(mark())
        keys.fill({"undone": "bad", "z-damaged": "bad"})
        words = f"undo listed --all --since={since} --until={text_of(mark())}"
        keys.fill({"other": "later", "z-damaged": "later"})
        done = self.ctl(f"{words} --dry-run")
        self.assertEqual(done.stdout.split()[:3], ["keep", "z-damaged", "later-write"])
        self.assertIn("may still be damaged, and are listed first: 1", done.stderr)
        self.assertNotIn("--also-repeated", done.stderr)
        self.assertEqual({row["keyText"]: row.get("inPeriod") for row in self.rows(words)[:-1]},
                         {"z-damaged": True, "other": None})

    def test_an_until_that_was_copied_from_the_last_write_is_corrected(self):
        (keys,) = self.create("copied", config=KEPT)
        keys.put("k", "old")
        mark()
        keys.must("Delete", key="k")
        time = self.rows("history copied k")[-1]["time"]
        mark()
        said = self.ctl(f"undo copied k --since={time} --until={time}").stderr
        self.assertEqual(keys.map(), {})
        self.undo("copied k " + re.search(r"repeat the command with (.*)", said)[1])
        self.assertEqual(keys.map(), {"k": "old"})

    def test_an_undo_that_began_too_late_is_finished(self):
        (keys,) = self.create("late", config=KEPT)
        names = ("repeated", "deleted", "fixed", "fixed and repeated")
        keys.fill(dict.fromkeys(names, "old"))
        since = text_of(mark())
        keys.fill(dict.fromkeys(names, "bad"))
        keys.must("Delete", key="deleted")
        too_late = text_of(mark())
        keys.fill(dict.fromkeys(names, "worse"))
        until = f"--until={text_of(mark())}"
        self.undo(f"late --all --since={too_late} {until}")
        keys.fill({"fixed": "good", "fixed and repeated": "good", "new": "bad"})
        keys.put("fixed and repeated", "bad")
        said = self.ctl(f"undo late --all --since={since} {until}").stderr
        self.undo("late --all " + re.search(r"repeat the command with (.*)", said)[1])
        self.assertEqual(keys.map(), {"repeated": "old", "deleted": "old", "fixed": "good",
                                      "fixed and repeated": "bad", "new": "bad"})

    def test_the_printed_command_reverses_the_undo_and_nothing_else(self):
        (keys,) = self.create("reversed", 3, config=KEPT)
        self.ctl("append reversed -K=", stdin="".join(f"k{n}=old\n" for n in range(20)))
        times = from_now_on()
        self.ctl("append reversed -K=", stdin="".join(f"k{n}=bad\n" for n in range(30)))
        mark()
        bad = keys.map()
        last = self.ctl(f"undo reversed --prefix=k {times}").stderr.splitlines()[-1]
        mark()
        keys.put("k-later", "good")
        self.ctl(last.removeprefix("to reverse this undo: quorumctl "))
        self.assertEqual(keys.map(), bad | {"k-later": "good"})

    def test_a_time_before_the_topic_gets_a_warning(self):
        before = text_of(mark())
        (keys,) = self.create("young", config=KEPT)
        keys.put("other", "v")
        after = text_of(mark())
        keys.put("k", "v")
        for words in ("list young k --at", "get young k --at",
                      "undo young k --dry-run --until=now --since"):
            self.assertIn("before the creation", self.ctl(f"{words}={before}", None).stderr)
            self.assertNotIn("warning", self.ctl(f"{words}={after}", None).stderr)

    def test_no_partition_is_written_if_one_lacks_the_history(self):
        (keys,) = self.create("uneven", 2, config=SHORT | {"key.partitioner": "none"})
        times = from_now_on()
        for partition in (0, 1):
            keys.put(f"k{partition}", "bad", partition=partition)
        self.compact(keys, 1)
        self.refuses(f"undo uneven --prefix=k {times}", 1, "HISTORY_COMPACTED")
        said = self.ctl(f"undo uneven --prefix=k {times}", 1).stderr
        self.assertNotIn("later", said)
        self.assertIn("raise history.ms or history.bytes", said)
        self.assertEqual(keys.map(prefix="k"), {"k0": "bad", "k1": "bad"})

    def test_a_mistake_changes_nothing_and_says_what_is_wrong(self):
        (keys,) = self.create("strict", config=KEPT)
        keys.put("k", "v")
        future, times = text_of(mark() + 3_600_000), "--since=1h --until=now"
        for words, code, reason in [
            ("strict k --since=1h", 2, "--until"),
            ("strict k --until=now", 2, "--since"),
            ("strict k --since=soon --until=now", 2, "--since"),
            ("strict k --since=1h --until=2h", 2, "--until"),
            (f"strict k --since={future} --until={future}", 2, "--since"),
            (f"strict {times}", 2, "--all"),
            (f"strict {times} --prefix=", 2, "--all"),
            (f"strict k --all {times}", 2, "--all"),
            (f"nowhere k {times}", 3, "nowhere"),
        ]:
            self.refuses(f"undo {words}", code, reason)
        self.assertEqual(writes(keys), [("k", "v")])


class WrongClockTest(UndoCase):
    @staticmethod
    def slow_by(seconds):
        return preloading(CLOCK_BACK, QUORUM_TEST_CLOCK_BACK_SECONDS=seconds)

    def mistake(self, topic):
        """Returns the keys, and the times of the good and of the bad write."""
        (keys,) = self.create(topic, config=KEPT)
        for value in ("good", "bad"):
            keys.put("k", value)
            mark()
        return keys, *(row["time"] for row in self.rows(f"history {topic} k"))

    def test_a_slow_machine_takes_the_times_of_the_history(self):
        keys, good, bad = self.mistake("slow")
        slow = self.slow_by(7200)
        self.assertEqual(self.ctl(f"get slow k --at={good}", **slow).stdout, "good\n")
        self.assertIn("bad", self.ctl(f"history slow k --since={bad}", **slow).stdout)
        self.ctl(f"list slow --at={text_of(mark() + 3_600_000)}", 2, **slow)
        self.ctl(f"undo slow k --since={bad} --until={text_of(mark())}", **slow)
        self.assertEqual(keys.map(), {"k": "good"})

    def test_ages_of_a_far_too_slow_machine_count_by_the_leader(self):
        self.mistake("aged")
        began = mark()
        done = self.ctl("undo aged k --since=1h --until=now --dry-run -o json",
                        **self.slow_by(7200))
        self.assertIn("the leaders' clock", done.stderr)
        period = json.loads(done.stdout.splitlines()[-1])
        self.assertAlmostEqual(ms_of(period["since"]), began - 3_600_000, delta=600_000)
        self.assertEqual(counts(period), {"deleted": 1})

    def test_the_period_of_a_fast_machine_ends_in_the_present(self):
        _, _, bad = self.mistake("fast")
        done = self.ctl(f"undo fast k --since={bad} --until=now -o json", **self.slow_by(-7200))
        self.assertIn("ahead of a leader", done.stderr)
        self.assertLess(ms_of(json.loads(done.stdout)["until"]), mark())


class ClockJumpTest(UndoCase):
    def test_writes_that_have_inherited_their_time_get_a_warning(self):
        """The node is an hour ahead, and then only half an hour. So the writes of its second run
        have the time of the first. In its third run, that time has passed."""
        def restart_ahead(seconds):
            self.cluster.variables[1] = preloading(
                CLOCK_BACK, QUORUM_TEST_CLOCK_BACK_SECONDS=-seconds)
            self.restart()
            return self.at(1, "jumped")

        self.addCleanup(self.cluster.variables.clear)
        self.create("jumped", config=KEPT)
        restart_ahead(3600).put("other", "v")
        restart_ahead(1800).put("k/good", "v")
        restart_ahead(7200).put("k/sound", "v")
        times = f"--since={text_of(mark() + 2_700_000)} --until={text_of(mark() + 9_000_000)}"
        self.assertIn("clock jump", self.ctl(f"undo jumped k/good {times} --dry-run").stderr)
        self.assertNotIn("clock jump", self.ctl(f"undo jumped k/sound {times} --dry-run").stderr)

    def test_a_log_whose_time_is_ahead_is_refused(self):
        self.cluster.variables[1] = preloading(CLOCK_BACK, QUORUM_TEST_CLOCK_BACK_SECONDS=-3600)
        self.restart()
        self.create("cfg", config=KEPT)[0].put("k/good", "v")
        self.cluster.variables.clear()
        self.restart()
        keys, times = self.at(1, "cfg"), from_now_on()
        keys.put("k/bad", "v")
        self.refuses(f"undo cfg --prefix=k/ {times}", 1, "clock")
        self.assertEqual(writes(keys), [("k/good", "v"), ("k/bad", "v")])


if __name__ == "__main__":
    case_report.main()
