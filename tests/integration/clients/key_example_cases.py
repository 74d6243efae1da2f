"""Runs the programs of client/examples/README.md, "Keys". polyglot_test.py builds them, and
provides the cluster."""

import os
import pathlib
import re
import signal
import subprocess
import tempfile
import unittest

from generated_stubs import ROOT
from local_cluster import wait_until

README = pathlib.Path(ROOT, "client/examples/README.md").read_text()
SECTION = README.split("\n## Keys\n")[1].split("\n## ")[0]
COMMANDS = dict(zip(["C++", "Go", "Java", "Python"],
                    re.findall(r"(?m)^    (.*) \$nodes cfg$", SECTION), strict=True))


class Cases(unittest.TestCase):
    def ctl(self, *words):
        subprocess.run([self.quorumctl, f"--bootstrap={self.nodes}", *words], check=True,
                       stdout=subprocess.DEVNULL)

    def start(self, language, topic):
        """Returns a function that waits until the program's last line is the given one."""
        output = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "output")
        with output.open("w") as stream:
            program = subprocess.Popen(["bash", "-c", f"{COMMANDS[language]} {self.nodes} {topic}"],
                                       cwd=ROOT, stdout=stream, start_new_session=True)
        self.addCleanup(program.wait)
        self.addCleanup(lambda: program.poll() is None and os.killpg(program.pid, signal.SIGKILL))

        def shows(line):
            self.assertIsNone(program.poll())
            return output.read_text().splitlines()[-1:] == [line]

        return lambda line: wait_until(f"{language} prints {line}", lambda: shows(line))

    def check(self, language):
        self.build(language)
        self.cluster.start()
        self.nodes = ",".join(self.cluster.addresses.values())
        topic = f"keys-{list(COMMANDS).index(language)}"
        self.ctl("topic", "create", topic, "--keys")
        self.ctl("put", topic, "other", "unseen")
        prints = self.start(language, topic)
        prints("web/color=blue")
        # One of these nodes has the stream.
        for node in self.cluster.addresses:
            self.cluster.kill(node)
            self.cluster.start()
            self.ctl("put", topic, "web/node", str(node))
            prints(f"web/color=blue web/node={node}")
        self.ctl("delete", topic, "web/node")
        self.ctl("put", topic, "web/color", "red")
        prints("web/color=red")
        # A second copy leaves the value alone.
        self.start(language, topic)("web/color=red")

    def test_cpp(self):
        self.check("C++")

    def test_go(self):
        self.check("Go")

    def test_java(self):
        self.check("Java")

    def test_python(self):
        self.check("Python")
