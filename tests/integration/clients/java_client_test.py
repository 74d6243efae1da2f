"""Tests the library in client/java: the commands and programs of its page, its examples, the
advice and warnings of its consumers, and the rotation of credentials.

The stage java-client runs its unit tests, and tests/faults has the cases with faults.

usage: java_client_test.py QUORUMD, which must lie in Bazel's tree beside quorumctl
"""

import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import textwrap
import unittest

import case_report
import generated_stubs
from local_cluster import WAIT_SECONDS, LocalCluster, wait_until
from secure_cluster import DAY, Authority, SecureCluster, openssl, replace_file

sys.path.append(os.path.join(generated_stubs.ROOT, "tests", "faults"))

from builds import JVM_FLAGS  # noqa: E402
from drivers import Driver  # noqa: E402

QUORUMD = os.path.abspath(sys.argv[1])
QUORUMCTL = pathlib.Path(QUORUMD).parents[2] / "client/quorumctl/quorumctl"
ROOT = pathlib.Path(generated_stubs.ROOT)
PAGE = (ROOT / "docs/clients/java.md").read_text()
PROTOBUF_4 = "4.36.2"
# The exit codes of quorumctl seek.
REFUSED, NOTHING_TO_MOVE = 5, 8
PEM_FILES = ("ca.crt", "tls.crt", "tls.key")
POM = """<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>example</groupId><artifactId>example</artifactId><version>1</version>
  <properties>
    <maven.compiler.source>17</maven.compiler.source>
    <maven.compiler.target>17</maven.compiler.target>
  </properties>
  <repositories>%s</repositories>
  <dependencies>%s</dependencies>
</project>"""


def setUpModule():
    generated_stubs.make(unittest.enterModuleContext(tempfile.TemporaryDirectory()))
    os.environ["MAVEN_OPTS"] = " ".join(JVM_FLAGS[:2])


def run(command, folder=ROOT, **environment):
    done = subprocess.run(["bash", "-euc", command], cwd=folder, env=os.environ | environment,
                          text=True, stdin=subprocess.DEVNULL, capture_output=True)
    assert done.returncode == 0, f"{command}: {done.stdout[-6000:]}{done.stderr[-3000:]}"
    return done.stdout


def block(language, text):
    """The only fenced block of the page that has this text."""
    (found,) = [one for one in re.findall(rf"(?s)```{language}\n(.*?)```", PAGE) if text in one]
    return found


def command(text):
    """The only command of the page that has this text."""
    lines = re.findall(r"(?m)^    (.*)$", re.sub(r"(?s)```.*?```", "", PAGE))
    (found,) = [line for line in lines if text in line]
    return found


class Case(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, *words):
        return self.enterContext(contextlib.closing(Driver(list(map(str, words)), "java", "java")))

    def start_cluster(self, nodes=1):
        self.cluster = self.enterContext(
            LocalCluster(QUORUMD, self.folder, nodes=nodes, quorumctl=QUORUMCTL))
        self.cluster.start()
        return self.cluster

    def compile(self, source):
        """Returns the words that start the program."""
        library = run("tools/install/java_client.sh").strip()
        run(f"javac -proc:none -Xlint:all -Werror -cp '{library}' -d {self.folder} {source}")
        return ["java", *JVM_FLAGS, "-cp", f"{self.folder}:{library}", pathlib.Path(source).stem]

    def wait(self, driver, what, condition):
        def holds():
            self.assertIsNone(driver.process.poll(), driver.report())
            return condition()

        wait_until(what, holds, pause=0.1)

    def trim_all(self, topic):
        from quorum.v1 import admin_pb2, admin_pb2_grpc

        end = self.offsets(topic).latest_offset
        with self.cluster.channel(1) as channel:
            admin_pb2_grpc.AdminServiceStub(channel).TrimTopic(admin_pb2.TrimTopicRequest(topics=[
                {"topic": topic, "partitions": [{"partition": 0, "before_offset": end}]},
            ]), timeout=WAIT_SECONDS)

    def offsets(self, topic):
        from quorum.v1 import log_pb2, log_pb2_grpc

        with self.cluster.channel(1) as channel:
            return log_pb2_grpc.LogServiceStub(channel).ListOffsets(log_pb2.ListOffsetsRequest(
                topics=[{"topic": topic}]), timeout=WAIT_SECONDS).topics[0].partitions[0]


