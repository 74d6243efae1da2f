"""Upgrades a loaded cluster from older programs to today's, and checks every acknowledged record.
`./dev upgrade-test COMMIT` runs it.

usage: upgrade_test.py OLD_QUORUMD OLD_QUORUMCTL QUORUMD QUORUMCTL [ROUND_TRIP_MS] [--NEW_FLAG...]

The cluster rolls forward, back, forward again, and through `cluster upgrade`. Old programs of the
same format level return once more at the end. A secured cluster takes the same way, and so does one
that begins at format level 7.
"""

import collections
import json
import pathlib
import shlex
import sys
import tempfile
import threading
import unittest
from functools import partial

import case_report
import generated_stubs
import grpc
import operations_document
from key_data import PREFIX, KeyTopic, map_of
from local_cluster import WAIT_SECONDS, wait_until
from mixed_cluster import (
    BOOTSTRAP,
    COMPRESSING,
    NODES,
    MixedCluster,
    Programs,
    SecuredCluster,
    address,
    json_lines,
)
from release import LEVEL_SEVEN, part_of
from stamped import (
    PASSING,
    Stamp,
    certificate_of,
    connect,
    disconnect,
    info_of,
    open_channel,
    reason_of,
)
from stored_frames import COMPRESSED, PLAIN, await_forms

PATHS = [pathlib.Path(path).resolve() for path in sys.argv[1:5]]
NEW_FLAGS = tuple(word for word in sys.argv[5:] if word.startswith("--"))
ROUND_TRIP_MS = next((int(word) for word in sys.argv[5:] if word not in NEW_FLAGS), 0)
PARTITIONS = 3
TABLE_KEYS = 20
# Further writers of load:0. Their appends overlap, so a far leader sends ahead of acknowledgements.
HOT_WRITERS = 3
# Every second one names the version that it replaces.
PUTTERS = 4
# Every tenth value of `load` has this size, at which a leader may compress a batch.
LARGE_BYTES = 3000


def records_of(message):
    for batch in message.records.batches:
        for record in batch.records:
            yield batch.base_offset + record.offset_delta, record.value


def values_of(keys, batch):
    """The values of a Batch's Gets. The list is empty if an operation has to be repeated."""
    results = [result for message in keys.stub.Batch(batch, timeout=WAIT_SECONDS)
               for result in message.results]
    codes = {result.error.code for result in results if result.HasField("error")}
    assert codes <= {code.value[0] for code in PASSING}, results
    return [] if codes else [result.get.entry.value for result in results]


class Client(threading.Thread):
    """Repeats `step` until it is stopped. `records` has the (offset, value) that it knows."""

    def __init__(self, topic, partition, log=None):
        super().__init__(daemon=True)
        self.topic, self.partition = topic, partition
        self.log = log or connect()
        self.records = []
        self.failure = None
        self.stopping = threading.Event()

    def run(self):
        try:
            while not self.stopping.wait(0.005):
                self.step()
        except (grpc.RpcError, AssertionError) as failure:
            self.failure = failure

    def stop(self):
        self.stopping.set()
        self.join(WAIT_SECONDS)
        assert not self.is_alive(), f"{type(self).__name__} of {self.topic} hangs"

    def await_count(self, count):
        what = f"{type(self).__name__} of {self.topic}:{self.partition}"
        wait_until(f"{what} goes on", lambda: self.failure or len(self.records) >= count)
        if self.failure:
            raise AssertionError(f"{what} has failed") from self.failure


class Writer(Client):
    """Keeps one producer through all steps, and repeats an append until it is acknowledged."""

    def __init__(self, topic, partition, log=None, name=""):
        super().__init__(topic, partition, log)
        self.stamp = Stamp.first(self.log, topic, partition, name)

    def step(self):
        number = self.stamp.base_sequence
        size = LARGE_BYTES if self.topic == "load" and number % 10 == 0 else 200
        value = f"{self.stamp.producer_id:020}{number:0{size - 20}}".encode()
        answer = self.stamp.append(self.log, value, b"%d" % (number % TABLE_KEYS))
        self.records.append((answer.base_offset, value))
        self.stamp = self.stamp.next()


