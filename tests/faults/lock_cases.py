"""The rules of docs/client-contract.md, "KV", "Locks" and "Proxies that retry"."""

import contextlib
import pathlib
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator, Sequence

import released_lockers
import tcp_proxy
from call_proxy import CallProxy, Hook
from drivers import Driver
from group import PATIENT, Group
from key_stubs import KeyStubs
from kv_cases import LEASES, LONG_TTL_MS
from local_cluster import WAIT_SECONDS, wait_until
from scene import Scene, case

LOCK = f"lock job {LONG_TTL_MS}"
ABSENT = "done ok - -\n"
HOLD_SECONDS = 0.2
PRODUCERS_MAX = 10_000
WAITERS = "quorum_lock_waiters"


def _take_turns(group: Group, drivers: Sequence[Driver], each: int,
                is_greedy: bool) -> Iterator[Driver]:
    """Yields the holders, until each driver has had so many turns. Greedy ones go on after that.
    A holder asks again at once."""
    turns, token = dict.fromkeys(drivers, 0), -1

    def holders() -> list[Driver]:
        group.check_running()
        return [one for one in drivers if len(one.said("locked")) > turns[one]]

    for driver in drivers:
        driver.tell(LOCK)
    while min(turns.values()) < each:
        holder = wait_until("a driver has the lock", holders, pause=0.01)[0]
        time.sleep(HOLD_SECONDS)
        assert holders() == [holder], f"{[one.title for one in holders()]} overlap"
        before, token = token, int(holder.said("locked")[-1][0])
        assert token > before, f"{holder.title} has the token {token} after {before}"
        turns[holder] += 1
        yield holder
        asks_again = is_greedy or turns[holder] < each
        holder.tell(f"unlock\n{LOCK}" if asks_again else "unlock")


@contextlib.contextmanager
def _behind(hook: Hook, *groups: Group) -> Iterator[None]:
    with CallProxy(groups[0].cluster.addresses[1], hook) as proxy:
        for group in groups:
            group.nodes, group.options = proxy.address, ["direct"]
        yield


def _await_waiters(group: Group, count: int) -> None:
    group.wait(f"the leader has {count} waiters",
               lambda: group.cluster.metric(group.leader(0), WAITERS) == count)


@case()
def lock_absent_waiters(scene: Scene) -> None:
    """The first waiter is frozen, and the second is dead. Neither keeps the lock from the third."""
    group = scene.group(1, LEASES, scene.cluster(1))
    holder, frozen, dead, last = (group.start("kv", name) for name in "abcd")
    for count, driver in enumerate(group.drivers):
        driver.tell(f"lock job {10 * LONG_TTL_MS}")
        group.wait("the lock is held", lambda: holder.said("locked"))
        _await_waiters(group, count)
    frozen.freeze()
    dead.kill()
    # A call that is still open could acquire. It waits for 2 s at most.
    time.sleep(2)
    _await_waiters(group, 1)
    holder.tell("unlock")
    group.wait("the third waiter has the lock", lambda: last.said("locked"))
    frozen.thaw()
    _await_waiters(group, 1)
    scene.assertEqual(frozen.said("locked"), [])
    last.tell("unlock")
    group.wait("the thawed waiter has the lock", lambda: frozen.said("locked"))


@case()
def lock_far_waiter(scene: Scene) -> None:
    """Two near clients would pass the lock back and forth, before the third could answer."""
    group = scene.group(1, LEASES)
    drivers = [group.start("kv", name) for name in ("near1", "near2")]
    with contextlib.closing(tcp_proxy.FarLink(lambda _: group.cluster.addresses[1], 60)) as link:
        group.nodes, group.options = link.address, ["direct"]
        drivers.append(group.start("kv", "far"))
        for driver in drivers:
            scene.assertEqual(driver.ask("get job"), ABSENT)
        order = []
        for holder in _take_turns(group, drivers, each=4, is_greedy=True):
            order.append(holder.name)
            # That is about 20 rounds, because a busy machine can make a client miss one.
            scene.assertLess(len(order), 200, f"a client starves: {order}")


