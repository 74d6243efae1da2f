"""Tests the report for runs with known figures."""

import dataclasses
import unittest
from xml.etree import ElementTree

import chart
import report
from clusters import Load
from runs import idle_costs

FACTS = {"command": "./dev bench", "date": "2000-01-01", "machine": "a machine", "missing": [],
         "against": "0123abc", "versions": {"quorum": "1.0", "etcd": "3.7"}}


def load(system, rate, kind="load", shape=None, **others):
    """Takes two seconds, in which the servers use 1.5 cores."""
    shape = Load(**{"client": "append" if system in ("quorum", "against") else "own",
                    "outstanding": 16} | (shape or {}))
    return {"run": kind, "system": system, "load": dataclasses.asdict(shape), "seconds": 2,
            "calls": 2 * rate / shape.records, "records": 2 * rate, "p50_ms": 2, "p99_ms": 4,
            "cpu_share_by_node": [0.5] * 3, "client_cpu_share": 0.25, "foreign_cpu_share": 0,
            "switches_per_second": 8000, "written_bytes_per_second": 0, "rss_mib": 50,
            "errors": 0, "compiler_cpu_share": 0} | others


def complete(runs):
    rows = {"floor": "load"}
    return [{"system": "quorum", "facts": FACTS, "row": rows.get(run["run"], run["run"])} | run
            for run in runs]


def text_of(runs):
    return report.render(report.sections(complete(runs)))


def rows_of(runs, name):
    text, = (section.text for section in report.sections(complete(runs)) if section.name == name)
    rows = [line.split("|")[1:-1] for line in text.splitlines() if line.startswith("|")]
    return [[cell.strip() for cell in row] for row in rows[2:]]


class ComparisonTest(unittest.TestCase):
    def test_a_row_has_medians_with_ranges_and_the_ratios_to_each_other_system(self):
        runs = [load(system, rate, "put_kv_leader_1") for system, rate in (
            ("quorum", 900), ("quorum", 1000), ("quorum", 5000), ("against", 500), ("etcd", 4000))]
        self.assertEqual(rows_of(runs, "keys"), [
            ["Puts/s, 1 caller", "1,000 (900-5,000)", "500", "4,000", "2.00", "0.25", "1500; 250"]])

    def test_a_peer_alone_has_its_row_and_a_base_of_zero_gives_no_ratio(self):
        runs = [{"run": "gap", "system": system, "frozen": frozen, "next_commit_ms": ms}
                for system, frozen, ms in (("etcd", True, 9), ("quorum", False, 2),
                                           ("etcd", False, 0))]
        self.assertEqual([row[1:4] for row in rows_of(runs, "kills")],
                         [["2", "0", "-"], ["-", "9", "-"]])

    def test_a_follower_is_told_from_its_leader(self):
        self.assertEqual(rows_of([load("quorum", 7, "busy_get_follower")], "followers")[0][:2],
                         ["Gets/s, follower", "7"])

    def test_idle_memory_excludes_that_of_an_empty_node(self):
        run = {"partitions": 1024, "cpu_share_by_node": [0.01], "rss_mib_by_node": [29],
               "rss_mib_by_node_empty": [20]}
        self.assertEqual(idle_costs(run), {"percent": 1, "replica_kib": 9})


class LoadsTest(unittest.TestCase):
    def test_a_rate_is_the_median_with_its_range(self):
        runs = [load("quorum", rate) for rate in (900, 5000, 1000)]
        self.assertEqual(rows_of(runs, "load")[0][2], "1,000 (900-5,000)")

    def test_costs_are_for_a_call_and_a_pair_has_their_ratios(self):
        runs = [load(side, rate, "pair", {"records": 100})
                for side, rate in (("quorum", 100_000), ("against", 50_000))]
        ours, _, ratios = rows_of(runs, "pair")
        self.assertEqual(ours[5:8], ["1,500.0", "8.00", "250.0"])
        self.assertEqual(ratios[2:7], ["2.00", "1.00", "1.00", "0.50", "0.50"])

    def test_doubts_stand_below_the_table(self):
        self.assertNotIn("other processes", text_of([load("etcd", 1)]))
        self.assertIn("30%", text_of([load("etcd", 1, stolen_cpu_share=0.3)]))
        text = " ".join(text_of([
            load("etcd", 1, foreign_cpu_share=0.8, errors=2, first_error="full",
                 facts=FACTS | {"missing": ["kafka"]})]).split())
        for doubt in ("In 1 of 1", "80%", "2 calls failed", "left out: Kafka"):
            self.assertIn(doubt, text)

    def test_a_system_that_answers_before_a_delayed_sync_is_named(self):
        runs = [{"run": "syncs", "system": system, "delay_ms": 100, "plain_ms": 1, "delayed_ms": ms}
                for system, ms in (("quorum", [101, 102, 103]), ("etcd", [101, 2, 103]))]
        self.assertEqual([row[-1] for row in rows_of(runs, "syncs")], ["yes", "NO"])
        self.assertIn("unclear", text_of([runs[0] | {"plain_ms": 90}]))

    def test_bars_are_as_long_as_their_rates(self):
        picture = ElementTree.fromstring(
            chart.draw(complete([load("quorum", 4000, "writers"), load("etcd", 1000, "writers")])))
        ours, theirs = (float(bar.get("width")) for bar in picture.findall("{*}rect"))
        self.assertEqual(ours, 4 * theirs)
        self.assertIn("4,000", picture.itertext())
        self.assertEqual(chart.draw([]), "")
