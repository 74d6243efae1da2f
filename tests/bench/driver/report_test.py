"""Tests the report for runs with known figures."""

import dataclasses
import unittest
from xml.etree import ElementTree

import chart
import report
from clusters import Load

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
    rows = {"floor": "load", "gap": "kills", "ready": "many", "start": "catalog"}
    return [{"system": "quorum", "facts": FACTS, "row": rows.get(run["run"], run["run"])} | run
            for run in runs]


def text_of(runs):
    return report.render(report.sections(complete(runs)))


def rows_of(runs, name):
    text, = (section.text for section in report.sections(complete(runs)) if section.name == name)
    rows = [line.split("|")[1:-1] for line in text.splitlines() if line.startswith("|")]
    return [[cell.strip() for cell in row] for row in rows[2:]]


class ClientsTest(unittest.TestCase):
    def rows(self, *runs):
        return rows_of([run | {"row": "clients"} for run in runs], "clients")

    def test_a_ratio_compares_the_same_writers_and_partitions(self):
        rates = [("quorum", "go-producer", 1, 1400), ("nats", "nats", 1, 1000),
                 ("quorum", "go-producer", 16, 850), ("nats", "nats", 16, 500),
                 ("quorum", "python-producer", 16, 9000)]
        rows = self.rows(*(load(system, rate, "clients_rate", {"client": client, "partitions": n})
                           for system, client, n, rate in rates))
        self.assertEqual([row[1:] for row in rows[:2]],
                         [["1.40", "≥ 1.4", "met"], ["1.70", "≥ 1.8", "MISSED"]])
        self.assertEqual(rows[-1][:3], ["16 outstanding, 16 partitions", "JetStream", "500"])

    def test_each_frozen_node_has_its_own_aim(self):
        pauses = [{"run": "clients_pause", "frozen": role, "pause_ms": 2000}
                  for role in ("follower", "leader")]
        rows = self.rows(*pauses, {"run": "clients_coordinator", "owners": 8, "lost": 1})
        self.assertEqual([row[3] for row in rows], ["MISSED", "met", "MISSED"])


class LeadTest(unittest.TestCase):
    def verdicts(self, kind, *runs):
        rows = rows_of([{"run": f"lead_{kind}", "row": "lead"} | run for run in runs], "lead")
        return [row[3] for row in rows]

    def test_one_slow_kill_misses_the_aim_and_etcd_has_none(self):
        kills = [{"shards": 1, "all_ms": ms} for ms in (300, 300, 501)]
        kills += [{"shards": 1000, "all_ms": 1500}, {"shards": 1, "all_ms": 2000, "ttl": 2}]
        self.assertEqual(self.verdicts("kill", *kills), ["MISSED", "met", ""])

    def test_a_tenth_is_rounded_up(self):
        joins = [{"shards": 95, "moved": moved} for moved in (10, 11)]
        self.assertEqual(self.verdicts("join", *joins), ["met", "MISSED"])

    def test_one_written_page_misses_the_aim_of_idle_members(self):
        run = {"shards": 1, "members": 1, "seconds": 1, "moved": 0, "cpu_share": 0.02, "tables": 1}
        self.assertEqual(self.verdicts("idle", run | {"written_bytes": 4096}), ["MISSED", "met"])


