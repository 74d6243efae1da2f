"""The rows of the run `producers`."""

from dataclasses import dataclass

from clusters import OPEN_CALLS_MAX, Load

LIBRARIES = {"go": "Go", "java": "Java", "python": "Python"}
RTT_MS = 60
# Its 5 MB are twice as many as five batches hold.
DEEP = Load(outstanding=200, records=100)
# More than one batch.
BURST = Load(rate=1, records=3000)
NARROW_BYTES_PER_SECOND = 0.5e6 / 8


@dataclass(frozen=True)
class Case:
    title: str
    load: Load
    rtt_ms: int = 0


# Heavy loads come last, because they leave work behind.
LOADS = {
    "near-one": Case("one writer", Load()),
    "near-16": Case("16 writers", Load(outstanding=16)),
    "near-spread": Case("16 writers on 16 partitions", Load(outstanding=16, partitions=16)),
    "near-deep": Case("20,000 records outstanding", DEEP),
    "far-paced": Case(f"{RTT_MS} ms, 200 appends/s", Load(outstanding=OPEN_CALLS_MAX, rate=200),
                      RTT_MS),
    "far-spread": Case(f"{RTT_MS} ms, 1,000 writers on 100 partitions",
                       Load(outstanding=1000, partitions=100), RTT_MS),
    "far-deep": Case(f"{RTT_MS} ms, 20,000 records outstanding", DEEP, RTT_MS),
    "burst": Case(f"{BURST.records:,} records at once over 0.5 Mbit/s", BURST),
}
PRODUCER_CASES = (*LOADS, "far-undo")
