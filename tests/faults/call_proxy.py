"""A gRPC proxy before one node, which lets a case delay, repeat or drop single calls."""

import contextlib
import itertools
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import grpc
from local_cluster import WAIT_SECONDS

# Runs before a call is forwarded. It gets the name of the method, the first request, and a function
# that sends a copy of that request and drops the answer. A ConnectionError drops the call.
Hook = Callable[[str, bytes, Callable[[], None]], None]


class CallProxy(contextlib.ExitStack, grpc.GenericRpcHandler):
    def __init__(self, node: str, hook: Hook) -> None:
        super().__init__()
        self._hook = hook
        self._channel = self.enter_context(grpc.insecure_channel(node))
        server = grpc.server(ThreadPoolExecutor(32), [self])
        self.address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
        server.start()
        self.callback(server.stop, 0)

    def service(self, details: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler:
        send = self._channel.stream_stream(details.method)

        def send_copy(request: bytes) -> None:
            call = send(iter([request]), WAIT_SECONDS)
            with contextlib.suppress(grpc.RpcError):
                next(call, None)
            call.cancel()

        def forward(requests: Iterator[bytes], context: grpc.ServicerContext) -> Iterator[bytes]:
            for first in itertools.islice(requests, 1):
                try:
                    self._hook(details.method.split("/")[-1], first, lambda: send_copy(first))
                except ConnectionError:
                    context.abort(grpc.StatusCode.UNAVAILABLE, "the proxy has dropped the call")
                if not context.is_active():
                    return
                call = send(itertools.chain([first], _until_cancelled(requests)))
                context.add_callback(call.cancel)
                try:
                    yield from call
                except grpc.RpcError:
                    context.set_trailing_metadata(call.trailing_metadata() or ())
                    context.abort(call.code(), call.details())

        return grpc.stream_stream_rpc_method_handler(forward)


def _until_cancelled(requests: Iterator[bytes]) -> Iterator[bytes]:
    with contextlib.suppress(grpc.RpcError):
        yield from requests
