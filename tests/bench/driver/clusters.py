"""The systems that are measured, each with three nodes on 127.0.0.1 and with its clients."""

import contextlib
import http.client
import os
import shutil
import signal
import socket
import tempfile
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from processes import Failure, Process, Run, Usage, on_cores

NODES = (1, 2, 3)
PORTS = 60
# An open loop has at most so many calls open.
OPEN_CALLS_MAX = 1000
FAILOVER_SECONDS_MAX = 180


@dataclass(frozen=True)
class Load:
    client: str = "append"
    outstanding: int = 1
    # The records in a call; for the client `batch`, in each partition of a call.
    records: int = 1
    # The calls a second of an open loop, or 0 for a closed loop.
    rate: int = 0
    partitions: int = 1
    tails: int = 0


@dataclass(frozen=True)
class Place:
    """The folder for the data, and the first of the ports."""

    folder: Path
    base_port: int


def require_free_ports(base_port: int) -> None:
    for port in range(base_port, base_port + PORTS):
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind(("127.0.0.1", port))
            except OSError:
                raise Failure(f"port {port} is in use; use --base-port=P for other ports") from None


class Cluster:
    """Runs inside a `with` statement. Its end kills all processes and deletes all data."""

    # The port of node N is the base port plus N plus one of these.
    client_ports, page_ports, peer_ports = 0, 10, 20
    # The nodes reach each other at their peer ports plus this, where a proxy may listen.
    link_shift = 0
    # The HTTP page that says whether a node is ready. If empty, an open port says so.
    ready_page = ""
    # No step of a run is silent for more seconds.
    silence_max = 1800.0
    # The only cores that the nodes may use, if there are any.
    cores: Sequence[int] = ()

    def __init__(self, name: str, place: Place) -> None:
        self.name = name
        self.place = place
        self.nodes: dict[int, Process] = {}
        self._stack = contextlib.ExitStack()

    def __enter__(self) -> Self:
        self.folder = Path(tempfile.mkdtemp(prefix=f"{self.name}.", dir=self.place.folder))
        self._stack.callback(shutil.rmtree, self.folder)
        try:
            self.set_up()
        except BaseException:
            self._stack.close()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def set_up(self) -> None:
        for node in NODES:
            self.start(node)
        for node in NODES:
            self.await_ready(node)

    def command(self, node: int) -> Sequence[object]:
        raise NotImplementedError

    def load(self, load: Load, warmup: float, seconds: float) -> Run:
        raise NotImplementedError

    def spawn(self, name: str, command: Sequence[object], talks: bool = False) -> Process:
        return self._stack.enter_context(Process(command, self.folder / f"{name}.log", talks))

    def start(self, node: int) -> None:
        if node in self.nodes:
            self.nodes[node].kill()
        self.nodes[node] = self.spawn(f"{self.name}{node}",
                                      on_cores(self.cores, self.command(node)))

    def address(self, offset: int) -> str:
        return f"127.0.0.1:{self.place.base_port + offset}"

    def addresses(self, first: int, nodes: Sequence[int] = NODES) -> str:
        return ",".join(self.address(first + node) for node in nodes)

    def link(self, node: int) -> str:
        return self.address(self.peer_ports + self.link_shift + node)

    def _is_ready(self, node: int) -> bool:
        offset = self.page_ports if self.ready_page else self.client_ports
        connection = http.client.HTTPConnection(self.address(offset + node), timeout=5)
        try:
            connection.connect()
            if self.ready_page:
                connection.request("GET", self.ready_page)
            return not self.ready_page or connection.getresponse().status == 200
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()

    def page(self, node: int, path: str) -> str:
        """Returns an empty text if the node does not answer."""
        connection = http.client.HTTPConnection(self.address(self.page_ports + node), timeout=5)
        try:
            connection.request("GET", path)
            return connection.getresponse().read().decode()
        except (OSError, http.client.HTTPException):
            return ""
        finally:
            connection.close()

    def await_ready(self, node: int) -> None:
        deadline = time.monotonic() + 180
        while not self._is_ready(node):
            if self.nodes[node].popen.poll() is not None:
                raise self.nodes[node].failure("has ended")
            if time.monotonic() > deadline:
                raise self.nodes[node].failure("is not ready after three minutes")
            time.sleep(0.025)

    def signal(self, number: int) -> None:
        for node in self.nodes.values():
            node.popen.send_signal(number)

    def usage(self, clients: Sequence[Process]) -> Usage:
        for server in self.nodes.values():
            if server.popen.poll() is not None:
                raise server.failure("has ended")
        return Usage([one.pid for one in self.nodes.values()], [one.pid for one in clients])

    def follow(self, client: Process, readers: Sequence[Process] = ()) -> Run:
        """Returns the result of a client. If the client announces a measured part, the result has
        its costs too. The readers measure until the end of that part."""
        usages = []

        def on_event(event: str) -> None:
            if event in ("begin", "end"):
                usages.append(self.usage([client, *readers]))
            if event == "end":
                for reader in readers:
                    reader.close_input()

        result = client.result(on_event, self.silence_max)
        for reader in readers:
            result |= reader.result(on_event, self.silence_max)
        return result | (usages[1].since(usages[0]) if usages else {})

    def generator_command(self, generator: Path, verb: str, **flags: object) -> list[object]:
        """The command line of quorum_bench for a run on this cluster."""
        flags = {
            "addresses": self.addresses(self.client_ports),
            "metrics": self.addresses(self.page_ports),
            "pids": ",".join(str(one.pid) for one in self.nodes.values()),
            "data_dir": self.folder,
        } | flags
        return [generator, verb, *(f"--{name}={value}" for name, value in flags.items())]

    def generate(self, generator: Path, verb: str, readers: Sequence[Process] = (),
                 **flags: object) -> Run:
        with self.spawn(verb, self.generator_command(generator, verb, **flags), True) as client:
            return self.follow(client, readers)


