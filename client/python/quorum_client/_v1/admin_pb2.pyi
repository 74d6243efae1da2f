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

class PartitionState(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    PARTITION_STATE_UNSPECIFIED: _ClassVar[PartitionState]
    PARTITION_STATE_CREATING: _ClassVar[PartitionState]
    PARTITION_STATE_CREATED: _ClassVar[PartitionState]

class ReplicaRole(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    REPLICA_ROLE_UNSPECIFIED: _ClassVar[ReplicaRole]
    REPLICA_ROLE_UNATTACHED: _ClassVar[ReplicaRole]
    REPLICA_ROLE_PROSPECTIVE: _ClassVar[ReplicaRole]
    REPLICA_ROLE_CANDIDATE: _ClassVar[ReplicaRole]
    REPLICA_ROLE_LEADER: _ClassVar[ReplicaRole]
    REPLICA_ROLE_FOLLOWER: _ClassVar[ReplicaRole]
    REPLICA_ROLE_RESIGNED: _ClassVar[ReplicaRole]
    REPLICA_ROLE_OBSERVER: _ClassVar[ReplicaRole]

class AccessRole(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
    __slots__ = ()
    ACCESS_ROLE_UNSPECIFIED: _ClassVar[AccessRole]
    ACCESS_ROLE_READ: _ClassVar[AccessRole]
    ACCESS_ROLE_WRITE: _ClassVar[AccessRole]
    ACCESS_ROLE_FENCE: _ClassVar[AccessRole]
    ACCESS_ROLE_MANAGE: _ClassVar[AccessRole]
    ACCESS_ROLE_OBSERVE: _ClassVar[AccessRole]
    ACCESS_ROLE_OPERATE: _ClassVar[AccessRole]
    ACCESS_ROLE_ADMIN: _ClassVar[AccessRole]
PARTITION_STATE_UNSPECIFIED: PartitionState
PARTITION_STATE_CREATING: PartitionState
PARTITION_STATE_CREATED: PartitionState
REPLICA_ROLE_UNSPECIFIED: ReplicaRole
REPLICA_ROLE_UNATTACHED: ReplicaRole
REPLICA_ROLE_PROSPECTIVE: ReplicaRole
REPLICA_ROLE_CANDIDATE: ReplicaRole
REPLICA_ROLE_LEADER: ReplicaRole
REPLICA_ROLE_FOLLOWER: ReplicaRole
REPLICA_ROLE_RESIGNED: ReplicaRole
REPLICA_ROLE_OBSERVER: ReplicaRole
ACCESS_ROLE_UNSPECIFIED: AccessRole
ACCESS_ROLE_READ: AccessRole
ACCESS_ROLE_WRITE: AccessRole
ACCESS_ROLE_FENCE: AccessRole
ACCESS_ROLE_MANAGE: AccessRole
ACCESS_ROLE_OBSERVE: AccessRole
ACCESS_ROLE_OPERATE: AccessRole
ACCESS_ROLE_ADMIN: AccessRole

class ReplicaName(_message.Message):
    __slots__ = ("node_id", "directory_id")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_ID_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    directory_id: str
    def __init__(self, node_id: _Optional[int] = ..., directory_id: _Optional[str] = ...) -> None: ...

class PartitionOrigin(_message.Message):
    __slots__ = ("partition", "offset", "epoch")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    OFFSET_FIELD_NUMBER: _ClassVar[int]
    EPOCH_FIELD_NUMBER: _ClassVar[int]
    partition: int
    offset: int
    epoch: int
    def __init__(self, partition: _Optional[int] = ..., offset: _Optional[int] = ..., epoch: _Optional[int] = ...) -> None: ...

class TopicDescription(_message.Message):
    __slots__ = ("topic_id", "name", "partition_count", "replica_count", "internal", "partitions", "config", "origins", "configured_replica_count", "backup_digest")
    class ConfigEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    class Partition(_message.Message):
        __slots__ = ("partition", "state", "leader_id", "leader_epoch", "replicas")
        PARTITION_FIELD_NUMBER: _ClassVar[int]
        STATE_FIELD_NUMBER: _ClassVar[int]
        LEADER_ID_FIELD_NUMBER: _ClassVar[int]
        LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
        REPLICAS_FIELD_NUMBER: _ClassVar[int]
        partition: int
        state: PartitionState
        leader_id: int
        leader_epoch: int
        replicas: _containers.RepeatedCompositeFieldContainer[ReplicaName]
        def __init__(self, partition: _Optional[int] = ..., state: _Optional[_Union[PartitionState, str]] = ..., leader_id: _Optional[int] = ..., leader_epoch: _Optional[int] = ..., replicas: _Optional[_Iterable[_Union[ReplicaName, _Mapping]]] = ...) -> None: ...
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    PARTITION_COUNT_FIELD_NUMBER: _ClassVar[int]
    REPLICA_COUNT_FIELD_NUMBER: _ClassVar[int]
    INTERNAL_FIELD_NUMBER: _ClassVar[int]
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    CONFIG_FIELD_NUMBER: _ClassVar[int]
    ORIGINS_FIELD_NUMBER: _ClassVar[int]
    CONFIGURED_REPLICA_COUNT_FIELD_NUMBER: _ClassVar[int]
    BACKUP_DIGEST_FIELD_NUMBER: _ClassVar[int]
    topic_id: int
    name: str
    partition_count: int
    replica_count: int
    internal: bool
    partitions: _containers.RepeatedCompositeFieldContainer[TopicDescription.Partition]
    config: _containers.ScalarMap[str, str]
    origins: _containers.RepeatedCompositeFieldContainer[PartitionOrigin]
    configured_replica_count: int
    backup_digest: bytes
    def __init__(self, topic_id: _Optional[int] = ..., name: _Optional[str] = ..., partition_count: _Optional[int] = ..., replica_count: _Optional[int] = ..., internal: _Optional[bool] = ..., partitions: _Optional[_Iterable[_Union[TopicDescription.Partition, _Mapping]]] = ..., config: _Optional[_Mapping[str, str]] = ..., origins: _Optional[_Iterable[_Union[PartitionOrigin, _Mapping]]] = ..., configured_replica_count: _Optional[int] = ..., backup_digest: _Optional[bytes] = ...) -> None: ...

class CreateTopicRequest(_message.Message):
    __slots__ = ("name", "partitions", "replicas", "timeout", "no_forward", "forwarded_by", "cluster_id", "config", "origins", "replace_topic_id", "after_epoch", "backup_digest", "allow_absent_nodes")
    class ConfigEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    NAME_FIELD_NUMBER: _ClassVar[int]
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    CONFIG_FIELD_NUMBER: _ClassVar[int]
    ORIGINS_FIELD_NUMBER: _ClassVar[int]
    REPLACE_TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    AFTER_EPOCH_FIELD_NUMBER: _ClassVar[int]
    BACKUP_DIGEST_FIELD_NUMBER: _ClassVar[int]
    ALLOW_ABSENT_NODES_FIELD_NUMBER: _ClassVar[int]
    name: str
    partitions: int
    replicas: int
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    config: _containers.ScalarMap[str, str]
    origins: _containers.RepeatedCompositeFieldContainer[PartitionOrigin]
    replace_topic_id: int
    after_epoch: int
    backup_digest: bytes
    allow_absent_nodes: bool
    def __init__(self, name: _Optional[str] = ..., partitions: _Optional[int] = ..., replicas: _Optional[int] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ..., config: _Optional[_Mapping[str, str]] = ..., origins: _Optional[_Iterable[_Union[PartitionOrigin, _Mapping]]] = ..., replace_topic_id: _Optional[int] = ..., after_epoch: _Optional[int] = ..., backup_digest: _Optional[bytes] = ..., allow_absent_nodes: _Optional[bool] = ...) -> None: ...

class CreateTopicResponse(_message.Message):
    __slots__ = ("topic",)
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    topic: TopicDescription
    def __init__(self, topic: _Optional[_Union[TopicDescription, _Mapping]] = ...) -> None: ...

class DeleteTopicRequest(_message.Message):
    __slots__ = ("name", "topic_id", "timeout", "no_forward", "forwarded_by", "cluster_id")
    NAME_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    name: str
    topic_id: int
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    def __init__(self, name: _Optional[str] = ..., topic_id: _Optional[int] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ...) -> None: ...

class DeleteTopicResponse(_message.Message):
    __slots__ = ("topic_id",)
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    topic_id: int
    def __init__(self, topic_id: _Optional[int] = ...) -> None: ...

class AlterTopicRequest(_message.Message):
    __slots__ = ("name", "topic_id", "config", "remove_config", "timeout", "no_forward", "forwarded_by", "cluster_id", "partitions", "replicas")
    class ConfigEntry(_message.Message):
        __slots__ = ("key", "value")
        KEY_FIELD_NUMBER: _ClassVar[int]
        VALUE_FIELD_NUMBER: _ClassVar[int]
        key: str
        value: str
        def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
    NAME_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    CONFIG_FIELD_NUMBER: _ClassVar[int]
    REMOVE_CONFIG_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    REPLICAS_FIELD_NUMBER: _ClassVar[int]
    name: str
    topic_id: int
    config: _containers.ScalarMap[str, str]
    remove_config: _containers.RepeatedScalarFieldContainer[str]
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    partitions: int
    replicas: int
    def __init__(self, name: _Optional[str] = ..., topic_id: _Optional[int] = ..., config: _Optional[_Mapping[str, str]] = ..., remove_config: _Optional[_Iterable[str]] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ..., partitions: _Optional[int] = ..., replicas: _Optional[int] = ...) -> None: ...

class AlterTopicResponse(_message.Message):
    __slots__ = ("topic",)
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    topic: TopicDescription
    def __init__(self, topic: _Optional[_Union[TopicDescription, _Mapping]] = ...) -> None: ...

class TrimTopicRequest(_message.Message):
    __slots__ = ("topics", "timeout", "no_forward", "forwarded_by", "cluster_id")
    class Topic(_message.Message):
        __slots__ = ("topic", "partitions")
        TOPIC_FIELD_NUMBER: _ClassVar[int]
        PARTITIONS_FIELD_NUMBER: _ClassVar[int]
        topic: str
        partitions: _containers.RepeatedCompositeFieldContainer[TrimTopicRequest.Partition]
        def __init__(self, topic: _Optional[str] = ..., partitions: _Optional[_Iterable[_Union[TrimTopicRequest.Partition, _Mapping]]] = ...) -> None: ...
    class Partition(_message.Message):
        __slots__ = ("partition", "before_offset", "topic_id")
        PARTITION_FIELD_NUMBER: _ClassVar[int]
        BEFORE_OFFSET_FIELD_NUMBER: _ClassVar[int]
        TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
        partition: int
        before_offset: int
        topic_id: int
        def __init__(self, partition: _Optional[int] = ..., before_offset: _Optional[int] = ..., topic_id: _Optional[int] = ...) -> None: ...
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    topics: _containers.RepeatedCompositeFieldContainer[TrimTopicRequest.Topic]
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    def __init__(self, topics: _Optional[_Iterable[_Union[TrimTopicRequest.Topic, _Mapping]]] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ...) -> None: ...

class TrimTopicResponse(_message.Message):
    __slots__ = ("topics",)
    class Topic(_message.Message):
        __slots__ = ("topic", "partitions")
        TOPIC_FIELD_NUMBER: _ClassVar[int]
        PARTITIONS_FIELD_NUMBER: _ClassVar[int]
        topic: str
        partitions: _containers.RepeatedCompositeFieldContainer[TrimTopicResponse.Partition]
        def __init__(self, topic: _Optional[str] = ..., partitions: _Optional[_Iterable[_Union[TrimTopicResponse.Partition, _Mapping]]] = ...) -> None: ...
    class Partition(_message.Message):
        __slots__ = ("partition", "error", "earliest_offset")
        PARTITION_FIELD_NUMBER: _ClassVar[int]
        ERROR_FIELD_NUMBER: _ClassVar[int]
        EARLIEST_OFFSET_FIELD_NUMBER: _ClassVar[int]
        partition: int
        error: _status_pb2.Status
        earliest_offset: int
        def __init__(self, partition: _Optional[int] = ..., error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ..., earliest_offset: _Optional[int] = ...) -> None: ...
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    topics: _containers.RepeatedCompositeFieldContainer[TrimTopicResponse.Topic]
    def __init__(self, topics: _Optional[_Iterable[_Union[TrimTopicResponse.Topic, _Mapping]]] = ...) -> None: ...

class ListTopicsRequest(_message.Message):
    __slots__ = ("page_size", "page_token", "include_internal", "cluster_id")
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    INCLUDE_INTERNAL_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    page_size: int
    page_token: str
    include_internal: bool
    cluster_id: str
    def __init__(self, page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., include_internal: _Optional[bool] = ..., cluster_id: _Optional[str] = ...) -> None: ...

class ListTopicsResponse(_message.Message):
    __slots__ = ("topics", "next_page_token")
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    topics: _containers.RepeatedCompositeFieldContainer[TopicDescription]
    next_page_token: str
    def __init__(self, topics: _Optional[_Iterable[_Union[TopicDescription, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class DescribeTopicRequest(_message.Message):
    __slots__ = ("name", "cluster_id", "with_keys")
    NAME_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    WITH_KEYS_FIELD_NUMBER: _ClassVar[int]
    name: str
    cluster_id: str
    with_keys: bool
    def __init__(self, name: _Optional[str] = ..., cluster_id: _Optional[str] = ..., with_keys: _Optional[bool] = ...) -> None: ...

class DescribeTopicResponse(_message.Message):
    __slots__ = ("topic", "keys")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    KEYS_FIELD_NUMBER: _ClassVar[int]
    topic: TopicDescription
    keys: TopicKeyUsage
    def __init__(self, topic: _Optional[_Union[TopicDescription, _Mapping]] = ..., keys: _Optional[_Union[TopicKeyUsage, _Mapping]] = ...) -> None: ...

class TopicKeyUsage(_message.Message):
    __slots__ = ("topic", "topic_id", "node_id", "partitions", "watcher_count", "nearest_limit")
    class LimitKind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        LIMIT_KIND_UNSPECIFIED: _ClassVar[TopicKeyUsage.LimitKind]
        LIMIT_KIND_TABLE_MEMORY: _ClassVar[TopicKeyUsage.LimitKind]
        LIMIT_KIND_PARTITION_LEASES: _ClassVar[TopicKeyUsage.LimitKind]
        LIMIT_KIND_NODE_LEASES: _ClassVar[TopicKeyUsage.LimitKind]
    LIMIT_KIND_UNSPECIFIED: TopicKeyUsage.LimitKind
    LIMIT_KIND_TABLE_MEMORY: TopicKeyUsage.LimitKind
    LIMIT_KIND_PARTITION_LEASES: TopicKeyUsage.LimitKind
    LIMIT_KIND_NODE_LEASES: TopicKeyUsage.LimitKind
    class Partition(_message.Message):
        __slots__ = ("partition", "key_count", "size_bytes", "lease_count", "too_large", "leading", "largest_tenants")
        PARTITION_FIELD_NUMBER: _ClassVar[int]
        KEY_COUNT_FIELD_NUMBER: _ClassVar[int]
        SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
        LEASE_COUNT_FIELD_NUMBER: _ClassVar[int]
        TOO_LARGE_FIELD_NUMBER: _ClassVar[int]
        LEADING_FIELD_NUMBER: _ClassVar[int]
        LARGEST_TENANTS_FIELD_NUMBER: _ClassVar[int]
        partition: int
        key_count: int
        size_bytes: int
        lease_count: int
        too_large: bool
        leading: bool
        largest_tenants: _containers.RepeatedCompositeFieldContainer[TopicKeyUsage.Tenant]
        def __init__(self, partition: _Optional[int] = ..., key_count: _Optional[int] = ..., size_bytes: _Optional[int] = ..., lease_count: _Optional[int] = ..., too_large: _Optional[bool] = ..., leading: _Optional[bool] = ..., largest_tenants: _Optional[_Iterable[_Union[TopicKeyUsage.Tenant, _Mapping]]] = ...) -> None: ...
    class Tenant(_message.Message):
        __slots__ = ("name", "key_count", "size_bytes")
        NAME_FIELD_NUMBER: _ClassVar[int]
        KEY_COUNT_FIELD_NUMBER: _ClassVar[int]
        SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
        name: bytes
        key_count: int
        size_bytes: int
        def __init__(self, name: _Optional[bytes] = ..., key_count: _Optional[int] = ..., size_bytes: _Optional[int] = ...) -> None: ...
    class Limit(_message.Message):
        __slots__ = ("kind", "used_bytes", "limit_bytes", "partition")
        KIND_FIELD_NUMBER: _ClassVar[int]
        USED_BYTES_FIELD_NUMBER: _ClassVar[int]
        LIMIT_BYTES_FIELD_NUMBER: _ClassVar[int]
        PARTITION_FIELD_NUMBER: _ClassVar[int]
        kind: TopicKeyUsage.LimitKind
        used_bytes: int
        limit_bytes: int
        partition: int
        def __init__(self, kind: _Optional[_Union[TopicKeyUsage.LimitKind, str]] = ..., used_bytes: _Optional[int] = ..., limit_bytes: _Optional[int] = ..., partition: _Optional[int] = ...) -> None: ...
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    PARTITIONS_FIELD_NUMBER: _ClassVar[int]
    WATCHER_COUNT_FIELD_NUMBER: _ClassVar[int]
    NEAREST_LIMIT_FIELD_NUMBER: _ClassVar[int]
    topic: str
    topic_id: int
    node_id: int
    partitions: _containers.RepeatedCompositeFieldContainer[TopicKeyUsage.Partition]
    watcher_count: int
    nearest_limit: TopicKeyUsage.Limit
    def __init__(self, topic: _Optional[str] = ..., topic_id: _Optional[int] = ..., node_id: _Optional[int] = ..., partitions: _Optional[_Iterable[_Union[TopicKeyUsage.Partition, _Mapping]]] = ..., watcher_count: _Optional[int] = ..., nearest_limit: _Optional[_Union[TopicKeyUsage.Limit, _Mapping]] = ...) -> None: ...

class DescribeQuorumRequest(_message.Message):
    __slots__ = ("topics", "stale_ok", "no_forward", "forwarded_by", "cluster_id", "page_size", "page_token")
    class Topic(_message.Message):
        __slots__ = ("topic", "partitions")
        TOPIC_FIELD_NUMBER: _ClassVar[int]
        PARTITIONS_FIELD_NUMBER: _ClassVar[int]
        topic: str
        partitions: _containers.RepeatedScalarFieldContainer[int]
        def __init__(self, topic: _Optional[str] = ..., partitions: _Optional[_Iterable[int]] = ...) -> None: ...
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    STALE_OK_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    topics: _containers.RepeatedCompositeFieldContainer[DescribeQuorumRequest.Topic]
    stale_ok: bool
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    page_size: int
    page_token: str
    def __init__(self, topics: _Optional[_Iterable[_Union[DescribeQuorumRequest.Topic, _Mapping]]] = ..., stale_ok: _Optional[bool] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ..., page_size: _Optional[int] = ..., page_token: _Optional[str] = ...) -> None: ...

class DescribeQuorumResponse(_message.Message):
    __slots__ = ("topics", "nodes", "next_page_token", "first_topic_index")
    class Topic(_message.Message):
        __slots__ = ("topic", "topic_id", "error", "partitions")
        TOPIC_FIELD_NUMBER: _ClassVar[int]
        TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
        ERROR_FIELD_NUMBER: _ClassVar[int]
        PARTITIONS_FIELD_NUMBER: _ClassVar[int]
        topic: str
        topic_id: int
        error: _status_pb2.Status
        partitions: _containers.RepeatedCompositeFieldContainer[DescribeQuorumResponse.Partition]
        def __init__(self, topic: _Optional[str] = ..., topic_id: _Optional[int] = ..., error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ..., partitions: _Optional[_Iterable[_Union[DescribeQuorumResponse.Partition, _Mapping]]] = ...) -> None: ...
    class Partition(_message.Message):
        __slots__ = ("partition", "error", "leader_id", "leader_directory_id", "leader_epoch", "high_watermark", "log_start_offset", "log_end_offset", "current_voters", "observers", "committed_voters", "pending_change", "target_replicas", "plan_version", "epoch_committed", "compaction_horizon", "stale", "image", "image_distance", "log_bytes", "alarm", "restoring", "loading", "moving", "plan_wait", "move_reason", "log_time_ms", "log_bytes_estimated", "compacted", "oldest_segment_bytes")
        PARTITION_FIELD_NUMBER: _ClassVar[int]
        ERROR_FIELD_NUMBER: _ClassVar[int]
        LEADER_ID_FIELD_NUMBER: _ClassVar[int]
        LEADER_DIRECTORY_ID_FIELD_NUMBER: _ClassVar[int]
        LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
        HIGH_WATERMARK_FIELD_NUMBER: _ClassVar[int]
        LOG_START_OFFSET_FIELD_NUMBER: _ClassVar[int]
        LOG_END_OFFSET_FIELD_NUMBER: _ClassVar[int]
        CURRENT_VOTERS_FIELD_NUMBER: _ClassVar[int]
        OBSERVERS_FIELD_NUMBER: _ClassVar[int]
        COMMITTED_VOTERS_FIELD_NUMBER: _ClassVar[int]
        PENDING_CHANGE_FIELD_NUMBER: _ClassVar[int]
        TARGET_REPLICAS_FIELD_NUMBER: _ClassVar[int]
        PLAN_VERSION_FIELD_NUMBER: _ClassVar[int]
        EPOCH_COMMITTED_FIELD_NUMBER: _ClassVar[int]
        COMPACTION_HORIZON_FIELD_NUMBER: _ClassVar[int]
        STALE_FIELD_NUMBER: _ClassVar[int]
        IMAGE_FIELD_NUMBER: _ClassVar[int]
        IMAGE_DISTANCE_FIELD_NUMBER: _ClassVar[int]
        LOG_BYTES_FIELD_NUMBER: _ClassVar[int]
        ALARM_FIELD_NUMBER: _ClassVar[int]
        RESTORING_FIELD_NUMBER: _ClassVar[int]
        LOADING_FIELD_NUMBER: _ClassVar[int]
        MOVING_FIELD_NUMBER: _ClassVar[int]
        PLAN_WAIT_FIELD_NUMBER: _ClassVar[int]
        MOVE_REASON_FIELD_NUMBER: _ClassVar[int]
        LOG_TIME_MS_FIELD_NUMBER: _ClassVar[int]
        LOG_BYTES_ESTIMATED_FIELD_NUMBER: _ClassVar[int]
        COMPACTED_FIELD_NUMBER: _ClassVar[int]
        OLDEST_SEGMENT_BYTES_FIELD_NUMBER: _ClassVar[int]
        partition: int
        error: _status_pb2.Status
        leader_id: int
        leader_directory_id: str
        leader_epoch: int
        high_watermark: int
        log_start_offset: int
        log_end_offset: int
        current_voters: _containers.RepeatedCompositeFieldContainer[DescribeQuorumResponse.ReplicaState]
        observers: _containers.RepeatedCompositeFieldContainer[DescribeQuorumResponse.ReplicaState]
        committed_voters: _containers.RepeatedCompositeFieldContainer[ReplicaName]
        pending_change: DescribeQuorumResponse.PendingChange
        target_replicas: _containers.RepeatedCompositeFieldContainer[ReplicaName]
        plan_version: int
        epoch_committed: bool
        compaction_horizon: int
        stale: bool
        image: _record_pb2.ImageId
        image_distance: int
        log_bytes: int
        alarm: str
        restoring: bool
        loading: bool
        moving: bool
        plan_wait: DescribeQuorumResponse.PlanWait
        move_reason: str
        log_time_ms: int
        log_bytes_estimated: bool
        compacted: bool
        oldest_segment_bytes: int
        def __init__(self, partition: _Optional[int] = ..., error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ..., leader_id: _Optional[int] = ..., leader_directory_id: _Optional[str] = ..., leader_epoch: _Optional[int] = ..., high_watermark: _Optional[int] = ..., log_start_offset: _Optional[int] = ..., log_end_offset: _Optional[int] = ..., current_voters: _Optional[_Iterable[_Union[DescribeQuorumResponse.ReplicaState, _Mapping]]] = ..., observers: _Optional[_Iterable[_Union[DescribeQuorumResponse.ReplicaState, _Mapping]]] = ..., committed_voters: _Optional[_Iterable[_Union[ReplicaName, _Mapping]]] = ..., pending_change: _Optional[_Union[DescribeQuorumResponse.PendingChange, _Mapping]] = ..., target_replicas: _Optional[_Iterable[_Union[ReplicaName, _Mapping]]] = ..., plan_version: _Optional[int] = ..., epoch_committed: _Optional[bool] = ..., compaction_horizon: _Optional[int] = ..., stale: _Optional[bool] = ..., image: _Optional[_Union[_record_pb2.ImageId, _Mapping]] = ..., image_distance: _Optional[int] = ..., log_bytes: _Optional[int] = ..., alarm: _Optional[str] = ..., restoring: _Optional[bool] = ..., loading: _Optional[bool] = ..., moving: _Optional[bool] = ..., plan_wait: _Optional[_Union[DescribeQuorumResponse.PlanWait, _Mapping]] = ..., move_reason: _Optional[str] = ..., log_time_ms: _Optional[int] = ..., log_bytes_estimated: _Optional[bool] = ..., compacted: _Optional[bool] = ..., oldest_segment_bytes: _Optional[int] = ...) -> None: ...
    class PlanWait(_message.Message):
        __slots__ = ("kind", "node_id", "text")
        KIND_FIELD_NUMBER: _ClassVar[int]
        NODE_ID_FIELD_NUMBER: _ClassVar[int]
        TEXT_FIELD_NUMBER: _ClassVar[int]
        kind: str
        node_id: int
        text: str
        def __init__(self, kind: _Optional[str] = ..., node_id: _Optional[int] = ..., text: _Optional[str] = ...) -> None: ...
    class ReplicaState(_message.Message):
        __slots__ = ("node_id", "directory_id", "role", "log_end_offset", "last_fetch_time", "last_caught_up_time", "last_fetch_age", "last_caught_up_age", "high_watermark", "applied_offset", "loading_snapshot", "snapshot_bytes_left", "refilling", "soundness")
        NODE_ID_FIELD_NUMBER: _ClassVar[int]
        DIRECTORY_ID_FIELD_NUMBER: _ClassVar[int]
        ROLE_FIELD_NUMBER: _ClassVar[int]
        LOG_END_OFFSET_FIELD_NUMBER: _ClassVar[int]
        LAST_FETCH_TIME_FIELD_NUMBER: _ClassVar[int]
        LAST_CAUGHT_UP_TIME_FIELD_NUMBER: _ClassVar[int]
        LAST_FETCH_AGE_FIELD_NUMBER: _ClassVar[int]
        LAST_CAUGHT_UP_AGE_FIELD_NUMBER: _ClassVar[int]
        HIGH_WATERMARK_FIELD_NUMBER: _ClassVar[int]
        APPLIED_OFFSET_FIELD_NUMBER: _ClassVar[int]
        LOADING_SNAPSHOT_FIELD_NUMBER: _ClassVar[int]
        SNAPSHOT_BYTES_LEFT_FIELD_NUMBER: _ClassVar[int]
        REFILLING_FIELD_NUMBER: _ClassVar[int]
        SOUNDNESS_FIELD_NUMBER: _ClassVar[int]
        node_id: int
        directory_id: str
        role: ReplicaRole
        log_end_offset: int
        last_fetch_time: _timestamp_pb2.Timestamp
        last_caught_up_time: _timestamp_pb2.Timestamp
        last_fetch_age: _duration_pb2.Duration
        last_caught_up_age: _duration_pb2.Duration
        high_watermark: int
        applied_offset: int
        loading_snapshot: _common_pb2.SnapshotId
        snapshot_bytes_left: int
        refilling: bool
        soundness: _common_pb2.Soundness
        def __init__(self, node_id: _Optional[int] = ..., directory_id: _Optional[str] = ..., role: _Optional[_Union[ReplicaRole, str]] = ..., log_end_offset: _Optional[int] = ..., last_fetch_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., last_caught_up_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., last_fetch_age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., last_caught_up_age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., high_watermark: _Optional[int] = ..., applied_offset: _Optional[int] = ..., loading_snapshot: _Optional[_Union[_common_pb2.SnapshotId, _Mapping]] = ..., snapshot_bytes_left: _Optional[int] = ..., refilling: _Optional[bool] = ..., soundness: _Optional[_Union[_common_pb2.Soundness, str]] = ...) -> None: ...
    class PendingChange(_message.Message):
        __slots__ = ("kind", "replica", "offset", "age", "blocked")
        class Kind(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
            __slots__ = ()
            KIND_UNSPECIFIED: _ClassVar[DescribeQuorumResponse.PendingChange.Kind]
            KIND_ADD: _ClassVar[DescribeQuorumResponse.PendingChange.Kind]
            KIND_REMOVE: _ClassVar[DescribeQuorumResponse.PendingChange.Kind]
            KIND_UPDATE: _ClassVar[DescribeQuorumResponse.PendingChange.Kind]
        KIND_UNSPECIFIED: DescribeQuorumResponse.PendingChange.Kind
        KIND_ADD: DescribeQuorumResponse.PendingChange.Kind
        KIND_REMOVE: DescribeQuorumResponse.PendingChange.Kind
        KIND_UPDATE: DescribeQuorumResponse.PendingChange.Kind
        KIND_FIELD_NUMBER: _ClassVar[int]
        REPLICA_FIELD_NUMBER: _ClassVar[int]
        OFFSET_FIELD_NUMBER: _ClassVar[int]
        AGE_FIELD_NUMBER: _ClassVar[int]
        BLOCKED_FIELD_NUMBER: _ClassVar[int]
        kind: DescribeQuorumResponse.PendingChange.Kind
        replica: ReplicaName
        offset: int
        age: _duration_pb2.Duration
        blocked: _error_details_pb2.ErrorInfo
        def __init__(self, kind: _Optional[_Union[DescribeQuorumResponse.PendingChange.Kind, str]] = ..., replica: _Optional[_Union[ReplicaName, _Mapping]] = ..., offset: _Optional[int] = ..., age: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., blocked: _Optional[_Union[_error_details_pb2.ErrorInfo, _Mapping]] = ...) -> None: ...
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    FIRST_TOPIC_INDEX_FIELD_NUMBER: _ClassVar[int]
    topics: _containers.RepeatedCompositeFieldContainer[DescribeQuorumResponse.Topic]
    nodes: _containers.RepeatedCompositeFieldContainer[_common_pb2.NodeEndpoints]
    next_page_token: str
    first_topic_index: int
    def __init__(self, topics: _Optional[_Iterable[_Union[DescribeQuorumResponse.Topic, _Mapping]]] = ..., nodes: _Optional[_Iterable[_Union[_common_pb2.NodeEndpoints, _Mapping]]] = ..., next_page_token: _Optional[str] = ..., first_topic_index: _Optional[int] = ...) -> None: ...

class AlterQuorumRequest(_message.Message):
    __slots__ = ("topics", "validate_only", "timeout", "no_forward", "forwarded_by", "cluster_id")
    class Topic(_message.Message):
        __slots__ = ("topic", "partitions")
        TOPIC_FIELD_NUMBER: _ClassVar[int]
        PARTITIONS_FIELD_NUMBER: _ClassVar[int]
        topic: str
        partitions: _containers.RepeatedCompositeFieldContainer[AlterQuorumRequest.Partition]
        def __init__(self, topic: _Optional[str] = ..., partitions: _Optional[_Iterable[_Union[AlterQuorumRequest.Partition, _Mapping]]] = ...) -> None: ...
    class Partition(_message.Message):
        __slots__ = ("partition", "target_replicas", "expected_plan_version")
        PARTITION_FIELD_NUMBER: _ClassVar[int]
        TARGET_REPLICAS_FIELD_NUMBER: _ClassVar[int]
        EXPECTED_PLAN_VERSION_FIELD_NUMBER: _ClassVar[int]
        partition: int
        target_replicas: _containers.RepeatedCompositeFieldContainer[ReplicaName]
        expected_plan_version: int
        def __init__(self, partition: _Optional[int] = ..., target_replicas: _Optional[_Iterable[_Union[ReplicaName, _Mapping]]] = ..., expected_plan_version: _Optional[int] = ...) -> None: ...
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    topics: _containers.RepeatedCompositeFieldContainer[AlterQuorumRequest.Topic]
    validate_only: bool
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    def __init__(self, topics: _Optional[_Iterable[_Union[AlterQuorumRequest.Topic, _Mapping]]] = ..., validate_only: _Optional[bool] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ...) -> None: ...

class AlterQuorumResponse(_message.Message):
    __slots__ = ("topics", "plan_version")
    class Topic(_message.Message):
        __slots__ = ("topic", "partitions")
        TOPIC_FIELD_NUMBER: _ClassVar[int]
        PARTITIONS_FIELD_NUMBER: _ClassVar[int]
        topic: str
        partitions: _containers.RepeatedCompositeFieldContainer[AlterQuorumResponse.Partition]
        def __init__(self, topic: _Optional[str] = ..., partitions: _Optional[_Iterable[_Union[AlterQuorumResponse.Partition, _Mapping]]] = ...) -> None: ...
    class Partition(_message.Message):
        __slots__ = ("partition", "error")
        PARTITION_FIELD_NUMBER: _ClassVar[int]
        ERROR_FIELD_NUMBER: _ClassVar[int]
        partition: int
        error: _status_pb2.Status
        def __init__(self, partition: _Optional[int] = ..., error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ...) -> None: ...
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    PLAN_VERSION_FIELD_NUMBER: _ClassVar[int]
    topics: _containers.RepeatedCompositeFieldContainer[AlterQuorumResponse.Topic]
    plan_version: int
    def __init__(self, topics: _Optional[_Iterable[_Union[AlterQuorumResponse.Topic, _Mapping]]] = ..., plan_version: _Optional[int] = ...) -> None: ...

class VoterChange(_message.Message):
    __slots__ = ("topic", "partition", "voter")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    VOTER_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    voter: ReplicaName
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., voter: _Optional[_Union[ReplicaName, _Mapping]] = ...) -> None: ...

class VoterChangeResult(_message.Message):
    __slots__ = ("topic", "partition", "voters", "committed", "plan_version")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    VOTERS_FIELD_NUMBER: _ClassVar[int]
    COMMITTED_FIELD_NUMBER: _ClassVar[int]
    PLAN_VERSION_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    voters: _containers.RepeatedCompositeFieldContainer[ReplicaName]
    committed: bool
    plan_version: int
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., voters: _Optional[_Iterable[_Union[ReplicaName, _Mapping]]] = ..., committed: _Optional[bool] = ..., plan_version: _Optional[int] = ...) -> None: ...

class AddVoterRequest(_message.Message):
    __slots__ = ("topic", "partition", "voter", "validate_only", "timeout", "no_forward", "forwarded_by", "cluster_id", "changes")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    VOTER_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    voter: ReplicaName
    validate_only: bool
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    changes: _containers.RepeatedCompositeFieldContainer[VoterChange]
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., voter: _Optional[_Union[ReplicaName, _Mapping]] = ..., validate_only: _Optional[bool] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ..., changes: _Optional[_Iterable[_Union[VoterChange, _Mapping]]] = ...) -> None: ...

class AddVoterResponse(_message.Message):
    __slots__ = ("voters", "committed", "results")
    VOTERS_FIELD_NUMBER: _ClassVar[int]
    COMMITTED_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    voters: _containers.RepeatedCompositeFieldContainer[ReplicaName]
    committed: bool
    results: _containers.RepeatedCompositeFieldContainer[VoterChangeResult]
    def __init__(self, voters: _Optional[_Iterable[_Union[ReplicaName, _Mapping]]] = ..., committed: _Optional[bool] = ..., results: _Optional[_Iterable[_Union[VoterChangeResult, _Mapping]]] = ...) -> None: ...

class RemoveVoterRequest(_message.Message):
    __slots__ = ("topic", "partition", "voter", "validate_only", "timeout", "no_forward", "forwarded_by", "cluster_id", "changes")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    VOTER_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    CHANGES_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    voter: ReplicaName
    validate_only: bool
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    changes: _containers.RepeatedCompositeFieldContainer[VoterChange]
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., voter: _Optional[_Union[ReplicaName, _Mapping]] = ..., validate_only: _Optional[bool] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ..., changes: _Optional[_Iterable[_Union[VoterChange, _Mapping]]] = ...) -> None: ...

class RemoveVoterResponse(_message.Message):
    __slots__ = ("voters", "committed", "results")
    VOTERS_FIELD_NUMBER: _ClassVar[int]
    COMMITTED_FIELD_NUMBER: _ClassVar[int]
    RESULTS_FIELD_NUMBER: _ClassVar[int]
    voters: _containers.RepeatedCompositeFieldContainer[ReplicaName]
    committed: bool
    results: _containers.RepeatedCompositeFieldContainer[VoterChangeResult]
    def __init__(self, voters: _Optional[_Iterable[_Union[ReplicaName, _Mapping]]] = ..., committed: _Optional[bool] = ..., results: _Optional[_Iterable[_Union[VoterChangeResult, _Mapping]]] = ...) -> None: ...

class DrainNodeRequest(_message.Message):
    __slots__ = ("node_id", "reduce", "cancel", "with_higher_nodes", "timeout", "no_forward", "forwarded_by", "cluster_id")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    REDUCE_FIELD_NUMBER: _ClassVar[int]
    CANCEL_FIELD_NUMBER: _ClassVar[int]
    WITH_HIGHER_NODES_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    reduce: bool
    cancel: bool
    with_higher_nodes: bool
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    def __init__(self, node_id: _Optional[int] = ..., reduce: _Optional[bool] = ..., cancel: _Optional[bool] = ..., with_higher_nodes: _Optional[bool] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ...) -> None: ...

class DrainNodeResponse(_message.Message):
    __slots__ = ("replica_count",)
    REPLICA_COUNT_FIELD_NUMBER: _ClassVar[int]
    replica_count: int
    def __init__(self, replica_count: _Optional[int] = ...) -> None: ...

class RemoveNodeRequest(_message.Message):
    __slots__ = ("node_id", "lost", "timeout", "no_forward", "forwarded_by", "cluster_id")
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    LOST_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    lost: bool
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    def __init__(self, node_id: _Optional[int] = ..., lost: _Optional[bool] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ...) -> None: ...

class RemoveNodeResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class ElectLeaderRequest(_message.Message):
    __slots__ = ("topics", "timeout", "no_forward", "forwarded_by", "cluster_id")
    class Topic(_message.Message):
        __slots__ = ("topic", "partitions")
        TOPIC_FIELD_NUMBER: _ClassVar[int]
        PARTITIONS_FIELD_NUMBER: _ClassVar[int]
        topic: str
        partitions: _containers.RepeatedCompositeFieldContainer[ElectLeaderRequest.Partition]
        def __init__(self, topic: _Optional[str] = ..., partitions: _Optional[_Iterable[_Union[ElectLeaderRequest.Partition, _Mapping]]] = ...) -> None: ...
    class Partition(_message.Message):
        __slots__ = ("partition", "node_id")
        PARTITION_FIELD_NUMBER: _ClassVar[int]
        NODE_ID_FIELD_NUMBER: _ClassVar[int]
        partition: int
        node_id: int
        def __init__(self, partition: _Optional[int] = ..., node_id: _Optional[int] = ...) -> None: ...
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    topics: _containers.RepeatedCompositeFieldContainer[ElectLeaderRequest.Topic]
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    def __init__(self, topics: _Optional[_Iterable[_Union[ElectLeaderRequest.Topic, _Mapping]]] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ...) -> None: ...

class ElectLeaderResponse(_message.Message):
    __slots__ = ("topics",)
    class Topic(_message.Message):
        __slots__ = ("topic", "partitions")
        TOPIC_FIELD_NUMBER: _ClassVar[int]
        PARTITIONS_FIELD_NUMBER: _ClassVar[int]
        topic: str
        partitions: _containers.RepeatedCompositeFieldContainer[ElectLeaderResponse.Partition]
        def __init__(self, topic: _Optional[str] = ..., partitions: _Optional[_Iterable[_Union[ElectLeaderResponse.Partition, _Mapping]]] = ...) -> None: ...
    class Partition(_message.Message):
        __slots__ = ("partition", "error", "leader_id", "leader_epoch")
        PARTITION_FIELD_NUMBER: _ClassVar[int]
        ERROR_FIELD_NUMBER: _ClassVar[int]
        LEADER_ID_FIELD_NUMBER: _ClassVar[int]
        LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
        partition: int
        error: _status_pb2.Status
        leader_id: int
        leader_epoch: int
        def __init__(self, partition: _Optional[int] = ..., error: _Optional[_Union[_status_pb2.Status, _Mapping]] = ..., leader_id: _Optional[int] = ..., leader_epoch: _Optional[int] = ...) -> None: ...
    TOPICS_FIELD_NUMBER: _ClassVar[int]
    topics: _containers.RepeatedCompositeFieldContainer[ElectLeaderResponse.Topic]
    def __init__(self, topics: _Optional[_Iterable[_Union[ElectLeaderResponse.Topic, _Mapping]]] = ...) -> None: ...

class DescribeClusterRequest(_message.Message):
    __slots__ = ("cluster_id", "no_forward", "forwarded_by")
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    cluster_id: str
    no_forward: bool
    forwarded_by: int
    def __init__(self, cluster_id: _Optional[str] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ...) -> None: ...

class DescribeClusterResponse(_message.Message):
    __slots__ = ("cluster_id", "node_id", "controller_id", "controller_epoch", "nodes", "lane_count", "topic_count", "partition_count", "format_level", "moving_partition_count", "founding_number")
    class Node(_message.Message):
        __slots__ = ("node_id", "directory_id", "incarnation", "endpoints", "live", "software_version", "format_level_max", "rack", "draining", "drained", "replica_count", "leaving_replica_count", "hold_reason")
        NODE_ID_FIELD_NUMBER: _ClassVar[int]
        DIRECTORY_ID_FIELD_NUMBER: _ClassVar[int]
        INCARNATION_FIELD_NUMBER: _ClassVar[int]
        ENDPOINTS_FIELD_NUMBER: _ClassVar[int]
        LIVE_FIELD_NUMBER: _ClassVar[int]
        SOFTWARE_VERSION_FIELD_NUMBER: _ClassVar[int]
        FORMAT_LEVEL_MAX_FIELD_NUMBER: _ClassVar[int]
        RACK_FIELD_NUMBER: _ClassVar[int]
        DRAINING_FIELD_NUMBER: _ClassVar[int]
        DRAINED_FIELD_NUMBER: _ClassVar[int]
        REPLICA_COUNT_FIELD_NUMBER: _ClassVar[int]
        LEAVING_REPLICA_COUNT_FIELD_NUMBER: _ClassVar[int]
        HOLD_REASON_FIELD_NUMBER: _ClassVar[int]
        node_id: int
        directory_id: str
        incarnation: int
        endpoints: _containers.RepeatedCompositeFieldContainer[_common_pb2.Endpoint]
        live: bool
        software_version: str
        format_level_max: int
        rack: str
        draining: bool
        drained: bool
        replica_count: int
        leaving_replica_count: int
        hold_reason: str
        def __init__(self, node_id: _Optional[int] = ..., directory_id: _Optional[str] = ..., incarnation: _Optional[int] = ..., endpoints: _Optional[_Iterable[_Union[_common_pb2.Endpoint, _Mapping]]] = ..., live: _Optional[bool] = ..., software_version: _Optional[str] = ..., format_level_max: _Optional[int] = ..., rack: _Optional[str] = ..., draining: _Optional[bool] = ..., drained: _Optional[bool] = ..., replica_count: _Optional[int] = ..., leaving_replica_count: _Optional[int] = ..., hold_reason: _Optional[str] = ...) -> None: ...
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    CONTROLLER_ID_FIELD_NUMBER: _ClassVar[int]
    CONTROLLER_EPOCH_FIELD_NUMBER: _ClassVar[int]
    NODES_FIELD_NUMBER: _ClassVar[int]
    LANE_COUNT_FIELD_NUMBER: _ClassVar[int]
    TOPIC_COUNT_FIELD_NUMBER: _ClassVar[int]
    PARTITION_COUNT_FIELD_NUMBER: _ClassVar[int]
    FORMAT_LEVEL_FIELD_NUMBER: _ClassVar[int]
    MOVING_PARTITION_COUNT_FIELD_NUMBER: _ClassVar[int]
    FOUNDING_NUMBER_FIELD_NUMBER: _ClassVar[int]
    cluster_id: str
    node_id: int
    controller_id: int
    controller_epoch: int
    nodes: _containers.RepeatedCompositeFieldContainer[DescribeClusterResponse.Node]
    lane_count: int
    topic_count: int
    partition_count: int
    format_level: int
    moving_partition_count: int
    founding_number: int
    def __init__(self, cluster_id: _Optional[str] = ..., node_id: _Optional[int] = ..., controller_id: _Optional[int] = ..., controller_epoch: _Optional[int] = ..., nodes: _Optional[_Iterable[_Union[DescribeClusterResponse.Node, _Mapping]]] = ..., lane_count: _Optional[int] = ..., topic_count: _Optional[int] = ..., partition_count: _Optional[int] = ..., format_level: _Optional[int] = ..., moving_partition_count: _Optional[int] = ..., founding_number: _Optional[int] = ...) -> None: ...

class UpgradeClusterRequest(_message.Message):
    __slots__ = ("timeout", "no_forward", "forwarded_by", "cluster_id", "format_level", "without_node_ids")
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    FORMAT_LEVEL_FIELD_NUMBER: _ClassVar[int]
    WITHOUT_NODE_IDS_FIELD_NUMBER: _ClassVar[int]
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    format_level: int
    without_node_ids: _containers.RepeatedScalarFieldContainer[int]
    def __init__(self, timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ..., format_level: _Optional[int] = ..., without_node_ids: _Optional[_Iterable[int]] = ...) -> None: ...

class UpgradeClusterResponse(_message.Message):
    __slots__ = ("format_level", "previous_format_level")
    FORMAT_LEVEL_FIELD_NUMBER: _ClassVar[int]
    PREVIOUS_FORMAT_LEVEL_FIELD_NUMBER: _ClassVar[int]
    format_level: int
    previous_format_level: int
    def __init__(self, format_level: _Optional[int] = ..., previous_format_level: _Optional[int] = ...) -> None: ...

class RefillReplicaRequest(_message.Message):
    __slots__ = ("topic", "partition", "node_id", "timeout", "no_forward", "forwarded_by", "cluster_id")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partition: int
    node_id: int
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., node_id: _Optional[int] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ...) -> None: ...

class RefillReplicaResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class AllocateProducerIdsRequest(_message.Message):
    __slots__ = ("count", "timeout", "no_forward", "forwarded_by", "cluster_id")
    COUNT_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    count: int
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    def __init__(self, count: _Optional[int] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ...) -> None: ...

class AllocateProducerIdsResponse(_message.Message):
    __slots__ = ("first_producer_id", "count")
    FIRST_PRODUCER_ID_FIELD_NUMBER: _ClassVar[int]
    COUNT_FIELD_NUMBER: _ClassVar[int]
    first_producer_id: int
    count: int
    def __init__(self, first_producer_id: _Optional[int] = ..., count: _Optional[int] = ...) -> None: ...

class AccessGrant(_message.Message):
    __slots__ = ("principal", "role", "topic")
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    ROLE_FIELD_NUMBER: _ClassVar[int]
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    principal: str
    role: AccessRole
    topic: str
    def __init__(self, principal: _Optional[str] = ..., role: _Optional[_Union[AccessRole, str]] = ..., topic: _Optional[str] = ...) -> None: ...

class StaticToken(_message.Message):
    __slots__ = ("name", "sha256", "expire_time")
    NAME_FIELD_NUMBER: _ClassVar[int]
    SHA256_FIELD_NUMBER: _ClassVar[int]
    EXPIRE_TIME_FIELD_NUMBER: _ClassVar[int]
    name: str
    sha256: bytes
    expire_time: _timestamp_pb2.Timestamp
    def __init__(self, name: _Optional[str] = ..., sha256: _Optional[bytes] = ..., expire_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class PrincipalQuota(_message.Message):
    __slots__ = ("principal", "write_bytes_per_second", "read_bytes_per_second", "calls_max")
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    WRITE_BYTES_PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    READ_BYTES_PER_SECOND_FIELD_NUMBER: _ClassVar[int]
    CALLS_MAX_FIELD_NUMBER: _ClassVar[int]
    principal: str
    write_bytes_per_second: int
    read_bytes_per_second: int
    calls_max: int
    def __init__(self, principal: _Optional[str] = ..., write_bytes_per_second: _Optional[int] = ..., read_bytes_per_second: _Optional[int] = ..., calls_max: _Optional[int] = ...) -> None: ...

class TopicQuota(_message.Message):
    __slots__ = ("topic", "partitions_max")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    PARTITIONS_MAX_FIELD_NUMBER: _ClassVar[int]
    topic: str
    partitions_max: int
    def __init__(self, topic: _Optional[str] = ..., partitions_max: _Optional[int] = ...) -> None: ...

class AlterAccessRequest(_message.Message):
    __slots__ = ("put_grants", "delete_grants", "put_tokens", "delete_tokens", "put_quotas", "delete_quotas", "put_topic_quotas", "delete_topic_quotas", "validate_only", "timeout", "no_forward", "forwarded_by", "cluster_id")
    PUT_GRANTS_FIELD_NUMBER: _ClassVar[int]
    DELETE_GRANTS_FIELD_NUMBER: _ClassVar[int]
    PUT_TOKENS_FIELD_NUMBER: _ClassVar[int]
    DELETE_TOKENS_FIELD_NUMBER: _ClassVar[int]
    PUT_QUOTAS_FIELD_NUMBER: _ClassVar[int]
    DELETE_QUOTAS_FIELD_NUMBER: _ClassVar[int]
    PUT_TOPIC_QUOTAS_FIELD_NUMBER: _ClassVar[int]
    DELETE_TOPIC_QUOTAS_FIELD_NUMBER: _ClassVar[int]
    VALIDATE_ONLY_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    put_grants: _containers.RepeatedCompositeFieldContainer[AccessGrant]
    delete_grants: _containers.RepeatedCompositeFieldContainer[AccessGrant]
    put_tokens: _containers.RepeatedCompositeFieldContainer[StaticToken]
    delete_tokens: _containers.RepeatedScalarFieldContainer[str]
    put_quotas: _containers.RepeatedCompositeFieldContainer[PrincipalQuota]
    delete_quotas: _containers.RepeatedScalarFieldContainer[str]
    put_topic_quotas: _containers.RepeatedCompositeFieldContainer[TopicQuota]
    delete_topic_quotas: _containers.RepeatedScalarFieldContainer[str]
    validate_only: bool
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    def __init__(self, put_grants: _Optional[_Iterable[_Union[AccessGrant, _Mapping]]] = ..., delete_grants: _Optional[_Iterable[_Union[AccessGrant, _Mapping]]] = ..., put_tokens: _Optional[_Iterable[_Union[StaticToken, _Mapping]]] = ..., delete_tokens: _Optional[_Iterable[str]] = ..., put_quotas: _Optional[_Iterable[_Union[PrincipalQuota, _Mapping]]] = ..., delete_quotas: _Optional[_Iterable[str]] = ..., put_topic_quotas: _Optional[_Iterable[_Union[TopicQuota, _Mapping]]] = ..., delete_topic_quotas: _Optional[_Iterable[str]] = ..., validate_only: _Optional[bool] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ...) -> None: ...

class AlterAccessResponse(_message.Message):
    __slots__ = ("catalog_position",)
    CATALOG_POSITION_FIELD_NUMBER: _ClassVar[int]
    catalog_position: int
    def __init__(self, catalog_position: _Optional[int] = ...) -> None: ...

class DescribeAccessRequest(_message.Message):
    __slots__ = ("page_size", "page_token", "cluster_id")
    PAGE_SIZE_FIELD_NUMBER: _ClassVar[int]
    PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    page_size: int
    page_token: str
    cluster_id: str
    def __init__(self, page_size: _Optional[int] = ..., page_token: _Optional[str] = ..., cluster_id: _Optional[str] = ...) -> None: ...

class DescribeAccessResponse(_message.Message):
    __slots__ = ("grants", "tokens", "quotas", "topic_quotas", "next_page_token")
    GRANTS_FIELD_NUMBER: _ClassVar[int]
    TOKENS_FIELD_NUMBER: _ClassVar[int]
    QUOTAS_FIELD_NUMBER: _ClassVar[int]
    TOPIC_QUOTAS_FIELD_NUMBER: _ClassVar[int]
    NEXT_PAGE_TOKEN_FIELD_NUMBER: _ClassVar[int]
    grants: _containers.RepeatedCompositeFieldContainer[AccessGrant]
    tokens: _containers.RepeatedCompositeFieldContainer[StaticToken]
    quotas: _containers.RepeatedCompositeFieldContainer[PrincipalQuota]
    topic_quotas: _containers.RepeatedCompositeFieldContainer[TopicQuota]
    next_page_token: str
    def __init__(self, grants: _Optional[_Iterable[_Union[AccessGrant, _Mapping]]] = ..., tokens: _Optional[_Iterable[_Union[StaticToken, _Mapping]]] = ..., quotas: _Optional[_Iterable[_Union[PrincipalQuota, _Mapping]]] = ..., topic_quotas: _Optional[_Iterable[_Union[TopicQuota, _Mapping]]] = ..., next_page_token: _Optional[str] = ...) -> None: ...

class DescribeCallerRequest(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...

class DescribeCallerResponse(_message.Message):
    __slots__ = ("principal", "grants", "quota", "token_expire_time", "node_id", "tls_mode", "access_mode", "catalog_position", "certificate_expire_time", "certificate_start_time", "due_certificate_expire_time")
    PRINCIPAL_FIELD_NUMBER: _ClassVar[int]
    GRANTS_FIELD_NUMBER: _ClassVar[int]
    QUOTA_FIELD_NUMBER: _ClassVar[int]
    TOKEN_EXPIRE_TIME_FIELD_NUMBER: _ClassVar[int]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    TLS_MODE_FIELD_NUMBER: _ClassVar[int]
    ACCESS_MODE_FIELD_NUMBER: _ClassVar[int]
    CATALOG_POSITION_FIELD_NUMBER: _ClassVar[int]
    CERTIFICATE_EXPIRE_TIME_FIELD_NUMBER: _ClassVar[int]
    CERTIFICATE_START_TIME_FIELD_NUMBER: _ClassVar[int]
    DUE_CERTIFICATE_EXPIRE_TIME_FIELD_NUMBER: _ClassVar[int]
    principal: str
    grants: _containers.RepeatedCompositeFieldContainer[AccessGrant]
    quota: PrincipalQuota
    token_expire_time: _timestamp_pb2.Timestamp
    node_id: int
    tls_mode: str
    access_mode: str
    catalog_position: int
    certificate_expire_time: _timestamp_pb2.Timestamp
    certificate_start_time: _timestamp_pb2.Timestamp
    due_certificate_expire_time: _timestamp_pb2.Timestamp
    def __init__(self, principal: _Optional[str] = ..., grants: _Optional[_Iterable[_Union[AccessGrant, _Mapping]]] = ..., quota: _Optional[_Union[PrincipalQuota, _Mapping]] = ..., token_expire_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., node_id: _Optional[int] = ..., tls_mode: _Optional[str] = ..., access_mode: _Optional[str] = ..., catalog_position: _Optional[int] = ..., certificate_expire_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., certificate_start_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., due_certificate_expire_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...

class DescribeNodeRequest(_message.Message):
    __slots__ = ("cluster_id", "with_details", "with_large_probes")
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    WITH_DETAILS_FIELD_NUMBER: _ClassVar[int]
    WITH_LARGE_PROBES_FIELD_NUMBER: _ClassVar[int]
    cluster_id: str
    with_details: bool
    with_large_probes: bool
    def __init__(self, cluster_id: _Optional[str] = ..., with_details: _Optional[bool] = ..., with_large_probes: _Optional[bool] = ...) -> None: ...

class DurationHistogram(_message.Message):
    __slots__ = ("bound_seconds", "counts", "sum_seconds")
    BOUND_SECONDS_FIELD_NUMBER: _ClassVar[int]
    COUNTS_FIELD_NUMBER: _ClassVar[int]
    SUM_SECONDS_FIELD_NUMBER: _ClassVar[int]
    bound_seconds: _containers.RepeatedScalarFieldContainer[float]
    counts: _containers.RepeatedScalarFieldContainer[int]
    sum_seconds: float
    def __init__(self, bound_seconds: _Optional[_Iterable[float]] = ..., counts: _Optional[_Iterable[int]] = ..., sum_seconds: _Optional[float] = ...) -> None: ...

class DescribeNodeResponse(_message.Message):
    __slots__ = ("cluster_id", "node_id", "directory_id", "incarnation", "software_version", "rack", "time", "start_time", "not_ready_reasons", "disk", "append_times", "appended_record_count", "appended_bytes", "open_tail_count", "replica_count", "leading_replica_count", "leaderless_replica_count", "quarantined_replica_count", "peers", "certificates", "credentials_stale", "suspected_bug_count", "details", "credential_faults", "refused_credentials", "refused_by", "key_tables", "lost_vital_file_count", "full_producer_tables", "lost_snapshots")
    class Room(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        ROOM_UNSPECIFIED: _ClassVar[DescribeNodeResponse.Room]
        ROOM_PLENTY: _ClassVar[DescribeNodeResponse.Room]
        ROOM_LOW: _ClassVar[DescribeNodeResponse.Room]
        ROOM_NONE: _ClassVar[DescribeNodeResponse.Room]
    ROOM_UNSPECIFIED: DescribeNodeResponse.Room
    ROOM_PLENTY: DescribeNodeResponse.Room
    ROOM_LOW: DescribeNodeResponse.Room
    ROOM_NONE: DescribeNodeResponse.Room
    class LargeProbe(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        LARGE_PROBE_UNSPECIFIED: _ClassVar[DescribeNodeResponse.LargeProbe]
        LARGE_PROBE_ANSWERED: _ClassVar[DescribeNodeResponse.LargeProbe]
        LARGE_PROBE_LOST: _ClassVar[DescribeNodeResponse.LargeProbe]
        LARGE_PROBE_NOT_CONNECTED: _ClassVar[DescribeNodeResponse.LargeProbe]
    LARGE_PROBE_UNSPECIFIED: DescribeNodeResponse.LargeProbe
    LARGE_PROBE_ANSWERED: DescribeNodeResponse.LargeProbe
    LARGE_PROBE_LOST: DescribeNodeResponse.LargeProbe
    LARGE_PROBE_NOT_CONNECTED: DescribeNodeResponse.LargeProbe
    class LostSnapshot(_message.Message):
        __slots__ = ("topic", "partition", "has_keys")
        TOPIC_FIELD_NUMBER: _ClassVar[int]
        PARTITION_FIELD_NUMBER: _ClassVar[int]
        HAS_KEYS_FIELD_NUMBER: _ClassVar[int]
        topic: str
        partition: int
        has_keys: bool
        def __init__(self, topic: _Optional[str] = ..., partition: _Optional[int] = ..., has_keys: _Optional[bool] = ...) -> None: ...
    class KeyTables(_message.Message):
        __slots__ = ("size_bytes", "limit_bytes", "too_large_count", "topics")
        SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
        LIMIT_BYTES_FIELD_NUMBER: _ClassVar[int]
        TOO_LARGE_COUNT_FIELD_NUMBER: _ClassVar[int]
        TOPICS_FIELD_NUMBER: _ClassVar[int]
        size_bytes: int
        limit_bytes: int
        too_large_count: int
        topics: _containers.RepeatedCompositeFieldContainer[TopicKeyUsage]
        def __init__(self, size_bytes: _Optional[int] = ..., limit_bytes: _Optional[int] = ..., too_large_count: _Optional[int] = ..., topics: _Optional[_Iterable[_Union[TopicKeyUsage, _Mapping]]] = ...) -> None: ...
    class Disk(_message.Message):
        __slots__ = ("size_bytes", "free_bytes", "low_water_bytes", "room", "sync_times", "recent_sync_times", "sync_outstanding", "live_bytes", "garbage_bytes", "uncompacted_bytes", "compaction_reserve_bytes", "plain_bytes")
        SIZE_BYTES_FIELD_NUMBER: _ClassVar[int]
        FREE_BYTES_FIELD_NUMBER: _ClassVar[int]
        LOW_WATER_BYTES_FIELD_NUMBER: _ClassVar[int]
        ROOM_FIELD_NUMBER: _ClassVar[int]
        SYNC_TIMES_FIELD_NUMBER: _ClassVar[int]
        RECENT_SYNC_TIMES_FIELD_NUMBER: _ClassVar[int]
        SYNC_OUTSTANDING_FIELD_NUMBER: _ClassVar[int]
        LIVE_BYTES_FIELD_NUMBER: _ClassVar[int]
        GARBAGE_BYTES_FIELD_NUMBER: _ClassVar[int]
        UNCOMPACTED_BYTES_FIELD_NUMBER: _ClassVar[int]
        COMPACTION_RESERVE_BYTES_FIELD_NUMBER: _ClassVar[int]
        PLAIN_BYTES_FIELD_NUMBER: _ClassVar[int]
        size_bytes: int
        free_bytes: int
        low_water_bytes: int
        room: DescribeNodeResponse.Room
        sync_times: DurationHistogram
        recent_sync_times: DurationHistogram
        sync_outstanding: _duration_pb2.Duration
        live_bytes: int
        garbage_bytes: int
        uncompacted_bytes: int
        compaction_reserve_bytes: int
        plain_bytes: int
        def __init__(self, size_bytes: _Optional[int] = ..., free_bytes: _Optional[int] = ..., low_water_bytes: _Optional[int] = ..., room: _Optional[_Union[DescribeNodeResponse.Room, str]] = ..., sync_times: _Optional[_Union[DurationHistogram, _Mapping]] = ..., recent_sync_times: _Optional[_Union[DurationHistogram, _Mapping]] = ..., sync_outstanding: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., live_bytes: _Optional[int] = ..., garbage_bytes: _Optional[int] = ..., uncompacted_bytes: _Optional[int] = ..., compaction_reserve_bytes: _Optional[int] = ..., plain_bytes: _Optional[int] = ...) -> None: ...
    class Peer(_message.Message):
        __slots__ = ("node_id", "reached", "recent_answer_count", "late_answer_count", "large_probe")
        NODE_ID_FIELD_NUMBER: _ClassVar[int]
        REACHED_FIELD_NUMBER: _ClassVar[int]
        RECENT_ANSWER_COUNT_FIELD_NUMBER: _ClassVar[int]
        LATE_ANSWER_COUNT_FIELD_NUMBER: _ClassVar[int]
        LARGE_PROBE_FIELD_NUMBER: _ClassVar[int]
        node_id: int
        reached: bool
        recent_answer_count: int
        late_answer_count: int
        large_probe: DescribeNodeResponse.LargeProbe
        def __init__(self, node_id: _Optional[int] = ..., reached: _Optional[bool] = ..., recent_answer_count: _Optional[int] = ..., late_answer_count: _Optional[int] = ..., large_probe: _Optional[_Union[DescribeNodeResponse.LargeProbe, str]] = ...) -> None: ...
    class Certificate(_message.Message):
        __slots__ = ("file", "expire_time", "start_time")
        FILE_FIELD_NUMBER: _ClassVar[int]
        EXPIRE_TIME_FIELD_NUMBER: _ClassVar[int]
        START_TIME_FIELD_NUMBER: _ClassVar[int]
        file: str
        expire_time: _timestamp_pb2.Timestamp
        start_time: _timestamp_pb2.Timestamp
        def __init__(self, file: _Optional[str] = ..., expire_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., start_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ...) -> None: ...
    class Details(_message.Message):
        __slots__ = ("flags", "metrics", "warnings")
        class FlagsEntry(_message.Message):
            __slots__ = ("key", "value")
            KEY_FIELD_NUMBER: _ClassVar[int]
            VALUE_FIELD_NUMBER: _ClassVar[int]
            key: str
            value: str
            def __init__(self, key: _Optional[str] = ..., value: _Optional[str] = ...) -> None: ...
        FLAGS_FIELD_NUMBER: _ClassVar[int]
        METRICS_FIELD_NUMBER: _ClassVar[int]
        WARNINGS_FIELD_NUMBER: _ClassVar[int]
        flags: _containers.ScalarMap[str, str]
        metrics: str
        warnings: _containers.RepeatedScalarFieldContainer[str]
        def __init__(self, flags: _Optional[_Mapping[str, str]] = ..., metrics: _Optional[str] = ..., warnings: _Optional[_Iterable[str]] = ...) -> None: ...
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    DIRECTORY_ID_FIELD_NUMBER: _ClassVar[int]
    INCARNATION_FIELD_NUMBER: _ClassVar[int]
    SOFTWARE_VERSION_FIELD_NUMBER: _ClassVar[int]
    RACK_FIELD_NUMBER: _ClassVar[int]
    TIME_FIELD_NUMBER: _ClassVar[int]
    START_TIME_FIELD_NUMBER: _ClassVar[int]
    NOT_READY_REASONS_FIELD_NUMBER: _ClassVar[int]
    DISK_FIELD_NUMBER: _ClassVar[int]
    APPEND_TIMES_FIELD_NUMBER: _ClassVar[int]
    APPENDED_RECORD_COUNT_FIELD_NUMBER: _ClassVar[int]
    APPENDED_BYTES_FIELD_NUMBER: _ClassVar[int]
    OPEN_TAIL_COUNT_FIELD_NUMBER: _ClassVar[int]
    REPLICA_COUNT_FIELD_NUMBER: _ClassVar[int]
    LEADING_REPLICA_COUNT_FIELD_NUMBER: _ClassVar[int]
    LEADERLESS_REPLICA_COUNT_FIELD_NUMBER: _ClassVar[int]
    QUARANTINED_REPLICA_COUNT_FIELD_NUMBER: _ClassVar[int]
    PEERS_FIELD_NUMBER: _ClassVar[int]
    CERTIFICATES_FIELD_NUMBER: _ClassVar[int]
    CREDENTIALS_STALE_FIELD_NUMBER: _ClassVar[int]
    SUSPECTED_BUG_COUNT_FIELD_NUMBER: _ClassVar[int]
    DETAILS_FIELD_NUMBER: _ClassVar[int]
    CREDENTIAL_FAULTS_FIELD_NUMBER: _ClassVar[int]
    REFUSED_CREDENTIALS_FIELD_NUMBER: _ClassVar[int]
    REFUSED_BY_FIELD_NUMBER: _ClassVar[int]
    KEY_TABLES_FIELD_NUMBER: _ClassVar[int]
    LOST_VITAL_FILE_COUNT_FIELD_NUMBER: _ClassVar[int]
    FULL_PRODUCER_TABLES_FIELD_NUMBER: _ClassVar[int]
    LOST_SNAPSHOTS_FIELD_NUMBER: _ClassVar[int]
    cluster_id: str
    node_id: int
    directory_id: str
    incarnation: int
    software_version: str
    rack: str
    time: _timestamp_pb2.Timestamp
    start_time: _timestamp_pb2.Timestamp
    not_ready_reasons: _containers.RepeatedScalarFieldContainer[str]
    disk: DescribeNodeResponse.Disk
    append_times: DurationHistogram
    appended_record_count: int
    appended_bytes: int
    open_tail_count: int
    replica_count: int
    leading_replica_count: int
    leaderless_replica_count: int
    quarantined_replica_count: int
    peers: _containers.RepeatedCompositeFieldContainer[DescribeNodeResponse.Peer]
    certificates: _containers.RepeatedCompositeFieldContainer[DescribeNodeResponse.Certificate]
    credentials_stale: bool
    suspected_bug_count: int
    details: DescribeNodeResponse.Details
    credential_faults: _containers.RepeatedScalarFieldContainer[str]
    refused_credentials: _containers.RepeatedScalarFieldContainer[str]
    refused_by: _containers.RepeatedCompositeFieldContainer[_common_pb2.ReplicaKey]
    key_tables: DescribeNodeResponse.KeyTables
    lost_vital_file_count: int
    full_producer_tables: _containers.RepeatedScalarFieldContainer[str]
    lost_snapshots: _containers.RepeatedCompositeFieldContainer[DescribeNodeResponse.LostSnapshot]
    def __init__(self, cluster_id: _Optional[str] = ..., node_id: _Optional[int] = ..., directory_id: _Optional[str] = ..., incarnation: _Optional[int] = ..., software_version: _Optional[str] = ..., rack: _Optional[str] = ..., time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., start_time: _Optional[_Union[datetime.datetime, _timestamp_pb2.Timestamp, _Mapping]] = ..., not_ready_reasons: _Optional[_Iterable[str]] = ..., disk: _Optional[_Union[DescribeNodeResponse.Disk, _Mapping]] = ..., append_times: _Optional[_Union[DurationHistogram, _Mapping]] = ..., appended_record_count: _Optional[int] = ..., appended_bytes: _Optional[int] = ..., open_tail_count: _Optional[int] = ..., replica_count: _Optional[int] = ..., leading_replica_count: _Optional[int] = ..., leaderless_replica_count: _Optional[int] = ..., quarantined_replica_count: _Optional[int] = ..., peers: _Optional[_Iterable[_Union[DescribeNodeResponse.Peer, _Mapping]]] = ..., certificates: _Optional[_Iterable[_Union[DescribeNodeResponse.Certificate, _Mapping]]] = ..., credentials_stale: _Optional[bool] = ..., suspected_bug_count: _Optional[int] = ..., details: _Optional[_Union[DescribeNodeResponse.Details, _Mapping]] = ..., credential_faults: _Optional[_Iterable[str]] = ..., refused_credentials: _Optional[_Iterable[str]] = ..., refused_by: _Optional[_Iterable[_Union[_common_pb2.ReplicaKey, _Mapping]]] = ..., key_tables: _Optional[_Union[DescribeNodeResponse.KeyTables, _Mapping]] = ..., lost_vital_file_count: _Optional[int] = ..., full_producer_tables: _Optional[_Iterable[str]] = ..., lost_snapshots: _Optional[_Iterable[_Union[DescribeNodeResponse.LostSnapshot, _Mapping]]] = ...) -> None: ...

class SetStopNoticeRequest(_message.Message):
    __slots__ = ("node_id", "stage")
    class Stage(int, metaclass=_enum_type_wrapper.EnumTypeWrapper):
        __slots__ = ()
        STAGE_UNSPECIFIED: _ClassVar[SetStopNoticeRequest.Stage]
        STAGE_NONE: _ClassVar[SetStopNoticeRequest.Stage]
        STAGE_WANTED: _ClassVar[SetStopNoticeRequest.Stage]
        STAGE_BEGUN: _ClassVar[SetStopNoticeRequest.Stage]
    STAGE_UNSPECIFIED: SetStopNoticeRequest.Stage
    STAGE_NONE: SetStopNoticeRequest.Stage
    STAGE_WANTED: SetStopNoticeRequest.Stage
    STAGE_BEGUN: SetStopNoticeRequest.Stage
    NODE_ID_FIELD_NUMBER: _ClassVar[int]
    STAGE_FIELD_NUMBER: _ClassVar[int]
    node_id: int
    stage: SetStopNoticeRequest.Stage
    def __init__(self, node_id: _Optional[int] = ..., stage: _Optional[_Union[SetStopNoticeRequest.Stage, str]] = ...) -> None: ...

class SetStopNoticeResponse(_message.Message):
    __slots__ = ()
    def __init__(self) -> None: ...
