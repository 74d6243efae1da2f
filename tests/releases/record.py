"""Records a release in a new folder of tests/releases. `./dev record-release COMMIT` runs it.

usage: record.py COMMIT QUORUMD QUORUMCTL
"""

import gzip
import pathlib
import shutil
import subprocess
import sys
import tempfile

import generated_stubs
import interface
import machine_data
import operations_document
from mixed_cluster import Programs
from release import FOLDER, JAVA_PACKAGE, PACKAGES, SOURCES, Release
from secured_data import record_secured
from stored_data import Recorder

BUILD_FILE = """\
# Made by ./dev record-release; see ../README.md.
load("//tests/releases:defs.bzl", "release_tests")

release_tests(cpp_examples = [{}])
"""


def keep_sources(release: Release, paths_kept: list[str]) -> None:
    command = ["git", "-c", "safe.directory=*", "archive", release.name, *paths_kept]
    tar = subprocess.run(command, cwd=FOLDER.parents[1], check=True, stdout=subprocess.PIPE).stdout
    (release.folder / "source.tar.gz").write_bytes(gzip.compress(tar, mtime=0))


def write_build_file(release: Release) -> None:
    """A C++ example that an earlier release has unchanged is compiled and run there."""
    lines = "".join(f'    "{path.removeprefix("client/examples/")}",\n'
                    for path in sorted(release.sources("client/examples"))
                    if path.endswith(".cc") and release.introduces(path))
    (release.folder / "BUILD.bazel").write_text(BUILD_FILE.format(lines and f"\n{lines}"))


def record(release: Release, quorumd: pathlib.Path, quorumctl: pathlib.Path) -> None:
    with tempfile.TemporaryDirectory() as name:
        scratch = pathlib.Path(name)
        for part in ("data", "secured", "machine", "interface"):
            (scratch / part).mkdir()
        generated_stubs.make(str(scratch / "stubs"))
        programs = Programs(quorumd, quorumctl, scratch / "data")
        keep_sources(release, SOURCES + (PACKAGES if programs.has_lead else [])
                     + (JAVA_PACKAGE if programs.has_keys else []))
        write_build_file(release)
        Recorder(release, programs).record()
        if programs.has_lead:
            record_secured(release, Programs(quorumd, quorumctl, scratch / "secured"))
        if release.sources(machine_data.EXAMPLE):
            machine_data.record_machine(release, Programs(quorumd, quorumctl, scratch / "machine"))
        facts = interface.describe(Programs(quorumd, quorumctl, scratch / "interface"))
        release.write("interface", facts)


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
    print(f"recorded {release.folder}; set NEWEST in tests/releases/defs.bzl, and commit both")


if __name__ == "__main__":
    operations_document.enter_namespaces()
    main()
