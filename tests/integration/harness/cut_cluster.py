"""A LocalCluster whose nodes can be cut off from each other while clients still reach them.

    cluster.cut_off(1)

Each node listens behind a proxy, which has the address that everybody knows. A proxy finds the
process of each connection in /proc, so the test needs no privileges. The nodes have the default
timeouts.
"""

import contextlib
import os
import threading
import time

from local_cluster import LocalCluster, free_port
from tcp_proxy import Proxy


class CutCluster(LocalCluster):
    timeouts = ()

    def __init__(self, quorumd, folder, flags=()):
        super().__init__(quorumd, folder, flags=flags)
        self._cut = None
        self._healed = threading.Event()
        self._scanning = threading.Lock()
        self._scanned_at = 0.0
        self._owners = {}
        self._behind = {node: f"127.0.0.1:{free_port()}" for node in self.addresses}
        self._proxies = [self._proxy_of(node) for node in self.addresses]

    def __exit__(self, *unused):
        super().__exit__()
        self.heal()
        for proxy in self._proxies:
            proxy.close()

    def serve_flags(self, node):
        return [*super().serve_flags(node), f"--listen-address={self._behind[node]}",
                f"--advertised-address={self.addresses[node]}"]

    def cut_off(self, node):
        """From now on, no byte passes between this node and the other nodes."""
        self._healed.clear()
        self._cut = node

    def heal(self):
        """The bytes that have waited arrive now, as TCP would deliver them."""
        self._cut = None
        self._healed.set()

    def _proxy_of(self, node):
        callers = {}
        proxy_port = int(self.addresses[node].split(":")[1])

        def choose(port):
            callers[port] = self._node_of(port, proxy_port)
            return self._behind[node]

        def hold(port):
            if callers[port] not in (None, node) and self._cut in (callers[port], node):
                self._healed.wait()

        proxy = Proxy(choose, proxy_port)
        proxy.hold = hold
        return proxy

    def _node_of(self, port, proxy_port):
        """Returns the node that has connected from this port; None for a client."""
        accepted_at = time.monotonic()
        # Cut nodes dial faster than a busy machine reads /proc, so one scan serves all who wait.
        with self._scanning:
            if self._scanned_at <= accepted_at:
                self._scanned_at = time.monotonic()
                self._owners = self._scan()
            return self._owners.get((port, proxy_port))

    def _scan(self):
        """Maps the local and the remote port of each socket of a node to that node."""
        nodes, owners = {}, {}
        for node, process in list(self.processes.items()):
            for entry in os.listdir(f"/proc/{process.pid}/fd"):
                with contextlib.suppress(FileNotFoundError):
                    nodes[os.readlink(f"/proc/{process.pid}/fd/{entry}")] = node
        for table in ("/proc/net/tcp", "/proc/net/tcp6"):
            with contextlib.suppress(FileNotFoundError), open(table, encoding="ascii") as stream:
                for row in map(str.split, stream):
                    if node := nodes.get(f"socket:[{row[9]}]"):
                        owners[int(row[1][-4:], 16), int(row[2][-4:], 16)] = node
        return owners
