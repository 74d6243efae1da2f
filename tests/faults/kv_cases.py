"""The libraries' KV: counters, registries, mirrors and locks."""

import pathlib
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from drivers import Driver
from group import Group
from network import DEFAULT_NODES
from scene import Scene, case

LEASES = {"cleanup.policy": "compact", "key.partitioner": "murmur2", "key.leases": "true"}
# The manual promises that this TTL outlasts a failover.
TTL_MS = 15_000
SHORT_TTL_MS = 3000
# No lock expires by accident with this one.
LONG_TTL_MS = 60_000
HOLDS = 4


def _ok(driver: Driver, command: str) -> list[str]:
    _, outcome, *words = driver.ask(command).split()
    assert outcome == "ok", f"{driver.title}: {command}: {outcome} {' '.join(words)}"
    return words


def _reply(group: Group, driver: Driver, command: str, kind: str) -> str:
    """Returns the rest of the next line, which must begin with `kind`."""
    before = len(driver.lines)
    driver.tell(command)
    line = group.wait(f"{driver.title} answers {command}", lambda: driver.lines[before:])[0]
    assert line.startswith(f"{kind} "), f"{driver.title}: {command}: {line}"
    return line.removeprefix(f"{kind} ")


def _rows(words: list[str]) -> dict[str, str]:
    return dict(word.split("=", 1) for word in words)


class _Instance:
    """Stays in the registry, and increments the counter that all instances share."""

    def __init__(self, driver: Driver) -> None:
        self.driver, self.increments = driver, 0
        self._renewal = f"lease app/{driver.name} up {TTL_MS}"

    def run(self, stop: threading.Event) -> None:
        while not stop.wait(0.2):
            # The outcome may be unknown, because a renewal waits only briefly for a stamp.
            answer = self.driver.ask(self._renewal)
            assert answer.split()[1] in ("ok", "unknown"), f"{self.driver.title}: {answer}"
            value, version = _ok(self.driver, "get app/count")
            answer = self.driver.ask(f"cas app/count {int(value) + 1} {version}")
            assert answer.split()[1] in ("ok", "conflict"), f"{self.driver.title}: {answer}"
            self.increments += answer == "done ok\n"


def _check_mirror(mirror: Driver) -> None:
    """The counter has never gone back, and no instance has left the registry."""
    maps = list(map(_rows, mirror.said("map")))
    for before, after in zip(maps, maps[1:], strict=False):
        assert before.keys() <= after.keys(), f"{mirror.title}: {after} follows {before}"
        assert int(before["app/count"]) <= int(after["app/count"]), f"{mirror.title} goes back"


def _fail_each_node(group: Group, progress: Callable[[], None]) -> None:
    cluster = group.cluster
    progress()
    for node in cluster.addresses:
        cluster.freeze(node)
        # A holder that stays with this node loses its lock.
        time.sleep(TTL_MS / 1000)
        progress()
        cluster.thaw(node)
        progress()
    for stop in (cluster.kill, cluster.terminate):
        for node in cluster.addresses:
            stop(node)
            progress()
            cluster.start()
            progress()


def _work_through_faults(scene: Scene, one_address: bool) -> None:
    # Behind one address, a client cannot avoid the nodes without a replica.
    cluster = scene.cluster(5 if one_address else 3, tls=True, timeouts=DEFAULT_NODES)
    group = scene.group(1, LEASES, cluster)
    if one_address:
        proxy = scene.haproxy(group.cluster, rule="balance roundrobin\n retries 0")
        group.nodes, group.options = proxy.address, ["direct"]
    writers, mirrors, holders = (
        [group.start("kv", f"{role}-{language}") for language in scene.programs]
        for role in ("instance", "mirror", "holder"))
    instances, stop = list(map(_Instance, writers)), threading.Event()
    _ok(writers[0], "cas app/count 0 -")
    for driver in writers + mirrors + holders:
        scene.assertEqual(_ok(driver, "list app/"), ["app/count=0"])
    for mirror, holder in zip(mirrors, holders, strict=True):
        mirror.tell("watch app/")
        _reply(group, holder, f"lock {holder.name} {TTL_MS}", "locked")

    def await_mirrors(what: str, fits: Callable[[dict[str, str]], bool]) -> None:
        for mirror in mirrors:
            group.wait(f"{mirror.title} shows {what}",
                       lambda: any(fits(_rows(last)) for last in mirror.said("map")[-1:]))

    def progress() -> None:
        for one, run, goal in zip(instances, runs, [one.increments + 3 for one in instances],
                                  strict=True):
            group.wait(f"{one.driver.title} counts",
                       lambda: (run.done() and run.result()) or one.increments >= goal)
        total = sum(one.increments for one in instances)
        await_mirrors(str(total), lambda rows: int(rows["app/count"]) >= total)
        for holder in holders:
            scene.assertEqual(_reply(group, holder, "fenced work x", "fenced"), "ok", holder.title)

    with ThreadPoolExecutor(len(instances)) as pool:
        runs = [pool.submit(one.run, stop) for one in instances]
        try:
            _fail_each_node(group, progress)
            await_mirrors("all instances", lambda rows: len(rows) == 1 + len(instances))
            for mirror in mirrors:
                _check_mirror(mirror)
        finally:
            stop.set()
    for run, writer, holder in zip(runs, writers, holders, strict=True):
        run.result()
        _ok(holder, "unlock")
        scene.assertEqual(_ok(writer, f"get {holder.name}"), ["-", "-"])
        _ok(writer, f"lease app/{writer.name} leaving 1000")
    total = str(sum(one.increments for one in instances))
    scene.assertEqual(_ok(writers[0], "get app/count")[0], total)
    await_mirrors("an empty registry", lambda rows: rows == {"app/count": total})
    for driver in group.drivers:
        driver.leave()


