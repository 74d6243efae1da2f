"""Runs the Dockerfile's image and deploy/compose.yaml with Podman. container_test.sh starts it.

usage: container_test.py IMAGE_ARCHIVE COMMIT

Podman's bridges, firewall rules and published ports stay in this test's namespaces.
"""

import functools
import json
import os
import subprocess
import sys
import unittest

import case_report
import operations_document
from installation import ROOT, run, scratch_folder, wait_until

ARCHIVE, COMMIT = sys.argv[1:3]
BUILT = "quorum-local"
CLIENT = "client"


def setUpModule():
    # Podman and its network programs keep state there, whatever their configuration says.
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    run("podman", "run", "--detach", f"--name={CLIENT}", "--network=host", "--entrypoint=sleep",
        BUILT, "infinity")
    unittest.addModuleCleanup(run, "podman", "rm", "--force", "--time=0", CLIENT)


def ask(line: str) -> subprocess.CompletedProcess:
    """Runs quorumctl outside of the nodes' networks, at its default addresses."""
    return subprocess.run(["podman", "exec", CLIENT, "quorumctl", *line.split()],
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)


class ContainerTest(unittest.TestCase):
    def quorumctl(self, line: str) -> str:
        done = ask(f"--timeout=2m {line}")
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def append_and_consume(self, value: str) -> None:
        """The group gets the new record, and none that it has had before."""
        self.quorumctl(f"append orders:0 {value}")
        self.assertEqual(
            self.quorumctl("consume orders --group=billing --create --until-end -o raw -- cat"),
            f"{value}\n")


class DockerfileTest(ContainerTest):
    def test_the_programs_name_their_commit(self):
        self.assertIn(f"(commit {COMMIT})", ask("--version").stdout)

    def test_only_root_may_change_the_programs(self):
        self.assertEqual(run("podman", "exec", CLIENT, "find", "/usr/local", "!", "-user", "root"),
                         "")

    def test_its_command_serves_one_node_stops_cleanly_and_keeps_its_records(self):
        run("podman", "run", "--detach", "--name=node", "--publish=127.0.0.1:7101:7101", BUILT)
        self.addCleanup(run, "podman", "rm", "--force", "--time=0", "node")
        self.quorumctl("topic create orders")
        self.append_and_consume("first")
        run("podman", "stop", "--time=120", "node")
        self.assertEqual(run("podman", "inspect", "--format={{.State.ExitCode}}", "node"), "0\n")
        run("podman", "start", "node")
        self.append_and_consume("second")


class ComposeTest(ContainerTest):
    def setUp(self):
        run("podman", "load", f"--input={ARCHIVE}")
        self.socket = scratch_folder(self) / "podman.sock"
        # It logs the lack of systemd for every container. Compose gets the errors that matter.
        engine = self.enterContext(subprocess.Popen(
            ["podman", "system", "service", "--time=0", f"unix://{self.socket}"],
            stderr=subprocess.DEVNULL))
        self.addCleanup(engine.terminate)
        wait_until("Podman listens", self.socket.exists)
        self.addCleanup(self.compose, "down", "--volumes", "--timeout=0")

    def compose(self, *words: str) -> str:
        """Compose gets none of the user's settings, which could lead it to another engine."""
        return run("docker-compose", f"--file={ROOT}/deploy/compose.yaml", *words, env={
            "PATH": os.environ["PATH"], "DOCKER_CONFIG": str(self.socket.parent),
            "DOCKER_HOST": f"unix://{self.socket}"})

    def describe(self, partition: str) -> dict:
        return json.loads(self.quorumctl(f"quorum describe {partition} -o json"))

    def await_voters(self, *partitions: str, gone: str = "") -> None:
        """Waits until three voters have the whole log, and none has the directory `gone`."""
        def is_whole(partition: str) -> bool:
            done = ask(f"quorum describe {partition} -o json --timeout=5s")
            state = json.loads(done.stdout) if done.returncode == 0 else {}
            voters = state.get("currentVoters", [])
            return len(voters) == 3 and all(
                voter["directoryId"] != gone
                and int(voter.get("logEndOffset", -1)) >= int(state.get("highWatermark", 2**62))
                for voter in voters)

        for partition in partitions:
            wait_until(f"{partition} has three voters", functools.partial(is_whole, partition))

    def test_records_and_positions_outlive_a_killed_leader_and_the_volume_of_the_founder(self):
        partitions = ("__metadata:0", "orders:0", "billing:0")
        self.compose("up", "--detach")
        self.await_voters("__metadata:0")
        self.quorumctl("topic create orders --replicas=3")
        self.append_and_consume("first")
        # Without systemd, Podman runs a health check only on request.
        run("podman", "healthcheck", "run", "quorum-node1-1")

        self.await_voters(*partitions)
        self.compose("kill", f"node{self.describe('orders:0')['leaderId']}")
        self.append_and_consume("second")
        self.compose("up", "--detach")
        self.await_voters(*partitions)

        lost, = (voter["directoryId"] for voter in self.describe("orders:0")["currentVoters"]
                 if voter["nodeId"] == 1)
        self.compose("down")
        run("podman", "volume", "rm", "quorum_node1")
        self.compose("up", "--detach")
        self.await_voters(*partitions, gone=lost)
        # Node 1 is now needed for a majority.
        self.compose("kill", "node2")
        self.append_and_consume("third")
        self.assertEqual(self.quorumctl("read orders:0 --linearizable -o raw"),
                         "first\nsecond\nthird\n")


if __name__ == "__main__":
    operations_document.enter_namespaces("--mount-proc")
    case_report.main()
