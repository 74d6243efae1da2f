"""Finds file-local names that two sources of one package both declare.

The build joins the sources of a package into a few units (tools/bazel/units.bzl), in which they
share their anonymous namespaces. A second variable or class of one name would not compile, and a
second function would silently become an overload.
"""

import os
import re
from collections.abc import Callable, Iterable, Iterator

import build_files
import cpp_text

# clang-format begins each declaration of a namespace in the first column.
_TYPE = re.compile(r"(?:template <.*> )?(?:struct|class|enum class|enum) (?:\[\[\w+\]\] )?(\w+)")
_VALUE_OR_FUNCTION = re.compile(
    r"(?!using |template |namespace |static_assert)"
    r"[\w\[].*?(?<!:)\b(\w+)(?:\[\w*\])?(?:\(| =|\{|;)"
)
_TEMPLATE_ARGUMENTS = re.compile(r"<[^<>]*>")


def _declared(line: str) -> str | None:
    match = _TYPE.match(line)
    if match:
        return match.group(1)
    while _TEMPLATE_ARGUMENTS.search(line):
        line = _TEMPLATE_ARGUMENTS.sub("", line)
    match = _VALUE_OR_FUNCTION.match(line.split("(")[0] + "(" if "(" in line else line)
    return match.group(1) if match else None


def local_names(text: str) -> Iterator[tuple[int, str]]:
    """Yields (line, name) for each declaration in the anonymous namespaces of a source."""
    inside = False
    code = cpp_text.strip(text).split("\n")
    for number, line in enumerate(text.split("\n"), 1):
        if line in ("namespace {", "}  // namespace"):
            inside = line == "namespace {"
        elif inside and (name := _declared(code[number - 1])):
            yield number, name


def repeated(paths: Iterable[str], read: Callable[[str], str]) -> Iterator[tuple[str, int, str]]:
    """Yields (path, line, message) for each name that an earlier source of the package has too."""
    owners: dict[tuple[str, str], str] = {}
    for path, package in build_files.packages(list(paths)).items():
        # Each test gets a namespace of its own in its unit, and each program is compiled alone.
        if not path.endswith(".cc") or path.endswith("_test.cc") or "\nint main(" in read(path):
            continue
        for line, name in local_names(read(path)):
            owner = owners.setdefault((package, name), path)
            if owner != path:
                yield path, line, f"{os.path.basename(owner)} has a local {name} too"
