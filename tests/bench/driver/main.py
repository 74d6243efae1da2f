"""The program behind ./dev bench. It runs in the root of the repository; --help lists its flags."""

import argparse
import os
import platform
import re
import shlex
import signal
import subprocess
import sys
import time
from pathlib import Path

import chart
import consumers
import far
import followers
import goodput
import instructions
import keys
import leases
import lock_turns
import options as flags
import pages
import producers
import report
import results
import runs
import streams
import tenants
import width
import writers
from clusters import PEERS, Place, Programs, require_free_ports
from processes import Failure, Run
from session import Session

PAGE = Path("docs/benchmarks.md")
README = Path("README.md")
CHART = Path("docs/throughput.svg")
GENERATOR = "tests/bench/quorum_bench"
RUNS = {
    "writers": writers.writers, "load": runs.loads, "pair": runs.pair, "kills": runs.kills,
    "many": runs.many, "instructions": instructions.instructions, "syncs": runs.syncs,
    "producers": producers.producers, "far": far.far, "keys": keys.keys, "leases": leases.leases,
    "consumers": consumers.consumers, "locks": lock_turns.locks, "goodput": goodput.goodput,
    "streams": streams.streams, "tenants": tenants.tenants, "followers": followers.followers,
    "libraries": width.run,
}
# The runs that need quorum_bench. The other runs have clients of their own.
GENERATOR_RUNS = {"writers", "load", "pair", "kills", "many", "instructions", "syncs", "libraries"}
# The runs that measure peers, with these peers.
PEERS_OF = {"load": PEERS, "syncs": PEERS, "kills": PEERS, "writers": PEERS,
            "far": ("etcd", "nats"), "keys": ("etcd",), "leases": ("etcd",), "locks": ("etcd",),
            "consumers": ("nats",), "streams": ("kafka",), "tenants": ("etcd",),
            "followers": ("etcd",), "goodput": ("etcd",), "libraries": ("etcd", "kafka")}


