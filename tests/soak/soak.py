"""Ages three nodes under the load of the folder `load`, with kills and backups, and samples them.

The disks are in memory, so the nodes run in no cgroup: it would count their files. Instead, the run
fails if a node's peak RSS exceeds the limit. Node 1 is never killed, so that a leak can show.
"""

import contextlib
import dataclasses
import json
import os
import statistics
import subprocess
import time
from pathlib import Path

import plot
import series
import small_disks
from backups import Backups
from fixtures import NODES, build_load, started
from metered_cluster import MEMORY_LIMIT, MeteredCluster
from small_disks import MIB
from trend import quarter

SAMPLE_SECONDS = 5
# In a whole run.
KILLS, BACKUPS = 24, 8
HOLDERS = ("log", "garbage", "images", "tables", "wal", "reserve")


@dataclasses.dataclass(frozen=True)
class Length:
    """The seconds of a run, or its acknowledged writes. Kills, backups and the quarters of the
    verdicts follow the same measure."""

    end: int
    in_writes: bool


def _machine_cpu_seconds() -> float:
    ticks = Path("/proc/stat").read_text().split()[1:9]
    user, nice, system, _, _, irq, soft, steal = map(int, ticks)
    return (user + nice + system + irq + soft + steal) / os.sysconf("SC_CLK_TCK")


