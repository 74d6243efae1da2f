"""Tests the tables of ratios, and the generated events."""

import unittest
import zlib

import report_ratios
import values
from cases import ALL_CASES
from report_test import FACTS
from tables import RATE


def cells(*rates, facts=FACTS):
    """Each rate is a pair for one round: that of this tree, and that of --against."""
    runs = [{"part": "puts", "run": "write", "system": system, "round": number, RATE: rate,
             "peak_mib": 1, "facts": FACTS if system == "quorum" else facts}
            for number, pair in enumerate(rates)
            for system, rate in zip(("quorum", "against"), pair, strict=True)]
    return [cell.strip() for cell in report_ratios.lines(report_ratios.STREAMS, runs)[2].split("|")]


class RatioTest(unittest.TestCase):
    def test_a_ratio_compares_the_turns_of_each_round(self):
        self.assertEqual(cells((20, 10), (30, 100), (400, 100))[-2], "2.00 (0.30-4.00)")

    def test_two_starts_give_no_ratio(self):
        self.assertEqual(cells((20, 10), facts=dict(FACTS))[2:-1], ["20", "-", "-", "-"])

    def test_each_row_belongs_to_a_case(self):
        for ratio in (*report_ratios.STREAMS, *report_ratios.GROUPS, *report_ratios.TENANTS,
                      *report_ratios.RENEWALS):
            self.assertIn(ratio.part, ALL_CASES)


class ValuesTest(unittest.TestCase):
    def test_events_differ_and_compress_like_real_ones(self):
        events = list(values.events(100))
        plain = "".join(events).encode()
        self.assertEqual(len(set(events)), 100)
        self.assertAlmostEqual(len(plain) / 100, 550, delta=25)
        self.assertAlmostEqual(len(zlib.compress(plain)) / len(plain), 0.2, delta=0.05)
