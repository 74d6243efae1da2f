"""A cluster with the user's own CA. The load has only the token of its service account."""

import socket
import ssl

import history
import manual
from namespace import expect, wait_until
from story import Story

CLIENT = "kubectl exec client -- quorumctl"


def tell(story: Story) -> None:
    space, nodes = story.space, story.nodes
    with story.step("install"):
        space.write_values(manual.example_values())
        space.follow("Make the certificates")
        space.follow("Install with your certificate")
        nodes.await_whole(3)
    story.await_turn()
    with story.step("a pod calls with the token of its service account"):
        story.admit_client()
        load = story.start_load(has_client=True)
    with story.step("only grants open the client port"):
        check_grants(story)
    with story.step("helm test, doctor"):
        space.follow("Check the cluster")
        printed = space.follow("Security")
        expect("not checked" not in printed, f"doctor has not asked all nodes:\n{printed}")
    with story.step("renew the certificate"):
        renew(story)
    with story.step("lose the founder's volume"):
        old = nodes.directories()
        space.follow("Replace a volume")
        space.await_log("quorum-1", "joins the cluster")
        nodes.await_whole(3)
        expect(nodes.directories()[1] != old[1], "node 1 still has its old directory")
    with story.step("3 to 4 to 3 nodes"):
        space.run("helm upgrade quorum deploy/chart --reuse-values --set replicas=4 --wait")
        nodes.await_whole(4)
        nodes.ctl("quorum alter orders:0 --replicas=4,2,3 --wait")
        space.follow("Remove nodes")
        nodes.await_whole(3)
    with story.step("rolling update"):
        before = nodes.uids()
        space.follow("Prevent a second bootstrap")
        nodes.await_whole(3)
        expect(not before & nodes.uids(), "a pod was not replaced")
        expect(not space.get("events --field-selector=reason=FailedPreStopHook")["items"],
               "a pod has not waited before its stop")
    with story.step("recover from the loss of two volumes"):
        # A recovery may lose the newest records, so there must be none on their way.
        load.hold()
        recover(story)
    with story.step("back up, and check the whole history"):
        saved = len(load.values)
        space.follow("Back up")
        story.finish_load()
    with story.step("restore"):
        space.follow("Restore")
        fault = history.first_fault(load.stored(), saved)
        expect(fault is None, f"in the restored log, {fault}")


def check_grants(story: Story) -> None:
    space = story.space
    space.refused(f"{CLIENT} topic delete orders", "manage")
    address = story.nodes.pods()[2]["status"]["podIP"]
    outside = f"quorumctl --bootstrap={address}:7101 --tls-server-name=quorum"
    space.run("mkdir anonymous && cp pki/admin/ca.crt anonymous")
    space.refused(f"{outside} --tls-dir=anonymous topic list", "UNAUTHENTICATED")
    space.run(f"{outside} --tls-dir=pki/admin access list")


def served_certificate(story: Story, address: str) -> bytes:
    context = ssl.create_default_context(cafile=story.space.folder / "pki/admin/ca.crt")
    context.set_alpn_protocols(["h2"])
    with socket.create_connection((address, 7101), 60) as plain:
        with context.wrap_socket(plain, server_hostname="quorum") as secured:
            return secured.getpeercert(binary_form=True) or b""


def renew(story: Story) -> None:
    space, nodes = story.space, story.nodes
    file = space.folder / "pki/nodes/tls.crt"
    old = file.read_text()
    space.follow("Renew the certificate", 1)
    expect(file.read_text() != old, "the certificate is the same")
    new = ssl.PEM_cert_to_DER_cert(file.read_text())
    before = nodes.pods()

    def all_serve_it() -> bool:
        # The kubelet looks at the Secret of a pod when the pod changes, and else once a minute.
        space.run("kubectl annotate pod quorum-{1,2,3} --overwrite touched=$RANDOM")
        return all(served_certificate(story, pod["status"]["podIP"]) == new
                   for pod in before.values())

    wait_until("all nodes serve the new certificate", all_serve_it)
    for node, pod in nodes.pods().items():
        expect(pod["status"]["containerStatuses"] == before[node]["status"]["containerStatuses"],
               f"node {node} was restarted")


def recover(story: Story) -> None:
    space, nodes = story.space, story.nodes
    directories = nodes.directories()
    nodes.lose_volumes(2, 3)
    space.follow("Recover from a lost majority", 0)
    space.follow("Rescue the topics of a volume")
    space.follow("Recover from a lost majority", 1,
                 lost=f"--lost={directories[2]} --lost={directories[3]}")
    space.follow("Recover from a lost majority", 2)
    nodes.await_whole(3)


def migrate(story: Story) -> None:
    """Secures a running cluster of the chart. Its load has no TLS, and lasts to the third step."""
    space, nodes = story.space, story.nodes
    title = "Secure a running cluster"
    with story.step("refuse to turn TLS on at once"):
        for value in ("secretName=quorum-tls", "generate=true"):
            space.refused(f"helm upgrade quorum deploy/chart --reuse-values --set tls.{value}",
                          "from none to all")
    for place, mode in enumerate(("accept", "dial", "peers")):
        with story.step(f"tls.mode={mode}"):
            space.follow(title, place)
            nodes.await_whole(3)
    with story.step("check the whole history"):
        written = story.finish_load()
    with story.step("tls.mode=all"):
        space.follow(title, 3)
        nodes.await_whole(3)
        space.refused(f"{CLIENT} topic list --timeout=15s", "TLS")
        stored = nodes.ctl("read orders:0 --linearizable -o raw").splitlines()
        fault = history.first_fault(stored, written)
        expect(fault is None, f"in the log, {fault}")
