"""Cases with a slow link. Each transfer must finish, without crossing the link again and again."""

import base64
import os

from consumers import Consumers
from drivers import Driver
from group import Group
from network import SlowLink
from scene import Scene, case

# The largest message, of 1 MiB, takes 17 s. That is longer than any wait for a heartbeat.
SLOW_KBIT = 500
BATCH_BYTES = 100_000
# With its framing, this record just fits a batch of 1 MiB.
RECORD_BYTES = (1 << 20) - 1024
# Frames, probes and heartbeats.
OVERHEAD_BYTES = 64 << 10


def _start(
    scene: Scene, group: Group, kbit: int, role: str, *options: str
) -> tuple[Driver, SlowLink]:
    """The driver gets a link of its own, which leads to all nodes."""
    link = scene.slow_link(group.cluster, kbit)
    group.nodes = link.bootstrap
    return group.start(role, role, "direct", *options), link


def _check_bytes(
    scene: Scene, driver: Driver, carried: int, data: int, extra: int = OVERHEAD_BYTES
) -> None:
    most = 2 * data + extra
    scene.assertTrue(data <= carried <= most, f"{driver.title}: {carried} bytes for {data}")


@case()
def slow_link(scene: Scene) -> None:
    # The append takes 7 s: more than a normal attempt, and far less than its timeout of 30 s.
    batches, size = 12, 450_000
    group, appended = scene.group(1), scene.group(1)
    for number in range(batches):
        # The tail prints the values, so they are random text.
        group.put(0, {b"%d" % number: base64.b85encode(os.urandom(BATCH_BYTES))[:BATCH_BYTES]})
    group.put(0, {b"a": b"1", b"b": b"2"})
    rows = len(group.log(0))
    producer, uplink = _start(scene, appended, SLOW_KBIT, "produce", f"pad={size}")
    producer.tell("count")
    tail, tail_link = _start(scene, group, SLOW_KBIT, "tail")
    member, member_link = _start(scene, group, SLOW_KBIT, "member")
    # Opening a table has a time limit, which must leave room for a busy machine.
    table, table_link = _start(scene, group, 2 * SLOW_KBIT, "table")

    appended.wait("an append has its outcome", lambda: producer.lines)
    producer.kill()
    acked = len(producer.said("acked"))
    scene.assertEqual(acked, len(producer.lines), producer.lines)
    # The next append has begun too.
    _check_bytes(scene, producer, uplink.up.bytes, acked * size, extra=size)
    appended.check_producer(producer)

    group.wait("the table is open", lambda: table.said("rows") == [["1", "2"]])
    group.wait("the tail has all records", lambda: len(tail.said("record")) == rows)
    scene.assertEqual(group.wait("the member owns", member.grants)[0].rows, batches + 2)
    group.check_reader(tail)
    for driver, link in (table, table_link), (tail, tail_link), (member, member_link):
        _check_bytes(scene, driver, link.down.bytes, batches * BATCH_BYTES)


@case()
def slow_link_of_consumers(scene: Scene) -> None:
    """The probes wait behind the record, so each node looks silent in turn. The member must stay
    with one of them. Each stream that it leaves first may carry the record once more."""
    group = Consumers(scene, 1)
    (offset,) = group.append(0, os.urandom(RECORD_BYTES))
    member, _ = _start(scene, group.input, SLOW_KBIT, "consume")
    group.wait("the record is handled", lambda: offset in group.handled(0))
    group.check()
    member.leave()


@case(["go"])
def slow_link_of_machines(scene: Scene) -> None:
    """One instance reads the commands and uploads a snapshot, and the next one downloads it."""
    commands = 7
    size = commands * BATCH_BYTES
    group = scene.group(1, {"cleanup.policy": "snapshot"})
    writer = group.start("machine", "w", f"state={10 * size}", f"pad={BATCH_BYTES}",
                         f"burst={commands}")
    writer.tell("burst")
    group.wait("the burst ends", lambda: writer.said("burst"))
    writer.leave()

    uploader, link = _start(scene, group, SLOW_KBIT, "machine", f"state={size}")
    group.wait("a snapshot is adopted", lambda: group.log_start(0))
    _check_bytes(scene, uploader, link.up.bytes, size)
    loader, link = _start(scene, group, SLOW_KBIT, "machine", f"state={size}")
    for machine in uploader, loader:
        machine.tell("sync")
    group.wait("both sync", lambda: uploader.said("synced") and loader.said("synced"))
    scene.assertEqual(loader.said("synced"), uploader.said("synced"), "wrong state")
    _check_bytes(scene, loader, link.down.bytes, size)
