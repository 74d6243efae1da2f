#!/usr/bin/env python3
"""Runs the fault suite of the client libraries. README.md describes it."""

import argparse
import contextlib
import functools
import pathlib
import sys
import tempfile
import time
import traceback
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future, ThreadPoolExecutor

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "integration/harness"))

import advice_cases  # noqa: E402, F401
import blocked_cases  # noqa: E402, F401
import builds  # noqa: E402
import consume_cases  # noqa: E402, F401
import control_plane_cases  # noqa: E402, F401
import generated_stubs  # noqa: E402
import key_cases  # noqa: E402, F401
import key_service_cases  # noqa: E402, F401
import kv_cases  # noqa: E402, F401
import lock_cases  # noqa: E402, F401
import machine_cases  # noqa: E402, F401
import member_cases  # noqa: E402, F401
import name_cases  # noqa: E402, F401
import node_cases  # noqa: E402, F401
import pace_cases  # noqa: E402, F401
import reader_cases  # noqa: E402, F401
import slow_cases  # noqa: E402, F401
import storm  # noqa: E402
import stub_cases  # noqa: E402, F401
import watch_cases  # noqa: E402, F401
import window_cases  # noqa: E402, F401
from network import Cluster  # noqa: E402
from scene import CASES, LANGUAGES, Scene  # noqa: E402

# Most cases wait most of the time. But each starts several JVMs, and more runs starve them.
JOBS = 3
# The faults of a case may miss a bug by chance.
PLANTED_RUNS = 3

Run = Callable[["Suite"], None]


class Suite(contextlib.ExitStack):
    """The drivers, and the cluster without faults. `generated_stubs.make` must have run."""

    def __init__(self, programs: pathlib.Path, jobs: int = JOBS) -> None:
        super().__init__()
        self._programs = programs
        self._folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        self.calm = self.enter_context(Cluster(
            programs / "service/server/quorumd", programs / "client/quorumctl/quorumctl",
            self._folder))
        self._builder = self.enter_context(ThreadPoolExecutor(1))
        self._builds: dict[tuple[str, bool], list[str]] = {}
        self._pool = ThreadPoolExecutor(jobs)
        self.callback(self._pool.shutdown, cancel_futures=True)

    def begin(self, runs: dict[str, Run]) -> dict[str, Future[float]]:
        """Starts the runs in their order. The result of each is its time."""

        def timed(run: Run) -> float:
            began = time.monotonic()
            run(self)
            return time.monotonic() - began

        return {name: self._pool.submit(timed, run) for name, run in runs.items()}

    def play(self, body: Callable[[Scene], None], languages: Sequence[str], planted=False) -> None:
        drivers = {language: self._builder.submit(self._build, language, planted).result()
                   for language in languages}
        Scene(self.calm, drivers).play(body)

    def find_bug(self, language: str) -> None:
        bug = builds.BUGS[language]
        for _ in range(PLANTED_RUNS):
            try:
                self.play(CASES[bug.case].body, [language], planted=True)
            except AssertionError as error:
                if bug.failure in str(error):
                    return
                raise
        raise AssertionError(f"{bug.case} has not found the bug of {language}")

    def _build(self, language: str, planted: bool) -> list[str]:
        if (language, planted) not in self._builds:
            folder = self._folder / f"{language}-{planted}"
            self._builds[language, planted] = builds.build(
                language, planted, self._programs, folder)
        return self._builds[language, planted]


def runs(languages: Sequence[str] = LANGUAGES, by_name: bool = False) -> Iterator[tuple[str, Run]]:
    """The runs of the fixed part. Those with all languages take longest, so they come first."""
    for name, case in sorted(CASES.items(), key=lambda pair: not pair[1].together):
        chosen = [language for language in languages if language in case.languages]
        if (case.only_by_name and not by_name) or (case.languages and not chosen):
            continue
        for some in [chosen] if case.together else [[language] for language in chosen]:
            yield (name if case.together else f"{name}_{some[0]}",
                   functools.partial(Suite.play, body=case.body, languages=some))
    for language in languages:
        yield f"planted_bug_{language}", functools.partial(Suite.find_bug, language=language)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", nargs="*", help="prefixes of the names of runs; default: all")
    parser.add_argument("--bin", default=f"{generated_stubs.ROOT}/bazel-bin", type=pathlib.Path,
                        help="the programs, in the folders of bazel-bin")
    parser.add_argument("--language", action="append", choices=LANGUAGES, help="default: all")
    parser.add_argument("--jobs", type=int, default=JOBS, help="the number of runs at a time")
    parser.add_argument("--storm", type=int, metavar="SEED", help="run only a storm")
    parser.add_argument("--rounds", type=int, default=50, help="the length of the storm")
    options = parser.parse_args()
    languages = options.language or LANGUAGES
    chosen = {name: run for name, run in runs(languages, bool(options.cases))
              if name.startswith(tuple(options.cases) or "")}
    if options.storm is not None:
        body = functools.partial(storm.run, seed=options.storm, rounds=options.rounds,
                                 report=functools.partial(print, flush=True))
        chosen = {"storm": functools.partial(Suite.play, body=body, languages=languages)}
    if not chosen:
        parser.error("no such case; there are " + ", ".join(CASES))
    failed = 0
    with tempfile.TemporaryDirectory() as stubs:
        generated_stubs.make(stubs)
        with Suite(options.bin.resolve(), options.jobs) as suite:
            for name, future in suite.begin(chosen).items():
                if (error := future.exception()) is None:
                    print(f"ok {name} ({future.result():.0f} s)", flush=True)
                else:
                    print(f"FAILED {name}", "".join(traceback.format_exception(error)), flush=True)
                    failed += 1
    print(f"{len(chosen) - failed} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
