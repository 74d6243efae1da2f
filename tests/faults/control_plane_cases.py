"""A sharded control plane: an API on KeyService, owners that compare and set, and an audit group.

Each tenant has the object `TENANT/db` and its child `TENANT/vm`, both with the value
`SPEC STATUS WRITER`. The API adds 1 to the object's spec. In one Txn, an owner copies that spec
into the object's status and the child's spec. The tenant's agent adds 1 to the child's status.
`WRITER` is `api`, `agent`, or the owner's fencing token.
"""

import contextlib
import itertools
import os
import random
import threading
from collections import Counter, defaultdict
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import grpc
from consumers import COMPACT, Consumers
from drivers import Driver
from group import Entry, Group
from key_stubs import KeyStubs
from local_cluster import WAIT_SECONDS
from plane_tenants import TABLE_BYTES, TENANT_BYTES, Agents, Caller, Greedy
from scene import Scene, case
from secure_cluster import ANONYMOUS

PARTITIONS = int(os.environ.get("QUORUM_PLANE_PARTITIONS", "5"))
TENANTS = int(os.environ.get("QUORUM_PLANE_TENANTS", "15"))
TIMEOUT = {"lead.timeout.ms": "10000"}
KEYS = COMPACT | TIMEOUT | {"key.partitioner": "prefix", "history.ms": "86400000",
                            "tenant.bytes": str(TENANT_BYTES)}
GREEDY = "greedy"
API_THREADS = 2


class _Api(Caller):
    """Writes on bare stubs, and never repeats a call."""

    def __init__(self, keys: Group, stubs: KeyStubs, anonymous: KeyStubs) -> None:
        super().__init__(keys, stubs)
        # Both by partition.
        self.tenants: dict[int, list[str]] = defaultdict(list)
        self.acked: dict[int, list[Entry]] = {one: [] for one in range(PARTITIONS)}
        self.greedy_partition = self._create(GREEDY)
        for number in itertools.count():
            if (number >= TENANTS and len(self.tenants) == PARTITIONS
                    and len(self.tenants[self.greedy_partition]) >= 2):
                break
            self.tenants[self._create(f"t{number}")].append(f"t{number}")
        self.agents = Agents(keys, anonymous, itertools.chain([GREEDY], *self.tenants.values()))
        self.greedy = Greedy(GREEDY, self.agents.of(GREEDY))
        self._last_updated = self.tenants[0][0]

    def _create(self, tenant: str) -> int:
        puts = [{"key": f"{tenant}/{name}", "value": "0 0 api"} for name in ("db", "vm")]
        return self.persist("Txn", puts=puts).entries[0].partition

    def update(self, tenant: str) -> Entry | None:
        """One Txn changes the spec, and sets or deletes a second key of the tenant."""
        key, note = f"{tenant}/db", {"key": f"{tenant}/note"}
        if (answer := self.attempt("Get", key=key)) is None:
            return None
        spec, status, _ = answer.entry.value.split()
        value = f"{int(spec) + 1} {status} api"
        condition = random.choice([{"if_version": answer.entry.version},
                                   {"if_value": answer.entry.value}])
        deletes = [note] * (int(spec) % 2)
        puts = [{"key": key, "value": value}] + [note | {"value": spec}] * (not deletes)
        answer = self.attempt("Txn", conditions=[{"key": key, **condition}], puts=puts,
                               deletes=deletes)
        if answer is None:
            return None
        written = Entry(answer.entries[0].offset, key.encode(), value.encode())
        self.acked[answer.entries[0].partition].append(written)
        return written

    def _write_bursts(self, stop: threading.Event) -> None:
        for partition in itertools.cycle(random.sample(range(PARTITIONS), PARTITIONS)):
            if stop.wait(0.05):
                return
            # The later writes of a burst arrive while the owner works on the first.
            tenant = self._last_updated = random.choice(self.tenants[partition])
            for _ in range(4):
                if self.update(tenant) is None:
                    break

    def _report(self, stop: threading.Event) -> None:
        """An agent writes the child on which an owner works."""
        while not stop.wait(0.01):
            self.agents.report(self._last_updated)

    def _grab(self, stop: threading.Event) -> None:
        while not stop.wait(0.5):
            self.greedy.grab()
            self.agents.report(random.choice(self.tenants[self.greedy_partition]))

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        stop = threading.Event()
        jobs = [*[self._write_bursts] * API_THREADS, self._report, self._grab]
        with ThreadPoolExecutor(len(jobs)) as pool:
            runs = [pool.submit(job, stop) for job in jobs]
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
            written = self.keys.wait("the API writes", lambda: self.acked[partition][count:])[0]
            self.keys.wait(f"an owner reconciles partition {partition}", lambda: any(
                one.offset > written.offset and one.key.endswith(b"/db")
                and not one.value.endswith(b"api") for one in self.keys.log(partition)))


