"""The run `backups`: whether the cost of `backup --into` grows with the length of its series."""

import time

from disk_cluster import DiskCluster, build_client
from session import Session

# The live data of each topic is steady: 100 keys, or 128 KiB of records, in each partition.
TOPICS = {"compacted": ("cleanup.policy=compact",),
          "retained": ("cleanup.policy=delete", "retention.bytes=128KiB")}
# A run verifies all bytes of its base, so larger values would hide the cost of the files.
PARTITIONS, VALUE_BYTES = 5, 100
# These batches exceed the retention before the first backup.
FIRST_BATCHES = {"compacted": 100, "retained": 1400}
# Merges make single runs differ. So the last runs up to each mark are the rounds of its figure.
WINDOW = 10


def backups(session: Session) -> None:
    build_client(session)
    last = session.options.backups
    with DiskCluster(session, session.sides[0]) as cluster:
        for topic, settings in TOPICS.items():
            cluster.create(topic, PARTITIONS, *settings)
            cluster.call("fill", PARTITIONS, FIRST_BATCHES[topic], VALUE_BYTES, topic)
        series = cluster.folder / "series"
        command = [session.options.quorumctl, "backup", "--all", f"--into={series}", "--keep=1",
                   f"--bootstrap={cluster.address(1)}"]
        for number in range(1, last + 1):
            cluster.call("fill", PARTITIONS, 1, VALUE_BYTES, *TOPICS)
            began = time.monotonic()
            cluster.spawn("backup", command).succeed()
            ms = 1000 * (time.monotonic() - began)
            mark = last // 10 if number <= last // 10 else last
            if mark - number < WINDOW:
                sizes = [path.stat().st_size for path in series.glob("*/*")]
                session.round = WINDOW - (mark - number)
                run = {"run": "backup", "mark": mark, "ms": ms, "files": len(sizes),
                       "mb": sum(sizes) / 1e6}
                session.note("backups", cluster.name, run,
                             f", run {number:,}: {len(sizes):,} files, {ms:.0f} ms")
        command = [session.options.quorumctl, "verify", "--complete", series]
        cluster.spawn("verify", command).succeed()
