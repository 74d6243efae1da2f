"""Archives that have the same bytes whenever they have the same files."""

import gzip
import io
import os
import tarfile
from dataclasses import dataclass
from pathlib import Path, PurePosixPath


@dataclass(frozen=True)
class Entry:
    """A file, a folder or a link of an archive."""

    data: bytes = b""
    mode: int = 0o644
    kind: bytes = tarfile.REGTYPE
    target: str = ""
    owner: int = 0


# Entries by their relative paths. Folders that are not named get the usual rights.
Tree = dict[str, Entry]


def text(content: str, mode: int = 0o644) -> Entry:
    return Entry(content.encode(), mode)


def copy(path: Path, mode: int = 0o644) -> Entry:
    return Entry(path.read_bytes(), mode)


def folder(mode: int = 0o755, owner: int = 0) -> Entry:
    return Entry(mode=mode, kind=tarfile.DIRTYPE, owner=owner)


def link(target: str) -> Entry:
    return Entry(mode=0o777, kind=tarfile.SYMTYPE, target=target)


def below(prefix: str, tree: Tree) -> Tree:
    return {f"{prefix}/{path}": entry for path, entry in tree.items()}


def timestamp() -> int:
    """The time of all files. `./dev release` sets it to that of the commit."""
    return int(os.environ.get("SOURCE_DATE_EPOCH", "0"))


def with_folders(tree: Tree) -> list[tuple[str, Entry]]:
    """The entries and their folders, each after the folder that holds it."""
    parents = {str(parent): folder() for path in tree for parent in PurePosixPath(path).parents}
    parents.pop(".", None)
    return sorted((parents | tree).items())


def tar(tree: Tree, folders: bool = True) -> bytes:
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w", format=tarfile.GNU_FORMAT) as archive:
        for path, entry in with_folders(tree) if folders else sorted(tree.items()):
            info = tarfile.TarInfo(path)
            info.type, info.mode, info.linkname = entry.kind, entry.mode, entry.target
            info.uid = info.gid = entry.owner
            info.size, info.mtime = len(entry.data), timestamp()
            archive.addfile(info, io.BytesIO(entry.data))
    return stream.getvalue()


def ar(members: dict[str, bytes]) -> bytes:
    parts = [b"!<arch>\n"]
    for name, data in members.items():
        header = f"{name:<16}{timestamp():<12}{0:<6}{0:<6}{100644:<8}{len(data):<10}`\n"
        parts += [header.encode(), data, b"\n" * (len(data) % 2)]
    return b"".join(parts)


def compress(data: bytes) -> bytes:
    return gzip.compress(data, compresslevel=6, mtime=0)