@dataclass(frozen=True)
class Programs:
    """One side of a comparison of Quorum with itself."""

    # "quorum", or "against" for the other side.
    name: str
    quorumd: Path
    generator: Path
    flags: Sequence[str] = ()


class Quorum(Cluster):
    ready_page = "/readyz"
    # Without TLS, a node has one port for clients and peers.
    peer_ports = 0

    def __init__(self, programs: Programs, place: Place, environment: Sequence[str] = ()) -> None:
        super().__init__(programs.name, place)
        self.programs = programs
        self.environment = environment

    def _identity(self, node: int) -> list[str]:
        return [f"--data-dir={self.folder}/quorum{node}", "--cluster-id=bench", f"--node-id={node}"]

    def format_flags(self) -> Sequence[str]:
        return []

    def command(self, node: int) -> Sequence[object]:
        """Formats a new node first. Nodes after the third join the cluster."""
        quorumd = self.programs.quorumd
        ids = {one: f"00000000-0000-4000-8000-{one:012d}" for one in NODES}
        voters = ",".join(f"{one}@{self.link(one)}:{ids[one]}" for one in NODES)
        role, bootstrap = ["--join"], [f"--bootstrap={self.address(1)}"]
        if node in NODES:
            role, bootstrap = [f"--directory-id={ids[node]}", f"--initial-voters={voters}"], []
            role += self.format_flags()
        if node not in self.nodes:
            self.spawn("format", [quorumd, "format", *self._identity(node), *role]).succeed()
        return ["env", *self.environment, quorumd, "serve", *self._identity(node), *bootstrap,
                f"--listen-address={self.address(node)}", "--shutdown-timeout-ms=3000",
                f"--http-address={self.address(self.page_ports + node)}", *self.programs.flags]

    def run(self, verb: str, **flags: object) -> Run:
        return self.generate(self.programs.generator, verb, (), **flags)

    def load(self, load: Load, warmup: float, seconds: float) -> Run:
        generator = self.programs.generator
        topic = {"topic": f"bench-{load.partitions}", "partitions": load.partitions}
        with contextlib.ExitStack() as stack:
            readers = []
            if load.tails:
                command = self.generator_command(generator, "tails", tails=load.tails, **topic)
                readers.append(stack.enter_context(self.spawn("tails", command, True)))
                readers[0].hear(self.silence_max)
            return self.generate(
                generator, "load", readers, client=load.client, outstanding=load.outstanding,
                records=load.records, rate=load.rate, warmup_seconds=warmup, seconds=seconds,
                **topic)


