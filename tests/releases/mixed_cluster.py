"""Three quorumd processes on 127.0.0.1, each of which may be the program of another release.

A data directory holds the addresses of the voters, so the ports are fixed, and a program that uses
this module needs a network of its own: operations_document.enter_namespaces(), or
enter_own_loopback(), which needs no privileges.
"""

import contextlib
import dataclasses
import http.client
import json
import os
import pathlib
import random
import re
import shlex
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from local_cluster import QUICK, WAIT_SECONDS, wait_until

NODES = (1, 2, 3)
CLUSTER_ID = "released"
# A cluster of a lower format level raises itself to this one.
LEVEL_MIN = 7
COMPRESSING = ("--compress-batches=true",)


def enter_own_loopback(library: pathlib.Path) -> None:
    """Starts this program again with own_loopback.cc, which its child processes inherit."""
    if "QUORUM_TEST_LOOPBACK" in os.environ:
        return
    host = ".".join(["127", *(str(random.randrange(1, 255)) for _ in range(3))])
    settings = {"LD_PRELOAD": str(library), "QUORUM_TEST_LOOPBACK": host}
    os.execve(sys.executable, [sys.executable, "-B", *sys.argv], os.environ | settings)


def address(node: int) -> str:
    return f"127.0.0.1:710{node}"


def peer_address(node: int) -> str:
    return f"127.0.0.1:730{node}"


def directory_id(node: int) -> str:
    return f"3f2a41bd-9b0e-4c55-a6f5-1d1c8e0f9a0{node}"


def _behind_link(public: str) -> str:
    host, port = public.split(":")
    return f"{host}:{int(port) + 10}"


BOOTSTRAP = ",".join(address(node) for node in NODES)


def json_lines(text: str) -> list[Any]:
    return [json.loads(line) for line in text.splitlines()]


def get_page(node: int, path: str) -> tuple[int, str]:
    """Returns the status and the text of a page. The status is 0 if the node does not answer."""
    connection = http.client.HTTPConnection("127.0.0.1", 7200 + node, timeout=5)
    try:
        connection.request("GET", path)
        answer = connection.getresponse()
        return answer.status, answer.read().decode()
    except (OSError, http.client.HTTPException):
        return 0, ""
    finally:
        connection.close()


def gauge(node: int, name: str) -> float | None:
    """The value of a metric without labels, if the node answers."""
    found = re.search(rf"(?m)^quorum_{name} (\S+)", get_page(node, "/metrics")[1])
    return float(found[1]) if found else None


