"""A series of frequent backups lasts: its newest backup does not grow with the number of runs.

usage: backup_series_test.py QUORUMD QUORUMCTL
"""

import contextlib
import fcntl
import os
import subprocess
from pathlib import Path

import case_report
from backup_case import BackupCase
from local_cluster import wait_until

RUNS = 24
PARTITIONS = 2
# Of one partition. Without merging, each run adds one.
FILES_MAX = 8
# Files below 64 KiB are always merged. With this size, each backup links some and merges others.
FILLER = "x" * 24_000


class SeriesCase(BackupCase):
    def setUp(self):
        super().setUp()
        self.ctl(f"topic create events --partitions={PARTITIONS} --config=cleanup.policy=delete")
        self.series = self.folder / "series"
        self.series.mkdir()
        self.turns = 0
        # The records of the topic, by the name of the backup that must have them.
        self.saved = {}

    def records(self, topic):
        printed = self.ctl(f"tail {topic} --until-end -o json-text")
        return sorted(printed.replace(f'"{topic}"', '""').replace(FILLER, "...").splitlines())

    def write(self):
        """Partition 0 keeps all records. Partition 1 is trimmed, also inside of merged files."""
        self.turns += 1
        lines = "".join(f'{{"partition": {partition}, "valueText": "{self.turns}{FILLER}"}}\n'
                        for partition in range(PARTITIONS))
        self.ctl("append events --input=json --keep-partitions", lines.encode())
        if self.turns % 10 == 0:
            self.ctl(f"topic trim events:1 --before={self.turns // 3}")

    def names(self):
        return sorted(name for name in os.listdir(self.series) if not name.endswith(".partial"))

    def note_new_backups(self):
        for name in set(self.names()) - set(self.saved):
            self.saved[name] = self.records("events")

    def back_up(self, options=""):
        printed = self.ctl(f"backup --all --into=series {options}")
        self.note_new_backups()
        return printed

    def check_newest_is_small(self):
        newest = self.series / self.names()[-1]
        self.assertLessEqual(len(os.listdir(newest)), 1 + PARTITIONS * FILES_MAX)
        self.assertLessEqual((newest / "manifest").stat().st_size, 150 * PARTITIONS * FILES_MAX)

    def check_all_restore(self):
        for name in self.names():
            self.ctl(f"verify series/{name} --complete")
            self.ctl(f"restore events --from=series/{name} --as=copy")
            self.assertEqual(self.records("copy"), self.saved[name], name)
            self.ctl("topic delete copy")


class SeriesTest(SeriesCase):
    def test_merging_changes_no_older_backup(self):
        for run in range(RUNS):
            self.write()
            self.assertEqual("from the base" in self.back_up(), run > 0)
            self.check_newest_is_small()
        self.assertEqual(len(self.names()), RUNS)
        self.check_all_restore()

    def kill_a_run(self, files):
        """Kills a run once its directory has so many files. False if it had finished by then."""
        before = set(self.series.glob("*.partial"))
        process = self.spawn("backup --all --into=series --keep=2", stdout=subprocess.DEVNULL)
        while process.poll() is None:
            with contextlib.suppress(FileNotFoundError):
                if any(len(os.listdir(folder)) >= files
                       for folder in set(self.series.glob("*.partial")) - before):
                    process.kill()
                    process.wait()
        self.note_new_backups()
        return any(self.series.glob("*.partial"))

    def test_a_pruned_series_stays_small_and_survives_killed_runs(self):
        kills = 0
        for run in range(RUNS):
            self.write()
            if run > 0:
                kills += self.kill_a_run(files=run % 6)
                self.ctl("verify series --complete")
            self.back_up("--keep=2")
            self.assertEqual(sorted(os.listdir(self.series)), sorted(self.saved)[-2:])
            self.check_newest_is_small()
            if run % 8 == 7:
                self.check_all_restore()
        self.assertGreater(kills, 0)


class ReaderTest(SeriesCase):
    @contextlib.contextmanager
    def paused(self, line):
        """A full pipe holds the command at its first output."""
        reading, writing = os.pipe()
        os.write(writing, b"x" * fcntl.fcntl(writing, fcntl.F_SETPIPE_SZ, 4096))
        process = self.spawn(line, stdout=writing)
        os.close(writing)
        wait_until("the command waits for the pipe",
                   lambda: "pipe_write" in Path(f"/proc/{process.pid}/wchan").read_text())
        yield
        with open(reading, "rb") as output:
            output.read()
        self.assertEqual(process.wait(), 0, line)

    def test_pruning_spares_a_backup_until_its_reader_has_ended(self):
        self.write()
        self.back_up()
        for line in ("verify {}", "verify series", "backup --all --to=next --base={}/",
                     "rewrite events --from={} --to=new --partitions=4",
                     "restore events --from={} --as=copy"):
            (read,) = self.names()
            with self.paused(line.format(f"series/{read}")):
                for _ in range(2):
                    self.back_up("--keep=1")
                self.assertEqual(self.names()[:-1], [read], line)
                self.ctl(f"verify series/{read}")
            self.back_up("--keep=1")
            self.assertNotIn(read, self.names())
        self.assertEqual(self.records("copy"), self.saved[read])


if __name__ == "__main__":
    case_report.main()
