#!/usr/bin/env -S python3 -B
"""Counts the test cases of Bazel test targets: count_cases.py --since=TIME [--tags=EXPR] PATTERN...

Prints "N passed, N failed", and fails if a case has failed. Prints each failed target, and each
skipped case with its reason, to standard error. Patterns and tags are those of Bazel. If the
test.xml of a target is older than TIME, the target did not run, for example because it did not
build. It counts as one failed case. With --list instead of --since, prints the targets' labels.
"""

import argparse
import glob
import os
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


def count_file(path):
    """Returns (passed, failed, skipped) for one test.xml."""
    try:
        cases = list(ElementTree.parse(path).iter("testcase"))
    except ElementTree.ParseError:
        return 0, 1, 0
    failed = skipped = 0
    for case in cases:
        if case.find("failure") is not None or case.find("error") is not None:
            failed += 1
        elif case.find("skipped") is not None or case.get("status") == "notrun":
            skipped += 1
            name = f"{case.get('classname')}.{case.get('name')}"
            print(f"  skipped: {name}: {why_skipped(case)}", file=sys.stderr)
    return len(cases) - failed - skipped, failed, skipped


def count_target(label, since):
    """Returns (passed, failed, skipped) for one target with all its shards."""
    logs = os.environ.get("QUORUM_TEST_LOGS", "bazel-testlogs")
    folder = os.path.join(logs, label.lstrip("/").replace(":", "/"))
    reports = glob.glob(os.path.join(folder, "test.xml"))
    reports += glob.glob(os.path.join(folder, "shard_*", "test.xml"))
    fresh = [path for path in reports if os.path.getmtime(path) >= since]
    counts = [count_file(path) for path in fresh]
    passed, failed, skipped = (sum(column) for column in zip(*counts)) if counts else (0, 1, 0)
    # A target without any case tests nothing, so it counts as failed.
    return (passed, failed, skipped) if passed + failed + skipped else (0, 1, 0)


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
        if counts[1]:
            print(f"  failed: {label} ({counts[1]} of {sum(counts)} cases)", file=sys.stderr)
        total = [a + b for a, b in zip(total, counts)]
    passed, failed, skipped = total
    if skipped:
        print(f"{skipped} skipped, for the reasons above")
    print(f"{passed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
