"""The asyncio classes of the Python library in ./dev bench. It serves loads and jobs as
client_load/main.go does, but a failed append ends it.

usage: client_load.py HOST:PORT,... [VALUE_BYTES]
"""

import asyncio
import contextlib
import functools
import itertools
import json
import math
import random
import sys
import time
from collections.abc import Awaitable, Callable
from typing import Any

import python_job
from python_job import OUTAGE_REST, Job
from quorum_client import Batch, QuorumError, aio

KEYS = itertools.cycle(python_job.KEYS)
NODES, VALUE_BYTES = sys.argv[1], int([*sys.argv, "256"][2])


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


async def work(client: aio.Client, producer: aio.Producer, kv: aio.KV, job: Job) -> None:
    topic = job.topic

    async def append(key: bytes, value: bytes) -> int:
        await producer.append(topic, value, key=key)
        return 1

    async def put(key: bytes, value: bytes) -> int:
        await kv.put(key, value)
        return 1

    async def get(key: bytes, _: bytes) -> int:
        return await kv.get(key) is not None

    async def table(*_: bytes) -> int:
        async with client.table(topic, 0) as rows:
            return len(rows)

    async def list_all(*_: bytes) -> int:
        return len(await kv.list("k"))

    async def handle(batch: Batch) -> None:
        job.read(len(batch.records))

    turns = itertools.cycle((put, get))

    async def outlast(key: bytes, value: bytes) -> int:
        await asyncio.sleep(OUTAGE_REST)
        call, began = next(turns), time.perf_counter()
        while True:
            with contextlib.suppress(QuorumError):
                records = await call(key, value)
                job.longest = max(job.longest, time.perf_counter() - began)
                return records
            await asyncio.sleep(OUTAGE_REST)

    if job.verb == "send":
        for key, value in job.pairs:
            await producer.send(topic, value, key=key)
        await producer.flush()
        job.records = job.count
    elif job.verb == "tail":
        records, rest = client.tail(topic, 0, follow=False), 0
        await anext(records)
        job.read(1)
        async for _ in records:
            rest += 1
        job.read(rest)
    elif job.verb == "group":
        await client.consume(topic, job.group, handle, until_end=True, store_interval=job.interval)
    else:
        calls: dict[str, Callable[[bytes, bytes], Awaitable[int]]] = {
            "wait": append, "table": table, "list": list_all, "get": get, "put": put,
            "outage": outlast}
        await job.async_calls(calls[job.verb])


async def main() -> None:
    async with aio.connect(NODES, direct="," not in NODES) as client, client.producer() as producer:
        kv_of = functools.cache(client.kv)
        while line := await asyncio.to_thread(sys.stdin.readline):
            if "verb" in (order := json.loads(line)):
                job = Job(line)
                await work(client, producer, kv_of(job.topic), job)
                job.answer()
            else:
                print(json.dumps(await Load(producer, order).run()), flush=True)


asyncio.run(main())
