"""Many replays make a disk busy, but neither look like a hung disk nor hold up other work.

usage: slow_reads_test.py QUORUMD QUORUMCTL LIBSTUCK_SYNC
"""

import itertools
import os
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import case_report
from gate_support import call, end_of, must
from keyed_calls import COMPACT, get, put, value_of
from local_cluster import WAIT_SECONDS, preloading, wait_until
from operator_case import OperatorCase

STUCK_SYNC = os.path.abspath(sys.argv[3])
# A replay reads 1 MiB, and each of its batches alone. So it takes 0.5 s, and all replays keep two
# threads busy for 8 s. A disk counts as hung after 3.5 s.
READERS, BATCH_BYTES, READ_MS = 32, 256 << 10, 100


class SlowReadsTest(OperatorCase):
    @classmethod
    def make_cluster(cls, folder):
        cluster = super().make_cluster(folder)
        cluster.flags.append("--cache-bytes=1MiB")
        cluster.variables[1] = preloading(STUCK_SYNC, QUORUM_TEST_STUCK_READS=folder / "delay")
        return cluster

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.cluster.create_topic("history", 1, 1)
        cls.cluster.create_topic("small", 1, 1, COMPACT)
        with cls.cluster.channel(1) as channel:
            put(channel, "small", k="v")
            cls.starts = [must(channel, "Append", topic="history", partition=0,
                               records=[{"value": os.urandom(BATCH_BYTES)}]).base_offset
                          for _ in range(READERS + 4)][:READERS]

    def setUp(self):
        # After a restart, no record is in memory.
        self.cluster.terminate(1)
        self.cluster.start()
        self.cluster.leader("history", 0)
        self.channel = self.enterContext(self.cluster.channel(1))
        self.pool = self.enterContext(ThreadPoolExecutor(READERS))
        self.delay = self.folder / "delay"
        self.addCleanup(self.delay.unlink, missing_ok=True)

    def slow_down(self):
        """A rename, because the file must never be empty."""
        (self.folder / "new-delay").write_text(str(READ_MS))
        (self.folder / "new-delay").rename(self.delay)

    def replay(self, start):
        """Returns a stream. Readers that start at different offsets cannot share their reads."""
        from quorum.v1 import log_pb2, log_pb2_grpc

        request = log_pb2.TailRequest(topic="history", partition=0, offset=start, max_records=1)
        return log_pb2_grpc.LogServiceStub(self.channel).Tail(request, timeout=WAIT_SECONDS)

    def start_replays(self):
        """Returns the future of each outcome."""
        streams = [self.replay(start) for start in self.starts]
        return [self.pool.submit(end_of, stream) for stream in streams]

    def test_a_busy_disk_is_not_reported_as_hung(self):
        self.slow_down()
        self.assertEqual({replay.result().message for replay in self.start_replays()}, {""})

    def test_a_hung_disk_is_reported_to_every_reader(self):
        self.delay.touch()
        for replay in self.start_replays():
            self.assertIn("its disk does not answer", replay.result().message)
        self.delay.unlink()
        wait_until("a replay works again",
                   lambda: end_of(self.replay(self.starts[0])).reason == "OK")

    def test_a_small_read_does_not_wait_for_every_large_one(self):
        self.slow_down()
        replays = self.start_replays()
        wait_until("the first replay ends", lambda: any(replay.done() for replay in replays))
        self.assertTrue(must(self.channel, "Read", topic="small", partition=0, offset=0).batches)
        self.assertEqual(value_of(get(self.channel, "small", "k")), "v")
        self.assertLess(sum(replay.done() for replay in replays), READERS * 3 // 4)

    def test_retention_goes_on_beside_replays(self):
        # A trim reads the state of its producers from the disk.
        self.ctl("topic create events --config=cleanup.policy=delete,retention.bytes=64KiB,"
                 "segment.bytes=4096")
        producer = {"producer_id": must(self.channel, "InitProducer").producer_id,
                    "producer_epoch": 0}
        sequences, busy, over = itertools.count(), threading.Event(), threading.Event()

        def replay_again_and_again(start):
            while not over.is_set():
                end_of(self.replay(start))
                busy.set()

        def append():
            return must(self.channel, "Append", topic="events", partition=0,
                        producer=producer | {"base_sequence": next(sequences)},
                        records=[{"value": bytes(4096)}]).base_offset

        def is_trimmed_above(offset):
            append()
            answer = call(self.channel, "ListOffsets",
                          topics=[{"topic": "events", "partitions": [0]}]).response
            return answer.topics[0].partitions[0].earliest_offset > offset

        self.addCleanup(over.set)
        self.slow_down()
        for start in self.starts:
            self.pool.submit(replay_again_and_again, start)
        self.assertTrue(busy.wait(WAIT_SECONDS))
        for _ in range(3):
            end = append()
            wait_until("a trim", lambda: is_trimmed_above(end), pause=0.05)


if __name__ == "__main__":
    case_report.main()
