"""Reads and writes of KeyService on bare stubs, with Porcupine as the judge.

Each value is written only once, so a key's values and versions name each other. The judge
therefore sees each condition as a compare-and-set on the value.
"""

import itertools
import random
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc
from group import Group
from key_cases import ABSENT, CALLERS, KEYS, PARTITIONS, Call, check_history
from key_stubs import OUTAGES, SMALL_SEGMENTS, KeyStubs, entry_of, info_of
from network import DEFAULT_NODES
from scene import Scene, case

# Shorter than a failover, so that each fault leaves writes in doubt.
ATTEMPT_SECONDS = 1.5
CONDITIONS = ("if_version", "if_value", "if_absent")


def _write_of(key: str, value: str) -> dict[str, str]:
    return {"key": key} if value == ABSENT else {"key": key, "value": value}


def _txn_of(key: str, value: str, condition: dict[str, Any]) -> dict[str, Any]:
    return {"conditions": [{"key": key, **condition}] if condition else [],
            "deletes" if value == ABSENT else "puts": [_write_of(key, value)]}


class _Caller:
    """Never repeats a call."""

    def __init__(self, stubs: KeyStubs, name: str, node: int) -> None:
        self.name = name
        self.calls: list[Call] = []
        # Each value that a node has shown, with its key and version.
        self.versions: set[tuple[str, tuple[str, str]]] = set()
        # The conditional writes, by condition and by whether it has held.
        self.verdicts: Counter[tuple[str, bool]] = Counter()
        self._stubs, self._node = stubs, node
        self._random = random.Random(name)

    def read(self, stop: threading.Event) -> None:
        """Stays with its node, which must not answer from its table while it may be stale."""
        while not stop.wait(0.03):
            self._read(self._random.choice(["Get", "List"]), self._random.choice(KEYS))

    def write(self, stop: threading.Event) -> None:
        for number in itertools.count():
            if stop.wait(0.01):
                return
            if self._random.random() < 0.1:
                self._move()
            key = self._random.choice(KEYS)
            value = ABSENT if self._random.random() < 0.2 else f"{self.name}.{number}"
            if self._random.random() < 0.25:
                self._write(key, value)
            elif (entry := self._read("Get", key, self._random.random() < 0.3)) is None:
                self._move()
            elif not entry.version:
                self._write(key, value, ABSENT, if_absent=True)
            elif self._random.random() < 0.5:
                self._write(key, value, entry.value, if_version=entry.version)
            else:
                self._write(key, value, entry.value, if_value=entry.value)

    def successes(self) -> int:
        return sum(call.outcome == "ok" and call.kind == "cas" for call in self.calls[:])

    def answers(self) -> int:
        return sum(call.outcome == "ok" for call in self.calls[:])

    def _move(self) -> None:
        """Avoids failed nodes, because each write in doubt may double the judge's work."""
        self._node = self._random.choice(self._stubs.cluster.healthy())

    def _call(self, method: str, **fields: Any) -> Any:
        return self._stubs.call(self._node, method, ATTEMPT_SECONDS, **fields)

    def _note(self, began: int, kind: str, key: str, outcome: str, value: str,
              expected: str = "") -> None:
        self.calls.append(Call(kind, key, outcome, value, expected, began, time.monotonic_ns(),
                               f"{self.name} at node {self._node}"))

    def _value_of(self, key: str, entry: Any) -> str:
        if not entry.version:
            return ABSENT
        self.versions.add((entry.value, (key, entry.version)))
        return entry.value

    def _read(self, method: str, key: str, stale_ok: bool = False) -> Any:
        """Returns None after a failure, and an empty entry for an absent key."""
        from quorum.v1 import key_pb2

        began = time.monotonic_ns()
        try:
            if method == "Get":
                entry = self._call("Get", key=key, stale_ok=stale_ok).entry
            else:
                page = self._call("List", prefix=key)
                assert not page.next_page_token, page
                (entry,) = page.entries or [key_pb2.KeyEntry()]
        except grpc.RpcError as error:
            if error.code() not in OUTAGES:
                raise
            return None
        value = self._value_of(key, entry)
        # A stale read promises nothing, but the write that rests on it is judged.
        if not stale_ok:
            self._note(began, "get", key, "ok", value)
        return entry

    def _send(self, key: str, value: str, condition: dict[str, Any]) -> Any:
        if self._random.random() < 0.7:
            write = _write_of(key, value)
            return self._call("Delete" if value == ABSENT else "Put", **write, **condition).entry
        (entry,) = self._call("Txn", **_txn_of(key, value, condition)).entries
        return entry

    def _write(self, key: str, value: str, expected: str = "", **condition: Any) -> None:
        began, kind = time.monotonic_ns(), "cas" if condition else "put"
        try:
            entry = self._send(key, value, condition)
        except grpc.RpcError as error:
            info = info_of(error)
            if condition and info.reason == "CONDITION_FAILED":
                # The refusal must not be spurious, so its entry is judged as a read.
                found = self._value_of(key, entry_of(error))
                assert found != expected, f"{condition} has failed for the value {found}"
                self._note(began, "get", key, "ok", found)
                self.verdicts.update((name, False) for name in condition)
            elif error.code() in OUTAGES:
                refused = info.metadata.get("outcome") == "refused"
                self._note(began, kind, key, "refused" if refused else "unknown", value, expected)
                self._move()
            else:
                raise
            return
        self._note(began, kind, key, "ok", value, expected)
        self.verdicts.update((name, True) for name in condition)
        if value != ABSENT:
            self.versions.add((value, (key, entry.version)))


