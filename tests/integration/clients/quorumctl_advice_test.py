"""Pastes the commands that messages suggest into bash, with odd keys and names.

It also checks the verb and the options of every command that a C++ source suggests.

usage: quorumctl_advice_test.py QUORUMD QUORUMCTL
"""

import functools
import json
import os
import re
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import case_report
from history_case import mark, text_of
from key_case import KeyCase
from local_cluster import WAIT_SECONDS
from quorumctl_case import QUORUMCTL, QuorumctlCase

ROOT = Path(__file__).resolve().parents[3]
BUILDER = r"\b(?:Suggest|CommandLine)\("
# The surrogate stands for a byte that is not UTF-8.
ODD_KEYS = ("a b", "it's", "a\tb\n", "-k", "$(exit 9)`!", "\\x41", "\udcff\033[2J", "\u00fc\u202e",
            "k" * 300, "a: quorumctl status")


class Row(NamedTuple):
    """A command that prints advice, the verb that it advises, and a part of that verb's output."""
    line: str
    verb: str
    shows: str


ROWS_WITH_TOPIC = (
    Row("get -- TOPIC absent", "list", "stored"),
    Row("put --if-absent -- TOPIC k v", "list", "stored"),
    Row("table --key=absent -- TOPIC", "table", "stored"),
    Row("append --key=k --expected-offset=0 -- TOPIC:0 v", "tail", "stored"),
    Row("undo --key=absent --since=1h --until=now -- TOPIC", "history", "stored"),
    Row("tail --from=latest --timeout=1s -- TOPIC:0", "offsets", "LATEST"),
    Row("topic create -- TOPIC", "topic describe", "TOPIC"),
    Row("topic describe -- TOPICx", "topic list", "TOPIC"),
    Row("restore --from=TOPIC -- absent", "verify", "TOPIC"),
)


