"""The flags of ./dev bench."""

import argparse
import dataclasses
import math
import re
from collections.abc import Callable, Sequence
from pathlib import Path

import page_rows
from call_load import CALLS
from cases import ALL_CASES, CASES, selected
from clusters import OPEN_CALLS_MAX, Load
from processes import Run
from producer_cases import LIBRARIES
from width import VERBS

SYSTEMS = ("quorum", "etcd", "nats", "kafka", "floors")
# Each case of these runs has a row in docs/benchmarks.md. The other runs are for development.
DEFAULT_RUNS = ("writers", "kills", "many", *CASES)
OTHER_RUNS = ("load", "syncs", "instructions")
CLIENTS = ("append", "producer", "batch", "idempotent")
# Each saved figure is the median of at least so many rounds.
SAVED_ROUNDS_MIN = 3
# The value of each flag without and with --quick.
DEFAULTS = {"seconds": (10, 1), "kafka_warmup": (150, 5), "kills": (0, 2),
            "many": (10_000, 1000), "settle": (10, 2), "records": (1_000_000, 20_000)}
# The values that differ for the rows of the page.
PAGE_DEFAULTS = {"seconds": 2, "kills": 3, "settle": 5, "records": 300_000}
EXAMPLES = """\
  ./dev bench --save                      measures and rewrites docs/benchmarks.md
  ./dev bench --quick                     short runs, whose figures are only rough
  ./dev bench --bin=NEW --against=OLD --load=client=producer,outstanding=16
                                          one load for two folders of programs, in turns
  ./dev bench --bin=NEW --against=OLD --runs=keys --cases=calls
                                          KV and Batch, beside etcd and other programs
  ./dev bench --results=FILE --runs=writers --systems=etcd
                                          measures some rows of FILE again
  ./dev bench --results=FILE --report     the report of FILE, without measuring

With --save, or without --runs, the defaults are --seconds=2 --kills=3 --settle=5
--records=300000.

Close other programs first. The report says how much CPU time they have used."""


def _whole(low: int, high: int) -> Callable[[str], int]:
    def parse(text: str) -> int:
        if not re.fullmatch("[0-9]+", text) or not low <= int(text) <= high:
            raise argparse.ArgumentTypeError(f"{text!r} is not a number from {low} to {high}")
        return int(text)

    return parse


def _seconds(text: str) -> float:
    try:
        seconds = float(text)
    except ValueError:
        seconds = math.nan
    if not 0 < seconds <= 600:
        raise argparse.ArgumentTypeError(f"{text!r} is not a time above 0 and up to 600 seconds")
    return seconds


