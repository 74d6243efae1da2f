"""Programs that a test starts in its own namespaces, and nodes that run like pods.

Node N listens at 127.0.0.N with the usual ports. `operations_document.enter_namespaces` must have
run, so that these are free. The test's arguments are QUORUMD QUORUMCTL.
"""

import os
import signal
import subprocess
import sys
import tempfile
import unittest
from typing import Any

from local_cluster import WAIT_SECONDS, http_get, wait_until

QUORUMD, QUORUMCTL = (os.path.abspath(path) for path in sys.argv[1:3])
# Linux drops a signal to process 1 unless that has prepared for it.
AS_PROCESS_ONE = ["unshare", "--pid", "--fork", "--kill-child"]


class Program:
    """Runs in the background, with all its output in a file."""

    def __init__(self, words: list[str], log: str, **settings: Any) -> None:
        self._log = log
        with open(log, "wb") as stream:
            settings.setdefault("stdout", stream)
            self.process = subprocess.Popen(
                words, stderr=stream, start_new_session=True, **settings
            )

    def log(self) -> str:
        with open(self._log, encoding="utf-8", errors="replace") as stream:
            return stream.read()

    def await_log(self, text: str) -> None:
        wait_until(text, lambda: self.process.poll() is not None or text in self.log())
        assert text in self.log(), f"ended without {text!r}:\n{self.log()}"

    def wait(self) -> int:
        return self.process.wait(WAIT_SECONDS)

    def stop(self, number: int = signal.SIGTERM) -> int:
        if self.process.poll() is None:
            os.killpg(self.process.pid, number)
        return self.wait()


def page(address: str, path: str) -> tuple[int, str]:
    return http_get(f"http://{address}{path}")


def ctl(address: str, *words: str) -> str:
    done = subprocess.run(
        [QUORUMCTL, f"--bootstrap={address}", *words], capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


class ProgramsTest(unittest.TestCase):
    def setUp(self) -> None:
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.folder = scratch.name
        self._started = 0

    def start(self, words: list[str], **settings: Any) -> Program:
        self._started += 1
        program = Program(words, f"{self.folder}/log{self._started}", **settings)
        self.addCleanup(program.stop, signal.SIGKILL)
        return program

    def data(self, node: int) -> str:
        return f"{self.folder}/data{node}"

    def quorumd(self, verb: str, node: int) -> list[str]:
        identity = [f"--data-dir={self.data(node)}", "--cluster-id=demo", f"--node-id={node}"]
        return [QUORUMD, verb, *identity]

    def serve(self, node: int, *flags: str, **settings: Any) -> Program:
        words = self.quorumd("serve", node) + [
            f"--listen-address=127.0.0.{node}:7101",
            f"--http-address=127.0.0.{node}:7201",
            "--bootstrap=127.0.0.1:7101,127.0.0.2:7101,127.0.0.3:7101",
        ]
        program = self.start(words + list(flags), **settings)
        program.await_log("serving node=")
        return program
