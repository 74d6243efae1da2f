"""Tests a node and quorumctl with the certificates of company CAs: their names, chains and lives.

usage: certificates_test.py QUORUMD QUORUMCTL
"""

import json
import shlex
import ssl
import subprocess
import tempfile
import time
from pathlib import Path
from typing import Any

import case_report
import generated_stubs
from company_pki import CLIENT, EXPIRED, NODE_NAMES, SERVER, Certificate, node_certificate
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from local_cluster import CLUSTER_ID, WAIT_SECONDS, wait_until
from quorumctl_case import QUORUMCTL, QUORUMD, QuorumctlCase
from secure_cluster import DAY, SecureCluster, tls_channel
from tls_support import (HTTP2_PREFACE, Files, await_log, client_context, connect, log_of, outcome,
                         write_files)

STALE = "quorum_credentials_stale"
TAKEN = "uses the new files"
YEAR = 365 * DAY


def bundle_of(count: int) -> bytes:
    """CAs whose names have 151 bytes each in a handshake."""
    return b"".join(Certificate(f"O={'o' * 60}/CN={number:060}").pem for number in range(count))


class NodeCase(QuorumctlCase):
    """One node under the CA `root`, which the test starts. quorumctl calls as cn:admin."""

    def setUp(self) -> None:
        self.own = Path(tempfile.mkdtemp(dir=self.folder))
        self.cluster = self.enterContext(SecureCluster(QUORUMD, str(self.own), nodes=1))
        self.root = Certificate("CN=Root")
        self.tls_dir = self.cluster.tls_dirs[1]
        self.trust(self.root)
        self.environment["QUORUM_BOOTSTRAP"] = self.cluster.addresses[1]
        self.environment["QUORUM_TLS_DIR"] = self.cluster.admin_dir

    def trust(self, issuer: Certificate, authorities: bytes | None = None) -> None:
        self.cluster.trusted = issuer.root
        write_files(self.cluster.admin_dir, Certificate("CN=admin", issuer).files(authorities))

    def save(self, files: Files) -> str:
        directory = tempfile.mkdtemp(dir=self.own)
        write_files(directory, files)
        return directory

    def start(self, files: Files | None = None) -> None:
        write_files(self.tls_dir, files or node_certificate(self.root).files())
        self.cluster.start()

    def renew(self, files: Files, logged: str = TAKEN) -> None:
        before = len(log_of(self.cluster, 1))
        write_files(self.tls_dir, files)
        await_log(self.cluster, 1, logged, before)

    def await_stale(self, value: int) -> None:
        wait_until(f"the gauge is {value}", lambda: self.cluster.metrics(1)[STALE] == value)

    def findings(self) -> list[tuple[str, str]]:
        """The severity and the summary of doctor's findings about the node's certificates."""

        def with_report() -> Any:
            found = json.loads(self.ctl("doctor -o json", None).stdout)["findings"]
            return None if any(one["check"] == "nodes" for one in found) else [found]

        return [(one["severity"], one["summary"])
                for one in wait_until("doctor has the node's report", with_report)[0]
                if one["check"] == "certificates" and one["severity"] != "note"]


