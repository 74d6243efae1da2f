"""Tests that KV calls a key's leader, and that such a hint never does worse than none."""

import asyncio
from collections.abc import Callable
from typing import Any
from unittest import mock

import case_report
import quorum_client as quorum
from quorum_client import ConflictError, aio, partition_of_key
from scripted_node import Hold, fail, refuse
from scripted_nodes_test import TwoNodes
from support import WAIT, until
from tcp_proxy import Proxy

# The key of each of the three partitions.
KEYS = {partition_of_key(key, 3): key for key in "abcdefghijklmnop"}
# The second node leads its partition.
KEY = KEYS[1]


class WithHints(TwoNodes):
    """A call without a hint goes to the first node."""

    def setUp(self) -> None:
        super().setUp()
        for name in ("_nodes._HINTED_ATTEMPT", "_nodes._HINT_PAUSE", "_key_leaders.ATTEMPT",
                     "_key_leaders._INTERVAL", "_key_leaders._FAILED_INTERVAL"):
            self.set(f"{name}_SECONDS", 10 * WAIT)
        self.set("_key_leaders._CALLS_PER_DESCRIPTION", 5)
        self.first.leaders = self.second.leaders = [1, 2, 1]

    def set(self, name: str, value: float) -> None:
        self.enterContext(mock.patch(f"quorum_client.{name}", value))

    def reached_by(self, call: Callable[[], Any]) -> list[int]:
        """Returns the ids of the nodes that get an attempt of the call."""

        def counts() -> dict[int, int]:
            return {one.cluster["node_id"]: one.key_get_count + len(one.write_requests)
                    for one in (self.first, self.second)}

        before = counts()
        call()
        return [node for node, count in counts().items() if count > before[node]]

    def get(self, key: str = KEY) -> list[int]:
        return self.reached_by(lambda: self.kv.get(key))

    def learn(self) -> None:
        self.client = self.connect()
        self.kv = self.client.kv("t")
        until("the leader gets a call", lambda: self.get() == [2])

    def learn_for_writes(self) -> None:
        self.learn()
        self.kv.put(KEYS[0], "v")
        self.first.write_requests.clear()


class SteadyTest(WithHints):
    def test_gets_and_writes_go_to_the_leader_but_stale_reads_do_not(self) -> None:
        self.never_silent()
        self.learn_for_writes()
        kv, pinned = self.kv, self.client.kv("t", partition=1)
        self.assertEqual([self.get(KEYS[partition]) for partition in range(3)], [[1], [2], [1]])
        for call in (lambda: kv.put(KEY, "v"), lambda: kv.delete(KEY), lambda: pinned.get(KEYS[0]),
                     lambda: pinned.put(KEYS[0], "v")):
            self.assertEqual(self.reached_by(call), [2])
        self.assertEqual(self.reached_by(lambda: kv.get(KEY, stale_ok=True)), [1])

    def test_a_write_without_a_stamp_takes_no_hint(self) -> None:
        self.never_silent()
        self.learn_for_writes()
        self.second.writes.append(fail("UNIMPLEMENTED"))
        self.assertEqual(self.reached_by(lambda: self.kv.put(KEY, "v")), [1, 2])
        self.assertEqual(self.get(), [2])

    def test_the_writes_of_a_tenant_take_no_hint(self) -> None:
        self.never_silent()
        self.learn()
        for _ in range(2):
            self.first.writes.append(fail("UNIMPLEMENTED"))
            self.assertEqual(self.reached_by(lambda: self.kv.put(KEY, "v")), [1])

    def test_the_hint_follows_the_partitioner_of_the_topic(self) -> None:
        self.never_silent()
        self.first.configs["t"] = {"key.partitioner": "prefix"}
        self.learn()
        self.assertEqual([self.get(f"{KEY}/{name}") for name in "abcdef"], [[2]] * 6)

    def test_descriptions_are_rare_and_no_call_waits_for_one(self) -> None:
        self.never_silent()
        self.kv = self.connect().kv("t")
        self.first.topic_describes.append(hold := Hold())
        self.assertEqual([self.get() for _ in range(4)], [[1]] * 4)
        self.assertEqual(self.first.topic_describe_count, 0)
        self.assertEqual([self.get() for _ in range(12)], [[1]] * 12)
        hold.go.set()
        until("the leader gets a call", lambda: self.get() == [2])
        self.assertEqual([self.get() for _ in range(12)], [[2]] * 12)
        self.assertEqual(self.first.topic_describe_count, 1)

    def test_a_moved_leader_is_found(self) -> None:
        self.never_silent()
        self.set("_key_leaders._INTERVAL_SECONDS", 0)
        self.learn()
        self.first.leaders = [2, 1, 1]
        until("both hints have moved", lambda: (self.get(), self.get(KEYS[0])) == ([1], [2]))

    def test_a_caller_that_may_not_describe_goes_without_hints(self) -> None:
        self.never_silent()
        self.set("_key_leaders._INTERVAL_SECONDS", 0)
        self.learn()
        self.first.topic_describes.append(refuse("ACCESS_DENIED", "PERMISSION_DENIED"))
        with self.assertNoLogs("quorum_client", "INFO"):
            until("the hint is dropped", lambda: self.get() == [1])
            described = self.first.topic_describe_count
            self.assertEqual([self.get() for _ in range(12)], [[1]] * 12)
        self.assertEqual(self.first.topic_describe_count, described)

    def test_a_proxy_that_is_the_only_way_in_gets_all_calls(self) -> None:
        self.never_silent()
        proxy = Proxy(lambda _: self.first.address)
        self.addCleanup(proxy.close)
        # The leader's own address takes connections, and never answers.
        self.second.describes += [asked := Hold(), *(Hold() for _ in range(9))]
        client = quorum.connect(proxy.address, timeout=WAIT)
        self.addCleanup(client.abort)
        self.kv = client.kv("t")
        until("the leader is dialled", lambda: self.get() and asked.reached.is_set())
        self.assertEqual([self.get() for _ in range(12)], [[1]] * 12)
        self.assertEqual(self.second.key_get_count, 0)