class Reader(Client):
    def step(self):
        from quorum.v1 import log_pb2

        offset = self.records[-1][0] + 1 if self.records else 0
        request = log_pb2.TailRequest(topic=self.topic, partition=self.partition, offset=offset)
        try:
            for message in self.log.Tail(request, timeout=3):
                self.records.extend(records_of(message))
        except grpc.RpcError as error:
            if error.code() not in PASSING:
                raise


class Putter(Client):
    """The only writer of its key. It sends each value once, so only a node can double one."""

    def __init__(self, key, conditional, log, channel):
        super().__init__("puts", 0, log)
        self.key, self.conditional = key, conditional
        self.keys = KeyTopic(self.topic, channel)
        # For each value: the value that its condition has expected, and the ErrorInfo if it failed.
        self.calls = {}
        self.entry = None

    def step(self):
        from quorum.v1 import key_pb2

        if self.entry is None:
            self.entry = self.keys.call("Get", key=self.key).get("entry", {})
        value, expected = f"{self.key} {len(self.calls):09}", self.entry.get("value", "")
        condition = {"if_version": self.entry["version"]} if self.entry else {"if_absent": True}
        request = key_pb2.PutRequest(topic=self.topic, key=self.key, value=value,
                                     **(condition if self.conditional else {}))
        try:
            entry = self.keys.stub.Put(request, timeout=10).entry
        except grpc.RpcError as error:
            self.calls[value], self.entry = (expected, info_of(error)), None
            if error.code() not in PASSING and reason_of(error) not in (
                    "CONDITION_FAILED", "COMMIT_UNKNOWN"):
                raise
        else:
            self.calls[value] = expected, None
            self.entry = {"value": value, "version": entry.version}
            self.records.append((entry.offset, value.encode()))

    def check(self, log):
        """Returns the number of unknown outcomes."""
        assert not (lost := set(self.records) - set(log)), f"lost: {lost}"
        stored = [value.decode() for _, value in log if value.startswith(self.key.encode())]
        counts = collections.Counter(stored)
        assert len(counts) == len(stored), f"stored twice: {counts.most_common(3)}"
        successors = dict(zip(["", *stored], stored, strict=False))
        unknown = 0
        for value, (expected, error) in self.calls.items():
            if self.conditional and value in counts:
                assert successors[expected] == value, f"stored against its condition: {value}"
            if error is None:
                continue
            if error.reason == "CONDITION_FAILED":
                # Only an earlier Put of unknown outcome can have changed the key.
                assert self.conditional and successors.get(expected, value) < value, (
                    f"falsely refused: {value}")
            if error.metadata.get("outcome") == "refused":
                assert value not in counts, f"stored, but refused with {error.reason}: {value}"
            else:
                unknown += 1
        return unknown


class Watcher(Client):
    """Resumes at the next node after each sync, so each build gets the tokens of the other."""

    def __init__(self, log, channel):
        super().__init__("puts", 0, log)
        self.keys = KeyTopic(self.topic, channel)

    def step(self):
        self.records.append(self.keys.watch(*self.records[-1:]))


