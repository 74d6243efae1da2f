"""Runs stages side by side in the lanes of stages.txt.

Each lane has a worker process, a lock and a tree. All runs share the locks, so a machine runs at
most one stage of each lane. The paths of the trees repeat, so that Bazel keeps its outputs.
"""

import contextlib
import ctypes
import fcntl
import multiprocessing
import multiprocessing.connection
import os
import signal
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

import stages
from stages import Result, Stage

# The first lock names the tree. The order is the same for all runs, so that none deadlocks.
_LOCKS = {"timed": ("timed",), "lax": ("lax",), "idle": ("idle",),
          "alone": ("timed", "lax", "idle")}
_IDLE_NICENESS = 19
# A stage waits for these builds, so they go before those of the idle lane.
_LAX_BUILD_NICENESS = 10
_TREE_VARIABLE = "QUORUM_LANE_TREE"
_PR_SET_PDEATHSIG = 1
_FORK = multiprocessing.get_context("fork")


@contextlib.contextmanager
def _lock(path: Path) -> Iterator[None]:
    with path.open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            print(f"dev: waiting for another ./dev qualify in the lane {path.stem}", flush=True)
            fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def _lower_sessions(pids: Iterable[int], niceness: int) -> None:
    """With sched_autogroup_enabled, Linux compares the niceness of processes only within a session.
    Each session has a niceness of its own, which starts at 0, and Bazel starts new sessions."""
    for pid in pids:
        # The process may have ended. Without root, Linux also allows only ten writes a second.
        with contextlib.suppress(OSError):
            group = Path(f"/proc/{pid}/autogroup")
            # A worker that has only just started is still in the session of the user's terminal.
            if os.getsid(pid) != os.getsid(0) and f"nice {niceness}" not in group.read_text():
                group.write_text(str(niceness))


def _bazel_servers(tree: Path) -> Iterator[int]:
    """The servers that the stages in this tree have started, also for other workspaces. A server
    is no descendant of its stage, but it inherits the environment."""
    mark = os.fsencode(f"{_TREE_VARIABLE}={tree}")
    for folder in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if (b"\0--workspace_directory=" in (folder / "cmdline").read_bytes()
                    and mark in (folder / "environ").read_bytes().split(b"\0")):
                yield int(folder.name)


def _lower_builds(tree: Path) -> None:
    """Lets Bazel yield the CPU, but not the nodes that the stages start."""
    pids = [pid for server in _bazel_servers(tree) for pid in stages.family(server)]
    for pid in pids:
        # Each thread has its own niceness, which the processes that it starts inherit.
        with contextlib.suppress(OSError):
            for thread in os.listdir(f"/proc/{pid}/task"):
                os.setpriority(os.PRIO_PROCESS, int(thread), _LAX_BUILD_NICENESS)
    _lower_sessions(pids, _LAX_BUILD_NICENESS)


class Lanes:
    """One run. `run_stage` is called in a worker that holds the locks of the stage's lane."""

    def __init__(self, folder: Path, run_stage: Callable[[Stage, Path], Result | None]) -> None:
        self._folder, self._run_stage = folder, run_stage
        self._finished: multiprocessing.SimpleQueue[Result] = _FORK.SimpleQueue()
        self._began = time.monotonic()
        self.results: list[Result] = []
        self.load_max = 0.0

    @property
    def seconds(self) -> float:
        return time.monotonic() - self._began

    def run(self, chosen: list[Stage]) -> None:
        # In its place in the table, a stage that runs alone would keep the lanes waiting.
        for lanes in (("timed", "lax", "idle"), ("alone",)):
            self._run_lanes({lane: [one for one in chosen if one.lane == lane] for lane in lanes})

    def _run_lanes(self, queues: dict[str, list[Stage]]) -> None:
        workers = {lane: _FORK.Process(target=self._work, args=(lane, queue, os.getpid()))
                   for lane, queue in queues.items() if queue}
        try:
            for worker in workers.values():
                worker.start()
            while running := {lane: one for lane, one in workers.items() if one.is_alive()}:
                if "idle" in running and (pid := running["idle"].pid):
                    _lower_sessions(stages.family(pid, self._folder / "idle"), _IDLE_NICENESS)
                if "lax" in running:
                    _lower_builds(self._folder / "lax")
                multiprocessing.connection.wait([one.sentinel for one in running.values()], 1)
                self._collect()
        finally:
            stopping = [one for one in workers.values() if one.is_alive()]
            for worker in stopping:
                worker.terminate()
            for worker in stopping:
                worker.join()
            self._collect()

    def _collect(self) -> None:
        self.load_max = max(self.load_max, os.getloadavg()[0])
        while not self._finished.empty():
            self.results.append(self._finished.get())

    def _work(self, lane: str, queue: list[Stage], parent: int) -> None:
        # Signals for the run do not reach this session, so the worker stops when its parent ends.
        os.setsid()
        ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGTERM, 0, 0, 0)
        if os.getppid() != parent:
            return
        if lane == "idle":
            os.nice(_IDLE_NICENESS)
        tree = self._folder / _LOCKS[lane][0]
        os.environ[_TREE_VARIABLE] = str(tree)
        for stage in queue:
            with contextlib.ExitStack() as locks:
                for name in _LOCKS[lane]:
                    locks.enter_context(_lock(self._folder / f"{name}.lock"))
                if result := self._run_stage(stage, tree):
                    self._finished.put(result)
