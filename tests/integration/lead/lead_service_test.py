"""Tests LeadService on real nodes, with generated stubs alone.

usage: lead_service_test.py QUORUMD

Most topics have one replica, so that a busy machine cannot change their coordinator. Most have a
timeout of an hour, so that a move proves another cause than silence.
"""

import itertools
import os
import re
import signal
import subprocess
import sys
import threading
import time
import unittest
from collections.abc import Callable, Iterator
from typing import Any

import case_report
import grpc
from gate_support import (
    METHODS,
    alter_access,
    call,
    end_of,
    grant,
    must,
    new_folder,
    open_stream,
    record,
)
from local_cluster import WAIT_SECONDS, LocalCluster, wait_until
from secure_cluster import ANONYMOUS, SecureCluster
from stub_member import StubMember, append, holding_of, join, open_lead

QUORUMD = os.path.abspath(sys.argv[1])
HOUR_MS = 3_600_000
# Far more than the default grace. A test sleeps so long only to show that nothing happens.
PAST_THE_GRACE = 0.8
NUMBERS = itertools.count()
# A member in a process of its own. Its arguments are an address, a `join` and a heartbeat.
OWNER = """
import grpc, itertools, sys, time
join, beat = map(bytes.fromhex, sys.argv[2:])
requests = itertools.chain([join], iter(lambda: time.sleep(0.5) or beat, None))
channel = grpc.insecure_channel(sys.argv[1])
for _ in channel.stream_stream("/quorum.v1.LeadService/Lead")(requests):
    pass
"""


class GroupCase(unittest.TestCase):
    cluster: Any

    def create(self, partitions: int = 1, replicas: int = 1, **settings: int) -> None:
        """Makes the test's topic. `home` coordinates it, and `away` relays."""
        self.topic = f"t{next(NUMBERS)}"
        self.partitions = partitions
        config = {"timeout_ms": HOUR_MS, "grace_ms": 300, **settings}
        must(self.channel(1), "CreateTopic", name=self.topic, partitions=partitions,
             replicas=replicas,
             config={f"lead.{key.replace('_', '.')}": str(config[key]) for key in config})
        for node in self.cluster.addresses:
            channel = self.channel(node)
            wait_until("the topic is known", lambda channel=channel: call(
                channel, "DescribeOwners", topic=self.topic).reason == "OK")
        self.home = self.owners().coordinator_id
        self.away = self.home % 3 + 1

    def channel(self, node: int) -> grpc.Channel:
        return self.enterContext(self.cluster.channel(node))

    def member(self, name: str, node: int, **options: Any) -> StubMember:
        return self.member_by(lambda: self.cluster.channel(node), name, **options)

    def member_by(self, connect: Callable[[], grpc.Channel], member: str,
                  **options: Any) -> StubMember:
        made = StubMember(connect, self.topic, member, **options)
        self.addCleanup(made.close)
        return made

    def owners(self, **fields: Any) -> Any:
        with self.cluster.channel(next(iter(self.cluster.processes))) as channel:
            return must(channel, "DescribeOwners", topic=self.topic, **fields).owners

    def kept_open(self, messages: list[dict[str, Any]]) -> Iterator[dict[str, Any]]:
        """Sends the messages, and closes the sending side only at the end of the test."""
        over = threading.Event()
        self.addCleanup(over.set)

        def send() -> Iterator[dict[str, Any]]:
            yield from messages
            over.wait()

        return send()

    def await_shares(self, *members: StubMember, seconds: float = WAIT_SECONDS) -> None:
        def even() -> bool:
            shares = [list(member.owned) for member in members]
            sizes = [len(share) for share in shares]
            whole = sorted(itertools.chain(*shares)) == list(range(self.partitions))
            return whole and max(sizes) - min(sizes) <= 1

        wait_until("the members own even shares", even, seconds)

    def await_end(self, member: StubMember) -> Any:
        return wait_until("the stream ends", lambda: member.end)

    def await_disconnected(self, name: str) -> None:
        wait_until(f"{name} is disconnected", lambda: any(
            each.member == name and each.disconnected for each in self.owners().members))

    def assert_undisturbed(self, member: StubMember, joins: int = 1) -> None:
        """The answer to a new heartbeat follows all that the member was told before."""
        wait_until("the member has joined", lambda: member.joins == joins)
        number = member.beat()
        wait_until("a heartbeat is answered", lambda: member.alive >= number)
        self.assertEqual((member.end, member.joins, member.told("lost"), member.told("revoke")),
                         (None, joins, [], []))

    def assert_keeps_its_partition(self, member: StubMember) -> None:
        """The member's stream has ended. A rival waits in vain, and the member returns."""
        self.await_disconnected(member.first["member"])
        rival = self.member("rival", self.home)
        wait_until("the rival has joined", lambda: rival.joins)
        time.sleep(PAST_THE_GRACE)
        self.assertEqual(rival.told("grant"), [])
        joins = member.joins
        member.connect = lambda: self.cluster.channel(self.home)
        member.start()
        self.assert_undisturbed(member, joins + 1)
        self.assertEqual(list(member.owned), [0])


