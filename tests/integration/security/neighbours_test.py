"""Tests that a tenant learns nothing of its neighbours' keys, and cannot borrow an owner's rights.

usage: neighbours_test.py QUORUMD QUORUMCTL
"""

import base64
import hashlib
import struct
from collections.abc import Iterator
from typing import Any

import case_report
import grpc
from gate_support import METHODS, alter_access, call, must, open_stream
from history_case import history, page, pages, pairs
from key_case import KEYS, KIB, Keys, puts
from tenant_case import BY_PREFIX, TenantCase

NEIGHBOURS = {f"bolt/password{n}": "SECRET" for n in range(20)}
OWN = ("read /acme/*", "write /acme/*")
# A tenant may call none of these, and each would wait for a second request.
UPLOADS = ("UploadSnapshot", "Forward")


def with_checksum(data: bytes) -> bytes:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = (crc >> 1) ^ (0x82F63B78 * (crc & 1))
    return struct.pack("<I", crc ^ 0xFFFFFFFF) + data


def begin_field(number: int, start: bytes, missing: int) -> bytes:
    """A field that claims `missing` more bytes than it has."""
    size = len(start) + missing
    return bytes([number << 3 | 2, size & 0x7F | 0x80, size >> 7]) + start


def false_entry() -> bytes:
    """Looks like an entry of a snapshot, whose value is the next 400 bytes of that snapshot."""
    record = begin_field(11, b"\x28\x00\x0a\x09acme/leak" + begin_field(2, b"", 400), 400)
    return begin_field(1, struct.pack("<BqBq", 0x11, 1, 0x19, 1) + b"\x20\x01" + record, 400)


def forged_tokens(token: str, image: Any) -> Iterator[str]:
    """Page tokens that point into the first value of a snapshot: plain, and with a seal."""
    fields = token.split(".")
    for position in range(40, 60):
        def place(digest: bytes, position: int = position) -> bytes:
            named = type(image)(kind=image.kind, end_offset=image.end_offset, size=image.size,
                                digest=digest)
            return with_checksum(struct.pack("<QIQI", int(fields[1]), 0, position, 0) +
                                 named.SerializeToString())
        for digest in (image.digest, hashlib.sha256(place(image.digest)).digest()):
            inner = base64.urlsafe_b64encode(place(digest)).decode().rstrip("=")
            yield ".".join([*fields[:5], "1", *fields[6:8], inner, ""])


def requests_of(method: str, topic: str) -> list[dict[str, Any]]:
    """Requests about the topic that ask for as much as the method's fields allow."""
    fields = METHODS[method][1].DESCRIPTOR.fields_by_name
    asked = {"topic": topic, "name": topic, "partition": 0, "earliest": True, "with_keys": True,
             "topics": [{"topic": topic}], "value": "v", "if_value": "guess", "timeout": {},
             "include_internal": True}
    if method in ("Append", "AppendBatch", "AppendStream"):
        del asked["topics"]
    if method.startswith("Key.") or "topic" in fields:
        del asked["name"]
    common = {name: value for name, value in asked.items() if name in fields}
    common.pop("timeout" if method != "AwaitTurn" else "", None)
    keys = [{name: key} for name in ("key", "prefix") if name in fields
            for key in ("", "acme/", "acme/b", "bolt/password0")]
    if method == "Key.Batch":
        return [{"operations": [{"get": {"topic": topic, "key": key}}
                                for key in ("acme/b", "bolt/password0")]}]
    if method == "Consume":
        return [common | {"group": name} for name in (topic, "other")]
    if method == "TailMany":
        return [{"add": [{"id": 1, "tail": {"topic": topic, "partition": 0, "earliest": True}}]}]
    return [common, *(common | key for key in keys)]


def bytes_of_answer(tenant: Keys, method: str, request: dict[str, Any]) -> bytes:
    """The first response, or the error with its details. A watch is read until it is synced."""
    stream = open_stream(tenant.channel, method, [request])
    found = b""
    try:
        for response in stream:
            found += response.SerializeToString()
            if method != "Key.Batch" and getattr(response, "synced", True):
                stream.cancel()
                break
    except grpc.RpcError as error:
        found += error.details().encode()
        found += dict(error.trailing_metadata() or ()).get("grpc-status-details-bin", b"")
    return found


