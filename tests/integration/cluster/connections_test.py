"""Shows the effect of the options that the programs give gRPC, which ignores unknown ones.

usage: connections_test.py QUORUMD QUORUMCTL
"""

import collections
import select
import socket
import struct
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

import case_report
import generated_stubs
import grpc
from local_cluster import WAIT_SECONDS, LocalCluster, wait_until
from proxied_cluster import ProxiedCluster
from quorumctl_case import QUORUMCTL, QUORUMD, QuorumctlCase
from tcp_proxy import Proxy, SlowLink

# Keepalive ends a dead connection within 40 s. With gRPC's default ping timeout it takes over 60 s.
KEEPALIVE_SECONDS_MAX = 55
LARGE_RECORDS = 2
SETTINGS, PING, ACK = 4, 6, 1
MAX_CONCURRENT_STREAMS, INITIAL_WINDOW_SIZE = 3, 4


def frame(kind, flags=0, payload=b""):
    """A frame of HTTP/2 that concerns the whole connection."""
    return len(payload).to_bytes(3) + bytes([kind, flags, 0, 0, 0, 0]) + payload


PING_HEADER, PING_ACK_HEADER = (frame(PING, flags, bytes(8))[:9] for flags in (0, ACK))


def frames_from(address):
    """Completes the HTTP/2 handshake, and then answers nothing. Yields each kind and payload."""
    host, port = address.split(":")
    with socket.create_connection((host, int(port)), KEEPALIVE_SECONDS_MAX) as connection:
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS))
        stream = connection.makefile("rb")
        while header := stream.read(9):
            if header[3:5] == bytes([SETTINGS, 0]):
                connection.sendall(frame(SETTINGS, ACK))
            yield header[3], stream.read(int.from_bytes(header[:3]))


