"""A request for each method, and the roles that may send it."""

from typing import Any

from gate_support import batch, commit, record

NAMED_ID = 2**62
TOPIC_ROLES = ("read", "write", "fence", "manage")
CLUSTER_ROLES = ("observe", "operate", "admin")
# The holders of a role on the topic `orders`, on another topic, and on the cluster. The tenant may
# read and write a prefix in `orders`, which no key below has.
HOLDERS = [*TOPIC_ROLES, *(f"{role}-elsewhere" for role in TOPIC_ROLES), *CLUSTER_ROLES, "tenant"]
DESCRIBERS = {*TOPIC_ROLES, *CLUSTER_ROLES, "tenant"}
MANAGERS = {"manage", "admin"}
FENCERS = {"fence", *MANAGERS}
WRITERS = {"write", *FENCERS}
OPERATORS = {"operate", "admin"}
READERS = {"read", *MANAGERS}

PLACE = {"topic": "orders", "partition": 0}
LISTED = {"topics": [{"topic": "orders"}]}
STAMP = {"producer_id": NAMED_ID + 999, "producer_epoch": 0, "base_sequence": 0}
KEY = {"topic": "orders", "key": "k"}
PUTS = {"topic": "orders", "puts": [{"key": "k", "value": "v"}]}
# Each one reveals a value, so it needs the right to read too.
CONDITIONS = [{"if_version": "1.1.1"}, {"if_value": "v"}, {"if_binary_value": b"v"},
              {"if_absent": True}]
