"""After a power cut, the machine of pod 1 stays silent. Clients must reach the other two pods, and
an update must not stop both. The cluster begins with the last release, which that update
replaces."""

import time

import manual
from load import start_client
from namespace import expect, wait_until
from story import Story

CLIENT = "kubectl exec client -- quorumctl"
UPGRADE = "helm upgrade quorum deploy/chart"
# A probe that passed for a serving node would let the update go on within a few seconds.
WATCH_SECONDS = 30


def write_values(story: Story) -> None:
    story.space.write_values(
        manual.example_values() | manual.LITTLE | {"terminationGracePeriodSeconds": 60})


def tell_plain(story: Story) -> None:
    story.await_turn()
    with story.step("install the last release"):
        write_values(story)
        old = manual.unpack_last_release(story.space.folder / "old")
        story.space.run(f"helm install quorum {old}/chart -f values.yaml --set tls.generate=false "
                        "--wait --wait-for-jobs")
        start_client(story.space, "quorum")
    survive(story, f"{UPGRADE} -f values.yaml --set tls.generate=false")


def tell_secured(story: Story) -> None:
    space = story.space
    story.await_turn()
    with story.step("install the last release"):
        write_values(story)
        old = manual.unpack_last_release(space.folder / "old")
        space.follow("Make the certificates")
        install = manual.blocks()["Install with your certificate", 0].commands
        space.run(install.replace("deploy/chart", f"{old}/chart"))
        story.admit_client()
    survive(story, f"{UPGRADE} --reuse-values")


def survive(story: Story, upgrade: str) -> None:
    space, nodes = story.space, story.nodes
    with story.step("a power cut: new clients reach the majority"):
        nodes.await_whole(3)
        link = nodes.unplug(1)
        nodes.delete(2, 3, flags="--grace-period=1")
        await_majority(story, 2)
        wait_until("only the headless Service has all pods", lambda: (
            listed(story, "quorum"), listed(story, "quorum-any")) == ({1, 2, 3}, set()))
        story.start_load(has_client=True)
        # DNS shuffles the addresses, so some of these clients try the silent pod first.
        for _ in range(8):
            space.run(f"{CLIENT} append orders:1 new")
    before = nodes.uids()
    with story.step("an update stops no second voter"):
        update(story, upgrade)
    with story.step("the Jobs reach the majority"):
        space.run("kubectl wait --for=condition=Complete job --all --timeout=5m")
        space.follow("Back up")
    with story.step("quorum-any gets unready pods on request"):
        expect(listed(story, "quorum-any") <= nodes.ready(), "quorum-any has an unready pod")
        template = space.get("statefulset quorum")["spec"]["template"]
        space.follow("Connect clients")
        wait_until("quorum-any has all pods", lambda: listed(story, "quorum-any") == {1, 2, 3})
        expect(space.get("statefulset quorum")["spec"]["template"] == template,
               "the value has changed the pods")
    with story.step("the machine returns, and the update ends"):
        nodes.plug(link)
        wait_until("all pods are replaced", lambda: not before & nodes.uids())
        nodes.await_whole(3)
    with story.step("check the whole history"):
        story.finish_load()


def update(story: Story, upgrade: str) -> None:
    """Kubernetes replaces the highest pod in any case. Only its probe then protects pod 2."""
    nodes = story.nodes
    old = {node: pod["metadata"]["uid"] for node, pod in nodes.pods().items()}
    story.space.run(upgrade)
    wait_until("pod 3 has ended", lambda: old[3] not in nodes.uids())
    await_majority(story, 3)
    time.sleep(WATCH_SECONDS)
    second = nodes.pods()[2]["metadata"]
    expect(second["uid"] == old[2] and "deletionTimestamp" not in second, "the update stops pod 2")


def await_majority(story: Story, node: int) -> None:
    append = f"kubectl exec quorum-{node} -- quorumctl append orders:1 probe --timeout=10s"
    wait_until(f"pod {node} commits", lambda: story.space.attempt(append).returncode == 0)


def listed(story: Story, service: str) -> set[int]:
    """The pods to which DNS and kube-proxy send the clients of a Service."""
    slices = story.space.get(f"endpointslices -l kubernetes.io/service-name={service}")["items"]
    return {int(endpoint["targetRef"]["name"].rpartition("-")[2]) for found in slices
            for endpoint in found["endpoints"] or [] if endpoint["conditions"]["ready"]}
