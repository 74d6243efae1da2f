"""Runs a small topic beside a seeded neighbour (load/neighbour.go), on nodes with the budgets of
the chart's 1 GiB pod. The small topic must get no error, and lose no lock."""

import subprocess
from pathlib import Path

from fixtures import NODES, build_load, started
from small_disks import MIB

POD_BYTES, DISK_BYTES = 1024 * MIB, 3072 * MIB
# In a pod, a node derives both budgets from the limit of its cgroup. The balancer would move the
# small topic's leader away from the neighbour's calls.
FLAGS = [f"--memory-max={POD_BYTES // 8}", f"--table-memory={POD_BYTES // 8}",
         "--balance-after-ms=0"]


def run(programs: Path, output: Path, flags: list[str], seed: int) -> None:
    print(f"      the neighbour has --seed={seed}")
    load = build_load(output)
    with started(programs, output, DISK_BYTES, FLAGS + flags) as cluster:
        cluster.ctl("topic create small --replicas=3 --leases")
        leader, _ = cluster.leader("small", 0)
        addresses = [cluster.addresses[node] for node in sorted(NODES, key=lambda n: n != leader)]
        log = output / "load.log"
        with log.open("w") as errors:
            code = subprocess.call([load, ",".join(addresses), "neighbour", str(seed)],
                                   stderr=errors)
        for node in NODES:
            cluster.check_runs(node)
        assert code == 0, f"--seed={seed}: {''.join(log.read_text().splitlines()[-1:])}"
        peak = max(cluster.memory(node, "VmHWM") for node in NODES)
        assert peak <= POD_BYTES, f"--seed={seed}: a node took {peak // MIB} MiB"
    print(f"ok    the small topic had no error and lost no lock; peak RSS {peak // MIB} MiB")
