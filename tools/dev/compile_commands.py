#!/usr/bin/env -S python3 -B
"""Turns the JSON of `bazel aquery` on standard input into a compilation database.

usage: compile_commands.py EXECUTION_ROOT OUTPUT_BASE FILE

The commands run in the present folder, the root of the clone, so that an editor opens the sources
there and not through Bazel's links.
"""

import json
import os
import pathlib
import re
import sys

# Flags about outputs, and about the module maps of the layering check, which only a build makes.
_DROPPED = re.compile(r"-MD|-frandom-seed=.*|-fmodule.*|-Wprivate-header")
_DROPPED_WITH_VALUE = ("-o", "-MF")


def portable(arguments: list[str], execution_root: str, output_base: str) -> list[str]:
    """Returns arguments that work outside of Bazel's execution root."""
    kept = []
    words = iter(arguments)
    for word in words:
        if word in _DROPPED_WITH_VALUE:
            next(words)
        elif word == "-Xclang":
            inner = next(words)
            if not _DROPPED.fullmatch(inner):
                kept += [word, inner]
        elif not _DROPPED.fullmatch(word):
            place = re.fullmatch(r"(-I|-isystem|-iquote|)((bazel-out|external)/.*)", word)
            if place:
                parent = execution_root if place[3] == "bazel-out" else output_base
                kept.append(f"{place[1]}{parent}/{place[2]}")
            else:
                kept.append(word)
    return kept


def main() -> None:
    execution_root, output_base, path = sys.argv[1:]
    try:
        actions = json.load(sys.stdin)["actions"]
    except (json.JSONDecodeError, KeyError):
        sys.exit(f"dev: Bazel has named no compile step, so {path} is unchanged")
    commands: dict[str, list[str]] = {}
    for action in actions:
        arguments = action["arguments"]
        source = arguments[arguments.index("-c") + 1]
        if not source.startswith("bazel-out/"):
            commands[source] = portable(arguments, execution_root, output_base)
    entries = [
        {"directory": os.getcwd(), "file": source, "arguments": arguments}
        for source, arguments in sorted(commands.items())
    ]
    pathlib.Path(path).write_text(json.dumps(entries, indent=1) + "\n", encoding="utf-8")
    print(f"dev: {path} has the commands of {len(entries)} sources")


if __name__ == "__main__":
    main()
