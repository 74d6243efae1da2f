"""Tests tokens, the first administrators and the changes of the access, on real nodes with TLS.

usage: access_test.py QUORUMD QUORUMCTL
"""

import hashlib
import hmac
import json
import os
import secrets
import shutil
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import case_report
import generated_stubs
import grpc
from local_cluster import CLUSTER_ID, WAIT_SECONDS, LocalCluster, wait_until
from secure_cluster import SecureCluster, base64url

QUORUMD, QUORUMCTL = (os.path.abspath(path) for path in sys.argv[1:3])
SCRATCH = tempfile.TemporaryDirectory()
generated_stubs.make(os.path.join(SCRATCH.name, "stubs"))

from google.rpc import error_details_pb2, status_pb2  # noqa: E402
from quorum.v1 import admin_pb2, admin_pb2_grpc, log_pb2, log_pb2_grpc  # noqa: E402

ADMIN = {"principal": "cn:admin", "role": "ACCESS_ROLE_ADMIN"}
# No test repeats a change, so a busy machine must not cause an election.
CALM = ["--fetch-timeout-ms=6000", "--request-timeout-ms=6000", "--leader-return-after-ms=0"]


def new_folder() -> str:
    return tempfile.mkdtemp(dir=SCRATCH.name)


def new_token() -> str:
    return "qrm_" + base64url(secrets.token_bytes(32))


def sha256(token: str) -> bytes:
    return hashlib.sha256(token.encode()).digest()


def grant(principal: str, role: str, topic: str = "") -> dict[str, str]:
    return {"principal": principal, "role": f"ACCESS_ROLE_{role.upper()}", "topic": topic}


def call(channel: grpc.Channel, method: str, **fields: Any) -> Any:
    """Makes one call of AdminService or LogService, and closes the channel."""
    with channel:
        if hasattr(admin_pb2, f"{method}Request"):
            stub, messages = admin_pb2_grpc.AdminServiceStub(channel), admin_pb2
        else:
            stub, messages = log_pb2_grpc.LogServiceStub(channel), log_pb2
        request = getattr(messages, f"{method}Request")(**fields)
        return getattr(stub, method)(request, timeout=WAIT_SECONDS)


class Verdict:
    """The outcome of a call: "OK", the reason of its error, or else the name of its code."""

    def __init__(self, channel: grpc.Channel, method: str = "DescribeCluster", **fields: Any):
        self.reason, self.message = "OK", ""
        self.metadata: dict[str, str] = {}
        try:
            call(channel, method, **fields)
        except grpc.RpcError as error:
            self.reason, self.message = error.code().name, error.details()
            details = dict(error.trailing_metadata() or ()).get("grpc-status-details-bin", b"")
            for detail in status_pb2.Status.FromString(details).details:
                info = error_details_pb2.ErrorInfo()
                if detail.Unpack(info):
                    self.reason, self.metadata = info.reason, dict(info.metadata)


def alter(cluster: SecureCluster, channel: grpc.Channel, **fields: Any) -> None:
    """Changes the access, and waits until each running node shows the change."""
    position = call(channel, "AlterAccess", **fields).catalog_position
    for node in cluster.processes:
        wait_until(f"node {node} shows the change", lambda node=node: call(
            cluster.peer_channel(node), "DescribeCaller").catalog_position >= position)


def controller_of(cluster: SecureCluster) -> int:
    return int(cluster.leader("__metadata", 0)[0])


