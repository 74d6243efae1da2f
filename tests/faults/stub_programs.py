"""The programs of docs/stubs.md, which use generated stubs. README.md says what they print."""

import contextlib
import functools
import os
import shlex
import signal
import subprocess
import threading

from drivers import Driver
from generated_stubs import ROOT
from group import Group

_BUILDING = threading.Lock()


class Job(Driver):
    """Has its own process group, so that a kill or a freeze reaches a script's children too."""

    def __init__(self, group: Group, name: str, words: list[str], *arguments: object) -> None:
        super().__init__(["setsid", *words, group.nodes, group.topic, *map(str, arguments)], name,
                         f"{name} in {group.topic}")
        group.adopt(self)

    def _signal(self, number: int) -> None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, number)

    def freeze(self) -> None:
        self._signal(signal.SIGSTOP)

    def thaw(self) -> None:
        self._signal(signal.SIGCONT)

    def kill(self) -> None:
        self.must_run = False
        self._signal(signal.SIGKILL)
        super().kill()


def _printed(*words: str) -> str:
    return subprocess.check_output(words, cwd=ROOT, text=True).splitlines()[-1]


@functools.cache
def _examples() -> dict[str, list[str]]:
    path = f"PATH={_printed('./dev', 'toolchain', 'grpcurl')}/bin:{os.environ['PATH']}"
    return {"rust": [_printed("tools/install/rust_jobs.sh")],
            "node": ["node", _printed("tools/install/node_jobs.sh") + "/jobs.ts"],
            "grpcurl": ["env", path, f"{ROOT}/client/examples/grpcurl/jobs.sh"]}


def programs(job: str) -> dict[str, list[str]]:
    """The commands for a job, by name. A variable such as QUORUM_STUB_LOCK replaces them."""
    if own := os.environ.get(f"QUORUM_STUB_{job.upper()}"):
        return {"own": shlex.split(own)}
    with _BUILDING:
        return {name: [*words, job] for name, words in _examples().items()
                if (name, job) != ("grpcurl", "worker")}
