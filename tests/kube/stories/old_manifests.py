"""A cluster from the manifests of 13b958d becomes one of today, with its records.

The old pods advertise names, so their own restarts may pause for as long as a DNS cache lasts.
"""

import tarfile
from pathlib import Path

import manual
import yaml
from namespace import HASTE, expect
from stories import secure
from story import Story

ARCHIVE = manual.ROOT / "tests/kube/manifests-13b958d.tar.gz"


def fit_to_test_cluster(story: Story, path: Path) -> None:
    """Edits a StatefulSet as the user of one small machine would."""
    text = path.read_text().replace("https://kubernetes.default.svc:443", story.space.api_server)
    document = yaml.safe_load(text)
    pod = document["spec"]["template"]["spec"]
    del pod["affinity"]
    pod["containers"][0]["args"] += HASTE
    for container in pod["containers"] + pod["initContainers"]:
        if "resources" in container:
            container["resources"]["requests"] = {"cpu": "20m", "memory": "128Mi"}
    path.write_text(yaml.safe_dump(document))


def start_old_cluster(story: Story) -> None:
    space = story.space
    story.await_turn()
    with story.step("start the manifests of 13b958d"):
        with tarfile.open(ARCHIVE) as archive:
            archive.extractall(space.folder / "old")
        fit_to_test_cluster(story, space.folder / "old/statefulset.yaml")
        space.run("kubectl apply -f old/")
        story.nodes.await_whole(3)
        story.nodes.ctl("topic create orders --partitions=6 --replicas=3")
        story.start_load()


def check_upgraded(story: Story) -> None:
    story.nodes.await_whole(3)
    for pod in story.nodes.pods().values():
        expect(pod["spec"]["serviceAccountName"] == "quorum", "a pod was not replaced")
    story.space.get("configmap quorum-founded")
    story.space.run("kubectl delete configmap quorum quorum-founding")


def tell_apply(story: Story) -> None:
    space, nodes = story.space, story.nodes
    start_old_cluster(story)
    with story.step("upgrade with kubectl apply"):
        fit_to_test_cluster(story, space.folder / "deploy/kubernetes/statefulset.yaml")
        space.follow("Without Helm")
        check_upgraded(story)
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


def tell_adoption(story: Story) -> None:
    start_old_cluster(story)
    with story.step("upgrade with helm install"):
        story.space.write_values({"profile": "small"})
        story.space.follow("From the plain manifests to Helm")
        check_upgraded(story)
    # Its rolling updates also show that the pods start without the old ConfigMaps.
    secure.migrate(story)
