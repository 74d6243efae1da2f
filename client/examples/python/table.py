"""Keeps the last value of each key of a compacted partition, and prints each change.

usage: table.py HOST:PORT,... TOPIC PARTITION
"""

import sys

from quorum.v1 import log_pb2
from quorum_log import behind, checked, connect, next_offset, retry


class Table:
    """`rows` is the state below `offset`. Save both with `topic_id` and `epoch` for a restart."""

    def __init__(self, log, place, on_change, topic_id=None, offset=0, rows=(), epoch=None):
        self.log, self.place, self.on_change = log, place, on_change
        self.topic_id, self.offset, self.rows, self.epoch = topic_id, offset, dict(rows), epoch
        self._start = {"offset": checked(log, offset, **place), "last_epoch": epoch}

    def wait_for(self, offset, epoch=0):
        """Applies the log below `offset`. Name the `leader_epoch` of your append too, so that lost
        records cannot stand in for it. May fail with TOPIC_REPLACED or RECORDS_LOST."""
        while self.offset < offset or (self.epoch or epoch) < epoch:
            retry(lambda until: self._read(until, epoch), offset)

    def _read(self, until, epoch):
        # A snapshot is collected aside, so that `rows` never shows a part of it.
        request = log_pb2.TailRequest(topic_id=self.topic_id, **self._start, **self.place)
        changes, start = {}, self._start
        for message in self.log.Tail(request):
            self.topic_id = message.progress.topic_id or self.topic_id
            if message.HasField("snapshot_piece"):
                raise ValueError("an uploaded snapshot has no keys")
            if message.HasField("reset"):
                # The tombstones are gone, so each key is deleted unless the snapshot has it.
                changes = dict.fromkeys(self.rows)
            for batch in message.records.batches:
                for record in batch.records:
                    changes[record.key] = record.value if record.HasField("value") else None
            reached, start = next_offset(message), behind(message) or start
            if reached is not None and reached >= self._start["offset"]:
                changed = [item for item in changes.items() if self.rows.get(item[0]) != item[1]]
                self.offset, self.epoch, changes = reached, message.last_epoch, {}
                # The next stream begins here, because a recovery may lose the elections after it.
                self._start = start
                for key, value in changed:
                    self.rows[key] = value
                    if value is None:
                        del self.rows[key]
                for key, value in changed:
                    self.on_change(key, value)
            if self.offset >= until and (self.epoch or epoch) >= epoch:
                return


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    where = {"topic": sys.argv[2], "partition": int(sys.argv[3])}
    Table(connect(sys.argv[1]), where, lambda *change: print(*change, flush=True)).wait_for(2**62)
