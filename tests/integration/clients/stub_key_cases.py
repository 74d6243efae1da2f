"""Cases for KeyService with the examples in Python, on scripted nodes. polyglot_test.py builds the
programs."""

import collections
import shlex
import subprocess
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

import grpc
from controller_scenario import Program
from generated_stubs import ROOT
from key_example_cases import COMMANDS
from local_cluster import WAIT_SECONDS, wait_until
from stub_helper_cases import hang
from tcp_proxy import Proxy

# The program of `Cases.retry`.
CALLER = """
import concurrent.futures, sys
sys.path.append("client/examples/python")
from quorum.v1 import key_pb2, key_pb2_grpc
from quorum_log import connect, grpc, retry
keys = connect(sys.argv[1], key_pb2_grpc.KeyServiceStub)
def call(method):
    request = getattr(key_pb2, method.replace("Get", "GetKey") + "Request")()
    try:
        retry(getattr(keys, method), request)
    except grpc.RpcError:
        return "failed"
    return "ok"
for step in sys.argv[2:]:
    print(*concurrent.futures.ThreadPoolExecutor().map(call, step.split("+")))
"""


def ok(_request, _context):
    return b""


def silent(_request, context):
    hang(context)


def entry(key, value):
    """A node uses only these fields if the request has `binary`."""
    return {"binary_key": key, "binary_value": value}


class Cases(unittest.TestCase):
    """A subclass builds the programs."""

    def serve(self, watch=silent, **methods):
        from quorum.v1 import key_pb2

        handlers = {name: grpc.unary_unary_rpc_method_handler(one) for name, one in methods.items()}
        handlers["Watch"] = grpc.unary_stream_rpc_method_handler(
            watch, key_pb2.WatchRequest.FromString,
            lambda fields: key_pb2.WatchResponse(**fields).SerializeToString())
        service = grpc.method_handlers_generic_handler("quorum.v1.KeyService", handlers)
        # The node accepts pings, so keepalive never ends a connection.
        server = grpc.server(ThreadPoolExecutor(8), [service],
                             options=[("grpc.http2.max_ping_strikes", 0)])
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        self.addCleanup(server.stop, None)
        return f"127.0.0.1:{port}"

    def one_address(self, first, later):
        turns = iter([first])
        return Proxy(lambda _: next(turns, later)).address

    def words(self):
        return ["env", f"--chdir={ROOT}", *shlex.split(COMMANDS["Python"])]

    def retry(self, address, *steps):
        """Passes each method to `retry`. Those with + between them run at the same time."""
        return subprocess.check_output([*self.words()[:-1], "-Bc", CALLER, address, *steps],
                                       text=True, timeout=WAIT_SECONDS).split()

    def assert_example_prints(self, address, line):
        program = Program([*self.words(), address, "cfg"])
        self.addCleanup(program.close)
        wait_until(f"the line {line}", lambda: line in program.output().splitlines())

    def test_retry_repeats_only_reads(self):
        calls = collections.Counter()

        def fails_once(method):
            def answer(_request, context):
                calls[method] += 1
                if calls[method] == 1:
                    context.abort(grpc.StatusCode.UNAVAILABLE, "the leader is gone")
                return b""

            return answer

        methods = ["Put", "Delete", "Txn", "Get", "List"]
        node = self.serve(**{method: fails_once(method) for method in methods})
        self.assertEqual(self.retry(node, *methods), ["failed"] * 3 + ["ok"] * 2)
        self.assertEqual([calls[method] for method in methods[:3]], [1, 1, 1])

    def test_a_timeout_opens_a_new_connection_and_spares_the_calls_of_the_old_one(self):
        moved = threading.Event()
        first = self.serve(Txn=ok, Get=silent, Put=lambda *_: moved.wait(WAIT_SECONDS) and b"")
        later = self.serve(Get=lambda *_: moved.set() or b"", Put=ok)
        self.assertEqual(self.retry(self.one_address(first, later), "Txn", "Put+Get"), ["ok"] * 3)

    def test_a_handshake_may_take_longer_than_an_attempt(self):
        node = self.serve(Get=ok)
        tunnel = Proxy(lambda _: time.sleep(1.5) or node)
        self.assertEqual(self.retry(tunnel.address, "Get"), ["ok"])

    def test_the_example_resumes_a_silent_watch_on_a_new_connection(self):
        peers = []

        def watch(request, context):
            if not request.resume_token:
                peers.append(context.peer())
                yield {"reset": True, "entries": [entry(b"a", b"1")], "synced": True,
                       "resume_token": "t"}
            elif context.peer() not in peers:
                yield {"entries": [entry(b"b", b"2")], "synced": True}
            hang(context)

        self.assert_example_prints(self.serve(watch, Put=ok), "a=1 b=2")

    def test_the_example_outlasts_a_dead_node_and_reads_any_bytes(self):
        def watch(request, context):
            yield {"reset": True, "synced": request.binary, "entries": [
                entry(b"a", b"text"), entry(b"b", b"x\xc8"), entry(b"c", b""), entry(b"d", b"gone"),
                {"binary_key": b"d", "deleted": True}, entry(b"\xfe", b""), entry(b"\xff", b"z")]}
            hang(context)

        nodes = f"{Proxy(lambda _: None).address},{self.serve(watch, Put=ok)}"
        self.assert_example_prints(nodes, r"a=text b=x\xc8 c= \xfe= \xff=z")
