"""Tests TurnService on real nodes. Its times are tested on simulated nodes, in turns_test.cc.

usage: lock_queue_test.py QUORUMD QUORUMCTL
"""

import time
from concurrent.futures import ThreadPoolExecutor

import case_report
from gate_support import call, must
from key_case import LEASES, KeyCase

ACQUIRE = {"if_absent": True, "ttl": {"seconds": 3600}}


class LockQueueTest(KeyCase):
    def test_stubs_at_all_nodes_take_turns_and_never_hold_together(self):
        holders = []

        def work(keys):
            for _ in range(10):
                began, turn = time.monotonic(), "TURN_YIELD"
                while (outcome := keys.call("Put", key="lock", value="v", turn=turn,
                                            **ACQUIRE)).reason != "OK":
                    self.assert_refused(outcome, "CONDITION_FAILED")
                    while not must(keys.channel, "AwaitTurn", topic=keys.topic, key="lock", waited={
                            "seconds": int(time.monotonic() - began)}).called:
                        pass
                    turn = "TURN_TAKE"
                holders.append(outcome.response.entry.offset)
                keys.must("Delete", key="lock", if_version=outcome.response.entry.version)

        with ThreadPoolExecutor(6) as pool:
            list(pool.map(work, self.create("shared", config=LEASES) * 2))
        self.assertEqual(holders, sorted(set(holders)))
        self.assertEqual(len(holders), 60)

    def test_the_leader_counts_a_forwarded_waiter_and_calls_it_after_the_release(self):
        home, _, away = self.create("counted", config=LEASES)
        home.put("lock", "v", turn="TURN_YIELD", **ACQUIRE)

        def wait():
            while not must(away.channel, "AwaitTurn", topic="counted", key="lock").called:
                pass
            return home.get("lock")

        with ThreadPoolExecutor(1) as pool:
            waiter = pool.submit(wait)
            self.await_metric(home.node, "quorum_lock_waiters", 1)
            home.must("Delete", key="lock")
            self.assertIsNone(waiter.result())
        self.assertEqual(self.total("quorum_lock_waiters"), 0)
        self.assert_invalid(call(away.channel, "AwaitTurn", topic="counted"), "key")


if __name__ == "__main__":
    case_report.main()
