"""Tests what each caller may do, on three real nodes with TLS.

usage: rights_test.py QUORUMD
"""

import functools
import hashlib
import os
import queue
import sys
import unittest
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import case_report
import grpc
from gate_support import (
    DENIED,
    METHODS,
    Headers,
    Outcome,
    alter_access,
    batch,
    call,
    commit,
    end_of,
    first_of,
    grant,
    must,
    new_commit,
    new_folder,
    new_token,
    open_stream,
    ports_of,
    record,
    status_pb2,
)
from local_cluster import wait_until
from method_rights import CALLS, CLUSTER_ROLES, HOLDERS, PLACE, PUTS, TOPIC_ROLES
from secure_cluster import ANONYMOUS, SecureCluster
from tcp_proxy import Proxy

QUORUMD = os.path.abspath(sys.argv[1])


class ProxiedCluster(SecureCluster):
    """The nodes reach each other through proxies, so that a test can divert one direction."""

    def __init__(self) -> None:
        # The target instead of the peer port, by (caller, callee).
        self.diverted: dict[tuple[int, int], str | None] = {}
        self.proxies = {node: Proxy(lambda port, node=node: self._target(port, node))
                        for node in (1, 2, 3)}
        super().__init__(QUORUMD, new_folder())

    def peer_address(self, node: int) -> str:
        return self.proxies[node].address

    def serve_flags(self, node: int) -> list[str]:
        return [*super().serve_flags(node), f"--peer-advertised-address={self.peer_address(node)}"]

    def _target(self, port: int, node: int) -> str | None:
        for (caller, callee), target in list(self.diverted.items()):
            if callee == node and port in ports_of(self.processes[caller].pid):
                return target
        return self.peer_addresses[node]

    def divert(self, caller: int, callee: int, target: str | None) -> None:
        self.diverted[caller, callee] = target
        self.proxies[callee].cut(ports_of(self.processes[caller].pid).__contains__)


@functools.cache
def token_of(cluster: SecureCluster, subject: str) -> str:
    return cluster.issuer.token(subject)


def entry_errors(response: Any) -> Iterator[Outcome]:
    """The errors in the entries of a batch."""
    tails = [entry for entry in getattr(response, "entries", ()) if hasattr(entry, "end")]
    yield from (Outcome(entry.end) for entry in tails if entry.end.code)
    for topic in getattr(response, "topics", ()):
        for entry in (topic, *getattr(topic, "partitions", ())):
            for field, value in entry.ListFields():
                if field.name == "error" and isinstance(value, int):
                    outcome = Outcome()
                    outcome.reason = "ACCESS_DENIED" if value == 29 else f"code {value}"
                    yield outcome
                elif field.name in ("error", "refused"):
                    yield Outcome(value)


def judged(channel: grpc.Channel, method: str, headers: Headers = (), **fields: Any) -> Outcome:
    """The outcome of the call, or of its first entry with an error."""
    outcome = call(channel, method, headers, **fields)
    return next(entry_errors(outcome.response), outcome)


