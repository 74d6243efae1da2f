"""Runs docs/operations/recover.md, as it is written there.

usage: recovery_test.py QUORUMD QUORUMCTL RECORDED_LOAD

A client appends from before the loss to the end. The survivor is frozen for a moment before the
loss, so that acknowledged records and a topic are really lost. The producers, tails and tables
of C++ and Python pause meanwhile, so that they lose no record. They must go on through the recovery
without a restart. From the recovery on, every answer about the health of the cluster is compared
with the truth (truth_watch.py).
"""

import os
import re
import sys
import tempfile
import threading
import unittest

import case_report
import generated_stubs
import operations_document
from local_cluster import wait_until
from operations_document import Block
from steady_clients import CppClients, PythonClients, RecordedLoad
from truth_watch import TruthWatch

QUORUMD, QUORUMCTL, RECORDED_LOAD = (os.path.abspath(path) for path in sys.argv[1:4])
ADDRESSES = [f"127.0.0.1:710{node}" for node in (1, 2, 3)]
CLIENT_TOPICS = ["cpp-log", "cpp-table", "python-log", "python-table"]
LOST = "--lost=3f2a41bd-9b0e-4c55-a6f5-1d1c8e0f9a0"
BLOCKS = operations_document.blocks("recover.md")
# Node 3 leads, so its snapshot has seen the later writes of both other nodes.
RESTORE_SNAPSHOTS = """
until quorumctl elect orders:0 --to=3; do sleep 0.2; done
for node in 1 2 3; do
  quorumctl append orders:0 before-snapshot-$node
  kill -STOP ${pid[$node]}; sleep 0.2; cp -a node$node snapshot$node; kill -CONT ${pid[$node]}
  for record in 1 2 3; do quorumctl append orders:0 after-snapshot-$node; sleep 0.5; done
done
kill -KILL ${pid[@]}; wait ${pid[@]} || true
for node in 1 2 3; do rm -r node$node; mv snapshot$node node$node; start $node; done
until (quorumctl doctor || true) | grep -A 5 'the cluster cannot start'; do sleep 1; done
"""


class Writer:
    """Appends numbers to ledger:0, each once, and notes (offset, value) of each success."""

    def __init__(self):
        self.acknowledged = []
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._write, daemon=True)
        self._thread.start()

    def _write(self):
        import grpc
        from quorum.v1 import log_pb2, log_pb2_grpc, record_pb2

        def connect(failures):
            """A new channel, because an old one waits long before it tries a dead node again."""
            options = [("grpc.use_local_subchannel_pool", 1)]
            address = ADDRESSES[failures % len(ADDRESSES)]
            return log_pb2_grpc.LogServiceStub(grpc.insecure_channel(address, options))

        number = failures = 0
        stub = connect(failures)
        while not self._stopping.wait(0.01):
            number += 1
            records = [record_pb2.Record(value=str(number).encode())]
            request = log_pb2.AppendRequest(topic="ledger", partition=0, records=records)
            try:
                answer = stub.Append(request, timeout=2)
                self.acknowledged.append((answer.base_offset, str(number)))
            except grpc.RpcError:
                failures += 1
                stub = connect(failures)

    def await_progress(self):
        enough = len(self.acknowledged) + 20
        wait_until("acknowledgements", lambda: len(self.acknowledged) >= enough)

    def stop(self):
        self._stopping.set()
        self._thread.join()


