"""One job of tests/bench/driver/jobs.py in Python, as peers/go/loop/jobs.go has it in Go."""

import asyncio
import functools
import itertools
import json
import random
import time
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

# The keys are those of workload.h.
KEYS = [b"k%07d" % number for number in range(10_000)]
OUTAGE_REST = 0.02
_CALLERS = ThreadPoolExecutor(64)


@functools.cache
def _values(size: int) -> list[bytes]:
    """They are sent in turn, because a new one would cost as much as its send."""
    return [random.randbytes(size) for _ in range(1000)]


class Job:
    def __init__(self, line: str) -> None:
        order = json.loads(line)
        self.verb: str = order["verb"]
        self.topic: str = order["topic"]
        self.group: str = order["group"]
        self.interval: float = order["interval"]
        self.count: int = order["count"]
        self.callers: int = order["callers"]
        # The key and the value of each call. All callers share the iterator.
        self.pairs: Iterator[tuple[bytes, bytes]] = itertools.islice(zip(
            itertools.cycle(KEYS[:order["keys"]]), itertools.cycle(_values(order["bytes"]))),
            self.count)
        self.records = self._first_records = 0
        self.longest = 0.0
        self._began = self._first = self._last = time.perf_counter()

    def read(self, records: int) -> bool:
        """Counts a batch of a backlog, and says whether that had the last record."""
        self._last = time.perf_counter()
        if not self.records:
            self._first, self._first_records = self._last, records
        self.records += records
        return self.records >= self.count

    def calls(self, call: Callable[[bytes, bytes], int]) -> None:
        """A call returns its records."""
        self.records = sum(_CALLERS.map(lambda _: sum(itertools.starmap(call, self.pairs)),
                                        range(self.callers)))

    async def async_calls(self, call: Callable[[bytes, bytes], Awaitable[int]]) -> None:
        async def caller() -> int:
            return sum([await call(*pair) for pair in self.pairs])

        self.records = sum(await asyncio.gather(*(caller() for _ in range(self.callers))))

    def answer(self) -> None:
        seconds = time.perf_counter() - self._began
        rate = self.records / seconds
        if 0 < self._first_records < self.records:
            rate = (self.records - self._first_records) / (self._last - self._first)
        print(json.dumps({"records": self.records, "seconds": seconds, "records_per_second": rate,
                          "longest_ms": 1000 * self.longest}), flush=True)
