#!/usr/bin/env -S python3 -B
"""Makes all files of a release from programs that are built already, with the libraries of the
toolchain that they load."""

import argparse
import hashlib
import re
import sys
import tempfile
from pathlib import Path

from archive import Entry, Tree, ar, below, compress, copy, link, tar, text
from image import image
from programs import PLATFORM, ROOT, SUMMARY, Programs, Refusal, inspect, notices, output, toolchain


def runtime(programs: Programs, scratch: Path) -> Tree:
    """A folder that runs on any Linux, at any path. launcher.c explains it."""
    launcher = scratch / "launcher"
    output(toolchain() / "bin/clang", "-static", "-s", "-Os", "-Wall", "-Wextra", "-Werror",
           "-o", launcher, ROOT / "tools/release/launcher.c")
    tree = {f"lib/{name}": Entry(data) for name, data in programs.libraries.items()}
    for name, data in programs.files.items():
        tree[f"bin/{name}"] = copy(launcher, 0o755)
        tree[f"libexec/{name}"] = Entry(programs.loader, 0o755)
        tree[f"libexec/{name}.bin"] = Entry(data)
    return tree


def debian_package(programs: Programs, files: Tree, documents: Tree) -> bytes:
    source = ROOT / "deploy/debian"
    tree = below("usr/lib/quorum", files) | below("usr/share/doc/quorum", documents) | {
        "usr/share/doc/quorum/copyright": documents["LICENSE"],
        "usr/lib/systemd/system/quorumd.service": copy(source / "quorumd.service"),
        "etc/quorum/quorumd.flags": copy(source / "quorumd.flags"),
    }
    sums = "".join(f"{hashlib.md5(entry.data, usedforsecurity=False).hexdigest()}  {path}\n"
                   for path, entry in sorted(tree.items()) if not path.startswith("etc/"))
    tree |= {f"usr/bin/{name}": link(f"../lib/quorum/bin/{name}") for name in programs.files}
    control = f"""\
Package: quorum
Version: {programs.version}
Architecture: {PLATFORM["architecture"]}
Maintainer: The Quorum authors
Installed-Size: {sum(len(entry.data) for entry in tree.values()) // 1024}
Depends: passwd
Section: database
Priority: optional
Description: {SUMMARY}
 The node quorumd, its systemd unit, and the client quorumctl. They come with
 their own libraries, so the package fits any release of Debian or Ubuntu.
"""
    scripts = {name: copy(source / f"{name}.sh", 0o755) for name in ("postinst", "prerm", "postrm")}
    metadata = {"control": text(control), "md5sums": text(sums),
                "conffiles": text("/etc/quorum/quorumd.flags\n")} | scripts
    # The format is that of deb(5). Only Debian has dpkg-deb.
    return ar({"debian-binary": b"2.0\n", "control.tar.gz": compress(tar(metadata)),
               "data.tar.gz": compress(tar(tree))})


def chart(programs: Programs) -> bytes:
    """What `helm package` makes, without the time of the day."""
    source = ROOT / "deploy/chart"
    description = (source / "Chart.yaml").read_text()
    for key in ("version", "appVersion"):
        if not re.search(rf'^{key}: "?{re.escape(programs.version)}"?$', description, re.MULTILINE):
            raise Refusal(f"the {key} in deploy/chart/Chart.yaml must be {programs.version}, "
                          "the version of the programs")
    files = {str(path.relative_to(source)): copy(path)
             for path in source.rglob("*") if path.is_file()}
    return compress(tar(below("quorum", files), folders=False))


def artefacts(programs: Programs, scratch: Path) -> dict[str, bytes]:
    name = f"quorum-{programs.version}"
    packed_chart = chart(programs)
    files, documents = runtime(programs, scratch), notices(programs)
    made = {
        f"{name}-linux-{PLATFORM['machine']}.tar.gz": compress(tar(below(name, files | documents))),
        f"{name}-image.tar": image(programs),
        f"{name}-{PLATFORM['architecture']}.deb": debian_package(programs, files, documents),
        f"{name}.tgz": packed_chart,
        f"{name}-licenses.tar.gz": compress(tar(below(name, documents))),
        "LIBRARIES.txt": documents["LIBRARIES.txt"].data,
    }
    sums = "".join(f"{hashlib.sha256(made[file]).hexdigest()}  {file}\n" for file in sorted(made))
    return made | {"SHA256SUMS": sums.encode()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--from", dest="source", type=Path, required=True, metavar="DIR")
    parser.add_argument("--out", type=Path, required=True, metavar="DIR")
    flags = parser.parse_args()
    try:
        programs = inspect(flags.source / "quorumd", flags.source / "quorumctl")
        with tempfile.TemporaryDirectory() as scratch:
            made = artefacts(programs, Path(scratch))
        flags.out.mkdir(parents=True, exist_ok=True)
        for name, data in made.items():
            (flags.out / name).write_bytes(data)
    except (Refusal, OSError) as error:
        sys.exit(f"pack.py: {error}")


if __name__ == "__main__":
    main()