class PlainTest(GroupCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(LocalCluster(QUORUMD, new_folder()))
        cls.cluster.start()

    def test_a_planned_move_is_warm_and_fences_the_old_owner(self) -> None:
        self.create(4)
        channel = self.channel(self.away)
        old = self.member("old", self.away)
        self.await_shares(old)
        before = old.owned
        ends = {p: append(channel, self.topic, before[p]).response.base_offset + 1 for p in before}
        new = self.member("new", self.home)
        self.await_shares(old, new)
        self.assertEqual((sorted(old.told("revoke")), old.told("lost")), (sorted(new.owned), []))
        for partition, granted in new.owned.items():
            self.assertEqual([kind for kind, p in new.history if p == partition],
                             ["standby", "grant"])
            self.assertEqual(granted.data_end, ends[partition])
            self.assertGreaterEqual(granted.token, ends[partition])
            self.assertEqual(append(channel, self.topic, before[partition], 1).reason,
                             "PRODUCER_FENCED")
            self.assertGreater(append(channel, self.topic, granted).response.base_offset,
                               granted.token)
        old.send(leave={})
        self.assertEqual(self.await_end(old).reason, "OK")
        self.await_shares(new)
        self.assertEqual(old.told("lost"), [])

    def test_a_killed_owner_is_replaced_without_its_timeout(self) -> None:
        for relayed in (False, True):
            self.create()
            address = self.cluster.addresses[self.away if relayed else self.home]
            first = METHODS["Lead"][1](**join(self.topic, "owner")).SerializeToString()
            beat = METHODS["Lead"][1](heartbeat={}).SerializeToString()
            owner = self.enterContext(subprocess.Popen(
                [sys.executable, "-c", OWNER, address, first.hex(), beat.hex()]))
            self.addCleanup(owner.kill)
            wait_until("the owner has its partition", lambda: not self.owners().unowned)
            successor = self.member("successor", self.away)
            self.assert_undisturbed(successor)
            self.assertEqual(successor.owned, {})
            owner.kill()
            self.await_shares(successor)

    def test_a_silent_member_loses_its_partition(self) -> None:
        self.create(timeout_ms=500)
        channel = self.channel(self.away)
        silent = self.member("silent", self.away, rejoin_after=0)
        granted = wait_until("a grant", lambda: silent.owned.get(0))
        silent.rejoin_after, silent.beats = None, False
        self.assertEqual(self.await_end(silent).reason, "MEMBER_EXPIRED")
        self.await_shares(self.member("successor", self.home, rejoin_after=0))
        self.assertEqual(append(channel, self.topic, granted).reason, "PRODUCER_FENCED")

    def test_a_new_instance_replaces_the_old_one(self) -> None:
        self.create(2)
        old = self.member("pod", self.away)
        self.await_shares(old)
        before = old.owned
        new = self.member("pod", self.home)
        end = self.await_end(old)
        self.assertEqual((end.code, end.reason, end.metadata["member"]),
                         ("ABORTED", "MEMBER_REPLACED", "pod"))
        self.await_shares(new)
        self.assertGreater(new.owned[1].token, before[1].token)

    def test_a_second_stream_of_an_instance_keeps_its_claims(self) -> None:
        self.create()
        member = self.member("m", self.away)
        self.await_shares(member)
        claims = [holding_of(member.owned[0])]
        second = call(self.channel(self.home), "Lead", join={**member.first, "claims": claims})
        self.assertEqual(second.reason, "OK")
        self.assertEqual([holding_of(claim) for claim in second.response.joined.claims], claims)
        self.assertEqual(self.await_end(member).reason, "MEMBER_EXPIRED")

    def test_members_learn_new_settings(self) -> None:
        self.create()
        member = self.member("m", self.away, rejoin_after=0)
        self.await_shares(member)
        must(self.channel(1), "AlterTopic", name=self.topic, config={"lead.grace.ms": "7000"})
        wait_until("the new grace", lambda: member.joined.grace.seconds == 7)
        self.assert_undisturbed(member, joins=2)

    def test_owners_are_described_and_watched_at_each_node(self) -> None:
        self.create(2)
        watches = [open_stream(self.channel(node), "WatchOwners", [{"topic": self.topic}])
                   for node in (self.home, self.away)]
        for watch in watches:
            empty = next(watch).owners
            self.assertEqual((len(empty.members), empty.unowned), (0, [0, 1]))
        member = self.member("m", self.away, address="pod:80")
        self.await_shares(member)
        self.assertEqual((self.owners(name="other").unowned, self.owners(name="other").groups),
                         ([0, 1], ["lead"]))
        for node, watch in zip((self.home, self.away), watches, strict=True):
            owners = next(each.owners for each in watch if not each.owners.unowned)
            self.assertEqual(owners, must(self.channel(node), "DescribeOwners", topic=self.topic,
                                          name="lead").owners)
            (shown,) = owners.members
            self.assertEqual((shown.member, shown.address, list(map(holding_of, shown.partitions))),
                             ("m", "pod:80", [holding_of(member.owned[p]) for p in (0, 1)]))
        for method, fields in (("DescribeOwners", {"topic": self.topic, "no_forward": True}),
                               ("WatchOwners", {"topic": self.topic, "no_forward": True}),
                               ("Lead", join(self.topic, no_forward=True))):
            self.assertIn(call(self.channel(self.away), method, **fields).reason,
                          ("NOT_LEADER", "LEADER_NOT_AVAILABLE"))

    def bad_streams(self) -> Iterator[tuple[list[dict[str, Any]], str, str]]:
        """The messages, the reason of their error, and a part of its text."""
        topic, invalid, unknown = self.topic, "INVALID_REQUEST", "UNKNOWN_TOPIC_OR_PARTITION"
        claim = {"partition": 0, "token": 1, "leader_epoch": 1}
        beyond = {**claim, "partition": 2}
        yield [], invalid, "join: is required"
        yield [{}], invalid, "join: must be the first"
        for kind in ("heartbeat", "leave", "closed"):
            yield [{kind: {}}], invalid, "join: must be the first"
        yield [join("nowhere")], unknown, "no topic nowhere"
        yield [join("")], invalid, "join.topic"
        yield [join("__metadata")], "INTERNAL_TOPIC", "__metadata"
        yield [join(topic, cluster_id="other")], "INCONSISTENT_CLUSTER_ID", "test"
        yield [join(topic, topic_id=1)], "TOPIC_REPLACED", topic
        yield [join(topic, "")], invalid, "join.member"
        yield [join(topic, "m" * 256)], invalid, "join.member"
        yield [join(topic, instance=0)], invalid, "join.instance"
        yield [join(topic, name="n" * 256)], invalid, "join.name"
        yield [join(topic, address="a" * 1025)], invalid, "join.address"
        # With the id of the good member, which a valid join would replace.
        yield [join(topic, "good", claims=[beyond])], unknown, "partition 2"
        yield [join(topic, "good", claims=[claim, claim])], invalid, "twice"
        for field in claim:
            for wrong in (None, -1) if field != "partition" else (None,):
                yield [join(topic, claims=[{**claim, field: wrong}])], invalid, f"claims.{field}"
        for second, reason, text in (
                (join(topic), invalid, "only as the first"), ({}, invalid, "kind"),
                ({"closed": {}}, invalid, "only for nodes"),
                ({"ready": {"partitions": [2**32 - 1]}}, unknown, "4294967295"),
                ({"release": {"partitions": [beyond]}}, unknown, "partition 2"),
                ({"release": {"partitions": [{"partition": 0}]}}, invalid, "token")):
            yield [join(topic, name="other"), second], reason, text

    def test_a_bad_message_ends_only_its_own_stream(self) -> None:
        self.create(2)
        good = self.member("good", self.away)
        self.await_shares(good)
        for node in (self.home, self.away):
            channel = self.channel(node)
            for messages, reason, text in self.bad_streams():
                # The sending side stays open, because its end would end the stream with OK.
                requests = self.kept_open(messages) if messages else messages
                end = end_of(open_stream(channel, "Lead", requests))
                self.assertEqual(end.reason, reason, f"{messages}: {end}")
                self.assertIn(text, end.message)
            for method in ("DescribeOwners", "WatchOwners"):
                self.assertEqual(
                    [call(channel, method, **fields).reason for fields in (
                        {}, {"topic": self.topic, "name": "n" * 256}, {"topic": "nowhere"},
                        {"topic": self.topic, "topic_id": 1})],
                    ["INVALID_REQUEST"] * 2 + ["UNKNOWN_TOPIC_OR_PARTITION", "TOPIC_REPLACED"])
        self.assert_undisturbed(good)

    def test_a_false_claim_does_not_hold(self) -> None:
        self.create()
        good = self.member("good", self.home)
        self.await_shares(good)
        lie = join(self.topic, "liar", claims=[holding_of(good.owned[0])])
        answer = must(self.channel(self.away), "Lead", **lie)
        self.assertEqual((answer.WhichOneof("kind"), len(answer.joined.claims)), ("joined", 0))
        self.assert_undisturbed(good)

    def test_a_member_that_never_reads_a_missing_join_and_a_close_after_silence(self) -> None:
        """Each takes about 10 s, so they share their time."""
        self.create()
        quiet = self.member_by(lambda: self.cluster.channel(self.away), "m", name="quiet")
        self.await_shares(quiet)
        quiet.beats = False
        self.assert_undisturbed(quiet)
        good = self.member("good", self.away)
        self.await_shares(good)
        over = threading.Event()
        self.addCleanup(over.set)
        silent = open_stream(self.channel(self.away), "Lead", self.kept_open([]))
        # With gRPC's own window, the client would take megabytes before it stops the node.
        options = [("grpc.http2.bdp_probe", 0), ("grpc.http2.lookahead_bytes", 32)]
        channel = self.enterContext(
            grpc.insecure_channel(self.cluster.addresses[self.away], options))
        beats = ({"heartbeat": {"number": number}} for number, _ in enumerate(
            iter(lambda: over.wait(0.05), True)))
        deaf = open_lead(channel, itertools.chain([join(self.topic, "deaf")], beats))
        self.assert_undisturbed(good)
        wait_until("the member is dropped", lambda: any(
            each.disconnected for each in self.owners().members), pause=0.25)
        end = end_of(deaf)
        self.assertEqual(end.reason, "THROTTLED")
        self.assertIn("does not read", end.message)
        self.assertEqual(end_of(silent).reason, "REQUEST_TIMED_OUT")
        self.assert_undisturbed(good)
        # After 10 s the node itself closes a connection that is cut, so this close proves nothing.
        quiet.close()
        wait_until("the close is seen", lambda: all(
            each.disconnected for each in self.owners(name="quiet").members))
        time.sleep(PAST_THE_GRACE)
        self.assertEqual(self.owners(name="quiet").unowned, [])

    def test_the_limits_of_members_and_groups(self) -> None:
        # With this grace, a member stays after its stream has ended.
        self.create(grace_ms=HOUR_MS)
        good = self.member("good", self.home)
        self.await_shares(good)
        channel = self.channel(self.home)
        for limit, joining in ((1000, lambda number: join(self.topic, f"m{number}")),
                               (100, lambda number: join(self.topic, name=f"g{number}"))):
            for first in range(1, limit, 33):
                streams = [open_stream(channel, "Lead", [joining(number)])
                           for number in range(first, min(first + 33, limit))]
                self.assertEqual({end_of(stream).reason for stream in streams}, {"OK"})
            refusal = call(self.channel(self.away), "Lead", **joining(limit))
            self.assertEqual((refusal.reason, refusal.metadata["limit"]),
                             ("GROUP_LIMIT_REACHED", str(limit)))
            must(channel, "Lead", **joining(1))
        self.assert_undisturbed(good)
        must(channel, "DeleteTopic", name=self.topic)

    def test_streams_end_with_their_topic(self) -> None:
        self.create()
        good = self.member("good", self.away)
        self.await_shares(good)
        for reason in ("UNKNOWN_TOPIC_OR_PARTITION", "TOPIC_REPLACED"):
            self.create()
            channel = self.channel(self.home)
            members = [self.member(f"m{node}", node, rejoin_after=0.05) for node in (1, 2, 3)]
            self.await_shares(*members)
            watch = open_stream(self.channel(self.away), "WatchOwners", [{"topic": self.topic}])
            topic_id = next(watch).owners.topic_id
            for member in members:
                self.assert_undisturbed(member)
            if reason == "TOPIC_REPLACED":
                must(channel, "CreateTopic", name=self.topic, replicas=1, replace_topic_id=topic_id,
                     origins=[{"partition": 0, "offset": 10, "epoch": 1}])
                wait_until("the restore is awaited", lambda channel=channel: call(
                    channel, "Lead", **join(self.topic)).reason == "RESTORING")
            else:
                must(channel, "DeleteTopic", name=self.topic)
            self.assertEqual([self.await_end(member).reason for member in members], [reason] * 3)
            self.assertEqual(end_of(watch).reason, reason)
        self.assert_undisturbed(good)

    def test_a_lost_relay_is_no_closed_connection(self) -> None:
        self.create()
        for end_node in (self.cluster.kill, self.cluster.terminate):
            member = self.member("m", self.away)
            self.await_shares(member)
            end_node(self.away)
            self.addCleanup(self.cluster.start)
            self.assertEqual(self.await_end(member).code, "UNAVAILABLE")
            self.assert_keeps_its_partition(member)
            self.cluster.start()
            self.create()

    def test_a_rolling_restart_and_a_kill_move_nothing(self) -> None:
        self.create(6, replicas=3, timeout_ms=20_000)
        nodes = itertools.cycle(self.cluster.addresses)
        # They return later than the grace, so no node may take its own stop for their close.
        members = [self.member_by(lambda: self.cluster.channel(next(nodes)), name, rejoin_after=0.4)
                   for name in "abc"]
        self.await_shares(*members, seconds=WAIT_SECONDS)
        before = [(member.owned, list(member.history)) for member in members]
        self.addCleanup(self.cluster.start)
        for node in (1, 2, 3, None):
            if node is None:
                self.cluster.kill(self.cluster.leader(self.topic, 0)[0])
            else:
                self.assertEqual(self.cluster.terminate(node), 0)
            self.cluster.start()
            for member in members:
                number = member.alive
                wait_until("the member is back", lambda member=member, number=number: (
                    member.beat() and member.alive > number + 1), pause=0.1)
        wait_until("all claims hold", lambda: not self.owners().unowned)
        self.assertEqual([(member.owned, member.history) for member in members], before)
        for member in members:
            for granted in member.owned.values():
                self.assertEqual(append(self.channel(1), self.topic, granted).reason, "OK")


class SecuredTest(GroupCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(SecureCluster(QUORUMD, new_folder()))
        cls.cluster.start()

    def connect_as(self, subject: str, node: int, **claims: Any) -> Callable[[], grpc.Channel]:
        token = self.cluster.issuer.token(subject, **claims)
        return lambda: self.cluster.channel(node, ANONYMOUS, token)

    def test_a_member_needs_fence_as_long_as_its_stream_lasts(self) -> None:
        self.create()
        right = grant("jwt:app", "fence", self.topic)
        alter_access(self.cluster, put_grants=[right, grant("jwt:app", "fence", "elsewhere"),
                                               grant("jwt:writer", "write", self.topic)])
        member = self.member_by(self.connect_as("app", self.away), "m")
        self.await_shares(member)
        refusal = self.await_end(self.member_by(self.connect_as("writer", self.away), "m"))
        self.assertEqual((refusal.reason, refusal.metadata["role"]), ("ACCESS_DENIED", "fence"))
        self.assert_undisturbed(member)
        watch = open_stream(self.enterContext(self.connect_as("app", self.away)()), "WatchOwners",
                            [{"topic": self.topic}])
        next(watch)
        alter_access(self.cluster, delete_grants=[right])
        self.assertEqual((self.await_end(member).reason, end_of(watch).reason),
                         ("ACCESS_DENIED",) * 2)
        self.assert_keeps_its_partition(member)

    def test_an_expired_token_is_no_closed_connection(self) -> None:
        """On a slow machine the token may expire before the grant, so its life grows."""
        for seconds in (2, 6, 30):
            self.create()
            alter_access(self.cluster, put_grants=[grant("jwt:brief", "fence", self.topic)])
            member = self.member_by(self.connect_as("brief", self.away, seconds=seconds), "m")
            end = wait_until("the stream ends", lambda member=member: member.end)
            if member.owned:
                break
        self.assertEqual((end.code, end.reason), ("UNAVAILABLE", "CREDENTIAL_EXPIRED"))
        self.assert_keeps_its_partition(member)

    def test_the_age_of_a_connection_is_no_close(self) -> None:
        def restart(node: int, *flags: str) -> None:
            self.cluster.node_flags[node] = list(flags)
            self.cluster.kill(node)
            self.cluster.start()

        self.create()
        self.addCleanup(restart, self.away)
        restart(self.away, "--connection-age-ms=2000")
        member = self.member("m", self.away, rejoin_after=0)
        self.await_shares(member)
        member.rejoin_after = None
        end = self.await_end(member)
        self.assertEqual(end.reason, "CREDENTIAL_EXPIRED")
        self.assertIn("--connection-age-ms", end.message)
        self.assert_keeps_its_partition(member)

    def test_a_used_up_quota_stops_no_heartbeat(self) -> None:
        self.create()
        alter_access(self.cluster, put_grants=[grant("jwt:poor", "fence", self.topic)],
                     put_quotas=[{"principal": "jwt:poor", "write_bytes_per_second": 1024}])
        connect = self.connect_as("poor", self.home)
        channel = self.enterContext(connect())
        must(channel, "Append", **record(self.topic, bytes(500_000)))
        member = self.member_by(connect, "m")
        self.assert_undisturbed(member)
        self.assertEqual(call(channel, "Append", **record(self.topic)).reason, "THROTTLED")

    def test_metrics_follow_the_groups(self) -> None:
        def shown(node: int) -> dict[str, float]:
            rows = self.cluster.metrics(node).items()
            return {name.removeprefix("quorum_lead_"): value for name, value in rows
                    if name.startswith("quorum_lead_")}

        for topic in must(self.channel(1), "ListTopics").topics:
            must(self.channel(1), "DeleteTopic", name=topic.name)
        self.create(3)
        wait_until("no group is left", lambda: not shown(self.home)["groups"])
        grants = shown(self.home)["grants_total"]
        self.await_shares(self.member("m", self.away))
        wanted = {"streams": 1, "groups": 1, "members": 1, 'partitions{state="owned"}': 3,
                  'partitions{state="unowned"}': 0, "grants_total": grants + 3}
        wait_until(f"the metrics are {wanted}", lambda: shown(self.home) == wanted)
        wait_until("the relay counts", lambda: shown(self.away)["streams"] == 1)


class DevNodeTest(unittest.TestCase):
    def start(self, *flags: str) -> None:
        self.node = self.enterContext(subprocess.Popen(
            [QUORUMD, "dev", "--listen-address=127.0.0.1:0", *flags], stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL, text=True, env=dict(os.environ, TMPDIR=new_folder())))
        self.addCleanup(self.node.kill)
        assert self.node.stdout is not None
        (self.address,) = re.findall(r"^ready address=(\S+)", self.node.stdout.readline())
        self.channel = self.enterContext(grpc.insecure_channel(self.address))
        must(self.channel, "CreateTopic", name="jobs")

    def owner(self) -> StubMember:
        member = StubMember(lambda: grpc.insecure_channel(self.address), "jobs", "m")
        self.addCleanup(member.close)
        granted = wait_until("a grant", lambda: member.owned.get(0))
        self.assertEqual(append(self.channel, "jobs", granted).reason, "OK")
        return member

    def test_a_member_works_and_does_not_delay_the_stop(self) -> None:
        self.start()
        self.assertEqual(must(self.channel, "Check", service="quorum.v1.LeadService").status, 1)
        member = self.owner()
        self.node.send_signal(signal.SIGTERM)
        self.assertEqual(wait_until("the stream ends", lambda: member.end).code, "UNAVAILABLE")
        self.assertEqual(self.node.wait(WAIT_SECONDS), 0)

    def test_watchers_leave_room_for_members(self) -> None:
        self.start(f"--memory-max={64 << 20}")
        path, request, _ = METHODS["WatchOwners"]
        watches = []
        for _ in range(16):
            channel = self.enterContext(grpc.insecure_channel(
                self.address, [("grpc.use_local_subchannel_pool", 1)]))
            watch = channel.unary_stream(path, request.SerializeToString)
            watches += [watch(request(topic="jobs", name="other")) for _ in range(64)]
            for added in watches[-64:]:
                next(added)
        refusal = call(self.channel, "WatchOwners", topic="jobs")
        self.assertEqual((refusal.reason, refusal.metadata["limit"]), ("THROTTLED", "1024"))
        self.owner()
        for added in watches[:2]:
            added.cancel()
        wait_until("there is room", lambda: call(
            self.channel, "WatchOwners", topic="jobs").reason == "OK")


if __name__ == "__main__":
    case_report.main()