class RecoveryTest(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        generated_stubs.make(os.path.join(scratch.name, "stubs"))
        self.sections = operations_document.sections()
        self.shell = operations_document.Shell(scratch.name, [QUORUMD, QUORUMCTL])
        self.addCleanup(self.shell.close)
        for title in operations_document.SETUP:
            for block in self.sections[title]:
                self.shell.run(block)

    def run_line(self, line):
        return self.shell.run(Block(line, []))

    def expect_refusal(self, line, code, text):
        self.shell.run(Block(f'{line} || echo "exit code $?."', [f"exit code {code}.", text]))

    def check_survivor_tells_the_truth(self):
        self.run_line("while curl -sf 127.0.0.1:7201/stoppable; do sleep 0.2; done")
        polls = "curl -s 127.0.0.1:7201/metrics | grep 'Prospective\"} [1-9]'"
        self.run_line(f"until {polls}; do sleep 0.2; done")
        # A node that serves does not become unready because of others.
        self.run_line("curl -sf 127.0.0.1:7201/readyz")
        # The survivor's own leaders resign after one and a half fetch timeouts.
        self.run_line("until (quorumctl status || :) | grep 'no leader: 10'; do sleep 0.2; done")
        self.expect_refusal("quorumctl status", 10, "not counted, because they have no leader: 10")

    def check_refusals_of_the_plan(self):
        plan = "quorumctl recover plan --to=refused.plan"
        both = f"{LOST}2 {LOST}3"
        self.expect_refusal(f"{plan} node1.inspection {LOST}2", 5, "neither inspected nor lost")
        self.expect_refusal(f"{plan} missing.inspection {both}", 1, "missing.inspection")
        self.expect_refusal(f"{plan} node1.inspection --lost=2", 2, "list of directory ids")
        self.run_line("head -n 2 node1.inspection > cut.inspection")
        self.expect_refusal(f"{plan} cut.inspection {both}", 1, "cut short")
        self.run_line("quorumd recover inspect --data-dir=lost2 > node2.inspection")
        self.expect_refusal(f"{plan} node[12].inspection {LOST}3", 5, "still has its majority")
        self.run_line("test ! -e refused.plan")

    def check_loss_begins_at_the_committed_offset(self):
        """This survivor knows of no commit, so none of its records may be the acknowledged ones."""
        self.run_line("sed '$d; s/ committed=[0-9:]*/ committed=0:0/' node1.inspection > unsure")
        self.run_line('digest=$(sha256sum < unsure); echo "sha256=${digest%% *}" >> unsure')
        text = self.run_line(f"quorumctl recover plan unsure {LOST}2 {LOST}3 --to=unused -o json")
        self.assertEqual(set(re.findall(r'"lostFrom":"(\d+)"', text)), {"0"})
        self.assertRegex(text, r'"keptEnd":"[1-9]')

    def check_refusals_of_apply(self, number):
        apply = "quorumd recover apply recovery.plan --data-dir"
        self.expect_refusal(f"{apply}=node1", 2, "LOSS_NOT_ACCEPTED")
        self.expect_refusal(f"{apply}=node1 --accept-loss={number + 1}", 2, "LOSS_NOT_ACCEPTED")
        self.expect_refusal(f"{apply}=lost2 --accept-loss={number}", 3, "DIRECTORY_MISMATCH")
        self.expect_refusal("quorumd recover apply node1.inspection --data-dir=node1", 2, "no plan")
        self.expect_refusal("quorumd recover apply - --data-dir=node1 </dev/null", 2, "input is no")
        self.expect_refusal("quorumd recover apply missing --data-dir=node1", 2, "cannot be read")
        self.expect_refusal("quorumd recover --data-dir=node1", 2, "USAGE")
        self.run_line("quorumd recover inspect --data-dir=node1 | cmp - node1.inspection")

    def dump(self, directory, partition):
        """Returns the text of the dump, and the values by their offsets."""
        text = self.run_line(f"quorumd dump log --data-dir={directory} --partition={partition} "
                             "--records --max-batches=1000000")
        values = re.findall(r'^offset=(\d+) value="?(\d+)', text, re.MULTILINE)
        return text, {int(offset): value for offset, value in values}

    def topic_id(self, name):
        text = self.run_line(f"quorumctl topic describe {name} -o json")
        return int(re.search(r'"topicId":"(\d+)"', text).group(1))

    def await_same_ends(self, topic):
        def ends():
            text = self.run_line(f"quorumctl quorum describe {topic}:0 -o json")
            return re.findall(r'"logEndOffset":"(\d+)"', text)

        wait_until(f"all voters have {topic}", lambda: len(set(found := ends())) == 1 < len(found))

    def test_all_volumes_are_restored_from_snapshots(self):
        (recover,) = BLOCKS[6:]
        said = self.run_line(RESTORE_SNAPSHOTS)
        self.assertIn(f"recover plan node3.inspection {LOST}1 {LOST}2 ", said)
        self.assertNotRegex(self.run_line("quorumctl doctor || true"), "start the voters|wait if")
        self.shell.run(recover)
        self.run_line("rm -r node1 node2")
        self.shell.run(Block(BLOCKS[5].commands.replace("in 2 3", "in 1 2"), []))
        self.run_line("until quorumctl elect orders:0 --to=1; do sleep 0.2; done")
        self.run_line("quorumctl append orders:0 restored")

    def test_two_disks_of_three_are_lost(self):
        loss, inspect, plan, apply, returning, replace = BLOCKS[:6]
        self.run_line("quorumctl topic create ledger --replicas=3")
        self.run_line("quorumctl topic create recorded --partitions=3 --replicas=3")
        for topic in CLIENT_TOPICS:
            policy = "--config=cleanup.policy=compact" if topic.endswith("table") else ""
            self.run_line(f"quorumctl topic create {topic} --replicas=3 {policy}")
        ledger = f"{self.topic_id('ledger')}:0"
        writer = Writer()
        self.addCleanup(writer.stop)
        writer.await_progress()
        clients = [
            CppClients(QUORUMCTL, ADDRESSES, CLIENT_TOPICS[:2]),
            PythonClients(ADDRESSES, CLIENT_TOPICS[2:]),
        ]
        for client in clients:
            client.await_progress()
            client.pause()
        for topic in CLIENT_TOPICS:
            self.await_same_ends(topic)
        self.run_line("until quorumctl status -o json | grep 'ShortOfVoters\":0'; do :; done")
        self.run_line(f"kill -STOP ${{pid[1]}}; export QUORUM_BOOTSTRAP={','.join(ADDRESSES[1:])}")
        writer.await_progress()
        # The frozen node's socket still takes one change of the catalog, as a request or as the
        # answer to a fetch. That must not be the creation of the topic that is to be lost.
        self.run_line("until quorumctl topic alter orders --config=cleanup.policy=delete; "
                      "do :; done")
        self.run_line("until quorumctl topic describe newer; do quorumctl topic create newer "
                      "--replicas=1 || true; done")
        newer = self.topic_id("newer")
        self.shell.run(loss)
        for client in clients:
            client.resume()
        self.run_line("kill -CONT ${pid[1]}; unset QUORUM_BOOTSTRAP")
        self.check_survivor_tells_the_truth()

        self.shell.run(inspect)
        self.check_refusals_of_the_plan()
        self.check_loss_begins_at_the_committed_offset()
        table = self.shell.run(plan)
        self.assertIn("revoked ACL entries and deleted bearer tokens may return", table)
        kept_end = int(re.search(rf"^{ledger} +1 +\d+ +(\d+)", table, re.MULTILINE).group(1))
        number = int(re.search(r"--accept-loss=(\d+)", table).group(1))
        self.assertEqual(number, 10, table)
        self.check_refusals_of_apply(number)
        before = list(writer.acknowledged)
        self.shell.run(apply)
        writer.await_progress()
        watch = TruthWatch(QUORUMCTL, ",".join(ADDRESSES), [1, 2, 3])
        self.addCleanup(watch.stop)
        watch.await_agreement(lambda: [each.last for each in watch.partitions] == [True] * number)
        clients.append(RecordedLoad(RECORDED_LOAD, "recorded", 3, ADDRESSES))
        for block in (returning, replace):
            for client in clients:
                client.await_progress()
            self.shell.run(block)
            writer.await_progress()
        watch.await_agreement(lambda: watch.is_settled() and len(watch.nodes) == 3)
        watch.stop()
        self.assertEqual(watch.lies, [])
        for client in clients:
            client.check()
        writer.stop()
        self.run_line("quorumctl topic create fresh --replicas=1")
        self.assertGreater(self.topic_id("fresh"), newer)

        self.run_line("ready 2; ready 3; kill -TERM ${pid[@]}; wait")
        self.shell.run(Block(f"cat recovery.plan | quorumd recover apply - --data-dir=node1 "
                             f"--accept-loss={number}", [f"done_before={number}"]))
        kept = [record for record in before if record[0] < kept_end]
        kept += writer.acknowledged[len(before):]
        lost = [record for record in before if record[0] >= kept_end]
        self.assertTrue(lost and len(lost) < len(before), "the test must lose some records")
        logs = [self.dump(f"node{node}", ledger) for node in (1, 2, 3)]
        for text, values in logs:
            self.assertRegex(text, rf"base_offset={kept_end} .*recovered_by_plan=.*lost=.*9a02")
            self.assertFalse({value for _, value in lost} & set(values.values()))
        for offset, value in kept:
            holders = sum(values.get(offset) == value for _, values in logs)
            self.assertGreaterEqual(holders, 2, (offset, value))
        old_values = self.dump("lost2", ledger)[1]
        self.assertEqual([old_values.get(offset) for offset, _ in lost],
                         [value for _, value in lost])


if __name__ == "__main__":
    operations_document.enter_namespaces()
    case_report.main()
