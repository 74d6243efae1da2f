"""A first install that cannot run on one machine, and a second cluster of one node beside it."""

import re

from manual import LITTLE, ROOT
from namespace import expect, wait_until
from nodes import Nodes
from story import Story


def tell(story: Story) -> None:
    space, first = story.space, story.nodes
    story.await_turn()
    space.write_values(LITTLE)
    with story.step("correct a start that has failed"):
        # The CPU limit slows the start, so that SIGTERM arrives before main() handles signals.
        space.run("helm install quorum deploy/chart -f values.yaml "
                  "--set resources.requests.cpu=10m,resources.limits.cpu=10m")
        wait_until("one pod has the machine", lambda: any(
            status.get("started") or status["ready"] for pod in first.pods().values()
            for status in pod["status"].get("initContainerStatuses", [])))
        expect(not first.ready(), "a pod is ready without the others")
        space.follow("Correct a start that has failed")
        first.await_whole(3)
    with story.step("replace the StatefulSet for larger volumes"):
        before = first.uids()
        space.follow("Enlarge the volumes")
        expect(first.uids() == before, "a pod was restarted")
    story.nodes = second = Nodes(space, "one-quorum")
    upgrade = ("helm upgrade --install one deploy/chart -f values.yaml --wait --wait-for-jobs "
               "--set tls.generate=false --set")
    with story.step("a second cluster, of one node"):
        space.run(f"{upgrade} profile=small,replicas=1,topics[0].name=orders")
        second.await_whole(1)
        expect("orders" not in first.ctl("topic list"), "the two clusters have met")
        story.start_load()
    with story.step("1 to 3 nodes"):
        space.run(f"{upgrade} profile=small,replicas=3,topics[0].name=orders")
        second.await_whole(3)
    with story.step("check the whole history"):
        story.finish_load()
    with story.step("founding=never: a lost namespace stays empty"):
        space.follow("Uninstall")
        space.run("""kubectl delete persistentvolumeclaim data-quorum-{1,2,3}
                     kubectl delete configmap quorum-founded
                     helm install quorum deploy/chart -f values.yaml \
                       --set profile=small,founding=never""")
        for node in (1, 2, 3):
            space.await_log(f"quorum-{node}", "never bootstraps")
        expect(not first.ready(), "a pod is ready")
    with story.step("begin again, with the command of the README"):
        (install,) = re.findall(r"^helm install .*", (ROOT / "README.md").read_text(), re.MULTILINE)
        space.follow("Uninstall")
        # The values name the apiserver, because this cluster has no kube-proxy.
        space.run(f"""kubectl delete persistentvolumeclaim data-quorum-{{1,2,3}}
                      {install} -f values.yaml""")
        first.await_whole(3)
