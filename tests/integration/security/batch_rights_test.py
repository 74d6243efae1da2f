"""Tests that each operation of a Batch has the ACLs and quotas of its own call.

usage: batch_rights_test.py QUORUMD QUORUMCTL
"""

from collections import Counter
from typing import Any

import case_report
from gate_support import Outcome, alter_access, call, new_commit, open_stream
from key_case import KIB, Keys, puts
from secure_cluster import ANONYMOUS
from tenant_case import TenantCase


def outcomes(keys: Keys, operations: list[dict[str, Any]]) -> list[Outcome]:
    """By the index of their operations."""
    stream = open_stream(keys.channel, "Key.Batch", [{"operations": operations}])
    results = sorted((one for message in stream for one in message.results), key=lambda r: r.index)
    assert [one.index for one in results] == list(range(len(operations))), results
    return [Outcome(one.error, one) for one in results]


class BatchRightsTest(TenantCase):
    def operation(self, kind: str, **fields: Any) -> dict[str, Any]:
        return {kind: {"topic": self.topic, **fields}}

    def test_a_tenants_forbidden_keys_fail_alone(self) -> None:
        tenants = self.begin("mixed", "read /acme/*", "write /acme/*")
        self.admins[0].fill({"acme/k": "mine", "bolt/k": "SECRET"})
        stamped = new_commit(self.admins[0].channel, self.topic, puts=puts("acme/stamped"))
        for tenant in tenants:
            found = outcomes(tenant, [
                self.operation("get", key="bolt/k"),
                self.operation("get", key="acme/k"),
                self.operation("put", key="bolt/k", value="lost"),
                self.operation("put", key=f"acme/{tenant.node}", value="v"),
                self.operation("delete", key="bolt/k"),
                self.operation("txn", puts=puts("acme/never"),
                               conditions=[{"key": "bolt/k", "if_value": "guess"}]),
                {"get": {"topic": "__metadata", "key": "acme/k"}},
                {"commit": stamped}])
            self.assertEqual([one.reason for one in found[:7]], [
                "ACCESS_DENIED", "OK", "ACCESS_DENIED", "OK", *["ACCESS_DENIED"] * 3])
            self.assertEqual(found[1].response.get.entry.value, "mine")
            self.assertEqual(found[2].metadata["outcome"], "refused")
            self.assertEqual(found[7].response.error.code, 12, "a tenant chooses no stamp")
            self.assertNotIn(b"SECRET", b"".join(one.response.SerializeToString() for one in found))
        self.assertEqual(self.admins[0].map(), {
            "acme/k": "mine", "bolt/k": "SECRET", "acme/1": "v", "acme/2": "v", "acme/3": "v"})

    def test_a_stranger_is_refused_before_any_operation(self) -> None:
        self.begin("closed", "read")
        with self.cluster.channel(1, ANONYMOUS) as channel:
            outcome = call(channel, "Key.Batch", operations=[self.operation("get", key="a/k")])
        self.assertEqual((outcome.reason, outcome.metadata["outcome"]),
                         ("UNAUTHENTICATED", "refused"))

    def test_the_operations_count_toward_quotas_and_the_batch_does_not(self) -> None:
        tenant = self.begin("metered", "read", "write")[0]
        quota = {"principal": f"jwt:{self.topic}"}
        alter_access(self.cluster, put_quotas=[quota | {"calls_max": 1}])
        write = self.operation("put", key="a/k", value="v" * 10 * KIB)
        self.assertEqual([one.reason for one in outcomes(tenant, [write])], ["OK"])
        alter_access(self.cluster, put_quotas=[quota | {"write_bytes_per_second": 64 * KIB}])
        writes = [self.operation("put", key=f"b/{n}", value="v" * 10 * KIB) for n in range(100)]
        reasons = Counter(one.reason for one in outcomes(tenant, writes))
        self.assertEqual(reasons.keys(), {"OK", "THROTTLED"})
        self.assertEqual(len(self.admins[0].map(prefix="b/")), reasons["OK"])
        read, = outcomes(tenant, [self.operation("get", key="a/k")])
        self.assertEqual(read.reason, "OK", "a debt of writes refuses no read")

    def test_a_get_that_the_node_repeats_meets_no_debt_of_its_first_attempt(self) -> None:
        tenants = self.begin("repeated", "read")
        for n in range(60):
            self.admins[0].fill({f"a/{n}": "v" * 100 * KIB})
        quota = {"principal": f"jwt:{self.topic}", "read_bytes_per_second": 1024 * KIB}
        alter_access(self.cluster, put_quotas=[quota])
        reads = [self.operation("get", key=f"a/{n}") for n in range(60)]
        self.assertEqual({one.reason for one in outcomes(tenants[0], reads)}, {"OK"})
        self.assertEqual(outcomes(tenants[0], reads[:1])[0].reason, "THROTTLED")


if __name__ == "__main__":
    case_report.main()
