"""Starts and ends the processes of the benchmark, and reads their costs from the kernel."""

import contextlib
import json
import os
import subprocess
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

# One measurement, as it stands on a line of the results.
Run = dict[str, Any]


class Failure(Exception):
    """A measurement is not possible. The text says why."""


class Process:
    """A child process whose errors go to a log. A process that talks has pipes for its input and
    its output."""

    def __init__(self, command: Sequence[object], log: Path, talks: bool = False) -> None:
        self.log = log
        with log.open("a") as file:
            try:
                self.popen = subprocess.Popen(
                    [str(word) for word in command], text=True, stderr=file,
                    stdin=subprocess.PIPE if talks else subprocess.DEVNULL,
                    stdout=subprocess.PIPE if talks else file)
            except OSError as error:
                raise Failure(f"cannot start {command[0]}: {error.strerror}") from error
        self.pid = self.popen.pid

    def __enter__(self) -> Process:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()

    def kill(self) -> None:
        self.popen.kill()
        self.popen.wait()
        self.close_input()
        if self.popen.stdout:
            self.popen.stdout.close()

    def failure(self, what: str) -> Failure:
        lines = self.log.read_text(errors="replace").splitlines()
        fatal = [line for line in lines if line[:1] == "F" and line[1:5].isdigit()]
        return Failure(f"{self.log.stem} {what}: {' / '.join(fatal[-1:] or lines[-3:])[:600]}")

    def succeed(self) -> None:
        """Waits for the end of the process."""
        with self:
            if self.popen.wait() != 0:
                raise self.failure("has failed")

    def say(self, line: str) -> None:
        try:
            print(line, file=self.popen.stdin, flush=True)
        except BrokenPipeError:
            raise self.failure("has ended") from None

    def close_input(self) -> None:
        if self.popen.stdin:
            with contextlib.suppress(BrokenPipeError):
                self.popen.stdin.close()

    def hear(self, seconds_max: float) -> str:
        """Returns the next line. The process is killed if it is silent for so long."""
        assert self.popen.stdout
        watchdog = threading.Timer(seconds_max, self.popen.kill)
        watchdog.daemon = True
        watchdog.start()
        try:
            line = self.popen.stdout.readline()
        finally:
            watchdog.cancel()
        if not line:
            raise self.failure("has ended without a result")
        return line.strip()

    def result(self, on_event: Callable[[str], None], seconds_max: float) -> Run:
        """Reads up to a line of JSON. The lines before it are events."""
        while not (line := self.hear(seconds_max)).startswith("{"):
            on_event(line)
        return dict(json.loads(line))


def on_cores(cores: Sequence[int], command: Sequence[object]) -> Sequence[object]:
    """Without cores, the command may use all."""
    return ["taskset", "--cpu-list", ",".join(map(str, cores)), *command] if cores else command


def cpu_seconds(pid: int) -> float:
    # The number that clock_getcpuclockid(3) gives. /proc has only steps of 10 ms.
    return time.clock_gettime(~pid << 3 | 2)


def _fields(path: Path) -> dict[str, int]:
    """The numbers of a file with lines like "VmRSS: 123 kB". A thread may end at any time."""
    try:
        lines = [line.split() for line in path.read_text().splitlines()]
    except (FileNotFoundError, ProcessLookupError):
        return {}
    return {words[0][:-1]: int(words[1]) for words in lines if words[1:] and words[1].isdigit()}


def written_bytes(pid: int) -> int:
    """The bytes that a process has made the kernel write to a disk."""
    return _fields(Path(f"/proc/{pid}/io"))["write_bytes"]


def sent_bytes(pid: int) -> int:
    """The bytes that a process has passed to write(2), also for sockets."""
    return _fields(Path(f"/proc/{pid}/io"))["wchar"]


def _compiling_seconds(task: Path) -> float:
    """The CPU time of a thread if it is a compiler of a JVM, and otherwise 0."""
    try:
        if "CompilerThre" in (task / "comm").read_text():
            return int((task / "schedstat").read_text().split()[0]) / 1e9
    except (FileNotFoundError, ProcessLookupError):
        pass
    return 0


class Usage:
    """The totals of the servers, of their clients and of the machine at one moment."""

    def __init__(self, servers: Sequence[int], clients: Sequence[int]) -> None:
        self.time = time.monotonic()
        self.cpu = [cpu_seconds(pid) for pid in servers]
        self.clients_cpu = sum(map(cpu_seconds, clients))
        # The columns are: cpu user nice system idle iowait irq softirq steal.
        ticks = Path("/proc/stat").read_text().split()
        self.machine_cpu = sum(int(ticks[i]) for i in (1, 2, 3, 6, 7)) / os.sysconf("SC_CLK_TCK")
        self.stolen_cpu = int(ticks[8]) / os.sysconf("SC_CLK_TCK")
        folders = [Path(f"/proc/{pid}") for pid in servers]
        self.rss_mib = max(_fields(one / "status").get("VmRSS", 0) for one in folders) / 1024
        self.peak_mib = max(_fields(one / "status").get("VmHWM", 0) for one in folders) / 1024
        self.written = sum(_fields(one / "io").get("write_bytes", 0) for one in folders)
        tasks = [task for one in folders for task in (one / "task").iterdir()]
        self.switches = {
            task: sum(n for name, n in _fields(task / "status").items() if "ctxt_switches" in name)
            for task in tasks
        }
        self.compiling = {task: _compiling_seconds(task) for task in tasks}

    def since(self, before: Usage) -> Run:
        """The costs as rates. The switches of threads that have ended meanwhile are missing."""
        seconds = self.time - before.time
        shares = [(now - then) / seconds for now, then in zip(self.cpu, before.cpu, strict=True)]
        clients = (self.clients_cpu - before.clients_cpu) / seconds
        machine = (self.machine_cpu - before.machine_cpu) / seconds
        switches = (max(0, n - before.switches.get(task, 0)) for task, n in self.switches.items())
        compiling = (max(0, n - before.compiling.get(task, 0))
                     for task, n in self.compiling.items())
        return {
            "compiler_cpu_share": sum(compiling) / seconds,
            "cpu_share_by_node": shares,
            "client_cpu_share": clients,
            "foreign_cpu_share": machine - clients - sum(shares),
            "stolen_cpu_share": (self.stolen_cpu - before.stolen_cpu) / seconds,
            "switches_per_second": sum(switches) / seconds,
            "written_bytes_per_second": (self.written - before.written) / seconds,
            "rss_mib": self.rss_mib,
            "peak_mib": self.peak_mib,
        }
