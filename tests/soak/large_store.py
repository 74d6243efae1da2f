"""Measures one node with a large store: four topics of four partitions, with 32 KB batches."""

import contextlib
import operator
import os
import shutil
import time
from collections.abc import Iterator
from pathlib import Path

import bulk_appends
import generated_stubs
import small_disks
from local_cluster import wait_until
from metered_cluster import MeteredCluster
from small_disks import MIB

TOPICS, PARTITIONS, VALUE_SIZE = ("a", "b", "c", "d"), 4, 32_000
# For the low-water mark, the reserve and the file system's own data.
HEADROOM = 2048 * MIB
RESUME_SECONDS = 600


class LargeStore:
    def __init__(self, cluster: MeteredCluster, size: int, image: Path) -> None:
        self._cluster, self._size, self._image = cluster, size, image
        self._filler = 0

    @contextlib.contextmanager
    def _measured(self, title: str, restarts: bool = False) -> Iterator[None]:
        """Prints what node 1 has spent."""
        def counters() -> list[float]:
            return [self._cluster.cpu_seconds(1),
                    *(self._cluster.io(1, field) for field in ("syscr", "read_bytes", "wchar"))]

        began, before = time.monotonic(), [0] * 4 if restarts else counters()
        yield
        cpu, calls, read, written = map(operator.sub, counters(), before, strict=True)
        print(f"| {title} | {time.monotonic() - began:.1f} | {cpu:.1f} | {calls} | {read // MIB} "
              f"| {written // MIB} | {self._cluster.memory(1, 'VmHWM') // MIB} "
              f"| {(self._cluster.disk_used(1) - self._filler) // MIB} "
              f"| {self._cluster.files(1)} |")

    def _stop(self) -> None:
        assert self._cluster.terminate(1) == 0, "node 1 has not stopped cleanly"

    def _empty_page_cache(self) -> None:
        for path in [*self._cluster.data(1).rglob("*"), self._image]:
            with contextlib.suppress(FileNotFoundError, IsADirectoryError), path.open("rb") as file:
                os.fsync(file.fileno())
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

    def append(self) -> None:
        request = bulk_appends.request(TOPICS[0], PARTITIONS, VALUE_SIZE)
        for topic in TOPICS:
            self._cluster.create_topic(topic, PARTITIONS, replicas=1)
        for topic in TOPICS[1:]:
            request.MergeFrom(bulk_appends.request(topic, PARTITIONS, VALUE_SIZE))
        turns = -(-self._size // (len(TOPICS) * PARTITIONS * VALUE_SIZE))
        with self._cluster.channel(1) as channel:
            writer = bulk_appends.BulkAppends(channel)
            for half in ("first", "second"):
                with self._measured(f"appends, {half} half"):
                    for _ in range(-(-turns // 2)):
                        writer.append(request)

    def start_cold(self) -> None:
        self._stop()
        self._empty_page_cache()
        with self._measured("cold start", restarts=True):
            self._cluster.start()

    def scrub(self) -> None:
        def scrubbed() -> float:
            return self._cluster.metrics(1)["quorum_scrubbed_bytes_total"]

        flags = self._cluster.flags
        self._stop()
        self._cluster.flags = [*flags, "--scrub-period-ms=1000", f"--scrub-rate={1 << 40}"]
        self._cluster.start()
        self._empty_page_cache()
        # One pass follows the other, so it does not matter where this one begins.
        end = scrubbed() + self._size
        with self._measured("scrub, without a rate limit"):
            wait_until("a pass", lambda: scrubbed() >= end, self._cluster.wait_seconds, pause=0.5)
        self._stop()
        self._cluster.flags = flags
        self._cluster.start()

    def add_replica(self) -> None:
        self._cluster.join_with_empty_disk(2)
        self._cluster.await_ready(2)
        with self._measured("new replica, at the leader"):
            for topic in TOPICS:
                self._cluster.ctl(f"quorum alter {topic} --nodes=1,2 --wait")
        for topic in TOPICS:
            self._cluster.ctl(f"quorum alter {topic} --nodes=1 --wait")
        self._cluster.kill(2)
        del self._cluster.addresses[2]

    def delete_on_full_disk(self) -> None:
        low_water = int(self._cluster.metrics(1)["quorum_disk_low_water_bytes"])
        self._filler = small_disks.fill(self._cluster.disk(1), left=low_water - 32 * MIB)
        request = bulk_appends.request(TOPICS[1], 1, 1)
        with self._cluster.channel(1) as channel:
            writer = bulk_appends.BulkAppends(channel)
            wait_until("STORAGE_FULL", lambda: not writer.fits(request), RESUME_SECONDS, pause=0.5)
            with self._measured("full disk: from deleting a quarter to the next append"):
                self._cluster.ctl(f"topic delete {TOPICS[0]}")
                wait_until("an append", lambda: writer.fits(request), RESUME_SECONDS, pause=0.5)


def run(programs: Path, output: Path, size: int, flags: list[str]) -> bool:
    disk = size * 11 // 10 + HEADROOM
    assert shutil.disk_usage(output).free > 2 * disk, f"{output} needs {2 * disk // MIB} MiB"
    generated_stubs.make(str(output / "stubs"))
    with contextlib.ExitStack() as stack:
        for node in (1, 2):
            image = output / f"disk{node}.img"
            stack.callback(image.unlink, missing_ok=True)
            stack.enter_context(small_disks.in_file(output / f"disk{node}", disk, image))
        cluster = stack.enter_context(
            MeteredCluster(f"{programs}/quorumd", f"{programs}/quorumctl", output, nodes=1))
        cluster.wait_seconds = 3600
        # Node 2 must get only the replicas that are measured.
        cluster.flags = ["--metadata-voters=1", "--balance-after-ms=0", *flags]
        cluster.start()
        print(f"| {size / 1e9:.3g} GB | seconds | CPU seconds | read calls | MiB read from disk "
              "| MiB written | peak RSS, MiB | disk, MiB | files |\n" + "| --- " * 9 + "|")
        store = LargeStore(cluster, size, output / "disk1.img")
        store.append()
        store.start_cold()
        store.scrub()
        store.add_replica()
        store.delete_on_full_disk()
    return True
