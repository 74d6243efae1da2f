"""The files that record.py keeps of one release. README.md describes them."""

import dataclasses
import functools
import json
import pathlib
import shutil
import subprocess
import tarfile
from typing import Any

FOLDER = pathlib.Path(__file__).resolve().parent
# The parts of a release's tree that users copy, import, deploy or generate code from. The manual
# has the examples of the packages for Java and Python.
SOURCES = ["buf.yaml", "proto", "client/examples", "client/service_config.json", "client/go",
           "client/java", "client/python/quorum_client", "deploy", "docs/clients/java.md",
           "docs/clients/python.md"]


@dataclasses.dataclass(frozen=True)
class Release:
    name: str

    @property
    def folder(self) -> pathlib.Path:
        return FOLDER / self.name

    def has(self, part: str) -> bool:
        return (self.folder / f"{part}.json").exists()

    def make_stubs(self, folder: pathlib.Path) -> pathlib.Path:
        """Generates Python stubs of the release's own schemas in a new folder."""
        schemas, stubs = self.unpack("source", folder) / "proto", folder / "stubs"
        stubs.mkdir()
        protos = [*schemas.glob("quorum/v1/*.proto"), *schemas.glob("google/rpc/*.proto")]
        subprocess.run(["protoc", f"-I{schemas}", f"--python_out={stubs}",
                        f"--plugin=protoc-gen-grpc_python={shutil.which('grpc_python_plugin')}",
                        f"--grpc_python_out={stubs}", *protos], check=True)
        return stubs

    def read(self, part: str) -> Any:
        return json.loads((self.folder / f"{part}.json").read_text(encoding="utf-8"))

    def write(self, part: str, value: Any) -> None:
        text = json.dumps(value, indent=1, sort_keys=True)
        (self.folder / f"{part}.json").write_text(text + "\n", encoding="utf-8")

    def pack(self, part: str, parent: pathlib.Path, names: list[str]) -> None:
        with tarfile.open(self.folder / f"{part}.tar.xz", "w:xz") as archive:
            for name in names:
                archive.add(parent / name, name, filter=_without_owner)

    def unpack(self, part: str, parent: pathlib.Path) -> pathlib.Path:
        (path,) = self.folder.glob(f"{part}.tar.*")
        with tarfile.open(path) as archive:
            archive.extractall(parent)
        return parent


# The only release of format level 0, and the last ones of the levels 6 and 7.
LEVEL_ZERO, LEVEL_SIX, LEVEL_SEVEN = Release("063c612"), Release("5f5cf77"), Release("eef48af")


def part_of(found: Any, recorded: Any) -> Any:
    """Returns `found` without the JSON members that the release did not know."""
    if isinstance(found, dict) and isinstance(recorded, dict):
        # Before 0.3.0, replicaCount did not follow reassignments.
        if found.get("configuredReplicaCount") and "configuredReplicaCount" not in recorded:
            found = found | {"replicaCount": found["configuredReplicaCount"]}
        return {name: part_of(found[name], recorded[name]) for name in found if name in recorded}
    if isinstance(found, list) and isinstance(recorded, list):
        return [part_of(*pair) for pair in zip(found, recorded, strict=False)] + (
            found[len(recorded):]
        )
    return found


def _without_owner(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    entry.uid = entry.gid = 0
    entry.uname = entry.gname = ""
    return entry


@functools.cache
def all_releases() -> list[Release]:
    """The complete records, in the order in which they were made."""
    releases = [Release(path.parent.name) for path in FOLDER.glob("*/stopped.json")]
    return sorted(releases, key=lambda release: (release.read("stopped")["time"], release.name))


def newest_release() -> Release:
    """The only release whose programs must keep working, and which has its sources."""
    return all_releases()[-1]
