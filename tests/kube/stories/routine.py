"""The daily life of a cluster. No step may pause the load for long."""

import time

import manual
from namespace import expect, wait_until
from story import Story

QUOTA = "requests.cpu=1,requests.memory=4Gi,limits.memory=8Gi"
# Longer than the default grace period of Kubernetes.
HOLD_SECONDS = 35


def tell(story: Story) -> None:
    space, nodes = story.space, story.nodes
    with story.step("install under a ResourceQuota"):
        space.run(f"kubectl create quota all --hard={QUOTA}")
        space.write_values(manual.example_values() | manual.PLAIN)
        space.follow("Install")
        nodes.await_whole(3)
        space.get("configmap quorum-founded")
    story.await_turn()
    story.start_load()
    with story.step("helm test"):
        space.follow("Check the cluster")
    with story.step("evict each pod"):
        before = nodes.uids()
        for node in (3, 2, 1):
            nodes.evict(node)
        nodes.await_whole(3)
        expect(not before & nodes.uids(), "a pod was not replaced")
    with story.step("a pod that is needed does not stop"):
        hold_needed_pod(story)
    with story.step("lose the founder's volume"):
        old = nodes.directories()
        space.follow("Replace a volume")
        space.await_log("quorum-1", "joins the cluster")
        nodes.await_whole(3)
        expect(nodes.directories()[1] != old[1], "node 1 still has its old directory")
    scale(story)
    with story.step("rolling update"):
        before = nodes.uids()
        space.follow("Prevent a second bootstrap")
        nodes.await_whole(3)
        expect(not before & nodes.uids(), "a pod was not replaced")
    with story.step("check the whole history"):
        story.finish_load()


def hold_needed_pod(story: Story) -> None:
    """While pod 3 finds no machine, somebody deletes pod 2."""
    space, nodes = story.space, story.nodes
    space.run("kubectl cordon node")
    try:
        nodes.delete(3)
        wait_until("the cluster misses pod 3",
                   lambda: (nodes.status() or {}).get("partitionsShortOfVoters"))
        before = nodes.uids()
        space.run("kubectl delete pod quorum-2 --wait=false")
        time.sleep(HOLD_SECONDS)
        expect(before <= nodes.uids(), "pod 2 has stopped, although pod 3 is away")
    finally:
        space.run("kubectl uncordon node")
    nodes.await_whole(3)


def scale(story: Story) -> None:
    space, nodes = story.space, story.nodes
    before = nodes.uids()
    with story.step("3 to 5 nodes"):
        space.follow("Add nodes")
        nodes.await_whole(5)
    with story.step("refuse to drop a node that a topic needs"):
        nodes.ctl("topic create wide --replicas=4")
        space.refused("helm upgrade quorum deploy/chart --reuse-values --set replicas=3", "wide")
        nodes.ctl("topic delete wide")
        nodes.await_whole(5)
    with story.step("5 to 3 nodes"):
        # This partition would lose its majority if both pods just stopped.
        nodes.ctl("quorum alter orders:0 --replicas=4,5,3 --wait")
        space.follow("Remove nodes")
        nodes.await_whole(3)
    with story.step("roll back to 5 nodes, and to 3"):
        for revision, count in ((2, 5), (1, 3)):
            space.run(f"helm rollback quorum {revision} --wait")
            nodes.await_whole(count)
        expect(before == nodes.uids(), "scaling has restarted one of the first three pods")
