"""Tests a controller of client/examples, in any language. While it makes decisions, the leader of
its partition is killed. Then the controller is paused and a successor takes over. The successor is
killed, and a third controller finishes the work. Each decision must be in the log exactly once.

    ControllerScenario(case, cluster, "orders", ["python3", "controller.py"]).run()

`run_moves` instead moves the partition from node to node under one controller.
`generated_stubs.make` must have run before.
"""

import collections
import re
import signal
import subprocess
import tempfile

import grpc
from local_cluster import WAIT_SECONDS, wait_until

SHARDS = 1000


class Program:
    """One process of a controller. Its output goes to a file."""

    def __init__(self, words):
        self._output = tempfile.TemporaryFile()
        self.process = subprocess.Popen(
            words, stdin=subprocess.DEVNULL, stdout=self._output, stderr=subprocess.STDOUT
        )

    def output(self):
        # Open the file again, because the program writes at the position of the first descriptor.
        with open(f"/proc/self/fd/{self._output.fileno()}", encoding="utf-8") as stream:
            return stream.read()

    def number(self, pattern):
        """Waits for a line that matches, and returns the number in it."""
        def found():
            match = re.search(pattern, self.output())
            if match is None and self.process.poll() is not None:
                raise AssertionError(f"ended without {pattern!r}: {self.output()}")
            return match
        return int(wait_until(f"{pattern} in {self.output()}", found).group(1))

    def known(self):
        return self.number(r"in charge, knows (\d+) decisions")

    def decided(self):
        return self.number(r"decided (\d+)")

    def end(self):
        """Waits until the program has ended, and returns its exit code."""
        return self.process.wait(WAIT_SECONDS)

    def close(self):
        self.process.kill()
        self.process.wait()
        self._output.close()


class ControllerScenario:
    def __init__(self, case, cluster, topic, words):
        self._case = case
        self._cluster = cluster
        self._topic = topic
        self._words = [*words, ",".join(cluster.addresses.values()), topic, str(SHARDS)]

    def _start(self):
        program = Program(self._words)
        self._case.addCleanup(program.close)
        return program

    def _tail(self, **limits):
        """Yields (leader epoch, key) for each committed record."""
        from quorum.v1 import log_pb2, log_pb2_grpc

        request = log_pb2.TailRequest(topic=self._topic, partition=0, earliest=True, **limits)
        with self._cluster.channel(next(iter(self._cluster.processes))) as channel:
            for message in log_pb2_grpc.LogServiceStub(channel).Tail(request, timeout=WAIT_SECONDS):
                for batch in message.records.batches:
                    for record in batch.records:
                        yield batch.leader_epoch, record.key.decode()

    def _await_records(self, count, program):
        """Waits until the program has brought the log to so many records."""
        records = []
        try:
            records.extend(self._tail(max_records=count))
        except grpc.RpcError as error:
            self._case.fail(f"{error.code()} after {len(records)} of {count} records. Exit code of "
                            f"the controller: {program.process.poll()}\n{program.output()}")
        self._case.assertEqual(len(records), count)

    def run(self):
        case, cluster = self._case, self._cluster
        first = self._start()
        case.assertEqual(first.known(), 0)
        self._await_records(SHARDS * 2 // 10, first)
        leader, epoch = cluster.leader(self._topic, 0)
        cluster.kill(leader)
        self._await_records(SHARDS * 4 // 10, first)
        first.process.send_signal(signal.SIGSTOP)
        cluster.start()

        second = self._start()
        known = second.known()
        case.assertGreaterEqual(known, SHARDS * 4 // 10 - 1)
        self._await_records(SHARDS * 8 // 10, second)
        second.process.kill()
        # The first controller wakes up in the middle of a decision, which must be refused.
        first.process.send_signal(signal.SIGCONT)
        code = first.end()
        case.assertNotEqual(code, 0, first.output())
        # Java's controller owns a shard, and may notice the loss before the log refuses a write.
        fenced = "the producer has a newer epoch|PRODUCER_FENCED: this member no longer owns"
        case.assertRegex(first.output(), fenced, f"exit code {code}")

        third = self._start()
        case.assertGreaterEqual(third.known(), SHARDS * 8 // 10 - 2)
        case.assertEqual(third.decided(), SHARDS - third.known())
        case.assertEqual(third.end(), 0, third.output())
        self._check_log(epoch)

    def run_moves(self, follower_words):
        """`follower_words` start a program that prints the key of each record."""
        case, cluster = self._case, self._cluster
        self._words[-1] = str(1000 * SHARDS)
        controller = self._start()
        follower = Program([*follower_words, *self._words[-3:-1]])
        case.addCleanup(follower.close)
        case.assertEqual(controller.known(), 0)
        leader = cluster.leader(self._topic, 0)[0]
        others = [node for node in cluster.addresses if node != leader]
        for nodes in (others[:1], others[1:], [leader, *others]):
            cluster.move(self._topic, nodes)
            count = len(list(self._tail(until_high_watermark=True))) + 20
            wait_until("the follower gets new decisions",
                       lambda: len(follower.output().split()) > count)
        case.assertIsNone(controller.process.poll(), controller.output())
        controller.process.kill()
        case.assertIsNone(follower.process.poll(), follower.output()[-1000:])
        wanted = ["controller"] + [f"shard-{shard}" for shard in range(count - 1)]
        case.assertEqual(follower.output().split()[:count], wanted)

    def _check_log(self, killed_epoch):
        """Checks that the log has each decision once, and that the killed leader committed some of
        them."""
        records = list(self._tail(max_records=SHARDS + 3))
        wanted = collections.Counter({f"shard-{shard}": 1 for shard in range(SHARDS)})
        wanted["controller"] = 3
        self._case.assertEqual(collections.Counter(key for _, key in records), wanted)
        epochs = [epoch for epoch, _ in records]
        self._case.assertLessEqual(epochs[0], killed_epoch)
        self._case.assertGreater(epochs[-1], killed_epoch)
        # There are no other records.
        self._case.assertEqual(len(list(self._tail(until_high_watermark=True))), len(records))
