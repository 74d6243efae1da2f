"""The cluster of the runs `replays`, `backups` and `disks`, with tests/bench/disk_load.go."""

import contextlib
import os
import time
from collections.abc import Sequence
from dataclasses import replace

import clients
import lead
from clusters import Programs, Quorum
from processes import Process, Run
from session import Session


def build_client(session: Session) -> None:
    lead.build_go("tests/bench/disk_load.go", session.place.folder / "disk_load")


class DiskCluster(Quorum):
    """All clients call node 1."""

    def __init__(self, session: Session, programs: Programs, flags: Sequence[str] = ()) -> None:
        super().__init__(replace(programs, flags=[*flags, *programs.flags]), session.place)
        self._bench = clients.Bench(session)

    def control(self, line: str) -> None:
        self._bench.control(self, line)

    def create(self, topic: str, partitions: int, *settings: str) -> None:
        config = "".join(f" --config={setting}" for setting in settings)
        self.control(f"topic create {topic} --partitions={partitions} --replicas=3{config}")

    def client(self, verb: str, partitions: int, *words: object) -> Process:
        program = self.place.folder / "disk_load"
        return Process([program, verb, self.address(1), partitions, *words],
                       self.folder / f"{verb}.log", talks=True)

    def call(self, verb: str, partitions: int, *words: object) -> Run:
        with self.client(verb, partitions, *words) as client:
            return self.follow(client)

    def restart(self, cold: bool = False) -> float:
        """Kills node 1, and returns the seconds from its start until it is ready."""
        self.nodes[1].kill()
        if cold:
            self.evict()
        began = time.monotonic()
        self.start(1)
        self.await_ready(1)
        return time.monotonic() - began

    def evict(self) -> None:
        """Drops the files of node 1 from the page cache, and no others."""
        for path in (self.folder / "quorum1").rglob("*"):
            with contextlib.suppress(FileNotFoundError, IsADirectoryError), path.open("rb") as file:
                # The kernel keeps dirty pages.
                os.fsync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
