"""Installs from a clone of HEAD, deletes the clone, and runs a cluster. This builds the programs
again, or takes them from Bazel's cache, so only `./dev release --check` runs it."""

import re
import shutil
import unittest

import case_report
from installation import ROOT, Installation, run, scratch_folder
from local_cluster import free_port


class CloneTest(unittest.TestCase):
    def test_installed_programs_survive_the_leader_without_the_clone(self):
        folder = scratch_folder(self)
        clone = folder / "clone"
        run("git", "-c", "safe.directory=*", "clone", "--quiet", ROOT.as_uri(), clone)
        page = (clone / "docs/operations/install.md").read_text()
        (command,) = re.findall(r"(?m)^    \./dev (install .*)$", page)
        words = [word.replace("/usr/local", "my programs") for word in command.split()]
        try:
            run(clone / "dev", *words, cwd=folder, limit=None)
        finally:
            run(clone / "dev", "bazel", "clean", "--expunge", cwd=clone)
        shutil.rmtree(clone)
        programs = Installation(self, folder / "my programs/bin")
        addresses = [f"127.0.0.1:{free_port()}" for _ in range(3)]
        programs.survive_the_leader(programs.start_cluster(folder, addresses))


if __name__ == "__main__":
    case_report.main()
