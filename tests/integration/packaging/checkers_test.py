"""Tests that ./dev lint tells new files from old ones, and that each checker can fail."""

import json
import pathlib
import shutil
import subprocess
import tempfile
import unittest

import case_report

ROOT = pathlib.Path(__file__).resolve().parents[3]
GIT = "git -c user.name=test -c user.email=test@example.com"


class TreeCase(unittest.TestCase):
    def setUp(self):
        self.tree = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def shell(self, script, code=0):
        done = subprocess.run(["bash", "-o", "pipefail", "-ec", script], cwd=self.tree, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout


class NewFilesTest(TreeCase):
    def test_a_file_that_was_moved_and_rewritten_is_old(self):
        self.shell(f"""
            git init -q; seq 100 >kept; seq 200 300 >moved; git add .; {GIT} commit -qm old
            git tag old; git mv moved renamed; {GIT} commit -qm move
            seq 400 500 >renamed; seq 600 700 >added; git add .; {GIT} commit -qm rewrite
            git mv renamed staged; git mv added added-and-moved; echo text >untracked
        """)
        found = self.shell(f"{ROOT}/tools/dev/new_files.py old")
        self.assertEqual(found.split(), ["added-and-moved", "untracked"])
        self.shell(f"{ROOT}/tools/dev/new_files.py 13b958d", code=3)


class CheckersTest(TreeCase):
    def setUp(self):
        super().setUp()
        shutil.copytree(ROOT / "tools", self.tree / "tools")
        shutil.copytree(ROOT / "third_party/toolchain", self.tree / "third_party/toolchain")
        for name in ("ruff.toml", ".clang-tidy"):
            shutil.copy(ROOT / name, self.tree)

    def check(self, command, name, good, bad, *findings):
        sources = "source tools/dev/common.bash; source tools/dev/checkers.bash"
        script = f"{sources}; {command} || exit 1"
        (self.tree / name).write_text(good)
        self.shell(script)
        (self.tree / name).write_text(bad)
        output = self.shell(script, code=1)
        for finding in findings:
            self.assertIn(finding, output)

    def test_ruff(self):
        self.check("check_ruff a.py", "a.py", "print(1)\n", "print(b)\n", "F821")

    def test_mypy(self):
        self.check("check_mypy a.py", "a.py", "a: int = 1\n", "def f(): pass\n", "no-untyped-def")

    def test_eslint(self):
        self.check("check_eslint a.js", "a.js", "console.log(1);\n", "console.log(b);\n",
                   "no-undef")

    def test_typescript(self):
        (self.tree / "page").mkdir()
        shutil.copy(ROOT / "client/quorumctl/console/tsconfig.json", self.tree)
        self.check("check_typescript .", "page/a.js", "Math.abs(1);\n", "Math.abs('1');\n",
                   "TS2345")

    def test_gofmt(self):
        self.check("check_gofmt a.go", "a.go", "package a\n", "package  a\n", "-package  a")

    def test_go_has_no_findings_in_the_old_file_of_a_package(self):
        (self.tree / "go.mod").write_text("module example.com/a\n\ngo 1.19\n")
        (self.tree / "old.go").write_text("package a\n\nfunc unused() {}\n")
        bad = 'package a\n\nimport "fmt"\n\nfunc f() { fmt.Printf("%d", "text") }\n'
        (self.tree / "clean.go").write_text("package a\n")
        self.check("check_go clean.go new.go", "new.go", "package a\n", bad, "Printf format %d",
                   "U1000")

    def fake_compile_commands(self):
        (self.tree / "tools/dev/compile-commands.sh").write_text("#!/bin/bash\n")
        command = {"directory": str(self.tree), "file": "a.cc", "command": "clang++ -c a.cc"}
        (self.tree / "compile_commands.json").write_text(json.dumps([command]))

    def test_clang_tidy_names_the_file_of_a_finding_in_a_unit(self):
        self.fake_compile_commands()
        for name in ("b.cc", "b.h"):
            # a.cc changes each time, because a text that has passed joins no unit.
            (self.tree / "a.cc").write_text(f"// {self.tree} {name}\n")
            self.check(f"echo // >>a.cc; check_clang_tidy a.cc {name}", name, "int* F();\n",
                       "inline int* F() { return 0; }\n", f"{name}:1:", "modernize-use-nullptr")

    def test_clang_tidy_separates_sources_whose_local_names_clash(self):
        self.fake_compile_commands()
        good = f"// {self.tree}\nstatic int* local = nullptr;\n"
        for name in ("a.cc", "b.cc"):
            (self.tree / name).write_text(f"// {name}\n{good}")
        self.check("echo // >>a.cc; echo // >>b.cc; check_clang_tidy a.cc b.cc c.cc", "c.cc", good,
                   good.replace("nullptr", "0"), "c.cc:2:", "modernize-use-nullptr")

    def test_clang_tidy_finds_the_builtin_headers(self):
        self.fake_compile_commands()
        start = f"// {self.tree}\n#include <stddef.h>\n"
        self.check("check_clang_tidy a.cc", "a.cc", f"{start}size_t* F();\n",
                   f"{start}size_t* F() {{ return 0; }}\n", "modernize-use-nullptr")

    def test_clang_tidy_reads_a_header_with_its_source_and_alone(self):
        self.fake_compile_commands()
        (self.tree / "a.cc").write_text('#include "a.h"\n')
        for files in ("a.cc a.h", "a.h"):
            self.check(f"check_clang_tidy {files}", "a.h", "#pragma once\nint* F();\n",
                       "#pragma once\ninline int* F() { return 0; }\n", "modernize-use-nullptr")


if __name__ == "__main__":
    case_report.main()
