"""Tests quotas, audit lines and the first check of a call, on real nodes with TLS.

usage: gate_test.py QUORUMD
"""

import itertools
import os
import sys
import time
import unittest
from pathlib import Path
from typing import Any

import case_report
import grpc
from gate_support import (
    METHODS,
    alter_access,
    audit_lines,
    batch,
    call,
    end_of,
    grant,
    must,
    new_commit,
    new_folder,
    new_token,
    open_stream,
    record,
)
from local_cluster import LocalCluster, wait_until
from secure_cluster import ANONYMOUS, SecureCluster, tls_channel
from tcp_proxy import Proxy

QUORUMD = os.path.abspath(sys.argv[1])
SERVICE_CONFIG = Path(__file__).parents[3] / "client/service_config.json"
KIB = 1024


def decisions(cluster: SecureCluster, decision: str) -> float:
    return cluster.metrics(1)[f'quorum_access_decisions_total{{decision="{decision}"}}']


class ClusterTest(unittest.TestCase):
    cluster: SecureCluster

    def channel(self, subject: str, node: int = 1) -> grpc.Channel:
        token = self.cluster.issuer.token(subject)
        return self.enterContext(self.cluster.channel(node, ANONYMOUS, token))

    def lines(self, count: int, **wanted: Any) -> list[dict[str, Any]]:
        wait_until(f"{count} audit lines with {wanted}",
                   lambda: len(audit_lines(self.cluster, **wanted)) >= count)
        return audit_lines(self.cluster, **wanted)


