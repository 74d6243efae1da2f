"""Tests Lock through bare stubs, on real nodes.

usage: lock_service_test.py QUORUMD QUORUMCTL
"""

from concurrent.futures import ThreadPoolExecutor

import case_report
from gate_support import must
from key_case import KEYS, LEASES, KeyCase
from local_cluster import wait_until
from stub_locker import Locker


class LockTest(KeyCase):
    def test_any_node_acquires_renews_and_releases(self) -> None:
        nodes, token = self.create("anywhere", config=LEASES), (0, 0)
        for keys in nodes:
            locker = Locker(keys, holder="pod 1")
            held = locker.ask().held
            self.assertGreater((held.leader_epoch, held.offset), token)
            token = (held.leader_epoch, held.offset)
            self.assertTrue(held.value.endswith("pod_1"), held)
            self.assertEqual(self.ctl("get anywhere job").stdout.strip(), held.value)
            for other in nodes:
                renewed = locker.ask(other).held
                self.assertEqual((renewed.value, renewed.leader_epoch, renewed.offset),
                                 (held.value, *token))
                self.assertTrue(0 < renewed.valid_for.ToSeconds() < 3600, renewed)
                self.assertEqual(locker.write(other, held).reason, "OK")
            released = locker.ask(release=True)
            self.assertEqual((released.HasField("held"), released.lost), (False, False))
            self.assertEqual(locker.write(keys, held).reason, "CONDITION_FAILED")
            # The old ticket must not bring the lock back.
            self.assertTrue(locker.ask().lost)
            self.assertIsNone(keys.get("job"))

    def test_waiters_at_all_nodes_get_the_lock_in_their_order(self) -> None:
        nodes = self.create("ordered", config=LEASES)
        holder, order = Locker(nodes[0]), []
        holder.acquire()

        def take_turn(index: int) -> None:
            # The waits differ by far more than a call takes.
            locker = Locker(nodes[index], waited={"seconds": 1000 * (index + 1)})
            locker.acquire()
            order.append(index)
            locker.ask(release=True)

        with ThreadPoolExecutor() as pool:
            turns = pool.map(take_turn, range(3))
            self.await_metric(nodes[0].node, "quorum_lock_waiters", 3)
            holder.ask(release=True)
            list(turns)
        self.assertEqual(order, [2, 1, 0])

    def test_the_nonce_finds_a_lock_whose_answer_was_lost(self) -> None:
        home, _, away = self.create("unanswered", config=LEASES)
        locker = Locker(home)
        value = locker.ask().held.value
        self.assertEqual(locker.ask(away, ticket="").held.value, value)
        Locker(away).ask(release=True)
        self.assertEqual(home.get("job"), value)
        locker.ask(away, ticket="", release=True)
        self.assertIsNone(home.get("job"))

    def test_an_expired_holder_is_told_and_cannot_disturb_its_successor(self) -> None:
        home, _, away = self.create("expired", config=LEASES)
        paused = Locker(away, ttl={"seconds": 1})
        old = paused.acquire()
        new = Locker(home).acquire()
        self.assertEqual(paused.write(away, old).reason, "CONDITION_FAILED")
        for fields in ({}, {}, {"release": True}):
            answer = paused.ask(**fields)
            self.assertEqual((answer.lost, answer.HasField("held")), (True, False))
        self.assertEqual(home.get("job"), new.value)

    def test_a_lock_is_lost_with_its_topic(self) -> None:
        away = self.create("replaced", config=LEASES)[-1]
        locker = Locker(away)
        old_id = locker.ask().topic_id
        must(away.channel, "DeleteTopic", name="replaced")
        self.create("replaced", config=LEASES)
        self.await_replacement("replaced", old_id)
        self.assertTrue(locker.ask().lost)
        self.assertIsNone(away.get("job"))

    def test_a_limited_wait_fails_with_the_holders_entry(self) -> None:
        nodes = self.create("limited", config=LEASES)
        value = Locker(nodes[0]).acquire().value
        for keys, seconds in zip(nodes, (0, 1, 3), strict=True):
            locker = Locker(keys, wait={"seconds": seconds})
            outcome = wait_until("the wait ends", lambda locker=locker: (
                one := locker.call()).reason != "OK" and one)
            self.assertEqual((outcome.reason, outcome.entry.value), ("CONDITION_FAILED", value))

    def test_each_bad_field_is_named(self) -> None:
        nodes = self.create("bad", config=LEASES)
        self.create("bad-keys", config=KEYS)
        self.create("bad-plain", config={})
        foreign = Locker(nodes[0], key="other").ask().ticket
        cases = [
            ("topic", {"topic": ""}), ("key", {"key": None}), ("key", {"key": ""}),
            ("key", {"key": "k" * 4097}), ("nonce", {"nonce": "n" * 15}),
            ("holder", {"holder": "h" * 256}),
            *(("ttl", {"ttl": {"seconds": seconds}}) for seconds in (-1, 0, 86_401)),
            *((name, {name: {"seconds": -1}}) for name in ("wait", "waited", "timeout")),
            ("ticket", {"ticket": "x"}), ("ticket", {"ticket": foreign}),
            ("ticket", {"nonce": "", "release": True}),
        ]
        for keys in nodes:
            for field, change in cases:
                with self.subTest(change):
                    self.assert_invalid(Locker(keys).call(**change), field)
            for reason, change, text in [
                    ("INVALID_REQUEST", {"topic": "bad-keys"}, '"key.leases":"true"'),
                    ("WRONG_CLEANUP_POLICY", {"topic": "bad-plain"}, "key.leases"),
                    ("UNKNOWN_TOPIC_OR_PARTITION", {"topic": "absent"}, "absent"),
                    ("UNKNOWN_TOPIC_OR_PARTITION", {"partition": 1}, "partition 1"),
                    ("TOPIC_REPLACED", {"topic_id": 1}, "bad"),
                    ("INCONSISTENT_CLUSTER_ID", {"cluster_id": "other"}, "cluster")]:
                with self.subTest(change):
                    outcome = Locker(keys).call(**change)
                    self.assertEqual(outcome.reason, reason)
                    self.assertIn(text, outcome.message)
        self.assertEqual(list(nodes[0].map()), ["other"])


if __name__ == "__main__":
    case_report.main()
