"""Tests get and compare-and-set with a node whose answers follow a script."""

import asyncio
import dataclasses
from urllib.parse import unquote_to_bytes

import case_report
import quorum_client as quorum
from quorum_client import ConflictError, KeyState, NewRecord, Position, RefusedError, aio
from quorum_client._partitioner import first_component
from scripted_node import fail, refuse
from scripted_test import Scripted
from support import WAIT, vectors

STATE = KeyState("t", 1, b"k", None, Position(5, 3, 7))
MISMATCH = refuse("OFFSET_MISMATCH", "ABORTED", log_end="9")
NEW_EPOCH = refuse("FENCED_LEADER_EPOCH")
PROVEN = refuse("FENCED_LEADER_EPOCH", log_end="0")


class GetTest(Scripted):
    def test_it_asks_the_partition_of_the_key_and_returns_its_state(self) -> None:
        self.node.rows = {b"a": {"value": "ä"}, b"": {"value": ""},
                          b"\xff": {"binary_value": b"\xfe"}}
        client, partition = self.connect(), quorum.partition_of_key("a", 3)
        wanted = KeyState("t", partition, b"a", "ä".encode(), STATE.position)
        self.assertEqual(client.get("t", "a"), wanted)
        for key, value in ((b"", b""), (b"\xff", b"\xfe"), (b"absent", None)):
            self.assertEqual(client.get("t", key, partition=9, stale_ok=True).value, value)
        asked = [(one.partition, one.topic_id, one.stale_ok) for one in self.node.get_requests]
        self.assertEqual(asked, [(partition, 7, False)] + [(9, 0, True)] * 3)

    def test_it_stops_at_an_error_that_lasts(self) -> None:
        client = self.connect()
        self.node.gets += [fail("UNAVAILABLE"), fail("FAILED_PRECONDITION", "SCAN_LIMIT_EXCEEDED")]
        self.assertRaisesRegex(RefusedError, "SCAN_LIMIT_EXCEEDED", client.get, "t", "k")
        self.assertEqual(len(self.node.get_requests), 2)

    def test_it_warns_once_if_an_open_producer_hashes_with_an_older_count(self) -> None:
        client = self.connect()
        client.producer().append("t", "v")
        with client.producer() as closed:
            closed.append("t", "v", key="k")
        client.producer().append("t", "v", key="k")
        with self.assertNoLogs("quorum_client", "WARNING"):
            client.get("t", "k")
            self.node.partition_count = 5
            client.get("t", "k", partition=0)
        client.producer().append("t", "v", key="k")
        with self.assertLogs("quorum_client", "WARNING") as logs:
            client.get("t", "k")
            client.get("t", "j")
        self.assertEqual(len(logs.output), 1)
        self.assertIn("t has grown from 3 to 5 partitions; reopen its producer", logs.output[0])


class PrefixTest(Scripted):
    def setUp(self) -> None:
        super().setUp()
        self.node.partition_count = 64
        self.node.configs = {"t": {"key.partitioner": "prefix"},
                             "whole": {"key.partitioner": "murmur2"}}

    def test_producers_and_gets_follow_the_shared_vectors(self) -> None:
        for column, count in enumerate((64, 1000)):
            self.node.partition_count = count
            producer = (client := self.connect()).producer()
            for key, component, *partitions in vectors("prefix_partitioner.txt"):
                key, wanted = unquote_to_bytes(key), int(partitions[column])
                self.assertEqual(first_component(key), unquote_to_bytes(component))
                self.assertEqual(producer.append("t", "v", key=key).partition, wanted, key)
                self.assertEqual(client.get("t", key).partition, wanted, key)
                self.assertEqual(client.get("whole", key).partition,
                                 quorum.partition_of_key(key, count))

    def test_only_a_key_of_another_tenant_is_misplaced(self) -> None:
        producer = (client := self.connect()).producer()
        state = client.get("t", "acme/db1")
        producer.compare_and_set(state, "v", also=[NewRecord("v", "acme/db1/status")])
        with self.assertRaisesRegex(RefusedError, "hashes to partition 16"):
            producer.compare_and_set(state, "v", also=[NewRecord("v", "acme2/db1")])


