"""The run `java`: the rate and the pauses of the Java library, beside those of Go."""

import contextlib
import dataclasses
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

import clients
import lead
from clusters import Load
from processes import Failure, Process
from session import Session

sys.path.append("tests/integration/harness")

import generated_stubs  # noqa: E402
from cut_cluster import CutCluster  # noqa: E402
from local_cluster import wait_until  # noqa: E402

WRITERS = 16
# The JIT compilers share the cores with three nodes, and need this long without --quick.
WARMUP_SECONDS = 30
FAULTS = ("killed leader", "frozen follower", "frozen leader", "cut leader")
# Longer than an election and the timeout of Lead, so that a second pause or a lost shard shows.
FAULT_SECONDS = lead.TIMEOUT_SECONDS + 2


class Bench(clients.Bench):
    def __init__(self, session: Session) -> None:
        super().__init__(session)
        self.build_go()
        self.commands: dict[str, list[object]] = {"java": self.build_java(), "go": [self.program]}

    def rate(self, language: str, partitions: int) -> None:
        """Each language gets a new cluster and the same warm-up, so that the logs are as long."""
        options = self.session.options
        load = Load(f"{language}-producer", WRITERS, partitions=partitions)
        with self.quorum() as cluster:
            self.members.create(cluster, "t", partitions)
            command = [*self.commands[language], cluster.addresses(0), "t", "producer", WRITERS,
                       options.seconds if options.quick else WARMUP_SECONDS, options.seconds]
            run = cluster.follow(cluster.spawn(language, command, True))
        run |= {"run": "java_rate", "language": language, "load": dataclasses.asdict(load)}
        self.session.note("java", cluster.name, run, f" {language}, {partitions} partitions: "
                          f"{run['records'] / run['seconds']:,.0f} records/s")

    def pauses(self, fault: str, folder: Path) -> None:
        """Node 1 fails. Both languages write to one partition, so they wait for one election."""
        with contextlib.ExitStack() as stack:
            cluster = stack.enter_context(CutCluster(self.session.sides[0].quorumd, folder))
            cluster.flags += self.session.sides[0].flags
            cluster.start()
            cluster.create_topic("t")
            nodes = ",".join(cluster.addresses.values())
            elect = [self.session.options.quorumctl, "elect", "t:0", f"--bootstrap={nodes}",
                     "--to=1" if fault.endswith("leader") else "--to=2"]
            wait_until("the election", lambda: not subprocess.run(
                elect, capture_output=True).returncode)
            programs = {}
            # Java starts first, and its measured part includes that of Go.
            for language, warmup, seconds in (("java", 5, FAULT_SECONDS + 3),
                                              ("go", 1, FAULT_SECONDS)):
                command = [*self.commands[language], nodes, "t", "copies", clients.COPIES, warmup,
                           seconds]
                programs[language] = stack.enter_context(
                    Process(command, folder / f"{language}.log", True))
                programs[language].hear(lead.WAIT_SECONDS)
            if fault.startswith("killed"):
                cluster.kill(1)
            elif fault.startswith("frozen"):
                cluster.processes[1].send_signal(signal.SIGSTOP)
            else:
                cluster.cut_off(1)
            for language, program in programs.items():
                pause = program.result(lambda event: None, lead.WAIT_SECONDS)["max_ms"]
                run = {"run": "java_pause", "language": language, "fault": fault, "pause_ms": pause}
                self.session.note("java", "quorum", run, f" {language}: {fault}, {pause:,.0f} ms")


def java(session: Session) -> None:
    bench = Bench(session)
    loads = [(language, count) for count in (1, WRITERS) for language in bench.commands]
    for language, partitions in session.turns(loads):
        with session.attempt(f"java, {language} on {partitions} partitions"):
            bench.rate(language, partitions)
    with tempfile.TemporaryDirectory(dir=session.place.folder) as scratch:
        generated_stubs.make(scratch)
        for fault in session.turns(FAULTS):
            with session.attempt(f"java, {fault}"):
                try:
                    bench.pauses(fault, Path(tempfile.mkdtemp(dir=scratch)))
                except AssertionError as error:
                    raise Failure(str(error)) from None
