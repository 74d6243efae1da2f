"""The base of the tests that use quorumctl on one cluster per class, perhaps with small disks.

Small disks are file systems in memory. A test that uses them calls `enter_mount_namespace` first,
so that it needs no privileges and leaves no mount behind.
"""

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import generated_stubs
from local_cluster import LocalCluster, wait_until
from quorumctl_case import QUORUMD, QuorumctlCase

MIB = 1 << 20
# The lowest value of --disk-free-min-bytes.
LOW_WATER_MIB = 256
SMALL_NODES = ("--shards=1", f"--disk-free-min-bytes={LOW_WATER_MIB}MiB")


def enter_mount_namespace() -> None:
    if os.environ.get("QUORUM_OWN_MOUNTS") == "1":
        return
    user = ["--user", "--map-root-user"] if os.geteuid() != 0 else []
    os.execvpe("unshare", ["unshare", "--mount", *user, sys.executable, "-B", *sys.argv],
               os.environ | {"QUORUM_OWN_MOUNTS": "1"})


def leave_free(disk: Path | str, mib: float) -> None:
    """Resizes a small disk, which takes no memory, unlike a file that fills it."""
    size = shutil.disk_usage(disk).used + int(mib * MIB)
    subprocess.run(["mount", "-o", f"remount,size={size}", disk], check=True)


class OperatorCase(QuorumctlCase):
    nodes = 1
    flags: Sequence[str] = ()
    small_disks = False
    cluster: LocalCluster

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        generated_stubs.make(str(cls.folder / "stubs"))
        if cls.small_disks:
            for node in range(1, cls.nodes + 1):
                cls.mount(f"data{node}", 1024)
        cls.cluster = cls.enterClassContext(cls.make_cluster(cls.folder))
        cls.cluster.start()
        cls.environment["QUORUM_BOOTSTRAP"] = ",".join(cls.cluster.addresses.values())

    @classmethod
    def make_cluster(cls, folder: Path) -> LocalCluster:
        return LocalCluster(QUORUMD, str(folder), cls.nodes, [*SMALL_NODES, *cls.flags])

    @classmethod
    def mount(cls, name: str, mib: int) -> Path:
        disk = cls.folder / name
        disk.mkdir()
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={mib}m", "tmpfs", disk], check=True)
        cls.addClassCleanup(subprocess.run, ["umount", disk], check=True)
        return disk

    def values(self, target: str) -> list[str]:
        return self.ctl(f"tail {target} --until-end --linearizable -o raw").stdout.split()

    @classmethod
    def topic_ids(cls) -> dict[str, str]:
        return {topic["name"]: topic["topicId"] for topic in cls.json("topic list")["topics"]}

    def shell(self, line: str) -> None:
        subprocess.run(line, shell=True, cwd=self.folder, check=True)

    def doctor(self, options: str = "") -> Any:
        return json.loads(self.ctl(f"doctor -o json {options}", None).stdout)

    def await_finding(self, text: str) -> Any:
        """Returns the first finding of doctor whose summary has this text."""
        return wait_until(f"doctor says {text}", lambda: [
            found for found in self.doctor()["findings"] if text in found["summary"]
        ], pause=0.3)[0]