class AimsTest(unittest.TestCase):
    def test_the_best_client_meets_the_best_peer_and_plain_calls_meet_jetstream(self):
        runs = [load("quorum", 1200), load("quorum", 6000, shape={"client": "producer"}),
                load("etcd", 500), load("nats", 1000), load("kafka", 2000)]
        self.assertEqual([row[1:] for row in rows_of(runs, "aims")], [
            ["6,000", "2,000 (Kafka)", "3.00", "≥ 3", "met"],
            ["1,200", "1,000 (JetStream)", "1.20", "≥ 1.3", "MISSED"]])

    def test_a_near_miss_is_not_rounded_up_to_its_aim(self):
        row, = rows_of([load("quorum", 2999), load("etcd", 1000)], "aims")
        self.assertEqual(row[3:], ["2.9990", "≥ 3", "MISSED"])

    def test_the_floor_is_two_calls_and_one_sync(self):
        runs = [load("quorum", 1, shape={"outstanding": 1}, p50_ms=0.9),
                {"run": "floor", "call_ms": 0.1, "sync_ms": 0.3}]
        self.assertEqual(rows_of(runs, "aims")[0][2:], ["0.50 (floor)", "1.80", "≤ 1.7", "MISSED"])

    def test_tails_that_are_far_behind_miss_the_aim_at_any_rate(self):
        for behind, verdict in ((250, "met"), (251, "MISSED: over 250 ms")):
            runs = [load("quorum", 1000, "tails"),
                    load("quorum", 900, "tails", {"tails": 1000}, behind_p50_ms=1, behind_p99_ms=2,
                         behind_max_ms=behind)]
            self.assertEqual(rows_of(runs, "aims")[0][3:], ["0.90", "≥ 0.35", verdict])

    def test_the_other_programs_give_a_ratio_for_each_run(self):
        def side(system, scale):
            runs = [load(system, 1000 * scale, "spread", {"partitions": 1000}),
                    {"run": "catchup", "mib": 9, "mib_per_second": 70 * scale},
                    {"run": "ready", "partitions": 1024, "seconds": scale},
                    {"run": "gap", "next_commit_ms": 20 / scale},
                    {"run": "many", "partitions": 1024, "created_and_led_ms": 1,
                     "cpu_share_by_node": [0.01], "rss_mib_by_node": [20 + 9 * scale],
                     "rss_mib_by_node_empty": [20]}]
            return [run | {"system": system} for run in runs]

        rows = rows_of(side("quorum", 2) + side("against", 1), "aims")
        self.assertEqual([(row[3], row[5]) for row in rows], [
            ("2.00", "MISSED"), ("2.00", "met"), ("2.00", "MISSED"), ("0.50", "met"),
            ("1.00", "met"), ("2.00", "MISSED")])
        self.assertEqual(rows[-1][1:3], ["18.0", "9.0 (0123abc)"])
        self.assertNotIn("## Aims", text_of(side("quorum", 2)))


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

    def test_each_loss_names_the_best_peer_at_that_figure(self):
        runs = [load("quorum", 2000, p99_ms=9), load("etcd", 1000, p99_ms=3), load("nats", 2500)]
        self.assertEqual(rows_of(runs, "losses"), [[
            "16 outstanding", "Append", "records/s 2,000 (JetStream 2,500); "
            "p99 ms 9.00 (etcd 3.00); CPU µs a call 750.0 (JetStream 600.0)"]])

    def test_no_loss_is_said_only_where_something_was_compared(self):
        self.assertNotIn("No peer", text_of([load("quorum", 1000)]))
        self.assertIn("No peer", text_of([load("quorum", 3000), load("etcd", 1500)]))

    def test_doubts_stand_below_the_table(self):
        self.assertNotIn("NOT QUIET", text_of([load("etcd", 1)]))
        self.assertIn("30%", text_of([load("etcd", 1, stolen_cpu_share=0.3)]))
        text = " ".join(text_of([
            load("etcd", 1, foreign_cpu_share=0.8, errors=2, first_error="full",
                 facts=FACTS | {"missing": ["kafka"]})]).split())
        for doubt in ("NOT QUIET: in 1 of 1", "80%", "2 calls failed", "left out: Kafka"):
            self.assertIn(doubt, text)

    def test_a_system_that_answers_before_a_delayed_sync_is_named(self):
        runs = [{"run": "syncs", "system": system, "delay_ms": 100, "plain_ms": 1, "delayed_ms": ms}
                for system, ms in (("quorum", [101, 102, 103]), ("etcd", [101, 2, 103]))]
        self.assertEqual([row[-1] for row in rows_of(runs, "syncs")], ["yes", "NO"])
        self.assertIn("unclear", text_of([runs[0] | {"plain_ms": 90}]))

    def test_bars_are_as_long_as_their_rates(self):
        picture = ElementTree.fromstring(
            chart.draw(complete([load("quorum", 4000), load("etcd", 1000)])))
        ours, theirs = (float(bar.get("width")) for bar in picture.findall("{*}rect"))
        self.assertEqual(ours, 4 * theirs)
        self.assertIn("4,000", picture.itertext())
        self.assertEqual(chart.draw([]), "")


