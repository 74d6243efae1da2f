"""Cases for the members of client/examples. polyglot_test.py builds these programs."""

import pathlib
import re

from drivers import Driver
from generated_stubs import ROOT
from scene import Scene


def in_cpp(scene: Scene) -> None:
    group = scene.group(2, topic="example")
    words = [f"{ROOT}/client/examples/cpp/build/member", group.nodes, group.topic]
    for name in "ab":
        member = group.adopt(Driver([*words, name], name, name))
        member.tell("count")
        group.shared_by(member)
        group.progress()
        member.leave()
    group.check_counts()


def in_java(scene: Scene) -> None:
    """The member prints only `own P TOKEN` and `end P TOKEN`, and puts its id and token into each
    partition that it gets."""
    page = pathlib.Path(ROOT, "client/examples/README.md").read_text()
    (program,) = re.findall(r"(?m)^    (.*) \$nodes orders first$", page)
    cluster = scene.cluster()
    group = scene.group(4, cluster=cluster, topic="signed")

    def join(name: str) -> Driver:
        words = [*program.split(), group.nodes, group.topic, name]
        return group.adopt(Driver(words, name, name))

    def share(*members: Driver) -> None:
        group.shared_by(*members)
        for one in members:
            for partition, token in one.owned().items():
                signature = f"{one.name} {token}".encode()
                group.wait("the owner signs", lambda: any(
                    entry.value == signature for entry in group.log(partition)))

    first = join("first")
    share(first)
    second = join("second")
    share(first, second)
    before = [first.lines[:], second.lines[:]]
    cluster.kill(group.leader(0))
    cluster.start()
    group.rejoined()
    scene.assertEqual([first.lines, second.lines], before)
    first.must_run = second.must_run = False
    heirs = [join("first"), join("second")]
    scene.assertEqual([first.wait(), second.wait()], [1, 1])
    share(*heirs)
    heirs[0].kill()
    share(heirs[1])
    share(heirs[1], join("last"))
