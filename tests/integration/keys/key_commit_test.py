"""Tests stamped writes of keys: Commit, and the Puts that nodes repeat through a failover.

usage: key_commit_test.py QUORUMD QUORUMCTL
"""

import json
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import case_report
from gate_support import METHODS, Outcome, call, commit, must, new_commit, open_stream
from key_case import KeyCase, puts
from local_cluster import WAIT_SECONDS, wait_until

PRODUCERS_MAX = 10_000
OPEN_PUTS = 'quorum_open_calls{method="quorum.v1.KeyService/Put"}'
COMMITS = 'quorum_call_duration_seconds_count{method="quorum.v1.CommitService/Commit",code="OK"}'


def start(channel, method, **fields):
    path, request, _ = METHODS[method]
    return channel.unary_unary(path).future(request(**fields).SerializeToString(), WAIT_SECONDS)


def log_of(keys):
    return must(keys.channel, "Read", topic=keys.topic, partition=0, earliest=True,
                linearizable=True, as_text=True).text_records


def fill_producer_table(channel, topic):
    first = must(channel, "AllocateProducerIds", count=PRODUCERS_MAX).first_producer_id
    other = {"topic": topic, "partition": 0, "text_records": puts("other")}
    for low in range(first, first + PRODUCERS_MAX, 100):
        for answer in [start(channel, "Append", **other, producer=commit(producer)["producer"])
                       for producer in range(low, low + 100)]:
            answer.result()


class CommitTest(KeyCase):
    def test_a_retry_at_any_node_gets_the_entries_of_the_first_attempt(self):
        nodes = self.create("retried")
        fields = new_commit(nodes[0].channel, "retried", puts=puts("a", "b"),
                            conditions=[{"key": "a", "if_absent": True}])
        first = must(nodes[1].channel, "Commit", **fields)
        self.assertFalse(first.duplicate)
        before = self.total("quorum_append_duplicates_total")
        for keys in nodes:
            again = must(keys.channel, "Commit", **fields, retry=True)
            self.assertEqual((again.txn, again.duplicate), (first.txn, True))
        self.assertEqual([record.key for record in log_of(nodes[0])], ["a", "b"])
        wait_until("the duplicates are counted",
                   lambda: self.total("quorum_append_duplicates_total") >= before + 3)

    def test_if_owner_fences_a_txn_at_any_node(self):
        nodes = self.create("owned")

        def take():
            bound = must(nodes[0].channel, "InitProducer", topic="owned", partition=0, name="owner")
            return {"if_owner": {"producer_id": bound.producer_id,
                                 "producer_epoch": bound.producer_epoch}}

        for keys in nodes:
            owner, new = take(), {"key": f"k{keys.node}", "if_absent": True}
            fields = new_commit(keys.channel, "owned", conditions=[new, owner],
                                puts=puts(new["key"]))
            offset = must(keys.channel, "Commit", **fields).txn.entries[0].offset
            conflict = keys.call("Txn", conditions=[new, owner], puts=puts("stale"))
            self.assert_refused(conflict, "CONDITION_FAILED", "exists")
            self.assertGreater(int(conflict.metadata["log_end"]), offset)
            take()
            self.assertTrue(must(keys.channel, "Commit", **fields, retry=True).duplicate)
            for conditions in ([owner], [new, owner]):
                fenced = keys.call("Txn", conditions=conditions, puts=puts("stale"))
                self.assert_refused(fenced, "CONDITION_FAILED", "does not own")
                self.assertEqual(fenced.metadata["condition"], str(len(conditions) - 1))
        self.assertIsNone(nodes[0].get("stale"))

    def test_a_forwarded_put_arrives_as_a_commit(self):
        home, away, _ = self.create("counted", replicas=1)
        # The node has producer ids afterwards.
        must(away.channel, "InitProducer")
        before = self.cluster.metrics(home.node).get(COMMITS, 0)
        away.put("k", "v")
        wait_until("the call is counted",
                   lambda: self.cluster.metrics(home.node).get(COMMITS, 0) > before)

    def test_a_retry_of_a_forgotten_producer_stays_unknown(self):
        nodes = self.create("crowded", replicas=1)
        channel = nodes[0].channel
        writes = [new_commit(channel, "crowded", puts=puts("k"), conditions=conditions)
                  for conditions in ([{"key": "k", "if_absent": True}], [])]
        for fields in writes:
            version = must(channel, "Commit", **fields).txn.entries[0].version
        writes.append(new_commit(channel, "crowded", puts=puts("k"),
                                 conditions=[{"key": "k", "if_version": version}]))
        version = must(channel, "Commit", **writes[-1]).txn.entries[0].version
        fill_producer_table(channel, "crowded")
        for keys in nodes:
            for fields in writes:
                outcome = call(keys.channel, "Commit", **fields, retry=True)
                self.assertEqual((outcome.reason, outcome.metadata.get("final")),
                                 ("COMMIT_UNKNOWN", "true"), outcome)
                self.assertNotEqual(outcome.metadata.get("outcome"), "refused")
        nodes[1].put("k", "next", if_version=version)
        writes[1]["producer"]["producer_epoch"] += 1
        self.assertFalse(must(channel, "Commit", **writes[1]).duplicate)

    def test_a_restore_has_exactly_the_keys_and_takes_no_old_stamp_for_a_duplicate(self):
        nodes = self.create("saved")
        home = nodes[0]
        for number, keys in enumerate(nodes * 3):
            keys.must("Txn", puts=puts(f"k{number}", "last", value=str(number)),
                      deletes=[{"key": f"k{number - 4}"}])
        fields = new_commit(home.channel, "saved", puts=puts("committed"))
        must(home.channel, "Commit", **fields)
        saved = [(entry.key, entry.value, entry.offset) for entry in home.entries()]
        self.assertEqual(len(saved), 6)
        self.ctl("backup saved --to=saved")
        home.put("later", "v")
        self.ctl("restore --from=saved --replace")
        self.await_replacement("saved", fields["txn"]["topic_id"])
        for keys in nodes:
            self.assertEqual(call(keys.channel, "Commit", **fields, retry=True).reason,
                             "TOPIC_REPLACED")
            self.assertEqual([(one.key, one.value, one.offset) for one in keys.entries()], saved)
        fields["txn"]["topic_id"] = home.must("Put", key="later", value="v").topic_id
        self.assertFalse(must(home.channel, "Commit", **fields).duplicate)


