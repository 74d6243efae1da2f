"""`quorumctl doctor` finds a leader that loses 30 % of its packets.

usage: packet_loss_test.py QUORUMD QUORUMCTL

nftables drops the packets in this test's network namespace. Without `nft` the case is skipped.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from typing import Any

import case_report
import generated_stubs
import operations_document
from local_cluster import LocalCluster, wait_until

QUORUMD, QUORUMCTL = map(os.path.abspath, sys.argv[1:3])
NFT = shutil.which("nft", path=os.environ["PATH"] + ":/usr/sbin:/sbin")
RULES = """
table inet loss {{
  chain lose {{
    type filter hook input priority 0
    tcp dport {port} numgen random mod 100 < 30 drop
    tcp sport {port} numgen random mod 100 < 30 drop
  }}
}}
"""


@unittest.skipUnless(NFT, "needs the program nft of nftables")
class PacketLossTest(unittest.TestCase):
    def doctor(self) -> tuple[int, list[Any]]:
        """Returns the exit code, and the nodes of each finding about lost packets."""
        done = subprocess.run([QUORUMCTL, "doctor", "-o", "json", f"--bootstrap={self.bootstrap}"],
                              capture_output=True, text=True, check=False)
        findings = json.loads(done.stdout)["findings"]
        return done.returncode, [found["nodeIds"] for found in findings
                                 if found["heading"] == "A node loses packets"]

    def await_doctor(self, what: str, holds: Any) -> None:
        wait_until(what, lambda: holds(self.doctor()), pause=1)

    def test_the_leader_is_named_while_it_loses_packets(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory())
        generated_stubs.make(os.path.join(folder, "stubs"))
        cluster = self.enterContext(LocalCluster(QUORUMD, folder))
        cluster.start()
        cluster.create_topic("orders")
        leader = cluster.leader("orders", 0)[0]
        self.bootstrap = cluster.addresses[leader % 3 + 1]
        self.await_doctor("no finding", lambda answer: not answer[1])
        rules = RULES.format(port=cluster.addresses[leader].split(":")[1])
        subprocess.run([NFT, "--file", "-"], input=rules, text=True, check=True)
        self.await_doctor("the leader is named", lambda answer: answer == (10, [[leader]]))
        subprocess.run([NFT, "delete", "table", "inet", "loss"], check=True)
        self.await_doctor("the finding ends", lambda answer: not answer[1])


if __name__ == "__main__":
    operations_document.enter_namespaces()
    case_report.main()
