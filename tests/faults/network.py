"""Nodes and the network between them and the drivers, with their faults. All of it is on loopback.
"""

import os
import pathlib
import re
import socket
import subprocess
import threading
import time
from collections import Counter

import tcp_proxy
from local_cluster import CLUSTER_ID, WAIT_SECONDS, LocalCluster, free_port, wait_until
from secure_cluster import SecureCluster

# The settings of HTTP/2 always pass a relay. A node gives up a connection if they are late, and the
# search for its caller takes time.
_SETTINGS_BYTES_MAX = 100
_SLOW_PIECE_BYTES = 4096
DEFAULT_NODES = ("--election-timeout-ms=1000", "--fetch-timeout-ms=2000",
                 "--request-timeout-ms=2000")
# Three times the defaults. On a starved machine, shorter timeouts let each election end the one
# before it.
PATIENT_NODES = ("--election-timeout-ms=3000", "--fetch-timeout-ms=6000",
                 "--request-timeout-ms=6000")


class Cluster(LocalCluster):
    timeouts = PATIENT_NODES

    def __init__(self, quorumd, quorumctl, folder, nodes=3, cluster_id=CLUSTER_ID):
        self.cluster_id = cluster_id
        super().__init__(quorumd, folder, nodes, quorumctl=quorumctl)

    def _words(self, verb, node):
        return [*super()._words(verb, node), f"--cluster-id={self.cluster_id}"]

    def bootstrap(self, *nodes: int) -> str:
        """The list for a driver: of these nodes, or of all."""
        return ",".join(map(self.peer_address, nodes or self.addresses))

    def reboot(self, node: int) -> None:
        """Ends a freeze as a power cut ends: the node never answers the calls that it has taken."""
        self.kill(node)
        self.silent.discard(node)
        self.start()

    def ctl(self, line: str, *nodes: int) -> None:
        """Repeats a command of quorumctl until it succeeds."""
        addresses = ",".join(self.addresses[node] for node in nodes or self.healthy())
        words = [self.quorumctl, *line.split(), "--direct", f"--bootstrap={addresses}"]
        if isinstance(self, TlsCluster):
            words.append(f"--tls-dir={self.admin_dir}")
        deadline = time.monotonic() + WAIT_SECONDS
        while (done := subprocess.run(words, capture_output=True, text=True)).returncode != 0:
            assert time.monotonic() < deadline, f"quorumctl {line}: {done.stdout}{done.stderr}"
            time.sleep(0.2)


class TlsCluster(Cluster, SecureCluster):
    """Has mTLS on all ports. Drivers need `driver_prefix` and the option `tls`."""

    def __init__(self, quorumd, quorumctl, folder, nodes=3, cluster_id=CLUSTER_ID):
        self.cluster_id = cluster_id
        SecureCluster.__init__(self, quorumd, folder, nodes)
        self.quorumctl = quorumctl
        # The TLS directory of new drivers.
        self.driver_dir = self.admin_dir

    @property
    def driver_prefix(self) -> list[str]:
        files = {"CA": "ca.crt", "CERT": "tls.crt", "KEY": "tls.key"}
        return ["env", *(f"DRIVER_{name}={self.driver_dir}/{file}" for name, file in files.items())]

    def bootstrap(self, *nodes: int) -> str:
        return ",".join(self.addresses[node] for node in nodes or self.addresses)


def _callers_of(ports: list[int]) -> dict[tuple[int, int], int]:
    """The process of each connection to these ports, by its local and remote port.

    The relays wait for the result, so another process searches. A thread would wait for the GIL
    after each of its hundreds of system calls, and on a busy machine that cuts off all drivers."""
    wanted = " or ".join(f"dport = :{port}" for port in ports)
    rows = subprocess.check_output(["ss", "-Htnp", wanted], text=True)
    return {(int(local), int(remote)): int(pid) for local, remote, pid
            in re.findall(r":(\d+) +\S+:(\d+) +users:.*?pid=(\d+)", rows)}


class _Cut:
    def __init__(self, cluster: RelayedCluster, driver: int | None = None) -> None:
        self.nodes: set[int] = set()
        self.healed = threading.Event()
        self._driver = driver
        self._peers = {process.pid: node for node, process in cluster.processes.items()}
        self._ports = [int(cluster.peer_address(node).split(":")[1]) for node in cluster.addresses]
        # The search is slow, so all connections share it.
        self._searching = threading.Lock()
        # The first one precedes the cut, so that no open connection waits for it.
        self._search()

    def _search(self) -> None:
        began = time.monotonic()
        self._callers = _callers_of(self._ports)
        self._searched_at = began

    def has(self, node: int, ports: tuple[int, int], accepted_at: float) -> bool:
        """Whether the cut stops a connection to this node."""
        if self._searched_at < accepted_at:
            with self._searching:
                if self._searched_at < accepted_at:
                    self._search()
        if (pid := self._callers.get(ports)) is None:
            return False
        ends = {node, self._peers.get(pid, node)}
        return pid == self._driver or (len(ends) == 2 and bool(ends & self.nodes))


