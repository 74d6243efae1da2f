"""A user's program. It copies `orders` up to the record `end`, and crashes once. It collects a
snapshot aside, and saves its copy whenever the tail has a position."""

import sys

import quorum_client as quorum

saved: tuple[int, quorum.Position | None] = 0, None


def copy(client: quorum.Client, crash_at: int | None) -> int:
    global saved
    rows, snapshot = saved[0], None
    with client.tail("orders", 0, saved[1] or "earliest") as tail:
        for seen, event in enumerate(tail.events(), 1):
            if isinstance(event, quorum.Reset) and event.snapshot:
                snapshot = 0
            elif isinstance(event, quorum.SnapshotEnd):
                rows, snapshot = snapshot, None
            elif isinstance(event, quorum.Record) and event.value == b"end":
                break
            elif isinstance(event, quorum.Record) and snapshot is None:
                rows += 1
            elif isinstance(event, quorum.Record):
                snapshot += 1
            if tail.position is not None:
                saved = rows, tail.position
            if seen == crash_at:
                break
    return rows


with quorum.connect(sys.argv[1]) as client:
    copy(client, crash_at=1000)
    print(copy(client, crash_at=None))