class BuildTest(Case):
    def test_version_is_that_of_the_other_libraries(self):
        version = (ROOT / "client/python/quorum_client/_version.py").read_text().split('"')[1]
        named = f"<artifactId>quorum-client</artifactId>\n  <version>{version}</version>"
        self.assertIn(named, (ROOT / "client/java/pom.xml").read_text())
        self.assertIn(named, PAGE)
        example = (ROOT / "client/examples/java/pom.xml").read_text()
        self.assertIn(named.replace("\n", "\n    "), example)


class PageTest(Case):
    """An empty Maven project runs the programs of the page."""

    def setUp(self):
        super().setUp()
        cluster = self.start_cluster()
        self.project = self.folder / "project"
        (self.project / "src/main/java").mkdir(parents=True)
        for name in ("Controller", "Mailer", "Orders", "Past", "Tenants", "Visits"):
            source = block("java", f"class {name}").replace("127.0.0.1:7101", cluster.addresses[1])
            (self.project / f"src/main/java/{name}.java").write_text(source)
        local = self.local_repository_without_quorum()
        self.environment = {"MAVEN_OPTS": f"{os.environ['MAVEN_OPTS']} -Dmaven.repo.local={local}",
                            "repository": str(self.folder / "repository")}

    def local_repository_without_quorum(self):
        """It shares all other downloads with that of the user."""
        shared, local = pathlib.Path.home() / ".m2/repository", self.folder / "m2"
        (local / "io").mkdir(parents=True)
        for path in [*shared.glob("*"), *shared.glob("io/*")]:
            if path.relative_to(shared).as_posix() not in ("io", "io/quorum"):
                (local / path.relative_to(shared)).symlink_to(path)
        return local

    def run_programs(self, owner, repository="", dependency=""):
        pom = POM % (repository, block("xml", "<dependency>") + dependency)
        (self.project / "pom.xml").write_text(pom)
        shutil.rmtree(self.project / "target", ignore_errors=True)
        run(command("compile"), self.project, **self.environment)
        java = command("java --").replace("java", f"exec java {' '.join(JVM_FLAGS)}", 1)
        self.assertEqual(run(java.replace("Controller", "Orders"), self.project),
                         "tail: paid\ntable: paid\n")
        self.assertEqual(run(java.replace("Controller", "Visits"), self.project),
                         f"visit {owner}\n")
        self.assertEqual(run(java.replace("Controller", "Past"), self.project),
                         "".join(f"was {number + 1}\n" for number in range(owner)))
        # A second run gets only its own record.
        self.assertEqual(run(java.replace("Controller", "Mailer"), self.project),
                         "welcome ada@example.com\n")
        controller = self.start("env", f"--chdir={self.project}", "bash", "-c", java)
        self.wait(controller, "it owns both partitions", lambda: len(controller.lines) > 1)
        controller.process.terminate()
        controller.wait()
        self.assertCountEqual(controller.lines, [f"owner {owner} of partition {p}" for p in "01"])
        self.assertNotIn("Exception", controller.errors())
        # The page's options remove the JVM's warnings about native code and Unsafe.
        self.assertNotIn("has been called", controller.errors())
        if owner == 1:
            plane = self.start("env", f"--chdir={self.project}", "bash", "-c",
                               java.replace("Controller", "Tenants"))
            self.wait(plane, "it reconciles", lambda: len(plane.lines) > 1)
            self.cluster.ctl("put tenants acme/db1 deleting")
            self.wait(plane, "it deletes", lambda: len(plane.lines) > 3)
            changes = ("wanted small", "ready small", "deleting", "deleted")
            self.assertEqual(plane.lines, [f"acme/db1: {change}" for change in changes])

    def test_package_with_protobuf_3_and_4(self):
        run(command("pack-java"), clone=str(ROOT), **self.environment)
        self.assertEqual(list(self.folder.glob("m2/io/quorum/*/*/*.jar")), [])
        self.run_programs(1, block("xml", "<repository>"))
        self.run_programs(2, block("xml", "<repository>"), textwrap.dedent(f"""
            <dependency><groupId>com.google.protobuf</groupId><artifactId>protobuf-java</artifactId>
            <version>{PROTOBUF_4}</version></dependency>"""))
        self.assertIn(f"protobuf-java-{PROTOBUF_4}.jar",
                      os.listdir(self.project / "target/dependency"))

    def test_clone_of_a_git_url(self):
        # A commit of the present files, so that the test also judges uncommitted changes.
        git = f"git -c user.name=test -c user.email=test@example.com --git-dir={self.folder}/origin"
        run(f"git init --quiet --bare {self.folder}/origin\n"
            f"{git} --work-tree=. add .gitignore client/java proto\n"
            f"{git} --work-tree=. commit --quiet --message=test\n"
            f"git clone --quiet file://{self.folder}/origin {self.folder}/clone")
        run(command("install"), clone=str(self.folder / "clone"), **self.environment)
        self.run_programs(1)


