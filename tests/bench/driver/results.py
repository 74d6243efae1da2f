"""The file of results: one JSON object on each line, written as soon as it is measured.

Each start of the benchmark appends a line of facts, and then its runs. A run belongs to a row of
the report. Only the last start that has measured a row counts for it, so a row can be measured
again.
"""

import json
from pathlib import Path

from processes import Failure, Run


def append(path: Path, run: Run) -> None:
    with path.open("a", encoding="utf-8") as file:
        print(json.dumps(run), file=file)


def read(path: Path) -> list[Run]:
    """Returns the runs that count. Each has the facts of its start as `facts`."""
    runs: list[Run] = []
    facts: Run = {}
    try:
        lines = path.read_text(encoding="utf-8").splitlines()
    except (OSError, UnicodeError) as error:
        raise Failure(f"cannot read the results: {error}") from None
    for number, line in enumerate(lines, 1):
        try:
            run = json.loads(line)
            if run["run"] == "facts":
                facts = run
                continue
            runs = [old for old in runs if old["facts"] is facts or old["row"] != run["row"]]
            runs.append(run | {"facts": facts, "row": run["row"], "date": facts["date"]})
        except (ValueError, KeyError, TypeError):
            raise Failure(f"{path}:{number} is not a result of this benchmark") from None
    return runs
