"""Runs docs/consume.md as it is written, and then its programs under faults.

usage: consume_test.py QUORUMD QUORUMCTL PROMTOOL
"""

import json
import os
import re
import subprocess
import sys
import tempfile
import textwrap
import unittest
from pathlib import Path

import case_report
import first_hour_test
import operations_document
from generated_stubs import ROOT
from operations_document import Block, Shell

PROMTOOL = os.path.abspath(sys.argv[3])
PAGE = Path(ROOT, "docs/consume.md").read_text()
RULES = Path(ROOT, "deploy/chart/monitoring/rules.yaml")
FENCED = re.compile(r"(?s)```(\w+)\n(.*?)```")
RECORDS = re.compile(r"\b(?:ann|bob|eve|joe|declined|kim|lea)\b")
NODES = "127.0.0.1:7101,127.0.0.1:7102,127.0.0.1:7103"
# `feed TOPIC FIRST LAST` appends numbers, the even ones to partition 0.
HELPERS = """
feed() { seq $2 2 $3 | quorumctl append $1:$(($2 % 2)); seq $(($2 + 1)) 2 $3 |
  quorumctl append $1:$((($2 + 1) % 2)); }
values() { quorumctl tail $1 --until-end -o json-text |
  jq -r 'select(.keyText != "_position").valueText'; }
is_current() { quorumctl lag $1 --group=$2 -o json |
  jq -e 'all(.partitions[]; .state == "current")'; }
await() { until eval "$1"; do sleep 0.2; done; }
"""


def download():
    """The page downloads these on first use, but the test has no network."""
    subprocess.run(["bash", "-ec", """
        ./dev toolchain grpcurl bazel cxx python
        "$(./dev toolchain go)/bin/go" list -C client/examples/go -buildvcs=false -deps ./pipeline
    """], cwd=ROOT, check=True, stdout=subprocess.DEVNULL)


def blocks(title):
    section = FENCED.sub("", PAGE).split(f"\n## {title}\n")[1].split("\n## ")[0]
    return list(operations_document._blocks(section))


class ConsumeTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.clone = folder / "clone"
        first_hour_test.make_clone(cls.clone)
        cls.shell = cls.enterClassContext(Shell(str(folder), [first_hour_test.QUORUMCTL]))
        cls.bash(f"""
            set -u
            unset QUORUM_CLUSTER_DIR
            cd {cls.clone}
            modules=$("$(./dev toolchain go)/bin/go" env GOMODCACHE)
            export GOPROXY=file://$modules/cache/download GOSUMDB=off no_proxy=127.0.0.1
            export TMPDIR={folder}
            ./dev up --detach
        """)
        cls.printed = {title: [cls.shell.run(block) for block in blocks(title)]
                       for title in re.findall(r"(?m)^## (.*)", PAGE)}
        cls.bash(f"export QUORUM_BOOTSTRAP={NODES}\n{HELPERS}")

    @classmethod
    def bash(cls, commands, *expected):
        return cls.shell.run(Block(commands, expected))

    def test_no_step_of_the_page_repeats_a_record(self):
        for title, step, wanted in [("With any command", 1, ["joe"]),
                                    ("Under systemd or cron", 0, []),
                                    ("Move a position", 1, ["kim"]),
                                    ("Move a position", 3, ["lea"])]:
            self.assertEqual(RECORDS.findall(self.printed[title][step]), wanted, title)
        self.assertCountEqual(RECORDS.findall(self.printed["Move a position"][2]),
                              ["ann", "bob", "joe", "eve", "declined", "kim"])
        self.assertEqual(self.bash("./dev ctl consume payments --group=billing --until-end -- "
                                   "cat 2>/dev/null"), "")

    def test_the_quoted_programs_are_the_examples(self):
        def stripped(text):
            return "\n".join(line.strip() for line in text.splitlines())

        quotes = re.findall(r"(?s)\]\((\S+)\):\n\n```(?:go|python)\n(.*?)```", PAGE)
        self.assertEqual(len(quotes), 4)
        for path, quote in quotes:
            self.assertIn(stripped(quote), stripped(Path(ROOT, "docs", path).read_text()), path)

    def test_the_consumer_in_go_repeats_nothing_after_sigterm(self):
        self.bash("""
            quorumctl topic create orders
            "$(./dev toolchain go)/bin/go" build -C client/examples/go -o "$PWD/charge" ./consume
        """)
        for order in ("tea", "cake"):
            self.bash(f"""
                quorumctl append orders:0 {order}
                ./charge {NODES} >charged & member=$!
                await 'grep {order} charged'
                kill $member
                wait $member
            """)
            self.assertEqual(self.bash("cat charged"), f"{order}\n")

    def test_the_shipped_alert_reads_the_file_of_the_page(self):
        lines = (self.clone / ".quorum/lag.prom").read_text().splitlines()
        samples = dict(line.split() for line in lines if not line.startswith("#"))
        labels = '{group="billing",topic="payments",partition="1",cluster="dev"}'
        age, blocked = (f"quorumctl_consumer_{name}{labels}" for name in ("lag_seconds", "blocked"))
        self.assertGreater(float(samples[age]), 0)
        self.assertEqual(float(samples[age.replace('"1"', '"0"')]), 0)
        # The clock of promtool starts at 0.
        samples |= {age: 1, 'quorumctl_lag_timestamp_seconds{cluster="dev"}': 0}
        cases = [(samples, 0), (samples | {age: 601}, 1), (samples | {blocked: 1}, 1), ({}, 0)]
        alerts = 'ALERTS{alertname="QuorumConsumerGroupStuck",alertstate="firing"}'
        (self.clone / "cases.json").write_text(json.dumps({"rule_files": [str(RULES)], "tests": [{
            "interval": "1m",
            "input_series": [{"series": name, "values": f"{value}+0x10"}
                             for name, value in series.items()],
            "promql_expr_test": [{
                "expr": f"count({alerts}) or vector(0)", "eval_time": "8m",
                "exp_samples": [{"labels": "{}", "value": firing}]}],
        } for series, firing in cases]}))
        self.bash(f"{PROMTOOL} test rules cases.json")

    def test_the_job_reports_a_position_that_is_gone(self):
        export = blocks("Watch the lag")[1].commands.replace("/lag.", "/x.")
        self.bash(f"""
            quorumctl topic create gone --partitions=2 --config=cleanup.policy=compact
            quorumctl put gone:0 payments '{{"offset":"1000"}}'
            (set +e; {export})
            cat .quorum/x.prom
        """, 'consumer_blocked{group="gone",topic="payments",partition="0",cluster="dev"} 1')

    def test_the_job_keeps_its_last_report_if_lag_prints_nothing(self):
        export = blocks("Watch the lag")[1].commands.replace("/lag.", "/kept.")
        self.bash(f"""
            (set +e; {export})
            (set +e; export QUORUM_TLS_DIR=absent; {export}; [ ! -s .quorum/kept.new ])
            cat .quorum/kept.prom
        """, "quorumctl_lag_timestamp_seconds")

    def test_a_stop_as_the_page_advises_lets_the_command_finish(self):
        unit = re.search(r"(?m)^ExecStart=quorumctl (.*) /opt/", PAGE)[1]
        stopped = re.search(r"SuccessExitStatus=(\d+)", PAGE)[1]
        cron = blocks("Under systemd or cron")[0].commands.removesuffix(" cat")
        self.bash("quorumctl topic create stops; quorumctl topic create stops-group "
                  "--config=cleanup.policy=compact")
        # KillMode=mixed signals the main process alone, and `timeout` passes a signal on.
        for launcher in (f"quorumctl {unit}", cron):
            command = launcher.replace("payments", "stops").replace("billing", "stops-group")
            command = command.removesuffix(" --")
            self.bash(f"""
                rm -f began stopped finished
                quorumctl append stops:0 slow
                {command} --kill-after=5m -- sh -c 'cat; touch began
                  until [ -e stopped ]; do sleep 0.1; done; touch finished' & member=$!
                await '[ -e began ]'
                kill $member
                touch stopped
                wait $member || [ $? = {stopped} ]
                [ -e finished ]
                is_current stops stops-group
            """)

    def test_a_handler_gets_the_headers(self):
        self.bash("""
            quorumctl topic create traced
            quorumctl append traced:0 --header=traceparent=00-abc order
            quorumctl consume traced --group=tracer --create --until-end -o json-text -- cat
        """, "traceparent", "00-abc")

    def through_faults(self, program, topic, count):
        """Two copies read 900 numbers. One is frozen until the other has taken over, which is then
        killed. `count` prints how many numbers have arrived."""
        self.bash(textwrap.dedent(f"""
            member=a; {program} & first=$!
            member=b; {program} & second=$!
            feed {topic} 1 300
            await '(( $({count}) > 0 ))'
            kill -STOP $first
            feed {topic} 301 600
            await '(( $({count}) >= 600 ))'
            feed {topic} 601 900 & feeding=$!
            kill -CONT $first
            kill -KILL $second
            wait $feeding
            await '(( $({count}) >= 900 ))'
        """))

    def test_the_pipeline_writes_each_result_once(self):
        self.bash("for topic in in out; do quorumctl topic create $topic --partitions=2 "
                  "--config=lead.timeout.ms=3s --config=lead.grace.ms=300; done")
        self.through_faults(f".quorum/pipeline {NODES} in out", "in",
                            "values out | sort -u | wc -l")
        self.bash("kill $first; wait $first")
        for partition in range(2):
            self.assertEqual(self.bash(f"values out:{partition}"),
                             self.bash(f"values in:{partition}"))

    def test_the_pipeline_stops_at_a_refused_result(self):
        # In upper case, each of these bytes becomes a replacement character of three bytes.
        self.bash(f"""
            for topic in big small; do quorumctl topic create $topic; done
            {{ echo a; head -c 500000 /dev/zero | tr '\\0' '\\377'; echo; echo b; }} |
              quorumctl append big:0 --batch=1
            .quorum/pipeline {NODES} big small 2>refusals & pipeline=$!
            await '(( $(grep -c "will restart" refusals) > 2 ))'
            kill $pipeline
        """)
        self.assertEqual(self.bash("values small"), "A\n")

    def test_the_pipeline_fails_if_its_output_lacks_a_partition(self):
        self.bash(f"""
            quorumctl topic create narrow
            quorumctl topic create wide --partitions=2
            timeout 300 .quorum/pipeline {NODES} wide narrow 2>&1 || echo "exit code $?"
        """, "wide has 2, and narrow has 1", "exit code 1")
        self.bash(f"""
            quorumctl topic create growing
            quorumctl append growing:0 a
            timeout 300 .quorum/pipeline {NODES} growing narrow 2>&1 & pipeline=$!
            await '[[ $(values narrow) == A ]]'
            quorumctl topic alter growing --partitions=2
            wait $pipeline || echo "exit code $?"
        """, "growing has 2, and narrow has 1", "exit code 1")

    def test_the_pipeline_refuses_the_snapshot_of_a_compacted_input(self):
        self.bash(f"""
            quorumctl topic create folded --config=cleanup.policy=compact
            quorumctl topic create unfolded
            quorumctl append folded --key=k v
            quorumctl backup folded --to=folded-backup
            quorumctl restore folded --from=folded-backup --replace
            timeout 300 .quorum/pipeline {NODES} folded unfolded 2>&1 || true
        """, "the input is compacted")
        self.assertEqual(self.bash("values unfolded"), "")


if __name__ == "__main__":
    if "QUORUM_OPERATIONS" not in os.environ:
        download()
    operations_document.enter_namespaces("--mount-proc")
    case_report.main()
