"""The rules of docs/consume.md, for the libraries' Consume."""

import contextlib
import json
import time
from collections.abc import Sequence

import tcp_proxy
from advice_cases import follow_advice, seek
from call_proxy import CallProxy
from consumers import COMPACT, Consumers
from drivers import Driver
from group import HASTY, PATIENT
from scene import Scene, case

BUSY = ("batch=4", "pause=100")


def _join_all(scene: Scene, group: Consumers, *flags: str,
              options: Sequence[str] = BUSY) -> list[Driver]:
    """Four members, of which two use only given nodes. `quorumctl consume`, which gets the flags,
    is the Consume of C++, so it joins if that library does."""
    cluster, members = group.input.cluster, []
    for name, nodes in {"a": (), "b": (), "c": (1, 2), "d": (5, 4)}.items():
        group.input.nodes = cluster.bootstrap(*nodes)
        members.append(group.join(name, *options, *["direct"] * bool(nodes)))
    group.input.nodes = cluster.bootstrap()
    if "cpp" in scene.programs:
        members.append(group.join_with_quorumctl("ctl", *flags))
    group.owned_by(*members)
    return members


def _through_faults(scene: Scene, options: Sequence[str], *flags: str) -> Consumers:
    cluster = scene.cluster(5)
    group = Consumers(scene, 12, cluster, {"lead.timeout.ms": "10000"})
    members = _join_all(scene, group, *flags, options=options)
    with group.fed():
        group.caught_up()
        for member in members:
            member.freeze()
        # The partitions need an owner while all others are frozen.
        members.append(group.join("e", *options))
        group.owned_by(members[-1])
        group.caught_up()
        for member in members:
            member.thaw()
        group.owned_by(*members)
        cluster.kill(group.input.leader(0))
        group.caught_up()
        cluster.start()
        cluster.freeze(coordinator := group.positions.leader(0))
        group.caught_up()
        cluster.thaw(coordinator)
        while members[1:]:
            members.pop(0).kill()
            group.caught_up()
    return group


@case(together=True)
def consume_through_faults(scene: Scene) -> None:
    _through_faults(scene, BUSY).check(limit=4)


@case(together=True)
def consume_through_faults_with_interval(scene: Scene) -> None:
    """A batch takes at least 100 ms, so at most four end within one interval. A fault may repeat
    those, and one more."""
    group = _through_faults(scene, [*BUSY, "interval=350"], "--store-interval=350ms")
    group.check(limit=4, unstored=5)


@case()
def consume_with_interval(scene: Scene) -> None:
    """The interval never ends. So only the first position, a failure, a revoke and a stop store."""
    group, endless = Consumers(scene, 2), "interval=3600000"
    logs = [group.append(partition, *"x" * 20) for partition in range(2)]
    first = group.join("a", endless)
    group.wait("all is handled", lambda: [group.handled(0), group.handled(1)] == logs)
    scene.assertEqual([len(group.stored(0)), len(group.stored(1))], [1, 1])
    second = group.join("b", endless)
    (moved,) = group.owned_by(first, second)["b"]
    scene.assertEqual(int(group.position(moved)["offset"]), logs[moved][-1] + 1)
    first.leave()
    scene.assertEqual(group.check(), 0)

    good = group.append(0, *"x" * 5)
    (bad,) = group.append(0, "poison")
    follow_advice(scene, group, 0, skip=bad)
    good += group.append(0, "x")
    group.wait("the next record is handled", lambda: good[-1] in group.handled(0))
    second.leave()
    scene.assertEqual(group.handled(0), logs[0] + good)
    scene.assertEqual(int(group.position(0)["offset"]), good[-1] + 1)


@case(together=True)
def consume_through_planned_stops(scene: Scene) -> None:
    cluster = scene.cluster(5)
    group = Consumers(scene, 12, cluster)
    with group.fed():
        members = _join_all(scene, group)
        for node in cluster.addresses:
            scene.assertEqual(cluster.terminate(node), 0)
            group.caught_up()
            cluster.start()
        heir = group.join("e", *BUSY)
        group.owned_by(heir, *members)
        for member in members:
            if member.name == "ctl":
                member.must_run = False
                member.process.terminate()
                member.wait()
            else:
                member.leave()
            group.caught_up()
    scene.assertEqual(group.check(limit=4), 0, "a planned stop has repeated a batch")
    scene.assertEqual([one for p in range(12) for one in group.batches(p) if not one.handled], [])


