"""The base of the tests of KeyService. All cases of a class share one cluster, and each case
creates its own topics."""

from collections.abc import Sequence
from typing import Any

import grpc
from gate_support import Outcome, call, must, open_stream
from local_cluster import LocalCluster, wait_until
from quorumctl_case import QUORUMD, QuorumctlCase

KIB, MIB = 1 << 10, 1 << 20
KEYS = {"cleanup.policy": "compact", "key.partitioner": "murmur2"}
LEASES = KEYS | {"key.leases": "true"}
TXN_OPERATIONS_MAX = 128


def key_of(entry: Any) -> str | bytes:
    return getattr(entry, entry.WhichOneof("key_kind"))


def value_in(entry: Any) -> str | bytes | None:
    kind = entry.WhichOneof("value_kind")
    return getattr(entry, kind) if kind else None


def puts(*keys: str, value: str = "v") -> list[dict[str, str]]:
    return [{"key": key, "value": value} for key in keys]


class Watcher:
    """Mirrors the keys by the three rules of key.proto."""

    def __init__(self, keys: Keys, **asked: Any) -> None:
        self.asked = asked
        self.map: dict[Any, Any] = {}
        self.token = ""
        self.resets = 0
        self.connect(keys)

    def connect(self, keys: Keys) -> None:
        asked = {"topic": keys.topic, "resume_token": self.token, **self.asked}
        self.stream = open_stream(keys.channel, "Key.Watch", [asked])

    def next(self) -> Any:
        message = next(self.stream)
        if not message.resume_token:
            raise AssertionError(f"a message has no token: {message}")
        if message.reset:
            self.map.clear()
            self.resets += 1
        for entry in message.entries:
            if entry.deleted:
                self.map.pop(key_of(entry), None)
            else:
                self.map[key_of(entry)] = value_in(entry)
        self.token = message.resume_token
        return message

    def sync(self) -> dict[Any, Any]:
        while not self.next().synced:
            pass
        return self.map

    def changes(self) -> list[Any]:
        """The entries of the next message that has any."""
        while not (entries := self.next().entries):
            pass
        return list(entries)

    def resume(self, keys: Keys) -> dict[Any, Any]:
        self.stream.cancel()
        self.connect(keys)
        return self.sync()


class Keys:
    """One topic, as one node serves it. Only `call` may fail."""

    def __init__(self, channel: grpc.Channel, topic: str, node: int) -> None:
        self.channel, self.topic, self.node = channel, topic, node

    def call(self, method: str, **fields: Any) -> Outcome:
        return call(self.channel, f"Key.{method}", **{"topic": self.topic} | fields)

    def must(self, method: str, **fields: Any) -> Any:
        return must(self.channel, f"Key.{method}", topic=self.topic, **fields)

    def put(self, key: str, value: str, **fields: Any) -> Any:
        return self.must("Put", key=key, value=value, **fields).entry

    def get(self, key: str, **fields: Any) -> str | bytes | None:
        return value_in(self.must("Get", key=key, **fields).entry)

    def fill(self, values: dict[str, str], **fields: Any) -> None:
        """For a topic of one partition. Each put gets the fields."""
        writes = [{"key": key, "value": value, **fields} for key, value in values.items()]
        for first in range(0, len(writes), TXN_OPERATIONS_MAX):
            self.must("Txn", puts=writes[first:first + TXN_OPERATIONS_MAX])

    def pages(self, **fields: Any) -> list[Any]:
        pages = [self.must("List", **fields)]
        while token := pages[-1].next_page_token:
            pages.append(self.must("List", **fields, page_token=token))
        return pages

    def entries(self, **fields: Any) -> list[Any]:
        return [entry for page in self.pages(**fields) for entry in page.entries]

    def map(self, **fields: Any) -> dict[Any, Any]:
        return {key_of(entry): value_in(entry) for entry in self.entries(**fields)}


class KeyCase(QuorumctlCase):
    node_count = 3
    flags: Sequence[str] = ()
    cluster_type = LocalCluster
    cluster: LocalCluster

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.cluster = cls.enterClassContext(
            cls.cluster_type(QUORUMD, str(cls.folder), cls.node_count, cls.flags))
        cls.cluster.start()
        cls.environment["QUORUM_BOOTSTRAP"] = ",".join(cls.cluster.addresses.values())

    def at(self, node: int, topic: str) -> Keys:
        return Keys(self.enterContext(self.cluster.channel(node)), topic, node)

    def create(self, topic: str, partitions: int = 1, replicas: int = 2,
               config: dict[str, str] = KEYS) -> list[Keys]:
        """Returns the topic at each node, first at the leader of partition 0. With two replicas,
        three nodes are a leader, a follower and a node without a replica."""
        self.cluster.create_topic(topic, partitions, min(replicas, self.node_count), config)
        leader = self.cluster.leader(topic, 0)[0]
        nodes = sorted(self.cluster.addresses, key=lambda node: node != leader)
        return [self.at(node, topic) for node in nodes]

    def watch(self, keys: Keys, **asked: Any) -> Watcher:
        watcher = Watcher(keys, **asked)
        self.addCleanup(lambda: watcher.stream.cancel())
        return watcher

    def restart(self, *flags: str) -> None:
        """Kills all nodes, and starts them with these flags."""
        for node in list(self.cluster.processes):
            self.cluster.kill(node)
        self.cluster.flags = flags
        self.cluster.start()

    def total(self, name: str) -> float:
        """The sum of a series over the running nodes."""
        return sum(self.cluster.metric(node, name) for node in self.cluster.processes)

    def await_metric(self, node: int, name: str, value: float) -> None:
        wait_until(f"{name} is {value}", lambda: self.cluster.metric(node, name) == value,
                   pause=0.1)

    def await_replacement(self, topic: str, old_id: int) -> None:
        for node in self.cluster.processes:
            keys = self.at(node, topic)
            wait_until(f"node {node} knows the new topic", lambda keys=keys: keys.call(
                "Get", key="k", topic_id=old_id).reason == "TOPIC_REPLACED")

    def assert_refused(self, outcome: Outcome, reason: str, text: str = "") -> None:
        """The outcome of a write that has certainly changed nothing."""
        self.assertEqual((outcome.reason, outcome.metadata.get("outcome")), (reason, "refused"),
                         outcome)
        self.assertIn(text, outcome.message)

    def assert_invalid(self, outcome: Outcome, field: str, text: str = "") -> None:
        self.assertEqual((outcome.code, outcome.reason, outcome.bad_fields),
                         ("INVALID_ARGUMENT", "INVALID_REQUEST", [field]), outcome)
        self.assertIn(text, outcome.message)
