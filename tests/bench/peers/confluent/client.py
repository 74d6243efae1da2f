"""The verbs of tests/bench/driver/jobs.py, with confluent-kafka.

usage: client.py HOST:PORT,...
"""

import sys

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaException, Producer, TopicPartition
from python_job import Job

CLUSTER = {"bootstrap.servers": sys.argv[1]}
BATCH_RECORDS = 1000


def fail(error: object, _: object) -> None:
    raise KafkaException(error)


def send(producer: Producer, job: Job) -> None:
    for key, value in job.pairs:
        while True:
            try:
                producer.produce(job.topic, value, key)
                break
            except BufferError:
                producer.poll(0.005)
    producer.flush()
    job.records = job.count


def drain(job: Job) -> None:
    consumer = Consumer(CLUSTER | {
        "group.id": job.group or "none", "group.protocol": "consumer",
        "auto.offset.reset": "earliest", "enable.auto.commit": bool(job.group),
        "auto.commit.interval.ms": int(1000 * job.interval),
        # By default, a full queue stops the fetches for a second.
        "fetch.queue.backoff.ms": 10})
    if job.group:
        consumer.subscribe([job.topic])
    else:
        consumer.assign([TopicPartition(job.topic, 0, OFFSET_BEGINNING)])
    while job.records < job.count:
        messages = consumer.consume(min(BATCH_RECORDS, job.count - job.records), 1)
        # An error is a message too, so a program must look at each.
        for message in messages:
            if message.error():
                raise KafkaException(message.error())
        job.read(len(messages))
    consumer.close()


def main() -> None:
    producer = Producer(CLUSTER | {"enable.idempotence": True, "on_delivery": fail,
                                   "delivery.report.only.error": True})
    for job in map(Job, sys.stdin):
        if job.verb == "send":
            send(producer, job)
        else:
            drain(job)
        job.answer()


main()