class _Committer(_Caller):
    """Repeats each write with its stamp, until a node settles it or says that none can."""

    def __init__(self, group: Group, stubs: KeyStubs, name: str) -> None:
        super().__init__(stubs, name, 1)
        self.duplicates = 0
        self._group, self._counters = group, itertools.count()
        self._id = group.ask("Log", "InitProducer").producer_id
        topic_id = group.ask("Admin", "DescribeTopic", name=group.topic).topic.topic_id
        self._topic = {"topic": group.topic, "topic_id": topic_id}

    def _send(self, key: str, value: str, condition: dict[str, Any]) -> Any:
        from quorum.v1 import commit_pb2

        stamp = dict(producer_id=self._id, producer_epoch=next(self._counters), base_sequence=0)
        request = commit_pb2.CommitRequest(
            txn=self._topic | _txn_of(key, value, condition), producer=stamp)
        entries: list[Any] = []

        def commits() -> bool:
            self._move()
            try:
                response = self._stubs.commits[self._node](request, ATTEMPT_SECONDS)
            except grpc.RpcError as error:
                metadata = info_of(error).metadata
                if error.code() not in OUTAGES or metadata.get("final") == "true":
                    assert not entries, f"the retry of the committed {request} has got {error}"
                    assert error.code() not in OUTAGES or {"if_value", "if_absent"} & {*condition}
                    raise
                request.retry |= metadata.get("outcome") != "refused"
                return False
            assert request.retry or not response.duplicate, f"a false duplicate: {request}"
            self.duplicates += response.duplicate
            entries.extend(response.txn.entries)
            # Faults seldom lose the response to a commit, so this caller also drops some.
            request.retry = True
            return self._random.random() < 0.8

        self._group.wait(f"{self.name} commits", commits)
        assert len({entry.version for entry in entries}) == 1, f"stored twice: {entries}"
        return entries[0]


@case(languages=(), together=True)
def linearizable_key_service(scene: Scene) -> None:
    cluster = scene.cluster(relayed=True, timeouts=DEFAULT_NODES)
    config = SMALL_SEGMENTS | {"key.partitioner": "murmur2"}
    group = scene.group(PARTITIONS, config, cluster, topic="keys")
    stubs, stop = KeyStubs(cluster, group.topic), threading.Event()
    writers = [_Caller(stubs, f"w{number}", 1 + number % 3) for number in range(CALLERS)]
    committers = [_Committer(group, stubs, f"c{number}") for number in range(2)]
    writers += committers
    readers = {node: _Caller(stubs, f"r{node}", node) for node in cluster.addresses}
    callers = [*writers, *readers.values()]

    def wait(what: str, condition: Any) -> None:
        group.wait(what, lambda: any(run.done() and run.result() for run in runs) or condition())

    def progress() -> None:
        counts = [(one, one.successes) for one in writers]
        counts += [(readers[node], readers[node].answers) for node in cluster.healthy()]
        for one, count, goal in [(one, count, count() + 10) for one, count in counts]:
            wait(f"{one.name} gets answers", lambda: count() >= goal)

    def verdicts() -> set[tuple[str, bool]]:
        return {verdict for one in writers for verdict in list(one.verdicts)}

    with stubs, ThreadPoolExecutor(len(callers)) as pool:
        runs = [pool.submit(one.write, stop) for one in writers]
        runs += [pool.submit(one.read, stop) for one in readers.values()]
        try:
            wait("each partition is compacted",
                 lambda: all(map(group.log_start, range(PARTITIONS))))
            for partition in range(PARTITIONS):
                for begin, end in ((cluster.kill, lambda _: cluster.start()),
                                   (cluster.freeze, cluster.thaw),
                                   (cluster.cut_node, lambda _: cluster.heal())):
                    begin(node := group.leader(partition))
                    progress()
                    end(node)
                    progress()
            wait("each condition holds and fails", lambda: len(verdicts()) == 2 * len(CONDITIONS))
        finally:
            stop.set()
    for run in runs:
        run.result()
    pairs = {pair for one in callers for pair in one.versions}
    for side in zip(*pairs, strict=True):
        scene.assertEqual([one for one, count in Counter(side).items() if count > 1], [],
                          "values and versions do not name each other")
    calls = sorted((call for one in callers for call in one.calls), key=lambda call: call.began)
    scene.assertIn("unknown", {call.outcome for call in calls})
    scene.assertTrue(all(one.duplicates for one in committers))
    check_history(calls, cluster.folder)
