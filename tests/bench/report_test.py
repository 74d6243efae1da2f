"""Tests the report of report.py for runs with known figures."""

import unittest

import report


def load(system, records_per_second, round_number=1, **others):
    run = {
        "run": "load",
        "system": system,
        "round": round_number,
        "outstanding": 16,
        "records_per_batch": 1,
        "partitions": 1,
        "append_batch": False,
        "records_per_second": records_per_second,
        "p50_ms": 2.0,
        "p99_ms": 4.0,
        "syncs_per_second": None,
        "calls": 1000,
        "records": 1000,
        "servers_cpu_per_1000": 0.1,
        "client_cpu_per_1000": 0.05,
        "written_bytes_per_record": 1000,
        "rss_mib": 50,
        "foreign_cpu_share": 0.0,
        "errors": 0,
    }
    run.update(others)
    return report.with_calls(run)


def idle(shares, sizes):
    return {
        "run": "idle",
        "system": "quorum",
        "round": 1,
        "partitions": 1000,
        "seconds": 20.0,
        "created_and_led_ms": 1500,
        "cpu_share_by_node": shares,
        "rss_mib_by_node": sizes,
        "rss_mib_by_node_empty": [20, 20, 20],
        "syncs_per_second": 0.0,
    }


def failover(all_led_ms):
    return {
        "run": "failover",
        "system": "quorum",
        "round": 1,
        "partitions": 1000,
        "victim": 1,
        "led_by_victim": 334,
        "all_led_ms": all_led_ms,
        "append_to_all_ms": 20,
    }


def gap(system, next_commit_ms, **others):
    run = {"run": "gap", "system": system, "round": 1, "partitions": 1, "victim": 2}
    return dict(run, next_commit_ms=next_commit_ms, **others)


