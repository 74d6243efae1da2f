"""Age alone never stops a node: dead data gives way before the disk is full, and neither memory nor
the work of a start follows the length of a log. `./dev soak` tests the same at length.

usage: aging_test.py QUORUMD QUORUMCTL [OLD_QUORUMD]

With OLD_QUORUMD, of an earlier release, that program fills the disk, and QUORUMD must free it.
"""

import itertools
import json
import os
import sys
import tempfile
import time
import unittest
from pathlib import Path

import case_report
import generated_stubs
import small_disks
from bulk_appends import BulkAppends, request
from local_cluster import wait_until
from metered_cluster import MeteredCluster
from small_disks import MIB

QUORUMD, QUORUMCTL, *OLD_QUORUMD = (os.path.abspath(path) for path in sys.argv[1:])
# The lowest that a node accepts. It takes appends again with an eighth more.
FREE_MIN = 256 * MIB
CAN_MOUNT = small_disks.enter_mount_namespace()


def setUpModule():
    generated_stubs.make(unittest.enterModuleContext(tempfile.TemporaryDirectory()))


@unittest.skipUnless(CAN_MOUNT, "this machine does not allow mounts")
class NodeCase(unittest.TestCase):
    first_program = QUORUMD

    def setUp(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.disk = self.enterContext(small_disks.in_memory(folder / "disk1", 1024 * MIB))
        self.cluster = self.enterContext(MeteredCluster(self.first_program, QUORUMCTL, folder, 1))
        self.cluster.flags = [f"--disk-free-min-bytes={FREE_MIN}"]
        self.start()

    def start(self):
        self.cluster.start()
        self.writer = BulkAppends(self.enterContext(self.cluster.channel(1)))

    def restart(self):
        self.assertEqual(self.cluster.terminate(1), 0)
        self.cluster.quorumd = QUORUMD
        self.start()

    def create(self, topic, partitions, *settings):
        config = " ".join(f"--config={setting}" for setting in settings)
        self.cluster.ctl(f"topic create {topic} --partitions={partitions} {config}")

    def leave_room(self, room):
        small_disks.fill(self.disk, left=FREE_MIN + room)

    def await_append(self, appends):
        wait_until("the node frees space and takes the append", lambda: self.writer.fits(appends),
                   pause=0.1)

    def write_until_full(self, requests):
        for appends in requests:
            if not self.writer.fits(appends):
                return
            # The node looks at its disk only now and then.
            time.sleep(0.005)

    def updates(self):
        """Overwrites four keys in each partition of `orders`, with 0.5 MiB a turn."""
        return itertools.cycle([request("orders", 16, 32 << 10, b"%d" % key) for key in range(4)])

    def fill_with_four_topics(self):
        """They share all files, and `largest` has too little of them to be worth a rewrite."""
        together = request("largest", 1, 150_000)
        self.create("largest", 1)
        for topic in "bcd":
            self.create(topic, 1)
            together.MergeFrom(request(topic, 1, 120_000))
        for _ in range(400):
            self.writer.append(together)
        # The WAL is in tables afterwards, so only the deletion can free space.
        self.assertEqual(self.cluster.terminate(1), 0)
        self.start()
        self.leave_room(-MIB)
        wait_until("STORAGE_FULL", lambda: not self.writer.fits(request("b", 1, 1)))


class AgingTest(NodeCase):
    def test_default_compacted_partitions_are_compacted_before_the_disk_is_full(self):
        self.create("orders", 16, "cleanup.policy=compact")
        self.leave_room(128 * MIB)
        # Twice the room, and a quarter of what reaches segment.bytes. A busy machine may compact
        # more slowly than this writes, so the case waits out a refusal.
        for appends in itertools.islice(self.updates(), 512):
            self.await_append(appends)
        self.assertEqual(len(self.cluster.ctl("table orders:15 -o json").splitlines()), 4)

    def test_early_compaction_of_live_keys_leaves_room_for_appends(self):
        # The images are as large as the logs, whose space returns only later. So the compaction
        # must begin well before the logs have taken half of the headroom.
        self.create("items", 32, "cleanup.policy=compact")
        self.leave_room(FREE_MIN // 8 + 96 * MIB)
        distinct = (request("items", 32, 32 << 10, b"%d" % key) for key in itertools.count())
        for appends in itertools.islice(distinct, 40):
            self.writer.append(appends)

        def is_compacted():
            self.writer.append(request("items", 32, 1))
            return "image fold" in self.cluster.ctl("quorum describe items:0")

        wait_until("an early compaction", is_compacted, pause=0.5)
        for appends in itertools.islice(distinct, 16):
            self.writer.append(appends)

    def test_deleting_a_topic_frees_a_full_disk(self):
        self.fill_with_four_topics()
        self.cluster.ctl("topic delete largest")
        self.await_append(request("b", 1, 1))

    def test_a_partial_trim_frees_records_that_were_written_without_a_policy(self) -> None:
        self.create("orders", 1)
        # The trim leaves about 20 records, and two segments of 64 MiB lie wholly below them.
        for number in range(315):
            self.writer.append(request("orders", 1, MIB // 2, b"%d" % number))
        # The points must survive a restart, which also moves the WAL into tables.
        self.restart()
        self.leave_room(-MIB)
        wait_until("STORAGE_FULL", lambda: not self.writer.fits(request("orders", 1, 1, b"probe")))

        def records() -> list[dict[str, str]]:
            lines = self.cluster.ctl(f"tail orders:0 --from={start} --max=20 -o json")
            return list(map(json.loads, lines.splitlines()))

        first = json.loads(self.cluster.ctl("tail orders:0 --from=earliest --max=1 -o json"))
        start = int(first["offset"]) + 290
        kept = records()
        self.cluster.ctl("topic alter orders --config=cleanup.policy=delete")
        self.cluster.ctl(f"topic trim orders:0 --before={start}")
        self.await_append(request("orders", 1, 1))
        self.restart()
        offsets = json.loads(self.cluster.ctl("offsets orders:0 -o json"))
        self.assertEqual(int(offsets["earliestOffset"]), start)
        self.assertTrue(len(kept) == 20 and records() == kept)

    def test_memory_does_not_multiply_producers_by_points(self):
        partitions, producers = 50, 300
        # The small segments stand for age: retention makes 16 points in each of its periods.
        self.create("events", partitions, "cleanup.policy=delete", "segment.bytes=32KiB")
        ids = [self.writer.new_producer() for _ in range(producers)]
        stamps = ({"producer_id": producer, "producer_epoch": 0, "base_sequence": sequence}
                  for sequence in itertools.count() for producer in ids)

        def heap_after(turns, size):
            for stamp in itertools.islice(stamps, turns):
                self.writer.append(request("events", partitions, size, **stamp))
            # The first start replays the WAL, which leaves up to 45 MiB in the heap.
            self.restart()
            self.restart()
            return self.cluster.memory(1, "RssAnon") // MIB

        young = heap_after(producers, 1)
        old = heap_after(40 * 4, 8200)
        print(f"heap: {young} MiB, and {old} MiB after 40 points")
        # A copy of the producers for each point takes 120 MiB more. Without copies, it is 30.
        self.assertLess(old - young, 60)

    def test_a_start_reads_little_of_each_replica(self):
        partitions = 300
        self.create("events", partitions)
        self.restart()
        empty = self.cluster.io(1, "syscr")
        appends = request("events", partitions, 100)
        for _ in range(300):
            self.writer.append(appends)
        self.restart()
        self.assertLessEqual((self.cluster.io(1, "syscr") - empty) // partitions, 100)


if OLD_QUORUMD:

    class FullDiskOfOldReleaseTest(NodeCase):
        first_program = OLD_QUORUMD[0]

        def test_uncompacted_logs_are_freed(self):
            self.create("orders", 16, "cleanup.policy=compact")
            self.leave_room(128 * MIB)
            self.write_until_full(itertools.islice(self.updates(), 512))
            table, used = self.cluster.ctl("table orders:0 -o json"), self.cluster.disk_used(1)
            self.restart()
            wait_until("half of the logs are freed",
                       lambda: self.cluster.disk_used(1) < used - 64 * MIB)
            self.assertEqual(self.cluster.ctl("table orders:0 -o json"), table)
            self.await_append(next(self.updates()))

        def test_a_topic_that_it_has_deleted_is_freed(self):
            self.fill_with_four_topics()
            self.cluster.ctl("topic delete largest")
            self.restart()
            self.await_append(request("b", 1, 1))


if __name__ == "__main__":
    case_report.main()
