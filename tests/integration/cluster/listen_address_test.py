"""A node's own address comes late at boot, or its name resolves only to loopback.

usage: listen_address_test.py QUORUMD QUORUMCTL
"""

import re
import socket
import subprocess
import uuid
from pathlib import Path

import case_report
import operations_document
from started_programs import ProgramsTest, ctl

UNIT = Path(__file__).resolve().parents[3] / "deploy/debian/quorumd.service"
# It exists only in the test's network namespace.
LATE = "192.0.2.1"
WAITS = "waits for"


class ListenAddressTest(ProgramsTest):
    def setUp(self):
        super().setUp()
        self.hosts = self.replace("hosts", "127.0.0.1 localhost\n")
        self.replace("nsswitch.conf", "hosts: files\n")
        self.replace("host.conf", "multi on\n")
        voters = f"--initial-voters=1@127.0.0.1:7101:{uuid.uuid4()}"
        self.assertEqual(self.start([*self.quorumd("format", 1), voters]).wait(), 0)

    def replace(self, name, text):
        path = Path(self.folder, name)
        path.write_text(text)
        subprocess.run(["mount", "--bind", path, f"/etc/{name}"], check=True)
        self.addCleanup(subprocess.run, ["umount", f"/etc/{name}"], check=True)
        return path

    def add_address(self):
        subprocess.run(["ip", "address", "add", f"{LATE}/32", "dev", "lo"], check=True)
        self.addCleanup(subprocess.run, ["ip", "address", "del", f"{LATE}/32", "dev", "lo"],
                        check=True)

    def start_unit(self, host, http_host="127.0.0.1"):
        """Runs the command of the systemd unit."""
        program, _, *identity = self.quorumd("serve", 1)
        flags = Path(self.folder, "quorumd.flags")
        flags.write_text("\n".join(
            [*identity, f"--listen-address={host}:7101", f"--http-address={http_host}:7201",
             "--insecure", ""]))
        line = re.search(r"(?m)^ExecStart=\S+ (.*)", UNIT.read_text())[1]
        return self.start([program, *line.replace("/etc/quorum", self.folder).split()])

    def assert_serves_after(self, event, host, http_host="127.0.0.1"):
        node = self.start_unit(host, http_host)
        node.await_log(WAITS)
        event()
        node.await_log("ready node=")
        ctl(f"{host}:7101", "append", "--create", "t:0", "x")

    def test_a_late_address(self):
        self.assert_serves_after(self.add_address, LATE)

    def test_a_late_http_address(self):
        self.assert_serves_after(self.add_address, "127.0.0.1", LATE)

    def test_a_late_name(self):
        self.add_address()
        self.assert_serves_after(lambda: self.hosts.write_text(f"{LATE} db1\n"), "db1")

    def test_a_waiting_node_names_its_address_and_obeys_sigterm(self):
        node = self.start_unit(LATE)
        node.await_log(WAITS)
        self.assertRegex(node.log(), f"{WAITS}.*{LATE}")
        self.assertEqual(node.stop(), 0)

    def test_a_port_in_use_is_no_reason_to_wait(self):
        with socket.create_server(("127.0.0.1", 7101)):
            self.assertEqual(self.start_unit("127.0.0.1").wait(), 2)

    def test_a_node_waits_only_if_it_is_asked_to(self):
        for host in (LATE, "db1"):
            node = self.start([*self.quorumd("serve", 1), f"--listen-address={host}:7101",
                               "--insecure"])
            self.assertEqual(node.wait(), 2)

    def test_only_a_name_that_hides_loopback_gets_a_warning(self):
        self.add_address()
        self.hosts.write_text(f"127.0.0.1 localhost\n127.0.1.1 db1 both\n{LATE} db2 both\n")
        for host in ("db1", "db2", "both", "localhost", "127.0.1.1"):
            node = self.start([*self.quorumd("serve", 1), f"--listen-address={host}:7101",
                               "--insecure"])
            node.await_log("ready node=")
            node.stop()
            with self.subTest(host):
                warnings = re.findall(r"(?m)^W.*loopback.*", node.log())
                self.assertEqual(["127.0.1.1" in line for line in warnings],
                                 [True] if host == "db1" else [], node.log())


if __name__ == "__main__":
    operations_document.enter_namespaces("--mount")
    case_report.main()
