"""Gives the compose file and the systemd unit to their validators, because no test can run them,
and gives wrong input to the commands that pack and install.

usage: packaging_test.py QUORUMD QUORUMCTL
"""

import json
import os
import shutil
import sys
import unittest
from pathlib import Path

import case_report
from installation import ROOT, conda_tool, run, scratch_folder

QUORUMD, QUORUMCTL = (Path(path).absolute() for path in sys.argv[1:3])
DEV = ROOT / "dev"


class ValidatorsTest(unittest.TestCase):
    def test_compose_reads_the_file(self):
        compose = conda_tool("docker-compose", "compose")
        # A warning would make the output no JSON.
        services = json.loads(run(compose, "--file", ROOT / "deploy/compose.yaml", "config",
                                  "--format=json"))
        ports = [(port["host_ip"], port["published"])
                 for service in services["services"].values() for port in service.get("ports", [])]
        self.assertCountEqual(ports, [("127.0.0.1", f"710{node}") for node in (1, 2, 3)])

    @unittest.skipUnless(shutil.which("systemd-analyze"), "systemd-analyze is not installed")
    def test_systemd_reads_the_unit_and_finds_it_confined(self):
        unit = scratch_folder(self) / "quorumd.service"
        text = (ROOT / "deploy/debian/quorumd.service").read_text()
        unit.write_text(text.replace("=/usr/bin/quorumd ", "=/bin/true "))
        # An unknown key or a wrong value is only a warning.
        self.assertNotIn("quorumd", run("systemd-analyze", "verify", unit))
        run("systemd-analyze", "security", "--offline=true", "--threshold=20", unit)


class InstallTest(unittest.TestCase):
    """clone_test.py runs all of ./dev install, which needs a release build."""

    def test_programs_run_after_a_second_installation_and_a_move(self):
        folder = scratch_folder(self)
        (folder / "prefix/bin").mkdir(parents=True)
        for _ in range(2):
            run(ROOT / "tools/release/install.py", QUORUMD, QUORUMCTL, folder / "prefix")
        moved = (folder / "prefix").rename(folder / "moved")
        self.assertEqual(os.listdir(moved / "lib"), ["quorum"])
        for program in (QUORUMD, QUORUMCTL):
            self.assertEqual(run(moved / "bin" / program.name, "--version"),
                             run(program, "--version"))


class WrongInputTest(unittest.TestCase):
    def setUp(self):
        self.folder = scratch_folder(self)

    def test_a_wrong_flag_starts_no_build(self):
        for words, hint in [(["release", "--from="], "usage:"), (["install"], "--prefix=DIR"),
                            (["install", "--prefix="], "--prefix=DIR")]:
            self.assertIn(hint, run(DEV, *words, code=2))

    def test_a_prefix_that_cannot_be_written_starts_no_build(self):
        (self.folder / "file").touch()
        self.assertIn("cannot write into", run(DEV, "install", "--prefix=file", cwd=self.folder,
                                               code=1))

    def test_another_user_is_told_that_the_check_of_a_release_needs_root(self):
        # In a new user namespace, root is an unknown user who can still read the clone.
        as_user = ["unshare", "--user"] if os.geteuid() == 0 else []
        self.assertIn("needs root's rights", run(*as_user, DEV, "release", "--check", code=2))

    def test_a_failed_release_leaves_the_last_one_alone(self):
        (self.folder / "SHA256SUMS").write_text("0  quorum-0.1.0.tgz\n")
        (self.folder / "quorum-0.1.0.tgz").touch()
        self.assertIn(f"cannot run {self.folder}/quorumd",
                      run(DEV, "release", "--from=.", "--out=.", cwd=self.folder, code=1))
        self.assertCountEqual(os.listdir(self.folder), ["SHA256SUMS", "quorum-0.1.0.tgz"])

    def test_no_image_is_made_of_wrong_programs_or_with_a_wrong_tag(self):
        image = [ROOT / "tools/release/image.py", f"--out={self.folder}/image.tar",
                 f"--quorumctl={QUORUMCTL}"]
        self.assertIn("is not quorumd", run(*image, f"--quorumd={QUORUMCTL}", code=1))
        self.assertIn("is not NAME:TAG", run(*image, f"--quorumd={QUORUMD}", "--tag=Q:1", code=1))
        self.assertEqual(os.listdir(self.folder), [])


if __name__ == "__main__":
    case_report.main()
