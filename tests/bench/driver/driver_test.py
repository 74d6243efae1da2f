"""Tests the flags, the file of results, and the talk with a client."""

import argparse
import contextlib
import io
import os
import tempfile
import unittest
import zlib
from pathlib import Path

import options
import results
import values
import writers
from clusters import Cluster, Kafka, KafkaTuning, Load, Peer, Place
from processes import Failure, cpu_seconds
from session import Session


class FolderTest(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.errors = self.enterContext(contextlib.redirect_stderr(io.StringIO()))


class OptionsTest(FolderTest):
    def test_a_load_replaces_the_runs(self):
        parsed = options.parse(["--load=client=producer,outstanding=16,tails=3"])
        self.assertEqual((parsed.runs, parsed.load), (["pair"], [Load("producer", 16, tails=3)]))

    def test_a_load_with_a_rate_does_not_wait_for_each_call(self):
        self.assertEqual(options.parse(["--load=rate=5"]).load, [Load(outstanding=1000, rate=5)])

    def test_a_given_flag_wins_over_quick(self):
        parsed = options.parse(["--kills=4", "--quick"])
        self.assertEqual((parsed.kills, parsed.seconds), (4, 1))

    def test_cases_narrow_only_their_own_runs(self):
        cases = set(options.parse(["--cases=hot,calls"]).cases)
        self.assertEqual(cases & {"hot", "open", "calls", "watchers", "turns"},
                         {"hot", "calls", "turns"})

    def test_a_run_that_is_repeated_for_the_page_has_the_same_cases_and_times(self):
        whole, again = map(options.parse, (["--save"], ["--save", "--runs=keys"]))
        self.assertEqual(vars(whole) | {"runs": ["keys"]}, vars(again))

    def test_save_takes_three_rounds_and_no_fewer(self):
        self.assertEqual((options.parse([]).rounds, options.parse(["--save"]).rounds), (1, 3))
        for flag in ("--rounds=2", "--kills=2", "--quick"):
            with self.subTest(flag), self.assertRaises(SystemExit):
                options.parse(["--save", flag])

    def test_bad_values_are_refused_with_the_name_of_their_flag(self):
        for flag in ("--rounds=0", "--seconds=nan", "--runs=load,", "--shapes=1x129", "--report",
                     "--load=client=kafka", "--load=outstanding=0", "--systems=",
                     "--writers-on=2", "--cases=get"):
            with self.subTest(flag), self.assertRaises(SystemExit):
                options.parse([flag])
            self.assertIn(flag.split("=")[0], self.errors.getvalue().splitlines()[-1])


class ResultsTest(FolderTest):
    def test_a_later_start_replaces_whole_rows_and_no_others(self):
        path = self.folder / "results"
        for date, runs in (("Monday", [("a", 1), ("a", 2), ("b", 3)]), ("Friday", [("a", 4)] * 2)):
            results.append(path, {"run": "facts", "date": date})
            for row, value in runs:
                results.append(path, {"run": "load", "row": row, "value": value})
        self.assertEqual([(run["value"], run["facts"]["date"]) for run in results.read(path)],
                         [(3, "Monday"), (4, "Friday"), (4, "Friday")])

    def test_another_file_is_refused(self):
        for text in ("# Page", "[]", '{"run": "load", "row": "a"}'):
            (self.folder / "other").write_text(text)
            with self.assertRaisesRegex(Failure, "other:1 is not a result"):
                results.read(self.folder / "other")


class TuningTest(FolderTest):
    def test_kafka_keeps_only_the_changes_that_raise_its_rate(self):
        class Model(Kafka):
            def load(self, load, warmup, seconds):
                tuning = self.tuning
                records = 100 - abs(tuning.fetchers - 4) - tuning.producers + tuning.linger_ms
                return {"records_per_second": records}

        session = Session(options.parse([]), Place(self.folder, 0), [], {})
        kafka = Model("kafka", Path(), session.place)
        self.assertEqual(writers.tune(session, kafka, Load()), KafkaTuning(linger_ms=2))
        self.assertEqual(writers.tune(session, kafka, Load(partitions=16)),
                         KafkaTuning(fetchers=4, producers=1, linger_ms=2))


class ValuesTest(unittest.TestCase):
    def test_events_differ_and_compress_like_real_ones(self):
        events = list(values.events(100))
        plain = "".join(events).encode()
        self.assertEqual(len(set(events)), 100)
        self.assertAlmostEqual(len(plain) / 100, 550, delta=25)
        self.assertAlmostEqual(len(zlib.compress(plain)) / len(plain), 0.2, delta=0.05)


class Sleepers(Cluster):
    def set_up(self):
        self.start(1)

    def command(self, node):
        return ["sleep", "1000"]


class ClusterTest(FolderTest):
    def test_a_result_has_the_costs_of_the_nodes_and_the_end_leaves_nothing(self):
        with Sleepers("test", Place(self.folder, 0)) as cluster:
            script = """printf '%s\n' begin end '{"calls": 7}'"""
            run = cluster.follow(cluster.spawn("client", ["sh", "-c", script], True))
        self.assertEqual((run["calls"], len(run["cpu_share_by_node"])), (7, 1))
        self.assertEqual([node.popen.poll() for node in cluster.nodes.values()], [-9])
        self.assertEqual(list(self.folder.iterdir()), [])

    def test_a_failover_hits_the_node_that_the_client_names_and_lasts_until_its_commit(self):
        class Model(Sleepers, Peer):
            def client_command(self):
                return ["sh", "-c", "echo 1; read line; sleep 0.05; echo committed"]

        for frozen, status in ((False, -9), (True, None)):
            with Model("test", Path(), Place(self.folder, 0)) as peer:
                self.assertGreaterEqual(peer.failover(frozen)["next_commit_ms"], 50)
                self.assertEqual(peer.nodes[1].popen.poll(), status)

    def test_a_failed_client_is_quoted_and_the_benchmark_goes_on(self):
        session = Session(argparse.Namespace(), Place(self.folder, 0), [], {})
        with session.attempt("run"), Sleepers("test", session.place) as cluster:
            cluster.follow(cluster.spawn("client", ["sh", "-c", "echo no leader >&2"], True))
        self.assertEqual(session.failures, ["run: client has ended without a result: no leader"])

    def test_every_other_round_has_the_opposite_order(self):
        session = Session(argparse.Namespace(rounds=3), Place(self.folder, 0), [], {})
        self.assertEqual([f"{name}{session.round}" for name in session.turns("ab")],
                         ["a1", "b1", "b2", "a2", "a3", "b3"])

    def test_cpu_time_is_that_of_the_named_process(self):
        before = sum(os.times()[:2])
        self.assertGreaterEqual(cpu_seconds(os.getpid()), before)
        self.assertLess(cpu_seconds(os.getpid()), sum(os.times()[:2]) + 1)
