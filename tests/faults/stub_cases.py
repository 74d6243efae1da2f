"""The four jobs of docs/stubs.md under kills and freezes, beside the libraries."""

import itertools
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor

from consumers import Batch, Consumers
from drivers import Driver
from group import Group
from kv_cases import LEASES, LONG_TTL_MS
from network import DEFAULT_NODES, Cluster
from scene import Scene, case
from stub_programs import Job, programs

KEYS = {"cleanup.policy": "compact", "key.partitioner": "murmur2"}
# A failover fits into this timeout and into half of the long TTL, also on a busy machine.
GROUP = {"lead.timeout.ms": "20000", "lead.grace.ms": "20000"}
LONG_TTL, SHORT_TTL = 45, 15
ENDLESS = 1_000_000


def _through_node_faults(cluster: Cluster, progress: Callable[[], None]) -> None:
    """Each node fails in turn, so the faults meet every leader and every stream. A program moves
    on to the next node, and so meets the next fault too."""
    for node in cluster.addresses:
        cluster.kill(node)
        progress()
        cluster.start()
    for node in cluster.addresses:
        with cluster.frozen(node):
            progress()
        cluster.await_ready(node)


def _expect_refusal(scene: Scene, job: Job, text: str) -> None:
    """An error that is final ends the program."""
    scene.assertNotEqual(job.wait(), 0, job.report())
    scene.assertIn(text, job.errors())


@case(languages=(), together=True)
def stub_append(scene: Scene) -> None:
    cluster = scene.cluster(timeouts=DEFAULT_NODES)
    log = scene.group(3, {}, cluster, topic="appended")
    for name, words in programs("append").items():
        wrong = Job(log, name, words, 2)
        wrong.must_run = False
        wrong.tell("key value")
        _expect_refusal(scene, wrong, "must be 3")
    jobs = [Job(log, name, words, 3) for name, words in programs("append").items()]
    told = dict.fromkeys(jobs, 0)

    def feed() -> list[int]:
        """Each program has work left when a fault comes."""
        counts = [len(job.said("appended")) for job in jobs]
        for job, count in zip(jobs, counts, strict=True):
            while told[job] < count + 20:
                job.tell(f"key{told[job] % 7} {job.name} {told[job]}")
                told[job] += 1
        return counts

    def progress() -> None:
        before = feed()
        log.wait("all append to all partitions", lambda: all(
            now > then + 7 for now, then in zip(feed(), before, strict=True)))

    progress()
    _through_node_faults(cluster, progress)
    for job in jobs:
        job.must_run = False
        job.process.stdin.close()
        scene.assertEqual(job.wait(), 0, job.report())
    stored = {(partition, entry.offset): entry for partition in range(3)
              for entry in log.log(partition)}
    scene.assertEqual(len(stored), sum(told.values()), "a record is lost or doubled")
    for job in jobs:
        values = [stored[int(index), int(at)].value.decode() for index, at in job.said("appended")]
        scene.assertEqual(values, [f"{job.name} {number}" for number in range(told[job])])
    scene.assertEqual(len({(one.key, partition) for (partition, _), one in stored.items()}), 7)


class _Workers(Consumers):
    def batches(self, partition: int) -> list[Batch]:
        """Each record of a job counts as a batch."""
        own = [Batch(job, int(token), [int(offset)], handled=True) for job in self.input.drivers
               for index, offset, token, *_ in job.said("record") if int(index) == partition]
        return sorted(super().batches(partition) + own, key=lambda batch: batch.token)

    def start(self, name: str, words: list[str]) -> Job:
        return Job(self.input, name, words, self.positions.topic, name)

    def tokens(self) -> list[int]:
        return [self.batches(partition)[-1].token for partition in range(self.input.partitions)]

    def check_order(self, victims: Sequence[Driver]) -> None:
        """Each grant has one member, who follows the log. The next grant begins where it has ended.
        It may begin earlier only after a victim of a fault."""
        self.caught_up()
        for partition in range(self.input.partitions):
            log = [entry.offset for entry in self.input.log(partition)]
            end, may_repeat = 0, False
            handled = (batch for batch in self.batches(partition) if batch.handled)
            for token, batches in itertools.groupby(handled, lambda batch: batch.token):
                grant = list(batches)
                (member,) = {batch.member for batch in grant}
                offsets = [offset for batch in grant for offset in batch.offsets]
                start = log.index(offsets[0])
                where = f"{member.title}, in partition {partition} with the token {token}"
                assert offsets == log[start:start + len(offsets)], f"{where}: got {offsets}"
                assert start <= end, f"{where}: has skipped {log[end:start]}"
                assert start == end or may_repeat, f"{where}: has repeated {log[start:end]}"
                may_repeat = member in victims or start + len(offsets) < end
                end = max(end, start + len(offsets))


