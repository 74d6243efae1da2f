"""Tests backups, restores and tables with real processes. operations_test.py runs the commands of
the document; this test adds a second cluster, kills and pauses.

usage: backup_test.py QUORUMD QUORUMCTL
"""

import datetime
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest

import case_report
import generated_stubs
from local_cluster import WAIT_SECONDS, LocalCluster, wait_until

QUORUMD, QUORUMCTL = (os.path.abspath(path) for path in sys.argv[1:3])
SCRATCH = tempfile.TemporaryDirectory()
FOLDER = pathlib.Path(SCRATCH.name)
generated_stubs.make(str(FOLDER / "stubs"))
sys.path.append(os.path.join(generated_stubs.ROOT, "client", "examples", "python"))
CLUSTER = LocalCluster(QUORUMD, SCRATCH.name)


def words(command, cluster):
    return [QUORUMCTL, *command.split(), "--bootstrap=" + ",".join(cluster.addresses.values())]


def ctl(command, lines=(), cluster=CLUSTER, code=0):
    """Returns the output of quorumctl, or its error message if `code` is that of a failure."""
    done = subprocess.run(
        words(command + " --timeout=30s", cluster), input="".join(f"{line}\n" for line in lines),
        cwd=FOLDER, text=True, capture_output=True, check=False, timeout=WAIT_SECONDS,
    )
    if done.returncode != code:
        cluster.show_logs()
        raise AssertionError(f"exit {done.returncode} of {command}: {done.stderr}")
    return done.stderr if code else done.stdout


def setUpModule():
    unittest.addModuleCleanup(CLUSTER.__exit__)
    CLUSTER.start()


def create(topic, policy, partitions=1):
    ctl(f"topic create {topic} --partitions={partitions} --replicas=3 "
        f"--config=cleanup.policy={policy} --config=segment.bytes=4096")


def offset(partition, which="latest", cluster=CLUSTER):
    return int(json.loads(ctl(f"offsets {partition} -o json", cluster=cluster))[which + "Offset"])


def compact(partition, cluster=CLUSTER):
    """Appends until a fold stands for all records that the partition has now."""
    end = offset(partition, cluster=cluster)

    def folded():
        ctl(f"append {partition} --key=filler " + "x" * 5000, cluster=cluster)
        return offset(partition, "earliest", cluster) > end

    wait_until("a fold", folded)


