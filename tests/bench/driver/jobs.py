"""Gives a library a fixed amount of work, and measures the CPU time of its whole process.

A client reads one job on each line of its input, and answers with a line of JSON: `records`,
`seconds`, `records_per_second` and `longest_ms`. A failed call ends it. Its verbs are these:

    send    sends `count` records without waiting for any, and then flushes
    wait    appends them from callers that each wait for their record
    tail    reads a backlog of `count` records; the rate runs from the first batch to the last
    group   does the same in a consumer group
    table   loads the table of partition 0, `count` times
    list    lists all keys, `count` times
    get     makes `count` linearizable Gets
    put     makes `count` Puts
    outage  makes both in turn, each after 20 ms and until it succeeds, and notes the longest
"""

import json
from dataclasses import asdict, dataclass

from processes import Failure, Process, Run, Usage

SECONDS_MAX = 180


@dataclass(frozen=True)
class Job:
    verb: str
    topic: str
    count: int
    callers: int = 1
    # The keys that are used in turn, and the size of their random values.
    keys: int = 10_000
    bytes: int = 256
    group: str = ""
    # The seconds between two commits of the group's position, or 0 for one after each batch.
    interval: float = 0

    def order(self, client: Process) -> None:
        client.say(json.dumps(asdict(self)))

    def result(self, client: Process) -> Run:
        run = client.result(lambda _: None, SECONDS_MAX)
        expected = self.count * (self.keys if self.verb in ("table", "list") else 1)
        if run["records"] != expected:
            raise Failure(f"{self.verb} has seen {run['records']} of {expected} records")
        return run

    def run(self, client: Process) -> Run:
        """The CPU time leaves out the compilers of a JVM."""
        before = Usage([client.pid], [])
        self.order(client)
        run = self.result(client)
        after = Usage([client.pid], [])
        costs = after.since(before)
        share = costs["cpu_share_by_node"][0] - costs["compiler_cpu_share"]
        return run | {"own_cpu_us": 1e6 * share * (after.time - before.time) / run["records"]}
