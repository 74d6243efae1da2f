"""Tests the choice of a node, shared barriers and watches, with nodes that follow a script."""

import asyncio
import functools
import socket
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

import case_report
import quorum_client as quorum
from quorum_client import RefusedError, history_pb2, key_pb2
from quorum_client._attempts import Attempts
from scripted_node import Hold, ScriptedNode, fail
from support import WAIT, until
from tcp_proxy import Proxy

START = {"progress": {"next_offset": 0, "topic_id": 7}}
RECORD = {"records": {"batches": [{"records": [{}]}], "next_offset": 1}}
UNKNOWN_KEY = fail("UNAUTHENTICATED", "UNAUTHENTICATED", cause="unknown_signing_key")


class TwoNodes(unittest.TestCase):
    def setUp(self) -> None:
        # No time limit ends an attempt, so only the rule under test can move a call.
        for name in ("_attempts.ATTEMPT", "_feeds.HEARTBEAT", "_table._HEARTBEAT",
                     "_links._PROBE", "_links._SEARCH", "_nodes._FORWARDED_ATTEMPT"):
            self.enterContext(mock.patch(f"quorum_client.{name}_SECONDS", 10 * WAIT))
        self.pool = self.enterContext(ThreadPoolExecutor())
        self.first, self.second = self.node(node_id=1), self.node(node_id=2)
        nodes = [{"node_id": one.cluster["node_id"], "endpoints": [{"address": one.address}]}
                 for one in (self.first, self.second)]
        self.first.cluster["nodes"] = self.second.cluster["nodes"] = nodes

    def node(self, port: int = 0, **cluster: Any) -> ScriptedNode:
        node = ScriptedNode(port, **{"cluster_id": "c", "founding_number": 5, **cluster})
        self.addCleanup(node.close)
        return node

    def connect(self, **options: Any) -> quorum.Client:
        client = quorum.connect(self.first.address, **{"timeout": 10 * WAIT, **options})
        self.addCleanup(client.abort)
        return client

    def never_silent(self) -> None:
        for module in ("_link", "_links"):
            self.enterContext(mock.patch(f"quorum_client.{module}.SILENCE_SECONDS", 10 * WAIT))


