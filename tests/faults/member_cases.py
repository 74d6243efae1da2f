"""Cases in which members come, go and fail, or in which the user's code fails."""

import functools
import os
import re
import time

from drivers import Driver
from group import HASTY, PATIENT
from scene import Scene, case


@case()
def join_leave_and_kill(scene: Scene) -> None:
    group = scene.group(6)
    a, b = group.counting("ab")
    before = group.shared_by(a, b)

    c = group.join("c")
    c.tell("count")
    after = group.shared_by(a, b, c)
    scene.assertEqual({p for p in before if before[p] != after[p]}, set(c.owned()))
    group.wait("the coordinator names each owner", lambda: {
        name: (one.address, {held.partition: held.token for held in one.partitions})
        for name, one in group.described().items()
    } == {one.name: (f"at-{one.name}", one.owned()) for one in (a, b, c)})
    group.progress()

    kept = b.owned() | c.owned()
    a.leave()
    scene.assertLessEqual(kept.items(), group.shared_by(b, c).items())
    group.progress()

    kept = c.owned()
    b.kill()
    scene.assertLessEqual(kept.items(), group.shared_by(c).items())
    group.progress()
    c.leave()
    group.check_counts()


@case()
def frozen_and_cut_owner(scene: Scene) -> None:
    """The owner is replaced, its late appends are refused, and it gets a new share."""
    cluster = scene.cluster(1, relayed=True)
    group = scene.group(2, HASTY, cluster)
    a, b = group.counting("ab")
    cut = functools.partial(cluster.cut_driver, a.process.pid)
    for begin, end in [(a.freeze, a.thaw), (cut, cluster.heal)]:
        begin()
        taken = group.shared_by(b)
        group.progress()
        end()
        group.wait("a has new grants", lambda: any(
            token > taken[partition] for partition, token in a.owned().items()))
        group.shared_by(a, b)
        group.progress()
    group.check_counts()


@case()
def replaced_id(scene: Scene) -> None:
    group = scene.group(2)
    (old,) = group.counting("a")
    old.must_run = False
    (new,) = group.counting("a")
    scene.assertEqual(old.exit(), "replaced")
    new.leave()
    group.check_counts()


@case()
def fenced_writer(scene: Scene) -> None:
    # The coordinator checks its grants once per timeout, so the writer itself must report.
    # One replica has no elections, after which a partition could stay reserved for that long.
    group = scene.group(2, {"lead.timeout.ms": "300000"}, replicas=1)
    (a,) = group.counting("a")
    before = a.owned()
    group.fence(1)
    group.wait("a has a new grant", lambda: a.owned().get(1, 0) > before[1], seconds=150)
    group.progress()
    scene.assertEqual(a.owned()[0], before[0])
    group.check_counts()


@case()
def fenced_idle_owner(scene: Scene) -> None:
    group = scene.group(1, HASTY)
    a = group.join("a")
    before = group.shared_by(a)
    group.fence(0)
    group.wait("a has a new grant", lambda: a.owned().get(0, 0) > before[0])
    a.tell("count")
    group.progress()
    group.check_counts()


@case()
def successor_has_the_whole_state(scene: Scene) -> None:
    config = {"cleanup.policy": "compact", "segment.bytes": "65536", "lead.standbys": "1"}
    group = scene.group(1, PATIENT | config)
    group.put(0, {b"row%d" % row: os.urandom(1000) for row in range(500)})

    def is_compacted() -> bool:
        group.put(0, {b"row0": os.urandom(70_000)})
        return any(answer.HasField("reset") for answer in group.read(0, earliest=True))

    group.wait("the log begins with a snapshot", is_compacted)
    owner = group.join("first")
    group.shared_by(owner)
    scene.assertEqual(owner.grants()[0][2:], (500, 0), "wrong table")
    # Each successor reads a part as a standby, and the rest just before its grant.
    for n, end in enumerate((Driver.leave, Driver.kill), 1):
        successor = group.join(f"next{n}")
        group.wait("it is the standby", lambda: any(
            one.standby for name, one in group.described().items() if name == successor.name))
        group.put(0, {b"new%d-%d" % (n, row): os.urandom(1000) for row in range(500)})
        group.put(0, {b"row%d" % n: None, b"n": b"%d 0" % n})
        end(owner)
        group.shared_by(owner := successor)
        scene.assertEqual(owner.grants()[0][2:], (501 + 499 * n, n), "wrong table")


@case()
def missing_topic(scene: Scene) -> None:
    group = scene.group(0)
    scene.assertRegex(group.join("early").exit(), "^error .*UNKNOWN_TOPIC_OR_PARTITION")
    group.create(2)
    a = group.join("a")
    group.shared_by(a)
    a.must_run = False
    group.ask("Admin", "DeleteTopic", name=group.topic)
    scene.assertRegex(a.exit(), "^error .*UNKNOWN_TOPIC_OR_PARTITION")