@case(together=True)
def consume_with_acls(scene: Scene) -> None:
    cluster = scene.cluster(5, tls=True)
    group = Consumers(scene, 12, cluster)
    needed = [("READ", group.input), ("READ", group.positions), ("FENCE", group.positions)]
    rights = {"worker": needed, "no-input": needed[1:], "no-fence": needed[:2]}
    group.input.ask("Admin", "AlterAccess", put_grants=[
        {"principal": f"cn:{name}", "role": f"ACCESS_ROLE_{role}", "topic": one.topic}
        for name, roles in rights.items() for role, one in roles])
    group.input.await_grants(sum(map(len, rights.values())))
    for name in ("no-input", "no-fence"):
        cluster.driver_dir = cluster.authority.issue(name)
        for _ in scene.programs:
            scene.assertRegex(group.join(name).exit(), "^error .*ACCESS_DENIED")
    cluster.driver_dir = cluster.authority.issue("worker")
    members = _join_all(scene, group, f"--tls-dir={cluster.driver_dir}")
    with group.fed():
        while members[1:]:
            group.wait("each member handles", lambda: all(one.said("handled") for one in members))
            members.pop().kill()
            group.caught_up()
    group.check(limit=4)


@case()
def consume_batches(scene: Scene) -> None:
    group = Consumers(scene, 2)
    group.append(0, *"x" * 100)
    for _ in range(7):
        group.append_megabyte(1)
    member = group.join("a", "batch=32")
    scene.assertEqual(group.check(limit=32), 0)
    scene.assertEqual(max(len(one.offsets) for one in group.batches(0)), 32)
    # About 1 MiB.
    scene.assertLessEqual(max(len(one.offsets) for one in group.batches(1)), 21)
    # A batch never waits for more.
    (offset,) = group.append(0, "x")
    group.caught_up()
    epoch = group.input.read(0, offset=offset)[-1].last_epoch
    scene.assertEqual(group.position(0), {
        "topicId": group.topic_id(), "offset": str(offset + 1), "lastEpoch": str(epoch)})
    member.leave()


@case()
def consume_poison(scene: Scene) -> None:
    """Retries advance to the bad record, and the logged command skips it alone."""
    group = Consumers(scene, 2)
    offsets = group.append(1, *"x" * 5, "poison", *"x" * 5)
    bad = offsets[5]
    member = group.join("a")
    group.wait("the record fails alone, twice", lambda: [
        one.offsets for one in group.batches(1)].count([bad]) >= 2)
    group.append(0, "x", "x")
    group.caught_up(0)
    scene.assertEqual({one.token for one in group.batches(0)}, {group.batches(0)[0].token})
    scene.assertEqual(group.handled(1), offsets[:5])
    scene.assertEqual(group.position(1)["offset"], str(bad))
    scene.assertRegex(group.wait("the callback runs", lambda: group.failures(1))[0], "poison")
    scene.assertRegex(group.failures(1)[-1], rf"\b{bad}\b")
    follow_advice(scene, group, 1, skip=bad)
    group.caught_up()
    scene.assertEqual(group.handled(1), offsets[:5] + offsets[6:])
    member.leave()


@case()
def consume_start(scene: Scene) -> None:
    """The start counts only without a position, and the first position is stored at once."""
    for start in ("latest", "since"):
        group = Consumers(scene, 3)
        old = [group.append(partition, *"xyz") for partition in range(2)]
        group.store(1, {"offset": str(old[1][1]), "note": {"from": "a later version"}})
        time.sleep(0.01)
        option = start if start == "latest" else f"since={time.time_ns() // 10**6}"
        recent = group.append(0, "x")
        member = group.join("a", option)
        scene.assertEqual(group.position(2)["topicId"], group.topic_id())
        group.position(0)
        group.caught_up(1)
        member.leave()
        # With `latest`, these would be lost without the first position.
        later = [group.append(partition, "x") for partition in range(2)]
        member = group.join("b", option)
        group.caught_up()
        member.leave()
        scene.assertEqual(group.handled(0), recent * (start == "since") + later[0], start)
        scene.assertEqual(group.handled(1), old[1][1:] + later[1], start)
        scene.assertEqual(len(group.stored(2)), 1, "an idle partition has stored again")