class PrincipalsTest(NodeCase):
    def holder(self, subject: str, *names: str) -> str:
        return "--tls-dir=" + self.save(Certificate(subject, self.root, names=names).files())

    def bearer(self, subject: str) -> str:
        trust = self.save({"ca.crt": self.root.pem})
        Path(trust, "token").write_text(self.cluster.issuer.token(subject))
        return f"--tls-dir={trust} --token-file={trust}/token"

    def test_several_common_names_are_refused_unless_a_uri_decides(self) -> None:
        self.start()
        subject, fault = "DC=corp/CN=Users/CN=billing", "several common names ('Users', 'billing')"
        self.ctl("access grant cn:* observe")
        for holder in (self.holder(subject), self.holder(subject, "billing.example")):
            self.refuses(f"topic list {holder}", 7, fault)
            self.refuses(f"certs check {holder.split('=')[1]}", 1, fault)
        self.assertIn(fault, str(self.findings()))
        with_uri = self.holder(subject, "spiffe://corp/billing")
        self.assertEqual(self.json(f"access whoami {with_uri}")["principal"],
                         "uri:spiffe://corp/billing")
        self.ctl(f"certs check {with_uri.split('=')[1]}")

    def test_the_advised_command_grants_one_holder_alone(self) -> None:
        self.start()
        for holder, other in (
            (self.holder("CN=*.shop.example"), self.holder("CN=api.shop.example")),
            (self.holder("CN=*"), self.holder("CN=guest")),
            (self.holder("O=shop", "*.shop.example"), self.holder("O=shop", "api.shop.example")),
            (self.holder("CN=a", "spiffe://a/*"), self.holder("CN=a", "spiffe://a/b")),
            (self.holder("CN=O'Hara $(id)"), self.holder("CN=O")),
            (self.bearer("repo:*"), self.bearer("repo:a")),
            (self.bearer("auth0|1234"), self.bearer("auth0")),
        ):
            refusal = self.ctl(f"topic list {holder}", 7).stderr
            self.assertEqual(refusal.count("access grant"), 1, refusal)
            advice = refusal.split("do:  quorumctl")[1].splitlines()[0]
            subprocess.run(shlex.quote(QUORUMCTL) + advice, shell=True, env=self.environment,
                           check=True, capture_output=True, timeout=WAIT_SECONDS)
            self.ctl(f"topic list {holder}")
            self.ctl(f"topic list {other}", 7)

    def test_a_pattern_still_matches_a_wildcard_certificate(self) -> None:
        self.start()
        self.ctl("access grant cn:* observe")
        self.ctl(f"topic list {self.holder('CN=*.shop.example')}")


