"""A member that can make no progress keeps waiting, and says so in its log."""

import re
import time

from consumers import Consumers
from drivers import Driver
from group import Group
from scene import Scene, case

# No member expires during these cases.
CONFIG = {"lead.timeout.ms": "300000"}
# A blocked member warns within this time.
WARNING_SECONDS = 15


def _await_warnings(members: dict[Driver, Group], pattern: str, count: int = 1) -> None:
    """Waits for new warnings with the pattern, which may name `{topic}`. They are not too many."""
    began, before = time.monotonic(), {one: len(one.logged("blocked")) for one in members}
    for member, group in members.items():
        wanted = re.compile(pattern.format(topic=group.topic))
        group.wait(f"{member.title} warns of {wanted.pattern}", lambda: count <= sum(
            bool(wanted.search(line)) for line in member.logged("blocked")[before[member]:]))
    for member in members:
        new = member.logged("blocked")[before[member]:]
        assert len(new) <= 2 + (time.monotonic() - began) / 8, f"{member.title}: {new}"
        assert not any("blocked" in line for line in member.lines), f"{member.title}: a callback"


@case(together=True)
def blocked_by_full_disk_and_outage(scene: Scene) -> None:
    """Each language has a consumer, and two members of Lead of which one gets no partition."""
    cluster = scene.cluster(1)
    groups = [Consumers(scene, 1, cluster, CONFIG, language=one) for one in scene.programs]
    leads = [scene.group(1, CONFIG, cluster, language=one) for one in scene.programs]
    for group in groups:
        group.append(0, "x")
    cluster.restart(1, f"--disk-free-min-bytes={1 << 50}")
    cluster.start()
    members = {group.join("a"): group.input for group in groups}
    members |= {lead.join(name): lead for lead in leads for name in "ab"}
    _await_warnings(members, r"{topic}(-group)?:0\b.*stays unowned: .*(?i:disk|storage)")

    cluster.restart(1)
    cluster.start()
    for group, lead in zip(groups, leads, strict=True):
        group.caught_up()
        lead.shared_by(*lead.drivers)
        lead.wait("both have joined", lambda: sum(
            not one.disconnected for one in lead.described().values()) == 2)
    # A member learns with its next heartbeat that the partition has an owner.
    time.sleep(WARNING_SECONDS / 2)
    before = {member: len(member.logged("blocked")) for member in members}
    time.sleep(WARNING_SECONDS)
    for member, count in before.items():
        scene.assertEqual(member.logged("blocked")[count:], [], f"{member.title} is only idle")

    cluster.kill(1)
    _await_warnings(members, "{topic}", count=2)
    cluster.start()
    for group in groups:
        group.append(0, "x")
        scene.assertEqual(group.check(), 0)


@case(together=True)
def blocked_by_leaderless_partition(scene: Scene) -> None:
    """Partition 1 is only on a dead node. It must not starve partition 0, even with until-end."""
    cluster = scene.cluster()
    groups = [Consumers(scene, 2, cluster, CONFIG, replicas=1, language=one)
              for one in scene.programs]
    leads = [scene.group(2, CONFIG, cluster, replicas=1, language=one) for one in scene.programs]
    for group, lead in zip(groups, leads, strict=True):
        for topic, nodes in (group.input, (1, 3)), (group.positions, (1, 2)), (lead, (1, 3)):
            for partition, node in enumerate(nodes):
                if topic.replicas(partition) != [node]:
                    topic.place(partition, node)
    consumers = {group.join("a"): group.input for group in groups}
    for group in groups:
        group.append(1, "x")
        group.caught_up(1)
    cluster.kill(3)
    owners = {lead.join("a"): lead for lead in leads}
    _await_warnings(consumers | owners, r"{topic}:1\b")
    for lead in leads:
        lead.drivers[0].tell("count")
        lead.progress(0)

    for member in consumers:
        member.leave()
    logs = [group.append(0, *"x" * 50) for group in groups]
    finishers = [group.join("b", "until-end", "batch=4") for group in groups]
    for member in finishers:
        member.must_run = False
    for group, log, member in zip(groups, logs, finishers, strict=True):
        scene.assertRegex(member.exit(), rf"^error .*{group.input.topic}:1\b")
        scene.assertEqual(group.handled(0), log, member.title)
        group.caught_up(0)