class Echo(Cluster):
    """One server that answers at once, for the price of a bare call."""

    def __init__(self, generator: Path, place: Place) -> None:
        super().__init__("echo", place)
        self.generator = generator

    def set_up(self) -> None:
        self.start(1)
        self.await_ready(1)

    def command(self, node: int) -> Sequence[object]:
        return [self.generator, "echo-server", f"--listen_address={self.address(node)}"]

    def load(self, load: Load, warmup: float, seconds: float) -> Run:
        return self.generate(self.generator, "load", system="echo", outstanding=load.outstanding,
                             warmup_seconds=warmup, seconds=seconds)


class Peer(Cluster):
    """Another system. `tools` is the folder that tools/install/peer.sh has made."""

    # The default of the timeout after which a silent leader is replaced.
    timeout_ms: int

    def __init__(self, name: str, tools: Path, place: Place) -> None:
        super().__init__(name, place)
        self.tools = tools
        self._client: Process | None = None

    def client_command(self) -> Sequence[object]:
        return [self.tools / "client", self.name]

    def settings(self, load: Load) -> str:
        return ""

    def client(self) -> Process:
        if not self._client:
            command = [*self.client_command(), self.addresses(self.client_ports)]
            self._client = self.spawn(f"{self.name}-client", command, True)
        return self._client

    def order(self, line: str) -> Run:
        """Returns the client's answer to a line."""
        self.client().say(line.strip())
        return self.follow(self.client())

    def load(self, load: Load, warmup: float, seconds: float) -> Run:
        result = self.order(f"{load.outstanding} {load.records} {load.rate} {warmup} {seconds} "
                            f"{self.settings(load)}")
        if not result["calls"] or result["errors"] >= 100:
            raise Failure(f"{self.name}: too many failed calls: {result['first_error']}")
        return result

    def failover(self, frozen: bool) -> Run:
        """The client prints the leader's number when all replicas are in sync. After an empty
        line, it probes the other nodes, and prints a line at the first commit."""
        command = [*self.client_command(), self.addresses(self.client_ports), "failover"]
        with self.spawn("failover", command, True) as client:
            victim = int(client.hear(FAILOVER_SECONDS_MAX))
            began = time.monotonic()
            self.nodes[victim].popen.send_signal(signal.SIGSTOP if frozen else signal.SIGKILL)
            # A leader that still runs for a moment could commit the first probe.
            os.waitid(os.P_PID, self.nodes[victim].pid, os.WEXITED | os.WSTOPPED | os.WNOWAIT)
            client.say("")
            client.hear(FAILOVER_SECONDS_MAX)
            return {"run": "gap", "victim": victim,
                    "next_commit_ms": 1000 * (time.monotonic() - began)}


class Etcd(Peer):
    ready_page = "/health"
    timeout_ms = 1000
    # That of the ports for clients and peers.
    scheme = "http"

    def command(self, node: int) -> Sequence[object]:
        members = ",".join(f"etcd{n}={self.scheme}://{self.link(n)}" for n in NODES)
        client, peer = (f"{self.scheme}://{self.address(first + node)}"
                        for first in (self.client_ports, self.peer_ports))
        page = f"http://{self.address(self.page_ports + node)}"
        # With a port of their own for HTTP, the calls of gRPC take etcd's fastest way.
        return [self.tools / "server", f"--name=etcd{node}", f"--data-dir={self.folder}/{node}",
                "--quota-backend-bytes=8589934592", f"--initial-cluster={members}",
                f"--listen-client-urls={client}", f"--advertise-client-urls={client}",
                f"--listen-peer-urls={peer}",
                f"--initial-advertise-peer-urls={self.scheme}://{self.link(node)}",
                f"--listen-client-http-urls={page}", "--log-level=error",
                f"--election-timeout={self.timeout_ms}",
                f"--heartbeat-interval={self.timeout_ms // 10}"]


