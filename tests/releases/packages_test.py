"""Runs the examples of the newest release's packages for Go, Java and Python against today's
server: once with the packages of the release, and once with today's.

usage: packages_test.py QUORUMD QUORUMCTL PYTHON

PYTHON has the libraries of client/python/requirements.txt. `./dev polyglot` runs this program,
because it needs Go, Maven and the registries of these languages.
"""

import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

import case_report
import generated_stubs
import grpc
import machine_data
import upgrade_steps
from controller_scenario import ControllerScenario, Program
from local_cluster import WAIT_SECONDS, LocalCluster, wait_until
from release import newest_release

QUORUMD, QUORUMCTL, PYTHON = map(os.path.abspath, sys.argv[1:4])
ROOT = pathlib.Path(generated_stubs.ROOT)
RELEASE = newest_release()
GO_MODULE = "github.com/quorum-log/quorum/client/go"
STUBS = tempfile.TemporaryDirectory()
generated_stubs.make(STUBS.name)


class Examples:
    """With `today`, today's packages replace those of the release, after the upgrade steps."""

    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        RELEASE.unpack("source", cls.folder)
        if cls.today:
            upgrade_steps.edit_sources(cls.folder)
        packages = (ROOT if cls.today else cls.folder) / "client"
        # The examples of the module's reference become a program of a user. node_test.go has their
        # node, but also tests of its own package, so it comes with that package.
        reference = cls.folder / "client/examples/go/reference"
        reference.mkdir()
        module = cls.folder / "client/go"
        for path in (packages / "go/node_test.go", *module.glob("*example_test.go")):
            shutil.copy(path, reference)
        # Go would compile a copy of today's module again.
        subprocess.run(["go", "mod", "edit", f"-replace={GO_MODULE}={packages}/go"],
                       cwd=cls.folder / "client/examples/go", check=True)
        cls.cluster = cls.enterClassContext(LocalCluster(QUORUMD, str(cls.folder)))
        cls.nodes = ",".join(cls.cluster.addresses.values())
        # Today's module may need newer libraries than the old go.mod names.
        cls.settings = ["env", f"QUORUMD={QUORUMD}", f"QUORUM_BOOTSTRAP={cls.nodes}",
                        f"PYTHONPATH={packages}/python", "GOFLAGS=-buildvcs=false -mod=mod"]

    def setUp(self):
        self.cluster.start()

    def output(self, *words, lines="", folder="."):
        builds = pathlib.Path(words[0]).name in ("go", "mvn", "javac", "java_client.sh")
        done = subprocess.run([*self.settings, *words], cwd=self.folder / folder, input=lines,
                              text=True, capture_output=True, check=False,
                              timeout=None if builds else WAIT_SECONDS)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def spawn(self, *words):
        program = Program([*self.settings, *words])
        self.addCleanup(program.close)
        return program

    def stop(self, *programs):
        for program in programs:
            program.process.terminate()
            self.assertEqual(program.end(), 0, program.output())

    def build(self, name):
        program = str(self.folder / f"go-{name.strip('.')}")
        self.output("go", "build", "-o", program, f"./{name}", folder="client/examples/go")
        return program

    def create_table(self, topic):
        self.output(QUORUMCTL, "topic", "create", topic, "--partitions=2",
                    "--config=cleanup.policy=compact")

    def values(self, topic):
        return self.output(QUORUMCTL, "tail", topic, "--until-end", "--linearizable", "-o", "raw")

    def test_go_reference(self):
        printed = self.output("go", "test", "-v", "-count=1", "-run=^Example", "./reference",
                              folder="client/examples/go")
        self.assertIn("--- PASS: Example ", printed)
        self.assertIn("--- PASS: ExampleKV ", printed)

    def test_go_deploy(self):
        self.output(QUORUMCTL, "topic", "create", "live", "--leases")
        self.addCleanup(self.output, QUORUMCTL, "topic", "delete", "live")
        self.output(self.build("deploy"), self.nodes)
        # The lock's own key is gone.
        self.assertEqual(self.output(QUORUMCTL, "list", "live", "-o", "raw"), "v2\n")

    def test_go_controller(self):
        self.cluster.create_topic("controlled")
        ControllerScenario(self, self.cluster, "controlled", [self.build(".")]).run()

    def test_go_gather(self):
        self.cluster.create_topic("gathered")
        lines = "".join(f"line {number}\n" for number in range(3000))
        self.output(self.build("gather"), self.nodes, "gathered", lines=lines)
        self.assertEqual(self.values("gathered"), lines)

    def test_go_lead(self):
        self.create_table("orders")
        self.addCleanup(self.output, QUORUMCTL, "topic", "delete", "orders")
        member = self.spawn(self.build("lead"), self.nodes)
        wait_until("a decision in each partition", lambda: self.values("orders") == "v\nv\n")
        self.stop(member)

    def test_go_lead_gets_added_partitions_beside_a_lagging_node(self) -> None:
        from quorum.v1 import log_pb2, log_pb2_grpc

        program = self.build("lead")
        folder = self.enterContext(tempfile.TemporaryDirectory())
        cluster = self.enterContext(LocalCluster(QUORUMD, folder))
        cluster.start()

        def ctl(line: str) -> str:
            return self.output(QUORUMCTL, f"--bootstrap={cluster.addresses[1]}", "--direct",
                               *line.split())

        def decisions() -> int:
            return len(ctl("tail orders --until-end --linearizable -o raw").split())

        ctl("topic create orders --partitions=3 --replicas=2 --config=cleanup.policy=compact")
        # Node 3 only forwards the member's calls, and gets its metadata only from node 2.
        ctl("quorum alter __metadata --nodes=2 --wait")
        ctl("node drain 3 --wait")
        member = self.spawn(program, cluster.addresses[3])
        wait_until("3 decisions", lambda: decisions() == 3)
        cluster.freeze(3)
        # These changes use up the Fetches that node 3 has sent, so that it misses the growth.
        for size in (1, 2, 3):
            ctl(f"topic alter orders --config=segment.bytes={size}MiB")
        ctl("topic alter orders --partitions=12 --force")
        cluster.kill(2)
        cluster.thaw(3)
        request = log_pb2.AppendRequest(topic="orders", partition=11, records=[{"key": b"k"}])
        with cluster.channel(3) as channel, self.assertRaisesRegex(grpc.RpcError, "may be stale"):
            log_pb2_grpc.LogServiceStub(channel).Append(request, timeout=WAIT_SECONDS)
        cluster.start()
        wait_until("12 decisions", lambda: decisions() == 12, pause=0.2)
        self.stop(member)

    def test_go_keys(self):
        self.output(QUORUMCTL, "topic", "create", "cfg", "--keys")
        program = self.spawn(self.build("keys"), self.nodes, "cfg")
        wait_until("the default", lambda: "web/color=blue" in program.output())
        self.output(QUORUMCTL, "put", "cfg", "web/color", "red")
        wait_until("the change", lambda: "web/color=red" in program.output())

    def test_go_scheduler(self):
        scheduler = self.build("scheduler")
        self.create_table("jobs")
        self.addCleanup(self.output, QUORUMCTL, "topic", "delete", "jobs")
        first, second = (self.spawn(scheduler, "run", name) for name in "ab")
        self.assertIn("b owns 1", self.output(scheduler, "await", "a", "b"))
        jobs = self.spawn(scheduler, "submit")
        wait_until("both copies decide",
                   lambda: all("goes to" in copy.output() for copy in (first, second)))
        self.stop(first)
        self.assertIn("b owns 2", self.output(scheduler, "await", "b"))
        self.stop(jobs)

        def audit():
            program = self.spawn(scheduler, "audit")
            return program.end() == 0 and program.output()

        self.assertRegex(wait_until("all jobs are decided", audit),
                         r"decided once: [1-9]\d*\ndecided twice: 0\n")
        self.stop(second)

    def test_go_locks_go_on_with_the_state_of_the_release(self):
        leases = RELEASE.read("machine")["leases"]
        RELEASE.unpack("machine", self.folder)
        self.output(QUORUMCTL, "restore", "--from=machine")
        with machine_data.serving(self.build("locks"), self.nodes) as service:
            self.assertEqual({lock: service.lease(lock) for lock in leases}, leases)
            new = service.acquire("today", "cat")
        for old in leases.values():
            self.assertGreater((new["epoch"], new["token"]), (old["epoch"], old["token"]))

    def restored_orders(self) -> LocalCluster:
        """Starts a node for this case alone, because other cases have the same topics."""
        folder = self.enterContext(tempfile.TemporaryDirectory())
        cluster = self.enterContext(LocalCluster(QUORUMD, folder, nodes=1, quorumctl=QUORUMCTL))
        cluster.start()
        for line in ("append --create orders:0 coffee", f"backup orders --to={folder}/backup",
                     f"restore orders --from={folder}/backup --replace"):
            cluster.ctl(line)
        return cluster

    def check_consumer(self, *words: object) -> None:
        cluster = self.restored_orders()
        cluster.ctl("topic create billing --config=cleanup.policy=compact")
        for order, following in ("coffee", "juice"), ("juice", "water"):
            member = self.spawn(*words, cluster.addresses[1])
            wait_until(order, lambda: order in member.output())
            member.process.terminate()
            member.end()
            self.assertEqual(re.findall("coffee|juice", member.output()), [order])
            cluster.ctl(f"append orders:0 {following}")

    def check_pipeline(self, words: list[object], topics: list[str]) -> None:
        """The second run resumes at the position that the first has saved."""
        cluster = self.restored_orders()
        cluster.ctl("topic create invoices")

        def results() -> list[str]:
            printed = cluster.ctl("tail invoices --until-end --linearizable -o raw")
            return re.findall("coffee|juice", printed.lower())

        for order, following in ("coffee", "juice"), ("juice", "water"):
            member = self.spawn(*words, cluster.addresses[1], *topics)
            wait_until(order, lambda: order in results(), pause=0.2)
            self.stop(member)
            cluster.ctl(f"append orders:0 {following}")
        self.assertEqual(results(), ["coffee", "juice"])

    def test_go_consume(self) -> None:
        self.check_consumer(self.build("consume"))

    def test_go_pipeline(self) -> None:
        self.check_pipeline([self.build("pipeline")], ["orders", "invoices"])

    def test_python_consume(self) -> None:
        self.check_consumer(PYTHON, "-B", self.folder / "client/examples/python/consume.py")

    def test_python_pipeline(self) -> None:
        self.check_pipeline([PYTHON, "-B", self.folder / "client/examples/python/pipeline.py"], [])

    def test_java_consume(self) -> None:
        self.check_consumer("java", "-XX:TieredStopAtLevel=1", "-cp", self.java_library(),
                            self.folder / "client/examples/java/consumer/Billing.java")

    def java_library(self):
        if self.today:
            return self.output(ROOT / "tools/install/java_client.sh").strip()
        target = self.folder / "client/java/target"
        if not (target / "dependency").exists():
            self.output("mvn", "--batch-mode", "--quiet", "-Dmaven.test.skip",
                        "-Dmaven.source.skip", "-DincludeScope=runtime", "package",
                        "dependency:copy-dependencies", folder="client/java")
        return f"{target}/*:{target}/dependency/*"

    def test_java_manual(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        library = self.java_library()
        # The programs create topics that other cases have too.
        cluster = self.enterContext(LocalCluster(QUORUMD, str(folder), nodes=1))
        cluster.start()
        page = (self.folder / "docs/clients/java.md").read_text()
        for source in re.findall(r"(?s)```java\n(.*?)```", page):
            name = re.search(r"public class (\w+)", source)[1]
            source = source.replace("127.0.0.1:7101", cluster.addresses[1])
            (folder / f"{name}.java").write_text(source)
        self.output("javac", "-proc:none", "-cp", library, *folder.glob("*.java"))
        java = ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{folder}:{library}"]
        self.assertEqual(self.output(*java, "Orders"), "tail: paid\ntable: paid\n")
        for number in (1, 2):
            self.assertEqual(self.output(*java, "Visits"), f"visit {number}\n")
            member = self.spawn(*java, "Controller")
            wait_until("it owns both partitions",
                       lambda: member.output().count(f"owner {number} of") == 2)
            member.process.terminate()
            member.end()

    def test_python_scheduler(self):
        self.create_table("jobs")
        self.addCleanup(self.output, QUORUMCTL, "topic", "delete", "jobs")
        self.output(QUORUMCTL, "append", "jobs", "--key=job", "coffee")
        copy = self.spawn(PYTHON, "-B", self.folder / "client/examples/python/scheduler.py",
                          self.nodes, "a")
        wait_until("a decision", lambda: self.values("jobs") == "coffee\nant\n")
        self.stop(copy)

    def test_python_manual(self):
        page = (self.folder / "docs/clients/python.md").read_text()
        *programs, test, controller, election = re.findall(
            r"(?s)```python\n(.*?)```", page.replace("127.0.0.1:7101", self.nodes))
        (plain,) = (text for text in programs if "order-7" in text)
        (with_asyncio,) = (text for text in programs if "asyncio" in text)
        (with_keys,) = (text for text in programs if text not in (plain, with_asyncio))
        # Other cases use the same topics.
        for topic in re.findall(r'create_topic\("(\w+)"', with_asyncio + with_keys):
            self.addCleanup(self.output, QUORUMCTL, "topic", "delete", topic)
        self.assertEqual(self.output(PYTHON, "-Bc", with_keys), "b'1'\n")
        self.assertEqual(self.output(PYTHON, "-Bc", plain), "b'order-7' b'paid'\nb'paid'\n")
        self.assertEqual(self.output(PYTHON, "-Bc", with_asyncio), "b'running'\n")
        for text, line in [(controller, "owner 1 of"), (controller, "owner 2 of"),
                           (election, "in charge")]:
            member = self.spawn(PYTHON, "-Bc", text)
            wait_until(f"two lines {line!r}", lambda m=member, s=line: m.output().count(s) >= 2)
            self.stop(member)
        (self.folder / "test_app.py").write_text(test)
        self.output(PYTHON, "-Bm", "unittest", "test_app.OrdersTest")


class ReleasedPackagesTest(Examples, unittest.TestCase):
    today = False


class TodaysPackagesTest(Examples, unittest.TestCase):
    today = True


if __name__ == "__main__":
    case_report.main()
