"""Each command that a library's message suggests, run in bash exactly as it is printed."""

import os
import subprocess

from consumers import COMPACT, PLAIN, Consumers
from group import PATIENT, Group
from local_cluster import WAIT_SECONDS
from network import Cluster
from scene import Scene, case

# The exit codes of seek if it refuses, and if it finds nothing to move.
REFUSED, CONDITION_FAILED = 5, 8
ODD_VALUES = (b"it's  $HOME `id` \"!\" * ; #", b"a\tb\n", b"\\'\xff\x01a", "grüß".encode(),
              b"x, run: quorumctl y", b"--help", b"%s {0} \\n", b"", b"a\0b", b"x" * 1025)


def _paste(cluster: Cluster, command: str) -> subprocess.CompletedProcess[str]:
    variables = {"PATH": f"{os.path.dirname(cluster.quorumctl)}:{os.environ['PATH']}",
                 "QUORUM_BOOTSTRAP": cluster.bootstrap()}
    return subprocess.run(["bash", "-c", command], env=variables, stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, errors="replace", timeout=WAIT_SECONDS)


def _expect(scene: Scene, cluster: Cluster, command: str, code: int) -> None:
    done = _paste(cluster, command)
    scene.assertEqual(done.returncode, code, f"{command}: {done.stderr}")


def seek(group: Consumers, partition: int, skip: int | None = None) -> str:
    """The command that each library must suggest: a repair, or else the skip of this offset."""
    action = "--repair" if skip is None else f"--skip={skip} --topic-id={group.topic_id()}"
    place = f"{group.input.topic}:{partition}"
    return f"quorumctl seek --group={group.positions.topic} {action} -- {place}"


def _await_advice(group: Consumers, partition: int, skip: int | None = None) -> str:
    command = seek(group, partition, skip)
    end = f"run: {command}"
    group.wait(f"a failure ends with {end}", lambda: any(
        one.endswith(end) for one in group.failures(partition)))
    group.wait("a line of the log ends with the command", lambda: any(
        line.endswith(end) for one in group.input.drivers for line in one.logged(end)))
    return command


def follow_advice(scene: Scene, group: Consumers, partition: int, skip: int | None = None) -> str:
    """Runs the command that ends the partition's failure, twice, and returns it."""
    command = _await_advice(group, partition, skip)
    _expect(scene, group.input.cluster, command, 0)
    _expect(scene, group.input.cluster, command, CONDITION_FAILED)
    return command


def _start_again(scene: Scene, group: Consumers, partition: int) -> str:
    """The suggested repair refuses to repeat each record, so the operator must ask for that."""
    command, before = _await_advice(group, partition), group.stored(partition)
    _expect(scene, group.input.cluster, command, REFUSED)
    scene.assertEqual(group.stored(partition), before)
    _expect(scene, group.input.cluster, command.replace("--repair", "--to=earliest"), 0)
    return command


def _check_repairs(scene: Scene, group: Consumers, commands: dict[int, str],
                   wanted: dict[int, list[int]]) -> None:
    """Each partition handles exactly the wanted records, and its command changes nothing later."""
    for partition, offsets in wanted.items():
        group.wait(f"partition {partition} is consumed", lambda: offsets[-1] in group.handled(
            partition) and int(group.position(partition)["offset"]) > offsets[-1])
        scene.assertEqual(group.handled(partition), offsets, commands.get(partition))
    for partition, command in commands.items():
        before = group.stored(partition)
        _expect(scene, group.input.cluster, command, CONDITION_FAILED)
        scene.assertEqual(group.stored(partition), before)


@case()
def advice_with_odd_names_and_values(scene: Scene) -> None:
    values = dict(enumerate(ODD_VALUES, 1))
    group = Consumers(scene, 1 + len(values), replicas=1, prefix="--x.")
    poison, good = group.append(0, "poison", "x")
    group.store(0, b'{ "offset":\t"%d",  "note": "it\'s \\\\ $HOME \xc3\xbc" }\n' % poison)
    logs = {partition: group.append(partition, *"xy") for partition in values}
    for partition, value in values.items():
        group.store(partition, value)
    # A deleted position would skip all records with this option.
    member = group.join("a", "latest")
    commands = {0: follow_advice(scene, group, 0, skip=poison)}
    commands |= {partition: _start_again(scene, group, partition) for partition in values}
    _check_repairs(scene, group, commands, {0: [good]} | logs)
    member.leave()


@case()
def advice_on_trimmed_input(scene: Scene) -> None:
    """The records of 0 have expired. The position of 1 is beyond the log, and 2 has no position."""
    group = Consumers(scene, 3, replicas=1)
    logs = [group.append(partition, *"old") + group.append(partition, *"kept")
            for partition in range(3)]
    for partition, value in enumerate([{"offset": str(logs[0][1])}, {"offset": "1000"}, b"?"]):
        group.trim(partition, logs[partition][3])
        group.store(partition, value)
    member = group.join("a", "latest")
    commands = {0: follow_advice(scene, group, 0)}
    commands |= {partition: _start_again(scene, group, partition) for partition in (1, 2)}
    scene.assertIn("is gone", group.failures(0)[0])
    _check_repairs(scene, group, commands, {one: logs[one][3:] for one in commands})
    member.leave()


