"""A cluster regains its tolerance of a zone's loss, and reports the partitions that lack it.
Shrinking warns before it gives up a zone, and leaves nothing behind. A removed node's id can join
again.

usage: zones_test.py QUORUMD QUORUMCTL
"""

import json
import re
import socket
import subprocess
import tempfile
import unittest
from contextlib import suppress
from pathlib import Path

import case_report
import generated_stubs
from local_cluster import QUICK, WAIT_SECONDS, free_port, wait_until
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


class ZonesCase(unittest.TestCase):
    def start(self, zones, *flags):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.cluster = self.enterContext(ZonedCluster(folder, zones))
        self.cluster.flags += flags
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


class ZonesTest(ZonesCase):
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


class ShrinkTest(ZonesCase):
    def grow_to(self, zones):
        self.start(zones, "--balance-after-ms=0", "--move-after-ms=0")
        for node in range(4, len(zones) + 1):
            self.cluster.join_with_empty_disk(node)
        self.cluster.start()

    def resize(self, size):
        """Returns the warnings."""
        return subprocess.run([QUORUMCTL, "cluster", "resize", str(size), "--wait",
                               f"--bootstrap={self.cluster.addresses[1]}"],
                              capture_output=True, text=True, check=True).stderr

    def new_voters(self, topic):
        logs = "".join(Path(self.cluster.log(node)).read_text() for node in self.cluster.addresses)
        return set(map(int, re.findall(rf"p={topic}:.*voter added: node (\d+) ", logs)))

    def await_no_dialling(self, address):
        def is_quiet():
            with suppress(TimeoutError):
                listener.accept()[0].close()
                return False
            return True

        with socket.create_server(("127.0.0.1", int(address.split(":")[1]))) as listener:
            # A channel that still exists dials each second.
            listener.settimeout(4)
            wait_until(f"nobody dials {address}", is_quiet)

    def test_only_the_loss_of_a_zone_causes_a_warning_and_counts_as_a_risk(self):
        self.grow_to("aabcb")
        self.assertNotRegex(self.resize(4), r"\b(rack|zone)")
        self.assertRegex(self.resize(3), r"\b(rack|zone)")
        self.await_at_risk(2)

    def test_departing_nodes_get_no_copy_and_no_calls_and_can_return(self):
        self.grow_to("aaaaaa")
        cluster = self.cluster
        cluster.ctl("topic create logs --partitions=12 --replicas=3")
        wait_until("the topic is created",
                   lambda: "CREATING" not in cluster.ctl("topic describe logs -o json"))
        self.resize(3)
        self.assertEqual(self.new_voters("logs"), {1, 2, 3})

        moved, drained, removed = 3, 4, 6
        old = [cluster.addresses[node] for node in (moved, drained, removed)]
        for node in (moved, drained, removed):
            cluster.terminate(node)
        cluster.addresses[moved] = f"127.0.0.1:{free_port()}"
        cluster.start_node(moved)
        cluster.await_ready(moved)
        cluster.ctl(f"node remove {removed}")
        for address in old:
            self.await_no_dialling(address)

        cluster.start_node(drained)
        cluster.await_ready(drained)
        self.resize(4)
        cluster.ctl(f"quorum alter logs:0 --nodes=1,2,{drained} --wait")


class RemovedIdTest(ZonesCase):
    """A new directory takes the id of a removed node at once, and the old one stays out."""

    def setUp(self) -> None:
        self.start("aaaa", "--replace-after-ms=1h", "--move-after-ms=0", "--balance-after-ms=0")
        self.cluster.ctl("append orders:0 before")

    def rejoin(self, node: int) -> None:
        cluster = self.cluster
        old = cluster.data(node).rename(cluster.disk(node) / "old")
        cluster.join_with_empty_disk(node)
        cluster.await_ready(node)
        self.check_leads_with_all_records(node)

        cluster.terminate(node)
        new = cluster.data(node).rename(cluster.disk(node) / "new")
        old.rename(cluster.data(node))
        cluster.start_node(node)
        self.assertNotEqual(cluster.processes[node].wait(WAIT_SECONDS), 0)
        del cluster.processes[node]
        self.assertRegex(Path(cluster.log(node)).read_text(), "reason=FENCED.* was removed")
        cluster.data(node).rename(old)
        new.rename(cluster.data(node))
        cluster.start()
        self.check_leads_with_all_records(node)

    def check_leads_with_all_records(self, node: int) -> None:
        self.cluster.ctl(f"quorum alter orders:0 --nodes={node},1,2 --wait")

        def leads() -> bool:
            self.cluster.ctl(f"elect orders:0 --to={node}", check=False)
            return self.cluster.leader("orders", 0)[0] == node

        wait_until(f"node {node} leads", leads, pause=0.5)
        self.assertEqual(self.cluster.ctl("read orders:0 --linearizable -o raw"), "before\n")

    def test_the_id_of_a_drained_node_takes_replicas_again(self) -> None:
        self.add_node_4()
        self.check_leads_with_all_records(4)
        self.cluster.ctl("node drain 4 --wait")
        self.cluster.terminate(4)
        self.cluster.ctl("node remove 4")
        self.rejoin(4)

    def test_the_id_of_a_lost_voter_takes_its_place_again(self) -> None:
        self.cluster.kill(3)
        # The controller refuses this while it counts the node as live.
        wait_until("node 3 is removed", lambda: self.cluster.ctl("node remove 3 --lost", False),
                   pause=0.5)
        self.rejoin(3)


if __name__ == "__main__":
    case_report.main()
