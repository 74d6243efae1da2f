"""The run `clients`: the rates of the Go and Python libraries, and their pauses when a node
freezes."""

import dataclasses
import signal
import subprocess
import time
from pathlib import Path

import lead
from clusters import NODES, Cluster, Load, Quorum
from processes import Failure, Run
from session import Session

# Writers and partitions.
SHAPES = ((1, 1), (16, 1), (16, 16), (100, 100))
# A writer learns the leaders, and a shard's table catches up, with the first appends.
WARMUP_SECONDS = 0.5
# Longer than an election, and than the timeout of Lead.
FROZEN_SECONDS = 6
COORDINATOR_FROZEN_SECONDS = lead.TIMEOUT_SECONDS + 4
COPIES = 6
PAUSE_RUNS = {"copies": "clients_pause", "machines": "clients_machine_pause"}
OWNERS = 8


class Bench:
    def __init__(self, session: Session) -> None:
        self.session = session
        self.members = lead.Bench(session)
        self.program = session.place.folder / "client_load"
        self.python = ""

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
        command += [load.outstanding, WARMUP_SECONDS, self.session.options.seconds]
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

    def pause(self, cluster: Quorum, role: str, kind: str) -> None:
        """Node 1 leads. Each copy has a client of its own, so their streams use all nodes."""
        self.members.create(cluster, "t", 1)
        if kind == "machines":
            self.control(cluster, "topic alter t --config=cleanup.policy=snapshot")
        self.control(cluster, "quorum alter t --nodes=1,2,3 --wait")
        self.control(cluster, "elect t:0 --to=1")
        victim = cluster.nodes[1 if role == "leader" else 3].popen

        def freeze(event: str) -> None:
            if event == "begin":
                time.sleep(0.2)
                victim.send_signal(signal.SIGSTOP)

        command = [self.program, cluster.addresses(0), "t", kind, COPIES, 1, FROZEN_SECONDS]
        with cluster.spawn(kind, command, True) as client:
            pause = client.result(freeze, lead.WAIT_SECONDS)["max_ms"]
        run = {"run": PAUSE_RUNS[kind], "frozen": role, "pause_ms": pause}
        self.session.note("clients", cluster.name, run, f" {kind}: frozen {role}, {pause:,.0f} ms")

    def coordinator(self, cluster: Quorum) -> None:
        """The hard case: the frozen node leads all partitions, and the next coordinator has a
        replica of partition 0 only, so that it must ask other nodes about each claim."""
        for node in (4, 5):
            cluster.start(node)
            cluster.await_ready(node)
        group = self.members.create(cluster, "t", OWNERS)
        self.control(cluster, "quorum alter t --nodes=1,4,5 --wait")
        self.control(cluster, "quorum alter t:0 --nodes=1,2,3 --wait")
        self.control(cluster, "elect t")
        for node in NODES[1:]:
            for partition in range(1, OWNERS):
                # The node then remembers the leader.
                self.control(cluster, f"append t:{partition} x --direct", node)
        group.start(self.members.command(group, "idle"), *(f"m{n}" for n in range(OWNERS)))
        group.wait(group.is_even)
        time.sleep(2)
        group.forget()
        cluster.nodes[1].popen.send_signal(signal.SIGSTOP)
        time.sleep(COORDINATOR_FROZEN_SECONDS)
        group.read()
        if (members := group.processes["m0"]).popen.poll() is not None:
            raise members.failure("has lost its members")
        run = {"run": "clients_coordinator", "owners": OWNERS, "lost": min(OWNERS, len(group.ends))}
        self.session.note("clients", cluster.name, run, f": {run['lost']} owners lost their shard")


def clients(session: Session) -> None:
    bench = Bench(session)
    players: list[str] = [name for name in ("etcd", "nats") if name in session.peers]
    if own := "quorum" in session.options.systems:
        bench.build()
        players[1:1] = ["go-producer", "go-shard", "python-producer"]
    for player in session.turns(players):
        with session.attempt(f"clients, {player}"):
            bench.rates(player)
    session.round = 1
    if not own:
        return
    for kind in PAUSE_RUNS:
        for role in ("follower", "leader"):
            with session.attempt(f"clients, {kind}, frozen {role}"), bench.quorum() as cluster:
                bench.pause(cluster, role, kind)
    with session.attempt("clients, frozen coordinator"), bench.quorum() as cluster:
        bench.coordinator(cluster)
