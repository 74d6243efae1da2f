"""Each kind of file in a data directory is deleted under running nodes.

usage: lost_files_test.py QUORUMD QUORUMCTL
"""

import os
import secrets
import shutil
import subprocess

import case_report
from local_cluster import LocalCluster, wait_until
from lost_files_case import WAL, LostFilesCase
from noise import noise
from operator_case import SMALL_NODES
from quorumctl_case import QUORUMD

TABLES, BLOBS, IMAGES = "db/*.sst", "db/*.blob", "images/*.image"
VITAL = ("acked_floor", "db/CURRENT", "db/MANIFEST-*", TABLES)
DISPENSABLE = ("founding_nodes", "lock", "peers", "reserve", "db/LOCK", "db/IDENTITY",
               "db/OPTIONS-*")


class EveryKind:
    """The cases for each choice of `victims`, the nodes that lose files."""

    def delete(self, pattern):
        for node in self.victims:
            for path in self.find(node, pattern):
                path.unlink()

    def wipe(self):
        for node in self.victims:
            # The node may write its file `peers` again meanwhile.
            while (directory := self.root / f"data{node}").exists():
                shutil.rmtree(directory, ignore_errors=True)

    def await_report(self, name):
        for node in self.victims:
            self.assertIn("lost", self.cluster.await_page(node, "readyz", 503, name))
            wait_until("the log names the file", lambda node=node: name in self.log(node))

    def make_image(self):
        self.put("large", secrets.token_hex(50_000))
        offset = int(self.json("get cfg large")["offset"])
        for node, address in self.cluster.addresses.items():
            # Until then, the replica could compact its log again.
            ask = f"quorum describe cfg:0 --stale-ok --bootstrap={address}"
            wait_until("the log is trimmed", lambda ask=ask: offset < int(
                self.json(ask).get("logStartOffset", 0)), pause=0.5)
            self.find(node, IMAGES)

    def assert_backup_has_all_keys(self):
        self.ctl(f"backup --all --to={self.root}/backup")
        self.assert_restore_has_all_keys()

    def assert_restore_has_all_keys(self):
        (self.root / "new").mkdir()
        with LocalCluster(QUORUMD, self.root / "new", 1, SMALL_NODES) as new:
            new.start()
            there = f"--bootstrap={new.addresses[1]}"
            self.ctl(f"restore cfg --from={self.root}/backup --replicas=1 {there}")
            self.assert_has_all_keys(there)

    def assert_no_write_is_acknowledged(self):
        self.assertNotEqual(self.ctl("put cfg late v --timeout=3s", None).returncode, 0)

    def assert_only_serves(self, name):
        self.await_report(name)
        self.assertIn("lost", self.ctl("doctor", 10).stdout)
        if len(self.victims) < self.nodes:
            self.put("without-the-victim")
            self.assert_backup_has_all_keys()
            self.cluster.kill(min(set(self.cluster.addresses) - set(self.victims)))
            self.assert_no_write_is_acknowledged()
        else:
            self.assert_no_write_is_acknowledged()
            self.cluster.await_page(1, "stoppable", 503, "lost")
            self.ctl(f"node prepare-stop 1 --http={self.cluster.http_addresses[1]} --timeout=3s", 1)
            self.assert_has_all_keys()
            self.assert_backup_has_all_keys()
        for node in self.victims:
            self.cluster.check_runs(node)
            self.assertNotIn("DISK_STUCK", self.log(node))

    def test_a_wal_is_repaired_each_time(self):
        self.lose_wal(self.victims)
        self.lose_wal(self.victims)
        self.assert_writes_survive_a_crash()

    def test_the_acked_floor(self):
        self.delete("acked_floor")
        self.assert_only_serves("acked_floor")

    def test_current(self):
        self.delete("db/CURRENT")
        self.assert_only_serves("CURRENT")

    def test_the_manifest(self):
        self.delete("db/MANIFEST-*")
        self.assert_only_serves("MANIFEST")

    def test_the_tables(self):
        self.crash()
        self.put("unflushed")
        self.delete(TABLES)
        self.assert_only_serves(".sst")

    def test_the_whole_directory(self):
        self.wipe()
        self.assert_only_serves(str(self.root))

    def test_blob_files_are_reported_and_stop_no_writes(self):
        self.crash()
        self.put("unflushed")
        self.delete(BLOBS)
        self.await_report(".blob")
        self.put("later")
        self.assert_backup_has_all_keys()

    def test_an_image_is_downloaded_again_or_reported(self):
        self.make_image()
        self.delete(IMAGES)
        if len(self.victims) == self.nodes:
            self.await_report("image")
        else:
            self.find(self.victims[0], IMAGES)
            self.assert_writes_survive_a_crash()

    def test_files_that_no_start_needs_stop_nothing(self):
        for pattern in DISPENSABLE:
            self.delete(pattern)
        # The repair proves that the node has checked its files.
        self.lose_wal(self.victims)
        for node in self.victims:
            self.find(node, "peers")
        self.assert_writes_survive_a_crash()


