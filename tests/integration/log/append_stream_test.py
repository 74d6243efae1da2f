"""Tests AppendStream on real nodes, with the generated stub alone.

usage: append_stream_test.py QUORUMD
"""

import os
import queue
import sys
import tempfile
import threading
import time
import unittest

import case_report
import generated_stubs
import grpc
from local_cluster import WAIT_SECONDS, LocalCluster

QUORUMD = sys.argv[1]
SCRATCH = tempfile.TemporaryDirectory()
generated_stubs.make(os.path.join(SCRATCH.name, "stubs"))

from quorum.v1 import log_pb2, log_pb2_grpc  # noqa: E402


def request_of(value):
    partition = {"partition": 0, "records": [{"value": value}]}
    return log_pb2.AppendBatchRequest(topics=[{"topic": "t", "partitions": [partition]}])


def is_refusal(error):
    details = dict(error.trailing_metadata() or ()).get("grpc-status-details-bin", b"")
    return b"\x0a\x07outcome\x12\x07refused" in details


class Stream:
    def __init__(self, channel):
        self.requests = queue.SimpleQueue()
        stub = log_pb2_grpc.LogServiceStub(channel)
        self.answers = stub.AppendStream(iter(self.requests.get, None))

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        self.requests.put(None)
        self.answers.cancel()

    def send(self, value):
        self.requests.put(request_of(value))

    def outcome(self):
        return next(self.answers).topics[0].partitions[0]


class AppendStreamTest(unittest.TestCase):
    def setUp(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(LocalCluster(QUORUMD, folder))
        self.cluster.start()
        self.cluster.create_topic("t")
        self.leader, _ = self.cluster.leader("t", 0)

    def values(self, node):
        request = log_pb2.TailRequest(
            topic="t", partition=0, earliest=True, until_high_watermark=True, linearizable=True
        )
        with self.cluster.channel(node) as channel:
            answers = log_pb2_grpc.LogServiceStub(channel).Tail(request, timeout=WAIT_SECONDS)
            batches = [batch for answer in answers for batch in answer.records.batches]
        return [record.value for batch in batches for record in batch.records]

    def test_each_node_takes_a_stream(self):
        sent = []
        for node in self.cluster.addresses:
            values = [b"%d.%d" % (node, index) for index in range(20)]
            with self.cluster.channel(node) as channel:
                stub = log_pb2_grpc.LogServiceStub(channel)
                answers = list(stub.AppendStream(map(request_of, values), timeout=WAIT_SECONDS))
            self.assertEqual(len(answers), len(values))
            sent += values
        self.assertEqual(self.values(self.leader), sent)

    # Otherwise the refusal would be taken for the outcome of a request that is committed.
    def test_a_late_reader_gets_its_answer_before_the_refusal(self):
        with self.cluster.channel(self.leader) as channel, Stream(channel) as stream:
            stream.send(b"first")
            time.sleep(3)
            stream.send(b"late")
            self.assertTrue(stream.outcome().HasField("committed"))
            with self.assertRaises(grpc.RpcError) as ended:
                stream.outcome()
        self.assertTrue(is_refusal(ended.exception), ended.exception)
        self.assertEqual(self.values(self.leader), [b"first"])

    def outcomes_while(self, end_node):
        """Appends on several streams to the leader until it is gone, and checks the log."""
        committed, refused, unknown = [], [], []
        begun = threading.Semaphore(0)

        def write(writer):
            with self.cluster.channel(self.leader) as channel, Stream(channel) as stream:
                for index in range(10**9):
                    value = b"%d.%d" % (writer, index)
                    stream.send(value)
                    try:
                        kind = stream.outcome().WhichOneof("outcome")
                    except grpc.RpcError as error:
                        (refused if is_refusal(error) else unknown).append(value)
                        return
                    {"committed": committed, "refused": refused}.get(kind, unknown).append(value)
                    begun.release()

        writers = [threading.Thread(target=write, args=(writer,)) for writer in range(4)]
        for writer in writers:
            writer.start()
        for _ in range(100):
            self.assertTrue(begun.acquire(timeout=WAIT_SECONDS))
        end_node(self.leader)
        for writer in writers:
            writer.join()
        log = self.values(next(iter(self.cluster.processes)))
        self.assertEqual(sorted(set(log) - set(unknown)), sorted(committed))
        self.assertEqual(len(log), len(set(log)))
        return refused, unknown

    def test_a_node_that_stops_ends_its_streams_with_refusals(self):
        refused, _ = self.outcomes_while(self.cluster.terminate)
        self.assertGreaterEqual(len(refused), 4)

    def test_a_broken_stream_is_no_refusal(self):
        _, unknown = self.outcomes_while(self.cluster.kill)
        self.assertTrue(unknown)


if __name__ == "__main__":
    case_report.main()
