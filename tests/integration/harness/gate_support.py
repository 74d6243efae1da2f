"""Calls any method by its name, and reads errors and audit lines, for the tests of ACLs.

Importing this module generates the stubs.
"""

import hashlib
import importlib
import json
import os
import secrets
import tempfile
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

import generated_stubs
import grpc
from local_cluster import WAIT_SECONDS, wait_until
from secure_cluster import SecureCluster, base64url

SCRATCH = tempfile.TemporaryDirectory()
generated_stubs.make(os.path.join(SCRATCH.name, "stubs"))

import health_pb2  # noqa: E402
from google.rpc import error_details_pb2, status_pb2  # noqa: E402
from quorum.v1 import key_pb2  # noqa: E402

SCHEMAS = [health_pb2] + [
    importlib.import_module(f"quorum.v1.{path.stem}_pb2")
    for path in sorted(Path(generated_stubs.ROOT).glob("proto/quorum/v1/*.proto"))
]
# The path and the types of the request and the response, by the short name of the method. Those of
# KeyService begin with "Key.", because other services have a Get and a Watch too.
METHODS = {
    ("Key." if module is key_pb2 else "") + method.name: (
        f"/{service.full_name}/{method.name}", getattr(module, method.input_type.name),
        getattr(module, method.output_type.name))
    for module in SCHEMAS
    for service in module.DESCRIPTOR.services_by_name.values()
    for method in service.methods
}
DENIED = ("UNAUTHENTICATED", "ACCESS_DENIED")
Headers = Sequence[tuple[str, str]]


def new_folder() -> str:
    return tempfile.mkdtemp(dir=SCRATCH.name)


def new_token(name: str) -> tuple[str, dict[str, Any]]:
    """Returns a static token, and its entry for AlterAccess."""
    token = "qrm_" + base64url(secrets.token_bytes(32))
    return token, {"name": name, "sha256": hashlib.sha256(token.encode()).digest()}


def grant(principal: str, role: str, topic: str = "") -> dict[str, str]:
    return {"principal": principal, "role": f"ACCESS_ROLE_{role.upper()}", "topic": topic}


def record(topic: str, value: bytes = b"x", **fields: Any) -> dict[str, Any]:
    """The fields of an Append to partition 0."""
    return {"topic": topic, "partition": 0, "records": [{"value": value}], **fields}


def batch(*topics: str) -> dict[str, Any]:
    """The fields of an AppendBatch with one record for partition 0 of each topic."""
    entry = {"partition": 0, "records": [{"value": b"x"}]}
    return {"topics": [{"topic": topic, "partitions": [entry]} for topic in topics]}


def commit(producer_id: int, counter: int = 0, **txn: Any) -> dict[str, Any]:
    """The fields of a Commit."""
    return {"txn": txn,
            "producer": {"producer_id": producer_id, "producer_epoch": counter, "base_sequence": 0}}


def new_commit(channel: grpc.Channel, topic: str, **txn: Any) -> dict[str, Any]:
    """The fields of the first Commit of a new producer."""
    topic_id = must(channel, "DescribeTopic", name=topic).topic.topic_id
    return commit(must(channel, "InitProducer").producer_id, topic=topic, topic_id=topic_id, **txn)


class Outcome:
    """`reason` is "OK", the reason of the error, or else the name of its code."""

    def __init__(self, status: Any = None, response: Any = None) -> None:
        self.response = response
        self.code, self.reason, self.message = "OK", "OK", ""
        self.metadata: dict[str, str] = {}
        self.retry_seconds = 0.0
        self.bad_fields: list[str] = []
        # The KeyEntry in the details of CONDITION_FAILED.
        self.entry: Any = None
        if isinstance(status, grpc.RpcError):
            trailers = dict(status.trailing_metadata() or ())
            self.code = self.reason = status.code().name
            self.message = status.details()
            status = status_pb2.Status.FromString(trailers.get("grpc-status-details-bin", b""))
        elif status is not None and status.code != 0:
            self.reason, self.message = f"code {status.code}", status.message
        for detail in status.details if status is not None else ():
            info, retry = error_details_pb2.ErrorInfo(), error_details_pb2.RetryInfo()
            if detail.Unpack(info):
                self.reason, self.metadata = info.reason, dict(info.metadata)
            elif detail.Unpack(retry):
                self.retry_seconds = retry.retry_delay.ToNanoseconds() / 1e9
            elif detail.Unpack(bad := error_details_pb2.BadRequest()):
                self.bad_fields = [violation.field for violation in bad.field_violations]
            elif detail.Unpack(entry := key_pb2.KeyEntry()):
                self.entry = entry

    def __repr__(self) -> str:
        return f"{self.reason}: {self.message} {self.metadata}"


def open_stream(channel: grpc.Channel, method: str, requests: Iterable[dict[str, Any]],
                headers: Headers = ()) -> Any:
    """On the wire, every kind of method is a stream in both directions."""
    path, request, response = METHODS[method]
    stub = channel.stream_stream(path, request.SerializeToString, response.FromString)
    return stub((request(**fields) for fields in requests), timeout=WAIT_SECONDS,
                metadata=tuple(headers))


def first_of(stream: Any) -> Outcome:
    """Returns the first response or the error. A stream that has no end is cancelled."""
    try:
        response = next(stream, None)
    except grpc.RpcError as error:
        return Outcome(error)
    stream.cancel()
    return Outcome(response=response)


def end_of(stream: Any) -> Outcome:
    """Returns the last response or the error."""
    try:
        return Outcome(response=[None, *stream][-1])
    except grpc.RpcError as error:
        return Outcome(error)


def call(channel: grpc.Channel, method: str, headers: Headers = (), **fields: Any) -> Outcome:
    stream = open_stream(channel, method, [fields], headers)
    is_endless = method in ("Tail", "Watch", "WatchOwners", "Key.Watch")
    return first_of(stream) if is_endless else end_of(stream)


def must(channel: grpc.Channel, method: str, **fields: Any) -> Any:
    """Returns the response of a call that must succeed."""
    outcome = call(channel, method, **fields)
    if outcome.reason != "OK":
        raise AssertionError(f"{method}: {outcome}")
    return outcome.response


def alter_access(cluster: SecureCluster, nodes: Iterable[int] = (), **change: Any) -> None:
    """Makes the change through the first of the nodes, and waits until all of them show it."""
    nodes = list(nodes or cluster.processes)
    with cluster.channel(nodes[0]) as channel:
        position = must(channel, "AlterAccess", **change).catalog_position
    for node in nodes:
        with cluster.channel(node) as channel:
            wait_until(f"node {node} shows the change", lambda channel=channel: must(
                channel, "DescribeCaller").catalog_position >= position)


def audit_lines(cluster: SecureCluster, **wanted: Any) -> list[dict[str, Any]]:
    """The audit lines of all nodes that have these members."""
    texts = [Path(cluster.log(node)).read_text(encoding="utf-8") for node in cluster.addresses]
    lines = [json.loads(line.split("] AUDIT ", 1)[1])
             for text in texts for line in text.split("\n")[:-1] if "] AUDIT " in line]
    return [line for line in lines if wanted.items() <= line.items()]


def ports_of(pid: int) -> set[int]:
    """The local TCP ports of a process."""
    sockets = set()
    for link in Path(f"/proc/{pid}/fd").iterdir():
        with suppress(OSError):
            sockets.add(os.readlink(link))
    tables = Path("/proc/net").glob("tcp*")
    rows = [line.split() for table in tables for line in table.read_text().splitlines()[1:]]
    return {int(row[1].split(":")[1], 16) for row in rows if f"socket:[{row[9]}]" in sockets}
