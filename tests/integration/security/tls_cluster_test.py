"""Tests clusters with TLS over time: how they form, change their certificates, and move to TLS.

usage: tls_cluster_test.py QUORUMD
"""

import concurrent.futures
import os
import shutil
import ssl
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

import case_report
import generated_stubs
import grpc
from local_cluster import CLUSTER_ID, LocalCluster, free_port, wait_until
from secure_cluster import BOTH_USAGES, DAY, HOSTS, Authority, SecureCluster, node_uri
from tcp_proxy import Proxy
from tls_support import (PATIENT, Files, Load, append, await_log, client_context, connect,
                         copy_files, faulty_directories, log_of, outcome, read_files, read_values,
                         write_files)

QUORUMD = os.path.abspath(sys.argv[1])
STALE = "quorum_credentials_stale"
TAKEN = "uses the new files"


class ClusterTest(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = self.enterContext(tempfile.TemporaryDirectory())

    def assert_replicated(self, cluster: SecureCluster, values: list[bytes]) -> None:
        """Appends a value through each node, and reads all values from the replica of each."""
        cluster.leader("t", 0)
        for node in cluster.processes:
            values.append(b"%d" % len(values))
            with cluster.channel(node) as channel:
                offset = append(channel, "t", values[-1])
        for node in cluster.processes:
            with cluster.channel(node) as channel:
                self.assertEqual(read_values(channel, "t", no_forward=True, min_offset=offset + 1),
                                 values)


class DistantCluster(SecureCluster):
    """Each connection between nodes is silent at first, as that to a node without CPU time."""

    def __init__(self, folder: str) -> None:
        self.proxies = {node: Proxy(lambda _, node=node: self._late(node)) for node in (1, 2, 3)}
        super().__init__(QUORUMD, folder)

    def _late(self, node: int) -> str:
        time.sleep(1.6)
        return self.peer_addresses[node]

    def peer_address(self, node: int) -> str:
        return self.proxies[node].address

    def serve_flags(self, node: int) -> list[str]:
        return [*super().serve_flags(node), f"--peer-advertised-address={self.peer_address(node)}"]


class SlowHandshakesTest(ClusterTest):
    def test_nodes_form_a_cluster_although_a_handshake_takes_over_a_second(self) -> None:
        with DistantCluster(self.folder) as cluster:
            for node in (1, 2, 3):
                cluster.start_node(node)
            wait_until("a leader is elected", lambda: any(
                "won the election" in log_of(cluster, node) for node in (1, 2, 3)))


class NamesTest(ClusterTest):
    def test_a_node_is_not_taken_for_another_one(self) -> None:
        """Case 6: node 2 has the certificate of node 3."""
        with SecureCluster(QUORUMD, self.folder) as cluster:
            copy_files(cluster.tls_dirs[3], cluster.tls_dirs[2])
            cluster.node_flags[2] = [f"--peer-names={node_uri(1)},{node_uri(3)}"]
            cluster.start_node(1)
            cluster.start_node(2)
            await_log(cluster, 1, "the server's certificate is that of node 3, not of node 2")
            await_log(cluster, 2, "its certificate is that of another node")
            await_log(cluster, 2, "serving node=2")
            self.assertEqual(cluster.metrics(2)["quorum_elections_won_total"], 0)

    def survive_new_addresses(self, cluster: SecureCluster, values: list[bytes]) -> None:
        for node in cluster.addresses:
            cluster.kill(node)
            cluster.addresses[node] = f"127.0.0.1:{free_port()}"
            cluster.peer_addresses[node] = f"127.0.0.1:{free_port()}"
        cluster.start()
        self.assert_replicated(cluster, values)

    def test_a_spiffe_id_without_a_host_name(self) -> None:
        """Case 6."""
        spiffe = "spiffe://example.org/ns/quorum/sa/node"
        with SecureCluster(QUORUMD, self.folder) as cluster:
            own = cluster.authority.issue("spiffe", [f"URI:{spiffe}"], BOTH_USAGES, common_name="")
            front = cluster.authority.issue("front", HOSTS, "serverAuth")
            write_files(front, {"ca.crt": None})
            cluster.flags = [f"--tls-dir={own}", f"--client-tls-dir={front}",
                             f"--peer-names={spiffe}"]
            cluster.start()
            cluster.create_topic("t")
            self.survive_new_addresses(cluster, [])

    def test_a_shared_certificate_with_a_founder_and_generated_ids(self) -> None:
        """Case 6. The new voters also need the dial-back."""
        with SecureCluster(QUORUMD, self.folder, admins=()) as cluster:
            shared = Authority(f"{self.folder}/middle", cluster.authority).issue_node(None)
            founder = ["--node-id=1", f"--founder=1@{cluster.peer_addresses[1]}"]
            for node, words in ((1, founder), (2, ["--join"]), (3, ["--join"])):
                copy_files(shared, cluster.tls_dirs[node])
                shutil.rmtree(f"{self.folder}/data{node}")
                identity = [f"--data-dir={self.folder}/data{node}", f"--cluster-id={CLUSTER_ID}"]
                subprocess.run([QUORUMD, "format", *identity, *words], check=True,
                               capture_output=True)
                cluster.node_flags[node] = ["--node-id=0"]
                cluster.start_node(node)
                cluster.await_ready(node)
            self.assertIn("the cluster has given this node the id", log_of(cluster, 3))

            def voters() -> int:
                from quorum.v1 import admin_pb2, admin_pb2_grpc

                request = admin_pb2.DescribeQuorumRequest(topics=[{"topic": "__metadata"}])
                with cluster.channel(1) as channel:
                    answer = admin_pb2_grpc.AdminServiceStub(channel).DescribeQuorum(request)
                return len(answer.topics[0].partitions[0].current_voters)

            wait_until("the catalog has three voters", lambda: voters() == 3)
            cluster.create_topic("t")
            self.survive_new_addresses(cluster, [])


class RotationTest(ClusterTest):
    def install(self, cluster: SecureCluster, files: dict[int, Files]) -> None:
        """Node 1 gets its files by a swapped symbolic link, and the others by copy."""
        before = {node: len(log_of(cluster, node)) for node in files}
        for node, own in files.items():
            if node == 1:
                fresh = tempfile.mkdtemp(dir=self.folder)
                write_files(fresh, own)
                os.symlink(fresh, f"{fresh}.link")
                os.replace(f"{fresh}.link", cluster.tls_dirs[1])
            else:
                write_files(cluster.tls_dirs[node], own)
        for node, own in files.items():
            await_log(cluster, node, TAKEN, before[node])
            self.assert_shows(cluster, node, own)

    def assert_shows(self, cluster: SecureCluster, node: int, files: Files) -> None:
        """New connections work on both ports, and get this certificate."""
        wanted = ssl.PEM_cert_to_DER_cert((files["tls.crt"] or b"").decode())
        for address in (cluster.addresses[node], cluster.peer_addresses[node]):
            with client_context().wrap_socket(connect(address)) as connection:
                self.assertEqual(connection.getpeercert(binary_form=True), wanted)
        self.assertEqual(outcome(cluster.channel(node)), "OK")

    def test_certificates_and_then_the_ca_change_under_load(self) -> None:
        """Case 7."""
        with SecureCluster(QUORUMD, self.folder, flags=PATIENT) as cluster:
            os.rename(cluster.tls_dirs[1], f"{self.folder}/first")
            os.symlink(f"{self.folder}/first", cluster.tls_dirs[1])
            old, new = cluster.authority, Authority(f"{self.folder}/new")
            both = cluster.trusted = old.root + new.root
            cluster.start()
            cluster.create_topic("t")
            leaders = [cluster.leader(topic, 0) for topic in ("t", "__metadata")]
            follower = next(node for node in (1, 2, 3) if node != leaders[0][0])
            load = Load(cluster.channel(follower), "t")

            def files_of(authority: Authority, roots: bytes, life: int) -> dict[int, Files]:
                return {node: {**read_files(authority.issue_node(node, (-9 * DAY, life))),
                               "ca.crt": roots} for node in (1, 2, 3)}

            self.install(cluster, files_of(old, both, DAY))
            await_log(cluster, 2, f"a certificate in {cluster.tls_dirs[2]}/tls.crt expires at")
            expiry = f'quorum_certificate_expiry_seconds{{file="{cluster.tls_dirs[2]}/tls.crt"}}'
            self.assertAlmostEqual(cluster.metrics(2)[expiry], time.time() + DAY, delta=3600)
            old_admin, cluster.admin_dir = cluster.admin_dir, new.issue("admin")
            self.install(cluster, files_of(new, both, 20 * DAY))
            self.install(cluster, files_of(new, new.root, 20 * DAY))
            self.assertEqual(outcome(cluster.channel(1, old_admin)), "UNAVAILABLE")
            load.check()
            self.assertEqual([cluster.leader(topic, 0) for topic in ("t", "__metadata")], leaders)
            self.assertEqual(log_of(cluster, 2).count("expires at"), 1)

            # The others must dial this node again, with their new files.
            self.assertEqual(cluster.terminate(leaders[0][0]), 0)
            cluster.start()
            cluster.move("t", [leaders[0][0]])
            with cluster.channel(follower) as channel:
                append(channel, "t", b"forwarded")

    def test_a_fault_leaves_the_old_files_in_use(self) -> None:
        """Case 7. Each node is a cluster of its own, and gets a part of the faults."""
        parts = 6

        def try_faults(part: int) -> None:
            with SecureCluster(QUORUMD, f"{self.folder}/{part}", nodes=1) as cluster:
                cluster.start()
                good = read_files(cluster.tls_dirs[1])
                self.assertEqual(cluster.metrics(1)[STALE], 0)
                for files, message in list(faulty_directories(cluster.authority, 1))[part::parts]:
                    before = len(log_of(cluster, 1))
                    write_files(cluster.tls_dirs[1], files)
                    await_log(cluster, 1, message, before)
                    wait_until("the gauge rises", lambda: cluster.metrics(1)[STALE] == 1)
                    self.assert_shows(cluster, 1, good)
                write_files(cluster.tls_dirs[1], good)
                wait_until("the gauge falls", lambda: cluster.metrics(1)[STALE] == 0)

        with concurrent.futures.ThreadPoolExecutor(parts) as threads:
            list(threads.map(try_faults, range(parts)))

    def test_a_faulty_jwks_stops_neither_a_start_nor_the_old_keys(self) -> None:
        """Case 7."""
        with SecureCluster(QUORUMD, self.folder, nodes=1) as cluster:
            keys, token = Path(cluster.issuer.keys_file), cluster.issuer.token("api")

            def jwt_outcome(stale: int) -> str:
                wait_until(f"the gauge is {stale}", lambda: cluster.metrics(1)[STALE] == stale)
                return outcome(cluster.channel(1, token=token), "AdminService/DescribeCaller")

            keys.write_text("{")
            cluster.start_node(1)
            cluster.await_page(1, "readyz", 503, "cannot use --jwt-keys-file")
            self.assertEqual(jwt_outcome(stale=1), "UNAUTHENTICATED")
            cluster.issuer.publish("first")
            cluster.await_ready(1)
            self.assertEqual(jwt_outcome(stale=0), "OK")
            keys.write_text("{")
            self.assertEqual(jwt_outcome(stale=1), "OK")
            cluster.await_ready(1)

    def test_new_files_bring_all_records_back(self) -> None:
        """Case 16: all certificates have expired, and the key of the CA is lost."""
        with SecureCluster(QUORUMD, self.folder) as cluster:
            cluster.start()
            cluster.create_topic("t")
            values: list[bytes] = []
            self.assert_replicated(cluster, values)
            for node, directory in cluster.tls_dirs.items():
                cluster.kill(node)
                copy_files(cluster.authority.issue_node(node, (-2 * DAY, -DAY)), directory)
            shutil.rmtree(cluster.authority.folder)
            cluster.start_node(1)
            await_log(cluster, 1, "waits for a valid certificate")
            new = Authority(f"{self.folder}/new")
            cluster.trusted, cluster.admin_dir = new.root, new.issue("admin")
            for node, directory in cluster.tls_dirs.items():
                copy_files(new.issue_node(node), directory)
            cluster.start()
            self.assert_replicated(cluster, values)


class MovingCluster(SecureCluster):
    """Founded without TLS. Each node runs in `modes[node]`, and None stands for no TLS flags."""

    def __init__(self, folder: str, nodes: int = 3) -> None:
        self.modes: dict[int, str | None] = dict.fromkeys(range(1, nodes + 1))
        super().__init__(QUORUMD, folder, nodes)

    def switch(self, node: int, mode: str | None) -> None:
        if node in self.processes:
            self.kill(node)
        self.modes[node] = mode
        self.start_node(node)

    def peer_address(self, node: int) -> str:
        moved = all(mode is not None for mode in self.modes.values())
        return self.peer_addresses[node] if moved else self.addresses[node]

    def serve_flags(self, node: int) -> list[str]:
        mode = self.modes[node]
        if mode is None:
            return LocalCluster.serve_flags(self, node)
        access = "enforce" if mode == "all" else "audit"
        return [*super().serve_flags(node), f"--tls-mode={mode}", f"--access={access}"]

    def channel(self, node: int, tls_dir: str | None = None,
                token: str | None = None) -> grpc.Channel:
        if self.modes[node] is None:
            return LocalCluster.channel(self, node)
        return super().channel(node, tls_dir, token)


class ModesTest(ClusterTest):
    def test_neighbouring_modes_work_together(self) -> None:
        """Case 18, with today's program. tests/releases/securing_test.py has the whole case."""
        with MovingCluster(self.folder) as cluster:
            cluster.start()
            cluster.create_topic("t")
            values: list[bytes] = []
            for before, mode, plaintext_ports in ((None, "accept", ["OK", "OK"]),
                                                  ("accept", "dial", ["OK", "OK"]),
                                                  ("dial", "peers", ["OK", "UNAVAILABLE"]),
                                                  ("peers", "all", ["UNAVAILABLE"] * 2)):
                for node, own in ((1, before), (2, mode), (3, mode)):
                    if cluster.modes[node] != own:
                        self.assertEqual(cluster.terminate(node), 0)
                        cluster.modes[node] = own
                        cluster.start()
                self.assert_replicated(cluster, values)
                ports = (cluster.addresses[2], cluster.peer_addresses[2])
                self.assertEqual([outcome(grpc.insecure_channel(port)) for port in ports],
                                 plaintext_ports, mode)

    def assert_refuses(self, cluster: MovingCluster, node: int, mode: str) -> None:
        before = len(log_of(cluster, node))
        cluster.switch(node, mode)
        wait_until("the node exits or serves", lambda: cluster.processes[node].poll() is not None
                   or "serving node=" in log_of(cluster, node)[before:])
        self.assertEqual(cluster.processes[node].poll(), 2, mode)
        self.assertIn("begin the migration with --tls-mode=accept", log_of(cluster, node)[before:])

    def test_a_plaintext_cluster_cannot_skip_the_first_step(self) -> None:
        with MovingCluster(self.folder) as cluster:
            cluster.start()
            cluster.create_topic("t")
            values: list[bytes] = []
            self.assert_replicated(cluster, values)
            for node, mode in ((3, "all"), (1, "peers"), (1, "dial")):
                self.assert_refuses(cluster, node, mode)
            for node in (1, 3):
                cluster.switch(node, None)
            cluster.start()
            self.assert_replicated(cluster, values)

            # A node that has gone back to plaintext must begin again.
            cluster.switch(1, "accept")
            cluster.start()
            cluster.kill(1)
            Path(self.folder, "data1", "security").unlink()
            cluster.switch(1, None)
            cluster.start()
            self.assert_refuses(cluster, 1, "all")

    def test_a_single_node_may_skip_all_steps(self) -> None:
        with MovingCluster(self.folder, nodes=1) as cluster:
            cluster.start()
            cluster.switch(1, "all")
            cluster.start()

    def test_either_file_shows_that_a_cluster_has_tls(self) -> None:
        """A directory of 0.10.0 has only `security`, and one that has not caught up lacks it."""
        with SecureCluster(QUORUMD, self.folder) as cluster:
            cluster.start()
            for node, name in ((1, "tls_started"), (2, "security")):
                noted = Path(self.folder, f"data{node}", "security")
                wait_until("TLS is noted", lambda noted=noted: "\ntls\n" in noted.read_text())
                self.assertEqual(cluster.terminate(node), 0)
                noted.with_name(name).unlink()
                cluster.start()


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as stubs:
        generated_stubs.make(stubs)
        case_report.main()
