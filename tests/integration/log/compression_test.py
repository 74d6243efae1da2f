"""Leaders compress large batches. Disks and replicas get that form, and readers the plain records.

usage: compression_test.py QUORUMD QUORUMCTL
"""

import json
import random
import secrets
import subprocess
import tempfile
import unittest
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import case_report
import small_disks
from local_cluster import QUICK, wait_until
from metered_cluster import MeteredCluster
from operator_case import LOW_WATER_MIB, MIB, leave_free
from quorumctl_case import QUORUMCTL, QUORUMD
from stored_frames import COMPRESSED, PLAIN, await_forms, forms_of, frames_in

CAN_MOUNT = small_disks.enter_mount_namespace()

from gate_support import call, must, open_stream  # noqa: E402
from quorum.v1 import record_pb2  # noqa: E402

PLACE = {"topic": "events", "partition": 0}


def new_event() -> bytes:
    return json.dumps({
        "id": secrets.token_hex(16), "type": random.choice(("order.paid", "order.sent")),
        "customer": {"id": random.randrange(10**6), "country": random.choice(("DE", "FR", "US"))},
        "items": [{"sku": f"sku-{random.randrange(1000)}", "quantity": random.randrange(1, 5),
                   "currency": "EUR", "cents": random.randrange(10**4)} for _ in range(5)],
    }, separators=(",", ":")).encode()


def values_of(batches: Iterable[Any]) -> list[bytes]:
    return [record.value for batch in batches for record in batch.records]


class QuickCluster(MeteredCluster):
    timeouts = QUICK


class CompressionCase(unittest.TestCase):
    nodes: tuple[int, ...] = (1, 2, 3)

    def make_disk(self, disk: Path) -> None:
        disk.mkdir()

    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for node in self.nodes:
            self.make_disk(self.folder / f"disk{node}")
        self.cluster = self.enterContext(
            QuickCluster(QUORUMD, QUORUMCTL, self.folder, len(self.nodes)))
        self.cluster.flags = [f"--disk-free-min-bytes={LOW_WATER_MIB}MiB",
                              "--replace-after-ms=3000", "--compress-batches=true"]
        self.cluster.start()
        self.create("events")
        # The acknowledged values of `events`.
        self.values: list[bytes] = []

    def create(self, topic: str, config: dict[str, str] | None = None) -> None:
        self.cluster.create_topic(topic, 1, len(self.nodes), config)

    def append(self, batches: int = 1, topic: str = "events") -> bytes:
        """Appends batches of 100 events, and returns the last event."""
        with self.cluster.channel(self.cluster.leader(topic, 0)[0]) as channel:
            for _ in range(batches):
                values = [new_event() for _ in range(100)]
                must(channel, "Append", topic=topic, partition=0,
                     records=[{"key": value[:40], "value": value} for value in values])
                self.values += values if topic == "events" else []
        return values[-1]

    def crash(self, *flags: str) -> None:
        """The start also flushes the WAL to blob files."""
        for node in self.nodes:
            self.cluster.kill(node)
            self.cluster.node_flags[node] = flags
        self.cluster.start()

    def check_replicas(self) -> None:
        """Reads each node's own replica, after it has caught up."""
        with self.cluster.channel(self.cluster.leader("events", 0)[0]) as channel:
            answer = must(channel, "ListOffsets", topics=[{"topic": "events", "partitions": [0]}])
        request = PLACE | {"earliest": True, "no_forward": True, "until_high_watermark": True,
                           "min_offset": answer.topics[0].partitions[0].latest_offset}
        for node in self.nodes:
            with self.cluster.channel(node) as channel:
                values = values_of(batch for message in open_stream(channel, "Tail", [request])
                                   for batch in message.records.batches)
            self.assertTrue(values == self.values, f"node {node} has other records")

    def check_forms(self, forms: dict[bytes, set[str]]) -> None:
        for node in self.nodes:
            self.assertEqual(await_forms(self.cluster.data(node), *forms), [*forms.values()], node)

    def blobs(self, node: int) -> list[Path]:
        return sorted(self.cluster.data(node).glob("db/*.blob"))

    def offline(self, node: int, line: str) -> bytes:
        return subprocess.check_output(
            [QUORUMD, *line.split(), f"--data-dir={self.cluster.data(node)}"], cwd=self.folder)


