"""A real node for the tests of a program.

    with DevNode() as node, quorum_client.connect(node.address) as client:
        client.create_topic("orders")
"""

import os
import re
import selectors
import shutil
import subprocess
import tempfile
import time
import weakref
from collections.abc import Iterable
from typing import IO, Self

from ._values import check_timeout

__all__ = ["DevNode"]


class DevNode:
    """Starts `quorumd dev` at a free port of 127.0.0.1, and waits until it takes calls.

    The node and its data go with `close`, with the end of a `with` block, or with the program.

    Args:
        quorumd: The program. None: that of the variable QUORUMD, or else `quorumd` in PATH.
        flags: More flags of `quorumd dev`, such as "--data-dir=DIR".
        timeout: The seconds for the start.

    Attributes:
        address: HOST:PORT, for `connect`.
    """

    def __init__(
        self,
        quorumd: str | os.PathLike[str] | None = None,
        *,
        flags: Iterable[str] = (),
        timeout: float = 60,
    ) -> None:
        deadline = time.monotonic() + check_timeout(timeout)
        name = os.fspath(quorumd or os.environ.get("QUORUMD") or "quorumd")
        program = shutil.which(name)
        if program is None:
            raise FileNotFoundError(
                f"{name} was not found; add quorumd to PATH, or set QUORUMD"
            )
        words = [program, "dev", "--listen-address=127.0.0.1:0", *flags]
        # A file, because a pipe that nobody reads would block the node.
        with tempfile.TemporaryFile() as log:
            process = subprocess.Popen(
                words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log
            )
            self._stop = weakref.finalize(self, _stop, process, os.getpid())
            try:
                assert process.stdout is not None
                ready = re.match(rb"ready address=(\S+)\s", _first_line(process.stdout, deadline))
            except BaseException:
                self.close()
                raise
            if ready is None:
                self.close()
                log.seek(0)
                text = log.read()[-4000:].decode(errors="replace").strip()
                raise RuntimeError(f"{' '.join(words)} did not become ready: {text}")
        self.address = ready[1].decode()

    def close(self) -> None:
        self._stop()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *unused: object) -> None:
        self.close()


def _first_line(output: IO[bytes], deadline: float) -> bytes:
    text = b""
    with selectors.DefaultSelector() as selector:
        selector.register(output, selectors.EVENT_READ)
        while b"\n" not in text and selector.select(min(deadline - time.monotonic(), 1e6)):
            if not (more := os.read(output.fileno(), 4096)):
                break
            text += more
    return text


def _stop(process: subprocess.Popen[bytes], parent: int) -> None:
    if os.getpid() != parent:
        return
    with process:
        process.terminate()
        try:
            process.wait(30)
        except subprocess.TimeoutExpired:
            process.kill()
