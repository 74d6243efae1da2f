"""Tests ./dev up and the other commands for a local cluster: a second `up`, ports in use, Ctrl-C
and wrong flags. command_line_test.sh runs the commands of the README.

Each cluster has a folder of its own and free ports, so that the test does not touch a cluster of
the user.
"""

import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import unittest

import case_report
from local_cluster import DEV_UP_OFFSETS, WAIT_SECONDS, free_base_port, free_port, wait_until

ROOT = os.path.normpath(os.path.join(os.path.realpath(__file__), "../../../.."))
NODES = (1, 2, 3)


class PortsTest(unittest.TestCase):
    def test_no_port_is_given_out_twice_although_none_is_bound(self):
        bases = [free_base_port() for _ in range(60)]
        ports = [base + offset for base in bases for offset in DEV_UP_OFFSETS]
        ports += [free_port() for _ in range(500)]
        self.assertEqual(len(set(ports)), len(ports))


class DevCase(unittest.TestCase):
    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.scratch = scratch.name
        self.folder = os.path.join(self.scratch, "cluster")
        self.base_port = free_base_port()
        self.environment = dict(os.environ, QUORUM_CLUSTER_DIR=self.folder)
        self.environment.pop("QUORUM_BOOTSTRAP", None)
        self.environment.pop("XDG_CONFIG_HOME", None)

    def dev(self, *words, code=0):
        """Runs ./dev, checks its exit code, and returns its output."""
        done = subprocess.run(
            [os.path.join(ROOT, "dev"), *words], env=self.environment, stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False,
            # `up` builds first, and a build may take any time.
            timeout=None if words[0] == "up" else WAIT_SECONDS,
        )
        said = done.stdout.decode()
        self.assertEqual(done.returncode, code, f"./dev {' '.join(words)}: {said}")
        return said

    def up(self, *flags, code=0):
        return self.dev("up", "--detach", f"--base-port={self.base_port}", *flags, code=code)

    def start_cluster(self):
        self.addCleanup(self.dev, "down", "--wipe")
        said = self.up()
        self.dev("ctl", "topic", "create", "orders", "--partitions=1", "--replicas=3")
        self.dev("ctl", "append", "orders:0", "kept")
        return said

    def assert_record_is_there(self):
        self.assertIn("kept", self.dev("ctl", "tail", "orders:0", "--until-end"))

    def read(self, *names):
        with open(os.path.join(self.folder, *names), encoding="utf-8") as stream:
            return stream.read()

    def pid(self, node):
        """The pid of a node that runs, or None."""
        try:
            pid = int(self.read(f"node{node}", "pid").split()[0])
            os.kill(pid, 0)
        except (FileNotFoundError, ProcessLookupError):
            return None
        return pid

    def starts(self, node):
        return self.read(f"node{node}", "log").count("] serving node=")


class SecureTest(DevCase):
    def test_ctl_grpcurl_and_the_context_reach_the_cluster_also_after_a_crash(self):
        """Case 2."""
        self.addCleanup(self.dev, "down", "--wipe")
        self.assertIn("context dev-up is set", self.up("--secure"))
        self.dev("ctl", "topic", "create", "orders", "--replicas=3")
        self.dev("ctl", "append", "orders:0", "kept")
        self.dev("kill", "2")
        self.dev("start", "2")
        self.assert_record_is_there()
        second = f"127.0.0.1:{self.base_port + 1}"
        self.assertIn("cn:admin", self.dev("ctl", "access", "whoami", f"--bootstrap={second}"))
        caller = self.dev("grpcurl", second, "quorum.v1.AdminService/DescribeCaller")
        self.assertIn("cn:admin", caller)
        # The context lies in the cluster's folder, and not in the home folder of the user.
        self.environment["XDG_CONFIG_HOME"] = os.path.join(self.folder, "config")
        self.dev("ctl", "access", "list", "--context=dev-up")
        self.dev("ctl", "access", "list", f"--tls-dir={self.folder}/pki/ca", code=7)


