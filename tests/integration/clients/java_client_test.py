"""Tests the library in client/java: the commands and programs of its page, and the rotation of
credentials. The stage java-client runs its unit tests, and tests/faults has the cases with faults.

usage: java_client_test.py QUORUMD
"""

import contextlib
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
ROOT = pathlib.Path(generated_stubs.ROOT)
PAGE = (ROOT / "docs/clients/java.md").read_text()
PROTOBUF_4 = "4.36.2"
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

    def wait(self, driver, what, condition):
        def holds():
            self.assertIsNone(driver.process.poll(), driver.report())
            return condition()

        wait_until(what, holds, pause=0.1)


class BuildTest(Case):
    def test_version_is_that_of_the_other_libraries(self):
        version = (ROOT / "client/python/quorum_client/_version.py").read_text().split('"')[1]
        named = f"<artifactId>quorum-client</artifactId>\n  <version>{version}</version>"
        self.assertIn(named, (ROOT / "client/java/pom.xml").read_text())
        self.assertIn(named, PAGE)


class PageTest(Case):
    """An empty Maven project runs the programs of the page."""

    def setUp(self):
        super().setUp()
        cluster = self.enterContext(LocalCluster(QUORUMD, self.folder, nodes=1))
        cluster.start()
        self.project = self.folder / "project"
        (self.project / "src/main/java").mkdir(parents=True)
        for name in ("Cleanup", "Controller", "Mailer", "Orders", "Past", "Visits"):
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
        java = command("java -cp").replace("java", f"exec java {' '.join(JVM_FLAGS)}", 1)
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
        if owner == 1:
            job = self.start("env", f"--chdir={self.project}", "bash", "-c",
                             java.replace("Controller", "Cleanup"))
            self.wait(job, "it repeats", lambda: job.lines[:2] == ["cleaning"] * 2)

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


class ConsumerExampleTest(Case):
    def test_billing_resumes_after_sigterm(self):
        from quorum.v1 import log_pb2, log_pb2_grpc

        library = run("tools/install/java_client.sh").strip()
        run(f"javac -proc:none -Xlint:all -Werror -cp '{library}' -d {self.folder} "
            "client/examples/java/consumer/Billing.java")
        cluster = self.enterContext(LocalCluster(QUORUMD, self.folder, nodes=1))
        cluster.start()
        cluster.create_topic("orders", replicas=1)
        cluster.create_topic("billing", replicas=1,
                             config={"cleanup.policy": "compact", "lead.timeout.ms": "120000"})
        log = log_pb2_grpc.LogServiceStub(self.enterContext(cluster.channel(1)))
        for order in ("tea", "cake"):
            log.Append(log_pb2.AppendRequest(topic="orders", partition=0,
                                             text_records=[{"value": order}]), timeout=WAIT_SECONDS)
            member = self.start("java", *JVM_FLAGS, "-cp", f"{self.folder}:{library}", "Billing",
                                cluster.addresses[1])
            self.wait(member, "it charges", lambda member=member: member.lines)
            member.process.terminate()
            member.wait()
            self.assertEqual(member.lines, [f"charged {order}"])


class RotationTest(Case):
    """The node gets another CA and another key for tokens, and accepts the old ones no longer."""

    def setUp(self):
        super().setUp()
        library = run("tools/install/java_client.sh").strip()
        run(f"javac -proc:none -Xlint:all -Werror -cp '{library}' -d {self.folder} "
            "tests/integration/clients/RotatingMember.java")
        self.java = ["java", *JVM_FLAGS, "-cp", f"{self.folder}:{library}", "RotatingMember"]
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
