"""Makes all partitions due for compaction at once, on disks that cannot hold their keys twice. The
compactions must happen, and must not push a disk below its low-water mark."""

from pathlib import Path

from fixtures import NODES, started
from keyed_topic import KeyedTopic
from local_cluster import wait_until
from metered_cluster import MeteredCluster
from small_disks import MIB
from soak import HOLDERS

DISK_BYTES, LIVE_BYTES, FREE_MIN_BYTES = 832 * MIB, 320 * MIB, 256 * MIB
PARTITIONS, VALUE_BYTES = 64, 4096
# The burst is over when no node compacts in so many samples in a row, five each second.
SILENT_SAMPLES = 75
# The paced burst takes about four minutes.
LIMIT_SECONDS = 900


def _usage(cluster: MeteredCluster, node: int) -> str:
    metrics = cluster.metrics(node)
    sizes = {holder: metrics[f'quorum_stored_bytes{{holder="{holder}"}}'] for holder in HOLDERS}
    held = ", ".join(f"{holder} {size / MIB:.0f}" for holder, size in sizes.items())
    return (f"node {node}: {metrics['quorum_folds_total']:.0f} compactions; MiB: free "
            f"{metrics['quorum_disk_free_bytes'] / MIB:.0f}, {held}")


def _burst(cluster: MeteredCluster) -> None:
    topic, probe = KeyedTopic(cluster, "distinct", PARTITIONS), KeyedTopic(cluster, "probe", 1)
    for one in (topic, probe):
        cluster.ctl(f"topic create {one.name} --partitions={one.partitions} --replicas=3 "
                    "--config=cleanup.policy=compact")
    topic.put(range(LIVE_BYTES // PARTITIONS // VALUE_BYTES), VALUE_BYTES)
    print(f"      written; {_usage(cluster, 1)}")
    cluster.ctl("topic alter distinct --config=segment.bytes=128KiB")
    counts: list[list[float]] = []

    def is_over() -> bool:
        probe.put(range(1), 8)
        counts.append([cluster.metrics(node)["quorum_folds_total"] for node in NODES])
        return (min(counts[-1]) >= PARTITIONS and len(counts) > SILENT_SAMPLES
                and counts[-1] == counts[-1 - SILENT_SAMPLES])

    wait_until("every node compacts, and then rests", is_over, LIMIT_SECONDS, pause=0.2)
    # A disk can fall below the mark between two probes, and one such disk refuses no append.
    for node in NODES:
        for line in Path(cluster.log(node)).read_text().splitlines():
            assert "the disk is nearly full" not in line and "the disk is full" not in line, line
    topic.check()


def run(programs: Path, output: Path, flags: list[str]) -> None:
    with started(programs, output, DISK_BYTES,
                 [f"--disk-free-min-bytes={FREE_MIN_BYTES}", *flags]) as cluster:
        try:
            _burst(cluster)
        finally:
            for node in NODES:
                cluster.check_runs(node)
                print(f"      {_usage(cluster, node)}")
    print("ok    a burst of compactions has left every disk above its low-water mark")