class ControllerExampleTest(Case):
    """polyglot_test.py runs this example with faults."""

    def test_starts_from_a_snapshot_but_not_from_a_trimmed_log(self):
        java = self.compile("client/examples/java/src/main/java/examples/*.java")[:-1]
        cluster = self.start_cluster()

        def control(topic, shards):
            controller = self.start(*java, "examples.Controller", cluster.addresses[1], topic,
                                    shards)
            controller.wait()
            return controller

        cluster.ctl("topic create kept --config=cleanup.policy=compact")
        cluster.ctl("put kept:0 shard-0 node-0")
        # A restore puts all records into the snapshot.
        cluster.ctl(f"backup kept --to={self.folder}/backup")
        cluster.ctl(f"restore kept --from={self.folder}/backup --replace")
        self.assertEqual(control("kept", 3).lines, ["in charge, knows 1 decisions", "decided 2"])

        cluster.ctl("topic create trimmed --config=cleanup.policy=delete")
        cluster.ctl("append trimmed:0 --key=shard-0 node-0")
        self.trim_all("trimmed")
        failed = control("trimmed", 3)
        self.assertEqual((failed.process.returncode, failed.lines), (1, []))
        self.assertIn("the log no longer has offset 0", failed.errors())


class ConsumerExampleTest(Case):
    def test_billing_resumes_after_sigterm(self):
        from quorum.v1 import log_pb2, log_pb2_grpc

        java = self.compile("client/examples/java/consumer/Billing.java")
        cluster = self.start_cluster()
        cluster.create_topic("orders", replicas=1)
        cluster.create_topic("billing", replicas=1,
                             config={"cleanup.policy": "compact", "lead.timeout.ms": "120000"})
        log = log_pb2_grpc.LogServiceStub(self.enterContext(cluster.channel(1)))
        for order in ("tea", "cake"):
            log.Append(log_pb2.AppendRequest(topic="orders", partition=0,
                                             text_records=[{"value": order}]), timeout=WAIT_SECONDS)
            member = self.start(*java, cluster.addresses[1])
            self.wait(member, "it charges", lambda member=member: member.lines)
            member.process.terminate()
            member.wait()
            self.assertEqual(member.lines, [f"charged {order}"])

    def test_pipeline_resumes_and_passes_no_refused_result(self):
        java = self.compile("client/examples/java/consumer/Pipeline.java")
        cluster = self.start_cluster()
        cluster.ctl("topic create in")
        # A compacted topic refuses a record without a key.
        # All effects of the pipeline are fenced, so it can take a short grace.
        cluster.ctl("topic create out --config=cleanup.policy=compact --config=lead.timeout.ms=2m "
                    "--config=lead.grace.ms=300")

        def results():
            lines = cluster.ctl("tail out:0 --from=earliest --until-end -o raw").splitlines()
            return [line for line in lines if not line.startswith("{")]

        cluster.ctl("append in:0 --key=k a b")
        first = self.start(*java, cluster.addresses[1], "in", "out")
        self.wait(first, "it copies", lambda: len(results()) == 2)
        first.kill()
        cluster.ctl("append in:0 --key=k c")
        second = self.start(*java, cluster.addresses[1], "in", "out")
        self.wait(second, "it resumes", lambda: len(results()) > 2)
        cluster.ctl("append in:0 keyless")
        cluster.ctl("append in:0 --key=k d")
        self.wait(second, "it retries", lambda: "out:0 in 800 ms" in second.errors())
        self.assertEqual(results(), ["A", "B", "C"])

    def test_pipeline_fails_if_its_input_has_more_partitions(self):
        java = self.compile("client/examples/java/consumer/Pipeline.java")
        cluster = self.start_cluster()
        cluster.ctl("topic create in")
        cluster.ctl("topic create out --config=cleanup.policy=compact")
        cluster.ctl("append in:0 --key=k a")
        running = self.start(*java, cluster.addresses[1], "in", "out")
        self.wait(running, "it copies", lambda: "A" in cluster.ctl("tail out:0 --until-end -o raw"))
        cluster.ctl("topic alter in --partitions=2 --force")
        for pipeline in running, self.start(*java, cluster.addresses[1], "in", "out"):
            pipeline.wait()
            self.assertEqual(pipeline.process.returncode, 1)
            self.assertIn("in has 2 partitions, but out has 1", pipeline.errors())