def _names(known: Sequence[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        if not set(text.split(",")) <= set(known):
            raise argparse.ArgumentTypeError(f"{text!r} is not a list of {', '.join(known)}")
        return text.split(",")

    return parse


def _shapes(text: str) -> list[tuple[int, int]]:
    parts = [shape.partition("x") for shape in text.split(",")]
    # A transaction of etcd has at most 128 puts.
    return [(_whole(1, 10_000)(calls), _whole(1, 128)(records or "1"))
            for calls, _, records in parts]


def _partition_counts(text: str) -> list[int]:
    return sorted(set(map(int, _names(("1", "100", "1000"))(text))))


def _load(text: str) -> Load:
    load = Load()
    for name, _, value in (setting.partition("=") for setting in text.split(",")):
        if name == "client" and value in CLIENTS:
            load = dataclasses.replace(load, client=value)
        elif name in ("outstanding", "records", "rate", "partitions", "tails"):
            low = 0 if name in ("rate", "tails") else 1
            change: Run = {name: _whole(low, 1_000_000)(value)}
            load = dataclasses.replace(load, **change)
        else:
            raise argparse.ArgumentTypeError(f"{name}={value} is no setting of a load; see --help")
    if load.rate and "outstanding=" not in text:
        return dataclasses.replace(load, outstanding=OPEN_CALLS_MAX)
    return load


def _add_runs(add: Callable[..., object]) -> None:
    add("--runs", type=_names(DEFAULT_RUNS + OTHER_RUNS), metavar="LIST",
        help=f"default {','.join(DEFAULT_RUNS)}; on request {', '.join(OTHER_RUNS)}")
    add("--systems", type=_names(SYSTEMS), default=SYSTEMS, metavar="LIST",
        help=f"default {','.join(SYSTEMS)}; floors are the limits of the machine")
    add("--load", type=_load, action="append", metavar="NAME=VALUE,...",
        help=f"measures this load of Quorum instead; may be repeated. Names: client "
        f"({', '.join(CLIENTS)}), outstanding, records, partitions, tails, and rate for an open "
        "loop")
    add("--quick", action="store_true", help="short and small runs")
    add("--rounds", type=_whole(1, 99), metavar="N",
        help=f"default 1, or {SAVED_ROUNDS_MIN} with --save")
    add("--seconds", type=_seconds, metavar="S", help="measured time of each load (default 10)")
    add("--warmup", type=_seconds, default=0.3, metavar="S", help="time before it (default 0.3)")
    add("--kafka-warmup", type=_seconds, metavar="S",
        help="load on Kafka before the first round (default 150)")
    add("--writers-on", type=_partition_counts, default="1,100,1000", metavar="LIST",
        help="the loads of writers, by their partitions (default %(default)s)")
    add("--shapes", type=_shapes, default="1,16,100,1000,1x100,16x100", metavar="LIST",
        help="OUTSTANDINGxRECORDS of the run load (default %(default)s)")
    add("--single", dest="shapes", action="store_const", const=[(1, 1)], help="--shapes=1x1")
    add("--cases", type=_names(ALL_CASES), default=[], metavar="LIST",
        help="parts of a run; by default all. "
             + "; ".join(f"{run}: {', '.join(own)}" for run, own in CASES.items()))
    add("--calls", type=_names(CALLS), default=",".join(CALLS), metavar="LIST",
        help="those of followers and goodput (default %(default)s)")
    add("--deadline", type=_seconds, default=2, metavar="S",
        help="that of the calls of goodput (default %(default)s)")
    add("--libraries", type=_names(list(LIBRARIES)), default=",".join(LIBRARIES), metavar="LIST",
        help="those of producers and libraries, beside C++; without java, streams reads only in Go "
             "(default %(default)s)")
    add("--verbs", type=_names(list(VERBS)), default=",".join(VERBS), metavar="LIST",
        help="those of libraries (default %(default)s)")
    add("--records", type=_whole(10_000, 10**8), metavar="N",
        help="the backlog of consumers and streams (default 1000000)")
    add("--kills", type=_whole(1, 999), metavar="N",
        help="kills and freezes of a leader (default 5, and three times as many kills of "
             "Quorum's), or kills of a member (default --rounds)")
    add("--many", type=_whole(1, 10_000), metavar="N", help="partitions of many (default 10000)")
    add("--settle", type=_seconds, metavar="S",
        help="scale of the pauses and of the idle times (default 10)")


def parse(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="./dev bench", usage="./dev bench [FLAGS]", description=EXAMPLES, allow_abbrev=False,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    _add_runs(parser.add_argument_group("what is measured").add_argument)
    add = parser.add_argument_group("programs and files").add_argument
    add("--bin", type=Path, metavar="DIR",
        help="folder with quorumd and quorumctl, flat or like bazel-bin; nothing is built then")
    add("--generator", type=Path, metavar="FILE",
        help="quorum_bench (default: that of --bin, or else of bazel-bin)")
    add("--against", metavar="COMMIT|DIR",
        help="another quorumd, which takes turns with this one. Except in writers and far, it gets "
        "the libraries of its own commit. Its figures are never saved")
    add("--against-generator", type=Path, metavar="FILE",
        help="another quorum_bench for that side, to compare two clients")
    add("--quorumd", type=str.split, default=[], metavar="FLAGS",
        help="more flags for the nodes, except those of --against")
    add("--dir", type=Path, default=Path(".quorum/bench"), metavar="DIR",
        help="folder for the data, on a real disk (default %(default)s)")
    add("--base-port", type=_whole(1024, 65_000), default=17300, metavar="P",
        help="the first of 60 ports on 127.0.0.1 (default 17300)")
    add("--results", type=Path, metavar="FILE",
        help="each result is appended here (default: a new file in --dir)")
    add("--report", action="store_true", help="only makes the report of --results")
    add("--save", action="store_true",
        help="also writes the chart and all tables of docs/benchmarks.md and README.md. It writes "
             "nothing while --results lacks one of their figures")
    add("--save-only", type=_names(list(page_rows.TABLES)), metavar="LIST",
        help="with --report, writes only these tables of both pages, each with a note on "
             f"its build and machine: {', '.join(page_rows.TABLES)}")
    options = parser.parse_args(arguments)
    if options.save_only and (options.save or not options.report):
        parser.error("--save-only needs --report, and does not go with --save")
    if options.report and not options.results:
        parser.error("--report needs --results=FILE")
    if options.load and (options.runs or options.save):
        parser.error("--load does not go with --runs or --save")
    options.rounds = options.rounds or (SAVED_ROUNDS_MIN if options.save else 1)
    fewest = min(options.rounds, options.kills or options.rounds)
    if options.save and (options.quick or fewest < SAVED_ROUNDS_MIN):
        parser.error(f"--save needs --rounds and --kills of at least {SAVED_ROUNDS_MIN}, and does "
                     "not go with --quick")
    defaults: Run = {name: values[options.quick] for name, values in DEFAULTS.items()}
    is_page = options.save or not (options.runs or options.load)
    if is_page and not options.quick:
        defaults |= PAGE_DEFAULTS
    options.runs = ["pair"] if options.load else options.runs or DEFAULT_RUNS
    options.cases = selected(options.cases)
    for name, value in defaults.items():
        if getattr(options, name) is None:
            setattr(options, name, value)
    return options
