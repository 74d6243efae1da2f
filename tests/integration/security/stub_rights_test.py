"""Tests the ACLs and quotas of Consume and Lock, on three real nodes with TLS.

usage: stub_rights_test.py QUORUMD QUORUMCTL
"""

import os
import time

import case_report
import grpc
from gate_support import alter_access, call, grant
from key_case import KIB
from secure_cluster import ANONYMOUS, SecureCluster
from stub_locker import Locker
from stub_worker import Worker, WorkerCase
from tenant_case import TenantCase


class ConsumeRightsTest(WorkerCase):
    cluster_type = SecureCluster
    cluster: SecureCluster

    def needed(self, subject: str) -> list[dict[str, str]]:
        return [grant(f"jwt:{subject}", role, topic) for role, topic in (
            ("read", self.topic), ("read", self.group), ("fence", self.group))]

    def channel(self, subject: str, node: int) -> grpc.Channel:
        token = self.cluster.issuer.token(subject)
        return self.enterContext(self.cluster.channel(node, ANONYMOUS, token))

    def assert_denied(self, worker: Worker, missing: dict[str, str]) -> None:
        end = worker.await_end()
        self.assertEqual(end.reason, "ACCESS_DENIED", end)
        self.assertEqual(f"ACCESS_ROLE_{end.metadata['role'].upper()}", missing["role"])
        self.assertRegex(end.message, rf"{missing['topic']}[^-]")

    def test_a_member_needs_each_right_on_both_topics(self) -> None:
        self.begin("needs")
        self.append("secret")
        for index in range(3):
            grants = self.needed(f"lacks{index}")
            missing = grants.pop(index)
            # The role on another topic must not count.
            alter_access(self.cluster, put_grants=[*grants, missing | {"topic": "other"}])
            for node in self.cluster.addresses:
                worker = self.worker(self.channel(f"lacks{index}", node))
                self.assert_denied(worker, missing)
                self.assertEqual(worker.all("batches"), [])
        self.assertEqual((self.position(), self.shares()), (None, {}))

    def test_a_revoked_right_ends_an_idle_stream(self) -> None:
        for index in range(3):
            for node in self.cluster.addresses:
                with self.subTest(index=index, node=node):
                    self.begin(f"revoked{index}{node}")
                    grants = self.needed(self.topic)
                    alter_access(self.cluster, put_grants=grants)
                    self.append("allowed")
                    worker = self.worker(self.channel(self.topic, node))
                    worker.handle(1)
                    self.await_stored(worker.all("batches")[0])
                    alter_access(self.cluster, delete_grants=[grants[index]])
                    self.assert_denied(worker, grants[index])

    def test_a_debt_of_the_read_quota_delays_batches_and_keeps_the_partitions(self) -> None:
        self.begin("indebted", config={"lead.timeout.ms": "3000"})
        rate, size = 100 * KIB, 600 * KIB
        for node in self.cluster.addresses:
            subject = f"reader{node}"
            alter_access(self.cluster, put_grants=self.needed(subject), put_quotas=[
                {"principal": f"jwt:{subject}", "read_bytes_per_second": rate}])
            values = [os.urandom(size // 2).hex() for _ in range(2)]
            self.append(values[0])
            began, channel = time.monotonic(), self.channel(subject, node)
            worker = self.worker(channel)
            self.assertTrue(worker.handle(1) == values[:1])
            self.assertEqual(call(channel, "Read", topic=self.topic).reason, "THROTTLED")
            self.append(values[1])
            self.assertTrue(worker.handle(1) == values[1:])
            # That is longer than the group's timeout.
            self.assertGreaterEqual(time.monotonic() - began, size / rate - 1)
            self.assertEqual((worker.all("lost"), worker.end), ([], None))
            worker.send(leave=True)
            self.assertEqual(worker.await_end().reason, "OK")


class LockRightsTest(TenantCase):
    def test_a_tenant_locks_only_below_its_prefix(self) -> None:
        tenants = self.begin("own", "read /acme/*", "write /acme/*")
        theirs = Locker(self.admins[0], key="beta/job", holder="secret")
        ticket = theirs.ask().ticket
        for tenant in tenants:
            locker = Locker(tenant, key="acme/job")
            held = locker.acquire()
            self.assertTrue(locker.ask().HasField("held"))
            self.assertEqual(locker.write(tenant, held).reason, "OK")
            self.assertFalse(locker.ask(release=True).lost)
            for fields in ({}, {"wait": {}}, {"ticket": ticket, "release": True}):
                outcome = Locker(tenant, key="beta/job", holder="secret").call(**fields)
                self.assertEqual((outcome.reason, outcome.entry), ("ACCESS_DENIED", None))
        self.assertTrue(theirs.ask().HasField("held"))

    def test_a_revoked_right_stops_the_renewals(self) -> None:
        tenants = self.begin("revoked", "read", "write")
        locker = Locker(tenants[0])
        locker.acquire()
        alter_access(self.cluster, delete_grants=self.grants("write"))
        self.assertEqual([locker.call(one).reason for one in tenants], ["ACCESS_DENIED"] * 3)

    def test_a_waiter_spends_no_write_quota(self) -> None:
        tenants = self.begin("waiting", "read", "write")
        Locker(self.admins[0]).acquire()
        alter_access(self.cluster, put_quotas=[
            {"principal": "jwt:waiting", "write_bytes_per_second": KIB}])
        for tenant in tenants:
            waiter = Locker(tenant, timeout={"seconds": 2})
            # Only the first call tries to write.
            waiter.ask()
            tenant.put("debt", "v" * 900 * KIB)
            for _ in range(2):
                self.assertFalse(waiter.ask().HasField("held"))
            self.assertEqual(Locker(tenant, key="free").call().reason, "THROTTLED")


if __name__ == "__main__":
    case_report.main()
