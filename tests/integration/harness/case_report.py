"""Runs the unittest cases of a module and reports each as a case of its own.

    if __name__ == "__main__":
        case_report.main()

Bazel names the file for the report in XML_OUTPUT_FILE. Without that variable there is no report.
QUORUM_TEST_CASES is a regular expression. Only the cases whose `Class.method` has a match run.
"""

import os
import re
import sys
import time
import unittest
import xml.etree.ElementTree as ElementTree


class _Result(unittest.TextTestResult):
    """Remembers the time and the result of each case."""

    def __init__(self, *arguments, **settings):
        super().__init__(*arguments, **settings)
        self.cases = []
        self._began = 0.0

    def startTest(self, test):
        super().startTest(test)
        self._began = time.monotonic()

    def stopTest(self, test):
        super().stopTest(test)
        self.cases.append((test.id(), time.monotonic() - self._began))

    def verdicts(self):
        """Maps the id of each failed case to the text of its failure. A failed set-up is a case,
        too."""
        return {test.id(): text for test, text in self.failures + self.errors}


def _write_report(path, result):
    verdicts = result.verdicts()
    cases = dict(result.cases)
    skipped = {test.id(): reason for test, reason in result.skipped}
    suite = ElementTree.Element("testsuite", name=sys.argv[0])
    for name in list(cases) + [name for name in verdicts if name not in cases]:
        seconds = f"{cases.get(name, 0):.3f}"
        case = ElementTree.SubElement(suite, "testcase", name=name, time=seconds)
        if name in verdicts:
            ElementTree.SubElement(case, "failure").text = verdicts[name]
        elif name in skipped:
            ElementTree.SubElement(case, "skipped", message=skipped[name])
    ElementTree.ElementTree(suite).write(path, encoding="utf-8", xml_declaration=True)


def _matching(suite, pattern):
    for test in suite:
        if isinstance(test, unittest.TestSuite):
            yield from _matching(test, pattern)
        elif re.search(pattern, test.id().partition(".")[2]):
            yield test


def main():
    # A test that this one starts must not inherit the choice.
    pattern = os.environ.pop("QUORUM_TEST_CASES", "")
    loaded = unittest.defaultTestLoader.loadTestsFromModule(sys.modules["__main__"])
    suite = unittest.TestSuite(_matching(loaded, pattern))
    runner = unittest.TextTestRunner(
        stream=sys.stdout, verbosity=2, failfast=False, resultclass=_Result
    )
    result = runner.run(suite)
    if "XML_OUTPUT_FILE" in os.environ:
        _write_report(os.environ["XML_OUTPUT_FILE"], result)
    verdicts = result.verdicts()
    skipped = {test.id() for test, _ in result.skipped}
    passed = sum(name not in verdicts and name not in skipped for name, _ in result.cases)
    if skipped:
        print(f"{len(skipped)} skipped, for the reasons above")
    print(f"{passed} passed, {len(verdicts)} failed")
    sys.exit(0 if result.wasSuccessful() and result.testsRun > 0 else 1)