class SaveTest(unittest.TestCase):
    def test_only_the_measured_sections_change(self):
        def save(page, **texts):
            return report.save(page, [report.Section(n, n.title(), t) for n, t in texts.items()])

        first = save(f"# Page\n\n{report.METHOD}\n\nSo.\n", load="Monday", voters="gap \\1")
        self.assertLess(first.index("gap"), first.index(report.METHOD))
        self.assertTrue(save(first, aims="met").startswith("# Page\n\n## Aims\n"))
        edited = first.replace("## Load\n", "## Our load\n\nA remark.\n")
        self.assertEqual(save(edited, load="Tuesday"), edited.replace("Monday", "Tuesday"))
        self.assertIn("gap", save(edited.replace(report.END, "", 1), load="Tuesday"))


class ScenariosTest(unittest.TestCase):
    def test_kills_are_told_by_percentiles(self):
        runs = [{"run": "gap", "next_commit_ms": 20 + i} for i in range(30)]
        self.assertIn("p50 34 ms, p99 49 ms (20-49, 30 kills)", text_of(runs))

    def test_a_large_directory_and_a_wrong_table_miss_their_aims(self):
        run = dict(run="compact", round=1, keys=100, updates=5, seconds=1, return_seconds=1)
        run.update(write_amplification=2, paused_resets=1, peak_mib_by_node=[300, 1025])
        text = text_of([dict(run, same_table={"one": True, "other": False})])
        self.assertIn("MISSED: largest directory: 1,025 MiB", text)
        self.assertIn("met: one ends", text)
        self.assertIn("MISSED: other ends", text)

    def test_installations_have_a_row_for_each_phase(self):
        run = dict(run="install", round=1, rate=300, partitions=9, left_after_start_up=8)
        for phase, p99 in dict(before=10, start_up=90, installing=16, after=20).items():
            run[phase] = dict(seconds=1, calls=300, errors=0, p50_ms=1, p99_ms=p99)
        text = text_of([run])
        self.assertIn("| installing | 1.0     | 300   | 0      | 1.00   | 16.00  |", text)

    def test_relayed_tails_must_stay_and_must_not_slow_appends(self):
        def relayed(ended, p99):
            run = {"run": "relayed", "round": 1, "tails": 8000, "ended": ended}
            return text_of([run | {"without": {"p99_ms": 4}, "with": {"p99_ms": p99}}])

        self.assertNotIn("MISSED", relayed(0, 6))
        self.assertIn("MISSED: tails that ended", relayed(1, 6))
        self.assertIn("MISSED: p99", relayed(0, 6.1))

    def test_starts_are_compared_in_pairs(self):
        times = [(10, 100), (99, 105), (99, 420), (10, 400), (10, 200), (99, 900)]
        runs = [dict(run="start", round=1, nodes=3, topics=n, ready_ms=ms) for n, ms in times]
        text = text_of(runs)
        self.assertIn("met: start of all nodes, median of the pairs: 105.0 %", text)

    def test_the_longest_gap_of_any_voter_change_counts(self):
        def voters(gap):
            step = {"from": 1, "to": 3, "seconds": 1, "appends": 9, "errors": 0, "gap_ms": gap}
            return dict(run="voters", round=1, writers=4, steps=[step])

        self.assertIn("* met: longest gap", text_of([voters(20), voters(300)]))
        text = text_of([voters(20), voters(301), voters(20)])
        self.assertIn("* MISSED: longest gap of all steps and rounds: 301.0 ms", text)
