"""The run `replays`: reads from the disk by many readers, and with a cold page cache."""

from clusters import Programs
from disk_cluster import DiskCluster, build_client
from processes import Failure, read_bytes
from session import Session

# The cache is as small as it can be, and one shard has all of it. The scrub would fill the page
# cache, and the balancer would move leaders.
FLAGS = ("--cache-bytes=1MiB", "--shards=1", "--scrub-period-ms=0", "--balance-after-ms=0")
PARTITIONS, VALUE_BYTES = 8, 1000
# In each partition: of the topic that is replayed, and of that with many partitions.
BATCHES, START_BATCHES = 4000, 50
FEW_READERS = 8
LAGGING_PARTITIONS = 10
# A node gives up on a read after 3.5 s, so a shorter run could not show that error.
READERS_SECONDS_MIN = 4


def _fill(cluster: DiskCluster, topic: str, partitions: int, batches: int) -> None:
    cluster.create(topic, partitions)
    cluster.call("fill", partitions, batches, VALUE_BYTES, topic)
    # A start moves the batches from the WAL into blob files.
    cluster.restart()


def _cold(session: Session, side: Programs) -> None:
    with DiskCluster(session, side, FLAGS) as cluster:
        _fill(cluster, "history", PARTITIONS, BATCHES)
        cluster.evict()
        before = read_bytes(cluster.nodes[1].pid)
        cold = cluster.call("replay", PARTITIONS, "history")
        read_mb = (read_bytes(cluster.nodes[1].pid) - before) / 1e6
        if read_mb < cold["mb"] / 2:
            raise Failure(f"the page cache was not cold: a replay of {cold['mb']:.0f} MB read "
                          f"{read_mb:.0f} MB from the disk; use --dir for another file system")
        warm = cluster.call("replay", PARTITIONS, "history")
        run = {"run": "replay", "mb": cold["mb"], "cold_mb_per_second": cold["mb_per_second"],
               "warm_mb_per_second": warm["mb_per_second"]}
        session.note("replays cold", side.name, run, f": {cold['mb_per_second']:.1f} MB/s")

        partitions = session.options.partitions
        _fill(cluster, "many", partitions, START_BATCHES)
        seconds = cluster.restart(cold=True)
        run = {"run": "cold_start", "partitions": partitions, "seconds": seconds,
               "read_mb": read_bytes(cluster.nodes[1].pid) / 1e6}
        session.note("replays cold", side.name, run, f": ready after {seconds:.1f} s")


def _readers(session: Session, cluster: DiskCluster, count: int) -> None:
    seconds = max(READERS_SECONDS_MIN, session.options.seconds)
    cluster.control("elect lagging")
    with cluster.client("readers", PARTITIONS, "history", count, seconds) as readers:
        readers.hear(cluster.silence_max)
        followers = cluster.nodes[2].pid, cluster.nodes[3].pid
        with cluster.client("lagging", LAGGING_PARTITIONS, "lagging", "filler", *followers) as one:
            run = cluster.follow(one, [readers]) | {"run": "readers", "readers": count}
    session.note("replays readers", cluster.name, run,
                 f", {count:,}: {run['mb_per_second']:.1f} MB/s, {run['reader_errors']} errors, "
                 f"p99 of appends {run['p99_ms']:.1f} ms")


def replays(session: Session) -> None:
    build_client(session)
    for side in session.turns(session.sides):
        with session.attempt(f"replays, cold, {side.name}"):
            _cold(session, side)
    with DiskCluster(session, session.sides[0], FLAGS) as cluster:
        _fill(cluster, "history", PARTITIONS, BATCHES)
        for topic, partitions, nodes in (("lagging", LAGGING_PARTITIONS, "1,2,3"),
                                         ("filler", 1, "1")):
            cluster.create(topic, partitions)
            cluster.control(f"quorum alter {topic} --nodes={nodes} --wait")
        for count in session.turns([FEW_READERS, session.options.tails]):
            _readers(session, cluster, count)
