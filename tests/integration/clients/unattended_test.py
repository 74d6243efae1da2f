"""Tests the verbs that hooks and jobs run without a person, with real processes: `topic apply`,
`node prepare-stop`, `cluster resize` and `backup --into`. The cases share one cluster, in order.

usage: unattended_test.py QUORUMD QUORUMCTL
"""

import json
import os
import pathlib
import signal
import subprocess
import sys
import tempfile
import unittest
import uuid

import case_report
from local_cluster import QUICK, WAIT_SECONDS, free_port, wait_until

QUORUMD, QUORUMCTL = (os.path.abspath(path) for path in sys.argv[1:3])
SCRATCH = tempfile.TemporaryDirectory()
FOLDER = pathlib.Path(SCRATCH.name)
PORTS: set[int] = set()
while len(PORTS) < 10:
    PORTS.add(free_port())
GRPC, HTTP = ({node: f"127.0.0.1:{PORTS.pop()}" for node in range(1, 6)} for _ in range(2))
BOOTSTRAP = ",".join(GRPC[node] for node in (1, 2, 3))
NODES: dict[int, subprocess.Popen[bytes]] = {}


def quorumd(verb: str, node: int) -> list[str]:
    return [QUORUMD, verb, f"--data-dir={FOLDER}/{node}", "--cluster-id=test", f"--node-id={node}"]


def start(*nodes: int) -> None:
    for node in nodes:
        if not (FOLDER / str(node)).exists():
            directory = uuid.uuid4()
            found = [f"--directory-id={directory}", f"--initial-voters=1@{GRPC[1]}:{directory}"]
            subprocess.run(quorumd("format", node) + (found if node == 1 else ["--join"]),
                           check=True, stdout=subprocess.DEVNULL)
        flags = [f"--listen-address={GRPC[node]}", f"--http-address={HTTP[node]}", "--shards=1"]
        with (FOLDER / f"{node}.log").open("ab") as log:
            NODES[node] = subprocess.Popen(
                [*quorumd("serve", node), *flags, f"--bootstrap={BOOTSTRAP}", *QUICK], stderr=log)


def kill(*nodes: int) -> None:
    for node in nodes:
        NODES[node].kill()
        NODES.pop(node).wait()


def spawn(command: str, prefix: tuple[str, ...] = ()) -> subprocess.Popen[str]:
    timeout = [] if "--timeout" in command else ["--timeout=90s"]
    return subprocess.Popen(
        [*prefix, QUORUMCTL, *command.split(), f"--bootstrap=dns:///{BOOTSTRAP}", *timeout],
        cwd=FOLDER, text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE)


def finish(process: subprocess.Popen[str], code: int = 0) -> str:
    """Returns the output, or the error message if `code` is that of a failure."""
    out, err = process.communicate(timeout=WAIT_SECONDS)
    if process.returncode != code:
        raise AssertionError(f"exit {process.returncode} of {process.args!r}: {out}{err}")
    return err if code else out


def ctl(command: str, code: int = 0) -> str:
    return finish(spawn(command), code)


def await_reason(process: subprocess.Popen[str], reason: str) -> None:
    assert process.stderr is not None
    if not any(line.startswith("waiting: ") and reason in line for line in process.stderr):
        raise AssertionError(f"{process.args!r} has ended without waiting for: {reason}")


def await_well(nodes: int) -> None:
    def well() -> bool:
        out = spawn("status").communicate()[0]
        counts = "0 leaderless, 0 short of voters, 0 behind"
        return f"nodes {nodes} of {nodes} live  " in out and counts in out

    wait_until(f"{nodes} nodes are well", well, pause=0.2)


def prepare_stop(node: int) -> str:
    return f"node prepare-stop {node} --http={HTTP[node]}"


def draining() -> list[int]:
    nodes = json.loads(ctl("cluster describe -o json"))["nodes"]
    return [node["nodeId"] for node in nodes if node["draining"]]


def write_topics(*topics: dict[str, object]) -> None:
    (FOLDER / "topics.json").write_text(json.dumps({"topics": topics}))


def tearDownModule() -> None:
    kill(*NODES)


