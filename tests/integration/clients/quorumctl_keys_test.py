"""Tests `quorumctl put`, `delete`, `list` and `watch`, and the ways into a topic of `--keys`.

usage: quorumctl_keys_test.py QUORUMD QUORUMCTL
"""

import base64
import json
import subprocess
import threading

import case_report
from key_case import KEYS, LEASES, MIB, KeyCase
from local_cluster import WAIT_SECONDS
from quorumctl_case import QUORUMCTL

ALL_BYTES = bytes(range(256)) + b"\r\n\n"


class CommandCase(KeyCase):
    def out(self, line, code=0):
        return self.ctl(line, code).stdout

    def rows(self, line, form="json-text"):
        return [json.loads(row) for row in self.out(f"{line} -o {form}").splitlines()]

    def table(self, line):
        return {row["keyText"]: row.get("valueText") for row in self.rows(line)}

    def raw(self, *words, given=b"", code=0):
        """For bytes, and for words that are empty."""
        done = subprocess.run([QUORUMCTL, *words], input=given, capture_output=True, check=False,
                              cwd=self.folder, env=self.environment, timeout=WAIT_SECONDS)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout

    def follow(self, line):
        """The lines of a command end at the latest when it is killed."""
        process = self.spawn(line)
        timer = threading.Timer(WAIT_SECONDS, process.kill)
        timer.start()
        self.addCleanup(timer.cancel)
        self.addCleanup(process.kill)
        return process

    def lines(self, process, count):
        return [process.stdout.readline().rstrip("\n") for _ in range(count)]


class SeveralKeysTest(CommandCase):
    node_count = 1

    def test_values_come_in_the_order_of_the_keys(self):
        keys = [f"k{number}" for number in reversed(range(600))]
        for topic, options in (("hashed", "--keys"), ("plain", "--config=cleanup.policy=compact")):
            self.ctl(f"topic create {topic} --partitions=3 {options}")
            self.ctl(f"append {topic} -K= --batch=200", stdin="".join(f"{k}=v{k}\n" for k in keys))
            self.assertEqual(self.out(f"get {topic} {' '.join(keys)} k7").splitlines(),
                             [f"{key}\tv{key}" for key in (*keys, "k7")])
            (one,), (first, _) = self.rows(f"get {topic} k7"), self.rows(f"get {topic} k7 k8")
            for member in ("partition", "keyText", "valueText", "version", "offset"):
                self.assertEqual(first[member], one[member])

    def test_empty_absent_and_odd_values_differ(self):
        self.ctl("topic create odd --keys --config=history.ms=1d")
        self.raw("put", "odd", "empty", "")
        self.raw("put", "odd", "a\tb", given=b"1\n2\t\\\xff")
        for options in ((), ("--stale-ok",), ("--at=now",)):
            words = ("get", "odd", "absent", "empty", "a\tb", *options)
            self.assertEqual(self.raw(*words, code=3),
                             b"empty\t\n" + rb"a\tb" + b"\t" + rb"1\n2\t\\\xff" + b"\n")
            rows = map(json.loads, self.raw(*words, "-ojson", code=3).splitlines())
            self.assertEqual([row.get("value") for row in rows], [None, "", "MQoyCVz/"])
        self.refuses("get odd empty gone missing", 3, "2 keys have no value")
        self.refuses("get odd empty gone", 3, "the key gone has no value")

    def test_a_failure_prints_no_value(self):
        self.ctl("topic create strict --keys")
        self.ctl("topic create log")
        self.ctl("put strict a 1")
        for words, code in (("strict a a -o raw", 2), ("strict a a --value-file=-", 2),
                            ("strict a a --prefix", 2), ("strict:1 a a", 3), ("nowhere a a", 3),
                            ("log a a", 1)):
            self.assertEqual(self.out(f"get {words}", code), "", words)


