"""A clone with the settings of Git for Windows must work in the dev container."""

import pathlib
import subprocess
import tempfile
import unittest

import case_report

# Bazel runs this file through a symbolic link, which leads to the whole tree.
ROOT = pathlib.Path(__file__).resolve().parents[3]
GIT = ["git", "-c", "safe.directory=*"]


def output(*words, folder=ROOT):
    return subprocess.check_output(words, cwd=folder, text=True)


class WindowsCloneTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.clone = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        # `git clone` would refuse a source that belongs to another user.
        settings = ["-c", "core.autocrlf=true", "-c", "core.symlinks=false"]
        output(*GIT, *settings, f"--work-tree={cls.clone}", "checkout-index", "--all")

    def test_no_line_ending_changes(self):
        rows = output(*GIT, f"--work-tree={self.clone}", "ls-files", "--eol").splitlines()
        self.assertGreater(len(rows), 1000)
        changed = [row for row in rows if row.split()[0][2:] != row.split()[1][2:]]
        self.assertEqual(changed[:5], [])

    def test_no_file_is_a_symbolic_link(self):
        rows = output(*GIT, "ls-files", "--stage").splitlines()
        self.assertEqual([row for row in rows if row.startswith("120000")], [])

    def test_dev_starts(self):
        self.assertIn("usage", output(self.clone / "dev", "--help", folder=self.clone))


if __name__ == "__main__":
    case_report.main()
