"""Writes the table of docs/operations/metrics.md from the source of the /metrics page.

usage: python3 tests/integration/manual/metrics_table.py
"""

import re
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
PAGE = ROOT / "docs/operations/metrics.md"
SOURCE = ROOT / "service/server/health/metrics.cc"
HEAD = "| metric | type | labels | meaning |\n| --- | --- | --- | --- |\n"
# `gauge` is the helper that adds one row for each partition.
TYPES = {"Counter": "counter", "Gauge": "gauge", "Durations": "histogram", "gauge": "gauge"}
FAMILY = re.compile(rf'\b({"|".join(TYPES)})\(\s*"(\w+)",((?:\s*"[^"]*")+)')


def rows(source: str) -> Iterator[tuple[str, str, list[str], str]]:
    """Yields the name, type, labels and help text of each metric."""
    for function in source.split("\n}\n"):
        _, *parts = FAMILY.split(function)
        for opener, name, literals, code in zip(*[iter(parts)] * 4, strict=True):
            named = re.findall(r'\{"(\w+)",', code)
            labels = ["topic", "partition"] if opener == "gauge" else named
            text = "".join(re.findall(r'"([^"]*)"', literals))
            yield name, TYPES[opener], list(dict.fromkeys(labels)), text


def current_page() -> str:
    table = "".join(f"| `{name}` | {kind} | {', '.join(labels)} | {text} |\n"
                    for name, kind, labels, text in sorted(rows(SOURCE.read_text("utf-8"))))
    return PAGE.read_text("utf-8").split(HEAD)[0] + HEAD + table


if __name__ == "__main__":
    PAGE.write_text(current_page(), "utf-8")
