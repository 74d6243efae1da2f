"""Text that a leader stores as it is, for tests that count bytes on a disk or a link.

A leader compresses each batch that shrinks by an eighth, and even random ASCII does. For binary
values, use `os.urandom`. Give each record of a batch a value of its own, because a repeat shrinks.
"""

import os

# Two printable ASCII characters, and the two bytes of a character from U+00C0 to U+07FF.
_TABLES = [bytes(first + byte % count for byte in range(256))
           for first, count in ((0x21, 94), (0x21, 94), (0xC3, 29), (0x80, 64))]


def noise(size: int) -> str:
    """Random text without white space, which has `size` bytes in UTF-8."""
    data = bytearray(os.urandom(size - size % 4))
    for place, table in enumerate(_TABLES):
        data[place::4] = data[place::4].translate(table)
    return data.decode() + "x" * (size % 4)
