"""`quorumctl seek` against a real node.

usage: quorumctl_seek_test.py QUORUMD QUORUMCTL
"""

import json
import re
import shutil
from collections.abc import Iterator
from contextlib import contextmanager

import case_report
from consume_case import PICKY, ConsumeCase, numbers
from local_cluster import wait_until

KEYS = "--keys --config=history.ms=1d"
REFUSED, NOTHING_MOVED = 5, 8
FUTURE = "2200-01-01T00:00Z"


class SeekCase(ConsumeCase):
    def seek(self, options: str, code: int = 0, partition: str = "") -> str:
        """Returns the messages."""
        return self.ctl(f"seek {self.topic}{partition} --group={self.group} {options}", code).stderr

    def stays(self, options: str, code: int, reason: str) -> None:
        before = self.ctl(f"list {self.group} -o json").stdout
        self.assertIn(reason, self.seek(options, code))
        self.assertEqual(self.ctl(f"list {self.group} -o json").stdout, before)

    @contextmanager
    def joined_as(self, name: str) -> Iterator[None]:
        """A member of Lead on the group's topic, as one that is written with stubs."""
        def has_member() -> bool:
            return bool(self.json(f"owners {self.group} --name={name}").get("members"))

        member = self.spawn(f"lead {self.group} --name={name} -- sleep 600")
        try:
            wait_until("the member has joined", has_member)
            yield
        finally:
            member.terminate()
            wait_until("the member has left", lambda: not has_member())

    def offset_of(self, value: str) -> str:
        lines = self.ctl(f"read {self.topic}:0 -o json-text").stdout.splitlines()
        return next(one["offset"] for one in map(json.loads, lines) if one["valueText"] == value)

    def skip(self, value: str) -> str:
        topic_id = self.json(f"topic describe {self.topic}")["topicId"]
        return f"--skip={self.offset_of(value)} --topic-id={topic_id}"

    def follow(self, message: str, code: int = 0) -> None:
        found = re.search(r"run: quorumctl (seek .*)\n", message)
        assert found, message
        self.paste(found[1], code)

    def back_up(self) -> None:
        shutil.rmtree(self.file("backup"), ignore_errors=True)
        self.ctl(f"backup {self.topic} --to={self.topic}.backup")

    def restore(self) -> None:
        self.ctl(f"restore --from={self.topic}.backup --replace")

    def put(self, values: list[str]) -> None:
        for value in values:
            self.ctl(f"put {self.topic} key {value}")


