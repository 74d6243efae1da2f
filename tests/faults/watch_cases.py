"""Watchers on bare stubs, which follow the three rules of key.proto.

One writer knows each state of each partition. Each of its Txns also sets the partition's *mark* to
a new serial number. A watcher's map therefore names the states that it must equal.
"""

import itertools
import random
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc
from group import Group
from key_stubs import OUTAGES, SMALL_SEGMENTS, KeyStubs, entry_of, info_of
from network import DEFAULT_NODES
from scene import Scene, case

PARTITIONS = range(2)
# In each partition, the keys below "a/" fit one page, and all keys do not.
NAMES = [f"a/{number}" for number in range(100)] + [f"b/{number}" for number in range(1100)]
TXN_WRITES_MAX = 120


def _mark(partition: int) -> str:
    return f"a/mark@{partition}"


class _Writer:
    def __init__(self, group: Group, stubs: KeyStubs) -> None:
        self._group, self._stubs = group, stubs
        # The keys of a partition after each Txn, by serial number. A state is here before its Txn.
        self.states: dict[int, dict[str, str]] = {0: {}}
        # The serial number of each partition's last acknowledged Txn.
        self.acked = dict.fromkeys(PARTITIONS, 0)
        self._serials = itertools.count(1)
        self._random = random.Random(1)

    def fill(self) -> None:
        for partition in PARTITIONS:
            for start in range(0, len(NAMES), TXN_WRITES_MAX):
                self._txn(partition, NAMES[start:start + TXN_WRITES_MAX], [])

    def change(self, rounds: int = 1) -> None:
        for partition in list(PARTITIONS) * rounds:
            names = self._random.sample(NAMES[:100], 4) + self._random.sample(NAMES[100:], 12)
            self._random.shuffle(names)
            self._txn(partition, names[:-2], names[-2:])

    def _txn(self, partition: int, puts: Sequence[str], deletes: Sequence[str]) -> None:
        serial, before, mark = next(self._serials), self.acked[partition], _mark(partition)
        written = {f"{name}@{partition}": str(serial) for name in puts} | {mark: str(serial)}
        deleted = [f"{name}@{partition}" for name in deletes]
        self.states[serial] = {key: value for key, value in (self.states[before] | written).items()
                               if key not in deleted}
        # With this condition at most one attempt commits, however late it arrives.
        condition = {"if_value": str(before)} if before else {"if_absent": True}

        def commits() -> bool:
            try:
                self._stubs.call(
                    self._random.choice(self._group.cluster.healthy()), "Txn", 2,
                    partition=partition, conditions=[{"key": mark, **condition}],
                    puts=[{"key": key, "value": value} for key, value in written.items()],
                    deletes=[{"key": key} for key in deleted])
            except grpc.RpcError as error:
                if error.code() in OUTAGES:
                    return False
                if (info_of(error).reason, entry_of(error).value) != ("CONDITION_FAILED",
                                                                      str(serial)):
                    raise
            return True

        self._group.wait(f"Txn {serial} commits", commits)
        self.acked[partition] = serial


