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
    rows = {"floor": "load", "gap": "kills", "ready": "many"}
    return [{"system": "quorum", "facts": FACTS, "row": rows.get(run["run"], run["run"])} | run
            for run in runs]


def text_of(runs):
    return report.render(report.sections(complete(runs)))


def rows_of(runs, name):
    text, = (section.text for section in report.sections(complete(runs)) if section.name == name)
    rows = [line.split("|")[1:-1] for line in text.splitlines() if line.startswith("|")]
    return [[cell.strip() for cell in row] for row in rows[2:]]


class LogTest(unittest.TestCase):
    def test_each_figure_that_a_peer_beats_is_bold(self):
        runs = [load("quorum", 2000, "writers", p99_ms=9), load("etcd", 1000, "writers", p99_ms=3),
                load("nats", 2500, "writers"), load("against", 9000, "writers", p50_ms=1)]
        self.assertEqual(rows_of(runs, "writers")[0][2:],
                         ["**2,000**", "2.0", "**9.0**", "**750**", "50"])

    def test_a_p99_needs_a_thousand_calls(self):
        runs = [load("quorum", 499, "writers"), load("etcd", 500, "writers")]
        self.assertEqual([row[4] for row in rows_of(runs, "writers")], ["-", "4.0"])

    def test_ratios_compare_equal_loads_and_skip_missing_cells(self):
        runs = [load("quorum", 3000, "writers"), load("against", 2000, "writers", p99_ms=8),
                load("etcd", 1000, "writers"), load("nats", 9, "writers", {"partitions": 16})]
        self.assertEqual([row[2:] for row in rows_of(runs, "ratios")],
                         [["3.00", "-", "-", "1.50", "0.50", "-", "2.00"],
                          ["2.00", "-", "-", "-", "-", "-", "4.00"]])

    def test_failovers_are_grouped_by_system_and_fault(self):
        runs = [{"run": "gap", "timeout_ms": 750, "frozen": frozen, "next_commit_ms": ms}
                for frozen, ms in ((False, 10), (False, 30), (True, 900))]
        runs.append(runs[2] | {"system": "etcd", "timeout_ms": 1000, "next_commit_ms": 1100})
        self.assertEqual([row[1:] for row in rows_of(runs, "kills")],
                         [["750", "20 (10-30)", "900"], ["1,000", "-", "1,100"]])

    def test_idle_memory_excludes_that_of_an_empty_node(self):
        run = {"run": "many", "partitions": 1024, "created_and_led_ms": 1,
               "cpu_share_by_node": [0.01], "rss_mib_by_node": [29], "rss_mib_by_node_empty": [20]}
        self.assertIn("1.00% of a core per node, 9.0 KiB per replica",
                      text_of([run | idle_costs(run)]))

    def test_each_cost_is_the_median_of_its_rounds(self):
        runs = [run for n in (1, 2, 9) for run in (
            {"run": "many", "partitions": 1024, "created_and_led_ms": 1000 * n,
             "percent": n, "replica_kib": n},
            {"run": "tables", "shards": 5, "tables": True, "cpu_share": n / 100},
            {"run": "overload", "outstanding": 4, "limit_mib": 9, "peak_mib": n, "calls": n,
             "seconds": 1})]
        self.assertEqual([row[1] for row in rows_of(runs, "costs")], [
            "2.00% of a core per node, 2.0 KiB per replica", "2.0 s",
            "2.00% of a core on the busiest node", "peak RSS 2 MiB, 2 commits/s"])

    def test_kafka_without_fsync_has_its_own_row_and_is_no_rival(self):
        runs = [load("quorum", 2000, "writers"), load("kafka", 1000, "writers"),
                load("kafka-no-fsync", 9000, "writers")]
        self.assertEqual([row[1:3] for row in rows_of(runs, "writers")], [
            ["Quorum, Append", "2,000"], ["Kafka", "1,000"], ["Kafka, no fsync", "9,000"]])

    def test_the_method_is_that_of_the_runs(self):
        tuning = {"fetchers": 4, "producers": 1, "linger_ms": 2, "in_flight": 5}
        runs = [load("kafka", 1, "writers", {"partitions": 16}, tuning=tuning, warmup_seconds=45.0)
                ] * 3 + [load("etcd", 1, "writers", seconds=5.01)] * 4
        for words in ("median of 3 to 4 rounds", "for 2 to 5 s", "warmed up for 45 s"):
            self.assertIn(words, text_of(runs))
        self.assertEqual([row[1:] for row in rows_of(runs, "method")],
                         [["Kafka", "4", "1", "2", "5"]])


class KeysTest(unittest.TestCase):
    def cells(self, case, runs):
        return [row[1:3] for row in rows_of([{"part": case} | run for run in runs], "comparison")]

    def test_a_p99_needs_its_samples(self):
        runs = [load(system, rate, "watch_1000", watchers=1000, cpu_ratio=1)
                for system, rate in (("quorum", 500), ("etcd", 499))]
        self.assertEqual(self.cells("watchers", runs)[0], ["4.0", "-"])

    def test_the_terminal_has_the_ratios_to_etcd_and_to_other_programs(self):
        runs = [load(system, rate, "put_1", part="calls", load={})
                for system, rate in (("quorum", 1000), ("against", 500), ("etcd", 4000))]
        self.assertEqual([row[4:] for row in rows_of(runs, "comparison")],
                         [["2.00", "0.25"], ["0.50", "4.00"]])

    def test_the_worst_round_of_holders_and_of_abandoned_keys_counts(self):
        runs = [{"run": "frozen", "lost": lost} for lost in (0, 7, 0)]
        runs += [{"run": "abandoned", "system": system, "life": life}
                 for system, life in (("quorum", 60), ("quorum", 66), ("etcd", 61), ("etcd", 0))]
        self.assertEqual(self.cells("holders", runs), [["7", "-"], ["66", "no end"]])

    def test_the_errors_of_all_faults_are_added(self):
        runs = [{"run": "counter", "uncounted": n, "failed": 0} for n in (0, 2, 0, 1, 0)]
        self.assertEqual(self.cells("counter", runs)[0], ["3"])
        self.assertIn("in 5 kills", text_of(runs))


