"""Tests the checks of the run `far`."""

import unittest
from pathlib import Path

import far
from far_clusters import Delays
from processes import Failure


class CheckTest(unittest.TestCase):
    def check(self, **others):
        run = {"calls": 9, "errors": 0, "first_error": "refused", "min_ms": 62} | others
        return far.checked(run, Delays(60, 2, Path()))

    def test_a_commit_below_the_floor_fails_the_run(self):
        self.assertEqual(self.check()["calls"], 9)
        with self.assertRaisesRegex(Failure, "took only 61.90 ms"):
            self.check(min_ms=61.9)

    def test_a_failed_call_fails_the_run(self):
        with self.assertRaisesRegex(Failure, "1 failed: refused"):
            self.check(errors=1)
