"""Tests the checks and the report of the run `far`."""

import unittest
from pathlib import Path

import far
from far_clusters import Delays
from processes import Failure
from report_test import load, rows_of

FLOOR = {"run": "far_floor", "row": "far", "system": "floors", "rtt_ms": 60, "trip_ms": 61,
         "sync_ms": 3}


def commit(system, p50_ms, case="16", **others):
    """Has 400 calls."""
    return load(system, 200, "far", rtt_ms=60, case=case, p50_ms=p50_ms, p99_ms=192, **others)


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


class ReportTest(unittest.TestCase):
    def test_a_cell_is_the_median_of_the_rounds_over_the_measured_floor(self):
        runs = [FLOOR, commit("etcd", 64), *(commit("quorum", ms) for ms in (640, 80, 96)),
                {"run": "far_catchup", "row": "far", "rtt_ms": 60, "case": "catchup",
                 "mb_per_second": 35}]
        self.assertEqual(rows_of(runs, "far"), [
            ["16 writers on 16 partitions", "**1.50** / 3.0", "1.00", "1.50"],
            ["catch-up, MB/s", "35", "-", "-"]])

    def test_both_sides_are_compared_with_etcd_and_an_open_loop_shows_its_cpu_time(self):
        runs = [FLOOR, *3 * [commit("quorum", 66, "hot"), commit("against", 99, "hot"),
                             commit("etcd", 60, "hot") | {"p99_ms": 96}]]
        latency, cpu = rows_of(runs, "far")
        self.assertEqual(latency[4:], ["1.10 / 2.00", "1.65 / 2.00", "0.67 / 1.00"])
        self.assertEqual(cpu[1], "7,500")

    def test_a_saturating_load_shows_its_rate(self):
        runs = [FLOOR, commit("quorum", 1, "crowd"), commit("quorum", 1, "flood", mb_per_second=50)]
        self.assertEqual([row[1] for row in rows_of(runs, "far")], ["200", "50"])

    def test_a_bulk_load_that_fell_behind_is_named(self):
        runs = [FLOOR, commit("quorum", 64, "bulk", bulk_mb_per_second=9.7),
                commit("etcd", 64, "bulk", bulk_mb_per_second=4)]
        self.assertEqual(rows_of(runs, "far")[0][1:3], ["1.00", "1.00 (beside 4 MB/s)"])