class Nats(Peer):
    ready_page = "/healthz"
    # The shortest election timeout, which has no setting.
    timeout_ms = 4000

    def command(self, node: int) -> Sequence[object]:
        routes = ", ".join(f'"nats://{self.link(n)}"' for n in NODES)
        config = self.folder / f"{node}.conf"
        config.write_text(f"""
            server_name: nats{node}
            listen: "{self.address(node)}"
            http: "{self.address(self.page_ports + node)}"
            jetstream {{ store_dir: "{self.folder}/{node}", sync_interval: always }}
            cluster {{
              name: bench, listen: "{self.address(self.peer_ports + node)}", routes: [{routes}]
              advertise: "{self.link(node)}"
            }}
        """)
        return [self.tools / "server", "--config", config]

    def settings(self, load: Load) -> str:
        # Each partition is a stream.
        return str(load.partitions)


@dataclass(frozen=True)
class KafkaTuning:
    """The settings whose best values depend on the load and on the machine."""

    fetchers: int = 1
    # A broker fsyncs the partitions of one request in turn, so more connections may be faster.
    producers: int = 1
    linger_ms: int = 0
    # A broker works on one request of a connection at a time, and more make smaller batches.
    in_flight: int = 1


class Kafka(Peer):
    # Kafka runs beside the other systems, so its ports are not theirs.
    client_ports, peer_ports = 40, 50
    # The client of the loads that leave the fsyncs to the kernel, which is Kafka's default.
    NO_FSYNC = "kafka-no-fsync"
    tuning = KafkaTuning()
    # Further words NAME=VALUE for the producers.
    more_settings = ""
    # broker.session.timeout.ms
    timeout_ms = 9000

    def _java(self) -> list[object]:
        # The collector's settings and the heap are those of Kafka's own start script.
        return ["java", "-Xms1G", "-Xmx1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
                "-XX:InitiatingHeapOccupancyPercent=35", "-XX:MaxInlineLevel=15",
                "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
                "-cp", f"{self.tools}:{self.tools}/*"]

    def set_up(self) -> None:
        voters = ",".join(f"{n}@{self.address(self.peer_ports + n)}" for n in NODES)
        formats = []
        for node in NODES:
            config = self.folder / f"{node}.properties"
            config.write_text("\n".join([
                "process.roles=broker,controller", f"node.id={node}",
                f"controller.quorum.voters={voters}", "controller.listener.names=CONTROLLER",
                f"listeners=PLAINTEXT://{self.address(self.client_ports + node)},"
                f"CONTROLLER://{self.address(self.peer_ports + node)}",
                f"log.dirs={self.folder}/{node}", "log.flush.interval.messages=1",
                # Deleting the files of an earlier load would slow down the fsyncs of a later one.
                "log.segment.delete.delay.ms=3600000",
                # A first consumer group would otherwise wait for 50 partitions, and each for 3 s.
                "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0",
                "min.insync.replicas=2", ""]))
            formats.append(self.spawn("format", [
                *self._java(), "-XX:TieredStopAtLevel=1", "kafka.tools.StorageTool", "format",
                "--cluster-id=cXVvcnVtLWJlbmNobWFyaw", f"--config={config}"]))
        for process in formats:
            process.succeed()
        super().set_up()

    def command(self, node: int) -> Sequence[object]:
        return [*self._java(), "kafka.Kafka", self.folder / f"{node}.properties"]

    def client_command(self) -> Sequence[object]:
        return [*self._java(), "Client"]

    def settings(self, load: Load) -> str:
        producer = f"acks=all max.in.flight.requests.per.connection={self.tuning.in_flight}"
        # Each open batch takes its full size from the producer's 32 MiB.
        batch_bytes = 524288 if load.partitions == 1 else 16384
        flush_messages = 2**63 - 1 if load.client == self.NO_FSYNC else 1
        return (f"{load.partitions} {flush_messages} {self.tuning.fetchers} "
                f"{self.tuning.producers} {producer} batch.size={batch_bytes} "
                f"linger.ms={self.tuning.linger_ms} {self.more_settings}")


PEERS: dict[str, Callable[[str, Path, Place], Peer]] = {"etcd": Etcd, "nats": Nats, "kafka": Kafka}
