"""The names that --cases can select, by their run."""

from collections.abc import Mapping, Sequence

import followers
import goodput
import groups
import streams
import tenants
import width
from far_cases import FAR_CASES
from producer_cases import PRODUCER_CASES

KEY_CASES = ("calls", "tls", "updates", "watchers", "many-watchers", "large", "batching")
FAULT_CASES = ("failovers", "counter", "frozen-watch", "cut", "moved")
CASES = {"far": FAR_CASES, "keys": KEY_CASES + FAULT_CASES,
         "outages": ("silence", "short-silence", "open-puts", "troubles"),
         "goodput": tuple(goodput.CASES), "producers": PRODUCER_CASES,
         "streams": tuple(streams.CASES), "groups": tuple(groups.CASES),
         "tenants": tuple(tenants.CASES), "followers": tuple(followers.CASES),
         "libraries": tuple(width.CASES),
         "consumers": ("takeover", "silent-node", "backlog", "stuck"),
         "locks": ("turns", "far-turns", "order", "frozen-waiter", "waiters"),
         "history": ("history-calls", "history-idle", "history-watcher", "undo"),
         "leases": ("locks", "import", "expiry", "idle-leases", "holders")}
ALL_CASES = [case for own in CASES.values() for case in own]


def selected(named: Sequence[str], defaults: Mapping[str, Sequence[str]]) -> list[str]:
    """A run of which no case is named has its default cases."""
    return [case for run, own in CASES.items()
            for case in [one for one in own if one in named] or defaults.get(run, own)]
