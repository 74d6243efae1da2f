"""Tests conditions on the keys of a batch, on three real nodes.

usage: same_keys_test.py QUORUMD
"""

import os
import sys
import unittest

import case_report
from gate_support import Outcome, call, must, new_folder
from keyed_calls import COMPACT, condition_of, get, put, put_if, text_records, value_of
from local_cluster import LocalCluster, wait_until

QUORUMD = os.path.abspath(sys.argv[1])


class SameKeysTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(LocalCluster(QUORUMD, new_folder()))
        cls.cluster.start()
        cls.nodes = {node: cls.enterClassContext(cls.cluster.channel(node)) for node in (1, 2, 3)}

    def create(self, topic, replicas=1):
        """Returns channels to the leader and to another node. One replica has no elections, which
        would cause spurious refusals."""
        self.cluster.create_topic(topic, 1, replicas, COMPACT | {"segment.bytes": "4096"})
        for channel in self.nodes.values():
            wait_until("the topic is known",
                       lambda: call(channel, "DescribeTopic", name=topic).reason == "OK")
        leader = self.cluster.leader(topic, 0)[0]
        return self.nodes[leader], self.nodes[leader % 3 + 1]

    def test_99_of_100_attempts_succeed_beside_writes_to_other_keys(self):
        home, away = self.create("busy")
        reasons = []
        for attempt in range(100):
            channel = (home, away)[attempt % 2]
            got = get(channel, "busy", "counter")
            # At 1,000 writes per second, this many arrive in 50 ms.
            put(home, "busy", **{f"other-{attempt % 20}-{number}": "v" for number in range(50)})
            count = str(int(value_of(got) or 0) + 1)
            reasons.append(put_if(channel, "busy", got, counter=count).reason)
        self.assertEqual(reasons[1:], ["OK"] * 99)
        self.assertEqual(value_of(get(home, "busy", "counter")), str(reasons.count("OK")))

    def test_any_record_of_any_key_of_the_batch_breaks_the_condition(self):
        home, away = self.create("broken")
        self.assertEqual(put_if(home, "broken", get(home, "broken", "a"), a="v").reason, "OK")
        for change, reason in [({"c": "v"}, "OK"), ({"a": "v"}, "OFFSET_MISMATCH"),
                               ({"b": None}, "OFFSET_MISMATCH"), ({"c": None}, "OK"),
                               ({"c": "v", "b": "v"}, "OFFSET_MISMATCH")]:
            for channel in (home, away):
                got = get(channel, "broken", "a")
                put(home, "broken", **change)
                self.assertEqual(put_if(channel, "broken", got, a="v", b="v").reason, reason,
                                 change)

    def test_each_entry_of_a_batch_has_its_own_condition(self):
        home, away = self.create("batched")
        for channel, method in ((home, "AppendBatch"), (away, "AppendBatch"),
                                (away, "AppendStream")):
            entry = {"partition": 0, "same_keys": True,
                     "expected_offset": get(channel, "batched", "a").next_offset}
            outcomes = []
            for key in "aba":
                answer = must(channel, method, topics=[{"topic": "batched", "partitions": [
                    entry | {"text_records": text_records({key: "v"})}]}])
                outcomes.append(Outcome(answer.topics[0].partitions[0].refused).reason)
            self.assertEqual(outcomes, ["OK", "OK", "OFFSET_MISMATCH"], method)

    def test_a_leader_that_returns_knows_of_the_writes_under_its_successor(self):
        home, _ = self.create("moving", replicas=3)
        first = self.cluster.leader("moving", 0)[0]

        def elect(node):
            asked = [{"topic": "moving", "partitions": [{"partition": 0, "node_id": node}]}]
            wait_until(f"node {node} leads", lambda: call(home, "ElectLeader", topics=asked)
                       and self.cluster.leader("moving", 0)[0] == node, pause=0.1)

        put_if(home, "moving", get(home, "moving", "k"), k="old")
        got = get(home, "moving", "k")
        elect(first % 3 + 1)
        put(home, "moving", k="new")
        elect(first)
        self.assertEqual(put_if(home, "moving", got, k="lost").reason, "FENCED_LEADER_EPOCH")
        outcome = call(home, "Append", topic="moving", text_records=text_records({"k": "lost"}),
                       **condition_of(got) | {"leader_epoch": None})
        self.assertEqual(outcome.reason, "OFFSET_MISMATCH")
        self.assertEqual(value_of(get(home, "moving", "k")), "new")

    def test_bad_input_is_refused_with_its_field(self):
        home, away = self.create("strict")
        # A compacted topic would refuse a record without a key anyway.
        self.cluster.create_topic("plain", 1, 1)
        keyed, keyless = {"key": b"k", "value": b"v"}, {"value": b"v"}
        good = {"topic": "plain", "partition": 0, "same_keys": True, "expected_offset": 0,
                "records": [keyed]}
        for change, reason, fields in [
            ({"expected_offset": None}, "INVALID_REQUEST", ["same_keys"]),
            ({"records": [keyed, keyless]}, "INVALID_REQUEST", ["records.key"]),
            ({"records": None, "text_records": [{"value": "v"}]}, "INVALID_REQUEST",
             ["records.key"]),
            ({"expected_offset": 1000}, "OFFSET_MISMATCH", []),
        ]:
            for channel in (home, away):
                with self.subTest(change):
                    outcome = call(channel, "Append", **good | change)
                    self.assertEqual((outcome.reason, outcome.bad_fields,
                                      outcome.metadata.get("outcome")), (reason, fields, "refused"))
        # This succeeds only if the log is still empty.
        must(away, "Append", **good)


if __name__ == "__main__":
    case_report.main()
