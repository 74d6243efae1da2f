"""Cases for `commit` of the helper file for Node.js. A relay before a real cluster spoils its
calls. polyglot_test.py installs the packages."""

import collections
import json
import subprocess
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc
from generated_stubs import ROOT
from local_cluster import WAIT_SECONDS, LocalCluster

# For each line, sends its Txns at the same time, and prints their outcomes.
PROGRAM = """
import { createInterface } from 'node:readline';
import { commit, connect, reason } from './client/examples/node/quorum_log.js';
const keys = connect(process.argv[1], 'KeyService');
const write = (txn) => commit(keys, txn).then(
  (answer) => answer.entries[0].key, (error) => `${error.outcome} ${reason(error)}`);
for await (const line of createInterface({ input: process.stdin })) {
  console.log(JSON.stringify(await Promise.all(JSON.parse(line).map(write))));
}
keys.close();
"""
# Gets a function that forwards the request, and returns the answer.
Step = Callable[[Callable[[], bytes], grpc.ServicerContext], bytes | None]


def lose_answer(forward: Callable[[], bytes], context: grpc.ServicerContext) -> None:
    forward()
    lose_request(forward, context)


def lose_request(_: Callable[[], bytes], context: grpc.ServicerContext) -> None:
    context.abort(grpc.StatusCode.UNAVAILABLE, "the node is gone")


def unimplemented(_: Callable[[], bytes], context: grpc.ServicerContext) -> None:
    context.abort(grpc.StatusCode.UNIMPLEMENTED, "send a Txn")


def failure(code: str, reason: str, **metadata: str) -> Step:
    def step(_: Callable[[], bytes], context: grpc.ServicerContext) -> None:
        from google.rpc import error_details_pb2, status_pb2

        status = status_pb2.Status()
        status.details.add().Pack(
            error_details_pb2.ErrorInfo(reason=reason, domain="quorum.v1", metadata=metadata))
        context.set_trailing_metadata([("grpc-status-details-bin", status.SerializeToString())])
        context.abort(grpc.StatusCode[code], reason)

    return step