class KeyCommandsTest(CommandCase):
    node_count = 1

    def test_keys_and_leases_choose_the_settings_of_a_topic(self):
        for topic, options, config, partitions in (
                ("keys", "--keys", KEYS, 1), ("leases", "--leases", LEASES, 1),
                ("own", "--keys --partitions=2 --config=segment.bytes=8192", KEYS, 2)):
            self.ctl(f"topic create {topic} {options}")
            described = self.json(f"topic describe {topic}")
            self.assertLessEqual(config.items(), described["config"].items())
            self.assertEqual(described["config"].get("key.leases"), config.get("key.leases"))
            self.assertEqual((described["config"]["segment.bytes"], described["partitionCount"]),
                             ("8192" if topic == "own" else str(4 * MIB), partitions))
        self.refuses("topic create never --keys --config=cleanup.policy=delete", 5, "compact")

    def test_exit_codes_tell_an_absent_key_from_a_failed_condition(self):
        self.ctl("topic create cfg --keys")
        self.refuses("get cfg k", 3, "cfg:0")
        self.refuses("put cfg k v --if-value=v", 8, "has no value")
        version = self.out("put cfg k blue --if-absent").strip()
        self.assertEqual(self.json("get cfg k")["version"], version)
        self.refuses("put cfg k red --if-absent", 8, "exists")
        self.refuses("put cfg k red --if-value=red", 8, "another value")
        stored = self.json(f"put cfg k red --if-version={version}")
        for verb in ("put cfg k green", "delete cfg k"):
            self.refuses(f"{verb} --if-version={version}", 8, "another version")
            self.refuses(f"{verb} --topic-id=2", 5, "TOPIC_REPLACED")
        self.assertEqual(self.out("get cfg k"), "red\n")
        self.ctl(f"delete cfg k --if-version={stored['version']} --topic-id={stored['topicId']}")
        self.ctl("delete cfg k")
        self.refuses("delete cfg k --if-value=red", 8, "has no value")
        self.assertEqual(self.out("list cfg"), "")

    def test_a_mistake_changes_nothing_and_says_what_is_wrong(self):
        self.ctl("topic create strict --keys")
        self.ctl("topic create plain")
        self.ctl("put strict k v")
        for line, code, reason in [
            ("put strict k", 2, "standard input is empty"),
            ("put strict k --value-file=missing", 2, "missing"),
            ("put strict k w --value-file=-", 2, "--value"),
            ("put strict k w --if-version=", 2, "--if-version"),
            ("put strict k w --if-value=", 2, "--if-value"),
            ("put strict k w --if-absent --if-value=v", 2, "--if-value"),
            ("put strict k w --if-version=null", 5, "if_version"),
            ("put strict k w --ttl=5s", 5, "--leases"),
            (f"put strict {'k' * 4097} w", 5, "4096"),
            ("delete strict", 2, "--all"),
            ("delete strict --prefix", 2, "--all"),
            ("delete strict --prefix=", 2, "--all"),
            ("delete strict --prefix=k --if-value=v", 2, "one key"),
            ("delete strict k --all", 2, "--all"),
            ("delete strict k --dry-run", 2, "--prefix"),
            ("list strict k --prefix=k", 2, "once"),
            ("watch strict --resume-token=x", 1, "resume_token"),
            ("put plain k v", 5, "--keys"),
            ("delete plain k", 5, "--keys"),
            ("list plain", 1, "--keys"),
            ("watch plain", 1, "--keys"),
            ("put nowhere k v", 3, "nowhere"),
            *((f"{verb} nowhere k", 3, "nowhere") for verb in ("delete", "list", "watch")),
        ]:
            self.refuses(line, code, reason)
        # What a shell passes for variables that are not set.
        self.raw("delete", "strict", "", "--prefix", code=2)
        self.raw("delete", "strict", "--prefix", "", code=2)
        self.raw("put", "strict", "k", "w", "--if-version", "", code=2)
        self.raw("put", "strict", "k", given=bytes(2 * MIB + 1), code=2)
        self.raw("put", "strict", "k", given=bytes(MIB), code=5)
        self.assertEqual(self.table("list strict"), {"k": "v"})

    def test_a_value_is_stored_byte_for_byte(self):
        self.ctl("topic create files --keys")
        for value in (ALL_BYTES, b"line\n", ALL_BYTES * 4000):
            (self.folder / "value").write_bytes(value)
            self.raw("put", "files", "piped", given=value)
            self.raw("put", "files", "dash", "--value-file=-", given=value)
            self.raw("put", "files", "named", "--value-file=value")
            for key in ("piped", "dash", "named"):
                self.assertTrue(self.raw("get", "files", key, "--value-file=-") == value, key)
        self.raw("put", "files", "dash", "--value-file=-")
        self.raw("put", "files", "named", "", given=b"unread")
        self.raw("put", "files", b"\xff", b"\xfe")
        self.ctl("put files piped -- -1")
        self.assertEqual([(base64.b64decode(row["key"]), base64.b64decode(row["value"]))
                          for row in self.rows("list files", "json")],
                         [(b"dash", b""), (b"named", b""), (b"piped", b"-1"), (b"\xff", b"\xfe")])

    def test_each_way_to_write_a_prefix_lists_the_same_keys(self):
        (keys,) = self.create("listed")
        keys.fill({"web/b": "two\nlines", "web/a": "1", "web": "other"})
        for line in ("list listed web/", "list listed --prefix=web/", "list listed web/ --prefix",
                     "list listed --prefix web/", "list --prefix web/ listed:0",
                     "list listed web/ --stale-ok", "get listed web/ --prefix",
                     "get listed --prefix=web/", "get listed --prefix web/"):
            with self.subTest(line):
                self.assertEqual([row.split() for row in self.out(line).splitlines()],
                                 [["web/a", "1"], ["web/b", "two\\nlines"]])
        self.assertEqual(self.out("list listed web/ -o raw"), "1\ntwo\nlines\n")
        for form in ("", "-o raw"):
            self.assertEqual(self.out(f"list listed --keys-only {form}"), "web\nweb/a\nweb/b\n")
        entry = keys.entries(prefix="web/a")[0]
        self.assertEqual(self.rows("list listed web/a"), [{
            "partition": 0, "keyText": "web/a", "valueText": "1", "version": entry.version,
            "offset": str(entry.offset), "leaderEpoch": str(entry.leader_epoch)}])

    def test_list_and_delete_cover_all_pages_and_partitions(self):
        self.ctl("topic create many --keys --partitions=3")
        lines = "".join(f"{prefix}/{number}=v\n" for prefix in "ab" for number in range(1100))
        self.ctl("append many --key-separator==", stdin=lines)
        self.assertEqual(len(self.rows("list many")), 2200)
        self.assertEqual(self.out("delete many a/ --prefix"), "deleted 1100\n")
        self.assertEqual(self.out("delete many --prefix=a/"), "deleted 0\n")
        self.assertEqual(set(self.table("list many")), {f"b/{number}" for number in range(1100)})
        self.assertEqual(self.json("delete many --all"), {"deleted": "1100"})
        self.assertEqual(self.out("list many"), "")

    def test_a_dry_run_shows_the_keys_and_deletes_none(self):
        (keys,) = self.create("kept")
        values = {"app-dev/a": "1", "app\\b": "2", "web": "3"}
        keys.fill(values)
        self.assertEqual(self.out("delete kept --prefix=app --dry-run -o raw"),
                         "app-dev/a\napp\\b\n")
        self.assertEqual(self.table("delete kept --all --dry-run"), dict.fromkeys(values))
        self.assertEqual(keys.map(), values)

    def test_delete_takes_any_key_that_an_append_has_written(self):
        self.ctl("topic create odd --keys")
        names = ["", "a", *(letter * 700_000 for letter in "bcde")]
        self.ctl("append odd --key-separator== --batch=1",
                 stdin="".join(f"{name}=v\n" for name in names))
        self.assertEqual(self.out("delete odd --all"), "deleted 6\n")
        self.assertEqual(self.out("list odd"), "")

    def test_watch_prints_each_event_at_once_and_resumes_at_its_token(self):
        self.ctl("topic create live --leases")
        self.ctl("put live web/a 1")
        text, single = self.follow("watch live --prefix=web/"), self.follow("watch live web/a")
        objects = self.follow("watch live -o json-text")
        for process in (text, single):
            self.assertEqual(self.lines(process, 3), ["reset", "put web/a 1", "synced"])
        token = json.loads(self.lines(objects, 3)[-1])["resumeToken"]
        for line in ("put live db 2", "delete live web/a", "put live web/ab 3 --ttl=1s"):
            self.ctl(line)
        self.assertEqual(self.lines(text, 3), ["delete web/a", "put web/ab 3", "expire web/ab"])
        self.assertEqual(self.lines(single, 1), ["delete web/a"])
        events = [json.loads(line) for line in self.lines(objects, 4)]
        self.assertEqual([(row["event"], row["keyText"], row.get("ttl"), row.get("expired"))
                          for row in events],
                         [("put", "db", None, None), ("delete", "web/a", None, None),
                          ("put", "web/ab", "1s", None), ("expire", "web/ab", None, True)])
        self.assertEqual(self.lines(self.follow(f"watch live --resume-token={token}"), 5),
                         ["put db 2", "delete web/a", "put web/ab 3", "expire web/ab", "synced"])

    def test_an_export_of_etcd_becomes_a_topic_of_keys(self):
        values = {f"/registry/{number}".encode(): b"k8s\0" + ALL_BYTES for number in range(30)}
        values |= {b"/empty": b"", b"\xff": b"binary key"}
        # The output of `etcdctl get "" --prefix -w json`, which omits an empty value.
        export = {"header": {"revision": 9}, "count": len(values), "kvs": [
            {"key": base64.b64encode(key).decode(), "create_revision": 2, "version": 1}
            | ({"value": base64.b64encode(value).decode()} if value else {})
            for key, value in values.items()]}
        # The same as the filter of docs/operations/import.md.
        lines = [json.dumps({"key": row["key"], "value": row.get("value", "")}) + "\n"
                 for row in export["kvs"]]
        self.ctl("topic create etcd --keys --partitions=3")
        self.ctl("append etcd --input=json", stdin="".join(lines))
        self.assertEqual({base64.b64decode(row["key"]): base64.b64decode(row["value"])
                          for row in self.rows("list etcd", "json")}, values)
        self.assertEqual(self.raw("get", "etcd", "/registry/7", "--value-file=-"),
                         values[b"/registry/7"])

    def test_rewrite_converts_a_backup_whose_keys_are_where_they_hash_to(self):
        values = {f"k{number}": str(number) for number in range(20)}
        self.ctl("topic create old --partitions=2")
        self.ctl("append old --key-separator==",
                 stdin="".join(f"{key}={value}\n" for key, value in values.items()))
        self.ctl("backup old --to=old")
        for topic, options in (("same", ""), ("wider", "--partitions=6")):
            self.ctl(f"rewrite old --from=old --to={topic} --keys {options}")
            self.ctl(f"restore old --from={topic} --as={topic}")
            config = self.json(f"topic describe {topic}")["config"]
            self.assertLessEqual(KEYS.items(), config.items())
            self.assertEqual(self.table(f"list {topic}"), values)
            keys = self.at(1, topic)
            self.assertEqual({key: keys.get(key) for key in values}, values)
        for partition in (0, 1):
            self.ctl(f"append old:{partition} --key=stray v")
        self.ctl("backup old --to=strayed")
        self.refuses("rewrite old --from=strayed --to=never --keys", 5, "hashes to partition")
        self.assertFalse((self.folder / "never/manifest").exists())

    def test_get_names_the_partition_in_which_it_found_nothing(self):
        self.ctl("topic create named --partitions=2 --config=cleanup.policy=compact")
        hashed = json.loads(self.out("get named k -o json", 3))["partition"]
        self.refuses("put named k v", 5, "partition")
        self.ctl(f"put named:{1 - hashed} k v")
        self.refuses("get named k", 3, f"named:{hashed}")
        self.assertEqual(self.out(f"get named:{1 - hashed} k"), "v\n")


