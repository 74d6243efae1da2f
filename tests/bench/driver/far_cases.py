"""The rows of the run `far`."""

from dataclasses import dataclass, replace

from clusters import OPEN_CALLS_MAX, Load

OPEN = Load(outstanding=OPEN_CALLS_MAX, rate=200, partitions=100)
BULK_VALUE_BYTES = 250_000
BULK_RATE = 40
BULK_MB_PER_SECOND = BULK_VALUE_BYTES * BULK_RATE // 10**6


@dataclass(frozen=True)
class Case:
    title: str
    # The peers get only the loads of the client `append`, and etcd also those of `read`.
    load: Load
    topic: str = "small"
    pause_seconds: float = 0
    beside_bulk: bool = False


# Heavy loads come last, because they leave work behind.
COMMITS = {
    "pauses": Case("one writer that pauses 20 ms", Load(), pause_seconds=0.02),
    "hot": Case("open loop on one partition", replace(OPEN, partitions=1)),
    "read": Case("open loop of linearizable reads", replace(OPEN, client="read", partitions=1)),
    "open": Case("open loop on 100 partitions", OPEN),
    "16": Case("16 writers on 16 partitions", Load(outstanding=16, partitions=16)),
    "shards": Case("16 `Shard.Put` loops", Load("go-shard", 16, partitions=16), "shards"),
    "100": Case("100 writers on 100 partitions", Load(outstanding=100, partitions=100)),
    "producer": Case("Go Producer on 100 partitions", Load("go-producer", 100, partitions=100)),
    # A closed loop would fall into step with the fetches of the bulk load, and hide their cost.
    "bulk": Case(f"open loop on 100, beside {BULK_MB_PER_SECOND} MB/s", OPEN, beside_bulk=True),
}
# These loads saturate a system, so their figure is the rate.
RATES = {
    "crowd": Case("1,000 writers on 100, records/s", Load("go-producer", 1000, partitions=100)),
    "wide": Case("1,000 writers on 1,000, records/s", Load("go-producer", 1000, partitions=1000),
                 "wide"),
    "flood": Case("64 bulk writers on one, MB/s", Load(outstanding=64), "bulk"),
}
FAR_CASES = (*COMMITS, *RATES, "catchup", "narrow", "traffic")
