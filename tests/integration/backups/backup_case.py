"""The base class of tests that run quorumctl's backup commands on a cluster of their own.

QUORUM_BACKUP_MIB sets the size of the large topics; 1024 checks the published memory bounds.
"""

import json
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any

import generated_stubs
from local_cluster import LocalCluster

QUORUMD, QUORUMCTL = (os.path.abspath(path) for path in sys.argv[1:3])
LARGE_MIB = int(os.environ.get("QUORUM_BACKUP_MIB", "16"))
_STUBS = tempfile.TemporaryDirectory()
generated_stubs.make(_STUBS.name + "/stubs")


def peak_mib(process: subprocess.Popen[bytes]) -> float:
    """Waits for a success, and returns the peak resident memory. Linux reports at least that of
    this process at the time of the start."""
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode != 0:
        raise AssertionError(f"exit {process.returncode} of {process.args!r}")
    return usage.ru_maxrss / 1024


class BackupCase(unittest.TestCase):
    nodes = 1

    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.staging = self.folder / "staging"
        self.staging.mkdir()
        self.cluster = self.enterContext(LocalCluster(QUORUMD, str(self.folder), self.nodes))
        self.cluster.start()

    def spawn(self, command: str, **streams: Any) -> subprocess.Popen[bytes]:
        variables = {"QUORUM_BOOTSTRAP": ",".join(self.cluster.addresses.values()),
                     "TMPDIR": str(self.staging)}
        words = command.split()
        if "--timeout" not in command:
            words.insert(0, "--timeout=2m")
        process = self.enterContext(subprocess.Popen(
            [QUORUMCTL, *words], cwd=self.folder, env=os.environ | variables, **streams))
        self.addCleanup(process.kill)
        return process

    def outputs(self, command: str, given: bytes = b"", code: int = 0) -> tuple[bytes, str]:
        pipe = subprocess.PIPE
        process = self.spawn(command, stdin=pipe, stdout=pipe, stderr=pipe)
        out, err = process.communicate(given)
        self.assertEqual(process.returncode, code, f"{command}: {err!r}")
        return out, err.decode()

    def ctl(self, command: str, given: bytes = b"", code: int = 0) -> str:
        """Returns the output, or the messages if `code` is that of a failure."""
        out, err = self.outputs(command, given, code)
        return err if code else out.decode()

    def describe(self, topic: str) -> Any:
        return json.loads(self.ctl(f"topic describe {topic} -o json"))

    def fill(self, topic: str, records: int, value_bytes: int = 1) -> None:
        """Appends about four records for each key."""
        process = self.spawn(f"append {topic} -K : -H h=1 --batch=100", stdin=subprocess.PIPE,
                             stdout=subprocess.DEVNULL)
        assert process.stdin
        for number in range(records):
            process.stdin.write(f"k{number % (records // 4)}:{number:x<{value_bytes}}\n".encode())
        process.stdin.close()
        self.assertEqual(process.wait(), 0)

    def histories(self, topic: str) -> dict[str, int]:
        """A hash of each key's records, in their order and without their partition."""
        process = self.spawn(f"tail {topic} --until-end -o json",
                             stdout=subprocess.PIPE)
        assert process.stdout
        hashes: dict[str, int] = {}
        for record in map(json.loads, process.stdout):
            del record["topic"], record["partition"]
            key = record.get("key", "")
            hashes[key] = hash((hashes.get(key, 0), json.dumps(record)))
        self.assertEqual(process.wait(), 0)
        self.assertTrue(hashes)
        return hashes