@dataclasses.dataclass(frozen=True)
class Programs:
    """quorumd and quorumctl of one build. Commands run in `folder`, which has the data."""

    quorumd: pathlib.Path
    quorumctl: pathlib.Path
    folder: pathlib.Path
    # Further variables of each command.
    variables: dict[str, str] = dataclasses.field(default_factory=dict)
    # Further flags of each node that runs this quorumd.
    serve_flags: tuple[str, ...] = ()

    def _call(self, command: str) -> dict[str, Any]:
        name, *words = shlex.split(command)
        program = {"quorumd": self.quorumd, "quorumctl": self.quorumctl}[name]
        own = {"QUORUM_BOOTSTRAP": BOOTSTRAP, "XDG_CONFIG_HOME": str(self.folder / "config")}
        return {"args": [program, *words], "cwd": self.folder,
                "env": os.environ | own | self.variables}

    def _run(self, command: str, given: str | bytes) -> subprocess.CompletedProcess[Any]:
        return subprocess.run(**self._call(command), input=given, text=isinstance(given, str),
                              capture_output=True, check=False, timeout=WAIT_SECONDS)

    def run_until(self, command: str, text: str) -> subprocess.CompletedProcess[str]:
        """Stops an endless command with SIGTERM. The output ends with the line that has `text`."""
        path = self.folder / "printed"
        with path.open("w") as out, subprocess.Popen(**self._call(command), stdout=out) as process:
            try:
                printed = wait_until(f"{command} prints {text}", lambda: re.match(
                    rf"(?s).*?{re.escape(text)}.*?\n", path.read_text()))
            finally:
                process.terminate()
        return subprocess.CompletedProcess(command, process.returncode, printed[0], "")

    def run(self, command: str, lines: str = "") -> subprocess.CompletedProcess[str]:
        """Runs a command that begins with the word quorumd or quorumctl."""
        return self._run(command, lines)

    def pipe(self, command: str, data: bytes = b"") -> bytes:
        """Runs a command that must succeed, and whose input or output is binary."""
        done = self._run(command, data)
        if done.returncode != 0:
            raise AssertionError(f"exit {done.returncode} of {command}: {done.stderr.decode()}")
        return bytes(done.stdout)

    def output(self, command: str, lines: str = "") -> str:
        """Runs a command that must succeed."""
        done = self.run(command, lines)
        if done.returncode != 0:
            raise AssertionError(f"exit {done.returncode} of {command}: {done.stderr}")
        return done.stdout

    def insist(self, command: str) -> str:
        """Repeats a command until it succeeds. A new topic, for example, refuses changes."""
        def succeeded() -> list[str]:
            done = self.run(command)
            return [done.stdout] if done.returncode == 0 else []

        try:
            return str(wait_until(command, succeeded, pause=0.1)[0])
        except AssertionError:
            return self.output(command)

    def verbs(self, parent: str = "quorumctl") -> list[str]:
        listed = self.output(f"{parent} --help").partition("\nSubcommands:\n")[2]
        return re.findall(r"^  ([a-z-]+) ", listed.split("\n\n")[0], re.MULTILINE)

    def take_grant(self, topic: str) -> dict[str, int]:
        """Becomes the owner of a topic with one partition for a moment, and returns the grant."""
        names = ["epoch", "token", "producer_id", "producer_epoch"]
        shown = " ".join(f"$QUORUM_LEAD_{name.upper()}" for name in names)
        line = self.insist(f"quorumctl lead {topic} -- sh -c 'echo {shown}'").splitlines()[-1]
        return dict(zip(names, map(int, line.split()), strict=True))


def _initial_voters(address_of: Callable[[int], str]) -> str:
    voters = (f"{node}@{address_of(node)}:{directory_id(node)}" for node in NODES)
    return "--initial-voters=" + ",".join(voters)


