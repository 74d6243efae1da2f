"""Writes the generated tables of the manual from their owners. ./dev generate runs it.

usage: tables.py [QUORUMD QUORUMCTL]

With the programs, it also writes the tables that come from their help. A table stands
between the lines `<!-- generated: NAME -->` and `<!-- end -->` of its page.
"""

import os
import re
import subprocess
import sys
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
# `gauge` is the helper that adds one row for each partition.
METRIC_TYPES = {"Counter": "counter", "Gauge": "gauge", "Durations": "histogram", "gauge": "gauge"}
METRIC = re.compile(rf'\b({"|".join(METRIC_TYPES)})\(\s*"(\w+)",((?:\s*"[^"]*")+)')
UNITS = {"64MiB": {"GiB": 1 << 30, "MiB": 1 << 20, "KiB": 1 << 10},
         "500ms": {"d": 86_400_000, "h": 3_600_000, "m": 60_000, "s": 1000, "ms": 1}}


def read(path: str) -> str:
    return (ROOT / path).read_text("utf-8")


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    return "".join("| " + " | ".join(cell.replace("|", r"\|") for cell in row) + " |\n"
                   for row in (head, ["---"] * len(head), *rows))


def anchor(heading: str) -> str:
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")


def metrics() -> Iterator[Sequence[str]]:
    for function in read("service/server/health/metrics.cc").split("\n}\n"):
        _, *parts = METRIC.split(function)
        for opener, name, literals, code in zip(*[iter(parts)] * 4, strict=True):
            named = re.findall(r'\{"(\w+)",', code)
            labels = ["topic", "partition"] if opener == "gauge" else named
            text = "".join(re.findall(r'"([^"]*)"', literals))
            yield f"`{name}`", METRIC_TYPES[opener], ", ".join(dict.fromkeys(labels)), text


def errors() -> Iterator[Sequence[str]]:
    """The reasons that clients get. The comment of each begins with its gRPC code and a colon."""
    schema = read("proto/quorum/v1/error.proto").split("enum ErrorReason {")[1]
    for comment, reason in re.findall(r"((?:  //.*\n)+)  ERROR_REASON_(\w+) = [1-9]\d*;", schema):
        code, text = " ".join(re.sub(r"(?m)^  //", "", comment).split()).split(": ", 1)
        if not code.endswith("only between nodes"):
            yield reason, code, text


def help_of(*command: str) -> str:
    return subprocess.check_output([*command, "--help"], text=True)


def code_spans(text: str) -> str:
    """Help is plain text, in which Markdown would change flags and patterns."""
    return re.sub(r"(?<![\w-])--[a-z][a-z-]*(?:=\w+)?|\S*(?:\{id\}|\[::\]|@)\S*(?<![.,])",
                  r"`\g<0>`", " ".join(text.split()))


def flags(help_text: str) -> Iterator[Sequence[str]]:
    entry = r'(?m)^  (--[a-z-]+) \(\w+, default "?(.*?)"?\)\n((?:   .*\n)+)'
    for name, default, lines in re.findall(entry, help_text):
        text = " ".join(lines.split())
        if units := re.search(r" Takes units, as in (\w+).*", text):
            text = text.removesuffix(units[0])
            number = int(default)
            default = next((f"{number // size}{unit}" for unit, size in UNITS[units[1]].items()
                            if number and number % size == 0), default)
        # The class and the range come first, because scripts read them there.
        text = re.sub(r"^(\[\w+\](?: Range \[.*?\]\.)?) (.*)", r"\2 \1", text)
        yield f"`{name}`", f"`{default}`" if default else "", code_spans(text)


def topic_settings(help_text: str) -> Iterator[Sequence[str]]:
    settings = help_text.partition("\nSettings:\n")[2].partition("\n\n")[0]
    for entry in re.split(r"\n(?=  \S)", settings):
        name, rest = entry.split(maxsplit=1)
        text, default = " ".join(rest.split()).rsplit("; default ", 1)
        yield f"`{name}`", f"`{default}`", code_spans(text)


def filled(page: str, name: str, text: str) -> str:
    """The text of a page, with a new table."""
    opening = f"<!-- generated: {name} -->\n\n"
    before, rest = page.split(opening)
    return before + opening + text + rest[rest.index("\n<!-- end -->"):]


def with_links(text: str, folder: str) -> str:
    """Turns the citations of headings into links for a page of this folder."""
    def link(cited: re.Match[str]) -> str:
        return f"[{cited[2]}]({os.path.relpath(cited[1], folder)}#{anchor(cited[2])})"

    return re.sub(r'(docs/[\w/-]+\.md), "([^"]+)"', link, text)


def from_sources() -> dict[str, str]:
    """The current text of each page whose table needs no program."""
    pages = {}
    for path, name, head, rows in [
        ("docs/errors.md", "errors", ("reason", "gRPC code", "meaning and action"), errors()),
        ("docs/operations/metrics.md", "metrics", ("metric", "type", "labels", "meaning"),
         metrics()),
    ]:
        text = table(head, sorted(rows, key=lambda row: row[0].strip("`")))
        pages[path] = filled(read(path), name, with_links(text, os.path.dirname(path)))
    return pages


def from_programs(quorumd: str, quorumctl: str) -> dict[str, str]:
    """The current text of each page whose tables come from the programs' help."""
    of_serve = list(flags(help_of(quorumd, "serve")))
    others = [row for row in flags(help_of(quorumd)) if row not in of_serve]
    settings = topic_settings(help_of(quorumctl, "topic", "create"))
    page = read("docs/reference.md")
    for name, kind, rows in [("flags of serve", "flag", of_serve),
                             ("flags of the other verbs", "flag", others),
                             ("topic settings", "setting", list(settings))]:
        page = filled(page, name, table((kind, "default", "meaning"), rows))
    return {"docs/reference.md": page}


def main() -> None:
    pages = from_sources() | (from_programs(*sys.argv[1:3]) if sys.argv[1:] else {})
    for path, text in pages.items():
        (ROOT / path).write_text(text, "utf-8")


if __name__ == "__main__":
    main()