@case(together=True)
def thousand_shards(scene: Scene) -> None:
    group = scene.group(1000, PATIENT | {"lead.standbys": "1"}, scene.cluster(1))
    a, b, c, d = (group.join(name) for name in "abcd")
    group.shared_by(a, b, c, d)
    d.kill()
    group.shared_by(a, b, c)
    c.leave()
    a.leave()
    group.shared_by(b)
    b.leave()


@case()
def deadline(scene: Scene) -> None:
    """A put passes its deadline and still commits. The function must not repeat that step."""
    cluster = scene.cluster(1)
    group = scene.group(2, PATIENT, cluster)
    (a,) = group.counting("a", "deadline=1000")
    for _ in range(2):
        failed = len(a.said("failed"))
        cluster.freeze(1)
        # A shard may be between two grants, after a deadline that has passed by accident.
        group.wait("a put fails", lambda: len(a.said("failed")) > failed or not a.owned())
        # The function begins its next step meanwhile.
        time.sleep(0.4)
        cluster.thaw(1)
        group.progress()
    group.check_counts()


@case()
def last_word(scene: Scene) -> None:
    """A revoke comes during a put. The function's last step must see that put, and succeed."""
    group = scene.group(6)
    (a,) = group.counting("a", "last-word")
    owned = a.owned()
    a.leave()
    group.check_counts()
    scene.assertCountEqual(a.said("last"), [[str(p), str(t), "ok"] for p, t in owned.items()])


@case()
def hang(scene: Scene) -> None:
    """The functions hang beyond the end of their lease. Their member must make way."""
    cluster = scene.cluster(1)
    group = scene.group(1, HASTY, cluster)
    a = group.join("a", "hang", "leave-stuck")
    group.shared_by(a)
    b = group.join("b")
    for member in (a, b):
        member.tell("count")
    group.wait("b has joined", lambda: "b" in group.described())
    cluster.freeze(1)
    time.sleep(int(HASTY["lead.timeout.ms"]) / 1000)
    cluster.thaw(1)
    group.shared_by(b)
    group.progress()
    scene.assertEqual(len(a.said("own")), 1)
    a.tell("return")
    b.leave()
    group.progress()
    a.leave()
    group.check_counts()


@case()
def poison(scene: Scene) -> None:
    """With the option, a record that fails one function stops no other shard and no member."""
    group = scene.group(4)
    members = group.counting("ab", "restart")
    before = [group.grants(partition) for partition in range(4)]
    group.put(3, {b"poison": b"x"})
    group.wait("the shard starts again", lambda: len(group.grants(3)) >= len(before[3]) + 2)
    group.progress(0, 1, 2)
    group.wait("the failure is logged", lambda: any("poison" in one.errors() for one in members))
    group.put(3, {b"poison": None})
    group.progress()
    scene.assertEqual([group.grants(partition) for partition in range(3)], before[:3])
    group.check_counts()


@case()
def error_ends_the_member(scene: Scene) -> None:
    """That is the default."""
    group = scene.group(2)
    (a,) = group.counting("a")
    a.must_run = False
    group.put(1, {b"poison": b"x"})
    scene.assertRegex(a.exit(), "^error .*poison")


@case(["go", "java", "python"])
def refused_send(scene: Scene) -> None:
    """Nobody awaits the send, so its refusal must end the shard, and be logged. The next grant must
    wait, because it would fail in the same way."""
    for options in [], ["stop-at-failure"]:
        group = scene.group(1)
        a = group.join("a", "oversized", *options)
        a.tell("count")
        group.wait("the refusal is logged", lambda: re.search(
            f"{group.topic}.*(?i:too.large)|(?i:too.large).*{group.topic}", a.errors()))
        # A busy machine can only lower this count.
        before, began = len(a.grants()), time.monotonic()
        time.sleep(5)
        scene.assertLess(len(a.grants()) - before, 3 * (time.monotonic() - began))
        scene.assertEqual(group.counts(0), [], "a record has followed the refused one")
        group.wait("the shard starts again", lambda: a.grants()[1:])
        a.leave()


@case(["go"])
def panic_on_change(scene: Scene) -> None:
    group = scene.group(2)
    (a,) = group.counting("a", "panic")
    a.must_run = False
    group.put(1, {b"panic": b"x"})
    a.wait()
    scene.assertIn("a bug", a.errors() + a.lines[-1])
    group.counting("b")
    group.check_counts()


@case(["python"])
def cancelled_child(scene: Scene) -> None:
    scene.assertRegex(scene.group(1).join("a", "cancelled-child").exit(), "^error .*cancelled")


@case()
def shard_tells_of_changes(scene: Scene) -> None:
    group = scene.group(2)
    group.put(1, {b"job": b"0"})
    a = group.join("a", "changes")
    for job in range(1, 5):
        group.wait("the function sees the job", lambda: ["1", str(job - 1)] in a.said("seen"))
        group.put(1, {b"job": b"%d" % job})
    a.leave()


@case()
def interrupt_in_outage(scene: Scene) -> None:
    cluster = scene.cluster(1)
    group = scene.group(1, HASTY, cluster)
    (a,) = group.counting("a")
    cluster.kill(1)
    group.wait("the lease ends", lambda: not a.owned())
    a.leave()
