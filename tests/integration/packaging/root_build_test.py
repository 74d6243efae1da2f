"""Root must be able to build below the private folder of another user, which Bazel's Linux sandbox
cannot enter. All other builds must keep that sandbox. A script stands in for Bazel."""

import hashlib
import os
import shutil
import unittest

import case_report
from installation import ROOT, run, scratch_folder

OTHER_USER = 1001
# Prints the settings that it was given.
BAZEL = '#!/bin/sh\nfor word; do case "$word" in --bazelrc=*) cat "${word#*=}" ;; esac; done\n'


@unittest.skipUnless(os.geteuid() == 0, "only root can enter the folder of another user")
class RootBuildTest(unittest.TestCase):
    def setUp(self):
        scratch = scratch_folder(self)
        self.home, self.cache = scratch / "home", scratch / "cache"
        self.clone = self.home / "clone"
        for name in ("tools/dev", "third_party/toolchain"):
            shutil.copytree(ROOT / name, self.clone / name)
        for name in ("bazel", "cxx", "python"):
            lock = hashlib.sha256((ROOT / f"third_party/toolchain/{name}.lock").read_bytes())
            folder = self.cache / f"quorum-tools/{name}-{lock.hexdigest()[:12]}"
            (folder / "bin").mkdir(parents=True)
            (folder / "complete").touch()
            (folder / "bin/bazel-real").write_text(BAZEL)
            (folder / "bin/bazel-real").chmod(0o755)

    def has_sandbox(self) -> bool:
        settings = run(self.clone / "tools/dev/bazel.sh", "build",
                       env=os.environ | {"XDG_CACHE_HOME": str(self.cache)})
        self.assertIn("--disk_cache", settings)
        return "--spawn_strategy=processwrapper-sandbox,local" not in settings

    def test_only_the_closed_folder_of_another_user_costs_the_sandbox(self):
        for folder in (self.home, self.clone, self.cache):
            for owner, mode, wanted in ((0, 0o700, True), (OTHER_USER, 0o750, False),
                                        (OTHER_USER, 0o755, True)):
                with self.subTest(folder=folder.name, owner=owner, mode=oct(mode)):
                    os.chown(folder, owner, owner)
                    folder.chmod(mode)
                    self.assertEqual(self.has_sandbox(), wanted)


if __name__ == "__main__":
    case_report.main()
