"""Helpers for all tests of the package."""

import os
import pathlib
import time
from collections.abc import Callable
from typing import Any

PACKAGE = pathlib.Path(__file__).resolve().parents[1]
ROOT = PACKAGE.parents[1]
# The limit of a wait that only ends a hang.
WAIT = 300


def quorumd() -> str:
    return os.environ["QUORUMD"]


def quorumctl() -> str:
    """It lies beside quorumd, or else in the same tree of Bazel's outputs."""
    daemon = pathlib.Path(quorumd()).absolute()
    beside = daemon.with_name("quorumctl")
    return str(beside if beside.exists() else daemon.parents[2] / "client/quorumctl/quorumctl")


def vectors(name: str) -> list[list[str]]:
    """The rows of a file that the tests of all libraries share."""
    lines = (ROOT / "tests/vectors" / name).read_text().splitlines()
    rows = [line.split() for line in lines if line and not line.startswith("#")]
    assert rows, f"{name} has no rows"
    return rows


def until(what: str, condition: Callable[[], Any]) -> None:
    deadline = time.monotonic() + WAIT
    while not condition():
        assert time.monotonic() < deadline, f"not within {WAIT} s: {what}"
        time.sleep(0.01)
