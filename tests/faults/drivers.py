"""A running driver, and the lines that it has printed. driver.py describes the protocol."""

import contextlib
import queue
import signal
import subprocess
import tempfile
import threading
from collections.abc import Sequence
from typing import NamedTuple

from local_cluster import WAIT_SECONDS


class Grant(NamedTuple):
    partition: int
    token: int
    # The members with plain stubs have no table.
    rows: int = 0
    n: int = 0


class Driver:
    def __init__(self, words: Sequence[str], name: str, title: str) -> None:
        self.name, self.title = name, title
        # A file, because a pipe that nobody reads would block the driver.
        self._errors = tempfile.NamedTemporaryFile("a+", errors="replace")
        self.process = subprocess.Popen(
            words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._errors, text=True
        )
        self.lines: list[str] = []
        self._answers: queue.SimpleQueue[str] = queue.SimpleQueue()
        # False once the case expects the driver to end.
        self.must_run = True
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self) -> None:
        with self.process.stdout as output:
            for line in output:
                # A kill can cut the last line short.
                if line.endswith("\n"):
                    self.lines.append(line.strip())
                    if line.startswith("done "):
                        self._answers.put(line)
        self._answers.put("")

    def said(self, kind: str) -> list[list[str]]:
        """The words after `kind`, of each line that begins with it."""
        return [line.split()[1:] for line in self.lines[:] if line.startswith(kind + " ")]

    def errors(self) -> str:
        with open(self._errors.name, errors="replace") as file:
            return file.read()

    def report(self) -> str:
        lines = [line[:200] for line in self.lines[-8:]]
        return f"--- {self.title}: {lines}\n{self.errors()[-1200:]}".rstrip()

    def grants(self) -> list[Grant]:
        return [Grant(*map(int, words)) for words in self.said("own")]

    def owned(self) -> dict[int, int]:
        """The token of each partition whose function runs."""
        tokens: dict[int, int] = {}
        for kind, *words in map(str.split, self.lines[:]):
            if kind == "own":
                assert int(words[0]) not in tokens, f"{self.title} runs {words[0]} twice"
                tokens[int(words[0])] = int(words[1])
            elif kind == "end":
                assert tokens.pop(int(words[0])) == int(words[1])
        return tokens

    def tell(self, command: str) -> None:
        print(command, file=self.process.stdin, flush=True)

    def ask(self, command: str) -> str:
        """Returns the line `done ...` that answers the command."""
        self.tell(command)
        answer = self._answers.get(timeout=WAIT_SECONDS)
        assert answer, f"{self.title} has ended"
        return answer

    def freeze(self) -> None:
        self.process.send_signal(signal.SIGSTOP)

    def thaw(self) -> None:
        self.process.send_signal(signal.SIGCONT)

    def logged(self, text: str) -> list[str]:
        return [line for line in self.errors().splitlines() if text in line]

    def leave(self) -> None:
        self.must_run = False
        self.process.stdin.close()
        assert self.exit() == "ok", f"{self.title}: {self.lines[-1]}"

    def wait(self) -> int:
        """Waits for the end of the program, and returns its exit code."""
        self.must_run = False
        code = self.process.wait(WAIT_SECONDS)
        self._reader.join()
        return code

    def exit(self) -> str:
        """Waits for an orderly end of the program, and returns the words after `exit`."""
        assert self.wait() == 0, f"{self.title} has crashed"
        assert not self.owned(), f"{self.title} has ended before its functions: {self.owned()}"
        return self.lines[-1].removeprefix("exit ")

    def kill(self) -> None:
        self.must_run = False
        self.process.kill()
        self.wait()
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.close()

    def close(self) -> None:
        self.kill()
        self._errors.close()
