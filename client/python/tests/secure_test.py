"""Tests TLS, certificates and tokens with a real node."""

import concurrent.futures
import contextlib
import os
import pathlib
import shutil
import tempfile
import threading
import unittest
from unittest import mock

import case_report
import generated_stubs
import quorum_client as quorum
from quorum_client import RefusedError
from quorum_client._credentials import Credentials
from quorum_client._link import Link
from quorum_client._names import Seed
from quorum_client._thread import LoopThread
from local_cluster import wait_until
from secure_cluster import Authority, SecureCluster
from support import WAIT, quorumd, until

SCRATCH = tempfile.TemporaryDirectory()
generated_stubs.make(os.path.join(SCRATCH.name, "stubs"))
CLUSTER = SecureCluster(quorumd(), SCRATCH.name, nodes=1, admins=("cn:admin", "jwt:api"))


def setUpModule() -> None:
    unittest.addModuleCleanup(CLUSTER.__exit__)
    CLUSTER.start()


class Secure(unittest.TestCase):
    def setUp(self) -> None:
        self.topic = self.id().rpartition(".")[2]
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.folder / "ca.crt").write_bytes(CLUSTER.trusted)
        self.token = self.folder / "token"

    def connect(self, **options: object) -> quorum.Client:
        client = quorum.connect(CLUSTER.addresses[1], **{"timeout": WAIT, **options})
        self.addCleanup(client.abort)
        return client


class TlsTest(Secure):
    def test_a_certificate_and_a_server_name(self) -> None:
        client = self.connect(tls_dir=CLUSTER.admin_dir, tls_server_name="quorum")
        client.create_topic(self.topic)
        for value in "ab":
            client.producer().append(self.topic, value, key="k")
        self.assertEqual(client.table(self.topic, 0)["k"], b"b")

    def test_one_address_of_a_name_is_verified_as_that_name(self) -> None:
        async def replies(name: str, server_name: str | None) -> bool:
            credentials = Credentials(False, CLUSTER.admin_dir, server_name, None)
            link = Link(Seed(f"{name}:7101", CLUSTER.addresses[1]), credentials, print, print)
            try:
                return await link.replies(WAIT)
            finally:
                await link.close()

        for name, server_name, wanted in [("quorum", None, True), ("other", None, False),
                                          ("other", "quorum", True), ("quorum", "other", False)]:
            self.assertEqual(LoopThread.shared().run(replies(name, server_name)), wanted)

    def test_the_cas_of_the_system(self) -> None:
        self.token.write_text(CLUSTER.issuer.token("api"))
        with mock.patch.dict(os.environ, SSL_CERT_FILE=str(self.folder / "ca.crt")):
            self.connect(tls=True, token_file=self.token).create_topic(self.topic)

    def test_a_node_that_is_not_trusted_is_refused_with_the_cause(self) -> None:
        stranger = Authority(str(self.folder / "other")).issue("admin")
        for options in ({"tls_dir": stranger},
                        {"tls_dir": CLUSTER.admin_dir, "tls_server_name": "other"}):

            def names_the_cause() -> bool:
                with self.assertRaisesRegex(RefusedError, "no node could be reached") as caught:
                    self.connect(timeout=0.5, **options)
                return "verif" in str(caught.exception).lower()

            until("a handshake ends in time", names_the_cause)

    def test_a_new_connection_reads_the_files_again(self) -> None:
        shutil.copytree(CLUSTER.admin_dir, self.folder, dirs_exist_ok=True)
        client = self.connect(tls_dir=self.folder)
        client.create_topic(self.topic)
        # After the restart, only the new files fit the node.
        authority = Authority(str(self.folder / "next"))
        CLUSTER.kill(1)
        shutil.copytree(authority.issue_node(1), CLUSTER.tls_dirs[1], dirs_exist_ok=True)
        CLUSTER.trusted, CLUSTER.admin_dir = authority.root, authority.issue("admin")
        CLUSTER.admin_dir = shutil.copytree(CLUSTER.admin_dir, f"{SCRATCH.name}/next-admin")
        shutil.copytree(CLUSTER.admin_dir, self.folder, dirs_exist_ok=True)
        CLUSTER.start()
        client.producer().append(self.topic, "v")

    def test_certificates_from_memory(self) -> None:
        files = (pathlib.Path(CLUSTER.admin_dir, name) for name in ("ca.crt", "tls.crt", "tls.key"))
        pem = quorum.Pem(*(file.read_text() for file in files))
        self.connect(tls=pem).create_topic(self.topic)
        self.connect(tls=lambda: pem).delete_topic(self.topic)

    def test_a_missing_file_makes_no_connection_weaker(self) -> None:
        for missing in (["ca.crt"], ["tls.crt", "tls.key"]):
            shutil.copytree(CLUSTER.admin_dir, self.folder, dirs_exist_ok=True)
            client = self.connect(tls_dir=self.folder)
            for name in missing:
                (self.folder / name).unlink()
            with self.assertLogs("quorum_client", "WARNING") as logs:
                CLUSTER.kill(1)
                # Only a call that fails makes the client dial again.
                with concurrent.futures.ThreadPoolExecutor() as pool:
                    created = pool.submit(client.create_topic, self.topic, exist_ok=True)
                    try:
                        wait_until("the files are read", lambda logs=logs: logs.output)
                    finally:
                        CLUSTER.start()
                    created.result()
            self.assertIn(f"no longer has {missing[0]}", "".join(logs.output))


