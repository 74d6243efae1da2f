"""Gives nodes the addresses that pods get: IPv6, a new one at each start, or that of another pod.

usage: pod_addresses_test.py QUORUMD QUORUMCTL
"""

import ctypes
import errno
import json
import platform
import socket
import struct

import case_report
import operations_document
from local_cluster import wait_until
from started_programs import Program, ProgramsTest, ctl, page

EVERYWHERE = ["--listen-address=[::]:7101", "--http-address=[::]:7201", "--insecure"]
ALARMS = ("quorum_misrouted_answers_total", "quorum_refused_claims_total")


def forbid_ipv6() -> None:
    """From now on, socket() fails for IPv6 as it does in a kernel without it."""
    socket_call = {"x86_64": 41, "aarch64": 198}[platform.machine()]
    load, jump_if_equal, give = 0x20, 0x15, 0x06
    steps = [
        (load, 0, 0, 0),  # the number of the call
        (jump_if_equal, 0, 3, socket_call),
        (load, 0, 0, 16),  # its first argument
        (jump_if_equal, 0, 1, socket.AF_INET6),
        (give, 0, 0, 0x00050000 | errno.EAFNOSUPPORT),
        (give, 0, 0, 0x7FFF0000),  # allowed
    ]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    set_seccomp, as_filter = 22, 2
    program = struct.pack("HP", len(steps), ctypes.addressof(code))
    assert ctypes.CDLL(None).prctl(set_seccomp, as_filter, program) == 0


class PodAddressesTest(ProgramsTest):
    def format(self, *nodes: int) -> None:
        for node in nodes:
            words = self.quorumd("format", node) + ["--founder=1@127.0.0.1:7101"]
            self.assertEqual(self.start(words).wait(), 0)

    def serve_at(self, node: int, host: str, *flags: str) -> Program:
        ports = [f"--listen-address={host}:7101", f"--http-address={host}:7201", "--insecure"]
        return self.serve(node, *ports, *flags)

    def start_three(self) -> dict[int, Program]:
        self.format(1, 2, 3)
        nodes = {node: self.serve(node) for node in (1, 2, 3)}
        for program in nodes.values():
            program.await_log("ready node=")
        ctl("127.0.0.1:7101", "topic", "create", "orders", "--partitions=3", "--replicas=3")
        wait_until("three voters of the catalog", lambda: self.voters_of_catalog() == 3)
        return nodes

    def voters_of_catalog(self) -> int:
        text = ctl("127.0.0.1:7101", "quorum", "describe", "__metadata", "-ojson")
        return len(json.loads(text)["partitions"][0]["currentVoters"])

    def await_stoppable(self, host: str) -> None:
        wait_until(f"{host} may stop", lambda: page(f"{host}:7201", "/stoppable")[0] == 200)

    def test_both_ports_serve_both_families(self) -> None:
        self.format(1)
        self.serve(1, *EVERYWHERE, "--advertised-address=::1:7101").await_log("ready node=")
        for host in ("127.0.0.1", "[::1]"):
            self.assertEqual(page(f"{host}:7201", "/readyz")[0], 200)
            self.assertIn("[::1]:7101", ctl(f"{host}:7101", "cluster", "describe"))

    def test_the_same_flags_work_without_ipv6(self) -> None:
        self.format(1)
        flags = [*EVERYWHERE, "--advertised-address=127.0.0.1:7101"]
        self.serve(1, *flags, preexec_fn=forbid_ipv6).await_log("ready node=")
        self.assertEqual(page("[::1]:7201", "/readyz")[0], 0)
        self.assertEqual(page("127.0.0.1:7201", "/readyz")[0], 200)
        ctl("127.0.0.1:7101", "cluster", "describe")

    def test_each_node_takes_over_the_address_of_the_one_before(self) -> None:
        nodes = self.start_three()
        hosts = {node: f"127.0.0.{node}" for node in nodes}
        free = "127.0.0.4"
        for node in (1, 2, 3):
            self.await_stoppable(hosts[node])
            self.assertEqual(nodes[node].stop(), 0)
            for partition in range(3):
                ctl(f"{hosts[node % 3 + 1]}:7101", "append", f"orders:{partition}", "more")
            hosts[node], free = free, hosts[node]
            nodes[node] = self.serve_at(node, hosts[node])
            nodes[node].await_log("ready node=")
        for host in hosts.values():
            metrics = page(f"{host}:7201", "/metrics")[1].splitlines()
            alarms = [line for line in metrics if line.startswith(ALARMS)]
            self.assertEqual(sorted(alarms), [f"{name} 0" for name in ALARMS])

    def test_no_other_node_may_stop_while_a_name_leads_to_the_old_address(self) -> None:
        """A node that advertises its old address is what the others see behind a DNS cache."""
        nodes = self.start_three()
        self.await_stoppable("127.0.0.3")
        nodes[3].stop()
        moved = self.serve_at(3, "127.0.0.4", "--advertised-address=127.0.0.3:7101")
        moved.await_log("has not reached this process")
        self.assertNotIn("ready node=", moved.log())
        for host in ("127.0.0.1", "127.0.0.2"):
            self.assertEqual(page(f"{host}:7201", "/stoppable")[0], 503)


if __name__ == "__main__":
    operations_document.enter_namespaces()
    case_report.main()
