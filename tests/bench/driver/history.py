"""The run `history`: what `history.ms` costs, beside the same topic without it, and `undo`."""

import contextlib
import json
import re
import subprocess
import time
from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime

import values
from clusters import NODES, Quorum
from key_cluster import Case, KeyCluster, run_cases
from keys import CALLED_KEYS, MANY_CALLERS, VALUE_BYTES, await_idle
from processes import Failure, Run, peak_bytes
from session import Session

# A larger history would take minutes to fill with single Puts.
HISTORY_BYTES = 32 << 20
TOPICS = {"with": f"--keys --config=history.ms=1d --config=history.bytes={HISTORY_BYTES}",
          "without": "--keys"}
# Together they exceed the segment.bytes of --keys.
MISSED_WRITES, MISSED_BYTES = 1000, 8 << 10
# A leader keeps compacted records for 10 s.
AWAY_SECONDS = 13
UNDONE_BYTES = 100

Pair = list[tuple[str, KeyCluster]]


def _command(one: KeyCluster, line: str) -> list[str]:
    return [str(one.session.options.quorumctl), *line.split(), "--timeout=2m",
            f"--bootstrap={one.cluster.addresses(0)}"]


def _timed(one: KeyCluster, line: str, keys: int = 0, value_bytes: int = 1) -> tuple[Run, str]:
    """Runs quorumctl with so many keys as its input. Returns its costs and its output."""
    given, printed = one.cluster.folder / "given", one.cluster.folder / "printed"
    with given.open("w") as file:
        file.writelines(values.json_lines(keys, value_bytes))
    began, peak = time.monotonic(), 0
    with given.open() as source, printed.open("w") as sink, subprocess.Popen(
            _command(one, line), stdin=source, stdout=sink, stderr=sink) as process:
        # The peak that wait4 reports would be at least that of this driver.
        while process.poll() is None:
            peak = max(peak, peak_bytes(process.pid))
            time.sleep(0.005)
    if process.returncode:
        raise Failure(f"quorumctl {line} has failed: {printed.read_text()[-600:]}")
    return {"seconds": time.monotonic() - began, "peak_mib": peak / 2**20}, printed.read_text()


@contextlib.contextmanager
def _pair(case: Case, flags: str = "") -> Iterator[Pair]:
    """Each topic has its own cluster, so that a late compaction counts for the right one."""
    with case.side_by_side(*["quorum"] * len(TOPICS)) as clusters:
        pair = list(zip(TOPICS, clusters, strict=True))
        for side, one in pair:
            one.create("t", f"{TOPICS[side]} {flags}")
        yield pair


def _compacted(one: KeyCluster) -> tuple[float, int]:
    """The bytes of all snapshots so far, and the end of the last one."""
    # The last compaction of a load needs a moment.
    time.sleep(0.5)
    page = one.cluster.page(one.leader("t"), "/metrics")
    if not (found := re.search(r"(?m)^quorum_folded_bytes_total (\S+)", page)):
        raise Failure("the leader has no metric quorum_folded_bytes_total")
    return float(found[1]), int(json.loads(_timed(one, "offsets t:0 -o json")[1])["earliestOffset"])


def _puts(side: str, one: KeyCluster) -> None:
    """The bytes are divided by the compacted records, and not by the written ones. Otherwise one
    compaction more or less would decide the figure."""
    bytes_before, start = _compacted(one)
    one.measure(f"put_{side}", "t", "put", CALLED_KEYS, MANY_CALLERS, one.seconds)
    bytes_after, end = _compacted(one)
    if end > start:
        one.note(f"compaction_{side}", {"bytes": (bytes_after - bytes_before) / (end - start)})


def _failover(one: KeyCluster) -> Run:
    leader = one.leader("t")
    run = one.call("t", "failover", one.cluster.nodes[leader].pid, min(set(NODES) - {leader}))
    one.restart(leader)
    # The load of its table would disturb the next turn.
    await_idle(one.cluster)
    return run


def _cold_load(one: KeyCluster) -> Run:
    follower = min(set(NODES) - {one.leader("t")})
    one.restart(follower)
    # The first Get must not include the replica's search for its leader.
    time.sleep(1)
    return one.call("t", "first-get", CALLED_KEYS, follower, 0.1)


