"""The client of Quorum, a service of replicated logs.

    with quorum_client.connect("127.0.0.1:7101") as client:
        client.create_topic("orders", exist_ok=True)
        with client.producer() as producer:
            producer.append("orders", "paid", key="order-1")
        for record in client.tail("orders", 0, follow=False):
            print(record.key, record.value)

`quorum_client.aio` has the same for asyncio, and `quorum_client.testing` starts a node for tests.

Keys and values may be given as text, which becomes UTF-8, and always return as bytes. A bad option
raises a TypeError, ValueError or OSError that names it, before a request is sent. Only the cluster
judges a topic's settings. A boolean option takes any value, as `if` does, but "false" or "0" is an
error, because such a text would count as true.

The package logs to the logger `quorum_client`. It calls log handlers on its event loop, so put a
slow one behind a `QueueHandler`.
"""

from . import aio
from ._consume_values import Batch
from ._credentials import Pem
from ._errors import (
    ConflictError,
    FencedError,
    HandlerError,
    LockLostError,
    MemberReplacedError,
    QuorumError,
    RecordsGoneError,
    RefusedError,
    UnknownOutcomeError,
)
from ._key_stub import KeyStub
from ._kv_values import Changes, Condition, Entry, Put
from ._partitioner import partition_of_key
from ._plain import Client, Table, Tail, TailMany, connect
from ._plain_kv import KV, Lock, Watch
from ._plain_lead import Shard, ShardTable
from ._plain_producer import Producer, Scope
from ._rows import TableView
from ._v1 import history_pb2, key_pb2
from ._values import (
    Committed,
    Event,
    KeyState,
    NewRecord,
    Owner,
    Owners,
    Position,
    Record,
    Reset,
    SnapshotEnd,
    SnapshotPiece,
    TableState,
    Topic,
)
from ._version import __version__

__all__ = [
    "KV",
    "Batch",
    "Changes",
    "Client",
    "Committed",
    "Condition",
    "ConflictError",
    "Entry",
    "Event",
    "FencedError",
    "HandlerError",
    "KeyState",
    "KeyStub",
    "Lock",
    "LockLostError",
    "MemberReplacedError",
    "NewRecord",
    "Owner",
    "Owners",
    "Pem",
    "Position",
    "Producer",
    "Put",
    "QuorumError",
    "Record",
    "RecordsGoneError",
    "RefusedError",
    "Reset",
    "Scope",
    "Shard",
    "ShardTable",
    "SnapshotEnd",
    "SnapshotPiece",
    "Table",
    "TableState",
    "TableView",
    "Tail",
    "TailMany",
    "Topic",
    "UnknownOutcomeError",
    "Watch",
    "__version__",
    "aio",
    "connect",
    "history_pb2",
    "key_pb2",
    "partition_of_key",
]
