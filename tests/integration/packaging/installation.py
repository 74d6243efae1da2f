"""Programs that are installed somewhere, and the trial that each way to install them must pass."""

import json
import os
import shutil
import subprocess
import tempfile
import time
import unittest
import uuid
from collections.abc import Callable, Sequence
from pathlib import Path

from local_cluster import WAIT_SECONDS

ROOT = Path(__file__).resolve().parents[3]


def run(*command: str | Path, code: int = 0, limit: int | None = WAIT_SECONDS,
        **settings) -> str:
    """Returns standard output and standard error. Fails at another exit code."""
    if "input" not in settings:
        settings["stdin"] = subprocess.DEVNULL
    done = subprocess.run(command, capture_output=True, text=True, timeout=limit, **settings)
    assert done.returncode == code, f"{command}: {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout + done.stderr


def conda_tool(name: str, environment: str) -> Path:
    """A program of the locked toolchain."""
    folder = subprocess.check_output([ROOT / "dev", "toolchain", environment], text=True)
    return Path(folder.strip(), "bin", name)


def wait_until(what: str, condition: Callable[[], bool]) -> None:
    end = time.monotonic() + WAIT_SECONDS
    while not condition():
        assert time.monotonic() < end, f"waited in vain until {what}"
        time.sleep(0.1)


def scratch_folder(test: unittest.TestCase) -> Path:
    return Path(test.enterContext(tempfile.TemporaryDirectory()))


class Installation:
    """The programs in `folder`. With `root` they see only that folder, and run as `user`."""

    def __init__(self, test: unittest.TestCase, folder: str | Path, root: Path | None = None,
                 user: str | None = None):
        self.test, self.folder = test, folder
        chroot = shutil.which("chroot", path="/usr/sbin:/usr/bin")
        self.prefix = [chroot, *([f"--userspec={user}"] if user else []), root] if root else []
        self.environment: dict[str, str] = {}

    def command(self, program: str, *words: str) -> list:
        return [*self.prefix, os.path.join(self.folder, program), *words]

    def run(self, program: str, *words: str, **settings) -> str:
        return run(*self.command(program, *words), env=self.environment, cwd="/", **settings)

    def ask(self, *words: str, **settings) -> subprocess.CompletedProcess:
        return subprocess.run(self.command("quorumctl", *words), env=self.environment, cwd="/",
                              capture_output=True, text=True, timeout=WAIT_SECONDS, **settings)

    def start(self, *words: str) -> subprocess.Popen:
        """Starts quorumd until the end of the test. Shows its log if it has failed by itself."""
        log = self.test.enterContext(tempfile.TemporaryFile("w+"))
        process = subprocess.Popen(self.command("quorumd", *words), env=self.environment, cwd="/",
                                   stdin=subprocess.DEVNULL, stdout=log, stderr=log)

        def stop() -> None:
            process.kill()
            if process.wait() not in (0, -9):
                log.seek(0)
                print(f"--- {words}:\n{log.read()[-3000:]}")

        self.test.addCleanup(stop)
        return process

    def start_cluster(self, data: str | Path, addresses: Sequence[str],
                      *flags: str) -> dict[int, subprocess.Popen]:
        self.environment["QUORUM_BOOTSTRAP"] = ",".join(addresses)
        nodes = {node: (address, uuid.uuid4()) for node, address in enumerate(addresses, 1)}
        voters = ",".join(f"{node}@{address}:{own}" for node, (address, own) in nodes.items())
        processes = {}
        for node, (address, own) in nodes.items():
            common = [*flags, f"--data-dir={data}/{node}", "--cluster-id=test", f"--node-id={node}"]
            self.run("quorumd", "format", *common, f"--directory-id={own}",
                     f"--initial-voters={voters}")
            processes[node] = self.start("serve", *common, f"--listen-address={address}",
                                         "--http-address=")
        return processes

    def append(self, values: Sequence[int]) -> None:
        self.run("quorumctl", "append", "orders:0", "--timeout=60s",
                 input="".join(f"{value}\n" for value in values))

    def expect_values(self, count: int) -> None:
        read = self.ask("tail", "orders:0", "--until-end", "--linearizable", "-o", "raw")
        self.test.assertEqual(read.returncode, 0, read.stderr)
        self.test.assertEqual(read.stdout.split(), [str(value) for value in range(count)])

    def catalog_survives_a_loss(self) -> bool:
        described = self.ask("quorum", "describe", "__metadata:0", "-o", "json")
        catalog = json.loads(described.stdout) if described.returncode == 0 else {}
        ends = [int(voter.get("logEndOffset", -1)) for voter in catalog.get("currentVoters", [])]
        return len(ends) == 3 and min(ends) >= int(catalog.get("highWatermark", 2**62))

    def survive_the_leader(self, nodes: dict[int, subprocess.Popen]) -> None:
        """Appends, kills the leader, appends again, and reads everything back."""
        # The controller refuses three replicas until all nodes have registered.
        create = ("topic", "create", "orders", "--partitions=1", "--replicas=3")
        wait_until("the topic exists", lambda: self.ask(*create).returncode == 0
                   or self.ask("topic", "describe", "orders").returncode == 0)
        self.append(range(1000))
        # A cluster that one node has founded depends on it until the catalog has three voters.
        wait_until("the catalog has three voters", self.catalog_survives_a_loss)
        described = self.ask("quorum", "describe", "orders:0", "-o", "json")
        leader = nodes[json.loads(described.stdout)["leaderId"]]
        self.test.assertIsNone(leader.poll())
        leader.kill()
        leader.wait()
        self.expect_values(1000)
        self.append(range(1000, 2000))
        self.expect_values(2000)
