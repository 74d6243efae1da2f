"""Builds the clients of the benchmark, with the libraries of this tree or of a commit."""

import re
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from clusters import Programs
from processes import Failure
from session import Session

# What the libraries need to be built.
SOURCES = ("client", "proto", "third_party/toolchain", "tools", "LICENSE")
JAVA_SOURCES = ("ClientLoad", "ClientJobs", "peers/kafka/Job", "peers/kafka/Loop")


def _output(what: str, *words: object) -> bytes:
    done = subprocess.run([str(word) for word in words], stdout=subprocess.PIPE, check=False)
    if done.returncode:
        raise Failure(f"{what} has failed (above)")
    return done.stdout


def _tree_of_commit(session: Session, commit: str) -> Path:
    """The libraries of a commit, with today's benchmark. The path stays, so Go's cache serves."""
    tree = session.place.folder / f"sources-{commit}"
    archive = _output(f"reading commit {commit} from git", "git", "-c", "safe.directory=*",
                      "archive", commit, *SOURCES)
    shutil.rmtree(tree, ignore_errors=True)
    shutil.copytree("tests/bench", tree / "tests/bench")
    if subprocess.run(["tar", "-x", "-C", tree], input=archive, check=False).returncode:
        raise Failure(f"unpacking commit {commit} has failed (above)")
    return tree


def tree_of(session: Session, side: Programs) -> Path:
    """The nodes of --against get the libraries of their own commit."""
    if side.name == "quorum":
        return Path.cwd()
    version = _output("quorumd --version", side.quorumd, "--version").decode()
    if not (found := re.search(r"\(commit ([0-9a-f]{7,})\b", version)):
        raise Failure(f"{side.quorumd} names no commit, so its libraries are unknown; build it in "
                      "a clone, or with QUORUM_COMMIT")
    return _tree_of_commit(session, found[1])


def build_module(name: str, program: Path, tree: Path = Path(), tags: str = "") -> Path:
    """Builds a Go module of tests/bench."""
    # etcd was built without cgo, so its packages are in Go's cache that way.
    _output(f"building {program.name}", "env", "CGO_ENABLED=0", "go", "build", "-C",
            tree / "tests/bench" / name, "-buildvcs=false", f"-tags={tags}", "-o", program)
    return program


def build_for_sides(session: Session, name: str) -> None:
    """Builds a Go module once for each side, as the program NAME-SIDE. The side's name is a build
    tag."""
    for side in session.sides:
        build_module(name, session.place.folder / f"{name}-{side.name}", tree_of(session, side),
                     side.name)


def build_file(source: str, program: Path, tree: Path = Path()) -> None:
    """Builds a Go program of one file, with the library of the tree."""
    _output(f"building {source}", "go", "build", "-C", tree / "client/go", "-o", program,
            Path.cwd() / source)


def build_slow_link(session: Session) -> None:
    build_file("tests/integration/harness/slow_link.go", session.place.folder / "slow_link")


def command(session: Session, library: str, tree: Path, name: str) -> list[object]:
    """A program that serves jobs, and except for Python's blocking classes also loads
    (tests/bench/peers/go/loop/serve.go). Its further arguments are the nodes, and perhaps the size
    of a load's values."""
    built = session.place.folder / f"{name}-{library}"
    if library == "go":
        return [build_module("client_load", built, tree)]
    if library == "java":
        jars = _output("building the Java library",
                       tree / "tools/install/java_client.sh").decode().strip()
        _output("building ClientLoad", "javac", "-proc:none", "-cp", jars, "-d", built,
                *(f"tests/bench/{source}.java" for source in JAVA_SOURCES))
        return ["java", "-cp", f"{built}:{jars}", "ClientLoad"]
    python = _output("installing Python's packages", "tools/install/python_client_tools.sh")
    return ["env", f"PYTHONPATH={tree}/client/python", python.decode().strip(), "-B",
            f"tests/bench/{'client' if library == 'asyncio' else 'blocking'}_load.py"]


def peer_commands(session: Session, system: str, chosen: Sequence[str]) -> dict[str, list[object]]:
    """The clients of Kafka or etcd that serve jobs, by their language. Go's is always there."""
    commands: dict[str, list[object]] = {
        "go": [build_module("peers/go", session.place.folder / "peers-go"), "jobs", system]}
    if system == "kafka" and "java" in chosen:
        commands["java"] = [*session.peer(system).client_command()]
    if system == "kafka" and "python" in chosen:
        packages = _output("installing confluent-kafka", "tools/install/peer.sh", "confluent")
        commands["python"] = ["env", f"PYTHONPATH=tests/bench:{packages.decode().strip()}",
                              sys.executable, "-B", "tests/bench/peers/confluent/client.py"]
    return commands
