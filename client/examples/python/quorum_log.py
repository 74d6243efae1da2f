"""Functions that a program needs in addition to the generated stubs.

connect makes a channel to all nodes, retry repeats a call until it is answered, and follow reads a
log without end. Copy this file into your program, and change it as you like.
"""

import os
import pathlib
import time

import grpc
from google.rpc import error_details_pb2, status_pb2
from quorum.v1 import log_pb2, log_pb2_grpc

SERVICE_CONFIG = pathlib.Path(__file__).resolve().parents[2] / "service_config.json"
PASSING = {grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED}


def reason(error: grpc.RpcError) -> str:
    """Returns why a node refused a call, such as "THROTTLED", or "" for any other error."""
    details = dict(error.trailing_metadata() or ()).get("grpc-status-details-bin", b"")
    for detail in status_pb2.Status.FromString(details).details:
        info = error_details_pb2.ErrorInfo()
        if detail.Unpack(info) and info.domain == "quorum.v1":
            return info.reason
    return ""


def passing(error: grpc.RpcError) -> bool:
    """Whether the same call may succeed a moment later. Every other error is final."""
    if error.code() == grpc.StatusCode.RESOURCE_EXHAUSTED:
        # A message that is too large has this code too, and stays too large.
        return reason(error) in ("THROTTLED", "STORAGE_FULL")
    if error.code() == grpc.StatusCode.CANCELLED:
        # gRPC cancels a call that reaches a node in the last moment of its stop.
        return error.details() not in ("Channel closed!", "Locally cancelled by application!")
    return error.code() in PASSING


def credentials(folder: pathlib.Path, token_file: str | None) -> grpc.ChannelCredentials:
    """The folder has ca.crt, and for a client with a certificate also tls.key and tls.crt."""
    own = ["tls.key", "tls.crt"] if (folder / "tls.crt").exists() else []
    tls = grpc.ssl_channel_credentials(*((folder / name).read_bytes() for name in ["ca.crt", *own]))
    if not token_file:
        return tls

    def add_token(_context, give):
        # The file is read for each call, because Kubernetes replaces a token before it expires.
        give([("authorization", "Bearer " + pathlib.Path(token_file).read_text().strip())], None)

    # On the channel, the token also goes with gRPC's own health checks.
    return grpc.composite_channel_credentials(tls, grpc.metadata_call_credentials(add_token))


def connect(nodes):
    """Returns a stub for all nodes. Their addresses are numeric: "HOST:PORT,HOST:PORT".
    QUORUM_TLS_DIR, QUORUM_TLS_SERVER_NAME and QUORUM_TOKEN_FILE reach a secured cluster."""
    options = [
        ("grpc.service_config", SERVICE_CONFIG.read_text()),
        # If a node hangs, calls to it fail after 15 seconds, so that they can go to another node.
        ("grpc.keepalive_time_ms", 10_000),
        ("grpc.keepalive_timeout_ms", 5_000),
        # By default, gRPC tries an address that was dead for long only every two minutes.
        ("grpc.max_reconnect_backoff_ms", 1_000),
    ]
    folder, token_file = os.getenv("QUORUM_TLS_DIR"), os.getenv("QUORUM_TOKEN_FILE")
    if folder:
        # gRPC checks one name for all addresses of a channel.
        name = os.getenv("QUORUM_TLS_SERVER_NAME") or "quorum"
        options.append(("grpc.ssl_target_name_override", name))
        secured = credentials(pathlib.Path(folder), token_file)
        return log_pb2_grpc.LogServiceStub(grpc.secure_channel("ipv4:" + nodes, secured, options))
    if token_file:
        raise ValueError("a token must not travel without TLS; set QUORUM_TLS_DIR")
    return log_pb2_grpc.LogServiceStub(grpc.insecure_channel("ipv4:" + nodes, options))


def retry(call, request):
    """Sends a request until it is answered or fails for good. The request must be one that may
    arrive twice: a read, InitProducer, or an append with a ProducerStamp."""
    while True:
        try:
            return call(request)
        except grpc.RpcError as error:
            if not passing(error):
                raise
        time.sleep(0.1)


def next_offset(message):
    """Returns the offset that a message of Tail has reached. Inside a snapshot it is None."""
    for part in (message.records, message.progress, message.snapshot_end):
        if part.HasField("next_offset"):
            return part.next_offset
    return None


def behind(message):
    """Returns the position behind the data in a message of Tail, as fields of a request, or None.
    The next offset can be higher, because the log also holds records of the system."""
    if message.HasField("snapshot_end") or message.reset.HasField("start_offset"):
        end = max(message.snapshot_end.next_offset, message.reset.start_offset)
        return {"offset": end, "last_epoch": message.last_epoch}
    for batch in reversed(message.records.batches):
        if batch.records:
            end = batch.base_offset + batch.records[-1].offset_delta + 1
            return {"offset": end, "last_epoch": batch.leader_epoch}
    return None


def follow(log, topic, partition, offset=0, topic_id=None, last_epoch=None):
    """Yields (offset, record) for each committed record, in order, without a gap or a repeat.
    Continues when a node fails. At the end of the log it waits for new records. Fails with a
    LookupError if the log no longer has the next record, and with TOPIC_REPLACED if the topic is
    restored or created again. Fails with RECORDS_LOST if a recovery from a lost majority gives up
    records that it has yielded."""
    yielded = {"offset": offset, "last_epoch": last_epoch}
    while True:
        request = log_pb2.TailRequest(
            topic=topic, partition=partition, topic_id=topic_id,
            offset=offset, last_epoch=last_epoch,
        )
        try:
            for message in log.Tail(request):
                topic_id = message.progress.topic_id or topic_id
                if message.HasField("reset"):
                    raise LookupError(f"the log no longer has offset {offset}")
                for batch in message.records.batches:
                    for record in batch.records:
                        yield batch.base_offset + record.offset_delta, record
                yielded = behind(message) or yielded
                if (reached := next_offset(message)) is not None:
                    offset, last_epoch = reached, message.last_epoch
        except grpc.RpcError as error:
            if reason(error) == "RECORDS_LOST" and yielded["offset"] < offset:
                # The lost records may all be the system's own, such as those of elections.
                offset, last_epoch = yielded["offset"], yielded["last_epoch"]
            elif not passing(error):
                raise
        time.sleep(0.1)
