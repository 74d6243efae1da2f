"""Tests what --save writes, and what it refuses."""

import unittest

import pages
import report
from processes import Failure
from report_test import FACTS, complete, load


def page_with(*names):
    return "\nProse.\n".join(f"<!-- measured: {name} -->\n{pages.END}" for name in names)


def saved(page, runs):
    return pages.save(page, pages.published(page, complete(runs)))


def cells(page):
    rows = [line.split("|")[1:-1] for line in page.splitlines() if line.startswith("|")]
    return [[cell.strip() for cell in row] for row in rows[2:]]


def puts(system, rate, **others):
    return load(system, rate, "put_1", part="calls", **others)


def fan_out(system, **others):
    return load(system, 1, "fan_out", part="watchers", **others)


def rounds(runs):
    return complete(run | {"round": number} for run in runs for number in (1, 2, 3))


class SaveTest(unittest.TestCase):
    def test_other_programs_and_the_circumstances_of_a_run_leave_no_trace(self):
        def runs(system, **others):
            return [load(system, 5, "writers", **others),
                    load(system, 5, "far", rtt_ms=60, case="crowd", **others)]

        page = page_with(*(name for name, *_ in report.SECTIONS))
        facts = FACTS | {"command": "./dev bench --against=0123abc", "date": "2001-01-01",
                         "versions": {"quorum": "1.0 (commit 4567def)", "against": "0.9"}}
        compared = runs("quorum", facts=facts, foreign_cpu_share=1) + runs("against", facts=facts)
        self.assertEqual(saved(page, compared), saved(page, runs("quorum")))
        self.assertIn("records/s", saved(page, compared))

    def test_a_section_is_replaced_whole_or_not_at_all(self):
        def stuck(records):
            return {"run": "stuck", "records": records, "mib": 1}

        pauses = [{"run": "takeover", "ms": 7},
                  {"run": "silent_node", "row": "silent-node", "ms": 7},
                  {"run": "go_tail", "row": "backlog", "seconds": 1}]
        page = saved(page_with("consumers"), [*pauses, stuck(1), stuck(10)])
        self.assertEqual(len(cells(page)), 4)
        self.assertEqual(saved(page, pauses), page)
        self.assertEqual(pages.partial(page, complete(pauses)), {"consumers": ["stuck"]})
        self.assertEqual(len(cells(saved(page, [*pauses, stuck(2)]))), 3)

    def test_other_sections_stay_even_if_an_end_marker_is_lost(self):
        page = saved(page_with("far", "writers"), [load("quorum", 1, "writers")])
        for old in (page, page.replace(pages.END, "", 1)):
            new = saved(old, [load("quorum", 5, "far", rtt_ms=60, case="crowd")])
            self.assertEqual(new.split("Prose.")[1], page.split("Prose.")[1])

    def test_a_section_names_its_one_build_and_machine(self):
        first = load("quorum", 1, "writers")
        self.assertIn("Quorum 1.0; a machine:\n\n* `./dev bench`\n",
                      saved(page_with("writers"), [first]))
        for change in ({"machine": "another"}, {"versions": {"quorum": "1.1"}}):
            with self.assertRaisesRegex(Failure, "different builds or machines"):
                saved(page_with("writers"), [first, first | {"facts": FACTS | change}])

    def test_runs_that_no_page_shows_are_left_out(self):
        runs = complete([{"run": "gap"}, {"run": "syncs"}])
        self.assertEqual(pages.published(page_with("kills"), runs), runs[:1])


class RefusalTest(unittest.TestCase):
    def test_each_figure_needs_its_rounds(self):
        runs = rounds([puts("quorum", 1), puts("etcd", 1)])
        with self.assertRaisesRegex(Failure, "fewer than 3 rounds"):
            pages.require_complete(runs[1:], 3)

    def test_each_row_needs_all_its_systems(self):
        two, four = ("quorum", "etcd"), ("quorum", "etcd", "kafka", "nats")
        wide = {"outstanding": 1000, "partitions": 1000}
        runs = [*(run for system in two for run in (
                    puts(system, 1), fan_out(system),
                    load(system, 1, "far", {"client": "append"}, case="hot"))),
                *({"run": "gap", "system": system} for system in four),
                *(load(system, 1, "writers", {"outstanding": 1}) for system in four),
                *(load(system, 1, "writers", wide) for system in four[:3])]
        pages.require_complete(rounds([*runs, {"run": "moved"}]), 3)
        for missing in runs:
            with self.subTest(missing), self.assertRaisesRegex(Failure, "lacks"):
                pages.require_complete(rounds(run for run in runs if run is not missing), 3)
