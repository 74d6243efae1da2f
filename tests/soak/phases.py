"""Gives three nodes one history after the other that leaves dead data. After each, every disk must
shrink to the size of docs/operations/sizing.md, "Disk", without an operator or further writes."""

import contextlib
import shutil
import time
from collections.abc import Callable
from pathlib import Path

from fixtures import NODES, started
from keyed_topic import KeyedTopic
from local_cluster import wait_until
from metered_cluster import MeteredCluster
from series import promised_bytes
from small_disks import MIB

KIB, DISK_BYTES = 1 << 10, 1 << 30
# A phase leaves 64 MiB of dead values on each node. Segments this small cannot excuse them.
PARTITIONS, SEGMENT_BYTES = 16, 128 * KIB
COMPACT = f"--config=cleanup.policy=compact --config=segment.bytes={SEGMENT_BYTES}"
# Distinct keys take this share of the space above the low-water mark.
DISTINCT_SHARE, DISTINCT_PARTITIONS = 0.6, 64
# No node may compact in so many samples in a row, one each second.
SILENT_SAMPLES = 30
# These waits span whole compactions, so they get more time than one that only ends a hang.
PATIENCE_SECONDS = 600


class Phases:
    def __init__(self, cluster: MeteredCluster) -> None:
        self._cluster = cluster

    def _create(self, name: str, partitions: int = PARTITIONS, config: str = COMPACT) -> KeyedTopic:
        self._cluster.ctl(f"topic create {name} --partitions={partitions} --replicas=3 {config}")
        return KeyedTopic(self._cluster, name, partitions)

    def _stored(self, node: int) -> int:
        """Sizing counts the reserve and the WAL among its fixed 1 GiB."""
        self._cluster.check_runs(node)
        data, size = self._cluster.data(node), 0
        for path in data.rglob("*"):
            if path != data / "reserve" and path.suffix != ".log":
                with contextlib.suppress(FileNotFoundError):
                    size += 512 * path.stat().st_blocks
        return size

    def _folds(self) -> list[float]:
        return [self._cluster.metrics(node)["quorum_folds_total"] for node in NODES]

    def _settle(self, title: str, topic: KeyedTopic) -> None:
        limit = promised_bytes(topic.live_bytes(), topic.partitions, SEGMENT_BYTES)
        began, sizes = time.monotonic(), []

        def fits() -> bool:
            sizes.append(max(map(self._stored, NODES)))
            return sizes[-1] <= limit

        def figures() -> str:
            return (f"{title}: {topic.live_bytes() / MIB:.1f} MiB are live, and the fullest disk "
                    f"went from {sizes[0] / MIB:.1f} to {sizes[-1] / MIB:.1f} MiB in "
                    f"{time.monotonic() - began:.0f} s; Sizing allows {limit / MIB:.1f}")

        try:
            wait_until("the disks shrink", fits, PATIENCE_SECONDS, pause=1)
        except AssertionError as error:
            raise AssertionError(f"{figures()} ({error})") from None
        topic.check()
        print(f"ok    {figures()}")

    def updates(self) -> KeyedTopic:
        topic = self._create("updates")
        for _ in range(64):
            topic.put(range(4), 16 * KIB)
        self._settle("updates", topic)
        return topic

    def shrinking_values(self) -> KeyedTopic:
        topic = self._create("shrinking")
        topic.put(range(256), 16 * KIB)
        topic.put(range(256), 8)
        self._settle("shrinking values", topic)
        return topic

    def few_large_deletions(self) -> KeyedTopic:
        topic = self._create("mixed")
        topic.put(range(8), 512 * KIB)
        topic.put(range(8, 1000), 8)
        topic.put(range(8), None)
        self._settle("deleting the few large keys", topic)
        return topic

    def distinct_keys(self) -> KeyedTopic:
        """Default segments leave the logs to early compaction, which frees nothing here. It must
        not fill the disks with its copies."""
        cluster = self._cluster
        topic = self._create("distinct", DISTINCT_PARTITIONS, "--config=cleanup.policy=compact")
        room = min(shutil.disk_usage(cluster.disk(node)).free
                   - cluster.metrics(node)["quorum_disk_low_water_bytes"] for node in NODES)
        keys = range(int(DISTINCT_SHARE * room / DISTINCT_PARTITIONS / (4 * KIB)))
        before = self._folds()
        topic.put(keys, 4 * KIB)
        wait_until("every node compacts early",
                   lambda: all(now > then for now, then in zip(self._folds(), before, strict=True)),
                   PATIENCE_SECONDS, pause=1)
        self._settle("distinct keys", topic)
        topic.put(keys, None)
        # With live keys, this would copy them all at once. Sizing asks for a larger disk for that.
        cluster.ctl(f"topic alter distinct --config=segment.bytes={SEGMENT_BYTES}")
        self._settle("deleting all keys", topic)
        return topic

    def restore(self) -> KeyedTopic:
        """The topic is not compacted before its backup, so the backup has its whole history."""
        cluster = self._cluster
        topic = self._create("restored", config="")
        for _ in range(64):
            topic.put(range(4), 16 * KIB)
        plain, keyed = (cluster.folder / name for name in ("plain.backup", "keyed.backup"))
        cluster.ctl(f"backup restored --to={plain}")
        cluster.ctl(f"rewrite restored --from={plain} --to={keyed} --compact")
        cluster.ctl(f"restore restored --from={keyed} --replace")
        cluster.ctl(f"topic alter restored --config=segment.bytes={SEGMENT_BYTES}")
        shutil.rmtree(plain)
        shutil.rmtree(keyed)
        self._settle("a restore", topic)
        return topic

    def silence(self, topic: KeyedTopic) -> None:
        """Compactions must end, because each rewrites live data."""
        counts: list[list[float]] = []

        def rests() -> bool:
            counts.append(self._folds())
            return len(counts) > SILENT_SAMPLES and counts[-1] == counts[-1 - SILENT_SAMPLES]

        wait_until("the nodes stop compacting", rests, PATIENCE_SECONDS, pause=1)
        self._settle("silence", topic)

    def run(self) -> None:
        # Each topic is deleted, so that its allowance does not hide the next one's dead data.
        phases: list[Callable[[], KeyedTopic]] = [
            self.updates, self.shrinking_values, self.few_large_deletions, self.distinct_keys]
        for phase in phases:
            self._cluster.ctl(f"topic delete {phase().name}")
        self.silence(self.restore())


def run(programs: Path, output: Path, flags: list[str]) -> None:
    with started(programs, output, DISK_BYTES, flags) as cluster:
        Phases(cluster).run()
