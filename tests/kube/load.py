"""A pod that appends twenty numbers a second to orders:0 with one process, and reads them with
another. Both find the cluster as a user's client does, and are never restarted."""

import re
import subprocess
import threading
import time

import history
import yaml
from namespace import PATIENCE_SECONDS, Namespace, expect, wait_until

PERIOD_SECONDS = 0.05


def start_client(space: Namespace, service: str) -> None:
    """The pod `client` has the image and the rights of the chart's test, and only waits."""
    pod = yaml.safe_load(space.run(
        "helm template quorum deploy/chart --set tls.generate=false "
        "--show-only templates/tests/status.yaml"))
    pod["metadata"] = {"name": "client"}
    pod["spec"]["containers"][0] |= {
        "command": ["quorumd", "idle"],
        "env": [{"name": "QUORUM_BOOTSTRAP", "value": f"{service}:7101"}]}
    space.create(pod)
    space.run(f"kubectl wait --for=condition=Ready pod/client --timeout={PATIENCE_SECONDS}s")


class Load:
    """`client` is the command that runs quorumctl, by default in the pod `client`."""

    def __init__(self, space: Namespace,
                 client: str = "kubectl exec -i client -- quorumctl") -> None:
        self.space = space
        self.client = client
        self.values: list[str] = []
        self.arrivals: list[float] = []
        self.given = 0
        self.held = False
        self.ending = False
        self.writer = self._start("writer", "append orders:0")
        self.reader = self._start("reader", "tail orders:0 -o raw")
        self.feeder = threading.Thread(target=self._feed, daemon=True)
        self.feeder.start()
        threading.Thread(target=self._collect, daemon=True).start()
        self.catch_up()

    def _start(self, name: str, words: str) -> subprocess.Popen[str]:
        with (self.space.folder / name).open("w") as errors:
            return subprocess.Popen(
                f"{self.client} {words} --timeout=10m".split(), cwd=self.space.folder,
                env=self.space.environment, text=True, bufsize=1, stdin=subprocess.PIPE,
                stdout=subprocess.PIPE, stderr=errors)

    def _said(self, name: str) -> str:
        return (self.space.folder / name).read_text()

    def _feed(self) -> None:
        assert self.writer.stdin
        try:
            with self.writer.stdin as lines:
                while not self.ending:
                    if not self.held:
                        self.given += 1
                        print(self.given, file=lines)
                    time.sleep(PERIOD_SECONDS)
        except BrokenPipeError:
            pass  # catch_up reports the end of the writer.

    def _collect(self) -> None:
        assert self.reader.stdout
        for line in self.reader.stdout:
            self.arrivals.append(time.monotonic())
            self.values.append(line.rstrip("\n"))

    def _await_record(self, number: int) -> None:
        def has_come() -> bool:
            fault = history.first_fault(self.values[:])
            expect(fault is None, f"at the reader, {fault}")
            expect(self.reader.poll() is None, f"the reader has ended: {self._said('reader')}")
            expect(not self.writer.poll(), f"the writer has failed: {self._said('writer')}")
            return len(self.values) >= number

        wait_until(f"the reader has record {number}", has_come)

    def catch_up(self) -> None:
        """Waits for a record that is appended after now, so that each pause up to now has ended."""
        self.held = False
        self._await_record(self.given + 5)

    def hold(self) -> None:
        """Appends nothing until `catch_up`."""
        self.held = True
        self._await_record(self.given)

    def stored(self) -> list[str]:
        return self.space.run(
            f"{self.client} read orders:0 --linearizable -o raw --timeout=2m").splitlines()

    def finish(self) -> None:
        """Ends the load. The log and the reader must have each record once, and in order."""
        self.ending = True
        self.feeder.join()
        self._await_record(self.given)
        self.writer.wait(PATIENCE_SECONDS)
        expect(re.search(rf"\b{self.given} committed, 0 refused, 0 unknown", self._said("writer")),
               f"of {self.given} records, the writer says: {self._said('writer')}")
        fault = history.first_fault(self.stored(), self.given)
        expect(fault is None, f"in the log, {fault}")
        self.close()

    def close(self) -> None:
        self.ending = True
        for process in (self.writer, self.reader):
            process.kill()
            process.wait()
