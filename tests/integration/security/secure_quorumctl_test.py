"""quorumctl, and so the C++ library, against nodes with TLS and grants.

usage: secure_quorumctl_test.py QUORUMD QUORUMCTL
"""

import json
import os
import shlex
import shutil
import tempfile
import time
from concurrent.futures import Future, ThreadPoolExecutor

import case_report
import generated_stubs
from local_cluster import CLUSTER_ID, WAIT_SECONDS, LocalCluster, wait_until
from quorumctl_case import QUORUMD, QuorumctlCase
from secure_cluster import DAY, Authority, SecureCluster, node_uri, replace_file

SCRATCH = tempfile.TemporaryDirectory()
generated_stubs.make(SCRATCH.name)

TOKEN_SECONDS = 5
FOLLOW_SECONDS = 30


class RightsTest(QuorumctlCase):
    """Three nodes with the certificates of `certs init`. The current context is cn:admin."""

    cluster: SecureCluster
    followed: Future[tuple[list[str], list[str], float]]

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        nodes = " ".join(f"--node={node}=127.0.0.1" for node in (1, 2, 3))
        cls.ctl(f"certs init --dir=own --cluster-id={CLUSTER_ID} {nodes}")
        cls.cluster = cluster = cls.enterClassContext(SecureCluster(QUORUMD, str(cls.folder)))
        cluster.tls_dirs = {node: f"{cls.folder}/own/node-{node}" for node in (1, 2, 3)}
        cluster.trusted = (cls.folder / "own/ca/ca.crt").read_bytes()
        cluster.admin_dir = f"{cls.folder}/own/admin"
        cluster.start()
        cls.ctl(f"context set admin --bootstrap={cluster.addresses[1]} --tls-dir=own/admin")
        for topic in ("orders", "followed"):
            cluster.create_topic(topic)
        cls.ctl("access grant jwt:follower manage followed")
        cls.followed = cls.enterClassContext(ThreadPoolExecutor()).submit(cls.follow)

    @classmethod
    def follow(cls) -> tuple[list[str], list[str], float]:
        """Appends and reads with short tokens while the other tests run. Returns the written
        lines, the read ones or the writer's failure, and the longest time between two tokens."""
        path = str(cls.folder / "short.jwt")
        replace_file(path, cls.cluster.issuer.token("follower", TOKEN_SECONDS).encode())
        began = last = time.monotonic()
        flags = "--tls-dir=own/ca --token-file=short.jwt"
        reader = cls.spawn(f"tail followed:0 -o raw --timeout={WAIT_SECONDS}s {flags}")
        writer = cls.spawn(f"append followed:0 {flags}")
        assert writer.stdin and reader.stdout
        written: list[str] = []
        stall = 0.0
        while last < began + FOLLOW_SECONDS and writer.poll() is None:
            written.append(f"{len(written)}\n")
            print(written[-1], end="", file=writer.stdin, flush=True)
            time.sleep(0.3)
            replace_file(path, cls.cluster.issuer.token("follower", TOKEN_SECONDS).encode())
            stall, last = max(stall, time.monotonic() - last), time.monotonic()
        # The last records may take any time.
        replace_file(path, cls.cluster.issuer.token("follower").encode())
        said = writer.communicate(timeout=WAIT_SECONDS)[1]
        read = [said] if writer.returncode else [reader.stdout.readline() for _ in written]
        return written, read, stall

    def test_z_a_writer_and_a_reader_outlast_their_tokens(self) -> None:
        """Case 13. It is the last test, because it waits for `follow`."""
        written, read, stall = self.followed.result()
        if stall > TOKEN_SECONDS / 2:
            self.skipTest("the machine was too busy to renew the token in time")
        self.assertEqual(read, written)

    def test_the_advice_after_a_denial_is_the_command_that_ends_it(self) -> None:
        """Case 9, as a user of quorumctl sees it."""
        for number, line in enumerate([
            "append orders:0 v", "append orders:0 v --producer=p", "tail orders --until-end",
            "topic create made", "status", "elect orders:0", "access list", "backup orders --to=b",
            "topic apply topics.json", "tail __metadata:0 --until-end", "cluster resize 3",
        ]):
            (self.folder / "topics.json").write_text('{"topics": [{"name": "applied"}]}')
            with self.subTest(line):
                self.ctl(f"certs client user{number} --dir=own")
                line += f" --tls-dir=own/user{number}"
                advice = self.ctl(line, 7).stderr.split("do:  quorumctl ")[1].split("\n")[0]
                self.assertIn(f"access grant cn:user{number} ", advice)
                self.ctl(" ".join(shlex.split(advice.replace("TOPIC", "applied"))))
                self.assertIn(self.ctl(line, None).returncode, (0, 10))

    def test_a_writer_whose_condition_is_denied_is_advised_to_get_read(self) -> None:
        self.ctl("topic create locks --leases")
        self.ctl("certs client locker --dir=own")
        self.ctl("access grant cn:locker write locks")
        lines = [f"--tls-dir=own/locker {line}"
                 for line in ("lock locks job -- true", "put locks k v --if-absent")]
        for line in lines:
            self.refuses(line, 7, "do:  quorumctl access grant cn:locker read locks")
        self.ctl("access grant cn:locker read locks")
        for line in lines:
            self.ctl(line)

    def test_the_past_needs_the_role_read_and_an_undo_also_write(self) -> None:
        self.ctl("topic create past --keys --replicas=1 --config=history.ms=1d")
        self.ctl("put past k v")
        self.ctl("certs client undoer --dir=own")
        undo = "undo past k --since=1h --until=now"
        reads = ["history past", "get past k --at=now", "list past --at=now", f"{undo} --dry-run"]
        for role, lines in (("read", reads), ("write", [undo])):
            for line in lines:
                self.refuses(f"{line} --tls-dir=own/undoer", 7,
                             f"do:  quorumctl access grant cn:undoer {role} past")
            self.ctl(f"access grant cn:undoer {role} past")
            for line in lines:
                self.ctl(f"{line} --tls-dir=own/undoer")
        self.ctl("get past k", 3)

    def test_a_deleted_token_ends_a_tail_unless_its_file_has_a_new_one(self) -> None:
        """Case 13."""
        self.ctl("topic create rotated")
        self.ctl("access grant token:ci-* read rotated")
        first = self.ctl("token create ci-1 --expires=30d").stdout
        (self.folder / "ci.token").write_bytes(b"\xef\xbb\xbf" + first.strip().encode() + b"\r\n")
        flags = "--tls-dir=own/ca --token-file=ci.token"
        caller = self.json(f"access whoami {flags}")
        self.assertEqual(caller["principal"], "token:ci-1")
        self.assertIn("tokenExpireTime", caller)
        tail = self.spawn(f"tail rotated:0 -o raw --timeout={WAIT_SECONDS}s {flags}")
        assert tail.stdout and tail.stderr
        self.ctl("append rotated:0 before")
        self.assertEqual(tail.stdout.readline(), "before\n")
        (self.folder / "ci.token").write_text(self.ctl("token create ci-2").stdout)
        self.ctl("token delete ci-1")
        self.ctl("append rotated:0 after")
        self.assertEqual(tail.stdout.readline(), "after\n")
        self.refuses("token create ci-2", 5, "INVALID_REQUEST")
        self.ctl("token delete token:ci-2")
        self.assertEqual(tail.wait(WAIT_SECONDS), 7)
        self.assertIn("quorumctl token create", tail.stderr.read())
        self.refuses("token delete ci-2", 0, "no such entry")

    def test_a_list_is_the_backup_of_grants_and_quotas(self) -> None:
        self.ctl("quota set cn:q --write-bytes-per-second=1MiB --calls-max=9")
        self.ctl("quota set --topic=few-* --partitions-max=2")
        self.refuses("topic create few-1 --partitions=3", 5, "quota set --topic")
        saved = self.json("access list")
        self.assertIn({"principal": "cn:q", "writeBytesPerSecond": "1048576", "callsMax": 9},
                      saved["quotas"])
        (self.folder / "saved").write_text("\ufeff" + json.dumps(saved, indent=1), newline="\r\n")
        self.assertEqual(self.ctl("access apply saved --prune").stdout, "nothing to change\n")

        many = [{"principal": f"cn:m{n}", "role": "read", "topic": "t"} for n in range(1500)]
        wrong = {"grants": many, "quotas": [{"principal": "nobody", "callsMax": 1}]}
        self.refuses("access apply -", 5, "INVALID_REQUEST", json.dumps(wrong))
        self.refuses("access apply - --prune", 5, "all administrators", "{}")
        self.assertEqual(self.json("access list"), saved)

        self.ctl("access apply -", stdin=json.dumps({"grants": many}))
        self.ctl("quota delete --topic=few-*")
        self.ctl("quota set cn:q --calls-max=1")
        changed = self.json("access list")
        self.assertEqual(len(changed["grants"]), len(saved["grants"]) + 1500)
        planned = self.ctl("access apply saved --prune --dry-run").stdout
        self.assertEqual(planned.count("would do: "), 1502)
        self.assertEqual(self.json("access list"), changed)
        self.ctl("access apply saved --prune")
        self.assertEqual(self.json("access list"), saved)

    def test_a_backup_of_all_topics_is_denied_if_some_are_hidden(self) -> None:
        """Case 11."""
        self.ctl("certs client saver --dir=own")
        self.ctl("access grant cn:saver read orders")
        backup = "backup --all --to=all --tls-dir=own/saver"
        self.refuses(backup, 7, "do:  quorumctl access grant cn:saver read '*'")
        self.ctl("backup orders --to=some --tls-dir=own/saver")
        self.ctl("restore orders --from=some --as=restored")
        self.ctl("access grant cn:saver read *")
        self.assertEqual(self.ctl(backup).stderr, "")

    def test_the_server_name_is_a_dns_name_or_a_uri(self) -> None:
        """Case 6."""
        self.ctl("topic list --tls-server-name=quorum")
        self.ctl(f"topic list --tls-server-name={node_uri(1)}")
        self.ctl(f"topic list --tls-server-name={node_uri(2)} --timeout=1s", 4)
        self.refuses("topic list --tls-dir=own/ca", 7, "--token-file")


