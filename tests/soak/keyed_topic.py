"""KeyedTopic: writes the same keys to each partition of a topic, and knows their values.
`generated_stubs.make` must have run before."""

import os
from collections.abc import Callable
from typing import Any

import grpc
from local_cluster import wait_until
from metered_cluster import MeteredCluster

BATCH_BYTES = 256 << 10
# An election causes these, or a node that does not know a new topic yet.
TRANSIENT = (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED,
             grpc.StatusCode.NOT_FOUND)


class KeyedTopic:
    def __init__(self, cluster: MeteredCluster, name: str, partitions: int) -> None:
        self._cluster, self.name, self.partitions = cluster, name, partitions
        self._rows: dict[bytes, bytes] = {}

    def live_bytes(self) -> int:
        return self.partitions * sum(len(key) + len(value) for key, value in self._rows.items())

    def _each_partition(self, what: str, step: Callable[[Any, int], object]) -> None:
        """Repeats a step after a transient error. STORAGE_FULL is none."""
        from quorum.v1 import log_pb2_grpc

        def succeeds(stub: Any, partition: int) -> bool:
            try:
                step(stub, partition)
            except grpc.RpcError as error:
                assert error.code() in TRANSIENT, f"{what} {self.name}: {error.details()}"
                return False
            return True

        with self._cluster.channel(1) as channel:
            stub = log_pb2_grpc.LogServiceStub(channel)
            for partition in range(self.partitions):
                wait_until(f"{what} {self.name}:{partition}", lambda: succeeds(stub, partition),
                           self._cluster.wait_seconds, pause=0.5)

    def put(self, keys: range, size: int | None) -> None:
        """Without a size, deletes the keys."""
        from quorum.v1 import log_pb2

        count = max(1, BATCH_BYTES // (size or 1))
        for first in range(0, len(keys), count):
            rows = {b"%d" % key: None if size is None else os.urandom(size)
                    for key in keys[first:first + count]}
            records = [{"key": key, "value": value} for key, value in rows.items()]
            self._each_partition("append to", lambda stub, partition: stub.Append(
                log_pb2.AppendRequest(topic=self.name, partition=partition, records=records)))
            self._rows = {key: value for key, value in (self._rows | rows).items()
                          if value is not None}

    def check(self) -> None:
        """Requires exactly the written rows in each partition."""
        from quorum.v1 import log_pb2

        def compare(stub: Any, partition: int) -> None:
            rows: dict[bytes, bytes] = {}
            for message in stub.Tail(log_pb2.TailRequest(
                    topic=self.name, partition=partition, earliest=True, linearizable=True,
                    until_high_watermark=True), timeout=self._cluster.wait_seconds):
                if message.HasField("reset"):
                    rows.clear()
                for record in (one for batch in message.records.batches for one in batch.records):
                    rows[record.key] = record.value
                    if not record.HasField("value"):
                        del rows[record.key]
            assert rows == self._rows, f"{self.name}:{partition} differs from the written rows"

        self._each_partition("read", compare)
