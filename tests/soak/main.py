"""Ages a cluster of three nodes on small disks, under the load of a controller. Fails if a write is
lost, a disk fills, a node exceeds the memory of the chart's small profile, or a figure does not
level off. Then runs three phases: dead data must give way, a burst of compactions must fill no
disk, and a small topic must get no error beside a noisy neighbour, on five nodes of which one goes
silent. Writes the logs, samples.json and the plot soak.svg into the output folder."""

import argparse
import os
import random
import re
import signal
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

import burst
import generated_stubs
import large_store
import neighbour
import phases
import small_disks
import soak

SECONDS = {"s": 1, "m": 60, "h": 3600}
BYTES = {"MB": 10**6, "GB": 10**9, "MiB": 1 << 20, "GiB": 1 << 30}


def amount(units: dict[str, int], least: str) -> Callable[[str], int]:
    def value(text: str) -> int:
        match = re.fullmatch(r"(\d+)(\w*)", text)
        return int(match[1]) * units.get(match[2], 0) if match else 0

    def parse(text: str) -> int:
        if value(text) < value(least):
            with_units = f", with one of the units {', '.join(units)}" if any(units) else ""
            raise argparse.ArgumentTypeError(f"give a whole number of at least {least}{with_units}")
        return value(text)

    return parse


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser("./dev soak", description=__doc__, allow_abbrev=False)
    add = parser.add_argument
    add("--programs", type=Path, required=True, metavar="DIR",
        help="has quorumd and quorumctl; by default, ./dev builds them from this tree")
    add("--output", type=Path, metavar="DIR", help="a new folder; by default a temporary one")
    choose = parser.add_mutually_exclusive_group().add_argument
    choose("--duration", type=amount(SECONDS, "2m"), default="1h",
           help="of the aging; default: 1h. The figures need ten minutes to settle, so a run under "
                "40m may fail")
    choose("--writes", type=amount({"": 1}, "15000"), metavar="N",
           help="end the aging after N writes, of which it makes about 110 a second. Times and CPU "
                "load are then only reported, so that no verdict depends on the clock")
    choose("--phases-only", action="store_true", help="skip the aging")
    choose("--phase", choices=("dead-data", "burst", "neighbour"), help="run only this phase")
    add("--no-phases", action="store_true", help="end after the aging")
    add("--seed", type=amount({"": 1}, "1"), default=random.randrange(1, 10**9), metavar="N",
        help="of the neighbour's loads; by default a random one")
    add("--loads", type=amount({"": 1}, "1"), default="16", metavar="N",
        help="the number of the neighbour's loads; default: 16, which is each kind twice")
    add("--partitions", type=amount({"": 1}, "2"), default="1000", help="default: 1000")
    add("--disk", type=amount(BYTES, "768MiB"), default="1GiB", metavar="SIZE",
        help="of each node in the aging, in memory; default: 1GiB")
    add("--flag", action="append", default=[], metavar="--NAME=VALUE",
        help="a further flag of the nodes, as in --flag=--fetch-timeout-ms=4000; may be repeated")
    add("--large-store", type=amount(BYTES, "100MB"), metavar="SIZE",
        help="instead, measure one node with a store such as 20GB: appends, a cold start, a scrub, "
             "a new replica, and a deletion on a full disk. Needs root, and 2.2 times SIZE plus "
             "4 GiB in the output folder")
    options = parser.parse_args()
    for name in ("quorumd", "quorumctl"):
        if not os.access(options.programs / name, os.X_OK):
            parser.error(f"{options.programs} has no program {name}")
    if options.no_phases and (options.phases_only or options.phase):
        parser.error("--no-phases leaves nothing to run with --phases-only or --phase")
    if options.output and options.output.exists():
        parser.error(f"{options.output} exists already")
    if options.large_store and os.geteuid() != 0:
        parser.error("--large-store needs root, to mount its disks")
    return options


def age_and_run_phases(options: argparse.Namespace, programs: Path, output: Path) -> bool:
    length = soak.Length(options.writes or options.duration, in_writes=bool(options.writes))
    passed = options.phases_only or bool(options.phase) or soak.run(
        programs, output, length, options.partitions, options.disk, options.flag)
    if options.no_phases:
        return passed
    generated_stubs.make(str(output / "stubs"))
    if options.phase in (None, "dead-data"):
        phases.run(programs, output / "phases", options.flag)
    if options.phase in (None, "burst"):
        burst.run(programs, output / "burst", options.flag)
    if options.phase in (None, "neighbour"):
        neighbour.run(programs, output / "neighbour", options.flag, options.seed, options.loads)
    return passed


def main() -> int:
    options = parse_options()
    if not small_disks.enter_mount_namespace():
        sys.exit("soak: the disks need a mount namespace; run as root, or allow user namespaces")
    output = (options.output or Path(tempfile.mkdtemp(prefix="quorum-soak-"))).resolve()
    output.mkdir(parents=True, exist_ok=True)
    print(f"The output goes to {output}")
    # These signals must stop the nodes too, unless nohup has turned one off.
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) == signal.SIG_DFL:
            signal.signal(number, signal.default_int_handler)
    programs = options.programs.resolve()
    try:
        if options.large_store:
            passed = large_store.run(programs, output, options.large_store, options.flag)
        else:
            passed = age_and_run_phases(options, programs, output)
    except AssertionError as error:
        print(f"FAIL  {error}")
        passed = False
    except KeyboardInterrupt:
        return 130
    print("passed" if passed else "failed")
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
