"""The run `instructions`: what an append costs, in a unit that a busy machine hardly changes."""

import re
import shutil
import subprocess
from collections.abc import Sequence

from clusters import NODES, Load, Quorum
from processes import Failure
from session import Session

# Valgrind slows a node down about fifty times.
SECONDS = 20


class CountedQuorum(Quorum):
    def command(self, node: int) -> Sequence[object]:
        words = list(super().command(node))
        at = words.index(self.programs.quorumd)
        valgrind = ["valgrind", "--quiet", "--tool=callgrind",
                    f"--callgrind-out-file={self.folder}/counts{node}"]
        return [*words[:at], *valgrind, *words[at:], "--fetch-timeout-ms=10000"]

    def _tell_valgrind(self, request: str) -> None:
        for process in self.nodes.values():
            done = subprocess.run(["vgdb", f"--pid={process.pid}", request], capture_output=True,
                                  text=True, check=False)
            if done.returncode != 0:
                raise Failure(f"vgdb {request} has failed: {done.stderr.strip()}")

    def instructions_per_append(self) -> float:
        """Of all three nodes together, outside the kernel. One append is outstanding, so that
        each has its own call, fetch and sync."""
        self.load(Load(), warmup=1, seconds=SECONDS / 4)
        self._tell_valgrind("zero")
        calls: int = self.load(Load(), warmup=0.001, seconds=SECONDS)["calls"]
        self._tell_valgrind("dump")
        dumps = "".join((self.folder / f"counts{node}.1").read_text() for node in NODES)
        return sum(map(int, re.findall(r"^totals: (\d+)$", dumps, re.MULTILINE))) / calls


def instructions(session: Session) -> None:
    if not shutil.which("valgrind"):
        raise Failure("the run instructions needs valgrind")
    for side in session.turns(session.sides):
        cluster = CountedQuorum(side, session.place)
        with session.attempt(f"instructions of {side.name}"), cluster:
            count = cluster.instructions_per_append()
            session.note("instructions", side.name, {"run": "instructions", "instructions": count},
                         f": {count:,.0f} an append")
