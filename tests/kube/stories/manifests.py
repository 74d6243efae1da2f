"""Clusters from the plain manifests: a new one, and those of the last release, without TLS."""

import time

import manual
from namespace import expect
from stories import secure, upgrade
from story import Story

# A pod that could become ready would let the update go on within this time.
WATCH_SECONDS = 30
RENDER = "deploy/render.sh deploy/kubernetes -f values.yaml"
VALUES = {"profile": "small"} | manual.LITTLE


def tell_new(story: Story) -> None:
    space, nodes = story.space, story.nodes
    story.await_turn()
    with story.step("apply twice"):
        space.write_values(VALUES)
        space.run(RENDER)
        for _ in range(2):
            space.follow("Without Helm")
        nodes.await_whole(3)
        nodes.ctl("topic create orders --partitions=6")
        story.admit_client()
        story.start_load(has_client=True)
    with story.step("scale.sh: 3 to 4 to 3 nodes"):
        space.refused(f"deploy/scale.sh {space.name} 2", "usage")
        space.run(f"deploy/scale.sh {space.name} 4")
        nodes.await_whole(4)
        space.run(f"deploy/scale.sh {space.name} 3")
        nodes.await_whole(3)
        expect(set(nodes.directories()) == {1, 2, 3}, "the cluster still knows node 4")
        space.refused("kubectl get persistentvolumeclaim data-quorum-4", "NotFound")
    with story.step("check the whole history"):
        story.finish_load()


def start_old_cluster(story: Story) -> None:
    space = story.space
    story.await_turn()
    with story.step("start the manifests of the last release"):
        space.write_values(VALUES)
        old = manual.unpack_last_release(space.folder / "old")
        space.run(f"""bash {old}/render.sh {old}/kubernetes -f values.yaml --set tls.generate=false
                      kubectl apply -f {old}/kubernetes/""")
        story.nodes.await_whole(3)
        story.nodes.ctl("topic create orders --partitions=6 --replicas=3")
        story.start_load()


def tell_apply(story: Story) -> None:
    space, nodes = story.space, story.nodes
    start_old_cluster(story)
    with story.step("a jump to TLS halts at the highest pod"):
        before = nodes.uids()
        space.run(f"{RENDER} && kubectl apply -f deploy/kubernetes/")
        space.await_log("quorum-3", "belongs to a cluster without TLS")
        time.sleep(WATCH_SECONDS)
        expect(nodes.ready() == {1, 2} and len(before & nodes.uids()) == 2, "the update goes on")
    with story.step("undo the jump, and upgrade"):
        space.follow("Run without TLS", 1)
        upgrade.check_upgraded(story)
    with story.step("check the whole history"):
        story.finish_load()


def tell_adoption(story: Story) -> None:
    space = story.space
    title = "From the plain manifests to Helm"
    start_old_cluster(story)
    with story.step("helm install refuses a jump to TLS"):
        space.refused(manual.blocks()[title, 0].commands, "tls.generate=false")
        space.run("kubectl apply -f old/deploy/kubernetes/")
    with story.step("upgrade with helm install"):
        space.write_values(VALUES | manual.PLAIN)
        space.follow(title)
        upgrade.check_upgraded(story)
    secure.migrate(story)