class SeekTest(SeekCase):
    def test_only_the_first_unread_record_is_skipped(self) -> None:
        self.create()
        self.append(["1", "poison", "2", "3"])
        self.assertEqual(self.drain("--batch=1", PICKY, 3), ["1"])
        self.stays(self.skip("2"), NOTHING_MOVED, "the first unread record has offset")
        self.stays(f"--skip={self.offset_of('poison')} --topic-id=999999", NOTHING_MOVED, "the id")
        self.stays(self.skip("poison") + " --dry-run", 0, "dry run")
        self.seek(self.skip("poison"))
        self.stays(self.skip("poison"), NOTHING_MOVED, "the first unread record has offset")
        self.assertEqual(self.drain(), ["2", "3"])
        self.stays(self.skip("poison"), NOTHING_MOVED, "no unread record")

    def test_a_repair_moves_only_expired_positions(self) -> None:
        self.create(2, "--config=cleanup.policy=delete")
        self.drain()
        self.append(["expired"])
        self.append(["kept"])
        self.append(["other"], 1)
        self.ctl(f"topic trim {self.topic}:0 --before={self.offset_of('kept')}")
        old, advice = self.position(), self.ctl(f"lag {self.pair}", 10).stderr
        done = self.ctl(f"seek {self.pair} --repair -o json")
        self.assertEqual(json.loads(done.stdout)["partitions"],
                         [{"partition": 0, "old": old, "new": self.position()}])
        self.assertIn("misses any unread records", done.stderr)
        self.assertCountEqual(self.drain(), ["kept", "other"])
        self.follow(advice, NOTHING_MOVED)
        self.assertEqual(self.drain(), [])

    def test_a_repair_never_repeats_every_record(self) -> None:
        self.create()
        self.append(["1", "2"])
        for value in ("797", '{"offset":"5000"}', '{"topicId":"999999","offset":"1"}',
                      json.dumps({"offset": self.offset_of("2"), "lastEpoch": "1000000"})):
            self.store(value)
            self.stays("--repair", REFUSED, "--to=earliest")
            self.seek("--to=earliest")
            self.assertEqual(self.drain(), ["1", "2"])

    def test_a_group_moves_to_a_time_an_offset_or_an_end(self) -> None:
        self.create(2)
        self.append(["1", "2"])
        self.append(["3"], 1)
        self.seek("--to=latest")
        self.assertEqual(self.drain(), [])
        for start in ("earliest", "1d"):
            self.seek(f"--to={start}")
            self.assertCountEqual(self.drain(), numbers(1, 3))
        self.seek(f"--to={self.offset_of('2')}", partition=":0")
        self.assertEqual(self.drain(), ["2"])
        self.seek("--to=earliest")
        self.seek(f"--to={FUTURE} --forward")
        self.assertEqual(self.drain(), [])
        self.assertIn("the log ends at", self.seek("--to=5000", REFUSED, ":0"))

    def test_a_time_skips_no_unread_record(self) -> None:
        self.create(2)
        self.append(["1"])
        self.stays(f"--to={FUTURE} --dry-run", 0, f"{self.topic}:0: no position was stored")
        self.drain()
        self.append(["2"])
        self.assertIn("--forward", self.seek(f"--to={FUTURE}", NOTHING_MOVED, ":0"))
        self.assertIn(f"{self.topic}:0: the position stays", self.seek(f"--to={FUTURE}"))
        self.assertEqual(self.drain(), ["2"])
        self.store("797")
        self.assertIn("misses any unread records", self.seek(f"--to={FUTURE}"))
        self.assertEqual(self.drain(), [])

    def test_a_time_stores_a_position_where_none_is(self) -> None:
        self.create()
        self.append(["old"])
        self.seek(f"--to={FUTURE}")
        self.append(["new"])
        self.assertEqual(self.drain("--from=latest"), ["old", "new"])

    def test_members_under_another_name_are_noticed(self) -> None:
        self.create()
        self.append(["1"])
        self.drain()
        for name in ("lead", self.group):
            with self.subTest(name), self.joined_as(name):
                for move in ("--to=earliest", "--repair"):
                    self.stays(move, REFUSED, f'under the name "{name}"')
                report = self.ctl(f"lag {self.pair} -o json")
                self.assertEqual(json.loads(report.stdout)["strayNames"], [name])
                self.assertIn(f"--name={name}", report.stderr)
                self.drain()
                self.assertIn(f"--name={name}", self.said())

    def test_members_of_another_input_are_no_strays(self) -> None:
        self.create()
        self.append(["1"])
        self.ctl("topic create second-input")
        # A position also names an input that the caller cannot see.
        self.ctl(f"put {self.group}:0 unseen-input", stdin='{"offset":"1"}')
        with self.joined_as("second-input"), self.joined_as("unseen-input"):
            self.assertEqual(self.seek("--to=earliest"), "")
            self.assertEqual((self.drain(), self.said()), (["1"], ""))
            self.assertEqual(self.ctl(f"lag {self.pair}").stderr, "")

    def test_a_move_forward_says_what_it_skips(self) -> None:
        self.create()
        self.append(numbers(1, 3))
        for target, last, left in (("latest", "3", []), (f"{FUTURE} --forward", "3", []),
                                   (self.offset_of("3"), "2", ["3"])):
            self.assertEqual(self.seek("--to=earliest"), "")
            self.assertIn(f"skips the unread records from offset {self.offset_of('1')} to "
                          f"{self.offset_of(last)}\n", self.seek(f"--to={target}"))
            self.assertEqual(self.drain(), left)

    def test_members_let_only_gone_positions_move(self) -> None:
        self.create(2)
        self.append(["1"])
        self.append(["2"], 1)
        self.drain()
        self.store("797")
        self.start()
        wait_until("the member has joined", lambda: "owner" in self.lag(10)[1])
        before = self.lag(10)[1]
        self.assertIn("the group has members", self.seek("--to=earliest", REFUSED))
        wait_until("the record is repeated", lambda: self.values().count("1") == 2)
        self.assertEqual(self.lag()[1], before)

    def test_bad_arguments_move_nothing(self) -> None:
        self.create(2)
        for options, reason in (("", "give one of"), ("--repair --to=latest", "give one of"),
                                ("--skip=1", "--topic-id"), ("--to=soon", "earliest, latest"),
                                ("--to=1", "one partition"), ("--repair --forward", "a time")):
            self.stays(options, 2, reason)
        self.assertIn("the last partition is 1", self.seek("--repair", 3, ":2"))
        self.refuses(f"seek {self.topic} --group=absent --repair", 3, "does not exist")
        self.ctl(f"topic alter {self.topic} --partitions=3")
        self.stays("--repair", REFUSED, "grow the group")


