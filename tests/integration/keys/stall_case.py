"""The base of the tests of KeyService in which a disk hangs.

The third argument of such a test is the library of harness/stuck_sync.cc.
"""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager

from key_case import KeyCase
from local_cluster import WAIT_SECONDS, LocalCluster, preloading, wait_until

STUCK_SYNC = os.path.abspath(sys.argv[3])


class StallingCluster(LocalCluster):
    flags = (f"--disk-stuck-exit-after-ms={2 * WAIT_SECONDS}s", "--leader-return-after-ms=0")

    def start_node(self, node: int) -> None:
        self.variables[node] = preloading(STUCK_SYNC, QUORUM_TEST_STUCK=f"{self.folder}/hang{node}")
        super().start_node(node)


class StallCase(KeyCase):
    cluster_type = StallingCluster

    def stalls(self, node: int) -> float:
        return self.cluster.metric(node, "quorum_disk_stalls_total")

    @contextmanager
    def hung_disk(self, node: int) -> Iterator[None]:
        self._earlier_stalls = self.stalls(node)
        (switch := self.folder / f"hang{node}").touch()
        try:
            yield
        finally:
            switch.unlink()

    def await_stall(self, node: int) -> None:
        """The node notices a hung disk only if it has something to write."""
        wait_until("the stall is noticed", lambda: self.stalls(node) > self._earlier_stalls,
                   pause=0.1)
