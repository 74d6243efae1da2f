"""The run `clients`: the rates of the Go, Java and Python libraries."""

import dataclasses
import subprocess
import time
from pathlib import Path

import lead
from clusters import Cluster, Load, Quorum
from processes import Failure, Run
from session import Session

# Writers and partitions.
SHAPES = ((1, 1), (16, 1), (16, 16), (100, 100))
# A writer learns the leaders, and a shard's table catches up, with the first appends.
WARMUP_SECONDS = 0.5
# The JIT compilers share the cores with three nodes, and need this long without --quick.
JAVA_WARMUP_SECONDS = 30


class Bench:
    def __init__(self, session: Session) -> None:
        self.session = session
        self.members = lead.Bench(session)
        self.program = session.place.folder / "client_load"
        self.python = ""
        self.java: list[object] = []

    def build_go(self) -> None:
        self.members.build()
        lead.build_go("tests/bench/client_load.go", self.program)

    def build_java(self) -> list[object]:
        """Returns the command of tests/bench/ClientLoad.java."""
        classes = self.session.place.folder / "java"
        try:
            library = subprocess.check_output(["tools/install/java_client.sh"], text=True).strip()
            subprocess.run(["javac", "-proc:none", "-cp", library, "-d", classes,
                            "tests/bench/ClientLoad.java"], check=True)
        except subprocess.CalledProcessError:
            raise Failure("the Java program could not be built (above)") from None
        return ["java", "-cp", f"{classes}:{library}", "ClientLoad"]

    def build(self) -> None:
        self.build_go()
        self.java = self.build_java()
        done = subprocess.run(["tools/install/python_client_tools.sh"], stdout=subprocess.PIPE,
                              text=True, check=False)
        if done.returncode:
            raise Failure("the packages of the Python client could not be installed (above)")
        self.python = done.stdout.strip()

    def quorum(self) -> Quorum:
        return Quorum(self.session.sides[0], self.session.place)

    def note_rate(self, cluster: Cluster, load: Load, run: Run) -> None:
        run |= {"run": "clients_rate", "load": dataclasses.asdict(load)}
        self.session.note("clients", cluster.name, run,
                          f" {load.client}, {load.outstanding} on {load.partitions}: "
                          f"{run['records'] / run['seconds']:,.0f} records/s")

    def load(self, cluster: Cluster, load: Load) -> Run:
        topic = f"{load.client}-{load.outstanding}-{load.partitions}"
        self.members.create(cluster, topic, load.partitions)
        command: list[object] = [
            self.program, cluster.addresses(0), topic, load.client.removeprefix("go-")]
        if load.client == "python-producer":
            command = ["env", f"PYTHONPATH={Path.cwd()}/client/python", self.python, "-B",
                       "tests/bench/client_load.py", cluster.addresses(0), topic, load.partitions]
        warmup = WARMUP_SECONDS
        if load.client == "java-producer":
            command = [*self.java, cluster.addresses(0), topic, "producer"]
            warmup = warmup if self.session.options.quick else JAVA_WARMUP_SECONDS
        command += [load.outstanding, warmup, self.session.options.seconds]
        with cluster.spawn(load.client, command, True) as client:
            return cluster.follow(client)

    def rates(self, player: str) -> None:
        loads = [Load(player, writers, partitions=partitions) for writers, partitions in SHAPES]
        if player not in self.session.peers:
            with self.quorum() as cluster:
                for load in loads:
                    self.note_rate(cluster, load, self.load(cluster, load))
            return
        with self.session.peer(player) as peer:
            for load in loads:
                run = peer.load(load, WARMUP_SECONDS, self.session.options.seconds)
                self.note_rate(peer, load, run)

    def control(self, cluster: Quorum, line: str, node: int = 1) -> None:
        """Repeats a command of quorumctl, because a new node or replica needs a moment."""
        words = [str(self.session.options.quorumctl), *line.split(),
                 f"--bootstrap={cluster.address(node)}"]
        deadline = time.monotonic() + lead.WAIT_SECONDS
        while True:
            done = subprocess.run(words, capture_output=True, text=True, check=False)
            if done.returncode == 0:
                return
            if time.monotonic() > deadline:
                raise Failure(f"quorumctl {line} has failed: {done.stderr.strip()}")
            time.sleep(0.2)


def clients(session: Session) -> None:
    bench = Bench(session)
    players: list[str] = [name for name in ("etcd", "nats") if name in session.peers]
    if "quorum" in session.options.systems:
        bench.build()
        players[1:1] = ["go-producer", "go-shard", "java-producer", "python-producer"]
    for player in session.turns(players):
        with session.attempt(f"clients, {player}"):
            bench.rates(player)
