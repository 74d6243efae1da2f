"""Tests those sentences of SECURITY.md that no test of a feature covers.

usage: security_policy_test.py QUORUMD QUORUMCTL
"""

import base64
import re
import subprocess
import tempfile

import case_report
import generated_stubs
import grpc
from local_cluster import CLUSTER_ID, WAIT_SECONDS, LocalCluster
from quorumctl_case import QUORUMCTL, QUORUMD, QuorumctlCase
from secure_cluster import ANONYMOUS, SecureCluster, tls_channel
from tcp_proxy import Proxy
from tls_support import outcome


class WithoutTlsTest(QuorumctlCase):
    def test_everybody_may_do_everything(self) -> None:
        from quorum.v1 import node_pb2

        cluster = self.enterContext(LocalCluster(QUORUMD, str(self.folder), nodes=1))
        cluster.start()
        self.environment["QUORUM_BOOTSTRAP"] = cluster.addresses[1]
        self.ctl("append --create t:0 open")
        self.assertIn("open", self.ctl("read t:0").stdout)
        self.ctl("topic delete t")
        report = node_pb2.ReportPlansRequest(cluster_id=CLUSTER_ID, node_id=2,
                                             directory_id=bytes(range(16)), alive={})
        as_node = outcome(cluster.channel(1), "NodeService/ReportPlans", report.SerializeToString())
        self.assertEqual(as_node, "OK")


class WithTlsTest(QuorumctlCase):
    cluster: SecureCluster

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.cluster = cls.enterClassContext(SecureCluster(QUORUMD, str(cls.folder), nodes=1))
        cls.cluster.start()
        cls.ctl(f"context set admin --bootstrap={cls.cluster.addresses[1]} --tls-dir=pki/admin")
        cls.ctl("append --create invoices:0 private-value")

    def test_a_message_above_the_limit_is_refused_before_it_has_arrived(self) -> None:
        cluster = self.cluster
        for port, tls_dir, method in (
            (cluster.addresses[1], cluster.admin_dir, "LogService/Append"),
            (cluster.addresses[1], cluster.admin_dir, "LogService/AppendStream"),
            (cluster.addresses[1], cluster.admin_dir, "LogService/Tail"),
            (cluster.addresses[1], cluster.admin_dir, "AdminService/DescribeTopic"),
            (cluster.peer_addresses[1], cluster.tls_dirs[1], "ObserverService/Fetch"),
        ):
            proxy = Proxy(lambda _, port=port: port)
            with self.subTest(method), tls_channel(proxy.address, cluster.trusted, tls_dir) as line:
                sent = line.unary_unary(f"/quorum.v1.{method}").future(bytes(64 << 20))
                self.assertEqual(sent.code().name, "RESOURCE_EXHAUSTED", sent.details())
                self.assertLess(proxy.received, 1 << 20)

    def test_the_http_port_shows_topics_but_no_records_or_principals(self) -> None:
        page = self.cluster.await_page(1, "metrics").encode()
        self.assertIn(b"invoices", page)
        self.assertNotRegex(page, b"private-value|cn:admin")

    def test_disks_and_backups_are_not_encrypted(self) -> None:
        self.ctl("backup invoices --to=saved")
        for place in ("data1", "saved"):
            paths = [self.folder / place, *(self.folder / place).rglob("*")]
            stored = b"".join(path.read_bytes() for path in paths if path.is_file())
            self.assertTrue(b"private-value" in stored, place)

    def test_no_flag_takes_a_secret(self) -> None:
        for words in ([QUORUMD, "serve"], [QUORUMD, "format"], [QUORUMCTL]):
            shown = subprocess.run([*words, "--help"], capture_output=True, text=True, check=True,
                                   timeout=WAIT_SECONDS).stdout
            flags = re.findall(r"--[\w-]*(?:token|keys|tls-key|password|secret)[\w-]*", shown)
            self.assertTrue(flags, words)
            self.assertEqual([flag for flag in flags if not flag.endswith("-file")], [])

    def test_passwords_groups_and_other_roles_give_no_right(self) -> None:
        password = [("authorization", "Basic " + base64.b64encode(b"admin:admin").decode())]
        with self.cluster.channel(1, ANONYMOUS) as channel, self.assertRaises(grpc.RpcError) as end:
            channel.unary_unary("/quorum.v1.AdminService/DescribeCaller")(b"", metadata=password)
        self.assertEqual(end.exception.code().name, "UNAUTHENTICATED")
        self.ctl("access grant jwt:staff observe")
        member = self.cluster.issuer.token("api", groups=["staff"], roles=["admin"])
        self.assertEqual(outcome(self.cluster.channel(1, token=member)), "PERMISSION_DENIED")
        self.refuses("access grant cn:a deny t", 2, "not in")

    def test_a_replaced_certificate_works_until_its_grant_is_revoked(self) -> None:
        stolen = self.cluster.authority.issue("stolen", common_name="shop")
        self.cluster.authority.issue("shop")
        self.ctl("access grant cn:shop observe")
        self.ctl(f"topic list --tls-dir={stolen}")
        self.ctl("access revoke cn:shop observe")
        self.ctl(f"topic list --tls-dir={stolen}", 7)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as stubs:
        generated_stubs.make(stubs)
        case_report.main()
