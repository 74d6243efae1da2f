"""A LocalCluster with the flags of the chart's small profile, whose use of disk, memory and CPU a
test can read. Node N has its data directory in FOLDER/diskN, where the test mounts a disk first."""

import os
import re
import shutil
import subprocess
from pathlib import Path

from local_cluster import CLUSTER_ID, LocalCluster, free_port
from small_disks import MIB

MEMORY_LIMIT = 512 * MIB
# In a pod, the node derives --memory-max from the limit of its cgroup.
SMALL_PROFILE = ["--shards=1", f"--memory-max={MEMORY_LIMIT // 8}"]


class MeteredCluster(LocalCluster):
    timeouts = ()
    own_sessions = True

    def __init__(self, quorumd: str, quorumctl: str, folder: Path, nodes: int) -> None:
        super().__init__(quorumd, folder, nodes, quorumctl=quorumctl)

    def serve_flags(self, node: int) -> list[str]:
        return [*super().serve_flags(node), *SMALL_PROFILE]

    def disk(self, node: int) -> Path:
        return self.folder / f"disk{node}"

    def data(self, node: int) -> Path:
        return self.disk(node) / "data"

    def _words(self, verb: str, node: int) -> list[str]:
        return [self.quorumd, verb, f"--data-dir={self.data(node)}", f"--cluster-id={CLUSTER_ID}",
                f"--node-id={node}"]

    @property
    def bootstrap(self) -> str:
        return ",".join(self.addresses.values())

    def join_with_empty_disk(self, node: int) -> None:
        """Starts a new node, or one that has lost its data."""
        shutil.rmtree(self.data(node), ignore_errors=True)
        self.addresses.setdefault(node, f"127.0.0.1:{free_port()}")
        subprocess.run([*self._words("format", node), "--join"], check=True, capture_output=True)
        self.start_node(node)

    def await_ready(self, node: int) -> None:
        """Waits as the chart's readiness probe does, so the replicas have caught up."""
        self.await_page(node, "readyz")

    def _proc(self, node: int, name: str) -> Path:
        return Path(f"/proc/{self.processes[node].pid}/{name}")

    def memory(self, node: int, field: str = "VmRSS") -> int:
        """Bytes of a field of /proc/PID/status."""
        return int(re.search(rf"{field}:\s*(\d+)", self._proc(node, "status").read_text())[1]) << 10

    def io(self, node: int, field: str) -> int:
        """A field of /proc/PID/io."""
        return int(re.search(rf"(?m)^{field}: (\d+)", self._proc(node, "io").read_text())[1])

    def cpu_seconds(self, node: int) -> float:
        user, system = self._proc(node, "stat").read_text().rpartition(")")[2].split()[11:13]
        return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")

    def descriptors(self, node: int) -> int:
        return len(os.listdir(self._proc(node, "fd")))

    def files(self, node: int) -> int:
        return sum(len(names) for _, _, names in os.walk(self.data(node)))

    def disk_used(self, node: int) -> int:
        return shutil.disk_usage(self.disk(node)).used
