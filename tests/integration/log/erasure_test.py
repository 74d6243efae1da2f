"""With max.compaction.lag.ms, a deleted value leaves every file of every node.

usage: erasure_test.py QUORUMD QUORUMCTL

The search also looks inside compressed batches, and finds each value before the test deletes it.
"""

import os
import pathlib
import secrets
import subprocess
import sys
import tempfile
import unittest

import case_report
from local_cluster import LocalCluster, wait_until
from stored_frames import COMPRESSED, await_forms, files_of, forms_of

QUORUMD, QUORUMCTL = (os.path.abspath(path) for path in sys.argv[1:3])
LAG = "max.compaction.lag.ms=2000"
# It makes a batch worth compressing, which hides the value from a search of the bare files.
PADDING = secrets.token_hex(2048)


class ErasureTest(unittest.TestCase):
    settings: tuple[str, ...] = ("cleanup.policy=compact",)

    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.cluster = self.enterContext(LocalCluster(QUORUMD, str(self.folder)))
        self.cluster.flags = ["--compress-batches=true"]
        self.start()

    def start(self) -> None:
        for node in self.cluster.addresses:
            self.cluster.start_node(node)

    def attempt(self, *words: str) -> subprocess.CompletedProcess[str]:
        bootstrap = ",".join(self.cluster.addresses.values())
        command = [QUORUMCTL, f"--bootstrap={bootstrap}", *words]
        return subprocess.run(command, capture_output=True, text=True, check=False)

    def ctl(self, *words: str) -> str:
        done = self.attempt(*words)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def holds(self, node: int, value: str) -> bool:
        """Also true if files have come or gone meanwhile, because the value may have moved."""
        directory = self.folder / f"data{node}"
        files = files_of(directory)
        return any(forms_of(directory, value.encode())) or files != files_of(directory)

    def await_holders(self, value: str, count: int) -> None:
        wait_until(
            f"{count} nodes have {value} in their files",
            lambda: sum(self.holds(node, value) for node in self.cluster.addresses) == count,
            pause=0.5,
        )

    def put(self, topic: str, key: str) -> str:
        value = secrets.token_hex(16)
        self.ctl("append", f"{topic}:0", f"--key={key}", value + PADDING)
        self.await_holders(value, 3)
        return value

    def create(self, topic: str, *settings: str) -> None:
        words = [f"--config={setting}" for setting in (*self.settings, *settings)]
        words = ["topic", "create", topic, "--replicas=3", *words]
        wait_until("three nodes take the topic", lambda: self.attempt(*words).returncode == 0)

    def test_deleted_and_overwritten_values_leave_all_files(self) -> None:
        self.create("people", LAG)
        self.assertIn(LAG, self.ctl("topic", "describe", "people"))
        kept, deleted, overwritten = (self.put("people", key) for key in ("a", "b", "c"))
        wait_until("a fold", lambda: "image fold" in self.ctl("quorum", "describe", "people:0"))

        self.ctl("append", "people:0", "--key=b", "--tombstone")
        self.await_holders(deleted, 0)

        self.ctl("append", "people:0", "--key=c", "new")
        for node in self.cluster.addresses:
            self.cluster.kill(node)
        self.start()
        self.await_holders(overwritten, 0)
        self.await_holders(kept, 3)
        self.assertEqual(self.ctl("table", "people:0").split(), ["a", kept + PADDING, "c", "new"])

    def test_a_restored_topic_keeps_the_setting_and_erases_too(self) -> None:
        self.create("people", "max.compaction.lag.ms=3600000")
        deleted = self.put("people", "a")
        self.ctl("append", "people:0", "--key=a", "--tombstone")
        backup = self.folder / "backup"
        self.ctl("backup", "people", f"--to={backup}")
        self.ctl("restore", "people", f"--from={backup}", "--as=copy")
        self.assertIn("max.compaction.lag.ms=3600000", self.ctl("topic", "describe", "copy"))
        for topic in ("people", "copy"):
            self.ctl("topic", "alter", topic, f"--config={LAG}")
        self.await_holders(deleted, 0)

    def test_the_search_finds_a_value_that_is_stored_only_in_compressed_form(self) -> None:
        wait_until("three nodes take the topic",
                   lambda: self.attempt("topic", "create", "log", "--replicas=3").returncode == 0)
        value = self.put("log", "a")
        self.assertEqual(await_forms(self.folder / "data1", value.encode()), [COMPRESSED])


class ErasureWithHistoryTest(ErasureTest):
    settings = (*ErasureTest.settings, "history.ms=1d")

    def test_a_value_is_erased_while_the_history_always_has_newer_writes(self) -> None:
        self.create("people", LAG)
        deleted = self.put("people", "a")
        self.ctl("append", "people:0", "--key=a", "--tombstone")

        def is_erased() -> bool:
            self.ctl("append", "people:0", "--key=b", "busy")
            return not any(self.holds(node, deleted) for node in self.cluster.addresses)

        wait_until("no node has the value", is_erased, pause=0.2)


if __name__ == "__main__":
    case_report.main()