class RightsTest(unittest.TestCase):
    cluster: ProxiedCluster

    @classmethod
    def setUpClass(cls) -> None:
        cls.cluster = cls.enterClassContext(ProxiedCluster())
        cls.cluster.start()
        # With one replica, the other two nodes must forward and relay.
        for topic in ("orders", "other", "secret"):
            cls.cluster.create_topic(topic, replicas=1)
        grants = [grant(f"jwt:{role}", role) for role in CLUSTER_ROLES]
        grants += [grant("jwt:tenant", role, "orders/k/*") for role in ("read", "write")]
        for role in TOPIC_ROLES:
            grants += [grant(f"jwt:{role}", role, "orders"),
                       grant(f"jwt:{role}-elsewhere", role, "other")]
        alter_access(cls.cluster, put_grants=grants)
        cls.home = cls.cluster.leader("orders", 0)[0]
        cls.away = cls.home % 3 + 1

    def channel(self, subject: str, node: int | None = None) -> grpc.Channel:
        token = None if subject == "anonymous" else token_of(self.cluster, subject)
        return self.enterContext(self.cluster.channel(node or self.away, ANONYMOUS, token))

    def admin(self) -> grpc.Channel:
        return self.enterContext(self.cluster.channel(self.away))

    def check_all_calls(self, name: str, channel: grpc.Channel, headers: Headers = ()) -> None:
        for method, fields, allowed in CALLS:
            outcome = judged(channel, method, headers, **fields)
            what = f"{name} calls {method} {fields}: {outcome}"
            if name in allowed:
                self.assertNotIn(outcome.reason, (*DENIED, "UNIMPLEMENTED", "INTERNAL"), what)
                continue
            self.assertEqual(outcome.reason, DENIED[name != "anonymous"], what)
            code = "UNAUTHENTICATED" if name == "anonymous" else "PERMISSION_DENIED"
            code = "UNIMPLEMENTED" if method == "Watch" else code
            self.assertIn(outcome.code, ("OK", code), what)
            if method != "Metadata":
                self.assertEqual(outcome.metadata["outcome"], "refused", what)
                self.assertIn(name, outcome.metadata["principal"], what)

    def test_each_method_needs_its_role_also_where_it_is_forwarded(self) -> None:
        """Cases 9 and 10."""
        self.assertEqual({method for method, _, _ in CALLS}, set(METHODS))
        # At least one of the two is not the controller.
        nodes = (self.home, self.away)
        with ThreadPoolExecutor(4) as pool:
            runs = [pool.submit(self.check_all_calls, name, self.channel(name, node))
                    for node in nodes for name in (*HOLDERS, "nobody", "anonymous")]
        for run in runs:
            run.result()

    def test_the_node_that_executes_checks_the_forwarded_principal(self) -> None:
        """Case 10."""
        channel = self.enterContext(self.cluster.peer_channel(self.home))
        for name in (*HOLDERS, "nobody", "anonymous"):
            principal = name if name == "anonymous" else f"jwt:{name}"
            self.check_all_calls(name, channel, [("quorum-principal", principal)])

    def test_each_call_on_a_stream_of_forward_has_its_own_principal(self) -> None:
        def carried(principal: str, sender: int) -> dict[str, Any]:
            request = METHODS["AppendBatch"][1](**batch("orders"), forwarded_by=sender)
            return {"method": "METHOD_APPEND_BATCH", "principal": principal, "timeout_us": 10**9,
                    "request": request.SerializeToString()}

        cases = [("jwt:write", self.away, "OK"), ("jwt:read", self.away, "ACCESS_DENIED"),
                 ("", self.away, "OK"), ("jwt:write", self.home, "ACCESS_DENIED"),
                 ("no principal", self.away, "UNAUTHENTICATED")]
        calls = [{"id": id_, **carried(*case[:2])} for id_, case in enumerate(cases)]
        with self.cluster.peer_channel(self.home, self.cluster.tls_dirs[self.away]) as channel:
            stream = open_stream(channel, "Forward", [{"calls": calls}],
                                 [("quorum-principal", "node")])
            answers = {answer.id: answer for message in stream for answer in message.answers}
        for id_, (principal, _, reason) in enumerate(cases):
            response = METHODS["AppendBatch"][2].FromString(answers[id_].response)
            outcome = Outcome(status_pb2.Status.FromString(answers[id_].details))
            self.assertEqual(next(entry_errors(response), outcome).reason, reason, principal)

    def test_a_node_may_call_everything(self) -> None:
        """Case 9."""
        channel = self.enterContext(self.cluster.peer_channel(self.away))
        for method, fields, _ in CALLS:
            self.assertNotIn(judged(channel, method, **fields).reason, DENIED, method)
        self.assertEqual(must(channel, "DescribeCaller").principal, "node")

    def test_reflection_needs_a_grant(self) -> None:
        """Case 9."""
        list_services = b"\x3a\x00"
        for version in ("v1", "v1alpha"):
            path = f"/grpc.reflection.{version}.ServerReflection/ServerReflectionInfo"
            for name, reason in (("anonymous", DENIED[0]), ("nobody", DENIED[1]), ("read", "OK")):
                stream = self.channel(name).stream_stream(path)(iter([list_services] * 2))
                self.assertEqual(end_of(stream).reason, reason)

    def test_a_denial_names_the_missing_grant(self) -> None:
        """Case 9."""
        outcome = call(self.channel("write"), "Append", **record("other"))
        self.assertEqual(outcome.metadata, {"outcome": "refused", "principal": "jwt:write",
                                            "role": "write", "topic": "other"})
        self.assertIn("jwt:write lacks the role write on other", outcome.message)
        caller = must(self.channel("write"), "DescribeCaller")
        self.assertEqual((caller.principal, caller.tls_mode, caller.access_mode, caller.node_id),
                         ("jwt:write", "all", "enforce", self.away))
        self.assertEqual([entry.topic for entry in caller.grants], ["orders"])
        self.assertLess(caller.token_expire_time.seconds, caller.certificate_expire_time.seconds)

    def test_a_client_gains_nothing_by_the_marks_of_a_node(self) -> None:
        """Case 10."""
        channel, mark = self.channel("read", self.home), {"forwarded_by": self.away}
        for method, plain, marked in (("Append", record("orders"), record("orders", **mark)),
                                      ("Commit", commit(1, **PUTS), commit(1, **PUTS, **mark))):
            for principal in ("node", "jwt:write"):
                outcome = call(channel, method, [("quorum-principal", principal)], **plain)
                self.assertEqual((outcome.code, outcome.reason, outcome.metadata["outcome"]),
                                 ("UNAVAILABLE", "WRONG_PORT", "refused"))
            for name in ("read", "write-elsewhere"):
                outcome = call(self.channel(name, self.home), method, **marked)
                self.assertEqual(outcome.reason, "ACCESS_DENIED")

    def test_a_node_forwards_no_commit_in_the_name_of_another(self) -> None:
        home, away = self.create_keys("signed")
        fields = new_commit(self.admin(), "signed", deletes=[{"key": "k"}], forwarded_by=away)
        for node, reason in ((6 - home - away, "ACCESS_DENIED"), (away, "OK")):
            with self.cluster.peer_channel(home, self.cluster.tls_dirs[node]) as channel:
                self.assertEqual(call(channel, "Commit", **fields).reason, reason)

    def test_a_faulty_token_never_falls_back_to_the_certificate(self) -> None:
        """Case 9."""
        good = ("authorization", "Bearer " + self.cluster.issuer.token("admin"))
        self.assertEqual(call(self.admin(), "DescribeCaller", [good]).response.principal,
                         "jwt:admin")
        for headers in ([good, good], [("authorization", "Bearer x")], [("authorization", "")]):
            for method in ("DescribeCaller", "DescribeCluster"):
                self.assertEqual(call(self.admin(), method, headers).reason, "UNAUTHENTICATED")

    def test_a_call_that_reaches_the_client_port_of_a_node_is_sent_again(self) -> None:
        """Case 10."""
        cluster, channel = self.cluster, self.channel("write")
        stamp = {"producer_id": must(channel, "InitProducer").producer_id, "producer_epoch": 0,
                 "base_sequence": 0}
        row = 'quorum_call_errors_total{reason="WRONG_PORT"}'
        before = cluster.metrics(self.home)[row]
        self.addCleanup(cluster.diverted.clear)
        cluster.divert(self.away, self.home, cluster.addresses[self.home])
        stream = open_stream(channel, "Append", [record("orders", producer=stamp)])
        wait_until("calls are refused", lambda: cluster.metrics(self.home)[row] > before + 10)
        cluster.divert(self.away, self.home, cluster.peer_addresses[self.home])
        self.assertEqual(end_of(stream).reason, "OK")

    def test_a_node_with_an_old_catalog_serves_no_revoked_writer(self) -> None:
        """Case 10."""
        cluster = self.cluster
        token, entry = new_token("gone")
        grants = [grant("jwt:revoked", "write", "*"), grant("token:gone", "write", "*"),
                  grant("jwt:revoked", "write", "unused")]
        alter_access(cluster, put_tokens=[entry], put_grants=grants)
        controller, epoch = cluster.leader("__metadata", 0)
        homes = {cluster.leader(topic, 0)[0]: topic for topic in ("orders", "other", "secret")}
        home = next(node for node in homes if node != controller)
        behind = 6 - home - controller
        writers = [self.channel("revoked", behind),
                   self.enterContext(cluster.channel(behind, ANONYMOUS, token))]
        for writer in writers:
            must(writer, "Append", **record(homes[home]))
        self.addCleanup(alter_access, cluster, delete_grants=grants)
        self.addCleanup(cluster.diverted.clear)
        cluster.divert(behind, controller, None)
        alter_access(cluster, [controller, home], delete_grants=grants[:1], delete_tokens=["gone"])
        reasons = [call(writer, "Append", **record(homes[home])).reason for writer in writers]
        self.assertEqual(reasons, ["ACCESS_DENIED", "UNAUTHENTICATED"])
        for method in ("ListOffsets", "DescribeQuorum"):
            answer = must(writers[0], method, topics=[{"topic": homes[home]}])
            self.assertEqual({error.reason for error in entry_errors(answer)}, {"ACCESS_DENIED"})
        still_granted = [len(getattr(call(writer, "DescribeCaller").response, "grants", ()))
                         for writer in writers]
        cluster.diverted.clear()
        # Under another controller, the node may have learnt of the change.
        if cluster.leader("__metadata", 0)[1] == epoch:
            self.assertEqual(still_granted, [2, 1])

    def test_a_denied_topic_looks_like_a_missing_one(self) -> None:
        """Case 11."""
        channel = self.channel("manage")
        for method, fields, allowed in CALLS:
            if "orders" not in str(fields) or "manage" not in allowed:
                continue
            answers = []
            for name in ("secret", "absent"):
                request = METHODS[method][1](**fields).SerializeToString()
                renamed = METHODS[method][1].FromString(request.replace(b"orders", name.encode()))
                asked = {field.name: value for field, value in renamed.ListFields()}
                outcome = call(channel, method, **asked)
                errors = [outcome, *entry_errors(outcome.response)]
                self.assertIn("ACCESS_DENIED", [error.reason for error in errors], method)
                size = outcome.response.ByteSize() if outcome.response else 0
                answers.append((size, [(error.code, error.message.replace(name, "NAME"),
                                        sorted(error.metadata)) for error in errors]))
            self.assertEqual(answers[0], answers[1], method)

    def test_no_list_and_no_id_shows_a_hidden_topic(self) -> None:
        """Case 11."""
        alter_access(self.cluster, put_grants=[grant("jwt:two", "read", "o*")])
        channel = self.channel("two")
        pages = [must(channel, "ListTopics", page_size=1, include_internal=True)]
        pages.append(must(channel, "ListTopics", page_size=1, page_token=pages[0].next_page_token))
        self.assertEqual([([topic.name for topic in page.topics], page.next_page_token)
                          for page in pages], [(["orders"], "orders"), (["other"], "")])
        listed = must(channel, "Metadata", all_topics=True, topics=[{"name": "secret"}]).topics
        self.assertEqual([(topic.name, topic.error) for topic in listed],
                         [("orders", 0), ("other", 0)])
        hidden = must(self.admin(), "DescribeTopic", name="secret").topic.topic_id
        asked = [{"topic_id": number} for number in (hidden, hidden + 1000, listed[0].topic_id)]
        found = must(channel, "Metadata", topics=asked).topics
        self.assertEqual([(topic.name, topic.error, len(topic.partitions)) for topic in found],
                         [("", 3, 0), ("", 3, 0), ("orders", 0, 1)])

    def test_no_id_and_no_resume_token_selects_a_hidden_topic(self) -> None:
        """Case 11."""
        must(self.admin(), "Append", **record("secret"))
        read = must(self.admin(), "Read", topic="secret", partition=0, earliest=True)
        channel = self.channel("manage")
        for topic in ("orders", ""):
            place = {"topic": topic, "partition": 0}
            by_id = {"topic_id": read.topic_id}
            for method, fields in (
                    *((name, {**place, "resume_token": read.resume_token})
                      for name in ("Read", "Tail")),
                    ("Read", {**place, **by_id, "earliest": True}),
                    *((name, {**place, **by_id, "key": "k"})
                      for name in ("Get", "Key.Get", "Key.Delete", "Key.Watch", "History")),
                    ("Commit", commit(1, **PUTS | place | by_id)),
                    ("Append", record(topic, **by_id)),
                    ("AppendBatch", {"topics": [{**batch(topic)["topics"][0], **by_id}]}),
                    ("ListOffsets", {"topics": [{"topic": topic, **by_id}]}),
                    ("InitProducer", {**place, **by_id, "name": "owner"}),
                    ("DeleteTopic", {"name": topic, **by_id}),
                    ("CreateTopic", {"name": topic, "replace_topic_id": read.topic_id})):
                outcome = judged(channel, method, **fields)
                self.assertNotEqual(outcome.reason, "OK", f"{method} {fields}")
                self.assertNotIn("secret", repr(outcome))
        must(self.admin(), "DescribeTopic", name="secret")

    def test_no_pattern_gives_the_catalog(self) -> None:
        """Case 11."""
        alter_access(self.cluster, put_grants=[grant("jwt:all", "read", "*")])
        channel = self.channel("all")
        must(channel, "Read", topic="secret", partition=0, earliest=True)
        outcome = call(channel, "Read", topic="__metadata", partition=0, earliest=True)
        self.assertEqual((outcome.reason, outcome.metadata["role"]), ("ACCESS_DENIED", "admin"))
        listed = must(channel, "ListTopics", include_internal=True).topics
        self.assertNotIn("__metadata", [topic.name for topic in listed])

    def ends(self, *topics: str) -> list[int]:
        answer = must(self.admin(), "ListOffsets", linearizable=True,
                      topics=[{"topic": topic} for topic in topics])
        return [topic.partitions[0].latest_offset for topic in answer.topics]

    def test_a_batch_commits_exactly_its_allowed_entries(self) -> None:
        """Case 12."""
        topics = ("secret", "orders", "other")
        before = self.ends(*topics)
        stream = open_stream(self.channel("write"), "AppendStream", [batch(*topics)] * 2)
        for answer in (*stream, must(self.channel("write"), "AppendBatch", **batch(*topics))):
            entries = [(topic.topic, topic.partitions[0].WhichOneof("outcome"),
                        Outcome(topic.partitions[0].refused).metadata.get("topic"))
                       for topic in answer.topics]
            self.assertEqual(entries, [("secret", "refused", "secret"),
                                       ("orders", "committed", None),
                                       ("other", "refused", "other")])
        self.assertEqual(self.ends(*topics), [before[0], before[1] + 3, before[2]])

    def test_each_page_of_a_batch_has_its_own_denials(self) -> None:
        """Case 12."""
        asked = [{"topic": topic} for topic in ("secret", "orders", "other")]
        token, entries = "", []
        for _ in asked:
            page = must(self.channel("read"), "DescribeQuorum", topics=asked, page_size=1,
                        page_token=token)
            entries += [(topic.topic, Outcome(topic.error).reason) for topic in page.topics]
            token = page.next_page_token
        self.assertEqual(entries, [("secret", DENIED[1]), ("orders", "OK"), ("other", DENIED[1])])

    def test_a_writer_cannot_use_the_id_of_a_named_producer(self) -> None:
        """Case 12."""
        owner, writer = self.channel("fence"), self.channel("write")
        bound = must(owner, "InitProducer", name="only", **PLACE)
        stamp = {"producer_id": bound.producer_id, "producer_epoch": bound.producer_epoch,
                 "base_sequence": 0}
        outcome = call(writer, "InitProducer", name="only", **PLACE)
        self.assertEqual(outcome.metadata["role"], "fence")
        plain = {"partition": 0, "records": [{"value": b"x"}]}
        entries = must(writer, "AppendBatch", topics=[{
            "topic": "orders", "partitions": [{**plain, "producer": stamp}, plain]}]).topics[0]
        self.assertTrue(entries.partitions[0].HasField("partition"))
        self.assertEqual(Outcome(entries.partitions[0].refused).metadata["role"], "fence")
        self.assertTrue(entries.partitions[1].HasField("committed"))
        self.assertFalse(must(owner, "Append", **record("orders", producer=stamp)).duplicate)

    def open_streams(self, token: str, topic: str) -> list[Any]:
        """Opens a direct Tail, a relayed one and an upload, and waits until all are served."""
        must(self.admin(), "CreateTopic", name=topic, replicas=1,
             config={"cleanup.policy": "snapshot"})
        self.addCleanup(must, self.admin(), "DeleteTopic", name=topic)
        home = self.cluster.leader(topic, 0)[0]
        place = {"topic": topic, "partition": 0}
        channels = [self.enterContext(self.cluster.channel(node, ANONYMOUS, token))
                    for node in (home, home % 3 + 1)]
        streams = [open_stream(each, "Tail", [{**place, "latest": True}]) for each in channels]
        for stream in streams:
            next(stream)
        bound = must(channels[1], "InitProducer", name="uploader", **place)
        end = must(channels[1], "Append", **record(topic)).base_offset + 1
        header = {**place, "end_offset": end, "size_bytes": 2,
                  "sha256": hashlib.sha256(b"ab").digest(),
                  "producer": {"producer_id": bound.producer_id,
                               "producer_epoch": bound.producer_epoch}}
        pieces: queue.Queue[dict[str, Any] | None] = queue.Queue()
        pieces.put({"header": header, "data": b"a"})
        self.addCleanup(pieces.put, None)
        upload = open_stream(channels[1], "UploadSnapshot", iter(pieces.get, None))
        wait_until("the first byte is stored",
                   lambda: must(self.admin(), "UploadSnapshot", header=header).position == 1)
        return [*streams, upload]

    def test_streams_end_with_their_grant(self) -> None:
        """Case 13. The principal keeps its role on another topic."""
        grants = [grant("jwt:streams", "manage", topic) for topic in ("t1", "other")]
        alter_access(self.cluster, put_grants=grants)
        token = self.cluster.issuer.token("streams")
        streams = self.open_streams(token, "t1")
        kept = open_stream(self.channel("streams"), "Tail",
                           [{"topic": "other", "partition": 0, "latest": True}])
        next(kept)
        alter_access(self.cluster, delete_grants=grants[:1])
        for stream in streams:
            outcome = end_of(stream)
            self.assertEqual((outcome.reason, outcome.metadata["topic"]), ("ACCESS_DENIED", "t1"))
        must(self.admin(), "Append", **record("other"))
        self.assertTrue(any(message.HasField("records") for message in kept))
        kept.cancel()

    def create_keys(self, topic: str) -> list[int]:
        """Returns the node with the only replica, and another one."""
        self.cluster.create_topic(topic, replicas=1, config={"cleanup.policy": "compact"})
        self.addCleanup(must, self.admin(), "DeleteTopic", name=topic)
        home = self.cluster.leader(topic, 0)[0]
        return [home, home % 3 + 1]

    def test_a_condition_needs_both_grants_and_a_watch_ends_with_its_own(self) -> None:
        nodes = self.create_keys("keys")
        writing, reading = (grant("jwt:keys", role, "keys") for role in ("write", "read"))
        alter_access(self.cluster, put_grants=[writing, reading,
                                               grant("jwt:keys", "read", "other")])
        channels = [self.channel("keys", node) for node in nodes]
        put = {"topic": "keys", "key": "k", "value": "hidden"}
        watches = [open_stream(channel, "Key.Watch", [{"topic": "keys"}]) for channel in channels]
        for channel, watch in zip(channels, watches, strict=True):
            must(channel, "Key.Put", **put)
            self.assertEqual(call(channel, "Key.Put", **put, if_absent=True).entry.value, "hidden")
            self.assertTrue(any(message.entries for message in watch))
        alter_access(self.cluster, delete_grants=[reading])
        for channel, watch in zip(channels, watches, strict=True):
            must(channel, "Key.Put", **put)
            for outcome in (end_of(watch), call(channel, "Key.Put", **put, if_absent=True)):
                self.assertEqual((outcome.reason, outcome.metadata["role"], outcome.entry),
                                 ("ACCESS_DENIED", "read", None))

    def test_a_writer_commits_at_any_node_but_never_as_a_named_producer(self) -> None:
        nodes = self.create_keys("stamped")
        alter_access(self.cluster, put_grants=[grant("jwt:stamps", "write", "stamped")])
        owner = must(self.admin(), "InitProducer", name="owner", topic="stamped", partition=0)
        for node in nodes:
            channel = self.channel("stamps", node)
            fields = new_commit(channel, "stamped", deletes=[{"key": "k"}])
            self.assertEqual([must(channel, "Commit", **fields, retry=retry).duplicate
                              for retry in (False, True)], [False, True])
            named = commit(owner.producer_id, owner.producer_epoch, **fields["txn"])
            self.assertEqual(call(channel, "Commit", **named).bad_fields, ["producer.producer_id"])

    def test_no_token_of_keys_selects_a_hidden_topic(self) -> None:
        self.create_keys("shown")
        self.create_keys("hidden")
        alter_access(self.cluster, put_grants=[grant("jwt:tokens", "read", "shown")])
        must(self.admin(), "Key.Txn", topic="hidden",
             puts=[{"key": key, "value": "v"} for key in "ab"])
        watch = open_stream(self.admin(), "Key.Watch", [{"topic": "hidden"}])
        resumed = next(message for message in watch if message.synced).resume_token
        must(self.admin(), "Key.Put", topic="hidden", key="c", value="v")
        channel = self.channel("tokens")
        for method in ("Key.List", "History"):
            page = must(self.admin(), method, topic="hidden", page_size=1).next_page_token
            self.assertEqual(call(channel, method, topic="shown", page_token=page).reason,
                             "TOPIC_REPLACED")
        first = must(channel, "Key.Watch", topic="shown", resume_token=resumed)
        self.assertEqual((first.reset, list(first.entries)), (True, []))

    def test_streams_end_with_their_static_token(self) -> None:
        """Case 13."""
        token, entry = new_token("streams")
        alter_access(self.cluster, put_tokens=[entry],
                     put_grants=[grant("token:streams", "manage", "t2")])
        streams = self.open_streams(token, "t2")
        alter_access(self.cluster, delete_tokens=["streams"])
        self.assertEqual([end_of(stream).reason for stream in streams], ["UNAUTHENTICATED"] * 3)

    def test_streams_end_with_the_key_of_their_jwt(self) -> None:
        """Case 13."""
        issuer = self.cluster.issuer
        issuer.add_key("second")
        issuer.publish("first", "second")
        token = issuer.token("admin", kid="second")
        for node in (1, 2, 3):
            with self.cluster.channel(node, ANONYMOUS, token) as channel:
                wait_until("the key is read",
                           lambda channel=channel: call(channel, "DescribeCaller").reason == "OK")
        streams = self.open_streams(token, "t3")
        issuer.publish("first")
        self.assertEqual([end_of(stream).reason for stream in streams], ["UNAUTHENTICATED"] * 3)

    def test_a_stream_ends_when_its_token_expires(self) -> None:
        """Case 13. On a slow machine the token may expire before the call, so its life grows."""
        for seconds in (2, 6, 30):
            token = self.cluster.issuer.token("read", seconds=seconds)
            with self.cluster.channel(self.away, ANONYMOUS, token) as channel:
                outcome = end_of(open_stream(channel, "Tail", [{**PLACE, "latest": True}]))
            if outcome.reason != "UNAUTHENTICATED":
                break
        self.assertEqual((outcome.code, outcome.reason), ("UNAVAILABLE", "CREDENTIAL_EXPIRED"))

    def test_a_request_that_comes_after_a_revocation_is_refused(self) -> None:
        """Case 13, for the streams that were opened before it."""
        grants = [grant("jwt:late", "write", "orders")]
        alter_access(self.cluster, put_grants=grants)
        channel = self.channel("late", self.home)
        before = self.ends("orders")
        requests: dict[str, queue.Queue[Any]] = {
            method: queue.Queue() for method in ("AppendBatch", "AppendStream")}
        streams = [open_stream(channel, method, iter(waiting.get, None))
                   for method, waiting in requests.items()]
        must(channel, "DescribeCluster")
        alter_access(self.cluster, delete_grants=grants)
        for waiting in requests.values():
            waiting.put(batch("orders"))
            waiting.put(None)
        for stream in streams:
            outcome = first_of(stream)
            self.assertEqual((outcome.reason, outcome.metadata["outcome"]), (DENIED[1], "refused"))
        self.assertEqual(self.ends("orders"), before)


if __name__ == "__main__":
    case_report.main()
