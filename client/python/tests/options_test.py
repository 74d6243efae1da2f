"""Gives each option bad values. The error must name the option, and no request may begin."""

import datetime
import math
import tempfile
import unittest
from collections.abc import Callable
from typing import Any
from unittest import mock

import case_report
import quorum_client as quorum
from quorum_client import Pem, Position, TableState, aio
from quorum_client._link import Link
from quorum_client._nodes import Nodes
from scripted_node import ScriptedNode
from support import WAIT

# "\udc80" is how Python reads a byte of the environment that is not UTF-8.
NAMES = ["", "x" * 256, "\udc80", b"name", 5]
TIMEOUTS = [0, -1, math.nan, "30"]
SIZES = [0, -1, 1.5, "1", True, 2**64]
FLAGS = ["false", "0", " No\n", b"OFF"]
PARTITIONS = [-1, 2**32, "0", 0.0]
POSITIONS = [Position(-1), Position("1"), Position(0, -1), Position(0, None, 2**64)]
STARTS = ["first", -1, 2**62, 1.5, None, datetime.datetime.min, *POSITIONS]
CONFIGS = ["a=b", [("a", "b")], {5: "b"}, {"a": "\udc80"}]


async def coroutine(*unused: Any) -> None:
    pass


class Refusals(unittest.TestCase):
    def refuses(self, call: Callable[..., Any], good: dict[str, Any], **bad: list[Any]) -> None:
        for option, values in bad.items():
            for value in values:
                with self.subTest(option=option, value=value):
                    kinds = (TypeError, ValueError, OSError)
                    with self.assertRaisesRegex(kinds, rf"\b{option}\b"):
                        call(**{**good, option: value})


class ConnectTest(Refusals):
    def test_connect_opens_no_channel(self) -> None:
        self.enterContext(mock.patch.object(Link, "__init__", side_effect=AssertionError))
        empty = self.enterContext(tempfile.TemporaryDirectory())
        plain = {"bootstrap": "127.0.0.1:1"}
        for connect in (quorum.connect, aio.connect):
            self.refuses(
                connect, plain, bootstrap=["", [], None, 7101, [7101], "a", "a:0", "a:65536"],
                timeout=TIMEOUTS, direct=FLAGS,
                tls=[*FLAGS, Pem("no PEM"), Pem(5), Pem(cert="alone"), lambda: None],
                tls_dir=["", 5, "\0", empty, f"{empty}/missing", __file__],
                token=["without TLS"], token_file=[__file__], tls_server_name=["a"])
            self.refuses(
                connect, {**plain, "tls": True}, tls_server_name=["", 5, "spiffe://a"],
                token=["", 5, "two\nlines", "\udc80", "x" * 20_000, lambda: None],
                token_file=["", 5, empty, f"{empty}/missing", __file__])


class ClientTest(Refusals):
    def setUp(self) -> None:
        node = ScriptedNode()
        self.addCleanup(node.close)
        node.tails.append([{"progress": {"next_offset": 0, "topic_id": 7}}])
        self.client = quorum.connect(node.address, timeout=WAIT)
        self.addCleanup(self.client.abort)
        self.tail = self.client.tail("t", 0)
        # Each request begins here.
        acquire = self.enterContext(mock.patch.object(Nodes, "acquire", side_effect=AssertionError))
        self.addCleanup(acquire.assert_not_called)

    def test_topics(self) -> None:
        client, topic = self.client, {"name": "t"}
        self.refuses(client.create_topic, topic, name=NAMES, partitions=SIZES, replicas=SIZES,
                     config=CONFIGS, exist_ok=FLAGS)
        self.refuses(client.alter_topic, {**topic, "config": {}}, name=NAMES,
                     config=[*CONFIGS, None], topic_id=SIZES)
        for increase in (client.increase_partitions, client.increase_replicas):
            self.refuses(increase, {**topic, "count": 2}, name=NAMES, count=SIZES, topic_id=SIZES)
        self.refuses(client.increase_partitions, {**topic, "count": 2}, force=FLAGS)
        self.refuses(client.delete_topic, topic, name=NAMES, topic_id=SIZES)
        self.refuses(client.describe_topic, topic, name=NAMES)

    def test_producers(self) -> None:
        self.refuses(self.client.producer, {}, name=NAMES, timeout=TIMEOUTS, buffer_bytes_max=SIZES,
                     batch_bytes_max=[*SIZES, 16 << 20], topic_ids=[7, {"t": 0}, {5: 7}])
        self.refuses(self.client.producer().send, {"topic": "t", "value": "v", "partition": 0},
                     topic=NAMES, value=[5], key=[5], partition=PARTITIONS,
                     headers=[5, "ab", {5: "v"}, {"\udc80": "v"}, {"name": 5}],
                     timestamp_ms=[1.5, 2**63], expected_offset=[-1, "0"])

    def test_readers(self) -> None:
        place = {"topic": "t", "partition": 0}
        self.refuses(self.client.tail, place, topic=NAMES, partition=PARTITIONS, start=STARTS,
                     follow=FLAGS, stale_ok=FLAGS)
        self.refuses(self.tail.poll, {}, timeout=[math.nan, "1"])
        self.refuses(self.client.tail_many, {"topic": "t"}, topic=NAMES, follow=FLAGS,
                     stale_ok=FLAGS,
                     partitions=[3, "0,1", [0, -1], *({0: start} for start in STARTS)])
        saved = [{}, TableState({"k": "v"}, Position(1)), TableState(None, Position(1)),
                 TableState({}, -1), *(TableState({}, position) for position in POSITIONS)]
        self.refuses(self.client.table, place, topic=NAMES, partition=PARTITIONS, saved=saved,
                     on_change=["print", coroutine], bytes_max=SIZES, timeout=TIMEOUTS)

    def test_groups(self) -> None:
        self.refuses(
            self.client.lead, {"topic": "t", "function": print}, topic=NAMES, name=NAMES,
            function=[None, coroutine], member=NAMES, address=["x" * 1025, "\udc80", None],
            table=FLAGS, table_bytes_max=SIZES, append_timeout=TIMEOUTS, restart_on_error=FLAGS,
            leave_on_hang=FLAGS, on_error=["print", coroutine], stop=[True])
        self.refuses(
            self.client.consume, {"topic": "t", "group": "g", "handle": print}, topic=NAMES,
            group=NAMES, handle=[None, coroutine], member=NAMES, batch_records=[0, 1.5, 2**31],
            start=[5, "first", Position(5)], until_end=FLAGS, on_error=["print", coroutine],
            stop=[True])
        client = self.client
        for ask in (client.owners, lambda **options: next(client.watch_owners(**options))):
            self.refuses(ask, {"topic": "t"}, topic=NAMES, name=NAMES)


if __name__ == "__main__":
    case_report.main()
