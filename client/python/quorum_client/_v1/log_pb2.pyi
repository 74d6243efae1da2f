# Written by generate.py. Do not edit.
# mypy: disable-error-code="type-arg, no-untyped-def"
import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.rpc import error_details_pb2 as _error_details_pb2
from google.rpc import status_pb2 as _status_pb2
from . import common_pb2 as _common_pb2
from . import record_pb2 as _record_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class SnapshotKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    SNAPSHOT_KIND_UNSPECIFIED: _ClassVar[SnapshotKind]
    SNAPSHOT_KIND_COMPACTED: _ClassVar[SnapshotKind]
    SNAPSHOT_KIND_UPLOADED: _ClassVar[SnapshotKind]
    SNAPSHOT_KIND_RESTORED: _ClassVar[SnapshotKind]
SNAPSHOT_KIND_UNSPECIFIED: SnapshotKind
SNAPSHOT_KIND_COMPACTED: SnapshotKind
SNAPSHOT_KIND_UPLOADED: SnapshotKind
SNAPSHOT_KIND_RESTORED: SnapshotKind

class ProducerStamp(_message.Message):
    __slots__ = ("producer_id", "producer_epoch", "base_sequence")
    PRODUCER_ID_FIELD_NUMBER: _ClassVar[int]
    PRODUCER_EPOCH_FIELD_NUMBER: _ClassVar[int]
    BASE_SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    producer_id: int
    producer_epoch: int
    base_sequence: int
    def __init__(self, producer_id: _Optional[int] = ..., producer_epoch: _Optional[int] = ..., base_sequence: _Optional[int] = ...) -> None: ...

class TextRecord(_message.Message):
    __slots__ = ("key", "binary_key", "value", "binary_value", "headers", "timestamp_ms", "offset", "leader_epoch")
    KEY_FIELD_NUMBER: _ClassVar[int]
    BINARY_KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    BINARY_VALUE_FIELD_NUMBER: _ClassVar[int]
    HEADERS_FIELD_NUMBER: _ClassVar[int]
    TIMESTAMP_MS_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
    key: str
    binary_key: bytes
    value: str
    binary_value: bytes
    headers: _containers.RepeatedCompositeFieldContainer[TextHeader]
    timestamp_ms: int
    offset: int
    leader_epoch: int
    def __init__(self, key: _Optional[str] = ..., binary_key: _Optional[bytes] = ..., value: _Optional[str] = ..., binary_value: _Optional[bytes] = ..., headers: _Optional[_Iterable[_Union[TextHeader, _Mapping]]] = ..., timestamp_ms: _Optional[int] = ..., offset: _Optional[int] = ..., leader_epoch: _Optional[int] = ...) -> None: ...

class TextHeader(_message.Message):
    __slots__ = ("name", "value", "binary_value")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    BINARY_VALUE_FIELD_NUMBER: _ClassVar[int]
    name: str
    value: str
    binary_value: bytes
    def __init__(self, name: _Optional[str] = ..., value: _Optional[str] = ..., binary_value: _Optional[bytes] = ...) -> None: ...

class AppendRequest(_message.Message):
    __slots__ = ("topic", "partition", "records", "leader_epoch", "expected_offset", "producer", "timeout", "no_forward", "forwarded_by", "cluster_id", "text_records", "topic_id", "same_keys", "partition_count")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
    EXPECTED_OFFSET_FIELD_NUMBER: _ClassVar[int]
    PRODUCER_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    TEXT_RECORDS_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    SAME_KEYS_FIELD_NUMBER: _ClassVar[int]
    PARTITION_COUNT_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    records: _containers.RepeatedCompositeFieldContainer[_record_pb2.Record]
    leader_epoch: int
    expected_offset: int
    producer: ProducerStamp
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    text_records: _containers.RepeatedCompositeFieldContainer[TextRecord]
    topic_id: int
    same_keys: bool
    partition_count: int
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., records: _Optional[_Iterable[_Union[_record_pb2.Record, _Mapping]]] = ..., leader_epoch: _Optional[int] = ..., expected_offset: _Optional[int] = ..., producer: _Optional[_Union[ProducerStamp, _Mapping]] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ..., text_records: _Optional[_Iterable[_Union[TextRecord, _Mapping]]] = ..., topic_id: _Optional[int] = ..., same_keys: _Optional[bool] = ..., partition_count: _Optional[int] = ...) -> None: ...

class AppendResponse(_message.Message):
    __slots__ = ("base_offset", "leader_epoch", "leader_id", "duplicate", "topic_id", "partition", "warning")
    BASE_OFFSET_FIELD_NUMBER: _ClassVar[int]
    LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
    LEADER_ID_FIELD_NUMBER: _ClassVar[int]
    DUPLICATE_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    WARNING_FIELD_NUMBER: _ClassVar[int]
    base_offset: int
    leader_epoch: int
    leader_id: int
    duplicate: bool
    topic_id: int
    partition: int
    warning: str
    def __init__(self, base_offset: _Optional[int] = ..., leader_epoch: _Optional[int] = ..., leader_id: _Optional[int] = ..., duplicate: _Optional[bool] = ..., topic_id: _Optional[int] = ..., partition: _Optional[int] = ..., warning: _Optional[str] = ...) -> None: ...

