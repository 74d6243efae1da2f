"""Tests the Append that names no partition, and the advice for the wrong kind of topic.

usage: append_place_test.py QUORUMD QUORUMCTL
"""

import json
import re
from typing import Any

import case_report
from gate_support import Outcome, call, must
from key_case import KEYS, KeyCase, Keys


def append(at: Keys, *keys: str | None, **fields: Any) -> Outcome:
    return call(at.channel, "Append", topic=at.topic, **fields,
                text_records=[{"key": key, "value": "v"} for key in keys])


class PlaceTest(KeyCase):
    def test_a_topic_of_one_partition_needs_none_until_it_grows(self) -> None:
        nodes = self.create("single", config={})
        for node in nodes:
            for fields in ({}, {"partition_count": 1}):
                stored = append(node, None, "a", "b", **fields).response
                self.assertEqual((stored.HasField("partition"), stored.partition), (True, 0))
        self.ctl("topic alter single --partitions=3 --force")
        for node in nodes:
            # The higher count makes a node wait for the new metadata.
            self.assertEqual(append(node, "a", partition_count=3).reason, "OK")
            self.assert_invalid(append(node, "a"), "partition", "set partition_count to 3")
            self.assert_invalid(append(node, "a", partition_count=1), "partition_count", "be 3")

    def test_keys_go_where_quorumctl_and_get_expect_them(self) -> None:
        keys = [f"tenant{number}/{name}" for number in range(4) for name in "ab"]
        for partitioner in ("none", "murmur2", "prefix"):
            nodes = self.create(partitioner, 4, config=KEYS | {"key.partitioner": partitioner})
            for number, key in enumerate(keys):
                node = nodes[number % 3]
                stored = append(node, key, partition_count=4).response
                got = must(node.channel, "Get", topic=node.topic, key=key, partition_count=4)
                self.assertEqual((got.partition, got.record.offset),
                                 (stored.partition, stored.base_offset))
                self.assertEqual(self.ctl(f"table {node.topic} --key={key} -o raw").stdout, "v\n")
            outcome = append(nodes[-1], *keys, partition_count=4)
            self.assert_invalid(outcome, "records.key", "the keys lead to the partitions")
            self.assert_refused(outcome, "INVALID_REQUEST")

    def test_a_producer_that_counts_in_its_epoch_appends_once_at_any_node(self) -> None:
        nodes = self.create("counted", 3, config={})
        producer = must(nodes[0].channel, "InitProducer").producer_id
        for epoch, key in enumerate("abcdefabcdef"):
            stamp = {"producer_id": producer, "producer_epoch": epoch, "base_sequence": 0}
            answers = [append(node, key, partition_count=3, producer=stamp).response
                       for node in nodes]
            self.assertEqual([one.duplicate for one in answers], [False, True, True])
            self.assertEqual(len({(one.partition, one.base_offset) for one in answers}), 1)

    def test_the_config_in_an_error_makes_a_topic_that_fits(self) -> None:
        home = self.create("plain", config={})[0]
        self.create("keys", config=KEYS)
        self.create("unhashed", 2, config={"cleanup.policy": "compact"})
        for number, (topic, method, fields) in enumerate([
                ("plain", "Key.Put", {"value": "v"}), ("plain", "Get", {"partition": 0}),
                ("unhashed", "Key.Get", {}), ("keys", "AwaitTurn", {}), ("keys", "Key.Lock", {}),
                ("keys", "Key.Put", {"value": "v", "ttl": {"seconds": 9}})]):
            message = call(home.channel, method, topic=topic, key="k", **fields).message
            (config,) = re.findall(r"CreateTopic with the config (\{.*\})", message)
            must(home.channel, "CreateTopic", name=f"fit{number}", config=json.loads(config))
            must(home.channel, method, topic=f"fit{number}", key="k", **fields)


if __name__ == "__main__":
    case_report.main()
