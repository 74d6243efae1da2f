"""Tests the example programs in each language with a cluster whose leaders are killed, and
whose voters change. The commands of client/examples/README.md build the programs. Also tests them
with TLS, and the Go module, the generated stubs, grpcurl and `buf curl`. Runs the fault suite of
the client libraries.

usage: polyglot_test.py QUORUMD GRPCURL BUF QUORUMCTL
"""

import concurrent.futures
import filecmp
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile
import unittest

import api_examples
import case_report
import generated_stubs
import go_client_cases
import key_example_cases
import scripted_log
import stub_helper_cases
import stub_key_cases
from controller_scenario import ControllerScenario
from local_cluster import WAIT_SECONDS, LocalCluster
from secure_cluster import SecureCluster

sys.path.append(os.path.join(generated_stubs.ROOT, "tests", "faults"))
sys.path.append(os.path.join(generated_stubs.ROOT, "tests", "releases"))

import example_members  # noqa: E402
import suite  # noqa: E402
from release import newest_release  # noqa: E402

QUORUMD, GRPCURL, BUF, QUORUMCTL = (os.path.abspath(path) for path in sys.argv[1:5])
ROOT = generated_stubs.ROOT

SCRATCH = tempfile.TemporaryDirectory()
generated_stubs.make(os.path.join(SCRATCH.name, "stubs"))
CLUSTER = LocalCluster(QUORUMD, SCRATCH.name)
LANGUAGES = ["C++", "Java", "Go", "Python"]
BUILDER = concurrent.futures.ThreadPoolExecutor(2)


class Builds(dict):
    """The builds of the programs, by language. Each begins when a case first asks for it."""

    def __missing__(self, language):
        return self.setdefault(language, BUILDER.submit(build, language))


BUILDS = Builds()


def setUpModule():
    os.chdir(ROOT)
    unittest.addModuleCleanup(CLUSTER.__exit__)
    CLUSTER.start()


def run(command, folder=ROOT, **environment):
    """Runs a command and returns its output. If the command fails, the test fails."""
    if command.startswith("cmake "):
        # CMake searches PATH for protoc and Abseil, and must find those of the distribution.
        environment["PATH"] = os.environ["QUORUM_SYSTEM_PATH"]
    done = subprocess.run(
        ["bash", "-euc", command], cwd=folder, env=dict(os.environ, **environment), check=False,
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
    )
    output = done.stdout.decode()
    if done.returncode != 0:
        raise AssertionError(f"exit {done.returncode} of {command}: {output[-4000:]}")
    return output


def commands(language, root=ROOT):
    """Returns the commands below a heading of the README: those that build the program, and the one
    that runs it."""
    with open(os.path.join(root, "client", "examples", "README.md"), encoding="utf-8") as stream:
        section = stream.read().split(f"\n## {language}\n")[1].split("\n## ")[0]
    lines = re.findall(r"^    (.*)$", section.replace("\\\n", ""), re.MULTILINE)
    program, arguments = lines[-1].split(" $nodes ")
    assert arguments == "orders 1000", lines
    return lines[:-1], ["env", *shlex.split(program)]


def build(language):
    for command in commands(language)[0]:
        run(command)


def client_python():
    """The Python that has the gRPC of PyPI."""
    return run("tools/install/python_client_tools.sh").splitlines()[-1]


