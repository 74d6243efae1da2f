"""A stream in both directions that lives long."""

import asyncio
import contextlib
from typing import Generic

import grpc
from google.protobuf.message import Message

from ._errors import Failure
from ._link import Answer, Link, Method, failures

# These codes, without a reason, come from gRPC or from a proxy when a connection breaks.
_BROKEN = (grpc.StatusCode.INTERNAL, grpc.StatusCode.UNKNOWN)
_LAST_LOOK_SECONDS = 0.1


class Duplex(Generic[Answer]):
    """Sending never waits, and a wait for a message may end without ending the stream."""

    def __init__(self, link: Link, method: Method[Answer]) -> None:
        self.link = link
        self._answer = method.answer
        with failures():
            self._call: grpc.aio.StreamStreamCall[Message, Answer] | None
            self._call = link.exchange_stream(method)
        self._outbox: asyncio.Queue[Message] = asyncio.Queue()
        self._writer = asyncio.create_task(self._write())
        self._reader: asyncio.Task[Answer | Failure | None] | None = None
        link.hold()

    def send(self, message: Message) -> None:
        self._outbox.put_nowait(message)

    async def receive(self, seconds: float) -> Answer | None:
        """Returns None if the stream has ended with OK."""
        if self._reader is None:
            self._reader = asyncio.create_task(self._read())
        reader = self._reader
        await asyncio.wait([reader], timeout=seconds)
        if not reader.done():
            # After a pause of this process, the timer runs before gRPC has read the socket.
            await asyncio.wait([reader], timeout=_LAST_LOOK_SECONDS)
        if not reader.done():
            raise Failure("no answer came in time", grpc.StatusCode.DEADLINE_EXCEEDED)
        self._reader = None
        result = Failure.lost("the stream was closed") if reader.cancelled() else reader.result()
        if isinstance(result, Failure):
            raise result
        return result

    def is_open(self) -> bool:
        return self._call is not None and not self._call.done()

    def close(self) -> None:
        if self._call is not None:
            self._call.cancel()
            self._call = None
            self._writer.cancel()
            self.link.release()

    async def _read(self) -> Answer | Failure | None:
        try:
            with failures():
                message = None if self._call is None else await self._call.read()
        except Failure as failure:
            broken = failure.code in _BROKEN and not failure.reason
            return Failure.lost(failure.message) if broken else failure
        return message if isinstance(message, self._answer) else None

    async def _write(self) -> None:
        # The reader reports the end of the stream.
        with contextlib.suppress(Failure), failures():
            while True:
                message = await self._outbox.get()
                if self._call is not None:
                    await self._call.write(message)
