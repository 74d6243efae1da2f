"""Tests `quorumctl history`, `get --at` and `list --at`, and how far back they say they reach.

usage: quorumctl_history_test.py QUORUMD QUORUMCTL
"""

import os
import pty
import re
import subprocess

import case_report
from history_case import DAY, KEPT, KEPT_LEASES, HistoryCase, mark, ms_of, offsets, text_of
from keyed_calls import COMPACT
from local_cluster import WAIT_SECONDS, wait_until
from quorumctl_case import QUORUMCTL


class HistoryCommandsTest(HistoryCase):
    node_count = 1

    def lines(self, line):
        return [row.split() for row in self.ctl(line).stdout.splitlines()]

    def test_the_options_take_the_printed_times(self):
        (keys,) = self.create("cfg", config=KEPT)
        for value in ("blue", "red"):
            keys.put("color", value)
            mark()
        keys.must("Delete", key="color")
        keys.put("colors", "2")
        lines = self.lines("history cfg color")
        self.assertEqual([line[1:] for line in lines],
                         [["put", "color", "blue"], ["put", "color", "red"], ["delete", "color"]])
        blue, red, deleted = (line[0] for line in lines)
        self.assertEqual(red, text_of(ms_of(red)))
        self.assertEqual(self.lines(f"history cfg color --since={red} --until={deleted}"),
                         lines[1:2])
        for at, value in ((blue, "blue"), (text_of(ms_of(red) - 1), "blue"), (red, "red")):
            self.assertEqual(self.ctl(f"get cfg color --at={at}").stdout, f"{value}\n")
        for at in ("10m", deleted, "now"):
            self.ctl(f"get cfg color --at={at}", 3)
        for words in ("", "--prefix=col", "col --prefix", "--since=10m --until=now"):
            self.assertEqual(len(self.lines(f"history cfg {words}")), 4, words)
        self.assertEqual(self.lines("history cfg color --keys-only"), [line[:3] for line in lines])
        self.assertEqual([(ms_of(row["time"]), row.get("valueText"), row.get("deleted", False))
                          for row in self.rows("history cfg color")],
                         [(ms_of(blue), "blue", False), (ms_of(red), "red", False),
                          (ms_of(deleted), None, True)])

    def test_an_expiry_differs_from_a_deletion(self):
        (keys,) = self.create("live", config=KEPT_LEASES)
        keys.put("pod", "up", ttl={"seconds": 1})
        wait_until("the key expires", lambda: keys.get("pod") is None, pause=0.2)
        self.assertEqual([line[1] for line in self.lines("history live")], ["put", "expire"])

    def test_at_prints_what_the_command_has_printed_at_that_time(self):
        for topic, config in (("hashed", KEPT), ("unhashed", COMPACT | DAY)):
            self.create(topic, 3, config=config)
            self.ctl(f"append {topic} -K=", stdin="".join(
                f"{prefix}/{9 - number % 10}={number}\n" for number in range(20)
                for prefix in ("web", "db")))
            self.ctl(f"delete {topic} --prefix=web/3")
            lines = [f"list {topic}", f"list {topic}:1", f"list {topic} --prefix=web/ --keys-only",
                     f"list {topic} web/ -o raw", *(f"get {topic} db/{n}" for n in range(4))]
            printed = [self.ctl(line).stdout for line in lines]
            rows, at = self.rows(f"list {topic}", "json"), text_of(mark())
            self.ctl(f"delete {topic} --all")
            self.ctl(f"append {topic} --key=web/new v")
            self.assertEqual([self.ctl(f"{line} --at={at}").stdout for line in lines], printed)
            for then, now in zip(rows, self.rows(f"list {topic} --at={at}", "json"), strict=True):
                self.assertLessEqual(then.items(), now.items())
            self.ctl(f"import {topic}", stdin=self.ctl(f"list {topic} --at={at} -o json").stdout)
            self.ctl(f"delete {topic} --prefix=web/new")
            self.assertEqual(self.ctl(lines[0]).stdout, printed[0])

    def test_a_partial_past_never_looks_whole(self):
        (keys,) = self.create("short")
        keys.put("k", "first")
        early = text_of(mark())
        keys.put("k", "second")
        self.assertNotIn("completeSince", self.json("offsets short:0"))
        self.compact_once(keys)
        mark()
        keys.put("k", "third")
        ms = offsets(keys).complete_since.ToMilliseconds()
        complete = text_of(ms)
        for line in ("offsets short:0", "topic describe short"):
            self.assertIn(complete, self.ctl(line).stdout)
            self.assertEqual(ms_of(self.json(line)["completeSince"]), ms)
        self.assertIn(complete, self.ctl("history short k").stderr)
        for words in ("get short k --at", "get short absent --at", "list short --at",
                      "history short --since", "history short --until",
                      "undo short k --until=now --since"):
            done = self.ctl(f"{words}={early}", 1)
            self.assertEqual(done.stdout, "", words)
            self.assertIn(complete, done.stderr)
            self.assertIn("history.ms", done.stderr)
        self.assertEqual(keys.get("k"), "third")
        self.assertEqual(self.ctl(f"get short k --at={complete}").stdout, "second\n")
        self.ctl(f"undo short k --since={complete} --until=now")
        self.assertEqual(keys.get("k"), "second")

    def test_a_mistake_says_what_is_wrong(self):
        self.create("strict", config=KEPT)
        self.ctl("topic create events")
        future = text_of(mark() + 3_600_000)
        for verb, option in (("get", "--at"), ("list", "--at"), ("history", "--since")):
            for wrong in (future, "yesterday", "", "2020-13-01T00:00:00Z"):
                self.refuses(f"{verb} strict k {option}={wrong}", 2, option)
            self.refuses(f"{verb} nowhere k {option}=1m", 3, "nowhere")
            self.refuses(f"{verb} events k {option}=1m", 1, "WRONG_CLEANUP_POLICY")
        for verb in ("get", "list"):
            self.refuses(f"{verb} strict k --at=1m --stale-ok", 2, "--stale-ok")
        self.refuses("history strict --since=1m --until=2m", 2, "--until")

    def test_each_time_without_a_zone_gets_a_warning_outside_of_utc(self):
        self.create("zoned", config=KEPT)
        for words in ("get zoned k --at", "list zoned --at", "history zoned --since",
                      "history zoned --until", "undo zoned k --until=now --dry-run --since",
                      "tail zoned --until-end --since", "tail zoned --until",
                      "offsets zoned --since", "consume zoned --group=none true --since"):
            said = self.ctl(f"{words}=2020-01-31T12:00", None, TZ="EST5").stderr
            self.assertIn("2020-01-31 07:00 on this machine", said, words)
            self.assertIn(f"{words.split()[-1]}=2020-01-31T12:00:00-05:00", said, words)
        london = "GMT0BST,M3.5.0/1,M10.5.0"
        for zone, time, warns in (("UTC0", "2020-01-31", False), ("CET-1", "2020-01-31", True),
                                  (london, "2020-01-31T12:00", False),
                                  (london, "2020-07-31T12:00", True),
                                  *(("EST5", time, False) for time in (
                                      "2020-01-31T12:00Z", "2020-01-31T12:00+01:00", "10m", "now",
                                      "1580472000"))):
            said = self.ctl(f"offsets zoned --since={time}", TZ=zone).stderr
            self.assertEqual("no zone" in said, warns, (zone, time))

    def at_terminal(self, line):
        """Returns the messages of a command, which must fit the terminal's buffer."""
        screen, terminal = pty.openpty()
        for end in (screen, terminal):
            self.addCleanup(os.close, end)
        subprocess.run([QUORUMCTL, *line.split()], env=self.environment, check=True,
                       stdout=subprocess.DEVNULL, stderr=terminal, timeout=WAIT_SECONDS)
        os.write(terminal, b"\0")
        return b"".join(iter(lambda: os.read(screen, 1), b"\0")).decode()

    def test_a_terminal_learns_how_a_new_topic_gets_undo(self):
        advice = self.at_terminal("topic create bare --keys")
        # It suggests no value, because a late paste could shorten a longer history.
        setting, verb = re.search(r"undo.* set (\S+) with quorumctl (topic \w+)", advice).groups()
        self.ctl(f"{verb} bare --config={setting}=1d")
        self.assertIn("history: complete", self.ctl("topic describe bare").stdout)
        for words in ("log", "set --keys --config=history.ms=1d"):
            self.assertNotIn("undo", self.at_terminal(f"topic create {words}"))

    def test_a_long_run_shows_its_progress_only_at_a_terminal(self):
        self.create("long", config=KEPT)[0].fill({str(number): "v" for number in range(2500)})
        for line in ("history long", "list long --at=now"):
            self.assertIn("2000 writes", self.at_terminal(line))
            self.assertEqual(self.ctl(line).stderr, "")
        self.assertIn("of the keys", self.at_terminal("undo long --all --since=1h --until=now"))


if __name__ == "__main__":
    case_report.main()
