"""A node that clients reach, but its peers do not, misleads neither probes nor operators.

usage: cut_node_test.py QUORUMD QUORUMCTL
"""

import json
import tempfile
import threading

import case_report
from cut_cluster import CutCluster
from gate_support import must
from local_cluster import wait_until
from proxied_cluster import ProxiedCluster
from quorumctl_case import QUORUMD, QuorumctlCase


class CutNodeTest(QuorumctlCase):
    def passing(self, name):
        answers = {node: must(channel, "Check", service=name)
                   for node, channel in self.channels.items()}
        return [node for node, answer in answers.items() if answer.status == answer.SERVING]

    def await_connected(self, *nodes):
        wait_until(f"only {nodes} are connected", lambda: self.passing("connected") == list(nodes),
                   seconds=120, pause=0.3)

    def test_a_cut_node_is_no_outage(self):
        cluster = self.enterContext(CutCluster(QUORUMD, str(self.folder)))
        cluster.start()
        cluster.create_topic("orders", 3)
        self.channels = {node: self.enterContext(cluster.channel(node)) for node in (1, 2, 3)}
        self.environment["QUORUM_BOOTSTRAP"] = cluster.addresses[1]
        self.await_connected(1, 2, 3)

        cluster.cut_off(1)
        self.await_connected(2, 3)
        self.assertEqual(self.passing("readiness"), [1, 2, 3])
        for line in ("status", "status orders"):
            status = self.ctl(line)
            self.assertRegex(status.stdout, r"2 of 3 live \(silent: 1\).* 0 leaderless")
            self.assertIn("node 1 runs, but is isolated", status.stderr)
        findings = json.loads(self.ctl("doctor -o json", 10).stdout)["findings"]
        self.assertNotIn("A partition has no leader", [found["heading"] for found in findings])

        cluster.heal()
        self.await_connected(1, 2, 3)

        for node in (2, 3):
            cluster.kill(node)
            del self.channels[node]
        self.await_connected()
        self.assertIn("4 leaderless", self.ctl("status", 10).stdout)

    def test_doctor_finds_a_link_that_loses_large_packets(self):
        def blamed():
            findings = json.loads(self.ctl("doctor -o json", None).stdout)["findings"]
            return [found["nodeIds"] for found in findings if "large ones" in found["summary"]]

        folder = self.enterContext(tempfile.TemporaryDirectory())
        cluster = self.enterContext(ProxiedCluster(QUORUMD, folder))
        cluster.start()
        self.environment["QUORUM_BOOTSTRAP"] = cluster.addresses[1]
        self.assertEqual(blamed(), [])
        repaired = threading.Event()
        cluster.proxies[3].watch = lambda port, data: len(data) > 4000 and repaired.wait()
        self.assertEqual(blamed(), [[1, 3], [2, 3]])
        repaired.set()
        self.assertEqual(blamed(), [])


if __name__ == "__main__":
    case_report.main()
