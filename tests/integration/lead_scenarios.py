"""One script of scenarios for the Lead of each client library, on real processes. polyglot_test.py
runs it for Go, Python and C++. lead_group.py describes the program of a member.

usage: lead_scenarios.py QUORUMD PROGRAM [ARGUMENT...]
"""

import contextlib
import functools
import os
import pathlib
import re
import signal
import sys
import tempfile
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import case_report
import generated_stubs
from lead_group import PATIENT, SECONDS, Group, Member
from local_cluster import LocalCluster

# Members may also expire by accident with this setting, so its scenarios allow any move.
HASTY = {"lead.timeout.ms": "2000"}


def in_each_language(scenario: Callable[["Cases", Group], None]) -> Callable[["Cases"], None]:
    """Runs a scenario for all programs at the same time, each with a topic of its own."""

    def run(self: "Cases", language: str) -> None:
        topic = f"{scenario.__name__[5:45]}-{language}"
        with contextlib.closing(Group(self.cluster, topic, [self.programs[language]])) as group:
            scenario(self, group)

    @functools.wraps(scenario)
    def test(self: "Cases") -> None:
        with ThreadPoolExecutor() as pool:
            runs = {language: pool.submit(run, self, language) for language in self.programs}
        errors = {language: done.exception() for language, done in runs.items()}
        failed = {language: error for language, error in errors.items() if error}
        if failed:
            raise BaseExceptionGroup(", ".join(failed), list(failed.values()))

    return test


def counting(group: Group, *names: str) -> list[Member]:
    members = [group.join(name) for name in names]
    for member in members:
        member.count()
    group.shared_by(*members)
    group.progress()
    return members


