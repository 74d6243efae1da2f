"""./dev toolchain: installs the locked environments of third_party/toolchain, or updates them.

This runs on the user's own Python, before any other tool exists. It needs no other package.
"""

from __future__ import annotations

import argparse
import errno
import fcntl
import json
import pathlib
import platform
import shutil
import sys

import conda
import locks
import other_registries
from download import Progress, download
from locks import TOOLS, ToolchainError

# An environment with its archives takes up to about seven times its download.
_GROWTH = 8
_DEFAULT = ["bazel", "cxx", "python"]


def check_platform(system: str, machine: str, libc: tuple[str, str]) -> None:
    glibc = tuple(int(part) for part in libc[1].split(".")[:2]) if libc[0] == "glibc" else ()
    if (system, machine) == ("Linux", locks.platform_name("machine")) and glibc >= (2, 28):
        return
    found = f"{system} on {machine}"
    if system == "Linux":
        found += f" with glibc {libc[1]}" if glibc else " without glibc"
    raise ToolchainError(f"Quorum builds on {locks.platform_name('title')} Linux with glibc 2.28 "
                         f"or newer, and this is {found}. Use the Dockerfile or the dev container "
                         "(CONTRIBUTING.md)")


def _disk_is_full(needed: int) -> ToolchainError:
    return ToolchainError(
        f"the toolchain needs {needed // 10**6} MB more in {TOOLS}, and "
        f"{shutil.disk_usage(TOOLS).free // 10**6} MB are free. Free some space, or point "
        "XDG_CACHE_HOME at a larger disk. Then run the command again")


def _keep_licences(unpacked: pathlib.Path, prefix: pathlib.Path) -> None:
    """Conda does not install the licence texts of a package, and a release must ship them."""
    for index in unpacked.rglob("info/index.json"):
        if (index.parent / "licenses").is_dir():
            name = json.loads(index.read_text(encoding="utf-8"))["name"]
            shutil.copytree(index.parent / "licenses", prefix / "licenses" / name,
                            dirs_exist_ok=True)


def install(environment: str) -> pathlib.Path:
    prefix = locks.prefix(environment)
    packages = locks.read(environment)
    needed = _GROWTH * sum(package.size for package in packages)
    archives, unpacked = (prefix.with_name(f"{prefix.name}.{name}") for name in ("in", "unpacked"))
    if (prefix / "complete").exists():
        return prefix
    shutil.rmtree(prefix, ignore_errors=True)
    shutil.rmtree(unpacked, ignore_errors=True)
    if shutil.disk_usage(TOOLS).free < needed:
        raise _disk_is_full(needed)
    progress = Progress(environment)
    try:
        archives.mkdir(exist_ok=True)
        unpacked.mkdir()
        if linked := [package for package in packages if locks.is_conda(package.name)]:
            conda.require()
            download(conda.channel_url(), linked, archives, environment, progress)
            progress.show(f"unpacking {len(packages)} packages into {prefix}", always=True)
            conda.link([archives / package.file_name for package in linked], prefix, unpacked)
            _keep_licences(unpacked, prefix)
        else:
            other_registries.install_go(packages[0], prefix, archives, unpacked, progress)
        if wheels := [package for package in packages if package.name.startswith(locks.PYPI)]:
            other_registries.install_wheels(wheels, prefix, unpacked)
        (prefix / "complete").touch()
    except (OSError, ToolchainError) as error:
        if getattr(error, "errno", 0) in (errno.ENOSPC, errno.EDQUOT) or "No space" in str(error):
            raise _disk_is_full(needed) from error
        raise
    finally:
        progress.clear()
        shutil.rmtree(unpacked, ignore_errors=True)
    shutil.rmtree(archives)
    return prefix


def update(environment: str, *, same_versions: bool) -> None:
    wanted, exactly = locks.wanted()[environment], ""
    if same_versions:
        wanted, exactly = {one.name: one.version for one in locks.read(environment)}, "=="
    specs = [f"{name} {exactly}{wanted[name]}" for name in wanted if locks.is_conda(name)]
    packages = conda.solve(specs) if specs else []
    python = next((package.version for package in packages if package.name == "python"), "")
    packages += [other_registries.solve(name, wanted[name], python)
                 for name in wanted if not locks.is_conda(name)]
    locks.write(environment, packages)
    print(f"{environment}.lock: {len(packages)} packages, "
          f"{sum(package.size for package in packages) // 10**6} MB")


def _parse_arguments() -> argparse.Namespace:
    known = list(locks.wanted())
    parser = argparse.ArgumentParser(
        prog="./dev toolchain",
        description="Installs environments of the locked toolchain, and prints their folders. The "
        "other verbs do this by themselves.")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--update", action="store_true",
                      help="lock the newest packages that environments.ini allows")
    mode.add_argument("--same-versions", action="store_true",
                      help="lock other builds of the locked versions, if a build has vanished")
    parser.add_argument("environments", nargs="*", metavar="NAME",
                        help=f"any of: {' '.join(known)} (default: {' '.join(_DEFAULT)}; for a new "
                        "lock, all)")
    arguments = parser.parse_args()
    for name in arguments.environments:
        if name not in known:
            parser.error(f"there is no environment {name}; there are: {' '.join(known)}")
    if not arguments.environments:
        arguments.environments = known if arguments.update or arguments.same_versions else _DEFAULT
    return arguments


def main() -> int:
    arguments = _parse_arguments()
    try:
        check_platform(platform.system(), platform.machine(), platform.libc_ver())
        TOOLS.mkdir(parents=True, exist_ok=True)
        with (TOOLS / "toolchain.lock").open("w", encoding="utf-8") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            for environment in arguments.environments:
                if arguments.update or arguments.same_versions:
                    update(environment, same_versions=arguments.same_versions)
                else:
                    print(install(environment))
    except ToolchainError as error:
        print(f"dev: {error}", file=sys.stderr)
        return 2
    except OSError as error:
        print(f"dev: cannot write the toolchain into {TOOLS}: {error}. Point XDG_CACHE_HOME at a "
              "folder of your own with free space", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
