#!/usr/bin/env -S python3 -B
"""Installs programs that are built already, with their libraries, for ./dev install."""

import argparse
import os
import sys
import tempfile
from pathlib import Path

from pack import runtime
from programs import Refusal, inspect, notices


def install(quorumd: Path, quorumctl: Path, prefix: Path) -> None:
    programs = inspect(quorumd, quorumctl)
    home = prefix / "lib/quorum"
    home.parent.mkdir(exist_ok=True)
    # Renames leave the old programs whole if the disk is full, and let running ones go on.
    with tempfile.TemporaryDirectory(dir=home.parent, prefix=".quorum-") as name:
        scratch = Path(name)
        for relative, entry in (runtime(programs, scratch) | notices(programs)).items():
            path = scratch / "new" / relative
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(entry.data)
            path.chmod(entry.mode)
        if home.exists():
            home.rename(scratch / "old")
        (scratch / "new").rename(home)
        for program in programs.files:
            link = prefix / "bin" / f".{program}.new"
            link.unlink(missing_ok=True)
            # Relative, so that the prefix can be moved.
            target = home.resolve() / "bin" / program
            link.symlink_to(os.path.relpath(target, link.parent.resolve()))
            link.rename(prefix / "bin" / program)
            print(f"installed {prefix / 'bin' / program}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name in ("quorumd", "quorumctl", "prefix"):
        parser.add_argument(name, type=Path)
    flags = parser.parse_args()
    try:
        install(flags.quorumd, flags.quorumctl, flags.prefix)
    except (Refusal, OSError) as error:
        sys.exit(f"dev: {error}")


if __name__ == "__main__":
    main()