class UpgradeTest(unittest.TestCase):
    def setUp(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        generated_stubs.make(str(folder / "stubs"))
        self.old = Programs(*PATHS[:2], folder, serve_flags=COMPRESSING)
        self.new = Programs(*PATHS[2:], folder, serve_flags=NEW_FLAGS)
        self.cluster = MixedCluster(folder)
        self.topics = {}
        self.grants = []
        self.addCleanup(disconnect)

    def credentials(self, reader=False):
        return None

    def connect(self, addresses=BOOTSTRAP, reader=False):
        return connect(addresses, self.credentials(reader))

    def start_load(self):
        self.old.output(f"quorumctl topic create load --partitions={PARTITIONS} --replicas=3")
        self.fenced = Stamp.first(self.connect(), "load", 0, "owner")
        self.writers = [Writer("load", 0, self.connect(), "owner")]
        self.writers += [Writer("load", index, self.connect()) for index in range(1, PARTITIONS)]
        self.writers += [Writer("load", 0, self.connect()) for _ in range(HOT_WRITERS)]
        self.readers = [Reader("load", index, self.connect(reader=True))
                        for index in range(PARTITIONS)]
        self.clients = self.writers + self.readers
        # Small segments make folds, so that a returning node loads an image of another build.
        self.old.insist("quorumctl topic create table --replicas=3 "
                        "--config=cleanup.policy=compact --config=segment.bytes=4096")
        self.table = Writer("table", 0, self.connect())
        self.clients.append(self.table)
        self.old.insist("quorumctl topic create owned --replicas=3")
        self.start_keys()
        self.add_putters()
        for client in self.clients:
            client.start()
            self.addCleanup(client.stop)
        self.addCleanup(lambda: [client.stopping.set() for client in self.clients])

    def add_putters(self):
        # No compaction may hide a doubled record.
        self.old.insist("quorumctl topic create puts --keys --replicas=3 "
                        "--config=segment.bytes=1GiB")
        log, channel = self.connect(), open_channel(credentials=self.credentials())
        self.putters = [Putter(f"{PREFIX}{number}", number % 2 == 1, log, channel)
                        for number in range(PUTTERS)]
        self.watcher = Watcher(log, channel)
        self.clients += [*self.putters, self.watcher]

    def check_puts(self):
        from quorum.v1 import log_pb2

        request = log_pb2.TailRequest(topic="puts", partition=0, earliest=True, linearizable=True,
                                      until_high_watermark=True)
        messages = self.connect().Tail(request, timeout=WAIT_SECONDS)
        log = [record for message in messages for record in records_of(message)]
        unknown = sum(putter.check(log) for putter in self.putters)
        self.watcher.step()
        self.assertEqual(self.watcher.records[-1]["map"], map_of(self.watcher.keys.entries()))
        print(f"\n  {len(log)} Puts stored, {unknown} outcomes unknown", end="")

    def await_progress(self, clients=()):
        for client, count in [(client, len(client.records)) for client in clients or self.clients]:
            client.await_count(count + 30)

    def work(self, step):
        """Checks that the load goes on, and that both quorumctl can change the catalog."""
        self.await_progress()
        for programs in (self.old, self.new):
            topic = f"topic-{len(self.topics)}"
            for name in (topic, "passing"):
                programs.output(f"quorumctl topic create {name} --replicas=3")
            programs.output(f"quorumctl append {topic}:0 {shlex.quote(step)}")
            programs.output("quorumctl topic delete passing")
            programs.insist(f"quorumctl topic alter {topic} --partitions=2")
            programs.output(f"quorumctl append {topic}:1 {shlex.quote(step)}")
            self.topics[topic] = step
            self.grants.append(programs.take_grant("owned")["token"])
        self.assertEqual(self.grants, sorted(set(self.grants)), "each owner has a higher token")
        with self.assertRaises(grpc.RpcError) as caught:
            self.fenced.append(self.connect(), b"fenced")
        self.assertEqual(reason_of(caught.exception), "PRODUCER_FENCED")
        self.check_batches(step)
        count = sum(len(writer.records) for writer in self.writers)
        print(f"\n  {step}: {count} records acknowledged", end="", flush=True)

    def check_batches(self, step):
        """A node with today's programs serves a Batch, whichever programs the leader has."""
        from quorum.v1 import key_pb2

        for node in (node for node in NODES if self.cluster.programs[node] is self.new):
            keys = KeyTopic("puts", open_channel(address(node), self.credentials()))
            names = [f"batch/{node}/{number}" for number in range(4)]
            for verb, fields in ("put", {"value": step}), ("get", {}):
                request = key_pb2.BatchRequest(operations=[
                    {verb: {"topic": "puts", "key": name, **fields}} for name in names])
                values = wait_until(f"a Batch at node {node}", partial(values_of, keys, request))
            self.assertEqual(values, [step] * len(names))

    def roll(self, programs, direction, nodes, killed=None):
        for node in nodes:
            self.cluster.await_page(node, "/stoppable")
            # The other nodes are then forwarding Puts to the one that ends.
            self.new.insist(f"quorumctl elect puts:0 --to={node}")
            self.await_progress(self.putters)
            (self.cluster.kill if node == killed else self.cluster.stop)([node])
            self.await_progress()
            self.cluster.start(programs, [node])
            # The node leads the catalog and a partition, so that each build serves the other.
            for partition in ("__metadata:0", "load:0", "puts:0"):
                self.new.insist(f"quorumctl elect {partition} --to={node}")
            self.work(f"node {node} {direction}")

    def replace_disk(self, programs, node):
        """In a mixed cluster, the empty node replicates from a leader of the other build."""
        self.cluster.await_page(node, "/stoppable")
        self.cluster.replace_disk(programs, node)
        self.work(f"disk of node {node} replaced")

    def describe(self):
        return json.loads(self.new.insist("quorumctl cluster describe -o json"))

    def level(self):
        return self.describe()["formatLevel"]

    def start_keys(self):
        self.old.insist("quorumctl topic create live --leases --partitions=2 --replicas=3")
        self.old.insist("quorumctl put live abandoned value --ttl=1s")
        self.old.output("quorumctl put live held value --ttl=24h --if-absent")

    def check_keys(self):
        """Tables also load the images and records that the old programs have written."""
        listing = "quorumctl list live --keys-only"
        wait_until("a key expires", lambda: self.new.insist(listing) == "held\n", pause=0.5)
        self.assertEqual(self.old.output("quorumctl get live held"), "value\n")
        last = {value for _, value in self.table.records[-TABLE_KEYS:]}
        for node in NODES:
            listed = self.new.output(f"quorumctl list table -o raw --bootstrap={address(node)}")
            self.assertEqual(set(listed.encode().split()), last)

    def check_old_programs_read_a_history(self):
        """The snapshot of such a topic ends far below the end of its log."""
        def write(values):
            lines = "".join(f"k={value:01000}\n" for value in values)
            self.old.output("quorumctl append diary -K= --batch=1", lines)

        def watch(options=""):
            command = f"quorumctl watch diary -o json-text {options}"
            return json_lines(self.old.run_until(command, "synced").stdout)

        self.new.insist("quorumctl topic create diary --keys --replicas=3 "
                        "--config=history.ms=1d,history.bytes=64KiB,segment.bytes=4096")
        for first in range(0, 100, 10):
            write(range(first, first + 10))
        token = watch()[-1]["resumeToken"]
        write(range(100, 130))
        wait_until("a compaction", lambda: "image fold" in self.old.output(
            "quorumctl quorum describe diary:0"), pause=0.2)
        self.assertEqual([int(row["valueText"]) for row in watch(f"--resume-token={token}")[:-1]],
                         list(range(100, 130)))
        tailed = self.old.output("quorumctl tail diary --until-end --linearizable -o raw")
        self.assertEqual([int(value) for value in tailed.split()[-50:]], list(range(80, 130)))
        self.old.output("quorumctl backup diary --to=diary")
        self.new.output("quorumctl restore diary --from=diary --as=diary-copy")
        self.assertEqual(int(self.old.output("quorumctl get diary-copy k")), 129)
        self.assertIn("history.ms", self.old.output("quorumctl topic describe diary-copy"))

    def check_records(self):
        from quorum.v1 import log_pb2

        for writer in self.writers:
            self.assertEqual(writer.records, sorted(writer.records))
        for reader in self.readers:
            written = sorted(record for writer in self.writers for record in writer.records
                             if writer.partition == reader.partition)
            reader.await_count(len(written))
            self.assertEqual(reader.records, written)
            request = log_pb2.TailRequest(
                topic="load", partition=reader.partition, earliest=True, no_forward=True,
                min_offset=written[-1][0] + 1, until_high_watermark=True,
            )
            for node in NODES:
                log = self.connect(address(node), reader=True)
                messages = log.Tail(request, timeout=WAIT_SECONDS)
                stored = [record for message in messages for record in records_of(message)]
                self.assertEqual(stored, written, f"node {node}")
        for topic, step in self.topics.items():
            for partition in range(2):
                command = f"quorumctl read {topic}:{partition} --linearizable -o raw"
                self.assertEqual(self.new.output(command), step + "\n")
        values = self.new.output("quorumctl table table:0 -o raw").encode().split()
        last = [value for _, value in self.table.records[-TABLE_KEYS:]]
        self.assertEqual(sorted(set(values) & set(last)), last)

    def last_large_value(self):
        return next(value for _, value in self.writers[0].records[::-1]
                    if len(value) == LARGE_BYTES)

    def await_form(self, programs):
        """All nodes run these programs, and each stores what the leader's flag asks for."""
        form = COMPRESSED if set(COMPRESSING) <= set(programs.serve_flags) else PLAIN
        for node in NODES:
            wait_until(f"node {node} stores batches as {form}", lambda node=node: await_forms(
                self.new.folder / f"node{node}", self.last_large_value()) == [form])

    def start_old_nodes(self):
        self.cluster.found(self.old)

    def roll_forward_back_and_forward(self):
        level = self.level()
        self.roll(self.new, "forward", NODES[:1])
        self.replace_disk(self.old, 3)
        self.roll(self.new, "forward", NODES[1:])
        self.await_form(self.new)
        self.roll(self.old, "back", NODES[:1])
        self.replace_disk(self.new, 3)
        self.roll(self.old, "back", NODES[1:], killed=2)
        self.await_form(self.old)
        self.roll(self.new, "forward again", NODES[::-1], killed=1)
        self.assertEqual(self.level(), level, "only cluster upgrade ends the way back")

    def stop_load(self):
        for client in self.clients:
            if not isinstance(client, Reader):
                client.stop()
                client.await_count(1)
        self.check_records()
        # A Tail of grpcio can hang beyond its deadline once all nodes have stopped.
        for reader in self.readers:
            reader.stop()

    def test_no_acknowledged_record_is_lost(self):
        if ROUND_TRIP_MS:
            self.enterContext(self.cluster.delayed_links(ROUND_TRIP_MS))
        with self.cluster:
            self.start_old_nodes()
            self.start_load()
            self.work("old programs")
            first, old_max = self.level(), self.describe()["nodes"][0]["formatLevelMax"]
            self.roll_forward_back_and_forward()
            self.new.insist("quorumctl cluster upgrade")
            self.work("cluster upgrade")
            self.roll(self.new, "restarted", NODES[:1], killed=1)
            self.stop_load()
            self.check_keys()
            self.check_puts()
            self.check_old_programs_read_a_history()
            last = self.level()
            self.assertEqual({node["formatLevelMax"] for node in self.describe()["nodes"]}, {last})
            print(f"\n  format level {first} to {last}", end="")
            self.cluster.stop()
            if last == old_max:
                self.cluster.start(self.old)
                self.check_records()
                self.check_keys()
                self.cluster.stop()
            else:
                refused = self.old.run(shlex.join(["quorumd", *self.cluster.serve_words(1)]))
                self.assertEqual(refused.returncode, 4, "the old program refuses the new level")
        for node in NODES:
            self.new.output(f"quorumd verify --data-dir=node{node}")
        print()


class LevelSevenTest(UpgradeTest):
    """The old programs run on the recorded directories of a cluster that was never upgraded."""

    def start_old_nodes(self):
        self.recorded = LEVEL_SEVEN.read("stopped")["answers"]
        LEVEL_SEVEN.unpack("stopped", self.old.folder)
        self.cluster.start(self.old)
        self.assertEqual(self.level(), 7)
        # With its two replicas, this topic would lose its majority with a replaced disk.
        self.old.insist("quorumctl quorum alter moved --replicas=1,2,3 --wait")

    def check_records(self):
        super().check_records()
        for command, recorded in self.recorded.items():
            if " tail " in command:
                found = json_lines(self.new.insist(command + " --linearizable"))
                found = [line for line in found if "reset" not in line]
                self.assertEqual(part_of(found, recorded), recorded, command)


class SecuredUpgradeTest(UpgradeTest):
    """The old programs make the certificates. Writers have one, and readers have a token."""

    def setUp(self):
        super().setUp()
        SecuredCluster.issue_certificates(self.old, "app")
        self.old, self.new = map(SecuredCluster.as_admin, (self.old, self.new))
        self.cluster = SecuredCluster(self.old.folder)

    def credentials(self, reader=False):
        folder = self.old.folder / "pki/app"
        if not reader:
            return certificate_of(folder)
        return grpc.composite_channel_credentials(
            grpc.ssl_channel_credentials((folder / "ca.crt").read_bytes()),
            grpc.access_token_call_credentials(self.token))

    def start_load(self):
        self.token = self.old.output("quorumctl token create reader").strip()
        for grant in ("cn:app fence load", "cn:app write table", "token:reader read load",
                      "cn:app write puts", "cn:app read puts"):
            self.old.output(f"quorumctl access grant {grant}")
        super().start_load()

    def work(self, step):
        super().work(step)
        for programs in (self.old, self.new):
            refused = programs.run("quorumctl append topic-0:0 refused --tls-dir=pki/app")
            self.assertEqual(refused.returncode, 7, refused.stderr)


if __name__ == "__main__":
    operations_document.enter_namespaces()
    case_report.main()