def _may_follow(name: str, writer: str, old: tuple[int, int], parent_spec: int) -> tuple[int, int]:
    """The only spec and status that this writer may give to the object or its child."""
    spec, status = old
    if name == "db":
        return (spec + 1, status) if writer == "api" else (spec, spec)
    return (spec, status + 1) if writer == "agent" else (parent_spec, status)


def _check_log(keys: Group, api: _Api, partition: int) -> None:
    log = keys.log(partition)
    missing = {*api.acked[partition], *api.agents.acked[partition]} - set(log)
    assert not missing, f"wrong log: partition {partition} lacks {missing}"
    tokens = [grant.token for grant in keys.grants(partition)]
    assert len(tokens) == len(set(tokens)), f"two members have got one token: {tokens}"
    objects: dict[tuple[str, str], tuple[int, int]] = defaultdict(lambda: (0, 0))
    visits: Counter[bytes] = Counter()
    for entry in log:
        tenant, name, *suffix = entry.key.decode().split("/")
        where = f"wrong log: partition {partition} has {entry} after {objects.get((tenant, name))}"
        # The audit group keeps only the order within a partition.
        assert tenant in [GREEDY, *api.tenants[partition]], f"{where}, of another partition"
        if name in ("note", "junk"):
            continue
        if suffix:
            writer = suffix[0]
            visits[entry.key] += 1
            assert int(entry.value) == visits[entry.key], f"{where}, which miscounts"
        else:
            *numbers, writer = entry.value.decode().split()
            old, new = objects[tenant, name], (int(numbers[0]), int(numbers[1]))
            allowed = _may_follow(name, writer, old, objects[tenant, "db"][0])
            assert new == allowed or new == old == (0, 0), f"{where}, which erases a write"
            objects[tenant, name] = new
        if writer not in ("api", "agent"):
            newest = max((token for token in tokens if token < entry.offset), default=None)
            assert int(writer) == newest, f"{where}, from a replaced owner"


def _is_reconciled(keys: Group, partition: int) -> bool:
    rows = {one.key: one.value.split() for one in keys.log(partition)}
    return all(words[0] == words[1] == rows[key.removesuffix(b"db") + b"vm"][0]
               for key, words in rows.items() if key.endswith(b"/db"))


def _be_greedy(scene: Scene, keys: Group, api: _Api) -> None:
    """One tenant reaches its limit, which must stop neither its neighbours nor its owner."""
    api.greedy.overfill()
    tenant, neighbour = api.tenants[api.greedy_partition][:2]
    for node in keys.cluster.addresses:
        listed = api.stubs.call(node, "List", WAIT_SECONDS, prefix=f"{neighbour}/").entries
        scene.assertIn(f"{neighbour}/db", [one.key for one in listed])
    api.agents.check_isolation(tenant, neighbour, api.greedy_partition)
    api.stubs.call(1, "Put", WAIT_SECONDS, key=f"{GREEDY}/db", value="1 0 api")
    keys.wait("the full tenant is reconciled", lambda: _is_reconciled(keys, api.greedy_partition))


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


def _make_faults(scene: Scene, audit: Consumers, api: _Api, owners: list[Driver],
                 auditors: list[Driver]) -> None:
    keys, cluster = audit.input, audit.input.cluster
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
    _read_beside_lost_majority(scene, keys, api, api.stubs)
    api.progress()


@case(together=True)
def control_plane(scene: Scene) -> None:
    cluster = scene.cluster(5, tls=True, flags=[f"--table-memory={TABLE_BYTES}"])
    audit = Consumers(scene, PARTITIONS, cluster, TIMEOUT, input_config=KEYS)
    keys = audit.input
    owners = [_join_owner(keys, language) for language in scene.programs]
    auditors = [audit.join(language) for language in scene.programs]
    with KeyStubs(cluster, keys.topic) as stubs, KeyStubs(cluster, keys.topic, ANONYMOUS) as bare:
        api = _Api(keys, stubs, bare)
        keys.shared_by(*owners)
        audit.owned_by(*auditors)
        _be_greedy(scene, keys, api)
        with api.running():
            for owner, name in itertools.product(owners, ["/db", "/vm"]):
                keys.wait(f"{owner.title} meets another's write of {name}", lambda: any(
                    key.endswith(name) for (key,) in owner.said("conflict")))
            _make_faults(scene, audit, api, owners, auditors)
        for one in range(PARTITIONS):
            keys.wait(f"partition {one} is reconciled", lambda: _is_reconciled(keys, one))
        scene.assertLessEqual(api.greedy.repent(), 2 * TENANT_BYTES)
    for owner in owners:
        owner.leave()
    for partition in range(PARTITIONS):
        _check_log(keys, api, partition)
    audit.check()
    for driver in keys.drivers:
        spurious = [key for (key,) in driver.said("conflict") if not key.endswith(("/db", "/vm"))]
        scene.assertEqual(spurious, [], f"{driver.title} has a conflict on its own keys")
