"""Installs the files of a release as a user would, and runs them in roots without anything else.

usage: artefacts_test.py --quorumd=FILE --quorumctl=FILE   packs these programs first
       artefacts_test.py --dist=DIR --debian=ROOT          tests a release; ROOT is a fresh Debian

Without a fresh Debian, the root of the .deb has only the tools that its scripts call.
"""

import argparse
import hashlib
import json
import os
import re
import shlex
import shutil
import socket
import subprocess
import tarfile
import tempfile
import threading
import unittest
from pathlib import Path

import case_report
import operations_document
import yaml
from installation import ROOT, Installation, conda_tool, run, scratch_folder, wait_until
from workflow import run_step

parser = argparse.ArgumentParser()
for flag in ("--quorumd", "--quorumctl", "--dist", "--debian"):
    parser.add_argument(flag, type=lambda path: Path(path).absolute())
FLAGS = parser.parse_args()
NAMED = [f"node{node}:7101" for node in (1, 2, 3)]
# A user namespace has only one user.
needs_users = unittest.skipUnless(
    Path("/proc/self/uid_map").read_text().split()[2] != "1" and os.geteuid() == 0,
    "only root can run programs as another user")


def setUpModule():
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.bind(("127.0.0.1", 53))
    threading.Thread(target=answer_names, args=[server], daemon=True).start()
    if FLAGS.dist is None:
        folder = Path(unittest.enterModuleContext(tempfile.TemporaryDirectory()))
        (folder / "quorumd").symlink_to(FLAGS.quorumd)
        (folder / "quorumctl").symlink_to(FLAGS.quorumctl)
        run("env", "QUORUM_PACK_DEVELOPMENT_BUILD=1", ROOT / "dev", "release", "--from=.",
            "--out=the files", cwd=folder, limit=600)
        FLAGS.dist = folder / "the files"


def answer_names(server: socket.socket) -> None:
    """A DNS server for the test's own network, in which nodeN has the address 127.0.0.1N."""
    while True:
        query, client = server.recvfrom(512)
        question = query[12:query.index(0, 12) + 5]
        node = re.fullmatch(rb"\x05node(\d)\0\0\x01\0\x01", question)
        # A pointer to the name, type A, class IN, 60 seconds, and four bytes.
        record = bytes.fromhex("c00c 0001 0001 0000003c 0004 7f0000")
        answer = record + bytes([10 + int(node[1])]) if node else b""
        header = query[:2] + bytes([0x81, 0x80, 0, 1, 0, bool(node), 0, 0, 0, 0])
        server.sendto(header + question + answer, client)


def artefact(pattern: str) -> Path:
    path, = FLAGS.dist.glob(pattern)
    return path


