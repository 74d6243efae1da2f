"""Tests `lead` and `tail_many` with a node that the test plays."""

import asyncio
import datetime
import queue
import signal
import sys
import threading
import types
import unittest
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any
from unittest import mock

import case_report
import quorum_client as quorum
from google.rpc import error_details_pb2
from quorum_client import FencedError, RefusedError, Shard, UnknownOutcomeError
from quorum_client._session import Session
from scripted_node import ScriptedNode, Talk, fail, refuse
from support import WAIT, until

# No timer of a member runs out during a test with this timeout.
TIMEOUT = 10 * WAIT
CAUGHT_UP = {"progress": {"caught_up": True, "next_offset": 0, "topic_id": 7}}


def held(*pairs: tuple[int, int]) -> dict[str, Any]:
    return {"partitions": [{"partition": partition, "token": token} for partition, token in pairs]}


def pairs(holdings: Any) -> list[tuple[int, int]]:
    return sorted((one.partition, one.token) for one in holdings)


def row(offset: int, key: bytes) -> dict[str, Any]:
    batch = {"base_offset": offset, "leader_epoch": 1, "records": [{"key": key, "value": b"v"}]}
    return {"records": {"batches": [batch], "next_offset": offset + 1}, "last_epoch": 1}


def ending(reason: str) -> dict[str, Any]:
    info = error_details_pb2.ErrorInfo(reason=reason, domain="quorum.v1")
    kind = "type.googleapis.com/google.rpc.ErrorInfo"
    return {"code": 9, "details": [{"type_url": kind, "value": info.SerializeToString()}]}


def send(many: Talk, feed: int, *responses: dict[str, Any]) -> None:
    many.say(entries=[{"id": feed, "response": response} for response in responses])


def added(many: Talk) -> Any:
    while not (request := many.hear()).add:
        pass
    return request.add


def grant(talk: Talk, partition: int, token: int, data_end: int = 0) -> None:
    talk.say(grant={"partitions": [{
        "partition": partition, "token": token, "leader_epoch": 3, "data_end": data_end,
        "producer_id": 50, "producer_epoch": token,
    }]})


def alive(talk: Talk) -> None:
    talk.say(alive={"number": talk.heartbeats.get(timeout=WAIT)})


def joined(
    talk: Talk, *claims: tuple[int, int], timeout: int = TIMEOUT, interval: float = TIMEOUT
) -> None:
    talk.say(joined={
        "claims": held(*claims)["partitions"], "topic_id": 7, "timeout": {"seconds": timeout},
        "heartbeat_interval": datetime.timedelta(seconds=interval), "partition_count": 3,
    })


class Scripted(unittest.TestCase):
    def setUp(self) -> None:
        for name in ("_attempts.ATTEMPT", "_session.ATTEMPT", "_feeds.HEARTBEAT"):
            self.enterContext(mock.patch(f"quorum_client.{name}_SECONDS", WAIT))
        self.node = ScriptedNode()
        self.addCleanup(self.node.close)
        self.pool = self.enterContext(ThreadPoolExecutor())
        self.client = quorum.connect(self.node.address, timeout=WAIT)
        self.addCleanup(self.client.abort)
        self.shards: queue.Queue[Shard] = queue.Queue()

    def idle(self, shard: Shard) -> None:
        self.shards.put(shard)
        shard.wait()

    def lead(self, function: Callable[[Shard], object] | None = None, **options: Any) -> Future:
        options = {"table": False, **options}
        return self.pool.submit(self.client.lead, "t", function or self.idle, **options)

    def join(self) -> tuple[Talk, Any]:
        talk = self.node.leads.get(timeout=WAIT)
        return talk, talk.hear().join

    def admit(self) -> Talk:
        talk, self.first_join = self.join()
        joined(talk)
        alive(talk)
        return talk

    def own(self, talk: Talk, partition: int, token: int) -> Shard:
        grant(talk, partition, token)
        return self.shards.get(timeout=WAIT)

    def let_the_table_lag(self, shard: Shard, seconds: float) -> None:
        """Advances the client's timers, once a write waits for the table."""
        until("a write waits for the table", lambda: shard._core.replica._changed._waiters)
        loop = self.client._thread.loop
        self.enterContext(mock.patch.object(loop, "time", lambda now=loop.time: now() + seconds))

    def settle(self, talk: Talk) -> None:
        """Proves that a member without tables has handled all messages, and has answered none."""
        talk.say(standby={"add": [99]})
        self.assertEqual(talk.hear().ready.partitions, [99])