@case(together=True)
def stub_worker(scene: Scene) -> None:
    cluster = scene.cluster(timeouts=DEFAULT_NODES)
    commands = programs("worker")
    group = _Workers(scene, 2 * len(commands) + len(scene.programs), cluster, GROUP)
    libraries = [group.join(language) for language in scene.programs]
    jobs = [group.start(name, words) for name, words in commands.items()]
    heirs = [group.start(f"{name}-heir", words) for name, words in commands.items()]
    group.owned_by(*libraries, *jobs, *heirs)
    with group.fed():
        group.wait("the shares have settled", lambda: all(
            [batch.member.name for batch in group.batches(partition)[-1:]] == [name]
            for name, share in group.owned_by(*libraries, *jobs, *heirs).items()
            for partition in share))
        tokens = group.tokens()
        _through_node_faults(cluster, group.caught_up)
        group.caught_up()
        scene.assertEqual(group.tokens(), tokens, "the failure of a node has caused a rebalance")
    group.check_order(victims=[])
    with group.fed():
        for job in jobs:
            job.freeze()
        group.owned_by(*libraries, *heirs)
        group.caught_up()
        for job in jobs:
            job.thaw()
        group.owned_by(*libraries, *jobs, *heirs)
        group.caught_up()
        for member in *jobs, *libraries:
            member.kill()
        group.owned_by(*heirs)
    group.check_order(victims=[*jobs, *libraries])


@case(languages=(), together=True)
def stub_worker_with_bad_record(scene: Scene) -> None:
    for name, words in programs("worker").items():
        group = _Workers(scene, 2, prefix=f"bad-{name}")
        job = group.start(name, words)
        before, bad, after = group.append(0, "good", b"\xff", "good")
        advice = group.wait("the worker prints the advice", lambda: job.logged(f"--skip={bad}"))
        group.append(1, "unaffected")
        group.caught_up(1)
        scene.assertEqual(set(group.handled(0)), {before})
        scene.assertEqual(int(group.position(0)["offset"]), bad)
        # The harness adds its options at the end.
        group.input.cluster.ctl(advice[0].split("run: quorumctl ")[1].replace(" -- ", " "))
        group.caught_up()
        scene.assertEqual(set(group.handled(0)), {before, after})
        _expect_refusal(scene, Job(group.input, name, words, "absent", name), "absent")


class _Lock:
    """One program's lock, in a topic of its own."""

    def __init__(self, scene: Scene, cluster: Cluster, name: str, words: list[str]) -> None:
        self.topic: Group = scene.group(1, LEASES, cluster, topic=f"lock-{name}")
        self._words = words

    def start(self, name: str, ttl: int, steps: int = ENDLESS) -> Job:
        job = Job(self.topic, name, self._words, "job", ttl, steps)
        job.must_run = steps == ENDLESS
        return job

    def puts(self) -> int:
        """Counts the acquires and renewals."""
        return sum(entry.key == b"job" and entry.value != b"" for entry in self.topic.log(0))

    def writes(self) -> list[tuple[int, ...]]:
        """The token of each fenced write."""
        return [tuple(map(int, entry.value.split())) for entry in self.topic.log(0)
                if entry.key.startswith(b"job/")]

    def await_write(self, job: Job) -> None:
        (words,) = self.topic.wait(f"{job.name} has the lock", lambda: job.said("held"))
        count = len(self.writes())
        self.topic.wait(f"{job.name} writes",
                        lambda: tuple(map(int, words)) in self.writes()[count:])

    def check(self) -> None:
        """Each write lies within the hold whose token it has."""
        values = {entry.offset: entry.value for entry in self.topic.log(0) if entry.key == b"job"}
        present = b""
        for offset, key, value in self.topic.log(0):
            if key == b"job":
                present = value
            else:
                assert values[int(value.split()[1])] == present, f"a stale write at {offset}"
        writes = self.writes()
        assert writes == sorted(writes), f"a token has fallen: {writes}"


def _for_each_lock(scene: Scene, cluster: Cluster) -> list[_Lock]:
    return [_Lock(scene, cluster, name, words) for name, words in programs("lock").items()]


