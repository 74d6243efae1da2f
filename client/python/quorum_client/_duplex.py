"""A stream that lives long."""

import asyncio
import contextlib

import grpc
from google.protobuf.message import Message

from ._errors import Failure
from ._link import Link, Method, failures
from ._patience import Patience
from ._tasks import spawn

_LAST_LOOK_SECONDS = 0.1


class Duplex[Answer: Message]:
    """Sending never waits, and a wait for a message may end without ending the stream. With a
    `request`, the method takes only that one."""

    def __init__(self, link: Link, method: Method[Answer], request: Message | None = None) -> None:
        self.link = link
        self.patience = Patience()
        self._answer = method.answer
        self._outbox: asyncio.Queue[Message] = asyncio.Queue()
        self._writer: asyncio.Task[None] | None = None
        self._reader: asyncio.Task[Answer | Failure | None] | None = None
        self._call: (
            grpc.aio.StreamStreamCall[Message, Answer]
            | grpc.aio.UnaryStreamCall[Message, Answer]
            | None
        )
        with failures():
            if request is None:
                self._call = link.exchange_stream(method)
                self._writer = spawn(self._write())
            else:
                self._call = link.read_stream(method, request)
        link.hold()

    def send(self, message: Message) -> None:
        self._outbox.put_nowait(message)

    async def has_message(self, seconds: float, due_seconds: float = 0) -> bool:
        """Waits until `receive` needs no wait. The next message is expected in `due_seconds`."""
        if self._reader is None:
            self._reader = spawn(self._read())
        reader = self._reader
        if not reader.done():
            async with self.link.waiting(None, due_seconds, self.patience):
                await asyncio.wait([reader], timeout=seconds)
        return reader.done()

    async def receive(self, seconds: float, due_seconds: float = 0) -> Answer | None:
        """Returns None if the stream has ended with OK."""
        await self.has_message(seconds, due_seconds)
        # A transfer may have begun meanwhile. And after a pause of this process, the timer runs
        # before gRPC has read the socket.
        more = self.patience.seconds(seconds) - seconds
        await self.has_message(more + _LAST_LOOK_SECONDS, 0 if more else due_seconds)
        if (reader := self._reader) is None or not reader.done():
            raise Failure.late()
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
            if self._writer is not None:
                self._writer.cancel()
            self.link.release()

    async def _read(self) -> Answer | Failure | None:
        try:
            with failures():
                if self._call is None:
                    return None
                message = await self._call.read()
        except Failure as failure:
            return failure
        if message is None:
            # gRPC gives this for a message that it could not parse.
            return Failure("malformed response", grpc.StatusCode.INTERNAL)
        return message if isinstance(message, self._answer) else None

    async def _write(self) -> None:
        # The reader reports the end of the stream.
        with contextlib.suppress(Failure), failures():
            while True:
                message = await self._outbox.get()
                if isinstance(self._call, grpc.aio.StreamStreamCall):
                    await self._call.write(message)
