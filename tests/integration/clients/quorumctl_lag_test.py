"""`quorumctl lag`, and the findings of `quorumctl doctor` on groups, against real nodes.

usage: quorumctl_lag_test.py QUORUMD QUORUMCTL
"""

import json
import re
import signal

import case_report
from consume_case import GROUP, ConsumeCase
from local_cluster import wait_until


def samples(text):
    lines = (line.split() for line in text.splitlines() if not line.startswith("#"))
    return {name: float(value) for name, value in lines}


class LagTest(ConsumeCase):
    def pairs(self, words="", code=0):
        groups = json.loads(self.ctl(f"lag {words} -o json", code).stdout)["groups"]
        return [(one["group"], one["topic"]) for one in groups]

    def finding(self):
        def own():
            findings = json.loads(self.ctl("doctor -o json", None).stdout)["findings"]
            return [one for one in findings
                    if one["check"] == "groups" and self.group in one["command"]]

        # The search of doctor has a time limit.
        finding, = wait_until("doctor names the group", own)
        return finding

    def test_lag_counts_from_the_first_unread_record(self):
        self.create(2)
        self.append(["1"])
        self.assertEqual([(entry["state"], entry["behind"]) for entry in self.lag()],
                         [("behind", "1"), ("current", "0")])
        self.drain()
        self.ctl(f"lag {self.pair} --max-age=0")
        # The age is that of the append, and a control record is no record.
        self.ctl(f"append {self.topic}:0 --producer=p --input=json",
                 stdin='{"valueText":"2","timestampMs":"1000"}\n')
        first = self.lag()[0]
        self.assertEqual((first["state"], first["behind"]), ("behind", "1"))
        self.ctl(f"lag {self.pair} --max-age=30d")
        self.refuses(f"lag {self.pair} --max-age=0", 10, f"{self.topic}:0 has an unread record")

    def test_a_position_that_was_rewound_by_hand_is_valid(self):
        self.create()
        self.append(["1", "2"])
        offset = json.loads(self.ctl(f"read {self.topic}:0 -o json").stdout.split()[1])["offset"]
        self.cluster.restart(1)
        self.append(["3"])
        self.drain()
        self.store(json.dumps(json.loads(self.position()) | {"offset": offset}))
        self.assertEqual(self.lag()[0]["state"], "behind")
        self.assertEqual(self.drain(), ["2", "3"])

    def test_groups_are_found_without_their_names(self):
        self.create(2)
        self.drain()
        self.ctl("topic create other")
        self.ctl(f"consume other --group={self.group} --until-end -- true")
        self.ctl(f"consume {self.topic} --group=second --create --until-end -- true")
        # Neither a topic's name as key nor a position as value makes a group.
        self.ctl(f"topic create settings {GROUP}")
        self.ctl(f"put settings:0 {self.topic} blue")
        self.ctl('put settings:0 cursor {"offset":"1"}')
        self.ctl("topic create hashed --keys")
        self.ctl(f'put hashed {self.topic} {{"offset":"1"}}')
        self.assertEqual(self.pairs(self.topic), [(self.group, self.topic), ("second", self.topic)])
        self.assertEqual(self.pairs(f"--group={self.group}"),
                         [(self.group, self.topic), (self.group, "other")])
        self.assertLessEqual({(self.group, "other"), ("second", self.topic)},
                             set(self.pairs(code=None)))
        self.assertRegex(self.ctl("lag other").stdout, rf"\n{self.group} +other +current +0 ")
        self.refuses("lag absent", 3, "absent")
        self.refuses("lag --group=absent", 3, "absent")
        self.refuses("lag --group=hashed", 5, "key.partitioner")

    def test_the_first_input_of_a_group_may_be_deleted(self):
        self.create()
        self.ctl("topic create first")
        self.ctl("append first:0", stdin="v\n" * 20)
        self.ctl(f"consume first --group={self.group} --batch=1 --until-end -- true")
        self.ctl("topic delete first")
        self.drain()
        self.assertEqual(self.pairs(self.topic), [(self.group, self.topic)])

    def test_a_gone_position_shows_everywhere(self):
        self.create(2)
        self.append(["1"], 1)
        self.drain()
        self.append(["2"], 1)
        self.store('{"offset":"5000"}')
        self.refuses(f"lag {self.topic}", 10, f"{self.topic}:0 in group {self.group} is gone")
        found = samples(self.ctl("lag -o prometheus", 10).stdout)
        gone, behind = (f'{{group="{self.group}",topic="{self.topic}",partition="{index}"}}'
                        for index in range(2))
        self.assertEqual([found["quorumctl_consumer_blocked" + one] for one in (gone, behind)],
                         [1, 0])
        self.assertNotIn("quorumctl_consumer_lag_seconds" + gone, found)
        self.assertIn("quorumctl_consumer_lag_seconds" + behind, found)
        self.assertEqual(found["quorumctl_consumer_lag_offsets" + behind], 1)
        self.assertEqual(found["quorumctl_lag_complete"], 1)
        finding = self.finding()
        self.assertEqual((finding["severity"], finding["partitions"]),
                         ("warning", [f"{self.topic}:0"]))
        self.ctl(finding["command"].removeprefix("quorumctl "), 10)

    def test_a_group_whose_input_has_lost_its_history_is_blocked(self):
        self.create(options="--keys --config=history.ms=1d")
        self.drain()
        self.ctl(f"topic alter {self.topic} --config=history.ms=0")
        series = f'{{group="{self.group}",topic="{self.topic}",partition="0"}}'
        for words in ("", self.topic, f"--group={self.group}", self.pair):
            done = self.ctl(f"lag {words} -o prometheus", 10)
            self.assertEqual(samples(done.stdout)["quorumctl_consumer_blocked" + series], 1)
            self.assertIn("no history.ms", done.stderr)
        self.assertEqual(self.lag(10)[0]["state"], "blocked")
        self.assertEqual(self.finding()["partitions"], [f"{self.topic}:0"])
        self.ctl(f"topic delete {self.topic}")
        self.assertNotIn((self.group, self.topic), self.pairs(code=None))

    def test_a_named_group_without_a_position_fails(self):
        self.create()
        self.refuses(f"lag --group={self.group}", 3, "name its input")
        found = samples(self.ctl(f"lag --group={self.group} -o prometheus", 3).stdout)
        self.assertEqual(found["quorumctl_lag_complete"], 0)
        self.assertEqual(self.pairs(self.topic), [])

    def test_a_group_without_a_position_in_partition_0_is_found(self):
        self.create(2)
        self.ctl(f'put {self.group}:1 {self.topic} {{"offset":"5000"}}')
        for words in (self.topic, f"--group={self.group}"):
            self.assertEqual(self.pairs(words, 10), [(self.group, self.topic)])

    def test_an_input_with_a_position_in_only_a_later_partition_is_found(self):
        self.create(2)
        self.drain()
        self.ctl("topic create sparse --partitions=2")
        self.ctl(f'put {self.group}:1 sparse {{"offset":"5000"}}')
        self.assertCountEqual(self.pairs(f"--group={self.group}", 10),
                              [(self.group, self.topic), (self.group, "sparse")])
        self.assertEqual(self.pairs("sparse", 10), [(self.group, "sparse")])

    def test_a_member_that_a_snapshot_stops_is_found(self):
        self.create(options="--keys --config=history.ms=1d")
        self.ctl(f"put {self.topic} key folded")
        self.ctl(f"backup {self.topic} --to={self.topic}.backup")
        self.ctl(f"restore --from={self.topic}.backup --replace")
        member = self.start()
        wait_until("the member fails", self.advice)
        self.assertEqual(self.pairs(self.topic, 10), [(self.group, self.topic)])
        # Without a member, only both names find the group.
        member.terminate()
        self.ends(member, -signal.SIGTERM)
        self.assertEqual(self.lag(10)[0]["state"], "gone")

    def test_owners_names_the_group_of_each_input(self):
        self.create()
        self.start()
        wait_until("the member has joined", lambda: "owner" in self.lag()[0])
        self.assertIn(f"--name={self.topic}\n", self.ctl(f"owners {self.group}").stdout)
        self.assertNotIn("--name", self.ctl(f"owners {self.group} --name={self.topic}").stdout)

    def test_a_label_marks_all_series_of_a_report(self):
        self.create()
        self.drain()
        labels = r'--label=zone=a"\ --label=cluster=prod'
        for words, code, count in ((self.pair, 0, 5), ("absent", 3, 2)):
            found = samples(self.ctl(f"lag {words} -o prometheus {labels}", code).stdout)
            self.assertEqual([name.endswith(r'cluster="prod",zone="a\"\\"}') for name in found],
                             [True] * count)
        for label in ("cluster", "cluster=", "1st=a", "a-b=c", "__name__=a"):
            self.refuses(f"lag -o prometheus --label={label}", 2, "NAME=VALUE")
        for label in ("group=a", "a=1 --label=a=2"):
            self.refuses(f"lag -o prometheus --label={label}", 2, "already")
        self.refuses("lag --label=a=b", 2, "only for -o prometheus")

    def test_metrics_tell_of_a_failure(self):
        for words in ("absent --group=absent", "absent"):
            found = samples(self.ctl(f"lag {words} -o prometheus", 3).stdout)
            self.assertEqual(found["quorumctl_lag_complete"], 0)
        with self.cluster.frozen(1):
            found = samples(self.ctl("lag -o prometheus --timeout=200ms", None).stdout)
        self.assertEqual(found["quorumctl_lag_complete"], 0)


