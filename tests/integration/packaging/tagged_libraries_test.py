"""Releases the libraries with the steps of the workflow, and installs each outside of the clone.

A git server on loopback, which demands a password for pushes, stands in for GitHub.
"""

import base64
import hashlib
import http.server
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import unittest
from pathlib import Path

import case_report
import yaml
from installation import ROOT, conda_tool, run, scratch_folder
from workflow import run_step

VERSION = yaml.safe_load((ROOT / "deploy/chart/Chart.yaml").read_text())["version"]
MODULE = "github.com/quorum-log/quorum/client/go"
TOKEN = "the-token"
SOURCES = ("LICENSE", "client", "dev", "proto", "third_party/toolchain", "tools")
GO_PROGRAM = f"""package main

import quorum "{MODULE}"

func main() {{ println(quorum.PartitionOfKey([]byte("k"), 1)) }}
"""
JAVA_PROGRAM = """class Main {
  public static void main(String[] words) {
    System.out.println(io.quorum.client.NewRecord.of("key", "value").key().toStringUtf8());
  }
}"""
COPY_DEPENDENCIES = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies"
POM = f"""<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>user</groupId><artifactId>program</artifactId><version>1</version>
  <dependencies><dependency>
    <groupId>io.quorum</groupId><artifactId>quorum-client</artifactId><version>{VERSION}</version>
  </dependency></dependencies>
</project>"""


class GitHandler(http.server.BaseHTTPRequestHandler):
    """Serves the repositories in the server's `folder` through git's own CGI program."""

    def do_GET(self):
        given = base64.b64decode(self.headers.get("Authorization", " ").split(" ")[1]).decode()
        if "git-receive-pack" in self.path and given.partition(":")[2] != TOKEN:
            self.wfile.write(b'HTTP/1.0 401 No\r\nWWW-Authenticate: Basic realm="git"\r\n\r\n')
            return
        path, _, query = self.path.partition("?")
        answer = subprocess.check_output(
            ["git", "http-backend"],
            input=self.rfile.read(int(self.headers.get("Content-Length", 0))),
            env={"PATH": os.environ["PATH"], "GIT_PROJECT_ROOT": self.server.folder,
                 "GIT_HTTP_EXPORT_ALL": "1", "REMOTE_USER": "actor", "PATH_INFO": path,
                 "QUERY_STRING": query, "REQUEST_METHOD": self.command,
                 "CONTENT_TYPE": self.headers.get("Content-Type", ""),
                 "HTTP_CONTENT_ENCODING": self.headers.get("Content-Encoding", "")})
        self.wfile.write(b"HTTP/1.0 200 OK\r\n" + answer)

    do_POST = do_GET


def make_clone(test: unittest.TestCase) -> Path:
    """It has the working tree's files, so that a change is tested before its commit."""
    clone = scratch_folder(test)
    listed = run("git", "-c", "safe.directory=*", "ls-files", "--cached", "--others",
                 "--exclude-standard", *SOURCES, cwd=ROOT)
    for name in filter(lambda name: (ROOT / name).is_file(), listed.splitlines()):
        (clone / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, clone / name)
    return clone


class GoModuleTest(unittest.TestCase):
    def setUp(self):
        self.clone, served = make_clone(self), scratch_folder(self)
        self.remote = served / "quorum-log/quorum"
        self.git("init", "--quiet")
        self.git("add", ".")
        self.git("commit", "--quiet", "--message=the release")
        self.git("tag", "--annotate", "--message=the release", f"v{VERSION}")
        self.git("clone", "--quiet", "--bare", ".", self.remote)
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), GitHandler))
        server.folder = str(served)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        self.url = f"http://127.0.0.1:{server.server_port}"

    def git(self, *words):
        return run("git", "-c", "user.name=t", "-c", "user.email=t", *words, cwd=self.clone)

    def tag(self, token=TOKEN, code=0):
        return run_step("Tag the Go module", self.clone, os.environ | {
            "GH_TOKEN": token, "GITHUB_SERVER_URL": self.url, "GITHUB_REF_NAME": f"v{VERSION}",
            "GITHUB_REPOSITORY": "quorum-log/quorum", "GIT_TERMINAL_PROMPT": "0",
            "no_proxy": "127.0.0.1"}, code)

    def test_a_program_gets_the_version_of_the_tag(self):
        folder, go = scratch_folder(self), conda_tool("go", "go")
        cache, proxy = run(go, "env", "GOMODCACHE", "GOPROXY").split()
        # A module cache of its own, because the user's would keep this version permanently.
        settings = {"cwd": folder, "limit": None, "env": os.environ | {
            "GOMODCACHE": str(scratch_folder(self)), "GOFLAGS": "-modcacherw",
            "GOPROXY": f"file://{cache}/cache/download,{proxy}", "GONOSUMDB": "*",
            "GONOPROXY": "github.com/quorum-log", "GIT_CONFIG_COUNT": "1",
            "GIT_CONFIG_KEY_0": f"url.{self.url}/.insteadOf",
            "GIT_CONFIG_VALUE_0": "https://github.com/", "no_proxy": "127.0.0.1"}}
        run(go, "mod", "init", "program", **settings)
        self.assertIn("does not contain package",
                      run(go, "get", f"{MODULE}@v{VERSION}", code=1, **settings))
        self.tag()
        (folder / "main.go").write_text(GO_PROGRAM)
        run(go, "get", f"{MODULE}@latest", **settings)
        self.assertIn(f"{MODULE} v{VERSION}", (folder / "go.mod").read_text())
        # This finds every package that the program needs, without minutes of compiling.
        self.assertIn(f"{MODULE}/quorum/v1\n", run(go, "list", "-deps", ".", **settings))

    def test_the_step_needs_the_token_can_be_repeated_and_never_moves_the_tag(self):
        self.assertIn("Authentication failed", self.tag("another", code=128))
        self.tag()
        self.tag()
        released = self.git("rev-parse", "HEAD")
        self.git("commit", "--quiet", "--allow-empty", "--message=a later commit")
        self.assertIn("already exists", self.tag(code=1))
        self.assertEqual(self.git("-C", self.remote, "rev-parse", f"client/go/v{VERSION}"),
                         released)