class ChoiceTest(TwoNodes):
    def test_appends_and_barriers_go_to_the_leader_and_any_node_repeats_them(self) -> None:
        self.never_silent()
        self.first.leader_id = self.second.leader_id = 2
        self.first.tails.append([START])
        client = self.connect()
        producer, table = client.producer(), client.table("t", 0)
        until("the leader gets an append",
              lambda: producer.append("t", "a", partition=0) and self.second.requests)
        before = len(self.first.requests), self.first.barrier_count
        producer.append("t", "b", partition=0)
        table.sync()
        self.assertEqual((len(self.first.requests), self.first.barrier_count), before)
        self.second.appends.append(fail("UNAVAILABLE"))
        producer.append("t", "c", partition=0)
        self.assertEqual(self.first.batches()[-1][3], [b"c"])

    def test_the_first_silent_call_moves_all_streams(self) -> None:
        self.first.tails.append([START])
        self.second.tails.append([RECORD])
        client = self.connect()
        reading = self.pool.submit(next, client.tail("t", 0))
        self.first.appends.append(Hold())
        self.first.describes += [Hold() for _ in range(9)]
        with self.assertLogs("quorum_client", "WARNING") as logs:
            self.pool.submit(client.producer().append, "t", "a", partition=0).result(WAIT)
        self.assertIn(f"{self.first.address} is unresponsive", logs.output[0])
        self.assertEqual(self.first.batches(), self.second.batches())
        self.assertEqual(reading.result(WAIT).offset, 0)

    def test_history_leaves_a_silent_node(self) -> None:
        client = self.connect()
        self.first.histories.append(Hold())
        self.first.describes += [Hold() for _ in range(9)]
        self.second.histories.append(fail("UNAVAILABLE", "THROTTLED"))
        with self.assertLogs("quorum_client", "WARNING"):
            request = history_pb2.HistoryRequest(topic="t")
            self.pool.submit(client.keys().History, request).result(WAIT)
        self.assertFalse(self.first.histories or self.second.histories)

    def test_a_node_that_answers_probes_keeps_a_slow_call(self) -> None:
        self.never_silent()
        client = self.connect()
        self.first.appends.append(hold := Hold())
        self.first.describes += [lambda _: None] * 3
        sent = client.producer().send("t", "a", partition=0)
        until("the node is probed", lambda: not self.first.describes)
        hold.go.set()
        sent.result(WAIT)
        self.assertEqual((len(self.first.requests), self.second.requests), (1, []))

    def test_no_node_is_silent_while_no_other_one_answers(self) -> None:
        client = self.connect()
        self.first.appends.append(hold := Hold())
        self.first.describes.append(Hold())
        self.second.describes.append(asked := Hold())
        sent = client.producer().send("t", "a", partition=0)
        self.assertTrue(asked.reached.wait(WAIT))
        hold.go.set()
        sent.result(WAIT)
        self.assertEqual((len(self.first.requests), self.second.requests), (1, []))

    def test_the_cache_of_leaders_is_bounded(self) -> None:
        self.enterContext(mock.patch("quorum_client._nodes._LEADERS_MAX", 2))
        client = self.connect()
        for topic in "abc":
            with client.producer() as producer:
                producer.append(topic, "v", partition=0)
        self.assertEqual(list(client._core.nodes.leaders), [("b", 0), ("c", 0)])

    def test_a_node_that_has_left_the_cluster_is_forgotten(self) -> None:
        self.enterContext(mock.patch("quorum_client._links._DISCOVERY_SECONDS", 0))
        self.first.leader_id = self.second.leader_id = 2
        client = self.connect()
        producer, links = client.producer(), client._core.nodes._links
        until("the second node gets an append",
              lambda: producer.append("t", "a", partition=0) and self.second.requests)
        self.first.leader_id, self.first.cluster["nodes"] = 1, self.first.cluster["nodes"][:1]
        self.second.close()
        until("only the first node is known", lambda: producer.append("t", "b", partition=0) and (
            links._verified_addresses == {self.first.address} and list(links._of_node) == [1]))

    def test_a_learnt_address_of_another_cluster_gets_no_call(self) -> None:
        self.first.leader_id, self.second.cluster["founding_number"] = 2, 6
        producer = self.connect().producer()
        self.first.appends += [fail("UNAVAILABLE")] * 3
        with self.assertLogs("quorum_client", "WARNING") as logs:
            until("the address is checked",
                  lambda: producer.append("t", "a", partition=0) and logs.output)
        self.assertIn("another cluster with the same id", logs.output[0])
        self.assertEqual(self.second.requests, [])

    def test_a_refusal_at_an_unchecked_learnt_address_ends_no_call(self) -> None:
        self.second.describes += [fail("UNAUTHENTICATED", "UNAUTHENTICATED")] * 1000
        client = self.connect()
        self.first.close()
        with self.assertLogs("quorum_client", "DEBUG") as logs:
            sent = client.producer().send("t", "a", partition=0)
            until("the refusal is retried", lambda: sent.done() or len(logs.output) >= 4)
        returned = self.node(int(self.first.address.split(":")[1]), **self.first.cluster)
        sent.result(WAIT)
        self.assertEqual((len(returned.requests), self.second.requests), (1, []))

    def test_a_given_address_is_checked_again_for_each_connection(self) -> None:
        producer = self.connect(direct=True).producer()
        producer.append("t", "a", partition=0)
        self.first.close()
        stranger = self.node(int(self.first.address.split(":")[1]), founding_number=6)
        with self.assertLogs("quorum_client", "WARNING"):
            with self.assertRaisesRegex(quorum.QuorumError, "INCONSISTENT_CLUSTER_ID"):
                producer.append("t", "b", partition=0)
        self.assertEqual(stranger.requests, [])

    def test_a_call_that_keeps_failing_is_logged_once_as_a_warning(self) -> None:
        self.never_silent()
        self.enterContext(mock.patch("quorum_client._attempts._BACKOFF_MAX", 0.01))
        self.enterContext(mock.patch("quorum_client._nodes._WARNING_INTERVAL_SECONDS", 10 * WAIT))
        producer = self.connect(direct=True).producer()
        self.first.appends += [fail("UNAVAILABLE", "THROTTLED")] * 20
        with self.assertLogs("quorum_client", "DEBUG") as logs:
            producer.append("t", "secret", partition=0)
        levels = [record.levelname for record in logs.records]
        self.assertEqual((levels.count("DEBUG"), levels.count("WARNING")), (20, 1))
        self.assertNotIn("secret", "".join(logs.output))


