"""Finds includes of headers whose library the target does not name in `deps`.

Clang 14 of Debian 12 checks the includes of sources only. Clang 19 of Debian 13 checks those of
headers too, and refuses what Debian 12 has built.
"""

import builtins
import fnmatch
import os
import re

_INCLUDE = re.compile(r'^#include ["<]([^">]+)[">]')
_MACROS = 'load("//tools/bazel:defs.bzl"'
# quorum_cc_test adds it.
_TEST_MAIN = "//tests/main:main"


def packages(paths):
    """Maps each path to its package: the nearest folder above it with a BUILD.bazel."""
    folders = {os.path.dirname(path) for path in paths if os.path.basename(path) == "BUILD.bazel"}
    found = {}
    for path in paths:
        folder = os.path.dirname(path)
        while folder and folder not in folders:
            folder = os.path.dirname(folder)
        found[path] = folder
    return found


def _matches(name, pattern):
    """As in Bazel, `*` stays inside one folder, and a leading `**/` stands for any folders."""
    if pattern.startswith("**/"):
        return fnmatch.fnmatch(os.path.basename(name), pattern[len("**/"):])
    return name.count("/") == pattern.count("/") and fnmatch.fnmatch(name, pattern)


class _Names(dict):
    """What a BUILD file may call: each call with a name is a target."""

    def __init__(self, package, paths):
        super().__init__(glob=self._glob, select=lambda cases: cases["//conditions:default"])
        self.package = package
        self.files = [os.path.relpath(path, package or ".") for path in paths]
        self.targets = []

    def _glob(self, include, exclude=()):
        def matches(name, patterns):
            return any(_matches(name, pattern) for pattern in patterns)

        included = [name for name in self.files if matches(name, include)]
        return [name for name in included if not matches(name, exclude)]

    def __missing__(self, rule):
        if hasattr(builtins, rule):
            return getattr(builtins, rule)

        def call(*_, **arguments):
            if "name" in arguments:
                self.targets.append((self.package, rule, arguments))
            return []

        return call


def _targets(paths, read):
    owners = packages(paths)
    for path in paths:
        if os.path.basename(path) == "BUILD.bazel" and _MACROS in read(path):
            package = owners[path]
            names = _Names(package, [other for other in paths if owners[other] == package])
            # Starlark is Python as far as these files go.
            exec(compile(read(path), path, "exec"), names)  # pylint: disable=exec-used
            yield from names.targets


def _label(package, name):
    """The full label."""
    if name.startswith(("//", "@")):
        return name if ":" in name else name + ":" + name.split("/")[-1]
    return f"//{package}:{name.lstrip(':')}"


def _headers(package, rule, arguments):
    """Yields the name by which others include each header of the call, and its target."""
    name = arguments["name"]
    if rule == "quorum_proto_library":
        folder = package[len(arguments.get("root", "proto")) + 1:]
        for source in arguments["srcs"]:
            stem = os.path.join(folder, source[:-len(".proto")])
            yield stem + ".pb.h", name
            yield stem + ".grpc.pb.h", name + ("_stubs" if arguments.get("separate_stubs") else "")
    for header in arguments.get("hdrs", []):
        yield os.path.join(package, header), name


def listed(paths, read):
    """The files that some target names, by their name or by a glob."""
    return {
        os.path.join(package, name)
        for package, _, arguments in _targets(paths, read)
        for name in arguments.get("srcs", []) + arguments.get("hdrs", [])
    }


def undeclared(paths, read):
    """Yields (path, line, message) for each such include."""
    known, targets = set(paths), list(_targets(paths, read))
    owners = {}
    for package, rule, arguments in targets:
        for header, name in _headers(package, rule, arguments):
            owners.setdefault(header, set()).add(_label(package, name))
    aliases = {
        _label(package, arguments["name"]): _label(package, arguments["actual"])
        for package, rule, arguments in targets
        if rule == "alias"
    }
    for package, _, arguments in targets:
        deps = arguments.get("deps", []) + [_TEST_MAIN]
        visible = {_label(package, name) for name in deps + [arguments["name"]]}
        visible |= {aliases[label] for label in visible if label in aliases}
        for name in arguments.get("srcs", []) + arguments.get("hdrs", []):
            path = os.path.join(package, name)
            if path not in known or not path.endswith((".h", ".cc")):
                continue
            for line, text in enumerate(read(path).split("\n"), 1):
                include = _INCLUDE.match(text)
                libraries = owners.get(include.group(1)) if include else None
                if libraries and not libraries & visible:
                    target = _label(package, arguments["name"])
                    yield path, line, f"{target} does not name {min(libraries)} in its deps"
