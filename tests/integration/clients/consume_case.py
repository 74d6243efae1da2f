"""The base of the tests of `quorumctl consume` and `quorumctl lag`."""

import json
import re
import subprocess
from pathlib import Path

import generated_stubs
from local_cluster import WAIT_SECONDS, LocalCluster
from quorumctl_case import QUORUMCTL, QUORUMD, QuorumctlCase

# No member is silent for so long by accident.
GROUP = "--config=cleanup.policy=compact --config=lead.timeout.ms=300000,lead.grace.ms=300"
KEEP = 'cat >>"$TOPIC.values"'
PICKY = 'batch=$(cat); case $batch in *poison*) exit 3;; esac; echo "$batch" >>"$TOPIC.values"'
SLOW = 'touch "$TOPIC.began"; until test -e "$TOPIC.go"; do sleep 0.05; done; ' + KEEP


def numbers(first, last):
    return [str(number) for number in range(first, last + 1)]


class ConsumeCase(QuorumctlCase):
    node_count = 1

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        generated_stubs.make(str(cls.folder / "stubs"))
        cls.cluster = cls.enterClassContext(
            LocalCluster(QUORUMD, str(cls.folder), nodes=cls.node_count))
        cls.cluster.start()
        cls.environment["QUORUM_BOOTSTRAP"] = cls.cluster.addresses[1]

    def setUp(self):
        self.topic = self.id().rsplit(".test_", 1)[1]
        self.group = self.topic + "-group"
        self.pair = f"{self.topic} --group={self.group}"

    def create(self, partitions=1, options=""):
        self.ctl(f"topic create {self.topic} --partitions={partitions} {options}")
        self.ctl(f"topic create {self.group} --partitions={partitions} {GROUP}")

    def append(self, values, partition=0):
        self.ctl(f"append {self.topic}:{partition} --batch=10", stdin="\n".join(values) + "\n")

    def file(self, ending) -> Path:
        return self.folder / f"{self.topic}.{ending}"

    def start(self, options="", script=KEEP, stdout=None, launcher=()):
        with self.file("err").open("w") as errors:
            process = self.enterContext(subprocess.Popen(
                [*launcher, QUORUMCTL, "consume", *f"{self.pair} -o raw {options}".split(), "--",
                 "sh", "-c", script], stdout=stdout, stderr=errors, cwd=self.folder,
                env=self.environment | {"TOPIC": self.topic}))
        self.addCleanup(process.kill)
        return process

    def said(self):
        return self.file("err").read_text()

    def advice(self):
        """The first command that consume has suggested for a position, or None."""
        found = re.search(r"run: quorumctl (seek .*)\n", self.said())
        return found and found[1]

    def paste(self, advice, code=0):
        done = subprocess.run(["bash", "-c", f'"$0" {advice}', QUORUMCTL], env=self.environment,
                              capture_output=True, text=True, timeout=WAIT_SECONDS, check=False)
        self.assertEqual(done.returncode, code, done.stderr)

    def ends(self, process, code):
        self.assertEqual(process.wait(WAIT_SECONDS), code, self.said())

    def values(self):
        return self.file("values").read_text().split() if self.file("values").exists() else []

    def drain(self, options="", script=KEEP, code=0):
        """Returns the values that one run with --until-end handles, in large batches."""
        if "--batch" not in options:
            options += " --batch=1000"
        self.file("values").unlink(missing_ok=True)
        self.ends(self.start(f"--until-end {options}", script), code)
        return self.values()

    def lag(self, code=0):
        return json.loads(self.ctl(f"lag {self.pair} -o json", code).stdout)["partitions"]

    def position(self):
        return self.ctl(f"get {self.group}:0 {self.topic}").stdout.strip()

    def store(self, value):
        self.ctl(f"put {self.group}:0 {self.topic}", stdin=value)

    def is_gone(self, *words):
        before = self.position()
        self.assertEqual(self.drain(code=1), [])
        said = self.said()
        for word in words:
            self.assertIn(word, said)
        self.assertEqual(self.position(), before)
        self.assertEqual(self.lag(10)[0]["state"], "gone")
