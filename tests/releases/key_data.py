"""Lets a release store keys and leases, and notes what its clients may have kept of them.

data_test.py reads the notes. The note of a topic has these members:
  entries  all entries below PREFIX, with their versions
  page     the token after the first page, and the entries that follow it
  watches  resume tokens, each with the map that its watcher had
  stale    an earlier version of the key CHANGED
  commits  stamped writes, each with its response; only from 0.6.0 on
  limit    its `tenant.bytes`; only from format level 8 on
"""

import base64
from typing import Any

from google.protobuf.json_format import MessageToDict, ParseDict
from local_cluster import wait_until
from mixed_cluster import Programs
from stamped import Stamp, answer_of, connect, open_channel

KEYS, LEASES, TENANTS = "config", "registry", "tenants"
PREFIX = "app/"
CHANGED = PREFIX + "changed"
STAMPED = "stamped"
# Its lease is running when the nodes stop, so a later release must end it.
ABANDONED = "abandoned"
DAY = {"seconds": 86400}
TENANT_BYTES = 65_536


def map_of(entries: list[Any]) -> dict[str, str]:
    mirror: dict[str, str] = {}
    _apply(entries, mirror)
    return mirror


def _apply(entries: list[Any], mirror: dict[str, str]) -> None:
    for entry in entries:
        key = entry.get("key") or repr(base64.b64decode(entry["binaryKey"]))
        if entry.get("deleted"):
            mirror.pop(key, None)
        else:
            mirror[key] = entry.get("value", entry.get("binaryValue"))


class KeyTopic:
    """Calls KeyService with a bare stub, and returns JSON. `generated_stubs.make` must have run."""

    def __init__(self, topic: str, channel: Any = None) -> None:
        from quorum.v1 import commit_pb2_grpc, key_pb2, key_pb2_grpc

        self._topic, self._types = topic, key_pb2
        channel = channel or open_channel()
        self.stub = key_pb2_grpc.KeyServiceStub(channel)
        self._commit = commit_pb2_grpc.CommitServiceStub(channel).Commit

    def call(self, method: str, **fields: Any) -> Any:
        kind = getattr(self._types, "GetKeyRequest" if method == "Get" else f"{method}Request")
        request = kind(topic=self._topic, **fields)
        return MessageToDict(answer_of(getattr(self.stub, method), request))

    def commit(self, request: dict[str, Any]) -> Any:
        from quorum.v1 import commit_pb2

        message = ParseDict(request, commit_pb2.CommitRequest())
        return MessageToDict(answer_of(self._commit, message))

    def entries(self, page_token: str = "") -> list[Any]:
        page = self.call("List", prefix=PREFIX, page_token=page_token)
        rest = self.entries(page["nextPageToken"]) if "nextPageToken" in page else []
        return [*page.get("entries", []), *rest]

    def listing(self) -> dict[str, Any]:
        """The members `entries` and `page` of a note."""
        token = self.call("List", prefix=PREFIX, page_size=2)["nextPageToken"]
        return {"entries": self.entries(), "page": {"token": token, "entries": self.entries(token)}}

    def watch(self, earlier: Any = None) -> Any:
        """Resumes an earlier result of this method, if any, and reads until `synced`."""
        earlier = earlier or {"token": "", "map": {}}

        def sync(request: Any, timeout: float) -> Any:
            mirror, was_reset = dict(earlier["map"]), False
            for message in (stream := self.stub.Watch(request, timeout=timeout)):
                if message.reset:
                    mirror, was_reset = {}, True
                _apply([MessageToDict(entry) for entry in message.entries], mirror)
                if message.synced:
                    stream.cancel()
                    return {"token": message.resume_token, "map": mirror, "reset": was_reset}
            raise AssertionError("a watch has ended without an error")

        return answer_of(sync, self._types.WatchRequest(
            topic=self._topic, prefix=PREFIX, resume_token=earlier["token"]))

    def await_expiry(self, key: str) -> None:
        wait_until(f"{key} expires", lambda: "entry" not in self.call("Get", key=key), pause=0.2)


class KeyRecorder:
    def __init__(self, programs: Programs) -> None:
        programs.insist(f"quorumctl topic create {KEYS} --keys --partitions=2 --replicas=3 "
                        "--config=segment.bytes=4096")
        programs.insist(f"quorumctl topic create {LEASES} --leases --replicas=3")
        # All keys below PREFIX share a partition, where no other partitioner would find them.
        programs.insist(f"quorumctl topic create {TENANTS} --keys --partitions=4 --replicas=3 "
                        f"--config=key.partitioner=prefix,tenant.bytes={TENANT_BYTES}")
        self._topics = {name: KeyTopic(name) for name in (KEYS, LEASES, TENANTS)}
        self._notes: dict[str, Any] = {name: {"watches": []} for name in self._topics}
        self._notes[TENANTS]["limit"] = TENANT_BYTES
        for topic in self._topics.values():
            for number in range(6):
                topic.call("Put", key=f"{PREFIX}{number}", value="v" * number)
            topic.call("Put", binary_key=PREFIX.encode() + b"\xff", binary_value=b"\x00\xfe")
        self.change("first")

    def change(self, mark: str) -> None:
        """Keeps a resume token, and then makes each kind of write, and lets a lease expire."""
        leases, lapsed, deleted = self._topics[LEASES], PREFIX + "lapsed", PREFIX + "deleted"
        leases.call("Put", key=lapsed, value=mark, ttl=DAY)
        for name, topic in self._topics.items():
            topic.call("Put", key=deleted, value=mark)
            stale = topic.call("Put", key=CHANGED, value="stale")["entry"]["version"]
            self._notes[name]["stale"] = stale
            self._notes[name]["watches"].append(topic.watch())
            topic.call("Put", key=CHANGED, value=mark, if_version=stale)
            topic.call("Delete", key=deleted)
            self._commit(name, mark)
        held = {"key": f"{PREFIX}held-{mark}", "value": mark, "ttl": DAY}
        leases.call("Txn", puts=[held, {"key": lapsed, "value": mark, "ttl": {"seconds": 1}}])
        # A renewal.
        leases.call("Put", **held, if_value=mark)
        leases.await_expiry(lapsed)

    def _commit(self, name: str, mark: str) -> None:
        """Stores two stamped writes. A node that forgets their stamps would store the first one
        again, and refuse the second. They share the partition that gets a snapshot."""
        topic = self._topics[name]
        topic_id = topic.call("Get", key=STAMPED)["topicId"]
        for value, conditions in ("plain", []), (mark, [{"key": STAMPED, "ifValue": "plain"}]):
            writer = Stamp.first(connect(), name, 0).producer_id
            request = {
                "txn": {"topic": name, "topicId": topic_id, "conditions": conditions,
                        "puts": [{"key": STAMPED, "value": value}]},
                "producer": {"producerId": writer, "producerEpoch": 7, "baseSequence": 0},
            }
            self._notes[name].setdefault("commits", []).append(
                {"request": request, "txn": topic.commit(request)["txn"]})

    def note(self) -> dict[str, Any]:
        for name, topic in self._topics.items():
            self._notes[name] |= topic.listing()
        self._topics[LEASES].call("Put", key=ABANDONED, value="", ttl={"seconds": 10})
        return self._notes
