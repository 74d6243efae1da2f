"""The tenants of the control plane's case. Each has a JWT that holds only its own prefix."""

import functools
import os
import random
from collections.abc import Iterable, Iterator
from typing import Any

import grpc
from group import Entry, Group
from key_stubs import OUTAGES, KeyStubs, info_of

# Shorter than a failover, so that each fault leaves writes in doubt.
ATTEMPT_SECONDS = 2
TABLE_BYTES = 8 << 20
TENANT_BYTES = 256 << 10
_JUNK_BYTES = 64 << 10
_GRANTS_A_CALL = 200


class Caller:
    """Calls on bare stubs. Only an outage or a false condition may fail a call."""

    def __init__(self, keys: Group, stubs: KeyStubs, token: str = "") -> None:
        self.keys, self.stubs = keys, stubs
        self.metadata = [("authorization", f"Bearer {token}")] if token else []

    def persist(self, method: str, node: int | None = None, **fields: Any) -> Any:
        return self.keys.wait(f"{method} succeeds", lambda: self.attempt(method, node, **fields))

    def attempt(self, method: str, node: int | None = None, **fields: Any) -> Any:
        node = node or random.choice(self.keys.cluster.healthy())
        try:
            return self.stubs.call(node, method, ATTEMPT_SECONDS, self.metadata, **fields)
        except grpc.RpcError as error:
            if error.code() not in OUTAGES and info_of(error).reason != "CONDITION_FAILED":
                raise
            return None


class Agents:
    """The controllers of the children. `stubs` has no certificate."""

    def __init__(self, keys: Group, stubs: KeyStubs, tenants: Iterable[str]) -> None:
        self._keys, self._stubs = keys, stubs
        self.acked: dict[int, list[Entry]] = {one: [] for one in range(keys.partitions)}
        grants = [{"principal": f"jwt:{tenant}", "role": f"ACCESS_ROLE_{role}",
                   "topic": f"{keys.topic}/{tenant}/*"}
                  for tenant in tenants for role in ("READ", "WRITE")]
        for first in range(0, len(grants), _GRANTS_A_CALL):
            keys.ask("Admin", "AlterAccess", put_grants=grants[first:first + _GRANTS_A_CALL])
        keys.await_grants(len(grants))
        self.of = functools.cache(self._caller)

    def _caller(self, tenant: str) -> Caller:
        return Caller(self._keys, self._stubs, self._keys.cluster.issuer.token(tenant, 86400))

    def report(self, tenant: str) -> Entry | None:
        """Lists the tenant's keys, and adds 1 to the status of its child."""
        agent, key = self.of(tenant), f"{tenant}/vm"
        if (listed := agent.attempt("List", prefix=f"{tenant}/")) is None:
            return None
        assert all(one.key.startswith(f"{tenant}/") for one in listed.entries), listed
        child, = (one for one in listed.entries if one.key == key)
        spec, status, _ = child.value.split()
        value = f"{spec} {int(status) + 1} agent"
        if (put := agent.attempt("Put", key=key, value=value, if_version=child.version)) is None:
            return None
        written = Entry(put.entry.offset, key.encode(), value.encode())
        self.acked[put.entry.partition].append(written)
        return written

    def check_isolation(self, tenant: str, neighbour: str, partition: int) -> None:
        """Both tenants are in this partition. Each node must refuse each call."""
        # The import generates stubs, which other cases need not wait for.
        from gate_support import first_of, open_stream

        agent = self.of(tenant)
        for node, channel in self._stubs.channels.items():
            agent.persist("List", node, prefix=f"{tenant}/")
            for method, fields in _foreign_calls(self._keys.topic, partition, tenant, neighbour):
                stream = open_stream(channel, method, [fields], agent.metadata)
                if method == "TailMany":
                    assert not next(stream).entries, "the first response only opens the stream"
                outcome = first_of(stream)
                # Batches and TailMany have their errors in the response. A tenant has no Commit.
                assert (outcome.reason == "ACCESS_DENIED"
                        or method == "Commit" and outcome.code == "UNIMPLEMENTED"
                        or "ACCESS_DENIED" in str(outcome.response)), (
                    f"node {node} answers {method} {fields} with {outcome} {outcome.response}")


def _foreign_calls(topic: str, partition: int, tenant: str,
                   neighbour: str) -> Iterator[tuple[str, dict[str, Any]]]:
    """The method and request of each way to read or change the neighbour's object."""
    whole, place = {"topic": topic}, {"topic": topic, "partition": partition}
    key, own = f"{neighbour}/db", {"key": f"{tenant}/note", "value": "x"}
    for name in {"key": key}, {"binary_key": key.encode()}:
        for method in "Key.Get", "Key.Delete", "Key.Watch", "History", "AwaitTurn", "Get":
            yield method, place | name
        yield "Key.Put", place | name | {"value": "x"}
        for txn in ({"puts": [own, name | {"value": "x"}]}, {"puts": [own], "deletes": [name]},
                    {"puts": [own], "conditions": [name | {"if_absent": True}]}):
            yield "Key.Txn", whole | txn
            yield "Commit", {"txn": place | txn}
    for prefix in {"prefix": key}, {"binary_prefix": key.encode()}, {"prefix": tenant}, {}:
        for method in "Key.List", "Key.Watch", "History":
            yield method, whole | prefix
    records = {"partition": partition, "records": [{"key": key.encode(), "value": b"x"}]}
    yield "Append", whole | records
    for method in "AppendBatch", "AppendStream":
        yield method, {"topics": [whole | {"partitions": [records]}]}
    for method in "Read", "Tail":
        yield method, place | {"earliest": True}
    yield "TailMany", {"add": [{"tail": place | {"earliest": True}}]}
    yield "InitProducer", place | {"name": "lead"}
    yield "UploadSnapshot", {"header": place}


class Greedy:
    """A tenant that keeps trying to add large keys."""

    def __init__(self, name: str, agent: Caller) -> None:
        self.name, self._agent = name, agent
        self._tried = 0

    def grab(self) -> bool:
        """Returns true if its limit has refused the key."""
        self._tried += 1
        try:
            self._agent.attempt("Put", key=f"{self.name}/junk/{self._tried}",
                                value=os.urandom(_JUNK_BYTES // 2).hex())
        except grpc.RpcError as error:
            if info_of(error).reason != "QUOTA_EXCEEDED":
                raise
            return True
        return False

    def overfill(self) -> None:
        """Offers more than a node's memory for tables. Then not even a small key fits."""
        first = f"{self.name}/junk/0"
        self._agent.persist("Put", key=first, value="x")
        for _ in range(TABLE_BYTES // _JUNK_BYTES + 1):
            self.grab()
        self._agent.keys.wait("the greedy tenant is refused", self.grab)
        # Only a value that grows may take a tenant beyond its limit.
        self._agent.persist("Put", key=first, value="x" * 2 * _JUNK_BYTES)

    def repent(self) -> int:
        """Deletes the large keys, and returns their size."""
        junk = self._agent.persist("List", prefix=f"{self.name}/junk/", keys_only=True).entries
        self._agent.persist("Txn", deletes=[{"key": one.key} for one in junk])
        return len(junk) * _JUNK_BYTES
