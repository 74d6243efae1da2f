"""`quorumd dump backup` saves the topics of a stopped node, and `dump log` tells what it omits.

usage: rescue_test.py QUORUMD QUORUMCTL
"""

import json
import os
import random
import subprocess
from pathlib import Path
from typing import Any

import case_report
from local_cluster import WAIT_SECONDS, LocalCluster, wait_until
from operator_case import SMALL_NODES, OperatorCase
from quorumctl_case import QUORUMCTL, QUORUMD


class RescueCase(OperatorCase):
    def dump(self, line: str, code: int = 0, node: int = 1) -> subprocess.CompletedProcess[str]:
        done = subprocess.run([QUORUMD, "dump", *line.split(), f"--data-dir=data{node}"],
                              cwd=self.folder, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, code, f"{line}: {done.stderr}")
        return done

    def rescue(self, options: str, code: int = 0, node: int = 1) -> list[Any]:
        """Returns the line of each partition."""
        printed = self.dump(f"backup {options} --format=json", code, node).stdout
        return [json.loads(line) for line in printed.splitlines()]

    def stream(self, options: str, code: int = 0, node: int = 1) -> str:
        """Saves the stream as `stream.tar`, and returns the messages. As in the chart's recovery
        pod, no temporary file can be written."""
        with (self.folder / "stream.tar").open("wb") as stream:
            done = subprocess.run(
                [QUORUMD, "dump", "backup", "--to=-", *options.split(), f"--data-dir=data{node}"],
                cwd=self.folder, env=os.environ | {"TMPDIR": str(self.folder / "absent")},
                stdout=stream, stderr=subprocess.PIPE, text=True, check=False)
        self.assertEqual(done.returncode, code, f"{options}: {done.stderr}")
        return done.stderr

    def topics_in(self, backup: str) -> list[str]:
        lines = self.ctl(f"verify {backup} -o json").stdout.splitlines()
        return sorted(json.loads(line)["topic"] for line in lines)


