"""The run `stubs`: the longest pause of the example controllers that use plain stubs, when the node
that they call fails. The cluster is that of the integration tests, which can cut a node off."""

import contextlib
import itertools
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import grpc

from processes import Failure, Process
from session import Session

sys.path.append("tests/integration/harness")

import generated_stubs  # noqa: E402
from cut_cluster import CutCluster  # noqa: E402
from local_cluster import wait_until  # noqa: E402
from tcp_proxy import Proxy  # noqa: E402

TOPICS = {"Java": "java", "Node.js": "node", "Python": "python"}
FAULTS = ("killed leader", "frozen follower", "frozen leader", "cut leader")
# Longer than an election, so that a second pause shows too.
FAULT_SECONDS = 10
WAIT_SECONDS = 120


def _build(language: str) -> list[str]:
    """Follows client/examples/README.md, and returns the words that run the controller."""
    page = Path("client/examples/README.md").read_text("utf-8").replace("\\\n", "")
    section = page.split(f"\n## {language}\n")[1].split("\n## ")[0]
    *steps, run = re.findall(r"(?m)^    (.*)$", section)
    if subprocess.run(["bash", "-euc", "\n".join(steps)], stdout=sys.stderr).returncode:
        raise Failure(f"the example in {language} could not be built (above)")
    return ["env", *shlex.split(run.split(" $nodes ")[0])]


def _append_times_ms(cluster: CutCluster, topic: str, after_ms: float) -> list[int]:
    """Returns when the decisions were appended, up to the first one after `after_ms`."""
    from quorum.v1 import log_pb2, log_pb2_grpc

    request = log_pb2.TailRequest(topic=topic, partition=0, earliest=True)
    times: list[int] = []
    with cluster.channel(3) as channel:
        for message in log_pb2_grpc.LogServiceStub(channel).Tail(request, timeout=WAIT_SECONDS):
            times += [batch.base_timestamp_ms for batch in message.records.batches]
            if len(times) > 1 and times[-1] > after_ms:
                break
    return times


def _measure(session: Session, fault: str, programs: dict[str, list[str]], folder: Path) -> None:
    """Node 1 fails. The controllers call it, because they reach the others only shortly before."""
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(CutCluster(session.sides[0].quorumd, folder))
        cluster.flags += session.sides[0].flags
        cluster.start()
        reached: dict[int, str] = {}
        gates = [Proxy(lambda _, node=node: reached.get(node)) for node in (2, 3)]
        nodes = ",".join([cluster.addresses[1], *(gate.address for gate in gates)])
        for language, words in programs.items():
            topic = TOPICS[language]
            cluster.create_topic(topic)
            elect = [session.options.quorumctl, "elect", f"{topic}:0",
                     f"--bootstrap={cluster.addresses[1]}",
                     "--to=1" if fault.endswith("leader") else "--to=2"]
            wait_until("the election", lambda: not subprocess.run(
                elect, capture_output=True).returncode)
            stack.enter_context(Process([*words, nodes, topic, 10**9], folder / f"{topic}.log"))
            _append_times_ms(cluster, topic, 0)
        reached |= cluster.addresses
        # The longest wait of a helper before it reconnects.
        time.sleep(1)
        began_ms = 1000 * time.time()
        if fault.startswith("killed"):
            cluster.kill(1)
        elif fault.startswith("frozen"):
            cluster.processes[1].send_signal(signal.SIGSTOP)
        else:
            cluster.cut_off(1)
        time.sleep(FAULT_SECONDS)
        for language in programs:
            times = _append_times_ms(cluster, TOPICS[language], began_ms + 1000 * FAULT_SECONDS)
            pause = max(end - start for start, end in itertools.pairwise(times) if end > began_ms)
            run = {"run": "stubs_pause", "language": language, "fault": fault, "pause_ms": pause}
            session.note("stubs", "quorum", run, f" {language}: {fault}, {pause:,} ms")


def stubs(session: Session) -> None:
    programs = {}
    for language in TOPICS:
        with session.attempt(f"stubs, {language}"):
            programs[language] = _build(language)
    with tempfile.TemporaryDirectory(dir=session.place.folder) as scratch:
        generated_stubs.make(scratch)
        for fault in session.turns(FAULTS):
            with session.attempt(f"stubs, {fault}"):
                try:
                    _measure(session, fault, programs, Path(tempfile.mkdtemp(dir=scratch)))
                except (AssertionError, grpc.RpcError) as error:
                    raise Failure(str(error)) from None
