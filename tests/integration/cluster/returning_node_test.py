"""A node is away, and its name is missing meanwhile, like that of a pod that waits for a machine.
It returns at another IP address. The other nodes and the C++ client must reach it soon, so they
must keep looking the name up.

The test has a network and a name server of its own.

usage: returning_node_test.py QUORUMD QUORUMCTL
"""

import collections
import os
import pathlib
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import unittest
import uuid

import case_report
import generated_stubs
from local_cluster import WAIT_SECONDS, wait_until

# The test starts again in namespaces of its own, so that no process or mount outlives it.
if os.environ.get("QUORUM_IN_NAMESPACES") != "1":
    unshare = ["unshare", "--mount", "--net", "--pid", "--fork", "--mount-proc", "--kill-child"]
    if os.geteuid() != 0:
        unshare += ["--user", "--map-root-user"]
    os.execvpe("unshare", unshare + [sys.executable, "-B"] + sys.argv,
               dict(os.environ, QUORUM_IN_NAMESPACES="1"))

QUORUMD, QUORUMCTL = (os.path.abspath(path) for path in sys.argv[1:3])
PORT = 7101
# With gRPC's own back-off, so many look-ups of a missing name would take ten minutes.
LOOKUPS = 15
LOOKUPS_SECONDS = 120


class NameServer:
    """Answers with the IPv4 address that `hosts` has for the first label of a name."""

    def __init__(self, hosts):
        self.hosts = hosts
        self.misses = collections.Counter()
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind(("127.0.0.1", 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        while True:
            query, sender = self.socket.recvfrom(512)
            self.socket.sendto(self.answer(query), sender)

    def answer(self, query):
        # The question follows a header of 12 bytes: labels, a zero, the type and the class.
        question = query[12:query.index(0, 12) + 5]
        label = question[1:1 + question[0]].decode()
        address = self.hosts.get(label)
        self.misses[label] += address is None and question[-4:-2] == b"\0\1"
        records = []
        if address and question[-4:-2] == b"\0\1":
            records.append(struct.pack("!HHHIH", 0xC00C, 1, 1, 0, 4) + socket.inet_aton(address))
        flags = 0x8580 if address else 0x8583
        header = query[:2] + struct.pack("!HHHHH", flags, 1, len(records), 0, 0)
        return header + question + b"".join(records)


def run(*words, **settings):
    subprocess.run(words, check=True, **settings)


def name(node):
    return f"n{node}.quorum.test:{PORT}"


class ReturningNodeTest(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.folder / "resolv.conf").write_text("nameserver 127.0.0.1\n")
        run("ip", "link", "set", "lo", "up")
        run("mount", "--bind", self.folder / "resolv.conf", "/etc/resolv.conf")
        self.addCleanup(run, "umount", "/etc/resolv.conf")
        self.hosts = {f"n{node}": f"127.0.1.{node}" for node in (1, 2, 3)}
        self.name_server = NameServer(self.hosts)
        voters = ",".join(f"{node}@{name(node)}:{uuid.uuid4()}" for node in (1, 2, 3))
        for node in (1, 2, 3):
            run(QUORUMD, "format", *self.identity(node), f"--initial-voters={voters}",
                stdout=subprocess.DEVNULL)
        self.nodes = {node: self.start(node) for node in (1, 2, 3)}
        for node in self.nodes:
            self.await_ready(node)

    def identity(self, node):
        return [f"--data-dir={self.folder}/data{node}", "--cluster-id=test", f"--node-id={node}"]

    def spawn(self, words, output):
        process = subprocess.Popen(words, stdout=output, stderr=output)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def start(self, node):
        words = [QUORUMD, *self.identity(node), f"--advertised-address={name(node)}",
                 f"--listen-address={self.hosts[f'n{node}']}:{PORT}", "--insecure"]
        with open(self.folder / f"log{node}", "wb") as log:
            return self.spawn(words, log)

    def await_ready(self, node):
        log = self.folder / f"log{node}"
        wait_until(f"node {node} is ready", lambda: "] ready node=" in log.read_text())

    def test_nodes_and_clients_keep_asking_for_its_name_and_reach_it(self):
        import grpc
        from quorum.v1 import log_pb2, log_pb2_grpc

        # Each node has one of these partitions alone, so node 1 must forward one append to node 3.
        run(QUORUMCTL, "topic", "create", "t", "--partitions=3", "--replicas=1",
            f"--bootstrap={name(1)}", "--timeout=30s", stdout=subprocess.DEVNULL)
        stub = log_pb2_grpc.LogServiceStub(
            self.enterContext(grpc.insecure_channel(f"{self.hosts['n1']}:{PORT}")))

        def leaders():
            found = set()
            for partition in range(3):
                request = log_pb2.AppendRequest(
                    topic="t", partition=partition, records=[{"value": b"v"}])
                try:
                    found.add(stub.Append(request, timeout=0.5).leader_id)
                except grpc.RpcError:
                    pass
            return found

        wait_until("node 1 forwards to node 3", lambda: 3 in leaders())
        del self.hosts["n3"]
        self.nodes[3].kill()
        # The client has a name of its own for node 3, so that its look-ups can be counted.
        client = self.spawn(
            [QUORUMCTL, "topic", "list", f"--bootstrap=c3.quorum.test:{PORT}", "--timeout=10m"],
            subprocess.DEVNULL)

        def both_have_asked_often():
            self.assertNotIn(3, leaders())
            # Two nodes ask for n3, each with a few channels.
            misses = self.name_server.misses
            return misses["c3"] >= LOOKUPS and misses["n3"] >= 4 * LOOKUPS

        wait_until("the name is asked for again and again", both_have_asked_often, LOOKUPS_SECONDS)
        self.hosts["n3"] = self.hosts["c3"] = "127.0.1.33"
        self.start(3)
        self.await_ready(3)
        wait_until("node 1 reaches node 3", lambda: 3 in leaders())
        self.assertEqual(client.wait(WAIT_SECONDS), 0)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as stubs:
        generated_stubs.make(stubs)
        case_report.main()