class SecondUpTest(DevCase):
    def test_starts_dead_nodes_only_keeps_data_and_founds_nothing_again(self):
        said = self.start_cluster()
        self.assertRegex(said, r"(?m)^dev: building; ")
        self.assertRegex(said, r"(?m)^dev: serving after \d+\.\d seconds$")
        before = {node: self.pid(node) for node in NODES}
        cluster = self.read("cluster")
        self.dev("kill", "2")
        said = self.up()
        self.assertIn(f"dev: node 1 runs already (pid {before[1]})", said)
        self.assertIn(f"dev: node 3 runs already (pid {before[3]})", said)
        log = re.escape(os.path.join(self.folder, "node2", "log"))
        self.assertRegex(said, rf"(?m)^dev: node 2 serves on \S+, log {log} ")
        self.assertEqual([self.pid(1), self.pid(3)], [before[1], before[3]])
        self.assertNotEqual(self.pid(2), before[2])
        self.assertEqual([self.starts(node) for node in NODES], [1, 2, 1])
        self.assertEqual(self.read("cluster"), cluster)
        self.assertIn("] ready node=2 ", self.dev("logs", "2"))
        self.assert_record_is_there()

        self.dev("down")
        self.assertEqual([self.pid(node) for node in NODES], [None] * 3)
        shutil.rmtree(os.path.join(self.folder, "node2", "data"))
        said = self.up(code=1)
        self.assertIn("node 2 has lost its data, and so it has forgotten its votes", said)
        self.assertFalse(os.path.exists(os.path.join(self.folder, "node2", "data")))
        # The other two nodes are a majority, and still have the record.
        self.assert_record_is_there()

        said = self.dev("up", "--detach", f"--base-port={self.base_port + 1000}", code=1)
        self.assertIn(f"has base port {self.base_port}; run ./dev down --wipe", said)

        self.assertIn("deleted", self.dev("down", "--wipe"))
        self.assertFalse(os.path.exists(self.folder))
        self.assertEqual(self.dev("down"), "dev: there is no cluster\n")


class ForegroundTest(DevCase):
    def test_shows_leader_changes_and_exits_and_restarts_nothing_until_ctrl_c(self):
        self.addCleanup(self.dev, "down", "--wipe")
        output = os.path.join(self.scratch, "output")

        def said():
            with open(output, encoding="utf-8") as stream:
                return stream.read()

        with open(output, "wb") as stream:
            running = subprocess.Popen(
                [os.path.join(ROOT, "dev"), "up", f"--base-port={self.base_port}"],
                env=self.environment, stdin=subprocess.DEVNULL, stdout=stream,
                stderr=subprocess.STDOUT, start_new_session=True,
                # A shell that starts this test in the background makes it ignore SIGINT.
                preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),
            )
        self.addCleanup(running.wait)
        self.addCleanup(running.kill)
        # The build comes first, and may take long.
        wait_until("the cluster serves", lambda: "leader changes follow" in said(), seconds=600)
        self.dev("ctl", "topic", "create", "orders", "--partitions=1", "--replicas=3")
        self.dev("ctl", "append", "orders:0", "kept")

        described = self.dev("ctl", "quorum", "describe", "orders:0", "-o", "json")
        victim = re.search(r'"leaderId":(\d+)', described).group(1)
        known = said().count(" Leader hw=")
        self.dev("kill", victim)
        wait_until("the exit is shown", lambda: (
            f"dev: node {victim} has ended; ./dev start {victim} brings it back\n" in said()
        ))
        wait_until("a leader change is shown", lambda: said().count(" Leader hw=") > known)
        self.assertIsNone(self.pid(int(victim)))
        self.assertEqual(self.starts(victim), 1)
        self.dev("start", victim)
        wait_until("the return is shown", lambda: f"dev: node {victim} runs again\n" in said())
        self.assertEqual(self.starts(victim), 2)

        # On Ctrl-C, a terminal sends the signal to the whole process group. The nodes must not be
        # in it.
        os.killpg(running.pid, signal.SIGINT)
        self.assertEqual(running.wait(WAIT_SECONDS), 0, said())
        self.assertIn("dev: handing over and stopping; the data stay", said())
        for node in NODES:
            self.assertIsNone(self.pid(node))
            ends = self.read(f"node{node}", "log").split("] serving node=")[-1]
            self.assertIn("] stopping on signal 15", ends)
            self.assertRegex(ends, r"\] stopped\n$")
        self.up()
        self.assert_record_is_there()


class PortTest(DevCase):
    def test_a_foreign_process_on_a_port_is_named(self):
        self.addCleanup(self.dev, "down", "--wipe")
        # The port of a node, and the port of its HTTP pages.
        for port in (self.base_port + 1, self.base_port + 102):
            with socket.socket() as foreign:
                foreign.bind(("127.0.0.1", port))
                foreign.listen()
                said = self.up(code=1)
            node = (port - self.base_port) % 100 + 1
            self.assertRegex(said, rf"node {node} needs port {port}, but python3\S* "
                                   rf"\(pid {os.getpid()}\) uses it")
            self.assertIn(f"or use ./dev up --base-port={self.base_port + 1000}", said)
            self.assertFalse(os.path.exists(self.folder))


class PidTest(DevCase):
    def test_a_pid_that_somebody_else_has_by_now_is_no_node(self):
        foreign = subprocess.Popen(["sleep", "600"])
        self.addCleanup(foreign.wait)
        self.addCleanup(foreign.kill)
        os.makedirs(os.path.join(self.folder, "node1"))
        with open(os.path.join(self.folder, "cluster"), "w", encoding="utf-8") as stream:
            stream.write(f"base_port={self.base_port}\nnodes=1\n")
        with open(os.path.join(self.folder, "node1", "pid"), "w", encoding="utf-8") as stream:
            stream.write(f"{foreign.pid} 1\n")
        self.assertIn("node 1 does not run", self.dev("kill", "1", code=1))
        self.assertIn(f"the data stay in {self.folder}\n", self.dev("down"))
        self.assertIn(f"everything in {self.folder} is deleted\n", self.dev("down", "--wipe"))
        self.assertIsNone(foreign.poll())


