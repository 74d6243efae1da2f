"""The output, the number and the processes of the commands that `quorumctl consume` runs.

usage: quorumctl_consume_commands_test.py QUORUMD QUORUMCTL
"""

import os
import signal
import subprocess
from pathlib import Path

import case_report
from consume_case import KEEP, SLOW, ConsumeCase, numbers
from local_cluster import WAIT_SECONDS, wait_until

# Each of two commands writes half a line, and the rest when the other has written its half.
HALVES = """printf "$QUORUM_LEAD_PARTITION-"; touch "$TOPIC.$QUORUM_LEAD_PARTITION"
until test -e "$TOPIC.0" -a -e "$TOPIC.1"; do sleep 0.05; done; cat"""
# No pipe holds so much.
FLOOD = 'touch "$TOPIC.began"; seq 1000000'
COUNTED = 'echo + >>"$TOPIC.events"; ' + SLOW + '; echo - >>"$TOPIC.events"'


def children(pid):
    lists = Path(f"/proc/{pid}/task").glob("*/children")
    return [int(child) for path in lists for child in path.read_text().split()]


class OutputTest(ConsumeCase):
    def output(self, options, script, code=0):
        process = self.start(f"--until-end {options}", script, subprocess.PIPE)
        out = process.communicate(timeout=WAIT_SECONDS)[0]
        self.ends(process, code)
        return out

    def test_lines_of_two_commands_do_not_mix(self):
        self.create(2)
        self.append(["a"])
        self.append(["b"], 1)
        self.assertCountEqual(self.output("", HALVES).split(), [b"0-a", b"1-b"])

    def test_long_lines_arrive_whole(self):
        self.create(3)
        lines = [str(index) * 300_000 for index in range(3)]
        for index, line in enumerate(lines):
            self.append([line] * 3, index)
        self.assertCountEqual(self.output("", "cat").decode().split(), lines * 3)

    def test_every_write_to_a_pipe_is_atomic_and_ends_a_line(self):
        self.create()
        self.append(["1"])
        # In packet mode, a read returns what the kernel has kept apart from other writers.
        reading, writing = os.pipe2(os.O_DIRECT)
        self.addCleanup(os.close, reading)
        with open(writing, "w") as pipe:
            process = self.start("--until-end", "seq 100000", pipe)
        packets = list(iter(lambda: os.read(reading, 1 << 20), b""))
        self.ends(process, 0)
        self.assertEqual(b"".join(packets).decode().split(), numbers(1, 100_000))
        self.assertEqual({packet[-1:] for packet in packets}, {b"\n"})

    def test_only_a_failed_command_loses_its_unfinished_line(self):
        self.create()
        self.append(["1"])
        self.assertEqual(self.output("", r"printf 'a\nb'; exit 3", 3), b"a\n")
        self.assertEqual(self.output("--parallel=1", r"printf 'a\nb'; exit 3", 3), b"a\nb")
        self.assertEqual(self.output("", r"printf 'a\nb'"), b"a\nb")

    def test_output_without_lines_arrives_unchanged(self):
        self.create()
        self.append(["1"])
        self.assertEqual(self.output("", "head -c 40000000 /dev/zero"), bytes(40_000_000))

    def test_a_failed_copy_stores_nothing_and_blames_no_record(self):
        self.create()
        self.append(["1"])
        with open("/dev/full", "w") as full:
            self.ends(self.start("--until-end", "cat", full), 1)
        self.assertIn("cannot write the output", self.said())
        self.assertNotIn("skip", self.said())
        reading, writing = os.pipe()
        os.close(reading)
        with open(writing, "w") as broken:
            self.ends(self.start("--until-end", "cat", broken), 128 + signal.SIGPIPE)
        self.assertNotIn("skip", self.said())
        self.assertEqual(self.drain(), ["1"])

    def test_a_member_whose_reader_has_gone_leaves(self):
        self.create()
        self.append(["1"])
        reading, writing = os.pipe()
        os.close(reading)
        with open(writing, "w") as broken:
            # The last command writes directly, and turns its SIGPIPE into another failure.
            for options, output in (("", "cat"), ("--parallel=1", "cat"),
                                    ("--parallel=1", "cat || exit 1")):
                self.file("values").unlink(missing_ok=True)
                process = self.start(options, f'echo run >>"$TOPIC.values"; {output}', broken)
                self.ends(process, 128 + signal.SIGPIPE)
                self.assertEqual(self.values(), ["run"])
                self.assertNotIn("skip", self.said())
        self.assertEqual(self.drain(), ["1"])

    def test_a_full_disk_only_pauses(self):
        self.create()
        self.append(["1"])
        with open("/dev/full", "w") as full:
            process = self.start("", 'echo run >>"$TOPIC.values"; cat', full)
        wait_until("the batch is repeated", lambda: len(self.values()) > 1)
        self.assertIsNone(process.poll())

    def test_a_reader_that_pauses_holds_up_no_stop(self):
        self.create()
        self.append(["1"])
        process = self.start("--kill-after=100ms", FLOOD, subprocess.PIPE)
        wait_until("the command runs", self.file("began").exists)
        process.terminate()
        self.ends(process, -signal.SIGTERM)
        self.assertEqual(self.drain(), ["1"])

    def test_the_position_waits_for_the_copy(self):
        self.create()
        self.append(["1"])
        reading, writing = os.pipe2(os.O_NONBLOCK)
        with open(reading, "rb", 0) as reader, open(writing, "wb", 0) as writer:
            while writer.write(bytes(4096)):
                pass
            process = self.start("--until-end", 'cat; touch "$TOPIC.began"', writer)
            writer.close()
            wait_until("the command has written", self.file("began").exists)
            self.assertEqual(self.lag()[0]["state"], "behind")
            os.set_blocking(reading, True)
            self.assertEqual(reader.readall().lstrip(b"\0"), b"1\n")
        self.ends(process, 0)
        self.assertEqual(self.lag()[0]["state"], "current")


