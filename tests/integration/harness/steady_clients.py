"""Clients that write and read without pause while a test changes their cluster.

Each class has `await_progress`, which waits until the client has got further, and `check`, which
ends the client and fails if a record was lost, repeated or out of order. No client is restarted, so
an error that reaches the program of a user fails the test. `generated_stubs.make` must have run.
"""

import os
import subprocess
import sys
import threading

import generated_stubs
from local_cluster import WAIT_SECONDS, wait_until

PAUSE_SECONDS = 0.02
# The values are the numbers from 0 on. The key of a value is its remainder by this number.
KEYS = 7


def table_of(count):
    """The last value of each key after so many records."""
    return {f"k{number % KEYS}": str(number) for number in range(count)}


class RecordedLoad:
    """Appends and tails whose whole history is checked (recorded_load.cc)."""

    def __init__(self, program, topic, partitions, addresses):
        self._process = subprocess.Popen(
            [program, topic, str(partitions), *addresses], text=True, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
        )

    def await_progress(self):
        """Returns the longest gap between two acknowledgements since the last call, in ms."""
        print(file=self._process.stdin, flush=True)
        line = self._process.stdout.readline()
        assert line.strip().isdigit(), line + self._process.stdout.read()
        return int(line)

    def check(self):
        output = self._process.communicate(timeout=WAIT_SECONDS)[0]
        assert self._process.returncode == 0, output
        print(f"history: {output.strip()}")


class Clients:
    """A producer that writes each record to two topics, a tail of the first topic, and a table of
    the second one, which is compacted. Subclasses fill `tailed` and `table`."""

    def __init__(self):
        self.written, self.tailed, self.table = 0, [], {}
        self._errors = []
        self._stopping = threading.Event()
        self._writing = threading.Lock()
        self._writer = self._run(self._write_all)

    def _run(self, work):
        def guarded():
            try:
                work()
            except Exception as error:  # pylint: disable=broad-except
                self._errors.append(error)

        thread = threading.Thread(target=guarded, daemon=True)
        thread.start()
        return thread

    def _write_all(self):
        while not self._stopping.wait(PAUSE_SECONDS):
            with self._writing:
                self._write(f"k{self.written % KEYS}", str(self.written))
                self.written += 1

    def _write(self, key, value):
        raise NotImplementedError

    def _await(self, what, condition):
        what = f"{type(self).__name__}: {what}"
        wait_until(what, lambda: self._errors or condition())
        assert not self._errors, self._errors

    def await_progress(self):
        new = self.written + 1
        self._await("the tail gets a new record", lambda: len(self.tailed) > new)
        self._await("the table gets a new record",
                    lambda: any(int(value) >= new for value in list(self.table.values())))

    def pause(self):
        """Writes nothing until `resume`. Returns when the readers have all records."""
        self._writing.acquire()
        self._await_all()

    def resume(self):
        self._writing.release()

    def check(self):
        self._stopping.set()
        self._writer.join(WAIT_SECONDS)
        self._await_all()

    def _await_all(self):
        self._await("the tail gets all records", lambda: len(self.tailed) >= self.written)
        assert self.tailed == [str(number) for number in range(self.written)]
        self._await("the table has all last values", lambda: self.table == table_of(self.written))


class CppClients(Clients):
    """The C++ library, inside of quorumctl."""

    def __init__(self, quorumctl, addresses, topics):
        def start(verb, topic, *words, **pipes):
            options = [f"--bootstrap={','.join(addresses)}", "--timeout=10m"]
            command = [quorumctl, verb, f"{topic}:0", *words, *options]
            return subprocess.Popen(command, text=True, **pipes)

        pipes = dict(stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self._producers = [start("append", topic, "--key-separator==", **pipes) for topic in topics]
        self._readers = [
            start("tail", topics[0], "--from=earliest", "-o", "raw", stdout=subprocess.PIPE),
            start("table", topics[1], "--watch", stdout=subprocess.PIPE),
        ]
        super().__init__()
        self._run(lambda: self._read(self._readers[0], lambda words: self.tailed.extend(words)))
        self._run(lambda: self._read(self._readers[1], lambda words: self.table.update([words])))

    def _write(self, key, value):
        for producer in self._producers:
            print(f"{key}={value}", file=producer.stdin, flush=True)

    @staticmethod
    def _read(process, take):
        for line in process.stdout:
            take(line.split())
        raise AssertionError(f"{process.args} ended with {process.wait()}")

    def check(self):
        super().check()
        for producer in self._producers:
            output = producer.communicate(timeout=WAIT_SECONDS)[0]
            assert f"{self.written} committed, 0 refused, 0 unknown" in output, output
        for reader in self._readers:
            reader.kill()


class PythonClients(Clients):
    """The functions of client/examples/python."""

    def __init__(self, addresses, topics):
        sys.path.append(os.path.join(generated_stubs.ROOT, "client", "examples", "python"))
        import quorum_log
        import table
        from quorum.v1 import log_pb2

        self._log = quorum_log.connect(",".join(addresses))
        self._topics = topics
        self._producer = quorum_log.retry(self._log.InitProducer, log_pb2.InitProducerRequest())
        super().__init__()

        def tail():
            for _, record in quorum_log.follow(self._log, topics[0], 0):
                self.tailed.append(record.value.decode())

        def on_change(key, value):
            self.table[key.decode()] = value.decode()

        self._run(tail)
        place = {"topic": topics[1], "partition": 0}
        self._run(lambda: table.Table(self._log, place, on_change).wait_for(2**62))

    def _write(self, key, value):
        import quorum_log
        from quorum.v1 import log_pb2, record_pb2

        stamp = log_pb2.ProducerStamp(
            producer_id=self._producer.producer_id, producer_epoch=self._producer.producer_epoch,
            base_sequence=self.written,
        )
        records = [record_pb2.Record(key=key.encode(), value=value.encode())]
        for topic in self._topics:
            request = log_pb2.AppendRequest(
                topic=topic, partition=0, records=records, producer=stamp
            )
            quorum_log.retry(self._log.Append, request)