def write(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def empty_root(test: unittest.TestCase) -> Path:
    root = scratch_folder(test)
    root.chmod(0o755)
    write(root / "etc/resolv.conf", "nameserver 127.0.0.1\n")
    # Abseil seeds gRPC's back-off from it. A user namespace may not make a device.
    write(root / "dev/urandom", os.urandom(4096).hex())
    return root


def manual_block(title: str) -> str:
    """The first fenced commands below a heading of the page about the installation."""
    page = (ROOT / "docs/operations/install.md").read_text()
    return page.split(f"# {title}\n")[1].split("```")[1].removeprefix("sh\n")


class FilesTest(unittest.TestCase):
    def test_every_file_has_its_checksum(self):
        checked = run("sha256sum", "--check", "SHA256SUMS", cwd=FLAGS.dist)
        self.assertEqual(checked.count(": OK\n"), 6)

    def test_every_library_is_listed_with_its_licence_and_its_source(self):
        listing = artefact("LIBRARIES.txt").read_text()
        entries = re.findall(r"^\S+ \S+\n  source: +conda-forge::\S+\n  licence: (\S+) .*\n"
                             r"  files: +([^(\n]*)", listing, re.MULTILINE)
        with tarfile.open(artefact("*-linux-*")) as archive:
            paths = {name.partition("/")[2] for name in archive.getnames()}
        shipped = {path[4:] for path in paths if path.startswith("lib/")}
        self.assertEqual({name for _, names in entries for name in names.split()},
                         shipped | {"ld-linux-x86-64.so.2"})
        self.assertLessEqual({licence for licence, _ in entries}, paths)
        for name in ("cli11", "cpp-httplib", "libarchive", "nlohmann_json"):
            self.assertIn((f"licenses/{name}.txt", ""), entries)

    def test_no_library_looks_for_files_in_the_home_of_the_builder(self):
        toolchain = bytes(conda_tool("clang", "cxx").parents[1])
        with tarfile.open(artefact("*-linux-*")) as archive:
            for member in archive:
                if "/lib/lib" in member.name:
                    self.assertFalse(toolchain in archive.extractfile(member).read(), member.name)
                elif member.name.endswith(".bin"):
                    self.assertIn(b"\0$ORIGIN/../lib\0", archive.extractfile(member).read())

    def test_helm_renders_the_chart_with_the_tag_of_the_image(self):
        rendered = run(conda_tool("helm", "helm"), "template", artefact("*.tgz"))
        with tarfile.open(artefact("*-image.tar")) as archive:
            tag, = json.load(archive.extractfile("manifest.json"))[0]["RepoTags"]
        self.assertEqual(set(re.findall(r'image: "?([^"\s]+)', rendered)), {tag})


class WorkflowTest(unittest.TestCase):
    """Runs steps of the release workflow as they are written, with a registry on loopback."""

    REGISTRY = "127.0.0.1:5000"

    def setUp(self):
        self.folder = scratch_folder(self)
        self.version = artefact("*.tgz").stem.removeprefix("quorum-")
        shutil.copytree(FLAGS.dist, self.folder / "dist")
        for name in ("deploy", "dev", "third_party", "tools"):
            (self.folder / name).symlink_to(ROOT / name)
        self.environment = os.environ | {
            "DOCKER_CONFIG": str(self.folder / "docker"), "HELM_CONFIG_HOME": str(self.folder),
            "HELM_CACHE_HOME": str(self.folder), "REGISTRY": self.REGISTRY, "GH_TOKEN": "token",
            "GITHUB_ACTOR": "actor", "GITHUB_REPOSITORY": "Owner/Fork"}

    def step(self, name, code=0, **variables):
        return run_step(name, self.folder, self.environment | variables, code)

    def tool(self, name, *words):
        return run(conda_tool(name, name), *words, cwd=self.folder, env=self.environment)

    def start_registry(self):
        registry = self.enterContext(subprocess.Popen(
            [conda_tool("crane", "crane"), "registry", "serve", f"--address={self.REGISTRY}"],
            stderr=subprocess.DEVNULL))
        self.addCleanup(registry.kill)
        wait_until("the registry listens", lambda: self.REGISTRY in run("ss", "-ltn"))

    def test_only_the_tag_of_this_version_is_published(self):
        self.step("Check the tag", GITHUB_REF_NAME=f"v{self.version}")
        self.assertIn("is not the version",
                      self.step("Check the tag", code=1, GITHUB_REF_NAME="v0.0.1"))

    def test_the_pulled_chart_names_an_image_with_the_bytes_of_the_release(self):
        self.start_registry()
        self.step("Push the image and the chart")
        self.tool("helm", "pull", f"oci://{self.REGISTRY}/owner/fork/charts/quorum", "--plain-http",
                  f"--version={self.version}")
        rendered = self.tool("helm", "template", f"quorum-{self.version}.tgz")
        image, = set(re.findall(r'image: "?([^"\s]+)', rendered))
        self.assertEqual(image, f"{self.REGISTRY}/owner/fork:{self.version}")
        self.tool("crane", "pull", "--format=oci", image, "pulled")
        run("tar", "-xf", artefact("*-image.tar"), cwd=self.folder)
        run("diff", "--recursive", "blobs", "pulled/blobs", cwd=self.folder)

    def test_nothing_of_a_damaged_release_is_pushed(self):
        self.start_registry()
        (self.folder / "dist/LIBRARIES.txt").write_text("")
        self.assertIn("no intact release", self.step("Push the image and the chart", code=1))
        self.assertEqual(self.tool("crane", "catalog", self.REGISTRY), "")


class TarballTest(unittest.TestCase):
    def unpack(self, folder: Path) -> None:
        folder.mkdir()
        run("tar", "-xf", artefact("*-linux-*"), "-C", folder, "--strip-components=1")

    def test_a_cluster_in_an_empty_root_survives_its_leader(self):
        root = empty_root(self)
        odd = "my $ORIGIN; tools: ü"
        self.unpack(root / odd)
        (root / "links").mkdir()
        for program in ("quorumd", "quorumctl"):
            (root / "links" / program).symlink_to(f"../{odd}/bin/{program}")
        # The libraries of another system, such as one with musl, must not be loaded.
        for folder in ("lib", "lib64", "lib/x86_64-linux-gnu"):
            for name in ("libc.so.6", "libstdc++.so.6", "libz.so.1", "ld-linux-x86-64.so.2"):
                write(root / folder / name, "another library")
        programs = Installation(self, "links", root)
        programs.environment["LD_LIBRARY_PATH"] = "/lib"
        nodes = programs.start_cluster("", NAMED, "--insecure")
        programs.survive_the_leader(nodes)
        alive = next(process for process in nodes.values() if process.poll() is None)
        shown = run("unshare", "--mount-proc", "sh", "-c", "cat $0/comm; readlink $0/exe",
                    f"/proc/{alive.pid}")
        self.assertEqual(shown, f"quorumd\n{root}/{odd}/libexec/quorumd\n")
        alive.terminate()
        self.assertEqual(alive.wait(), 0)

    def test_the_manual_leads_to_the_first_record(self):
        folder = scratch_folder(self)
        (folder / "dist").symlink_to(FLAGS.dist)
        commands = manual_block("The tarball")
        with operations_document.Shell(str(folder), []) as shell:
            shell.run(operations_document.Block(f"export TMPDIR={folder}\n{commands}", []))
            shell.run(operations_document.Block(
                "quorum-*/bin/quorumctl tail hello:0 --until-end -o raw; kill $!; wait", ["world"]))

    def test_a_copied_program_says_what_it_lacks(self):
        folder = scratch_folder(self)
        self.unpack(folder / "quorum")
        shutil.copy(folder / "quorum/bin/quorumctl", folder)
        self.assertIn("link to it instead of copying it", run(folder / "quorumctl", code=127))


class ImageTest(unittest.TestCase):
    def setUp(self):
        """Reads the image by its OCI index, and unpacks it."""
        folder, self.root = scratch_folder(self), empty_root(self)
        run("tar", "-xf", artefact("*-image.tar"), "-C", folder)

        def blob(descriptor: dict) -> Path:
            path = folder / "blobs" / descriptor["digest"].replace(":", "/")
            self.assertEqual(hashlib.sha256(path.read_bytes()).hexdigest(), path.name)
            self.assertEqual(path.stat().st_size, descriptor["size"])
            return path

        entry, = json.loads((folder / "index.json").read_text())["manifests"]
        manifest = json.loads(blob(entry).read_text())
        layers = [blob(layer) for layer in manifest["layers"]]
        self.config = json.loads(blob(manifest["config"]).read_text())["config"]
        self.docker, = json.loads((folder / "manifest.json").read_text())
        self.assertEqual([folder / layer for layer in self.docker["Layers"]], layers)
        for layer in layers:
            with tarfile.open(layer) as archive:
                # Unlike tar, this goes on if a user namespace lacks the owner of a file.
                archive.errorlevel = 1
                archive.extraction_filter = lambda member, _: member
                archive.extractall(self.root, numeric_owner=True)

    def container(self) -> Installation:
        """A root with a volume of its own."""
        root = scratch_folder(self) / "root"
        run("cp", "-al", self.root, root)
        return Installation(self, os.path.dirname(self.config["Entrypoint"][0]), root,
                            self.config["User"])

    def test_it_is_small_and_has_no_other_program(self):
        self.assertLessEqual(artefact("*-image.tar").stat().st_size, 35_000_000)
        programs = run("find", self.root, "-type", "f", "-perm", "/111", "-printf", "%f\n")
        self.assertCountEqual(programs.split(), ["quorumd", "quorumctl", "ld-linux-x86-64.so.2"])
        record, = self.root.glob("usr/conda-meta/rocksdb-*.json")
        self.assertRegex(json.loads(record.read_text())["version"], r"^\d+\.")

    def test_the_same_programs_give_the_same_bytes(self):
        if FLAGS.quorumd is None:
            self.skipTest("the programs of the release are not given")
        again = scratch_folder(self) / "image.tar"
        with tarfile.open(artefact("*-image.tar")) as archive:
            environment = os.environ | {"SOURCE_DATE_EPOCH": str(archive.next().mtime)}
        run(ROOT / "tools/release/image.py", f"--quorumd={FLAGS.quorumd}", f"--out={again}",
            f"--quorumctl={FLAGS.quorumctl}", env=environment, umask=0o077, limit=600)
        run("cmp", again, artefact("*-image.tar"))

    @needs_users
    def test_its_command_serves_one_node_and_keeps_its_records(self):
        container = self.container()
        node = container.start(*self.config["Cmd"])
        container.run("quorumctl", "topic", "create", "orders")
        container.append(range(10))
        node.terminate()
        self.assertEqual(node.wait(), 0)
        container.start(*self.config["Cmd"])
        container.expect_values(10)

    @needs_users
    def test_the_commands_of_the_compose_file_make_a_cluster(self):
        services = yaml.safe_load((ROOT / "deploy/compose.yaml").read_text())["services"]
        self.assertEqual({service["image"] for service in services.values()},
                         {f"${{QUORUM_IMAGE:-{self.docker['RepoTags'][0]}}}"})
        containers = {node: self.container() for node in (1, 2, 3)}
        formats, nodes = {}, {}
        for node, container in containers.items():
            service = services[f"node{node}"]
            before, = (services[name] for name in service["depends_on"])
            self.assertEqual(before["volumes"], service["volumes"])
            container.environment = service["environment"]
            formats[node] = container.start(*shlex.split(before["command"]))
        # The founder's format ends last, because it asks the other nodes.
        for node in (3, 2, 1):
            wait_until(f"node {node} is formatted", lambda: formats[node].poll() is not None)
            self.assertEqual(formats[node].returncode, 0)
            nodes[node] = containers[node].start(*shlex.split(services[f"node{node}"]["command"]))
        containers[1].survive_the_leader(nodes)
        _, _, *check = services["node1"]["healthcheck"]["test"]
        wait_until("the node is healthy", lambda: containers[1].ask(*check).returncode == 0)


@needs_users
class DebianPackageTest(unittest.TestCase):
    def setUp(self):
        self.root = empty_root(self)
        if FLAGS.debian:
            run("cp", "-a", "--remove-destination", f"{FLAGS.debian}/.", self.root, limit=600)
        else:
            self.add_tools("sh", "getent", "groupadd", "useradd", "install", "rm", "rmdir")
        self.assertIn("run quorumd format", self.dpkg("--install", artefact("*.deb")))
        self.flags = self.root / "etc/quorum/quorumd.flags"
        self.unit = (self.root / "usr/lib/systemd/system/quorumd.service").read_text()
        user = re.search(r"(?m)^quorum:[^:]*:(\d+:\d+):", (self.root / "etc/passwd").read_text())[1]
        self.programs = Installation(self, "/usr/bin", self.root, user)

    def add_tools(self, *names: str) -> None:
        tools = [shutil.which(name, path="/bin:/sbin") for name in names]
        libraries = set(re.findall(r"(/\S+) \(0x", run("ldd", *tools)))
        for path in [*tools, *libraries]:
            run("install", "-D", path, f"{self.root}{path}")
        for path, text in {
            "etc/passwd": "root:x:0:0::/:/bin/sh\n", "etc/group": "root:x:0:\n", "dev/null": "",
            "var/lib/dpkg/status": "Package: passwd\nStatus: install ok installed\nVersion: 1\n"
                                   "Architecture: all\nMaintainer: -\nDescription: -\n",
            "var/lib/dpkg/info/passwd.list": "",
        }.items():
            write(self.root / path, text)

    def dpkg(self, *words: str | Path) -> str:
        return run("dpkg", f"--root={self.root}", "--log=/dev/null", "--force-unsafe-io", *words,
                   env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"})

    def test_a_cluster_survives_its_leader(self):
        addresses = [f"127.0.0.1:710{node}" for node in (1, 2, 3)]
        self.programs.survive_the_leader(self.programs.start_cluster(
            "/var/lib/quorum", addresses, "--flagfile=/etc/quorum/quorumd.flags"))

    def test_the_command_of_the_unit_serves_and_its_data_outlive_the_package(self):
        _, *serve = re.search(r"(?m)^ExecStart=/usr/bin/(.*)", self.unit)[1].split()
        # Without a format, systemd must not start the node again and again.
        self.assertIn("NOT_FORMATTED", self.programs.run("quorumd", *serve, code=3))
        self.assertRegex(self.unit, r"(?m)^RestartPreventExitStatus=2 3$")
        manual = manual_block("The Debian package").replace("\\\n", "")
        self.programs.run(*re.search(r"runuser -u quorum -- (.*)", manual)[1].split())
        node = self.programs.start(*serve)
        self.programs.run("quorumctl", "topic", "create", "orders", "--replicas=1")
        self.programs.append(range(10))

        edited = self.flags.read_text() + "--rack=mine\n"
        self.flags.write_text(edited)
        self.assertIn("keeps its old program", self.dpkg("--install", artefact("*.deb")))
        self.assertEqual(self.flags.read_text(), edited)
        self.programs.append(range(10, 20))
        node.terminate()
        self.assertEqual(node.wait(), 0)

        self.assertIn("/var/lib/quorum is kept", self.dpkg("--purge", "quorum"))
        self.assertFalse(self.flags.exists() or (self.root / "usr/lib/quorum").exists())
        self.dpkg("--install", artefact("*.deb"))
        self.programs.start(*serve)
        self.programs.expect_values(20)


if __name__ == "__main__":
    # The test's own network reaches no registry.
    conda_tool("helm", "helm")
    conda_tool("crane", "crane")
    operations_document.enter_namespaces()
    case_report.main()
