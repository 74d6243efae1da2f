"""Calls that did what they say with the package of a release. Prints those that fail.

usage: released_programs.py RELEASE...
"""

import collections
import fractions
import sys
import threading
import types

import quorum_client as quorum
from quorum_client.testing import DevNode


class Items:
    """Has the pairs of a mapping, but is none."""

    def __init__(self, **pairs):
        self.items = pairs.items


class DoneError(Exception):
    pass


def lead(**options):
    def function(shard):
        assert shard.wait(0) is False
        raise DoneError

    try:
        client.lead("t", function, **options)
    except DoneError:
        return True


def lead_until_stopped(**options):
    stop = threading.Event()
    client.lead("t", lambda shard: stop.set(), stop=stop, **options)
    return True


def connects(**options):
    with quorum.connect(node.address, **options) as other:
        return other.describe_topic("t")


def loads(saved):
    with client.table("t", 0, saved=saved) as table:
        return table["k"] == b"v"


def appends(**options):
    return client.producer(**options).append("t", "v", key="k")


def updates_a_key_of_another_partition():
    client.create_topic("wide", 4, config=SETTING)
    read = client.get("wide", "k")
    far = next(key for key in "abcdefgh" if quorum.partition_of_key(key, 4) != read.partition)
    client.producer().compare_and_set(read, "v", also=[quorum.NewRecord("w", far)])
    return client.get("wide", far, partition=read.partition).value == b"w"


Saved = collections.namedtuple("Saved", "rows position")
PROGRAMS = {}
PROGRAMS["55b0722"] = {
    "tls as empty text": lambda: connects(tls=""),
    "direct as text": lambda: connects(direct="1") and connects(direct=b""),
    "exist_ok as text": lambda: client.create_topic("t", exist_ok="true"),
    "follow as empty text": lambda: list(client.tail("t", 0, follow="")),
    "follow of tail_many": lambda: list(client.tail_many("t", follow="")),
    "flags of lead": lambda: lead_until_stopped(table="", restart_on_error="1", leave_on_hang="y"),
    "stop as False": lambda: lead(stop=False),
    "saved as a named tuple": lambda: loads(Saved(state.rows, state.position)),
    "saved as any object": lambda: loads(types.SimpleNamespace(rows=state.rows, position=at)),
    "rows as pairs": lambda: loads(quorum.TableState(iter(state.rows.items()), at)),
    "rows with other values": lambda: loads(quorum.TableState({b"k": b"v", b"j": "text"}, at)),
    "config as items": lambda: client.create_topic("a", config=Items(**SETTING)),
    "alter with items": lambda: client.alter_topic("t", Items(**SETTING)),
    "a setting named by bytes": lambda: client.alter_topic("t", {b"cleanup.policy": "compact"}),
    "topic_ids as items": lambda: appends(topic_ids=Items(t=at.topic_id)),
    "topic_ids with a spare entry": lambda: appends(topic_ids={"": 1}),
    "poll with a fraction": lambda: client.tail("t", 0).poll(fractions.Fraction(120)),
}
PROGRAMS["2010ff4"] = {"also with another partition": updates_a_key_of_another_partition}
SETTING = {"cleanup.policy": "compact"}

with DevNode() as node, quorum.connect(node.address, timeout=120) as client:
    client.create_topic("t", config=SETTING)
    appends()
    state = client.table("t", 0).state()
    at = state.position
    for name, program in (one for release in sys.argv[1:] for one in PROGRAMS[release].items()):
        try:
            assert program()
        except Exception as error:
            print(f"{name}: {error!r}")