class HandshakeTest(QuorumctlCase):
    """One node that requires a certificate, and whose own one is near its end."""

    cluster: SecureCluster

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        flags = ["--client-certificates=required", "--connection-age-ms=2000"]
        cls.cluster = cls.enterClassContext(SecureCluster(QUORUMD, str(cls.folder), 1, flags))
        cls.cluster.tls_dirs[1] = cls.cluster.authority.issue_node(1, (-8 * DAY, DAY))
        cls.cluster.start()
        cls.ctl(f"context set admin --bootstrap={cls.cluster.addresses[1]} --tls-dir=pki/admin")

    def explains(self, line: str, cause: str) -> None:
        def said() -> bool:
            return cause in self.ctl(f"{line} --timeout=300ms", 4).stderr

        # A starved node may miss the time of one handshake.
        wait_until(f"{line} says: {cause}", said)

    def test_each_failed_handshake_is_explained(self) -> None:
        """Case 3."""
        address = self.cluster.addresses[1]
        stranger = Authority(str(self.folder / "other")).issue("stranger")
        self.explains(f"status --bootstrap={address}", "speaks TLS")
        self.explains(f"append t:0 v --bootstrap={address}", "speaks TLS")
        self.explains(f"cluster resize 1 --bootstrap={address}", "speaks TLS")
        self.explains(f"status --bootstrap={address} --tls", "unknown CA")
        self.explains(f"status --tls-dir={stranger}", "unknown CA")
        self.explains("status --tls-server-name=wrong", f"name wrong; it has {node_uri(1)}")
        self.explains(f"status --tls-server-name={node_uri(2)}", "lacks the name")
        self.explains("status --tls-dir=pki", "requires mTLS")
        shutil.copy(self.folder / "pki/ca.crt", stranger)
        self.explains(f"status --tls-dir={stranger}", "refuses the client certificate")
        os.mkdir(self.folder / "plain")
        with LocalCluster(QUORUMD, str(self.folder / "plain"), 1) as plain:
            plain.start()
            self.explains(f"status --bootstrap={plain.addresses[1]} --tls", "speaks plaintext")

    def test_wrong_credentials_do_not_allow_a_stop(self) -> None:
        line = f"node prepare-stop 1 --http={self.cluster.http_addresses[1]}"
        self.refuses(f"{line} --tls-dir={self.cluster.authority.issue('nobody')}", 7, "operate")

    def test_status_warns_of_a_certificate_near_its_end(self) -> None:
        """Case 7."""
        wait_until("the warning", lambda: "of node 1 expires at" in self.ctl("status").stderr)

    def test_a_new_connection_has_the_new_certificate(self) -> None:
        """Case 8."""
        self.ctl("topic create t")
        self.ctl("access grant cn:old write t")
        writer = self.spawn(f"append t:0 --tls-dir={self.cluster.authority.issue('old')}")
        assert writer.stdin and writer.stderr

        def refused() -> bool:
            assert writer.stdin
            try:
                os.write(writer.stdin.fileno(), b"v\n")
            except BrokenPipeError:
                return True
            return False

        refused()
        self.ctl("tail t:0 --max=1")
        self.cluster.authority.issue("old", common_name="new")
        # The pause ends the stream of appends, which would stay on its old connection.
        wait_until("the writer is refused", refused, pause=0.7)
        self.assertIn("access grant cn:new write t", writer.stderr.read())