class GrantTest(Scripted):
    def test_an_on_error_that_exits_ends_lead_in_the_thread_of_its_caller(self) -> None:
        with self.assertLogs("quorum_client", "ERROR"):
            leading = self.lead(lambda _: 1 / 0, restart_on_error=True,
                                on_error=lambda *_: sys.exit(3))
            grant(talk := self.admit(), 0, 9)
            while not talk.hear().HasField("leave"):
                pass
        talk.end()
        self.assertEqual(leading.exception(WAIT).code, 3)

    def test_a_standby_is_ready_at_the_end_and_its_grant_reads_only_the_rest(self) -> None:
        self.lead(lambda shard: self.shards.put(dict(shard.table)), table=True)
        talk = self.admit()
        talk.say(standby={"add": [0, 1]})
        many = self.node.manys.get(timeout=WAIT)
        first, second = added(many)
        send(many, first.id, row(0, b"a"))
        send(many, second.id, CAUGHT_UP)
        self.assertEqual(talk.hear().ready.partitions, [1])
        grant(talk, 0, 9, data_end=3)
        grant(talk, 1, 9)
        self.assertEqual(self.shards.get(timeout=WAIT), {})
        send(many, first.id, row(2, b"b"))
        self.assertEqual(self.shards.get(timeout=WAIT), {b"a": b"v", b"b": b"v"})
        self.assertTrue(many.heard.empty() and self.node.manys.empty())

    def test_put_returns_when_the_table_has_the_record(self) -> None:
        self.lead(table=True)
        grant(self.admit(), 0, 9)
        many = self.node.manys.get(timeout=WAIT)
        (feed,) = added(many)
        send(many, feed.id, CAUGHT_UP)
        shard = self.shards.get(timeout=WAIT)
        putting = self.pool.submit(lambda: shard.put("k", "v") and shard.table.get("k"))
        until("the append arrives", self.node.batches)
        self.assertRaises(TimeoutError, putting.result, 0.05)
        send(many, feed.id, row(0, b"k"))
        self.assertEqual(putting.result(WAIT), b"v")

    def put_after_a_revoke(self) -> tuple[Shard, Talk, Callable[[], None], Future]:
        """Also returns a function that gives the record to the table, and the outcome of `put`."""
        go = threading.Event()
        self.addCleanup(go.set)
        self.lead(lambda shard: [self.idle(shard), go.wait()], table=True)
        grant(talk := self.admit(), 0, 9)
        many = self.node.manys.get(timeout=WAIT)
        (feed,) = added(many)
        send(many, feed.id, CAUGHT_UP)
        shard = self.shards.get(timeout=WAIT)
        talk.say(revoke=held((0, 9)))
        shard.wait(WAIT)
        putting = self.pool.submit(lambda: shard.put("k", "v") and shard.table.get("k"))
        until("the append arrives", self.node.batches)
        self.assertRaises(TimeoutError, putting.result, 0.1)
        return shard, talk, lambda: send(many, feed.id, row(0, b"k")), putting

    def test_a_revoked_shard_still_reads_its_own_records(self) -> None:
        _, _, deliver, putting = self.put_after_a_revoke()
        deliver()
        self.assertEqual(putting.result(WAIT), b"v")

    def test_a_shard_whose_table_lacks_its_record_appends_no_more(self) -> None:
        shard, talk, _, putting = self.put_after_a_revoke()
        talk.say(lost=held((0, 9)))
        self.assertIsNone(putting.result(WAIT))
        self.assertRaises(FencedError, shard.put, "k", "twice")

    def test_a_table_that_does_not_follow_in_the_append_timeout_ends_its_shard(self) -> None:
        self.lead(table=True, append_timeout=WAIT / 2)
        grant(talk := self.admit(), 0, 9)
        many = self.node.manys.get(timeout=WAIT)
        send(many, added(many)[0].id, CAUGHT_UP)
        shard = self.shards.get(timeout=WAIT)
        putting = self.pool.submit(shard.put, "k", "v")
        self.let_the_table_lag(shard, WAIT / 2)
        putting.result(WAIT / 4)
        self.assertRaises(FencedError, shard.put, "k", "twice")
        self.assertEqual(pairs(talk.hear().release.partitions), [(0, 9)])

    def expect_that_the_member_ends(self, end: dict[str, Any]) -> None:
        member = self.lead(table=True, restart_on_error=True)
        talk = self.admit()
        talk.say(standby={"add": [0]})
        many = self.node.manys.get(timeout=WAIT)
        many.say(entries=[{"id": added(many)[0].id, "end": end}])
        self.assertRaises(RefusedError, member.result, WAIT)

    def test_a_topic_that_is_being_restored_ends_a_member_that_restarts(self) -> None:
        self.expect_that_the_member_ends(ending("RESTORING"))

    def test_an_unimplemented_table_ends_a_member_that_restarts(self) -> None:
        self.expect_that_the_member_ends({"code": 12})

    def test_rows_that_a_recovery_has_lost_are_read_again(self) -> None:
        self.lead(table=True)
        talk = self.admit()
        grant(talk, 0, 9, data_end=1)
        many = self.node.manys.get(timeout=WAIT)
        (feed,) = added(many)
        send(many, feed.id, row(0, b"lost"))
        self.shards.get(timeout=WAIT)
        many.say(entries=[{"id": feed.id, "end": ending("RECORDS_LOST")}])
        self.assertEqual(pairs(talk.hear().release.partitions), [(0, 9)])
        grant(talk, 0, 2, data_end=1)
        many = self.node.manys.get(timeout=WAIT)
        send(many, added(many)[0].id, row(0, b"kept"))
        self.assertEqual(list(self.shards.get(timeout=WAIT).table), [b"kept"])

    def test_the_release_follows_the_last_append_of_the_function(self) -> None:
        go = threading.Event()
        self.addCleanup(go.set)
        self.lead(lambda shard: [self.idle(shard), go.wait(), shard.put("k", "last")])
        talk = self.admit()
        shard = self.own(talk, 0, 9)
        talk.say(revoke=held((0, 8)))
        talk.say(lost=held((0, 8)))
        self.settle(talk)
        self.assertTrue(shard.active)
        talk.say(revoke=held((0, 9)))
        self.settle(talk)
        self.assertFalse(shard.active)
        go.set()
        self.assertEqual(pairs(talk.hear().release.partitions), [(0, 9)])
        self.assertEqual(self.node.batches(), [(50, 9, 0, [b"last"])])

    def test_an_old_shard_neither_overlaps_nor_uses_the_next_grant(self) -> None:
        go = threading.Event()
        self.addCleanup(go.set)
        self.lead(lambda shard: [self.idle(shard), go.wait()])
        talk = self.admit()
        old = self.own(talk, 0, 9)
        grant(talk, 0, 12)
        self.settle(talk)
        self.assertRaises(queue.Empty, self.shards.get, timeout=0.05)
        go.set()
        self.shards.get(timeout=WAIT).put("k", "new")
        self.assertRaises(FencedError, old.put, "k", "old")
        self.assertEqual(self.node.batches(), [(50, 12, 0, [b"new"])])

    def test_an_append_that_ends_the_producer_releases_the_grant(self) -> None:
        def put(shard: Shard) -> None:
            try:
                shard.put("k", "v")
            except quorum.QuorumError as error:
                self.shards.put(type(error))
                raise

        leading, talk = self.lead(put), self.admit()
        for token, (steps, error) in enumerate([
            ([refuse("PRODUCER_FENCED")], FencedError),
            ([refuse("UNKNOWN_PRODUCER")], RefusedError),
            ([fail("UNAVAILABLE"), refuse("RESTORING")], UnknownOutcomeError),
        ], 1):
            self.node.appends += steps
            self.assertIs(self.own(talk, 0, token), error)
            self.assertEqual(pairs(talk.hear().release.partitions), [(0, token)])
        self.settle(talk)
        self.assertFalse(leading.done())


