"""Tests .ci/run, ./dev test and ./dev qualify with a table of fake stages, in a folder whose name
has a space."""

import os
import re
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

import case_report
import yaml
from local_cluster import WAIT_SECONDS, wait_until

ROOT = Path(__file__).resolve().parents[3]
GOOD = "echo 2 passed, 0 failed"
EACH_TIER = [(f"{tier[0]} {tier} -", GOOD)
             for tier in ("test", "gate", "full", "brief", "release", "named")]
# Uses one second of CPU, however busy the machine is.
BURN = "python3 -c 'import time; any(time.process_time() > 1 for _ in iter(int, 1))'"
FAILING_CASES = """import unittest
class A(unittest.TestCase):
    def test_fails(self): self.fail()
    def test_passes(self): pass
    def test_raises(self): raise OSError
unittest.main()
"""
# The outputs of go test, Maven, Bazel's build, the simulator and the fault suite.
TOOL_FAILURES = {
    "--- FAIL: TestA (0.00s)\n    --- FAIL: TestA/b (0.00s)\nFAIL\nFAIL\tx/y\t0.003s\n":
        ["TestA", "TestA/b", "x/y"],
    "panic: test timed out after 1m0.5s\n\trunning tests:\n\t\tTestHangs (1m0s)\n": ["TestHangs"],
    "FAIL\tx/y [build failed]\n": ["x/y [build failed]"],
    "[ERROR] Tests run: 2, Failures: 1, Time elapsed: 0.1 s <<< FAILURE! -- in io.ATest\n"
    "[ERROR] io.ATest.fails -- Time elapsed: 0.011 s <<< FAILURE!\n"
    "[ERROR] io.ATest.each(int, String)[2] -- Time elapsed: 0 s <<< ERROR!\n":
        ["io.ATest.fails", "io.ATest.each"],
    "[ERROR] /my quorum/src/A.java:[3,9] cannot find symbol\n": ["A.java:[3,9] cannot find symbol"],
    "ERROR: /my quorum/a/BUILD.bazel:4:18: Compiling a/b.cc failed: (Exit 1): clang failed: x\n":
        ["Compiling a/b.cc failed"],
    "FAILED seed 7: two leaders\nFAILED: too many seeds leave checks out: x\n":
        ["seed 7: two leaders", "too many seeds leave checks out: x"],
    "ok calm (3 s)\nFAILED storm_go Traceback (most recent call last):\n": ["storm_go"],
}


def hang(name):
    return (f'if [[ -n ${{HANG:-}} ]]; then echo $$ >"$NOTES/{name}.pid"; '
            'until [[ -e "$NOTES/go" ]]; do sleep 0.2; done; fi')


