"""Solves and installs the packages that conda-forge lacks: wheels of PyPI, and Go's toolchain."""

from __future__ import annotations

import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import urllib.error
import zipfile

from download import Progress, download, fetch_once
from locks import GO, PYPI, Package, ToolchainError, platform_name

# The wheels that run on the oldest supported system.
_WHEEL_PLATFORMS = ("manylinux_2_28", "manylinux2014")


def _pip(python: object, verb: str, *words: str) -> None:
    done = subprocess.run(
        [str(python), "-I", "-m", "pip", verb, "--quiet", "--no-deps", "--no-cache-dir",
         "--disable-pip-version-check", "--only-binary=:all:", "--retries=2", *words],
        env={**os.environ, "PIP_REQUIRE_VIRTUALENV": "0", "PIP_USER": "0"},
        capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise ToolchainError(
            "pip failed. The first run needs the network. Check the connection, set https_proxy, "
            f"or name a mirror of PyPI in PIP_INDEX_URL. pip said:\n{done.stderr.strip()[-800:]}")


def _go_proxy() -> str:
    named = re.search(r"\w+://[^,|]+", os.environ.get("GOPROXY", ""))
    return named[0].rstrip("/") if named else "https://proxy.golang.org"


def solve(name: str, version: str, python_version: str) -> Package:
    """`name` begins with PYPI or GO. The version of Go must be exact."""
    with tempfile.TemporaryDirectory() as scratch:
        if name.startswith(GO):
            path = f"{GO}@v/v0.0.1-go{version}.linux-{platform_name('architecture')}.zip"
            file = pathlib.Path(scratch, "go.zip")
            try:
                fetch_once(f"{_go_proxy()}/{path}", file)
            except urllib.error.URLError as error:
                raise ToolchainError(f"cannot download Go {version}: {error.reason}") from error
        else:
            _pip(sys.executable, "download", f"--dest={scratch}",
                 f"--python-version={python_version}",
                 *(f"--platform={one}_{platform_name('machine')}" for one in _WHEEL_PLATFORMS),
                 name[len(PYPI):] + ("" if version == "*" else f"=={version}"))
            file, = pathlib.Path(scratch).iterdir()
            path = PYPI + file.name
        return Package(path, file.stat().st_size, hashlib.sha256(file.read_bytes()).hexdigest())


def install_wheels(wheels: list[Package], prefix: pathlib.Path, scratch: pathlib.Path) -> None:
    """Adds them to the Python in `prefix`."""
    listing = scratch / "wheels.txt"
    listing.write_text("".join(f"{one.name[len(PYPI):]}=={one.version} --hash=sha256:{one.sha256}\n"
                               for one in wheels), encoding="utf-8")
    _pip(prefix / "bin/python", "install", "--require-hashes", f"--requirement={listing}")


def install_go(package: Package, prefix: pathlib.Path, archives: pathlib.Path,
               scratch: pathlib.Path, progress: Progress) -> None:
    download(_go_proxy(), [package], archives, "go", progress)
    with zipfile.ZipFile(archives / package.file_name) as archive:
        archive.extractall(scratch)
    root, = scratch.glob("golang.org/toolchain@*")
    # A module holds no modes and no further go.mod, so the go command repairs the same two things.
    for program in [*root.glob("bin/*"), *root.glob("pkg/tool/*/*")]:
        program.chmod(0o755)
    for hidden in list(root.rglob("_go.mod")):
        shutil.copy(hidden, hidden.with_name("go.mod"))
    # The programs are then static, and a build needs no C compiler.
    with (root / "go.env").open("a", encoding="utf-8") as settings:
        settings.write("\nCGO_ENABLED=0\n")
    root.rename(prefix)