class AppendBatchRequest(_message.Message):
    __slots__ = ("topics", "timeout", "no_forward", "forwarded_by", "cluster_id")
    class Topic(_message.Message):
        __slots__ = ("topic", "partitions", "topic_id")
        TOPIC_FIELD_NUMBER: _ClassVar[int]
        PARTITIONS_FIELD_NUMBER: _ClassVar[int]
        TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
        topic: str
        partitions: _containers.RepeatedCompositeFieldContainer[AppendBatchRequest.Partition]
        topic_id: int
        def __init__(self, topic: _Optional[str] = ..., partitions: _Optional[_Iterable[_Union[AppendBatchRequest.Partition, _Mapping]]] = ..., topic_id: _Optional[int] = ...) -> None: ...
    class Partition(_message.Message):
        __slots__ = ("partition", "records", "leader_epoch", "expected_offset", "producer", "text_records", "same_keys")
        PARTITION_FIELD_NUMBER: _ClassVar[int]
        RECORDS_FIELD_NUMBER: _ClassVar[int]
        LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
        EXPECTED_OFFSET_FIELD_NUMBER: _ClassVar[int]
        PRODUCER_FIELD_NUMBER: _ClassVar[int]
        TEXT_RECORDS_FIELD_NUMBER: _ClassVar[int]
        SAME_KEYS_FIELD_NUMBER: _ClassVar[int]
        partition: int
        records: _containers.RepeatedCompositeFieldContainer[_record_pb2.Record]
        leader_epoch: int
        expected_offset: int
        producer: ProducerStamp
        text_records: _containers.RepeatedCompositeFieldContainer[TextRecord]
        same_keys: bool
        def __init__(self, partition: _Optional[int] = ..., records: _Optional[_Iterable[_Union[_record_pb2.Record, _Mapping]]] = ..., leader_epoch: _Optional[int] = ..., expected_offset: _Optional[int] = ..., producer: _Optional[_Union[ProducerStamp, _Mapping]] = ..., text_records: _Optional[_Iterable[_Union[TextRecord, _Mapping]]] = ..., same_keys: _Optional[bool] = ...) -> None: ...
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    topics: _containers.RepeatedCompositeFieldContainer[AppendBatchRequest.Topic]
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    def __init__(self, topics: _Optional[_Iterable[_Union[AppendBatchRequest.Topic, _Mapping]]] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ...) -> None: ...

class AppendBatchResponse(_message.Message):
    __slots__ = ("topics",)
    class Topic(_message.Message):
        __slots__ = ("topic", "partitions")
        TOPIC_FIELD_NUMBER: _ClassVar[int]
        PARTITIONS_FIELD_NUMBER: _ClassVar[int]
        topic: str
        partitions: _containers.RepeatedCompositeFieldContainer[AppendBatchResponse.Partition]
        def __init__(self, topic: _Optional[str] = ..., partitions: _Optional[_Iterable[_Union[AppendBatchResponse.Partition, _Mapping]]] = ...) -> None: ...
    class Partition(_message.Message):
        __slots__ = ("partition", "committed", "refused", "unknown", "warning")
        PARTITION_FIELD_NUMBER: _ClassVar[int]
        COMMITTED_FIELD_NUMBER: _ClassVar[int]
        REFUSED_FIELD_NUMBER: _ClassVar[int]
        UNKNOWN_FIELD_NUMBER: _ClassVar[int]
        WARNING_FIELD_NUMBER: _ClassVar[int]
        partition: int
        committed: AppendBatchResponse.Committed
        refused: _status_pb2.Status
        unknown: _status_pb2.Status
        warning: str
        def __init__(self, partition: _Optional[int] = ..., committed: _Optional[_Union[AppendBatchResponse.Committed, _Mapping]] = ..., refused: _Optional[_Union[_status_pb2.Status, _Mapping]] = ..., unknown: _Optional[_Union[_status_pb2.Status, _Mapping]] = ..., warning: _Optional[str] = ...) -> None: ...
    class Committed(_message.Message):
        __slots__ = ("base_offset", "leader_epoch", "leader_id", "duplicate", "topic_id")
        BASE_OFFSET_FIELD_NUMBER: _ClassVar[int]
        LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
        LEADER_ID_FIELD_NUMBER: _ClassVar[int]
        DUPLICATE_FIELD_NUMBER: _ClassVar[int]
        TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
        base_offset: int
        leader_epoch: int
        leader_id: int
        duplicate: bool
        topic_id: int
        def __init__(self, base_offset: _Optional[int] = ..., leader_epoch: _Optional[int] = ..., leader_id: _Optional[int] = ..., duplicate: _Optional[bool] = ..., topic_id: _Optional[int] = ...) -> None: ...
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    topics: _containers.RepeatedCompositeFieldContainer[AppendBatchResponse.Topic]
    def __init__(self, topics: _Optional[_Iterable[_Union[AppendBatchResponse.Topic, _Mapping]]] = ...) -> None: ...