@case()
def consume_bad_positions(scene: Scene) -> None:
    """Each pauses only its partition, skips nothing, and stays until a put repairs it."""
    group = Consumers(scene, 10)
    logs = [group.append(partition, *"xyz") for partition in range(10)]
    group.trim(1, logs[1][1])
    bad = {1: {"offset": str(logs[1][0])},
           2: {"offset": str(logs[2][0]), "topicId": str(int(group.topic_id()) + 1)},
           3: {"offset": "1000000"},
           4: b"",
           5: {"topicId": group.topic_id()},
           6: {"offset": "-1"},
           7: b"no position",
           # These are from another history: with more elections, and after a recovery.
           8: {"offset": str(logs[8][1]), "lastEpoch": "1000000"},
           9: {"offset": str(logs[9][1]), "lastEpoch": str(2 * 10**15),
               "topicId": group.topic_id()}}
    for partition, value in bad.items():
        group.store(partition, value)
    member = group.join("a")
    for partition in bad:
        group.wait(f"{bad[partition]} fails twice", lambda: group.failures(partition)[1:])
    group.caught_up(0)
    for partition in bad:
        scene.assertEqual(group.batches(partition), [], bad[partition])
        scene.assertEqual(len(group.stored(partition)), 1, bad[partition])
        group.store(partition, {"offset": str(logs[partition][1])})
    group.caught_up(*bad)
    scene.assertEqual([group.handled(one) for one in bad], [logs[one][1:] for one in bad])
    member.leave()
    group.store(3, bad[3])
    scene.assertRegex(group.join("b", "until-end").exit(), "^error ")


@case()
def consume_after_restore(scene: Scene) -> None:
    """Partition 0 was behind the backup, 1 at its end, and 2 ahead. Partition 3 has no position."""
    group = Consumers(scene, 4, cluster := scene.cluster())
    topic = group.input.topic
    logs = [group.append(partition, *"abcdef") for partition in range(4)]
    scene.assertEqual(group.join("a", "until-end").exit(), "ok")
    behind, logs[0] = group.position(0), group.append(0, *"ghijkl")
    cluster.ctl(f"backup {topic} --to={cluster.folder}/backup")
    group.append(2, *"lost")
    scene.assertEqual(group.join("b", "until-end").exit(), "ok")
    group.store(0, behind)
    group.store(3, None)
    cluster.ctl(f"restore {topic} --from={cluster.folder}/backup --replace")
    # The new log reuses the offsets of the lost records.
    new = [group.append(partition, *"0123456789") for partition in range(4)]
    group.input.drivers, finished = [], group.input.drivers
    for driver in finished:
        driver.close()

    member = group.join("c")
    for partition in range(3):
        group.wait("the old topic's position fails", lambda: group.failures(partition))
        scene.assertEqual(group.batches(partition), [])
    for partition in range(3):
        group.store(partition, group.position(partition) | {"topicId": group.topic_id()})
    group.wait("the loss is reported", lambda: "RECORDS_LOST" in "".join(group.failures(2)))
    for partition, wanted in {0: logs[0] + new[0], 1: new[1], 3: logs[3] + new[3]}.items():
        group.wait("the new records arrive", lambda: new[partition][-1] in group.handled(partition))
        scene.assertEqual(group.handled(partition), wanted)
    member.leave()
    scene.assertEqual(group.batches(2), [])
    # A member that is killed among the restored records must not repeat them all.
    scene.assertIn(logs[3][1], [int(json.loads(one)["offset"]) for one in group.stored(3)[
        group.stored(3).index(b""):] if one])


@case()
def consume_stuck_handler(scene: Scene) -> None:
    """The member downloads no more for a partition whose handler is stuck, so its memory does not
    grow with the backlog. Its other partitions go on."""
    group = Consumers(scene, 2, replicas=1)

    def add_backlog(megabytes: int) -> None:
        for _ in range(megabytes):
            group.append_megabyte(1)
        group.append(0, "x")
        group.caught_up(0)

    with contextlib.closing(tcp_proxy.Proxy(lambda _: group.input.cluster.addresses[1])) as link:
        group.input.nodes = link.address
        group.append(1, "hang")
        member = group.join("a", "direct")
        group.wait("the handler is stuck", lambda: group.batches(1))
        add_backlog(4)
        before = link.returned
        add_backlog(24)
        scene.assertLess(link.returned - before, 8_000_000)
        member.tell("return")
        scene.assertEqual(group.check(), 0)
        member.leave()


@case(together=True)
def consume_wide_backlog(scene: Scene) -> None:
    """Each language in turn is stuck in all partitions, with more backlog than Java has heap."""
    if "java" in scene.programs:
        program, *words = scene.programs["java"]
        scene.programs["java"] = [program, "-XX:+ExitOnOutOfMemoryError", *(
            "-Xmx128m" if word.startswith("-Xmx") else word for word in words)]
    group = Consumers(scene, 48, scene.cluster(1))
    logs = [group.append(partition, "hang") for partition in range(48)]
    for _ in range(4):
        for partition, log in enumerate(logs):
            log += group.append_megabyte(partition)
    for turn, language in enumerate(scene.programs, 1):
        member = group.join(language)
        group.wait("all handlers are stuck", lambda: len(member.said("batch")) == len(logs))
        # No event tells that the buffers are full.
        time.sleep(5)
        member.tell("return")
        for partition, log in enumerate(logs):
            # A repeated append adds records that `log` lacks.
            group.wait("the backlog is handled", lambda: turn * log == [
                offset for offset in group.handled(partition) if offset in log])
        member.leave()
        scene.assertEqual(member.logged("OutOfMemoryError") + member.said("failed"), [])
        for partition in range(len(logs)):
            group.store(partition, None)