class EnforcingTest(ClusterTest):
    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(
            SecureCluster(QUORUMD, new_folder(), nodes=2, flags=["--table-memory=8MiB"]))
        cls.cluster.start()
        cls.cluster.create_topic("orders", replicas=1)
        alter_access(cls.cluster, put_grants=[grant("jwt:app-*", "manage", "*")])

    def test_a_principal_is_held_to_its_rate_of_writes(self) -> None:
        """Case 17. AuthorizerTest in C++ proves the lower bound with a clock of its own."""
        rate = 100 * KIB
        alter_access(self.cluster,
                     put_quotas=[{"principal": "jwt:app-w*", "write_bytes_per_second": rate}])
        limited, other = self.channel("app-writer"), self.channel("app-wanderer")
        request = METHODS["Append"][1](**record("orders", bytes(50 * KIB))).SerializeToString()
        began, taken, throttled = time.monotonic(), 0, 0
        while taken < 8 or throttled == 0:
            # Compression must not make a request cheaper.
            stub = limited.unary_unary("/quorum.v1.LogService/Append")
            stream = stub.future(request, compression=grpc.Compression.Gzip)
            if stream.exception() is None:
                taken += 1
                continue
            self.assertEqual(stream.code(), grpc.StatusCode.RESOURCE_EXHAUSTED)
            throttled += 1
            if throttled < 10:
                must(other, "Append", **record("orders"))
            time.sleep(0.02)
        self.assertLessEqual((taken - 1) * 50 * KIB, rate * (time.monotonic() - began + 1))

    def test_each_request_of_a_stream_is_charged(self) -> None:
        """Case 17."""
        alter_access(self.cluster,
                     put_quotas=[{"principal": "jwt:app-stream", "write_bytes_per_second": 10}])
        channel = self.channel("app-stream")
        outcome = end_of(open_stream(channel, "AppendStream", [batch("orders")] * 2))
        self.assertEqual((outcome.reason, outcome.metadata["outcome"], outcome.metadata["answered"],
                          outcome.metadata["limit"]), ("THROTTLED", "refused", "1", "10"))
        self.assertGreater(outcome.retry_seconds, 1)
        self.assertEqual(call(channel, "Append", **record("orders")).reason, "THROTTLED")
        for free in ("DescribeCaller", "Check", "ListTopics"):
            must(channel, free)

    def test_a_tail_slows_down_and_misses_nothing(self) -> None:
        """Case 17."""
        rate, writer = 200 * KIB, self.channel("app-filler")
        first = must(writer, "Append", **record("orders", bytes(600 * KIB))).base_offset
        must(writer, "Append", **record("orders", bytes(600 * KIB)))
        alter_access(self.cluster,
                     put_quotas=[{"principal": "jwt:app-reader", "read_bytes_per_second": rate}])
        began = time.monotonic()
        asked = {"topic": "orders", "partition": 0, "offset": first, "max_records": 2}
        stream = open_stream(self.channel("app-reader"), "Tail", [asked])
        offsets = []
        while len(offsets) < 2:
            offsets += [one.base_offset for one in next(stream).records.batches]
        self.assertGreaterEqual(time.monotonic() - began, 600 * KIB / rate - 1)
        self.assertEqual(offsets, [first, first + 1])
        stream.cancel()

    def create_keys(self, topic: str) -> None:
        self.cluster.create_topic(topic, replicas=1, config={"cleanup.policy": "compact"})

    def limited(self, subject: str, node: int, **rates: int) -> grpc.Channel:
        alter_access(self.cluster, put_quotas=[{"principal": f"jwt:{subject}", **rates}])
        return self.channel(subject, node)

    def put_large(self, topic: str, key: str = "large") -> None:
        must(self.channel("app-filler"), "Key.Put", topic=topic, key=key, value="v" * 900 * KIB)

    def assert_has_read_too_much(self, channel: grpc.Channel) -> None:
        outcome = call(channel, "Read", topic="orders")
        self.assertEqual(outcome.reason, "THROTTLED")
        self.assertGreater(outcome.retry_seconds, 1)

    def test_a_read_of_keys_is_charged_for_its_result_and_not_for_the_table(self) -> None:
        self.create_keys("keyed")
        reads = {"Get": "key", "Key.Get": "key", "Key.List": "prefix"}
        # One of the two nodes has no replica.
        for node, (method, field) in itertools.product((1, 2), reads.items()):
            # The table has to read this record.
            self.put_large("keyed")
            channel = self.limited(f"app-{method}{node}", node, read_bytes_per_second=8 * KIB)
            for key in ("none", "large"):
                must(channel, method, topic="keyed", partition=0, **{field: key})
            self.assert_has_read_too_much(channel)

    def test_get_and_history_are_charged_for_the_bytes_that_they_scan(self) -> None:
        """The keys exceed the table memory. The response is tiny, so only the scan counts."""
        self.create_keys("scanned")
        for number in range(10):
            self.put_large("scanned", str(number))
        for node, method in itertools.product((1, 2), ("Get", "Key.Get", "History")):
            channel = self.limited(f"app-scan-{method}{node}", node, read_bytes_per_second=8 * KIB)
            must(channel, method, topic="scanned", partition=0, key="none")
            self.assert_has_read_too_much(channel)

    def test_a_write_of_keys_pays_only_the_write_quota(self) -> None:
        self.create_keys("written")
        key = {"topic": "written", "key": "k"}
        txn = {"topic": "written", "puts": [{"key": "k", "value": "v" * 900 * KIB}],
               "conditions": [{"key": "none", "if_absent": True}]}
        for node, first in itertools.product((1, 2), ("Key.Put", "Commit")):
            self.put_large("written")
            channel = self.limited(f"app-{first}{node}", node, read_bytes_per_second=8 * KIB,
                                   write_bytes_per_second=8 * KIB)
            writes = {"Key.Put": key | txn["puts"][0], "Key.Delete": key, "Key.Txn": txn,
                      "Commit": new_commit(channel, **txn)}
            must(channel, first, **writes[first])
            for method, fields in writes.items():
                outcome = call(channel, method, **fields)
                self.assertEqual((outcome.reason, outcome.metadata["outcome"]),
                                 ("THROTTLED", "refused"))
            must(channel, "Key.Get", topic="written", key="none")

    def test_a_waiter_for_a_lock_pays_only_the_read_quota(self) -> None:
        self.cluster.create_topic("locked", replicas=1, config={
            "cleanup.policy": "compact", "key.partitioner": "murmur2", "key.leases": "true"})
        for node in (1, 2):
            channel = self.limited(f"app-waiter{node}", node, read_bytes_per_second=8 * KIB,
                                   write_bytes_per_second=8 * KIB)
            must(channel, "Key.Put", topic="locked", key="large", value="v" * 900 * KIB)
            must(channel, "AwaitTurn", topic="locked", key=f"free{node}")
            must(channel, "Key.Get", topic="locked", key="large")
            outcome = call(channel, "AwaitTurn", topic="locked", key="k")
            self.assertEqual(outcome.reason, "THROTTLED")

    def test_a_watch_is_charged_for_other_keys_only_in_a_replay(self) -> None:
        self.create_keys("watched")
        key = {"topic": "watched", "key": "k"}
        for node in (1, 2):
            channel = self.limited(f"app-watch{node}", node, read_bytes_per_second=8 * KIB)
            self.put_large("watched")
            watch = open_stream(channel, "Key.Watch", [key])
            token = next(message for message in watch if message.synced).resume_token
            self.put_large("watched")
            must(channel, "Key.Put", **key, value="v")
            self.assertTrue(any(message.entries for message in watch))
            watch.cancel()
            must(channel, "Key.Get", **key)
            replay = open_stream(channel, "Key.Watch", [key | {"resume_token": token}])
            self.addCleanup(replay.cancel)
            wait_until("the quota is used up", lambda channel=channel: call(
                channel, "Read", topic="orders").reason == "THROTTLED", pause=0.5)

    def test_a_slowed_tail_ends_with_its_grant(self) -> None:
        """Cases 13 and 17."""
        grants = [grant("jwt:slow", "read", "orders")]
        alter_access(self.cluster, put_grants=grants,
                     put_quotas=[{"principal": "jwt:slow", "read_bytes_per_second": 1}])
        channel, asked = self.channel("slow"), {"topic": "orders", "partition": 0, "latest": True}
        streams = [open_stream(channel, "Tail", [asked])]
        next(streams[0])
        streams.append(open_stream(channel, "Tail", [asked]))
        self.assertEqual(call(channel, "Read", topic="orders").reason, "THROTTLED")
        alter_access(self.cluster, delete_grants=grants)
        self.assertEqual([end_of(stream).reason for stream in streams], ["ACCESS_DENIED"] * 2)

    def test_calls_max_holds_on_the_node_where_calls_come_in(self) -> None:
        """Case 17."""
        alter_access(self.cluster, put_quotas=[{"principal": "jwt:app-calls", "calls_max": 2}])
        home = self.cluster.leader("orders", 0)[0]
        channel = self.channel("app-calls", 3 - home)
        asked = {"topic": "orders", "partition": 0, "latest": True}
        streams = [open_stream(channel, "Tail", [asked]) for _ in range(2)]
        for stream in streams:
            next(stream)
        outcome = call(channel, "ListTopics")
        self.assertEqual((outcome.reason, outcome.metadata["limit"]), ("THROTTLED", "2"))
        must(self.channel("app-calls", home), "ListTopics")
        streams[0].cancel()
        wait_until("the call has ended", lambda: call(channel, "ListTopics").reason == "OK")
        for _ in range(50):
            must(channel, "ListTopics")
        streams[1].cancel()

    def test_a_strangers_large_message_is_not_read(self) -> None:
        """Case 19."""
        for method, code in (("LogService/Append", "UNAUTHENTICATED"),
                             ("CommitService/Commit", "UNAUTHENTICATED"),
                             ("HistoryService/History", "UNAUTHENTICATED"),
                             ("TurnService/AwaitTurn", "UNAUTHENTICATED"),
                             ("AdminService/CreateTopic", "UNAUTHENTICATED"),
                             ("ObserverService/Fetch", "UNAUTHENTICATED"),
                             ("AdminService/DescribeCaller", "OK")):
            proxy = Proxy(lambda _: self.cluster.addresses[1])
            with tls_channel(proxy.address, self.cluster.trusted) as channel:
                sent = channel.unary_unary(f"/quorum.v1.{method}").future(bytes(15 << 20))
                self.assertEqual(sent.code().name, code)
            # The handshake and the frames come on top.
            self.assertLess(proxy.received, 70 * KIB, method)

    def test_watchers_shut_out_no_client(self) -> None:
        """Case 19. A client that may not watch learns why from its call."""
        watch = self.channel("app-watcher").unary_stream("/grpc.health.v1.Health/Watch")
        streams = [watch(b"") for _ in range(1000)]
        for stream in streams:
            next(stream)
        options = [("grpc.service_config", SERVICE_CONFIG.read_text(encoding="utf-8"))]
        granted = self.cluster.issuer.token("app-new")
        for token, reason in ((granted, "OK"), (None, "UNAUTHENTICATED")):
            with tls_channel(self.cluster.addresses[1], self.cluster.trusted, ANONYMOUS, token,
                             options) as channel:
                self.assertEqual(call(channel, "ListTopics").reason, reason)
        for stream in streams:
            stream.cancel()

    def test_each_change_has_one_line_with_the_clients_principal(self) -> None:
        """Case 20. One of the two nodes forwards."""
        self.create_keys("unaudited")
        for node in (1, 2):
            channel = self.channel("app-changer", node)
            must(channel, "Key.Delete", topic="unaudited", key="k")
            must(channel, "Commit", **new_commit(channel, "unaudited", deletes=[{"key": "k"}]))
            must(channel, "CreateTopic", name=f"made{node}", replicas=1)
            must(channel, "InitProducer", name="owner", topic=f"made{node}", partition=0)
            must(channel, "InitProducer")
            must(channel, "Append", **record(f"made{node}"))
            call(channel, "CreateTopic", name="orders")
            with self.cluster.peer_channel(node) as direct:
                must(direct, "DeleteTopic", name=f"made{node}")
        deleted = self.lines(2, method="quorum.v1.AdminService/DeleteTopic")
        self.assertEqual([(line["principal"], line["node"]) for line in deleted],
                         [("node", 1), ("node", 2)])
        lines = self.lines(6, principal="jwt:app-changer")
        self.assertEqual(
            [(line["node"], line["method"].split("/")[1], line["topic"], line["outcome"])
             for line in lines],
            [row for node in (1, 2) for row in (
                (node, "CreateTopic", f"made{node}", "OK"),
                (node, "InitProducer", f"made{node}", "OK"),
                (node, "CreateTopic", "orders", "TOPIC_ALREADY_EXISTS"))])
        self.assertEqual({(line["decision"], line["address"].split(":")[0]) for line in lines},
                         {("allow", "127.0.0.1")})
        self.assertEqual(audit_lines(self.cluster, principal="node"), deleted)

    def test_no_line_page_or_file_holds_a_secret(self) -> None:
        """Case 20."""
        token, entry = new_token("audited")
        jwt = self.cluster.issuer.token("odd")
        grants = [grant("token:audited", "read", "orders"), grant("jwt:odd", "read", "orders")]
        alter_access(self.cluster, put_tokens=[entry], put_grants=grants)
        for secret in (token, jwt, token + "x", jwt + "x"):
            with self.cluster.channel(1, ANONYMOUS, secret) as channel:
                call(channel, "DescribeTopic", name=secret)
        call(self.channel("odd"), "DescribeTopic", name="two\nlines")
        self.assertEqual(self.lines(1, topic="two\nlines")[0]["decision"], "deny")
        self.lines(1, principal="cn:admin", changes=[
            "put_grant token:audited read orders", "put_grant jwt:odd read orders",
            "put_token audited"])
        pages = "".join(self.cluster.await_page(1, page)
                        for page in ("metrics", "livez", "readyz")).encode()
        self.assertNotRegex(pages, rb"jwt:|token:|cn:admin")
        logs = b"".join(Path(self.cluster.log(node)).read_bytes() for node in (1, 2))
        self.assertNotIn(entry["sha256"].hex().encode(), logs)
        files = Path(self.cluster.folder).glob("data*/**/*")
        stored = b"".join(path.read_bytes() for path in files if path.is_file())
        key = Path(self.cluster.tls_dirs[1], "tls.key").read_bytes().splitlines()[2]
        for secret in (token.encode(), jwt.split(".")[1][:40].encode(), key):
            self.assertFalse(secret in pages + logs + stored)

    def test_equal_refusals_share_a_line_and_all_are_counted(self) -> None:
        """Case 20. AuthorizerTest in C++ has the 100,000 refusals."""
        before, began = decisions(self.cluster, "deny"), time.monotonic()
        channel = self.channel("noisy")
        for _ in range(40):
            call(channel, "ListTopics")
        self.assertEqual(decisions(self.cluster, "deny"), before + 40)
        lines = self.lines(1, principal="jwt:noisy")
        self.assertLessEqual(len(lines), 1 + (time.monotonic() - began) / 10)


