"""Follows the members of a consumer group, and measures how quickly a killed one is replaced."""

import collections
import random
import time
from collections.abc import Callable, Sequence

from clients import WAIT_SECONDS
from clusters import Cluster
from processes import Failure, Process


class Group:
    """The members of one topic, and what they have printed (tests/bench/consume_load.go)."""

    def __init__(self, cluster: Cluster, topic: str, shards: int) -> None:
        self.cluster, self.topic, self.shards = cluster, topic, shards
        self.processes: dict[str, Process] = {}
        self.owned: dict[str, set[int]] = {}
        # The times of the lines "own", in seconds.
        self.begins: list[float] = []
        self._log = cluster.folder / f"{topic}.log"
        self._read = 0

    def start(self, command: Sequence[object], name: str) -> None:
        self.processes[name] = self.cluster.spawn(self.topic, [*command, name])
        self.owned[name] = set()

    def read(self) -> None:
        with self._log.open("rb") as log:
            log.seek(self._read)
            text = log.read()
        text = text[:text.rfind(b"\n") + 1]
        self._read += len(text)
        for words in map(str.split, text.decode(errors="replace").splitlines()):
            if len(words) == 4 and words[0] == "own":
                # A consumer does not learn that it has lost a partition.
                for others in self.owned.values():
                    others.discard(int(words[2]))
                self.owned.get(words[1], set()).add(int(words[2]))
                self.begins.append(int(words[3]) / 1e9)

    def is_owned(self) -> bool:
        owners = collections.Counter(shard for own in self.owned.values() for shard in own)
        return len(owners) == owners.total() == self.shards

    def is_even(self) -> bool:
        counts = list(map(len, self.owned.values()))
        return max(counts) - min(counts) <= 1 and self.is_owned()

    def wait(self, condition: Callable[[], bool]) -> None:
        deadline = time.monotonic() + WAIT_SECONDS
        while True:
            self.read()
            if condition():
                return
            for process in self.processes.values():
                if process.popen.poll() is not None:
                    raise process.failure("has lost a member")
            if time.monotonic() > deadline:
                raise Failure(f"the shards of {self.topic} have not settled in {WAIT_SECONDS} s")
            time.sleep(0.05)

    def kill_owner(self) -> float:
        """Kills the oldest of the members with the most shards. Returns the milliseconds until each
        of them has a new owner."""
        # The kills must hit every phase of the heartbeats.
        time.sleep(random.uniform(0.5, 1.2))
        self.read()
        victim = max(self.owned, key=lambda name: len(self.owned[name]))
        del self.owned[victim]
        killed = time.time()
        self.processes.pop(victim).kill()
        self.wait(self.is_owned)
        return 1000 * (max(self.begins) - killed)