class RelayedCluster(Cluster):
    """Each node advertises the address of a TCP relay. The relays can cut connections, count their
    bytes, and divert them. The calls of the suite itself go past the relays."""

    def __init__(self, quorumd, quorumctl, folder, nodes=3, cluster_id=CLUSTER_ID):
        # By node: the address that its relay leads to in its place.
        self.diverted: dict[int, str] = {}
        self._cut: _Cut | None = None
        self._relays = {node: self._relay_of(node) for node in range(1, nodes + 1)}
        super().__init__(quorumd, quorumctl, folder, nodes, cluster_id)

    def __exit__(self, *unused):
        super().__exit__()
        self.heal()
        for relay in self._relays.values():
            relay.close()

    @property
    def received(self) -> Counter[int]:
        """The bytes that the relay of each node has carried to it."""
        return Counter({node: relay.received for node, relay in self._relays.items()})

    def peer_address(self, node):
        return self._relays[node].address

    def serve_flags(self, node):
        return [*super().serve_flags(node), f"--advertised-address={self.peer_address(node)}"]

    def cut_node(self, node: int) -> None:
        """No byte passes between this node and the other nodes. Drivers still reach it."""
        self.silent.add(node)
        self._cut = self._cut or _Cut(self)
        self._cut.nodes.add(node)

    def cut_driver(self, pid: int) -> None:
        """No byte passes between this process and any relay. Call it before `cut_node`."""
        self._cut = _Cut(self, driver=pid)

    def heal(self) -> None:
        """The bytes that have waited arrive now, as TCP would deliver them."""
        if (cut := self._cut) is not None:
            self._cut = None
            self.silent -= cut.nodes
            cut.healed.set()

    def _relay_of(self, node: int) -> tcp_proxy.Proxy:
        accepted_at = {}

        def choose(port: int) -> str:
            accepted_at[port] = time.monotonic()
            return self.diverted.get(node, self.addresses[node])

        def hold(port: int) -> None:
            if (cut := self._cut) and cut.has(node, (port, own_port), accepted_at[port]):
                cut.healed.wait()

        relay = tcp_proxy.Proxy(choose)
        own_port = relay.listener.getsockname()[1]
        relay.hold, relay.greeting_bytes = hold, _SETTINGS_BYTES_MAX
        return relay


class _Wire:
    """One direction of a slow link."""

    def __init__(self, kbit: int) -> None:
        self.bytes = 0
        self._byte_seconds = 8 / (1000 * kbit)
        self._free_at = 0.0
        self._lock = threading.Lock()

    def passes(self, size: int) -> None:
        with self._lock:
            self.bytes += size
            # A thread that wakes late makes up for it, so that a busy machine keeps the rate.
            began = max(self._free_at, time.monotonic() - 0.2)
            self._free_at = due = began + size * self._byte_seconds
        time.sleep(max(0, due - time.monotonic()))


class _WiredRelay(tcp_proxy.SlowLink):
    def __init__(self, target: str, up: _Wire, down: _Wire) -> None:
        super().__init__(lambda port: target)
        self.greeting_bytes, self.piece_bytes = _SETTINGS_BYTES_MAX, _SLOW_PIECE_BYTES
        self.watch = lambda port, data: up.passes(len(data))
        self._pace = down.passes


class SlowLink:
    """A TCP relay to each node. All their connections share one rate in each direction."""

    def __init__(self, cluster: Cluster, kbit: int) -> None:
        self.up, self.down = _Wire(kbit), _Wire(kbit)
        self._relays = [_WiredRelay(at, self.up, self.down) for at in cluster.addresses.values()]
        self.bootstrap = ",".join(relay.address for relay in self._relays)

    def close(self) -> None:
        for relay in self._relays:
            relay.close()


class Haproxy:
    """An HTTP/2 proxy in front of all nodes, as a service mesh or a load balancer puts it there.
    With TLS it passes whole connections on, as a Service of Kubernetes does. No health check helps
    the drivers.

    With `retries`, it repeats a failed call at another node. A fault seldom loses the answer to a
    stored write, so the proxy then also loses a fifth of the answers to Commit."""

    def __init__(self, cluster: Cluster, idle_seconds: int = 600, rule: str = "",
                 retries: bool = False) -> None:
        self._port = free_port()
        self.address = f"127.0.0.1:{self._port}"
        self._config = pathlib.Path(cluster.folder, f"haproxy{self._port}.cfg")
        mode, h2 = ("tcp", "") if isinstance(cluster, TlsCluster) else ("http", "proto h2")
        servers = [f" server n{node} {at} {h2}" for node, at in cluster.addresses.items()]
        lines = [
            "global", " nbthread 1", " maxconn 200",
            "defaults", f" mode {mode}", " timeout connect 5s",
            f" timeout client {idle_seconds}s", f" timeout server {idle_seconds}s",
            *([" retry-on all-retryable-errors", " option redispatch 1"] if retries else []),
            "listen quorum", f" bind {self.address} {h2}", f" {rule}", *servers,
        ]
        if retries:
            lossy = f"127.0.0.1:{free_port()} {h2}"
            lines += [
                " use_backend commits if { path_end /Commit }",
                # HAProxy repeats only a request that it has buffered whole.
                "backend commits", " option http-buffer-request", f" server lossy {lossy}",
                "listen lossy", f" bind {lossy}", *servers,
                " http-response deny deny_status 503 if { rand(5) eq 0 }",
            ]
        self._config.write_text("\n".join([*lines, ""]))
        self._start()

    def _start(self) -> None:
        # Debian puts the program into a folder that only root has in its PATH.
        path = os.environ["PATH"] + ":/usr/sbin"
        self._process = subprocess.Popen(["haproxy", "-q", "-db", "-f", self._config],
                                         env=os.environ | {"PATH": path})

        def listens() -> bool:
            assert self._process.poll() is None, "HAProxy has ended"
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", self._port)) == 0

        wait_until("HAProxy listens", listens)

    def restart(self) -> None:
        self.close()
        self._start()

    def close(self) -> None:
        self._process.kill()
        self._process.wait()
