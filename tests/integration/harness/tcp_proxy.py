"""A TCP proxy on loopback, with which a test diverts, delays or cuts connections."""

import queue
import socket
import threading
import time
from collections.abc import Callable
from contextlib import suppress


class Proxy:
    """Passes connections to the address that `choose(port of the caller)` returns, or to none."""

    def __init__(self, choose: Callable[[int], str | None], port: int = 0,
                 host: str = "127.0.0.1") -> None:
        self.choose = choose
        self.received = 0
        self.returned = 0
        # Gets the port of a caller, and each piece that it sends.
        self.watch: Callable[[int, bytes], None] = lambda port, data: None
        # Gets the port of a caller before each piece and before the end, in both directions. The
        # connection stands still until it returns.
        self.hold: Callable[[int], None] = lambda port: None
        # So many first bytes of each direction pass at once, and are not counted.
        self.greeting_bytes = 0
        self.piece_bytes = 65536
        # The bandwidth that all responses share.
        self.bytes_per_second = float("inf")
        self._link = threading.Lock()
        self._muted: set[socket.socket] = set()
        self.connections: list[tuple[int, socket.socket]] = []
        self.listener = socket.create_server((host, port))
        self.address = f"{host}:{self.listener.getsockname()[1]}"
        self._acceptor = threading.Thread(target=self._accept, daemon=True)
        self._acceptor.start()

    def close(self) -> None:
        """Frees the port, and ends all connections."""
        with suppress(OSError):
            self.listener.shutdown(socket.SHUT_RDWR)
        self._acceptor.join()
        self.listener.close()
        self.cut(lambda port: True)

    def cut(self, which: Callable[[int], bool]) -> None:
        """Ends the connections from some ports."""
        for port, connection in list(self.connections):
            if which(port):
                with suppress(OSError):
                    connection.shutdown(socket.SHUT_RDWR)

    def mute(self) -> None:
        """The open connections lose all bytes from now on, but TCP still acknowledges them."""
        self._muted = {connection for _, connection in self.connections}

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                near, (_, port) = self.listener.accept()
                self.connections.append((port, near))
                threading.Thread(target=self._serve, args=(near, port), daemon=True).start()

    def _serve(self, near: socket.socket, port: int) -> None:
        with near, socket.socket() as far, suppress(OSError):
            if target := self.choose(port):
                self._connect(far, int(target.split(":")[1]))
                back = threading.Thread(target=self._copy, args=(far, near, port, False),
                                        daemon=True)
                back.start()
                self._copy(near, far, port, True)
                back.join()

    def _connect(self, far: socket.socket, port: int) -> None:
        far.connect(("127.0.0.1", port))

    def _copy(self, source: socket.socket, sink: socket.socket, port: int, requests: bool) -> None:
        with suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if self.greeting_bytes:
                sink.sendall(source.recv(self.greeting_bytes))
            while data := source.recv(self.piece_bytes):
                self.hold(port)
                if requests:
                    self.received += len(data)
                    self.watch(port, data)
                else:
                    self._pace(len(data))
                if self._muted.isdisjoint((source, sink)):
                    sink.sendall(data)
        self.hold(port)
        with suppress(OSError):
            if self._muted.isdisjoint((source, sink)):
                sink.shutdown(socket.SHUT_RDWR)

    def _pace(self, size: int) -> None:
        with self._link:
            if seconds := size / self.bytes_per_second:
                time.sleep(seconds)
            self.returned += size


class SlowLink(Proxy):
    """Limits requests to `bytes_per_second` too, and buffers as little as a real link does. On
    loopback, the kernel would otherwise queue megabytes before each acknowledgement of a ping."""

    def __init__(self, choose: Callable[[int], str | None]) -> None:
        super().__init__(choose)
        self.watch = lambda port, data: time.sleep(len(data) / self.bytes_per_second)
        _shrink_buffers(self.listener)

    def _connect(self, far: socket.socket, port: int) -> None:
        _shrink_buffers(far)
        super()._connect(far, port)


class FarLink(Proxy):
    """Only adds a round-trip time, like slow_link.go, for tests that have no Go."""

    def __init__(self, choose: Callable[[int], str | None], round_trip_ms: int) -> None:
        self._delay = round_trip_ms / 2000
        # The most bytes that one direction of a connection has held at once.
        self.most_in_flight = 0
        super().__init__(choose)

    def _copy(self, source: socket.socket, sink: socket.socket, port: int, requests: bool) -> None:
        pieces: queue.SimpleQueue[tuple[float, bytes] | None] = queue.SimpleQueue()
        sent = 0

        def receive() -> None:
            taken = 0
            with suppress(OSError):
                while data := source.recv(65536):
                    taken += len(data)
                    self.most_in_flight = max(self.most_in_flight, taken - sent)
                    pieces.put((time.monotonic() + self._delay, data))
            pieces.put(None)

        threading.Thread(target=receive, daemon=True).start()
        with suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            for due, data in iter(pieces.get, None):
                time.sleep(max(0, due - time.monotonic()))
                sent += len(data)
                sink.sendall(data)
        with suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


def _shrink_buffers(end: socket.socket) -> None:
    end.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16 << 10)
    # The other end derives the size of its send buffer from this.
    end.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
