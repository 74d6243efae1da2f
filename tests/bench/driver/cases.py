"""The names that --cases can select, by their run."""

from collections.abc import Collection, Sequence

import consumers
import far
import followers
import goodput
import keys
import leases
import lock_turns
import producers
import streams
import tenants
import width

CASES: dict[str, Collection[str]] = {
    "producers": producers.CASES, "far": far.CASES, "keys": keys.CASES, "leases": leases.CASES,
    "consumers": consumers.CASES, "locks": lock_turns.CASES, "goodput": goodput.CASES,
    "followers": followers.CASES, "streams": streams.CASES, "tenants": tenants.CASES,
    "libraries": width.CASES}
ALL_CASES = [case for own in CASES.values() for case in own]


def selected(named: Sequence[str]) -> list[str]:
    """A run of which no case is named has all its cases."""
    return [case for own in CASES.values() for case in [one for one in own if one in named] or own]
