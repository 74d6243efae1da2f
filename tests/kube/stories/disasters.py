"""Events that stop a whole cluster. It must come back with its records, or wait and say why."""

import history
import manual
from load import Load
from namespace import expect
from nodes import Nodes
from story import Story


def tell(story: Story) -> None:
    space, nodes = story.space, story.nodes
    with story.step("install"):
        space.write_values(manual.example_values() | manual.PLAIN)
        space.follow("Install")
        nodes.await_whole(3)
    story.await_turn()
    load = story.start_load()
    with story.step("uninstall, and install again"):
        directories = nodes.directories()
        space.follow("Uninstall")
        expect(not nodes.pods(), "the commands have returned before the pods were gone")
        space.follow("Install")
        nodes.await_whole(3)
        expect(nodes.directories() == directories, "a node has a new directory")
    with story.step("back up"):
        saved = len(load.values)
        space.follow("Back up")
    with story.step("stream a backup out of Kubernetes"):
        space.follow("Back up", 1)
        # The last upgrade starts the Job of the topics, which must not outlast the old cluster.
        space.run("kubectl wait --for=condition=Complete job --all --timeout=4m")
    with story.step("check the whole history"):
        story.finish_load()
    lose_everything(story, load, saved)
    with story.step("restore the stream into a new release"):
        (file,) = space.folder.glob("quorum-*.tar")
        space.write_values(manual.example_values() | manual.PLAIN | manual.LITTLE)
        space.follow(manual.ANEW, 1, file=file.name)
        fault = history.first_fault(Nodes(space, manual.NEW_RELEASE).stored(), saved)
        expect(fault is None, f"in the new release's log, {fault}")


def lose_everything(story: Story, load: Load, saved: int) -> None:
    space, nodes = story.space, story.nodes
    topic_id = nodes.topic_id()
    with story.step("lose all volumes: the pods wait, and say why"):
        nodes.lose_volumes(1, 2, 3)
        space.await_log("quorum-1", "has existed")
        space.await_log("quorum-2", "not ready")
        expect(not nodes.ready(), "a pod is ready")
    with story.step("pods that wait end on SIGTERM"):
        # Kubernetes would kill them only after ten minutes, which outlasts this wait.
        nodes.delete(1, 2)
    with story.step("begin again: the Job makes the topics once more"):
        space.follow("Begin again after all volumes are lost")
        nodes.await_whole(3)
        expect("orders" not in nodes.ctl("topic list"), "a topic exists before the Job has run")
        space.follow("Rerun the Jobs")
        expect("orders" in nodes.ctl("topic list"), "the Job has not made the topic")
        nodes.await_whole(3)
    with story.step("an old reader is refused"):
        space.refused(f"kubectl exec client -- quorumctl tail orders:0 --until-end --id={topic_id}",
                      topic_id)
    with story.step("restore"):
        space.follow("Restore")
        fault = history.first_fault(load.stored(), saved)
        expect(fault is None, f"in the restored log, {fault}")
