"""Cases for the replicated state machine of the Go library."""

import os

from drivers import Driver
from group import Group
from scene import Scene, case

POLICY = {"cleanup.policy": "snapshot"}
STATE_BYTES = int(os.environ.get("QUORUM_MACHINE_MIB", "3")) << 20


def _done(machine: Driver) -> int:
    return len(machine.said("applied")) + len(machine.said("no-result"))


def _view(group: Group, machine: Driver) -> tuple[int, str]:
    """Checks that a view after a sync has each command that any instance had finished."""
    done, views = sum(map(_done, group.drivers)), len(machine.said("synced"))
    machine.tell("sync")
    count, digest = group.wait("it syncs", lambda: machine.said("synced")[views:])[0]
    assert int(count) >= done, f"wrong state: {machine.title} has {count} of {done} commands"
    return int(count), digest


def _check(group: Group, *machines: Driver) -> None:
    """Nobody may be proposing."""
    views = {_view(group, machine) for machine in machines}
    assert len(views) == 1, f"wrong state: the instances have {views}"
    results = [words[1] for one in group.drivers for words in one.said("applied")]
    assert len(results) == len(set(results)), "wrong state: two commands have one result"
    # A driver that was killed may have had one proposal open.
    most = sum(_done(one) + len(one.said("unknown")) + (one.process.poll() == -9)
               for one in group.drivers)
    assert views.pop()[0] <= most, "wrong state: a refused command was applied"


@case(["go"])
def machine_failovers(scene: Scene) -> None:
    def progress() -> None:
        start = group.log_start(0)
        for machine in writers:
            done = _done(machine)
            group.wait(f"{machine.title} proposes", lambda: _done(machine) > done)
            _view(group, machine)
        group.wait("a snapshot is adopted", lambda: group.log_start(0) > start)

    cluster = scene.cluster(relayed=True)
    group = scene.group(1, POLICY, cluster)
    *writers, sleeper = (group.start("machine", name, "state=5000") for name in "abc")
    for machine in writers:
        machine.tell("count")
    progress()
    _view(group, sleeper)
    sleeper.freeze()
    cluster.kill(group.leader(0))
    progress()
    cluster.start()
    for distance in (1, 0):
        cluster.freeze(node := (group.leader(0) - 1 + distance) % 3 + 1)
        progress()
        cluster.thaw(node)
    cluster.cut_node(group.leader(0))
    progress()
    cluster.heal()
    sleeper.thaw()
    for machine in writers:
        machine.leave()
    _check(group, sleeper, group.start("machine", "new", "state=5000"))


@case(["go"])
def machine_log_stays_bounded(scene: Scene) -> None:
    """An uploader dies inside its upload, and the leader inside that of its successor."""

    def burst() -> None:
        bursts = len(machines[0].said("burst"))
        machines[0].tell("burst")
        group.wait("the burst ends", lambda: machines[0].said("burst")[bursts:])

    def uploader() -> Driver:
        return group.wait("one uploads", lambda: [m for m in machines if m.said("uploading")])[0]

    def is_short() -> bool:
        answer = group.ask("Admin", "DescribeQuorum", topics=[{"topic": group.topic}])
        return any(0 < one.high_watermark - one.log_start_offset < 2 * commands
                   for one in answer.topics[0].partitions)

    cluster = scene.cluster()
    group = scene.group(1, POLICY, cluster)
    # A burst is a little larger than the state.
    pad = min(STATE_BYTES // 64, 1_000_000)
    commands = STATE_BYTES // pad + 8
    options = [f"state={STATE_BYTES}", f"pad={pad}", f"burst={commands}"]
    machines = [group.start("machine", name, "hang", *options) for name in "abc"]
    burst()
    machines.remove(victim := uploader())
    victim.kill()
    uploader()
    cluster.kill(group.leader(0))
    for machine in machines:
        machine.tell("return")
    group.wait("a snapshot is adopted", lambda: group.log_start(0))
    cluster.start()
    machines.append(group.start("machine", "new", *options))
    for bursts in range(2, 5):
        burst()
        group.wait("snapshots keep up", lambda: group.log_start(0) > (bursts - 1.5) * commands)
    group.wait("the log is trimmed", is_short)
    _check(group, *machines)


@case(["go"])
def machine_restored_topic(scene: Scene) -> None:
    """A restore stops the running instances. New ones get the same state, with the same times."""
    cluster = scene.cluster(1)
    group = scene.group(1, POLICY, cluster)
    # The first backup has only records, and the second one also a snapshot.
    view = None
    for name, commands in (("a", 5), ("b", 60), ("c", 1)):
        machine = group.start("machine", name, "state=5000", f"burst={commands}")
        scene.assertIn(view, (None, _view(group, machine)), "wrong state")
        start = group.log_start(0)
        machine.tell("burst")
        group.wait("the burst ends", lambda: machine.said("burst"))
        group.wait("a snapshot is adopted", lambda: name != "b" or group.log_start(0) > start)
        view = _view(group, machine)
        cluster.ctl(f"backup {group.topic} --to={cluster.folder}/{name}")
        cluster.ctl(f"restore {group.topic} --from={cluster.folder}/{name} --replace")
        scene.assertRegex(machine.exit(), "TOPIC_REPLACED|UNKNOWN_TOPIC_OR_PARTITION")
