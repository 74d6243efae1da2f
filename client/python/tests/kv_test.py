"""Tests KV with a real node."""

import asyncio
import contextlib
import unittest
from concurrent.futures import ThreadPoolExecutor

import case_report
import quorum_client as quorum
from quorum_client import Condition, ConflictError, LockLostError, Put, RefusedError, aio
from quorum_client.testing import DevNode
from support import WAIT

LEASES = {"cleanup.policy": "compact", "key.partitioner": "murmur2", "key.leases": "true"}


class KVTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.node = cls.enterClassContext(DevNode())

    def setUp(self):
        self.client = self.enterContext(quorum.connect(self.node.address, timeout=WAIT))
        self.topic = self.id().rpartition(".")[2]
        self.client.create_topic(self.topic, config=LEASES)
        self.kv = self.client.kv(self.topic)

    def test_all_bytes_return_as_they_were_written(self):
        rows = {b"empty": b"", b"text": b"\x08\x64", b"\xff": b"\x08\xc8\x01"}
        written = [self.kv.put(key, value) for key, value in rows.items()]
        self.assertEqual([self.kv.get(key) for key in [*rows, "absent"]], [*written, None])
        self.assertEqual(self.kv.list(), written)
        self.assertEqual(next(self.kv.watch()).rows, rows)

    def test_get_many_takes_any_number_of_keys(self):
        keys = [b"%d" % number for number in range(700)]
        for first in range(0, 600, 100):
            self.kv.txn(puts=[Put(key, key) for key in keys[first : first + 100]])
        values = [entry and entry.value for entry in self.kv.get_many([*keys, "5"])]
        self.assertEqual(values, [*keys[:600], *[None] * 100, b"5"])
        self.assertEqual(self.kv.get_many([]), [])
        self.assertRaisesRegex(TypeError, "list of keys", self.kv.get_many, "key")
        self.assertRaisesRegex(RefusedError, "UNKNOWN", self.client.kv("none").get_many, keys)

    def test_a_bad_call_fails_none_that_share_its_batch(self):
        async def main():
            kv = aio.KV(self.kv._core)
            calls = [kv.put(f"k{number}", "v") for number in range(40)]
            calls[20:20] = [kv.put("taken", "v", if_absent=True), kv.put("k", "v", if_value=""),
                            kv.put("large", bytes(3 << 20)), aio.KV(missing._core).get("k")]
            return await asyncio.gather(*calls, return_exceptions=True)

        missing = self.client.kv("missing")
        self.kv.put("taken", "v")
        # The second round finds its producer ids, so all its calls leave together.
        for _ in range(2):
            kinds = [type(one) for one in self.client._thread.run(main())]
            good = [quorum.Entry] * 20
            self.assertEqual(kinds, [*good, ConflictError, *[RefusedError] * 3, *good])

    def test_conditions_and_pages(self):
        keys = [b"p/%04d" % number for number in range(1100)]
        for first in range(0, len(keys), 100):
            self.kv.txn(puts=[Put(key, "v") for key in keys[first : first + 100]])
        old = self.kv.put("a", "1", if_absent=True)
        self.kv.put("a", "2", if_version=old.version)
        self.assertRaises(ConflictError, self.kv.delete, "a", if_version=old.version)
        self.kv.txn(conditions=[Condition("a", if_value="2")], deletes=[keys.pop()])
        listed = [(one.key, one.value) for one in self.kv.list("p/", keys_only=True)]
        self.assertEqual(listed, [(key, b"") for key in keys])

    def test_a_missing_version_or_value_means_that_the_key_is_absent(self):
        rival = self.kv.put("seat", "rival")
        for options in ({"if_version": None}, {"if_version": ""}, {"if_value": None}):
            conditions = [Condition("seat", **options)]
            self.assertRaises(ConflictError, self.kv.put, "seat", "late", **options)
            self.assertRaises(ConflictError, self.kv.delete, "seat", **options)
            self.assertRaises(ConflictError, self.kv.txn, conditions=conditions, deletes=["seat"])
            self.kv.delete("free", **options)
            self.kv.put("free", "first", **options)
            self.kv.delete("free")
        self.assertRaisesRegex(RefusedError, "not be empty", self.kv.put, "free", "v", if_value="")
        self.assertEqual(self.kv.list(), [rival])
        for key, seen in ("seat", rival), ("free", None):
            self.kv.put(key, "mine", if_version=seen and seen.version, if_absent=seen is None)
        self.kv.put("seat", "without a condition")

    def test_a_watch_sees_a_key_expire(self):
        self.kv.put("a", "1")
        next(watch := self.kv.watch(key="a"))
        self.assertEqual(self.kv.put("a", "1", ttl=1).ttl, 1)
        self.assertEqual(watch.poll(WAIT), quorum.Changes({}, [b"a"]))

    def test_writes_follow_a_topic_that_is_created_again(self):
        self.kv.put("a", "1")
        self.client.delete_topic(self.topic)
        self.assertRaisesRegex(RefusedError, "UNKNOWN_TOPIC", self.kv.put, "a", "2")
        self.client.create_topic(self.topic, 2, config={"cleanup.policy": "compact"})
        kv = self.client.kv(self.topic, partition=1)
        self.assertEqual(kv.put("a", "3", if_absent=True), kv.get("a"))
        self.assertRaisesRegex(RefusedError, "leases", kv.lock, "lock", self.fail)

    def test_holders_take_turns_with_rising_tokens(self):
        def count(lock):
            number = int(self.kv.get("n").value)
            lock.txn(puts=[Put("n", str(number + 1))])
            return lock.token, number

        self.kv.put("n", "0")
        with ThreadPoolExecutor(4) as pool:
            turns = sorted(pool.map(lambda _: self.kv.lock("lock", count, ttl=WAIT), range(12)))
        self.assertEqual([number for _, number in turns], list(range(12)))
        self.assertIsNone(self.kv.get("lock"))

    def test_a_waiter_gives_up_at_its_limit_and_leaves_the_holder_alone(self):
        def work(lock):
            for options in ({"wait": False}, {"timeout": 0.7}):
                self.assertRaises(ConflictError, self.kv.lock, "lock", self.fail, **options)
            entry = self.kv.get("lock")
            self.assertEqual((entry.value, entry.offset), (lock.value, lock.token))
            return lock.value

        value = self.kv.lock("lock", work, ttl=WAIT, holder="a b/c")
        self.assertRegex(value, rb"^[0-9a-f]{32}-a_b_c$")

    def test_a_replaced_holder_changes_nothing(self):
        def work(lock):
            self.kv.put("lock", "successor")
            lock.txn(puts=[Put("a", "1")])

        self.assertRaises(LockLostError, self.kv.lock, "lock", work, ttl=WAIT)
        self.assertEqual([entry.value for entry in self.kv.list()], [b"successor"])

    def test_asyncio(self):
        async def main():
            async with aio.connect(self.node.address, timeout=WAIT) as client:
                kv = client.kv(self.topic)
                await asyncio.gather(*(kv.put(f"b/{number}", "v") for number in range(100)))
                await kv.delete("b/0", if_value="v")
                for write in kv.put("b/1", "w", if_version=None), kv.delete("b/1", if_value=None):
                    with self.assertRaises(ConflictError):
                        await write
                self.assertEqual(len(await kv.list("b/")), 99)
                async with kv.watch("a") as watch:
                    await anext(watch)
                    with contextlib.suppress(TimeoutError):
                        await asyncio.wait_for(anext(watch), 0.05)
                    wrote = await kv.lock("lock", lambda lock: lock.txn(puts=[Put("a", "1")]))
                    self.assertEqual([await kv.get("a")], wrote)
                    self.assertEqual((await anext(watch)).keys, [b"a"])

        asyncio.run(main())


if __name__ == "__main__":
    case_report.main()