class OneNameTest(TwoNodes):
    """gRPC resolves the name to the first node alone, and the client's own lookup to both."""

    def setUp(self) -> None:
        super().setUp()
        self.never_silent()
        # The addresses that the nodes advertise are of no use to this client.
        self.first.cluster["nodes"] = self.second.cluster["nodes"] = []
        self.second.cluster["controller_id"] = 2
        self.bad = Proxy(lambda _: self.first.address)
        self.addCleanup(self.bad.close)
        port = int(self.bad.address.split(":")[1])
        self.addCleanup(Proxy(lambda _: self.second.address, port, "127.0.0.2").close)
        self.name = f"localhost:{port}"
        found = [(socket.AF_INET, socket.SOCK_STREAM, 6, "", (f"127.0.0.{at}", port))
                 for at in (1, 2)]
        self.lookup = mock.Mock(return_value=found)
        real = socket.getaddrinfo
        self.enterContext(mock.patch("socket.getaddrinfo", lambda host, *others: (
            self.lookup() if host == "localhost" else real(host, *others))))

    def writers(self, **options: Any) -> list[bool]:
        with quorum.connect(self.name, timeout=WAIT, **options) as client:
            client.kv("t").put("k", "v")
        return [bool(node.write_requests) for node in (self.first, self.second)]

    def test_an_empty_node_is_passed(self) -> None:
        del self.first.cluster["founding_number"]
        self.assertEqual(self.writers(), [False, True])

    def test_a_node_that_is_cut_off_from_the_controller_it_names_is_passed(self) -> None:
        self.first.cluster["controller_id"] = 2
        self.first.describes += [lambda _: None, *(Hold() for _ in range(9))]
        self.assertEqual(self.writers(), [False, True])

    def test_a_dead_node_is_passed(self) -> None:
        self.enterContext(mock.patch("quorum_client._links._SEARCH_SECONDS", 0.5))
        self.bad.hold = lambda _: time.sleep(WAIT)
        self.assertEqual(self.writers(), [False, True])

    def test_without_a_controller_any_node_serves(self) -> None:
        del self.second.cluster["controller_id"]
        self.assertEqual(self.writers(), [True, False])

    def test_a_failed_lookup_leaves_the_name(self) -> None:
        self.lookup.side_effect = socket.gaierror
        self.assertEqual(self.writers(), [True, False])

    def test_direct_and_a_node_that_serves_need_no_lookup(self) -> None:
        self.enterContext(mock.patch("quorum_client._links._STAGGER_SECONDS", WAIT))
        self.writers(direct=True)
        self.first.cluster["controller_id"] = 1
        self.assertEqual((self.writers(), self.lookup.call_count), ([True, False], 0))


class DetourTest(TwoNodes):
    WATCH = key_pb2.WatchRequest(topic="t", progress_interval={"nanos": 100_000_000})

    def behind_one_address(self, *nodes: ScriptedNode) -> quorum.Client:
        """Connections lead to these nodes, and all later ones to the second."""
        self.enterContext(mock.patch("quorum_client._links._SEARCH_SECONDS", 0.5))
        self.enterContext(mock.patch("quorum_client._links._CHECK_SECONDS", 10 * WAIT))
        turns = iter(nodes)
        door = Proxy(lambda _: next(turns, self.second).address)
        return self.enterContext(quorum.connect(door.address, direct=True, timeout=WAIT))

    def test_a_change_avoids_a_node_that_does_not_reach_the_controller(self) -> None:
        self.never_silent()
        for name in ("_nodes._REACH", "_links._STAGGER"):
            self.enterContext(mock.patch(f"quorum_client.{name}_SECONDS", WAIT))
        self.first.cluster["controller_id"] = self.second.cluster["controller_id"] = 2
        client = self.connect()
        client.delete_topic("t")
        self.assertEqual((self.first.deletions, self.second.deletions), (0, 1))
        # Without any controller, the change is still sent, and waits for an election.
        self.first.cluster["controller_id"] = self.second.cluster["controller_id"] = None
        client.delete_topic("t")
        self.assertEqual(self.first.deletions + self.second.deletions, 2)

    def test_a_new_connection_to_a_frozen_node_does_not_block_its_address(self) -> None:
        self.first.describes += [Hold(), Hold()]
        self.behind_one_address(self.first, self.first).kv("t").put("k", "v")
        self.assertEqual(len(self.second.write_requests), 1)

    def test_a_slow_handshake_goes_on_beside_newer_ones(self) -> None:
        self.first.describes.append(slow := Hold())
        self.second.describes += [newer := Hold(), *(Hold() for _ in range(9))]
        connecting = self.pool.submit(self.behind_one_address, self.first)
        self.assertTrue(newer.reached.wait(WAIT))
        slow.go.set()
        connecting.result(WAIT).kv("t").put("k", "v")
        self.assertEqual(len(self.first.write_requests), 1)

    def test_the_watch_of_the_stub_ends_at_a_silent_node(self) -> None:
        self.enterContext(mock.patch("quorum_client._key_stub._OVERDUE_SECONDS", 0))
        self.first.key_watches.append([{"synced": True}])
        watch = self.connect(direct=True).keys().Watch(self.WATCH)
        self.assertRaisesRegex(RefusedError, "UNAVAILABLE",
                               self.pool.submit(list, watch).result, WAIT)

    def test_the_watch_of_the_stub_waits_for_a_connection(self) -> None:
        self.never_silent()
        self.enterContext(mock.patch("quorum_client._link._FAILED_LIFE_SECONDS", 0))
        self.first.key_watches += [[fail("UNAVAILABLE")], [{"synced": True}]]
        keys = self.connect(direct=True).keys()
        self.assertRaises(RefusedError, next, keys.Watch(self.WATCH))
        self.first.describes += [fail("UNAVAILABLE")] * 3
        self.assertTrue(next(keys.Watch(self.WATCH)).synced)


