"""A cluster regains its tolerance of a zone's loss, and reports the partitions that lack it.

usage: zones_test.py QUORUMD QUORUMCTL
"""

import json
import tempfile
import unittest
from pathlib import Path

import case_report
import generated_stubs
from local_cluster import QUICK, wait_until
from metered_cluster import MeteredCluster
from quorumctl_case import QUORUMCTL, QUORUMD

METADATA = "__metadata:0"


def setUpModule():
    generated_stubs.make(unittest.enterModuleContext(tempfile.TemporaryDirectory()))


class ZonedCluster(MeteredCluster):
    """Node N is in the zone of the Nth letter. The first three nodes are the initial voters."""

    def __init__(self, folder, zones):
        self.zones = dict(enumerate(zones, 1))
        for node in self.zones:
            (folder / f"disk{node}").mkdir()
        super().__init__(QUORUMD, QUORUMCTL, folder, 3)
        self.flags = [*QUICK, "--move-after-ms=8s", "--balance-after-ms=1s"]

    def serve_flags(self, node):
        return [*super().serve_flags(node), f"--rack={self.zones[node]}"]


class ZonesTest(unittest.TestCase):
    def start(self, zones):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.cluster = self.enterContext(ZonedCluster(folder, zones))
        self.cluster.start()
        self.cluster.ctl("topic create orders --replicas=3")

    def add_node_4(self):
        self.cluster.join_with_empty_disk(4)
        self.cluster.await_ready(4)

    def await_zones(self, partition, zones):
        def has_them():
            quorum = json.loads(self.cluster.ctl(f"quorum describe {partition} -o json"))
            voters = quorum.get("currentVoters", [])
            return sorted(self.cluster.zones[voter["nodeId"]] for voter in voters) == list(zones)

        wait_until(f"the voters of {partition} are in the zones {zones}", has_them, pause=0.5)

    def await_at_risk(self, count):
        def reported():
            pages = map(self.cluster.metrics, self.cluster.processes)
            return max(page.get("quorum_partitions_rack_at_risk", -1) for page in pages)

        wait_until(f"{count} partitions are at risk", lambda: reported() == count, pause=0.5)

    def test_three_zones_return_with_the_only_node_of_one(self):
        self.start("abca")
        self.add_node_4()
        self.cluster.kill(3)
        self.await_zones("orders:0", "aab")
        self.cluster.start()
        for partition in ("orders:0", METADATA):
            self.await_zones(partition, "abc")
        self.await_at_risk(0)

        for node in (1, 4):
            self.cluster.kill(node)
        self.cluster.ctl("topic create without-zone-a --replicas=1")
        self.cluster.ctl("append orders:0 paid")

    def test_two_metadata_voters_in_one_zone_are_spread_when_a_third_zone_has_a_node(self):
        self.start("abac")
        self.add_node_4()
        for partition in ("orders:0", METADATA):
            self.await_zones(partition, "abc")

    def test_the_gauge_counts_partitions_that_could_be_spread_better(self):
        self.start("abac")
        # The controller does not move what an operator has placed.
        for partition in ("orders:0", METADATA):
            self.cluster.ctl(f"quorum alter {partition} --nodes=1,2,3 --wait")
        self.cluster.ctl("topic create single --replicas=1")
        self.await_at_risk(0)
        self.add_node_4()
        self.await_at_risk(2)
        for partition, left in (("orders:0", 1), (METADATA, 0)):
            self.cluster.ctl(f"quorum alter {partition} --nodes=1,2,4 --wait")
            self.await_at_risk(left)


if __name__ == "__main__":
    case_report.main()
