"""Tests the stub of KeyService with a real node."""

import asyncio
import unittest
from unittest import mock

import case_report
import quorum_client as quorum
from quorum_client import aio, history_pb2, key_pb2
from quorum_client._errors import Failure
from quorum_client._link import Link
from quorum_client.testing import DevNode
from support import WAIT

KEYS = {"cleanup.policy": "compact", "key.partitioner": "murmur2"}


class KeyStubTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        cls.node = cls.enterClassContext(DevNode())

    def setUp(self) -> None:
        self.client = self.enterContext(quorum.connect(self.node.address, timeout=WAIT))
        self.topic = self.id().rpartition(".")[2]
        self.client.create_topic(self.topic, config=KEYS)
        self.keys = self.client.keys()
        self.put = key_pb2.PutRequest(topic=self.topic, key="a", value="1", if_absent=True)

    def test_each_call_reaches_the_service(self) -> None:
        version = self.keys.Put(self.put).entry.version
        self.assertFalse(self.put.cluster_id, "the caller's request was changed")
        got = self.keys.Get(key_pb2.GetKeyRequest(topic=self.topic, key="a"))
        self.assertEqual((got.entry.value, got.entry.version), ("1", version))
        watch = self.keys.Watch(key_pb2.WatchRequest(topic=self.topic))
        next(message for message in watch if message.synced)
        self.keys.Txn(key_pb2.TxnRequest(topic=self.topic, puts=[{"key": "b", "value": "2"}]))
        self.assertEqual(next(one for message in watch for one in message.entries).key, "b")
        self.keys.Delete(key_pb2.DeleteRequest(topic=self.topic, key="a"))
        page = self.keys.List(key_pb2.ListRequest(topic=self.topic))
        self.assertEqual([entry.key for entry in page.entries], ["b"])

    def test_history_has_a_deleted_value(self) -> None:
        self.keys.Put(self.put)
        self.keys.Delete(key_pb2.DeleteRequest(topic=self.topic, key="a"))
        page = self.keys.History(history_pb2.HistoryRequest(topic=self.topic, key="a"))
        self.assertEqual([(one.value, one.deleted) for one in page.entries],
                         [("1", False), ("", True)])

    def test_errors_have_their_reason(self) -> None:
        self.keys.Put(self.put)
        with self.assertRaisesRegex(quorum.RefusedError, "CONDITION_FAILED"):
            self.keys.Put(self.put)
        with self.assertRaisesRegex(quorum.RefusedError, "UNKNOWN_TOPIC_OR_PARTITION"):
            self.keys.Put(key_pb2.PutRequest(topic="nowhere", key="a", value="1"))
        with self.assertRaisesRegex(quorum.RefusedError, "UNKNOWN_TOPIC_OR_PARTITION"):
            next(self.keys.Watch(key_pb2.WatchRequest(topic="nowhere")))

    def test_a_write_of_unknown_outcome_is_not_repeated(self) -> None:
        with mock.patch.object(Link, "unary", side_effect=Failure.lost("reset")) as unary:
            self.assertRaises(quorum.UnknownOutcomeError, self.keys.Put, self.put)
        self.assertEqual(unary.call_count, 1)

    def test_asyncio(self) -> None:
        async def put_and_watch() -> str:
            async with aio.connect(self.node.address, timeout=WAIT) as client:
                await client.keys().Put(self.put)
                async for message in client.keys().Watch(key_pb2.WatchRequest(topic=self.topic)):
                    for entry in message.entries:
                        return entry.value
            return ""

        self.assertEqual(asyncio.run(put_and_watch()), "1")


if __name__ == "__main__":
    case_report.main()
