"""The cases of polyglot_test.py for the package in client/python. Its tests need the gRPC of PyPI,
so each of their files runs in a process of its own."""

import os
import subprocess
import sys
import unittest

from generated_stubs import ROOT

_PACKAGE = os.path.join(ROOT, "client", "python")
# The first argument of polyglot_test.py.
_QUORUMD = os.path.abspath(sys.argv[1])


class PythonClientTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        install = os.path.join(ROOT, "tools", "install", "python_client_tools.sh")
        cls.python = subprocess.check_output([install], text=True).strip()

    def run_file(self, name: str) -> None:
        settings = {
            "QUORUMD": _QUORUMD,
            "PYTHONPATH": f"{_PACKAGE}:{os.path.join(ROOT, 'tests/integration/harness')}",
        }
        done = subprocess.run(
            [self.python, "-B", os.path.join(_PACKAGE, "tests", name)], env=os.environ | settings,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=900, check=False,
        )
        self.assertEqual(done.returncode, 0, done.stdout[-8000:])

    def test_rules(self) -> None:
        self.run_file("rules_test.py")

    def test_scripted_failures(self) -> None:
        self.run_file("scripted_test.py")

    def test_scripted_coordinator(self) -> None:
        self.run_file("scripted_lead_test.py")

    def test_scripted_shards(self) -> None:
        self.run_file("scripted_shard_test.py")

    def test_scripted_choice_of_a_node(self) -> None:
        self.run_file("scripted_nodes_test.py")

    def test_cluster(self) -> None:
        self.run_file("cluster_test.py")

    def test_secure_cluster(self) -> None:
        self.run_file("secure_test.py")

    def test_installation_and_manual(self) -> None:
        self.run_file("install_test.py")
