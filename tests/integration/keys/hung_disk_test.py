"""A hung disk fails no call at its own node.

usage: hung_disk_test.py QUORUMD QUORUMCTL STUCK_SYNC_LIBRARY
"""

import time

import case_report
from gate_support import end_of, must, open_stream, record
from key_case import LEASES
from stall_case import StallCase


def start_put(keys, key, **fields):
    return open_stream(keys.channel, "Key.Put",
                       [{"topic": keys.topic, "key": key, "value": "v", **fields}])


class ReplacedLeaderTest(StallCase):
    def test_its_callers_are_served_by_the_successor_while_the_disk_still_hangs(self):
        home, away, _ = self.create("t", replicas=3)
        # A node without producer ids cannot stamp.
        must(home.channel, "InitProducer")
        home.put("k", "old", if_absent=True)
        with self.hung_disk(home.node):
            calls = [start_put(home, f"early{number}", if_absent=True) for number in range(5)]
            calls.append(start_put(home, "plain"))
            self.await_stall(home.node)
            calls.append(start_put(home, "late", if_absent=True))
            self.assertEqual({end_of(one).reason for one in calls}, {"OK"})
            away.put("k", "new")
            self.assertEqual((home.get("k"), len(home.map())), ("new", 1 + len(calls)))
        log = must(away.channel, "Read", topic="t", partition=0, earliest=True, linearizable=True,
                   as_text=True)
        self.assertEqual(len(log.text_records), 2 + len(calls))


class SoleVoterTest(StallCase):
    node_count = 1

    def test_it_stays_the_leader_and_acknowledges_its_appends(self):
        channel = self.create("log", config={})[0].channel
        before = self.cluster.leader("log", 0)
        with self.hung_disk(1):
            calls = [open_stream(channel, "Append", [record("log")]) for _ in range(5)]
            self.await_stall(1)
            calls.append(open_stream(channel, "Append", [record("log")]))
        self.assertEqual({end_of(one).reason for one in calls}, {"OK"})
        self.assertEqual(self.cluster.leader("log", 0), before)

    def test_a_lease_that_ends_during_the_stall_gets_a_grace(self):
        (keys,), seconds = self.create("locks", config=LEASES), 6
        for key in ("held", "abandoned"):
            keys.put(key, "v", ttl={"seconds": seconds})
        watcher = self.watch(keys)
        watcher.sync()
        with self.hung_disk(1):
            calls = [start_put(keys, "other")]
            self.await_stall(1)
            time.sleep(seconds)
            calls.append(start_put(keys, "held", if_value="v", ttl={"seconds": 3600}))
        self.assertEqual({end_of(one).reason for one in calls}, {"OK"})
        watcher.resume(keys)
        while "abandoned" in watcher.map:
            watcher.next()
        self.assertEqual(keys.map().keys(), {"held", "other"})


if __name__ == "__main__":
    case_report.main()
