"""Session: the options, the programs and the file of results of one start of the benchmark."""

import argparse
import contextlib
import dataclasses
import sys
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TypeVar

import results
from clusters import PEERS, Cluster, Load, Peer, Place, Programs
from processes import Failure, Run

T = TypeVar("T")


class Session:
    def __init__(self, options: argparse.Namespace, place: Place, sides: Sequence[Programs],
                 peers: dict[str, Path]) -> None:
        self.options = options
        self.place = place
        # The programs of this tree, and then those of --against.
        self.sides = sides
        self.peers = peers
        self.round = 1
        self.failures: list[str] = []
        self._began = time.monotonic()

    def peer(self, name: str) -> Peer:
        return PEERS[name](name, self.peers[name], self.place)

    def turns(self, players: Sequence[T], rounds: int = 0) -> Iterator[T]:
        """Yields each player once a round. Every other round has the opposite order, so that a
        change in the speed of the machine hits all of them."""
        for number in range(1, (rounds or self.options.rounds) + 1):
            self.round = number
            yield from players if self.round % 2 else reversed(players)

    @contextlib.contextmanager
    def attempt(self, what: str) -> Iterator[None]:
        """A failure inside is noted, and the benchmark goes on with its next part."""
        try:
            yield
        except (Failure, OSError, ValueError, ZeroDivisionError) as failure:
            self.failures.append(f"{what}: {failure}")
            self.tell(f"FAILED: {self.failures[-1]}")

    def tell(self, text: str) -> None:
        print(f"{time.monotonic() - self._began:4.0f} s  {text}", file=sys.stderr, flush=True)

    def note(self, row: str, system: str, run: Run, summary: str = "") -> None:
        results.append(self.options.results,
                       run | {"row": row, "system": system, "round": self.round})
        self.tell(f"round {self.round}, {row}, {system}{summary}")

    def measure(self, kind: str, cluster: Cluster, load: Load, row: str = "",
                warmup: float = 0) -> None:
        run = cluster.load(load, max(warmup, self.options.warmup), self.options.seconds)
        run |= {"run": kind, "load": dataclasses.asdict(load)}
        rate = run["records"] / run["seconds"]
        self.note(row or kind, cluster.name, run,
                  f" {load.client}: {rate:,.0f} records/s, p50 {run['p50_ms']:.2f} ms")