class Cases(unittest.TestCase):
    cluster: LocalCluster

    def build(self) -> None:
        raise NotImplementedError

    def setUp(self) -> None:
        self.build()
        self.cluster.start()
        self.topic = self._testMethodName
        self.create_topic()
        self.channel = self.enterContext(self.cluster.channel(1))
        self.steps: collections.deque[Step] = collections.deque()
        self.commits: list[Any] = []
        server = grpc.server(ThreadPoolExecutor(100), [self])
        port = server.add_insecure_port("127.0.0.1:0")
        server.start()
        self.addCleanup(server.stop, None)
        self.program = self.enterContext(subprocess.Popen(
            ["node", "--input-type=module", "-e", PROGRAM, f"127.0.0.1:{port}"], cwd=ROOT,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        self.addCleanup(self.program.kill)

    def create_topic(self) -> None:
        self.cluster.create_topic(self.topic, config={"cleanup.policy": "compact"})

    def service(self, details: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler:
        """The relay. Each Commit and Txn runs the next of `steps`."""
        from quorum.v1 import commit_pb2

        def relay(request: bytes, context: grpc.ServicerContext) -> bytes | None:
            def forward() -> bytes:
                try:
                    return self.channel.unary_unary(details.method)(request, timeout=WAIT_SECONDS)
                except grpc.RpcError as error:
                    context.set_trailing_metadata(error.trailing_metadata())
                    return context.abort(error.code(), error.details())

            if details.method.endswith("/Commit"):
                self.commits.append(commit_pb2.CommitRequest.FromString(request))
            if self.steps and details.method.endswith(("/Commit", "/Txn")):
                return self.steps.popleft()(forward, context)
            return forward()

        return grpc.unary_unary_rpc_method_handler(relay)

    def create(self, *keys: str, **fields: object) -> list[str]:
        """A second commit of such a write would fail its condition."""
        txns = [{"topic": self.topic, "conditions": [{"key": key, "ifAbsent": True}],
                 "puts": [{"key": key, "value": "v"}], **fields} for key in keys]
        print(json.dumps(txns), file=self.program.stdin, flush=True)
        return json.loads(self.program.stdout.readline())

    def ids(self) -> set[int]:
        return {request.producer.producer_id for request in self.commits}

    def test_a_write_whose_answer_is_lost_commits_once(self) -> None:
        self.steps += [lose_answer, lose_request]
        self.assertEqual(self.create("a"), ["a"])
        self.assertEqual([request.retry for request in self.commits[:3]], [False, True, True])
        self.assertEqual(self.create("b") + self.create("a"), ["b", "refused CONDITION_FAILED"])
        self.assertEqual(len(self.ids()), 1)

    def test_only_a_failed_condition_settles_an_attempt_in_doubt(self) -> None:
        from quorum.v1 import key_pb2, key_pb2_grpc

        keys = key_pb2_grpc.KeyServiceStub(self.channel)
        put = key_pb2.PutRequest(topic=self.topic, key="a", value="v")
        old, _ = (keys.Put(put, timeout=WAIT_SECONDS).entry.version for _ in range(2))
        denied = failure("PERMISSION_DENIED", "ACCESS_DENIED", outcome="refused")
        fenced = failure("FAILED_PRECONDITION", "PRODUCER_FENCED", outcome="refused")
        for steps, outcome in [
            ([denied], "refused ACCESS_DENIED"),
            ([lose_request], "refused CONDITION_FAILED"),
            ([lose_request, denied], "unknown ACCESS_DENIED"),
            ([lose_request, fenced], "unknown PRODUCER_FENCED"),
            ([failure("UNAVAILABLE", "COMMIT_UNKNOWN", final="true")], "unknown COMMIT_UNKNOWN"),
        ]:
            self.steps += steps
            stale = [{"key": "a", "ifVersion": old}]
            self.assertEqual(self.create("a", conditions=stale), [outcome])
        self.assertEqual(self.create("a", topic="absent"), ["refused UNKNOWN_TOPIC_OR_PARTITION"])

    def test_without_commit_a_txn_is_repeated_only_after_a_refusal(self) -> None:
        throttled = failure("RESOURCE_EXHAUSTED", "THROTTLED", outcome="refused")
        for steps, key, outcome in [
            ([unimplemented, throttled], "a", "a"),
            ([unimplemented], "a", "refused CONDITION_FAILED"),
            ([unimplemented, lose_answer], "b", "unknown undefined"),
            ([lose_request, unimplemented], "c", "unknown undefined"),
        ]:
            self.steps += steps
            self.assertEqual(self.create(key), [outcome])

    def test_an_id_that_another_has_used_is_dropped(self) -> None:
        self.steps += [failure("FAILED_PRECONDITION", "PRODUCER_FENCED", outcome="refused"),
                       lambda forward, _: forward() and forward()]
        self.assertEqual(self.create("a") + self.create("b"), ["unknown undefined", "b"])
        self.assertEqual(len(self.ids()), 3)

    def test_concurrent_writes_share_a_limited_number_of_ids(self) -> None:
        keys = [f"k{number}" for number in range(150)]
        self.assertEqual(self.create(*keys), keys)
        self.assertEqual(len(self.ids()), 64)

    def test_a_write_follows_a_replaced_topic_unless_it_names_an_id(self) -> None:
        from quorum.v1 import admin_pb2, admin_pb2_grpc

        self.create("a")
        old = str(self.commits[0].txn.topic_id)
        admin_pb2_grpc.AdminServiceStub(self.channel).DeleteTopic(
            admin_pb2.DeleteTopicRequest(name=self.topic), timeout=WAIT_SECONDS)
        self.create_topic()
        self.assertEqual(self.create("a", topicId=old), ["refused TOPIC_REPLACED"])
        self.assertEqual(self.create("a"), ["a"])
