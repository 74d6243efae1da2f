"""`quorumctl status`, /stoppable, /readyz and placement agree on which voters are sound.

usage: soundness_test.py QUORUMD QUORUMCTL

A disk is "full" here because its node demands more free bytes than any disk has. A node is
unreachable because the others know it by the address of a relay, which the test can close.
"""

import contextlib
import json
import os
import selectors
import socket
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import urllib.error
import urllib.request

import case_report
from local_cluster import QUICK, LocalCluster, free_port, wait_until

QUORUMD, QUORUMCTL = (os.path.abspath(path) for path in sys.argv[1:3])
FULL = f"--disk-free-min-bytes={1 << 49}"
ROOMY = "--disk-free-min-bytes=268435456"


class Relay:
    """Passes the connections to one port of 127.0.0.1 on to another, until it is closed."""

    def __init__(self, port, target):
        self._listener = socket.create_server(("127.0.0.1", port))
        self._target = target
        self._closing = False
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self):
        with selectors.DefaultSelector() as selector, contextlib.ExitStack() as sockets:
            selector.register(sockets.enter_context(self._listener), selectors.EVENT_READ)
            while not self._closing:
                for key, _ in selector.select(0.05):
                    if key.data is None:
                        self._accept(selector, sockets)
                    elif key.fileobj.fileno() >= 0 and not self._copy(key.fileobj, key.data):
                        for end in (key.fileobj, key.data):
                            selector.unregister(end)
                            end.close()

    def _accept(self, selector, sockets):
        near = sockets.enter_context(self._listener.accept()[0])
        try:
            far = sockets.enter_context(socket.create_connection(("127.0.0.1", self._target)))
        except OSError:
            near.close()
            return
        selector.register(near, selectors.EVENT_READ, far)
        selector.register(far, selectors.EVENT_READ, near)

    @staticmethod
    def _copy(source, sink):
        try:
            data = source.recv(1 << 16)
            sink.sendall(data)
        except OSError:
            return False
        return bool(data)

    def close(self):
        self._closing = True
        self._thread.join()


class Cluster(LocalCluster):
    """Each node has its HTTP pages, and may get flags of its own."""

    def __init__(self, folder, nodes):
        super().__init__(QUORUMD, folder, nodes)
        self.http = {node: f"127.0.0.1:{free_port()}" for node in self.addresses}
        self.listen = dict(self.addresses)

    def start_node(self, node, room=ROOMY):
        words = self._words("serve", node) + QUICK + [room, "--shards=1"]
        words += [f"--listen-address={self.listen[node]}", f"--http-address={self.http[node]}"]
        words += [f"--advertised-address={self.addresses[node]}"]
        words += ["--bootstrap=" + ",".join(self.addresses.values())]
        with open(self.log(node), "ab") as log:
            self.processes[node] = subprocess.Popen(words, stdout=log, stderr=log)

    def restart(self, node, room=ROOMY):
        self.terminate(node)
        self.start_node(node, room)

    def page(self, node, name):
        """Returns the status and the text; 0 if the node does not answer."""
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with opener.open(f"http://{self.http[node]}/{name}", timeout=5) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()
        except OSError:
            return 0, ""

    def await_page(self, node, name, status, text=""):
        def shows():
            found = self.page(node, name)
            return found[0] == status and text in found[1]

        wait_until(f"/{name} of node {node} says {status} {text}", shows, pause=0.1)

    def ctl(self, *words):
        bootstrap = ",".join(self.listen[node] for node in self.processes)
        command = [QUORUMCTL, f"--bootstrap={bootstrap}", *words]
        return subprocess.run(command, capture_output=True, text=True, check=False).stdout

    def await_status(self, topic, *texts):
        def shows():
            status = self.ctl("status", topic)
            return all(text in status for text in texts)

        wait_until(f"the status of {topic} shows {texts}", shows, pause=0.2)

    def assignments(self, topic):
        rows = json.loads(self.ctl("status", topic, "-o", "json"))["partitions"]
        return [{replica["nodeId"] for replica in row["targetReplicas"]} for row in rows]


