"""`quorumctl doctor` and `quorumctl bench` on real clusters, healthy and with faults.

usage: doctor_test.py QUORUMD QUORUMCTL LIBSTUCK_SYNC CLOCK_BACK

The cases of a class share one cluster, and run in the order of their numbers.
"""

import base64
import json
import os
import pty
import signal
import stat
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

import case_report
import generated_stubs
import quorumctl_case
from cut_cluster import CutCluster
from local_cluster import QUICK, WAIT_SECONDS, preloading, wait_until
from quorumctl_case import QUORUMCTL, QUORUMD
from secure_cluster import DAY, SecureCluster, replace_file

SLOW_LIBRARY, CLOCK_LIBRARY = (os.path.abspath(path) for path in sys.argv[3:5])
SCRATCH = tempfile.TemporaryDirectory()
generated_stubs.make(SCRATCH.name)


def faults(answer: Any) -> set[str]:
    """Leaves out the notes, and the disks that are slow or filling because the machine's is."""
    return {" ".join([found["severity"], found["check"], *map(str, found["nodeIds"])])
            for found in answer["findings"]
            if found["severity"] != "note" and found["check"] != "syncs"
            and (found["severity"], found["check"]) != ("warning", "room")}


def named(answer: Any, heading: str) -> list[Any]:
    return [found for found in answer["findings"] if found["heading"] == heading]


class DoctorCase(quorumctl_case.QuorumctlCase):
    def doctor(self, what: str, holds: Callable[[Any], Any], options: str = "") -> Any:
        """Asks until `holds` is true of the answer. Each exit code must fit its findings."""
        last = [""]

        def ask() -> Any:
            done = self.ctl(f"doctor -o json {options}", None)
            last[0] = done.stderr
            if not done.stdout:
                return None
            answer = json.loads(done.stdout)
            last[0] = answer["findings"]
            severities = {found["severity"] for found in answer["findings"]} - {"note"}
            code = 10 if severities - {"unchecked"} else 11 if severities else 0
            self.assertEqual(done.returncode, code, last[0])
            return answer if holds(answer) else None

        try:
            return wait_until(what, ask, pause=0.2)
        except AssertionError as error:
            raise AssertionError(f"{error}; the last answer: {last[0]}") from None

    def await_faults(self, expected: set[str], options: str = "") -> Any:
        return self.doctor(f"exactly {expected}", lambda got: faults(got) == expected, options)


