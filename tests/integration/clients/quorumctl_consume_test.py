"""`quorumctl consume`, and positions in a restored log, against a real node.

usage: quorumctl_consume_test.py QUORUMD QUORUMCTL
"""

import json
import re
import signal

import case_report
from consume_case import GROUP, PICKY, SLOW, ConsumeCase, numbers
from local_cluster import wait_until


class ConsumeTest(ConsumeCase):
    def test_each_run_resumes_all_partitions(self):
        self.ctl(f"topic create {self.topic} --partitions=3")
        self.append(numbers(1, 100))
        self.append(numbers(101, 120), 2)
        values = self.drain("--create")
        self.assertIn("created the group", self.said())
        # A shorter grace would let the command of a disconnected member overtake the next one.
        config = self.json(f"topic describe {self.group}")["config"]
        self.assertEqual(config.get("lead.grace.ms"), "10000")
        self.assertCountEqual(values, numbers(1, 120))
        self.assertEqual([value for value in values if int(value) <= 100], numbers(1, 100))
        self.assertEqual((self.drain("--create"), self.said()), ([], ""))
        self.append(["new"], 1)
        self.assertEqual(self.drain(), ["new"])

    def test_batches_double_up_to_their_limit(self):
        self.create()
        self.append(numbers(1, 20))
        self.assertEqual(self.drain("--batch=5 --kill-after=5m", 'wc -l >>"$TOPIC.values"'),
                         ["1", "2", "4", "5", "5", "3"])

    def test_batches_stay_within_a_third_of_kill_after(self):
        self.create()
        self.append(numbers(1, 15))
        script = 'count=$(wc -l); echo $count >>"$TOPIC.values"; test $count -lt 4 || sleep 2'
        self.assertNotIn("8", self.drain("--kill-after=3s", script))

    def test_the_command_gets_the_variables_of_its_grant(self):
        self.create()
        self.append(["1"])
        script = "echo $QUORUM_LEAD_TOPIC $QUORUM_LEAD_MEMBER $QUORUM_LEAD_PRODUCER_ID"
        topic, member, producer = self.drain("--member=m", script + ' >"$TOPIC.values"')
        self.assertEqual((topic, member), (self.group, "m"))
        self.assertNotEqual(producer, "0")

    def test_a_command_that_reads_one_line_misses_no_record(self):
        self.create()
        self.append(numbers(1, 20))
        self.ends(self.start("--until-end", 'read -r id; echo "$id" >>"$TOPIC.values"'), 0)
        self.assertEqual((self.values(), self.said()), (numbers(1, 20), ""))

    def test_a_backlog_gets_one_warning_unless_the_batch_is_chosen(self):
        self.create(2)
        for partition in (0, 1):
            self.append(numbers(1, 600), partition)
        for option, warnings in (("", 1), ("--batch=1", 0)):
            self.ends(self.start(f"--until-end {option}", "exit 3"), 3)
            self.assertEqual(self.said().count("add --batch=1000"), warnings)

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
        skip = wait_until("a record fails alone", self.advice)
        self.append(["other"], 1)
        wait_until("the other partition goes on", lambda: "other" in self.values())
        self.assertEqual(self.values(), [*numbers(1, 5), "other"])
        self.paste(skip)
        wait_until("the record is skipped", lambda: "6" in self.values())
        self.assertEqual(self.values(), [*numbers(1, 5), "other", "6"])
        self.paste(skip, 8)

    def test_a_bad_record_starves_no_other_partition(self):
        self.create(3)
        self.append(["poison"])
        self.append(numbers(1, 300), 1)
        self.append(numbers(301, 600), 2)
        self.assertCountEqual(self.drain(script=PICKY, code=3), numbers(1, 600))

    def test_a_signal_from_outside_blames_no_record(self):
        self.create()
        self.append(["1"])
        for name in ("TERM", "INT", "HUP", "PIPE"):
            self.drain(script=f"kill -{name} $$", code=128 + signal.Signals["SIG" + name])
            self.assertNotIn("skip", self.said())
        self.drain(script="kill -SEGV $$", code=128 + signal.SIGSEGV)
        self.assertIn("to skip the record", self.said())

    def test_a_failure_after_a_stop_blames_no_record(self):
        self.create()
        self.append(["1"])
        process = self.start("--kill-after=5m", SLOW + "; exit 3")
        wait_until("the command runs", self.file("began").exists)
        process.terminate()
        wait_until("the member leaves", lambda: "leaving" in self.ctl(
            f"owners {self.group} --name={self.topic}").stdout)
        self.file("go").touch()
        self.ends(process, -signal.SIGTERM)
        self.assertIn("exit code 3", self.said())
        self.assertNotIn("skip", self.said())

    def test_each_change_of_a_key_arrives_and_a_deletion_shows(self):
        self.create(options="--keys --config=history.ms=1d")
        for line in ("put {} k v", "put {} k w", "delete {} k"):
            self.ctl(line.format(self.topic))

        def shown(form):
            self.ctl(f"delete {self.group}:0 {self.topic}", None)
            return self.ctl(f"consume {self.pair} --until-end {form} -- cat")

        self.assertEqual(self.lag()[0]["state"], "behind")
        changes = map(json.loads, shown("-o json-text").stdout.splitlines())
        self.assertEqual([change.get("valueText") for change in changes], ["v", "w", None])
        self.assertRegex(shown("").stdout, r"k +\(tombstone\)\n$")
        self.assertEqual(shown("-o raw -K =").stdout, "k=v\nk=w\nk\n")
        self.assertIn("a deletion as an empty line", shown("-o raw").stderr)
        self.assertEqual(self.lag()[0]["state"], "current")

    def test_a_member_without_a_node_says_so(self):
        self.create()
        self.ctl(f"topic alter {self.group} --config=lead.timeout.ms=10000")
        self.append(["1"])
        self.start()
        wait_until("the record is handled", self.values)
        with self.cluster.frozen(1):
            wait_until("the member warns", lambda: re.search("warning: .*blocked", self.said()))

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

    def test_a_store_interval_saves_writes_and_repeats_nothing(self):
        self.create()
        self.append([*numbers(1, 20), "poison", "21"])
        self.assertEqual(self.drain("--batch=1 --store-interval=24h", PICKY, 3), numbers(1, 20))
        # The start, the position at the failure, and one more if an interval has just ended.
        self.assertLessEqual(len(self.ctl(f"read {self.group}:0").stdout.splitlines()), 3)
        self.paste(self.advice())
        self.assertEqual(self.drain("--store-interval=24h"), ["21"])
        self.assertEqual(self.drain("--store-interval=0"), [])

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
                                      ("small", GROUP, "--partitions=2 --force -- small")):
            self.ctl(f"topic create {name} {options}")
            self.refuses(f"consume {self.topic} --group={name} --create -- true", 5, reason)
        self.refuses(f"consume hashed --group={self.group} --create -- true", 5, "history.ms")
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
        self.paste(self.advice())
        self.assertEqual(self.drain("--from=latest"), ["3"])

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
        self.ctl(re.search(r"grow the group, run: quorumctl (.*)\n", self.said())[1])
        self.lag()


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
            self.assertEqual("no append times" in self.said(), "since" in start)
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
        for appended, why in ((numbers(1, 2), "the log ends at"), (numbers(3, 30), "RECORDS_LOST")):
            self.append(appended)
            self.is_gone(why, "--repair")
            self.assertIn("RECORDS_LOST", self.lag(10)[0]["reason"])
        self.paste(self.advice())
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