class FolderTest(NodeCase):
    def test_the_node_and_certs_check_refuse_the_same_folders(self) -> None:
        root, old_root = self.root, Certificate("CN=Old Root", valid=EXPIRED)
        old_issuer = Certificate("CN=Old Issuer", root, is_ca=True, valid=EXPIRED)
        web_issuer = Certificate("CN=Web Issuer", root, is_ca=True, usages=[SERVER])
        weak = Certificate("CN=Weak", root, is_ca=True, key=rsa.generate_private_key(65537, 1024))
        good = node_certificate(root)
        for files, fault in (
            (node_certificate(root, usages=[SERVER]).files(), "tls.crt lacks the usage clientAuth"),
            (node_certificate(root, usages=[CLIENT]).files(), "tls.crt lacks the usage serverAuth"),
            (node_certificate(web_issuer).files(), 'purpose (the CA "Web Issuer")'),
            (node_certificate(old_issuer).files(), "tls.crt has expired at"),
            (node_certificate(old_issuer).files(old_issuer.pem), "ca.crt has expired at"),
            (node_certificate(old_root).files(), '(the CA "Old Root")'),
            (node_certificate(root, key=ec.generate_private_key(ec.SECP256K1())).files(),
             "tls.key is too weak or unfit for TLS"),
            (good.files(appended=weak.pem), 'tls.crt holds "Weak"'),
            (good.files(root.pem + bundle_of(600)), "ca.crt holds too many CAs"),
            ({**good.files(), "ca.crt": None}, "ca.crt is missing"),
        ):
            directory = self.save(files)
            self.refuses(f"certs check {directory}", 1, fault)
            node = subprocess.run(
                [QUORUMD, "serve", f"--data-dir={self.own}/data1", f"--cluster-id={CLUSTER_ID}",
                 *self.cluster.serve_flags(1), f"--tls-dir={directory}", "--check-config"],
                capture_output=True, text=True, timeout=WAIT_SECONDS, check=False)
            self.assertEqual(node.returncode, 2, fault)
            self.assertIn(fault, node.stderr)

    def test_each_folder_that_certs_check_passes_works_in_a_handshake(self) -> None:
        self.start()
        root = self.root
        retired = Certificate("CN=Retired", valid=EXPIRED)
        cross_signed = Certificate("CN=Root", retired, is_ca=True, key=root.key, valid=EXPIRED)
        for files in (
            node_certificate(root).files(appended=cross_signed.pem),
            node_certificate(root).files(retired.pem + root.pem + bundle_of(430)),
            node_certificate(root).files(root.pem.replace(b"CERTIFICATE", b"TRUSTED CERTIFICATE")),
            node_certificate(root, key=rsa.generate_private_key(65537, 2048)).files(),
            node_certificate(root, key=ec.generate_private_key(ec.SECP384R1())).files(),
            node_certificate(root, key=ec.generate_private_key(ec.SECP521R1())).files(),
            node_certificate(root, key=ed25519.Ed25519PrivateKey.generate()).files(),
        ):
            self.assertEqual(self.ctl(f"certs check {self.save(files)}").stderr, "")
            self.renew(files)
            self.ctl("topic list")
        self.assertNotIn("expire", log_of(self.cluster, 1))

    def test_an_issuing_ca_is_an_anchor_and_its_siblings_are_strangers(self) -> None:
        issuing, sibling = (Certificate(f"CN={name}", self.root, is_ca=True) for name in "AB")
        self.trust(issuing, issuing.pem)
        self.start(node_certificate(issuing).files(issuing.pem))
        self.ctl(f"certs check {self.tls_dir}")
        self.ctl("topic list")
        stranger = self.save(Certificate("CN=admin", sibling).files(issuing.pem))
        self.assertEqual(outcome(self.cluster.channel(1, stranger)), "UNAVAILABLE")
        line = f"topic list --tls-dir={stranger} --timeout=300ms"
        wait_until("quorumctl blames its own certificate",
                   lambda: "refuses the client certificate" in self.ctl(line, 4).stderr)

    def test_certs_check_takes_the_use_of_a_folder(self) -> None:
        public = Certificate("CN=Public")
        served = node_certificate(public, ["a.example"], usages=[SERVER])
        front = self.save(served.files(self.root.pem))
        self.refuses(f"certs check {front}", 0, "lacks clientAuth")
        self.refuses(f"certs check {front} --as=node", 1, "fails against ca.crt")
        client = self.save(Certificate("CN=api", self.root).files(public.pem))
        self.refuses(f"certs check {client}", 1, "fails against ca.crt")
        self.ctl(f"certs check {client} --as=client")
        old_ca = self.save({"ca.crt": Certificate("CN=Old", valid=EXPIRED).pem})
        self.refuses(f"certs check {old_ca}", 1, "ca.crt has expired")

    def test_the_usual_groups_and_a_client_with_p384_work(self) -> None:
        self.start()
        key = ec.generate_private_key(ec.SECP384R1())
        client = self.save(Certificate("CN=api", self.root, key=key).files())
        for version, group in ((ssl.TLSVersion.TLSv1_3, "X25519"),
                               (ssl.TLSVersion.TLSv1_3, "secp384r1"),
                               (ssl.TLSVersion.TLSv1_3, "prime256v1"),
                               (ssl.TLSVersion.TLSv1_2, None)):
            context = client_context(client)
            context.minimum_version = context.maximum_version = version
            if group:
                context.set_ecdh_curve(group)
            with context.wrap_socket(connect(self.cluster.addresses[1])) as connection:
                connection.sendall(HTTP2_PREFACE)
                self.assertTrue(connection.recv(9), (version, group))


class RenewalTest(NodeCase):
    def test_a_renewal_without_a_host_that_clients_call_is_refused(self) -> None:
        self.start()
        uri = NODE_NAMES[0]
        for kept, host in (("quorum", "127.0.0.1"), ("127.0.0.1", "quorum")):
            # Clients ignore the common name.
            renewed = node_certificate(self.root, [uri, kept], f"CN={host}")
            fault = f"{self.tls_dir}/tls.crt lacks the host {host}"
            self.renew(renewed.files(), fault)
            self.await_stale(1)
            wait_until("doctor names the host", lambda fault=fault: fault in str(self.findings()))
            self.ctl("topic list --tls-server-name=quorum")

    def test_a_renewal_without_another_host_is_taken_and_reported(self) -> None:
        whole = node_certificate(self.root, [*NODE_NAMES, "db.shop.example"])
        self.start(whole.files())
        self.renew(node_certificate(self.root).files())
        self.await_stale(1)
        self.assertIn("has lost the host db.shop.example", str(self.findings()))
        self.renew(node_certificate(self.root, [*NODE_NAMES, "*.shop.example"]).files())
        self.await_stale(0)