class BackupTest(unittest.TestCase):
    def spawn(self, command):
        """Returns a running quorumctl, and the path of its output."""
        path = FOLDER / (self.id() + command.split()[0])
        with path.open("w") as output:
            process = subprocess.Popen(
                words(command, CLUSTER), cwd=FOLDER, stdout=output, stderr=output
            )
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process, path

    def test_all_policies_are_restored_into_another_cluster(self):
        topics = ["none", "delete", "compact", "snapshot"]
        for topic in topics:
            # The second partition stays empty.
            create(topic, topic, partitions=2)
            ctl(f"append {topic}:0 -K : -H h=1", [f"k{i % 7}:{i}" for i in range(100)])
        ctl("topic trim delete:0 --before=50")
        compact("compact:0")
        state = os.urandom(2_500_000)
        (FOLDER / "state").write_bytes(state)
        ctl(f"snapshot upload snapshot:0 --from=state --before={offset('snapshot:0')} --producer=p")
        for topic in topics:
            ctl(f"append {topic}:0 --key=k1 --tombstone")
        ctl("backup --to=all " + " ".join(topics))

        with tempfile.TemporaryDirectory() as folder, LocalCluster(QUORUMD, folder, 1) as other:
            other.start()
            ctl("restore nowhere --from=all", cluster=other, code=3)
            ctl("restore --from=all --replicas=1", cluster=other)
            # The backup of a restored topic must be as good as the first one.
            ctl("backup --to=again " + " ".join(topics), cluster=other)
            ctl("restore --from=again --replace", cluster=other)
            other.kill(1)
            other.start()
            for topic in topics:
                self.assertIn(f"policy={topic}", ctl(f"topic describe {topic}", cluster=other))
                verb = "table" if topic == "compact" else "read --linearizable"
                for index in (0, 1):
                    command = f"{verb} {topic}:{index} -o json"
                    self.assertEqual(ctl(command, cluster=other), ctl(command), command)
                    ctl(f"append {topic}:{index} --key=k new", cluster=other)
            ctl("snapshot download snapshot:0 --to=copy", cluster=other)
            self.assertTrue((FOLDER / "copy").read_bytes() == state)

    def test_a_backup_with_a_base_restores_like_a_full_one(self):
        def run(command, lines=()):
            return ctl(command, lines, cluster=own)

        def append():
            for topic in topics:
                run(f"append {topic}:0 -K : -H h=1", [f"k{i % 7}:{i}" for i in range(20)])

        def save(folder, base):
            """Returns the topics that have records from the base."""
            lines = run(f"backup --all --to={folder} --base={base} -o json").splitlines()
            return {line["topic"] for line in map(json.loads, lines) if "baseBytes" in line}

        def upload(state):
            (FOLDER / "chain-state").write_bytes(state)
            end = offset("snapshot:0", cluster=own)
            run(f"snapshot upload snapshot:0 --from=chain-state --before={end} --producer=p")

        def expect_like_a_full_one(folder):
            run(f"backup --all --to={folder}-full")
            for topic in topics:
                seen = []
                for source in (folder, folder + "-full"):
                    run(f"restore {topic} --from={source} --as=copy")
                    seen.append(run("read copy:0 --linearizable -o json"))
                    if topic == "snapshot":
                        run("snapshot download copy:0 --to=chain-copy")
                        seen[-1] += (FOLDER / "chain-copy").read_bytes().hex()
                    run("topic delete copy")
                self.assertTrue(seen[0] and seen[0] == seen[1], topic)

        topics = ["none", "delete", "compact", "snapshot"]
        with tempfile.TemporaryDirectory() as scratch, LocalCluster(QUORUMD, scratch, 1) as own:
            own.start()
            for topic in topics:
                run(f"topic create {topic} --config=cleanup.policy={topic}")
            append()
            run("topic alter compact --config=segment.bytes=4096")
            compact("compact:0", own)
            # No further fold may come by itself.
            run("topic alter compact --config=segment.bytes=100000000")
            upload(os.urandom(1_500_000))
            append()
            run("backup --all --to=chain0")

            append()
            run("topic trim delete:0 --before=10")
            own.kill(1)
            own.start()
            self.assertEqual(save("chain1", "chain0"), set(topics))
            expect_like_a_full_one("chain1")

            run("topic delete none")
            run("topic create none")
            append()
            run("topic alter compact --config=segment.bytes=4096")
            compact("compact:0", own)
            run("topic alter compact --config=segment.bytes=100000000")
            upload(b"newer")
            append()
            self.assertEqual(save("chain2", "chain1"), {"delete"})
            shutil.rmtree(FOLDER / "chain0")
            shutil.rmtree(FOLDER / "chain1")
            expect_like_a_full_one("chain2")

            run("restore --all --from=chain2 --replace")
            self.assertIn("segment.bytes=100000000", run("topic describe compact"))
            self.assertEqual(save("chain3", "chain2"), set())
            append()
            self.assertEqual(save("chain4", "chain3"), set(topics))
            expect_like_a_full_one("chain4")

    def test_a_reader_from_a_time_misses_no_restored_record(self):
        create("timed", "none")
        ctl("append timed:0 a")
        ctl("append timed:0 b")
        record = json.loads(ctl("read timed:0 --linearizable -o json").splitlines()[1])
        seconds = int(record["timestampMs"]) // 1000
        since = datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc).isoformat()
        ctl("backup timed --to=timed")
        ctl("restore timed --from=timed --as=timed-copy")
        found = json.loads(ctl(f"offsets timed-copy:0 --since={since} -o json"))["timestampOffset"]
        for start in (f"--from={found}", f"--since={since}"):
            values = ctl(f"tail timed-copy:0 {start} --until-end --linearizable -o raw")
            self.assertIn("b", values.split())

    def test_a_killed_restore_continues_and_a_tail_notices_it(self):
        create("big", "none", partitions=2)
        values = [str(i).ljust(100_000, "x") for i in range(200)]
        ctl("append big:0 saved")
        ctl("append big:1", values)
        ctl("backup big --to=big")
        ctl("append big:0 mistake")
        ctl("restore --from=big", code=5)
        tail, printed = self.spawn("tail big:0")
        wait_until("the tail reads", lambda: "mistake" in printed.read_text())

        command = "restore --from=big --replace -o json"
        restore, _ = self.spawn(command)

        def created():
            # The restore stands still while the test looks, so that it cannot finish meanwhile.
            restore.send_signal(signal.SIGSTOP)
            if "from a backup" in ctl("topic describe big"):
                return True
            restore.send_signal(signal.SIGCONT)
            return False

        wait_until("the new topic", created)
        restore.kill()
        self.assertEqual(tail.wait(WAIT_SECONDS), 1)
        self.assertIn("TOPIC_REPLACED", printed.read_text())
        self.assertIn("RESTORING", ctl("append big:1 early", code=5))
        topic_id = json.loads(ctl("topic describe big -o json"))["topicId"]

        self.assertIn(f'"{topic_id}","outcome":"restored"', ctl(command))
        self.assertTrue(ctl("tail big:1 --until-end --linearizable -o raw").split() == values)
        ctl("append big:0 later")
        self.assertIn(f'"{topic_id}","outcome":"kept"', ctl(command))
        self.assertEqual(ctl("read big:0 --linearizable -o raw"), "saved\nlater\n")
        for outcome in ("restored", "kept"):
            self.assertIn(outcome, ctl(f"restore big --from=big --replace-id={topic_id}"))
        self.assertEqual(ctl("read big:0 --linearizable -o raw"), "saved\n")

    def test_c174_a_paused_table_loses_the_key_whose_tombstone_it_never_saw(self):
        import quorum_log
        import table

        self.assertLessEqual(len(pathlib.Path(table.__file__).read_text().splitlines()), 60)
        create("keys", "compact")
        ctl("append keys:0 -K :", ["gone:1", "stays:2"])
        changes = []
        python = table.Table(
            quorum_log.connect(",".join(CLUSTER.addresses.values())),
            {"topic": "keys", "partition": 0}, lambda key, value: changes.append((key, value)),
        )
        python.wait_for(offset("keys:0"))
        watch, printed = self.spawn("table keys:0 --watch")
        wait_until("the rows", lambda: "stays" in printed.read_text())
        watch.send_signal(signal.SIGSTOP)
        # Breaks the stream. Otherwise the tombstone would wait in the socket of the paused reader.
        for node in CLUSTER.addresses:
            CLUSTER.kill(node)
        CLUSTER.start()
        ctl("append keys:0 --key=gone --tombstone")
        compact("keys:0")
        ctl("append keys:0 --key=last 3")

        watch.send_signal(signal.SIGCONT)
        wait_until("the last key", lambda: "last" in printed.read_text())
        lines = [line for line in printed.read_text().splitlines() if "filler" not in line]
        self.assertEqual(" ".join(lines).split(), "gone 1 stays 2 gone (deleted) last 3".split())
        python.wait_for(offset("keys:0"))
        self.assertEqual(set(python.rows), {b"stays", b"filler", b"last"})
        self.assertEqual([change for change in changes if change[0] != b"filler"],
                         [(b"gone", b"1"), (b"stays", b"2"), (b"gone", None), (b"last", b"3")])


if __name__ == "__main__":
    case_report.main()
