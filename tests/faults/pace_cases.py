"""How the libraries pace their retries, their batches and their stops.

A busy machine only makes batches smaller and pauses longer, so no case has an upper limit on time.
"""

import itertools
import time

from consumers import Consumers
from group import PATIENT
from local_cluster import WAIT_SECONDS
from scene import Scene, case

# A batch should take at most a third of this.
TIMEOUT = {"lead.timeout.ms": "15000"}
CLIENT_TIMEOUT_SECONDS = 30


@case()
def pace_of_rare_failures(scene: Scene) -> None:
    """A stored batch resets the back-off. Otherwise it would reach 10 s, and these failures would
    take longer than any wait of the suite."""
    failures = WAIT_SECONDS // 10 + 10
    group = Consumers(scene, 1, replicas=1)
    group.append(0, *"x" * (failures + 1))
    member = group.join("a", "batch=1", "flaky=2")
    scene.assertEqual(group.check(limit=1), 0)
    member.leave()
    scene.assertEqual(len(group.failures(0)), failures)


@case()
def pace_of_lasting_failures(scene: Scene) -> None:
    """The pauses still double for a consumer that stores nothing, and for Lead. The first six take
    6.3 s, less any jitter, and would take 0.6 s without that."""
    group, shards = Consumers(scene, 1, replicas=1), scene.group(1, replicas=1)
    members = [group.join("a"), *shards.counting("a", "restart")]
    group.position(0)
    began = time.monotonic()
    group.append(0, "poison")
    shards.put(0, {b"poison": b"x"})
    group.wait("one has paused six times", lambda: group.failures(0)[6:] or shards.grants(0)[6:])
    scene.assertGreater(time.monotonic() - began, 3)
    for member in members:
        member.leave()


@case()
def pace_of_slow_records(scene: Scene) -> None:
    """A batch of 32 records outlasts the target of 5 s. So the limit halves, and a stop behind the
    backlog repeats nothing."""
    group = Consumers(scene, 1, config=TIMEOUT, replicas=1)
    group.append(0, *"x" * 400)
    member = group.join("a", "each=160")
    group.wait("the limit has had time to fall", lambda: group.batches(0)[6:])
    member.leave()
    sizes = [len(one.offsets) for one in group.batches(0)]
    scene.assertLessEqual(max(sizes), 32, sizes)
    for size, following in itertools.pairwise(sizes):
        scene.assertLessEqual(following, 16 if size == 32 else 2 * size, sizes)
    scene.assertEqual(member.said("cancelled") + member.logged("still running"), [])
    scene.assertEqual(group.join("b", "until-end").exit(), "ok")
    scene.assertEqual(group.check(), 0)


@case()
def pace_of_slow_batches(scene: Scene) -> None:
    """Each batch of partition 0 outlasts the target, whatever its size, so smaller ones would not
    help. The batch of partition 1 outlasts the timeout, and gets one warning."""
    group = Consumers(scene, 2, config=TIMEOUT, replicas=1)
    group.append(0, *"x" * 15)
    group.append(1, "hang")
    member = group.join("a", "pause=5500")
    group.wait("the warning is logged", lambda: member.logged("still running"))
    group.caught_up(0)
    scene.assertEqual([len(one.offsets) for one in group.batches(0)], [1, 2, 4, 8])
    (warning,) = member.logged("still running")
    scene.assertIn(f"{group.input.topic}:1", warning)
    scene.assertEqual(member.said("failed"), [])


@case(together=True)
def pace_of_slow_stops(scene: Scene) -> None:
    """A handler and a function of Lead outlast the client's timeout, but not that of their group.
    Their members must keep the partitions until they return."""
    config = PATIENT | {"lead.timeout.ms": str(WAIT_SECONDS * 1000), "lead.grace.ms": "0"}
    groups = [Consumers(scene, 1, None, config, replicas=1, language=one) for one in scene.programs]
    leads = [scene.group(1, config, replicas=1, language=one) for one in scene.programs]
    for group in groups:
        group.append(0, "hang")
    members = [group.join("a") for group in groups] + [lead.join("a", "hang") for lead in leads]
    for member in members:
        leads[0].wait("it is busy", lambda: member.said("batch") or member.said("own"))
        member.tell("stop")
    views = [group.members for group in groups] + [lead.described for lead in leads]
    for view in views:
        leads[0].wait("the member is leaving", lambda: view()["a"].leaving)
    time.sleep(CLIENT_TIMEOUT_SECONDS + 3)
    for member, view in zip(members, views, strict=True):
        owners = [(len(one.partitions), one.disconnected) for one in view().values()]
        scene.assertEqual(owners, [(1, False)], member.title)
    for member in members:
        member.must_run = False
        member.tell("return")
    for member, view in zip(members, views, strict=True):
        scene.assertEqual(member.exit(), "ok", member.title)
        leads[0].wait("the member has left", lambda: not view())
    for group in groups:
        scene.assertGreater(int(group.position(0)["offset"]), group.handled(0)[0])
