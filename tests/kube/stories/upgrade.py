"""A Helm release of the last version without TLS is upgraded and rolled back under load."""

import manual
from namespace import expect, wait_until
from story import Story


def tell(story: Story) -> None:
    space, nodes = story.space, story.nodes
    story.await_turn()
    with story.step("install the last release"):
        space.write_values({"profile": "small", "topics": [{"name": "orders"}]} | manual.LITTLE)
        old = manual.unpack_last_release(space.folder / "old")
        space.run(f"helm install quorum {old}/chart -f values.yaml --set tls.generate=false "
                  "--wait --wait-for-jobs")
        nodes.await_whole(3)
        story.start_load()
    with story.step("an upgrade without the value changes nothing"):
        before = nodes.uids()
        for flags in ("-f values.yaml", "--reset-values"):
            space.refused(f"helm upgrade quorum deploy/chart {flags}", "tls.generate=false")
        expect(nodes.uids() == before, "a pod was replaced")
        space.refused("kubectl get secret quorum-tls", "NotFound")
    with story.step("upgrade with tls.generate=false"):
        space.follow("Run without TLS")
        check_upgraded(story)
    with story.step("roll back"):
        before = nodes.uids()
        space.run("helm rollback quorum 1 --wait")
        wait_until("all pods are replaced", lambda: not before & nodes.uids())
        nodes.await_whole(3)
    with story.step("upgrade with --reuse-values"):
        space.run("helm upgrade quorum deploy/chart --reuse-values --wait")
        check_upgraded(story)
    with story.step("check the whole history"):
        story.finish_load()


def check_upgraded(story: Story) -> None:
    story.nodes.await_whole(3)
    image = story.space.get("pod client")["spec"]["containers"][0]["image"]
    for node, pod in story.nodes.pods().items():
        expect(pod["spec"]["containers"][0]["image"] == image, f"pod {node} has the old image")