class ConsumerTest(Case):
    """The advice of a consumer, which bash runs as it is printed, and its warnings."""

    def open(self, nodes=1, flags=()):
        java, *words = self.compile("tests/integration/clients/ConsumerRuns.java")
        self.ctl = self.start_cluster(nodes).ctl
        self.driver = self.start(java, *flags, *words, ",".join(self.cluster.addresses.values()))

    def create(self, topic, settings=""):
        self.ctl(f"topic create {topic} {settings}")
        self.ctl(f"topic create {topic}-group --config=cleanup.policy=compact")

    def consume(self, topic, group=None):
        """Returns the values that a run to the end has handled, and its error."""
        return json.loads(self.driver.ask(f"run {topic} {group or topic + '-group'}")[5:])

    def paste(self, error):
        function = f'quorumctl() {{ {QUORUMCTL} --bootstrap={self.cluster.addresses[1]} "$@"; }}'
        words = ["bash", "-c", f"{function}; {error.split('run: ', 1)[1]}"]
        return subprocess.run(words, capture_output=True, check=False).returncode

    def failure(self, topic, option, group=None):
        """Returns the error of a run that handles nothing, and suggests this option of seek."""
        handled, error = self.consume(topic, group)
        self.assertEqual(handled, [])
        self.assertRegex(error, f"run: quorumctl seek --group=[^ ]+ {option} -- {topic}:0$")
        return error

    def repair(self, topic, values, option="--repair", group=None):
        """The command leads to these values, and changes nothing if it runs twice or late."""
        error = self.failure(topic, option, group)
        self.assertEqual(self.paste(error), 0, error)
        self.assertEqual(self.paste(error), NOTHING_TO_MOVE, error)
        self.assertEqual(self.consume(topic, group), [values, ""])
        self.assertEqual(self.paste(error), NOTHING_TO_MOVE, error)

    def restore(self, topic):
        """Returns the new id."""
        restored = self.ctl(f"restore {topic} --from={self.folder}/backup --replace -o json")
        return json.loads(restored)["topicId"]

    def test_advice_for_names_with_a_dash(self):
        self.open()
        self.cluster.create_topic("-in", partitions=2, replicas=1,
                                  config={"cleanup.policy": "compact", "history.ms": "86400000"})
        self.cluster.create_topic("-small", replicas=1, config={"cleanup.policy": "compact"})
        for group, verb in ("-new", "create"), ("-small", "alter"):
            error = self.consume("-in", group)[1]
            self.assertIn(f"run: quorumctl topic {verb} ", error)
            self.assertEqual(self.paste(error), 0, error)
            if verb == "create":
                self.assertEqual(self.consume("-in", group), [[], ""])
        self.assertEqual(self.paste("run: quorumctl append --key=k -- -in:0 bad good"), 0)
        self.repair("-in", ["good"], r"--skip=\d+ --topic-id=\d+", "-small")
        self.assertEqual(self.paste("run: quorumctl put -- -new:0 -in seven"), 0)
        self.assertEqual(self.paste(self.failure("-in", "--repair", "-new")), REFUSED)

    def test_advice_for_trimmed_and_restored_input(self):
        self.open()
        self.create("in", "--config=cleanup.policy=delete")
        self.ctl("append in:0 a")
        self.assertEqual(self.consume("in"), [["a"], ""])
        early = json.loads(self.ctl("get in-group:0 in"))
        self.ctl("append in:0 expired")
        self.trim_all("in")
        self.ctl("append in:0 b c")
        self.repair("in", ["b", "c"])

        self.ctl(f"backup in --to={self.folder}/backup")
        self.ctl("append in:0 lost")
        self.assertEqual(self.consume("in"), [["lost"], ""])
        ahead = json.loads(self.ctl("get in-group:0 in"))
        topic_id = self.restore("in")
        self.ctl("append in:0 d")
        # A repair would repeat every record.
        self.assertEqual(self.paste(self.failure("in", "--repair")), REFUSED)
        for position, values in (early, ["b", "c", "d"]), (ahead, ["d"]):
            carried = json.dumps(position | {"topicId": topic_id}, separators=",:")
            self.ctl(f"put in-group:0 in {carried}")
            self.repair("in", values)

    def test_snapshot_stops_old_and_new_group_until_the_repair(self):
        self.open()
        self.create("in", "--keys --config=history.ms=1d")
        self.ctl("put in k old")
        self.assertEqual(self.consume("in"), [["old"], ""])
        self.ctl("put in k compacted")
        # A restore puts all changes into the snapshot.
        self.ctl(f"backup in --to={self.folder}/backup")
        position = json.loads(self.ctl("get in-group:0 in")) | {"topicId": self.restore("in")}
        self.ctl(f"put in-group:0 in {json.dumps(position, separators=',:')}")
        self.ctl("put in k new")
        self.ctl("delete in k")
        self.repair("in", ["new", "deleted"])
        self.ctl("topic create fresh --config=cleanup.policy=compact")
        self.repair("in", ["new", "deleted"], group="fresh")

    def warned(self, pattern):
        self.wait(self.driver, pattern, lambda: re.search(pattern, self.driver.errors()))

    def test_blocked_members_and_overdue_batch_warn(self):
        self.open(nodes=3)
        self.create("idle")
        self.ctl("topic create slow")
        self.ctl("topic create late --config=cleanup.policy=compact --config=lead.timeout.ms=10s")
        self.ctl("append slow:0 hang")
        self.driver.ask("follow idle idle-group")
        self.driver.ask("follow slow late")
        self.warned("WARNING: consume slow:0 in group late: .* still running")
        self.assertNotIn("blocked", self.driver.errors())

        # Each partition of these topics has one replica, on another node.
        self.ctl("topic create in --partitions=3 --replicas=1")
        self.ctl("topic create owned --partitions=3 --replicas=1")
        self.ctl("topic create group --partitions=3 --config=cleanup.policy=compact")
        for partition in range(3):
            self.ctl(f"append in:{partition} {partition}")
        homes = {topic: [self.cluster.leader(topic, index)[0] for index in range(3)]
                 for topic in ("in", "owned")}
        victim = homes["owned"][1]
        self.cluster.kill(victim)
        down = homes["in"].index(victim)
        self.driver.ask("lead owned")
        handled, error = self.consume("in", "group")
        self.assertCountEqual(handled, {"0", "1", "2"} - {str(down)})
        self.assertIn(f"consume in:{down} in group group", error)
        self.warned(f"WARNING: consume in in group group: .*in:{down}")
        self.warned("WARNING: the member of owned is blocked on owned:1: .* stays unowned")
        for node in self.cluster.healthy():
            self.cluster.kill(node)
        self.warned("WARNING: consume idle in group idle-group is blocked.*UNAVAILABLE")

    def test_backlog_of_many_partitions_fits_small_heap(self):
        from quorum.v1 import log_pb2, log_pb2_grpc

        self.open(flags=["-Xmx128m", "-XX:+ExitOnOutOfMemoryError"])
        self.ctl("topic create in --partitions=48")
        self.ctl("topic create group --partitions=48 --config=cleanup.policy=compact")
        log = log_pb2_grpc.LogServiceStub(self.enterContext(self.cluster.channel(1)))
        for partition in [*range(48)] * 8:
            records = [{"value": "nap".ljust(50_000)}] * 9
            log.Append(log_pb2.AppendRequest(topic="in", partition=partition, text_records=records),
                       timeout=WAIT_SECONDS)
        self.assertEqual(self.consume("in", "group"), [["nap"] * (48 * 8 * 9), ""])


