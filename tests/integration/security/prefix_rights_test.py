"""Tests ACL entries for a prefix, on three real nodes with TLS.

usage: prefix_rights_test.py QUORUMD QUORUMCTL

rights_test.py runs every method as a tenant against the keys of others, and neighbours_test.py
searches what a tenant gets for those keys.
"""

import base64
import json
import pathlib
from collections.abc import Callable
from typing import Any

import case_report
from gate_support import (
    alter_access,
    audit_lines,
    call,
    commit,
    end_of,
    must,
    new_commit,
)
from history_case import (
    KEPT_LEASES,
    SHORT,
    history,
    mark,
    offsets,
    page,
    pairs,
    text_of,
    writes,
)
from key_case import KEYS, KIB, Keys, puts
from tenant_case import TenantCase

FOREIGN = ("", "acme", "acme2/k", "/acme/k", "ACME/k", "beta/k", "beta/acme/k")
CONDITIONS = ({"if_version": "1-1-1"}, {"if_value": "v"}, {"if_binary_value": b"v"},
              {"if_absent": True})
Request = tuple[str, dict[str, Any]]


def reads_of(key: str) -> list[Request]:
    keys = [{"key": key}, {"binary_key": key.encode()}]
    prefixes = [{"prefix": key}, {"binary_prefix": key.encode()}]
    return [*(("Key.Get", one) for one in keys),
            *(("Get", {**one, "partition_count": 1}) for one in keys),
            *(("Key.List", one) for one in prefixes),
            *((method, one) for method in ("Key.Watch", "History") for one in keys + prefixes)]


def writes_of(key: str) -> list[Request]:
    """A Txn has the key behind one that is allowed."""
    return [request for one in ({"key": key}, {"binary_key": key.encode()}) for request in (
        ("Key.Put", {**one, "value": "v"}),
        ("Key.Delete", one),
        ("Key.Txn", {"puts": [*puts("acme/first"), {**one, "value": "v"}]}),
        ("Key.Txn", {"puts": puts("acme/first"), "deletes": [{"key": "acme/second"}, one]}))]


def conditions_on(key: str) -> list[Request]:
    first = {"key": "acme/none", "if_absent": True}
    return [("Key.Txn", {"puts": puts("acme/first"), "conditions": [first, one | condition]})
            for one in ({"key": key}, {"binary_key": key.encode()}) for condition in CONDITIONS]


def swaps_of(key: str) -> list[Request]:
    """They need both roles on the key."""
    return [request for one in ({"key": key}, {"binary_key": key.encode()}) for request in (
        *(("Key.Put", {**one, "value": "v", **condition}) for condition in CONDITIONS),
        *(("Key.Delete", one | condition) for condition in CONDITIONS),
        ("AwaitTurn", {**one, "timeout": {}}),
        ("Key.Lock", {**one, "wait": {}}))]