class LeaderlessTest(ConsumeCase):
    node_count = 3

    def test_a_partition_without_a_leader_hides_no_other(self):
        self.cluster.create_topic(self.topic, 3, replicas=1)
        self.ctl(f"topic create {self.group} --partitions=3 --replicas=3 {GROUP}")
        self.drain()
        lost = [index for index, one in
                enumerate(self.json(f"topic describe {self.topic}")["partitions"])
                if one["replicas"][0]["nodeId"] == 3]
        self.assertEqual(len(lost), 1)
        self.cluster.kill(3)
        self.ctl(f"list {self.group}")
        expected = ["unknown" if index in lost else "current" for index in range(3)]
        table = self.ctl(f"lag {self.pair} --timeout=10s", 4).stdout
        self.assertEqual(re.findall(r":\d +(\w+)", table), expected)
        self.assertEqual(self.ctl(f"lag {self.pair} --timeout=1s -o json", 4).stdout, "")
        found = samples(self.ctl("lag --timeout=10s -o prometheus", 4).stdout)
        self.assertEqual([value for name, value in found.items() if "blocked" in name],
                         [index in lost for index in range(3)])


class UnownedTest(ConsumeCase):
    node_count = 3

    def test_a_run_fails_if_one_outage_hides_an_end_and_leaves_a_partition_unowned(self):
        self.cluster.create_topic(self.topic, 3, replicas=1)
        self.ctl(f"topic create {self.group} --partitions=3 --replicas=1 {GROUP}")
        self.drain()
        # The coordinator and the bootstrap node stay.
        first = self.json(f"topic describe {self.group}")["partitions"][0]["replicas"][0]["nodeId"]
        self.cluster.kill(max({2, 3} - {first}))
        self.drain("--timeout=10s", code=4)


if __name__ == "__main__":
    case_report.main()
