"""Cases for the members of client/examples. polyglot_test.py builds these programs."""

import itertools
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


def in_java_and_node(scene: Scene) -> None:
    """The members in Java and Node.js print only `own P TOKEN` and `end P TOKEN`, and put their id
    and token into each partition that they get."""
    page = pathlib.Path(ROOT, "client/examples/README.md").read_text()
    programs = itertools.cycle(re.findall(r"(?m)^    (.*) \$nodes orders (?:first|second)$", page))
    cluster = scene.cluster()
    group = scene.group(4, cluster=cluster, topic="stubs")

    def join(name: str) -> Driver:
        words = [*next(programs).split(), group.nodes, group.topic, name]
        return group.adopt(Driver(words, name, name))

    def share(*members: Driver) -> None:
        group.shared_by(*members)
        for one in members:
            for partition, token in one.owned().items():
                signature = f"{one.name} {token}".encode()
                group.wait("the owner signs", lambda: any(
                    entry.value == signature for entry in group.log(partition)))

    java = join("java")
    share(java)
    node = join("node")
    share(java, node)
    before = [java.lines[:], node.lines[:]]
    cluster.kill(group.leader(0))
    cluster.start()
    group.rejoined()
    scene.assertEqual([java.lines, node.lines], before)
    java.must_run = node.must_run = False
    heirs = [join("java"), join("node")]
    scene.assertEqual([java.wait(), node.wait()], [1, 1])
    share(*heirs)
    heirs[0].kill()
    share(heirs[1])
    share(heirs[1], join("last"))