class GoodputTest(unittest.TestCase):
    def test_a_collapse_in_one_round_and_the_commonest_failures_are_shown(self):
        runs = [{"run": "goodput", "part": "slow-disks", "call": "put", "limit": "fsyncs",
                 "sustained": 1000, "offered": 3000, "timely_per_second": rate,
                 "timely_share": rate / 1000, "failures": failures, "peak_mib": 200,
                 "client_cpu_share": 0.1}
                for rate, failures in ((900, {"THROTTLED": 2}), (0, {"DeadlineExceeded": 1}),
                                       (800, {"THROTTLED": 1}))]
        self.assertEqual(rows_of(runs, "goodput")[0][3:], [
            "fsyncs", "1,000", "3,000", "800", "0.80 (0.00-0.90)",
            "THROTTLED 75%, DeadlineExceeded 25%", "200", "0.10"])


class LibrariesTest(unittest.TestCase):
    def test_a_producer_is_compared_with_a_stub_and_its_own_older_version(self):
        def paced(system, library, ms):
            return load(system, 200, "producers", part="far-paced", library=library, p50_ms=ms)

        runs = [paced("quorum", "go", 66), paced("quorum", "java", 90), paced("quorum", "stub", 60),
                paced("against", "java", 100)]
        self.assertEqual([row[1:] for row in rows_of(runs, "producers")],
                         [["66.0", "90.0", "-"], ["1.10", "1.50", "-"]])
        self.assertEqual([row[1:] for row in rows_of(runs, "gains")], [["-", "0.90", "-"]])

    def test_a_consumer_is_compared_with_jetstream_and_with_the_tail_of_its_own_client(self):
        runs = [{"run": kind, "row": "backlog", "system": system, "records": 9, "seconds": seconds}
                for kind, system, seconds in (
                    ("go_consume", "quorum", 3), ("go_tail", "quorum", 2),
                    ("go_consume", "nats", 1), ("quorumctl_consume", "quorum", 8),
                    ("quorumctl_tail", "quorum", 4))]
        self.assertEqual([row[1:] for row in rows_of(runs, "consumers")],
                         [["**3.00**", "1.00"], ["1.50", "-"], ["8.00", "-"], ["2.00", "-"]])


class DiskTest(unittest.TestCase):
    def test_many_readers_are_compared_with_few_and_no_error_is_hidden(self):
        def readers(count, rate, errors=0, calls=1000):
            return {"run": "readers", "row": "replays readers", "readers": count, "calls": calls,
                    "mb_per_second": rate, "p50_ms": 2, "p99_ms": 4, "reader_errors": errors,
                    "first_reader_error": "hung" * bool(errors), "errors": 0, "first_error": ""}

        runs = [readers(1000, 30, 5, 999), readers(8, 60), readers(1000, 30), readers(1000, 90)]
        self.assertEqual([row[1:] for row in rows_of(runs, "replays")], [
            ["60.0", "30.0 (30.0-90.0)", "0.50"], ["2.0", "2.0 (2.0-2.0)", "1.00"],
            ["4.0", "4.0 (4.0-4.0)", "1.00"], ["1,000", "1,000 (999-1,000)", "1.00"],
            ["0", "5", ""], ["0", "0", ""]])
        self.assertIn("The first failure: hung", text_of(runs))

    def test_cold_reads_have_a_ratio_only_with_other_programs(self):
        runs = [{"row": "replays cold", "system": side} | run
                for side, n in (("quorum", 4), ("against", 1)) for run in (
                    {"run": "replay", "cold_mb_per_second": n, "warm_mb_per_second": 8},
                    {"run": "cold_start", "partitions": 9, "seconds": 1 / n, "read_mb": n})]
        self.assertEqual([row[3] for row in rows_of(runs, "replays")],
                         ["4.00", "1.00", "0.25", "4.00"])
        self.assertEqual(rows_of(runs[:2], "replays")[0][1:], ["4.0"])

    def test_a_stall_or_an_election_of_one_round_is_shown(self):
        runs = [load("quorum", 500, "disks", disk="slow", mb_per_second=9, stall_seconds=n,
                     elections=n, peak_mib=100 + n, wal_mib=30 + n) for n in (0, 2, 0)]
        self.assertEqual(rows_of(runs, "disks")[0][3:], ["4", "2.0", "2", "0", "102", "32"])

    def test_the_late_backups_are_compared_with_the_early_ones(self):
        runs = [{"run": "backup", "row": "backups", "mark": mark, "files": mark, "ms": ms, "mb": 1}
                for mark, ms in ((100, 20), (1000, 30))]
        self.assertEqual([row[3] for row in rows_of(runs, "backups")], ["10.00", "1.50", "1.00"])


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
