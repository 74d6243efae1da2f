"""Tests the tables of the run `history` for runs with known figures."""

import unittest

from report_test import rows_of


class HistoryTest(unittest.TestCase):
    def test_a_cost_of_one_round_counts_and_a_row_needs_both_topics(self):
        runs = [{"run": f"idle_{side}", "part": "history-idle", "partitions": 9, "percent": percent}
                for side, rounds in (("with", (1, 1, 4)), ("without", (1, 1, 1)))
                for percent in rounds]
        runs.append({"run": "failover_with", "part": "history-calls", "ms": 5})
        self.assertEqual([row[1:] for row in rows_of(runs, "history")], [["2.00", "1.00", "2.00"]])

    def test_each_size_of_an_undo_is_compared_with_its_own_import(self):
        runs = [{"run": "undo", "keys": keys, "seconds": 3, "import_seconds": taken, "peak_mib": 7}
                for keys, taken in ((1000, 2), (10, 1), (10, 1))]
        self.assertEqual(rows_of(runs, "undo"), [["10", "3.00", "1.00", "3.00", "7", "2"],
                                                 ["1,000", "3.00", "2.00", "1.50", "7", "1"]])
