#!/usr/bin/env -S python3 -B
"""Prints the files of the present clone that git does not trace to a file of an old commit.

usage: new_files.py COMMIT

A file stays old through each rename that git finds, in one commit or against COMMIT itself. So a
file that was moved and later rewritten is still old. Exits with 3 if the clone lacks COMMIT.
"""

import os
import subprocess
import sys

_GIT = ["git", "-c", "safe.directory=*"]
_RENAMES = ["--find-renames", "-l0", "--diff-filter=R", "--name-status"]


def _words(command: str, *arguments: str) -> list[str]:
    output = subprocess.check_output([*_GIT, command, "-z", *arguments], text=True)
    return [word for word in output.split("\0") if word]


def new_files(commit: str) -> list[str]:
    old = set(_words("ls-tree", "-r", "--name-only", commit))
    # Each rename is three words: its similarity, the old path, and the new path.
    renames = _words("log", *_RENAMES, "--format=", "--reverse", "--topo-order", f"{commit}..HEAD")
    renames += _words("diff", *_RENAMES, "HEAD") + _words("diff", *_RENAMES, commit)
    for before, after in zip(renames[1::3], renames[2::3], strict=True):
        if before in old:
            old.add(after)
    present = _words("ls-files", "--cached", "--others", "--exclude-standard")
    return sorted(path for path in set(present) - old if os.path.isfile(path))


def main() -> None:
    (commit,) = sys.argv[1:]
    exists = [*_GIT, "cat-file", "-e", f"{commit}^{{commit}}"]
    if subprocess.run(exists, stderr=subprocess.DEVNULL, check=False).returncode != 0:
        sys.exit(3)
    for path in new_files(commit):
        print(path)


if __name__ == "__main__":
    main()
