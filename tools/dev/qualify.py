"""Runs the stages that a release needs beyond .ci/run, on a copy of HEAD, so that edits cannot
change a run. A pass is kept until the stage's inputs change, so a stopped run resumes. A stage
that skips a test has not passed. One stage runs at a time in each lane of the table. A
further run waits for the lanes, and so adds no load."""

import argparse
import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import stages
from stage_inputs import Inputs, git
from stage_lanes import Lanes
from stages import Result, Stage

_TIERS = ("full", "release")
_GATE_TIERS = ("test", "gate")
_FOLDER = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "quorum-qualify"


def _check_out(tree: Path, commit: str, hidden: set[str]) -> None:
    # Without --git-dir, git would pass over a damaged repository and change one around it.
    here = ("-C", tree, "--git-dir=.git")
    git("init", "--quiet", tree)
    git(*here, "fetch", "--quiet", "--update-shallow", Path.cwd(), commit)
    git(*here, "checkout", "--quiet", "--force", "-B", "main", commit)
    git(*here, "clean", "--quiet", "--force", "-dx", "--exclude=/bazel-*")
    # A stage that uses files which its row omits must fail, or it could keep a stale pass.
    patterns = ["/*", *("!/" + re.sub(r"[\\*?\[ ]", r"\\\g<0>", path) for path in hidden)]
    git(*here, "sparse-checkout", "set", "--no-cone", "--stdin", given="\n".join(patterns).encode())


def _prepare(tree: Path, commit: str, hidden: set[str]) -> None:
    try:
        _check_out(tree, commit, hidden)
    except subprocess.CalledProcessError:
        # A stopped git leaves its locks, and a power cut leaves empty files.
        print(f"dev: a stopped run has damaged {tree}, so it is cloned again", flush=True)
        with contextlib.suppress(FileNotFoundError):
            shutil.rmtree(tree / ".git")
        _check_out(tree, commit, hidden)


def _status(passes: dict[Stage, Path]) -> int:
    for stage, path in passes.items():
        print(f"{stage.name:18}", path.read_text().strip() if path.exists() else "NOT PASSED")
    done = sum(path.exists() for path in passes.values())
    print(f"{done} of {len(passes)} stages have passed")
    return 0 if done == len(passes) else 1


def _run(stage: Stage, tree: Path, passed: Path, inputs: Inputs) -> Result | None:
    # Another run may have passed the stage while this one waited for the lane.
    if passed.exists():
        return None
    _prepare(tree, inputs.commit, inputs.unread(stage))
    log = _FOLDER / "logs" / f"{stage.name}.log"
    with log.open("w", encoding="utf-8") as output:
        result = stages.run(stage, tree, output)
    if result.failed or result.skipped:
        print(f"dev: {stage.name} has not passed; its output is in {log}", flush=True)
    else:
        passed.write_text(f"passed at {inputs.commit[:7]}: {result.passed} cases, "
                          f"{result.seconds:.0f} s, {result.cpu_seconds:.0f} s of CPU\n")
    return result


def _run_all(passes: dict[Stage, Path], inputs: Inputs) -> None:
    for name in ("logs", "passed"):
        (_FOLDER / name).mkdir(parents=True, exist_ok=True)
    # Bazel's cache would repeat a skip permanently.
    os.environ["CI"] = "true"
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda number, _: sys.exit(128 + number))
    print(f"dev: each stage writes its output into {_FOLDER / 'logs'}", flush=True)
    lanes = Lanes(_FOLDER.resolve(), lambda stage, tree: _run(stage, tree, passes[stage], inputs))
    try:
        lanes.run(list(passes))
    finally:
        stages.summarize(lanes.results)
        print(f"this run took {lanes.seconds:.0f} s, and the highest load was {lanes.load_max:.1f}")


def main() -> int:
    parser = argparse.ArgumentParser("./dev qualify", description=__doc__, allow_abbrev=False)
    parser.add_argument("--status", action="store_true",
                        help="run nothing; exit with 0 only if the stages have passed for HEAD")
    parser.add_argument("names", nargs="*", metavar="STAGE",
                        help=f"of {stages.TABLE}; default: the tiers full and release")
    options = parser.parse_args()
    if not Path(".git").exists():
        sys.exit("dev: qualify judges a commit, so it needs a clone; here, run ./dev test --all")
    commit = git("rev-parse", "HEAD").decode().strip()
    table = stages.parse(git("show", f"{commit}:{stages.TABLE}").decode())
    after_gate = [one for one in table if one.tier not in _GATE_TIERS]
    chosen = stages.choose(after_gate, options.names or _TIERS)
    if not chosen:
        parser.error("the stages of the gate belong to .ci/run")
    inputs = Inputs(commit)
    passes = {one: _FOLDER / "passed" / f"{one.name}-{inputs.digest(one)}" for one in chosen}
    if git("--no-optional-locks", "status", "--porcelain"):
        print(f"dev: this judges {commit[:7]}, without your uncommitted changes", file=sys.stderr)
    missing = {stage: path for stage, path in passes.items() if not path.exists()}
    if missing and not options.status:
        _run_all(missing, inputs)
    return _status(passes)


if __name__ == "__main__":
    sys.exit(main())