@case(together=True)
def stub_lock_through_node_faults(scene: Scene) -> None:
    cluster = scene.cluster(timeouts=DEFAULT_NODES)
    holders = {lock: lock.start("holder", LONG_TTL) for lock in _for_each_lock(scene, cluster)}

    def progress() -> None:
        for lock, holder in holders.items():
            lock.await_write(holder)

    progress()
    waiters = {lock: lock.start("waiter", SHORT_TTL, steps=2) for lock in holders}
    libraries = {lock: [lock.topic.start("kv", name) for name in scene.programs]
                 for lock in holders}
    for driver in itertools.chain(*libraries.values()):
        driver.tell(f"lock job {LONG_TTL_MS}\nunlock")
    _through_node_faults(cluster, progress)
    for lock in holders:
        lock.topic.wait("the hold outlasts its TTL", lambda: lock.puts() > 4)
    progress()
    for lock, holder in holders.items():
        scene.assertEqual([one.lines for one in (waiters[lock], *libraries[lock]) if one.lines], [])
        holder.kill()
    for lock, waiter in waiters.items():
        scene.assertEqual(waiter.wait(), 0, waiter.report())
        for driver in libraries[lock]:
            lock.topic.wait(f"{driver.title} has had the lock", lambda: driver.said("done"))
            scene.assertEqual(driver.said("done"), [["ok"]])
        scene.assertEqual(len(set(lock.writes())), 2)
        lock.check()


@case(languages=(), together=True)
def stub_lock_is_lost(scene: Scene) -> None:
    cluster = scene.cluster(1)
    locks = _for_each_lock(scene, cluster)

    def replace_frozen_holder(lock: _Lock) -> Job:
        # The next holder would wait for an hour, unless this one releases the lock.
        scene.assertEqual(lock.start("brief", 3600, steps=1).wait(), 0)
        sleeper = lock.start("sleeper", SHORT_TTL)
        lock.await_write(sleeper)
        heir = lock.start("heir", SHORT_TTL)
        sleeper.freeze()
        lock.await_write(heir)
        sleeper.must_run = False
        sleeper.thaw()
        scene.assertNotEqual(sleeper.wait(), 0)
        lock.await_write(heir)
        lock.check()
        heir.must_run = False
        return heir

    with ThreadPoolExecutor() as pool:
        heirs = list(pool.map(replace_frozen_holder, locks))
    scene.assertEqual([heir.process.poll() for heir in heirs], [None] * len(heirs))
    with cluster.frozen(1):
        time.sleep(SHORT_TTL)
        late = [heir.title for heir in heirs if heir.process.poll() in (None, 0)]
    scene.assertEqual(late, [], "a holder without a node has worked beyond its TTL")
    plain = scene.group(1, KEYS, cluster, topic="no-leases")
    for name, words in programs("lock").items():
        _expect_refusal(scene, Job(plain, name, words, "job", SHORT_TTL, 1), "key.leases")


@case(languages=(), together=True)
def stub_mirror(scene: Scene) -> None:
    cluster = scene.cluster(timeouts=DEFAULT_NODES)
    keys = scene.group(1, KEYS, cluster, topic="mirrored")
    keys.put(0, {b"other": b"unseen", b"web/empty": b"", b"web/\xff": b"\xfe", b"web/0": b"x"})
    jobs = [Job(keys, name, words, "web/") for name, words in programs("mirror").items()]
    numbers, shown = itertools.count(1), []

    def await_map(*rows: str) -> None:
        shown.append(list(rows))
        for job in jobs:
            keys.wait(f"{job.name} shows {rows}", lambda: job.said("map")[-1:] == shown[-1:])

    def progress() -> None:
        number = next(numbers)
        keys.put(0, {b"web/%d" % (number - 1): None, b"web/%d" % number: b"x"})
        await_map(f"web/{number}=x", "web/empty=", "web/\ufffd=\ufffd")

    await_map("web/0=x", "web/empty=", "web/\ufffd=\ufffd")
    _through_node_faults(cluster, progress)
    # The keys of a new topic replace all others, although no deletion says so.
    for job in jobs:
        job.freeze()
    for node in cluster.addresses:
        cluster.kill(node)
    cluster.start()
    keys.ask("Admin", "DeleteTopic", name=keys.topic)
    keys.create(1, KEYS)
    keys.put(0, {b"web/new": b"x"})
    for node in cluster.addresses:
        keys.wait("the node knows the new topic", lambda: b"web/new" in keys.ask(
            "Log", "Read", node, topic=keys.topic, partition=0, earliest=True).SerializeToString())
    for job in jobs:
        job.thaw()
    await_map("web/new=x")
    for job in jobs:
        scene.assertEqual([rows for rows in job.said("map") if rows not in shown], [], job.title)
    absent = scene.group(0, cluster=cluster, topic="absent")
    for name, words in programs("mirror").items():
        _expect_refusal(scene, Job(absent, name, words, "web/"), "there is no topic absent")
