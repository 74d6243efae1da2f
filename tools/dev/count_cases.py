#!/usr/bin/env -S python3 -B
"""Counts the test cases of Bazel test targets: count_cases.py --since=TIME [--tags=EXPR] PATTERN...

Prints "N passed, N failed", and fails if a case has failed. Prints each failed case, and each
skipped case with its reason, to standard error. Patterns and tags are those of Bazel. If the
test.xml of a target is older than TIME, the target did not run, for example because it did not
build. It counts as one failed case. With --list instead of --since, prints the targets' labels.
"""

import argparse
import glob
import os
import re
import subprocess
import sys
import xml.etree.ElementTree as ElementTree


def targets(patterns, tags):
    """The labels of the tests that `bazel test --test_tag_filters=TAGS PATTERNS` runs."""
    query = " + ".join(f"tests({p})" for p in patterns if not p.startswith("-"))
    query = " except ".join([f"({query})"] + [f"tests({p[1:]})" for p in patterns if p[0] == "-"])
    for tag in filter(None, tags.split(",")):
        word = tag.lstrip("-")
        matching = f"attr(tags, '[\\[ ]{word}[,\\]]', {query})"
        query = f"({query}) except {matching}" if tag.startswith("-") else matching
    query = f"({query}) except attr(tags, '[\\[ ]manual[,\\]]', {query})"
    command = ["bazel", "query", "--noshow_progress", "--ui_event_filters=-info", "--keep_going"]
    listed = subprocess.run(command + [query], stdout=subprocess.PIPE, check=False)
    return listed.stdout.decode().split()


def why_skipped(case):
    """The text that the test gave to GTEST_SKIP. The first line is the place in the source."""
    skipped = case.find("skipped")
    text = "" if skipped is None else skipped.get("message") or skipped.text or ""
    return " ".join(text.split("\n")[1:]).strip() or text.strip() or "no reason given"


def name_of(case, report):
    """After a crash or a timeout, Bazel writes a report of one case, with the test's output. The
    last case that has begun in that output is the one that did not end."""
    name = ".".join(filter(None, (case.get("classname"), case.get("name"))))
    error = case.find("error")
    if error is None:
        return name.removeprefix("__main__.")
    begun = re.findall(r"(?m)^\[ RUN +\] (\S+)|^\w+ \(__main__\.(\S+)\) \.\.\. ",
                       report.findtext(".//system-out") or "")
    return error.get("message", name) + (f" in or after {''.join(begun[-1])}" if begun else "")


def count_file(path):
    """Returns the number of passed cases, the names of the failed ones, and the number of the
    skipped ones in one test.xml."""
    try:
        report = ElementTree.parse(path)
    except ElementTree.ParseError:
        return 0, ["has an unreadable report"], 0
    cases, failed, skipped = list(report.iter("testcase")), [], 0
    for case in cases:
        if case.find("failure") is not None or case.find("error") is not None:
            failed.append(name_of(case, report))
        elif case.find("skipped") is not None or case.get("status") == "notrun":
            skipped += 1
            print(f"  skipped: {name_of(case, report)}: {why_skipped(case)}", file=sys.stderr)
    return len(cases) - len(failed) - skipped, failed, skipped


def count_target(label, since):
    """Returns (passed, failed, skipped) for one target with all its shards."""
    logs = os.environ.get("QUORUM_TEST_LOGS", "bazel-testlogs")
    folder = os.path.join(logs, label.lstrip("/").replace(":", "/"))
    reports = glob.glob(os.path.join(folder, "test.xml"))
    reports += glob.glob(os.path.join(folder, "shard_*", "test.xml"))
    counts = [count_file(path) for path in reports if os.path.getmtime(path) >= since]
    passed, skipped = (sum(count[column] for count in counts) for column in (0, 2))
    failed = [name for _, names, _ in counts for name in names]
    # A target without any case tests nothing, so it counts as failed.
    if not (passed or failed or skipped):
        failed = ["has no case" if counts else "was not built, or has not run"]
    for name in failed:
        print(f"  FAIL  {label} {name}", file=sys.stderr)
    return passed, len(failed), skipped


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    mode = parser.add_mutually_exclusive_group(required=True)
    mode.add_argument("--since", type=float)
    mode.add_argument("--list", action="store_true")
    parser.add_argument("--tags", default="")
    parser.add_argument("patterns", nargs="+")
    options, rest = parser.parse_known_args()
    # argparse does not know the patterns that begin with a minus, which exclude targets.
    patterns = options.patterns + [argument for argument in rest if argument != "--"]
    if options.list:
        print(*targets(patterns, options.tags), sep="\n")
        return 0
    total = [0, 0, 0]
    for label in targets(patterns, options.tags):
        counts = count_target(label, options.since)
        total = [a + b for a, b in zip(total, counts)]
    passed, failed, skipped = total
    if skipped:
        print(f"{skipped} skipped, for the reasons above")
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
