"""A sharded control plane: an API on KeyService, owners that compare and set, and an audit group.

Each tenant has the object `TENANT/db`, with the value `SPEC STATUS WRITER`. The API adds 1 to the
spec, and an owner copies the spec into the status. `WRITER` is `api`, or the owner's fencing token.
"""

import contextlib
import itertools
import os
import random
import threading
from collections import Counter, defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc
from consumers import COMPACT, Consumers
from drivers import Driver
from group import Entry, Group
from key_stubs import OUTAGES, KeyStubs, info_of
from local_cluster import WAIT_SECONDS
from scene import Scene, case

PARTITIONS = int(os.environ.get("QUORUM_PLANE_PARTITIONS", "5"))
TENANTS = int(os.environ.get("QUORUM_PLANE_TENANTS", "15"))
TIMEOUT = {"lead.timeout.ms": "10000"}
KEYS = COMPACT | TIMEOUT | {"key.partitioner": "prefix", "history.ms": "86400000"}
# Shorter than a failover, so that each fault leaves writes in doubt.
ATTEMPT_SECONDS = 2
API_THREADS = 2


class _Api:
    """Writes on bare stubs, and never repeats a call."""

    def __init__(self, keys: Group, stubs: KeyStubs) -> None:
        self._keys, self._stubs = keys, stubs
        # Both by partition.
        self.tenants: dict[int, list[str]] = defaultdict(list)
        self.acked: dict[int, list[Entry]] = {one: [] for one in range(PARTITIONS)}
        for number in itertools.count():
            if number >= TENANTS and len(self.tenants) == PARTITIONS:
                break
            entry = self.persist("Put", key=f"t{number}/db", value="0 0 api").entry
            self.tenants[entry.partition].append(f"t{number}")

    def persist(self, method: str, node: int | None = None, **fields: Any) -> Any:
        return self._keys.wait(f"{method} succeeds", lambda: self._attempt(method, node, **fields))

    def _attempt(self, method: str, node: int | None = None, **fields: Any) -> Any:
        node = node or random.choice(self._keys.cluster.healthy())
        try:
            return self._stubs.call(node, method, ATTEMPT_SECONDS, **fields)
        except grpc.RpcError as error:
            if error.code() not in OUTAGES and info_of(error).reason != "CONDITION_FAILED":
                raise
            return None

    def update(self, tenant: str) -> Entry | None:
        """One Txn changes the spec, and sets or deletes a second key of the tenant."""
        key, note = f"{tenant}/db", {"key": f"{tenant}/note"}
        if (answer := self._attempt("Get", key=key)) is None:
            return None
        spec, status, _ = answer.entry.value.split()
        value = f"{int(spec) + 1} {status} api"
        condition = random.choice([{"if_version": answer.entry.version},
                                   {"if_value": answer.entry.value}])
        deletes = [note] * (int(spec) % 2)
        puts = [{"key": key, "value": value}] + [note | {"value": spec}] * (not deletes)
        answer = self._attempt("Txn", conditions=[{"key": key, **condition}], puts=puts,
                               deletes=deletes)
        if answer is None:
            return None
        written = Entry(answer.entries[0].offset, key.encode(), value.encode())
        self.acked[answer.entries[0].partition].append(written)
        return written

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        stop = threading.Event()

        def run() -> None:
            for partition in itertools.cycle(random.sample(range(PARTITIONS), PARTITIONS)):
                if stop.wait(0.05):
                    return
                # The later writes of a burst arrive while the owner works on the first.
                tenant = random.choice(self.tenants[partition])
                for _ in range(4):
                    if self.update(tenant) is None:
                        break

        with ThreadPoolExecutor(API_THREADS) as pool:
            runs = [pool.submit(run) for _ in range(API_THREADS)]
            try:
                yield
            finally:
                stop.set()
                for one in runs:
                    one.result()

    def progress(self) -> None:
        """Waits until each partition has a new write of the API, and then one of an owner."""
        before = {partition: len(acked) for partition, acked in self.acked.items()}
        for partition, count in before.items():
            written = self._keys.wait("the API writes", lambda: self.acked[partition][count:])[0]
            self._keys.wait(f"an owner reconciles partition {partition}", lambda: any(
                one.offset > written.offset and one.key.endswith(b"/db")
                and not one.value.endswith(b"api") for one in self._keys.log(partition)))


def _check_log(keys: Group, api: _Api, partition: int) -> None:
    log = keys.log(partition)
    missing = set(api.acked[partition]) - set(log)
    assert not missing, f"wrong log: partition {partition} lacks {missing}"
    tokens = [grant.token for grant in keys.grants(partition)]
    assert len(tokens) == len(set(tokens)), f"two members have got one token: {tokens}"
    objects: dict[str, tuple[int, int]] = {}
    visits: Counter[bytes] = Counter()
    for entry in log:
        tenant, name, *suffix = entry.key.decode().split("/")
        where = f"wrong log: partition {partition} has {entry} after {objects.get(tenant)}"
        # The audit group keeps only the order within a partition.
        assert tenant in api.tenants[partition], f"{where}, of another partition's tenant"
        if name == "note":
            continue
        if suffix:
            writer = suffix[0]
            visits[entry.key] += 1
            assert int(entry.value) == visits[entry.key], f"{where}, which miscounts"
        else:
            *numbers, writer = entry.value.decode().split()
            spec, status = objects.get(tenant, (0, 0))
            allowed = [(spec + 1, status)] if writer == "api" else [(spec, spec)]
            objects[tenant] = (int(numbers[0]), int(numbers[1]))
            assert objects[tenant] in allowed or objects[tenant] == (spec, status) == (0, 0), (
                f"{where}, which erases a write")
        if writer != "api":
            newest = max((token for token in tokens if token < entry.offset), default=None)
            assert int(writer) == newest, f"{where}, from a replaced owner"