class MixedCluster:
    """Node N has its data in the folder nodeN, and its log in nodeN.log."""

    def __init__(self, folder: pathlib.Path, environment: dict[str, str] | None = None) -> None:
        self._folder = folder
        self._environment = {**os.environ, **(environment or {})}
        self._processes: dict[int, subprocess.Popen[bytes]] = {}
        self._delayed = False
        # Those with which each node has started last.
        self.programs: dict[int, Programs] = {}

    def __enter__(self) -> MixedCluster:
        return self

    def __exit__(self, failure: object, *unused: object) -> None:
        self.kill(list(self._processes))
        if failure is not None:
            for log in sorted(self._folder.glob("node*.log")):
                lines = log.read_text(errors="replace").splitlines()
                print(f"--- {log.name}:", *lines[-15:], sep="\n")

    @staticmethod
    def identity(node: int) -> str:
        """A node beyond the founders gets its id from the cluster."""
        node_id = f" --node-id={node}" if node in NODES else ""
        return f"--data-dir=node{node} --cluster-id={CLUSTER_ID}{node_id}"

    @contextlib.contextmanager
    def delayed_links(self, round_trip_ms: int) -> Iterator[None]:
        """Nodes that start from now on are this far from each other and from clients. Needs Go."""
        source = pathlib.Path(__file__).resolve().parents[1] / "integration/harness/slow_link.go"
        program = self._folder / "slow_link"
        subprocess.run(["go", "build", "-o", program, source], check=True)
        routes = [f"{public}={_behind_link(public)}"
                  for node in NODES for public in (address(node), peer_address(node))]
        words = [str(program), str(round_trip_ms), *routes]
        with subprocess.Popen(words, stdout=subprocess.PIPE) as links:
            try:
                if links.stdout is None or links.stdout.readline() != b"ready\n":
                    raise AssertionError("slow_link has not started")
                self._delayed = True
                yield
            finally:
                links.kill()

    def address_flags(self, prefix: str, public: str) -> list[str]:
        if not self._delayed:
            return [f"--{prefix}listen-address={public}"]
        return [f"--{prefix}listen-address={_behind_link(public)}",
                f"--{prefix}advertised-address={public}"]

    def format_flags(self) -> str:
        return _initial_voters(address)

    def found(self, programs: Programs) -> None:
        for node in NODES:
            programs.output(f"quorumd format {self.identity(node)} "
                            f"--directory-id={directory_id(node)} {self.format_flags()}")
        self.start(programs)

    def replace_disk(self, programs: Programs, node: int) -> None:
        """Returns when the empty disk has replaced the old one as a voter."""
        self.kill([node])
        shutil.rmtree(self._folder / f"node{node}")
        self.join(programs, node)

    def join(self, programs: Programs, node: int) -> None:
        programs.output(f"quorumd format {self.identity(node)} --join")
        self.start(programs, [node])

    def serve_words(self, node: int) -> list[str]:
        return ["serve", *self.identity(node).split(), *QUICK, f"--bootstrap={BOOTSTRAP}",
                *self.address_flags("", address(node)), f"--http-address=127.0.0.1:720{node}"]

    def spawn(self, programs: Programs, node: int) -> None:
        self.programs[node] = programs
        # The catalog is folded early, so that its images are tested too.
        words = [*self.serve_words(node), "--metadata-segment-bytes=1024",
                 "--replace-after-ms=3000"]
        with (self._folder / f"node{node}.log").open("ab") as log:
            self._processes[node] = subprocess.Popen(
                [programs.quorumd, *words, *programs.serve_flags], cwd=self._folder,
                env=self._environment, stdout=log, stderr=log,
            )

    def start(self, programs: Programs, nodes: Iterable[int] = NODES) -> None:
        """Starts the nodes, and waits until all that run are ready."""
        for node in nodes:
            self.spawn(programs, node)
        for node in self._processes:
            self.await_page(node, "/readyz")

    def ended(self) -> dict[int, int]:
        """The exit codes of the nodes that have ended by themselves."""
        return {node: process.returncode for node, process in self._processes.items()
                if process.poll() is not None}

    def await_page(self, node: int, path: str) -> None:
        def says_yes() -> bool:
            if codes := self.ended():
                raise AssertionError(f"nodes have ended with the exit codes {codes}")
            return get_page(node, path)[0] == 200

        wait_until(f"{path} of node {node} says yes", says_yes, pause=0.05)

    def stop(self, nodes: Iterable[int] = NODES) -> None:
        codes = self._end(nodes, signal.SIGTERM)
        if any(codes.values()):
            raise AssertionError(f"the exit codes of the stopped nodes are {codes}")

    def kill(self, nodes: Iterable[int] = NODES) -> None:
        self._end(nodes, signal.SIGKILL)

    def _end(self, nodes: Iterable[int], how: signal.Signals) -> dict[int, int]:
        ending = {node: self._processes.pop(node) for node in nodes}
        for process in ending.values():
            process.send_signal(how)
        return {node: process.wait(WAIT_SECONDS) for node, process in ending.items()}


class SecuredCluster(MixedCluster):
    """A cluster with mTLS and grants. The certificates are in the folder pki, and cn:admin is the
    administrator."""

    @staticmethod
    def issue_certificates(programs: Programs, *clients: str) -> None:
        nodes = " ".join(f"--node={node}=127.0.0.1" for node in NODES)
        for words in (f"init --cluster-id={CLUSTER_ID} {nodes}", *map("client {}".format, clients)):
            programs.output(f"quorumctl certs {words} --dir=pki --days=3650")

    @staticmethod
    def as_admin(programs: Programs) -> Programs:
        return dataclasses.replace(programs, variables={"QUORUM_TLS_DIR": "pki/admin"})

    def format_flags(self) -> str:
        return f"{_initial_voters(peer_address)} --admin=cn:admin"

    def serve_words(self, node: int) -> list[str]:
        return [*super().serve_words(node), f"--tls-dir=pki/node-{node}",
                *self.address_flags("peer-", peer_address(node)),
                "--bootstrap=" + ",".join(map(peer_address, NODES))]