class CompressionTest(CompressionCase):
    def fetch(self, **options: bool) -> list[Any]:
        """The batches of one anonymous Fetch."""
        leader, epoch = self.cluster.leader("events", 0)
        with self.cluster.channel(leader) as channel:
            topic_id = must(channel, "DescribeTopic", name="events").topic.topic_id
            answer = must(channel, "Fetch", max_bytes=8 * MIB, **options, topics=[{
                "topic_id": topic_id,
                "partitions": [{"partition": 0, "current_leader_epoch": epoch}]}])
        return list(answer.topics[0].partitions[0].records)

    def test_events_take_under_a_third_of_their_size_on_each_disk(self) -> None:
        self.append(50)
        self.check_replicas()
        self.crash()
        plain = sum(map(len, self.values))
        for node in self.nodes:
            stored = sum(path.stat().st_size for path in self.blobs(node))
            self.assertTrue(plain / 20 < stored < plain / 3, f"{stored} of {plain} bytes")
            with self.cluster.channel(node) as channel:
                wait_until("the node reports its plain bytes", lambda channel=channel: must(
                    channel, "DescribeNode").disk.plain_bytes > plain, pause=0.2)
                self.assertLess(must(channel, "DescribeNode").disk.live_bytes, plain / 3)

    def test_readers_get_plain_records_from_the_cache_and_from_the_disk(self) -> None:
        self.check_forms({self.append(3): COMPRESSED})
        for prepare in (self.check_replicas, self.crash):
            prepare()
            plain = self.fetch()
            self.assertEqual(values_of(plain), self.values)
            offered = self.fetch(accepts_compressed=True)
            self.assertEqual(values_of(offered), [])
            unpacked = [record_pb2.RecordBatch.FromString(frame.plain)
                        for batch in offered for frame in frames_in(batch.zstd)]
            self.assertEqual(unpacked, [batch for batch in plain if batch.records])
            for node in self.nodes:
                with self.cluster.channel(node) as channel:
                    page = must(channel, "Read", **PLACE, earliest=True, linearizable=True)
                self.assertEqual(values_of(page.batches), self.values)
        self.check_replicas()

    def test_backups_and_dumps_have_plain_records(self) -> None:
        last = self.append(3)
        self.check_forms({last: COMPRESSED})
        self.cluster.ctl(f"backup events --to={self.folder}/online")
        self.assertEqual(self.cluster.terminate(3), 0)
        self.offline(3, "dump backup --topic=events --to=offline")
        topic_id = json.loads(self.cluster.ctl("topic describe events -o json"))["topicId"]
        dumped = self.offline(3, f"dump log --records --partition={topic_id}:0")
        self.assertEqual([value for value in self.values if value[7:39] not in dumped], [])
        self.cluster.start()
        for backup in ("online", "offline"):
            self.assertEqual(forms_of(self.folder / backup, last), [PLAIN])
            self.cluster.ctl(f"restore events --from={self.folder / backup} --as={backup}")
            restored = self.cluster.ctl(f"tail {backup}:0 --until-end --linearizable -o raw")
            self.assertEqual(restored.encode().split(), self.values)

    def test_a_compacted_topic_stays_plain(self) -> None:
        self.create("table", {"cleanup.policy": "compact"})
        forms = {self.append(topic="table"): PLAIN, self.append(): COMPRESSED}
        self.crash()
        self.check_forms(forms | {self.append(topic="table"): PLAIN})

    def test_the_flag_stops_compression_and_a_log_of_both_forms_survives_crashes(self) -> None:
        forms = {self.append(2): COMPRESSED}
        self.crash("--compress-batches=false")
        forms[self.append(2)] = PLAIN
        self.crash()
        forms[self.append(2)] = COMPRESSED
        self.crash()
        self.check_replicas()
        self.check_forms(forms)
        for node in self.nodes:
            self.cluster.kill(node)
            self.offline(node, "verify")

    def test_a_flipped_byte_in_a_frame_is_found_and_repaired_from_a_peer(self) -> None:
        forms = {self.append(3): COMPRESSED}
        self.check_forms(forms)
        self.crash()
        self.assertEqual(self.cluster.terminate(3), 0)
        (blob, frame), *_ = ((blob, frame) for blob in self.blobs(3)
                             for frame in frames_in(blob.read_bytes()))
        data = bytearray(blob.read_bytes())
        data[frame.position + frame.size // 2] ^= 0xFF
        blob.write_bytes(data)
        with self.assertRaises(subprocess.CalledProcessError) as caught:
            self.offline(3, "verify")
        self.assertEqual(caught.exception.returncode, 4)

        self.cluster.node_flags[3] = ["--scrub-period-ms=2000"]
        self.cluster.start_node(3)
        self.cluster.await_page(3, "metrics", text="\nquorum_refills_total 1")
        self.cluster.await_ready(3)
        self.check_replicas()
        self.check_forms(forms)

    def test_a_lost_disk_is_refilled_with_compressed_batches(self) -> None:
        self.append(10)
        # The leader then reads the batches from its disk. The flag binds only leaders.
        self.crash("--compress-batches=false")
        self.cluster.kill(3)
        self.cluster.join_with_empty_disk(3)
        self.check_forms(dict.fromkeys(self.values[::100], COMPRESSED))
        self.cluster.await_ready(3)
        self.check_replicas()

    def test_retention_counts_plain_bytes(self) -> None:
        limit, segment = MIB, MIB // 8
        self.cluster.ctl("topic alter events --config=cleanup.policy=delete,"
                         f"retention.bytes={limit},segment.bytes={segment}")
        # Their compressed form is below the limit.
        self.check_forms({self.append(50): COMPRESSED})

        def retained() -> int:
            offsets = json.loads(self.cluster.ctl("offsets events:0 -o json"))
            count = int(offsets["latestOffset"]) - int(offsets["earliestOffset"])
            return sum(map(len, self.values[-count:]))

        wait_until("the log is trimmed", lambda: retained() < limit + segment, pause=0.2)
        # The limit also counts keys and headers.
        self.assertGreater(retained(), limit * 3 // 4)


@unittest.skipUnless(CAN_MOUNT, "this machine does not allow mounts")
class FullDiskTest(CompressionCase):
    nodes = (1,)

    def make_disk(self, disk: Path) -> None:
        self.enterContext(small_disks.in_memory(disk, 1024 * MIB))

    def probe(self) -> str:
        with self.cluster.channel(1) as channel:
            return str(call(channel, "Append", topic="probe", partition=0,
                            records=[{"value": b"v"}]).reason)

    def test_a_full_disk_refuses_until_a_compressed_topic_is_deleted(self) -> None:
        for topic in ("old", "probe"):
            self.create(topic)
        # These 100 MiB shrink, but stay above the 32 MiB that a full node must gain.
        records = [{"value": secrets.token_hex(MIB // 4).encode()}]
        with self.cluster.channel(1) as channel:
            for _ in range(20):
                self.append()
                for _ in range(10):
                    must(channel, "Append", topic="old", partition=0, records=records)
        self.crash()
        self.assertLess(sum(path.stat().st_size for path in self.blobs(1)), 75 * MIB)
        leave_free(self.cluster.disk(1), LOW_WATER_MIB - 2)
        wait_until("appends are refused", lambda: self.probe() == "STORAGE_FULL", pause=0.2)
        self.check_replicas()

        self.cluster.ctl("topic delete old")
        wait_until("appends work", lambda: self.probe() == "OK", pause=0.5)
        self.check_forms({self.append(): COMPRESSED})
        self.crash()
        self.check_replicas()


if __name__ == "__main__":
    case_report.main()
