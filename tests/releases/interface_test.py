"""Demands the flags, exit codes, JSON, metrics and pages of a release from today's programs.

usage: interface_test.py RELEASE QUORUMD QUORUMCTL OWN_LOOPBACK_LIBRARY
"""

import pathlib
import sys
import tempfile
import unittest

import case_report
import interface
from mixed_cluster import Programs, enter_own_loopback
from release import Release

RELEASE = Release(sys.argv[1])
RECORDED = RELEASE.read("interface")
QUORUMD, QUORUMCTL, LOOPBACK = (pathlib.Path(path).resolve() for path in sys.argv[2:])


def as_today(command):
    """The one command about which two releases contradict each other. For standard input,
    `append -o json` printed an object for each batch in 063c612, and their sum in 13b958d. Today
    it prints one for each batch, and the sum needs a flag."""
    if RELEASE.name == "13b958d" and command.startswith("quorumctl append "):
        return command.replace(" -o json < ", " --summary -o json < ")
    return command


class InterfaceTest(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.programs = Programs(QUORUMD, QUORUMCTL, folder)

    def test_flags_of_quorumd(self):
        found = interface.server_flags(self.programs)
        # A range may have grown, so that its old end is no end now.
        missing = [
            fact for fact in RECORDED["quorumd"]
            if fact not in found and not (
                fact.endswith(" is served") and interface.is_served(self.programs, fact.split()[0])
            )
        ]
        self.assertEqual(missing, [])

    def test_verbs_and_flags_of_quorumctl(self):
        found = interface.client_flags(self.programs)
        self.assertEqual([fact for fact in RECORDED["quorumctl"] if fact not in found], [])

    def test_exit_codes_json_metrics_and_pages(self):
        commands = [as_today(entry["command"]) for entry in RECORDED["commands"]]
        results, pages = interface.cluster_facts(self.programs, commands)
        missing = [fact for fact in RECORDED["pages"] if fact not in pages]
        for entry, found in zip(RECORDED["commands"], results, strict=True):
            missing += [f"{entry['command']}: {fact}" for fact in entry["facts"]
                        if fact not in found]
        self.assertEqual(missing, [])


if __name__ == "__main__":
    enter_own_loopback(LOOPBACK)
    case_report.main()