class SessionTest(Scripted):
    def test_a_new_stream_claims_the_grants_and_only_refused_claims_end(self) -> None:
        self.lead()
        talk = self.admit()
        kept, lost = self.own(talk, 0, 9), self.own(talk, 1, 4)
        for step in (fail("UNAVAILABLE", "MEMBER_EXPIRED"), fail("RESOURCE_EXHAUSTED"), None):
            talk.end(step)
            talk, join = self.join()
            self.assertEqual(pairs(join.claims), [(0, 9), (1, 4)])
        self.assertEqual((join.member, join.instance, join.topic_id, join.claims[0].leader_epoch),
                         (self.first_join.member, self.first_join.instance, 7, 3))
        joined(talk, (0, 9))
        self.assertTrue(lost.wait(WAIT) and kept.active)

    def test_a_silent_stream_stays_open_until_the_next_has_joined(self) -> None:
        self.enterContext(mock.patch("quorum_client._session._SILENT_STREAMS_MAX", 100))
        self.lead()
        old, _ = self.join()
        joined(old, timeout=1)
        # The second stream is silent too, and may have replaced the first.
        second, third = self.join()[0], self.join()[0]
        self.assertFalse(second.ended.is_set())
        joined(third)
        while not (old.ended.wait(0.01) and second.ended.is_set()):
            if not self.node.leads.empty():
                joined(self.join()[0])

    def rejoin_after_silence(self) -> tuple[Talk, Any]:
        """The session's clock stands at `self.now` from here on."""
        self.now = 1000.0
        clock = types.SimpleNamespace(monotonic=lambda: self.now)
        self.enterContext(mock.patch("quorum_client._session.time", clock))
        self.lead()
        talk, first = self.join()
        self.assertFalse(first.no_forward)
        # Only the first stream may time out, however slow the test is.
        patient = property(lambda _: WAIT, lambda *_: None)
        self.enterContext(mock.patch.object(Session, "_join_seconds", patient, create=True))
        joined(talk, timeout=3)
        return self.join()

    def test_after_a_silent_stream_only_a_node_that_names_a_leader_relays(self) -> None:
        cut, first = self.rejoin_after_silence()
        cut.end(refuse("LEADER_NOT_AVAILABLE", "UNAVAILABLE"))
        healthy, second = self.join()
        healthy.end(refuse("NOT_LEADER", "UNAVAILABLE", leader_id="9"))
        third = self.join()[1]
        self.assertEqual([one.no_forward for one in (first, second, third)], [True, True, False])

    def test_no_forward_ends_after_a_third_of_the_timeout(self) -> None:
        talk, first = self.rejoin_after_silence()
        self.now += 1
        talk.end(refuse("LEADER_NOT_AVAILABLE", "UNAVAILABLE"))
        self.assertEqual([first.no_forward, self.join()[1].no_forward], [True, False])

    def test_the_lease_runs_from_the_sending_of_the_heartbeat(self) -> None:
        now = 1000.0
        for name in ("_session", "_member", "_shard"):
            clock = types.SimpleNamespace(monotonic=lambda: now)
            self.enterContext(mock.patch(f"quorum_client.{name}.time", clock))
        self.lead()
        talk, _ = self.join()
        joined(talk)
        grant(talk, 0, 9)
        self.settle(talk)
        self.assertRaises(queue.Empty, self.shards.get, timeout=0.05)
        until("a heartbeat has come", talk.heartbeats.qsize)
        now += TIMEOUT / 10
        alive(talk)
        shard = self.shards.get(timeout=WAIT)
        now = 1000 + 0.9 * TIMEOUT - 0.01
        self.assertTrue(shard.active)
        now += 0.02
        self.assertFalse(shard.active)

    def test_the_end_of_the_lease_ends_the_shards_and_a_later_stream_releases_them(self) -> None:
        self.lead()
        talk = self.admit()
        shard = self.own(talk, 0, 9)
        talk.end(fail("UNAVAILABLE"))
        talk, _ = self.join()
        with self.assertLogs("quorum_client", "WARNING"):
            with mock.patch("quorum_client._session._LEASE_SHARE", 1e-6):
                joined(talk, (0, 9))
                alive(talk)
                self.assertTrue(shard.wait(WAIT))
        self.assertEqual(pairs(talk.hear().release.partitions), [(0, 9)])

    def test_a_replaced_member_ends_its_shards_and_does_not_return(self) -> None:
        leading, talk = self.lead(), self.admit()
        shard = self.own(talk, 0, 9)
        talk.end(fail("ABORTED", "MEMBER_REPLACED"))
        self.assertIsInstance(leading.exception(WAIT), quorum.MemberReplacedError)
        self.assertTrue(shard.wait(0) and self.node.leads.empty())

    def test_a_leaving_member_works_until_its_revoke_also_on_a_new_stream(self) -> None:
        stop = threading.Event()
        leading, talk = self.lead(stop=stop), self.admit()
        shard = self.own(talk, 0, 9)
        stop.set()
        self.assertTrue(talk.hear().HasField("leave"))
        talk.end(fail("UNAVAILABLE"))
        talk, _ = self.join()
        joined(talk, (0, 9))
        self.assertTrue(talk.hear().HasField("leave") and shard.active)
        talk.say(revoke=held((0, 9)))
        self.assertEqual(pairs(talk.hear().release.partitions), [(0, 9)])
        talk.end()
        self.assertIsNone(leading.result(WAIT))

    def test_an_error_of_the_function_makes_the_member_leave(self) -> None:
        for error in (KeyError("k"), SystemExit(3), RefusedError("while it owns")):
            leading, talk = self.lead(mock.Mock(side_effect=error)), self.admit()
            grant(talk, 0, 9)
            self.assertTrue(talk.hear().HasField("leave"))
            self.assertEqual(pairs(talk.hear().release.partitions), [(0, 9)])
            talk.end()
            self.assertIs(leading.exception(WAIT), error)

    def test_ctrl_c_leaves(self) -> None:
        def coordinate() -> None:
            talk = self.admit()
            self.own(talk, 0, 9)
            signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
            self.assertTrue(talk.hear().HasField("leave"))
            talk.end()

        # A shell starts its background jobs with SIGINT ignored.
        before = signal.signal(signal.SIGINT, signal.default_int_handler)
        self.addCleanup(signal.signal, signal.SIGINT, before)
        coordinator = self.pool.submit(coordinate)
        self.assertRaises(KeyboardInterrupt, self.client.lead, "t", self.idle, table=False)
        coordinator.result(WAIT)

    def test_a_function_may_close_the_client(self) -> None:
        leading, talk = self.lead(lambda shard: self.client.close()), self.admit()
        grant(talk, 0, 9)
        self.assertIn("client is closed", str(leading.exception(WAIT)))

    def test_wrong_arguments_send_nothing(self) -> None:
        async def coroutine(shard: Shard) -> None: ...

        self.assertRaisesRegex(TypeError, "quorum_client.aio", self.client.lead, "t", coroutine)
        for option, value in [("member", ""), ("name", "n" * 256), ("address", "a" * 1025)]:
            self.assertRegex(str(self.lead(**{option: value}).exception(WAIT)), f"^{option} must")
        self.assertTrue(self.node.leads.empty())

    def test_asyncio_cancels_the_function_at_the_revoke_after_lead_was_cancelled(self) -> None:
        async def own(shard: quorum.aio.Shard) -> None:
            try:
                self.shards.put(shard)
                await asyncio.Future()
            finally:
                await shard.put("k", "last")

        def coordinate(cancel: Callable[[], object]) -> None:
            talk = self.admit()
            shard = self.own(talk, 0, 9)
            cancel()
            self.assertTrue(talk.hear().HasField("leave") and shard.active)
            talk.say(revoke=held((0, 9)))
            self.assertEqual(pairs(talk.hear().release.partitions), [(0, 9)])
            talk.end()

        async def main() -> None:
            async with quorum.aio.connect(self.node.address, timeout=WAIT) as client:
                task = asyncio.create_task(client.lead("t", own, table=False))
                loop = asyncio.get_running_loop()
                await asyncio.to_thread(coordinate, lambda: loop.call_soon_threadsafe(task.cancel))
                await asyncio.wait([task])
                self.assertTrue(task.cancelled())

        # In the loop of the plain client, because two loops disturb each other.
        self.client._thread.run(main())
        self.assertEqual(self.node.batches(), [(50, 9, 0, [b"last"])])


