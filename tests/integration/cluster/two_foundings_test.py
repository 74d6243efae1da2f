"""Founds two clusters under one cluster id, at the same time or one after the other.

usage: two_foundings_test.py QUORUMD QUORUMCTL
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
import unittest

import case_report
import generated_stubs
import grpc
from local_cluster import QUICK, WAIT_SECONDS, free_port, http_get, wait_until

QUORUMD, QUORUMCTL = (os.path.abspath(path) for path in sys.argv[1:3])
# In this time, a node that runs has asked each of its voters several times.
SEVERAL_ELECTIONS_SECONDS = 3
SCRATCH = tempfile.TemporaryDirectory()
generated_stubs.make(os.path.join(SCRATCH.name, "stubs"))


class Node:
    def __init__(self, folder, number):
        self.number = number
        self.data = os.path.join(folder, f"data{number}")
        self.log = os.path.join(folder, f"log{number}")
        self.address = f"127.0.0.1:{free_port()}"
        self.http = f"127.0.0.1:{free_port()}"
        self.directory = f"00000000-0000-4000-8000-00000000000{number}"
        self.process = None

    @property
    def voter(self):
        return f"{self.number}@{self.address}:{self.directory}"

    def run(self, *words):
        command = [QUORUMD, *words, f"--data-dir={self.data}"]
        return subprocess.run(command, check=True, capture_output=True, text=True).stdout

    def format(self, *founders):
        """Without founders, the node joins a cluster."""
        how = "--initial-voters=" + ",".join(founders) if founders else "--join"
        self.run("format", "--cluster-id=demo", f"--node-id={self.number}",
                 f"--directory-id={self.directory}", how)

    def start(self, *flags):
        words = [QUORUMD, f"--data-dir={self.data}", "--cluster-id=demo", *QUICK, *flags]
        words += [f"--listen-address={self.address}", f"--http-address={self.http}"]
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(words, stdout=log, stderr=log)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()
        self.process = None

    def page(self, path):
        """The text of an HTTP page; empty while the node does not listen."""
        return http_get(f"http://{self.http}{path}")[1]

    def await_ready(self):
        wait_until(f"node {self.number} is ready", lambda: self.page("/readyz") == "ok\n")

    def ctl(self, *words):
        """The output, or None if the command has failed."""
        command = [QUORUMCTL, f"--bootstrap={self.address}", *words, "--timeout=5s"]
        result = subprocess.run(command, check=False, capture_output=True, text=True)
        return result.stdout if result.returncode == 0 else None

    def create_orders(self):
        """Returns the topic id."""

        def described():
            self.ctl("topic", "create", "orders")
            return self.ctl("topic", "describe", "orders", "-ojson")

        return int(json.loads(wait_until("the topic exists", described))["topicId"])

    def call(self, method, **fields):
        from quorum.v1 import log_pb2, log_pb2_grpc

        request = getattr(log_pb2, method + "Request")(**fields)
        with grpc.insecure_channel(self.address, [("grpc.use_local_subchannel_pool", 1)]) as line:
            stub = getattr(log_pb2_grpc.LogServiceStub(line), method)
            answer = stub(request, timeout=WAIT_SECONDS, wait_for_ready=True)
            return next(answer) if method == "Tail" else answer

    def append(self, value=b"record", **fields):
        records = [{"value": value}]
        return self.call("Append", topic="orders", partition=0, records=records, **fields)


class TwoFoundingsTest(unittest.TestCase):
    def setUp(self):
        folder = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, folder)
        self.one, self.two, self.three = (Node(folder, number) for number in (1, 2, 3))
        for node in (self.one, self.two, self.three):
            self.addCleanup(node.kill)

    def found_alone(self):
        """Returns the id of the topic orders."""
        self.one.format(self.one.voter)
        self.one.start()
        self.one.await_ready()
        return self.one.create_orders()

    def found_two_and_three(self, first_voter):
        for node in (self.two, self.three):
            node.format(first_voter, self.two.voter, self.three.voter)
            node.start()

    def assert_refused(self, code, text, call):
        with self.assertRaises(grpc.RpcError) as raised:
            call()
        self.assertIn(text, raised.exception.details())
        self.assertEqual(raised.exception.code(), code)

    def assert_stray(self):
        wait_until("node 1 says why", lambda: "bootstrapped alone" in self.one.page("/readyz"), 15)
        self.assert_refused(grpc.StatusCode.UNAVAILABLE, "bootstrapped alone", self.one.append)

    def test_stray_acknowledges_nothing_until_the_operator_decides(self):
        self.found_alone()
        self.one.append()
        self.found_two_and_three(self.one.voter)
        self.assert_stray()
        self.two.create_orders()
        both = f"--bootstrap={self.one.address},{self.two.address}"
        subprocess.run([QUORUMCTL, both, "append", "orders:0", "past the stray"], check=True)

        mark = os.path.join(self.one.data, "stray")
        wait_until("the verdict is stored", lambda: os.path.exists(mark))
        for node in (self.one, self.two, self.three):
            node.kill()
        self.one.start()
        self.assert_refused(grpc.StatusCode.UNAVAILABLE, "bootstrapped alone", self.one.append)
        self.assert_stray()

        self.one.kill()
        os.remove(mark)
        self.one.start()
        self.one.await_ready()
        self.one.append()

    def test_only_a_leader_counts_if_it_names_another_directory(self):
        self.found_alone()
        mistaken = self.one.voter[:-1] + "9"
        for node in (self.two, self.three):
            node.format(mistaken, self.two.voter, self.three.voter)
        self.two.start()
        time.sleep(SEVERAL_ELECTIONS_SECONDS)
        self.assertEqual(self.one.page("/readyz"), "ok\n")
        self.one.append()
        self.three.start()
        self.assert_stray()

    def test_cluster_that_has_grown_from_one_founder_is_not_stopped(self):
        self.found_alone()
        self.two.format()
        self.two.start(f"--bootstrap={self.one.address}")
        self.two.await_ready()
        self.three.format(self.one.voter, self.three.voter)
        self.three.start()
        self.one.kill()
        self.one.start()
        self.one.await_ready()
        time.sleep(SEVERAL_ELECTIONS_SECONDS)
        self.assertEqual(self.one.page("/readyz"), "ok\n")
        self.one.append()

    def test_second_founding_with_the_same_commands_refuses_old_clients(self):
        def write_history():
            topic_id = self.found_alone()
            producer_id = self.one.call("InitProducer").producer_id
            stamp = {"producer_id": producer_id, "producer_epoch": 0, "base_sequence": 0}
            self.one.append(b"first", producer=stamp)
            return topic_id, producer_id

        old_topic, old_producer = write_history()
        self.one.kill()
        shutil.rmtree(self.one.data)
        new_topic, _ = write_history()

        failed = grpc.StatusCode.FAILED_PRECONDITION
        cursor = {"topic": "orders", "partition": 0, "offset": 2, "topic_id": old_topic}
        for method in ("Tail", "Read"):
            self.assert_refused(failed, "created again",
                                lambda method=method: self.one.call(method, **cursor))
        self.assert_refused(failed, "created again", lambda: self.one.append(topic_id=old_topic))
        stamp = {"producer_id": old_producer, "producer_epoch": 0, "base_sequence": 1}
        self.assert_refused(failed, "producer", lambda: self.one.append(producer=stamp))

        number = json.loads(self.one.ctl("status", "-ojson"))["cluster"]["foundingNumber"]
        self.assertEqual(str(new_topic), f"{number}0000002")
        self.assertIn(f'founding_number="{number}"', self.one.page("/metrics"))
        self.one.kill()
        for name in (2, new_topic):
            dumped = self.one.run("dump", "log", f"--partition={name}:0", "--records")
            self.assertIn("first", dumped)

    def test_new_cluster_has_the_highest_level_without_its_last_founder(self):
        self.found_two_and_three(self.one.voter)
        self.two.create_orders()
        self.assertTrue(self.two.ctl("topic", "create", "table", "--config=cleanup.policy=compact"))
        cluster = json.loads(self.two.ctl("cluster", "describe", "-ojson"))
        self.assertEqual(cluster["formatLevel"], cluster["nodes"][0]["formatLevelMax"])


if __name__ == "__main__":
    case_report.main()