def _calls(case: Case) -> None:
    session = case.session
    with _pair(case) as pair:
        for _, one in pair:
            one.call("t", "fill", CALLED_KEYS)
            # Compaction rests until the history is full. Single Puts are the slowest to load.
            missing = 0 if session.options.quick else HISTORY_BYTES // VALUE_BYTES
            while missing > 0:
                missing -= one.call("t", "put", CALLED_KEYS, MANY_CALLERS, one.seconds)["calls"]
        for side, one in session.turns(pair):
            _puts(side, one)
            one.measure(f"get_{side}", "t", "get", CALLED_KEYS, MANY_CALLERS, one.seconds)
        for side, one in session.turns(pair, session.options.kills):
            one.note(f"failover_{side}", _failover(one))
        for _, one in pair:
            assert isinstance(one.cluster, Quorum)
            programs = one.cluster.programs
            one.cluster.programs = replace(programs, flags=[*programs.flags, "--warm-tables=false"])
        for side, one in session.turns(pair):
            one.note(f"cold_{side}", _cold_load(one))


def _idle(case: Case) -> None:
    options = case.session.options
    with _pair(case, f"--partitions={options.partitions}") as pair:
        # A partition without records has no history to time.
        for _, one in pair:
            _timed(one, "append t --input=json", 10 * options.partitions)
        time.sleep(options.settle)
        for _ in case.session.turns([pair]):
            before = [one.cluster.usage([]) for _, one in pair]
            # Three rounds cover the minute after which a leader checks each history's age again.
            time.sleep(2 * options.settle)
            for (side, one), usage in zip(pair, before, strict=True):
                shares = one.cluster.usage([]).since(usage)["cpu_share_by_node"]
                one.note(f"idle_{side}", {"partitions": options.partitions,
                                          "percent": 100 * sum(shares) / len(shares)})


def _events(one: KeyCluster, words: str) -> list[Run]:
    """Watches a key until the watcher is current."""
    events: list[Run] = []
    with one.cluster.spawn("watch", _command(one, f"watch {words} -o json"), True) as watcher:
        while not events or events[-1]["event"] != "synced":
            events.append(json.loads(watcher.hear(one.cluster.silence_max)))
    return events


def _watcher(one: KeyCluster) -> None:
    """Each round has its own topics, so that all rounds share one wait."""
    tokens = {}
    for side in one.session.turns(list(TOPICS)):
        topic = f"{side}{one.session.round}"
        one.create(topic, TOPICS[side])
        one.control(f"put {topic} watched v")
        tokens[topic] = _events(one, f"{topic} watched")[-1]["resumeToken"]
        _timed(one, f"import {topic}", MISSED_WRITES, MISSED_BYTES)
    time.sleep(AWAY_SECONDS)
    for side in one.session.turns(list(TOPICS)):
        topic = f"{side}{one.session.round}"
        events = _events(one, f"{topic} watched --resume-token={tokens[topic]}")
        one.note(f"watcher_{side}", {"resets": sum(event["event"] == "reset" for event in events)})


def _undo(one: KeyCluster) -> None:
    most = one.session.options.keys
    for count in (most // 100, most // 10, most):
        # The largest size takes minutes, so it has one round.
        for _ in one.session.turns([one], 1 if count == most else 0):
            topic = f"t{count}-{one.session.round}"
            one.create(topic, TOPICS["with"])
            one.control(f"list {topic}")
            imported, _ = _timed(one, f"import {topic}", count, UNDONE_BYTES)
            since = datetime.now(UTC).isoformat(timespec="milliseconds")
            _timed(one, f"delete {topic} --prefix=k/")
            undone, said = _timed(one, f"undo {topic} --prefix=k/ --since={since} --until=now")
            if f"restored {count}," not in said:
                raise Failure(f"undo has not restored {count} keys: {said[-600:]}")
            one.note("undo", undone | {"keys": count, "import_seconds": imported["seconds"]})
            one.control(f"topic delete {topic}")


def history(session: Session) -> None:
    run_cases(session, "history", {
        "history-calls": _calls, "history-idle": _idle,
        "history-watcher": lambda case: case.alone(["quorum"], _watcher),
        "undo": lambda case: case.alone(["quorum"], _undo, "--table-memory=1GiB")})