@case(together=True)
def lock_with_released_clients(scene: Scene) -> None:
    group = scene.group(1, LEASES)
    with tempfile.TemporaryDirectory() as folder:
        commands = released_lockers.build(scene.programs, pathlib.Path(folder))
        for language, words in commands.items():
            group.adopt(Driver([*words, group.nodes, group.topic], language,
                               f"released {language}"))
        for language in scene.programs:
            group.start("kv", language)
        holders = list(_take_turns(group, group.drivers, each=8, is_greedy=False))
        scene.assertCountEqual(holders, 8 * group.drivers)


@case()
def lock_cancelled(scene: Scene) -> None:
    """The caller gives up without the answer that grants it the lock. Only its nonce can release
    that lock, which would otherwise stay for an hour."""
    from quorum.v1.key_pb2 import LockRequest

    group, arrived = scene.group(1, LEASES), threading.Event()

    def delay(method: str, request: bytes, send_copy: Callable[[], None]) -> None:
        if method != "Lock":
            return
        if LockRequest.FromString(request).release:
            # On a busy machine, the release could overtake the copy.
            arrived.wait(WAIT_SECONDS)
        else:
            send_copy()
            arrived.set()
            time.sleep(0.6)

    with _behind(delay, group):
        driver = group.start("kv", "impatient")
        scene.assertEqual(driver.ask("put warm up"), "done ok\n")
        # On a busy machine, the call may end before it has sent anything.
        group.wait("an attempt is sent", lambda: driver.ask("cancel job 300") and arrived.wait(5))
        scene.assertIn(b"job", [entry.key for entry in group.log(0)])
        group.wait("the key is deleted", lambda: driver.ask("get job") == ABSENT)


@case()
def lock_limit_and_loss(scene: Scene) -> None:
    group = scene.group(1, LEASES)
    holder, other = group.start("kv", "holder"), group.start("kv", "other")
    for driver in (holder, other):
        scene.assertEqual(driver.ask("echo key value"), "done ok value\n")
    holder.tell("try job 500")
    group.wait("it has the lock", lambda: holder.said("locked"))
    scene.assertEqual(other.ask("try job 1000"), "done conflict\n")
    # The limit of the wait has passed, and does not end the work.
    holder.tell("fenced work 1")
    scene.assertEqual(group.wait("it writes", lambda: holder.said("fenced")), [["ok"]])
    scene.assertEqual(other.ask("put job -"), "done ok\n")
    scene.assertEqual(holder.ask("fenced work 2\nunlock"), "done lost\n")
    # Python cancels the function instead.
    for words in holder.said("fenced")[1:]:
        scene.assertRegex(" ".join(words), "^failed (cancelled|.*the lock .*is lost)")
    scene.assertRegex(other.ask("get work"), "^done ok 1 ")
    # Here the release is the first to see the loss.
    holder.tell(LOCK)
    group.wait("it has the lock again", lambda: holder.said("locked")[1:])
    scene.assertEqual(other.ask("put job -"), "done ok\n")
    scene.assertEqual(holder.ask("unlock"), "done lost\n")


@case()
def repeated_calls(scene: Scene) -> None:
    """A proxy sends each call twice."""
    configs = LEASES, {"cleanup.policy": "compact"}, {}, PATIENT
    groups = kv, keys, log, lead = [scene.group(1, config) for config in configs]

    with _behind(lambda method, request, send_copy: send_copy(), *groups):
        driver = kv.start("kv", "kv")
        # A call succeeds only if the library has had to repeat it too.
        stored = "^done (ok|unknown .*proxy)"
        scene.assertRegex(driver.ask("put n 1"), stored)
        scene.assertRegex(driver.ask(f"cas n 2 {driver.ask('get n').split()[-1]}"), stored)
        scene.assertRegex(driver.ask(f"lease n 3 {10 * LONG_TTL_MS}"), stored)
        scene.assertEqual([one.value for one in kv.log(0) if one.key == b"n"], [b"1", b"2", b"3"])
        scene.assertEqual(driver.ask(f"{LOCK}\nunlock"), "done ok\n")
        scene.assertEqual(driver.ask("get job"), ABSENT)

        driver = keys.start("keys", "keys")
        for command in ("put n 1", "get n", "cas 2"):
            scene.assertRegex(driver.ask(command), "^done ok")
        scene.assertEqual([one.value for one in keys.log(0) if one.key == b"n"], [b"1", b"2"])

        producer = log.start("produce", "producer")
        producer.tell("count")
        log.wait("it appends", lambda: len(producer.said("acked")) >= 5)
        # A driver that leaves abandons its last append, which may then be refused.
        scene.assertEqual(producer.said("refused"), [])
        producer.leave()
        log.check_producer(producer)

        lead.counting("a")[0].leave()
        lead.check_counts()


