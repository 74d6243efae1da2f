"""Tests `quorumctl rewrite`. tutorial_test.py rewrites the topic of a real application.

usage: rewrite_test.py QUORUMD QUORUMCTL
"""

import json
import shutil
import time

import case_report
from backup_case import LARGE_MIB, BackupCase, peak_mib
from local_cluster import wait_until


class RewriteTest(BackupCase):
    def test_a_killed_rewrite_leaves_no_backup_and_a_rerun_keeps_every_history(self) -> None:
        self.ctl("topic create t --partitions=3")
        self.fill("t", LARGE_MIB * 256, 4096)
        self.ctl("backup t --to=before")
        command, after = "rewrite t --from=before --to=after --partitions=12", self.folder / "after"

        def killed_midway() -> bool:
            shutil.rmtree(after, ignore_errors=True)
            process = self.spawn(command)
            wait_until("records", lambda: list(after.glob("*-1.records")), pause=0.001)
            process.kill()
            process.wait()
            return not (after / "manifest").exists()

        wait_until("an interrupted rewrite", killed_midway)
        self.ctl("verify after", code=1)
        begun = time.monotonic()
        peak = peak_mib(self.spawn(command))
        print(f"rewrite of {LARGE_MIB} MiB: {time.monotonic() - begun:.1f} s, {peak:.0f} MiB")
        self.assertLess(peak, 200)
        self.ctl("restore t --from=after --as=wide")
        self.assertTrue(self.histories("wide") == self.histories("t"))

    def test_keys_go_where_producers_put_them_and_equal_input_gives_equal_bytes(self) -> None:
        def places(topic: str) -> set[tuple[str, int]]:
            lines = self.ctl(f"tail {topic} --until-end --linearizable -o json").splitlines()
            return {(record.get("key"), record["partition"]) for record in map(json.loads, lines)}

        for topic, partitions in (("t", 2), ("fresh", 140)):
            self.ctl(f"topic create {topic} --partitions={partitions}")
            self.fill(topic, 1000)
            self.ctl(f"append {topic}:1 keyless")
        self.ctl("backup t --to=base")
        self.ctl("append t --key=k1 --tombstone")
        self.ctl("append t --key=k2 --value-file=-", b"x" * 200_000)
        self.ctl("backup t --to=before --base=base")
        self.ctl("rewrite t --from=before --to=a --partitions=140")
        self.ctl("rewrite t --from=- --to=b --partitions=140", self.outputs("backup t --to=-")[0])
        self.assertEqual(*((self.folder / name / "manifest").read_text() for name in "ab"))
        self.ctl("restore t --from=a --as=wide")
        self.assertEqual(places("wide"), places("fresh"))
        self.assertEqual(self.histories("wide"), self.histories("t"))
        self.assertIn("was rewritten", self.outputs("backup t --to=next --base=a")[1])

    def test_a_table_is_equal_before_the_rewrite_and_after_the_first_compaction(self) -> None:
        self.ctl("topic create t --config=cleanup.policy=delete --config=retention.ms=1d "
                 "--config=segment.bytes=4096")
        self.fill("t", 200)
        self.ctl("append t --key=k1 --tombstone")
        table = self.ctl("table t:0")
        self.ctl("backup t --to=before")
        # This backup differs from the next one only in its settings.
        self.ctl("rewrite t --from=before --to=same --partitions=1")
        self.ctl("restore --from=same --replace")
        self.ctl("rewrite t --from=before --to=after --compact")
        self.assertIn("restored", self.ctl("restore --from=after --replace"))

        def compacted() -> bool:
            self.ctl("append t --tombstone --key=" + "x" * 1000)
            return "IMAGE_KIND_FOLD" in self.ctl("quorum describe t:0 -o json")

        wait_until("a compaction", compacted)
        self.assertEqual(self.ctl("table t:0"), table)

    def test_a_group_that_is_carried_over_handles_each_record_once(self) -> None:
        """Follows docs/consume.md, "Move a position"."""
        def append(values: range) -> list[str]:
            lines = [f"k{value % 16}:{value}" for value in values]
            self.ctl("append t -K :", "\n".join(lines).encode())
            return [str(value) for value in values]

        def consume(topic: str, group: str) -> list[str]:
            options = f"--group={group} --create --until-end -o raw"
            return self.ctl(f"consume {topic} {options} --batch=1000 -- cat").split()

        self.ctl("topic create t --partitions=2")
        handled = append(range(40))
        for group in ("renamed", "replaced"):
            self.assertCountEqual(consume("t", group), handled)
        waiting = append(range(40, 100))
        self.ctl("backup t --to=before")
        self.ctl("rewrite t --from=before --to=after --partitions=6")
        for group, topic, option in (("renamed", "wide", "--as=wide"),
                                     ("replaced", "t", "--replace")):
            self.ctl(f"restore t --from=after {option}")
            old = [json.loads(self.ctl(f"get {group}:{index} t")) for index in range(2)]
            self.ctl(f"topic alter {group} --partitions=6 --force")
            for index in range(6):
                seek = f"seek {topic}:{index} --group={group}"
                first = json.loads(self.ctl(f"read {topic}:{index} --max=1 -o json"))["offset"]
                offset = old[index % 2]["offset"]
                self.ctl(f"{seek} --to={'earliest' if int(offset) < int(first) else offset}")
            # The sort is stable, so this also compares the order of each key's records.
            self.assertEqual(*(sorted(values, key=lambda value: int(value) % 16)
                               for values in (consume(topic, group), waiting)))
            self.ctl(f"append {topic}:5 new")
            self.assertEqual(consume(topic, group), ["new"])

    def test_a_refusal_writes_nothing(self) -> None:
        self.ctl("topic create t --partitions=2")
        self.ctl("append t:0 keyless")
        for index in (0, 1):
            self.ctl(f"append t:{index} --key=k v")
        self.ctl("topic create s --config=cleanup.policy=snapshot")
        self.ctl("append s:0 v")
        (self.folder / "state").write_text("state")
        end = json.loads(self.ctl("offsets s:0 -o json"))["latestOffset"]
        self.ctl(f"snapshot upload s:0 --from=state --before={end} --producer=p")
        self.ctl("backup --all --to=before")
        for words, code, message in (
            ("t", 2, "needs --partitions or --compact"),
            ("t --compact --key-delimiter=/", 2, "--partitions"),
            ("absent --compact", 3, "no topic absent"),
            ("t --partitions=1", 5, "rewrite t: refused, nothing was changed\n.*multiple"),
            ("t --partitions=3", 5, "multiple"),
            ("t --partitions=10002", 5, "10000"),
            ("t --partitions=4", 5, r"offset \d+ of t:\d hashes.*--key-delimiter"),
            ("t --compact", 5, r"offset \d+ of t:0 has no key"),
            ("s --compact", 5, "snapshot"),
            ("s --partitions=2", 5, "snapshot"),
        ):
            self.assertRegex(self.ctl(f"rewrite {words} --from=before --to=x", code=code), message)
            self.assertFalse((self.folder / "x").exists())
        for taken in ("before", "."):
            self.ctl(f"rewrite t --partitions=2 --from=before --to={taken}", code=1)
        self.ctl("verify before")
        for path in (self.folder / "before").glob("*.records"):
            path.write_bytes(path.read_bytes().replace(b"keyless", b"corrupt"))
        self.assertIn("SHA-256", self.ctl("rewrite t --compact --from=before --to=x", code=1))


if __name__ == "__main__":
    case_report.main()
