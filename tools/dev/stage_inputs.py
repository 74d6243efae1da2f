"""Decides which files of a commit a stage reads, and hashes them.

A stage reads every file, except the optional parts and the pages that its row omits. A new kind of
file therefore counts for all stages until this module knows better.
"""

import hashlib
import io
import re
import subprocess

from stages import TABLE, Stage

# The first pattern that matches the start of a path decides.
_PARTS = {name: re.compile(pattern) for name, pattern in {
    # These show the finished release, so they may change after it has been qualified.
    "readme": r"(README\.md|docs/(benchmarks\.md|throughput\.svg|console\.png))$",
    "go-tests": r"client/go/.*_test\.go$",
    "java-tests": r"client/java/src/test/",
    "python-tests": r"client/python/tests/",
    "go": r"client/go/(?!.*\.md$)",
    "java": r"client/java/(?!.*\.md$)",
    # The wheel contains the README.
    "python": r"client/python/",
    # The README has the commands that build them. Bazel's tests use the other examples.
    "examples": r"client/examples/(README\.md$|(go|grpcurl|java|node|patroni|rust)/(?!.*\.md$))",
    "deploy": r"deploy/(?!README\.md$)",
    "github": r"\.github/",
    "linters": r"(ruff\.toml|\.clang-format|\.clang-tidy|tools/dev/eslint\.config\.cjs)$",
}.items()}
_SUITE = re.compile(r"tests/(?:integration/)?+([^/]+)/")
_SHARED_SUITES = ("base", "conformance", "harness", "main", "vectors")
# Matches line comments, and keeps each token in which // or a quote has no such meaning.
_CPP_TOKEN = re.compile(rb"""
    ^[ ]*//.*\n | [ ]*//.*
  | (?P<kept> \b(?:u8|[uUL])?R"(?P<delimiter>[^(]*)\((?s:.*?)\)(?P=delimiter)"
            | "(?:\\.|[^"\\\n])*" | '(?:\\.|[^'\\\n])*' | \b\d(?:'?\w|\.)*
            | /\*(?s:.*?)\*/ | \#[ ]*include[ ]*<.*?> )""", re.VERBOSE | re.MULTILINE)


def git(*words: object, given: bytes = b"") -> bytes:
    return subprocess.check_output(["git", "-c", "safe.directory=*", *map(str, words)], input=given)


def names_of(path: str) -> set[str]:
    """The words of the column `reads` that include a file. There are none if all stages read it."""
    # A BUILD file may load the macros of any folder.
    if path.endswith(".bzl"):
        return set()
    for name, pattern in _PARTS.items():
        if pattern.match(path):
            return {name}
    if path.endswith(".md"):
        return {path, path.rpartition("/")[0] + "/*"}
    suite = _SUITE.match(path)
    return {suite[1]} if suite and suite[1] not in _SHARED_SUITES else set()


def without_comments(source: bytes) -> bytes:
    # A continued line or a carriage return can move the end of a comment.
    if re.search(rb"\\\s*\n|\r", source):
        return source
    return _CPP_TOKEN.sub(rb"\g<kept>", source)


class Inputs:
    """The files of one commit."""

    def __init__(self, commit: str) -> None:
        self.commit = commit
        entries = git("ls-tree", "-r", "-z", commit).decode().split("\0")[:-1]
        # Each value has the mode, the type and the hash.
        self._files = {path: head for head, path in (entry.split("\t", 1) for entry in entries)}
        self._names = {path: names_of(path) for path in self._files}
        self._code = self._files | self._hash_cpp()

    def _hash_cpp(self) -> dict[str, str]:
        blobs = {path: head.split()[2] for path, head in self._files.items()
                 if path.endswith((".cc", ".h")) and head.startswith("100644 ")}
        stream = io.BytesIO(git("cat-file", "--batch=%(objectsize)",
                                given="\n".join(blobs.values()).encode()))
        # A newline follows each blob.
        return {path: hashlib.sha256(without_comments(stream.read(int(stream.readline()) + 1)))
                .hexdigest() for path in blobs}

    def unread(self, stage: Stage) -> set[str]:
        if "all" in stage.reads:
            return set()
        return {path for path, names in self._names.items()
                if names and names.isdisjoint(stage.reads)}

    def digest(self, stage: Stage) -> str:
        """Changes with the stage's row, and with the files that the stage reads."""
        files = self._files
        if "all" not in stage.reads:
            omitted = self.unread(stage) | {TABLE}
            files = {path: head for path, head in self._code.items() if path not in omitted}
        return hashlib.sha256(repr((stage, files)).encode()).hexdigest()[:32]
