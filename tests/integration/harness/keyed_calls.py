"""Reads and writes single keys of partition 0, for the tests of Get and of `same_keys`."""

from typing import Any

import grpc
from gate_support import Outcome, call, must

COMPACT = {"cleanup.policy": "compact"}


def text_records(values: dict[str, str | None]) -> list[dict[str, str | None]]:
    """A value of None is a tombstone."""
    return [{"key": key, "value": value} for key, value in values.items()]


def put(channel: grpc.Channel, topic: str, **values: str | None) -> Any:
    return must(channel, "Append", topic=topic, partition=0, text_records=text_records(values))


def get(channel: grpc.Channel, topic: str, key: str, partition: int = 0, **fields: Any) -> Any:
    return must(channel, "Get", topic=topic, partition=partition, key=key, **fields)


def value_of(got: Any) -> str | None:
    return got.record.value if got.HasField("record") else None


def condition_of(got: Any) -> dict[str, Any]:
    """The fields of an Append that succeeds only if its keys have not changed since this Get."""
    return {"partition": got.partition, "topic_id": got.topic_id, "same_keys": True,
            "leader_epoch": got.leader_epoch, "expected_offset": got.next_offset}


def put_if(channel: grpc.Channel, topic: str, got: Any, **values: str | None) -> Outcome:
    return call(channel, "Append", topic=topic, text_records=text_records(values),
                **condition_of(got))
