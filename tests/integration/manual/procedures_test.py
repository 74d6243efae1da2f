"""Runs the procedures of docs/operations that change a cluster, as they are written there.

usage: procedures_test.py QUORUMD QUORUMCTL RECORDED_LOAD

Clients write and read all the time (steady_clients.py), and every answer about the health of the
cluster is compared with the truth (truth_watch.py).
"""

import os
import sys
import tempfile
import unittest

import case_report
import generated_stubs
import operations_document
from operations_document import Block
from steady_clients import CppClients, PythonClients, RecordedLoad
from truth_watch import TruthWatch

QUORUMD, QUORUMCTL, RECORDED_LOAD = (os.path.abspath(path) for path in sys.argv[1:4])
NODES = [1, 2, 3, 4, 5]
ADDRESSES = [f"127.0.0.1:710{node}" for node in NODES]
# The clients know the addresses after the renaming too, as the document recommends.
ALL_ADDRESSES = ADDRESSES + [f"127.0.0.2:710{node}" for node in (1, 2, 3)]
REPLACE, ADD, ALTER, DRAIN, RENAME = operations_document.CHANGES
# The small segments make new replicas load snapshots.
TOPICS = """quorumctl topic create recorded --partitions=3 --replicas=3
for client in cpp python; do
  quorumctl topic create $client-log --replicas=3
  quorumctl topic create $client-table --replicas=3 --config=cleanup.policy=compact \\
    --config=segment.bytes=4096
done"""
CLIENT_TOPICS = ["cpp-log", "cpp-table", "python-log", "python-table"]


class ProceduresTest(unittest.TestCase):
    """The tests are steps in the life of one cluster, and run in the order of their names."""

    @classmethod
    def setUpClass(cls):
        scratch = tempfile.TemporaryDirectory()
        cls.addClassCleanup(scratch.cleanup)
        generated_stubs.make(os.path.join(scratch.name, "stubs"))
        cls.sections = operations_document.sections()
        cls.shell = operations_document.Shell(scratch.name, [QUORUMD, QUORUMCTL])
        cls.addClassCleanup(cls.shell.close)
        for title in operations_document.SETUP:
            for block in cls.sections[title]:
                cls.shell.run(block)
        cls.shell.run(Block(TOPICS, []))
        cls.clients = [
            RecordedLoad(RECORDED_LOAD, "recorded", 3, ALL_ADDRESSES),
            CppClients(QUORUMCTL, ALL_ADDRESSES, CLIENT_TOPICS[:2]),
            PythonClients(ALL_ADDRESSES, CLIENT_TOPICS[2:]),
        ]
        cls.watch = TruthWatch(QUORUMCTL, ",".join(ALL_ADDRESSES), NODES)
        cls.addClassCleanup(cls.watch.stop)
        cls.broken = False

    def setUp(self):
        self.assertFalse(self.broken, "an earlier step has failed")
        type(self).broken = True
        self.watch.await_agreement(self.watch.is_settled)

    def run_blocks(self, blocks):
        for block in blocks:
            self.shell.run(block)
            for client in self.clients:
                client.await_progress()

    def finish(self, voting_nodes):
        """Waits until nothing moves, and until exactly these nodes run and vote."""
        def is_reached():
            voting = {node for each in self.watch.partitions for node in each.voters}
            return self.watch.is_settled() and voting == set(self.watch.nodes) == set(voting_nodes)

        self.watch.await_agreement(is_reached)
        type(self).broken = False
        lies, self.watch.lies = self.watch.lies, []
        self.assertEqual(lies, [])

    def tearDown(self):
        if self.broken:
            self.shell.show_logs()

    def metric(self, name):
        return sum(node.metrics[name] for node in self.watch.nodes.values())

    def test_1_replace_a_disk(self):
        loss, *repair = self.sections[REPLACE]
        self.run_blocks([loss])
        self.watch.await_agreement(lambda: all(each.last for each in self.watch.partitions))
        self.assertEqual([node.stoppable for node in self.watch.nodes.values()], [False, False])
        self.run_blocks(repair)
        self.finish([1, 2, 3])
        for change in ("added", "removed"):
            changes = self.metric(f'quorum_voter_changes_total{{change="{change}"}}')
            self.assertGreaterEqual(changes, len(self.watch.partitions), change)

    def test_2_add_nodes(self):
        self.run_blocks(self.sections[ADD])

        def old_topics_have_moved():
            old = [each for each in self.watch.partitions if not each.name.startswith("visits")]
            return {4, 5} <= {node for each in old for node in each.voters}

        self.watch.await_agreement(old_topics_have_moved)
        self.finish(NODES)
        for each in self.watch.partitions:
            self.assertEqual({node % 3 for node in each.voters}, {0, 1, 2}, f"racks of {each}")

    def test_3_one_three_five_three_one(self):
        creation, steps, *rest = self.sections[ALTER]
        self.run_blocks([creation])
        load = RecordedLoad(RECORDED_LOAD, "ledger", 1, ADDRESSES)
        load.await_progress()
        commands = steps.commands.splitlines()
        self.assertEqual([command.count(",") + 1 for command in commands], [3, 5, 3, 1])
        for command in commands:
            self.shell.run(Block(command, steps.expected if command == commands[-1] else []))
            print(f"{command}: longest gap between acknowledgements: {load.await_progress()} ms")
        load.check()
        self.run_blocks(rest)
        self.finish(NODES)

    def test_4_clients_follow_their_partitions_to_other_nodes(self):
        """Afterwards the nodes that are drained next lead the partitions of the clients."""
        for replicas in ("1", "4,5,3"):
            alter = f"quorumctl quorum alter --replicas={replicas}"
            moves = [f"{alter} {topic}" for topic in CLIENT_TOPICS]
            waits = [f"{move} --wait" for move in moves]
            self.run_blocks([Block("\n".join(moves + waits), [])])
        self.finish(NODES)

    def test_5_drain_and_remove(self):
        drain, *rest = self.sections[DRAIN]
        self.run_blocks([drain])
        self.watch.await_agreement(lambda: self.metric("quorum_drained") == 2)
        for node in (4, 5):
            self.assertTrue(self.watch.nodes[node].stoppable and self.watch.nodes[node].ready)
        # The drained nodes delete all their replicas, except their copy of the catalog.
        self.watch.await_agreement(
            lambda: all(self.watch.nodes[node].metrics["quorum_replicas"] == 1 for node in (4, 5)))
        self.run_blocks(rest)
        self.finish([1, 2, 3])

    def test_6_rename_all_nodes(self):
        self.run_blocks(self.sections[RENAME])
        self.finish([1, 2, 3])

    def test_7_no_client_has_lost_or_repeated_a_record(self):
        for client in self.clients:
            client.check()
        self.assertEqual(self.metric("quorum_bugs_total"), 0)
        self.finish([1, 2, 3])


if __name__ == "__main__":
    operations_document.enter_namespaces()
    case_report.main()