class Soak:
    def __init__(self, cluster: MeteredCluster, load: subprocess.Popen[str],
                 length: Length) -> None:
        self._cluster, self._load, self._length = cluster, load, length
        self.samples: series.Samples = {}
        self._began = self._sampled = self._written = time.monotonic()
        self._cpu = {node: cluster.cpu_seconds(node) for node in NODES}
        self._machine_cpu = _machine_cpu_seconds()
        self._figures: dict[str, float] = {"writes": 0}
        self._peak_rss = 0
        self._seconds = 0.0
        self._holders: list[tuple[float, dict[str, float]]] = []

    def _now(self) -> float:
        return time.monotonic() - self._began

    def _position(self) -> float:
        return self._figures["writes"] if self._length.in_writes else self._now()

    def _note(self, name: str, source: str, value: float) -> None:
        points = self.samples.setdefault(name, {}).setdefault(source, [])
        points.append((round(self._position(), 1), round(value, 3)))

    def _read_load(self) -> None:
        line = self._load.stdout.readline()
        assert line, "the load has failed"
        before, self._figures = self._figures, json.loads(line)
        if self._figures["writes"] > before["writes"]:
            self._written = time.monotonic()

    def _check_memory(self, node: int) -> None:
        self._cluster.check_runs(node)
        self._peak_rss = max(self._peak_rss, self._cluster.memory(node, "VmHWM"))
        assert self._peak_rss <= MEMORY_LIMIT, f"node {node} took {self._peak_rss // MIB} MiB"

    def _sample(self) -> None:
        with contextlib.suppress(BrokenPipeError):
            os.write(self._load.stdin.fileno(), b"\n")
        self._read_load()
        assert time.monotonic() < self._written + self._cluster.wait_seconds, "writes have stopped"
        cluster, now, machine_cpu = self._cluster, time.monotonic(), _machine_cpu_seconds()
        elapsed, others = now - self._sampled, machine_cpu - self._machine_cpu
        self._sampled, self._machine_cpu = now, machine_cpu
        for node in NODES:
            self._check_memory(node)
            source, cpu = f"node {node}", cluster.cpu_seconds(node) - self._cpu[node]
            self._cpu[node] += cpu
            others -= cpu
            self._note(series.DISK.name, source, cluster.disk_used(node) / MIB)
            self._note(series.RSS.name, source, cluster.memory(node) / MIB)
            self._note(series.FILES.name, source, cluster.files(node))
            self._note(series.DESCRIPTORS.name, source, cluster.descriptors(node))
            self._note(series.CPU.name, source, cpu / elapsed)
        self._note(series.OTHERS, "machine", max(0, others) / elapsed / os.cpu_count())
        self._holders.append((self._position(), cluster.metrics(1)))
        if "p99_ms" in self._figures:
            self._note(series.P99.name, "clients", self._figures["p99_ms"])

    def _restart(self, node: int) -> None:
        self._check_memory(node)
        self._cluster.kill(node)
        began = time.monotonic()
        self._cluster.start_node(node)
        self._cluster.await_ready(node)
        seconds, self._cpu[node] = time.monotonic() - began, self._cluster.cpu_seconds(node)
        self._note(series.RESTART.name, "nodes 2 and 3", seconds)
        self._note(series.RESTART_CPU.name, "nodes 2 and 3", self._cpu[node])
        print(f"{self._now() / 60:5.1f} min: {self._figures['writes']} writes; node 1 has "
              f"{self._cluster.disk_used(1) // MIB} MiB on disk and "
              f"{self._cluster.memory(1) // MIB} in memory; node {node} restarted in "
              f"{seconds:.1f} s")

    def age(self) -> None:
        kills, end = 0, self._length.end
        with contextlib.closing(Backups(self._cluster)) as backups:
            while self._position() < end:
                time.sleep(SAMPLE_SECONDS)
                self._sample()
                backups.step(due=self._position() > (backups.count + 0.5) * end / BACKUPS)
                if self._position() > (kills + 0.5) * end / KILLS:
                    self._restart(2 + kills % 2)
                    kills += 1
        self._seconds = self._now()
        assert backups.count > 0, "no backup has succeeded"
        print(f"ok    {kills} kills, {backups.count} backups, and no STORAGE_FULL")

    def check_writes(self) -> None:
        self._load.stdin.close()
        self._read_load()
        print(f"ok    the final state has all {self._figures['writes']} acknowledged writes")

    def print_sizing(self) -> None:
        def late(name: str) -> list[float]:
            return [value for points in self.samples[name].values()
                    for value in quarter(points, self._length.end, 4)] or [0]

        def spread(name: str) -> str:
            return f"{name}: median {statistics.median(late(name)):.4g}, most {max(late(name)):.4g}"

        metrics = [page for when, page in self._holders if when > self._length.end * 3 / 4]
        stored = {holder: statistics.median(page[f'quorum_stored_bytes{{holder="{holder}"}}']
                                            for page in metrics) for holder in HOLDERS}
        print(f"load: {self._figures['writes'] / self._seconds:.0f} writes/s, "
              f"{self._figures['bytes'] / MIB:.0f} MiB of values in all, "
              f"{self._figures['live_bytes'] / MIB:.0f} MiB of them live")
        print(f"peak RSS of a node: {self._peak_rss // MIB} MiB")
        print("in the last quarter, for each node:")
        for one in series.JUDGED:
            print(f"  {spread(one.name)}")
        print("  median MiB of node 1: "
              + ", ".join(f"{holder} {size / MIB:.0f}" for holder, size in stored.items()))

    def replace_disk(self) -> None:
        self._check_memory(3)
        self._cluster.kill(3)
        began = time.monotonic()
        self._cluster.join_with_empty_disk(3)
        self._cluster.await_ready(3)
        print(f"a replaced disk: ready after {time.monotonic() - began:.0f} s, which includes "
              f"--replace-after-ms, with {self._cluster.disk_used(3) // MIB} MiB")
        for node in NODES:
            self._check_memory(node)


def run(programs: Path, output: Path, length: Length, partitions: int, disk: int,
        flags: list[str]) -> bool:
    load_program = build_load(output)
    with contextlib.ExitStack() as stack:
        stack.enter_context(small_disks.in_memory(output / "backups", 4 * disk))
        cluster = stack.enter_context(started(programs, output, disk, flags))
        load_log = output / "load.log"
        load = stack.enter_context(subprocess.Popen(
            [load_program, cluster.bootstrap, str(partitions)], text=True, stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, stderr=stack.enter_context(load_log.open("w"))))
        stack.callback(load.kill)
        load.stdout.readline()
        soak = Soak(cluster, load, length)
        try:
            soak.age()
            soak.check_writes()
        except AssertionError:
            print("load.log ends with:", *load_log.read_text().splitlines()[-3:], sep="\n")
            raise
        finally:
            (output / "samples.json").write_text(json.dumps(soak.samples))
            (output / "soak.svg").write_text(plot.draw(soak.samples, length.in_writes))
        verdicts = list(series.judge(soak.samples, length.end, by_clock=not length.in_writes))
        print(*(verdict.text for verdict in verdicts), sep="\n")
        soak.print_sizing()
        soak.replace_disk()
        return not any(verdict.failed for verdict in verdicts)
