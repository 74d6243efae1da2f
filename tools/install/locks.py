"""The lock files in third_party/toolchain, and the folder that each one is installed into."""

from __future__ import annotations

import configparser
import dataclasses
import hashlib
import os
import pathlib

FOLDER = pathlib.Path(__file__).resolve().parents[2] / "third_party" / "toolchain"
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
TOOLS = CACHE / "quorum-tools"

# The names and paths of the packages that do not come from conda-forge begin with these.
PYPI, GO = "pypi/", "golang.org/toolchain/"

_HEADER = "# Written by ./dev toolchain --update. Each line: {}package, bytes, SHA-256.\n"


class ToolchainError(Exception):
    """A failure whose message tells the user what to do."""


@dataclasses.dataclass(frozen=True)
class Package:
    # Relative to the channel, such as PLATFORM/zlib-1.3.2-h25fd6f3_3.conda.
    path: str
    size: int
    sha256: str

    @property
    def file_name(self) -> str:
        return self.path.rpartition("/")[2]

    @property
    def name(self) -> str:
        """As in environments.ini."""
        if self.path.startswith(GO):
            return GO + "go"
        if self.path.startswith(PYPI):
            return PYPI + self.file_name.split("-")[0]
        return self.file_name.rsplit("-", 2)[0]

    @property
    def version(self) -> str:
        if self.path.startswith(GO):
            return self.file_name.partition("-go")[2].partition(".linux")[0]
        if self.path.startswith(PYPI):
            return self.file_name.split("-")[1]
        return self.file_name.rsplit("-", 2)[1]


def is_conda(name: str) -> bool:
    return not name.startswith((PYPI, GO))


def platform_name(kind: str) -> str:
    """Returns one of the names in platform.ini."""
    parser = configparser.ConfigParser()
    parser.read(FOLDER / "platform.ini", encoding="utf-8")
    return parser["platform"][kind]


def wanted() -> dict[str, dict[str, str]]:
    """Returns the version constraint of each package of each environment."""
    parser = configparser.ConfigParser()
    parser.read(FOLDER / "environments.ini", encoding="utf-8")
    return {name: dict(parser[name]) for name in parser.sections()}


def _lock_file(environment: str) -> pathlib.Path:
    return FOLDER / f"{environment}.lock"


def read(environment: str) -> list[Package]:
    packages = []
    lines = _lock_file(environment).read_text(encoding="utf-8").splitlines()
    for number, line in enumerate(lines, start=1):
        if not line or line.startswith("#"):
            continue
        words = line.split()
        if len(words) != 3 or not words[1].isdigit():
            raise ToolchainError(f"line {number} of {_lock_file(environment)} is corrupt; restore "
                                 f"it with git, or run ./dev toolchain --update {environment}")
        packages.append(Package(words[0], int(words[1]), words[2]))
    return packages


def write(environment: str, packages: list[Package]) -> None:
    lines = [f"{package.path} {package.size} {package.sha256}\n"
             for package in sorted(packages, key=lambda package: package.file_name)]
    header = _HEADER.format("conda-forge " if all(is_conda(one.name) for one in packages) else "")
    _lock_file(environment).write_text(header + "".join(lines), encoding="utf-8")


def prefix(environment: str) -> pathlib.Path:
    """Each lock has its own folder. So a new lock changes every compile command, and Bazel, which
    does not watch system headers, reuses no stale object. common.bash computes the same name."""
    digest = hashlib.sha256(_lock_file(environment).read_bytes()).hexdigest()
    return TOOLS / f"{environment}-{digest[:12]}"
