# Written by generate.py. Do not edit.
# mypy: disable-error-code="type-arg, no-untyped-def"
from . import common_pb2 as _common_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class ImageKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    IMAGE_KIND_UNSPECIFIED: _ClassVar[ImageKind]
    IMAGE_KIND_EMPTY: _ClassVar[ImageKind]
    IMAGE_KIND_FOLD: _ClassVar[ImageKind]
    IMAGE_KIND_UPLOAD: _ClassVar[ImageKind]
    IMAGE_KIND_RESTORED: _ClassVar[ImageKind]
IMAGE_KIND_UNSPECIFIED: ImageKind
IMAGE_KIND_EMPTY: ImageKind
IMAGE_KIND_FOLD: ImageKind
IMAGE_KIND_UPLOAD: ImageKind
IMAGE_KIND_RESTORED: ImageKind

class RecordBatch(_message.Message):
    __slots__ = ("crc", "base_offset", "leader_epoch", "record_count", "base_timestamp_ms", "max_timestamp_ms", "producer_id", "producer_epoch", "base_sequence", "control", "records", "control_records", "zstd")
    CRC_FIELD_NUMBER: _ClassVar[int]
    BASE_OFFSET_FIELD_NUMBER: _ClassVar[int]
    LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
    RECORD_COUNT_FIELD_NUMBER: _ClassVar[int]
    BASE_TIMESTAMP_MS_FIELD_NUMBER: _ClassVar[int]
    MAX_TIMESTAMP_MS_FIELD_NUMBER: _ClassVar[int]
    PRODUCER_ID_FIELD_NUMBER: _ClassVar[int]
    PRODUCER_EPOCH_FIELD_NUMBER: _ClassVar[int]
    BASE_SEQUENCE_FIELD_NUMBER: _ClassVar[int]
    CONTROL_FIELD_NUMBER: _ClassVar[int]
    RECORDS_FIELD_NUMBER: _ClassVar[int]
    CONTROL_RECORDS_FIELD_NUMBER: _ClassVar[int]
    ZSTD_FIELD_NUMBER: _ClassVar[int]
    crc: int
    base_offset: int
    leader_epoch: int
    record_count: int
    base_timestamp_ms: int
    max_timestamp_ms: int
    producer_id: int
    producer_epoch: int
    base_sequence: int
    control: bool
    records: _containers.RepeatedCompositeFieldContainer[Record]
    control_records: _containers.RepeatedCompositeFieldContainer[ControlRecord]
    zstd: bytes
    def __init__(self, crc: _Optional[int] = ..., base_offset: _Optional[int] = ..., leader_epoch: _Optional[int] = ..., record_count: _Optional[int] = ..., base_timestamp_ms: _Optional[int] = ..., max_timestamp_ms: _Optional[int] = ..., producer_id: _Optional[int] = ..., producer_epoch: _Optional[int] = ..., base_sequence: _Optional[int] = ..., control: _Optional[bool] = ..., records: _Optional[_Iterable[_Union[Record, _Mapping]]] = ..., control_records: _Optional[_Iterable[_Union[ControlRecord, _Mapping]]] = ..., zstd: _Optional[bytes] = ...) -> None: ...

class Record(_message.Message):
    __slots__ = ("key", "value", "headers", "timestamp_ms", "offset_delta")
    KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    HEADERS_FIELD_NUMBER: _ClassVar[int]
    TIMESTAMP_MS_FIELD_NUMBER: _ClassVar[int]
    OFFSET_DELTA_FIELD_NUMBER: _ClassVar[int]
    key: bytes
    value: bytes
    headers: _containers.RepeatedCompositeFieldContainer[Header]
    timestamp_ms: int
    offset_delta: int
    def __init__(self, key: _Optional[bytes] = ..., value: _Optional[bytes] = ..., headers: _Optional[_Iterable[_Union[Header, _Mapping]]] = ..., timestamp_ms: _Optional[int] = ..., offset_delta: _Optional[int] = ...) -> None: ...

