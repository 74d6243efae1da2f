"""Tests which connections the two ports of a node take, and what a flood of them cannot do.

usage: tls_connections_test.py QUORUMD
"""

import contextlib
import os
import resource
import ssl
import sys
import tempfile
import threading
import unittest
import uuid
import warnings
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import case_report
import generated_stubs
import grpc
from local_cluster import CLUSTER_ID, WAIT_SECONDS, wait_until
from secure_cluster import (ANONYMOUS, DAY, HOSTS, Authority, SecureCluster, node_uri,
                            tls_channel)
from tls_support import (HTTP2_PREFACE, PATIENT, Load, await_log, client_context, client_hello,
                         connect, outcome, read_to_end, write_files)

QUORUMD = os.path.abspath(sys.argv[1])
METHODS_OF_NODES = (
    "VoterService/Vote", "VoterService/BeginQuorumEpoch", "VoterService/EndQuorumEpoch",
    "VoterService/UpdateVoter", "ObserverService/Fetch", "ObserverService/FetchSnapshot",
    "ObserverService/DiscoverBrokers", "ObserverService/RegisterBroker", "NodeService/ReportPlans",
    "NodeService/ExchangeBindings",
)
REFUSED = ("UNAUTHENTICATED", "PERMISSION_DENIED")
DROPPED = "quorum_dropped_connections_total"


@contextlib.contextmanager
def running(nodes: int, *flags: str, quorumd: str = QUORUMD,
            admins: tuple[str, ...] = ("cn:admin",)) -> Iterator[SecureCluster]:
    with tempfile.TemporaryDirectory() as folder, SecureCluster(
            quorumd, folder, nodes, [*PATIENT, *flags], admins) as cluster:
        cluster.start()
        yield cluster


def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    """A frame of HTTP/2."""
    return len(payload).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + payload


def open_call(stream: int, method: str) -> bytes:
    headers = {":method": "POST", ":scheme": "https", ":path": f"/quorum.v1.{method}",
               ":authority": "quorum", "content-type": "application/grpc", "te": "trailers"}
    literals = (bytes([0, len(key)]) + key.encode() + bytes([len(value)]) + value.encode()
                for key, value in headers.items())
    return frame(1, 4, stream, b"".join(literals))


def open_http2(address: str, context: ssl.SSLContext,
               session: ssl.SSLSession | None = None) -> ssl.SSLSocket | None:
    """Returns a connection on which the node has begun HTTP/2, or None if it has refused."""
    connection = context.wrap_socket(connect(address), session=session,
                                     do_handshake_on_connect=False)
    try:
        connection.do_handshake()
        connection.sendall(HTTP2_PREFACE)
        if connection.recv(9):
            return connection
    except (ssl.SSLError, ConnectionError):
        pass
    connection.close()
    return None


