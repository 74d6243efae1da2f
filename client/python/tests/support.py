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


def until(what: str, condition: Callable[[], Any]) -> None:
    deadline = time.monotonic() + WAIT
    while not condition():
        assert time.monotonic() < deadline, f"not within {WAIT} s: {what}"
        time.sleep(0.01)
