"""Tests .ci/run with a false ./dev, which only prints counts. All commands must run, and the last
line must be the sum of their counts."""

import os
import shutil
import subprocess
import tempfile
import unittest

import case_report

ROOT = os.path.normpath(os.path.join(os.path.realpath(__file__), "../../../.."))


class CiRunTest(unittest.TestCase):
    def run_ci(self, default, rest):
        """Returns the last line, and whether the exit code was 0. The arguments are the lines
        of bash that the false ./dev runs for these commands."""
        with tempfile.TemporaryDirectory() as folder:
            os.mkdir(os.path.join(folder, ".ci"))
            shutil.copy(os.path.join(ROOT, ".ci", "run"), os.path.join(folder, ".ci", "run"))
            dev = os.path.join(folder, "dev")
            with open(dev, "w", encoding="utf-8") as stream:
                stream.write(f'#!/bin/bash\ncase "$*" in\ntest) {default} ;;\n')
                stream.write(f'"test --all --without-default") {rest} ;;\nesac\n')
            os.chmod(dev, 0o755)
            done = subprocess.run(
                ["bash", os.path.join(folder, ".ci", "run")], stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, check=False,
            )
        self.lines = done.stdout.decode().splitlines()
        return self.lines[-1], done.returncode == 0

    def test_counts_add_up(self):
        self.assertEqual(self.run_ci("echo 7 passed, 0 failed", "echo 2 passed, 0 failed"),
                         ("9 passed, 0 failed", True))

    def test_a_skipped_part_is_counted_with_its_reason(self):
        passes, kube = "echo 2 passed, 0 failed", "echo skipped: no root; echo 1 passed, 0 failed"
        self.assertEqual(self.run_ci(passes, kube), ("3 passed, 0 failed", True))
        self.assertEqual(self.lines[-3:-1], ["all together, with 1 skipped:", "skipped: no root"])

    def test_the_skipped_cases_of_a_stage_are_counted(self):
        good = "echo 2 passed, 0 failed"
        self.run_ci(f"echo skipped: 13 in sim; {good}", f"echo skipped: no root; {good}")
        self.assertEqual(self.lines[-4], "all together, with 14 skipped:")
        self.assertEqual(self.lines[-3], "skipped: 13 in sim")

    def test_second_runs_when_the_first_fails(self):
        self.assertEqual(self.run_ci("echo 7 passed, 3 failed; exit 1", "echo 2 passed, 0 failed"),
                         ("9 passed, 3 failed", False))

    def test_failure_without_a_count_is_one(self):
        self.assertEqual(self.run_ci("echo 7 passed, 0 failed", "echo no network; exit 2"),
                         ("7 passed, 1 failed", False))
        self.assertEqual(self.run_ci("echo 7 passed, 0 failed; exit 1", "echo 2 passed, 0 failed"),
                         ("9 passed, 1 failed", False))
        # The exit code is 0, but there is no count.
        self.assertEqual(self.run_ci("echo 7 passed, 0 failed", "true"),
                         ("7 passed, 1 failed", False))


if __name__ == "__main__":
    case_report.main()
