"""The run `goodput`: the rate of timely answers when more calls arrive than the nodes can serve.

Closed loops of growing size find the highest sustained rate. An open loop then offers a multiple of
it. Most cases call a follower, because the path through it has every queue.
"""

import contextlib
import signal
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial

import backlogs
import call_load
import lead
from call_load import CALLS, RATE
from clusters import NODES, Quorum
from key_cluster import Case, KeyCluster, run_cases
from processes import Failure, Run
from session import Session

WRITES = ("put", "append")
FSYNC_MS = 800
TOPICS = 24
# The multiple of the sustained rate that is offered, by what limits that rate.
OFFERS = {"fsyncs": 3, "CPU": 1.5}
# CPU limits a loop that leaves less than a quarter of the nodes' cores idle.
BUSY_SHARE = 0.75
# The search ends when four times the callers raise the rate by less.
GROWTH_MIN = 1.15
CALLERS_MAX = 65_536
CONTROLLER = 4
# Longer than the fetch timeout, so that every node has noticed the controller's silence.
SILENCE_SECONDS = 2.5
RENEWAL_DEADLINE = 2.5


@dataclass(frozen=True)
class Setting:
    label: str
    topics: int = 1
    slow_fsyncs: bool = False
    silent_controller: bool = False
    # Instead of --deadline.
    deadline: float = 0
    # The first closed loop, and the time that each needs to become steady.
    callers: int = 256
    warmup: float = 0.3
    # Independent clients do not queue behind the streams of one connection.
    connections: int = 16
    at_leader: bool = False
    value_bytes: int = 256
    calls: Sequence[str] = CALLS
    with_etcd: bool = False


_SLOW = Setting(f"fsyncs of {FSYNC_MS} ms", slow_fsyncs=True, deadline=5, callers=1024, warmup=3)
SETTINGS = {
    "fast-leader": Setting("one topic, at the leader", at_leader=True, with_etcd=True),
    "fast-disks": Setting("one topic", with_etcd=True),
    "slow-disks": _SLOW,
    "one-connection": replace(_SLOW, label=f"{_SLOW.label}, one connection to the leader",
                              connections=1, at_leader=True, calls=WRITES),
    "large-values": replace(_SLOW, label=f"{_SLOW.label}, values of 250 kB", callers=16,
                            value_bytes=250_000, calls=WRITES),
    "many-topics": Setting(f"{TOPICS} topics", TOPICS),
    "no-controller": Setting(f"{TOPICS} topics, silent controller", TOPICS, silent_controller=True),
}


class _SlowQuorum(Quorum):
    """Its fsyncs are slow while the file `slow` exists."""

    def command(self, node: int) -> Sequence[object]:
        return [self.place.folder / "slow_sync", f"-while={self.folder}/slow", FSYNC_MS,
                *super().command(node)]


@contextlib.contextmanager
def _started(case: Case, system: str, setting: Setting, call: str) -> Iterator[KeyCluster]:
    with case.started(system, quorum=_SlowQuorum if setting.slow_fsyncs else Quorum) as one:
        cluster = one.cluster
        for number in range(setting.topics):
            one.create(f"t{number or ''}", "" if call == "append" else "--keys")
        if setting.silent_controller:
            # A controller among the three would be replaced within a second.
            cluster.start(CONTROLLER)
            cluster.await_ready(CONTROLLER)
            one.control(f"quorum alter __metadata:0 --nodes={CONTROLLER} --wait")
        if setting.slow_fsyncs:
            (cluster.folder / "slow").touch()
        yield one


def _loop(one: KeyCluster, setting: Setting, call: str, warmup: float, seconds: float,
          **size: float) -> Run:
    leader = one.leader("t")
    return call_load.measure(
        one, leader if setting.at_leader else call_load.follower_of(leader), call, warmup, seconds,
        topics=setting.topics, deadline=f"{setting.deadline}s", connections=setting.connections,
        value_bytes=setting.value_bytes, **size)


def _is_busy(run: Run) -> bool:
    return bool(sum(run["cpu_share_by_node"]) > BUSY_SHARE * len(call_load.NODE_CORES))


