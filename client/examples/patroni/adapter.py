"""A store for Patroni on the plain stubs of KeyService. install.sh makes it patroni.dcs.quorum.

Each key of Patroni is a key in partition 0 of one topic. The leader key and the member keys have a
TTL. `Keys` calls the nodes and retries, and `Quorum` maps Patroni's AbstractDCS to it.
"""

import json
import logging
import threading
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any

import grpc
from patroni import dcs
from patroni.exceptions import DCSError, PatroniFatalException
from patroni.postgresql.mpp import AbstractMPP
from quorum.v1 import key_pb2, key_pb2_grpc

logger = logging.getLogger(__name__)

# Proxies send the last two codes when they lose a node.
_TRANSIENT = {grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED,
              grpc.StatusCode.RESOURCE_EXHAUSTED, grpc.StatusCode.CANCELLED,
              grpc.StatusCode.INTERNAL, grpc.StatusCode.UNKNOWN}
# A frozen leader can cost two attempts: one that a follower forwards to it, and one of its own.
_ATTEMPTS_PER_TIMEOUT = 4
_PAUSE_SECONDS = 0.1
# Patroni claims the bootstrap with an empty value. The stored value names the member instead, so
# that a member whose response was lost can tell whether it has won.
_CLAIM = "claimed by "


class QuorumError(DCSError):  # type: ignore[misc]
    """A call has failed. If it was a write, it may have been committed."""


def _channel(address: str, config: dict[str, Any]) -> grpc.Channel:
    options: list[tuple[str, Any]] = [
        ("grpc.max_reconnect_backoff_ms", 1000),
        # Without pings, gRPC keeps a connection that the network has dropped silently.
        ("grpc.keepalive_time_ms", 10_000),
        ("grpc.http2.ping_timeout_ms", 5000),
    ]
    if "tls_dir" not in config:
        return grpc.insecure_channel(address, options)
    if "tls_server_name" in config:
        options.append(("grpc.ssl_target_name_override", config["tls_server_name"]))
    folder = Path(config["tls_dir"])
    files = ((folder / name).read_bytes() for name in ("ca.crt", "tls.key", "tls.crt"))
    return grpc.secure_channel(address, grpc.ssl_channel_credentials(*files), options)


class Keys:
    """The keys of one partition. Calls stay with one node until it fails. Thread-safe."""

    def __init__(self, config: dict[str, Any]) -> None:
        hosts = config.get("hosts")
        if not hosts or not isinstance(hosts, list):
            raise PatroniFatalException(f"quorum.hosts must be a list of HOST:PORT, not {hosts!r}")
        self.retry_timeout: float = config.get("retry_timeout", 10)
        self._hosts = hosts
        self._stubs = [key_pb2_grpc.KeyServiceStub(_channel(host, config)) for host in hosts]
        # One partition makes a List of up to 1,000 keys a snapshot.
        self._place = {"topic": config.get("topic", "patroni"), "partition": 0}
        self._node = 0
        self._failing_since: float | None = None

    def _call(self, what: str, attempt: Callable[[Any, float, bool], Any]) -> Any:
        """Repeats `attempt(stub, timeout, is_retry)`. Returns None if a condition is false.

        All calls of one outage share `retry_timeout`, and later ones get the time of one attempt.
        A primary makes several writes between renewing its key and noticing an outage. If each
        waited for the whole timeout, the key would expire before the primary demotes itself.
        """
        limit = self.retry_timeout / _ATTEMPTS_PER_TIMEOUT
        began = time.monotonic()
        deadline = max((self._failing_since or began) + self.retry_timeout, began + limit)
        is_retry = False
        while True:
            node = self._node
            try:
                response = attempt(self._stubs[node], min(limit, deadline - time.monotonic()),
                                   is_retry)
            except grpc.RpcError as error:
                response = None
                if error.code() != grpc.StatusCode.ABORTED:
                    text = f"{what} at {self._hosts[node]}: {error.code().name}: {error.details()}"
                    logger.warning("%s", text)
                    if error.code() not in _TRANSIENT:
                        raise QuorumError(text) from None
                    self._node = (node + 1) % len(self._stubs)
                    self._failing_since = self._failing_since or began
                    if time.monotonic() + _PAUSE_SECONDS >= deadline:
                        raise QuorumError(text) from None
                    time.sleep(_PAUSE_SECONDS)
                    is_retry = True
                    continue
            self._failing_since = None
            return response

    def get(self, key: str) -> key_pb2.KeyEntry | None:
        request = key_pb2.GetKeyRequest(key=key, **self._place)
        response = self._call(f"Get {key}", lambda stub, timeout, _: stub.Get(request, timeout))
        return response.entry if response.HasField("entry") else None

    def under(self, prefix: str) -> dict[str, key_pb2.KeyEntry]:
        """Returns the entries with the prefix, by the rest of their keys."""
        request = key_pb2.ListRequest(prefix=prefix, **self._place)
        entries = {}
        while True:
            page = self._call(f"List {prefix}",
                              lambda stub, timeout, _: stub.List(request, timeout))
            entries.update({entry.key.removeprefix(prefix): entry for entry in page.entries})
            if not page.next_page_token:
                return entries
            request.page_token = page.next_page_token

    def put(self, key: str, value: str, ttl: int | None = None, **condition: Any) -> str | None:
        """Returns the new version, or None if the condition is false."""
        fields = {"key": key, "value": value, "ttl": ttl and {"seconds": ttl}, **self._place}

        def attempt(stub: Any, timeout: float, is_retry: bool) -> Any:
            deadline = time.monotonic() + timeout
            try:
                return stub.Put(key_pb2.PutRequest(**fields, **condition), timeout)
            except grpc.RpcError as error:
                if not (is_retry and value and error.code() == grpc.StatusCode.ABORTED):
                    raise
            # An earlier attempt may have won, and lost only its response. The key then has this
            # value, and writing it again gives the version and a whole TTL.
            again = key_pb2.PutRequest(**fields, if_value=value)
            return stub.Put(again, deadline - time.monotonic())

        response = self._call(f"Put {key}", attempt)
        return str(response.entry.version) if response else None

    def delete(self, key: str, if_version: str | None = None) -> bool:
        request = key_pb2.DeleteRequest(key=key, if_version=if_version, **self._place)
        return bool(self._call(f"Delete {key}",
                               lambda stub, timeout, _: stub.Delete(request, timeout)))

    def watch(self, key: str) -> Any:
        """Returns the stream, which the caller must cancel."""
        return self._stubs[self._node].Watch(key_pb2.WatchRequest(key=key, **self._place))