class _Watcher:
    """Checks its map after each message, while it may trust the map."""

    def __init__(self, stubs: KeyStubs, writer: _Writer, node: int, hop: float = 0,
                 **keys: Any) -> None:
        """`hop` is the chance of moving to the next node after a message."""
        self.title = f"the watcher of {keys} from node {node}"
        # The serial numbers of the last map that it has trusted.
        self.serials: dict[int, int] = {}
        self.resets = self.resumptions = 0
        # The map of a client that ignores `reset`.
        self.careless: dict[str, str] = {}
        self.map: dict[str, str] = {}
        self._stubs, self._writer, self._node, self._hop = stubs, writer, node, hop
        self._keys, self._token = keys, ""
        self._partitions = [keys["partition"]] if "partition" in keys else list(PARTITIONS)
        self._random = random.Random(node)

    def is_current(self) -> bool:
        return self.serials == {one: self._writer.acked[one] for one in self._partitions}

    def run(self, stop: threading.Event) -> None:
        while not stop.is_set():
            try:
                self._follow(stop)
            except grpc.RpcError as error:
                # A restore deletes the topic first.
                if error.code() not in (*OUTAGES, grpc.StatusCode.NOT_FOUND):
                    raise
                time.sleep(0.1)
            self._node = self._node % len(self._stubs.cluster.addresses) + 1

    def _follow(self, stop: threading.Event) -> None:
        acked, trusted, resumed = dict(self._writer.acked), False, True
        stream = self._stubs.call(self._node, "Watch", None, **self._keys, resume_token=self._token,
                                  progress_interval={"nanos": 500_000_000})
        try:
            for message in stream:
                if message.reset:
                    self.map, self.serials, trusted, resumed = {}, {}, False, False
                    self.resets += 1
                for entry, rows in itertools.product(message.entries, (self.map, self.careless)):
                    if entry.deleted:
                        rows.pop(entry.key, None)
                    else:
                        rows[entry.key] = entry.value
                assert message.resume_token, f"{self.title} has got no token"
                assert not (trusted and message.synced), f"{self.title} is synced twice"
                self._token, trusted = message.resume_token, trusted or message.synced
                if trusted:
                    self._check(acked if message.synced else {})
                self.resumptions += resumed and message.synced
                if stop.is_set() or self._random.random() < self._hop:
                    return
        finally:
            stream.cancel()

    def _check(self, acked: dict[int, int]) -> None:
        """`acked` has the serial numbers that the map must have reached."""
        serials = {one: int(self.map.get(_mark(one), 0)) for one in self._partitions}
        wanted = {key: value for serial in serials.values()
                  for key, value in self._writer.states[serial].items()
                  if key.startswith(self._keys.get("prefix", ""))
                  and key == self._keys.get("key", key)}
        assert self.map == wanted, (f"wrong map: {self.title} at {serials} differs in "
                                    f"{sorted(self.map.items() ^ wanted.items())[:10]}")
        for partition, serial in serials.items():
            # Only a restore lowers the writer's numbers.
            least = min(acked.get(partition, 0), self._writer.acked[partition])
            assert serial >= least, f"stale map: {self.title} is synced at {serial}, not {least}"
            assert serial >= self.serials.get(partition, 0), f"{self.title} goes back to {serial}"
        self.serials = serials


