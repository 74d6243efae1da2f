"""Cases for the helper file of client/examples/python. polyglot_test.py builds the programs."""

import collections
import contextlib
import functools
import os
import pathlib
import shutil
import subprocess
import tempfile
import threading
import unittest

import grpc

import scripted_log
from generated_stubs import ROOT
from local_cluster import WAIT_SECONDS, LocalCluster, wait_until

UNSTAMPED = pathlib.Path(__file__).resolve().parent / "unstamped"
# Keepalive needs 15 s. If gRPC ignores its timeout, it needs 70 s.
KEEPALIVE_SECONDS_MAX = 50


def records(base_offset, *pairs, **fields):
    """A message of Tail with one batch. A value of None makes a tombstone."""
    from quorum.v1 import log_pb2

    batch = {"base_offset": base_offset, "leader_epoch": 1, "records": [
        {"offset_delta": delta, "key": key, "value": value}
        for delta, (key, value) in enumerate(pairs)]}
    return log_pb2.TailResponse(records={"batches": [batch], **fields})


def append_at_nine(_request, _context):
    from quorum.v1 import log_pb2

    return log_pb2.AppendResponse(base_offset=9)


def hang(context):
    ended = threading.Event()
    if context.add_callback(ended.set):
        ended.wait()
    context.abort(grpc.StatusCode.CANCELLED, "the caller has left")


