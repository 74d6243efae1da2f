"""Each command that a library's message suggests, run in bash exactly as it is printed."""

import os
import subprocess

from consumers import COMPACT, PLAIN, Consumers
from group import PATIENT, Group
from local_cluster import WAIT_SECONDS
from network import Cluster
from scene import Scene, case

CONDITION_FAILED = 8
START_AGAIN = "to start at the first retained record, which repeats every record"
CONTINUE = "to continue at the first retained record"
ODD_VALUES = (b"it's  $HOME `id` \"!\" * ; #", b"a\tb\n", b"\\'\xff\x01a", "grüß".encode(),
              b"x, run: quorumctl y", b"--help", b"%s {0} \\n", b"x" * 1024)
# No argument can carry these, or a message would grow too long.
UNQUOTABLE_VALUES = (b"", b"a\0b", b"x" * 1025)


def _paste(cluster: Cluster, command: str) -> subprocess.CompletedProcess[str]:
    variables = {"PATH": f"{os.path.dirname(cluster.quorumctl)}:{os.environ['PATH']}",
                 "QUORUM_BOOTSTRAP": cluster.bootstrap()}
    return subprocess.run(["bash", "-c", command], env=variables, stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, errors="replace", timeout=WAIT_SECONDS)


def _expect(scene: Scene, cluster: Cluster, command: str, code: int) -> None:
    done = _paste(cluster, command)
    scene.assertEqual(done.returncode, code, f"{command}: {done.stderr}")


def follow_advice(scene: Scene, group: Consumers, partition: int, purpose: str) -> str:
    """Runs the command that ends the partition's failure, twice, and returns it."""
    lead_in = f"{purpose}, run: "
    message = group.wait(f"partition {partition} has the advice {purpose}", lambda: [
        one for one in group.failures(partition) if lead_in in one])[-1]
    command = message.split(lead_in, 1)[1]
    group.wait("a line of the log ends with the command", lambda: any(
        line.endswith(command) for one in group.input.drivers for line in one.logged(lead_in)))
    _expect(scene, group.input.cluster, command, 0)
    _expect(scene, group.input.cluster, command, CONDITION_FAILED)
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
    values = dict(enumerate(ODD_VALUES + UNQUOTABLE_VALUES, 1))
    group = Consumers(scene, 1 + len(values), replicas=1, prefix="--x.")
    poison, good = group.append(0, "poison", "x")
    group.store(0, b'{ "offset":\t"%d",  "note": "it\'s \\\\ $HOME \xc3\xbc" }\n' % poison)
    logs = {partition: group.append(partition, *"xy") for partition in values}
    for partition, value in values.items():
        group.store(partition, value)
    # A deleted position would skip all records with this option.
    member = group.join("a", "latest")
    commands, wanted = {0: follow_advice(scene, group, 0, "to skip the record")}, {0: [good]}
    for partition, value in values.items():
        if value in ODD_VALUES:
            commands[partition] = follow_advice(scene, group, partition, START_AGAIN)
            wanted[partition] = logs[partition]
        else:
            message = group.wait("the partition fails", lambda: group.failures(partition))[0]
            scene.assertIn('docs/consume.md, "Start again"', message)
            scene.assertNotIn("quorumctl", message)
    _check_repairs(scene, group, commands, wanted)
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
    commands = {partition: follow_advice(scene, group, partition, purpose)
                for partition, purpose in enumerate([CONTINUE, START_AGAIN, START_AGAIN])}
    scene.assertIn("is gone", group.failures(0)[0])
    scene.assertIn(group.topic_id(), commands[0])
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
    carry_over = ('if the topic was restored, carry the group over (docs/consume.md, '
                  f'"Carry a group over a restore"); otherwise, {START_AGAIN}')
    purposes = [carry_over, "to continue at the restored end", START_AGAIN]
    commands = {partition: follow_advice(scene, group, partition, purpose)
                for partition, purpose in enumerate(purposes)}
    _check_repairs(scene, group, commands,
                   {0: restored[0] + new[0], 1: new[1], 2: restored[2] + new[2]})
    member.leave()


@case()
def advice_on_compacted_input(scene: Scene) -> None:
    """The position of 0 is in the snapshot, and that of 1 is invalid. Partition 2 is new to the
    group, so it starts behind the snapshot by itself."""
    group = Consumers(scene, 3, replicas=1, input_config=COMPACT | {"segment.bytes": "4096"})
    keys = group.input
    first = [keys.put(partition, {b"a": b"1", b"b": os.urandom(5000)}) for partition in range(3)]
    for partition in range(3):
        group.await_gone(partition, first[partition] + 1)
    keys.ask("Admin", "AlterTopic", name=keys.topic, config={"history.ms": "3600000"})
    for node in keys.cluster.addresses:
        group.wait("the node has the setting", lambda: "history.ms" in keys.ask(
            "Admin", "DescribeTopic", node, name=keys.topic).topic.config)
    changes = {}
    for partition in range(3):
        for value in b"2", None, b"3":
            keys.put(partition, {b"a": value})
        changes[partition] = [
            one.offset for one in keys.log(partition) if one.offset > first[partition] + 1]
    group.store(0, {"topicId": group.topic_id(), "offset": str(first[0])})
    group.store(1, b"?")
    member = group.join("a")
    commands = {0: follow_advice(scene, group, 0, CONTINUE),
                1: follow_advice(scene, group, 1, START_AGAIN)}
    _check_repairs(scene, group, commands, changes)
    scene.assertEqual(group.failures(2), [])
    member.leave()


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
    scene.assertNotIn("quorumctl put", member.errors() + "".join(member.lines))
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
