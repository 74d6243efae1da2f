"""Records a release in a new folder of tests/releases. `./dev record-release COMMIT` runs it.

usage: record.py COMMIT QUORUMD QUORUMCTL
"""

import gzip
import pathlib
import shutil
import subprocess
import sys
import tempfile

import interface
import machine_data
import operations_document
from mixed_cluster import COMPRESSING, Programs
from release import FOLDER, SOURCES, Release
from secured_data import record_secured
from stored_data import Recorder

BUILD_FILE = """\
# Made by ./dev record-release; see ../README.md.
load("//tests/releases:defs.bzl", "release_tests")

release_tests()
"""


def keep_sources(release: Release) -> None:
    command = ["git", "-c", "safe.directory=*", "archive", release.name, *SOURCES]
    tar = subprocess.run(command, cwd=FOLDER.parents[1], check=True, stdout=subprocess.PIPE).stdout
    (release.folder / "source.tar.gz").write_bytes(gzip.compress(tar, mtime=0))


def record(release: Release, quorumd: pathlib.Path, quorumctl: pathlib.Path) -> None:
    """Takes all schemas, examples and libraries from the commit, because the tree may be newer."""
    with tempfile.TemporaryDirectory() as scratch:
        def programs(part: str, flags: tuple[str, ...] = ()) -> Programs:
            folder = pathlib.Path(scratch, part)
            folder.mkdir()
            return Programs(quorumd, quorumctl, folder, serve_flags=flags)

        keep_sources(release)
        (release.folder / "BUILD.bazel").write_text(BUILD_FILE)
        sys.path.insert(0, str(release.make_stubs(pathlib.Path(scratch, "source"))))
        Recorder(release, programs("data", COMPRESSING)).record()
        record_secured(release, programs("secured"))
        machine_data.record_machine(release, programs("machine"))
        release.write("interface", interface.describe(programs("interface")))


def main() -> None:
    release = Release(sys.argv[1])
    if release.folder.exists():
        sys.exit(f"{release.folder} exists, and the record of a release never changes")
    release.folder.mkdir()
    try:
        record(release, pathlib.Path(sys.argv[2]).resolve(), pathlib.Path(sys.argv[3]).resolve())
    except BaseException:
        shutil.rmtree(release.folder)
        raise
    print(f"recorded {release.folder}; go on with 'Add a release' in tests/releases/README.md")


if __name__ == "__main__":
    operations_document.enter_namespaces()
    main()