class NodeCase(QuorumctlCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.node = cls.enterClassContext(LocalCluster(QUORUMD, str(cls.folder), 1))
        cls.node.start()
        cls.address = cls.environment["QUORUM_BOOTSTRAP"] = cls.node.addresses[1]

    @classmethod
    def subfolder(cls, name):
        (cls.folder / name).mkdir()
        return str(cls.folder / name)


class SlowCluster(ProxiedCluster):
    def _proxy_of(self, node):
        return SlowLink(lambda _: self.addresses[node])


class KeepaliveTest(NodeCase):
    """The kernel of a proxy or of a frozen process acknowledges all packets, so only pings help.

    The scenarios mostly wait, so they all start at once. Each case reports one of them.
    """

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        pool = cls.enterClassContext(ThreadPoolExecutor(5))
        cls.peers = pool.submit(cls.mute_the_peers)
        cls.frozen_client = pool.submit(cls.ignore_pings)
        cls.frozen_node = pool.submit(cls.mute_a_tail)
        cls.slow_link = pool.submit(cls.read_slowly)
        cls.slow_relay = pool.submit(cls.relay_slowly)

    @classmethod
    def mute_the_peers(cls):
        pings_in_a_row = collections.Counter()

        def count_pings(port, data):
            if data.startswith(PING_HEADER) and len(data) == len(PING_HEADER) + 8:
                pings_in_a_row[port] += 1
            elif not data.startswith(PING_ACK_HEADER):
                pings_in_a_row[port] = 0

        with ProxiedCluster(QUORUMD, cls.subfolder("peers")) as cluster:
            for proxy in cluster.proxies.values():
                proxy.watch = count_pings
            cluster.start()
            cluster.create_topic("t")
            append = f"append t:0 x --direct --bootstrap={cluster.addresses[1]} --timeout=5s"
            # By default a client stops after two such pings, and a server hangs up at the fourth.
            wait_until("an idle connection carries five pings",
                       lambda: 5 in list(pings_in_a_row.values()), pause=0.5)
            for proxy in cluster.proxies.values():
                proxy.mute()
            wait_until("the next commit", lambda: cls.ctl(append, None).returncode == 0,
                       KEEPALIVE_SECONDS_MAX - 5, pause=0.5)

    @classmethod
    def ignore_pings(cls):
        """Returns the seconds from the node's first ping until it hangs up."""
        pings = [time.monotonic() for kind, _ in frames_from(cls.address) if kind == PING]
        return time.monotonic() - pings[0]

    @classmethod
    def mute_a_tail(cls):
        """The client has one address, so no other node can show that this one is silent."""
        balancer = Proxy(lambda _: cls.address)
        cls.ctl("append --create followed:0 before")
        tail = cls.spawn(
            f"tail followed:0 -o raw --timeout=3m --direct --bootstrap={balancer.address}")
        assert tail.stdout.readline() == "before\n"
        balancer.mute()
        cls.ctl("append followed:0 after")
        assert select.select([tail.stdout], [], [], KEEPALIVE_SECONDS_MAX)[0], "the tail hangs"
        return tail.stdout.readline() or tail.stderr.read()

    @classmethod
    def read_slowly(cls):
        """The acknowledgement of a ping queues behind the records. Returns how many arrive."""
        link = Proxy(lambda _: cls.address)
        link.bytes_per_second = 1e6 / 8
        for _ in range(LARGE_RECORDS):
            cls.ctl("append --create large:0", stdin="x" * 900_000)
        tail = f"tail large:0 --until-end -o raw --direct --bootstrap={link.address}"
        return cls.ctl(tail).stdout.count("\n")

    @classmethod
    def relay_slowly(cls):
        """The same between two nodes, for a stub that never resumes."""
        from quorum.v1 import log_pb2, log_pb2_grpc

        with SlowCluster(QUORUMD, cls.subfolder("relay")) as cluster:
            cluster.start()
            cluster.create_topic("large", replicas=1)
            leader, _ = cluster.leader("large", 0)
            for _ in range(LARGE_RECORDS):
                cls.ctl(f"append large:0 --direct --bootstrap={cluster.addresses[leader]}",
                        stdin="x" * 1_000_000)
            cluster.proxies[leader].bytes_per_second = 1e6 / 8
            request = log_pb2.TailRequest(topic="large", partition=0, earliest=True,
                                          max_records=LARGE_RECORDS)
            with cluster.channel(leader % 3 + 1) as channel:
                messages = log_pb2_grpc.LogServiceStub(channel).Tail(request, timeout=WAIT_SECONDS)
                return sum(len(message.records.batches) for message in messages)

    def test_nodes_ping_idle_peer_connections_and_replace_dead_ones(self):
        self.peers.result()

    def test_a_node_hangs_up_on_a_frozen_client(self):
        self.assertLess(self.frozen_client.result(), KEEPALIVE_SECONDS_MAX)

    def test_a_tail_leaves_a_frozen_node(self):
        self.assertEqual(self.frozen_node.result(), "after\n")

    def test_a_tail_on_a_slow_link_is_not_taken_for_dead(self):
        self.assertEqual(self.slow_link.result(), LARGE_RECORDS)

    def test_a_relayed_tail_on_a_slow_link_is_not_taken_for_dead(self):
        self.assertEqual(self.slow_relay.result(), LARGE_RECORDS)


class LimitsTest(NodeCase):
    def status_of(self, request, metadata=()):
        with self.node.channel(1) as channel:
            try:
                channel.unary_unary("/quorum.v1.AdminService/DescribeCluster")(
                    request, metadata=metadata, timeout=WAIT_SECONDS)
            except grpc.RpcError as error:
                return error.code()
        return grpc.StatusCode.OK

    def test_the_node_announces_its_stream_limit_and_window(self):
        payload = next(payload for kind, payload in frames_from(self.address) if kind == SETTINGS)
        settings = dict(struct.iter_unpack("!HI", payload))
        self.assertEqual(settings[MAX_CONCURRENT_STREAMS], 10_000)
        self.assertEqual(settings[INITIAL_WINDOW_SIZE], 16 << 10)

    def test_headers_may_have_16_kib(self):
        # By default, gRPC refuses nine in ten calls with 15 KiB.
        for kib, expected in (15, grpc.StatusCode.OK), (17, grpc.StatusCode.RESOURCE_EXHAUSTED):
            codes = {self.status_of(b"", [("padding", "x" * (kib << 10))]) for _ in range(5)}
            self.assertEqual(codes, {expected})

    def test_a_request_may_have_16_mib(self):
        # The node can only call a request malformed if gRPC has let it in.
        self.assertEqual(self.status_of(bytes(16 << 20)), grpc.StatusCode.INVALID_ARGUMENT)
        self.assertEqual(self.status_of(bytes((16 << 20) + 1)), grpc.StatusCode.RESOURCE_EXHAUSTED)


class DialTest(QuorumctlCase):
    def test_a_stuck_handshake_is_given_up_and_no_http_proxy_is_used(self):
        # Node 1 and quorumctl dial a listener that never answers. gRPC would wait 20 s each time.
        http_proxy = Proxy(lambda _: None)
        variables = {"grpc_proxy": f"http://{http_proxy.address}", "no_grpc_proxy": ""}
        cluster = self.enterContext(ProxiedCluster(QUORUMD, str(self.folder)))
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        for_node = cluster.proxies[2]
        for_node.choose = lambda _: f"127.0.0.1:{silent.getsockname()[1]}"
        for_client = Proxy(for_node.choose)
        cluster.variables[1] = variables
        cluster.start_node(1)
        client = self.enterContext(subprocess.Popen(
            [QUORUMCTL, "topic", "list", f"--bootstrap={for_client.address}", "--timeout=5m"],
            env=self.environment | variables, stderr=subprocess.DEVNULL))
        self.addCleanup(client.kill)
        wait_until("both dial again and again",
                   lambda: len(for_client.connections) > 3 and len(for_node.connections) > 8, 50)
        self.assertEqual(http_proxy.connections, [])


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as stubs:
        generated_stubs.make(stubs)
        case_report.main()
