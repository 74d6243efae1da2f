"""A disk that a voter has proven to be old does not vote, until an operator decides.

usage: refused_disk_test.py QUORUMD QUORUMCTL

Node 1 is down while nodes 2 and 3 commit a record. Then the disk of node 3 is set back, node 2
refuses it, and node 2 is lost.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

import case_report
import generated_stubs
from local_cluster import LocalCluster, wait_until

QUORUMD, QUORUMCTL = (os.path.abspath(path) for path in sys.argv[1:3])
SCRATCH = tempfile.TemporaryDirectory()
generated_stubs.make(os.path.join(SCRATCH.name, "stubs"))


def run(*words):
    return subprocess.run(words, capture_output=True, text=True, check=False)


class RefusedDiskTest(unittest.TestCase):
    def setUp(self):
        self.folder = tempfile.mkdtemp(dir=SCRATCH.name)
        self.cluster = cluster = LocalCluster(QUORUMD, self.folder)
        self.addCleanup(cluster.__exit__)
        cluster.start()
        cluster.create_topic("orders")
        cluster.kill(1)
        cluster.kill(3)
        shutil.copytree(f"{self.folder}/data3", f"{self.folder}/image")
        cluster.start_node(3)
        cluster.await_ready(3)
        wait_until("an append", lambda: self.append(2))
        cluster.kill(3)
        shutil.rmtree(f"{self.folder}/data3")
        os.rename(f"{self.folder}/image", f"{self.folder}/data3")
        cluster.start_node(3)
        wait_until("node 3 is refused", self.refusal)
        cluster.kill(2)
        cluster.terminate(3)

    def ctl(self, node, *words):
        return run(QUORUMCTL, *words, f"--bootstrap={self.cluster.addresses[node]}")

    def offline(self, node, *words):
        return run(QUORUMD, *words, f"--data-dir={self.folder}/data{node}")

    def append(self, node, seconds=3):
        return self.ctl(node, "append", "orders:0", "x", f"--timeout={seconds}s").returncode == 0

    def refusal(self):
        """The finding of doctor that names the way out; None if there is none."""
        report = json.loads(self.ctl(3, "doctor", "--timeout=3s", "-o", "json").stdout or "{}")
        found = [each for each in report.get("findings", []) if "unfence" in json.dumps(each)]
        return found[0] if found else None

    def test_the_disk_votes_only_after_unfence(self):
        self.cluster.start_node(1)
        self.cluster.start_node(3)
        finding = wait_until("the refusal has survived the restart", self.refusal)
        self.assertEqual(finding["severity"], "critical")
        self.assertIn("according to node 2", finding["summary"])
        self.assertFalse(self.append(1, seconds=8))

        self.cluster.kill(3)
        for wrong in ([], ["--accept-loss=2"]):
            refused = self.offline(3, "recover", "unfence", *wrong)
            self.assertEqual(refused.returncode, 2)
            self.assertRegex(refused.stderr, "LOSS_NOT_ACCEPTED.*can be lost.*--accept-loss=1")
        self.assertIn("refused_by=", self.offline(3, "dump", "node").stdout)
        for count in (1, 0):
            done = self.offline(3, "recover", "unfence", "--accept-loss=1")
            self.assertEqual(done.stdout, f"unfenced: refusals={count}\n")
        self.cluster.start_node(3)
        wait_until("an append", lambda: self.append(1))

    def test_a_recovery_deletes_the_refusals_of_lost_directories(self):
        inspection, plan = f"{self.folder}/inspection", f"{self.folder}/plan"
        with open(inspection, "w", encoding="utf-8") as stream:
            stream.write(self.offline(3, "recover", "inspect").stdout)
        dumps = "".join(self.offline(node, "dump", "node").stdout for node in (1, 2))
        lost = ["--lost=" + each for each in re.findall(r"directory_id=(\S+)", dumps)]
        table = run(QUORUMCTL, "recover", "plan", inspection, *lost, f"--to={plan}").stdout
        accept = re.findall(r"--accept-loss=\d+", table)[0]
        self.assertEqual(self.offline(3, "recover", "apply", plan, accept).returncode, 0)
        self.assertNotIn("refused_by=", self.offline(3, "dump", "node").stdout)
        self.cluster.start_node(3)
        self.cluster.await_ready(3)


if __name__ == "__main__":
    case_report.main()
