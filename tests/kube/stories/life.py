"""The whole life of a cluster with the secure defaults, while a pod of another namespace writes."""

import shutil
import time
from pathlib import Path
from typing import Any

import history
import manual
from load import Load
from namespace import Namespace, expect, wait_until
from nodes import Nodes
from stories import keys, routine
from story import Story

CLIENT = "kubectl exec -n shop client -- quorumctl"
INSTALL = "helm upgrade --install quorum deploy/chart -f values.yaml --wait --wait-for-jobs"
APPLY = "helm template quorum deploy/chart -f values.yaml -n life {} | kubectl apply -f -"
CA = "get configmap quorum-ca -o jsonpath='{.data.ca\\.crt}'"
GRANT = {"principal": "cn:guest", "role": "read", "topic": "orders"}


def values(**changes: Any) -> dict[str, Any]:
    given = manual.example_values() | manual.example_values(manual.CONNECT) | manual.LITTLE
    return given | {"tls": {"rotationPause": "45s"}} | changes


def tell(story: Story) -> None:
    space, nodes = story.space, story.nodes
    with story.step("free the name of a release whose namespace is gone"):
        space.run("kubectl create namespace shop")
        space.write_values(values())
        free_name(space)
    story.await_turn()
    with story.step("two commands, and a pod of another namespace appends"):
        space.follow(manual.CONNECT)
        nodes.await_whole(3)
        story.load = Load(space, enter_client(space))
    with story.step("the same cleanup spares a release that exists"):
        space.follow("Uninstall", 1)
        space.run("kubectl get -n shop service/quorum role/quorum-ca rolebinding/quorum-ca")
    with story.step("each name of the Service is in the certificate"):
        for name in ("quorum", "quorum.life", "quorum.life.svc", "quorum.life.svc.cluster.local"):
            space.run(f"{CLIENT} --bootstrap={name}:7101 --tls-server-name={name} access whoami")
        space.refused("kubectl --as=system:serviceaccount:life:quorum-ca -n shop "
                      "create configmap other", "forbidden")
    change_nodes(story)
    with story.step("reinstall on the old volumes"):
        directories = nodes.directories()
        space.follow("Uninstall")
        space.run(INSTALL)
        nodes.await_whole(3)
        expect(nodes.directories() == directories, "a node has a new directory")
    with story.step("rotate the apiserver's signing key"):
        keys.rotate_key(space)
        start_new_client(space)
    with story.step("apply the output of helm template twice"):
        apply_templates(story)
    with story.step("a deleted Secret gets no second CA, and returns"):
        delete_secret(story)
    with story.step("replace the certificate and its CA"):
        replace_certificate(story)
    restore(story)


def free_name(space: Namespace) -> None:
    # No machine has this label, so no pod starts, and the namespace ends quickly.
    space.run("""helm install quorum deploy/chart -f values.yaml -n gone --create-namespace \\
                   --set nodeSelector.absent=label
                 kubectl delete namespace gone""")
    space.refused(INSTALL, "invalid ownership metadata")
    space.follow("Uninstall", 1)


def enter_client(space: Namespace) -> str:
    """A command for quorumctl in the pod. Unlike `kubectl exec`, it outlives the apiserver."""
    (status,) = space.get("pod client -n shop")["status"]["containerStatuses"]
    container = status["containerID"].rpartition("/")[2]
    pid = space.run(f"grep -ls {container} /proc/[0-9]*/cgroup || true").split("/")[2]
    variables = Path(f"/proc/{pid}/environ").read_text().replace("\0", " ")
    return f"env -i {variables} {shutil.which('nsenter')} --target {pid} --mount --net quorumctl"


def start_new_client(space: Namespace, release: str = "quorum") -> None:
    """A new pod, with a new token and the current CA, must be able to append."""
    pod = (space.folder / "deploy/client-pod.yaml").read_text()
    # The manual says that a release's name changes only these three settings.
    for setting in ('"{}:7101"', "name: {}-ca", "audience: {},"):
        pod = pod.replace(setting.format("quorum"), setting.format(release))
    space.run("""sed '/^kind: Pod/,$s/^  name: client/  name: new/' | kubectl apply -n shop -f -
                 kubectl wait -n shop --for=condition=Ready pod/new --timeout=4m
                 kubectl exec -n shop new -- quorumctl append orders:1 new --timeout=2m
                 kubectl delete -n shop pod new --now""", pod)


