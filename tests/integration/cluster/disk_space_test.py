"""A full disk has a way out, and no command fills the disks with a copy that cannot fit.

usage: disk_space_test.py QUORUMD QUORUMCTL

The cases of a class share one cluster, and run in the order of their numbers.
"""

import os
import shutil

import case_report
from local_cluster import WAIT_SECONDS, wait_until
from noise import noise
from operator_case import (
    LOW_WATER_MIB,
    MIB,
    OperatorCase,
    enter_mount_namespace,
    leave_free,
)

FILLER = noise(MIB // 4)


class SpaceCase(OperatorCase):
    small_disks = True
    # The values of each topic's acknowledged records, without the filler.
    acknowledged: dict[str, list[str]]

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.acknowledged = {}

    @classmethod
    def fill(cls, **mib_by_topic: int) -> None:
        """Writes to the topics in turns, so that they share their files."""
        from quorum.v1 import log_pb2, log_pb2_grpc

        turns = sorted((number / mib, topic, str(number))
                       for topic, mib in mib_by_topic.items() for number in range(4 * mib))
        with cls.cluster.channel(1) as channel:
            for _, topic, value in turns:
                request = log_pb2.AppendRequest(topic=topic, partition=0,
                                                records=[{"value": (value + FILLER).encode()}])
                log_pb2_grpc.LogServiceStub(channel).Append(request, timeout=WAIT_SECONDS)
                cls.acknowledged.setdefault(topic, []).append(value)

    def check_records(self, topic: str) -> None:
        values = [value.removesuffix(FILLER)[:20] for value in self.values(f"{topic}:0")]
        self.assertEqual(values, self.acknowledged[topic])

    def await_margin(self, node: int, mib: int) -> None:
        """Leaves this much space above the low-water mark, and waits until the node reports it."""
        disk = self.folder / f"data{node}"
        leave_free(disk, LOW_WATER_MIB + mib)
        size = shutil.disk_usage(disk).total

        def is_reported() -> bool:
            nodes = self.doctor()["nodes"]
            return int(nodes[node - 1]["report"]["disk"]["sizeBytes"]) == size

        wait_until("the node has measured its disk", is_reported, pause=0.2)

    def probe(self) -> str:
        """Returns the error of an append, or nothing."""
        done = self.ctl("append probe:0 x --timeout=2s", None)
        return done.stderr if done.returncode else ""

    def await_appends(self) -> None:
        wait_until("appends work", lambda: not self.probe(), pause=0.5)


class FullDiskTest(SpaceCase):
    """Each topic that goes has less than half the size of the rest, and more than the 32 MiB that a
    full node must gain."""

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        for topic in ("orders", "clicks", "probe"):
            cls.ctl(f"topic create {topic}")
        cls.ctl("topic create events --config=cleanup.policy=delete")
        cls.fill(orders=52, clicks=44, events=100)
        cls.ctl("backup orders --to=saved")

    def fill_up(self) -> None:
        self.await_margin(1, -2)
        wait_until("appends are refused", lambda: "STORAGE_FULL" in self.probe())

    def test_1_a_restore_that_cannot_fit_changes_nothing(self) -> None:
        self.await_margin(1, 16)
        before = self.topic_ids()
        for target in ("--as=copy", "--as=probe --replace",
                       f"--as=probe --replace-id={before['probe']}"):
            self.refuses(f"restore orders --from=saved {target} --timeout=10s", 5, "--force")
        self.assertEqual(self.topic_ids(), before)
        self.assertEqual(self.probe(), "")

    def test_2_a_restore_uses_the_space_of_the_topic_that_it_replaces(self) -> None:
        self.await_margin(1, 44)
        self.assertIn("restored", self.ctl("restore --from=saved --replace --timeout=80s").stdout)
        wait_until("the old topic's space is free", lambda: shutil.disk_usage(
            self.folder / "data1").free > (LOW_WATER_MIB + 32) * MIB, pause=0.2)
        self.await_appends()
        self.check_records("orders")

    def test_3_deleting_a_topic_ends_the_refusals(self) -> None:
        self.fill_up()
        command = self.await_finding("full")["command"]
        self.assertIn("clicks", self.ctl(command.removeprefix("quorumctl ")).stdout)
        self.ctl("topic delete clicks")
        self.await_appends()
        self.check_records("events")

    def test_4_trimming_a_topic_ends_the_refusals(self) -> None:
        self.fill_up()
        end = int(self.json("offsets events:0")["latestOffset"])
        self.ctl(f"topic trim events:0 --before={end - 8}")
        del self.acknowledged["events"][:-8]
        self.await_appends()
        self.check_records("events")

    def test_5_a_topic_without_a_policy_can_be_emptied(self) -> None:
        self.fill_up()
        self.ctl("topic alter orders --config=cleanup.policy=delete")
        self.ctl(f"topic trim orders:0 --before={self.json('offsets orders:0')['latestOffset']}")
        self.await_appends()
        self.check_records("events")

    def test_6_enlarging_the_disk_ends_the_refusals(self) -> None:
        self.fill_up()
        self.await_margin(1, 64)
        self.await_appends()


class NewReplicasTest(SpaceCase):
    nodes = 3

    def test_a_copy_is_advised_and_accepted_only_if_it_fits(self) -> None:
        self.ctl("topic create probe --replicas=3")
        for topic in ("clicks", "forced"):
            self.ctl(f"topic create {topic} --replicas=1")
            self.ctl(f"quorum alter {topic} --nodes=1 --wait")
        self.fill(clicks=12, forced=4)
        self.await_margin(3, 3)
        for command in ("topic alter clicks --replicas=3", "quorum alter clicks --nodes=1,2,3",
                        "quorum alter clicks:0 --nodes=3", "quorum add-voter clicks:0 --node=3"):
            self.refuses(command, 5, "--force")
        self.assertEqual(self.json("topic describe clicks")["replicaCount"], 1)
        self.assertNotIn("topic alter", self.await_finding("below 3").get("command", ""))
        self.assertEqual(self.probe(), "")
        # Only the new replicas need space.
        self.ctl("quorum alter clicks --nodes=1,2 --wait")
        self.refuses("node drain 1 --reduce", 5, "--force")
        self.ctl("topic alter forced --replicas=3 --force")

        self.await_margin(3, 64)
        self.ctl(self.await_finding("below 3")["command"].removeprefix("quorumctl "))
        wait_until("three voters", lambda: len(
            self.json("quorum describe clicks:0")["currentVoters"]) == 3, pause=0.2)
        self.cluster.kill(1)
        self.check_records("clicks")


class CompactedCopyTest(SpaceCase):
    """A compacted replica raises the low-water mark by its own size."""

    nodes = 2

    def test_a_copy_needs_space_for_its_compaction_too(self) -> None:
        lines = "".join(f"{number}={noise(MIB // 4)}\n" for number in range(48))
        for topic, policy, node in (("users", "compact", 1), ("clicks", "none", 1),
                                    ("probe", "none", 2)):
            self.ctl(f"topic create {topic} --replicas=1 --config=cleanup.policy={policy}")
            self.ctl(f"quorum alter {topic} --nodes={node} --wait")
        for topic in ("users", "clicks"):
            self.ctl(f"append {topic} -K=", stdin=lines)
        self.ctl("backup users --to=users")
        # One and a half times the size of each topic.
        self.await_margin(2, 18)
        for command in ("restore users --from=users --as=copy --replicas=2",
                        "topic alter users --replicas=2", "quorum alter users --nodes=1,2",
                        "quorum add-voter users:0 --node=2"):
            self.refuses(f"{command} --timeout=10s", 5, "--force")
        self.assertNotIn("copy", self.topic_ids())
        self.ctl("quorum alter clicks --nodes=1,2 --wait")

        self.await_margin(2, 64)
        self.ctl("restore users --from=users --as=copy --replicas=2")
        self.assertEqual(self.probe(), "")


class FullSeriesTest(OperatorCase):
    """Each backup has 1 MiB of its own, because the topic is new each time."""

    def setUp(self) -> None:
        self.series = self.mount(self._testMethodName, 64)

    def back_up(self, keep: int, code: int = 0) -> list[str]:
        """Returns the complete backups of the series."""
        self.ctl("topic delete state", None)
        self.ctl("append --create state:0", stdin=f"{FILLER}\n" * 4)
        self.ctl(f"backup --all --into={self.series} --keep={keep}", code)
        return sorted(name for name in os.listdir(self.series) if not name.endswith(".partial"))

    def fill_up(self, backups: int) -> list[str]:
        names = [self.back_up(7) for _ in range(backups)][-1]
        leave_free(self.series, 0.5)
        return names

    def test_a_lower_keep_frees_the_volume(self) -> None:
        old = self.fill_up(3)
        self.assertEqual(self.back_up(3, code=1), old)
        self.assertEqual(self.back_up(2)[:-1], old[-1:])
        self.ctl(f"verify {self.series}")

    def test_a_corrupt_backup_does_not_displace_an_intact_one(self) -> None:
        intact, corrupt = self.fill_up(2)
        [records] = (self.series / corrupt).glob("*.records")
        with records.open("r+b") as stream:
            stream.write(b"corrupt")
        self.ctl(f"backup --all --into={self.series} --keep=1 --timeout=10s", None)
        intact_ones = [name for name in os.listdir(self.series)
                       if self.ctl(f"verify {self.series}/{name}", None).returncode == 0]
        self.assertTrue(intact_ones, f"{intact} was pruned")

    def test_the_backups_of_a_lost_cluster_are_not_pruned(self) -> None:
        old = self.fill_up(2)
        (self.folder / "new").mkdir()
        with self.make_cluster(self.folder / "new") as cluster:
            cluster.start()
            new = f"--bootstrap={cluster.addresses[1]}"
            self.ctl(f"append --create state:0 {new}", stdin=f"{FILLER}\n" * 4)
            self.ctl(f"backup --all --into={self.series} --keep=1 {new}", 1)
        for name in old:
            self.ctl(f"verify {self.series}/{name}")

    def test_a_full_staging_directory_is_no_data_loss(self) -> None:
        self.back_up(1)
        self.shell(f"tar -cf whole.tar -C {self.series}/* .")
        leave_free(self.series, 0.5)
        said = self.ctl(f"verify whole.tar --temp-dir={self.series}", 1).stderr
        self.assertIn("--temp-dir", said)
        self.assertNotIn("DATA_LOSS", said)


if __name__ == "__main__":
    enter_mount_namespace()
    case_report.main()