class SharedClusterTest(unittest.TestCase):
    cluster: SecureCluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = SecureCluster(QUORUMD, new_folder(), flags=CALM)
        cls.addClassCleanup(cls.cluster.__exit__)
        cls.cluster.issuer.add_key("rsa", "RS256")
        cls.cluster.issuer.add_key("unknown")
        cls.cluster.issuer.publish("first", "rsa")
        cls.cluster.start()

    def follower(self) -> grpc.Channel:
        """To a node that must forward changes."""
        return self.cluster.channel(controller_of(self.cluster) % 3 + 1)

    def pages(self, size: int) -> Iterator[Any]:
        page = call(self.cluster.channel(1), "DescribeAccess", page_size=size)
        yield page
        while page.next_page_token:
            page = call(self.cluster.channel(1), "DescribeAccess", page_size=size,
                        page_token=page.next_page_token)
            yield page

    def bad_jwts(self) -> Iterator[tuple[str, str]]:
        """Yields a token with one fault, and the word by which the refusal names that fault."""
        issuer = self.cluster.issuer
        yield issuer.token("api", header={"alg": "none"}).rsplit(".", 1)[0] + ".", "`alg`"
        # The classic confusion: the public key serves as the secret of a MAC.
        signed = issuer.token("api", kid="rsa", header={"alg": "HS256"}).rsplit(".", 1)[0]
        mac = hmac.digest(issuer.keys["rsa"]["n"].encode(), signed.encode(), "sha256")
        yield f"{signed}.{base64url(mac)}", "`alg`"
        yield issuer.token("api", kid="unknown"), "`kid`"
        yield issuer.token("api", kid="unknown", header={"kid": "first"}), "signature"
        yield issuer.token("api", iss="https://other.test"), "`iss`"
        yield issuer.token("api", aud=["other"]), "`aud`"
        yield issuer.token("api", exp=None), "`exp`"
        yield issuer.token("api", seconds=-5), "expired"

    def test_bad_jwts_fail_also_beside_a_good_certificate(self) -> None:
        """Case 14."""
        cluster = self.cluster
        alter(cluster, cluster.channel(1), put_grants=[grant("jwt:api", "observe")])
        for token in (cluster.issuer.token("api", kid="rsa"),
                      cluster.issuer.token("api", filler="a" * 11_000)):
            self.assertEqual(Verdict(cluster.channel(1, token=token)).reason, "OK", len(token))
        for token, fault in self.bad_jwts():
            for certificate in (None, cluster.admin_dir):
                with self.subTest(fault=fault, certificate=certificate):
                    verdict = Verdict(cluster.channel(1, certificate, token))
                    self.assertEqual(verdict.reason, "UNAUTHENTICATED", verdict.message)
                    self.assertIn(fault, verdict.message)

    def test_concurrent_creations_never_pass_a_quota(self) -> None:
        """Case 17, through all nodes at once."""
        alter(self.cluster, self.follower(),
              put_topic_quotas=[{"topic": "team-*", "partitions_max": 5}])

        def create(number: int) -> Verdict:
            return Verdict(self.cluster.channel(number % 3 + 1), "CreateTopic",
                           name=f"team-{number}", partitions=2, replicas=1)

        with ThreadPoolExecutor(6) as pool:
            verdicts = sorted(pool.map(create, range(6)), key=lambda verdict: verdict.reason)
        self.assertEqual([v.reason for v in verdicts], ["OK"] * 2 + ["QUOTA_EXCEEDED"] * 4)
        wanted = {"quota": "team-*", "limit": "5", "size": "6"}
        self.assertEqual({key: verdicts[-1].metadata[key] for key in wanted}, wanted)

    def test_pages_list_each_entry_once_and_no_hash(self) -> None:
        token = {"name": "listed", "expire_time": {"seconds": 4_000_000_000, "nanos": 5_000_000}}
        quota = {"principal": "cn:listed*", "write_bytes_per_second": 2**63, "calls_max": 3}
        alter(self.cluster, self.follower(),
              put_grants=[grant("cn:listed", "read", topic) for topic in ("a", "b*", "*")],
              put_tokens=[{**token, "sha256": sha256(new_token())}], put_quotas=[quota],
              put_topic_quotas=[{"topic": f"listed-{n}", "partitions_max": 1} for n in range(2)])
        (whole,) = self.pages(0)
        self.assertIn(admin_pb2.StaticToken(**token), whole.tokens)
        self.assertIn(admin_pb2.PrincipalQuota(**quota), whole.quotas)
        self.assertIn(admin_pb2.AccessGrant(**grant("cn:listed", "read", "b*")), whole.grants)
        for size in (1, 2, 3):
            merged = admin_pb2.DescribeAccessResponse()
            for page in self.pages(size):
                lists = (page.grants, page.tokens, page.quotas, page.topic_quotas)
                self.assertIn(sum(map(len, lists)), range(1, size + 1))
                merged.MergeFrom(page)
            merged.ClearField("next_page_token")
            self.assertEqual(merged, whole)
        for fields in ({"page_size": -1}, {"page_token": "orders"}):
            self.assertEqual(Verdict(self.follower(), "DescribeAccess", **fields).reason,
                             "INVALID_REQUEST")

    def test_a_bad_or_trial_change_changes_nothing(self) -> None:
        taken = {"name": "taken", "sha256": sha256(new_token())}
        alter(self.cluster, self.follower(), put_tokens=[taken])
        before = list(self.pages(0))
        good = grant("cn:never", "admin")
        bad_changes: list[tuple[dict[str, Any], str]] = [
            ({"put_grants": [good, {"principal": "cn:a", "role": 263}]}, "put_grants[1]"),
            ({"put_grants": [good, grant("node", "admin")]}, "put_grants[1]"),
            ({"delete_grants": [good]}, "delete_grants[0]"),
            ({"put_tokens": [{"name": "a", "sha256": b"short"}]}, "sha256"),
            ({"put_tokens": [{**taken, "expire_time": {"seconds": 2**62}}]}, "expire_time"),
            ({"put_tokens": [{**taken, "name": "other"}]}, "same secret"),
            ({"put_tokens": [{**taken, "sha256": bytes(32)}]}, "another secret"),
            ({"put_quotas": [{"principal": "anyone", "calls_max": 0}]}, "put_quotas[0]"),
            ({"put_topic_quotas": [{"topic": "a"}]}, "put_topic_quotas[0]"),
            ({"delete_tokens": ["a"] * 1000}, "1001 entries"),
        ]
        for fields, words in bad_changes:
            verdict = Verdict(self.follower(), "AlterAccess", **{"put_grants": [good], **fields})
            self.assertEqual(verdict.reason, "INVALID_REQUEST", fields)
            self.assertIn(words, verdict.message)
        trial = call(self.follower(), "AlterAccess", put_grants=[good], validate_only=True)
        self.assertFalse(trial.HasField("catalog_position"))
        alter(self.cluster, self.follower())
        self.assertEqual(list(self.pages(0)), before)


