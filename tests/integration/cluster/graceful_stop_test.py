"""A node that gets SIGTERM finishes the unary calls that it has admitted.

usage: graceful_stop_test.py QUORUMD QUORUMCTL
"""

import socket
from concurrent.futures import ThreadPoolExecutor

import case_report
from gate_support import call
from key_case import KeyCase
from local_cluster import WAIT_SECONDS, wait_until


class GracefulStopTest(KeyCase):
    def setUp(self):
        self.cluster.start()
        self.pool = self.enterContext(ThreadPoolExecutor(4))

    def make_controller(self, node):
        """A leader gives up a transfer after half a fetch timeout, which a busy machine exceeds."""
        wait_until(f"node {node} is the controller",
                   lambda: self.ctl(f"elect __metadata:0 --to={node}", None).returncode == 0)

    def await_open(self, node, method):
        series = f'quorum_open_calls{{method="quorum.v1.{method}"}}'
        wait_until(f"{method} is admitted", lambda: self.cluster.metric(node, series))

    def stop_listening(self, node):
        def closed():
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) != 0

        port = int(self.cluster.addresses[node].split(":")[1])
        process = self.cluster.processes.pop(node)
        self.addCleanup(lambda: self.assertEqual(process.wait(WAIT_SECONDS), 0))
        process.terminate()
        wait_until("the port is closed", closed)

    def test_calls_that_wait_for_their_leader_succeed(self):
        home, away, third = self.create("waits", replicas=1)
        home.put("a", "1")
        self.make_controller(third.node)
        with self.cluster.frozen(home.node):
            put = self.pool.submit(away.call, "Put", key="b", value="2", if_absent=True)
            get = self.pool.submit(away.call, "Get", key="a")
            self.await_open(away.node, "KeyService/Put")
            self.await_open(away.node, "KeyService/Get")
            self.stop_listening(away.node)
        self.assertEqual((put.result().reason, get.result().reason), ("OK", "OK"))
        self.assertEqual(home.map(), {"a": "1", "b": "2"})

    def test_a_call_that_finds_no_leader_is_refused_before_it_is_cancelled(self):
        home, away, third = self.create("lost", replicas=1, config={})
        self.make_controller(third.node)
        self.cluster.terminate(home.node)
        append = self.pool.submit(call, away.channel, "Append", topic="lost", partition=0,
                                  records=[{"value": b"x"}])
        self.await_open(away.node, "LogService/Append")
        self.stop_listening(away.node)
        self.assert_refused(append.result(), "SHUTTING_DOWN")


if __name__ == "__main__":
    case_report.main()
