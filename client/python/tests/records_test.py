"""Compares the package's own encoding and decoding of records with protobuf's."""

import dataclasses
import random
import unittest

import case_report
from quorum_client import Record
from quorum_client._records import decode, encode
from quorum_client._v1 import record_pb2
from quorum_client._v1.log_pb2 import AppendBatchRequest, TailResponse

SEEDS = range(300)
# The lengths around those at which a length takes another byte, also that of the whole record.
LENGTHS = [0, 1, 2, *range(120, 130), 4096, 4097, *range(16_378, 16_386)]
TIMES = [0, 1, -1, 2**63 - 1, -(2**63), 1_800_000_000_000]


def random_records(chance: random.Random, count: int) -> list[record_pb2.Record]:
    """Each field is in all records, in none, in some, or in nearly all."""
    shares = {name: chance.choice([0, 1, 1, 0.5, 0.95])
              for name in ("key", "value", "headers", "timestamp_ms", "offset_delta")}

    def data() -> bytes:
        return chance.randbytes(chance.choice(LENGTHS))

    def one() -> record_pb2.Record:
        headers = [{"name": chance.choice(["a", "ü"]), "value": chance.choice([None, b"", b"v"])}
                   for _ in range(chance.randint(1, 3))]
        fields = {"key": data(), "value": data(), "headers": headers,
                  "timestamp_ms": chance.choice(TIMES),
                  "offset_delta": chance.choice([0, 1, 300, 2**32 - 1])}
        return record_pb2.Record(**{name: value for name, value in fields.items()
                                    if chance.random() < shares[name]})

    return [one() for _ in range(count)]


def optional(message, name, default=None):
    return getattr(message, name) if message.HasField(name) else default


def headers_of(record: record_pb2.Record) -> tuple[tuple[str, bytes | None], ...]:
    return tuple((header.name, optional(header, "value")) for header in record.headers)


class RecordsTest(unittest.TestCase):
    def test_the_schema_and_the_class_have_only_the_fields_that_records_py_handles(self) -> None:
        def fields(kind) -> list[tuple[int, str]]:
            return [(one.number, one.name) for one in kind.DESCRIPTOR.fields]

        self.assertEqual(fields(record_pb2.Record), [
            (1, "key"), (2, "value"), (3, "headers"), (4, "timestamp_ms"), (5, "offset_delta")])
        self.assertEqual(fields(record_pb2.Header), [(1, "name"), (2, "value")])
        self.assertEqual([one.name for one in dataclasses.fields(Record)],
                         ["offset", "key", "value", "headers", "timestamp_ms", "leader_epoch"])

    def test_encoding_gives_the_bytes_of_protobuf(self) -> None:
        for seed in SEEDS:
            records = random_records(random.Random(seed), 10)
            for one in records:
                one.ClearField("offset_delta")
            encoded = b"".join(encode(optional(one, "key"), optional(one, "value"), headers_of(one),
                                      optional(one, "timestamp_ms")) for one in records)
            wanted = AppendBatchRequest.Partition(records=records).SerializeToString()
            self.assertTrue(encoded == wanted, f"seed {seed}")

    def test_a_value_may_be_large_and_of_any_kind_of_data(self) -> None:
        large, words = bytes(2**21), memoryview(b"12345678").cast("I")
        for value, data in [(large, large), ("ü", "ü".encode()), (bytearray(b"a"), b"a"),
                            (words, b"12345678")]:
            entry = AppendBatchRequest.Partition.FromString(encode(None, value, (), None))
            self.assertTrue(entry.records[0].value == data, type(value))

    def test_decoding_gives_the_records_of_protobuf(self) -> None:
        for seed in SEEDS:
            chance, message = random.Random(seed), TailResponse.Records()
            counts = [chance.choice([0, 1, 1, 7]) for _ in range(chance.randrange(5))]
            records = random_records(chance, sum(counts))
            for count in counts:
                message.batches.add(
                    base_offset=chance.randrange(2**62), leader_epoch=chance.randrange(1, 2**62),
                    base_timestamp_ms=chance.choice(TIMES),
                    records=[records.pop() for _ in range(count)])
            wanted = [
                Record(batch.base_offset + one.offset_delta, optional(one, "key"),
                       optional(one, "value"), headers_of(one),
                       optional(one, "timestamp_ms", batch.base_timestamp_ms), batch.leader_epoch)
                for batch in message.batches for one in batch.records
            ]
            self.assertTrue(decode(message) == wanted, f"seed {seed}")

    def test_a_field_that_is_repeated_or_unknown_shifts_no_column(self) -> None:
        twice, unknown = b"\x0a\x01a\x0a\x01b", b"\x78\x01"
        batch = b"".join(b"\x5a" + bytes([len(one)]) + one for one in (twice, unknown))
        message = TailResponse.Records(batches=[record_pb2.RecordBatch.FromString(batch)])
        self.assertEqual([record.key for record in decode(message)], [b"b", None])


if __name__ == "__main__":
    case_report.main()