def _cluster_of(entries: dict[str, key_pb2.KeyEntry]) -> dcs.Cluster:
    def parsed(name: str, parse: Callable[[str, str], Any], absent: Any = None) -> Any:
        return parse(entries[name].version, entries[name].value) if name in entries else absent

    members = {}
    for path, entry in entries.items():
        folder, _, name = path.partition("/")
        if folder == "members":
            members[name] = dcs.Member.from_node(entry.version, name, entry.ttl.seconds,
                                                 entry.value)

    def leader(version: str, name: str) -> dcs.Leader:
        # The leader's member key may have expired first.
        member = members.get(name) or dcs.Member(version, name, None, {})
        return dcs.Leader(version, entries["leader"].ttl.seconds, member)

    def failsafe(_: str, value: str) -> Any:
        with suppress(ValueError):
            return json.loads(value)
        return None

    status = entries.get("status") or entries.get("optime/leader")
    return dcs.Cluster(
        initialize=parsed("initialize", lambda _, value: "" if value.startswith(_CLAIM) else value),
        config=parsed("config", dcs.ClusterConfig.from_node),
        leader=parsed("leader", leader),
        status=dcs.Status.from_node(status and status.value),
        members=list(members.values()),
        failover=parsed("failover", dcs.Failover.from_node),
        sync=parsed("sync", dcs.SyncState.from_node, dcs.SyncState.empty()),
        history=parsed("history", dcs.TimelineHistory.from_node),
        failsafe=parsed("failsafe", failsafe))


