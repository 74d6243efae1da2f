"""Tests Consume through bare stubs, on real nodes.

usage: consume_service_test.py QUORUMD QUORUMCTL
"""

import contextlib
import os
import time
import uuid

import case_report
from gate_support import call, end_of, must, open_stream
from key_case import KEYS, LEASES, MIB
from local_cluster import wait_until
from stub_worker import GROUP, WorkerCase, values_of

BRIEF = {"lead.timeout.ms": "3000"}


class ConsumeTest(WorkerCase):
    def test_a_leader_a_follower_and_a_node_without_a_replica_serve_one_group(self) -> None:
        self.begin("anywhere")
        for topic in (self.topic, self.group):
            self.cluster.move(topic, [1, 2])
        for node in self.cluster.addresses:
            values = [f"{node}.{number}" for number in range(7)]
            self.append(*values)
            worker = self.worker(self.at(node, self.topic).channel, max_records=4)
            self.assertEqual(worker.handle(7), values)
            worker.send(leave=True)
            self.assertEqual(worker.await_end().reason, "OK")
            batches = worker.all("batches")
            self.assertEqual([len(batch.text_records) for batch in batches], [1, 2, 4])
            self.assertEqual(self.position(), batches[-1].next_offset)

    def test_a_resumed_stream_keeps_its_grant_and_stores_the_repeated_ack(self) -> None:
        channels = self.begin("resumed")
        self.append(*"abcd")
        worker = self.worker(channels[0], max_records=1)
        batch = first = worker.batch()
        for channel, value in zip(reversed(channels), "bcd", strict=True):
            worker.cancel()
            worker = self.worker(channel, max_records=1, resume_token=worker.resume_token,
                                 acks=[batch.ack])
            self.await_stored(batch)
            batch = worker.batch()
            self.assertEqual((values_of(batch), batch.token), ([value], first.token))
        self.assertEqual(len(self.shares()), 1)

    def test_a_silent_worker_is_replaced_and_its_late_ack_stores_nothing(self) -> None:
        home, _, away = self.begin("silent", config=BRIEF)
        offset = self.append("a", "b")
        silent = self.worker(home, member="silent")
        late = silent.batch()
        heir = self.worker(away, member="heir", number=1)
        with heir.beating():
            batch = heir.batch()
            self.assertEqual(values_of(batch), ["a"])
            self.assertGreater((batch.leader_epoch, batch.token), (late.leader_epoch, late.token))
            self.assertEqual(silent.await_end().code, "UNAVAILABLE")
            woken = self.worker(home, member="silent", resume_token=silent.resume_token,
                                acks=[late.ack])
            self.assertIn(late.token, [grant.token for grant in woken.wait("lost")])
            self.assertEqual(self.position(), offset)

    def test_running_keeps_a_slow_batch_beyond_the_timeout(self) -> None:
        worker = self.worker(self.begin("slow", config=BRIEF)[-1])
        self.append("a")
        batch = worker.batch()
        for _ in range(25):
            worker.send(running=[batch.ack])
            time.sleep(0.2)
        worker.send(acks=[batch.ack])
        self.await_stored(batch)
        self.assertEqual((worker.all("lost"), worker.end), ([], None))

    def test_a_failure_repeats_the_record_until_the_advice_skips_it(self) -> None:
        worker = self.worker(self.begin("failing")[-1])
        self.append("bad", "good")
        worker.send(failed=[{"ack": worker.batch().ack, "message": "no such customer"}])
        (problem,) = worker.wait("problems")
        self.assertIn("no such customer", problem.status.message)
        again = worker.batch()
        self.assertEqual(values_of(again), ["bad"])
        self.ctl(problem.status.message.split("run: quorumctl ")[1])
        worker.send(failed=[{"ack": again.ack}])
        self.assertEqual(worker.handle(1), ["good"])

    def test_until_end_stops_at_the_end_of_its_start(self) -> None:
        channel = self.begin("bounded")[-1]
        self.append("a", "b")
        worker = self.worker(channel, until_end=True)
        first = worker.batch()
        later = self.append("c")
        worker.send(acks=[first.ack])
        self.assertEqual(worker.handle(1), ["b"])
        self.assertEqual((worker.await_end().reason, self.position()), ("OK", later))

    def test_a_half_close_ends_the_stream_and_stores_the_last_ack(self) -> None:
        for number, channel in enumerate(self.begin("closed", config=BRIEF)):
            self.append(str(number))
            worker = self.worker(channel)
            batch = worker.batch()
            worker.send(acks=[batch.ack])
            worker.close()
            self.assertEqual((values_of(batch), worker.await_end().reason), ([str(number)], "OK"))
            self.await_stored(batch)

    def test_a_client_that_closes_its_side_at_once_is_told_why_it_gets_nothing(self) -> None:
        channel = self.begin("unary")[-1]
        for requests in ([{"topic": self.topic, "group": self.group}], []):
            self.assert_invalid(end_of(open_stream(channel, "Consume", requests)), "acks",
                                "keep the stream of requests open")

    def test_each_bad_field_is_named(self) -> None:
        channels = self.begin("bad", partitions=2)
        for name, config in {"keys": KEYS, "plain": {}, "small": GROUP, "other": GROUP,
                             "state": {"cleanup.policy": "snapshot"}}.items():
            self.cluster.create_topic(f"bad-{name}", 1 if name == "small" else 2, 2, config)
        self.append("a")
        other = self.worker(channels[0], group="bad-other")
        foreign = other.batch().ack
        cases = [
            ("topic", {"topic": ""}), ("group", {"group": ""}), ("group", {"group": self.topic}),
            *(("topic", {"topic": f"bad-{name}"}) for name in ("keys", "state")),
            *(("group", {"group": f"bad-{name}"}) for name in ("keys", "plain", "small")),
            ("member", {"member": "m" * 256}), ("earliest", {"earliest": False}),
            ("latest", {"latest": False}), ("timestamp_ms", {"timestamp_ms": -1}),
            ("store_interval", {"store_interval": {"seconds": -1}}),
            *(("resume_token", {"resume_token": text}) for text in ("x", other.resume_token)),
            *(("acks", {field: [text]}) for field in ("acks", "running", "returned")
              for text in ("", "x", foreign)),
            ("acks", {"failed": [{"message": "no ack"}]}),
        ]
        for channel in channels:
            for field, first in cases:
                with self.subTest(first):
                    self.assert_invalid(self.worker(channel, **first).await_end(), field)
            for reason, first in [("UNKNOWN_TOPIC_OR_PARTITION", {"topic": "absent"}),
                                  ("UNKNOWN_TOPIC_OR_PARTITION", {"group": "absent"}),
                                  ("INCONSISTENT_CLUSTER_ID", {"cluster_id": "other"})]:
                self.assertEqual(self.worker(channel, **first).await_end().reason, reason)
        self.assertEqual((self.position(), self.shares()), (None, {}))

    def test_a_bad_later_request_ends_the_stream(self) -> None:
        channel = self.begin("later")[-1]
        for field, request in [("topic", {"topic": self.topic}), ("topic", {"window": 2}),
                               ("acks", {"acks": ["x"]})]:
            worker = self.worker(channel)
            worker.send(**request)
            self.assert_invalid(worker.await_end(), field)

    def test_a_second_process_with_the_same_id_replaces_the_first(self) -> None:
        home, _, away = self.begin("twins")
        first = self.worker(home, member="pod")
        wait_until("the first has joined", self.shares)
        self.worker(away, member="pod")
        self.assertEqual(first.await_end().reason, "MEMBER_REPLACED")

    def test_a_deleted_topic_ends_the_stream(self) -> None:
        for name in ("topic", "group"):
            worker = self.worker(self.begin(f"deleted-{name}")[-1])
            self.append("a")
            worker.handle(1)
            must(self.channels[0], "DeleteTopic", name=getattr(self, name))
            self.assertEqual(worker.await_end().reason, "UNKNOWN_TOPIC_OR_PARTITION")

    def test_lag_seek_and_owners_see_the_member(self) -> None:
        worker = self.worker(self.begin("seen")[-1], member="pod-1")
        self.append("a")
        worker.handle(1)
        self.await_stored(worker.all("batches")[0])
        self.assertIn("pod-1", self.ctl(f"lag {self.pair} --max-age=0").stdout)
        self.assertIn("pod-1", self.ctl(f"owners {self.group} --name={self.topic}").stdout)
        refusal = self.ctl(f"seek {self.pair} --to=earliest", None)
        self.assertNotEqual(refusal.returncode, 0)
        self.assertIn("the group has members", refusal.stderr)
        worker.send(leave=True)
        worker.await_end()
        self.ctl(f"seek {self.pair} --to=earliest")
        self.assertEqual(self.worker(self.channels[1]).handle(1), ["a"])


