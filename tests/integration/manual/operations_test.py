"""Runs each page of docs/operations from top to bottom, as an operator would, on a new cluster.

usage: operations_test.py QUORUMD QUORUMCTL
"""

import os
import subprocess
import sys
import tempfile
import unittest

import case_report
import operations_document
from local_cluster import wait_until

PROGRAMS = [os.path.abspath(path) for path in sys.argv[1:3]]


def await_free_ports():
    """The killed nodes of the page before may still hold their ports."""
    wait_until("the ports are free", lambda: not subprocess.check_output(["ss", "-ltnH"]))


class OperationsTest(unittest.TestCase):
    def run_page(self, name):
        sections = operations_document.sections()
        setup = [block for title in operations_document.SETUP for block in sections[title]]
        # "Install" needs the build, so command_line_test.sh runs it.
        elsewhere = setup + sections["Install"]
        own = [block for block in operations_document.blocks(name) if block not in elsewhere]
        self.assertTrue(own)
        await_free_ports()
        with tempfile.TemporaryDirectory() as folder:
            with operations_document.Shell(folder, PROGRAMS) as shell:
                for block in setup + own:
                    shell.run(block)


def add_a_case_for_each_page():
    for name in filter(operations_document.blocks, operations_document.pages()):

        def case(test, name=name):
            test.run_page(name)

        setattr(OperationsTest, f"test_{name.removesuffix('.md')}", case)


if __name__ == "__main__":
    operations_document.enter_namespaces()
    add_a_case_for_each_page()
    case_report.main()
