"""Finds the names of the failed tests in the output of a stage, whichever tool has run them."""

import re

_FAILURES = [re.compile(pattern) for pattern in (
    # `check` of stages.bash, count_cases.py, and the scripts that report in their form.
    r" *FAIL  (.+?)(?: \(\d+ s of CPU\))?$",
    # The simulator.
    r"FAILED(?::| (?=seed \d+: )) ?(.+)",
    # The fault suite, and the comparison with etcd.
    r"FAILED (\w+) ",
    # Python's unittest.
    r"(?:FAIL|ERROR): \w+ \((?:__main__\.)?([\w.]+)\)",
    # Go: a test, one that ran at the timeout, and a package, which may have failed to build.
    r" *--- FAIL: (\S+)",
    r"\t\t((?:Test|Example)\S*) \(\d\w*s\)$",
    r"FAIL\t(\S+(?: \[.*\])?)",
    # Maven: a test, and an error of the compiler.
    r"\[ERROR\] (\S+?)(?:\(.*)? -- Time elapsed: .* <<< ",
    r"\[ERROR\] /.*?([^/ ]+\.java:\[\d+,\d+\] .*)",
    # A failed step of Bazel's build.
    r"ERROR: \S.*?:\d+:\d+: (.+? failed):",
)]
# Some lines go on with a long reason.
_NAME_LENGTH_MAX = 200


def name_in(line: str) -> str | None:
    for pattern in _FAILURES:
        if found := pattern.match(line):
            return found[1][:_NAME_LENGTH_MAX]
    return None


def distinct(names: list[str]) -> list[str]:
    """Bazel prints a test's own output, and count_cases.py then names it with its target."""
    return [name for name in dict.fromkeys(names)
            if not any(other.endswith(f" {name}") for other in names)]
