"""The cases of polyglot_test.py for the package in client/python. Its tests need the gRPC of PyPI,
so each of their files runs in a process of its own."""

import os
import pathlib
import subprocess
import sys
import unittest
from concurrent.futures import Executor, Future

from generated_stubs import ROOT

_PACKAGE = os.path.join(ROOT, "client", "python")
# The first argument of polyglot_test.py.
_QUORUMD = os.path.abspath(sys.argv[1])


def _run_file(path: pathlib.Path) -> None:
    install = os.path.join(ROOT, "tools", "install", "python_client_tools.sh")
    python = subprocess.check_output([install], text=True).strip()
    settings = {
        "QUORUMD": _QUORUMD,
        "PYTHONPATH": f"{_PACKAGE}:{os.path.join(ROOT, 'tests/integration/harness')}",
    }
    done = subprocess.run(
        [python, "-B", path], env=os.environ | settings,
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=900, check=False,
    )
    assert done.returncode == 0, done.stdout[-8000:]


def begin(pool: Executor) -> dict[str, Future[None]]:
    """Starts all test files, and returns their outcomes by name."""
    paths = sorted(pathlib.Path(_PACKAGE, "tests").glob("*_test.py"))
    return {path.name: pool.submit(_run_file, path) for path in paths}


class PythonClientTest(unittest.TestCase):
    """A subclass provides the result of `begin`."""

    outcomes: dict[str, Future[None]]

    def test_rules(self) -> None:
        self.outcomes["rules_test.py"].result()

    def test_scripted_failures(self) -> None:
        self.outcomes["scripted_test.py"].result()

    def test_scripted_coordinator(self) -> None:
        self.outcomes["scripted_lead_test.py"].result()

    def test_scripted_shards(self) -> None:
        self.outcomes["scripted_shard_test.py"].result()

    def test_scripted_choice_of_a_node(self) -> None:
        self.outcomes["scripted_nodes_test.py"].result()

    def test_cluster(self) -> None:
        self.outcomes["cluster_test.py"].result()

    def test_secure_cluster(self) -> None:
        self.outcomes["secure_test.py"].result()

    def test_installation_and_manual(self) -> None:
        self.outcomes["install_test.py"].result()