class OnlyNodeTest(EveryKind, LostFilesCase):
    victims = (1,)

    def test_the_cases_cover_every_file(self):
        self.crash()
        self.make_image()
        kinds = (WAL, BLOBS, IMAGES, *VITAL, *DISPENSABLE)
        self.cluster.terminate(1)
        self.assertEqual([path for path in self.find(1, "**/*")
                          if path.is_file() and not any(map(path.match, kinds))], [])

    def test_a_wal_that_logrotate_has_replaced(self):
        def rotate(wal):
            wal.rename(f"{wal}.1")
            wal.touch()

        self.lose_wal([1], rotate)
        self.assert_writes_survive_a_crash()

    def test_a_wal_that_logrotate_has_truncated(self):
        def truncate_and_write(wal):
            os.truncate(wal, 0)
            self.put("behind-the-hole")

        self.lose_wal([1], truncate_and_write)
        self.assert_writes_survive_a_crash()

    def test_a_graceful_stop_repairs_a_wal_that_was_just_deleted(self):
        self.delete(WAL)
        self.assertEqual(self.cluster.terminate(1), 0)
        self.cluster.start()
        self.assert_has_all_keys()

    def test_writes_resume_when_a_moved_file_is_back(self):
        (floor,) = self.find(1, "acked_floor")
        moved = floor.rename(self.root / "moved")
        self.await_report("acked_floor")
        moved.rename(floor)
        self.cluster.await_page(1, "readyz")
        self.assert_writes_survive_a_crash()

    def copy_away(self, path):
        """As mv does between two file systems. Returns the copy, once the loss is reported."""
        copy = shutil.copytree(path, self.root / "away")
        while path.exists():
            shutil.rmtree(path, ignore_errors=True)
        self.await_report(str(self.root))
        return copy

    def assert_a_crash_leaves_all_keys(self):
        # The refusal also gives the node the time for two looks at its files.
        self.assertNotEqual(self.ctl("put cfg late v --timeout=5s", None).returncode, 0)
        self.cluster.await_page(1, "readyz", 503, "a copy does not")
        self.cluster.kill(1)
        self.assert_the_directory_has_all_keys()

    def assert_the_directory_has_all_keys(self):
        dump = subprocess.run(
            [QUORUMD, "dump", "backup", f"--data-dir={self.root}/data1", "--topic=cfg",
             f"--to={self.root}/backup"], check=False, capture_output=True, text=True)
        # The node's own bookkeeping may have gone on after the copy, which the dump must report.
        self.assertTrue(dump.returncode == 0 or "reason=INCOMPLETE" in dump.stderr, dump.stderr)
        self.assert_restore_has_all_keys()

    def test_a_database_that_was_copied_back_survives_a_crash(self):
        database = self.root / "data1/db"
        shutil.copytree(self.copy_away(database), database)
        self.assert_a_crash_leaves_all_keys()

    def test_a_database_that_was_copied_back_starts_after_a_graceful_stop(self):
        database = self.root / "data1/db"
        shutil.copytree(self.copy_away(database), database)
        self.assertEqual(self.cluster.terminate(1), 0)
        self.cluster.start()
        self.assert_writes_survive_a_crash()

    def test_a_graceful_stop_leaves_a_copy_from_before_a_flush_readable(self):
        database = self.root / "data1/db"
        older = shutil.copytree(database, self.root / "older")
        # The node answers the loss of its WAL with a flush.
        self.delete(WAL)
        wait_until("the flush has ended", lambda: "durable again" in self.log(1))
        self.copy_away(database)
        older.rename(database)
        current = (database / "CURRENT").read_text()
        self.assertEqual(self.cluster.terminate(1), 0)
        self.assertEqual((database / "CURRENT").read_text(), current)
        self.assert_the_directory_has_all_keys()

    def test_a_directory_that_was_replaced_by_a_link_to_its_copy_survives_a_crash(self):
        directory = self.root / "data1"
        directory.symlink_to(self.copy_away(directory))
        self.assert_a_crash_leaves_all_keys()

    def test_flushes_and_compactions_lose_no_file(self):
        self.ctl("topic create events --config=cleanup.policy=delete "
                 "--config=retention.bytes=1000000")
        wals = set()
        while len(wals) < 10:
            self.ctl("append events:0 --batch=1", stdin=f"{noise(500_000)}\n" * 20)
            self.put("large", secrets.token_hex(50_000))
            wals.update(self.find(1, WAL))
        self.assertEqual(self.cluster.lost_file_reports(1), [])

        # A flush that is still due may retire a deleted WAL, which is then no loss to report.
        def delete_wals_until_reported():
            for wal in (self.root / "data1").glob(WAL):
                wal.unlink(missing_ok=True)
            return self.cluster.lost_file_reports(1)

        wait_until("the loss of a WAL is reported", delete_wals_until_reported, pause=0.5)


