"""Each replica of a topic of keys loads its table before any call needs it.

usage: warm_tables_test.py QUORUMD QUORUMCTL
"""

import time

import case_report
from gate_support import must
from key_case import KEYS, KIB, MIB, KeyCase
from local_cluster import wait_until

# Enough for several sweeps, in which something must not happen.
SWEEPS_SECONDS = 3


class WarmCase(KeyCase):
    def fill(self, topic, kib, config=KEYS):
        nodes = self.create(topic, replicas=3, config=config)
        self.addCleanup(self.ctl, f"topic delete {topic}")
        nodes[0].fill({f"k{number}": "v" * 10 * KIB for number in range(kib // 10)})
        return nodes

    def await_warm(self, node, kib):
        wait_until(f"node {node} has loaded its keys", lambda: self.cluster.metric(
            node, "quorum_key_table_bytes") > kib * KIB, pause=0.2)

    def scanned(self, keys):
        return must(keys.channel, "Get", topic=keys.topic, partition=0, key="none").scanned_bytes


class FailoverTest(WarmCase):
    def test_the_first_get_scans_nothing_after_a_failover_and_after_a_restart(self):
        home, *survivors = self.fill("t", 300)
        for keys in survivors:
            self.await_warm(keys.node, 300)
        self.cluster.kill(home.node)
        for keys in survivors:
            self.assertLess(self.scanned(keys), 10 * KIB)
        self.cluster.start()
        self.await_warm(home.node, 300)
        self.assertLess(self.scanned(self.at(home.node, "t")), 10 * KIB)


class LimitsTest(WarmCase):
    node_count = 1

    def test_the_flag_or_the_lack_of_a_partitioner_leaves_a_table_cold(self):
        for topic, flags, config in (("off", ["--warm-tables=false"], KEYS),
                                     ("plain", [], {"cleanup.policy": "compact"})):
            self.restart(*flags)
            (keys,) = self.fill(topic, 100, config)
            time.sleep(SWEEPS_SECONDS)
            self.assertGreater(self.scanned(keys), 100 * KIB, topic)

    def test_unused_keys_that_do_not_fit_raise_no_alert_and_leave_room_for_calls(self):
        self.restart("--table-memory=1MiB")
        self.fill("small", 300)
        self.await_warm(1, 300)
        self.fill("huge", 2000)
        (wanted,) = self.fill("wanted", 850)
        time.sleep(SWEEPS_SECONDS)
        metrics = self.cluster.metrics(1)
        self.assertLessEqual(metrics["quorum_key_table_bytes"], MIB / 2)
        self.assertEqual(metrics["quorum_key_tables_too_large"], 0)
        self.assertLess(max((value for name, value in metrics.items()
                             if name.startswith("quorum_key_limit_used_ratio")), default=0), 0.8)
        self.assertNotIn("--table-memory", self.ctl("doctor", None).stdout)
        self.assertEqual(len(wanted.map(keys_only=True)), 85)


if __name__ == "__main__":
    case_report.main()
