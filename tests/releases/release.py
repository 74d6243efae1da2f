"""The files that record.py keeps of one release. README.md describes them."""

import dataclasses
import functools
import itertools
import json
import pathlib
import tarfile
from typing import Any

FOLDER = pathlib.Path(__file__).resolve().parent
# The parts of a release's tree that users copy or generate code from.
SOURCES = ["buf.yaml", "proto", "client/examples", "client/service_config.json"]
# The same for a release with client packages. The manual has the examples of the Python package.
PACKAGES = ["client/go", "client/python/quorum_client", "docs/clients/python.md"]
JAVA_PACKAGE = ["client/java", "docs/clients/java.md"]


@dataclasses.dataclass(frozen=True)
class Release:
    name: str

    @property
    def folder(self) -> pathlib.Path:
        return FOLDER / self.name

    def has(self, part: str) -> bool:
        return (self.folder / f"{part}.json").exists()

    @functools.cached_property
    def _all_sources(self) -> dict[str, bytes]:
        with tarfile.open(self.folder / "source.tar.gz") as archive:
            files = ((entry.name, archive.extractfile(entry)) for entry in archive)
            return {name: file.read() for name, file in files if file}

    def sources(self, path: str) -> dict[str, bytes]:
        """The contents of a file of source.tar.gz, or of all files of a folder, by their paths."""
        return {name: data for name, data in self._all_sources.items()
                if f"{name}/".startswith(f"{path}/")}

    def introduces(self, path: str) -> bool:
        """Whether the release has a file or folder that no earlier one has in this form."""
        earlier = itertools.takewhile(lambda other: other != self, all_releases())
        sources = self.sources(path)
        return bool(sources) and all(other.sources(path) != sources for other in earlier)

    @property
    def has_packages(self) -> bool:
        return bool(self.sources("client/python/quorum_client"))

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


def _without_owner(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    entry.uid = entry.gid = 0
    entry.uname = entry.gname = ""
    return entry


@functools.cache
def all_releases() -> list[Release]:
    """The complete records, in the order in which they were made."""
    releases = [Release(path.parent.name) for path in FOLDER.glob("*/stopped.json")]
    return sorted(releases, key=lambda release: (release.read("stopped")["time"], release.name))
