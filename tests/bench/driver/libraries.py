"""Builds the clients of the benchmark, with the libraries of this tree or of a commit."""

import re
import shutil
import subprocess
from pathlib import Path

from clusters import Programs
from processes import Failure
from session import Session

# What the libraries need to be built.
SOURCES = ("client", "proto", "third_party/toolchain", "tools", "LICENSE")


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


def build_module(name: str, program: Path, tree: Path = Path()) -> Path:
    """Builds a Go module of tests/bench."""
    # etcd was built without cgo, so its packages are in Go's cache that way.
    _output(f"building {program.name}", "env", "CGO_ENABLED=0", "go", "build", "-C",
            tree / "tests/bench" / name, "-buildvcs=false", "-o", program)
    return program


def producer_command(session: Session, language: str, tree: Path, name: str) -> list[object]:
    """A program that serves loads (tests/bench/peers/go/loop/serve.go). It takes the nodes and the
    size of a value as further arguments."""
    built = session.place.folder / f"{name}-{language}"
    if language == "go":
        return [build_module("far_load", built, tree)]
    if language == "python":
        python = _output("installing Python's packages", "tools/install/python_client_tools.sh")
        return ["env", f"PYTHONPATH={tree}/client/python", python.decode().strip(), "-B",
                "tests/bench/client_load.py"]
    return java_command(tree, built, "ClientLoad")


def java_command(tree: Path, built: Path, name: str) -> list[object]:
    """Compiles a class of tests/bench into the folder `built`."""
    jars = _output("building the Java library",
                   tree / "tools/install/java_client.sh").decode().strip()
    _output(f"building {name}", "javac", "-proc:none", "-cp", jars, "-d", built,
            f"tests/bench/{name}.java", "tests/bench/peers/kafka/Loop.java")
    return ["java", "-cp", f"{built}:{jars}", name]
