"""Fills many partitions with few calls. `generated_stubs.make` must have run before."""

import os
from typing import Any

import grpc
from local_cluster import WAIT_SECONDS


def request(topic: str, partitions: int, size: int, key: bytes = b"k", **stamp: int) -> Any:
    """An AppendBatchRequest with one random value for each partition."""
    from quorum.v1 import log_pb2

    batch = {"records": [{"key": key, "value": os.urandom(size)}], "producer": stamp or None}
    entries = [{"partition": partition, **batch} for partition in range(partitions)]
    return log_pb2.AppendBatchRequest(topics=[{"topic": topic, "partitions": entries}])


class BulkAppends:
    def __init__(self, channel: grpc.Channel) -> None:
        from quorum.v1 import log_pb2_grpc

        self._stub = log_pb2_grpc.LogServiceStub(channel)

    def new_producer(self) -> int:
        from quorum.v1 import log_pb2

        return self._stub.InitProducer(log_pb2.InitProducerRequest(), WAIT_SECONDS).producer_id

    def fits(self, appends: Any) -> bool:
        """False if a partition refuses with STORAGE_FULL. Any other failure raises."""
        answer = self._stub.AppendBatch(appends, WAIT_SECONDS)
        failed = [entry for topic in answer.topics for entry in topic.partitions
                  if not entry.HasField("committed")]
        for entry in failed:
            assert b"STORAGE_FULL" in entry.refused.SerializeToString(), entry
        return not failed

    def append(self, appends: Any) -> None:
        assert self.fits(appends), "an append was refused with STORAGE_FULL"
