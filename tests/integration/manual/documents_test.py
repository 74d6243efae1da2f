"""Compares the documents with the code. For example, links must lead to files, the tests behind the
guarantees must exist, and the table of errors must agree with the schema."""

import glob
import os
import re
import subprocess
import unittest

import case_report
import tables
from tables import anchor

# Bazel runs this file through a symbolic link, which leads to the whole tree.
ROOT = os.path.normpath(os.path.join(os.path.realpath(__file__), "../../../.."))
LINK = re.compile(r"\[([^\[\]]*)\]\(([^)#\s]+)[^)]*\)")
SCREEN_LINES = 50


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


def bullets(text):
    return [part for part in re.split(r"\n(?=\* |\n)", text) if part.startswith("* ")]


def promises():
    """Yields a folder and a bullet: the promises of guarantees.md, testing.md and SECURITY.md."""
    for bullet in bullets(read("docs/guarantees.md").split("\n## Not promised")[0]):
        yield "docs", bullet
    for bullet in bullets(sections("docs/internals/testing.md")["Further guarantees"]):
        yield "docs/internals", bullet
    for bullet in bullets(read("SECURITY.md")):
        yield ".", bullet


def named_tests(promise):
    return [link for link in LINK.findall(promise) if not link[1].endswith(".md")]


class GuaranteesTest(unittest.TestCase):
    def test_every_promise_names_a_test(self):
        self.assertGreater(len(list(promises())), 20)
        for _, promise in promises():
            self.assertTrue(named_tests(promise), promise)

    def test_every_named_test_exists(self):
        for folder, promise in promises():
            for words, target in named_tests(promise):
                path = os.path.normpath(os.path.join(folder, target))
                name, case = words.split()
                if name != "simulator":
                    self.assertEqual(name, os.path.splitext(os.path.basename(path))[0], words)
                self.assertTrue(has_case(path, case), f"{path} has no {case}")

    def test_a_test_that_is_gone_is_noticed(self):
        self.assertTrue(has_case("tests/integration/cluster/failover_test.cc", "AllKilledAtOnce"))
        self.assertFalse(has_case("tests/integration/cluster/failover_test.cc", "AllKilledAtOnc"))
        # A function of the file is not a test case.
        self.assertFalse(has_case("tests/integration/cluster/failover_test.cc", "AwaitAcks"))


def files():
    """The files of the repository, without those that others have written or that are generated."""
    listed = subprocess.check_output(
        ["git", "-c", "safe.directory=*", "ls-files", "--cached", "--others", "--exclude-standard"],
        cwd=ROOT, text=True)
    foreign = re.compile(r"^third_party/grpc_proto/|\.pb\.go$|^tests/releases/[0-9a-f]{7}/")
    return [path for path in listed.splitlines() if not foreign.search(path) and exists(path)]


def exists(path):
    return os.path.exists(os.path.join(ROOT, path))


def pages(folder=""):
    return [path for path in files() if path.startswith(folder) and path.endswith(".md")]


def manual():
    """The pages that state the present. Decisions and the changelog may name what is gone."""
    return [page for page in pages() if not page.startswith(("docs/adr/", "CHANGELOG"))]


def sections(page):
    """The text below each heading of a page, up to the next heading."""
    _, *parts = re.split(r"^#+ (.*)\n", read(page), flags=re.MULTILINE)
    return dict(zip(parts[::2], parts[1::2], strict=True))


def broken_links(path, text):
    for target, place in re.findall(r"\]\(([^)#\s:]*)(?:#([^)\s]+))?\)", text):
        page = os.path.normpath(os.path.join(os.path.dirname(path), target)) if target else path
        if not exists(page) or (place and place not in map(anchor, sections(page))):
            yield f"{path}: {target}#{place}"


def broken_citations(path, text):
    """A citation names a page from the root or from the folder of its file, and then perhaps
    headings in quotes. It names no number of a section."""
    text = re.sub(r"\s*\n\s*(?://|#)?\s*", " ", LINK.sub("", text))
    citation = r'(?<![\w/.*"{}-])([\w/-]+\.md)\b`?((?:, "[A-Z][^"]*")*)(,? (?:section )?\d)?'
    for name, headings, number in re.findall(citation, text):
        found = list(filter(exists, (os.path.join(os.path.dirname(path), name), name)))
        wanted = set(re.findall(r'"([^"]*)"', headings))
        if number or not any(wanted <= set(sections(page)) for page in found):
            yield f"{path}: {name}{headings}{number}"


def missing_paths(path, text):
    """Paths and Bazel labels from the root. A name may lack the ending of its file."""
    top = r"(?:\.ci|base|client|deploy|docs|proto|service|storage|tests|third_party|tools)"
    start = rf"(?:(?<=`)|(?<=`//))({top}/[\w./-]*\w)(?=[`:])"
    comment = rf"(?<![\w/.\"<-])({top}/[\w/-]+\.(?:h|cc|py|sh|proto|bzl))\b"
    if path.endswith(".md"):
        names = re.findall(start, text)
    else:
        names = re.findall(comment, "\n".join(re.findall(r"(?m)(?:^|\s)(?://|#) (.*)", text)))
    for name in names:
        places = (name, os.path.join(os.path.dirname(path), name))
        if not any(exists(place + end) for place in places for end in ("", ".h", ".cc", ".py")):
            yield f"{path}: {name}"


