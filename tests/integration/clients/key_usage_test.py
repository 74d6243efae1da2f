"""Operators and tenants see the keys, leases and watchers of topics, and their nearest limit.

usage: key_usage_test.py QUORUMD QUORUMCTL
"""

import json

import case_report
from gate_support import alter_access, call, grant, must
from key_case import KEYS, KIB, LEASES, KeyCase, Keys
from quorumctl_case import QUORUMD, QuorumctlCase
from secure_cluster import SecureCluster

HOUR = {"seconds": 3600}


class KeyUsageTest(KeyCase):
    flags = ("--table-memory=256MiB",)

    def test_keys_count_once_and_watchers_on_each_node(self):
        nodes = self.create("live", replicas=3, config=LEASES)
        nodes[0].put("permanent", "v")
        nodes[0].fill({"a": "1", "b": "2"}, ttl=HOUR)
        for keys in nodes:
            keys.map()
            self.watch(keys).sync()
        for line in ("topic describe live", "status live", "status"):
            self.assertRegex(self.ctl(line).stdout,
                             "keys of live: 3 in 1 loaded partition, .* leases 2, watchers 3;")
        usage = self.json("topic describe live")["keys"]
        self.assertEqual((usage["keyCount"], usage["partitions"][0]["leading"]), ("3", True))

    def test_looking_loads_no_table(self):
        home = self.create("cold")[0]
        home.put("a", "1")
        self.restart(*self.flags, "--warm-tables=false")
        for line in ("status", "doctor", "topic describe cold"):
            self.ctl(line, None)
        self.assertNotIn("keys", self.json("topic describe cold"))
        self.at(home.node, "cold").map()
        self.assertEqual(self.json("topic describe cold")["keys"]["keyCount"], "1")

    def test_doctor_and_the_gauge_warn_while_locks_still_work(self):
        home = self.create("full", config=LEASES)[0]
        for number in range(56):
            home.put(f"k{number}", "v" * 256 * KIB)
        home.put("lock", "me", ttl=HOUR, if_absent=True)
        findings = json.loads(self.ctl("doctor -o json", 10).stdout)["findings"]
        self.assertEqual([found["partitions"] for found in findings
                          if "leases" in found["summary"]], [["full:0"]])
        gauge = 'quorum_key_limit_used_ratio{topic="full"}'
        self.assertGreater(self.cluster.metric(home.node, gauge), 0.8)


class LargestTenantsTest(KeyCase):
    node_count = 1
    flags = ("--table-memory=1MiB",)

    def test_describe_ranks_the_tenants_of_all_partitions(self):
        (keys,) = self.create("ranked", 3, config=KEYS | {"key.partitioner": "prefix"})
        for number in range(1, 8):
            keys.fill({f"t{number}/{key}": "v" for key in range(number)})
        keys.put("flat", "v" * 2 * KIB)
        keys.map()
        tenants = json.loads(self.ctl("topic describe ranked -o json-text").stdout)["keys"]
        self.assertEqual([(one["nameText"], one["keyCount"]) for one in tenants["largestTenants"]],
                         [("", "1"), ("t7", "7"), ("t6", "6"), ("t5", "5"), ("t4", "4")])
        self.assertRegex(self.ctl("topic describe ranked").stdout,
                         r"LARGEST TENANTS.*\n\(no slash\) +1 .*\nt7/ +7 ")

    def test_doctor_names_the_tenant_that_fills_the_memory_but_its_bundle_does_not(self):
        (keys,) = self.create("shared")
        keys.put("modest/db", "v")
        keys.fill({f"greedy/{number}": "v" * 10 * KIB for number in range(88)})
        keys.map()
        self.assertIn("its largest tenant is greedy/ with 8", self.ctl("doctor", 10).stdout)
        keys.fill({f"greedy/{number}": "v" * 10 * KIB for number in range(88, 150)})
        self.assertEqual(keys.call("List").reason, "QUOTA_EXCEEDED")
        self.assertIn("in shared:0; its largest tenant is greedy/ with at least",
                      " ".join(self.ctl("doctor --bundle=bundle.json", 10).stdout.split()))
        self.assertIn("greedy/", self.ctl("topic describe shared").stdout)
        bundle = (self.folder / "bundle.json").read_text()
        self.assertIn("in shared:0", bundle)
        self.assertNotIn("greedy", bundle)
        # JSON has the names in base64.
        self.assertEqual(bundle.count('"largestTenants"'), bundle.count('"largestTenants": []'))

    def test_a_tenant_over_its_limit_is_a_warning_also_in_a_bundle(self):
        (keys,) = self.create("capped", 2, config=KEYS | {"key.partitioner": "prefix"})
        self.addCleanup(self.ctl, "topic delete capped")
        keys.fill({f"hungry/{number}": "v" * KIB for number in range(3)})
        keys.map()
        self.ctl("topic alter capped --config=tenant.bytes=2KiB")
        for line in ("topic describe capped", "status"):
            self.assertRegex(self.ctl(line).stdout, r"nearest limit: 1\d\d% of tenant.bytes")
        self.assertIn("the tenant hungry/ of topic capped uses 1",
                      self.ctl("doctor --bundle=capped.json", 10).stdout)
        bundle = (self.folder / "capped.json").read_text()
        self.assertIn("a tenant of topic capped uses 1", bundle)
        self.assertNotIn("hungry", bundle)