class TailRequest(_message.Message):
    __slots__ = ("topic", "partition", "offset", "earliest", "latest", "timestamp_ms", "resume_token", "max_records", "until_high_watermark", "end_offset", "progress_interval", "no_forward", "forwarded_by", "cluster_id", "as_text", "topic_id", "linearizable", "min_offset", "last_epoch", "stale_ok", "restored_offsets")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    EARLIEST_FIELD_NUMBER: _ClassVar[int]
    LATEST_FIELD_NUMBER: _ClassVar[int]
    TIMESTAMP_MS_FIELD_NUMBER: _ClassVar[int]
    RESUME_TOKEN_FIELD_NUMBER: _ClassVar[int]
    MAX_RECORDS_FIELD_NUMBER: _ClassVar[int]
    UNTIL_HIGH_WATERMARK_FIELD_NUMBER: _ClassVar[int]
    END_OFFSET_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_INTERVAL_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    AS_TEXT_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    LINEARIZABLE_FIELD_NUMBER: _ClassVar[int]
    MIN_OFFSET_FIELD_NUMBER: _ClassVar[int]
    LAST_EPOCH_FIELD_NUMBER: _ClassVar[int]
    STALE_OK_FIELD_NUMBER: _ClassVar[int]
    RESTORED_OFFSETS_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    offset: int
    earliest: bool
    latest: bool
    timestamp_ms: int
    resume_token: bytes
    max_records: int
    until_high_watermark: bool
    end_offset: int
    progress_interval: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    as_text: bool
    topic_id: int
    linearizable: bool
    min_offset: int
    last_epoch: int
    stale_ok: bool
    restored_offsets: bool
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., offset: _Optional[int] = ..., earliest: _Optional[bool] = ..., latest: _Optional[bool] = ..., timestamp_ms: _Optional[int] = ..., resume_token: _Optional[bytes] = ..., max_records: _Optional[int] = ..., until_high_watermark: _Optional[bool] = ..., end_offset: _Optional[int] = ..., progress_interval: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ..., as_text: _Optional[bool] = ..., topic_id: _Optional[int] = ..., linearizable: _Optional[bool] = ..., min_offset: _Optional[int] = ..., last_epoch: _Optional[int] = ..., stale_ok: _Optional[bool] = ..., restored_offsets: _Optional[bool] = ...) -> None: ...

