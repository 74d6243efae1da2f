"""Runs the examples of the newest release in C++ and Python against today's server.

usage: examples_test.py RELEASE QUORUMD CPP_EXAMPLE...

The C++ programs are compiled against today's client library. The Python programs use stubs of the
release's own schemas. ./dev polyglot runs the examples in Go, Java and Node.js, and those of the
Python package.
"""

import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

import case_report
import generated_stubs
from controller_scenario import ControllerScenario, Program
from local_cluster import WAIT_SECONDS, LocalCluster, wait_until
from release import Release

SCRATCH = tempfile.TemporaryDirectory()
FOLDER = pathlib.Path(SCRATCH.name)
RELEASE = Release(sys.argv[1])
RELEASED_STUBS = RELEASE.make_stubs(FOLDER / "source")
PYTHON = FOLDER / "source/client/examples/python"
CPP = {os.path.basename(path): os.path.abspath(path) for path in sys.argv[3:]}
CLUSTER = LocalCluster(sys.argv[2], SCRATCH.name)
NODES = ",".join(CLUSTER.addresses.values())
COMPACT = {"cleanup.policy": "compact"}


def setUpModule():
    generated_stubs.make(str(FOLDER / "stubs"))
    unittest.addModuleCleanup(CLUSTER.__exit__)


def python(name, *words):
    return ["env", f"PYTHONPATH={RELEASED_STUBS}", sys.executable, "-B", PYTHON / name, *words]


class ExampleCase(unittest.TestCase):
    def setUp(self):
        CLUSTER.start()
        self.topic = self.id().rpartition(".test_")[2]

    def output(self, words, lines=""):
        done = subprocess.run(words, input=lines, text=True, capture_output=True, check=False,
                              timeout=WAIT_SECONDS)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def await_output(self, words, text):
        program = Program(words)
        self.addCleanup(program.close)
        wait_until(f"{text!r} from {words}", lambda: text in program.output())


class CppTest(ExampleCase):
    def setUp(self):
        super().setUp()
        self.program = CPP[self.topic]
        self.words = [self.program, NODES, f"{self.topic}:0"]

    def append(self, topic, records):
        from quorum.v1 import log_pb2, log_pb2_grpc

        request = log_pb2.AppendRequest(topic=topic, partition=0, records=records)
        with CLUSTER.channel(1) as channel:
            log_pb2_grpc.LogServiceStub(channel).Append(request, timeout=WAIT_SECONDS)

    def test_admin(self):
        CLUSTER.create_topic(self.topic, 3)
        self.assertIn("admin:2 is led by node", self.output([self.program, NODES, self.topic]))

    def test_append(self):
        CLUSTER.create_topic(self.topic)
        self.output([*self.words, "hello"])

    def test_producer(self):
        CLUSTER.create_topic(self.topic)
        self.assertEqual(self.output([*self.words, "500"]), "500 committed, 0 refused, 0 unknown\n")

    def test_consumer(self):
        CLUSTER.create_topic(self.topic)
        self.append(self.topic, [{"value": b"v"}] * 500)
        self.assertIn("at the end: 500 records", self.output([*self.words, "500"]))

    def test_consume(self):
        CLUSTER.create_topic("orders")
        CLUSTER.create_topic("billing", config=COMPACT)
        self.append("orders", [{"value": b"coffee"}])
        self.await_output([self.program, NODES], "charged coffee")

    def test_controller(self):
        CLUSTER.create_topic(self.topic)
        ControllerScenario(self, CLUSTER, self.topic, [self.program]).run()

    def test_keys(self):
        CLUSTER.create_topic(self.topic, config=COMPACT)
        self.await_output([self.program, NODES, self.topic], "web/color=blue")

    def test_lock(self):
        CLUSTER.create_topic(self.topic, config=COMPACT | {"key.partitioner": "murmur2",
                                                           "key.leases": "true"})
        self.assertEqual(self.output([self.program, NODES, self.topic]), "released v2\n")

    def test_member(self):
        CLUSTER.create_topic(self.topic)
        with subprocess.Popen([self.program, NODES, self.topic, "a"], text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as member:
            self.assertRegex(member.stdout.readline(), r"^own 0 \d+ 0 0$")
            self.assertRegex(member.communicate(timeout=WAIT_SECONDS)[0], r"end 0 \d+\nexit ok\n$")

    def test_scheduler(self):
        CLUSTER.create_topic("jobs")
        self.append("jobs", [{"key": b"job", "value": b"v"}])
        self.await_output([self.program, NODES, "a"], "goes to ant")


class CoverageTest(unittest.TestCase):
    def test_each_cpp_example_is_built_and_has_a_case(self):
        names = [path.stem for path in (FOLDER / "source/client/examples").rglob("*.cc")]
        self.assertCountEqual(CPP, names)
        self.assertCountEqual(unittest.defaultTestLoader.getTestCaseNames(CppTest),
                              [f"test_{name}" for name in names])


class PythonTest(ExampleCase):
    def test_controller_and_table(self):
        CLUSTER.create_topic(self.topic)
        ControllerScenario(self, CLUSTER, self.topic, python("controller.py")).run()
        self.await_output(python("table.py", NODES, self.topic, "0"), "b'shard-999'")

    def test_python_keys(self):
        CLUSTER.create_topic(self.topic, config=COMPACT)
        self.await_output(python("keys.py", NODES, self.topic), "web/color=blue")


if __name__ == "__main__":
    case_report.main()
