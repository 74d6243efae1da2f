"""A LocalCluster whose nodes can be cut off from each other while clients still reach them.

    cluster.cut_off(1)

Each node listens behind a proxy, which has the address that everybody knows. A proxy finds the
process of each connection in /proc, so the test needs no privileges. The nodes have the default
timeouts.
"""

import contextlib
import os
import socket
import subprocess
import threading

from local_cluster import LocalCluster, free_port


class CutCluster(LocalCluster):
    def __init__(self, quorumd, folder):
        super().__init__(quorumd, folder)
        # By node: further flags, and further variables of the environment.
        self.flags = {node: [] for node in self.addresses}
        self.variables = {node: {} for node in self.addresses}
        self._cut = None
        self._ports = {}
        self._listeners = []
        for node, address in self.addresses.items():
            self._listeners.append(socket.create_server(("127.0.0.1", int(address.split(":")[1]))))
            self._ports[node] = free_port()
            _start(self._accept, self._listeners[-1], node)

    def __exit__(self, *unused):
        super().__exit__()
        for listener in self._listeners:
            listener.shutdown(socket.SHUT_RDWR)
            listener.close()

    def start_node(self, node):
        words = self._words("serve", node) + self.flags[node]
        words += [f"--listen-address=127.0.0.1:{self._ports[node]}"]
        words += [f"--advertised-address={self.addresses[node]}"]
        words += ["--bootstrap=" + ",".join(self.addresses.values())]
        environment = dict(os.environ, **self.variables[node])
        with open(self.log(node), "ab") as log:
            self.processes[node] = subprocess.Popen(words, stdout=log, stderr=log, env=environment)

    def cut_off(self, node):
        """From now on, all bytes between this node and the other nodes are lost."""
        self._cut = node

    def _accept(self, listener, node):
        with contextlib.suppress(OSError):
            while True:
                _start(self._serve, listener.accept()[0], node)

    def _serve(self, near, node):
        with contextlib.suppress(OSError), near:
            caller = self._node_of(near.getpeername()[1])
            ends = {caller, node} if caller not in (None, node) else set()
            with socket.create_connection(("127.0.0.1", self._ports[node])) as far:
                back = _start(self._carry, far, near, ends)
                self._carry(near, far, ends)
                back.join()

    def _carry(self, source, target, ends):
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 18):
                if self._cut not in ends:
                    target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)

    def _node_of(self, port):
        """Returns the node that has connected from this port; None for a client."""
        sockets = set()
        for table in ("/proc/net/tcp", "/proc/net/tcp6"):
            with contextlib.suppress(FileNotFoundError), open(table, encoding="ascii") as stream:
                rows = [line.split() for line in stream]
                sockets |= {f"socket:[{row[9]}]" for row in rows if row[1].endswith(f":{port:04X}")}
        for node, process in list(self.processes.items()):
            for entry in os.listdir(f"/proc/{process.pid}/fd"):
                with contextlib.suppress(FileNotFoundError):
                    if os.readlink(f"/proc/{process.pid}/fd/{entry}") in sockets:
                        return node
        return None


def _start(work, *arguments):
    thread = threading.Thread(target=work, args=arguments, daemon=True)
    thread.start()
    return thread
