"""Writes the generated tables of the manual from their owners. ./dev generate runs it.

usage: tables.py

A table stands between the lines `<!-- generated: NAME -->` and `<!-- end -->` of its page.
"""

import os
import re
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
# `gauge` is the helper that adds one row for each partition.
METRIC_TYPES = {"Counter": "counter", "Gauge": "gauge", "Durations": "histogram", "gauge": "gauge"}
METRIC = re.compile(rf'\b({"|".join(METRIC_TYPES)})\(\s*"(\w+)",((?:\s*"[^"]*")+)')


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
    """The comment of a reason begins with its gRPC code and a colon."""
    schema = read("proto/quorum/v1/error.proto").split("enum ErrorReason {")[1]
    for comment, reason in re.findall(r"((?:  //.*\n)+)  ERROR_REASON_(\w+) = [1-9]\d*;", schema):
        code, text = " ".join(re.sub(r"(?m)^  //", "", comment).split()).split(": ", 1)
        yield reason, code, text


def filled(page: str, name: str, text: str) -> str:
    """The page with a new table. Citations of a heading become links."""
    def link(cited: re.Match[str]) -> str:
        path = os.path.relpath(cited[1], os.path.dirname(page))
        return f"[{cited[2]}]({path}#{anchor(cited[2])})"

    opening = f"<!-- generated: {name} -->\n\n"
    before, rest = read(page).split(opening)
    text = re.sub(r'(docs/[\w/-]+\.md), "([^"]+)"', link, text)
    return before + opening + text + rest[rest.index("\n<!-- end -->"):]


def from_sources() -> dict[str, str]:
    """The current text of each page whose table needs no program."""
    tables = [
        ("docs/errors.md", "errors", ("reason", "gRPC code", "meaning and action"), errors()),
        ("docs/operations/metrics.md", "metrics", ("metric", "type", "labels", "meaning"),
         metrics()),
    ]
    return {page: filled(page, name, table(head, sorted(rows, key=lambda row: row[0].strip("`"))))
            for page, name, head, rows in tables}


def main() -> None:
    for page, text in from_sources().items():
        (ROOT / page).write_text(text, "utf-8")


if __name__ == "__main__":
    main()