class Header(_message.Message):
    __slots__ = ("name", "value")
    NAME_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    name: str
    value: bytes
    def __init__(self, name: _Optional[str] = ..., value: _Optional[bytes] = ...) -> None: ...

class ControlRecord(_message.Message):
    __slots__ = ("leader_change", "voters", "log_point", "producer_binding", "recovery", "grant")
    LEADER_CHANGE_FIELD_NUMBER: _ClassVar[int]
    VOTERS_FIELD_NUMBER: _ClassVar[int]
    LOG_POINT_FIELD_NUMBER: _ClassVar[int]
    PRODUCER_BINDING_FIELD_NUMBER: _ClassVar[int]
    RECOVERY_FIELD_NUMBER: _ClassVar[int]
    GRANT_FIELD_NUMBER: _ClassVar[int]
    leader_change: LeaderChange
    voters: VotersRecord
    log_point: LogPoint
    producer_binding: ProducerBinding
    recovery: RecoveryRecord
    grant: ProducerBinding
    def __init__(self, leader_change: _Optional[_Union[LeaderChange, _Mapping]] = ..., voters: _Optional[_Union[VotersRecord, _Mapping]] = ..., log_point: _Optional[_Union[LogPoint, _Mapping]] = ..., producer_binding: _Optional[_Union[ProducerBinding, _Mapping]] = ..., recovery: _Optional[_Union[RecoveryRecord, _Mapping]] = ..., grant: _Optional[_Union[ProducerBinding, _Mapping]] = ...) -> None: ...

class LeaderChange(_message.Message):
    __slots__ = ("leader", "voters", "granting_voters")
    LEADER_FIELD_NUMBER: _ClassVar[int]
    VOTERS_FIELD_NUMBER: _ClassVar[int]
    GRANTING_VOTERS_FIELD_NUMBER: _ClassVar[int]
    leader: _common_pb2.ReplicaKey
    voters: _containers.RepeatedCompositeFieldContainer[_common_pb2.ReplicaKey]
    granting_voters: _containers.RepeatedCompositeFieldContainer[_common_pb2.ReplicaKey]
    def __init__(self, leader: _Optional[_Union[_common_pb2.ReplicaKey, _Mapping]] = ..., voters: _Optional[_Iterable[_Union[_common_pb2.ReplicaKey, _Mapping]]] = ..., granting_voters: _Optional[_Iterable[_Union[_common_pb2.ReplicaKey, _Mapping]]] = ...) -> None: ...

class VotersRecord(_message.Message):
    __slots__ = ("voters", "plan_version")
    VOTERS_FIELD_NUMBER: _ClassVar[int]
    PLAN_VERSION_FIELD_NUMBER: _ClassVar[int]
    voters: _containers.RepeatedCompositeFieldContainer[Voter]
    plan_version: int
    def __init__(self, voters: _Optional[_Iterable[_Union[Voter, _Mapping]]] = ..., plan_version: _Optional[int] = ...) -> None: ...

class Voter(_message.Message):
    __slots__ = ("key", "endpoint")
    KEY_FIELD_NUMBER: _ClassVar[int]
    ENDPOINT_FIELD_NUMBER: _ClassVar[int]
    key: _common_pb2.ReplicaKey
    endpoint: str
    def __init__(self, key: _Optional[_Union[_common_pb2.ReplicaKey, _Mapping]] = ..., endpoint: _Optional[str] = ...) -> None: ...

class ProducerBinding(_message.Message):
    __slots__ = ("name", "producer_id", "producer_epoch", "instance")
    NAME_FIELD_NUMBER: _ClassVar[int]
    PRODUCER_ID_FIELD_NUMBER: _ClassVar[int]
    PRODUCER_EPOCH_FIELD_NUMBER: _ClassVar[int]
    INSTANCE_FIELD_NUMBER: _ClassVar[int]
    name: str
    producer_id: int
    producer_epoch: int
    instance: int
    def __init__(self, name: _Optional[str] = ..., producer_id: _Optional[int] = ..., producer_epoch: _Optional[int] = ..., instance: _Optional[int] = ...) -> None: ...

