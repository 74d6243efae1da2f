"""A story is a row of steps in one namespace. It ends at the first step that fails."""

import contextlib
import threading
import time
import traceback
from collections.abc import Iterator
from pathlib import Path

import history
from load import Load, start_client
from namespace import Failure, Namespace
from nodes import Nodes


class Story:
    def __init__(self, name: str, scratch: Path) -> None:
        self.space = Namespace(name, scratch)
        self.nodes = Nodes(self.space)
        self.load: Load | None = None
        self.passed = 0
        self.failed = 0
        self.waiting = threading.Event()
        self.ended = threading.Event()
        self.turn_after: list[threading.Event] = []

    def await_turn(self) -> None:
        """Each story calls this once. The steps before it run at the same time in all stories."""
        self.waiting.set()
        for event in self.turn_after:
            event.wait()

    def admit_client(self) -> None:
        """Starts deploy/client-pod.yaml beside the nodes, with grants that are in no values."""
        principal = f"jwt:system:serviceaccount:{self.space.name}:client"
        for role in ("write", "read"):
            self.nodes.ctl(f"access grant {principal} {role} orders")
        self.space.run("""kubectl apply -f deploy/client-pod.yaml
                          kubectl wait --for=condition=Ready pod/client --timeout=4m""")

    def start_load(self, *, has_client: bool = False) -> Load:
        if not has_client:
            start_client(self.space, self.nodes.name)
        self.load = Load(self.space)
        return self.load

    def finish_load(self) -> int:
        """Returns the number of records."""
        assert self.load
        self.load.finish()
        written, self.load = self.load.given, None
        return written

    @contextlib.contextmanager
    def step(self, name: str) -> Iterator[None]:
        """Prints a line with the result. If the load runs throughout, its history must be right.
        Its longest pause is printed, and not judged, because a busy machine makes it longer."""
        began, load, pause = time.monotonic(), self.load, ""
        verdict = "FAIL"
        try:
            yield
            if load and load is self.load:
                load.catch_up()
                seconds = history.longest_pause(load.arrivals, began)
                pause = f"longest pause {seconds:5.2f} s"
            verdict = "ok"
            self.passed += 1
        finally:
            title = f"{self.space.name}: {name}"
            print(f"  {verdict:4}  {title:58} {time.monotonic() - began:4.0f} s  {pause}".rstrip()
                  + "\n", end="", flush=True)

    @contextlib.contextmanager
    def told(self) -> Iterator[None]:
        """Encloses all steps. Reports a failure, and stops the pods, which would load the next
        stories."""
        try:
            yield
        except Exception as error:
            self.failed += 1
            cause = str(error) if isinstance(error, Failure) else traceback.format_exc()
            print(f"{cause}\n{self.space.describe()}", flush=True)
        finally:
            try:
                if self.load:
                    self.load.close()
                self.space.run(f"kubectl delete namespace {self.space.name} --wait=false")
            finally:
                self.waiting.set()
                self.ended.set()
