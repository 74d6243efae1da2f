"""`quorumctl append` as a real process: with pipes, signals, a cap on memory, and a real log.

usage: import_test.py QUORUMD QUORUMCTL
"""

import base64
import json
import os
import signal
import subprocess
import sys
import tempfile
import unittest
from typing import Any

import case_report
import generated_stubs
from local_cluster import WAIT_SECONDS, LocalCluster, wait_until

QUORUMD, QUORUMCTL = (os.path.abspath(path) for path in sys.argv[1:3])
SCRATCH = tempfile.TemporaryDirectory()
generated_stubs.make(os.path.join(SCRATCH.name, "stubs"))
TOO_LONG = b"x" * (2**20 + 1)
STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def numbers(first: int, last: int) -> bytes:
    return b"".join(b"%d\n" % number for number in range(first, last + 1))


class ImportTest(unittest.TestCase):
    cluster: LocalCluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = LocalCluster(QUORUMD, SCRATCH.name, nodes=1)
        cls.addClassCleanup(cls.cluster.__exit__)
        cls.cluster.start()

    def setUp(self) -> None:
        self.topic = self.id().rpartition(".")[2]
        self.partition = f"{self.topic}:0"
        self.cluster.create_topic(self.topic, partitions=3, replicas=1)

    def command(self, *words: str) -> list[str]:
        return [QUORUMCTL, f"--bootstrap={self.cluster.addresses[1]}", *words]

    def ctl(self, *words: str, **options: Any) -> subprocess.CompletedProcess[bytes]:
        return subprocess.run(
            self.command(*words), capture_output=True, timeout=WAIT_SECONDS, **options
        )

    def log(self, partition: int = 0, form: str = "raw") -> bytes:
        name = f"{self.topic}:{partition}"
        return self.ctl("tail", name, "--until-end", "-o", form, check=True).stdout

    def start(self, lines: bytes, *words: str) -> subprocess.Popen[bytes]:
        """Starts an import whose writer is silent after these lines."""
        reader, writer = os.pipe()
        # The test may inherit ignored signals, which quorumctl would ignore too.
        process = subprocess.Popen(
            ["env", "--default-signal", *self.command("append", self.partition, *words)],
            stdin=reader, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
        )
        os.close(reader)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        self.pipe = os.fdopen(writer, "wb", buffering=0)
        self.addCleanup(self.pipe.close)
        self.pipe.write(lines)
        return process

    def test_a_refused_line_ends_the_log(self) -> None:
        lines = numbers(1, 499) + TOO_LONG + b"\n" + numbers(501, 30000)
        for times, batch in enumerate(("--batch=1", "--batch=200"), 1):
            done = self.ctl("append", self.partition, batch, input=lines)
            self.assertEqual(done.returncode, 5)
            self.assertIn(b"line 500: refused", done.stderr)
            self.assertEqual(self.log(), numbers(1, 499) * times)

    def test_a_refusal_inside_of_a_request_ends_the_log(self) -> None:
        self.ctl("topic", "create", "table", "--config=cleanup.policy=compact", check=True)
        self.topic = "table"
        records = [{"keyText": f"k{number}", "valueText": str(number)} for number in range(1, 5000)]
        del records[299]["keyText"]
        lines = "".join(json.dumps(record) + "\n" for record in records).encode()
        done = self.ctl("append", "table:0", "--input=json", input=lines)
        self.assertEqual(done.returncode, 5)
        self.assertIn(b"line 300: refused", done.stderr)
        self.assertEqual(self.log(), numbers(1, 299))

    def test_a_long_line_ends_all_partitions_at_the_same_line(self) -> None:
        lines = [b"k%d=%d\n" % (number, number) for number in range(1, 2000)]
        lines[999] = b"k=" + TOO_LONG + b"\n"
        done = self.ctl("append", self.topic, "-K", "=", input=b"".join(lines))
        self.assertIn(b"line 1000: refused", done.stderr)
        logs = [[int(value) for value in self.log(partition).split()] for partition in range(3)]
        self.assertTrue(all(log and log == sorted(log) for log in logs))
        self.assertEqual(sorted(value for log in logs for value in log), list(range(1, 1000)))

    def test_a_refusal_does_not_wait_for_a_silent_writer(self) -> None:
        self.partition = f"{self.topic}:9"
        self.assertEqual(self.start(b"a\n").wait(WAIT_SECONDS), 3)

    def test_a_batch_leaves_when_the_input_pauses(self) -> None:
        process = self.start(b"one\ntw", "--batch=100")
        wait_until("the first line is committed", lambda: self.log() == b"one\n")
        self.pipe.write(b"o\n")
        self.pipe.close()
        self.assertEqual(process.wait(WAIT_SECONDS), 0)
        self.assertEqual(self.log(), b"one\ntwo\n")

    def test_a_signal_ends_the_input_and_the_counts_follow(self) -> None:
        for times, number in enumerate(STOP_SIGNALS, 1):
            process = self.start(b"whole\npart")
            wait_until("the line is committed", lambda n=times: self.log() == b"whole\n" * n)
            process.send_signal(number)
            errors = process.communicate(timeout=WAIT_SECONDS)[1]
            self.assertEqual(process.returncode, -number)
            self.assertTrue(errors.endswith(b"line 2\n1 committed, 0 refused, 0 unknown\n"), errors)
        self.assertEqual(self.log(), b"whole\n" * len(STOP_SIGNALS))

    def test_a_signal_does_not_wait_for_a_frozen_node(self) -> None:
        process = self.start(b"a\n", "--timeout=1h")
        wait_until("the line is committed", lambda: self.log() == b"a\n")
        node = self.cluster.processes[1]
        node.send_signal(signal.SIGSTOP)
        self.addCleanup(node.send_signal, signal.SIGCONT)
        # On a busy machine, some threads run on for a moment after the signal.
        os.waitid(os.P_PID, node.pid, os.WSTOPPED)
        # The write ends only when the import has read more than the pipe holds.
        self.pipe.write((b"v" * 999 + b"\n") * 500)
        process.terminate()
        errors = process.communicate(timeout=WAIT_SECONDS)[1]
        self.assertIn(b"line 2: outcome unknown", errors)

    def test_verbose_lines_are_whole(self) -> None:
        done = self.ctl("append", self.partition, "-v", input=numbers(1, 50000))
        offsets = [int(line.split()[3]) for line in done.stdout.splitlines()]
        self.assertEqual(offsets, list(range(offsets[0], offsets[0] + 50000)))

    def test_a_closed_output_causes_no_message(self) -> None:
        reader, writer = os.pipe()
        os.close(reader)
        with os.fdopen(writer, "wb") as output:
            done = subprocess.run(
                self.command("append", self.partition, "-v"),
                input=numbers(1, 9), stdout=output, stderr=subprocess.PIPE, timeout=WAIT_SECONDS,
            )
        self.assertNotIn(b"quorumctl:", done.stderr)

    def test_an_unreadable_input_is_a_failure(self) -> None:
        folder = os.open(SCRATCH.name, os.O_RDONLY)
        self.addCleanup(os.close, folder)
        done = self.ctl("append", self.partition, stdin=folder)
        self.assertEqual(done.returncode, 1)
        self.assertIn(b"Is a directory", done.stderr)

    def test_an_endless_line_is_refused_under_a_cap_on_memory(self) -> None:
        capped = ["prlimit", f"--data={2**30}", *self.command("append", self.partition)]
        for form in ("lines", "json"):
            with tempfile.TemporaryFile() as zeros:
                zeros.truncate(2**32)
                done = subprocess.run(
                    [*capped, f"--input={form}"],
                    stdin=zeros, capture_output=True, timeout=WAIT_SECONDS,
                )
                self.assertLess(os.lseek(zeros.fileno(), 0, os.SEEK_CUR), 64 * 2**20)
            self.assertEqual(done.returncode, 5)
            self.assertIn(b"line 1 is longer", done.stderr)

    def test_an_export_imports_byte_for_byte(self) -> None:
        samples = [b"", b"\r\n", b"\xef\xbb\xbfa", b"\0", bytes(range(256)), b"\xb5\xeb-"]
        texts = [base64.b64encode(sample).decode() for sample in samples]
        records: list[dict[str, Any]] = [{"key": "aw=="}, {"headers": [{"name": "bare"}]}]
        records += [{"key": t, "value": t, "headers": [{"name": "h", "value": t}]} for t in texts]
        lines = "".join(json.dumps(record) + "\n" for record in records).encode()
        self.ctl("append", self.partition, "--input=json", input=lines, check=True)
        for copy, form in enumerate(("json", "json-text"), 1):
            export = self.log(0, form)
            done = self.ctl("append", f"{self.topic}:{copy}", "--input=json", input=export)
            self.assertEqual(done.stderr, b"8 committed, 0 refused, 0 unknown\n")
            for record, line in zip(records, self.log(copy, "json").splitlines(), strict=True):
                for name, absent in (("key", None), ("value", None), ("headers", [])):
                    self.assertEqual(json.loads(line).get(name, absent), record.get(name, absent))


if __name__ == "__main__":
    case_report.main()