class RotationTest(Case):
    """The node gets another CA and another key for tokens, and accepts the old ones no longer."""

    def setUp(self):
        super().setUp()
        self.java = self.compile("tests/integration/clients/RotatingMember.java")
        self.cluster = self.enterContext(SecureCluster(
            QUORUMD, str(self.folder), nodes=1, admins=["cn:admin", "cn:shop", "jwt:shop"]))
        self.cluster.start()
        self.tls, self.trust, self.token = (self.folder / name for name in ("tls", "ca", "token"))
        shutil.copytree(self.cluster.authority.issue("shop"), self.tls)
        self.trust.mkdir()
        shutil.copy(self.tls / "ca.crt", self.trust)
        self.token.write_text(self.cluster.issuer.token("shop"))

    def member(self, topic, *credentials):
        from quorum.v1 import admin_pb2, admin_pb2_grpc

        with self.cluster.channel(1) as channel:
            admin_pb2_grpc.AdminServiceStub(channel).CreateTopic(admin_pb2.CreateTopicRequest(
                name=topic, config={"lead.timeout.ms": "120000"}), timeout=WAIT_SECONDS)
        return self.start(*self.java, self.cluster.addresses[1], topic, *credentials)

    def rotate(self, name, key):
        authority = Authority(str(self.folder / name))
        replace_file(str(self.tls / "tls.key"), key)
        request = openssl("req", "-new", "-key", str(self.tls / "tls.key"), "-subj", "/CN=shop")
        replace_file(str(self.tls / "tls.crt"),
                     authority.sign(request, "extendedKeyUsage=clientAuth\n", (-DAY, DAY)))
        for folder in (self.tls, self.trust):
            replace_file(str(folder / "ca.crt"), authority.root)
        self.cluster.issuer.add_key(name)
        replace_file(str(self.token), self.cluster.issuer.token("shop", kid=name).encode())
        self.cluster.issuer.publish(name)
        shutil.copytree(authority.issue_node(1), self.cluster.tls_dirs[1], dirs_exist_ok=True)
        self.cluster.trusted, self.cluster.admin_dir = authority.root, authority.issue("admin")

    def progress(self, members):
        for member in members:
            puts = len(member.said("put"))
            self.wait(member, "it writes", lambda: len(member.said("put")) > puts + 1)

    def test_members_keep_their_shards_and_exit_after_close(self):
        members = [self.member("a", self.tls), self.member("b", self.trust, self.token)]
        self.progress(members)
        sec1 = openssl("ecparam", "-name", "prime256v1", "-genkey")
        pkcs1 = openssl("genrsa", "-traditional", "2048")
        # In the first step, a copy is half done: the key is new, and the certificate is old.
        for step in (lambda: replace_file(str(self.tls / "tls.key"), sec1),
                     lambda: self.rotate("second", sec1), lambda: self.rotate("third", pkcs1)):
            self.cluster.kill(1)
            step()
            self.cluster.start()
            self.progress(members)
        self.assertIn("keeping the previous certificates", members[0].errors())
        for member in members:
            member.leave()
            self.assertEqual(len(member.said("own")), 1, member.report())

    def test_files_that_openssl_reads(self):
        ca, certificate, key = ((self.tls / name).read_bytes() for name in PEM_FILES)
        marked = b"\xef\xbb\xbf"
        layouts = {
            "windows": [marked + pem.replace(b"\n", b"\r\n") for pem in (ca, certificate, key)],
            "together": [b"# CA\n" + ca + b"the end", key + b"\nsubject=shop\n" + certificate,
                         certificate + key],
            "labels": [self.trusted("-addtrust", "serverAuth", "-addreject", "clientAuth"),
                       certificate.replace(b" CERTIFICATE", b" X509 CERTIFICATE"), key],
        }
        for topic, contents in layouts.items():
            (self.folder / topic).mkdir()
            for name, content in zip(PEM_FILES, contents, strict=True):
                (self.folder / topic / name).write_bytes(content)
            member = self.member(topic, self.folder / topic)
            self.progress([member])
            member.leave()

    def test_authority_that_openssl_does_not_trust_is_named(self):
        ca = (self.tls / "ca.crt").read_bytes()
        for content in (self.trusted("-addreject", "serverAuth"), b"# " + ca, ca + ca[:200],
                        self.trusted("-addtrust", "emailProtection")):
            (self.trust / "ca.crt").write_bytes(content)
            member = self.start(*self.java, self.cluster.addresses[1], "a", self.trust)
            member.wait()
            self.assertRegex(member.errors(), "IllegalArgumentException: tlsDir .*: ca.crt")

    def trusted(self, *settings):
        return openssl("x509", "-in", str(self.tls / "ca.crt"), "-trustout", *settings)

    def test_unusable_key_is_named(self):
        for key in (b"", openssl("ecparam", "-name", "prime256v1", "-genkey")):
            (self.tls / "tls.key").write_bytes(key)
            member = self.start(*self.java, self.cluster.addresses[1], "a", self.tls)
            member.wait()
            self.assertRegex(member.errors(), "IllegalArgumentException: tlsDir .*: tls.key")


if __name__ == "__main__":
    case_report.main()