class MemoryTest(WorkerCase):
    node_count = 1
    flags = ("--memory-max=64MiB",)

    def held(self) -> float:
        return self.cluster.metric(1, 'quorum_call_memory_bytes{use="records"}')

    def test_slow_workers_keep_half_the_budget_and_stop_no_heartbeat_and_no_renewal(self) -> None:
        """The records' share is 16 MiB, and each worker has a backlog of that size."""
        (channel,) = self.begin("large", partitions=8, config={"lead.timeout.ms": "5000"})
        for number in range(32):
            self.append(os.urandom(MIB // 4).hex(), partition=number % 8)
        self.create("locks", config=LEASES)
        lock = {"topic": "locks", "key": "k", "nonce": str(uuid.uuid4())}
        lock["ticket"] = must(channel, "Key.Lock", **lock).ticket
        groups = [f"large-{number}" for number in range(12)]
        for group in groups:
            self.create(group, 8, config=GROUP | {"lead.timeout.ms": "5000"})
        with contextlib.ExitStack() as stack:
            workers = [self.worker(channel, group=group, number=1) for group in groups]
            for worker in workers:
                stack.enter_context(worker.beating())
            for worker in workers:
                worker.wait("batches")
            wait_until("reading ahead has stopped between a quarter and a half of the share",
                       lambda: 4 * MIB <= self.held() <= 8 * MIB, pause=0.2)
            # Two timeouts pass meanwhile.
            for _ in range(10):
                leases = [worker.lease() for worker in workers]
                time.sleep(1)
                wait_until("each worker gets a lease", lambda leases=leases: all(
                    one.end or one.lease() > old for one, old in zip(workers, leases, strict=True)))
                self.assertTrue(must(channel, "Key.Lock", **lock).HasField("held"))
                self.assertLess(self.held(), 32 * MIB)
            self.assertEqual([(one.end, one.all("lost")) for one in workers], [(None, [])] * 12)
            read = call(channel, "Read", topic=self.topic, partition=0, earliest=True)
            self.assertEqual(read.reason, "OK", "slow workers keep other readers out")
            self.assertEqual(len(workers[-1].handle(32)), 32)
        for worker in workers:
            worker.cancel()
        wait_until("the memory is free", lambda: self.held() == 0, pause=0.2)


if __name__ == "__main__":
    case_report.main()
