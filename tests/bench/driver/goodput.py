"""The run `goodput`: the rate of timely answers when more calls arrive than the nodes can serve.

Closed loops of growing size find the highest sustained rate. An open loop then offers a multiple of
it.
"""

from dataclasses import dataclass
from functools import partial

import call_load
from call_load import RATE
from key_cluster import Case, KeyCluster, run_cases
from processes import Failure, Run
from session import Session

# The multiple of the sustained rate that is offered.
OFFER = 1.5
# The search ends when four times the callers raise the rate by less.
GROWTH_MIN = 1.15
CALLERS_MIN, CALLERS_MAX = 256, 65_536
SEARCH_WARMUP, SEARCH_SECONDS = 0.3, 0.7


@dataclass(frozen=True)
class Target:
    one: KeyCluster
    call: str
    # "leader" or "follower" for bare calls, or "kv".
    place: str

    def loop(self, warmup: float, seconds: float, **size: float) -> Run:
        leader = self.one.leader("t")
        node = {"leader": leader, "follower": call_load.follower_of(leader), "kv": 0}[self.place]
        return call_load.measure(self.one, node, self.call, warmup, seconds,
                                 deadline=f"{self.one.session.options.deadline}s", **size)


def _sustained(target: Target, found: int) -> Run:
    """Searches the best number of callers, unless an earlier round has found it."""
    best: Run = {RATE: 0}
    callers = found or CALLERS_MIN
    while callers <= CALLERS_MAX:
        run = target.loop(SEARCH_WARMUP, min(SEARCH_SECONDS, target.one.seconds), callers=callers)
        target.one.session.tell(f"{target.call}, {callers:,} callers: {run[RATE]:,.0f} a second")
        is_level = run[RATE] < GROWTH_MIN * best[RATE]
        best = max(run | {"callers": callers}, best, key=lambda loop: loop[RATE])
        if not best[RATE]:
            raise Failure(f"no call was answered in time: {run['failures']}")
        if is_level or found:
            break
        callers *= 4
    return best


def _measure(target: Target, callers: int) -> int:
    """Returns the callers that have sustained the rate."""
    sustained, deadline = _sustained(target, callers), target.one.session.options.deadline
    rate = sustained[RATE]
    while True:
        # After this warm-up, a queue without a limit holds only calls that are past their deadline.
        run = target.loop(deadline / (OFFER - 1), target.one.seconds, rate=OFFER * rate)
        if run[RATE] < GROWTH_MIN * rate:
            break
        # The closed loops have missed the highest rate, so this was less than the wanted overload.
        rate = run[RATE]
    target.one.session.tell(f"failures: {run['failures']}; generator {run['behind_ms']} ms behind")
    target.one.note("goodput", run | {"call": target.call, "sustained": rate, "deadline": deadline,
                                      "timely_share": run[RATE] / rate})
    return int(sustained["callers"])


def _case(place: str, case: Case) -> None:
    """Each turn gets a new cluster, because an overload leaves work behind."""
    session, case.cores = case.session, call_load.NODE_CORES
    for call in (call for call in session.options.calls if (place, call) != ("kv", "append")):
        systems = case.side_names if call == "append" or place == "kv" else case.systems
        callers = dict.fromkeys(systems, 0)
        for system in session.turns(systems):
            with session.attempt(f"{case.row(system)}, {call}"), case.started(system) as one:
                one.create("t", "" if call == "append" else "--keys")
                one.row += f", {call}"
                callers[system] = _measure(Target(one, call, place), callers[system])


CASES = {f"flooded-{place}": partial(_case, place) for place in ("leader", "follower", "kv")}


def goodput(session: Session) -> None:
    call_load.build(session)
    run_cases(session, "goodput", CASES)