class _Watching:
    """The watchers run throughout. The sleeper runs only in `wake`, and keeps its token."""

    def __init__(self, group: Group, stubs: KeyStubs, pool: ThreadPoolExecutor) -> None:
        self._group, self._pool, self.stop = group, pool, threading.Event()
        self.writer = writer = _Writer(group, stubs)
        self.watchers = [
            _Watcher(stubs, writer, 1),
            _Watcher(stubs, writer, 2, prefix="a/"),
            _Watcher(stubs, writer, 3, key=_mark(1), partition=1),
            # This one also leaves between `reset` and `synced`.
            _Watcher(stubs, writer, 3, hop=0.2),
            *(_Watcher(stubs, writer, node) for node in group.cluster.addresses if node > 3),
        ]
        self.sleeper = _Watcher(stubs, writer, 1)
        self.runs = {one: pool.submit(one.run, self.stop) for one in self.watchers}

    def settle(self) -> None:
        for one, run in self.runs.items():
            self._group.wait(f"{one.title} has the last writes",
                             lambda: (run.done() and run.result()) or one.is_current())

    def wake(self) -> bool:
        """Returns whether the sleeper has been reset."""
        resets, stop = self.sleeper.resets, threading.Event()
        run = self.runs[self.sleeper] = self._pool.submit(self.sleeper.run, stop)
        try:
            self.settle()
        finally:
            stop.set()
        run.result()
        del self.runs[self.sleeper]
        return self.sleeper.resets > resets

    def compact(self) -> None:
        """Writes until no node has a record in its log that exists now."""
        group = self._group
        ends = [group.read(one, latest=True)[-1].progress.high_watermark for one in PARTITIONS]
        assert all(ends)

        def is_gone(node: int, partition: int) -> bool:
            first = group.ask("Log", "Tail", node, topic=group.topic, partition=partition,
                              offset=ends[partition] + 1, until_high_watermark=True)
            return any(message.HasField("reset") for message in first)

        self.writer.change(2)
        for node, partition in itertools.product(group.cluster.addresses, PARTITIONS):
            group.wait(f"node {node} compacts partition {partition}",
                       lambda: self.writer.change(2) or is_gone(node, partition))

    def through_faults(self) -> None:
        """Each node dies once, so each watcher loses its own. Then a leader freezes."""
        cluster = self._group.cluster
        faults = [(cluster.kill, lambda _: cluster.start(), node) for node in cluster.addresses]
        for begin, end, node in [*faults, (cluster.freeze, cluster.thaw, None)]:
            self.through_fault(begin, end, node or self._group.leader(0))

    def through_fault(self, begin: Callable[[int], Any], end: Callable[[int], Any],
                      *nodes: int) -> None:
        acked, writes = dict(self.writer.acked), self._pool.submit(self.writer.change, 15)
        while self.writer.acked == acked and not writes.done():
            time.sleep(0.002)
        for node in nodes:
            begin(node)
        writes.result()
        self.writer.change(3)
        for node in nodes:
            end(node)
        self.settle()

    def through_restore(self) -> None:
        cluster, topic = self._group.cluster, self._group.topic
        saved = dict(self.writer.acked)
        cluster.ctl(f"backup {topic} --to={cluster.folder}/backup")
        self.writer.change(10)
        self.wake()
        self.writer.acked = saved
        cluster.ctl(f"restore {topic} --from={cluster.folder}/backup --replace")
        self.settle()
        # The new log reuses offsets, and grows past that of the sleeper's token.
        self.writer.change(20)
        assert self.wake(), "a token has survived a restore"


@case(languages=(), together=True)
def watchers_mirror_keys(scene: Scene) -> None:
    cluster = scene.cluster(timeouts=DEFAULT_NODES)
    group = scene.group(len(PARTITIONS), SMALL_SEGMENTS, cluster, topic="watched")
    # The stubs close first, which ends each watcher that waits.
    with ThreadPoolExecutor() as pool, KeyStubs(cluster, group.topic) as stubs:
        watching = _Watching(group, stubs, pool)
        sleeper = watching.sleeper
        try:
            watching.writer.fill()
            scene.assertTrue(watching.wake())
            watching.compact()
            scene.assertTrue(watching.wake(), "a token has survived a compaction")
            scene.assertNotEqual(sleeper.careless, sleeper.map, "the reset has hidden no deletion")
            watching.through_faults()
            watching.wake()
            watching.through_restore()
        finally:
            watching.stop.set()
        for run in watching.runs.values():
            run.result()
    scene.assertTrue(any(one.resumptions for one in watching.watchers), "no token has resumed")


@case(languages=(), together=True)
def watchers_on_five_nodes(scene: Scene) -> None:
    """Node 1 has no replica, and nodes 2 and 5 have one of the two. So watches are relayed."""
    cluster = scene.cluster(5, relayed=True, timeouts=DEFAULT_NODES)
    group = scene.group(len(PARTITIONS), SMALL_SEGMENTS, cluster, topic="watched")
    group.place(0, 2, 3, 4)
    group.place(1, 5, 3, 4)
    with ThreadPoolExecutor(8) as pool, KeyStubs(cluster, group.topic) as stubs:
        watching = _Watching(group, stubs, pool)
        try:
            watching.writer.fill()
            for begin, end in ((cluster.cut_node, lambda _: cluster.heal()),
                               (cluster.freeze, cluster.thaw),
                               (cluster.kill, lambda _: cluster.start())):
                watching.through_fault(begin, end, 2, 5)
                watching.through_fault(begin, end, group.leader(0), 1)
                watching.wake()
        finally:
            watching.stop.set()
        for run in watching.runs.values():
            run.result()