class LeaderOfThreeTest(EveryKind, LostFilesCase):
    nodes = 3

    def setUp(self):
        super().setUp()
        self.victims = (self.cluster.leader("cfg", 0)[0],)


class AllThreeTest(EveryKind, LostFilesCase):
    nodes = 3
    victims = (1, 2, 3)

    def test_list_still_has_the_keys_of_a_wiped_image(self):
        self.make_image()
        self.assert_has_all_keys()
        self.wipe()
        self.await_report(str(self.root))
        for node in self.victims:
            wait_until("the image is missed", lambda node=node: "image_missing" in self.log(node))
        self.assert_has_all_keys()

    def test_a_node_may_not_stop_while_it_has_the_last_copy_of_the_keys(self):
        self.make_image()
        self.assert_has_all_keys()
        self.delete(IMAGES)
        for node in self.victims:
            self.cluster.await_page(node, "stoppable", 503, "quorumctl list cfg -o json")
        refused = self.ctl(
            f"node prepare-stop 1 --http={self.cluster.http_addresses[1]} --timeout=3s", 1)
        self.assertIn("quorumctl list cfg -o json", refused.stderr)
        findings = self.ctl("doctor", 10).stdout
        self.assertRegex(findings, r"(?i)critical.*no replica has the snapshot")
        failed = self.ctl(f"backup cfg --to={self.root}/backup --timeout=3s", None)
        self.assertIn("quorumctl list cfg -o json", failed.stderr)
        saved = self.ctl("list cfg -o json").stdout
        # A process without the keys must not block the restarts that other topics need.
        self.crash()
        self.cluster.await_page(1, "stoppable")
        self.ctl("topic delete cfg")
        self.ctl("topic create cfg --keys")
        self.ctl("import cfg", stdin=saved)
        self.assert_has_all_keys()

    def test_a_backup_saves_a_wiped_directory_with_tables_and_blob_files(self):
        self.crash()
        self.put("unflushed")
        self.wipe()
        self.await_report(str(self.root))
        self.assert_backup_has_all_keys()


if __name__ == "__main__":
    case_report.main()
