"""The base of the tests that run quorumctl in a folder of their own, with contexts of their own.

The first two arguments of such a test are QUORUMD and QUORUMCTL.
"""

import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any

from local_cluster import WAIT_SECONDS

QUORUMD, QUORUMCTL = (os.path.abspath(path) for path in sys.argv[1:3])


class QuorumctlCase(unittest.TestCase):
    folder: Path
    environment: dict[str, str]

    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.environment = {name: value for name, value in os.environ.items()
                           if not name.startswith("QUORUM_")}
        cls.environment["XDG_CONFIG_HOME"] = str(cls.folder / "config")

    @classmethod
    def ctl(cls, line: str, code: int | None = 0, stdin: str = "",
            **variables: str) -> subprocess.CompletedProcess[str]:
        """Runs the words of the line. A `code` of None takes any exit code."""
        done = subprocess.run([QUORUMCTL, *line.split()], input=stdin, capture_output=True,
                              text=True, cwd=cls.folder, env=cls.environment | variables,
                              timeout=WAIT_SECONDS, check=False)
        if code not in (None, done.returncode):
            raise AssertionError(f"{line}: exit {done.returncode}, not {code}: {done.stderr}")
        return done

    @classmethod
    def spawn(cls, line: str) -> subprocess.Popen[str]:
        """Starts quorumctl with pipes. It is killed at the end of the class."""
        process = cls.enterClassContext(subprocess.Popen(
            [QUORUMCTL, *line.split()], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=subprocess.PIPE, text=True, cwd=cls.folder, env=cls.environment))
        cls.addClassCleanup(process.kill)
        return process

    @classmethod
    def json(cls, line: str, **variables: str) -> Any:
        return json.loads(cls.ctl(f"{line} -o json", 0, "", **variables).stdout)

    def refuses(self, line: str, code: int, reason: str, stdin: str = "") -> None:
        with self.subTest(line):
            self.assertIn(reason, self.ctl(line, code, stdin).stderr)
