#!/usr/bin/env python3
"""Packs the Go module as a module proxy serves it, and prints its version.

usage: ./dev pack-go DIR

A program then gets the module with GOPROXY=file://DIR,... (docs/clients/go.md, "Install").
"""

import json
import re
import sys
import zipfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
MODULE = "github.com/quorum-log/quorum/client/go"


def pack(proxy: Path) -> str:
    source = ROOT / "client" / "go"
    header = (ROOT / "client/version.h").read_text()
    version: str = "v" + re.findall(r'kVersion\[\] = "(.*)"', header)[0]
    folder = proxy / MODULE / "@v"
    folder.mkdir(parents=True, exist_ok=True)
    # Go adds the repository's licence to a module that it gets from git.
    files = {"LICENSE": ROOT / "LICENSE"}
    for pattern in ("**/*.go", "go.mod", "go.sum", "*.json"):
        files.update((str(path.relative_to(source)), path) for path in source.glob(pattern))
    with zipfile.ZipFile(folder / f"{version}.zip", "w") as archive:
        for name, path in sorted(files.items()):
            entry = zipfile.ZipInfo(f"{MODULE}@{version}/{name}")
            archive.writestr(entry, path.read_bytes(), zipfile.ZIP_DEFLATED)
    (folder / f"{version}.mod").write_bytes((source / "go.mod").read_bytes())
    (folder / f"{version}.info").write_text(json.dumps({"Version": version}))
    (folder / "list").write_text("".join(f"{path.stem}\n" for path in sorted(folder.glob("*.zip"))))
    return version


if __name__ == "__main__":
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        print(__doc__, file=sys.stderr)
        sys.exit(2)
    print(pack(Path(sys.argv[1])))
