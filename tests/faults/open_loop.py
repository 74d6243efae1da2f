"""Puts that start at a fixed rate, whether or not the earlier ones have ended.

A caller that awaits each answer has one call in doubt during a failover. Independent callers have
hundreds, which exhausts limits such as the 64 producer ids of a client.
"""

import collections
import contextlib
import threading
from concurrent.futures import ThreadPoolExecutor

import grpc
from drivers import Driver
from local_cluster import WAIT_SECONDS
from network import Cluster, Haproxy
from scene import Scene

# This node has no replica of the topic, and a case must never make it fail.
SURVIVOR = 5
# Each caller starts about 100 Puts during a failover of PATIENT_NODES.
PUTS_PER_SECOND = 15
# A caller with so many open calls starts no more, so that a starved machine can catch up.
OPEN_MAX = 150
_KEYS = {"cleanup.policy": "compact", "key.partitioner": "murmur2"}


class _Stub:
    def __init__(self, channel: grpc.Channel, topic: str) -> None:
        from quorum.v1 import key_pb2_grpc

        self.name, self._topic = "stub", topic
        self._put = key_pb2_grpc.KeyServiceStub(channel).Put
        self._outcomes: dict[str, str] = {}

    def start(self, key: str, if_absent: bool) -> None:
        from quorum.v1 import key_pb2

        def note(call: grpc.Future) -> None:
            self._outcomes[key] = "ok" if call.code() == grpc.StatusCode.OK else call.details()

        request = key_pb2.PutRequest(topic=self._topic, key=key, value="x",
                                     if_absent=if_absent or None)
        self._put.future(request, WAIT_SECONDS).add_done_callback(note)

    def ended(self) -> int:
        return len(self._outcomes)

    def outcomes(self) -> dict[str, str]:
        return self._outcomes.copy()


class _Library:
    def __init__(self, driver: Driver) -> None:
        self.name, self._driver = driver.name, driver

    def start(self, key: str, if_absent: bool) -> None:
        self._driver.tell(f"start cas {key} x -" if if_absent else f"start put {key} x")

    def ended(self) -> int:
        return len(self._driver.lines)

    def outcomes(self) -> dict[str, str]:
        return {key: " ".join(words) for key, *words in self._driver.said("ended")}


class OpenLoop(contextlib.ExitStack):
    """A bare stub calls SURVIVOR. Each library's KV begins there, or stays behind a proxy that
    retries. Nodes 1 to 3 have the replicas, and node 1 leads. Each Put has a key of its own."""

    def __init__(self, scene: Scene, cluster: Cluster, proxy: Haproxy | None = None) -> None:
        super().__init__()
        self.group = group = scene.group(1, _KEYS, cluster)
        group.place(0, 1, 2, 3)
        group.nodes = proxy.address if proxy else cluster.bootstrap(SURVIVOR)
        group.options = ["direct"] if proxy else []
        libraries = [_Library(group.start("kv", language)) for language in scene.programs]
        self._behind_proxy = libraries if proxy else []
        stub = _Stub(self.enter_context(cluster.channel(SURVIVOR)), group.topic)
        self._started = dict.fromkeys([stub, *libraries], 0)
        self._stop = threading.Event()

    def __enter__(self) -> OpenLoop:
        self._run = self.enter_context(ThreadPoolExecutor(1)).submit(self._start_puts)
        self.callback(self._stop.set)
        try:
            self.progress()
        except BaseException:
            self.close()
            raise
        return self

    def _start_puts(self) -> None:
        while not self._stop.wait(1 / PUTS_PER_SECOND):
            for caller, number in self._started.items():
                # The first call goes alone, because it also waits for the driver to start.
                if number - caller.ended() < (OPEN_MAX if caller.ended() else 1):
                    self._started[caller] += 1
                    caller.start(f"{caller.name}/{number}", if_absent=number % 2 == 1)

    def progress(self) -> None:
        """Waits until a new Put of each caller has succeeded."""
        for caller, first in list(self._started.items()):
            self.group.wait(f"{caller.name} puts a key", lambda: any(
                outcome == "ok" and int(key.split("/")[1]) >= first
                for key, outcome in caller.outcomes().items()))

    def check(self) -> None:
        """Ends the loop. Each Put must have succeeded, and be in the log once. One behind the proxy
        may fail, but is never stored twice, and never conflicts with itself."""
        self.progress()
        self._stop.set()
        self._run.result()
        for caller, count in self._started.items():
            self.group.wait(f"the Puts of {caller.name} end", lambda: caller.ended() == count)
        stored = collections.Counter(entry.key.decode() for entry in self.group.log(0))
        for caller in self._started:
            outcomes, may_fail = caller.outcomes(), caller in self._behind_proxy
            failed = {key: outcome for key, outcome in outcomes.items() if outcome != "ok"}
            for key, outcome in outcomes.items():
                assert stored[key] in ((0, 1) if key in failed else (1,)), (
                    f"wrong log: it has {key} {stored[key]} times, after: {outcome}")
            for key, outcome in failed.items():
                assert may_fail and outcome != "conflict", (
                    f"{len(failed)} of {len(outcomes)} Puts have failed, such as {key}: {outcome}")
            assert not may_fail or any("proxy" in outcome for outcome in failed.values()), (
                f"{caller.name} has reported no write that the proxy has repeated")
        for driver in self.group.drivers:
            driver.leave()
