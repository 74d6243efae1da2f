"""Runs the programs of the folder `programs` against today's server, with the libraries of the
releases for which they were written, and with today's.

usage: programs_test.py QUORUMD QUORUMCTL PYTHON

PYTHON has the libraries of client/python/requirements.txt. `./dev polyglot` runs this program,
because it needs Go and a JDK.
"""

import functools
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Callable

import case_report
import generated_stubs
from local_cluster import WAIT_SECONDS, LocalCluster
from release import FOLDER, Release

sys.path.append(os.path.join(generated_stubs.ROOT, "tests", "faults"))

from builds import JVM_FLAGS  # noqa: E402
from call_proxy import CallProxy, Hook  # noqa: E402
from released_lockers import RELEASES  # noqa: E402

QUORUMD, QUORUMCTL, PYTHON = map(os.path.abspath, sys.argv[1:4])
ROOT = pathlib.Path(generated_stubs.ROOT)
SCRATCH = tempfile.TemporaryDirectory()
generated_stubs.make(os.path.join(SCRATCH.name, "stubs"))

TODAY = "today"
# A library buffers far fewer records of 1 KB, so a reader crashes among them.
RESTORED = 12_000


@functools.cache
def libraries_of(version: str) -> pathlib.Path:
    if version == TODAY:
        return ROOT / "client"
    folder = pathlib.Path(SCRATCH.name, version)
    return Release(RELEASES[version]).unpack("source", folder) / "client"


def compile_java(class_path: str, *sources: pathlib.Path) -> str:
    """Returns the class path with the new classes in front."""
    folder = tempfile.mkdtemp(dir=SCRATCH.name)
    subprocess.run(["javac", *(f"-J{flag}" for flag in JVM_FLAGS), "-proc:none", "-cp", class_path,
                    "-d", folder, *sources], check=True)
    return f"{folder}:{class_path}"


@functools.cache
def class_path_of(version: str) -> str:
    if version == TODAY:
        return subprocess.check_output([ROOT / "tools/install/java_client.sh"], text=True).strip()
    # The release's classes come first, so today's jar adds only the generated stubs.
    sources = libraries_of(version).glob("java/src/main/**/*.java")
    return compile_java(class_path_of(TODAY), *sources)


def build(name: str, version: str) -> list[str]:
    source = FOLDER / "programs" / name
    if source.suffix == ".py":
        return ["env", f"PYTHONPATH={libraries_of(version)}/python", PYTHON, "-B", str(source)]
    if source.suffix == ".java":
        class_path = compile_java(class_path_of(version), source)
        return ["java", *JVM_FLAGS, "-cp", class_path, source.stem]
    program = os.path.join(SCRATCH.name, f"{source.stem}-{version}")
    subprocess.run(["go", "build", "-buildvcs=false", "-o", program, source],
                   cwd=libraries_of(version) / "go", check=True)
    return [program]