class SecuredTest(DoctorCase):
    cluster: SecureCluster

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.cluster = cls.enterClassContext(
            SecureCluster(QUORUMD, str(cls.folder), flags=["--shards=1"]))
        # While that file holds a number, each fsync of node 2 takes so many milliseconds.
        cls.cluster.variables[2] = preloading(SLOW_LIBRARY, QUORUM_TEST_STUCK=cls.folder / "slow")
        cls.cluster.start()
        cls.environment |= {"QUORUM_BOOTSTRAP": ",".join(cls.cluster.addresses.values()),
                            "QUORUM_TLS_DIR": cls.cluster.admin_dir}
        cls.cluster.create_topic("orders", 3)

    def topics(self) -> set[str]:
        return set(self.ctl("topic list -o raw").stdout.split())

    def await_topics(self, *names: str) -> None:
        wait_until(f"the topics are {names}", lambda: self.topics() == set(names))

    def await_load(self) -> None:
        """Waits until a bench has measured an append: it has 16 partitions and 64 writers."""
        def appended() -> float:
            return sum(self.cluster.metrics(node)["quorum_appended_records_total"]
                       for node in self.cluster.addresses)

        before = appended()
        wait_until("the bench appends", lambda: appended() > before + 16 + 64, pause=0.1)

    def test_1_a_loaded_cluster_is_healthy_and_ctrl_c_removes_the_topic_of_the_bench(self) -> None:
        # A shell starts its background jobs with this signal ignored, which a child inherits.
        signal.signal(signal.SIGINT, signal.default_int_handler)
        bench = self.spawn("bench --duration=1h --rate=200 --partitions=16 -o json")
        self.await_load()
        for address in self.cluster.addresses.values():
            wait_until(f"{address} knows the topic", lambda at=address: len(
                self.ctl(f"topic list -o raw --direct --bootstrap={at}").stdout.split()) == 2)
        [name] = self.topics() - {"orders"}
        config = json.loads(self.ctl(f"topic describe {name} -o json").stdout)["config"]
        self.assertEqual(int(config["retention.bytes"]) + int(config["segment.bytes"]), 2**30 / 16)
        answer = self.await_faults(set())
        for node in answer["nodes"]:
            self.assertEqual([peer["reached"] for peer in node["report"]["peers"]], [True, True])
            self.assertNotIn("details", node["report"])
        self.assertRegex(self.ctl("doctor", None).stdout,
                         r"^cluster test: 3 nodes, 20 partitions\n")
        bench.send_signal(signal.SIGINT)
        printed, _ = bench.communicate(timeout=WAIT_SECONDS)
        self.assertEqual(bench.returncode, -signal.SIGINT)
        self.assertFalse(json.loads(printed)["complete"])
        self.await_topics("orders")

    def test_2_bench_counts_what_the_nodes_count_and_draws_only_on_a_terminal(self) -> None:
        def appended() -> int:
            return sum(int(node["report"]["appendedRecordCount"])
                       for node in self.await_faults(set())["nodes"])

        before = appended()
        done = self.ctl("bench --duration=300ms --batch=5 --partitions=2 --prefix=orders -o json")
        result = json.loads(done.stdout)
        self.assertEqual((done.stderr, result["complete"], result["replicas"]), ("", True, 3))
        # Each partition first gets an append that is not measured. After an election, a leader
        # may count an append again.
        self.assertGreaterEqual(appended() - before, int(result["records"]) + 2 * 5)
        self.assertAlmostEqual(result["recordsPerSecond"] * result["seconds"],
                               5 * int(result["appends"]), places=3)
        times = list(result["latencyMs"].values())
        self.assertEqual(sorted(times), times)
        self.assertGreater(times[0], 0)
        self.await_topics("orders")
        self.assertEqual(self.ctl("tail orders --until-end -o raw").stdout, "")

        near, far = pty.openpty()
        with subprocess.Popen([QUORUMCTL, "bench", "--duration=1h", "--rate=50"], stderr=far,
                              stdout=subprocess.PIPE, env=self.environment) as bench:
            os.close(far)
            drawn = b""
            while b"records/s, p50" not in drawn:
                drawn += os.read(near, 4096)
            bench.terminate()
        os.close(near)
        self.await_topics("orders")

    def test_3_each_verb_names_the_role_that_it_lacks(self) -> None:
        self.ctl("access grant cn:reader read orders")
        self.ctl("access grant cn:watcher observe")
        reader, watcher = (f"--tls-dir={self.cluster.authority.issue(name)}"
                           for name in ("reader", "watcher"))
        self.await_faults(set(), watcher)
        self.refuses(f"doctor {reader}", 7, "access grant cn:reader observe")
        self.refuses(f"bench {watcher}", 7, "access grant cn:watcher manage 'quorumctl-bench-*'")
        self.await_faults({"unchecked nodes 2 3"},
                          f"--direct --bootstrap={self.cluster.addresses[1]}")

    def test_4_a_bundle_has_no_record_and_no_secret(self) -> None:
        self.ctl("append orders:0 --key=private-key-1 --header=h=private-head private-value")
        token = self.ctl("token create robot").stdout.strip()
        jwt = self.cluster.issuer.token("nobody")
        for secret in (token, jwt):
            replace_file(f"{self.folder}/token", secret.encode())
            anonymous = self.folder / "anonymous"
            anonymous.mkdir(exist_ok=True)
            (anonymous / "ca.crt").write_bytes(self.cluster.trusted)
            self.ctl(f"append orders:0 private-value --token-file=token --tls-dir={anonymous}", 7)
        # A refused file gives the node a warning about a key.
        key_file = f"{self.cluster.tls_dirs[1]}/tls.key"
        good, wrong = (Path(folder, "tls.key").read_bytes()
                       for folder in (self.cluster.tls_dirs[1], self.cluster.admin_dir))
        replace_file(key_file, wrong)
        self.await_faults({"warning certificates 1"}, "--bundle=bundle.json")
        replace_file(key_file, good)

        path = self.folder / "bundle.json"
        self.assertEqual(stat.S_IMODE(path.stat().st_mode), 0o600)
        text = path.read_text()
        bundle = json.loads(text)
        details = bundle["nodes"][0]["report"]["details"]
        self.assertEqual(details["flags"]["tls-dir"], self.cluster.tls_dirs[1])
        self.assertIn("quorum_append_duration_seconds_bucket", details["metrics"])
        self.assertIn("tls.key", "".join(details["warnings"]))
        self.assertEqual({row["topic"] for row in bundle["partitions"]}, {"__metadata", "orders"})
        self.assertEqual({topic["name"] for topic in bundle["topics"]}, {"__metadata", "orders"})
        keys = [line for key in (good, wrong) for line in key.decode().splitlines()[1:-2]]
        hidden = ["private-", base64.b64encode(b"private-value"[:12]).decode(), token, jwt, *keys]
        for secret in (*hidden, "PRIVATE KEY", "AUDIT", "token:robot", "jwt:nobody"):
            self.assertNotIn(secret, text)

        self.await_faults(set())
        os.symlink("bundle.json", self.folder / "link")
        self.refuses("doctor --bundle=link", 1, "link is not a regular file")
        self.refuses("doctor --bundle=no/folder", 1, "the bundle was not written")

    def test_5_a_slow_disk_and_a_certificate_that_ends_tomorrow(self) -> None:
        replace_file(f"{self.folder}/slow", b"300")
        self.addCleanup(os.remove, f"{self.folder}/slow")
        self.addCleanup(self.give_certificate, 3, 30 * DAY)
        self.give_certificate(3, DAY)
        bench = self.spawn("bench --duration=1h --rate=20 --partitions=1")
        self.doctor("node 2 is slow, and the certificate of node 3 ends", lambda answer: (
            [2] in [found["nodeIds"] for found in named(answer, "A disk is slow")]
            and [(found["severity"], found["nodeIds"])
                 for found in named(answer, "A certificate ends")] == [("critical", [3])]))
        bench.terminate()
        bench.wait(WAIT_SECONDS)

    def give_certificate(self, node: int, seconds: int) -> None:
        issued = Path(self.cluster.authority.issue_node(node, (-5 * DAY, seconds)))
        for name in ("tls.key", "tls.crt"):
            replace_file(f"{self.cluster.tls_dirs[node]}/{name}", (issued / name).read_bytes())

    def test_6_a_full_disk_and_a_wrong_clock(self) -> None:
        self.ctl("topic create lonely --replicas=1")
        self.cluster.move("lonely", [3])
        # The disk is full because its node demands more free bytes than any disk has.
        self.cluster.terminate(3)
        self.cluster.node_flags[3] = [f"--disk-free-min-bytes={1 << 49}"]
        self.cluster.variables[3] = preloading(CLOCK_LIBRARY, QUORUM_TEST_CLOCK_BACK_SECONDS=120)
        self.cluster.start_node(3)
        self.cluster.variables[3] = {}
        self.await_faults({"critical room 3", "warning clocks 3", "critical partitions 3"})

    def await_leaderless(self, expected: set[str], partitions: list[str]) -> None:
        """Also runs the command of that finding."""
        heading = "A partition has no leader"
        answer = self.doctor(f"exactly {expected}, and no leader in {partitions}", lambda got: (
            faults(got) == expected
            and [found["partitions"] for found in named(got, heading)] == [partitions]))
        self.ctl(named(answer, heading)[0]["command"].removeprefix("quorumctl "))

    def test_7_a_partition_without_a_leader(self) -> None:
        self.cluster.kill(3)
        self.await_leaderless({"warning nodes 3", "critical partitions 3"}, ["lonely:0"])
        # No voter of that partition is left to count it.
        wait_until("the metric counts it too",
                   lambda: self.cluster.metrics(1)["quorum_leaderless_partitions"] == 1)

    def test_8_the_catalog_has_no_leader_and_then_no_node_runs(self) -> None:
        self.cluster.kill(2)
        self.await_leaderless({"warning nodes 2", "warning nodes 3", "critical partitions 2 3"},
                              ["__metadata:0", "lonely:0", "orders:0", "orders:1", "orders:2"])
        self.cluster.kill(1)
        self.refuses("doctor --timeout=200ms", 4, "no node could be reached")


class CutLinkTest(DoctorCase):
    def test_a_node_that_is_cut_off_is_blamed_although_it_is_asked_first(self) -> None:
        with CutCluster(QUORUMD, str(self.folder), [*QUICK, "--shards=1"]) as cluster:
            cluster.start()
            bootstrap = f"--bootstrap={cluster.addresses[1]}"
            # A node becomes ready for the first time only while its partitions can spare a node.
            self.await_faults(set(), bootstrap)
            cluster.cut_off(1)
            answer = self.await_faults({"warning links 1", "critical partitions 1"}, bootstrap)
            self.assertEqual(named(answer, "A partition has no leader"), [])


if __name__ == "__main__":
    case_report.main()
