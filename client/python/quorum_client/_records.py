"""Encodes and decodes records without a protobuf object for each, which would take most time.

A record is encoded as bytes that only need to be joined to form a batch.

Records are decoded as columns. Protobuf merges all occurrences of a message that is not repeated.
So if batches and records are read as single messages whose own fields repeat, each field of a
record becomes one list. That list lines up with the records only if all of them have the field.
"""

import collections
import functools
import itertools
import operator
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, TypeAlias

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

from ._v1 import record_pb2
from ._v1.log_pb2 import AppendBatchRequest, ConsumeResponse, TailResponse
from ._values import Data, Headers, Record, check_int, naming, to_bytes

_Field: TypeAlias = descriptor_pb2.FieldDescriptorProto

_LENGTH_DELIMITED = 2
_CACHED_LENGTH_MAX = 4096
# Columns need two copies of the message, which cost more than they save with larger records.
_COLUMN_RECORD_BYTES_MAX = 1024


def _varint(number: int) -> bytes:
    if number < 0x80:
        return bytes([number])
    return bytes([number & 0x7F | 0x80]) + _varint(number >> 7)


class _Prefixes(dict[int, bytes]):
    """By the length of a field's content, the tag and the length that go in front of it."""

    def __init__(self, field_number: int) -> None:
        self._tag = _varint(field_number << 3 | _LENGTH_DELIMITED)

    def __missing__(self, length: int) -> bytes:
        prefix = self._tag + _varint(length)
        if length <= _CACHED_LENGTH_MAX:
            self[length] = prefix
        return prefix


_KEY = _Prefixes(record_pb2.Record.KEY_FIELD_NUMBER)
_VALUE = _Prefixes(record_pb2.Record.VALUE_FIELD_NUMBER)
_RECORD = _Prefixes(AppendBatchRequest.Partition.RECORDS_FIELD_NUMBER)


def encode(
    key: bytes | None, value: Data | None, headers: Headers, timestamp_ms: int | None
) -> bytes:
    """Returns an AppendBatchRequest.Partition that has only this record."""
    record = b"" if key is None else _KEY[len(key)] + key
    if value is not None:
        if type(value) is not bytes:
            value = to_bytes("value", value)
        record = record + _VALUE[len(value)] + value
    if headers or timestamp_ms is not None:
        record += _encode_rare_fields(headers, timestamp_ms)
    return _RECORD[len(record)] + record


def _encode_rare_fields(headers: Headers, timestamp_ms: int | None) -> bytes:
    record = record_pb2.Record()
    if timestamp_ms is not None:
        record.timestamp_ms = check_int("timestamp_ms", timestamp_ms, -(2**63), 2**63 - 1)
    if headers:
        pairs = headers.items() if isinstance(headers, Mapping) else headers
        with naming("headers"):
            for name, value in pairs:
                data = None if value is None else to_bytes("a value", value)
                record.headers.add(name=name, value=data)
    return record.SerializeToString()


def _make_merged_class() -> Any:
    """Returns the twin of TailResponse.Records in which `batches.records` has the columns."""
    file = descriptor_pb2.FileDescriptorProto(name="columns.proto")
    columns = file.message_type.add(name="Columns")
    for field in record_pb2.Record.DESCRIPTOR.fields:
        kind: Any = _Field.TYPE_BYTES if field.message_type else field.type
        columns.field.add(
            name=field.name, number=field.number, type=kind, label=_Field.LABEL_REPEATED
        )
    for outer, name, number, inner in [
        ("Batch", "records", record_pb2.RecordBatch.RECORDS_FIELD_NUMBER, ".Columns"),
        ("Merged", "batches", TailResponse.Records.BATCHES_FIELD_NUMBER, ".Batch"),
    ]:
        file.message_type.add(name=outer).field.add(
            name=name, number=number, type=_Field.TYPE_MESSAGE, type_name=inner,
            label=_Field.LABEL_OPTIONAL,
        )
    pool = descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(file.SerializeToString())
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("Merged"))


_Merged = _make_merged_class()


def decode(message: TailResponse.Records | ConsumeResponse.Batch) -> list[Record]:
    """Returns the records of all batches. Both messages have them under one field number."""
    if isinstance(message, TailResponse.Records):
        batches = message.batches[:]
    else:
        batches = message.record_batches[:]
    counts = [len(batch.records) for batch in batches]
    total = sum(counts)
    first = next((batch.records[0] for batch in batches if batch.records), None)
    columns = None
    if first is not None and first.ByteSize() <= _COLUMN_RECORD_BYTES_MAX:
        columns = _Merged.FromString(message.SerializeToString()).batches.records

    @functools.cache
    def each_record() -> list[record_pb2.Record]:
        return [record for batch in batches for record in batch.records]

    def of_batch(name: str) -> Iterator[int]:
        values = (getattr(batch, name) for batch in batches)
        return itertools.chain.from_iterable(map(itertools.repeat, values, counts, strict=True))

    def column(name: str, defaults: Iterable[object]) -> Any:
        if columns is not None and len(values := getattr(columns, name)) in (0, total):
            return values[:] or defaults
        pairs = zip(each_record(), defaults, strict=False)
        return [getattr(one, name) if one.HasField(name) else default for one, default in pairs]

    deltas = column("offset_delta", itertools.repeat(0))
    has_headers = columns is None or columns.headers
    return _records_of(
        total,
        offset=map(operator.add, of_batch("base_offset"), deltas, strict=False),
        key=column("key", itertools.repeat(None)),
        value=column("value", itertools.repeat(None)),
        headers=map(_headers_of, each_record()) if has_headers else itertools.repeat(()),
        timestamp_ms=column("timestamp_ms", of_batch("base_timestamp_ms")),
        leader_epoch=of_batch("leader_epoch"),
    )


def _headers_of(record: record_pb2.Record) -> tuple[tuple[str, bytes | None], ...]:
    return tuple([(h.name, h.value if h.HasField("value") else None) for h in record.headers])


def _records_of(count: int, **columns: Iterable[object]) -> list[Record]:
    """Fills the slots column by column, which takes less than half the time of the constructor."""
    records: list[Any] = list(map(object.__new__, itertools.repeat(Record, count)))
    for name, values in columns.items():
        assignments = map(getattr(Record, name).__set__, records, values, strict=False)
        collections.deque(assignments, maxlen=0)
    return records
