"""The base of the tests of `history.ms`, of HistoryService and of their commands.

Times are milliseconds since 1970. The nodes share the clock of the test.
"""

import json
import time
from collections.abc import Iterable
from datetime import UTC, datetime, timedelta
from typing import Any

from gate_support import Outcome, call, must
from key_case import KEYS, KIB, LEASES, KeyCase, Keys, key_of, value_in
from local_cluster import wait_until

DAY = {"history.ms": "86400000", "segment.bytes": "4096"}
KEPT, KEPT_LEASES = KEYS | DAY, LEASES | DAY
# A limit in bytes moves with each write, whereas one in time moves in steps of ten seconds.
SHORT_BYTES = 64 * KIB
SHORT = KEPT | {"history.bytes": str(SHORT_BYTES)}
HOUR = {"seconds": 3600}
FILLER_KEY = "~filler"
_EPOCH, _MS = datetime.fromtimestamp(0, UTC), timedelta(milliseconds=1)


def mark() -> int:
    """A time after all earlier writes, and before all later ones."""
    time.sleep(0.002)
    now = time.time_ns() // 10**6
    time.sleep(0.002)
    return now


def text_of(ms: int) -> str:
    return (_EPOCH + ms * _MS).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def ms_of(text: str) -> int:
    return (datetime.fromisoformat(text) - _EPOCH) // _MS


def history(keys: Keys, **fields: Any) -> Outcome:
    for name in ("since", "until"):
        if isinstance(ms := fields.get(name), int):
            fields[name] = {"seconds": ms // 1000, "nanos": ms % 1000 * 10**6}
    return call(keys.channel, "History", **{"topic": keys.topic} | fields)


def page(keys: Keys, **fields: Any) -> Any:
    outcome = history(keys, **fields)
    if outcome.reason != "OK":
        raise AssertionError(f"History: {outcome}")
    return outcome.response


def pages(keys: Keys, **fields: Any) -> list[Any]:
    found = [page(keys, **fields)]
    while token := found[-1].next_page_token:
        found.append(page(keys, **fields | {"page_token": token}))
    return found


def entries(keys: Keys, **fields: Any) -> list[Any]:
    return [entry for one in pages(keys, **fields) for entry in one.entries]


def pairs(found: Iterable[Any]) -> list[tuple[Any, Any]]:
    """A deletion has the value None."""
    return [(key_of(entry), value_in(entry)) for entry in found]


def writes(keys: Keys, **fields: Any) -> list[tuple[Any, Any]]:
    return pairs(entries(keys, **fields))


def offsets(keys: Keys, partition: int = 0, **fields: Any) -> Any:
    asked = [{"topic": keys.topic, "partitions": [partition]}]
    return must(keys.channel, "ListOffsets", topics=asked, **fields).topics[0].partitions[0]


def add_filler(keys: Keys, kib: int, partition: int = 0) -> None:
    """Makes the log longer, but not the snapshot."""
    for _ in range(kib // 2):
        keys.put(FILLER_KEY, "f" * 2 * KIB, partition=partition)


def compact_below(keys: Keys, end: int, partition: int = 0) -> None:
    """Writes to a SHORT topic until its snapshot has reached this offset."""
    def is_compacted() -> bool:
        add_filler(keys, 4, partition)
        return bool(offsets(keys, partition).earliest_offset >= end)

    wait_until(f"{keys.topic} is compacted below {end}", is_compacted)


class HistoryCase(KeyCase):
    def compact(self, keys: Keys, partition: int = 0) -> None:
        """Pushes all earlier writes out of the history of a SHORT topic."""
        compact_below(keys, offsets(keys, partition).latest_offset, partition)

    def compact_once(self, keys: Keys) -> None:
        """Compacts a topic without history up to its end, and then gives it a long history. So the
        next write is the first above a snapshot that stays."""
        keys.put(FILLER_KEY, "f" * 8 * KIB)
        end = offsets(keys).latest_offset
        self.ctl(f"topic alter {keys.topic} --config=segment.bytes=4096")
        wait_until("a compaction", lambda: offsets(keys).earliest_offset >= end)
        self.ctl(f"topic alter {keys.topic} --config=history.ms=1d")

    def await_trim(self, keys: Keys, end: int) -> None:
        """A leader keeps compacted records for some seconds, for its readers."""
        wait_until("the log is trimmed", lambda: must(
            keys.channel, "Read", topic=keys.topic, partition=0, offset=end - 1,
            max_records=1).HasField("snapshot_begin"), pause=0.3)

    def rows(self, line: str, form: str = "json-text") -> list[Any]:
        return [json.loads(row) for row in self.ctl(f"{line} -o {form}").stdout.splitlines()]

    def losses(self, cause: str) -> float:
        return self.total(f'quorum_history_losses_total{{cause="{cause}"}}')

    def assert_compacted(self, outcome: Outcome) -> int:
        """Returns the time that the error names."""
        self.assertEqual((outcome.code, outcome.reason), ("OUT_OF_RANGE", "HISTORY_COMPACTED"),
                         outcome)
        self.assertIn(outcome.metadata["complete_since"], outcome.message)
        return ms_of(outcome.metadata["complete_since"])