class HandshakeTest(unittest.TestCase):
    """Node 2 requires certificates of clients. Node 3 has other CAs for clients than for nodes."""

    @classmethod
    def setUpClass(cls) -> None:
        folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.cluster = cluster = cls.enterClassContext(SecureCluster(QUORUMD, folder, 3, PATIENT))
        cls.client_authority = Authority(f"{folder}/clients")
        front = cls.client_authority.issue("front", HOSTS, "serverAuth")
        cluster.trusted += cls.client_authority.root
        write_files(front, {"ca.crt": cluster.trusted})
        cluster.node_flags = {2: ["--client-certificates=required"],
                              3: [f"--client-tls-dir={front}"]}
        cluster.start()
        cls.ports = (cluster.addresses[1], cluster.peer_addresses[1])

    def test_connections_without_a_handshake_are_closed(self) -> None:
        """Case 3."""
        hello = client_hello()
        waiting = []
        for address in self.ports:
            for sent in (b"", HTTP2_PREFACE, b"\xff" * 100, b"\x16garbage" * 9, hello[:40], hello):
                connection = connect(address)
                connection.sendall(sent)
                waiting.append((sent, connection))
        for sent, connection in waiting:
            # gRPC's own limit of a handshake is 120 s.
            connection.settimeout(100)
            answer = read_to_end(connection)
            if not sent.startswith(b"\x16"):
                self.assertEqual(answer, b"")
        await_log(self.cluster, 1, "--tls-mode forbids plaintext")
        await_log(self.cluster, 1, "grpc: Handshake failed")

    def test_old_versions_and_cbc_fail(self) -> None:
        """Case 3."""
        self.enterContext(warnings.catch_warnings(action="ignore", category=DeprecationWarning))
        for version, ciphers, works in (
            (ssl.TLSVersion.TLSv1_3, "DEFAULT", True),
            (ssl.TLSVersion.TLSv1_2, "ECDHE-ECDSA-AES128-GCM-SHA256", True),
            (ssl.TLSVersion.TLSv1_2, "ECDHE-ECDSA-AES128-SHA256:ECDHE-ECDSA-AES256-SHA", False),
            (ssl.TLSVersion.TLSv1_1, "ALL:@SECLEVEL=0", False),
        ):
            context = client_context(self.cluster.tls_dirs[1])
            context.minimum_version = context.maximum_version = version
            context.set_ciphers(ciphers)
            for address in self.ports:
                connection = open_http2(address, context)
                self.assertEqual(connection is not None, works, (version, ciphers))
                if connection:
                    connection.close()

    def test_bad_certificates_fail_on_both_ports(self) -> None:
        """Case 4. Each of them would be an administrator's and a node's."""
        cluster, names = self.cluster, [f"URI:{node_uri(2)}"]
        for works, authority, usages, valid in (
            (True, cluster.authority, "clientAuth", (-DAY, DAY)),
            (False, self.client_authority, "clientAuth", (-DAY, DAY)),
            (False, cluster.authority, "clientAuth", (-2 * DAY, -DAY)),
            (False, cluster.authority, "clientAuth", (DAY, 2 * DAY)),
            (False, cluster.authority, "serverAuth", (-DAY, DAY)),
        ):
            client = authority.issue("tried", (), usages, valid, common_name="admin")
            wanted = "OK" if works else "UNAVAILABLE"
            self.assertEqual(outcome(cluster.channel(1, client)), wanted, (usages, valid))
            node = authority.issue("tried", names, usages, valid)
            self.assertEqual(outcome(cluster.peer_channel(1, node)), wanted, (usages, valid))

    def test_no_certificate_fails_where_one_is_required(self) -> None:
        """Case 4."""
        method = "AdminService/DescribeCaller"
        self.assertEqual(outcome(self.cluster.channel(1, ANONYMOUS), method), "OK")
        self.assertEqual(outcome(self.cluster.channel(2, ANONYMOUS), method), "UNAVAILABLE")
        self.assertEqual(outcome(self.cluster.peer_channel(1, ANONYMOUS), method), "UNAVAILABLE")

    def describe(self) -> Any:
        from quorum.v1 import admin_pb2, admin_pb2_grpc

        with self.cluster.channel(1) as channel:
            return admin_pb2_grpc.AdminServiceStub(channel).DescribeCluster(
                admin_pb2.DescribeClusterRequest(), timeout=WAIT_SECONDS)

    def vote(self, sender: int, receiver: int, pre_vote: bool = False) -> bytes:
        """Asks for a vote in a later epoch of the catalog."""
        from quorum.v1 import voter_pb2

        described = self.describe()
        keys = {node.node_id: {"node_id": node.node_id, "incarnation": node.incarnation,
                               "directory_id": uuid.UUID(node.directory_id).bytes}
                for node in described.nodes}
        # A second start of the sender's own directory would be fenced.
        keys[sender]["directory_id"] = uuid.uuid4().bytes
        epoch = described.controller_epoch + 5
        partition = {"partition": 0, "replica_epoch": epoch, "last_offset_epoch": epoch - 1,
                     "last_offset": 10**6, "pre_vote": pre_vote}
        envelope = {"cluster_id": CLUSTER_ID, "from": keys[sender], "to": keys[receiver], "lane": 0}
        return bytes(voter_pb2.VoteRequest(
            envelope=envelope, topics=[{"topic_id": 1, "partitions": [partition]}]
        ).SerializeToString())

    def test_only_a_node_on_the_peer_port_acts_as_a_node(self) -> None:
        """Case 5."""
        cluster = self.cluster
        epoch = self.describe().controller_epoch
        as_common_name = cluster.authority.issue("named", common_name=node_uri(2))
        as_wildcard = cluster.authority.issue("wild", ["URI:urn:quorum:test:node:*"])
        of_client_ca = self.client_authority.issue_node(2)
        vote = self.vote(2, 3)
        for method in METHODS_OF_NODES:
            request = vote if method.endswith("/Vote") else b""
            for certificate in (cluster.admin_dir, as_common_name, as_wildcard):
                self.assertIn(outcome(cluster.peer_channel(3, certificate), method, request),
                              REFUSED, (method, certificate))
            for certificate in (cluster.admin_dir, cluster.tls_dirs[2], of_client_ca):
                self.assertIn(outcome(cluster.channel(3, certificate), method, request), REFUSED,
                              (method, certificate))
        self.assertEqual(outcome(cluster.peer_channel(3, of_client_ca), METHODS_OF_NODES[0], vote),
                         "UNAVAILABLE")
        self.assertEqual(self.describe().controller_epoch, epoch)

    def test_a_node_speaks_only_for_its_own_id(self) -> None:
        """Case 6."""
        from quorum.v1 import admin_pb2, node_pb2

        for method, request in (
            ("VoterService/Vote", self.vote(2, 1, pre_vote=True)),
            ("NodeService/ReportPlans", node_pb2.ReportPlansRequest(
                cluster_id=CLUSTER_ID, node_id=2, directory_id=bytes(range(16)), alive={}
            ).SerializeToString()),
            ("AdminService/DescribeQuorum", admin_pb2.DescribeQuorumRequest(
                topics=[{"topic": "__metadata"}], forwarded_by=2).SerializeToString()),
        ):
            own, other = (self.cluster.peer_channel(1, self.cluster.tls_dirs[n]) for n in (2, 3))
            self.assertEqual(outcome(own, method, request), "OK", method)
            self.assertIn(outcome(other, method, request), REFUSED, method)

    def test_clients_learn_client_ports_and_nodes_peer_ports(self) -> None:
        for node in self.describe().nodes:
            self.assertEqual([(endpoint.listener, endpoint.address) for endpoint in node.endpoints],
                             [("client", self.cluster.addresses[node.node_id]),
                              ("peer", self.cluster.peer_addresses[node.node_id])])