class NeighboursTest(TenantCase):
    def begin_compacted(self, topic: str) -> tuple[list[Keys], Any]:
        """Returns the tenants, and the id of a snapshot that begins with a false entry."""
        tenants = self.begin(topic, *OWN, config=KEYS | BY_PREFIX)
        tenants[0].must("Txn", puts=[{"key": "acme/a", "binary_value": false_entry()},
                                     *puts("acme/b", value="mine")])
        self.admins[0].fill(NEIGHBOURS)
        self.compact_once(self.admins[0])
        described = must(self.admins[0].channel, "DescribeQuorum", topics=[{"topic": topic}])
        return tenants, described.topics[0].partitions[0].image

    def test_a_tenant_that_knows_the_digest_cannot_forge_a_page_token(self) -> None:
        tenants, image = self.begin_compacted("forged")
        asked = {"prefix": "acme/", "page_size": 1, "binary": True}
        for tenant in tenants:
            first = page(tenant, **asked)
            second = page(tenant, **asked, page_token=first.next_page_token)
            self.assertEqual(pairs(second.entries), [(b"acme/b", b"mine")])
            for token in forged_tokens(first.next_page_token, image):
                outcome = history(tenant, **asked, page_token=token)
                self.assertEqual(outcome.bad_fields, ["page_token"], outcome.response)

    def test_no_answer_to_a_tenant_has_a_neighbours_key_or_value_or_their_digest(self) -> None:
        tenants, image = self.begin_compacted("searched")
        self.assertEqual(len(image.digest), 32)
        for tenant in tenants:
            own = b"".join(one.SerializeToString()
                           for one in pages(tenant, prefix="acme/", page_size=1))
            for method in METHODS.keys() - UPLOADS:
                for request in requests_of(method, self.topic):
                    found = bytes_of_answer(tenant, method, request)
                    # An error may repeat the key that the tenant has sent.
                    found = found.replace(b"bolt/password0", b"")
                    for secret in (b"SECRET", b"bolt", image.digest):
                        self.assertNotIn(secret, found, f"{method} {request} at {tenant.node}")
                    own += found
            self.assertIn(b"mine", own)
            tenant.put("acme/b", "mine")

    def test_a_tenant_reads_a_snapshot_of_several_pages_through_any_nodes(self) -> None:
        tenants = self.begin("large", *OWN, config=KEYS | BY_PREFIX)
        admin = self.admins[0]
        # A page ends after 16 MiB, so some pages find no key of the tenant.
        own = []
        for step in range(3):
            own.append((f"acme/{step}", "mine"))
            admin.put(*own[-1])
            for n in range(20):
                admin.put(f"bolt/{step}/{n}", "s" * 900 * KIB)
        self.compact_once(admin)
        found, tokens = [], [""]
        while tokens[-1] or len(tokens) == 1:
            self.assertLess(len(tokens), 100, "the scan does not advance")
            one = page(tenants[len(tokens) % 3], prefix="acme/", page_token=tokens[-1])
            found += pairs(one.entries)
            tokens.append(one.next_page_token)
        self.assertEqual(found, own)
        self.assertGreater(len(tokens), 3)

    def test_only_an_owner_with_the_role_fence_writes_beyond_a_tenants_limit(self) -> None:
        limited = KEYS | BY_PREFIX | {"tenant.bytes": "16384"}
        tenants = self.begin("owned", *OWN, config=limited)
        bound = must(self.admins[0].channel, "InitProducer", topic=self.topic, partition=0,
                     name="owner")
        fenced = [{"if_owner": {"producer_id": bound.producer_id,
                                "producer_epoch": bound.producer_epoch}}]

        def reasons(**fields: Any) -> set[str]:
            large = [puts(f"acme/{keys.node}", value="v" * 20 * KIB) for keys in tenants]
            return {call(keys.channel, "Key.Txn", topic=self.topic, puts=one, **fields).reason
                    for keys, one in zip(tenants, large, strict=True)}

        self.assertEqual(reasons(conditions=fenced), {"QUOTA_EXCEEDED"})
        alter_access(self.cluster, put_grants=self.grants("write", "fence"))
        self.assertEqual(reasons(), {"QUOTA_EXCEEDED"})
        self.assertEqual(reasons(conditions=fenced), {"OK"})


if __name__ == "__main__":
    case_report.main()
