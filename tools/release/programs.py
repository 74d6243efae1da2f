"""The two programs, the libraries of the toolchain that they load, and the packages of those."""

import configparser
import functools
import json
import os
import re
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path

from archive import Tree, copy, text

ROOT = Path(os.path.abspath(__file__)).parents[2]
_SETTINGS = configparser.ConfigParser()
_SETTINGS.read(ROOT / "third_party/toolchain/platform.ini", encoding="utf-8")
PLATFORM = _SETTINGS["platform"]
LOADER = os.path.basename(PLATFORM["loader"])
SUMMARY = "replicated logs over gRPC"
# glibc loads these by name when it resolves a host or a user, so no program lists them.
_NAME_SERVICES = ("libnss_dns.so.2", "libnss_files.so.2", "libresolv.so.2")
# Linked statically, or compiled in from their headers (third_party/system), so the loader does not
# list them.
_STATIC_PACKAGES = ("cli11", "cpp-httplib", "libarchive", "nlohmann_json")
# The packages of GCC's runtime have only its exception, and not the GPL that it extends.
_GCC_LICENCES = ("share/licenses/gcc-libs/RUNTIME.LIBRARY.EXCEPTION",
                 f"licenses/binutils_impl_{PLATFORM['conda']}/COPYING3")


class Refusal(Exception):
    """The input cannot be packed. The text is for the user."""


@dataclass(frozen=True)
class Package:
    name: str
    version: str
    build: str
    license: str
    libraries: list[str]


@dataclass(frozen=True)
class Programs:
    # The content of each file, by the name that it is called by.
    files: dict[str, bytes]
    libraries: dict[str, bytes]
    loader: bytes
    packages: list[Package]
    version: str
    commit: str


def output(*command: str | Path) -> str:
    try:
        result = subprocess.run(command, capture_output=True, text=True, check=False,
                                env=os.environ | {"LC_ALL": "C"})
    except OSError as error:
        raise Refusal(f"cannot run {command[0]}: {error.strerror}") from error
    if result.returncode != 0:
        raise Refusal(f"{' '.join(map(str, command))} failed: {result.stderr.strip()}")
    return result.stdout


@functools.cache
def toolchain() -> Path:
    return Path(output(ROOT / "dev", "toolchain", "cxx").strip())


def version_of(name: str, program: Path) -> tuple[str, str]:
    line = output(program, "--version").partition("\n")[0]
    match = re.fullmatch(rf"{name} (\d+\.\d+\.\d+)(?: \(commit (\S+)\))?", line)
    if not match:
        raise Refusal(f"{program} is not {name}: its --version prints {line!r}")
    return match[1], match[2] or "unknown"


def packages_of(libraries: dict[str, Path]) -> list[Package]:
    names: dict[Path, list[str]] = {}
    for name, path in libraries.items():
        names.setdefault(path.resolve(), []).append(name)
    packages = []
    for path in sorted((toolchain() / "conda-meta").glob("*.json")):
        record = json.loads(path.read_text(encoding="utf-8"))
        owned = [name for file in record["files"]
                 for name in names.pop(toolchain().resolve() / file, [])]
        if owned or record["name"] in _STATIC_PACKAGES:
            packages.append(Package(record["name"], record["version"], record["build"],
                                    record["license"], sorted(owned)))
    if names:
        raise Refusal(f"no package of the toolchain has {next(iter(names))}")
    return packages


def _stripped(path: Path) -> bytes:
    with tempfile.NamedTemporaryFile() as copied:
        output(toolchain() / "bin/strip", "--strip-unneeded", "-o", copied.name, path)
        return Path(copied.name).read_bytes()


def _relocated_library(path: Path) -> bytes:
    """Conda has written the toolchain's folder into some libraries, and OpenSSL would load its
    configuration and modules from there. On another machine anybody might own that folder. So it
    becomes /usr/lib, which gives Debian's /usr/lib/ssl. A string keeps its room, as with conda."""
    prefix = bytes(toolchain())
    return re.sub(re.escape(prefix) + rb"[^\0]*",
                  lambda old: old[0].replace(prefix, b"/usr/lib").ljust(len(old[0]), b"\0"),
                  _stripped(path))


def _relocated_program(path: Path) -> bytes:
    """Replaces the toolchain's folder in the program's search path, for the same reason."""
    old = bytes(toolchain() / "bin/../lib") + b"\0"
    data = path.read_bytes()
    if old not in data:
        raise Refusal(f"{path} was not built with this tree's toolchain; build it with ./dev build")
    return data.replace(old, b"$ORIGIN/../lib".ljust(len(old), b"\0"))


def inspect(quorumd: Path, quorumctl: Path) -> Programs:
    paths = {"quorumd": quorumd.absolute(), "quorumctl": quorumctl.absolute()}
    versions = {name: version_of(name, path) for name, path in paths.items()}
    if versions["quorumd"][0] != versions["quorumctl"][0]:
        raise Refusal(f"quorumd has version {versions['quorumd'][0]}, but quorumctl has "
                      f"{versions['quorumctl'][0]}; build both from one commit")
    files = {name: _relocated_program(path) for name, path in paths.items()}
    glibc = toolchain() / f"{PLATFORM['machine']}-conda-linux-gnu/sysroot/lib64"
    libraries = {name: glibc / name for name in _NAME_SERVICES}
    for path in paths.values():
        listed = output(glibc / LOADER, "--library-path", glibc, "--list", path)
        libraries |= {name: Path(found) for name, found
                      in re.findall(r"^\t([^/\s]+) => (/.*) \(0x", listed, re.MULTILINE)}
    return Programs(files, {name: _relocated_library(path) for name, path in libraries.items()},
                    (glibc / LOADER).read_bytes(),
                    packages_of(libraries | {LOADER: glibc / LOADER}), *versions["quorumd"])


def library_list(programs: Programs) -> str:
    """The list for people: each package with its version, its licence and its libraries."""
    lines = [f"""\
Quorum {programs.version} (commit {programs.commit}) is under the Apache License 2.0.
It comes with the libraries below. They are conda-forge's builds, stripped, and
with /usr/lib as their installation folder.

Some libraries are under the LGPL, such as glibc. The programs load these at their start,
so you can replace each file with a build of your own. The folder info/recipe of each conda-forge
package names its sources and holds its patches.
"""]
    for package in programs.packages:
        lines.append(f"""\
{package.name} {package.version}
  source:  conda-forge::{package.name}={package.version}={package.build}
  licence: licenses/{package.name}.txt ({package.license})
  files:   {" ".join(package.libraries) or "(linked statically)"}
""")
    return "\n".join(lines)


def _licence_of(package: Package) -> str:
    if "GCC-exception" in package.license:
        paths = [toolchain() / path for path in _GCC_LICENCES]
    else:
        folder = toolchain() / "licenses" / package.name
        paths = sorted(path for path in folder.rglob("*") if path.is_file())
    if not paths:
        raise Refusal(f"the package {package.name} has no licence text")
    return "\n\n".join(path.read_text(encoding="utf-8", errors="replace") for path in paths)


def notices(programs: Programs) -> Tree:
    """The licence of Quorum, the list of libraries, and the texts of their licences."""
    tree = {"LICENSE": copy(ROOT / "LICENSE"), "LIBRARIES.txt": text(library_list(programs))}
    return tree | {f"licenses/{package.name}.txt": text(_licence_of(package))
                   for package in programs.packages}
