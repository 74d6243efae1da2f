"""Clients live through a recovery from a lost majority that gives up records which they have seen.

usage: lost_records_test.py QUORUMD QUORUMCTL

Node 1 stops, the other two commit more records and lose their disks, and node 1 is recovered. The
partitions "owners", "trimmed" and "state" lose records in this way, and "calm" loses only the
record of an election.
"""

import concurrent.futures
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import threading
import unittest

import case_report
import generated_stubs
import grpc
from local_cluster import WAIT_SECONDS, LocalCluster, wait_until

QUORUMD, QUORUMCTL = (os.path.abspath(path) for path in sys.argv[1:3])
SCRATCH = tempfile.TemporaryDirectory()
FOLDER = pathlib.Path(SCRATCH.name)
generated_stubs.make(str(FOLDER / "stubs"))
sys.path.insert(0, os.path.join(generated_stubs.ROOT, "client", "examples", "python"))

import quorum_log  # noqa: E402
import table  # noqa: E402
from quorum.v1 import log_pb2, log_pb2_grpc  # noqa: E402

CLUSTER = LocalCluster(QUORUMD, SCRATCH.name)
NODES = ",".join(CLUSTER.addresses.values())
LOG = quorum_log.connect(NODES)
TOPICS = ("owners", "trimmed", "state", "calm")
LOST_KEYS = [f"lost-{number}" for number in range(12)]


def run(*words):
    done = subprocess.run(words, check=False, capture_output=True, text=True, timeout=WAIT_SECONDS)
    if done.returncode != 0:
        raise AssertionError(f"exit {done.returncode} of {words}: {done.stderr}")
    return done.stdout


def ctl(line):
    return run(QUORUMCTL, f"--bootstrap={NODES}", *line.split())


def succeeds(line):
    try:
        ctl(line)
    except AssertionError:
        return False
    return True


def call(method, request):
    return quorum_log.retry(lambda sent: method(sent, timeout=WAIT_SECONDS), request)


def bind(name, topic="owners"):
    request = log_pb2.InitProducerRequest(name=name, topic=topic, partition=0)
    return call(LOG.InitProducer, request)


def append(topic, keys, owner=None, sequence=0):
    """Returns the answer, and the position behind the records as fields of a request."""
    owner = owner or call(LOG.InitProducer, log_pb2.InitProducerRequest())
    stamp = {"producer_id": owner.producer_id, "producer_epoch": owner.producer_epoch}
    answer = call(LOG.Append, log_pb2.AppendRequest(
        topic=topic, partition=0, producer={**stamp, "base_sequence": sequence},
        text_records=[{"key": key, "value": "x"} for key in keys],
    ))
    return answer, {"offset": answer.base_offset + len(keys), "last_epoch": answer.leader_epoch}


def read(topic, **fields):
    return call(LOG.Read, log_pb2.ReadRequest(topic=topic, partition=0, as_text=True, **fields))


def tail(topic, **fields):
    request = log_pb2.TailRequest(
        topic=topic, partition=0, as_text=True, until_high_watermark=True, **fields
    )
    return quorum_log.retry(lambda sent: list(LOG.Tail(sent, timeout=WAIT_SECONDS)), request)


class Command:
    """A quorumctl that goes on reading."""

    def __init__(self, line):
        self._path = FOLDER / re.sub(r"\W", "_", line)
        words = [QUORUMCTL, f"--bootstrap={NODES}", "--timeout=120s", *line.split()]
        with self._path.open("wb") as output:
            self.process = subprocess.Popen(words, stdout=output, stderr=output)
        unittest.addModuleCleanup(self.process.wait)
        unittest.addModuleCleanup(self.process.kill)

    def output(self):
        return self._path.read_text()


class Helper:
    """A reader of client/examples/python. `reading` passes each key to its argument."""

    def __init__(self, reading):
        self._keys = []
        self.end = concurrent.futures.Future()
        threading.Thread(target=self._run, args=(reading,), daemon=True).start()

    def _run(self, reading):
        try:
            reading(self._keys.append)
        except grpc.RpcError as error:
            self.end.set_result(error.code())

    def output(self):
        return b" ".join(self._keys).decode()


def start_readers(topic):
    def follow(see):
        for _, record in quorum_log.follow(LOG, topic, 0):
            see(record.key)

    def keep(see):
        place = {"topic": topic, "partition": 0}
        table.Table(LOG, place, lambda key, _: see(key)).wait_for(2**62)

    commands = [Command(f"table {topic}:0 --watch"), Command(f"tail {topic}:0")]
    return commands, [Helper(follow), Helper(keep)]


