"""Downloads locked packages, checks their digests, and shows the progress."""

from __future__ import annotations

import concurrent.futures
import hashlib
import http.client
import pathlib
import sys
import time
import urllib.error
import urllib.request

from locks import Package, ToolchainError, is_conda

_ATTEMPTS = 3
_SILENCE_SECONDS_MAX = 180


class Progress:
    """One line that changes on a terminal. Elsewhere, one line in ten seconds."""

    def __init__(self, environment: str) -> None:
        self._environment = environment
        self._terminal = sys.stderr.isatty()
        self._next_line = 0.0

    def show(self, text: str, *, always: bool = False) -> None:
        line = f"dev: toolchain, {self._environment}: {text}"
        if self._terminal:
            print(f"\r{line}\x1b[K", end="", file=sys.stderr, flush=True)
        elif always or time.monotonic() >= self._next_line:
            print(line, file=sys.stderr, flush=True)
            self._next_line = time.monotonic() + 10

    def clear(self) -> None:
        if self._terminal:
            print("\r\x1b[K", end="", file=sys.stderr, flush=True)


def fetch_once(url: str, target: pathlib.Path) -> str:
    """Returns the digest. Errors of the network are URLError, and those of the disk are not."""
    digest = hashlib.sha256()
    request = urllib.request.Request(url, headers={"User-Agent": "quorum-dev"})
    try:
        with urllib.request.urlopen(request, timeout=_SILENCE_SECONDS_MAX) as answer, \
                target.open("wb") as file:
            while block := answer.read(1 << 20):
                digest.update(block)
                file.write(block)
    except (http.client.HTTPException, ConnectionError, TimeoutError) as error:
        raise urllib.error.URLError(error) from error
    return digest.hexdigest()


def _fetch(channel: str, package: Package, target: pathlib.Path, environment: str) -> None:
    partial = target.with_name(target.name + ".partial")
    problem, from_conda = "", is_conda(package.name)
    mirror = "conda-forge in CONDA_CHANNEL_ALIAS" if from_conda else "Go's modules in GOPROXY"
    for _ in range(_ATTEMPTS):
        try:
            if fetch_once(f"{channel}/{package.path}", partial) == package.sha256:
                partial.rename(target)
                return
            problem = (f"{package.file_name} does not have the SHA-256 of {environment}.lock. "
                       "A proxy or a mirror may have changed it; try another network")
        except urllib.error.URLError as error:
            if from_conda and getattr(error, "code", 0) in (404, 410):
                raise ToolchainError(
                    f"conda-forge no longer has {package.file_name}. To lock other builds of the "
                    f"same versions, run: ./dev toolchain --same-versions {environment}") from error
            problem = (f"cannot download {package.file_name}: {error.reason}. The first run needs "
                       "the network. Check the connection, set https_proxy, or name a mirror of "
                       f"{mirror}. Then run the command again")
    raise ToolchainError(problem)


def download(channel: str, packages: list[Package], folder: pathlib.Path, environment: str,
             progress: Progress) -> None:
    """Puts the packages into `folder`. Those of an interrupted run are kept."""
    missing = [package for package in packages if not (folder / package.file_name).exists()]
    total = sum(package.size for package in packages)
    with concurrent.futures.ThreadPoolExecutor(max_workers=4) as pool:
        waiting = {pool.submit(_fetch, channel, package, folder / package.file_name, environment)
                   for package in missing}
        try:
            while waiting:
                progress.show(f"{_bytes_in(folder) // 10**6} of {total // 10**6} MB downloaded")
                finished, waiting = concurrent.futures.wait(
                    waiting, timeout=0.2, return_when=concurrent.futures.FIRST_EXCEPTION)
                for future in finished:
                    future.result()
        finally:
            for future in waiting:
                future.cancel()


def _bytes_in(folder: pathlib.Path) -> int:
    total = 0
    for path in folder.iterdir():
        try:
            total += path.stat().st_size
        except FileNotFoundError:
            # A download has just been renamed.
            continue
    return total
