"""File systems that a test can fill. They are mounted in a namespace of the process's own, so they
vanish with it, and no other program changes their free space."""

import contextlib
import ctypes
import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

MIB = 1 << 20
_CLONE_NEWNS, _CLONE_NEWUSER = 0x20000, 0x10000000


def enter_mount_namespace() -> bool:
    """Must run before any thread starts. False if the kernel does not allow it."""
    libc, user, group = ctypes.CDLL(None), os.getuid(), os.getgid()
    try:
        if libc.unshare(_CLONE_NEWNS) != 0:
            if libc.unshare(_CLONE_NEWUSER | _CLONE_NEWNS) != 0:
                return False
            Path("/proc/self/setgroups").write_text("deny")
            Path("/proc/self/uid_map").write_text(f"0 {user} 1")
            Path("/proc/self/gid_map").write_text(f"0 {group} 1")
        return subprocess.call(["mount", "--make-rprivate", "/"], stderr=subprocess.DEVNULL) == 0
    except OSError:
        return False


@contextlib.contextmanager
def _mounted(folder: Path, *words: str | Path) -> Iterator[Path]:
    folder.mkdir(parents=True)
    subprocess.run(["mount", *words, folder], check=True)
    try:
        yield folder
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)


def in_memory(folder: Path, size: int) -> contextlib.AbstractContextManager[Path]:
    return _mounted(folder, "-t", "tmpfs", "-o", f"size={size},mode=0700", "tmpfs")


def in_file(folder: Path, size: int, image: Path) -> contextlib.AbstractContextManager[Path]:
    """An ext4 in a sparse file. It needs root, for the loop device."""
    with image.open("wb") as file:
        file.truncate(size)
    subprocess.run(["mkfs.ext4", "-q", "-m0", "-Tlargefile", image], check=True)
    return _mounted(folder, "-o", "loop", image)


def fill(disk: Path, left: int) -> int:
    """Takes all free space but `left` bytes. Returns how many it took."""
    size = shutil.disk_usage(disk).free - left
    with (disk / "filler").open("xb") as file:
        os.posix_fallocate(file.fileno(), 0, size)
    return size
