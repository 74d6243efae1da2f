"""The section of the report for the run `stubs`."""

from collections.abc import Sequence

from processes import Run
from tables import of_kind, table


def lines(runs: Sequence[Run]) -> list[str]:
    def longest(fault: str, language: str) -> str:
        own = of_kind(runs, "stubs_pause", fault=fault, language=language)
        return f"{max(run['pause_ms'] for run in own):,.0f}" if own else "-"

    languages = list(dict.fromkeys(run["language"] for run in runs))
    return table(["longest pause, ms", *languages],
                 ([fault, *(longest(fault, language) for language in languages)]
                  for fault in dict.fromkeys(run["fault"] for run in runs)))