def _is_reconciled(keys: Group, partition: int) -> bool:
    rows = {one.key: one.value.split() for one in keys.log(partition) if one.key.endswith(b"/db")}
    return all(spec == status for spec, status, _ in rows.values())


def _read_beside_lost_majority(scene: Scene, keys: Group, api: _Api, stubs: KeyStubs) -> None:
    """Partition 0 must have its voters on the nodes 3 to 5, and partition 1 on 1 to 3."""
    for node in 4, 5:
        keys.cluster.kill(node)
    tenant = api.tenants[1][0]
    for node in keys.cluster.healthy():
        with scene.assertRaises(grpc.RpcError):
            stubs.call(node, "List", 0.5, prefix=f"{api.tenants[0][0]}/")
        written = keys.wait("the API writes", lambda: api.update(tenant))
        listed = api.persist("List", node, prefix=f"{tenant}/").entries
        scene.assertEqual([one.key for one in listed], sorted(one.key for one in listed))
        scene.assertEqual(listed[0].key, f"{tenant}/db")
        scene.assertGreaterEqual(listed[0].offset, written.offset)
        seen = keys.wait("a watch gets a write", lambda: _watch(keys, api, stubs, node, tenant))
        scene.assertEqual(seen, [one.offset for one in keys.log(1) if (
            one.key.startswith(f"{tenant}/".encode()) and seen[0] <= one.offset <= seen[-1])])
    keys.cluster.start()


def _watch(keys: Group, api: _Api, stubs: KeyStubs, node: int, tenant: str) -> list[int] | None:
    """Returns the offsets of the changes up to a new write, or None if the node may be stale."""
    stream = stubs.call(node, "Watch", WAIT_SECONDS, prefix=f"{tenant}/")
    try:
        next(one for one in stream if one.synced)
        written = keys.wait("the API writes", lambda: api.update(tenant))
        seen: list[int] = []
        while written.offset not in seen:
            seen += [entry.offset for entry in next(stream).entries]
        return seen
    except grpc.RpcError as error:
        if error.code() != grpc.StatusCode.UNAVAILABLE:
            raise
        return None
    finally:
        stream.cancel()


def _join_owner(keys: Group, name: str) -> Driver:
    owner = keys.join(name, "reconcile", "restart")
    owner.tell("count")
    return owner


@case(together=True)
def control_plane(scene: Scene) -> None:
    cluster = scene.cluster(5)
    audit = Consumers(scene, PARTITIONS, cluster, TIMEOUT, input_config=KEYS)
    keys = audit.input
    owners = [_join_owner(keys, language) for language in scene.programs]
    auditors = [audit.join(language) for language in scene.programs]
    with KeyStubs(cluster, keys.topic) as stubs, (api := _Api(keys, stubs)).running():
        keys.shared_by(*owners)
        audit.owned_by(*auditors)
        for owner in owners:
            keys.wait(f"{owner.title} meets a write of the API", lambda: owner.said("conflict"))
        # Each owner goes through an election.
        for begin, end in (cluster.kill, lambda _: cluster.start()), (cluster.freeze, cluster.thaw):
            begin(node := keys.leader(0))
            api.progress()
            end(node)
        for owner in owners:
            partition = min(keys.wait("it owns a partition", owner.owned))
            follower = min(set(keys.replicas(partition)) - {keys.leader(partition)})
            cluster.ctl(f"elect {keys.topic}:{partition} --to={follower}")

        # Each owner is replaced, and wakes with work that it has begun.
        for member in *owners, auditors[0]:
            member.freeze()
        heir = _join_owner(keys, "heir")
        keys.shared_by(heir)
        api.progress()
        for member in *owners, auditors[0]:
            member.thaw()
        keys.shared_by(heir, *owners)
        heir.kill()
        auditors[-1].kill()
        audit.join("heir")
        keys.place(0, 3, 4, 5)
        keys.place(1, 1, 2, 3)
        api.progress()
        _read_beside_lost_majority(scene, keys, api, stubs)
        api.progress()

    for partition in range(PARTITIONS):
        keys.wait(f"partition {partition} is reconciled", lambda: _is_reconciled(keys, partition))
    for owner in owners:
        owner.leave()
    for partition in range(PARTITIONS):
        _check_log(keys, api, partition)
    audit.check()
    for owner in heir, *owners:
        spurious = [key for (key,) in owner.said("conflict") if not key.endswith("/db")]
        scene.assertEqual(spurious, [], f"{owner.title} has a conflict on its own keys")
