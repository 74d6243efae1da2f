"""Runs the programs of the folder `programs` with today's libraries and server.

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
from release import FOLDER, all_releases

sys.path.append(os.path.join(generated_stubs.ROOT, "tests", "faults"))

from builds import JVM_FLAGS  # noqa: E402
from call_proxy import CallProxy, Hook  # noqa: E402

QUORUMD, QUORUMCTL, PYTHON = map(os.path.abspath, sys.argv[1:4])
ROOT = pathlib.Path(generated_stubs.ROOT)
SCRATCH = tempfile.TemporaryDirectory()
generated_stubs.make(os.path.join(SCRATCH.name, "stubs"))

# A library buffers far fewer records of 1 KB, so a reader crashes among them.
RESTORED = 12_000


@functools.cache
def java_library() -> str:
    return subprocess.check_output([ROOT / "tools/install/java_client.sh"], text=True).strip()


@functools.cache
def build(name: str) -> list[str]:
    source = FOLDER / "programs" / name
    if source.suffix == ".py":
        return ["env", f"PYTHONPATH={ROOT}/client/python", PYTHON, "-B", str(source)]
    if source.suffix == ".java":
        subprocess.run(["javac", *(f"-J{flag}" for flag in JVM_FLAGS), "-proc:none", "-cp",
                        java_library(), "-d", SCRATCH.name, source], check=True)
        return ["java", *JVM_FLAGS, "-cp", f"{SCRATCH.name}:{java_library()}", source.stem]
    program = os.path.join(SCRATCH.name, source.stem)
    subprocess.run(["go", "build", "-buildvcs=false", "-o", program, source],
                   cwd=ROOT / "client/go", check=True)
    return [program]


class ProgramsTest(unittest.TestCase):
    """load_tests makes a case of each check for each of its programs."""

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

    def mirror_keeps_all_restored_records(self, name: str) -> None:
        self.restore_orders()
        self.assertEqual(self.finish(*build(name), self.node).stdout, f"{RESTORED}\n")

    def pipeline_resumes_among_restored_records(self, name: str) -> None:
        self.restore_orders()
        handled = self.finish(*build(name), self.node).stdout.split()
        # A difference of such long lists would take minutes to print.
        self.assertTrue(handled == list(map(str, range(RESTORED))), f"{len(handled)} were handled")

    def handled_refusal_is_not_logged(self, name: str) -> None:
        self.ctl("topic create orders")
        done = self.finish(*build(name), self.node)
        self.assertEqual((done.stdout, done.stderr), ("RECORD_TOO_LARGE\n", ""))

    def close_stores_all_sends(self, name: str) -> None:
        self.ctl("topic create orders")
        done = self.finish(*build(name), self.node)
        self.assertEqual((done.stdout, done.stderr), ("<nil>\n", ""))
        self.assertEqual(self.ctl("tail orders --until-end -o raw").split(), ["v"] * 1000)

    def prefix_topic_is_never_misread(self, name: str) -> None:
        """KV works, although each write loses its first response. The hash of the whole key
        would put `acme/db1` into another partition."""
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
        printed = self.finish(*build(name), self.start_proxy(lose_response)).stdout
        served = f"before partition={home}"
        self.assertEqual(printed.splitlines(), [
            "get large", "list large ready locked", "watch large ready locked",
            f"acme/db1 {served}", f"acme {served}"])

        stored = self.ctl("tail live --until-end --linearizable -o raw").split()
        for value in ("new", "other", "large", "ready", "locked"):
            self.assertIn(value.encode(), repeated)
            self.assertEqual(stored.count(value), 1, value)
        stored = self.ctl("tail plain --until-end --linearizable -o raw").split()
        self.assertEqual(stored.count("after"), 2)

    def further_key_joins_the_partition_of_its_state(self, name: str) -> None:
        self.assertEqual(self.finish(*build(name), self.node).stdout, "true paid\n")

    def machine_loads_the_data_of_each_release(self, name: str) -> None:
        for release in (each for each in all_releases() if each.has("machine")):
            with self.subTest(release.name):
                release.unpack("machine", pathlib.Path(self.folder, release.name))
                self.ctl(f"restore locks --from={release.name}/machine --replicas=1 --replace")
                found = json.loads(self.finish(*build(name), self.node).stdout)
                leases = release.read("machine")["leases"]
                self.assertEqual({lock: found.get(lock) for lock in leases}, leases)


CHECKS = [
    (ProgramsTest.mirror_keeps_all_restored_records, ["mirror.py", "Mirror.java"]),
    (ProgramsTest.pipeline_resumes_among_restored_records, ["relay.py", "Relay.java"]),
    (ProgramsTest.handled_refusal_is_not_logged, ["refusal.py"]),
    (ProgramsTest.close_stores_all_sends, ["unflushed.go"]),
    (ProgramsTest.further_key_joins_the_partition_of_its_state, ["FurtherKey.java"]),
    (ProgramsTest.prefix_topic_is_never_misread, ["tenant.go", "Tenant.java", "tenant.py"]),
    (ProgramsTest.machine_loads_the_data_of_each_release, ["machine.go"]),
]


def load_tests(loader: unittest.TestLoader, suite: unittest.TestSuite,
               unused_pattern: str | None) -> unittest.TestSuite:
    for check, names in CHECKS:
        for name in names:
            test = f"test_{check.__name__}_{name.partition('.')[2]}"
            setattr(ProgramsTest, test, lambda case, c=check, n=name: c(case, n))
            suite.addTest(ProgramsTest(test))
    return suite


if __name__ == "__main__":
    case_report.main()