class RecoveryRecord(_message.Message):
    __slots__ = ("old_voters", "lost", "plan_digest")
    OLD_VOTERS_FIELD_NUMBER: _ClassVar[int]
    LOST_FIELD_NUMBER: _ClassVar[int]
    PLAN_DIGEST_FIELD_NUMBER: _ClassVar[int]
    old_voters: _containers.RepeatedCompositeFieldContainer[_common_pb2.ReplicaKey]
    lost: _containers.RepeatedCompositeFieldContainer[_common_pb2.ReplicaKey]
    plan_digest: bytes
    def __init__(self, old_voters: _Optional[_Iterable[_Union[_common_pb2.ReplicaKey, _Mapping]]] = ..., lost: _Optional[_Iterable[_Union[_common_pb2.ReplicaKey, _Mapping]]] = ..., plan_digest: _Optional[bytes] = ...) -> None: ...

class ImageId(_message.Message):
    __slots__ = ("kind", "end_offset", "size", "digest")
    KIND_FIELD_NUMBER: _ClassVar[int]
    END_OFFSET_FIELD_NUMBER: _ClassVar[int]
    SIZE_FIELD_NUMBER: _ClassVar[int]
    DIGEST_FIELD_NUMBER: _ClassVar[int]
    kind: ImageKind
    end_offset: int
    size: int
    digest: bytes
    def __init__(self, kind: _Optional[_Union[ImageKind, str]] = ..., end_offset: _Optional[int] = ..., size: _Optional[int] = ..., digest: _Optional[bytes] = ...) -> None: ...

class LogPoint(_message.Message):
    __slots__ = ("time_ms", "offer", "adopt", "bytes_before")
    class Offer(_message.Message):
        __slots__ = ("image", "fold_version")
        IMAGE_FIELD_NUMBER: _ClassVar[int]
        FOLD_VERSION_FIELD_NUMBER: _ClassVar[int]
        image: ImageId
        fold_version: int
        def __init__(self, image: _Optional[_Union[ImageId, _Mapping]] = ..., fold_version: _Optional[int] = ...) -> None: ...
    class Adoption(_message.Message):
        __slots__ = ("start_offset", "image")
        START_OFFSET_FIELD_NUMBER: _ClassVar[int]
        IMAGE_FIELD_NUMBER: _ClassVar[int]
        start_offset: int
        image: ImageId
        def __init__(self, start_offset: _Optional[int] = ..., image: _Optional[_Union[ImageId, _Mapping]] = ...) -> None: ...
    TIME_MS_FIELD_NUMBER: _ClassVar[int]
    OFFER_FIELD_NUMBER: _ClassVar[int]
    ADOPT_FIELD_NUMBER: _ClassVar[int]
    BYTES_BEFORE_FIELD_NUMBER: _ClassVar[int]
    time_ms: int
    offer: LogPoint.Offer
    adopt: LogPoint.Adoption
    bytes_before: int
    def __init__(self, time_ms: _Optional[int] = ..., offer: _Optional[_Union[LogPoint.Offer, _Mapping]] = ..., adopt: _Optional[_Union[LogPoint.Adoption, _Mapping]] = ..., bytes_before: _Optional[int] = ...) -> None: ...

class RecordImage(_message.Message):
    __slots__ = ("batches", "application")
    BATCHES_FIELD_NUMBER: _ClassVar[int]
    APPLICATION_FIELD_NUMBER: _ClassVar[int]
    batches: _containers.RepeatedCompositeFieldContainer[RecordBatch]
    application: _containers.RepeatedScalarFieldContainer[bytes]
    def __init__(self, batches: _Optional[_Iterable[_Union[RecordBatch, _Mapping]]] = ..., application: _Optional[_Iterable[bytes]] = ...) -> None: ...