class RestoredSeekTest(SeekCase):
    def test_a_group_is_carried_over_once(self) -> None:
        self.create(2)
        self.append(["1"])
        self.drain()
        self.append(["2"])
        self.append(["3"], 1)
        skip = self.skip("2")
        self.back_up()
        self.restore()
        advice = self.seek("--repair", REFUSED)
        self.follow(advice)
        self.assertIn("the id", self.seek(skip, NOTHING_MOVED, ":0"))
        self.assertCountEqual(self.drain(), ["2", "3"])
        self.follow(advice, NOTHING_MOVED)
        self.assertIn("no append times", self.seek("--to=1h"))
        self.assertCountEqual(self.drain(), numbers(1, 3))

    def test_a_position_ahead_of_the_backup_skips_no_new_record(self) -> None:
        self.create()
        self.append(["saved"])
        self.back_up()
        self.append(["lost"] * 10)
        self.drain()
        # Without an epoch, only the offset shows that the position is ahead.
        position = json.loads(self.position())
        del position["lastEpoch"]
        self.store(json.dumps(position))
        self.restore()
        self.append(numbers(1, 30))
        advice = self.seek("--keep-offsets")
        self.is_gone("RECORDS_LOST")
        self.follow(advice)
        self.assertEqual(self.drain(), numbers(1, 30))

    def test_a_group_ahead_of_the_backup_continues_at_its_end(self) -> None:
        self.create()
        self.append(["saved"])
        self.back_up()
        self.append(["lost"] * 10)
        self.drain()
        self.restore()
        self.append(numbers(1, 30))
        self.follow(self.seek("--keep-offsets"))
        self.assertEqual(self.drain(), numbers(1, 30))

    def check_two_restores(self, new: list[str]) -> None:
        self.create()
        self.append(["saved"])
        self.back_up()
        self.append(["lost"] * 20)
        self.drain()
        self.restore()
        self.append(new)
        self.back_up()
        self.restore()
        self.seek("--keep-offsets")
        self.stays("--repair", REFUSED, "--to=earliest")
        self.seek("--to=earliest")
        self.assertEqual(self.drain(), ["saved", *new])

    def test_a_repair_skips_no_record_of_a_longer_log(self) -> None:
        self.check_two_restores(numbers(1, 30))

    def test_a_repair_skips_no_record_of_a_shorter_log(self) -> None:
        self.check_two_restores(numbers(1, 5))

    def test_a_new_topic_keeps_no_offsets(self) -> None:
        self.create()
        self.append(["old"])
        self.drain()
        self.ctl(f"topic delete {self.topic}")
        self.ctl(f"topic create {self.topic}")
        self.append(numbers(1, 5))
        self.stays("--keep-offsets", REFUSED, "was not restored")
        self.stays("--repair", REFUSED, "--to=earliest")

    def test_a_repair_says_that_it_skips_restored_keys(self) -> None:
        self.create(options=KEYS)
        self.drain()
        self.put(["unread"])
        self.back_up()
        self.restore()
        self.put(["new"])
        self.stays("--keep-offsets", REFUSED, "--repair")
        said = self.seek("--repair")
        self.assertIn("skips all unread changes", said)
        self.assertNotIn("repeat", said)
        self.assertEqual(self.drain(), ["new"])

    def test_a_new_group_is_repaired_only_if_the_snapshot_has_records(self) -> None:
        self.create(2, KEYS)
        self.put(["folded"])
        full = self.json(f"get {self.topic} key")["partition"]
        self.back_up()
        self.restore()
        self.put(["new"])
        self.assertEqual([one["partition"] for one in self.lag(10) if one["state"] == "gone"],
                         [full])
        moves = self.json(f"seek {self.pair} --repair")["partitions"]
        self.assertEqual([one["partition"] for one in moves], [full])
        self.assertEqual(self.drain(), ["new"])


if __name__ == "__main__":
    case_report.main()
