"""Runs the test suites of github.com/kvtools/valkeyrie against three nodes, through the adapter in
tests/valkeyrie.

    valkeyrie_test.py QUORUMD QUORUMCTL

The suites bound real time: a lock of 2 s must be renewed, and a key must expire within a second of
its TTL. So run them on an idle machine.
"""

import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

import case_report
import generated_stubs
from local_cluster import LocalCluster

QUORUMD, QUORUMCTL = map(os.path.abspath, sys.argv[1:3])
ADAPTER = pathlib.Path(generated_stubs.ROOT, "tests/valkeyrie")


class ValkeyrieTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.program = f"{folder}/suites"
        subprocess.run(["go", "test", "-buildvcs=false", "-c", "-o", cls.program], cwd=ADAPTER,
                       check=True)
        generated_stubs.make(f"{folder}/stubs")
        cluster = cls.enterClassContext(LocalCluster(QUORUMD, folder))
        cluster.start()
        cls.nodes = ",".join(cluster.addresses.values())
        subprocess.run([QUORUMCTL, "topic", "create", "valkeyrie", "--leases",
                        f"--bootstrap={cls.nodes}"], check=True, stdout=subprocess.DEVNULL)
        cluster.leader("valkeyrie", 0)


def _case(name):
    def test(self):
        done = subprocess.run([self.program, f"-test.run=^{name}$", "-test.v", "-test.timeout=5m"],
                              env=os.environ | {"VALKEYRIE_NODES": self.nodes}, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertTrue(done.returncode == 0 and f"--- PASS: {name} " in done.stdout, done.stdout)

    return test


# The numbers keep the order of the file, which cleans up after the suites.
for number, name in enumerate(
        re.findall(r"(?m)^func (Test\w+)", (ADAPTER / "suites_test.go").read_text())):
    setattr(ValkeyrieTest, f"test_{number:02}_{name}", _case(name))

if __name__ == "__main__":
    case_report.main()
