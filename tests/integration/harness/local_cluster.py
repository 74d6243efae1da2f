"""A cluster of real quorumd processes on 127.0.0.1 for tests in Python.

    with LocalCluster(quorumd, folder) as cluster:
        cluster.start()
        cluster.create_topic("orders", 3)
        leader, epoch = cluster.leader("orders", 0)
        cluster.kill(leader)

`generated_stubs.make` must have run before.
"""

import os
import random
import re
import signal
import socket
import subprocess
import threading
import time
import urllib.error
import urllib.request
import uuid
from collections import defaultdict
from contextlib import contextmanager

import grpc

# The limit of each wait that only ends a hang. Builds have none. A test that must tell an event
# from a timeout of the product makes that timeout longer than this, or names a limit of its own.
WAIT_SECONDS = 300
CLUSTER_ID = "test"
# Half of the default timeouts, because the tests spend most of their time waiting for failovers.
QUICK = ["--election-timeout-ms=500", "--fetch-timeout-ms=1000", "--request-timeout-ms=1000"]
QUICK += ["--fetch-max-wait-ms=250"]
# Set by `--config=shards`.
QUICK += os.environ.get("QUORUM_TEST_FLAG", "").split()
# The handler of glog reports a crash, such as a failed assertion of libstdc++.
_SANITIZER_REPORT = re.compile(r".*(ERROR: \w+Sanitizer|: runtime error: |\*\*\* SIG)(.*\n){1,99}")
_LOST_FILE = re.compile(r"data directory are lost|write-ahead log .* was lost")
_HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def wait_until(what, condition, seconds=WAIT_SECONDS, pause=0.02):
    """Waits until the condition returns a true value, and returns that value."""
    deadline = time.monotonic() + seconds
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > deadline:
            raise AssertionError(f"not within {seconds} s: {what}")
        time.sleep(pause)


def _reserve(kind, count):
    """Yields numbers below `count` that no concurrent test gets. A probe cannot tell who will use a
    port, because a port is unbound until its node starts, and after a kill. An abstract socket
    reserves a number in this network namespace until the process ends."""
    for number in random.sample(range(count), count):
        with socket.socket(socket.AF_UNIX) as reservation:
            try:
                reservation.bind(f"\0quorum-test-{kind}-{number}")
            except OSError:
                continue
            reservation.detach()
        yield number
    raise AssertionError(f"all {kind} are reserved")


def _reserved_ports():
    groups = 190
    for group in _reserve("ports", groups):
        ports = range(11000 + group, _BASE_PORTS[0], groups)
        yield from random.sample(ports, len(ports))


def _is_unbound(port):
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
        return True


# The ports of three nodes of ./dev up, their HTTP pages and their peers, relative to --base-port.
DEV_UP_OFFSETS = [page + node for page in (0, 100, 200) for node in range(3)]
_BASE_PORTS = [block + step for block in range(30000, 32700, 300) for step in range(0, 99, 3)]
_ports, _ports_lock = _reserved_ports(), threading.Lock()


def free_port():
    """Finds a free port, below those that the kernel uses for outgoing connections."""
    with _ports_lock:
        return next(filter(_is_unbound, _ports))


def free_base_port():
    """Finds a --base-port for ./dev up. Its ports lie above those of free_port."""
    bases = (_BASE_PORTS[number] for number in _reserve("base-ports", len(_BASE_PORTS)))
    return next(base for base in bases if all(_is_unbound(base + n) for n in DEV_UP_OFFSETS))


def http_get(url):
    """Returns the status and the text. The status is 0 if the server does not answer."""
    try:
        with _HTTP.open(url, timeout=WAIT_SECONDS) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
    except OSError:
        return 0, ""


def preloading(*libraries, **variables):
    """The variables of a node that loads these libraries first."""
    # Otherwise a build with AddressSanitizer demands that its own library is the first.
    options = os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"
    variables |= {"LD_PRELOAD": " ".join(map(str, libraries)), "ASAN_OPTIONS": options}
    return {name: str(value) for name, value in variables.items()}