class StreamTest(TwoNodes):
    def setUp(self) -> None:
        super().setUp()
        self.never_silent()

    def test_a_tail_outlasts_the_codes_of_a_proxy_and_an_unknown_signing_key(self) -> None:
        self.first.tails += [[UNKNOWN_KEY]]
        client = self.connect(direct=True)
        self.assertRaisesRegex(RefusedError, "UNAUTHENTICATED", client.tail, "t", 0)
        self.first.tails += [[START, fail("INTERNAL")], [fail("UNKNOWN")], *[[UNKNOWN_KEY]] * 3]
        self.first.tails.append([RECORD])
        self.assertEqual(next(client.tail("t", 0)).offset, 0)

    def test_callers_of_sync_share_only_a_barrier_that_is_not_sent_yet(self) -> None:
        self.first.tails.append([START])
        client = self.connect(direct=True)
        table = client.table("t", 0)._core
        self.first.barriers += [first := Hold(), second := Hold()]

        async def main() -> None:
            early = asyncio.create_task(table.sync(WAIT))
            await asyncio.to_thread(first.reached.wait, WAIT)
            late = [asyncio.create_task(table.sync(WAIT)) for _ in range(64)]
            with self.assertRaisesRegex(RefusedError, "DEADLINE_EXCEEDED"):
                await table.sync(0.01)
            first.go.set()
            await early
            await asyncio.to_thread(second.reached.wait, WAIT)
            self.assertFalse(any(task.done() for task in late))
            late.pop().cancel()
            second.go.set()
            await asyncio.gather(*late)

        client._thread.run(main())
        self.assertEqual(self.first.barrier_count, 3)

    def watch(self, *after_the_move: list[int]) -> list[tuple[int, ...]]:
        """The partitions without an owner, in the first three states that are delivered."""
        moved = threading.Event()
        self.first.watches += [
            [{"unowned": [2]}, lambda _: moved.wait(WAIT), fail("UNAVAILABLE")],
            [UNKNOWN_KEY],
            [{"unowned": unowned} for unowned in after_the_move],
        ]
        watch = self.connect(direct=True).watch_owners("t")
        states = [next(watch).unowned]
        moved.set()
        return [*states, next(watch).unowned, next(watch).unowned]

    @mock.patch("quorum_client._owners._HOLD_SECONDS", 10 * WAIT)
    def test_a_watch_hides_that_a_new_coordinator_does_not_know_the_owners_yet(self) -> None:
        self.assertEqual(self.watch([0, 1, 2], [1, 2], [2], [0]), [(2,), (2,), (0,)])

    @mock.patch("quorum_client._owners._HOLD_SECONDS", 0.05)
    def test_a_watch_shows_an_owner_that_does_not_return(self) -> None:
        self.first.watches += [[{}, fail("UNAVAILABLE")], [{"unowned": [0]}]]
        watch = self.connect(direct=True).watch_owners("t")
        self.assertEqual([next(watch).unowned, next(watch).unowned], [(), (0,)])

    def test_only_the_first_state_of_a_watch_has_a_timeout(self) -> None:
        leaderless = fail("UNAVAILABLE", "LEADER_NOT_AVAILABLE")
        client = self.connect(direct=True)
        skipped = 0.0

        def outage(context: object) -> None:
            nonlocal skipped
            skipped += 100 * WAIT

        attempts = functools.partial(Attempts, clock=lambda: time.monotonic() + skipped)
        self.enterContext(mock.patch("quorum_client._owners.Attempts", attempts))
        self.first.watches += [
            [outage, leaderless],
            [{"unowned": [0]}, leaderless],
            [outage, leaderless],
            [outage, fail("UNAVAILABLE")],
            [{}, fail("FAILED_PRECONDITION", "TOPIC_REPLACED")],
        ]
        self.assertRaisesRegex(RefusedError, "LEADER_NOT_AVAILABLE", next, client.watch_owners("t"))
        watch = client.watch_owners("t")
        self.assertEqual([next(watch).unowned, next(watch).unowned], [(0,), ()])
        self.assertRaisesRegex(RefusedError, "TOPIC_REPLACED", next, watch)


if __name__ == "__main__":
    case_report.main()
