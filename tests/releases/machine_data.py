"""Lets the Go `Machine` of a release store a snapshot and later commands, and notes its state.

The program is the release's lock service, client/examples/go/locks. The nodes treat its data as
opaque bytes, so a backup holds all of it. The note has the lease of each lock.
programs/machine.go reads the data of all releases.
"""

import contextlib
import http.client
import json
import os
import pathlib
import subprocess
import urllib.parse
from collections.abc import Iterator
from typing import Any

from local_cluster import WAIT_SECONDS, free_port, wait_until
from mixed_cluster import BOOTSTRAP, MixedCluster, Programs
from release import Release

EXAMPLE = "client/examples/go/locks"
CENTURY = f"{100 * 365 * 24}h"


class LockService:
    def __init__(self, port: int) -> None:
        self._port = port

    def _call(self, method: str, lock: str, **form: str) -> Any:
        connection = http.client.HTTPConnection("127.0.0.1", self._port, timeout=WAIT_SECONDS)
        with contextlib.closing(connection):
            connection.request(method, f"/{lock}", urllib.parse.urlencode(form),
                               {"Content-Type": "application/x-www-form-urlencoded"})
            answer = connection.getresponse()
            body = answer.read()
        assert answer.status == 200, body
        return json.loads(body)

    def listens(self) -> bool:
        with contextlib.suppress(ConnectionRefusedError):
            return self.lease("none") == {}
        return False

    def lease(self, lock: str) -> Any:
        return self._call("GET", lock)

    def acquire(self, lock: str, owner: str, ttl: str = CENTURY) -> Any:
        return self._call("PUT", lock, owner=owner, ttl=ttl)


@contextlib.contextmanager
def serving(program: str | pathlib.Path, nodes: str) -> Iterator[LockService]:
    port = free_port()
    with subprocess.Popen([program, f"127.0.0.1:{port}"],
                          env=os.environ | {"QUORUM_BOOTSTRAP": nodes}) as process:
        try:
            service = LockService(port)
            wait_until("the lock service listens", service.listens)
            yield service
        finally:
            process.kill()


def record_machine(release: Release, programs: Programs) -> None:
    example = release.unpack("source", programs.folder) / EXAMPLE
    subprocess.run(["go", "build", "-buildvcs=false"], cwd=example, check=True)
    with MixedCluster(programs.folder) as cluster:
        cluster.found(programs)
        programs.insist("quorumctl topic create locks --config=cleanup.policy=snapshot")
        with serving(example / "locks", BOOTSTRAP) as service:
            leases = {"in-snapshot": service.acquire("in-snapshot", "ann")}

            def snapshot_counts() -> bool:
                # A snapshot is due after 16 MiB of commands. This lease ends at once.
                service.acquire("filler", "x" * 900_000, ttl="1ns")
                offsets = json.loads(programs.output("quorumctl offsets locks:0 -o json"))
                return int(offsets["earliestOffset"]) > 0

            wait_until("a snapshot", snapshot_counts, pause=0.5)
            leases["in-log"] = service.acquire("in-log", "bob")
        programs.output("quorumctl backup locks --to=machine")
    release.pack("machine", programs.folder, ["machine"])
    release.write("machine", {"leases": leases})
