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
_FILES = sorted(pathlib.Path(_PACKAGE, "tests").glob("*_test.py"))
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
    return {path.name: pool.submit(_run_file, path) for path in _FILES}


class PythonClientTest(unittest.TestCase):
    """Has a case for each file. A subclass provides the result of `begin`."""

    outcomes: dict[str, Future[None]]


def _add_case(file: str) -> None:
    def case(test: PythonClientTest) -> None:
        test.outcomes[file].result()

    setattr(PythonClientTest, f"test_{file.removesuffix('_test.py')}", case)


assert _FILES, f"{_PACKAGE} has no tests"
for _path in _FILES:
    _add_case(_path.name)
