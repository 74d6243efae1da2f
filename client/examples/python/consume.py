"""Prints the records of the topic `orders`, as a member of the consumer group `billing`. Any number
of copies share the partitions, and each continues where the last owner has stopped.

usage: consume.py HOST:PORT,...
"""

import signal
import sys

import quorum_client as quorum


def charge(batch: quorum.Batch) -> None:
    for record in batch.records:
        print(batch.partition, record.offset, record.value, flush=True)


signal.signal(signal.SIGTERM, lambda *_: sys.exit())  # lets running batches finish
with quorum.connect(sys.argv[1]) as client:
    client.consume("orders", "billing", charge)
