"""The run `disks`: a heavy load on slow disks, and on nearly full ones."""

import contextlib
import json
import re
import shutil
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass

import far
from clusters import NODES, Programs
from disk_cluster import DiskCluster
from processes import Failure, Run
from session import Session

# A value is as large as a batch of 100 records. Only many writers keep the load heavy while an
# fsync takes long.
WRITERS, PARTITIONS, VALUE_BYTES = 512, 16, 25_600
WARMUP_SECONDS = 1
COUNTERS = {"stall_seconds": "quorum_rocksdb_stall_seconds_total",
            "elections": "quorum_elections_total"}
RETENTION = ("cleanup.policy=delete", "retention.bytes=4MiB", "segment.bytes=1MiB")


@dataclass(frozen=True)
class Disk:
    title: str
    fsync_ms: int = 0
    mb_per_second: int = 0
    # The space above the low-water mark, which all nodes share; 0 for that of the real disk.
    room_bytes: int = 0
    # Several memtables must fill up.
    seconds_min: float = 4


DISKS = (Disk("fsyncs of 50 ms", fsync_ms=50),
         Disk("fsyncs of 700 ms", fsync_ms=700, seconds_min=12),
         Disk("20 MB/s", mb_per_second=20, seconds_min=7),
         Disk("nearly full", room_bytes=2 << 30))


class _Cluster(DiskCluster):
    silence_max = 900.0

    def __init__(self, session: Session, programs: Programs, disk: Disk) -> None:
        free_min = shutil.disk_usage(session.place.folder).free - disk.room_bytes
        super().__init__(session, programs,
                         [f"--disk-free-min-bytes={free_min}"] if disk.room_bytes else [])
        self.disk = disk

    def command(self, node: int) -> Sequence[object]:
        return [self.place.folder / "slow_sync", f"-while={self.folder}/slow",
                f"-mb-per-second={self.disk.mb_per_second}", self.disk.fsync_ms,
                *super().command(node)]

    def total(self, counter: str) -> float:
        values = re.findall(rf"(?m)^{counter} (\S+)",
                            "".join(self.page(node, "/metrics") for node in NODES))
        if len(values) != len(NODES):
            raise Failure(f"only {len(values)} nodes have reported {counter}")
        return sum(map(float, values))

    def wal_bytes(self, node: int) -> int:
        """The node's own metric is up to 10 s old."""
        size = 0
        for path in (self.folder / f"quorum{node}").rglob("[0-9]*.log"):
            with contextlib.suppress(FileNotFoundError):
                size += path.stat().st_size
        return size


def _measure(cluster: _Cluster, seconds: float) -> Run:
    cluster.create("heavy", PARTITIONS, *(RETENTION if cluster.disk.room_bytes else ()))
    cluster.control("quorum alter heavy --nodes=1,2,3 --wait")
    cluster.control("elect heavy")
    before = {name: cluster.total(counter) for name, counter in COUNTERS.items()}
    # A start makes dozens of fsyncs, so the disk becomes slow only now.
    (cluster.folder / "slow").touch()
    command = [cluster.place.folder / "client_load", cluster.address(1), VALUE_BYTES]
    wal_bytes = 0
    with ThreadPoolExecutor() as pool, cluster.spawn("load", command, True) as client:
        client.say(json.dumps({"client": "append", "topic": "heavy", "partitions": PARTITIONS,
                               "outstanding": WRITERS, "warmup": WARMUP_SECONDS,
                               "length": seconds}))
        load = pool.submit(cluster.follow, client)
        while not wait([load], 0.05).done:
            wal_bytes = max(wal_bytes, *map(cluster.wal_bytes, NODES))
    run = load.result()
    run |= {name: cluster.total(counter) - before[name] for name, counter in COUNTERS.items()}
    return run | {"run": "disks", "disk": cluster.disk.title, "wal_mib": wal_bytes / 2**20,
                  "mb_per_second": run["calls"] * VALUE_BYTES / run["seconds"] / 1e6}


def disks(session: Session) -> None:
    far.build_tools(session.place.folder)
    for disk in DISKS:
        for side in session.turns(session.sides):
            with (session.attempt(f"disks, {disk.title}, {side.name}"),
                  _Cluster(session, side, disk) as cluster):
                run = _measure(cluster, max(disk.seconds_min, session.options.seconds))
                session.note(f"disks {disk.title}", side.name, run,
                             f": {run['mb_per_second']:.1f} MB/s, {run['errors']} errors")
