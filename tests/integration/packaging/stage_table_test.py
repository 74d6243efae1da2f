"""Proves that every test belongs to a stage of tools/dev/stages.txt, and tests what counts as a
stage's input. Bazel is only asked; nothing is built."""

import ast
import re
import subprocess
import sys
import unittest
from pathlib import Path

import case_report

ROOT = Path(__file__).resolve().parents[3]
sys.path += [str(ROOT / "tools/dev"), str(ROOT / "tests/releases")]

import stages  # noqa: E402
from release import all_releases  # noqa: E402
from stage_inputs import names_of, without_comments  # noqa: E402

STAGES = stages.parse((ROOT / stages.TABLE).read_text())
THIS_FILE = str(Path(__file__).resolve().relative_to(ROOT))
TEST_FILE = re.compile(r"(_test\.(cc|go|py|sh)|Test\.java)$")
# The stages of the libraries run all tests of these folders.
WHOLE = ("client/go/", "client/java/src/test/", "client/python/tests/")
# Go and Java name these by their folder or class, in the scripts of tests/integration/clients.
NAMED_BY = {"client/examples/go/controlplane/": "./controlplane",
            "client/examples/go/locks/": "./locks", "tests/bench/peers/go/loop/": "peers/go/loop",
            "tests/bench/call_load/": "tests/bench/call_load",
            "tests/bench/peers/kafka/LoopTest.java": "LoopTest",
            "tests/valkeyrie/": "tests/valkeyrie"}


def shell(script):
    prelude = "source tools/dev/common.bash; source tools/dev/stages.bash; use_bazel"
    return subprocess.check_output(["bash", "-euo", "pipefail", "-c", f"{prelude}; {script}"],
                                   cwd=ROOT, text=True).split()


def query(expression):
    return set(shell(f"bazel query --noshow_progress --ui_event_filters=-info '{expression}'"))


def targets_of(commands):
    """Runs the commands with a bazel_tests that only lists its tests."""
    return set(shell("""
        needs_namespaces() { :; }
        check() { "${@:2}"; }
        bazel_tests() {
          local tags="$1"
          while [[ "$1" != -- ]]; do shift; done
          tools/dev/count_cases.py --list --tags="${tags}" "$@"
        }
        """ + "\n".join(commands)))


def code_of(path):
    """The text of a script without comments. Of Python, only the imports and the string literals
    that are no docstrings."""
    text = (ROOT / path).read_text()
    if not path.endswith(".py"):
        return re.sub(r"(?m)^\s*#.*", "", text)
    nodes = list(ast.walk(ast.parse(text)))
    docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
    return " ".join([f"{node.name}.py" for node in nodes if isinstance(node, ast.alias)] +
                    [str(node.value) for node in nodes
                     if isinstance(node, ast.Constant) and node not in docstrings])


def reached(files):
    """The scripts that the table names, those that these name, and so on, with all their code."""
    scripts = {path for path in files
               if re.search(r"^tests/.*(_test\.(py|sh)|_cases\.py)$|^tools/dev/[a-z-]+\.sh$", path)}
    scripts.discard(THIS_FILE)
    found, code = set(), code_of(stages.TABLE) + code_of("tools/dev/stages.bash")
    names = {f"{verb}.sh" for verb in re.findall(r"\./dev ([a-z-]+)", code)}
    while True:
        names.update(re.findall(r"[\w-]+\.(?:py|sh)", code))
        new = {path for path in scripts - found if Path(path).name in names}
        if not new:
            return found, code
        found |= new
        code += " ".join(map(code_of, new))


class StageTableTest(unittest.TestCase):
    maxDiff = None

    def test_every_bazel_test_is_in_a_stage(self):
        commands = [stage.command for stage in STAGES
                    if re.match(r"(needs_namespaces; )?(bazel_tests|integration) ", stage.command)]
        commands += re.findall(r"(?m)^.* bazel_tests .*$", code_of("tools/dev/lint.sh"))
        self.assertEqual(query("tests(//...)") - targets_of(commands), set())

    def test_every_test_file_is_in_a_bazel_test_or_is_run_by_a_stage(self):
        files = shell("git -c safe.directory='*' ls-files")
        # That group holds all scripts of its folder, so only the names of the targets count there.
        labels = query('kind("source file", deps(tests(//...)) - deps(//tests/releases:scripts))')
        covered = {label[2:].replace(":", "/") for label in labels}
        covered |= {f"tests/releases/{label.split(':')[1]}.py"
                    for label in query("tests(//tests/releases/...)")}
        scripts, code = reached(files)
        covered |= scripts | {THIS_FILE}
        folders = WHOLE + tuple(path for path, name in NAMED_BY.items() if name in code)
        self.assertEqual([path for path in files if TEST_FILE.search(path)
                          and path not in covered and not path.startswith(folders)], [])

    def test_upgrades_begin_at_the_newest_release(self):
        (newest,) = shell('echo "${NEWEST_RELEASE}"')
        self.assertEqual(newest, all_releases()[-1].name, "set NEWEST in tests/releases/defs.bzl")

    def test_each_name_of_the_gate_is_a_test(self):
        names = re.findall(r'(?m)^    "(\w+)/(\w+_test)",$', code_of("tests/integration/defs.bzl"))
        self.assertTrue(names)
        self.assertLessEqual({f"//tests/integration/{folder}:{name}" for folder, name in names},
                             targets_of(["bazel_tests gate -- //tests/..."]))

    def test_no_two_stages_run_maven_at_the_same_time(self):
        lanes = {stage.lane for stage in STAGES
                 if re.search("use_java|needs_languages|java_client", stage.command)}
        self.assertEqual(lanes - {"alone"}, {"timed"})

    def test_names_of_stages_and_tiers_differ(self):
        words = [stage.name for stage in STAGES] + list({stage.tier for stage in STAGES})
        self.assertCountEqual(words, set(words))


class InputsTest(unittest.TestCase):
    def test_each_word_of_reads_includes_a_file(self):
        files = subprocess.check_output(["git", "-c", "safe.directory=*", "ls-files"], cwd=ROOT,
                                        text=True).splitlines()
        words = {word for stage in STAGES for word in stage.reads} - {"all", "-"}
        self.assertEqual(words.difference(*map(names_of, files)), set())

    def test_a_line_comment_is_no_input(self):
        for code in (b"int a;", b'f("//", \'"\');', b'f(R"x(\n)"\n)x");', b"f(1'000);", b"/*a=*/1"):
            commented = b'  // It\'s R"(.\n%s  // It\'s "so".\n// )"\n' % code
            self.assertEqual(without_comments(commented), code + b"\n")

    def test_text_that_resembles_a_comment_is_an_input(self):
        for code in (b'"http://a"', b'"\\"//a"', b'R"(\n// a\n)"', b'u8R"x()"\n// a\n)x"',
                     b'\'"\', "//a"', b"1'0, \"'//a\"", b"/*\n// */ a();", b"// a \\\nb();",
                     b"#define A \\\n// a\nb();", b"// a\rb();", b"#include <a//b.h>"):
            self.assertEqual(without_comments(code + b"\n"), code + b"\n")


if __name__ == "__main__":
    case_report.main()
