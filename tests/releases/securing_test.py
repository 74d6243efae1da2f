"""Moves a loaded cluster of older programs to TLS and grants, by rolling restarts, and checks every
acknowledged record. `./dev upgrade-test COMMIT --secure` runs it.

usage: securing_test.py OLD_QUORUMD OLD_QUORUMCTL QUORUMD QUORUMCTL
"""

import pathlib
import re
import tempfile
import time
import unittest
from typing import Any

import case_report
import generated_stubs
import grpc
import operations_document
from local_cluster import WAIT_SECONDS, wait_until
from mixed_cluster import (
    BOOTSTRAP,
    CLUSTER_ID,
    NODES,
    MixedCluster,
    Programs,
    address,
    get_page,
    peer_address,
)
from secure_cluster import ANONYMOUS, BOTH_USAGES, HOSTS, Authority, tls_channel
from stamped import OPTIONS
from steady_clients import CppClients
from tls_support import outcome
from upgrade_test import PATHS, Reader, Writer, records_of

STEPS = {
    0: [],
    1: ["--tls-mode=accept", "--access=audit"],
    2: ["--tls-mode=dial", "--access=audit"],
    3: ["--tls-mode=peers", "--access=audit"],
    4: [],
}
WOULD_DENY = 'quorum_access_decisions_total{decision="would_deny"}'
PLAINTEXT_OF_NODES = 'quorum_plaintext_calls_total{caller="node"}'


def count(row: str) -> float:
    """The sum of a metric over all nodes."""
    pattern = re.compile(f"^{re.escape(row)} (.*)$", re.MULTILINE)
    return sum(float(pattern.findall(get_page(node, "/metrics")[1])[0]) for node in NODES)


def await_standstill(row: str) -> None:
    def stands_still() -> bool:
        before = count(row)
        time.sleep(2)
        return count(row) == before

    wait_until(f"{row} stands still", stands_still)


class SecuringCluster(MixedCluster):
    """A node starts with the flags of `step`."""

    def __init__(self, folder: pathlib.Path, authority: Authority) -> None:
        super().__init__(folder)
        self.step = 0
        self.tls_dirs = {
            node: authority.issue(f"node-{node}",
                                  [f"URI:urn:quorum:{CLUSTER_ID}:node:{node}", *HOSTS], BOTH_USAGES)
            for node in NODES
        }

    def serve_words(self, node: int) -> list[str]:
        words = super().serve_words(node) + STEPS[self.step]
        if self.step >= 1:
            words += [f"--tls-dir={self.tls_dirs[node]}",
                      f"--peer-listen-address={peer_address(node)}"]
        if self.step >= 2:
            words.append("--bootstrap=" + ",".join(map(peer_address, NODES)))
        return words


class TimedWriter(Writer):
    """Knows its longest wait for an acknowledgement."""

    longest = 0.0

    def step(self) -> None:
        began = time.monotonic()
        super().step()
        self.longest = max(self.longest, time.monotonic() - began)


