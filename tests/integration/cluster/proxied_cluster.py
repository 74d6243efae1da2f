"""A LocalCluster whose nodes advertise the address of a proxy, as they do behind a sidecar.

A client with `--direct` and one of `addresses` bypasses the proxies. The nodes have the default
timeouts.
"""

import os
import subprocess
from pathlib import Path

from local_cluster import WAIT_SECONDS, LocalCluster, wait_until
from tcp_proxy import Proxy


class ProxiedCluster(LocalCluster):
    # On a busy machine the proxies delay handshakes, and the nodes then dial again.
    wait_seconds = 4 * WAIT_SECONDS

    def __init__(self, quorumd: str, folder: str, *flags: str) -> None:
        self.flags = flags
        self.proxies = {node: self._proxy_of(node) for node in (1, 2, 3)}
        # By node: further variables of the environment.
        self.variables: dict[int, dict[str, str]] = {node: {} for node in self.proxies}
        super().__init__(quorumd, folder)

    def _proxy_of(self, node: int) -> Proxy:
        return Proxy(lambda _: self.addresses[node])

    def peer_address(self, node: int) -> str:
        return self.proxies[node].address

    def start_node(self, node: int) -> None:
        words = [*self._words("serve", node), *self.serve_flags(node), *self.flags,
                 f"--advertised-address={self.peer_address(node)}"]
        with open(self.log(node), "ab") as log:
            self.processes[node] = subprocess.Popen(words, stdout=log, stderr=log,
                                                    env=os.environ | self.variables[node])

    def await_ready(self, node: int) -> None:
        # Frequent health checks would compete with the proxies for Python's interpreter lock.
        log = Path(self.log(node))
        wait_until(f"node {node} is ready", lambda: "] ready node=" in log.read_text(),
                   self.wait_seconds, pause=0.3)