class Quorum(dcs.AbstractDCS):  # type: ignore[misc]
    """Reading the cluster, and acquiring or renewing the leader key, raise QuorumError in an
    outage. All other methods return False, as Patroni expects."""

    def __init__(self, config: dict[str, Any], mpp: AbstractMPP) -> None:
        super().__init__(config, mpp)
        self._keys = Keys(config)
        self._ttl = int(config.get("ttl", 30))

    @property
    def ttl(self) -> int:
        return self._ttl

    def set_ttl(self, ttl: int) -> None:
        self._ttl = int(ttl)

    def set_retry_timeout(self, retry_timeout: int) -> None:
        self._keys.retry_timeout = retry_timeout

    def _load_cluster(self, path: str, loader: Callable[[str], Any]) -> Any:
        return loader(path)

    def _postgresql_cluster_loader(self, path: str) -> dcs.Cluster:
        return _cluster_of(self._keys.under(path))

    def _mpp_cluster_loader(self, path: str) -> dict[int, dcs.Cluster]:
        groups: dict[int, dict[str, key_pb2.KeyEntry]] = {}
        for key, entry in self._keys.under(path).items():
            group, _, name = key.partition("/")
            if self.mpp.group_re.match(group):
                groups.setdefault(int(group), {})[name] = entry
        return {group: _cluster_of(entries) for group, entries in groups.items()}

    def attempt_to_acquire_leader(self) -> bool:
        return bool(self._keys.put(self.leader_path, self._name, self._ttl, if_absent=True))

    def _update_leader(self, leader: dcs.Leader) -> bool:
        return bool(self._keys.put(self.leader_path, self._name, self._ttl, if_value=self._name))

    def take_leader(self) -> bool:
        return bool(self._put(self.leader_path, self._name, self._ttl))

    def _delete_leader(self, leader: dcs.Leader) -> bool:
        # With `if_value`, a delayed attempt could delete the key of this member's next term.
        # `leader.version` will not do either, because each renewal changes the version.
        with suppress(QuorumError):
            while (entry := self._keys.get(self.leader_path)) and entry.value == self._name:
                if self._keys.delete(self.leader_path, entry.version):
                    return True
        return False

    def watch(self, leader_version: str | None, timeout: float) -> bool:
        """Sleeps until the timeout, a wakeup, or the end of the leader's term. A failed stream only
        delays a failover until the next cycle, so it is not retried."""
        cluster, stream = self.cluster, None
        if leader_version and cluster and cluster.leader:
            stream = self._keys.watch(self.leader_path)
            threading.Thread(target=self._wake_after_term, args=(stream, cluster.leader.name),
                             daemon=True).start()
        woken = bool(self.event.wait(timeout))
        if stream:
            stream.cancel()
        if woken:
            self.event.clear()
        return woken

    def _wake_after_term(self, stream: Iterable[key_pb2.WatchResponse], leader: str) -> None:
        holder, synced = None, False
        with suppress(grpc.RpcError):
            for message in stream:
                if message.reset:
                    holder, synced = None, False
                for entry in message.entries:
                    holder = None if entry.deleted else entry.value
                synced = synced or message.synced
                if synced and holder != leader:
                    self.wakeup()
                    return

    def initialize(self, create_new: bool = True, sysid: str = "") -> bool:
        value = sysid or _CLAIM + self._name
        if create_new:
            return bool(self._put(self.initialize_path, value, if_absent=True))
        with suppress(QuorumError):
            if entry := self._keys.get(self.initialize_path):
                return bool(self._put(self.initialize_path, value, if_version=entry.version))
        return False

    def cancel_initialization(self) -> bool:
        return self._delete(self.initialize_path)

    def delete_cluster(self) -> bool:
        with suppress(QuorumError):
            entries = self._keys.under(self.client_path(""))
            return all(self._keys.delete(entry.key) for entry in entries.values())
        return False

    def touch_member(self, data: dict[str, Any]) -> bool:
        # Equal data must give equal text, so that the write is a renewal, which watchers skip.
        return bool(self._put(self.member_path, json.dumps(data, sort_keys=True), self._ttl))

    def set_config_value(self, value: str, version: str | None = None) -> bool:
        return bool(self._put(self.config_path, value, if_version=version))

    def set_failover_value(self, value: str, version: str | None = None) -> bool:
        return bool(self._put(self.failover_path, value, if_version=version))

    def set_sync_state_value(self, value: str, version: str | None = None) -> str | bool:
        return self._put(self.sync_path, value, if_version=version) or False

    def delete_sync_state(self, version: str | None = None) -> bool:
        return self._delete(self.sync_path, version)

    def set_history_value(self, value: str) -> bool:
        return bool(self._put(self.history_path, value))

    def _write_status(self, value: str) -> bool:
        return bool(self._put(self.status_path, value))

    def _write_leader_optime(self, last_lsn: str) -> bool:
        return bool(self._put(self.leader_optime_path, last_lsn))

    def _write_failsafe(self, value: str) -> bool:
        return bool(self._put(self.failsafe_path, value))

    def _put(self, key: str, value: str, ttl: int | None = None, **condition: Any) -> str | None:
        with suppress(QuorumError):
            return self._keys.put(key, value, ttl, **condition)
        return None

    def _delete(self, key: str, version: str | None = None) -> bool:
        with suppress(QuorumError):
            return self._keys.delete(key, version)
        return False
