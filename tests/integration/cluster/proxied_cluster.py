"""A LocalCluster whose nodes advertise the address of a proxy, as they do behind a sidecar.

A client with `--direct` and one of `addresses` bypasses the proxies. The nodes have the default
timeouts.
"""

from pathlib import Path

from local_cluster import LocalCluster, wait_until
from tcp_proxy import Proxy


class ProxiedCluster(LocalCluster):
    timeouts = ()

    def __init__(self, quorumd: str, folder: str, *flags: str) -> None:
        self.proxies = {node: self._proxy_of(node) for node in (1, 2, 3)}
        super().__init__(quorumd, folder, flags=flags)

    def _proxy_of(self, node: int) -> Proxy:
        return Proxy(lambda _: self.addresses[node])

    def peer_address(self, node: int) -> str:
        return self.proxies[node].address

    def serve_flags(self, node: int) -> list[str]:
        return [*super().serve_flags(node), f"--advertised-address={self.peer_address(node)}"]

    def await_ready(self, node: int) -> None:
        # Frequent health checks would compete with the proxies for Python's interpreter lock.
        log = Path(self.log(node))
        wait_until(f"node {node} is ready", lambda: "] ready node=" in log.read_text(),
                   self.wait_seconds, pause=0.3)