def await_key(readers, key):
    for reader in readers[0] + readers[1]:
        wait_until(f"a reader has {key}", lambda reader=reader: key in reader.output())


def recover():
    def inspect(node):
        return run(QUORUMD, "recover", "inspect", f"--data-dir={FOLDER}/data{node}")

    (FOLDER / "inspection").write_text(inspect(1))
    lost = [re.search(r"[0-9a-f]{8}-[-0-9a-f]{27}", inspect(node)).group() for node in (2, 3)]
    text = ctl(f"recover plan {FOLDER}/inspection --lost={lost[0]} --lost={lost[1]} "
               f"--to={FOLDER}/plan")
    run(QUORUMD, "recover", "apply", f"{FOLDER}/plan", f"--data-dir={FOLDER}/data1",
        re.search(r"--accept-loss=\d+", text).group())


class LostRecordsTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        unittest.addModuleCleanup(CLUSTER.__exit__)
        CLUSTER.start()
        for topic in TOPICS:
            policy = "--config=cleanup.policy=snapshot" if topic == "state" else ""
            ctl(f"topic create {topic} --replicas=3 {policy}")
        bind("chief")
        cls.kept = {topic: append(topic, ["first"])[1] for topic in TOPICS}
        for topic in TOPICS:
            cls.await_copy_on_node_1(topic)
        CLUSTER.terminate(1)
        cls.old_owner = bind("chief")
        cls.old_newcomer = bind("newcomer")
        append("owners", ["old-1"], cls.old_owner)
        cls.lost = {topic: append(topic, LOST_KEYS)[1] for topic in TOPICS if topic != "calm"}
        cls.losers = start_readers("owners")
        await_key(cls.losers, LOST_KEYS[-1])
        cls.resting = table.Table(LOG, {"topic": "owners", "partition": 0}, lambda *_: None)
        cls.resting.wait_for(cls.lost["owners"]["offset"])
        for node in (2, 3):
            wait_until("an election", lambda node=node: succeeds(f"elect calm:0 --to={node}"))
        cls.calm = start_readers("calm")
        await_key(cls.calm, "first")
        CLUSTER.kill(2)
        CLUSTER.kill(3)
        recover()
        CLUSTER.start_node(1)
        CLUSTER.await_ready(1)

    @classmethod
    def await_copy_on_node_1(cls, topic):
        end = cls.kept[topic]["offset"]
        with CLUSTER.channel(1) as channel:
            call(log_pb2_grpc.LogServiceStub(channel).Read, log_pb2.ReadRequest(
                topic=topic, partition=0, offset=0, min_offset=end, no_forward=True
            ))

    def expect_error(self, code, action, *arguments, **fields):
        with self.assertRaises(grpc.RpcError) as raised:
            action(*arguments, **fields)
        self.assertEqual(raised.exception.code(), code, raised.exception.details())
        return raised.exception.details()

    def test_1_running_readers_are_told_while_the_log_is_shorter(self):
        commands, helpers = self.losers
        for command in commands:
            self.assertEqual(command.process.wait(WAIT_SECONDS), 1)
            self.assertIn("RECORDS_LOST", command.output())
        for helper in helpers:
            self.assertEqual(helper.end.result(WAIT_SECONDS), grpc.StatusCode.DATA_LOSS)

    def test_2_the_old_owner_of_a_name_is_fenced(self):
        new_owner = bind("chief")
        self.assertGreater(new_owner.producer_epoch, self.old_owner.producer_epoch)
        self.assertGreater(bind("newcomer").producer_epoch, self.old_newcomer.producer_epoch)
        self.assertFalse(append("owners", ["new-1"], new_owner)[0].duplicate)
        refused = grpc.StatusCode.FAILED_PRECONDITION
        for sequence in (0, 1):
            self.expect_error(refused, append, "owners", ["old-2"], self.old_owner, sequence)
        self.expect_error(refused, append, "owners", ["old-3"], self.old_newcomer)
        self.assertFalse(append("owners", ["new-2"], new_owner, 1)[0].duplicate)
        keys = [record.key for record in read("owners", earliest=True).text_records]
        self.assertEqual(keys, ["first", "new-1", "new-2"])

    def test_3_a_stub_that_names_its_last_epoch_is_told(self):
        lost = self.lost["owners"]
        own = append("owners", ["own"])[1]
        self.assertLess(own["offset"], self.resting.offset)
        self.expect_error(grpc.StatusCode.DATA_LOSS, self.resting.wait_for, *own.values())
        for reader in (read, tail):
            self.expect_error(grpc.StatusCode.DATA_LOSS, reader, "owners", **lost)
            self.expect_error(grpc.StatusCode.DATA_LOSS, reader, "owners", min_offset=900, **lost)
        append("owners", [f"later-{number}" for number in range(30)])
        for reader in (read, tail):
            self.expect_error(grpc.StatusCode.DATA_LOSS, reader, "owners", **lost)
        with self.assertRaisesRegex(AssertionError, "(?s)exit 1 .*RECORDS_LOST"):
            ctl(f"read owners:0 --from={lost['offset']} --last-epoch={lost['last_epoch']}")
        self.assertTrue(read("owners", offset=lost["offset"]).text_records, "a bare offset")

    def test_4_readers_that_have_lost_nothing_go_on(self):
        _, end = append("calm", ["second"])
        await_key(self.calm, "second")
        page = read("calm", **self.kept["calm"])
        self.assertEqual([record.key for record in page.text_records], ["second"])
        self.assertEqual({"offset": page.next_offset, "last_epoch": page.last_epoch}, end)
        messages = [each for each in tail("calm", **self.kept["calm"]) if each.text_records.records]
        self.assertEqual([each.last_epoch for each in messages], [end["last_epoch"]])

    def test_5_a_reader_is_reset_if_the_log_begins_behind_the_recovery(self):
        # The log then has only records of the system between the reader's offset and its start.
        lost = self.lost["trimmed"]
        for _ in range(len(LOST_KEYS) + 5):
            bind("filler", "trimmed")
        ctl("topic alter trimmed --config=cleanup.policy=delete")
        ctl(f"topic trim trimmed:0 --before={self.kept['trimmed']['offset']}")

        def is_reset():
            try:
                messages = tail("trimmed", **lost)
            except grpc.RpcError as error:
                # The log may still begin before the recovery.
                self.assertEqual(error.code(), grpc.StatusCode.DATA_LOSS)
                return False
            self.assertTrue(any(each.HasField("reset") for each in messages), messages)
            return True

        wait_until("a reset", is_reset)
        self.expect_error(grpc.StatusCode.OUT_OF_RANGE, read, "trimmed", **lost)

    def test_6_an_epoch_that_names_no_position_is_refused(self):
        for fields in ({"offset": 1, "last_epoch": -1}, {"offset": 1, "last_epoch": 2**62},
                       {"earliest": True, "last_epoch": 1}):
            for reader in (read, tail):
                why = self.expect_error(grpc.StatusCode.INVALID_ARGUMENT, reader, "calm", **fields)
                self.assertIn("last_epoch", why)
        for reader in (read, tail):
            self.expect_error(grpc.StatusCode.DATA_LOSS, reader, "calm", offset=1, last_epoch=2**61)

    def test_upload_of_a_state_with_lost_records_is_refused(self):
        def upload(offset, last_epoch):
            ctl(f"snapshot upload state:0 --from={FOLDER}/state --producer=p --before={offset} "
                f"--last-epoch={last_epoch}")

        (FOLDER / "state").write_text("a state")
        # The log first ends below the state, and then has other records at its offsets.
        for _ in range(2):
            with self.assertRaisesRegex(AssertionError, "(?s)exit 5 .*RECORDS_LOST"):
                upload(**self.lost["state"])
            for _ in LOST_KEYS:
                _, end = append("state", ["new"])
        upload(**self.kept["state"])
        self.assertEqual(len(read("state", **self.kept["state"]).text_records), 2 * len(LOST_KEYS))
        upload(**end)

    def test_upload_with_a_bad_epoch_is_refused(self):
        place = {"topic": "state", "partition": 0, "end_offset": 1}
        for epoch, restore in ((-1, False), (2**62, False), (1, True)):
            header = {**place, "last_epoch": epoch, "restore": restore}
            request = log_pb2.UploadSnapshotRequest(header=header)
            self.assertIn("header.last_epoch", self.expect_error(
                grpc.StatusCode.INVALID_ARGUMENT, LOG.UploadSnapshot, iter([request])))


if __name__ == "__main__":
    case_report.main()