def _sustained(one: KeyCluster, setting: Setting, call: str, found: int) -> Run:
    """Searches the best number of callers, unless an earlier round has found it."""
    # A whole number of commits, because slow ones answer their calls in bursts.
    seconds = 4 * FSYNC_MS / 1000 if setting.slow_fsyncs else min(0.7, one.seconds)
    best: Run = {RATE: 0}
    callers = found or setting.callers
    while callers <= CALLERS_MAX:
        run = _loop(one, setting, call, setting.warmup, seconds, callers=callers)
        one.session.tell(f"{call}, {callers:,} callers: {run[RATE]:,.0f} a second")
        is_level = run[RATE] < GROWTH_MIN * best[RATE]
        best = max(run | {"callers": callers}, best, key=lambda loop: loop[RATE])
        if not best[RATE]:
            raise Failure(f"no call was answered in time: {run['failures']}")
        if is_level or found:
            break
        callers *= 4
    return best


def _measure(one: KeyCluster, setting: Setting, call: str, callers: int) -> int:
    """Returns the callers that have sustained the rate."""
    sustained = _sustained(one, setting, call, callers)
    limit = "fsyncs" if setting.slow_fsyncs and not _is_busy(sustained) else "CPU"
    if setting.silent_controller:
        one.cluster.nodes[CONTROLLER].popen.send_signal(signal.SIGSTOP)
        time.sleep(SILENCE_SECONDS)
    # After this time, a queue without a limit holds only calls that are past their deadline.
    warmup = setting.deadline / (OFFERS[limit] - 1)
    seconds = one.seconds
    if limit == "fsyncs":
        # The log must first commit the writes that came before the overload showed.
        warmup, seconds = 6 * setting.deadline, 4 * setting.deadline
    rate = sustained[RATE]
    while True:
        offered = OFFERS[limit] * rate
        run = _loop(one, setting, call, warmup, seconds, rate=offered)
        if run[RATE] < GROWTH_MIN * rate:
            break
        # The closed loops have missed the highest rate, so this was less than the wanted overload.
        rate = run[RATE]
    one.note("goodput", run | {"call": call, "limit": limit, "offered": offered, "sustained": rate,
                               "timely_share": run[RATE] / rate, "deadline": setting.deadline})
    return int(sustained["callers"])


def _case(setting: Setting, case: Case) -> None:
    """Each call gets a new cluster, because an overload leaves work behind."""
    session, case.cores = case.session, call_load.NODE_CORES
    setting = replace(setting, deadline=setting.deadline or session.options.deadline)
    if setting.slow_fsyncs:
        lead.build_go("tests/bench/slow_sync.go", session.place.folder / "slow_sync")
    for call in (call for call in session.options.calls if call in setting.calls):
        callers = dict.fromkeys(case.systems, 0)
        for system in session.turns([name for name in case.systems if name != "etcd"
                                     or setting.with_etcd and call != "append"]):
            with (session.attempt(f"{case.row(system)}, {call}"),
                  _started(case, system, setting, call) as one):
                one.row += f", {call}"
                callers[system] = _measure(one, setting, call, callers[system])


def _renewals(case: Case) -> None:
    """A holder renews its lease through a node that has little CPU time, and a flood of Gets."""
    session = case.session
    warmup, seconds = (1, 2) if session.options.quick else (3, 7)
    for node, kind in zip(NODES, ("leader", "follower"), strict=False):
        for side in session.turns(case.sides):
            with session.attempt(f"{case.row(side.name)}, {kind}"), case.started(side.name) as one:
                backlogs.create(one, "t", "--keys")
                backlogs.create(one, "t-locks", "--leases")
                flood = call_load.start(one, node, "get", warmup, seconds + RENEWAL_DEADLINE,
                                        connections=14, callers=14 * 200, deadline="30s")
                flood.hear(one.cluster.silence_max)
                run = one.call("t-locks", "flooded-renew", node, one.cluster.nodes[node].pid,
                               RENEWAL_DEADLINE, warmup, seconds)
                gets = flood.result(lambda _: None, one.cluster.silence_max)
                one.note(kind, run | {"gets_per_second": gets[RATE]})


CASES: dict[str, Callable[[Case], None]] = {
    **{name: partial(_case, setting) for name, setting in SETTINGS.items()}, "renewals": _renewals}


def goodput(session: Session) -> None:
    call_load.build(session)
    run_cases(session, "goodput", CASES)
