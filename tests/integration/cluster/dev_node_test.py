"""Uses `quorumd dev` as a newcomer does, and as the tests of another program do.

usage: dev_node_test.py QUORUMD QUORUMCTL
"""

import json
import os
import re
import signal
import subprocess

import case_report
import operations_document
from started_programs import AS_PROCESS_ONE, QUORUMCTL, QUORUMD, Program, ProgramsTest, ctl, page

ANY_PORT = "--listen-address=127.0.0.1:0"


class DevNodeTest(ProgramsTest):
    def setUp(self) -> None:
        super().setUp()
        self.temporary = f"{self.folder}/tmp"
        os.mkdir(self.temporary)
        folders = [os.path.dirname(QUORUMD), os.path.dirname(QUORUMCTL), os.environ["PATH"]]
        self.environment = dict(os.environ, TMPDIR=self.temporary, PATH=":".join(folders))

    def dev(self, *flags: str, prefix: tuple[str, ...] = ()) -> tuple[Program, dict[str, str]]:
        """Returns the program and the fields of its first line."""
        node = self.start([*prefix, QUORUMD, "dev", *flags], env=self.environment)
        node.await_log("Ctrl-C")
        (line,) = re.findall(r"^ready (.*)", node.log(), re.MULTILINE)
        return node, dict(field.split("=") for field in line.split())

    def shell(self, script: str) -> str:
        done = subprocess.run(
            ["bash", "-ec", script], env=self.environment, capture_output=True, text=True
        )
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def follow_instructions(self, node: Program) -> None:
        commands = re.findall(r"^  (quorumctl .*)", node.log(), re.MULTILINE)
        self.assertIn("world", self.shell("\n".join(commands)).splitlines()[-1])

    def test_instructions_work_and_nothing_stays(self) -> None:
        node, fields = self.dev(prefix=tuple(AS_PROCESS_ONE))
        self.assertEqual(fields, {"address": "127.0.0.1:7101"})
        self.assertNotIn("--bootstrap", node.log())
        self.follow_instructions(node)
        self.assertEqual(len(os.listdir(self.temporary)), 1)
        self.assertEqual(node.stop(), 0)
        self.assertEqual(os.listdir(self.temporary), [])

    def test_two_run_side_by_side_and_a_third_removes_what_a_killed_one_has_left(self) -> None:
        killed, _ = self.dev(ANY_PORT, "--http-address=127.0.0.1:0")
        left = set(os.listdir(self.temporary))
        node, fields = self.dev(ANY_PORT, "--http-address=127.0.0.1:0")
        self.assertEqual(page(fields["http"], "/livez")[0], 200)
        kept = set(os.listdir(self.temporary)) - left
        killed.stop(signal.SIGKILL)
        self.dev(ANY_PORT)[0].stop()
        self.assertEqual(set(os.listdir(self.temporary)), kept)
        self.follow_instructions(node)

    def test_append_creates_a_topic_only_if_it_is_missing(self) -> None:
        address = self.dev(ANY_PORT)[1]["address"]
        ctl(address, "append", "--create", "orders:2", "first")
        ctl(address, "append", "--create", "orders:2", "second")
        values = ctl(address, "tail", "orders:2", "--until-end", "-o", "raw")
        self.assertEqual(values.split(), ["first", "second"])

    def test_restore_does_not_choose_between_two_foundings(self) -> None:
        series = f"{self.folder}/backups"
        for value in ("before the loss", "after it"):
            address = self.dev(ANY_PORT)[1]["address"]
            ctl(address, "append", "--create", "orders:0", value)
            ctl(address, "backup", "--all", f"--into={series}")
        words = [QUORUMCTL, f"--bootstrap={address}", "restore", f"--from={series}", "--replace"]
        refused = subprocess.run(words, capture_output=True, text=True, check=False)
        self.assertNotEqual(refused.returncode, 0)
        for name in os.listdir(series):
            self.assertIn(name, refused.stderr)

    def test_directory_is_used_again_on_another_port(self) -> None:
        node, _ = self.dev(f"--data-dir={self.data(1)}")
        self.follow_instructions(node)
        node.stop(signal.SIGKILL)
        _, fields = self.dev(f"--data-dir={self.data(1)}", ANY_PORT)
        self.assertIn("world", ctl(fields["address"], "tail", "hello:0", "--until-end"))
        self.assertIn(fields["address"], ctl(fields["address"], "cluster", "describe"))
        self.assertLess(os.stat(f"{self.data(1)}/reserve").st_blocks * 512, 32 << 20)

    def test_directory_of_a_real_cluster_is_refused(self) -> None:
        self.assertEqual(self.start(self.quorumd("format", 1) + ["--join"]).wait(), 0)
        node = self.start([QUORUMD, "dev", f"--data-dir={self.data(1)}"])
        self.assertEqual(node.wait(), 3)
        self.assertIn("Start it with `quorumd serve`", node.log())

    def test_failed_start_leaves_nothing(self) -> None:
        self.dev(f"--data-dir={self.data(1)}")
        second = self.start([QUORUMD, "dev"], env=self.environment)
        self.assertEqual(second.wait(), 2)
        self.assertIn("FATAL reason=PORT_IN_USE", second.log())
        self.assertEqual(os.listdir(self.temporary), [])

    def test_clients_get_no_address_that_a_mapped_port_would_make_wrong(self) -> None:
        def endpoints(*flags: str) -> object:
            node, fields = self.dev("--listen-address=0.0.0.0:7101", *flags)
            self.follow_instructions(node)
            cluster = json.loads(ctl(fields["address"], "cluster", "describe", "-ojson"))
            node.stop()
            (only,) = cluster["nodes"][0]["endpoints"]
            return only.get("listener", ""), only["address"]

        self.assertEqual(endpoints(), ("peer", "127.0.0.1:7101"))
        self.assertEqual(endpoints("--advertised-address=127.0.0.2:7101"), ("", "127.0.0.2:7101"))

    def test_example_of_the_manual(self) -> None:
        with open("docs/clients.md", encoding="utf-8") as stream:
            section = stream.read().split("## A node for your tests\n")[1].split("\n## ")[0]
        script = "\n".join(re.findall(r"^    (.*)", section, re.MULTILINE))
        self.assertIn("paid", self.shell(script))
        self.assertEqual(os.listdir(self.temporary), [])


if __name__ == "__main__":
    operations_document.enter_namespaces()
    case_report.main()
