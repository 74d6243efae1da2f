"""The Python library in the run `producers` of ./dev bench. It serves loads as far_load/main.go
does, but a failed append ends it.

usage: client_load.py HOST:PORT,... VALUE_BYTES
"""

import asyncio
import itertools
import json
import math
import random
import sys
import time
from typing import Any

from quorum_client import aio

# The keys are those of workload.h.
KEYS = itertools.cycle([b"k%07d" % number for number in range(10_000)])
NODES, VALUE_BYTES = sys.argv[1], int(sys.argv[2])


class Load:
    def __init__(self, producer: aio.Producer, order: dict[str, Any]) -> None:
        self.producer, self.order = producer, order
        self.begin = time.perf_counter() + order["warmup"]
        self.end = self.begin + order["length"]
        self.times: list[float] = []

    async def call(self, number: int) -> None:
        topic, partition = self.order["topic"], number % self.order["partitions"]
        for sent in [await self.producer.send(topic, random.randbytes(VALUE_BYTES),
                                              key=next(KEYS), partition=partition)
                     for _ in range(self.order["records"])]:
            await sent

    async def repeat(self, caller: int) -> None:
        """A closed loop counts the calls that end in the measured part."""
        while (began := time.perf_counter()) < self.end:
            await self.call(caller)
            if self.begin <= (ended := time.perf_counter()) < self.end:
                self.times.append(ended - began)

    async def call_once(self, number: int, due: float) -> None:
        await self.call(number)
        if number >= 0:
            self.times.append(time.perf_counter() - due)

    async def pace(self, calls: asyncio.TaskGroup) -> None:
        """An open loop counts the calls that are due in the measured part."""
        rate = self.order["rate"]
        for number in range(-int(self.order["warmup"] * rate),
                            math.ceil(self.order["length"] * rate)):
            due = self.begin + number / rate
            await asyncio.sleep(due - time.perf_counter())
            calls.create_task(self.call_once(number, due))

    async def run(self) -> dict[str, float]:
        is_open = bool(self.order["rate"])
        async with asyncio.TaskGroup() as calls:
            for work in ([self.pace(calls)] if is_open else
                         map(self.repeat, range(self.order["outstanding"]))):
                calls.create_task(work)
            for event, instant in (("begin", self.begin), ("end", self.end)):
                await asyncio.sleep(instant - time.perf_counter())
                print(event, flush=True)
        seconds = (time.perf_counter() if is_open else self.end) - self.begin
        times = sorted(self.times)
        figures = {name: 1000 * times[math.ceil(share * len(times)) - 1] if times else 0
                   for name, share in (("p50_ms", 0.5), ("p99_ms", 0.99), ("max_ms", 1))}
        return figures | {"seconds": seconds, "calls": len(times), "errors": 0,
                          "records": len(times) * self.order["records"]}


async def main() -> None:
    async with aio.connect(NODES, direct="," not in NODES) as client, client.producer() as producer:
        while line := await asyncio.to_thread(sys.stdin.readline):
            print(json.dumps(await Load(producer, json.loads(line)).run()), flush=True)


asyncio.run(main())
