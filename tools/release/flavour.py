#!/usr/bin/env -S python3 -B
"""Refuses programs of a development build: flavour.py PROGRAM...

Whatever is released, installed or benchmarked must be fully optimised, and have no planted bug.
Each object that is not leaves a text in its program, which survives stripping
(base/plant.h, tools/bazel/precompiled/libraries.h).
"""

import re
import sys
from pathlib import Path

_MARK = re.compile(rb"quorum development build: ([a-z ]+)\0")


def development_marks(program: Path) -> list[str]:
    """Returns the reasons why the program is not fit for a release."""
    return sorted({mark.decode() for mark in _MARK.findall(program.read_bytes())})


def main() -> None:
    for program in map(Path, sys.argv[1:]):
        try:
            marks = development_marks(program)
        except OSError as error:
            sys.exit(f"dev: cannot run {program}: {error.strerror}")
        if marks:
            sys.exit(f"dev: {program} has {' and '.join(marks)}; build it with "
                     "./dev build --config=release")


if __name__ == "__main__":
    main()
