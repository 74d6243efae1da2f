"""Tests the way by which calls enter a real node: the memory of one request, the number of clients,
and the window of a connection.

usage: entrance_test.py QUORUMD
"""

import contextlib
import os
import re
import sys
import tempfile
import unittest

import grpc

import case_report
import generated_stubs
from gate_support import SCHEMAS
from local_cluster import WAIT_SECONDS, LocalCluster, wait_until
from tcp_proxy import FarLink

# Importing gate_support has generated the stubs.
from quorum.v1 import log_pb2

QUORUMD = sys.argv[1]
METHODS = {
    f"/{service.full_name}/{method.name}": method
    for schema in SCHEMAS
    for service in schema.DESCRIPTOR.services_by_name.values()
    for method in service.methods
}
REFLECTION = [
    f"/grpc.reflection.{version}.ServerReflection/ServerReflectionInfo"
    for version in ("v1", "v1alpha")
]
APPEND = "/quorum.v1.LogService/Append"
APPEND_BATCH = "/quorum.v1.LogService/AppendBatch"
APPEND_STREAM = "/quorum.v1.LogService/AppendStream"
TAIL_MANY = "/quorum.v1.LogService/TailMany"
# It does not read its message.
DESCRIBE_CALLER = "/quorum.v1.AdminService/DescribeCaller"
MEMORY_MAX = 128 << 20
MESSAGE_BYTES = 16_000_000


def varint(value):
    return bytes([value]) if value < 0x80 else bytes([value & 0x7F | 0x80]) + varint(value >> 7)


