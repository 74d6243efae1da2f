"""Tests how the programs meet their surroundings: signals, terminals, HTTP connections, the cores
of the machine, and a leader whose process ends at a bad moment.

usage: surroundings_test.py QUORUMD QUORUMCTL
"""

import os
import pathlib
import pty
import shlex
import signal
import socket
import subprocess
import sys
import tempfile
import time
import unittest
import uuid

import case_report
import generated_stubs
from local_cluster import WAIT_SECONDS, LocalCluster, free_port, wait_until

QUORUMD, QUORUMCTL = (os.path.abspath(path) for path in sys.argv[1:3])


def status_of(host, port, path, seconds=WAIT_SECONDS):
    with socket.create_connection((host, port), seconds) as connection:
        connection.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
        with connection.makefile("rb") as answer:
            return int(answer.readline().split()[1])


def has_ipv6():
    try:
        with socket.socket(socket.AF_INET6) as probe:
            probe.bind(("::1", 0))
    except OSError:
        return False
    return True


class OneNodeTest(unittest.TestCase):
    def setUp(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.log = folder / "log"
        self.address = f"127.0.0.1:{free_port()}"
        self.http_port = free_port()
        self.identity = [f"--data-dir={folder}/data", "--cluster-id=test", "--node-id=1"]
        subprocess.run([QUORUMD, "format", *self.identity, "--lanes=2",
                        f"--initial-voters=1@{self.address}:{uuid.uuid4()}"],
                       check=True, stdout=subprocess.DEVNULL)

    def spawn(self, words, **settings):
        process = subprocess.Popen(words, **settings)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def serve(self, *flags, hang_up="default"):
        words = ["env", f"--{hang_up}-signal=HUP", QUORUMD, *self.identity,
                 f"--listen-address={self.address}", *flags]
        with open(self.log, "wb") as log:
            node = self.spawn(words, stdout=log, stderr=log)
        wait_until("the node is ready",
                   lambda: node.poll() is not None or "] ready node=" in self.log.read_text())
        self.assertIsNone(node.poll(), self.log.read_text())
        return node

    def at_a_prompt(self, line):
        """Runs a line in a shell with job control on a terminal, and returns the shell."""
        outside, terminal = pty.openpty()
        self.addCleanup(os.close, outside)
        self.addCleanup(os.close, terminal)
        return self.spawn(["setsid", "--ctty", "bash", "-mc", f"{line}; exit $?"],
                          stdin=terminal, stdout=terminal, stderr=terminal)

    def test_sighup_stops_the_node_cleanly(self):
        node = self.serve()
        node.send_signal(signal.SIGHUP)
        self.assertEqual(node.wait(WAIT_SECONDS), 0)
        self.assertIn("] stopped\n", self.log.read_text())

    def test_sighup_stays_ignored_under_nohup(self):
        node = self.serve(hang_up="ignore")
        # If both signals wait, the one with the lower number is taken first.
        node.send_signal(signal.SIGHUP)
        node.terminate()
        self.assertEqual(node.wait(WAIT_SECONDS), 0)
        self.assertIn(f"stopping on signal {signal.SIGTERM:d};", self.log.read_text())

    def test_the_log_names_the_shards_that_run(self):
        self.serve("--shards=5")
        self.assertIn(" shards=2 lanes=2 ", self.log.read_text())

    def test_pages_answer_beside_silent_connections(self):
        self.serve(f"--http-address=127.0.0.1:{self.http_port}")
        for _ in range(20):
            self.enterContext(socket.create_connection(("127.0.0.1", self.http_port)))
        # A silent connection is closed after 5 s, so this answer has not waited for that.
        self.assertEqual(status_of("127.0.0.1", self.http_port, "/livez", seconds=4), 200)

    @unittest.skipUnless(has_ipv6(), "this machine has no IPv6")
    def test_pages_are_served_over_ipv6(self):
        self.serve(f"--http-address=[::1]:{self.http_port}")
        self.assertEqual(status_of("::1", self.http_port, "/metrics"), 200)

    def test_pages_are_served_at_a_host_name(self):
        self.serve(f"--http-address=localhost:{self.http_port}")
        self.assertEqual(status_of("127.0.0.1", self.http_port, "/livez"), 200)

    def test_only_a_typed_command_gives_up_soon(self):
        command = shlex.join([QUORUMCTL, "topic", "list", f"--bootstrap={self.address}"])
        plain = self.spawn(shlex.split(command), stdout=subprocess.DEVNULL)
        script = self.at_a_prompt(shlex.join(["bash", "-c", f"{command}; exit $?"]))
        detached = self.at_a_prompt(f"setsid --wait {command}")
        self.assertNotEqual(self.at_a_prompt(command).wait(15), 0)
        time.sleep(1)
        self.serve()
        self.assertEqual([each.wait(WAIT_SECONDS) for each in (plain, script, detached)], [0, 0, 0])

    def test_both_programs_name_the_same_version_and_commit(self):
        lines = [subprocess.check_output([program, "--version"], text=True)
                 for program in (QUORUMD, QUORUMCTL)]
        self.assertRegex(lines[0], r"^quorumd \d+\.\d+\.\d+ \(commit \S+\)\n$")
        self.assertEqual(lines[1], lines[0].replace("quorumd", "quorumctl"))


class BusyFollowersTest(unittest.TestCase):
    def test_a_killed_leader_is_missed_without_a_waiting_fetch(self):
        from quorum.v1 import log_pb2, log_pb2_grpc

        # The fetch timeout is longer than the test waits, so it cannot be what finds the death.
        patient = ["--election-timeout-ms=500", f"--fetch-timeout-ms={2000 * WAIT_SECONDS}"]
        folder = self.enterContext(tempfile.TemporaryDirectory())
        cluster = self.enterContext(LocalCluster(QUORUMD, folder))
        cluster.timeouts = patient
        cluster.start()
        cluster.create_topic("orders")
        leader, epoch = cluster.leader("orders", 0)
        stub = log_pb2_grpc.LogServiceStub(self.enterContext(cluster.channel(leader)))
        request = log_pb2.AppendRequest(topic="orders", partition=0, records=[{"value": b"v"}])
        stub.Append(request, timeout=WAIT_SECONDS)
        time.sleep(0.2)
        # The leader answers the Fetches of the paused followers, and gets no new ones.
        followers = [process for node, process in cluster.processes.items() if node != leader]
        for follower in followers:
            follower.send_signal(signal.SIGSTOP)
        append = stub.Append.future(request, timeout=WAIT_SECONDS)
        time.sleep(0.3)
        cluster.kill(leader)
        append.cancel()
        for follower in followers:
            follower.send_signal(signal.SIGCONT)
        cluster.leader("orders", 0, after_epoch=epoch)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as stubs:
        generated_stubs.make(stubs)
        case_report.main()
