"""Tests KeyService with bare stubs, at leaders, at followers and at nodes without a replica.

usage: key_service_test.py QUORUMD QUORUMCTL
"""

import hashlib
from concurrent.futures import ThreadPoolExecutor

import case_report
from gate_support import call, end_of, must, new_commit
from key_case import KEYS, KIB, MIB, KeyCase, key_of, puts, value_in
from keyed_calls import COMPACT
from local_cluster import wait_until

# A valid request of each method, without its topic.
REQUESTS = {
    "Get": {"key": "k"},
    "Put": {"key": "k", "value": "v"},
    "Delete": {"key": "k"},
    "Txn": {"puts": [{"key": "k", "value": "v"}]},
    "List": {},
    "Watch": {},
}
WRITES = ("Put", "Delete", "Txn")
OFTEN = {"nanos": 100_000_000}


class KeyServiceTest(KeyCase):
    def test_each_node_reads_what_any_node_has_written(self):
        nodes = self.create("plain")
        versions = set()
        for writer in nodes:
            self.assertEqual([keys.get("k") for keys in nodes], [None] * 3)
            stored = writer.must("Put", key="k", value=f"by {writer.node}")
            self.assertIsNone(value_in(stored.entry))
            stored.entry.value = f"by {writer.node}"
            for keys in nodes:
                got = keys.must("Get", key="k")
                self.assertEqual((got.entry, got.topic_id), (stored.entry, stored.topic_id))
                self.assertEqual(keys.entries(), [stored.entry])
            record = must(writer.channel, "Get", topic="plain", partition=0, key="k")
            self.assertEqual((record.version, record.record.offset),
                             (stored.entry.version, stored.entry.offset))
            # The second one finds the key absent.
            for _ in range(2):
                deletion = writer.must("Delete", key="k").entry
                self.assertEqual((deletion.key, deletion.deleted, deletion.expired),
                                 ("k", True, False))
                versions |= {deletion.version, stored.entry.version}
        self.assertEqual(len(versions), 9)
        self.assertFalse(nodes[1].must("Get", key="k").HasField("entry"))

    def test_text_and_bytes_name_the_same_keys(self):
        home, away, other = self.create("binary")
        away.must("Put", binary_key=b"\xff\0a", binary_value=b"\xfe\0")
        away.must("Put", binary_key=b"\xff\xff", value="")
        away.must("Put", binary_key="Grüße".encode(), binary_value=b"text")
        expected = [("Grüße", "text"), (b"\xff\0a", b"\xfe\0"), (b"\xff\xff", "")]
        for keys in (home, away, other):
            self.assertEqual(list(keys.map(page_size=1).items()), expected)
            self.assertEqual(keys.map(binary_prefix=b"\xff"), dict(expected[1:]))
            self.assertEqual(keys.map(binary_prefix=b"Gr\xc3"), dict(expected[:1]))
            self.assertEqual(self.watch(keys, binary_key=b"\xff\xff").sync(), dict(expected[2:]))
            self.assertEqual(keys.must("Get", binary_key=b"\xff\0a").entry.binary_value, b"\xfe\0")
        other.must("Delete", binary_key=b"\xff\0a", if_binary_value=b"\xfe\0")
        other.must("Delete", key="Grüße", if_binary_value=b"text")
        self.assertEqual(home.map(), dict(expected[2:]))

    def test_with_binary_every_entry_has_only_bytes(self):
        for keys in self.create("bytes"):
            asked = {"key": "k", "binary": True}
            txn = {"puts": puts("k"), "binary": True}
            absent = {"conditions": [{"key": "k", "if_absent": True}]}
            written = [
                keys.must("Delete", **asked).entry,
                keys.must("Put", **asked, value="v").entry,
                *keys.must("Txn", **txn).entries,
                *must(keys.channel, "Commit",
                      **new_commit(keys.channel, "bytes", **txn)).txn.entries,
            ]
            self.assertEqual([key_of(entry) for entry in written], [b"k"] * 4)
            binary, text = self.watch(keys, **asked), self.watch(keys, key="k")
            self.assertEqual((binary.sync(), text.sync()), ({b"k": b"v"}, {"k": "v"}))
            keys.put("k", "w")
            read = [
                *binary.changes(),
                keys.must("Get", **asked).entry,
                *keys.entries(binary=True),
                keys.call("Put", **asked, value="v", if_absent=True).entry,
                keys.call("Delete", **asked, if_absent=True).entry,
                keys.call("Txn", **txn, **absent).entry,
                call(keys.channel, "Commit",
                     **new_commit(keys.channel, "bytes", **txn, **absent)).entry,
                *text.changes(),
            ]
            self.assertEqual([(key_of(entry), value_in(entry)) for entry in read],
                             [(b"k", b"w")] * 7 + [("k", "w")])

    def test_delete_and_conditions_take_any_key_that_an_append_has_written(self):
        odd = ("", "k" * 64 * KIB)
        appended = {"topic": "odd", "partition": 0, "text_records": puts(*odd)}
        for keys in self.create("odd"):
            must(keys.channel, "Append", **appended)
            for key in odd:
                outcome = keys.call("Delete", key=key, if_absent=True)
                self.assert_refused(outcome, "CONDITION_FAILED")
                keys.must("Delete", key=key, if_version=outcome.entry.version)
            self.assertEqual(keys.map(), {})
        must(keys.channel, "Append", **appended)
        self.ctl("delete odd --all")
        self.assertEqual(keys.map(), {})

    def test_the_largest_value_of_a_put_fits_an_append_to_a_compacted_topic(self):
        keys = self.create("largest", replicas=1)[0]
        self.create("uncompacted", replicas=1, config={})
        largest = {"key": "k", "value": "v" * (MIB - 1)}
        keys.must("Put", **largest)
        for topic, change, reason in [
            ("largest", {}, "OK"),
            ("largest", {"key": "kk"}, "RECORD_TOO_LARGE"),
            ("largest", {"headers": [{"name": "h"}]}, "RECORD_TOO_LARGE"),
            ("uncompacted", {}, "RECORD_TOO_LARGE"),
        ]:
            outcome = call(keys.channel, "Append", topic=topic, partition=0,
                           text_records=[largest | change])
            self.assertEqual(outcome.reason, reason, (topic, change))

    def test_each_condition_holds_only_when_it_should(self):
        for keys in self.create("conditions"):
            old = keys.put("k", "v").version
            keys.must("Delete", key="k")
            for method in ("Put", "Delete"):
                for condition in ({"if_version": old}, {"if_value": "v"}):
                    outcome = keys.call(method, **REQUESTS[method], **condition)
                    self.assert_refused(outcome, "CONDITION_FAILED", "has no value")
                    self.assertEqual((outcome.entry, outcome.metadata.get("version")), (None, None))
            keys.must("Delete", key="k", if_absent=True)
            current = keys.put("k", "v", if_absent=True)
            current.value = "v"
            for method in ("Put", "Delete"):
                for condition in ({"if_version": old}, {"if_value": "vv"}, {"if_absent": True},
                                  {"if_binary_value": b"V"}):
                    outcome = keys.call(method, **REQUESTS[method], **condition)
                    self.assert_refused(outcome, "CONDITION_FAILED")
                    self.assertEqual((outcome.code, outcome.metadata["version"], outcome.entry),
                                     ("ABORTED", current.version, current))
            keys.put("k", "second", if_version=current.version)
            last = keys.put("k", "third", if_value="second")
            keys.must("Delete", key="k", if_version=last.version)
            self.assertIsNone(keys.get("k"))

    def test_a_failed_condition_on_a_large_entry_keeps_its_details(self):
        """gRPC drops a status above 8 KiB."""
        for keys in self.create("details"):
            for key, size, shown in (("k", KIB, True), ("k", KIB + 1, False),
                                     ("\x01" * KIB, KIB, True), ("é" * 2 * KIB, KIB, True)):
                version = keys.put(key, "v" * size).version
                outcome = keys.call("Put", key=key, value="", if_absent=True)
                self.assert_refused(outcome, "CONDITION_FAILED")
                self.assertEqual((outcome.entry.version, value_in(outcome.entry)),
                                 (version, "v" * size if shown else None))

    def test_a_txn_writes_all_or_nothing(self):
        for keys in self.create("txn"):
            keys.fill({"guard": "g", "a": "old", "b": "old", "c": "old"})
            writes = {"puts": puts("b", "a"), "deletes": [{"key": "c"}]}
            free = {"key": "free", "if_absent": True}
            outcome = keys.call("Txn", conditions=[free, {"key": "guard", "if_value": "x"}],
                                **writes)
            self.assert_refused(outcome, "CONDITION_FAILED")
            self.assertEqual((outcome.metadata["condition"], outcome.entry.key), ("1", "guard"))
            self.assertEqual(keys.map(), {"guard": "g", "a": "old", "b": "old", "c": "old"})
            entries = keys.must("Txn", conditions=[free, {"key": "guard", "if_value": "g"}],
                                **writes).entries
            self.assertEqual([(one.key, one.deleted, one.offset - entries[0].offset)
                              for one in entries],
                             [("b", False, 0), ("a", False, 1), ("c", True, 2)])
            self.assertEqual(keys.map(), {"guard": "g", "a": "v", "b": "v"})

    def test_of_concurrent_txns_that_guard_each_other_exactly_one_commits(self):
        """Each one writes its own key, so only the keys of the conditions can conflict."""
        nodes = self.create("race")

        def claim(number, worker):
            conditions = [{"key": f"{number}/{other}", "if_absent": True}
                          for other in range(6) if other != worker]
            return nodes[worker % 3].call("Txn", conditions=conditions,
                                          puts=puts(f"{number}/{worker}")).reason

        with ThreadPoolExecutor(6) as pool:
            for number in range(15):
                self.assertEqual(sorted(pool.map(claim, [number] * 6, range(6))),
                                 ["CONDITION_FAILED"] * 5 + ["OK"])
        self.assertEqual(len(nodes[0].map()), 15)

    def test_a_true_condition_never_fails_beside_other_writers(self):
        nodes = self.create("busy")

        def count(worker):
            version = nodes[0].put(f"k{worker}", "0", if_absent=True).version
            for number in range(1, 16):
                version = nodes[number % 3].put(f"k{worker}", str(number),
                                                if_version=version).version

        with ThreadPoolExecutor(6) as pool:
            list(pool.map(count, range(6)))
        self.assertEqual(nodes[2].map(), {f"k{worker}": "15" for worker in range(6)})

    def test_each_method_checks_its_topic(self):
        nodes = self.create("strict")
        self.create("log", config={})
        for method, good in REQUESTS.items():
            for change, reason in [
                ({"topic": ""}, "INVALID_REQUEST"),
                ({"topic": "nowhere"}, "UNKNOWN_TOPIC_OR_PARTITION"),
                ({"partition": 1}, "UNKNOWN_TOPIC_OR_PARTITION"),
                ({"topic": "log"}, "WRONG_CLEANUP_POLICY"),
                ({"topic_id": 2}, "TOPIC_REPLACED"),
                ({"cluster_id": "another"}, "INCONSISTENT_CLUSTER_ID"),
                *([({"topic": "__metadata"}, "INTERNAL_TOPIC")] if method in WRITES else []),
                *([] if method == "Watch" else [({"timeout": {"seconds": -1}}, "INVALID_REQUEST")]),
            ]:
                for keys in nodes[:2]:
                    with self.subTest(method=method, change=change):
                        outcome = keys.call(method, **good | change)
                        self.assertEqual(outcome.reason, reason, outcome)
                        if method in WRITES:
                            self.assert_refused(outcome, reason)
        self.assertEqual(nodes[0].map(), {})

    def test_bad_input_names_its_field(self):
        keys = self.create("invalid")[1]
        long = "k" * (4 * KIB + 1)
        self.assert_invalid(keys.call("Get"), "key")
        for method in ("Put", "Delete"):
            for field, value, named in [
                ("key", None, "key"),
                *([("key", "", "key"), ("key", long, "key")] if method == "Put" else []),
                ("if_version", "", "if_version"), ("if_version", "null", "if_version"),
                ("if_value", "", "if_value"), ("if_binary_value", b"", "if_value"),
                ("if_absent", False, "if_absent"),
            ]:
                outcome = keys.call(method, **REQUESTS[method] | {field: value})
                self.assert_invalid(outcome, named, "4096" if value == long else "")
                self.assert_refused(outcome, "INVALID_REQUEST")
        for method, fields, named in [
            ("Put", {"key": "k"}, "value"),
            ("Put", {"key": "k", "value": "v", "ttl": {"seconds": 5}}, "ttl"),
            ("Txn", {}, "puts"),
            ("Txn", {"conditions": [{"key": "k", "if_absent": True}]}, "puts"),
            ("Txn", {"puts": puts("a", "b", "a")}, "puts[2].key"),
            ("Txn", {"puts": puts("a"), "deletes": [{"binary_key": b"a"}]}, "deletes[0].key"),
            ("Txn", {"puts": [{"key": "a"}]}, "puts[0].value"),
            ("Txn", {"puts": puts("a"), "conditions": [{"key": "a"}]}, "conditions[0].condition"),
            ("Txn", {"puts": puts("a"), "conditions": [{"if_absent": True}]}, "conditions[0].key"),
            ("List", {"page_size": -1}, "page_size"),
            ("List", {"page_size": 1001}, "page_size"),
            ("List", {"min_offset": 1}, "min_offset"),
            ("List", {"min_offset": -1, "partition": 0}, "min_offset"),
            ("Watch", {"progress_interval": {"nanos": 99_000_000}}, "progress_interval"),
            ("Watch", {"progress_interval": {"seconds": -1}}, "progress_interval"),
        ]:
            with self.subTest(method=method, named=named):
                self.assert_invalid(keys.call(method, **fields), named)
        self.assertEqual(keys.map(), {})

    def test_writes_pass_up_to_their_limits_and_a_refusal_names_the_limit(self):
        home, away, _ = self.create("limits")
        away.put("k" * 4 * KIB, "v")
        conditions = [{"key": f"c{number}", "if_absent": True} for number in range(64)]
        many = {"conditions": conditions, "puts": puts(*map(str, range(64)))}
        away.must("Txn", **many)
        self.assert_refused(away.call("Txn", **many, deletes=[{"key": "k"}]), "INVALID_REQUEST",
                            "128")
        watcher = self.watch(away, prefix="large/")
        watcher.sync()
        large = puts(*(f"large/{number}" for number in range(4)), value="v" * (MIB // 2 - 100))
        away.must("Txn", conditions=conditions[:1], puts=large)
        self.assertEqual(len(watcher.changes()), 4)
        large += puts("x", value="v" * 400)
        for method, fields, limit in (("Txn", {"puts": large}, 2 * MIB),
                                      ("Put", {"key": "x", "value": "v" * MIB}, MIB)):
            self.assert_refused(away.call(method, **fields), "RECORD_TOO_LARGE", str(limit))
        self.assertIsNone(home.get("x"))

    def test_no_forward_is_served_only_where_no_other_node_is_needed(self):
        nodes = self.create("local")
        for method, served in (("Put", 1), ("Delete", 1), ("Txn", 1), ("Get", 2), ("List", 2)):
            reasons = [keys.call(method, **REQUESTS[method], no_forward=True).reason
                       for keys in nodes]
            self.assertEqual((reasons[0], reasons.count("OK")), ("OK", served), method)
            # The last reason means that the node has no hint.
            self.assertLessEqual(set(reasons), {"OK", "NOT_LEADER", "LEADER_NOT_AVAILABLE"})

    def test_pages_have_each_key_once_in_the_order_of_partition_and_key(self):
        nodes = self.create("paged", partitions=4, replicas=1)
        stored = [nodes[0].put(f"web/{number}", "v") for number in range(23)]
        for key in ("web", "web.", "web0", "web/gone"):
            nodes[0].put(key, "v")
        nodes[0].must("Delete", key="web/gone")
        order = sorted((entry.partition, entry.key) for entry in stored)
        self.assertEqual({partition for partition, _ in order}, {0, 1, 2, 3})
        for size in (0, 1, 5, 23):
            listed, token = [], ""
            # Each page comes from another node.
            for keys in nodes * 10:
                page = keys.must("List", prefix="web/", page_size=size, page_token=token)
                self.assertLessEqual(len(page.entries), size or 1000)
                listed += [(entry.partition, entry.key) for entry in page.entries]
                if not (token := page.next_page_token):
                    break
            self.assertEqual((listed, token), (order, ""), size)
        for keys in nodes:
            self.assertEqual(keys.map(prefix="web/", partition=2, keys_only=True, page_size=2),
                             {key: None for partition, key in order if partition == 2})
            self.assertEqual(len(keys.map(stale_ok=True)), 26)
            self.assertEqual(keys.map(prefix="none"), {})

    def test_a_page_ends_at_its_count_or_its_size_and_a_watch_still_gets_all(self):
        nodes = self.create("wide")
        small = {f"small/{number:04}": "v" for number in range(1001)}
        large = {f"large/{number}": str(number) * (600 * KIB) for number in range(5)}
        nodes[1].fill(small)
        for key, value in large.items():
            nodes[1].put(key, value)
        for keys in nodes:
            for prefix, values, counts in (("small/", small, [1000, 1]),
                                           ("large/", large, [2, 2, 1])):
                self.assertEqual([len(page.entries) for page in keys.pages(prefix=prefix)], counts)
                self.assertTrue(self.watch(keys, prefix=prefix).sync() == values)

    def test_a_list_with_min_offset_waits_for_its_record(self):
        for keys in self.create("waiting"):
            end = keys.put("k", "v").offset + 1
            asked = {"partition": 0, "stale_ok": True}
            self.assertEqual(keys.entries(min_offset=end, **asked)[0].offset, end - 1)
            outcome = keys.call("List", min_offset=end + 1, timeout=OFTEN, **asked)
            self.assertIn(outcome.reason, ("REQUEST_TIMED_OUT", "REPLICA_BEHIND"))

    def test_a_token_serves_only_the_call_that_it_is_from(self):
        keys = self.create("tokens")[1]
        keys.fill({"a1": "v", "a2": "v"})
        page = keys.must("List", prefix="a", page_size=1).next_page_token
        watcher = self.watch(keys, prefix="a")
        watcher.sync()
        for method, field, token, foreign in (("List", "page_token", page, watcher.token),
                                              ("Watch", "resume_token", watcher.token, page)):
            for asked in ({"prefix": "b"}, {}, {"prefix": "a", "partition": 0}):
                self.assert_invalid(keys.call(method, **asked, **{field: token}), field)
            for bad in ("x", "." * 5000, token + "!", " " + token, token[:len(token) // 2],
                        foreign):
                self.assert_invalid(keys.call(method, prefix="a", **{field: bad}), field)
            self.assertEqual(keys.call(method, binary_prefix=b"a", **{field: token}).reason, "OK")
        self.assert_invalid(keys.call("Watch", key="a", resume_token=watcher.token), "resume_token")

    def test_a_watch_sends_the_state_and_then_only_its_changes(self):
        nodes = self.create("watched")
        nodes[0].fill({"web/a": "1", "web/ab": "1", "db/a": "1"})
        by_prefix = [self.watch(keys, prefix="web/") for keys in nodes]
        by_key = [self.watch(keys, key="web/a") for keys in nodes]
        self.assertEqual([(watcher.sync(), watcher.resets) for watcher in by_prefix + by_key],
                         [({"web/a": "1", "web/ab": "1"}, 1)] * 3 + [({"web/a": "1"}, 1)] * 3)
        nodes[1].put("db/a", "2")
        entries = list(nodes[2].must("Txn", puts=puts("web/ab", "db/b"),
                                     deletes=[{"key": "web/a"}]).entries)
        entries[0].value = "v"
        self.assertEqual([watcher.changes() for watcher in by_prefix + by_key],
                         [entries[::2]] * 3 + [entries[2:]] * 3)

    def test_a_watch_of_several_pages_begins_without_the_history(self):
        nodes = self.create("history")
        for value in ("old", "new"):
            nodes[0].fill({f"k{number}": value for number in range(1001)})
        for keys in nodes:
            watcher = self.watch(keys)
            messages = [watcher.next()]
            while not messages[-1].synced:
                messages.append(watcher.next())
            self.assertEqual([entry.value for message in messages for entry in message.entries],
                             ["new"] * 1001)

    def test_a_watch_resumes_at_any_node_with_only_the_changes_since(self):
        nodes = self.create("resumed", partitions=3)
        expected = {f"k{number}": "old" for number in range(9)}
        for key, value in expected.items():
            nodes[0].put(key, value)
        watcher = self.watch(nodes[0])
        self.assertEqual(watcher.sync(), expected)
        for number, keys in enumerate(nodes * 2):
            watcher.stream.cancel()
            keys.must("Delete", key=f"k{number}")
            keys.put(f"new{number}", "v")
            watcher.map = {f"k{number}": "old"}
            self.assertEqual((watcher.resume(keys), watcher.resets), ({f"new{number}": "v"}, 1))

    def test_a_token_from_before_synced_causes_another_reset(self):
        home, away, _ = self.create("halfway")
        values = {f"k{number:04}": "v" for number in range(2500)}
        home.fill(values)
        watcher = self.watch(away)
        while not watcher.map:
            self.assertFalse(watcher.next().synced)
        self.assertEqual((watcher.resume(home), watcher.resets), (values, 2))

    def test_heartbeats_carry_a_quiet_watch_past_a_compaction_that_resets_an_absent_one(self):
        home, away, _ = self.create("folded", config=KEYS | {"segment.bytes": "4096"})
        home.fill({"quiet/a": "v", "quiet/gone": "v"})
        absent = self.watch(away, prefix="quiet/")
        absent.sync()
        absent.stream.cancel()
        home.must("Delete", key="quiet/gone")
        present = self.watch(away, prefix="quiet/", progress_interval=OFTEN)
        present.sync()

        def is_trimmed():
            home.put("noise", "x" * 2000)
            present.next()
            probe = home.call("Watch", prefix="quiet/", resume_token=absent.token)
            return probe.response.reset

        wait_until("the absent watcher's position is trimmed", is_trimmed, 60, pause=0)
        self.assertEqual((absent.resume(home), absent.resets), ({"quiet/a": "v"}, 2))
        self.assertEqual((present.resume(home), present.resets), ({"quiet/a": "v"}, 1))

    def test_a_restore_resets_watches_and_outdates_versions_and_page_tokens(self):
        home, away, other = self.create("restored")
        home.fill({"a": "saved", "b": "saved"})
        old = home.must("Get", key="a")
        token = home.must("List", page_size=1).next_page_token
        self.ctl("backup restored --to=restored")
        home.put("later", "v")
        watcher, pinned, absent = (self.watch(away), self.watch(away, topic_id=old.topic_id),
                                   self.watch(other))
        self.assertEqual([len(each.sync()) for each in (watcher, pinned, absent)], [3] * 3)
        absent.stream.cancel()
        self.ctl("restore --from=restored --replace")
        self.await_replacement("restored", old.topic_id)
        saved = {"a": "saved", "b": "saved"}
        self.assertEqual(absent.resume(other), saved)
        self.assertEqual(end_of(pinned.stream).reason, "TOPIC_REPLACED")
        self.assertEqual(watcher.sync(), saved)
        self.assert_refused(away.call("Put", key="a", value="v", if_version=old.entry.version),
                            "CONDITION_FAILED")
        self.assertEqual(away.call("List", page_token=token).reason, "TOPIC_REPLACED")
        away.put("a", "v", if_version=other.must("Get", key="a").entry.version)

    def test_no_call_puts_or_seeks_a_key_outside_the_partition_of_its_hash(self):
        nodes = self.create("hashed", partitions=3)
        place = {entry.partition: entry.key
                 for entry in (nodes[0].put(f"k{number}", "v") for number in range(12))}
        self.ctl("backup hashed --to=hashed")
        self.ctl("restore hashed --from=hashed --as=copy")
        for keys in (*nodes, self.at(1, "copy")):
            wrong = {"topic": keys.topic, "partition": 0}
            outcomes = [keys.call(method, **REQUESTS[method] | {"key": place[1]}, partition=0)
                        for method in ("Get", "Put", "Delete", "Watch")]
            outcomes += [
                keys.call("Txn", puts=puts(place[0], place[1], value="x")),
                keys.call("Txn", puts=puts(place[0]), deletes=[{"key": place[1]}]),
                keys.call("Txn", puts=puts(place[0], value="x"),
                          conditions=[{"key": place[1], "if_absent": True}]),
                call(keys.channel, "Get", **wrong, key=place[1]),
                call(keys.channel, "Append", **wrong, text_records=puts(place[0], place[1])),
            ]
            for outcome in outcomes:
                self.assertEqual((outcome.reason, outcome.metadata.get("partition")),
                                 ("INVALID_REQUEST", "1"), outcome)
            answer = must(keys.channel, "AppendBatch", topics=[{"topic": keys.topic, "partitions": [
                {"partition": index, "records": [{"key": place[1].encode(), "value": b"v"}]}
                for index in (0, 1)]}])
            self.assertEqual([entry.WhichOneof("outcome") for entry in answer.topics[0].partitions],
                             ["refused", "committed"])
            self.assertEqual([entry.value for entry in keys.entries()], ["v"] * 12)
        self.ctl(f"append hashed --key={place[2]} appended")
        self.assertEqual(nodes[1].get(place[2]), "appended")
        self.refuses("topic alter hashed --partitions=4 --force", 5, "key.partitioner")

    def test_a_restore_refuses_an_image_with_a_key_of_another_partition(self):
        """The key is in both images, so exactly one of them is wrong."""
        source = self.create("source", partitions=2, config=COMPACT)[0]
        entries = [source.put("stray", "v", partition=index) for index in (0, 1)]
        self.ctl("backup source --to=source")
        self.ctl("restore source --from=source --as=model")
        origins = must(source.channel, "DescribeTopic", name="model").topic.origins
        must(source.channel, "CreateTopic", name="target", partitions=2, replicas=1, config=KEYS,
             origins=origins)
        outcomes = []
        for entry, origin in zip(entries, origins, strict=True):
            (file,) = (self.folder / "source").glob(f"*-{entry.partition}.records")
            data = file.read_bytes()
            outcomes.append(call(source.channel, "UploadSnapshot", data=data, header={
                "topic": "target", "partition": entry.partition, "end_offset": origin.offset,
                "size_bytes": len(data), "sha256": hashlib.sha256(data).digest(), "restore": True}))
        wrong, right = sorted(outcomes, key=lambda outcome: outcome.reason)
        self.assert_invalid(wrong, "data", "key.partitioner")
        self.assertTrue(right.response.adopted, right)

    def test_the_settings_are_checked_and_fixed_at_creation(self):
        channel = self.create("fixed")[0].channel
        self.create("loose", config=COMPACT)
        for config in ({"key.partitioner": "murmur2"}, KEYS | {"key.partitioner": "crc32"},
                       COMPACT | {"key.leases": "true"}, KEYS | {"key.leases": "yes"}):
            outcome = call(channel, "CreateTopic", name="never", config=config)
            self.assertEqual(outcome.code, "INVALID_ARGUMENT", config)
            self.assertIn("key.", outcome.message)
        self.refuses("topic alter loose --config=key.partitioner=murmur2", 5, "key.partitioner")
        self.refuses("topic alter fixed --config=key.leases=true", 5, "key.leases")
        self.refuses("topic alter fixed --config=cleanup.policy=delete", 5, "")
        self.ctl("topic alter fixed --config=segment.bytes=8192")
        config = must(channel, "DescribeTopic", name="fixed").topic.config
        self.assertLessEqual(KEYS.items(), dict(config).items())

    def test_without_a_partitioner_the_caller_names_the_partition(self):
        nodes = self.create("named", config=COMPACT)
        nodes[1].put("k", "of 0")
        watcher = self.watch(nodes[2])
        watcher.sync()
        self.ctl("topic alter named --partitions=2 --force")
        self.cluster.leader("named", 1)
        nodes[1].put("other", "of 1", partition=1)
        watcher.sync()
        while "other" not in watcher.map:
            watcher.next()
        self.assertEqual((watcher.map, watcher.resets), ({"k": "of 0", "other": "of 1"}, 2))
        for keys in nodes:
            self.assertEqual([(entry.partition, key_of(entry)) for entry in keys.entries()],
                             [(0, "k"), (1, "other")])
            self.assertEqual([keys.get("k", partition=index) for index in (0, 1)], ["of 0", None])
            for method in ("Get", *WRITES):
                self.assert_invalid(keys.call(method, **REQUESTS[method]), "partition")
            self.assert_invalid(keys.call("Watch", key="k"), "partition")


if __name__ == "__main__":
    case_report.main()