class FlagsTest(DevCase):
    def test_wrong_flags_are_explained_and_change_nothing(self):
        for words, explanation in (
            (["up", "--nodes=0"], "--nodes is 1 to 9"),
            (["up", "--nodes=10"], "--nodes is 1 to 9"),
            (["up", "--nodes=many"], "--nodes is 1 to 9"),
            (["up", "--base-port=1"], "--base-port is 1024 to 65000"),
            (["up", "--base-port=65001"], "--base-port is 1024 to 65000"),
            (["up", "--base-port="], "--base-port is 1024 to 65000"),
            (["up", "--restart"], "up does not take --restart"),
            (["up", "--nodes", "5"], "--nodes needs a value: --nodes=N"),
            (["up", "--base-port"], "--base-port needs a value"),
            (["up", "now"], "up does not take now"),
            (["down", "--all"], "usage: ./dev down [--wipe]"),
            (["kill"], "usage: ./dev kill N"),
            (["start", "1", "2"], "usage: ./dev start N"),
            (["logs"], "usage: ./dev logs N [-f]"),
            (["test", "--quick"], "usage: ./dev test [--fast"),
            (["test", "nothing"], "there is no stage nothing"),
            (["qualify", "--all"], "usage: ./dev qualify"),
            (["upgrade-test"], "usage: ./dev upgrade-test"),
            (["record-release", "HEAD", "--all"], "usage: ./dev record-release"),
            (["compile-commands", "//..."], "usage: ./dev compile-commands"),
            (["generate", "go"], "usage: ./dev generate"),
            (["pack-go"], "usage: ./dev pack-go DIR"),
            (["destroy"], "unknown verb: destroy"),
        ):
            with self.subTest(words):
                self.assertIn(explanation, self.dev(*words, code=2))
        self.assertFalse(os.path.exists(self.folder))


class ProgressTest(unittest.TestCase):
    """The output of a build (tools/dev/progress.bash)."""

    def run_bash(self, script, said=""):
        source = f"source {ROOT}/tools/dev/common.bash; use_bazel; {script}"
        done = subprocess.run(["bash", "-c", source], input=said.encode(), check=True,
                              stdout=subprocess.PIPE)
        return done.stdout.decode()

    def test_errors_are_passed_on_and_steps_are_not(self):
        said = "[1 / 9] checking\nERROR: a.cc:1\n    int x = ;\n[1,234 / 2,000] Compiling b.cc\n"
        self.assertEqual(self.run_bash("show_progress", said), "ERROR: a.cc:1\n    int x = ;\n")

    def test_progress_is_the_share_of_the_compiling_and_a_unit_counts_fourfold(self):
        terminal, output = os.openpty()
        with tempfile.TemporaryDirectory() as root:
            script = (f"source {ROOT}/tools/dev/progress.bash; touch a.o;"
                      " show_progress a.o b_unit_0.o")
            subprocess.run(["bash", "-c", script], input=b"[100 / 110] Compiling b.cc\n",
                           check=True, stdout=output, cwd=root)
        os.close(output)
        self.assertIn("20 % compiled", os.read(terminal, 1000).decode())
        os.close(terminal)

    def test_a_build_is_a_first_one_until_the_same_build_has_succeeded(self):
        with tempfile.TemporaryDirectory() as root:
            os.mkdir(os.path.join(root, "bazel-bin"))
            script = (
                f'cd {root}; exec 2>&1; show_progress() {{ echo "$#"; }}; '
                "missing_objects() { echo a.o; }; bazel() { false; }; build_with_progress -- a; "
                "bazel() { true; }; for target in a b a; do build_with_progress -- $target; done"
            )
            self.assertEqual(self.run_bash(script).split(), ["1", "1", "1", "0"])

    def test_bazel_names_the_object_files_of_a_build(self):
        # No build uses this output folder, so all its object files are missing.
        script = f"cd {ROOT}; missing_objects --platform_suffix=unbuilt -- //base:basics"
        objects = self.run_bash(script).split()
        self.assertTrue(objects)
        for path in objects:
            self.assertRegex(path, r"^/.*/bazel-out/.*unbuilt/bin/.*\.o$")

    def test_the_time_that_is_left_follows_from_the_time_that_was_needed(self):
        self.assertEqual(self.run_bash("time_left 100 400 120"), ", about 6 minutes left\n")
        self.assertEqual(self.run_bash("time_left 390 400 120"), ", less than a minute left\n")
        self.assertEqual(self.run_bash("time_left 3 400 2"), "", "too early to say")
        self.assertEqual(self.run_bash("time_left 79 400 120"), "", "too little is done")


if __name__ == "__main__":
    case_report.main()