@case(together=True)
def kv_with_all_addresses(scene: Scene) -> None:
    _work_through_faults(scene, one_address=False)


@case(together=True)
def kv_behind_one_address(scene: Scene) -> None:
    _work_through_faults(scene, one_address=True)


@case(together=True)
def kv_shared_lock(scene: Scene) -> None:
    """The libraries and quorumctl take turns. The leader dies during the first hold of each."""
    cluster = scene.cluster(timeouts=DEFAULT_NODES)
    group = scene.group(1, LEASES, cluster)
    drivers = [group.start("kv", language) for language in scene.programs]
    inside, tokens = threading.Lock(), []

    def hold(token: str, turn: int) -> None:
        assert inside.acquire(blocking=False), f"the holders {tokens[-1]} and {token} overlap"
        tokens.append(int(token))
        if turn == 0:
            cluster.kill(group.leader(0))
            cluster.start()
        time.sleep(0.3)
        inside.release()

    def library(driver: Driver) -> None:
        for turn in range(HOLDS):
            hold(_reply(group, driver, f"lock shared {LONG_TTL_MS}", "locked"), turn)
            scene.assertEqual(_reply(group, driver, "held", "held"), "true")
            _ok(driver, "unlock")

    def quorumctl() -> None:
        script = 'echo locked $QUORUM_LOCK_TOKEN; until [ -e "$0" ]; do sleep 0.1; done'
        for turn in range(HOLDS):
            done = pathlib.Path(cluster.folder, f"done{turn}")
            command = Driver(
                [cluster.quorumctl, "lock", group.topic, "shared", f"--ttl={LONG_TTL_MS}ms",
                 f"--bootstrap={group.nodes}", "--", "sh", "-c", script, done], "ctl", "quorumctl")
            group.adopt(command)
            hold(group.wait("quorumctl has the lock", lambda: command.said("locked"))[0][0], turn)
            command.must_run = False
            done.touch()
            scene.assertEqual(command.wait(), 0, command.errors())

    with ThreadPoolExecutor(1 + len(drivers)) as pool:
        for run in [pool.submit(quorumctl), *(pool.submit(library, one) for one in drivers)]:
            run.result()
    scene.assertEqual(tokens, sorted(set(tokens)))


@case()
def kv_paused_holder(scene: Scene) -> None:
    group = scene.group(1, LEASES)
    paused, successor = group.start("kv", "paused"), group.start("kv", "successor")
    _ok(successor, "get work")
    first = _reply(group, paused, f"lock job {SHORT_TTL_MS}", "locked")
    paused.freeze()
    second = _reply(group, successor, f"lock job {LONG_TTL_MS}", "locked")
    scene.assertGreater(int(second), int(first))
    paused.tell("held")
    paused.tell("fenced work late")
    paused.thaw()
    scene.assertEqual(paused.ask("await-loss"), "done lost\n")
    scene.assertNotIn("held true", paused.lines)
    scene.assertEqual(_ok(paused, "get work"), ["-", "-"])
    scene.assertRegex(_ok(paused, "get job")[0], r"^[A-Za-z0-9._-]+successor$")
    _ok(successor, "unlock")
