"""The parts that the tests of TLS share: faulty directories, raw connections and a steady load.

`generated_stubs.make` must have run before.
"""

import os
import shutil
import socket
import ssl
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import grpc
from local_cluster import WAIT_SECONDS, wait_until
from secure_cluster import BOTH_USAGES, DAY, HOSTS, Authority, SecureCluster, node_uri, openssl

FILES = ("tls.crt", "tls.key", "ca.crt")
# For a cluster that must not elect, however slow the machine is.
PATIENT = ["--fetch-timeout-ms=20000", "--request-timeout-ms=20000", "--leader-return-after-ms=0"]
HTTP2_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes([0, 0, 0, 4, 0, 0, 0, 0, 0])

# The content of each file by its name. None stands for a missing file.
Files = dict[str, bytes | None]


def read_files(directory: str) -> Files:
    return {name: Path(directory, name).read_bytes() for name in FILES}


def write_files(directory: str, files: Files) -> None:
    """Overwrites the files one after the other, as cp does."""
    os.makedirs(directory, exist_ok=True)
    for name, content in files.items():
        path = Path(directory, name)
        if content is None:
            path.unlink(missing_ok=True)
        else:
            path.touch(0o600)
            path.write_bytes(content)


def copy_files(source: str, directory: str) -> None:
    write_files(directory, read_files(source))


def faulty_directories(authority: Authority, node: int) -> Iterator[tuple[Files, str]]:
    """Yields the files of the node with one fault, and a part of the message about that fault."""

    def issue(uri: str = node_uri(node), usages: str = BOTH_USAGES,
              valid: tuple[float, float] = (-DAY, DAY)) -> Files:
        return read_files(authority.issue("faulty", [f"URI:{uri}", *HOSTS], usages, valid))

    good = issue()
    certificate, key = good["tls.crt"] or b"", good["tls.key"] or b""
    stranger = Authority(os.path.join(authority.folder, f"stranger{node}"))
    for name in FILES:
        yield {**good, name: None}, f"{name} is missing"
        yield {**good, name: b""}, f"{name} is empty"
        yield {**good, name: (good[name] or b"")[:-60]}, f"{name} is cut off"
    yield {**good, "tls.crt": certificate + b"-----BEGIN CERT"}, "tls.crt is cut off"
    yield {**good, "tls.crt": certificate + b"\n" * 2**20}, "tls.crt is larger than 1 MiB"
    yield {**good, "tls.crt": key}, "tls.crt holds no certificate"
    encrypted = openssl("pkey", "-aes128", "-passout", "pass:secret", stdin=key)
    yield {**good, "tls.key": encrypted}, "tls.key is encrypted"
    yield {**good, "tls.key": issue()["tls.key"]}, "tls.key is not the key of"
    yield issue(valid=(-2 * DAY, -DAY)), "tls.crt has expired at"
    yield issue(valid=(DAY, 2 * DAY)), "tls.crt is not valid before"
    yield {**good, "ca.crt": stranger.root}, "tls.crt fails against ca.crt"
    yield issue(usages="serverAuth"), "tls.crt lacks the usage clientAuth"
    yield issue(usages="clientAuth"), "tls.crt lacks the usage serverAuth"
    yield issue(uri=node_uri(node + 1)), f"for node {node}, which needs {node_uri(node)}"
    shutil.rmtree(stranger.folder)


def log_of(cluster: SecureCluster, node: int) -> str:
    return Path(cluster.log(node)).read_text(errors="replace")


def await_log(cluster: SecureCluster, node: int, text: str, since: int = 0) -> None:
    """`since` is the length that the log had before."""
    wait_until(f"node {node} logs {text!r}", lambda: text in log_of(cluster, node)[since:])


def outcome(channel: grpc.Channel, method: str = "AdminService/DescribeCluster",
            request: bytes = b"") -> str:
    """Makes one call, closes the channel, and returns the name of the status code."""
    with channel:
        try:
            channel.unary_unary(f"/quorum.v1.{method}")(request, timeout=WAIT_SECONDS)
        except grpc.RpcError as error:
            return str(error.code().name)
    return "OK"


