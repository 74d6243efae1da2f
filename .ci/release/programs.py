"""The two programs, the libraries that they load on this machine, and the packages of those."""

import os
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path

from archive import Tree, copy, text

ROOT = Path(os.path.abspath(__file__)).parents[2]
LOADER = Path("/lib64/ld-linux-x86-64.so.2")
SUMMARY = "replicated logs over gRPC"


class Refusal(Exception):
    """The input cannot be packed. The text is for the user."""


@dataclass(frozen=True)
class Package:
    name: str
    version: str
    source: str
    source_version: str
    libraries: list[str]


@dataclass(frozen=True)
class Programs:
    # The programs, and their libraries without the loader, by the names that they are called by.
    files: dict[str, Path]
    libraries: dict[str, Path]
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


def version_of(name: str, program: Path) -> tuple[str, str]:
    line = output(program, "--version").partition("\n")[0]
    match = re.fullmatch(rf"{name} (\d+\.\d+\.\d+)(?: \(commit (\S+)\))?", line)
    if not match:
        raise Refusal(f"{program} is not {name}: its --version prints {line!r}")
    return match[1], match[2] or "unknown"


def packages_of(libraries: dict[str, Path]) -> list[Package]:
    # A package lists a file below /lib or below /usr/lib, which are one folder.
    paths = {name: str(path.resolve()).removeprefix("/usr") for name, path in libraries.items()}
    owners = {}
    for line in output("dpkg-query", "--search", *(f"*{p}" for p in paths.values())).splitlines():
        owner, _, path = line.partition(": ")
        if "diversion" not in owner:
            owners[path.removeprefix("/usr")] = owner
    names: dict[str, list[str]] = {}
    for name, path in sorted(paths.items()):
        names.setdefault(owners[path], []).append(name)
    fields = "${Package} ${Version} ${source:Package} ${source:Version}"
    packages = []
    for owner in sorted(names):
        name, version, source, built = output("dpkg-query", "-W", "-f", fields, owner).split()
        packages.append(Package(name, version, source, built, names[owner]))
    return packages


def inspect(quorumd: Path, quorumctl: Path) -> Programs:
    files = {"quorumd": quorumd.absolute(), "quorumctl": quorumctl.absolute()}
    versions = {name: version_of(name, path) for name, path in files.items()}
    if versions["quorumd"][0] != versions["quorumctl"][0]:
        raise Refusal(f"quorumd has version {versions['quorumd'][0]}, but quorumctl has "
                      f"{versions['quorumctl'][0]}; build both from one commit")
    found = re.findall(r"^\t(\S+) => (/.*) \(0x", output("ldd", *files.values()), re.MULTILINE)
    libraries = {name: Path(path) for name, path in found if name != str(LOADER)}
    if not libraries:
        raise Refusal(f"{quorumd} loads no library; name the program that Bazel has built")
    packages = packages_of(libraries | {LOADER.name: LOADER})
    return Programs(files, libraries, packages, *versions["quorumd"])


def system_name() -> str:
    match = re.search(r'^PRETTY_NAME="(.*)"', Path("/etc/os-release").read_text(), re.MULTILINE)
    return match[1] if match else "Debian"


def library_list(programs: Programs) -> str:
    """The list for people: each package with its version, its source and its libraries."""
    lines = [f"""\
Quorum {programs.version} (commit {programs.commit}) is under the Apache License 2.0.
It comes with the libraries below. They are unchanged files of {system_name()}.

licenses/PACKAGE.txt has the authors and the licence of each package. Where such a file refers to
/usr/share/common-licenses, the text is in licenses/common.

Some libraries are under the LGPL, such as glibc. The programs load all libraries at their start,
so you can replace each file with a build of your own. Debian keeps the source of every version at
the address below, and `apt-get source SOURCE=VERSION` fetches a current one.
"""]
    for package in programs.packages:
        lines.append(f"""\
{package.name} {package.version}
  source:  https://snapshot.debian.org/package/{package.source}/{package.source_version}/
  licence: licenses/{package.name}.txt
  files:   {" ".join(package.libraries)}
""")
    return "\n".join(lines)


def notices(programs: Programs) -> Tree:
    """The licence of Quorum, the list of libraries, and the texts of their licences."""
    tree = {"LICENSE": copy(ROOT / "LICENSE"), "LIBRARIES.txt": text(library_list(programs))}
    for package in programs.packages:
        path = Path("/usr/share/doc", package.name, "copyright")
        if not path.is_file():
            raise Refusal(f"{path} is missing, so the licence of {package.name} is unknown")
        tree[f"licenses/{package.name}.txt"] = copy(path)
    for path in Path("/usr/share/common-licenses").iterdir():
        tree[f"licenses/common/{path.name}"] = copy(path)
    return tree