@case()
def consume_over_few_streams(scene: Scene) -> None:
    """The proxy has fewer streams than the member has partitions."""
    group = Consumers(scene, 40, replicas=1)
    with CallProxy(group.input.cluster.addresses[1], lambda *_: None) as proxy:
        group.input.nodes = proxy.address
        member = group.join("a", "direct")
        for partition in range(40):
            group.append(partition, "x")
        group.check()
        member.leave()


@case()
def consume_revoke_and_loss(scene: Scene) -> None:
    """Only a loss tells a handler to stop."""
    group = Consumers(scene, 2)
    for partition in range(2):
        group.append(partition, "hang", "x")
    first = group.join("a")
    group.wait("both handlers wait", lambda: len(first.said("batch")) == 2)
    second = group.join("b")
    group.wait("b has joined", lambda: "b" in group.members())
    # No call shows the revoke, which follows at once.
    time.sleep(2)
    first.tell("return")
    group.owned_by(first, second)
    scene.assertEqual(group.check(), 0)
    scene.assertEqual(first.said("cancelled"), [])

    group = Consumers(scene, 1, config=HASTY)
    group.append(0, "hang", "x")
    member = group.join("a")
    group.wait("the handler waits", lambda: member.said("batch"))
    group.positions.ask("Log", "InitProducer", name=group.input.topic,
                        topic=group.positions.topic, partition=0)
    group.wait("the handler is told to stop", lambda: member.said("cancelled"))
    member.tell("return")
    group.check()
    member.leave()


@case()
def consume_until_end(scene: Scene) -> None:
    group = Consumers(scene, 3)
    offsets = group.append(0, *"x" * 20)
    group.append(1, "x")
    for name in "ab":
        scene.assertEqual(group.join(name, "until-end").exit(), "ok")
        scene.assertEqual(group.handled(0), offsets)
    scene.assertEqual(group.check(), 0)

    # Two partitions fail at once, while the third still has many batches to go.
    bad = {partition: group.append(partition, "poison") for partition in (1, 2)}
    offsets += group.append(0, *"x" * 80)
    member = group.join("c", "until-end", *BUSY)
    scene.assertRegex(error := member.exit(), "^error .*poison")
    scene.assertEqual(group.handled(0), offsets)
    group.caught_up(0)
    for partition, (offset,) in bad.items():
        scene.assertEqual([one.offsets for one in group.batches(partition)].count([offset]), 1)
        scene.assertLessEqual(int(group.position(partition)["offset"]), offset)
        scene.assertIn(seek(group, partition, skip=offset), error + member.errors())


@case()
def consume_growth(scene: Scene) -> None:
    """The group grows first. An input that outgrows it would have records that nobody reads."""
    group = Consumers(scene, 1)
    member = group.join("a")
    group.position(0)
    for one in (group.positions, group.input):
        one.grow(2)
        group.owned_by(member)
    group.append(1, "x")
    group.check()
    member.must_run = False
    group.input.grow(3)
    scene.assertRegex(member.exit(), "^error .*partitions")


@case()
def consume_wrong_topics(scene: Scene) -> None:
    hashed = COMPACT | {"key.partitioner": "murmur2"}
    for reason, config, partitions, group_config in [
        ("-group", {}, 0, {}),
        ("compact", {}, 2, {}),
        ("key.partitioner", {}, 2, hashed),
        ("partition", {}, 1, COMPACT),
        ("key.partitioner", {}, 2, COMPACT | {"key.partitioner": "prefix"}),
        ("history.ms", COMPACT, 2, COMPACT),
        ("snapshot", {"cleanup.policy": "snapshot"}, 2, COMPACT),
    ]:
        log = scene.group(2, config, replicas=1)
        positions = scene.group(partitions, PATIENT | group_config, replicas=1,
                                topic=f"{log.topic}-group")
        scene.assertRegex(log.start("consume", "a").exit(), f"^error .*{reason}")
        scene.assertEqual([one for p in range(partitions) for one in positions.log(p)], [])

    group = Consumers(scene, 2)
    member = group.join("a")
    group.position(0)
    member.must_run = False
    group.input.ask("Admin", "DeleteTopic", name=group.input.topic)
    scene.assertRegex(member.exit(), "^error .*UNKNOWN_TOPIC_OR_PARTITION")