class TokenTest(Secure):
    def test_a_caller_without_a_right_is_refused(self) -> None:
        self.assertRaisesRegex(RefusedError, "UNAUTHENTICATED", self.connect, tls_dir=self.folder)
        for token, reason in [("qrm_wrong", "UNAUTHENTICATED"),
                              (CLUSTER.issuer.token("nobody"), "ACCESS_DENIED")]:
            self.token.write_text(token)
            with self.assertRaisesRegex(RefusedError, reason):
                self.connect(tls_dir=self.folder, token_file=self.token)

    def test_lead_needs_the_role_fence_and_its_tables_the_role_read(self) -> None:
        from quorum.v1 import admin_pb2, admin_pb2_grpc

        def allow(role: str) -> None:
            grant = {"principal": "jwt:worker", "role": f"ACCESS_ROLE_{role}", "topic": self.topic}
            with CLUSTER.channel(1) as channel:
                request = admin_pb2.AlterAccessRequest(put_grants=[grant])
                admin_pb2_grpc.AdminServiceStub(channel).AlterAccess(request, timeout=WAIT)

        def work(shard: quorum.Shard) -> None:
            shard.put("k", "v")
            stop.set()

        self.connect(tls_dir=CLUSTER.admin_dir).create_topic(self.topic)
        self.token.write_text(CLUSTER.issuer.token("worker"))
        allow("WRITE")
        client, stop = self.connect(tls_dir=self.folder, token_file=self.token), threading.Event()
        self.assertRaisesRegex(RefusedError, "ACCESS_DENIED", client.lead, self.topic, work)
        allow("FENCE")

        def leads() -> bool:
            # The node may learn a grant a moment after it has answered.
            with contextlib.suppress(RefusedError):
                client.lead(self.topic, work, table=False, stop=stop)
            return stop.is_set()

        until("the function has appended", leads)
        self.assertRaisesRegex(RefusedError, "ACCESS_DENIED", client.lead, self.topic, work)

    def test_keys_and_locks_work_with_entries_for_a_prefix(self) -> None:
        from quorum.v1 import admin_pb2, admin_pb2_grpc

        self.connect(tls_dir=CLUSTER.admin_dir).create_topic(self.topic, config={
            "cleanup.policy": "compact", "key.partitioner": "prefix", "key.leases": "true"})
        grants = [{"principal": "jwt:acme", "role": role, "topic": f"{self.topic}/acme/*"}
                  for role in ("ACCESS_ROLE_READ", "ACCESS_ROLE_WRITE")]
        with CLUSTER.channel(1) as channel:
            request = admin_pb2.AlterAccessRequest(put_grants=grants)
            admin_pb2_grpc.AdminServiceStub(channel).AlterAccess(request, timeout=WAIT)
        self.token.write_text(CLUSTER.issuer.token("acme"))
        kv = self.connect(tls_dir=self.folder, token_file=self.token).kv(self.topic)
        kv.put("acme/a", "1", if_absent=True)
        self.assertRaises(quorum.ConflictError, kv.put, "acme/a", "2", if_absent=True)
        kv.lock("acme/lock", lambda lock: lock.txn(puts=[quorum.Put("acme/b", "2")]), ttl=WAIT)
        self.assertEqual(next(kv.watch("acme/")).rows, {b"acme/a": b"1", b"acme/b": b"2"})
        self.assertRaisesRegex(RefusedError, "ACCESS_DENIED", kv.put, "beta/a", "1")
        self.assertRaisesRegex(RefusedError, "ACCESS_DENIED", kv.list)

    def test_a_refused_token_is_read_again(self) -> None:
        self.token.write_text(CLUSTER.issuer.token("api", seconds=-3600))
        read = quorum._credentials._read_token

        def read_and_replace(path: pathlib.Path) -> str:
            token = read(path)
            path.write_text(CLUSTER.issuer.token("api"))
            return token

        with mock.patch("quorum_client._credentials._read_token", read_and_replace):
            self.connect(tls_dir=self.folder, token_file=self.token).create_topic(self.topic)

    def test_a_token_from_memory(self) -> None:
        tls = quorum.Pem(CLUSTER.trusted)
        self.connect(tls=tls, token=CLUSTER.issuer.token("api")).create_topic(self.topic)
        tokens = iter([CLUSTER.issuer.token("api", seconds=-3600), CLUSTER.issuer.token("api")])
        self.connect(tls=tls, token=tokens.__next__).delete_topic(self.topic)

    def test_streams_outlive_their_token(self) -> None:
        self.connect(tls_dir=CLUSTER.admin_dir).create_topic(self.topic)
        logs = self.enterContext(self.assertLogs("quorum_client", "DEBUG"))

        def open_tail() -> tuple[quorum.Client, quorum.Tail] | None:
            """A busy machine may open the stream too late for the first token."""
            self.token.write_text(CLUSTER.issuer.token("api", seconds=seconds.pop(0)))
            try:
                client = self.connect(tls_dir=self.folder, token_file=self.token)
                return client, client.tail(self.topic, 0)
            except RefusedError as error:
                self.assertEqual(error.reason, "UNAUTHENTICATED")
                return None

        seconds = [3, 10, 40]
        while (opened := open_tail()) is None:
            pass
        client, tail = opened
        self.token.write_text(CLUSTER.issuer.token("api"))
        producer, count = client.producer(), 0

        def has_expired() -> bool:
            nonlocal count
            count += 1
            producer.append(self.topic, str(count))
            self.assertEqual(next(tail).value, b"%d" % count)
            return any("CREDENTIAL_EXPIRED" in line for line in logs.output)

        until("the token expires", has_expired)
        has_expired()


if __name__ == "__main__":
    case_report.main()