class TreeCase(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.tree = self.folder / "my quorum"
        for name in (".ci", "tools/dev"):
            shutil.copytree(ROOT / name, self.tree / name)
        shutil.copy(ROOT / "dev", self.tree)
        self.write("tests/releases/defs.bzl", "")
        with (self.tree / "tools/dev/common.bash").open("a") as common:
            common.write("use() { :; }\nuse_bazel() { :; }\n")
        self.environment = os.environ | {"XDG_CACHE_HOME": str(self.folder / "cache"),
                                         "NOTES": str(self.folder), "CI": ""}

    def write(self, name, text):
        (self.tree / name).parent.mkdir(parents=True, exist_ok=True)
        (self.tree / name).write_text(text)

    def table(self, *rows):
        """A row begins with "NAME TIER READS [LANE]". Each stage also notes that it has started."""
        lines = []
        for head, command in rows:
            name, tier, reads, lane, *_ = *head.split(), "timed"
            lines += [f'{name} {tier} {lane} {reads} echo {name} >>"$NOTES/started"; {command}\n']
        self.write("tools/dev/stages.txt", "".join(lines))

    def started(self):
        """The stages that have started since the last call."""
        path = self.folder / "started"
        names = path.read_text().split() if path.exists() else []
        path.unlink(missing_ok=True)
        return names

    def call(self, *words):
        """Returns the exit code, and keeps the lines of the output."""
        done = subprocess.run(words, cwd=self.tree, env=self.environment, text=True, check=False,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.output, self.lines = done.stdout, done.stdout.splitlines()
        return done.returncode


class CiRunTest(TreeCase):
    def run_ci(self, first, second):
        """Returns the last line, and whether the exit code was 0."""
        self.table(("a test -", first), ("b gate -", second), ("c full -", "false"))
        code = self.call(".ci/run")
        return self.lines[-1], code == 0

    def test_counts_add_up(self):
        self.assertEqual(self.run_ci("echo 1 passed, 1 failed; echo 7 passed, 0 failed", GOOD),
                         ("9 passed, 0 failed", True))

    def test_skips_are_counted_with_their_reasons(self):
        packages = "PATH=/nowhere QUORUM_PACKAGES= install_packages haproxy; false"
        self.assertEqual(self.run_ci(f"echo 13 skipped, no root; {GOOD}", packages),
                         ("2 passed, 0 failed", True))
        self.assertRegex(self.output, r"(?m)^all .* 14\n\nskipped: a: 13 skipped, no root\n"
                                      r"skipped: b: .*packages: haproxy")

    def test_the_release_workflow_stops_at_a_gate_that_fails_or_skips(self):
        workflow = yaml.safe_load((ROOT / ".github/workflows/release.yaml").read_text())
        script, = (step["run"] for step in workflow["jobs"]["release"]["steps"]
                   if ".ci/run" in step.get("run", ""))
        # Only the flags of the workflow's shell matter here, and not its sudo.
        shell = re.search(r"(bash .*) \{0}", workflow["defaults"]["run"]["shell"])[1].split()
        self.environment["RUNNER_TEMP"] = str(self.folder)
        for command, publishes in [(GOOD, True), ("false", False), ("exit 77", False),
                                   (f"echo 1 skipped, no root; {GOOD}", False)]:
            with self.subTest(command):
                self.table(("a test -", command), ("b gate -", GOOD))
                self.assertEqual(self.call(*shell, "-c", script) == 0, publishes, self.output)

    def test_a_failure_counts_whatever_its_last_line_says_and_the_next_stage_runs(self):
        for command in ("false", "true", "echo 0 passed, 1 failed", "echo 0 passed, 0 failed",
                        "echo no network; exit 2", "kill -9 $$", f"false; {GOOD}", "once false",
                        "check one false; report", "echo 1 skipped, no root; exit 1",
                        "echo 0 passed, 1 failed; exit 77"):
            self.assertEqual(self.run_ci(command, GOOD), ("2 passed, 1 failed", False), command)
        self.assertEqual(self.run_ci(f"{GOOD}; exit 1", GOOD), ("4 passed, 1 failed", False))

    def test_each_flag_runs_its_tiers(self):
        self.table(*EACH_TIER)
        for flags, names in [("", "t"), ("--gate", "tg"), ("--all", "tgfb"), ("n r t", "trn"),
                             ("--all --without-default", "gfb")]:
            self.assertEqual(self.call("./dev", "test", *flags.split()), 0, self.output)
            self.assertEqual(self.started(), list(names))
        self.assertEqual((self.call("./dev", "test", "t", "x"), self.started()), (2, []))

    def test_bazel_fails_a_stage_by_its_exit_code_or_by_a_report(self):
        self.write("bin/bazel", '#!/bin/bash\n[[ $1 != query ]] || exec echo //a:b\n'
                                'echo "$*"; exit "$CODE"\n')
        (self.tree / "bin/bazel").chmod(0o755)
        self.environment["PATH"] = f"{self.tree}/bin:{self.environment['PATH']}"
        for code, case, expected in [(0, "", "3 passed, 0 failed"), (1, "", "2 passed, 1 failed"),
                                     (3, "", "3 passed, 1 failed"),
                                     (0, "<failure/>", "2 passed, 1 failed")]:
            self.write("bazel-testlogs/a/b/test.xml", f"<s><testcase>{case}</testcase></s>")
            os.utime(self.tree / "bazel-testlogs/a/b/test.xml", (1, 1))
            last, _ = self.run_ci(f"CODE={code} bazel_tests gate -- //a:b", GOOD)
            self.assertEqual(last, expected, self.output)
            self.assertIn("--nocache_test_results", self.output)

    def named_failures(self, command):
        """The lines before the counts. A stage that passes may print failures too."""
        self.run_ci(command, f"echo FAILED seed 1: a planted bug; {GOOD}")
        tail = self.output.rpartition("\n\n")[2].splitlines()
        self.assertRegex(tail.pop(), r"^\d+ passed, [1-9]\d* failed$")
        return [line.removeprefix("failed: a: ") for line in tail]

    def test_the_last_lines_name_the_failed_checks_and_python_cases(self):
        self.write("some_test.py", FAILING_CASES)
        self.assertEqual(
            self.named_failures("check one false; check two true; "
                                "check some_test.py python3 some_test.py; report"),
            ["one", "some_test.py", "A.test_raises", "A.test_fails"])

    def test_the_last_lines_name_the_failures_of_other_tools(self):
        for output, names in TOOL_FAILURES.items():
            self.write("output", output)
            self.assertEqual(self.named_failures("cat output; false"), names)

    def test_a_stage_that_names_no_test_is_quoted(self):
        self.assertEqual(self.named_failures("echo no network; exit 2"),
                         ["exit code 2, after the line: no network"])

    def test_the_last_lines_name_bazels_cases_timeouts_and_unbuilt_targets(self):
        self.write("bin/bazel", "#!/bin/bash\n[[ $1 != query ]] || exec echo //a:{b,c,d,e}\n"
                                "echo 'FAIL: test_x (__main__.P.test_x)'; exit 3\n")
        (self.tree / "bin/bazel").chmod(0o755)
        self.environment["PATH"] = f"{self.tree}/bin:{self.environment['PATH']}"
        for target, cases in {
            "b/shard_1_of_2": '<testcase classname="S" name="Bad"><failure/></testcase>'
                              '<testcase classname="S" name="Good"/>',
            "c": '<testcase name="__main__.P.test_x"><failure/></testcase>',
            "d": '<testcase name="a/d"><error message="Timed out"/></testcase>'
                 "<system-out>[ RUN      ] S.Quick\n[ RUN      ] S.Hangs\n</system-out>",
        }.items():
            self.write(f"bazel-testlogs/a/{target}/test.xml", f"<s>{cases}</s>")
        self.assertEqual(self.named_failures("bazel_tests gate -- //a:all"), [
            "//a:b S.Bad", "//a:c P.test_x", "//a:d Timed out in or after S.Hangs",
            "//a:e was not built, or has not run"])

    def cpu_seconds(self, stage):
        return int(re.search(rf"(?m)^--- {stage}: .* (\d+) s of CPU$", self.output)[1])

    def test_the_cpu_of_a_daemon_counts_for_the_stage_in_which_it_works(self):
        os.mkfifo(self.folder / "go")
        os.mkfifo(self.folder / "done")
        self.write("daemon", f'read <"$NOTES/go"; {BURN}; {BURN}; echo >"$NOTES/done"')
        self.run_ci(f"setsid --fork bash daemon &>/dev/null; {GOOD}",
                    f'echo >"$NOTES/go"; read <"$NOTES/done"; {GOOD}')
        self.assertLess(self.cpu_seconds("a"), 2)
        self.assertIn(self.cpu_seconds("b"), (2, 3))

    def test_a_bazel_server_that_ran_before_counts_and_a_stranger_does_not(self):
        for name, workspace in (("a", self.folder), ("b", self.tree)):
            os.mkfifo(pipe := self.folder / name)
            script = f'read <"$0"; {BURN}; {BURN}; echo >"$0"; read'
            self.enterContext(subprocess.Popen(
                ["bash", "-c", script, pipe, f"--workspace_directory={workspace}"],
                stdin=subprocess.PIPE))
        self.run_ci(*(f'echo >"$NOTES/{name}"; read <"$NOTES/{name}"; {GOOD}' for name in "ab"))
        self.assertLess(self.cpu_seconds("a"), 2)
        self.assertIn(self.cpu_seconds("b"), (2, 3))

    def test_qualify_says_that_a_source_archive_has_no_commit(self):
        self.assertEqual(self.call("./dev", "qualify"), 1)
        self.assertIn("needs a clone", self.output)


class CommitCase(TreeCase):
    def commit(self):
        script = "git init -q; git add .; git -c user.name=a -c user.email=a@a.example commit -qm."
        self.assertEqual(self.call("bash", "-ec", script), 0, self.output)

    def qualify(self, *words):
        """Returns the exit code, and the stages that have started."""
        return self.call("./dev", "qualify", *words), self.started()


class QualifyTest(CommitCase):
    def test_a_change_repeats_only_the_stages_that_read_the_file(self):
        self.table(("a gate -", GOOD), ("pages full docs/*,log", GOOD), ("soak release soak", GOOD))
        self.commit()
        self.assertEqual(self.qualify("--status"), (1, []))
        self.assertEqual(self.qualify("soak"), (0, ["soak"]))
        self.assertEqual(self.qualify("--status"), (1, []))
        self.assertEqual(self.qualify(), (0, ["pages"]))
        for name, again in [("docs/a README.md", ["pages"]), ("service/a.cc", ["pages", "soak"]),
                            ("tests/soak/a.py", ["soak"]), ("tests/integration/log/a", ["pages"]),
                            ("tests/integration/run.sh", ["pages", "soak"]),
                            ("tests/integration/harness/a.py", ["pages", "soak"]),
                            ("tests/sim/defs.bzl", ["pages", "soak"])]:
            self.write(name, "new")
            self.assertEqual(self.qualify("--status"), (0, []))
            self.assertIn("uncommitted", self.output)
            self.commit()
            self.assertEqual(self.qualify("--status"), (1, []))
            self.assertEqual(self.qualify(), (0, again))
        self.assertEqual(self.qualify(), (0, []))
        self.assertEqual(self.qualify("unknown"), (2, []))
        self.table(("pages full docs/*,log", GOOD), ("soak release soak", f"true; {GOOD}"))
        self.commit()
        self.assertEqual(self.qualify(), (0, ["soak"]))

    def test_a_stage_fails_if_it_uses_files_that_its_row_omits(self):
        self.write("tests/soak/a.py", "")
        self.write("docs/a [b].md", "")
        uses = f"cat tests/soak/a.py docs/*.md; {GOOD}"
        self.table(("a full docs/*,log", uses), ("b full docs/*,soak", uses), ("c full soak", uses),
                   ("d full all", uses))
        self.commit()
        self.assertEqual(self.qualify(), (1, list("abcd")))
        self.assertEqual(self.qualify(), (1, list("ac")))

    def test_saved_benchmarks_repeat_only_the_stages_that_can_see_them(self):
        saved = ["README.md", "docs/benchmarks.md", "docs/throughput.svg", "docs/console.png"]
        sees = f"ls {' '.join(saved)}; {GOOD}"
        blind = "".join(f"test ! -e {name}; " for name in saved) + GOOD
        self.table(("a full -", blind), ("b full docs/*", blind), ("c full readme", sees),
                   ("d full docs/*,readme", sees), ("e full all", sees))
        for name in saved:
            self.write(name, "")
        self.commit()
        self.assertEqual(self.qualify(), (0, list("abcde")))
        for name in saved:
            self.write(name, "new")
            self.commit()
            self.assertEqual(self.qualify(), (0, list("cde")))

    def test_the_rows_of_the_real_table_keep_their_passes_through_unrelated_edits(self):
        names = ["asan", "build-all", "chart", "checkers", "examples", "faults", "soak"]
        rows = map(str.split, (ROOT / "tools/dev/stages.txt").read_text().splitlines())
        self.table(*((f"{row[0]} {row[1]} {row[3]}", GOOD)
                     for row in rows if row and row[0] in names))
        self.write("service/a.cc", "// Old.\nint a = 1;\n")
        self.commit()
        self.assertEqual(self.qualify()[0], 0)
        for path, text, again in [
                ("ruff.toml", "", ["checkers"]),
                (".github/workflows/ci.yaml", "", []),
                ("deploy/chart/values.yaml", "", ["chart"]),
                ("client/python/tests/kv_test.py", "", ["examples"]),
                ("client/go/kv.go", "", ["examples", "faults", "soak"]),
                ("CHANGELOG.md", "", []),
                ("docs/operations/troubleshooting.md", "", []),
                ("service/a.cc", "// New,\n// and longer.\nint a = 1;  // Why.\n", []),
                ("service/a.cc", "int a = 2;\n", names),
                ("client/rust/lib.rs", "", names)]:
            self.write(path, text)
            self.commit()
            code, started = self.qualify()
            self.assertEqual((code, set(started)), (0, {"build-all", *again}), path)

    def test_brief_and_named_stages_run_only_by_name(self):
        self.table(*EACH_TIER)
        self.commit()
        self.assertEqual(self.qualify(), (0, list("fr")))
        self.assertEqual(self.qualify("b", "n"), (0, list("bn")))

    def test_a_skip_and_a_failure_are_no_pass(self):
        self.table(("a full -", f"echo 1 skipped, no root; {GOOD}"), ("b full -", "exit 77"),
                   ("c full -", "echo why; false"), ("d full -", GOOD))
        self.commit()
        self.assertEqual(self.qualify(), (1, list("abcd")))
        log = re.search(r"c has not passed; its output is in (.*)", self.output)[1]
        self.assertEqual(Path(log).read_text(), "why\n")
        self.assertEqual(self.qualify(), (1, list("abc")))
        for name in "abc":
            self.assertEqual(self.qualify("--status", name), (1, []))

    def test_stages_see_the_commit_and_neither_edits_nor_leftovers(self):
        self.table(("a full -", f"grep committed file; test ! -e left; touch left; {GOOD}"))
        for number in range(2):
            self.write("file", f"committed {number}")
            self.commit()
            self.write("file", "edited")
            self.assertEqual(self.qualify(), (0, ["a"]), self.output)
        self.assertFalse((self.tree / "left").exists())


class LanesTest(CommitCase):
    def start(self, *words):
        """Starts a run whose stages hang at HANG, until the file `go` exists."""
        # Under nohup, the run would inherit that SIGHUP is ignored.
        run = self.enterContext(subprocess.Popen(
            ["env", "--default-signal", "./dev", "qualify", *words], cwd=self.tree, text=True,
            start_new_session=True, env=self.environment | {"HANG": "1"}, stdout=subprocess.PIPE))
        self.addCleanup(run.wait)
        self.addCleanup(run.terminate)
        return run

    def hanging(self, name):
        """Waits until the stage hangs, and returns the folder of its process."""
        pid = self.folder / f"{name}.pid"
        found = wait_until(f"{name} hangs", lambda: pid.exists() and pid.read_text().strip())
        pid.unlink()
        return Path("/proc", found)

    def test_each_lane_keeps_its_order_and_a_stage_that_runs_alone_is_last(self):
        # The first stages of the three lanes pass only if they run at the same time.
        for name in "mx":
            os.mkfifo(self.folder / name)
        meet = f'timeout {WAIT_SECONDS} dd %s="$NOTES/%s"; '
        self.table(("alone full - alone", GOOD),
                   ("a release -", meet % ("if", "m") + GOOD), ("b full -", GOOD),
                   ("m full - lax", meet % ("of", "m") + meet % ("of", "x") + GOOD),
                   ("n full - lax", GOOD),
                   ("x full - idle", meet % ("if", "x") + GOOD), ("y release - idle", GOOD))
        self.commit()
        code, (*first, last) = self.qualify()
        by_lane = sorted(first, key=lambda name: "abmnxy".index(name) // 2)
        self.assertEqual((code, by_lane, last), (0, list("abmnxy"), "alone"))
        self.assertRegex(self.output, r"\n14 passed, 0 failed\n"
                                      r"this run took \d+ s, and the highest load was \d+\.\d\n")

    def test_a_row_needs_a_lane(self):
        self.table(("a full - fast", GOOD))
        self.commit()
        self.assertEqual(self.qualify(), (1, []))
        self.assertIn("with a tier and a lane: a full fast", self.output)

    def test_the_idle_lane_yields_the_cpu_also_in_sessions_that_it_starts(self):
        if not Path("/proc/self/autogroup").exists():
            self.skipTest("this kernel gives sessions no niceness")
        own = Path("/proc/self/autogroup").read_text()
        self.write("hang", hang("daemon"))
        self.table(("a full -", f"{hang('a')}; {GOOD}"),
                   ("x full - idle", f"setsid --fork bash hang; {hang('x')}; {GOOD}"))
        self.commit()
        self.start()
        timed, *idle = map(self.hanging, ("a", "x", "daemon"))
        for process in idle:
            self.assertEqual(os.getpriority(os.PRIO_PROCESS, int(process.name)), 19)
            group = process / "autogroup"
            wait_until("the session yields", lambda group=group: "nice 19" in group.read_text())
        self.assertEqual(os.getpriority(os.PRIO_PROCESS, int(timed.name)), os.nice(0))
        self.assertIn("nice 0", (timed / "autogroup").read_text())
        self.assertEqual(Path("/proc/self/autogroup").read_text(), own)

    def test_in_the_lax_lane_only_bazel_yields_the_cpu(self):
        if not Path("/proc/self/autogroup").exists():
            self.skipTest("this kernel gives sessions no niceness")
        self.write("server", f'bash "$1" & {hang("$1-server")}')
        for name in "am":
            self.write(name, hang(f"{name}-action"))
        stage = "setsid --fork bash server {0} --workspace_directory=/other; {1}; {2}"
        self.table(("a full -", stage.format("a", hang("a"), GOOD)),
                   ("m full - lax", stage.format("m", hang("m"), GOOD)))
        self.commit()
        self.start()
        others = list(map(self.hanging, ("a", "a-server", "a-action", "m")))
        for process in map(self.hanging, ("m-server", "m-action")):
            wait_until("Bazel yields", lambda process=process: (
                "nice 10" in (process / "autogroup").read_text()
                and os.getpriority(os.PRIO_PROCESS, int(process.name)) == 10))
        for process in others:
            self.assertEqual(os.getpriority(os.PRIO_PROCESS, int(process.name)), os.nice(0))
            self.assertIn("nice 0", (process / "autogroup").read_text())

    def test_a_further_run_waits_for_the_lane_and_repeats_no_pass(self):
        for first, second, lane in [("timed", "timed", "timed"), ("idle", "alone", "idle"),
                                    ("alone", "idle", "idle"), ("alone", "timed", "timed"),
                                    ("alone", "lax", "lax")]:
            with self.subTest(first=first, second=second):
                self.write("file", first + second)
                self.table((f"a full - {first}", f"{hang('a')}; {GOOD}"),
                           (f"b full - {second}", GOOD))
                self.commit()
                runs = [self.start("a")]
                self.hanging("a")
                for name in "ab":
                    runs.append(self.start(name))
                    waits = next(line for line in runs[-1].stdout if "waiting" in line)
                self.assertIn(f"another ./dev qualify in the lane {lane}", waits)
                self.assertEqual(self.started(), ["a"])
                (self.folder / "go").touch()
                self.assertEqual([run.wait(WAIT_SECONDS) for run in runs], [0, 0, 0])
                self.assertEqual(self.started(), ["b"])
                (self.folder / "go").unlink()

    def test_a_stop_ends_the_lanes_and_the_next_run_resumes_after_their_cleanup(self):
        # A stage fails if it starts before its previous run has cleaned up, which takes a second.
        trap = """trap 'read -t 1 <>"$NOTES/pipe" || rm "$NOTES/%s.busy"' EXIT"""
        os.mkfifo(self.folder / "pipe")
        self.table(("a full -", GOOD), *(
            (f"{name} full - {lane}", f'(set -C; : >"$NOTES/{name}.busy"); {trap % name}; '
                                      f"{hang(name)}; {GOOD}")
            for name, lane in (("b", "timed"), ("x", "idle"))), ("c full - alone", GOOD))
        self.commit()
        for kill, number in [(os.killpg, signal.SIGKILL), (os.killpg, signal.SIGHUP),
                             (os.killpg, signal.SIGINT), (os.kill, signal.SIGTERM)]:
            run = self.start()
            processes = [self.hanging(name) for name in "bx"]
            kill(run.pid, number)
            self.assertNotEqual(run.wait(WAIT_SECONDS), 0)
        self.assertIn("the highest load was", run.stdout.read())
        self.assertFalse(any((process / "cwd").exists() for process in processes))
        self.assertCountEqual(self.started(), "a" + 4 * "bx")
        code, started = self.qualify()
        self.assertEqual((code, sorted(started)), (0, list("bcx")))

    def test_a_run_resumes_whatever_a_stopped_git_has_left(self):
        self.write("tests/soak/a.py", "")
        self.table(("a full -", f"test ! -e tests/soak/a.py; grep $(cat ../wanted) file; {GOOD}"))
        folder = self.folder / "cache/quorum-qualify"
        (folder / "timed/.git/info").mkdir(parents=True)
        self.call("git", "init", self.folder / "cache")
        for name in ("config.lock", "info/sparse-checkout.lock", "index.lock", "HEAD.lock",
                     "refs/heads/main.lock", "index", "HEAD"):
            (folder / "timed/.git" / name).write_text("")
            (folder / "wanted").write_text(name)
            self.write("file", name)
            self.commit()
            self.assertEqual(self.qualify(), (0, ["a"]), self.output)
        self.assertEqual(os.listdir(self.folder / "cache/.git/refs/heads"), [])


if __name__ == "__main__":
    case_report.main()