class SoundnessTest(unittest.TestCase):
    def make(self, nodes=3):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        return self.enterContext(Cluster(folder, nodes))

    @staticmethod
    def start(cluster):
        for node in cluster.addresses:
            cluster.start_node(node)
        for node in cluster.addresses:
            cluster.await_page(node, "readyz", 200)
        cluster.ctl("topic", "create", "orders", "--replicas=3")
        cluster.await_status("orders", "1 healthy")

    def test_a_full_node_carries_no_majority(self):
        cluster = self.make()
        self.start(cluster)
        cluster.restart(3, FULL)
        cluster.await_status("orders", "last-majority", "3(no-room)")
        cluster.await_page(3, "readyz", 503, "the disk is full")
        cluster.await_page(3, "stoppable", 200)
        cluster.await_page(1, "stoppable", 503, "lose their majority")
        # A node that restarts meanwhile must not wait for the full one.
        cluster.restart(2)
        cluster.await_page(2, "readyz", 200)
        cluster.restart(3)
        cluster.await_page(3, "readyz", 200)
        cluster.await_page(1, "stoppable", 200)
        cluster.await_status("orders", "1 healthy")

    def test_new_partitions_avoid_full_nodes(self):
        cluster = self.make(5)
        self.start(cluster)
        for node in (4, 5):
            cluster.restart(node, FULL)
        cluster.await_status("__metadata", "5 of 5 live", "4(no-room)", "5(no-room)")
        cluster.ctl("topic", "create", "new", "--partitions=5", "--replicas=3")
        cluster.await_status("new", "5 healthy")
        self.assertEqual(cluster.assignments("new"), [{1, 2, 3}] * 5)

    def test_a_node_that_fetches_and_cannot_be_reached_is_not_ready(self):
        cluster = self.make()
        port, behind = int(cluster.addresses[3].split(":")[1]), free_port()
        cluster.listen[3] = f"127.0.0.1:{behind}"
        with contextlib.closing(Relay(port, behind)):
            self.start(cluster)
            cluster.terminate(3)
        cluster.start_node(3)
        until = time.monotonic() + 6
        while time.monotonic() < until:
            self.assertNotEqual(cluster.page(3, "readyz")[0], 200)
            time.sleep(0.05)
        cluster.await_status("orders", "last-majority", "3(unreachable)")
        cluster.await_page(1, "stoppable", 503, "lose their majority")
        with contextlib.closing(Relay(port, behind)):
            cluster.await_page(3, "readyz", 200)
            cluster.await_page(1, "stoppable", 200)

    def test_a_leader_that_reaches_no_follower_may_not_stop(self):
        cluster = self.make()
        with contextlib.ExitStack() as relays:
            for node in (2, 3):
                port, behind = int(cluster.addresses[node].split(":")[1]), free_port()
                cluster.listen[node] = f"127.0.0.1:{behind}"
                relays.enter_context(contextlib.closing(Relay(port, behind)))
            self.start(cluster)

            def node_1_leads_all():
                for topic in ("__metadata", "orders"):
                    cluster.ctl("elect", f"{topic}:0", "--to=1")
                rows = json.loads(cluster.ctl("status", "-o", "json") or "{}").get("partitions", [])
                return [row.get("leaderId") for row in rows] == [1, 1]

            wait_until("node 1 leads both partitions", node_1_leads_all, pause=0.2)
        cluster.await_page(1, "stoppable", 503, "lose their majority")
        cluster.await_status("orders", "last-majority", "2(unreachable)", "3(unreachable)")

    def test_a_node_that_was_down_gets_the_third_default_replica(self):
        cluster = self.make()
        self.start(cluster)
        cluster.terminate(3)
        cluster.await_status("orders", "(silent: 3)")
        self.assertIn("replicas 3", cluster.ctl("topic", "create", "late"))
        cluster.await_status("late", "last-majority")
        cluster.start_node(3)
        cluster.await_status("late", "1 healthy")
        self.assertEqual(cluster.assignments("late"), [{1, 2, 3}])


if __name__ == "__main__":
    case_report.main()