class TenantTest(QuorumctlCase):
    def test_a_tenant_sees_only_its_own_keys(self):
        cluster = self.enterContext(SecureCluster(QUORUMD, str(self.folder), 1))
        cluster.start()
        for topic in ("mine", "theirs"):
            cluster.create_topic(topic, 1, 1, KEYS)
            keys = Keys(self.enterContext(cluster.channel(1)), topic, 1)
            keys.put("a", "1")
            keys.map()
        alter_access(cluster, put_grants=[grant("cn:shop", "read", "mine")])
        shop = cluster.authority.issue("shop")
        connection = f"--bootstrap={cluster.addresses[1]} --tls-dir={shop}"
        self.assertIn("keys of mine: 1 ", self.ctl(f"topic describe mine {connection}").stdout)
        self.assertNotIn("theirs", self.ctl(f"status {connection}").stdout)
        with cluster.channel(1, shop) as channel:
            for outcome in (call(channel, "DescribeTopic", name="theirs", with_keys=True),
                            call(channel, "DescribeNode")):
                self.assertEqual(outcome.reason, "ACCESS_DENIED")

    def test_only_readers_and_observers_see_the_names_of_tenants(self):
        cluster = self.enterContext(SecureCluster(QUORUMD, str(self.folder / "names"), 1))
        cluster.start()
        cluster.create_topic("shared", 1, 1,
                             KEYS | {"key.partitioner": "prefix", "tenant.bytes": "4096"})
        keys = Keys(self.enterContext(cluster.channel(1)), "shared", 1)
        keys.put("acme/db", "1")
        keys.map()
        alter_access(cluster, put_grants=[
            grant("cn:reader", "read", "shared"), grant("cn:observer", "observe"),
            grant("cn:writer", "write", "shared"), grant("cn:writer", "read", "other"),
            grant("cn:tenant", "read", "shared/bolt/*")])
        for name, shown in (("reader", [b"acme"]), ("observer", [b"acme"]), ("writer", []),
                            ("tenant", [])):
            with cluster.channel(1, folder := cluster.authority.issue(name)) as channel:
                usage = must(channel, "DescribeTopic", name="shared", with_keys=True).keys
            (table,) = usage.partitions
            self.assertEqual([tenant.name for tenant in table.largest_tenants], shown, name)
            described = self.ctl(f"topic describe shared --bootstrap={cluster.addresses[1]} "
                                 f"--tls-dir={folder}").stdout
            self.assertEqual("whose use is hidden" in described, not shown, described)


if __name__ == "__main__":
    case_report.main()