class PackagesTest(unittest.TestCase):
    def release(self, version: str) -> Path:
        """Returns a clone whose dist stands for that of ./dev release."""
        clone, image = make_clone(self), f"quorum-{version}-image.tar"
        (clone / "dist").mkdir()
        (clone / "dist" / image).touch()
        (clone / "dist/SHA256SUMS").write_text(f"{hashlib.sha256().hexdigest()}  {image}\n")
        return clone

    def test_the_attached_packages_work_without_the_clone(self):
        clone = self.release(VERSION)
        attached, programs = scratch_folder(self), scratch_folder(self)
        run_step("Pack the libraries", clone, os.environ)
        (programs / "gh").write_text(
            f'#!/bin/sh\nfor word; do [ ! -f "$word" ] || cp "$word" {attached}; done\n')
        (programs / "gh").chmod(0o755)
        run_step("Attach the files", clone, os.environ | {
            "PATH": f"{programs}:{os.environ['PATH']}", "GITHUB_SERVER_URL": "-",
            "GITHUB_REPOSITORY": "-", "GITHUB_REF_NAME": f"v{VERSION}"})
        shutil.rmtree(clone / "client")
        checked = run("sha256sum", "--check", "SHA256SUMS", cwd=attached)
        self.assertEqual(checked.count(": OK\n"), len(list(attached.iterdir())) - 1)
        page = (ROOT / "docs/operations/install.md").read_text()
        pip, maven = page.split("# The libraries\n")[1].split("```")[1].splitlines()[1:]
        self.check_python(attached, pip.split())
        self.check_java(attached, maven.split())

    def check_python(self, attached: Path, install: list[str]) -> None:
        venv = scratch_folder(self)
        run(sys.executable, "-m", "venv", venv)
        run(venv / "bin" / install[0], *install[1:],
            f"--constraint={ROOT}/client/python/requirements.txt", cwd=attached, limit=None)
        self.assertEqual(run(venv / "bin/python", "-I", "-c",
                             "import quorum_client as q; print(q.__version__)"), f"{VERSION}\n")

    def check_java(self, attached: Path, install: list[str]) -> None:
        folder = scratch_folder(self)
        # A local repository of its own, for the same reason as Go's cache. Links save downloads.
        shared = Path.home() / ".m2/repository"
        local = Path(self.enterContext(tempfile.TemporaryDirectory(dir=shared.parent))) / "local"
        run("cp", "--archive", "--link", shared, local)
        shutil.rmtree(local / "io/quorum", ignore_errors=True)
        flags = ["--batch-mode", "--quiet", f"-Dmaven.repo.local={local}"]
        run(*install, *flags, cwd=attached, limit=None)
        (folder / "pom.xml").write_text(POM)
        (folder / "Main.java").write_text(JAVA_PROGRAM)
        run("mvn", *flags, COPY_DEPENDENCIES, cwd=folder, limit=None)
        self.assertEqual(run("java", "-cp", "target/dependency/*", "Main.java", cwd=folder),
                         "key\n")

    def test_libraries_of_another_version_are_refused(self):
        clone = self.release("0.0.1")
        self.assertIn("give them the release's version",
                      run_step("Pack the libraries", clone, os.environ, code=1))
        self.assertEqual(len(list((clone / "dist").iterdir())), 2)


if __name__ == "__main__":
    case_report.main()