def field(number, value):
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def filled(element):
    return element * (MESSAGE_BYTES // len(element))


def long_lists(message):
    """Yields a name and the bytes of a message for each list of the type, at any depth."""
    for member in message.fields:
        if member.is_repeated:
            packed = member.type not in (member.TYPE_MESSAGE, member.TYPE_STRING, member.TYPE_BYTES)
            number = member.number
            wire = field(number, filled(b"\0")) if packed else filled(field(number, b""))
            yield member.name, wire
        if member.message_type is not None:
            for name, inner in long_lists(member.message_type):
                yield f"{member.name}.{name}", field(member.number, inner)


@contextlib.contextmanager
def cluster_of(nodes, *flags):
    with tempfile.TemporaryDirectory() as folder, LocalCluster(QUORUMD, folder, nodes) as cluster:
        cluster.timeouts, cluster.flags = (), flags
        cluster.start()
        yield cluster


def call(channel, path, request):
    """Sends one request to a method of any kind. Returns the code and the first answer."""
    answers = channel.stream_stream(path)(iter([request]), timeout=WAIT_SECONDS)
    try:
        first = next(answers, b"")
        # That stream begins with a progress, before the node has read a request.
        if path == TAIL_MANY:
            list(answers)
        return grpc.StatusCode.OK, first
    except grpc.RpcError as error:
        return error.code(), error.details()
    finally:
        answers.cancel()


def memory(process, name):
    with open(f"/proc/{process.pid}/status", encoding="ascii") as status:
        return int(re.search(name + r":\s*(\d+) kB", status.read()).group(1)) << 10


class RequestTest(unittest.TestCase):
    @contextlib.contextmanager
    def within_budget(self, process, what):
        # Sets the peak of the process back to its present size.
        with open(f"/proc/{process.pid}/clear_refs", "w", encoding="ascii") as references:
            references.write("5")
        before = memory(process, "VmRSS")
        yield
        self.assertLess(memory(process, "VmHWM") - before, MEMORY_MAX, what)

    def test_each_method_has_a_handler_that_refuses_malformed_bytes(self):
        with cluster_of(1) as cluster, cluster.channel(1) as channel:
            for path in [*METHODS, *REFLECTION]:
                code, _ = call(channel, path, b"\xff\xff\xff")
                self.assertEqual(code.name, "OK" if path == DESCRIBE_CALLER else "INVALID_ARGUMENT",
                                 path)

    def test_each_service_has_a_health_status_and_a_schema_by_reflection(self):
        services = {path.split("/")[1].encode() for path in METHODS if path.startswith("/quorum")}
        with cluster_of(1) as cluster, cluster.channel(1) as channel:
            for name in services:
                self.assertEqual(call(channel, "/grpc.health.v1.Health/Check", field(1, name)),
                                 (grpc.StatusCode.OK, field(1, 1)), name)
                for path in REFLECTION:
                    self.assertIn(name, call(channel, path, field(7, b""))[1])
                    self.assertIn(field(1, name.split(b".")[-1]),
                                  call(channel, path, field(4, name))[1])

    def test_no_long_list_of_any_method_exceeds_the_budget(self):
        unknown = [("unknown fields", filled(field(1000, b"")))]
        place = field(1, b"t") + field(2, 0)
        with cluster_of(1, f"--memory-max={MEMORY_MAX}") as cluster, cluster.channel(1) as channel:
            cluster.create_topic("t", 1, 1)
            for path in [*METHODS, *REFLECTION]:
                lists = long_lists(METHODS[path].input_type) if path in METHODS else []
                for name, request in [*lists, *unknown]:
                    with self.within_budget(cluster.processes[1], f"{path}: {name}"):
                        code, _ = call(channel, path, place * (path == APPEND) + request)
                    # The entries of an AppendBatch are refused one by one.
                    if path not in (APPEND_BATCH, APPEND_STREAM, DESCRIBE_CALLER):
                        self.assertEqual(code, grpc.StatusCode.INVALID_ARGUMENT, f"{path}: {name}")

    def test_a_record_with_millions_of_headers_is_refused_within_the_budget(self):
        request = field(1, b"t") + field(2, 0) + field(3, filled(field(3, field(1, b"h"))))
        with cluster_of(1, f"--memory-max={MEMORY_MAX}") as cluster, cluster.channel(1) as channel:
            cluster.create_topic("t", 1, 1)
            with self.within_budget(cluster.processes[1], "headers"):
                self.assertRegex(call(channel, APPEND, request)[1], "^a record takes")

    def test_a_compressed_request_is_served_and_not_decompressed_beyond_the_limit(self):
        value = b"v" * 100_000
        place = field(1, b"t") + field(2, 0)
        with cluster_of(1, f"--memory-max={MEMORY_MAX}") as cluster, cluster.channel(1) as channel:
            cluster.create_topic("t", 1, 1)
            append = channel.unary_unary(APPEND)
            read = channel.unary_unary("/quorum.v1.LogService/Read")
            for kind in (grpc.Compression.Gzip, grpc.Compression.Deflate):
                options = {"compression": kind, "timeout": WAIT_SECONDS}
                answer = append(place + field(3, field(2, value)), **options)
                offset = log_pb2.AppendResponse.FromString(answer).base_offset
                # gRPC compresses only a message that becomes shorter.
                padding = field(1000, bytes(1000))
                self.assertIn(value, read(place + field(3, offset) + padding, **options))
                with self.within_budget(cluster.processes[1], "zeros"):
                    with self.assertRaises(grpc.RpcError) as raised:
                        append(bytes(2 * MEMORY_MAX), **options)
                self.assertEqual(raised.exception.code(), grpc.StatusCode.RESOURCE_EXHAUSTED)

    def test_a_long_name_is_not_copied_into_thousands_of_entries(self):
        entries = b"".join(field(2, field(1, index)) for index in range(5_000))
        request = field(1, field(1, b"n" * 100_000) + entries)
        with cluster_of(1, f"--memory-max={MEMORY_MAX}") as cluster, cluster.channel(1) as channel:
            with self.within_budget(cluster.processes[1], "name"):
                code, _ = call(channel, APPEND_BATCH, request)
            self.assertEqual(code, grpc.StatusCode.INVALID_ARGUMENT)

    def test_a_valid_request_with_two_million_records_is_committed_within_the_budget(self):
        records = field(2, field(2, b"v")) * 100_000
        entries = b"".join(field(2, field(1, index) + records) for index in range(20))
        with cluster_of(2, f"--memory-max={MEMORY_MAX}") as cluster, cluster.channel(1) as channel:
            # Node 1 appends the batches of its own partitions, and forwards the others.
            cluster.create_topic("t", 20, 1)
            with self.within_budget(cluster.processes[1], "node 1"):
                with self.within_budget(cluster.processes[2], "node 2"):
                    code, answer = call(channel, APPEND_BATCH, field(1, field(1, b"t") + entries))
        self.assertEqual(code, grpc.StatusCode.OK, answer)
        outcomes = log_pb2.AppendBatchResponse.FromString(answer).topics[0].partitions
        self.assertEqual([entry.HasField("committed") for entry in outcomes], [True] * 20)
        self.assertEqual({entry.committed.leader_id for entry in outcomes}, {1, 2})


class ClientsTest(unittest.TestCase):
    def test_a_client_is_served_while_ten_thousand_others_watch(self):
        """Each client with our service config holds one Watch. Here the others share a hundred
        connections, so that the test needs no high limit of open files."""
        with open(os.path.join(generated_stubs.ROOT, "client", "service_config.json")) as file:
            options = [("grpc.service_config", file.read()), ("grpc.use_local_subchannel_pool", 1)]
        with cluster_of(1) as cluster, contextlib.ExitStack() as channels:
            cluster.create_topic("t", 1, 1)
            watches = []
            for _ in range(100):
                channel = channels.enter_context(cluster.channel(1))
                start = channel.unary_stream("/grpc.health.v1.Health/Watch")
                added = [start(field(1, b"quorum.v1.LogService")) for _ in range(100)]
                self.assertEqual({next(watch) for watch in added}, {field(1, 1)})
                watches += added
            with grpc.insecure_channel(cluster.target, options) as client:
                append = field(1, b"t") + field(2, 0) + field(3, field(2, b"v"))
                client.unary_unary(APPEND)(append, timeout=5)
            self.assertFalse(any(watch.done() for watch in watches))
            self.assertEqual(cluster.terminate(1), 0)


class WindowTest(unittest.TestCase):
    def test_with_grow_windows_small_appends_do_not_wait_for_round_trips(self):
        request = field(1, b"t") + field(2, 0) + field(3, field(2, bytes(4096)))
        with cluster_of(1, "--grow-windows", f"--memory-max={1 << 30}") as cluster:
            cluster.create_topic("t", 1, 1)
            link = FarLink(lambda _: cluster.addresses[1], round_trip_ms=200)
            with grpc.insecure_channel(link.address) as channel:
                append = channel.unary_unary(APPEND)
                append(request, timeout=WAIT_SECONDS)

                def send_burst():
                    answers = [append.future(request, timeout=WAIT_SECONDS) for _ in range(512)]
                    for answer in answers:
                        answer.result()
                    return link.most_in_flight > 2 * 65536

                wait_until("more than the default window of 64 KiB is in flight", send_burst)


if __name__ == "__main__":
    case_report.main()
