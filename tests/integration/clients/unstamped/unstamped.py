"""For each line of input, sends that call without a producer, and prints its error's code."""

import sys

import grpc
from quorum.v1 import log_pb2
from quorum_log import connect, retry

log = connect(sys.argv[1])
retry(log.InitProducer, log_pb2.InitProducerRequest())
print("connected", flush=True)
partitions = [{"producer": {"producer_id": 1}}, {}]
requests = {"Append": log_pb2.AppendRequest(),
            "AppendBatch": log_pb2.AppendBatchRequest(topics=[{"partitions": partitions}])}
for method in map(str.strip, sys.stdin):
    try:
        retry(getattr(log, method), requests[method])
    except grpc.RpcError as error:
        print(error.code().name, flush=True)
