"""No key ends up in another partition unnoticed, and no reader misses a new partition.

usage: keys_and_growth_test.py QUORUMD QUORUMCTL
"""

import json
import subprocess
import threading
import zlib

import case_report
from local_cluster import wait_until
from operator_case import OperatorCase

KEYS = [f"user{number}" for number in range(30)]
KEYED = "".join(f"{key}={key}\n" for key in KEYS)
# More than one page of a read.
KEYLESS = ("x" * 2**18 + "\n") * 20


def collect(process: subprocess.Popen[str]) -> list[str]:
    """Returns a list that receives the lines of the output."""
    lines: list[str] = []

    def read() -> None:
        for line in process.stdout:
            lines.append(line)

    threading.Thread(target=read, daemon=True).start()
    return lines


class KeysAndGrowthTest(OperatorCase):
    def import_kept(self, topic: str, lines: str, partitions: int = 3) -> str:
        self.ctl(f"topic create {topic} --partitions={partitions}")
        return self.ctl(f"append {topic} --input=json --keep-partitions", stdin=lines).stderr

    def test_an_import_warns_once_of_keys_in_other_partitions(self) -> None:
        # The default partitioner of librdkafka hashes with CRC-32.
        lines = "".join(json.dumps({"partition": zlib.crc32(key.encode()) % 3, "keyText": key,
                                    "valueText": key}) + "\n" for key in KEYS)
        warning = self.import_kept("foreign", lines)
        self.assertEqual(warning.count("warning"), 1, warning)
        self.assertRegex(warning, "hash|murmur2")
        self.assertIn("--keep-partitions", warning)
        self.ctl("backup foreign --to=foreign")
        refusal = self.ctl("rewrite foreign --from=foreign --to=no --partitions=6", 5).stderr
        self.assertRegex(refusal, "partitioner|CRC|another hash")

        self.ctl("topic create hashed --partitions=3")
        self.ctl("append hashed --input=json", stdin=lines)
        export = self.ctl("tail hashed --until-end -o json").stdout
        self.assertEqual(self.import_kept("same", export + '{"partition":1,"valueText":"x"}'),
                         "31 committed, 0 refused, 0 unknown\n")
        self.assertRegex(self.import_kept("wider", export, 6), "hash|murmur2")
        self.ctl("append hashed -K= -Z", stdin="".join(f"{key}=\n" for key in KEYS))
        self.assertEqual(self.ctl("table hashed").stdout, "")

    def test_running_readers_find_new_partitions(self) -> None:
        self.ctl("topic create events")
        commands = ["tail events -o raw", "tail events --from=latest -o raw",
                    "tail events --last=1 -o raw", "tail events --max=100000 -o raw",
                    "table events --watch"]
        readers = {command: collect(self.spawn(command)) for command in commands}
        one_partition = collect(self.spawn("tail events:0 -o raw"))
        wait_until("all readers run", lambda: self.ctl("append events:0 --key=first first")
                   and all(readers.values()), pause=0.2)
        self.ctl("topic alter events --partitions=4 --force")
        self.ctl("append events -K=", stdin=KEYED)

        def keys_in(lines: list[str]) -> list[str]:
            return [line.split()[-1] for line in lines if "user" in line]

        for command, lines in readers.items():
            wait_until(f"{command} has all records", lambda: len(keys_in(lines)) >= len(KEYS))
            self.assertCountEqual(keys_in(lines), KEYS, command)
        self.assertEqual(keys_in(one_partition), [v for v in self.values("events:0") if v in KEYS])

    def test_growth_samples_the_newest_records_for_keys(self) -> None:
        for topic, after in (("newest", ""), ("recent", "keyless\n" * 5)):
            self.ctl(f"topic create {topic} --partitions=2")
            self.ctl(f"append {topic}:1", stdin=KEYLESS)
            self.ctl(f"append {topic}:1 -K=", stdin=KEYED)
            self.ctl(f"append {topic}:1", stdin=after)
            self.refuses(f"topic alter {topic} --partitions=4", 5, "partition 1 has records")

    def test_a_keyless_topic_grows_after_a_restore_or_a_trim(self) -> None:
        self.ctl("topic create plain --config=cleanup.policy=delete")
        self.ctl("append plain:0", stdin=KEYLESS)
        self.ctl("backup plain --to=plain")
        self.ctl("restore plain --from=plain --as=restored")
        self.ctl(f"topic trim plain:0 --before={self.json('offsets plain:0')['latestOffset']}")
        for topic in ("plain", "restored"):
            self.assertEqual(self.json(f"topic alter {topic} --partitions=2")["partitionCount"], 2)


if __name__ == "__main__":
    case_report.main()