class ControllerTest(unittest.TestCase):
    """Each decision must be in the log once, although leaders and controllers are killed."""

    def run_controller(self, language):
        BUILDS[language].result()
        program = commands(language)[1]
        CLUSTER.start()
        topic = re.sub(r"\W", "", language.replace("+", "p")).lower()
        CLUSTER.create_topic(topic)
        ControllerScenario(self, CLUSTER, topic, program).run()

    def test_cpp(self):
        self.run_controller("C++")

    def test_go(self):
        self.run_controller("Go")

    def test_java(self):
        self.run_controller("Java")

    def test_python(self):
        self.run_controller("Python")

    def test_partition_leaves_its_nodes_under_each_controller_and_a_go_reader(self):
        follower = os.path.join(SCRATCH.name, "go_follow")
        source = os.path.join(ROOT, "tests/integration/clients/go_follow.go")
        run(shlex.join(["go", "build", "-o", follower, source]), os.path.join(ROOT, "client", "go"))
        CLUSTER.start()
        for number, language in enumerate(LANGUAGES):
            with self.subTest(language):
                BUILDS[language].result()
                topic = f"moved-{number}"
                CLUSTER.create_topic(topic)
                scenario = ControllerScenario(self, CLUSTER, topic, commands(language)[1])
                scenario.run_moves([follower])

    def test_go_gathers_lines_and_appends_each_once_while_its_leader_is_killed(self):
        program = os.path.join(SCRATCH.name, "gather")
        folder = os.path.join(ROOT, "client", "examples", "go")
        run(shlex.join(["go", "build", "-o", program, "./gather"]), folder)
        CLUSTER.start()
        CLUSTER.create_topic("gathered")
        lines = [b"line %d" % number for number in range(40_000)]
        words = [program, ",".join(CLUSTER.addresses.values()), "gathered"]
        with subprocess.Popen(words, stdin=subprocess.PIPE) as gather:
            # More than a pipe holds, so the program is appending when this returns.
            gather.stdin.write(b"\n".join(lines[:20_000]) + b"\n")
            CLUSTER.kill(CLUSTER.leader("gathered", 0)[0])
            gather.communicate(b"\n".join(lines[20_000:]), timeout=WAIT_SECONDS)
        self.assertEqual(gather.returncode, 0)
        CLUSTER.start()
        from quorum.v1 import log_pb2, log_pb2_grpc

        request = log_pb2.TailRequest(
            topic="gathered", partition=0, earliest=True, until_high_watermark=True,
            linearizable=True,
        )
        with CLUSTER.channel(1) as channel:
            answers = log_pb2_grpc.LogServiceStub(channel).Tail(request, timeout=WAIT_SECONDS)
            batches = [batch for answer in answers for batch in answer.records.batches]
        self.assertTrue([record.value for batch in batches for record in batch.records] == lines)
        self.assertLess(len(batches), len(lines) // 10)

    def test_records_that_are_gone_are_an_error(self):
        # The libraries for C++ and Java have tests of their own.
        for language in ("Go", "Python"):
            with self.subTest(language):
                BUILDS[language].result()
                scripted_log.check_reset(self, commands(language)[1])

    def test_a_loss_is_reported_only_for_a_delivered_record(self):
        for language in ("Go", "Python"):
            with self.subTest(language):
                BUILDS[language].result()
                scripted_log.check_lost(self, commands(language)[1])

    def test_a_message_that_is_too_large_is_an_error(self):
        for language in ("Go", "Python"):
            with self.subTest(language):
                BUILDS[language].result()
                scripted_log.check_exhausted(self, commands(language)[1])


class FaultTest(unittest.TestCase):
    """The suite of tests/faults. Its runs go side by side, and each test waits for one."""

    RUNS = dict(suite.runs())

    @classmethod
    def setUpClass(cls):
        # The builds would take the CPU from the runs.
        concurrent.futures.wait([BUILDS[language] for language in ("C++", "Java")])
        # QUORUMD is BIN/service/server/quorumd.
        cls.suite = cls.enterClassContext(suite.Suite(pathlib.Path(QUORUMD).parents[2]))
        cls.outcomes = cls.suite.begin(cls.RUNS)

    def test_member_of_the_java_examples(self):
        BUILDS["Java"].result()
        self.suite.play(example_members.in_java, [])

    def test_member_of_the_cpp_examples(self):
        BUILDS["C++"].result()
        self.suite.play(example_members.in_cpp, [])


def add_fault_test(name):
    def test(self):
        self.outcomes[name].result()

    setattr(FaultTest, f"test_{name}", test)


for run_name in FaultTest.RUNS:
    add_fault_test(run_name)


class SecuredTest(unittest.TestCase):
    """Each language and grpcurl append with a certificate, and with a token."""

    TOPIC = "shop.orders"

    @classmethod
    def setUpClass(cls):
        from quorum.v1 import admin_pb2, admin_pb2_grpc

        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.cluster = cls.enterClassContext(SecureCluster(QUORUMD, str(cls.folder), nodes=1))
        cls.cluster.start()
        cls.cluster.create_topic(cls.TOPIC, replicas=1)
        grants = [admin_pb2.AccessGrant(principal=principal, role=role, topic=cls.TOPIC)
                  for principal in ("cn:shop", "jwt:shop")
                  for role in ("ACCESS_ROLE_READ", "ACCESS_ROLE_FENCE")]
        with cls.cluster.channel(1) as channel:
            admin_pb2_grpc.AdminServiceStub(channel).AlterAccess(
                admin_pb2.AlterAccessRequest(put_grants=grants), timeout=WAIT_SECONDS)
        cls.cluster.authority.issue("shop")
        (cls.folder / "trust").mkdir()
        (cls.folder / "trust/ca.crt").write_bytes(cls.cluster.authority.root)
        for name in ("shop", "stranger"):
            (cls.folder / f"{name}.token").write_text(cls.cluster.issuer.token(name) + "\n")
        cls.shards = 0

    def decide_one_more(self, language, tls_dir, token=""):
        BUILDS[language].result()
        words = [*commands(language)[1], self.cluster.addresses[1], self.TOPIC,
                 str(self.shards + 1)]
        self.assertIn("decided 1\n", self.run_as(words, tls_dir, token))
        type(self).shards += 1

    def run_as(self, words, tls_dir, token=""):
        return run(shlex.join(["timeout", str(WAIT_SECONDS), *words]),
                   QUORUM_TLS_DIR=str(self.folder / tls_dir), QUORUM_TLS_SERVER_NAME="quorum",
                   QUORUM_TOKEN_FILE=token and str(self.folder / token))

    def check(self, language):
        self.decide_one_more(language, "pki/shop")
        self.decide_one_more(language, "trust", "shop.token")
        # The token decides, although the certificate has the grants.
        with self.assertRaisesRegex(AssertionError, r"(?s)^exit 1 .*jwt:stranger"):
            self.decide_one_more(language, "pki/shop", "stranger.token")

    def test_cpp(self):
        self.check("C++")

    def test_go(self):
        self.check("Go")

    def test_java(self):
        self.check("Java")

    def test_node(self):
        jobs = run("tools/install/node_jobs.sh").splitlines()[-1] + "/jobs.ts"
        # The line sets the controllers' own key, so that their decisions stay as they are.
        words = ["sh", "-c", 'echo controller node | node "$@"', "sh", jobs, "append",
                 self.cluster.addresses[1], self.TOPIC, "1"]
        self.assertIn("appended 0 ", self.run_as(words, "pki/shop"))
        self.assertIn("appended 0 ", self.run_as(words, "trust", "shop.token"))
        for token, text in {"stranger.token": "jwt:stranger", "absent.token": "ENOENT"}.items():
            with self.assertRaisesRegex(AssertionError, rf"(?s)^exit 1 .*{text}"):
                self.run_as(words, "pki/shop", token)

    def test_python(self):
        self.check("Python")

    def test_grpcurl_as_in_the_manual(self):
        page = pathlib.Path(ROOT, "docs/clients.md").read_text()
        block = re.search(r"### grpcurl with TLS\n.*?\n\n((?:    [^\n]*\n)+)", page, re.DOTALL)[1]
        script = block.replace("127.0.0.1:8101", self.cluster.addresses[1])
        output = run(script, self.folder, PATH=f"{os.path.dirname(GRPCURL)}:{os.environ['PATH']}")
        self.assertEqual(output.count('"baseOffset"'), 2, output)


class ReleasedExamplesTest(unittest.TestCase):
    """Builds the controllers of the newest release in Java and Node.js, by its commands and with
    its schemas. The tests in tests/releases run its other examples."""

    def run_controller(self, language, topic):
        root = self.enterContext(tempfile.TemporaryDirectory())
        newest_release().unpack("source", root)
        steps, program = commands(language, root)
        for command in steps:
            run(command, root)
        CLUSTER.start()
        CLUSTER.create_topic(topic)
        ControllerScenario(self, CLUSTER, topic, ["env", f"--chdir={root}", *program]).run()

    def run_script(self, name):
        words = ["tests/releases/run.sh", name, QUORUMD, QUORUMCTL, client_python()]
        subprocess.run(words, cwd=ROOT, check=True)

    def test_packages(self):
        self.run_script("packages_test.py")

    def test_programs(self):
        self.run_script("programs_test.py")

    def test_java(self):
        self.run_controller("Java", "released-java")

    def test_node(self):
        self.run_controller("Node.js", "released-node")


class StubHelpersTest(stub_helper_cases.Cases):
    cluster, shell = CLUSTER, staticmethod(run)

    def built(self):
        BUILDS["Python"].result()
        return commands("Python")


class KeyExamplesTest(key_example_cases.Cases):
    cluster, quorumctl = CLUSTER, QUORUMCTL

    def build(self, language):
        BUILDS[language].result()


class StubKeysTest(stub_key_cases.Cases):
    def setUp(self):
        BUILDS["Python"].result()


class StubsTest(unittest.TestCase):
    """Checks the files that `buf generate` makes for each language."""

    def generate(self, *words):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        run(shlex.join([BUF, "generate", "--output", folder.name, *words]))
        files = set()
        for place, _, names in os.walk(folder.name):
            files |= {os.path.relpath(os.path.join(place, name), folder.name) for name in names}
        return folder.name, files

    def check(self, language, stub, google):
        """Checks that there is a stub of LogService. There must be stubs of Google's types only if
        the language has no package with them."""
        template = f"client/examples/{language}/buf.gen.yaml"
        _, files = self.generate("--template", template)
        self.assertIn(f"gen/{language}/{stub}", files)
        self.assertEqual(any("google/rpc" in name for name in files), google, files)

    def test_committed_go_stubs_are_those_of_the_schemas(self):
        made, files = self.generate()
        self.assertIn("client/go/quorum/v1/log_grpc.pb.go", files)
        _, different, missing = filecmp.cmpfiles(made, ROOT, files, shallow=False)
        self.assertEqual([different, missing], [[], []], "run ./dev generate")
        committed = run("git -c safe.directory='*' ls-files 'client/go/*.pb.go'").split()
        self.assertEqual(set(committed), files)

    def test_cpp(self):
        self.check("cpp", "quorum/v1/log.grpc.pb.h", google=True)

    def test_java(self):
        self.check("java", "io/quorum/v1/LogServiceGrpc.java", google=False)

    def test_python(self):
        self.check("python", "quorum/v1/log_pb2_grpc.py", google=False)


class GoModuleTest(go_client_cases.Cases):
    quorumd, quorumctl = QUORUMD, QUORUMCTL

    def test_service_config_is_the_one_of_all_languages(self):
        copy = os.path.join(ROOT, "client", "go", "service_config.json")
        self.assertTrue(
            filecmp.cmp(copy, os.path.join(ROOT, "client", "service_config.json"), shallow=False)
        )


class BenchmarkLoopsTest(unittest.TestCase):
    """The loops that measure the peers of ./dev bench. They need neither a peer nor its library."""

    def test_java(self):
        sources = [f"{ROOT}/tests/bench/peers/kafka/{name}.java" for name in ("Loop", "LoopTest")]
        with tempfile.TemporaryDirectory() as classes:
            subprocess.run(["javac", "-Xlint:all", "-Werror", "-d", classes, *sources], check=True)
            subprocess.run(["java", "-cp", classes, "LoopTest"], check=True)

    def test_go(self):
        # Outside of its module, so that the libraries of the peers are not fetched.
        subprocess.run(["go", "test"], cwd=f"{ROOT}/tests/bench/peers/go/loop", check=True,
                       env=dict(os.environ, GO111MODULE="off"))

    def test_the_generator_of_bare_calls(self):
        subprocess.run(["go", "test", "-buildvcs=false"], cwd=f"{ROOT}/tests/bench/call_load",
                       check=True)


class CommandLineTest(unittest.TestCase):
    """Tools that need no stubs, because they get the schemas from the nodes."""

    RECORD = '{"topic":"curl","partition":0,"records":[{"key":"azE=","value":"djE="}]}'
    READ = '{"topic":"curl","partition":0,"offset":"%s","maxRecords":"1"}'

    @classmethod
    def setUpClass(cls):
        CLUSTER.start()
        CLUSTER.create_topic("curl")

    def append_and_read(self, call):
        address = next(iter(CLUSTER.addresses.values()))
        offset = json.loads(call(address, "Append", self.RECORD))["baseOffset"]
        # The stream also has messages about its progress. Each message is a JSON document.
        messages = api_examples.json_documents(call(address, "Tail", self.READ % offset))
        records = next(message["records"] for message in messages if "records" in message)
        batch = records["batches"][0]
        self.assertEqual([batch["baseOffset"], batch["records"][0]["value"]], [offset, "djE="])

    def test_grpcurl(self):
        def call(address, method, request):
            words = [GRPCURL, "-plaintext", "-max-time", str(WAIT_SECONDS), "-d", request, address]
            return run(shlex.join([*words, f"quorum.v1.LogService/{method}"]))
        self.append_and_read(call)

    def test_buf_curl(self):
        def call(address, method, request):
            words = [BUF, "curl", "--protocol", "grpc", "--http2-prior-knowledge"]
            words += ["--data", request]
            return run(shlex.join([*words, f"http://{address}/quorum.v1.LogService/{method}"]))
        self.append_and_read(call)


class PythonPackageTest(unittest.TestCase):
    def test_install(self):
        """The stage python-client runs the other tests of that folder."""
        run(shlex.join([client_python(), "-B", f"{ROOT}/client/python/tests/install_test.py"]),
            QUORUMD=QUORUMD, PYTHONPATH=f"{ROOT}/client/python:{ROOT}/tests/integration/harness")


if __name__ == "__main__":
    case_report.main()
