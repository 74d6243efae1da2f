"""Tests the controllers of client/examples/python with the Python packages of Debian.

usage: python_examples_test.py QUORUMD
"""

import os
import subprocess
import sys
import tempfile
import unittest

import case_report
import generated_stubs
import scripted_log
from controller_scenario import ControllerScenario
from local_cluster import WAIT_SECONDS, LocalCluster
from tcp_proxy import Proxy

QUORUMD = sys.argv[1]
EXAMPLES = os.path.join(generated_stubs.ROOT, "client", "examples", "python")
SCRATCH = tempfile.TemporaryDirectory()
STUBS = os.path.join(SCRATCH.name, "stubs")
# The controllers use the stubs that a user would generate. The test itself also needs those for
# health checks.
subprocess.run([os.path.join(EXAMPLES, "generate.sh"), STUBS], check=True)
generated_stubs.make(os.path.join(SCRATCH.name, "all"))

CONTROLLER = ["env", f"PYTHONPATH={STUBS}", sys.executable, "-B"]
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

    def test_follow_finishes_on_a_slow_link(self):
        """The record takes 8 s, and the answer to a ping would wait behind it."""
        from quorum.v1 import log_pb2

        def tail(_request, _context):
            yield log_pb2.TailResponse(progress={"next_offset": 0, "high_watermark": 1})
            batch = {"records": [{"value": bytes(1_000_000)}]}
            yield log_pb2.TailResponse(records={"batches": [batch], "next_offset": 1})

        code = "import sys, quorum_log as q; next(q.follow(q.connect(sys.argv[1]), 't', 0))"
        with scripted_log.serve(Tail=tail) as node:
            link = Proxy(lambda _: node)
            link.bytes_per_second = 1e6 / 8
            subprocess.run([*CONTROLLER[:-1], "-c", code, link.address], cwd=EXAMPLES, check=True,
                           timeout=WAIT_SECONDS)


if __name__ == "__main__":
    case_report.main()