class PrefixRightsTest(TenantCase):
    def expect(self, tenant: Keys, requests: list[Request], missing_role: str | None) -> None:
        for method, fields in requests:
            outcome = call(tenant.channel, method, topic=tenant.topic, **fields)
            what = f"{method} {fields} at node {tenant.node}: {outcome}"
            if missing_role is None:
                self.assertIn(outcome.reason, ("OK", "CONDITION_FAILED"), what)
            else:
                self.assertEqual((outcome.reason, outcome.metadata.get("role"), outcome.entry),
                                 ("ACCESS_DENIED", missing_role, None), what)

    def test_a_tenant_reaches_its_own_keys_and_no_others_at_any_node(self) -> None:
        tenants = self.begin("own", "read /acme/*", "write /acme/*")
        self.admins[0].fill(dict.fromkeys(FOREIGN[1:], "secret"))
        for tenant in tenants:
            for key in ("acme/", "acme/deep/k"):
                self.expect(tenant, [*reads_of(key), *writes_of(key), *conditions_on(key),
                                     *swaps_of(key)], None)
            for key in FOREIGN:
                self.expect(tenant, [*reads_of(key), *conditions_on(key)], "read")
                self.expect(tenant, [*writes_of(key), *swaps_of(key)], "write")
            self.expect(tenant, [(name, {}) for name in ("Key.List", "Key.Watch", "History")],
                        "read")
            keyless = tenant.call("Txn", puts=puts("acme/k"), conditions=[
                {"key": "acme/none", "if_absent": True}, {"if_value": "secret"}])
            self.assertEqual(keyless.bad_fields, ["conditions[1].key"])
        others = {key: value for key, value in self.admins[0].map().items()
                  if not key.startswith("acme/")}
        self.assertEqual(others, dict.fromkeys(FOREIGN[1:], "secret"))

    def test_each_role_holds_for_its_own_prefix(self) -> None:
        for tenant in self.begin("roles", "write /acme/*", "read /acme/none/*", "read /shared/*",
                                 config=KEPT_LEASES):
            self.expect(tenant, [*writes_of("acme/k"), *reads_of("shared/k")], None)
            self.expect(tenant, [*reads_of("acme/k"), *swaps_of("acme/k")], "read")
            self.expect(tenant, writes_of("shared/k"), "write")
            tenant.must("Txn", puts=puts("acme/k"),
                        conditions=[{"key": "shared/k", "if_absent": True}])

    def test_only_a_writer_of_the_whole_topic_chooses_stamps(self) -> None:
        tenants = self.begin("stamps", "read /acme/*", "write /acme/*")
        for tenant, admin in zip(tenants, self.admins, strict=True):
            key = f"beta/{tenant.node}"
            theirs = new_commit(admin.channel, self.topic, puts=puts(key))
            for extra in ({}, {"forwarded_by": tenant.node % 3 + 1}):
                own = commit(theirs["producer"]["producer_id"],
                             **theirs["txn"] | {"puts": puts("acme/k"), **extra})
                outcome = call(tenant.channel, "Commit", **own)
                self.assertEqual((outcome.reason, outcome.metadata), ("UNIMPLEMENTED", {}))
            self.assertEqual(call(tenant.channel, "Commit", **theirs).reason, "ACCESS_DENIED")
            self.assertFalse(must(admin.channel, "Commit", **theirs, retry=True).duplicate)
            self.assertEqual((admin.get(key), admin.get("acme/k")), ("v", None))
        alter_access(self.cluster, put_grants=self.grants("write"))
        for tenant in tenants:
            fields = new_commit(tenant.channel, self.topic, puts=puts("acme/k"),
                                conditions=[{"key": "acme/none", "if_absent": True}])
            self.assertEqual([must(tenant.channel, "Commit", **fields, retry=retry).duplicate
                              for retry in (False, True)], [False, True])

    def test_a_node_stamps_the_writes_of_a_tenant(self) -> None:
        away = self.begin("stamped", "write /acme/*")[-1]
        # A node may have to fetch its first producer ids.
        must(away.channel, "InitProducer")
        offset = away.put("acme/k", "v").offset
        batch = must(self.admins[0].channel, "Read", topic=self.topic, partition=0,
                     offset=offset).batches[0]
        self.assertTrue(batch.HasField("producer_id"), batch)

    def test_a_watch_shows_only_its_prefix_and_ends_with_its_entry(self) -> None:
        tenants = self.begin("watched", "read", "read /beta/*")
        admin = self.admins[0]
        admin.fill({"acme/old": "1", "acme2/old": "2"})
        watchers = [self.watch(tenant, prefix="acme/") for tenant in tenants]
        kept = [self.watch(tenant, prefix="beta/") for tenant in tenants]
        for watcher in (*watchers, *kept):
            watcher.sync()
        alter_access(self.cluster, put_grants=self.grants("read /acme/*"),
                     delete_grants=self.grants("read"))
        resumed = [self.watch(tenant, prefix="acme/") for tenant in tenants]
        for watcher in resumed:
            self.assertEqual(watcher.sync(), {"acme/old": "1"})
            watcher.stream.cancel()
        admin.fill({"acme2/new": "3"})
        admin.fill({"acme/new": "4"})
        for watcher, tenant in zip(resumed, tenants, strict=True):
            self.assertEqual(watcher.resume(tenant), {"acme/old": "1", "acme/new": "4"})
            self.assertEqual(watcher.resets, 1)
        for watcher in watchers:
            self.assertEqual(pairs(watcher.changes()), [("acme/new", "4")])
        alter_access(self.cluster, delete_grants=self.grants("read /acme/*"))
        for watcher in (*watchers, *resumed):
            self.assertEqual(end_of(watcher.stream).reason, "ACCESS_DENIED")
        admin.put("beta/k", "5")
        for watcher in kept:
            self.assertEqual(pairs(watcher.changes()), [("beta/k", "5")])

    def test_no_page_token_leads_to_other_keys(self) -> None:
        tenants = self.begin("paged", "read /acme/*", config=KEYS)
        admin = self.admins[0]
        # A Read returns a part of such a snapshot, so pages end at several of its positions.
        values = {f"{name}/{n:02}": name * KIB for n in range(30) for name in ("acme", "able")}
        admin.fill(values)
        self.compact_once(admin)
        own = sorted((key, value) for key, value in values.items() if key.startswith("acme/"))
        asked = {"prefix": "acme/", "page_size": 7}
        found, tokens = [], [""]
        while tokens[-1] or not found:
            one = page(tenants[len(tokens) % 3], **asked, page_token=tokens[-1])
            found += pairs(one.entries)
            tokens.append(one.next_page_token)
        self.assertEqual(found, own)
        self.assertEqual(writes(admin, **asked), own)
        for tenant in tenants:
            listed = tenant.must("List", **asked).next_page_token
            for start in (b"", b"able/"):
                text = base64.urlsafe_b64encode(start).rstrip(b"=").decode()
                token = listed.rpartition(".")[0] + "." + text
                self.assertEqual(pairs(tenant.must("List", **asked, page_token=token).entries),
                                 own[:7])

    def test_a_tenant_sees_the_traffic_of_its_neighbours_and_shares_their_history(self) -> None:
        tenant = self.begin("shared", "read /acme/*", "write /acme/*", config=SHORT)[0]
        since = mark()
        own = tenant.put("acme/k", "v").offset
        self.admins[0].fill({"beta/1": "v", "beta/2": "v"})
        self.assertGreaterEqual(offsets(tenant).latest_offset, own + 3)
        self.compact(self.admins[0])
        self.assert_compacted(history(tenant, prefix="acme/", since=since))
        self.assertEqual(tenant.get("acme/k"), "v")

    def as_tenant(self, node: int) -> Callable[..., Any]:
        """Returns a function that runs quorumctl with the tenant's token."""
        flags = (f"--bootstrap={self.cluster.addresses[node]} --direct --token-file={self.topic} "
                 f"--tls-dir={pathlib.Path(self.cluster.admin_dir).parent}")
        return lambda verb, rest, *more: self.ctl(f"{verb} {flags} {rest}", *more)

    def test_the_commands_for_keys_work_for_a_tenant_without_a_denial(self) -> None:
        tenants = self.begin("tools", "read /acme/*", "write /acme/*", partitions=2)
        self.admins[0].put("beta/k", "secret")
        for tenant in tenants:
            ctl = self.as_tenant(tenant.node)
            ctl("put", "tools acme/k good --if-absent")
            ctl("import", "tools", 0, json.dumps({"keyText": "acme/l", "valueText": "good"}))
            ctl("lock", "tools acme/lock -- true")
            since = text_of(mark())
            ctl("put", "tools acme/k bad --if-value=good")
            ctl("delete", "tools acme/l")
            past = ctl("history", f"tools --prefix=acme/ --since={since} -o json-text").stdout
            self.assertEqual([json.loads(row)["keyText"] for row in past.splitlines()],
                             ["acme/k", "acme/l"])
            self.assertEqual(ctl("get", f"tools acme/k --at={since}").stdout, "good\n")
            undone = ctl("undo", f"tools --prefix=acme/ --since={since} --until={text_of(mark())}")
            self.assertIn("restored 2,", undone.stdout)
            self.assertEqual(ctl("get", "tools acme/k").stdout, "good\n")
            self.assertEqual(ctl("list", "tools acme/ -o raw").stdout, "good\ngood\n")
            ctl("delete", "tools --prefix=acme/")
        self.assertEqual(self.admins[0].map(), {"beta/k": "secret"})
        self.assertEqual(audit_lines(self.cluster, principal="jwt:tools"), [])

    def test_quorumctl_manages_the_entries_and_suggests_no_whole_topic(self) -> None:
        ctl = self.as_tenant(self.begin("managed")[0].node)
        entry = "jwt:managed read managed/a%2Fb/c/*"
        self.ctl(f"access grant {entry}")
        self.assertIn("managed/a%2Fb/c/*", ctl("access whoami", "").stdout)
        ctl("list", "managed a%2Fb/c/")
        for verb, rest in (("list", "managed a%2Fb/c"), ("read", "managed:0")):
            denial = ctl(verb, rest, 7).stderr
            self.assertIn("is confined to prefixes in managed", denial)
            self.assertNotIn("access grant", denial)
        (self.folder / "access.json").write_text(self.ctl("access list -o json").stdout)
        self.assertEqual(self.ctl(f"access revoke {entry}").stderr, "")
        ctl("list", "managed a%2Fb/c/", 7)
        self.ctl("access apply access.json")
        ctl("list", "managed a%2Fb/c/")
        self.refuses("access grant jwt:managed read managed/acme*", 2, "TOPIC/PREFIX/*")
        self.refuses("access grant jwt:managed fence managed/acme/*", 2, "only read or write")
        quota = call(self.admins[0].channel, "AlterAccess", put_topic_quotas=[
            {"topic": "managed/acme/*", "partitions_max": 1}])
        self.assertEqual(quota.bad_fields, ["put_topic_quotas[0]"])


if __name__ == "__main__":
    case_report.main()
