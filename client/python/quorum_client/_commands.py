"""The commands that messages suggest. Each is safe to paste into bash, also late or twice."""

import re
from collections.abc import Iterable

_BARE = re.compile(r"[A-Za-z0-9_.:/@%+=,-]+")
_PRINTABLE = range(0x20, 0x7F)
_STORED_BYTES_MAX = 1024


def quoted(data: bytes) -> str:
    if all(byte in _PRINTABLE for byte in data):
        return "'" + data.decode().replace("'", "'\\''") + "'"
    plain = set(_PRINTABLE).difference(b"\\'")
    return "$'" + "".join(chr(one) if one in plain else f"\\x{one:02x}" for one in data) + "'"


def command(verb: str, arguments: Iterable[str], options: str) -> str:
    """`options` is taken as it is."""
    arguments = list(arguments)
    words = " ".join(one if _BARE.fullmatch(one) else quoted(one.encode()) for one in arguments)
    if any(one.startswith("-") for one in arguments):
        return f"quorumctl {verb} {options} -- {words}"
    return f"quorumctl {verb} {words} {options}"


def command_to_replace(place: str, key: str, value: str, stored: bytes) -> str | None:
    """Returns None if the stored value does not fit into a command line."""
    if not 0 < len(stored) <= _STORED_BYTES_MAX or 0 in stored:
        return None
    return command("put", [place, key, value], f"--if-value={quoted(stored)}")
