"""Uses the C++ client from another Bazel workspace, client/examples/bazel, as a user would,
with Debian's Bazel and libraries. A program there may use only the public parts of the client, and
must reach a cluster.

usage: bazel_workspace_test.py [QUORUMD]

Without QUORUMD, Bazel only loads and analyses the targets. Compiling them takes minutes.
"""

import os
import subprocess
import sys
import tempfile
import unittest

import case_report
import generated_stubs
from local_cluster import LocalCluster, free_port

QUORUMD = sys.argv[1] if sys.argv[1:] else None
WORKSPACE = os.path.join(generated_stubs.ROOT, "client", "examples", "bazel")
# The first build compiles the client again. Later builds find it in the cache.
CACHE = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
BUILD_FLAGS = [f"--disk_cache={CACHE}/quorum-bazel", "--symlink_prefix=/", "--noshow_progress"]
# The client is one library. Released programs name it by these labels, which are aliases.
PUBLIC = [f"@quorum//client:{name}"
          for name in ("admin", "bootstrap", "consumer", "keyed_table", "producer", "quorum_client",
                       "read", "upload")]


def bazel(verb, *words):
    # Bazel must find the user's compiler, and none of the toolchain's programs.
    environment = dict(os.environ, PATH=os.environ["QUORUM_SYSTEM_PATH"])
    return subprocess.run(
        ["/usr/bin/bazel", verb, *words], env=environment,
        cwd=WORKSPACE, check=False, stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE, stderr=subprocess.PIPE, encoding="utf-8",
    )


def setUpModule():
    # The Bazel server of that workspace would hold some hundred megabytes for three hours.
    unittest.addModuleCleanup(bazel, "shutdown")


class AnalysisTest(unittest.TestCase):
    def test_debians_bazel_analyses_the_program_and_the_public_labels(self):
        done = bazel("build", "--nobuild", *BUILD_FLAGS, "//...", *PUBLIC)
        self.assertEqual(done.returncode, 0, done.stderr[-4000:])

    def test_a_program_may_use_the_client_and_nothing_else(self):
        # @quorum//... would also follow the symbolic links that Bazel leaves in this clone.
        folders = ("base", "client", "proto", "service", "storage", "third_party", "tools")
        targets = " + ".join(f"@quorum//{folder}/..." for folder in folders)
        libraries = f"visible(//:append, kind(cc_library, {targets}))"
        done = bazel("query", "--noshow_progress", libraries)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(done.stdout.split(), ["@quorum//client:client"])


class ProgramTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        done = bazel("build", *BUILD_FLAGS, "//...", *PUBLIC)
        if done.returncode != 0:
            raise AssertionError(done.stderr[-4000:])

    def append(self, nodes):
        return bazel("run", *BUILD_FLAGS, "//:append", "--", nodes, "orders:0", "hello")

    def test_a_record_is_appended(self):
        with tempfile.TemporaryDirectory() as folder:
            generated_stubs.make(os.path.join(folder, "stubs"))
            with LocalCluster(QUORUMD, folder) as cluster:
                cluster.start()
                cluster.create_topic("orders")
                done = self.append(",".join(cluster.addresses.values()))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(done.stdout, r"^appended at offset \d+\n$")

    def test_a_wrong_address_is_reported(self):
        address = f"127.0.0.1:{free_port()}"
        done = self.append(address)
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn(f"not appended: UNAVAILABLE: no node could be reached at {address}\n",
                      done.stderr)


def load_tests(loader, suite, unused_pattern):
    return suite if QUORUMD else loader.loadTestsFromTestCase(AnalysisTest)


if __name__ == "__main__":
    case_report.main()
