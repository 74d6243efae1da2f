"""Tests the controllers of client/examples/python and of docs/start.md with the Python packages
of Debian.

usage: python_examples_test.py QUORUMD
"""

import os
import re
import subprocess
import sys
import tempfile
import unittest

import grpc

import case_report
import generated_stubs
import scripted_log
from controller_scenario import ControllerScenario
from local_cluster import WAIT_SECONDS, LocalCluster

QUORUMD = sys.argv[1]
EXAMPLES = os.path.join(generated_stubs.ROOT, "client", "examples", "python")
SCRATCH = tempfile.TemporaryDirectory()
STUBS = os.path.join(SCRATCH.name, "stubs")
# The controllers use the stubs that a user would generate. The test itself also needs those for
# health checks.
subprocess.run([os.path.join(EXAMPLES, "generate.sh"), STUBS], check=True)
generated_stubs.make(os.path.join(SCRATCH.name, "all"))

CONTROLLER = ["env", f"PYTHONPATH={STUBS}", "/usr/bin/python3", "-B"]
CONTROLLER += [os.path.join(EXAMPLES, "controller.py")]
TOPIC = "orders"


class ControllerTest(unittest.TestCase):
    def test_decisions_are_made_once_through_kills(self):
        with tempfile.TemporaryDirectory() as folder, LocalCluster(QUORUMD, folder) as cluster:
            cluster.start()
            cluster.create_topic(TOPIC)
            ControllerScenario(self, cluster, TOPIC, CONTROLLER).run()

    def test_records_that_are_gone_are_an_error(self):
        scripted_log.check_reset(self, CONTROLLER)

    def test_a_loss_is_reported_only_for_a_delivered_record(self):
        scripted_log.check_lost(self, CONTROLLER)

    def test_a_message_that_is_too_large_is_an_error(self):
        scripted_log.check_exhausted(self, CONTROLLER)


class ReadmeTest(unittest.TestCase):
    """Runs the program of docs/start.md. Only its addresses are replaced."""

    def run_program(self, target):
        with open(os.path.join(generated_stubs.ROOT, "docs/start.md"), encoding="utf-8") as stream:
            found = re.search(r"(?ms)^    import grpc.*?^    print.*?$", stream.read())
        text = re.sub(r"(?m)^    ", "", found.group()).replace(
            "ipv4:127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103", target
        )
        self.assertIn(target, text)
        return subprocess.run(
            ["/usr/bin/python3", "-c", text], cwd=generated_stubs.ROOT, check=False,
            env=dict(os.environ, PYTHONPATH=STUBS), stdout=subprocess.PIPE, stderr=subprocess.PIPE,
            timeout=WAIT_SECONDS,
        )

    def decide(self, cluster):
        """Returns the earlier decision and the offset of the new one."""
        done = self.run_program(cluster.target)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.decode().split(" -> ")

    def test_controller_of_the_readme(self):
        with tempfile.TemporaryDirectory() as folder, LocalCluster(QUORUMD, folder) as cluster:
            cluster.start()
            cluster.create_topic(TOPIC)
            first = self.decide(cluster)
            leader, epoch = cluster.leader(TOPIC, 0)
            cluster.kill(leader)
            second = self.decide(cluster)
            cluster.leader(TOPIC, 0, epoch)
        self.assertEqual([first[0], second[0]], ["None", "b'node-b'"])
        self.assertGreater(int(second[1]), int(first[1]))

    def test_an_error_that_never_passes_ends_it(self):
        for code in (grpc.StatusCode.NOT_FOUND, grpc.StatusCode.INVALID_ARGUMENT,
                     grpc.StatusCode.FAILED_PRECONDITION):
            def append(_request, context, code=code):
                context.abort(code, "the reason")

            with self.subTest(code), scripted_log.serve(
                InitProducer=scripted_log.make_producer, Append=append
            ) as address:
                done = self.run_program("ipv4:" + address)
                self.assertEqual(done.returncode, 1)
                self.assertTrue(done.stderr.decode().endswith("the reason\n"), done.stderr)


if __name__ == "__main__":
    case_report.main()