class Cases(unittest.TestCase):
    """A subclass names the command of each language, and a cluster that other tests share."""

    programs: dict[str, list[str]]
    cluster: LocalCluster

    def setUp(self) -> None:
        self.cluster.start()

    def mixed(self, topic: str) -> Group:
        """A group with members in all languages."""
        group = Group(self.cluster, topic, list(self.programs.values()))
        self.addCleanup(group.close)
        return group

    @in_each_language
    def test_members_join_leave_and_are_killed(self, group: Group) -> None:
        group.create(6)
        a, b = counting(group, "a", "b")
        before = group.shared_by(a, b)

        c = group.join("c")
        c.count()
        after = group.shared_by(a, b, c)
        self.assertEqual({p for p in before if before[p] != after[p]}, set(c.owned()))
        group.wait("the coordinator names each owner", lambda: {
            name: (one.address, {held.partition: held.token for held in one.partitions})
            for name, one in group.described().items()
        } == {one.name: (f"at-{one.name}", one.owned()) for one in (a, b, c)})
        group.progress()

        kept = b.owned() | c.owned()
        a.leave()
        self.assertLessEqual(kept.items(), group.shared_by(b, c).items())
        group.progress()

        kept = c.owned()
        b.kill()
        self.assertLessEqual(kept.items(), group.shared_by(c).items())
        group.progress()
        c.leave()
        group.check_log()

    @in_each_language
    def test_a_paused_owner_is_replaced_and_returns(self, group: Group) -> None:
        group.create(2, HASTY)
        a, b = counting(group, "a", "b")
        a.process.send_signal(signal.SIGSTOP)
        taken = group.shared_by(b)
        group.progress()
        a.process.send_signal(signal.SIGCONT)
        group.wait("a has new grants", lambda: any(
            token > taken[partition] for partition, token in a.owned().items()))
        group.shared_by(a, b)
        group.progress()
        group.check_log()

    @in_each_language
    def test_a_replaced_id_does_not_return(self, group: Group) -> None:
        group.create(2)
        (old,) = counting(group, "a")
        (new,) = counting(group, "a")
        self.assertEqual(old.exit(), "replaced")
        new.leave()
        group.check_log()

    @in_each_language
    def test_a_fenced_writer_gets_a_new_grant(self, group: Group) -> None:
        # The coordinator checks its grants once per timeout, so the writer itself must report.
        # One replica has no elections, after which a partition could stay reserved for that long.
        group.create(2, {"lead.timeout.ms": "300000"}, replicas=1)
        (a,) = counting(group, "a")
        before = a.owned()
        group.fence(1)
        group.wait("a has a new grant", lambda: a.owned().get(1, 0) > before[1])
        group.progress()
        self.assertEqual(a.owned()[0], before[0])
        group.check_log()

    @in_each_language
    def test_a_fenced_idle_owner_gets_a_new_grant(self, group: Group) -> None:
        group.create(1, HASTY)
        a = group.join("a")
        before = group.shared_by(a)
        group.fence(0)
        group.wait("a has a new grant", lambda: a.owned().get(0, 0) > before[0])
        a.count()
        group.progress()
        group.check_log()

    @in_each_language
    def test_state_is_handed_over_whole(self, group: Group) -> None:
        config = {"cleanup.policy": "compact", "segment.bytes": "65536", "lead.standbys": "1"}
        group.create(1, PATIENT | config)
        group.put(0, {b"row%d" % row: bytes(1000) for row in range(500)})

        def is_compacted() -> bool:
            group.put(0, {b"row0": bytes(70_000)})
            return any(answer.HasField("reset") for answer in group.read(0))

        group.wait("the log begins with a snapshot", is_compacted)
        owner = group.join("first")
        group.shared_by(owner)
        self.assertEqual(owner.grants()[0][2:], (500, 0))
        # Each successor reads a part as a standby, and the rest just before its grant.
        for n, end in enumerate((Member.leave, Member.kill), 1):
            successor = group.join(f"next{n}")
            group.wait("it is the standby", lambda: any(
                one.standby for name, one in group.described().items() if name == successor.name))
            group.put(0, {b"new%d-%d" % (n, row): bytes(1000) for row in range(500)})
            group.put(0, {b"row%d" % n: None, b"n": b"%d 0" % n})
            end(owner)
            group.shared_by(owner := successor)
            self.assertEqual(owner.grants()[0][2:], (501 + 499 * n, n))

    @in_each_language
    def test_a_missing_topic_is_an_error(self, group: Group) -> None:
        self.assertRegex(group.join("early").exit(), "^error .*UNKNOWN_TOPIC_OR_PARTITION")
        group.create(2)
        a = group.join("a")
        group.shared_by(a)
        group.delete()
        self.assertRegex(a.exit(), "^error .*UNKNOWN_TOPIC_OR_PARTITION")

    def test_restarts_of_the_nodes_move_nothing(self) -> None:
        group = self.mixed("lead-restarts")
        group.create(3, {"lead.timeout.ms": "60000"})
        members = counting(group, "a", "b", "c")
        before = [member.lines[:] for member in members]

        def recover() -> None:
            self.cluster.start()
            group.rejoined()
            group.progress()

        for node in self.cluster.addresses:
            self.assertEqual(self.cluster.terminate(node), 0)
            recover()
        self.cluster.kill(self.cluster.leader(group.topic, 0)[0])
        recover()
        self.assertEqual([member.lines for member in members], before)
        group.check_log()

    def test_a_thousand_shards(self) -> None:
        # On a busy machine, so many partitions would break the short timeouts between nodes.
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.cluster = self.enterContext(LocalCluster(self.cluster.quorumd, folder, nodes=1))
        self.cluster.start()
        group = self.mixed("lead-thousand")
        group.create(1000, PATIENT | {"lead.standbys": "1"}, replicas=1)
        a, b, c = (group.join(name) for name in "abc")
        group.shared_by(a, b, c)
        c.kill()
        group.shared_by(a, b)
        a.leave()
        group.shared_by(b)
        b.leave()

    def check_plain_stubs(self) -> None:
        """The members of client/examples print only `own P TOKEN` and `end P TOKEN`, and put their
        id and token into each partition that they get."""
        page = pathlib.Path(generated_stubs.ROOT, "client/examples/README.md").read_text()
        lines = re.findall(r"(?m)^    (.*) \$nodes orders (?:first|second)$", page)
        group = Group(self.cluster, "lead-stubs", [line.split() for line in lines])
        self.addCleanup(group.close)
        group.create(4, {"lead.timeout.ms": "60000"})

        def share(*members: Member) -> None:
            group.shared_by(*members)
            for one in members:
                for partition, token in one.owned().items():
                    signature = f"{one.name} {token}".encode()
                    group.wait("the owner signs", lambda: signature in group.values(partition))

        java = group.join("java")
        share(java)
        node = group.join("node")
        share(java, node)
        before = [java.lines[:], node.lines[:]]
        self.cluster.kill(self.cluster.leader(group.topic, 0)[0])
        self.cluster.start()
        group.rejoined()
        self.assertEqual([java.lines, node.lines], before)
        heirs = [group.join("java"), group.join("node")]
        self.assertEqual([one.process.wait(SECONDS) for one in (java, node)], [1, 1])
        share(*heirs)
        heirs[0].kill()
        share(heirs[1])
        share(heirs[1], group.join("last"))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        generated_stubs.make(os.path.join(folder, "stubs"))
        with LocalCluster(sys.argv[1], folder) as Cases.cluster:
            Cases.programs = {"member": sys.argv[2:]}
            case_report.main()
