"""Tests the retry decision against the verdicts that all libraries share."""

import re
import unittest

import case_report
import grpc
from quorum_client import QuorumError
from quorum_client._attempts import Attempts, Kind
from quorum_client._errors import Failure
from support import ROOT, WAIT, vectors


def verdict(kind: Kind, reason: str, code: str) -> str:
    failure = Failure("no", grpc.StatusCode[code], "" if reason == "-" else reason)
    try:
        Attempts(kind, WAIT).after(failure, lambda: False)
    except QuorumError:
        return "fail"
    return "retry"


class VerdictTest(unittest.TestCase):
    def test_each_row_has_its_verdict(self) -> None:
        for reason, code, repeatable, change in vectors("retry_verdicts.txt"):
            wanted = {Kind.READ: repeatable, Kind.IDEMPOTENT: repeatable, Kind.CHANGE: change}
            for kind in (kind for kind in Kind if wanted[kind] != "own"):
                with self.subTest(reason=reason, code=code, kind=kind):
                    self.assertEqual(verdict(kind, reason, code), wanted[kind])

    def test_each_reason_of_the_schema_has_a_row(self) -> None:
        schema = (ROOT / "proto/quorum/v1/error.proto").read_text()
        reasons = set(re.findall(r"^ +ERROR_REASON_(\w+) = [1-9]", schema, re.MULTILINE))
        self.assertIn("NOT_LEADER", reasons)
        self.assertEqual(reasons - {row[0] for row in vectors("retry_verdicts.txt")}, set())


if __name__ == "__main__":
    case_report.main()
