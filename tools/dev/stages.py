"""Runs stages of stages.txt in the present tree, one after the other: stages.py NAME_OR_TIER...

A failed stage does not stop later ones. The last lines name each failed test, and end with
"N passed, N failed".
"""

import contextlib
import ctypes
import dataclasses
import os
import re
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterable
from pathlib import Path
from typing import IO

import failed_tests

TABLE = "tools/dev/stages.txt"
_TIERS = ("test", "gate", "full", "brief", "release", "named")
_LANES = ("timed", "lax", "idle", "alone")
_PRELUDE = ("set -euo pipefail; source tools/dev/common.bash; source tools/dev/stages.bash; "
            "use_bazel; use python; ")
# As in common.bash.
_CANNOT_RUN = 77
_PR_SET_CHILD_SUBREAPER = 36
# How long a stopped stage may take to clean up.
_STOP_SECONDS = 60


@dataclasses.dataclass(frozen=True)
class Stage:
    name: str
    tier: str
    # A pass depends on the repr, and holds in any lane.
    lane: str = dataclasses.field(repr=False)
    reads: tuple[str, ...]
    command: str


@dataclasses.dataclass
class Result:
    name: str
    seconds: float = 0
    cpu_seconds: float = 0
    passed: int = 0
    failed: int = 0
    skipped: int = 0
    reason: str = ""
    # The names of the failed tests.
    failures: list[str] = dataclasses.field(default_factory=list)


def parse(table: str) -> list[Stage]:
    rows = [line.split(maxsplit=4) for line in table.splitlines() if line[:1] not in ("", "#")]
    for row in rows:
        if len(row) != 5 or row[1] not in _TIERS or row[2] not in _LANES:
            sys.exit(f"dev: this row of {TABLE} needs five columns, with a tier and a lane: "
                     + " ".join(row))
    return [Stage(name, tier, lane, tuple(reads.split(",")), command)
            for name, tier, lane, reads, command in rows]


def choose(stages: list[Stage], words: Iterable[str]) -> list[Stage]:
    """The stages with these names or tiers, in the order of the table."""
    wanted = set(words)
    if unknown := wanted - {*_TIERS, *(stage.name for stage in stages)}:
        print(f"dev: there is no stage {min(unknown)}; there are:",
              *(stage.name for stage in stages), file=sys.stderr)
        sys.exit(2)
    return [stage for stage in stages if wanted & {stage.name, stage.tier}]


def family(root: int, workspace: Path | None = None) -> dict[int, int]:
    """Maps a process and its descendants to their clock ticks of CPU, which include those of their
    ended children. The Bazel server of `workspace` counts as a descendant, whoever started it."""
    children: dict[int, list[tuple[int, int]]] = {}
    server = f"\0--workspace_directory={workspace}\0".encode()
    for folder in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError, IndexError):
            fields = (folder / "stat").read_bytes().rpartition(b")")[2].split()
            pid, parent = int(folder.name), int(fields[1])
            if pid == root:
                parent = -1
            elif workspace and server in (folder / "cmdline").read_bytes():
                parent = root
            children.setdefault(parent, []).append((pid, sum(map(int, fields[11:15]))))
    found = children.get(-1, [])
    for pid, _ in found:
        found += children.get(pid, [])
    return dict(found)


def _cpu_seconds(tree: Path) -> float:
    return sum(family(os.getpid(), tree).values()) / os.sysconf("SC_CLK_TCK")


def _read_output(lines: IO[str], output: IO[str], result: Result) -> None:
    """Passes the lines on. The last counts are those of the stage."""
    last = ""
    with lines:
        for line in lines:
            print(line, end="", file=output, flush=True)
            last = line.strip() or last
            if found := re.fullmatch(r"(?:\w+: )?(\d+) passed, (\d+) failed\n", line):
                result.passed, result.failed = int(found[1]), int(found[2])
            elif found := re.match(r"(\d+) skipped, ", line):
                result.skipped += int(found[1])
                result.reason = last
            elif name := failed_tests.name_in(line):
                result.failures.append(name)
    result.reason = result.reason or last.removeprefix("dev: ")


def _signal_descendants(number: int) -> None:
    for pid in family(os.getpid()).keys() - {os.getpid()}:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def _wait(process: "subprocess.Popen[str]", reader: threading.Thread) -> int:
    """Also reaps the orphans, so that their CPU time is added to that of this process."""
    def stop(number: int, _: object) -> None:
        signal.signal(number, signal.SIG_IGN)
        _signal_descendants(number)
        # The next run must not meet a stage that still cleans up.
        reader.join(_STOP_SECONDS)
        _signal_descendants(signal.SIGKILL)
        sys.exit(128 + number)

    # Ctrl-C reaches the stage by itself.
    signal.signal(signal.SIGINT, lambda number, _: sys.exit(128 + number))
    signal.signal(signal.SIGTERM, stop)
    while (ended := os.wait())[0] != process.pid:
        pass
    process.returncode = os.waitstatus_to_exitcode(ended[1])
    return process.returncode


def run(stage: Stage, tree: Path, output: IO[str] = sys.stdout) -> Result:
    print(f"=== {stage.name}", flush=True)
    # Daemons, such as Bazel's server and the nodes of ./dev up, then stay our descendants.
    ctypes.CDLL(None).prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    result, began, cpu_before = Result(stage.name), time.monotonic(), _cpu_seconds(tree)
    process = subprocess.Popen(
        ["bash", "-c", _PRELUDE + stage.command], cwd=tree, text=True, errors="replace",
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    reader = threading.Thread(target=_read_output, args=(process.stdout, output, result),
                              daemon=True)
    reader.start()
    code = _wait(process, reader)
    reader.join()
    if code == _CANNOT_RUN and not result.failed:
        result.skipped = max(result.skipped, 1)
    elif code != 0 or not result.passed + result.skipped:
        result.failed = max(result.failed, 1)
    if not result.failed:
        # A test of a planted bug prints the failure that it expects.
        result.failures = []
    elif not result.failures:
        result.failures = [f"exit code {code}, after the line: {result.reason}"]
    result.seconds = time.monotonic() - began
    result.cpu_seconds = _cpu_seconds(tree) - cpu_before
    print(f"--- {stage.name}: {result.seconds:.0f} s, {result.cpu_seconds:.0f} s of CPU",
          flush=True)
    return result


def summarize(results: list[Result]) -> Result:
    """Prints a table, the reasons of skips and the failed tests, and returns the sums."""
    columns = ("seconds", "cpu_seconds", "passed", "failed", "skipped")
    total = Result("all")
    for column in columns:
        setattr(total, column, sum(getattr(one, column) for one in results))
    print(f"\n{'stage':18}", *(f"{column.replace('cpu_', 'CPU '):>11}" for column in columns))
    for one in [*results, total]:
        print(f"{one.name:18}", *(f"{getattr(one, column):11.0f}" for column in columns))
    print()
    for one in results:
        if one.skipped:
            print(f"skipped: {one.name}: {one.reason}")
    for one in results:
        for name in failed_tests.distinct(one.failures):
            print(f"failed: {one.name}: {name}")
    print(f"{total.passed} passed, {total.failed} failed")
    return total


def main() -> int:
    stages = choose(parse(Path(TABLE).read_text(encoding="utf-8")), sys.argv[1:])
    return 1 if summarize([run(stage, Path.cwd()) for stage in stages]).failed else 0


if __name__ == "__main__":
    sys.exit(main())
