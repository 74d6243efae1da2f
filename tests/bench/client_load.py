"""The Python library in the run `clients` of ./dev bench. client_load.go describes the output.

usage: client_load.py HOST:PORT,... TOPIC PARTITIONS WRITERS WARMUP_SECONDS SECONDS
"""

import asyncio
import itertools
import json
import os
import sys
import time

from quorum_client import aio

NODES, TOPIC = sys.argv[1:3]
PARTITIONS, WRITERS = map(int, sys.argv[3:5])
WARMUP, SECONDS = map(float, sys.argv[5:7])
# The keys and the size of the value are those of workload.h.
KEYS = [b"k%07d" % number for number in range(10_000)]
VALUE = os.urandom(256)


async def write(producer: aio.Producer, writer: int, times: list[float],
                stop: asyncio.Event) -> None:
    for number in itertools.count(writer, WRITERS):
        if stop.is_set():
            return
        began = time.perf_counter()
        await producer.append(TOPIC, VALUE, key=KEYS[number % len(KEYS)],
                              partition=writer % PARTITIONS)
        times.append(1000 * (time.perf_counter() - began))


async def main() -> None:
    times: list[float] = []
    stop = asyncio.Event()
    async with (aio.connect(NODES) as client, client.producer() as producer,
                asyncio.TaskGroup() as writers):
        for writer in range(WRITERS):
            writers.create_task(write(producer, writer, times, stop))
        await asyncio.sleep(WARMUP)
        times.clear()
        began = time.perf_counter()
        print("begin", flush=True)
        await asyncio.sleep(SECONDS)
        seconds, measured = time.perf_counter() - began, sorted(times)
        print("end", flush=True)
        stop.set()
    if not (calls := len(measured)):
        sys.exit("no append has ended in time")
    figures = {name: measured[(calls - 1) * percent // 100]
               for name, percent in (("p50_ms", 50), ("p99_ms", 99), ("max_ms", 100))}
    print(json.dumps(figures | {"seconds": seconds, "calls": calls, "records": calls, "errors": 0}),
          flush=True)
    # The benchmark reads the costs of this process after "end", so the process must still exist.
    sys.stdin.read(1)


asyncio.run(main())