class FirstAdministratorsTest(unittest.TestCase):
    def start(self, *format_flags: str) -> SecureCluster:
        cluster = SecureCluster(QUORUMD, new_folder(), flags=CALM, format_flags=format_flags)
        self.addCleanup(cluster.__exit__)
        cluster.start()
        return cluster

    def fold_catalog(self, cluster: SecureCluster) -> None:
        many = [grant(f"cn:{number}", "observe") for number in range(300)]
        end = call(cluster.channel(1), "AlterAccess", put_grants=many).catalog_position
        alter(cluster, cluster.channel(1), delete_grants=many)
        topics = [{"topic": "__metadata", "partitions": [0]}]
        wait_until("the catalog is folded", lambda: call(
            cluster.channel(1), "DescribeQuorum", topics=topics
        ).topics[0].partitions[0].log_start_offset >= end, pause=0.2)

    def test_the_token_of_format_works_at_once_and_stays_dead(self) -> None:
        """Case 15."""
        token = new_token()
        token_file = Path(new_folder(), "token")
        token_file.write_text(token + "\n")
        cluster = self.start(f"--admin-token-file={token_file}")

        def verdicts() -> set[str]:
            return {Verdict(cluster.channel(node, token=token), "DescribeAccess").reason
                    for node in cluster.processes}

        self.assertEqual(verdicts(), {"OK"})
        alter(cluster, cluster.channel(1, token=token), delete_tokens=["admin"])
        self.assertEqual(verdicts(), {"UNAUTHENTICATED"})
        self.fold_catalog(cluster)
        first = controller_of(cluster)
        for node in cluster.addresses:
            cluster.kill(node)
        # The first controller stays down, so another founder must lead.
        for node in set(cluster.addresses) - {first}:
            cluster.start_node(node)
        for node in cluster.processes:
            cluster.await_ready(node)
        cluster.start()
        self.assertEqual(verdicts(), {"UNAUTHENTICATED"})
        self.assertEqual(list(call(cluster.channel(1), "DescribeAccess").tokens), [])

        # Case 15, last sentence: node 3 has the grant on its disk, and misses its revocation.
        alice = cluster.authority.issue("alice")
        alter(cluster, cluster.channel(1), put_grants=[grant("cn:alice", "observe")])
        self.assertEqual(Verdict(cluster.channel(3, alice)).reason, "OK")
        self.assertEqual(cluster.terminate(3), 0)
        alter(cluster, cluster.channel(1), delete_grants=[grant("cn:alice", "observe")])
        for node in (1, 2):
            cluster.kill(node)
        for node, final in ((3, "LEADER_NOT_AVAILABLE"), (1, "ACCESS_DENIED")):
            cluster.start_node(node)

            def is_final(final: str = final) -> bool:
                reason = Verdict(cluster.channel(3, alice)).reason
                self.assertNotEqual(reason, "OK")
                return reason == final

            wait_until(final, is_final)

    def test_the_peer_port_is_the_way_back_in(self) -> None:
        """Case 16, the first two sentences."""
        cluster = self.start()
        follower = controller_of(cluster) % 3 + 1
        alter(cluster, cluster.channel(1), delete_grants=[ADMIN])
        for node in cluster.addresses:
            verdict = Verdict(cluster.channel(node), "AlterAccess", put_grants=[ADMIN])
            self.assertEqual(verdict.reason, "ACCESS_DENIED")
        alter(cluster, cluster.peer_channel(follower), put_grants=[ADMIN])
        alter(cluster, cluster.channel(1), put_grants=[grant("jwt:api", "write", "orders")])

        cluster.create_topic("orders", replicas=1)
        survivor, _ = cluster.leader("orders", 0)
        for node in set(cluster.addresses) - {survivor}:
            cluster.kill(node)

        def status() -> subprocess.CompletedProcess[str]:
            return subprocess.run(
                [QUORUMCTL, f"--bootstrap={cluster.peer_addresses[survivor]}", "--direct",
                 f"--tls-dir={cluster.tls_dirs[survivor]}", "status", "-o", "json"],
                capture_output=True, text=True, check=False, timeout=WAIT_SECONDS)

        # Exit code 10 says that a partition has no leader.
        down = wait_until("status shows it", lambda: (done := status()).returncode == 10 and done)
        self.assertEqual(json.loads(down.stdout)["cluster"]["clusterId"], CLUSTER_ID)
        append = {"topic": "orders", "partition": 0, "records": [{"value": b"a"}]}
        for subject, reason in (("api", "OK"), ("other", "ACCESS_DENIED")):
            channel = cluster.channel(survivor, token=cluster.issuer.token(subject))
            self.assertEqual(Verdict(channel, "Append", **append).reason, reason)

    def test_a_node_without_tls_changes_no_access(self) -> None:
        with LocalCluster(QUORUMD, new_folder(), nodes=1) as cluster:
            cluster.start()
            verdict = Verdict(cluster.channel(1), "AlterAccess", put_grants=[ADMIN])
            self.assertEqual(verdict.reason, "UNAUTHENTICATED")
            self.assertIn("--tls-dir", verdict.message)
            self.assertEqual(list(call(cluster.channel(1), "DescribeAccess").grants), [])


