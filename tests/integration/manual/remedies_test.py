"""Follows the remedies of `quorumctl doctor` and of docs/operations/troubleshooting.md.

usage: remedies_test.py QUORUMD QUORUMCTL CLOCK_BACK

Each case causes a problem, and runs the advised commands as they are printed. Then the problem must
be gone, and every acknowledged record must remain. These remedies delete, wipe, replace or copy
data. A row without a file names a case of this one.

| problem | remedy | test |
| --- | --- | --- |
| FENCED, or a peer refuses the directory | wipe and join | test_1_a_restored_disk_is_replaced |
| CORRUPT or BEHIND_ACKED_FLOOR | replace the disk | test_2_a_corrupt_disk_is_replaced |
| a second cluster with the same id | wipe and join | test_3_a_stray_joins |
| the stray was right | delete the file `stray` | cluster/two_foundings_test.py |
| a replication factor below 3 | `topic alter` | test_4_a_single_replica_is_copied |
| times in the future | export to a new topic | test_5_future_times_are_left_behind |
| one rack holds a majority | `quorum alter` | test_6_a_partition_is_spread_over_racks |
| a full or slow disk | `node drain` | test_7_a_full_node_is_drained |
| a node is gone | `node remove --lost` | test_8_a_lost_node_is_removed |
| SUPERSEDED | `replica refill` | test_9_a_superseded_replica_is_rebuilt |
| a rejected disk has the last copy | rescue, then wipe | test_1 and test_3 |
| STORAGE_FULL or `no_room` | delete, trim or enlarge | cluster/disk_space_test.py |
| a lost or slow disk | replace the disk | manual/procedures_test.py |
| a lost majority, or restored volumes | recover | manual/recovery_test.py |
| the refusing peers are lost | `recover unfence` | cluster/refused_disk_test.py |
| a corrupt replica of two | `replica refill` | manual/operations_test.py |
| a deleted file | restart, which rebuilds | cluster/health_test.cc |
| an unfinished restore | run it again | backups/backup_test.py |

Two remedies have no case. Only a bug causes RECORD_UNREADABLE. A node that is never registered
needs a disk loss between its first vote and its registration; its remedy is that of FENCED.
"""

import json
import os
import re
import sys
import tempfile
import unittest
from typing import Any

import case_report
import operations_document
from local_cluster import wait_until
from operations_document import Block

PROGRAMS = [os.path.abspath(path) for path in sys.argv[1:3]]
CLOCK_LIBRARY = os.path.abspath(sys.argv[3])
SECTIONS = operations_document.sections()
EXPORT = SECTIONS["Export records"][0]
# The cases repair the cluster before the block's last command, which restores.
*SAVING, RESTORING = SECTIONS["Rescue a topic from a stopped node"][1].commands.splitlines()
RESCUE = Block("\n".join(SAVING), ["topic=orders partition=0 outcome=saved", "verified orders"])
RESTORE = Block(RESTORING, ["restored orders-rescued"])
STOP = "kill -TERM ${{pid[{0}]}}; wait ${{pid[{0}]}}"