class LocalCluster:
    """The nodes have the numbers 1, 2 and so on.

    A node starts with `timeouts`, `flags` and `node_flags[node]`, of which the later flag wins, and
    with `variables[node]` in its environment. All four may change between starts.
    """

    # The limit of the waits for a node and for a leader.
    wait_seconds = WAIT_SECONDS
    timeouts = QUICK
    flags = ()
    # Linux shares a busy CPU among sessions, so True gives each node its own share, like a pod.
    own_sessions = False

    def __init__(self, quorumd, folder, nodes=3, flags=(), *, format_flags=(), quorumctl=None):
        self.quorumd = os.path.abspath(quorumd)
        self.quorumctl = quorumctl
        self.folder = folder
        self.flags = [*self.flags, *flags]
        self.node_flags = {}
        self.variables = defaultdict(dict)
        self.http_addresses = defaultdict(lambda: f"127.0.0.1:{free_port()}")
        # The nodes that are frozen or cut off.
        self.silent = set()
        self.addresses = {}
        self.processes = {}
        directories = {}
        for node in range(1, nodes + 1):
            self.addresses[node] = f"127.0.0.1:{free_port()}"
            directories[node] = str(uuid.uuid4())
        voters = ",".join(
            f"{node}@{self.peer_address(node)}:{directories[node]}" for node in self.addresses
        )
        for node in self.addresses:
            words = self._words("format", node) + list(format_flags)
            words += [f"--directory-id={directories[node]}", f"--initial-voters={voters}"]
            subprocess.run(words, check=True, stdout=subprocess.DEVNULL)

    def __enter__(self):
        return self

    def __exit__(self, *unused):
        for process in self.processes.values():
            process.kill()
            process.wait()
        if "ASAN_OPTIONS" in os.environ:
            self._check_sanitizer_reports()

    def _check_sanitizer_reports(self):
        """A report ends the node, which a test of failover need not notice."""
        for log in filter(os.path.exists, map(self.log, self.addresses)):
            with open(log, encoding="utf-8", errors="replace") as stream:
                if report := _SANITIZER_REPORT.search(stream.read()):
                    raise AssertionError(f"{log}: {report[0]}")

    def _words(self, verb, node):
        return [self.quorumd, verb, f"--data-dir={self.folder}/data{node}",
                f"--cluster-id={CLUSTER_ID}", f"--node-id={node}"]

    def peer_address(self, node):
        """The address at which other nodes call the node."""
        return self.addresses[node]

    def serve_flags(self, node):
        return [f"--listen-address={self.addresses[node]}",
                f"--http-address={self.http_addresses[node]}",
                "--bootstrap=" + ",".join(map(self.peer_address, self.addresses))]

    @property
    def target(self):
        """One gRPC target for all nodes."""
        return "ipv4:" + ",".join(self.addresses.values())

    def log(self, node):
        return os.path.join(self.folder, f"log{node}")

    # --- processes ---

    def start(self):
        """Starts all nodes that do not run, and waits until every node is ready."""
        for node in self.addresses:
            if node not in self.processes:
                self.start_node(node)
        for node in self.addresses:
            self.await_ready(node)

    def start_node(self, node):
        words = [*self._words("serve", node), *self.timeouts, *self.serve_flags(node), *self.flags,
                 *self.node_flags.get(node, ())]
        with open(self.log(node), "ab") as log:
            self.processes[node] = subprocess.Popen(
                words, stdout=log, stderr=log, env=os.environ | self.variables[node],
                start_new_session=self.own_sessions)

    def kill(self, node):
        """Kills the node with SIGKILL."""
        process = self.processes.pop(node)
        process.kill()
        process.wait()

    def terminate(self, node):
        """Stops the node with SIGTERM, and returns its exit code."""
        process = self.processes.pop(node)
        process.terminate()
        return process.wait(WAIT_SECONDS)

    def restart(self, node, *flags):
        """Stops the node gracefully, and starts it with these as its own flags."""
        self.terminate(node)
        self.node_flags[node] = list(flags)
        self.start_node(node)

    def freeze(self, node):
        """As when a machine loses its power, the connections of the node stay open."""
        self.silent.add(node)
        self.processes[node].send_signal(signal.SIGSTOP)

    def thaw(self, node):
        self.processes[node].send_signal(signal.SIGCONT)
        self.silent.discard(node)

    @contextmanager
    def frozen(self, node):
        """Meanwhile the node counts as stopped, so that no helper calls it."""
        self.freeze(node)
        process = self.processes.pop(node)
        try:
            # On a busy machine, some threads run on for a moment after the signal.
            os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
            yield
        finally:
            self.processes[node] = process
            self.thaw(node)

    def healthy(self):
        return [node for node in list(self.processes) if node not in self.silent]

    def check_runs(self, node):
        if (code := self.processes[node].poll()) is not None:
            self.show_logs()
            raise AssertionError(f"node {node} ended with {code}")

    def lost_file_reports(self, node):
        """The lines of the node's log that report a lost file, even a repaired one."""
        with open(self.log(node), encoding="utf-8", errors="replace") as stream:
            return list(filter(_LOST_FILE.search, stream))

    def show_logs(self):
        for node in self.addresses:
            if os.path.exists(self.log(node)):
                with open(self.log(node), encoding="utf-8") as stream:
                    print(f"--- node {node}:\n" + "".join(stream.readlines()[-15:]))

    def ctl(self, line, check=True):
        """Runs quorumctl, and returns its output. With `check`, it must succeed."""
        bootstrap = ",".join(self.addresses[node] for node in self.healthy() or self.addresses)
        words = [self.quorumctl, *line.split(), f"--bootstrap={bootstrap}"]
        words += [f"--timeout={self.wait_seconds}s"] if check else []
        done = subprocess.run(words, capture_output=True, text=True, check=False)
        if check and done.returncode != 0:
            raise AssertionError(f"quorumctl {line}: exit {done.returncode}: {done.stderr}")
        return done.stdout

    # --- calls to one node ---

    def page(self, node, name):
        return http_get(f"http://{self.http_addresses[node]}/{name}")

    def await_page(self, node, name, status=200, text=""):
        """Waits until the page has this status and contains this text, and returns all its text."""
        def shown():
            self.check_runs(node)
            found = self.page(node, name)
            return found[0] == status and text in found[1] and found

        what = f"/{name} of node {node} says {status} {text}"
        return wait_until(what, shown, self.wait_seconds, pause=0.1)[1]

    def metrics(self, node):
        """Maps each series, with its labels, to its value."""
        lines = self.await_page(node, "metrics").splitlines()
        rows = (line.rsplit(" ", 1) for line in lines if line and not line.startswith("#"))
        return {name: float(value) for name, value in rows}

    def metric(self, node, name):
        return self.metrics(node)[name]

    def await_ready(self, node):
        import health_pb2
        import health_pb2_grpc

        request = health_pb2.HealthCheckRequest(service="quorum.v1.LogService")

        def ready():
            self.check_runs(node)
            with self.channel(node) as channel:
                try:
                    answer = health_pb2_grpc.HealthStub(channel).Check(request, timeout=2)
                except grpc.RpcError:
                    return False
                return answer.status == health_pb2.HealthCheckResponse.SERVING

        wait_until(f"node {node} is ready", ready, self.wait_seconds)

    def channel(self, node):
        options = [("grpc.use_local_subchannel_pool", 1)]
        return grpc.insecure_channel(self.addresses[node], options)

    def create_topic(self, name, partitions=1, replicas=3, config=None):
        from quorum.v1 import admin_pb2, admin_pb2_grpc

        request = admin_pb2.CreateTopicRequest(
            name=name, partitions=partitions, replicas=replicas, config=config
        )
        with self.channel(next(iter(self.processes))) as channel:
            admin_pb2_grpc.AdminServiceStub(channel).CreateTopic(request, timeout=self.wait_seconds)
        for partition in range(partitions):
            self.leader(name, partition)

    def move(self, topic, nodes):
        """Assigns partition 0 to these nodes, and waits until they are its voters."""
        from quorum.v1 import admin_pb2, admin_pb2_grpc

        targets = [{"node_id": node} for node in nodes]
        alter = admin_pb2.AlterQuorumRequest(
            topics=[{"topic": topic, "partitions": [{"partition": 0, "target_replicas": targets}]}]
        )
        describe = admin_pb2.DescribeQuorumRequest(topics=[{"topic": topic, "partitions": [0]}])
        with self.channel(next(iter(self.processes))) as channel:
            stub = admin_pb2_grpc.AdminServiceStub(channel)

            def accepted():
                try:
                    return stub.AlterQuorum(alter, timeout=WAIT_SECONDS)
                except grpc.RpcError as error:
                    if "it is being created" not in error.details():
                        raise
                    return None

            def voters():
                quorum = stub.DescribeQuorum(describe, timeout=WAIT_SECONDS).topics[0].partitions[0]
                return {voter.node_id for voter in quorum.current_voters}

            wait_until("the plan is accepted", lambda: accepted() is not None)
            wait_until(f"{topic}:0 has the voters {nodes}", lambda: voters() == set(nodes))

    def leader(self, topic, partition, after_epoch=0):
        """Waits for a leader of a later epoch that has committed a record, and returns (node,
        epoch)."""
        from quorum.v1 import admin_pb2, admin_pb2_grpc

        request = admin_pb2.DescribeQuorumRequest(
            topics=[admin_pb2.DescribeQuorumRequest.Topic(topic=topic, partitions=[partition])]
        )

        def known():
            with self.channel(next(iter(self.processes))) as channel:
                stub = admin_pb2_grpc.AdminServiceStub(channel)
                try:
                    answer = stub.DescribeQuorum(request, timeout=2).topics[0]
                except grpc.RpcError:
                    return None
            for quorum in answer.partitions:
                if quorum.HasField("leader_id") and quorum.HasField("high_watermark"):
                    if quorum.leader_epoch > after_epoch and quorum.leader_id in self.processes:
                        return quorum.leader_id, quorum.leader_epoch
            return None

        return wait_until(f"{topic}:{partition} is led", known, self.wait_seconds)
