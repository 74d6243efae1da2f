"""Compares the documents with the code. For example, links must lead to files, the tests behind the
guarantees must exist, and the table of errors must agree with the schema."""

import glob
import os
import re
import unittest

import case_report

# Bazel runs this file through a symbolic link, which leads to the whole tree.
ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
LINK = re.compile(r"\[([^\]]*)\]\(([^)#\s]+)[^)]*\)")
CODES = {
    "CANCELLED", "UNKNOWN", "INVALID_ARGUMENT", "DEADLINE_EXCEEDED", "NOT_FOUND", "ALREADY_EXISTS",
    "PERMISSION_DENIED", "RESOURCE_EXHAUSTED", "FAILED_PRECONDITION", "ABORTED", "OUT_OF_RANGE",
    "UNIMPLEMENTED", "INTERNAL", "UNAVAILABLE", "DATA_LOSS", "UNAUTHENTICATED",
}


def read(path):
    with open(os.path.join(ROOT, path), encoding="utf-8") as stream:
        return stream.read()


def has_case(path, name):
    """Whether a file of tests has a case with this name. The name may be that of a test, of its
    suite, of an invariant that the file reports, or of a kind of violation that it expects."""
    case = rf"\bTEST(?:_F|_P)?\((?:\w+,\s*{name}|{name},\s*\w+)\)|^ *def {name}\("
    reported = rf"\bReport\(\"{name}\"|\w+::{name}\b" if re.match(r"[A-Z]\d|k[A-Z]", name) else None
    return any(pattern and re.search(pattern, read(path), re.MULTILINE)
               for pattern in (case, reported))


def promises():
    """The bullets of guarantees.md, except those in the section about what is not promised."""
    text = read("docs/guarantees.md").split("\n## Not promised")[0]
    paragraphs = re.split(r"\n(?=\* |\n)", text)
    return [paragraph for paragraph in paragraphs if paragraph.startswith("* ")]


class GuaranteesTest(unittest.TestCase):
    def test_every_promise_names_a_test(self):
        self.assertGreater(len(promises()), 20)
        for promise in promises():
            self.assertTrue(LINK.search(promise), promise)

    def test_every_named_test_exists(self):
        for promise in promises():
            for words, target in LINK.findall(promise):
                path = os.path.normpath(os.path.join("docs", target))
                name, case = words.split()
                if name != "simulator":
                    self.assertEqual(name, os.path.splitext(os.path.basename(path))[0], words)
                self.assertTrue(has_case(path, case), f"{path} has no {case}")

    def test_a_test_that_is_gone_is_noticed(self):
        self.assertTrue(has_case("tests/integration/failover_test.cc", "AllKilledAtOnce"))
        self.assertFalse(has_case("tests/integration/failover_test.cc", "AllKilledAtOnc"))
        # A function of the file is not a test case.
        self.assertFalse(has_case("tests/integration/failover_test.cc", "AwaitAcks"))


class LinksTest(unittest.TestCase):
    def test_links_lead_to_files(self):
        documents = ["README.md", "client/examples/README.md", "deploy/README.md"]
        documents += ["proto/README.md"]
        documents += [os.path.relpath(path, ROOT) for path in glob.glob(f"{ROOT}/docs/**/*.md",
                                                                        recursive=True)]
        for document in documents:
            for _, target in LINK.findall(read(document)):
                if "://" not in target:
                    path = os.path.join(ROOT, os.path.dirname(document), target)
                    self.assertTrue(os.path.exists(path), f"{document}: {target}")


    def test_named_paths_exist(self):
        documents = ["README.md", "deploy/README.md", "client/examples/README.md"]
        documents += ["docs/api.md", "docs/guarantees.md", "docs/operations.md"]
        for document in documents:
            for path in re.findall(r"`((?:client|deploy|proto|tests)/[\w./-]+)`", read(document)):
                there = [os.path.exists(os.path.join(ROOT, path + end)) for end in ("", ".py")]
                self.assertTrue(any(there), f"{document}: {path}")


def quotes(document):
    """Yields (path, lines) for each indented block below a link to a program, up to the next link
    or heading. The lines must be a part of that program. api_examples.py tests the calls of
    grpcurl."""
    path = None
    for paragraph in re.split(r"\n\n+", read(document)):
        if paragraph.startswith("    "):
            if path is not None:
                yield path, [line.strip() for line in paragraph.split("\n")]
            continue
        links = LINK.findall(paragraph)
        found = [target for _, target in links if re.search("client/(examples|quorumctl)/", target)]
        if paragraph.startswith("#") or found:
            path = os.path.join(os.path.dirname(document), found[-1]) if found else None


class QuotesTest(unittest.TestCase):
    def test_blocks_are_in_the_programs_that_they_are_taken_from(self):
        found = list(quotes("docs/api.md"))
        self.assertGreater(len(found), 12)
        for path, lines in found:
            program = "\n".join(line.strip() for line in read(path).split("\n"))
            self.assertIn("\n".join(lines), program, path)


class OperationsTest(unittest.TestCase):
    def test_metrics_with_an_alarm_exist(self):
        source = read("service/server/health/metrics.cc")
        metrics = set(re.findall(r'"((?:quorum|process)_\w+)"', source))
        named = set(re.findall(r"\b((?:quorum|process)_\w+)", read("docs/operations.md")))
        self.assertGreater(len(named), 8)
        self.assertLessEqual(named, metrics)

    def test_flags_exist(self):
        text = read("service/server/cli/flags.cc")
        flags = set(re.findall(r"(?:DEFINE_\w+|QUORUM_NUMBER_FLAG)\(\s*(\w+),", text))
        flags.add("flagfile")
        flags |= {f"no{flag}" for flag in re.findall(r"DEFINE_bool\(\s*(\w+),", text)}
        for document in ("docs/operations.md", "deploy/README.md"):
            table = read(document)
            named = re.findall(r"`--([a-z-]+)", table)
            self.assertTrue(named)
            self.assertLessEqual({name.replace("-", "_") for name in named}, flags, document)


class BadInputTest(unittest.TestCase):
    def test_every_token_of_the_daemon_is_listed(self):
        tokens = set()
        for header in ("storage/layout/store_error.h", "service/server/process/exit.h"):
            found = re.findall(r'constexpr char k\w+\[\] = "([A-Z_]+)";', read(header))
            self.assertGreater(len(found), 5, header)
            tokens |= set(found)
        # The line about a failed CHECK is a literal, because it must not need memory.
        literals = re.findall(r'FATAL reason=([A-Z_]+) ', read("service/server/process/exit.cc"))
        self.assertTrue(literals)
        tokens |= set(literals)
        listed = set(re.findall(r"\b[A-Z]+(?:_[A-Z]+)*\b", read("docs/bad-input.md")))
        self.assertLessEqual(tokens, listed)


class ErrorsTest(unittest.TestCase):
    def test_the_table_of_errors_is_that_of_the_schema(self):
        schema = read("proto/quorum/v1/error.proto").split("enum ErrorReason {")[1]
        wanted = {}
        for comment, reason in re.findall(
            r"((?:  // .*\n)+)  ERROR_REASON_(\w+) = [1-9]\d*;", schema
        ):
            wanted[reason] = set(re.findall(r"[A-Z_]{5,}", comment.split(":")[0])) & CODES
        rows = re.findall(r"^\| ([A-Z_]+) \| ([A-Z_, ]+) \|", read("docs/api.md"), re.MULTILINE)
        self.assertEqual({reason: set(codes.split(", ")) for reason, codes in rows}, wanted)


if __name__ == "__main__":
    case_report.main()