class UnattendedTest(unittest.TestCase):
    def test_0_without_a_cluster(self) -> None:
        self.assertIn("no node runs", ctl("cluster resize 3 --wait --if-running"))
        self.assertIn("no node could be reached", ctl("cluster resize 3 --timeout=1s", 4))
        hook = spawn(f"node prepare-stop --http={HTTP[2]}", ("env", "QUORUM_NODE_ID=2"))
        self.assertEqual(finish(hook), "node 2 may stop: it does not run\n")

    def test_0_the_own_node_id_is_only_for_prepare_stop(self) -> None:
        for command in ("node drain 4", "node remove 4", "cluster resize 4"):
            process = spawn(command + " --timeout=100ms", ("env", "QUORUM_NODE_ID=2"))
            self.assertRegex(finish(process, 4), r"quorumctl: [a-z ]+ 4:")

    def test_0_first_process_ends_on_sigterm(self) -> None:
        unshare = ("unshare", "--map-root-user", "--pid", "--kill-child")
        if subprocess.run([*unshare, "true"], check=False).returncode != 0:
            self.skipTest("this user may not make a namespace of processes")
        process = spawn("cluster resize 3", unshare)
        await_reason(process, "no node could be reached")
        child = pathlib.Path(f"/proc/{process.pid}/task/{process.pid}/children").read_text()
        os.kill(int(child), signal.SIGTERM)
        finish(process, 128 + signal.SIGTERM)

    def test_1_two_copies_of_apply_wait_for_the_nodes(self) -> None:
        write_topics({"name": "small", "replicas": 1},
                     {"name": "a", "partitions": 3, "replicas": 3})
        copies = [spawn("topic apply topics.json") for _ in range(2)]
        start(1)
        await_reason(copies[0], "topic a needs 3 live nodes")
        self.assertIn("has no topic", ctl("backup --all --into=backups --keep=2"))
        self.assertIn("one or two nodes", ctl(prepare_stop(1)))
        kill(1)
        start(1, 2, 3)
        for copy in copies:
            finish(copy)
        await_well(3)
        self.assertEqual(ctl("topic list -o raw"), "a\nsmall\n")

    def test_2_apply_checks_everything_first(self) -> None:
        config = {"cleanup.policy": "delete", "retention.ms": "7d"}
        write_topics({"name": "b"}, {"name": "a", "partitions": 4})
        self.assertIn("3 partitions and not 4", ctl("topic apply topics.json", 5))
        write_topics({"name": "b"}, {"name": "a", "config": config})
        self.assertEqual(ctl("topic apply topics.json --dry-run"),
                         "created b (dry run)\naltered a (dry run)\n")
        self.assertEqual(ctl("topic apply topics.json"), "created b\naltered a\n")
        await_well(3)
        self.assertEqual(ctl("topic apply topics.json"), "kept b\nkept a\n")

    def test_2_default_replicas_are_only_for_new_topics(self) -> None:
        write_topics({"name": "small"}, {"name": "c"})
        self.assertIn("topic c needs 4 live nodes",
                      ctl("topic apply topics.json --default-replicas=4 --timeout=3s", 5))
        self.assertEqual(ctl("topic apply topics.json --default-replicas=1"),
                         "kept small\ncreated c\n")
        self.assertEqual(json.loads(ctl("topic describe c -o json"))["replicaCount"], 1)
        ctl("topic delete c")

    def test_3_backups_rotate_and_spare_other_files(self) -> None:
        def back_up() -> pathlib.Path:
            ctl("append a:0 record")
            lines = ctl("backup --all --into=backups --keep=2 -o json").splitlines()
            return FOLDER / str(next(row["folder"] for row in map(json.loads, lines)
                                     if row["outcome"] == "completed"))

        series = FOLDER / "backups"
        others = [series / "lost+found", series / "2001-01-01T000000Z"]
        interrupted = series / "2002-01-01T000000Z.partial"
        for folder in (*others, interrupted):
            folder.mkdir()
        (interrupted / "2-0.records").touch()
        annotated = back_up()
        (annotated / "notes").touch()
        made = [back_up() for _ in range(3)]
        self.assertEqual(sorted(series.iterdir()), sorted([*others, annotated, *made[1:]]))
        self.assertIn("from the base", ctl("verify backups"))
        ctl("restore a --from=backups --as=copy")
        self.assertEqual(ctl("read copy:0 --linearizable -o raw"), 4 * "record\n")

    def test_4_stops_take_turns(self) -> None:
        await_well(3)
        hooks = {node: spawn(prepare_stop(node)) for node in (2, 3)}
        first = wait_until("one may stop", lambda: [n for n in hooks if hooks[n].poll() == 0])[0]
        finish(hooks.pop(first))
        ((second, hook),) = hooks.items()
        await_reason(hook, f"node {first} ")
        kill(first)
        await_reason(hook, f"node {first} does not answer")
        start(first)
        self.assertIn("every partition keeps its majority", finish(hook))
        kill(second)
        refusal = ctl(prepare_stop(1) + " --timeout=10s", 1)
        self.assertRegex(refusal, f"a:0.* would lose the majority, because .*node {second} does")
        start(second)

    def test_5_all_nodes_stop_at_once(self) -> None:
        await_well(3)
        for hook in [spawn(prepare_stop(node)) for node in (1, 2, 3)]:
            finish(hook)
        kill(2, 3)
        ctl(prepare_stop(1))
        self.assertEqual(ctl("cluster resize 3 --wait --if-running"), "active nodes: 1,2,3\n")
        kill(1)
        start(1, 2, 3)

    def test_6_resize_down_and_up_with_the_old_disks(self) -> None:
        ctl("cluster resize 5 --wait")
        start(4, 5)
        await_well(5)
        ctl("topic create wide --replicas=4")
        self.assertIn("topic wide has replication factor 4", ctl("cluster resize 3 --wait", 5))
        self.assertEqual(draining(), [])
        ctl("topic delete wide")
        ctl("quorum alter a --nodes=1,4,5 --wait")
        self.assertIn("drained, and may stop: 4,5", ctl("cluster resize 3 --wait"))
        for node in (4, 5):
            ctl(prepare_stop(node))
        kill(4, 5)
        await_well(3)
        ctl("cluster resize 5 --wait")
        start(4, 5)
        await_well(5)
        ctl("quorum alter a --nodes=1,4,5 --wait")

    def test_7_a_node_behind_a_lost_higher_one_moves_its_replicas_first(self) -> None:
        kill(5)
        ctl(prepare_stop(4))
        kill(4)
        self.assertEqual(draining(), [])
        ctl("append a:0 record")
        self.assertEqual(ctl("read a:0 --linearizable -o raw"), 5 * "record\n")


if __name__ == "__main__":
    case_report.main()