class ReferencesTest(unittest.TestCase):
    maxDiff = None

    def check(self, faults, paths):
        self.assertEqual([fault for path in paths for fault in faults(path, read(path))], [])

    def sources(self):
        endings = (".h", ".cc", ".proto", ".py", ".sh", ".bash", ".bazel", ".bzl", ".yaml", ".go",
                   ".txt", "WORKSPACE")
        # These tests contain wrong references on purpose.
        exempt = ("tests/integration/manual/documents_test.py", "tests/tidy/tidy_test.py")
        return [path for path in files() if path.endswith(endings) and path not in exempt]

    def test_links_lead_to_files_and_headings(self):
        self.check(broken_links, pages())

    def test_cited_pages_and_headings_exist(self):
        self.check(broken_citations, self.sources() + pages())

    def test_released_headings_stay(self):
        # findings_test.cc checks the findings of `quorumctl doctor` against the same file.
        released = set(re.findall(r"(?m)^[^#\n].*",
                                  read("tests/client/quorumctl/released_headings.txt")))
        self.assertEqual(released - set(sections("docs/operations/troubleshooting.md")), set())
        alerts = re.findall(r'runbook: .*?"(.*)"', read("deploy/chart/monitoring/rules.yaml"))
        self.assertTrue(alerts)
        self.assertEqual(set(alerts) - released, set())

    def test_named_paths_exist(self):
        self.check(missing_paths, self.sources() + manual())

    def test_wrong_references_are_noticed(self):
        page = "docs/internals/protocol.md"
        for faults, path, right, wrong in [
            (broken_links, "a.md", f"[a]({page}#vote)", f"[a]({page}#votes)"),
            (broken_links, "docs/a.md", "[a](api.md)", "[a](docs/api.md)"),
            (broken_citations, "a.h", f'// {page}, "High\n// watermark"', f'// {page}, "Rounds"'),
            (broken_citations, "a.h", f"// ({page})", f"// ({page} 8.6)"),
            (broken_citations, "a.h", f"// {page}", "// protocol.md"),
            (missing_paths, "a.md", "`service/raft/replica.h`", "`service/replica.h`"),
            (missing_paths, "a.h", "// See service/raft/replica.h.", "// See service/replica.h."),
        ]:
            self.assertEqual(list(faults(path, right)), [])
            self.assertEqual(len(list(faults(path, wrong))), 1, wrong)

    def test_the_readme_leads_to_every_page(self):
        linked = {target for _, target in LINK.findall(read("README.md"))}
        self.assertEqual({page for page in manual() if page.startswith("docs/")} - linked, set())

    def test_each_question_of_the_readme_is_answered_on_one_screen(self):
        questions = re.findall(r"\[[^\]]*\?\]\((.*?)#(.*?)\)", read("README.md"))
        self.assertGreaterEqual(len(questions), 6)
        for page, place in questions:
            text, = (text for title, text in sections(page).items() if anchor(title) == place)
            self.assertLessEqual(text.count("\n"), SCREEN_LINES, f"{page}#{place}")

    def test_commands_of_dev_exist(self):
        # This covers the commands that take too long to be run by a test.
        for page in manual():
            for verb, flags in re.findall(r"\./dev ([a-z][a-z-]+)((?: --[^\s`]+)*)", read(page)):
                script = f"tools/dev/{verb}.sh"
                self.assertTrue(exists(script), f"{page}: ./dev {verb}")
                if verb in ("bench", "down", "lint", "test", "up"):
                    source = "tests/bench/driver/options.py" if verb == "bench" else script
                    for flag in re.findall(r"--[a-z-]+", flags):
                        self.assertIn(flag, read(source), f"{page}: {verb}")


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
        programs = "client/(examples|go|quorumctl)/"
        found = [target for _, target in links if re.search(programs, target)]
        if paragraph.startswith("#") or found:
            path = os.path.join(os.path.dirname(document), found[-1]) if found else None


class QuotesTest(unittest.TestCase):
    def test_blocks_are_in_the_programs_that_they_are_taken_from(self):
        found = [quote for page in pages("docs/clients") for quote in quotes(page)]
        self.assertGreater(len(found), 8)
        for path, lines in found:
            program = "\n".join(line.strip() for line in read(path).split("\n"))
            self.assertIn("\n".join(lines), program, path)

    def test_go_blocks_of_the_first_pages_are_in_their_examples(self):
        def stripped(text):
            return "\n".join(line.strip() for line in text.splitlines())

        for page, program in (("README.md", "controlplane"), ("docs/tutorial.md", "scheduler"),
                              ("docs/start.md", "deploy"), ("docs/machine.md", "locks")):
            files = glob.glob(f"client/examples/go/{program}/*.go", root_dir=ROOT)
            blocks = re.findall(r"(?s)```go\n(.*?)```", read(page))
            self.assertTrue(blocks)
            for part in (part for block in blocks for part in block.split("// ...\n")):
                self.assertIn(stripped(part), stripped("".join(map(read, files))))


