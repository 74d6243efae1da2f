"""Runs each command that a message suggests in bash, as it is printed, with a real node."""

import datetime
import os
import subprocess
import tempfile
from typing import Any

import case_report
import consume_test
from consume_test import COMPACT
from quorum_client import Batch, HandlerError, RefusedError
from support import WAIT, quorumctl, until

# The exit codes of seek if it refuses, and if it finds nothing to move.
REFUSED, CONFLICT = 5, 8


class AdviceTest(consume_test.WithGroup):
    def shell(self, line: str, code: int = 0) -> None:
        variables = {**os.environ, "QUORUM_BOOTSTRAP": self.node.address, "CTL": quorumctl()}
        script = f'quorumctl() {{ "$CTL" "$@"; }}; {line}'
        done = subprocess.run(["bash", "-c", script], env=variables, capture_output=True,
                              stdin=subprocess.DEVNULL, timeout=WAIT)
        self.assertEqual(done.returncode, code, (line, done.stderr))

    def advice(self, pattern: str, handle: Any = None, **options: Any) -> str:
        with self.assertRaisesRegex((RefusedError, HandlerError), pattern) as caught:
            self.drain(handle, **options)
        return str(caught.exception).partition("run: ")[2]

    def follow(self, line: str, *wanted: bytes) -> None:
        """The command works once. It changes nothing if it is run again, or late."""
        self.batches.clear()
        self.shell(line)
        self.shell(line, CONFLICT)
        self.drain(start="latest")
        self.shell(line, CONFLICT)
        self.drain()
        self.assertEqual(self.values(0), list(wanted))

    def start_again(self, line: str, *wanted: bytes) -> None:
        """The repair refuses, because it would repeat each record. The operator must say so."""
        self.shell(line, REFUSED)
        self.shell(line.replace("--repair", "--to=earliest"))
        self.batches.clear()
        self.drain(start="latest")
        self.shell(line, CONFLICT)
        self.assertEqual(self.values(0), list(wanted))

    def new_input(self, config: dict[str, Any]) -> None:
        self.topic += "-other"
        self.client.create_topic(self.topic, config=config)

    def backup(self) -> str:
        """Returns the command that restores it."""
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.shell(f"quorumctl backup {self.topic} --to={folder}/b")
        return f"quorumctl restore {self.topic} --from={folder}/b --replace"

    def refuse_bad(self, batch: Batch) -> None:
        if batch.records[0].value == b"bad":
            raise ValueError("bad")

    def test_names_with_a_dash_from_the_creation_of_a_group_to_a_skip(self) -> None:
        self.topic, self.group = f"-{self.topic}", f"--{self.group}"
        self.client.create_topic(self.topic)
        self.shell(self.advice("does not exist(?!.*grace).* --config=segment.bytes=1MiB -- "))
        self.client.increase_partitions(self.topic, 2)
        self.shell(self.advice("the group has only 1"))
        self.append(self.topic, 0, "a", "bad", "b")
        self.follow(self.advice("to skip the record", self.refuse_bad, batch_records=1), b"b")

    def test_an_unfit_group_and_an_input_without_a_history(self) -> None:
        self.new_input(COMPACT)
        # A late paste of a command could shorten a longer history.
        self.assertEqual(self.advice("set history.ms with .*quorumctl topic alter$"), "")
        self.shell(f"quorumctl topic alter {self.topic} --config=history.ms=1d")
        self.group = self.client.create_topic(f"{self.group}-plain").name
        self.shell(self.advice("needs cleanup.policy=compact"))
        self.group, kv = "NAME", self.client.kv(self.topic)
        for value in ("small", "large"):
            kv.put("db", value)
        kv.delete("db")
        self.drain()
        self.assertEqual(self.values(0), [b"small", b"large", None])

    def test_an_invalid_name_gets_no_command(self) -> None:
        self.group = "a;b"
        self.assertEqual(self.advice("."), "")

    def test_a_stored_value_that_is_no_position(self) -> None:
        self.append(self.topic, 0, "a")
        for value in (b"it's $(false) \\ !x", b"", b"a\0\n\xff", b"x" * 1025):
            self.store(0, value)
            self.start_again(self.advice("is no position"), b"a")

    def test_a_failure_that_is_not_the_fault_of_the_record_suggests_no_skip(self) -> None:
        def close_pipe(batch: Batch) -> None:
            raise BrokenPipeError

        def stop(batch: Batch) -> None:
            self.stop.set()
            raise InterruptedError

        self.append(self.topic, 0, "a")
        self.advice(r"BrokenPipeError\(\)$", close_pipe)
        self.advice(r"InterruptedError\(\)$", stop, stop=self.stop)

    def test_a_trimmed_input_continues_at_its_first_record(self) -> None:
        self.new_input({"cleanup.policy": "delete"})
        self.drain()
        self.append(self.topic, 0, "expired")
        offset, _ = self.append(self.topic, 0, "a", "b")
        self.shell(f"quorumctl topic trim {self.topic}:0 --before={offset}")
        until("the record is gone", lambda: next(self.client.tail(self.topic, 0)).value == b"a")
        self.follow(self.advice("is gone"), b"a", b"b")

    def test_a_restored_input_starts_at_its_first_restored_record(self) -> None:
        self.new_input({})
        self.append(self.topic, 0, "a", "b")
        self.drain()
        self.shell(self.backup())
        self.start_again(self.advice("TOPIC_REPLACED.*is gone"), b"a", b"b")

    def test_a_group_ahead_of_the_backup_continues_at_the_restored_end(self) -> None:
        self.new_input({})
        self.append(self.topic, 0, "a")
        restore, old_id = self.backup(), self.client.describe_topic(self.topic).topic_id
        self.append(self.topic, 0, "lost", "lost")
        self.drain()
        self.shell(restore)
        new_id = self.client.describe_topic(self.topic).topic_id
        self.store(0, self.stored(0).replace(b"%d" % old_id, b"%d" % new_id))
        self.client.producer().append(self.topic, "new")
        self.follow(self.advice("is gone"), b"new")

    def test_a_group_on_keys_starts_behind_the_snapshot_only_if_it_is_told_to(self) -> None:
        self.new_input({**COMPACT, "history.ms": 86_400_000})
        self.client.kv(self.topic).put("state", "old")
        self.shell(self.backup())
        for value in ("a", "b"):
            self.client.producer().append(self.topic, value, key="k")
        repair = self.advice("the group has no position, and a snapshot")
        self.assertEqual((self.stored(0), self.batches), (None, []))
        self.follow(repair, b"a", b"b")
        self.store(0, None)
        self.batches.clear()
        with self.assertLogs("quorum_client", "WARNING") as logs:
            self.drain(start=datetime.datetime(2001, 1, 1, tzinfo=datetime.UTC))
        self.assertRegex("\n".join(logs.output), f"{self.topic}:0, and starts behind the snapshot")
        self.assertEqual(self.values(0), [b"a", b"b"])
        topic_id = self.client.describe_topic(self.topic).topic_id
        self.store(0, f'{{"topicId":"{topic_id}","offset":"0"}}')
        self.follow(self.advice("is gone"), b"a", b"b")


if __name__ == "__main__":
    case_report.main()