class ModesTest(ClusterTest):
    def start(self, *flags: str) -> None:
        self.cluster = self.enterContext(SecureCluster(QUORUMD, new_folder(), 1, flags))
        self.cluster.start()
        self.cluster.create_topic("orders", replicas=1)

    def plain(self, address: str) -> grpc.Channel:
        return self.enterContext(grpc.insecure_channel(address))

    def test_a_node_without_its_catalog_serves_only_describe_caller(self) -> None:
        """Case 2. The node has no majority, so it stays in its first instant."""
        self.cluster = self.enterContext(SecureCluster(QUORUMD, new_folder()))
        self.cluster.start_node(1)

        def answers() -> bool:
            with self.cluster.channel(1) as channel:
                return call(channel, "DescribeCaller").reason == "OK"

        wait_until("the port is open", answers)
        for channel in (self.cluster.channel(1), self.cluster.channel(1, ANONYMOUS)):
            with channel:
                self.assertFalse(must(channel, "DescribeCaller").HasField("catalog_position"))
                for method in ("Append", "Commit", "Tail", "Check", "ListTopics", "AlterAccess"):
                    outcome = call(channel, method)
                    self.assertEqual((outcome.reason, outcome.metadata["outcome"]),
                                     ("LEADER_NOT_AVAILABLE", "refused"), method)
                self.assertEqual(call(channel, "Vote").metadata["role"], "node")

    def test_audit_serves_and_logs_what_enforce_would_refuse(self) -> None:
        """Case 18, its last sentence."""
        self.start("--access=audit", "--tls-mode=peers")
        cluster = self.cluster
        alter_access(cluster, put_grants=[grant("jwt:half", "write", "orders")],
                     put_quotas=[{"principal": "jwt:poor", "write_bytes_per_second": 1}])
        before = decisions(cluster, "would_deny")
        plain, half = self.plain(cluster.addresses[1]), self.channel("half")
        must(half, "Append", **record("orders"))
        self.assertEqual(decisions(cluster, "would_deny"), before)
        must(half, "CreateTopic", name="more", replicas=1)
        answer = must(half, "AppendBatch", **batch("orders", "more"))
        self.assertTrue(all(topic.partitions[0].HasField("committed") for topic in answer.topics))
        self.assertEqual(len(list(open_stream(plain, "AppendStream", [batch("orders")] * 2))), 2)
        self.assertEqual(len(must(plain, "ListTopics").topics), 2)
        self.assertEqual(call(plain, "ListTopics", [("authorization", "Bearer x")]).reason, "OK")
        self.assertEqual(decisions(cluster, "would_deny"), before + 6)
        self.assertEqual(
            [(line["decision"], line["role"], line["outcome"])
             for line in self.lines(2, principal="jwt:half")],
            [("would_deny", "manage", "OK"), ("would_deny", "write", "ACCESS_DENIED")])
        self.assertEqual(cluster.metrics(1)['quorum_plaintext_calls_total{caller="client"}'], 4)

        for channel, reason in ((plain, "UNAUTHENTICATED"), (half, "ACCESS_DENIED")):
            self.assertEqual(call(channel, "AlterAccess", delete_tokens=["x"]).reason, reason)
            self.assertEqual(call(channel, "DiscoverBrokers").reason, reason)
        poor = self.channel("poor")
        self.assertEqual([call(poor, "Append", **record("orders")).reason for _ in range(2)],
                         ["OK", "THROTTLED"])

        # A Tail that waits for its quota must not hold up the stop.
        alter_access(cluster, put_quotas=[{"principal": "jwt:poor", "read_bytes_per_second": 1}])
        tail = open_stream(poor, "Tail", [{"topic": "orders", "partition": 0, "earliest": True}])
        next(tail)
        self.assertEqual(cluster.terminate(1), 0)

    def test_plaintext_counts_as_a_node_in_the_first_steps(self) -> None:
        """Case 18."""
        self.start("--access=audit", "--tls-mode=dial")
        client = self.plain(self.cluster.addresses[1])
        peer = self.plain(self.cluster.peer_addresses[1])
        row = 'quorum_plaintext_calls_total{caller="node"}'
        before = self.cluster.metrics(1)[row]
        self.assertEqual(must(peer, "DescribeCaller").principal, "node")
        self.assertEqual(must(client, "DescribeCaller").principal, "anonymous")
        self.assertEqual(call(client, "ReportPlans").reason, "INCONSISTENT_CLUSTER_ID")
        self.assertEqual(self.cluster.metrics(1)[row], before + 2)
        self.assertEqual(call(self.channel("tls"), "ReportPlans").reason, "ACCESS_DENIED")
        self.assertIn("needs TLS", call(peer, "AlterAccess", delete_tokens=["x"]).message)

    def test_a_node_without_tls_describes_its_caller(self) -> None:
        with LocalCluster(QUORUMD, new_folder(), nodes=1) as cluster:
            cluster.start()
            headers = [("authorization", "Bearer x"), ("quorum-principal", "node")]
            caller = call(self.plain(cluster.addresses[1]), "DescribeCaller", headers).response
        self.assertEqual((caller.principal, caller.tls_mode, caller.access_mode),
                         ("anonymous", "off", "off"))


if __name__ == "__main__":
    case_report.main()