class CompareAndSetTest(Scripted):
    def test_only_a_refusal_of_all_attempts_is_a_conflict(self) -> None:
        producer = self.connect().producer()
        for steps, wanted in (
            ([MISMATCH], ConflictError),
            ([refuse("NOT_LEADER", "UNAVAILABLE"), NEW_EPOCH], ConflictError),
            ([refuse("RESTORING")], RefusedError),
            ([fail("UNAVAILABLE"), MISMATCH], quorum.UnknownOutcomeError),
            ([fail("UNAVAILABLE", "COMMIT_UNKNOWN"), NEW_EPOCH], quorum.UnknownOutcomeError),
        ):
            self.node.appends += steps
            with self.assertRaises(quorum.QuorumError) as raised:
                producer.compare_and_set(STATE, "v")
            self.assertIs(type(raised.exception), wanted)
        self.node.appends.append(fail("UNAVAILABLE"))
        producer.compare_and_set(STATE, "v")
        stamps = [batch[:3] for batch in self.node.batches()]
        self.assertEqual(stamps, [(1, 0, 0)] * 6 + [(1, 1, 0)] * 2 + [(1, 2, 0)] * 2)
        self.assertEqual(set(self.node.topic_ids), {7})

    def test_a_new_leader_that_names_its_log_end_ends_the_doubt(self) -> None:
        producer = self.connect().producer("me")
        for doubt in (fail("UNAVAILABLE"), fail("UNAVAILABLE", "COMMIT_UNKNOWN")):
            self.node.appends += [doubt, PROVEN]
            self.assertRaises(ConflictError, producer.compare_and_set, STATE, "v")
        producer.compare_and_set(STATE, "v")
        self.assertEqual([batch[:3] for batch in self.node.batches()], [(1, 0, 0)] * 5)

    def test_also_is_refused_for_another_partition_if_the_get_has_hashed(self) -> None:
        client = self.connect()
        update, state = client.producer().compare_and_set, client.get("t", "k")
        homes = {quorum.partition_of_key(key, 3) == state.partition: key for key in "abcdefgh"}
        near, far = NewRecord("v", homes[True]), NewRecord("v", homes[False])
        named = client.get("t", "k", partition=state.partition)
        self.assertEqual((named, len(dataclasses.astuple(state))), (state, 5))
        update(state, "v", also=[near])
        update(named, "v", also=[far])
        self.assertRaisesRegex(RefusedError, r"also\[1\] hashes", update, state, "v",
                               also=[near, far])
        self.assertEqual(len(self.node.requests), 2)

    def test_it_has_its_condition_and_a_batch_of_its_own(self) -> None:
        async def run() -> None:
            async with aio.connect(self.node.address, timeout=WAIT) as client:
                producer, state = client.producer(), await client.get("t", "k", partition=1)
                await asyncio.gather(
                    producer.append("t", "1", key="x", partition=1),
                    producer.compare_and_set(state, None, also=[NewRecord("2", "j")]),
                    producer.append("t", "3", key="y", partition=1),
                )

        asyncio.run(run())
        sent = [(one.same_keys, one.expected_offset, one.leader_epoch,
                 [(record.key, record.HasField("value")) for record in one.records])
                for _, entries in self.node.requests for one in entries]
        self.assertEqual(sent, [(False, 0, 0, [(b"x", True)]),
                                (True, 5, 3, [(b"k", False), (b"j", True)]),
                                (False, 0, 0, [(b"y", True)])])

    def test_a_state_of_a_replaced_topic_does_not_end_a_new_producer(self) -> None:
        update = self.connect().producer().compare_and_set
        self.node.appends.append(refuse("TOPIC_REPLACED"))
        self.assertRaisesRegex(RefusedError, "TOPIC_REPLACED", update, STATE, "v")
        update(STATE, "v")

    def test_bad_input_is_refused_unsent(self) -> None:
        update = self.connect().producer(topic_ids={"t": 7}).compare_and_set
        restored = dataclasses.replace(STATE, position=Position(5, 3, 8))
        self.assertRaisesRegex(RefusedError, "TOPIC_REPLACED", update, restored, "v")
        self.assertRaisesRegex(ValueError, "needs a key", update, STATE, "v", also=[NewRecord("")])
        self.assertRaisesRegex(TypeError, "state", update, "k", "v")
        self.assertEqual(self.node.requests, [])
        update(STATE, "v")


if __name__ == "__main__":
    case_report.main()