class FailoverTest(KeyCase):
    # One of the survivors has no replica.
    node_count = 4

    def check_puts_through(self, topic, fault):
        home, *survivors = self.create(topic, replicas=3)
        for keys in survivors:
            # A node without producer ids cannot stamp.
            must(keys.channel, "InitProducer")
        stop, stored = threading.Event(), [[] for _ in range(6)]

        def write(worker):
            own = stored[worker]
            while not stop.is_set():
                condition = {"if_version": own[-1].version} if own and worker % 2 else {}
                own.append(survivors[worker % 3].put(str(worker), "v", **condition))

        def await_progress():
            goals = [len(own) + 5 for own in stored]
            wait_until("each writer goes on", lambda: any(run.done() for run in runs) or all(
                len(own) >= goal for own, goal in zip(stored, goals, strict=True)))

        with ThreadPoolExecutor(len(stored)) as pool:
            runs = [pool.submit(write, worker) for worker in range(len(stored))]
            try:
                await_progress()
                fault(home.node, await_progress)
                await_progress()
            finally:
                stop.set()
        for run in runs:
            run.result()
        self.assertEqual([(record.offset, record.key) for record in log_of(survivors[0])],
                         sorted((entry.offset, entry.key) for own in stored for entry in own))
        self.assertEqual(self.total("quorum_unstamped_key_writes_total"), 0)

    def test_each_put_is_stored_once_through_a_kill_of_the_leader(self):
        self.addCleanup(self.cluster.start)
        self.check_puts_through("killed", lambda node, _: self.cluster.kill(node))

    def test_each_put_is_stored_once_through_a_freeze_of_the_leader(self):
        def freeze(node, await_progress):
            with self.cluster.frozen(node):
                await_progress()

        before = self.total("quorum_repeated_key_writes_total")
        self.check_puts_through("frozen", freeze)
        self.assertGreater(self.total("quorum_repeated_key_writes_total"), before)

    def check_burst_at_a_frozen_leader(self, nodes, count):
        home, keys, third, fourth = nodes
        must(keys.channel, "InitProducer")
        last = keys.put("before", "v").offset
        names = [f"{number:04}" for number in range(count)]
        with self.cluster.frozen(home.node):
            # No election ends the outage before all calls have arrived.
            with self.cluster.frozen(third.node), self.cluster.frozen(fourth.node):
                calls = [start(keys.channel, "Key.Put", topic=home.topic, key=name, value="v")
                         for name in names]
                wait_until("the calls wait", lambda: any(one.done() for one in calls)
                           or self.cluster.metric(keys.node, OPEN_PUTS) == count, pause=0.1)
            self.assertEqual(Counter(Outcome(one.exception()).reason for one in calls),
                             {"OK": count})
        tail = {"topic": home.topic, "partition": 0, "offset": last + 1, "linearizable": True,
                "until_high_watermark": True}
        stored = [record.key.decode() for message in open_stream(keys.channel, "Tail", [tail])
                  for batch in message.records.batches for record in batch.records]
        self.assertEqual(sorted(stored), names)

    def test_more_puts_than_a_node_has_stamps_are_stored_once(self):
        self.check_burst_at_a_frozen_leader(self.create("burst", replicas=3), 300)

    def test_puts_are_stored_once_although_the_producer_table_is_full(self):
        nodes = self.create("crowded", replicas=3)
        fill_producer_table(nodes[0].channel, "crowded")
        wait_until("doctor names the table", lambda: "producer table of crowded:0" in self.ctl(
            "doctor", None).stdout, pause=1)
        findings = json.loads(self.ctl("doctor -o json", None).stdout)["findings"]
        self.assertEqual([finding["severity"] for finding in findings
                          if "producer table" in finding["summary"]], ["note"])
        self.check_burst_at_a_frozen_leader(nodes, 30)


class RestartsTest(KeyCase):
    node_count = 1

    def test_the_stamps_of_100_restarts_evict_no_idle_producer(self):
        """There are more writes than a partition remembers producers."""
        channel = self.create("busy")[0].channel
        place = {"topic": "busy", "partition": 0}
        bound = must(channel, "InitProducer", name="idle", **place)
        append = {**place, "text_records": puts("own"),
                  "producer": commit(bound.producer_id, bound.producer_epoch)["producer"]}
        must(channel, "Append", **append)
        put = {**place, "key": "k", "value": "v"}
        for _ in range(100):
            with self.cluster.channel(1) as channel:
                must(channel, "InitProducer")
                for _ in range(2):
                    for answer in [start(channel, "Key.Put", **put) for _ in range(64)]:
                        answer.result()
                self.assertEqual(self.total("quorum_unstamped_key_writes_total"), 0)
                cut_off = [start(channel, "Key.Put", **put) for _ in range(16)]
                cut_off[0].result()
                self.restart()
        self.assertTrue(must(self.at(1, "busy").channel, "Append", **append).duplicate)


if __name__ == "__main__":
    case_report.main()
