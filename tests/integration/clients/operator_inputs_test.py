"""quorumctl with an operator's inputs: exports, JSON files, whole topics and mapped ports.

usage: operator_inputs_test.py QUORUMD QUORUMCTL
"""

import json
import resource
from typing import Any

import case_report
import generated_stubs
from local_cluster import free_port
from quorumctl_case import QUORUMD, QuorumctlCase
from secure_cluster import SecureCluster


def export(*partitions: object) -> str:
    """The key "k" hashes to partition 2 of 3."""
    return "".join(json.dumps({"partition": partition, "keyText": "k", "valueText": f"v{number}"})
                   + "\n" for number, partition in enumerate(partitions))


class OperatorInputsTest(QuorumctlCase):
    """Nothing listens at the node's advertised address, as behind a port mapping."""

    cluster: SecureCluster

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        generated_stubs.make(str(cls.folder / "stubs"))
        cls.cluster = cls.enterClassContext(SecureCluster(
            QUORUMD, str(cls.folder), 1, [f"--advertised-address=127.0.0.1:{free_port()}"]))
        cls.cluster.start()
        cls.environment |= {"QUORUM_BOOTSTRAP": cls.cluster.addresses[1],
                            "QUORUM_TLS_DIR": cls.cluster.admin_dir}

    def setUp(self) -> None:
        self.topic = self._testMethodName
        self.ctl(f"topic create {self.topic} --partitions=3")

    def rows(self) -> list[str]:
        return [" ".join(row.split())
                for row in self.ctl(f"table {self.topic}").stdout.splitlines()]

    def test_an_import_warns_of_the_first_moved_line(self) -> None:
        for suffix, lines, warning in [("", export(2, 1, 0), "line 2 comes from partition 1"),
                                       (":0", export(1, 1, 0), "line 3 comes from partition 0")]:
            said = self.ctl(f"append {self.topic}{suffix} --input=json", stdin=lines).stderr
            self.assertIn(warning, said)
            self.assertEqual(said.count("comes from"), 1)

    def test_an_import_keeps_partitions(self) -> None:
        command = f"append {self.topic} --input=json --keep-partitions"
        done = self.ctl(command, stdin=export(0, "1", 2.0) + '{"partition":1,"valueText":"x"}')
        self.assertIn("4 committed, 0 refused, 0 unknown\n", done.stderr)
        for wrong in (3, -1, 2**32, 2**64 - 1, 0.5, "one", [0], None):
            self.refuses(command, 5, "line 1: --keep-partitions needs", export(wrong, 1))
        self.refuses(f"append {self.topic}:0 --input=json --keep-partitions", 2, "a TOPIC")
        self.refuses(f"append {self.topic} --key=k --keep-partitions", 2, "--input=json")
        self.assertEqual(self.rows(), ["0 k v0", "1 k v1", "2 k v2"])

    def test_table_takes_a_topic(self) -> None:
        self.ctl(f"append {self.topic} --key=k hashed")
        self.ctl(f"append {self.topic}:0 --key=k placed")
        self.assertEqual(self.ctl(f"table {self.topic} --key=k -o raw").stdout, "hashed\n")
        self.refuses(f"table {self.topic} --key=other", 3, "has no value")
        self.refuses("table missing", 3, "topic list")
        watch = self.spawn(f"table {self.topic} --watch -o json-text")

        def change() -> tuple[int, str | None]:
            row = json.loads(watch.stdout.readline())
            return row["partition"], row.get("valueText")

        self.assertEqual([change(), change()], [(0, "placed"), (2, "hashed")])
        self.ctl(f"append {self.topic}:0 --key=k --tombstone")
        self.assertEqual(change(), (0, None))
        self.ctl(f"append {self.topic}:1 --key=k new")
        self.assertEqual(change(), (1, "new"))

    def test_sizes_count_logs_and_snapshots_across_a_restart(self) -> None:
        def check(size: int) -> None:
            self.ctl(f"offsets {self.topic}")
            largest: dict[str, Any] = self.json("topic list --sizes")["topics"][0]
            self.assertEqual((largest["name"], largest["sizeEstimated"]), (self.topic, False))
            self.assertAlmostEqual(int(largest["sizeBytes"]) / size, 1, delta=0.01)

        for partition in (1, 2):
            self.ctl(f"append {self.topic}:{partition}", stdin=("x" * 2**16 + "\n") * 8)
        check(2**20)
        self.cluster.terminate(1)
        self.cluster.start()
        check(2**20)
        self.assertRegex(self.ctl("topic list --sizes").stdout, r"SIZE\n.* 1\.0 MiB\n")
        self.assertNotIn("sizeBytes", self.ctl("topic list -o json").stdout)
        self.ctl(f"topic alter {self.topic} --config=cleanup.policy=snapshot")
        end = int(self.json(f"append {self.topic}:0 v")["baseOffset"]) + 1
        (self.folder / "state").write_bytes(bytes(2**20))
        self.ctl(f"snapshot upload {self.topic}:0 --from=state --before={end} --producer=p")
        check(2**21)

    def test_an_answer_at_a_mapped_port_counts(self) -> None:
        [node] = json.loads(self.ctl("doctor -o json", None).stdout)["nodes"]
        self.assertEqual((node["address"], "report" in node), (self.cluster.addresses[1], True))
        self.assertEqual(self.ctl("access grant cn:reader observe").stderr, "")

    def test_both_files_read_numbers_alike(self) -> None:
        for number in ("3", "3.0", "0.3e1", '"3"', "3.5", '"3x"', "-3", "true", "1e30", '""'):
            code = 0 if json.loads(number) in (3, "3") else 1
            self.ctl("topic apply -", code,
                     f'{{"topics": [{{"name": "{self.topic}", "partitions": {number}}}]}}')
            self.ctl("access apply -", code,
                     f'{{"quotas": [{{"principal": "cn:a", "callsMax": {number}}}]}}')
        self.assertEqual(self.json("access list")["quotas"][0]["callsMax"], 3)

    def test_a_huge_file_is_refused_in_bounded_memory(self) -> None:
        for verb, text, reason in [
            ("access", '{"grants":[' + "{}," * 11_000_000 + "{}]}", '"grants" has too many'),
            ("access", '{"tokens":[[' + '"",' * 11_000_000 + "0]]}", '"tokens" has too many'),
            ("access", '{"grants":[' + "\t" * 33_000_000 + "x", "not JSON at line 1"),
            ("topic", '{"topics":[' + "{}," * 1_300_000 + "{}]}", '"topics" has too many'),
        ]:
            self.refuses(f"{verb} apply -", 1, reason, text)
            # An rlimit would also count the allocator's reserves and the stacks of gRPC's threads.
            self.assertLess(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss, 512 * 1024)


if __name__ == "__main__":
    case_report.main()
