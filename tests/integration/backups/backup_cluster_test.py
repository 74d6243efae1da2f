"""Tests backups of a cluster that changes: reassignments, growth, elections and outages.

usage: backup_cluster_test.py QUORUMD QUORUMCTL
"""

import json
import os
import subprocess

import case_report
from backup_case import BackupCase
from local_cluster import wait_until


class ChangingClusterTest(BackupCase):
    nodes = 3

    def epoch(self, topic: str) -> int:
        return int(self.ctl(f"lead {topic} -- printenv QUORUM_LEAD_EPOCH"))

    def test_a_grown_topic_keeps_its_replicas_its_base_and_its_newer_records(self) -> None:
        self.ctl("topic create t --partitions=2 --replicas=1")
        self.ctl("quorum alter t:1 --nodes=1,2,3 --wait")
        self.ctl("append t:0 old")
        self.ctl("backup t --to=saved")
        self.ctl("restore --from=saved --replace")
        self.assertEqual(self.describe("t")["replicaCount"], 3)
        self.ctl("backup t --to=base")
        self.ctl("topic alter t --partitions=3")
        self.ctl("append t:2 new")
        self.assertIn("kept", self.ctl("restore --from=saved --replace"))
        self.assertRegex(self.ctl("backup t --to=next --base=base"), "records 2.*from the base")

    def test_fencing_tokens_rise_across_a_restore(self) -> None:
        self.ctl("topic create t --replicas=3")
        self.ctl("backup t --to=saved")
        for node in (1, 2, 3, 1):
            wait_until(f"node {node} leads",
                       lambda node=node: self.spawn(f"elect t:0 --to={node}").wait() == 0)
        first = self.epoch("t")
        self.ctl("restore --from=saved --replace")
        second = self.epoch("t")
        self.assertGreater(second, first)
        self.assertIn("kept", self.ctl("restore --from=saved --replace"))
        self.ctl(f"restore t --from=saved --replace-id={self.describe('t')['topicId']}")
        self.assertGreater(self.epoch("t"), second)
        self.ctl(f"restore t --from=saved --as=elsewhere --after-epoch={10**15}")
        self.assertGreater(self.epoch("elsewhere"), 10**15)
        self.assertIn("kept", self.ctl("restore --from=saved --after-epoch=5"))
        missed = self.ctl(f"restore --from=saved --after-epoch={10**15}", code=1)
        self.assertIn("--replace-id", missed)

    def test_all_saves_the_readable_topics_and_prunes_nothing(self) -> None:
        self.ctl("topic create orders --replicas=3")
        self.ctl("append orders:0 paid")
        self.ctl("topic create scratch --partitions=3 --replicas=1")
        self.ctl("backup --all --into=series")
        self.cluster.kill(3)
        self.ctl("offsets orders")
        for target in ("--to=saved", "--into=series --keep=1"):
            self.assertRegex(self.ctl(f"backup --all {target} --timeout=4s", code=4),
                             r"scratch is left out: .*scratch:\d")
        for command, result in (("verify series", b"verified orders"),
                                ("restore --all --from=series --replace", b"restored orders")):
            out, err = self.outputs(command, code=1)
            self.assertIn(result, out)
            self.assertIn("lacks topics", err)
        self.assertIn("verified orders", self.ctl("verify series orders"))
        self.assertIn("older backup", self.ctl("restore scratch --from=series", code=3))
        self.ctl("restore orders --from=saved --as=copy --replicas=1")
        self.assertEqual(self.histories("copy"), self.histories("orders"))
        self.cluster.start()
        self.assertIn("saved scratch", self.ctl("backup --all --to=saved"))
        self.assertEqual(self.outputs("verify saved")[1], "")
        # The backup without scratch does not count, and goes with the one before it.
        for backups in (3, 2):
            self.ctl("backup --all --into=series --keep=2")
            self.assertEqual(len(os.listdir(self.folder / "series")), backups)

    def test_refusals_during_an_outage_name_a_way_that_works(self) -> None:
        def live_nodes() -> int:
            nodes = json.loads(self.ctl("cluster describe -o json"))["nodes"]
            return sum(node.get("live", False) for node in nodes)

        self.ctl("topic create t --replicas=3")
        self.ctl("backup t --to=saved")
        restore = "restore t --from=saved --as=lost --replicas=1"
        self.ctl(restore)
        self.ctl("quorum alter lost --nodes=3 --wait")
        by_id = f"--replace-id={self.describe('lost')['topicId']}"
        self.cluster.kill(3)
        wait_until("the controller to miss node 3", lambda: live_nodes() == 2)
        self.assertIn("start the nodes", self.ctl("topic alter t --partitions=2", code=5))
        refused = self.spawn(f"{restore} --replace --timeout=4s", stderr=subprocess.PIPE)
        self.assertIn(by_id, refused.communicate()[1].decode())
        # The read is refused or times out. Nothing was changed, so the outcome is not unknown.
        self.assertNotIn(refused.returncode, (0, 6))
        self.assertIn("restored", self.ctl(f"{restore} {by_id}"))

    def test_the_last_node_saves_its_replica(self) -> None:
        self.ctl("topic create t --replicas=3")
        self.ctl("topic create keys --keys --replicas=3")
        self.ctl("put keys k v")
        self.fill("t", 20)
        for verb in ("read t:0", "get keys k"):
            self.ctl(f"{verb} --direct --bootstrap={self.cluster.addresses[1]}")
        self.cluster.kill(2)
        self.cluster.kill(3)
        self.assertIn("--stale-ok", self.ctl("backup t --to=saved --timeout=4s", code=4))
        for line in ("read t:0 --timeout=4s", "tail t:0 --until-end --timeout=4s",
                     "get keys k --timeout=4s", "list keys --timeout=4s"):
            self.assertIn("with --stale-ok", self.ctl(line, code=4), line)
        self.assertNotIn("with --stale-ok", self.ctl("tail t:0 --last=1 --timeout=4s", code=4))
        for verb in ("read t:0", "tail t:0 --until-end"):
            self.assertEqual(len(self.ctl(f"{verb} --stale-ok").splitlines()), 20)
        self.assertIn("may be old", self.outputs("backup --all --to=saved --stale-ok")[1])
        self.cluster.start()
        self.assertIn("may be old", self.outputs("restore t --from=saved --as=c --replicas=1")[1])
        self.assertEqual(self.histories("c"), self.histories("t"))


if __name__ == "__main__":
    case_report.main()
