"""Adds partitions and replicas with `quorumctl topic alter`, on three real nodes.

usage: growth_test.py QUORUMD QUORUMCTL
"""

import threading
from concurrent.futures import ThreadPoolExecutor

import case_report
import generated_stubs
from local_cluster import LocalCluster, wait_until
from quorumctl_case import QUORUMD, QuorumctlCase


class GrowthTest(QuorumctlCase):
    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        generated_stubs.make(str(cls.folder / "stubs"))
        cls.cluster = cls.enterClassContext(LocalCluster(QUORUMD, str(cls.folder)))
        cls.cluster.start()
        cls.environment["QUORUM_BOOTSTRAP"] = cls.cluster.addresses[1]

    def counts(self, topic: str) -> tuple[int, int]:
        described = self.json(f"topic describe {topic}")
        return described["partitionCount"], described["replicaCount"]

    def values(self, target: str) -> list[str]:
        return self.ctl(f"tail {target} --until-end --linearizable -o raw").stdout.split()

    def test_a_keyless_topic_grows_and_keeps_its_records(self) -> None:
        self.ctl("topic create events --partitions=2")
        self.ctl("append events:1 old")
        done = self.ctl("topic alter events --partitions=4")
        self.assertIn("partitions 4, replicas 3", done.stdout)
        self.assertIn("miss the new partitions", done.stderr)
        self.ctl("append events:3 --key=k new")
        self.assertEqual(self.values("events:1") + self.values("events:3"), ["old", "new"])
        self.assertEqual(self.ctl("topic alter events --partitions=4").stderr, "")
        self.refuses("append events:4 none", 3, "has no partition 4")

    def test_a_keyed_topic_grows_only_by_force(self) -> None:
        for policy in ("compact", "snapshot", "delete"):
            self.ctl(f"topic create {policy} --partitions=3 --config=cleanup.policy={policy}")
        self.ctl("append delete:2 keyless")
        self.ctl("append delete:2 --key=k keyed")
        for topic in ("compact", "snapshot", "delete"):
            self.refuses(f"topic alter {topic} --partitions=6", 5, "quorumctl rewrite")
            self.assertEqual(self.counts(topic), (3, 3))
            self.ctl(f"topic alter {topic} --partitions=6 --force")
            self.assertEqual(self.counts(topic), (6, 3))

    def test_one_key_among_many_empty_partitions_is_found(self) -> None:
        self.ctl("topic create sparse --partitions=120 --replicas=1")
        self.ctl("append sparse:119 --key=k keyed")
        self.refuses("topic alter sparse --partitions=240", 5, "partition 119 has records")

    def test_bad_input_changes_nothing(self) -> None:
        self.ctl("topic create fixed --partitions=2 --replicas=2")
        for flags, code, reason in [
            ("--partitions=0", 2, "whole number"),
            ("--replicas=1,2,3", 2, "whole number"),
            ("--partitions=3 --replicas=3", 2, "--replicas"),
            ("--partitions=3 --config=segment.bytes=8192", 2, "--config"),
            ("--config=segment.bytes=8192 --force", 2, "--partitions"),
            ("--partitions=1 --force", 5, "none can be removed"),
            ("--partitions=10001", 5, "10000"),
            ("--replicas=1", 5, "quorumctl quorum alter"),
            ("--replicas=4", 5, "NOT_ENOUGH_NODES"),
            ("--config=cleanup.policy=compact", 5, "quorumctl rewrite --compact"),
        ]:
            self.refuses(f"topic alter fixed {flags}", code, reason)
        for field in ("partitions", "replicas"):
            self.refuses(f"topic alter missing --{field}=3", 3, "no topic missing")
            self.refuses(f"topic alter __metadata --{field}=3", 5, "INTERNAL_TOPIC")
            self.refuses("topic apply -", 5, f"topic alter --{field}",
                         f'{{"topics": [{{"name": "fixed", "{field}": 3}}]}}')
        self.assertEqual(self.counts("fixed"), (2, 2))

    def test_a_reassignment_changes_the_count_and_keeps_the_file_valid(self) -> None:
        file = '{"topics": [{"name": "moved", "replicas": 1}]}'
        self.ctl("topic apply -", stdin=file)
        self.ctl("quorum alter moved --nodes=1,2,3 --wait")
        self.assertEqual(self.counts("moved"), (1, 3))
        self.assertEqual(self.ctl("topic apply -", stdin=file).stdout, "kept moved\n")

    def test_100_partitions_get_three_replicas_without_a_lost_append(self) -> None:
        from quorum.v1 import admin_pb2, admin_pb2_grpc

        self.ctl("topic create wide --partitions=100 --replicas=1")
        written: list[str] = []
        stop = threading.Event()

        def write() -> None:
            while not stop.is_set():
                numbers = [str(len(written) + n) for n in range(500)]
                self.ctl("append wide --key-separator==",
                         stdin="".join(f"{n}={n}\n" for n in numbers))
                written.extend(numbers)

        def has_three_voters() -> bool:
            request = admin_pb2.DescribeQuorumRequest(topics=[{"topic": "wide"}])
            with self.cluster.channel(1) as channel:
                topic = admin_pb2_grpc.AdminServiceStub(channel).DescribeQuorum(request).topics[0]
            return sum(len(p.current_voters) == 3 and not p.moving for p in topic.partitions) == 100

        writer = self.enterContext(ThreadPoolExecutor()).submit(write)
        self.addCleanup(stop.set)
        wait_until("the first appends", lambda: written or writer.done())
        self.ctl("topic alter wide --replicas=3")
        wait_until("three voters everywhere", has_three_voters, pause=0.2)
        stop.set()
        writer.result()
        # A third of the partitions had their only replica there.
        self.cluster.kill(3)
        self.addCleanup(self.cluster.start)
        self.assertEqual(sorted(self.values("wide"), key=int), written)


if __name__ == "__main__":
    case_report.main()