def _output(*command: object) -> str:
    words = [str(word) for word in command]
    done = subprocess.run(words, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        raise Failure(f"{shlex.join(words)} has failed (above)")
    return done.stdout.strip()


def _program(path: str, *folders: Path) -> Path:
    for folder in folders:
        for file in (folder / Path(path).name, folder / path):
            if file.is_file() and os.access(file, os.X_OK):
                return file.resolve()
    raise Failure(f"{folders[0]} has no program {Path(path).name}")


def _sides(options: argparse.Namespace) -> list[Programs]:
    """Builds the programs that are not given."""
    unused = GENERATOR_RUNS.isdisjoint(options.runs)
    if not options.bin:
        options.bin = Path("bazel-bin")
        _output("tools/dev/build.sh", "--config=release", "//service/server:quorumd",
                "//client/quorumctl", *[] if unused else ["//tests/bench:quorum_bench"])
    generator = options.generator or (Path(GENERATOR) if unused else
                                      _program(GENERATOR, options.bin, Path("bazel-bin")))
    quorumd = _program("service/server/quorumd", options.bin)
    options.quorumctl = _program("client/quorumctl/quorumctl", options.bin)
    for program in (quorumd, options.quorumctl):
        _output("tools/release/flavour.py", program)
    sides = [Programs("quorum", quorumd, generator.resolve(), options.quorumd)]
    if options.against:
        folder = options.against
        if not os.path.isdir(folder):
            folder = _output("tools/dev/programs_of.sh", options.against)
        sides.append(Programs("against", _program("service/server/quorumd", Path(folder)),
                              (options.against_generator or generator).resolve()))
    return sides


def _install_peers(options: argparse.Namespace) -> tuple[dict[str, Path], list[str]]:
    """Returns the folders of the peers, and the names of those that could not be installed."""
    peers, missing = {}, []
    for name in PEERS:
        if name in options.systems and any(name in PEERS_OF.get(run, ()) for run in options.runs):
            try:
                peers[name] = Path(_output("tools/install/peer.sh", name))
            except Failure:
                if options.save:
                    raise Failure(f"--save needs {name}, which could not be installed") from None
                print(f"dev: {name} could not be installed, and is left out", file=sys.stderr)
                missing.append(name)
    return peers, missing


def _facts(options: argparse.Namespace, sides: list[Programs], peers: dict[str, Path]) -> Run:
    def first(pattern: str, text: str) -> str:
        found = re.search(pattern, text)
        return found[1] if found else "unknown"

    versions = {name: (folder / "version").read_text().strip(" v\n")
                for name, folder in peers.items()}
    versions |= {side.name: _output(side.quorumd, "--version").splitlines()[0].removeprefix(
        "quorumd ") for side in sides}
    # Paths mean nothing on another machine.
    paths = r"--(bin|dir|results|base-port|(against-)?generator)\b"
    against = first(r"\b([0-9a-f]{7})[0-9a-f]*/*$", options.against or "")
    words = [f"--against={against}" if word.startswith("--against=") else word
             for word in sys.argv[1:] if not re.match(paths, word)]
    memory_kib = int(first(r"MemTotal: *(\d+)", Path("/proc/meminfo").read_text()))
    processor = first(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    return {
        "run": "facts", "date": time.strftime("%F", time.gmtime()), "versions": versions,
        "command": shlex.join(["./dev", "bench", *words]).replace("=unknown", "=DIR"),
        "against": "the other programs" if against == "unknown" else against,
        "machine": f"{len(os.sched_getaffinity(0))} cores of {processor}, "
                   f"{memory_kib / 2**20:.0f} GiB, {_file_system(options.dir)}, "
                   f"Linux {platform.release().split('-')[0]}",
    }


def _file_system(folder: Path) -> str:
    return _output("findmnt", "--noheadings", "--output=FSTYPE", "--target", folder).split()[-1]


def _measure(options: argparse.Namespace) -> list[str]:
    """Returns the failures."""
    options.dir.mkdir(parents=True, exist_ok=True)
    if _file_system(options.dir) in ("tmpfs", "ramfs"):
        raise Failure(f"{options.dir} is in memory, where a sync has no effect; use --dir")
    require_free_ports(options.base_port)
    options.results = options.results or options.dir / time.strftime("%F-%H%M%S.jsonl")
    if options.results.exists():
        # A file with other contents is refused before anything is added to it.
        results.read(options.results)
    sides = _sides(options)
    peers, missing = _install_peers(options)
    results.append(options.results, _facts(options, sides, peers) | {"missing": missing})
    session = Session(options, Place(options.dir.resolve(), options.base_port), sides, peers)
    session.tell(f"the results go to {options.results}")
    for name, function in RUNS.items():
        if name in options.runs and ("quorum" in options.systems or name in PEERS_OF):
            session.round = 1
            with session.attempt(name):
                function(session)
    return session.failures


def _save(measured: list[Run]) -> None:
    measured = [run for run in measured if run["system"] != "against"]
    texts = pages.fill([page.read_text("utf-8") for page in (PAGE, README)], measured)
    for path, text in zip((PAGE, README, CHART), (*texts, chart.draw(measured)), strict=True):
        path.write_text(text, "utf-8")
        print(f"dev: saved in {path}", file=sys.stderr)


def _save_only(measured: list[Run], names: list[str]) -> None:
    texts = pages.fill_only([page.read_text("utf-8") for page in (PAGE, README)], measured, names)
    for path, text in zip((PAGE, README), texts, strict=True):
        path.write_text(text, "utf-8")
    print(f"dev: saved {', '.join(names)} in {PAGE} and {README}", file=sys.stderr)


def main() -> int:
    options = flags.parse(sys.argv[1:])
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        # Leaving the `with` statements ends the servers.
        signal.signal(number, lambda received, _: sys.exit(128 + received))
    failures: list[str] = []
    try:
        failures = [] if options.report else _measure(options)
        measured = results.read(options.results)
        print(report.render(report.sections(measured)), end="")
        if options.save:
            _save(measured)
        if options.save_only:
            _save_only(measured, options.save_only)
        if failures:
            failures.append(f"measure the missing rows with --results={options.results}")
    except (Failure, OSError) as failure:
        failures.append(str(failure))
    for text in failures:
        print(f"dev: {text}", file=sys.stderr)
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
