"""Demands the flags, exit codes, JSON, metrics and pages of the newest release from today's
programs, after its upgrade steps.

usage: interface_test.py RELEASE QUORUMD QUORUMCTL OWN_LOOPBACK_LIBRARY
"""

import pathlib
import sys
import tempfile
import unittest

import case_report
import interface
import upgrade_steps
from mixed_cluster import Programs, enter_own_loopback
from release import Release

RELEASE = Release(sys.argv[1])
RECORDED = RELEASE.read("interface")
QUORUMD, QUORUMCTL, LOOPBACK = (pathlib.Path(path).resolve() for path in sys.argv[2:])


def after_steps(part):
    return [upgrade_steps.FACTS.get(fact, fact) for fact in RECORDED[part]]


class InterfaceTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.programs = Programs(QUORUMD, QUORUMCTL, folder)

    def test_each_upgrade_step_changes_a_recorded_fact(self):
        recorded = {*RECORDED["quorumd"], *RECORDED["quorumctl"]}
        self.assertEqual(set(upgrade_steps.FACTS) - recorded, set())

    def test_flags_of_quorumd(self):
        found = interface.server_flags(self.programs)
        # A range may have grown, so that its old end is no end now.
        missing = [
            fact for fact in after_steps("quorumd")
            if fact not in found and not (
                fact.endswith(" is served") and interface.is_served(self.programs, fact.split()[0])
            )
        ]
        self.assertEqual(missing, [])

    def test_verbs_and_flags_of_quorumctl(self):
        found = interface.client_flags(self.programs)
        self.assertEqual([fact for fact in after_steps("quorumctl") if fact not in found], [])

    def test_exit_codes_json_metrics_and_pages(self):
        commands = [entry["command"] for entry in RECORDED["commands"]]
        results, pages = interface.cluster_facts(self.programs, commands)
        missing = [fact for fact in RECORDED["pages"] if fact not in pages]
        for entry, found in zip(RECORDED["commands"], results, strict=True):
            missing += [f"{entry['command']}: {fact}" for fact in entry["facts"]
                        if fact not in found]
        self.assertEqual(missing, [])


if __name__ == "__main__":
    enter_own_loopback(LOOPBACK)
    case_report.main()
