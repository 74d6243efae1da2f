"""quorumctl while one node of three is down, and then two.

usage: outage_test.py QUORUMD QUORUMCTL

The cases of a class share one cluster, and run in the order of their numbers.
"""

import json
import os

import case_report
from gate_support import must
from local_cluster import wait_until
from operator_case import OperatorCase
from tcp_proxy import FarLink


class OutageTest(OperatorCase):
    nodes = 3

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.ctl("topic create orders --replicas=3")
        cls.ctl("topic create jobs --partitions=3 --replicas=1")
        cls.ctl("append orders:0 paid")
        cls.ctl("backup --all --into=nightly")
        cls.whole = "nightly/" + os.listdir(cls.folder / "nightly")[0]
        cls.cluster.kill(3)
        cls.ctl("offsets orders")

    def lacks_topics(self, command: str, code: int = 1) -> set[bool]:
        lines = self.ctl(f"{command} -o json", code).stdout.splitlines()
        return {json.loads(line).get("lacksTopics", False) for line in lines}

    def test_1_a_backup_that_lacks_a_topic_is_not_complete(self) -> None:
        self.ctl("backup --all --into=nightly --timeout=4s", 4)
        self.shell("tar -cf newest.tar -C nightly/$(ls nightly | tail -n 1) .")
        self.assertEqual(self.lacks_topics(f"verify {self.whole} --complete", 0), {False})
        for backup in ("nightly", "newest.tar"):
            self.assertEqual(self.lacks_topics(f"verify {backup}"), {True})
            self.refuses(f"verify {backup} --complete", 1, "lacks")

        restore = "restore --all --from=nightly --replace --replicas=2"
        said = self.ctl(restore, 1).stderr
        self.assertRegex(said, r"\bjobs\b")
        self.assertIn(self.whole, said)
        self.assertEqual(self.values("orders"), ["paid"])
        self.assertEqual(self.lacks_topics(restore), {True})
        self.refuses("restore jobs --from=nightly", 3, self.whole)

    def test_2_a_restore_keeps_its_replication_factor_without_one_node(self) -> None:
        wait_until("the controller misses node 3", lambda: sum(
            node.get("live", False) for node in self.json("cluster describe")["nodes"]) == 2)
        restore = f"restore orders --from={self.whole} --as=copy"
        self.refuses(f"{restore} --replicas=4", 5, "NOT_ENOUGH_NODES")
        self.ctl(restore)
        self.ctl("append copy:0 sent")
        self.assertEqual(self.json("topic describe copy")["replicaCount"], 3)
        self.cluster.start()
        wait_until("all partitions have their voters", lambda: json.loads(
            self.ctl("status -o json", None).stdout)["partitionsShortOfVoters"] == 0, pause=0.2)
        self.cluster.kill(2)
        self.assertEqual(self.values("copy"), ["paid", "sent"])

    def test_3_a_distant_operator_sees_the_partitions_without_a_leader(self) -> None:
        self.ctl(f"read copy:0 --linearizable --direct --bootstrap={self.cluster.addresses[1]}",
                 None)
        for node in set(self.cluster.processes) - {1}:
            self.cluster.kill(node)
        wait_until("no leader", lambda: self.ctl("status --timeout=2s", None).returncode == 10)
        proxy = FarLink(lambda _: self.cluster.addresses[1], round_trip_ms=150)
        distant = f"--direct --bootstrap={proxy.address} --timeout=6s"
        doctor = self.spawn(f"doctor -o json {distant}")
        self.assertIn("orders:0", self.ctl(f"status {distant}", 10).stdout)
        findings = json.loads(doctor.communicate()[0])["findings"]
        self.assertIn("orders:0", [name for found in findings for name in found["partitions"]])

    def test_4_a_backup_of_a_surviving_replica_is_not_complete(self) -> None:
        self.ctl("backup copy --to=survivor --stale-ok")
        self.ctl("verify survivor")
        self.refuses("verify survivor --complete", 1, "may lack")


class NoControllerTest(OperatorCase):
    """The only replica of `orders` is on node 1, so it keeps its leader without the others."""

    nodes = 3
    # The size of the blocks in which a node gets producer ids.
    BLOCK = 1000

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.ctl("topic create orders --replicas=1")
        cls.ctl("quorum alter orders --nodes=1 --wait")
        cls.environment["QUORUM_BOOTSTRAP"] = cls.cluster.addresses[1]

    def setUp(self) -> None:
        self.cluster.kill(1)
        self.cluster.start()

    def lose_the_controller(self) -> None:
        # A node asks for ids in the background. These changes pass the controller after that.
        self.ctl("topic create later --replicas=1")
        self.ctl("topic delete later")
        self.cluster.kill(2)
        self.cluster.kill(3)

    def test_1_the_first_producer_of_a_node_appends(self) -> None:
        self.lose_the_controller()
        self.ctl("append orders:0 first")

    def test_2_a_producer_appends_after_a_whole_block_of_ids_is_used(self) -> None:
        with self.cluster.channel(1) as channel:
            ids = {must(channel, "InitProducer").producer_id for _ in range(self.BLOCK)}
            self.lose_the_controller()
            self.ctl("append orders:0 second")
            ids.add(must(channel, "InitProducer").producer_id)
        self.assertEqual(len(ids), self.BLOCK + 1)

    def test_3_a_node_without_ids_blames_the_metadata_log(self) -> None:
        self.lose_the_controller()
        self.cluster.kill(1)
        self.cluster.start_node(1)
        self.ctl("append orders:0 named --producer=named")
        self.refuses("append orders:0 third --timeout=5s", 5, "metadata log")


if __name__ == "__main__":
    case_report.main()