class RemediesTest(unittest.TestCase):
    """The cases share the example cluster, and run in the order of their numbers."""

    @classmethod
    def setUpClass(cls) -> None:
        folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.shell = cls.enterClassContext(operations_document.Shell(folder, PROGRAMS))
        for title in operations_document.SETUP:
            for block in SECTIONS[title]:
                cls.shell.run(block)
        cls.acknowledged = {"orders": [str(number) for number in range(1, 101)]}

    def sh(self, commands: str, *expected: str) -> str:
        return self.shell.run(Block(commands, expected))

    def append(self, topic: str) -> None:
        values = self.acknowledged.setdefault(topic, [])
        self.sh(f"quorumctl append {topic}:0 value-{len(values)}")
        values.append(f"value-{len(values)}")

    def check_records(self, node: int) -> None:
        for topic, values in self.acknowledged.items():
            read = self.sh(f"quorumctl read {topic}:0 --linearizable -o raw --direct "
                           f"--bootstrap=127.0.0.1:710{node} 2>/dev/null")
            self.assertEqual(read.split(), values, topic)

    def findings(self, text: str) -> list[Any]:
        answer = self.sh("quorumctl doctor -o json 2>/dev/null || test $? -ge 10")
        return [found for found in json.loads(answer)["findings"] if text in found["summary"]]

    def await_finding(self, text: str) -> Any:
        return wait_until(f"doctor says {text}", lambda: self.findings(text), pause=0.3)[0]

    def await_repair(self, *texts: str) -> None:
        """Waits until all partitions have their voters, and doctor says none of the texts."""
        self.sh("until quorumctl status -o json | grep '\"partitionsShortOfVoters\":0' | "
                "grep '\"partitionsMoving\":0'; do sleep 0.2; done")
        for text in texts:
            wait_until(f"doctor omits {text}", lambda: not self.findings(text), pause=0.3)

    def await_voters(self, topic: str, nodes: set[int]) -> None:
        def voters() -> set[int]:
            answer = self.sh(f"quorumctl quorum describe {topic}:0 -o json 2>/dev/null || true")
            quorum = json.loads(answer or "{}")
            return {voter["nodeId"] for voter in quorum.get("currentVoters", [])}

        wait_until(f"{topic} is on {nodes}", lambda: voters() == nodes, pause=0.2)

    def start_in_vain(self, code: int, reason: str) -> None:
        self.sh('start 3; wait ${pid[3]} || echo "exit code $?"; grep FATAL node3.log | tail -n 1',
                f"exit code {code}", f"reason={reason}")

    def replace_disk_of_node_3(self) -> None:
        self.sh("rm -r node3")
        for block in SECTIONS["Replace a disk"][1:]:
            self.shell.run(block)
        self.await_repair()

    def run_for(self, topic: str, block: Block) -> None:
        """Runs a block about `orders` for another topic."""
        self.sh(*(text.replace("orders", topic) for text in (block.commands, *block.expected)))

    def check_rescued(self, topic: str, *values: str) -> None:
        self.run_for(topic, RESTORE)
        read = self.sh(f"quorumctl read {topic}-rescued:0 --linearizable -o raw 2>/dev/null")
        self.assertEqual(read.split(), list(values))
        self.sh(f"quorumctl topic delete {topic}-rescued; rm -r rescued")

    def test_1_a_restored_disk_is_replaced(self) -> None:
        self.sh("quorumctl topic create lonely --replicas=1\n"
                "quorumctl quorum alter lonely --nodes=3 --wait; quorumctl append lonely:0 only")
        self.sh(f"{STOP.format(3)}; cp -a node3 image; start 3; ready 3")
        self.append("orders")
        self.sh(f"{STOP.format(3)}; rm -r node3; mv image node3")
        self.start_in_vain(3, "FENCED")
        self.run_for("lonely", RESCUE)
        self.sh("quorumctl topic delete lonely")
        self.replace_disk_of_node_3()
        self.check_rescued("lonely", "only")
        self.check_records(3)

    def test_2_a_corrupt_disk_is_replaced(self) -> None:
        self.sh(f"{STOP.format(3)}; cp -a node3/db older; start 3; ready 3")
        self.append("orders")
        self.sh(f"{STOP.format(3)}; rm -r node3/db; mv older node3/db")
        self.start_in_vain(4, "BEHIND_ACKED_FLOOR")
        self.sh("quorumd dump backup --data-dir=node3 --topic=orders --to=behind || echo code $?\n"
                "ls behind", "code 4", ".incomplete")
        self.replace_disk_of_node_3()
        self.check_records(3)

    def test_3_a_stray_joins(self) -> None:
        self.sh(f"{STOP.format(3)}; rm -r node3")
        # At another address, the cluster does not find it at first.
        self.sh("quorumd format --data-dir=node3 --cluster-id=demo --node-id=3 "
                "--initial-voters=3@127.0.0.2:7103:3f2a41bd-9b0e-4c55-a6f5-1d1c8e0f9aff\n"
                "host=127.0.0.2 nodes=127.0.0.2:7103 start 3; ready 3\n"
                "quorumctl append --create astray:0 only --bootstrap=127.0.0.2:7103")
        self.sh(f"{STOP.format(3)}; start 3\n"
                "until grep 'this node was bootstrapped' node3.log; do sleep 0.2; done")
        self.sh(STOP.format(3))
        self.run_for("astray", RESCUE)
        self.replace_disk_of_node_3()
        self.check_rescued("astray", "only")
        self.check_records(3)

    def test_4_a_single_replica_is_copied(self) -> None:
        self.sh("quorumctl topic create single --replicas=1")
        self.append("single")
        self.sh(self.await_finding("replication factor below 3")["command"])
        self.await_repair("replication factor below 3")
        self.await_voters("single", {1, 2, 3})
        self.check_records(1)

    def test_5_future_times_are_left_behind(self) -> None:
        self.sh("quorumctl topic create early --replicas=1\n"
                "quorumctl quorum alter early --nodes=3 --wait")
        self.sh(f"{STOP.format(3)}\n"
                f"LD_PRELOAD={CLOCK_LIBRARY} QUORUM_TEST_CLOCK_BACK_SECONDS=-86400 start 3")
        self.append("early")
        self.sh(f"{STOP.format(3)}; start 3; ready 3")
        self.sh(self.await_finding("in the future")["command"], '"timestampMs"')
        self.shell.run(Block(EXPORT.commands.replace("users", "early"), []))
        self.sh("quorumctl topic delete early")
        values = self.acknowledged.pop("early")
        self.await_repair("in the future")
        self.sh("quorumctl tail copy --until=$(date +%s%3N) -o raw", *values)
        self.sh("quorumctl topic delete copy")

    def test_6_a_partition_is_spread_over_racks(self) -> None:
        self.sh("quorumd format --data-dir=node4 --cluster-id=demo --node-id=4 --join\n"
                "start 4; ready 4; quorumctl quorum alter orders --nodes=1,2,4 --wait")
        self.sh(self.await_finding("loss of one rack")["command"])
        self.await_repair("loss of one rack")
        self.await_voters("orders", {1, 2, 3})
        self.check_records(3)

    def test_7_a_full_node_is_drained(self) -> None:
        self.sh("quorumctl quorum alter orders --nodes=4,2,3 --wait")
        # The disk is full because its node demands more free bytes than any disk has.
        self.sh(f'{STOP.format(4)}; haste="$haste --disk-free-min-bytes={1 << 49}" start 4')
        self.await_finding("one more failure stops")
        self.sh(self.await_finding("node 4: its disk is full")["command"])
        self.await_repair("one more failure stops")
        self.await_voters("orders", {1, 2, 3})
        self.append("orders")
        self.check_records(1)

    def test_8_a_lost_node_is_removed(self) -> None:
        self.sh(f"{STOP.format(4)}; start 4; quorumctl node drain 4 --cancel; ready 4")
        self.sh("kill -KILL ${pid[1]}; wait ${pid[1]} || true; rm -r node1\n"
                "export QUORUM_BOOTSTRAP=127.0.0.1:7102,127.0.0.1:7103")
        self.assertIn("remove the node", self.await_finding("node 1 is down")["advice"])
        # The cluster refuses while the node's last heartbeat is recent.
        self.sh("until quorumctl node remove 1 --lost; do sleep 0.5; done")
        self.await_repair("node 1 is down")
        self.await_voters("orders", {2, 3, 4})
        self.check_records(4)

    def test_9_a_superseded_replica_is_rebuilt(self) -> None:
        # Node 5 only observes the metadata log, so the recovery needs no inspection of it.
        for topic in self.acknowledged:
            self.sh(f"quorumctl quorum alter {topic} --nodes=2,3,4 --wait")
        self.sh("quorumd format --data-dir=node5 --cluster-id=demo --node-id=5 --join\n"
                "start 5; ready 5")
        self.sh("kill -KILL ${pid[@]:2}; wait ${pid[@]:2} || true")
        dumps = self.sh("for node in 3 4; do quorumd dump node --data-dir=node$node; done")
        lost = ",".join(re.findall(r"directory_id=(\S+)", dumps))
        plan = self.sh("quorumd recover inspect --data-dir=node2 >node2.inspection\n"
                       f"quorumctl recover plan node2.inspection --lost={lost} --to=recovery.plan")
        self.sh(re.findall("quorumd recover apply .*", plan)[0].replace("=DIR", "=node2"))
        self.sh("start 2; start 5")
        self.assertIn("quorumctl replica refill", self.await_finding("SUPERSEDED")["advice"])
        self.sh("quorumctl replica refill __metadata:0 --node=5")
        self.replace_disk_of_node_3()
        self.sh("ready 5")
        self.check_records(5)


if __name__ == "__main__":
    operations_document.enter_namespaces()
    case_report.main()
