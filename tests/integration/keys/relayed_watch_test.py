"""The watchers of a partition share one feed, also on a node that cannot read it locally.

usage: relayed_watch_test.py QUORUMD QUORUMCTL STUCK_SYNC_LIBRARY
"""

import re
import subprocess

import case_report
from gate_support import alter_access, end_of, grant
from key_case import KIB, MIB, KeyCase, Keys
from local_cluster import wait_until
from secure_cluster import SecureCluster
from stall_case import StallCase

WATCHERS = 30


class TrafficTest(StallCase):
    def open_watchers(self, keys):
        self.watchers = {f"w{n}": self.watch(keys, key=f"w{n}") for n in range(WATCHERS)}
        for watcher in self.watchers.values():
            watcher.sync()

    def notify(self, home, value):
        home.fill(dict.fromkeys(self.watchers, value))
        for watcher in self.watchers.values():
            self.assertEqual(([entry.value for entry in watcher.changes()], watcher.resets),
                             ([value], 1))

    def received(self, node):
        sockets = subprocess.check_output(["ss", "-HtinpO"], text=True)
        pattern = rf"pid={self.cluster.processes[node].pid},.* bytes_received:(\d+)"
        return sum(map(int, re.findall(pattern, sockets)))

    def copies(self, home, node):
        """Returns how often the node receives a MiB of keys that nobody watches."""
        self.notify(home, "before")
        before = self.received(node)
        for number in range(16):
            home.put(f"other{number}", "v" * 64 * KIB)
        self.notify(home, "after")
        return round((self.received(node) - before) / MIB)

    def test_a_node_without_a_replica_receives_the_log_once(self):
        home, away, _ = self.create("far", replicas=1)
        self.open_watchers(away)
        self.assertEqual(self.copies(home, away.node), 1)

    def test_a_follower_receives_it_at_most_twice_after_a_stall(self):
        home, away, _ = self.create("stalled", replicas=3)
        self.open_watchers(away)
        with self.hung_disk(away.node):
            # The replica may show the first write from its memory.
            self.notify(home, "first")
            self.await_stall(away.node)
            self.notify(home, "relayed")
        wait_until("the replica has caught up", lambda: away.get("w0", stale_ok=True) == "relayed")
        self.assertIn(self.copies(home, away.node), (1, 2))


class RightsTest(KeyCase):
    node_count = 2
    cluster_type = SecureCluster

    def caller(self, name, keys):
        channel = self.cluster.channel(keys.node, token=self.cluster.issuer.token(name))
        return Keys(self.enterContext(channel), keys.topic, keys.node)

    def join(self, name, keys):
        alter_access(self.cluster, put_grants=[grant(f"jwt:{name}", "read", keys.topic)])
        watcher = self.watch(self.caller(name, keys))
        watcher.sync()
        return watcher

    def test_each_watcher_needs_its_own_grant(self):
        home, away = self.create("granted", replicas=1)
        first, staying, last = (self.join(name, away) for name in ("first", "staying", "last"))
        home.put("k", "shared")
        for watcher in (first, staying, last):
            self.assertEqual(watcher.changes()[0].value, "shared")
        self.assertEqual(self.caller("stranger", away).call("Watch").reason, "ACCESS_DENIED")
        alter_access(self.cluster, delete_grants=[grant(f"jwt:{name}", "read", "granted")
                                                  for name in ("first", "last")])
        self.assertEqual({end_of(one.stream).reason for one in (first, last)}, {"ACCESS_DENIED"})
        home.put("k", "later")
        self.assertEqual((staying.changes()[0].value, staying.resets), ("later", 1))

    def test_a_quota_is_charged_and_holds_back_no_other_watcher(self):
        home, away = self.create("limited", replicas=1)
        alter_access(self.cluster,
                     put_quotas=[{"principal": "jwt:slow", "read_bytes_per_second": KIB}])
        slow, free = (self.join(name, away) for name in ("slow", "free"))
        for key in "abc":
            home.put(key, "v" * 900 * KIB)
            self.assertEqual(free.changes()[0].key, key)
        slow.changes()
        limited = self.caller("slow", away)
        wait_until("the quota is used up",
                   lambda: limited.call("Get", key="none").reason == "THROTTLED", pause=0.5)


if __name__ == "__main__":
    case_report.main()