class LifetimeTest(NodeCase):
    def due_files(self) -> list[str]:
        """The files for which the alert rules fire."""
        gauge = "quorum_certificate_renewal_seconds"
        return [name.split("/")[-1].rstrip('"}') for name, at in self.cluster.metrics(1).items()
                if name.startswith(gauge) and at <= time.time()]

    def assert_due(self, file: str, severity: str) -> None:
        await_log(self.cluster, 1, f"a certificate in {self.tls_dir}/{file} expires at")
        self.assertEqual(self.due_files(), [file])
        [(found_severity, summary)] = self.findings()
        self.assertEqual(found_severity, severity)
        self.assertIn(f"{self.tls_dir}/{file}", summary)
        wait_until("status warns", lambda: "of node 1 expires at" in self.ctl("status").stderr)

    def test_a_new_certificate_for_a_day_and_retired_cas_are_no_fault(self) -> None:
        earlier = Certificate("CN=Root", key=self.root.key, valid=(-YEAR, DAY))
        bundle = Certificate("CN=Retired", valid=EXPIRED).pem + earlier.pem + self.root.pem
        self.start(node_certificate(self.root, valid=(-60, DAY)).files(bundle))
        self.assertEqual((self.findings(), self.due_files()), ([], []))
        self.assertEqual(self.ctl("status").stderr, "")
        self.assertNotIn("expire", log_of(self.cluster, 1))

    def test_the_last_fifth_of_a_day_is_critical(self) -> None:
        self.start(node_certificate(self.root, valid=(-0.9 * DAY, 0.1 * DAY)).files())
        self.assert_due("tls.crt", "critical")

    def test_a_ca_is_due_although_the_certificate_ends_before_it(self) -> None:
        root = Certificate("CN=Root", key=self.root.key, valid=(-9 * YEAR, YEAR))
        self.start(node_certificate(root).files())
        self.assert_due("ca.crt", "warning")

    def test_an_intermediate_that_ends_first_is_due(self) -> None:
        issuing = Certificate("CN=Issuing", self.root, is_ca=True, valid=(-YEAR, 30 * DAY))
        self.start(node_certificate(issuing).files())
        self.assert_due("tls.crt", "warning")

    def start_waiting(self, fault: str) -> None:
        self.cluster.start_node(1)
        await_log(self.cluster, 1, f"waits for a valid certificate: {fault}")

    def test_a_node_waits_for_the_renewal_of_an_expired_certificate(self) -> None:
        write_files(self.tls_dir, node_certificate(self.root, valid=EXPIRED).files())
        self.start_waiting(f"{self.tls_dir}/tls.crt has expired")
        renewed = node_certificate(self.root).files()
        self.renew({"tls.key": renewed["tls.key"]}, "tls.key is not the key of")
        self.start(renewed)

    def test_a_node_waits_for_the_certificate_of_its_client_port(self) -> None:
        write_files(self.tls_dir, node_certificate(self.root).files())
        front = self.save(node_certificate(self.root, valid=EXPIRED).files())
        self.cluster.flags = [f"--client-tls-dir={front}"]
        self.start_waiting(f"{front}/tls.crt has expired")
        write_files(front, node_certificate(self.root).files())
        self.cluster.await_ready(1)

    def test_a_node_starts_when_its_certificate_becomes_valid(self) -> None:
        self.start(node_certificate(self.root, valid=(3, DAY)).files())
        self.assertEqual(outcome(tls_channel(self.cluster.addresses[1], self.root.pem,
                                             self.cluster.admin_dir)), "OK")

    def test_a_waiting_node_stops_on_request(self) -> None:
        write_files(self.tls_dir, node_certificate(self.root, valid=(DAY, 2 * DAY)).files())
        self.start_waiting(f"{self.tls_dir}/tls.crt is not valid before")
        self.assertEqual(self.cluster.terminate(1), 0)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as stubs:
        generated_stubs.make(stubs)
        case_report.main()
