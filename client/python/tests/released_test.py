"""Tests that no check refuses a call that worked with a release."""

import os
import pathlib
import subprocess
import sys
import tarfile
import tempfile
import unittest

import case_report
from support import PACKAGE, ROOT, WAIT

RELEASES = ["55b0722", "2010ff4"]


class ReleasedTest(unittest.TestCase):
    def assert_programs_work(self, package: pathlib.Path, *releases: str) -> None:
        done = subprocess.run(
            [sys.executable, "-B", PACKAGE / "tests/released_programs.py", *releases],
            env=os.environ | {"PYTHONPATH": str(package)}, capture_output=True, text=True,
            timeout=5 * WAIT, check=False)
        self.assertEqual((done.returncode, done.stdout), (0, ""), done.stderr)

    def test_the_programs_work_with_the_package_of_their_release(self) -> None:
        for release in RELEASES:
            folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
            with tarfile.open(ROOT / f"tests/releases/{release}/source.tar.gz") as archive:
                archive.extractall(folder)
            self.assert_programs_work(folder / "client/python", release)

    def test_they_work_with_this_package(self) -> None:
        self.assert_programs_work(PACKAGE, *RELEASES)


if __name__ == "__main__":
    case_report.main()
