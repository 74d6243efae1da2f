"""Finds the compressed batches in the files of a node, without the node's help."""

import contextlib
import ctypes
import re
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from local_cluster import wait_until

PLAIN, COMPRESSED = {"plain"}, {"compressed"}
_MAGIC = re.compile(rb"\x28\xb5\x2f\xfd")
_PLAIN_BYTES_MAX = 32 << 20
_WAL_BLOCK_BYTES, _WAL_HEADER_BYTES = 32 << 10, 7

_ZSTD = ctypes.CDLL("libzstd.so.1")
for _function, _buffers in ((_ZSTD.ZSTD_findFrameCompressedSize, 1),
                            (_ZSTD.ZSTD_getFrameContentSize, 1), (_ZSTD.ZSTD_decompress, 2)):
    _function.argtypes = [ctypes.c_void_p, ctypes.c_size_t] * _buffers
    # Each error is a number near 2^64.
    _function.restype = ctypes.c_uint64


class Frame(NamedTuple):
    position: int
    size: int
    plain: bytes


def frames_in(data: bytes) -> Iterator[Frame]:
    """Yields each intact zstd frame, wherever it begins."""
    buffer = ctypes.create_string_buffer(data)
    for found in _MAGIC.finditer(data):
        start, left = ctypes.byref(buffer, found.start()), len(data) - found.start()
        size = _ZSTD.ZSTD_findFrameCompressedSize(start, left)
        plain_size = _ZSTD.ZSTD_getFrameContentSize(start, left)
        if size <= left and plain_size <= _PLAIN_BYTES_MAX:
            plain = ctypes.create_string_buffer(plain_size)
            if _ZSTD.ZSTD_decompress(plain, plain_size, start, size) == plain_size:
                yield Frame(found.start(), size, plain.raw)


def files_of(directory: Path) -> list[Path]:
    """Leaves out the reserve of disk space, which is large and has no content."""
    return sorted(path for path in directory.rglob("*")
                  if path.is_file() and path.name != "reserve")


def content_of(path: Path) -> bytes:
    """Joins the batches that the blocks of a WAL have split. Empty if the file is gone."""
    data = b""
    with contextlib.suppress(FileNotFoundError):
        data = path.read_bytes()
    if path.suffix != ".log":
        return data
    return b"".join(data[start + _WAL_HEADER_BYTES:start + _WAL_BLOCK_BYTES]
                    for start in range(0, len(data), _WAL_BLOCK_BYTES))


def forms_of(directory: Path, *values: bytes) -> list[set[str]]:
    """For each value, whether the files have it "plain", "compressed", both or not at all."""
    contents = [content_of(path) for path in files_of(directory)]
    places = {"plain": contents,
              "compressed": [frame.plain for data in contents for frame in frames_in(data)]}
    return [{form for form, parts in places.items() if any(value in part for part in parts)}
            for value in values]


def await_forms(directory: Path, *values: bytes) -> list[set[str]]:
    """Waits for all values, because a replica may lag, and a flush may move them meanwhile."""
    return list(wait_until(f"{directory} has the values",
                           lambda: all(forms := forms_of(directory, *values)) and forms, pause=0.2))
