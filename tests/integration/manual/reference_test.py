"""Compares the tables of flags and topic settings in docs/reference.md, and the table of limits in
docs/operations/sizing.md, with the programs.

usage: reference_test.py QUORUMD QUORUMCTL
"""

import json
import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import case_report
import generated_stubs
import tables
from local_cluster import LocalCluster

QUORUMD, QUORUMCTL = (os.path.abspath(path) for path in sys.argv[1:3])
UNITS = {"ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000, "d": 86_400_000,
         "KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30}


def plain(value):
    """The value as the programs print it: "2s" becomes "2000"."""
    found = re.fullmatch(r"(\d+)([A-Za-z]+)", value)
    return str(int(found[1]) * UNITS[found[2]]) if found else value


def documented_defaults(kind):
    """The default of each name in the tables whose first columns are `kind` and "default"."""
    with open(os.path.join(generated_stubs.ROOT, "docs/reference.md"), encoding="utf-8") as page:
        found = re.findall(rf"^\| {kind} \| default \|.*\n.*\n((?:\|.*\n)+)", page.read(), re.M)
    defaults = {}
    for row in "".join(found).splitlines():
        names, default = row.split("|")[1:3]
        for name in re.findall(r"`(.*?)`", names):
            assert name not in defaults, f"{name} has two rows"
            defaults[name] = plain(default.strip(" `"))
    return defaults


class FlagsTest(unittest.TestCase):
    maxDiff = None

    def test_the_tables_are_current(self):
        for page, text in tables.from_programs(QUORUMD, QUORUMCTL).items():
            self.assertEqual(tables.read(page), text, "run ./dev generate --flags")

    def test_the_tables_have_every_flag_with_its_default(self):
        defaults = {}
        for verb in ([], ["serve"], ["format"], ["dump"], ["verify"], ["recover"]):
            text = subprocess.check_output([QUORUMD, *verb, "--help"], text=True)
            defaults.update(re.findall(r'^  (--[a-z-]+) \(\w+, default "?(.*?)"?\)$', text, re.M))
        self.assertEqual(documented_defaults("flag"), defaults)


class TopicSettingsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.environment = {"TMPDIR": folder, "XDG_CONFIG_HOME": folder}
        node = cls.enterClassContext(subprocess.Popen(
            [QUORUMD, "dev", "--listen-address=127.0.0.1:0"], env=os.environ | cls.environment,
            stdout=subprocess.PIPE, text=True))
        cls.addClassCleanup(node.kill)
        cls.environment["QUORUM_BOOTSTRAP"] = node.stdout.readline().strip().partition("=")[2]

    def create(self, topic, settings):
        flags = [f"--config={name}={value}" for name, value in settings.items()]
        return subprocess.run([QUORUMCTL, "topic", "create", topic, "-o", "json", *flags],
                              env=os.environ | self.environment, capture_output=True, text=True,
                              check=False)

    def settings_of_new(self, topic, settings):
        done = self.create(topic, settings)
        self.assertEqual(done.returncode, 0, done.stderr)
        return json.loads(done.stdout)["config"]

    def test_the_table_has_every_setting(self):
        refusal = self.create("unknown", {"unknown": "1"}).stderr
        listed = refusal.partition("the settings are")[2].splitlines()[0]
        self.assertCountEqual(documented_defaults("setting"), re.findall(r"\w+(?:\.\w+)+", listed))

    def test_giving_the_documented_defaults_changes_nothing(self):
        table = documented_defaults("setting")
        # A default may be the value of another setting.
        defaults = {name: table.get(value, value) for name, value in table.items()}
        # A topic shows some settings only under the policy that uses them.
        policies = [{}, {"cleanup.policy": "delete"}, {"cleanup.policy": "compact"},
                    {"cleanup.policy": "compact", "history.ms": "1h"}]
        bound = {"history.bytes": defaults.pop("history.bytes")}
        for number, policy in enumerate(policies):
            given = defaults | policy | (bound if "history.ms" in policy else {})
            self.assertEqual(self.settings_of_new(f"given{number}", given),
                             self.settings_of_new(f"omitted{number}", policy))


class LimitsTest(unittest.TestCase):
    def test_each_cause_of_throttling_has_one_row(self) -> None:
        page = Path(generated_stubs.ROOT, "docs/operations/sizing.md").read_text(encoding="utf-8")
        section = page.partition("# Which limit refuses a call\n")[2].partition("\n#")[0]
        documented = re.findall(r"`(\w+)`", "".join(re.findall(r"(?m)^\|(.*?)\|", section)))
        with tempfile.TemporaryDirectory() as folder, LocalCluster(QUORUMD, folder, 1) as cluster:
            cluster.start_node(1)
            metrics = cluster.await_page(1, "metrics", text="quorum_throttled_total{")
        self.assertCountEqual(documented,
                              re.findall(r'quorum_throttled_total\{cause="(.*?)"\}', metrics))


if __name__ == "__main__":
    case_report.main()