class KilledNodeTest(RescueCase):
    """The only node of a cluster is killed, and its topics move to another cluster."""

    COMPACT = "--config=cleanup.policy=compact --config=segment.bytes=4096"

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.fill_logs()
        cls.fill_tables()
        cls.ids = cls.topic_ids()
        cls.logs = {topic: cls.records(topic) for topic in ("plain", "trimmed", "restored", "sums")}
        cls.tables = {topic: cls.ctl(f"table {topic}").stdout for topic in ("small", "large")}
        cls.cluster.kill(1)
        (cls.folder / "other").mkdir()
        other = cls.enterClassContext(cls.make_cluster(cls.folder / "other"))
        other.start()
        cls.environment["QUORUM_BOOTSTRAP"] = other.addresses[1]

    @classmethod
    def fill_logs(cls) -> None:
        cls.ctl("topic create plain --partitions=3")
        cls.ctl("append plain:0", stdin="".join(f"value-{n}\n" for n in range(2000)))
        cls.ctl("append plain:2 --key=k --header=via=web one two")
        cls.ctl("append plain:2 --key=k --tombstone")
        cls.ctl("topic create trimmed --config=cleanup.policy=delete")
        cls.ctl("append trimmed:0 --batch=7", stdin="".join(f"{n}\n" for n in range(100)))
        cls.ctl("backup trimmed --to=untrimmed")
        cls.ctl("topic trim trimmed:0 --before=50")
        cls.ctl("restore trimmed --from=untrimmed --as=restored")
        cls.ctl("append restored:0 newer")
        cls.ctl("topic create sums --config=cleanup.policy=snapshot")
        end = int(cls.json("append sums:0 covered")["baseOffset"]) + 1
        (cls.folder / "state").write_bytes(random.randbytes(200_000))
        cls.ctl(f"snapshot upload sums:0 --from=state --before={end} --producer=adder")
        cls.ctl("append sums:0 newer")

    @classmethod
    def fill_tables(cls) -> None:
        """A snapshot above 64 KiB is a file, and a smaller one is in the database."""
        for topic, width in (("small", 1), ("large", 1000)):
            cls.ctl(f"topic create {topic} {cls.COMPACT}")
            cls.ctl(f"append {topic} -K= --batch=20",
                    stdin="".join(f"key-{n}={n:0{width}}\n" for n in range(200)))
            cls.ctl(f"append {topic} --key=beat --batch=20", stdin=f"{0:0{width}}\n" * 1000)
            wait_until("the first records are trimmed", lambda: int(
                cls.json(f"quorum describe {topic}:0")["logStartOffset"]) > 200, pause=0.5)
            cls.ctl(f"append {topic} -K= -Z", stdin="key-1=\nkey-2=newer\n")

    @classmethod
    def records(cls, topic: str) -> list[Any]:
        lines = cls.ctl(f"tail {topic} --until-end --linearizable -o json").stdout.splitlines()
        return sorted(map(json.loads, lines), key=lambda record: record["partition"])

    def move(self, topic: str) -> list[Any]:
        lines = self.rescue(f"--topic={topic} --to=rescued-{topic}")
        self.ctl(f"restore --from=rescued-{topic}")
        return lines

    def test_every_record_of_a_log_returns(self) -> None:
        for topic, records in self.logs.items():
            with self.subTest(topic):
                self.assertEqual(sum(int(line["records"]) for line in self.move(topic)),
                                 len(records))
                self.assertEqual(self.records(topic), records)
                self.ctl(f"append {topic}:0 later")
        self.assertEqual(len(self.logs["plain"]), 2003)
        self.ctl("snapshot download sums:0 --to=downloaded")
        self.shell("cmp state downloaded")

    def test_every_key_of_a_compacted_topic_returns(self) -> None:
        for topic, table in self.tables.items():
            with self.subTest(topic):
                self.move(topic)
                self.assertEqual(len(table.splitlines()), 200)
                self.assertEqual(self.ctl(f"table {topic}").stdout, table)
                config = self.json(f"topic describe {topic}")["config"]
                self.assertEqual(config["cleanup.policy"], "compact")

    def test_each_named_topic_is_saved(self) -> None:
        lines = self.rescue(f"--topic=plain --topic={self.ids['small']} --topic=plain --to=named")
        self.assertEqual(self.topics_in("named"), ["plain", "small"])
        self.assertCountEqual([line["topic"] for line in lines], ["plain"] * 3 + ["small"])

    def test_without_a_selector_every_topic_is_saved(self) -> None:
        printed = self.dump("backup --to=whole").stdout
        self.assertEqual(self.topics_in("whole"), sorted(self.ids))
        for topic in self.ids:
            self.assertIn(f"topic={topic} ", printed)

    def test_a_new_volume_counts_as_empty(self) -> None:
        for volume in ("new-volume", "used-volume"):
            (self.folder / volume / "lost+found").mkdir(parents=True)
        (self.folder / "used-volume" / "notes").touch()
        self.rescue("--to=new-volume")
        self.assertEqual(self.topics_in("new-volume"), sorted(self.ids))
        self.assertIn("holds other files", self.dump("backup --to=used-volume", 2).stderr)

    def test_a_stream_restores_every_topic(self) -> None:
        said = self.stream("")
        for topic in self.ids:
            self.assertIn(f"topic={topic} ", said)
            self.addCleanup(self.ctl, f"topic delete {topic}")
        self.shell(f"{QUORUMCTL} restore --from=- --replace <stream.tar >/dev/null "
                   f"--bootstrap={self.environment['QUORUM_BOOTSTRAP']}")
        for topic, records in self.logs.items():
            self.assertEqual(self.records(topic), records)
        for topic, table in self.tables.items():
            self.assertEqual(self.ctl(f"table {topic}").stdout, table)
        self.stream("--topic=sums")
        self.assertEqual(self.topics_in("stream.tar"), ["sums"])

    def test_a_stream_that_cannot_be_written_is_no_success(self) -> None:
        near, terminal = os.openpty()
        full = os.open("/dev/full", os.O_WRONLY)
        for descriptor in (near, terminal, full):
            self.addCleanup(os.close, descriptor)
        for output, reason in ((terminal, "terminal"), (full, "No space left")):
            done = subprocess.run([QUORUMD, "dump", "backup", "--data-dir=data1", "--to=-"],
                                  cwd=self.folder, stdout=output, stderr=subprocess.PIPE, text=True,
                                  timeout=WAIT_SECONDS, check=False)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn(reason, done.stderr)

    def test_one_partition_becomes_a_topic_of_its_own(self) -> None:
        self.rescue(f"--partition={self.ids['plain']}:2 --to=one")
        self.ctl("restore --from=one")
        self.assertEqual(self.values("plain-2"), ["one", "two"])

    def test_bad_input_changes_nothing(self) -> None:
        self.assertIn("plain", self.dump("backup --topic=absent --to=none", 2).stderr)
        for options in (f"--partition={self.ids['plain']}:3 --to=none",
                        f"--partition={self.ids['plain']}:0 --topic=plain --to=none",
                        "--topic=absent --topic=plain --to=none", "--topic=absent --to=-",
                        "--topic=plain", "--topic=plain --to=s3://a/b",
                        "--topic=trimmed --to=untrimmed", "--topic=plain --to=data1",
                        "--topic=plain --to=other/../data1/new"):
            with self.subTest(options):
                self.assertEqual(self.dump(f"backup {options}", 2).stdout, "")
        self.assertFalse((self.folder / "none").exists())
        self.ctl("verify untrimmed --complete")

    def test_a_corrupt_snapshot_is_no_success(self) -> None:
        self.shell("cp -a data1 data2")
        for image in filter(Path.is_file, (self.folder / "data2/images").rglob("*")):
            with image.open("r+b") as stream:
                stream.seek(1000)
                stream.write(b"corrupt")
        self.rescue("--topic=large --to=corrupt", 4, node=2)
        self.ctl("verify corrupt", 1)
        self.rescue("--topic=large --to=corrupt")
        self.ctl("verify corrupt")

        for backup, said in (("rest", self.dump("backup --to=rest", 4, node=2).stderr),
                             ("stream.tar", self.stream("", 4, node=2))):
            self.assertRegex(said, r"INCOMPLETE.*\blarge\b")
            self.ctl(f"restore large --from={backup} --as=never", 1)
            self.ctl(f"restore plain --from={backup} --as=intact")
            self.assertEqual(len(self.records("intact")), len(self.logs["plain"]))
            self.ctl("topic delete intact")

    def test_a_rerun_replaces_a_lost_or_corrupt_file(self) -> None:
        self.rescue("--topic=plain --to=again")
        self.shell("rm again/*-0.records; echo corrupt | tee again/*-2.records >/dev/null")
        lines = self.rescue("--topic=plain --to=again")
        self.assertEqual([line["outcome"] for line in lines], ["saved", "kept", "saved"])
        self.ctl("verify again")

    def test_dump_log_says_what_it_omits(self) -> None:
        plain, small = (f"log --records --partition={self.ids[name]}:0"
                        for name in ("plain", "small"))
        self.assertIn("--max-batches", self.dump(f"{plain} --max-batches=1").stderr)
        whole = self.dump(f"{plain} --max-batches=10000")
        self.assertEqual((whole.stdout.count("value-"), whole.stderr), (2000, ""))
        log_only = self.dump(small)
        self.assertNotIn("key-100", log_only.stdout)
        self.assertIn("--snapshot", log_only.stderr)
        whole = self.dump(f"{small} --snapshot")
        self.assertEqual((whole.stdout.count("key-100"), whole.stderr), (1, ""))


