"""A LocalCluster with the flags of the chart's small profile, whose use of disk, memory and CPU a
test can read. Node N has its data directory in FOLDER/diskN, where the test mounts a disk first."""

import os
import re
import shutil
import subprocess
import urllib.request
from collections import defaultdict
from pathlib import Path

from local_cluster import CLUSTER_ID, LocalCluster, free_port, wait_until
from small_disks import MIB

MEMORY_LIMIT = 512 * MIB
# In a pod, the node derives --memory-max from the limit of its cgroup.
SMALL_PROFILE = ["--shards=1", f"--memory-max={MEMORY_LIMIT // 8}"]
_HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class MeteredCluster(LocalCluster):
    wait_seconds = 300

    def __init__(self, quorumd: str, quorumctl: str, folder: Path, nodes: int) -> None:
        self.quorumctl = quorumctl
        # Further flags for the next start of a node.
        self.flags: list[str] = []
        self._http: dict[int, str] = defaultdict(lambda: f"127.0.0.1:{free_port()}")
        super().__init__(quorumd, folder, nodes)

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

    def start_node(self, node: int) -> None:
        words = self._words("serve", node) + self.serve_flags(node) + SMALL_PROFILE + self.flags
        words.append(f"--http-address={self._http[node]}")
        # Linux shares a busy CPU among sessions, so each node gets a share of its own, like a pod.
        with open(self.log(node), "ab") as log:
            self.processes[node] = subprocess.Popen(words, stdout=log, stderr=log,
                                                    start_new_session=True)

    def join_with_empty_disk(self, node: int) -> None:
        """Starts a new node, or one that has lost its data."""
        shutil.rmtree(self.data(node), ignore_errors=True)
        self.addresses.setdefault(node, f"127.0.0.1:{free_port()}")
        subprocess.run([*self._words("format", node), "--join"], check=True, capture_output=True)
        self.start_node(node)

    def await_ready(self, node: int) -> None:
        """Waits as the chart's readiness probe does, so the replicas have caught up."""
        def ready() -> bool:
            self.check_runs(node)
            return self._page(node, "readyz") is not None

        wait_until(f"node {node} is ready", ready, self.wait_seconds, pause=0.1)

    def check_runs(self, node: int) -> None:
        if (code := self.processes[node].poll()) is not None:
            self.show_logs()
            raise AssertionError(f"node {node} ended with {code}")

    def ctl(self, line: str) -> str:
        words = [*line.split(), f"--bootstrap={self.bootstrap}", f"--timeout={self.wait_seconds}s"]
        done = subprocess.run([self.quorumctl, *words], capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise AssertionError(f"quorumctl {line}: exit {done.returncode}: {done.stderr}")
        return done.stdout

    def _page(self, node: int, path: str) -> str | None:
        try:
            with _HTTP.open(f"http://{self._http[node]}/{path}", timeout=30) as answer:
                return answer.read().decode()
        except OSError:
            return None

    def metrics(self, node: int) -> dict[str, float]:
        """Maps each series, with its labels, to its value."""
        page = wait_until(f"the metrics of node {node}", lambda: self._page(node, "metrics"),
                          self.wait_seconds, pause=1)
        rows = (line.rsplit(" ", 1) for line in page.splitlines() if line.startswith("quorum_"))
        return {name: float(value) for name, value in rows}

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
