"""Readers get every committed record: at a node that falls behind, and with gRPC's default limit.

usage: readers_test.py QUORUMD QUORUMCTL LIBSTUCK_SYNC
"""

import os
import pathlib
import subprocess
import sys
import tempfile
import threading
import time
import unittest

import grpc

import case_report
import generated_stubs
from cut_cluster import CutCluster
from local_cluster import WAIT_SECONDS, LocalCluster, preloading, wait_until

QUORUMD, QUORUMCTL, STUCK_SYNC = (os.path.abspath(path) for path in sys.argv[1:4])
SCRATCH = tempfile.TemporaryDirectory()
generated_stubs.make(SCRATCH.name)
sys.path.insert(0, os.path.join(generated_stubs.ROOT, "client", "examples", "python"))

import quorum_log  # noqa: E402
from quorum.v1 import admin_pb2, admin_pb2_grpc, log_pb2, log_pb2_grpc  # noqa: E402

PLACE = {"topic": "orders", "partition": 0}


class Reader:
    """Collects the items of an iterator with the times of their arrival, and its error."""

    def __init__(self, items):
        self.items, self.error = [], None
        threading.Thread(target=self._read, args=(items,), daemon=True).start()

    def _read(self, items):
        try:
            for item in items:
                self.items.append((time.monotonic(), str(item)))
        except (grpc.RpcError, ValueError) as error:
            self.error = error

    def time_of(self, text):
        return next((at for at, item in list(self.items) if text in item), None)