class ThreeNodesTest(RescueCase):
    """The leader of `orders` has one record that no follower has."""

    @classmethod
    def make_cluster(cls, folder: Path) -> LocalCluster:
        # The leaders must not resign while their followers are paused.
        return LocalCluster(QUORUMD, str(folder), 3, [*SMALL_NODES, "--fetch-timeout-ms=60000"])

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.ctl("topic create orders --replicas=3")
        cls.ctl("append orders:0 paid sent")
        cls.ctl("topic create jobs --partitions=3 --replicas=1")
        for partition in range(3):
            cls.ctl(f"quorum alter jobs:{partition} --nodes={partition + 1} --wait")
            cls.ctl(f"append jobs:{partition} job-{partition}")
        cls.ctl("topic create local --replicas=1")
        cls.ctl("quorum alter local --nodes=2 --wait")
        cls.ctl("append local:0 on-node-2")
        cls.leader, _ = cls.cluster.leader("orders", 0)
        cls.followers = sorted({1, 2, 3} - {cls.leader})
        for node in cls.followers:
            cls.cluster.freeze(node)
        cls.ctl("append orders:0 uncommitted --timeout=3s --direct "
                f"--bootstrap={cls.cluster.addresses[cls.leader]}", 6)
        for node in (*cls.followers, cls.leader):
            cls.cluster.kill(node)
        (cls.folder / "other").mkdir()
        other = cls.enterClassContext(LocalCluster(QUORUMD, cls.folder / "other", 1, SMALL_NODES))
        other.start()
        cls.environment["QUORUM_BOOTSTRAP"] = other.addresses[1]

    def restored(self, topic: str, folder: str) -> list[str]:
        self.ctl(f"restore {topic} --from={folder} --as={folder} --replicas=1")
        return self.values(folder)

    def test_uncommitted_records_are_told_apart(self) -> None:
        done = self.dump("backup --topic=orders --to=all", node=self.leader)
        self.assertIn("maybe_uncommitted=1", done.stdout)
        self.assertIn("--committed-only", done.stderr)
        self.assertEqual(self.restored("orders", "all"), ["paid", "sent", "uncommitted"])
        done = self.dump("backup --topic=orders --to=committed --committed-only", node=self.leader)
        self.assertEqual(done.stderr, "")
        self.assertEqual(self.restored("orders", "committed"), ["paid", "sent"])

    def test_the_newest_copy_wins(self) -> None:
        outcomes = [self.rescue("--topic=orders --to=newest", node=node)[0]["outcome"]
                    for node in (self.followers[0], self.leader, self.followers[1])]
        self.assertEqual(outcomes, ["saved", "saved", "kept"])
        self.assertEqual(len(self.restored("orders", "newest")), 3)

    def test_several_directories_complete_a_topic(self) -> None:
        for node in (2, 1):
            self.assertIn("INCOMPLETE", self.dump("backup --topic=jobs --to=jobs", 4, node).stderr)
            self.ctl("restore --from=jobs", 1)
        self.assertNotIn("jobs", self.topic_ids())
        self.rescue("--topic=jobs --to=jobs", node=3)
        self.assertCountEqual(self.restored("jobs", "jobs"), ["job-0", "job-1", "job-2"])

    def test_several_directories_complete_a_cluster(self) -> None:
        for node in (1, 2):
            said = self.dump("backup --to=cluster", 4, node).stderr
            self.assertRegex(said, r"INCOMPLETE.*\bjobs\b")
        self.rescue("--to=cluster", node=3)
        self.assertEqual(self.topics_in("cluster"), ["jobs", "local", "orders"])
        self.assertEqual(self.restored("local", "cluster"), ["on-node-2"])


if __name__ == "__main__":
    case_report.main()