class OutageTest(WithHints):
    def test_a_call_leaves_a_silent_leader(self) -> None:
        self.learn_for_writes()
        self.second.writes.append(Hold())
        self.second.describes += [Hold() for _ in range(9)]
        with self.assertLogs("quorum_client", "WARNING"):
            self.assertEqual(self.reached_by(lambda: self.kv.put(KEY, "v")), [1, 2])
        (lost,), (retry,) = self.second.write_requests, self.first.write_requests
        self.assertEqual((retry.producer, retry.retry), (lost.producer, True))
        self.assertEqual(self.get(), [1])

    def test_a_hinted_attempt_leaves_a_leader_that_answers_only_probes(self) -> None:
        self.never_silent()
        self.learn()
        self.set("_attempts.ATTEMPT_SECONDS", 10 * WAIT)
        self.set("_nodes._HINTED_ATTEMPT_SECONDS", 0.7)
        self.second.gets.append(Hold())
        self.kv.get(KEY)
        self.assertEqual(self.get(), [1])

    def test_only_a_hinted_attempt_has_a_short_timeout(self) -> None:
        self.never_silent()
        self.learn_for_writes()
        self.set("_attempts.ATTEMPT_SECONDS", WAIT)
        self.set("_nodes._HINTED_ATTEMPT_SECONDS", WAIT / 2)
        self.second.writes += [fail("UNIMPLEMENTED"),
                               fail("DEADLINE_EXCEEDED", "REQUEST_TIMED_OUT")]
        self.kv.put(KEY, "without a stamp")
        self.kv.put(KEY, "v")
        (_, hinted), (plain, retry) = self.second.write_requests, self.first.write_requests
        seconds = [one.timeout.seconds for one in (plain, hinted.txn, retry.txn)]
        self.assertEqual([one > WAIT / 2 for one in seconds], [True, False, True])

    def test_a_caller_that_gives_up_early_leaves_the_leader_too(self) -> None:
        async def give_up() -> None:
            getting = asyncio.create_task(aio.Client(self.client._core).kv("t").get(KEY))
            await asyncio.to_thread(hold.reached.wait, WAIT)
            getting.cancel()
            await asyncio.wait([getting])

        self.never_silent()
        self.learn()
        self.second.gets.append(hold := Hold())
        self.client._thread.run(give_up())
        self.assertEqual(self.get(), [1])

    def test_only_a_retriable_failure_suspends_the_hint_and_only_for_a_while(self) -> None:
        self.never_silent()
        self.learn_for_writes()
        self.second.writes.append(refuse("CONDITION_FAILED", "ABORTED"))
        self.assertRaises(ConflictError, self.kv.put, KEY, "v", if_absent=True)
        self.set("_nodes._HINT_PAUSE_SECONDS", 1)
        self.assertEqual(self.get(), [2])
        self.second.gets.append(refuse("LEADER_NOT_AVAILABLE", "UNAVAILABLE"))
        with mock.patch("quorum_client._nodes.time") as clock:
            clock.monotonic.return_value = 0
            self.assertEqual([self.get(), self.get()], [[1, 2], [1]])
            clock.monotonic.return_value = 1
            self.assertEqual(self.get(), [2])


if __name__ == "__main__":
    case_report.main()