class WayBackTest(QuorumctlCase):
    def test_a_node_key_restores_an_administrator_and_needs_no_catalog(self) -> None:
        """Case 16."""
        cluster = self.enterContext(SecureCluster(QUORUMD, str(self.folder)))
        cluster.start()
        self.ctl(f"context set admin --bootstrap={cluster.addresses[1]} --tls-dir=pki/admin")
        self.ctl(f"context set node --bootstrap={cluster.peer_address(1)} --tls-dir=tls1 --direct")
        cluster.create_topic("orders")
        self.ctl("access revoke cn:admin admin")
        wait_until("the revocation", lambda: self.ctl("access list", None).returncode == 7)
        self.ctl("access grant cn:admin admin", 7)
        self.ctl("access grant cn:admin admin --tls-dir=tls1", 7)
        self.refuses("access grant cn:admin admin --context=node --tls-dir=pki/admin", 7, "peer")
        self.ctl("access grant cn:admin admin --context=node")
        wait_until("the grant", lambda: self.ctl("access list", None).returncode == 0)

        # The hooks of the chart. The leaders' client ports would refuse a node.
        for node in cluster.addresses:
            wait_until(f"node {node} leads", lambda node=node: self.ctl(
                f"elect orders:0 --to={node} --context=node", None).returncode == 0)
            self.ctl("append orders:0 v --context=node")
        self.ctl("cluster resize 3 --wait --context=node")
        self.ctl(f"node prepare-stop 1 --http={cluster.http_addresses[1]} --context=node")

        cluster.kill(2)
        cluster.kill(3)
        wait_until("status shows the loss",
                   lambda: self.ctl("status --context=node", None).returncode == 10)
        self.assertEqual(self.json("access whoami --context=node")["principal"], "node")


if __name__ == "__main__":
    case_report.main()