class OperationsTest(unittest.TestCase):
    def test_metrics_with_an_alarm_exist(self):
        source = read("service/server/health/metrics.cc")
        metrics = set(re.findall(r'"((?:quorum|process)_\w+)"', source))
        text = "".join(map(read, pages("docs/operations/")))
        named = set(re.findall(r"\b((?:quorum|process)_\w+)", text))
        self.assertGreater(len(named), 8)
        # The Python package has the same prefix.
        self.assertLessEqual(named - {"quorum_client"}, metrics)

    def test_the_table_of_metrics_is_complete(self):
        page = read("docs/operations/metrics.md")
        self.assertCountEqual(
            re.findall(r"^\| `(\w+)` \| (?:counter|gauge|histogram) ", page, re.MULTILINE),
            re.findall(r'"((?:quorum|process)_\w+)"', read("service/server/health/metrics.cc")))

    def test_no_example_gives_a_key_and_a_partition(self):
        # `get` would look for the key in the partition of its hash.
        for page in ["README.md", *pages("docs/operations/"), "docs/start.md", "docs/tutorial.md"]:
            self.assertEqual(re.findall(r"append [\w.-]+:\d+ .*--key.*", read(page)), [], page)

    def test_only_owners_whose_effects_are_all_in_the_log_get_a_short_grace(self):
        commands = "".join(map(read, manual())).replace("\\\n", "")
        topics = re.findall(r"topic create (\S+) .*lead\.grace\.ms", commands)
        # The tutorial's scheduler and the pipeline.
        self.assertEqual(set(topics), {"jobs", "receipts"})

    def test_the_rule_for_retries_is_that_of_the_libraries(self):
        rows = re.findall(r"(?m)^(\S+) +([A-Z_]+) +retry ",
                          read("tests/vectors/retry_verdicts.txt"))
        codes = {code for reason, code in rows if reason == "-"}
        reasons = {reason for reason, code in rows if code not in codes}
        rule = "".join(bullets(sections("docs/errors.md")["When to retry"]))
        named = set(re.findall(r"\b[A-Z_]{3,}\b", rule))
        self.assertEqual(named, codes | reasons)

    def test_the_pages_install_this_version(self):
        version = re.search(r'"(\d+\.\d+\.\d+)"', read("client/version.h"))[1]
        named = r"(?:quorum[-:]|quorum-client[-:]|Status:\*\* version )(\d+\.\d+\.\d+)"
        self.assertEqual(set(re.findall(named, "".join(map(read, manual())))), {version})

    def test_flags_exist(self):
        text = read("service/server/cli/flags.cc") + read("service/server/cli/size_flags.cc")
        flags = set(re.findall(r'(?:Flag\(|return \{)\s*"(\w+)",', text))
        flags |= {"flagfile", "help"}
        flags |= {f"no{flag}" for flag in re.findall(r'BoolFlag\(\s*"(\w+)",', text)}
        for document in pages("docs/operations/") + ["docs/reference.md", "deploy/README.md"]:
            named = re.findall(r"`--([a-z-]+)", read(document))
            if document == "docs/reference.md":
                # This page has the flags of quorumctl too.
                client = "".join(read(path) for path in files()
                                 if re.fullmatch(r"client/quorumctl/.*\.cc", path))
                named = [name for name in named if f'"--{name}"' not in client]
            self.assertLessEqual({name.replace("-", "_") for name in named}, flags, document)


class ExitCodesTest(unittest.TestCase):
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
        listed = set(re.findall(r"\b[A-Z]+(?:_[A-Z]+)*\b", read("docs/reference.md")))
        self.assertLessEqual(tokens, listed)

    def test_the_codes_of_quorumctl_are_those_of_the_program(self):
        source = read("client/quorumctl/cli/command_line.cc")
        listed = source.split("Exit codes:")[1].split(')";')[0]
        self.assertEqual(re.findall(r"^ +(\d+)  ", listed, re.MULTILINE),
                         re.findall(r"k\w+ = (\d+),", read("client/quorumctl/cli/exit_code.h")))


class GeneratedTablesTest(unittest.TestCase):
    def test_the_tables_are_current(self):
        for page, text in tables.from_sources().items():
            self.assertEqual(read(page), text, f"{page} is old; run ./dev generate")

    def test_the_table_of_errors_has_every_reason_with_a_code(self):
        reasons = re.findall(r"ERROR_REASON_(\w+) = [1-9]", read("proto/quorum/v1/error.proto"))
        rows = re.findall(r"(?m)^\| ([A-Z_]+) \| [A-Z_]{5,}\b", read("docs/errors.md"))
        between_nodes = ["FENCED_INCARNATION", "INCONSISTENT_FOUNDING", "WRONG_PORT"]
        self.assertCountEqual(rows + between_nodes, reasons)


if __name__ == "__main__":
    case_report.main()