class ProcessesTest(ConsumeCase):
    def fill(self, partitions):
        self.create(partitions)
        self.ctl(f"append {self.topic} --input=json --keep-partitions", stdin="".join(
            f'{{"partition":{index},"valueText":"{index + 1}"}}\n' for index in range(partitions)))

    def await_positions(self):
        """A partition stores its start just before its first batch."""
        wait_until("all batches wait", lambda: all("offset" in one for one in self.lag()))

    def most_at_once(self):
        running = most = 0
        for event in self.file("events").read_text().split():
            running += 1 if event == "+" else -1
            most = max(most, running)
        return most

    def spawner_of(self, process):
        spawner, = (child for child in children(process.pid)
                    if Path(f"/proc/{child}/comm").read_text() == "keeper-spawner\n")
        return spawner

    def test_parallel_limits_the_commands(self):
        self.fill(6)
        process = self.start("--until-end --parallel=2", COUNTED)
        wait_until("two commands run",
                   lambda: self.file("events").exists() and self.most_at_once() >= 2)
        self.await_positions()
        self.file("go").touch()
        self.ends(process, 0)
        self.assertEqual(self.most_at_once(), 2)
        self.assertCountEqual(self.values(), numbers(1, 6))

    def test_the_limit_of_files_only_makes_batches_wait(self):
        self.fill(50)
        process = self.start("--until-end", SLOW,
                             launcher=("sh", "-c", 'ulimit -n 80; exec "$0" "$@"'))
        self.await_positions()
        self.file("go").touch()
        self.ends(process, 0)
        self.assertCountEqual(self.values(), numbers(1, 50))

    def test_a_waiting_batch_gives_up_at_a_stop(self):
        self.fill(3)
        process = self.start("--parallel=1 --kill-after=5m", SLOW)
        wait_until("a command runs", self.file("began").exists)
        self.await_positions()
        process.terminate()
        wait_until("the member leaves", lambda: "leaving" in self.ctl(
            f"owners {self.group} --name={self.topic}").stdout)
        self.file("go").touch()
        self.ends(process, -signal.SIGTERM)
        first = self.values()
        self.assertEqual((len(first), self.said()), (1, ""))
        self.assertCountEqual(first + self.drain(), numbers(1, 3))

    def test_a_signal_for_all_processes_stores_no_batch(self):
        self.fill(1)
        script = 'trap "exit 0" TERM; echo $$ $PPID >"$TOPIC.values"; while :; do sleep 0.05; done'
        process = self.start("--kill-after=5m", script)
        command, keeper = map(int, wait_until("the command runs", self.values))
        for pid in (process.pid, keeper, command):
            os.kill(pid, signal.SIGTERM)
        self.ends(process, -signal.SIGTERM)
        self.assertIn("its batch will be repeated", self.said())
        self.assertEqual(self.drain(), ["1"])

    def test_a_signal_that_reaches_the_keeper_last_stores_no_batch(self):
        self.fill(1)
        script = 'echo $$ $PPID >"$TOPIC.values"; until test -e "$TOPIC.go"; do sleep 0.05; done'
        process = self.start("--kill-after=5m", script)
        command, keeper = map(int, wait_until("the command runs", self.values))
        process.terminate()
        wait_until("the member leaves", lambda: "leaving" in self.ctl(
            f"owners {self.group} --name={self.topic}").stdout)
        # The pause makes sure that quorumctl reads the keeper's report only after the signal.
        process.send_signal(signal.SIGSTOP)
        self.file("go").touch()
        wait_until("the keeper has reported", lambda: not Path(f"/proc/{command}").exists()
                   and "State:\tS" in Path(f"/proc/{keeper}/status").read_text())
        os.kill(keeper, signal.SIGTERM)
        process.send_signal(signal.SIGCONT)
        self.ends(process, -signal.SIGTERM)
        self.assertEqual(self.drain(), ["1"])

    def test_a_batch_whose_background_work_is_killed_is_not_stored(self):
        self.fill(1)
        self.drain("--kill-after=100ms", "sleep 600 &", 1)
        self.assertIn("outlived the command", self.said())
        self.assertNotIn("skip", self.said())
        self.assertEqual(self.drain("--kill-after=5m", f"exec 3<&0; {KEEP} <&3 &"), ["1"])

    def test_commands_run_after_the_spawner_is_killed(self):
        self.fill(1)
        process = self.start()
        wait_until("a batch is stored", lambda: self.lag()[0]["state"] == "current")
        os.kill(self.spawner_of(process), signal.SIGKILL)
        self.append(["2"])
        wait_until("the next batch is handled", lambda: self.values() == ["1", "2"])
        self.assertNotIn("skip", self.said())

    def test_a_command_inherits_no_file_and_no_signal_mask(self):
        self.fill(1)
        script = 'exec >"$TOPIC.values"; exec grep SigBlk /proc/self/status'
        self.assertEqual(self.drain(script=script), ["SigBlk:", "0" * 16])
        self.append(["2"])
        # The last one is the folder that ls reads.
        self.assertEqual(self.drain(script='exec ls /proc/self/fd >"$TOPIC.values"'), numbers(0, 3))

    def test_a_command_line_may_exceed_a_socket_s_buffer(self):
        self.fill(1)
        words = " ".join(["x" * 100_000] * 5)
        self.assertEqual(self.ctl(f"consume {self.pair} --until-end -- echo {words}").stdout,
                         words + "\n")


if __name__ == "__main__":
    case_report.main()