class PasteTest(KeyCase):
    node_count = 1

    def setUp(self) -> None:
        # A command that lacks --bootstrap reaches only this port, which refuses it.
        unserved = self.enterContext(socket.socket())
        unserved.bind(("127.0.0.1", 0))
        self.variables = self.environment | {
            "QUORUM_BOOTSTRAP": f"127.0.0.1:{unserved.getsockname()[1]}",
            "PATH": f"{Path(QUORUMCTL).parent}:{os.environ['PATH']}"}

    def execute(self, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(words, capture_output=True, text=True, errors="surrogateescape",
                              cwd=self.folder, env=self.variables, timeout=WAIT_SECONDS,
                              check=False)

    def call(self, line: str, *more: str) -> subprocess.CompletedProcess[str]:
        return self.execute(QUORUMCTL, f"--bootstrap={self.cluster.addresses[1]}", *line.split(),
                            *more)

    def must(self, line: str, *more: str) -> str:
        done = self.call(line, *more)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def advice(self, done: subprocess.CompletedProcess[str], verb: str) -> str:
        """The last command that ends a line of the messages."""
        commands: list[str] = re.findall(rf"(?m)^.*?: (quorumctl {verb}(?: .*)?)$",
                                         done.stdout + done.stderr)
        self.assertTrue(commands, done.stderr)
        self.assertTrue(commands[-1].isprintable(), commands[-1])
        return commands[-1]

    def paste(self, command: str, code: int = 0) -> str:
        done = self.execute("bash", "-c", command)
        self.assertEqual(done.returncode, code, f"{command}\n{done.stderr}")
        return done.stdout

    def test_advice_to_look_shows_the_same_topic(self) -> None:
        for topic in ("cfg", "-cfg"):
            self.must(f"topic create --keys --config=history.ms=1d -- {topic}")
            self.must(f"put -- {topic} k stored")
            self.must(f"backup --to={topic} -- {topic}")
            for line, verb, shows in ROWS_WITH_TOPIC:
                with self.subTest(line, topic=topic):
                    command = self.advice(self.call(line.replace("TOPIC", topic)), verb)
                    self.assertIn(shows.replace("TOPIC", topic), self.paste(command))

    def test_advice_to_look_shows_the_same_key(self) -> None:
        self.must("topic create --partitions=2 --config=cleanup.policy=compact -- -plain")
        for number, key in enumerate(ODD_KEYS):
            with self.subTest(ascii(key)):
                hashed = json.loads(self.call("get -o json -- -plain", key).stdout)["partition"]
                place, value = f"-plain:{1 - hashed}", f"value-{number}"
                self.must(f"put -- {place}", key, value)
                conflict = self.call("append --same-keys --expected-offset=0", f"--key={key}",
                                     "--", place, "other")
                self.assertEqual(self.paste(self.advice(conflict, "get")),
                                 self.must(f"get -o json -- {place}", key))
                denied = self.call("get -- -plain", key)
                self.assertIn(value, self.paste(self.advice(denied, "list")))

    def test_the_reversal_of_an_undo_is_safe_twice_and_late(self) -> None:
        self.must("topic create --keys --config=history.ms=1d -- -undone")
        for key in ODD_KEYS:
            for option in ("--key", "--prefix"):
                with self.subTest(ascii(key), option=option):
                    self.must("put -- -undone", key, "old")
                    since = text_of(mark())
                    self.must("put -- -undone", key, "bad")
                    undone = self.call(f"undo --since={since} --until={text_of(mark())}",
                                       f"{option}={key}", "--", "-undone")
                    command = self.advice(undone, "undo")
                    for value in ("bad", "bad", "later"):
                        mark()
                        if value == "later":
                            self.must("put -- -undone", key, value)
                        self.paste(command)
                        self.assertEqual(self.must("get -- -undone", key), value + "\n")

    def test_the_end_of_a_protection_deletes_nothing_twice_or_late(self) -> None:
        self.must("topic create --config=deletion.protection=true -- -kept")
        command = self.advice(self.call("topic delete -- -kept"), "topic alter")
        for _ in range(2):
            self.paste(command)
        self.must("topic delete -- -kept")
        self.paste(command, 3)

    def test_more_replicas_are_refused_until_the_nodes_have_joined(self) -> None:
        self.paste(self.advice(self.call("topic create -- -thin"), "topic alter"), 5)

    def test_a_context_is_chosen_and_then_repeated(self) -> None:
        self.must("context set first")
        command = self.advice(self.call("context set -- -second"), "context use")
        for _ in range(2):
            self.paste(command)
        self.must("topic create seen")
        refused = self.execute(QUORUMCTL, "topic", "describe", "unseen", "--context=-second")
        self.assertIn("seen", self.paste(self.advice(refused, "topic list")))


@functools.cache
def help_of(verb: str) -> str:
    return subprocess.run([QUORUMCTL, *verb.split(), "--help"], capture_output=True, text=True,
                          check=True).stdout


def listed(verb: str, heading: str) -> str:
    return help_of(verb).partition(f"\n{heading}:\n")[2].partition("\n\n")[0]


def verb_of(words: list[str]) -> str:
    """The verb or group of verbs that the words begin with."""
    verb = ""
    for word in words:
        if word not in re.findall(r"(?m)^  ([a-z-]+) ", listed(verb, "Subcommands")):
            break
        verb = f"{verb} {word}".strip()
    return verb


def options_of(verb: str) -> set[str]:
    lines = re.findall(r"(?m)^ {2,6}((?:-\w, )?--[a-z-]+)",
                       listed(verb, "Options") + "\n" + listed("", "Options"))
    return {name for line in lines for name in line.split(", ")}


def suggestions() -> Iterator[tuple[Path, str]]:
    """Each text after "quorumctl " in a message, and each verb and options of a built command."""
    for folder in ("base", "client", "service", "storage"):
        for path in sorted([*(ROOT / folder).rglob("*.cc"), *(ROOT / folder).rglob("*.h")]):
            source = re.sub(r'(?s)R"\(.*?\)"', "", path.read_text("utf-8"))
            source = re.sub(r"(?m)^\s*//.*|\n#include.*", "", source)
            source = re.sub(r'(?<!\\)"\s*\n\s*"', "", source)
            for text in re.findall(r"(?<![:/\w])quorumctl ([a-z][^\"'`;,.:()]*)", source):
                yield path, text
            for verb, rest in re.findall(rf'{BUILDER}\s*"([a-z -]+)"(?=([^;]*))', source):
                own = re.split(BUILDER, rest)[0]
                yield path, " ".join([verb, *re.findall(r'"(--?[a-z][a-z-]*)', own)])


class SourceTest(QuorumctlCase):
    # Sentences about the program begin so.
    PROSE = ("may have", "is ", "needs ", "copies ")

    def test_each_suggested_verb_and_option_exists(self) -> None:
        found = [(path, text) for path, text in suggestions() if not text.startswith(self.PROSE)]
        self.assertGreater(len(found), 150)
        for path, text in found:
            with self.subTest(text, path=path.name):
                verb = verb_of(text.split())
                self.assertTrue(verb, "if this is no command, add its first word to PROSE")
                options = re.findall(r"(?<= )--?[a-z][a-z-]*", text.partition(" or ")[0])
                self.assertLessEqual(set(options), options_of(verb))


if __name__ == "__main__":
    case_report.main()