class TailResponse(_message.Message):
    __slots__ = ("records", "progress", "reset", "text_records", "snapshot_piece", "snapshot_end", "resume_token", "last_epoch")
    class Records(_message.Message):
        __slots__ = ("batches", "next_offset", "high_watermark")
        BATCHES_FIELD_NUMBER: _ClassVar[int]
        NEXT_OFFSET_FIELD_NUMBER: _ClassVar[int]
        HIGH_WATERMARK_FIELD_NUMBER: _ClassVar[int]
        batches: _containers.RepeatedCompositeFieldContainer[_record_pb2.RecordBatch]
        next_offset: int
        high_watermark: int
        def __init__(self, batches: _Optional[_Iterable[_Union[_record_pb2.RecordBatch, _Mapping]]] = ..., next_offset: _Optional[int] = ..., high_watermark: _Optional[int] = ...) -> None: ...
    class TextRecords(_message.Message):
        __slots__ = ("records", "next_offset", "high_watermark")
        RECORDS_FIELD_NUMBER: _ClassVar[int]
        NEXT_OFFSET_FIELD_NUMBER: _ClassVar[int]
        HIGH_WATERMARK_FIELD_NUMBER: _ClassVar[int]
        records: _containers.RepeatedCompositeFieldContainer[TextRecord]
        next_offset: int
        high_watermark: int
        def __init__(self, records: _Optional[_Iterable[_Union[TextRecord, _Mapping]]] = ..., next_offset: _Optional[int] = ..., high_watermark: _Optional[int] = ...) -> None: ...
    class Progress(_message.Message):
        __slots__ = ("high_watermark", "leader_epoch", "caught_up", "next_offset", "stalled", "topic_id", "as_of")
        HIGH_WATERMARK_FIELD_NUMBER: _ClassVar[int]
        LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
        CAUGHT_UP_FIELD_NUMBER: _ClassVar[int]
        NEXT_OFFSET_FIELD_NUMBER: _ClassVar[int]
        STALLED_FIELD_NUMBER: _ClassVar[int]
        TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
        AS_OF_FIELD_NUMBER: _ClassVar[int]
        high_watermark: int
        leader_epoch: int
        caught_up: bool
        next_offset: int
        stalled: _error_details_pb2.ErrorInfo
        topic_id: int
        as_of: _duration_pb2.Duration
        def __init__(self, high_watermark: _Optional[int] = ..., leader_epoch: _Optional[int] = ..., caught_up: _Optional[bool] = ..., next_offset: _Optional[int] = ..., stalled: _Optional[_Union[_error_details_pb2.ErrorInfo, _Mapping]] = ..., topic_id: _Optional[int] = ..., as_of: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...
    class Reset(_message.Message):
        __slots__ = ("snapshot", "start_offset", "kind", "size_bytes", "sha256")
        SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
        START_OFFSET_FIELD_NUMBER: _ClassVar[int]
        KIND_FIELD_NUMBER: _ClassVar[int]
        SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
        SHA256_FIELD_NUMBER: _ClassVar[int]
        snapshot: _common_pb2.SnapshotId
        start_offset: int
        kind: SnapshotKind
        size_bytes: int
        sha256: bytes
        def __init__(self, snapshot: _Optional[_Union[_common_pb2.SnapshotId, _Mapping]] = ..., start_offset: _Optional[int] = ..., kind: _Optional[_Union[SnapshotKind, str]] = ..., size_bytes: _Optional[int] = ..., sha256: _Optional[bytes] = ...) -> None: ...
    class SnapshotPiece(_message.Message):
        __slots__ = ("data",)
        DATA_FIELD_NUMBER: _ClassVar[int]
        data: bytes
        def __init__(self, data: _Optional[bytes] = ...) -> None: ...
    class SnapshotEnd(_message.Message):
        __slots__ = ("next_offset",)
        NEXT_OFFSET_FIELD_NUMBER: _ClassVar[int]
        next_offset: int
        def __init__(self, next_offset: _Optional[int] = ...) -> None: ...
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    RESET_FIELD_NUMBER: _ClassVar[int]
    TEXT_RECORDS_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_PIECE_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_END_FIELD_NUMBER: _ClassVar[int]
    RESUME_TOKEN_FIELD_NUMBER: _ClassVar[int]
    LAST_EPOCH_FIELD_NUMBER: _ClassVar[int]
    records: TailResponse.Records
    progress: TailResponse.Progress
    reset: TailResponse.Reset
    text_records: TailResponse.TextRecords
    snapshot_piece: TailResponse.SnapshotPiece
    snapshot_end: TailResponse.SnapshotEnd
    resume_token: bytes
    last_epoch: int
    def __init__(self, records: _Optional[_Union[TailResponse.Records, _Mapping]] = ..., progress: _Optional[_Union[TailResponse.Progress, _Mapping]] = ..., reset: _Optional[_Union[TailResponse.Reset, _Mapping]] = ..., text_records: _Optional[_Union[TailResponse.TextRecords, _Mapping]] = ..., snapshot_piece: _Optional[_Union[TailResponse.SnapshotPiece, _Mapping]] = ..., snapshot_end: _Optional[_Union[TailResponse.SnapshotEnd, _Mapping]] = ..., resume_token: _Optional[bytes] = ..., last_epoch: _Optional[int] = ...) -> None: ...

class TailManyRequest(_message.Message):
    __slots__ = ("add", "remove", "progress_interval")
    class Add(_message.Message):
        __slots__ = ("id", "tail")
        ID_FIELD_NUMBER: _ClassVar[int]
        TAIL_FIELD_NUMBER: _ClassVar[int]
        id: int
        tail: TailRequest
        def __init__(self, id: _Optional[int] = ..., tail: _Optional[_Union[TailRequest, _Mapping]] = ...) -> None: ...
    ADD_FIELD_NUMBER: _ClassVar[int]
    REMOVE_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_INTERVAL_FIELD_NUMBER: _ClassVar[int]
    add: _containers.RepeatedCompositeFieldContainer[TailManyRequest.Add]
    remove: _containers.RepeatedScalarFieldContainer[int]
    progress_interval: _duration_pb2.Duration
    def __init__(self, add: _Optional[_Iterable[_Union[TailManyRequest.Add, _Mapping]]] = ..., remove: _Optional[_Iterable[int]] = ..., progress_interval: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class TailManyResponse(_message.Message):
    __slots__ = ("entries", "progress")
    class Entry(_message.Message):
        __slots__ = ("id", "topic", "partition", "response", "end")
        ID_FIELD_NUMBER: _ClassVar[int]
        TOPIC_FIELD_NUMBER: _ClassVar[int]
        PARTITION_FIELD_NUMBER: _ClassVar[int]
        RESPONSE_FIELD_NUMBER: _ClassVar[int]
        END_FIELD_NUMBER: _ClassVar[int]
        id: int
        topic: str
        partition: int
        response: TailResponse
        end: _status_pb2.Status
        def __init__(self, id: _Optional[int] = ..., topic: _Optional[str] = ..., partition: _Optional[int] = ..., response: _Optional[_Union[TailResponse, _Mapping]] = ..., end: _Optional[_Union[_status_pb2.Status, _Mapping]] = ...) -> None: ...
    class Progress(_message.Message):
        __slots__ = ("open_tails",)
        OPEN_TAILS_FIELD_NUMBER: _ClassVar[int]
        open_tails: int
        def __init__(self, open_tails: _Optional[int] = ...) -> None: ...
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[TailManyResponse.Entry]
    progress: TailManyResponse.Progress
    def __init__(self, entries: _Optional[_Iterable[_Union[TailManyResponse.Entry, _Mapping]]] = ..., progress: _Optional[_Union[TailManyResponse.Progress, _Mapping]] = ...) -> None: ...

class ConsumeRequest(_message.Message):
    __slots__ = ("topic", "group", "member", "earliest", "latest", "timestamp_ms", "max_records", "window", "window_bytes", "batch_time_max", "store_interval", "as_text", "until_end", "resume_token", "cluster_id", "acks", "handler_times", "running", "failed", "returned", "leave", "number", "leased")
    class Failure(_message.Message):
        __slots__ = ("ack", "message", "blameless")
        ACK_FIELD_NUMBER: _ClassVar[int]
        MESSAGE_FIELD_NUMBER: _ClassVar[int]
        BLAMELESS_FIELD_NUMBER: _ClassVar[int]
        ack: str
        message: str
        blameless: bool
        def __init__(self, ack: _Optional[str] = ..., message: _Optional[str] = ..., blameless: _Optional[bool] = ...) -> None: ...
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    GROUP_FIELD_NUMBER: _ClassVar[int]
    MEMBER_FIELD_NUMBER: _ClassVar[int]
    EARLIEST_FIELD_NUMBER: _ClassVar[int]
    LATEST_FIELD_NUMBER: _ClassVar[int]
    TIMESTAMP_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_RECORDS_FIELD_NUMBER: _ClassVar[int]
    WINDOW_FIELD_NUMBER: _ClassVar[int]
    WINDOW_BYTES_FIELD_NUMBER: _ClassVar[int]
    BATCH_TIME_MAX_FIELD_NUMBER: _ClassVar[int]
    STORE_INTERVAL_FIELD_NUMBER: _ClassVar[int]
    AS_TEXT_FIELD_NUMBER: _ClassVar[int]
    UNTIL_END_FIELD_NUMBER: _ClassVar[int]
    RESUME_TOKEN_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    ACKS_FIELD_NUMBER: _ClassVar[int]
    HANDLER_TIMES_FIELD_NUMBER: _ClassVar[int]
    RUNNING_FIELD_NUMBER: _ClassVar[int]
    FAILED_FIELD_NUMBER: _ClassVar[int]
    RETURNED_FIELD_NUMBER: _ClassVar[int]
    LEAVE_FIELD_NUMBER: _ClassVar[int]
    NUMBER_FIELD_NUMBER: _ClassVar[int]
    LEASED_FIELD_NUMBER: _ClassVar[int]
    topic: str
    group: str
    member: str
    earliest: bool
    latest: bool
    timestamp_ms: int
    max_records: int
    window: int
    window_bytes: int
    batch_time_max: _duration_pb2.Duration
    store_interval: _duration_pb2.Duration
    as_text: bool
    until_end: bool
    resume_token: str
    cluster_id: str
    acks: _containers.RepeatedScalarFieldContainer[str]
    handler_times: _containers.RepeatedCompositeFieldContainer[_duration_pb2.Duration]
    running: _containers.RepeatedScalarFieldContainer[str]
    failed: _containers.RepeatedCompositeFieldContainer[ConsumeRequest.Failure]
    returned: _containers.RepeatedScalarFieldContainer[str]
    leave: bool
    number: int
    leased: bool
    def __init__(self, topic: _Optional[str] = ..., group: _Optional[str] = ..., member: _Optional[str] = ..., earliest: _Optional[bool] = ..., latest: _Optional[bool] = ..., timestamp_ms: _Optional[int] = ..., max_records: _Optional[int] = ..., window: _Optional[int] = ..., window_bytes: _Optional[int] = ..., batch_time_max: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., store_interval: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., as_text: _Optional[bool] = ..., until_end: _Optional[bool] = ..., resume_token: _Optional[str] = ..., cluster_id: _Optional[str] = ..., acks: _Optional[_Iterable[str]] = ..., handler_times: _Optional[_Iterable[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]]] = ..., running: _Optional[_Iterable[str]] = ..., failed: _Optional[_Iterable[_Union[ConsumeRequest.Failure, _Mapping]]] = ..., returned: _Optional[_Iterable[str]] = ..., leave: _Optional[bool] = ..., number: _Optional[int] = ..., leased: _Optional[bool] = ...) -> None: ...

class ConsumeResponse(_message.Message):
    __slots__ = ("batches", "lease", "revoked", "lost", "problems", "warnings", "resume_token", "timeout")
    class Batch(_message.Message):
        __slots__ = ("record_batches", "next_offset", "high_watermark", "text_records", "partition", "ack", "leader_epoch", "token", "topic_id", "group_id", "producer_id", "producer_epoch")
        RECORD_BATCHES_FIELD_NUMBER: _ClassVar[int]
        NEXT_OFFSET_FIELD_NUMBER: _ClassVar[int]
        HIGH_WATERMARK_FIELD_NUMBER: _ClassVar[int]
        TEXT_RECORDS_FIELD_NUMBER: _ClassVar[int]
        PARTITION_FIELD_NUMBER: _ClassVar[int]
        ACK_FIELD_NUMBER: _ClassVar[int]
        LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
        TOKEN_FIELD_NUMBER: _ClassVar[int]
        TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
        GROUP_ID_FIELD_NUMBER: _ClassVar[int]
        PRODUCER_ID_FIELD_NUMBER: _ClassVar[int]
        PRODUCER_EPOCH_FIELD_NUMBER: _ClassVar[int]
        record_batches: _containers.RepeatedCompositeFieldContainer[_record_pb2.RecordBatch]
        next_offset: int
        high_watermark: int
        text_records: _containers.RepeatedCompositeFieldContainer[TextRecord]
        partition: int
        ack: str
        leader_epoch: int
        token: int
        topic_id: int
        group_id: int
        producer_id: int
        producer_epoch: int
        def __init__(self, record_batches: _Optional[_Iterable[_Union[_record_pb2.RecordBatch, _Mapping]]] = ..., next_offset: _Optional[int] = ..., high_watermark: _Optional[int] = ..., text_records: _Optional[_Iterable[_Union[TextRecord, _Mapping]]] = ..., partition: _Optional[int] = ..., ack: _Optional[str] = ..., leader_epoch: _Optional[int] = ..., token: _Optional[int] = ..., topic_id: _Optional[int] = ..., group_id: _Optional[int] = ..., producer_id: _Optional[int] = ..., producer_epoch: _Optional[int] = ...) -> None: ...
    class Lease(_message.Message):
        __slots__ = ("number", "valid_for")
        NUMBER_FIELD_NUMBER: _ClassVar[int]
        VALID_FOR_FIELD_NUMBER: _ClassVar[int]
        number: int
        valid_for: _duration_pb2.Duration
        def __init__(self, number: _Optional[int] = ..., valid_for: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...
    class Grant(_message.Message):
        __slots__ = ("partition", "token")
        PARTITION_FIELD_NUMBER: _ClassVar[int]
        TOKEN_FIELD_NUMBER: _ClassVar[int]
        partition: int
        token: int
        def __init__(self, partition: _Optional[int] = ..., token: _Optional[int] = ...) -> None: ...
    class Problem(_message.Message):
        __slots__ = ("partition", "status")
        PARTITION_FIELD_NUMBER: _ClassVar[int]
        STATUS_FIELD_NUMBER: _ClassVar[int]
        partition: int
        status: _status_pb2.Status
        def __init__(self, partition: _Optional[int] = ..., status: _Optional[_Union[_status_pb2.Status, _Mapping]] = ...) -> None: ...
    BATCHES_FIELD_NUMBER: _ClassVar[int]
    LEASE_FIELD_NUMBER: _ClassVar[int]
    REVOKED_FIELD_NUMBER: _ClassVar[int]
    LOST_FIELD_NUMBER: _ClassVar[int]
    PROBLEMS_FIELD_NUMBER: _ClassVar[int]
    WARNINGS_FIELD_NUMBER: _ClassVar[int]
    RESUME_TOKEN_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    batches: _containers.RepeatedCompositeFieldContainer[ConsumeResponse.Batch]
    lease: ConsumeResponse.Lease
    revoked: _containers.RepeatedCompositeFieldContainer[ConsumeResponse.Grant]
    lost: _containers.RepeatedCompositeFieldContainer[ConsumeResponse.Grant]
    problems: _containers.RepeatedCompositeFieldContainer[ConsumeResponse.Problem]
    warnings: _containers.RepeatedScalarFieldContainer[str]
    resume_token: str
    timeout: _duration_pb2.Duration
    def __init__(self, batches: _Optional[_Iterable[_Union[ConsumeResponse.Batch, _Mapping]]] = ..., lease: _Optional[_Union[ConsumeResponse.Lease, _Mapping]] = ..., revoked: _Optional[_Iterable[_Union[ConsumeResponse.Grant, _Mapping]]] = ..., lost: _Optional[_Iterable[_Union[ConsumeResponse.Grant, _Mapping]]] = ..., problems: _Optional[_Iterable[_Union[ConsumeResponse.Problem, _Mapping]]] = ..., warnings: _Optional[_Iterable[str]] = ..., resume_token: _Optional[str] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class ReadRequest(_message.Message):
    __slots__ = ("topic", "partition", "offset", "earliest", "resume_token", "end_offset", "max_records", "max_bytes", "linearizable", "min_offset", "as_text", "topic_id", "timeout", "no_forward", "forwarded_by", "cluster_id", "last_epoch", "restored_offsets", "stale_ok")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    EARLIEST_FIELD_NUMBER: _ClassVar[int]
    RESUME_TOKEN_FIELD_NUMBER: _ClassVar[int]
    END_OFFSET_FIELD_NUMBER: _ClassVar[int]
    MAX_RECORDS_FIELD_NUMBER: _ClassVar[int]
    MAX_BYTES_FIELD_NUMBER: _ClassVar[int]
    LINEARIZABLE_FIELD_NUMBER: _ClassVar[int]
    MIN_OFFSET_FIELD_NUMBER: _ClassVar[int]
    AS_TEXT_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    LAST_EPOCH_FIELD_NUMBER: _ClassVar[int]
    RESTORED_OFFSETS_FIELD_NUMBER: _ClassVar[int]
    STALE_OK_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    offset: int
    earliest: bool
    resume_token: bytes
    end_offset: int
    max_records: int
    max_bytes: int
    linearizable: bool
    min_offset: int
    as_text: bool
    topic_id: int
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    last_epoch: int
    restored_offsets: bool
    stale_ok: bool
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., offset: _Optional[int] = ..., earliest: _Optional[bool] = ..., resume_token: _Optional[bytes] = ..., end_offset: _Optional[int] = ..., max_records: _Optional[int] = ..., max_bytes: _Optional[int] = ..., linearizable: _Optional[bool] = ..., min_offset: _Optional[int] = ..., as_text: _Optional[bool] = ..., topic_id: _Optional[int] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ..., last_epoch: _Optional[int] = ..., restored_offsets: _Optional[bool] = ..., stale_ok: _Optional[bool] = ...) -> None: ...

class ReadResponse(_message.Message):
    __slots__ = ("batches", "text_records", "next_offset", "high_watermark", "topic_id", "as_of", "snapshot_begin", "snapshot_data", "resume_token", "last_epoch")
    BATCHES_FIELD_NUMBER: _ClassVar[int]
    TEXT_RECORDS_FIELD_NUMBER: _ClassVar[int]
    NEXT_OFFSET_FIELD_NUMBER: _ClassVar[int]
    HIGH_WATERMARK_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    AS_OF_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_BEGIN_FIELD_NUMBER: _ClassVar[int]
    SNAPSHOT_DATA_FIELD_NUMBER: _ClassVar[int]
    RESUME_TOKEN_FIELD_NUMBER: _ClassVar[int]
    LAST_EPOCH_FIELD_NUMBER: _ClassVar[int]
    batches: _containers.RepeatedCompositeFieldContainer[_record_pb2.RecordBatch]
    text_records: _containers.RepeatedCompositeFieldContainer[TextRecord]
    next_offset: int
    high_watermark: int
    topic_id: int
    as_of: _duration_pb2.Duration
    snapshot_begin: TailResponse.Reset
    snapshot_data: bytes
    resume_token: bytes
    last_epoch: int
    def __init__(self, batches: _Optional[_Iterable[_Union[_record_pb2.RecordBatch, _Mapping]]] = ..., text_records: _Optional[_Iterable[_Union[TextRecord, _Mapping]]] = ..., next_offset: _Optional[int] = ..., high_watermark: _Optional[int] = ..., topic_id: _Optional[int] = ..., as_of: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., snapshot_begin: _Optional[_Union[TailResponse.Reset, _Mapping]] = ..., snapshot_data: _Optional[bytes] = ..., resume_token: _Optional[bytes] = ..., last_epoch: _Optional[int] = ...) -> None: ...

class GetRequest(_message.Message):
    __slots__ = ("topic", "key", "binary_key", "partition", "partition_count", "topic_id", "stale_ok", "min_offset", "timeout", "no_forward", "forwarded_by", "cluster_id")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    BINARY_KEY_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    PARTITION_COUNT_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    STALE_OK_FIELD_NUMBER: _ClassVar[int]
    MIN_OFFSET_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    topic: str
    key: str
    binary_key: bytes
    partition: int
    partition_count: int
    topic_id: int
    stale_ok: bool
    min_offset: int
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    def __init__(self, topic: _Optional[str] = ..., key: _Optional[str] = ..., binary_key: _Optional[bytes] = ..., partition: _Optional[int] = ..., partition_count: _Optional[int] = ..., topic_id: _Optional[int] = ..., stale_ok: _Optional[bool] = ..., min_offset: _Optional[int] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ...) -> None: ...

class GetResponse(_message.Message):
    __slots__ = ("record", "partition", "next_offset", "leader_epoch", "topic_id", "scanned_bytes", "version")
    RECORD_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    NEXT_OFFSET_FIELD_NUMBER: _ClassVar[int]
    LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    SCANNED_BYTES_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    record: TextRecord
    partition: int
    next_offset: int
    leader_epoch: int
    topic_id: int
    scanned_bytes: int
    version: str
    def __init__(self, record: _Optional[_Union[TextRecord, _Mapping]] = ..., partition: _Optional[int] = ..., next_offset: _Optional[int] = ..., leader_epoch: _Optional[int] = ..., topic_id: _Optional[int] = ..., scanned_bytes: _Optional[int] = ..., version: _Optional[str] = ...) -> None: ...

class ListOffsetsRequest(_message.Message):
    __slots__ = ("topics", "stale_ok", "no_forward", "forwarded_by", "cluster_id", "linearizable", "timestamp_ms")
    class Topic(_message.Message):
        __slots__ = ("topic", "partitions", "topic_id")
        TOPIC_FIELD_NUMBER: _ClassVar[int]
        PARTITIONS_FIELD_NUMBER: _ClassVar[int]
        TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
        topic: str
        partitions: _containers.RepeatedScalarFieldContainer[int]
        topic_id: int
        def __init__(self, topic: _Optional[str] = ..., partitions: _Optional[_Iterable[int]] = ..., topic_id: _Optional[int] = ...) -> None: ...
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    STALE_OK_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    LINEARIZABLE_FIELD_NUMBER: _ClassVar[int]
    TIMESTAMP_MS_FIELD_NUMBER: _ClassVar[int]
    topics: _containers.RepeatedCompositeFieldContainer[ListOffsetsRequest.Topic]
    stale_ok: bool
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    linearizable: bool
    timestamp_ms: int
    def __init__(self, topics: _Optional[_Iterable[_Union[ListOffsetsRequest.Topic, _Mapping]]] = ..., stale_ok: _Optional[bool] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ..., linearizable: _Optional[bool] = ..., timestamp_ms: _Optional[int] = ...) -> None: ...

class ListOffsetsResponse(_message.Message):
    __slots__ = ("topics",)
    class Topic(_message.Message):
        __slots__ = ("topic", "error", "partitions", "topic_id")
        TOPIC_FIELD_NUMBER: _ClassVar[int]
        ERROR_FIELD_NUMBER: _ClassVar[int]
        PARTITIONS_FIELD_NUMBER: _ClassVar[int]
        TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
        topic: str
        error: _status_pb2.Status
        partitions: _containers.RepeatedCompositeFieldContainer[ListOffsetsResponse.Partition]
        topic_id: int
        def __init__(self, topic: _Optional[str] = ..., error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ..., partitions: _Optional[_Iterable[_Union[ListOffsetsResponse.Partition, _Mapping]]] = ..., topic_id: _Optional[int] = ...) -> None: ...
    class Partition(_message.Message):
        __slots__ = ("partition", "error", "earliest_offset", "latest_offset", "leader_epoch", "leader_id", "stale", "as_of", "timestamp_offset", "complete_since")
        PARTITION_FIELD_NUMBER: _ClassVar[int]
        ERROR_FIELD_NUMBER: _ClassVar[int]
        EARLIEST_OFFSET_FIELD_NUMBER: _ClassVar[int]
        LATEST_OFFSET_FIELD_NUMBER: _ClassVar[int]
        LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
        LEADER_ID_FIELD_NUMBER: _ClassVar[int]
        STALE_FIELD_NUMBER: _ClassVar[int]
        AS_OF_FIELD_NUMBER: _ClassVar[int]
        TIMESTAMP_OFFSET_FIELD_NUMBER: _ClassVar[int]
        COMPLETE_SINCE_FIELD_NUMBER: _ClassVar[int]
        partition: int
        error: _status_pb2.Status
        earliest_offset: int
        latest_offset: int
        leader_epoch: int
        leader_id: int
        stale: bool
        as_of: _duration_pb2.Duration
        timestamp_offset: int
        complete_since: _timestamp_pb2.Timestamp
        def __init__(self, partition: _Optional[int] = ..., error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ..., earliest_offset: _Optional[int] = ..., latest_offset: _Optional[int] = ..., leader_epoch: _Optional[int] = ..., leader_id: _Optional[int] = ..., stale: _Optional[bool] = ..., as_of: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., timestamp_offset: _Optional[int] = ..., complete_since: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    topics: _containers.RepeatedCompositeFieldContainer[ListOffsetsResponse.Topic]
    def __init__(self, topics: _Optional[_Iterable[_Union[ListOffsetsResponse.Topic, _Mapping]]] = ...) -> None: ...

class InitProducerRequest(_message.Message):
    __slots__ = ("name", "topic", "partition", "timeout", "no_forward", "forwarded_by", "cluster_id", "topic_id")
    NAME_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    name: str
    topic: str
    partition: int
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    topic_id: int
    def __init__(self, name: _Optional[str] = ..., topic: _Optional[str] = ..., partition: _Optional[int] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ..., topic_id: _Optional[int] = ...) -> None: ...

class InitProducerResponse(_message.Message):
    __slots__ = ("producer_id", "producer_epoch", "expiry", "topic_id")
    PRODUCER_ID_FIELD_NUMBER: _ClassVar[int]
    PRODUCER_EPOCH_FIELD_NUMBER: _ClassVar[int]
    EXPIRY_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    producer_id: int
    producer_epoch: int
    expiry: _duration_pb2.Duration
    topic_id: int
    def __init__(self, producer_id: _Optional[int] = ..., producer_epoch: _Optional[int] = ..., expiry: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., topic_id: _Optional[int] = ...) -> None: ...

class UploadSnapshotRequest(_message.Message):
    __slots__ = ("header", "data")
    class Header(_message.Message):
        __slots__ = ("topic", "partition", "end_offset", "producer", "size_bytes", "sha256", "restore", "position", "topic_id", "timeout", "no_forward", "forwarded_by", "cluster_id", "last_epoch")
        TOPIC_FIELD_NUMBER: _ClassVar[int]
        PARTITION_FIELD_NUMBER: _ClassVar[int]
        END_OFFSET_FIELD_NUMBER: _ClassVar[int]
        PRODUCER_FIELD_NUMBER: _ClassVar[int]
        SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
        SHA256_FIELD_NUMBER: _ClassVar[int]
        RESTORE_FIELD_NUMBER: _ClassVar[int]
        POSITION_FIELD_NUMBER: _ClassVar[int]
        TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
        TIMEOUT_FIELD_NUMBER: _ClassVar[int]
        NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
        FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
        CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
        LAST_EPOCH_FIELD_NUMBER: _ClassVar[int]
        topic: str
        partition: int
        end_offset: int
        producer: ProducerStamp
        size_bytes: int
        sha256: bytes
        restore: bool
        position: int
        topic_id: int
        timeout: _duration_pb2.Duration
        no_forward: bool
        forwarded_by: int
        cluster_id: str
        last_epoch: int
        def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., end_offset: _Optional[int] = ..., producer: _Optional[_Union[ProducerStamp, _Mapping]] = ..., size_bytes: _Optional[int] = ..., sha256: _Optional[bytes] = ..., restore: _Optional[bool] = ..., position: _Optional[int] = ..., topic_id: _Optional[int] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ..., last_epoch: _Optional[int] = ...) -> None: ...
    HEADER_FIELD_NUMBER: _ClassVar[int]
    DATA_FIELD_NUMBER: _ClassVar[int]
    header: UploadSnapshotRequest.Header
    data: bytes
    def __init__(self, header: _Optional[_Union[UploadSnapshotRequest.Header, _Mapping]] = ..., data: _Optional[bytes] = ...) -> None: ...

class UploadSnapshotResponse(_message.Message):
    __slots__ = ("adopted", "position", "topic_id", "last_epoch")
    ADOPTED_FIELD_NUMBER: _ClassVar[int]
    POSITION_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    LAST_EPOCH_FIELD_NUMBER: _ClassVar[int]
    adopted: bool
    position: int
    topic_id: int
    last_epoch: int
    def __init__(self, adopted: _Optional[bool] = ..., position: _Optional[int] = ..., topic_id: _Optional[int] = ..., last_epoch: _Optional[int] = ...) -> None: ...