class AgeTest(unittest.TestCase):
    def test_an_expired_certificate_stops_working_while_others_go_on(self) -> None:
        """Case 8."""
        with running(1, "--connection-age-ms=300") as cluster:
            cluster.create_topic("t", replicas=1)
            load = Load(cluster.channel(1), "t")
            address = cluster.addresses[1]

            def use_short_certificate(seconds: int) -> Any:
                """Returns a channel and a session that have worked, unless it was too late."""
                short = cluster.authority.issue("short", valid=(-DAY, seconds), common_name="admin")
                context = client_context(short)
                channel = tls_channel(address, cluster.trusted, short)
                while first := open_http2(address, context):
                    with first, open_http2(address, context, first.session) or first as second:
                        if second.session_reused and serves(channel):
                            return channel, context, second.session
                return None

            def serves(channel: grpc.Channel) -> bool:
                try:
                    channel.unary_unary("/quorum.v1.AdminService/DescribeCluster")(b"")
                except grpc.RpcError as error:
                    self.assertEqual(error.code().name, "UNAVAILABLE")
                    return False
                return True

            channel, context, session = use_short_certificate(3) or use_short_certificate(20)
            wait_until("the open channel fails", lambda: not serves(channel))

            def is_refused() -> bool:
                resumed = open_http2(address, context, session)
                if resumed:
                    resumed.close()
                return resumed is None

            wait_until("the session ends", is_refused, pause=0.1)
            load.check()


