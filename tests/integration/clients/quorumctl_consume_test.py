"""`quorumctl consume` and `quorumctl lag`, and positions in a restored log, against a real node.

usage: quorumctl_consume_test.py QUORUMD QUORUMCTL
"""

import json
import re
import shlex
import signal
import subprocess
from pathlib import Path

import case_report
import generated_stubs
from local_cluster import WAIT_SECONDS, LocalCluster, wait_until
from quorumctl_case import QUORUMCTL, QUORUMD, QuorumctlCase

# No member is silent for so long by accident.
GROUP = "--config=cleanup.policy=compact --config=lead.timeout.ms=300000"
KEEP = 'cat >>"$TOPIC.values"'
PICKY = 'batch=$(cat); case $batch in *poison*) exit 3;; esac; echo "$batch" >>"$TOPIC.values"'
SLOW = 'touch "$TOPIC.began"; until test -e "$TOPIC.go"; do sleep 0.05; done; ' + KEEP


def numbers(first, last):
    return [str(number) for number in range(first, last + 1)]


class ConsumeCase(QuorumctlCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        generated_stubs.make(str(cls.folder / "stubs"))
        cls.cluster = cls.enterClassContext(LocalCluster(QUORUMD, str(cls.folder), nodes=1))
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

    def start(self, options="", script=KEEP):
        with self.file("err").open("w") as errors:
            process = self.enterContext(subprocess.Popen(
                [QUORUMCTL, "consume", *f"{self.pair} -o raw {options}".split(), "--", "sh", "-c",
                 script], stderr=errors, cwd=self.folder,
                env=self.environment | {"TOPIC": self.topic}))
        self.addCleanup(process.kill)
        return process

    def said(self):
        return self.file("err").read_text()

    def ends(self, process, code):
        self.assertEqual(process.wait(WAIT_SECONDS), code, self.said())

    def values(self):
        return self.file("values").read_text().split() if self.file("values").exists() else []

    def drain(self, options="", script=KEEP, code=0):
        """Returns the values that one run with --until-end handles."""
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


class ConsumeTest(ConsumeCase):
    def test_each_run_resumes_all_partitions(self):
        self.ctl(f"topic create {self.topic} --partitions=3")
        self.append(numbers(1, 100))
        self.append(numbers(101, 120), 2)
        values = self.drain("--create")
        self.assertIn("created the group", self.said())
        self.assertCountEqual(values, numbers(1, 120))
        self.assertEqual([value for value in values if int(value) <= 100], numbers(1, 100))
        self.assertEqual((self.drain("--create"), self.said()), ([], ""))
        self.append(["new"], 1)
        self.assertEqual(self.drain(), ["new"])

    def test_batches_double_up_to_their_limit(self):
        self.create()
        self.append(numbers(1, 20))
        self.assertEqual(self.drain("--batch=5", 'wc -l >>"$TOPIC.values"'),
                         ["1", "2", "4", "5", "5", "3"])

    def test_the_command_gets_the_lines_of_tail(self):
        self.create()
        self.ctl(f"append {self.topic}:0 --key=k -H h=1 v")
        for form in ("-o table --print-headers", "-o json", "-o json-text", "-o raw -K ="):
            self.ctl(f"delete {self.group}:0 {self.topic}", None)
            self.assertEqual(self.ctl(f"consume {self.pair} --until-end {form} -- cat").stdout,
                             self.ctl(f"tail {self.topic} --until-end {form}").stdout)

    def test_a_backlog_that_leaves_the_stream_arrives_whole(self):
        self.create()
        self.append([value.ljust(20_000) for value in numbers(1, 600)])
        self.assertEqual(self.drain(), numbers(1, 600))

    def test_a_command_may_ignore_its_input(self):
        self.create()
        self.append(["x" * 500_000])
        self.drain(script="true")
        self.assertEqual(self.lag()[0]["state"], "current")

    def test_a_bad_record_fails_alone_until_it_is_skipped(self):
        self.create(2)
        self.append([*numbers(1, 5), "poison", "6"])
        self.start(script=PICKY)
        skip = wait_until("a record fails alone",
                          lambda: re.search(r"run: quorumctl (put .*)\n", self.said()))
        self.append(["other"], 1)
        wait_until("the other partition goes on", lambda: "other" in self.values())
        self.assertEqual(self.values(), [*numbers(1, 5), "other"])
        self.ctl(" ".join(shlex.split(skip[1])))
        wait_until("the record is skipped", lambda: "6" in self.values())
        self.assertEqual(self.values(), [*numbers(1, 5), "other", "6"])

    def test_a_failure_ends_a_run_with_its_code(self):
        self.create()
        self.append(["1", "poison"])
        self.assertEqual(self.drain(script=PICKY, code=3), ["1"])
        self.refuses(f"consume {self.pair} -- ./missing", 127, "did not start")
        self.assertEqual(self.drain(), ["poison"])

    def test_a_stop_lets_the_command_finish(self):
        self.create()
        self.append(["1", "2"])
        process = self.start("--kill-after=5m --member=m", SLOW)
        wait_until("the command runs", self.file("began").exists)
        self.assertEqual(self.lag()[0]["owner"], "m")
        process.terminate()
        wait_until("the member leaves", lambda: "leaving" in self.ctl(
            f"owners {self.group} --name={self.topic}").stdout)
        self.file("go").touch()
        self.ends(process, -signal.SIGTERM)
        self.assertEqual((self.values(), self.said()), (["1"], ""))
        self.assertEqual(self.drain(), ["2"])

    def test_a_killed_command_stores_nothing(self):
        self.create()
        self.append(["1"])
        process = self.start("--kill-after=100ms", SLOW)
        wait_until("the command runs", self.file("began").exists)
        process.terminate()
        self.ends(process, -signal.SIGTERM)
        self.assertIn("killed after --kill-after", self.said())
        self.assertEqual(self.drain(), ["1"])

    def test_a_run_waits_for_the_partitions_of_a_killed_member(self):
        self.create(2)
        self.ctl(f"topic alter {self.group} --config=lead.grace.ms=3000")
        self.append(["1"])
        self.append(["2"], 1)
        process = self.start(script=SLOW)
        wait_until("the command runs", self.file("began").exists)
        process.kill()
        self.assertCountEqual(self.drain(), ["1", "2"])

    def test_the_start_counts_only_without_a_position(self):
        self.create()
        self.append(["old"])
        self.assertEqual(self.drain("--from=latest"), [])
        self.append(["new"])
        self.assertEqual(self.drain("--from=latest"), ["new"])
        self.ctl(f"delete {self.group}:0 {self.topic}")
        self.assertEqual(self.drain("--since=1d"), ["old", "new"])

    def test_two_inputs_share_a_group(self):
        self.create(2)
        self.append(["1"], 1)
        self.ctl("topic create second_input --partitions=2")
        self.spawn(f"consume second_input --group={self.group} -- true")
        wait_until("the other member has joined",
                   lambda: self.json(f"owners {self.group} --name=second_input")["members"])
        self.assertEqual(self.drain(), ["1"])

    def test_topics_that_do_not_fit_are_refused(self):
        self.ctl(f"topic create {self.topic} --partitions=2")
        self.refuses(f"consume {self.pair} -- true", 3, "--create")
        self.refuses(f"lag {self.pair}", 3, "--create")
        self.refuses(f"consume {self.topic} --group={self.topic} -- true", 5, "input itself")
        for name, options, reason in (("plain", "--partitions=2", "not compacted"),
                                      ("hashed", "--partitions=2 --keys", "key.partitioner"),
                                      ("small", GROUP, "topic alter small --partitions=2")):
            self.ctl(f"topic create {name} {options}")
            self.refuses(f"consume {self.topic} --group={name} --create -- true", 5, reason)
        self.refuses(f"consume hashed --group={self.group} --create -- true", 5, "watch")
        self.refuses(f"consume absent --group={self.group} --create -- true", 3, "absent")
        self.ctl(f"topic describe {self.group}", 3)

    def test_a_gone_position_is_never_overwritten(self):
        self.create(options="--config=cleanup.policy=delete")
        self.append(["1"])
        self.drain()
        position = self.position()
        self.store("797")
        self.is_gone("is no position")
        self.store('{"offset":"5000"}')
        self.is_gone("the log ends at offset")
        self.store('{"topicId":"1","offset":"1"}')
        self.is_gone("TOPIC_REPLACED")
        self.store('{"offset":"1","lastEpoch":"1000000"}')
        self.is_gone("the log has only reached epoch")
        self.store(position)
        self.append(["2"])
        end = self.json(f"offsets {self.topic}:0")["latestOffset"]
        self.ctl(f"topic trim {self.topic}:0 --before={end}")
        self.append(["3"])
        self.is_gone(f"below offset {end} were removed")
        self.ctl(re.search(r"run: quorumctl (delete .*)\n", self.said())[1])
        self.assertEqual(self.drain(), ["3"])

    def test_growth_is_followed_until_the_input_outgrows_the_group(self):
        self.create()
        process = self.start("--from=latest")
        wait_until("a position is stored", lambda: "offset" in self.lag()[0])
        for topic in (self.group, self.topic):
            self.ctl(f"topic alter {topic} --partitions=2 --force")
        self.append(["first"], 1)
        wait_until("the new partition is read", lambda: self.values() == ["first"])
        self.ctl(f"topic alter {self.topic} --partitions=3")
        self.ends(process, 1)
        self.assertEqual([entry["state"] for entry in self.lag(10)],
                         ["current", "current", "uncovered"])
        self.ctl(re.search(r"grow the group: quorumctl (.*)\n", self.said())[1])
        self.lag()

    def test_lag_counts_from_the_first_unread_record(self):
        self.create(2)
        self.append(["1"])
        self.assertEqual([(entry["state"], entry["behind"]) for entry in self.lag()],
                         [("behind", "1"), ("current", "0")])
        self.drain()
        self.ctl(f"lag {self.pair} --max-age=0")
        # The age is that of the append, and a control record is no record.
        self.ctl(f"append {self.topic}:0 --producer=p --input=json",
                 stdin='{"valueText":"2","timestampMs":"1000"}\n')
        first = self.lag()[0]
        self.assertEqual((first["state"], first["behind"]), ("behind", "1"))
        self.ctl(f"lag {self.pair} --max-age=30d")
        self.refuses(f"lag {self.pair} --max-age=0", 10, f"{self.topic}:0 has an unread record")


class RestoredTest(ConsumeCase):
    def restore(self):
        return self.json(f"restore --from={self.topic}.backup --replace")

    def back_up(self):
        self.ctl(f"backup {self.topic} --to={self.topic}.backup")

    def carry_over(self, restored):
        self.store(json.dumps(json.loads(self.position()) | {"topicId": restored["topicId"]}))

    def test_a_position_is_carried_over(self):
        self.create()
        self.append(numbers(1, 40))
        self.drain()
        self.append(numbers(41, 50))
        self.back_up()
        restored = self.restore()
        self.is_gone(restored["topicId"])
        self.carry_over(restored)
        self.assertEqual(self.lag()[0]["state"], "behind")
        self.assertEqual(self.drain(), numbers(41, 50))

    def test_a_new_group_stops_and_resumes_among_restored_records(self):
        self.create()
        self.append([*numbers(1, 3), "poison", "4"])
        self.back_up()
        self.restore()
        for start in ("--from=earliest", "--since=1d"):
            self.assertEqual(self.drain(start, PICKY, 3), numbers(1, 3))
            self.assertEqual(self.drain(start), ["poison", "4"])
            self.ctl(f"delete {self.group}:0 {self.topic}")

    def test_a_reader_ahead_of_the_backup_skips_nothing(self):
        self.create()
        self.append(["saved"])
        self.back_up()
        self.append(["lost"] * 10)
        self.drain()
        self.ctl(f"topic delete {self.topic}")
        restored = self.restore()
        self.assertGreater(int(self.json(f"offsets {self.topic}:0")["leaderEpoch"]), 1000)
        self.carry_over(restored)
        # First the position lies above the end, and then among the new records.
        for appended in (numbers(1, 2), numbers(3, 30)):
            self.append(appended)
            self.is_gone("RECORDS_LOST", "to continue at the restored end, run: quorumctl put")
        self.store(json.dumps({"topicId": restored["topicId"],
                               "offset": restored["endOffsets"][0]}))
        self.assertEqual(self.drain(), numbers(1, 30))

    def test_tail_and_read_start_at_an_offset_with_the_id(self):
        self.create()
        self.append(numbers(1, 50))
        self.assertEqual(self.ctl(f"offsets {self.topic}").stderr, "")
        lines = self.ctl(f"read {self.topic}:0 -o json").stdout.splitlines()
        offset = json.loads(lines[45])["offset"]
        self.back_up()
        named = f"--id={self.restore()['topicId']}"
        for verb in ("read", "tail --until-end"):
            line = f"{verb} {self.topic}:0 -o raw"
            bare = self.ctl(f"{line} --from={offset}")
            self.assertEqual(bare.stdout.split(), numbers(1, 50))
            self.assertIn(named, bare.stderr)
            exact = self.ctl(f"{line} --from={offset} {named}")
            self.assertEqual((exact.stdout.split(), exact.stderr), (numbers(46, 50), ""))
            self.assertIn("beyond the end", self.ctl(f"{line} --from=500").stderr)
        self.assertEqual(
            self.ctl(f"tail {self.topic}:0 --from={offset} {named} --until=1h").stdout, "")
        self.refuses(f"tail {self.topic}:0 --since=1h --until-end", 0, "no append times")
        self.refuses(f"offsets {self.topic}", 0, "restored records lie below")


if __name__ == "__main__":
    case_report.main()