class StalledNodeTest(unittest.TestCase):
    """All readers begin at node 1."""

    def setUp(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(CutCluster(QUORUMD, folder))
        self.stuck = pathlib.Path(folder, "stuck")
        self.cluster.variables[1] = preloading(STUCK_SYNC, QUORUM_TEST_STUCK=self.stuck)
        self.cluster.start()
        self.cluster.create_topic("orders")
        self.append("old")

    def stub(self, node):
        return log_pb2_grpc.LogServiceStub(self.enterContext(self.cluster.channel(node)))

    def lead_at(self, node):
        words = [QUORUMCTL, "elect", "orders:0", f"--to={node}"]
        words += [f"--bootstrap={self.cluster.addresses[2]}"]
        wait_until(
            f"node {node} leads",
            lambda: subprocess.run(words, check=False, capture_output=True).returncode == 0,
        )

    def append(self, value):
        """Returns the time of the acknowledgement."""
        request = log_pb2.AppendRequest(records=[{"key": b"k", "value": value.encode()}], **PLACE)
        stub = self.stub(2)
        # In a closure, `retry` repeats an append without a producer. A duplicate does no harm here.
        quorum_log.retry(lambda _: stub.Append(request, timeout=1), None)
        return time.monotonic()

    def quorumctl(self, *words):
        process = self.enterContext(subprocess.Popen(
            [QUORUMCTL, *words, f"--bootstrap={self.cluster.addresses[1]}"], text=True,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        ))
        self.addCleanup(process.kill)
        return Reader(process.stdout)

    def tail(self, **fields):
        return Reader(self.stub(1).Tail(log_pb2.TailRequest(earliest=True, **PLACE, **fields)))

    def follow(self):
        """The helper of the examples."""
        log = quorum_log.connect(",".join(self.cluster.addresses.values()))
        return {"follow": Reader(quorum_log.follow(log, **PLACE))}

    def check(self, fault, relays):
        """Returns the readers. If the node `relays`, a stub that never reconnects goes on too."""
        readers = {
            "tail": self.quorumctl("tail", "orders:0"),
            "table": self.quorumctl("table", "orders:0", "--watch"),
            **self.follow(),
        }
        plain = self.tail()
        wait_until("all have the old record", lambda: all(
            reader.time_of("old") for reader in [plain, *readers.values()]))
        fault()
        committed = self.append("new-owner")
        if relays:
            readers["plain"] = plain
        for name, reader in readers.items():
            arrived = wait_until(name, lambda reader=reader: reader.time_of("new-owner"))
            print(f"{name}: {arrived - committed:.1f} s")
        return {"plain": plain, **readers}

    def check_cut(self):
        local = self.tail(stale_ok=True)
        readers = self.check(lambda: self.cluster.cut_off(1), relays=False)
        error = wait_until("the plain stream ends", lambda: readers["plain"].error)
        self.assertEqual(error.code(), grpc.StatusCode.UNAVAILABLE)
        for reader in (readers["plain"], local):
            wait_until("the stall is named", lambda reader=reader: reader.time_of("no_leader"))
        for name in ("tail", "table"):
            wait_until(name, lambda name=name: readers[name].time_of("may lack new records"))
        self.assertIsNone(local.error)

    def test_a_follower_is_cut_off(self):
        self.lead_at(2)
        self.check_cut()

    def test_the_leader_is_cut_off(self):
        self.lead_at(1)
        self.check_cut()

    def test_a_disk_is_full(self):
        self.lead_at(2)
        self.cluster.terminate(1)
        self.cluster.node_flags[1] = [f"--disk-free-min-bytes={1 << 40}"]
        self.cluster.start_node(1)
        stub = self.stub(1)
        quorum_log.retry(stub.Read, log_pb2.ReadRequest(earliest=True, **PLACE))
        readers = self.check(lambda: None, relays=True)
        self.assertTrue(readers["plain"].time_of("disk_full"))

    def test_the_disk_of_a_follower_hangs(self):
        self.lead_at(2)
        maps = pathlib.Path(f"/proc/{self.cluster.processes[1].pid}/maps").read_text()
        self.assertIn("libstuck_sync", maps)
        self.check(self.stuck.touch, relays=True)

    def test_idleness_and_an_election_disturb_nobody(self):
        self.lead_at(3)
        plain = self.tail(no_forward=True)
        time.sleep(6)
        self.cluster.cut_off(3)
        self.append("new-owner")
        time.sleep(5)
        self.assertTrue(plain.time_of("new-owner"))
        self.assertIsNone(plain.error)


class LargeAnswersTest(unittest.TestCase):
    """Each topic has one replica, so two of the three nodes relay or forward."""

    @classmethod
    def setUpClass(cls):
        folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.cluster = cls.enterClassContext(LocalCluster(QUORUMD, folder))
        cls.cluster.start()
        cls.channels = [cls.enterClassContext(cls.cluster.channel(node)) for node in (1, 2)]

    def check(self, topic, values):
        self.cluster.create_topic(topic, replicas=1)
        place = {"topic": topic, "partition": 0}
        request = log_pb2.AppendRequest(records=[{"value": value} for value in values], **place)
        stubs = [log_pb2_grpc.LogServiceStub(channel) for channel in self.channels]
        end = stubs[0].Append(request, timeout=WAIT_SECONDS).base_offset + len(values)
        for stub in stubs:
            for as_text in (False, True):
                fields = {"end_offset": end, "as_text": as_text, **place}
                tailed = []
                for message in stub.Tail(log_pb2.TailRequest(offset=0, **fields)):
                    tailed += values_in(message.records.batches, message.text_records.records)
                self.assertTrue(tailed == values, f"Tail, as_text={as_text}")
                read, offset = [], 0
                while offset < end:
                    page = stub.Read(log_pb2.ReadRequest(offset=offset, **fields))
                    read += values_in(page.batches, page.text_records)
                    offset = page.next_offset
                self.assertTrue(read == values, f"Read, as_text={as_text}")

    def test_the_largest_batch(self):
        self.check("largest", [letter * 1_048_560 for letter in (b"a", b"b", b"c", b"d")])

    def test_many_records_that_grow_as_text(self):
        self.check("many", [b"%030d" % number for number in range(100_000)])

    def test_quorums_come_in_pages(self):
        self.cluster.create_topic("paged", partitions=5)
        stub = admin_pb2_grpc.AdminServiceStub(self.channels[0])
        request = admin_pb2.DescribeQuorumRequest(topics=[{"topic": "paged"}], page_size=2)
        pages = []
        while not pages or request.page_token:
            page = stub.DescribeQuorum(request, timeout=WAIT_SECONDS)
            pages.append([one.partition for one in page.topics[0].partitions if one.leader_id])
            request.page_token = page.next_page_token
        self.assertEqual(pages, [[0, 1], [2, 3], [4]])


def values_in(batches, texts):
    values = [record.value for batch in batches for record in batch.records]
    return values + [record.value.encode() for record in texts]


if __name__ == "__main__":
    case_report.main()