class ProgramsTest(unittest.TestCase):
    """load_tests makes a case of each check for each of its programs and versions."""

    def setUp(self) -> None:
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(LocalCluster(QUORUMD, self.folder, nodes=1))
        self.cluster.start()
        self.node = self.cluster.addresses[1]

    def start_proxy(self, hook: Hook) -> str:
        """The node advertises the proxy, because a client would avoid it after a failure."""
        address = self.enterContext(CallProxy(self.node, hook)).address
        self.cluster.restart(1, f"--advertised-address={address}")
        self.cluster.await_ready(1)
        return address

    def finish(self, *words: str, lines: str = "") -> subprocess.CompletedProcess[str]:
        done = subprocess.run(words, cwd=self.folder, input=lines, text=True, capture_output=True,
                              check=False, timeout=WAIT_SECONDS)
        self.assertEqual(done.returncode, 0, done.stdout[-1000:] + done.stderr)
        return done

    def ctl(self, line: str, lines: str = "") -> str:
        return self.finish(QUORUMCTL, *line.split(), f"--bootstrap={self.node}", lines=lines).stdout

    def restore_orders(self) -> None:
        lines = "".join(f"{number} {'x' * 1000}\n" for number in range(RESTORED))
        self.ctl("append --create orders:0", lines)
        self.ctl("backup orders --to=backup")
        self.ctl("restore orders --from=backup --replace")
        self.ctl("append orders:0 end")

    def mirror_keeps_all_restored_records(self, name: str, version: str) -> None:
        self.restore_orders()
        self.assertEqual(self.finish(*build(name, version), self.node).stdout, f"{RESTORED}\n")

    def pipeline_resumes_among_restored_records(self, name: str, version: str) -> None:
        self.restore_orders()
        handled = self.finish(*build(name, version), self.node).stdout.split()
        # A difference of such long lists would take minutes to print.
        self.assertTrue(handled == list(map(str, range(RESTORED))), f"{len(handled)} were handled")

    def handled_refusal_is_not_logged(self, name: str, version: str) -> None:
        self.ctl("topic create orders")
        done = self.finish(*build(name, version), self.node)
        self.assertEqual((done.stdout, done.stderr), ("RECORD_TOO_LARGE\n", ""))

    def close_logs_the_sends_that_it_drops(self, name: str, version: str) -> None:
        def drop_appends(method: str, request: bytes, send_copy: Callable[[], None]) -> None:
            if method.startswith("Append"):
                raise ConnectionError

        self.ctl("topic create orders")
        done = self.finish(*build(name, version), self.start_proxy(drop_appends))
        self.assertEqual(done.stdout, "<nil>\n")
        self.assertRegex(done.stderr, r"nobody awaits it.*\b1000\b")

    def prefix_topic_is_never_misread(self, name: str, version: str) -> None:
        """KV works, although each write loses its first response. Only `acme` has the same
        partition under the hash of the whole key, so a release is refused for `acme/db1`."""
        from quorum.v1 import commit_pb2

        repeated = []

        def lose_response(method: str, request: bytes, send_copy: Callable[[], None]) -> None:
            commit = method == "Commit" and commit_pb2.CommitRequest.FromString(request)
            if commit and not commit.retry:
                repeated.extend(put.binary_value or put.value.encode() for put in commit.txn.puts)
                send_copy()
                raise ConnectionError

        for topic, kind in ("live", "--leases"), ("plain", "--keys"):
            self.ctl(f"topic create {topic} {kind} --partitions=8 --config=key.partitioner=prefix")
        self.ctl("put plain acme before")
        home = json.loads(self.ctl("put plain acme/db1 before -o json"))["partition"]
        printed = self.finish(*build(name, version), self.start_proxy(lose_response)).stdout
        served = f"before partition={home}"
        self.assertEqual(printed.splitlines(), [
            "get large", "list large ready locked", "watch large ready locked",
            "acme/db1 " + (served if version == TODAY else "INVALID_REQUEST INVALID_REQUEST"),
            f"acme {served}"])

        stored = self.ctl("tail live --until-end --linearizable -o raw").split()
        for value in ("new", "other", "large", "ready", "locked"):
            self.assertIn(value.encode(), repeated)
            self.assertEqual(stored.count(value), 1, value)
        stored = self.ctl("tail plain --until-end --linearizable -o raw").split()
        self.assertEqual(stored.count("after"), 2 if version == TODAY else 1)


CHECKS = [
    (ProgramsTest.mirror_keeps_all_restored_records, ["mirror.py", "Mirror.java"], ["0.7.0"]),
    (ProgramsTest.pipeline_resumes_among_restored_records, ["relay.py", "Relay.java"], ["0.8.0"]),
    (ProgramsTest.handled_refusal_is_not_logged, ["refusal.py"], ["0.7.0"]),
    (ProgramsTest.close_logs_the_sends_that_it_drops, ["unflushed.go"], []),
    (ProgramsTest.prefix_topic_is_never_misread, ["tenant.go", "Tenant.java", "tenant.py"],
     ["0.6.0", "0.7.0", "0.8.0"]),
]


def load_tests(loader: unittest.TestLoader, suite: unittest.TestSuite,
               unused_pattern: str | None) -> unittest.TestSuite:
    for check, names, versions in CHECKS:
        for name in names:
            for version in (*versions, TODAY):
                test = f"test_{check.__name__}_{name.partition('.')[2]}_{version}"
                setattr(ProgramsTest, test, lambda case, c=check, n=name, v=version: c(case, n, v))
                suite.addTest(ProgramsTest(test))
    return suite


if __name__ == "__main__":
    case_report.main()
