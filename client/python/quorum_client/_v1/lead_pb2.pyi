# Written by generate.py. Do not edit.
# mypy: disable-error-code="type-arg, no-untyped-def"
import datetime

from google.protobuf import duration_pb2 as _duration_pb2
from google.protobuf.internal import containers as _containers
from google.protobuf import descriptor as _descriptor
from google.protobuf import message as _message
from collections.abc import Iterable as _Iterable, Mapping as _Mapping
from typing import ClassVar as _ClassVar, Optional as _Optional, Union as _Union

DESCRIPTOR: _descriptor.FileDescriptor

class Holding(_message.Message):
    __slots__ = ("partition", "token", "leader_epoch")
    PARTITION_FIELD_NUMBER: _ClassVar[int]
    TOKEN_FIELD_NUMBER: _ClassVar[int]
    LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
    partition: int
    token: int
    leader_epoch: int
    def __init__(self, partition: _Optional[int] = ..., token: _Optional[int] = ..., leader_epoch: _Optional[int] = ...) -> None: ...

class LeadRequest(_message.Message):
    __slots__ = ("join", "heartbeat", "ready", "release", "leave", "closed")
    class Join(_message.Message):
        __slots__ = ("topic", "topic_id", "name", "member", "instance", "address", "claims", "no_forward", "forwarded_by", "cluster_id")
        TOPIC_FIELD_NUMBER: _ClassVar[int]
        TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
        NAME_FIELD_NUMBER: _ClassVar[int]
        MEMBER_FIELD_NUMBER: _ClassVar[int]
        INSTANCE_FIELD_NUMBER: _ClassVar[int]
        ADDRESS_FIELD_NUMBER: _ClassVar[int]
        CLAIMS_FIELD_NUMBER: _ClassVar[int]
        NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
        FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
        CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
        topic: str
        topic_id: int
        name: str
        member: str
        instance: int
        address: str
        claims: _containers.RepeatedCompositeFieldContainer[Holding]
        no_forward: bool
        forwarded_by: int
        cluster_id: str
        def __init__(self, topic: _Optional[str] = ..., topic_id: _Optional[int] = ..., name: _Optional[str] = ..., member: _Optional[str] = ..., instance: _Optional[int] = ..., address: _Optional[str] = ..., claims: _Optional[_Iterable[_Union[Holding, _Mapping]]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ...) -> None: ...
    class Heartbeat(_message.Message):
        __slots__ = ("number",)
        NUMBER_FIELD_NUMBER: _ClassVar[int]
        number: int
        def __init__(self, number: _Optional[int] = ...) -> None: ...
    class Ready(_message.Message):
        __slots__ = ("partitions",)
        PARTITIONS_FIELD_NUMBER: _ClassVar[int]
        partitions: _containers.RepeatedScalarFieldContainer[int]
        def __init__(self, partitions: _Optional[_Iterable[int]] = ...) -> None: ...
    class Release(_message.Message):
        __slots__ = ("partitions",)
        PARTITIONS_FIELD_NUMBER: _ClassVar[int]
        partitions: _containers.RepeatedCompositeFieldContainer[Holding]
        def __init__(self, partitions: _Optional[_Iterable[_Union[Holding, _Mapping]]] = ...) -> None: ...
    class Leave(_message.Message):
        __slots__ = ()
        def __init__(self) -> None: ...
    class Closed(_message.Message):
        __slots__ = ()
        def __init__(self) -> None: ...
    JOIN_FIELD_NUMBER: _ClassVar[int]
    HEARTBEAT_FIELD_NUMBER: _ClassVar[int]
    READY_FIELD_NUMBER: _ClassVar[int]
    RELEASE_FIELD_NUMBER: _ClassVar[int]
    LEAVE_FIELD_NUMBER: _ClassVar[int]
    CLOSED_FIELD_NUMBER: _ClassVar[int]
    join: LeadRequest.Join
    heartbeat: LeadRequest.Heartbeat
    ready: LeadRequest.Ready
    release: LeadRequest.Release
    leave: LeadRequest.Leave
    closed: LeadRequest.Closed
    def __init__(self, join: _Optional[_Union[LeadRequest.Join, _Mapping]] = ..., heartbeat: _Optional[_Union[LeadRequest.Heartbeat, _Mapping]] = ..., ready: _Optional[_Union[LeadRequest.Ready, _Mapping]] = ..., release: _Optional[_Union[LeadRequest.Release, _Mapping]] = ..., leave: _Optional[_Union[LeadRequest.Leave, _Mapping]] = ..., closed: _Optional[_Union[LeadRequest.Closed, _Mapping]] = ...) -> None: ...

class LeadResponse(_message.Message):
    __slots__ = ("joined", "standby", "grant", "revoke", "lost", "alive")
    class Joined(_message.Message):
        __slots__ = ("claims", "timeout", "heartbeat_interval", "grace", "topic_id", "partition_count")
        CLAIMS_FIELD_NUMBER: _ClassVar[int]
        TIMEOUT_FIELD_NUMBER: _ClassVar[int]
        HEARTBEAT_INTERVAL_FIELD_NUMBER: _ClassVar[int]
        GRACE_FIELD_NUMBER: _ClassVar[int]
        TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
        PARTITION_COUNT_FIELD_NUMBER: _ClassVar[int]
        claims: _containers.RepeatedCompositeFieldContainer[Holding]
        timeout: _duration_pb2.Duration
        heartbeat_interval: _duration_pb2.Duration
        grace: _duration_pb2.Duration
        topic_id: int
        partition_count: int
        def __init__(self, claims: _Optional[_Iterable[_Union[Holding, _Mapping]]] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., heartbeat_interval: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., grace: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., topic_id: _Optional[int] = ..., partition_count: _Optional[int] = ...) -> None: ...
    class Standby(_message.Message):
        __slots__ = ("add", "remove")
        ADD_FIELD_NUMBER: _ClassVar[int]
        REMOVE_FIELD_NUMBER: _ClassVar[int]
        add: _containers.RepeatedScalarFieldContainer[int]
        remove: _containers.RepeatedScalarFieldContainer[int]
        def __init__(self, add: _Optional[_Iterable[int]] = ..., remove: _Optional[_Iterable[int]] = ...) -> None: ...
    class Grant(_message.Message):
        __slots__ = ("partitions",)
        class Partition(_message.Message):
            __slots__ = ("partition", "producer_id", "producer_epoch", "token", "leader_epoch", "data_end")
            PARTITION_FIELD_NUMBER: _ClassVar[int]
            PRODUCER_ID_FIELD_NUMBER: _ClassVar[int]
            PRODUCER_EPOCH_FIELD_NUMBER: _ClassVar[int]
            TOKEN_FIELD_NUMBER: _ClassVar[int]
            LEADER_EPOCH_FIELD_NUMBER: _ClassVar[int]
            DATA_END_FIELD_NUMBER: _ClassVar[int]
            partition: int
            producer_id: int
            producer_epoch: int
            token: int
            leader_epoch: int
            data_end: int
            def __init__(self, partition: _Optional[int] = ..., producer_id: _Optional[int] = ..., producer_epoch: _Optional[int] = ..., token: _Optional[int] = ..., leader_epoch: _Optional[int] = ..., data_end: _Optional[int] = ...) -> None: ...
        PARTITIONS_FIELD_NUMBER: _ClassVar[int]
        partitions: _containers.RepeatedCompositeFieldContainer[LeadResponse.Grant.Partition]
        def __init__(self, partitions: _Optional[_Iterable[_Union[LeadResponse.Grant.Partition, _Mapping]]] = ...) -> None: ...
    class Revoke(_message.Message):
        __slots__ = ("partitions",)
        PARTITIONS_FIELD_NUMBER: _ClassVar[int]
        partitions: _containers.RepeatedCompositeFieldContainer[Holding]
        def __init__(self, partitions: _Optional[_Iterable[_Union[Holding, _Mapping]]] = ...) -> None: ...
    class Lost(_message.Message):
        __slots__ = ("partitions",)
        PARTITIONS_FIELD_NUMBER: _ClassVar[int]
        partitions: _containers.RepeatedCompositeFieldContainer[Holding]
        def __init__(self, partitions: _Optional[_Iterable[_Union[Holding, _Mapping]]] = ...) -> None: ...
    class Alive(_message.Message):
        __slots__ = ("number", "unowned")
        NUMBER_FIELD_NUMBER: _ClassVar[int]
        UNOWNED_FIELD_NUMBER: _ClassVar[int]
        number: int
        unowned: LeadResponse.Unowned
        def __init__(self, number: _Optional[int] = ..., unowned: _Optional[_Union[LeadResponse.Unowned, _Mapping]] = ...) -> None: ...
    class Unowned(_message.Message):
        __slots__ = ("partition", "duration", "reason")
        PARTITION_FIELD_NUMBER: _ClassVar[int]
        DURATION_FIELD_NUMBER: _ClassVar[int]
        REASON_FIELD_NUMBER: _ClassVar[int]
        partition: int
        duration: _duration_pb2.Duration
        reason: str
        def __init__(self, partition: _Optional[int] = ..., duration: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., reason: _Optional[str] = ...) -> None: ...
    JOINED_FIELD_NUMBER: _ClassVar[int]
    STANDBY_FIELD_NUMBER: _ClassVar[int]
    GRANT_FIELD_NUMBER: _ClassVar[int]
    REVOKE_FIELD_NUMBER: _ClassVar[int]
    LOST_FIELD_NUMBER: _ClassVar[int]
    ALIVE_FIELD_NUMBER: _ClassVar[int]
    joined: LeadResponse.Joined
    standby: LeadResponse.Standby
    grant: LeadResponse.Grant
    revoke: LeadResponse.Revoke
    lost: LeadResponse.Lost
    alive: LeadResponse.Alive
    def __init__(self, joined: _Optional[_Union[LeadResponse.Joined, _Mapping]] = ..., standby: _Optional[_Union[LeadResponse.Standby, _Mapping]] = ..., grant: _Optional[_Union[LeadResponse.Grant, _Mapping]] = ..., revoke: _Optional[_Union[LeadResponse.Revoke, _Mapping]] = ..., lost: _Optional[_Union[LeadResponse.Lost, _Mapping]] = ..., alive: _Optional[_Union[LeadResponse.Alive, _Mapping]] = ...) -> None: ...

class Owners(_message.Message):
    __slots__ = ("members", "unowned", "partition_count", "topic_id", "coordinator_id", "groups")
    class Member(_message.Message):
        __slots__ = ("member", "address", "partitions", "standby", "disconnected", "leaving")
        MEMBER_FIELD_NUMBER: _ClassVar[int]
        ADDRESS_FIELD_NUMBER: _ClassVar[int]
        PARTITIONS_FIELD_NUMBER: _ClassVar[int]
        STANDBY_FIELD_NUMBER: _ClassVar[int]
        DISCONNECTED_FIELD_NUMBER: _ClassVar[int]
        LEAVING_FIELD_NUMBER: _ClassVar[int]
        member: str
        address: str
        partitions: _containers.RepeatedCompositeFieldContainer[Holding]
        standby: _containers.RepeatedScalarFieldContainer[int]
        disconnected: bool
        leaving: bool
        def __init__(self, member: _Optional[str] = ..., address: _Optional[str] = ..., partitions: _Optional[_Iterable[_Union[Holding, _Mapping]]] = ..., standby: _Optional[_Iterable[int]] = ..., disconnected: _Optional[bool] = ..., leaving: _Optional[bool] = ...) -> None: ...
    MEMBERS_FIELD_NUMBER: _ClassVar[int]
    UNOWNED_FIELD_NUMBER: _ClassVar[int]
    PARTITION_COUNT_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    COORDINATOR_ID_FIELD_NUMBER: _ClassVar[int]
    GROUPS_FIELD_NUMBER: _ClassVar[int]
    members: _containers.RepeatedCompositeFieldContainer[Owners.Member]
    unowned: _containers.RepeatedScalarFieldContainer[int]
    partition_count: int
    topic_id: int
    coordinator_id: int
    groups: _containers.RepeatedScalarFieldContainer[str]
    def __init__(self, members: _Optional[_Iterable[_Union[Owners.Member, _Mapping]]] = ..., unowned: _Optional[_Iterable[int]] = ..., partition_count: _Optional[int] = ..., topic_id: _Optional[int] = ..., coordinator_id: _Optional[int] = ..., groups: _Optional[_Iterable[str]] = ...) -> None: ...

class DescribeOwnersRequest(_message.Message):
    __slots__ = ("topic", "name", "topic_id", "timeout", "no_forward", "forwarded_by", "cluster_id")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    TIMEOUT_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    topic: str
    name: str
    topic_id: int
    timeout: _duration_pb2.Duration
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    def __init__(self, topic: _Optional[str] = ..., name: _Optional[str] = ..., topic_id: _Optional[int] = ..., timeout: _Optional[_Union[datetime.timedelta, _duration_pb2.Duration, _Mapping]] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ...) -> None: ...

class DescribeOwnersResponse(_message.Message):
    __slots__ = ("owners",)
    OWNERS_FIELD_NUMBER: _ClassVar[int]
    owners: Owners
    def __init__(self, owners: _Optional[_Union[Owners, _Mapping]] = ...) -> None: ...

class WatchOwnersRequest(_message.Message):
    __slots__ = ("topic", "name", "topic_id", "no_forward", "forwarded_by", "cluster_id")
    TOPIC_FIELD_NUMBER: _ClassVar[int]
    NAME_FIELD_NUMBER: _ClassVar[int]
    TOPIC_ID_FIELD_NUMBER: _ClassVar[int]
    NO_FORWARD_FIELD_NUMBER: _ClassVar[int]
    FORWARDED_BY_FIELD_NUMBER: _ClassVar[int]
    CLUSTER_ID_FIELD_NUMBER: _ClassVar[int]
    topic: str
    name: str
    topic_id: int
    no_forward: bool
    forwarded_by: int
    cluster_id: str
    def __init__(self, topic: _Optional[str] = ..., name: _Optional[str] = ..., topic_id: _Optional[int] = ..., no_forward: _Optional[bool] = ..., forwarded_by: _Optional[int] = ..., cluster_id: _Optional[str] = ...) -> None: ...

class WatchOwnersResponse(_message.Message):
    __slots__ = ("owners",)
    OWNERS_FIELD_NUMBER: _ClassVar[int]
    owners: Owners
    def __init__(self, owners: _Optional[_Union[Owners, _Mapping]] = ...) -> None: ...
