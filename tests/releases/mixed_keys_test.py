"""Checks that a cluster of older and today's nodes never accepts a condition on keys that it should
refuse. `./dev upgrade-test COMMIT --keys` runs it.

usage: mixed_keys_test.py OLD_QUORUMD OLD_QUORUMCTL QUORUMD QUORUMCTL

The calls go through every node to every leader. A node before 0.4.0 drops or ignores `same_keys`,
and has no Get.
"""

import itertools
import pathlib
import sys
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import case_report
import grpc
import operations_document
from local_cluster import WAIT_SECONDS, wait_until
from mixed_cluster import NODES, MixedCluster, Programs, address

# This starts the program again, so it precedes the imports that generate stubs.
operations_document.enter_namespaces()

from gate_support import call, must, open_stream  # noqa: E402
from keyed_calls import text_records, value_of  # noqa: E402

PATHS = [pathlib.Path(path).resolve() for path in sys.argv[1:5]]
PLACE = {"topic": "keys", "partition": 0}
WHOLE_LOG = {**PLACE, "earliest": True, "until_high_watermark": True, "linearizable": True,
             "as_text": True}


def records_of(channel):
    return [record for message in open_stream(channel, "Tail", [WHOLE_LOG])
            for record in message.text_records.records]


def read(channel, key):
    """Returns the value and an offset for a condition, with Tail if the node has no Get."""
    def attempt():
        outcome = call(channel, "Get", **PLACE, key=key)
        if outcome.reason == "OK":
            return value_of(outcome.response), outcome.response.next_offset
        if outcome.reason == "UNIMPLEMENTED":
            with suppress(grpc.RpcError):
                records = records_of(channel)
                values = {record.key: record.value for record in records}
                return values.get(key), records[-1].offset + 1
        return None

    return wait_until(f"a read of {key}", attempt, pause=0.1)


def put(channel, **values):
    wait_until(f"an append of {values}", lambda: call(
        channel, "Append", **PLACE, text_records=text_records(values)).reason == "OK")


def put_if(channel, offset, key, value, **fields):
    return call(channel, "Append", **PLACE, expected_offset=offset, same_keys=True,
                text_records=text_records({key: value}), **fields).reason


class MixedKeysTest(unittest.TestCase):
    def setUp(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.old, self.new = Programs(*PATHS[:2], folder), Programs(*PATHS[2:], folder)
        self.cluster = self.enterContext(MixedCluster(folder))
        self.cluster.found(self.old)
        self.old.output("quorumctl topic create keys --replicas=3 --config=cleanup.policy=compact")
        self.old.output("quorumctl append keys:0 --key=counter 0")
        options = [("grpc.use_local_subchannel_pool", 1), ("grpc.max_reconnect_backoff_ms", 200)]
        self.nodes = {node: self.enterContext(grpc.insecure_channel(address(node), options))
                      for node in NODES}

    def replace(self, node, programs):
        self.cluster.stop([node])
        self.cluster.start(programs, [node])
        grpc.channel_ready_future(self.nodes[node]).result(WAIT_SECONDS)

    def elect(self, node):
        self.new.insist(f"quorumctl elect keys:0 --to={node}")

    def test_a_write_through_any_node_breaks_a_condition_through_any_node(self):
        for upgraded in (1, 2):
            self.replace(upgraded, self.new)
            for leader in NODES:
                self.elect(leader)
                for writer, caller in itertools.product(self.nodes.values(), repeat=2):
                    self.check_conditions(writer, caller)
            self.elect(1)
            self.check_other_keys_are_allowed(self.nodes[upgraded])

    def check_conditions(self, writer, caller):
        for value in ("changed", None):
            # This also gives a new leader its key window.
            wait_until("a condition that holds is accepted",
                       lambda: put_if(caller, read(caller, "k")[1], "k", "mine") == "OK")
            _, offset = read(caller, "k")
            put(writer, k=value)

            def refused():
                reason = put_if(caller, offset, "k", "lost")
                self.assertNotEqual(reason, "OK")
                return reason == "OFFSET_MISMATCH"

            wait_until("a broken condition is refused", refused)

    def check_other_keys_are_allowed(self, channel):
        """Without this, a cluster that ignores `same_keys` everywhere would pass."""
        def accepted():
            _, offset = read(channel, "k")
            put(self.nodes[3], other="v")
            return put_if(channel, offset, "k", "mine") == "OK"

        wait_until("a new leader allows a write to another key", accepted)

    def increment_until(self, stop, worker):
        """Returns the number of increments. Each keeps its stamp until an attempt succeeds."""
        producer = must(self.nodes[3], "InitProducer").producer_id
        for count in itertools.count():
            if stop.is_set():
                return count
            turns = itertools.count(worker + count)

            def attempt():
                channel = self.nodes[next(turns) % 3 + 1]
                value, offset = read(channel, "counter")
                stamp = {"producer_id": producer, "producer_epoch": 0, "base_sequence": count}
                reason = put_if(channel, offset, "counter", str(int(value) + 1), producer=stamp)
                return reason == "OK"

            wait_until("an increment", attempt, pause=0.05)

    def test_eight_writers_count_exactly_through_an_upgrade_and_a_rollback(self):
        stop = threading.Event()
        pool = self.enterContext(ThreadPoolExecutor(8))
        self.addCleanup(stop.set)
        workers = [pool.submit(self.increment_until, stop, worker) for worker in range(8)]
        for node, programs in ((1, self.new), (2, self.new), (1, self.old)):
            self.replace(node, programs)
            for leader in NODES:
                self.elect(leader)
                goal = int(read(self.nodes[3], "counter")[0]) + 10
                wait_until("increments", lambda: int(read(self.nodes[3], "counter")[0]) >= goal,
                           pause=0.1)
        stop.set()
        total = sum(worker.result() for worker in workers)
        self.assertEqual([int(record.value) for record in records_of(self.nodes[2])],
                         list(range(total + 1)))


if __name__ == "__main__":
    case_report.main()
