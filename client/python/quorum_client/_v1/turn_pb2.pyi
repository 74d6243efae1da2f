# Written by generate.py. Do not edit.
# mypy: disable-error-code="type-arg, no-untyped-def"
import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class AwaitTurnRequest(_message.Message):
    __slots__ = ("topic", "key", "binary_key", "waited", "partition", "topic_id", "timeout", "no_forward", "forwarded_by", "cluster_id")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    BINARY_KEY_FIELD_NUMBER: _ClassVar[int]
    WAITED_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    topic: str
    key: str
    binary_key: bytes
    waited: _duration_pb2.Duration
    partition: int
    topic_id: int
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    def __init__(self, topic: _Optional[str] = ..., key: _Optional[str] = ..., binary_key: _Optional[bytes] = ..., waited: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., partition: _Optional[int] = ..., topic_id: _Optional[int] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ...) -> None: ...

class AwaitTurnResponse(_message.Message):
    __slots__ = ("called",)
    CALLED_FIELD_NUMBER: _ClassVar[int]
    called: bool
    def __init__(self, called: _Optional[bool] = ...) -> None: ...
