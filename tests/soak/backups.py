"""Takes and verifies incremental backups, in the background of a soak."""

import shutil
import subprocess

from metered_cluster import MeteredCluster

TOPICS = ("defaults", "tuned", "events")
# A kill or a compaction may interrupt a backup.
ATTEMPTS = 5


class Backups:
    def __init__(self, cluster: MeteredCluster) -> None:
        self._cluster = cluster
        self._base, self._new = (cluster.folder / "backups" / name for name in ("base", "new"))
        self._log = (cluster.folder / "backup.log").open("w")
        self._running: subprocess.Popen[bytes] | None = None
        self._failures = 0
        self.count = 0

    def close(self) -> None:
        if self._running is not None:
            self._running.kill()
            self._running.wait()
        self._log.close()

    def _ctl(self, *words: str) -> subprocess.Popen[bytes]:
        return subprocess.Popen([self._cluster.quorumctl, *words], stdout=subprocess.DEVNULL,
                                stderr=self._log)

    def step(self, due: bool) -> None:
        """Finishes a backup that has ended, or begins one that is due."""
        if self._running is not None and self._running.poll() is not None:
            code, self._running = self._running.returncode, None
            self._finish(code)
        elif self._running is None and due:
            base = [f"--base={self._base}"] if self.count else []
            self._running = self._ctl("backup", *TOPICS, f"--to={self._new}", *base,
                                      f"--bootstrap={self._cluster.bootstrap}",
                                      f"--timeout={self._cluster.wait_seconds}s")

    def _finish(self, code: int) -> None:
        if code != 0:
            print(f"A backup has ended with exit code {code}; see backup.log")
            shutil.rmtree(self._new, ignore_errors=True)
            self._failures += 1
            assert self._failures < ATTEMPTS, "backups keep failing"
            return
        assert self._ctl("verify", str(self._new)).wait() == 0, "a backup is corrupt"
        shutil.rmtree(self._base, ignore_errors=True)
        self._new.rename(self._base)
        self._failures = 0
        self.count += 1