@case()
def advice_on_restored_input(scene: Scene) -> None:
    """Partition 0 names the old topic, 1 was ahead of the backup, and 2 has no position."""
    group = Consumers(scene, 3, cluster := scene.cluster(1))
    topic = group.input.topic
    restored = [group.append(partition, *"abcdef") for partition in range(3)]
    cluster.ctl(f"backup {topic} --to={cluster.folder}/backup")
    group.append(1, *"lost")
    scene.assertEqual(group.join("a", "until-end").exit(), "ok")
    group.input.drivers.pop().close()
    cluster.ctl(f"restore {topic} --from={cluster.folder}/backup --replace")
    new = [group.append(partition, *"0123456789") for partition in range(3)]
    group.store(1, group.position(1) | {"topicId": group.topic_id()})
    group.store(2, b"?")

    member = group.join("b", "latest")
    commands = {1: follow_advice(scene, group, 1)}
    commands |= {partition: _start_again(scene, group, partition) for partition in (0, 2)}
    _check_repairs(scene, group, commands,
                   {0: restored[0] + new[0], 1: new[1], 2: restored[2] + new[2]})
    member.leave()


def _behind_snapshots(scene: Scene) -> tuple[Consumers, dict[int, list[int]]]:
    """Each partition begins with a snapshot, which only in partition 3 is empty. Also returns the
    offsets of the changes behind each."""
    group = Consumers(scene, 4, replicas=1, input_config=COMPACT | {"segment.bytes": "4096"})
    keys = group.input
    rows = [{b"a": b"1", b"b": os.urandom(5000)}] * 3 + [{b"a": None, os.urandom(5000): None}]
    first = [keys.put(partition, one) for partition, one in enumerate(rows)]
    for partition in range(4):
        group.await_gone(partition, first[partition] + 1)
    keys.ask("Admin", "AlterTopic", name=keys.topic, config={"history.ms": "3600000"})
    for node in keys.cluster.addresses:
        group.wait("the node has the setting", lambda: "history.ms" in keys.ask(
            "Admin", "DescribeTopic", node, name=keys.topic).topic.config)
    changes = {}
    for partition in range(4):
        for value in b"2", None, b"3":
            keys.put(partition, {b"a": value})
        changes[partition] = [
            one.offset for one in keys.log(partition) if one.offset > first[partition] + 1]
    return group, changes


@case()
def advice_on_compacted_input(scene: Scene) -> None:
    """The position of 0 is in the snapshot, and that of 1 is invalid. Partition 2 has none, and
    must not skip the keys of its snapshot by itself. Partition 3 has no keys to skip."""
    group, changes = _behind_snapshots(scene)
    group.store(0, {"topicId": group.topic_id(), "offset": "1"})
    group.store(1, b"?")
    member = group.join("a")
    group.wait("the partition without a position fails twice", lambda: group.failures(2)[1:])
    scene.assertEqual((group.stored(2), group.batches(2)), ([], []))
    commands = {partition: follow_advice(scene, group, partition) for partition in (0, 2)}
    commands[1] = _start_again(scene, group, 1)
    _check_repairs(scene, group, commands, changes)
    scene.assertEqual(group.failures(3), [])
    member.leave()


@case()
def advice_needless_for_a_start_behind_snapshots(scene: Scene) -> None:
    """Only a start at the earliest record asks for each key."""
    for start in "since=1", "latest":
        group, changes = _behind_snapshots(scene)
        member = group.join("a", "until-end", start)
        scene.assertEqual(member.exit(), "ok")
        for partition, offsets in changes.items():
            scene.assertEqual(group.handled(partition), [] if start == "latest" else offsets)
            scene.assertGreater(int(group.position(partition)["offset"]), offsets[-1])


@case()
def advice_after_stop(scene: Scene) -> None:
    """A stop may have caused the handler's failure, so no message may suggest a skip."""
    group = Consumers(scene, 1, replicas=1)
    (offset,) = group.append(0, "hang")
    member = group.join("a", "flaky=1")
    group.wait("the handler waits", lambda: member.said("batch"))
    member.tell("stop")
    group.wait("the member is leaving", lambda: group.members()["a"].leaving)
    member.tell("return")
    scene.assertEqual(member.exit(), "ok")
    scene.assertNotIn("quorumctl seek", member.errors() + "".join(member.lines))
    scene.assertLessEqual(int(group.position(0)["offset"]), offset)


def _repair_topic(scene: Scene, log: Group, verb: str) -> None:
    """The call fails, and succeeds after its command has run twice."""
    error = log.start("consume", "refused", "until-end").exit()
    scene.assertIn(f"quorumctl {verb} ", error)
    command = error[error.index(f"quorumctl {verb} "):]
    _expect(scene, log.cluster, command, 0)
    _paste(log.cluster, command)
    member = log.start("consume", "accepted", "until-end")
    scene.assertEqual(member.exit(), "ok")
    scene.assertEqual(len(member.said("handled")), 1)


@case()
def advice_on_topics(scene: Scene) -> None:
    """The group is missing, or too small."""
    cluster = scene.cluster(1)
    for partitions, verb in (0, "topic create"), (1, "topic alter"):
        log = scene.group(2, PLAIN, cluster, prefix="-")
        scene.group(partitions, PATIENT | COMPACT, cluster, topic=f"{log.topic}-group")
        log.put(1, {b"key": b"value"})
        _repair_topic(scene, log, verb)
