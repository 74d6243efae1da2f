"""Patroni manages two PostgreSQL members on three nodes, with client/examples/patroni.

usage: patroni_test.py QUORUMD QUORUMCTL, with the Python of tools/install/patroni.sh. The cases
share the members, and each begins when one is the primary and the other streams from it.
"""

import json
import subprocess
import sys
import tempfile
import threading
import time
import unittest
from contextlib import suppress
from pathlib import Path

import case_report
import generated_stubs
import psycopg
import yaml
from local_cluster import WAIT_SECONDS, LocalCluster, free_port, wait_until
from patroni_adapter_cases import TOPIC, AdapterTest, setUpModule  # noqa: F401
from tcp_proxy import Proxy

EXAMPLE = Path(generated_stubs.ROOT, "client/examples/patroni/patroni.yml").read_text()
TIMES = yaml.safe_load(EXAMPLE)["bootstrap"]["dcs"]
# PostgreSQL refuses to run as root, so a member is user 65534 in a user namespace. It can still
# read the toolchain in the caller's home. All its processes and shared memory end with `unshare`.
MACHINE = ["unshare", "--user", "--map-user=65534", "--map-group=65534", "--ipc", "--pid", "--fork",
           "--kill-child", "--mount-proc"]


def eventually(what, condition):
    return wait_until(what, condition, pause=0.25)


class Member:
    """A Patroni with its PostgreSQL. It reaches each node through a proxy of its own."""

    def __init__(self, name, folder, addresses):
        self.name, self.port, self.process = name, free_port(), None
        self.log, self.file = Path(folder, f"{name}.log"), Path(folder, f"{name}.yml")
        self.connected = threading.Event()
        self.connected.set()
        self.proxies = {node: Proxy(lambda port, to=address: self.connected.wait() and to)
                        for node, address in addresses.items()}
        config = yaml.safe_load(EXAMPLE) | {"name": name}
        config["bootstrap"]["initdb"] = ["no-sync"]
        config["quorum"]["hosts"] = [proxy.address for proxy in self.proxies.values()]
        api = f"127.0.0.1:{free_port()}"
        api_proxy = Proxy(lambda port: self.connected.is_set() and api)
        config["restapi"] = {"listen": api, "connect_address": api_proxy.address}
        config["postgresql"] |= {"listen": f"127.0.0.1:{self.port}", "data_dir": f"{folder}/{name}",
                                 "pgpass": f"{folder}/{name}.pgpass"}
        config["postgresql"]["parameters"]["dynamic_shared_memory_type"] = "sysv"
        self.file.write_text(yaml.safe_dump(config))

    def start(self):
        if not self.process:
            with self.log.open("ab") as log:
                self.process = subprocess.Popen([*MACHINE, "patroni", self.file], stdout=log,
                                                stderr=log)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None

    def cut_off(self):
        """Drops all traffic to the nodes silently, so that each call waits for its timeout.

        The REST API is cut too. A replica is not promoted while a primary answers there, which
        would hide a key that expires too early."""
        self.connected.clear()
        for proxy in self.proxies.values():
            proxy.mute()

    def node_in_use(self):
        before = {node: proxy.received for node, proxy in self.proxies.items()}
        self.await_cycles(2)
        return max(before, key=lambda node: self.proxies[node].received - before[node])

    def await_cycles(self, count):
        """Waits until Patroni has read the cluster that many more times."""
        goal = self.log.read_text().count("INFO: no action.") + count
        eventually(f"{self.name} is steady for {count} cycles",
                   lambda: self.log.read_text().count("INFO: no action.") >= goal)

    def connect(self):
        return psycopg.connect(host="127.0.0.1", port=self.port, user="postgres", autocommit=True,
                               connect_timeout=WAIT_SECONDS)

    def query(self, statement):
        """Returns the first column, or None if PostgreSQL is down or refuses."""
        with suppress(psycopg.OperationalError, psycopg.errors.ReadOnlySqlTransaction,
                      psycopg.errors.UndefinedTable), self.connect() as connection:
            return [row[0] for row in connection.execute(statement)]
        return None

    def write(self):
        return self.query(f"INSERT INTO writes VALUES ('{self.name}') RETURNING id")

    def streams(self):
        return self.query("SELECT status FROM pg_stat_wal_receiver") == ["streaming"]


class Writer:
    """Keeps trying to write to one member, and notes each acknowledged write."""

    def __init__(self, member):
        self.member, self.ids, self.sent, self.acknowledged = member, [], [], []
        self.stopped = threading.Event()
        self.thread = threading.Thread(target=self.run)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *unused):
        self.stopped.set()
        self.thread.join()

    def run(self):
        while not self.stopped.wait(0.2):
            sent = time.monotonic()
            if ids := self.member.write():
                self.sent.append(sent)
                self.acknowledged.append(time.monotonic())
                self.ids += ids


class PatroniTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        folder = cls.enterClassContext(tempfile.TemporaryDirectory())
        cls.cluster = cls.enterClassContext(LocalCluster(sys.argv[1], folder))
        cls.cluster.start()
        cls.quorumctl("topic", "create", TOPIC, "--leases")
        cls.members = [Member(name, folder, cls.cluster.addresses) for name in ("pg1", "pg2")]
        for member in cls.members:
            cls.addClassCleanup(member.kill)

    @classmethod
    def quorumctl(cls, *words):
        nodes = ",".join(cls.cluster.addresses.values())
        return subprocess.check_output([sys.argv[2], f"--bootstrap={nodes}", *words], text=True)

    def patronictl(self, *words):
        return subprocess.check_output(["patronictl", "-c", self.members[0].file, *words],
                                       text=True)

    def run(self, result):
        before = len(result.failures + result.errors)
        super().run(result)
        if len(result.failures + result.errors) > before:
            self.cluster.show_logs()
            for member in self.members:
                print(f"--- {member.name}:", *member.log.read_text().splitlines()[-60:], sep="\n")

    def setUp(self):
        self.cluster.start()
        for member in self.members:
            member.connected.set()
            member.start()
        self.replica = eventually("a member streams",
                                  lambda: next(filter(Member.streams, self.members), None))
        (self.primary,) = set(self.members) - {self.replica}
        with self.primary.connect() as connection:
            connection.execute("CREATE TABLE IF NOT EXISTS writes (member text, "
                               "id uuid DEFAULT gen_random_uuid())")
        self.await_pair(self.primary, self.replica)

    def await_pair(self, primary, replica):
        """Waits until writes replicate this way, and Patroni has published that."""
        (written,) = eventually(f"{primary.name} takes writes", primary.write)
        eventually(f"{replica.name} has the write",
                   lambda: written in (replica.query("SELECT id FROM writes") or ()))
        self.assertIsNone(replica.write())

        def listed():
            replica.await_cycles(1)
            rows = json.loads(self.patronictl("list", "--format=json"))
            return {row["Member"]: (row["Role"], row["State"]) for row in rows} == {
                primary.name: ("Leader", "running"), replica.name: ("Replica", "streaming")}

        eventually("patronictl lists both", listed)

    def lose_leader_without_failover(self, fault):
        # The worst case: the primary loses both the leader and the node that it calls.
        node = self.primary.node_in_use()
        if self.cluster.leader(TOPIC, 0)[0] != node:
            self.quorumctl("elect", f"{TOPIC}:0", f"--to={node}")
        eventually(f"node {node} leads", lambda: self.cluster.leader(TOPIC, 0)[0] == node)
        logged = len(self.primary.log.read_text())
        # A demotion restarts PostgreSQL, so this connection would not survive one.
        with self.primary.connect() as connection, Writer(self.replica) as other:
            fault(node)
            # Outlast the TTL of the last renewal before the fault, and the new leader's grace.
            for _ in range((TIMES["ttl"] + 10) // TIMES["loop_wait"]):
                self.primary.await_cycles(1)
                connection.execute("INSERT INTO writes VALUES ('same connection')")
        self.assertEqual(other.ids, [])
        self.assertIn(f" at {self.primary.proxies[node].address}: ",
                      self.primary.log.read_text()[logged:], "the fault has hit no call")
        self.await_pair(self.primary, self.replica)

    def test_killing_the_quorum_leader_causes_no_failover(self):
        self.lose_leader_without_failover(self.cluster.kill)

    def test_freezing_the_quorum_leader_causes_no_failover(self):
        def freeze(node):
            self.cluster.freeze(node)
            self.addCleanup(self.cluster.thaw, node)

        self.lose_leader_without_failover(freeze)

    def test_killing_the_primary_with_its_patroni_promotes_the_replica(self):
        rows = self.replica.query("SELECT id FROM writes")
        self.primary.kill()
        eventually("the replica takes writes", self.replica.write)
        self.assertIsNone(self.primary.query("SELECT 1"))
        self.assertLess(set(rows), set(self.replica.query("SELECT id FROM writes")))
        self.primary.start()
        self.await_pair(self.replica, self.primary)

    def test_a_primary_that_is_cut_off_stops_taking_writes_before_the_other_starts(self):
        with Writer(self.primary) as old, Writer(self.replica) as new:
            eventually("the primary takes writes", lambda: old.ids)
            self.primary.cut_off()
            eventually("the replica takes writes", lambda: new.ids)
            eventually("the old primary is a standby",
                       lambda: self.primary.query("SELECT pg_is_in_recovery()") == [True])
        print(f"no primary for {new.sent[0] - old.acknowledged[-1]:.1f} s", end=" ... ")
        self.assertLess(old.acknowledged[-1], new.sent[0])
        lost = set(old.ids) - set(self.replica.query("SELECT id FROM writes"))
        self.assertEqual(len(lost), 0)
        self.primary.connected.set()
        self.await_pair(self.replica, self.primary)

    def test_patronictl_switches_over(self):
        output = self.patronictl("switchover", "--force", f"--leader={self.primary.name}",
                                 f"--candidate={self.replica.name}")
        self.assertIn(f'Successfully switched over to "{self.replica.name}"', output)
        self.await_pair(self.replica, self.primary)


if __name__ == "__main__":
    case_report.main()
