"""The size of a compacted topic follows its live data, without an operator and without new records.

usage: dead_data_test.py QUORUMD QUORUMCTL
"""

import os
import re
import shutil

import case_report
from gate_support import call, must
from local_cluster import wait_until
from operator_case import (
    LOW_WATER_MIB,
    MIB,
    OperatorCase,
    enter_mount_namespace,
    leave_free,
)

VALUE = os.urandom(MIB // 16)
# With VALUE they fill 3 MiB, which is more than a Get may scan.
LARGE_KEYS = [f"large-{number}" for number in range(48)]
SEGMENT = 4096


class DeadDataCase(OperatorCase):
    small_disks = True
    # Each topic gets these after its first compaction.
    later_settings = ""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.channel = cls.enterClassContext(cls.cluster.channel(1))
        cls.disk = cls.folder / "data1"

    @classmethod
    def create(cls, topic, partitions=1):
        cls.ctl(f"topic create {topic} --partitions={partitions} --config=cleanup.policy=compact")
        cls.ctl(f"offsets {topic}")

    @classmethod
    def put(cls, topic, keys, value, partition=0):
        """A value of None deletes the keys."""
        must(cls.channel, "Append", topic=topic, partition=partition,
             records=[{"key": key.encode(), "value": value} for key in keys])

    @classmethod
    def sizes(cls, topic):
        """The bytes of the image and of the log, for each partition."""
        answer = must(cls.channel, "DescribeQuorum", topics=[{"topic": topic}])
        return [(one.image.size, one.log_bytes) for one in answer.topics[0].partitions]

    @classmethod
    def compact_once(cls, topic):
        cls.ctl(f"topic alter {topic} --config=segment.bytes={SEGMENT}")
        wait_until(f"{topic} is compacted", lambda: all(
            image >= 3 * MIB for image, _ in cls.sizes(topic)), pause=0.2)
        if cls.later_settings:
            cls.ctl(f"topic alter {topic} {cls.later_settings}")


class AmpleDiskTest(DeadDataCase):
    """Each topic has an image of 3 MiB that is mostly dead, and gets no more records."""

    flags = ("--table-memory=0", "--scan-bytes-max=2MiB")
    SMALL_KEYS = [f"{number}" for number in range(2000)]

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for topic in ("deleted", "few", "shrunk", "history"):
            cls.create(topic)
        cls.put("few", cls.SMALL_KEYS, b"v")
        for topic in ("deleted", "few", "shrunk"):
            cls.put(topic, LARGE_KEYS, VALUE)
            cls.compact_once(topic)
        cls.get_before = call(cls.channel, "Get", topic="shrunk", partition=0, key="large-0")
        cls.put("deleted", LARGE_KEYS, None)
        cls.put("few", LARGE_KEYS, None)
        cls.put("shrunk", LARGE_KEYS, b"v")

        cls.put("history", ["only"] * len(LARGE_KEYS), VALUE)
        cls.ctl("backup history --to=history")
        cls.ctl("topic delete history")
        cls.ctl("restore history --from=history --as=restored")
        cls.ctl(f"topic alter restored --config=segment.bytes={SEGMENT} {cls.later_settings}")

    def check(self, topic, live):
        """The limit is that of docs/operations/sizing.md, "Disk"."""
        limit = 4 * sum(len(key) + len(value) for key, value in live.items()) + 1.5 * SEGMENT
        wait_until(f"{topic} has at most {limit} bytes",
                   lambda: sum(self.sizes(topic)[0]) <= limit, pause=0.5)
        self.assertEqual(len(self.ctl(f"table {topic} -o json").stdout.splitlines()), len(live))
        for key in ("0", "large-0", "only"):
            got = must(self.channel, "Get", topic=topic, partition=0, binary_key=key.encode())
            value = got.record.binary_value or got.record.value.encode()
            self.assertTrue(value == live.get(key, b""), key)

    def test_all_keys_are_deleted(self):
        self.check("deleted", {})

    def test_only_the_few_large_keys_are_deleted(self):
        self.check("few", dict.fromkeys(self.SMALL_KEYS, b"v"))

    def test_values_shrink_until_get_works_again(self):
        self.assertEqual(self.get_before.reason, "SCAN_LIMIT_EXCEEDED")
        self.check("shrunk", dict.fromkeys(LARGE_KEYS, b"v"))

    def test_a_restore_brings_overwritten_values(self):
        self.check("restored", {"only": VALUE})


class AmpleDiskWithHistoryTest(AmpleDiskTest):
    later_settings = "--config=history.ms=1s"


class FullDiskTest(DeadDataCase):
    # The lowest rate, so that doctor sees the dead images before they are compacted.
    flags = ("--compaction-rate=64KiB",)

    def calls_dead_images_dead(self):
        """The figures of a node may be 10 s old, so the first answers need not say so."""
        said = " ".join(finding["summary"] for finding in self.doctor()["findings"])
        return re.search(r"holds [\d.]+ (B|KiB) of live data, [\d.]+ MiB that await", said)

    def test_deleted_keys_are_not_called_live_and_give_way_to_another_topic(self):
        self.ctl("append --create orders:0 first")
        self.create("jobs", 16)
        empty = shutil.disk_usage(self.disk).used
        for partition in range(16):
            self.put("jobs", LARGE_KEYS, VALUE, partition)
        self.compact_once("jobs")
        # A restart empties the WAL. Afterwards only the images can free space.
        self.cluster.terminate(1)
        self.cluster.start()
        wait_until("the logs are freed", lambda: shutil.disk_usage(self.disk).used
                   < empty + 56 * MIB, pause=0.5)

        leave_free(self.disk, LOW_WATER_MIB + 8)
        for partition in range(16):
            self.put("jobs", LARGE_KEYS, None, partition)
        (self.disk / "other").write_bytes(bytes(10 * MIB))
        wait_until("doctor reports no live data", self.calls_dead_images_dead, pause=0.5)
        wait_until("the images are freed", lambda: shutil.disk_usage(self.disk).free
                   > (LOW_WATER_MIB + 36) * MIB, pause=0.5)
        self.ctl("append orders:0 second")


class FullDiskWithHistoryTest(FullDiskTest):
    later_settings = "--config=history.ms=1d"


class HistoryOnFullDiskTest(DeadDataCase):
    def losses(self):
        return self.cluster.metric(1, 'quorum_history_losses_total{cause="disk"}')

    def test_the_history_gives_way_only_below_the_low_water_mark(self):
        for topic in ("kept", "plain"):
            self.create(topic)
        self.ctl("topic alter kept --config=history.ms=1d,history.bytes=1GiB")
        for topic in ["kept"] * 16 + ["plain"]:
            self.put(topic, ["only"] * len(LARGE_KEYS), VALUE)
        past = "history kept --since=1h --keys-only"
        # A restart empties the WAL, whose flush would change the free space.
        self.cluster.terminate(1)
        self.cluster.start()
        self.cluster.leader("plain", 0)

        def is_compacted_early():
            # The mark includes 48 MiB for a compaction of the largest partition.
            leave_free(self.disk, LOW_WATER_MIB + 72)
            return "image fold" in self.ctl("quorum describe plain:0").stdout

        wait_until("an early compaction", is_compacted_early, pause=0.5)
        self.assertEqual(len(self.ctl(past).stdout.splitlines()), 16 * len(LARGE_KEYS))
        self.assertEqual(self.losses(), 0)

        leave_free(self.disk, LOW_WATER_MIB - 2)
        wait_until("the history is freed", lambda: shutil.disk_usage(self.disk).free
                   > (LOW_WATER_MIB + 36) * MIB, pause=0.5)
        self.ctl("append kept:0 --key=k v")
        self.refuses(past, 1, "HISTORY_COMPACTED")
        wait_until("the loss is counted", self.losses, pause=0.2)


if __name__ == "__main__":
    enter_mount_namespace()
    case_report.main()