class FormatTest(unittest.TestCase):
    FOUNDER = "--founder=1@127.0.0.1:7101"

    def setUp(self) -> None:
        self.token = new_token()
        self.token_file = Path(new_folder(), "token")
        self.token_file.write_bytes(b"\xef\xbb\xbf" + self.token.encode() + b"\r\n")
        self.flags = ["--admin=cn:a, jwt:ops:*", f"--admin-token-file={self.token_file}"]
        self.data = Path(new_folder(), "data")

    def format(self, node: int, *flags: str) -> subprocess.CompletedProcess[str]:
        done = subprocess.run(
            [QUORUMD, "format", f"--data-dir={self.data}", "--cluster-id=a", f"--node-id={node}",
             *flags], capture_output=True, text=True, check=False)
        self.assertNotIn(self.token[4:-4], done.stdout + done.stderr)
        return done

    def stored(self) -> list[str]:
        file = self.data / "security"
        return file.read_text().splitlines()[1:] if file.exists() else []

    def test_a_founder_keeps_only_the_hash_and_only_the_first_time(self) -> None:
        self.assertEqual(self.format(1, self.FOUNDER, *self.flags).returncode, 0)
        wanted = ["admin=cn:a", "admin=jwt:ops:*", f"admin-token-sha256={sha256(self.token).hex()}"]
        self.assertEqual(self.stored(), wanted)
        for file in filter(Path.is_file, self.data.rglob("*")):
            self.assertNotIn(self.token.encode(), file.read_bytes())
        self.assertNotIn("no effect", self.format(1, self.FOUNDER, *self.flags).stderr)
        self.token_file.unlink()
        again = self.format(1, self.FOUNDER, *self.flags, "--admin=cn:b")
        self.assertEqual(again.returncode, 0, again.stderr)
        self.assertIn("no effect", again.stderr)
        self.assertEqual(self.stored(), wanted)

    def test_another_node_takes_the_same_flags_and_keeps_nothing(self) -> None:
        self.assertEqual(self.format(2, self.FOUNDER, *self.flags).returncode, 0)
        self.assertEqual(self.stored(), [])

    def test_the_administrators_of_an_unfinished_formatting_are_replaced(self) -> None:
        self.assertEqual(self.format(1, self.FOUNDER, *self.flags).returncode, 0)
        shutil.rmtree(self.data / "db")
        (self.data / "acked_floor").unlink()
        self.assertEqual(self.format(1, self.FOUNDER).returncode, 0)
        self.assertEqual(self.stored(), [])

    def test_bad_flags_format_nothing(self) -> None:
        self.token_file.write_text(self.token[:-1])
        for flags, words in (
            (["--join", "--admin=cn:a"], "not for --join"),
            ([self.FOUNDER, "--admin=alice"], "no known kind"),
            ([self.FOUNDER, "--admin=cn:a,"], "no known kind"),
            ([self.FOUNDER, "--admin=node"], "peer port"),
            ([self.FOUNDER, f"--admin={self.token}"], "no principal"),
            ([self.FOUNDER, self.flags[1]], "must hold one token"),
            ([self.FOUNDER, self.flags[1] + "-missing"], "is missing"),
            ([self.FOUNDER, f"--admin-token-file={self.token}"], "not the token"),
        ):
            done = self.format(1, *flags)
            self.assertEqual(done.returncode, 2, flags)
            self.assertIn(words, done.stderr)
            self.assertFalse(self.data.exists())


if __name__ == "__main__":
    case_report.main()
