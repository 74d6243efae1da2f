"""Runs the counter that users have copied from the manual of 0.5.0, on three real nodes.

usage: counter_test.py QUORUMD GRPCURL
"""

import os
import signal
import subprocess
import sys
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import case_report
import generated_stubs
from gate_support import call, must, new_folder
from keyed_calls import COMPACT, get, put, value_of
from local_cluster import WAIT_SECONDS, LocalCluster, wait_until

QUORUMD, GRPCURL = (os.path.abspath(path) for path in sys.argv[1:3])
RECIPE = Path(generated_stubs.ROOT, "tests/releases/recipes/counter.txt").read_text()


class Script:
    """A shell that calls `increment` some times. faulty_grpcurl.sh explains the faults."""

    def __init__(self, cluster, increments, faults="", recipe=RECIPE, call="increment"):
        folder = Path(new_folder())
        (folder / "grpcurl").symlink_to(Path(__file__).with_name("faulty_grpcurl.sh").resolve())
        self.calls, self.output = folder / "calls", folder / "output"
        self.calls.touch()
        variables = {"PATH": f"{folder}:{os.environ['PATH']}", "GRPCURL": GRPCURL, "FAULTS": faults,
                     "NODES": " ".join(cluster.addresses.values()), "CALLS": str(self.calls)}
        with self.output.open("w") as output:
            self.process = subprocess.Popen(
                ["bash", "-euo", "pipefail", "-c", recipe + f"{call}\n" * increments],
                stdout=output, stderr=output, env=os.environ | variables, start_new_session=True)

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        with suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def finish(self, code=0):
        """Returns the output."""
        assert self.process.wait(WAIT_SECONDS) == code, self.output.read_text()[-3000:]
        return self.output.read_text()

    def count(self, method):
        return self.calls.read_text().split().count(f"quorum.v1.LogService/{method}")


class CounterTest(unittest.TestCase):
    def start(self, replicas):
        self.cluster = self.enterContext(LocalCluster(QUORUMD, new_folder()))
        self.cluster.start()
        self.cluster.create_topic("settings", 1, replicas, COMPACT | {"segment.bytes": "1048576"})
        self.channel = self.enterContext(self.cluster.channel(1))

    def visits(self):
        return int(value_of(get(self.channel, "settings", "visits")) or 0)

    def script(self, *arguments):
        return self.enterContext(Script(self.cluster, *arguments))

    def test_an_unknown_outcome_counts_once_and_twice_with_a_new_stamp(self):
        self.start(replicas=1)
        wrong = RECIPE.replace("|| sleep ", "|| producer=; sleep ")
        for fault in ("lose", "delay"):
            for recipe, added in ((RECIPE, 1), (wrong, 2)):
                before = self.visits()
                self.script(1, fault, recipe).finish()
                self.assertEqual(self.visits(), before + added, fault)

    def test_writes_to_other_keys_cost_at_most_the_first_attempt(self):
        self.start(replicas=1)
        stop = threading.Event()

        def write():
            while not stop.wait(0.01):
                put(self.channel, "settings", **{f"other-{number}": "v" for number in range(10)})

        writer = self.enterContext(ThreadPoolExecutor()).submit(write)
        self.addCleanup(stop.set)
        script = self.script(5)
        script.finish()
        stop.set()
        writer.result()
        self.assertEqual(self.visits(), 5)
        self.assertIn(script.count("Append"), (5, 6))
        self.assertEqual(script.count("InitProducer"), 5)

    def test_a_call_in_a_subshell_counts(self):
        self.start(replicas=1)
        self.script(2, "", RECIPE, "increment; answer=$(increment)").finish()
        self.assertEqual(self.visits(), 4)

    def test_a_failed_call_is_repeated_before_anything_is_written(self):
        self.start(replicas=1)
        put(self.channel, "settings", visits="7")
        for method in ("InitProducer", "Get"):
            script = self.script(1, f"fail-{method}")
            script.finish()
            self.assertEqual([script.count(method), script.count("Append")], [2, 1], method)
        self.assertEqual(self.visits(), 9)

    def test_only_a_number_that_jq_can_raise_is_overwritten(self):
        self.start(replicas=1)
        for value in (b"\xff\xfe", b"", b"many", b"nan", b"1.5", b"%d" % 2**53, b"%d" % 2**64):
            must(self.channel, "Append", topic="settings", partition=0,
                 records=[{"key": b"visits", "value": value}])
            script = self.script(1)
            script.finish(code=1)
            self.assertEqual(script.count("Append"), 0, value)
        for number in (10**15 - 1, 2**53 - 1):
            put(self.channel, "settings", visits=str(number))
            self.script(1).finish()
            self.assertEqual(self.visits(), number + 1)

    def test_eight_scripts_count_exactly_through_delays_and_elections(self):
        self.start(replicas=3)
        faults = ["delay lose", "lose delay", "delay delay", "lose lose"] * 2
        scripts = [self.script(2, words) for words in faults]

        def await_appends(count):
            # Each script sends at least four appends.
            wait_until(f"{count} appends", lambda: sum(
                script.count("Append") for script in scripts) >= count)

        await_appends(8)
        call(self.channel, "ElectLeader",
             topics=[{"topic": "settings", "partitions": [{"partition": 0}]}])
        await_appends(20)
        leader, epoch = self.cluster.leader("settings", 0)
        self.cluster.kill(leader)
        self.channel = self.enterContext(self.cluster.channel(leader % 3 + 1))
        self.cluster.leader("settings", 0, epoch)
        self.cluster.start()
        output = "".join(script.finish() for script in scripts)
        self.assertEqual(self.visits(), 16)
        self.assertIn('"duplicate": true', output)
        history = must(self.channel, "Read", topic="settings", partition=0, earliest=True,
                       as_text=True, linearizable=True).text_records
        self.assertEqual([int(record.value) for record in history], list(range(1, 17)))


if __name__ == "__main__":
    case_report.main()