class ReportTest(unittest.TestCase):
    def test_kills_are_told_by_percentiles_beside_etcd(self):
        ours = [gap("quorum", 20 + i) for i in range(30)]
        theirs = [gap("etcd", 1000 + i) for i in range(30)]
        many = [gap("quorum", 50, partitions=1000, all_led_ms=400)]
        text = report.render(ours + theirs + many, [])
        self.assertIn("Quorum: p50 34 ms, p99 49 ms (20-49, 30 kills).", text)
        self.assertIn("etcd: p50 1,014 ms, p99 1,029 ms (1,000-1,029, 30 kills).", text)
        self.assertIn("Quorum, one of 1,000 partitions: p50 50 ms", text)
        self.assertIn("all of 1,000 partitions are led again (asked every 20 ms): p50 400 ms", text)
        self.assertIn("* met: kill -9 to the next commit, p99: 49.0 ms; aim: at most 300 ms.", text)
        loads = [load("quorum", 1), load("etcd", 1)]
        slow = report.render(loads + [gap("quorum", 2000), gap("etcd", 1000)], [])
        self.assertIn("* MISSED: kill -9 to the next commit, p50", slow)
        self.assertIn("* kill -9 to the next commit: 2,000 ms, etcd 1,000 ms.", slow)

    def test_kills_of_a_busy_leader_have_an_aim_of_their_own(self):
        busy = [gap("quorum", 2200 if i < 2 else 90, run="busy_gap") for i in range(100)]
        text = report.render(busy + [gap("quorum", 30)], [])
        self.assertIn("10 ms longer: p50 90 ms, p99 2,200 ms (90-2,200, 100 kills).", text)
        self.assertIn("* MISSED: kill -9 of a busy leader to the next commit, p99", text)
        self.assertIn("* met: kill -9 to the next commit, p99", text)

    def test_idempotent_appends_stand_beside_plain_ones(self):
        runs = [load("quorum", 2000), load("quorum", 1900, idempotent=True)]
        rows = report.render(runs, []).split("\n")
        idempotent = [row for row in rows if "16 outstanding, idempotent" in row]
        self.assertEqual(len(idempotent), 1)
        self.assertIn("1,900", idempotent[0])
        ratios = [row for row in rows if "idempotent / plain" in row]
        self.assertEqual(len(ratios), 1)
        self.assertIn("0.95x", ratios[0])

    def test_a_figure_is_the_median_with_its_range(self):
        runs = [load("quorum", 900), load("quorum", 5000, 2), load("quorum", 1000, 3)]
        self.assertIn("1,000 (900-5,000)", report.render(runs, []))

    def test_systems_are_compared_by_ratio(self):
        text = report.render([load("quorum", 3000), load("etcd", 1500, p50_ms=8.0)], [])
        rows = [line for line in text.split("\n") if "Quorum / etcd" in line]
        self.assertEqual(len(rows), 1)
        cells = [cell.strip() for cell in rows[0].split("|")]
        self.assertEqual(cells[3:5], ["2.00x", "0.25x"])

    def test_losses_are_named_with_both_figures(self):
        text = report.render([load("quorum", 1000, p99_ms=9.0), load("etcd", 1500)], [])
        self.assertIn("records/s 1,000, etcd 1,500.", text)
        self.assertIn("p99 ms 9.00, etcd 4.00.", text)
        self.assertNotIn("p50 ms 2.00, etcd", text)

    def test_cpu_is_told_for_calls_and_for_records(self):
        run = load("quorum", 1000, records_per_batch=100, calls=50, records=5000)
        rows = [line for line in report.render([run], []).split("\n") if line.startswith("| ")]
        header, figures = ([cell.strip() for cell in row.split("|")] for row in (rows[0], rows[2]))
        self.assertEqual(figures[header.index("CPU s per 1,000 operations, servers")], "10.0000")
        self.assertEqual(figures[header.index("per 1,000 records")], "0.1000")

    def test_the_aim_is_to_be_ahead_of_etcd_at_every_point(self):
        alone = report.render([load("quorum", 1000)], [])
        self.assertNotIn("ahead of etcd", alone)
        better = {"p50_ms": 1.0, "p99_ms": 3.0, "servers_cpu_per_1000": 0.05}
        ahead = report.render([load("quorum", 3000, **better), load("etcd", 1500)], [])
        self.assertIn("* met: ahead of etcd at 4 of 4 points; aim: at every point.", ahead)
        # An equal figure does not count as ahead.
        better["p99_ms"] = 4.0
        equal = report.render([load("quorum", 1000, **better), load("etcd", 1500)], [])
        self.assertIn("* MISSED: ahead of etcd at 2 of 4 points; aim: at every point.", equal)

    def test_no_loss_is_said_only_where_something_was_compared(self):
        alone = report.render([load("quorum", 1000)], [])
        self.assertNotIn("Nowhere in this table", alone)
        ahead = report.render([load("quorum", 3000), load("etcd", 1500)], [])
        self.assertIn("Nowhere in this table", ahead)

    def test_a_shape_of_quorum_alone_is_not_compared(self):
        runs = [load("quorum", 1, partitions=12), load("etcd", 1500)]
        self.assertNotIn("Quorum / etcd", report.render(runs, []))

    def test_aims_are_met_or_missed(self):
        reached = [
            load("quorum", 150_000, records_per_batch=100),
            idle([0.01, 0.02, 0.05], [60, 70, 80]),
            failover(900),
        ]
        text = report.render(reached, [])
        self.assertEqual(text.count("* met:"), 4)
        self.assertNotIn("MISSED", text)
        missed = [
            load("quorum", 99_000, records_per_batch=100),
            idle([0.01, 0.02, 0.06], [60, 70, 101]),
            failover(900),
            failover(1100),
        ]
        text = report.render(missed, [])
        self.assertEqual(text.count("* MISSED:"), 4)

    def test_many_partitions_have_aims_of_their_own(self):
        def many(share, seconds, lost):
            run = idle([0.001, share, 0.001], [300, 300, 300])
            run.update(partitions=10_000, created_and_led_ms=seconds * 1000, leaderships_lost=lost)
            return run

        text = report.render([many(0.009, 14, 0), many(0.01, 15, 0)], [])
        self.assertEqual(text.count("* met:"), 3)
        self.assertNotIn("MISSED", text)
        self.assertIn("Made and led in 14.0 s; leaderships lost meanwhile: 0.", text)
        # The worst run counts, not the median.
        text = report.render([many(0.009, 14, 0), many(0.011, 16, 2), many(0.009, 14, 0)], [])
        self.assertEqual(text.count("* MISSED:"), 3)

    def test_a_large_directory_and_a_wrong_table_miss_their_aims(self):
        run = dict(run="compact", round=1, keys=100, updates=5, seconds=1, return_seconds=1)
        run.update(write_amplification=2, paused_resets=1, peak_mib_by_node=[300, 1025])
        text = report.render([dict(run, same_table={"one": True, "other": False})], [])
        self.assertIn("MISSED: largest directory: 1,025 MiB", text)
        self.assertIn("met: one ends", text)
        self.assertIn("MISSED: other ends", text)

    def test_installations_have_a_row_for_each_phase(self):
        run = dict(run="install", round=1, rate=300, partitions=9, left_after_start_up=8)
        for phase, p99 in dict(before=10, start_up=90, installing=16, after=20).items():
            run[phase] = dict(seconds=1, calls=300, errors=0, p50_ms=1, p99_ms=p99)
        text = report.render([run], [])
        self.assertIn("| installing | 1.0     | 300   | 0      | 1.00   | 16.00  |", text)

    def test_starts_are_compared_in_pairs(self):
        times = [(10, 100), (99, 105), (99, 420), (10, 400), (10, 200), (99, 900)]
        runs = [dict(run="start", round=1, nodes=3, topics=n, ready_ms=ms) for n, ms in times]
        text = report.render(runs, [])
        self.assertIn("met: start of all nodes, median of the pairs: 105.0 %", text)

    def test_the_longest_gap_of_any_voter_change_counts(self):
        def voters(gap):
            step = {"from": 1, "to": 3, "seconds": 1, "appends": 9, "errors": 0, "gap_ms": gap}
            return dict(run="voters", round=1, writers=4, steps=[step])

        self.assertIn("* met: longest gap", report.render([voters(20), voters(300)], []))
        text = report.render([voters(20), voters(301), voters(20)], [])
        self.assertIn("* MISSED: longest gap of all steps and rounds: 301.0 ms", text)

    def test_a_busy_machine_is_told(self):
        self.assertNotIn("NOT QUIET", report.render([load("etcd", 1)], []))
        text = report.render([load("etcd", 1), load("etcd", 1, 2, foreign_cpu_share=0.8)], [])
        self.assertIn("NOT QUIET: in 1 of 2 runs", text)
        self.assertIn("80%", text)

    def test_saving_keeps_what_people_wrote(self):
        first = report.put_between_markers("", "figures of Monday\n")
        self.assertIn("figures of Monday", first)
        edited = first.replace("# Benchmarks", "# Our benchmarks") + "\n## Profiles\n\nWhy.\n"
        second = report.put_between_markers(edited, "figures of Tuesday\n")
        self.assertIn("# Our benchmarks", second)
        self.assertIn("\n\n## Profiles\n\nWhy.\n", second)
        self.assertIn("figures of Tuesday", second)
        self.assertNotIn("Monday", second)
        self.assertEqual(second, report.put_between_markers(second, "figures of Tuesday\n"))


if __name__ == "__main__":
    unittest.main()
