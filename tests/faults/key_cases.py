"""Gets, puts, deletes and compare-and-sets on a few keys, with Porcupine as the judge."""

import itertools
import json
import pathlib
import random
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

from drivers import Driver
from local_cluster import WAIT_SECONDS
from network import DEFAULT_NODES
from scene import Scene, case

# Both partitions get some of them.
KEYS = ("a", "b", "c", "d")
PARTITIONS = 2
CALLERS = 4
ABSENT = "-"


class Call(NamedTuple):
    """judge/main.go describes the fields."""

    kind: str
    key: str
    outcome: str
    value: str
    expected: str
    began: int
    ended: int
    caller: str


class _Caller:
    """Makes random calls through one driver. Each value is written only once."""

    def __init__(self, driver: Driver) -> None:
        self.driver = driver
        self.calls: list[Call] = []

    def run(self, stop: threading.Event) -> None:
        choices = random.Random(self.driver.name)
        for number in itertools.count():
            if stop.wait(0.01):
                return
            key = choices.choice(KEYS)
            value = ABSENT if choices.random() < 0.1 else f"{self.driver.name}.{number}"
            kind = choices.choice(["put", "get", "get", "stale"])
            if kind == "put":
                self._call(f"put {key} {value}", key, value)
            elif (read := self._call(f"{kind} {key}", key)).outcome == "ok":
                self._call(f"cas {value}", key, value, read.value)

    def updates(self) -> int:
        return sum(call.kind == "cas" and call.outcome == "ok" for call in self.calls[:])

    def _call(self, command: str, key: str, value: str = "", expected: str = "") -> Call:
        began = time.monotonic_ns()
        _, outcome, *rest = self.driver.ask(command).split()
        call = Call(command.split()[0], key, outcome, value or " ".join(rest), expected, began,
                    time.monotonic_ns(), self.driver.title)
        # A stale read promises nothing, but the update that rests on it is judged.
        if call.kind != "stale":
            self.calls.append(call)
        return call


def _wrong_keys(judge: pathlib.Path, calls: list[Call]) -> list[str]:
    history = json.dumps([call._asdict() for call in calls])
    return subprocess.check_output([judge], input=history, text=True, timeout=WAIT_SECONDS).split()


def _planted(calls: list[Call]) -> Iterator[tuple[Call, Call]]:
    """Yields calls, each with a version that makes the history wrong."""
    done = [call for call in calls if call.outcome == "ok"]
    updates = [call for call in done if call.kind == "cas" and call.expected != ABSENT]

    def later(kind: str) -> tuple[Call, Call]:
        return next((update, call) for update in updates for call in done
                    if (call.kind, call.key) == (kind, update.key) and call.began > update.ended)

    # A conflict that has committed after all, a lost update, and a stale read.
    seen = {call.value for call in done if call.kind == "get"} - {ABSENT}
    update = next(call for call in updates if call.value in seen)
    yield update, update._replace(outcome="conflict")
    update, second = later("cas")
    yield second, second._replace(expected=update.expected)
    update, get = later("get")
    yield get, get._replace(value=update.expected)


def check_history(calls: list[Call], folder: str) -> None:
    judge = pathlib.Path(folder, "judge")
    subprocess.run(["go", "build", "-buildvcs=false", "-o", judge],
                   cwd=pathlib.Path(__file__).with_name("judge"), check=True)
    if wrong := _wrong_keys(judge, calls):
        with tempfile.NamedTemporaryFile("w", suffix=".json", delete=False) as file:
            json.dump([call._asdict() for call in calls], file, indent=1)
        raise AssertionError(f"wrong history of the keys {wrong}: see {file.name}")
    for right, planted in _planted(calls):
        changed = [planted if call is right else call for call in calls]
        assert _wrong_keys(judge, changed) == [right.key], f"the judge accepts {planted}"


@case(together=True)
def linearizable_keys(scene: Scene) -> None:
    cluster = scene.cluster(relayed=True, timeouts=DEFAULT_NODES)
    group = scene.group(PARTITIONS, {"cleanup.policy": "compact", "segment.bytes": "4096"}, cluster)
    callers = [_Caller(group.start("keys", f"k{number}")) for number in range(CALLERS)]

    def progress() -> None:
        goals = [caller.updates() + 10 for caller in callers]
        for caller, goal, run in zip(callers, goals, runs, strict=True):
            group.wait(f"{caller.driver.title} updates keys",
                       lambda: caller.updates() >= goal or (run.done() and run.result()))

    def compacted() -> bool:
        (topic,) = group.ask("Log", "ListOffsets", topics=[{"topic": group.topic}]).topics
        return [one.earliest_offset > 0 for one in topic.partitions] == [True] * PARTITIONS

    stop = threading.Event()
    with ThreadPoolExecutor(CALLERS) as pool:
        runs = [pool.submit(caller.run, stop) for caller in callers]
        try:
            progress()
            group.wait("each partition is compacted", compacted)
            for begin, end in ((cluster.kill, lambda _: cluster.start()),
                               (cluster.freeze, cluster.thaw),
                               (cluster.cut_node, lambda _: cluster.heal())):
                begin(node := group.leader(0))
                progress()
                end(node)
                progress()
        finally:
            stop.set()
    for caller, run in zip(callers, runs, strict=True):
        run.result()
        caller.driver.leave()
    calls = sorted((call for caller in callers for call in caller.calls), key=lambda c: c.began)
    scene.assertIn("conflict", {call.outcome for call in calls})
    check_history(calls, cluster.folder)


@case(together=True)
def certain_updates(scene: Scene) -> None:
    """The leader dies while a compare-and-set is on its way. The next leader knows its outcome."""
    cluster = scene.cluster()
    group = scene.group(1, {"cleanup.policy": "compact"}, cluster)
    drivers = [group.start("keys", language) for language in scene.programs]
    with ThreadPoolExecutor(len(drivers)) as pool:
        for frozen in (True, False, True):
            for driver in drivers:
                scene.assertEqual(driver.ask(f"put {driver.name} old"), "done ok\n")
                scene.assertEqual(driver.ask(f"get {driver.name}"), "done ok old\n")
            leader = group.leader(0)
            if frozen:
                cluster.freeze(leader)
            answers = pool.map(lambda driver: driver.ask("cas new"), drivers)
            # A frozen leader leaves each attempt in doubt. Otherwise the attempt may commit.
            time.sleep(0.5 if frozen else 0.002)
            cluster.kill(leader)
            cluster.silent.discard(leader)
            for driver, answer in zip(drivers, list(answers), strict=True):
                values = {"done ok\n": "new", "done conflict\n": "old"}
                scene.assertIn(answer, values, driver.title)
                scene.assertEqual(driver.ask(f"get {driver.name}"), f"done ok {values[answer]}\n")
            cluster.start()
