"""The verbs of tests/bench/driver/jobs.py, with the blocking classes of Quorum's Python library.

usage: blocking_load.py HOST:PORT,...
"""

import contextlib
import functools
import itertools
import sys
import time
from collections.abc import Callable

import quorum_client as quorum
from python_job import OUTAGE_REST, Job


def work(client: quorum.Client, producer: quorum.Producer, kv: quorum.KV, job: Job) -> None:
    topic = job.topic

    def append(key: bytes, value: bytes) -> int:
        producer.append(topic, value, key=key)
        return 1

    def put(key: bytes, value: bytes) -> int:
        kv.put(key, value)
        return 1

    def get(key: bytes, _: bytes) -> int:
        return kv.get(key) is not None

    def table(*_: bytes) -> int:
        with client.table(topic, 0) as rows:
            return len(rows)

    turns = itertools.cycle((put, get))

    def outlast(key: bytes, value: bytes) -> int:
        time.sleep(OUTAGE_REST)
        call, began = next(turns), time.perf_counter()
        while True:
            with contextlib.suppress(quorum.QuorumError):
                records = call(key, value)
                job.longest = max(job.longest, time.perf_counter() - began)
                return records
            time.sleep(OUTAGE_REST)

    if job.verb == "send":
        for key, value in job.pairs:
            producer.send(topic, value, key=key)
        producer.flush()
        job.records = job.count
    elif job.verb == "tail":
        records = client.tail(topic, 0, follow=False)
        next(records)
        job.read(1)
        job.read(sum(1 for _ in records))
    elif job.verb == "group":
        client.consume(topic, job.group, lambda batch: job.read(len(batch.records)),
                       until_end=True, store_interval=job.interval)
    else:
        calls: dict[str, Callable[[bytes, bytes], int]] = {
            "wait": append, "table": table, "list": lambda *_: len(kv.list("k")), "get": get,
            "put": put, "outage": outlast}
        job.calls(calls[job.verb])


def main() -> None:
    with quorum.connect(sys.argv[1]) as client, client.producer() as producer:
        kv_of = functools.cache(client.kv)
        for job in map(Job, sys.stdin):
            work(client, producer, kv_of(job.topic), job)
            job.answer()


main()
