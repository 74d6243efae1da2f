"""Runs the commands of docs/operations.md from top to bottom, as an operator would, in one shell.

usage: operations_test.py QUORUMD QUORUMCTL
"""

import os
import sys
import tempfile
import unittest

import case_report
import operations_document

PROGRAMS = [os.path.abspath(path) for path in sys.argv[1:3]]


def is_run_here(title):
    """The commands of "Install" would change the machine. The changes of the cluster and its
    recovery have tests of their own."""
    elsewhere = title in operations_document.CHANGES or title.startswith("Recover")
    return title != "Install" and not elsewhere


class OperationsTest(unittest.TestCase):
    def test_the_commands_of_the_document(self):
        sections = operations_document.sections()
        blocks = [block for title in filter(is_run_here, sections) for block in sections[title]]
        self.assertGreater(len(blocks), 8)
        with tempfile.TemporaryDirectory() as folder:
            with operations_document.Shell(folder, PROGRAMS) as shell:
                for block in blocks:
                    shell.run(block)


if __name__ == "__main__":
    operations_document.enter_namespaces()
    case_report.main()
