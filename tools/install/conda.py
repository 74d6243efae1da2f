"""Conda's own tools, which solve and link packages: micromamba, or the library py-rattler."""

from __future__ import annotations

import asyncio
import importlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
from typing import Any

from locks import FOLDER, TOOLS, Package, ToolchainError, platform_name

_CHANNEL = "conda-forge"
_REQUIREMENTS = FOLDER / "requirements.txt"
# The oldest system that is supported. The solver must not assume more.
_MACHINE = {"__glibc": "2.28", "__linux": "4.18", "__unix": "0"}


def _rattler() -> Any:
    """Imports py-rattler, and installs it into the cache first if it is missing."""
    if sys.version_info < (3, 10):  # noqa: UP036
        raise ToolchainError("py-rattler needs Python 3.10 or newer as python3; install that, or "
                             "put micromamba into PATH")
    pin = next(line for line in _REQUIREMENTS.read_text(encoding="utf-8").splitlines()
               if not line.startswith("#"))
    folder = TOOLS / pin.split()[0].replace("==", "-")
    if not folder.is_dir():
        print("dev: installing py-rattler, conda's library, with pip", file=sys.stderr)
        with tempfile.TemporaryDirectory(dir=TOOLS) as scratch:
            done = subprocess.run(
                [sys.executable, "-m", "pip", "install", "--quiet", "--no-deps", "--no-cache-dir",
                 "--disable-pip-version-check", "--only-binary=:all:", "--require-hashes",
                 "--retries=2", f"--target={scratch}/new", f"--requirement={_REQUIREMENTS}"],
                capture_output=True, text=True, check=False)
            if done.returncode != 0:
                raise ToolchainError(
                    "pip could not install py-rattler. Check that python3 has pip and reaches "
                    f"PyPI, or put micromamba into PATH. pip said:\n{done.stderr.strip()[-800:]}")
            os.rename(f"{scratch}/new", folder)
    if str(folder) not in sys.path:
        sys.path.insert(0, str(folder))
    return importlib.import_module("rattler")


def require() -> None:
    """Fails now if `link` would lack its tool, so that no download is in vain."""
    if not shutil.which("micromamba"):
        _rattler()


def channel_url() -> str:
    """Returns the address of conda-forge, or of the user's mirror."""
    alias = os.environ.get("CONDA_CHANNEL_ALIAS")
    if not alias and shutil.which("micromamba"):
        answer = subprocess.run(
            ["micromamba", "config", "list", "channel_alias", "--all", "--json"],
            capture_output=True, text=True, check=False)
        if answer.returncode == 0:
            alias = json.loads(answer.stdout).get("channel_alias")
    if alias:
        return f"{alias.rstrip('/')}/{_CHANNEL}"
    return str(_rattler().Channel(_CHANNEL).base_url).rstrip("/")


def link(archives: list[pathlib.Path], prefix: pathlib.Path, unpacked: pathlib.Path) -> None:
    """Installs the package files into `prefix`. `unpacked` is a scratch folder on the same disk."""
    if shutil.which("micromamba"):
        listing = unpacked / "explicit.txt"
        listing.write_text("\n".join(["@EXPLICIT", *(path.as_uri() for path in archives)]),
                           encoding="utf-8")
        done = subprocess.run(
            ["micromamba", "create", "--quiet", "--yes", "--no-rc", "--no-pyc",
             f"--prefix={prefix}", f"--root-prefix={unpacked}", f"--file={listing}"],
            env={**os.environ, "CONDA_PKGS_DIRS": str(unpacked), "HOME": str(unpacked)},
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        if done.returncode != 0:
            raise ToolchainError(f"micromamba failed:\n{done.stdout.strip()[-800:]}")
        return
    rattler = _rattler()

    async def install() -> None:
        records = [await rattler.RepoDataRecord.from_package_archive(path) for path in archives]
        await rattler.install(records, prefix, cache_dir=unpacked, show_progress=False)

    try:
        asyncio.run(install())
    except Exception as error:  # The errors of py-rattler share no other base class.
        raise ToolchainError(f"py-rattler failed: {error}") from error


def solve(specs: list[str]) -> list[Package]:
    """Returns the newest packages that satisfy `specs`, with all their dependencies."""
    rattler = _rattler()
    machine = [rattler.GenericVirtualPackage(rattler.PackageName(name), rattler.Version(version),
                                             rattler.BuildString("0"))
               for name, version in _MACHINE.items()]
    try:
        records = asyncio.run(rattler.solve(
            [channel_url()], specs, rattler.Gateway(cache_dir=TOOLS / "conda-index"),
            platforms=[platform_name("conda"), "noarch"], virtual_packages=machine))
    except Exception as error:  # The errors of py-rattler share no other base class.
        raise ToolchainError(
            f"conda-forge has no solution, or cannot be reached: {error}") from error
    return [Package(f"{record.subdir}/{record.file_name}", record.size, record.sha256.hex())
            for record in records]
