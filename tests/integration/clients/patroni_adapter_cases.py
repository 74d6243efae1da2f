"""The contract of Patroni's AbstractDCS, checked on real nodes without PostgreSQL. patroni_test.py
runs these cases. They cover what a healthy pair of members never meets, such as lost responses."""

import logging
import sys
import tempfile
import unittest
from contextlib import suppress
from unittest import mock

import generated_stubs
import grpc
from local_cluster import WAIT_SECONDS, LocalCluster, wait_until
from patroni.dcs import get_dcs
from patroni.exceptions import DCSError, PatroniFatalException
from secure_cluster import SecureCluster
from tcp_proxy import Proxy

TOPIC = "patroni"
LEASES = {"cleanup.policy": "compact", "key.partitioner": "murmur2", "key.leases": "true"}
# A wait that ends only by the event that the case causes.
FOREVER = WAIT_SECONDS
RETRY_SECONDS = 30


def setUpModule():
    logging.getLogger("patroni").addHandler(logging.NullHandler())
    generated_stubs.make(unittest.enterModuleContext(tempfile.TemporaryDirectory()))


class AdapterTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.cluster = cls.enterClassContext(LocalCluster(sys.argv[1], folder, nodes=1))
        cls.cluster.start()
        cls.cluster.create_topic(TOPIC, replicas=1, config=LEASES)
        cls.address = cls.cluster.addresses[1]

    def store(self, name, quorum=None, **config):
        return get_dcs({"name": name, "scope": self._testMethodName, "ttl": 3600,
                        "retry_timeout": RETRY_SECONDS,
                        "quorum": {"hosts": [self.address], **(quorum or {})}, **config})

    def store_that_loses_a_response(self, name):
        """The next call reaches the node, but only its retry gets an answer."""
        proxy = Proxy(lambda port: self.address)
        store = self.store(name, {"hosts": [proxy.address, self.address]})
        store.get_cluster()
        store.set_retry_timeout(8)
        proxy.bytes_per_second = 1e-3
        return store

    def test_only_the_holder_renews_or_deletes_the_leader_key(self):
        a, b = self.store("a"), self.store("b")
        self.assertTrue(a.acquire_leader_lock())
        self.assertFalse(b.acquire_leader_lock())
        cluster = b.get_cluster()
        self.assertEqual(cluster.leader.name, "a")
        self.assertFalse(b.update_leader(cluster, None))
        self.assertFalse(b.delete_leader(cluster.leader))
        self.assertTrue(a.update_leader(cluster, None))
        self.assertTrue(a.delete_leader(cluster.leader))
        self.assertFalse(a.update_leader(cluster, None))
        self.assertIsNone(b.get_cluster().leader)

    def test_a_delayed_release_spares_the_next_term(self):
        a = self.store("a")
        a.take_leader()
        stub = a._keys._stubs[0]
        with mock.patch.object(stub, "Delete", wraps=stub.Delete) as delete:
            self.assertTrue(a.delete_leader(a.get_cluster().leader))
        self.assertTrue(a.acquire_leader_lock())
        with suppress(grpc.RpcError):
            stub.Delete(*delete.call_args.args)
        self.assertEqual(a.get_cluster().leader.name, "a")

    def test_only_the_leader_key_and_the_member_keys_expire(self):
        a = self.store("a")
        a.set_ttl(1)
        self.assertTrue(a.initialize(sysid="7") and a.set_config_value('{"ttl": 1}'))
        self.assertTrue(a.take_leader() and a.touch_member({"state": "running"}))
        wait_until("both expire", lambda: not a.get_cluster().leader and not a.cluster.members)
        self.assertEqual((a.cluster.initialize, a.cluster.config.data), ("7", {"ttl": 1}))

    def test_a_watch_ends_with_the_term_or_a_wakeup_but_not_with_a_renewal(self):
        a, b = self.store("a"), self.store("b")
        a.take_leader()
        version = b.get_cluster().leader.version
        self.assertTrue(a.update_leader(b.cluster, None))
        self.assertFalse(b.watch(version, 1))
        b.wakeup()
        self.assertTrue(b.watch(version, FOREVER))
        self.assertFalse(b.watch(version, 0.1))
        a.set_ttl(2)
        self.assertTrue(a.update_leader(b.cluster, None))
        self.assertTrue(b.watch(version, FOREVER))
        # The key is gone before this watch begins.
        self.assertTrue(b.watch(version, FOREVER))
        self.assertIsNone(b.get_cluster().leader)

    def test_one_member_bootstraps(self):
        a, b = self.store("a"), self.store("b")
        self.assertFalse(a.initialize(create_new=False, sysid="7"))
        self.assertTrue(a.initialize())
        self.assertFalse(b.initialize())
        self.assertEqual(b.get_cluster().initialize, "")
        self.assertTrue(a.cancel_initialization() and b.initialize())
        self.assertTrue(b.initialize(create_new=False, sysid="7"))
        self.assertEqual(a.get_cluster().initialize, "7")

    def test_a_lost_response_does_not_change_who_has_won(self):
        for name, wins in (("a", True), ("b", False)):
            self.assertEqual(self.store_that_loses_a_response(name).initialize(), wins)
            self.assertEqual(self.store_that_loses_a_response(name).acquire_leader_lock(), wins)

    def test_an_old_version_changes_nothing(self):
        a = self.store("a")
        self.assertTrue(a.set_config_value("{}") and a.manual_failover("a", "b"))
        sync = a.write_sync_state("a", None, 0)
        old = a.get_cluster()
        for expected in (True, False):
            self.assertEqual(a.set_config_value('{"ttl": 40}', old.config.version), expected)
            self.assertEqual(a.manual_failover("a", "c", version=old.failover.version), expected)
            self.assertEqual(bool(a.write_sync_state("a", ["b"], 0, sync.version)), expected)
        self.assertFalse(a.delete_sync_state(sync.version))
        new = a.get_cluster()
        self.assertEqual((new.config.data, new.failover.candidate, new.sync.voters),
                         ({"ttl": 40}, "c", ["b"]))
        self.assertTrue(a.delete_sync_state(new.sync.version))
        self.assertTrue(a.get_cluster().sync.is_empty)

    def test_a_cluster_is_read_back_and_removed_without_its_neighbour(self):
        a, neighbour = self.store("a"), self.store("n", scope=self._testMethodName + "2")
        self.assertTrue(a.take_leader() and neighbour.take_leader())
        self.assertTrue(a.touch_member({"state": "running"}) and a.set_history_value("[[1, 5]]"))
        self.assertTrue(a.update_leader(a.get_cluster(), 42, failsafe={"a": "url"}))
        cluster = a.get_cluster()
        self.assertEqual((cluster.leader.member.state, cluster.history.lines,
                          cluster.status.last_lsn, cluster.failsafe),
                         ("running", [[1, 5]], 42, {"a": "url"}))
        self.assertTrue(a.delete_cluster())
        self.assertTrue(a.get_cluster().is_empty())
        self.assertEqual(neighbour.get_cluster().leader.name, "n")

    def test_a_citus_coordinator_reads_its_workers_across_pages(self):
        coordinator, worker = (self.store(name, citus={"group": group, "database": "citus"})
                               for group, name in enumerate(("coordinator", "worker")))
        # A page ends after 1 MiB, and these keys come before those of the leaders.
        for store in (coordinator, worker):
            self.assertTrue(store.set_history_value("[]" + " " * 700_000) and store.take_leader())
        cluster = coordinator.get_cluster()
        self.assertEqual((cluster.leader.name, cluster.workers[1].leader.name),
                         ("coordinator", "worker"))
        self.assertEqual(worker.get_mpp_coordinator().leader.name, "coordinator")

    def test_the_calls_of_one_outage_share_the_retry_timeout(self):
        up = True
        proxy = Proxy(lambda port: self.address if up else None)
        a = self.store("a", {"hosts": [proxy.address]})
        a.take_leader()
        cluster = a.get_cluster()
        up = False
        proxy.cut(lambda port: True)
        clock = mock.Mock(now=1.0)
        clock.monotonic = lambda: clock.now
        clock.sleep = lambda seconds: setattr(clock, "now", clock.now + 5 * seconds)
        with mock.patch("patroni.dcs.quorum.time", clock):
            self.assertFalse(a.touch_member({}))
            self.assertRaises(DCSError, a.update_leader, cluster, None)
            self.assertRaises(DCSError, a.acquire_leader_lock)
            self.assertRaises(DCSError, a.get_cluster)
        self.assertTrue(RETRY_SECONDS < clock.now < 2 * RETRY_SECONDS, clock.now)
        up = True
        wait_until("the outage ends", lambda: a.touch_member({}))

    def test_mistakes_in_the_configuration_are_named(self):
        with self.assertRaisesRegex(PatroniFatalException, "quorum.hosts must be a list"):
            self.store("a", {"hosts": self.address})
        with self.assertLogs("patroni.dcs.quorum") as logs:
            self.assertRaises(DCSError, self.store("a", {"topic": "missing"}).get_cluster)
        (line,) = logs.output
        self.assertRegex(line, "NOT_FOUND.*missing")

    def test_mutual_tls(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        cluster = self.enterContext(SecureCluster(sys.argv[1], folder, nodes=1))
        cluster.start()
        cluster.create_topic(TOPIC, replicas=1, config=LEASES)
        quorum = {"hosts": [cluster.addresses[1]], "tls_dir": cluster.admin_dir}
        self.assertTrue(self.store("a", {**quorum, "tls_server_name": "quorum"}).take_leader())
        impostor = self.store("a", {**quorum, "tls_server_name": "other"}, retry_timeout=1)
        self.assertRaises(DCSError, impostor.get_cluster)
