"""Both programs resolve names as the system does, and outlast a name server that never answers.

usage: names_test.py QUORUMD QUORUMCTL
"""

import ctypes
import socket
import subprocess
import uuid
from contextlib import suppress
from pathlib import Path

import case_report
import operations_document
from started_programs import QUORUMCTL, ProgramsTest, ctl

CLONE_NEWNS = 0x20000
ADDRESS_QUERIES = {1, 28}


def name(node):
    return f"n{node}.quorum.test:7101"


class NamesTest(ProgramsTest):
    def setUp(self):
        super().setUp()
        self.name_server = self.enterContext(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
        self.name_server.bind(("127.0.0.1", 53))
        # A look-up then blocks for 450 s, which is longer than any wait of a test.
        servers = "nameserver 127.0.0.1\n" * 3
        self.replace("resolv.conf", servers + "options timeout:30 attempts:5\n")
        voters = ",".join(f"{node}@{name(node)}:{uuid.uuid4()}" for node in (1, 2, 3))
        for node in (1, 2, 3):
            words = [*self.quorumd("format", node), f"--initial-voters={voters}"]
            self.assertEqual(self.start(words).wait(), 0)

    def replace(self, file, text):
        Path(self.folder, file).write_text(text)
        subprocess.run(["mount", "--bind", f"{self.folder}/{file}", f"/etc/{file}"], check=True)
        self.addCleanup(subprocess.run, ["umount", f"/etc/{file}"], check=True)

    def serve_named(self, node):
        return self.start([*self.quorumd("serve", node), f"--listen-address=127.0.0.{node}:7101",
                           f"--advertised-address={name(node)}",
                           "--bootstrap=" + ",".join(map(name, (1, 2, 3)))])

    def start_cluster(self):
        nodes = {node: self.serve_named(node) for node in (1, 2, 3)}
        for program in nodes.values():
            program.await_log("ready node=")
        ctl(name(1), "topic", "create", "t", "--replicas=3")
        return nodes

    def query_types(self):
        types = set()
        with suppress(BlockingIOError):
            while query := self.name_server.recv(512, socket.MSG_DONTWAIT):
                # The type follows a header of 12 bytes, and a name that ends with a zero.
                types.add(int.from_bytes(query[query.index(0, 12) + 1:][:2]))
        return types

    def test_a_name_has_all_its_addresses_of_the_hosts_file(self):
        # Each node listens at an address that an earlier line gives to another name.
        self.replace("hosts", "".join(
            f"127.0.0.{node} other{node}\n127.0.1.{node} n{node}.quorum.test\n"
            f"127.0.0.{node} n{node}.quorum.test\n" for node in (1, 2, 3)))
        self.replace("host.conf", "multi on\n")
        self.start_cluster()

    def test_a_majority_serves_and_stops_while_a_name_gets_no_answer(self):
        lines = [f"127.0.0.{node} n{node}.quorum.test\n" for node in (1, 2, 3)]
        self.replace("hosts", "".join(lines))
        nodes = self.start_cluster()
        Path(self.folder, "hosts").write_text("".join(lines[:2]))
        nodes.pop(3).stop()
        for node in nodes:
            self.assertEqual(nodes[node].stop(), 0)
            nodes[node] = self.serve_named(node)
            words = ["append", "t:0", "x", f"--bootstrap={name(3)},{name(node)}", "--timeout=30s"]
            client = self.start([QUORUMCTL, *words])
            self.assertEqual(client.wait(), 0, client.log())
        # A TXT record could hold a service config that makes gRPC retry appends.
        self.assertEqual(self.query_types() | {28}, ADDRESS_QUERIES)

    def test_quorumctl_keeps_its_timeout_while_its_name_gets_no_answer(self):
        client = self.start([QUORUMCTL, "topic", "list", f"--bootstrap={name(1)}", "--timeout=2s"])
        self.assertEqual(client.wait(), 4, client.log())
        self.assertEqual(self.query_types() | {28}, ADDRESS_QUERIES)


if __name__ == "__main__":
    operations_document.enter_namespaces()
    # The files of /etc are replaced only for this test.
    assert ctypes.CDLL(None).unshare(CLONE_NEWNS) == 0
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)
    case_report.main()