def change_nodes(story: Story) -> None:
    space, nodes = story.space, story.nodes
    with story.step("3 to 5 to 3 nodes"):
        space.follow("Add nodes")
        nodes.await_whole(5)
        nodes.ctl("quorum alter orders:0 --replicas=4,5,3 --wait")
        space.follow("Remove nodes")
        nodes.await_whole(3)
    with story.step("drain the machine"):
        # All pods share one machine, so the budget must let exactly one node go.
        try:
            space.refused(f"kubectl drain node --timeout={routine.HOLD_SECONDS}s "
                          "--pod-selector=app.kubernetes.io/instance=quorum", "disruption budget")
            expect(len(nodes.ready()) == 2, f"the ready nodes are {nodes.ready()}")
        finally:
            space.run("kubectl uncordon node")
        nodes.await_whole(3)
    with story.step("lose a volume"):
        old = nodes.directories()
        nodes.lose_volumes(1)
        space.await_log("quorum-1", "joins the cluster")
        nodes.await_whole(3)
        expect(nodes.directories()[1] != old[1], "node 1 still has its old directory")


def apply_templates(story: Story) -> None:
    space, nodes = story.space, story.nodes
    before = nodes.uids(), space.run(f"kubectl {CA}")
    nodes.ctl("access grant cn:by-hand read orders")
    for _ in range(2):
        space.run(APPLY.format(""))
    # The second change returns to values whose Job has run before.
    for grants in ([GRANT], []):
        space.write_values(values(grants=values()["grants"] + grants))
        space.run(APPLY.format("--no-hooks"))
        wait_until(f"the further grants are {grants}", lambda wanted=bool(grants): (
            GRANT["principal"] in nodes.ctl("access list")) == wanted)
    expect("cn:by-hand" in nodes.ctl("access list"), "an administrator's grant was revoked")
    expect((nodes.uids(), space.run(f"kubectl {CA}")) == before, "a pod or the CA was replaced")


def delete_secret(story: Story) -> None:
    space = story.space
    (job,) = (name for name in space.run("kubectl get jobs -o name").split() if "issuer" in name)
    space.run(f"kubectl delete secret/quorum-tls {job} --cascade=foreground")
    space.run(APPLY.format("--no-hooks"))
    wait_until("the Job refuses", lambda: "would lock out" in space.attempt(
        f"kubectl logs -l job-name={job.partition('/')[2]}").stdout)
    space.refused("kubectl get secret quorum-tls", "NotFound")
    space.follow("Bring a deleted Secret back")
    start_new_client(space)


def replace_certificate(story: Story) -> None:
    space, nodes = story.space, story.nodes
    old = space.run(f"kubectl {CA}")
    # The kubelet updates a pod's files when the pod changes, and otherwise once a minute.
    touch = ("kubectl annotate pod quorum-{1,2,3} --overwrite touched=$RANDOM; "
             "kubectl annotate -n shop pod client --overwrite touched=$RANDOM")
    space.run(f"(while test ! -e rotated; do {touch}; sleep 5; done) >/dev/null 2>&1 &")
    try:
        space.follow("Renew the certificate")
        new = space.run(f"kubectl {CA}")
        expect(new != old and new.count("BEGIN") == 1, f"the ConfigMap has:\n{new}")
        expect(len(space.get("secret quorum-tls")["data"]) == 3, "the Secret has further keys")
        wait_until("the application has it", lambda: space.run(f"kubectl -n shop {CA}") == new)
        # The nodes get the last step too.
        time.sleep(10)
    finally:
        (space.folder / "rotated").touch()
    start_new_client(space)
    # The load and the other nodes must connect again.
    nodes.evict(2)
    nodes.await_whole(3)


def restore(story: Story) -> None:
    space, old, new = story.space, story.nodes, Nodes(story.space, manual.NEW_RELEASE)
    with story.step("check the whole history"):
        written = story.finish_load()
    with story.step("the schedule makes a backup"):
        space.run(f"{INSTALL} --force-conflicts --set 'backup.schedule=* * * * *'")
        wait_until("a backup is complete",
                   lambda: "lastSuccessfulTime" in space.get("cronjob quorum-backup")["status"])
    with story.step("restore it into a release of another name"):
        before = old.uids(), old.topic_id()
        # Without grants in the values, the client has only the restored ones.
        space.write_values(values(grants=[], founding="never"))
        printed = space.follow(manual.ANEW)
        expect("done: access grant cn:by-hand" in printed, f"the restore prints:\n{printed}")
        new.await_whole(3)
        fault = history.first_fault(new.stored(), written)
        expect(fault is None, f"in the restored log, {fault}")
        expect((old.uids(), old.topic_id()) == before, "the old release has changed")
    with story.step("a client of the new release appends"):
        read = "read orders:1 --linearizable -o raw --timeout=2m"
        records = new.ctl(read).split()
        start_new_client(space, new.name)
        expect(new.ctl(read).split() == [*records, "new"], "the new release lacks the record")
    with story.step("the last grant leaves the values"):
        for grants in (values()["grants"], []):
            space.write_values(values(grants=grants, founding="never"))
            space.run(INSTALL.replace("quorum", new.name))
        listed = new.ctl("access list")
        expect("shop" not in listed and "cn:by-hand" in listed, f"the grants are:\n{listed}")
