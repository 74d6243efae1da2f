"""A LogService whose answers are those of the test, for cases that no cluster can bring about on
request.

    with scripted_log.serve(Append=lambda request, context: ...) as address:

`generated_stubs.make` must have run before.
"""

import concurrent.futures
import contextlib
import subprocess

import grpc

from local_cluster import WAIT_SECONDS


@contextlib.contextmanager
def serve(**methods):
    from quorum.v1 import log_pb2_grpc

    service = log_pb2_grpc.LogServiceServicer()
    vars(service).update(methods)
    server = grpc.server(concurrent.futures.ThreadPoolExecutor(4))
    log_pb2_grpc.add_LogServiceServicer_to_server(service, server)
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    try:
        yield f"127.0.0.1:{port}"
    finally:
        server.stop(None)


def make_producer(_request, _context):
    """Answers InitProducer."""
    from quorum.v1 import log_pb2

    return log_pb2.InitProducerResponse(producer_id=1, producer_epoch=0)


def check_reset(case, words):
    """Runs a controller of client/examples. The log has lost its first records, and so the
    controller must end with an error: it cannot know all decisions of its predecessors. Its first
    stream breaks, and the second one must name the topic id and the epoch of the first."""
    from quorum.v1 import log_pb2, record_pb2

    def append(_request, _context):
        return log_pb2.AppendResponse(base_offset=9)

    named = []

    def tail(request, context):
        named.append((request.topic_id, request.last_epoch))
        yield log_pb2.TailResponse(progress={"topic_id": 17, "next_offset": 0}, last_epoch=5)
        if len(named) == 1:
            context.abort(grpc.StatusCode.UNAVAILABLE, "the node stops")
        answer = log_pb2.TailResponse()
        answer.reset.start_offset = 9
        yield answer
        record = record_pb2.Record(key=b"controller", value=b"")
        batch = record_pb2.RecordBatch(base_offset=9, record_count=1, records=[record])
        answer = log_pb2.TailResponse()
        answer.records.batches.append(batch)
        answer.records.next_offset = 10
        yield answer

    with serve(InitProducer=make_producer, Append=append, Tail=tail) as address:
        done = subprocess.run(
            [*words, address, "orders", "3"], check=False, stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=WAIT_SECONDS,
        )
    case.assertNotEqual(done.returncode, 0, done.stdout)
    case.assertIn("the log no longer has offset 0", done.stdout.decode())
    case.assertEqual(named[-1], (17, 5))


def refuse(context, code, reason):
    from google.rpc import error_details_pb2, status_pb2

    status = status_pb2.Status(code=code.value[0], message=reason)
    status.details.add().Pack(error_details_pb2.RetryInfo())
    status.details.add().Pack(error_details_pb2.ErrorInfo(domain="quorum.v1", reason=reason))
    context.set_trailing_metadata([("grpc-status-details-bin", status.SerializeToString())])
    context.abort(code, status.message)


def check_lost(case, words):
    """Runs a controller of client/examples. It reads a record and passes that of an election. After
    RECORDS_LOST it must ask again behind its record, and end if that is lost too."""
    from quorum.v1 import log_pb2

    named = []

    def append(_request, _context):
        return log_pb2.AppendResponse(base_offset=9)

    def tail(request, context):
        named.append((request.offset, request.last_epoch))
        if len(named) > 1:
            refuse(context, grpc.StatusCode.DATA_LOSS, "RECORDS_LOST")
        batch = {"base_offset": 1, "leader_epoch": 4, "records": [{"key": b"k", "value": b"v"}]}
        yield log_pb2.TailResponse(progress={"topic_id": 17, "next_offset": 0})
        yield log_pb2.TailResponse(records={"batches": [batch], "next_offset": 3}, last_epoch=5)
        context.abort(grpc.StatusCode.UNAVAILABLE, "the node stops")

    with serve(InitProducer=make_producer, Append=append, Tail=tail) as address:
        done = subprocess.run(
            [*words, address, "orders", "3"], check=False, stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=WAIT_SECONDS,
        )
    case.assertNotEqual(done.returncode, 0, done.stdout)
    case.assertIn("RECORDS_LOST", done.stdout.decode())
    case.assertEqual(named[1:], [(3, 5), (2, 4)])


def check_exhausted(case, words):
    """Runs a controller of client/examples. Its first append meets a full disk and its first Tail
    is throttled, so both must be repeated. The second Tail brings a message above gRPC's limit,
    which has the same code, and must end the program. Its first InitProducer reaches a node that
    stops, and must be repeated too."""
    from quorum.v1 import log_pb2

    reasons = []

    def refuse_once(context, reason):
        reasons.append(reason)
        if reasons.count(reason) == 1:
            refuse(context, grpc.StatusCode.RESOURCE_EXHAUSTED, reason)

    def init(request, context):
        if not reasons:
            reasons.append("CANCELLED")
            context.abort(grpc.StatusCode.CANCELLED, "CANCELLED")
        return make_producer(request, context)

    def append(_request, context):
        refuse_once(context, "STORAGE_FULL")
        return log_pb2.AppendResponse(base_offset=9)

    def tail(_request, context):
        refuse_once(context, "THROTTLED")
        yield log_pb2.TailResponse(snapshot_piece={"data": bytes(5 << 20)})

    with serve(InitProducer=init, Append=append, Tail=tail) as address:
        done = subprocess.run(
            [*words, address, "orders", "3"], check=False, stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=WAIT_SECONDS,
        )
    case.assertNotEqual(done.returncode, 0, done.stdout)
    case.assertIn("4194304", done.stdout.decode())
    # On a busy machine, an append may also time out.
    case.assertRegex(" ".join(reasons), r"^CANCELLED( STORAGE_FULL){2,} THROTTLED THROTTLED$")
