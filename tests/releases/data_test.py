"""Opens everything that a release has stored with today's programs. stored_data.py made the data.

usage: data_test.py RELEASE QUORUMD QUORUMCTL OWN_LOOPBACK CLOCK_BACK DIE_AT_WRITE

The last three are the libraries of this folder.
"""

import dataclasses
import json
import lzma
import pathlib
import shlex
import shutil
import signal
import sys
import tempfile
import time
import unittest

import case_report
import generated_stubs
import grpc
import interface
from key_data import ABANDONED, CHANGED, DAY, LEASES, PREFIX, KeyTopic, map_of
from local_cluster import wait_until
from mixed_cluster import (
    BOOTSTRAP,
    LEVEL_MIN,
    NODES,
    MixedCluster,
    Programs,
    SecuredCluster,
    address,
    enter_own_loopback,
    gauge,
    json_lines,
)
from release import LEVEL_SIX, LEVEL_ZERO, Release, part_of
from secured_data import CLIENTS, tenants_topic
from stamped import OPTIONS, Stamp, answer_of, connect, disconnect, reason_of
from stored_data import PADDING

RELEASE = Release(sys.argv[1])
QUORUMD, QUORUMCTL, LOOPBACK, CLOCK_BACK, DIE_AT_WRITE = (
    pathlib.Path(path).resolve() for path in sys.argv[2:])
RECORDED = RELEASE.read("stopped")["time"]
LEVEL = RELEASE.read("stopped").get("level", LEVEL_MIN)
# The name of the first producer that stored_data.py binds.
NAME = "first"
# A restored topic has a new id, and its leaders have new epochs.
NEW_AFTER_RESTORE = ("topicId", "leaderEpoch")


def setUpModule():
    stubs = tempfile.TemporaryDirectory()
    unittest.addModuleCleanup(stubs.cleanup)
    generated_stubs.make(stubs.name)