@case(together=True)
def repeated_calls_of_quorumctl(scene: Scene) -> None:
    """A proxy sends each call twice. Only a renewal does without a stamp."""
    group = scene.group(1, LEASES)
    ttl = f"--ttl={10 * LONG_TTL_MS}ms"
    methods: list[str] = []

    def repeat(method: str, request: bytes, send_copy: Callable[[], None]) -> None:
        methods.append(method)
        send_copy()

    def put(*words: str) -> None:
        methods.clear()
        done = subprocess.run(
            [group.cluster.quorumctl, "put", group.topic, "n", *words, "--direct",
             f"--bootstrap={group.nodes}"], capture_output=True, text=True, check=False)
        scene.assertTrue(done.returncode == 0 or "proxy" in done.stderr, done.stderr)

    with _behind(repeat, group):
        for words in ["1"], ["2", "--if-value=1"], ["3", ttl]:
            put(*words)
        scene.assertEqual([one.value for one in group.log(0)], [b"1", b"2", b"3"])
        put("3", ttl)
        scene.assertNotIn("InitProducer", methods)


def _fill_producer_table(group: Group, key: str) -> None:
    from quorum.v1.commit_pb2 import CommitRequest

    with KeyStubs(group.cluster, group.topic) as stubs:
        answer = stubs.call(1, "Put", WAIT_SECONDS, key=key, value="")
        txn = {"topic": group.topic, "topic_id": answer.topic_id,
               "puts": [{"key": key, "value": ""}]}
        commit = stubs.commits[group.leader(answer.entry.partition)]
        for _ in range(PRODUCERS_MAX // 100):
            first = group.ask("Admin", "AllocateProducerIds", count=100).first_producer_id
            stamps = ({"producer_id": first + index, "producer_epoch": 0, "base_sequence": 0}
                      for index in range(100))
            for call in [commit.future(CommitRequest(txn=txn, producer=stamp), WAIT_SECONDS)
                         for stamp in stamps]:
                call.result()


@case(together=True)
def retry_with_full_producer_table(scene: Scene) -> None:
    """The first write of a producer id is lost, and the partition has evicted other ids."""
    from quorum.v1.commit_pb2 import CommitRequest

    group, positions = scene.group(2, LEASES), {}
    # These keys hash to the partitions 1 and 0.
    full, other = "d", "a"
    _fill_producer_table(group, full)

    def disturb(method: str, request: bytes, send_copy: Callable[[], None]) -> None:
        if method == "Commit":
            commit = CommitRequest.FromString(request)
            value = commit.txn.puts[0].binary_value
            positions[value] = commit.committed_offset
            if value == b"repeated":
                send_copy()
            elif value.startswith(b"lost") and not commit.retry:
                raise ConnectionError

    with _behind(disturb, group):
        for language in scene.programs:
            driver = group.start("kv", language)
            scene.assertEqual(driver.ask(f"put {full} first"), "done ok\n")
            before = group.log(1)[-1].offset
            scene.assertEqual(driver.ask(f"put {other} lost-elsewhere"), "done ok\n")
            # The client drops its id after this.
            driver.ask(f"put {other} repeated")
            scene.assertEqual(driver.ask(f"put {full} lost"), "done ok\n", language)
            scene.assertEqual([one.value for one in group.log(1)[-2:]], [b"first", b"lost"])
            # The position of another partition could let a forgotten write commit again.
            scene.assertEqual((positions[b"lost-elsewhere"], positions[b"lost"]), (0, before))
