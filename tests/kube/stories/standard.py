"""An install that names no certificate is secure, and the commands of its notes work."""

import re

import manual
import yaml
from namespace import expect
from story import Story

CLIENT = "kubectl exec client -- quorumctl"
CREDENTIALS = "kubectl get secret/quorum-tls configmap/quorum-ca -o jsonpath='{.items[*].data}'"


def tell(story: Story) -> None:
    space, nodes = story.space, story.nodes
    with story.step("install"):
        space.write_values(manual.example_values())
        space.follow("Install")
        nodes.await_whole(3)
        space.get("networkpolicy quorum")
    story.await_turn()
    with story.step("the notes: a pod with one grant appends, grpcurl reads"):
        notes = space.run("helm get notes quorum")
        printed = space.run("".join(re.findall(r"(?m)^    (.*\n)", notes)))
        # The values "world" and "pod", in base64.
        expect('"d29ybGQ="' in printed and '"cG9k"' in printed, f"the notes print:\n{printed}")
        space.refused(f"{CLIENT} read hello:0", "ACCESS_DENIED")
    with story.step("a stranger's pod is denied"):
        deny_stranger(story)
    with story.step("a pod and a machine connect"):
        story.admit_client()
        story.start_load(has_client=True)
        space.follow("Connect from your machine")
    credentials = space.run(CREDENTIALS)
    with story.step("the Job has few rights, and may run again"):
        repeat_job(story)
    with story.step("a fourth node joins"):
        space.run("helm upgrade quorum deploy/chart -f values.yaml --set replicas=4 --wait")
        nodes.await_whole(4)
        nodes.ctl("quorum alter orders:0 --replicas=4,2,3 --wait")
        expect(space.run(CREDENTIALS) == credentials, "the certificate or its CA has changed")
    with story.step("check the whole history"):
        story.finish_load()


def deny_stranger(story: Story) -> None:
    """The pod has the CA, which is no secret, and a valid token of an account without a grant."""
    space = story.space
    _, pod = yaml.safe_load_all((space.folder / "deploy/client-pod.yaml").read_text())
    pod["metadata"]["name"] = "stranger"
    del pod["spec"]["serviceAccountName"]
    (container,) = pod["spec"]["containers"]
    container["env"] = [{"name": "QUORUM_BOOTSTRAP", "value": "quorum:7101"}]
    space.create(pod)
    space.run("kubectl wait --for=condition=Ready pod/stranger --timeout=5m")
    plain = "kubectl exec stranger -- quorumctl --timeout=15s"
    anonymous = f"{plain} --tls-dir=/etc/quorum-ca --tls-server-name=quorum"
    space.refused(f"{plain} topic delete hello", "TLS")
    for words in ("topic delete hello", "append hello:0 stranger", "read hello:0"):
        space.refused(f"{anonymous} {words}", "UNAUTHENTICATED")
        space.refused(f"{anonymous} --token-file=/var/run/quorum/token {words}",
                      "ACCESS_DENIED")
    space.refused(f"{anonymous} --bootstrap=quorum-peers:7301 --direct topic delete hello",
                  "certificate")
    expect(story.nodes.ctl("read hello:0 -o raw").split() == ["world", "pod"], "hello has changed")


def repeat_job(story: Story) -> None:
    space = story.space
    as_issuer = f"kubectl --as=system:serviceaccount:{space.name}:quorum-issuer"
    for words in ("list secrets", "get secret/other", "update secret/quorum-tls",
                  "delete secret/quorum-tls", "update configmap/quorum-ca"):
        answer = space.attempt(f"{as_issuer} auth can-i {words}").stdout.strip()
        expect(answer == "no", f"the Job may {words}: {answer}")
    job = yaml.safe_load(space.run(
        "helm template quorum deploy/chart -f values.yaml --show-only templates/issuer.yaml"
    ).rpartition("\n---\n")[2])
    job["metadata"]["name"] = "again"
    job["spec"] |= {"parallelism": 3, "completions": 3, "backoffLimit": 0}
    space.run("kubectl delete configmap quorum-ca")
    space.create(job)
    space.run("kubectl wait --for=condition=Complete job/again --timeout=4m")