class DataCase(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.programs = Programs(QUORUMD, QUORUMCTL, self.folder)
        self.addCleanup(disconnect)
        self.cluster = self.new_cluster()

    def new_cluster(self, library="", **variables):
        return MixedCluster(self.folder, variables | {
            "LD_PRELOAD": f"{LOOPBACK} {CLOCK_BACK} {library}",
            "QUORUM_TEST_CLOCK_BACK_SECONDS": str(max(0, int(time.time()) - RECORDED)),
        })

    def ctl(self, words):
        return self.programs.output(f"quorumctl {words}")

    def check_dumps(self, note):
        """Reads each directory alone, because a running node would get lost records from others."""
        for command, recorded in note["dumps"].items():
            lines = self.programs.output(command).splitlines()
            self.assertEqual(len(lines), len(recorded), f"{command}: {lines}")
            for line, wanted in zip(lines, recorded, strict=True):
                missing = set(shlex.split(wanted)) - set(shlex.split(line))
                self.assertFalse(missing, f"{command}: {line}")

    def check_answers(self, note, ignored=()):
        for command, recorded in (note["answers"] | note.get("history", {})).items():
            wanted = [{name: line[name] for name in line if name not in ignored}
                      for line in recorded]
            # A node that has just started may not know yet how far its log is committed.
            current = " --linearizable" if " tail " in command else ""
            found = json_lines(self.programs.insist(command + current))
            # The records of a restored topic follow a reset.
            found = [line for line in found if "reset" not in line]
            self.assertEqual(part_of(found, wanted), wanted, command)
        for command, value in note.get("gets", {}).items():
            self.assertEqual(self.programs.insist(command), value, command)
        for topic in note.get("protected", []):
            self.assertIn("DELETION_PROTECTED",
                          self.programs.run(f"quorumctl topic delete {topic}").stderr)
        for partition, text in note["snapshots"].items():
            self.programs.insist(f"quorumctl snapshot download {partition} --to=downloaded")
            self.assertEqual((self.folder / "downloaded").read_text(), text)
            (self.folder / "downloaded").unlink()

    def check_producers(self, note):
        log = connect()
        for repeat in note["repeats"]:
            answer = Stamp(**repeat["stamp"]).append(log, b"once", b"owner")
            self.assertEqual((answer.base_offset, answer.duplicate), (repeat["offset"], True))
        for stamp in note["fenced"]:
            with self.assertRaises(grpc.RpcError) as caught:
                Stamp(**stamp).append(log, b"fenced", b"owner")
            self.assertEqual(reason_of(caught.exception), "PRODUCER_FENCED")

    def check_work_goes_on(self, note):
        log = connect()
        for repeat in note["repeats"]:
            answer = Stamp(**repeat["stamp"]).next().append(log, b"next", b"owner")
            self.assertFalse(answer.duplicate)
        offset = json.loads(self.ctl("append orders:0 now -o json"))["baseOffset"]
        record = json.loads(self.ctl(f"tail orders:0 --from={offset} --max=1 -o json"))
        self.assertLess(int(record["timestampMs"]) / 1000, RECORDED + 3600, "the clock is back")
        used = {repeat["stamp"]["producer_id"] for repeat in note["repeats"]}
        self.assertNotIn(Stamp.first(log, "orders", 0).producer_id, used)
        for topic, old_id in note["deleted"].items():
            self.assertEqual(self.programs.run(f"quorumctl offsets {topic}").returncode, 3)
            created = json.loads(self.ctl(f"topic create {topic} -o json"))
            self.assertGreater(int(created["topicId"]), int(old_id))
            self.assertEqual(self.ctl(f"tail {topic}:0 --until-end --linearizable -o json"), "")

    def check_tokens(self, topic, recorded, may_reset):
        page = recorded["page"]
        for token, wanted in ("", recorded["entries"]), (page["token"], page["entries"]):
            self.assertEqual(part_of(topic.entries(token), wanted), wanted)
        for earlier in recorded["watches"]:
            resumed = topic.watch(earlier)
            self.assertEqual(resumed["map"], map_of(recorded["entries"]))
        self.assertTrue(may_reset or not resumed["reset"])

    def check_keys(self, note):
        for name, recorded in note.get("keys", {}).items():
            topic = KeyTopic(name)
            # That log was never compacted, so only an unreadable token would lead to a reset.
            self.check_tokens(topic, recorded, may_reset=name != LEASES)
            for commit in recorded.get("commits", []):
                self.check_stamp_is_known(topic, commit["request"], commit["txn"])
            self.check_limit(topic, recorded)

    def check_limit(self, topic, recorded):
        if "limit" in recorded:
            with self.assertRaises(grpc.RpcError) as caught:
                topic.call("Put", key=PREFIX + "large", value="x" * recorded["limit"])
            self.assertEqual(reason_of(caught.exception), "QUOTA_EXCEEDED")

    def check_stamp_is_known(self, topic, request, txn):
        wanted = {"duplicate": True, "txn": txn}
        self.assertEqual(part_of(topic.commit(request | {"retry": True}), wanted), wanted)
        stamp = request["producer"]
        delayed = stamp | {"producerEpoch": stamp["producerEpoch"] - 1}
        with self.assertRaises(grpc.RpcError) as caught:
            topic.commit(request | {"producer": delayed})
        self.assertEqual(reason_of(caught.exception), "PRODUCER_FENCED")

    def check_version_is_refused(self, topic, version):
        with self.assertRaises(grpc.RpcError) as caught:
            topic.call("Put", key=CHANGED, value="refused", if_version=version)
        self.assertEqual(reason_of(caught.exception), "CONDITION_FAILED")

    def check_keys_go_on(self, note):
        for name, recorded in note.get("keys", {}).items():
            topic = KeyTopic(name)
            self.check_version_is_refused(topic, recorded["stale"])
            for entry in recorded["entries"]:
                if "key" in entry:
                    topic.call("Put", key=entry["key"], value="today", if_version=entry["version"],
                               ttl=DAY if "ttl" in entry else None)
            topic.await_expiry(ABANDONED)

    def check_restored_keys(self, note):
        for name, recorded in note.get("keys", {}).items():
            topic = KeyTopic(name)
            wanted = [{member: value for member, value in entry.items()
                       if member not in (*NEW_AFTER_RESTORE, "version")}
                      for entry in recorded["entries"]]
            self.assertEqual(part_of(topic.entries(), wanted), wanted)
            (changed,) = [entry for entry in recorded["entries"] if entry.get("key") == CHANGED]
            self.check_version_is_refused(topic, changed["version"])
            self.check_limit(topic, recorded)
            for entry in wanted:
                if "key" in entry:
                    self.assertIn("entry", topic.call("Get", key=entry["key"]), entry)

    def check_restore(self, topic, source, name, values):
        self.ctl(f"verify {source}")
        self.ctl(f"restore {topic} --from={source} --as={name}")
        printed = self.ctl(f"tail {name}:0 --until-end --linearizable -o raw")
        self.assertEqual(printed.replace(PADDING, "..."), values)

    def join_group(self):
        """Returns the kind of the first message that a member of Lead gets."""
        from quorum.v1 import lead_pb2, lead_pb2_grpc

        channel = self.enterContext(grpc.insecure_channel(f"ipv4:{BOOTSTRAP}", OPTIONS))
        lead = lead_pb2_grpc.LeadServiceStub(channel).Lead
        join = lead_pb2.LeadRequest(join={"topic": "orders", "member": "m", "instance": 1})
        answer = answer_of(lambda request, timeout: next(lead(iter([request]), timeout)), join)
        return answer.WhichOneof("kind")

    def bind(self, nodes, stamp):
        """Asks the leader for a grant in place of `stamp`."""
        from quorum.v1 import node_pb2, node_pb2_grpc

        topic = json.loads(self.programs.insist(f"quorumctl topic describe {stamp.topic} -o json"))
        request = node_pb2.ExchangeBindingsRequest(name=NAME, topics=[{
            "topic": stamp.topic, "topic_id": int(topic["topicId"]),
            "partitions": [{"partition": stamp.partition, "instance": 7, "replaces": {
                "producer_id": stamp.producer_id, "producer_epoch": stamp.producer_epoch}}]}])

        def answers():
            for node in nodes:
                with grpc.insecure_channel(address(node)) as channel:
                    call = node_pb2_grpc.NodeServiceStub(channel).ExchangeBindings
                    answer = answer_of(call, request).topics[0].partitions[0]
                if answer.HasField("holder"):
                    return [answer]
            return []

        return wait_until("an answer of the leader", answers)[0]

    def check_grant_replaces(self, nodes, fenced):
        owner = dataclasses.replace(fenced, producer_epoch=fenced.producer_epoch + 1)
        answer = self.bind(nodes, fenced)
        self.assertEqual((answer.holder.producer_epoch, answer.HasField("grant")),
                         (owner.producer_epoch, False))
        # A grant of unknown outcome is asked for again, so the answer may be that of a question.
        self.assertEqual(self.bind(nodes, owner).grant.instance, 7)
        with self.assertRaises(grpc.RpcError) as caught:
            owner.next().append(connect(), b"fenced")
        self.assertEqual(reason_of(caught.exception), "PRODUCER_FENCED")

    def check_next_owner(self, old):
        new = self.programs.take_grant("shards")
        self.assertGreater((new["epoch"], new["token"]), (old["epoch"], old["token"]))
        self.assertGreater(new["token"], old["token"])
        with self.assertRaises(grpc.RpcError) as caught:
            Stamp("shards", 0, old["producer_id"], old["producer_epoch"], 2).append(
                connect(), b"fenced", b"owner")
        self.assertEqual(reason_of(caught.exception), "PRODUCER_FENCED")

    def check_restored_epochs(self, note):
        restored = {f"{topic}:0": epoch for topic, epoch in note.get("epochs", {}).items()}
        for partition, epoch in (restored | note.get("inherited", {})).items():
            self.ctl(f"append {partition} --key=k now")
            last = self.ctl(f"tail {partition} --last=1 --until-end --linearizable -o json")
            self.assertGreater(int(json_lines(last)[-1]["leaderEpoch"]), epoch)

    def start(self, nodes, running=()):
        """Also waits until the cluster has raised its format level by itself."""
        for node in set(nodes) - set(running):
            self.cluster.spawn(self.programs, node)
        for node in nodes:
            # Without the other voters, a node is not ready.
            self.cluster.await_page(node, "/readyz" if nodes == NODES else "/livez")
            wait_until(f"node {node} has format level {LEVEL}",
                       lambda node=node: gauge(node, "format_level") == LEVEL, pause=0.05)

    def check_stored(self, note):
        self.check_answers(note)
        self.check_producers(note)
        self.check_keys(note)

    def check_newest_features(self, nodes):
        """They need no command and no restart."""
        wait_until("the silence timeout applies", lambda: all(
            gauge(node, "silence_timeout_seconds") == 0.75 for node in nodes), pause=0.05)
        self.programs.insist("quorumctl topic create newest --keys --by-prefix --replicas=1 "
                             "--config=history.ms=1d")
        self.ctl("topic delete newest")

    def check_directories(self, part, nodes=NODES):
        note = RELEASE.read(part)
        RELEASE.unpack(part, self.folder)
        self.check_dumps(note)
        with self.cluster:
            self.start(nodes)
            self.check_stored(note)
            self.check_newest_features(nodes)
            self.cluster.kill(nodes)
            self.start(nodes)
            self.check_stored(note)
            self.check_work_goes_on(note)
            self.check_restored_epochs(note)
            # Log sizes are stored from format level 3 on. Older ones are estimates.
            mark = "" if "epochs" in note else "~"
            self.assertRegex(self.ctl("topic list --sizes"), rf"\norders .* {mark}[\d.]+ \w*B\n")
            self.check_grant_replaces(nodes, Stamp(**note["fenced"][0]))
            self.assertEqual(self.join_group(), "joined")
            if "grant" in note:
                self.check_next_owner(note["grant"])
            self.check_keys_go_on(note)
            for consumer, unread in note.get("groups", {}).items():
                self.assertEqual(self.programs.insist(consumer), unread)
            self.cluster.stop(nodes)
        for node in nodes:
            self.programs.output(f"quorumd verify --data-dir=node{node}")
        logs = [self.programs.output(command) for command in note["dumps"] if " log " in command]
        self.assertRegex("".join(logs), rf"kind=control grant={NAME} producer_id=.* instance=7")


class DirectoriesTest(DataCase):
    def test_stopped_nodes(self):
        self.check_directories("stopped")

    def test_killed_nodes(self):
        self.check_directories("killed")


if RELEASE in (LEVEL_ZERO, LEVEL_SIX):

    class RaiseTest(DataCase):
        def setUp(self):
            super().setUp()
            self.note = RELEASE.read("killed")
            RELEASE.unpack("killed", self.folder)

        def kill_after_the_first_start(self, node):
            """Without a majority, the node can only mark its own directory."""
            with self.cluster:
                self.cluster.spawn(self.programs, node)
                self.cluster.await_page(node, "/livez")
            inspection = self.programs.output(f"quorumd recover inspect --data-dir=node{node}")
            self.assertIn(f"format_level={LEVEL_MIN}", inspection.splitlines()[0].split())

        def test_kills_after_the_first_start_and_during_the_raise(self):
            for node in NODES:
                self.kill_after_the_first_start(node)
            with self.new_cluster(DIE_AT_WRITE, QUORUM_TEST_DIE_AT="format-level") as doomed:
                for node in NODES:
                    doomed.spawn(self.programs, node)
                wait_until("a majority dies as it stores the raise",
                           lambda: len(doomed.ended()) >= 2)
                self.assertEqual(set(doomed.ended().values()), {-signal.SIGKILL})
            with self.cluster:
                self.start(NODES)
                self.check_stored(self.note)
                self.check_work_goes_on(self.note)

        def test_a_node_that_misses_the_raise_joins_later(self):
            with self.cluster:
                self.start((1, 2))
                self.start(NODES, running=(1, 2))
                # Only a node that has caught up can lead.
                for partition in ("__metadata:0", "orders:0"):
                    self.programs.insist(f"quorumctl elect {partition} --to=3")
                self.check_stored(self.note)
                self.check_work_goes_on(self.note)

        def join(self, node):
            """Returns the ids of all nodes, after a further one has come and gone."""
            self.cluster.join(self.programs, node)
            self.cluster.stop([node])
            described = json.loads(self.programs.insist("quorumctl cluster describe -o json"))
            return [each["nodeId"] for each in described["nodes"]]

        def producer_ids(self):
            """Each node has its own block of ids."""
            return [Stamp.first(connect(address(node)), "orders", 0).producer_id for node in NODES]

        if RELEASE == LEVEL_ZERO:

            def test_no_id_is_given_out_twice_after_a_compaction_of_the_metadata(self):
                # An id below 2^62 is from a block, and any earlier one of it may be in use.
                recorded = [repeat["stamp"]["producer_id"] for repeat in self.note["repeats"]]
                ids = [max(each for each in recorded if each < 2**62)]
                with self.cluster:
                    self.start(NODES)
                    ids += sorted(self.producer_ids())
                    self.assertCountEqual(self.join(4), [1, 2, 3, 4])
                    interface.fold_catalog(self.programs)
                    self.cluster.kill()
                    self.start(NODES)
                    ids += sorted(self.producer_ids())
                    self.assertCountEqual(self.join(5), [1, 2, 3, 4, 5])
                    self.check_producers(self.note)
                self.assertEqual(ids, sorted(set(ids)))


if RELEASE.has("backup"):

    class BackupTest(DataCase):
        def test_restore_into_a_new_cluster(self):
            note = RELEASE.read("backup")
            RELEASE.unpack("backup", self.folder)
            self.ctl("verify backup")
            with self.cluster:
                self.cluster.found(self.programs)
                self.ctl(f"restore {' '.join(note['topics'])} --from=backup")
                self.check_answers(note, ignored=NEW_AFTER_RESTORE)
                self.check_restored_keys(note)


if RELEASE.has("rewritten"):

    class StreamAndRewriteTest(DataCase):
        def setUp(self):
            super().setUp()
            self.enterContext(self.cluster).found(self.programs)

        def test_restore_a_stream(self):
            stream = lzma.decompress((RELEASE.folder / "stream.tar.xz").read_bytes())
            self.programs.pipe("quorumctl verify -", stream)
            self.programs.pipe("quorumctl restore --from=-", stream)
            self.check_answers(RELEASE.read("backup"), ignored=NEW_AFTER_RESTORE)

        def test_both_releases_rewrite_a_backup_to_the_same_records(self):
            note = RELEASE.read("rewritten")
            RELEASE.unpack("rewritten", self.folder)
            self.ctl(f"{note['rewrite']} --from=original --to=today")
            for backup in ("rewritten", "today"):
                self.ctl(f"verify {backup}")
                self.ctl(f"restore users --from={backup}")
                self.check_answers(note, ignored=NEW_AFTER_RESTORE)
                self.ctl("topic delete users")


if RELEASE.has("rescued"):

    class RescueAndDigestTest(DataCase):
        def test_restore_the_backups_of_a_stopped_node(self):
            note = RELEASE.read("rescued")
            RELEASE.unpack("rescued", self.folder)
            with self.cluster:
                self.cluster.found(self.programs)
                for topic in note["topics"]:
                    self.ctl(f"verify rescued-{topic}")
                    self.ctl(f"restore {topic} --from=rescued-{topic}")
                self.check_answers(note, ignored=NEW_AFTER_RESTORE)

        def test_a_topic_knows_the_backup_that_the_release_has_restored(self):
            restores = RELEASE.read("stopped")["digests"]
            for part in ("stopped", "rewritten"):
                RELEASE.unpack(part, self.folder)
            with self.cluster:
                self.start(NODES)
                self.programs.insist(f"quorumctl {restores['same']}")
                self.assertEqual(self.programs.run(f"quorumctl {restores['other']}").returncode, 5)


if RELEASE.has("series"):

    class SeriesTest(DataCase):
        def setUp(self):
            super().setUp()
            self.backups = RELEASE.read("series")["backups"]
            RELEASE.unpack("series", self.folder)

        def test_restore_each_backup_into_a_new_cluster(self):
            with self.cluster:
                self.cluster.found(self.programs)
                for number, (name, values) in enumerate(self.backups.items()):
                    self.check_restore("orders", f"series/{name}", f"copy-{number}", values)
                self.check_restore("orders", "series", "newest", self.backups[max(self.backups)])

        def test_the_series_goes_on(self):
            RELEASE.unpack("stopped", self.folder)
            with self.cluster:
                self.start(NODES)
                self.ctl("append orders:0 today")
                done = self.ctl("backup --all --into=series --keep=2")
                self.assertIn("from the base", done)
                names = sorted(path.name for path in (self.folder / "series").iterdir())
                self.assertEqual(names[:-1], [max(self.backups)])
                self.check_restore("orders", "series", "copy", self.backups[names[0]] + "today\n")


if RELEASE.has("merged"):

    class MergedSeriesTest(DataCase):
        def test_the_series_goes_on_and_each_backup_is_restored(self):
            backups = RELEASE.read("merged")["backups"]
            for part in ("stopped", "merged"):
                RELEASE.unpack(part, self.folder)
            with self.cluster:
                self.start(NODES)
                self.ctl("append frequent:0 today")
                self.assertIn("from the base", self.ctl("backup --all --into=merged"))
                for number, (name, values) in enumerate(backups.items()):
                    self.check_restore("frequent", f"merged/{name}", f"copy-{number}", values)
                self.check_restore("frequent", "merged", "newest", values + "today\n")


if RELEASE.has("secured"):

    class SecuredTest(DataCase):
        """The nodes have today's time, because new certificates are not valid in the past."""

        def setUp(self):
            super().setUp()
            self.note = RELEASE.read("secured")
            RELEASE.unpack("secured", self.folder)
            self.cluster = SecuredCluster(self.folder)

        def check_cluster(self):
            admin = SecuredCluster.as_admin(self.programs)
            shutil.copy(self.folder / "pki/ca/ca.crt", self.folder / "trust")
            with self.cluster:
                self.start(NODES)
                for command, recorded in self.note["answers"].items():
                    found = json_lines(admin.insist(command))
                    self.assertEqual(part_of(found, recorded), recorded, command)
                if "keys" in self.note:
                    self.check_tokens(tenants_topic(self.programs), self.note["keys"], False)
                missing = []
                for command, facts in self.note["calls"].items():
                    found = interface.command_facts(self.programs, command)
                    missing += [f"{command}: {fact}" for fact in facts if fact not in found]
                pages = interface.page_facts()
                missing += [fact for fact in self.note["pages"] if fact not in pages]
                self.assertEqual(missing, [])
                if LEVEL < 8:
                    self.check_prefixes_await_the_upgrade(admin)
                self.cluster.stop()

        def check_prefixes_await_the_upgrade(self, admin):
            command = "quorumctl access grant cn:shop read 'private/shop/*'"
            self.assertIn("FORMAT_LEVEL_TOO_LOW", admin.run(command).stderr)
            admin.insist("quorumctl cluster upgrade")
            admin.insist(command)

        def test_with_new_certificates(self):
            shutil.rmtree(self.folder / "pki")
            SecuredCluster.issue_certificates(self.programs, *CLIENTS)
            self.check_cluster()

        @unittest.skipIf(time.time() > RECORDED + 3600 * 86400, "the recorded CA has expired")
        def test_with_the_certificates_and_the_ca_of_the_release(self):
            self.ctl("certs node 1 --dir=pki --renew --days=1")
            self.check_cluster()


if RELEASE.has("recovered"):

    class RecoveredTest(DataCase):
        def test_node_that_the_release_has_recovered(self):
            self.check_directories("recovered", (1,))


if RELEASE.has("recovery"):

    class RecoveryTest(DataCase):
        def recover(self, make_plan):
            RELEASE.unpack("killed", self.folder)
            accept = RELEASE.read("recovery")["accept"]
            make_plan()
            self.programs.output(f"quorumd recover apply recovery.plan --data-dir=node1 {accept}")
            with self.cluster:
                self.start((1,))
                wait_until("a leader", lambda: not self.programs.run("quorumctl status").returncode)
                note = RELEASE.read("killed")
                self.check_answers(note)
                used = {repeat["stamp"]["producer_id"] for repeat in note["repeats"]}
                self.assertNotIn(Stamp.first(connect(), "orders", 0).producer_id, used)

        def test_plan_of_the_release(self):
            self.recover(lambda: shutil.copy(RELEASE.folder / "recovery.plan", self.folder))

        def test_inspection_of_the_release(self):
            lost = RELEASE.read("recovery")["lost"]
            shutil.copy(RELEASE.folder / "node1.inspection", self.folder)
            self.recover(
                lambda: self.ctl(f"recover plan node1.inspection {lost} --to=recovery.plan")
            )


if __name__ == "__main__":
    enter_own_loopback(LOOPBACK)
    case_report.main()