class SecuringTest(unittest.TestCase):
    def setUp(self) -> None:
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        generated_stubs.make(str(folder / "stubs"))
        self.old, self.new = Programs(*PATHS[:2], folder), Programs(*PATHS[2:], folder)
        self.authority = Authority(str(folder / "pki"))
        self.certificates = {name: self.authority.issue(name)
                             for name in ("admin", "app", "reader", "stranger")}
        self.cluster = SecuringCluster(folder, self.authority)

    def channel(self, target: str, name: str) -> grpc.Channel:
        return tls_channel(f"ipv4:{target}", self.authority.root,
                           self.certificates.get(name, ANONYMOUS),
                           options=[*OPTIONS, ("grpc.ssl_target_name_override", "quorum")])

    def secure_log(self, target: str = BOOTSTRAP) -> Any:
        from quorum.v1 import log_pb2_grpc

        return log_pb2_grpc.LogServiceStub(self.channel(target, "app"))

    def start_load(self) -> None:
        self.old.output("quorumctl topic create load --partitions=3 --replicas=3")
        self.old.insist("quorumctl topic create lines --replicas=3")
        self.old.insist("quorumctl topic create table --replicas=3 --config=cleanup.policy=compact")
        self.writers = [TimedWriter("load", partition) for partition in range(3)]
        self.readers = [Reader("load", partition) for partition in range(3)]
        for client in self.writers + self.readers:
            self.addCleanup(client.stopping.set)
            client.start()
        self.old_library: CppClients | None = CppClients(
            str(self.old.quorumctl), BOOTSTRAP.split(","), ["lines", "table"])

    def move_clients(self, *partitions: int) -> None:
        for partition in partitions:
            self.writers[partition].log = self.secure_log()
            self.readers[partition].log = self.secure_log()

    def await_progress(self) -> None:
        for client, seen in [(c, len(c.records)) for c in self.writers + self.readers]:
            client.await_count(seen + 20)
        if self.old_library is not None:
            self.old_library.await_progress()

    def roll(self, step: int, name: str) -> None:
        self.cluster.step = step
        for writer in self.writers:
            writer.longest = 0
        for node in NODES:
            self.cluster.await_page(node, "/stoppable")
            self.cluster.stop([node])
            if step == 0:
                # A node that has run with TLS needs this consent to run without it.
                (self.old.folder / f"node{node}/security").unlink(missing_ok=True)
            self.cluster.start(self.new if step > 0 else self.old, [node])
            self.await_progress()
        pause = max(writer.longest for writer in self.writers)
        total = sum(len(writer.records) for writer in self.writers)
        print(f"\n  {name}: {total} records acknowledged, longest pause {pause:.2f} s",
              end="", flush=True)

    def grant(self) -> None:
        own = f"--bootstrap={peer_address(1)} --direct --tls-dir={self.cluster.tls_dirs[1]}"
        self.new.insist(f"quorumctl {own} access grant cn:admin admin")
        admin = f"--tls-dir={self.certificates['admin']}"
        for grant in ("cn:app write load", "cn:app read load", "cn:reader read load"):
            self.new.output(f"quorumctl {admin} access grant {grant}")

    def try_calls(self) -> dict[tuple[str, str], tuple[str, bool]]:
        """Returns the status of each call by each caller, and whether it raised would_deny."""
        from quorum.v1 import admin_pb2, log_pb2

        calls = {
            "AdminService/DescribeCluster": admin_pb2.DescribeClusterRequest(),
            "AdminService/DescribeAccess": admin_pb2.DescribeAccessRequest(),
            "AdminService/DescribeTopic": admin_pb2.DescribeTopicRequest(name="lines"),
            "AdminService/AlterTopic": admin_pb2.AlterTopicRequest(
                name="table", config={"cleanup.policy": "compact"}),
            "LogService/InitProducer": log_pb2.InitProducerRequest(),
            "LogService/Append": log_pb2.AppendRequest(
                topic="lines", partition=0, records=[{"value": b"tried"}]),
        }
        results = {}
        for name in ("anonymous", *self.certificates):
            for method, request in calls.items():
                before = count(WOULD_DENY)
                channel = self.channel(address(1), name)
                status = outcome(channel, method, request.SerializeToString())
                results[name, method] = status, count(WOULD_DENY) > before
        return results

    def check_records(self) -> None:
        from quorum.v1 import log_pb2

        for writer, reader in zip(self.writers, self.readers, strict=True):
            writer.stopping.set()
            writer.stop()
            writer.await_count(1)
            reader.await_count(len(writer.records))
            self.assertEqual(reader.records, writer.records)
            request = log_pb2.TailRequest(
                topic="load", partition=writer.partition, earliest=True, no_forward=True,
                min_offset=writer.records[-1][0] + 1, until_high_watermark=True,
            )
            for node in NODES:
                messages = self.secure_log(address(node)).Tail(request, timeout=WAIT_SECONDS)
                stored = [record for message in messages for record in records_of(message)]
                self.assertEqual(stored, writer.records, f"node {node}")

    def test_no_acknowledged_record_is_lost(self) -> None:
        with self.cluster:
            self.cluster.found(self.old)
            self.start_load()
            self.roll(0, "plain restart")
            for step in (1, 2, 3):
                self.roll(step, f"step {step}")
            for step in (2, 1, 0):
                self.roll(step, f"back to step {step}")
            self.roll(1, "step 1 again")
            self.move_clients(0)
            self.roll(2, "step 2 again")
            await_standstill(PLAINTEXT_OF_NODES)
            self.roll(3, "step 3 again")
            self.grant()
            self.await_progress()
            self.move_clients(1, 2)
            assert self.old_library is not None
            self.old_library.check()
            self.old_library = None
            await_standstill(WOULD_DENY)
            audited = self.try_calls()
            self.roll(4, "step 4")
            for call, (status, _) in self.try_calls().items():
                served, would_deny = audited[call]
                self.assertEqual(served, "OK", call)
                wanted = ("UNAUTHENTICATED", "PERMISSION_DENIED") if would_deny else ("OK",)
                self.assertIn(status, wanted, call)
            self.check_records()
            self.cluster.stop()
        print()


if __name__ == "__main__":
    operations_document.enter_namespaces()
    case_report.main()