class TailManyTest(Scripted):
    def open(self, count: int) -> tuple[quorum.TailMany, Talk, list[int]]:
        opening = self.pool.submit(self.client.tail_many, "t", range(count))
        many = self.node.manys.get(timeout=WAIT)
        feeds = [add.id for add in added(many)]
        many.say(entries=[{"id": feed, "response": CAUGHT_UP} for feed in feeds])
        return opening.result(WAIT), many, feeds

    def test_a_new_stream_continues_each_partition_at_its_position(self) -> None:
        tails, many, feeds = self.open(2)
        send(many, feeds[1], row(4, b"a"))
        many.end(fail("UNAVAILABLE"))
        self.assertEqual(next(tails)[1].offset, 4)
        reading = self.pool.submit(next, tails)
        many = self.node.manys.get(timeout=WAIT)
        adds = added(many)
        starts = [(add.tail.offset, add.tail.last_epoch, add.tail.topic_id) for add in adds]
        self.assertEqual(starts, [(0, 0, 7), (5, 1, 7)])
        send(many, adds[0].id, row(0, b"b"))
        self.assertEqual(reading.result(WAIT)[0], 0)
        self.assertEqual(tails.position(1), quorum.Position(5, 1, 7))

    def test_a_partition_fails_or_is_repeated_or_removed_alone(self) -> None:
        tails, many, feeds = self.open(4)
        tails.remove([3])
        self.assertEqual(many.hear().remove, [feeds[3]])
        send(many, feeds[3], row(0, b"late"))
        many.say(entries=[{"id": feeds[0], "end": ending("ACCESS_DENIED")},
                          {"id": feeds[1], "end": ending("THROTTLED")}])
        send(many, feeds[2], row(0, b"a"))
        with self.assertRaises(RefusedError) as raised:
            next(tails)
        error = raised.exception
        self.assertEqual((error.reason, error.metadata["partition"]), ("ACCESS_DENIED", "0"))
        self.assertEqual(next(tails)[0], 2)
        self.assertEqual([add.tail.partition for add in added(many)], [1])

    def open_topic(self) -> tuple[quorum.TailMany, Talk]:
        self.enterContext(mock.patch("quorum_client._tail_many._DESCRIBE_SECONDS", 0.01))
        opening = self.pool.submit(self.client.tail_many, "t")
        many = self.node.manys.get(timeout=WAIT)
        many.say(entries=[{"id": add.id, "response": CAUGHT_UP} for add in added(many)])
        return opening.result(WAIT), many

    def test_a_whole_topic_gets_each_new_partition_from_its_start(self) -> None:
        tails, many = self.open_topic()
        tails.remove([1])
        for count in (4, 5):
            self.node.partition_count = count
            (add,) = added(many)
            self.assertEqual((add.tail.partition, add.tail.earliest), (count - 1, True))
            send(many, add.id, row(0, b"new"))
            self.assertEqual(next(tails)[0], count - 1)

    def test_it_gets_no_partition_of_a_topic_that_has_taken_the_name(self) -> None:
        tails, many = self.open_topic()
        self.node.topic_id, self.node.partition_count = 8, 4
        self.assertRaises(queue.Empty, many.heard.get, timeout=0.3)
        tails.close()

    def test_a_slow_reader_takes_no_more_messages(self) -> None:
        tails, many, feeds = self.open(1)
        for offset in range(50):
            send(many, feeds[0], row(offset, b"a"))
        for offset in range(50):
            self.assertEqual(next(tails)[1].offset, offset)
            self.client.describe_topic("t")
            self.assertEqual(list(tails._core._parts[0].inbox.pending), [])


if __name__ == "__main__":
    case_report.main()
