"""Tests the security flags of quorumd, and the files that they name, at a start.

usage: tls_start_test.py QUORUMD
"""

import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import case_report
import generated_stubs
import grpc
from local_cluster import CLUSTER_ID, WAIT_SECONDS, LocalCluster, free_port, wait_until
from secure_cluster import (BOTH_USAGES, DAY, HOSTS, Authority, Issuer, SecureCluster, node_uri,
                            openssl, tls_channel)
from tls_support import append, faulty_directories, outcome, read_files, write_files

QUORUMD = os.path.abspath(sys.argv[1])


def run(*words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([QUORUMD, *words], capture_output=True, text=True, timeout=WAIT_SECONDS,
                          check=False)


class StartTest(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = self.enterContext(tempfile.TemporaryDirectory())
        self.authority = Authority(f"{self.folder}/ca")
        self.node = ["serve", f"--data-dir={self.folder}/data1", f"--cluster-id={CLUSTER_ID}",
                     f"--listen-address=127.0.0.1:{free_port()}"]
        self.peer_port = f"--peer-listen-address=127.0.0.1:{free_port()}"
        self.tls = [f"--tls-dir={self.authority.issue_node(1)}", self.peer_port]

    def assert_refused(self, message: str, *words: str) -> None:
        done = run(*self.node, *words)
        self.assertEqual(done.returncode, 2, f"{words}: {done.stderr}")
        self.assertIn(message, done.stderr.splitlines()[-1])

    def assert_taken(self, *words: str) -> str:
        """Returns the warnings."""
        done = run(*self.node, "--node-id=1", "--check-config", *words)
        self.assertEqual(done.returncode, 0, f"{words}: {done.stderr}")
        return done.stderr

    def test_each_flag_needs_tls_dir(self) -> None:
        for flag in ("--peer-listen-address=127.0.0.1:1", "--peer-advertised-address=a:1",
                     "--peer-names=a", "--client-tls-dir=a", "--client-certificates=optional",
                     "--jwt-keys-file=a", "--jwt-issuer=a", "--jwt-audience=a", "--access=enforce",
                     "--tls-mode=all", "--connection-age-ms=1h", "--handshakes-per-second=5"):
            self.assert_refused(f"{flag.split('=')[0]} needs --tls-dir", flag, "--check-config")
        self.assert_refused("--tls-dir is empty", "--tls-dir=", "--check-config")

    def test_flags_that_contradict_each_other(self) -> None:
        port = self.peer_port.rsplit(":", 1)[1]
        for message, *flags in (
            ("needs --peer-listen-address", "--peer-listen-address="),
            ("Only dev takes 0", "--peer-listen-address=127.0.0.1:0"),
            ("have the same port", f"--listen-address=127.0.0.1:{port}"),
            ("have the same port", f"--listen-address=[::]:{port}", "--advertised-address=a:1"),
            ("have the same port", f"--http-address=127.0.0.1:{port}"),
            ("Both ports", "--advertised-address=a:1", "--peer-advertised-address=a:1"),
            ("Set --peer-advertised-address", f"--peer-listen-address=0.0.0.0:{port}"),
            ("need each other", "--jwt-issuer=a", "--jwt-audience=a"),
            ("need each other", "--jwt-kube-api=https://a", "--jwt-issuer=a"),
            ("needs --jwt-issuer, because", "--jwt-kube-api=https://a", "--jwt-audience=a",
             f"--kube-account-dir={self.folder}"),
            ("exclude each other", "--jwt-kube-api=https://a", "--jwt-keys-file=a"),
            ("needs --access=audit", "--tls-mode=accept"),
            ("needs --access=audit", "--tls-mode=dial"),
            ("needs --tls-mode=all", "--tls-mode=peers", "--client-certificates=required"),
            ("does not take", "--tls-mode=off"),
            ("does not take", "--access=none"),
            ("does not take", "--client-certificates=yes"),
            ("does not take", "--peer-names=a,,b"),
        ):
            self.assert_refused(message, *self.tls, "--check-config", *flags)

    def test_each_fault_of_a_file_is_named(self) -> None:
        """Case 7, at the start."""
        words = [f"--tls-dir={self.folder}/tls", self.peer_port, "--node-id=1"]
        self.assert_refused(f"{self.folder}/tls is missing", *words)
        for files, message in faulty_directories(self.authority, 1):
            write_files(f"{self.folder}/tls", files)
            self.assert_refused(message, *words, "--check-config")
        self.assert_refused(message, *words)

    def test_a_weak_key_is_refused(self) -> None:
        directory = self.authority.issue_node(1)
        request = openssl("req", "-new", "-newkey", "rsa:1024", "-nodes", "-keyout", "tls.key",
                          "-subj", "/CN=weak", cwd=directory)
        extensions = f"subjectAltName=URI:{node_uri(1)}\n"
        write_files(directory, {"tls.crt": self.authority.sign(request, extensions, (-DAY, DAY))})
        self.assert_refused("tls.key is too weak", *self.tls, "--check-config")

    def test_an_intermediate_and_another_expired_ca_do_no_harm(self) -> None:
        directory = Authority(f"{self.folder}/middle", self.authority).issue_node(1)
        old = Authority(f"{self.folder}/old")
        request = Path(old.folder, "request.pem").read_bytes()
        expired = old.sign(request, "basicConstraints=CA:true\n", (-2 * DAY, -DAY), by_itself=True)
        write_files(directory, {"ca.crt": expired + self.authority.root})
        self.assertEqual(self.assert_taken(f"--tls-dir={directory}", self.peer_port), "")

    def test_the_client_directory_needs_no_ca_and_no_name_of_a_node(self) -> None:
        other = Authority(f"{self.folder}/other")
        directory = other.issue("front", HOSTS, "serverAuth")
        write_files(directory, {"ca.crt": None})
        self.assert_taken(*self.tls, f"--client-tls-dir={directory}")
        write_files(directory, read_files(other.issue("client")))
        self.assert_refused("front/tls.crt lacks the usage serverAuth", *self.tls,
                            f"--client-tls-dir={directory}", "--check-config")

    def test_warnings(self) -> None:
        """Case 7: S15."""
        self.assertEqual(self.assert_taken(), "")
        self.assertIn("does not name the advertised host other",
                      self.assert_taken(*self.tls, "--advertised-address=other:1"))
        os.chmod(f"{self.authority.folder}/node-1/tls.key", 0o644)
        self.assertIn("every user of this machine may read", self.assert_taken(*self.tls))

    def test_plaintext_beyond_loopback_needs_consent(self) -> None:
        everywhere = ["--listen-address=0.0.0.0:1", "--advertised-address=a:1"]
        self.assert_refused("or --insecure", *everywhere, "--check-config")
        run("format", *self.node[1:3], "--node-id=1", "--join")
        self.assert_refused("or --insecure", *everywhere)
        self.assertIn("has no --tls-dir", self.assert_taken(*everywhere, "--insecure"))
        self.assertEqual(run("dev", everywhere[0], "--check-config").returncode, 0)
        # Earlier releases wrote no such file, and a repeated format adds none.
        Path(self.folder, "data1", "founding_nodes").unlink()
        run("format", *self.node[1:3], "--node-id=1", "--join")
        self.assertIn("has no --tls-dir", self.assert_taken(*everywhere))

    def test_a_node_that_has_not_reached_its_cluster_with_tls_may_go_back(self) -> None:
        run("format", *self.node[1:3], "--node-id=1", "--join")
        words = [QUORUMD, *self.node, *self.tls, f"--bootstrap=127.0.0.1:{free_port()}"]
        with subprocess.Popen(words, stderr=subprocess.PIPE, text=True) as node:
            self.assertTrue(any("not ready" in line for line in node.stderr))
            node.terminate()
            node.communicate()
        self.assert_taken()

    def test_a_faulty_jwks_fails_the_check(self) -> None:
        issuer = Issuer(f"{self.folder}/issuer")
        self.assert_taken(*self.tls, *issuer.flags())
        Path(issuer.keys_file).write_text("{")
        self.assert_refused("jwks.json is no JSON", *self.tls, *issuer.flags(), "--check-config")

    def test_the_certificate_must_fit_the_id_of_the_directory(self) -> None:
        """Case 6: a node without an id needs the shared name."""
        run("format", *self.node[1:3], "--join")
        self.assert_refused("for a node without an id, which needs urn:quorum:test:nodes",
                            *self.tls, f"--bootstrap=127.0.0.1:{free_port()}")
        run("format", f"--data-dir={self.folder}/data2", self.node[2], "--node-id=2", "--join")
        self.assert_refused("for node 2", *self.tls, f"--data-dir={self.folder}/data2")

    def test_a_directory_that_has_run_with_tls_refuses_a_start_without_it(self) -> None:
        """Case 1."""
        with SecureCluster(QUORUMD, self.folder, nodes=1) as cluster:
            self.assert_taken()
            cluster.start()
            self.assertEqual(cluster.terminate(1), 0)
            self.assert_refused("has run with TLS")
            self.assert_refused("has run with TLS", "--check-config")
            noted = Path(self.folder, "data1", "security")
            self.assertIn("admin=cn:admin", noted.read_text())
            noted.write_text("tl")
            self.assert_refused("security is corrupt")
            noted.unlink()
            cluster.serve_flags = lambda node: LocalCluster.serve_flags(cluster, node)
            cluster.start_node(1)
            wait_until("the node serves plaintext",
                       lambda: outcome(grpc.insecure_channel(cluster.addresses[1])) == "OK")

    def test_a_peer_port_in_use(self) -> None:
        with SecureCluster(QUORUMD, self.folder, nodes=1, admins=()) as cluster:
            cluster.start()
            directory = f"--data-dir={self.folder}/second"
            run("format", directory, self.node[2], "--node-id=1", "--join")
            self.assert_refused("PORT_IN_USE", *self.tls, directory,
                                f"--peer-listen-address={cluster.peer_addresses[1]}")

    def test_dev_serves_tls(self) -> None:
        from quorum.v1 import admin_pb2

        names = ["URI:urn:quorum:quorumd-dev:node:1", *HOSTS]
        directory = self.authority.issue("dev", names, BOTH_USAGES)
        words = [QUORUMD, "dev", f"--tls-dir={directory}", "--listen-address=127.0.0.1:0",
                 "--peer-listen-address=localhost:0"]
        self.assertEqual(run(*words[1:], "--check-config").returncode, 0)
        with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as node:
            try:
                ready = re.fullmatch(r"ready address=(\S+) peer=(\S+)\n", node.stdout.readline())
                create = admin_pb2.CreateTopicRequest(name="t", partitions=1, replicas=1)
                self.assertEqual(outcome(tls_channel(ready[2], self.authority.root, directory),
                                         "AdminService/CreateTopic", create.SerializeToString()),
                                 "OK")
                with tls_channel(ready[2], self.authority.root, directory) as channel:
                    append(channel, "t", b"first")
                self.assertEqual(outcome(grpc.insecure_channel(ready[1])), "UNAVAILABLE")
            finally:
                node.terminate()
        self.assertEqual(node.returncode, 0)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as stubs:
        generated_stubs.make(stubs)
        case_report.main()