class Cases(unittest.TestCase):
    """A subclass sets `cluster`, and has the methods `built` and `shell`.

    `built()` returns the README's commands that have built the controller, and the words that run
    it. `shell(command, folder)` runs a command that must succeed."""

    def control(self, words, nodes, topic="orders", shards=3, folder=ROOT):
        """Runs a controller to its end, and returns its output."""
        done = subprocess.run([*words, nodes, topic, str(shards)], cwd=folder, check=False,
                              text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, timeout=WAIT_SECONDS)
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def test_leaves_a_node_that_answers_only_pings(self):
        """The first node that gets an Append hangs in all of them, and so does the first other
        node with Tail."""
        silent, hung_appends = {}, []

        def append(node, request, context):
            if silent.setdefault("Append", node) == node:
                hung_appends.append(context.time_remaining())
                hang(context)
            return append_at_nine(request, context)

        def tail(node, _request, context):
            if node == silent["Append"] or silent.setdefault("Tail", node) == node:
                hang(context)
            yield records(9, (b"controller", b"x"), next_offset=10)

        with contextlib.ExitStack() as stack:
            nodes = [stack.enter_context(scripted_log.serve(
                InitProducer=scripted_log.make_producer, Append=functools.partial(append, node),
                Tail=functools.partial(tail, node))) for node in range(3)]
            output = self.control(self.built()[1], ",".join(nodes), shards=30)
        self.assertIn("decided 30", output)
        self.assertLess(hung_appends[0], 8)
        # Round robin would return ten times. A busy machine causes a few more timeouts.
        self.assertLess(len(hung_appends), 5)

    def test_repeats_what_a_proxy_ends(self):
        codes = {method: [grpc.StatusCode.INTERNAL, grpc.StatusCode.UNKNOWN]
                 for method in ("Append", "Tail")}
        codes["Tail"].append(grpc.StatusCode.OK)

        def append(request, context):
            if codes["Append"]:
                context.abort(codes["Append"].pop(), "the upstream is gone")
            return append_at_nine(request, context)

        def tail(_request, context):
            if codes["Tail"]:
                context.set_code(codes["Tail"].pop())
            else:
                yield records(9, (b"controller", b"x"), next_offset=10)

        with scripted_log.serve(InitProducer=scripted_log.make_producer, Append=append,
                                Tail=tail) as node:
            self.assertIn("decided 3", self.control(self.built()[1], node))

    def test_a_snapshot_replaces_the_state_only_when_it_is_whole(self):
        from quorum.v1 import log_pb2

        reset = log_pb2.TailResponse(reset={"snapshot": {}, "kind": "SNAPSHOT_KIND_COMPACTED"})
        streams = collections.deque([
            [records(0, (b"shard-0", b"x"), next_offset=1), reset, records(2, (b"shard-1", b"x"))],
            # This node has no snapshot yet.
            [records(1, (b"shard-2", b"x"), next_offset=2)],
            [reset, records(2, (b"shard-1", b"x")), reset,
             records(5, (b"shard-3", b"x"), (b"shard-4", b"")),
             log_pb2.TailResponse(snapshot_end={"next_offset": 7}, last_epoch=3)],
            # A successor has replaced the controller's own record.
            [records(7, (b"shard-3", None), next_offset=8),
             records(10, (b"controller", b"x"), next_offset=11)],
        ])
        starts, decided = [], set()

        def append(request, context):
            decided.add(request.records[0].key.decode())
            return append_at_nine(request, context)

        def tail(request, context):
            starts.append((request.offset, request.last_epoch))
            yield from streams.popleft()
            context.abort(grpc.StatusCode.UNAVAILABLE, "the node stops")

        with scripted_log.serve(InitProducer=scripted_log.make_producer, Append=append,
                                Tail=tail) as node:
            output = self.control(self.built()[1], node, shards=5)
        self.assertIn("knows 1 decisions", output)
        self.assertEqual(decided, {"controller", *(f"shard-{shard}" for shard in range(4))})
        self.assertEqual(starts, [(0, 0), (1, 0), (2, 0), (7, 3)])

    def test_a_reader_refuses_a_start_beyond_the_end_of_the_log(self):
        from quorum.v1 import log_pb2

        python = "import sys; sys.path.append('client/examples/python'); import table; "
        python += "import quorum_log as q; log, at = q.connect(sys.argv[1]), int(sys.argv[2]); "
        # The last word is the controller.
        interpreter = [*self.built()[1][:-1], "-c"]
        readers = [
            [*interpreter, python + "next(q.follow(log, 't', 0, at))"],
            [*interpreter, python + "table.Table(log, {'topic': 't', 'partition': 0}, print, "
                                    "offset=at).wait_for(at + 1)"],
        ]

        def tail(request, _context):
            yield records(request.offset, (b"k", b"v"), next_offset=request.offset + 1)

        with scripted_log.serve(Read=lambda *_: log_pb2.ReadResponse(high_watermark=3),
                                Tail=tail) as address:
            for words in readers:
                at_end, beyond = (
                    subprocess.run([*words, address, start], cwd=ROOT, check=False, text=True,
                                   capture_output=True, timeout=WAIT_SECONDS) for start in "34")
                self.assertEqual(at_end.returncode, 0, at_end.stderr)
                self.assertIn("offset 4 is beyond the end of the log, which is 3", beyond.stderr)

    def compacted_topic(self, name):
        """Its snapshot has decisions about the shards 0 to 9."""
        from quorum.v1 import admin_pb2, admin_pb2_grpc, log_pb2, log_pb2_grpc

        self.cluster.start()
        config = {"cleanup.policy": "compact", "segment.bytes": "4096"}
        place = {"topic": name, "partition": 0}
        stubs = [log_pb2_grpc.LogServiceStub(self.enterContext(self.cluster.channel(node)))
                 for node in self.cluster.addresses]
        with self.cluster.channel(1) as channel:
            admin_pb2_grpc.AdminServiceStub(channel).CreateTopic(
                admin_pb2.CreateTopicRequest(name=name, partitions=1, replicas=3, config=config),
                timeout=WAIT_SECONDS)
        decisions = [{"key": f"shard-{shard}", "value": 256 * "x"} for shard in range(10)]

        def compacted():
            with contextlib.suppress(grpc.RpcError):
                stubs[0].Append(log_pb2.AppendRequest(text_records=decisions, **place))
                read = log_pb2.ReadRequest(earliest=True, **place)
                return all(stub.Read(read).HasField("snapshot_begin") for stub in stubs)
            return False

        wait_until("each replica has a snapshot", compacted, pause=0.1)

    def copy_out(self):
        """Builds a copy as the README says. Returns its folder, and the words that run it there."""
        steps, words = self.built()
        source = "client/examples/python"
        copy = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "a/b/c/mine")
        shutil.copytree(f"{ROOT}/{source}", copy, ignore=shutil.ignore_patterns("venv"))
        shutil.copytree(f"{ROOT}/proto", copy / "proto")
        # Installing the same packages again would only take time.
        (copy / "venv").symlink_to(f"{ROOT}/{source}/venv")
        for command in steps[2:]:
            self.shell(command.replace(source, "."), copy)
        return copy, [word.replace(source, ".") for word in words]

    def test_a_copy_outside_the_clone_starts_after_a_compaction(self):
        self.compacted_topic("compacted")
        nodes = ",".join(self.cluster.addresses.values())
        folder, words = self.copy_out()
        output = self.control(words, nodes, "compacted", 11, folder)
        self.assertIn("knows 10 decisions\ndecided 1\n", output)

    def start_unstamped(self, node):
        """Starts the program of the folder `unstamped`, and waits until it has reached the node."""
        words = ["env", "PYTHONPATH=gen/python:client/examples/python", self.built()[1][-2], "-B",
                 UNSTAMPED / "unstamped.py"]
        program = self.enterContext(subprocess.Popen(
            [*words, node], cwd=ROOT, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        self.addCleanup(program.kill)
        self.assertEqual(program.stdout.readline(), "connected\n")
        return program

    def test_an_append_without_a_producer_gets_one_long_attempt(self):
        seconds = []

        def fail(_request, context):
            seconds.append(context.time_remaining())
            context.abort(grpc.StatusCode.UNAVAILABLE, "the node stops")

        with scripted_log.serve(InitProducer=scripted_log.make_producer, Append=fail,
                                AppendBatch=fail) as node:
            program = self.start_unstamped(node)
            output = program.communicate("Append\nAppendBatch\n", WAIT_SECONDS)[0]
        self.assertEqual(output.split(), ["UNAVAILABLE"] * 2)
        self.assertEqual([left > 30 for left in seconds], [True, True])

    def test_keepalive_ends_a_call_to_a_frozen_node(self):
        """The kernel of a frozen process still acknowledges packets, so only a ping can tell."""
        folder = self.enterContext(tempfile.TemporaryDirectory())
        cluster = self.enterContext(LocalCluster(self.cluster.quorumd, folder, nodes=1))
        cluster.start()
        program = self.start_unstamped(cluster.addresses[1])
        cluster.freeze(1)
        os.waitpid(cluster.processes[1].pid, os.WUNTRACED)
        self.assertEqual(program.communicate("Append\n", KEEPALIVE_SECONDS_MAX)[0], "UNAVAILABLE\n")
