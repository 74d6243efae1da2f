# Written by generate.py. Do not edit.
# mypy: disable-error-code="type-arg, no-untyped-def"
import datetime

from google.protobuf import any_pb2 as _any_pb2
from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf import timestamp_pb2 as _timestamp_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf.internal import enum_type_wrapper as _enum_type_wrapper
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Turn(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    TURN_UNSPECIFIED: _ClassVar[Turn]
    TURN_YIELD: _ClassVar[Turn]
    TURN_TAKE: _ClassVar[Turn]
TURN_UNSPECIFIED: Turn
TURN_YIELD: Turn
TURN_TAKE: Turn

class KeyEntry(_message.Message):
    __slots__ = ("key", "binary_key", "value", "binary_value", "deleted", "version", "partition", "offset", "leader_epoch", "ttl", "expired", "time")
    KEY_FIELD_NUMBER: _ClassVar[int]
    BINARY_KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    BINARY_VALUE_FIELD_NUMBER: _ClassVar[int]
    DELETED_FIELD_NUMBER: _ClassVar[int]
    VERSION_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    EXPIRED_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    key: str
    binary_key: bytes
    value: str
    binary_value: bytes
    deleted: bool
    version: str
    partition: int
    offset: int
    leader_epoch: int
    ttl: _duration_pb2.Duration
    expired: bool
    time: _timestamp_pb2.Timestamp
    def __init__(self, key: _Optional[str] = ..., binary_key: _Optional[bytes] = ..., value: _Optional[str] = ..., binary_value: _Optional[bytes] = ..., deleted: _Optional[bool] = ..., version: _Optional[str] = ..., partition: _Optional[int] = ..., offset: _Optional[int] = ..., leader_epoch: _Optional[int] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., expired: _Optional[bool] = ..., time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class GetKeyRequest(_message.Message):
    __slots__ = ("topic", "key", "binary_key", "stale_ok", "partition", "topic_id", "timeout", "no_forward", "forwarded_by", "cluster_id", "binary")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    BINARY_KEY_FIELD_NUMBER: _ClassVar[int]
    STALE_OK_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    BINARY_FIELD_NUMBER: _ClassVar[int]
    topic: str
    key: str
    binary_key: bytes
    stale_ok: bool
    partition: int
    topic_id: int
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    binary: bool
    def __init__(self, topic: _Optional[str] = ..., key: _Optional[str] = ..., binary_key: _Optional[bytes] = ..., stale_ok: _Optional[bool] = ..., partition: _Optional[int] = ..., topic_id: _Optional[int] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ..., binary: _Optional[bool] = ...) -> None: ...

class GetKeyResponse(_message.Message):
    __slots__ = ("entry", "topic_id")
    ENTRY_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    entry: KeyEntry
    topic_id: int
    def __init__(self, entry: _Optional[_Union[KeyEntry, _Mapping]] = ..., topic_id: _Optional[int] = ...) -> None: ...

class PutRequest(_message.Message):
    __slots__ = ("topic", "key", "binary_key", "value", "binary_value", "if_version", "if_value", "if_binary_value", "if_absent", "ttl", "partition", "topic_id", "timeout", "no_forward", "forwarded_by", "cluster_id", "binary", "turn")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    BINARY_KEY_FIELD_NUMBER: _ClassVar[int]
    VALUE_FIELD_NUMBER: _ClassVar[int]
    BINARY_VALUE_FIELD_NUMBER: _ClassVar[int]
    IF_VERSION_FIELD_NUMBER: _ClassVar[int]
    IF_VALUE_FIELD_NUMBER: _ClassVar[int]
    IF_BINARY_VALUE_FIELD_NUMBER: _ClassVar[int]
    IF_ABSENT_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    BINARY_FIELD_NUMBER: _ClassVar[int]
    TURN_FIELD_NUMBER: _ClassVar[int]
    topic: str
    key: str
    binary_key: bytes
    value: str
    binary_value: bytes
    if_version: str
    if_value: str
    if_binary_value: bytes
    if_absent: bool
    ttl: _duration_pb2.Duration
    partition: int
    topic_id: int
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    binary: bool
    turn: Turn
    def __init__(self, topic: _Optional[str] = ..., key: _Optional[str] = ..., binary_key: _Optional[bytes] = ..., value: _Optional[str] = ..., binary_value: _Optional[bytes] = ..., if_version: _Optional[str] = ..., if_value: _Optional[str] = ..., if_binary_value: _Optional[bytes] = ..., if_absent: _Optional[bool] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., partition: _Optional[int] = ..., topic_id: _Optional[int] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ..., binary: _Optional[bool] = ..., turn: _Optional[_Union[Turn, str]] = ...) -> None: ...

class PutResponse(_message.Message):
    __slots__ = ("entry", "topic_id")
    ENTRY_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    entry: KeyEntry
    topic_id: int
    def __init__(self, entry: _Optional[_Union[KeyEntry, _Mapping]] = ..., topic_id: _Optional[int] = ...) -> None: ...

class DeleteRequest(_message.Message):
    __slots__ = ("topic", "key", "binary_key", "if_version", "if_value", "if_binary_value", "if_absent", "partition", "topic_id", "timeout", "no_forward", "forwarded_by", "cluster_id", "binary")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    BINARY_KEY_FIELD_NUMBER: _ClassVar[int]
    IF_VERSION_FIELD_NUMBER: _ClassVar[int]
    IF_VALUE_FIELD_NUMBER: _ClassVar[int]
    IF_BINARY_VALUE_FIELD_NUMBER: _ClassVar[int]
    IF_ABSENT_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    BINARY_FIELD_NUMBER: _ClassVar[int]
    topic: str
    key: str
    binary_key: bytes
    if_version: str
    if_value: str
    if_binary_value: bytes
    if_absent: bool
    partition: int
    topic_id: int
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    binary: bool
    def __init__(self, topic: _Optional[str] = ..., key: _Optional[str] = ..., binary_key: _Optional[bytes] = ..., if_version: _Optional[str] = ..., if_value: _Optional[str] = ..., if_binary_value: _Optional[bytes] = ..., if_absent: _Optional[bool] = ..., partition: _Optional[int] = ..., topic_id: _Optional[int] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ..., binary: _Optional[bool] = ...) -> None: ...

class DeleteResponse(_message.Message):
    __slots__ = ("entry", "topic_id")
    ENTRY_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    entry: KeyEntry
    topic_id: int
    def __init__(self, entry: _Optional[_Union[KeyEntry, _Mapping]] = ..., topic_id: _Optional[int] = ...) -> None: ...

class TxnRequest(_message.Message):
    __slots__ = ("topic", "conditions", "puts", "deletes", "partition", "topic_id", "timeout", "no_forward", "forwarded_by", "cluster_id", "binary", "turn")
    class Condition(_message.Message):
        __slots__ = ("key", "binary_key", "if_version", "if_value", "if_binary_value", "if_absent", "if_owner")
        KEY_FIELD_NUMBER: _ClassVar[int]
        BINARY_KEY_FIELD_NUMBER: _ClassVar[int]
        IF_VERSION_FIELD_NUMBER: _ClassVar[int]
        IF_VALUE_FIELD_NUMBER: _ClassVar[int]
        IF_BINARY_VALUE_FIELD_NUMBER: _ClassVar[int]
        IF_ABSENT_FIELD_NUMBER: _ClassVar[int]
        IF_OWNER_FIELD_NUMBER: _ClassVar[int]
        key: str
        binary_key: bytes
        if_version: str
        if_value: str
        if_binary_value: bytes
        if_absent: bool
        if_owner: TxnRequest.Owner
        def __init__(self, key: _Optional[str] = ..., binary_key: _Optional[bytes] = ..., if_version: _Optional[str] = ..., if_value: _Optional[str] = ..., if_binary_value: _Optional[bytes] = ..., if_absent: _Optional[bool] = ..., if_owner: _Optional[_Union[TxnRequest.Owner, _Mapping]] = ...) -> None: ...
    class Owner(_message.Message):
        __slots__ = ("producer_id", "producer_epoch")
        PRODUCER_ID_FIELD_NUMBER: _ClassVar[int]
        PRODUCER_EPOCH_FIELD_NUMBER: _ClassVar[int]
        producer_id: int
        producer_epoch: int
        def __init__(self, producer_id: _Optional[int] = ..., producer_epoch: _Optional[int] = ...) -> None: ...
    class Put(_message.Message):
        __slots__ = ("key", "binary_key", "value", "binary_value", "ttl")
        KEY_FIELD_NUMBER: _ClassVar[int]
        BINARY_KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        BINARY_VALUE_FIELD_NUMBER: _ClassVar[int]
        TTL_FIELD_NUMBER: _ClassVar[int]
        key: str
        binary_key: bytes
        value: str
        binary_value: bytes
        ttl: _duration_pb2.Duration
        def __init__(self, key: _Optional[str] = ..., binary_key: _Optional[bytes] = ..., value: _Optional[str] = ..., binary_value: _Optional[bytes] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...
    class Delete(_message.Message):
        __slots__ = ("key", "binary_key")
        KEY_FIELD_NUMBER: _ClassVar[int]
        BINARY_KEY_FIELD_NUMBER: _ClassVar[int]
        key: str
        binary_key: bytes
        def __init__(self, key: _Optional[str] = ..., binary_key: _Optional[bytes] = ...) -> None: ...
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    CONDITIONS_FIELD_NUMBER: _ClassVar[int]
    PUTS_FIELD_NUMBER: _ClassVar[int]
    DELETES_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    BINARY_FIELD_NUMBER: _ClassVar[int]
    TURN_FIELD_NUMBER: _ClassVar[int]
    topic: str
    conditions: _containers.RepeatedCompositeFieldContainer[TxnRequest.Condition]
    puts: _containers.RepeatedCompositeFieldContainer[TxnRequest.Put]
    deletes: _containers.RepeatedCompositeFieldContainer[TxnRequest.Delete]
    partition: int
    topic_id: int
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    binary: bool
    turn: Turn
    def __init__(self, topic: _Optional[str] = ..., conditions: _Optional[_Iterable[_Union[TxnRequest.Condition, _Mapping]]] = ..., puts: _Optional[_Iterable[_Union[TxnRequest.Put, _Mapping]]] = ..., deletes: _Optional[_Iterable[_Union[TxnRequest.Delete, _Mapping]]] = ..., partition: _Optional[int] = ..., topic_id: _Optional[int] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ..., binary: _Optional[bool] = ..., turn: _Optional[_Union[Turn, str]] = ...) -> None: ...

class TxnResponse(_message.Message):
    __slots__ = ("entries", "topic_id")
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[KeyEntry]
    topic_id: int
    def __init__(self, entries: _Optional[_Iterable[_Union[KeyEntry, _Mapping]]] = ..., topic_id: _Optional[int] = ...) -> None: ...

class BatchRequest(_message.Message):
    __slots__ = ("operations",)
    class Operation(_message.Message):
        __slots__ = ("get", "put", "delete", "txn", "commit", "deadline_ms")
        GET_FIELD_NUMBER: _ClassVar[int]
        PUT_FIELD_NUMBER: _ClassVar[int]
        DELETE_FIELD_NUMBER: _ClassVar[int]
        TXN_FIELD_NUMBER: _ClassVar[int]
        COMMIT_FIELD_NUMBER: _ClassVar[int]
        DEADLINE_MS_FIELD_NUMBER: _ClassVar[int]
        get: GetKeyRequest
        put: PutRequest
        delete: DeleteRequest
        txn: TxnRequest
        commit: BatchRequest.Commit
        deadline_ms: int
        def __init__(self, get: _Optional[_Union[GetKeyRequest, _Mapping]] = ..., put: _Optional[_Union[PutRequest, _Mapping]] = ..., delete: _Optional[_Union[DeleteRequest, _Mapping]] = ..., txn: _Optional[_Union[TxnRequest, _Mapping]] = ..., commit: _Optional[_Union[BatchRequest.Commit, _Mapping]] = ..., deadline_ms: _Optional[int] = ...) -> None: ...
    class Commit(_message.Message):
        __slots__ = ("txn", "producer", "retry", "committed_offset", "committed_epoch")
        TXN_FIELD_NUMBER: _ClassVar[int]
        PRODUCER_FIELD_NUMBER: _ClassVar[int]
        RETRY_FIELD_NUMBER: _ClassVar[int]
        COMMITTED_OFFSET_FIELD_NUMBER: _ClassVar[int]
        COMMITTED_EPOCH_FIELD_NUMBER: _ClassVar[int]
        txn: TxnRequest
        producer: BatchRequest.Stamp
        retry: bool
        committed_offset: int
        committed_epoch: int
        def __init__(self, txn: _Optional[_Union[TxnRequest, _Mapping]] = ..., producer: _Optional[_Union[BatchRequest.Stamp, _Mapping]] = ..., retry: _Optional[bool] = ..., committed_offset: _Optional[int] = ..., committed_epoch: _Optional[int] = ...) -> None: ...
    class Stamp(_message.Message):
        __slots__ = ("producer_id", "producer_epoch", "base_sequence")
        PRODUCER_ID_FIELD_NUMBER: _ClassVar[int]
        PRODUCER_EPOCH_FIELD_NUMBER: _ClassVar[int]
        BASE_SEQUENCE_FIELD_NUMBER: _ClassVar[int]
        producer_id: int
        producer_epoch: int
        base_sequence: int
        def __init__(self, producer_id: _Optional[int] = ..., producer_epoch: _Optional[int] = ..., base_sequence: _Optional[int] = ...) -> None: ...
    OPERATIONS_FIELD_NUMBER: _ClassVar[int]
    operations: _containers.RepeatedCompositeFieldContainer[BatchRequest.Operation]
    def __init__(self, operations: _Optional[_Iterable[_Union[BatchRequest.Operation, _Mapping]]] = ...) -> None: ...

class BatchResponse(_message.Message):
    __slots__ = ("results",)
    class Result(_message.Message):
        __slots__ = ("index", "get", "put", "delete", "txn", "commit", "error")
        INDEX_FIELD_NUMBER: _ClassVar[int]
        GET_FIELD_NUMBER: _ClassVar[int]
        PUT_FIELD_NUMBER: _ClassVar[int]
        DELETE_FIELD_NUMBER: _ClassVar[int]
        TXN_FIELD_NUMBER: _ClassVar[int]
        COMMIT_FIELD_NUMBER: _ClassVar[int]
        ERROR_FIELD_NUMBER: _ClassVar[int]
        index: int
        get: GetKeyResponse
        put: PutResponse
        delete: DeleteResponse
        txn: TxnResponse
        commit: BatchResponse.Commit
        error: BatchResponse.Status
        def __init__(self, index: _Optional[int] = ..., get: _Optional[_Union[GetKeyResponse, _Mapping]] = ..., put: _Optional[_Union[PutResponse, _Mapping]] = ..., delete: _Optional[_Union[DeleteResponse, _Mapping]] = ..., txn: _Optional[_Union[TxnResponse, _Mapping]] = ..., commit: _Optional[_Union[BatchResponse.Commit, _Mapping]] = ..., error: _Optional[_Union[BatchResponse.Status, _Mapping]] = ...) -> None: ...
    class Commit(_message.Message):
        __slots__ = ("txn", "duplicate")
        TXN_FIELD_NUMBER: _ClassVar[int]
        DUPLICATE_FIELD_NUMBER: _ClassVar[int]
        txn: TxnResponse
        duplicate: bool
        def __init__(self, txn: _Optional[_Union[TxnResponse, _Mapping]] = ..., duplicate: _Optional[bool] = ...) -> None: ...
    class Status(_message.Message):
        __slots__ = ("code", "message", "details")
        CODE_FIELD_NUMBER: _ClassVar[int]
        MESSAGE_FIELD_NUMBER: _ClassVar[int]
        DETAILS_FIELD_NUMBER: _ClassVar[int]
        code: int
        message: str
        details: _containers.RepeatedCompositeFieldContainer[_any_pb2.Any]
        def __init__(self, code: _Optional[int] = ..., message: _Optional[str] = ..., details: _Optional[_Iterable[_Union[_any_pb2.Any, _Mapping]]] = ...) -> None: ...
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    results: _containers.RepeatedCompositeFieldContainer[BatchResponse.Result]
    def __init__(self, results: _Optional[_Iterable[_Union[BatchResponse.Result, _Mapping]]] = ...) -> None: ...

class LockRequest(_message.Message):
    __slots__ = ("topic", "key", "binary_key", "nonce", "holder", "ttl", "wait", "ticket", "release", "partition", "topic_id", "timeout", "no_forward", "cluster_id", "waited")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    BINARY_KEY_FIELD_NUMBER: _ClassVar[int]
    NONCE_FIELD_NUMBER: _ClassVar[int]
    HOLDER_FIELD_NUMBER: _ClassVar[int]
    TTL_FIELD_NUMBER: _ClassVar[int]
    WAIT_FIELD_NUMBER: _ClassVar[int]
    TICKET_FIELD_NUMBER: _ClassVar[int]
    RELEASE_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    WAITED_FIELD_NUMBER: _ClassVar[int]
    topic: str
    key: str
    binary_key: bytes
    nonce: str
    holder: str
    ttl: _duration_pb2.Duration
    wait: _duration_pb2.Duration
    ticket: str
    release: bool
    partition: int
    topic_id: int
    timeout: _duration_pb2.Duration
    no_forward: bool
    cluster_id: str
    waited: _duration_pb2.Duration
    def __init__(self, topic: _Optional[str] = ..., key: _Optional[str] = ..., binary_key: _Optional[bytes] = ..., nonce: _Optional[str] = ..., holder: _Optional[str] = ..., ttl: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., wait: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., ticket: _Optional[str] = ..., release: _Optional[bool] = ..., partition: _Optional[int] = ..., topic_id: _Optional[int] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., cluster_id: _Optional[str] = ..., waited: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ...) -> None: ...

class LockResponse(_message.Message):
    __slots__ = ("ticket", "held", "lost", "topic_id")
    class Held(_message.Message):
        __slots__ = ("valid_for", "value", "leader_epoch", "offset", "partition")
        VALID_FOR_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
        OFFSET_FIELD_NUMBER: _ClassVar[int]
        PARTITION_FIELD_NUMBER: _ClassVar[int]
        valid_for: _duration_pb2.Duration
        value: str
        leader_epoch: int
        offset: int
        partition: int
        def __init__(self, valid_for: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., value: _Optional[str] = ..., leader_epoch: _Optional[int] = ..., offset: _Optional[int] = ..., partition: _Optional[int] = ...) -> None: ...
    TICKET_FIELD_NUMBER: _ClassVar[int]
    HELD_FIELD_NUMBER: _ClassVar[int]
    LOST_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    ticket: str
    held: LockResponse.Held
    lost: bool
    topic_id: int
    def __init__(self, ticket: _Optional[str] = ..., held: _Optional[_Union[LockResponse.Held, _Mapping]] = ..., lost: _Optional[bool] = ..., topic_id: _Optional[int] = ...) -> None: ...

class ListRequest(_message.Message):
    __slots__ = ("topic", "prefix", "binary_prefix", "keys_only", "stale_ok", "page_size", "page_token", "min_offset", "partition", "topic_id", "timeout", "no_forward", "forwarded_by", "cluster_id", "binary")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    BINARY_PREFIX_FIELD_NUMBER: _ClassVar[int]
    KEYS_ONLY_FIELD_NUMBER: _ClassVar[int]
    STALE_OK_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    MIN_OFFSET_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    BINARY_FIELD_NUMBER: _ClassVar[int]
    topic: str
    prefix: str
    binary_prefix: bytes
    keys_only: bool
    stale_ok: bool
    page_size: int
    page_token: str
    min_offset: int
    partition: int
    topic_id: int
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    binary: bool
    def __init__(self, topic: _Optional[str] = ..., prefix: _Optional[str] = ..., binary_prefix: _Optional[bytes] = ..., keys_only: _Optional[bool] = ..., stale_ok: _Optional[bool] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., min_offset: _Optional[int] = ..., partition: _Optional[int] = ..., topic_id: _Optional[int] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ..., binary: _Optional[bool] = ...) -> None: ...

class ListResponse(_message.Message):
    __slots__ = ("entries", "topic_id", "next_page_token", "scanned_bytes", "next_offset", "leader_epoch")
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    SCANNED_BYTES_FIELD_NUMBER: _ClassVar[int]
    NEXT_OFFSET_FIELD_NUMBER: _ClassVar[int]
    LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
    entries: _containers.RepeatedCompositeFieldContainer[KeyEntry]
    topic_id: int
    next_page_token: str
    scanned_bytes: int
    next_offset: int
    leader_epoch: int
    def __init__(self, entries: _Optional[_Iterable[_Union[KeyEntry, _Mapping]]] = ..., topic_id: _Optional[int] = ..., next_page_token: _Optional[str] = ..., scanned_bytes: _Optional[int] = ..., next_offset: _Optional[int] = ..., leader_epoch: _Optional[int] = ...) -> None: ...

class WatchRequest(_message.Message):
    __slots__ = ("topic", "prefix", "binary_prefix", "key", "binary_key", "resume_token", "progress_interval", "partition", "topic_id", "cluster_id", "binary")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PREFIX_FIELD_NUMBER: _ClassVar[int]
    BINARY_PREFIX_FIELD_NUMBER: _ClassVar[int]
    KEY_FIELD_NUMBER: _ClassVar[int]
    BINARY_KEY_FIELD_NUMBER: _ClassVar[int]
    RESUME_TOKEN_FIELD_NUMBER: _ClassVar[int]
    PROGRESS_INTERVAL_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    BINARY_FIELD_NUMBER: _ClassVar[int]
    topic: str
    prefix: str
    binary_prefix: bytes
    key: str
    binary_key: bytes
    resume_token: str
    progress_interval: _duration_pb2.Duration
    partition: int
    topic_id: int
    cluster_id: str
    binary: bool
    def __init__(self, topic: _Optional[str] = ..., prefix: _Optional[str] = ..., binary_prefix: _Optional[bytes] = ..., key: _Optional[str] = ..., binary_key: _Optional[bytes] = ..., resume_token: _Optional[str] = ..., progress_interval: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., partition: _Optional[int] = ..., topic_id: _Optional[int] = ..., cluster_id: _Optional[str] = ..., binary: _Optional[bool] = ...) -> None: ...

class WatchResponse(_message.Message):
    __slots__ = ("reset", "entries", "synced", "resume_token", "topic_id")
    RESET_FIELD_NUMBER: _ClassVar[int]
    ENTRIES_FIELD_NUMBER: _ClassVar[int]
    SYNCED_FIELD_NUMBER: _ClassVar[int]
    RESUME_TOKEN_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    reset: bool
    entries: _containers.RepeatedCompositeFieldContainer[KeyEntry]
    synced: bool
    resume_token: str
    topic_id: int
    def __init__(self, reset: _Optional[bool] = ..., entries: _Optional[_Iterable[_Union[KeyEntry, _Mapping]]] = ..., synced: _Optional[bool] = ..., resume_token: _Optional[str] = ..., topic_id: _Optional[int] = ...) -> None: ...
