"""Tests what --save writes, and what it refuses."""

import functools
import unittest

import pages
from page_rows import TABLES
from processes import Failure
from report_test import FACTS
from tables import RATE

VERSIONS = {"quorum": "1.0 (commit 4567def)", "etcd": "3.7", "nats": "2.1", "kafka": "4.4"}
FIGURES = {"quorum": 20, "etcd": 10, "nats": 30, "kafka": 15, "kafka-no-fsync": 90}
PAGE = "\nProse.\n".join(f"<!-- measured: {name} -->\nstale\n{pages.END}"
                         for name in ("setup", "warmup", "summary", *TABLES))


@functools.cache
def measured():
    """Three rounds for each cell. All figures of a system have the same median."""
    rows = [row for table in TABLES.values() for row in table]
    common = dict.fromkeys(("calls", "records", "partitions", "clients", "sustained", "deadline",
                            "tuning", "warmup_seconds", "compiler_cpu_share"), 1000)
    common |= {"run": "", "facts": FACTS | {"versions": VERSIONS}}
    cells = [(row.ours if system == "quorum" else row.theirs or row.ours) | {"system": system}
             for row in rows for system in ("quorum", *row.peers)]
    return [common | cell | {row.figure: FIGURES[cell["system"]] + more for row in rows}
            for cell in {str(cell): cell for cell in cells}.values() for more in (-1, 0, 50)]


@functools.cache
def filled():
    return pages.fill([PAGE], measured())[0]


def cells(label, page=""):
    page = page or filled()
    line = next(line for line in page.splitlines() if line.startswith(f"| {label}"))
    return [cell.strip() for cell in line.split("|")[2:-1]]


class SaveTest(unittest.TestCase):
    def test_all_tables_are_replaced_and_the_prose_stays(self):
        page = filled()
        self.assertNotIn("stale", page)
        self.assertEqual(page.count("Prose."), PAGE.count("Prose."))
        self.assertEqual(page.count("Quorum 1.0, etcd 3.7"), 1)
        self.assertEqual(pages.fill([page], measured()), [page])

    def test_only_a_loss_to_a_peer_that_fsyncs_is_bold(self):
        self.assertEqual(cells("one writer"), ["**20**", "10", "30", "15", "90"])
        self.assertEqual(cells("1,000 partitions"), ["20", "-", "-", "15", "90"])
        self.assertEqual(cells("renewals/s"), ["20", "10"])
        self.assertEqual(cells("CPU µs of a renewal"), ["**20**", "10"])

    def test_more_timely_answers_are_no_loss(self):
        page, = pages.fill_only([PAGE], measured(), ["goodput"])
        self.assertEqual(cells("… share that is answered", page),
                         ["20.00", "20.00", "10.00", "10.00"])
        self.assertEqual(cells("… a node's peak MiB", page), ["**20**", "**20**", "10", "10"])

    def test_a_client_of_a_peer_has_only_its_own_verbs(self):
        self.assertEqual(cells("franz-go"), ["15; 15", "-", "15; 15", "15; 15", *"----"])

    def test_the_summary_names_the_best_rival(self):
        self.assertEqual(cells("records/s, 1,000 callers"), ["**20**", "30", "JetStream"])
        self.assertEqual(cells("Producer records/s, 1,000 partitions"), ["20", "15", "Kafka"])
        self.assertEqual(cells("failover if the process"), ["**20**", "10", "etcd"])

    def test_a_repeated_run_leaves_the_command_as_it_is(self):
        first, *others = measured()
        command = "./dev bench --runs=writers --systems=quorum"
        first = first | {"facts": first["facts"] | {"command": command}}
        self.assertEqual(pages.fill([PAGE], [first, *others]), [filled()])


class SaveOnlyTest(unittest.TestCase):
    def setUp(self):
        self.runs = [run for run in measured() if "_kv_" in run["run"] and "part" not in run
                     or run["run"] == "beside_crowd"]

    def test_one_table_needs_only_its_runs_and_names_their_build(self):
        page, = pages.fill_only([PAGE], self.runs, ["keys"])
        self.assertEqual(page.count("stale"), PAGE.count("stale") - 1)
        self.assertIn("with Quorum 1.0 and etcd 3.7, on", page)

    def test_a_follower_stands_beside_its_leader_on_either_page(self):
        runs = [run | {RATE: run[RATE] + 100 * ("follower" in run["run"])}
                for run in measured()]
        other, readme = pages.fill_only(["stale", PAGE], runs, ["followers", "headline"])
        self.assertEqual((other, cells("Gets/s, bare", readme)),
                         ("stale", ["20", "120", "10", "110"]))
        self.assertEqual(cells("Appends/s", readme), ["20", "120", "-", "-"])

    def test_missing_rounds_a_lost_marker_and_two_builds_are_refused(self):
        first, *others = self.runs
        older = first | {"facts": first["facts"] | {"versions": {"quorum": "1.0 (commit 0123abc)"}}}
        for page, runs, text in ((PAGE, others, "2 of 3 rounds"), ("", self.runs, "markers of"),
                                 (PAGE, [older, *others], "different builds")):
            with self.assertRaisesRegex(Failure, text):
                pages.fill_only([page], runs, ["keys"])


class RefusalTest(unittest.TestCase):
    def test_each_figure_needs_its_rounds_and_its_peers(self):
        with self.assertRaisesRegex(Failure, "Quorum has 2 of 3 rounds"):
            pages.fill([PAGE], measured()[1:])
        with self.assertRaisesRegex(Failure, "kills: Kafka has 0 of 3 rounds"):
            pages.fill([PAGE], [run for run in measured() if run["system"] != "kafka"])

    def test_all_figures_need_one_build_machine_and_command(self):
        first, *others = measured()
        for change in ({"machine": "another"}, {"versions": {"quorum": "1.0 (commit 0123abc)"}},
                       {"command": "./dev bench --seconds=1"}):
            with self.assertRaisesRegex(Failure, "different builds, machines or flags"):
                pages.fill([PAGE], [first | {"facts": first["facts"] | change}, *others])

    def test_a_lost_or_unknown_marker_is_named(self):
        for page, name in ((PAGE.replace(pages.END, "", 1), "setup"),
                           (f"{PAGE}<!-- measured: old -->{pages.END}", "old")):
            with self.assertRaisesRegex(Failure, f"markers of {name} are"):
                pages.fill([page], measured())