class OutgrownTest(CommandCase):
    node_count = 1
    flags = ("--table-memory=2MiB",)

    def test_a_prefix_is_deleted_although_list_fails(self):
        (keys,) = self.create("cfg")
        keys.fill({f"tmp/{number}": "v" * 1000 for number in range(3000)} | {"color": "blue"})
        self.ctl("delete cfg tmp/0")
        self.refuses("list cfg", 1, "QUOTA_EXCEEDED")
        self.assertEqual(self.out("delete cfg --prefix=tmp/"), "deleted 2999\n")
        self.assertEqual(self.lines(self.follow("watch cfg"), 3),
                         ["reset", "put color blue", "synced"])


class OutageTest(CommandCase):
    def test_watch_outlives_each_node_and_an_outage_has_its_own_exit_code(self):
        self.create("cfg", replicas=3)
        self.ctl("put cfg k 0")
        patient, hasty = self.follow("watch cfg"), self.follow("watch cfg --timeout=5s")
        self.assertEqual(self.lines(patient, 3), ["reset", "put k 0", "synced"])
        for node in (1, 2, 3):
            self.cluster.kill(node)
            self.cluster.start()
            self.cluster.leader("cfg", 0)
            self.ctl(f"put cfg k {node}")
            events = iter(lambda: self.lines(patient, 1)[0], "")
            self.assertEqual(next(line for line in events if line != "synced"), f"put k {node}")
        commands = ("put cfg k v", "put cfg k v --if-absent", "delete cfg k", "delete cfg --all",
                    "get cfg k", "list cfg", "watch cfg")
        # First without a majority, and then without any node.
        for nodes in ((1, 2), (3,)):
            for node in nodes:
                self.cluster.kill(node)
            self.ctl("get cfg k --timeout=3s", 4)
            started = {line: self.follow(f"{line} --timeout=2s") for line in commands}
            self.assertEqual({line: process.wait() for line, process in started.items()},
                             dict.fromkeys(commands, 4))
        self.assertEqual(hasty.wait(), 4)
        self.cluster.start()
        self.assertEqual(self.out("get cfg k"), "3\n")


if __name__ == "__main__":
    case_report.main()
