"""One stream of Consume, which a test drives by hand, and the base of the tests that use it."""

import contextlib
import json
import queue
import threading
from collections.abc import Iterator
from typing import Any

import grpc
from gate_support import Outcome, call, must, open_stream
from key_case import KeyCase
from local_cluster import wait_until

GROUP = {"cleanup.policy": "compact"}
# No member expires by accident with this timeout.
PATIENT = {"lead.timeout.ms": "60000"}


def values_of(batch: Any) -> list[str]:
    return [record.value for record in batch.text_records]


class Worker:
    """Reads all responses at once, and sends only what the test tells it to."""

    def __init__(self, channel: grpc.Channel, **first: Any) -> None:
        self.responses: list[Any] = []
        # None while the stream is open.
        self.end: Outcome | None = None
        self._taken = 0
        self._outbox: queue.SimpleQueue[dict[str, Any] | None] = queue.SimpleQueue()
        self.send(**{"as_text": True} | first)
        self._stream = open_stream(channel, "Consume", iter(self._outbox.get, None))
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self) -> None:
        try:
            for response in self._stream:
                self.responses.append(response)
            self.end = Outcome()
        except grpc.RpcError as error:
            self.end = Outcome(error)

    def send(self, **request: Any) -> None:
        self._outbox.put(request)

    def close(self) -> None:
        """Closes the sending side."""
        self._outbox.put(None)

    def cancel(self) -> None:
        self._stream.cancel()
        self.close()

    def all(self, field: str) -> list[Any]:
        return [one for response in self.responses[:] for one in getattr(response, field)]

    @property
    def resume_token(self) -> str:
        return [one.resume_token for one in self.responses[:] if one.resume_token][-1]

    def wait(self, field: str, count: int = 1) -> list[Any]:
        """Waits until the responses have so many entries of a list, and returns all."""
        def arrived() -> bool:
            end, has_enough = self.end, len(self.all(field)) >= count
            assert has_enough or end is None, f"the stream has ended without {field}: {end}"
            return has_enough

        wait_until(f"{count} {field} have arrived", arrived)
        return self.all(field)

    def batch(self) -> Any:
        self._taken += 1
        return self.wait("batches", self._taken)[self._taken - 1]

    def handle(self, count: int) -> list[str]:
        """Acknowledges batches until they have so many records, and returns their values."""
        values: list[str] = []
        while len(values) < count:
            batch = self.batch()
            values += values_of(batch)
            self.send(acks=[batch.ack])
        return values

    def await_end(self) -> Outcome:
        return wait_until("the stream ends", lambda: self.end)

    @contextlib.contextmanager
    def beating(self) -> Iterator[None]:
        """Sends rising numbers, for a stream whose first request had the number 1."""
        stop = threading.Event()

        def beat() -> None:
            number = 1
            while not stop.wait(0.2):
                self.send(number=(number := number + 1))

        threading.Thread(target=beat, daemon=True).start()
        try:
            yield
        finally:
            stop.set()

    def lease(self) -> int:
        return max((one.lease.number for one in self.responses[:]), default=0)


class WorkerCase(KeyCase):
    def begin(self, topic: str, partitions: int = 1,
              config: dict[str, str] = PATIENT) -> list[grpc.Channel]:
        """Creates an input and its group. Returns a channel to each node, first to the input's
        leader."""
        self.topic, self.group = topic, f"{topic}-group"
        self.pair = f"{topic} --group={self.group}"
        self.create(self.group, partitions, config=GROUP | config)
        self.channels = [one.channel for one in self.create(topic, partitions, config={})]
        for channel in self.channels:
            wait_until("the node knows both topics", lambda channel=channel: call(
                channel, "DescribeTopic", name=topic).reason == "OK")
        return self.channels

    def worker(self, channel: grpc.Channel, **first: Any) -> Worker:
        worker = Worker(channel, **{"topic": self.topic, "group": self.group} | first)
        self.addCleanup(worker.cancel)
        return worker

    def append(self, *values: str, partition: int = 0) -> int:
        records = [{"value": value} for value in values]
        return must(self.channels[0], "Append", topic=self.topic, partition=partition,
                    text_records=records).base_offset

    def position(self, partition: int = 0) -> int | None:
        entry = must(self.channels[0], "Key.Get", topic=self.group, partition=partition,
                     key=self.topic).entry
        return int(json.loads(entry.value)["offset"]) if entry.value else None

    def await_stored(self, batch: Any) -> None:
        wait_until("the position is stored",
                   lambda: self.position(batch.partition) == batch.next_offset)

    def shares(self) -> dict[str, list[int]]:
        owners = must(self.channels[0], "DescribeOwners", topic=self.group, name=self.topic).owners
        return {one.member: [held.partition for held in one.partitions] for one in owners.members}