VOTER = {**PLACE, "voter": {"node_id": 99}, "validate_only": True}
# A method, a request that changes only the log, and the holders who may send it.
CALLS: list[tuple[str, dict[str, Any], set[str]]] = [
    ("DescribeCaller", {}, {*HOLDERS, "nobody", "anonymous"}),
    *((name, {}, {*HOLDERS}) for name in ("Check", "Watch", "DescribeCluster", "ListTopics")),
    # batch_rights_test.py has the rights of its operations.
    ("Key.Batch", {"operations": [{"get": {"topic": "any", "key": "k"}}]}, {*HOLDERS}),
    ("Metadata", {"all_topics": True}, {*HOLDERS}),
    ("Metadata", {"topics": [{"name": "orders"}]}, DESCRIBERS),
    ("DescribeTopic", {"name": "orders"}, DESCRIBERS),
    ("DescribeQuorum", LISTED, DESCRIBERS),
    ("DescribeQuorum", {"topics": [{"topic": "__metadata"}]}, {*CLUSTER_ROLES}),
    ("DescribeNode", {"with_details": True}, {*CLUSTER_ROLES}),
    ("ListOffsets", LISTED, DESCRIBERS),
    ("Tail", {**PLACE, "earliest": True}, {"read", *MANAGERS}),
    ("TailMany", {"add": [{"tail": {**PLACE, "offset": 0, "end_offset": 0}}]}, {"read", *MANAGERS}),
    ("Read", {**PLACE, "earliest": True, "linearizable": True}, {"read", *MANAGERS}),
    ("Get", {**PLACE, "key": "k"}, {"read", *MANAGERS}),
    ("Get", {"topic": "orders", "partition_count": 1, "key": "k"}, {"read", *MANAGERS}),
    ("Get", {"topic": "__metadata", "partition": 0, "key": "k"}, {"admin"}),
    ("Tail", {"topic": "__metadata", "partition": 0, "earliest": True}, {"admin"}),
    ("Read", {"topic": "__metadata", "partition": 0, "earliest": True}, {"admin"}),
    ("Key.Get", KEY, READERS),
    *((name, {"topic": "orders"}, READERS) for name in ("Key.List", "Key.Watch", "History")),
    *((name, {"topic": "__metadata"}, {"admin"})
      for name in ("Key.Get", "Key.List", "Key.Watch", "History")),
    ("Key.Put", {**KEY, "value": "v"}, WRITERS),
    ("Key.Delete", KEY, WRITERS),
    ("Key.Txn", PUTS, WRITERS),
    ("Commit", commit(1, **PUTS, topic_id=2), WRITERS),
    *(row for condition in CONDITIONS for row in (
        ("Key.Put", {**KEY, "value": "v", **condition}, READERS & WRITERS),
        ("Key.Delete", {**KEY, **condition}, READERS & WRITERS),
        ("Commit", commit(1, **PUTS, topic_id=2, conditions=[{"key": "k", **condition}]),
         READERS & WRITERS),
        ("Key.Txn", {**PUTS, "conditions": [{"key": "k", **condition}]}, READERS & WRITERS))),
    ("AwaitTurn", KEY, READERS & WRITERS),
    ("Key.Lock", KEY, READERS & WRITERS),
    # stub_rights_test.py has the rights on two topics.
    ("Consume", {"topic": "orders", "group": "orders"}, READERS),
    ("Append", record("orders"), WRITERS),
    ("AppendBatch", batch("orders"), WRITERS),
    ("AppendStream", batch("orders"), WRITERS),
    ("InitProducer", {}, {*WRITERS, *(f"{role}-elsewhere" for role in TOPIC_ROLES[1:]), "tenant"}),
    ("InitProducer", {**PLACE, "name": "owner"}, FENCERS),
    ("Append", record("orders", producer=STAMP), FENCERS),
    ("UploadSnapshot", {"header": {**PLACE, "end_offset": 1, "producer": STAMP}}, FENCERS),
    ("UploadSnapshot", {"header": {**PLACE, "end_offset": 1, "restore": True}}, MANAGERS),
    # Only the coordinator refuses the claim, so the stream is relayed and nothing is granted.
    ("Lead", {"join": {"topic": "orders", "member": "m", "instance": 1,
                       "claims": [{"partition": 9, "token": 1, "leader_epoch": 1}]}}, FENCERS),
    *((name, {"topic": "orders"}, DESCRIBERS) for name in ("DescribeOwners", "WatchOwners")),
    ("CreateTopic", {"name": "orders"}, MANAGERS),
    ("DeleteTopic", {"name": "orders", "topic_id": 2}, MANAGERS),
    ("AlterTopic", {"name": "orders", "topic_id": 2}, MANAGERS),
    ("TrimTopic", {"topics": [{"topic": "orders",
                               "partitions": [{"partition": 0, "before_offset": 0}]}]}, MANAGERS),
    ("AlterQuorum", {"validate_only": True, "topics": [{"topic": "orders", "partitions": [
        {"partition": 0, "target_replicas": [{"node_id": 99}]}]}]}, OPERATORS),
    ("AddVoter", VOTER, OPERATORS),
    ("RemoveVoter", VOTER, OPERATORS),
    ("ElectLeader", {"topics": [{"topic": "orders", "partitions": [{"partition": 0}]}]}, OPERATORS),
    ("DrainNode", {"node_id": 99}, OPERATORS),
    ("RemoveNode", {"node_id": 99}, OPERATORS),
    ("SetStopNotice", {"node_id": 99}, OPERATORS),
    ("RefillReplica", {**PLACE, "node_id": 99}, OPERATORS),
    ("UpgradeCluster", {}, OPERATORS),
    ("AllocateProducerIds", {"count": 1}, OPERATORS),
    ("AlterAccess", {"delete_tokens": ["none"], "validate_only": True}, {"admin"}),
    ("DescribeAccess", {}, {"admin"}),
    *((name, {}, set()) for name in (
        "Vote", "BeginQuorumEpoch", "EndQuorumEpoch", "UpdateVoter", "Fetch", "FetchStream",
        "FetchSnapshot", "DiscoverBrokers", "RegisterBroker", "DescribeVoterMargin",
        "ExchangeBindings", "ReportPlans", "Forward")),
]