def connect(address: str) -> socket.socket:
    host, port = address.split(":")
    connection = socket.create_connection((host, int(port)), WAIT_SECONDS)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


def read_to_end(connection: socket.socket) -> bytes:
    """Returns all that the node sends before it closes the connection."""
    received = b""
    with connection:
        try:
            while piece := connection.recv(65536):
                received += piece
        except ConnectionResetError:
            pass
    return received


def client_context(tls_dir: str = "") -> ssl.SSLContext:
    """For connections that test the node, and so need not verify it."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_alpn_protocols(["h2"])
    if tls_dir:
        context.load_cert_chain(f"{tls_dir}/tls.crt", f"{tls_dir}/tls.key")
    return context


def client_hello() -> bytes:
    sent = ssl.MemoryBIO()
    try:
        client_context().wrap_bio(ssl.MemoryBIO(), sent).do_handshake()
    except ssl.SSLWantReadError:
        pass
    return sent.read()


def read_values(channel: grpc.Channel, topic: str, **fields: int) -> list[bytes]:
    """Returns the values of partition 0."""
    from quorum.v1 import log_pb2, log_pb2_grpc

    request = log_pb2.TailRequest(topic=topic, partition=0, earliest=True,
                                  until_high_watermark=True, **fields)
    return [record.value
            for message in log_pb2_grpc.LogServiceStub(channel).Tail(request, timeout=WAIT_SECONDS)
            for batch in message.records.batches for record in batch.records]


def append(channel: grpc.Channel, topic: str, value: bytes) -> int:
    """Appends to partition 0 without a retry, and returns the offset."""
    from quorum.v1 import log_pb2, log_pb2_grpc

    request = log_pb2.AppendRequest(topic=topic, partition=0, records=[{"value": value}])
    stub = log_pb2_grpc.LogServiceStub(channel)
    return int(stub.Append(request, timeout=WAIT_SECONDS).base_offset)


class Load:
    """Appends numbers to an empty topic, and follows it. No call is repeated, and none may fail."""

    # Each Tail ends after so many records, so that the next one may use a newer connection.
    TAIL_RECORDS = 10

    def __init__(self, channel: grpc.Channel, topic: str) -> None:
        self._channel, self._topic = channel, topic
        self._written = 0
        self._tailed: list[int] = []
        self._errors: list[grpc.RpcError] = []
        self._stopping = threading.Event()
        self._writer = self._run(self._write)
        self._run(self._follow)

    def _run(self, work: Callable[[], None]) -> threading.Thread:
        def guarded() -> None:
            try:
                work()
            except grpc.RpcError as error:
                self._errors.append(error)

        thread = threading.Thread(target=guarded, daemon=True)
        thread.start()
        return thread

    def _write(self) -> None:
        while not self._stopping.wait(0.02):
            append(self._channel, self._topic, b"%d" % self._written)
            self._written += 1

    def _follow(self) -> None:
        from quorum.v1 import log_pb2, log_pb2_grpc

        stub = log_pb2_grpc.LogServiceStub(self._channel)
        request = log_pb2.TailRequest(topic=self._topic, partition=0, earliest=True,
                                      max_records=self.TAIL_RECORDS)
        while not self._stopping.is_set() or len(self._tailed) < self._written:
            for message in stub.Tail(request):
                for batch in message.records.batches:
                    self._tailed += [int(record.value) for record in batch.records]
                    request.offset = message.records.next_offset

    def _await_tailed(self, count: int) -> None:
        wait_until(f"{count} records are tailed",
                   lambda: self._errors or len(self._tailed) >= count)
        assert not self._errors, self._errors

    def await_progress(self) -> None:
        self._await_tailed(self._written + 2)

    def check(self) -> None:
        """Ends the load."""
        self.await_progress()
        self._stopping.set()
        self._writer.join()
        self._await_tailed(self._written)
        assert self._tailed == list(range(self._written)), self._tailed
        self._channel.close()