class FloodTest(unittest.TestCase):
    def test_handshakes_of_clients_are_paced(self) -> None:
        """Case 19."""
        with running(1, "--handshakes-per-second=1", admins=()) as cluster:
            hello = client_hello()
            connections = [connect(cluster.addresses[1]) for _ in range(120)]
            for connection in connections:
                connection.sendall(hello)
            self.assertEqual(outcome(cluster.peer_channel(1)), "OK")
            answered = 0
            for connection in connections:
                with connection, contextlib.suppress(ConnectionResetError):
                    answered += len(connection.recv(1))
            self.assertGreaterEqual(answered, 50)
            self.assertLess(answered, len(connections))
            self.assertGreater(cluster.metrics(1)[DROPPED], 0)

    def flood(self, address: str, stopping: threading.Event, rounds: list[int]) -> None:
        """S14, S30 and S40 to S45, in small."""
        hello = client_hello()
        method = "LogService/Append"
        attacks = (
            open_call(1, method) + frame(0, 0, 1, b"\0" + (1 << 30).to_bytes(4) + bytes(9000)),
            b"".join(open_call(n, method) + frame(3, 0, n, bytes(4)) for n in range(1, 999, 2)),
            b"".join(open_call(n, "LogService/Tail") for n in range(1, 999, 2)),
            frame(6, 0, 0, bytes(8)) * 500,
            frame(4, 0, 0, b"") * 500,
            open_call(1, method)[:12],
        )
        while not stopping.wait(0.2):
            with contextlib.ExitStack() as held:
                for attack in attacks:
                    if connection := open_http2(address, client_context()):
                        with contextlib.suppress(OSError):
                            held.enter_context(connection).sendall(attack)
                for number in range(1000):
                    with contextlib.suppress(ConnectionError):
                        held.enter_context(connect(address)).sendall(hello[:number % 40])
                stopping.wait(0.2)
            rounds[0] += 1

    def test_replication_goes_on_and_a_restarted_peer_connects(self) -> None:
        """Case 19."""
        _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
        limited = Path(self.enterContext(tempfile.TemporaryDirectory()), "quorumd")
        limited.write_text(f'#!/bin/sh\nulimit -n 400\nexec "{QUORUMD}" "$@"\n')
        limited.chmod(0o700)
        with running(3, "--tls-mode=peers", quorumd=str(limited)) as cluster:
            held = self.enterContext(contextlib.ExitStack())
            cluster.create_topic("t")
            leader, epoch = cluster.leader("t", 0)
            first, second = (node for node in cluster.addresses if node != leader)
            load = Load(cluster.channel(leader), "t")
            load.await_progress()

            stopping, rounds = threading.Event(), [0]
            flood = threading.Thread(target=self.flood,
                                     args=(cluster.addresses[leader], stopping, rounds))
            flood.start()
            try:
                while rounds[0] < 2 and flood.is_alive():
                    load.await_progress()
            finally:
                stopping.set()
                flood.join()
            self.assertGreaterEqual(rounds[0], 2)
            self.assertGreater(cluster.metrics(leader)[DROPPED], 0)

            # The peer's own file descriptors must not be free for it when it returns.
            self.assertEqual(cluster.terminate(first), 0)
            wait_until("the flood is over", lambda: outcome(cluster.channel(leader)) == "OK")

            def is_full() -> bool:
                """Adds a connection that stays. Plaintext need not wait for its turn."""
                connection = held.enter_context(connect(cluster.addresses[leader]))
                with contextlib.suppress(ConnectionError):
                    connection.sendall(HTTP2_PREFACE)
                    return not connection.recv(1)
                return True

            wait_until("the client port is full", is_full, pause=0)
            self.assertEqual(outcome(cluster.peer_channel(leader)), "OK")
            cluster.start_node(first)
            cluster.await_ready(first)
            # From now on, each append needs the restarted peer.
            cluster.kill(second)
            load.check()
            held.close()
            self.assertEqual(cluster.leader("t", 0), (leader, epoch))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as stubs:
        generated_stubs.make(stubs)
        case_report.main()
